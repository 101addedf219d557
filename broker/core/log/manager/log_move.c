#include "broker/core/log/manager/log_move.h"

#include "broker/core/log/compaction/compaction.h"
#include "broker/core/log/files/key_index.h"
#include "broker/core/log/files/listing.h"
#include "broker/core/log/files/manifest.h"
#include "broker/core/log/files/summary_file.h"
#include "broker/core/log/files/trash.h"
#include "broker/core/log/log_internal.h"
#include "broker/core/log/manager/log_manager_internal.h"
#include "common/minmax.h"
#include "common/os/logger.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define COPY_BYTES     (1u << 20) /* size of one read or write */
#define REST_BYTES     (4 << 20)  /* the most left to copy while appends are paused */
#define REST_BYTES_MAX (64 << 20) /* the same limit if appends are about as fast as the copy */

struct log_move {
    struct log_manager *manager;
    struct log *log;
    struct log *replacement;   /* the log in its new directory */
    bool log_gone;             /* the log was deleted; control thread */
    struct manager_log *entry; /* held until log_move_copy returns */
    unsigned truncations;      /* the log's truncation count when this copy began */
    unsigned from;
    unsigned to;
    char *old_path;
    char *copy_path;
    char *new_path;
    uint8_t *buffer; /* COPY_BYTES; allocated only while copying, because thousands of moves may be waiting */
    bool exclusive;  /* this move excludes compaction; written by log_move_copy */
    bool done;
    void (*copied)(void *arg, uint64_t bytes); /* NULL during the final copy, when appends are waiting */
    void *copied_arg;
    _Atomic bool stopping;
    _Atomic int64_t copied_bytes;
    _Atomic int64_t copied_offset;
};

/* ---- lifecycle ---- */

static void move_free(struct log_move *move)
{
    free(move->old_path);
    free(move->copy_path);
    free(move->new_path);
    free(move->buffer);
    free(move);
}

static struct log_dir *target(const struct log_move *move)
{
    return move->manager->dirs[move->to].dir;
}

static enum pst_status write_failed(struct log_move *move, enum pst_status status)
{
    if (status == PST_IO)
        log_dir_fail(target(move), "writing the copy of a partition failed");
    return status;
}

static struct manager_log *hold(struct log_manager *manager, const struct log *log, unsigned to)
{
    struct manager_log *entry;

    pthread_mutex_lock(&manager->mutex);
    entry = log_manager_entry(manager, log);
    entry->users++;
    entry->copied_to = (int)to;
    entry->start_there = 0;
    pthread_mutex_unlock(&manager->mutex);
    return entry;
}

enum pst_status log_move_new(struct log_manager *manager, struct log *log, unsigned dir,
                             struct log_move **ret)
{
    struct log_move *move = calloc(1, sizeof *move);
    const char *name = strrchr(log_path(log), '/') + 1;
    enum pst_status status;

    if (move == NULL)
        return PST_NOMEM;
    move->manager = manager;
    move->log = log;
    move->truncations = log->truncations;
    move->to = dir;
    move->old_path = strdup(log_path(log));
    if (asprintf(&move->new_path, "%s/%s", log_dir_path(target(move)), name) < 0)
        move->new_path = NULL;
    if (move->new_path != NULL)
        move->copy_path = log_dir_unique_path(move->new_path, FUTURE_DIR_SUFFIX);
    if (move->old_path == NULL || move->copy_path == NULL) {
        move_free(move);
        return PST_NOMEM;
    }
    /* from now on a shutdown only delays the move */
    if (manager->env.files->mkdir(move->copy_path, 0755) != 0) {
        status = write_failed(move, pst_status_of_errno(errno));
        move_free(move);
        return status;
    }
    move->entry = hold(manager, log, dir);
    move->from = move->entry->dir;
    *ret = move;
    return PST_OK;
}

void log_move_stop(struct log_move *move)
{
    pthread_mutex_lock(&move->manager->mutex);
    move->stopping = true;
    pthread_cond_broadcast(&move->manager->idle);
    pthread_mutex_unlock(&move->manager->mutex);
}

void log_move_forget(struct log_move *move)
{
    move->log_gone = true;
    log_move_stop(move);
}

