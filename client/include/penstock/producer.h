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
    int32_t partition;    /* PST_PARTITION_ANY if the record failed before it got one */
    int64_t offset;       /* -1 if unknown (acks=0, or the record failed) */
    int64_t timestamp_ms; /* the record's, or the broker's if the topic uses LogAppendTime */
    void *tag;            /* as passed to pst_produce */
};

/* Called once for every record that pst_produce accepted.  Successful records of a partition are reported
 * in order.  Runs on the client's background thread, unless you use pst_producer_fd.  `delivery` and its
 * strings are valid only during the call. */
typedef void (*pst_delivery_fn)(const struct pst_delivery *delivery, void *arg);

/* Gets the record of a report, for example to send it to a dead letter topic.  Call this only in the delivery
 * callback, with the pointer that the callback got.  The record's bytes are valid until the callback returns.
 * Can fail with PST_ERR_NO_MEMORY. */
PST_PUBLIC pst_err_t pst_delivery_record(const struct pst_delivery *delivery, struct pst_record *ret,
                                         struct pst_error *error);

struct pst_producer;

/* Creates a producer.  on_delivery may be NULL.  Can fail with PST_ERR_NO_MEMORY. */
PST_PUBLIC pst_err_t pst_producer_new(struct pst_client *client, pst_delivery_fn on_delivery, void *arg,
                                      struct pst_producer **ret, struct pst_error *error);
/* Flushes and frees a producer.  That can take delivery.timeout.ms; call pst_producer_purge first to drop the
 * records instead.  All callbacks run before this function returns, and records that they produce meanwhile
 * may fail with PST_ERR_CLOSED.  An open transaction is aborted without a flush, which blocks for at most a
 * few seconds.  Accepts NULL.  Must not be called from a callback. */
PST_PUBLIC void pst_producer_free(struct pst_producer *producer);

/* Returns the partition for a record with PST_PARTITION_ANY, from 0 to partition_count - 1, or
 * PST_PARTITION_ANY to leave the choice to the `partitioner` setting.  Any other result fails the record with
 * PST_ERR_UNKNOWN_PARTITION.  Runs in pst_produce, or on the background thread if the record has waited for
 * metadata.  The producer is locked meanwhile, so the function must not call the library. */
typedef int32_t (*pst_partitioner_fn)(const struct pst_record *record, int32_t partition_count, void *arg);

/* Sets the partitioner for all topics.  NULL removes it. */
PST_PUBLIC void pst_producer_set_partitioner(struct pst_producer *producer, pst_partitioner_fn partitioner,
                                             void *arg);

/* Copies the record into its partition's open batch and returns; the background thread sends it.  Blocks
 * for up to max.block.ms for the topic's metadata (on first use) and for space in buffer.memory.
 *
 * The call never blocks in a callback, with max.block.ms=0, or after pst_producer_fd.  It then accepts a
 * record without the topic's metadata, and the record waits for up to delivery.timeout.ms.
 *
 * If the call fails, the record was not accepted and gets no callback.  Errors:
 * - PST_ERR_INVALID_ARGUMENT, PST_ERR_MESSAGE_TOO_LARGE, PST_ERR_UNKNOWN_PARTITION, PST_ERR_NO_MEMORY;
 * - PST_ERR_QUEUE_FULL if buffer.memory stayed full;
 * - PST_ERR_TIMED_OUT if no metadata arrived;
 * - PST_ERR_TLS or PST_ERR_AUTHENTICATION if no login has worked yet;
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
 * records are still pending; they stay queued, and the descriptor of pst_producer_fd signals their progress.
 * Records that the callbacks produce need another flush.  Must not be called from a callback. */
PST_PUBLIC pst_err_t pst_producer_flush(struct pst_producer *producer, int64_t timeout_ms,
                                        struct pst_error *error);

enum pst_purge {
    PST_PURGE_UNSENT = 1, /* the records that were never part of a request, so that no broker has them */
    PST_PURGE_ALL = 2,    /* also those that wait for a response or a retry, which a broker may still write */
};

/* Fails undelivered records with PST_ERR_PURGED.  Their callbacks run before this function returns, or in
 * the next pst_producer_poll if you use pst_producer_fd.  The producer stays usable, but a transaction that
 * loses a record must be aborted.  Must not be called from a callback. */
PST_PUBLIC pst_err_t pst_producer_purge(struct pst_producer *producer, enum pst_purge which,
                                        struct pst_error *error);

/* Gets a file descriptor for poll(2), epoll or an event library.  Call this before the first record.  From
 * then on pst_produce never blocks, and delivery callbacks run only on your thread, inside pst_producer_poll,
 * pst_producer_flush and pst_producer_free.  Only one thread at a time may call those.
 *
 * When the descriptor is readable, call pst_producer_poll, and then retry any record that got
 * PST_ERR_QUEUE_FULL.  A record uses buffer.memory until its callback runs.  The producer owns the
 * descriptor: do not read or close it. */
PST_PUBLIC pst_err_t pst_producer_fd(struct pst_producer *producer, int *ret_fd, struct pst_error *error);
/* Resets the descriptor and runs the pending delivery callbacks.  Never blocks.  Returns the fatal error that
 * stopped the producer, or 0. */
