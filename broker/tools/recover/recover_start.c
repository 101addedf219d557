/* penstock recover --dry-run: shows what a start would truncate, rebuild or refuse. */
#include "broker/tools/recover/recover.h"

#include "broker/core/log/damage.h"
#include "broker/core/log/log_manifest.h"
#include "broker/core/log/lost_end.h"
#include "broker/core/metadata/metadata.h"
#include "client/cli/core/json_line.h"
#include "client/cli/core/print.h"

struct start_forecast {
    struct recover *recover;
    const struct data_dir *home; /* of the metadata */
    unsigned total;
    unsigned partitions;
    unsigned changed;
    unsigned refused;
    bool has_damage;
    int64_t truncated_bytes;
    uint64_t bytes; /* of the logs so far */
};

static void print_forecast_json(const char *name, struct str notes, struct str reason,
                                int64_t truncated_bytes)
{
    struct buf *json = json_line_begin();
    struct str line;

    json_put_text(json, "partition", str_of(name));
    json_put_text(json, "outcome",
                  str_of(!str_is_null(reason) ? "refused"
                         : notes.length > 0   ? "changed"
                                              : "unchanged"));
    json_put_number(json, "cutBytes", truncated_bytes);
    json_open(json, "actions", '[');
    while (notes.length > 0 && str_next_part(&notes, '\n', &line))
        json_put_text(json, NULL, line);
    json_close(json, ']');
    json_put_text(json, "reason", reason);
    json_line_end(stdout);
}

/* `notes` has a line for each change. `reason` is null unless a start would refuse the partition. */
static void print_forecast(struct start_forecast *forecast, const char *name, struct str notes,
                           struct str reason, int64_t truncated_bytes)
{
    const struct cli *cli = &forecast->recover->cli;
    bool is_refused = !str_is_null(reason);
    struct str line;

    forecast->partitions++;
    forecast->refused += is_refused;
    forecast->changed += !is_refused && notes.length > 0;
    forecast->truncated_bytes += truncated_bytes;
    if (cli->quiet && !is_refused && notes.length == 0)
        return;
    cli_progress_end(&forecast->recover->progress);
    if (cli->json)
        print_forecast_json(name, notes, reason, truncated_bytes);
    else if (is_refused)
        cli_printf(stdout, "%s: refuse: %.*s\n", name, STR_FORMAT(reason));
    else if (notes.length == 0)
        cli_printf(stdout, "%s: unchanged\n", name);
    else
        while (notes.length > 0 && str_next_part(&notes, '\n', &line))
            cli_printf(stdout, "%s: %.*s\n", name, STR_FORMAT(line));
}

static void forecast_metadata(struct start_forecast *forecast, const struct data_dir *dir)
{
    struct recover *recover = forecast->recover;
    enum pst_status status =
        recover_load_metadata(recover, dir, (struct metadata_repair){.predicts_start = true});
    struct str notes = buf_view(&recover->metadata.text);
    struct str reason = str_null();

    recover->is_member = dir->is_member;
    str_take_prefix(&notes, METADATA_DIR_NAME ": ");
    forecast->has_damage |= recover->metadata.condition == METADATA_LOST;
    if (status != PST_OK || recover->metadata.stops_start) {
        str_next_part(&notes, '\n', &reason);
        notes = str_null();
    }
    print_forecast(forecast, METADATA_DIR_NAME, notes, reason, recover->metadata.torn_bytes);
}

static void forecast_partition(struct start_forecast *forecast, const struct data_dir *dir, const char *name)
{
    struct recover *recover = forecast->recover;
    struct log_config config = recover_config_of(recover, name);
    struct scratch_log scratch = {
        .workers = recover->workers, .config = &config, .is_replica = recover->is_member};

    if (recover_is_stray(recover, dir, name)) {
        print_forecast(forecast, name, str_null(),
                       str_of("not in the metadata: it would be renamed to …-stray and ignored"), 0);
    } else if (data_dir_unreplayed(dir, name) != NULL) {
        print_forecast(forecast, name, STR_LITERAL("write its newest records back from the journal\n"),
                       str_null(), 0);
    } else if (!scratch_log_open(&scratch, dir, name)) {
        cli_error(&recover->cli, "%s", scratch.reason);
        recover->has_failed = true;
    } else {
        if (scratch.log != NULL &&
            (log_has_damage(scratch.log) || log_end_verdict(scratch.log).has_lost_file ||
             (dir->clean && log_end_evidence(scratch.log)->lacks_last_segment))) {
            buf_append_text(&scratch.notes, "report missing or damaged records\n");
            forecast->has_damage = true;
        }
        forecast->bytes += scratch.log == NULL ? 0 : (uint64_t)log_size_bytes(scratch.log);
        print_forecast(forecast, name, buf_view(&scratch.notes),
                       str_of(scratch.log == NULL ? scratch.reason : NULL), scratch.truncated_bytes);
    }
    scratch_log_close(&scratch);
    cli_progress_show(&recover->progress, forecast->partitions, forecast->bytes, forecast->partitions,
                      forecast->total);
}

