/* The consumer's internal state, shared by the code that returns records (consumer.c) and the code that
 * fetches them (consumer_fetch.c).
 *
 * Threads: `lock` guards the cursors and the list of chunks.  The reactor fetches and appends chunks.  The
 * application's thread takes them, and verifies, decompresses and reads the batches outside the lock.
 * Only that thread uses `current`, `kept_chunk` and `inflated`. */
#ifndef PENSTOCK_CLIENT_CONSUMER_CONSUMER_H
#define PENSTOCK_CLIENT_CONSUMER_CONSUMER_H

#include "client/consumer/cursor.h"
#include "client/consumer/fetched.h"
#include "client/consumer/membership.h"
#include "client/core/client.h"
#include "client/core/ready_fd.h"

#define FETCH_VERSION_MAX 17

struct arena;
struct fetch_request;
struct fetch_response;

/* What one fetch returned for one partition, or an event to report. */
struct chunk {
    struct list link;
    struct cursor *cursor;
    uint32_t generation;
    pst_err_t code; /* 0 if the chunk holds records */
    int64_t offset; /* the event's offset */
    char *text;     /* the error message; NULL for the code's standard message */
    size_t charged_bytes;
    struct fetched records;
};

/* A fetch session with one broker.  A zeroed struct has none yet. */
struct consumer_session {
    int32_t id;
    int32_t epoch;      /* of the request in flight, or else of the next one */
    int16_t version;    /* of the last request */
    struct parts known; /* all partitions of the last request */
};

struct fetch_channel {
    struct node *node;
    struct channel *channel;
    bool busy; /* a fetch is in flight */
    struct consumer_session session;
    size_t fetch_bytes;    /* how much a fetch asks for */
    int64_t round_trip_us; /* the shortest so far */
    unsigned starved;      /* full responses in a row for which the application had to wait */
    /* The last response.  If all were freed at once, malloc would return their pages to the kernel, and the
     * next response would fault them in again. */
    struct frame_ref *last_frame;
};

struct group_client;

/* Events from the reactor for the application's thread.  Guarded by the lock, and taken by the next poll. */
struct consumer_events {
    bool has_change;
    enum membership_change change;
    uint64_t change_number;
    struct partition_list owned; /* the new assignment */
    struct list commits;         /* completed commits whose callbacks are due */
    struct pst_error failure;    /* an error that does not concern one partition; its code may be 0 */
    const char *failed_topic;    /* NULL if it concerns no topic either */
    bool is_fatal;               /* every poll returns the failure */
};

struct pst_consumer {
    struct pst_client *client;
    pthread_mutex_t lock;
    pthread_cond_t arrived; /* CLOCK_MONOTONIC */
    struct list cursors;    /* in fetch order */
    struct cursor *
        *sorted; /* the same cursors, by topic and partition; only the application's thread changes it */
    size_t cursor_count;
    size_t sorted_capacity;
    uint32_t generation;      /* the last one that a cursor got */
    struct cursor *last_read; /* its unfinished records are done at the next poll; may be NULL */
    struct list revoked;      /* cursors that are no longer assigned, and whose records still await marks */
    size_t revoked_bytes;     /* the memory of all that were added to `revoked` since it was last dropped */
    bool has_revoked_records; /* a cursor with pending records was unassigned */
    bool has_failed_records;  /* pst_consumer_mark_failed was called */
    bool is_waiting;          /* the application's thread waits for marks or positions */
    struct list chunks;
    size_t queued_bytes;
    size_t paused_bytes;                /* the part of queued_bytes that belongs to paused partitions */
    size_t prefetch_bytes;              /* the sum of the channels' fetch_bytes */
    unsigned dry_spells;                /* how often a poll has found no records */
    bool throttled;                     /* nothing is fetched, because the prefetch limit is reached */
    struct pst_consumer_stats stats;    /* only the counters */
    struct pst_error last_commit_error; /* for pst_consumer_close; its code may be 0 */
    _Atomic bool wake_posted;
    struct mail wake;
    _Atomic bool wakeup_pending; /* pst_consumer_wakeup was called, and no poll has returned since */
    struct ready_fd ready;

