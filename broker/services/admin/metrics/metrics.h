/* The broker's metrics in the Prometheus text format. */
#ifndef PENSTOCK_BROKER_SERVICES_ADMIN_METRICS_METRICS_H
#define PENSTOCK_BROKER_SERVICES_ADMIN_METRICS_METRICS_H

struct http_call;

void handle_get_metrics(struct http_call *call); /* GET /metrics */
/* GET /metrics/partitions: the series that grow with partitions and groups, for a less frequent scrape. */
void handle_get_partition_metrics(struct http_call *call);

#endif
