#include "protocol/health_report.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define DISK_LOW_PERCENT 10

static const struct {
    const char *name;
    enum health_level level;
    const char *one; /* the subject, after its count; NULL: the text has no count */
    const char *many;
    const char *text;
} checks[CHECK_COUNT] = {
    [CHECK_DIR_FAILED] = {"dir_failed", HEALTH_LEVEL_BAD, "log directory has", "log directories have",
                          "failed: repair the disk and restart the broker"},
    [CHECK_DIR_STALLED] =
        {"dir_stalled", HEALTH_LEVEL_BAD, "log directory is", "log directories are",
         "stalled, so nothing can be written there: check the disk, or thaw its file system"},
    [CHECK_DISK_FULL] =
        {"disk_full", HEALTH_LEVEL_BAD, "log directory is", "log directories are",
         "full, so no new records are stored there: add space, shorten retention or delete topics; "
         "penstock cluster status names the command for the largest topic"},
    [CHECK_NO_INODES] = {"no_inodes", HEALTH_LEVEL_BAD, "broker has", "brokers have",
                         "no free inodes, so no new segment can be created there: shorten retention, "
                         "delete topics, or remove other programs' files"},
    [CHECK_ACLS_SUSPENDED] = {"acls_suspended", HEALTH_LEVEL_BAD, NULL, NULL, ACLS_SUSPENDED_TEXT},
    [CHECK_NO_CONTROLLER] = {"no_controller", HEALTH_LEVEL_BAD, NULL, NULL,
                             "no controller is active, so no broker can fail over: " NO_CONTROLLER_HELP},
    [CHECK_NO_LEADER] = {"no_leader", HEALTH_LEVEL_BAD, "partition is", "partitions are",
                         "offline and cannot be read or written"},
    [CHECK_DAMAGED] =
        {"damaged", HEALTH_LEVEL_BAD, "partition has", "partitions have",
         "damaged records that consumers cannot read: see log.damaged in the broker's log. A broker repairs "
         "them from other replicas or its bucket; otherwise stop it and run `penstock recover DIR...`"},
    [CHECK_RECORDS_LOST] =
        {"records_lost", HEALTH_LEVEL_BAD, "broker has", "brokers have",
         "lost records: `penstock cluster losses` lists them, and names the command that ends this report"},
    [CHECK_REMOTE_MISSING] = {"remote_missing", HEALTH_LEVEL_BAD, "broker does", "brokers do",
                              "not find tiered records, so consumers cannot read them: check "
                              "penstock.tier.url, and run `penstock bucket verify`"},
    [CHECK_TXN_HANGING] =
        {"hanging_transaction", HEALTH_LEVEL_BAD, "partition has", "partitions have",
         "a hanging transaction, which holds back read_committed consumers: once all partitions have "
         "leaders, run `penstock transactions hanging --older-than 0s --execute`"},
    [CHECK_UNDER_MIN_ISR] = {"under_min_insync", HEALTH_LEVEL_BAD, "partition is", "partitions are",
                             "below min.insync.replicas, so producers with acks=all are refused"},
    [CHECK_BROKER_DOWN] = {"broker_down", HEALTH_LEVEL_DEGRADED, "broker is", "brokers are", "down"},
    [CHECK_BROKER_SILENT] = {"broker_silent", HEALTH_LEVEL_DEGRADED, "broker does", "brokers do",
                             "not respond: check the process and the network"},
    [CHECK_CONTROLLER_DOWN] = {"controller_down", HEALTH_LEVEL_DEGRADED, "controller is", "controllers are",
                               "down"},
    [CHECK_NOT_VOTING] = {"not_voting", HEALTH_LEVEL_DEGRADED, "node runs", "nodes run",
                          "a controller that does not vote: see the controller's lines in that node's log"},
    [CHECK_CONTROLLER_LOG_REMOVED] = {"controller_log_removed", HEALTH_LEVEL_DEGRADED, "node has",
                                      "nodes have",
                                      "lost the controller's log: " CONTROLLER_LOG_REMOVED_HELP},
    [CHECK_UNDER_REPLICATED] = {"under_replicated", HEALTH_LEVEL_DEGRADED, "partition is", "partitions are",
                                "under-replicated"},
    [CHECK_METADATA_UNPROTECTED] =
        {"metadata_unprotected", HEALTH_LEVEL_DEGRADED, NULL, NULL,
         "the broker cannot write both copies of its metadata: free space or repair the disk"},
    [CHECK_REGISTRY_BROKEN] =
        {"registry_broken", HEALTH_LEVEL_DEGRADED, NULL, NULL,
         "the schema registry cannot store schemas safely: penstock cluster status names the cause"},
    [CHECK_QUEUE_INCOMPLETE] = {"queue_incomplete", HEALTH_LEVEL_DEGRADED, NULL, NULL,
                                "a queue lacks one of its parts: penstock cluster status names the queue, "
                                "and the command that completes it"},
    [CHECK_QUEUE_BLOCKED] = {"queue_blocked", HEALTH_LEVEL_DEGRADED, NULL, NULL,
                             "a queue is blocked, so jobs or dead letters wait: penstock cluster status "
                             "names the queue and the cause"},
    [CHECK_BUCKET_TAKEN] = {"bucket_taken", HEALTH_LEVEL_DEGRADED, "broker shares", "brokers share",
                            "the bucket with a clone, an old copy or a restored broker: stop the one that "
                            "you do not need, then run `penstock bucket forget` for its head"},
    [CHECK_STORE_FAILING] = {"store_failing", HEALTH_LEVEL_DEGRADED, "broker gets", "brokers get",
                             "errors from the object store, so uploads or reads of old records wait: check "
                             "the store, the network and the credentials"},
    [CHECK_MIRROR_STOPPED] = {"mirror_stopped", HEALTH_LEVEL_DEGRADED, NULL, NULL,
                              "the mirror has stopped a copy that could not stay exact, or a promoted topic "
                              "has new records at the source: `penstock mirror "
                              "status` gives the reason and the remedy"},
    [CHECK_MIRROR_UNPROTECTED] =
        {"mirror_unprotected", HEALTH_LEVEL_DEGRADED, NULL, NULL,
         "a copy has a replica on a broker that would let clients write to it: see `penstock mirror status`"},
    [CHECK_MIRROR_WAITING] =
        {"mirror_waiting", HEALTH_LEVEL_DEGRADED, NULL, NULL,
         "the mirror cannot copy for now, so its copies fall behind: see `penstock mirror status`"},
    [CHECK_PROGRESS_STOPPED] = {"progress_stopped", HEALTH_LEVEL_AT_RISK, "broker has", "brokers have",
                                "no free space at all, so commits, transactions and queues have stopped too: "
                                "stop the program that fills the disk, and free space"},
    [CHECK_CONTROLLER_UNREACHABLE] = {"controller_unreachable", HEALTH_LEVEL_AT_RISK, "broker cannot",
                                      "brokers cannot",
                                      "connect to a controller that votes, so a failover may fail: check the "
                                      "firewall and the address that penstock cluster status names"},
    [CHECK_REQUESTS_FAILING] = {"requests_failing", HEALTH_LEVEL_AT_RISK, NULL, NULL,
                                "requests have been failing with broker errors for a minute: see the "
                                "broker's log"},
    [CHECK_CONNECTIONS_REFUSED] = {"connections_refused", HEALTH_LEVEL_AT_RISK, "broker has", "brokers have",
                                   "been at a limit on connections for a minute, so new clients wait or are "
                                   "refused: penstock cluster status names the limit"},
    [CHECK_LOG_BLOCKED] = {"log_blocked", HEALTH_LEVEL_AT_RISK, "broker refuses", "brokers refuse",
                           "changes of topics, settings and users, because the log is not being read: check "
                           "the log collector, or the disk of the log file"},
    [CHECK_METADATA_BEHIND] = {"metadata_behind", HEALTH_LEVEL_AT_RISK, "broker applies", "brokers apply",
                               "no changes to topics, users or ACLs: see control.behind in the broker's log"},
    [CHECK_CERTIFICATE_EXPIRING] = {"certificate_expiring", HEALTH_LEVEL_AT_RISK, "broker has",
                                    "brokers have",
                                    "a certificate that expires soon or has expired, which locks clients "
                                    "out: replace the key store's files"},
    [CHECK_CRL_EXPIRING] = {"crl_expiring", HEALTH_LEVEL_AT_RISK, "broker has", "brokers have",
                            "a CRL that expires soon or has expired, which locks out all certificates of its "
                            "CA: put a new one into ssl.crl.location"},
    [CHECK_RENEWAL_REFUSED] =
        {"renewal_refused", HEALTH_LEVEL_AT_RISK, "broker has", "brokers have",
         "refused new TLS files, so the old certificate stays: penstock cluster status gives the reason"},
    [CHECK_TOKEN_KEYS_FAILING] = {"token_keys_failing", HEALTH_LEVEL_AT_RISK, "broker fails", "brokers fail",
                                  "to read the keys for OAuth tokens, so logins may be refused: penstock "
                                  "cluster status gives the reason"},
    [CHECK_SETTINGS_UNAPPLIED] = {"settings_unapplied", HEALTH_LEVEL_AT_RISK, "broker has", "brokers have",
                                  "settings that are not in force: penstock cluster status names them"},
    [CHECK_SETTINGS_DIFFER] = {"settings_differ", HEALTH_LEVEL_AT_RISK, NULL, NULL,
                               "the brokers' settings differ, so a failover or a move can delete or expose "
                               "records: penstock cluster status names the setting"},
    [CHECK_SINGLE_REPLICA] = {"single_replica", HEALTH_LEVEL_AT_RISK, "partition has", "partitions have",
                              "only one replica, and would be lost with one disk: let penstock cluster "
                              "promote finish, or run penstock partitions replicate --all -r 3.  For a topic "
                              "that needs no more, set its min.insync.replicas=1"},
    [CHECK_MIRROR_BEHIND] =
        {"mirror_behind", HEALTH_LEVEL_AT_RISK, NULL, NULL,
         "a compacted copy is so far behind that it will soon stop: raise delete.retention.ms at the source"},
    [CHECK_MIRROR_INCOMPLETE] = {"mirror_incomplete", HEALTH_LEVEL_AT_RISK, NULL, NULL,
                                 "the mirror leaves out a topic, its settings or the offsets of groups: see "
                                 "`penstock mirror status`"},
    [CHECK_ACLS_UNENFORCED] = {"acls_unenforced", HEALTH_LEVEL_AT_RISK, "broker does", "brokers do",
                               "not enforce the stored ACLs, so every client may do everything: set "
                               "authorizer.class.name and super.users, and restart"},
    [CHECK_UPLOAD_BEHIND] = {"upload_behind", HEALTH_LEVEL_AT_RISK, "broker is", "brokers are",
                             "behind with uploads, so segments stay on the disk: check the store's speed, "
                             "remote.log.manager.copy.max.bytes.per.second and open transactions"},
    [CHECK_BACKUP_BEHIND] = {"backup_behind", HEALTH_LEVEL_AT_RISK, "broker is", "brokers are",
                             "behind with the backup, so a restore would lose more than "
                             "penstock.tier.backup.interval.ms: check the store"},
    [CHECK_STRAY_OBJECTS] =
        {"stray_objects", HEALTH_LEVEL_AT_RISK, "broker finds", "brokers find",
         "records in the bucket that never expire: follow the warning backup.kept or tier.objects.stray in "
         "the log, and save what you need before you run `penstock bucket forget`"},
    [CHECK_CLEANUP_PAUSED] = {"cleanup_paused", HEALTH_LEVEL_AT_RISK, NULL, NULL, CLEANUP_PAUSED_TEXT},
    [CHECK_DEFAULT_MISSING] =
        {"default_missing", HEALTH_LEVEL_AT_RISK, "broker lacks", "brokers lack",
         "a retention setting under which the data was kept, so that cleanup waits: set the one that "
         "penstock cluster status names, or delete by the built-in default with `" CLEANUP_CONFIRM_COMMAND
         "`"},
    [CHECK_SET_ASIDE] =
        {"set_aside", HEALTH_LEVEL_AT_RISK, "log directory holds", "log directories hold",
         "committed records that were set aside: read each folder DIR/*.aside-committed-* with "
         "`penstock dump --export`, then delete it with `penstock recover --discard`"},
    [CHECK_PARTITION_LOST] =
        {"partition_lost", HEALTH_LEVEL_AT_RISK, "broker has", "brokers have",
         "lost the folders of partitions, which began again empty: stop the broker, and mount the missing "
         "disk or run `penstock recover --from BACKUP DIR...`"},
    [CHECK_STRAY_FOLDERS] =
        {"stray_folders", HEALTH_LEVEL_AT_RISK, "broker keeps", "brokers keep",
         "records of deleted, unknown or replaced partitions in folders DIR/*-stray: penstock cluster "
         "status names the commands that read and delete them"},
    [CHECK_APPLY_FAILED] =
        {"apply_failed", HEALTH_LEVEL_AT_RISK, "broker has", "brokers have",
         "not applied all of penstock.apply.file: correct the file, and run `penstock apply FILE --execute`"},
    [CHECK_COMPACTION_FAILED] =
        {"compaction_failed", HEALTH_LEVEL_AT_RISK, "broker fails", "brokers fail",
         "to compact partitions, which keep growing: penstock cluster status names one and its remedy"},
    [CHECK_COMPACTION_BEHIND] =
        {"compaction_behind", HEALTH_LEVEL_AT_RISK, "broker is", "brokers are",
         "hours behind with compaction: raise log.cleaner.threads or log.cleaner.io.max.bytes.per.second"},
    [CHECK_REMOVAL_FAILED] =
        {"removal_failed", HEALTH_LEVEL_AT_RISK, "broker fails", "brokers fail",
         "to remove deleted files, which keep their space: penstock cluster status names one and the error"},
    [CHECK_TOPIC_CLOSED] =
        {"topic_closed", HEALTH_LEVEL_AT_RISK, NULL, NULL,
         "a topic is closed to its clients until penstock undelete or its creation has finished: penstock "
         "cluster status names the topic"},
    [CHECK_QUEUE_AT_LIMIT] = {"queue_at_limit", HEALTH_LEVEL_AT_RISK, NULL, NULL,
                              "a queue runs as many jobs as it may, so further workers get none: penstock "
                              "cluster status names the queue and the remedy"},
    [CHECK_DELIVERY_BLOCKED] = {"delivery_blocked", HEALTH_LEVEL_AT_RISK, NULL, NULL,
                                "the records of a filtered topic or a delay topic wait: penstock cluster "
                                "status names the topic and the cause"},
    [CHECK_TXN_OPEN] = {"open_transaction", HEALTH_LEVEL_AT_RISK, "partition has", "partitions have",
                        "jobs or records that wait behind a long transaction: penstock cluster status names "
                        "it, and the command that ends it"},
    [CHECK_DRAINED] = {"drained", HEALTH_LEVEL_AT_RISK, "broker gets", "brokers get",
                       "no new partitions after a drain: finish with `penstock cluster remove`, or go back "
                       "with `penstock cluster drain ID --undo --execute`"},
    [CHECK_OPEN_FILES_HIGH] = {"open_files_high", HEALTH_LEVEL_AT_RISK, "broker uses", "brokers use",
                               "over 80 % of the limit on open files: raise the service's LimitNOFILE"},
    [CHECK_DISK_LIMIT_EXCEEDED] =
        {"disk_limit_exceeded", HEALTH_LEVEL_AT_RISK, "broker has", "brokers have",
         "more records to keep than penstock.log.dir.retention.bytes allows, so the disk can fill up: raise "
         "the limit, or shrink the topic that penstock cluster status names"},
    [CHECK_DISK_LOW] = {"disk_low", HEALTH_LEVEL_AT_RISK, "log directory has", "log directories have",
                        "less than 10 % free space"},
    [CHECK_INODES_LOW] = {"inodes_low", HEALTH_LEVEL_AT_RISK, "broker has", "brokers have",
                          "less than 10 % free inodes: shorten retention, use larger segments, or remove "
                          "other programs' files"},
    [CHECK_DISK_FILLING] = {"disk_filling", HEALTH_LEVEL_AT_RISK, NULL, NULL,
                            "the disk will be full within a day at the current rate"},
};

