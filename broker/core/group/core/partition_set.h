/* A set of partitions by topic id, each with the epoch at which its owner received it.
 *
 * The array is sorted by id and then by index, without duplicates, so two sets can be compared or merged
 * in one pass. Thread: its owner only. */
#ifndef PENSTOCK_BROKER_CORE_GROUP_CORE_PARTITION_SET_H
#define PENSTOCK_BROKER_CORE_GROUP_CORE_PARTITION_SET_H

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

/* Returns a negative number, 0 or a positive number if a sorts before, with or after b. Ignores epochs. */
int partition_compare(const struct owned_partition *a, const struct owned_partition *b);

/* Sorts items that were filled in any order, and removes duplicates. */
void partition_set_sort(struct partition_set *set);

/* Replaces *set, whose items are malloc'ed, with a copy of `from`. On PST_NOMEM, *set is unchanged. */
MUST_CHECK enum pst_status partition_set_assign(struct partition_set *set, const struct partition_set *from);
void partition_set_free(struct partition_set *set); /* leaves it empty */

/* Returns NULL if the partition is not in the set. */
const struct owned_partition *partition_set_find(const struct partition_set *set, const struct uuid *topic_id,
                                                 int32_t partition);
/* Returns true if both have the same partitions with the same epochs. */
bool partition_set_equal(const struct partition_set *a, const struct partition_set *b);
/* Returns true if both have the same partitions, whatever their epochs. */
bool partition_set_same(const struct partition_set *a, const struct partition_set *b);
/* Returns true if every partition of a is in b. */
bool partition_set_within(const struct partition_set *a, const struct partition_set *b);
/* Returns true if some partition is in both. */
bool partition_set_touches(const struct partition_set *a, const struct partition_set *b);
/* Returns true if items[i] is the first partition of its topic. */
bool partition_set_begins_topic(const struct partition_set *set, size_t i);

/* The partitions of one topic, as messages list them. */
struct topic_partitions {
    struct uuid topic_id;
    int32_t *partitions;
    int32_t *epochs;
    int32_t count;
};

/* Groups the set by topic, in the arena. Returns NULL if the arena's budget is exhausted. */
struct topic_partitions *partition_set_by_topic(const struct partition_set *set, struct arena *arena,
                                                int32_t *ret_count);

/* Convert between a set and an array field of a message whose structs have `topic_id` and `partitions`. The
 * result is in the arena; epochs and other members are 0. Both return false if the arena's budget is
 * exhausted. */
#define PARTITION_SET_TO_FIELD(set, arena, field)                                                            \
    partition_set_to_field(set, arena, TOPIC_LAYOUT_OF(field), &(field), &field##_count)
#define PARTITION_SET_OF_FIELD(field, arena, ret)                                                            \
    partition_set_of_field(field, field##_count, TOPIC_LAYOUT_OF(field), arena, ret)

/* ---- for these macros ---- */

struct topic_layout {
    size_t bytes;
    size_t id_at;
    size_t partitions_at;
    size_t count_at;
};

#define TOPIC_LAYOUT_OF(field)                                                                               \
    (struct topic_layout)                                                                                    \
    {                                                                                                        \
        sizeof *(field), offsetof(__typeof__(*(field)), topic_id),                                           \
            offsetof(__typeof__(*(field)), partitions), offsetof(__typeof__(*(field)), partitions_count)     \
    }

MUST_CHECK bool partition_set_to_field(const struct partition_set *set, struct arena *arena,
                                       struct topic_layout layout, void *array_variable, int32_t *ret_count);
MUST_CHECK bool partition_set_of_field(const void *array, int32_t count, struct topic_layout layout,
                                       struct arena *arena, struct partition_set *ret);

#endif