void log_manager_discard_copy(struct log_manager *manager, struct log_dir *dir, const char *path)
{
    const struct log_env *env = &manager->env;
    char trash_path[PATH_BYTES];

    path_printf(trash_path, "%.*s" DELETED_DIR_SUFFIX, (int)(strlen(path) - strlen(FUTURE_DIR_SUFFIX)), path);
    if (env->files->rename(path, trash_path) != 0 || trash_add(env->trash, dir, trash_path, 0) != PST_OK)
        log_manager_report(manager, dir, "an unfinished copy stays until the next start");
}

void log_move_free(struct log_move *move, bool go_on_later)
{
    struct log_manager *manager = move->manager;

    if (!move->log_gone) {
        pthread_mutex_lock(&manager->mutex);
        if (move->exclusive)
            move->entry->cleaning = false;
        if (move->entry->copied_to == (int)move->to) /* otherwise another move has taken over */
            move->entry->copied_to = -1;
        pthread_cond_broadcast(&manager->idle);
        pthread_mutex_unlock(&manager->mutex);
    }
    manager->dirs[move->to].departures++; /* its checkpoints have listed the copy */
    if (!move->done && !go_on_later)
        log_manager_discard_copy(manager, target(move), move->copy_path);
    move_free(move);
}

unsigned log_move_dir(const struct log_move *move)
{
    return move->to;
}

int64_t log_move_copied_bytes(const struct log_move *move)
{
    return move->copied_bytes;
}

int64_t log_move_copied_offset(const struct log_move *move)
{
    return move->copied_offset;
}

/* ---- copying files ---- */

static enum pst_status copy_bytes(struct log_move *move, int from_fd, int to_fd, int64_t at, int64_t end)
{
    const struct file_ops *files = move->manager->env.files;

    if (move->buffer == NULL && (move->buffer = malloc(COPY_BYTES)) == NULL)
        return PST_NOMEM;
    while (at < end) {
        int64_t length = min_i64(end - at, COPY_BYTES);
        enum pst_status status = file_read_exactly(from_fd, move->buffer, (size_t)length, at);

        if (status != PST_OK)
            return status == PST_CORRUPT ? PST_TRUNCATED : status;
        status = file_write_all(files, to_fd, move->buffer, (size_t)length, at);
        if (status != PST_OK)
            return write_failed(move, status);
        (void)files->sync_range(to_fd, at, length); /* starts writeback, to shorten the later sync */
        at += length;
        move->copied_bytes += length;
        if (move->copied != NULL)
            move->copied(move->copied_arg, (uint64_t)length);
        if (move->stopping)
            return PST_AGAIN;
    }
    return PST_OK;
}

/* Keeps the first `keep_bytes` of the copy's file `name`, and copies the rest up to `size_bytes` from
 * from_fd. */
static enum pst_status copy_file(struct log_move *move, int from_fd, const char *name, int64_t keep_bytes,
                                 int64_t size_bytes)
{
    const struct file_ops *files = move->manager->env.files;
    enum pst_status status = PST_OK;
    char path[PATH_BYTES];
    struct stat info;
    int fd = files->open(path_join(path, move->copy_path, name), O_RDWR | O_CREAT, 0644);

    if (fd < 0)
        return write_failed(move, pst_status_of_errno(errno));
    if (files->ftruncate(fd, keep_bytes) != 0)
        status = write_failed(move, pst_status_of_errno(errno));
    if (status == PST_OK)
        status = copy_bytes(move, from_fd, fd, keep_bytes, size_bytes);
    if (status == PST_OK && fstat(from_fd, &info) == 0) /* for retention; a failure only delays that */
        futimens(fd, (struct timespec[2]){info.st_atim, info.st_mtim});
    if (status == PST_OK && files->fdatasync(fd) != 0)
        status = write_failed(move, PST_IO);
    files->close(fd);
    return status;
}

/* Returns -1 if there is no such file. */
static int64_t moved_file_size(const char *dir, const char *name)
{
    char path[PATH_BYTES];
    struct stat info;

    return stat(path_join(path, dir, name), &info) == 0 && S_ISREG(info.st_mode) ? info.st_size : -1;
}

/* Brings one file of the copy up to date. A .log only grows, and the files of a sealed segment do not
 * change, so equal sizes mean equal contents. */
