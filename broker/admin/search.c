#include "broker/admin/search.h"

#include "broker/admin/admin.h"
#include "broker/admin/bookmarks.h"
#include "broker/admin/json_out.h"
#include "broker/admin/record_json.h"
#include "broker/api/api_env.h"
#include "broker/options.h"
#include "broker/topic/registry.h"

#include <inttypes.h>
#include <unistd.h>

#define BYTES_PER_SECOND 200e6 /* producers and consumers come first */
#define TELL_US          1000000
#define PAUSE_US         200000 /* between two looks for new records */
#define INFLATED_MAX     (256u << 20)
#define RESUME_BYTES_MAX 2048u /* escaped, it has to fit into the head of a request */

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

/* ---- what has been found ---- */

void search_put_record(const struct search *search, const struct search_source *source,
                       const struct record_batch_info *batch, const struct record *record, struct buf *to)
{
    const struct record_view view = {.partition = source->partition,
                                     .batch = batch,
                                     .record = record,
                                     .bytes_max = search->bytes_max,
                                     .hidden = !search->call->admin->api->options->http_records};

    json_open(to, NULL, '{');
    json_open(to, "record", '{');
    record_json_put(&view, to);
    buf_append_text(to, "}}\n");
}

static bool send_found(struct search *search, struct search_source *source,
                       const struct record_batch_info *batch, const struct record *record)
{
    search_put_record(search, source, batch, record, &search->call->answer);
    return ++search->found < search->limit;
}

/* ---- how far it is ---- */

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
    struct buf *to = &search->call->answer;

    json_open(to, NULL, '{');
    json_open(to, "progress", '{');
    json_put_number(to, "read_bytes", (int64_t)search->read_bytes);
    json_put_real(to, "share", share_done(search));
    json_put_number(to, "found", search->found);
    buf_append_text(to, "}}\n");
}

/* For the parameter `from` of a search that goes on where this one has ended; null: there is nothing left, or
 * no memory. */
static struct str resume_text(const struct search *search, struct buf *text)
{
    const char *separator = search->newest ? "newest:" : "at:";
    char id_text[UUID_TEXT_LENGTH + 1];
    struct uuid id;

    for (int32_t i = 0; i < search->source_count; i++) {
        const struct search_source *source = &search->sources[i];

        if (source->high <= source->low && !search->follow)
            continue;
        buf_printf(text, "%s%" PRId32 "=%" PRId64, separator, source->partition,
                   search->newest ? source->high : source->low);
        separator = ",";
    }
    if (text->length == 0 || text->status != PST_OK)
        return str_null();
    if (text->length <= RESUME_BYTES_MAX)
        return buf_view(text);
    if (!bookmarks_add(search->call->admin->bookmarks, search->topic, buf_view(text), &id))
        return str_null();
    uuid_format(&id, id_text);
    text->length = 0;
    buf_printf(text, "kept:%s", id_text);
    return buf_view(text);
}

static void put_end(const struct search *search)
{
    struct buf *to = &search->call->answer;
    struct buf resume;

    buf_init(&resume, BOOKMARK_BYTES_MAX);
    json_open(to, NULL, '{');
    json_open(to, "end", '{');
    json_put_text(to, "reason", str_of(search->reason));
    json_put_text(to, "resume", resume_text(search, &resume));
    json_put_number(to, "read_bytes", (int64_t)search->read_bytes);
    json_put_number(to, "found", search->found);
    json_put_number(to, "partitions_left_out", search->left_out);
    buf_append_text(to, "}}\n");
    buf_free(&resume);
}

bool search_goes_on(struct search *search)
{
    int64_t now = search_time_us(search);
    int64_t wait_us = pace_wait_us(&search->pace, now, 0, BYTES_PER_SECOND);

    if (search->reason == NULL && search->found >= search->limit)
        search->reason = search->limit >= SEARCH_FOUND_MAX ? "hits" : "limit";
    else if (search->reason == NULL && search->read_bytes >= SEARCH_BYTES_MAX)
        search->reason = "bytes";
    else if (search->reason == NULL && now - search->began_us >= SEARCH_SECONDS * INT64_C(1000000))
        search->reason = "time";
    if (search->reason != NULL)
        return false;
    if (now - search->told_us >= TELL_US) {
        put_progress(search);
        search->told_us = now;
    }
    if (!http_stream_send(search->call))
        search->reason = "stopped";
    else if (wait_us > 0)
        usleep((useconds_t)(wait_us > TELL_US ? TELL_US : wait_us));
    return search->reason == NULL;
}

