/* Turns a sealed segment into an object (log_tier.h). */
#include "broker/core/log/damage.h"
#include "broker/core/log/files/segment_reader.h"
#include "broker/core/log/log_internal.h"
#include "broker/core/log/log_tier.h"
#include "broker/core/log/summary.h"
#include "broker/core/log/txn_rebuild.h"
#include "common/array.h"
#include "common/crc32c.h"
#include "common/minmax.h"
#include "common/os/logger.h"

#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/stat.h>

#define UPLOAD_BUFFER_BYTES     (256u << 10) /* stays in the CPU's cache */
/* From this size on, combining a batch's own CRC is cheaper than reading its bytes again. */
#define COMBINED_BATCH_BYTES    (64u << 10)
#define BYTES_OUTSIDE_BATCH_CRC 21u

/* ---- choosing the segment ---- */

/* The caller holds state_lock. */
static enum pst_status take_upload_segment(struct log *log, int64_t offset, struct log_upload *upload)
{
    struct log_offsets offsets = log_offsets(log);
    unsigned index = log_segment_index(log, max_i64(offset, offsets.local_start));
    int64_t end = log_end_of_segment(log, index);
    struct segment *segment = log->segments[index];

    if (index + 1 == log->segment_count || end > min_i64(offsets.last_stable, offsets.recovery_point))
        return PST_NOT_FOUND;
    if (segment->incomplete || segment->damage.last_offset >= 0)
        return PST_CORRUPT;
    segment_ref(segment);
    log->consumed = max_i64(log->consumed, end); /* a truncation now leaves these bytes alone */
    upload->segment = segment;
    upload->object.first_offset = upload->tail.first_offset = segment->base_offset;
    upload->object.next_offset = upload->tail.next_offset = end;
    upload->object.log_bytes = segment->size_bytes;
    upload->object.last_epoch = epoch_cache_at(log->epochs, end - 1);
    epoch_cache_append_below(log->epochs, end, &upload->tail.epochs);
    return upload->tail.epochs.status;
}

static enum pst_status open_upload_segment(struct log *log, int64_t offset, struct log_upload *upload)
{
    enum pst_status status;

    pthread_mutex_lock(&log->files_lock);
    pthread_mutex_lock(&log->state_lock);
    status = take_upload_segment(log, offset, upload);
    pthread_mutex_unlock(&log->state_lock);
    if (status == PST_OK)
        status = log_check_file(log, upload->segment) ? segment_ready(upload->segment) : PST_CORRUPT;
    pthread_mutex_unlock(&log->files_lock);
    if (status != PST_OK)
        return status;
    segment_note_read(upload->segment, 0, upload->segment->size_bytes);
    upload->fd = upload->segment->fd;
    return PST_OK;
}

/* The tail tells how the transactions ended that are open at its end, so their markers must be durable. */
static enum pst_status add_upload_producers(struct log *log, struct tier_tail *tail)
{
    struct producer_state *producers = producer_state_new(log_config_of(log).producer_id_expiration_ms);
    enum pst_status status =
        producers == NULL ? PST_NOMEM : log_replay_producers(log, tail->next_offset, producers);

    if (status == PST_OK)
        status = producer_snapshot_encode(producers, &tail->snapshot);
    if (status == PST_OK && producer_state_first_unstable(producers) >= 0)
        status = log_flush(log);
    producer_state_free(producers);
    return status == PST_INVALID ? PST_CORRUPT : status;
}

static enum pst_status add_upload_aborts(struct log *log, struct tier_tail *tail)
{
    struct txn_index_found found = {.count_max = UINT_MAX};
    enum pst_status status = log_check_range(log, tail->first_offset, tail->next_offset);

    if (status == PST_AGAIN)
        return PST_NOT_FOUND;
    if (status == PST_OK)
        status = log_find_aborted(log, tail->first_offset, tail->next_offset, &found);
    tail->aborted = found.txns;
    tail->aborted_count = found.count;
    return status;
}

enum pst_status log_next_upload(struct log *log, int64_t offset, int32_t uploader_epoch,
                                struct log_upload *ret)
{
    unsigned truncations = log->truncations;
    enum pst_status status;

    *ret = (struct log_upload){.fd = -1, .object.uploader_epoch = uploader_epoch, .damaged_offset = -1};
    buf_init(&ret->tail.snapshot, TIER_TAIL_BYTES_MAX);
    buf_init(&ret->tail.epochs, TIER_TAIL_BYTES_MAX);
    if (log_is_offline(log))
        return PST_OFFLINE;
    log_make_room(log);
    status = open_upload_segment(log, offset, ret);
    if (status != PST_OK)
        return status;
    status = add_upload_producers(log, &ret->tail);
    if (status == PST_OK)
        status = add_upload_aborts(log, &ret->tail);
    if (log->truncations != truncations || log->start_offset >= ret->tail.next_offset)
        return PST_NOT_FOUND; /* the parts may not belong together */
    return status;
}

void log_upload_free(struct log_upload *upload)
{
    segment_unref(upload->segment);
    tier_tail_free(&upload->tail);
    buf_free(&upload->encoded_tail);
    *upload = (struct log_upload){.fd = -1};
}

/* ---- the verifying pass ---- */

struct upload_pass {
    struct log_upload *upload;
    struct epoch_cache *epochs;
    int64_t chunk_bytes;
    size_t chunk_capacity;
    int64_t position; /* this and the next two: after the batches so far */
    int64_t next_offset;
    int32_t epoch;
};

/* Returns NULL if out of memory. */
static struct tier_chunk *chunk_with_room(struct upload_pass *pass, int64_t size_bytes)
{
    struct tier_tail *tail = &pass->upload->tail;
    unsigned count = tail->chunk_count;

