/* Produces a record over HTTP. */
#include "broker/core/metadata/configs/extra_configs.h"
#include "broker/core/metadata/image/image.h"
#include "broker/core/replication/internal_producer.h"
#include "broker/core/request/env.h"
#include "broker/services/admin/rest/api_record.h"
#include "broker/services/admin/rest/api_topics.h"
#include "broker/services/admin/search/new_part.h"
#include "broker/services/http/api_read.h"
#include "broker/services/http/context.h"
#include "broker/services/http/http_quota.h"
#include "broker/services/http/local_client.h"
#include "broker/services/http/other_brokers.h"
#include "common/json/json_writer.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"
#include "protocol/ops/queue/names.h"
#include "protocol/ops/scheduled/headers.h"
#include "protocol/record_batch_builder.h"

#define TIMEOUT_MS      30000
/* A forwarded request shares its connection with the broker's own writes, and must not outlast theirs. */
#define LEADER_WAIT_MS  INTERNAL_PRODUCE_TIMEOUT_MS
#define FORWARD_MS      (LEADER_WAIT_MS + 5000)
#define BATCH_BYTES_MAX (8u << 20) /* more than a request body can hold */
#define HEADERS_MAX     1000

static void read_header(struct json_item header, struct record_header *ret)
{
    struct json_item value;
    struct new_part part;

    JSON_READ_FIELDS(header, {"name", .text = &ret->key, .if_missing = "a header needs a name"},
                     {"value", .item = &value});
    new_part_read(value, &part);
    if (!str_is_null(part.json))
        json_fail(header, "a header has no schema; give its value as \"text\" or \"base64\"");
    ret->value = part.bytes;
}

static bool read_new_record(struct http_call *call, struct new_record *ret, struct new_part parts[2])
{
    struct json_item body = api_body(call), key, value, headers, header;

    *ret = (struct new_record){.partition = -1,
                               .time_ms = clock_wall_ms(call->admin->api->clock),
                               .key = str_null(),
                               .value = str_null(),
                               .headers = arena_array(call->arena, HEADERS_MAX, sizeof *ret->headers)};
    if (ret->headers == NULL) {
        api_no_memory(call);
        return false;
    }
    JSON_READ_FIELDS(body, {"partition", .number = &ret->partition}, {"time_ms", .number = &ret->time_ms},
                     {"key", .item = &key}, {"value", .item = &value}, {"headers", .item = &headers});
    new_part_read(key, &parts[RECORD_KEY]);
    new_part_read(value, &parts[RECORD_VALUE]);
    while (json_next_up_to(&headers, '[', HEADERS_MAX, "there are too many headers", &header))
        read_header(header, &ret->headers[ret->header_count++]);
    if (ret->partition < -1 || ret->partition > INT32_MAX)
        json_fail(body, "\"partition\" must be a partition number or null");
    return api_body_end(call);
}

/* Returns the broker that leads the partition, or -1 if this broker does or none does. */
static int32_t other_leader_of(const struct http_call *call, const struct metadata_topic *topic,
                               int32_t partition)
{
    int32_t leader =
        partition < topic->partition_count ? topic->partitions[partition]->leader : METADATA_NO_LEADER;

    return leader == METADATA_NO_LEADER || leader == call->admin->api->node_id ? -1 : leader;
}

/* `leader` comes from other_leader_of. Returns false, and ends the call, if there is no response. */
static bool change_at_leader(struct http_call *call, int32_t leader, int16_t api_key, int16_t version,
                             const void *request, void *ret_response)
{
    enum pst_status status;

    if (leader < 0)
        return local_client_send_or_fail(call, api_key, version, request, ret_response);
    status = http_send_to_broker(call, leader, FORWARD_MS, api_key, version, request, ret_response);
    if (status == PST_DENIED)
        http_kafka_problem(call, KAFKA_TOPIC_AUTHORIZATION_FAILED, str_null(), NULL);
    else if (status == PST_AGAIN)
        http_problem(call, 503, NULL, NULL,
                     "this broker cannot reach a controller, so its ACLs may be outdated; ask broker %d, "
                     "which leads the partition",
                     (int)leader);
    else if (status != PST_OK)
        http_problem(call, 503, NULL, NULL,
                     "broker %d, which leads the partition, has not responded; it may have made the change, "
                     "so look at the records before you try again",
                     (int)leader);
    return status == PST_OK;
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
    return queue_partition_of(record->key, topic->partition_count, 0);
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

    if (status == PST_OK)
        record_batch_builder_reset(builder, &settings);
    for (; status == PST_OK && record != NULL; record = record->next) {
        status = record_batch_builder_add(builder, record->time_ms, record->key, record->value,
                                          record->headers, record->header_count);
    }
    if (status == PST_OK)
        status = record_batch_builder_finish(builder, ret);
    if (status != PST_OK)
        api_no_memory(call);
    return status == PST_OK;
}

