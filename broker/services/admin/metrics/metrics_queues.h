/* The status of each queue whose first partition this broker leads, so that one broker of a cluster reports
 * it. Thread: any that may block. */
#ifndef PENSTOCK_BROKER_SERVICES_ADMIN_METRICS_METRICS_QUEUES_H
#define PENSTOCK_BROKER_SERVICES_ADMIN_METRICS_METRICS_QUEUES_H

#include "broker/services/http/context.h"
#include "common/buf.h"

void metrics_write_queues(const struct admin *admin, struct buf *to);

#endif
