#include "broker/core/log/compaction/compaction.h"
#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/files/partition_metadata.h"
#include "broker/core/log/files/set_aside.h"
#include "broker/core/log/files/trash.h"
#include "broker/core/log/journal.h"
#include "broker/core/log/manager/cleaner.h"
#include "broker/core/log/manager/log_manager_internal.h"
#include "broker/core/log/manager/log_visits.h"
#include "common/bug.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* ---- names ---- */

bool log_dir_name_parse(struct str name, struct str *ret_topic, int32_t *ret_partition)
{
    const char *dash = memrchr(name.at, '-', name.length);
    struct str number;
    int64_t partition;

    if (dash == NULL || dash == name.at)
        return false;
    number = str_of_bytes(dash + 1, name.length - (size_t)(dash - name.at) - 1);
    if (number.length == 0 || number.at[0] < '0' || number.at[0] > '9' ||
        (number.at[0] == '0' && number.length > 1) || !str_parse_i64(number, &partition) ||
        partition > INT32_MAX)
        return false;
    *ret_topic = str_of_bytes(name.at, (size_t)(dash - name.at));
    *ret_partition = (int32_t)partition;
    return true;
}

struct str log_name(struct str topic, int32_t partition, char to[LOG_NAME_BYTES_MAX])
{
    int length = snprintf(to, LOG_NAME_BYTES_MAX, "%.*s-%d", STR_FORMAT(topic), partition);

    return str_of_bytes(to, (size_t)(length < LOG_NAME_BYTES_MAX ? length : LOG_NAME_BYTES_MAX - 1));
}

/* ---- lifecycle ---- */

void log_manager_free(struct log_manager *manager)
{
    log_manager_each_interrupted_move(manager, NULL, NULL);
    for (unsigned i = 0; i < manager->dir_count; i++) {
        offset_checkpoint_free(manager->dirs[i].recovery_points);
        offset_checkpoint_free(manager->dirs[i].start_offsets);
        offset_checkpoint_free(manager->dirs[i].cleaned_offsets);
        offset_checkpoint_free(manager->dirs[i].high_watermarks);
        for (unsigned kind = 0; kind < CHECKPOINT_KIND_COUNT; kind++)
            offset_checkpoint_free(manager->dirs[i].written[kind].lines);
        hashmap_free(manager->dirs[i].deleted_topics);
        pthread_mutex_destroy(&manager->dirs[i].checkpoint_lock);
        journal_close(manager->dirs[i].dir);
        log_dir_close(manager->dirs[i].dir);
    }
    trash_free(manager->env.trash);
    hashmap_free(manager->logs);
    hashmap_free(manager->late_deletions);
    hashmap_free(manager->unopened);
    pthread_mutex_destroy(&manager->mutex);
    pthread_cond_destroy(&manager->idle);
    sem_destroy(&manager->creation_news);
    pthread_mutex_destroy(&manager->files.mutex);
    pthread_mutex_destroy(&manager->busy_logs.lock);
    free(manager->dirs);
    free(manager);
}

enum pst_status log_manager_new(const struct log_manager_settings *settings, struct log_manager **ret,
                                char **ret_text)
{
    struct log_manager *manager = calloc(1, sizeof *manager);
    enum pst_status status = PST_NOMEM;

    *ret_text = NULL;
    if (manager == NULL)
        return PST_NOMEM;
    manager->settings = *settings;
    manager->env = *settings->env;
    atomic_init(&manager->broker_epoch, settings->broker_epoch);
    pthread_mutex_init(&manager->mutex, NULL);
    pthread_cond_init(&manager->idle, NULL);
    sem_init(&manager->creation_news, 0, 0);
    pthread_mutex_init(&manager->files.mutex, NULL);
    pthread_mutex_init(&manager->busy_logs.lock, NULL);
    list_init(&manager->busy_logs.logs);
    manager->idle_per_turn = IDLE_LOGS_PER_TURN;
    manager->env.busy_logs = &manager->busy_logs;
    manager->env.make_room = log_manager_bound_files;
    manager->env.replicated |= settings->find_cluster_id != NULL;
    manager->env.checkpoint = log_manager_rewrite_checkpoints;
    manager->env.arg = manager;
    manager->env.trash = trash_new(manager->env.clock, manager->env.files);
    manager->logs = hashmap_new();
    manager->unopened = hashmap_new();
    manager->dirs = calloc(settings->dir_count, sizeof *manager->dirs);
    if (manager->env.trash == NULL || manager->logs == NULL || manager->unopened == NULL ||
        manager->dirs == NULL)
        goto fail;
    status = log_manager_open_dirs(manager, ret_text);
    if (status != PST_OK)
        goto fail;
    log_manager_plan_work(manager);
    if (settings->cleaner != NULL)
        status = cleaner_new(manager, settings->cleaner, &manager->cleaner);
    if (status != PST_OK)
        goto fail;
    *ret = manager;
    return PST_OK;

fail:
    log_manager_free(manager);
    return status;
}

