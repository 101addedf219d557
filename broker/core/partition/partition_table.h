/* All partitions that have a replica on this broker, indexed by topic name and topic id.
 *
 * Threads: any thread may look up partitions, under a read lock that is taken before any partition's lock.
 * Only the control thread makes changes. A lookup returns a reference, which the caller drops with
 * partition_unref. */
#ifndef PENSTOCK_BROKER_CORE_PARTITION_PARTITION_TABLE_H
#define PENSTOCK_BROKER_CORE_PARTITION_PARTITION_TABLE_H

#include "broker/core/partition/partition.h"
#include "common/status.h"

struct partition_table;

MUST_CHECK enum pst_status partition_table_new(struct partition_table **ret);
/* Drops the partition table's references. The log manager has already closed the logs. */
void partition_table_free(struct partition_table *table);

/* Returns PST_OK with a reference in *ret, or PST_NOT_FOUND if the topic or partition is not here. */
MUST_CHECK enum pst_status partition_table_find(struct partition_table *table, struct str topic,
                                                int32_t index, struct partition **ret);
/* Like partition_table_find, by topic id. Returns PST_INVALID if only other partitions of the topic are here,
 * and PST_NOT_FOUND if none is. */
MUST_CHECK enum pst_status partition_table_find_by_id(struct partition_table *table,
                                                      const struct uuid *topic_id, int32_t index,
                                                      struct partition **ret);

/* Takes over the caller's reference, and replaces an existing partition. After PST_NOMEM the partition is
 * not added and the caller keeps the reference. */
MUST_CHECK enum pst_status partition_table_add(struct partition_table *table, struct partition *partition);
/* Removes a topic and passes each partition to fn with the partition table's reference. fn runs without the
 * lock. */
void partition_table_remove(struct partition_table *table, const struct uuid *topic_id,
                            void (*fn)(struct partition *partition, void *arg), void *arg);
/* Removes one partition and returns it with the partition table's reference, or NULL if it is not here. */
struct partition *partition_table_take(struct partition_table *table, const struct uuid *topic_id,
                                       int32_t index);
/* Calls partition_tick for every partition. */
void partition_table_tick(struct partition_table *table);
/* Calls fn for every partition under the read lock. fn must not call the partition table. */
void partition_table_each(struct partition_table *table, void (*fn)(struct partition *partition, void *arg),
                          void *arg);

#endif
