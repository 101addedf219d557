/* Requests about a group and its members: each finds the group and calls its protocol.
 *
 * Thread: the shard's.  Bodies are the generated structs of the API's request, answers those of its
 * response. */
#ifndef PENSTOCK_BROKER_GROUP_GROUP_REQUESTS_H
#define PENSTOCK_BROKER_GROUP_GROUP_REQUESTS_H

#include "broker/group/core/group.h"

void group_join(struct shard *shard, struct shard_request *request);
void group_sync(struct shard *shard, struct shard_request *request);
void group_heartbeat(struct shard *shard, struct shard_request *request);
void group_leave(struct shard *shard, struct shard_request *request);

/* Bodies: the group's id, a struct str.  Describe answers a describe_groups_response_described_group; delete
 * is done or refused. */
void group_describe(struct shard *shard, struct shard_request *request);
void group_delete(struct shard *shard, struct shard_request *request);
/* struct list_groups_request; answers a list_groups_response with the groups of this shard. */
void group_list(struct shard *shard, struct shard_request *request);

#endif