const char *log_manager_cluster_id(const struct log_manager *manager)
{
    return manager->cluster_id;
}

unsigned log_manager_dir_count(const struct log_manager *manager)
{
    return manager->dir_count;
}

struct log_dir *log_manager_dir(const struct log_manager *manager, unsigned index)
{
    return manager->dirs[index].dir;
}

struct trash *log_manager_trash(const struct log_manager *manager)
{
    return manager->env.trash;
}

bool log_manager_is_complete(const struct log_manager *manager)
{
    for (unsigned i = 0; i < manager->dir_count; i++)
        if (log_dir_is_offline(manager->dirs[i].dir))
            return false;
    return true;
}

unsigned log_manager_closed_count(const struct log_manager *manager)
{
    unsigned count = 0;

    for (unsigned i = 0; i < manager->dir_count; i++)
        count += manager->dirs[i].clean;
    return count;
}

bool log_manager_was_closed(const struct log_manager *manager)
{
    return log_manager_closed_count(manager) == manager->dir_count;
}

int64_t log_manager_last_broker_epoch(const struct log_manager *manager)
{
    int64_t epoch = manager->dirs[0].broker_epoch;

    for (unsigned i = 0; i < manager->dir_count; i++)
        if (!manager->dirs[i].clean || manager->dirs[i].broker_epoch != epoch)
            return -1;
    return epoch;
}

void log_manager_set_broker_epoch(struct log_manager *manager, int64_t broker_epoch)
{
    atomic_store(&manager->broker_epoch, broker_epoch);
}

void log_manager_set_standalone(struct log_manager *manager)
{
    manager->env.replicated = false;
}

/* ---- the table of logs ---- */

void log_manager_entry_free(struct manager_log *entry)
{
    if (entry == NULL)
        return;
    free(entry->compaction_failure);
    free(entry);
}

enum pst_status log_manager_remember(struct log_manager *manager, struct str topic, int32_t partition,
                                     unsigned dir, struct log *log, enum log_loss loss)
{
    struct manager_log *entry = calloc(1, sizeof *entry + topic.length + 1);
    char name[LOG_NAME_BYTES_MAX];
    enum pst_status status;

    if (entry == NULL)
        return PST_NOMEM;
    *entry = (struct manager_log){.log = log,
                                  .topic = (char *)(entry + 1),
                                  .topic_length = topic.length,
                                  .partition = partition,
                                  .dir = dir,
                                  .loss = loss,
                                  .copied_to = -1,
                                  .last_tick = manager->tick_count,
                                  .counted_end = log_offsets(log).end};
    memcpy(entry->topic, topic.at, topic.length);
    log_manager_assume_checkpointed(entry);
    if (!log_is_at_rest(log))
        log_mark_busy(log);
    pthread_mutex_lock(&manager->mutex);
    manager->table_version++;
    status = hashmap_put(manager->logs, log_name(topic, partition, name), entry);
    if (status == PST_OK)
        manager->dirs[dir].partitions++;
    pthread_mutex_unlock(&manager->mutex);
    if (status != PST_OK)
        log_manager_entry_free(entry);
    return status;
}

struct log *log_manager_find(struct log_manager *manager, struct str topic, int32_t partition)
{
    char name[LOG_NAME_BYTES_MAX];
    const struct manager_log *entry;

    pthread_mutex_lock(&manager->mutex);
    entry = hashmap_get(manager->logs, log_name(topic, partition, name));
    pthread_mutex_unlock(&manager->mutex);
    return entry == NULL ? NULL : entry->log;
}

