/* Partitions by topic id: a sorted array, each with the epoch at which its owner got it.
 *
 * Sorted by id, then number, without duplicates, so two sets are compared and merged in one pass.
 * Thread: its owner only. */
#ifndef PENSTOCK_BROKER_GROUP_CORE_PARTITION_SET_H
#define PENSTOCK_BROKER_GROUP_CORE_PARTITION_SET_H

#include "common/arena.h"
#include "common/status.h"
#include "common/uuid.h"

#include <stddef.h>
#include <stdint.h>

struct owned_partition {
    struct uuid topic_id;
    int32_t partition;
    int32_t epoch;
};

struct partition_set {
    struct owned_partition *items; /* NULL when empty */
    size_t count;
};

/* Negative, 0 or positive as a sorts before, with or after b; ignores epochs. */
int partition_compare(const struct owned_partition *a, const struct owned_partition *b);

/* Sorts items that were filled in any order, and removes duplicates. */
void partition_set_sort(struct partition_set *set);

/* Makes *set, whose items are malloc'ed, a copy of `from`.  PST_NOMEM: unchanged. */
MUST_CHECK enum pst_status partition_set_assign(struct partition_set *set, const struct partition_set *from);
void partition_set_free(struct partition_set *set); /* leaves it empty */

/* NULL: not in it. */
const struct owned_partition *partition_set_find(const struct partition_set *set, const struct uuid *topic_id,
                                                 int32_t partition);
/* The same partitions, with the same epochs. */
bool partition_set_equal(const struct partition_set *a, const struct partition_set *b);
/* The same partitions. */
bool partition_set_same(const struct partition_set *a, const struct partition_set *b);
/* Every partition of a is in b. */
bool partition_set_within(const struct partition_set *a, const struct partition_set *b);
/* Some partition is in both. */
bool partition_set_touches(const struct partition_set *a, const struct partition_set *b);

/* The partitions of one topic, as messages list them. */
struct topic_partitions {
    struct uuid topic_id;
    int32_t *partitions;
    int32_t *epochs;
    int32_t count;
};

/* Memory from the arena.  NULL: over its budget. */
struct topic_partitions *partition_set_by_topic(const struct partition_set *set, struct arena *arena,
                                                int32_t *ret_count);

#endif
