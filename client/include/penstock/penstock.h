/* libpenstock: a client for Penstock, Apache Kafka and everything else that speaks Kafka's protocol.
 *
 * Objects.  A client (struct pst_client) owns one background thread, its connections and a metadata cache; a
 * producer and a consumer are made from a client and must be freed before it.  There is no global state: any
 * number of clients live in one process.
 *
 * Threads.  Functions of a client and of a producer may be called from any thread at the same time.  A
 * consumer is used by one thread at a time.  A config belongs to its caller.  Delivery callbacks run on the
 * client's background thread: they may call pst_produce, which then never waits, and must not call anything
 * else that waits or frees.  The library's threads block all signals.
 *
 * Processes.  A client works in the process that made it.  In a child forked later (daemon() forks, too) its
 * threads do not exist: calls fail with PST_ERR_CLOSED, frees do nothing, and a new client can be made.
 *
 * Errors.  Functions that can fail return a pst_err_t: 0, one of Kafka's own error codes (positive, and -1),
 * or one of PST_ERR_* below.  When the `error` argument is not NULL, it receives the code and a sentence on
 * every failure and is left alone on success.  Results (`ret_...`) are stored only on success unless said
 * otherwise.
 *
 * Initialising structs.  A field that is left at zero can be a valid value: 0 is a partition and an offset.
 * Start from the struct's PST_..._INIT where it has one: it selects the defaults.  A struct that is all zeros
 * is rejected or changes nothing.
 *
 * Units.  Names end in theirs: _ms, _bytes.  Timestamps are milliseconds since 1970-01-01 UTC.  A timeout of
 * 0 means "do not wait", and PST_TIMEOUT_INFINITE waits without a limit.  Texts are UTF-8 with a terminating
 * NUL.
 */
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

/* 0: success.  1 and up, and -1: the broker's answer, numbered as in Kafka's protocol.  -100 and down: ours.
 */
typedef int pst_err_t;

enum pst_err_code {
    PST_ERR_NONE = 0,
    PST_ERR_BROKER_UNKNOWN = -1, /* the broker met an error it has no code for */

    PST_ERR_INVALID_ARGUMENT = -100, /* a parameter contradicts this file */
    PST_ERR_INVALID_CONFIG = -101, /* unknown key or bad value; the text names the nearest key or the range */
    PST_ERR_NO_MEMORY = -102,
    PST_ERR_TIMED_OUT =
        -103, /* nothing (more) happened within the given time; the text says what stood in the way */
    PST_ERR_QUEUE_FULL = -104,        /* buffer.memory is used up and max.block.ms has passed */
    PST_ERR_TRANSPORT = -105,         /* no broker can be reached, or a connection broke */
    PST_ERR_BAD_RESPONSE = -106,      /* a broker sent bytes that are no valid answer */
    PST_ERR_UNSUPPORTED = -107,       /* the broker serves no version of this request that we speak */
    PST_ERR_CLOSED = -108,            /* the object is being freed, or was made before a fork() */
    PST_ERR_MESSAGE_TOO_LARGE = -109, /* the record alone is over max.request.size; nothing was sent */
    PST_ERR_DELIVERY_TIMED_OUT =
        -110,                     /* delivery.timeout.ms passed; the record may or may not be in the log */
    PST_ERR_CORRUPT = -111,       /* a fetched batch fails its CRC or does not decode */
    PST_ERR_PARTITION_EOF = -112, /* not a failure: the consumer has reached the partition's end */
    PST_ERR_NO_OFFSET = -113,     /* no position, and auto.offset.reset is none */
    PST_ERR_UNKNOWN_PARTITION = -114, /* the topic has no such partition, or it is not assigned */
    PST_ERR_SYSTEM = -115,            /* a call of the operating system failed; the text says which */
    PST_ERR_LOG_TRUNCATED = -116, /* the new leader lacks records that were read; auto.offset.reset is none */
    PST_ERR_ABORTED = -117,       /* the record belonged to a transaction that was aborted */
    PST_ERR_TLS = -118,           /* one side does not accept the other's certificate or encryption (ssl.*) */
    PST_ERR_AUTHENTICATION = -119, /* the broker refuses this user, password, token or mechanism (sasl.*) */
    PST_ERR_WOKEN_UP = -120,       /* not a failure: pst_consumer_wakeup has ended the poll */
};

#define PST_ERROR_TEXT_BYTES 256

struct pst_error {
    pst_err_t code;
    char text[PST_ERROR_TEXT_BYTES]; /* what failed, on which object, why */
};

/* "NOT_LEADER_OR_FOLLOWER", "TIMED_OUT"; "UNKNOWN" for an unknown number.  Static. */
PST_PUBLIC const char *pst_err_name(pst_err_t code);
/* A sentence for people.  Static, never NULL. */
PST_PUBLIC const char *pst_err_text(pst_err_t code);
/* Whether the same call may succeed later without any change. */
PST_PUBLIC bool pst_err_is_retriable(pst_err_t code);

/* Returns the version of the library, as "MAJOR.MINOR.PATCH". */
PST_PUBLIC const char *pst_version(void);

/* ---- configuration ---- */

/* Keys, values and defaults are Kafka's (bootstrap.servers, acks, linger.ms, compression.type, ...);
 * pst_config_describe lists them all.  Of our own: enable.partition.eof (false). */
struct pst_config;

/* NULL: out of memory. */
PST_PUBLIC struct pst_config *pst_config_new(void);
/* NULL is fine. */
PST_PUBLIC void pst_config_free(struct pst_config *config);
/* Checks and stores a copy.  PST_ERR_INVALID_CONFIG: unknown key, or a value out of range; nothing changed.
 */
PST_PUBLIC pst_err_t pst_config_set(struct pst_config *config, const char *key, const char *value,
                                    struct pst_error *error);
/* The value set or the default, as text; NULL: no such key.  Valid until the next set of this key, or the
 * free. */
