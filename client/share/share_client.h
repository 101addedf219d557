/* The share consumer's internal state.
 *
 *   share_consumer.c  the public functions, and those of share_worker.h
 *   share_delivery.c  reads the acquired records of a response, and lists their acknowledgements
 *   share_member.c    ShareGroupHeartbeat: joins, learns the assignment, leaves
 *   share_messages.c  builds the partition lists of requests
 *   share_session.c   ShareFetch and ShareAcknowledge, with one session for each leader
 *
 * Threads: each field names its owner. The application's thread reaches the reactor's fields only through
 * reactor_run, once or twice for each poll. */
#ifndef PENSTOCK_CLIENT_SHARE_SHARE_CLIENT_H
#define PENSTOCK_CLIENT_SHARE_SHARE_CLIENT_H

#include "client/core/coordinator.h"
#include "client/core/ready_fd.h"
#include "client/share/share_messages.h"

/* Owner: the reactor. */
struct share_client_session {
    struct list link;
    struct node *node;
    struct channel *channel; /* the broker ends the session when this connection closes */
    int32_t epoch;           /* of the next request; 0: there is no session */
    uint64_t generation;     /* counts lost sessions, with which all acquired records are lost */
    struct buf targets; /* struct share_target, sorted: the partitions that the broker has in the session */
    struct buf led;     /* the same: the wanted partitions that it leads; only during a pump */
    struct buf acks;    /* struct share_ack_range: not sent yet */
    struct list failed_records; /* struct share_failure: not sent yet; they follow `acks` */
    struct request *current;    /* at most one request is in flight */
    bool awaits_acks;           /* `current` has acknowledgements, or closes the session */
    int64_t fetch_at_us;        /* the end of a backoff, or of another session's head start */
    unsigned failures;          /* requests in a row that had an error */
    /* When the application's thread first gave a record back since this session's last head start; 0: it has
     * not. */
    _Atomic int64_t passed_over_us;
};

/* Owner: the reactor. */
struct share_client_member {
    char id[UUID_TEXT_LENGTH + 1];
    int32_t epoch;  /* 0: not joined */
    bool has_asked; /* a request to join was sent, so the member has to leave */
    bool is_busy;   /* a heartbeat is in flight */
    struct arena *topics_arena;
    struct str *topics;
    int32_t topic_count;
    bool topics_are_new; /* the coordinator may not have them */
    int64_t heartbeat_at_us;
    unsigned failures;     /* heartbeats in a row */
    struct buf assignment; /* struct share_target, sorted */
    struct coordinator coordinator;
};

struct pst_share_consumer {
    struct pst_client *client;

    /* the reactor's */
    struct share_client_member member;
    struct list sessions;
    struct list arrived;   /* struct share_delivery, oldest first */
    struct list in_flight; /* struct request */
    struct cluster_listener listener;
    struct timer timer;
    int64_t pump_at_us;
    bool is_closing;
    bool is_committing; /* the application wants the result of the queued acknowledgements */
    bool can_undo;      /* a broker has said that it takes a record back without counting the delivery */
    struct pst_error failure;     /* for the next poll */
    struct pst_error ack_failure; /* the first since the last commit */

    /* the application's */
    struct list taken; /* struct share_delivery whose records polls return, oldest first */
    bool is_subscribed;
    bool keeps_records; /* see share_worker_poll */
    bool is_closed;
    bool is_detached; /* the close has ended */

    /* shared */
    _Atomic int32_t wanted;     /* how many records the waiting poll or event loop takes; 0: none waits */
    _Atomic int32_t lock_ms;    /* as a broker has last reported it; 0: unknown */
    _Atomic int64_t poll_by_us; /* the member leaves if the application has not polled by then */
    _Atomic bool wants_all;     /* see share_worker_use_all_partitions */
    pthread_mutex_t lock;       /* for the next four */
    pthread_cond_t changed;
    uint64_t change_count;
    bool wakeup_pending;
    struct ready_fd ready;
};

/* ---- on the reactor's thread ---- */

/* Makes the reactor look for work at this time at the latest. */
void share_client_pump_at(struct pst_share_consumer *consumer, int64_t due_us);
/* Makes a waiting poll, commit or close, or the event loop, look at the state again. */
void share_client_notify(struct pst_share_consumer *consumer);
/* Passes an error to the next poll and to the event callback. It concerns the group if `topic` is NULL.
 * `text` may be empty. A fatal error stays in `failure`. */
void share_client_report(struct pst_share_consumer *consumer, pst_err_t code, const char *topic,
                         struct str text);

void share_client_member_init(struct pst_share_consumer *consumer);
void share_client_member_pump(struct pst_share_consumer *consumer);

void share_client_sessions_pump(struct pst_share_consumer *consumer);
/* Queues the acknowledgements of a delivery's records, with `release_count` as for share_delivery_list_acks.
 * They fail if its session has been lost. */
void share_client_queue_acks(struct pst_share_consumer *consumer, struct share_delivery *delivery,
                             size_t release_count);
/* In a visit.  Returns the unsent renewals to their records, which may have newer acknowledgements. */
void share_client_take_back_renewals(struct pst_share_consumer *consumer);
/* Returns true if no acknowledgement is queued or in flight, and no session of a closing consumer remains
 * to be closed. */
bool share_client_sessions_are_settled(const struct pst_share_consumer *consumer);
void share_client_sessions_free(struct pst_share_consumer *consumer);

#endif
