/* Brings one partition's copy up to date. backup_task.h says which thread owns a task. */
#ifndef PENSTOCK_BROKER_SERVICES_BACKUP_COPY_TASK_H
#define PENSTOCK_BROKER_SERVICES_BACKUP_COPY_TASK_H

#include "broker/services/backup/backup_task.h"

enum copy_goal {
    COPY_WHOLE,   /* the log is not uploaded as objects */
    COPY_TAIL,    /* the broker stops, and the objects end before the high watermark */
    COPY_NOTHING, /* the objects replace an earlier copy once they have passed it */
};

/* What the bucket has of a log. */
struct saved_log {
    int64_t start_offset;
    int64_t end_offset;
    int64_t time_ms;    /* the replica had no more committed records then; -1: nothing is known */
    int64_t size_bytes; /* of its copy */
};

struct copy_task {
    struct backup_task task;
    struct partition *partition; /* borrowed */
    /* in */
    enum copy_goal goal;
    int64_t tiered_end; /* the objects cover the log up to here; 0 for COPY_WHOLE */
    int32_t led_epoch;  /* the last epoch in which this broker was seen to lead; -1: none */
    int64_t led_ms;     /* no other broker has led before this time; -1: unknown */
    bool is_final;      /* the broker stops, so it deletes nothing and need not be the leader */
    /* out, after a success */
    struct saved_log saved; /* not for COPY_NOTHING */
    bool has_leftovers;     /* a later run will have something to delete */
    /* private; wall-clock times, or 0 */
    int64_t outranked_ms; /* since when the bucket has had a later leader's copy */
    int64_t passed_ms;    /* since when the objects have covered the newest copy */
};

enum pst_status copy_task_run(struct backup_task *task, struct backup_folder *folder);

#endif
