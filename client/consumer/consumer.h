/* The consumer's internal state, shared by the code that returns records (consumer.c) and the code that
 * fetches them (consumer_fetch.c).
 *
 * Threads: `lock` guards the cursors and the list of chunks.  The reactor fetches and appends chunks.  The
 * application's thread takes them, and verifies, decompresses and reads the batches outside the lock.
 * Only that thread uses `current` and the walkers in `kept`. */
#ifndef PENSTOCK_CLIENT_CONSUMER_CONSUMER_H
#define PENSTOCK_CLIENT_CONSUMER_CONSUMER_H

#include "client/consumer/cursor.h"
#include "client/consumer/membership.h"
#include "client/core/client.h"
#include "protocol/aborted_filter.h"

/* What one fetch returned for one partition, or an event to report. */
struct chunk {
    struct list link;
    struct cursor *cursor;
    unsigned generation;
    pst_err_t code; /* 0 if the chunk holds records */
    int64_t offset; /* the event's offset, or the first record to return */
    char *text;     /* the error message; NULL for the code's standard message */
    struct frame_ref *frame;
    const uint8_t *at;
    const uint8_t *end;
    size_t charged_bytes;
    struct record_walker *walker; /* NULL between two batches */
    struct record_batch_info batch;
    struct aborted_filter aborted;
};

struct fetch_channel {
    struct node *node;
    struct channel *channel;
    bool busy; /* a fetch is in flight */
};

struct group_client;

/* Events from the reactor for the application's thread.  Guarded by the lock, and taken by the next poll. */
struct consumer_events {
    bool has_change;
    enum membership_change change;
    uint64_t change_number;
    struct partition_list owned; /* the new assignment */
    struct list commits;         /* completed commits whose callbacks are due */
    pst_err_t failure;           /* a membership, TLS or authentication error, or 0 */
    char text[PST_ERROR_TEXT_BYTES];
};

struct pst_consumer {
    struct pst_client *client;
    pthread_mutex_t lock;
    pthread_cond_t arrived; /* CLOCK_MONOTONIC */
    struct list cursors;    /* in fetch order */
    struct list chunks;
    size_t queued_bytes;
    bool throttled; /* a partition is not fetched because the prefetch limit is reached */
    _Atomic bool wake_posted;
    struct mail wake;
    _Atomic bool wakeup_pending; /* pst_consumer_wakeup was called, and no poll has returned since */
    int ready_fd;                /* an eventfd; -1 until pst_consumer_fd creates it */
    bool is_fd_readable;

    /* used only by the application's thread */
    struct chunk *current;
    struct record_walker **kept; /* the records of the last poll point into these */
    size_t kept_count;
    size_t kept_capacity;
    struct chunk *kept_chunk;
    bool subscribed;
    bool closed;
    bool in_callback; /* the application's rebalance callback is running */
    pst_rebalance_fn on_rebalance;
    void *on_rebalance_arg;
    int64_t auto_commit_at_us; /* INT64_MAX for never */

    /* the group; see group_client.h */
    struct group_client *group; /* NULL without a group.id */
    struct consumer_events events;
    _Atomic bool has_events;
    _Atomic bool is_member;    /* subscribed, and no pst_consumer_assign since */
    _Atomic bool has_left;     /* the consumer has left the group, and no commit is pending */
    _Atomic bool is_absent;    /* max.poll.interval.ms expired; the next poll must wake the reactor */
    _Atomic int64_t polled_us; /* when the last poll ended; INT64_MAX during a poll */

    /* used only by the reactor */
    struct cluster_listener listener;
    struct timer timer;
    struct fetch_channel *channels;
    size_t channel_count;
    struct list offset_lookups; /* offset requests in flight (struct request) */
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

/* ---- consumer_group.c; the application's thread ---- */

/* Applies assignment changes, and auto-commits when that is due.  The poll returns any error. */
pst_err_t consumer_handle_events(struct pst_consumer *consumer, struct pst_error *error);
/* Schedules the next automatic commit for one interval from now. */
void consumer_plan_commit(struct pst_consumer *consumer);
void consumer_enter_poll(struct pst_consumer *consumer);
void consumer_leave_poll(struct pst_consumer *consumer);
void consumer_drop_events(struct pst_consumer *consumer);

#endif
