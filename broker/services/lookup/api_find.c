/* Asks each partition's leader for the offsets, and then reads those records as a consumer would. */
#include "broker/services/lookup/api_find.h"

#include "broker/core/options/options.h"
#include "broker/core/request/env.h"
#include "broker/services/admin/rest/api_topics.h"
#include "broker/services/admin/search/record_display.h"
#include "broker/services/admin/search/record_json.h"
#include "broker/services/admin/stats/store_wait.h"
#include "broker/services/http/api_read.h"
#include "broker/services/http/context.h"
#include "broker/services/http/local_client.h"
#include "broker/services/http/other_brokers.h"
#include "broker/services/lookup/indexed_fields.h"
#include "common/json/json_writer.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"
#include "protocol/offset_times.h"

#include "common/minmax.h"
#include "msg/list_offsets.h"

#include <inttypes.h>

#define FIND_VERSION     7
#define FIND_WAIT_MS     5000
#define PAGE_US          INT64_C(5000000) /* afterwards the response ends, and says where to continue */
#define PAGE_BYTES       (16u << 20)
#define PAGE_RECORDS_MAX 500

struct find {
    struct http_call *call;
    const struct metadata_topic *topic;
    struct record_display display;
    struct str field;
    struct str value;
    int64_t limit; /* what is left of it */
    int64_t bytes_max;
    int64_t deadline_us;
    bool reads_uncommitted;
    int64_t partition; /* this and `offset` are the position */
    int64_t offset;
    int64_t partition_end;
    int32_t left_out;
    enum kafka_error first_error;
};

/* ---- the parameters ---- */

static bool read_find_field(struct find *find)
{
    struct http_call *call = find->call;
    struct str key = http_query_find(&call->query, "key");
    struct str header = http_query_find(&call->query, "header");
    struct str value = http_query_find(&call->query, "value");
    const struct metadata_image *image;
    char fields[INDEXED_FIELDS_BYTES];

    if (str_is_null(key) == str_is_null(header) || str_is_null(header) != str_is_null(value)) {
        http_problem(call, 400, NULL, "key", "expected either key=KEY, or header=NAME and value=VALUE");
        return false;
    }
    find->value = str_is_null(key) ? value : key;
    find->field = str_is_null(key) ? str_of(arena_printf(call->arena, "header:%.*s", STR_FORMAT(header)))
                                   : STR_LITERAL("key");
    image = api_image(call);
    if (image == NULL)
        return false;
    if (str_list_has(indexed_fields_of(image, call->values[0], fields), find->field))
        return true;
    http_problem(call, 409, "INVALID_CONFIG", str_is_null(key) ? "header" : "key",
                 "the topic has no index for this; add %.*s to its setting penstock.index",
                 STR_FORMAT(find->field));
    return false;
}

static bool read_find_position(struct find *find)
{
    struct str from = http_query_find(&find->call->query, "from"), partition;
    int64_t only;

    if (!api_number(find->call, "partition", -1, 0, find->topic->partition_count - 1, &only))
        return false;
    find->partition = only < 0 ? 0 : only;
    find->partition_end = only < 0 ? find->topic->partition_count : only + 1;
    if (from.length == 0 ||
        (str_take_until(&from, ':', &partition) && str_parse_i64(partition, &find->partition) &&
         str_parse_i64(from, &find->offset) && find->offset >= 0 &&
         find->partition >= (only < 0 ? 0 : only) && find->partition < find->partition_end))
        return true;
    http_problem(find->call, 400, NULL, "from",
                 "from: expected PARTITION:OFFSET, such as the \"next\" value of an earlier response");
    return false;
}

/* ---- the records ---- */

/* Returns a Kafka error code. */
static enum kafka_error find_at_leader(const struct find *find,
                                       struct list_offsets_response_partition_response *ret)
{
    int32_t leader = find->topic->partitions[find->partition]->leader;
    struct list_offsets_request_partition partition;
    struct list_offsets_request_topic topic = {
        .name = metadata_topic_name(find->topic), .partitions = &partition, .partitions_count = 1};
    const struct list_offsets_request request = {.replica_id = -1,
                                                 .isolation_level = !find->reads_uncommitted,
                                                 .topics = &topic,
                                                 .topics_count = 1,
                                                 .find_field = find->field,
                                                 .find_value = find->value,
                                                 .find_limit = (int32_t)find->limit};
    struct list_offsets_response response;
    enum pst_status status;

    if (leader == METADATA_NO_LEADER)
        return KAFKA_LEADER_NOT_AVAILABLE;
    message_init(&list_offsets_request_partition_schema, &partition);
    partition.partition_index = (int32_t)find->partition;
    partition.timestamp = TIME_LATEST;
    partition.find_from = find->offset;
    status = http_send_to_broker(find->call, leader, FIND_WAIT_MS, API_LIST_OFFSETS, FIND_VERSION, &request,
                                 &response);
    if (status != PST_OK)
        return error_of_send(find->call->admin->api, API_LIST_OFFSETS, status);
    if (response.topics_count != 1 || response.topics[0].partitions_count != 1)
        return KAFKA_UNKNOWN_SERVER_ERROR;
    *ret = response.topics[0].partitions[0];
    return ret->error_code == KAFKA_NONE && !ret->is_find ? KAFKA_UNSUPPORTED_VERSION : ret->error_code;
}

/* Eight pages may be built at once. */
static size_t find_page_bytes(void)
{
    return min_size(PAGE_BYTES, memory_claim_limit() / 8);
}