PST_PUBLIC const char *pst_config_get(const struct pst_config *config, const char *key);
/* Steps through the known keys in alphabetical order, 0, 1, ...; false after the last.  Everything is
 * static. */
PST_PUBLIC bool pst_config_describe(size_t index, const char **ret_key, const char **ret_default,
                                    const char **ret_doc);

/* How one item ended. */
struct pst_outcome {
    pst_err_t code;
    char text[PST_ERROR_TEXT_BYTES]; /* the broker's own words when it sent some; "" on success */
};

struct pst_partition_name {
    const char *topic;
    int32_t partition;
};

/* ---- client ---- */

struct pst_client;

/* Starts the background thread; makes no connection yet.  The config is copied.
 * PST_ERR_INVALID_CONFIG: keys that contradict each other, or no bootstrap.servers; PST_ERR_NO_MEMORY;
 * PST_ERR_SYSTEM: no thread or no descriptor. */
PST_PUBLIC pst_err_t pst_client_new(const struct pst_config *config, struct pst_client **ret,
                                    struct pst_error *error);
/* Ends the thread and closes all connections.  Its producers and consumers must be freed first.  NULL is
 * fine. */
PST_PUBLIC void pst_client_free(struct pst_client *client);
/* Why brokers cannot be reached at the moment (none at all, or one that the others name), to tell a waiting
 * user: the client goes on trying by itself.  PST_ERR_NONE: no trouble, or nothing was tried yet.  Never
 * waits. */
PST_PUBLIC pst_err_t pst_client_trouble(struct pst_client *client, struct pst_error *error);

/* ---- producer ---- */

#define PST_PARTITION_ANY   (-1)      /* the partitioner chooses */
#define PST_TIMESTAMP_NOW   (-1)      /* the time of the call; 0 means the same */
#define PST_TIMESTAMP_EPOCH INT64_MIN /* the timestamp 0 itself: 1970-01-01 00:00 UTC */

struct pst_header {
    const char *key; /* need not end in NUL */
    size_t key_bytes;
    const void *value; /* NULL: null */
    size_t value_bytes;
};

/* One record to send.  Start from PST_RECORD_INIT. */
struct pst_record {
    const char *topic;
    int32_t partition;    /* or PST_PARTITION_ANY; 0 is the first partition */
    int64_t timestamp_ms; /* or PST_TIMESTAMP_NOW, 0, PST_TIMESTAMP_EPOCH */
    const void *key;      /* NULL: null */
    size_t key_bytes;
    const void *value; /* NULL: null */
    size_t value_bytes;
    const struct pst_header *headers;
    size_t header_count;
};

#define PST_RECORD_INIT                                                                                      \
    {                                                                                                        \
        NULL, PST_PARTITION_ANY, PST_TIMESTAMP_NOW, NULL, 0, NULL, 0, NULL, 0                                \
    }

/* What became of one record. */
struct pst_delivery {
    pst_err_t code;   /* 0: acknowledged as `acks` demands */
    const char *text; /* a sentence; never NULL */
    const char *topic;
    int32_t partition;
    int64_t offset;       /* -1: not known (acks=0, or failed) */
    int64_t timestamp_ms; /* the record's; the broker's when the topic uses LogAppendTime */
    void *tag;            /* as given to pst_produce */
};

/* Called once for every record pst_produce accepted, in order within a partition as far as they succeed.
 * Thread: the client's background thread.  `delivery` and its texts are valid during the call only. */
typedef void (*pst_delivery_fn)(const struct pst_delivery *delivery, void *arg);

struct pst_producer;

/* on_delivery may be NULL.  PST_ERR_NO_MEMORY. */
PST_PUBLIC pst_err_t pst_producer_new(struct pst_client *client, pst_delivery_fn on_delivery, void *arg,
                                      struct pst_producer **ret, struct pst_error *error);
/* Records not delivered yet fail with PST_ERR_CLOSED (their callbacks run before this returns): flush first.
 * An open transaction is aborted, for which this waits a few seconds at most. NULL is fine.  Not from a
 * callback. */
PST_PUBLIC void pst_producer_free(struct pst_producer *producer);

/* Copies the record into the current batch of its partition and returns; the background thread sends it.
 * Waits up to max.block.ms for the topic's metadata (first use) and for room in buffer.memory; on the
 * background thread it does not wait. PST_ERR_INVALID_ARGUMENT, PST_ERR_MESSAGE_TOO_LARGE,
 * PST_ERR_UNKNOWN_PARTITION, PST_ERR_QUEUE_FULL (no room), PST_ERR_TIMED_OUT (no metadata),
 * PST_ERR_NO_MEMORY, Kafka's code when the topic cannot be used, or the fatal error that ended this producer.
 * On failure the record was not taken and no callback follows. */
PST_PUBLIC pst_err_t pst_produce(struct pst_producer *producer, const struct pst_record *record, void *tag,
                                 struct pst_error *error);

/* Sends one record without lingering and waits until it is delivered or has failed, at most max.block.ms +
 * delivery.timeout.ms.  The delivery callback is not called for it.  ret_partition and ret_offset may be
 * NULL.  Not from a callback. */
PST_PUBLIC pst_err_t pst_produce_wait(struct pst_producer *producer, const struct pst_record *record,
                                      int32_t *ret_partition, int64_t *ret_offset, struct pst_error *error);

/* Ends lingering and waits until every record accepted before the call is delivered or has failed; the
 * delivery callbacks tell which.  PST_ERR_TIMED_OUT: some are neither yet; they stay queued.  Not from a
 * callback. */
PST_PUBLIC pst_err_t pst_producer_flush(struct pst_producer *producer, int64_t timeout_ms,
                                        struct pst_error *error);

struct pst_producer_stats {
    uint64_t records_accepted;
    uint64_t records_delivered;
    uint64_t records_failed;
    uint64_t batches_sent; /* retries included */
    uint64_t batches_retried;
    uint64_t bytes_sent;     /* of batches, compressed */
    uint64_t bytes_buffered; /* of buffer.memory, now */
};

