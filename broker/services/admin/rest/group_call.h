/* Runs the operations of protocol/ops/groups for an HTTP call's user. A function that returns false has ended
 * the call. Thread: the handler's. */
#ifndef PENSTOCK_BROKER_SERVICES_ADMIN_REST_GROUP_CALL_H
#define PENSTOCK_BROKER_SERVICES_ADMIN_REST_GROUP_CALL_H

#include "broker/services/http/http_sender.h"
#include "protocol/acl.h"
#include "protocol/ops/groups/state.h"

struct group_call {
    struct http_sender sender;
    struct group_client client; /* its arena lives until the call ends */
};

bool group_call_begin(struct http_call *call, struct group_call *ret);
/* Also requires the operation on the group of the call's path, and prepares that group. */
bool group_call_open(struct http_call *call, enum acl_operation operation, struct group_call *ret,
                     struct group_state *ret_group);
/* Returns a group that is ready for groups_read. `type` may be null. */
struct group_state group_call_target(const struct http_call *call, struct str name, struct str type);
/* Responds with the client's problem, and returns false. `field` may be NULL. */
bool group_call_fail(const struct group_call *groups, const char *field);

#endif