static bool find_page_is_full(const struct find *find)
{
    return find->limit <= 0 || find->call->response_body.length >= find_page_bytes() ||
           clock_monotonic_us(find->call->admin->api->clock) >= find->deadline_us;
}

/* Writes the records of the batch that are at the offsets from *next on, and moves *next past them. */
static enum pst_status put_batch_finds(struct find *find, struct record_scan *scan,
                                       const struct record_batch_info *batch, const int64_t **next,
                                       const int64_t *end)
{
    struct record_stream records;
    struct record record;
    enum pst_status status = record_scan_open_records(scan, **next, &records);

    while (status == PST_OK && *next < end && find->call->response_body.length < find_page_bytes() &&
           (status = record_stream_next(&records, &record)) == PST_OK) {
        while (*next < end && **next < record.offset) /* compaction has removed it since */
            ++*next;
        if (*next == end || **next != record.offset)
            continue;
        if (!decoder_is_ready(&find->display.decoder, &record))
            break;
        status = record_json_open(&(struct record_view){.partition = scan->index,
                                                        .batch = batch,
                                                        .record = &record,
                                                        .state = scan->state,
                                                        .display = &find->display,
                                                        .bytes_max = (size_t)find->bytes_max},
                                  &scan->reader.claim, &find->call->response_body);
        if (status != PST_OK)
            break;
        json_close(&find->call->response_body, '}');
        find->limit--;
        if (++*next < end)
            records.first_offset = **next;
    }
    record_stream_close(&records);
    return status == PST_EOF ? PST_OK : status;
}

/* Reads the batch with the offset at *next, and moves *next by at least one, unless the decoder must fetch a
 * schema first. Returns false on a failure. */
static bool put_next_finds(struct find *find, const int64_t **next, const int64_t *end)
{
    const int64_t *first = *next;
    struct record_batch_info batch;
    struct record_scan scan;
    enum pst_status status;

    decoder_fetch(&find->display.decoder); /* before the scan, which delays the deletion of its topic */
    if (*first < 0 || *first == INT64_MAX ||
        !record_scan_open(&scan, find->call->admin->api, find->call->principal,
                          metadata_topic_name(find->topic), (int32_t)find->partition, SCAN_LEADER, *first,
                          *first + 1))
        return false;
    scan.reads_uncommitted = find->reads_uncommitted;
    scan.store_wait_us = STORE_WAIT_US;
    status = record_scan_next(&scan, &batch);
    if (status == PST_OK)
        status = put_batch_finds(find, &scan, &batch, next, end);
    while (status == PST_AGAIN && *next < end && **next <= batch.last_offset) /* an aborted transaction */
        ++*next;
    record_scan_end(&scan);
    if (*next == first && !decoder_is_waiting(&find->display.decoder))
        ++*next;
    return status == PST_OK || status == PST_AGAIN || status == PST_EOF || status == PST_OUT_OF_RANGE;
}

/* Sends one request for the partition at the position, and moves the position. */
static void continue_find(struct find *find)
{
    struct list_offsets_response_partition_response found = {0};
    enum kafka_error error = find_at_leader(find, &found);

    if (error == KAFKA_NONE && found.found_offsets_count > 0) {
        const int64_t *next = found.found_offsets, *end = next + found.found_offsets_count;

        do
            error = put_next_finds(find, &next, end) ? KAFKA_NONE : KAFKA_KAFKA_STORAGE_ERROR;
        while (error == KAFKA_NONE && next < end && !find_page_is_full(find));
        if (next < end)
            found.find_next = *next;
    }
    if (error == KAFKA_NONE && found.find_next < found.offset) {
        find->offset = found.find_next;
        return;
    }
    if (error != KAFKA_NONE && find->left_out++ == 0)
        find->first_error = error;
    find->partition++;
    find->offset = 0;
}

static void respond_with_finds(struct find *find)
{
    struct http_call *call = find->call;
    struct buf *to = &call->response_body;

    find->deadline_us = clock_monotonic_us(call->admin->api->clock) + PAGE_US;
    json_open(to, NULL, '{');
    json_open(to, "records", '[');
    do
        continue_find(find);
    while (find->partition < find->partition_end && !find_page_is_full(find));
    json_close(to, ']');
    json_put_text(
        to, "next",
        find->partition == find->partition_end
            ? str_null()
            : str_of(arena_printf(call->arena, "%" PRId64 ":%" PRId64, find->partition, find->offset)));
    json_put_number(to, "partitions_left_out", find->left_out);
    json_put_text(to, "error",
                  find->left_out == 0 ? str_null() : str_of(kafka_error_name(find->first_error)));
    json_close(to, '}');
    api_respond(call);
}

void handle_get_find(struct http_call *call)
{
    struct find find = {.call = call};

    if (!api_require(call, ACL_READ, ACL_TOPIC, call->values[0]))
        return;
    if (!OPTION_NOW(call->options, http_records)) {
        http_problem(call, 403, NULL, NULL,
                     "records cannot be looked up, because penstock.http.records=false hides their contents");
        return;
    }
    if (!record_scan_read_isolation(&call->query, &find.reads_uncommitted)) {
        http_problem(call, 400, NULL, "isolation", ISOLATION_VALUES);
        return;
    }
    find.topic = api_topic(call);
    if (find.topic != NULL && api_number(call, "limit", 50, 1, PAGE_RECORDS_MAX, &find.limit) &&
        api_number(call, "max_bytes", 4096, 0, 1 << 20, &find.bytes_max) && read_find_field(&find) &&
        read_find_position(&find) && record_display_read(call, call->values[0], &find.display)) {
        respond_with_finds(&find);
        record_display_free(&find.display);
    }
}
