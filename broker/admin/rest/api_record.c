#include "broker/admin/rest/api_record.h"

#include "broker/admin/search/readable.h"
#include "broker/admin/search/record_json.h"
#include "broker/admin/search/record_scan.h"
#include "broker/http/api_read.h"
#include "broker/http/context.h"
#include "broker/options/options.h"
#include "broker/request/env.h"
#include "common/text/json_writer.h"

#include <stdio.h>

#define SHOWN_BYTES    65536u     /* the limit for each key, value and header */
#define DOWNLOAD_BYTES (1u << 20) /* a larger part is sent piece by piece */

/* The record that a request names. It is valid until the record_fn returns. */
struct found_record {
    struct record_view view;
    struct record_stream *records;
};

typedef void (*record_fn)(struct http_call *call, const struct found_record *found);

/* Returns PST_EOF if the batch has no record at this offset. Without a display, a long value is left out. */
static enum pst_status find_in_batch(struct http_call *call, struct record_scan *scan, int64_t offset,
                                     const struct record_batch_info *batch, struct record_display *display,
                                     record_fn fn)
{
    struct record_stream records;
    struct record record;
    enum pst_status status = record_scan_open_records(scan, offset, &records);

    record_scan_detach(scan); /* a slow client must not delay the deletion of the topic */
    if (display == NULL)
        records.value_max = DOWNLOAD_BYTES;
    if (status == PST_OK)
        status = record_stream_next(&records, &record);
    if (status == PST_OK && record.offset != offset)
        status = PST_EOF;
    if (status == PST_OK)
        fn(call, &(struct found_record){{.partition = scan->index,
                                         .batch = batch,
                                         .record = &record,
                                         .state = scan->state,
                                         .bytes_max = SHOWN_BYTES,
                                         .hidden = !OPTION_NOW(call->options, http_records),
                                         .display = display},
                                        &records});
    record_stream_close(&records);
    return status;
}

static const char *reason_of_unreadable_record(enum pst_status status)
{
    switch (status) {
    case PST_CORRUPT:
        return "its batch is damaged";
    case PST_FULL:
        return "it is too large for this broker's memory; download its value, or use a Kafka client";
    case PST_BUSY:
    case PST_NOMEM:
        return "other requests are using the memory; try again shortly";
    default:
        return "the partition is offline, or its leader does not serve it to this broker";
    }
}

static void explain_missing_record(struct http_call *call, const struct record_scan *scan, int64_t offset,
                                   enum pst_status status)
{
    struct readable_range offsets =
        readable_range_of(call->admin->api, call->principal, call->values[0], scan->index);
    const char *reason =
        "there is no record at this offset: it is a transaction marker, or compaction removed it";

    if (!offsets.is_known || (status != PST_EOF && status != PST_OUT_OF_RANGE && status != PST_NOT_FOUND)) {
        if (status == PST_BUSY)
            http_header(call, "Retry-After", "1");
        http_problem(call, 503, NULL, "offset", "the record cannot be read: %s",
                     reason_of_unreadable_record(status));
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
    if (!record_scan_open(&scan, call->admin->api, call->principal, call->values[0], (int32_t)index,
                          SCAN_NEAREST, offset, offset + 1)) {
        http_problem(call, 404, "UNKNOWN_TOPIC_OR_PARTITION", NULL, "the partition does not exist");
        return;
    }
    scan.reads_uncommitted = uncommitted;
    do
        status = record_scan_next(&scan, &batch);
    while (status == PST_AGAIN);
    if (status == PST_OK)
        status = find_in_batch(call, &scan, offset, &batch, display, fn);
    if (status != PST_OK)
        explain_missing_record(call, &scan, offset, status);
    record_scan_end(&scan);
}

/* Writes the offsets at which to look for the previous and the next record. Compaction and transactions
 * leave gaps, so those offsets may hold none. */
static void put_neighbours(struct http_call *call, const struct record_view *view)
{
    struct readable_range offsets =
        readable_range_of(call->admin->api, call->principal, call->values[0], view->partition);
    int64_t offset = view->record->offset;
    bool uncommitted;

    record_scan_read_isolation(&call->query, &uncommitted);
    json_put_known(&call->response_body, "previous", offset > offsets.start ? offset - 1 : -1);
    json_put_known(&call->response_body, "next",
                   offset + 1 < (uncommitted ? offsets.high_watermark : offsets.last_stable) ? offset + 1
                                                                                             : -1);
}

/* Does not end the call if the decoder has to wait for the registry. */
static void respond_with_record(struct http_call *call, const struct found_record *found)
{
    const struct record_view *view = &found->view;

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
    do { /* the wait for the registry holds no records in memory */
        decoder_fetch(&display.decoder);
        with_record(call, &display, respond_with_record);
    } while (decoder_is_waiting(&display.decoder));
    record_display_free(&display);
}

/* Returns false, and ends the call, if the part may not be sent. The headers keep a browser from rendering a
 * record as a page of the console's origin. */
static bool begin_download(struct http_call *call, struct str bytes, const char *name)
{
    if (!OPTION_NOW(call->options, http_records)) {
        http_problem(call, 403, NULL, NULL, "penstock.http.records=false hides the contents of records");
        return false;
    }
    if (str_is_null(bytes)) {
        http_problem(call, 404, NULL, NULL, "the record's %s is null", name);
        return false;
    }
    http_header(call, "Content-Disposition", "attachment; filename=\"record.bin\"");
    http_header(call, "Content-Security-Policy", "sandbox; default-src 'none'");
    return true;
}

static void begin_long_download(struct http_call *call, size_t length)
{
    char text[24];

    snprintf(text, sizeof text, "%zu", length);
    http_header(call, "Content-Length", text);
    http_quota_read(call, (int64_t)length);
    http_stream_begin(call, "application/octet-stream");
}

/* Returns false if the client has left. */
static bool send_download_piece(void *arg, struct str piece)
{
    struct http_call *call = arg;

    buf_append_str(&call->response_body, piece);
    return call->response_body.status == PST_OK && http_stream_send(call);
}

static void put_part(struct http_call *call, struct str bytes, const char *name)
{
    if (!begin_download(call, bytes, name))
        return;
    if (bytes.length <= DOWNLOAD_BYTES) {
        buf_append_str(&call->response_body, bytes);
        http_respond(call, 200, "application/octet-stream");
        return;
    }
    begin_long_download(call, bytes.length);
    for (size_t at = 0; at < bytes.length; at += SHOWN_BYTES) {
        size_t left = bytes.length - at;

        if (!send_download_piece(call, str_of_bytes(bytes.at + at, left < SHOWN_BYTES ? left : SHOWN_BYTES)))
            break;
    }
    http_stream_end(call);
}

static void respond_with_key(struct http_call *call, const struct found_record *found)
{
    put_part(call, found->view.record->key, "key");
}

/* A value that was left out is decompressed a second time, now that the record is known to be intact. */
static void respond_with_value(struct http_call *call, const struct found_record *found)
{
    struct record_stream *records = found->records;
    struct record again;

    if (records->omitted_bytes == 0) {
        put_part(call, found->view.record->value, "value");
        return;
    }
    if (!begin_download(call, found->view.record->value, "value"))
        return;
    begin_long_download(call, records->omitted_bytes);
    record_stream_restart(records);
    records->on_omitted = send_download_piece;
    records->arg = call;
    if (record_stream_next(records, &again) != PST_OK) /* the client has left, or sees too few bytes */
        buf_reset(&call->response_body);
    http_stream_end(call);
}

static void respond_with_header(struct http_call *call, const struct found_record *found)
{
    struct str rest = found->view.record->raw_headers;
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