static enum pst_status copy_named(struct log_move *move, const char *name, bool sealed)
{
    int64_t size = moved_file_size(move->old_path, name);
    int64_t have = moved_file_size(move->copy_path, name);
    int64_t keep = 0;
    enum pst_status status;
    char path[PATH_BYTES];
    int fd;

    if (size < 0 || (sealed && size == have))
        return PST_OK;
    if (text_ends_with(name, ".log") && have > 0)
        keep = min_i64(have, size);
    fd = move->manager->env.files->open(path_join(path, move->old_path, name), O_RDONLY, 0);
    if (fd < 0)
        return errno == ENOENT ? PST_OK : pst_status_of_errno(errno);
    status = copy_file(move, fd, name, keep, size);
    move->manager->env.files->close(fd);
    return status;
}

/* ---- while the log is in use ---- */

struct part {
    struct segment *segment; /* referenced */
    int64_t size_bytes;
    int64_t end_offset;
    bool sealed;
};

static struct part *list_parts(struct log *log, unsigned *ret_count)
{
    struct part *parts;
    unsigned count;

    pthread_mutex_lock(&log->state_lock);
    count = log->segment_count;
    parts = malloc(count * sizeof *parts);
    for (unsigned i = 0; parts != NULL && i < count; i++) {
        struct segment *segment = log->segments[i];

        segment_ref(segment);
        parts[i] = (struct part){.segment = segment,
                                 .size_bytes = segment->size_bytes,
                                 .end_offset = log_end_of_segment(log, i),
                                 .sealed = i + 1 < count};
    }
    pthread_mutex_unlock(&log->state_lock);
    *ret_count = count;
    return parts;
}

/* Copies the small files of a sealed segment. Files that do not exist yet are copied later. */
static enum pst_status copy_indexes(struct log_move *move, const struct segment *segment)
{
    static const char *const endings[] = {".index", ".timeindex", ".txnindex", ".snapshot"};
    enum pst_status status = PST_OK;

    pthread_mutex_lock(&move->log->files_lock);
    for (size_t i = 0; i < sizeof endings / sizeof endings[0] && status == PST_OK; i++) {
        char name[SEGMENT_NAME_LENGTH + 16];

        snprintf(name, sizeof name, "%020" PRId64 "%s", segment->base_offset, endings[i]);
        status = copy_named(move, name, true);
    }
    pthread_mutex_unlock(&move->log->files_lock);
    return status;
}

static enum pst_status copy_part(struct log_move *move, const struct part *part)
{
    char name[SEGMENT_NAME_LENGTH + 16];
    enum pst_status status = PST_OK;
    int64_t have;

    snprintf(name, sizeof name, "%020" PRId64 ".log", part->segment->base_offset);
    have = moved_file_size(move->copy_path, name);
    if (have < part->size_bytes)
        status = segment_ready(part->segment);
    if (status == PST_OK && have < part->size_bytes) {
        segment_note_read(part->segment, max_i64(have, 0), part->size_bytes);
        status = copy_file(move, part->segment->fd, name, max_i64(have, 0), part->size_bytes);
    }
    if (status == PST_OK && part->sealed)
        status = copy_indexes(move, part->segment);
    if (status == PST_OK)
        move->copied_offset = part->end_offset;
    return status;
}

static enum pst_status remove_from_copy(void *arg, const char *name)
{
    const struct log_move *move = arg;
    char path[PATH_BYTES];

    return name[0] == '.' ? PST_OK
                          : file_unlink(move->manager->env.files, path_join(path, move->copy_path, name));
}

/* Copies what was added since the last pass. After a truncation it begins again with an empty copy. */
static enum pst_status copy_pass(struct log_move *move)
{
    unsigned truncations = move->log->truncations;
    enum pst_status status =
        truncations == move->truncations ? PST_OK : folder_each(move->copy_path, remove_from_copy, move);
    struct part *parts;
    unsigned count;

