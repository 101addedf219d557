#include "broker/services/admin/rest/api_topics.h"

#include "broker/core/metadata/configs/mirrored_topics.h"
#include "broker/core/metadata/configs/queue_configs.h"
#include "broker/core/metadata/metadata.h"
#include "broker/core/request/env.h"
#include "broker/core/security/authorizer.h"
#include "broker/services/admin/rest/topic_relay.h"
#include "broker/services/admin/stats/remote_logs.h"
#include "broker/services/admin/stats/series.h"
#include "broker/services/http/api_read.h"
#include "broker/services/http/context.h"
#include "broker/services/http/local_client.h"
#include "common/json/json_writer.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

#include "msg/create_topics.h"

#include <math.h>

#define TIMEOUT_MS   30000
#define SETTINGS_MAX 100

/* ---- one topic ---- */

static const char *cleanup_policy(const struct log_config *config)
{
    if (!config->compact)
        return config->delete_expired ? "delete" : "";
    return config->delete_expired ? "compact,delete" : "compact";
}

static void put_bucket_sum(struct buf *to, const struct remote_topic *remote)
{
    struct bucket_sizes sum = {0};

    for (int32_t i = 0; i < remote->topic->partition_count; i++)
        bucket_sizes_add(&sum, remote->bucket[i]);
    json_put_known(to, "remote_bytes", sum.remote_bytes);
    json_put_known(to, "backlog_bytes", sum.backlog_bytes);
}

/* A copy's log applies no retention, but loses its records by the source's, which its settings hold. */
static void read_retention_of_copy(const struct api_env *api, struct str topic, struct log_config *config)
{
    const struct metadata_image *image = metadata_acquire(api->metadata);

    if (topic_is_mirror_copy(image, topic)) {
        const struct metadata_configs *own = metadata_configs_find(image, METADATA_RESOURCE_TOPIC, topic);

        (void)str_parse_i64(config_own_value(TOPIC_RETENTION_MS, own), &config->retention_ms);
        (void)str_parse_i64(config_own_value(TOPIC_RETENTION_BYTES, own), &config->retention_bytes);
    }
    metadata_release(image);
}

/* Writes the topic's fields into an open JSON object. */
static void put_topic(struct http_call *call, const struct remote_topic *remote)
{
    const struct api_env *api = call->admin->api;
    const struct metadata_topic *topic = remote->topic;
    struct topic_facts facts = remote_topic_facts(api, remote);
    struct buf *to = &call->response_body;
    const struct metadata_image *image = metadata_acquire(api->metadata);
    char id[UUID_TEXT_LENGTH + 1];
    struct log_config config;

    uuid_format(&topic->id, id);
    json_put_text(to, "name", metadata_topic_name(topic));
    json_put_text(to, "id", str_of(id));
    json_put_bool(to, "internal", topic->internal);
    json_put_text(to, "queue", queue_of_topic(image, metadata_topic_name(topic)));
    json_put_bool(to, "mirrored", topic_is_mirror_copy(image, metadata_topic_name(topic)));
    metadata_release(image);
    json_put_number(to, "partitions", topic->partition_count);
    json_put_number(to, "replication_factor",
                    topic->partition_count > 0 ? topic->partitions[0]->replica_count : 0);
    json_put_number(to, "offline_partitions", facts.offline);
    json_put_known(to, "bytes", facts.bytes);
    put_bucket_sum(to, remote);
    json_put_known(to, "records_at_most", facts.records_at_most);
    json_put_known(to, "end_offsets_total",
                   facts.offline > 0 || facts.records_at_most < 0 ? -1 : facts.end_total);
    json_put_real(to, "records_per_s",
                  remote->logs != NULL ? NAN : series_topic_rate(call->series, &topic->id));
    json_put_known(to, "written_ms", remote_topic_written_ms(api, remote));
    if (api_may(call, ACL_DESCRIBE_CONFIGS, ACL_TOPIC, metadata_topic_name(topic)) &&
        remote_topic_config(api, remote, &config)) {
        read_retention_of_copy(api, metadata_topic_name(topic), &config);
        json_put_text(to, "cleanup", str_of(cleanup_policy(&config)));
        json_put_number(to, "retention_ms", config.retention_ms);
        json_put_number(to, "retention_bytes", config.retention_bytes);
    } else {
        json_put_null(to, "cleanup");
        json_put_null(to, "retention_ms");
        json_put_null(to, "retention_bytes");
    }
}

const struct metadata_topic *api_topic(struct http_call *call)
{
    struct str name = call->values[0];
    const struct metadata_image *image;
    const struct metadata_topic *topic;

    if (!api_require(call, ACL_DESCRIBE, ACL_TOPIC, name))
        return NULL;
    image = api_image(call);
    if (image == NULL)
        return NULL;
    topic = metadata_topic_find(image, name);
    if (topic == NULL)
        http_problem(call, 404, "UNKNOWN_TOPIC_OR_PARTITION", NULL, "there is no topic %.*s",
                     STR_FORMAT(name));
    return topic;
}