void health_report_add(struct health_report *report, enum health_check check)
{
    if (check != CHECK_PASSED)
        report->counts[check]++;
}

void health_report_add_named(struct health_report *report, struct str name)
{
    enum health_check check = health_check_named(name);

    health_report_add(report, check);
    report->is_incomplete |= check == CHECK_PASSED;
}

void health_report_await(struct health_report *report, int32_t broker_id)
{
    for (unsigned i = 0; i < report->awaited_count; i++) {
        if (report->awaited[i] == broker_id)
            return;
    }
    if (report->awaited_count < HEALTH_AWAITED_MAX)
        report->awaited[report->awaited_count++] = broker_id;
}

enum health_level health_report_level(const struct health_report *report)
{
    enum health_level worst = report->is_incomplete ? HEALTH_LEVEL_UNKNOWN : HEALTH_LEVEL_OK;

    for (enum health_check check = 0; check < CHECK_COUNT; check++) {
        if (report->counts[check] > 0 && checks[check].level > worst)
            worst = checks[check].level;
    }
    return worst;
}

enum health_level health_check_level(enum health_check check)
{
    return check == CHECK_PASSED ? HEALTH_LEVEL_OK : checks[check].level;
}

const char *health_check_name(enum health_check check)
{
    return checks[check].name;
}

