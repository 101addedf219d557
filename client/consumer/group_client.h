/* The consumer's group client.  It finds the coordinator, sends the requests that membership.h calls for,
 * keeps commits in order, and passes assignment changes to the application's thread.
 *
 *   group_client.c          the coordinator, timers and assignment changes
 *   group_client_topics.c   the subscription: names, patterns and topic ids
 *   group_client_classic.c  the requests of the classic protocol
 *   group_client_plan.c     the metadata that the group leader needs to assign partitions
 *   group_client_848.c      ConsumerGroupHeartbeat (KIP-848)
 *   commits.c               committing and fetching offsets
 *
 * Thread: the reactor's, except for group_client_new and group_client_free. */
#ifndef PENSTOCK_CLIENT_CONSUMER_GROUP_CLIENT_H
#define PENSTOCK_CLIENT_CONSUMER_GROUP_CLIENT_H

#include "client/assignor/plan.h"
#include "client/consumer/consumer.h"
#include "client/consumer/membership.h"
#include "client/core/coordinator.h"
#include "client/core/offset_messages.h"
#include "client/core/request.h"
#include "common/text/regex.h"

/* A partition of the target assignment in the consumer protocol. */
struct wanted_partition {
    struct uuid topic;
    int32_t partition;
};

struct watched_topic { /* the group leader watches for new partitions and rack changes */
    struct topic *topic;
    int32_t partition_count;
    uint64_t racks;
};

struct group_client {
    struct pst_consumer *consumer;
    struct pst_client *client;
    const char *group_id;
    const char *instance_id; /* NULL for a dynamic member */
    struct membership membership;
    uint64_t published; /* number of the last change passed to the application */
    bool closing;
    bool pumping;
    bool pump_again;

    struct coordinator coordinator;
    bool needs_coordinator;  /* a request is waiting for the coordinator */
    struct channel *channel; /* a separate connection, because JoinGroup can block it for minutes */
    struct node *channel_node;
    struct request *current; /* the membership request in flight */
    struct list in_flight;   /* all requests in flight */
    struct timer timer;
    struct refusals refusals;
    uint64_t polls;    /* the consumer's count, when the reactor last looked */
    int64_t polled_us; /* when the reactor last saw the application poll */

    /* the subscription */
    const char **topics; /* sorted; the names belong to the metadata cache */
    size_t topic_count;
    pst_err_t *topic_errors;    /* the reported error of each topic; NULL if there was none */
    uint64_t checked_responses; /* the count of Metadata responses when they were checked */
    char *pattern;              /* NULL without a pattern */
    struct regex *regex;        /* only in the classic protocol, where the client matches the topics */
    bool pattern_is_new;
    bool listing; /* a Metadata request for all topics is in flight */
    int64_t list_at_us;

    /* classic protocol */
    const struct strategy *offered[STRATEGY_COUNT];
    size_t offered_count;
    const struct strategy *chosen;
    struct plan *plan; /* on the group leader, between JoinGroup and SyncGroup */
    int64_t plan_until_us;
    struct watched_topic *watched;
    size_t watched_count;

    /* consumer protocol */
    struct wanted_partition *wanted;
    size_t wanted_count;
    bool wanted_unknown; /* the names of some of its topics are not known yet */

    struct list commits;               /* struct pending_commit */
    unsigned last_commits;             /* those with is_last; no partition changes its owner meanwhile */
    uint64_t applied_change;           /* a change that waits only for them; 0 if there is none */
    struct offset_fetch *offset_fetch; /* the OffsetFetch request in flight */
    int64_t auto_commit_at_us;         /* 0 until the first interval starts */
    int64_t recommit_at_us;            /* when to commit even without progress */
};

/* Sets *ret to NULL if group.id is not set.  Can fail with PST_ERR_INVALID_CONFIG or PST_ERR_NO_MEMORY. */
pst_err_t group_client_new(struct pst_consumer *consumer, struct group_client **ret, struct pst_error *error);
/* Call group_client_detach first. */
void group_client_free(struct group_client *group);
/* Cancels all requests.  Pending commits fail with PST_ERR_CLOSED. */
void group_client_detach(struct group_client *group);

/* Does all work that is due.  Cheap if there is none. */
void group_client_pump(struct group_client *group);
/* Reports an error of the group.  A fatal one ends the membership. */
void group_client_report(struct group_client *group, pst_err_t code, struct str message);
/* Forgets the coordinator after it has moved or become unreachable. */
void group_client_lose_coordinator(struct group_client *group);
/* Returns the member id and generation to send with commits.  A former member still sends its old ones, so
 * that the coordinator rejects the commit.  Without them it could commit partitions that other members now
 * own. */
