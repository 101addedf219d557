/* penstock offsets shows the start and end offsets of partitions, or finds offsets by time. */
#include "client/admin/admin_offsets.h"
#include "client/cli/core/cli.h"
#include "client/cli/core/print.h"
#include "client/cli/core/table.h"
#include "common/os/when.h"

#include <stdlib.h>
#include <string.h>

static const char offsets_usage[] = "usage: penstock offsets TOPIC... [-p PARTITION] [--time WHEN]\n"
                                    "\n"
                                    "Without --time, shows the start and end offsets of every partition.\n";

static const char offsets_examples[] = "  penstock offsets orders\n"
                                       "  penstock offsets orders --time -1h\n";

struct offsets {
    struct cli cli;
    int64_t partition; /* -1: all */
    const char *time;
};

static const struct cli_flag offsets_flags[] = {
    {'p', "partition", "N", CLI_NUMBER(struct offsets, partition, 0, INT32_MAX), NULL, "only this partition"},
    {'T', "time", "WHEN", CLI_TEXT(struct offsets, time), NULL,
     "earliest, latest, max-timestamp, or the first record at or after a time: 2024-05-01T13:00 (UTC, or "
     "followed by +02:00), -1h for an hour ago, or milliseconds since 1970"},
};

static void add_bounds_row(const struct pst_offset_query *low, const struct pst_offset_query *high,
                           const struct offset_gaps *gaps)
{
    table_text(low->topic);
    table_number(low->partition);
    table_number(low->offset);
    table_number(high->offset);
    table_number(offset_gaps_count_records(gaps, low->offset, high->offset));
    table_end_row();
}

/* If there is no such record, JSON has Kafka's -1. */
static void add_time_row(const struct pst_offset_query *found)
{
    table_text(found->topic);
    table_number(found->partition);
    table_number(found->offset);
    table_time(found->record_timestamp_ms);
    json_put_number(table_json(), "offset", found->offset);
    json_put_number(table_json(), "timestamp", found->record_timestamp_ms);
    table_end_row();
}

static bool read_time(const struct offsets *offsets, int64_t *ret)
{
    if (strcmp(offsets->time, "earliest") == 0)
        *ret = PST_TIME_EARLIEST;
    else if (strcmp(offsets->time, "latest") == 0)
        *ret = PST_TIME_LATEST;
    else if (strcmp(offsets->time, "max-timestamp") == 0)
        *ret = PST_TIME_MAX_TIMESTAMP;
    else if (!when_parse(offsets->time, ret)) {
        cli_error(&offsets->cli, "--time %s: expected earliest, latest, max-timestamp, " WHEN_FORMS,
                  offsets->time);
        return false;
    }
    return true;
}

/* Runs all queries in one call, and prints an error for each that fails. */
static bool query_offsets(struct offsets *offsets, struct pst_offset_query *queries, size_t count,
                          struct offset_gaps *ret_gaps)
{
    struct pst_error error;
    bool found = true;

    if (admin_list_offsets(offsets->cli.client, queries, count, CLI_TIMEOUT_MS, ret_gaps, &error) != 0) {
        cli_report_error(&offsets->cli, offsets->cli.argv[0], &error);
        return false;
    }
    for (size_t i = 0; i < count; i++) {
        if (queries[i].outcome.code != 0) {
            cli_error(&offsets->cli, "%s %d: %s", queries[i].topic, queries[i].partition,
                      queries[i].outcome.text);
            found = false;
        }
    }
    return found;
}

static int show_topic(struct offsets *offsets, const char *topic, int64_t timestamp_ms)
{
    int32_t count;
    int32_t first = offsets->partition < 0 ? 0 : (int32_t)offsets->partition;
    struct pst_offset_query *queries;
    struct offset_gaps *gaps;
    bool found;

    if (!cli_partition_count(&offsets->cli, topic, &count))
        return CLI_FAILED;
    if (first >= count) {
        cli_error(&offsets->cli, "%s has %d partition%s, numbered from 0", topic, count,
                  cli_plural((uint64_t)count));
        return CLI_FAILED;
    }
    if (offsets->partition >= 0)
        count = 1;
    queries = calloc((size_t)count * 2, sizeof *queries);
    gaps = calloc((size_t)count, sizeof *gaps);
    if (queries == NULL || gaps == NULL) {
        free(queries);
        free(gaps);
        cli_error(&offsets->cli, "out of memory");
        return CLI_FAILED;
    }
    for (int32_t i = 0; i < count; i++) {
        queries[i] = (struct pst_offset_query){.topic = topic,
                                               .partition = first + i,
                                               .timestamp_ms =
                                                   offsets->time != NULL ? timestamp_ms : PST_TIME_EARLIEST};
        queries[count + i] = (struct pst_offset_query){
            .topic = topic, .partition = first + i, .timestamp_ms = PST_TIME_LATEST};
    }
    found = query_offsets(offsets, queries, (size_t)count, NULL) &&
            (offsets->time != NULL || query_offsets(offsets, queries + count, (size_t)count, gaps));
    for (int32_t i = 0; found && i < count; i++) {
        if (offsets->time != NULL)
            add_time_row(&queries[i]);
        else
            add_bounds_row(&queries[i], &queries[count + i], &gaps[i]);
    }
    free(gaps);
    free(queries);
    return found ? CLI_OK : CLI_FAILED;
}

static int show(struct offsets *offsets)
{
    int64_t timestamp_ms = 0;
    int code = CLI_OK;

    if (offsets->cli.argc == 0)
        return cli_usage(&offsets->cli, "no topic given");
    if (offsets->time != NULL && !read_time(offsets, &timestamp_ms))
        return CLI_USAGE;
    if (!cli_connect(&offsets->cli))
        return CLI_FAILED;
    table_begin(&offsets->cli,
                offsets->time != NULL
                    ? "TOPIC:topic,>PARTITION:partition,>OFFSET,TIME"
                    : "TOPIC:topic,>PARTITION:partition,>START:start,>END:end,>RECORDS:records");
    for (int i = 0; i < offsets->cli.argc; i++)
        code |= show_topic(offsets, offsets->cli.argv[i], timestamp_ms);
    table_end();
    return code;
}

int cli_offsets(int argc, char **argv)
{
    static const struct cli_syntax syntax = {
        .command = "offsets", .usage = offsets_usage, .examples = offsets_examples, CLI_FLAGS(offsets_flags)};
    struct offsets offsets = {.partition = -1};
    int code = cli_read(&offsets.cli, &syntax, argc, argv, &offsets);

    if (code == CLI_OK)
        code = show(&offsets);
    cli_end(&offsets.cli);
    return code;
}
