#include "protocol/ops/blocking_client.h"

#include "common/minmax.h"
#include "protocol/api.h"
#include "protocol/offset_times.h"
#include "protocol/single_produce.h"

#include "msg/fetch.h"
#include "msg/find_coordinator.h"
#include "msg/list_offsets.h"
#include "msg/metadata.h"

#define OLDEST_VERSION        4 /* of Fetch and Metadata, with `uses_names` */
#define FETCH_BY_NAME_VERSION 12
#define FETCH_BY_ID_VERSION   13
#define FETCH_WAIT_MS         500
#define BACKOFF_US_MIN        10000
#define BACKOFF_US_MAX        500000

bool blocking_client_init(struct blocking_client *client, struct request_sender *sender,
                          const struct clock *clock)
{
    *client = (struct blocking_client){.sender = sender,
                                       .clock = clock,
                                       .arena = arena_new(BLOCKING_ARENA_BYTES),
                                       .scratch = arena_new(BLOCKING_ARENA_BYTES),
                                       .coordinator = -1};
    return client->arena != NULL && client->scratch != NULL;
}

void blocking_client_free(struct blocking_client *client)
{
    arena_free(client->scratch);
    arena_free(client->arena);
}

static enum kafka_error send_blocking_once(struct blocking_client *client, struct outgoing_request exchange,
                                           int32_t broker)
{
    exchange.broker = broker;
    if (exchange.arena == NULL)
        exchange.arena = client->scratch;
    arena_clear(exchange.arena);
    client->sender->problem = NULL;
    return client->sender->send(client->sender, &exchange);
}

static enum kafka_error routed_topic_update(struct routed_topic *topic,
                                            const struct metadata_response_topic *found, struct arena *arena)
{
    if (found->error_code != KAFKA_NONE)
        return found->error_code;
    if (found->partitions_count <= 0)
        return KAFKA_LEADER_NOT_AVAILABLE;
    if (topic->leaders == NULL) {
        topic->leaders = arena_array(arena, (size_t)found->partitions_count, sizeof *topic->leaders);
        if (topic->leaders == NULL)
            return KAFKA_UNKNOWN_SERVER_ERROR;
        while (topic->partition_count < found->partitions_count)
            topic->leaders[topic->partition_count++] = -1;
    }
    if (uuid_is_zero(&topic->id))
        topic->id = found->topic_id;
    if (!uuid_is_zero(&found->topic_id) && !uuid_equal(&topic->id, &found->topic_id))
        return KAFKA_INCONSISTENT_TOPIC_ID;
    for (int32_t i = 0; i < found->partitions_count; i++) {
        int32_t index = found->partitions[i].partition_index;

        if (index >= 0 && index < topic->partition_count)
            topic->leaders[index] = found->partitions[i].leader_id;
    }
    return KAFKA_NONE;
}

static enum kafka_error look_up_leaders(struct blocking_client *client, struct routed_topic *topic)
{
    struct metadata_request_topic wanted = {.name = topic->name};
    struct metadata_request request = {.topics = &wanted, .topics_count = 1};
    struct metadata_response response = {0};
    struct outgoing_request exchange = {.api_key = API_METADATA,
                                        .version = 12,
                                        .version_min = client->uses_names ? OLDEST_VERSION : 0,
                                        .request = &request,
                                        .response = &response};
    enum kafka_error error = send_blocking_once(client, exchange, TO_ANY_BROKER);

    if (error != KAFKA_NONE)
        return error;
    if (response.topics_count != 1)
        return MALFORMED_RESPONSE;
    return routed_topic_update(topic, response.topics, client->arena);
}

static enum kafka_error look_up_coordinator(struct blocking_client *client,
                                            const struct routed_request *routed)
{
    struct find_coordinator_request request = {.key = routed->group, .key_type = routed->is_transactional_id};
    struct find_coordinator_response response = {0};
    struct outgoing_request exchange = {
        .api_key = API_FIND_COORDINATOR, .version = 3, .request = &request, .response = &response};
    enum kafka_error error = send_blocking_once(client, exchange, TO_ANY_BROKER);

    if (error != KAFKA_NONE)
        return error;
    if (response.error_code == KAFKA_NONE)
        client->coordinator = response.node_id;
    return response.error_code;
}

static enum kafka_error attempt_blocking_request(struct blocking_client *client,
                                                 const struct routed_request *request)
{
    int32_t broker = request->names_broker ? request->exchange.broker : TO_ANY_BROKER;
    enum kafka_error error = KAFKA_NONE;

    if (!str_is_null(request->group)) {
        if (client->coordinator < 0 || request->was_retried)
            error = look_up_coordinator(client, request);
        broker = client->coordinator;
    } else if (request->topic != NULL) {
        if (request->was_retried)
            error = look_up_leaders(client, request->topic);
        broker = request->topic->leaders[request->partition];
        if (error == KAFKA_NONE && broker < 0)
            error = KAFKA_LEADER_NOT_AVAILABLE;
    }
    if (error == KAFKA_NONE)
        error = send_blocking_once(client, request->exchange, broker);
    if (error != KAFKA_NONE)
        return error;
    return request->error_of(request->exchange.response);
}

/* Waits before the next attempt, the longer the more time has passed. Returns false if there must be none. */
static bool await_next_attempt(struct blocking_client *client, enum kafka_error error, int64_t began_us)
{
    int64_t passed_us = clock_monotonic_us(client->clock) - began_us;

    if (error == KAFKA_NONE || error == KAFKA_INCONSISTENT_TOPIC_ID || !kafka_error_is_retriable(error) ||
        passed_us / 1000 >= BLOCKING_TIMEOUT_MS)
        return false;
    return client->sender->wait(client->sender, min_i64(BACKOFF_US_MIN + passed_us / 2, BACKOFF_US_MAX));
}

