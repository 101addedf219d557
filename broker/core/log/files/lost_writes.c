#include "broker/core/log/files/lost_writes.h"

#include "common/minmax.h"
#include "common/os/logger.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#define TMPFS_MAGIC        0x01021994
#define DIRECT_BLOCK_BYTES 4096
#define COMPARED_BYTES     (256 << 10) /* at once */

struct cache_comparison {
    const struct file_ops *files;
    const char *path;
    int cached_fd;
    int direct_fd;  /* -1: the file system has no direct reads */
    int written_fd; /* -1 until a block differs */
    int64_t from, end;
    uint8_t *cached, *stored; /* COMPARED_BYTES each */
    int64_t written_bytes;
};

typedef enum pst_status differing_block_fn(struct cache_comparison *file, int64_t position, size_t length);

/* A direct read first writes the dirty pages, so only the lost ones differ. */
static bool disk_has_cached_bytes(struct cache_comparison *file, int64_t position, size_t length)
{
    size_t aligned = (length + DIRECT_BLOCK_BYTES - 1) / DIRECT_BLOCK_BYTES * DIRECT_BLOCK_BYTES;
    ssize_t got;

    if (file->direct_fd < 0)
        return false;
    got = pread(file->direct_fd, file->stored, aligned, position);
    if (got < 0 && errno == EINVAL) { /* it needs a larger alignment */
        close(file->direct_fd);
        file->direct_fd = -1;
    }
    return got >= (ssize_t)length && memcmp(file->cached, file->stored, length) == 0;
}

/* Leaves each differing block in `cached` for the call. A block that cannot be read is not cached either, and
 * is left to its reader. */
static enum pst_status each_differing_block(struct cache_comparison *file, int64_t from, int64_t end,
                                            int64_t step_bytes, differing_block_fn *differs)
{
    enum pst_status status = PST_OK;

    for (int64_t at = from; at < end && status == PST_OK; at += step_bytes) {
        int64_t length = min_i64(step_bytes, end - at);
        bool is_read = file_read_exactly(file->cached_fd, file->cached, (size_t)length, at) == PST_OK;

        if (is_read && disk_has_cached_bytes(file, at, (size_t)length))
            continue;
        if (step_bytes > DIRECT_BLOCK_BYTES && (!is_read || file->direct_fd >= 0))
            status = each_differing_block(file, at, at + length, DIRECT_BLOCK_BYTES, differs);
        else if (is_read)
            status = differs(file, at, (size_t)length);
    }
    return status;
}

static enum pst_status write_block_again(struct cache_comparison *file, int64_t position, size_t length)
{
    if (file->written_fd < 0 && (file->written_fd = file->files->open(file->path, O_WRONLY, 0)) < 0)
        return pst_status_of_errno(errno);
    file->written_bytes += (int64_t)length;
    return file_write_all(file->files, file->written_fd, file->cached, length, position);
}

static enum pst_status fail_for_block(struct cache_comparison *file, int64_t position, size_t length)
{
    (void)file;
    (void)position;
    (void)length;
    return PST_IO;
}

static enum pst_status store_differing_blocks(struct cache_comparison *file)
{
    enum pst_status status =
        each_differing_block(file, file->from, file->end, COMPARED_BYTES, write_block_again);

    if (status != PST_OK || file->written_bytes == 0)
        return status;
    if (file->files->fdatasync(file->written_fd) != 0)
        return PST_IO;
    if (file->direct_fd < 0)
        return PST_OK;
    /* The failure may also have left the file system with a wrong idea of the file's blocks. */
    status = each_differing_block(file, file->from, file->end, COMPARED_BYTES, fail_for_block);
    if (status == PST_OK)
        LOG_INFO("log.rewritten", "file=%s bytes=%" PRId64 " reason=\"the disk had failed to write them\"",
                 file->path, file->written_bytes);
    return status;
}

static enum pst_status compare_open_file(struct cache_comparison *file)
{
    enum pst_status status = PST_NOMEM;
    struct statfs disk;
    struct stat info;

    if (fstat(file->cached_fd, &info) != 0 || fstatfs(file->cached_fd, &disk) != 0)
        return PST_IO;
    file->end = info.st_size;
    if (file->from >= file->end || disk.f_type == TMPFS_MAGIC)
        return PST_OK;
    file->from -= file->from % DIRECT_BLOCK_BYTES;
    file->direct_fd = open(file->path, O_RDONLY | O_CLOEXEC | O_DIRECT);
    if (file->direct_fd < 0 && errno != EINVAL)
        return pst_status_of_errno(errno);
    file->stored = aligned_alloc(DIRECT_BLOCK_BYTES, 2 * COMPARED_BYTES);
    if (file->stored != NULL) {
        file->cached = file->stored + COMPARED_BYTES;
        status = store_differing_blocks(file);
    }
    free(file->stored);
    if (file->direct_fd >= 0)
        close(file->direct_fd);
    if (file->written_fd >= 0)
        file->files->close(file->written_fd);
    return status;
}

enum pst_status lost_writes_repeat(const struct file_ops *files, const char *path, int64_t position)
{
    struct cache_comparison file = {.files = files, .path = path, .written_fd = -1, .from = position};
    enum pst_status status;

    if (files->set_direct == NULL)
        return PST_OK;
    file.cached_fd = open(path, O_RDONLY | O_CLOEXEC);
    if (file.cached_fd < 0)
        return errno == ENOENT ? PST_OK : pst_status_of_errno(errno);
    status = compare_open_file(&file);
    close(file.cached_fd);
    return status;
}
