/* Writes the offset checkpoints of the log directories, and removes deleted logs from them. */
#include "broker/core/log/compaction/compaction.h"
#include "broker/core/log/log_internal.h"
#include "broker/core/log/lost_end.h"
#include "broker/core/log/manager/log_visits.h"

#include <stdlib.h>

static const char *const checkpoint_files[CHECKPOINT_KIND_COUNT] = {
    [CHECKPOINT_RECOVERY_POINT] = CHECKPOINT_RECOVERY_POINT_FILE,
    [CHECKPOINT_START_OFFSET] = CHECKPOINT_LOG_START_FILE,
    [CHECKPOINT_HIGH_WATERMARK] = CHECKPOINT_HIGH_WATERMARK_FILE,
    [CHECKPOINT_CLEANED_OFFSET] = CHECKPOINT_CLEANER_FILE,
};

/* ---- one log ---- */

/* Returns -1 if the file should have no line for the log. */
static int64_t offset_to_checkpoint(struct log *log, enum checkpoint_kind kind)
{
    struct log_offsets offsets = log_offsets(log);

    switch (kind) {
    case CHECKPOINT_RECOVERY_POINT: /* without an entry, the next start asks the backup again */
        return log_may_lack_synced(log) ? -1 : offsets.recovery_point;
    case CHECKPOINT_HIGH_WATERMARK: /* the next start must find a short log short again */
        return log_is_short(log) ? log_reached_offset(log) : log_offsets(log).high_watermark;
    case CHECKPOINT_START_OFFSET:
        return offsets.local_start > 0 ? offsets.local_start : -1;
    case CHECKPOINT_CLEANED_OFFSET:
        return log_first_dirty(log);
    }
    return -1;
}

void log_manager_assume_checkpointed(struct manager_log *entry)
{
    for (unsigned kind = 0; kind < CHECKPOINT_KIND_COUNT; kind++)
        entry->checkpointed[kind] = offset_to_checkpoint(entry->log, (enum checkpoint_kind)kind);
}

bool log_manager_is_checkpointed(const struct manager_log *entry)
{
    for (unsigned kind = 0; kind < CHECKPOINT_KIND_COUNT; kind++)
        if (entry->checkpointed[kind] != offset_to_checkpoint(entry->log, (enum checkpoint_kind)kind))
            return false;
    return true;
}

/* ---- one file ---- */

/* The caller of these functions holds the directory's checkpoint_lock. */
struct checkpoint_write {
    struct log_manager *manager;
    unsigned dir;
    enum checkpoint_kind kind;
    struct written_checkpoint *written;
    struct manager_log **entries; /* held */
    size_t count;
};

static void release_listed_logs(struct checkpoint_write *write)
{
    for (size_t i = 0; i < write->count; i++)
        log_manager_release(write->manager, write->entries[i]);
    free(write->entries);
    write->entries = NULL;
    write->count = 0;
}

static enum pst_status add_line_for_log(const struct checkpoint_write *write, struct manager_log *entry,
                                        int64_t offset)
{
    struct offset_checkpoint *lines = write->written->lines;
    struct offset_checkpoint_entry line = {str_of_bytes(entry->topic, entry->topic_length), entry->partition,
                                           offset, 0};

    if (write->kind != CHECKPOINT_CLEANED_OFFSET) /* that file never shows a loss */
        line.topic_tag = offset_checkpoint_tag_of(&entry->log->end.topic_id);
    if (entry->dir == write->dir) { /* otherwise the log is moving here */
        entry->checkpointed[write->kind] = offset;
        entry->lines[write->kind] = offset_checkpoint_count(lines);
    }
    return offset < 0 ? PST_OK : offset_checkpoint_add_entry(lines, line);
}

/* A log that has failed to open keeps its line, or a lost folder would pass for an interrupted creation. */
static enum pst_status add_unopened_logs(const struct checkpoint_write *write)
{
    struct log_manager *manager = write->manager;
    const struct offset_checkpoint *found;
    enum pst_status status = PST_OK;
    char name[LOG_NAME_BYTES_MAX];

    pthread_mutex_lock(&manager->mutex);
    found = manager->dirs[write->dir].high_watermarks;
    for (unsigned i = 0; found != NULL && i < offset_checkpoint_count(found) && status == PST_OK; i++) {
        struct offset_checkpoint_entry line = offset_checkpoint_entry(found, i);

        if (hashmap_get(manager->unopened, log_name(line.topic, line.partition, name)) != NULL)
            status = offset_checkpoint_add_entry(write->written->lines, line);
    }
    pthread_mutex_unlock(&manager->mutex);
    return status;
}

