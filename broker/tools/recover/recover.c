/* penstock recover: examines and repairs the data directories of a stopped broker. */
#include "broker/tools/recover/recover.h"

#include "broker/core/log/files/text_file.h"
#include "broker/core/metadata/metadata.h"
#include "client/cli/core/offline.h"
#include "client/cli/core/print.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

static const char usage[] =
    "usage: penstock recover [--from BACKUP]... [--accept-loss] [OPTION]... DIRECTORY...\n"
    "       penstock recover --dry-run [OPTION]... DIRECTORY...\n"
    "       penstock recover --replay DIRECTORY...\n"
    "       penstock recover --set-aside|--discard FOLDER...\n"
    "       penstock recover --adopt FOLDER... [DIRECTORY]...\n"
    "       penstock recover --move-metadata NEW-DIRECTORY DIRECTORY...\n"
    "\n"
    "Reads the metadata and every record of a stopped broker, and says what is wrong and what each remedy\n"
    "would lose.  Name all of log.dirs, and metadata.log.dir if it is set, or else the folders of single\n"
    "partitions.  Without an option the command changes nothing.  It exits with 1 while a problem remains.\n"
    "\n"
    "BACKUP is a copy of a data directory, or the broker's penstock.tier.url.  A bucket supplies the\n"
    "records of this broker's last round, which pass through TMPDIR, but no metadata.\n" STORE_KEYS_HELP "\n"
    "A repair keeps each file that it replaces, as OFFSET.log.damaged or *-stray.  You can interrupt it and\n"
    "run it again.  Only --discard deletes anything.\n"
    "\n"
    "After a power cut, the newest records may be only in a directory's journal.  A start writes them into\n"
    "their segments, and so do --replay and every repair.\n"
    "\n"
    "--dry-run alone reads only what a start reads, and shows what that would truncate, rebuild or refuse.\n"
    "With -q it shows only the partitions that would change.  It exits with 1 if records are missing,\n"
    "damaged or would be truncated, or if a partition would not be served.\n";

static const char examples[] = "  penstock recover /var/lib/penstock\n"
                               "  penstock recover --from /srv/backup/penstock /var/lib/penstock\n"
                               "  penstock recover --accept-loss /var/lib/penstock/orders-0\n"
                               "  penstock recover -n -q /var/lib/penstock && systemctl start penstock\n";

static bool add_backup_path(void *arg, const char *path)
{
    struct recover *recover = arg;

    if (recover->backup_path_count == RECOVER_DIRS_MAX) {
        cli_error(&recover->cli, "--from takes at most %d directories", RECOVER_DIRS_MAX);
        return false;
    }
    recover->backup_paths[recover->backup_path_count++] = path;
    if (text_starts_with(path, "s3://") || text_starts_with(path, "file://"))
        recover->bucket_url = path;
    return true;
}

static const struct cli_flag recover_flags[] = {
    {0, "from", "BACKUP", CLI_EACH(add_backup_path), NULL,
     "repair from this bucket, or this copy of a data directory; repeat it for each directory"},
    {0, "accept-loss", NULL, CLI_SWITCH(struct recover, accepts_loss), NULL,
     "give up the records and metadata that cannot be repaired"},
    {0, "new-metadata", NULL, CLI_SWITCH(struct recover, makes_metadata), NULL,
     "confirm that a single node has no metadata in any other directory"},
    {0, "replay", NULL, CLI_SWITCH(struct recover, replays), NULL,
     "only write the journal's records into their segments"},
    {0, "set-aside", NULL, CLI_SWITCH(struct recover, sets_aside), NULL,
     "rename a partition's folder, the folder controller or a file to *-stray"},
    {0, "adopt", NULL, CLI_SWITCH(struct recover, adopts), NULL,
     "serve a *-stray folder as its partition again"},
    {0, "discard", NULL, CLI_SWITCH(struct recover, discards), NULL,
     "delete what was set aside; the broker may be running"},
    {0, "move-metadata", "DIR", CLI_TEXT(struct recover, metadata_target), NULL,
     "move the metadata and the controller's log to DIR, for metadata.log.dir"},
    {0, "head", "ID", CLI_TEXT(struct recover, store.heads), NULL,
     "use this earlier round of the broker in the bucket"},
    STORE_ACCESS_FLAGS(struct recover, store),
};

