/* The folder is filled under a name that ends in "-delete", which a start removes, and is renamed when it is
 * complete. A crash after that and before the truncation leaves the records in both places. */
#include "broker/core/log/truncation_save.h"

#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/files/trash.h"
#include "broker/core/log/truncation_plan.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>

/* A copy may take at most half of the free space, because the rest of the node has to go on. */
static bool has_room_for_copy(const struct log *log, int64_t bytes)
{
    int64_t total_bytes;
    int64_t free_bytes;

    return log->dir == NULL || log_dir_space(log->dir, &total_bytes, &free_bytes) != PST_OK ||
           bytes <= free_bytes / 2;
}

static enum pst_status save_copy(const struct log *log, const struct segment *segment, int64_t position,
                                 const char *to)
{
    const struct file_ops *files = log->env.files;
    enum pst_status status = segment_ready(segment);
    int64_t end = segment->size_bytes;
    struct stat info;
    int fd;

    if (status != PST_OK)
        return status;
    if (fstat(segment->fd, &info) == 0 && info.st_size < end) /* the file has lost its end */
        end = info.st_size;
    if (!has_room_for_copy(log, end - position))
        return PST_NOSPACE;
    fd = files->open(to, O_WRONLY | O_CREAT | O_EXCL, 0644);
    if (fd < 0)
        return pst_status_of_errno(errno);
    status = truncation_copy_bytes(files, segment, position, end, fd);
    files->close(fd);
    return status;
}

static enum pst_status sync_linked(const struct log *log, const struct segment *segment)
{
    enum pst_status status = segment_ready(segment);

    return status == PST_OK && log->env.files->fdatasync(segment->fd) != 0 ? PST_IO : status;
}

/* An earlier truncation may have left its batches in the file, for the seal to trim. */
static bool has_truncated_batches(const struct log *log, const struct segment *segment)
{
    uint8_t header[RECORD_BATCH_LOG_OVERHEAD];

    if (segment == log_active(log) || segment->base_offset < log->unsealed_from)
        return false;
    return segment_ready(segment) == PST_OK &&
           file_read_exactly(segment->fd, header, sizeof header, segment->size_bytes) == PST_OK &&
           load_be32(header + offsetof(struct record_batch_header, length)) != 0;
}

/* Links the segment's file, or copies it if only a part is wanted or the file system has no hard links. */
static enum pst_status save_segment(const struct log *log, unsigned index, int64_t position, const char *to)
{
    const struct file_ops *files = log->env.files;
    struct segment *segment = log->segments[index];
    enum pst_status status = PST_OK;

    segment_ref(segment);
    if (position > 0 || has_truncated_batches(log, segment) || files->link == NULL ||
        files->link(segment->path, to) != 0)
        status = save_copy(log, segment, position, to);
    else if (log_end_of_segment(log, index) > log->recovery_point)
        status = sync_linked(log, segment);
    segment_unref(segment);
    return status == PST_NOT_FOUND ? PST_OK : status; /* another process has removed the segment */
}

static int64_t position_in(const struct truncation_save *save, unsigned index)
{
    return index == save->first_index ? save->position : 0;
}

static bool has_bytes_in(const struct truncation_save *save, unsigned index)
{
    return save->log->segments[index]->size_bytes > position_in(save, index);
}

static bool has_bytes_to_save(const struct truncation_save *save)
{
    for (unsigned i = save->first_index; i < save->end_index; i++)
        if (has_bytes_in(save, i))
            return true;
    return false;
}

static enum pst_status fill_folder(const struct truncation_save *save, const char *folder)
{
    const struct log *log = save->log;
    enum pst_status status = PST_OK;

    for (unsigned i = save->first_index; i < save->end_index && status == PST_OK; i++) {
        int64_t position = position_in(save, i);
        int64_t offset = position > 0 ? save->from_offset : log->segments[i]->base_offset;
        char to[PATH_BYTES];

        if (has_bytes_in(save, i))
            status = save_segment(log, i, position, segment_path_to(to, folder, offset, ".log"));
    }
    return status == PST_OK ? file_sync_dir(log->env.files, folder) : status;
}

static enum pst_status sync_log_dir(const struct log *log)
{
    char parent[PATH_BYTES];

    path_printf(parent, "%.*s", (int)(strrchr(log->path, '/') - log->path), log->path);
    return file_sync_dir(log->env.files, parent);
}

static enum pst_status write_folder(const struct truncation_save *save, const char *unfinished)
{
    const struct file_ops *files = save->log->env.files;
    enum pst_status status;

    if (files->mkdir(unfinished, 0755) != 0)
        return pst_status_of_errno(errno);
    status = fill_folder(save, unfinished);
    if (status == PST_OK && files->rename(unfinished, save->path) != 0)
        status = pst_status_of_errno(errno);
    if (status != PST_OK) {
        trash_remove_now(files, unfinished);
        return status;
    }
    return sync_log_dir(save->log);
}

enum pst_status truncation_save_write(struct truncation_save *save)
{
    const struct log *log = save->log;
    enum pst_status status;
    char *unfinished;

    if (save->kind == SET_ASIDE_NOTHING || !has_bytes_to_save(save))
        return PST_OK;
    unfinished = log_dir_unique_path(log->path, DELETED_DIR_SUFFIX);
    save->path = set_aside_path(log->path, save->kind, clock_wall_ms(log->env.clock));
    status = unfinished == NULL || save->path == NULL ? PST_NOMEM : write_folder(save, unfinished);
    free(unfinished);
    if (status != PST_OK)
        truncation_save_undo(save);
    return status;
}

void truncation_save_finish(struct truncation_save *save)
{
    if (save->path != NULL)
        set_aside_announce(save->log->dir, save->path, save->kind, save->from_offset, save->end_offset);
    free(save->path);
    save->path = NULL;
}

void truncation_save_undo(struct truncation_save *save)
{
    if (save->path != NULL)
        trash_remove_now(save->log->env.files, save->path);
    free(save->path);
    save->path = NULL;
}
