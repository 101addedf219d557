/* Moves a consumer or streams group past the record at which it is stuck. Errors and threads are as in
 * client.h. */
#ifndef PENSTOCK_PROTOCOL_OPS_GROUPS_SKIP_H
#define PENSTOCK_PROTOCOL_OPS_GROUPS_SKIP_H

#include "protocol/ops/groups/plan.h"
#include "protocol/record_batch.h"

struct skip_request {
    struct str topic;  /* null: any */
    int32_t partition; /* or ALL_PARTITIONS; needs the topic */
    int64_t offset;    /* of the record; needs the partition; -1: the group's first uncommitted one */
    struct str digest; /* unless null, the plan must be the earlier one that had this digest */
};

/* Its data lives in the client's arena. */
struct skip_plan {
    struct offset_change change; /* to the offset after the record */
    struct record record;
    struct record_batch_info batch;
    bool is_aborted;
    int64_t first_offset; /* if it is below the record's, the group passes the records from here on too */
    struct str digest;    /* names the record and the group's position */
    bool is_outdated;     /* the reason for a failure: the group has moved, or is past the named record */
};

/* Finds the record, and changes nothing. It fails with INVALID_REQUEST, and names the choices, unless the
 * request fits exactly one record. The group's first three fields must be set.
 *
 * Consumers commit only now and then, so the first uncommitted record is often healthy. Offer a person the
 * skip only of a record whose offset they have named. */
MUST_CHECK bool group_plan_skip(struct group_client *client, struct group_state *group,
                                const struct skip_request *request, struct skip_plan *ret);
/* Removes the members and commits, in one step of the coordinator. */
MUST_CHECK bool group_skip(struct group_client *client, struct group_state *group, struct skip_plan *plan);

#endif