/* A data directory may have a name such as kafka-0 too. */
static bool is_partition_path(const char *path)
{
    char parent[PATH_MAX];

    return data_is_partition(tree_name(path)) && text_file_find(path, META_PROPERTIES_FILE) != PST_OK &&
           text_file_find(tree_parent(path, parent), META_PROPERTIES_FILE) == PST_OK;
}

/* Calls `step` with the absolute path of each argument, also after a failure. */
static bool each_argument(struct recover *recover, bool (*step)(struct recover *recover, const char *path))
{
    bool succeeded = true;

    for (int i = 0; i < recover->cli.argc; i++) {
        char path[PATH_MAX];
        bool exists = realpath(recover->cli.argv[i], path) != NULL;

        if (!exists)
            cli_error(&recover->cli, "%s: %s", recover->cli.argv[i], strerror(errno));
        succeeded = exists && step(recover, path) && succeeded;
    }
    return succeeded;
}

static bool add_any_dir(struct recover *recover, const char *path)
{
    return recover_add_dir(recover, &recover->dirs, path) != NULL;
}

static bool add_whole_dir(struct recover *recover, const char *path)
{
    if (strcmp(tree_name(path), METADATA_DIR_NAME) == 0) {
        cli_error(&recover->cli, "%s is not a partition of a topic; name the data directory", path);
        return false;
    }
    return is_partition_path(path) || text_ends_with(path, "-stray") || add_any_dir(recover, path);
}

static bool add_parent_dir(struct recover *recover, const char *path)
{
    char parent[PATH_MAX];

    return add_any_dir(recover, tree_parent(path, parent));
}

static unsigned finding_count(const struct recover *recover)
{
    return recover_problem_count(recover) + recover->counts[RECOVER_REPAIRED] +
           recover->counts[RECOVER_GIVEN_UP] + recover->counts[RECOVER_NOTE];
}

/* The metadata is only read here. The partitions may belong to different brokers. */
static bool recover_named_partition(struct recover *recover, const char *path)
{
    unsigned before = finding_count(recover);
    bool is_open;

    if (text_ends_with(path, "-stray")) {
        cli_error(&recover->cli, "%s was set aside; use --adopt or --discard", path);
        return false;
    }
    if (!is_partition_path(path))
        return true;
    is_open = add_parent_dir(recover, path) && recover_check_dirs(recover) && recover_open_bucket(recover);
    if (is_open) {
        if (recover_load_metadata(recover, recover_metadata_dir(&recover->dirs),
                                  (struct metadata_repair){0}) != PST_OK)
            cli_hint(&recover->cli, "the metadata cannot be read; name the data directory to examine it");
        recover_partition(recover, recover->dirs.at, tree_name(path));
        if (finding_count(recover) == before && !recover->has_failed && !recover->cli.json &&
            !recover->cli.quiet)
            cli_printf(stdout, "%s: no record is missing or damaged\n", tree_name(path));
    }
    recover_close_dirs(&recover->dirs);
    return is_open;
}

static bool examine_or_repair(struct recover *recover)
{
    bool is_whole;

    for (unsigned i = 0; i < recover->backup_path_count && recover->bucket_url == NULL; i++)
        if (recover_add_dir(recover, &recover->backups, recover->backup_paths[i]) == NULL)
            return false;
    if (!each_argument(recover, add_whole_dir))
        return false;
    is_whole = recover->dirs.count > 0;
    if (is_whole && !(recover_check_dirs(recover) && recover_open_bucket(recover)))
        return false;
    recover_report_journals(recover);
    if (is_whole && recover_metadata(recover))
        recover_partitions(recover);
    recover_close_dirs(&recover->dirs);
    recover->cuts_tails = recover->accepts_loss;
    if (!each_argument(recover, recover_named_partition))
        recover->has_failed = true;
    if (is_whole || recover_problem_count(recover) > 0)
        recover_print_remedies(recover);
    return !recover->has_failed && recover_problem_count(recover) == 0;
}

static bool adopt_folders(struct recover *recover)
{
    return each_argument(recover, add_whole_dir) &&
           (recover->dirs.count > 0 || each_argument(recover, add_parent_dir)) &&
           recover_check_dirs(recover) &&
           recover_check(recover,
                         recover_load_metadata(recover, recover_metadata_dir(&recover->dirs),
                                               (struct metadata_repair){0}),
                         METADATA_DIR_NAME) &&
           each_argument(recover, recover_adopt);
}

