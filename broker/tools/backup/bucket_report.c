#include "broker/tools/backup/bucket_report.h"

#include "broker/tools/backup/bucket_rounds.h"
#include "broker/tools/backup/legacy_backup.h"
#include "client/cli/core/json_line.h"
#include "client/cli/core/print.h"
#include "client/cli/core/table.h"
#include "common/minmax.h"
#include "common/os/when.h"

#include <inttypes.h>
#include <stdlib.h>

static const char *const source_names[] = {
    [HISTORY_EMPTY] = "empty", [HISTORY_FROM_OBJECTS] = "segments", [HISTORY_FROM_COPY] = "copy"};

struct buf *bucket_report_line(const char *type)
{
    struct buf *json = json_line_begin();

    json_put_text(json, "type", str_of(type));
    return json;
}

struct buf *bucket_report_position(struct str group, struct str topic, int32_t partition, int64_t offset)
{
    struct buf *json = bucket_report_line("position");

    json_put_lossless(json, "group", group);
    json_put_text(json, "topic", topic);
    json_put_number(json, "partition", partition);
    json_put_number(json, "offset", offset);
    return json;
}

/* ---- heads and rounds ---- */

struct reported_head {
    struct tier_key id;
    const char *state;
    const char *host; /* NULL: unknown */
    int64_t node_id;
    size_t round_count;
    int64_t first_ms;
    int64_t last_ms;
};

static void add_round_time(const char *field, int64_t time_ms)
{
    char text[ROUND_TIME_BYTES];

    table_text(bucket_round_time(time_ms, text));
    json_put_known(table_json(), field, time_ms);
}

static void add_head_row(const struct reported_head *head)
{
    json_put_text(table_json(), "type", str_of("head"));
    table_text(head->id.text);
    table_text(head->state);
    table_number(head->node_id);
    table_number((int64_t)head->round_count);
    add_round_time("firstTime", head->first_ms);
    add_round_time("lastTime", head->last_ms);
    table_text(head->host);
    table_end_row();
}

static const char *state_of_series(const struct manifest_index *index, const struct manifest_series *series)
{
    if (series->status != PST_OK)
        return "damaged";
    if (!manifest_series_is_head(series))
        return "kept";
    for (size_t i = 0; i < index->series_count; i++)
        if (manifest_series_is_head(&index->series[i]) &&
            manifest_heads_are_rivals(index, series, &index->series[i]))
            return "rival";
    return "current";
}

static bool print_series_head(const struct bucket_contents *bucket, const struct manifest_series *series)
{
    struct run_id id = series->last->name.id;
    struct reported_head head = {.id = run_id_text(id),
                                 .state = state_of_series(&bucket->index, series),
                                 .host = series->header.host,
                                 .node_id = series->header.node_id,
                                 .last_ms = series->last->name.time_ms};
    struct manifest_name *rounds =
        bucket_list_rounds(bucket, &(struct run_ids){.at = &id, .count = 1}, &head.round_count);

    if (rounds == NULL)
        return bucket_lacks_memory(bucket);
    head.first_ms = head.round_count > 0 ? rounds[head.round_count - 1].time_ms : -1;
    add_head_row(&head);
    free(rounds);
    return true;
}

bool bucket_report_heads(const struct bucket_contents *bucket)
{
    table_begin(bucket->cli, "HEAD:id,STATE:state,>BROKER:broker,>ROUNDS:rounds,FIRST,LAST,HOST:host");
    for (size_t i = 0; i < bucket->legacy.count; i++) {
        const struct backup_version *version = &bucket->legacy.objects[i].object.version;

        if (legacy_is_head(&bucket->legacy, &bucket->legacy.objects[i]))
            add_head_row(&(struct reported_head){.id = legacy_head_id(version),
                                                 .state = "legacy",
                                                 .host = NULL,
                                                 .node_id = version->node_id,
                                                 .round_count = 1,
                                                 .first_ms = version->time_ms,
                                                 .last_ms = version->time_ms});
    }
    for (size_t i = 0; i < bucket->index.series_count; i++) {
        const struct manifest_series *series = &bucket->index.series[i];

        if ((manifest_series_is_head(series) || series->is_kept) && !print_series_head(bucket, series))
            return false;
    }
    table_end();
    if (!bucket->cli->json)
        putchar('\n');
    fflush(stdout);
    return true;
}

static const struct manifest_header *header_of_name(const struct bucket_contents *bucket,
                                                    const struct manifest_name *name)
{
    return &manifest_index_series_of(&bucket->index, name->id)->header;
}

static void add_round_row(const struct bucket_contents *bucket, const struct manifest_name *name)
{
    const struct manifest_header *header = header_of_name(bucket, name);

    json_put_text(table_json(), "type", str_of("round"));
    table_text(run_id_text(name->id).text);
    table_number(header->node_id);
    add_round_time("time", name->time_ms);
    table_text(header->host);
    table_end_row();
}

/* Each broker's rounds expire on their own. Returns whether some peer of this round has only later ones.
 * `rounds` has the newest first. */
static bool lacks_round_of_peer(const struct bucket_contents *bucket, const struct manifest_name *rounds,
                                size_t count, const struct manifest_name *round)
{
    const struct run_ids *peers = &header_of_name(bucket, round)->registered;

    for (size_t i = 0; i < peers->count; i++) {
        size_t left = count;

        while (left > 0 && header_of_name(bucket, &rounds[left - 1])->node_id != peers->at[i].number)
            left--;
        if (left > 0 && rounds[left - 1].time_ms > round->time_ms)
            return true;
    }
    return false;
}

