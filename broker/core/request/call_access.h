/* Authorization checks other than the topic and partition lookups of call.h and lookup.h.
 *
 * Thread: any. */
#ifndef PENSTOCK_BROKER_CORE_REQUEST_CALL_ACCESS_H
#define PENSTOCK_BROKER_CORE_REQUEST_CALL_ACCESS_H

#include "broker/core/request/call.h"
#include "protocol/error_codes.h"

/* Like call_authorize, for resources that a response silently omits. A denial is not audited. */
bool call_may(const struct call *call, enum acl_operation operation, enum acl_resource resource,
              struct str name);

/* Returns true if the row has API_AUDITED, and the log cannot take its lines now. */
bool call_cannot_be_audited(const struct call *call);

/* Returns the operation that the row requires, or ACL_NOTHING if the principal has the row's `instead` on
 * the cluster. Call it once per request, then check the result against each topic or group. */
enum acl_operation call_operation(const struct call *call);

/* Checks that the principal may get a producer id without a transactional id. Write access to any topic is
 * enough. Returns KAFKA_NONE or the authorization error. */
MUST_CHECK enum kafka_error call_authorize_idempotence(const struct call *call);

/* Moves the topics on which the operation is allowed to the front of the array and returns their number.
 * Each element must start with the topic's name. A null name stands for an unknown topic id; it is neither
 * allowed nor audited. */
int32_t call_sort_topics(const struct call *call, enum acl_operation operation, void *topics, int32_t count,
                         size_t element_bytes);

/* Returns true if this broker has not heard from a controller for STALE_ACLS_MS, or if its control thread is
 * behind. It may have missed a change of the ACLs. It must then not use its own permissions at other brokers
 * on behalf of a user. */
bool acls_may_be_stale(const struct api_env *api);
/* Returns true if the control thread of this member of a cluster is behind. The broker has then asked to be
 * fenced, and learns neither of new leaders nor of withdrawn permissions. It would give outdated offsets and
 * leaders, and acknowledge records that it truncates later. */
bool must_send_clients_away(const struct api_env *api);

#endif
