#include "broker/services/admin/search/search.h"

#include "broker/core/metadata/metadata.h"
#include "broker/core/options/options.h"
#include "broker/core/request/env.h"
#include "broker/services/admin/search/bookmarks.h"
#include "broker/services/admin/search/record_json.h"
#include "broker/services/http/api_read.h"
#include "broker/services/http/context.h"
#include "common/json/json_writer.h"
#include "common/os/thread.h"

#include <inttypes.h>
#include <stdio.h>

#define PROGRESS_US        1000000
#define PAUSE_US           200000 /* between two polls for new records */
#define RESUME_BYTES_MAX   2048u  /* must fit into a request's headers after URL escaping */
/* Decoding can make a piece slow, or its results large. It then ends early, and the limits are checked. */
#define PIECE_US           500000
#define PIECE_RESULT_BYTES (8u << 20)
#define KEPT_BUFFER_BYTES  (256u << 10)
#define RECORD_CPU_US      1000000 /* for all tests of the filter on one record */
#define RECORD_COST_BYTES  256u    /* for time_check_add */
#define LOGIN_CHECK_US     1000000

static _Atomic uint64_t all_read_bytes;

uint64_t search_read_bytes(void)
{
    return all_read_bytes;
}

static int64_t search_time_us(const struct search *search)
{
    return clock_monotonic_us(search->call->admin->api->clock);
}

int64_t search_age_us(const struct search *search)
{
    return search_time_us(search) - search->began_us;
}

bool search_wants_partition(const struct search *search, int32_t partition)
{
    char text[16];

    snprintf(text, sizeof text, "%d", (int)partition);
    return search->wanted.length == 0 || str_list_has(search->wanted, str_of(text));
}

/* ---- results ---- */

enum pst_status search_write_line(struct search *search, const struct search_source *source,
                                  const struct record_batch_info *batch, const struct record *record)
{
    struct buf *to = &search->display.text;
    const struct record_view view = {.partition = source->partition,
                                     .batch = batch,
                                     .record = record,
                                     .state = source->state,
                                     .bytes_max = search->bytes_max,
                                     .hidden = !OPTION_NOW(search->call->options, http_records),
                                     .display = &search->display};

    buf_reset(to);
    if (search->export != EXPORT_NONE) {
        record_export_put(search->export, &view, to);
    } else {
        json_open(to, NULL, '{');
        json_open(to, "record", '{');
        record_json_put(&view, to);
        buf_append_text(to, "}}\n");
    }
    return record_display_check(&search->display);
}

bool search_may_hold(struct search *search, size_t more_bytes)
{
    return http_hold_bytes(search->call,
                           search->call->response_body.length + search->round_bytes + more_bytes);
}

static enum pst_status send_found(struct search *search, struct search_source *source,
                                  const struct record_batch_info *batch, const struct record *record)
{
    enum pst_status status = search_write_line(search, source, batch, record);

    if (status != PST_OK)
        return status;
    if (!search_may_hold(search, search->display.text.length))
        return PST_BUSY;
    buf_append_str(&search->call->response_body, buf_view(&search->display.text));
    return ++search->found < search->limit ? PST_OK : PST_EOF;
}

/* ---- progress ---- */

static double share_done(const struct search *search)
{
    double left = 0;
    double total = 0;

    for (int32_t i = 0; i < search->source_count; i++) {
        left += (double)(search->sources[i].high - search->sources[i].low);
        total += (double)search->sources[i].total;
    }
    return total <= 0 ? 1 : 1 - left / total;
}

static void put_progress(const struct search *search)
{
    struct buf *to = &search->call->response_body;

    json_open(to, NULL, '{');
    json_open(to, "progress", '{');
    json_put_number(to, "read_bytes", (int64_t)search->read_bytes);
    json_put_real(to, "share", share_done(search));
    json_put_number(to, "found", search->found);
    buf_append_text(to, "}}\n");
}

/* Returns the `from` parameter that resumes this search. Returns a null string if the search cannot be
 * resumed, if nothing is left, or if out of memory. */
static struct str resume_text(const struct search *search, struct buf *text)
{
    const char *separator = search->newest ? "newest:" : "at:";
    char id_text[UUID_TEXT_LENGTH + 1];
    struct uuid id;

