/* The producer and transactions.  Include <penstock/penstock.h>, which states the common rules. */
#ifndef PENSTOCK_PRODUCER_H
#define PENSTOCK_PRODUCER_H

#include "client.h"

#ifdef __cplusplus
extern "C" {
#endif

#define PST_PARTITION_ANY   (-1)      /* the partitioner chooses */
#define PST_TIMESTAMP_NOW   (-1)      /* the time of the call; 0 means the same */
#define PST_TIMESTAMP_EPOCH INT64_MIN /* the timestamp 0 itself: 1970-01-01 00:00 UTC */

/* One record to send.  Start from PST_RECORD_INIT. */
struct pst_record {
    const char *topic;
    int32_t partition;    /* or PST_PARTITION_ANY; 0 is the first partition */
    int64_t timestamp_ms; /* or PST_TIMESTAMP_NOW, 0 or PST_TIMESTAMP_EPOCH */
    const void *key;      /* NULL for a null key */
    size_t key_bytes;
    const void *value; /* NULL for a null value (a tombstone) */
    size_t value_bytes;
    const struct pst_header *headers;
    size_t header_count;
};

#define PST_RECORD_INIT                                                                                      \
    {                                                                                                        \
        NULL, PST_PARTITION_ANY, PST_TIMESTAMP_NOW, NULL, 0, NULL, 0, NULL, 0                                \
    }

/* The delivery report for one record. */
struct pst_delivery {
    pst_err_t code;   /* 0 if the record was acknowledged as `acks` requires */
    const char *text; /* describes the error; never NULL */
    const char *topic;
    int32_t partition;
    int64_t offset;       /* -1 if unknown (acks=0, or the record failed) */
    int64_t timestamp_ms; /* the record's, or the broker's if the topic uses LogAppendTime */
    void *tag;            /* as passed to pst_produce */
};

/* Called once for every record that pst_produce accepted.  Successful records of a partition are reported
 * in order.  Runs on the client's background thread.  `delivery` and its strings are valid only during the
 * call. */
typedef void (*pst_delivery_fn)(const struct pst_delivery *delivery, void *arg);

struct pst_producer;

/* Creates a producer.  on_delivery may be NULL.  Can fail with PST_ERR_NO_MEMORY. */
PST_PUBLIC pst_err_t pst_producer_new(struct pst_client *client, pst_delivery_fn on_delivery, void *arg,
                                      struct pst_producer **ret, struct pst_error *error);
/* Frees a producer.  Flush it first: undelivered records fail with PST_ERR_CLOSED, and their callbacks run
 * before this function returns.  An open transaction is aborted, which blocks for at most a few seconds.
 * Accepts NULL.  Must not be called from a callback. */
PST_PUBLIC void pst_producer_free(struct pst_producer *producer);

/* Copies the record into its partition's open batch and returns; the background thread sends it.  Blocks
 * for up to max.block.ms for the topic's metadata (on first use) and for space in buffer.memory, except in
 * a delivery callback.  If the call fails, the record was not accepted and gets no callback.  Errors:
 * - PST_ERR_INVALID_ARGUMENT, PST_ERR_MESSAGE_TOO_LARGE, PST_ERR_UNKNOWN_PARTITION, PST_ERR_NO_MEMORY;
 * - PST_ERR_QUEUE_FULL if buffer.memory stayed full;
 * - PST_ERR_TIMED_OUT if no metadata arrived;
 * - PST_ERR_TLS or PST_ERR_AUTHENTICATION if that is why no metadata arrives;
 * - a Kafka error code if the topic cannot be used;
 * - the fatal error that stopped this producer. */
PST_PUBLIC pst_err_t pst_produce(struct pst_producer *producer, const struct pst_record *record, void *tag,
                                 struct pst_error *error);

/* Sends one record, ignoring linger.ms, and blocks until it is delivered or has failed.  This takes at
 * most max.block.ms + delivery.timeout.ms.  The delivery callback is not called for this record.
 * ret_partition and ret_offset may be NULL.  Must not be called from a callback. */
PST_PUBLIC pst_err_t pst_produce_wait(struct pst_producer *producer, const struct pst_record *record,
                                      int32_t *ret_partition, int64_t *ret_offset, struct pst_error *error);

/* Sends buffered records, ignoring linger.ms, and blocks until every record accepted before the call is
 * delivered or has failed.  The delivery callbacks report the results.  Returns PST_ERR_TIMED_OUT if some
 * records are still pending; they stay queued.  Must not be called from a callback. */
PST_PUBLIC pst_err_t pst_producer_flush(struct pst_producer *producer, int64_t timeout_ms,
                                        struct pst_error *error);

struct pst_producer_stats {
    uint64_t records_accepted;
    uint64_t records_delivered;
    uint64_t records_failed;
    uint64_t batches_sent; /* including retries */
    uint64_t batches_retried;
    uint64_t bytes_sent;     /* size of the batches after compression */
    uint64_t bytes_buffered; /* current use of buffer.memory */
};

PST_PUBLIC void pst_producer_stats(struct pst_producer *producer, struct pst_producer_stats *ret);

/* ---- transactions ----
 *
 * If transactional.id is set, every record of the producer belongs to a transaction.  Consumers with
 * isolation.level=read_committed see either all records of a transaction or none.  The offsets of consumed
 * input records can be committed in the same transaction.
 *
 *     init once, then repeat: begin, produce, send_offsets, commit
 *
 * If a record cannot be delivered or one of these calls fails, abort the open transaction before you begin
 * the next.  Retriable errors (see pst_err_is_retriable), such as PST_ERR_TIMED_OUT, do not require an
 * abort: you may repeat the call.  After a retriable error from a commit you must repeat the commit,
 * because it may have reached the broker.
 *
 * After a fatal error every call fails with that error, and the producer can only be freed.  Examples are
 * PRODUCER_FENCED and INVALID_PRODUCER_EPOCH, which mean that another producer now uses the
 * transactional.id or that the transaction timed out.
 *
 * Threads: these calls block, so a callback must not make them.  Only one thread at a time may make them;
 * other threads may produce meanwhile. */

struct pst_membership;
struct pst_commit;

/* Call this once, before any other transactional call.  It fences earlier producers with this
 * transactional.id and ends any transaction that they left open. */
PST_PUBLIC pst_err_t pst_transactions_init(struct pst_producer *producer, int64_t timeout_ms,
                                           struct pst_error *error);
/* Begins a transaction.  Sends no request and does not block. */
PST_PUBLIC pst_err_t pst_transaction_begin(struct pst_producer *producer, struct pst_error *error);
/* Adds a consumer group's offsets to the transaction, so that they are committed with it.  Pass the result
 * of pst_consumer_membership as `group`, so that the coordinator rejects a consumer that has lost its
 * partitions.  That consumer must have enable.auto.commit=false.  The `outcome` fields are not set: if one
 * offset fails, the whole call fails. */
PST_PUBLIC pst_err_t pst_transaction_send_offsets(struct pst_producer *producer,
                                                  const struct pst_membership *group,
                                                  const struct pst_commit *commits, size_t count,
                                                  int64_t timeout_ms, struct pst_error *error);
/* Flushes all records, then commits the transaction. */
PST_PUBLIC pst_err_t pst_transaction_commit(struct pst_producer *producer, int64_t timeout_ms,
                                            struct pst_error *error);
/* Aborts the transaction.  Records that have not been sent yet fail with PST_ERR_ABORTED. */
PST_PUBLIC pst_err_t pst_transaction_abort(struct pst_producer *producer, int64_t timeout_ms,
                                           struct pst_error *error);

#ifdef __cplusplus
}
#endif

#endif