PST_PUBLIC void pst_producer_stats(struct pst_producer *producer, struct pst_producer_stats *ret);

/* ---- transactions ----
 *
 * With transactional.id all records of a producer belong to transactions: consumers with
 * isolation.level=read_committed see those of one together or not at all, and the offsets of what was read to
 * make them are committed with them.
 *
 *     init, then again and again: begin, produce, send_offsets, commit
 *
 * When a record cannot be delivered, or a call here fails, the open transaction can only be aborted; then the
 * next one may begin.  PST_ERR_TIMED_OUT and other codes with pst_err_is_retriable are no such failure: the
 * same call may be made again, and after a commit no other, because the commit may have reached the broker.
 * After PRODUCER_FENCED, INVALID_PRODUCER_EPOCH (another producer uses the transactional.id by now) and other
 * fatal answers every call fails with that code, and the producer can only be freed.
 *
 * Threads: these calls wait, so not from a callback; one thread at a time makes them, others may produce. */

struct pst_membership;
struct pst_commit;

/* First of all, once: ends what an earlier producer with this transactional.id has left open, and fences it.
 */
PST_PUBLIC pst_err_t pst_transactions_init(struct pst_producer *producer, int64_t timeout_ms,
                                           struct pst_error *error);
/* Local: sends nothing, does not wait. */
PST_PUBLIC pst_err_t pst_transaction_begin(struct pst_producer *producer, struct pst_error *error);
/* Commits offsets for a consumer's group when the transaction is committed.  group: as
 * pst_consumer_membership gives it, so that a consumer that has lost its partitions is refused.  That
 * consumer must not commit by itself (enable.auto.commit=false).  Outcomes are not set: one failure fails
 * them all. */
PST_PUBLIC pst_err_t pst_transaction_send_offsets(struct pst_producer *producer,
                                                  const struct pst_membership *group,
                                                  const struct pst_commit *commits, size_t count,
                                                  int64_t timeout_ms, struct pst_error *error);
/* Delivers everything first. */
PST_PUBLIC pst_err_t pst_transaction_commit(struct pst_producer *producer, int64_t timeout_ms,
                                            struct pst_error *error);
/* Records not sent yet fail with PST_ERR_ABORTED. */
PST_PUBLIC pst_err_t pst_transaction_abort(struct pst_producer *producer, int64_t timeout_ms,
                                           struct pst_error *error);

/* ---- consumer ---- */

#define PST_OFFSET_END       (-1)   /* after the last record (read_committed: the last stable one) */
#define PST_OFFSET_BEGINNING (-2)   /* the first record there is */
#define PST_OFFSET_RESET     (-100) /* as auto.offset.reset says */
#define PST_OFFSET_STORED    (-101) /* committed by the group; none: as PST_OFFSET_RESET */

struct pst_assignment {
    const char *topic;
    int32_t partition;
    int64_t offset; /* 0 and up, or PST_OFFSET_* */
};

#define PST_ASSIGNMENT_INIT                                                                                  \
    {                                                                                                        \
        NULL, 0, PST_OFFSET_RESET                                                                            \
    }

/* A record received, or an event about a partition. */
struct pst_message {
    const char *topic;
    int32_t partition;
    int32_t leader_epoch; /* of the batch; -1: none */
    int64_t offset;       /* of the record; of the end for PST_ERR_PARTITION_EOF */
    int64_t timestamp_ms; /* -1: none */
    bool log_append_time; /* the broker's time, not the producer's */
    const void *key;      /* NULL: null */
    size_t key_bytes;
    const void *value; /* NULL: null */
    size_t value_bytes;
    size_t header_count;     /* see pst_message_header */
    const void *raw_headers; /* library's own */
    size_t raw_headers_bytes;
};

struct pst_consumer;

PST_PUBLIC pst_err_t pst_consumer_new(struct pst_client *client, struct pst_consumer **ret,
                                      struct pst_error *error);
PST_PUBLIC void pst_consumer_free(struct pst_consumer *consumer);

/* Replaces the assigned partitions by these (count 0: none) and starts fetching them in the background.
 * Nothing is asked of a broker inside the call; unknown topics show up as errors of pst_consumer_poll. */
PST_PUBLIC pst_err_t pst_consumer_assign(struct pst_consumer *consumer,
                                         const struct pst_assignment *assignments, size_t count,
                                         struct pst_error *error);
/* Moves the position; what was fetched ahead is dropped.  PST_ERR_UNKNOWN_PARTITION: not assigned. */
PST_PUBLIC pst_err_t pst_consumer_seek(struct pst_consumer *consumer, const char *topic, int32_t partition,
                                       int64_t offset, struct pst_error *error);
/* To the first record with this timestamp or a later one, or to the end when there is none.  Resolved in the
 * background. */
PST_PUBLIC pst_err_t pst_consumer_seek_time(struct pst_consumer *consumer, const char *topic,
                                            int32_t partition, int64_t timestamp_ms, struct pst_error *error);
/* Offset of the next record poll will give.  PST_ERR_NO_OFFSET: not resolved yet. */
PST_PUBLIC pst_err_t pst_consumer_position(struct pst_consumer *consumer, const char *topic,
                                           int32_t partition, int64_t *ret_offset, struct pst_error *error);
/* The partition's log start, high watermark and last stable offset as the last fetch reported them; any may
 * be NULL. PST_ERR_NO_OFFSET: no fetch has answered yet.  For a fresh answer ask pst_watermarks. */
PST_PUBLIC pst_err_t pst_consumer_bounds(struct pst_consumer *consumer, const char *topic, int32_t partition,
                                         int64_t *ret_low, int64_t *ret_high, int64_t *ret_last_stable,
                                         struct pst_error *error);
/* A paused partition is not fetched, and poll gives nothing of it; what was fetched ahead is kept. */
PST_PUBLIC pst_err_t pst_consumer_pause(struct pst_consumer *consumer, const char *topic, int32_t partition,
                                        struct pst_error *error);
