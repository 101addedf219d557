/* The member of a share group that stands for one user's HTTP workers on one topic at this broker. It joins
 * with their first receive, sends heartbeats, and leaves when they have stopped. Owner: the HTTP server's
 * thread. */
#ifndef PENSTOCK_BROKER_SERVICES_QUEUE_QUEUE_MEMBER_H
#define PENSTOCK_BROKER_SERVICES_QUEUE_QUEUE_MEMBER_H

#include "broker/core/group/share/share.h"
#include "broker/services/queue/queue_state.h"
#include "protocol/error_codes.h"

#define QUEUE_MEMBERS_MAX 512u
#define MEMBER_IDLE_MS    10000

/* A broker from which the member fetches. */
struct queue_leader {
    struct list link;
    struct queue_member *member;
    int32_t id;
    struct peer_connection *connection; /* for the poll; the peers thread's */
    bool is_polled;                     /* a fetch waits there */
    bool is_poll_cancelled;
    int64_t next_poll_ms;    /* after an error */
    int64_t silent_until_ms; /* it has timed out, and receives skip it until then */
    struct mail closed;
};

struct queue_member {
    struct http_queues *queues;
    struct principal *user; /* a reference; that of the latest receive, since hosts may differ */
    struct str group;       /* any thread, and so are `topic` and `id` */
    struct str topic;
    char id[sizeof HTTP_MEMBER_PREFIX + UUID_TEXT_LENGTH];
    enum kafka_error error; /* why it is not in the group; KAFKA_NONE if it is */
    bool is_refused;        /* the error is final, and a later receive gets a new member */
    int64_t next_heartbeat_ms;

    /* for the receives */
    void (*review)(struct queue_member *member); /* called after each heartbeat, and ten times a second */
    unsigned references;                         /* of receives and polls */
    struct list leaders;                         /* struct queue_leader */
    int32_t first_leader;                        /* the one at which the last receive began */
    struct list waiting;                         /* receives that wait for jobs, oldest first */
    struct list queued;                          /* receives that wait for their turn to fetch */
    unsigned busy_count;                         /* receives that fetch, or have jobs to send */
    int64_t checked_ms;                          /* when the permissions of `waiting` were checked */

    /* private */
    struct list link;
    struct event *tick;
    int64_t used_ms;
    uint32_t held_count;   /* jobs that were not finished at this broker */
    int64_t held_until_ms; /* when their last lock ends */
    int32_t epoch;
    bool is_listed; /* in queues->members */
    struct {
        /* a reference; NULL unless the heartbeat is under way, and owns this struct */
        struct principal *user;
        int32_t epoch; /* in and out */
        int32_t interval_ms;
        bool checks_jobs; /* in: ask the leaders whether any job is running */
        bool found_no_jobs;
        int64_t used_ms; /* the member's, when the heartbeat began */
        enum kafka_error error;
        struct worker_job job;
        struct mail mail;
    } heartbeat;
    struct str key;
    char text[];
};

struct member_name {
    struct principal *user;
    struct str group;
    struct str topic;
};

/* Finds or creates the member, and gets a reference. Returns KAFKA_NONE, QUEUE_NO_MEMORY, or
 * THROTTLING_QUOTA_EXCEEDED if the broker or the user has too many. */
MUST_CHECK enum kafka_error queue_member_get(struct http_queues *queues, const struct member_name *name,
                                             void (*review)(struct queue_member *member),
                                             struct queue_member **ret);
/* Keeps the member in its group while workers have jobs: `count` more of them, or with 0, the same ones for
 * longer. */
void queue_member_hold(struct queue_member *member, uint32_t count, int32_t lock_ms);
/* Notes that workers have finished jobs. Does nothing if there is no such member. */
void queue_member_settle(struct http_queues *queues, const struct member_name *name, uint32_t count);
/* Never frees the member at once. */
void queue_member_unref(struct queue_member *member);
/* Finds or adds a leader, which lives as long as the member. Returns NULL if out of memory. */
struct queue_leader *queue_member_leader(struct queue_member *member, int32_t id);
/* Reviews all members in the loop's next turn. */
void queue_members_wake(struct http_queues *queues);

#endif
