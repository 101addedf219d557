#include "broker/core/api/admin/node_health.h"

#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/files/set_aside.h"
#include "broker/core/log/files/trash.h"
#include "broker/core/log/manager/cleaner.h"
#include "broker/core/log/manager/limit_watch.h"
#include "broker/core/log/manager/log_manager.h"
#include "broker/core/metadata/acls.h"
#include "broker/core/metadata/configs/closed_topics.h"
#include "broker/core/metadata/configs/drained_brokers.h"
#include "broker/core/metadata/configs/queue_configs.h"
#include "broker/core/metadata/configs/topic_links.h"
#include "broker/core/metadata/image/record.h"
#include "broker/core/metadata/metadata.h"
#include "broker/core/net/listener.h"
#include "broker/core/reconfig/kept_defaults.h"
#include "broker/core/request/call.h"
#include "broker/core/request/health.h"
#include "broker/core/service/service.h"
#include "broker/core/share/share_thread.h"
#include "common/meter/histogram.h"
#include "common/os/conditions.h"
#include "common/os/disk_space.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#define NODE_DETAIL_BYTES     2048
#define HOUR_MS               3600000
#define COMPACTION_WAIT_HOURS 6
#define INODES_LOW_PERCENT    10
#define SLOW_SYNC_US          5000
#define SLOW_SYNC_COUNT_MIN   20 /* the first syncs of new logs say little about the disk */

void node_problem_add(struct node_health *health, enum health_check check, const char *format, ...)
{
    char text[NODE_DETAIL_BYTES];
    const char *kept;
    va_list arguments;

    if (health->details[check] != NULL)
        return;
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    kept = arena_str_dup(health->arena, str_of(text));
    health->details[check] = kept != NULL ? kept : health_check_name(check);
}

bool node_count_inodes(struct log_dir *dir, struct inode_counts *ret)
{
    struct disk_space disk;

    if (log_dir_is_offline(dir) || log_dir_is_stalled(dir) ||
        disk_space_measure(log_dir_path(dir), &disk) != PST_OK)
        return false;
    *ret = (struct inode_counts){.total = disk.total_inodes, .free = disk.free_inodes};
    return disk.total_inodes < INT64_MAX;
}

static void find_dir_problems(struct log_dir *dir, struct node_health *health)
{
    struct stray_folders strays = set_aside_strays(dir);
    const char *path = log_dir_path(dir);
    struct inode_counts inodes;

    health->stray_bytes += strays.bytes;
    if (strays.count > 0)
        node_problem_add(health, CHECK_STRAY_FOLDERS,
                         "stray folders: %u, with %" PRId64
                         " bytes. Read the largest with `penstock dump --export "
                         "%s/%s`. It may be the only copy, which penstock recover --adopt serves again. If "
                         "you do not need it, run `penstock recover --discard %s/%s`",
                         strays.count, strays.bytes, path, strays.largest, path, strays.largest);
    if (log_dir_stops_progress(dir))
        node_problem_add(health, CHECK_PROGRESS_STOPPED,
                         "%s has no room even for commits, transaction markers and job states", path);
    if (!node_count_inodes(dir, &inodes) || log_dir_is_full(dir))
        return;
    if (inodes.free < LOG_DIR_INODES_MIN)
        node_problem_add(health, CHECK_NO_INODES, "the file system of %s has run out of inodes", path);
    else if (inodes.free < inodes.total / 100 * INODES_LOW_PERCENT)
        node_problem_add(health, CHECK_INODES_LOW,
                         "the file system of %s has %" PRId64 " of %" PRId64 " inodes left", path,
                         inodes.free, inodes.total);
}

bool node_list_losses(struct arena *arena, const struct log_dir *dir, const struct loss **ret,
                      unsigned *ret_count)
{
    unsigned count = log_dir_loss_count(dir);
    struct loss *losses = count == 0 ? NULL : arena_array(arena, count, sizeof *losses);

    *ret = losses;
    *ret_count = losses == NULL ? 0 : loss_list_copy(log_dir_losses(dir), losses, count);
    return count == 0 || losses != NULL;
}

