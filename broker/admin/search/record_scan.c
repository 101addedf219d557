#include "broker/admin/search/record_scan.h"

#include "broker/admin/search/leader_fetch.h"
#include "broker/admin/search/readable.h"
#include "broker/http/http_path.h"
#include "broker/log/damage.h"
#include "broker/metadata/metadata.h"
#include "broker/partition/registry.h"
#include "broker/request/env.h"

#include <stdlib.h>

#define WARMS_MAX 16 /* attempts in a row; the pages may be evicted again in between */

bool record_scan_read_isolation(const struct http_query *query, bool *ret_uncommitted)
{
    struct str level = http_query_find(query, "isolation");

    *ret_uncommitted = str_equal_text(level, "read_uncommitted");
    return *ret_uncommitted || level.length == 0 || str_equal_text(level, "read_committed");
}

void record_scan_begin(struct record_scan *scan, struct partition *partition, int64_t offset,
                       int64_t end_offset)
{
    *scan = (struct record_scan){.partition = partition,
                                 .index = partition == NULL ? -1 : partition->index,
                                 .offset = offset,
                                 .end_offset = end_offset};
    buf_init(&scan->bytes, SCAN_BATCH_BYTES_MAX);
}

/* Retention may have deleted the records at the scan's offset. Returns whether the offset has moved. */
static bool skip_deleted_records(struct record_scan *scan)
{
    struct readable_range range = readable_range_of(scan->api, scan->topic, scan->index);

    if (!range.is_known || range.start <= scan->offset)
        return false;
    scan->offset = range.start;
    return true;
}

bool record_scan_open(struct record_scan *scan, const struct api_env *api, struct str topic, int32_t index,
                      enum scan_source source, int64_t offset, int64_t end_offset)
{
    const struct metadata_image *image = metadata_acquire(api->metadata);
    bool exists = metadata_has_partition(image, topic, index);
    struct partition *partition = NULL;

    metadata_release(image);
    if (!exists)
        return false;
    if (registry_find(api->registry, topic, index, &partition) != PST_OK) {
        partition = NULL;
    } else if (!partition_is_led(partition) &&
               (source == SCAN_LEADER || partition_status(partition) != PST_OK)) {
        partition_unref(partition);
        partition = NULL;
    }
    record_scan_begin(scan, partition, offset, end_offset);
    scan->api = api;
    scan->topic = topic;
    scan->index = index;
    if (partition != NULL)
        skip_deleted_records(scan);
    return true;
}

void record_scan_end(struct record_scan *scan)
{
    if (scan->api != NULL)
        partition_unref(scan->partition);
    buf_free(&scan->bytes);
    free(scan->aborted);
    scan->aborted = NULL;
}

/* A scan of one offset needs only the first batch, which is read whole. */
static uint32_t scan_length_max(const struct record_scan *scan)
{
    return scan->end_offset - scan->offset == 1 ? 1 : SLICE_BYTES;
}

static enum pst_status read_from_leader(struct record_scan *scan)
{
    struct leader_fetch fetch = {.topic = scan->topic,
                                 .partition = scan->index,
                                 .offset = scan->offset,
                                 .length_max = scan_length_max(scan),
                                 .reads_committed = true};
    enum pst_status status = leader_fetch(scan->api, &fetch, &scan->bytes);

    if (status == PST_OUT_OF_RANGE && skip_deleted_records(scan)) {
        if (scan->offset >= scan->end_offset)
            return PST_EOF;
        fetch.offset = scan->offset;
        status = leader_fetch(scan->api, &fetch, &scan->bytes);
    }
    scan->is_unstable = scan->reads_uncommitted && status == PST_OK && scan->bytes.length == 0;
    if (scan->is_unstable) {
        fetch.reads_committed = false;
        status = leader_fetch(scan->api, &fetch, &scan->bytes);
    }
    scan->aborted = fetch.aborted;
    scan->aborted_count = fetch.aborted_count;
    scan->read_bytes += scan->bytes.length;
    return status == PST_OUT_OF_RANGE || (status == PST_OK && scan->bytes.length == 0) ? PST_EOF : status;
}

static enum pst_status fetch_for_scan(const struct record_scan *scan, enum partition_view view,
                                      struct partition_read *read, int *warms)
{
    for (;;) {
        enum pst_status status;

        *read = (struct partition_read){
            .view = view,
            .fetch = {.offset = scan->offset, .length_max = scan_length_max(scan), .first_whole = true}};
        status = partition_read(scan->partition, read);
        if (status != PST_AGAIN || (*warms)++ == WARMS_MAX)
            return status;
        partition_warm(scan->partition, scan->offset, view);
    }
}

