/* Declarations shared by the files of the Produce handler. */
#ifndef PENSTOCK_BROKER_CORE_API_DATA_PRODUCE_H
#define PENSTOCK_BROKER_CORE_API_DATA_PRODUCE_H

#include "broker/core/partition/partition.h"
#include "broker/core/request/call.h"

#include "msg/produce.h"
#include "protocol/error_codes.h"

#define PRODUCE_BY_ID_FROM 13 /* from this version on, requests and responses have topic ids, not names */

typedef struct produce_response_partition_produce_response partition_produce_response;

/* A Produce request and its response, which may still be incomplete after the request has been processed. */
struct produce {
    struct call *call;
    /* the next request of the burst; or the next delayed request, which starts after the appends of
     * this one */
    struct produce *next;
    struct produce_response response;
    /* pending acks, plus 1 while the request is being processed; the thread that reaches 0 responds */
    _Atomic unsigned acks_pending;
    /* batches that open a transaction in their partition (produce_txn.c) */
    struct produce_delayed *unverified;
    struct produce_delayed *delayed;   /* batches for a worker to append */
    struct produce_delayed *suspended; /* batches that got APPEND_SUSPENDED */
    struct check_budget budget;        /* once it is exceeded, user workers append the delayed batches */
    void *frames; /* malloc'ed, or NULL: holds the delayed batches of this request and the earlier ones */
    int64_t queued_bytes; /* counted in user_memory.h for this request and the later ones */
    /* in the read buffer; valid only until the burst ends, unless copied */
    struct str txn_id;
    int64_t pause_us;   /* the sum of what the appends have asked for */
    int32_t timeout_ms; /* how long to wait for replication */
    int16_t acks;
    bool must_close;       /* the response is incomplete, so the broker closes the connection instead */
    const char *abandoned; /* static: why the batches were dropped, which implies must_close; or NULL */
};

/* A batch whose append is left to another thread. */
struct produce_delayed {
    struct produce_delayed *next;
    struct log_append append;
    partition_produce_response *response;
    struct partition *partition; /* a reference; NULL during verification by the coordinator */
    struct uuid topic_id;        /* with `index`, identifies the partition during verification */
    int32_t index;
};

/* Takes the result of an append attempt: fills the batch's response, or keeps the batch for later. Takes
 * over the reference to the partition. */
void produce_take_outcome(struct produce *produce, struct partition *partition,
                          const struct log_append *append, partition_produce_response *response);
/* Finishes the requests, linked by `next`, after an append has been attempted for each of their batches.
 * Complete requests get their response; delayed ones continue one after the other. Loop thread. */
void produce_end_all(struct produce *first);
void produce_set_error(partition_produce_response *response, enum kafka_error error);
/* Appends delayed batches in order and fills their responses, until the budget is used up. May
 * block: any thread but a loop, with exclusive use of the call. `end` is the first batch to leave,
 * or NULL. */
void produce_append_delayed(struct produce *produce, const struct produce_delayed *end);
/* Starts the request's next outstanding step, or responds if there is none. Any thread; the caller must
 * not touch the call afterwards. */
void produce_continue(struct produce *produce);

#endif
