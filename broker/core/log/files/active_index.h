/* Bounds the memory of the active segments' indexes, for all logs of the process together.
 *
 * These indexes have no files yet, so they cannot be freed and loaded again. While they take more than
 * memory_cache_limit (memory_budget.h), a segment that has more than an equal share keeps fewer entries. Its
 * readers then scan more headers, also after its seal, because the files get the same entries. Kafka's format
 * allows any distance between entries.
 *
 * Threads: any. The caller must be allowed to change the segment's indexes (log_internal.h). */
#ifndef PENSTOCK_BROKER_CORE_LOG_FILES_ACTIVE_INDEX_H
#define PENSTOCK_BROKER_CORE_LOG_FILES_ACTIVE_INDEX_H

#include <stddef.h>

/* Entries that are this far apart all stay, whatever the limit. They take 40 KB for each GB. */
#define INDEX_SPACING_BYTES_MAX (512 << 10)

struct segment;

/* Counts the segment's indexes at their current size, and removes entries if necessary. */
void active_index_bound(struct segment *segment);
/* Stops counting them. Does nothing if they are not counted. */
void active_index_leave(struct segment *segment);

size_t active_index_bytes(void); /* of all counted indexes */

#endif
