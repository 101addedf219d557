/* When the broker's certificates and CRLs expire.  Threads: any. */
#ifndef PENSTOCK_BROKER_HTTP_METRICS_TLS_H
#define PENSTOCK_BROKER_HTTP_METRICS_TLS_H

#include "common/buf.h"

struct certificates;

/* Those of the Kafka listeners and those of HTTPS; either may be NULL. */
void metrics_write_tls(struct certificates *listeners, struct certificates *https, struct buf *to);

#endif
