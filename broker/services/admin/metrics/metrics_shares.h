/* Metrics of share groups, for the partitions that this broker leads. */
#ifndef PENSTOCK_BROKER_SERVICES_ADMIN_METRICS_METRICS_SHARES_H
#define PENSTOCK_BROKER_SERVICES_ADMIN_METRICS_METRICS_SHARES_H

#include "common/buf.h"

struct shares;

/* Blocks until the share thread has responded, if there is one. */
void metrics_write_shares(struct shares *shares, struct buf *to);

#endif