struct group_identity group_client_identity(const struct group_client *group, bool is_member);

/* ---- group_client_topics.c ---- */

/* A subscription to either topic names (which are copied) or a pattern.  The other field is NULL. */
struct subscribe_args {
    struct group_client *group;
    const char *const *topics;
    size_t count;
    const char *pattern;
    pst_err_t code; /* the result */
    char text[PST_ERROR_TEXT_BYTES];
};
void group_client_subscribe(void *args);
void group_client_unsubscribe(void *group);
void group_client_forget_pattern(struct group_client *group);
/* Reacts to changes of the subscribed topics.  Returns the time of the next check. */
int64_t group_client_watch_topics(struct group_client *group, int64_t now_us);
/* Translates the target assignment to topic names, as far as they are known.  Returns false if memory runs
 * out. */
bool group_client_resolve(struct group_client *group, struct partition_list *ret);

/* ---- group_client_classic.c, group_client_848.c ---- */

void group_client_join(struct group_client *group);
/* Returns false if the group leader is still waiting for the partition counts of the group's topics. */
bool group_client_sync(struct group_client *group);
void group_client_heartbeat(struct group_client *group);
void group_client_leave(struct group_client *group);
/* Gets the metadata of the plan's topics.  Returns false if some of it has not arrived yet. */
bool group_client_complete_plan(struct group_client *group);
/* Sends any step of the consumer protocol. */
void group_client_heartbeat_848(struct group_client *group, enum membership_step step);

/* A membership request.  At most one is in flight. */
struct member_request {
    struct request request;
    struct group_client *group;
    enum membership_step step;
    bool whole; /* consumer protocol: send all fields, not only the changed ones */
    void (*take)(struct member_request *request, const void *response);
};
/* Sends the step's request.  `spec` gives the versions, the schemas and `fill`.  `take` gets the response;
 * connection errors are handled here. */
void group_client_send(struct group_client *group, enum membership_step step, const struct request *spec,
                       void (*take)(struct member_request *request, const void *response),
                       int64_t timeout_ms);
/* Handles an error response.  Pass the broker's message, or a null string. */
void group_client_refused(struct group_client *group, enum membership_step step, pst_err_t code,
                          struct str broker_message);

/* ---- commits.c ---- */

struct pending_commit {
    struct list link;
    struct pst_commit *commits; /* one allocation that includes their strings */
    size_t count;
    bool once;          /* is not retried */
    bool waited_for;    /* the application waits for the commit and frees it */
    bool is_periodic;   /* the next one makes up for it */
    bool is_new;        /* as in struct consumer_progress */
    bool emits_failure; /* as an event */
    bool is_last;       /* of partitions that are given up, and nothing waits for it */
    bool is_of_member;  /* even if the application has assigned partitions itself since */
    bool omits_seek;    /* it lacks a partition whose position after a seek was not known yet */
    bool in_flight;
    _Atomic bool settled;
    int64_t deadline_us;
    int64_t not_before_us;
    unsigned failures;
    unsigned losses; /* membership.losses when the application made the commit */
    pst_err_t code;
    pst_commit_fn on_commit;
    void *arg;
};

/* Copies the commits and their strings.  Returns NULL if memory runs out. */
struct pending_commit *pending_commit_new(const struct pst_commit *commits, size_t count);
/* Any thread.  The same for what consumer_list_progress lists. */
struct pending_commit *pending_commit_of_progress(struct pst_consumer *consumer);
void pending_commit_free(struct pending_commit *pending);
/* Queues the automatic commit if it is due.  Returns the time of the next one. */
int64_t group_client_auto_commit(struct group_client *group, int64_t now_us);
/* Sends the commits that are due.  Returns the time of the next check. */
int64_t group_client_pump_commits(struct group_client *group, int64_t now_us);
/* Fails the commits that are not in flight, or all of them if the group client is closing. */
void group_client_settle_commits(struct group_client *group, pst_err_t code, const char *text);
/* Fetches the committed offsets of the partitions that start there.  Returns the time of the next check. */
int64_t group_client_fetch_offsets(struct group_client *group, int64_t now_us);
void group_client_cancel_offset_fetch(struct group_client *group);

#endif
