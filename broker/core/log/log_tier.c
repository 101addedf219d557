#include "broker/core/log/log_tier.h"

#include "broker/core/log/files/text_file.h"
#include "broker/core/log/log_internal.h"
#include "broker/core/log/remote_checkpoint.h"
#include "broker/core/log/truncation.h"

struct log_backlog log_backlog(struct log *log, int64_t offset)
{
    struct log_backlog backlog = {.closed_ms = -1};

    pthread_mutex_lock(&log->state_lock);
    for (unsigned i = log_segment_index(log, offset); i + 1 < log->segment_count; i++) {
        backlog.closed_bytes += log->segments[i]->size_bytes;
        if (backlog.closed_ms < 0)
            backlog.closed_ms = log->segments[i + 1]->created_ms;
    }
    backlog.active_offset = log_active(log)->base_offset;
    pthread_mutex_unlock(&log->state_lock);
    return backlog;
}

/* As in Kafka, a segment with a timestamp in the future does not wait. */
bool log_upload_lags(struct log *log, int64_t offset)
{
    struct log_config config = log_config_of(log);
    struct segment *segment;
    int64_t newer_bytes = 0;
    int64_t newest_ms, now_ms;
    unsigned index;

    if (config.copy_lag_ms == 0 || config.copy_lag_bytes == 0 || offset < log->remote.limit_end)
        return false;
    pthread_mutex_lock(&log->state_lock);
    index = log_segment_index(log, offset);
    for (unsigned i = index + 1; i < log->segment_count; i++)
        newer_bytes += log->segments[i]->size_bytes;
    segment = log->segments[index];
    segment_ref(segment);
    pthread_mutex_unlock(&log->state_lock);
    newest_ms = log_largest_timestamp(log, segment);
    segment_unref(segment);
    now_ms = clock_wall_ms(log->env.clock);
    if (config.copy_lag_bytes > 0 && newer_bytes >= config.copy_lag_bytes)
        return false;
    return config.copy_lag_ms < 0 || (newest_ms <= now_ms && newest_ms > now_ms - config.copy_lag_ms);
}

enum pst_status log_roll_below(struct log *log, int64_t offset)
{
    enum pst_status status = log_permit(log, LOG_ROLL);

    if (status != PST_OK)
        return status;
    log_append_prepare(log);
    pthread_mutex_lock(&log->append_lock);
    if (log_active(log)->base_offset < offset && log_active(log)->size_bytes > 0)
        status = log_roll_for_cleanup(log);
    pthread_mutex_unlock(&log->append_lock);
    if (status == PST_IO)
        log_fail(log, "rolling a segment", status);
    return status;
}

/* ---- objects ---- */

int32_t log_epoch_at(struct log *log, int64_t offset)
{
    int32_t epoch;

    pthread_mutex_lock(&log->state_lock);
    epoch = epoch_cache_at(log->epochs, offset);
    pthread_mutex_unlock(&log->state_lock);
    return epoch;
}

/* Such a batch has a new CRC. */
static bool was_batch_compacted(const struct record_batch_info *batch)
{
    return batch->record_count <= batch->last_offset_delta ||
           (batch->attributes & RECORD_BATCH_DELETE_HORIZON) != 0;
}

static bool has_other_last_batch(struct log *log, const struct tier_object *object, int64_t end_offset)
{
    int64_t offset = object->next_offset - 1;
    struct record_batch_info batch;
    struct log_slice slice;
    enum pst_status status;

    log_read_warm(log, offset, end_offset);
    if (log_read(log, offset, end_offset, 0, true, &slice) != PST_OK || slice.length_bytes == 0)
        return false;
    status = segment_read_header(slice.segment, slice.position_bytes,
                                 slice.position_bytes + slice.length_bytes, true, &batch);
    segment_unref(slice.segment);
    return status == PST_OK && batch.base_offset <= offset &&
           (batch.last_offset != offset || (batch.crc != object->last_crc && !was_batch_compacted(&batch)));
}

bool log_object_fits(struct log *log, const struct tier_object *object, bool compares_batch)
{
    struct log_offsets offsets = log_offsets(log);

    if (object->next_offset <= offsets.start || object->next_offset > offsets.high_watermark ||
        log_epoch_at(log, object->next_offset - 1) != object->last_epoch)
        return false;
    return !compares_batch || object->next_offset <= offsets.local_start ||
           !has_other_last_batch(log, object, offsets.high_watermark);
}

bool log_has_compacted_object(struct log *log, const struct tier_object *object)
{
    struct log_offsets offsets = log_offsets(log);
    unsigned index;
    bool is_same;

    if (object->first_offset >= log->cleaned_offset ||
        (object->first_offset < offsets.local_start && offsets.start < offsets.local_start))
        return false;
    pthread_mutex_lock(&log->state_lock);
    index = log_segment_index(log, object->first_offset);
    is_same = log->segments[index]->base_offset == object->first_offset &&
              log->segments[index]->size_bytes == object->log_bytes &&
              log_end_of_segment(log, index) == object->next_offset;
    pthread_mutex_unlock(&log->state_lock);
    return !is_same;
}

struct batch_place {
    int64_t segment_base;
    int64_t position_bytes;
};