unsigned log_manager_count(struct log_manager *manager)
{
    unsigned count;

    pthread_mutex_lock(&manager->mutex);
    count = (unsigned)hashmap_count(manager->logs);
    pthread_mutex_unlock(&manager->mutex);
    return count;
}

void log_manager_each(struct log_manager *manager,
                      void (*fn)(void *arg, struct str topic, int32_t partition, struct log *log), void *arg)
{
    size_t cursor = 0;
    void *value;

    pthread_mutex_lock(&manager->mutex);
    while (hashmap_next(manager->logs, &cursor, NULL, &value)) {
        const struct manager_log *entry = value;

        fn(arg, str_of_bytes(entry->topic, entry->topic_length), entry->partition, entry->log);
    }
    pthread_mutex_unlock(&manager->mutex);
}

/* ---- directory capacity ---- */

bool log_manager_is_online(const struct log_manager *manager)
{
    for (unsigned i = 0; i < manager->dir_count; i++) {
        if (!log_dir_is_offline(manager->dirs[i].dir))
            return true;
    }
    return false;
}

/* Whether some online directory is not cordoned. */
static bool has_uncordoned(const struct log_manager *manager)
{
    for (unsigned i = 0; i < manager->dir_count; i++) {
        if (!log_dir_is_offline(manager->dirs[i].dir) && !log_dir_is_cordoned(manager->dirs[i].dir))
            return true;
    }
    return false;
}

/* A directory, a segment and two small files, of a few blocks each. */
#define PARTITION_BYTES  (32 * 1024)
#define PARTITION_INODES 4

bool log_manager_has_room(const struct log_manager *manager, unsigned partition_count)
{
    bool spares_cordoned = has_uncordoned(manager);

    for (unsigned i = 0; i < manager->dir_count; i++) {
        const struct manager_dir *dir = &manager->dirs[i];
        const struct reserve *reserve = log_dir_reserve(dir->dir);
        struct reserve_space space = {.free_inodes = INT64_MAX};

        if (reserve == NULL || (spares_cordoned && log_dir_is_cordoned(dir->dir)))
            continue;
        if (manager_dir_hangs(dir)) /* asking it could hang too, so its last measurement counts */
            space.free_bytes = log_dir_room_bytes(dir->dir);
        else if (reserve_measure(reserve, &space) != PST_OK)
            continue;
        if (space.free_bytes >= (int64_t)partition_count * PARTITION_BYTES &&
            space.free_inodes >= (int64_t)partition_count * PARTITION_INODES + RESERVE_STEP_INODES)
            return true;
    }
    return false;
}

void log_manager_set_silent(struct log_manager *manager, unsigned index, bool is_silent)
{
    if (atomic_exchange(&manager->dirs[index].is_silent, is_silent) != is_silent)
        sem_post(&manager->creation_news);
}

void log_manager_cordon(struct log_manager *manager, struct str list)
{
    bool all = str_list_has(list, STR_LITERAL("*"));

    for (unsigned i = 0; i < manager->dir_count; i++) {
        struct log_dir *dir = manager->dirs[i].dir;

        log_dir_set_cordoned(dir, all || str_list_has(list, str_of(log_dir_path(dir))));
    }
}

/* ---- deleting ---- */

struct str log_manager_key(const struct log *log)
{
    return str_of(strrchr(log_path(log), '/') + 1);
}

struct manager_log *log_manager_entry(struct log_manager *manager, const struct log *log)
{
    struct manager_log *entry = hashmap_get(manager->logs, log_manager_key(log));

    BUG_ON(entry == NULL || entry->log != log);
    return entry;
}

/* Removes the log from the table, and waits until no job holds its entry. */
static struct manager_log *log_manager_take(struct log_manager *manager, struct log *log)
{
    struct manager_log *entry;

    pthread_mutex_lock(&manager->mutex);
    entry = log_manager_entry(manager, log);
    hashmap_remove(manager->logs, log_manager_key(log));
    manager->table_version++;
    manager->dirs[entry->dir].partitions--;
    log_stop_compaction(log);
    pthread_cond_broadcast(&manager->idle); /* a move may be waiting for its turn */
    while (entry->users > 0)
        pthread_cond_wait(&manager->idle, &manager->mutex);
    pthread_mutex_unlock(&manager->mutex);
    return entry;
}

struct manager_log *log_manager_hide(struct log_manager *manager, const struct log *log)
{
    struct manager_log *entry;

