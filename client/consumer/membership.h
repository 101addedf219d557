/* What a consumer has to do to be, and stay, a member of its group, under either protocol.
 *
 * Pure: no I/O, no clock, no locks.  The owner asks membership_next what to send, says what came of it, and
 * carries every change of the assignment to the application, which may take its time: the member goes on
 * sending heartbeats meanwhile, but joins, and takes the next change, only when the last one is complete.
 *
 *   classic: JoinGroup -> SyncGroup -> heartbeats; a rebalance begins again at JoinGroup.  An eager member
 *     gives up everything before it, a cooperative one only what it was not given again, and then joins once
 *     more so that others can have it.
 *   consumer (KIP-848): heartbeats only; the first, with epoch 0, joins.  A change is done when a heartbeat
 *     has told what is owned now. */
#ifndef PENSTOCK_CLIENT_CONSUMER_MEMBERSHIP_H
#define PENSTOCK_CLIENT_CONSUMER_MEMBERSHIP_H

#include "client/core/partition_list.h"
#include "common/str.h"

#define MEMBER_ID_BYTES 512 /* with its NUL; Kafka's are client.id and a uuid */

enum membership_step {
    MEMBERSHIP_REST, /* nothing, until wake_us */
    MEMBERSHIP_JOIN, /* JoinGroup, or the heartbeat that joins */
    MEMBERSHIP_SYNC,
    MEMBERSHIP_HEARTBEAT,
    MEMBERSHIP_LEAVE,
};

enum membership_verdict {
    MEMBERSHIP_GOES_ON,
    MEMBERSHIP_SEEKS_COORDINATOR, /* the one asked is not it */
    MEMBERSHIP_FAILED,            /* told to the application; nothing more until it subscribes anew */
};

/* How the partitions of the application change. */
enum membership_change {
    CHANGE_RELEASE, /* gives up what is not in the list, and may commit it before */
    CHANGE_TAKE,    /* the same, and gets what is new; told even if there is nothing new */
    CHANGE_LOSE,    /* has lost what is not in the list: somebody else may own it already */
};

struct membership_config {
    bool classic;
    bool cooperative;              /* classic: every strategy offered is */
    int64_t heartbeat_interval_us; /* consumer protocol: until the coordinator says */
    int64_t retry_us;              /* first pause; it doubles up to retry_us_max */
    int64_t retry_us_max;
};

struct membership {
    struct membership_config config;
    bool wanted;              /* there is a subscription */
    bool leaving;             /* the application has given up everything, and wants no more */
    bool absent;              /* the application does not poll: out until it does */
    bool asking;              /* a request is under way */
    bool rejoin;              /* classic: a rebalance is due */
    bool joined;              /* classic: JoinGroup is answered, SyncGroup is not */
    bool changed;             /* consumer protocol: the next heartbeat tells everything */
    bool left;                /* the request under way is a leave */
    char id[MEMBER_ID_BYTES]; /* "": none yet */
    int32_t generation;       /* or member epoch; -1 and 0: not a member */
    int64_t heartbeat_at_us;
    int64_t not_before_us;
    unsigned failures;

    /* The membership under which the application has read: the present one or the last. */
    char last_id[MEMBER_ID_BYTES];
    int32_t last_generation; /* -1: it was never a member */
    unsigned losses;         /* memberships that are over, for whatever reason */

    const char *const *topics; /* subscribed to, sorted; borrowed */
    size_t topic_count;
    struct partition_list owned;  /* what the application has when the last change is through */
    struct partition_list before; /* what it has until then */
    struct partition_list last;   /* what it had before it gave up everything for a rebalance */
    struct partition_list target; /* consumer protocol: what the coordinator wants it to have */
    enum membership_change change;
    uint64_t change_number; /* of the last change */
    uint64_t change_done;   /* the last one carried out */
};

void membership_init(struct membership *membership, const struct membership_config *config);
void membership_free(struct membership *membership);

/* The application subscribes, or to something else.  topics: sorted, stay good until the next call. */
void membership_subscribe(struct membership *membership, const char *const *topics, size_t count);
/* Something that all members must agree on has changed: the leader saw new partitions. */
void membership_ask_rebalance(struct membership *membership);

/* What to do now; *ret_wake_us: when to ask again at the latest.  May begin a change. */
enum membership_step membership_next(struct membership *membership, int64_t now_us, int64_t *ret_wake_us);
/* The step's request is on its way: exactly one of the following is called when it ends.  A leave replaces
 * any request under way, whose answer must not be reported. */
void membership_sent(struct membership *membership, enum membership_step step, int64_t now_us);
void membership_joined(struct membership *membership, struct str id, int32_t generation);
/* The coordinator has given it an id, with which it must join again. */
void membership_named(struct membership *membership, struct str id);
/* assigned: sorted; its memory is taken over. */
void membership_synced(struct membership *membership, struct partition_list *assigned, int64_t now_us);
void membership_alive(struct membership *membership);
/* The answer to a heartbeat of the consumer protocol.  target NULL: as before; else taken over, sorted. */
void membership_told(struct membership *membership, struct str id, int32_t epoch, int64_t interval_us,
                     struct partition_list *target, int64_t now_us);
/* The same target, now that the names of more of its topics are known.  Taken over, sorted. */
void membership_retarget(struct membership *membership, struct partition_list *target);
void membership_left(struct membership *membership);
enum membership_verdict membership_refused(struct membership *membership, enum membership_step step,
                                           pst_err_t code, int64_t now_us);

/* The application has carried out change `number`. */
void membership_change_done(struct membership *membership, uint64_t number, int64_t now_us);
bool membership_is_changing(const struct membership *membership);
/* The partitions that the application has now, after the changes it has carried out. */
const struct partition_list *membership_owned(const struct membership *membership);
/* The application has not polled for too long (expire), and polls again (return). */
void membership_expire(struct membership *membership);
void membership_return(struct membership *membership);
/* The application has given up everything and does not need the group any more. */
void membership_leave(struct membership *membership);
/* The coordinator counts it among the members, as far as we know. */
bool membership_is_in(const struct membership *membership);
/* Nothing is left to be told to the coordinator. */
bool membership_is_out(const struct membership *membership);

#endif
