#include "client/cli/core/old_copies.h"

#include "client/cli/core/linked_topics.h"
#include "client/cli/core/topic_settings.h"
#include "common/os/clock.h"
#include "protocol/ops/part_list.h"

#include <stdio.h>
#include <stdlib.h>

#define LINKED_NAME_BYTES 250
#define LOOKUP_MS         3000 /* a warning is not worth a long wait for a missing leader */

static struct str linked_topic_setting(const struct pst_resource_configs *settings, const char *name)
{
    const struct pst_config_value *found = topic_settings_find(settings, name);

    return str_of(found == NULL || found->value == NULL ? "" : found->value);
}

/* Returns INT64_MAX if the records do not expire, or if the broker does not tell. */
static int64_t linked_topic_retention_ms(const struct pst_resource_configs *settings)
{
    int64_t ms;

    return str_list_has(linked_topic_setting(settings, "cleanup.policy"), STR_LITERAL("delete")) &&
                   str_parse_i64(linked_topic_setting(settings, "retention.ms"), &ms) && ms >= 0
               ? ms
               : INT64_MAX;
}

/* Queues and delay topics keep their waiting records. */
static bool expires_by_source_time(const struct pst_resource_configs *settings)
{
    return !str_equal_text(linked_topic_setting(settings, "message.timestamp.type"), "LogAppendTime") &&
           linked_topic_setting(settings, "penstock.queue").length == 0 &&
           linked_topic_setting(settings, DELAY_TOPIC_SETTING).length == 0;
}

static bool begins_before_time(const struct cli *cli, const char *topic, int64_t time_ms)
{
    size_t count = topics_partition_count(cli, topic);
    struct pst_offset_query *queries = count == 0 ? NULL : calloc(count, sizeof *queries);
    bool is_older = false;

    if (queries == NULL)
        return false;
    for (size_t i = 0; i < count; i++)
        queries[i] = (struct pst_offset_query){.topic = topic, .partition = (int32_t)i, .timestamp_ms = 0};
    if (pst_list_offsets(cli->client, queries, count, LOOKUP_MS, NULL) == 0) {
        for (size_t i = 0; i < count; i++)
            is_older |= queries[i].outcome.code == 0 && queries[i].record_timestamp_ms >= 0 &&
                        queries[i].record_timestamp_ms < time_ms;
    }
    free(queries);
    return is_older;
}

void old_copies_warn(const struct cli *cli, struct str topic, struct str key, struct str value)
{
    char name[LINKED_NAME_BYTES], source[LINKED_NAME_BYTES];
    const struct pst_resource both[] = {{PST_RESOURCE_TOPIC, name}, {PST_RESOURCE_TOPIC, source}};
    const struct pst_configs *found;
    int64_t own_ms, source_ms;

    if (!str_equal_text(key, "penstock.copy.of") || value.length == 0)
        return;
    snprintf(name, sizeof name, "%.*s", STR_FORMAT(topic));
    snprintf(source, sizeof source, "%.*s", STR_FORMAT(value));
    if (pst_describe_configs(cli->client, both, 2, false, false, LOOKUP_MS, &found, NULL) != 0)
        return;
    own_ms = linked_topic_retention_ms(&found->resources[0]);
    source_ms = linked_topic_retention_ms(&found->resources[1]);
    if (own_ms < source_ms && expires_by_source_time(&found->resources[0]) &&
        !retention_counts_from_arrival(cli, &found->resources[0]) &&
        begins_before_time(cli, source, clock_wall_ms(&real_clock) - own_ms))
        cli_error(cli,
                  "warning: %s has records that are older than the retention.ms of %s. Copies keep their "
                  "timestamps, so "
                  "the broker can delete them within minutes. To keep them, run now: penstock configs set -t "
                  "%s retention.ms=%lld",
                  source, name, name, source_ms == INT64_MAX ? -1 : (long long)source_ms);
    pst_result_free(found);
}