    if (search->denied || search->deleted)
        return str_null();
    for (int32_t i = 0; i < search->source_count; i++) {
        const struct search_source *source = &search->sources[i];

        if (source->high <= source->low && !search->follow)
            continue;
        buf_printf(text, "%s%" PRId32 "=%" PRId64, separator, source->partition,
                   search->newest ? source->high : source->low);
        separator = ",";
    }
    if (search->follow && text->length > 0) /* partitions from this number on will be new */
        buf_printf(text, ",%" PRId32 "-", search->partition_count);
    if (text->length == 0 || text->status != PST_OK)
        return str_null();
    if (text->length <= RESUME_BYTES_MAX)
        return buf_view(text);
    if (!bookmarks_add(search->call->admin->bookmarks, search->call->principal->name, search->topic,
                       buf_view(text), &id))
        return str_null();
    uuid_format(&id, id_text);
    text->length = 0;
    buf_printf(text, "kept:%s", id_text);
    return buf_view(text);
}

static void put_end(const struct search *search)
{
    struct buf *to = &search->call->response_body;
    struct buf resume;

    buf_init(&resume, BOOKMARK_BYTES_MAX);
    json_open(to, NULL, '{');
    json_open(to, "end", '{');
    json_put_text(to, "reason", str_of(search->reason));
    json_put_text(to, "resume", resume_text(search, &resume));
    json_put_number(to, "read_bytes", (int64_t)search->read_bytes);
    json_put_number(to, "found", search->found);
    json_put_number(to, "partitions_left_out", search->left_out);
    json_put_number(to, "records_not_searched", search->filter.undecided);
    json_put_text(to, "absent_field", record_where_absent_field(search->filter.where));
    json_put_text(to, "unlike_field", record_where_unlike_field(search->filter.where));
    json_put_number(to, "held_back_by_transactions", search->held_back);
    json_put_bool(to, "is_in_order", !search->broke_order);
    buf_append_text(to, "}}\n");
    buf_free(&resume);
}

/* A file has no place for the counts of put_end, so it ends with a line only if it lacks something. */
static void put_export_end(const struct search *search)
{
    struct buf text, resume;
    struct str from;

    buf_init(&text, 2 * RESUME_BYTES_MAX);
    buf_init(&resume, BOOKMARK_BYTES_MAX);
    from = resume_text(search, &resume);
    if (!str_is_null(from))
        buf_printf(&text, "; the export stopped early (%s), and from=%.*s continues it", search->reason,
                   STR_FORMAT(from));
    else if (search->denied || search->deleted || share_done(search) < 1)
        buf_printf(&text, "; the export stopped early (%s)", search->reason);
    if (search->left_out > 0)
        buf_printf(&text, "; partitions that could not be read: %" PRId32, search->left_out);
    if (search->filter.undecided > 0)
        buf_printf(&text, "; records that the filter could not test: %" PRId64, search->filter.undecided);
    if (search->held_back > 0)
        buf_printf(&text, "; offsets that open transactions hold back: %" PRId64, search->held_back);
    if (text.length > 0)
        record_export_incomplete(search->export, str_of_bytes(text.at + 2, text.length - 2),
                                 &search->call->response_body);
    buf_free(&text);
    buf_free(&resume);
}

/* Called after records are read and before they are sent, so that a user gets no record that was written
 * after the permission was revoked. A filter also needs penstock.http.records, because its matches reveal
 * contents. */
static void check_access(struct search *search)
{
    struct http_call *call = search->call;
    int64_t now_us = search_time_us(search);

    if (!search->denied && !api_may(call, ACL_READ, ACL_TOPIC, search->topic)) {
        api_audit_refusal(call, ACL_READ, ACL_TOPIC, search->topic);
        search->denied = true;
    }
    if ((!record_filter_is_empty(&search->filter) || search->export != EXPORT_NONE) &&
        !OPTION_NOW(call->options, http_records))
        search->denied = true;
    if (!search->denied && now_us - search->login_checked_us >= LOGIN_CHECK_US) {
        search->login_checked_us = now_us;
        search->denied = !http_login_is_still_valid(call);
    }
    if (search->denied) {
        search->reason = "denied";
        call->response_body.length = 0;
    }
}

