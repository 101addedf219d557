#include "broker/services/queue/api_scheduled.h"

#include "broker/core/metadata/image/image.h"
#include "broker/core/options/options.h"
#include "broker/services/admin/rest/api_record.h"
#include "broker/services/admin/rest/api_topics.h"
#include "broker/services/http/api_read.h"
#include "broker/services/http/context.h"
#include "broker/services/http/local_client.h"
#include "broker/services/http/other_brokers.h"
#include "broker/services/queue/api_queues.h"
#include "common/json/emit.h"
#include "common/json/json_writer.h"
#include "protocol/decode/decoder.h"
#include "protocol/error_codes.h"
#include "protocol/ops/scheduled/headers.h"
#include "protocol/ops/scheduled/walk.h"

#define LEADER_WAIT_MS 5000
#define PAGE_US        INT64_C(5000000) /* afterwards the response ends, and says where to continue */

struct scheduled_call {
    struct scheduled_walk walk;
    struct request_sender sender;
    struct http_call *call; /* NULL once a failed write has ended it */
    const struct metadata_topic *topic;
    int64_t partition; /* -1: all */
};

/* ---- reaching the leaders ---- */

static enum kafka_error ask_leader_for_user(struct request_sender *sender,
                                            const struct outgoing_request *outgoing)
{
    const struct scheduled_call *scheduled = CONTAINER_OF(sender, struct scheduled_call, sender);
    struct http_call *call = scheduled->call;
    int32_t leader =
        call == NULL ? METADATA_NO_LEADER : scheduled->topic->partitions[scheduled->walk.partition]->leader;
    enum pst_status status;

    if (call == NULL || leader == METADATA_NO_LEADER)
        return KAFKA_LEADER_NOT_AVAILABLE;
    status = http_send_to_broker(call, leader, LEADER_WAIT_MS, outgoing->api_key, outgoing->version,
                                 outgoing->request, outgoing->response);
    return error_of_send(call->admin->api, outgoing->api_key, status);
}

static bool pause_scheduled_call(struct request_sender *sender, int64_t wait_us)
{
    struct http_call *call = CONTAINER_OF(sender, struct scheduled_call, sender)->call;

    return call != NULL && http_stream_wait(call, wait_us);
}

static enum kafka_error send_change_for_user(struct scheduled_walk *walk, struct scheduled_change *changes,
                                             size_t count, int64_t *ret_last_offset)
{
    struct scheduled_call *scheduled = CONTAINER_OF(walk, struct scheduled_call, walk);
    int64_t now_ms = clock_wall_ms(scheduled->call->admin->api->clock);
    struct new_record records[SCHEDULED_IDS_MAX];

    for (size_t i = 0; i < count; i++)
        records[i] = (struct new_record){.partition = walk->partition,
                                         .time_ms = now_ms,
                                         .key = changes[i].key,
                                         .headers = changes[i].headers,
                                         .header_count = changes[i].header_count,
                                         .next = i + 1 < count ? &records[i + 1] : NULL};
    if (api_produce_record(scheduled->call, scheduled->topic, records, ret_last_offset))
        return KAFKA_NONE;
    scheduled->call = NULL;
    return KAFKA_UNKNOWN_SERVER_ERROR;
}

/* ---- the response ---- */

static void put_scheduled_key(struct buf *to, struct str key)
{
    if (str_is_null(key)) {
        json_put_null(to, "key");
        return;
    }
    json_open(to, "key", '{');
    if (decode_is_text(key)) {
        json_put_text(to, "text", key);
    } else {
        json_put_name(to, STR_LITERAL("base64"));
        emit_base64(to, key);
    }
    json_close(to, '}');
}

static void put_scheduled_record(struct scheduled_walk *walk, const scheduled_record *record)
{
    struct http_call *call = CONTAINER_OF(walk, struct scheduled_call, walk)->call;
    bool shows_contents = OPTION_NOW(call->options, http_records);
    struct buf *to = &call->response_body;

    json_open(to, NULL, '{');
    json_put_number(to, "partition", walk->partition);
    json_put_number(to, "offset", record->offset);
    json_put_number(to, "stored_offset", record->stored_offset);
    json_put_text(to, "id", shows_contents ? record->id : walk->id);
    put_scheduled_key(to, shows_contents ? record->key : str_null());
    json_put_text(to, "state", str_of(scheduled_state_name(record->state)));
    json_put_known(to, "due_ms", record->due_ms);
    json_put_known(to, "delivered_ms", record->delivered_ms);
    json_close(to, '}');
}

