/* A set of tasks of a Streams application, each with the epoch at which its owner received it.
 *
 * A task names its subtopology by id, so a set needs no topology: a stored record may come before the
 * topology's record, or name a subtopology that the topology lacks. The array is sorted by id and then by
 * partition, without duplicates. A set that task_set_assign has filled owns its items and their ids; any
 * other set borrows both. Thread: its owner only. */
#ifndef PENSTOCK_BROKER_CORE_GROUP_STREAMS_TASK_SET_H
#define PENSTOCK_BROKER_CORE_GROUP_STREAMS_TASK_SET_H

#include "common/arena.h"
#include "common/status.h"
#include "common/str.h"

struct streams_task {
    struct str subtopology;
    int32_t partition;
    int32_t epoch;
};

struct task_set {
    struct streams_task *items; /* may be NULL when empty */
    size_t count;
};

/* Returns a negative number, 0 or a positive number if a sorts before, with or after b. Ignores epochs. */
int task_compare(const struct streams_task *a, const struct streams_task *b);

/* Sorts items that were filled in any order, and removes duplicates. */
void task_set_sort(struct task_set *set);

/* Replaces *set, which is empty or owns its items, with a copy of `from`. That frees the old ids: `from` may
 * borrow them, but no other set may do so afterwards. On PST_NOMEM, *set is unchanged. */
MUST_CHECK enum pst_status task_set_assign(struct task_set *set, const struct task_set *from);
void task_set_free(struct task_set *set); /* leaves it empty */

/* Returns NULL if the task is not in the set. */
const struct streams_task *task_set_find(const struct task_set *set, struct str subtopology,
                                         int32_t partition);
/* Returns true if both have the same tasks, whatever their epochs. */
bool task_set_same(const struct task_set *a, const struct task_set *b);
/* Returns true if every task of a is in b. */
bool task_set_within(const struct task_set *a, const struct task_set *b);
/* Returns true if some task is in both. */
bool task_set_touches(const struct task_set *a, const struct task_set *b);
/* Returns true if items[i] is the first task of its subtopology. */
bool task_set_begins_subtopology(const struct task_set *set, size_t i);

/* Convert between a set and an array field of a message whose structs have `subtopology_id` and `partitions`.
 * The result is in the arena and borrows the ids; its epochs are 0. An empty set gives an empty array, and a
 * null array an empty set. Both return false if the arena's budget is exhausted. */
#define TASK_SET_TO_FIELD(set, arena, field)                                                                 \
    task_set_to_field(set, arena, TASK_LAYOUT_OF(field), &(field), &field##_count)
#define TASK_SET_OF_FIELD(field, arena, ret)                                                                 \
    task_set_of_field(field, field##_count, TASK_LAYOUT_OF(field), arena, ret)

struct streams_group_current_member_assignment_value_task_ids;

/* The same with epochs, for the active tasks in a member's record. A task without a stored epoch gets
 * `default_epoch`. */
MUST_CHECK bool task_set_to_record(const struct task_set *set, struct arena *arena,
                                   struct streams_group_current_member_assignment_value_task_ids **ret,
                                   int32_t *ret_count);
MUST_CHECK bool
task_set_of_record(const struct streams_group_current_member_assignment_value_task_ids *stored, int32_t count,
                   int32_t default_epoch, struct arena *arena, struct task_set *ret);

/* ---- for the macros ---- */

struct task_layout {
    size_t bytes;
    size_t id_at;
    size_t partitions_at;
    size_t count_at;
};

#define TASK_LAYOUT_OF(field)                                                                                \
    (struct task_layout)                                                                                     \
    {                                                                                                        \
        sizeof *(field), offsetof(__typeof__(*(field)), subtopology_id),                                     \
            offsetof(__typeof__(*(field)), partitions), offsetof(__typeof__(*(field)), partitions_count)     \
    }

MUST_CHECK bool task_set_to_field(const struct task_set *set, struct arena *arena, struct task_layout layout,
                                  void *array_variable, int32_t *ret_count);
MUST_CHECK bool task_set_of_field(const void *array, int32_t count, struct task_layout layout,
                                  struct arena *arena, struct task_set *ret);

#endif