/* Partitions that were added to a followed topic are read from their beginning. */
static void add_new_partitions(struct search *search, int32_t count)
{
    struct search_source *sources = arena_array(search->call->arena, (size_t)count, sizeof *sources);

    if (sources == NULL) {
        search->reason = "out of memory";
        return;
    }
    memcpy(sources, search->sources, (size_t)search->source_count * sizeof *sources);
    search->sources = sources;
    for (; search->partition_count < count; search->partition_count++) {
        if (search_wants_partition(search, search->partition_count))
            sources[search->source_count++] = (struct search_source){.partition = search->partition_count};
    }
}

/* Returns the topic's partition count. Returns 0, and ends the search, if the topic was deleted. A new
 * topic with the same name counts as a different topic. */
static int32_t recheck_topic(struct search *search)
{
    const struct metadata_image *image = metadata_acquire(search->call->admin->api->metadata);
    const struct metadata_topic *topic = metadata_topic_find(image, search->topic);
    int32_t count = topic != NULL && uuid_equal(&topic->id, &search->topic_id) ? topic->partition_count : 0;

    metadata_release(image);
    if (count == 0 && !search->denied) {
        search->deleted = true;
        search->reason = "deleted";
    }
    return count;
}

bool search_continues(struct search *search)
{
    int64_t now = search_time_us(search);

    check_access(search);
    if (search->reason == NULL && search->found >= search->limit)
        search->reason = search->limit >= SEARCH_FOUND_MAX ? "hits" : "limit";
    else if (search->reason == NULL && search->read_bytes >= SEARCH_BYTES_MAX)
        search->reason = "bytes";
    else if (search->reason == NULL && now - search->began_us >= SEARCH_SECONDS * INT64_C(1000000))
        search->reason = "time";
    if (search->reason != NULL)
        return false;
    if (now - search->progress_us >= PROGRESS_US && search->export == EXPORT_NONE) {
        put_progress(search);
        search->progress_us = now;
    }
    if (!http_stream_send(search->call))
        search->reason = "stopped";
    search_may_hold(search, 0); /* gives back what was sent */
    return search->reason == NULL;
}

/* ---- reading ---- */

/* Ends the step once its time is over, also in the middle of a record: charges the quota, and lets other
 * users take their turns. Returns false if the test of this record has to be given up. */
static bool end_step_if_due(struct time_check *check)
{
    struct search *search = CONTAINER_OF(check, struct search, check);
    int64_t now_us = clock_monotonic_us(&real_clock);

    if (now_us - search->turn.began_us < SEARCH_STEP_US)
        return true;
    if (search->piece_until_us == 0) /* not earlier, so that unpacking a batch does not count */
        search->piece_until_us = now_us + PIECE_US;
    if (http_quota_work(search->call) > 0 || now_us >= search->piece_until_us)
        search->ends_piece = true;
    search_turn_end(&search->turn);
    search_turn_begin(&search->turn);
    if (!http_stream_wait(search->call, 0))
        search->reason = "stopped";
    if (search->record_cpu_us == 0)
        search->record_cpu_us = thread_cpu_us();
    return search->reason == NULL && thread_cpu_us() - search->record_cpu_us < RECORD_CPU_US;
}

static void claim_buffers(struct search *search, struct memory_claim *claim)
{
    record_display_begin(&search->display, claim);
    record_filter_set_account(&search->filter, &search->display.memory.account);
}

static void free_buffers(struct search *search)
{
    record_filter_set_account(&search->filter, NULL);
    record_display_end(&search->display);
}

static void note_unread(struct search *search, struct search_source *source)
{
    if (!source->failed)
        search->left_out++;
    source->failed = true;
}

