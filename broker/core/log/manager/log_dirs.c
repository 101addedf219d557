/* Opens the log manager's directories, and reads what the last shutdown left in them. */
#include "broker/core/log/files/journal_replay.h"
#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/files/meta_properties.h"
#include "broker/core/log/files/trash.h"
#include "broker/core/log/journal.h"
#include "broker/core/log/manager/log_manager_internal.h"
#include "broker/core/log/manager/log_move.h"

#include <dirent.h>
#include <stdio.h>
#include <stdlib.h>

void log_manager_report(const struct log_manager *manager, struct log_dir *dir, const char *text)
{
    if (manager->settings.report != NULL)
        manager->settings.report(manager->settings.report_arg, dir, text);
}

static void dir_failed(struct log_dir *dir, const char *text, void *arg)
{
    log_manager_report(arg, dir, text);
}

static bool find_cluster_id(struct log_manager *manager)
{
    for (unsigned i = 0; i < manager->dir_count; i++) {
        const struct meta_properties *meta = log_dir_meta(manager->dirs[i].dir);

        if (meta != NULL && meta->cluster_id[0] != '\0') {
            snprintf(manager->cluster_id, sizeof manager->cluster_id, "%s", meta->cluster_id);
            return true;
        }
    }
    return false;
}

static bool choose_cluster_id(struct log_manager *manager)
{
    const struct log_manager_settings *settings = &manager->settings;
    char text[UUID_TEXT_LENGTH + 1];
    struct uuid uuid;

    if (settings->cluster_id != NULL) {
        snprintf(manager->cluster_id, sizeof manager->cluster_id, "%s", settings->cluster_id);
        return true;
    }
    if (find_cluster_id(manager))
        return true;
    if (settings->find_cluster_id != NULL)
        return settings->find_cluster_id(settings->find_cluster_id_arg, manager->cluster_id,
                                         sizeof manager->cluster_id);
    uuid = uuid_random();
    uuid_format(&uuid, text);
    snprintf(manager->cluster_id, sizeof manager->cluster_id, "%s", text);
    return true;
}

static enum pst_status load_dir_checkpoint(struct log_manager *manager, struct log_dir *dir, const char *name,
                                           struct offset_checkpoint **ret)
{
    const char *reason = NULL;
    enum pst_status status = offset_checkpoint_load(log_dir_path(dir), name, ret, &reason);

    if (status == PST_OK)
        return PST_OK;
    if (status != PST_NOT_FOUND && status != PST_NOMEM) { /* like Kafka, recover everything from offset 0 */
        char text[512];

        snprintf(text, sizeof text, "%s is not readable (%s): starting from offset 0", name,
                 reason != NULL ? reason : pst_status_text(status));
        log_manager_report(manager, dir, text);
    }
    manager->missing_checkpoints += strcmp(name, CHECKPOINT_HIGH_WATERMARK_FILE) == 0;
    *ret = offset_checkpoint_new();
    return *ret == NULL ? PST_NOMEM : PST_OK;
}

/* Records a "…/topic-0.<32 hex>-future" directory, whose move restarts once the log is open. Takes
 * ownership of `path`. */
static void note_move(struct manager_dir *dir, char *path)
{
    struct interrupted_move *move = calloc(1, sizeof *move);

    if (move == NULL) { /* the next start finds it again */
        free(path);
        return;
    }
    *move = (struct interrupted_move){dir->moves, path};
    dir->moves = move;
}

/* Resumes the deletions and records the moves that the last shutdown interrupted. */
static void resume_deletions(struct log_manager *manager, struct manager_dir *home)
{
    struct log_dir *dir = home->dir;
    DIR *listing = opendir(log_dir_path(dir));
    struct dirent *entry;
    char *path;

    while (listing != NULL && (entry = readdir(listing)) != NULL) {
        bool copy = text_ends_with(entry->d_name, FUTURE_DIR_SUFFIX);

        if ((!copy && !text_ends_with(entry->d_name, DELETED_DIR_SUFFIX)) ||
            asprintf(&path, "%s/%s", log_dir_path(dir), entry->d_name) < 0)
            continue;
        if (copy) {
            note_move(home, path);
            continue;
        }
        if (trash_add(manager->env.trash, dir, path, 0) != PST_OK)
            log_manager_report(manager, dir, "a deleted partition's files stay until the next start");
        free(path);
    }
    if (listing != NULL)
        closedir(listing);
}

