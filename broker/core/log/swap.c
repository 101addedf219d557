#include "broker/core/log/swap.h"

#include "broker/core/log/files/listing.h"
#include "broker/core/log/files/manifest.h"
#include "broker/core/log/files/trash.h"
#include "broker/core/log/log_internal.h"
#include "broker/core/log/log_manifest.h"
#include "common/bug.h"
#include "common/minmax.h"
#include "common/os/logger.h"
#include "protocol/record_batch.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

/* ---- swapping in ---- */

/* Finds the index of sources[0], provided that all sources are still consecutive segments of the log. The
 * caller holds state_lock. */
static bool find_sources(const struct log *log, struct segment *const *sources, unsigned count, unsigned *ret)
{
    unsigned at = log_segment_index(log, sources[0]->base_offset);

    if (at + count >= log->segment_count) /* the active segment is never a source */
        return false;
    for (unsigned i = 0; i < count; i++)
        if (log->segments[at + i] != sources[i])
            return false;
    *ret = at;
    return true;
}

static void replace_in_list(struct log *log, unsigned at, unsigned count, struct segment *cleaned)
{
    int64_t grown = cleaned->size_bytes;

    for (unsigned i = 0; i < count; i++) {
        struct segment *old = log->segments[at + i];

        grown -= old->size_bytes;
        old->replaced = true;
        for (unsigned k = 0; log->tail != NULL && k < LOG_TAIL_BATCHES;
             k++) /* the cached positions are stale */
            if (log->tail[k].segment_base_offset == old->base_offset)
                log->tail[k] = (struct tail_batch){.base_offset = -1};
        if (old->references > 2) /* those of the list and of the round */
            trash_watch_readers(log->env.trash, log->dir, old);
        segment_unref(old);
    }
    log->segments[at] = cleaned;
    log->segment_count -= count - 1;
    memmove(log->segments + at + 1, log->segments + at + count,
            (log->segment_count - at - 1) * sizeof(struct segment *));
    segment_cache_indexes(cleaned, &log->indexes);
    atomic_fetch_add(&log->size_bytes, grown);
}

struct swap_progress {
    bool has_begun; /* until then, nothing has changed that recovery would use */
    char *text;     /* for the file that cannot be renamed */
    size_t text_bytes;
    int dir_fd; /* opened before the commit point, after which a lack of descriptors must not stop the swap */
};

static enum pst_status sync_swap_dir(const struct log *log, const struct swap_progress *progress)
{
    return log->env.files->fsync(progress->dir_fd) == 0 ? PST_OK : pst_status_of_errno(errno);
}

/* Renames the files of a source from segment_suffixes[next] on, and gives them their names back in reverse
 * order, because recovery expects no index without its .log. Returns PST_DENIED for a file that has to stay,
 * such as an immutable one or a mount point, and PST_IO if a file has not got its name back. */
static enum pst_status try_renames(const struct log *log, int64_t base_offset, unsigned next,
                                   struct swap_progress *progress)
{
    char path[PATH_MAX + NAME_MAX], other[sizeof path + 32];
    enum pst_status status;
    bool is_renamed;

    if (next == SEGMENT_FILE_COUNT)
        return PST_OK;
    snprintf(path, sizeof path, "%s/%020" PRId64 "%s", log->path, base_offset, segment_suffixes[next]);
    snprintf(other, sizeof other, "%s.trial" DELETED_FILE_SUFFIX, path);
    is_renamed = log->env.files->rename(path, other) == 0;
    if (!is_renamed && errno != ENOENT) {
        if (errno != EPERM && errno != EACCES && errno != EBUSY) /* log_discard_file deals with the others */
            return PST_OK;
        snprintf(progress->text, progress->text_bytes, "%.400s cannot be replaced: %s", path,
                 strerror(errno));
        return PST_DENIED;
    }
    status = try_renames(log, base_offset, next + 1, progress);
    if (is_renamed && status != PST_IO && log->env.files->rename(other, path) != 0)
        return PST_IO;
    return status;
}

/* Once one source is gone, the swap can be neither undone nor left half done. So all files are tried first,
 * but after the commit point, because a crash may come between the two renames. */
static enum pst_status try_source_files(const struct log *log, struct segment *const *sources, unsigned count,
                                        struct swap_progress *progress)
{
    enum pst_status status = PST_OK;

    for (unsigned i = 0; i < count && status == PST_OK; i++) {
        segment_keep_files(sources[i]);
        status = try_renames(log, sources[i]->base_offset, 0, progress);
    }
    return status;
}

/* Goes back before the commit point. The sources must have their names durably by then. */
static bool undo_swap(const struct log *log, struct segment *cleaned, const struct swap_progress *progress)
{
    return sync_swap_dir(log, progress) == PST_OK && segment_rename(cleaned, CLEANED_FILE_SUFFIX) == PST_OK &&
           sync_swap_dir(log, progress) == PST_OK;
}

static enum pst_status swap_files(struct log *log, struct segment *const *sources, unsigned count,
                                  struct segment *cleaned, struct swap_progress *progress)
{
    enum pst_status status;