PST_PUBLIC pst_err_t pst_consumer_resume(struct pst_consumer *consumer, const char *topic, int32_t partition,
                                         struct pst_error *error);

/* The next record, waiting for it up to timeout_ms.  Its bytes are valid until the next poll, assign, seek or
 * free of this consumer. 0: *ret is a record.  PST_ERR_TIMED_OUT: nothing came.  PST_ERR_PARTITION_EOF: (only
 * with enable.partition.eof, once each time the end is reached) topic, partition and offset are set.  Any
 * other error of a partition is returned once, in place of a record, with topic and partition set in *ret
 * (topic NULL: not about one partition); retriable ones are retried in the background and not returned,
 * others stop the partition until a seek.  Unspecific ones (UNKNOWN_SERVER_ERROR, a code of a newer broker)
 * and CORRUPT_MESSAGE (the broker's log is damaged at this offset) are retried, too, and returned once if
 * they last. */
PST_PUBLIC pst_err_t pst_consumer_poll(struct pst_consumer *consumer, int64_t timeout_ms,
                                       struct pst_message *ret, struct pst_error *error);
/* Up to `room` records of one partition at once; the first decides the return value as above (for a result
 * other than 0, *ret_count is 0 and messages[0] has topic and partition).  Cheaper than poll for small
 * records. */
PST_PUBLIC pst_err_t pst_consumer_poll_batch(struct pst_consumer *consumer, int64_t timeout_ms,
                                             struct pst_message *messages, size_t room, size_t *ret_count,
                                             struct pst_error *error);
/* Makes the poll that is waiting now, or else the next one, return PST_ERR_WOKEN_UP.  Any thread may call it
 * while the consumer exists; a signal handler may not (use signalfd or sigwait). */
PST_PUBLIC void pst_consumer_wakeup(struct pst_consumer *consumer);
/* A descriptor for poll, epoll or an event library.  It becomes readable when a poll may have something to
 * return; then poll with a timeout of 0 until PST_ERR_TIMED_OUT, which resets it.  The consumer owns it: do
 * not read or close it. A group member must also poll within max.poll.interval.ms, and commits automatically
 * only inside a poll. */
PST_PUBLIC pst_err_t pst_consumer_fd(struct pst_consumer *consumer, int *ret_fd, struct pst_error *error);
/* Header number `index` of a message that is still valid; false: it has no such header. */
PST_PUBLIC bool pst_message_header(const struct pst_message *message, size_t index, struct pst_header *ret);

/* ---- consumer groups ----
 *
 * With group.id a consumer may subscribe to topics and shares their partitions with the group's other
 * members, whatever library they use; group.protocol chooses between Kafka's two protocols.  Joining,
 * heartbeats and the search for the coordinator happen in the background; what changes in the assignment is
 * carried out inside pst_consumer_poll, which then may take longer than its timeout.  A member that does not
 * poll for max.poll.interval.ms loses its partitions until it polls again; until then its commits are
 * refused, because others may have gone on from there.  What ends the membership for good (another member
 * with the same group.instance.id, no permission, ...) is returned once by poll; subscribing again joins
 * anew.
 *
 * A partition starts at the group's committed offset, or where auto.offset.reset says.  With
 * enable.auto.commit, positions are committed every auto.commit.interval.ms, before partitions are given up,
 * and when the consumer is closed: everything poll gave out before the current call counts as processed. */

enum pst_rebalance {
    PST_REBALANCE_ASSIGNED, /* these are new, and not read yet: a seek is in time */
    PST_REBALANCE_REVOKED,  /* these go; a commit is still accepted */
    PST_REBALANCE_LOST, /* these are gone, and another member may read them already: a commit is refused */
};

/* Thread: the caller of poll, subscribe or close.  `partitions` is valid during the call; count may be 0 for
 * PST_REBALANCE_ASSIGNED: the rebalance brought nothing new.  It may commit, seek, pause and ask for
 * positions; it must not subscribe, assign, poll, close or free. */
typedef void (*pst_rebalance_fn)(struct pst_consumer *consumer, enum pst_rebalance event,
                                 const struct pst_partition_name *partitions, size_t count, void *arg);

/* Joins the group for these topics, in place of earlier ones; they need not exist yet.  count 0: gives up all
 * partitions and leaves the group.  on_rebalance may be NULL.  PST_ERR_INVALID_CONFIG: no group.id. */
PST_PUBLIC pst_err_t pst_consumer_subscribe(struct pst_consumer *consumer, const char *const *topics,
                                            size_t count, pst_rebalance_fn on_rebalance, void *arg,
                                            struct pst_error *error);
/* All topics whose whole name the pattern matches, also later ones; internal ones are left out.  The syntax
 * is RE2's (no back references, no look-around).  With the classic protocol metadata.max.age.ms is the time
 * until a new topic is found, and a bad pattern is PST_ERR_INVALID_ARGUMENT at once; with the consumer
 * protocol the broker matches the topics: poll returns the error of a bad one. */
PST_PUBLIC pst_err_t pst_consumer_subscribe_pattern(struct pst_consumer *consumer, const char *pattern,
                                                    pst_rebalance_fn on_rebalance, void *arg,
                                                    struct pst_error *error);

struct pst_partitions {
    const struct pst_partition_name *partitions; /* by topic and number */
    size_t count;
};

/* What is assigned now, by the group or by pst_consumer_assign.  Free it with pst_result_free. */
PST_PUBLIC pst_err_t pst_consumer_assignment(struct pst_consumer *consumer, const struct pst_partitions **ret,
                                             struct pst_error *error);

/* Start from PST_COMMIT_INIT; the offset must be set.  A leader_epoch of 0 is committed only while this
 * client knows that the partition is in epoch 0, and as -1 otherwise, so a field left at zero cannot rewind
 * the group. */
