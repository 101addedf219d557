#include "broker/core/metadata/image/snapshot_file.h"

#include "common/os/folder.h"
#include "common/str.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>

#define SNAPSHOT_SUFFIX   ".checkpoint"
#define OFFSET_DIGITS     20u
#define EPOCH_DIGITS      10u
#define SNAPSHOT_FILE_MAX (2147483647u)
#define SNAPSHOT_MODE     0644

bool snapshot_file_parse(const char *name, struct snapshot_id *ret)
{
    int64_t epoch;

    if (strlen(name) != OFFSET_DIGITS + 1 + EPOCH_DIGITS + strlen(SNAPSHOT_SUFFIX) ||
        name[OFFSET_DIGITS] != '-' || strcmp(name + OFFSET_DIGITS + 1 + EPOCH_DIGITS, SNAPSHOT_SUFFIX) != 0 ||
        !str_parse_i64(str_of_bytes(name, OFFSET_DIGITS), &ret->offset) ||
        !str_parse_i64(str_of_bytes(name + OFFSET_DIGITS + 1, EPOCH_DIGITS), &epoch) || epoch > INT32_MAX ||
        epoch < 0)
        return false;
    ret->epoch = (int32_t)epoch;
    return ret->offset >= 0;
}

static const char *snapshot_path(char to[static PATH_BYTES], const char *dir, struct snapshot_id id,
                                 const char *suffix)
{
    return path_printf(to, "%s/%020lld-%010d" SNAPSHOT_SUFFIX "%s", dir, (long long)id.offset, id.epoch,
                       suffix);
}

enum pst_status snapshot_read(const char *bytes, size_t length, metadata_batch_reader reader, void *arg,
                              char *reason)
{
    struct record_batch_info info = {0};
    enum pst_status status = PST_OK;
    size_t at = 0;

    while (at < length && status == PST_OK) {
        if (!metadata_batch_is_intact(bytes + at, length - at, &info)) {
            snprintf(reason, METADATA_REASON_MAX, "snapshot: damaged at byte %zu", at);
            return PST_CORRUPT;
        }
        status = reader(arg, bytes + at, &info, true, reason);
        at += info.size_bytes;
    }
    if (status == PST_OK && (length == 0 || (info.attributes & RECORD_BATCH_CONTROL) == 0)) {
        snprintf(reason, METADATA_REASON_MAX, "snapshot: the footer is missing");
        return PST_CORRUPT;
    }
    return status;
}

enum pst_status snapshot_file_read(const char *dir, struct snapshot_id id, metadata_batch_reader reader,
                                   void *arg, char *reason)
{
    char room[PATH_BYTES], why[METADATA_REASON_MAX] = "";
    const char *path = snapshot_path(room, dir, id, "");
    enum pst_status status;
    char *bytes;
    size_t length;

    status = file_read_all(path, SNAPSHOT_FILE_MAX, &bytes, &length);
    if (status == PST_OK) {
        status = snapshot_read(bytes, length, reader, arg, why);
        free(bytes);
    }
    if (status != PST_OK)
        snprintf(reason, METADATA_REASON_MAX, "%s: %.900s", path,
                 why[0] != '\0' ? why : pst_status_text(status));
    return status;
}

enum pst_status snapshot_file_put(const struct file_ops *files, const char *dir, struct snapshot_id id,
                                  struct str content, bool durable)
{
    char path[PATH_BYTES], part[PATH_BYTES];
    int fd = files->open(snapshot_path(part, dir, id, ".part"), O_RDWR | O_CREAT | O_TRUNC, SNAPSHOT_MODE);
    enum pst_status status =
        fd < 0 ? pst_status_of_errno(errno) : file_write_all(files, fd, content.at, content.length, 0);

    if (status == PST_OK && durable && files->fsync(fd) != 0)
        status = PST_IO;
    if (fd >= 0 && files->close(fd) != 0 && status == PST_OK)
        status = PST_IO;
    if (status == PST_OK && files->rename(part, snapshot_path(path, dir, id, "")) != 0)
        status = pst_status_of_errno(errno);
    if (status == PST_OK && durable)
        status = file_sync_dir(files, dir);
    if (status != PST_OK)
        (void)files->unlink(part);

    return status;
}

void snapshot_file_drop_older(const struct file_ops *files, const char *dir, int64_t offset)
{
    struct dirent *entry;
    DIR *handle = opendir(dir);

    if (handle == NULL)
        return;
    while ((entry = readdir(handle)) != NULL) {
        int64_t of_name;
        char path[PATH_BYTES];

        if (strlen(entry->d_name) > OFFSET_DIGITS &&
            str_parse_i64(str_of_bytes(entry->d_name, OFFSET_DIGITS), &of_name) && of_name < offset)
            (void)files->unlink(path_join(path, dir, entry->d_name));
    }
    closedir(handle);
}
