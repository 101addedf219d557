#include "tests/sim/broker/batches.h"

#include "broker/core/log/lost_end.h"
#include "common/bug.h"
#include "common/minmax.h"
#include "protocol/ops/scheduled/headers.h"

#include "msg/fetch.h"
#include "msg/list_offsets.h"
#include "msg/produce.h"

#include <inttypes.h>

#define BATCH_BYTES_MAX (1 << 20)
#define VALUE_BYTES_MAX 8192

/* Each value is another part of one random text. */
static char all_values[2 * VALUE_BYTES_MAX];

__attribute__((constructor)) static void draw_values(void)
{
    struct dice dice = dice_of(0);

    for (size_t i = 0; i < sizeof all_values; i++)
        all_values[i] = (char)(1 + dice_roll(&dice, 255));
}

static struct str value_of(const struct content *content)
{
    if (content->value_bytes == TOMBSTONE)
        return str_null();
    return str_of_bytes(all_values + content->id * 2731 % VALUE_BYTES_MAX,
                        min_size((size_t)content->value_bytes, VALUE_BYTES_MAX));
}

static struct wire_records encode_batch(struct arena *arena, const struct outgoing_batch *batch)
{
    struct record_batch_builder *builder = record_batch_builder_new();
    struct record_batch_settings settings = {
        .codec = batch->codec,
        .compress_level = COMPRESS_LEVEL_DEFAULT,
        .attributes = batch->transactional_id == NULL ? 0 : RECORD_BATCH_TRANSACTIONAL,
        .leader_epoch = -1,
        .producer_id = batch->producer_id,
        .producer_epoch = batch->epoch,
        .base_sequence = batch->sequence,
        .size_max = BATCH_BYTES_MAX};
    struct str bytes;

    record_batch_builder_reset(builder, &settings);
    for (const struct content *content = batch->contents; content < batch->contents + batch->count;
         content++) {
        struct record_header headers[] = {
            {str_of(ID_HEADER), str_of_bytes(&content->id, sizeof content->id)},
            {str_of(HEADER_DELAY_MS), str_of(arena_printf(arena, "%d", content->delay_ms))}};

        BUG_ON(record_batch_builder_add(builder, content->timestamp_ms, str_of_bytes(&content->key, 1),
                                        value_of(content), headers, content->delay_ms > 0 ? 2 : 1) != PST_OK);
    }
    BUG_ON(record_batch_builder_finish(builder, &bytes) != PST_OK);
    bytes.at = arena_str_dup(arena, bytes);
    record_batch_builder_free(builder);
    return (struct wire_records){.at = (const uint8_t *)bytes.at, .length = bytes.length};
}

enum kafka_error produce_batch(struct client *client, const struct outgoing_batch *batch, int64_t *ret_offset)
{
    struct produce_request_partition_produce_data partition = {.records = encode_batch(client->arena, batch)};
    struct produce_request_topic_produce_data topic = {
        .name = str_of(batch->topic), .partition_data = &partition, .partition_data_count = 1};
    struct produce_request request;
    struct produce_response response;
    const struct produce_response_partition_produce_response *result;

    message_init(&produce_request_schema, &request);
    request.transactional_id = str_of(batch->transactional_id);
    request.acks = batch->producer_id < 0 && dice_hit(&client->dice, 2) ? 1 : -1;
    request.timeout_ms = REQUEST_TIMEOUT_MS;
    request.topic_data = &topic;
    request.topic_data_count = 1;
    for (const struct content *content = batch->contents; content < batch->contents + batch->count; content++)
        trace("send %u to %s: key %c, %d bytes, delay %d, producer %" PRId64 "/%d", content->id, batch->topic,
              content->key, content->value_bytes, content->delay_ms, batch->producer_id, batch->epoch);
    if (!ask(client, API_PRODUCE, batch->adds_partition ? 12 : 11, &request, &response))
        return KAFKA_NETWORK_EXCEPTION;
    result = response.responses->partition_responses;
    *ret_offset = result->base_offset;
    if (succeeded("Produce", result->error_code))
        trace("%s has stored %u at offset %" PRId64, batch->topic, batch->contents->id, *ret_offset);
    return result->error_code;
}

static struct content content_of(struct record *record)
{
    struct content content = {.id = UINT32_MAX,
                              .timestamp_ms = record->timestamp_ms,
                              .value_bytes =
                                  str_is_null(record->value) ? TOMBSTONE : (int)record->value.length};
    struct record_header header;

    while (record_header_next(&record->raw_headers, &header)) {
        if (str_equal_text(header.key, ID_HEADER) && header.value.length == sizeof content.id)
            memcpy(&content.id, header.value.at, sizeof content.id);
    }
    if (content.id == UINT32_MAX || record->key.length != 1 || !str_equal(record->value, value_of(&content)))
        finding("invented", "no client has written the record at offset %" PRId64, record->offset);
    content.key = record->key.at[0];
    return content;
}

