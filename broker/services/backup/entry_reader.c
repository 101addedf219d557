#include "broker/services/backup/entry_reader.h"

#include "common/crc32c.h"
#include "common/minmax.h"
#include "common/os/file_ops.h"
#include "protocol/record_batch.h"

#include <inttypes.h>
#include <stdlib.h>

#define SLICE_BYTES    (4 << 20)
#define COMPARED_BYTES (64 << 10)

bool bucket_is_damage(enum pst_status status)
{
    return status == PST_CORRUPT || status == PST_NOT_FOUND || status == PST_OUT_OF_RANGE;
}

enum pst_status bucket_explain(const char *key, enum pst_status status, struct store_error *error)
{
    if (status == PST_OK)
        return status;
    if (status == PST_UNSUPPORTED)
        return store_fail(error, status, "use that release", "a later release has written %s", key);
    if (status == PST_CORRUPT)
        return store_fail(error, status, DAMAGE_ADVICE, "%s is damaged", key);
    return store_fail(error, status, "try again", "%s: %s", key, pst_status_text(status));
}

enum pst_status bucket_read_range(struct store *store, const struct bucket_range *range,
                                  struct store_download to, struct store_error *error)
{
    to.position = range->position;
    to.length = range->size_bytes;
    for (int i = 0; i < DOWNLOAD_ATTEMPTS; i++) {
        enum pst_status status = store_get(store, range->key.text, &to, error);

        if (status != PST_OK || to.crc == range->crc)
            return status;
        if (to.buf != NULL)
            to.buf->length -= (size_t)to.received_bytes;
    }
    return bucket_explain(range->key.text, PST_CORRUPT, error);
}

enum pst_status bucket_read_tail(struct store *store, const char *key, const struct tier_object *object,
                                 struct tier_tail *ret, struct store_error *error)
{
    enum pst_status status = PST_CORRUPT;
    struct buf bytes;

    *ret = (struct tier_tail){0};
    buf_init(&bytes, TIER_TAIL_BYTES_MAX);
    for (int i = 0; i < DOWNLOAD_ATTEMPTS && status == PST_CORRUPT; i++) {
        buf_reset(&bytes);
        status = store_get_bytes(store, key, object->log_bytes, object->size_bytes - object->log_bytes,
                                 &bytes, error);
        if (status == PST_OK)
            status = bucket_explain(key, tier_tail_decode(object, buf_view(&bytes), ret), error);
    }
    buf_free(&bytes);
    return status;
}

/* ---- batches ---- */

static enum pst_status blame_store(struct entry_reader *reader, enum pst_status status)
{
    reader->blames_store = status != PST_OK;
    return status;
}

static struct bucket_range slice_of_range(struct bucket_range range, int64_t index, uint32_t crc)
{
    return (struct bucket_range){.key = range.key,
                                 .position = range.position + index * SLICE_BYTES,
                                 .size_bytes = min_i64(range.size_bytes - index * SLICE_BYTES, SLICE_BYTES),
                                 .crc = crc};
}

/* A range may have a gigabyte, and only its CRC covers the batches' offsets. So a long one is read twice, and
 * this first pass finds the CRC of each slice. */
static enum pst_status checksum_slices(const struct entry_reader *reader, const struct bucket_range *range,
                                       uint32_t *crcs)
{
    for (int attempt = 0; attempt < DOWNLOAD_ATTEMPTS; attempt++) {
        uint32_t whole = 0;

        for (int64_t i = 0; i * SLICE_BYTES < range->size_bytes; i++) {
            struct bucket_range slice = slice_of_range(*range, i, 0);
            struct store_download to = {.position = slice.position, .length = slice.size_bytes, .fd = -1};
            enum pst_status status = store_get(reader->store, slice.key.text, &to, reader->error);

            if (status != PST_OK)
                return status;
            crcs[i] = to.crc;
            whole = crc32c_combine(whole, to.crc, (size_t)slice.size_bytes);
        }
        if (whole == range->crc)
            return PST_OK;
    }
    return bucket_explain(range->key.text, PST_CORRUPT, reader->error);
}

/* Leaves only an incomplete batch in the buffer. */
static enum pst_status take_whole_batches(struct entry_reader *reader, struct buf *bytes)
{
    struct record_batch_info batch;
    enum pst_status status;
    size_t length = 0;

    while (record_batch_read_header(bytes->at + length, bytes->length - length, &batch) == PST_OK &&
           batch.size_bytes <= bytes->length - length)
        length += batch.size_bytes;
    status = reader->take(reader, bytes->at, length);
    bytes->length -= length;
    memmove(bytes->at, bytes->at + length, bytes->length);
    return status;
}

static enum pst_status take_range(struct entry_reader *reader, struct bucket_range range)
{
    uint32_t *crcs = calloc((size_t)(range.size_bytes / SLICE_BYTES) + 1, sizeof *crcs);
    enum pst_status status = PST_OK;
    struct buf bytes;

    if (crcs == NULL)
        return PST_NOMEM;
    crcs[0] = range.crc;
    if (range.size_bytes > SLICE_BYTES)
        status = blame_store(reader, checksum_slices(reader, &range, crcs));
    buf_init(&bytes, INT32_MAX);
    for (int64_t i = 0; i * SLICE_BYTES < range.size_bytes && status == PST_OK; i++) {
        struct bucket_range slice = slice_of_range(range, i, crcs[i]);

        status =
            blame_store(reader, bucket_read_range(reader->store, &slice,
                                                  (struct store_download){.buf = &bytes}, reader->error));
        if (status == PST_OK)
            status = take_whole_batches(reader, &bytes);
    }
    if (status == PST_OK && bytes.length > 0)
        status = blame_store(reader, bucket_explain(range.key.text, PST_CORRUPT, reader->error));
    buf_free(&bytes);
    free(crcs);
    return status;
}