    pthread_mutex_lock(&manager->mutex);
    entry = log_manager_entry(manager, log);
    entry->hidden = true;
    manager->table_version++;
    log_stop_compaction(entry->log);
    pthread_cond_broadcast(&manager->idle); /* a move may be waiting for its turn */
    while (entry->users > 0)
        pthread_cond_wait(&manager->idle, &manager->mutex);
    pthread_mutex_unlock(&manager->mutex);
    return entry;
}

void log_manager_unhide(struct log_manager *manager, struct manager_log *entry, struct log *log, unsigned dir)
{
    pthread_mutex_lock(&manager->mutex);
    manager->dirs[entry->dir].partitions--;
    manager->dirs[entry->dir].departures++;
    manager->dirs[dir].partitions++;
    entry->log = log;
    entry->dir = dir;
    entry->hidden = false;
    manager->table_version++;
    log_mark_busy(log);
    pthread_mutex_unlock(&manager->mutex);
}

bool log_manager_deletion_would_hang(const struct log_manager *manager, const struct log *log)
{
    for (unsigned i = 0; i < manager->dir_count && manager->dir_count > 1; i++)
        if (manager->dirs[i].dir == log_dir_of(log))
            return manager_dir_hangs(&manager->dirs[i]);
    return false;
}

void log_manager_mark_deleted(struct log_manager *manager, const struct log *log)
{
    char path[PATH_MAX];
    int fd;

    if (log_is_offline(log) || log_dir_is_stalled(log_dir_of(log)) ||
        log_manager_deletion_would_hang(manager, log))
        return;
    snprintf(path, sizeof path, "%s/" TOPIC_DELETED_FILE, log_path(log));
    fd = manager->env.files->open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0644);
    if (fd >= 0)
        manager->env.files->close(fd);
}

/* A deleted folder's new name is longer, so a full disk can refuse it. The folder then goes at once. */
static enum pst_status remove_unrenamed_folder(const struct log_manager *manager, const char *path)
{
    trash_remove_now(manager->env.files, path);
    return access(path, F_OK) != 0 ? PST_OK : PST_NOSPACE;
}

enum pst_status log_manager_delete(struct log_manager *manager, struct log *log)
{
    struct manager_log *entry = log_manager_take(manager, log);
    enum pst_status status;
    char path[PATH_MAX];

    snprintf(path, sizeof path, "%s", log_path(log));
    reserve_enter(log_dir_reserve(log_dir_of(log)), RESERVE_FOR_CLEANUP);
    status = log_delete(log);
    reserve_leave();
    log_manager_note_deletion(manager, entry->dir, str_of_bytes(entry->topic, entry->topic_length));
    log_manager_entry_free(entry);
    return status == PST_NOSPACE ? remove_unrenamed_folder(manager, path) : status;
}

/* A folder that does not name another topic belongs to the topic of its name. */
static bool is_folder_of_topic(const char *path, const struct uuid *topic_id)
{
    const char *reason;
    struct uuid id;

    return access(path, F_OK) == 0 && (partition_metadata_load(path, &id, &reason) != PST_OK ||
                                       partition_metadata_may_name(&id, topic_id));
}

/* The backup promises a deleted topic's last records, but could not read this log. So the folder stays as a
 * stray, unless the disk needs its space. */
static enum pst_status delete_unopened_folder(struct log_manager *manager, struct log_dir *dir,
                                              const char *path, bool has_backup)
{
    bool stays = has_backup && !log_dir_is_full(dir);
    char *to = log_dir_unique_path(path, stays ? "-stray" : DELETED_DIR_SUFFIX);
    enum pst_status status = PST_OK;

    if (to == NULL)
        return PST_NOMEM;
    if (set_aside_rename(manager->env.files, path, to) != 0)
        status = pst_status_of_errno(errno);
    else if (!stays)
        status = trash_add(manager->env.trash, dir, to, 0);
    free(to);
    return status == PST_NOSPACE ? remove_unrenamed_folder(manager, path) : status;
}

