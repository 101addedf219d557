#include "broker/services/admin/metrics/metrics_leaders.h"

#include "broker/core/metadata/metadata.h"
#include "broker/core/request/env.h"
#include "broker/services/admin/stats/replica_facts.h"
#include "common/text/prometheus.h"

enum leader_metric { LEADER, IS_PREFERRED, REPLICAS, IN_SYNC, IS_UNDER_REPLICATED, LEADER_METRIC_COUNT };

static const char *const families[LEADER_METRIC_COUNT][2] = {
    [LEADER] = {"penstock_partition_leader", "Node id of the leader, or -1 if there is none."},
    [IS_PREFERRED] = {"penstock_partition_leader_is_preferred",
                      "1 if the leader is the preferred (first) replica."},
    [REPLICAS] = {"penstock_partition_replicas", "Number of replicas."},
    [IN_SYNC] = {"penstock_partition_in_sync_replicas", "Number of replicas in the ISR."},
    [IS_UNDER_REPLICATED] = {"penstock_partition_under_replicated", "1 if a replica is not in the ISR."},
};

struct leader_writer {
    struct buf *to;
    int32_t node_id;
    enum leader_metric metric;
};

static bool write_topic_leaders(void *arg, const struct metadata_topic *topic)
{
    const struct leader_writer *writer = arg;

    for (int32_t i = 0; i < topic->partition_count; i++) {
        const struct metadata_partition *partition = topic->partitions[i];
        const int64_t values[LEADER_METRIC_COUNT] = {
            [LEADER] = partition->leader,
            [IS_PREFERRED] = partition->replica_count > 0 && partition->replicas[0] == partition->leader,
            [REPLICAS] = partition->replica_count,
            [IN_SYNC] = partition->isr_count,
            [IS_UNDER_REPLICATED] = partition_is_under_replicated(partition)};

        if (partition->leader != writer->node_id && partition->leader != METADATA_NO_LEADER)
            continue;
        metric_name(writer->to, families[writer->metric][0]);
        metric_label(writer->to, "topic", metadata_topic_name(topic));
        metric_label_number(writer->to, "partition", i);
        metric_value(writer->to, values[writer->metric]);
    }
    return true;
}

void metrics_write_leaders(const struct api_env *api, struct buf *to)
{
    const struct metadata_image *image = metadata_acquire(api->metadata);
    struct leader_writer writer = {.to = to, .node_id = api->node_id};

    for (writer.metric = LEADER; writer.metric < LEADER_METRIC_COUNT; writer.metric++) {
        metric_family(to, families[writer.metric][0], "gauge", families[writer.metric][1]);
        metadata_topic_each(image, write_topic_leaders, &writer);
    }
    metadata_release(image);
}