bool bucket_report_rounds(const struct bucket_contents *bucket)
{
    char when[ROUND_TIME_BYTES];
    size_t count, listed_count;
    struct manifest_name *rounds = bucket_list_rounds(bucket, &bucket->heads, &count);

    if (rounds == NULL)
        return bucket_lacks_memory(bucket);
    listed_count = count;
    while (listed_count > 0 && lacks_round_of_peer(bucket, rounds, count, &rounds[listed_count - 1]))
        listed_count--;
    if (listed_count < count && !bucket->cli->quiet)
        cli_error(
            bucket->cli,
            "the list leaves out %zu of the oldest rounds, from %s on, because another broker has no round "
            "of their time; restoring one may need --accept-loss",
            count - listed_count, bucket_round_time(rounds[count - 1].time_ms, when));
    table_begin(bucket->cli, "ROUND:id,>BROKER:broker,TIME,HOST:host");
    while (listed_count > 0)
        add_round_row(bucket, &rounds[--listed_count]);
    table_end();
    if (!bucket->cli->json)
        putchar('\n');
    free(rounds);
    return true;
}

bool bucket_report_ended_backups(const struct bucket_contents *bucket, bool *ret_is_found)
{
    char when[ROUND_TIME_BYTES];
    size_t count;
    struct manifest_name *names = bucket_list_rounds(bucket, &bucket->heads, &count);

    *ret_is_found = false;
    if (names == NULL)
        return bucket_lacks_memory(bucket);
    for (size_t i = 0; i < bucket->round_count; i++) {
        const struct bucket_manifest *round = &bucket->rounds[i];

        for (size_t k = 0; k < count && !round->header.has_backup; k++) {
            const struct manifest_header *earlier = header_of_name(bucket, &names[k]);

            if (!earlier->has_backup || names[k].time_ms > round->name.time_ms ||
                (!round->header.is_standalone && earlier->node_id != round->header.node_id))
                continue;
            cli_error(bucket->cli,
                      "broker %d has run without penstock.tier.backup=true, so this round has only its "
                      "uploaded segments; for its last backup, use --at %s",
                      round->header.node_id, bucket_round_time(names[k].time_ms, when));
            *ret_is_found = true;
            break;
        }
    }
    free(names);
    return true;
}

/* ---- partitions ---- */

static int64_t backed_up_metadata_ms(const struct bucket_contents *bucket)
{
    return bucket->metadata.time_ms == 0 ? -1 : bucket->metadata.time_ms;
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
    json_put_known(json, "completeUpTo", history->complete_ms);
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

static void add_history_row(const struct partition_history *history)
{
    table_text(history->topic->name);
    table_number(history->index);
    table_number(history->start);
    table_number(history->end);
    table_size(history->object_bytes + history->copy_bytes);
    table_time(history->complete_ms);
    table_append("%s%s", history->complete_ms < 0 ? "unknown" : "", history->is_final ? " (clean stop)" : "");
    table_end_row();
}

static void print_history_table(const struct bucket_contents *bucket,
                                const struct bucket_histories *histories)
{
    char when[WHEN_TEXT_BYTES];

    cli_printf(stdout, "cluster %s, generation %" PRId64 ", metadata backed up: %s\n", bucket->cluster_id,
               bucket->generation, when_format(backed_up_metadata_ms(bucket), "never", when));
    table_begin(bucket->cli, "TOPIC,>PARTITION,>START,>END,>SIZE,COMPLETE UP TO");
    for (size_t i = 0; i < histories->count; i++)
        if (histories->at[i].end > 0 || !metadata_name_is_internal(str_of(histories->at[i].topic->name)))
            add_history_row(&histories->at[i]);
    table_end();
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

void bucket_report_problems(const struct bucket_histories *histories)
{
    for (size_t i = 0; i < histories->count; i++) {
        const struct partition_history *history = &histories->at[i];

        if (!history->bucket->cli->json)
            print_history_problems(history);
        else if (history->problems.length > 0 || history->is_unfinished)
            print_history_json(history);
    }
}

void bucket_report_partitions(const struct bucket_contents *bucket, const struct bucket_histories *histories)
{
    const struct cli *cli = bucket->cli;

    if (!cli->json && !cli->quiet)
        print_history_table(bucket, histories);
    if (!cli->json || cli->quiet)
        bucket_report_problems(histories);
    else
        for (size_t i = 0; i < histories->count; i++)
            print_history_json(&histories->at[i]);
}

struct buf *bucket_report_summary(const struct bucket_contents *bucket,
                                  const struct bucket_histories *histories)
{
    struct buf *json = bucket_report_line("summary");

    json_put_text(json, "cluster", str_of(bucket->cluster_id));
    json_put_number(json, "generation", bucket->generation);
    json_put_known(json, "metadataTime", backed_up_metadata_ms(bucket));
    json_put_bool(json, "isOneMoment", bucket_is_one_moment(bucket) && histories->damaged_count == 0);
    json_put_number(json, "partitions", (int64_t)histories->count);
    json_put_number(json, "damagedPartitions", (int64_t)histories->damaged_count);
    json_put_number(json, "segmentBytes", histories->object_bytes);
    json_put_number(json, "copyBytes", histories->copy_bytes);
    return json;
}
