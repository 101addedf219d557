#include "broker/services/admin/rest/api_record.h"

#include "broker/core/options/options.h"
#include "broker/core/partition/chunk_wait.h"
#include "broker/core/request/env.h"
#include "broker/services/admin/rest/api_topics.h"
#include "broker/services/admin/search/readable.h"
#include "broker/services/admin/search/record_json.h"
#include "broker/services/admin/search/record_scan.h"
#include "broker/services/admin/stats/store_wait.h"
#include "broker/services/http/api_read.h"
#include "broker/services/http/context.h"
#include "common/json/json_writer.h"
#include "common/minmax.h"

#include <stdio.h>

#define SHOWN_BYTES    65536u     /* the limit for each key, value and header */
#define DOWNLOAD_BYTES (1u << 20) /* a larger part is sent piece by piece */
#define BUSY_US        (READER_BUSY_MS * INT64_C(1000))

/* A download that is sent piece by piece. While it waits for its client and others need the memory, it
 * pauses: it gives the record back, and later reads it again. */
struct download {
    struct http_call *call;
    uint32_t batch_crc; /* tells whether the record is still the same */
    size_t sent_bytes;
    size_t repeated_bytes; /* that are still to be skipped after a pause */
    bool has_begun;
    bool is_paused;
};

/* The record that a request names. It is valid until the record_fn returns. */
struct found_record {
    struct record_view view;
    struct record_stream *records;
    struct download *download;
};

typedef void (*record_fn)(struct http_call *call, const struct found_record *found);

struct record_request {
    int64_t partition;
    int64_t offset;
    bool reads_uncommitted;
    struct record_display *display; /* NULL for a download */
    record_fn fn;
    struct download download;
};

