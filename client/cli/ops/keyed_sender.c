#include "client/cli/ops/keyed_sender.h"

#include "common/bug.h"
#include "protocol/ops/blocking_client.h"
#include "protocol/ops/scheduled/headers.h"
#include "protocol/record_batch_builder.h"

#include <stdlib.h>

#define KEYED_PRODUCE_WAIT_MS 10000

struct keyed_sender {
    struct cli_sender *requests;
    const char *queue;
    struct blocking_client client;
    struct record_batch_builder *builder;
    struct routed_topic topics[QUEUE_TOPIC_COUNT]; /* without `leaders` until the first record */
    char names[QUEUE_TOPIC_COUNT][QUEUE_TOPIC_BYTES];
};

struct keyed_sender *keyed_sender_new(struct cli_sender *requests, const char *queue)
{
    struct keyed_sender *sender = malloc(sizeof *sender);

    if (sender != NULL) {
        *sender = (struct keyed_sender){
            .requests = requests, .queue = queue, .builder = record_batch_builder_new()};
        if (blocking_client_init(&sender->client, &requests->base, &real_clock) && sender->builder != NULL)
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
    blocking_client_free(&sender->client);
    free(sender);
}

static bool build_keyed_batch(struct keyed_sender *sender, const struct pst_record *record,
                              struct key_identity identity, struct str *ret)
{
    struct record_batch_settings settings = {
        .codec = COMPRESS_NONE, .producer_id = identity.producer_id, .size_max = INT32_MAX};
    struct record_header headers[KEYED_HEADERS_MAX] = {0};
    struct str key = str_of_bytes(record->key, record->key_bytes);
    struct str value = str_of_bytes(record->value, record->value_bytes);

    BUG_ON(record->header_count > KEYED_HEADERS_MAX);
    for (size_t i = 0; i < record->header_count; i++) {
        const struct pst_header *header = &record->headers[i];

        headers[i] = (struct record_header){.key = str_of_bytes(header->key, header->key_bytes),
                                            .value = str_of_bytes(header->value, header->value_bytes)};
    }
    settings.base_sequence =
        key_sequence_of(identity, key, value, headers, (int32_t)record->header_count, HEADER_DELAY_MS);
    record_batch_builder_reset(sender->builder, &settings);
    return record_batch_builder_add(sender->builder, clock_wall_ms(&real_clock), key, value, headers,
                                    (int32_t)record->header_count) == PST_OK &&
           record_batch_builder_finish(sender->builder, ret) == PST_OK;
}

bool keyed_sender_send(struct keyed_sender *sender, enum queue_topic which, const struct pst_record *record,
                       struct key_identity identity, int64_t *ret_offset)
{
    struct routed_topic *topic = &sender->topics[which];
    struct str name = queue_topic_name(str_of(sender->queue), which, sender->names[which]);
    struct blocking_produce produce = {.wait_ms = KEYED_PRODUCE_WAIT_MS};
    enum kafka_error error = KAFKA_NONE;

    if (!build_keyed_batch(sender, record, identity, &produce.batch)) {
        cli_error(sender->requests->cli, "out of memory");
        return false;
    }
    if (topic->leaders == NULL)
        error = blocking_open_topic(&sender->client, name, topic);
    if (error == KAFKA_NONE)
        error = blocking_produce(&sender->client, topic, record->partition, &produce);
    if (error == KAFKA_NONE)
        *ret_offset = produce.base_offset;
    else if (error == KAFKA_OUT_OF_ORDER_SEQUENCE_NUMBER)
        cli_error(sender->requests->cli, IDEMPOTENCY_KEY_IN_USE_TEXT);
    else
        cli_error(sender->requests->cli, "%.*s: %.*s", STR_FORMAT(name),
                  STR_FORMAT(produce.refusal.length > 0 ? produce.refusal : str_of(kafka_error_text(error))));
    return error == KAFKA_NONE;
}
