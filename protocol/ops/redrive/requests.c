#include "protocol/ops/redrive/requests.h"

#include "common/minmax.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"
#include "protocol/offset_times.h"

#include "msg/find_coordinator.h"
#include "msg/list_offsets.h"
#include "msg/metadata.h"

#include <stdarg.h>
#include <stdio.h>

#define BACKOFF_US_MIN 10000
#define BACKOFF_US_MAX 500000

bool redrive_fail(struct redrive_client *client, enum kafka_error error, const char *format, ...)
{
    struct redrive_result *result = client->result;
    va_list arguments;
    size_t length;

    va_start(arguments, format);
    vsnprintf(result->problem, sizeof result->problem, format, arguments);
    va_end(arguments);
    length = strlen(result->problem);
    if (error != KAFKA_NONE)
        snprintf(result->problem + length, sizeof result->problem - length, ": %s", kafka_error_text(error));
    result->error = error;
    return false;
}

bool redrive_out_of_memory(struct redrive_client *client)
{
    redrive_fail(client, KAFKA_NONE, "out of memory");
    client->result->error = KAFKA_UNKNOWN_SERVER_ERROR;
    return false;
}

static enum kafka_error exchange_through_host(struct redrive_client *client, struct outgoing_request exchange,
                                              int32_t broker)
{
    exchange.broker = broker;
    if (exchange.arena == NULL)
        exchange.arena = client->scratch;
    arena_clear(exchange.arena);
    return client->host->sender->send(client->host->sender, &exchange);
}

static enum kafka_error take_topic_leaders(struct redrive_client *client, struct redrive_topic *topic,
                                           const struct metadata_response_topic *found)
{
    if (found->error_code != KAFKA_NONE)
        return found->error_code;
    if (found->partitions_count <= 0)
        return KAFKA_LEADER_NOT_AVAILABLE;
    if (topic->leaders == NULL) {
        topic->id = found->topic_id;
        topic->partition_count = found->partitions_count;
        topic->leaders = arena_array(client->arena, (size_t)topic->partition_count, sizeof *topic->leaders);
    }
    if (topic->leaders == NULL)
        return KAFKA_UNKNOWN_SERVER_ERROR;
    if (!uuid_equal(&topic->id, &found->topic_id))
        return KAFKA_INCONSISTENT_TOPIC_ID;
    for (int32_t i = 0; i < found->partitions_count; i++) {
        int32_t index = found->partitions[i].partition_index;

        if (index >= 0 && index < topic->partition_count)
            topic->leaders[index] = found->partitions[i].leader_id;
    }
    return KAFKA_NONE;
}

static enum kafka_error look_up_leaders(struct redrive_client *client, struct redrive_topic *topic)
{
    struct metadata_request_topic wanted = {.name = topic->name};
    struct metadata_request request = {.topics = &wanted, .topics_count = 1};
    struct metadata_response response = {0};
    struct outgoing_request exchange = {
        .api_key = API_METADATA, .version = 12, .request = &request, .response = &response};
    enum kafka_error error = exchange_through_host(client, exchange, TO_ANY_BROKER);

    if (error != KAFKA_NONE)
        return error;
    if (response.topics_count != 1)
        return MALFORMED_RESPONSE;
    return take_topic_leaders(client, topic, response.topics);
}

static enum kafka_error look_up_coordinator(struct redrive_client *client)
{
    struct find_coordinator_request request = {.key = client->group};
    struct find_coordinator_response response = {0};
    struct outgoing_request exchange = {
        .api_key = API_FIND_COORDINATOR, .version = 3, .request = &request, .response = &response};
    enum kafka_error error = exchange_through_host(client, exchange, TO_ANY_BROKER);

    if (error != KAFKA_NONE)
        return error;
    if (response.error_code == KAFKA_NONE)
        client->coordinator = response.node_id;
    return response.error_code;
}

