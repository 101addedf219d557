/* The consumer and its group.  Include <penstock/penstock.h>, which states the common rules. */
#ifndef PENSTOCK_CONSUMER_H
#define PENSTOCK_CONSUMER_H

#include "client.h"

#ifdef __cplusplus
extern "C" {
#endif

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
    uint32_t generation;  /* private to the library; 0 in a message that you fill in yourself */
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
/* Frees a consumer.  One that is still open is closed first, which blocks for at most a few seconds.  Unlike
 * pst_consumer_close, this does not commit the records of the last poll, so the group gets them again.
 * Accepts NULL. */
PST_PUBLIC void pst_consumer_free(struct pst_consumer *consumer);

/* Replaces the assignment with these partitions (none if count is 0) and starts to fetch them in the
 * background.  The call does not wait for a broker, so an unknown topic is reported later, by
 * pst_consumer_poll. */
PST_PUBLIC pst_err_t pst_consumer_assign(struct pst_consumer *consumer,
                                         const struct pst_assignment *assignments, size_t count,
                                         struct pst_error *error);
/* Adds partitions to a manual assignment.  The others keep their positions and prefetched records.  Returns
 * PST_ERR_INVALID_ARGUMENT, and adds none, if one of them is already assigned. */
PST_PUBLIC pst_err_t pst_consumer_incremental_assign(struct pst_consumer *consumer,
                                                     const struct pst_assignment *assignments, size_t count,
                                                     struct pst_error *error);
/* Removes partitions from a manual assignment.  With a group.id and enable.auto.commit, it first commits the
 * records that are done, which blocks for up to request.timeout.ms unless you use pst_consumer_fd.  Returns
 * PST_ERR_UNKNOWN_PARTITION, and removes none, if one of them is not assigned. */
PST_PUBLIC pst_err_t pst_consumer_incremental_unassign(struct pst_consumer *consumer,
                                                       const struct pst_partition_name *partitions,
                                                       size_t count, struct pst_error *error);
/* Moves the position to an offset or to PST_OFFSET_*, and discards prefetched records.  The latter are looked
 * up in the background; each seek to PST_OFFSET_STORED asks the coordinator again.  Returns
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
/* A paused partition is not fetched, and poll returns none of its records.  Paused partitions keep
 * up to half of fetch.max.bytes of prefetched records, and fetch the rest again when they resume.
 *
 * If you have a rebalance callback, a rebalance that takes a partition ends its pause.  If the partition
 * comes back and the callback neither pauses nor resumes it, that causes PST_EVENT_PAUSE_ENDED.
 *
 * Without a callback, the partition comes back paused, which causes PST_EVENT_STILL_PAUSED.  While it is
 * away, its pause ends if you resume it (which returns PST_ERR_UNKNOWN_PARTITION), call
 * pst_consumer_assignment or unsubscribe, or if the member gets other partitions instead. */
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
 * - any other error, with topic and partition set in *ret, or NULL and -1 if it concerns none.
 *
 * Keep polling after an error, unless pst_err_is_fatal is true for it.  The consumer retries every failed
 * request.  Poll returns a refusal, such as a missing permission, once.  It returns UNKNOWN_SERVER_ERROR,
 * unknown codes, malformed responses and CORRUPT_MESSAGE once if they persist, and other retriable errors
 * never.  Only these errors stop their partition until the next seek: PST_ERR_CORRUPT, and with
 * auto.offset.reset=none also PST_ERR_NO_OFFSET, OFFSET_OUT_OF_RANGE and PST_ERR_LOG_TRUNCATED. */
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
 * read or close it.  It also becomes readable when a group member has to poll to stay in its group, so
 * the loop needs no timer.
 *
 * From this call on, the automatic commit of partitions that are given up runs in the background, so a poll,
 * an unsubscription or an unassignment does not wait for it.  The group gets them when it has ended. */
PST_PUBLIC pst_err_t pst_consumer_fd(struct pst_consumer *consumer, int *ret_fd, struct pst_error *error);
/* Gets the header at `index` of a message that is still valid.  Returns false if there is no such header. */
PST_PUBLIC bool pst_message_header(const struct pst_message *message, size_t index, struct pst_header *ret);

/* Keeps a record of the last poll valid until pst_message_release, even after the client is freed.  The bytes
 * are not copied: the record holds the whole fetch response or decompression buffer that it lies in.  Copy a
 * record that you keep for long. */
PST_PUBLIC pst_err_t pst_consumer_keep(struct pst_consumer *consumer, const struct pst_message *message,
                                       const struct pst_message **ret, struct pst_error *error);
/* Frees what pst_consumer_keep returned, on any thread.  Does not mark the record.  Accepts NULL. */
PST_PUBLIC void pst_message_release(const struct pst_message *message);

/* Offsets and the lag are -1 while they are unknown. */
struct pst_partition_stats {
    const char *topic;
    int32_t partition;
    bool paused;
    int64_t position;
    int64_t committed;  /* as last read or written by this consumer */
    int64_t end;        /* what PST_OFFSET_END stood for in the last fetch response */
    int64_t lag;        /* end - position */
    int64_t unfinished; /* with a group.id: records that poll has returned and that are not done */
    uint64_t prefetched_bytes;
};

/* The counters start when the consumer is created.  Later releases may append fields. */
struct pst_consumer_stats {
    const struct pst_partition_stats *partitions; /* the assignment, sorted by topic and partition */
    size_t partition_count;
    uint64_t prefetched_bytes; /* now */
    uint64_t records;          /* that poll has returned */
    uint64_t fetches;
    uint64_t fetched_bytes; /* of batches, before decompression */
    uint64_t commits;       /* that succeeded */
    uint64_t failed_commits;
    uint64_t rebalances; /* assignments from the group */
    uint64_t resets;     /* positions that auto.offset.reset has replaced */
    uint64_t truncations;
};

/* Any thread may call this while the consumer exists.  Free the result with pst_result_free. */
PST_PUBLIC pst_err_t pst_consumer_stats(struct pst_consumer *consumer, const struct pst_consumer_stats **ret,
                                        struct pst_error *error);

/* ---- consumer groups ----
 *
 * A consumer with a group.id can subscribe to topics.  It then shares their partitions with the other
 * members of the group, which may use any client library.  group.protocol selects the classic or the
 * consumer (KIP-848) protocol.  The background thread finds the coordinator, joins and sends heartbeats.
 * Assignment changes are applied inside pst_consumer_poll, which may then exceed its timeout.
 *
 * A member that does not poll for max.poll.interval.ms loses its partitions until it polls again.  Until
 * then its commits are rejected, because other members may have consumed further.  A member also loses
 * its partitions if no heartbeat succeeds for session.timeout.ms.  After a fatal error, for example if
 * another member has the same group.instance.id, every poll returns that error until you subscribe again.
 *
 * A partition starts at the group's committed offset, or else as set by auto.offset.reset.  With
 * enable.auto.commit, the consumer commits every auto.commit.interval.ms in the background, before partitions
 * are revoked, and when it is closed.  A failure causes PST_EVENT_COMMIT_FAILED.  A commit ends before the
 * first record that is not done.  By default, a record is done at the next poll or close. */

/* With enable.auto.offset.store=false, a record is done once it is marked.  Mark every record, in any order
 * and on any thread, while the consumer exists.  The record's bytes need not be valid any more, so a copy of
 * the struct is enough.  If poll has returned the offset again since, after a seek or a rebalance, the old
 * message marks nothing.  Returns PST_ERR_UNKNOWN_PARTITION if the partition is no longer assigned; its new
 * owner then reads the record again.  Returns PST_ERR_INVALID_ARGUMENT if poll has passed more than 262,144
 * gaps in a partition's offsets before its first mark; use pst_consumer_mark_through then.
 *
 * If a record's processing or its output fails, and you do not mark it, its partition's commits stop there.
 * Either retry it, or send it to a dead letter topic and mark it, or seek back to it. */
PST_PUBLIC pst_err_t pst_consumer_mark(struct pst_consumer *consumer, const struct pst_message *message,
                                       struct pst_error *error);
/* Marks the record and all earlier ones of its partition. */
PST_PUBLIC pst_err_t pst_consumer_mark_through(struct pst_consumer *consumer,
                                               const struct pst_message *message, struct pst_error *error);

/* Tells a transaction that you have stopped working on the record, and that its output is incomplete.  Use it
 * instead of pst_consumer_mark, also if pst_produce has failed.  pst_transaction_commit_consumed then fails,
 * and after pst_transaction_abort_and_rewind poll returns the record again.  No other commit passes it. */
PST_PUBLIC pst_err_t pst_consumer_mark_failed(struct pst_consumer *consumer,
                                              const struct pst_message *message, struct pst_error *error);

enum pst_rebalance {
    PST_REBALANCE_ASSIGNED, /* new partitions; none has been read yet, so the callback can seek */
    PST_REBALANCE_REVOKED,  /* partitions about to be removed; the callback can still mark and commit */
    PST_REBALANCE_LOST,     /* partitions that another member may already own; commits fail */
};

/* Called on the thread that calls poll, subscribe or close.  `partitions` is valid only during the call.
 * With PST_REBALANCE_ASSIGNED, count is 0 if the rebalance added no partitions.  The callback may commit,
 * seek, pause, resume and get positions.  It may also flush a producer, and commit or abort a transaction.
 * It must not subscribe, assign, poll, close or free. */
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
 * waits until it has joined.  If commits is NULL, commits the positions of all assigned partitions;
 * with enable.auto.offset.store=false, only up to the first record that is not marked.  It then first
 * waits for the positions of earlier seeks.  If one is still unknown after half of the timeout, it commits
 * the other partitions and returns PST_ERR_NO_OFFSET.
 *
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

/* Like pst_consumer_commit, but does not block and does not retry.  on_commit may be NULL.  It gets
 * PST_ERR_NO_OFFSET if a partition was left out because its position after a seek was not known yet. */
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

/* Gets the identity to pass to pst_transaction_send_offsets.  Free it with pst_result_free.
 *
 * A consumer without a rebalance callback may have lost records to a rebalance since your last call or
 * commit.  Until the next poll, pst_transaction_send_offsets then refuses the result, though not a copy of
 * it. */
PST_PUBLIC pst_err_t pst_consumer_membership(struct pst_consumer *consumer, const struct pst_membership **ret,
                                             struct pst_error *error);

/* Commits (with enable.auto.commit), revokes all partitions and leaves the group, so that the other
 * members need not wait for session.timeout.ms.  Blocks for at most timeout_ms; the consumer is closed
 * whatever the result, which is the error of the commit if that failed.  A static member (group.instance.id)
 * stays in the group until its session times out.
 *
 * With a timeout of 0, the commit and the leave go on until pst_consumer_free.  Repeat the call whenever the
 * descriptor is readable, until it no longer returns PST_ERR_TIMED_OUT.  No other call is allowed. */
PST_PUBLIC pst_err_t pst_consumer_close(struct pst_consumer *consumer, int64_t timeout_ms,
                                        struct pst_error *error);

#ifdef __cplusplus
}
#endif

#endif
