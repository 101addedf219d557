#include "broker/core/metadata/incarnation.h"

#include "broker/core/log/files/text_file.h"
#include "broker/core/metadata/files/last_boot.h"
#include "common/buf.h"
#include "common/os/folder.h"
#include "common/os/logger.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#define FILE_NAME      "incarnation"
#define FILE_BYTES_MAX 8192u
#define FILE_MODE      0644

/* Appends the file's content up to the epoch. Earlier releases compare all of it, and write no id after
 * "boot". */
static enum pst_status describe_lock(const struct stat *lock, struct buf *out)
{
    buf_printf(out, "boot lock %ju %ju\nepoch ", (uintmax_t)lock->st_dev, (uintmax_t)lock->st_ino);
    return out->status;
}

int64_t incarnation_dead_epoch(const char *home_path, const char *dir, const struct stat *lock)
{
    char path[PATH_BYTES];
    int64_t epoch = -1;
    struct buf ours;
    char *text;
    size_t length;

    buf_init(&ours, FILE_BYTES_MAX);
    if (last_boot_compare(home_path, NULL) != BOOT_OTHER &&
        file_read_all(path_join(path, dir, FILE_NAME), FILE_BYTES_MAX, &text, &length) == PST_OK) {
        if (describe_lock(lock, &ours) != PST_OK || length <= ours.length || text[length - 1] != '\n' ||
            memcmp(text, ours.at, ours.length) != 0 ||
            !str_parse_i64(str_of_bytes(text + ours.length, length - ours.length - 1), &epoch))
            epoch = -1;
        free(text);
    }
    buf_free(&ours);
    return epoch;
}

void incarnation_save(const struct file_ops *files, const char *dir, const struct stat *lock, int64_t epoch)
{
    char path[PATH_BYTES];
    struct buf text;
    enum pst_status status;

    buf_init(&text, FILE_BYTES_MAX);
    status = describe_lock(lock, &text);
    buf_printf(&text, "%" PRId64 "\n", epoch);
    if (status == PST_OK)
        status = text.status;
    if (status == PST_OK)
        status = file_replace(files, path_join(path, dir, FILE_NAME), buf_view(&text));
    if (status != PST_OK)
        LOG_WARN("cluster.incarnation",
                 "dir=%s reason=\"%s\" effect=\"after a crash, failover waits for the session timeout\"", dir,
                 pst_status_text(status));
    buf_free(&text);
}

void incarnation_forget(const struct file_ops *files, const char *dir)
{
    char path[PATH_BYTES];
    int fd = files->open(path_join(path, dir, FILE_NAME), O_WRONLY | O_CREAT | O_TRUNC, FILE_MODE);

    if (fd >= 0)
        files->close(fd);
    else
        LOG_ERROR("cluster.incarnation",
                  "dir=%s reason=\"the incarnation file cannot be created or emptied\"", dir);
}

bool incarnation_was_here(const char *dir)
{
    return text_file_find(dir, FILE_NAME) == PST_OK;
}
