#include "broker/admin/stats/topic_facts.h"

#include "broker/partition/partition_log.h"
#include "broker/partition/registry.h"

int32_t topic_each_log(struct registry *registry, const struct metadata_topic *topic,
                       void (*fn)(void *arg, struct log *log), void *arg)
{
    int32_t missing = 0;

    for (int32_t i = 0; i < topic->partition_count; i++) {
        struct partition *partition;
        struct log *log;
        unsigned pin;

        if (registry_find(registry, metadata_topic_name(topic), i, &partition) != PST_OK) {
            /* otherwise another broker has it */
            missing += topic->partitions[i]->leader == METADATA_NO_LEADER;
            continue;
        }
        log = partition_pin_any_log(partition, &pin);
        if (log != NULL) {
            fn(arg, log);
            partition_unpin_log(partition, pin);
        }
        missing += log == NULL;
        partition_unref(partition);
    }
    return missing;
}

static void add_facts(void *arg, struct log *log)
{
    struct log_offsets offsets = log_offsets(log);
    struct topic_facts *facts = arg;

    facts->bytes += log_size_bytes(log);
    facts->records_at_most += offsets.end - offsets.start;
    facts->end_total += offsets.end;
    facts->offline += log_is_offline(log);
}

struct topic_facts topic_facts(struct registry *registry, const struct metadata_topic *topic)
{
    struct topic_facts facts = {0};

    facts.offline += topic_each_log(registry, topic, add_facts, &facts);
    return facts;
}

static void keep_latest(void *arg, struct log *log)
{
    int64_t newest_ms = log_newest_time(log);
    int64_t *latest_ms = arg;

    if (newest_ms > *latest_ms)
        *latest_ms = newest_ms;
}

int64_t topic_written_ms(struct registry *registry, const struct metadata_topic *topic)
{
    int64_t latest_ms = -1;

    topic_each_log(registry, topic, keep_latest, &latest_ms);
    return latest_ms;
}

struct found_config {
    struct log_config *config;
    bool found;
};

static void take_config(void *arg, struct log *log)
{
    struct found_config *found = arg;

    if (!found->found)
        *found->config = log_config_of(log);
    found->found = true;
}

bool topic_log_config(struct registry *registry, const struct metadata_topic *topic, struct log_config *ret)
{
    struct found_config found = {.config = ret};

    topic_each_log(registry, topic, take_config, &found);
    return found.found;
}

int64_t topic_offset_at(struct registry *registry, struct str topic, int32_t index, int64_t time_ms,
                        int64_t end_offset)
{
    struct partition *partition;
    enum pst_status status;
    int64_t offset;

    if (registry_find(registry, topic, index, &partition) != PST_OK)
        return end_offset;
    status = partition_find_time(partition, time_ms, end_offset, &offset);
    partition_unref(partition);
    return status == PST_OK ? offset : end_offset;
}
