#include "broker/core/metadata/files/reserve.h"

#include "common/minmax.h"
#include "common/os/logger.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

#define RESERVE_FILE    "reserve"
#define RESERVE_PERCENT 2
#define RESERVE_STEPS   16

enum pst_status reserve_measure(const struct reserve *reserve, struct reserve_space *ret)
{
    struct statvfs info;

    *ret = (struct reserve_space){0};
    if (statvfs(reserve->dir, &info) != 0)
        return pst_status_of_errno(errno);
    ret->free_bytes = (int64_t)info.f_bavail * (int64_t)info.f_frsize;
    ret->wanted_bytes =
        min_i64((int64_t)info.f_blocks / 100 * RESERVE_PERCENT * (int64_t)info.f_frsize, reserve->bytes_max);
    ret->step_bytes = max_i64(ret->wanted_bytes / RESERVE_STEPS, RESERVE_STEP_BYTES_MIN);
    return PST_OK;
}

static int64_t reserved_bytes(const char *dir, char ret_path[PATH_MAX])
{
    struct stat info;

    snprintf(ret_path, PATH_MAX, "%s/" RESERVE_FILE, dir);
    return stat(ret_path, &info) == 0 ? info.st_size : 0;
}

bool reserve_release(const struct reserve *reserve)
{
    const struct file_ops *files = reserve->files;
    char path[PATH_MAX];
    int64_t left_bytes = reserved_bytes(reserve->dir, path);
    struct reserve_space space;
    bool is_released;
    int fd;

    if (left_bytes == 0 || reserve_measure(reserve, &space) != PST_OK ||
        (fd = files->open(path, O_WRONLY, 0)) < 0)
        return false;
    left_bytes = max_i64(left_bytes - space.step_bytes, 0);
    /* ext4 frees the blocks only when its journal is committed */
    is_released = files->ftruncate(fd, left_bytes) == 0 && files->fsync(fd) == 0;
    files->close(fd);
    if (is_released)
        LOG_WARN(reserve->event,
                 "dir=%s left_bytes=%" PRId64 " reason=\"the disk is full, so reserved space is released\"",
                 reserve->dir, left_bytes);
    return is_released;
}

void reserve_refill(const struct reserve *reserve)
{
    char path[PATH_MAX];
    int64_t size_bytes = reserved_bytes(reserve->dir, path);
    struct reserve_space space;
    int64_t more_bytes;
    int fd;

    if (size_bytes >= reserve->bytes_max || reserve_measure(reserve, &space) != PST_OK)
        return;
    more_bytes = min_i64(space.wanted_bytes - size_bytes, space.free_bytes - space.wanted_bytes);
    fd = more_bytes <= 0 ? -1 : reserve->files->open(path, O_WRONLY | O_CREAT, 0644);
    if (fd < 0)
        return;
    (void)reserve->files->fallocate(fd, 0, size_bytes, more_bytes); /* some file systems cannot */
    reserve->files->close(fd);
}
