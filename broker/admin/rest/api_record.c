#include "broker/admin/rest/api_record.h"

#include "broker/admin/search/readable.h"
#include "broker/admin/search/record_json.h"
#include "broker/admin/search/record_scan.h"
#include "broker/http/api_read.h"
#include "broker/http/context.h"
#include "broker/options/options.h"
#include "broker/request/env.h"
#include "common/text/json_writer.h"

#define SHOWN_BYTES  65536u /* the limit for each key, value and header */
#define INFLATED_MAX (256u << 20)

/* Called with the record, which is valid only until the function returns. */
typedef void (*record_fn)(struct http_call *call, const struct record_view *view);

/* Returns PST_EOF if the batch has no record at this offset. */
static enum pst_status find_in_batch(struct http_call *call, const struct record_scan *scan, int64_t offset,
                                     const struct record_batch_info *batch, const uint8_t *bytes,
                                     struct record_display *display, record_fn fn)
{
    struct record_walker *walker;
    struct record record;
    enum pst_status status = record_walker_open(bytes, batch->size_bytes, INFLATED_MAX, &walker);

    if (status != PST_OK)
        return status;
    do
        status = record_walker_next(walker, &record);
    while (status == PST_OK && record.offset != offset);
    if (status == PST_OK)
        fn(call, &(struct record_view){.partition = scan->index,
                                       .batch = batch,
                                       .record = &record,
                                       .state = scan->state,
                                       .bytes_max = SHOWN_BYTES,
                                       .hidden = !OPTION_NOW(call->options, http_records),
                                       .display = display});
    record_walker_close(walker);
    return status;
}

static void explain_missing_record(struct http_call *call, const struct record_scan *scan, int64_t offset,
                                   enum pst_status status)
{
    struct readable_range offsets = readable_range_of(call->admin->api, call->values[0], scan->index);
    const char *reason =
        "there is no record at this offset: it is a transaction marker, or compaction removed it";

    if (!offsets.is_known || (status != PST_EOF && status != PST_OUT_OF_RANGE && status != PST_NOT_FOUND)) {
        http_problem(call, 503, NULL, "offset", "the record cannot be read: %s",
                     status == PST_CORRUPT ? "its batch is damaged"
                     : status == PST_FULL || status == PST_NOMEM
                         ? "its batch is too large"
                         : "the partition is offline, or its leader does not serve it to this broker");
        return;
    }
    if (offset < offsets.start)
        reason = "the record was deleted: its offset is below the log start offset";
    else if (offset >= offsets.high_watermark)
        reason = "there is no record at this offset yet";
    else if (!scan->reads_uncommitted && offset >= offsets.last_stable)
        reason = "an open transaction holds this record back; isolation=read_uncommitted shows it";
    else if (!scan->reads_uncommitted && scan->state == BATCH_ABORTED)
        reason = "the record's transaction was aborted; isolation=read_uncommitted shows it";
    http_problem(call, 404, NULL, "offset", "%s", reason);
}

/* Calls fn with the record that the path names, or ends the call with an error. */
static void with_record(struct http_call *call, struct record_display *display, record_fn fn)
{
    struct record_batch_info batch;
    struct record_scan scan;
    const uint8_t *bytes;
    int64_t index, offset;
    enum pst_status status;
    bool uncommitted;

    if (!api_require(call, ACL_READ, ACL_TOPIC, call->values[0]) ||
        !api_segment_number(call, 1, INT32_MAX, &index) ||
        !api_segment_number(call, 2, INT64_MAX - 1, &offset))
        return;
    if (!record_scan_read_isolation(&call->query, &uncommitted)) {
        http_problem(call, 400, NULL, "isolation", ISOLATION_VALUES);
        return;
    }
    if (!record_scan_open(&scan, call->admin->api, call->values[0], (int32_t)index, SCAN_NEAREST, offset,
                          offset + 1)) {
        http_problem(call, 404, "UNKNOWN_TOPIC_OR_PARTITION", NULL, "the partition does not exist");
        return;
    }
    scan.reads_uncommitted = uncommitted;
    do
        status = record_scan_next(&scan, &batch, &bytes);
    while (status == PST_AGAIN);
    if (status == PST_OK)
        status = find_in_batch(call, &scan, offset, &batch, bytes, display, fn);
    if (status != PST_OK)
        explain_missing_record(call, &scan, offset, status);
    record_scan_end(&scan);
}

/* Writes the offsets at which to look for the previous and the next record. Compaction and transactions
 * leave gaps, so those offsets may hold none. */
static void put_neighbours(struct http_call *call, const struct record_view *view)
{
    struct readable_range offsets = readable_range_of(call->admin->api, call->values[0], view->partition);
    int64_t offset = view->record->offset;
    bool uncommitted;

    record_scan_read_isolation(&call->query, &uncommitted);
    json_put_known(&call->response_body, "previous", offset > offsets.start ? offset - 1 : -1);
    json_put_known(&call->response_body, "next",
                   offset + 1 < (uncommitted ? offsets.high_watermark : offsets.last_stable) ? offset + 1
                                                                                             : -1);
}

/* Does not end the call if the decoder has to wait for the registry. */
static void respond_with_record(struct http_call *call, const struct record_view *view)
{
    if (!decoder_is_ready(&view->display->decoder, view->record))
        return;
    json_open(&call->response_body, NULL, '{');
    record_json_put(view, &call->response_body);
    put_neighbours(call, view);
    json_close(&call->response_body, '}');
    api_respond(call);
}

void handle_get_record(struct http_call *call)
{
    struct record_display display;

    if (!record_display_read(call, call->values[0], &display))
        return;
    do { /* the wait for the registry holds no partition, so it cannot delay the deletion of a topic */
        decoder_fetch(&display.decoder);
        with_record(call, &display, respond_with_record);
    } while (decoder_is_waiting(&display.decoder));
    record_display_free(&display);
}

/* The headers keep a browser from rendering a record as a page of the console's origin. */
static void put_part(struct http_call *call, struct str bytes, const char *name)
{
    if (!OPTION_NOW(call->options, http_records)) {
        http_problem(call, 403, NULL, NULL, "penstock.http.records=false hides the contents of records");
        return;
    }
    if (str_is_null(bytes)) {
        http_problem(call, 404, NULL, NULL, "the record's %s is null", name);
        return;
    }
    buf_append_str(&call->response_body, bytes);
    http_header(call, "Content-Disposition", "attachment; filename=\"record.bin\"");
    http_header(call, "Content-Security-Policy", "sandbox; default-src 'none'");
    http_respond(call, 200, "application/octet-stream");
}

static void respond_with_key(struct http_call *call, const struct record_view *view)
{
    put_part(call, view->record->key, "key");
}

static void respond_with_value(struct http_call *call, const struct record_view *view)
{
    put_part(call, view->record->value, "value");
}

static void respond_with_header(struct http_call *call, const struct record_view *view)
{
    struct str rest = view->record->raw_headers;
    struct record_header header;
    int64_t index;

    if (!api_segment_number(call, 3, INT32_MAX, &index))
        return;
    while (record_header_next(&rest, &header)) {
        if (index-- == 0) {
            put_part(call, header.value, "header");
            return;
        }
    }
    http_problem(call, 404, NULL, NULL, "the record has no header with this index");
}

void handle_get_record_key(struct http_call *call)
{
    with_record(call, NULL, respond_with_key);
}

void handle_get_record_value(struct http_call *call)
{
    with_record(call, NULL, respond_with_value);
}

void handle_get_record_header(struct http_call *call)
{
    with_record(call, NULL, respond_with_header);
}
