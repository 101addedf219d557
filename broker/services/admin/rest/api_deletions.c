#include "broker/services/admin/rest/api_deletions.h"

#include "broker/core/metadata/image/image.h"
#include "broker/core/replication/internal_producer.h"
#include "broker/services/http/api_read.h"
#include "broker/services/http/http_sender.h"
#include "broker/services/http/local_client.h"
#include "broker/services/http/other_brokers.h"
#include "common/json/json_writer.h"
#include "protocol/ops/deletion/deletion.h"

#define TOPIC_DELETION_MS 30000
/* A forwarded request shares its connection with the broker's own writes, and must not outlast theirs. */
#define REPLICAS_WAIT_MS  INTERNAL_PRODUCE_TIMEOUT_MS
#define DELETION_ENDS_MAX 10000

/* ---- topics ---- */

/* Returns false if it has ended the call. */
static bool plan_topic_deletion(struct http_call *call, struct topic_deletion *ret)
{
    struct http_sender sender = http_sender_of(call, PLAN_REQUEST_MS);
    enum kafka_error error;

    if (!api_require(call, ACL_DELETE, ACL_TOPIC, call->values[0]))
        return false;
    error = topic_deletion_plan(&(struct records_client){&sender.base, call->arena, PLAN_RETRY_MS},
                                call->values[0], ret);
    if (error != KAFKA_NONE)
        http_kafka_problem(call, error, str_null(), NULL);
    return error == KAFKA_NONE;
}

void handle_get_topic_deletion(struct http_call *call)
{
    struct buf *to = &call->response_body;
    char id[UUID_TEXT_LENGTH + 1];
    struct topic_deletion plan;

    if (!plan_topic_deletion(call, &plan))
        return;
    uuid_format(&plan.id, id);
    json_open(to, NULL, '{');
    json_put_text(to, "topic_id", str_of(id));
    json_put_known(to, "records", plan.record_count);
    json_open(to, "warnings", '[');
    for (size_t i = 0; i < plan.warning_count; i++)
        json_put_text(to, NULL, str_of(plan.warnings[i]));
    json_close(to, ']');
    json_put_text(to, "digest", str_of(plan.digest));
    json_close(to, '}');
    api_respond(call);
}

static bool lacks_topic_id(const struct metadata_image *image, const void *id)
{
    return metadata_topic_find_by_id(image, id) == NULL;
}

void handle_delete_topic(struct http_call *call)
{
    struct http_sender sender = http_sender_of(call, THIS_BROKER_MS);
    struct str digest = http_query_find(&call->query, "digest");
    const struct metadata_image *image = api_image(call);
    const struct metadata_topic *topic = image == NULL ? NULL : metadata_topic_find(image, call->values[0]);
    struct delete_topics_response response;
    struct topic_deletion plan = {0};
    enum kafka_error error;

    if (image == NULL || !local_client_require_controller(call) ||
        (!str_is_null(digest) && !plan_topic_deletion(call, &plan)))
        return;
    if (!str_is_null(digest) && !str_equal_text(digest, plan.digest)) {
        http_problem(
            call, 409, NULL, "digest",
            "nothing was deleted, because the topic has changed since the plan; look at the new plan");
        return;
    }
    error = topics_delete(&(struct records_client){&sender.base, call->arena, TOPIC_DELETION_MS},
                          &call->values[0], 1, str_is_null(digest) ? NULL : &plan.id, &response);
    if (error != KAFKA_NONE) {
        http_kafka_problem(call, error, str_null(), NULL);
    } else if (response.responses[0].error_code != KAFKA_NONE) {
        http_kafka_problem(call, response.responses[0].error_code, response.responses[0].error_message, NULL);
    } else {
        api_await_change(call, lacks_topic_id, topic != NULL ? &topic->id : &(struct uuid){0});
        http_respond(call, 204, API_JSON);
    }
}

/* ---- records ---- */

static bool read_deletion_ends(struct http_call *call, struct deletion_end *ends, size_t *count,
                               struct str *ret_id)
{
    struct json_item body = api_body(call), before, offset;
    int64_t partition = 0;