/* Returns false if the piece has to end; *offset is then the first record that is not done. */
static bool search_record(struct search *search, struct search_source *source,
                          const struct record_batch_info *batch, const struct record *record, search_fn fn,
                          int64_t *offset)
{
    int64_t undecided = search->filter.undecided;
    enum pst_status status;
    bool matches = false;

    search->record_cpu_us = 0;
    search->check.is_over = false;
    if (time_check_add(&search->check, RECORD_COST_BYTES + record->key.length + record->value.length))
        matches = record_filter_matches(&search->filter, record);
    if (search->round != NULL && (record->offset >= source->tested_to) == search->newest)
        search->filter.undecided = undecided; /* an earlier round has counted it */
    status = record_display_check(&search->display);
    if (status == PST_OK && matches && search->reason == NULL)
        status = fn(search, source, batch, record);
    if (search->display.memory.bytes > KEPT_BUFFER_BYTES) { /* the next record may need the memory */
        free_buffers(search);
        claim_buffers(search, search->display.memory.claim);
    }
    search->lacks_memory = status == PST_BUSY;
    if (search->reason != NULL || search->lacks_memory) { /* the record will be tested again */
        search->filter.undecided = undecided;
        *offset = record->offset;
        return false;
    }
    if (status != PST_OK && status != PST_EOF)
        note_unread(search, source);
    if (status != PST_EOF && !search->ends_piece && search->call->response_body.length < PIECE_RESULT_BYTES)
        return true;
    *offset = record->offset + 1;
    return false;
}

/* Lets other users take their turns during a long decompression. The way to the place where the last piece
 * has ended does not count for this piece, or it would hardly get further. Returns PST_CLOSED if the client
 * has left. */
static enum pst_status next_searched_record(struct search *search, struct record_stream *records,
                                            bool is_resuming, struct record *ret)
{
    enum pst_status status;

    while ((status = record_stream_next(records, ret)) == PST_TIMEOUT) {
        search->record_cpu_us = 0;
        if (!end_step_if_due(&search->check))
            return PST_CLOSED;
        *records->step = work_step_begin(&real_clock);
        if (is_resuming) {
            search->piece_until_us = 0;
            search->ends_piece = false;
        }
    }
    return status;
}

/* Returns false if the piece has to end in this batch; *offset is then the first record that is not done. */
static bool read_batch(struct search *search, struct search_source *source, int64_t *offset, int64_t end,
                       struct record_scan *scan, search_fn fn)
{
    const struct record_batch_info *info = &scan->reader.batch;
    struct record_stream records;
    struct record record;
    enum pst_status status = record_scan_open_records(scan, *offset, &records);
    struct work_step step = work_step_begin(&real_clock);
    bool is_resuming = *offset > info->base_offset;
    int64_t next = *offset;
    bool goes_on = true;

    search->filter.partition = source->partition;
    if ((info->attributes & RECORD_BATCH_CODEC_MASK) != COMPRESS_NONE)
        records.step = &step;
    while (goes_on && status == PST_OK &&
           (status = next_searched_record(search, &records, is_resuming, &record)) == PST_OK) {
        next = record.offset + 1;
        is_resuming = false;
        if (record.offset < *offset || record.offset >= end)
            continue;
        search_note_time(search, source, record.timestamp_ms);
        if (record.timestamp_ms > search->until_ms)
            continue;
        if (!decoder_is_ready(&search->display.decoder, &record)) {
            goes_on = false;
            *offset = record.offset;
            break;
        }
        goes_on = search_record(search, source, info, &record, fn, offset);
    }
    record_stream_close(&records);
    if (status == PST_BUSY || status == PST_CLOSED) {
        search->lacks_memory = status == PST_BUSY;
        *offset = next;
        return false;
    }
    if (status != PST_OK && status != PST_EOF)
        note_unread(search, source);
    return goes_on;
}

/* Returns false if the search ended while it waited. */
static bool wait_for_quota(struct search *search)
{
    if (search->lacks_memory)
        (void)http_stream_wait(search->call, READER_BUSY_MS * 1000);
    search->lacks_memory = false;
    while (search->throttled && search_continues(search)) {
        int64_t wait_us = http_quota_read(search->call, 0) * 1000;

        search->throttled = wait_us > 0;
        (void)http_stream_wait(search->call, wait_us > PAUSE_US ? PAUSE_US : wait_us);
    }
    return search->reason == NULL;
}

