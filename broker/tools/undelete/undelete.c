/* penstock undelete: brings a topic or a queue back from the backup into a running broker. */
#include "broker/core/metadata/metadata.h"
#include "broker/tools/backup/bucket_report.h"
#include "broker/tools/undelete/topic_import.h"
#include "client/cli/core/offline.h"
#include "client/cli/core/print.h"
#include "client/cli/ops/cli_sender.h"
#include "protocol/ops/queue/names.h"

#include <stdlib.h>

static const char usage[] =
    "usage: penstock undelete [OPTION]... URL TOPIC\n"
    "\n"
    "Brings a deleted topic or queue back from the backup into a running broker or cluster.  URL is the\n"
    "brokers' penstock.tier.url.  With --at and --as, it copies an earlier state of any topic.\n"
    "\n"
    "The committed records get their old offsets, and each group continues where it was.  Applications may\n"
    "keep running: they retry while the topic is being filled, and consumers join their groups again.  The\n"
    "topic gets its old settings, except for those that the command prints.  A queue gets its unfinished,\n"
    "delayed and dead jobs.  If the command is interrupted, run it again.\n"
    "\n" STORE_KEYS_HELP;

static const char examples[] = "  penstock undelete file:///mnt/backup orders\n"
                               "  penstock undelete --merge file:///mnt/backup orders\n"
                               "  penstock undelete --at -2h --as orders-earlier file:///mnt/backup orders\n";

struct undelete {
    struct cli cli;
    struct store_flags flags;
    const char *new_name;
    bool accepts_loss;
    bool merges;
    const struct pst_cluster *cluster;
    struct arena *arena;
    struct topic_import *imports; /* the topic, and then the other parts of its queue */
    size_t import_count;
};

static const struct cli_flag undelete_flags[] = {
    {0, "as", "TOPIC", CLI_TEXT(struct undelete, new_name), NULL, "give the topic another name"},
    {0, "merge", NULL, CLI_SWITCH(struct undelete, merges), NULL,
     "if a new topic of that name has records, put them after the old ones"},
    {0, "accept-loss", NULL, CLI_SWITCH(struct undelete, accepts_loss), NULL,
     "leave out the records of missing and damaged objects"},
    STORE_FLAGS(struct undelete, flags, NULL, NULL),
};

/* ---- the sources ---- */

static struct import_mark import_mark_of(const struct deleted_topic *source)
{
    return import_mark_parse(deleted_topic_setting(source, extra_config_rows[EXTRA_TOPIC_UNDELETE]));
}

static bool find_source(struct undelete *command, struct deleted_topic *source, const char *name)
{
    if (!deleted_topic_find(source, &command->cli, command->cli.argv[0], name))
        return false;
    if (source->topic == NULL && source->flags.at != NULL)
        cli_error(&command->cli,
                  "the round of that time has no topic %s; leave out --at to search all rounds", name);
    else if (source->topic == NULL)
        cli_error(
            &command->cli,
            "no round has a deleted topic %s; for an earlier state of an existing topic, add --at and --as",
            name);
    return source->topic != NULL;
}

/* The running brokers have written the later sources, whatever the flags choose for the first one. */
static struct deleted_topic later_source_of(const struct undelete *command)
{
    struct deleted_topic source = {command->flags, command->cluster, command->accepts_loss};

    source.flags.at = source.flags.heads = NULL;
    source.flags.cluster_id = command->cluster->cluster_id;
    source.flags.takes_any_head = true;
    return source;
}