static bool read_produce_result(struct http_call *call, const struct produce_response *response,
                                struct new_record *record, int64_t *ret_offset)
{
    const produce_result *part = single_produce_result(response);

    if (part == NULL) {
        http_problem(call, 500, NULL, NULL, "the broker's response has no result for the record");
        return false;
    }
    if (part->error_code != KAFKA_NONE) {
        http_kafka_problem(call, part->error_code,
                           part->record_errors_count > 0 ? part->record_errors[0].batch_index_error_message
                                                         : part->error_message,
                           NULL);
        return false;
    }
    *ret_offset = part->base_offset;
    for (const struct new_record *it = record->next; it != NULL; it = it->next)
        ++*ret_offset;
    if (part->log_append_time_ms >= 0)
        record->time_ms = part->log_append_time_ms;
    return true;
}

static bool send_batch(struct http_call *call, int32_t leader, int32_t partition, struct str batch,
                       struct produce_response *ret)
{
    struct single_produce request;

    single_produce_init(&request, call->values[0], partition, batch,
                        leader < 0 ? TIMEOUT_MS : LEADER_WAIT_MS);
    if (leader >= 0)
        http_quota_write(call, (int64_t)batch.length);
    return change_at_leader(call, leader, API_PRODUCE, 9, &request.body, ret);
}

static bool is_batch_too_large(const struct produce_response *response)
{
    const produce_result *part = single_produce_result(response);

    return part != NULL &&
           (part->error_code == KAFKA_MESSAGE_TOO_LARGE || part->error_code == KAFKA_RECORD_LIST_TOO_LARGE);
}

static bool produce_one_by_one(struct http_call *call, const struct metadata_topic *topic,
                               const struct new_record *first, int64_t *ret_offset)
{
    for (const struct new_record *it = first; it != NULL; it = it->next) {
        struct new_record alone = *it;

        alone.partition = first->partition;
        alone.next = NULL;
        if (!api_produce_record(call, topic, &alone, ret_offset))
            return false;
    }
    return true;
}

bool api_produce_record(struct http_call *call, const struct metadata_topic *topic, struct new_record *record,
                        int64_t *ret_offset)
{
    int32_t partition = choose_record_partition(record, topic, call->admin->api->node_id);
    struct record_batch_builder *builder = record_batch_builder_new();
    struct produce_response response;
    struct str batch;
    bool is_sent = make_batch(call, record, builder, &batch) &&
                   send_batch(call, other_leader_of(call, topic, partition), partition, batch, &response);

    record_batch_builder_free(builder);
    record->partition = partition;
    if (is_sent && record->next != NULL && is_batch_too_large(&response))
        return produce_one_by_one(call, topic, record, ret_offset);
    return is_sent && read_produce_result(call, &response, record, ret_offset);
}

/* In a partition that was chosen at random, the offset may name another waiting record. Returns false if it
 * has ended the call. */
static bool check_changed_offset(struct http_call *call, const struct metadata_topic *topic,
                                 const struct new_record *record)
{
    const struct metadata_image *image;
    bool names_offset = false;

    for (int32_t i = 0; i < record->header_count; i++)
        names_offset |= schedule_header_names_offset(record->headers[i].key);
    if (!names_offset || record->partition >= 0 || !str_is_null(record->key) || topic->partition_count == 1)
        return true;
    image = api_image(call);
    if (image == NULL)
        return false;
    if (extra_config_text(image, EXTRA_TOPIC_DELIVER_TO, metadata_topic_name(topic)).length == 0)
        return true;
    http_problem(call, 400, NULL, "partition",
                 "an offset names a waiting record only within its partition; give \"partition\"");
    return false;
}

/* ---- the headers of delayed delivery ---- */

/* Another partitioner may have placed the record to change. This and the next function return false if they
 * have ended the call. */
static bool send_change_elsewhere(struct http_call *call, const struct metadata_topic *topic,
                                  const struct new_record *record)
{
    struct new_record copy = *record;
    int64_t offset;

    copy.value = str_null();
    for (copy.partition = 0; copy.partition < topic->partition_count; copy.partition++) {
        if (copy.partition != record->partition && !api_produce_record(call, topic, &copy, &offset))
            return false;
    }
    return true;
}

/* An id names a record only within its partition, so it must not go to one at random. HEADER_CANCEL_BELOW
 * names an offset of the key's own partition. */
static bool place_scheduled_record(struct http_call *call, const struct metadata_topic *topic,
                                   struct new_record *record)
{
    const struct metadata_image *image = api_image(call);
    bool is_change = false, is_bounded = false;
    struct str id = str_null();

