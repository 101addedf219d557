#include "broker/services/admin/rest/api_records.h"

#include "broker/core/metadata/image/image.h"
#include "broker/core/options/options.h"
#include "broker/core/request/env.h"
#include "broker/services/admin/rest/api_topics.h"
#include "broker/services/admin/search/bookmarks.h"
#include "broker/services/admin/search/readable.h"
#include "broker/services/admin/search/search.h"
#include "broker/services/admin/stats/store_wait.h"
#include "broker/services/http/api_read.h"
#include "broker/services/http/context.h"
#include "common/minmax.h"

#define VALUE_BYTES     4096
#define VALUE_BYTES_MAX (1 << 20)

/* ---- the partitions ---- */

/* Adds a source with the offsets that consumers can read. */
static void add_source(struct search *search, const struct readable_range *range)
{
    int64_t high = search->reads_uncommitted ? range->high_watermark : range->last_stable;

    if (!range->is_known) {
        search->left_out++;
        return;
    }
    search->held_back += range->high_watermark - high;
    search->sources[search->source_count++] =
        (struct search_source){.partition = range->partition, .low = range->start, .high = high};
}

static bool add_sources(struct search *search, const struct metadata_topic *topic)
{
    struct http_call *call = search->call;
    struct readable_range *ranges = arena_array(call->arena, (size_t)topic->partition_count, sizeof *ranges);
    size_t count = 0;

    search->topic_id = topic->id;
    search->partition_count = topic->partition_count;
    search->wanted = http_query_find(&call->query, "partition");
    search->sources = arena_array(call->arena, (size_t)topic->partition_count, sizeof search->sources[0]);
    if (search->sources == NULL || ranges == NULL) {
        api_no_memory(call);
        return false;
    }
    for (int32_t i = 0; i < topic->partition_count; i++) {
        if (search_wants_partition(search, i))
            ranges[count++].partition = i;
    }
    readable_ranges(call->admin->api, call->principal, search->topic, ranges, count);
    for (size_t i = 0; i < count; i++)
        add_source(search, &ranges[i]);
    if (search->source_count > 0)
        return true;
    if (search->left_out == 0)
        http_problem(call, 404, NULL, "partition", "none of the requested partitions exists");
    else
        http_problem(
            call, 503, NULL, "partition",
            "none of the requested partitions can be read from this broker now; check the cluster's health");
    return false;
}

/* ---- the start and end positions ---- */

struct resume_position {
    int64_t partition;
    int64_t offset;
};

static bool read_resume_position(struct str text, struct resume_position *ret)
{
    struct str partition;

    return str_take_until(&text, '=', &partition) && str_parse_i64(partition, &ret->partition) &&
           str_parse_i64(text, &ret->offset) && ret->offset >= 0;
}

static void end_source_before(struct search_source *source, int64_t offset)
{
    source->high = offset < source->low ? source->low : min_i64(offset, source->high);
}

static void resume_source(const struct search *search, struct search_source *source, int64_t offset)
{
    if (search->newest)
        end_source_before(source, offset);
    else if (offset > source->low)
        source->low = offset;
}

/* Removes a suffix such as ",4-" from the positions of a search with follow=1, and returns its number:
 * partitions from 4 on did not exist yet. Returns INT64_MAX if there is no suffix. */
static int64_t take_first_new(struct str *positions)
{
    const char *comma = positions->length == 0 ? NULL : memrchr(positions->at, ',', positions->length);
    size_t length = comma == NULL ? 0 : (size_t)(comma - positions->at);
    int64_t first;

    if (comma == NULL || positions->at[positions->length - 1] != '-' ||
        !str_parse_i64(str_of_bytes(comma + 1, positions->length - length - 2), &first))
        return INT64_MAX;
    positions->length = length;
    return first;
}

/* Parses positions such as "0=12,3=7" from an earlier response, in ascending partition order. Partitions
 * that are not listed are finished. */
static bool resume_sources(struct search *search, struct str positions)
{
    int64_t first_new = take_first_new(&positions);
    struct str rest = str_items(positions);
    struct resume_position position = {.partition = -1};
    struct str text;

    for (int32_t i = 0; i < search->source_count; i++) {
        struct search_source *source = &search->sources[i];
        int64_t done = search->newest ? source->low : source->high;

        while (position.partition < source->partition && str_next_item(&rest, &text)) {
            int64_t before = position.partition;

            if (!read_resume_position(text, &position) || position.partition <= before)
                return false;
        }
        if (source->partition < first_new)
            resume_source(search, source, position.partition == source->partition ? position.offset : done);
    }
    return true;
}

static bool has_start(struct str text, const char *start, struct str *ret_rest)
{
    if (!str_take_prefix(&text, start))
        return false;
    *ret_rest = text;
    return true;
}

static void position_at_time(struct search *search, struct search_source *source, int64_t time_ms)
{
    int64_t wait_us = search->left_out == 0 ? STORE_WAIT_US : 0;

    source->low = readable_offset_at(search->call->admin->api, search->call->principal, search->topic,
                                     source->partition, time_ms, source->high, &wait_us);
    if (source->low >= 0)
        return;
    source->low = source->high;
    source->failed = true;
    search->left_out++;
}

