#include "broker/core/log/files/journal_file.h"

#include "broker/core/log/files/journal_format.h"
#include "broker/core/log/files/log_dir.h"
#include "common/minmax.h"

#include <errno.h>
#include <fcntl.h>
#include <stdalign.h>

/* A file grows by its own size, within these bounds. */
#define GROWTH_BYTES_MIN (INT64_C(64) << 10)
#define GROWTH_BYTES_MAX (INT64_C(1) << 20)

/* Not const, so that it takes no room in the program. */
static alignas(JOURNAL_BLOCK_BYTES) uint8_t journal_zeros[GROWTH_BYTES_MAX];

const char *journal_path_to(char to[static PATH_BYTES], const char *dir_path, unsigned index)
{
    return path_printf(to, "%s/.journal.%u", dir_path, index);
}

enum pst_status journal_file_create(struct journal_file *file, struct log_dir *dir, unsigned index)
{
    const struct file_ops *files = log_dir_files(dir);
    char path[PATH_BYTES];

    if (file->fd >= 0)
        return PST_OK;
    file->fd = files->open(journal_path_to(path, log_dir_path(dir), index), O_RDWR | O_CREAT | O_EXCL, 0644);
    if (file->fd < 0)
        return pst_status_of_errno(errno);
    file->is_direct =
        log_dir_can_map(dir) && files->set_direct != NULL && files->set_direct(file->fd, true) == 0;
    return PST_OK;
}

/* A disk whose sectors are larger than a block refuses direct writes. */
static enum pst_status write_blocks(struct journal_file *file, struct log_dir *dir, const uint8_t *blocks,
                                    size_t size_bytes, int64_t position)
{
    const struct file_ops *files = log_dir_files(dir);
    enum pst_status status = file_write_all(files, file->fd, blocks, size_bytes, position);

    if (status == PST_OK || errno != EINVAL || !file->is_direct || files->set_direct(file->fd, false) != 0)
        return status;
    file->is_direct = false;
    return file_write_all(files, file->fd, blocks, size_bytes, position);
}

/* In the page cache, each block has its own write. A longer write would be kept in one large folio, and every
 * round would then pay for all of that. */
static enum pst_status extend_with_zeros(struct journal_file *file, struct log_dir *dir, int64_t to)
{
    while (file->size_bytes < to) {
        int64_t size_bytes =
            file->is_direct ? min_i64(to - file->size_bytes, GROWTH_BYTES_MAX) : JOURNAL_BLOCK_BYTES;
        enum pst_status status = write_blocks(file, dir, journal_zeros, (size_t)size_bytes, file->size_bytes);

        if (status != PST_OK)
            return status;
        file->size_bytes += size_bytes;
    }
    return PST_OK;
}

enum pst_status journal_file_grow(struct journal_file *file, struct log_dir *dir, int64_t size_bytes,
                                  int64_t size_max_bytes)
{
    int64_t step_bytes = clamp_i64(file->size_bytes, GROWTH_BYTES_MIN, GROWTH_BYTES_MAX);
    int64_t to = clamp_i64(file->size_bytes + step_bytes, size_bytes, size_max_bytes);

    if (size_bytes <= file->size_bytes)
        return PST_OK;
    if (to < size_bytes || log_dir_is_full(dir) || log_dir_room_bytes(dir) < to - file->size_bytes)
        return PST_NOSPACE;
    log_dir_note_appended(dir, to - file->size_bytes);
    return extend_with_zeros(file, dir, to);
}

enum pst_status journal_file_append(struct journal_file *file, struct log_dir *dir, const uint8_t *round,
                                    size_t size_bytes)
{
    const struct file_ops *files = log_dir_files(dir);
    enum pst_status status = write_blocks(file, dir, round, size_bytes, file->position);

    if (status != PST_OK) {
        file->stale_end = max_i64(file->stale_end, file->position + (int64_t)size_bytes);
        return status;
    }
    file->position += (int64_t)size_bytes;
    return files->fdatasync(file->fd) == 0 ? PST_OK : PST_IO;
}

void journal_file_rewind(struct journal_file *file)
{
    file->stale_end = max_i64(file->stale_end, file->position);
    file->position = 0;
}

enum pst_status journal_file_erase_stale(struct journal_file *file, struct log_dir *dir)
{
    const struct file_ops *files = log_dir_files(dir);
    int64_t kept_bytes = max_i64(file->position, JOURNAL_BLOCK_BYTES);
    enum pst_status status = PST_OK;

    if (file->stale_end <= file->position)
        return PST_OK;
    if (files->ftruncate(file->fd, kept_bytes) != 0)
        return pst_status_of_errno(errno);
    file->size_bytes = kept_bytes;
    if (file->position == 0)
        status = write_blocks(file, dir, journal_zeros, JOURNAL_BLOCK_BYTES, 0);
    if (status == PST_OK)
        file->stale_end = 0;
    return status;
}

void journal_file_close(struct journal_file *file, struct log_dir *dir)
{
    if (file->fd >= 0)
        log_dir_files(dir)->close(file->fd);
    *file = (struct journal_file){.fd = -1};
}