/* Like a consumer, this counts a listed transaction as aborted from its first offset to its abort marker. */
static bool follow_aborts(struct fetch_response_partition_data *data, const struct record_batch_info *batch,
                          bool is_abort_marker)
{
    bool is_aborted = false;

    for (int32_t i = 0; i < data->aborted_transactions_count; i++) {
        struct fetch_response_aborted_transaction *aborted = &data->aborted_transactions[i];

        if (aborted->producer_id != batch->producer_id || aborted->first_offset > batch->last_offset)
            continue;
        is_aborted = true;
        if (is_abort_marker)
            aborted->first_offset = INT64_MAX;
    }
    return is_aborted;
}

static void decode_batch(struct fetch_response_partition_data *data, const struct record_batch_info *batch,
                         struct fetched *fetched)
{
    bool is_control = (batch->attributes & RECORD_BATCH_CONTROL) != 0;
    struct record_walker *walker;
    struct record record;

    if (!record_batch_crc_matches(data->records.at, batch->size_bytes) ||
        record_walker_open(data->records.at, batch->size_bytes, BATCH_BYTES_MAX, &walker) != PST_OK)
        finding("invented", "the batch at offset %" PRId64 " is damaged", batch->base_offset);
    while (record_walker_next(walker, &record) == PST_OK) {
        bool is_aborted =
            follow_aborts(data, batch, is_control && str_equal(record.key, str_of_bytes("\0\0\0\0", 4)));

        if (!is_control && record.offset >= fetched->from)
            fetched->records[fetched->count++] =
                (struct fetched_record){content_of(&record), record.offset, is_aborted};
    }
    record_walker_close(walker);
}

static void decode_partition(struct client *client, struct fetch_response_partition_data *data,
                             struct fetched *fetched)
{
    struct wire_records *rest = &data->records;
    struct record_batch_info batch;

    fetched->records = arena_array(client->arena, rest->length / 4 + 1, sizeof *fetched->records);
    fetched->count = 0;
    fetched->next = fetched->from;
    while (rest->length > 0 && record_batch_read_header(rest->at, rest->length, &batch) == PST_OK &&
           batch.size_bytes <= rest->length) {
        decode_batch(data, &batch, fetched);
        fetched->next = batch.last_offset + 1;
        rest->at += batch.size_bytes;
        rest->length -= batch.size_bytes;
    }
}

void decode_batches(struct client *client, struct wire_records bytes, struct fetched *fetched)
{
    decode_partition(client, &(struct fetch_response_partition_data){.records = bytes}, fetched);
}

static bool move_to_start(struct client *client, const char *name, struct fetched *fetched)
{
    struct list_offsets_request_partition partition;
    struct list_offsets_request_topic topic = {
        .name = str_of(name), .partitions = &partition, .partitions_count = 1};
    struct list_offsets_request request;
    struct list_offsets_response response;

    message_init(&list_offsets_request_partition_schema, &partition);
    partition.timestamp = -2;
    message_init(&list_offsets_request_schema, &request);
    request.replica_id = -1;
    request.topics = &topic;
    request.topics_count = 1;
    if (!ask(client, API_LIST_OFFSETS, 7, &request, &response) ||
        !succeeded("ListOffsets", response.topics->partitions->error_code))
        return false;
    if (response.topics->partitions->offset <= fetched->from)
        finding("out of range", "%s refuses offset %" PRId64 ", which is not below its start", name,
                fetched->from);
    fetched->from = response.topics->partitions->offset;
    return true;
}

bool fetch_batches(struct client *client, const char *name, struct fetched *fetched)
{
    struct fetch_request_partition partition;
    struct fetch_request_topic topic = {
        .topic = str_of(name), .partitions = &partition, .partitions_count = 1};
    struct fetch_request request;
    struct fetch_response response;
    struct fetch_response_partition_data *data;

    message_init(&fetch_request_partition_schema, &partition);
    partition.fetch_offset = fetched->from;
    partition.partition_max_bytes = fetched->bytes_max;
    message_init(&fetch_request_schema, &request);
    request.max_wait_ms = fetched->wait_ms;
    request.min_bytes = 1;
    request.isolation_level = fetched->reads_committed;
    request.topics = &topic;
    request.topics_count = 1;
    fetched->began_us = now_us();
    if (!ask(client, API_FETCH, 12, &request, &response) || !succeeded("Fetch", response.error_code))
        return false;
    data = response.responses->partitions;
    if (data->error_code == KAFKA_OFFSET_OUT_OF_RANGE)
        return move_to_start(client, name, fetched) && fetch_batches(client, name, fetched);
    if (!succeeded("Fetch", data->error_code))
        return false;
    if (run->syncs_everything && data->high_watermark >= LOG_GAP_MIN_OFFSETS)
        finding("gap", "%s is synced, but goes on at offset %" PRId64, name, data->high_watermark);
    fetched->start = data->log_start_offset;
    fetched->stable_end = data->last_stable_offset;
    fetched->end = data->high_watermark;
    decode_partition(client, data, fetched);
    trace("%s has %u records from %" PRId64 " to %" PRId64 "%s; start %" PRId64 ", stable %" PRId64
          ", end %" PRId64,
          name, fetched->count, fetched->from, fetched->next,
          fetched->reads_committed ? " (read_committed)" : "", fetched->start, fetched->stable_end,
          fetched->end);
    return true;
}
