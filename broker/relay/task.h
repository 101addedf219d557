/* A task moves the records of one source partition, during one leader epoch of the partition that owns it:
 * the waiting partition of a delivery, or the target of a copy. Thread: relay, unless noted otherwise. */
#ifndef PENSTOCK_BROKER_RELAY_TASK_H
#define PENSTOCK_BROKER_RELAY_TASK_H

#include "broker/relay/chunk.h"
#include "broker/replication/internal_producer.h"
#include "common/heap.h"
#include "common/meter/durations.h"
#include "protocol/record_batch_builder.h"

#define TASK_NOW   0
#define TASK_NEVER INT64_MAX

/* What all tasks share. */
struct relay_context {
    struct internal_producer env;
    const struct file_ops *files;
    struct mailbox *mailbox;
    struct heap timers;       /* has room for every task */
    struct relay_chunk chunk; /* scratch, like the builder: valid within one step */
    struct record_batch_builder *builder;
    struct durations lateness;
    bool has_ended_task; /* a task has ended by itself, and must be replaced */
};

/* The settings of a task. Only `problem` and `other_*` change while it runs. */
struct relay_route {
    struct uuid other_id; /* the target of a delivery, or the source of a copy; zero: it does not exist */
    int32_t other_partition;
    int64_t default_delay_ms;
    const char *problem; /* static; why no record may move; NULL: none */
};

struct relay_task;

struct relay_task_kind {
    size_t size_bytes; /* of the struct that begins with the task; it starts zeroed */
    /* Does a bounded amount of work, with the owning partition's log pinned. Returns the milliseconds until
     * the next step, or TASK_NEVER. A change of a watched partition or of the route, and the end of an
     * operation, also cause a step. There is none during an operation. */
    int64_t (*step)(struct relay_task *task, struct log *log);
    void (*free)(struct relay_task *task); /* frees what the task owns */
};

struct relay_watch {
    struct relay_task *task;
    struct partition *partition; /* referenced; NULL: none */
    struct partition_waiter waiter;
};

struct relay_task {
    const struct relay_task_kind *kind;
    struct relay_context *context;
    struct relay_route route;
    struct relay_watch own;
    struct relay_watch source; /* of a copy, while this broker leads it */
    int32_t leader_epoch;
    int16_t error; /* the result of the last operation */
    bool has_ended;

    /* as in struct relay_status; read by any thread */
    _Atomic int64_t waiting;
    _Atomic int64_t next_due_ms;
    _Atomic int64_t moved;
    _Atomic int64_t lateness_ms;
    const char *_Atomic problem;

    /* private */
    bool is_busy; /* an operation is in progress */
    bool is_released;
    int64_t backoff_ms;
    int64_t paused_until_us;
    struct heap_node timer;
    _Atomic bool is_woken;
    struct mail woken;
    struct mail completed;
    struct pending_ack ack;
    struct partition *acked;
};

/* Takes over the reference to the partition. Returns NULL if out of memory. */
struct relay_task *relay_task_new(const struct relay_task_kind *kind, struct relay_context *context,
                                  struct partition *partition, int32_t leader_epoch,
                                  const struct relay_route *route);
/* Ends the task. It is freed when its operation and its mail have ended. */
void relay_task_release(struct relay_task *task);
/* Causes a step soon, even during a pause. */
void relay_task_prod(struct relay_task *task);
/* Runs one step of each task whose time has come. Returns the milliseconds until the next, or TASK_NEVER. */
int64_t relay_tasks_run(struct relay_context *context);

/* ---- for steps ---- */

/* Watches another partition instead, or none. Takes over the reference. */
void relay_watch_set(struct relay_watch *watch, struct partition *partition);
/* Begins an operation, which any thread ends with relay_task_complete. */
void relay_task_begin(struct relay_task *task);
void relay_task_complete(struct relay_task *task, int16_t error);
/* Appends a batch to the owning partition in the task's leader epoch. On success an operation waits until the
 * ISR has it, and *ret_offset is its offset. After an error nothing was appended. */
MUST_CHECK int16_t relay_task_append(struct relay_task *task, struct str batch, int64_t *ret_offset);
/* Reports a problem, which is logged if it is new. NULL clears it. `problem` is static. */
void relay_task_report(struct relay_task *task, const char *problem);
/* Reports a problem and pauses the task, longer each time until the problem is cleared. Returns that time. */
int64_t relay_task_retry(struct relay_task *task, const char *problem);

#endif