static void find_losses(const struct log_manager *logs, struct node_health *health)
{
    const char *first_folder = NULL;
    unsigned total = 0, folders = 0;

    for (unsigned i = 0; i < log_manager_dir_count(logs); i++) {
        const struct loss *losses;
        unsigned count;

        total += log_dir_loss_count(log_manager_dir(logs, i));
        node_list_losses(health->arena, log_manager_dir(logs, i), &losses, &count);
        for (unsigned k = 0; k < count; k++)
            if (losses[k].cause == LOSS_FOLDER_MISSING && folders++ == 0)
                first_folder = losses[k].partition;
    }
    if (total > 0)
        node_problem_add(health, CHECK_RECORDS_LOST,
                         "losses of records: %u, which `penstock cluster losses` lists", total);
    if (folders > 0)
        node_problem_add(health, CHECK_PARTITION_LOST,
                         "partitions without a folder at a start: %u, such as %s", folders, first_folder);
}

static void find_failed_cleanup(struct log_manager *logs, struct node_health *health)
{
    struct trash_failures removals;
    struct cleaner_counts compactions;
    bool compacts = cleaner_count(logs, &compactions);

    if (compacts && compactions.failed > 0)
        node_problem_add(health, CHECK_COMPACTION_FAILED, "partitions whose compaction fails: %u, such as %s",
                         compactions.failed, compactions.first_failure);
    if (compacts && compactions.oldest_ms / HOUR_MS >= COMPACTION_WAIT_HOURS)
        node_problem_add(health, CHECK_COMPACTION_BEHIND,
                         "a partition has waited %" PRId64 " hours for its compaction",
                         compactions.oldest_ms / HOUR_MS);
    trash_count_failures(log_manager_trash(logs), &removals);
    if (removals.count > 0)
        node_problem_add(health, CHECK_REMOVAL_FAILED,
                         "deleted files or folders that cannot be removed: %u, such as %s", removals.count,
                         removals.first_text);
}

static void find_exceeded_limits(struct log_manager *logs, struct node_health *health)
{
    char text[LIMIT_TEXT_BYTES];

    for (unsigned i = 0; i < log_manager_dir_count(logs); i++)
        if (log_manager_limit_is_exceeded(logs, i, text))
            node_problem_add(health, CHECK_DISK_LIMIT_EXCEEDED, "%s", text);
}

static void find_unenforced_acls(const struct api_env *api, struct node_health *health)
{
    const struct metadata_image *image = metadata_acquire(api->metadata);

    if (api->authorizer == NULL && metadata_acl_count(image) > 0)
        node_problem_add(health, CHECK_ACLS_UNENFORCED,
                         "stored ACLs that are not enforced, because authorizer.class.name is not set: %zu",
                         metadata_acl_count(image));
    metadata_release(image);
}

static void find_missing_defaults(const struct api_env *api, struct node_health *health)
{
    const struct kept_defaults kept = {api->file_options, metadata_acquire(api->metadata), api->node_id};
    struct buf text;

    buf_init(&text, NODE_DETAIL_BYTES);
    kept_defaults_describe(&kept, api->health != NULL && api->health->old_records.are_found, &text);
    metadata_release(kept.image);
    if (text.length > 0)
        node_problem_add(health, CHECK_DEFAULT_MISSING, "%.*s", STR_FORMAT(buf_view(&text)));
    buf_free(&text);
}

static void find_own_drain(const struct api_env *api, struct node_health *health)
{
    const struct metadata_image *image = metadata_acquire(api->metadata);

    if (broker_is_drained(image, api->node_id))
        node_problem_add(
            health, CHECK_DRAINED,
            "a drain has cordoned this broker: to use it again, run `penstock cluster drain %" PRId32
            " --undo --execute`",
            api->node_id);
    metadata_release(image);
}

