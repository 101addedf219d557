/* A batch queue holds one partition's batches until they are acknowledged.  It decides their order and
 * their sequence numbers, and what each response means.
 *
 * It has no locks, I/O or clock.  The producer's lock guards it.
 *
 * A batch is either waiting, in send order, or in flight.  With idempotence, a batch gets its sequence
 * number when it is first sent.  If the broker may have written the batch, only `restart` changes that
 * number.
 * - A retried batch keeps its sequence number, and is sent only when no earlier batch is in flight.  No
 *   new batch follows until its response arrives, because the broker may already have it and remembers
 *   only the last few batches.
 * - The queue restarts if the broker has lost the producer's state (UNKNOWN_PRODUCER_ID), reports a gap
 *   although no earlier batch is pending (OUT_OF_ORDER_SEQUENCE_NUMBER), or knows a later epoch.  Once no
 *   batch is in flight, all batches are renumbered from 0 in a new epoch.
 * - If a numbered batch fails permanently, the other numbered batches are sent with their numbers, and
 *   then a new epoch starts.
 * - Only one batch is in flight until the broker has accepted the first batch of an epoch.  A broker
 *   accepts any sequence number from an unknown producer, so it could otherwise write the second batch
 *   after rejecting the first.  The same holds after an idle second, because the producer id may have
 *   expired, or the topic may have been created again.
 * - A broker can also forget a busy producer, if its records have old timestamps.  So no batch follows one
 *   that is larger than any that the broker has accepted, because that one may have to be split.  If a
 *   broker still writes a later batch before the parts of a refused one, these parts fail. */
#ifndef PENSTOCK_CLIENT_PRODUCER_BATCH_QUEUE_H
#define PENSTOCK_CLIENT_PRODUCER_BATCH_QUEUE_H

#include "client/include/penstock/penstock.h"
#include "common/list.h"
#include "protocol/record_batch.h"

#define BATCH_QUEUE_FLIGHT_MAX 5u /* a broker remembers this many batches per producer */

struct identity {
    int64_t producer_id; /* NO_PRODUCER_ID until one is assigned */
    int16_t epoch;
};

struct batch_tag {
    void *tag;
    int64_t timestamp_ms;
};

/* The result of a batch. */
struct batch_result {
    pst_err_t code;
    const char *text;
    int64_t base_offset;    /* -1 if unknown */
    int64_t append_time_ms; /* -1 if the records keep their own timestamps */
};

struct batch_waiter; /* defined in producer.h */

struct batch {
    /* Every new record uses these fields, so they are adjacent in the cache. */
    struct record_batch_builder *builder;
    struct batch_tag *tags; /* NULL without a delivery callback */
    size_t tag_capacity;
    size_t capacity_bytes; /* of the builder */
    size_t size_bytes;     /* before compression */
    size_t size_max;
    size_t charged_bytes; /* counted against buffer.memory */
    int32_t count;
    bool closed; /* accepts no more records */

    struct list link;  /* in its queue's waiting or in-flight list, or in the producer's reports */
    struct list order; /* in the producer's list of all unfinished batches */
    struct batch_queue *queue;
    uint64_t number;          /* rises in creation order, which is record order within a partition */
    struct str bytes;         /* null until the builder is finished */
    int32_t wanted_partition; /* as the application gave it for the first record */
    struct batch_waiter *waiters;
    int64_t created_us;
    int64_t retry_at_us;
    unsigned attempts; /* times sent */
    pst_err_t refusal; /* the error of the last attempt; 0 if there is none yet */
    bool urgent;       /* ignores linger.ms */
    bool in_flight;
    bool abandoned;      /* it has failed while a request still uses its bytes */
    bool has_two_owners; /* that request and the report */
    bool is_part;        /* it has some of the records of a batch that was too large or had invalid ones */
    bool may_be_written; /* an attempt has ended without proof that the broker did not write the records */
    bool numbered;
    struct identity identity; /* valid, like base_sequence, if `numbered` is set */
    int32_t base_sequence;
    struct batch_result result; /* while it waits for pst_producer_poll */
    char *result_text;          /* owns result.text; may be NULL */
};

struct batch_queue {
    struct list link; /* in the producer's list of queues with waiting batches */
    struct list waiting;
    struct list in_flight;
    unsigned flight_count;
    bool idempotent;
    bool serial; /* one batch at a time */
    bool restart;
    bool unresolved;
    bool wants_epoch;  /* a request to the producer, which clears it */
    bool wants_new_id; /* a new epoch is not enough */
    struct identity identity;
    bool accepted;            /* the broker has recently accepted a batch with this id and epoch */
    size_t accepted_bytes;    /* of the largest batch that the broker has accepted, as it was sent */
    uint64_t accepted_number; /* the highest number of such a batch */
    int64_t last_created_us;
    int32_t next_sequence;
};

enum batch_queue_verdict {
    BATCH_QUEUE_DONE,
    BATCH_QUEUE_RETRY, /* the batch is waiting again */
    BATCH_QUEUE_SPLIT, /* too large and removed: pass its halves to batch_queue_requeue */
    BATCH_QUEUE_FAIL,  /* the batch was removed */
};

void batch_queue_init(struct batch_queue *queue, bool idempotent, bool serial);

/* Appends a new batch. */
void batch_queue_push(struct batch_queue *queue, struct batch *batch);
/* Returns the batch to send next, or NULL if none may be sent now.  Respects retry_at_us; the caller
 * handles linger.ms. */
struct batch *batch_queue_next(struct batch_queue *queue, const struct identity *identity, int64_t now_us);
/* Marks the batch as in flight, and assigns its sequence number if it has none. */
void batch_queue_sent(struct batch_queue *queue, struct batch *batch);
/* Handles the response for a batch in flight.  `code` is the broker's, or the library's for a lost
 * connection.  may_retry is false if no retries are left. */
enum batch_queue_verdict batch_queue_handle_response(struct batch_queue *queue, struct batch *batch,
                                                     pst_err_t code, bool may_retry);
/* Puts the batch back among the waiting ones, in its original order. */
void batch_queue_requeue(struct batch_queue *queue, struct batch *batch);
/* Removes a waiting or in-flight batch that has timed out or failed. */
void batch_queue_drop(struct batch_queue *queue, struct batch *batch);

/* Returns sequence + count, wrapping from INT32_MAX to 0. */
int32_t batch_queue_sequence_after(int32_t sequence, int32_t count);

#endif