    if (count > 0 && tail->chunks[count - 1].size_bytes + size_bytes <= pass->chunk_bytes)
        return &tail->chunks[count - 1];
    if (!ARRAY_RESERVE(tail->chunks, pass->chunk_capacity, count + 1))
        return NULL;
    tail->chunks[tail->chunk_count++] = (struct tier_chunk){
        .position = pass->position, .first_offset = pass->next_offset, .max_timestamp_ms = NO_TIMESTAMP};
    return &tail->chunks[count];
}

static uint32_t crc_with_batch(uint32_t crc, const struct record_batch_info *batch, const uint8_t *bytes)
{
    if (batch->size_bytes < COMBINED_BATCH_BYTES)
        return crc32c(crc, bytes, batch->size_bytes);
    crc = crc32c(crc, bytes, BYTES_OUTSIDE_BATCH_CRC);
    return crc32c_combine(crc, batch->crc, batch->size_bytes - BYTES_OUTSIDE_BATCH_CRC);
}

static bool has_expected_epoch(const struct upload_pass *pass, const struct record_batch_info *batch)
{
    int32_t expected;

    if (batch->leader_epoch == NO_EPOCH || batch->leader_epoch == pass->epoch)
        return true;
    expected = epoch_cache_at(pass->epochs, batch->base_offset);
    return expected == NO_EPOCH || expected == batch->leader_epoch;
}

/* The CRC covers neither the base offset nor the epoch. Compaction may have left gaps, but in a segment
 * without any, a wrong offset collides with a neighbor. */
static bool continues_upload(const struct upload_pass *pass, const struct record_batch_info *batch)
{
    return batch->base_offset >= pass->next_offset && batch->last_offset >= batch->base_offset &&
           batch->last_offset < pass->upload->object.next_offset && has_expected_epoch(pass, batch);
}

static enum pst_status add_upload_batch(struct upload_pass *pass, const struct record_batch_info *batch,
                                        const uint8_t *bytes)
{
    struct tier_chunk *chunk = chunk_with_room(pass, batch->size_bytes);

    if (chunk == NULL)
        return PST_NOMEM;
    pass->position += batch->size_bytes;
    pass->next_offset = batch->last_offset + 1;
    pass->epoch = batch->leader_epoch;
    pass->upload->object.last_crc = batch->crc;
    chunk->next_offset = pass->next_offset;
    chunk->max_timestamp_ms = max_i64(chunk->max_timestamp_ms, batch->max_timestamp_ms);
    chunk->size_bytes += batch->size_bytes;
    chunk->crc = crc_with_batch(chunk->crc, batch, bytes);
    return PST_OK;
}

static enum pst_status finish_upload_object(struct log_upload *upload)
{
    struct tier_object *object = &upload->object;
    struct stat info;

    object->max_timestamp_ms = NO_TIMESTAMP;
    for (unsigned i = 0; i < upload->tail.chunk_count; i++) {
        const struct tier_chunk *chunk = &upload->tail.chunks[i];

        object->max_timestamp_ms = max_i64(object->max_timestamp_ms, chunk->max_timestamp_ms);
        upload->crc = crc32c_combine(upload->crc, chunk->crc, chunk->size_bytes);
    }
    if (fstat(upload->fd, &info) != 0)
        return PST_IO;
    upload->written_ms = max_i64(info.st_mtim.tv_sec, 0) * 1000;
    if (object->max_timestamp_ms < 0)
        object->max_timestamp_ms = upload->written_ms;
    tier_tail_encode(&upload->tail, &upload->encoded_tail);
    if (upload->encoded_tail.status != PST_OK)
        return upload->encoded_tail.status;
    upload->crc = crc32c(upload->crc, upload->encoded_tail.at, upload->encoded_tail.length);
    object->size_bytes = object->log_bytes + (int64_t)upload->encoded_tail.length;
    return PST_OK;
}

enum pst_status log_upload_verify(struct log_upload *upload, int64_t chunk_bytes)
{
    struct upload_pass pass = {.upload = upload,
                               .epochs = epoch_cache_new(),
                               .epoch = NO_EPOCH,
                               .chunk_bytes = chunk_bytes,
                               .next_offset = upload->object.first_offset};
    struct segment_reader reader;
    struct record_batch_info batch;
    const uint8_t *bytes;
    enum pst_status status = pass.epochs == NULL
                                 ? PST_NOMEM
                                 : epoch_cache_parse(pass.epochs, buf_view(&upload->tail.epochs), NULL);

    segment_reader_init(&reader, UPLOAD_BUFFER_BYTES);
    segment_reader_start(&reader, upload->segment, 0, upload->object.log_bytes);
    while (status == PST_OK) {
        status = segment_reader_next(&reader, &batch, &bytes);
        if (status == PST_OK)
            status = continues_upload(&pass, &batch) ? add_upload_batch(&pass, &batch, bytes) : PST_CORRUPT;
    }
    epoch_cache_free(pass.epochs);
    segment_reader_free(&reader);
    if (status == PST_CORRUPT)
        upload->damaged_offset = min_i64(pass.next_offset, upload->object.next_offset - 1);
    return status == PST_EOF ? finish_upload_object(upload) : status;
}

void log_upload_report_damage(struct log *log, const struct log_upload *upload)
{
    int64_t offset = upload->damaged_offset;

    if (offset >= 0 && log_mark_damage(log, upload->segment, offset, offset))
        LOG_ERROR("log.damaged",
                  "file=%s reading_offset=%" PRId64 " reason=\"no intact batch to upload\"" LOG_DAMAGE_HELP,
                  upload->segment->path, offset);
}