static void end_scheduled_call(const struct scheduled_call *scheduled, enum kafka_error error, int status)
{
    const char *text = scheduled_error_text(error);
    struct http_call *call = scheduled->call;
    struct buf *to = &call->response_body;
    char place[SCHEDULED_PLACE_BYTES];

    if (error == KAFKA_INVALID_CONFIG) {
        http_problem(call, 409, kafka_error_name(error), NULL, "%s", text);
    } else if (error != KAFKA_NONE) {
        text = arena_printf(call->arena, "partition %d: %s", (int)scheduled->walk.partition, text);
        http_kafka_problem(call, error, str_of(text), NULL);
    } else {
        json_close(to, ']');
        json_put_text(to, "next", str_of(scheduled_walk_place(&scheduled->walk, place)));
        json_put_bool(to, "incomplete", scheduled->walk.is_incomplete);
        json_close(to, '}');
        http_respond(call, status, API_JSON);
    }
}

/* ---- the request ---- */

/* Checks the id, the partition and the offset, and begins the response with an array. */
static bool begin_scheduled_call(struct scheduled_call *scheduled, const char *array)
{
    struct scheduled_walk *walk = &scheduled->walk;
    struct http_call *call = scheduled->call;

    scheduled->topic = api_topic(call);
    if (scheduled->topic == NULL)
        return false;
    if (!str_is_null(walk->id) && (walk->id.length == 0 || walk->id.length > SCHEDULE_ID_BYTES_MAX)) {
        http_problem(call, 400, NULL, "id", "an id has 1 to %d bytes", SCHEDULE_ID_BYTES_MAX);
        return false;
    }
    if (walk->offset >= 0 && (!str_is_null(walk->id) || scheduled->partition < 0)) {
        http_problem(call, 400, NULL, "offset", "name the record by its id, or by its partition and offset");
        return false;
    }
    if (scheduled->partition >= scheduled->topic->partition_count) {
        http_problem(call, 400, NULL, "partition", "the topic has only the partitions 0 to %d",
                     (int)scheduled->topic->partition_count - 1);
        return false;
    }
    scheduled->sender = (struct request_sender){.send = ask_leader_for_user, .wait = pause_scheduled_call};
    walk->sender = &scheduled->sender;
    walk->arena = call->arena;
    walk->produce = send_change_for_user;
    walk->show = put_scheduled_record;
    walk->topic = call->values[0];
    walk->first_partition = scheduled->partition < 0 ? 0 : (int32_t)scheduled->partition;
    walk->end_partition =
        scheduled->partition < 0 ? scheduled->topic->partition_count : walk->first_partition + 1;
    json_open(&call->response_body, NULL, '{');
    json_open(&call->response_body, array, '[');
    return true;
}

void handle_get_scheduled(struct http_call *call)
{
    struct scheduled_call scheduled = {.call = call, .walk.id = http_query_find(&call->query, "id")};
    struct str from = http_query_find(&call->query, "from");
    int64_t limit;

    if (!api_require(call, ACL_READ, ACL_TOPIC, call->values[0]))
        return;
    if (!OPTION_NOW(call->options, http_records)) {
        http_problem(call, 403, NULL, NULL,
                     "records cannot be listed, because penstock.http.records=false hides their contents");
        return;
    }
    if (!api_number(call, "limit", 50, 1, SCHEDULED_RECORDS_MAX, &limit) ||
        !api_number(call, "partition", -1, 0, INT32_MAX, &scheduled.partition) ||
        !api_number(call, "offset", -1, 0, SCHEDULE_NUMBER_MAX, &scheduled.walk.offset) ||
        !begin_scheduled_call(&scheduled, "records"))
        return;
    if (from.length > 0 && !scheduled_walk_resume(&scheduled.walk, from))
        http_problem(call, 400, NULL, "from",
                     "from: expected the \"next\" value of a response to the same request");
    else
        end_scheduled_call(&scheduled, scheduled_walk_read(&scheduled.walk, limit, PAGE_US), 200);
}

static void read_change_number(struct json_item item, int64_t *ret)
{
    json_number_in(item, 0, SCHEDULE_NUMBER_MAX, "a number is negative or too large", ret);
}

