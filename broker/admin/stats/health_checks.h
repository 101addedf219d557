/* Gathers what this broker knows of its own health and the cluster's, for the overview and the metrics.
 *
 * Thread: one that may block for a moment. */
#ifndef PENSTOCK_BROKER_ADMIN_STATS_HEALTH_CHECKS_H
#define PENSTOCK_BROKER_ADMIN_STATS_HEALTH_CHECKS_H

#include "common/buf.h"
#include "protocol/health_report.h"

struct api_env;
struct series;

/* Covers all topics, whatever a caller may see of them.  The disks and logs of other brokers are not known
 * here, and neither is a standby controller that is down. */
struct health_report health_checks_run(const struct api_env *api, struct series *series);
void metrics_write_health(const struct api_env *api, struct series *series, struct buf *to);

#endif
