/* Produces a record, and deletes records, over HTTP. */
#include "broker/admin/rest/api_record.h"
#include "broker/admin/rest/api_topics.h"
#include "broker/http/api_read.h"
#include "broker/http/context.h"
#include "broker/http/local_client.h"
#include "broker/metadata/image/image.h"
#include "broker/request/env.h"
#include "common/murmur2.h"
#include "common/text/json_writer.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"
#include "protocol/record_batch_builder.h"

#include "msg/delete_records.h"
#include "msg/produce.h"

#define TIMEOUT_MS      30000
#define BATCH_BYTES_MAX (8u << 20) /* more than a request body can hold */
#define HEADERS_MAX     1000
#define PARTITIONS_MAX  10000

struct new_record {
    int64_t partition; /* -1 lets the broker choose */
    int64_t time_ms;
    struct str key;
    struct str value;
    struct record_header *headers;
    int32_t header_count;
};

/* Parses null, {"text": ...} or {"base64": ...}. */
static bool read_bytes(struct json_reader *reader, struct str *ret)
{
    struct str name;

    *ret = str_null();
    if (json_take_null(reader))
        return true;
    if (!json_enter(reader, '{'))
        return false;
    while (json_more(reader, '}') && json_name(reader, &name)) {
        if (str_equal_text(name, "text"))
            json_text(reader, ret);
        else if (str_equal_text(name, "base64"))
            json_bytes(reader, ret);
        else
            api_body_unknown(reader);
    }
    if (reader->problem == NULL && str_is_null(*ret))
        return json_fail(reader, "a key or value must be null, {\"text\": ...} or {\"base64\": ...}");
    return reader->problem == NULL;
}

static bool read_header(struct json_reader *reader, struct record_header *ret)
{
    struct str name;

    *ret = (struct record_header){.key = str_null(), .value = str_null()};
    if (!json_enter(reader, '{'))
        return false;
    while (json_more(reader, '}') && json_name(reader, &name)) {
        if (str_equal_text(name, "name"))
            json_text(reader, &ret->key);
        else if (str_equal_text(name, "value"))
            read_bytes(reader, &ret->value);
        else
            api_body_unknown(reader);
    }
    if (reader->problem == NULL && str_is_null(ret->key))
        return json_fail(reader, "a header needs a name");
    return reader->problem == NULL;
}

static bool read_new_headers(struct json_reader *reader, struct new_record *record)
{
    if (!json_enter(reader, '['))
        return false;
    while (json_more(reader, ']')) {
        if (record->header_count == HEADERS_MAX)
            return json_fail(reader, "there are too many headers");
        if (!read_header(reader, &record->headers[record->header_count]))
            return false;
        record->header_count++;
    }
    return reader->problem == NULL;
}

static bool read_new_record(struct http_call *call, struct new_record *ret)
{
    struct json_reader reader = api_body(call);
    struct str name;

    *ret = (struct new_record){.partition = -1,
                               .time_ms = clock_wall_ms(call->admin->api->clock),
                               .key = str_null(),
                               .value = str_null(),
                               .headers = arena_array(call->arena, HEADERS_MAX, sizeof *ret->headers)};
    if (ret->headers == NULL) {
        api_no_memory(call);
        return false;
    }
    json_enter(&reader, '{');
    while (json_more(&reader, '}') && json_name(&reader, &name)) {
        if (str_equal_text(name, "partition"))
            (void)(json_take_null(&reader) || json_number(&reader, &ret->partition));
        else if (str_equal_text(name, "time_ms"))
            (void)(json_take_null(&reader) || json_number(&reader, &ret->time_ms));
        else if (str_equal_text(name, "key"))
            read_bytes(&reader, &ret->key);
        else if (str_equal_text(name, "value"))
            read_bytes(&reader, &ret->value);
        else if (str_equal_text(name, "headers"))
            read_new_headers(&reader, ret);
        else
            api_body_unknown(&reader);
    }
    if (reader.problem == NULL && (ret->partition < -1 || ret->partition > INT32_MAX))
        json_fail(&reader, "\"partition\" must be a partition number or null");
    return api_body_end(call, &reader);
}

/* Returns false, and ends the call, if another broker leads the partition. A request can be sent on the
 * user's behalf only to this broker. */
