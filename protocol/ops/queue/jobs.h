/* Shows the jobs of a queue without changing them. README.md says how a state is found.
 * Thread: any that may block. */
#ifndef PENSTOCK_PROTOCOL_OPS_QUEUE_JOBS_H
#define PENSTOCK_PROTOCOL_OPS_QUEUE_JOBS_H

#include "common/buf.h"
#include "protocol/ops/queue/names.h"
#include "protocol/ops/redrive/redrive_types.h"

#define JOBS_OF_ID_MAX 20
#define JOBS_PEEKED    20 /* unless the user chooses a number */

enum job_state {
    JOB_DELAYED,
    JOB_CANCELLED, /* or replaced, while it was delayed */
    JOB_HELD,      /* in or behind an open transaction */
    JOB_ABORTED,
    JOB_WAITING,
    JOB_RUNNING,
    JOB_RETRYING,
    JOB_FINISHED, /* a worker has accepted it */
    JOB_DEAD,
    JOB_REDRIVEN_OR_DISCARDED,
    JOB_DELETED, /* only the delay topic still has it */
    JOB_UNKNOWN,
};

/* Times are in ms since 1970. A number is -1, and a text is null, if there is none or it is unknown. */
struct shown_job {
    enum job_state state;
    enum queue_topic topic; /* with `at`, where the record is stored */
    struct letter_position at;
    int64_t time_ms; /* when it was sent, became due, or was given up: whatever has brought it there */
    int32_t attempts;
    int64_t next_ms;             /* when its delay, its wait for a retry or its lock ends */
    struct str reason;           /* why it was given up */
    struct str worker_reason;    /* of its last failed attempt */
    const char *note;            /* see job_note */
    const struct record *record; /* NULL if it has just been deleted */
};

/* Without `id` and `at`, the query lists the jobs that are waiting, retrying or held, by partition and
 * offset. The user needs Read on the queue's topic and Describe on its group, and with `id` or `at` also Read
 * on its other topics. Everything is borrowed. */
struct job_question {
    struct request_sender *sender; /* with `wait` */
    const struct clock *clock;
    struct str queue;
    struct str id;                       /* its last JOBS_OF_ID_MAX records count, the newest first */
    const struct letter_position *at;    /* of one job in the queue's topic */
    const struct letter_position *after; /* a list begins after this job; may be NULL */
    /* The job is valid during the call. Returns false for the first one that it does not want. */
    bool (*show)(void *arg, const struct shown_job *job);
    void *arg;
};

/* Sets ret->has_more if jobs are left out. Returns false after a failure, which ret->error and ret->problem
 * describe. A search for `id` or `at` has then shown nothing wrong, but perhaps not everything. */
MUST_CHECK bool queue_show_jobs(const struct job_question *query, struct redrive_result *ret);

const char *job_state_name(enum job_state state);
/* Returns a static text that explains the job's state or says what is unknown, or NULL. */
const char *job_note(const struct shown_job *job);
/* Writes fields into an open JSON object. `bytes_max` limits the body, the key and the headers, each. */
void shown_job_put(struct str queue, const struct shown_job *job, size_t bytes_max, struct buf *to);

#endif
