/* The dry run of a command that reads as a group. */
#include "client/cli/consume/consume.h"

#include "client/admin/admin_offsets.h"
#include "common/minmax.h"
#include "protocol/groups/offset_gaps.h"
#include "protocol/ops/records/ranges.h"

#include <stdlib.h>
#include <string.h>

static int64_t count_unfinished_records(const struct consume *consume, const struct pst_topic_info *topic)
{
    const struct pst_share_offsets *found;
    size_t partition_count = 0;
    int64_t count = 0;

    if (pst_share_group_offsets(consume->cli.client, consume->share, CLI_TIMEOUT_MS, &found, NULL) != 0)
        return RECORDS_UNKNOWN;
    for (size_t i = 0; i < found->count; i++) {
        if (strcmp(found->offsets[i].topic, topic->name) == 0) {
            count = records_sum(count, found->offsets[i].lag);
            partition_count++;
        }
    }
    pst_result_free(found);
    return partition_count == topic->partition_count ? count : RECORDS_UNKNOWN;
}

/* The range ends at the high watermark, but a reader of committed records stops at an open transaction. */
static int64_t count_uncommitted_records(const struct cli *cli, const char *group,
                                         struct pst_partition_name name)
{
    const char *reset = pst_config_get(cli->config, "auto.offset.reset");
    const struct pst_group_offsets *found = NULL;
    struct pst_offset_query range[] = {{name.topic, name.partition, PST_TIME_EARLIEST},
                                       {name.topic, name.partition, PST_TIME_LATEST}};
    struct offset_gaps gaps[2];
    struct pst_offset_query end = {
        .topic = name.topic, .partition = name.partition, .timestamp_ms = PST_TIME_LATEST};
    int64_t count;

    if (admin_list_uncommitted_offsets(cli->client, range, 2, CLI_TIMEOUT_MS, gaps, NULL) != 0 ||
        range[0].outcome.code != 0 || range[1].outcome.code != 0 ||
        pst_list_offsets(cli->client, &end, 1, CLI_TIMEOUT_MS, NULL) != 0 || end.outcome.code != 0 ||
        pst_group_offsets(cli->client, group, &name, 1, CLI_TIMEOUT_MS, &found, NULL) != 0 ||
        found->count != 1 || found->offsets->code != 0)
        count = RECORDS_UNKNOWN;
    else if (found->offsets->offset >= range[0].offset && found->offsets->offset <= range[1].offset)
        count = offset_gaps_count_records(&gaps[1], found->offsets->offset, end.offset);
    else if (strcmp(reset, "earliest") == 0)
        count = offset_gaps_count_records(&gaps[1], range[0].offset, end.offset);
    else
        count = strcmp(reset, "latest") == 0 ? 0 : RECORDS_UNKNOWN;
    pst_result_free(found);
    return count;
}

static int64_t count_waiting_records(const struct consume *consume, const char *group,
                                     const struct pst_topic_info *topic)
{
    int64_t count = 0;

    if (consume->share != NULL)
        return count_unfinished_records(consume, topic);
    if (!consume->cli.uses_group || consume->range_count > 0 || consume->until != UNTIL_STOPPED)
        return RECORDS_UNKNOWN; /* -p or -o chooses other records than those that wait */
    for (size_t i = 0; i < topic->partition_count && count >= 0; i++)
        count =
            records_sum(count, count_uncommitted_records(
                                   &consume->cli, group,
                                   (struct pst_partition_name){topic->name, topic->partitions[i].partition}));
    return count;
}

int consume_preview(const struct consume *consume)
{
    const struct cli *cli = &consume->cli;
    const char *group = consume->share != NULL ? consume->share : pst_config_get(cli->config, "group.id");
    const struct pst_topics *found;
    struct pst_error error;
    int64_t count = 0;

    if (pst_describe_topics(cli->client, consume->texts, consume->has_pattern ? 0 : consume->name_count,
                            CLI_TIMEOUT_MS, &found, &error) != 0) {
        cli_report_error(cli, consume->texts[0], &error);
        return CLI_FAILED;
    }
    for (size_t i = 0; i < found->count; i++) {
        const struct pst_topic_info *topic = &found->topics[i];

        if (!consume_wants_topic(consume, topic->name, topic->internal))
            continue;
        if (topic->code != 0)
            cli_report_code(cli, topic->code, NULL, "%s", topic->name);
        count = records_sum(count, topic->code != 0 ? RECORDS_UNKNOWN
                                                    : count_waiting_records(consume, group, topic));
    }
    pst_result_free(found);
    cli_print_preview(cli, "consume as", "group", group,
                      consume->count > 0 ? min_i64(count, consume->count) : count, "records");
    return CLI_OK;
}
