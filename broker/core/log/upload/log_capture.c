#include "broker/core/log/upload/log_capture.h"

#include "broker/core/log/log_internal.h"
#include "common/minmax.h"

#include <stdlib.h>

uint64_t log_begin_cut(void)
{
    return ++log_cuts;
}

int64_t log_end_at_cut(struct log *log, uint64_t cut)
{
    int64_t end;

    if (cut == LOG_NO_CUT)
        return log_offsets(log).high_watermark;
    pthread_mutex_lock(&log->state_lock);
    end = log->cut == cut ? log->cut_end : log->end_offset;
    pthread_mutex_unlock(&log->state_lock);
    return end;
}

/* Takes the snapshot with which recovery would begin. The caller holds files_lock. */
static enum pst_status capture_producers(struct log *log, struct log_capture *capture)
{
    struct producer_state *state = producer_state_new(log_config_of(log).producer_id_expiration_ms);
    int64_t first_base, last_base;
    enum pst_status status;

    if (state == NULL)
        return PST_NOMEM;
    pthread_mutex_lock(&log->state_lock);
    first_base = log->segments[0]->base_offset;
    last_base = log->segments[log_segment_index(log, capture->offsets.high_watermark)]->base_offset;
    pthread_mutex_unlock(&log->state_lock);
    status = producer_snapshot_load(state, log->env.files, log->path, first_base, last_base,
                                    clock_wall_ms(log->env.clock), &capture->producers_offset);
    if (status == PST_OK && capture->producers_offset >= 0)
        status = producer_snapshot_encode(state, &capture->producers);
    producer_state_free(state);
    return status;
}

/* The caller holds files_lock and state_lock. */
static enum pst_status capture_segments(struct log *log, int64_t from_offset, struct log_capture *capture)
{
    int64_t end_offset = capture->offsets.high_watermark;
    int64_t wanted = max_i64(from_offset, capture->offsets.local_start);
    unsigned first = log_segment_index(log, min_i64(wanted, capture->producers_offset));
    unsigned last = log_segment_index(log, end_offset);

    capture->segments = calloc(last - first + 1, sizeof *capture->segments);
    if (capture->segments == NULL)
        return PST_NOMEM;
    for (unsigned i = first; i <= last; i++) {
        struct segment *segment = log->segments[i];

        segment_ref(segment);
        capture->segments[capture->count++] =
            (struct captured_segment){.segment = segment,
                                      .base_offset = segment->base_offset,
                                      .end_offset = min_i64(log_end_of_segment(log, i), end_offset),
                                      .size_bytes = segment->size_bytes,
                                      .is_incomplete = segment->incomplete};
    }
    capture->last_epoch = epoch_cache_at(log->epochs, end_offset - 1);
    epoch_cache_encode(log->epochs, &capture->epochs);
    return capture->epochs.status;
}

/* files_lock keeps compaction from removing a record whose successor is above the captured high watermark. */
static enum pst_status capture_locked(struct log *log, int64_t from_offset, uint64_t cut,
                                      struct log_capture *capture)
{
    enum pst_status status;

    capture->has_cleaned_file = log->has_cleaned_file;
    capture->first_dirty = log->first_dirty;
    capture->cleaned_offset = max_i64(log->cleaned_offset, capture->first_dirty);
    capture->offsets = log_offsets(log);
    capture->offsets.high_watermark = log_end_at_cut(log, cut);
    if (cut != LOG_NO_CUT && log->cleaning_end > capture->offsets.high_watermark)
        return PST_AGAIN;
    if (max_i64(capture->cleaned_offset, capture->offsets.local_start) > capture->offsets.high_watermark)
        return PST_AGAIN;
    status = capture_producers(log, capture);
    if (status != PST_OK)
        return status;
    pthread_mutex_lock(&log->state_lock);
    status = capture_segments(log, from_offset, capture);
    pthread_mutex_unlock(&log->state_lock);
    return status;
}

enum pst_status log_capture(struct log *log, int64_t from_offset, uint64_t cut, struct log_capture *ret)
{
    enum pst_status status;

    *ret = (struct log_capture){.env = log->env};
    buf_init(&ret->producers, PRODUCER_SNAPSHOT_BYTES_MAX);
    pthread_mutex_lock(&log->files_lock);
    status = capture_locked(log, from_offset, cut, ret);
    pthread_mutex_unlock(&log->files_lock);
    return status;
}

enum pst_status log_capture_folder(const struct log_env *env, const struct log_opening *opening,
                                   int64_t from_offset, struct log_capture *ret)
{
    static const struct log_config config = {.segment_bytes = INT32_MAX,
                                             .segment_ms = INT64_MAX,
                                             .segment_index_bytes = 10 << 20,
                                             .index_interval_bytes = 4096,
                                             .flush_messages = INT64_MAX,
                                             .flush_ms = INT64_MAX,
                                             .producer_id_expiration_ms = INT64_MAX / 2,
                                             .uploads = true};
    struct log_env alone = *env;
    enum pst_status status;
    struct log *log;
    char *text;

    *ret = (struct log_capture){0};
    alone.replicated = alone.map_appends = false;
    status = log_open(&alone, NULL, opening, &config, &log, &text);
    free(text);
    if (status != PST_OK)
        return status;
    status = log_capture(log, from_offset, LOG_NO_CUT, ret);
    (void)!log_close(log); /* the capture needs nothing of what this writes */
    return status;
}

enum pst_status log_await_disk(struct log *log, int64_t offset)
{
    pthread_mutex_lock(&log->files_lock);
    pthread_mutex_unlock(&log->files_lock);
    pthread_mutex_lock(&log->append_lock);
    pthread_mutex_unlock(&log->append_lock);
    return log_offsets(log).recovery_point >= offset ? PST_OK : log_flush(log);
}

enum pst_status log_capture_open(const struct log_capture *capture, unsigned index)
{
    enum pst_status status;

    if (capture->segments[index].is_incomplete)
        return PST_CORRUPT;
    if (capture->env.make_room != NULL)
        capture->env.make_room(capture->env.arg);
    status = segment_ready(capture->segments[index].segment);
    return status == PST_NOT_FOUND ? PST_CORRUPT : status;
}

void log_capture_release(struct log_capture *capture, unsigned index)
{
    segment_unref(capture->segments[index].segment);
    capture->segments[index].segment = NULL;
}

void log_capture_free(struct log_capture *capture)
{
    for (unsigned i = 0; i < capture->count; i++)
        log_capture_release(capture, i);
    free(capture->segments);
    buf_free(&capture->epochs);
    buf_free(&capture->producers);
    *capture = (struct log_capture){0};
}
