#include "client/cli/cluster/broker_health.h"

#include "client/cli/cluster/layout.h"
#include "client/cli/core/topic_settings.h"
#include "client/cli/ops/cli_sender.h"
#include "protocol/api.h"

#include "msg/describe_cluster.h"

#include <stdlib.h>

#define HEALTH_WAIT_MS 5000  /* for each broker */
#define CONFIG_TOPICS  1000u /* per DescribeConfigs request */

/* The metadata lacks them.  Without a response, only those that have replicas are found. */
static void add_fenced_brokers(struct cluster_health *health, struct request_sender *sender, int32_t asked,
                               struct arena *arena)
{
    struct describe_cluster_request request = {.endpoint_type = 1, .include_fenced_brokers = true};
    struct describe_cluster_response response;
    const struct outgoing_request outgoing = {asked,     API_DESCRIBE_CLUSTER, 2, &request,
                                              &response, .arena = arena};

    if (sender->send(sender, &outgoing) != KAFKA_NONE)
        return;
    for (int32_t i = 0; i < response.brokers_count; i++)
        if (response.brokers[i].is_fenced)
            cluster_health_add_broker(health, response.brokers[i].broker_id, BROKER_IS_DOWN, NULL);
}

/* Returns -1 if there is none. */
static int32_t first_responding_broker(const struct cluster_health *health)
{
    for (size_t i = 0; i < health->broker_count; i++)
        if (health->brokers[i].presence == BROKER_RESPONDS)
            return health->brokers[i].id;
    return -1;
}

void health_ask_brokers(struct cluster_health *health, const struct cli *cli,
                        const struct pst_cluster *cluster, struct arena *arena)
{
    struct cli_sender sender = cli_sender_of(cli, HEALTH_WAIT_MS);
    struct describe_log_dirs_request no_topics = {0};

    for (size_t i = 0; i < cluster->broker_count; i++) {
        struct describe_log_dirs_response *response = arena_alloc(arena, sizeof *response);
        const struct outgoing_request outgoing = {
            cluster->brokers[i].id, API_DESCRIBE_LOG_DIRS, 5, &no_topics, response, arena, .version_min = 1};
        enum kafka_error error =
            response == NULL ? KAFKA_UNKNOWN_SERVER_ERROR : sender.base.send(&sender.base, &outgoing);

        cluster_health_add_broker(health, outgoing.broker,
                                  error == KAFKA_NETWORK_EXCEPTION ? BROKER_IS_SILENT : BROKER_RESPONDS,
                                  error == KAFKA_NONE ? response : NULL);
    }
    if (first_responding_broker(health) >= 0)
        add_fenced_brokers(health, &sender.base, first_responding_broker(health), arena);
    cluster_health_end_brokers(health);
}

/* Returns false if the user may not read the broker's settings. */
static bool expects_replicas(const struct cluster_health *health, const struct cli *cli)
{
    const struct pst_config_value *factor;
    const struct pst_configs *configs;
    bool expects;
    char id[16];

    snprintf(id, sizeof id, "%d", first_responding_broker(health));
    configs = first_responding_broker(health) < 0 ? NULL : broker_settings_fetch(cli, id);
    factor = configs != NULL ? topic_settings_find(configs->resources, "default.replication.factor") : NULL;
    expects = factor != NULL && factor->value != NULL &&
              health_expects_replicas(atoi(factor->value), factor->source != PST_SOURCE_DEFAULT,
                                      health->live_count);
    pst_result_free(configs);
    return expects;
}

static bool may_fall_short(const struct pst_topic_info *topic, bool counts_single_replicas)
{
    for (size_t i = 0; i < topic->partition_count; i++) {
        if (topic->partitions[i].in_sync_count < topic->partitions[i].replica_count ||
            (counts_single_replicas && topic->partitions[i].replica_count == 1))
            return true;
    }
    return false;
}

static struct topic_needs needs_of_topic(const struct pst_topic_info *topic,
                                         const struct pst_resource_configs *settings, bool expects)
{
    const struct pst_config_value *minimum = topic_settings_find(settings, "min.insync.replicas");
    const char *value = minimum == NULL ? NULL : minimum->value;
    bool is_own = value != NULL && minimum->source == PST_SOURCE_TOPIC;

    return (struct topic_needs){
        value == NULL ? 0 : atoi(value),
        expects && !health_accepts_single_replica(topic->internal, str_of(is_own ? value : ""))};
}

struct topic_needs *health_ask_needs(const struct cluster_health *health, const struct cli *cli,
                                     const struct pst_topics *topics, struct arena *arena)
{
    struct topic_needs *needs = arena_array(arena, topics->count, sizeof *needs);
    struct pst_resource resources[CONFIG_TOPICS];
    size_t asked[CONFIG_TOPICS], count = 0;
    const struct pst_configs *configs;
    struct pst_error error;
    bool expects = false;

    if (needs == NULL)
        cli_error(cli, "out of memory");
    for (size_t i = 0; i < topics->count && !expects; i++)
        expects = may_fall_short(&topics->topics[i], true);
    expects = expects && expects_replicas(health, cli);
    for (size_t i = 0; needs != NULL && i < topics->count; i++) {
        if (may_fall_short(&topics->topics[i], expects)) {
            resources[count] = (struct pst_resource){PST_RESOURCE_TOPIC, topics->topics[i].name};
            asked[count++] = i;
        }
        if (count == 0 || (count < CONFIG_TOPICS && i + 1 < topics->count))
            continue;
        if (pst_describe_configs(cli->client, resources, count, false, false, CLI_TIMEOUT_MS, &configs,
                                 &error) != 0) {
            cli_report_error(cli, "status", &error);
            return NULL;
        }
        for (size_t k = 0; k < count; k++)
            needs[asked[k]] = needs_of_topic(&topics->topics[asked[k]], &configs->resources[k], expects);
        pst_result_free(configs);
        count = 0;
    }
    return needs;
}

void health_add_topics(struct cluster_health *health, const struct pst_topics *topics,
                       const struct pst_reassignments *moving, const struct topic_needs *needs)
{
    for (size_t i = 0; i < topics->count; i++) {
        const struct pst_topic_info *topic = &topics->topics[i];

        for (size_t k = 0; k < topic->partition_count; k++) {
            const struct pst_partition_info *info = &topic->partitions[k];
            const struct pst_reassignment *move = find_reassignment(moving, topic->name, info->partition);

            cluster_health_add_partition(
                health,
                (struct judged_partition){.topic = str_of(topic->name),
                                          .index = info->partition,
                                          .leader = info->leader,
                                          .replicas = info->replicas,
                                          .in_sync = info->in_sync,
                                          .replica_count = info->replica_count,
                                          .in_sync_count = info->in_sync_count,
                                          .adding_count = move == NULL ? 0 : move->adding_count,
                                          .min_in_sync = needs == NULL ? 0 : needs[i].min_in_sync,
                                          .is_internal = topic->internal,
                                          .is_reassigned = move != NULL,
                                          .needs_replicas = needs != NULL && needs[i].needs_replicas});
        }
    }
}
