/* The response has ids and keys, so the request needs Read on the topic, and not only Describe. */
#include "broker/services/relay/scheduled_records.h"

#include "broker/core/metadata/configs/extra_configs.h"
#include "broker/core/partition/partition_log.h"
#include "broker/core/request/call.h"
#include "broker/core/request/error_map.h"
#include "broker/core/request/lookup.h"
#include "broker/services/relay/query.h"
#include "broker/services/relay/relay.h"
#include "common/minmax.h"
#include "protocol/error_codes.h"
#include "protocol/ops/scheduled/headers.h"

static void respond_with_scheduled(struct call *call, enum kafka_error error, int64_t high_watermark)
{
    const struct list_offsets_request *request = call->request;
    struct relay_query *query = call->state;
    scheduled_answer answer;
    struct list_offsets_response_topic_response topic = {
        .name = request->topics->name, .partitions = &answer, .partitions_count = 1};

    CALL_RESPONSE(list_offsets_response, response);
    response.topics = &topic;
    response.topics_count = 1;
    message_init(&list_offsets_response_partition_response_schema, &answer);
    answer.partition_index = request->topics->partitions->partition_index;
    answer.error_code = error;
    if (error == KAFKA_NONE) {
        answer.offset = high_watermark;
        answer.scanned_offset = query->scanned_offset;
        answer.applied_offset = query->applied_offset;
        answer.scheduled_cursor = query->cursor;
        answer.scheduled_cursor_count = CURSOR_LENGTH;
        answer.scheduled = query->records;
        answer.scheduled_count = query->count;
    }
    if (query->partition != NULL)
        partition_unref(query->partition);
    call_respond(call, &response);
}

static void finish_scheduled_query(struct call *call)
{
    struct relay_query *query = call->state;
    enum pst_status status = query->status;
    struct log_offsets offsets = {0};

    if (status == PST_OK)
        status = relay_query_read_log(query, call->env->clock, call->arena);
    if (status == PST_OK)
        status = partition_leader_offsets(query->partition, &offsets);
    if (status == PST_AGAIN || status == PST_BUSY)
        respond_with_scheduled(call, KAFKA_OFFSET_NOT_AVAILABLE, -1);
    else
        respond_with_scheduled(call, error_of_status(status), offsets.high_watermark);
}

static void continue_scheduled_query(struct relay_query *query)
{
    call_on_user_worker(query->arg, finish_scheduled_query);
}

static bool is_scheduled_request_valid(const struct list_offsets_request *request)
{
    return request->topics_count == 1 && request->topics->partitions_count == 1 &&
           request->scheduled_mode >= SCHEDULED_LIST && request->scheduled_mode <= SCHEDULED_TRACE &&
           request->scheduled_cursor_count == CURSOR_LENGTH && request->scheduled_cursor[CURSOR_NEXT] >= 0 &&
           request->find_value.length <= SCHEDULE_ID_BYTES_MAX && request->scheduled_offset >= 0;
}

static enum kafka_error find_waiting_partition(struct call *call, struct relay_query *query)
{
    const struct list_offsets_request *request = call->request;
    const struct list_offsets_request_partition *want = request->topics->partitions;
    const struct metadata_image *image = call_image(call);
    struct partition *partition;
    enum kafka_error error =
        call_partition(call, ACL_READ, request->topics->name, want->partition_index, &partition);

    if (error != KAFKA_NONE)
        return error;
    query->partition = partition;
    if (image == NULL)
        return KAFKA_UNKNOWN_SERVER_ERROR;
    if (extra_config_text(image, EXTRA_TOPIC_DELIVER_TO, request->topics->name).length == 0)
        return KAFKA_INVALID_CONFIG;
    return partition_check_leader(partition, want->current_leader_epoch);
}

void scheduled_records_respond(struct call *call)
{
    const struct list_offsets_request *request = call->request;
    int32_t room = (int32_t)min_i64(max_i64(request->find_limit, 1), SCHEDULED_RECORDS_MAX);
    struct relay_query *query = arena_alloc(call->arena, sizeof *query);
    scheduled_record *records = arena_array(call->arena, (size_t)room, sizeof *records);
    enum kafka_error error;

    if (query == NULL || records == NULL) {
        call_fail(call, "out of memory");
        return;
    }
    if (!is_scheduled_request_valid(request)) {
        call_refuse(call, KAFKA_INVALID_REQUEST);
        return;
    }
    *query = (struct relay_query){.mode = (enum scheduled_mode)request->scheduled_mode,
                                  .id = request->find_value.length == 0 ? str_null() : request->find_value,
                                  .offset = request->scheduled_offset,
                                  .records = records,
                                  .room = room,
                                  .asked = continue_scheduled_query,
                                  .arg = call};
    memcpy(query->cursor, request->scheduled_cursor, sizeof query->cursor);
    call->state = query;
    error = find_waiting_partition(call, query);
    if (error == KAFKA_NONE && !relay_ask(relay_of(call->env), query))
        error = KAFKA_OFFSET_NOT_AVAILABLE;
    if (error != KAFKA_NONE)
        respond_with_scheduled(call, error, -1);
}

/* Describe is enough for these values, as it is for the offsets. */
void scheduled_records_describe(const struct call *call, const struct partition *partition,
                                struct list_offsets_response_partition_response *ret)
{
    int64_t now_ms = clock_wall_ms(call->env->clock);
    struct relay_status status;

    if (!relay_delivery_status(relay_of(call->env), &partition->topic_id, partition->index, &status))
        return;
    ret->waiting = status.waiting;
    ret->delivered = status.moved;
    ret->next_due_ms = status.next_due_ms == INT64_MAX ? -1 : status.next_due_ms;
    ret->lateness_ms = status.lateness_ms;
    ret->overdue_ms = status.next_due_ms < now_ms ? now_ms - status.next_due_ms : 0;
    if (status.problem != NULL)
        ret->delivery_problem = str_of(status.problem);
}