/* ---- reading ---- */

static bool is_wanted(struct search *search, const struct record *record, int64_t from, int64_t end)
{
    return record->offset >= from && record->offset < end && record->timestamp_ms <= search->until_ms &&
           record_filter_fits(&search->filter, record);
}

static void note_unread(struct search *search, struct search_source *source)
{
    search->left_out += !source->failed;
    source->failed = true;
}

/* False: fn wants no more; *offset is after the last record it has seen. */
static bool read_batch(struct search *search, struct search_source *source, int64_t *offset, int64_t end,
                       const struct record_batch_info *info, const uint8_t *bytes, search_fn fn)
{
    struct record_walker *walker;
    struct record record;
    enum pst_status status = record_walker_open(bytes, info->size_bytes, INFLATED_MAX, &walker);
    bool goes_on = true;

    if (status != PST_OK) {
        note_unread(search, source);
        return true;
    }
    while (goes_on && (status = record_walker_next(walker, &record)) == PST_OK) {
        if (!is_wanted(search, &record, *offset, end))
            continue;
        goes_on = fn(search, source, info, &record);
        if (!goes_on)
            *offset = record.offset + 1;
    }
    record_walker_close(walker);
    if (status != PST_OK && status != PST_EOF)
        note_unread(search, source);
    return goes_on;
}

/* Retention may delete what is being read: it goes on with what is left. */
static void skip_deleted(struct partition *partition, int64_t *offset)
{
    unsigned visit;
    struct log *log = partition_enter_any(partition, &visit);

    if (log == NULL)
        return;
    if (log_offsets(log).start > *offset)
        *offset = log_offsets(log).start;
    partition_leave(partition, visit);
}

bool search_piece(struct search *search, struct search_source *source, int64_t *offset, int64_t end,
                  search_fn fn)
{
    struct record_batch_info info;
    struct partition *partition;
    struct record_scan scan;
    const uint8_t *bytes;
    enum pst_status status;
    bool goes_on = true;

    /* looked up for each piece: whoever deletes the topic waits for our reference */
    if (*offset >= end || registry_find(search->call->admin->api->registry, search->topic, source->partition,
                                        &partition) != PST_OK)
        return false;
    skip_deleted(partition, offset);
    record_scan_begin(&scan, partition, *offset, end);
    scan.trail = source->trail;
    do {
        status = record_scan_next(&scan, &info, &bytes);
        if (status == PST_OK)
            goes_on = read_batch(search, source, offset, end, &info, bytes, fn);
        if (goes_on)
            *offset = scan.offset;
    } while (status == PST_OK && goes_on && scan.at < scan.bytes.length);
    search->read_bytes += scan.read_bytes;
    all_read_bytes += scan.read_bytes;
    (void)pace_wait_us(&search->pace, search_time_us(search), scan.read_bytes, BYTES_PER_SECOND);
    source->trail = scan.trail;
    record_scan_end(&scan);
    partition_unref(partition);
    if (status == PST_OK || status == PST_OUT_OF_RANGE)
        return true;
    if (status != PST_EOF)
        note_unread(search, source);
    return false;
}

/* ---- from the beginning on ---- */

static void search_forward(struct search *search)
{
    bool left = true;

    while (left || search->follow) {
        left = false;
        for (int32_t i = 0; i < search->source_count; i++) {
            struct search_source *source = &search->sources[i];
            int64_t end = search->follow ? INT64_MAX : source->high;
            int64_t before = source->low;

            if (search_piece(search, source, &source->low, end, send_found) && source->low > before)
                left = true;
            else if (!search->follow)
                source->low = source->high;
            if (!search_goes_on(search))
                return;
        }
        if (search->follow && !left)
            usleep(PAUSE_US);
    }
    search->reason = "end";
}

void search_run(struct search *search)
{
    search->began_us = search_time_us(search);
    search->told_us = search->began_us;
    search->pace.at_us = search->began_us;
    http_stream_begin(search->call, "application/x-ndjson");
    if (search->newest && search->follow)
        search_tail(search);
    if (search->newest)
        search_newest(search);
    else if (search->reason == NULL)
        search_forward(search);
    put_end(search);
    record_filter_free(&search->filter);
    http_stream_end(search->call);
}