enum kafka_error blocking_request(struct blocking_client *client, struct routed_request *request)
{
    int64_t began_us = clock_monotonic_us(client->clock);
    enum kafka_error error = attempt_blocking_request(client, request);

    while (await_next_attempt(client, error, began_us)) {
        request->was_retried = true;
        error = attempt_blocking_request(client, request);
    }
    return error;
}

enum kafka_error blocking_open_topic(struct blocking_client *client, struct str name,
                                     struct routed_topic *ret)
{
    int64_t began_us = clock_monotonic_us(client->clock);
    enum kafka_error error;

    *ret = (struct routed_topic){.name = name};
    do
        error = look_up_leaders(client, ret);
    while (error != KAFKA_UNKNOWN_TOPIC_OR_PARTITION && await_next_attempt(client, error, began_us));
    return error;
}

static enum kafka_error error_of_bound(const void *message)
{
    const struct list_offsets_response *response = message;

    if (response->topics_count != 1 || response->topics->partitions_count != 1)
        return MALFORMED_RESPONSE;
    return response->topics->partitions->error_code;
}

enum kafka_error blocking_find_bound(struct blocking_client *client, struct routed_topic *topic,
                                     int32_t partition, enum partition_bound bound, int64_t *ret)
{
    struct list_offsets_request_partition part;
    struct list_offsets_request_topic wanted = {
        .name = topic->name, .partitions = &part, .partitions_count = 1};
    struct list_offsets_request body;
    struct list_offsets_response response = {0};
    struct routed_request request = {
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
    error = blocking_request(client, &request);
    if (error == KAFKA_NONE)
        *ret = response.topics->partitions->offset;
    return error;
}

/* An empty response never means that the records are gone: a new leader's high watermark may be behind. */
static enum kafka_error error_of_blocking_fetch(const void *message)
{
    const struct fetch_response *response = message;
    const struct fetch_response_partition_data *data;

    if (response->error_code != KAFKA_NONE ||
        (response->responses_count == 0 && response->throttle_time_ms > 0))
        return response->error_code;
    if (response->responses_count != 1 || response->responses->partitions_count != 1)
        return MALFORMED_RESPONSE;
    data = response->responses->partitions;
    if (data->error_code == KAFKA_NONE && data->records.length == 0 && response->throttle_time_ms <= 0)
        return KAFKA_OFFSET_NOT_AVAILABLE;
    return data->error_code;
}

enum kafka_error blocking_fetch(struct blocking_client *client, struct routed_topic *topic, int32_t partition,
                                struct blocking_fetch *fetch)
{
    struct fetch_request_partition part;
    struct fetch_request_topic wanted = {
        .topic = topic->name, .topic_id = topic->id, .partitions = &part, .partitions_count = 1};
    struct fetch_request body;
    struct fetch_response response = {0};
    struct routed_request request = {
        {.api_key = API_FETCH,
         .version = client->uses_names ? FETCH_BY_NAME_VERSION : FETCH_BY_ID_VERSION,
         .version_min = client->uses_names ? OLDEST_VERSION : 0,
         .request = &body,
         .response = &response,
         .arena = fetch->arena},
        error_of_blocking_fetch,
        .topic = topic,
        .partition = partition};
    enum kafka_error error;

    message_init(&fetch_request_partition_schema, &part);
    part.partition = partition;
    part.fetch_offset = fetch->offset;
    part.partition_max_bytes = fetch->bytes_max;
    message_init(&fetch_request_schema, &body);
    body.max_wait_ms = FETCH_WAIT_MS;
    body.min_bytes = 1;
    body.isolation_level = fetch->reads_committed;
    body.topics = &wanted;
    body.topics_count = 1;
    error = blocking_request(client, &request);
    fetch->data = error == KAFKA_NONE && response.responses_count > 0 ? response.responses->partitions : NULL;
    fetch->batches =
        fetch->data == NULL ? str_null() : str_of_bytes(fetch->data->records.at, fetch->data->records.length);
    fetch->throttle_ms = response.throttle_time_ms;
    return error;
}

static enum kafka_error error_of_blocking_produce(const void *response)
{
    const produce_result *result = single_produce_result(response);

    return result == NULL ? MALFORMED_RESPONSE : result->error_code;
}

enum kafka_error blocking_produce(struct blocking_client *client, struct routed_topic *topic,
                                  int32_t partition, struct blocking_produce *produce)
{
    struct single_produce single;
    struct produce_response response = {0};
    struct routed_request request = {
        {.api_key = API_PRODUCE, .version = 9, .request = &single.body, .response = &response},
        error_of_blocking_produce,
        .topic = topic,
        .partition = partition};
    enum kafka_error error = KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    const produce_result *result;

    single_produce_init(&single, topic->name, partition, produce->batch, produce->wait_ms);
    if (partition < topic->partition_count)
        error = blocking_request(client, &request);
    /* After a failed retry, `response` may be that of an earlier attempt, whose data is freed. */
    result = error == KAFKA_NONE || !request.was_retried ? single_produce_result(&response) : NULL;
    produce->base_offset = result == NULL ? -1 : result->base_offset;
    produce->refusal = result == NULL ? str_null() : result->error_message;
    produce->throttle_ms = response.throttle_time_ms;
    produce->was_retried = request.was_retried;
    return error;
}
