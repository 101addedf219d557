/* One fetch by receipt: it acquires records of a topic at one leader, which is this broker or another. When
 * the fetch is freed, the records that no worker has got go back to the group, and their delivery does not
 * count. */
#ifndef PENSTOCK_BROKER_SERVICES_QUEUE_JOB_FETCH_H
#define PENSTOCK_BROKER_SERVICES_QUEUE_JOB_FETCH_H

#include "broker/services/queue/job_acks.h"
#include "protocol/error_codes.h"

/* job_fetch_start copies the strings, and takes its own references. */
struct job_query {
    struct principal *user;
    struct quota_client *quota; /* may be NULL */
    struct str group;
    struct str member_id;
    int32_t leader;
    int32_t jobs_max; /* 0 only ends the wait of the member's other fetch at this leader */
    int32_t bytes_max;
    int32_t wait_ms;
    struct peer_connection **connection; /* for a wait: as `dedicated` in struct peer_request */
};

/* The batches of one partition. */
struct job_batches {
    int32_t partition;
    const struct log_slice *slice; /* NULL if the leader is another broker */
    struct wire_records copy;      /* otherwise */
};

enum job_outcome {
    JOB_UNSENT,
    JOB_SENT,
    JOB_ABSENT, /* compaction has removed the record from its batch */
};

struct fetched_job {
    const struct job_batches *batches;
    int64_t offset;
    int16_t delivery_count;
    enum job_outcome outcome; /* the owner sets it */
};

/* Owner: from `done` on, the caller, on any one thread at a time. */
struct job_fetch {
    struct job_query query;
    struct uuid topic_id;
    uint64_t secret;        /* for the receipts */
    enum kafka_error error; /* of the request or of any partition; there may be jobs nevertheless */
    int32_t lock_duration_ms;
    struct fetched_job *jobs; /* those of one partition are together, in the order of their offsets */
    uint32_t job_count;
    size_t batch_bytes; /* of all batches that have those jobs */

    /* private */
    struct http_queues *queues;
    struct arena *arena;
    uint64_t lock_owner;
    void (*done)(struct job_fetch *fetch, void *arg);
    void *arg;
    struct mail mail;
    struct share_request local;
    struct peer_calls remote;
    struct peer_call call;
    struct share_fetch_request request;
    struct share_fetch_request_fetch_topic request_topic;
    struct share_fetch_response response;
    struct memory_claim claim; /* for the copies */
    size_t claimed_bytes;
    struct job_acks returned;
};

/* Fetches from the topic's partitions at query->leader, and later calls `done` on the HTTP server's thread.
 * The caller checks the user's permissions. `topic` is NULL if jobs_max is 0. Returns false if out
 * of memory. */
bool job_fetch_start(struct http_queues *queues, const struct job_query *query,
                     const struct metadata_topic *topic, void (*done)(struct job_fetch *fetch, void *arg),
                     void *arg);
/* Accepts NULL. Any thread; it does not block. */
void job_fetch_free(struct job_fetch *fetch);

#endif