struct pst_commit {
    const char *topic;
    int32_t partition;
    int64_t offset;             /* of the next record to read: the last one processed + 1 */
    int32_t leader_epoch;       /* of the last record processed; -1: not known */
    const char *metadata;       /* a note kept with the offset; NULL: none */
    struct pst_outcome outcome; /* set by the call */
};

#define PST_COMMIT_INIT                                                                                      \
    {                                                                                                        \
        NULL, 0, -1, -1, NULL,                                                                               \
        {                                                                                                    \
            0, ""                                                                                            \
        }                                                                                                    \
    }

/* Commits for the group and waits, also for the consumer to join where it has just subscribed.  commits NULL:
 * the positions of all assigned partitions.  Returns the first failure among the outcomes.  KAFKA's
 * UNKNOWN_MEMBER_ID, ILLEGAL_GENERATION and the like: the partitions belong to another member by now, or were
 * given up by unsubscribing.  A consumer that was assigned by hand is no member: its commits are refused
 * while the group has members. */
PST_PUBLIC pst_err_t pst_consumer_commit(struct pst_consumer *consumer, struct pst_commit *commits,
                                         size_t count, int64_t timeout_ms, struct pst_error *error);

/* Called once for each commit, by a later call of poll, commit or close.  code: the first failure among the
 * outcomes.  `commits` is valid during the call. */
typedef void (*pst_commit_fn)(struct pst_consumer *consumer, pst_err_t code, const struct pst_commit *commits,
                              size_t count, void *arg);

/* The same without waiting, tried once.  on_commit may be NULL. */
PST_PUBLIC pst_err_t pst_consumer_commit_async(struct pst_consumer *consumer,
                                               const struct pst_commit *commits, size_t count,
                                               pst_commit_fn on_commit, void *arg, struct pst_error *error);

struct pst_group_offset {
    const char *topic;
    int32_t partition;
    pst_err_t code;
    int64_t offset;       /* -1: none is committed */
    int32_t leader_epoch; /* -1: not known */
    const char *metadata; /* never NULL */
};

struct pst_group_offsets {
    const struct pst_group_offset *offsets; /* by topic and partition */
    size_t count;
};

/* What the group has committed.  partitions NULL: for those assigned now.  Free it with pst_result_free. */
PST_PUBLIC pst_err_t pst_consumer_committed(struct pst_consumer *consumer,
                                            const struct pst_partition_name *partitions, size_t count,
                                            int64_t timeout_ms, const struct pst_group_offsets **ret,
                                            struct pst_error *error);

/* The identity of this consumer in its group.  After it has lost its place this is its former identity, and
 * commits with it are refused. */
struct pst_membership {
    const char *group_id;
    const char *member_id;   /* "": never a member, or assigned by hand since */
    const char *instance_id; /* NULL: a dynamic member */
    int32_t generation;      /* or member epoch; -1: the same */
};

/* Free it with pst_result_free. */
PST_PUBLIC pst_err_t pst_consumer_membership(struct pst_consumer *consumer, const struct pst_membership **ret,
                                             struct pst_error *error);

/* Commits (enable.auto.commit), gives up all partitions and leaves the group at once, so that the others need
 * not wait for session.timeout.ms; waits for that at most timeout_ms.  Afterwards only pst_consumer_free may
 * be called, which otherwise does the same, for a few seconds at most.  A static member (group.instance.id)
 * keeps its place until its session times out.  PST_ERR_TIMED_OUT: closed all the same. */
PST_PUBLIC pst_err_t pst_consumer_close(struct pst_consumer *consumer, int64_t timeout_ms,
                                        struct pst_error *error);

/* ---- administration: each call waits for its answer, at most timeout_ms ----
 *
 * Calls about several items return 0 when a broker answered; each item then has its own code and text.  They
 * return an error when no broker answered (PST_ERR_TIMED_OUT, PST_ERR_TRANSPORT, PST_ERR_UNSUPPORTED, ...);
 * the items are then untouched.  Structures returned through a pointer are freed with pst_result_free, whole.
 * Requests that must go to a partition's leader or to the controller find them and follow them when they
 * move. */

/* Any structure an administration call returned; NULL is fine. */
PST_PUBLIC void pst_result_free(const void *result);

#define PST_UUID_BYTES 16

struct pst_setting {
    const char *name;
    const char *value; /* NULL: null */
};

struct pst_new_topic {
    const char *name;
    int32_t partitions;                 /* -1: the broker's default */
    int16_t replication_factor;         /* -1: the broker's default */
    const struct pst_setting *settings; /* topic configs */
    size_t setting_count;
    struct pst_outcome outcome;       /* set by the call */
    uint8_t topic_id[PST_UUID_BYTES]; /* set by the call; zeros: not told */
};

#define PST_NEW_TOPIC_INIT                                                                                   \
    {                                                                                                        \
        NULL, -1, -1, NULL, 0, {0, ""},                                                                      \
        {                                                                                                    \
            0                                                                                                \
        }                                                                                                    \
    }

/* After a success this call, pst_delete_topics and pst_create_partitions wait up to two seconds, within
 * timeout_ms, until every broker shows the change. */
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
    pst_err_t code; /* LEADER_NOT_AVAILABLE and the like */
    int32_t partition;
    int32_t leader; /* broker id, -1: none */
    int32_t leader_epoch;
    const int32_t *replicas;
    size_t replica_count;
    const int32_t *in_sync;
    size_t in_sync_count;
    const int32_t *offline;
    size_t offline_count;
};

struct pst_topic_info {
    pst_err_t code;                   /* UNKNOWN_TOPIC_OR_PARTITION and the like */
    const char *name;                 /* NULL: the broker knows none (asked by id) */
    uint8_t topic_id[PST_UUID_BYTES]; /* zeros: the broker has no topic ids */
    bool internal;
    const struct pst_partition_info *partitions; /* ascending */
    size_t partition_count;
};