    /* used only by the application's thread */
    struct chunk *current;
    struct chunk *kept_chunk; /* exhausted, but the records of the last poll point into it */
    struct inflated *inflated;
    bool subscribed;
    bool closed;
    bool in_callback; /* the application's rebalance callback is running */
    pst_rebalance_fn on_rebalance;
    void *on_rebalance_arg;
    struct partition_list paused; /* partitions that were paused when a rebalance took them; sorted */
    bool has_transactions;        /* the application has passed the consumer to a producer's transaction */
    bool has_stale_offsets;       /* see note_stale_offsets in consumer_group.c */
    uint64_t stale_at_polls;      /* `polls` when pst_consumer_membership reported that; 0 before */

    /* the group; see group_client.h */
    struct group_client *group; /* NULL without a group.id */
    struct consumer_events events;
    _Atomic bool has_events;
    _Atomic bool is_member;      /* subscribed, and no pst_consumer_assign since */
    _Atomic bool has_left;       /* the consumer has left the group, and no commit is pending */
    _Atomic bool is_absent;      /* max.poll.interval.ms expired; the next poll must wake the reactor */
    _Atomic bool is_rebalancing; /* a callback may commit or seek, so periodic commits wait */
    _Atomic uint64_t polls; /* counts the starts and ends of polls, so that a poll need not read the clock */

    /* used only by the reactor */
    struct cluster_listener listener;
    struct timer timer;
    struct fetch_channel *channels;
    size_t channel_count;
    struct list offset_lookups; /* offset requests in flight (struct request) */
    bool needs_metadata;        /* the next pump refreshes it, outside the lock */
    bool pumping;
    bool pump_again;
    bool closing;
};

/* Reactor's thread.  Requests offsets, and fetches records up to the prefetch limits. */
void consumer_pump(struct pst_consumer *consumer);
/* Reactor's thread.  Cancels all requests and sends no more. */
void consumer_detach(void *consumer);
/* Reactor's thread, in consumer_offsets.c.  Requests the offsets that cursors need before they can fetch. */
void consumer_request_offsets(struct pst_consumer *consumer);
void consumer_cancel_lookups(struct pst_consumer *consumer);
/* Any thread.  Makes the reactor pump the consumer. */
void consumer_wake(struct pst_consumer *consumer);
/* The caller holds `lock`.  Queues an event that a poll returns instead of records.  `text` may be NULL. */
void consumer_queue_event(struct pst_consumer *consumer, struct cursor *cursor, pst_err_t code,
                          int64_t offset, const char *text);
/* The caller holds `lock`.  Wakes the application's thread, which waits in the library or on the
 * descriptor. */
void consumer_notify(struct pst_consumer *consumer);
/* The caller holds `lock`.  Wakes a waiting poll, which handles the group's events first. */
void consumer_signal_events(struct pst_consumer *consumer);
/* Frees what the last poll returned. */
void consumer_drop_kept(struct pst_consumer *consumer);
/* The caller holds `lock`. */
void consumer_unassign_all(struct pst_consumer *consumer);

/* The caller holds `lock`.  Returns true if the consumer as a whole is below its prefetch limit. */
bool consumer_has_room(const struct pst_consumer *consumer);
/* The caller holds `lock`.  Discards the records of a paused cursor if paused partitions hold too many. */
void consumer_limit_paused(struct pst_consumer *consumer, struct cursor *cursor);

/* ---- consumer_position.c ---- */

/* Any thread.  Checks the arguments of a public function.  On success, returns with `lock` held. */
pst_err_t consumer_lock_cursor(struct pst_consumer *consumer, const char *topic, int32_t partition,
                               struct cursor **ret, struct pst_error *error);
/* The application's thread.  Ignores partitions that are not assigned. */
void consumer_unassign(struct pst_consumer *consumer, const struct pst_partition_name *partitions,
                       size_t count);

/* The application's thread.  Waits until the offsets of its seeks are known, for at most half of the time
 * until the deadline.  Returns PST_ERR_NO_OFFSET if one is still unknown. */
pst_err_t consumer_await_seeks(struct pst_consumer *consumer, int64_t deadline_us, struct pst_error *error);

/* ---- consumer_session.c; the reactor's thread, without `lock` ---- */

/* Sets the request's partitions and session.  Returns false if memory runs out. */
bool consumer_session_fill(struct pst_consumer *consumer, struct consumer_session *session,
                           struct parts *parts, int16_t version, struct arena *arena,
                           struct fetch_request *request);
