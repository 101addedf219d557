/* libpenstock: a client library for Penstock, Apache Kafka and other brokers that implement the Kafka
 * protocol.
 *
 * Objects.  A client (struct pst_client) owns one background thread, its connections and a metadata cache.
 * Producers and consumers are created from a client and must be freed before it.  Clients share no state,
 * so a process can have any number of them.
 *
 * Threads.  Any number of threads may call the functions of a client or a producer at the same time.  Only
 * one thread at a time may use a consumer.  A config has no lock of its own.  Delivery callbacks run on
 * the client's background thread.  They may call pst_produce, which never blocks there, but must not call
 * any other function that blocks or frees an object.  The library's threads block all signals.
 *
 * Processes.  A client works only in the process that created it.  Its threads do not exist in a child
 * that is forked later (daemon() also forks).  In the child, calls fail with PST_ERR_CLOSED and the free
 * functions do nothing, but the child can create a new client.
 *
 * Errors.  A function that can fail returns a pst_err_t: 0, a Kafka error code (positive, or -1), or one
 * of the PST_ERR_* codes below.  If the `error` argument is not NULL, it receives the code and a message
 * on failure, and is unchanged on success.  Output arguments (`ret`, `ret_...`) are set only on success,
 * unless the function says otherwise.
 *
 * Initialising structs.  Zero does not always mean "unset": 0 is a valid partition and a valid offset.  If
 * a struct has a PST_..._INIT macro, start from that macro, which selects the defaults.  A struct that is
 * all zeros is rejected or has no effect.
 *
 * Units.  A name ends in its unit, such as _ms or _bytes.  Timestamps are milliseconds since 1970-01-01
 * UTC.  A timeout of 0 means "do not wait", and PST_TIMEOUT_INFINITE waits without a limit.  Strings are
 * UTF-8 and NUL-terminated. */
#ifndef PENSTOCK_PENSTOCK_H
#define PENSTOCK_PENSTOCK_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#if defined(__GNUC__)
#define PST_PUBLIC __attribute__((visibility("default")))
#else
#define PST_PUBLIC
#endif

