/* Metrics about the controllers, as this broker sees them. */
#ifndef PENSTOCK_BROKER_ADMIN_METRICS_METRICS_QUORUM_H
#define PENSTOCK_BROKER_ADMIN_METRICS_METRICS_QUORUM_H

#include "common/buf.h"

struct metadata;

void metrics_write_quorum(struct metadata *md, struct buf *to);

#endif