PST_PUBLIC pst_err_t pst_producer_poll(struct pst_producer *producer, struct pst_error *error);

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
 *     init once, then repeat: begin, poll and produce, commit_consumed
 *
 * If a record cannot be delivered or one of these calls fails, abort the open transaction before you begin
 * the next.  Retriable errors (see pst_err_is_retriable), such as PST_ERR_TIMED_OUT, do not require an
 * abort: you may repeat the call.  After such an error or a failed login in a commit, you must repeat the
 * commit, because it may have reached the broker.
 *
 * A call that times out goes on in the background, and its repeat collects the result.  So an event loop
 * passes a timeout of 0, and repeats the call after each pst_producer_poll; the descriptor of pst_producer_fd
 * signals the end.  Until an init, a commit or an abort is collected:
 * - pst_produce and the other transactional calls fail with PST_KAFKA_INVALID_TXN_STATE;
 * - the other commit function, or another consumer, fails with PST_ERR_INVALID_ARGUMENT;
 * - an abort replaces a commit that still waits for its records or offsets.  Later it fails as above, and
 *   you must repeat the commit.  pst_producer_free also aborts if it still can.
 *
 * You may repeat a failed init or abort, for example until a permission is granted.  An abort also recovers
 * from a transactional.id that has expired, and from a transaction that exceeded transaction.timeout.ms.
 *
 * After a fatal error (see pst_err_is_fatal) the producer can only be freed.  PST_KAFKA_PRODUCER_FENCED means
 * that another producer now uses the transactional.id.  A cluster below transaction.version 2, such as Kafka
 * 3, also reports a timeout that way.
 *
 * Threads: these calls may block, so they fail in a delivery or event callback.  A rebalance callback may
 * make them.  Only one thread at a time may make them; other threads may produce meanwhile. */

struct pst_consumer;
struct pst_membership;
struct pst_commit;

/* Call this once, before any other transactional call.  It fences earlier producers with this
 * transactional.id and ends any transaction that they left open. */
PST_PUBLIC pst_err_t pst_transactions_init(struct pst_producer *producer, int64_t timeout_ms,
                                           struct pst_error *error);
/* Begins a transaction.  Sends no request and does not block. */
PST_PUBLIC pst_err_t pst_transaction_begin(struct pst_producer *producer, struct pst_error *error);

/* Commits the transaction together with the offsets of all records that the consumer's polls have returned
 * since the last such commit.  The consumer needs a group.id and enable.auto.commit=false, and may belong to
 * another client.  Call this on the thread that polls.
 *
 * With enable.auto.offset.store=false, the call first waits until all these records are marked, because an
 * unmarked record may have a part of its output in the transaction.  Workers may produce until they mark.
 * After a timeout in this wait, only a repeat goes on, and the producer's descriptor asks for one every 10
 * ms.
 *
 * After a retriable error (see pst_err_is_retriable), repeat the call before you poll again.  Records that
 * you poll during the commit belong to the next transaction, which fails if pst_produce was refused
 * meanwhile. After any other error that is not fatal, call pst_transaction_abort_and_rewind.  These two are
 * part of normal operation:
 * - PST_ERR_REVOKED if a rebalance has taken a partition of these records, even if it has come back;
 * - PST_KAFKA_TRANSACTION_ABORTABLE, for example after pst_consumer_mark_failed.
 * To keep the work that a rebalance would undo, commit in the rebalance callback and begin again. */
PST_PUBLIC pst_err_t pst_transaction_commit_consumed(struct pst_producer *producer,
                                                     struct pst_consumer *consumer, int64_t timeout_ms,
                                                     struct pst_error *error);
/* Aborts the transaction, if one is open, and moves the consumer back to the first records that
 * pst_transaction_commit_consumed has not committed.  Call this on the thread that polls.
 *
 * With enable.auto.offset.store=false, the call waits until every polled record is marked as done or as
 * failed, also those of revoked partitions.  No worker can then add old output to the next transaction.
 * After any error, the next transaction can begin only when a repeated call has succeeded. */
PST_PUBLIC pst_err_t pst_transaction_abort_and_rewind(struct pst_producer *producer,
                                                      struct pst_consumer *consumer, int64_t timeout_ms,
                                                      struct pst_error *error);

/* The next three calls are for transactions without a consumer, and for offsets that you track yourself. */

/* Adds a consumer group's offsets to the transaction, so that they are committed with it.  Pass the result
 * of pst_consumer_membership as `group`, so that the coordinator rejects a consumer that has lost its
 * partitions.  That consumer must have enable.auto.commit=false.  The `outcome` fields are not set: if one
 * offset fails, the whole call fails.  Marks do not limit these offsets: pass only those whose results are
 * in the transaction.  Unlike in pst_consumer_commit, a NULL list means no offsets.
 *
 * After a timeout, a call with the same offsets is the repeat, and other offsets are sent after them.  You
 * may also go on to produce and commit: the commit waits for all offsets, and fails if they do.
 *
 * If you poll more than once for a transaction, a rebalance can take records that you have polled, and they
 * are then read again.  Drop their results, or end the transaction, in the rebalance callback.  The call
 * fails with PST_KAFKA_ILLEGAL_GENERATION if a consumer without that callback has lost records, or if a
 * consumer of the same client no longer has one of the partitions.  A producer that has made this call cannot
 * use the two calls above, which would not know what is committed. */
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