#ifdef __cplusplus
extern "C" {
#endif

#define PST_TIMEOUT_INFINITE (-1) /* any other negative timeout counts as 0 */

/* ---- errors ---- */

/* 0 means success.  Positive values and -1 are error codes of the Kafka protocol.  Values of -100 and
 * below are the library's own. */
typedef int pst_err_t;

enum pst_err_code {
    PST_ERR_NONE = 0,
    PST_ERR_BROKER_UNKNOWN = -1, /* Kafka's UNKNOWN_SERVER_ERROR */

    PST_ERR_INVALID_ARGUMENT = -100, /* an argument is missing or invalid */
    PST_ERR_INVALID_CONFIG = -101,   /* unknown key or bad value; the text says which */
    PST_ERR_NO_MEMORY = -102,
    PST_ERR_TIMED_OUT = -103,          /* the timeout expired; the text names the cause */
    PST_ERR_QUEUE_FULL = -104,         /* buffer.memory stayed full for max.block.ms */
    PST_ERR_TRANSPORT = -105,          /* no broker can be reached, or a connection broke */
    PST_ERR_BAD_RESPONSE = -106,       /* a broker sent a malformed response */
    PST_ERR_UNSUPPORTED = -107,        /* broker and library have no common version of the API */
    PST_ERR_CLOSED = -108,             /* the object is closed, or was created before fork() */
    PST_ERR_MESSAGE_TOO_LARGE = -109,  /* the record exceeds max.request.size or buffer.memory */
    PST_ERR_DELIVERY_TIMED_OUT = -110, /* delivery.timeout.ms expired; the broker may have the record */
    PST_ERR_CORRUPT = -111,            /* a fetched batch fails its CRC or cannot be decoded */
    PST_ERR_PARTITION_EOF = -112,      /* not a failure: the consumer reached the partition's end */
    PST_ERR_NO_OFFSET = -113,          /* no position, and auto.offset.reset is none */
    PST_ERR_UNKNOWN_PARTITION = -114,  /* the partition does not exist, or is not assigned */
    PST_ERR_SYSTEM = -115,             /* a system call failed; the text says which */
    PST_ERR_LOG_TRUNCATED = -116,      /* consumed records were truncated; auto.offset.reset is none */
    PST_ERR_ABORTED = -117,            /* the record's transaction was aborted */
    PST_ERR_TLS = -118,                /* the TLS handshake failed; check ssl.* */
    PST_ERR_AUTHENTICATION = -119,     /* SASL authentication failed; check sasl.* */
    PST_ERR_WOKEN_UP = -120,           /* not a failure: pst_consumer_wakeup ended the poll */
};

#define PST_ERROR_TEXT_BYTES 256

struct pst_error {
    pst_err_t code;
    char text[PST_ERROR_TEXT_BYTES]; /* what failed, on which object, and why */
};

/* Returns the name of an error code, such as "NOT_LEADER_OR_FOLLOWER" or "TIMED_OUT", or "UNKNOWN" for an
 * unknown code.  The string is static. */
PST_PUBLIC const char *pst_err_name(pst_err_t code);
/* Returns a description of an error code.  The string is static and never NULL. */
PST_PUBLIC const char *pst_err_text(pst_err_t code);
/* Returns true if the same call may succeed when it is retried unchanged. */
PST_PUBLIC bool pst_err_is_retriable(pst_err_t code);

/* Returns the version of the library, as "MAJOR.MINOR.PATCH". */
PST_PUBLIC const char *pst_version(void);

/* ---- configuration ---- */

/* Client settings.  Keys, values and defaults follow Kafka (bootstrap.servers, acks, linger.ms,
 * compression.type, ...), with a few additions such as enable.partition.eof.  pst_config_describe lists
 * all keys. */
struct pst_config;

/* Creates a config with the default values.  Returns NULL if memory runs out. */
PST_PUBLIC struct pst_config *pst_config_new(void);
/* Frees a config.  Accepts NULL. */
PST_PUBLIC void pst_config_free(struct pst_config *config);
/* Validates the value and stores a copy.  Returns PST_ERR_INVALID_CONFIG, and leaves the config unchanged,
 * if the key is unknown or the value is invalid.  The error text suggests a similar key or gives the valid
 * range. */
PST_PUBLIC pst_err_t pst_config_set(struct pst_config *config, const char *key, const char *value,
                                    struct pst_error *error);
/* Returns the key's value or its default, or NULL if the key is unknown.  The string is valid until this
 * key is set again or the config is freed. */
PST_PUBLIC const char *pst_config_get(const struct pst_config *config, const char *key);
/* Describes the key at `index` (0, 1, ...) in alphabetical order.  Returns false after the last key.  The
 * strings are static, and each output argument may be NULL. */
PST_PUBLIC bool pst_config_describe(size_t index, const char **ret_key, const char **ret_default,
                                    const char **ret_doc);

/* The result for one item of a call that takes several. */
struct pst_outcome {
    pst_err_t code;
    char text[PST_ERROR_TEXT_BYTES]; /* the broker's message if it sent one; "" on success */
};

struct pst_partition_name {
    const char *topic;
    int32_t partition;
};

/* ---- client ---- */

struct pst_client;

/* Creates a client with a copy of the config and starts its background thread.  Does not connect yet.
 * Returns PST_ERR_INVALID_CONFIG if settings conflict or bootstrap.servers is missing, PST_ERR_NO_MEMORY,
 * or PST_ERR_SYSTEM if a thread or a file descriptor cannot be created. */
PST_PUBLIC pst_err_t pst_client_new(const struct pst_config *config, struct pst_client **ret,
                                    struct pst_error *error);
/* Stops the background thread and closes all connections.  Free the client's producers and consumers
 * first.  Accepts NULL. */
PST_PUBLIC void pst_client_free(struct pst_client *client);
/* Returns the current connection error, so that a program can show why it is waiting: either no broker is
 * reachable, or one broker is unreachable at its advertised address.  The client keeps retrying by itself.
 * Returns PST_ERR_NONE if there is no such error or the client has not tried to connect yet.  Never
 * blocks. */
PST_PUBLIC pst_err_t pst_client_trouble(struct pst_client *client, struct pst_error *error);

/* ---- producer ---- */

#define PST_PARTITION_ANY   (-1)      /* the partitioner chooses */
#define PST_TIMESTAMP_NOW   (-1)      /* the time of the call; 0 means the same */
#define PST_TIMESTAMP_EPOCH INT64_MIN /* the timestamp 0 itself: 1970-01-01 00:00 UTC */

struct pst_header {
    const char *key; /* need not be NUL-terminated */
    size_t key_bytes;
    const void *value; /* NULL for a null value */
    size_t value_bytes;
};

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

/* ---- consumer ---- */

#define PST_OFFSET_END       (-1)   /* the high watermark; read_committed: the last stable offset */
#define PST_OFFSET_BEGINNING (-2)   /* the log start offset */
#define PST_OFFSET_RESET     (-100) /* as set by auto.offset.reset */
#define PST_OFFSET_STORED    (-101) /* the group's committed offset, or else PST_OFFSET_RESET */

struct pst_assignment {
    const char *topic;
    int32_t partition;
    int64_t offset; /* an offset, or PST_OFFSET_* */
};

#define PST_ASSIGNMENT_INIT                                                                                  \
    {                                                                                                        \
        NULL, 0, PST_OFFSET_RESET                                                                            \
    }

/* A consumed record, or an event about a partition. */
struct pst_message {
    const char *topic;
    int32_t partition;
    int32_t leader_epoch; /* of the record's batch; -1 if it has none */
    int64_t offset;       /* of the record, or the end offset with PST_ERR_PARTITION_EOF */
    int64_t timestamp_ms; /* -1 if there is none */
    bool log_append_time; /* the broker set the timestamp, not the producer */
    const void *key;      /* NULL for a null key */
    size_t key_bytes;
    const void *value; /* NULL for a null value (a tombstone) */
    size_t value_bytes;
    size_t header_count;     /* see pst_message_header */
    const void *raw_headers; /* private to the library */
    size_t raw_headers_bytes;
};

struct pst_consumer;

PST_PUBLIC pst_err_t pst_consumer_new(struct pst_client *client, struct pst_consumer **ret,
                                      struct pst_error *error);
PST_PUBLIC void pst_consumer_free(struct pst_consumer *consumer);

/* Replaces the assignment with these partitions (none if count is 0) and starts to fetch them in the
 * background.  The call does not wait for a broker, so an unknown topic is reported later, by
 * pst_consumer_poll. */
PST_PUBLIC pst_err_t pst_consumer_assign(struct pst_consumer *consumer,
                                         const struct pst_assignment *assignments, size_t count,
                                         struct pst_error *error);
/* Moves the position to an offset or to PST_OFFSET_*, and discards prefetched records.  Returns
 * PST_ERR_UNKNOWN_PARTITION if the partition is not assigned. */
PST_PUBLIC pst_err_t pst_consumer_seek(struct pst_consumer *consumer, const char *topic, int32_t partition,
                                       int64_t offset, struct pst_error *error);
/* Seeks to the first record with this timestamp or a later one, or to the end if there is no such record.
 * The offset is looked up in the background. */
PST_PUBLIC pst_err_t pst_consumer_seek_time(struct pst_consumer *consumer, const char *topic,
                                            int32_t partition, int64_t timestamp_ms, struct pst_error *error);
/* Gets the offset of the next record that poll will return.  Returns PST_ERR_NO_OFFSET if the position is
 * not known yet. */
PST_PUBLIC pst_err_t pst_consumer_position(struct pst_consumer *consumer, const char *topic,
                                           int32_t partition, int64_t *ret_offset, struct pst_error *error);
/* Gets the partition's log start offset, high watermark and last stable offset from the last fetch
 * response.  Each output argument may be NULL.  Returns PST_ERR_NO_OFFSET before the first response.  Use
 * pst_watermarks to get current values from the broker. */
PST_PUBLIC pst_err_t pst_consumer_bounds(struct pst_consumer *consumer, const char *topic, int32_t partition,
                                         int64_t *ret_low, int64_t *ret_high, int64_t *ret_last_stable,
                                         struct pst_error *error);
/* A paused partition is not fetched, and poll returns none of its records.  Prefetched records are kept. */
PST_PUBLIC pst_err_t pst_consumer_pause(struct pst_consumer *consumer, const char *topic, int32_t partition,
                                        struct pst_error *error);
PST_PUBLIC pst_err_t pst_consumer_resume(struct pst_consumer *consumer, const char *topic, int32_t partition,
                                         struct pst_error *error);

/* Gets the next record, waiting for up to timeout_ms.  The record's bytes are valid until the next poll,
 * assign, seek, close or free on this consumer.  Returns:
 * - 0 if *ret holds a record;
 * - PST_ERR_TIMED_OUT if no record arrived;
 * - PST_ERR_PARTITION_EOF, with topic, partition and offset set in *ret, once each time the consumer
 *   reaches the end of a partition (only with enable.partition.eof);
 * - any other error once, with topic and partition set in *ret.  The topic is NULL if the error does not
 *   concern one partition.
 *
 * Retriable errors are retried in the background and not returned.  Unspecific errors
 * (UNKNOWN_SERVER_ERROR, or an unknown code from a newer broker) and CORRUPT_MESSAGE (the broker's log is
 * damaged at this offset) are also retried, and are returned once if they persist.  Other errors stop the
 * partition until the next seek. */
PST_PUBLIC pst_err_t pst_consumer_poll(struct pst_consumer *consumer, int64_t timeout_ms,
                                       struct pst_message *ret, struct pst_error *error);
/* Like pst_consumer_poll, but gets up to `room` records of one partition, which is faster for small
 * records.  If the result is not 0, *ret_count is 0 and messages[0] holds the topic and partition. */
PST_PUBLIC pst_err_t pst_consumer_poll_batch(struct pst_consumer *consumer, int64_t timeout_ms,
                                             struct pst_message *messages, size_t room, size_t *ret_count,
                                             struct pst_error *error);
/* Makes the current poll return PST_ERR_WOKEN_UP, or the next poll if none is in progress.  Any thread may
 * call this while the consumer exists.  A signal handler must not; use signalfd or sigwait instead. */
PST_PUBLIC void pst_consumer_wakeup(struct pst_consumer *consumer);
/* Gets a file descriptor for poll(2), epoll or an event library.  It becomes readable when
 * pst_consumer_poll may have something to return.  Then call pst_consumer_poll with a timeout of 0 until
 * it returns PST_ERR_TIMED_OUT, which resets the descriptor.  The consumer owns the descriptor: do not
 * read or close it.  A group member must still poll within max.poll.interval.ms, and automatic commits
 * happen only during a poll. */
PST_PUBLIC pst_err_t pst_consumer_fd(struct pst_consumer *consumer, int *ret_fd, struct pst_error *error);
/* Gets the header at `index` of a message that is still valid.  Returns false if there is no such header. */
PST_PUBLIC bool pst_message_header(const struct pst_message *message, size_t index, struct pst_header *ret);

/* ---- consumer groups ----
 *
 * A consumer with a group.id can subscribe to topics.  It then shares their partitions with the other
 * members of the group, which may use any client library.  group.protocol selects the classic or the
 * consumer (KIP-848) protocol.  The background thread finds the coordinator, joins and sends heartbeats.
 * Assignment changes are applied inside pst_consumer_poll, which may then exceed its timeout.
 *
 * A member that does not poll for max.poll.interval.ms loses its partitions until it polls again.  Until
 * then its commits are rejected, because other members may have consumed further.  Poll returns a fatal
 * membership error once, for example if another member has the same group.instance.id or authorization
 * fails.  Subscribe again to rejoin.
 *
 * A partition starts at the group's committed offset, or else as set by auto.offset.reset.  With
 * enable.auto.commit, positions are committed every auto.commit.interval.ms, before partitions are
 * revoked, and when the consumer is closed.  Every record that an earlier poll returned counts as
 * processed. */

enum pst_rebalance {
    PST_REBALANCE_ASSIGNED, /* new partitions; none has been read yet, so the callback can seek */
    PST_REBALANCE_REVOKED,  /* partitions about to be removed; the callback can still commit */
    PST_REBALANCE_LOST,     /* partitions that another member may already own; commits fail */
};

/* Called on the thread that calls poll, subscribe or close.  `partitions` is valid only during the call.
 * With PST_REBALANCE_ASSIGNED, count is 0 if the rebalance added no partitions.  The callback may commit,
 * seek, pause and get positions.  It must not subscribe, assign, poll, close or free. */
typedef void (*pst_rebalance_fn)(struct pst_consumer *consumer, enum pst_rebalance event,
                                 const struct pst_partition_name *partitions, size_t count, void *arg);

/* Joins the group and subscribes to these topics, replacing any earlier subscription.  The topics need not
 * exist yet.  If count is 0, the consumer revokes all partitions and leaves the group.  on_rebalance may
 * be NULL.  Returns PST_ERR_INVALID_CONFIG if group.id is not set. */
PST_PUBLIC pst_err_t pst_consumer_subscribe(struct pst_consumer *consumer, const char *const *topics,
                                            size_t count, pst_rebalance_fn on_rebalance, void *arg,
                                            struct pst_error *error);
/* Subscribes to all current and future topics whose whole name matches the pattern, except internal
 * topics.  The syntax is RE2 (no backreferences or lookaround).  With the classic protocol, finding a new
 * topic takes up to metadata.max.age.ms, and this call returns PST_ERR_INVALID_ARGUMENT for an invalid
 * pattern.  With the consumer protocol the broker matches the topics, and poll reports an invalid pattern. */
PST_PUBLIC pst_err_t pst_consumer_subscribe_pattern(struct pst_consumer *consumer, const char *pattern,
                                                    pst_rebalance_fn on_rebalance, void *arg,
                                                    struct pst_error *error);

struct pst_partitions {
    const struct pst_partition_name *partitions; /* sorted by topic and partition */
    size_t count;
};

/* Gets the current assignment, from the group or from pst_consumer_assign.  Free it with pst_result_free. */
PST_PUBLIC pst_err_t pst_consumer_assignment(struct pst_consumer *consumer, const struct pst_partitions **ret,
                                             struct pst_error *error);

/* An offset to commit.  Start from PST_COMMIT_INIT, and set the topic, partition and offset.  A
 * leader_epoch of 0 is committed only if the client knows that the partition is in epoch 0, and is
 * otherwise sent as -1.  A field left at zero therefore cannot rewind the group. */
struct pst_commit {
    const char *topic;
    int32_t partition;
    int64_t offset;             /* the next offset to read: the last processed offset + 1 */
    int32_t leader_epoch;       /* of the last processed record; -1 if unknown */
    const char *metadata;       /* stored with the offset; may be NULL */
    struct pst_outcome outcome; /* set by the call */
};

#define PST_COMMIT_INIT                                                                                      \
    {                                                                                                        \
        NULL, 0, -1, -1, NULL,                                                                               \
        {                                                                                                    \
            0, ""                                                                                            \
        }                                                                                                    \
    }

/* Commits offsets and blocks until the coordinator responds.  A consumer that has just subscribed first
 * waits until it has joined.  If commits is NULL, commits the positions of all assigned partitions.
 * Returns the first error among the outcomes.  Kafka errors such as UNKNOWN_MEMBER_ID and
 * ILLEGAL_GENERATION mean that the partitions now belong to another member, or that the consumer has
 * unsubscribed.  A consumer that uses pst_consumer_assign is not a member, so its commits are rejected
 * while the group has members. */
PST_PUBLIC pst_err_t pst_consumer_commit(struct pst_consumer *consumer, struct pst_commit *commits,
                                         size_t count, int64_t timeout_ms, struct pst_error *error);

/* Called once for each asynchronous commit, from a later poll or close.  `code` is the first error among
 * the outcomes.  `commits` is valid only during the call. */
typedef void (*pst_commit_fn)(struct pst_consumer *consumer, pst_err_t code, const struct pst_commit *commits,
                              size_t count, void *arg);

/* Like pst_consumer_commit, but does not block and does not retry.  on_commit may be NULL. */
PST_PUBLIC pst_err_t pst_consumer_commit_async(struct pst_consumer *consumer,
                                               const struct pst_commit *commits, size_t count,
                                               pst_commit_fn on_commit, void *arg, struct pst_error *error);

struct pst_group_offset {
    const char *topic;
    int32_t partition;
    pst_err_t code;
    int64_t offset;       /* -1 if no offset is committed */
    int32_t leader_epoch; /* -1 if unknown */
    const char *metadata; /* never NULL */
};

struct pst_group_offsets {
    const struct pst_group_offset *offsets; /* sorted by topic and partition */
    size_t count;
};

/* Gets the group's committed offsets for these partitions, or for the assigned partitions if `partitions`
 * is NULL.  Free the result with pst_result_free. */
PST_PUBLIC pst_err_t pst_consumer_committed(struct pst_consumer *consumer,
                                            const struct pst_partition_name *partitions, size_t count,
                                            int64_t timeout_ms, const struct pst_group_offsets **ret,
                                            struct pst_error *error);

/* The consumer's identity in its group.  After the consumer has lost its membership, this is its former
 * identity, and commits that use it are rejected. */
struct pst_membership {
    const char *group_id;
    const char *member_id;   /* "" if it never joined, or has used pst_consumer_assign since */
    const char *instance_id; /* NULL for a dynamic member */
    int32_t generation;      /* or the member epoch; -1 whenever member_id is "" */
};

/* Gets the identity to pass to pst_transaction_send_offsets.  Free it with pst_result_free. */
PST_PUBLIC pst_err_t pst_consumer_membership(struct pst_consumer *consumer, const struct pst_membership **ret,
                                             struct pst_error *error);

/* Commits (with enable.auto.commit), revokes all partitions and leaves the group, so that the other
 * members need not wait for session.timeout.ms.  Blocks for at most timeout_ms; the consumer is closed
 * even if the result is PST_ERR_TIMED_OUT.  A static member (group.instance.id) stays in the group until
 * its session times out.  Afterwards, only pst_consumer_free may be called.  pst_consumer_free closes a
 * consumer that is still open, which blocks for at most a few seconds. */
PST_PUBLIC pst_err_t pst_consumer_close(struct pst_consumer *consumer, int64_t timeout_ms,
                                        struct pst_error *error);

/* ---- share groups ----
 *
 * A share group (KIP-932) is a queue: each record goes to one member, which acknowledges it.  Any number of
 * members can read the same partition.  The broker locks a record for its member for the group's
 * share.record.lock.duration.ms, and delivers it again if the member releases it, disconnects or lets the
 * lock expire.  group.id names the group.  Where a new group starts and whether it reads uncommitted records
 * are settings of the group (share.auto.offset.reset, share.isolation.level), not of the client.
 *
 * Only one thread at a time may use a share consumer.  A member that neither polls nor commits for
 * max.poll.interval.ms leaves the group until its next poll. */

struct pst_share_consumer;

struct pst_share_message {
    struct pst_message record;
    int32_t delivery_count; /* 1 at the first delivery */
};

enum pst_acknowledgement {
    PST_ACK_ACCEPT = 1,  /* the record is done */
    PST_ACK_RELEASE = 2, /* deliver it again, unless it has reached share.delivery.count.limit */
    PST_ACK_REJECT =
        3, /* never deliver it again; it becomes a dead letter if the group has a topic for them */
    PST_ACK_RENEW = 4, /* restart its lock at the next pst_share_commit; acknowledge it again afterwards */
};

/* Returns PST_ERR_INVALID_CONFIG if group.id is not set. */
PST_PUBLIC pst_err_t pst_share_consumer_new(struct pst_client *client, struct pst_share_consumer **ret,
                                            struct pst_error *error);
/* Closes a consumer that is still open, which blocks for at most a few seconds, and frees it.  Accepts NULL.
 */
PST_PUBLIC void pst_share_consumer_free(struct pst_share_consumer *consumer);

/* Joins the group and subscribes to one or more topics, replacing any earlier subscription.  The topics need
 * not exist yet.  The call does not wait for a broker. */
PST_PUBLIC pst_err_t pst_share_subscribe(struct pst_share_consumer *consumer, const char *const *topics,
                                         size_t count, struct pst_error *error);

/* Sends the acknowledgements of the last poll's records, and releases those that have none.  Then gets up to
 * `room` records, waiting for up to timeout_ms.  It acquires at most `room` records from each broker, so
 * choose a number that the application can finish within the lock duration.  The records' bytes are valid
 * until the next poll or free.  Returns 0 with *ret_count > 0, or sets *ret_count to 0 and returns
 * PST_ERR_TIMED_OUT, PST_ERR_WOKEN_UP, or an error that retrying may not cure, such as a missing permission.
 * The consumer keeps trying, so the application may poll again after any error. */
PST_PUBLIC pst_err_t pst_share_poll(struct pst_share_consumer *consumer, int64_t timeout_ms,
                                    struct pst_share_message *messages, size_t room, size_t *ret_count,
                                    struct pst_error *error);
/* Sets the acknowledgement of a record that the last poll returned.  The next poll, commit or close sends it;
 * until then another call replaces it.  Does not block. */
PST_PUBLIC pst_err_t pst_share_acknowledge(struct pst_share_consumer *consumer,
                                           const struct pst_share_message *message,
                                           enum pst_acknowledgement type, struct pst_error *error);
/* Sends the acknowledgements and blocks until the brokers have stored them.  Returns the first error of any
 * acknowledgement since the last commit, such as INVALID_RECORD_STATE after a lock has expired.  Such a
 * record may be delivered again. */
PST_PUBLIC pst_err_t pst_share_commit(struct pst_share_consumer *consumer, int64_t timeout_ms,
                                      struct pst_error *error);
/* Like pst_consumer_wakeup. */
PST_PUBLIC void pst_share_wakeup(struct pst_share_consumer *consumer);
/* Commits, releases all other records and leaves the group.  Blocks for at most timeout_ms; the consumer is
 * closed whatever the result.  Afterwards, only pst_share_consumer_free may be called. */
PST_PUBLIC pst_err_t pst_share_consumer_close(struct pst_share_consumer *consumer, int64_t timeout_ms,
                                              struct pst_error *error);

/* ---- administration ----
 *
 * Each call blocks until it has a response, for at most timeout_ms.  Requests that must go to a
 * partition's leader or to the controller are routed there, and retried if the leader or controller
 * changes.
 *
 * A call that takes several items returns 0 if a broker responded.  Check each item's own code and text.
 * The call returns an error if no broker responded (PST_ERR_TIMED_OUT, PST_ERR_TRANSPORT,
 * PST_ERR_UNSUPPORTED, ...).  Do not rely on the items' outcomes in that case.
 *
 * Free a result that is returned through a pointer with one call of pst_result_free. */

/* Frees a result and everything that it points to.  Accepts NULL. */
PST_PUBLIC void pst_result_free(const void *result);

#define PST_UUID_BYTES 16

struct pst_setting {
    const char *name;
    const char *value; /* NULL for a null value */
};

struct pst_new_topic {
    const char *name;
    int32_t partitions;                 /* -1 for the broker's default */
    int16_t replication_factor;         /* -1 for the broker's default */
    const struct pst_setting *settings; /* topic configs */
    size_t setting_count;
    struct pst_outcome outcome;       /* set by the call */
    uint8_t topic_id[PST_UUID_BYTES]; /* set by the call; zeros if not reported */
};

#define PST_NEW_TOPIC_INIT                                                                                   \
    {                                                                                                        \
        NULL, -1, -1, NULL, 0, {0, ""},                                                                      \
        {                                                                                                    \
            0                                                                                                \
        }                                                                                                    \
    }

/* Creates topics.  After a success, this call, pst_delete_topics and pst_create_partitions wait until
 * every broker's metadata shows the change, for up to two seconds within timeout_ms. */
PST_PUBLIC pst_err_t pst_create_topics(struct pst_client *client, struct pst_new_topic *topics, size_t count,
                                       bool validate_only, int64_t timeout_ms, struct pst_error *error);

struct pst_topic_removal {
    const char *name;
    struct pst_outcome outcome; /* set by the call */
};

PST_PUBLIC pst_err_t pst_delete_topics(struct pst_client *client, struct pst_topic_removal *topics,
                                       size_t count, int64_t timeout_ms, struct pst_error *error);

struct pst_more_partitions {
    const char *topic;
    int32_t partitions;         /* the new total */
    struct pst_outcome outcome; /* set by the call */
};

PST_PUBLIC pst_err_t pst_create_partitions(struct pst_client *client, struct pst_more_partitions *topics,
                                           size_t count, bool validate_only, int64_t timeout_ms,
                                           struct pst_error *error);

struct pst_partition_info {
    pst_err_t code; /* such as LEADER_NOT_AVAILABLE */
    int32_t partition;
    int32_t leader; /* broker id; -1 if there is no leader */
    int32_t leader_epoch;
    const int32_t *replicas;
    size_t replica_count;
    const int32_t *in_sync;
    size_t in_sync_count;
    const int32_t *offline;
    size_t offline_count;
};

struct pst_topic_info {
    pst_err_t code;                   /* such as UNKNOWN_TOPIC_OR_PARTITION */
    const char *name;                 /* NULL if the broker sent no name */
    uint8_t topic_id[PST_UUID_BYTES]; /* zeros if the broker has no topic ids */
    bool internal;
    const struct pst_partition_info *partitions; /* sorted by partition */
    size_t partition_count;
};

struct pst_topics {
    const struct pst_topic_info *topics; /* sorted by name */
    size_t count;
};

/* Describes the named topics, or all topics if count is 0.  Never auto-creates a topic. */
PST_PUBLIC pst_err_t pst_describe_topics(struct pst_client *client, const char *const *names, size_t count,
                                         int64_t timeout_ms, const struct pst_topics **ret,
                                         struct pst_error *error);

struct pst_broker_info {
    int32_t id;
    const char *host;
    int32_t port;
    const char *rack; /* NULL if it has none */
};

struct pst_cluster {
    const char *cluster_id;                /* NULL if not reported */
    int32_t controller;                    /* broker id; -1 if unknown */
    const struct pst_broker_info *brokers; /* sorted by id */
    size_t broker_count;
};

PST_PUBLIC pst_err_t pst_describe_cluster(struct pst_client *client, int64_t timeout_ms,
                                          const struct pst_cluster **ret, struct pst_error *error);

/* A controller (voter), or a broker that replicates the metadata log (observer). */
struct pst_quorum_node {
    int32_t id;
    int64_t end_offset;   /* log end offset of its replica */
    int64_t fetched_ms;   /* time of its last fetch, by the active controller's clock; -1 if not reported */
    int64_t caught_up_ms; /* when it was last caught up; -1 if not reported */
};

/* Tells apart the replicas of the metadata log that have had the same node id, as after a new disk. */
struct pst_quorum_identity {
    uint8_t directory_id[PST_UUID_BYTES]; /* zeros if not reported, and in a static quorum */
    const char *listener;                 /* the name of a voter's first listener; NULL if not reported */
    const char *host;                     /* of that listener; NULL if not reported */
    int32_t port;
};

struct pst_quorum {
    int32_t leader; /* the active controller; -1 if there is none */
    int32_t leader_epoch;
    int64_t high_watermark;
    const struct pst_quorum_node *voters; /* the controllers, sorted by id */
    size_t voter_count;
    const struct pst_quorum_node *observers; /* sorted by id */
    size_t observer_count;
    const struct pst_quorum_identity *voter_identities;    /* one per voter */
    const struct pst_quorum_identity *observer_identities; /* one per observer */
};

PST_PUBLIC pst_err_t pst_describe_quorum(struct pst_client *client, int64_t timeout_ms,
                                         const struct pst_quorum **ret, struct pst_error *error);

/* Makes a controller that has caught up as an observer a voter of a dynamic quorum (KIP-853). */
PST_PUBLIC pst_err_t pst_add_voter(struct pst_client *client, int32_t id,
                                   const struct pst_quorum_identity *identity, int64_t timeout_ms,
                                   struct pst_error *error);
/* Removes a voter.  Uses only the identity's directory_id. */
PST_PUBLIC pst_err_t pst_remove_voter(struct pst_client *client, int32_t id,
                                      const struct pst_quorum_identity *identity, int64_t timeout_ms,
                                      struct pst_error *error);
/* Removes a broker's registration.  Does not move its replicas. */
PST_PUBLIC pst_err_t pst_unregister_broker(struct pst_client *client, int32_t id, int64_t timeout_ms,
                                           struct pst_error *error);

struct pst_feature {
    const char *name;  /* such as "metadata.version" */
    int16_t level;     /* in use in the cluster; 0 if the feature is off */
    int16_t level_max; /* the highest that the responding broker supports */
};

struct pst_features {
    const struct pst_feature *features; /* sorted by name */
    size_t count;
};

/* Describes the features that one broker supports, or any broker if `broker` is -1. */
PST_PUBLIC pst_err_t pst_describe_features(struct pst_client *client, int32_t broker, int64_t timeout_ms,
                                           const struct pst_features **ret, struct pst_error *error);
/* Raises the level of a feature.  Fails if a registered node does not support the level. */
PST_PUBLIC pst_err_t pst_upgrade_feature(struct pst_client *client, const char *name, int16_t level,
                                         bool validate_only, int64_t timeout_ms, struct pst_error *error);

/* A partition whose replicas are being moved to other brokers. */
struct pst_reassignment {
    const char *topic;
    int32_t partition;
    const int32_t *adding; /* brokers that are getting a replica */
    size_t adding_count;
    const int32_t *removing; /* brokers that will lose their replica */
    size_t removing_count;
};

struct pst_reassignments {
    const struct pst_reassignment *items; /* sorted by topic and partition */
    size_t count;
};

PST_PUBLIC pst_err_t pst_list_reassignments(struct pst_client *client, int64_t timeout_ms,
                                            const struct pst_reassignments **ret, struct pst_error *error);

struct pst_partition_move {
    const char *topic;
    int32_t partition;
    const int32_t *replicas; /* broker ids, the preferred leader first; NULL cancels the reassignment */
    size_t replica_count;
    struct pst_outcome outcome; /* set by the call */
};

/* Starts or cancels reassignments, and does not wait for the data to be copied.  The items of one topic
 * must be adjacent. */
PST_PUBLIC pst_err_t pst_alter_reassignments(struct pst_client *client, struct pst_partition_move *moves,
                                             size_t count, int64_t timeout_ms, struct pst_error *error);

struct pst_election {
    const char *topic;
    int32_t partition;
    struct pst_outcome outcome; /* set by the call; ELECTION_NOT_NEEDED if there was nothing to do */
};

/* Makes the first replica of each partition its leader.  With `unclean`, instead gives partitions without a
 * leader any replica that is online, which can lose records.  The items of one topic must be adjacent. */
PST_PUBLIC pst_err_t pst_elect_leaders(struct pst_client *client, struct pst_election *elections,
                                       size_t count, bool unclean, int64_t timeout_ms,
                                       struct pst_error *error);

enum pst_resource_type {
    PST_RESOURCE_TOPIC = 2,
    PST_RESOURCE_BROKER = 4,
    PST_RESOURCE_BROKER_LOGGER = 8,
    PST_RESOURCE_CLIENT_METRICS = 16,
    PST_RESOURCE_GROUP = 32,
};

/* Where a config value comes from, as in Kafka's DescribeConfigs. */
enum pst_config_source {
    PST_SOURCE_UNKNOWN = 0,
    PST_SOURCE_TOPIC = 1,
    PST_SOURCE_DYNAMIC_BROKER = 2,
    PST_SOURCE_DYNAMIC_DEFAULT_BROKER = 3,
    PST_SOURCE_STATIC_BROKER = 4,
    PST_SOURCE_DEFAULT = 5,
    PST_SOURCE_DYNAMIC_BROKER_LOGGER = 6,
    PST_SOURCE_CLIENT_METRICS = 7,
    PST_SOURCE_GROUP = 8,
};

/* Returns the name of a source, such as "topic", "broker-static" or "default".  Never returns NULL. */
PST_PUBLIC const char *pst_config_source_name(int source);

struct pst_config_synonym {
    const char *name;
    const char *value; /* NULL if the value is null or sensitive */
    int source;        /* enum pst_config_source */
};

struct pst_config_value {
    const char *name;
    const char *value; /* NULL if the value is null or sensitive */
    int source;        /* enum pst_config_source */
    bool read_only;
    bool sensitive;
    /* as in Kafka: 1 boolean, 2 string, 3 int, 4 short, 5 long, 6 double, 7 list, 8 class, 9 password */
    int type;
    const char *doc; /* NULL if not requested or not reported */
    const struct pst_config_synonym *synonyms;
    size_t synonym_count;
};

struct pst_resource {
    int type;         /* enum pst_resource_type */
    const char *name; /* topic name, or broker id in decimal */
};

struct pst_resource_configs {
    int type;
    const char *name;
    pst_err_t code;
    const char *text;                      /* never NULL */
    const struct pst_config_value *values; /* sorted by name */
    size_t value_count;
};

struct pst_configs {
    const struct pst_resource_configs *resources; /* in the order requested */
    size_t count;
};

PST_PUBLIC pst_err_t pst_describe_configs(struct pst_client *client, const struct pst_resource *resources,
                                          size_t count, bool with_synonyms, bool with_docs,
                                          int64_t timeout_ms, const struct pst_configs **ret,
                                          struct pst_error *error);

enum pst_config_op {
    PST_CONFIG_SET = 0,
    PST_CONFIG_DELETE = 1, /* reverts to the default */
    PST_CONFIG_APPEND = 2, /* appends to a list */
    PST_CONFIG_SUBTRACT = 3,
};

struct pst_config_change {
    const char *name;
    int op;            /* enum pst_config_op */
    const char *value; /* NULL for PST_CONFIG_DELETE */
};

struct pst_resource_changes {
    int type; /* enum pst_resource_type */
    const char *name;
    const struct pst_config_change *changes;
    size_t change_count;
    struct pst_outcome outcome; /* set by the call */
};

/* Changes only the named settings (IncrementalAlterConfigs). */
PST_PUBLIC pst_err_t pst_alter_configs(struct pst_client *client, struct pst_resource_changes *resources,
                                       size_t count, bool validate_only, int64_t timeout_ms,
                                       struct pst_error *error);

#define PST_TIME_LATEST        (-1) /* the high watermark; read_committed: the last stable offset */
#define PST_TIME_EARLIEST      (-2) /* the log start offset */
#define PST_TIME_MAX_TIMESTAMP (-3) /* the record with the largest timestamp */

struct pst_offset_query {
    const char *topic;
    int32_t partition;
    int64_t timestamp_ms; /* finds the first record at or after this time; or PST_TIME_* */
    /* set by the call */
    struct pst_outcome outcome;
    int64_t offset;              /* -1 if there is no such record */
    int64_t record_timestamp_ms; /* -1 if there is none */
    int32_t leader_epoch;        /* -1 if not reported */
};

/* Looks up offsets.  The client's isolation.level determines the result of PST_TIME_LATEST. */
PST_PUBLIC pst_err_t pst_list_offsets(struct pst_client *client, struct pst_offset_query *queries,
                                      size_t count, int64_t timeout_ms, struct pst_error *error);
/* Gets the earliest and the latest offset of one partition from its leader. */
PST_PUBLIC pst_err_t pst_watermarks(struct pst_client *client, const char *topic, int32_t partition,
                                    int64_t timeout_ms, int64_t *ret_low, int64_t *ret_high,
                                    struct pst_error *error);

struct pst_record_deletion {
    const char *topic;
    int32_t partition;
    int64_t before_offset; /* deletes the records below this offset; -1 for the high watermark */
    /* set by the call */
    struct pst_outcome outcome;
    int64_t low_watermark; /* the new log start offset; -1 on failure */
};

PST_PUBLIC pst_err_t pst_delete_records(struct pst_client *client, struct pst_record_deletion *deletions,
                                        size_t count, int64_t timeout_ms, struct pst_error *error);

struct pst_replica_size {
    const char *topic;
    int32_t partition;
    int64_t size_bytes;
    int64_t offset_lag;
    bool future; /* the replica is being moved to this directory */
    /* the partition is busy, so the broker appends through mapped memory; only Penstock reports this */
    bool mapped;
};

struct pst_log_dir {
    int32_t broker;
    pst_err_t code;
    const char *path;
    int64_t total_bytes;  /* of the volume; -1 if not reported */
    int64_t usable_bytes; /* -1 if not reported */
    const struct pst_replica_size *replicas;
    size_t replica_count;
};

/* A partition's part in the object store, as its leader reports it.  Only Penstock reports this. */
struct pst_remote_size {
    const char *topic;
    int32_t partition;
    int64_t remote_bytes;  /* -1 if the leader has not listed the objects yet */
    int64_t backlog_bytes; /* of sealed segments that wait for their upload */
};

struct pst_log_dirs {
    const struct pst_log_dir *dirs;
    size_t count;
    const bool *cordoned;                       /* one per directory: true if it accepts no new replicas */
    const struct pst_remote_size *remote_sizes; /* without the partitions whose sizes are both 0 */
    size_t remote_size_count;
};

/* Describes the log directories of one broker, or of all brokers if `broker` is -1. */
PST_PUBLIC pst_err_t pst_describe_log_dirs(struct pst_client *client, int32_t broker, int64_t timeout_ms,
                                           const struct pst_log_dirs **ret, struct pst_error *error);

struct pst_dir_health {
    const char *path;
    pst_err_t code;          /* not 0 if the directory has failed */
    bool stalled;            /* the disk does not respond */
    bool full;               /* the broker refuses producers for lack of space */
    int64_t total_bytes;     /* of the volume; -1 if not reported */
    int64_t usable_bytes;    /* -1 if not reported */
    int64_t set_aside_bytes; /* of committed records that replicas had to give up */
};

struct pst_replica_problem {
    /* "damaged", or "no_leader" for a leader whose log is offline; later releases may add others */
    const char *check;
    const char *topic;
    int32_t partition;
};

struct pst_store_problem {
    const char *check;  /* the name of a health check, such as "store_failing" */
    const char *detail; /* a message for people */
};

struct pst_broker_health {
    /* false for Apache Kafka and earlier releases, which report only the paths, codes and sizes */
    bool complete;
    const struct pst_dir_health *dirs;
    size_t dir_count;
    const struct pst_replica_problem *problems;
    size_t problem_count;
    bool cleanup_paused; /* retention and compaction are paused */
    bool not_voting;     /* the node runs a controller that has not joined the quorum */
    const struct pst_store_problem *store_problems; /* with the object store */
    size_t store_problem_count;
    bool has_backup;       /* the broker backs up to an object store */
    int64_t backup_age_ms; /* of its oldest record that is not in the store; -1 if not known yet */
};

/* Asks one broker for the state of its log directories and replicas. Needs DESCRIBE on the cluster. */
PST_PUBLIC pst_err_t pst_describe_broker_health(struct pst_client *client, int32_t broker, int64_t timeout_ms,
                                                const struct pst_broker_health **ret,
                                                struct pst_error *error);

struct pst_producer_state {
    int64_t producer_id;
    int32_t producer_epoch;
    int32_t last_sequence;
    int64_t last_timestamp_ms;
    int32_t coordinator_epoch;
    int64_t transaction_start_offset; /* -1 if no transaction is open */
};

struct pst_partition_producers {
    const char *topic;
    int32_t partition;
    pst_err_t code;
    const char *text; /* never NULL */
    const struct pst_producer_state *producers;
    size_t producer_count;
};

struct pst_producers {
    const struct pst_partition_producers *partitions; /* in the order requested */
    size_t count;
};

PST_PUBLIC pst_err_t pst_describe_producers(struct pst_client *client,
                                            const struct pst_partition_name *partitions, size_t count,
                                            int64_t timeout_ms, const struct pst_producers **ret,
                                            struct pst_error *error);

struct pst_transaction_listing {
    const char *transactional_id;
    const char *state; /* "Empty", "Ongoing", "PrepareCommit", "CompleteAbort", ... */
    int64_t producer_id;
    int32_t coordinator; /* broker id */
};

struct pst_transaction_list {
    const struct pst_transaction_listing *transactions; /* sorted by transactional id */
    size_t count;
};

/* Lists the transactional ids that the coordinators of all brokers know. */
PST_PUBLIC pst_err_t pst_list_transactions(struct pst_client *client, int64_t timeout_ms,
                                           const struct pst_transaction_list **ret, struct pst_error *error);

struct pst_transaction_info {
    const char *state;
    int64_t producer_id;
    int32_t producer_epoch;
    int32_t coordinator; /* broker id */
    int32_t timeout_ms;
    int64_t started_ms;                          /* -1 if not reported */
    const struct pst_partition_name *partitions; /* of the open transaction; sorted */
    size_t partition_count;
};

/* Fails with TRANSACTIONAL_ID_NOT_FOUND if the coordinator does not know the id. */
PST_PUBLIC pst_err_t pst_describe_transaction(struct pst_client *client, const char *transactional_id,
                                              int64_t timeout_ms, const struct pst_transaction_info **ret,
                                              struct pst_error *error);
/* Fences the producer that uses this transactional id.  The coordinator aborts its open transaction, and
 * completes one whose commit has begun. */
PST_PUBLIC pst_err_t pst_fence_producer(struct pst_client *client, const char *transactional_id,
                                        int64_t timeout_ms, struct pst_error *error);
/* Writes an abort marker into one partition, for a transaction that no coordinator knows any more.
 * `producer` comes from pst_describe_producers.  Aborting a part of any other transaction breaks its
 * atomicity. */
PST_PUBLIC pst_err_t pst_abort_hanging_transaction(struct pst_client *client, const char *topic,
                                                   int32_t partition,
                                                   const struct pst_producer_state *producer,
                                                   int64_t timeout_ms, struct pst_error *error);

/* ---- administration of consumer groups ---- */

struct pst_group_listing {
    const char *group_id;
    const char *protocol_type; /* "consumer", "connect", ...; "" if the group only stores offsets */
    const char *state;         /* "Stable", "Empty", ...; "" if the broker is too old to report it */
    const char *type;          /* "classic", "consumer", ...; "" if the broker is too old to report it */
};

struct pst_group_list {
    const struct pst_group_listing *groups; /* sorted by id */
    size_t count;
};

/* Lists the groups of all brokers. */
PST_PUBLIC pst_err_t pst_list_groups(struct pst_client *client, int64_t timeout_ms,
                                     const struct pst_group_list **ret, struct pst_error *error);

struct pst_group_member {
    const char *member_id;
    const char *instance_id; /* NULL for a dynamic member */
    const char *client_id;
    const char *host;
    const struct pst_partition_name *partitions; /* sorted by topic and partition */
    size_t partition_count;
};

struct pst_group_info {
    const char *group_id;
    pst_err_t code;                         /* such as GROUP_ID_NOT_FOUND, GROUP_AUTHORIZATION_FAILED */
    const char *text;                       /* never NULL */
    const char *type;                       /* "classic", "consumer" or "share" */
    const char *state;                      /* "Stable", "Empty", ...; "Dead" if it does not exist */
    const char *assignor;                   /* "" if there is none */
    int32_t coordinator;                    /* broker id */
    int32_t epoch;                          /* the group epoch; -1 for a classic group */
    const struct pst_group_member *members; /* sorted by id */
    size_t member_count;
};

struct pst_group_infos {
    const struct pst_group_info *groups; /* in the order requested */
    size_t count;
};

/* timeout_ms applies to each group separately. */
PST_PUBLIC pst_err_t pst_describe_groups(struct pst_client *client, const char *const *group_ids,
                                         size_t count, int64_t timeout_ms, const struct pst_group_infos **ret,
                                         struct pst_error *error);

struct pst_group_removal {
    const char *group_id;
    struct pst_outcome outcome; /* set by the call */
};

/* Deletes groups.  A group that has members fails with NON_EMPTY_GROUP. */
PST_PUBLIC pst_err_t pst_delete_groups(struct pst_client *client, struct pst_group_removal *groups,
                                       size_t count, int64_t timeout_ms, struct pst_error *error);

/* Gets a group's committed offsets for these partitions, or for all if `partitions` is NULL. */
PST_PUBLIC pst_err_t pst_group_offsets(struct pst_client *client, const char *group_id,
                                       const struct pst_partition_name *partitions, size_t count,
                                       int64_t timeout_ms, const struct pst_group_offsets **ret,
                                       struct pst_error *error);

/* Sets a group's committed offsets, and creates the group if necessary.  If the group has members, the
 * outcomes are UNKNOWN_MEMBER_ID. */
PST_PUBLIC pst_err_t pst_alter_group_offsets(struct pst_client *client, const char *group_id,
                                             struct pst_commit *commits, size_t count, int64_t timeout_ms,
                                             struct pst_error *error);

struct pst_offset_removal {
    const char *topic;
    int32_t partition;
    struct pst_outcome outcome; /* set by the call */
};

/* Deletes committed offsets.  A topic that a member subscribes to fails with GROUP_SUBSCRIBED_TO_TOPIC. */
PST_PUBLIC pst_err_t pst_delete_group_offsets(struct pst_client *client, const char *group_id,
                                              struct pst_offset_removal *removals, size_t count,
                                              int64_t timeout_ms, struct pst_error *error);

struct pst_member_removal {
    const char *member_id;      /* NULL to identify the member by instance_id */
    const char *instance_id;    /* NULL for a dynamic member */
    struct pst_outcome outcome; /* set by the call */
};

/* Removes members from a group.  Members that are still running will rejoin. */
PST_PUBLIC pst_err_t pst_remove_group_members(struct pst_client *client, const char *group_id,
                                              struct pst_member_removal *members, size_t count,
                                              int64_t timeout_ms, struct pst_error *error);

/* ---- administration of share groups ----
 *
 * pst_list_groups, pst_describe_groups and pst_delete_groups also cover share groups. */

struct pst_share_offset {
    const char *topic;
    int32_t partition;
    pst_err_t code;
    int64_t start_offset; /* all records below it are finished; -1 if the group has no position yet */
    int64_t lag;          /* the offsets that the group has not finished; -1 if unknown */
};

struct pst_share_offsets {
    const struct pst_share_offset *offsets; /* sorted by topic and partition */
    size_t count;
};

/* Gets the start offset and the lag of each partition of a share group. */
PST_PUBLIC pst_err_t pst_share_group_offsets(struct pst_client *client, const char *group_id,
                                             int64_t timeout_ms, const struct pst_share_offsets **ret,
                                             struct pst_error *error);
/* Sets start offsets, and creates the share group if necessary.  The group forgets its acknowledgements and
 * delivery counts for these partitions.  It ignores leader_epoch and metadata.  Returns NON_EMPTY_GROUP if
 * the group has members. */
PST_PUBLIC pst_err_t pst_alter_share_group_offsets(struct pst_client *client, const char *group_id,
                                                   struct pst_commit *offsets, size_t count,
                                                   int64_t timeout_ms, struct pst_error *error);
/* Deletes a share group's state for all partitions of a topic.  Returns NON_EMPTY_GROUP if the group has
 * members, and UNKNOWN_TOPIC_OR_PARTITION if it has no state for the topic. */
PST_PUBLIC pst_err_t pst_delete_share_group_offsets(struct pst_client *client, const char *group_id,
                                                    const char *topic, int64_t timeout_ms,
                                                    struct pst_error *error);

/* ---- administration of users, ACLs and quotas ---- */

enum pst_scram_mechanism {
    PST_SCRAM_SHA_256 = 1,
    PST_SCRAM_SHA_512 = 2,
};

/* Returns a static name such as "SCRAM-SHA-256", or NULL for an unknown mechanism. */
PST_PUBLIC const char *pst_scram_name(int mechanism);

struct pst_credential {
    int mechanism;      /* enum pst_scram_mechanism */
    int32_t iterations; /* iteration count of the password hash */
};

struct pst_user {
    const char *name;
    pst_err_t code;                           /* RESOURCE_NOT_FOUND if it has no SCRAM credentials */
    const char *text;                         /* never NULL */
    const struct pst_credential *credentials; /* sorted by mechanism; never includes the password */
    size_t credential_count;
};

struct pst_users {
    const struct pst_user *users; /* sorted by name */
    size_t count;
};

/* Describes the SCRAM credentials of the named users, or of all users if count is 0. */
PST_PUBLIC pst_err_t pst_describe_users(struct pst_client *client, const char *const *names, size_t count,
                                        int64_t timeout_ms, const struct pst_users **ret,
                                        struct pst_error *error);

#define PST_SCRAM_ITERATIONS 4096 /* the minimum that brokers accept; the maximum is 16384 */

struct pst_password_change {
    const char *user;
    int mechanism;              /* enum pst_scram_mechanism; each has its own password */
    int32_t iterations;         /* 0 for PST_SCRAM_ITERATIONS */
    const char *password;       /* NULL deletes the user's credentials for this mechanism */
    struct pst_outcome outcome; /* set by the call */
};

/* Creates, changes and deletes SCRAM credentials.  The library hashes each password with a new salt, so
 * the password itself never leaves this process. */
PST_PUBLIC pst_err_t pst_alter_users(struct pst_client *client, struct pst_password_change *changes,
                                     size_t count, int64_t timeout_ms, struct pst_error *error);

/* ACLs.  The values are those of the Kafka protocol.  The ..._ANY values are only for filters. */
enum pst_acl_resource {
    PST_ACL_RESOURCE_ANY = 1,
    PST_ACL_TOPIC = 2,
    PST_ACL_GROUP = 3,
    PST_ACL_CLUSTER = 4, /* its name is "kafka-cluster" */
    PST_ACL_TRANSACTIONAL_ID = 5,
    PST_ACL_DELEGATION_TOKEN = 6,
    PST_ACL_USER = 7,
};

enum pst_acl_pattern {
    PST_ACL_PATTERN_ANY = 1,
    PST_ACL_MATCH = 2,    /* only in filters: every ACL that applies to the name */
    PST_ACL_LITERAL = 3,  /* exactly this name, or all names with "*" */
    PST_ACL_PREFIXED = 4, /* names with this prefix */
};

enum pst_acl_operation {
    PST_ACL_OPERATION_ANY = 1,
    PST_ACL_ALL = 2,
    PST_ACL_READ = 3,
    PST_ACL_WRITE = 4,
    PST_ACL_CREATE = 5,
    PST_ACL_DELETE = 6,
    PST_ACL_ALTER = 7,
    PST_ACL_DESCRIBE = 8,
    PST_ACL_CLUSTER_ACTION = 9,
    PST_ACL_DESCRIBE_CONFIGS = 10,
    PST_ACL_ALTER_CONFIGS = 11,
    PST_ACL_IDEMPOTENT_WRITE = 12,
    PST_ACL_CREATE_TOKENS = 13,
    PST_ACL_DESCRIBE_TOKENS = 14,
    PST_ACL_TWO_PHASE_COMMIT = 15,
};

enum pst_acl_permission {
    PST_ACL_PERMISSION_ANY = 1,
    PST_ACL_DENY = 2,
    PST_ACL_ALLOW = 3,
};

/* These functions return Kafka's name for a value, such as "TRANSACTIONAL_ID", "PREFIXED",
 * "DESCRIBE_CONFIGS" or "ALLOW", or NULL for an unknown value.  Values are consecutive from 1.  The
 * strings are static. */
PST_PUBLIC const char *pst_acl_resource_name(int resource);
PST_PUBLIC const char *pst_acl_pattern_name(int pattern);
PST_PUBLIC const char *pst_acl_operation_name(int operation);
PST_PUBLIC const char *pst_acl_permission_name(int permission);

/* One ACL, or a filter for ACLs.  In a filter, a NULL string matches any value. */
struct pst_acl {
    int resource;          /* enum pst_acl_resource */
    int pattern;           /* enum pst_acl_pattern */
    const char *name;      /* of the resource */
    const char *principal; /* such as "User:alice" or "User:*" */
    const char *host;      /* an IP address, or "*" */
    int operation;         /* enum pst_acl_operation */
    int permission;        /* enum pst_acl_permission */
};

/* A filter that matches every ACL. */
#define PST_ACL_FILTER_INIT                                                                                  \
    {                                                                                                        \
        PST_ACL_RESOURCE_ANY, PST_ACL_PATTERN_ANY, NULL, NULL, NULL, PST_ACL_OPERATION_ANY,                  \
            PST_ACL_PERMISSION_ANY                                                                           \
    }

struct pst_acls {
    const struct pst_acl *acls; /* sorted by resource, name, pattern and principal */
    size_t count;
};

PST_PUBLIC pst_err_t pst_describe_acls(struct pst_client *client, const struct pst_acl *filter,
                                       int64_t timeout_ms, const struct pst_acls **ret,
                                       struct pst_error *error);

struct pst_new_acl {
    struct pst_acl acl;
    struct pst_outcome outcome; /* set by the call */
};

/* Creates ACLs.  An ACL that already exists is not an error. */
PST_PUBLIC pst_err_t pst_create_acls(struct pst_client *client, struct pst_new_acl *acls, size_t count,
                                     int64_t timeout_ms, struct pst_error *error);

struct pst_acl_deletion {
    pst_err_t code;             /* the first error; 0 if all matching ACLs were deleted */
    const char *text;           /* never NULL */
    const struct pst_acl *acls; /* the deleted ACLs */
    size_t acl_count;
};

struct pst_acl_deletions {
    const struct pst_acl_deletion *filters; /* in the order requested */
    size_t count;
};

PST_PUBLIC pst_err_t pst_delete_acls(struct pst_client *client, const struct pst_acl *filters, size_t count,
                                     int64_t timeout_ms, const struct pst_acl_deletions **ret,
                                     struct pst_error *error);

#define PST_QUOTA_DEFAULT "" /* as a name: the default for entities without a quota of their own */

/* What a quota applies to: a user, a client id, a combination of both, or only an IP address.  Fields that
 * are not part of the entity are NULL. */
struct pst_quota_entity {
    const char *user;
    const char *client_id;
    const char *ip;
};

struct pst_quota {
    const char *key; /* producer_byte_rate, consumer_byte_rate, request_percentage,
                        controller_mutation_rate, connection_creation_rate */
    double value;
};

struct pst_quota_entry {
    struct pst_quota_entity entity;
    const struct pst_quota *quotas; /* sorted by key */
    size_t quota_count;
};

struct pst_quotas {
    const struct pst_quota_entry *entries; /* sorted by user, client id and address */
    size_t count;
};

/* Gets the quotas whose entity matches the filter.  A NULL field matches anything, and a NULL filter
 * matches all quotas. */
PST_PUBLIC pst_err_t pst_describe_quotas(struct pst_client *client, const struct pst_quota_entity *filter,
                                         int64_t timeout_ms, const struct pst_quotas **ret,
                                         struct pst_error *error);

struct pst_quota_change {
    const char *key;
    bool remove;  /* deletes the quota; `value` is ignored */
    double value; /* must be positive */
};

struct pst_quota_changes {
    struct pst_quota_entity entity;
    const struct pst_quota_change *changes;
    size_t change_count;
    struct pst_outcome outcome; /* set by the call */
};

/* Changes only the named quotas. */
PST_PUBLIC pst_err_t pst_alter_quotas(struct pst_client *client, struct pst_quota_changes *entities,
                                      size_t count, bool validate_only, int64_t timeout_ms,
                                      struct pst_error *error);

struct pst_api_range {
    int16_t key;
    int16_t version_min;
    int16_t version_max;
    const char *name; /* such as "Produce"; NULL if the library does not know the API */
};

struct pst_api_versions {
    int32_t broker;                   /* its id; -1 if it was reached through a bootstrap address */
    const char *address;              /* the "host:port" that the request went to */
    int64_t round_trip_us;            /* of this request */
    const struct pst_api_range *apis; /* sorted by key */
    size_t count;
};

/* Sends a new ApiVersions request to one broker, or to any reachable broker if `broker` is -1. */
PST_PUBLIC pst_err_t pst_api_versions(struct pst_client *client, int32_t broker, int64_t timeout_ms,
                                      const struct pst_api_versions **ret, struct pst_error *error);

#ifdef __cplusplus
}
#endif

#endif
