/* Gathers the health of the whole cluster, for the JSON API and the metrics.
 *
 * Thread: any that may block; another broker may take PEER_CALL_MS to respond. */
#ifndef PENSTOCK_BROKER_SERVICES_ADMIN_STATS_HEALTH_CHECKS_H
#define PENSTOCK_BROKER_SERVICES_ADMIN_STATS_HEALTH_CHECKS_H

#include "common/buf.h"
#include "protocol/ops/health/cluster_health.h"

struct api_env;
struct metadata_image;

/* It must not move, and needs health_scan_free. */
struct health_scan {
    struct cluster_health health;
    const struct metadata_image *image; /* that was judged */
    bool knows_voters;                  /* only a node with a controller follows the quorum */

    /* private */
    const struct api_env *api;
    struct arena *arena;
    struct describe_log_dirs_response own;
    bool expects_replicas;
};

/* Asks each unfenced broker about itself, and judges all partitions, regardless of the user's permissions. */
void health_scan_partitions(const struct api_env *api, struct health_scan *ret);
/* Also checks the controllers, and compares the brokers' settings. */
void health_scan_all(const struct api_env *api, struct health_scan *ret);
void health_scan_free(struct health_scan *scan);

void metrics_write_health(const struct api_env *api, struct buf *to);

#endif
