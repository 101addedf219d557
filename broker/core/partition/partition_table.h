/* All partitions that have a replica on this broker, indexed by topic name and topic id.
 *
 * Threads: any thread may look up partitions, under a read lock that is taken before any partition's lock.
 * Only the control thread makes changes. A lookup returns a reference, which the caller drops with
 * partition_unref. */
#ifndef PENSTOCK_BROKER_CORE_PARTITION_PARTITION_TABLE_H
#define PENSTOCK_BROKER_CORE_PARTITION_PARTITION_TABLE_H

#include "broker/core/partition/partition.h"
#include "common/status.h"

struct registry;

MUST_CHECK enum pst_status registry_new(struct registry **ret);
/* Drops the registry's references. The log manager has already closed the logs. */
void registry_free(struct registry *registry);

/* Returns PST_OK with a reference in *ret, or PST_NOT_FOUND if the topic or partition is not here. */
MUST_CHECK enum pst_status registry_find(struct registry *registry, struct str topic, int32_t index,
                                         struct partition **ret);
/* Like registry_find, by topic id. Returns PST_INVALID if only other partitions of the topic are here, and
 * PST_NOT_FOUND if none is. */
MUST_CHECK enum pst_status registry_find_by_id(struct registry *registry, const struct uuid *topic_id,
                                               int32_t index, struct partition **ret);

/* Takes over the caller's reference, and replaces an existing partition. After PST_NOMEM the partition is
 * not added and the caller keeps the reference. */
MUST_CHECK enum pst_status registry_add(struct registry *registry, struct partition *partition);
/* Removes a topic and passes each partition to fn with the registry's reference. fn runs without the lock. */
void registry_remove(struct registry *registry, const struct uuid *topic_id,
                     void (*fn)(struct partition *partition, void *arg), void *arg);
/* Removes one partition and returns it with the registry's reference, or NULL if it is not here. */
struct partition *registry_take(struct registry *registry, const struct uuid *topic_id, int32_t index);
/* Calls partition_tick for every partition. */
void registry_tick(struct registry *registry);
/* Calls fn for every partition under the read lock. fn must not call the registry. */
void registry_each(struct registry *registry, void (*fn)(struct partition *partition, void *arg), void *arg);

#endif
