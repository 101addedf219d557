/* Gathers what this broker knows about its own health and the cluster's, for the overview and the metrics.
 *
 * Thread: any that may block briefly. */
#ifndef PENSTOCK_BROKER_ADMIN_STATS_HEALTH_CHECKS_H
#define PENSTOCK_BROKER_ADMIN_STATS_HEALTH_CHECKS_H

#include "common/buf.h"
#include "protocol/health_report.h"

struct api_env;
struct series;

/* Covers all topics, regardless of the user's permissions. It cannot check the disks and logs of other
 * brokers, or detect a standby controller that is down. */
struct health_report health_checks_run(const struct api_env *api, struct series *series);
void metrics_write_health(const struct api_env *api, struct series *series, struct buf *to);

#endif
