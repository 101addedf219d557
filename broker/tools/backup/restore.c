/* penstock restore: makes a standalone broker's data directory from the backup in a bucket. */
#include "broker/core/metadata/configs/queue_configs.h"
#include "broker/core/metadata/image/image_change.h"
#include "broker/core/metadata/metadata.h"
#include "broker/tools/backup/bucket_report.h"
#include "broker/tools/backup/bucket_rounds.h"
#include "broker/tools/backup/coordinator_state.h"
#include "broker/tools/backup/legacy_backup.h"
#include "broker/tools/backup/log_download.h"
#include "broker/tools/backup/restore_dir.h"
#include "broker/tools/backup/restore_files.h"
#include "broker/tools/backup/restored_gaps.h"
#include "broker/tools/backup/whole_txns.h"
#include "client/cli/core/json_line.h"
#include "client/cli/core/offline.h"
#include "client/cli/core/ownership.h"
#include "client/cli/core/print.h"
#include "common/minmax.h"
#include "common/os/logger.h"
#include "protocol/decode/internal_records.h"
#include "protocol/health_report.h"
#include "protocol/ops/part_list.h"
#include "protocol/txn_marker.h"

#include <inttypes.h>

static const char usage[] =
    "usage: penstock restore [OPTION]... URL DIRECTORY\n"
    "       penstock restore [OPTION]... -c FILE DIRECTORY\n"
    "\n"
    "Makes an empty directory the data directory of a single node, from the backup that a broker or a\n"
    "cluster with penstock.tier.backup=true has made.  URL is its penstock.tier.url: s3://BUCKET/PREFIX\n"
    "or file:///PATH.  Records keep their offsets.  Closed segments stay in the bucket, unless you add\n"
    "--download.\n"
    "\n"
    "The command only reads the bucket, and prints up to when each partition is complete.  The new broker\n"
    "continues the backup, unless you add --rehearse.  If the command is interrupted, run it again: it\n"
    "keeps what it has downloaded.  It changes nothing and exits with 1 if the directory is not empty, or\n"
    "if objects are missing or a first backup is unfinished.  The command penstock undelete brings\n"
    "one topic back into a running broker.\n"
    "\n" STORE_FILE_HELP;

static const char examples[] =
    "  penstock restore --dry-run file:///mnt/backup /srv/restored\n"
    "  penstock restore file:///mnt/backup /srv/restored\n"
    "  penstock restore -c /etc/penstock/penstock.properties /var/lib/penstock\n"
    "  penstock restore --rehearse file:///mnt/backup /srv/trial\n"
    "  penstock restore --at -2h --topic orders --download file:///mnt/backup /srv/orders\n";

#define USUAL_UNDONE_MS 600000 /* the commits of so long are undone without --accept-loss */

struct restore {
    struct cli cli;
    struct store_flags flags;
    struct buf topics; /* separated by commas; empty: all */
    int64_t node_id;   /* -1: not given */
    bool accepts_loss;
    bool takes_unknown_topics;
    bool keeps_partial_txns;
    struct ownership ownership;
    struct restore_dir dir;
    struct bucket_contents bucket;
    struct bucket_histories histories;
    struct decided_txns decided;
    struct whole_txns whole;
    struct restore_files files;
};

static bool add_restored_topic_name(void *arg, const char *name)
{
    struct restore *restore = arg;

    buf_printf(&restore->topics, "%s%s", restore->topics.length > 0 ? "," : "", name);
    restore->files.has_all_topics = false;
    restore->files.is_rehearsal = true;
    if (name[0] != '\0' && restore->topics.status == PST_OK)
        return true;
    cli_error(&restore->cli, "--topic needs a topic's name");
    return false;
}

