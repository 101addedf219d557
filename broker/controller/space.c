#include "broker/controller/space.h"

#include "common/minmax.h"
#include "common/os/logger.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

#define RESERVE_FILE      "reserve"
#define PROBE_FILE        "reserve.probe"
#define RESERVE_BYTES_MAX (INT64_C(32) << 20)
#define RESERVE_PERCENT   2
#define RESERVE_STEPS     16
#define STEP_BYTES_MIN    (INT64_C(256) << 10) /* enough for the files that a start or an election writes */
#define INDEX_DIVISOR     256                  /* an index has at most 12 bytes for every 4096 of the log */
#define BLOCK_BYTES       4096

struct disk_space {
    int64_t free_bytes;
    int64_t wanted_bytes; /* the whole reserve */
    int64_t step_bytes;   /* what stays free, and released at once */
};

static enum pst_status measure_disk_space(const char *dir, struct disk_space *ret)
{
    struct statvfs info;

    *ret = (struct disk_space){.step_bytes = STEP_BYTES_MIN};
    if (statvfs(dir, &info) != 0)
        return pst_status_of_errno(errno);
    ret->free_bytes = (int64_t)info.f_bavail * (int64_t)info.f_frsize;
    ret->wanted_bytes =
        min_i64((int64_t)info.f_blocks / 100 * RESERVE_PERCENT * (int64_t)info.f_frsize, RESERVE_BYTES_MAX);
    ret->step_bytes = max_i64(ret->wanted_bytes / RESERVE_STEPS, STEP_BYTES_MIN);
    return PST_OK;
}

/* ---- the reserve ---- */

static int64_t reserved_bytes(const char *dir, char ret_path[PATH_MAX])
{
    struct stat info;

    snprintf(ret_path, PATH_MAX, "%s/" RESERVE_FILE, dir);
    return stat(ret_path, &info) == 0 ? info.st_size : 0;
}

/* Returns false if nothing was released. */
static bool release_reserve_step(const struct file_ops *files, const char *dir,
                                 const struct disk_space *space)
{
    char path[PATH_MAX];
    int64_t size_bytes = reserved_bytes(dir, path);
    int64_t left_bytes = max_i64(size_bytes - space->step_bytes, 0);
    int fd = size_bytes == 0 ? -1 : files->open(path, O_WRONLY, 0);
    bool is_released;

    if (fd < 0)
        return false;
    /* ext4 frees the blocks only when its journal is committed */
    is_released = files->ftruncate(fd, left_bytes) == 0 && files->fsync(fd) == 0;
    files->close(fd);
    if (is_released)
        LOG_WARN("controller.reserve",
                 "dir=%s left_bytes=%" PRId64 " reason=\"the disk is full, so reserved space is released\"",
                 dir, left_bytes);
    return is_released;
}

/* Leaves as much free as the whole reserve, so that a broker's offset commits keep their room. */
static void refill_reserve(const struct file_ops *files, const char *dir, const struct disk_space *space)
{
    char path[PATH_MAX];
    int64_t size_bytes = reserved_bytes(dir, path);
    int64_t more_bytes = min_i64(space->wanted_bytes - size_bytes, space->free_bytes - space->wanted_bytes);
    int fd = more_bytes <= 0 ? -1 : files->open(path, O_WRONLY | O_CREAT, 0600);

    if (fd < 0)
        return;
    (void)files->fallocate(fd, 0, size_bytes, more_bytes); /* some file systems cannot */
    files->close(fd);
}

/* Only a write tells: a quota or a lack of inodes can refuse it, and root may use blocks that others cannot.
 */
static enum pst_status probe_disk(const struct file_ops *files, const char *dir)
{
    static char zeros[BLOCK_BYTES];
    enum pst_status status = PST_OK;
    char path[PATH_MAX];
    int fd;

    snprintf(path, sizeof path, "%s/" PROBE_FILE, dir);
    fd = files->open(path, O_WRONLY | O_CREAT | O_TRUNC, 0600);
    if (fd < 0)
        return pst_status_of_errno(errno);
    for (int64_t at = 0; at < STEP_BYTES_MIN && status == PST_OK; at += BLOCK_BYTES)
        status = file_write_all(files, fd, zeros, sizeof zeros, at);
    (void)files->ftruncate(fd, 0); /* XFS frees the blocks of an unlinked file later */
    files->close(fd);
    (void)files->unlink(path);
    return status;
}

enum pst_status controller_space_make_room(const struct file_ops *files, const char *dir)
{
    struct disk_space space;
    enum pst_status status = measure_disk_space(dir, &space);

    if (status != PST_OK)
        return status;
    do
        status = probe_disk(files, dir);
    while (status == PST_NOSPACE && release_reserve_step(files, dir, &space));
    return status;
}

/* ---- the active segment ---- */

/* Changes neither the size nor the content of the file. */
static void allocate_file_start(const struct file_ops *files, const char *path, int64_t size_bytes)
{
    int fd = files->open(path, O_WRONLY, 0);

    if (fd < 0)
        return;
    (void)files->fallocate(fd, FALLOC_FL_KEEP_SIZE, 0, size_bytes);
    files->close(fd);
}

/* Another program could take released space first, but not these blocks. */
static void allocate_ahead_of_log(const struct file_ops *files, const char *segment, int64_t ahead_bytes)
{
    static const char *const suffixes[] = {".index", ".timeindex"};
    int stem_length = (int)(strlen(segment) - strlen(".log"));
    char path[PATH_MAX + 16];
    struct stat info;

    if (stat(segment, &info) != 0 || (int64_t)info.st_blocks * 512 >= info.st_size + ahead_bytes / 2)
        return;
    for (size_t i = 0; i < sizeof suffixes / sizeof suffixes[0]; i++) {
        snprintf(path, sizeof path, "%.*s%s", stem_length, segment, suffixes[i]);
        allocate_file_start(files, path, (info.st_size + ahead_bytes) / INDEX_DIVISOR + BLOCK_BYTES);
    }
    allocate_file_start(files, segment, info.st_size + ahead_bytes);
}

void controller_space_maintain(const struct file_ops *files, const char *dir, const char *segment)
{
    struct disk_space space;

    if (measure_disk_space(dir, &space) != PST_OK)
        return;
    if (space.free_bytes < space.step_bytes / 2)
        (void)release_reserve_step(files, dir, &space);
    else
        refill_reserve(files, dir, &space);
    if (segment[0] != '\0' && space.free_bytes >= space.step_bytes) /* else it takes what an election needs */
        allocate_ahead_of_log(files, segment, space.step_bytes / 2);
}