/* An earlier release leaves the journal's files, so a clean shutdown does not rule them out. If a tool or an
 * interrupted start has replayed a damaged journal, only the list of losses still shows that. */
static enum pst_status prepare_journal(struct log_manager *manager, struct manager_dir *dir, char **ret_text)
{
    struct journal_findings found;
    enum pst_status status = journal_replay(dir->dir, manager->settings.sync_all,
                                            clock_wall_ms(manager->env.clock), &found, ret_text);

    dir->has_damaged_journal =
        found.is_damaged || loss_list_has_cause(log_dir_losses(dir->dir), LOSS_JOURNAL_DAMAGED);
    return status == PST_OK ? journal_open(dir->dir, &manager->env, manager->settings.sync_all) : status;
}

bool log_manager_has_damaged_journal(const struct log_manager *manager)
{
    for (unsigned i = 0; i < manager->dir_count; i++)
        if (manager->dirs[i].has_damaged_journal)
            return true;
    return false;
}

static enum pst_status prepare_dir(struct log_manager *manager, struct manager_dir *dir, char **ret_text)
{
    enum pst_status status =
        log_dir_adopt(dir->dir, manager->cluster_id, manager->settings.node_id, ret_text);

    if (status == PST_OK)
        status =
            load_dir_checkpoint(manager, dir->dir, CHECKPOINT_RECOVERY_POINT_FILE, &dir->recovery_points);
    if (status == PST_OK)
        status = load_dir_checkpoint(manager, dir->dir, CHECKPOINT_LOG_START_FILE, &dir->start_offsets);
    if (status == PST_OK)
        status = load_dir_checkpoint(manager, dir->dir, CHECKPOINT_CLEANER_FILE, &dir->cleaned_offsets);
    if (status == PST_OK)
        status =
            load_dir_checkpoint(manager, dir->dir, CHECKPOINT_HIGH_WATERMARK_FILE, &dir->high_watermarks);
    if (status == PST_OK)
        status = prepare_journal(manager, dir, ret_text);
    if (status != PST_OK)
        return status;
    dir->clean = clean_shutdown_exists(log_dir_path(dir->dir));
    dir->broker_epoch = clean_shutdown_epoch(log_dir_path(dir->dir));
    resume_deletions(manager, dir);
    return PST_OK;
}

void log_manager_save_losses(const struct log_manager *manager)
{
    for (unsigned i = 0; i < manager->dir_count; i++)
        if (!log_dir_is_stalled(manager->dirs[i].dir))
            log_dir_save_losses(manager->dirs[i].dir);
}

void log_manager_begin(struct log_manager *manager)
{
    if (manager->has_begun)
        return;
    manager->has_begun = true;
    for (unsigned i = 0; i < manager->dir_count; i++) {
        struct log_dir *dir = manager->dirs[i].dir;

        if (!log_dir_is_offline(dir) &&
            clean_shutdown_remove(manager->env.files, log_dir_path(dir)) != PST_OK)
            log_dir_fail(dir, "the clean-shutdown file cannot be removed");
    }
    log_manager_hold_space(manager);
}

void log_manager_hold_space(struct log_manager *manager)
{
    log_manager_save_losses(manager);
    for (unsigned i = 0; i < manager->dir_count && manager->settings.reserve_bytes > 0; i++) {
        const struct reserve *reserve = log_dir_reserve(manager->dirs[i].dir);

        if (reserve != NULL && !manager_dir_hangs(&manager->dirs[i]))
            reserve_refill(reserve, 0);
    }
}