static bool require_leadership(struct http_call *call, const struct metadata_topic *topic, int32_t partition)
{
    int32_t leader =
        partition < topic->partition_count ? topic->partitions[partition]->leader : METADATA_NO_LEADER;

    if (leader == METADATA_NO_LEADER || leader == call->admin->api->node_id)
        return true;
    http_problem(call, 503, "NOT_LEADER_OR_FOLLOWER", "partition",
                 "broker %d leads partition %d: use its console, or the command line", leader, partition);
    return false;
}

/* Picks a partition that this broker leads, if there is one. */
static int32_t choose_keyless_partition(const struct metadata_topic *topic, int32_t node_id, uint64_t chance)
{
    int32_t partition = (int32_t)(chance % (uint64_t)topic->partition_count);

    for (int32_t i = 0; i < topic->partition_count && topic->partitions[partition]->leader != node_id; i++)
        partition = (partition + 1) % topic->partition_count;
    return partition;
}

/* Hashes the key as the Java producer does, so that records with the same key share a partition. */
static int32_t choose_record_partition(const struct new_record *record, const struct metadata_topic *topic,
                                       int32_t node_id)
{
    if (record->partition >= 0)
        return (int32_t)record->partition;
    if (str_is_null(record->key))
        return choose_keyless_partition(topic, node_id, (uint64_t)record->time_ms);
    return (int32_t)((murmur2(record->key.at, record->key.length) & 0x7fffffff) %
                     (uint32_t)topic->partition_count);
}

static bool make_batch(struct http_call *call, const struct new_record *record,
                       struct record_batch_builder *builder, struct str *ret)
{
    const struct record_batch_settings settings = {.codec = COMPRESS_NONE,
                                                   .producer_id = NO_PRODUCER_ID,
                                                   .producer_epoch = -1,
                                                   .base_sequence = NO_SEQUENCE,
                                                   .size_max = BATCH_BYTES_MAX};
    enum pst_status status = builder == NULL ? PST_NOMEM : PST_OK;

    if (status == PST_OK) {
        record_batch_builder_reset(builder, &settings);
        status = record_batch_builder_add(builder, record->time_ms, record->key, record->value,
                                          record->headers, record->header_count);
    }
    if (status == PST_OK)
        status = record_batch_builder_finish(builder, ret);
    if (status != PST_OK)
        api_no_memory(call);
    return status == PST_OK;
}

static void respond_with_offset(struct http_call *call, const struct produce_response *response,
                                int64_t time_ms)
{
    const struct produce_response_partition_produce_response *part;

    if (response->responses_count != 1 || response->responses[0].partition_responses_count != 1) {
        http_problem(call, 500, NULL, NULL, "the broker's response has no result for the record");
        return;
    }
    part = &response->responses[0].partition_responses[0];
    if (part->error_code != KAFKA_NONE) {
        http_kafka_problem(call, part->error_code, part->error_message, NULL);
        return;
    }
    json_open(&call->response_body, NULL, '{');
    json_put_number(&call->response_body, "partition", part->index);
    json_put_number(&call->response_body, "offset", part->base_offset);
    json_put_number(&call->response_body, "time_ms",
                    part->log_append_time_ms >= 0 ? part->log_append_time_ms : time_ms);
    json_close(&call->response_body, '}');
    http_respond(call, 201, API_JSON);
}

static void send_batch(struct http_call *call, int32_t partition, struct str batch, int64_t time_ms)
{
    struct produce_request_partition_produce_data data;
    struct produce_request_topic_produce_data topic;
    struct produce_request request;
    struct produce_response response;

    message_init(&produce_request_partition_produce_data_schema, &data);
    data.index = partition;
    data.records = (struct wire_records){.at = (const uint8_t *)batch.at, .length = batch.length};
    message_init(&produce_request_topic_produce_data_schema, &topic);
    topic.name = call->values[0];
    topic.partition_data = &data;
    topic.partition_data_count = 1;
    message_init(&produce_request_schema, &request);
    request.acks = -1;
    request.timeout_ms = TIMEOUT_MS;
    request.topic_data = &topic;
    request.topic_data_count = 1;
    if (local_client_send_or_fail(call, API_PRODUCE, 9, &request, &response))
        respond_with_offset(call, &response, time_ms);
}

