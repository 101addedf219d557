#include "broker/core/api/data/produce_outcome.h"

#include "broker/core/partition/partition_log.h"
#include "broker/core/partition/partition_table.h"
#include "broker/core/request/error_map.h"
#include "broker/core/request/leader_hints.h"
#include "common/os/logger.h"
#include "protocol/error_codes.h"
#include "protocol/record_batch.h"
#include "protocol/record_stream.h"

#include <inttypes.h>

#define REFUSAL_PAUSE_US       10000000 /* between two log lines about the same kind of refusal */
#define ERRORS_SHOWN_MAX       3        /* record errors that are repeated in the error message */
#define TYPE_ERRORS_MAX        1000
#define INVALID_TIMESTAMP_TEXT "One or more records have been rejected due to invalid timestamp"

/* Lists the rejected records with Kafka's messages. Clients use the list to tell them from the other
 * records of the batch. */
static void set_record_errors(struct arena *arena, const struct partition *partition,
                              const struct log_append *append, partition_produce_response *response)
{
    const struct log_bad_records *bad = append->bad;
    struct produce_response_batch_index_and_error_message *errors =
        arena_array(arena, bad->count, sizeof *errors);
    struct buf shown;

    if (errors == NULL)
        return;
    response->record_errors = errors;
    response->record_errors_count = (int32_t)bad->count;
    if (bad->text != NULL) { /* there is one record, and error_message has the same text */
        errors[0].batch_index = bad->at[0].index;
        errors[0].batch_index_error_message = str_of(bad->text);
        return;
    }
    buf_init(&shown, 4096);
    for (unsigned i = 0; i < bad->count; i++) {
        errors[i].batch_index = bad->at[i].index;
        errors[i].batch_index_error_message = str_of(
            append->outcome == APPEND_INVALID_RECORD
                ? arena_printf(arena,
                               "Compacted topic cannot accept message without key in topic partition %s-%d",
                               partition->topic, partition->index)
                : arena_printf(arena,
                               "Timestamp %" PRId64
                               " of message with offset %d is out of range. The timestamp "
                               "should be within [%" PRId64 ", %" PRId64 "]",
                               bad->at[i].timestamp_ms, bad->at[i].index, bad->earliest_ms, bad->latest_ms));
        if (i < ERRORS_SHOWN_MAX)
            buf_printf(&shown, "%sRecordError(batchIndex=%d, message='%.*s')", i > 0 ? ", " : "",
                       errors[i].batch_index, STR_FORMAT(errors[i].batch_index_error_message));
    }
    response->error_message =
        str_of(append->outcome == APPEND_INVALID_TIMESTAMP
                   ? INVALID_TIMESTAMP_TEXT
                   : arena_printf(
                         arena,
                         "One or more records have been rejected due to %u record errors in total, and only "
                         "showing the first three errors at most: [%.*s]",
                         bad->count, STR_FORMAT(buf_view(&shown))));
    buf_free(&shown);
}

static bool has_append_time(const struct log_append *append)
{
    struct record_batch_info info;

    return record_batch_read_header(append->bytes, append->size_bytes, &info) == PST_OK &&
           (info.attributes & RECORD_BATCH_LOG_APPEND_TIME) != 0;
}

/* The timestamp type is a property of the batch, but Kafka reports an error for each record. */
static void set_type_errors(struct arena *arena, const struct log_append *append,
                            partition_produce_response *response)
{
    struct produce_response_batch_index_and_error_message *errors =
        arena_array(arena, TYPE_ERRORS_MAX, sizeof *errors);
    struct record_stream records;
    struct record record;
    int32_t count = 0;

    if (errors == NULL)
        return;
    record_stream_open_keys(&records, append->bytes, append->size_bytes);
    for (; count < TYPE_ERRORS_MAX && record_stream_next(&records, &record) == PST_OK; count++) {
        errors[count].batch_index = count;
        errors[count].batch_index_error_message = str_of(arena_printf(
            arena,
            "Invalid timestamp type in message DefaultRecord(offset=%" PRId64 ", timestamp=%" PRId64
            ", key=%zu bytes, value=%zu bytes). Producer should not set timestamp type to LogAppendTime.",
            record.offset, record.timestamp_ms, record.key.length,
            record.value.length + records.omitted_bytes));
    }
    record_stream_close(&records);
    response->record_errors = errors;
    response->record_errors_count = count;
    response->error_message = STR_LITERAL(INVALID_TIMESTAMP_TEXT);
}

static bool is_refusal_due(_Atomic int64_t *due_us)
{
    int64_t now_us = clock_monotonic_us(&real_clock), old_us = *due_us;

    return now_us >= old_us && atomic_compare_exchange_strong(due_us, &old_us, now_us + REFUSAL_PAUSE_US);
}