static const struct cli_flag restore_flags[] = {
    {0, "rehearse", NULL, CLI_SWITCH(struct restore, files.is_rehearsal), NULL,
     "make a broker that never writes to the bucket"},
    {0, "download", NULL, CLI_SWITCH(struct restore, files.downloads_all), NULL,
     "download all records, so that the broker does not need the bucket"},
    {'t', "topic", "TOPIC", CLI_EACH(add_restored_topic_name), NULL,
     "leave out the other topics; may be repeated, and implies --rehearse"},
    {0, "promote", NULL, CLI_SWITCH(struct restore, files.founds_cluster), NULL,
     "make the first node of a new cluster, instead of a single node"},
    {0, "node-id", "N", CLI_NUMBER(struct restore, node_id, 0, INT32_MAX), NULL,
     "the new broker's node.id (default: the lowest of the old brokers)"},
    {0, "accept-loss", NULL, CLI_SWITCH(struct restore, accepts_loss), NULL,
     "leave out the records of missing and damaged objects"},
    {0, "partial-transactions", NULL, CLI_SWITCH(struct restore, keeps_partial_txns), NULL,
     "keep a cluster's last transactions, even if the backup lacks parts of them"},
    {0, "unknown-topics", NULL, CLI_SWITCH(struct restore, takes_unknown_topics), NULL,
     "also restore the topics that the backup's metadata lacks, with default settings"},
    {0, "timeline", "N", CLI_NUMBER(struct restore, flags.timeline, 0, INT32_MAX), NULL,
     "choose the metadata from before or after a start from an empty or old disk"},
    STORE_FLAGS(struct restore, flags, NULL, NULL),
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

/* A topic is of little use without its groups and schemas, and a queue needs all its parts. */
static bool is_requested_topic(const struct restore *restore, struct str name)
{
    struct part_owner owner =
        part_owner_of_topic(name, queue_of_topic(restore->bucket.metadata.image, name), str_null());

    return restore->files.has_all_topics || str_list_has(buf_view(&restore->topics), name) ||
           str_list_has(buf_view(&restore->topics), owner.name) || metadata_name_is_internal(name) ||
           owner.kind == OWNER_REGISTRY;
}

static bool require_requested_topics(const struct restore *restore)
{
    struct str rest = buf_view(&restore->topics), name;

    while (!restore->files.has_all_topics && str_next_item(&rest, &name)) {
        if (bucket_require_topic(&restore->bucket, tier_key_of("%.*s", STR_FORMAT(name)).text) == NULL)
            return false;
        if (metadata_topic_find(restore->bucket.metadata.image, name) == NULL &&
            !restore->takes_unknown_topics) {
            cli_error(&restore->cli,
                      "the metadata of this round lacks the topic %.*s; choose another round with --at, or "
                      "add --unknown-topics",
                      STR_FORMAT(name));
            return false;
        }
    }
    return true;
}

/* A transaction's state could let a producer commit although some of its records are lost. */
static bool is_restored_topic(const void *arg, const struct bucket_topic *topic)
{
    const struct restore *restore = arg;

    if (topic->is_deleted || !is_requested_topic(restore, str_of(topic->name)) ||
        internal_topic_named(str_of(topic->name)) == INTERNAL_TRANSACTIONS)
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

static void print_topics_with_gaps(const struct bucket_histories *histories)
{
    const struct bucket_topic *last = NULL;

    for (const struct partition_history *history = histories->at; history < histories->at + histories->count;
         history++) {
        if (history->offset_after_gap == 0 || history->topic == last)
            continue;
        cli_printf(stdout, "%s %s", last == NULL ? "the offsets get a gap in" : ",", history->topic->name);
        last = history->topic;
    }
    if (last != NULL)
        puts("; " GAP_MARKER_CLIENTS_TEXT);
}

static bool has_txn_cut(const struct whole_txns *whole)
{
    return whole->is_planned && whole->cut_ms != INT64_MAX;
}

static void print_undone_txns(const struct whole_txns *whole)
{
    char when[ROUND_TIME_BYTES];

    if (has_txn_cut(whole))
        printf("the transactions from %s on are aborted, because the backup may lack parts of them; "
               "--partial-transactions keeps them\n",
               bucket_round_time(whole->cut_ms, when));
}

static void print_restore_plan(const struct restore *restore)
{
    bucket_report_partitions(&restore->bucket, &restore->histories);
    bucket_report_problems(&restore->decided.states);
    for (size_t i = 0; i < restore->bucket.topic_count; i++) {
        const struct bucket_topic *topic = restore->bucket.topics[i];

        if (!is_restored_topic(restore, topic) && is_requested_topic(restore, str_of(topic->name)) &&
            internal_topic_named(str_of(topic->name)) != INTERNAL_TRANSACTIONS)
            print_omitted_topic(restore, topic);
    }
    if (!restore->cli.json && !restore->cli.quiet)
        print_topics_with_gaps(&restore->histories);
    if (!restore->cli.json)
        print_undone_txns(&restore->whole);
    fflush(stdout);
}

static void print_restore_json(const struct restore *restore)
{
    struct buf *json = bucket_report_summary(&restore->bucket, &restore->histories);

    json_put_bool(json, "restored", !restore->cli.dry_run);
    json_put_bool(json, "isRehearsal", restore->files.is_rehearsal);
    json_put_number(json, "broker", restore->node_id);
    json_put_bool(json, "needsAuthorizer", restore->bucket.metadata.has_authorizer);
    json_put_bool(json, "hasWholeTransactions", restore->files.is_one_moment || restore->whole.is_planned);
    json_put_number(json, "undoneCommits", restore->whole.undone_count);
    json_put_known(json, "undoneFrom", has_txn_cut(&restore->whole) ? restore->whole.cut_ms : -1);
    if (!restore->cli.dry_run) {
        json_put_number(json, "committedTransactions", restore->files.committed_count);
        json_put_number(json, "abortedTransactions", restore->files.aborted_count);
        json_put_number(json, "repeatedDeliveries", restore->files.repeated_count);
    }
    json_line_end(stdout);
}

static bool are_all_final(const struct bucket_histories *histories)
{
    for (size_t i = 0; i < histories->count; i++)
        if (!histories->at[i].is_final)
            return false;
    return true;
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
    if (!files->is_one_moment && !files->has_whole_txns && !are_all_final(&restore->histories))
        puts("the partitions end at different moments, so transactions may be incomplete; rebuild any state "
             "that "
             "applications derive from them");
    if (files->downloads_all && !files->founds_cluster) {
        puts("\nIf you are repairing a data directory that you still have, start no broker on this copy.");
        cli_printf(stdout, "Run penstock recover --from %s DATA_DIR, which keeps your newer records.\n",
                   restore->dir.path);
        fputs("Otherwise:", stdout);
    }
    printf("\n1. %s\n", files->is_rehearsal
                            ? "The old brokers may keep running, because this one never writes to the bucket."
                            : "Stop the old brokers and all clients.");
    printf("2. Start penstockd as %s, with the old settings for security, retention and the store, and:\n",
           files->founds_cluster ? "a broker and controller" : "a single node");
    cli_printf(stdout, "     log.dirs=%s\n", restore->dir.path);
    printf("     node.id=%" PRId64 "\n", restore->node_id);
    if (!files->is_rehearsal || !files->downloads_all)
        cli_printf(stdout, "     penstock.tier.url=%s\n", store_url(restore->bucket.store));
    if (!files->is_rehearsal)
        puts("     penstock.tier.backup=true");
    if (restore->bucket.metadata.has_authorizer)
        puts("     authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer");
    if (files->founds_cluster) {
        cli_printf(stdout,
                   "   Start the other nodes with empty directories and penstock.cluster.id=%s, and run:\n",
                   files->properties.cluster_id);
        puts("     penstock cluster upgrade --execute\n"
             "     penstock partitions replicate --all -r 3 --execute\n"
             "     penstock partitions rebalance --execute");
    }
    if (files->is_rehearsal) /* without -b, the command would go to the user's real broker */
        puts("3. Retention and compaction are paused. To resume them, fill in the rehearsal's address:\n"
             "     " CLEANUP_RESUME_COMMAND " -b HOST:PORT");
    else
        puts("3. Retention and compaction are paused. "
             "Check the topics' settings and what retention would delete:\n"
             "     penstock cluster defaults " CLEANUP_PAUSED_KEY "= --dry-run\n"
             "   Then resume them:\n"
             "     " CLEANUP_RESUME_COMMAND);
    if (files->has_gaps)
        puts("4. Any records from after the round are lost, so new ones follow after a gap in the offsets.");
}

static void print_restore_result(const struct restore *restore)
{
    char local[UNITS_TEXT_BYTES], remote[UNITS_TEXT_BYTES];
    int64_t downloaded_bytes = logs_download_bytes(&restore->histories, restore->files.downloads_all) -
                               restore->histories.copy_bytes;

    if (restore->cli.json)
        print_restore_json(restore);
    if (restore->cli.json || restore->cli.quiet)
        return;
    cli_printf(stdout, "%s %zu partition%s: %s on the disk, %s only in the bucket\n",
               restore->cli.dry_run ? "would restore" : "restored", restore->histories.count,
               cli_plural(restore->histories.count),
               units_format_size(restore->histories.copy_bytes + downloaded_bytes, local),
               units_format_size(restore->histories.object_bytes - downloaded_bytes, remote));
    if (restore->histories.object_bytes > downloaded_bytes)
        puts("Apache Kafka cannot read the records that stay in the bucket; before you give it this "
             "directory, restore with --download");
    if (!restore->cli.dry_run)
        print_steps_after_restore(restore);
}

/* ---- the steps ---- */

/* The records are worth more than a refusal, but they are not all that the broker had. */
static bool accept_tiered_only(struct restore *restore, bool had_backup)
{
    struct bucket_contents *bucket = &restore->bucket;

    if (!restore->takes_unknown_topics && !restore->accepts_loss) {
        if (!had_backup)
            cli_error(&restore->cli,
                      "%s has no backup, which a broker makes with penstock.tier.backup=true; --accept-loss "
                      "restores the uploaded segments of its tiered topics",
                      store_url(bucket->store));
        return false;
    }
    if (bucket->metadata.image != NULL)
        return true;
    cli_error(&restore->cli,
              "the bucket has no metadata, so the new broker has no users, ACLs or topic settings");
    restore->takes_unknown_topics = true;
    bucket->metadata.image = image_new();
    return bucket->metadata.image != NULL || bucket_lacks_memory(bucket);
}

/* A cluster would ignore the suspension. */
static bool check_restored_acls(const struct restore *restore)
{
    const struct metadata_configs *defaults =
        metadata_configs_find(restore->bucket.metadata.image, METADATA_RESOURCE_BROKER, STR_LITERAL(""));

    if (!restore->files.founds_cluster ||
        !str_equal_text(metadata_config_get(defaults, STR_LITERAL(ACLS_SUSPENDED_KEY)), "true"))
        return true;
    cli_error(&restore->cli, "the broker had lost metadata; restore it without --promote, check its ACLs and "
                             "users, and run `" ACLS_RESUME_COMMAND "`");
    return false;
}

static bool read_restored_histories(struct restore *restore)
{
    enum history_depth depth = restore->files.downloads_all ? HISTORY_ALL : HISTORY_COPIES;

    return bucket_histories_read(&restore->bucket, restore->accepts_loss ? depth : HISTORY_NAMES,
                                 is_restored_topic, restore, &restore->histories) &&
           decided_txns_read(&restore->bucket, &restore->decided) &&
           (restore->files.is_rehearsal || restored_gaps_plan(&restore->bucket, &restore->histories));
}

static bool plan_whole_txns(struct restore *restore)
{
    if (bucket_is_one_moment(&restore->bucket) || restore->keeps_partial_txns)
        return true;
    if (!whole_txns_plan(&restore->bucket, &restore->histories, &restore->decided, &restore->whole))
        return false;
    restore->files.has_whole_txns = restore->whole.is_planned;
    return true;
}

static bool lacks_round_of_leader(const struct partition_history *history)
{
    const struct bucket_contents *bucket = history->bucket;
    const struct metadata_topic *topic =
        metadata_topic_find_by_id(bucket->metadata.image, &history->topic->id);

    for (size_t i = 0; i < bucket->round_count; i++)
        if (bucket->rounds[i].header.is_standalone ||
            bucket->rounds[i].header.node_id == topic->partitions[history->index]->leader)
            return false;
    return true;
}

static const char *advice_for_unfinished(const struct restore *restore,
                                         const struct partition_history *history)
{
    if (restore->flags.at != NULL)
        return " from that time; choose a later one";
    if (!history->is_legacy && lacks_round_of_leader(history))
        return ", because its leader's round is missing; put it back, name it with --head";
    return " yet; let its broker finish the first one";
}

static bool require_finished_partitions(const struct restore *restore,
                                        const struct bucket_histories *histories)
{
    for (size_t i = 0; i < histories->count; i++) {
        const struct partition_history *history = &histories->at[i];

        if (!history->is_unfinished)
            continue;
        cli_error(&restore->cli, "%s-%d has no complete backup%s, or add --accept-loss to restore the rest",
                  history->topic->name, history->index, advice_for_unfinished(restore, history));
        return false;
    }
    return true;
}

/* One broker whose backup is far behind would otherwise take all later transactions of the others. */
static bool require_recent_txn_cut(const struct restore *restore)
{
    const struct whole_txns *whole = &restore->whole;
    int64_t usual_ms = USUAL_UNDONE_MS;
    char from[ROUND_TIME_BYTES], to[ROUND_TIME_BYTES];

    for (size_t i = 0; i < restore->bucket.round_count; i++)
        usual_ms = max_i64(usual_ms, restore->bucket.rounds[i].header.silence_ms);
    if (whole->undone_count == 0 || whole->last_ms - whole->cut_ms <= usual_ms)
        return true;
    cli_error(&restore->cli,
              "the backup of some partitions is far behind, so it may lack parts of the transactions from %s "
              "to %s; let their broker finish its backup, add --accept-loss to abort them all, or add "
              "--partial-transactions and rebuild the state of your applications",
              bucket_round_time(whole->cut_ms, from), bucket_round_time(whole->last_ms, to));
    return false;
}

static bool plan_restore(struct restore *restore)
{
    struct bucket_contents *bucket = &restore->bucket;
    bool had_backup;

    if (!bucket_contents_read(bucket) || !bucket_report_ended_backups(bucket, &had_backup) ||
        (!bucket->metadata.has_backup && !accept_tiered_only(restore, had_backup)) ||
        !legacy_require_timeline(bucket) || !bucket_check_kept_original(bucket) ||
        !require_requested_topics(restore) || !check_restored_acls(restore) ||
        !read_restored_histories(restore) || !plan_whole_txns(restore))
        return false;
    restore->histories.damaged_count += restore->decided.states.damaged_count;
    restore->files.is_one_moment = bucket_is_one_moment(bucket) && restore->histories.damaged_count == 0;
    print_restore_plan(restore);
    if (restore->accepts_loss)
        return true;
    if (restore->histories.damaged_count == 0)
        return require_finished_partitions(restore, &restore->histories) &&
               require_finished_partitions(restore, &restore->decided.states) &&
               require_recent_txn_cut(restore);
    cli_error(&restore->cli, "objects are missing or damaged; put them back, choose an earlier round with "
                             "--at, or add --accept-loss to restore the rest");
    return false;
}

static bool execute_restore(struct restore *restore)
{
    struct restore_files *files = &restore->files;

    restore->bucket.generation++;
    files->path = restore->dir.path;
    files->properties = (struct meta_properties){
        .version = 1, .node_id = (int32_t)restore->node_id, .directory_id = uuid_random()};
    memcpy(files->properties.cluster_id, restore->bucket.cluster_id, sizeof restore->bucket.cluster_id);
    umask(umask(0) | 027); /* the metadata holds the SCRAM credentials */
    if (!restore_dir_begin(&restore->dir))
        return false;
    if (restore_files_write(files) && restore_dir_finish(&restore->dir, &files->properties))
        return true;
    cli_error(&restore->cli, "the restore is unfinished; remove the cause, and run it again");
    return false;
}

static int run_restore(struct restore *restore)
{
    const struct metadata_image *image;
    int code;

    if (restore->cli.argc != 2)
        return cli_usage(&restore->cli, "expected the bucket's URL or -c FILE, and an empty directory");
    if (restore->files.founds_cluster && restore->files.is_rehearsal)
        return cli_usage(&restore->cli,
                         "--rehearse and --topic need a single node, because a cluster's other "
                         "nodes would write to the bucket; leave out --promote");
    restore->dir.path = restore->cli.argv[1];
    logger_set_level_of(0, LOGGER_ERROR - 1); /* the output replaces the logs' messages */
    if (!ownership_begin(&restore->cli, restore->dir.path, &restore->ownership))
        return CLI_FAILED;
    code = bucket_open(&restore->cli, &restore->flags, restore->cli.argv[0], &restore->bucket);
    if (code != CLI_OK)
        return code;
    if (!restore_dir_check(&restore->dir) || !plan_restore(restore))
        return CLI_FAILED;
    image = restore->bucket.metadata.image;
    if (restore->node_id < 0)
        restore->node_id = metadata_broker_count(image) > 0 ? metadata_broker_at(image, 0)->id : 1;
    if (restore->cli.dry_run)
        logs_warn_of_space(&restore->bucket, &restore->histories, restore->dir.path,
                           restore->files.downloads_all);
    else if (!execute_restore(restore))
        return CLI_FAILED;
    print_restore_result(restore);
    return CLI_OK;
}

static const struct cli_syntax syntax = {
    .command = "restore", .usage = usage, .examples = examples, CLI_FLAGS(restore_flags), .without = "bFXtP"};

int cli_restore(int argc, char **argv)
{
    struct restore restore = {.node_id = -1,
                              .flags = STORE_FLAGS_INIT,
                              .files = {.bucket = &restore.bucket,
                                        .histories = &restore.histories,
                                        .decided = &restore.decided,
                                        .has_all_topics = true},
                              .dir = {.cli = &restore.cli, .lock_fd = -1}};
    int code;

    buf_init(&restore.topics, INT32_MAX);
    code = cli_read(&restore.cli, &syntax, argc, argv, &restore);
    if (code == CLI_OK)
        code = store_flags_read_file(&restore.cli, &restore.flags, 0);
    if (code == CLI_OK)
        code = run_restore(&restore);
    bucket_histories_free(&restore.histories);
    decided_txns_free(&restore.decided);
    bucket_close(&restore.bucket);
    buf_free(&restore.topics);
    restore_dir_close(&restore.dir);
    ownership_end(&restore.ownership);
    store_flags_free(&restore.flags);
    cli_end(&restore.cli);
    return code;
}
