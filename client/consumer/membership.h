/* The state machine of a group member, for both group protocols.
 *
 * It has no I/O, clock or locks.  The owner calls membership_next to learn what to send, reports the
 * result, and passes each assignment change to the application.  The application may be slow.  The member
 * keeps sending heartbeats meanwhile, but does not rejoin or start the next change until the last one is
 * complete.
 *
 * Classic protocol: JoinGroup, SyncGroup, then heartbeats.  A rebalance starts again at JoinGroup.  An
 * eager member revokes all partitions before it joins.  A cooperative member revokes only the partitions
 * missing from its new assignment, and then joins again so that other members can get them.
 *
 * Consumer protocol (KIP-848): only heartbeats.  The first one has epoch 0 and joins.  A change is
 * complete when a heartbeat has reported the owned partitions. */
#ifndef PENSTOCK_CLIENT_CONSUMER_MEMBERSHIP_H
#define PENSTOCK_CLIENT_CONSUMER_MEMBERSHIP_H

#include "client/core/partition_list.h"
#include "common/str.h"

#define MEMBER_ID_BYTES 512 /* including the NUL; Kafka's ids are the client.id plus a UUID */

enum membership_step {
    MEMBERSHIP_REST, /* nothing to send until the wake-up time */
    MEMBERSHIP_JOIN, /* JoinGroup, or the heartbeat that joins */
    MEMBERSHIP_SYNC,
    MEMBERSHIP_HEARTBEAT,
    MEMBERSHIP_LEAVE,
};

enum membership_verdict {
    MEMBERSHIP_CONTINUES,
    MEMBERSHIP_SEEKS_COORDINATOR, /* the coordinator has moved or is unreachable */
    MEMBERSHIP_REFUSED,           /* report the error; the member tries again */
    MEMBERSHIP_FAILED,            /* report the error, and stay idle until the next subscribe */
};

/* How the application's assignment changes. */
enum membership_change {
    CHANGE_RELEASE, /* revokes the partitions not in the list, which may be committed first */
    CHANGE_TAKE,    /* the same, and adds the new ones; reported even if there are none */
    CHANGE_LOSE,    /* the partitions not in the list are lost and may have another owner */
};

struct membership_config {
    bool classic;
    bool is_static;
    bool cooperative;              /* classic: all offered assignors are cooperative */
    int64_t heartbeat_interval_us; /* consumer protocol: used until the coordinator sets it */
    int64_t retry_us;              /* the first backoff; it doubles up to retry_us_max */
    int64_t retry_us_max;
    int64_t session_us;
};

struct membership {
    struct membership_config config;
    bool wanted;              /* there is a subscription */
    bool leaving;             /* the application has revoked everything and is leaving */
    bool absent;              /* the application stopped polling; stay out until it polls */
    bool in_flight;           /* a request is in flight */
    bool rejoin;              /* classic: a rebalance is due */
    bool joined;              /* classic: JoinGroup has succeeded, and SyncGroup has not yet */
    bool changed;             /* consumer protocol: the next heartbeat sends all fields */
    bool awaits_rebalance;    /* the request in flight is a join or sync, which may take minutes */
    bool left;                /* the request in flight is a leave */
    char id[MEMBER_ID_BYTES]; /* "" until it has one */
    int32_t generation;       /* or member epoch; -1 (classic) or 0 (consumer) if not a member */
    int64_t heartbeat_at_us;
    int64_t not_before_us;
    unsigned failures;
    pst_err_t fatal; /* the error that has stopped the member until the next subscribe, or 0 */
    bool confirmed;  /* the coordinator has confirmed the membership since membership_check_session */
    int64_t session_ends_us;
    /* Consumer protocol: the coordinator may still count this static member, and would then refuse its join
     * with UNRELEASED_INSTANCE_ID. */
    bool must_leave;
    bool knows_target; /* consumer protocol: the owner sets it if `target` lacks no topic */
    bool announced;    /* consumer protocol: this membership has had an assignment, perhaps an empty one */