static enum pst_status read_more(struct record_scan *scan)
{
    struct partition_read read;
    enum pst_status status;
    int warms = 0;

    buf_reset_to(&scan->bytes, SLICE_BYTES);
    scan->at = 0;
    free(scan->aborted);
    scan->aborted = NULL;
    scan->aborted_count = 0;
    if (scan->offset >= scan->end_offset)
        return PST_EOF;
    if (scan->partition == NULL)
        return read_from_leader(scan);
    /* only the stable view lists aborted transactions, so it is tried first */
    status = fetch_for_scan(scan, VIEW_LAST_STABLE, &read, &warms);
    scan->is_unstable = scan->reads_uncommitted && status == PST_OK && read.fetch.slice.length_bytes == 0;
    if (scan->is_unstable) {
        free(read.fetch.aborted);
        status = fetch_for_scan(scan, VIEW_HIGH_WATERMARK, &read, &warms);
    }
    if (status != PST_OK)
        return status == PST_AGAIN ? PST_IO : status;
    scan->aborted = read.fetch.aborted;
    scan->aborted_count = read.fetch.aborted_count;
    if (read.fetch.slice.length_bytes == 0)
        return PST_EOF;
    status = slice_read(&read.fetch.slice, warms > 0, &scan->trail, &scan->bytes);
    scan->read_bytes += scan->bytes.length;
    segment_unref(read.fetch.slice.segment);
    return status;
}

/* A marker ends the earliest aborted transaction of its producer. */
static void end_transaction(struct record_scan *scan, const struct record_batch_info *info)
{
    struct log_aborted_txn *ended = NULL;

    for (unsigned i = 0; i < scan->aborted_count; i++) {
        struct log_aborted_txn *txn = &scan->aborted[i];

        if (txn->producer_id == info->producer_id && txn->first_offset <= info->base_offset &&
            (ended == NULL || txn->first_offset < ended->first_offset))
            ended = txn;
    }
    if (ended != NULL)
        ended->producer_id = NO_PRODUCER_ID;
}

static enum batch_state state_of_batch(const struct record_scan *scan, const struct record_batch_info *info)
{
    if ((info->attributes & RECORD_BATCH_TRANSACTIONAL) == 0)
        return BATCH_COMMITTED;
    if (scan->is_unstable)
        return BATCH_PENDING;
    for (unsigned i = 0; i < scan->aborted_count; i++) {
        if (scan->aborted[i].producer_id == info->producer_id &&
            scan->aborted[i].first_offset <= info->base_offset)
            return BATCH_ABORTED;
    }
    return BATCH_COMMITTED;
}

/* Tells the log of the damage. The log serves slices without reading them, so it may not know yet. */
static enum pst_status report_scan_damage(const struct record_scan *scan)
{
    unsigned pin;
    struct log *log = scan->partition == NULL ? NULL : partition_pin_any_log(scan->partition, &pin);

    if (log != NULL) {
        log_report_damage(log, scan->offset, true);
        partition_unpin_log(scan->partition, pin);
    }
    return PST_CORRUPT;
}

enum pst_status record_scan_next(struct record_scan *scan, struct record_batch_info *ret_info,
                                 const uint8_t **ret_bytes)
{
    for (;;) {
        const uint8_t *bytes;
        enum pst_status status = PST_OK;

        if (scan->at == scan->bytes.length)
            status = read_more(scan);
        if (status != PST_OK)
            return status;
        bytes = scan->bytes.at + scan->at;
        status = record_batch_read_header(bytes, scan->bytes.length - scan->at, ret_info);
        if (status != PST_OK || ret_info->size_bytes > scan->bytes.length - scan->at)
            return report_scan_damage(scan);
        scan->at += ret_info->size_bytes;
        if (ret_info->last_offset < scan->offset)
            continue;
        if (ret_info->base_offset >= scan->end_offset)
            return PST_EOF;
        scan->offset = ret_info->last_offset + 1;
        if ((ret_info->attributes & RECORD_BATCH_CONTROL) != 0) {
            end_transaction(scan, ret_info);
            return PST_AGAIN;
        }
        scan->state = state_of_batch(scan, ret_info);
        *ret_bytes = bytes;
        return scan->state == BATCH_COMMITTED || scan->reads_uncommitted ? PST_OK : PST_AGAIN;
    }
}