/* The metadata of Kafka before 3.7 names no directories, so there only a checkpoint shows where a
 * folder was. */
static bool was_in_named_dir(const struct recover_dirs *dirs, const struct metadata_topic *topic,
                             int32_t index, const struct uuid *dir_id)
{
    struct checkpointed_name listed = {.highest_offset = -1};

    if (!uuid_is_zero(dir_id))
        return recover_dir_of_id(dirs, dir_id) != NULL;
    for (unsigned i = 0; i < dirs->count; i++)
        checkpointed_name_add(&listed, dirs->at[i].checkpoints[DATA_HIGH_WATERMARK],
                              metadata_topic_name(topic), index, &topic->id);
    return !checkpointed_name_is_new(&listed, true);
}

/* The command line need not name all directories, so only a named one can prove that a folder is lost. */
static bool forecast_lost_folders(void *arg, const struct metadata_topic *topic)
{
    struct start_forecast *forecast = arg;
    const struct recover_dirs *dirs = &forecast->recover->dirs;

    for (int32_t i = 0; i < topic->partition_count; i++) {
        struct uuid id = metadata_replica_directory(topic->partitions[i], forecast->home->meta.node_id);
        char name[2 * NAME_MAX];

        snprintf(name, sizeof name, "%s-%d", topic->name, i);
        if (was_in_named_dir(dirs, topic, i, &id) && recover_dir_with(dirs, name) == NULL &&
            !recover_was_never_created(forecast->recover, topic, i, &id)) {
            print_forecast(forecast, name, STR_LITERAL("start empty, because its folder is missing\n"),
                           str_null(), 0);
            forecast->has_damage = true;
        }
    }
    return true;
}

static void forecast_directory(struct start_forecast *forecast, const struct data_dir *dir)
{
    const struct cli *cli = &forecast->recover->cli;

    if (dir->bad_checkpoint != NULL)
        cli_error(cli, "%s/%s cannot be read; a start would check all segments", dir->path,
                  dir->bad_checkpoint);
    if (dir->journal.is_damaged) {
        cli_error(cli, "%s: the journal is damaged; a start would report that records may be lost",
                  dir->path);
        forecast->has_damage = true;
    }
    if (metadata_is_kept_in(dir->path)) {
        forecast_metadata(forecast, dir);
        forecast->home = dir;
    } else if (dir->partition_count == 0) {
        cli_error(cli, "%s has no partitions; expected a data directory (log.dirs)", dir->path);
        forecast->recover->has_failed = true;
    }
    for (int i = 0; i < dir->entry_count; i++) {
        const char *name = dir->entries[i]->d_name;

        if (text_ends_with(name, "-delete") && !cli->json)
            cli_printf(stdout, "%s: remove (marked for deletion)\n", name);
        if (data_is_partition(name))
            forecast_partition(forecast, dir, name);
    }
    if (dir == forecast->home && forecast->recover->metadata.image != NULL)
        metadata_topic_each(forecast->recover->metadata.image, forecast_lost_folders, forecast);
}

int recover_predict_start(struct recover *recover)
{
    struct start_forecast forecast = {.recover = recover};

    for (unsigned i = 0; i < recover->dirs.count; i++)
        forecast.total += recover->dirs.at[i].partition_count;
    for (unsigned i = 0; i < recover->dirs.count; i++)
        forecast_directory(&forecast, &recover->dirs.at[i]);
    cli_progress_end(&recover->progress);
    if (forecast.partitions > 0 && !recover->cli.json && !recover->cli.quiet)
        printf("%u partition%s: %u unchanged, %u to repair, %u to refuse; %lld bytes to truncate\n",
               forecast.partitions, cli_plural(forecast.partitions),
               forecast.partitions - forecast.changed - forecast.refused, forecast.changed, forecast.refused,
               (long long)forecast.truncated_bytes);
    if (forecast.has_damage || forecast.refused > 0)
        cli_hint(&recover->cli, "without --dry-run, the command reads all records and shows the remedies");
    return recover->has_failed || forecast.has_damage || forecast.refused > 0 || forecast.truncated_bytes > 0
               ? CLI_FAILED
               : CLI_OK;
}
