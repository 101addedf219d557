/* What the caller of a request may use, beside the ways to topics and partitions (call.h, lookup.h).
 * Thread: any. */
#ifndef PENSTOCK_BROKER_REQUEST_CALL_ACCESS_H
#define PENSTOCK_BROKER_REQUEST_CALL_ACCESS_H

#include "broker/request/call.h"

/* As call_authorize, for what is left out of an answer without a word: a no is nothing to be audited. */
bool call_may(const struct call *call, enum acl_operation operation, enum acl_resource resource,
              struct str name);

/* What the row asks for: ACL_NOTHING for a caller who may do `instead` to the cluster.  To be found once for
 * a request, then asked for each topic or group. */
enum acl_operation call_operation(const struct call *call);

/* Whether the caller may have a producer id without a transactional one: whoever may write to some topic may
 * also do it idempotently.  KAFKA_NONE, or the error. */
MUST_CHECK int16_t call_authorize_idempotence(const struct call *call);

/* Brings the topics that the caller may do this to in front of the others; returns how many they are.  The
 * elements begin with the topic's name. */
int32_t call_sort_topics(const struct call *call, enum acl_operation operation, void *topics, int32_t count,
                         size_t element_bytes);

#endif