static void find_broken_queues(const struct api_env *api, struct node_health *health)
{
    const struct metadata_image *image = metadata_acquire(api->metadata);
    struct str name;

    for (unsigned cursor = 0; queue_next(image, &cursor, &name);) {
        if (!queue_keeps_dead_letters(image, name))
            node_problem_add(health, CHECK_QUEUE_INCOMPLETE,
                             "the queue %.*s is incomplete: complete it with `penstock queues create %.*s`, "
                             "or remove it with `penstock queues delete %.*s`",
                             STR_FORMAT(name), STR_FORMAT(name), STR_FORMAT(name));
        else if (queue_links_are_stopped(image, api->authorizer, name))
            node_problem_add(health, CHECK_QUEUE_BLOCKED,
                             "the creator of the queue %.*s has lost a permission: grant it again, or take "
                             "the queue over with `penstock queues create %.*s`",
                             STR_FORMAT(name), STR_FORMAT(name));
    }
    metadata_release(image);
}

static bool queue_has_replica_on(const struct metadata_image *image, struct str name, int32_t broker_id)
{
    for (enum queue_topic which = QUEUE_JOBS; which < QUEUE_TOPIC_COUNT; which++) {
        char room[QUEUE_TOPIC_BYTES];
        const struct metadata_topic *topic = metadata_topic_find(image, queue_topic_name(name, which, room));

        for (int32_t index = 0; topic != NULL && index < topic->partition_count; index++)
            for (int32_t i = 0; i < topic->partitions[index]->replica_count; i++)
                if (topic->partitions[index]->replicas[i] == broker_id)
                    return true;
    }
    return false;
}

/* Only Penstock's brokers register FEATURE_MOVED_RECORDS. A migration checks the status after each broker, so
 * this is a warning, which does not change the exit status. */
static void find_queues_on_kafka(const struct api_env *api, struct node_health *health)
{
    const struct metadata_image *image = metadata_acquire(api->metadata);

    for (unsigned i = 0; i < metadata_broker_count(image); i++) {
        const struct metadata_broker *broker = metadata_broker_at(image, i);
        struct str name;

        if (record_broker_has_feature(broker, FEATURE_MOVED_RECORDS))
            continue;
        for (unsigned cursor = 0; queue_next(image, &cursor, &name);)
            if (queue_has_replica_on(image, name, broker->id))
                node_problem_add(
                    health, CHECK_SETTINGS_UNAPPLIED,
                    "the queue %.*s has a replica on Apache Kafka's broker %" PRId32 ", which "
                    "ignores the queue's rules as a leader, and can drop or skip jobs: move that "
                    "broker's replicas with `penstock cluster drain %" PRId32 " --execute`",
                    STR_FORMAT(name), broker->id, broker->id);
    }
    metadata_release(image);
}

static void find_unlinked_topics(const struct metadata_image *image, struct node_health *health)
{
    struct str key;

    for (unsigned cursor = 0; link_mark_next(image, str_null(), &cursor, &key);) {
        struct str name = link_mark_topic(key);

        if (!str_is_null(name) && metadata_topic_find(image, name) != NULL && topic_awaits_link(image, name))
            node_problem_add(health, CHECK_TOPIC_CLOSED,
                             "the topic %.*s is closed, because " LINK_MARK_ADVICE, STR_FORMAT(name));
    }
}

static void find_closed_topics(const struct api_env *api, struct node_health *health)
{
    const struct metadata_image *image = metadata_acquire(api->metadata);
    struct extra_entry entry;

    for (unsigned cursor = 0; extra_config_next(image, &cursor, &entry);) {
        struct str name = entry.which == EXTRA_TOPIC_UNDELETE ? extra_entry_owner(image, &entry) : str_null();

        if (!str_is_null(name) && extra_topic_is_closed(image, name))
            node_problem_add(health, CHECK_TOPIC_CLOSED,
                             "the topic %.*s is closed to its clients; unless penstock undelete is still "
                             "running, run it again",
                             STR_FORMAT(name));
    }
    find_unlinked_topics(image, health);
    metadata_release(image);
}

