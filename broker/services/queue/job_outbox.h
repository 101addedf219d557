/* Produces the jobs that HTTP users send. A user has one request under way for each leader. Jobs that arrive
 * meanwhile wait without a thread, and share the next request. The permissions, limits and schema validation
 * of any producer apply. Thread: any; only the last two functions block. */
#ifndef PENSTOCK_BROKER_SERVICES_QUEUE_JOB_OUTBOX_H
#define PENSTOCK_BROKER_SERVICES_QUEUE_JOB_OUTBOX_H

#include "broker/services/queue/queue_state.h"
#include "protocol/idempotency_key.h"
#include "protocol/record_batch.h"

struct outgoing_job {
    struct str topic;
    int32_t partition;
    int32_t header_count;
    const struct record_header *headers;
    struct str key;
    struct str value;
    struct str id; /* that the headers give or cancel; may be null */
    struct key_identity identity;

    /* out */
    enum kafka_error error; /* after a retriable one, the job may be stored nevertheless */
    const char *detail;     /* the leader's message; may be NULL */
    int64_t offset;         /* valid without an error */

    /* private */
    struct job_send *send;
    struct list link;
    const struct outgoing_batch *batch; /* NULL unless the job is in a request */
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

    size_t sent_bytes; /* grows by what has gone to a leader */

    /* private */
    int64_t begun_ms;
    uint32_t open_count;
};

/* Borrows `queues`. Returns NULL if out of memory. */
struct job_outbox *job_outbox_new(struct http_queues *queues);
/* Jobs for one partition that share a key or an id are stored in their order. A change of leader is retried
 * for a few seconds, which stores no job twice. */
void job_outbox_send(struct job_outbox *outbox, struct job_send *send);
/* Waits for the appends that a stalled disk has held beyond the end of their sends. Call it after the last
 * `done`, and before the logs close. */
void job_outbox_stop(struct job_outbox *outbox);
/* Call it after the last `done`. Accepts NULL. */
void job_outbox_free(struct job_outbox *outbox);

#endif