static bool read_scheduled_change(struct scheduled_call *scheduled, bool has_time, int64_t *ret_due_ms)
{
    struct json_item body = api_body(scheduled->call), partition, offset, due, delay;
    int64_t delay_ms = -1;

    *ret_due_ms = SCHEDULED_CANCEL;
    JSON_READ_FIELDS(body, {"id", .text = &scheduled->walk.id}, {"partition", .item = &partition},
                     {"offset", .item = &offset}, {has_time ? "due_ms" : NULL, .item = &due},
                     {has_time ? "delay_ms" : NULL, .item = &delay});
    read_change_number(partition, &scheduled->partition);
    read_change_number(offset, &scheduled->walk.offset);
    read_change_number(due, ret_due_ms);
    read_change_number(delay, &delay_ms);
    if (str_is_null(scheduled->walk.id) && scheduled->walk.offset < 0)
        json_fail(body, "name the record by \"id\", or by \"partition\" and \"offset\"");
    if (has_time && (*ret_due_ms < 0) == (delay_ms < 0))
        json_fail(body, "give either \"due_ms\" or \"delay_ms\"");
    if (delay_ms >= 0)
        *ret_due_ms = clock_wall_ms(scheduled->call->admin->api->clock) + delay_ms;
    return api_body_end(scheduled->call);
}

static void change_scheduled_record(struct http_call *call, bool has_time)
{
    struct scheduled_call scheduled = {.call = call, .partition = -1, .walk.offset = -1};
    const struct scheduled_walk *walk = &scheduled.walk;
    int64_t due_ms;
    enum kafka_error error;

    if (!api_require(call, ACL_WRITE, ACL_TOPIC, call->values[0]) ||
        !api_require(call, ACL_READ, ACL_TOPIC, call->values[0]) ||
        !read_scheduled_change(&scheduled, has_time, &due_ms) || !begin_scheduled_call(&scheduled, "records"))
        return;
    error = scheduled_walk_change(&scheduled.walk, due_ms);
    if (scheduled.call == NULL)
        return;
    if (error == KAFKA_NONE && walk->is_too_late)
        http_problem(call, 409, NULL, NULL, "it is too late: the record no longer waits");
    else if (error == KAFKA_NONE && walk->count == 0 && !walk->is_incomplete)
        http_problem(call, 404, NULL, NULL,
                     "no such record waits; look it up to see if it was delivered or cancelled");
    else
        end_scheduled_call(&scheduled, error, walk->is_incomplete ? 202 : 200);
}

void handle_cancel_scheduled(struct http_call *call)
{
    change_scheduled_record(call, false);
}

void handle_reschedule(struct http_call *call)
{
    change_scheduled_record(call, true);
}

/* ---- the delayed jobs of a queue ---- */

static bool read_cancelled_ids(struct http_call *call, struct str *ids, size_t *count)
{
    struct json_item body = api_body(call), list, item;
    struct str id;

    JSON_READ_FIELDS(body, {"ids", .item = &list});
    while (json_next_up_to(&list, '[', SCHEDULED_IDS_MAX, "a request takes at most 100 ids", &item) &&
           json_text(item, &id)) {
        if (id.length == 0 || id.length > SCHEDULE_ID_BYTES_MAX)
            json_fail(item, "an id has 1 to 255 bytes");
        ids[(*count)++] = id;
    }
    if (*count == 0)
        json_fail(body, "\"ids\" must list the ids of the jobs to cancel");
    return api_body_end(call);
}

static void omit_scheduled_record(struct scheduled_walk *walk, const scheduled_record *record)
{
    (void)walk, (void)record;
}

void handle_cancel_jobs(struct http_call *call)
{
    struct scheduled_call scheduled = {.call = call, .partition = -1, .walk.offset = -1};
    struct str ids[SCHEDULED_IDS_MAX];
    const char *outcomes[SCHEDULED_IDS_MAX];
    struct buf *to = &call->response_body;
    size_t count = 0;
    enum kafka_error error;

    if (!api_enter_queue_topic(call, QUEUE_DELAYED, ACL_WRITE) ||
        !api_require(call, ACL_READ, ACL_TOPIC, call->values[0]) || !read_cancelled_ids(call, ids, &count) ||
        !begin_scheduled_call(&scheduled, "jobs"))
        return;
    scheduled.walk.show = omit_scheduled_record;
    error = scheduled_walk_cancel(&scheduled.walk, ids, count, outcomes);
    if (scheduled.call == NULL)
        return;
    if (error != KAFKA_NONE) {
        end_scheduled_call(&scheduled, error, 0);
        return;
    }
    for (size_t i = 0; i < count; i++) {
        json_open(to, NULL, '{');
        json_put_text(to, "id", ids[i]);
        json_put_text(to, "outcome", str_of(outcomes[i]));
        json_close(to, '}');
    }
    json_close(to, ']');
    json_close(to, '}');
    api_respond(call);
}
