#include "broker/services/tier/remote/object_part.h"

#include "broker/core/log/files/listing.h"
#include "broker/core/log/files/log_types.h"
#include "common/array.h"
#include "common/bisect.h"
#include "common/minmax.h"
#include "common/os/disk_space.h"
#include "common/os/folder.h"
#include "common/uuid.h"
#include "protocol/record_batch.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#define LEFT_FREE_BYTES (INT64_C(1) << 30) /* the logs may be on the same disk */
#define HEADERS_BYTES   16384u             /* one read gets the headers of many small batches */
#define DAMAGE_ADVICE                                                                                        \
    "run `penstock bucket verify`; put back an intact copy of the object, or delete the records up to its "  \
    "end"

/* ---- the file ---- */

static int open_memory_file(const char *path, int flags, mode_t mode)
{
    (void)flags;
    (void)mode;
    return memfd_create(path, MFD_CLOEXEC);
}

static const struct file_ops memory_files = {.open = open_memory_file, .close = close, .pwritev = pwritev};

static bool has_room_for_chunk(const char *dir, uint32_t size_bytes)
{
    struct disk_space disk;

    if (disk_space_measure(dir, &disk) != PST_OK)
        return true; /* opening the file gives the reason */
    return disk.free_bytes >= min_i64(disk.total_bytes / 10, LEFT_FREE_BYTES) + size_bytes;
}

/* NFS, FUSE and gVisor lack O_TMPFILE. A kill before the unlink leaves only an empty file. */
static enum pst_status open_unnamed_file(const struct file_ops *files, const char *dir, _Atomic int *fd)
{
    char path[PATH_BYTES], name[UUID_TEXT_LENGTH + 1];
    struct uuid id;

    if (open_files_get(files, dir, O_TMPFILE, fd) >= 0)
        return PST_OK;
    if (errno != EOPNOTSUPP && errno != EISDIR && errno != EINVAL)
        return pst_status_of_errno(errno);
    id = uuid_random();
    uuid_format(&id, name);
    if (open_files_get(files, path_printf(path, "%s/.chunk.%s", dir, name), O_CREAT | O_EXCL, fd) < 0)
        return pst_status_of_errno(errno);
    return file_unlink(files, path);
}

enum pst_status object_part_create_file(struct object_part *part, const struct file_ops *files,
                                        const char *dir)
{
    const struct listed_segment listed = {.base_offset = part->chunk.first_offset,
                                          .size_bytes = part->chunk.size_bytes};
    enum pst_status status;

    part->is_in_memory = dir == NULL;
    if (part->is_in_memory) {
        files = &memory_files;
        dir = "chunk";
    } else if (!has_room_for_chunk(dir, part->chunk.size_bytes)) {
        return PST_NOSPACE;
    }
    status = segment_new_listed(files, dir, &listed, 0, &part->file);
    return status == PST_OK ? open_unnamed_file(files, dir, &part->file->fd) : status;
}

enum pst_status object_part_probe_file(const struct object_part *part)
{
    uint8_t byte = 0;
    enum pst_status status =
        file_write_all(part->file->files, part->file->fd, &byte, 1, part->chunk.size_bytes - 1);

    return status == PST_OK ? file_read_exactly(part->file->fd, &byte, 1, 0) : status;
}

/* ---- a chunk's batches ---- */

static int64_t end_of_chunk_batches(const struct object_part *part)
{
    return part->batch_count == 0 ? part->chunk.first_offset
                                  : part->batches[part->batch_count - 1].next_offset;
}

static enum pst_status add_chunk_batch(struct object_part *part, const uint8_t *header, uint32_t *position)
{
    struct record_batch_info batch;

    if (record_batch_read_header(header, RECORD_BATCH_HEADER_BYTES, &batch) != PST_OK ||
        batch.size_bytes > part->chunk.size_bytes - *position ||
        batch.last_offset < end_of_chunk_batches(part) || batch.last_offset >= part->chunk.next_offset)
        return PST_CORRUPT;
    if (!ARRAY_RESERVE(part->batches, part->batch_capacity, part->batch_count + 1))
        return PST_NOMEM;
    part->batches[part->batch_count++] = (struct chunk_batch){.next_offset = batch.last_offset + 1,
                                                              .max_timestamp_ms = batch.max_timestamp_ms,
                                                              .position = *position,
                                                              .size_bytes = batch.size_bytes};
    *position += batch.size_bytes;
    return PST_OK;
}

