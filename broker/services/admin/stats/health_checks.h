/* Gathers the health of the whole cluster, for the overview and the metrics.
 *
 * Thread: any that may block; another broker may take PEER_CALL_MS to respond. */
#ifndef PENSTOCK_BROKER_SERVICES_ADMIN_STATS_HEALTH_CHECKS_H
#define PENSTOCK_BROKER_SERVICES_ADMIN_STATS_HEALTH_CHECKS_H

#include "common/buf.h"
#include "protocol/health_report.h"

struct api_env;

/* Covers all topics, regardless of the user's permissions. Asks each unfenced broker about its
 * disks and replicas. Only a node with a controller detects a standby controller that is down. */
struct health_report health_checks_run(const struct api_env *api);
void metrics_write_health(const struct api_env *api, struct buf *to);

#endif
