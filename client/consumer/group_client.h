/* A consumer's side of its group: finds the coordinator, does what membership.h says is to be done, keeps
 * commits in order, and passes every change of the assignment on to the application's thread.
 *
 *   group_client.c          coordinator, timing, changes
 *   group_client_topics.c   what is subscribed to: names, patterns, topic ids
 *   group_client_classic.c  requests of the classic protocol
 *   group_client_plan.c     what its leader must know to divide the partitions
 *   group_client_848.c      the one request of the consumer protocol (KIP-848)
 *   commits.c            offsets: committing them, and asking where to begin
 *
 * Thread: the reactor's, except enrolment_new and enrolment_free. */
#ifndef PENSTOCK_CLIENT_CONSUMER_GROUP_CLIENT_H
#define PENSTOCK_CLIENT_CONSUMER_GROUP_CLIENT_H

#include "client/assignor/plan.h"
#include "client/consumer/consumer.h"
#include "client/consumer/membership.h"
#include "client/core/coordinator.h"
#include "client/core/offset_messages.h"
#include "client/core/request.h"
#include "common/text/regex.h"

/* A partition as the coordinator names it under the consumer protocol. */
struct wanted_partition {
    struct uuid topic;
    int32_t partition;
};

struct watched_topic { /* the leader's, to see it grow or move */
    struct topic *topic;
    int32_t partition_count;
    uint64_t racks;
};

struct enrolment {
    struct pst_consumer *consumer;
    struct pst_client *client;
    const char *group_id;
    const char *instance_id; /* NULL: a dynamic member */
    struct membership membership;
    uint64_t published; /* number of the last change the application was told of */
    bool closing;
    bool pumping;
    bool pump_again;

    struct coordinator coordinator;
    bool needs_coordinator;  /* something waits for it */
    struct channel *channel; /* to it; joining may keep a connection busy for minutes */
    struct node *channel_node;
    struct request *current; /* of the membership */
    struct list under_way;   /* every request */
    struct timer timer;

    /* the subscription */
    const char **topics; /* sorted; names of the cluster's topics */
    size_t topic_count;
    char *pattern;       /* NULL: none */
    struct regex *regex; /* classic: we look for the topics ourselves */
    bool pattern_is_new;
    bool listing; /* all topics are being asked for */
    int64_t list_at_us;

    /* classic */
    const struct strategy *offered[STRATEGY_COUNT];
    size_t offered_count;
    const struct strategy *chosen;
    struct plan *plan; /* as the leader, between join and sync */
    int64_t plan_until_us;
    struct watched_topic *watched;
    size_t watched_count;

    /* consumer protocol */
    struct wanted_partition *wanted;
    size_t wanted_count;
    bool wanted_unknown; /* some topics of it have no name yet */

    struct list commits;   /* struct committing */
    struct recall *recall; /* the one question for offsets under way */
};

/* NULL group.id: *ret is NULL.  PST_ERR_INVALID_CONFIG, PST_ERR_NO_MEMORY. */
pst_err_t enrolment_new(struct pst_consumer *consumer, struct enrolment **ret, struct pst_error *error);
/* After enrolment_detach. */
void enrolment_free(struct enrolment *enrolment);
/* No more requests; commits still waiting end with PST_ERR_CLOSED. */
void enrolment_detach(struct enrolment *enrolment);

/* Does what is due.  Cheap when nothing is. */
void enrolment_pump(struct enrolment *enrolment);
/* The broker that was asked is not the coordinator, or cannot be reached. */
void enrolment_lose_coordinator(struct enrolment *enrolment);
/* The consumer leaves the group because of an error, which poll returns. */
void enrolment_fail(struct enrolment *enrolment, pst_err_t code, const char *text);
/* The member id and generation to send with commits.  A former member still sends its old ones, so that the
 * coordinator refuses it: without any, it could commit for partitions that others own by now. */
struct group_identity enrolment_identity(const struct enrolment *enrolment);

/* ---- group_client_topics.c ---- */

/* Names (copied) or a pattern, one of them NULL. */
struct subscribing {
    struct enrolment *enrolment;
    const char *const *topics;
    size_t count;
    const char *pattern;
    pst_err_t code; /* out */
    char text[PST_ERROR_TEXT_BYTES];
};
void enrolment_subscribe(void *subscribing);
void enrolment_unsubscribe(void *enrolment);
void enrolment_forget_pattern(struct enrolment *enrolment);
/* Whether the cluster's topics have changed in a way that matters; returns when to look again. */
int64_t enrolment_watch_topics(struct enrolment *enrolment, int64_t now_us);
/* What the coordinator wants, as far as the topics' names are known.  False: out of memory. */
bool enrolment_resolve(struct enrolment *enrolment, struct partition_list *ret);

/* ---- group_client_classic.c, group_client_848.c ---- */

void enrolment_join(struct enrolment *enrolment);
/* False: the partition counts of the group's topics are still being asked for. */
bool enrolment_sync(struct enrolment *enrolment);
void enrolment_heartbeat(struct enrolment *enrolment);
void enrolment_leave(struct enrolment *enrolment);
/* Asks the cluster for the topics of the plan.  False: some are not known yet. */
bool enrolment_complete_plan(struct enrolment *enrolment);
/* Every step of the consumer protocol. */
void enrolment_heartbeat_848(struct enrolment *enrolment, enum membership_step step);

/* The one request about the membership that may be under way. */
struct member_request {
    struct request request;
    struct enrolment *enrolment;
    enum membership_step step;
    bool whole; /* consumer protocol: tells everything */
    void (*take)(struct member_request *request, const void *response);
};
/* Sends the step's request.  spec: versions, schemas and fill.  `take` gets the answer; errors of the
 * connection are handled here. */
void enrolment_send(struct enrolment *enrolment, enum membership_step step, const struct request *spec,
                    void (*take)(struct member_request *request, const void *response), int64_t timeout_ms);
/* Call it when the answer is an error.  words: the broker's message, or null. */
void enrolment_refused(struct enrolment *enrolment, enum membership_step step, pst_err_t code,
                       struct str words);

/* ---- commits.c ---- */

struct committing {
    struct list link;
    struct pst_commit *commits; /* one block with their texts */
    size_t count;
    bool once;       /* is not tried again */
    bool waited_for; /* by the application, which frees it */
    bool under_way;
    _Atomic bool settled;
    int64_t deadline_us;
    int64_t not_before_us;
    unsigned failures;
    unsigned losses; /* the membership's, when the application asked for it */
    pst_err_t code;
    pst_commit_fn on_commit;
    void *arg;
};

/* Copies everything.  NULL: out of memory. */
struct committing *committing_new(const struct pst_commit *commits, size_t count);
void committing_free(struct committing *committing);
/* Sends what is due; returns when to look again. */
int64_t enrolment_pump_commits(struct enrolment *enrolment, int64_t now_us);
void enrolment_settle_commits(struct enrolment *enrolment);
/* Asks for the committed offsets of partitions that are to begin there; returns when to look again. */
int64_t enrolment_recall(struct enrolment *enrolment, int64_t now_us);
void enrolment_forget_recall(struct enrolment *enrolment);

#endif
