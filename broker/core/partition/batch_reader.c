#include "broker/core/partition/batch_reader.h"

#include "broker/core/partition/partition_log.h"
#include "common/crc32c.h"
#include "common/minmax.h"
#include "common/os/thread.h"

#include "msg/fetch.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/uio.h>
#include <unistd.h>

/* One read gets many small batches. After a large batch it gets only the next header. */
#define SMALL_BATCH_BYTES 2048u
#define READ_AHEAD_BYTES  32768u
#define BUFFER_BYTES_KEPT (1u << 20)
#define HEADER_WORK_BYTES 256u /* what a batch adds to a step, besides its records */
#define WARMINGS_MAX      16   /* in a row; the pages may be evicted again in between */

/* ---- damage ---- */

/* The log serves slices without reading them, so it may not know yet. Returns whether a repair can follow. */
static bool report_reader_damage(const struct batch_reader *reader, bool is_certain)
{
    int64_t offset = max_i64(reader->offset, reader->read.fetch.offset);

    return reader->partition != NULL && partition_report_damage(reader->partition, offset, is_certain);
}

static enum pst_status fail_for_damage(const struct batch_reader *reader)
{
    if (reader->read.fetch.is_remote) /* only the cached copy is damaged */
        return PST_IO;
    report_reader_damage(reader, true);
    return PST_CORRUPT;
}

/* ---- the buffer ---- */

static int64_t end_of_reader_slice(const struct batch_reader *reader)
{
    return reader->read.fetch.slice.position_bytes + reader->read.fetch.slice.length_bytes;
}

static void free_reader_buffer(struct batch_reader *reader)
{
    buf_free(&reader->bytes);
    memory_claim_drop(&reader->claim, &reader->claimed_bytes);
}

/* Empties the buffer, and makes room for the bytes from this file position on. */
static enum pst_status reserve_reader_buffer(struct batch_reader *reader, int64_t position, size_t length)
{
    enum pst_status status;

    reader->buffered_at = position;
    buf_reset(&reader->bytes);
    if (length <= reader->bytes.capacity)
        return PST_OK;
    free_reader_buffer(reader);
    status = memory_claim_set(&reader->claim, &reader->claimed_bytes, length);
    if (status == PST_OK && buf_reserve(&reader->bytes, length) == NULL)
        status = PST_NOMEM;
    return status;
}

/* Reads at least `needed` and at most `wanted` bytes into the empty buffer. */
static enum pst_status fill_reader_buffer(struct batch_reader *reader, size_t needed, size_t wanted)
{
    const struct log_slice *slice = &reader->read.fetch.slice;
    bool may_block = reader->may_block || reader->is_warmed || slice->hot;
    struct buf *bytes = &reader->bytes;

    while (bytes->length < needed) {
        struct iovec part = {bytes->at + bytes->length, wanted - bytes->length};
        off_t at = reader->buffered_at + (off_t)bytes->length;
        ssize_t got = may_block ? pread(slice->fd, part.iov_base, part.iov_len, at)
                                : preadv2(slice->fd, &part, 1, at, RWF_NOWAIT);

        if (got > 0)
            bytes->length += (size_t)got;
        else if (got == 0)
            return may_block ? fail_for_damage(reader) : PST_AGAIN;
        else if (errno == EOPNOTSUPP && !may_block)
            may_block = true;
        else if (errno != EINTR)
            return errno == EAGAIN ? PST_AGAIN : PST_IO;
    }
    return PST_OK;
}

/* Gets `needed` bytes at a file position. If they must be read, it reads up to `wanted` bytes. */
static enum pst_status get_reader_bytes(struct batch_reader *reader, int64_t position, size_t needed,
                                        size_t wanted, const uint8_t **ret)
{
    size_t left = (size_t)(end_of_reader_slice(reader) - position);

    if (needed > left)
        return fail_for_damage(reader);
    if (position < reader->buffered_at ||
        position + (int64_t)needed > reader->buffered_at + (int64_t)reader->bytes.length) {
        enum pst_status status;

        wanted = min_size(wanted, left);
        log_fetch_check_up_to(&reader->read.fetch, position + (int64_t)wanted);
        status = reserve_reader_buffer(reader, position, wanted);
        if (status == PST_OK)
            status = fill_reader_buffer(reader, needed, wanted);
        if (status != PST_OK)
            return status;
    }
    *ret = reader->bytes.at + (position - reader->buffered_at);
    return PST_OK;
}

/* ---- slices ---- */

void batch_reader_rewind(struct batch_reader *reader)
{
    record_stream_close(&reader->records);
    reader->has_record = false;
}