bool api_require_partition(struct http_call *call, const struct metadata_topic *topic, int64_t partition)
{
    if (partition >= topic->partition_count)
        http_problem(call, 404, "UNKNOWN_TOPIC_OR_PARTITION", "partition",
                     "the topic has no partition %lld; its last one is %d", (long long)partition,
                     topic->partition_count - 1);
    return partition < topic->partition_count;
}

/* Responds with the topic and the operations that the user may perform on it. */
static void respond_topic(struct http_call *call, const struct metadata_topic *topic, int status)
{
    int32_t operations = authorized_operations(call->admin->api->authorizer, call->principal, ACL_TOPIC,
                                               metadata_topic_name(topic));
    struct remote_topic remote = {.topic = topic};

    if (!remote_logs_read(call->admin->api, call->principal, call->arena, &remote, 1, REMOTE_ALL)) {
        api_no_memory(call);
        return;
    }
    json_open(&call->response_body, NULL, '{');
    put_topic(call, &remote);
    topic_relay_put(call->admin->api, call->principal, topic, &call->response_body);
    topic_links_put(call, metadata_topic_name(topic));
    json_open(&call->response_body, "operations", '[');
    for (int i = ACL_READ; i <= ACL_OPERATION_MAX; i++) {
        if ((operations & (int32_t)ACL_BIT(i)) != 0)
            json_put_text(&call->response_body, NULL, str_of(acl_code_name(ACL_FIELD_OPERATION, i)));
    }
    json_close(&call->response_body, ']');
    json_close(&call->response_body, '}');
    buf_append_text(&call->response_body, "\n");
    http_respond(call, status, API_JSON);
}

void handle_get_topic(struct http_call *call)
{
    const struct metadata_topic *topic = api_topic(call);

    if (topic != NULL)
        respond_topic(call, topic, 200);
}

/* ---- listing topics ---- */

enum topic_order { BY_NAME, BY_BYTES, BY_RECORDS, BY_RATE, ORDERS };

static bool read_order(struct http_call *call, enum topic_order *ret)
{
    static const char *const orders[ORDERS] = {"name", "-bytes", "-records", "-rate"};
    struct str wanted = http_query_find(&call->query, "sort");

    *ret = BY_NAME;
    if (str_is_null(wanted))
        return true;
    for (int i = 0; i < ORDERS; i++) {
        *ret = (enum topic_order)i;
        if (str_equal_text(wanted, orders[i]))
            return true;
    }
    http_problem(call, 400, NULL, "sort", "sort: expected name, -bytes, -records or -rate");
    return false;
}

struct topic_search {
    struct http_call *call;
    struct api_list list;
    enum topic_order order;
    bool with_internal;
    bool folds_queues; /* only one topic of each queue is listed */
    const struct metadata_image *image;
    int64_t hidden;
    int64_t hidden_of_queues;
    bool failed;
};

static int64_t rank_by_rate(const struct topic_search *search, const struct metadata_topic *topic)
{
    double rate = series_topic_rate(search->call->series, &topic->id);

    return isnan(rate) ? -1 : (int64_t)(rate * 1000);
}

/* Returns the items' topics with their remote partitions, or NULL if out of memory. */
static struct remote_topic *read_listed_topics(struct http_call *call, const struct api_item *items,
                                               size_t count, unsigned details)
{
    struct remote_topic *topics = arena_array(call->arena, count, sizeof *topics);

    for (size_t i = 0; topics != NULL && i < count; i++)
        topics[i].topic = items[i].item;
    return topics != NULL &&
                   remote_logs_read(call->admin->api, call->principal, call->arena, topics, count, details)
               ? topics
               : NULL;
}

/* Returns false if out of memory. */
static bool rank_by_size(struct topic_search *search)
{
    bool by_bytes = search->order == BY_BYTES;
    const struct remote_topic *topics = read_listed_topics(
        search->call, search->list.items, search->list.count, by_bytes ? REMOTE_BYTES : REMOTE_OFFSETS);

    for (size_t i = 0; topics != NULL && i < search->list.count; i++) {
        struct topic_facts facts = remote_topic_facts(search->call->admin->api, &topics[i]);

        search->list.items[i].rank = by_bytes ? facts.bytes : facts.records_at_most;
    }
    return topics != NULL;
}

static bool consider_topic(void *arg, const struct metadata_topic *topic)
{
    struct topic_search *search = arg;
    struct str name = metadata_topic_name(topic);

    if (!api_list_wants(&search->list, name) || !api_may(search->call, ACL_DESCRIBE, ACL_TOPIC, name))
        return true;
    if (topic->internal && !search->with_internal) {
        search->hidden++;
        return true;
    }
    if (search->folds_queues && !str_is_null(queue_of_topic(search->image, name)) &&
        str_is_null(queue_listed_by_topic(search->image, name))) {
        search->hidden_of_queues++;
        return true;
    }
    search->failed = !api_list_add(search->call, &search->list,
                                   search->order == BY_RATE ? rank_by_rate(search, topic) : 0, name, topic);
    return !search->failed;
}