    /* The membership under which the application has consumed: the current or the last one. */
    char last_id[MEMBER_ID_BYTES];
    int32_t last_generation; /* -1 if it was never a member */
    unsigned losses;         /* memberships that have ended, for any reason */

    const char *const *topics; /* the subscription; sorted and borrowed */
    size_t topic_count;
    struct partition_list owned;  /* the assignment once the last change is complete */
    struct partition_list before; /* the assignment until then */
    struct partition_list last;   /* the assignment before partitions were revoked for a rebalance */
    struct partition_list target; /* consumer protocol: the coordinator's target assignment */
    enum membership_change change;
    uint64_t change_number; /* of the last change */
    uint64_t change_done;   /* the last change that the application has applied */
};

void membership_init(struct membership *membership, const struct membership_config *config);
void membership_free(struct membership *membership);

/* Sets or replaces the subscription.  `topics` must be sorted and stay valid until the next call. */
void membership_subscribe(struct membership *membership, const char *const *topics, size_t count);
/* Requests a rebalance, for example because the group leader has seen new partitions. */
void membership_request_rebalance(struct membership *membership);

/* Returns the next step, and may start an assignment change.  With MEMBERSHIP_REST, *ret_wake_us is the
 * latest time at which to call again. */
enum membership_step membership_next(struct membership *membership, int64_t now_us, int64_t *ret_wake_us);
/* Records that the step's request was sent.  When it completes, the owner calls exactly one of the result
 * functions below.  A leave replaces any request in flight, whose response must then not be reported. */
void membership_sent(struct membership *membership, enum membership_step step, int64_t now_us);
void membership_joined(struct membership *membership, struct str id, int32_t generation);
/* The coordinator has assigned a member id, with which the member must join again. */
void membership_named(struct membership *membership, struct str id);
/* `assigned` must be sorted.  Takes ownership of its memory. */
void membership_synced(struct membership *membership, struct partition_list *assigned, int64_t now_us);
void membership_alive(struct membership *membership);
/* Handles a ConsumerGroupHeartbeat response.  `target` is NULL if unchanged.  Otherwise it must be sorted,
 * and this takes ownership of its memory. */
void membership_heartbeat_done(struct membership *membership, struct str id, int32_t epoch,
                               int64_t interval_us, struct partition_list *target, int64_t now_us);
/* Updates the target after more of its topic names became known.  `target` must be sorted.  Takes
 * ownership of its memory. */
void membership_retarget(struct membership *membership, struct partition_list *target);
void membership_left(struct membership *membership);
enum membership_verdict membership_refused(struct membership *membership, enum membership_step step,
                                           pst_err_t code, int64_t now_us);

/* Ends the membership after a fatal error.  The response to any request in flight must not be reported. */
void membership_stop(struct membership *membership, pst_err_t code);
/* Call this after each response, and at *ret_wake_us.  Returns false if the coordinator has been silent for a
 * whole session, and may have given the partitions to others.  The member then loses them, and the response
 * to any request in flight must not be reported. */
bool membership_check_session(struct membership *membership, int64_t now_us, int64_t *ret_wake_us);

/* The application has applied change `number`. */
void membership_change_done(struct membership *membership, uint64_t number, int64_t now_us);
bool membership_is_changing(const struct membership *membership);
/* Returns the partitions that the application has now, after the changes that it has applied. */
const struct partition_list *membership_owned(const struct membership *membership);
/* The application has exceeded max.poll.interval.ms (expire), or polls again (return). */
void membership_expire(struct membership *membership);
void membership_return(struct membership *membership);
/* The application has revoked all partitions and leaves the group. */
void membership_leave(struct membership *membership);
/* Returns true if the coordinator counts the consumer as a member, as far as the consumer knows. */
bool membership_is_in(const struct membership *membership);
/* Returns true if there is no membership left to end. */
bool membership_is_out(const struct membership *membership);

#endif