static void find_troubled_queues(struct shares *shares, struct node_health *health)
{
    int64_t now_ms = shares_time_ms(shares);
    struct found_trouble found;

    if (queue_trouble_find(&shares->troubles, TROUBLE_DEAD_LETTERS, now_ms, &found))
        node_problem_add(health, CHECK_QUEUE_BLOCKED, "the queue %s cannot write its dead letters: %s",
                         found.queue, found.advice);
    if (queue_trouble_find(&shares->troubles, TROUBLE_BLOCKED, now_ms, &found))
        node_problem_add(health, CHECK_QUEUE_BLOCKED, "the queue %s holds up new jobs: %s", found.queue,
                         found.advice);
    if (queue_trouble_find(&shares->troubles, TROUBLE_AT_LIMIT, now_ms, &found))
        node_problem_add(health, CHECK_QUEUE_AT_LIMIT,
                         "the queue %s is at its limit of running jobs: raise it with `penstock queues set "
                         "%s --max-running N`",
                         found.queue, found.queue);
    if (queue_trouble_find(&shares->troubles, TROUBLE_SUSPECTS, now_ms, &found))
        node_problem_add(
            health, CHECK_QUEUE_AT_LIMIT,
            "the queue %s runs the last attempts of some jobs one at a time, because their locks were lost: "
            "check whether its workers crash, or need a longer --lock",
            found.queue);
}

static void add_raised_condition(void *health, int kind, const char *text)
{
    node_problem_add(health, kind == LISTENER_AT_LIMIT ? CHECK_CONNECTIONS_REFUSED : (enum health_check)kind,
                     "%s", text);
}

void node_health_read(const struct api_env *api, struct node_health *health)
{
    conditions_each(clock_monotonic_us(&real_clock), add_raised_condition, health);
    if (api->health != NULL && api->health->is_control_behind)
        node_problem_add(health, CHECK_METADATA_BEHIND,
                         "the thread that applies the metadata does not respond");
    find_missing_defaults(api, health);
    for (unsigned i = 0; i < log_manager_dir_count(api->logs); i++)
        find_dir_problems(log_manager_dir(api->logs, i), health);
    find_losses(api->logs, health);
    find_failed_cleanup(api->logs, health);
    find_exceeded_limits(api->logs, health);
    find_unenforced_acls(api, health);
    find_own_drain(api, health);
    find_broken_queues(api, health);
    find_closed_topics(api, health);
    if (api->shares != NULL)
        find_troubled_queues(api->shares, health);
    FOR_EACH_SERVICE (row, service_rows(api)) {
        if (row->service->node_health != NULL)
            row->service->node_health(api, health);
    }
    if (!metadata_is_standalone(api->metadata)) {
        find_queues_on_kafka(api, health);
        return;
    }
    if (metadata_is_offline(api->metadata))
        node_problem_add(
            health, CHECK_METADATA_UNPROTECTED,
            "the metadata is offline after an I/O error: repair the disk and restart the broker");
    if (metadata_is_unprotected(api->metadata))
        node_problem_add(
            health, CHECK_METADATA_UNPROTECTED,
            "a copy of the metadata is missing: keep the broker running until it can write it again");
    if (api->authorizer != NULL && OPTION_NOW(api->options, acls_suspended))
        node_problem_add(health, CHECK_ACLS_SUSPENDED, "only super.users have access");
}

const char *node_hint(const struct api_env *api, struct arena *arena)
{
    const struct log_dir *slowest = NULL;
    uint64_t median_us = SLOW_SYNC_US;
    char text[NODE_DETAIL_BYTES];

    for (unsigned i = 0; api->options->log_durable && i < log_manager_dir_count(api->logs); i++) {
        struct log_dir *dir = log_manager_dir(api->logs, i);
        struct histogram syncs;

        log_dir_syncs(dir, &syncs);
        if (syncs.count >= SLOW_SYNC_COUNT_MIN && histogram_percentile(&syncs, 50) > median_us) {
            median_us = histogram_percentile(&syncs, 50);
            slowest = dir;
        }
    }
    if (slowest == NULL)
        return NULL;
    snprintf(text, sizeof text,
             "a sync in %s usually takes %" PRIu64 " ms, and each acknowledgement waits for one. For more "
             "throughput, send larger batches or use a faster disk. If a power failure may take the newest "
             "records, set penstock.log.durable=false",
             log_dir_path(slowest), (median_us + 500) / 1000);
    return arena_str_dup(arena, str_of(text));
}
