#include "client/cli/topics/topics_describe.h"

#include "client/cli/cluster/layout.h"
#include "client/cli/core/json_line.h"
#include "client/cli/core/print.h"
#include "client/cli/core/table.h"
#include "client/cli/core/topic_settings.h"
#include "client/cli/topics/topics_links.h"

#define OFFSETS_MS          5000 /* a broker that hangs costs only the offsets */
#define PARTITIONS_PER_CALL 1000u

struct offset_range {
    int64_t start, end; /* -1 if unknown */
};

struct description {
    struct layout layout;
    struct offset_range *ranges; /* one per row */
    size_t next_row;             /* of the topic that is printed next */
    struct topics_links links;
    int code;
};

static void fetch_offset_ranges(struct description *description)
{
    const struct layout *layout = &description->layout;
    struct pst_offset_query *queries = layout_array(layout, 2 * PARTITIONS_PER_CALL, sizeof *queries);
    size_t rows[PARTITIONS_PER_CALL];

    description->ranges = layout_array(layout, layout->row_count, sizeof *description->ranges);
    for (size_t i = 0; i < layout->row_count; i++)
        description->ranges[i] = (struct offset_range){.start = -1, .end = -1};
    for (size_t next = 0; next < layout->row_count;) {
        size_t count = 0;

        for (; next < layout->row_count && count < PARTITIONS_PER_CALL; next++)
            if (layout->rows[next].info->leader >= 0)
                rows[count++] = next;
        for (size_t i = 0; i < 2 * count; i++)
            queries[i] = (struct pst_offset_query){layout->rows[rows[i % count]].topic,
                                                   layout->rows[rows[i % count]].info->partition,
                                                   i < count ? PST_TIME_EARLIEST : PST_TIME_LATEST};
        if (pst_list_offsets(layout->cli->client, queries, 2 * count, OFFSETS_MS, NULL) != 0)
            return;
        for (size_t i = 0; i < count; i++)
            if (queries[i].outcome.code == 0 && queries[count + i].outcome.code == 0)
                description->ranges[rows[i]] =
                    (struct offset_range){.start = queries[i].offset, .end = queries[count + i].offset};
    }
}

/* The topic's own settings, and those that decide how long and how safely it keeps records. */
static bool is_described_setting(const struct pst_config_value *value)
{
    return value->source == PST_SOURCE_TOPIC ||
           str_list_has(STR_LITERAL("cleanup.policy,min.insync.replicas,retention.bytes,retention.ms"),
                        str_of(value->name));
}

/* Returns -1 if a partition's size is unknown. */
static int64_t sum_row_bytes(const struct layout_row *rows, size_t count)
{
    int64_t bytes = 0;

    for (size_t i = 0; i < count && bytes >= 0; i++)
        bytes = rows[i].bytes < 0 ? -1 : bytes + rows[i].bytes;
    return bytes;
}

static void print_topic_json(struct description *description, size_t topic_index,
                             const struct pst_resource_configs *settings)
{
    const struct pst_topic_info *topic = &description->layout.topics->topics[topic_index];
    const struct layout_row *rows = &description->layout.rows[description->next_row];
    const struct offset_range *ranges = &description->ranges[description->next_row];
    struct buf *json = json_line_begin();

    json_put_text(json, "topic", str_of(topic->name));
    json_put_bool(json, "internal", topic->internal);
    json_open(json, "partitions", '[');
    for (size_t i = 0; i < topic->partition_count; i++) {
        const struct pst_partition_info *p = rows[i].info;

        json_open(json, NULL, '{');
        json_put_number(json, "partition", p->partition);
        json_put_number(json, "leader", p->leader);
        json_put_number(json, "epoch", p->leader_epoch);
        broker_ids_put(json, "replicas", layout_replicas(&rows[i]));
        broker_ids_put(json, "isr", layout_in_sync(&rows[i]));
        json_put_text(json, "error", str_of(pst_err_name(p->code)));
        json_put_known(json, "start", ranges[i].start);
        json_put_known(json, "end", ranges[i].end);
        json_put_known(json, "bytes", rows[i].bytes);
        json_close(json, '}');
    }
    json_close(json, ']');
    json_put_known(json, "bytes", sum_row_bytes(rows, topic->partition_count));
    if (settings->code != 0) {
        json_put_null(json, "settings");
    } else {
        json_open(json, "settings", '{');
        for (size_t i = 0; i < settings->value_count; i++) {
            if (is_described_setting(&settings->values[i])) {
                json_put_name(json, str_of(settings->values[i].name));
                json_put_text(json, NULL, str_of(settings->values[i].value));
            }
        }
        json_close(json, '}');
    }
    topics_links_put(&description->links, &description->layout, topic_index, json);
    json_line_end(stdout);
}

