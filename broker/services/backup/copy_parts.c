#include "broker/services/backup/copy_parts.h"

#include "broker/core/log/files/segment_reader.h"
#include "common/array.h"
#include "common/crc32c.h"
#include "common/minmax.h"

#include <limits.h>
#include <sys/stat.h>

#define PART_BUFFER_BYTES   (128u << 10)
#define SMALL_BACKLOG_BYTES (1 << 20) /* a log may pack this much in any round */
#define SMALL_PART_BYTES                                                                                     \
    (4 << 20) /* a smaller part may be uploaded again, together with the bytes after it */

/* The segment that is being copied. */
struct part_source {
    const struct captured_segment *captured;
    bool is_last;
    uint64_t inode;
    int32_t epoch_max;
    size_t first_part; /* its index in the new list */
};

/* Returns an empty part after the segment's parts in the list. */
static struct copy_part next_empty_part(const struct copy_upload *upload, const struct part_source *source)
{
    const struct copy_list *list = &upload->list;
    int64_t base_offset = source->captured->base_offset;
    struct copy_part part = {
        .object = {.kind = BACKUP_PART, .version.node_id = upload->node_id, .base_offset = base_offset},
        .next_offset = base_offset,
        .inode = source->inode};

    if (list->part_count > source->first_part) {
        const struct copy_part *last = &list->parts[list->part_count - 1];

        part.object.position = last->object.position + last->object.size_bytes;
        part.next_offset = last->next_offset;
    }
    return part;
}

/* A batch's CRC covers neither its offset nor its epoch. */
static bool is_batch_in_place(const struct part_source *source, const struct copy_part *part,
                              const struct record_batch_info *batch)
{
    return batch->base_offset >= part->next_offset && batch->last_offset >= batch->base_offset &&
           batch->last_offset < source->captured->end_offset && batch->leader_epoch <= source->epoch_max;
}

/* Extends the part by the verified batches up to end_position or the high watermark. */
static enum pst_status scan_part(const struct part_source *source, int64_t end_position,
                                 struct copy_part *part)
{
    struct segment_reader reader;
    struct record_batch_info batch;
    const uint8_t *bytes;
    enum pst_status status = PST_OK;

    segment_reader_init(&reader, PART_BUFFER_BYTES);
    segment_reader_start(&reader, source->captured->segment, part->object.position, end_position);
    while (!source->is_last || part->next_offset < source->captured->end_offset) {
        status = segment_reader_next(&reader, &batch, &bytes);
        if (status == PST_OK && !is_batch_in_place(source, part, &batch))
            status = PST_CORRUPT;
        if (status != PST_OK)
            break;
        part->last_position = reader.position - batch.size_bytes;
        part->last_crc = crc32c(0, bytes, RECORD_BATCH_HEADER_BYTES);
        part->next_offset = batch.last_offset + 1;
        part->object.crc = crc32c(part->object.crc, bytes, batch.size_bytes);
        part->object.size_bytes += batch.size_bytes;
    }
    segment_reader_free(&reader);
    return status == PST_EOF ? PST_OK : status;
}

static enum pst_status add_copy_part(struct copy_list *list, const struct copy_part *part)
{
    if (!ARRAY_RESERVE(list->parts, list->part_capacity, list->part_count + 1))
        return PST_NOMEM;
    list->parts[list->part_count++] = *part;
    return PST_OK;
}

/* ---- parts that the bucket has ---- */

static bool has_last_header(const struct part_source *source, const struct copy_part *part)
{
    uint8_t header[RECORD_BATCH_HEADER_BYTES];

    segment_note_read(source->captured->segment, part->last_position, sizeof header);
    return file_read_exactly(source->captured->segment->fd, header, sizeof header, part->last_position) ==
               PST_OK &&
           crc32c(0, header, sizeof header) == part->last_crc;
}

/* Whether an earlier part has the segment's next bytes. Published bytes never change (invariant 1), so they
 * are compared only if they were uploaded from another file, or must be uploaded again. */
static bool is_part_current(const struct copy_upload *upload, const struct part_source *source,
                            const struct copy_part *part)
{
    struct copy_part local = next_empty_part(upload, source);
    int64_t end_position = part->object.position + part->object.size_bytes;

    if (part->object.base_offset != local.object.base_offset ||
        part->object.position != local.object.position)
        return false;
    if (end_position > source->captured->size_bytes || part->next_offset > source->captured->end_offset)
        return false;
    if (!has_last_header(source, part))
        return false;
    if (part->object.version.node_id == upload->node_id && part->inode == source->inode &&
        packer_may_reuse(upload->packer, part))
        return true;
    return scan_part(source, end_position, &local) == PST_OK && local.object.crc == part->object.crc;
}

static enum pst_status reuse_parts(struct copy_upload *upload, const struct part_source *source)
{
    const struct copy_list *previous = upload->previous;
    enum pst_status status = PST_OK;

    for (; upload->next_previous < previous->part_count && status == PST_OK; upload->next_previous++) {
        struct copy_part part = previous->parts[upload->next_previous];

        if (part.object.base_offset > source->captured->base_offset)
            break;
        if (!is_part_current(upload, source, &part))
            continue;
        part.inode = source->inode;
        part.object.version.node_id = upload->node_id;
        upload->current_count++;
        status = add_copy_part(&upload->list, &part);
    }
    return status;
}

/* ---- new parts ---- */

/* Drops the last parts that are no larger than what follows them. A slowly growing segment then has a
 * logarithmic number of small parts, instead of one for each round. */