enum pst_status log_manager_delete_unopened(struct log_manager *manager, struct str topic, int32_t partition,
                                            const struct uuid *topic_id, bool has_backup)
{
    struct log *log = log_manager_find(manager, topic, partition);
    char name[LOG_NAME_BYTES_MAX], path[PATH_MAX];
    enum pst_status status = PST_NOT_FOUND;

    if (log != NULL) /* the folder is that of another partition, whose deletion is under way */
        return PST_NOT_FOUND;
    pthread_mutex_lock(&manager->mutex);
    hashmap_remove(manager->unopened, log_name(topic, partition, name));
    pthread_mutex_unlock(&manager->mutex);
    for (unsigned i = 0; i < manager->dir_count && (status == PST_OK || status == PST_NOT_FOUND); i++) {
        struct log_dir *dir = manager->dirs[i].dir;

        snprintf(path, sizeof path, "%s/%s", log_dir_path(dir), name);
        log_manager_note_deletion(manager, i, topic); /* a checkpoint may also list a lost folder */
        if (!log_dir_is_offline(dir) && !(manager->dir_count > 1 && manager_dir_hangs(&manager->dirs[i])) &&
            is_folder_of_topic(path, topic_id))
            status = delete_unopened_folder(manager, dir, path, has_backup);
    }
    return status;
}

/* ---- closing ---- */

void log_manager_begin_shutdown(struct log_manager *manager)
{
    atomic_store(&manager->stopping, true);
}

/* No log was opened, so the directories stay as the last shutdown left them. Only the broker epoch is
 * updated, because the broker may have registered again. */
static enum pst_status leave_untouched(struct log_manager *manager)
{
    enum pst_status status = PST_OK;

    for (unsigned i = 0; i < manager->dir_count; i++) {
        const struct manager_dir *dir = &manager->dirs[i];

        if (manager->broker_epoch < 0 || manager->broker_epoch == dir->broker_epoch || !dir->clean ||
            log_dir_is_offline(dir->dir))
            continue;
        if (clean_shutdown_write(manager->env.files, log_dir_path(dir->dir), manager->broker_epoch) != PST_OK)
            status = PST_IO;
    }
    return status;
}

/* Whether a crash has left a log that no start has recovered since. As in Kafka, its directory then gets no
 * sign of a clean shutdown. */
static bool has_unrecovered_log(struct log_manager *manager, const struct manager_dir *dir)
{
    DIR *listing =
        !dir->has_failed_recovery || log_dir_is_offline(dir->dir) ? NULL : opendir(log_dir_path(dir->dir));
    const struct dirent *entry;
    bool is_found = false;
    int32_t partition;
    struct str topic;

    if (listing == NULL)
        return false;
    while (!is_found && (entry = readdir(listing)) != NULL)
        is_found = log_dir_name_parse(str_of(entry->d_name), &topic, &partition) &&
                   !str_equal_text(topic, "__cluster_metadata") &&
                   log_manager_find(manager, topic, partition) == NULL;
    closedir(listing);
    return is_found;
}

enum pst_status log_manager_shut_down(struct log_manager *manager)
{
    enum pst_status status = PST_OK;
    enum pst_status checkpointed;

    log_manager_begin_shutdown(manager);
    cleaner_free(manager->cleaner);
    manager->cleaner = NULL;
    log_manager_settle(manager);
    workers_drain(manager->env.workers); /* finish the logs' jobs */
    for (unsigned i = 0; i < manager->dir_count; i++) {
        /* Logs that close in a batch leave the checkpoints before their records are synced. */
        journal_stop(log_dir_journal(manager->dirs[i].dir));
        log_dir_drain_writeback(manager->dirs[i].dir);
    }
    workers_drain(manager->env.syncers);
    if (!manager->has_begun)
        return leave_untouched(manager);
    checkpointed = log_manager_checkpoint(manager);
    log_manager_end_scrub(manager);
    for (struct manager_dir *dir = manager->dirs; dir < manager->dirs + manager->dir_count; dir++)
        dir->has_failed_recovery = has_unrecovered_log(manager, dir);
    log_manager_close_logs(manager);
    log_manager_save_losses(manager);
    for (unsigned i = 0; i < manager->dir_count; i++) {
        const struct manager_dir *dir = &manager->dirs[i];

        if (checkpointed == PST_OK && dir->closed && !log_dir_is_offline(dir->dir) &&
            journal_remove(log_dir_journal(dir->dir)) == PST_OK &&
            (dir->has_failed_recovery || clean_shutdown_write(manager->env.files, log_dir_path(dir->dir),
                                                              manager->broker_epoch) == PST_OK))
            continue;
        status = PST_IO;
    }
    return status;
}
