/* penstock restore: makes a standalone broker's data directory from the backup in a bucket.
 *
 * It reads the bucket twice: first to find reasons to refuse while the old broker is still the owner, and
 * again after the takeover, when that broker adds and deletes nothing more. */
#include "broker/core/metadata/metadata.h"
#include "broker/tools/backup/bucket_report.h"
#include "broker/tools/backup/restore_dir.h"
#include "broker/tools/backup/restore_files.h"
#include "broker/tools/backup/store_flags.h"
#include "client/cli/core/json_line.h"
#include "client/cli/core/offline.h"
#include "client/cli/core/ownership.h"
#include "client/cli/core/print.h"
#include "common/os/logger.h"
#include "protocol/decode/internal_records.h"
#include "protocol/health_report.h"

#include <inttypes.h>

static const char usage[] =
    "usage: penstock restore [OPTION]... URL DIRECTORY\n"
    "\n"
    "Makes an empty directory the data directory of a single node, from the backup that a broker or a\n"
    "cluster with penstock.tier.backup=true has made.  URL is its penstock.tier.url: s3://BUCKET/PREFIX\n"
    "or file:///PATH.  Records keep their offsets, and the history stays in the bucket.\n"
    "\n"
    "The command prints up to when each partition is complete.  It takes over the bucket, so the old\n"
    "brokers can no longer write there.  If it is interrupted, run it again.  It changes nothing and\n"
    "exits with 1 if the directory is not empty, or if objects are missing.\n"
    "\n" STORE_KEYS_HELP;

static const char examples[] = "  penstock restore --dry-run file:///mnt/backup /srv/restored\n"
                               "  penstock restore file:///mnt/backup /srv/restored\n";

struct restore {
    struct cli cli;
    struct store_settings store_settings;
    const char *cluster_id;
    int64_t node_id;  /* -1: not given */
    int64_t timeline; /* BACKUP_LAST_TIMELINE: not given */
    bool dry_run;
    bool accepts_loss;
    bool takes_unknown_topics;
    struct store *store;
    struct ownership ownership;
    struct restore_dir dir;
    struct bucket_contents bucket;
    struct bucket_histories histories;
    struct restore_files files;
};

static const struct cli_flag restore_flags[] = {
    {'n', "dry-run", NULL, CLI_SWITCH(struct restore, dry_run), NULL,
     "show what would be restored, and change nothing"},
    {0, "node-id", "N", CLI_NUMBER(struct restore, node_id, 0, INT32_MAX), NULL,
     "the new broker's node.id (default: the lowest of the old brokers)"},
    {0, "accept-loss", NULL, CLI_SWITCH(struct restore, accepts_loss), NULL,
     "give up damaged copies, and all records up to a partition's last missing object"},
    {0, "unknown-topics", NULL, CLI_SWITCH(struct restore, takes_unknown_topics), NULL,
     "also restore the topics that the backup's metadata lacks, with default settings"},
    {0, "cluster", "ID", CLI_TEXT(struct restore, cluster_id), NULL,
     "choose one of several clusters in the bucket"},
    {0, "timeline", "N", CLI_NUMBER(struct restore, timeline, 0, INT32_MAX), NULL,
     "choose the metadata from before or after a start from an empty or old disk"},
    STORE_FLAGS(struct restore, store_settings),
};

/* ---- choosing the topics ---- */

static bool shares_topic_name(const struct bucket_contents *bucket, const struct bucket_topic *topic)
{
    for (size_t i = 0; i < bucket->topic_count; i++) {
        const struct bucket_topic *other = bucket->topics[i];

        if (other != topic && !other->is_deleted && strcmp(other->name, topic->name) == 0)
            return true;
    }
    return false;
}

/* A coordinator's topic is useless without its number of partitions. */
static bool can_adopt_topic(const struct bucket_contents *bucket, const struct bucket_topic *topic)
{
    return !metadata_name_is_internal(str_of(topic->name)) && !shares_topic_name(bucket, topic);
}

/* A transaction's state could let a producer commit although some of its records are lost. */
static bool is_restored_topic(const void *arg, const struct bucket_topic *topic)
{
    const struct restore *restore = arg;

    if (topic->is_deleted || internal_topic_named(str_of(topic->name)) == INTERNAL_TRANSACTIONS)
        return false;
    return topic->is_in_metadata ||
           (restore->takes_unknown_topics && can_adopt_topic(&restore->bucket, topic));
}

/* ---- printing ---- */

static void print_omitted_topic(const struct restore *restore, const struct bucket_topic *topic)
{
    char id[UUID_TEXT_LENGTH + 1];

    uuid_format(&topic->id, id);
    if (restore->cli.json) {
        struct buf *json = bucket_report_line("omitted");

        json_put_text(json, "topic", str_of(topic->name));
        json_put_text(json, "topicId", str_of(id));
        json_put_text(json, "reason", str_of(topic->is_deleted ? "deleted" : "unknown"));
        json_line_end(stdout);
    } else if (topic->is_deleted) {
        cli_printf(stdout, "%s (id %s) is left out, because it was deleted\n", topic->name, id);
    } else {
        cli_printf(stdout, "%s (id %s) is left out, because the backup's metadata lacks it; %s\n",
                   topic->name, id,
                   can_adopt_topic(&restore->bucket, topic) ? "--unknown-topics restores it"
                                                            : "its objects stay in the bucket");
    }
}

