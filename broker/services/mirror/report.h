/* The mirror's health checks and metrics. Each broker reports the partitions that it leads.
 *
 * A stalled disk can block the mirror's thread. The health check fails then, and the metrics are absent.
 *
 * Thread: any that may block briefly. Both functions accept a broker without a mirror. */
#ifndef PENSTOCK_BROKER_SERVICES_MIRROR_REPORT_H
#define PENSTOCK_BROKER_SERVICES_MIRROR_REPORT_H

#include "broker/services/mirror/mirror.h"

struct node_health;

void mirror_report_health(const struct api_env *api, struct node_health *health);
void mirror_report_metrics(const struct api_env *api, struct buf *to);

#endif