/* Finds the first batch from this offset on, or the end of the log. */
static bool find_batch_place(struct log *log, int64_t offset, int64_t end_offset, struct batch_place *ret)
{
    struct log_slice slice;
    bool is_known;

    pthread_mutex_lock(&log->state_lock);
    *ret = (struct batch_place){log->segments[log_segment_index(log, offset)]->base_offset, 0};
    is_known = ret->segment_base == offset;
    if (!is_known && offset == log_offsets(log).end) {
        ret->position_bytes = log_active(log)->size_bytes;
        is_known = true;
    }
    pthread_mutex_unlock(&log->state_lock);
    if (is_known)
        return true;
    log_read_warm(log, offset, end_offset);
    if (log_read(log, offset, end_offset, 0, true, &slice) != PST_OK || slice.length_bytes == 0)
        return false;
    *ret = (struct batch_place){slice.segment->base_offset, slice.position_bytes};
    segment_unref(slice.segment);
    return true;
}

bool log_has_bytes_of_object(struct log *log, const struct tier_object *object)
{
    struct log_offsets offsets = log_offsets(log);
    struct batch_place first, next;
    int64_t bytes;

    if (object->first_offset < offsets.local_start || object->next_offset > offsets.end ||
        !find_batch_place(log, object->first_offset, offsets.end, &first) ||
        !find_batch_place(log, object->next_offset, offsets.end, &next))
        return false;
    bytes = next.position_bytes - first.position_bytes;
    pthread_mutex_lock(&log->state_lock);
    for (unsigned i = log_segment_index(log, first.segment_base);
         i < log->segment_count && log->segments[i]->base_offset < next.segment_base; i++)
        bytes += log->segments[i]->size_bytes;
    pthread_mutex_unlock(&log->state_lock);
    return bytes == object->log_bytes;
}

void log_set_tiered_end(struct log *log, int64_t offset)
{
    atomic_store(&log->remote.tiered_end, offset);
}

int64_t log_tiered_end(const struct log *log)
{
    return atomic_load(&log->remote.tiered_end);
}

void log_set_deletable_end(struct log *log, int64_t offset)
{
    pthread_mutex_lock(&log->state_lock); /* a truncation may have overtaken the caller */
    atomic_store(&log->remote.deletable_end, offset <= log_offsets(log).high_watermark ? offset : -1);
    pthread_mutex_unlock(&log->state_lock);
}

/* ---- beginning after an object ---- */

static void free_log_prefix(struct log_prefix *prefix)
{
    producer_state_free(prefix->producers);
    epoch_cache_free(prefix->epochs);
}

/* The caller frees the prefix whatever the result. */
static enum pst_status decode_log_prefix(const struct tier_tail *tail, int64_t start_offset,
                                         int64_t expiration_ms, int64_t now_ms, struct log_prefix *ret)
{
    enum pst_status status;

    *ret = (struct log_prefix){.start_offset = start_offset,
                               .end_offset = tail->next_offset,
                               .snapshot = buf_view(&tail->snapshot),
                               .producers = producer_state_new(expiration_ms),
                               .epochs = epoch_cache_new()};
    if (ret->producers == NULL || ret->epochs == NULL)
        return PST_NOMEM;
    if (start_offset < 0 || start_offset > tail->next_offset)
        return PST_INVALID;
    status = producer_snapshot_decode(ret->producers, ret->snapshot, now_ms);
    if (status == PST_OK)
        status = epoch_cache_parse(ret->epochs, buf_view(&tail->epochs), NULL);
    epoch_cache_truncate_from_start(ret->epochs, start_offset);
    epoch_cache_truncate_from_end(ret->epochs, tail->next_offset);
    return status;
}

enum pst_status log_prefix_write(const struct log_prefix *prefix, const struct file_ops *files,
                                 const char *dir_path)
{
    enum pst_status status = producer_snapshot_write(files, dir_path, prefix->end_offset, prefix->snapshot);
    struct buf text;

    if (status != PST_OK)
        return status;
    remote_checkpoint_encode(prefix->start_offset, prefix->end_offset, prefix->epochs, &text);
    return text_file_save(files, dir_path, REMOTE_CHECKPOINT_FILE, &text);
}

enum pst_status log_restart_from_tail(struct log *log, int64_t start_offset, const struct tier_tail *tail)
{
    struct log_prefix prefix;
    enum pst_status status =
        decode_log_prefix(tail, start_offset, log_config_of(log).producer_id_expiration_ms,
                          clock_wall_ms(log->env.clock), &prefix);

    if (status == PST_OK)
        status = log_restart_after(log, &prefix);
    free_log_prefix(&prefix);
    return status;
}

enum pst_status log_create_from_tail(const struct file_ops *files, const char *dir_path, int64_t start_offset,
                                     const struct tier_tail *tail)
{
    char path[PATH_BYTES];
    struct log_prefix prefix;
    enum pst_status status = decode_log_prefix(tail, start_offset, INT64_MAX, 0, &prefix);

    if (status == PST_OK)
        status = log_prefix_write(&prefix, files, dir_path);
    if (status == PST_OK)
        status = epoch_cache_save(prefix.epochs, files, dir_path);
    if (status == PST_OK)
        status = file_replace(files, segment_path_to(path, dir_path, tail->next_offset, ".log"), str_of(""));
    free_log_prefix(&prefix);
    return status;
}
