/* What the files that implement streams.h share. They allocate in shard->scratch, which the request or the
 * timer clears. Thread: the shard's. */
#ifndef PENSTOCK_BROKER_CORE_GROUP_STREAMS_STREAMS_INTERNAL_H
#define PENSTOCK_BROKER_CORE_GROUP_STREAMS_STREAMS_INTERNAL_H

#include "broker/core/group/streams/streams.h"
#include "broker/core/group/streams/streams_group.h"

#define STREAMS_MEMORY_TEXT                                                                                  \
    "the coordinator has no more memory for this streams group: make it smaller, delete unused ones, or "    \
    "give the broker more memory"

/* ---- streams.c ---- */

/* Returns NULL if the group does not exist or has another type. */
struct streams_group *streams_group_find(const struct shard *shard, struct str id);
/* Returns the group as a streams group, creating it or removing the members of another protocol. Writes
 * nothing. Returns NULL if the shard has failed. */
struct streams_group *streams_group_get(struct shard *shard, struct str id);
/* Returns NULL if the group has no settings of its own. */
const struct metadata_configs *streams_own_settings(const struct shard *shard,
                                                    const struct streams_group *streams);
int32_t streams_setting(const struct shard *shard, const struct streams_group *streams, enum config_id which);
/* Returns the member, adding it without a session if it is new, or NULL if the shard has failed. */
struct streams_member *streams_member_get(struct shard *shard, struct streams_group *streams, struct str id);
void streams_start_session(struct shard *shard, struct streams_member *member);
/* Removes the member and its records, and bumps the group epoch. */
void streams_expel(struct shard *shard, struct streams_member *member);

/* ---- streams_static.c ---- */

/* Keeps the member and its assigned tasks for a successor, without a new group epoch. */
void streams_leave_for_restart(struct shard *shard, struct streams_member *member);
/* Turns a member that has left for a restart into its successor, which has this id and these details. */
void streams_take_over(struct shard *shard, struct streams_member *member, struct str id,
                       const member_details *details);
/* Returns false if all members have left for a restart. */
bool streams_has_running_member(const struct streams_group *streams);

/* ---- streams_description.c ---- */

/* Adds the topology's description and its status, in the request's arena. Returns false if the request's
 * principal may not see it. */
MUST_CHECK bool streams_add_description(const struct shard_request *request,
                                        const struct streams_group *streams,
                                        struct streams_group_describe_response_described_group *to);

/* ---- streams_assign.c; the group must have a topology ---- */

/* Bumps the group epoch if `changed` is true, or the topics or the assignor's settings have changed. */
void streams_update_epoch(struct shard *shard, struct streams_group *streams, bool changed);
/* Computes the target assignment if it is behind the group epoch. Returns NULL, or a static text that says
 * why the assignment is delayed. */
const char *streams_assign(struct shard *shard, struct streams_group *streams);

/* ---- streams_reconcile.c ---- */

/* Moves the member one step towards its target, and writes its state if that changes. `owned` is the tasks
 * that it reports, or NULL if it reports nothing. Returns true if its assignment has changed. */
bool streams_reconcile(struct shard *shard, struct streams_member *member, const struct member_tasks *owned);

/* ---- streams_describe.c ---- */

/* Lists the input partitions of each member that has an endpoint. Returns false if the arena is exhausted. */
MUST_CHECK bool streams_list_endpoints(const struct streams_group *streams, struct arena *arena,
                                       struct streams_group_heartbeat_response *response);
/* See list_assigned of struct group_protocol. */
void streams_list_assigned(const struct group *group, const struct metadata_image *image, struct arena *arena,
                           struct buf *to);

/* ---- streams_records.c ---- */

/* Each of these writes one record from the state in memory. */
void streams_write_group(struct shard *shard, const struct streams_group *streams);
void streams_write_topology(struct shard *shard, const struct streams_group *streams);
void streams_write_assignment(struct shard *shard, const struct streams_group *streams);
void streams_write_member(struct shard *shard, const struct streams_member *member);
void streams_write_target(struct shard *shard, const struct streams_member *member);
void streams_write_current(struct shard *shard, const struct streams_member *member);
void streams_write_member_tombstones(struct shard *shard, const struct streams_member *member);
/* The group must have no members. */
void streams_write_tombstones(struct shard *shard, struct group *group);

#endif
