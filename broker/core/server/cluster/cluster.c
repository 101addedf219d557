#include "broker/core/server/cluster/cluster.h"

#include "broker/core/metadata/metadata.h"
#include "broker/core/options/cluster_options.h"
#include "broker/core/options/listeners.h"
#include "broker/core/peers/in_cluster.h"
#include "broker/core/security/certificates.h"
#include "broker/core/server/replicas/absences.h"
#include "common/os/logger.h"

#include <inttypes.h>
#include <stdlib.h>

/* ---- the other brokers ---- */

static struct replica_broker find_known_broker(void *arg, int32_t id)
{
    struct cluster *cluster = arg;
    struct replica_broker state = {.epoch = -1};

    pthread_rwlock_rdlock(&cluster->lock);
    for (unsigned i = 0; i < cluster->broker_count; i++) {
        if (cluster->brokers[i].id == id)
            state = cluster->brokers[i].state;
    }
    pthread_rwlock_unlock(&cluster->lock);
    return state;
}

static void set_peer(const struct cluster *cluster, const struct metadata_broker *broker)
{
    const struct metadata_endpoint *endpoint =
        metadata_broker_endpoint(broker, str_of(listeners_inter_broker_name(cluster->options)));
    char *host = endpoint == NULL ? NULL : str_dup(endpoint->host);

    if (endpoint == NULL && !broker->fenced)
        LOG_WARN("cluster.broker",
                 "node=%" PRId32 " reason=\"that broker advertises no listener %s\" effect=\"the partitions "
                 "that it leads cannot be replicated here\"",
                 broker->id, listeners_inter_broker_name(cluster->options));
    peers_set_broker(cluster->peers, broker->id, host, endpoint == NULL ? 0 : endpoint->port);
    free(host);
}

void cluster_follow(void *arg, const struct metadata_image *image, const struct metadata_delta *delta)
{
    struct cluster *cluster = arg;
    unsigned count = metadata_broker_count(image);
    struct known_broker *brokers;
    struct known_broker *before;

    if (delta != NULL && !delta->brokers_changed)
        return;
    brokers = calloc(count + 1, sizeof *brokers);
    if (brokers == NULL) {
        LOG_ERROR("cluster.brokers",
                  "reason=\"out of memory\" effect=\"replicas may be unable to join the ISR\"");
        return;
    }
    for (unsigned i = 0; i < count; i++) {
        const struct metadata_broker *broker = metadata_broker_at(image, i);

        set_peer(cluster, broker);
        brokers[i] =
            (struct known_broker){broker->id, {broker->fenced ? -1 : broker->epoch, broker->shutting_down}};
    }
    for (unsigned i = 0; delta != NULL && i < delta->broker_count; i++) {
        if (delta->brokers[i].after == NULL)
            peers_set_broker(cluster->peers, delta->brokers[i].before->id, NULL, 0);
    }
    pthread_rwlock_wrlock(&cluster->lock);
    before = cluster->brokers;
    cluster->brokers = brokers;
    cluster->broker_count = count;
    pthread_rwlock_unlock(&cluster->lock);
    free(before);
}

/* Implements partition_env.isr_wanted. `arg` is the cluster. */
static void want_isr_change(void *arg, struct partition *partition)
{
    struct cluster *cluster = arg;

    isr_changes_want(cluster->isr_changes, partition);
}

/* ---- lifecycle ---- */

enum pst_status cluster_open(struct cluster *cluster, const struct broker_options *options,
                             struct certificates *certificates, const struct clock *clock,
                             struct buf *messages)
{
    struct peers_settings settings = {.clock = clock, .options = options, .certificates = certificates};
    enum pst_status status;

    if (options_is_set(options, options_find("penstock.peer.fencing.enable")))
        LOG_WARN("options.ignored", "key=penstock.peer.fencing.enable reason=\"the option has no effect: "
                                    "only the controllers fence brokers\" help=\"remove it; "
                                    "broker.session.timeout.ms on the controllers sets the failover time\"");
    *cluster = (struct cluster){.options = options, .messages = messages};
    if (!options_join_cluster(options))
        return PST_OK;
    pthread_rwlock_init(&cluster->lock, NULL);
    copy_limits_init(&cluster->limits, clock, options);
    status = certificates_add_peers(certificates, options, messages);
    return status == PST_OK ? peers_start(&settings, &cluster->peers, messages) : status;
}

bool cluster_find_id(void *arg, char *ret, size_t size)
{
    const struct cluster *cluster = arg;

    LOG_INFO("cluster.find",
             "reason=\"the log directories are new, so the cluster id is requested from the controllers\"");
    return peers_find_cluster(cluster->peers, cluster->options->initial_broker_registration_timeout_ms, ret,
                              size, cluster->messages) == PST_OK;
}

enum pst_status cluster_begin(struct cluster *cluster, const struct api_env *api)
{
    cluster->fetching = (struct fetcher_env){.peers = cluster->peers,
                                             .limits = &cluster->limits,
                                             .partition_table = api->partition_table,
                                             .workers = api->workers,
                                             .metadata = api->metadata,
                                             .clock = api->clock,
                                             .options = cluster->options,
                                             .node_id = api->node_id};
    cluster->fetchers = fetchers_new(&cluster->fetching);
    cluster->isr_changes = isr_changes_new(&cluster->fetching);
    cluster->partitions =
        (struct partition_env){.replicas = {.node_id = api->node_id,
                                            .lag_max_ms = cluster->options->replica_lag_time_max_ms,
                                            .arg = cluster,
                                            .find_broker = find_known_broker},
                               .clock = api->clock,
                               .isr_wanted = want_isr_change};
    return cluster->fetchers == NULL || cluster->isr_changes == NULL ? PST_NOMEM : PST_OK;
}

void cluster_stop(struct cluster *cluster)
{
    if (!in_cluster(cluster->peers))
        return;
    atomic_store(&cluster->fetching.stopping, true);
    peers_stop(cluster->peers);
}

void cluster_close(struct cluster *cluster)
{
    absences_free(cluster->absences);
    if (!in_cluster(cluster->peers))
        return;
    fetchers_free(cluster->fetchers);
    isr_changes_free(cluster->isr_changes);
    peers_free(cluster->peers);
    copy_limits_free(&cluster->limits);
    pthread_rwlock_destroy(&cluster->lock);
    free(cluster->brokers);
}