    if (status != PST_OK)
        return write_failed(move, status);
    move->truncations = truncations;
    parts = list_parts(move->log, &count);
    if (parts == NULL)
        return PST_NOMEM;
    for (unsigned i = 0; i < count; i++) {
        if (status == PST_OK && (move->stopping || log_compaction_stopped(move->log)))
            status = PST_AGAIN;
        if (status == PST_OK) /* do not use up the destination's reserve */
            status = log_dir_is_full(target(move)) ? PST_NOSPACE : copy_part(move, &parts[i]);
        segment_unref(parts[i].segment);
    }
    free(parts);
    return status;
}

/* Compaction replaces files under the same names, so it must not run during a copy. */
static bool exclude_compaction(struct log_move *move)
{
    struct log_manager *manager = move->manager;

    pthread_mutex_lock(&manager->mutex);
    while (!move->exclusive && !move->stopping && !log_compaction_stopped(move->log)) {
        if (move->entry->cleaning)
            pthread_cond_wait(&manager->idle, &manager->mutex);
        else
            move->exclusive = move->entry->cleaning = true;
    }
    pthread_mutex_unlock(&manager->mutex);
    return move->exclusive;
}

/* Ensures that the destination's checkpoint has the log start. One written for another move may have it
 * already. */
static enum pst_status note_start(struct log_move *move)
{
    if (move->entry->start_there >= log_offsets(move->log).local_start)
        return PST_OK;
    return log_manager_write_checkpoints(move->manager, CHECKPOINT_START_OFFSET);
}

enum pst_status log_move_copy(struct log_move *move, void (*copied)(void *arg, uint64_t bytes), void *arg)
{
    enum pst_status status = exclude_compaction(move) ? PST_OK : PST_AGAIN;
    int64_t rest = INT64_MAX;
    int64_t last = INT64_MAX;

    move->copied = copied;
    move->copied_arg = arg;
    while (status == PST_OK && (rest > REST_BYTES_MAX || (rest > REST_BYTES && rest < last / 2))) {
        int64_t before = move->copied_bytes;

        last = rest;
        status = copy_pass(move);
        rest = move->copied_bytes - before; /* an estimate of what was appended during this pass */
    }
    move->copied = NULL;
    free(move->buffer);
    move->buffer = NULL;
    if (status == PST_OK) /* otherwise log_pause would flush while appends wait */
        status = log_flush(move->log);
    if (status == PST_OK) /* so that the log start survives a crash after the switch */
        status = note_start(move);
    log_manager_release(move->manager, move->entry);
    return status;
}

/* ---- the switch ---- */

/* Appends wait for this copy, so it leaves out key indexes, which are large and are built again. */
static enum pst_status copy_rest(void *arg, const char *name)
{
    struct log_move *move = arg;
    int64_t base_offset = INT64_MAX;

    if (name[0] == '.' || listing_unfinished_ending(name)[0] != '\0' ||
        strcmp(segment_name_parse(name, &base_offset), KEY_INDEX_SUFFIX) == 0)
        return PST_OK;
    return copy_named(move, name, base_offset < log_active(move->log)->base_offset);
}

/* Removes a copied file that retention has deleted since. */
static enum pst_status remove_surplus(void *arg, const char *name)
{
    struct log_move *move = arg;

    return moved_file_size(move->old_path, name) >= 0 ? PST_OK : remove_from_copy(move, name);
}

/* The commit point: the metadata already names the destination. Both directories hold the same records
 * until the next append. */
static enum pst_status take_name(struct log_move *move)
{
    const struct file_ops *files = move->manager->env.files;

    if (files->rename(move->copy_path, move->new_path) != 0)
        return pst_status_of_errno(errno);
    move->done = true;
    if (file_sync_dir(files, log_dir_path(target(move))) != PST_OK)
        log_dir_fail(target(move), "syncing the directory of a moved partition failed");
    return PST_OK;
}

/* The log stays where it was, so the next start must not mistake the copy for it. */
static void give_name_back(struct log_move *move)
{
    const struct file_ops *files = move->manager->env.files;

    if (files->rename(move->new_path, move->copy_path) != 0 ||
        file_sync_dir(files, log_dir_path(target(move))) != PST_OK)
        log_dir_fail(target(move), "undoing the rename of a partition's copy failed");
    move->done = false;
}