struct pst_topics {
    const struct pst_topic_info *topics; /* by name */
    size_t count;
};

/* count 0: all topics.  Never creates a topic. */
PST_PUBLIC pst_err_t pst_describe_topics(struct pst_client *client, const char *const *names, size_t count,
                                         int64_t timeout_ms, const struct pst_topics **ret,
                                         struct pst_error *error);

struct pst_broker_info {
    int32_t id;
    const char *host;
    int32_t port;
    const char *rack; /* NULL: none */
};

struct pst_cluster {
    const char *cluster_id;                /* NULL: not told */
    int32_t controller;                    /* broker id, -1: not known */
    const struct pst_broker_info *brokers; /* by id */
    size_t broker_count;
};

PST_PUBLIC pst_err_t pst_describe_cluster(struct pst_client *client, int64_t timeout_ms,
                                          const struct pst_cluster **ret, struct pst_error *error);

/* A controller, or a broker that reads the controllers' log. */
struct pst_quorum_node {
    int32_t id;
    int64_t end_offset;   /* of its copy of the log */
    int64_t fetched_ms;   /* when it last fetched, by the active controller's clock; -1: not told */
    int64_t caught_up_ms; /* when it last had everything; -1: not told */
};

struct pst_quorum {
    int32_t leader; /* the active controller, -1: none */
    int32_t leader_epoch;
    int64_t high_watermark;
    const struct pst_quorum_node *voters; /* the controllers, by id */
    size_t voter_count;
    const struct pst_quorum_node *observers; /* by id */
    size_t observer_count;
};

PST_PUBLIC pst_err_t pst_describe_quorum(struct pst_client *client, int64_t timeout_ms,
                                         const struct pst_quorum **ret, struct pst_error *error);

/* A partition whose replicas are being moved to other brokers. */
struct pst_reassignment {
    const char *topic;
    int32_t partition;
    const int32_t *adding; /* brokers that copy it */
    size_t adding_count;
    const int32_t *removing; /* those that give it up afterwards */
    size_t removing_count;
};

struct pst_reassignments {
    const struct pst_reassignment *items; /* by topic and partition */
    size_t count;
};

PST_PUBLIC pst_err_t pst_list_reassignments(struct pst_client *client, int64_t timeout_ms,
                                            const struct pst_reassignments **ret, struct pst_error *error);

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

/* "topic", "broker-static", "default" ...; never NULL. */
PST_PUBLIC const char *pst_config_source_name(int source);

struct pst_config_synonym {
    const char *name;
    const char *value; /* NULL: null or sensitive */
    int source;        /* enum pst_config_source */
};

struct pst_config_value {
    const char *name;
    const char *value; /* NULL: null or sensitive */
    int source;        /* enum pst_config_source */
    bool read_only;
    bool sensitive;
    int type; /* Kafka's: 1 boolean, 2 string, 3 int, 4 short, 5 long, 6 double, 7 list, 8 class, 9 password
               */
    const char *doc; /* NULL: not asked for or not told */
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
    const struct pst_config_value *values; /* by name */
    size_t value_count;
};

struct pst_configs {
    const struct pst_resource_configs *resources; /* in the order asked */
    size_t count;
};

PST_PUBLIC pst_err_t pst_describe_configs(struct pst_client *client, const struct pst_resource *resources,
                                          size_t count, bool with_synonyms, bool with_docs,
                                          int64_t timeout_ms, const struct pst_configs **ret,
                                          struct pst_error *error);