/* Whether the broker can start without a directory that fails with this status. */
static bool is_tolerable_dir_error(enum pst_status status)
{
    return status == PST_IO || status == PST_DENIED || status == PST_NOSPACE || status == PST_NOT_FOUND ||
           status == PST_EXISTS; /* the path exists but is not a directory */
}

static enum pst_status lock_dirs(struct log_manager *manager, char **ret_text)
{
    enum pst_status status = PST_OK;

    for (unsigned i = 0; i < manager->settings.dir_count && status == PST_OK; i++) {
        const char *path = manager->settings.dirs[i];
        struct manager_dir *dir = &manager->dirs[i];
        char *text = NULL;

        status = log_dir_open(manager->env.files, path, &dir->dir, &text);
        /* continue with the other directories */
        if (is_tolerable_dir_error(status) && manager->settings.dir_count > 1) {
            log_manager_report(manager, NULL, text != NULL ? text : path);
            dir->dir = log_dir_new_failed(path);
            status = dir->dir == NULL ? PST_NOMEM : PST_OK;
        }
        if (status == PST_OK) {
            pthread_mutex_init(&dir->checkpoint_lock, NULL);
            manager->dir_count++;
            log_dir_on_failed(dir->dir, dir_failed, manager);
            free(text);
        } else {
            *ret_text = text;
        }
    }
    return status;
}

static enum pst_status prepare_dirs(struct log_manager *manager, char **ret_text)
{
    unsigned online = 0;

    if (!choose_cluster_id(manager)) {
        *ret_text =
            strdup("the cluster id is unknown: no log directory has one, and no controller has supplied it");
        return PST_NOT_FOUND;
    }
    for (unsigned i = 0; i < manager->dir_count; i++) {
        struct log_dir *dir = manager->dirs[i].dir;
        enum pst_status status;

        if (log_dir_is_offline(dir))
            continue;
        reserve_enter(log_dir_reserve(dir), RESERVE_FOR_CLEANUP);
        status = prepare_dir(manager, &manager->dirs[i], ret_text);
        reserve_leave();
        if (is_tolerable_dir_error(status) && manager->dir_count > 1) {
            log_dir_fail(dir, *ret_text != NULL ? *ret_text : pst_status_text(status));
            free(*ret_text);
            *ret_text = NULL;
            continue;
        }
        if (status != PST_OK) {
            if (*ret_text == NULL &&
                asprintf(ret_text, "%s: %s", log_dir_path(dir), pst_status_text(status)) < 0)
                *ret_text = NULL;
            return status;
        }
        online++;
    }
    if (online > 0)
        return PST_OK;
    *ret_text = strdup("none of the directories can be used");
    return PST_IO;
}

enum pst_status log_manager_open_dirs(struct log_manager *manager, char **ret_text)
{
    enum pst_status status = lock_dirs(manager, ret_text);

    return status == PST_OK ? prepare_dirs(manager, ret_text) : status;
}

static void restart_move(struct log_manager *manager, struct log_dir *dir, char *path,
                         interrupted_move_fn *fn, void *arg)
{
    const char *name = strrchr(path, '/') + 1;
    const char *dot = strrchr(name, '.');
    struct str topic;
    int32_t partition;

    if (dot != NULL && log_dir_name_parse(str_of_bytes(name, (size_t)(dot - name)), &topic, &partition))
        fn(arg, topic, partition, dir);
    log_manager_discard_copy(manager, dir, path);
}

void log_manager_each_interrupted_move(struct log_manager *manager, interrupted_move_fn *fn, void *arg)
{
    for (unsigned i = 0; i < manager->dir_count; i++) {
        struct interrupted_move *move;

        while ((move = manager->dirs[i].moves) != NULL) {
            manager->dirs[i].moves = move->next;
            if (fn != NULL)
                restart_move(manager, manager->dirs[i].dir, move->path, fn, arg);
            free(move->path);
            free(move);
        }
    }
}
