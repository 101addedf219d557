/* penstock undelete: brings a topic or a queue back from the backup into a running broker. */
#include "broker/core/metadata/metadata.h"
#include "broker/tools/backup/bucket_report.h"
#include "broker/tools/backup/bucket_rounds.h"
#include "broker/tools/backup/history_records.h"
#include "broker/tools/undelete/topic_import.h"
#include "broker/tools/undelete/txn_outcomes.h"
#include "client/cli/core/offline.h"
#include "client/cli/core/print.h"
#include "client/cli/ops/cli_sender.h"
#include "common/os/clock.h"
#include "common/os/output.h"
#include "protocol/ops/queue/names.h"

#include <inttypes.h>
#include <stdlib.h>

static const char usage[] =
    "usage: penstock undelete [OPTION]... URL TOPIC\n"
    "       penstock undelete [OPTION]... -c FILE TOPIC\n"
    "\n"
    "Brings a deleted topic or queue back from the backup into a running broker or cluster.\n"
    "URL is the brokers' penstock.tier.url.  With --at and --as, it copies an earlier state of any topic.\n"
    "\n"
    "Stop the topic's clients, undelete the topic, and start them again; or use --as.  The topic gets a new\n"
    "id, and a client that keeps running can stall, or repeat or skip records.  If a group of the topic\n"
    "has members, the command changes nothing.\n"
    "\n"
    "The committed records get their old offsets, and each group continues where it was.  The topic gets\n"
    "its old settings, except for those that the command prints.  A queue gets its unfinished, delayed and\n"
    "dead jobs.  If the command is interrupted, run it again.  --dry-run prints the plan.\n"
    "\n" STORE_FILE_HELP;

static const char examples[] = "  penstock undelete file:///mnt/backup orders\n"
                               "  penstock undelete -c /etc/penstock/penstock.properties orders\n"
                               "  penstock undelete --merge file:///mnt/backup orders\n"
                               "  penstock undelete --at -2h --as orders-earlier file:///mnt/backup orders\n";

struct undelete {
    struct cli cli;
    struct store_flags flags;
    const char *new_name;
    const char *id_text;
    struct uuid wanted_id; /* zero: the last deleted topic */
    int64_t started_ms;
    char time_text[ROUND_TIME_BYTES];
    bool has_suspended_queue;
    bool accepts_loss;
    bool merges;
    const struct pst_cluster *cluster;
    struct arena *arena;
    struct topic_import *imports; /* the topic, and then the other parts of its queue */
    size_t import_count;
};

static const struct cli_flag undelete_flags[] = {
    {0, "as", "TOPIC", CLI_TEXT(struct undelete, new_name), NULL, "give the topic another name"},
    {0, "id", "ID", CLI_TEXT(struct undelete, id_text), NULL,
     "choose one of several deleted topics of that name"},
    {0, "merge", NULL, CLI_SWITCH(struct undelete, merges), NULL,
     "Experimental: put a new topic's records after the old ones; --as is safer"},
    {0, "accept-loss", NULL, CLI_SWITCH(struct undelete, accepts_loss), NULL,
     "leave out the records of missing and damaged objects"},
    STORE_FLAGS(struct undelete, flags, NULL, NULL),
};

/* ---- the sources ---- */

static struct import_mark import_mark_of(const struct deleted_topic *source)
{
    return import_mark_parse(deleted_topic_setting(source, TOPIC_UNDELETE));
}