enum pst_config_op {
    PST_CONFIG_SET = 0,
    PST_CONFIG_DELETE = 1, /* back to the default */
    PST_CONFIG_APPEND = 2, /* to a list */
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

/* Only what is named changes (IncrementalAlterConfigs). */
PST_PUBLIC pst_err_t pst_alter_configs(struct pst_client *client, struct pst_resource_changes *resources,
                                       size_t count, bool validate_only, int64_t timeout_ms,
                                       struct pst_error *error);

#define PST_TIME_LATEST                                                                                      \
    (-1) /* the end: high watermark, or last stable offset when isolation is committed                       \
          */
#define PST_TIME_EARLIEST      (-2) /* the log start */
#define PST_TIME_MAX_TIMESTAMP (-3) /* the record with the largest timestamp */

struct pst_offset_query {
    const char *topic;
    int32_t partition;
    int64_t timestamp_ms; /* 0 and up: first record at or after it; or PST_TIME_* */
    /* set by the call */
    struct pst_outcome outcome;
    int64_t offset;              /* -1: no such record */
    int64_t record_timestamp_ms; /* -1: none */
    int32_t leader_epoch;        /* -1: not told */
};

/* isolation.level of the client decides what "end" is. */
PST_PUBLIC pst_err_t pst_list_offsets(struct pst_client *client, struct pst_offset_query *queries,
                                      size_t count, int64_t timeout_ms, struct pst_error *error);
/* Log start and end of one partition. */
PST_PUBLIC pst_err_t pst_watermarks(struct pst_client *client, const char *topic, int32_t partition,
                                    int64_t timeout_ms, int64_t *ret_low, int64_t *ret_high,
                                    struct pst_error *error);

struct pst_record_deletion {
    const char *topic;
    int32_t partition;
    int64_t before_offset; /* records below go; -1: all up to the high watermark */
    /* set by the call */
    struct pst_outcome outcome;
    int64_t low_watermark; /* the new log start; -1: failed */
};

PST_PUBLIC pst_err_t pst_delete_records(struct pst_client *client, struct pst_record_deletion *deletions,
                                        size_t count, int64_t timeout_ms, struct pst_error *error);

struct pst_replica_size {
    const char *topic;
    int32_t partition;
    int64_t size_bytes;
    int64_t offset_lag;
    bool future; /* being moved to this directory */
    bool mapped; /* busy: batches are copied into mapped memory, not written; Penstock's brokers tell */
};

struct pst_log_dir {
    int32_t broker;
    pst_err_t code;
    const char *path;
    int64_t total_bytes;  /* of the volume; -1: not told */
    int64_t usable_bytes; /* -1: not told */
    const struct pst_replica_size *replicas;
    size_t replica_count;
};

struct pst_log_dirs {
    const struct pst_log_dir *dirs;
    size_t count;
    const bool *cordoned; /* for each of them: it gets no new replicas */
};

/* broker -1: all of them. */
PST_PUBLIC pst_err_t pst_describe_log_dirs(struct pst_client *client, int32_t broker, int64_t timeout_ms,
                                           const struct pst_log_dirs **ret, struct pst_error *error);

struct pst_producer_state {
    int64_t producer_id;
    int32_t producer_epoch;
    int32_t last_sequence;
    int64_t last_timestamp_ms;
    int32_t coordinator_epoch;
    int64_t transaction_start_offset; /* -1: no open transaction */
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
    const struct pst_partition_producers *partitions; /* in the order asked */
    size_t count;
};

PST_PUBLIC pst_err_t pst_describe_producers(struct pst_client *client,
                                            const struct pst_partition_name *partitions, size_t count,
                                            int64_t timeout_ms, const struct pst_producers **ret,
                                            struct pst_error *error);

/* ---- administration of consumer groups ---- */

struct pst_group_listing {
    const char *group_id;
    const char *protocol_type; /* "consumer", "connect", ...; "": only offsets are committed */
    const char *state;         /* "Stable", "Empty", ...; "": the broker is too old to say */
    const char *type;          /* "classic", "consumer", ...; "": the same */
};

struct pst_group_list {
    const struct pst_group_listing *groups; /* by id */
    size_t count;
};

/* Of all brokers. */
PST_PUBLIC pst_err_t pst_list_groups(struct pst_client *client, int64_t timeout_ms,
                                     const struct pst_group_list **ret, struct pst_error *error);

struct pst_group_member {
    const char *member_id;
    const char *instance_id; /* NULL: a dynamic member */
    const char *client_id;
    const char *host;
    const struct pst_partition_name *partitions; /* by topic and number */
    size_t partition_count;
};

struct pst_group_info {
    const char *group_id;
    pst_err_t code;                         /* GROUP_ID_NOT_FOUND, GROUP_AUTHORIZATION_FAILED and the like */
    const char *text;                       /* never NULL */
    const char *type;                       /* "classic" or "consumer" */
    const char *state;                      /* "Stable", "Empty", "Dead" (there is no such group), ... */
    const char *assignor;                   /* "": none */
    int32_t coordinator;                    /* broker id */
    int32_t epoch;                          /* consumer groups; -1: not told */
    const struct pst_group_member *members; /* by id */
    size_t member_count;
};

struct pst_group_infos {
    const struct pst_group_info *groups; /* in the order asked */
    size_t count;
};

PST_PUBLIC pst_err_t pst_describe_groups(struct pst_client *client, const char *const *group_ids,
                                         size_t count, int64_t timeout_ms, const struct pst_group_infos **ret,
                                         struct pst_error *error);

struct pst_group_removal {
    const char *group_id;
    struct pst_outcome outcome; /* set by the call */
};

/* Only groups without members can be deleted (NON_EMPTY_GROUP). */
PST_PUBLIC pst_err_t pst_delete_groups(struct pst_client *client, struct pst_group_removal *groups,
                                       size_t count, int64_t timeout_ms, struct pst_error *error);

/* What a group has committed.  partitions NULL: everything. */
PST_PUBLIC pst_err_t pst_group_offsets(struct pst_client *client, const char *group_id,
                                       const struct pst_partition_name *partitions, size_t count,
                                       int64_t timeout_ms, const struct pst_group_offsets **ret,
                                       struct pst_error *error);

/* Commits in the name of a group that has no members (else UNKNOWN_MEMBER_ID); makes the group if need be. */
PST_PUBLIC pst_err_t pst_alter_group_offsets(struct pst_client *client, const char *group_id,
                                             struct pst_commit *commits, size_t count, int64_t timeout_ms,
                                             struct pst_error *error);

struct pst_offset_removal {
    const char *topic;
    int32_t partition;
    struct pst_outcome outcome; /* set by the call */
};

/* Of topics no member subscribes to (GROUP_SUBSCRIBED_TO_TOPIC). */
PST_PUBLIC pst_err_t pst_delete_group_offsets(struct pst_client *client, const char *group_id,
                                              struct pst_offset_removal *removals, size_t count,
                                              int64_t timeout_ms, struct pst_error *error);

struct pst_member_removal {
    const char *member_id;      /* NULL: the instance id decides */
    const char *instance_id;    /* NULL: a dynamic member */
    struct pst_outcome outcome; /* set by the call */
};

/* Makes members leave; those that live will join again. */
PST_PUBLIC pst_err_t pst_remove_group_members(struct pst_client *client, const char *group_id,
                                              struct pst_member_removal *members, size_t count,
                                              int64_t timeout_ms, struct pst_error *error);

/* ---- administration of users, permissions and quotas ---- */

enum pst_scram_mechanism {
    PST_SCRAM_SHA_256 = 1,
    PST_SCRAM_SHA_512 = 2,
};

/* "SCRAM-SHA-256"; NULL: no such mechanism.  Static. */
PST_PUBLIC const char *pst_scram_name(int mechanism);

struct pst_credential {
    int mechanism;      /* enum pst_scram_mechanism */
    int32_t iterations; /* times the password is hashed */
};

struct pst_user {
    const char *name;
    pst_err_t code;                           /* RESOURCE_NOT_FOUND: it has no SCRAM password */
    const char *text;                         /* never NULL */
    const struct pst_credential *credentials; /* by mechanism; brokers never tell the password */
    size_t credential_count;
};

struct pst_users {
    const struct pst_user *users; /* by name */
    size_t count;
};

/* Users who can log in by SCRAM.  count 0: all. */
PST_PUBLIC pst_err_t pst_describe_users(struct pst_client *client, const char *const *names, size_t count,
                                        int64_t timeout_ms, const struct pst_users **ret,
                                        struct pst_error *error);

#define PST_SCRAM_ITERATIONS 4096 /* the fewest that brokers take; they take 16384 at most */

struct pst_password_change {
    const char *user;
    int mechanism;              /* enum pst_scram_mechanism; a password is for one */
    int32_t iterations;         /* 0: PST_SCRAM_ITERATIONS */
    const char *password;       /* NULL: the user's password for this mechanism is deleted */
    struct pst_outcome outcome; /* set by the call */
};

/* Makes users, changes their passwords, deletes them.  A password is hashed here, with a new salt, and does
 * not leave this process. */
PST_PUBLIC pst_err_t pst_alter_users(struct pst_client *client, struct pst_password_change *changes,
                                     size_t count, int64_t timeout_ms, struct pst_error *error);

/* Access control entries, numbered as in Kafka's protocol.  ..._ANY are for filters. */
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
    PST_ACL_MATCH = 2,    /* in filters: every entry that covers the name */
    PST_ACL_LITERAL = 3,  /* this name; "*": all */
    PST_ACL_PREFIXED = 4, /* names that begin so */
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

/* Kafka's words: "TRANSACTIONAL_ID", "PREFIXED", "DESCRIBE_CONFIGS", "ALLOW".  NULL: no such value; they are
 * without gaps from 1 on.  Static. */
PST_PUBLIC const char *pst_acl_resource_name(int resource);
PST_PUBLIC const char *pst_acl_pattern_name(int pattern);
PST_PUBLIC const char *pst_acl_operation_name(int operation);
PST_PUBLIC const char *pst_acl_permission_name(int permission);

/* One entry, or a filter that finds some. */
struct pst_acl {
    int resource;          /* enum pst_acl_resource */
    int pattern;           /* enum pst_acl_pattern */
    const char *name;      /* of the resource; NULL in a filter: any */
    const char *principal; /* "User:alice", "User:*"; NULL in a filter: any */
    const char *host;      /* an address, or "*"; NULL in a filter: any */
    int operation;         /* enum pst_acl_operation */
    int permission;        /* enum pst_acl_permission */
};

/* A filter that finds every entry. */
#define PST_ACL_FILTER_INIT                                                                                  \
    {                                                                                                        \
        PST_ACL_RESOURCE_ANY, PST_ACL_PATTERN_ANY, NULL, NULL, NULL, PST_ACL_OPERATION_ANY,                  \
            PST_ACL_PERMISSION_ANY                                                                           \
    }

struct pst_acls {
    const struct pst_acl *acls; /* by resource, name and principal */
    size_t count;
};

PST_PUBLIC pst_err_t pst_describe_acls(struct pst_client *client, const struct pst_acl *filter,
                                       int64_t timeout_ms, const struct pst_acls **ret,
                                       struct pst_error *error);

struct pst_new_acl {
    struct pst_acl acl;
    struct pst_outcome outcome; /* set by the call */
};

/* One that exists already is no failure. */
PST_PUBLIC pst_err_t pst_create_acls(struct pst_client *client, struct pst_new_acl *acls, size_t count,
                                     int64_t timeout_ms, struct pst_error *error);

struct pst_acl_deletion {
    pst_err_t code;             /* the first failure; 0: all that the filter has found are deleted */
    const char *text;           /* never NULL */
    const struct pst_acl *acls; /* deleted */
    size_t acl_count;
};

struct pst_acl_deletions {
    const struct pst_acl_deletion *filters; /* in the order given */
    size_t count;
};

PST_PUBLIC pst_err_t pst_delete_acls(struct pst_client *client, const struct pst_acl *filters, size_t count,
                                     int64_t timeout_ms, const struct pst_acl_deletions **ret,
                                     struct pst_error *error);

#define PST_QUOTA_DEFAULT "" /* the quota of all who have none of their own */

/* Whose quota: a user's, a client id's, one of both together, or an IP address's alone.  NULL: it does not
 * depend on that. */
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
    const struct pst_quota *quotas; /* by key */
    size_t quota_count;
};