/* Charges searched and skipped batches to the quota, because a consumer would have fetched both. */
static bool read_piece(struct search *search, struct search_source *source, int64_t *offset, int64_t end,
                       search_fn fn)
{
    int64_t burst_bytes = http_quota_read_burst(search->call);
    int64_t searched_bytes = 0;
    struct record_batch_info info;
    struct record_scan scan;
    enum pst_status status;
    bool goes_on = true;

    /* opened for each piece, because the leader may change, and a pause must hold no memory */
    if (!record_scan_open(&scan, search->call->admin->api, search->call->principal, search->topic,
                          source->partition, SCAN_NEAREST, *offset, end))
        return false;
    scan.trail = source->trail;
    scan.reads_uncommitted = search->reads_uncommitted;
    claim_buffers(search, &scan.reader.claim);
    do {
        status = record_scan_next(&scan, &info);
        source->state = scan.state;
        if (status == PST_OK)
            goes_on = read_batch(search, source, offset, end, &scan, fn);
        else if (status == PST_AGAIN)
            status = PST_OK;
        if (status == PST_OK)
            searched_bytes += info.size_bytes;
        if (goes_on)
            *offset = scan.offset;
    } while (status == PST_OK && goes_on && record_scan_has_more(&scan) && searched_bytes <= burst_bytes);
    search->read_bytes += scan.read_bytes;
    search->cold_bytes += scan.cold_bytes;
    all_read_bytes += scan.read_bytes;
    search->throttled = searched_bytes > 0 && http_quota_read(search->call, searched_bytes) > 0;
    source->trail = scan.trail;
    free_buffers(search);
    record_scan_end(&scan);
    if (status == PST_BUSY)
        search->lacks_memory = true;
    if (status == PST_OK || status == PST_OUT_OF_RANGE || status == PST_BUSY)
        return true;
    if (status != PST_EOF)
        note_unread(search, source);
    return false;
}

bool search_piece(struct search *search, struct search_source *source, int64_t *offset, int64_t end,
                  search_fn fn)
{
    if (*offset >= end)
        return false;
    while (wait_for_quota(search)) {
        uint64_t read_bytes = search->read_bytes, cold_bytes = search->cold_bytes;
        int64_t began_us;
        bool has_more;

        search_turn_begin(&search->turn);
        began_us = search->turn.began_us;
        search->piece_until_us = 0;
        search->ends_piece = false;
        has_more = recheck_topic(search) == 0 || read_piece(search, source, offset, end, fn);
        search_turn_pace(began_us, search->read_bytes - read_bytes, search->cold_bytes - cold_bytes);
        search_turn_end(&search->turn);
        if (!decoder_is_waiting(&search->display.decoder))
            return has_more;
        /* a slow registry delays no other search here */
        if (search_continues(search))
            decoder_fetch(&search->display.decoder);
    }
    return true;
}

/* ---- upwards, partition by partition ---- */

static void search_forward(struct search *search)
{
    bool left = true;

    while (left || search->follow) {
        int32_t partition_count = search->follow ? recheck_topic(search) : 0;

        if (partition_count > search->partition_count)
            add_new_partitions(search, partition_count);
        left = false;
        for (int32_t i = 0; i < search->source_count; i++) {
            struct search_source *source = &search->sources[i];
            int64_t end = search->follow ? INT64_MAX : source->high;
            int64_t before = source->low;
            bool has_more = search_piece(search, source, &source->low, end, send_found);

            if (has_more && (source->low > before || search->lacks_memory))
                left = true;
            else if (!search->follow && search->reason == NULL)
                source->low = source->high;
            if (!search_continues(search))
                return;
        }
        if (search->follow && !left)
            (void)http_stream_wait(search->call, PAUSE_US);
    }
    search->reason = "end";
}

static void stream_records(struct search *search)
{
    search->began_us = search_time_us(search);
    search->progress_us = search->began_us;
    search->login_checked_us = search->began_us;
    search->turn.user = search->call->principal->name;
    search->check.goes_on = end_step_if_due;
    search->filter.check = &search->check;
    search->filter.decoder = &search->display.decoder;
    if (search->export != EXPORT_NONE)
        record_export_begin(search->export, search->call, search->topic, &search->display);
    else
        http_stream_begin(search->call, "application/x-ndjson");
    if (search->newest && search->follow)
        search_tail(search);
    if (search->newest || (search->source_count > 1 && !search->follow && search->export == EXPORT_NONE))
        search_in_order(search);
    else if (search->reason == NULL)
        search_forward(search);
    check_access(search);
    if (search->export != EXPORT_NONE)
        put_export_end(search);
    else
        put_end(search);
}

void search_run(struct search *search)
{
    stream_records(search);
    record_filter_free(&search->filter);
    record_display_free(&search->display);
    http_stream_end(search->call);
}
