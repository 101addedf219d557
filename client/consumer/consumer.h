/* The consumer's insides, shared by the side that gives records out (consumer.c) and the side that fetches
 * them (consumer_fetch.c).
 *
 * Threads: `lock` guards cursors and the list of chunks.  The reactor fetches and appends chunks; the
 * application's thread takes them, and checks, inflates and reads the batches outside the lock.  The chunk it
 * reads from (`current`) and the walkers kept for the caller belong to that thread alone. */
#ifndef PENSTOCK_CLIENT_CONSUMER_CONSUMER_H
#define PENSTOCK_CLIENT_CONSUMER_CONSUMER_H

#include "client/consumer/cursor.h"
#include "client/consumer/membership.h"
#include "client/core/client.h"
#include "protocol/record_batch.h"

struct aborted {
    int64_t producer_id;
    int64_t first_offset;
};

/* What one fetch returned for one partition, or an event to report. */
struct chunk {
    struct list link;
    struct cursor *cursor;
    unsigned generation;
    pst_err_t code; /* 0: records */
    int64_t offset; /* of an event; of records: the first wanted */
    char *text;     /* of an error; NULL: the code's own */
    struct frame_ref *frame;
    const uint8_t *at;
    const uint8_t *end;
    size_t charged_bytes;
    struct record_walker *walker; /* NULL: between two batches */
    struct record_batch_info batch;
    struct aborted *aborted; /* by first offset */
    size_t aborted_count;
    size_t aborted_next;
    int64_t *open_aborts; /* producers inside an aborted transaction; room for aborted_count */
    size_t open_abort_count;
};

struct fetch_channel {
    struct node *node;
    struct channel *channel;
    bool busy; /* a fetch is under way */
};

struct enrolment;

/* What the reactor has for the application's thread: under the lock, taken by the next poll. */
struct news {
    bool has_change;
    enum membership_change change;
    uint64_t change_number;
    struct partition_list owned; /* what shall be assigned */
    struct list commits;         /* struct committing, whose callbacks are due */
    pst_err_t failure;           /* of the membership, or a broker's refusal; 0: none */
    char text[PST_ERROR_TEXT_BYTES];
};

struct pst_consumer {
    struct pst_client *client;
    pthread_mutex_t lock;
    pthread_cond_t arrived; /* CLOCK_MONOTONIC */
    struct list cursors;    /* in the order in which they are fetched */
    struct list chunks;
    size_t queued_bytes;
    bool throttled; /* something is not fetched for want of room */
    _Atomic bool wake_posted;
    struct mail wake;
    _Atomic bool wakeup_pending; /* pst_consumer_wakeup was called, and no poll has returned since */
    int ready_fd;                /* an eventfd; -1 until pst_consumer_fd asks for it */
    bool is_fd_readable;

    /* the application's */
    struct chunk *current;
    struct record_walker **kept; /* what the last poll gave points into them */
    size_t kept_count;
    size_t kept_capacity;
    struct chunk *kept_chunk;
    bool subscribed;
    bool closed;
    bool in_callback; /* of the application, inside a poll */
    pst_rebalance_fn on_rebalance;
    void *on_rebalance_arg;
    int64_t auto_commit_at_us; /* INT64_MAX: never */

    /* the group: see group/enrolment.h */
    struct enrolment *enrolment; /* NULL: no group.id */
    struct news news;
    _Atomic bool has_news;
    _Atomic bool is_enrolled;  /* subscribed, and no pst_consumer_assign since */
    _Atomic bool has_left;     /* nothing is left to tell the coordinator */
    _Atomic bool is_absent;    /* it did not poll in time; its next poll must wake the reactor */
    _Atomic int64_t polled_us; /* end of the last poll; INT64_MAX: one is under way */

    /* the reactor's */
    struct cluster_listener listener;
    struct timer timer;
    struct fetch_channel *channels;
    size_t channel_count;
    struct list inquiries; /* for offsets: struct request */
    bool pumping;
    bool pump_again;
    bool closing;
};

/* Reactor's thread: asks for offsets and records as far as there is room. */
void consumer_pump(struct pst_consumer *consumer);
/* Reactor's thread: no more requests, none outstanding. */
void consumer_detach(void *consumer);
/* Reactor's thread, consumer_offsets.c: whatever cursors need to know before they fetch. */
void consumer_ask_offsets(struct pst_consumer *consumer);
void consumer_forget_inquiries(struct pst_consumer *consumer);
/* Any thread. */
void consumer_wake(struct pst_consumer *consumer);
/* With the lock.  Queues an event that a poll returns instead of records; text may be NULL. */
void consumer_tell(struct pst_consumer *consumer, struct cursor *cursor, pst_err_t code, int64_t offset,
                   const char *text);
/* With the lock.  Wakes the application's thread, in a call of ours or on the descriptor. */
void consumer_notify(struct pst_consumer *consumer);
/* With the lock.  Wakes a waiting poll, which first handles what the group reports. */
void consumer_tell_news(struct pst_consumer *consumer);
/* Frees what the last poll returned. */
void consumer_drop_kept(struct pst_consumer *consumer);
/* With the lock. */
void consumer_unassign_all(struct pst_consumer *consumer);
/* Without the lock; releases the room it took. */
void chunk_free(struct pst_consumer *consumer, struct chunk *chunk);

/* ---- consumer_group.c; the application's thread ---- */

/* Carries out changes of the assignment, and commits when it is time.  The poll returns the error. */
pst_err_t consumer_tend_group(struct pst_consumer *consumer, struct pst_error *error);
/* The next automatic commit is due an interval from now. */
void consumer_plan_commit(struct pst_consumer *consumer);
void consumer_enter_poll(struct pst_consumer *consumer);
void consumer_leave_poll(struct pst_consumer *consumer);
void consumer_forget_news(struct pst_consumer *consumer);

#endif
