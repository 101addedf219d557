#include "broker/tools/scratch_log.h"

#include "broker/core/log/files/listing.h"
#include "broker/core/log/files/manifest.h"
#include "broker/core/log/files/partition_metadata.h"
#include "broker/core/log/files/segment_gap.h"
#include "broker/tools/file_tree.h"
#include "common/os/logger.h"

#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define NOTES_BYTES_MAX (64u << 10) /* per partition; further notes are dropped */

/* The scratch log that is being opened, or NULL. Global, because file_ops take no context argument. */
static struct scratch_log *opening_scratch_log;

/* ---- file operations that leave the real files alone ---- */

static void note_repair(const char *format, ...) __attribute__((format(printf, 1, 2)));
static void note_repair(const char *format, ...)
{
    va_list arguments;
    char line[512];

    if (opening_scratch_log == NULL || opening_scratch_log->notes.length > NOTES_BYTES_MAX)
        return;
    va_start(arguments, format);
    vsnprintf(line, sizeof line, format, arguments);
    va_end(arguments);
    buf_printf(&opening_scratch_log->notes, "%s\n", line);
}

static void note_truncated(int64_t size_bytes)
{
    if (opening_scratch_log != NULL)
        opening_scratch_log->truncated_bytes += size_bytes;
}

static bool is_link(const char *path)
{
    struct stat info;

    return lstat(path, &info) == 0 && S_ISLNK(info.st_mode);
}

static bool is_data(int fd)
{
    return (fcntl(fd, F_GETFL) & O_ACCMODE) == O_RDONLY;
}

/* Returns the size of the link's target. */
static int64_t linked_size(const char *path)
{
    struct stat info;

    return stat(path, &info) == 0 ? (int64_t)info.st_size : 0;
}

static int dry_open(const char *path, int flags, mode_t mode)
{
    if (!is_link(path))
        return posix_files.open(path, flags, mode);
    if ((flags & O_TRUNC) == 0)
        return posix_files.open(path, O_RDONLY, 0);
    if (unlink(path) != 0)
        return -1;
    return posix_files.open(path, flags | O_CREAT, mode);
}

static ssize_t dry_pwritev(int fd, const struct iovec *iov, int count, off_t offset)
{
    ssize_t length = 0;

    if (!is_data(fd))
        return posix_files.pwritev(fd, iov, count, offset);
    for (int i = 0; i < count; i++)
        length += (ssize_t)iov[i].iov_len;
    return length;
}

/* A killed broker leaves preallocated zeros after the last record, and truncating them loses nothing. */
static bool is_reserved_space(int fd, off_t from)
{
    char block[65536];
    ssize_t got;

    while ((got = pread(fd, block, sizeof block, from)) > 0) {
        for (ssize_t i = 0; i < got; i++)
            if (block[i] != 0)
                return false;
        from += got;
    }
    return got == 0;
}

static int dry_ftruncate(int fd, off_t length)
{
    char link[64];
    char path[PATH_MAX];
    struct stat info;
    ssize_t got;

    if (!is_data(fd))
        return posix_files.ftruncate(fd, length);
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    got = readlink(link, path, sizeof path - 1);
    if (got < 0 || fstat(fd, &info) != 0)
        return -1;
    path[got] = '\0';
    if (!text_ends_with(path, ".log")) { /* a transaction index, which the scan refills */
        note_repair("write %s anew", tree_name(path));
    } else if (info.st_size > length && is_reserved_space(fd, length)) {
        note_repair("give back %lld reserved bytes of %s", (long long)(info.st_size - length),
                    tree_name(path));
    } else if (info.st_size > length) {
        note_repair("cut %s from %lld to %lld bytes", tree_name(path), (long long)info.st_size,
                    (long long)length);
        note_truncated(info.st_size - length);
    }
    return 0;
}

static int dry_fallocate(int fd, int mode, off_t offset, off_t length)
{
    return is_data(fd) ? 0 : posix_files.fallocate(fd, mode, offset, length);
}

static int dry_sync(int fd)
{
    (void)fd;
    return 0;
}

static int dry_rename(const char *from, const char *to)
{
    if (text_ends_with(to, "index")) /* .index, .timeindex */
        note_repair("write %s anew", tree_name(to));
    if (text_ends_with(to, DAMAGED_FILE_SUFFIX))
        note_repair("set aside %s, which is from another state of the log", tree_name(from));
    return posix_files.rename(from, to);
}

static int dry_unlink(const char *path)
{
    if (text_ends_with(path, ".log")) {
        note_repair("drop %s with %lld bytes", tree_name(path), (long long)linked_size(path));
        note_truncated(linked_size(path));
    } else if (is_link(path) && text_ends_with(path, ".snapshot")) {
        note_repair("remove %s", tree_name(path));
    }
    return posix_files.unlink(path);
}