static enum pst_status list_all_offsets(struct checkpoint_write *write)
{
    enum pst_status status;

    release_listed_logs(write);
    offset_checkpoint_free(write->written->lines);
    write->written->lines = offset_checkpoint_new();
    write->written->table_version = write->manager->table_version;
    write->entries = log_manager_hold(write->manager, (int)write->dir, NULL, 0, &write->count);
    status = write->written->lines == NULL || write->entries == NULL ? PST_NOMEM : PST_OK;
    for (size_t i = 0; i < write->count && status == PST_OK; i++)
        status = add_line_for_log(write, write->entries[i],
                                  offset_to_checkpoint(write->entries[i]->log, write->kind));
    if (status == PST_OK && write->kind == CHECKPOINT_HIGH_WATERMARK)
        status = add_unopened_logs(write);
    if (status != PST_OK) {
        offset_checkpoint_free(write->written->lines);
        write->written->lines = NULL;
    }
    return status;
}

/* Returns false if all logs have to be listed, because some have come, gone or lost their line. */
static bool update_busy_offsets(struct checkpoint_write *write)
{
    struct log_manager *manager = write->manager;
    size_t cursor = 0;

    if (write->written->lines == NULL || log_manager_count(manager) <= manager->idle_per_turn)
        return false;
    write->entries = log_manager_hold(manager, (int)write->dir, &cursor, 0, &write->count);
    if (write->entries == NULL || write->written->table_version != manager->table_version)
        return false;
    for (size_t i = 0; i < write->count; i++) {
        struct manager_log *entry = write->entries[i];
        int64_t offset = offset_to_checkpoint(entry->log, write->kind);

        if (entry->dir != write->dir || (offset < 0 && entry->checkpointed[write->kind] >= 0))
            return false;
        if (entry->checkpointed[write->kind] >= 0) {
            offset_checkpoint_set(write->written->lines, entry->lines[write->kind], offset);
            entry->checkpointed[write->kind] = offset;
        } else if (add_line_for_log(write, entry, offset) != PST_OK) {
            return false;
        }
    }
    return true;
}

/* Records which log start the directory's checkpoint now has for each log that is moving there. */
static void note_starts(const struct checkpoint_write *write)
{
    pthread_mutex_lock(&write->manager->mutex);
    for (size_t i = 0; i < write->count; i++) {
        struct manager_log *entry = write->entries[i];

        if (entry->copied_to == (int)write->dir)
            entry->start_there = offset_checkpoint_find(
                write->written->lines, str_of_bytes(entry->topic, entry->topic_length), entry->partition);
    }
    pthread_mutex_unlock(&write->manager->mutex);
}

static enum pst_status write_dir_checkpoint(struct log_manager *manager, unsigned dir,
                                            enum checkpoint_kind kind, bool visits_all)
{
    struct manager_dir *home = &manager->dirs[dir];
    struct checkpoint_write write = {manager, dir, kind, &home->written[kind], NULL, 0};
    enum pst_status status = PST_OK;

    pthread_mutex_lock(&home->checkpoint_lock);
    if (visits_all || !update_busy_offsets(&write))
        status = list_all_offsets(&write);
    if (status == PST_OK && !log_dir_is_offline(home->dir)) {
        const char *path = log_dir_path(home->dir), *name = checkpoint_files[kind];

        /* A start or a deletion waits for a write of all logs. */
        reserve_enter(visits_all && !manager->stopping ? log_dir_reserve(home->dir) : NULL,
                      RESERVE_FOR_CLEANUP);
        if (visits_all || !write.written->is_synced)
            status = offset_checkpoint_save(write.written->lines, manager->env.files, path, name);
        else
            status = offset_checkpoint_update(write.written->lines, manager->env.files, path, name);
        reserve_leave();
        write.written->is_synced = status == PST_OK;
        if (status == PST_IO)
            log_dir_fail(home->dir, "writing a checkpoint failed");
        if (status == PST_OK && kind == CHECKPOINT_START_OFFSET)
            note_starts(&write);
    }
    release_listed_logs(&write);
    pthread_mutex_unlock(&home->checkpoint_lock);
    return status;
}

/* ---- all directories ---- */

static enum pst_status write_in_all_dirs(struct log_manager *manager, enum checkpoint_kind kind,
                                         bool visits_all)
{
    enum pst_status result = PST_OK;

    for (unsigned d = 0; d < manager->dir_count; d++) {
        enum pst_status status = write_dir_checkpoint(manager, d, kind, visits_all);

        if (status != PST_OK)
            result = status;
    }
    return result;
}

