/* penstock topics list: the topics with their records, sizes and retention. */
#include "client/cli/topics/topics_list.h"

#include "client/admin/admin_configs.h"
#include "client/cli/cluster/partition_figures.h"
#include "client/cli/core/print.h"
#include "client/cli/core/table.h"
#include "client/cli/core/topic_settings.h"
#include "common/array_length.h"
#include "common/minmax.h"
#include "protocol/ops/records/ranges.h"

#define TOPICS_PER_REQUEST 250u

struct listed_topic {
    int64_t replicas;       /* of the partition that has the fewest */
    int64_t records, bytes; /* -1 if unknown */
    bool has_settings;      /* the rest is known */
    bool is_compacted;
    int64_t retention_ms, retention_bytes; /* -1: no limit */
};

static struct str listed_setting(const struct pst_resource_configs *settings, const char *name)
{
    const struct pst_config_value *value = topic_settings_find(settings, name);

    return str_of(value != NULL && value->value != NULL ? value->value : "");
}

static void take_listed_retention(struct listed_topic *topic, const struct pst_resource_configs *settings)
{
    struct str policy = listed_setting(settings, "cleanup.policy");

    topic->has_settings = str_parse_i64(listed_setting(settings, "retention.ms"), &topic->retention_ms) &&
                          str_parse_i64(listed_setting(settings, "retention.bytes"), &topic->retention_bytes);
    topic->is_compacted = str_list_has(policy, STR_LITERAL("compact"));
    if (!str_list_has(policy, STR_LITERAL("delete")))
        topic->retention_ms = topic->retention_bytes = -1;
}

static void fetch_listed_retentions(const struct layout *layout, struct listed_topic *listed)
{
    struct str keys[] = {str_of("cleanup.policy"), str_of("retention.ms"), str_of("retention.bytes")};
    struct pst_resource resources[TOPICS_PER_REQUEST];
    struct config_query query = {
        .resources = resources, .broker = -1, .keys = keys, .key_count = ARRAY_LENGTH(keys)};

    for (size_t first = 0; first < layout->topics->count; first += query.count) {
        const struct pst_configs *found;

        query.count = min_size(TOPICS_PER_REQUEST, layout->topics->count - first);
        for (size_t i = 0; i < query.count; i++)
            resources[i] = (struct pst_resource){PST_RESOURCE_TOPIC, layout->topics->topics[first + i].name};
        if (admin_query_configs(layout->cli->client, &query, FIGURES_TIMEOUT_MS, &found, NULL) != 0)
            return;
        for (size_t i = 0; i < query.count; i++)
            take_listed_retention(&listed[first + i], &found->resources[i]);
        pst_result_free(found);
    }
}

static void sum_listed_partitions(const struct layout *layout, struct listed_topic *listed)
{
    const struct partition_figures *figures = partition_figures_fetch(layout);

    for (size_t i = 0; i < layout->row_count; i++) {
        const struct partition_figures *it = &figures[i];
        struct listed_topic *topic = &listed[layout->rows[i].topic_index];
        int64_t replicas = (int64_t)layout->rows[i].info->replica_count;

        topic->replicas = topic->replicas == 0 ? replicas : min_i64(topic->replicas, replicas);
        topic->records = records_sum(topic->records, it->records);
        topic->bytes = records_sum(topic->bytes, it->bytes);
    }
}

static void add_retention_cell(const struct listed_topic *topic)
{
    bool has_age = topic->retention_ms >= 0 && topic->retention_ms < INT64_MAX;
    bool has_size = topic->retention_bytes >= 0 && topic->retention_bytes < INT64_MAX;
    struct buf *json = table_json();
    char text[UNITS_TEXT_BYTES];

    table_text(NULL);
    if (!topic->has_settings) {
        json_put_null(json, "retention");
        return;
    }
    json_open(json, "retention", '{');
    json_put_number(json, "ms", topic->retention_ms);
    json_put_number(json, "bytes", topic->retention_bytes);
    json_put_bool(json, "compact", topic->is_compacted);
    json_close(json, '}');
    if (has_age)
        table_append("%s", units_format_duration(topic->retention_ms, text));
    if (has_size)
        table_append("%s%s", has_age ? ", " : "", units_format_size(topic->retention_bytes, text));
    if (topic->is_compacted)
        table_append("%scompact", has_age || has_size ? ", " : "");
    else if (!has_age && !has_size)
        table_append("forever");
}

/* The protocol does not mark topics such as _schemas as internal, so the underscore counts too. */
static bool is_listed_last(const struct pst_topic_info *topic)
{
    return topic->internal || topic->name[0] == '_';
}

static void add_topic_row(const struct pst_topic_info *topic, const struct listed_topic *listed)
{
    table_text(topic->name);
    table_number((int64_t)topic->partition_count);
    json_put_bool(table_json(), "internal", topic->internal);
    table_number(listed->replicas);
    table_number(listed->records);
    table_size(listed->bytes);
    add_retention_cell(listed);
    table_end_row();
}

static void print_topics_table(struct layout *layout)
{
    struct listed_topic *listed = layout_array(layout, layout->topics->count, sizeof *listed);
    bool lacks_figure = false;

    fetch_listed_retentions(layout, listed);
    sum_listed_partitions(layout, listed);
    table_begin(
        layout->cli,
        "TOPIC:topic,>PARTITIONS:partitions,>REPLICAS:replicas,>RECORDS:records,>SIZE:bytes,RETENTION");
    for (int pass = 0; pass < 2; pass++) {
        for (size_t i = 0; i < layout->topics->count; i++) {
            if ((is_listed_last(&layout->topics->topics[i]) && !layout->cli->json) == (pass == 1))
                add_topic_row(&layout->topics->topics[i], &listed[i]);
            lacks_figure |= listed[i].records < 0 || listed[i].bytes < 0 || !listed[i].has_settings;
        }
    }
    table_end();
    if (lacks_figure)
        cli_hint(layout->cli, FIGURES_HINT);
}

int topics_list(void *arg)
{
    struct cli *cli = arg;
    const struct pst_topics *found;
    struct pst_error error;
    struct layout layout;

    if (!cli_connect(cli))
        return CLI_FAILED;
    if (pst_describe_topics(cli->client, NULL, 0, CLI_TIMEOUT_MS, &found, &error) != 0) {
        cli_report_error(cli, "list", &error);
        return CLI_FAILED;
    }
    if (found->count == 0)
        cli_hint(cli, "there are no topics; create one with penstock topics create NAME");
    layout_of_topics(&layout, cli, found);
    if (cli_lists_names(cli))
        for (size_t i = 0; i < found->count; i++)
            cli_printf(stdout, "%s\n", found->topics[i].name);
    else
        print_topics_table(&layout);
    layout_free(&layout);
    return CLI_OK;
}