void handle_get_topics(struct http_call *call)
{
    struct topic_search search = {.call = call,
                                  .with_internal = api_flag(call, "internal"),
                                  .folds_queues = api_flag(call, "fold_queues")};
    const struct remote_topic *page = NULL;

    if (!read_order(call, &search.order) || !api_list_begin(call, search.order != BY_NAME, &search.list))
        return;
    search.image = api_image(call);
    if (search.image == NULL)
        return;
    metadata_topic_each(search.image, consider_topic, &search);
    if (!search.failed && (search.order == BY_BYTES || search.order == BY_RECORDS))
        search.failed = !rank_by_size(&search);
    if (!search.failed) {
        api_list_select_page(&search.list);
        page = read_listed_topics(call, search.list.page, search.list.page_count, REMOTE_ALL);
    }
    if (page == NULL) {
        api_no_memory(call);
        return;
    }
    api_list_open(call, &search.list);
    json_put_number(&call->response_body, "hidden_internal", search.hidden);
    if (search.folds_queues)
        json_put_number(&call->response_body, "hidden_of_queues", search.hidden_of_queues);
    json_open(&call->response_body, "topics", '[');
    for (size_t i = 0; i < search.list.page_count; i++) {
        json_open(&call->response_body, NULL, '{');
        put_topic(call, &page[i]);
        json_close(&call->response_body, '}');
    }
    json_close(&call->response_body, ']');
    api_list_end(call);
}

/* ---- creating ---- */

static bool read_topic_to_make(struct http_call *call, struct create_topics_request_creatable_topic *ret)
{
    struct json_item settings, setting;
    int64_t partitions = -1; /* use num.partitions */
    int64_t replicas = -1;   /* use default.replication.factor */

    JSON_READ_FIELDS(api_body(call), {"name", .text = &ret->name, .if_missing = "\"name\" is required"},
                     {"partitions", .number = &partitions}, {"replication_factor", .number = &replicas},
                     {"settings", .item = &settings});
    while (json_next_up_to(&settings, '{', SETTINGS_MAX, "there are too many settings", &setting)) {
        ret->configs[ret->configs_count].name = setting.name;
        json_text(setting, &ret->configs[ret->configs_count++].value);
    }
    if (!api_body_end(call))
        return false;
    for (int32_t i = 0; i < ret->configs_count; i++) {
        if (!api_convert_units(call, ret->configs[i].name, &ret->configs[i].value))
            return false;
    }
    /* the broker rejects 0 */
    ret->num_partitions = partitions < -1 || partitions > INT32_MAX ? 0 : (int32_t)partitions;
    ret->replication_factor = replicas < -1 || replicas > INT16_MAX ? 0 : (int16_t)replicas;
    return true;
}

static const char *wrong_field_of(enum kafka_error error)
{
    switch (error) {
    case KAFKA_INVALID_TOPIC_EXCEPTION:
    case KAFKA_TOPIC_ALREADY_EXISTS:
        return "name";
    case KAFKA_INVALID_PARTITIONS:
        return "partitions";
    case KAFKA_INVALID_REPLICATION_FACTOR:
        return "replication_factor";
    case KAFKA_INVALID_CONFIG:
        return "settings";
    default:
        return NULL;
    }
}

static bool has_topic_id(const struct metadata_image *image, const void *id)
{
    return metadata_topic_find_by_id(image, id) != NULL;
}

/* The controller has created the topic, but this broker cannot describe it. */
static void respond_accepted(struct http_call *call, struct str name)
{
    json_open(&call->response_body, NULL, '{');
    json_put_text(&call->response_body, "name", name);
    buf_append_text(&call->response_body, "}\n");
    http_respond(call, 202, API_JSON);
}

void handle_post_topic(struct http_call *call)
{
    struct create_topics_request_creatable_topic topic;
    struct create_topics_request request;
    struct create_topics_response response;
    const struct metadata_image *image;
    const struct metadata_topic *made;

    message_init(&create_topics_request_creatable_topic_schema, &topic);
    topic.name = str_null();
    topic.configs = arena_array(call->arena, SETTINGS_MAX, sizeof *topic.configs);
    if (topic.configs == NULL) {
        api_no_memory(call);
        return;
    }
    if (!read_topic_to_make(call, &topic))
        return;
    message_init(&create_topics_request_schema, &request);
    request.topics = &topic;
    request.topics_count = 1;
    request.timeout_ms = TIMEOUT_MS;
    if (!local_client_send_or_fail(call, API_CREATE_TOPICS, 7, &request, &response))
        return;
    if (response.topics_count != 1) {
        http_problem(call, 500, NULL, NULL, "the broker's response has %d topics instead of one",
                     response.topics_count);
        return;
    }
    if (response.topics[0].error_code != KAFKA_NONE) {
        http_kafka_problem(call, response.topics[0].error_code, response.topics[0].error_message,
                           wrong_field_of(response.topics[0].error_code));
        return;
    }
    api_await_change(call, has_topic_id, &response.topics[0].topic_id);
    image = api_image(call);
    if (image == NULL)
        return;
    made = metadata_topic_find_by_id(image, &response.topics[0].topic_id);
    if (made == NULL)
        respond_accepted(call, topic.name);
    else
        respond_topic(call, made, 201);
}