/* Producers do not retry these batches, and many applications ignore the error. */
static void log_exceeded_limit(struct partition *partition, const struct log_append *append)
{
    static _Atomic int64_t size_due_us, time_due_us;
    bool is_large = append->outcome == APPEND_TOO_LARGE || append->outcome == APPEND_LIST_TOO_LARGE;
    const char *reason = append->text != NULL ? append->text : "";
    struct log_config config;

    if ((!is_large && append->outcome != APPEND_INVALID_TIMESTAMP) ||
        !is_refusal_due(is_large ? &size_due_us : &time_due_us) || partition_is_stalled(partition) ||
        !partition_log_config(partition, &config))
        return;
    if (is_large)
        LOG_WARN("api.produce.too_large",
                 "topic=%s bytes=%" PRIu32 " max_message_bytes=%" PRId64 " segment_bytes=%" PRId64
                 " reason=\"%s\"",
                 partition->topic, append->size_bytes, (int64_t)config.max_message_bytes,
                 (int64_t)config.segment_bytes, reason);
    else
        LOG_WARN("api.produce.timestamp",
                 "topic=%s before_max_ms=%" PRId64 " after_max_ms=%" PRId64 " reason=\"%s\"",
                 partition->topic, config.timestamp_before_max_ms, config.timestamp_after_max_ms, reason);
}

void produce_set_outcome(struct arena *arena, struct partition *partition, const struct log_append *append,
                         partition_produce_response *response)
{
    response->error_code = error_of_append(append->outcome);
    response->base_offset = append->base_offset;
    response->log_append_time_ms = append->append_time_ms;
    response->log_start_offset = append->log_start_offset;
    if (response->error_code == KAFKA_NONE)
        return;
    log_exceeded_limit(partition, append);
    response->error_message = str_of(append->text);
    if (append->outcome == APPEND_OFFLINE && atomic_load(&partition->deleted)) {
        response->error_code = KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
        response->error_message = str_null();
        response->log_start_offset = -1;
    }
    if (append->outcome == APPEND_NO_SPACE)
        response->error_message = STR_LITERAL("no space left in the log directory; free some, then retry");
    if (append->outcome == APPEND_CORRUPT || append->outcome == APPEND_TOO_LARGE ||
        append->outcome == APPEND_LIST_TOO_LARGE || response->error_code == KAFKA_KAFKA_STORAGE_ERROR)
        response->log_start_offset = -1;
    if (append->bad != NULL)
        set_record_errors(arena, partition, append, response);
    else if (append->outcome == APPEND_INVALID_TIMESTAMP && has_append_time(append))
        set_type_errors(arena, append, response);
}

/* ---- topics that were deleted and created again ---- */

bool produce_has_other_log(const struct call *call, struct str topic, const struct uuid *topic_id,
                           int32_t index)
{
    struct partition *partition;
    bool is_other;

    if (partition_table_find(call->env->partition_table, topic, index, &partition) != PST_OK)
        return false;
    is_other = !uuid_equal(&partition->topic_id, topic_id);
    partition_unref(partition);
    return is_other;
}

bool produce_has_stale_log(const struct call *call, const struct uuid *topic_id, int32_t index)
{
    const struct metadata_image *image = metadata_acquire(call->env->metadata);
    const struct metadata_topic *topic = metadata_topic_find_by_id(image, topic_id);
    bool is_stale = topic != NULL && produce_has_other_log(call, metadata_topic_name(topic), topic_id, index);

    metadata_release(image);
    return is_stale;
}

/* ---- leader hints ---- */

#define LEADERS_NAMED_FROM 10

static void name_leaders_of_topic(struct leader_hints *hints,
                                  struct produce_response_topic_produce_response *topic)
{
    for (int32_t i = 0; i < topic->partition_responses_count; i++) {
        partition_produce_response *part = &topic->partition_responses[i];

        if (part->error_code != KAFKA_NOT_LEADER_OR_FOLLOWER)
            continue;
        if (hints->call->version < PRODUCE_BY_ID_FROM)
            leader_hints_find(hints, topic->name, part->index, &part->current_leader.leader_id,
                              &part->current_leader.leader_epoch);
        else
            leader_hints_find_by_id(hints, &topic->topic_id, part->index, &part->current_leader.leader_id,
                                    &part->current_leader.leader_epoch);
    }
}

void produce_name_leaders(struct call *call, struct produce_response *response)
{
    struct leader_hints hints = {.call = call};

    if (call->version < LEADERS_NAMED_FROM)
        return;
    for (int32_t i = 0; i < response->responses_count; i++)
        name_leaders_of_topic(&hints, &response->responses[i]);
    response->node_endpoints = arena_array(call->arena, hints.count, sizeof *response->node_endpoints);
    for (uint32_t i = 0; i < hints.count && response->node_endpoints != NULL; i++) {
        const struct leader_node *node = &hints.nodes[i];

        response->node_endpoints[response->node_endpoints_count++] =
            (struct produce_response_node_endpoint){.node_id = node->id,
                                                    .host = node->endpoint->host,
                                                    .port = node->endpoint->port,
                                                    .rack = node->rack};
    }
}