    JSON_READ_FIELDS(body, {"before", .item = &before}, {"topic_id", .text = ret_id});
    while (json_next_up_to(&before, '{', DELETION_ENDS_MAX, "there are too many partitions", &offset)) {
        if (!str_parse_i64(offset.name, &partition) || partition < 0 || partition > INT32_MAX)
            json_fail(offset, "the keys of \"before\" must be partition numbers");
        ends[*count] = (struct deletion_end){.partition = (int32_t)partition, .time_ms = -1};
        json_number(offset, &ends[(*count)++].offset);
    }
    if (*count == 0)
        json_fail(body,
                  "\"before\" is required: {\"0\": 100} deletes the records of partition 0 below offset 100");
    return api_body_end(call);
}

/* Ends the call with the first error of a partition, and returns whether there is one. */
static bool report_failed_range(struct http_call *call, const struct record_range *ranges, size_t count,
                                bool is_done)
{
    const struct record_range *failed = NULL;
    size_t done = 0;
    struct str text;

    for (size_t i = count; i > 0; i--) {
        failed = ranges[i - 1].error != KAFKA_NONE ? &ranges[i - 1] : failed;
        done += is_done && ranges[i - 1].error == KAFKA_NONE;
    }
    if (failed == NULL)
        return false;
    text = str_is_null(failed->refusal) ? str_of(kafka_error_text(failed->error)) : failed->refusal;
    if (done > 0)
        text = str_of(arena_printf(call->arena, "%.*s; the records of %zu of the %zu partitions were deleted",
                                   STR_FORMAT(text), done, count));
    http_kafka_problem(call, failed->error, text, arena_printf(call->arena, "%d", (int)failed->partition));
    return true;
}

static void delete_planned_records(struct http_call *call, const struct records_client *client,
                                   struct record_range *ranges, size_t count)
{
    struct buf *to = &call->response_body;
    int64_t deleted = 0;

    for (size_t i = 0; i < count; i++)
        deleted += range_count(&ranges[i], ranges[i].cut);
    ranges_delete(client, ranges, count);
    if (report_failed_range(call, ranges, count, true))
        return;
    json_open(to, NULL, '{');
    json_put_number(to, "records", deleted);
    json_open(to, "partitions", '[');
    for (size_t i = 0; i < count; i++) {
        json_open(to, NULL, '{');
        json_put_number(to, "partition", ranges[i].partition);
        json_put_number(to, "start", ranges[i].start);
        json_close(to, '}');
    }
    json_close(to, ']');
    json_close(to, '}');
    api_respond(call);
}

void handle_delete_topic_records(struct http_call *call)
{
    struct http_sender sender = http_sender_of(call, REPLICAS_WAIT_MS + PLAN_REQUEST_MS);
    const struct records_client client = {&sender.base, call->arena, REPLICAS_WAIT_MS};
    struct deletion_end *ends = arena_array(call->arena, DELETION_ENDS_MAX, sizeof *ends);
    struct str wanted_id = str_null();
    struct record_range *ranges = NULL;
    struct metadata_response found;
    char id[UUID_TEXT_LENGTH + 1];
    enum kafka_error error;
    size_t count = 0;

    if (ends != NULL && (!read_deletion_ends(call, ends, &count, &wanted_id) ||
                         !api_require(call, ACL_DELETE, ACL_TOPIC, call->values[0])))
        return;
    error = ends == NULL ? KAFKA_UNKNOWN_SERVER_ERROR : topics_look_up(&client, call->values[0], &found);
    if (error != KAFKA_NONE) {
        http_kafka_problem(call, error, str_null(), NULL);
        return;
    }
    uuid_format(&found.topics->topic_id, id);
    if (!str_is_null(wanted_id) && !str_equal_text(wanted_id, id))
        http_problem(call, 409, NULL, "topic_id",
                     "nothing was deleted, because the topic was deleted and created again");
    else if ((ranges = record_deletion_plan(&client, found.topics, ends, count)) == NULL)
        api_no_memory(call);
    else if (!report_failed_range(call, ranges, count, false))
        delete_planned_records(call, &client, ranges, count);
}