    BUG_ON(ticket_is_below(log, sources[count - 1]->base_offset + 1));
    status = segment_rename(cleaned, SWAP_FILE_SUFFIX);
    if (status == PST_OK)
        status = sync_swap_dir(log, progress);
    if (status != PST_OK)
        return status;
    status = try_source_files(log, sources, count, progress);
    progress->has_begun = status != PST_DENIED || !undo_swap(log, cleaned, progress);
    if (status != PST_OK)
        return status;
    for (unsigned i = 0; i < count; i++) {
        for (unsigned k = 0; k < SEGMENT_FILE_COUNT; k++)
            log_discard_file(log, sources[i]->base_offset, segment_suffixes[k]);
        if (i > 0)
            log_discard_file(log, sources[i]->base_offset, ".snapshot");
    }
    status = segment_rename(cleaned, "");
    return status == PST_OK ? sync_swap_dir(log, progress) : status;
}

/* Removes the cleaned segment, whose files may have either suffix. */
static void remove_renamed(struct log *log, struct segment *cleaned)
{
    char path[PATH_BYTES];

    for (unsigned k = 0; k < SEGMENT_FILE_COUNT; k++)
        file_unlink(log->env.files, path_printf(path, "%s/%020" PRId64 "%s" SWAP_FILE_SUFFIX, log->path,
                                                cleaned->base_offset, segment_suffixes[k]));
    segment_remove(cleaned); /* last: while a ".cleaned" file exists, recovery ignores the ".swap" files */
}

enum pst_status log_swap_in(struct log *log, struct segment **sources, unsigned count,
                            struct segment *cleaned, unsigned truncations, char *text, size_t text_bytes)
{
    struct swap_progress progress = {.text = text, .text_bytes = text_bytes};
    enum pst_status status = PST_AGAIN;
    bool listed;
    unsigned at;

    pthread_mutex_lock(&log->files_lock); /* Keeps segments from being deleted. Appends and reads continue. */
    pthread_mutex_lock(&log->state_lock);
    listed = log_may(log, LOG_REWRITE) && log->config.compact && !log->config.cleanup_paused &&
             log->truncations == truncations && find_sources(log, sources, count, &at);
    pthread_mutex_unlock(&log->state_lock);
    if (listed)
        status = log_save_manifest_for(log, cleaned, count);
    if (status == PST_OK &&
        (progress.dir_fd = log->env.files->open(log->path, O_RDONLY | O_DIRECTORY, 0)) < 0)
        status = pst_status_of_errno(errno);
    if (status == PST_OK) {
        status = swap_files(log, sources, count, cleaned, &progress);
        log->env.files->close(progress.dir_fd);
    }
    if (status == PST_OK) {
        pthread_mutex_lock(&log->append_lock);
        pthread_mutex_lock(&log->state_lock);
        replace_in_list(log, at, count, cleaned);
        pthread_mutex_unlock(&log->state_lock);
        pthread_mutex_unlock(&log->append_lock);
    }
    pthread_mutex_unlock(&log->files_lock);
    if (status == PST_OK) {
        log_refresh_manifest(log);
        return log_is_offline(log) ? PST_OFFLINE : PST_OK;
    }
    if (!progress.has_begun)
        remove_renamed(log, cleaned);
    segment_unref(cleaned);
    if (!progress.has_begun && status != PST_IO)
        return status;
    log_fail(log, "swapping in a compacted segment", status);
    return PST_OFFLINE;
}

/* ---- after a crash ---- */

struct leftover {
    int64_t base_offset; /* from the first 20 digits of the name; -1: none */
    bool is_log;         /* "<offset>.log" followed by `ending` */
    const char *ending;  /* from listing_unfinished_ending */
};

struct swap_recovery;
typedef enum pst_status leftover_fn(struct swap_recovery *recovery, const char *path,
                                    const struct leftover *leftover);

struct swap_recovery {
    const struct log *log;
    const struct file_ops *files;
    const char *dir_path;
    int64_t first_cleaned; /* smallest base offset of a "….cleaned" file */
    int64_t replaced_from; /* the offsets that the "….log.swap" files cover */
    int64_t replaced_before;
    bool found;
    leftover_fn *step;
};

static enum pst_status visit_leftover(void *arg, const char *name)
{
    struct swap_recovery *recovery = arg;
    struct leftover leftover = {.base_offset = -1, .ending = listing_unfinished_ending(name)};
    const char *suffix = segment_name_parse(name, &leftover.base_offset);
    char path[PATH_BYTES];

    leftover.is_log =
        text_starts_with(suffix, ".log") && strcmp(suffix + strlen(".log"), leftover.ending) == 0;
    return recovery->step(recovery, path_join(path, recovery->dir_path, name), &leftover);
}

/* Runs the step for every entry of the directory until it fails. */
static enum pst_status each_name(struct swap_recovery *recovery, leftover_fn *step)
{
    recovery->step = step;
    return folder_each(recovery->dir_path, visit_leftover, recovery);
}