static void print_restore_plan(const struct restore *restore)
{
    bucket_report_partitions(&restore->bucket, &restore->histories);
    for (size_t i = 0; i < restore->bucket.topic_count; i++) {
        const struct bucket_topic *topic = restore->bucket.topics[i];

        if (!is_restored_topic(restore, topic) &&
            internal_topic_named(str_of(topic->name)) != INTERNAL_TRANSACTIONS)
            print_omitted_topic(restore, topic);
    }
    fflush(stdout);
}

static void print_restore_json(const struct restore *restore)
{
    struct buf *json = bucket_report_summary(&restore->bucket, &restore->histories);

    json_put_bool(json, "restored", !restore->dry_run);
    json_put_number(json, "broker", restore->node_id);
    json_put_bool(json, "needsAuthorizer", restore->bucket.metadata.snapshot.has_authorizer);
    if (!restore->dry_run) {
        json_put_number(json, "committedTransactions", restore->files.committed_count);
        json_put_number(json, "abortedTransactions", restore->files.aborted_count);
        json_put_number(json, "repeatedDeliveries", restore->files.repeated_count);
    }
    json_line_end(stdout);
}

static void print_steps_after_restore(const struct restore *restore)
{
    const struct restore_files *files = &restore->files;

    if (files->committed_count + files->aborted_count > 0)
        printf("transactions that were open at a partition's end: %" PRId64 " committed, %" PRId64
               " aborted\n",
               files->committed_count, files->aborted_count);
    if (files->repeated_count > 0)
        printf("%" PRId64 " delayed records will be delivered again, because their targets may lack them\n",
               files->repeated_count);
    if (files->next_schema_id > 0)
        printf("new schemas get ids from %" PRId64 " on\n", files->next_schema_id);
    puts("\n1. Stop the old brokers and all clients.\n"
         "2. Start penstockd as a single node, with the old settings for security, retention and the store, "
         "and:");
    cli_printf(stdout, "     log.dirs=%s\n", restore->dir.path);
    printf("     node.id=%" PRId64 "\n", restore->node_id);
    cli_printf(stdout, "     penstock.tier.url=%s\n", store_url(restore->store));
    puts("     penstock.tier.backup=true");
    if (restore->bucket.metadata.snapshot.has_authorizer)
        puts("     authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer");
    puts("3. Retention and compaction are paused. Check the topics' settings, and resume them:\n"
         "     " CLEANUP_RESUME_COMMAND);
}

static void print_restore_result(const struct restore *restore)
{
    char local[UNITS_TEXT_BYTES], remote[UNITS_TEXT_BYTES];

    if (restore->cli.json)
        print_restore_json(restore);
    if (restore->cli.json || restore->cli.quiet)
        return;
    cli_printf(stdout, "%s %zu partitions: %s on the disk, %s only in the bucket\n",
               restore->dry_run ? "would restore" : "restored", restore->histories.count,
               units_format_size(restore->histories.copy_bytes, local),
               units_format_size(restore->histories.object_bytes, remote));
    if (!restore->dry_run)
        print_steps_after_restore(restore);
}

/* ---- the steps ---- */

/* Counts the topics that the last metadata lacks and this timeline has, or may have if it cannot be read. */
static size_t count_topics_left_in(const struct bucket_contents *bucket, int64_t timeline)
{
    const struct metadata_image *image = NULL;
    struct stored_snapshot stored;
    struct store_error error;
    size_t count = 0;
    enum pst_status status =
        backup_read_snapshot(bucket->store, bucket->cluster_id, timeline, &stored, &error);

    if (status == PST_OK)
        status = backup_load_image(&stored, &image, &error);
    for (size_t i = 0; i < bucket->topic_count; i++) {
        const struct bucket_topic *topic = bucket->topics[i];

        if (!topic->is_in_metadata && !topic->is_deleted)
            count += status != PST_OK || metadata_topic_find_by_id(image, &topic->id) != NULL;
    }
    metadata_release(image);
    buf_free(&stored.bytes);
    return count;
}

/* A broker with a fixed cluster id that is restarted after the loss of its disk backs up empty metadata. */
static bool require_timeline_choice(const struct restore *restore)
{
    int64_t last = restore->bucket.metadata.last_timeline;
    int64_t timeline = restore->timeline == BACKUP_LAST_TIMELINE ? last : 0;
    size_t count = 0;

    while (count == 0 && timeline > 0)
        count = count_topics_left_in(&restore->bucket, --timeline);
    if (count == 0)
        return true;
    cli_error(&restore->cli,
              "the last metadata lacks %zu of the bucket's topics, and a broker may have started from an "
              "empty or old disk; add --timeline %" PRId64
              " for the topics, users and ACLs from before that start, or --timeline %" PRId64
              " for the last ones. Compare them with --dry-run first",
              count, timeline, last);
    return false;
}

