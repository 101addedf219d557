/* A task moves the records of one source partition, during one leader epoch of the partition that owns it:
 * the waiting partition of a delivery, or the target of a copy. Thread: relay, unless noted otherwise. */
#ifndef PENSTOCK_BROKER_SERVICES_RELAY_TASK_H
#define PENSTOCK_BROKER_SERVICES_RELAY_TASK_H

#include "broker/core/partition/batch_reader.h"
#include "broker/core/partition/partition_log.h"
#include "broker/core/replication/internal_producer.h"
#include "common/heap.h"
#include "common/meter/durations.h"
#include "protocol/error_codes.h"
#include "protocol/record_batch_builder.h"

#define TASK_NOW          0
#define TASK_NEVER        INT64_MAX

#define RELAY_SLICE_BYTES (512u << 10) /* per read; a larger batch is still read whole */

#define RELAY_OVERDUE_MS  60000 /* a delivery that is so late counts as held up */

#define RELAY_CLIENT_ID   "relay" /* for quotas */

/* What all tasks share. */
struct relay_context {
    struct internal_producer env;
    const struct file_ops *files;
    struct mailbox *mailbox;
    struct workers *workers; /* for cold data */
    struct workers *packer;  /* one thread, for compression that takes longer than a step; NULL until then */
    unsigned job_count;      /* of tasks, on those threads */
    struct quotas *quotas;
    const struct authorizer *authorizer; /* NULL: none */
    struct note_writer *notes;
    struct heap timers;       /* has room for every task */
    struct hashmap *accounts; /* struct work_account */
    struct list active;       /* the accounts that have a task whose time has come */
    int64_t used_us;          /* that of the account whose turn it was, at most */
    struct work_step step;
    struct record_batch_builder *builder; /* scratch: valid within one step */
    struct durations lateness;
    bool has_ended_task; /* a task has ended by itself, and must be replaced */
};

/* The settings of a task. Only `problem` and `other_*` change while it runs. */
struct relay_route {
    struct uuid other_id; /* the target of a delivery, or the source of a copy; zero: it does not exist */
    int32_t other_partition;
    int32_t other_count; /* above 1: a delivery spreads its records over so many partitions instead */
    int64_t default_delay_ms;
    const char *problem; /* static; why no record may move; NULL: none */
};

struct relay_task;

struct relay_task_kind {
    size_t size_bytes; /* of the struct that begins with the task; it starts zeroed */
    /* Works until context->step is over at the latest, while task->log holds the owning partition's log.
     * Returns the milliseconds until the next step, or TASK_NEVER. A change of a watched partition or of the
     * route, and the end of an operation, also cause a step. There is none during an operation. */
    int64_t (*step)(struct relay_task *task);
    /* May be NULL. Updates `waiting` when a watched partition has changed, because the step may come much
     * later. */
    void (*count_waiting)(struct relay_task *task);
    /* Called before a task is released that still leads. If the task has no operation, it may begin one. */
    void (*finish)(struct relay_task *task);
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
    struct join_bar join_bar;  /* of a copy, in `own` */
    struct log_hold log;       /* of `own`; valid during a step */
    int32_t leader_epoch;
    enum kafka_error error; /* the result of the last operation */
    bool has_ended;
    bool holds_outlet; /* it has set is_outlet_held in its own partition */
    bool awaits_plan;  /* it has seen settings that are newer than its route, so the next plan hurries it */
    struct work_account *account; /* a reference */
    struct work_account *writer;  /* a reference; only its disk_pause is used */
    /* After a step, these are suspended if the task goes on at once or after an operation, and freed
     * otherwise. */
    struct batch_reader reader;
    struct batch_reader due_reader; /* of a delivery */
    bool lends_reader;              /* another thread uses `reader` during this operation */

    /* as in struct relay_status; read by any thread */
    _Atomic int64_t waiting;
    _Atomic int64_t next_due_ms;
    _Atomic int64_t moved;
    _Atomic int64_t lateness_ms;
    const char *_Atomic problem;
    _Atomic int64_t held_up_since_us;

