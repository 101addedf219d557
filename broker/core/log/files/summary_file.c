#include "broker/core/log/files/summary_file.h"

#include "common/crc32c.h"
#include "protocol/record_batch.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#define SUMMARY_VERSION 1

enum { HAS_TXNS_CRC = 1, HAS_EPOCHS_CRC = 2, IS_ACTIVE = 4 };

struct stored_summary {
    be32_t version;
    be64_t base_offset;
    be64_t end_offset;
    be32_t last_crc;
    be64_t size_bytes;
    be64_t max_timestamp_ms;
    be32_t offsets_crc;
    be32_t times_crc;
    be32_t flags;
    be32_t txns_crc;
    be32_t epochs_crc;
    be32_t crc; /* of the bytes before it */
};
static_assert(sizeof(struct stored_summary) == SUMMARY_ENTRY_BYTES, "on-disk format");

struct summary_entry summary_entry_of(const struct segment *segment)
{
    return (struct summary_entry){.base_offset = segment->base_offset,
                                  .end_offset = segment->end.offset,
                                  .last_crc = segment->end.crc,
                                  .summary = segment->summary,
                                  .has_txns_crc = txn_index_is_checked(segment->txns),
                                  .txns_crc = txn_index_crc(segment->txns)};
}

void summary_entry_encode(const struct summary_entry *entry, struct buf *to)
{
    struct stored_summary stored = {0};

    store_be32(&stored.version, SUMMARY_VERSION);
    store_be64(&stored.base_offset, (uint64_t)entry->base_offset);
    store_be64(&stored.end_offset, (uint64_t)entry->end_offset);
    store_be32(&stored.last_crc, entry->last_crc);
    store_be64(&stored.size_bytes, (uint64_t)entry->summary.size_bytes);
    store_be64(&stored.max_timestamp_ms, (uint64_t)entry->summary.max_timestamp_ms);
    store_be32(&stored.offsets_crc, entry->summary.offsets_crc);
    store_be32(&stored.times_crc, entry->summary.times_crc);
    store_be32(&stored.flags, (entry->has_txns_crc ? HAS_TXNS_CRC : 0u) |
                                  (entry->has_epochs_crc ? HAS_EPOCHS_CRC : 0u) |
                                  (entry->is_active ? IS_ACTIVE : 0u));
    store_be32(&stored.epochs_crc, entry->epochs_crc);
    store_be32(&stored.txns_crc, entry->txns_crc);
    store_be32(&stored.crc, crc32c(0, &stored, offsetof(struct stored_summary, crc)));
    buf_append_str(to, str_of_bytes(&stored, sizeof stored));
}

static bool decode_summary(const struct stored_summary *stored, struct summary_entry *ret)
{
    uint32_t flags = load_be32(&stored->flags);

    *ret =
        (struct summary_entry){.base_offset = (int64_t)load_be64(&stored->base_offset),
                               .end_offset = (int64_t)load_be64(&stored->end_offset),
                               .last_crc = load_be32(&stored->last_crc),
                               .summary = {.size_bytes = (int64_t)load_be64(&stored->size_bytes),
                                           .max_timestamp_ms = (int64_t)load_be64(&stored->max_timestamp_ms),
                                           .offsets_crc = load_be32(&stored->offsets_crc),
                                           .times_crc = load_be32(&stored->times_crc)},
                               .has_txns_crc = (flags & HAS_TXNS_CRC) != 0,
                               .has_epochs_crc = (flags & HAS_EPOCHS_CRC) != 0,
                               .is_active = (flags & IS_ACTIVE) != 0,
                               .epochs_crc = load_be32(&stored->epochs_crc),
                               .txns_crc = load_be32(&stored->txns_crc)};
    return load_be32(&stored->crc) == crc32c(0, stored, offsetof(struct stored_summary, crc)) &&
           load_be32(&stored->version) == SUMMARY_VERSION && ret->base_offset >= 0 && ret->end_offset > 0 &&
           ret->summary.size_bytes > 0 && ret->summary.max_timestamp_ms >= NO_TIMESTAMP;
}

enum summary_read summary_entry_next(struct str *rest, struct summary_entry *ret)
{
    static const struct stored_summary zeros;
    struct stored_summary stored;

    do {
        if (rest->length < sizeof stored)
            return SUMMARY_END;
        memcpy(&stored, rest->at, sizeof stored);
        *rest = str_of_bytes(rest->at + sizeof stored, rest->length - sizeof stored);
    } while (memcmp(&stored, &zeros, sizeof stored) == 0);
    return decode_summary(&stored, ret) ? SUMMARY_READ : SUMMARY_DAMAGED;
}

size_t summary_file_count(const char *dir_path)
{
    char path[PATH_MAX + sizeof SUMMARY_FILE];
    struct stat info;

    snprintf(path, sizeof path, "%s/" SUMMARY_FILE, dir_path);
    return stat(path, &info) == 0 ? (size_t)info.st_size / SUMMARY_ENTRY_BYTES : 0;
}

enum pst_status summary_file_write(const struct file_ops *files, const char *dir_path, size_t kept_count,
                                   const struct buf *entries)
{
    char path[PATH_MAX + sizeof SUMMARY_FILE];
    enum pst_status status;
    int fd;

    if (entries->status != PST_OK)
        return PST_NOMEM;
    snprintf(path, sizeof path, "%s/" SUMMARY_FILE, dir_path);
    fd = files->open(path, O_WRONLY | O_CREAT, 0644);
    if (fd < 0)
        return pst_status_of_errno(errno);
    status =
        file_write_all(files, fd, entries->at, entries->length, (off_t)(kept_count * SUMMARY_ENTRY_BYTES));
    if (status == PST_OK && kept_count == 0 && files->ftruncate(fd, (off_t)entries->length) != 0)
        status = pst_status_of_errno(errno);
    files->close(fd);
    return status;
}