static bool position_sources(struct search *search, struct str from)
{
    struct str rest;
    int64_t number = 0;

    search->newest = from.length == 0 || str_equal_text(from, "newest") || has_start(from, "newest:", &rest);
    if (from.length == 0 || str_equal_text(from, "newest") || str_equal_text(from, "oldest"))
        return true;
    if (has_start(from, "newest:", &rest) || has_start(from, "at:", &rest))
        return resume_sources(search, rest);
    if (has_start(from, "t", &rest) && !str_parse_i64(rest, &number))
        return false;
    if (from.at[0] != 't' && !str_equal_text(from, "end") && !str_parse_i64(from, &number))
        return false;
    for (int32_t i = 0; i < search->source_count; i++) {
        struct search_source *source = &search->sources[i];

        if (from.at[0] == 't')
            position_at_time(search, source, number);
        else if (str_equal_text(from, "end") || number > source->high)
            source->low = source->high;
        else if (number > source->low)
            source->low = number;
    }
    return true;
}

/* Parses an offset, or "t" followed by a timestamp. */
static bool read_until(struct search *search, struct str until)
{
    struct str rest;
    int64_t number;

    search->until_ms = INT64_MAX;
    if (until.length == 0)
        return true;
    if (has_start(until, "t", &rest))
        return str_parse_i64(rest, &search->until_ms);
    if (!str_parse_i64(until, &number))
        return false;
    for (int32_t i = 0; i < search->source_count; i++)
        end_source_before(&search->sources[i], number);
    return true;
}

/* ---- the search ---- */

static bool read_search_range(struct search *search)
{
    const struct http_query *query = &search->call->query;
    struct str from = http_query_find(query, "from");
    struct str id_text;
    struct uuid id;

    if (has_start(from, "kept:", &id_text) && uuid_parse(id_text, &id)) {
        from = bookmarks_find(search->call->admin->bookmarks, search->topic, &id, search->call->arena);
        if (str_is_null(from)) {
            http_problem(search->call, 410, NULL, "from",
                         "the resume position of this search has expired; start the search again");
            return false;
        }
    }
    if (search->export != EXPORT_NONE && has_start(from, "newest", &id_text)) {
        http_problem(search->call, 400, NULL, "from",
                     "an export runs oldest first; start it at oldest, an offset or a time");
        return false;
    }
    if (search->export != EXPORT_NONE && from.length == 0)
        from = STR_LITERAL("oldest");
    if (!position_sources(search, from)) {
        http_problem(search->call, 400, NULL, "from",
                     "from: expected newest, oldest, end, an offset, t followed by a time in ms, or the "
                     "\"resume\" value of an earlier response");
        return false;
    }
    if (!read_until(search, http_query_find(query, "until"))) {
        http_problem(search->call, 400, NULL, "until",
                     "until: expected an offset, or t followed by a time in ms");
        return false;
    }
    for (int32_t i = 0; i < search->source_count; i++)
        search->sources[i].total = search->sources[i].high - search->sources[i].low;
    return true;
}

static bool read_filter(struct search *search)
{
    char reason[FILTER_REASON_BYTES] = "out of memory";
    bool is_valid = record_filter_read(&search->call->query, &search->filter, reason) == PST_OK;

    if (is_valid &&
        (record_filter_is_empty(&search->filter) || OPTION_NOW(search->call->options, http_records)))
        return true;
    record_filter_free(&search->filter);
    if (is_valid)
        http_problem(search->call, 403, NULL, NULL,
                     "records cannot be filtered, because penstock.http.records=false hides their contents");
    else
        http_problem(search->call, 400, NULL, NULL, "%s", reason);
    return false;
}

/* An export has the same parameters as a search, but it can only run oldest first. */
static bool read_export(struct search *search)
{
    struct http_call *call = search->call;

    if (!export_format_parse(http_query_find(&call->query, "export"), &search->export))
        http_problem(call, 400, NULL, "export", "export: expected jsonl or csv");
    else if (search->export == EXPORT_NONE || (!search->follow && OPTION_NOW(call->options, http_records)))
        return true;
    else if (search->follow)
        http_problem(call, 400, NULL, "follow", "an export cannot follow a topic; leave out follow");
    else
        http_problem(call, 403, NULL, NULL, "penstock.http.records=false hides the contents of records");
    return false;
}

void handle_get_records(struct http_call *call)
{
    struct search search = {.call = call, .topic = call->values[0], .follow = api_flag(call, "follow")};
    const struct metadata_topic *topic;
    int64_t limit, bytes_max;

    if (!record_scan_read_isolation(&call->query, &search.reads_uncommitted)) {
        http_problem(call, 400, NULL, "isolation", ISOLATION_VALUES);
        return;
    }
    if (!read_export(&search) ||
        !(search.export == EXPORT_NONE
              ? api_number(call, "limit", 50, 1, SEARCH_FOUND_MAX, &limit)
              : api_number(call, "limit", EXPORT_RECORDS_MAX, 1, EXPORT_RECORDS_MAX, &limit)) ||
        !api_number(call, "max_bytes", VALUE_BYTES, 0, VALUE_BYTES_MAX, &bytes_max) ||
        !api_require(call, ACL_READ, ACL_TOPIC, search.topic))
        return;
    topic = api_topic(call);
    if (topic == NULL || !add_sources(&search, topic) || !read_search_range(&search) ||
        !record_display_read(call, search.topic, &search.display) || !read_filter(&search))
        return;
    search.limit = (uint32_t)limit;
    search.bytes_max = (size_t)bytes_max;
    search_run(&search);
}