enum health_check health_check_named(struct str name)
{
    enum health_check check = 0;

    while (check < CHECK_COUNT && !str_equal_text(name, checks[check].name))
        check++;
    return check;
}

void health_check_describe(enum health_check check, int64_t count, char to[HEALTH_TEXT_BYTES])
{
    if (checks[check].one == NULL)
        snprintf(to, HEALTH_TEXT_BYTES, "%s", checks[check].text);
    else
        snprintf(to, HEALTH_TEXT_BYTES, "%" PRId64 " %s %s", count,
                 count == 1 ? checks[check].one : checks[check].many, checks[check].text);
}

static void append_health_text(char to[HEALTH_TEXT_BYTES], const char *text)
{
    size_t length = strlen(to);

    snprintf(to + length, HEALTH_TEXT_BYTES - length, "%s", text);
}

void health_report_describe(const struct health_report *report, enum health_check check,
                            char to[HEALTH_TEXT_BYTES])
{
    health_check_describe(check, report->counts[check], to);
    if (check != CHECK_NO_LEADER)
        return;
    if (report->awaited_count > 0)
        append_health_text(to, report->awaited_count == 1 ? "; waiting for broker" : "; waiting for brokers");
    for (unsigned i = 0; i < report->awaited_count; i++) {
        char id[16];

        snprintf(id, sizeof id, "%s %" PRId32, i > 0 ? "," : "", report->awaited[i]);
        append_health_text(to, id);
    }
    if (report->needs_election)
        append_health_text(to, "; where no broker is absent, `penstock partitions elect` shows the replicas");
    else if (report->awaited_count == 0)
        append_health_text(
            to, "; to see why a log is offline, stop its broker and run `penstock recover DIR...`");
}