static enum kafka_error attempt_redrive_request(struct redrive_client *client,
                                                const struct redrive_request *request)
{
    int32_t broker = TO_ANY_BROKER;
    enum kafka_error error = KAFKA_NONE;

    if (request->is_for_coordinator) {
        if (client->coordinator < 0 || request->was_retried)
            error = look_up_coordinator(client);
        broker = client->coordinator;
    } else if (request->topic != NULL) {
        if (request->was_retried)
            error = look_up_leaders(client, request->topic);
        broker = request->topic->leaders[request->partition];
        if (error == KAFKA_NONE && broker < 0)
            error = KAFKA_LEADER_NOT_AVAILABLE;
    }
    if (error == KAFKA_NONE)
        error = exchange_through_host(client, request->exchange, broker);
    if (error != KAFKA_NONE)
        return error;
    return request->error_of(request->exchange.response);
}

/* Waits before the next attempt, the longer the more time has passed. Returns false if there must be none. */
static bool await_next_attempt(struct redrive_client *client, enum kafka_error error, int64_t began_us)
{
    int64_t passed_us = redrive_now_us(client) - began_us;

    if (error == KAFKA_NONE || error == KAFKA_INCONSISTENT_TOPIC_ID || !kafka_error_is_retriable(error) ||
        passed_us / 1000 >= REDRIVE_TIMEOUT_MS)
        return false;
    return client->host->sender->wait(client->host->sender,
                                      min_i64(BACKOFF_US_MIN + passed_us / 2, BACKOFF_US_MAX));
}

enum kafka_error redrive_request(struct redrive_client *client, struct redrive_request *request)
{
    int64_t began_us = redrive_now_us(client);
    enum kafka_error error = attempt_redrive_request(client, request);

    while (await_next_attempt(client, error, began_us)) {
        request->was_retried = true;
        error = attempt_redrive_request(client, request);
    }
    return error;
}

bool redrive_topic_open(struct redrive_client *client, struct str name, struct redrive_topic *ret)
{
    int64_t began_us = redrive_now_us(client);
    enum kafka_error error;

    *ret = (struct redrive_topic){.name = name};
    do
        error = look_up_leaders(client, ret);
    while (error != KAFKA_UNKNOWN_TOPIC_OR_PARTITION && await_next_attempt(client, error, began_us));
    return error == KAFKA_NONE || redrive_fail(client, error, "%.*s", STR_FORMAT(name));
}

static enum kafka_error error_of_bound(const void *message)
{
    const struct list_offsets_response *response = message;

    if (response->topics_count != 1 || response->topics->partitions_count != 1)
        return MALFORMED_RESPONSE;
    return response->topics->partitions->error_code;
}

bool redrive_find_bound(struct redrive_client *client, struct redrive_topic *topic, int32_t partition,
                        enum redrive_bound bound, int64_t *ret)
{
    struct list_offsets_request_partition part;
    struct list_offsets_request_topic wanted = {
        .name = topic->name, .partitions = &part, .partitions_count = 1};
    struct list_offsets_request body;
    struct list_offsets_response response = {0};
    struct redrive_request request = {
        {.api_key = API_LIST_OFFSETS, .version = 5, .request = &body, .response = &response},
        error_of_bound,
        .topic = topic,
        .partition = partition};
    enum kafka_error error;

    message_init(&list_offsets_request_partition_schema, &part);
    part.partition_index = partition;
    part.timestamp = bound == BOUND_START ? TIME_EARLIEST : TIME_LATEST;
    message_init(&list_offsets_request_schema, &body);
    body.replica_id = -1;
    body.isolation_level = bound == BOUND_LAST_STABLE;
    body.topics = &wanted;
    body.topics_count = 1;
    error = redrive_request(client, &request);
    if (error != KAFKA_NONE)
        return redrive_fail(client, error, "%.*s %d", STR_FORMAT(topic->name), partition);
    *ret = response.topics->partitions->offset;
    return true;
}
