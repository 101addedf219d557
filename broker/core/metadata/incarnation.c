#include "broker/core/metadata/incarnation.h"

#include "broker/core/metadata/files/last_boot.h"
#include "common/buf.h"
#include "common/os/logger.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define FILE_NAME      "incarnation"
#define FILE_BYTES_MAX 8192u
#define FILE_MODE      0644

/* The caller frees the result. Returns NULL if out of memory. */
static char *incarnation_path(const char *dir)
{
    char *path;

    return asprintf(&path, "%s/" FILE_NAME, dir) < 0 ? NULL : path;
}

/* Appends the file's content up to the epoch. Earlier releases compare all of it, and write no id after
 * "boot". */
static enum pst_status describe_lock(const struct stat *lock, struct buf *out)
{
    buf_printf(out, "boot lock %ju %ju\nepoch ", (uintmax_t)lock->st_dev, (uintmax_t)lock->st_ino);
    return out->status;
}

int64_t incarnation_dead_epoch(const char *home_path, const char *dir, const struct stat *lock)
{
    char *path = incarnation_path(dir);
    int64_t epoch = -1;
    struct buf ours;
    char *text;
    size_t length;

    buf_init(&ours, FILE_BYTES_MAX);
    if (path != NULL && last_boot_compare(home_path, NULL) != BOOT_OTHER &&
        file_read_all(path, FILE_BYTES_MAX, &text, &length) == PST_OK) {
        if (describe_lock(lock, &ours) != PST_OK || length <= ours.length || text[length - 1] != '\n' ||
            memcmp(text, ours.at, ours.length) != 0 ||
            !str_parse_i64(str_of_bytes(text + ours.length, length - ours.length - 1), &epoch))
            epoch = -1;
        free(text);
    }
    buf_free(&ours);
    free(path);
    return epoch;
}

void incarnation_save(const struct file_ops *files, const char *dir, const struct stat *lock, int64_t epoch)
{
    char *path = incarnation_path(dir);
    struct buf text;
    enum pst_status status;

    buf_init(&text, FILE_BYTES_MAX);
    status = path == NULL ? PST_NOMEM : describe_lock(lock, &text);
    buf_printf(&text, "%" PRId64 "\n", epoch);
    if (status == PST_OK)
        status = text.status;
    if (status == PST_OK)
        status = file_replace(files, path, buf_view(&text));
    if (status != PST_OK)
        LOG_WARN("cluster.incarnation",
                 "dir=%s reason=\"%s\" effect=\"after a crash, failover waits for the session timeout\"", dir,
                 pst_status_text(status));
    buf_free(&text);
    free(path);
}

void incarnation_forget(const struct file_ops *files, const char *dir)
{
    char *path = incarnation_path(dir);
    int fd = path == NULL ? -1 : files->open(path, O_WRONLY | O_CREAT | O_TRUNC, FILE_MODE);

    if (fd >= 0)
        files->close(fd);
    else
        LOG_ERROR("cluster.incarnation",
                  "dir=%s reason=\"the incarnation file cannot be created or emptied\"", dir);
    free(path);
}

bool incarnation_was_here(const char *dir)
{
    char *path = incarnation_path(dir);
    bool found = path != NULL && access(path, F_OK) == 0;

    free(path);
    return found;
}
