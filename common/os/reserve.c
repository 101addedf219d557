#include "common/os/reserve.h"

#include "common/minmax.h"
#include "common/os/disk_space.h"
#include "common/os/logger.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#define RESERVE_PERCENT     2
#define RESERVE_STEPS       16
#define RESERVE_BLOCK_BYTES 4096

/* File 0 holds the bytes. With a dash before the number, the name would be that of a partition. */
static const char *reserve_path(const struct reserve *reserve, int number, char to[PATH_MAX])
{
    if (number == 0)
        snprintf(to, PATH_MAX, "%s/%s", reserve->dir, reserve->name);
    else
        snprintf(to, PATH_MAX, "%s/%s.%d", reserve->dir, reserve->name, number);
    return to;
}

enum pst_status reserve_measure(const struct reserve *reserve, struct reserve_space *ret)
{
    char path[PATH_MAX];
    struct disk_space disk;
    struct stat file;
    enum pst_status status = disk_space_measure(reserve->dir, &disk);

    *ret = (struct reserve_space){0};
    if (status != PST_OK)
        return status;
    ret->total_bytes = disk.total_bytes;
    ret->free_bytes = disk.free_bytes;
    ret->free_inodes = disk.free_inodes;
    ret->wanted_bytes = min_i64(
        disk.total_bytes / disk.block_bytes / 100 * RESERVE_PERCENT * disk.block_bytes, reserve->bytes_max);
    ret->held_bytes = stat(reserve_path(reserve, 0, path), &file) == 0 ? file.st_size : 0;
    /* A copy of the directory may have a sparse file, which holds nothing. */
    if (ret->held_bytes > 0)
        ret->held_bytes = min_i64(ret->held_bytes, (int64_t)file.st_blocks * 512);
    ret->step_bytes = max_i64(ret->wanted_bytes / RESERVE_STEPS, RESERVE_STEP_BYTES_MIN);
    return PST_OK;
}

/* Returns how many of the reserve's bytes or inodes this use must leave. */
static int64_t withheld_from(enum reserve_use use, int64_t whole)
{
    return use == RESERVE_FOR_CLEANUP ? 0 : whole / 2;
}

int64_t reserve_usable_bytes(const struct reserve_space *space, enum reserve_use use)
{
    return max_i64(space->held_bytes - withheld_from(use, space->wanted_bytes), 0);
}

/* ---- bytes ---- */

/* Opens the file of the bytes, and measures under a lock that ends with the descriptor. Returns -1 on
 * failure. */
static int lock_reserve(const struct reserve *reserve, int flags, struct reserve_space *ret)
{
    char path[PATH_MAX];
    int fd = reserve->files->open(reserve_path(reserve, 0, path), O_WRONLY | flags, 0644);

    if (fd < 0)
        return -1;
    (void)flock(fd, LOCK_EX); /* without the lock, a race only costs a part of the reserve */
    if (reserve_measure(reserve, ret) == PST_OK)
        return fd;
    reserve->files->close(fd);
    return -1;
}

/* Releases one step, and returns its size. ext4 counts the blocks as free only when its journal is committed,
 * which `syncs` waits for. A write that needs the blocks commits the journal itself. */
static int64_t release_reserved_bytes(const struct reserve *reserve, enum reserve_use use, bool syncs)
{
    struct reserve_space space;
    int fd = lock_reserve(reserve, 0, &space);
    int64_t bytes;

    if (fd < 0)
        return 0;
    bytes = min_i64(reserve_usable_bytes(&space, use), space.step_bytes);
    if (bytes > 0 && (reserve->files->ftruncate(fd, space.held_bytes - bytes) != 0 ||
                      (syncs && reserve->files->fsync(fd) != 0)))
        bytes = 0;
    reserve->files->close(fd);
    if (bytes > 0)
        LOG_WARN(reserve->event,
                 "dir=%s left_bytes=%" PRId64 " reason=\"the disk is full, so reserved space is released\"",
                 reserve->dir, space.held_bytes - bytes);
    return bytes;
}

