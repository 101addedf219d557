/* The state of a delay topic in the whole cluster, as the leaders of its partitions report it.
 *
 * The requests are sent for `user`; see peer_calls.h. Each other leader
 * gets one request, and all get it at once. Thread: any that may block. */
#ifndef PENSTOCK_BROKER_SERVICES_ADMIN_STATS_DELIVERY_STATE_H
#define PENSTOCK_BROKER_SERVICES_ADMIN_STATS_DELIVERY_STATE_H

#include "broker/services/relay/relay.h"

struct api_env;
struct principal;

struct delivery_state {
    /* Covers the partitions that were reported. If one was not, `waiting`, `next_due_ms` and `lateness_ms`
     * are unknown. Its `problem` is NULL or points to the next field. */
    struct relay_status sum;
    char problem[512]; /* why records do not move, and why a partition was not reported */
};

/* Returns false if the topic has no penstock.deliver.to. Call it only in a cluster. */
bool delivery_state_read(const struct api_env *api, const struct principal *user,
                         const struct metadata_topic *topic, struct delivery_state *ret);

#endif