static void leave_reader_batch(struct batch_reader *reader)
{
    batch_reader_rewind(reader);
    reader->has_stream = false;
}

void batch_reader_close(struct batch_reader *reader)
{
    leave_reader_batch(reader);
    segment_unref(reader->read.fetch.slice.segment);
    aborted_filter_free(&reader->aborted);
    if (reader->bytes.capacity > BUFFER_BYTES_KEPT)
        free_reader_buffer(reader);
    buf_reset(&reader->bytes);
    reader->read.fetch = (struct log_fetch){.slice.fd = -1};
    reader->batch = (struct record_batch_info){0};
    reader->position = reader->buffered_at = 0;
    reader->is_open = reader->is_damaged = false;
}

void batch_reader_free(struct batch_reader *reader)
{
    batch_reader_close(reader);
    free_reader_buffer(reader);
    if (reader->suspended_in != NULL)
        reader->suspended_in->suspended_readers--;
    reader->suspended_in = NULL;
}

static enum pst_status find_local_slice(struct batch_reader *reader, uint32_t length_max, bool *ret_was_cold)
{
    for (int warmings = 0;; warmings++) {
        enum pst_status status;

        reader->read = (struct partition_read){.view = reader->view,
                                               .shows_expired = reader->shows_expired,
                                               .fetch = {.offset = reader->offset,
                                                         .length_max = length_max,
                                                         .first_whole = true,
                                                         .checks_in_steps = reader->reads_headers}};
        status = partition_read(reader->partition, &reader->read);
        *ret_was_cold = warmings > 0;
        if (status == PST_AGAIN && reader->read.fetch.is_remote)
            return PST_BUSY;
        if (status != PST_AGAIN || !reader->may_block)
            return status;
        if (warmings == WARMINGS_MAX) /* memory or file descriptors are short */
            return PST_NOMEM;
        partition_warm(reader->partition, reader->offset, reader->shows_expired ? VIEW_END : reader->view);
    }
}

static enum pst_status take_aborted_txns(struct aborted_filter *filter, struct log_fetch *fetch)
{
    bool has_room = aborted_filter_reset(filter, fetch->aborted_count);

    for (unsigned i = 0; has_room && i < fetch->aborted_count; i++)
        aborted_filter_add(filter, fetch->aborted[i].producer_id, fetch->aborted[i].first_offset);
    free(fetch->aborted);
    fetch->aborted = NULL;
    return has_room ? PST_OK : PST_NOMEM;
}

static enum pst_status load_local_slice(struct batch_reader *reader, bool was_cold)
{
    size_t length = reader->read.fetch.slice.length_bytes;
    enum pst_status status = reserve_reader_buffer(reader, reader->position, length);

    if (status != PST_OK || length == 0)
        return status;
    if (reader->load_slice != NULL)
        return reader->load_slice(reader, was_cold, &reader->bytes);
    return fill_reader_buffer(reader, length, length);
}

enum pst_status batch_reader_open(struct batch_reader *reader, uint32_t length_max)
{
    enum pst_status status;
    bool was_cold;

    batch_reader_close(reader);
    status = find_local_slice(reader, length_max, &was_cold);
    if (status != PST_OK)
        return status;
    reader->position = reader->buffered_at = reader->read.fetch.slice.position_bytes;
    status = take_aborted_txns(&reader->aborted, &reader->read.fetch);
    if (status == PST_OK && !reader->reads_headers)
        status = load_local_slice(reader, was_cold);
    reader->is_open = status == PST_OK;
    return status;
}

void batch_reader_open_slice(struct batch_reader *reader, const struct log_slice *slice)
{
    batch_reader_close(reader);
    segment_ref(slice->segment);
    reader->read.fetch.slice = *slice;
    reader->read.fetch.end_offset = INT64_MAX;
    reader->position = reader->buffered_at = slice->position_bytes;
    reader->is_open = true;
}

enum pst_status batch_reader_open_fetched(struct batch_reader *reader,
                                          const struct fetch_response_partition_data *data)
{
    const struct wire_records *records = &data->records;
    enum pst_status status;
    size_t whole = 0;
    uint32_t size;

    batch_reader_close(reader);
    /* Kafka's brokers may end with a part of a batch */
    while (whole < records->length &&
           record_batch_size(records->at + whole, records->length - whole, &size) == PST_OK &&
           size <= records->length - whole)
        whole += size;
    if (whole == 0 && records->length > 0)
        return PST_CORRUPT;
    if (!aborted_filter_read(&reader->aborted, data))
        return PST_NOMEM;
    status = reserve_reader_buffer(reader, 0, whole);
    if (status != PST_OK)
        return status;
    if (whole > 0)
        buf_append(&reader->bytes, records->at, whole);
    reader->read.fetch.end_offset = INT64_MAX;
    reader->read.fetch.slice.length_bytes = (uint32_t)whole;
    reader->is_open = true;
    return PST_OK;
}

