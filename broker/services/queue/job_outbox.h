/* Produces the jobs that HTTP users send. A user has one Produce request under way for each leader. Jobs that
 * arrive meanwhile wait without a thread, and share the next request. The requests are the user's own, so the
 * permissions, limits and schema validation of any producer apply. Thread: any; only the last function
 * blocks. */
#ifndef PENSTOCK_BROKER_SERVICES_QUEUE_JOB_OUTBOX_H
#define PENSTOCK_BROKER_SERVICES_QUEUE_JOB_OUTBOX_H

#include "broker/core/quota/user_workers.h"
#include "broker/services/queue/queue_state.h"
#include "protocol/record_batch.h"

struct outgoing_job {
    struct str topic;
    int32_t partition;
    int32_t header_count;
    const struct record_header *headers;
    struct str key;
    struct str value;

    /* out */
    enum kafka_error error; /* after a retriable one, the job may be stored nevertheless */
    const char *detail;     /* the leader's message; may be NULL */
    int64_t offset;         /* valid without an error */

    /* private */
    struct job_send *send;
    struct list link;
    uint32_t batch_jobs_max;
};

/* From job_outbox_send until `done`, it and all that it points to belong to the outbox. */
struct job_send {
    struct arena *arena;
    struct principal *user;
    int64_t time_ms; /* the records' timestamp */
    struct outgoing_job *jobs;
    uint32_t count;
    /* Called once, on any thread, when each job is committed or has failed. It must not block. */
    void (*done)(struct job_send *send);

    size_t forwarded_bytes; /* grows by what has gone to other leaders */

    /* private */
    struct job_outbox *outbox;
    struct user_job retry;
    int64_t begun_ms;
    uint32_t open_count;
};

/* Borrows `queues`. Returns NULL if out of memory. */
struct job_outbox *job_outbox_new(struct http_queues *queues);
/* Jobs for one partition are stored in their order. A change of leader is retried for a few seconds. */
void job_outbox_send(struct job_outbox *outbox, struct job_send *send);
/* Call it after the last `done`. Accepts NULL. */
void job_outbox_free(struct job_outbox *outbox);

#endif
