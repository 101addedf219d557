#include "client/cli/ops/keyed_sender.h"

#include "common/bug.h"
#include "protocol/api.h"
#include "protocol/ops/redrive/requests.h"
#include "protocol/ops/scheduled/headers.h"
#include "protocol/record_batch_builder.h"

#include "msg/produce.h"

#include <stdlib.h>

#define KEYED_PRODUCE_WAIT_MS 10000

/* A redrive's client already finds leaders and retries. */
struct keyed_sender {
    struct cli_sender *requests;
    const char *queue;
    struct redrive_host host;
    struct redrive_result result;
    struct redrive_client client;
    struct record_batch_builder *builder;
    struct redrive_topic topics[QUEUE_TOPIC_COUNT]; /* without `leaders` until the first record */
    char names[QUEUE_TOPIC_COUNT][QUEUE_TOPIC_BYTES];
};

struct keyed_sender *keyed_sender_new(struct cli_sender *requests, const char *queue)
{
    struct keyed_sender *sender = malloc(sizeof *sender);

    if (sender != NULL) {
        *sender = (struct keyed_sender){.requests = requests,
                                        .queue = queue,
                                        .host = {.clock = &real_clock, .sender = &requests->base},
                                        .client = {.host = &sender->host,
                                                   .result = &sender->result,
                                                   .arena = arena_new(REDRIVE_ARENA_BYTES),
                                                   .scratch = arena_new(REDRIVE_ARENA_BYTES)},
                                        .builder = record_batch_builder_new()};
        if (sender->client.arena != NULL && sender->client.scratch != NULL && sender->builder != NULL)
            return sender;
    }
    keyed_sender_free(sender);
    cli_error(requests->cli, "out of memory");
    return NULL;
}

void keyed_sender_free(struct keyed_sender *sender)
{
    if (sender == NULL)
        return;
    record_batch_builder_free(sender->builder);
    arena_free(sender->client.scratch);
    arena_free(sender->client.arena);
    free(sender);
}

static bool build_keyed_batch(struct keyed_sender *sender, const struct pst_record *record,
                              struct key_identity identity, struct wire_records *ret)
{
    struct record_batch_settings settings = {
        .codec = COMPRESS_NONE, .producer_id = identity.producer_id, .size_max = INT32_MAX};
    struct record_header headers[KEYED_HEADERS_MAX] = {0};
    struct str key = str_of_bytes(record->key, record->key_bytes);
    struct str value = str_of_bytes(record->value, record->value_bytes);
    struct str bytes;

    BUG_ON(record->header_count > KEYED_HEADERS_MAX);
    for (size_t i = 0; i < record->header_count; i++) {
        const struct pst_header *header = &record->headers[i];

        headers[i] = (struct record_header){str_of_bytes(header->key, header->key_bytes),
                                            str_of_bytes(header->value, header->value_bytes)};
    }
    settings.base_sequence =
        key_sequence_of(identity, key, value, headers, (int32_t)record->header_count, HEADER_DELAY_MS);
    record_batch_builder_reset(sender->builder, &settings);
    if (record_batch_builder_add(sender->builder, clock_wall_ms(&real_clock), key, value, headers,
                                 (int32_t)record->header_count) != PST_OK ||
        record_batch_builder_finish(sender->builder, &bytes) != PST_OK)
        return redrive_out_of_memory(&sender->client);
    *ret = (struct wire_records){.at = (const uint8_t *)bytes.at, .length = bytes.length};
    return true;
}

/* Returns NULL unless the response has exactly one result. */
static const struct produce_response_partition_produce_response *
only_result_of(const struct produce_response *response)
{
    if (response->responses_count != 1 || response->responses->partition_responses_count != 1)
        return NULL;
    return response->responses->partition_responses;
}

static enum kafka_error error_of_keyed_produce(const void *response)
{
    return only_result_of(response) == NULL ? MALFORMED_RESPONSE : only_result_of(response)->error_code;
}

static bool produce_keyed_batch(struct keyed_sender *sender, struct redrive_topic *topic,
                                struct produce_request_partition_produce_data *data, int64_t *ret_offset)
{
    struct produce_request_topic_produce_data topic_data = {
        .name = topic->name, .partition_data = data, .partition_data_count = 1};
    struct produce_request body = {
        .acks = -1, .timeout_ms = KEYED_PRODUCE_WAIT_MS, .topic_data = &topic_data, .topic_data_count = 1};
    struct produce_response response = {0};
    struct redrive_request request = {
        {.api_key = API_PRODUCE, .version = 9, .request = &body, .response = &response},
        error_of_keyed_produce,
        .topic = topic,
        .partition = data->index};
    enum kafka_error error = KAFKA_UNKNOWN_TOPIC_OR_PARTITION;

    if (data->index < topic->partition_count)
        error = redrive_request(&sender->client, &request);
    if (error == KAFKA_NONE) {
        *ret_offset = only_result_of(&response)->base_offset;
        return true;
    }
    if (error == KAFKA_OUT_OF_ORDER_SEQUENCE_NUMBER)
        return redrive_fail(&sender->client, KAFKA_NONE, IDEMPOTENCY_KEY_IN_USE_TEXT);
    /* After a retry, `response` may be that of an earlier attempt, whose text is freed. */
    if (!request.was_retried && only_result_of(&response) != NULL &&
        only_result_of(&response)->error_message.length > 0)
        return redrive_fail(&sender->client, KAFKA_NONE, "%.*s: %.*s", STR_FORMAT(topic->name),
                            STR_FORMAT(only_result_of(&response)->error_message));
    return redrive_fail(&sender->client, error, "%.*s", STR_FORMAT(topic->name));
}

bool keyed_sender_send(struct keyed_sender *sender, enum queue_topic which, const struct pst_record *record,
                       struct key_identity identity, int64_t *ret_offset)
{
    struct redrive_topic *topic = &sender->topics[which];
    struct str name = queue_topic_name(str_of(sender->queue), which, sender->names[which]);
    struct produce_request_partition_produce_data data = {.index = record->partition};

    if ((topic->leaders != NULL || redrive_topic_open(&sender->client, name, topic)) &&
        build_keyed_batch(sender, record, identity, &data.records) &&
        produce_keyed_batch(sender, topic, &data, ret_offset))
        return true;
    cli_error(sender->requests->cli, "%s", sender->result.problem);
    return false;
}
