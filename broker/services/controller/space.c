#include "broker/services/controller/space.h"

#include "common/os/reserve.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>

#define PROBE_FILE        "reserve.probe"
#define RESERVE_BYTES_MAX (INT64_C(32) << 20)
#define INDEX_DIVISOR     256 /* an index has at most 12 bytes for every 4096 of the log */
#define BLOCK_BYTES       4096

static struct reserve controller_reserve(const struct file_ops *files, const char *dir)
{
    return (struct reserve){.files = files,
                            .dir = dir,
                            .event = "controller.reserve",
                            .name = "reserve",
                            .bytes_max = RESERVE_BYTES_MAX,
                            .inodes = 0};
}

/* Only a write tells: a quota or a lack of inodes can refuse it, and root may use blocks that
 * others cannot. */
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
    for (int64_t at = 0; at < RESERVE_STEP_BYTES_MIN && status == PST_OK; at += BLOCK_BYTES)
        status = file_write_all(files, fd, zeros, sizeof zeros, at);
    (void)files->ftruncate(fd, 0); /* XFS frees the blocks of an unlinked file later */
    files->close(fd);
    (void)files->unlink(path);
    return status;
}

enum pst_status controller_space_make_room(const struct file_ops *files, const char *dir)
{
    struct reserve reserve = controller_reserve(files, dir);
    enum pst_status status;

    do
        status = probe_disk(files, dir);
    while (status == PST_NOSPACE && reserve_release(&reserve));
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
    struct reserve reserve = controller_reserve(files, dir);
    struct reserve_space space;

    if (reserve_measure(&reserve, &space) != PST_OK)
        return;
    if (space.free_bytes < space.step_bytes / 2)
        (void)reserve_release(&reserve);
    else
        reserve_refill(&reserve, space.wanted_bytes);
    if (segment[0] != '\0' && space.free_bytes >= space.step_bytes) /* else it takes what an election needs */
        allocate_ahead_of_log(files, segment, space.step_bytes / 2);
}