/* Returns PST_EOF if the batch has no record at this offset. Without a display, a long value is left out. */
static enum pst_status find_in_batch(struct http_call *call, struct record_scan *scan,
                                     const struct record_batch_info *batch, struct record_request *request)
{
    struct record_stream records;
    struct record record;
    enum pst_status status = record_scan_open_records(scan, request->offset, &records);

    record_scan_detach(scan); /* a slow client must not delay the deletion of the topic */
    if (request->display == NULL)
        records.value_max = DOWNLOAD_BYTES;
    if (status == PST_OK)
        status = record_stream_next(&records, &record);
    if (status == PST_OK && record.offset != request->offset)
        status = PST_EOF;
    if (status == PST_OK)
        request->fn(call, &(struct found_record){{.partition = scan->index,
                                                  .batch = batch,
                                                  .record = &record,
                                                  .state = scan->state,
                                                  .bytes_max = SHOWN_BYTES,
                                                  .hidden = !OPTION_NOW(call->options, http_records),
                                                  .display = request->display},
                                                 &records,
                                                 &request->download});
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

static void refuse_unreadable_record(struct http_call *call, enum pst_status status)
{
    if (status == PST_BUSY)
        http_header(call, "Retry-After", "1");
    http_problem(call, 503, NULL, "offset", "the record cannot be read: %s",
                 reason_of_unreadable_record(status));
}

static void refuse_remote_record(struct http_call *call)
{
    http_header(call, "Retry-After", "1");
    http_problem(call, 503, NULL, "offset",
                 "the object store has not supplied the record; try again, or see the broker's health");
}

static void explain_missing_record(struct http_call *call, const struct record_scan *scan, int64_t offset,
                                   enum pst_status status)
{
    struct readable_range offsets =
        readable_range_of(call->admin->api, call->principal, call->values[0], scan->index);
    const char *reason =
        "there is no record at this offset: it is a transaction marker, or compaction removed it";

    if (!offsets.is_known || (status != PST_EOF && status != PST_OUT_OF_RANGE && status != PST_NOT_FOUND)) {
        refuse_unreadable_record(call, status);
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

static bool open_record_scan(struct http_call *call, const struct record_request *request,
                             struct record_scan *ret)
{
    if (!record_scan_open(ret, call->admin->api, call->principal, call->values[0],
                          (int32_t)request->partition, SCAN_NEAREST, request->offset, request->offset + 1))
        return false;
    ret->reads_uncommitted = request->reads_uncommitted;
    return true;
}

static enum pst_status find_in_scan(struct http_call *call, struct record_scan *scan,
                                    struct record_request *request)
{
    struct record_batch_info batch;
    enum pst_status status;

    do
        status = record_scan_next(scan, &batch);
    while (status == PST_AGAIN);
    if (status != PST_OK)
        return status;
    if (request->download.has_begun && batch.crc != request->download.batch_crc)
        return PST_EOF;
    request->download.batch_crc = batch.crc;
    return find_in_batch(call, scan, &batch, request);
}

/* Waits for the client and for the memory, and sends more. If the record is gone, the client gets too few
 * bytes. */
static void resume_download(struct http_call *call, struct record_request *request)
{
    struct download *download = &request->download;
    struct record_scan scan;

    download->is_paused = false;
    if (!http_stream_send(call))
        return;
    do {
        if (!http_stream_wait(call, BUSY_US))
            return;
    } while (memory_budget_is_wanted() || http_quota_work(call) > 0);
    if (!open_record_scan(call, request, &scan))
        return;
    download->repeated_bytes = download->sent_bytes;
    if (find_in_scan(call, &scan, request) == PST_BUSY)
        download->is_paused = true;
    record_scan_end(&scan);
}

/* Calls fn with the record that the path names, or ends the call with an error. */
static void with_record(struct http_call *call, struct record_display *display, record_fn fn)
{
    struct record_request request = {.display = display, .fn = fn, .download.call = call};
    const struct metadata_topic *topic;
    struct record_scan scan;
    enum pst_status status;

    if (!api_require(call, ACL_READ, ACL_TOPIC, call->values[0]) ||
        !api_segment_number(call, 1, INT32_MAX, &request.partition) ||
        !api_segment_number(call, 2, INT64_MAX - 1, &request.offset))
        return;
    if (!record_scan_read_isolation(&call->query, &request.reads_uncommitted)) {
        http_problem(call, 400, NULL, "isolation", ISOLATION_VALUES);
        return;
    }
    topic = api_topic(call);
    if (topic == NULL || !api_require_partition(call, topic, request.partition))
        return;
    if (!open_record_scan(call, &request, &scan)) {
        http_problem(call, 404, "UNKNOWN_TOPIC_OR_PARTITION", NULL, "the partition does not exist");
        return;
    }
    scan.store_wait_us = STORE_WAIT_US;
    status = find_in_scan(call, &scan, &request);
    if ((status == PST_BUSY || status == PST_IO) && partition_read_lacks_chunk(&scan.reader.read))
        refuse_remote_record(call);
    else if (status != PST_OK)
        explain_missing_record(call, &scan, request.offset, status);
    record_scan_end(&scan);
    while (request.download.is_paused)
        resume_download(call, &request);
    if (request.download.has_begun)
        http_stream_end(call);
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
    enum pst_status status;

    if (!decoder_is_ready(&view->display->decoder, view->record))
        return;
    status = record_json_open(view, found->records->claim, &call->response_body);
    if (status != PST_OK) {
        refuse_unreadable_record(call, status);
        return;
    }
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

/* Like begin_download. After a pause it does nothing. */
static bool begin_long_download(struct download *download, struct str bytes, size_t length, const char *name)
{
    struct http_call *call = download->call;
    char text[24];

    if (download->has_begun)
        return true;
    if (!begin_download(call, bytes, name))
        return false;
    snprintf(text, sizeof text, "%zu", length);
    http_header(call, "Content-Length", text);
    http_quota_read(call, (int64_t)length);
    http_stream_begin(call, "application/octet-stream");
    download->has_begun = true;
    return true;
}

/* Returns false if the client has left, or the download has to pause. */
static bool send_download_piece(void *arg, struct str piece)
{
    struct download *download = arg;
    struct http_call *call = download->call;
    size_t repeated = min_size(piece.length, download->repeated_bytes);
    enum pst_status status;

    download->repeated_bytes -= repeated;
    download->sent_bytes += piece.length - repeated;
    buf_append(&call->response_body, piece.at + repeated, piece.length - repeated);
    if (call->response_body.status != PST_OK)
        return false;
    do
        status = http_stream_send_within(call, BUSY_US);
    while (status == PST_TIMEOUT && !memory_budget_is_wanted());
    download->is_paused = status == PST_TIMEOUT;
    return status == PST_OK;
}

static void put_part(struct download *download, struct str bytes, const char *name)
{
    struct http_call *call = download->call;

    if (bytes.length <= DOWNLOAD_BYTES && !download->has_begun) {
        if (!begin_download(call, bytes, name))
            return;
        buf_append_str(&call->response_body, bytes);
        http_respond(call, 200, "application/octet-stream");
        return;
    }
    if (!begin_long_download(download, bytes, bytes.length, name))
        return;
    for (size_t at = 0; at < bytes.length; at += SHOWN_BYTES) {
        if (!send_download_piece(download,
                                 str_of_bytes(bytes.at + at, min_size(bytes.length - at, SHOWN_BYTES))))
            break;
    }
}

static void respond_with_key(struct http_call *call, const struct found_record *found)
{
    (void)call;
    put_part(found->download, found->view.record->key, "key");
}

/* A value that was left out is decompressed a second time, now that the record is known to be intact. */
static void respond_with_value(struct http_call *call, const struct found_record *found)
{
    struct record_stream *records = found->records;
    struct record again;

    if (records->omitted_bytes == 0) {
        put_part(found->download, found->view.record->value, "value");
        return;
    }
    if (!begin_long_download(found->download, found->view.record->value, records->omitted_bytes, "value"))
        return;
    record_stream_restart(records);
    records->on_omitted = send_download_piece;
    records->arg = found->download;
    if (record_stream_next(records, &again) != PST_OK) /* a pause, or the client gets too few bytes */
        buf_reset(&call->response_body);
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
            put_part(found->download, header.value, "header");
            return;
        }
    }
    if (!found->download->has_begun)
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
