/* The features that enable share groups and streams groups at level 1. A standalone broker serves both kinds
 * of group at any level. Thread: the one that runs the call. */
#ifndef PENSTOCK_BROKER_CORE_API_GROUP_GROUP_FEATURE_H
#define PENSTOCK_BROKER_CORE_API_GROUP_GROUP_FEATURE_H

#include "broker/core/request/call.h"

#define SHARE_FEATURE   "share.version"
#define STREAMS_FEATURE "streams.version"

/* Returns KAFKA_NONE, or UNSUPPORTED_VERSION if the feature is at level 0 in a cluster. */
enum kafka_error call_check_feature(struct call *call, const char *feature);
/* Runs `next` on any thread. A standalone broker first finalizes the feature if it has not yet, so that Kafka
 * serves the groups after it takes over the directory. Until then older releases of Kafka can open it.
 * A directory of Kafka 3 keeps its levels, so that it can go back to that release. Overwrites call->state. */
void call_with_feature(struct call *call, const char *feature, api_handler next);

#endif