/* With this table, a read finds its slice without the disk. */
static enum pst_status list_chunk_batches(struct object_part *part)
{
    uint8_t bytes[HEADERS_BYTES];
    uint32_t position = 0;

    while (position < part->chunk.size_bytes) {
        bool was_small = position > 0 && part->batches[part->batch_count - 1].size_bytes < HEADERS_BYTES / 8;
        size_t length =
            min_size(was_small ? sizeof bytes : RECORD_BATCH_HEADER_BYTES, part->chunk.size_bytes - position);
        uint32_t from = position;
        enum pst_status status;

        if (length < RECORD_BATCH_HEADER_BYTES)
            return PST_CORRUPT;
        status = file_read_exactly(part->file->fd, bytes, length, from);
        while (status == PST_OK && position - from <= length - RECORD_BATCH_HEADER_BYTES)
            status = add_chunk_batch(part, bytes + (position - from), &position);
        if (status != PST_OK)
            return status;
    }
    return end_of_chunk_batches(part) == part->chunk.next_offset ? PST_OK : PST_CORRUPT;
}

size_t object_part_find_batch(const struct object_part *part, int64_t offset)
{
    size_t at;

    BISECT(at, part->batch_count, part->batches[at].next_offset <= offset);
    return at;
}

/* ---- downloads ---- */

static enum pst_status reject_object_part(const struct object_part *part, int64_t position,
                                          enum pst_status status, struct store_error *error)
{
    const char *advice = "check the broker's memory and the disk of penstock.tier.cache.dir";

    if (status == PST_CORRUPT)
        advice = DAMAGE_ADVICE;
    else if (status == PST_UNSUPPORTED)
        advice = "a later version of Penstock has written the object; upgrade this broker";
    return store_fail(error, status, advice, "cannot use %s from byte %" PRId64 " on: %s", part->key,
                      position, pst_status_text(status));
}

static enum pst_status download_object_chunk(struct object_part *part, struct store *store,
                                             struct store_error *error)
{
    struct store_download download = {
        .position = part->chunk.position, .length = part->chunk.size_bytes, .fd = part->file->fd};
    enum pst_status status = store_get(store, part->key, &download, error);

    if (status != PST_OK)
        return status;
    status = download.crc == part->chunk.crc ? list_chunk_batches(part) : PST_CORRUPT;
    return status == PST_OK ? PST_OK : reject_object_part(part, part->chunk.position, status, error);
}

static enum pst_status download_object_tail(struct object_part *part, struct store *store,
                                            struct store_error *error)
{
    const struct tier_object *object = &part->object;
    enum pst_status status;
    struct buf bytes;

    buf_init(&bytes, TIER_TAIL_BYTES_MAX);
    status = store_get_bytes(store, part->key, object->log_bytes, object->size_bytes - object->log_bytes,
                             &bytes, error);
    if (status == PST_OK) {
        status = tier_tail_decode(object, str_of_bytes(bytes.at, bytes.length), &part->tail);
        if (status != PST_OK)
            reject_object_part(part, object->log_bytes, status, error);
    }
    buf_free(&bytes);
    buf_free(&part->tail.snapshot);
    buf_free(&part->tail.epochs);
    return status;
}

enum pst_status object_part_download(struct object_part *part, struct store *store, struct store_error *error)
{
    return part->file != NULL ? download_object_chunk(part, store, error)
                              : download_object_tail(part, store, error);
}

size_t object_part_table_bytes(const struct object_part *part)
{
    return part->batch_capacity * sizeof *part->batches + part->tail.chunk_count * sizeof *part->tail.chunks +
           part->tail.aborted_count * sizeof *part->tail.aborted;
}

void object_part_clear(struct object_part *part)
{
    segment_unref(part->file);
    part->file = NULL;
    free(part->batches);
    part->batches = NULL;
    part->batch_count = part->batch_capacity = 0;
    tier_tail_free(&part->tail);
}
