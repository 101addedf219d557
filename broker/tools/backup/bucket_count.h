/* Counts the records that a bucket has of some topics, in all its rounds. Main thread only. */
#ifndef PENSTOCK_BROKER_TOOLS_BACKUP_BUCKET_COUNT_H
#define PENSTOCK_BROKER_TOOLS_BACKUP_BUCKET_COUNT_H

#include "broker/services/backup/manifest_index.h"

/* Returns the topic's name, or NULL if its records do not count. */
typedef const char *counted_topic_fn(const void *arg, const struct uuid *topic_id);

/* Manifests have only offsets, so the number includes the markers of transactions and what compaction has
 * removed. It leaves out each gap that begins a segment. Blocks. Returns false, and prints nothing,
 * if a manifest cannot be read, if none has a log of those topics, or if memory runs out. */
bool bucket_count_records(const struct manifest_index *index, counted_topic_fn *name_of, const void *arg,
                          uint64_t *ret);

#endif
