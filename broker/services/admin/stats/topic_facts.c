#include "broker/services/admin/stats/topic_facts.h"

#include "broker/core/partition/partition_table.h"
#include "broker/services/admin/stats/store_wait.h"
#include "common/minmax.h"

int32_t topic_each_log(struct partition_table *partition_table, const struct metadata_topic *topic,
                       void (*fn)(void *arg, struct partition *partition, const struct log_summary *log),
                       void *arg)
{
    int32_t missing = 0;

    for (int32_t i = 0; i < topic->partition_count; i++) {
        struct partition *partition;
        struct log_summary log;

        if (partition_table_find(partition_table, metadata_topic_name(topic), i, &partition) != PST_OK) {
            if (topic->partitions[i]->leader == METADATA_NO_LEADER) /* otherwise another broker has it */
                missing++;
            continue;
        }
        if (partition_summarize_log(partition, &log))
            fn(arg, partition, &log);
        else
            missing++;
        partition_unref(partition);
    }
    return missing;
}

static void add_facts(void *arg, struct partition *partition, const struct log_summary *log)
{
    struct topic_facts *facts = arg;

    (void)partition;
    facts->bytes += log->size_bytes;
    facts->records_at_most += log->offsets.end - log->offsets.start;
    facts->end_total += log->offsets.end;
    facts->offline += log->is_offline;
}

struct topic_facts topic_facts(struct partition_table *partition_table, const struct metadata_topic *topic)
{
    struct topic_facts facts = {0};

    facts.offline += topic_each_log(partition_table, topic, add_facts, &facts);
    return facts;
}

static void keep_latest(void *arg, struct partition *partition, const struct log_summary *log)
{
    int64_t *latest_ms = arg;

    (void)log;
    *latest_ms = max_i64(*latest_ms, partition_newest_time(partition));
}

int64_t topic_written_ms(struct partition_table *partition_table, const struct metadata_topic *topic)
{
    int64_t latest_ms = -1;

    topic_each_log(partition_table, topic, keep_latest, &latest_ms);
    return latest_ms;
}

struct found_config {
    struct log_config *config;
    bool found;
};

static void take_config(void *arg, struct partition *partition, const struct log_summary *log)
{
    struct found_config *found = arg;

    (void)log;
    if (!found->found)
        found->found = partition_log_config(partition, found->config);
}

bool topic_log_config(struct partition_table *partition_table, const struct metadata_topic *topic,
                      struct log_config *ret)
{
    struct found_config found = {.config = ret};

    topic_each_log(partition_table, topic, take_config, &found);
    return found.found;
}

int64_t topic_offset_at(struct partition_table *partition_table, struct str topic, int32_t index,
                        int64_t time_ms, int64_t end_offset, int64_t *wait_us)
{
    struct partition *partition;
    enum pst_status status;
    struct listed_offset found;

    if (partition_table_find(partition_table, topic, index, &partition) != PST_OK)
        return end_offset;
    do
        status = partition_find_time(partition, time_ms, end_offset, &found);
    while (status == PST_BUSY && store_wait(wait_us));
    partition_unref(partition);
    if (status == PST_NOT_FOUND)
        return end_offset;
    return status == PST_OK ? found.offset : -1;
}
