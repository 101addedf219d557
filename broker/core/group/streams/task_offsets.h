/* The offsets that a member reports for the tasks whose state it has on its disk. Each is the sum over the
 * task's changelogs. They are hints for the assignor, and are not written to the log. Thread: the
 * owner only. */
#ifndef PENSTOCK_BROKER_CORE_GROUP_STREAMS_TASK_OFFSETS_H
#define PENSTOCK_BROKER_CORE_GROUP_STREAMS_TASK_OFFSETS_H

#include "common/arena.h"

#include "msg/streams_group_describe.h"

struct streams_group_heartbeat_request_task_offset;

typedef struct streams_group_describe_response_task_offset task_offset;

struct task_offsets {
    task_offset *items; /* sorted by subtopology and partition; may be NULL when empty */
    int32_t count;
};

/* The result is in the arena and borrows the ids. A null array gives NULL items. Fails with PST_INVALID if a
 * task has two offsets, and with PST_FULL if the arena is exhausted. */
MUST_CHECK enum pst_status
task_offsets_of_request(const struct streams_group_heartbeat_request_task_offset *sent, int32_t count,
                        struct arena *arena, struct task_offsets *ret);
/* Returns the size of a copy. */
size_t task_offsets_bytes(const struct task_offsets *offsets);
/* Returns a copy whose items and ids are one malloc'ed block. The copy is empty if memory runs out. */
struct task_offsets task_offsets_copy(const struct task_offsets *offsets);

#endif