bool batch_reader_is_in_batch(const struct batch_reader *reader)
{
    return reader->has_stream && reader->offset <= reader->batch.last_offset;
}

bool batch_reader_has_more(const struct batch_reader *reader)
{
    return batch_reader_is_in_batch(reader) ||
           (reader->is_open && reader->position + reader->batch.size_bytes < end_of_reader_slice(reader));
}

/* ---- batches ---- */

static bool is_batch_header_valid(const struct batch_reader *reader, const struct record_batch_info *batch)
{
    return batch->size_bytes <= end_of_reader_slice(reader) - reader->position && batch->base_offset >= 0 &&
           batch->last_offset >= batch->base_offset && batch->last_offset < INT64_MAX &&
           batch->last_offset >= reader->read.fetch.offset;
}

static enum pst_status read_next_batch_header(struct batch_reader *reader)
{
    uint32_t like_bytes =
        reader->batch.size_bytes > 0 ? reader->batch.size_bytes : reader->read.fetch.slice.length_bytes;
    struct record_batch_info batch;
    const uint8_t *header;
    enum pst_status status;

    reader->position += reader->batch.size_bytes;
    reader->batch.size_bytes = 0;
    if (reader->position >= end_of_reader_slice(reader))
        return PST_EOF;
    status = get_reader_bytes(reader, reader->position, RECORD_BATCH_HEADER_BYTES,
                              like_bytes < SMALL_BATCH_BYTES ? READ_AHEAD_BYTES : RECORD_BATCH_HEADER_BYTES,
                              &header);
    if (status != PST_OK)
        return status;
    if (record_batch_read_header(header, RECORD_BATCH_HEADER_BYTES, &batch) != PST_OK ||
        !is_batch_header_valid(reader, &batch))
        return fail_for_damage(reader);
    reader->batch = batch;
    reader->is_checked = false;
    return PST_OK;
}

/* The slice may include a concurrent append, which is not in the view. */
static bool is_batch_beyond_end(const struct batch_reader *reader)
{
    return reader->batch.last_offset >= reader->read.fetch.end_offset ||
           reader->batch.base_offset >= reader->end_offset;
}

enum pst_status batch_reader_next(struct batch_reader *reader)
{
    const struct record_batch_info *batch = &reader->batch;
    const uint8_t *bytes;
    enum pst_status status;

    leave_reader_batch(reader);
    reader->is_damaged = false;
    status = read_next_batch_header(reader);
    if (status != PST_OK)
        return status;
    /* The CRC comes first, so that a damaged last offset does not look like the end of the view. */
    if (!reader->reads_headers && batch->base_offset < reader->end_offset)
        status = batch_reader_bytes(reader, &bytes);
    if (status != PST_OK)
        return status;
    if (is_batch_beyond_end(reader)) {
        reader->is_open = false;
        return PST_EOF;
    }
    reader->is_aborted = aborted_filter_hides(&reader->aborted, batch);
    reader->is_hidden =
        reader->is_aborted || (batch->attributes & RECORD_BATCH_CONTROL) != 0 || batch->record_count == 0;
    work_step_add(reader->step, HEADER_WORK_BYTES);
    return PST_OK;
}

enum pst_status batch_reader_bytes(struct batch_reader *reader, const uint8_t **ret)
{
    uint32_t size = reader->batch.size_bytes;
    enum pst_status status = get_reader_bytes(reader, reader->position, size,
                                              size < READ_AHEAD_BYTES ? READ_AHEAD_BYTES : size, ret);

    if (status != PST_OK || reader->is_checked)
        return status;
    if (!record_batch_crc_matches(*ret, size)) {
        if (reader->read.fetch.is_remote)
            return PST_IO;
        reader->is_damaged = report_reader_damage(reader, true) || !reader->accepts_bad_crc;
        if (reader->is_damaged)
            return PST_CORRUPT;
    }
    reader->is_checked = true;
    return PST_OK;
}

enum pst_status batch_reader_part(struct batch_reader *reader, uint32_t position, uint32_t length,
                                  uint32_t crc, struct str *ret)
{
    const uint8_t *bytes;
    enum pst_status status;

    leave_reader_batch(reader);
    status = get_reader_bytes(reader, reader->position + position, length, length, &bytes);
    if (status != PST_OK)
        return status;
    if (crc32c(0, bytes, length) != crc) {
        report_reader_damage(reader, false);
        return PST_CORRUPT;
    }
    work_step_add(reader->step, length);
    *ret = str_of_bytes(bytes, length);
    return PST_OK;
}