void handle_post_record(struct http_call *call)
{
    const struct metadata_topic *topic;
    struct record_batch_builder *builder;
    struct new_record record;
    int32_t partition;
    struct str batch;

    if (!api_require(call, ACL_WRITE, ACL_TOPIC, call->values[0]) || !read_new_record(call, &record))
        return;
    topic = api_topic(call);
    if (topic == NULL)
        return;
    partition = choose_record_partition(&record, topic, call->admin->api->node_id);
    if (!require_leadership(call, topic, partition))
        return;
    builder = record_batch_builder_new();
    if (make_batch(call, &record, builder, &batch))
        send_batch(call, partition, batch, record.time_ms);
    record_batch_builder_free(builder);
}

/* ---- deleting ---- */

/* Parses {"0": 100}: for each partition, the offset below which records are deleted. */
static bool read_deletion_offsets(struct json_reader *reader, struct delete_records_request_topic *topic)
{
    int64_t partition;
    struct str name;

    if (!json_enter(reader, '{'))
        return false;
    while (json_more(reader, '}') && json_name(reader, &name)) {
        struct delete_records_request_partition *part = &topic->partitions[topic->partitions_count];

        if (topic->partitions_count == PARTITIONS_MAX)
            return json_fail(reader, "there are too many partitions");
        if (!str_parse_i64(name, &partition) || partition < 0 || partition > INT32_MAX)
            return json_fail(reader, "the keys of \"before\" must be partition numbers");
        part->partition_index = (int32_t)partition;
        if (!json_number(reader, &part->offset))
            return false;
        topic->partitions_count++;
    }
    return reader->problem == NULL;
}

static bool read_deletion(struct http_call *call, struct delete_records_request_topic *ret)
{
    struct json_reader reader = api_body(call);
    struct str name;

    json_enter(&reader, '{');
    while (json_more(&reader, '}') && json_name(&reader, &name)) {
        if (str_equal_text(name, "before"))
            read_deletion_offsets(&reader, ret);
        else
            api_body_unknown(&reader);
    }
    if (reader.problem == NULL && ret->partitions_count == 0)
        json_fail(&reader,
                  "\"before\" is required: {\"0\": 100} deletes the records of partition 0 below offset 100");
    return api_body_end(call, &reader);
}

static void put_starts(struct http_call *call, const struct delete_records_response *response)
{
    const struct delete_records_response_topic_result *topic = response->topics;

    for (int32_t i = 0; i < topic->partitions_count; i++) {
        if (topic->partitions[i].error_code != KAFKA_NONE) {
            http_kafka_problem(call, topic->partitions[i].error_code, str_null(),
                               arena_printf(call->arena, "%d", (int)topic->partitions[i].partition_index));
            return;
        }
    }
    json_open(&call->response_body, NULL, '{');
    json_open(&call->response_body, "partitions", '[');
    for (int32_t i = 0; i < topic->partitions_count; i++) {
        json_open(&call->response_body, NULL, '{');
        json_put_number(&call->response_body, "partition", topic->partitions[i].partition_index);
        json_put_number(&call->response_body, "start", topic->partitions[i].low_watermark);
        json_close(&call->response_body, '}');
    }
    json_close(&call->response_body, ']');
    json_close(&call->response_body, '}');
    api_respond(call);
}

/* Checks all partitions first, so that the deletion does not stop halfway. */
static bool require_all_leaderships(struct http_call *call, const struct delete_records_request_topic *wanted)
{
    const struct metadata_topic *topic = api_topic(call);

    for (int32_t i = 0; topic != NULL && i < wanted->partitions_count; i++) {
        if (!require_leadership(call, topic, wanted->partitions[i].partition_index))
            return false;
    }
    return topic != NULL;
}

void handle_delete_topic_records(struct http_call *call)
{
    struct delete_records_request_topic topic;
    struct delete_records_request request;
    struct delete_records_response response;

    message_init(&delete_records_request_topic_schema, &topic);
    topic.name = call->values[0];
    topic.partitions = arena_array(call->arena, PARTITIONS_MAX, sizeof topic.partitions[0]);
    if (topic.partitions == NULL) {
        api_no_memory(call);
        return;
    }
    if (!read_deletion(call, &topic) || !require_all_leaderships(call, &topic))
        return;
    message_init(&delete_records_request_schema, &request);
    request.topics = &topic;
    request.topics_count = 1;
    request.timeout_ms = TIMEOUT_MS;
    if (!local_client_send_or_fail(call, API_DELETE_RECORDS, 2, &request, &response))
        return;
    if (response.topics_count == 1)
        put_starts(call, &response);
    else
        http_problem(call, 500, NULL, NULL, "the broker's response has no result for the topic");
}
