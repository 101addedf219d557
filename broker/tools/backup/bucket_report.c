#include "broker/tools/backup/bucket_report.h"

#include "client/cli/core/json_line.h"
#include "client/cli/core/print.h"
#include "client/cli/core/when.h"
#include "common/minmax.h"

#include <inttypes.h>

static const char *const source_names[] = {
    [HISTORY_EMPTY] = "empty", [HISTORY_FROM_OBJECTS] = "segments", [HISTORY_FROM_COPY] = "copy"};

struct buf *bucket_report_line(const char *type)
{
    struct buf *json = json_line_begin();

    json_put_text(json, "type", str_of(type));
    return json;
}

static void put_bucket_time(struct buf *json, const char *name, int64_t time_ms)
{
    if (time_ms < 0)
        json_put_text(json, name, str_null());
    else
        json_put_number(json, name, time_ms);
}

static int64_t backed_up_metadata_ms(const struct bucket_contents *bucket)
{
    return bucket->image == NULL ? -1 : bucket->metadata.version.time_ms;
}

static size_t kept_copies_of(const struct partition_history *history)
{
    return history->topic->partitions[history->index].kept_count;
}

static void print_history_json(const struct partition_history *history)
{
    const char *problems = (const char *)history->problems.at;
    struct buf *json = bucket_report_line("partition");

    json_put_text(json, "topic", str_of(history->topic->name));
    json_put_number(json, "partition", history->index);
    json_put_text(json, "source", str_of(source_names[history->source]));
    json_put_number(json, "startOffset", history->start);
    json_put_number(json, "endOffset", history->end);
    json_put_number(json, "bytes", history->object_bytes + history->copy_bytes);
    put_bucket_time(json, "completeUpTo", history->complete_ms);
    json_put_bool(json, "isFinal", history->is_final);
    json_put_bool(json, "isUnfinished", history->is_unfinished);
    json_put_number(json, "divergedObjects", (int64_t)history->diverged_count);
    json_put_number(json, "keptCopies", (int64_t)kept_copies_of(history));
    json_open(json, "problems", '[');
    for (size_t at = 0; at < history->problems.length; at += strlen(problems + at) + 1)
        json_put_text(json, NULL, str_of(problems + at));
    json_close(json, ']');
    json_line_end(stdout);
}

static void print_history_row(const struct partition_history *history, int name_width)
{
    char size[UNITS_TEXT_BYTES], when[WHEN_TEXT_BYTES];

    cli_printf(stdout, "%-*s  %9d  %12" PRId64 "  %12" PRId64 "  %9s  %s%s\n", name_width,
               history->topic->name, history->index, history->start, history->end,
               units_format_size(history->object_bytes + history->copy_bytes, size),
               when_format(history->complete_ms, "unknown", when), history->is_final ? " (clean stop)" : "");
}

static void print_history_table(const struct bucket_contents *bucket,
                                const struct bucket_histories *histories)
{
    char when[WHEN_TEXT_BYTES];
    int width = sizeof "TOPIC" - 1;

    for (size_t i = 0; i < histories->count; i++)
        width = (int)max_i64(width, (int64_t)strlen(histories->at[i].topic->name));
    cli_printf(stdout, "cluster %s, generation %" PRId64 ", metadata backed up: %s\n", bucket->cluster_id,
               bucket->generation, when_format(backed_up_metadata_ms(bucket), "never", when));
    printf("%-*s  %9s  %12s  %12s  %9s  %s\n", width, "TOPIC", "PARTITION", "START", "END", "SIZE",
           "COMPLETE UP TO");
    for (size_t i = 0; i < histories->count; i++)
        if (histories->at[i].end > 0 || !metadata_name_is_internal(str_of(histories->at[i].topic->name)))
            print_history_row(&histories->at[i], width);
}

static void print_history_problems(const struct partition_history *history)
{
    const char *problems = (const char *)history->problems.at;

    for (size_t at = 0; at < history->problems.length; at += strlen(problems + at) + 1)
        cli_printf(stdout, "%s-%d: %s\n", history->topic->name, history->index, problems + at);
    if (history->is_unfinished)
        cli_printf(stdout,
                   "%s-%d: its first backup has not finished, so any number of records may be missing\n",
                   history->topic->name, history->index);
    if (history->diverged_count > 0)
        cli_printf(stdout, "%s-%d: %zu objects are from another history, and are not used\n",
                   history->topic->name, history->index, history->diverged_count);
    if (kept_copies_of(history) > 0)
        cli_printf(stdout,
                   "%s-%d: %zu copies are kept, because they may have records that a broker had lost\n",
                   history->topic->name, history->index, kept_copies_of(history));
}

void bucket_report_partitions(const struct bucket_contents *bucket, const struct bucket_histories *histories)
{
    const struct cli *cli = bucket->cli;

    if (!cli->json && !cli->quiet)
        print_history_table(bucket, histories);
    for (size_t i = 0; i < histories->count; i++) {
        if (!cli->json)
            print_history_problems(&histories->at[i]);
        else if (!cli->quiet || histories->at[i].problems.length > 0 || histories->at[i].is_unfinished)
            print_history_json(&histories->at[i]);
    }
}

struct buf *bucket_report_summary(const struct bucket_contents *bucket,
                                  const struct bucket_histories *histories)
{
    struct buf *json = bucket_report_line("summary");

    json_put_text(json, "cluster", str_of(bucket->cluster_id));
    json_put_number(json, "generation", bucket->generation);
    put_bucket_time(json, "metadataTime", backed_up_metadata_ms(bucket));
    json_put_number(json, "partitions", (int64_t)histories->count);
    json_put_number(json, "damagedPartitions", (int64_t)histories->damaged_count);
    json_put_number(json, "segmentBytes", histories->object_bytes);
    json_put_number(json, "copyBytes", histories->copy_bytes);
    return json;
}