static void print_described_setting(const struct pst_config_value *value)
{
    enum setting_unit unit = units_of_setting(value->name);
    char text[UNITS_TEXT_BYTES] = "";
    int64_t number;

    if (value->value != NULL && str_parse_i64(str_of(value->value), &number) && number >= 1000 &&
        number < INT64_MAX && (unit == UNIT_MS || unit == UNIT_BYTES))
        (unit == UNIT_MS ? units_format_duration : units_format_size)(number, text);
    cli_printf(stdout, "  %s=%s%s%s%s\n", value->name, value->value != NULL ? value->value : "",
               text[0] != '\0' ? "  " : "", text, value->source == PST_SOURCE_TOPIC ? "" : "  (default)");
}

static void print_partitions_table(const struct cli *cli, const struct layout_row *rows,
                                   const struct offset_range *ranges, size_t count)
{
    table_begin(cli, ">PARTITION,>LEADER,>EPOCH,REPLICAS,ISR,>START,>END,>SIZE");
    for (size_t i = 0; i < count; i++) {
        table_number(rows[i].info->partition);
        table_number(rows[i].info->leader);
        table_number(rows[i].info->leader_epoch);
        broker_ids_add_cell(layout_replicas(&rows[i]));
        broker_ids_add_cell(layout_in_sync(&rows[i]));
        table_number(ranges[i].start);
        table_number(ranges[i].end);
        table_size(rows[i].bytes);
        table_end_row();
    }
    table_end();
    for (size_t i = 0; i < count; i++)
        if (rows[i].info->code != 0)
            printf("partition %d: %s\n", rows[i].info->partition, pst_err_name(rows[i].info->code));
}

static void print_topic(struct description *description, size_t topic_index,
                        const struct pst_resource_configs *settings)
{
    const struct pst_topic_info *topic = &description->layout.topics->topics[topic_index];
    const struct layout_row *rows = &description->layout.rows[description->next_row];
    const struct offset_range *ranges = &description->ranges[description->next_row];
    int64_t bytes = sum_row_bytes(rows, topic->partition_count);
    char size[UNITS_TEXT_BYTES];

    cli_printf(stdout, "%s  %zu partition%s%s  size %s\n", topic->name, topic->partition_count,
               cli_plural(topic->partition_count), topic->internal ? ", internal" : "",
               bytes < 0 ? "unknown" : units_format_size(bytes, size));
    if (settings->code != 0)
        printf("  settings unknown (%s)\n", pst_err_name(settings->code));
    for (size_t i = 0; i < settings->value_count; i++)
        if (is_described_setting(&settings->values[i]))
            print_described_setting(&settings->values[i]);
    topics_links_print(&description->links, &description->layout, topic_index);
    print_partitions_table(description->layout.cli, rows, ranges, topic->partition_count);
    if (topic_index + 1 < description->layout.topics->count)
        putchar('\n');
}

static void print_described_topic(void *arg, size_t topic_index, const struct pst_resource_configs *settings)
{
    struct description *description = arg;
    const struct layout *layout = &description->layout;
    const struct pst_topic_info *topic = &layout->topics->topics[topic_index];

    if (topic->code != 0) {
        cli_report_code(layout->cli, topic->code, NULL, "%s", topic->name);
        description->code = CLI_FAILED;
    } else {
        (layout->cli->json ? print_topic_json : print_topic)(description, topic_index, settings);
    }
    description->next_row += topic->partition_count;
}

int topics_describe(void *arg)
{
    struct cli *cli = arg;
    struct description description = {.code = CLI_OK};
    bool is_read =
        cli_connect(cli) && layout_load(&description.layout, cli, (const char *const *)cli->argv + 1,
                                        (size_t)cli->argc - 1, LAYOUT_SIZES);

    if (is_read) {
        fetch_offset_ranges(&description);
        is_read = topic_settings_each(cli, description.layout.topics, print_described_topic, &description);
    }
    topics_links_free(&description.links);
    layout_free(&description.layout);
    return is_read ? description.code : CLI_FAILED;
}