static bool has_unknown_topic(const struct bucket_contents *bucket)
{
    for (size_t i = 0; i < bucket->topic_count; i++)
        if (!bucket->topics[i]->is_in_metadata && !bucket->topics[i]->is_deleted)
            return true;
    return false;
}

static bool plan_restore(struct restore *restore, const char *cluster_id)
{
    enum history_depth depth = restore->accepts_loss ? HISTORY_COPIES : HISTORY_NAMES;

    bucket_histories_free(&restore->histories);
    bucket_contents_free(&restore->bucket);
    if (!bucket_contents_read(&restore->cli, restore->store, cluster_id, restore->timeline, &restore->bucket))
        return false;
    if (restore->bucket.image == NULL) {
        cli_error(&restore->cli,
                  "%s has no backup of the metadata; a broker makes one with penstock.tier.backup=true",
                  store_url(restore->store));
        return false;
    }
    if ((has_unknown_topic(&restore->bucket) && !require_timeline_choice(restore)) ||
        !bucket_histories_read(&restore->bucket, depth, is_restored_topic, restore, &restore->histories))
        return false;
    if (restore->histories.damaged_count == 0 || restore->accepts_loss)
        return true;
    print_restore_plan(restore);
    cli_error(&restore->cli,
              "objects are missing or damaged; put them back, or add --accept-loss to keep only the "
              "offsets shown. The new broker then deletes the rest");
    return false;
}

static bool write_restore(struct restore *restore, const struct uuid *token)
{
    struct restore_files *files = &restore->files;

    if (!plan_restore(restore, files->properties.cluster_id))
        return false;
    print_restore_plan(restore);
    return restore_files_write(files) &&
           bucket_record_restore(&restore->bucket, token, files->leader_epoch) &&
           restore_dir_finish(&restore->dir, &files->properties);
}

static bool execute_restore(struct restore *restore)
{
    struct uuid token = uuid_random();

    restore->files = (struct restore_files){
        .bucket = &restore->bucket,
        .histories = &restore->histories,
        .path = restore->dir.path,
        .properties = {.version = 1, .node_id = (int32_t)restore->node_id, .directory_id = uuid_random()}};
    memcpy(restore->files.properties.cluster_id, restore->bucket.cluster_id,
           sizeof restore->bucket.cluster_id);
    umask(umask(0) | 027); /* the metadata holds the SCRAM credentials */
    if (!cli_confirm(&restore->cli,
                     "The old brokers will no longer be able to write to this bucket. Restore?") ||
        !restore_dir_begin(&restore->dir, restore->histories.copy_bytes) ||
        !bucket_take_over(&restore->bucket, &token))
        return false;
    if (write_restore(restore, &token))
        return true;
    cli_error(&restore->cli,
              "the restore is unfinished, and the old brokers can no longer write to the bucket; remove "
              "the cause and run it again");
    return false;
}

static int run_restore(struct restore *restore)
{
    const struct metadata_image *image;
    int code;

    if (restore->cli.argc != 2)
        return cli_usage(&restore->cli, "expected the bucket's URL and an empty directory");
    restore->dir.path = restore->cli.argv[1];
    logger_set_level_of(0, LOGGER_ERROR - 1); /* the output replaces the logs' messages */
    code = store_flags_open(&restore->cli, &restore->store_settings, restore->cli.argv[0], &restore->store);
    if (code != CLI_OK)
        return code;
    if (!ownership_begin(&restore->cli, restore->dir.path, &restore->ownership) ||
        !restore_dir_check(&restore->dir) || !plan_restore(restore, restore->cluster_id))
        return CLI_FAILED;
    image = restore->bucket.image;
    if (restore->node_id < 0)
        restore->node_id = metadata_broker_count(image) > 0 ? metadata_broker_at(image, 0)->id : 1;
    if (restore->dry_run)
        print_restore_plan(restore);
    else if (!execute_restore(restore))
        return CLI_FAILED;
    print_restore_result(restore);
    return CLI_OK;
}

static const struct cli_syntax syntax = {
    .command = "restore", .usage = usage, .examples = examples, CLI_FLAGS(restore_flags), .without = "bFXtP"};

int cli_restore(int argc, char **argv)
{
    struct restore restore = {
        .node_id = -1, .timeline = BACKUP_LAST_TIMELINE, .dir = {.cli = &restore.cli, .lock_fd = -1}};
    int code = cli_read(&restore.cli, &syntax, argc, argv, &restore);

    if (code == CLI_OK)
        code = run_restore(&restore);
    bucket_histories_free(&restore.histories);
    bucket_contents_free(&restore.bucket);
    store_close(restore.store);
    restore_dir_close(&restore.dir);
    ownership_end(&restore.ownership);
    cli_end(&restore.cli);
    return code;
}