    /* private */
    bool is_busy; /* an operation is in progress */
    bool is_released;
    int64_t backoff_ms;
    int64_t paused_until_us;
    struct heap_node timer;
    struct list ready; /* in its account, once its time has come */
    bool has_job;      /* the operation is counted in context->job_count */
    unsigned warmings; /* in a row */
    struct batch_warming warming;
    _Atomic bool is_woken;
    struct mail woken;
    struct mail completed;
    struct pending_ack ack;
    struct partition *acked;
};

/* Takes over the reference to the partition. The task waits until it has an account. Returns NULL if out of
 * memory. */
struct relay_task *relay_task_new(const struct relay_task_kind *kind, struct relay_context *context,
                                  struct partition *partition, int32_t leader_epoch,
                                  const struct relay_route *route);
/* The tasks with the same source topic and the same log directory count as one writer of a saturated disk.
 * Call this before relay_task_set_account. Returns false if out of memory. */
MUST_CHECK bool relay_task_set_writer(struct relay_task *task, const struct uuid *source_id);
/* Makes the task take turns with the others of this name, and charges its work to the quota of `user`, who
 * may be NULL. Returns false if out of memory, or if the task has another name already. */
MUST_CHECK bool relay_task_set_account(struct relay_task *task, struct str name,
                                       const struct principal *user);
/* Ends the task. It is freed when its operation and its mail have ended. */
void relay_task_release(struct relay_task *task);
/* Causes a step soon, even during a pause. */
void relay_task_hurry(struct relay_task *task);
/* Runs at most one step, for the user who has had the least time. Returns the milliseconds until the next, or
 * TASK_NEVER. */
int64_t relay_tasks_run(struct relay_context *context);

/* ---- for steps ---- */

/* Watches another partition instead, or none. Takes over the reference. */
void relay_watch_set(struct relay_watch *watch, struct partition *partition);
/* Updates settled_epoch of the task's partition, and then clears is_outlet_held if this task has set it. */
void relay_task_release_outlet(struct relay_task *task, bool is_settled);
/* Begins an operation, which any thread ends with relay_task_complete. */
void relay_task_begin(struct relay_task *task);
void relay_task_complete(struct relay_task *task, enum kafka_error error);
/* Like relay_task_begin, for an operation on a worker or the packer. The relay does not stop before
 * its end. */
void relay_task_begin_job(struct relay_task *task);
/* Readies one of the task's readers for this step. Returns PST_BUSY if it has to wait. */
MUST_CHECK enum pst_status relay_task_enter_reader(struct relay_task *task, struct batch_reader *reader,
                                                   struct partition *partition);
/* Returns true if the reader's status only means that it goes on later, and then sets the milliseconds until
 * the next step. For cold data it begins an operation, which leaves task->error as it is. */
bool relay_task_defers_read(struct relay_task *task, struct batch_reader *reader, enum pst_status status,
                            int64_t *ret_wait_ms);
/* Appends a batch to the owning partition in the task's leader epoch. On success an operation waits until the
 * ISR has it, and *ret_offset is its offset. After an error nothing was appended. */
MUST_CHECK enum kafka_error relay_task_append(struct relay_task *task, struct str batch, int64_t *ret_offset);
/* Takes the pause_us of an append. All tasks of the writer pause together, as one connection would, so that
 * many partitions get no more of a saturated disk than one. */
void relay_task_slow_down(struct relay_task *task, int32_t pause_us);
/* Reports a problem, which is logged if it is new. NULL clears it. `problem` is static. */
void relay_task_report(struct relay_task *task, const char *problem);
/* Reports a problem and pauses the task, longer each time until the problem is cleared. Returns that time. */
int64_t relay_task_retry(struct relay_task *task, const char *problem);
/* Like relay_task_retry, for a problem that lasts until a setting changes and is costly to find again. */
int64_t relay_task_retry_rarely(struct relay_task *task, const char *problem);

#endif
