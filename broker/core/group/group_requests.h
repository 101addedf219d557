/* Requests about a group and its members. Each finds the group and calls its protocol.
 *
 * Thread: the shard's. Bodies and responses are the API's generated structs. */
#ifndef PENSTOCK_BROKER_CORE_GROUP_GROUP_REQUESTS_H
#define PENSTOCK_BROKER_CORE_GROUP_GROUP_REQUESTS_H

#include "broker/core/group/core/group.h"

void group_join(struct shard *shard, struct shard_request *request);
void group_sync(struct shard *shard, struct shard_request *request);
void group_heartbeat(struct shard *shard, struct shard_request *request);
void group_leave(struct shard *shard, struct shard_request *request);

/* Body: the group's id, a struct str. group_describe responds with a
 * describe_groups_response_described_group; group_delete ends with success or an error code, except that
 * it responds with the id if the caller must delete the group with a SHARE_CHANGE_DELETE_GROUP.
 * POLICY_VIOLATION means that the group stays, because it has the progress of a queue's redrives. */
void group_describe(struct shard *shard, struct shard_request *request);
void group_delete(struct shard *shard, struct shard_request *request);
/* Body: struct list_groups_request. Responds with a list_groups_response that has this shard's groups. */
void group_list(struct shard *shard, struct shard_request *request);

#endif