/* `response` is NULL after any error of the whole request.  Returns true if the request was incremental. */
bool consumer_session_advance(struct consumer_session *session, const struct fetch_response *response);
/* Makes the next request a full one. */
void consumer_session_restart(struct consumer_session *session);
/* Frees the session and tells the broker, without waiting for it. */
void consumer_session_close(struct pst_consumer *consumer, struct consumer_session *session,
                            struct node *node);

/* ---- consumer_report.c; any thread ---- */

/* Returns true if a few retries are worthwhile before a call returns this error. */
bool consumer_error_may_pass(pst_err_t code);
/* Emits the event unless it is a repetition.  Returns true if a poll should now return its code; the caller
 * then sets refusals->returned. */
bool consumer_note_refusal(struct pst_consumer *consumer, struct refusals *refusals, struct pst_event event,
                           const char *text);
/* Takes `lock`.  Makes the next poll return the error, or every poll if it is fatal.  `topic` is NULL or
 * belongs to the metadata cache.  Returns false if another error is still waiting. */
bool consumer_queue_failure(struct pst_consumer *consumer, pst_err_t code, const char *topic,
                            const char *text);
/* Takes `lock`.  Ends a fatal error. */
void consumer_forget_failure(struct pst_consumer *consumer);

/* ---- consumer_marks.c ---- */

struct consumer_progress {
    struct pst_commit *commits; /* the caller frees it */
    size_t count;
    bool is_new; /* an offset differs from the committed one */
};

/* Any thread; takes `lock`.  Lists the offsets to commit.  Returns false if memory runs out. */
bool consumer_list_progress(struct pst_consumer *consumer, struct consumer_progress *ret);
/* Takes `lock`.  Finishes the records that the application commits itself, so that no automatic commit goes
 * back behind them.  `commits` is as for pst_consumer_commit. */
void consumer_finish_committed(struct pst_consumer *consumer, const struct pst_commit *commits, size_t count);

/* The caller holds `lock`, and is unassigning the cursor.  Keeps it in `revoked` if a transaction may have to
 * wait for its marks. */
void consumer_keep_unmarked(struct pst_consumer *consumer, struct cursor *cursor);
/* The caller holds `lock`. */
void consumer_drop_revoked(struct pst_consumer *consumer);
/* The application's thread; takes `lock`.  Waits until all records that poll has returned are done, those of
 * revoked partitions included.  Can fail with PST_ERR_TIMED_OUT. */
pst_err_t consumer_await_marks(struct pst_consumer *consumer, int64_t deadline_us, struct pst_error *error);

/* The caller holds `lock`.  With enable.auto.offset.store, counts the records of the last poll as done. */
static inline void consumer_finish_last_poll(struct pst_consumer *consumer)
{
    if (consumer->last_read != NULL)
        unfinished_clear(&consumer->last_read->unfinished);
    consumer->last_read = NULL;
}

/* Reactor's thread.  Returns the consumer that listens, or NULL if the listener is no consumer's. */
struct pst_consumer *consumer_of_listener(struct cluster_listener *listener);

/* ---- consumer_group.c; the application's thread ---- */

/* Checks that a public function has an open consumer with a group.id, and that it may block. */
pst_err_t consumer_check_blocking(const struct pst_consumer *consumer, struct pst_error *error);
/* Gets the consumer's current identity, whatever it has polled.  Free it with pst_result_free. */
pst_err_t consumer_membership(struct pst_consumer *consumer, struct pst_membership **ret,
                              struct pst_error *error);
/* Returns true if pst_consumer_membership made `group` after a rebalance had taken polled records.  Any
 * thread. */
bool consumer_membership_is_stale(const struct pst_membership *group);
/* Applies assignment changes and runs callbacks.  The poll returns any error, with *ret_topic. */
pst_err_t consumer_handle_events(struct pst_consumer *consumer, const char **ret_topic,
                                 struct pst_error *error);
/* With enable.auto.commit, commits before partitions are given up.  Fails only if progress is lost.  With a
 * timeout of 0, the commit runs in the background, and the group gets the partitions when it has ended. */
pst_err_t consumer_commit_last(struct pst_consumer *consumer, int64_t timeout_ms, struct pst_error *error);
/* Returns the timeout of that commit in a call that has none of its own. */
static inline int64_t consumer_last_commit_ms(const struct pst_consumer *consumer)
{
    return consumer->ready.is_open ? 0 : client_option(consumer->client, OPTION_REQUEST_TIMEOUT);
}
void consumer_drop_events(struct pst_consumer *consumer);

#endif
