/* Topic settings that Kafka 3 accepted and Kafka 4 rejects.
 *
 * MirrorMaker copies a topic's settings. If one is rejected, its producer creates the topic with the
 * defaults, and a compacted topic silently gets a retention of seven days. So the broker rewrites such
 * requests before it serves or forwards them. */
#ifndef PENSTOCK_BROKER_CORE_API_KAFKA3_CONFIGS_H
#define PENSTOCK_BROKER_CORE_API_KAFKA3_CONFIGS_H

#include "broker/core/request/call.h"

/* Drops retired settings from call->request, raises segment.bytes to today's minimum, and logs both.  Does
 * nothing to requests other than CreateTopics, AlterConfigs and IncrementalAlterConfigs.  Loop thread. */
void kafka3_configs_adapt(struct call *call);

#endif
