#include "broker/core/metadata/image/synced_end.h"

#include "common/bytes.h"
#include "common/crc32c.h"
#include "common/os/logger.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

#define SYNCED_SIZE_AT    8u
#define SYNCED_EPOCH_AT   16u
#define SYNCED_CRC_AT     20u
#define SYNCED_FILE_BYTES 24u

void synced_end_save(const struct file_ops *files, const char *dir_path, struct synced_end end)
{
    uint8_t bytes[SYNCED_FILE_BYTES];
    char path[PATH_MAX];
    int fd;

    store_be64(bytes, (uint64_t)end.segment_base);
    store_be64(bytes + SYNCED_SIZE_AT, (uint64_t)end.segment_bytes);
    store_be32(bytes + SYNCED_EPOCH_AT, (uint32_t)end.epoch);
    store_be32(bytes + SYNCED_CRC_AT, crc32c(0, bytes, SYNCED_CRC_AT));
    snprintf(path, sizeof path, "%s/" SYNCED_END_FILE, dir_path);
    fd = files->open(path, O_WRONLY | O_CREAT, 0644);
    if (fd < 0 || file_write_all(files, fd, bytes, sizeof bytes, 0) != PST_OK)
        LOG_DEBUG("metadata.end", "file=%s reason=\"the file cannot be written\"", path);
    if (fd >= 0)
        files->close(fd);
}

struct synced_end synced_end_load(const char *dir_path)
{
    struct synced_end end = {.segment_base = -1};
    char path[PATH_MAX];
    char *bytes;
    size_t length;

    snprintf(path, sizeof path, "%s/" SYNCED_END_FILE, dir_path);
    if (file_read_all(path, SYNCED_FILE_BYTES, &bytes, &length) != PST_OK)
        return end;
    if (length == SYNCED_FILE_BYTES && load_be32(bytes + SYNCED_CRC_AT) == crc32c(0, bytes, SYNCED_CRC_AT)) {
        end.segment_base = (int64_t)load_be64(bytes);
        end.segment_bytes = (int64_t)load_be64(bytes + SYNCED_SIZE_AT);
        end.epoch = (int32_t)load_be32(bytes + SYNCED_EPOCH_AT);
    }
    free(bytes);
    return end;
}
