/* Moves a consumer or streams group past the record at which it is stuck. Errors and threads are as in
 * client.h. */
#ifndef PENSTOCK_PROTOCOL_OPS_GROUPS_SKIP_H
#define PENSTOCK_PROTOCOL_OPS_GROUPS_SKIP_H

#include "protocol/ops/groups/plan.h"
#include "protocol/record_batch.h"

#define SKIP_WATCH_S 6 /* most clients commit every five seconds */

struct skip_request {
    struct str topic;  /* null: any */
    int32_t partition; /* or ALL_PARTITIONS; needs the topic */
    int64_t offset;    /* of the record, or -1; needs the partition */
    struct str digest; /* unless null, the plan must be the earlier one that had this digest */
};

/* Its data lives in the client's arena. */
struct skip_plan {
    struct offset_change change; /* to the offset after the record */
    struct record record;
    struct record_batch_info batch;
    bool is_aborted;
    bool follows_skip; /* the group has committed nothing here since the last skip */
    struct str digest; /* names the record */
    bool is_outdated;  /* the reason for a failure: the group is not, or no longer, at the named record */
};

/* Finds the group's next record, and changes nothing. It fails with INVALID_REQUEST, and names the choices,
 * unless the request fits exactly one record. The group's first three fields must be set. */
MUST_CHECK bool group_plan_skip(struct group_client *client, struct group_state *group,
                                const struct skip_request *request, struct skip_plan *ret);
/* For a plan whose record the user has not named. Fails if the group has not committed since the last skip,
 * or if it moves within SKIP_WATCH_S. So a repeated command does not skip a second record. */
MUST_CHECK bool group_check_stuck(struct group_client *client, struct group_state *group,
                                  struct skip_plan *plan);
/* Removes the members and commits, in one step of the coordinator. */
MUST_CHECK bool group_skip(struct group_client *client, struct group_state *group, struct skip_plan *plan);

#endif
