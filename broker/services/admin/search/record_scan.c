#include "broker/services/admin/search/record_scan.h"

#include "broker/core/metadata/metadata.h"
#include "broker/core/partition/chunk_wait.h"
#include "broker/core/partition/partition_table.h"
#include "broker/core/request/env.h"
#include "broker/core/request/leader_fetch.h"
#include "broker/services/admin/search/readable.h"
#include "broker/services/admin/stats/store_wait.h"
#include "broker/services/http/http_path.h"

bool record_scan_read_isolation(const struct http_query *query, bool *ret_uncommitted)
{
    struct str level = http_query_find(query, "isolation");

    *ret_uncommitted = str_equal_text(level, "read_uncommitted");
    return *ret_uncommitted || level.length == 0 || str_equal_text(level, "read_committed");
}

static enum pst_status load_scan_slice(struct batch_reader *reader, bool was_cold, struct buf *to)
{
    struct record_scan *scan = CONTAINER_OF(reader, struct record_scan, reader);

    return slice_read(&reader->read.fetch.slice, was_cold, &scan->trail, to);
}

void record_scan_begin(struct record_scan *scan, struct partition *partition, int64_t offset,
                       int64_t end_offset)
{
    *scan = (struct record_scan){.partition = partition,
                                 .index = partition == NULL ? -1 : partition->index,
                                 .offset = offset,
                                 .end_offset = end_offset};
    scan->reader = BATCH_READER(.partition = partition, .may_block = true, .load_slice = load_scan_slice);
    scan->reader.end_offset = end_offset;
}

/* Retention may have deleted the records at the scan's offset. Returns whether the offset has moved. */
static bool skip_deleted_records(struct record_scan *scan)
{
    struct readable_range range = readable_range_of(scan->api, scan->user, scan->topic, scan->index);

    if (!range.is_known || range.start <= scan->offset)
        return false;
    scan->offset = range.start;
    return true;
}

bool record_scan_open(struct record_scan *scan, const struct api_env *api, const struct principal *user,
                      struct str topic, int32_t index, enum scan_source source, int64_t offset,
                      int64_t end_offset)
{
    const struct metadata_image *image = metadata_acquire(api->metadata);
    bool exists = metadata_has_partition(image, topic, index);
    struct partition *partition = NULL;

    metadata_release(image);
    if (!exists)
        return false;
    if (partition_table_find(api->partition_table, topic, index, &partition) != PST_OK) {
        partition = NULL;
    } else if (!partition_is_led(partition) &&
               (source == SCAN_LEADER || partition_status(partition) != PST_OK)) {
        partition_unref(partition);
        partition = NULL;
    }
    record_scan_begin(scan, partition, offset, end_offset);
    scan->api = api;
    scan->user = user;
    scan->topic = topic;
    scan->index = index;
    if (partition != NULL)
        skip_deleted_records(scan);
    return true;
}

void record_scan_detach(struct record_scan *scan)
{
    if (scan->api != NULL)
        partition_unref(scan->partition);
    scan->partition = scan->reader.partition = NULL;
}

void record_scan_end(struct record_scan *scan)
{
    record_scan_detach(scan);
    batch_reader_free(&scan->reader);
}

/* A scan of one offset needs only the first batch, which is read whole. */
static uint32_t scan_length_max(const struct record_scan *scan)
{
    return scan->end_offset - scan->offset == 1 ? 1 : SLICE_BYTES;
}

static enum pst_status read_scan_view(struct record_scan *scan, enum partition_view view)
{
    struct leader_fetch fetch = {.user = scan->user,
                                 .topic = scan->topic,
                                 .partition = scan->index,
                                 .length_max = scan_length_max(scan)};
    enum pst_status status;

    scan->reader.view = view;
    scan->reader.offset = scan->offset;
    if (scan->partition == NULL)
        return leader_fetch(scan->api, &fetch, &scan->reader);
    do
        status = batch_reader_open(&scan->reader, fetch.length_max);
    while (status == PST_BUSY && partition_read_lacks_chunk(&scan->reader.read) &&
           store_wait(&scan->store_wait_us));
    return status;
}

static enum pst_status read_scan_slice(struct record_scan *scan)
{
    const struct log_slice *slice = &scan->reader.read.fetch.slice;
    enum pst_status status;

    if (scan->offset >= scan->end_offset)
        return PST_EOF;
    /* only the stable view lists aborted transactions, so it is tried first */
    status = read_scan_view(scan, VIEW_LAST_STABLE);
    if (status == PST_OUT_OF_RANGE && scan->partition == NULL) {
        if (!skip_deleted_records(scan) || scan->offset >= scan->end_offset)
            return PST_EOF;
        status = read_scan_view(scan, VIEW_LAST_STABLE);
    }
    scan->is_unstable = scan->reads_uncommitted && status == PST_OK && slice->length_bytes == 0;
    if (scan->is_unstable)
        status = read_scan_view(scan, VIEW_HIGH_WATERMARK);
    if (status != PST_OK)
        return status;
    scan->read_bytes += slice->length_bytes;
    if (scan->partition == NULL || !scan->trail.was_cached ||
        scan->offset < scan->reader.read.offsets.local_start)
        scan->cold_bytes += slice->length_bytes;
    return PST_OK;
}

static enum batch_state state_of_batch(const struct record_scan *scan)
{
    if (scan->reader.is_aborted)
        return BATCH_ABORTED;
    if (scan->is_unstable && (scan->reader.batch.attributes & RECORD_BATCH_TRANSACTIONAL) != 0)
        return BATCH_PENDING;
    return BATCH_COMMITTED;
}

bool record_scan_has_more(const struct record_scan *scan)
{
    return batch_reader_has_more(&scan->reader);
}

enum pst_status record_scan_next(struct record_scan *scan, struct record_batch_info *ret_info)
{
    struct batch_reader *reader = &scan->reader;
    enum pst_status status = PST_OK;

    do {
        reader->offset = scan->offset;
        if (!batch_reader_has_more(reader))
            status = read_scan_slice(scan);
        if (status == PST_OK)
            status = batch_reader_next(reader);
    } while (status == PST_OK && reader->batch.last_offset < scan->offset && batch_reader_has_more(reader));
    if (status != PST_OK && !reader->is_damaged)
        return status;
    if (reader->batch.last_offset < scan->offset) /* another broker has sent only earlier batches */
        return status == PST_OK ? PST_EOF : status;
    *ret_info = reader->batch;
    scan->offset = reader->batch.last_offset + 1;
    if (reader->is_damaged)
        return PST_OK;
    if ((reader->batch.attributes & RECORD_BATCH_CONTROL) != 0)
        return PST_AGAIN;
    scan->state = state_of_batch(scan);
    return scan->state == BATCH_COMMITTED || scan->reads_uncommitted ? PST_OK : PST_AGAIN;
}

enum pst_status record_scan_open_records(struct record_scan *scan, int64_t offset, struct record_stream *ret)
{
    const uint8_t *bytes;
    enum pst_status status = batch_reader_bytes(&scan->reader, &bytes);

    *ret = (struct record_stream){0};
    if (status != PST_OK)
        return status;
    record_stream_open(ret, &scan->reader.batch, bytes);
    ret->claim = &scan->reader.claim;
    ret->first_offset = offset;
    return PST_OK;
}