enum health_check health_of_disk(const struct disk_facts *disk)
{
    if (disk->has_failed)
        return CHECK_DIR_FAILED;
    if (disk->is_stalled)
        return CHECK_DIR_STALLED;
    if (disk->is_full)
        return CHECK_DISK_FULL;
    if (disk->free_bytes >= 0 && disk->free_bytes < disk->total_bytes / 100 * DISK_LOW_PERCENT)
        return CHECK_DISK_LOW;
    return CHECK_PASSED;
}

void health_report_add_disk(struct health_report *report, const struct disk_facts *disk)
{
    enum health_check check = health_of_disk(disk);

    health_report_add(report, check);
    report->counts[CHECK_SET_ASIDE] += disk->set_aside_bytes > 0;
    if (check == CHECK_PASSED && disk->total_bytes < 0)
        report->is_incomplete = true;
}

/* A broker reserves at most 1% of the disk, and accepts records again when free space is 10% above the
 * reserve. */
bool disk_is_within_reserve(int64_t total_bytes, int64_t free_bytes)
{
    int64_t reserve = total_bytes / 100 < DISK_RESERVE_DEFAULT ? total_bytes / 100 : DISK_RESERVE_DEFAULT;

    return total_bytes > 0 && free_bytes >= 0 && free_bytes < reserve + reserve / 10;
}