static bool file_has_range(const struct store_download *file, const struct bucket_range *range)
{
    char bytes[COMPARED_BYTES];
    uint32_t crc = 0;

    for (int64_t done = 0; done < range->size_bytes; done += COMPARED_BYTES) {
        size_t length = (size_t)min_i64(range->size_bytes - done, COMPARED_BYTES);

        if (file_read_exactly(file->fd, bytes, length, file->fd_position + done) != PST_OK)
            return false;
        crc = crc32c(crc, bytes, length);
    }
    return crc == range->crc;
}

static enum pst_status read_entry_range(struct entry_reader *reader, struct bucket_range range)
{
    struct store_download file = {.fd = reader->fd, .fd_position = reader->file_bytes};

    if (reader->take != NULL)
        return take_range(reader, range);
    reader->file_bytes += range.size_bytes;
    if (file.fd >= 0 && file_has_range(&file, &range))
        return PST_OK;
    return blame_store(reader, bucket_read_range(reader->store, &range, file, reader->error));
}

enum pst_status entry_read_part(struct entry_reader *reader, const struct copy_part *part)
{
    return read_entry_range(reader, (struct bucket_range){.key = reader->key_of_part(reader, part),
                                                          .position = part->pack_position,
                                                          .size_bytes = part->object.size_bytes,
                                                          .crc = part->object.crc});
}

static enum pst_status read_entry_copy(struct entry_reader *reader)
{
    const struct copy_list *copy = &reader->entry->copy;
    enum pst_status status = reader->enter != NULL ? reader->enter(reader, NULL) : PST_OK;

    for (size_t i = 0; i < copy->part_count && status == PST_OK; i++) {
        const struct copy_part *part = &copy->parts[i];

        if (part->next_offset <= reader->offset)
            continue;
        status = entry_read_part(reader, part);
        if (part->next_offset >= reader->limit)
            break;
    }
    return status;
}

struct tier_key entry_object_key(const struct entry_reader *reader, const struct tier_object *object)
{
    char name[TIER_OBJECT_NAME_BYTES];

    tier_object_format(object, name);
    return tier_key_of("%s%s", reader->prefix.text, name);
}

enum pst_status entry_read_tail(struct entry_reader *reader, const struct tier_object *object,
                                struct tier_tail *ret)
{
    return blame_store(reader, bucket_read_tail(reader->store, entry_object_key(reader, object).text, object,
                                                ret, reader->error));
}

enum pst_status entry_read_object(struct entry_reader *reader, const struct tier_object *object,
                                  struct tier_tail *ret_tail)
{
    struct tier_key key = entry_object_key(reader, object);
    enum pst_status status = entry_read_tail(reader, object, ret_tail);

    if (status == PST_OK && reader->enter != NULL)
        status = reader->enter(reader, ret_tail);
    for (unsigned i = tier_tail_find(ret_tail, reader->offset);
         i < ret_tail->chunk_count && ret_tail->chunks[i].first_offset < reader->limit && status == PST_OK;
         i++) {
        const struct tier_chunk *chunk = &ret_tail->chunks[i];

        status = read_entry_range(reader, (struct bucket_range){.key = key,
                                                                .position = chunk->position,
                                                                .size_bytes = chunk->size_bytes,
                                                                .crc = chunk->crc});
        if (status == PST_CORRUPT && reader->blames_store)
            store_fail(reader->error, status, DAMAGE_ADVICE,
                       "%s is damaged at offsets %" PRId64 " to %" PRId64, key.text, chunk->first_offset,
                       chunk->next_offset - 1);
    }
    return status;
}

/* Returns the first object that has `offset`, or else the next one to begin, or NULL. The objects before
 * *cursor end too early. */
static const struct tier_object *next_entry_object(const struct manifest_log *entry, int64_t offset,
                                                   size_t *cursor)
{
    const struct tier_object *next = NULL;

    while (*cursor < entry->object_count && entry->objects[*cursor].next_offset <= offset)
        ++*cursor;
    for (size_t i = *cursor; i < entry->object_count && (next == NULL || next->first_offset > offset); i++)
        if (next == NULL || entry->objects[i].first_offset < next->first_offset)
            next = &entry->objects[i];
    return next;
}

/* Where both have an offset, the copy supplies it, because it follows compaction and the objects do not. */
enum pst_status entry_read(struct entry_reader *reader, int64_t first, int64_t end)
{
    const struct manifest_log *entry = reader->entry;
    enum pst_status status = PST_OK;
    size_t cursor = 0;

    reader->blames_store = false;
    for (reader->offset = first; reader->offset < end && status == PST_OK; reader->offset = reader->limit) {
        const struct tier_object *object = next_entry_object(entry, reader->offset, &cursor);
        int64_t copy_start =
            entry->has_copy && reader->offset < entry->copy.end_offset ? entry->copy.local_start : INT64_MAX;

        reader->limit = min_i64(end, copy_start);
        if (copy_start <= reader->offset) {
            reader->limit = min_i64(end, entry->copy.end_offset);
            status = read_entry_copy(reader);
        } else if (object != NULL && object->first_offset <= reader->offset) {
            struct tier_tail tail;

            reader->limit = min_i64(reader->limit, object->next_offset);
            status = entry_read_object(reader, object, &tail);
            tier_tail_free(&tail);
        } else if (!reader->skips_gaps) {
            status = PST_NOT_FOUND;
        } else if (object != NULL) {
            reader->limit = min_i64(reader->limit, object->first_offset);
        }
    }
    return status;
}
