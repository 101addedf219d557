/* kafka-get-offsets. */
#include "client/cli/cluster/layout.h"
#include "client/cli/core/print.h"
#include "client/cli/kafka/tools.h"

#include <inttypes.h>

static const char usage[] = "usage: kafka-get-offsets --bootstrap-server HOST:PORT [OPTION]...\n";
static const char examples[] =
    "  kafka-get-offsets --bootstrap-server localhost:9092 --topic orders --time earliest\n";

struct offset_tool {
    struct cli cli;
    const char *topic, *partitions, *rules;
    int64_t time_ms; /* or PST_TIME_* */
    bool exclude_internal;
    struct layout layout;
};

static bool take_offset_time(void *arg, const char *value)
{
    struct offset_tool *tool = arg;

    if (strcmp(value, "earliest") == 0)
        tool->time_ms = PST_TIME_EARLIEST;
    else if (strcmp(value, "latest") == 0)
        tool->time_ms = PST_TIME_LATEST;
    else if (strcmp(value, "max-timestamp") == 0)
        tool->time_ms = PST_TIME_MAX_TIMESTAMP;
    else
        return cli_number(&tool->cli, "--time", value, PST_TIME_MAX_TIMESTAMP, INT64_MAX, &tool->time_ms);
    return true;
}

static const struct cli_flag flags[] = {
    {0, "topic", "PATTERN", CLI_TEXT(struct offset_tool, topic), NULL, "a name or a regular expression"},
    {0, "partitions", "N,...", CLI_TEXT(struct offset_tool, partitions), NULL, "only these partitions"},
    {0, "topic-partitions", "LIST", CLI_TEXT(struct offset_tool, rules), NULL,
     "such as a:1,b.*:0-3; a range excludes its end"},
    {0, "time", "WHEN", CLI_CALL(take_offset_time), NULL,
     "latest (default), earliest, max-timestamp, or milliseconds since 1970"},
    {0, "exclude-internal-topics", NULL, CLI_SWITCH(struct offset_tool, exclude_internal), NULL,
     "omit internal topics"},
};

/* Parses "N", "N-M", "N-", "-M" or NULL into the first and the last partition. */
static bool read_partition_range(const struct cli *cli, char *text, int64_t *first, int64_t *last)
{
    const char *start = text == NULL ? "" : tool_cut(&text, '-');
    int64_t end = INT32_MAX;

    *first = 0;
    if ((start[0] != '\0' && !cli_number(cli, "partition", start, 0, INT32_MAX, first)) ||
        (text != NULL && text[0] != '\0' && !cli_number(cli, "partition", text, 0, INT32_MAX, &end)))
        return false;
    *last = text == NULL && start[0] != '\0' ? *first : end - 1;
    return true;
}

static bool select_partition_range(struct offset_tool *tool, const char *topic, char *range)
{
    struct regex *pattern;
    int64_t first, last;

    if (!read_partition_range(&tool->cli, range, &first, &last) ||
        !tool_compile_topics(&tool->cli, topic, &pattern))
        return false;
    for (size_t i = 0; i < tool->layout.row_count; i++) {
        struct layout_row *row = &tool->layout.rows[i];

        if (!tool->exclude_internal || !tool->layout.topics->topics[row->topic_index].internal)
            row->is_selected |= row->info->partition >= first && row->info->partition <= last &&
                                (pattern == NULL || regex_match(pattern, str_of(row->topic)) == PST_OK);
    }
    regex_free(pattern);
    return true;
}

static bool select_offset_rows(struct offset_tool *tool)
{
    char *rest = (char *)(uintptr_t)(tool->rules != NULL ? tool->rules : tool->partitions); /* part of argv */

    if (rest == NULL)
        return select_partition_range(tool, tool->topic, NULL);
    while (rest != NULL) {
        char *range = tool_cut(&rest, ',');
        const char *topic = tool->rules != NULL ? tool_cut(&range, ':') : tool->topic;

        if (!select_partition_range(tool, topic != NULL && topic[0] != '\0' ? topic : NULL, range))
            return false;
    }
    return true;
}

static int print_selected_offsets(struct offset_tool *tool)
{
    const struct layout *layout = &tool->layout;
    struct pst_offset_query *queries = layout_array(layout, layout->row_count, sizeof *queries);
    struct pst_error error;
    size_t count = 0;
    int code = CLI_OK;

    for (size_t i = 0; i < layout->row_count; i++)
        if (layout->rows[i].is_selected)
            queries[count++] = (struct pst_offset_query){layout->rows[i].topic,
                                                         layout->rows[i].info->partition, tool->time_ms};
    if (count == 0) {
        cli_error(&tool->cli, "no partition matches; kafka-topics --describe lists them");
        return CLI_FAILED;
    }
    if (pst_list_offsets(tool->cli.client, queries, count, CLI_TIMEOUT_MS, &error) != 0) {
        cli_report_error(&tool->cli, "offsets", &error);
        return CLI_FAILED;
    }
    for (const struct pst_offset_query *query = queries; query < queries + count; query++) {
        if (query->outcome.code != 0) {
            cli_report_code(&tool->cli, query->outcome.code, query->outcome.text, "%s %d", query->topic,
                            query->partition);
            code = CLI_FAILED;
        } else if (query->offset >= 0) {
            cli_printf(stdout, "%s:%d:%" PRId64 "\n", query->topic, query->partition, query->offset);
        }
    }
    return code;
}

static int run_offset_tool(struct offset_tool *tool)
{
    if (tool->rules != NULL && (tool->topic != NULL || tool->partitions != NULL))
        return cli_usage(&tool->cli, "--topic-partitions cannot be used with --topic or --partitions");
    if (!cli_connect(&tool->cli) || !layout_load(&tool->layout, &tool->cli, NULL, 0, 0) ||
        !select_offset_rows(tool))
        return CLI_FAILED;
    return print_selected_offsets(tool);
}

int kafka_get_offsets(int argc, char **argv)
{
    static const struct cli_syntax syntax = {KAFKA_TOOL("kafka-get-offsets"), CLI_FLAGS(flags)};
    struct offset_tool tool = {.time_ms = PST_TIME_LATEST};
    int code = tool_read(&tool.cli, &syntax, argc, argv, &tool);

    if (code == CLI_OK)
        code = run_offset_tool(&tool);
    layout_free(&tool.layout);
    cli_end(&tool.cli);
    return code;
}