static bool find_source(struct undelete *command, struct deleted_topic *source, const char *name)
{
    if (!deleted_topic_find(source, &command->cli, command->cli.argv[0], name))
        return false;
    if (source->topic == NULL && source->flags.at == NULL && !source->was_missing) {
        deleted_topic_close(source);
        source->was_missing = true;
        return find_source(command, source, name);
    }
    if (source->topic == NULL && command->id_text != NULL)
        cli_error(&command->cli,
                  "no round has a deleted topic %s with that id; run the command with --dry-run and without "
                  "--id to see the ids",
                  name);
    else if (source->topic == NULL && source->flags.at != NULL)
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

/* The last deleted topic of this name may be what an earlier attempt has left. Its mark names the sources.
 * `wanted_id` may be zero. */
static bool read_first_source(struct undelete *command, struct topic_import *import, const char *name,
                              const struct uuid *wanted_id)
{
    struct deleted_topic *first = import->sources;
    struct import_mark *mark = &import->mark;
    struct live_topic existing = {0};

    if (!live_topic_describe(&command->cli, name, &existing))
        return false;
    *first =
        (struct deleted_topic){command->flags, command->cluster, command->accepts_loss, command->started_ms};
    first->flags.names_others = import == command->imports && uuid_is_zero(wanted_id);
    first->flags.existing_id = existing.id;
    first->flags.deleted_topic = command->flags.at == NULL ? name : NULL;
    if (!find_source(command, first, name))
        return false;
    *mark = import_mark_of(first);
    if (command->flags.at != NULL || mark->state == IMPORT_DONE)
        *mark = (struct import_mark){0};
    if (mark->state != IMPORT_FILLING && mark->count < IMPORT_SOURCES_MAX)
        mark->ids[mark->count++] = first->topic->id;
    if (!uuid_is_zero(wanted_id) && !uuid_equal(mark->ids, wanted_id))
        *mark = (struct import_mark){.ids = {*wanted_id}, .count = 1};
    if (!uuid_equal(mark->ids, &first->topic->id)) {
        deleted_topic_close(first);
        first->flags.wanted_id = mark->ids[0];
        if (!find_source(command, first, name))
            return false;
    }
    mark->at_ms = command->flags.at != NULL ? command->flags.at_ms : 0;
    import->is_in_old_cluster =
        str_equal_text(str_of(command->cluster->cluster_id), first->bucket.cluster_id);
    return old_positions_gather(first);
}

static bool read_later_sources(struct undelete *command, struct topic_import *import)
{
    for (size_t i = 1; i < import->mark.count; i++) {
        struct deleted_topic *source = &import->sources[i];

        *source = later_source_of(command);
        source->flags.deleted_topic = import->name;
        source->flags.wanted_id = import->mark.ids[i];
        if (!find_source(command, source, import->name) || !old_positions_gather(source) ||
            !txn_outcomes_find(source, !command->cli.dry_run))
            return false;
    }
    return true;
}

/* A later source has no records of an open transaction, but such a transaction may have positions in it. */
static bool await_later_outcomes(struct topic_import *import)
{
    for (size_t i = 1; i < import->mark.count; i++)
        if (!txn_outcomes_await(&import->sources[i]))
            return false;
    return true;
}

/* ---- the topic that has the name now ---- */

static bool decide_on_import(struct topic_import *import)
{
    import->plan = plan_topic(&import->mark, &import->live, &import->facts);
    import->mark = import->plan.mark;
    return plan_report_refusal(import);
}

static bool is_live_topic(const void *import, const struct bucket_topic *topic)
{
    return uuid_equal(&topic->id, &((const struct topic_import *)import)->live.id);
}

static enum pst_status refuse_keyless_record(void *arg, const struct record *record,
                                             struct store_error *error)
{
    const struct partition_history *history = arg;

    if (!str_is_null(record->key) || record->offset < history->start)
        return PST_OK;
    return store_fail(error, PST_INVALID, "choose another name with --as",
                      "%s-%d: the new record at offset %" PRId64
                      " has no key, so the deleted topic's compaction would remove it",
                      history->topic->name, history->index, record->offset);
}

static bool check_keys_of_saved_topic(const struct deleted_topic *saved)
{
    for (size_t i = 0; i < saved->histories.count; i++) {
        struct partition_history *history = &saved->histories.at[i];
        struct store_error error = {0};

        if (history_read_batches(history, history->start, NULL, history_walk_records,
                                 &(struct history_walk){refuse_keyless_record, history}, &error) != PST_OK)
            return bucket_fail(&saved->bucket, &error);
    }
    return true;
}

/* The topic is about to be deleted, so this reads all its objects. Its mark must be saved too, which leads
 * the next attempt to the earlier sources. */
static bool await_saved_topic(const struct undelete *command, const struct topic_import *import)
{
    struct deleted_topic saved = later_source_of(command);
    bool is_read = true, is_saved = false, fits = true;

    for (int pauses = 0; is_read && !is_saved && pauses < ROUND_PAUSES_MAX; pauses++) {
        cli_sender_wait(NULL, pauses > 0 ? ROUND_PAUSE_US : 0);
        is_read = deleted_topic_find(&saved, &command->cli, command->cli.argv[0], import->name) &&
                  bucket_histories_read(&saved.bucket, HISTORY_ALL, is_live_topic, import, &saved.histories);
        is_saved = is_read && saved.histories.count == (size_t)import->live.partition_count &&
                   saved.histories.damaged_count == 0 && import_mark_of(&saved).state == IMPORT_CHECKING;
        for (size_t i = 0; is_saved && i < saved.histories.count; i++)
            is_saved = saved.histories.at[i].end >= import->live_ends[i];
        if (is_saved && import->plan.is_compacted)
            fits = check_keys_of_saved_topic(&saved);
        deleted_topic_close(&saved);
    }
    if (!is_saved)
        cli_error(&command->cli,
                  "the backup has not saved the new records of %s, so they stay where they are; check "
                  "penstock cluster "
                  "status, or choose another name with --as",
                  import->name);
    return is_saved && fits;
}

/* Clients may have written to the topic, or created it, since the plan was made. So this decides
 * once more. */
static bool close_live_topic(struct topic_import *import)
{
    if (import->mark.state >= IMPORT_FILLING)
        return true;
    if (import->live.mark.state != IMPORT_CHECKING && !live_topic_mark(import, IMPORT_CHECKING))
        return false;
    import->live_ends = arena_array(import->arena, (size_t)import->live.partition_count, sizeof(int64_t));
    if (import->live_ends == NULL)
        return bucket_lacks_memory(&import->sources->bucket);
    for (int32_t i = 0; i < import->live.partition_count; i++) {
        if (!topic_import_probe(import, i, &import->live_ends[i]))
            return false;
        import->live.has_records |= import->live_ends[i] > 0;
    }
    return live_topic_read_settings(import) && decide_on_import(import);
}

/* The broker guards the other parts of a queue for as long as it is in service. */
static bool replace_live_topic(struct undelete *command, struct topic_import *import)
{
    if (import != command->imports &&
        !(command->has_suspended_queue = live_queue_configure(command->imports, false)))
        return false;
    plan_report_lost_settings(import);
    if (import->plan.step == STEP_REPLACE)
        imported_positions_warn_of_replacement(import);
    if (!live_topic_delete(import))
        return false;
    if (import->plan.step == STEP_MERGE)
        import->mark.ids[import->mark.count++] = import->live.id;
    import->live = (struct live_topic){0};
    return live_topic_mark(import, IMPORT_CHECKING);
}

/* Returns once all topics are closed and empty. One with records becomes a source: it is saved in the bucket,
 * deleted, and created again. Its clients may be faster than that. */
static bool empty_live_topics(struct undelete *command)
{
    struct topic_import *first = command->imports, *end = first + command->import_count;

    for (int attempt = 0; attempt <= IMPORT_SOURCES_MAX; attempt++) {
        bool are_empty = true;

        for (struct topic_import *import = first; import < end; import++)
            if (!close_live_topic(import))
                return false;
        for (struct topic_import *import = first; import < end; import++)
            if (!txn_outcomes_await(import->sources) ||
                (import->plan.step == STEP_MERGE && !await_saved_topic(command, import)))
                return false;
        for (struct topic_import *import = first; import < end; import++) {
            if (import->plan.step != STEP_MERGE && import->plan.step != STEP_REPLACE)
                continue;
            if (!replace_live_topic(command, import))
                return false;
            are_empty = false;
        }
        if (are_empty)
            return true;
    }
    cli_error(&command->cli, "clients keep creating %s again; stop them, and run the command again",
              first->name);
    return false;
}

/* Gives the topics back to their clients, unless one of them has been replaced or filled already. */
static void reopen_live_topics(struct undelete *command)
{
    struct topic_import *first = command->imports, *end = first + command->import_count;

    for (const struct topic_import *import = first; import < end; import++)
        if (import->mark.count > 1 || import->mark.state >= IMPORT_FILLING)
            return;
    if (command->has_suspended_queue && first->live.own[TOPIC_QUEUE] != NULL)
        (void)live_queue_configure(first, true);
    for (struct topic_import *import = first; import < end; import++)
        if (import->live.mark.state == IMPORT_CHECKING)
            (void)live_topic_mark(import, IMPORT_NONE);
}

/* ---- the steps ---- */

static bool begin_import(struct undelete *command, const char *name, struct topic_import *ret)
{
    *ret = (struct topic_import){.cli = &command->cli, .arena = command->arena, .name = name};
    if (!live_topic_describe(&command->cli, name, &ret->live) || !live_topic_read_settings(ret))
        return false;
    ret->live.mark = import_mark_parse(str_of(ret->live.own[TOPIC_UNDELETE]));
    return true;
}

/* The import's first source has been read. */
static bool check_import(const struct undelete *command, struct topic_import *import)
{
    import->facts.merges = command->merges;
    if (command->cli.dry_run)
        bucket_report_partitions(&import->sources->bucket, &import->sources->histories);
    return live_topic_gather(import) && decide_on_import(import) &&
           (import->mark.state != IMPORT_NONE || live_topic_validate(import)) &&
           (import->mark.state == IMPORT_DONE || txn_outcomes_find(import->sources, !command->cli.dry_run));
}

/* A time such as -2h moves on, so the first attempt's time applies until the topic is back. */
static void fix_chosen_time(struct undelete *command, const struct import_mark *earlier)
{
    bool continues = earlier->at_ms != 0 && earlier->state != IMPORT_DONE;

    if (continues)
        command->flags.at_ms = earlier->at_ms;
    if (continues || command->flags.at != NULL)
        command->flags.at = bucket_round_time(command->flags.at_ms, command->time_text);
    if (continues)
        cli_error(&command->cli, "continuing with --at %s; for another time, delete the topic %s first",
                  command->flags.at, command->new_name);
}

/* Several queues may have had the name, so a part is the topic that existed together with the first one. */
static bool plan_further_part(struct undelete *command, enum part_id part)
{
    struct topic_import *import = &command->imports[command->import_count];
    const struct topic_import *jobs = command->imports;
    char room[PART_NAME_BYTES];
    const char *name = arena_str_dup(command->arena, part_name_in(part, jobs->queue, room, sizeof room));
    struct uuid id = {0};

    if (name == NULL)
        return bucket_lacks_memory(&jobs->sources->bucket);
    if (!begin_import(command, name, import) ||
        (command->flags.at == NULL && !bucket_find_contemporary(&jobs->sources->bucket, name, &id)))
        return false;
    if (uuid_is_zero(&id) ? import->live.own[TOPIC_QUEUE] != NULL && jobs->live.own[TOPIC_QUEUE] == NULL &&
                                import->live.mark.state != IMPORT_CHECKING
                          : uuid_equal(&id, &import->live.id))
        return true; /* this part has outlived the queue's own topic */
    import->queue = jobs->queue;
    import->facts.planned_bytes = import[-1].plan.disk_bytes;
    command->import_count++;
    return read_first_source(command, import, name, &id) && check_import(command, import);
}

/* The groups among the parts come back with the topics in which they have their positions. */
static bool plan_undelete(struct undelete *command, const char *name)
{
    struct topic_import *first = command->imports;
    struct part_owner owner;
    struct pst_error error;

    if (pst_describe_cluster(command->cli.client, CLI_TIMEOUT_MS, &command->cluster, &error) != 0) {
        cli_report_error(&command->cli, "the cluster", &error);
        return false;
    }
    command->started_ms = clock_wall_ms(&real_clock);
    command->import_count = 1;
    if (!begin_import(command, command->new_name, first))
        return false;
    fix_chosen_time(command, &first->live.mark);
    if (!read_first_source(command, first, name, &command->wanted_id))
        return false;
    owner = part_owner_of_topic(str_of(name), deleted_topic_setting(first->sources, TOPIC_QUEUE), str_null());
    if (owner.kind == OWNER_QUEUE && str_equal_text(owner.name, name) && strcmp(name, first->name) == 0)
        first->queue = owner.name;
    if (!check_import(command, first))
        return false;
    if (!import_is_of_queue(first) || first->mark.state == IMPORT_DONE)
        return true;
    FOR_EACH_PART (part, OWNER_QUEUE)
        if (part->type == PART_IS_TOPIC && part->id != PART_QUEUE_JOBS &&
            !plan_further_part(command, part->id))
            return false;
    return true;
}

/* Whether clients may know the topic's name under another id. A merge deletes the topic that --as names. */
static bool changes_topic_id(const struct topic_import *import)
{
    return strcmp(import->name, import->sources->topic->name) == 0 || import->mark.count > 1;
}

/* No broker can see an idle producer, or a consumer without a group, so this finds only some of
 * the clients. */
static bool check_groups_are_stopped(const struct undelete *command)
{
    bool are_stopped = true;

    for (const struct topic_import *import = command->imports;
         import < command->imports + command->import_count; import++)
        if (import->plan.step != STEP_NOTHING && changes_topic_id(import))
            are_stopped &= imported_positions_check_members(import);
    if (!are_stopped)
        cli_error(&command->cli,
                  "nothing was changed, because a consumer that keeps running can repeat or skip records; "
                  "stop the consumers and run the command again, or choose another name with --as");
    return are_stopped;
}

static bool print_undelete_plan(struct undelete *command)
{
    for (struct topic_import *import = command->imports; import < command->imports + command->import_count;
         import++) {
        plan_report_steps(import);
        plan_report_lost_settings(import);
        if (import->plan.step != STEP_NOTHING &&
            !(old_positions_read(import->sources) && read_later_sources(command, import) &&
              (import->plan.step != STEP_MERGE || imported_positions_add_live(import)) &&
              imported_positions_commit(import)))
            return false;
        plan_report_withheld_settings(import);
    }
    if (command->imports->plan.step != STEP_NOTHING && changes_topic_id(command->imports))
        cli_error(&command->cli,
                  "stop the clients of %s before you undelete it, and start them again afterwards; or choose "
                  "another name with --as",
                  command->new_name);
    return true;
}

/* The first topic opens last, so its mark says whether the whole queue is back. A group that cannot be set
 * keeps no other client waiting. */
static bool fill_topics(struct undelete *command, bool *ret_has_positions)
{
    struct topic_import *first = command->imports, *end = first + command->import_count;

    if (!empty_live_topics(command)) {
        reopen_live_topics(command);
        return false;
    }
    if (import_is_of_queue(first) && !live_queue_configure(first, false))
        return false;
    for (struct topic_import *import = end; import-- > first;) {
        if (import->mark.state == IMPORT_DONE)
            continue;
        plan_report_lost_settings(import);
        if (!read_later_sources(command, import) || !live_topic_mark(import, IMPORT_FILLING) ||
            !await_later_outcomes(import) || !disk_space_check(import) || !topic_import_send(import) ||
            !topic_import_raise_epochs(import))
            return false;
        *ret_has_positions &= imported_positions_commit(import);
        /* A repeated command skips a finished topic, so this comes before the mark. */
        plan_report_withheld_settings(import);
        if ((import == first && import_is_of_queue(first) && !live_queue_configure(first, true)) ||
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

    output_ignore_closed_pipe(); /* the topics must open even if the reader of the output has exited */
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
    output_flush();
    if (changes_topic_id(first))
        cli_error(&command->cli, "%s has a new topic id; restart every client of it that has kept running",
                  first->name);
    return has_positions;
}

static int run_undelete(struct undelete *command)
{
    struct cli *cli = &command->cli;
    struct store_flags flags = command->flags;
    struct store *store;
    int code;

    if (cli->argc != 2)
        return cli_usage(cli, "expected the bucket's URL or -c FILE, and a topic");
    if (command->new_name == NULL)
        command->new_name = cli->argv[1];
    if (metadata_name_is_internal(str_of(cli->argv[1])) ||
        metadata_name_is_internal(str_of(command->new_name)))
        return cli_usage(cli, "only penstock restore can bring back an internal topic");
    if (command->id_text != NULL &&
        (!uuid_parse(str_of(command->id_text), &command->wanted_id) || flags.at != NULL))
        return cli_usage(cli, "--id needs a topic id as this command prints it, and does not go with --at");
    code = store_flags_open(cli, &flags, cli->argv[0], &store); /* a wrong flag needs no broker */
    if (code != CLI_OK)
        return code;
    store_close(store);
    command->flags.at_ms = flags.at_ms;
    command->flags.at_lacks_fraction = flags.at_lacks_fraction;
    command->arena = arena_new(INT32_MAX);
    command->imports = calloc(QUEUE_TOPIC_COUNT, sizeof *command->imports);
    if (command->arena == NULL || command->imports == NULL) {
        cli_error(cli, "%s", pst_status_text(PST_NOMEM));
        return CLI_FAILED;
    }
    if (!cli_connect(cli) || !plan_undelete(command, cli->argv[1]) ||
        (cli->dry_run && !print_undelete_plan(command)))
        return CLI_FAILED;
    return check_groups_are_stopped(command) && (cli->dry_run || execute_undelete(command)) ? CLI_OK
                                                                                            : CLI_FAILED;
}

static const struct cli_syntax syntax = {
    .command = "undelete", .usage = usage, .examples = examples, CLI_FLAGS(undelete_flags), .without = "t"};

int cli_undelete(int argc, char **argv)
{
    struct undelete command = {.flags = STORE_FLAGS_INIT};
    int code = cli_read(&command.cli, &syntax, argc, argv, &command);

    if (code == CLI_OK)
        code = store_flags_read_file(&command.cli, &command.flags, 0);
    if (code == CLI_OK)
        code = run_undelete(&command);
    for (size_t i = 0; i < command.import_count; i++)
        for (size_t k = 0; k < IMPORT_SOURCES_MAX; k++) {
            old_positions_free(&command.imports[i].sources[k]);
            deleted_topic_close(&command.imports[i].sources[k]);
        }
    free(command.imports);
    pst_result_free(command.cluster);
    arena_free(command.arena);
    store_flags_free(&command.flags);
    cli_end(&command.cli);
    return code;
}