/* The log must be paused. */
static enum pst_status open_copy(struct log_move *move, const struct uuid *topic_id, int32_t leader_epoch,
                                 struct log **ret, char **ret_text)
{
    struct log_offsets offsets = log_offsets(move->log);
    struct log_config config = log_config_of(move->log);
    struct log_opening opening = {.path = move->new_path,
                                  .topic_id = *topic_id,
                                  .clean = true,
                                  .recovery_point = offsets.end,
                                  .log_start_checkpoint = offsets.local_start,
                                  .cleaner_checkpoint = log_first_dirty(move->log),
                                  .leader_epoch = leader_epoch};
    enum pst_status status = folder_each(move->old_path, copy_rest, move);

    if (status == PST_OK)
        status = copy_named(move, MANIFEST_FILE, false);
    if (status == PST_OK)
        status = copy_named(move, SUMMARY_FILE, false);
    if (status == PST_OK)
        status = folder_each(move->copy_path, remove_surplus, move);
    if (status == PST_OK)
        status = file_sync_dir(move->manager->env.files, move->copy_path);
    if (status == PST_OK)
        status = take_name(move);
    if (status != PST_OK)
        return status;
    status = log_open(&move->manager->env, target(move), &opening, &config, ret, ret_text);
    if (status != PST_OK)
        give_name_back(move);
    return status;
}

enum pst_status log_move_finish(struct log_move *move, const struct uuid *topic_id, int32_t leader_epoch,
                                struct log **ret, char **ret_text)
{
    struct log_manager *manager = move->manager;
    unsigned first = move->from < move->to ? move->from : move->to;
    unsigned second = move->from < move->to ? move->to : move->from;
    struct manager_log *entry;
    enum pst_status status;

    *ret_text = NULL;
    /* neither directory's checkpoints may be written while the entry is hidden */
    pthread_mutex_lock(&manager->dirs[first].checkpoint_lock);
    if (second != first)
        pthread_mutex_lock(&manager->dirs[second].checkpoint_lock);
    entry = log_manager_hide(manager, move->log);
    status = log_pause(move->log);
    if (status == PST_OK) {
        status = move->log->truncations == move->truncations
                     ? open_copy(move, topic_id, leader_epoch, ret, ret_text)
                     : PST_AGAIN; /* truncated since the last pass */
        if (status == PST_OK)
            log_inherit_role(*ret, move->log);
        if (status == PST_OK)
            log_retire(move->log);
        else
            log_resume(move->log);
    }
    if (status == PST_OK) {
        log_manager_unhide(manager, entry, *ret, move->to);
        move->replacement = *ret;
    } else {
        log_manager_unhide(manager, entry, move->log, move->from);
    }
    if (second != first)
        pthread_mutex_unlock(&manager->dirs[second].checkpoint_lock);
    pthread_mutex_unlock(&manager->dirs[first].checkpoint_lock);
    if (status != PST_OK && status != PST_AGAIN) /* PST_AGAIN is not an error */
        LOG_ERROR("log.move.failed", "path=%s to=%s reason=\"%s\"", move->old_path, move->new_path,
                  *ret_text != NULL ? *ret_text : pst_status_text(status));
    return status;
}

void log_move_remove_source(struct log_move *move)
{
    const struct log_env *env = &move->manager->env;
    struct log_dir *old_dir = move->manager->dirs[move->from].dir;
    int64_t delete_delay_ms = log_config_of(move->log).file_delete_delay_ms;
    int64_t start = log_offsets(move->log).start;
    char *trash_path = log_dir_unique_path(move->old_path, DELETED_DIR_SUFFIX);

    if (start > log_offsets(move->replacement).start && /* records were deleted during the switch */
        log_raise_start(move->replacement, start, &start) != PST_OK)
        log_manager_report(move->manager, target(move),
                           "records deleted during a move are visible again; repeat the deletion");
    log_watch_readers(move->log);
    if (log_close(move->log) != PST_OK || trash_path == NULL ||
        env->files->rename(move->old_path, trash_path) != 0 ||
        file_sync_dir(env->files, log_dir_path(old_dir)) != PST_OK)
        log_dir_fail(old_dir, "renaming a moved partition's old directory failed");
    else if (trash_add(env->trash, old_dir, trash_path, delete_delay_ms) != PST_OK)
        log_manager_report(move->manager, old_dir, "a moved partition's old files stay until the next start");
    free(trash_path);
    move->log = move->replacement;
}