/* Takes as many of the bytes as the file system gives. Some file systems cannot allocate at all. */
static void hold_more_bytes(const struct reserve *reserve, int64_t bytes)
{
    struct reserve_space space;
    int fd = bytes > 0 ? lock_reserve(reserve, O_CREAT, &space) : -1;
    int64_t end;

    if (fd < 0)
        return;
    end = min_i64(space.held_bytes + bytes, space.wanted_bytes);
    for (int64_t at = space.held_bytes; at < end;) {
        bytes = min_i64(bytes, end - at);
        if (reserve->files->fallocate(fd, 0, at, bytes) == 0)
            at += bytes;
        else if (pst_status_of_errno(errno) != PST_NOSPACE || (bytes /= 2) < RESERVE_BLOCK_BYTES)
            break;
    }
    reserve->files->close(fd);
}

/* ---- inodes ---- */

static bool release_reserved_inode(const struct reserve *reserve, enum reserve_use use)
{
    char path[PATH_MAX];

    for (int number = reserve->inodes; number > withheld_from(use, reserve->inodes); number--)
        if (reserve->files->unlink(reserve_path(reserve, number, path)) == 0)
            return true;
    return false;
}

static void hold_more_inodes(const struct reserve *reserve, int64_t count)
{
    char path[PATH_MAX];

    if (access(reserve_path(reserve, reserve->inodes, path), F_OK) == 0) /* the last file goes first */
        return;
    for (int number = 1; number <= reserve->inodes && count > 0; number++) {
        int fd = reserve->files->open(reserve_path(reserve, number, path), O_WRONLY | O_CREAT | O_EXCL, 0644);

        if (fd >= 0) {
            reserve->files->close(fd);
            count--;
        } else if (errno != EEXIST) {
            return;
        }
    }
}

/* ---- releasing in advance, and refilling ---- */

bool reserve_release(const struct reserve *reserve)
{
    return release_reserved_bytes(reserve, RESERVE_FOR_CLEANUP, true) > 0;
}

void reserve_refill(const struct reserve *reserve, int64_t spared_bytes)
{
    struct reserve_space space;

    if (reserve_measure(reserve, &space) != PST_OK)
        return;
    hold_more_bytes(reserve, min_i64(space.wanted_bytes - space.held_bytes, space.free_bytes - spared_bytes));
    hold_more_inodes(reserve, space.free_inodes - RESERVE_STEP_INODES);
}

/* ---- releasing on demand ---- */

static _Thread_local struct reserve_scope {
    const struct reserve *reserve;
    enum reserve_use use;
    unsigned depth;
    int64_t released_bytes;
    int64_t released_inodes;
} reserve_scope;

/* ENOSPC does not say whether bytes or inodes are lacking, so some of both are released. */
static bool release_on_demand(void)
{
    int64_t bytes;
    bool has_inode;

    file_make_room = NULL;
    bytes = release_reserved_bytes(reserve_scope.reserve, reserve_scope.use, false);
    has_inode = release_reserved_inode(reserve_scope.reserve, reserve_scope.use);
    file_make_room = release_on_demand;
    reserve_scope.released_bytes += bytes;
    reserve_scope.released_inodes += has_inode;
    return bytes > 0 || has_inode;
}

void reserve_enter(const struct reserve *reserve, enum reserve_use use)
{
    if (reserve_scope.depth++ > 0)
        return;
    reserve_scope = (struct reserve_scope){.reserve = reserve, .use = use, .depth = 1};
    file_make_room = reserve != NULL ? release_on_demand : NULL;
}

void reserve_leave(void)
{
    if (--reserve_scope.depth > 0)
        return;
    file_make_room = NULL;
    if (reserve_scope.released_inodes > 0) /* first, because a new file needs free bytes */
        hold_more_inodes(reserve_scope.reserve, reserve_scope.released_inodes);
    hold_more_bytes(reserve_scope.reserve, reserve_scope.released_bytes);
}