/* The last deleted topic of this name may be what an earlier attempt has left. Its mark names the sources. */
static bool read_first_source(struct undelete *command, struct topic_import *import, const char *name)
{
    struct deleted_topic *first = import->sources;
    struct import_mark *mark = &import->mark;
    struct live_topic existing;

    if (!live_topic_describe(&command->cli, name, false, &existing))
        return false;
    *first = (struct deleted_topic){command->flags, command->cluster, command->accepts_loss};
    first->flags.existing_id = existing.id;
    first->flags.deleted_topic = command->flags.at == NULL ? name : NULL;
    if (!find_source(command, first, name))
        return false;
    *mark = import_mark_of(first);
    if (command->flags.at != NULL || mark->state == IMPORT_DONE)
        *mark = (struct import_mark){0};
    if (mark->state != IMPORT_FILLING && mark->count < IMPORT_SOURCES_MAX)
        mark->ids[mark->count++] = first->topic->id;
    if (!uuid_equal(mark->ids, &first->topic->id)) {
        deleted_topic_close(first);
        first->flags.wanted_id = mark->ids[0];
        if (!find_source(command, first, name))
            return false;
    }
    import->is_in_old_cluster =
        str_equal_text(str_of(command->cluster->cluster_id), first->bucket.cluster_id);
    return deleted_topic_read(first);
}

static bool read_later_sources(struct undelete *command, struct topic_import *import)
{
    for (size_t i = 1; i < import->mark.count; i++) {
        struct deleted_topic *source = &import->sources[i];

        *source = later_source_of(command);
        source->flags.deleted_topic = import->name;
        source->flags.wanted_id = import->mark.ids[i];
        if (!find_source(command, source, import->name) || !deleted_topic_read(source))
            return false;
    }
    return true;
}

/* ---- the topic that has the name now ---- */

static bool refuse_new_records(const struct topic_import *import)
{
    cli_error(
        import->cli,
        "the topic %s exists, and has new records; add --merge to put them after the old ones, at higher "
        "offsets, or leave them alone and choose another name with --as",
        import->name);
    return false;
}

/* Changes nothing. It takes the mark of an earlier attempt. */
static bool check_live_topic(const struct undelete *command, struct topic_import *import)
{
    const struct live_topic *live = &import->live;
    bool is_ours = live->mark.count > 0 && uuid_equal(live->mark.ids, import->mark.ids), has_records = false;
    struct pst_error error;

    if (uuid_equal(&live->id, import->mark.ids) ||
        (is_ours && live->mark.state == IMPORT_DONE && command->flags.at != NULL) ||
        (!is_ours && (live->mark.state == IMPORT_CHECKING || live->mark.state == IMPORT_FILLING))) {
        cli_error(import->cli, "the topic %s exists; choose another name with --as", import->name);
        return false;
    }
    import->mark.state = IMPORT_NONE;
    if (is_ours)
        import->mark = live->mark;
    if (import->mark.state != IMPORT_NONE)
        return true;
    for (int32_t i = 0; i < live->partition_count && !has_records; i++) {
        int64_t start, end;

        if (pst_watermarks(import->cli->client, import->name, i, CLI_TIMEOUT_MS, &start, &end, &error) != 0) {
            cli_report_error(import->cli, import->name, &error);
            return false;
        }
        has_records = end > 0;
    }
    if (live->repeating != NULL && (has_records || !import->is_of_queue)) {
        cli_error(
            import->cli,
            "the topic %s exists with %s, which would repeat records; %s, or choose another name with --as",
            import->name, live->repeating, live->is_of_queue ? "delete that queue" : "delete that setting");
        return false;
    }
    return (!has_records || command->merges || refuse_new_records(import)) &&
           live_topic_check_filtered(import);
}

static bool is_live_topic(const void *import, const struct bucket_topic *topic)
{
    return uuid_equal(&topic->id, &((const struct topic_import *)import)->live.id);
}

/* The topic is about to be deleted, so this reads all its objects. Its mark must be saved too, which leads
 * the next attempt to the earlier sources. */