bool health_expects_replicas(int64_t default_factor, bool is_factor_set, size_t broker_count)
{
    return default_factor > 1 || (!is_factor_set && broker_count > 1);
}

bool health_accepts_single_replica(bool is_internal, struct str own_minimum)
{
    return !is_internal && str_equal_text(own_minimum, "1");
}

static int compare_problem_partitions(const struct replica_problem *left, const struct replica_problem *right)
{
    int order = (int)left->check - (int)right->check;

    if (order == 0)
        order = str_compare(left->topic, right->topic);
    return order != 0 ? order : (left->partition > right->partition) - (left->partition < right->partition);
}

static int compare_replica_problems(const void *a, const void *b)
{
    const struct replica_problem *left = a, *right = b;
    int order = compare_problem_partitions(left, right);

    return order != 0 ? order : (left->broker > right->broker) - (left->broker < right->broker);
}

void health_report_add_replicas(struct health_report *report, struct replica_problem *problems, size_t count)
{
    if (count > 0)
        qsort(problems, count, sizeof *problems, compare_replica_problems);
    for (size_t i = 0; i < count; i++) {
        if (problems[i].check == CHECK_PASSED) /* a later release has more checks */
            report->is_incomplete = true;
        else if (problems[i].check != CHECK_NO_LEADER &&
                 (i == 0 || compare_problem_partitions(&problems[i - 1], &problems[i]) != 0))
            health_report_add(report, problems[i].check);
    }
}

bool health_leader_is_offline(const struct replica_problem *problems, size_t count, struct str topic,
                              int32_t partition, int32_t leader)
{
    const struct replica_problem wanted = {
        .check = CHECK_NO_LEADER, .topic = topic, .partition = partition, .broker = leader};

    return count > 0 && bsearch(&wanted, problems, count, sizeof wanted, compare_replica_problems) != NULL;
}
