/* Metrics of when the broker's certificates and CRLs expire. Thread: any. */
#ifndef PENSTOCK_BROKER_SERVICES_HTTP_METRICS_TLS_H
#define PENSTOCK_BROKER_SERVICES_HTTP_METRICS_TLS_H

#include "common/buf.h"

struct certificates;

/* Covers the certificates of the Kafka listeners and of the HTTPS port. Either may be NULL. */
void metrics_write_tls(struct certificates *listeners, struct certificates *https, struct buf *to);

#endif