/* Refuses the folder for records that recovery sets aside, because the scratch directory may be in memory. */
static int dry_mkdir(const char *path, mode_t mode)
{
    if (!text_ends_with(path, "-delete"))
        return mkdir(path, mode);
    note_repair("set aside the batches after the cut");
    errno = EROFS;
    return -1;
}

static const struct file_ops dry_files = {
    .open = dry_open,
    .close = close,
    .pwritev = dry_pwritev,
    .fallocate = dry_fallocate,
    .ftruncate = dry_ftruncate,
    .fdatasync = dry_sync,
    .fsync = dry_sync,
    .rename = dry_rename,
    .unlink = dry_unlink,
    .mkdir = dry_mkdir,
    .rmdir = rmdir,
};

/* ---- the scratch directory ---- */

static bool explain_scratch_log(struct scratch_log *scratch, const char *path)
{
    snprintf(scratch->reason, sizeof scratch->reason, "%.900s: %s", path, strerror(errno));
    return false;
}

static bool make_scratch(struct scratch_log *scratch)
{
    const char *bases[] = {getenv("TMPDIR"), "/dev/shm", "/tmp"}; /* /dev/shm has room if the disk is full */

    for (size_t i = 0; i < sizeof bases / sizeof bases[0]; i++) {
        if (bases[i] == NULL || bases[i][0] == '\0')
            continue;
        tree_path(bases[i], "penstock-recover-XXXXXX", scratch->path);
        if (mkdtemp(scratch->path) != NULL)
            return true;
    }
    explain_scratch_log(scratch, scratch->path);
    scratch->path[0] = '\0';
    return false;
}

static bool link_partition(struct scratch_log *scratch, const char *from, const char *to)
{
    DIR *listing = opendir(from);
    bool made = listing != NULL && mkdir(to, 0700) == 0;
    const struct dirent *entry;

    while (made && (entry = readdir(listing)) != NULL) {
        char file[PATH_MAX], link[PATH_MAX];

        if (scratch->ignores_topic_id && strcmp(entry->d_name, PARTITION_METADATA_FILE) == 0)
            continue;
        tree_path(from, entry->d_name, file);
        tree_path(to, entry->d_name, link);
        if (scratch->reads_txns && text_ends_with(file, ".txnindex")) /* recovery rewrites it in place */
            made = tree_copy(file, link) == PST_OK;
        else if (entry->d_name[0] != '.' || strcmp(entry->d_name, MANIFEST_FILE) == 0 ||
                 strcmp(entry->d_name, UNKNOWN_END_FILE) == 0)
            made = symlink(file, link) == 0;
    }
    if (!made)
        explain_scratch_log(scratch, from);
    if (listing != NULL)
        closedir(listing);
    return made;
}

bool scratch_log_open(struct scratch_log *scratch, const struct data_dir *dir, const char *name)
{
    struct log_env env = {.clock = &real_clock,
                          .files = &dry_files,
                          .workers = scratch->workers,
                          .syncers = scratch->workers,
                          .replicated = scratch->is_replica};
    struct log_opening opening = data_dir_opening(dir, name);
    char real[PATH_MAX], path[PATH_MAX];
    const char *reason;
    char *text;

    buf_init(&scratch->notes, 2 * NOTES_BYTES_MAX);
    if (!make_scratch(scratch) ||
        !link_partition(scratch, tree_path(dir->path, name, real), tree_path(scratch->path, name, path)))
        return false;
    opening.path = path;
    opening_scratch_log = scratch;
    scratch->status = log_open(&env, NULL, &opening, scratch->config, &scratch->log, &text);
    opening_scratch_log = NULL;
    reason = text != NULL ? text : pst_status_text(scratch->status);
    if (text_starts_with(reason, path))
        reason += strlen(scratch->path) + 1;
    snprintf(scratch->reason, sizeof scratch->reason, "%s", reason);
    free(text);
    return true;
}

void scratch_log_close(struct scratch_log *scratch)
{
    if (scratch->log != NULL)
        scratch->status = log_close(scratch->log);
    scratch->log = NULL;
    if (scratch->path[0] != '\0')
        tree_remove(scratch->path);
    scratch->path[0] = '\0';
    buf_free(&scratch->notes);
}

struct workers *scratch_log_start_workers(const struct cli *cli)
{
    struct workers *workers;

    logger_set_level_of(0, LOGGER_ERROR - 1);
    if (workers_new("recover", 1, &workers) == PST_OK)
        return workers;
    cli_error(cli, "cannot start a thread");
    return NULL;
}
