/* What a broker that joins controllers has beside one that is alone: connections to the other nodes, who
 * those are, and the replicas it follows and has followed.
 *
 * Thread: control, unless said otherwise. */
#ifndef PENSTOCK_BROKER_SERVER_CLUSTER_H
#define PENSTOCK_BROKER_SERVER_CLUSTER_H

#include "broker/partition/partition.h"
#include "broker/peers/peers.h"
#include "broker/replication/fetchers.h"
#include "broker/replication/isr_changes.h"
#include "broker/replication/limits.h"
#include "broker/request/env.h"

#include <pthread.h>

struct certificates;

struct known_broker {
    int32_t id;
    struct replica_broker state;
};

struct cluster {
    const struct broker_options *options;
    struct peers *peers; /* NULL: this broker is alone, and the rest is not used */
    struct buf *messages;
    struct partition_env partitions;
    struct copy_limits limits;
    struct fetching fetching;
    struct fetchers *fetchers;
    struct isr_changes *isr_changes;
    pthread_rwlock_t lock; /* a leaf, of the two below */
    struct known_broker *brokers;
    unsigned broker_count;
};

/* Connects nowhere yet; does nothing where the options name no controllers.  `messages` is used until the
 * start has ended.  PST_INVALID: a setting, which a message names; PST_NOMEM, PST_IO. */
MUST_CHECK enum pst_status cluster_open(struct cluster *cluster, const struct broker_options *options,
                                        struct certificates *certificates, const struct clock *clock,
                                        struct buf *messages);
/* For log_manager_settings.find_cluster_id: asks the controllers, up to a minute.  Any thread. */
bool cluster_find_id(void *arg, char *ret, size_t size);
/* Due with the first image that knows this broker, before there are partitions.  PST_NOMEM. */
MUST_CHECK enum pst_status cluster_begin(struct cluster *cluster, const struct api_env *api);
/* A metadata_subscriber, due before that of the partitions. */
void cluster_follow(void *arg, const struct metadata_image *image, const struct metadata_delta *delta);
/* Every request under way ends, and nothing is followed any more.  Any thread. */
void cluster_stop(struct cluster *cluster);
/* After the metadata was closed, and when no worker runs any more. */
void cluster_close(struct cluster *cluster);

#endif