/* Opening the directories for a change has replayed them. */
static bool replay_journals(struct recover *recover)
{
    if (!each_argument(recover, add_any_dir) || !recover_check_dirs(recover))
        return false;
    for (const struct data_dir *dir = recover->dirs.at; dir < recover->dirs.at + recover->dirs.count; dir++)
        recover_report(recover, recover->execute ? RECOVER_REPAIRED : RECOVER_NOTE, dir->path, NULL,
                       "%s %lld bytes from the journal into %u segment%s",
                       recover->execute ? "wrote" : "would write", (long long)dir->journal.size_bytes,
                       dir->journal.segment_count, dir->journal.segment_count == 1 ? "" : "s");
    recover_report_journals(recover);
    return true;
}

static bool run_recover_action(struct recover *recover)
{
    if (recover->replays)
        return replay_journals(recover);
    if (recover->sets_aside)
        return each_argument(recover, recover_set_aside);
    if (recover->discards)
        return each_argument(recover, recover_discard);
    if (recover->adopts)
        return adopt_folders(recover);
    if (recover->metadata_target != NULL)
        return each_argument(recover, add_any_dir) && recover_check_dirs(recover) &&
               recover_move_metadata(recover);
    if (recover->cli.dry_run && recover->backup_path_count == 0 && !recover->accepts_loss)
        return each_argument(recover, add_any_dir) && recover_predict_start(recover) == CLI_OK;
    if (recover->cli.dry_run) /* the examination says what --accept-loss would give up */
        recover->accepts_loss = false;
    return examine_or_repair(recover);
}

/* All files of a broker have the same owner. The top of a volume may belong to root, with access for
 * a group. */
static bool act_as_broker_user(struct recover *recover)
{
    for (int i = 0; i < recover->cli.argc && !recover->ownership.switched; i++) {
        const char *path = recover->cli.argv[i];
        char file[PATH_MAX];

        if (!ownership_begin(&recover->cli, path, &recover->ownership))
            return false;
        if (recover->execute && !recover->ownership.switched &&
            access(tree_path(path, META_PROPERTIES_FILE, file), F_OK) == 0 &&
            !ownership_begin(&recover->cli, file, &recover->ownership))
            return false;
    }
    return true;
}

static int run_recover(struct recover *recover)
{
    bool repairs = recover->backup_path_count > 0 || (recover->accepts_loss && !recover->adopts);
    int action_count = recover->replays + recover->sets_aside + recover->adopts + recover->discards +
                       (recover->metadata_target != NULL);

    if (action_count + (repairs || recover->makes_metadata) > 1)
        return cli_usage(
            &recover->cli,
            "--replay, --set-aside, --adopt, --discard and --move-metadata each need a command of their own");
    if (recover->bucket_url != NULL && recover->backup_path_count > 1)
        return cli_usage(&recover->cli,
                         "a bucket must be the only --from; run the command once for each backup");
    if (recover->bucket_url == NULL && recover->store.heads != NULL)
        return cli_usage(&recover->cli, "--head needs --from with the URL of a bucket");
    if (recover->cli.argc == 0)
        return cli_usage(&recover->cli, "expected a data directory");
    recover->execute = !recover->cli.dry_run && (repairs || action_count > 0);
    if (!act_as_broker_user(recover))
        return CLI_FAILED;
    recover->workers = scratch_log_start_workers(&recover->cli);
    cli_progress_start(&recover->progress, &recover->cli);
    recover->progress.unit = "partitions";
    return recover->workers != NULL && run_recover_action(recover) ? CLI_OK : CLI_FAILED;
}

static const struct cli_syntax syntax = {
    .command = "recover", .usage = usage, .examples = examples, CLI_FLAGS(recover_flags), .without = "bFXt"};

int cli_recover(int argc, char **argv)
{
    struct recover recover = {.store = STORE_FLAGS_INIT};
    int code = cli_read(&recover.cli, &syntax, argc, argv, &recover);

    if (code == CLI_OK)
        code = run_recover(&recover);
    recover_close_bucket(&recover);
    recover_free_restores(&recover);
    metadata_findings_free(&recover.metadata);
    recover_close_dirs(&recover.dirs);
    recover_close_dirs(&recover.backups);
    workers_free(recover.workers);
    ownership_end(&recover.ownership);
    cli_end(&recover.cli);
    return code;
}
