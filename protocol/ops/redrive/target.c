#include "protocol/ops/redrive/target.h"

#include "common/minmax.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

#include "msg/init_producer_id.h"

#define FETCH_BYTES     (128 << 10) /* originals may lie far apart */
#define PRODUCE_WAIT_MS 5000

bool target_open(struct redrive_target *target, struct redrive_client *client, struct str name)
{
    *target = (struct redrive_target){.client = client, .producer_id = NO_PRODUCER_ID};
    target->cursor =
        (struct fetch_cursor){.client = client, .topic = &target->topic, .fetch_bytes = FETCH_BYTES};
    if (!redrive_topic_open(client, name, &target->topic))
        return false;
    target->partitions =
        arena_array(client->base.arena, (size_t)target->topic.partition_count, sizeof *target->partitions);
    return target->partitions != NULL || redrive_out_of_memory(client);
}

static bool refresh_target_end(struct redrive_target *target, int32_t partition)
{
    return redrive_find_bound(target->client, &target->topic, partition, BOUND_HIGH_WATERMARK,
                              &target->partitions[partition].end);
}

enum pst_status target_read_original(struct redrive_target *target, const struct redrive_item *item)
{
    const struct dead_letter *origin = &item->origin;
    bool has_id = !uuid_is_zero(&origin->topic_id);
    struct target_partition *partition;
    enum pst_status status;

    if (origin->partition >= target->topic.partition_count ||
        (has_id && !uuid_equal(&origin->topic_id, &target->topic.id)))
        return PST_EOF;
    partition = &target->partitions[origin->partition];
    if (origin->offset >= partition->end && !refresh_target_end(target, origin->partition))
        return PST_CLOSED;
    if (origin->offset >= partition->end || origin->offset < partition->start)
        return PST_EOF;
    fetch_cursor_seek(&target->cursor, origin->partition, origin->offset, origin->offset + 1);
    status = fetch_cursor_record(&target->cursor);
    partition->start = max_i64(partition->start, target->cursor.log_start);
    /* Without an id, only the time shows that the topic was created again. */
    if (status == PST_OK && !has_id && target->cursor.record.timestamp_ms > item->time_ms)
        return PST_EOF;
    return status;
}

/* ---- appending ---- */

static enum kafka_error error_of_producer_id(const void *response)
{
    return ((const struct init_producer_id_response *)response)->error_code;
}

static bool start_target_producer(struct redrive_target *target)
{
    struct init_producer_id_request body = {
        .transaction_timeout_ms = INT32_MAX, .producer_id = NO_PRODUCER_ID, .producer_epoch = -1};
    struct init_producer_id_response response;
    struct routed_request request = {
        {.api_key = API_INIT_PRODUCER_ID, .version = 2, .request = &body, .response = &response},
        .error_of = error_of_producer_id};
    enum kafka_error error = blocking_request(&target->client->base, &request);

    if (error == KAFKA_CLUSTER_AUTHORIZATION_FAILED) /* the user may write to no topic at all */
        error = KAFKA_TOPIC_AUTHORIZATION_FAILED;
    if (error != KAFKA_NONE)
        return redrive_fail(target->client, error, "cannot write to %.*s", STR_FORMAT(target->topic.name));
    target->producer_id = response.producer_id;
    target->producer_epoch = response.producer_epoch;
    for (int32_t i = 0; i < target->topic.partition_count; i++)
        target->partitions[i].sequence = 0;
    return true;
}

bool target_identify_batch(struct redrive_target *target, int32_t count, struct pending_batch *batch)
{
    struct target_partition *partition = &target->partitions[batch->partition];

    if ((target->producer_id == NO_PRODUCER_ID || partition->sequence > INT32_MAX - count) &&
        !start_target_producer(target))
        return false;
    if (!refresh_target_end(target, (int32_t)batch->partition))
        return false;
    batch->topic_key = progress_key_of_topic(&target->topic.id);
    batch->lowest_offset = partition->end;
    batch->producer_id = target->producer_id;
    batch->producer_epoch = target->producer_epoch;
    batch->sequence = partition->sequence;
    partition->sequence += count;
    return true;
}

static bool is_append_refusal(enum kafka_error error)
{
    switch (error) {
    case KAFKA_MESSAGE_TOO_LARGE:
    case KAFKA_RECORD_LIST_TOO_LARGE:
    case KAFKA_INVALID_RECORD:
    case KAFKA_INVALID_TIMESTAMP:
    case KAFKA_INVALID_TOPIC_EXCEPTION:
    case KAFKA_TOPIC_AUTHORIZATION_FAILED:
    case KAFKA_OUT_OF_ORDER_SEQUENCE_NUMBER:
    case KAFKA_UNKNOWN_PRODUCER_ID:
        return true;
    default:
        return false;
    }
}

struct append_outcome target_append(struct redrive_target *target, const struct pending_batch *batch,
                                    struct record_batch_builder *builder)
{
    struct blocking_produce produce = {.wait_ms = PRODUCE_WAIT_MS};
    enum kafka_error error;

    record_batch_builder_set_producer(builder, batch->producer_id, (int16_t)batch->producer_epoch,
                                      (int32_t)batch->sequence);
    if (record_batch_builder_finish(builder, &produce.batch) != PST_OK)
        return (struct append_outcome){.error = KAFKA_UNKNOWN_SERVER_ERROR};
    error = blocking_produce(&target->client->base, &target->topic, (int32_t)batch->partition, &produce);
    if (error == KAFKA_NONE || error == KAFKA_DUPLICATE_SEQUENCE_NUMBER)
        return (struct append_outcome){.throttle_ms = produce.throttle_ms};
    target->producer_id = NO_PRODUCER_ID; /* no other batch may get the same identity */
    return (struct append_outcome){
        .error = error, .is_refused = is_append_refusal(error), .was_retried = produce.was_retried};
}

/* ---- after an interruption ---- */

bool target_search_batch(struct redrive_target *target, const struct pending_batch *batch,
                         enum batch_arrival *ret)
{
    struct fetch_cursor *cursor = &target->cursor;
    const struct record_batch_info *found = &cursor->batch;
    int32_t partition = (int32_t)batch->partition;
    int64_t next = batch->lowest_offset;
    bool has_gap = false;
    enum pst_status status;

    *ret = ARRIVAL_UNKNOWN;
    if (batch->topic_key != progress_key_of_topic(&target->topic.id) ||
        partition >= target->topic.partition_count)
        return true;
    if (!refresh_target_end(target, partition))
        return false;
    fetch_cursor_seek(cursor, partition, next, target->partitions[partition].end);
    while ((status = fetch_cursor_batch(cursor)) == PST_OK) {
        if (found->producer_id == batch->producer_id && found->base_sequence == batch->sequence) {
            *ret = ARRIVAL_FOUND;
            return true;
        }
        has_gap |= found->base_offset > next || found->record_count == 0;
        cursor->offset = next = found->last_offset + 1;
    }
    if (!has_gap && next >= cursor->end)
        *ret = ARRIVAL_ABSENT;
    return status == PST_EOF;
}
