#include "client/cli/cluster/single_replicas.h"

#include "client/cli/cluster/layout.h"
#include "client/cli/core/topic_settings.h"
#include "protocol/health_report.h"

#include <stdlib.h>

struct single_replicas {
    const struct pst_topics *topics;
    const struct pst_reassignments *moving;
    size_t count;
};

static size_t count_single_replicas(const struct pst_topic_info *topic,
                                    const struct pst_reassignments *moving)
{
    size_t count = 0;

    for (size_t i = 0; i < topic->partition_count; i++) {
        const struct pst_reassignment *move =
            find_reassignment(moving, topic->name, topic->partitions[i].partition);

        count += topic->partitions[i].replica_count == 1 + (move == NULL ? 0 : move->adding_count);
    }
    return count;
}

static void count_unless_intended(void *arg, size_t index, const struct pst_resource_configs *settings)
{
    struct single_replicas *found = arg;
    const struct pst_topic_info *topic = &found->topics->topics[index];
    const struct pst_config_value *minimum = topic_settings_find(settings, "min.insync.replicas");
    bool is_own = minimum != NULL && minimum->source == PST_SOURCE_TOPIC;

    if (!health_accepts_single_replica(topic->internal, is_own ? str_of(minimum->value) : str_null()))
        found->count += count_single_replicas(topic, found->moving);
}

/* Returns false if the user may not read the broker's settings. */
static bool expects_replicas(const struct cli *cli, const struct pst_cluster *cluster)
{
    const struct pst_config_value *factor;
    const struct pst_configs *configs;
    bool expects;
    char id[16];

    snprintf(id, sizeof id, "%d", cluster->brokers[0].id);
    configs = broker_settings_fetch(cli, id);
    factor = configs != NULL ? topic_settings_find(configs->resources, "default.replication.factor") : NULL;
    expects = factor != NULL && factor->value != NULL &&
              health_expects_replicas(atoi(factor->value), factor->source != PST_SOURCE_DEFAULT,
                                      cluster->broker_count);
    pst_result_free(configs);
    return expects;
}

size_t single_replicas_count(const struct cli *cli, const struct pst_cluster *cluster,
                             const struct pst_topics *topics, const struct pst_reassignments *moving)
{
    struct single_replicas found = {topics, moving, 0};
    bool has_any = false;

    for (size_t i = 0; i < topics->count && !has_any; i++)
        has_any = count_single_replicas(&topics->topics[i], moving) > 0;
    if (!has_any || cluster->broker_count == 0 || !expects_replicas(cli, cluster) ||
        !topic_settings_each(cli, topics, count_unless_intended, &found))
        return 0;
    return found.count;
}