    if (image == NULL)
        return false;
    if (record->partition >= 0 || topic->partition_count == 1 ||
        extra_config_text(image, EXTRA_TOPIC_DELIVER_TO, metadata_topic_name(topic)).length == 0)
        return true;
    for (int32_t i = 0; i < record->header_count; i++) {
        const struct record_header *header = &record->headers[i];

        is_bounded |= str_equal_text(header->key, HEADER_CANCEL_BELOW);
        if (schedule_header_has_id(header->key)) {
            id = header->value;
            is_change = !str_equal_text(header->key, HEADER_ID);
        }
    }
    if (id.length == 0 || (!str_is_null(record->key) && (!is_change || is_bounded)))
        return true;
    if (!is_change) {
        record->partition = schedule_partition_of_id(id, topic->partition_count);
        return true;
    }
    if (str_is_null(record->key)) /* the topic demands one */
        record->key = id;
    record->partition = queue_partition_of(record->key, topic->partition_count, 0);
    return send_change_elsewhere(call, topic, record);
}

/* ---- the request ---- */

static struct record_header *last_new_header(const struct new_record *record, struct str name)
{
    for (int32_t i = record->header_count - 1; i >= 0; i--) {
        if (str_equal(record->headers[i].key, name))
            return &record->headers[i];
    }
    return NULL;
}

static void remove_new_headers(struct new_record *record, struct str name)
{
    int32_t kept = 0;

    for (int32_t i = 0; i < record->header_count; i++) {
        if (!str_equal(record->headers[i].key, name))
            record->headers[kept++] = record->headers[i];
    }
    record->header_count = kept;
}

/* Returns false if it has ended the call. */
static bool set_key_and_value(struct http_call *call, struct new_record *record, struct new_part parts[2])
{
    for (enum record_part part = RECORD_KEY; part <= RECORD_VALUE; part++) {
        struct record_header *header = last_new_header(record, schema_header_name(part));

        if (str_is_null(parts[part].json))
            continue;
        if (header != NULL)
            parts[part].header = header->value;
        if (!new_part_encode(call, part, &parts[part]))
            return false;
        if (header != NULL && parts[part].is_schema_in_header)
            header->value = parts[part].header;
        else
            remove_new_headers(record, schema_header_name(part)); /* it would override the new ID */
    }
    record->key = parts[RECORD_KEY].bytes;
    record->value = parts[RECORD_VALUE].bytes;
    return true;
}

void handle_post_record(struct http_call *call)
{
    struct new_part parts[2] = {0};
    const struct metadata_topic *topic;
    struct new_record record;
    int64_t offset;

    if (!api_require(call, ACL_WRITE, ACL_TOPIC, call->values[0]) || !read_new_record(call, &record, parts))
        return;
    topic = api_topic(call);
    if (topic == NULL || !api_require_partition(call, topic, record.partition) ||
        !set_key_and_value(call, &record, parts) || !check_changed_offset(call, topic, &record) ||
        !place_scheduled_record(call, topic, &record) || !api_produce_record(call, topic, &record, &offset))
        return;
    json_open(&call->response_body, NULL, '{');
    json_put_number(&call->response_body, "partition", record.partition);
    json_put_number(&call->response_body, "offset", offset);
    json_put_number(&call->response_body, "time_ms", record.time_ms);
    if (!str_is_null(parts[RECORD_KEY].json) && !parts[RECORD_KEY].is_schema_in_header)
        json_put_number(&call->response_body, "key_schema_id", load_be32(record.key.at + 1));
    if (!str_is_null(parts[RECORD_VALUE].json) && !parts[RECORD_VALUE].is_schema_in_header)
        json_put_number(&call->response_body, "value_schema_id", load_be32(record.value.at + 1));
    if (parts[RECORD_KEY].warning != NULL)
        json_put_text(&call->response_body, "key_warning", str_of(parts[RECORD_KEY].warning));
    if (parts[RECORD_VALUE].warning != NULL)
        json_put_text(&call->response_body, "value_warning", str_of(parts[RECORD_VALUE].warning));
    json_close(&call->response_body, '}');
    http_respond(call, 201, API_JSON);
}

void handle_get_examples(struct http_call *call)
{
    if (!api_require(call, ACL_WRITE, ACL_TOPIC, call->values[0]) || api_topic(call) == NULL)
        return;
    json_open(&call->response_body, NULL, '{');
    if (!new_part_put_example(call, RECORD_KEY) || !new_part_put_example(call, RECORD_VALUE))
        return;
    json_close(&call->response_body, '}');
    api_respond(call);
}