struct pst_quotas {
    const struct pst_quota_entry *entries; /* by user, client id and address */
    size_t count;
};

/* filter NULL: all quotas.  Else those whose entity has these names; what is NULL in it may be anything. */
PST_PUBLIC pst_err_t pst_describe_quotas(struct pst_client *client, const struct pst_quota_entity *filter,
                                         int64_t timeout_ms, const struct pst_quotas **ret,
                                         struct pst_error *error);

struct pst_quota_change {
    const char *key;
    bool remove;  /* the quota no longer exists; value means nothing */
    double value; /* above 0 */
};

struct pst_quota_changes {
    struct pst_quota_entity entity;
    const struct pst_quota_change *changes;
    size_t change_count;
    struct pst_outcome outcome; /* set by the call */
};

/* Quotas that are not named stay as they are. */
PST_PUBLIC pst_err_t pst_alter_quotas(struct pst_client *client, struct pst_quota_changes *entities,
                                      size_t count, bool validate_only, int64_t timeout_ms,
                                      struct pst_error *error);

struct pst_api_range {
    int16_t key;
    int16_t version_min;
    int16_t version_max;
    const char *name; /* "Produce"; NULL: an API this library does not know */
};

struct pst_api_versions {
    int32_t broker;                   /* its id; -1: asked through a bootstrap address */
    const char *address;              /* "host:port" asked */
    int64_t round_trip_us;            /* of this request */
    const struct pst_api_range *apis; /* by key */
    size_t count;
};

/* Asks anew each time.  broker -1: whichever can be reached. */
PST_PUBLIC pst_err_t pst_api_versions(struct pst_client *client, int32_t broker, int64_t timeout_ms,
                                      const struct pst_api_versions **ret, struct pst_error *error);

#ifdef __cplusplus
}
#endif

#endif