enum pst_status log_manager_write_checkpoints(struct log_manager *manager, enum checkpoint_kind kind)
{
    return write_in_all_dirs(manager, kind, true);
}

enum pst_status log_manager_update_checkpoints(struct log_manager *manager, enum checkpoint_kind kind)
{
    return write_in_all_dirs(manager, kind, false);
}

static enum pst_status write_all_dir_checkpoints(struct log_manager *manager, unsigned dir)
{
    struct manager_dir *home = &manager->dirs[dir];
    unsigned departures = home->departures;
    enum pst_status status = PST_OK;
    uintptr_t deletions;

    pthread_mutex_lock(&manager->mutex);
    deletions = home->deletions;
    pthread_mutex_unlock(&manager->mutex);
    for (unsigned kind = 0; kind < CHECKPOINT_KIND_COUNT && status == PST_OK; kind++)
        status = write_dir_checkpoint(manager, dir, (enum checkpoint_kind)kind, true);
    if (status != PST_OK)
        return status;
    home->saved_departures = departures;
    home->lists_unknown_logs = false;
    pthread_mutex_lock(&manager->mutex);
    home->saved_deletions = deletions;
    if (deletions == home->deletions) {
        hashmap_free(home->deleted_topics);
        home->deleted_topics = NULL;
    }
    pthread_mutex_unlock(&manager->mutex);
    return PST_OK;
}

enum pst_status log_manager_checkpoint(struct log_manager *manager)
{
    enum pst_status result = PST_OK;

    for (unsigned d = 0; d < manager->dir_count; d++) {
        enum pst_status status = write_all_dir_checkpoints(manager, d);

        if (status != PST_OK)
            result = status;
    }
    return result;
}

void log_manager_report_unwritten(struct log_manager *manager, enum pst_status status)
{
    if (status != PST_OK)
        log_manager_report(manager, NULL,
                           "a checkpoint could not be written; it is retried at the next interval");
}

void log_manager_rewrite_checkpoints(void *manager)
{
    log_manager_report_unwritten(manager, log_manager_checkpoint(manager));
}

/* ---- logs that have left ---- */

void log_manager_note_deletion(struct log_manager *manager, unsigned dir, struct str topic)
{
    struct manager_dir *home = &manager->dirs[dir];

    pthread_mutex_lock(&manager->mutex);
    home->deletions++;
    if (home->deleted_topics == NULL)
        home->deleted_topics = hashmap_new();
    if (home->deleted_topics == NULL ||
        hashmap_put(home->deleted_topics, topic, (void *)home->deletions) != PST_OK)
        home->departures++;
    pthread_mutex_unlock(&manager->mutex);
}

/* Whether the checkpoints may list a deleted log of this topic, or of any if `topic` is null. */
static bool lists_deleted_log(struct log_manager *manager, const struct manager_dir *dir, struct str topic)
{
    uintptr_t deletions;
    bool is_listed;

    pthread_mutex_lock(&manager->mutex);
    deletions = dir->deletions;
    if (!str_is_null(topic))
        deletions = dir->deleted_topics == NULL ? 0 : (uintptr_t)hashmap_get(dir->deleted_topics, topic);
    is_listed = deletions > dir->saved_deletions;
    pthread_mutex_unlock(&manager->mutex);
    return is_listed;
}

enum pst_status log_manager_forget_topic_in(struct log_manager *manager, unsigned dir, struct str topic)
{
    const struct manager_dir *home = &manager->dirs[dir];
    enum pst_status status = PST_OK;

    if (home->departures != home->saved_departures || lists_deleted_log(manager, home, topic))
        status = write_all_dir_checkpoints(manager, dir);
    log_manager_report_unwritten(manager, status);
    return status;
}

void log_manager_forget_deleted(struct log_manager *manager)
{
    for (unsigned d = 0; d < manager->dir_count; d++)
        if (!manager_dir_hangs(&manager->dirs[d]))
            log_manager_forget_topic_in(manager, d, str_null());
}

void log_manager_forget_topic(struct log_manager *manager, struct str topic)
{
    for (unsigned d = 0; d < manager->dir_count; d++)
        if (!manager_dir_hangs(&manager->dirs[d]) && lists_deleted_log(manager, &manager->dirs[d], topic))
            log_manager_forget_topic_in(manager, d, topic);
}

void log_manager_prepare_topic(struct log_manager *manager, struct str topic)
{
    for (unsigned d = 0; d < manager->dir_count; d++) {
        if (manager->dirs[d].lists_unknown_logs)
            manager->dirs[d].departures++;
        if (!manager_dir_hangs(&manager->dirs[d]))
            log_manager_forget_topic_in(manager, d, topic);
    }
}
