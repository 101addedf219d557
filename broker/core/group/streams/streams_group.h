/* The state of a streams group: its topology, its members and their tasks. This module has only the data.
 *
 * A member holds the tasks in `assigned` and in `revoking`. At most one member holds a task as active, and at
 * most one member of a process holds it at all, because they share a state directory.
 *
 * A function that runs out of memory fails the shard (shard_fail). Thread: the shard's. */
#ifndef PENSTOCK_BROKER_CORE_GROUP_STREAMS_STREAMS_GROUP_H
#define PENSTOCK_BROKER_CORE_GROUP_STREAMS_STREAMS_GROUP_H

#include "broker/core/group/core/membership.h"
#include "broker/core/group/streams/member_details.h"
#include "broker/core/group/streams/streams_memory.h"
#include "broker/core/group/streams/task_offsets.h"
#include "broker/core/group/streams/task_set.h"
#include "broker/core/group/streams/topology.h"

#define STREAMS_EPOCH_LEFT_STATIC (-2) /* the member has stopped, and its tasks wait for its successor */
#define STREAMS_EPOCH_LEFT        (-1)
#define STREAMS_EPOCH_JOIN        0
#define STREAMS_EPOCH_FIRST       1 /* of a new group, and of its empty assignment */

enum task_role { TASK_ACTIVE, TASK_STANDBY, TASK_ROLES };

struct member_tasks {
    struct task_set of[TASK_ROLES];
};

/* How far a member has applied the changelogs of its tasks, and where these end. */
enum offsets_kind { OFFSETS_APPLIED, OFFSETS_END, OFFSETS_KINDS };

/* The values are those in the record. */
enum streams_state {
    STREAMS_STABLE = 1,
    STREAMS_UNREVOKED = 2,  /* must give up tasks before it reaches the next epoch */
    STREAMS_UNRELEASED = 3, /* waits for tasks that are still held */
};

struct streams_member {
    struct streams_group *streams;
    struct list link; /* in the group's list, in join order */
    struct str id;
    member_details *details;

    int32_t epoch;
    int32_t previous_epoch;
    enum streams_state state;
    struct member_tasks assigned; /* only active tasks have epochs */
    struct member_tasks revoking;
    struct member_tasks target;
    bool needs_endpoints; /* whatever endpoint epoch it sends, which may be from before the load */
    bool has_described;   /* it has sent the topology's description since it joined, and since the load */
    struct task_offsets offsets[OFFSETS_KINDS];

    struct shard_timer session;
    struct shard_timer rebalance; /* deadline to give up `revoking` */

    /* private */
    struct task_holder *held;
    size_t held_count;
    size_t counted_bytes;
};

struct streams_group {
    struct group *group;
    struct group_epochs epochs;
    struct topology *topology; /* NULL only if the log lacks its record */
    /* what the group epoch stands for, besides the members and the topics */
    int32_t validated_epoch;  /* the topology's epoch if it was ready, else -1 */
    int32_t standby_replicas; /* -1: unknown */
    struct str required_tags; /* streams.rack.aware.assignment.tags, joined by commas; null: none */
    /* Kafka notes in these which description its plug-in holds or has refused. They are only written back. */
    int32_t plugin_stored_epoch;
    int32_t plugin_failed_epoch;

    struct list members;
    uint32_t member_count;
    size_t target_task_count; /* of the latest assignment, including members that have left since */

    /* in memory only, as in Kafka */
    struct shard_timer initial_delay;
    struct str shutdown_by; /* the member that has asked all to stop; null: none */
    int32_t endpoint_epoch;
    struct str description;       /* of the topology, encoded; null: none */
    struct streams_charge charge; /* of the group and its members */

    /* private */
    struct hashmap *by_id;
    struct hashmap *by_instance;
    struct task_holder **holders; /* a list for each task number; NULL until it is needed */
    size_t counted_bytes;
};

#define STREAMS_MEMBER(at) CONTAINER_OF(at, struct streams_member, link)

/* Returns NULL if the shard has failed. The caller initializes the timer. */
struct streams_group *streams_group_new(struct shard *shard, struct group *group);
void streams_group_free(struct shard *shard, struct streams_group *streams);
/* Takes over the topology, which may be NULL. */
void streams_group_set_topology(struct streams_group *streams, struct topology *topology);
/* Stores a copy in `field`, which is the group's description or its required tags. */
void streams_group_set_text(struct shard *shard, struct streams_group *streams, struct str *field,
                            struct str value);
/* Configures the topology for shard->image, unless that has been done. */
void streams_group_configure(const struct shard *shard, struct streams_group *streams);

/* Both return NULL if there is no such member. */
struct streams_member *streams_member_find(const struct streams_group *streams, struct str id);
struct streams_member *streams_member_find_static(const struct streams_group *streams,
                                                  struct str instance_id);
/* Adds a blank member, whose timers the caller initializes. Returns NULL if the shard has failed. */
struct streams_member *streams_member_add(struct shard *shard, struct streams_group *streams, struct str id);
/* Frees the member, releasing its tasks and stopping its timers. */
void streams_member_remove(struct shard *shard, struct streams_member *member);

/* No other member may have the id. */
void streams_member_rename(struct shard *shard, struct streams_member *member, struct str id);

/* These store copies. The arguments may borrow from what they replace. */
void streams_member_set_details(struct shard *shard, struct streams_member *member,
                                const member_details *details);
void streams_member_set_offsets(struct streams_member *member, enum offsets_kind kind,
                                const struct task_offsets *offsets);
void streams_member_set_target(struct shard *shard, struct streams_member *member,
                               const struct member_tasks *target);
void streams_member_set_tasks(struct shard *shard, struct streams_member *member,
                              const struct member_tasks *assigned, const struct member_tasks *revoking);

/* Returns true if the topology has the task, and none of its holders keeps the member from taking it. */
bool streams_member_may_take(struct shard *shard, const struct streams_member *member,
                             const struct streams_task *task, enum task_role role);

/* Ignores epochs. */
bool member_tasks_same(const struct member_tasks *a, const struct member_tasks *b);
size_t member_tasks_count(const struct member_tasks *tasks);

/* Returns the memory for the tasks of a member that has reached this target. */
size_t streams_target_bytes(const struct member_tasks *target);

#endif