static void drop_small_parts(struct copy_list *list, const struct part_source *source)
{
    for (; list->part_count > source->first_part; list->part_count--) {
        const struct backup_object *last = &list->parts[list->part_count - 1].object;
        int64_t following_bytes = source->captured->size_bytes - last->position - last->size_bytes;

        if (last->size_bytes >= SMALL_PART_BYTES || last->size_bytes > following_bytes)
            break;
    }
}

static enum pst_status add_rest_of_segment(struct copy_upload *upload, const struct part_source *source)
{
    struct copy_part part = next_empty_part(upload, source);
    enum pst_status status = scan_part(source, source->captured->size_bytes, &part);

    upload->failed_offset = part.next_offset;
    if (status == PST_CORRUPT && !upload->capture->is_damaged) {
        upload->capture->is_damaged = true;
        upload->capture->damaged_offset = part.next_offset;
    }
    return status == PST_OK ? add_copy_part(&upload->list, &part) : status;
}

static enum pst_status add_new_bytes(struct copy_upload *upload, const struct part_source *source)
{
    struct copy_part part = next_empty_part(upload, source);
    size_t saved_count = upload->list.part_count;
    enum pst_status status;

    if (part.object.position == source->captured->size_bytes ||
        part.next_offset >= source->captured->end_offset)
        return PST_OK;
    drop_small_parts(&upload->list, source);
    status = add_rest_of_segment(upload, source);
    if (status != PST_CORRUPT || upload->list.part_count == saved_count)
        return status;
    /* The damage may be in the small parts. The bucket has those intact, so they stay as they are. */
    upload->list.part_count = saved_count;
    return add_rest_of_segment(upload, source);
}

static enum pst_status pack_segment_parts(struct copy_upload *upload, const struct part_source *source)
{
    enum pst_status status = PST_OK;

    for (size_t i = source->first_part; i < upload->list.part_count && status == PST_OK; i++) {
        struct copy_part *part = &upload->list.parts[i];

        if (packer_may_reuse(upload->packer, part))
            continue;
        segment_note_read(source->captured->segment, part->object.position, part->object.size_bytes);
        upload->packed_bytes += part->object.size_bytes;
        status = packer_add(upload->packer, part, source->captured->segment->fd);
    }
    return status;
}

/* Returns true if the segment must wait for a later round. The list then keeps what the bucket has of it. */
static bool postpone_segment(struct copy_upload *upload, const struct part_source *source)
{
    struct copy_list *list = &upload->list;
    int64_t missing_bytes = source->captured->size_bytes;
    size_t count = source->first_part;

    if (upload->packed_bytes < upload->allowed_bytes)
        return false;
    for (; count < list->part_count && packer_may_reuse(upload->packer, &list->parts[count]); count++)
        missing_bytes -= list->parts[count].object.size_bytes;
    if (missing_bytes == 0 || upload->packed_bytes + missing_bytes <= SMALL_BACKLOG_BYTES)
        return false;
    list->part_count = count;
    upload->is_partial = true;
    return true;
}

static enum pst_status copy_captured_segment(struct copy_upload *upload, unsigned index)
{
    const struct log_capture *capture = upload->capture;
    struct part_source source = {.captured = &capture->segments[index],
                                 .is_last = index + 1 == capture->count,
                                 .epoch_max = capture->last_epoch >= 0 ? capture->last_epoch : INT32_MAX,
                                 .first_part = upload->list.part_count};
    const struct segment *segment = source.captured->segment;
    enum pst_status status = log_capture_open(capture, index);
    struct stat file = {0};

    if (status == PST_OK && fstat(segment->fd, &file) != 0)
        status = PST_IO;
    if (status == PST_OK && !source.is_last)
        status = txn_index_find(segment->txns, 0, INT64_MAX, &upload->list.aborted);
    upload->failed_offset = segment->base_offset;
    source.inode = file.st_ino;
    if (status == PST_OK)
        status = reuse_parts(upload, &source);
    if (status != PST_OK || postpone_segment(upload, &source))
        return status;
    status = add_new_bytes(upload, &source);
    return status == PST_OK ? pack_segment_parts(upload, &source) : status;
}

/* A damaged transaction index must not make the whole manifest unreadable. */
static enum pst_status check_copy_list(const struct copy_list *list)
{
    struct copy_list decoded = {0};
    enum pst_status status;
    struct buf content;

    copy_list_encode(list, &content);
    status = content.status == PST_OK ? copy_list_decode(buf_view(&content), &decoded) : content.status;
    copy_list_free(&decoded);
    buf_free(&content);
    return status;
}

enum pst_status copy_upload_parts(struct copy_upload *upload)
{
    struct log_capture *capture = upload->capture;
    int64_t first_base = capture->segments[0].base_offset;
    enum pst_status status = PST_OK;

    upload->list = (struct copy_list){.start_offset = capture->offsets.start,
                                      .local_start = max_i64(capture->offsets.local_start, first_base),
                                      .end_offset = capture->offsets.high_watermark,
                                      .first_dirty = capture->first_dirty,
                                      .cleaned_offset = capture->cleaned_offset,
                                      .names_cleaned_offset = capture->has_cleaned_file,
                                      .last_epoch = capture->last_epoch,
                                      .first_base = first_base,
                                      .last_base = capture->segments[capture->count - 1].base_offset,
                                      .epochs = buf_view(&capture->epochs),
                                      .producers_offset = capture->producers_offset,
                                      .producers = buf_view(&capture->producers),
                                      .aborted.count_max = UINT_MAX};
    for (unsigned i = 0; i < capture->count && status == PST_OK; i++) {
        if (capture->segments[i].size_bytes > 0)
            status = copy_captured_segment(upload, i);
        log_capture_release(capture, i);
    }
    return status == PST_OK ? check_copy_list(&upload->list) : status;
}