/* ---- records ---- */

static enum pst_status open_reader_records(struct batch_reader *reader)
{
    const uint8_t *bytes;
    enum pst_status status = batch_reader_bytes(reader, &bytes);

    if (status != PST_OK)
        return status;
    record_stream_open(&reader->records, &reader->batch, bytes);
    reader->records.claim = &reader->claim;
    reader->has_stream = true;
    return PST_OK;
}

static void pass_reader_batch(struct batch_reader *reader)
{
    leave_reader_batch(reader);
    if (reader->offset <= reader->batch.last_offset)
        reader->offset = reader->batch.last_offset + 1;
}

enum pst_status batch_reader_record(struct batch_reader *reader)
{
    enum pst_status status = PST_EOF;

    if (reader->has_record && reader->record.offset >= reader->offset)
        return PST_OK;
    if (reader->offset <= reader->batch.last_offset)
        status = reader->records.claim == NULL ? open_reader_records(reader) : PST_OK;
    if (status == PST_OK) {
        reader->records.first_offset = reader->offset;
        reader->records.value_max = reader->value_max;
        reader->records.step = reader->step;
        status = record_stream_next(&reader->records, &reader->record);
    }
    if (status == PST_OK && reader->record.offset > reader->batch.last_offset)
        status = PST_CORRUPT;
    reader->has_record = status == PST_OK;
    if (status == PST_EOF)
        pass_reader_batch(reader);
    return status;
}

enum pst_status batch_reader_committed_record(struct batch_reader *reader)
{
    enum pst_status status = reader->has_stream ? batch_reader_record(reader) : PST_EOF;

    while (status == PST_EOF) {
        if (work_step_is_over(reader->step))
            return PST_TIMEOUT;
        status = batch_reader_next(reader);
        if (status != PST_OK)
            return status;
        if (reader->is_hidden)
            pass_reader_batch(reader);
        status = batch_reader_record(reader);
    }
    return status;
}

/* ---- on a shared thread ---- */

static bool has_room_to_suspend(const struct batch_reader *reader, const struct work_account *account)
{
    return account->suspended_readers < READERS_PER_USER_MAX && memory_claim_may_stay(&reader->claim);
}

/* Returns true if a new reader would spend much of its step on getting back to this place. */
static bool is_deep_in_batch(const struct batch_reader *reader)
{
    return batch_reader_is_in_batch(reader) &&
           reader->batch.size_bytes + reader->records.inflated_bytes > WORK_STEP_BYTES_MIN / 2;
}

bool batch_reader_suspend(struct batch_reader *reader, struct work_account *account)
{
    reader->step = NULL;
    if (!batch_reader_has_more(reader) ||
        (reader->suspended_in == NULL && !has_room_to_suspend(reader, account))) {
        if (reader->is_open)
            reader->needs_suspension = is_deep_in_batch(reader);
        batch_reader_free(reader);
        return false;
    }
    if (reader->suspended_in == NULL) {
        reader->suspended_in = account;
        account->suspended_readers++;
    }
    reader->needs_suspension = false;
    return true;
}

bool batch_reader_must_wait(const struct batch_reader *reader, const struct work_account *account)
{
    return reader->needs_suspension && !has_room_to_suspend(reader, account);
}

static void run_batch_warming(struct worker_job *job)
{
    struct batch_warming *warming = CONTAINER_OF(job, struct batch_warming, job);
    struct partition *partition = warming->partition;
    bool searches = partition_warming_searches(partition, warming->view);
    int64_t began_us = searches ? thread_cpu_us() : 0;

    partition_warm(partition, warming->offset, warming->view);
    if (searches)
        warming->search_us += thread_cpu_us() - began_us;
    warming->done(warming);
    partition_unref(partition);
}

void batch_reader_warm(const struct batch_reader *reader, struct workers *workers,
                       struct batch_warming *warming)
{
    *warming = (struct batch_warming){.done = warming->done,
                                      .user = warming->user,
                                      .search_us = warming->search_us,
                                      .partition = partition_ref(reader->partition),
                                      .view = reader->shows_expired ? VIEW_END : reader->view,
                                      .offset = reader->offset,
                                      .job.run = run_batch_warming};
    /* The owner of a reader that shows expired records may search in `done`. */
    if (partition_warming_searches(warming->partition, reader->view))
        warming->job.ordering_key = (uintptr_t)warming->user;
    workers_submit(workers, &warming->job);
}