static bool await_saved_topic(const struct undelete *command, const struct topic_import *import,
                              const int64_t *ends)
{
    struct deleted_topic saved = later_source_of(command);
    bool is_read = true, is_saved = false;

    for (int pauses = 0; is_read && !is_saved && pauses < ROUND_PAUSES_MAX; pauses++) {
        cli_sender_wait(NULL, pauses > 0 ? ROUND_PAUSE_US : 0);
        is_read = deleted_topic_find(&saved, &command->cli, command->cli.argv[0], import->name) &&
                  bucket_histories_read(&saved.bucket, HISTORY_ALL, is_live_topic, import, &saved.histories);
        is_saved = is_read && saved.histories.count == (size_t)import->live.partition_count &&
                   saved.histories.damaged_count == 0 && import_mark_of(&saved).state == IMPORT_CHECKING;
        for (size_t i = 0; is_saved && i < saved.histories.count; i++)
            is_saved = saved.histories.at[i].end >= ends[i];
        deleted_topic_close(&saved);
    }
    if (!is_saved)
        cli_error(&command->cli,
                  "the backup has not saved the new records of %s, so they stay where they are; check "
                  "penstock cluster "
                  "status, or choose another name with --as",
                  import->name);
    return is_saved;
}

/* Returns once the topic is closed and empty. A topic with records cannot get earlier ones, so it becomes a
 * source: it is saved in the bucket, deleted, and created again. Its clients may be faster than that. */
static bool empty_live_topic(const struct undelete *command, struct topic_import *import)
{
    while (import->mark.state != IMPORT_FILLING) {
        bool is_closed = live_topic_mark(import, IMPORT_CHECKING), has_records = false;
        int64_t *ends = arena_array(import->arena, (size_t)import->live.partition_count, sizeof *ends);

        if (!is_closed || (ends == NULL && !bucket_lacks_memory(&import->sources->bucket)))
            return false;
        for (int32_t i = 0; is_closed && i < import->live.partition_count; i++) {
            is_closed = topic_import_probe(import, i, &ends[i]);
            has_records |= ends[i] > 0;
        }
        if (is_closed && !has_records)
            return true;
        if (is_closed &&
            (!command->merges || import->live.repeating != NULL || import->mark.count == IMPORT_SOURCES_MAX))
            is_closed = refuse_new_records(import);
        if (!is_closed || !await_saved_topic(command, import, ends) || !live_topic_delete(import)) {
            (void)live_topic_mark(import, IMPORT_NONE);
            return false;
        }
        import->mark.ids[import->mark.count++] = import->live.id;
        import->live = (struct live_topic){0};
    }
    return true;
}

/* ---- the steps ---- */

static bool plan_import(struct undelete *command, const char *name, const char *new_name,
                        const struct topic_import *jobs)
{
    struct topic_import *import = &command->imports[command->import_count];

    *import = (struct topic_import){.cli = &command->cli, .arena = command->arena, .name = new_name};
    if (!live_topic_describe(&command->cli, new_name, true, &import->live))
        return false;
    if (jobs != NULL && import->live.is_of_queue && !jobs->live.is_of_queue)
        return true; /* this part has outlived the queue's own topic, or is back already */
    command->import_count++;
    if (!read_first_source(command, import, name))
        return false;
    import->is_of_queue =
        jobs != NULL ||
        (strcmp(name, new_name) == 0 &&
         str_equal_text(deleted_topic_setting(import->sources, extra_config_rows[EXTRA_TOPIC_QUEUE]), name));
    if (command->cli.dry_run)
        bucket_report_partitions(&import->sources->bucket, &import->sources->histories);
    return check_live_topic(command, import);
}

static bool plan_undelete(struct undelete *command, const char *name)
{
    const struct topic_import *jobs = command->imports;
    struct pst_error error;

    if (pst_describe_cluster(command->cli.client, CLI_TIMEOUT_MS, &command->cluster, &error) != 0) {
        cli_report_error(&command->cli, "the cluster", &error);
        return false;
    }
    if (!plan_import(command, name, command->new_name, NULL))
        return false;
    for (enum queue_topic which = QUEUE_DELAYED;
         jobs->is_of_queue && jobs->mark.state != IMPORT_DONE && which < QUEUE_TOPIC_COUNT; which++) {
        char room[QUEUE_TOPIC_BYTES];
        const char *part = arena_str_dup(command->arena, queue_topic_name(str_of(name), which, room));

        if (part == NULL ? !bucket_lacks_memory(&jobs->sources->bucket)
                         : !plan_import(command, part, part, jobs))
            return false;
    }
    return true;
}

