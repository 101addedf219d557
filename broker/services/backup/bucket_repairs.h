/* Repairs the broker's damaged segments and short logs (log/lost_end.h) from the bucket. It follows only the
 * manifests that the data directory has noted, so it never sees the records of a clone.
 *
 * Threads: one at a time; any thread may set `stop`. */
#ifndef PENSTOCK_BROKER_SERVICES_BACKUP_BUCKET_REPAIRS_H
#define PENSTOCK_BROKER_SERVICES_BACKUP_BUCKET_REPAIRS_H

#include "broker/services/backup/backup_settings.h"
#include "common/os/completion.h"

#include <stddef.h>

/* The owner sets the first field, initializes the second, and zeroes the rest. */
struct bucket_repairs {
    const struct backup_settings *settings;
    struct completion stopping; /* signaled with `stop`, to end a pause */
    _Atomic bool stop;
    _Atomic bool has_repaired; /* any thread may clear it */
    /* private */
    struct damaged_segment *segments;
    size_t count;
    size_t capacity;
};

/* Looks for damage, and makes the attempts that are due. Call it every tick_us. Blocks, but sends no request
 * without damage. */
void bucket_repairs_run(struct bucket_repairs *repairs, int64_t tick_us);
void bucket_repairs_free(struct bucket_repairs *repairs);

#endif