static enum pst_status remove_unfinished(struct swap_recovery *recovery, const char *path,
                                         const struct leftover *leftover)
{
    if (strcmp(leftover->ending, CLEANED_FILE_SUFFIX) == 0 && leftover->base_offset >= 0 &&
        leftover->base_offset < recovery->first_cleaned)
        recovery->first_cleaned = leftover->base_offset;
    /* Nothing reads a deleted file, so one that stays does not keep the log closed. */
    if (strcmp(leftover->ending, DELETED_FILE_SUFFIX) == 0 && file_unlink(recovery->files, path) != PST_OK &&
        recovery->log->env.trash != NULL)
        return trash_add(recovery->log->env.trash, recovery->log->dir, path, 0);
    if (strcmp(leftover->ending, CLEANED_FILE_SUFFIX) != 0 &&
        (strcmp(leftover->ending, ".tmp") != 0 || leftover->base_offset < 0))
        return PST_OK;
    return file_unlink(recovery->files, path);
}

/* No CRC covers the offsets in a batch header, but the manifest that was saved for the swap names the first
 * segment that stays. Returns its base offset, or INT64_MAX if there is no such manifest. */
static int64_t listed_end_of_swap(const char *dir_path, int64_t base_offset)
{
    int64_t end_offset = INT64_MAX;
    struct manifest manifest;

    if (manifest_load(dir_path, &manifest) != PST_OK)
        return INT64_MAX;
    for (unsigned i = 0; i + 1 < manifest.count; i++)
        if (manifest.entries[i].base_offset == base_offset && manifest.entries[i].end_offset == 0)
            end_offset = manifest.entries[i + 1].base_offset;
    free(manifest.entries);
    return end_offset;
}

/* Removes a "….swap" file if its segment was incomplete, which a remaining "….cleaned" file shows.
 * Otherwise records the offsets that it replaces. */
static enum pst_status examine_swap_file(struct swap_recovery *recovery, const char *path,
                                         const struct leftover *leftover)
{
    struct segment *segment;
    struct record_batch_info batch;
    int64_t next_offset = leftover->base_offset;
    int64_t position = 0;
    enum pst_status status;

    if (strcmp(leftover->ending, SWAP_FILE_SUFFIX) != 0)
        return PST_OK;
    if (leftover->base_offset >= recovery->first_cleaned)
        return file_unlink(recovery->files, path);
    recovery->found = true;
    if (!leftover->is_log)
        return PST_OK;
    status = segment_open_suffixed(recovery->files, recovery->dir_path, leftover->base_offset,
                                   SWAP_FILE_SUFFIX, false, &segment);
    if (status != PST_OK)
        return status;
    while ((status = segment_read_header(segment, position, segment->size_bytes, true, &batch)) == PST_OK) {
        position += batch.size_bytes;
        next_offset = batch.last_offset + 1;
    }
    segment_unref(segment);
    next_offset = min_i64(next_offset, listed_end_of_swap(recovery->dir_path, leftover->base_offset));
    if (leftover->base_offset < recovery->replaced_from)
        recovery->replaced_from = leftover->base_offset;
    if (next_offset > recovery->replaced_before)
        recovery->replaced_before = next_offset;
    return status == PST_EOF ? PST_OK : status;
}

/* Removes a replaced segment. The .log goes last, because its presence shows that the other files are old
 * too. */
static enum pst_status remove_replaced(struct swap_recovery *recovery, const char *path,
                                       const struct leftover *leftover)
{
    enum pst_status status = PST_OK;
    char file[PATH_BYTES];

    (void)path;
    if (!leftover->is_log || leftover->ending[0] != '\0' || leftover->base_offset < recovery->replaced_from ||
        leftover->base_offset >= recovery->replaced_before)
        return PST_OK;
    for (unsigned i = 0; i < SEGMENT_FILE_COUNT && status == PST_OK; i++)
        status = file_unlink(recovery->files, segment_path_to(file, recovery->dir_path, leftover->base_offset,
                                                              segment_suffixes[i]));
    return status;
}

static enum pst_status put_in_place(struct swap_recovery *recovery, const char *path,
                                    const struct leftover *leftover)
{
    char to[PATH_BYTES];

    if (strcmp(leftover->ending, SWAP_FILE_SUFFIX) != 0)
        return PST_OK;
    path_printf(to, "%.*s", (int)(strlen(path) - strlen(SWAP_FILE_SUFFIX)), path);
    if (leftover->is_log)
        LOG_INFO("log.recovery.compacted", "file=%s", to);
    return file_rename(recovery->files, path, to);
}

enum pst_status swap_recover(struct log *log)
{
    struct swap_recovery recovery = {.log = log,
                                     .files = log->env.files,
                                     .dir_path = log->path,
                                     .first_cleaned = INT64_MAX,
                                     .replaced_from = INT64_MAX,
                                     .replaced_before = -1};
    enum pst_status status = each_name(&recovery, remove_unfinished);

    if (status == PST_OK)
        status = each_name(&recovery, examine_swap_file);
    if (status != PST_OK || !recovery.found)
        return status;
    status = each_name(&recovery, remove_replaced);
    if (status == PST_OK)
        status = each_name(&recovery, put_in_place);
    return status == PST_OK ? file_sync_dir(log->env.files, log->path) : status;
}