/* The first topic opens last, so its mark says whether the whole queue is back. A group that cannot be set
 * keeps no other client waiting. */
static bool fill_topics(struct undelete *command, bool *ret_has_positions)
{
    struct topic_import *first = command->imports, *end = first + command->import_count;

    for (struct topic_import *import = first; import < end; import++)
        if (!empty_live_topic(command, import))
            return false;
    if (first->is_of_queue && !live_queue_configure(first, false))
        return false;
    for (struct topic_import *import = end; import-- > first;) {
        if (!read_later_sources(command, import) || !live_topic_mark(import, IMPORT_FILLING) ||
            !topic_import_send(import))
            return false;
        *ret_has_positions &= imported_positions_commit(import);
        if ((import == first && first->is_of_queue && !live_queue_configure(first, true)) ||
            !live_topic_mark(import, IMPORT_DONE))
            return false;
    }
    return true;
}

static bool execute_undelete(struct undelete *command)
{
    const struct topic_import *first = command->imports;
    bool was_done = first->mark.state == IMPORT_DONE, has_positions = true;
    char when[ROUND_TIME_BYTES];

    if (!was_done && !fill_topics(command, &has_positions)) {
        for (const struct topic_import *import = first; import < first + command->import_count; import++)
            if (import->live.mark.state == IMPORT_CHECKING || import->live.mark.state == IMPORT_FILLING)
                cli_error(&command->cli,
                          "%s stays closed to its clients until this command has finished; to give up, "
                          "delete the topic",
                          import->name);
        return false;
    }
    if (!command->cli.json && !command->cli.quiet)
        cli_printf(stdout, "%s is %sback as of %s\n", first->name, was_done ? "already " : "",
                   bucket_round_time(first->sources->bucket.metadata.time_ms, when));
    return has_positions;
}

static int run_undelete(struct undelete *command)
{
    struct cli *cli = &command->cli;
    struct store_flags flags = command->flags;
    struct store *store;
    int code;

    if (cli->argc != 2)
        return cli_usage(cli, "expected the bucket's URL and a topic");
    if (command->new_name == NULL)
        command->new_name = cli->argv[1];
    if (metadata_name_is_internal(str_of(cli->argv[1])) ||
        metadata_name_is_internal(str_of(command->new_name)))
        return cli_usage(cli, "only penstock restore can bring back an internal topic");
    code = store_flags_open(cli, &flags, cli->argv[0], &store); /* a wrong flag needs no broker */
    if (code != CLI_OK)
        return code;
    store_close(store);
    command->arena = arena_new(INT32_MAX);
    command->imports = calloc(QUEUE_TOPIC_COUNT, sizeof *command->imports);
    if (command->arena == NULL || command->imports == NULL) {
        cli_error(cli, "%s", pst_status_text(PST_NOMEM));
        return CLI_FAILED;
    }
    return cli_connect(cli) && plan_undelete(command, cli->argv[1]) &&
                   (command->cli.dry_run || execute_undelete(command))
               ? CLI_OK
               : CLI_FAILED;
}

static const struct cli_syntax syntax = {
    .command = "undelete", .usage = usage, .examples = examples, CLI_FLAGS(undelete_flags), .without = "t"};

int cli_undelete(int argc, char **argv)
{
    struct undelete command = {.flags = STORE_FLAGS_INIT};
    int code = cli_read(&command.cli, &syntax, argc, argv, &command);

    if (code == CLI_OK)
        code = run_undelete(&command);
    for (size_t i = 0; i < command.import_count * IMPORT_SOURCES_MAX; i++)
        deleted_topic_close(&command.imports[i / IMPORT_SOURCES_MAX].sources[i % IMPORT_SOURCES_MAX]);
    free(command.imports);
    pst_result_free(command.cluster);
    arena_free(command.arena);
    cli_end(&command.cli);
    return code;
}
