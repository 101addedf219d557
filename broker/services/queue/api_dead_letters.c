#include "broker/services/queue/api_dead_letters.h"

#include "broker/core/options/options.h"
#include "broker/core/request/env.h"
#include "broker/services/admin/search/record_display.h"
#include "broker/services/admin/search/record_json.h"
#include "broker/services/http/api_read.h"
#include "broker/services/http/context.h"
#include "broker/services/http/http_quota.h"
#include "broker/services/http/http_sender.h"
#include "broker/services/http/local_client.h"
#include "broker/services/queue/api_queues.h"
#include "common/json/json_writer.h"
#include "common/minmax.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"
#include "protocol/ops/queue/job_fields.h"
#include "protocol/ops/redrive/letter_filter.h"
#include "protocol/ops/redrive/redrive.h"

#include "msg/fetch.h"
#include "msg/produce.h"

#include <stdio.h>

#define REDRIVES_MAX   8
#define DURATION_MS    20000 /* less than the usual timeouts of proxies */
#define ATTEMPT_MS     10000
#define NAME_BYTES_MAX 1024
#define JOB_PART_BYTES 2048
#define PAGE_BYTES     (1u << 20) /* a list of jobs ends once it has this size */
#define PREVIEW_BYTES  256
#define TEST_BYTES_MAX (1u << 30) /* of work for one dead letter, as struct time_check counts it */

struct http_redrive {
    struct http_call *call;
    struct http_sender sender;
    struct redrive_options options;
    struct redrive_result result;
    struct redrive_plan plan; /* of the request */
    struct letter_position chosen[REDRIVE_CHOSEN_MAX];
    struct str where; /* null: none */
    struct letter_filter filter;
    struct time_check check;
    int64_t rows_left; /* of a list */
    bool is_of_queue;
};

/* ---- the host of a redrive ---- */

static void raise_throttle_time(int32_t *throttle_ms, int64_t at_least_ms)
{
    *throttle_ms = (int32_t)min_i64(max_i64(*throttle_ms, at_least_ms), INT32_MAX);
}

/* The other broker has charged this broker's user. */
static void charge_forwarded_records(struct http_call *call, const struct outgoing_request *outgoing)
{
    if (outgoing->api_key == API_PRODUCE) {
        const struct produce_request *request = outgoing->request;
        struct produce_response *response = outgoing->response;
        size_t bytes = request->topic_data->partition_data->records.length;

        raise_throttle_time(&response->throttle_time_ms, http_quota_write(call, (int64_t)bytes));
    } else if (outgoing->api_key == API_FETCH) {
        struct fetch_response *response = outgoing->response;
        bool has_data = response->responses_count > 0 && response->responses->partitions_count > 0;
        size_t bytes = has_data ? response->responses->partitions->records.length : 0;

        raise_throttle_time(&response->throttle_time_ms, http_quota_read(call, (int64_t)bytes));
    }
}

static enum kafka_error send_for_http_user(struct request_sender *sender,
                                           const struct outgoing_request *outgoing)
{
    struct http_call *call = CONTAINER_OF(sender, struct http_sender, base)->call;
    enum kafka_error error = http_sender_send(sender, outgoing);

    if (error == KAFKA_NONE && outgoing->broker != call->admin->api->node_id)
        charge_forwarded_records(call, outgoing);
    return error;
}

static bool wait_while_connected(struct request_sender *sender, int64_t wait_us)
{
    struct http_call *call = CONTAINER_OF(sender, struct http_sender, base)->call;

    return http_stream_wait(call, max_i64(wait_us, min_i64(http_quota_work(call), 1000) * 1000));
}

static bool goes_on_testing(struct time_check *check)
{
    return check->total_bytes < TEST_BYTES_MAX &&
           wait_while_connected(&CONTAINER_OF(check, struct http_redrive, check)->sender.base, 0);
}

struct http_sender http_record_sender_of(struct http_call *call)
{
    return (struct http_sender){{.send = send_for_http_user, .wait = wait_while_connected}, call, ATTEMPT_MS};
}

static void put_record_preview(const struct redrive_item *item, struct buf *to)
{
    struct record record = *item->record;
    const struct record_view view = {.partition =
                                         item->origin.has_copy ? item->partition : item->origin.partition,
                                     .batch = item->batch,
                                     .record = &record,
                                     .bytes_max = PREVIEW_BYTES};
    bool is_cut = false;

    record.raw_headers = dead_job_headers(&record, NAME_BYTES_MAX, &is_cut);
    json_open(to, "record", '{');
    record_json_put(&view, to);
    json_close(to, '}');
    if (is_cut)
        json_put_bool(to, "more_headers", true);
}

static bool put_dead_job(struct http_redrive *redrive, const struct redrive_item *item)
{
    struct buf *to = &redrive->call->response_body;

    if (item->state == REDRIVE_DUPLICATE)
        return true;
    if (redrive->rows_left-- == 0 || to->length > PAGE_BYTES)
        return false;
    json_open(to, NULL, '{');
    dead_job_put(item, JOB_PART_BYTES, to);
    json_close(to, '}');
    return true;
}

static bool put_dead_letter(void *arg, const struct redrive_item *item)
{
    struct http_redrive *redrive = arg;
    struct buf *to = &redrive->call->response_body;
    struct redrive_item shown = *item;

    if (redrive->is_of_queue)
        return put_dead_job(redrive, item);
    if (redrive->rows_left-- == 0)
        return false;
    shown.origin.group.length = min_size(shown.origin.group.length, NAME_BYTES_MAX);
    shown.origin.reason.length = min_size(shown.origin.reason.length, NAME_BYTES_MAX);
    shown.origin.message.length = min_size(shown.origin.message.length, NAME_BYTES_MAX);
    json_open(to, NULL, '{');
    redrive_item_put(&shown, to);
    if (item->record != NULL)
        put_record_preview(item, to);
    else
        json_put_null(to, "record");
    json_close(to, '}');
    return true;
}

/* ---- requests ---- */

static void respond_with_redrive_failure(const struct http_redrive *redrive)
{
    static const struct {
        const char *field;
        const char *advice;
    } remedies[] = {
        [REMEDY_NONE] = {NULL, ""},
        [REMEDY_SKIP_MISSING] = {"skip_missing", ": pass over it with skip_missing"},
        [REMEDY_DOUBT] = {"in_doubt", ": set in_doubt to send or skip"},
        [REMEDY_SHARE_GROUP] = {"progress_group",
                                ": to choose the dead letters of a share group, use share_group"},
        [REMEDY_NEW_PLAN] = {"plan", "; nothing was changed, so make a new plan"},
        [REMEDY_COUNT] = {"count", ""},
    };
    const struct redrive_result *result = &redrive->result;
    char room[REDRIVE_DONE_BYTES], text[sizeof result->problem + 200];
    const char *done = redrive_describe_done(&redrive->options, result, room);

    snprintf(text, sizeof text, "%s%s%s%s%s", result->problem, remedies[result->remedy].advice,
             done != NULL ? " (the request " : "", done != NULL ? done : "", done != NULL ? ")" : "");
    if (result->error == KAFKA_NONE)
        http_problem(redrive->call, 409, NULL, remedies[result->remedy].field, "%s", text);
    else if (result->error == KAFKA_COORDINATOR_NOT_AVAILABLE)
        http_problem(redrive->call, 503, kafka_error_name(result->error), NULL, "%s", text);
    else
        http_kafka_problem(redrive->call, result->error, str_of(text), NULL);
}

static bool check_redrive_request(struct http_call *call, const struct redrive_options *options)
{
    if (!api_require(call, ACL_READ, ACL_TOPIC, options->dead_letter_topic))
        return false;
    if (options->topic.length == 0 || options->topic.length > NAME_BYTES_MAX ||
        str_equal(options->topic, options->dead_letter_topic)) {
        http_problem(call, 400, NULL, "topic",
                     "\"topic\" must name the topic that the dead letters came from");
        return false;
    }
    if (options->progress_group.length > NAME_BYTES_MAX) {
        http_problem(call, 400, NULL, "progress_group", "the name has more than %d bytes", NAME_BYTES_MAX);
        return false;
    }
    return api_require(call, options->is_dry_run ? ACL_DESCRIBE : ACL_WRITE, ACL_TOPIC, options->topic);
}

static bool open_letter_filter(struct http_redrive *redrive, struct record_display *display)
{
    struct http_call *call = redrive->call;
    struct letter_filter *filter = &redrive->filter;
    char reason[FILTER_REASON_BYTES] = "where: the expression is empty";
    enum pst_status status = PST_OK;

    if (str_is_null(redrive->where) && str_is_null(filter->reason))
        return true;
    redrive->options.filter = filter;
    redrive->check.goes_on = goes_on_testing;
    filter->check = &redrive->check;
    filter->decoder = &display->decoder;
    if (!OPTION_NOW(call->options, http_records))
        http_problem(
            call, 403, NULL, NULL,
            "dead letters cannot be filtered, because penstock.http.records=false hides their contents");
    else if (redrive->options.chosen_count > 0)
        http_problem(call, 422, NULL, "positions", "give either \"positions\", or \"where\" and \"reason\"");
    else if (str_equal_text(filter->reason, ""))
        http_problem(call, 400, NULL, "reason", "\"reason\" must not be empty");
    else if (!record_display_read(call, redrive->options.topic, display))
        return false;
    else if (str_is_null(redrive->where) ||
             ((status = record_where_parse(redrive->where, &filter->where, reason)) == PST_OK &&
              filter->where != NULL))
        return true;
    else if (status == PST_NOMEM)
        api_no_memory(call);
    else
        http_problem(call, 400, NULL, "where", "%s", reason);
    return false;
}

/* Returns false, and ends the call, after a failure. */
static bool run_http_redrive(struct http_redrive *redrive)
{
    struct http_call *call = redrive->call;
    const struct redrive_host host = {call->admin->api->clock, &redrive->sender.base, call->arena,
                                      redrive->rows_left > 0 ? put_dead_letter : NULL, redrive};
    struct record_display display = {0};
    struct http_slot slot;
    bool is_ok;

    redrive->sender = http_record_sender_of(call);
    redrive->options.dead_letter_topic = call->values[0];
    redrive->options.duration_ms = DURATION_MS;
    if (!check_redrive_request(call, &redrive->options) || !open_letter_filter(redrive, &display))
        return false;
    if (!http_slot_take(call, "redrives", REDRIVES_MAX, &slot)) {
        record_where_free(redrive->filter.where);
        return false;
    }
    display.decoder.has_no_miss_limit = true; /* or bad records would make a good one untestable */
    is_ok = redrive_run(&host, &redrive->options, &redrive->result);
    http_slot_release(&slot);
    record_where_free(redrive->filter.where);
    if (redrive->options.filter != NULL)
        record_display_free(&display);
    if (!is_ok)
        respond_with_redrive_failure(redrive);
    return is_ok;
}

static void list_dead_letters(struct http_call *call, struct str topic, bool is_of_queue)
{
    struct http_redrive redrive = {
        .call = call,
        .is_of_queue = is_of_queue,
        .where = str_items(http_query_find(&call->query, "where")),
        .filter.reason = str_items(http_query_find(&call->query, "reason")),
        .options = {.topic = topic,
                    .share_group = str_items(http_query_find(&call->query, "share_group")),
                    .progress_group = str_items(http_query_find(&call->query, "progress_group")),
                    .doubt = REDRIVE_DOUBT_SEND,
                    .is_dry_run = true,
                    .only_lists = true}};
    struct str after_text = str_items(http_query_find(&call->query, "after"));
    struct letter_position after;
    struct buf *to = &call->response_body;

    if (!OPTION_NOW(call->options, http_records)) {
        http_problem(
            call, 403, NULL, NULL,
            "dead letters cannot be listed, because penstock.http.records=false hides their contents");
        return;
    }
    if (!str_is_null(after_text) && !letter_position_parse(after_text, &after)) {
        http_problem(call, 400, NULL, "after",
                     "\"after\" must be the position of a dead letter, such as 0:17");
        return;
    }
    redrive.options.after = str_is_null(after_text) ? NULL : &after;
    if (!api_number(call, "limit", API_LIMIT, 1, API_LIMIT_MAX, &redrive.rows_left))
        return;
    json_open(to, NULL, '{');
    json_open(to, "dead_letters", '[');
    if (!run_http_redrive(&redrive))
        return;
    json_close(to, ']');
    redrive_put_left_out(&redrive.options, &redrive.result, to);
    json_put_bool(to, "more", redrive.result.has_more);
    json_close(to, '}');
    api_respond(call);
}

void handle_get_dead_letters(struct http_call *call)
{
    list_dead_letters(call, http_query_find(&call->query, "topic"), false);
}

void handle_get_queue_dead_letters(struct http_call *call)
{
    struct str queue = call->values[0];

    if (api_enter_queue_topic(call, QUEUE_DEAD, ACL_READ))
        list_dead_letters(call, queue, true);
}

static void read_redrive_group(struct json_item group, struct str *ret)
{
    if (json_text(group, ret) && ret->length == 0)
        json_fail(group, "a group's name must not be empty");
}

static void read_chosen_positions(struct json_item positions,
                                  struct letter_position chosen[REDRIVE_CHOSEN_MAX],
                                  struct redrive_options *options)
{
    struct json_item item;
    struct str text;

    if (str_is_null(positions.json))
        return;
    options->chosen = chosen;
    /* Go writes null for an empty list, and an empty choice must not redrive all dead letters. */
    if (json_is_null(positions))
        json_fail(positions, "list the dead letters, or leave the field out to redrive all");
    while (json_next_up_to(&positions, '[', REDRIVE_CHOSEN_MAX,
                           "\"positions\" takes at most 1000 dead letters", &item) &&
           json_text(item, &text)) {
        if (letter_position_parse(text, &chosen[options->chosen_count]))
            options->chosen_count++;
        else
            json_fail(item, "a position has a partition and an offset, such as \"0:17\"");
    }
    if (options->chosen_count == 0)
        json_fail(positions, "\"positions\" must not be empty");
    letter_positions_sort(chosen, options->chosen_count);
}

static void read_redrive_plan(struct json_item object, struct http_redrive *redrive)
{
    static const char problem[] = "\"plan\" must be the unchanged plan of an earlier response";
    struct redrive_plan *plan = &redrive->plan;
    struct json_item partitions = {0}, counted, item;
    struct str id = str_null();

    if (str_is_null(object.json))
        return;
    redrive->options.plan = plan;
    JSON_READ_FIELDS(object, {"topic_id", .text = &id}, {"left_out", .number = &plan->left_out},
                     {"partitions", .item = &partitions, .if_missing = problem});
    for (counted = partitions; json_next(&counted, '[', &item);)
        continue;
    plan->partitions = arena_array(redrive->call->arena, counted.count, sizeof *plan->partitions);
    if (!uuid_parse(id, &plan->topic_id) || plan->partitions == NULL)
        json_fail(object, problem);
    while (json_next(&partitions, '[', &item)) {
        struct planned_range *range = &plan->partitions[plan->partition_count++];

        JSON_READ_FIELDS(item, {"end", .number = &range->end, .if_missing = problem},
                         {"progress", .number = &range->progress, .if_missing = problem});
        if (range->end < 0 || range->progress < 0)
            json_fail(item, problem);
    }
}

/* Ends the response of a redrive or a discard. */
static void respond_with_redrive_plan(const struct http_redrive *redrive)
{
    const struct redrive_plan *plan = &redrive->result.plan;
    struct buf *to = &redrive->call->response_body;
    char id[UUID_TEXT_LENGTH + 1];

    redrive_put_left_out(&redrive->options, &redrive->result, to);
    json_put_bool(to, "more", redrive->result.has_more);
    if (redrive->options.is_dry_run || redrive->result.has_more) {
        uuid_format(&plan->topic_id, id);
        json_open(to, "plan", '{');
        json_put_text(to, "topic_id", str_of(id));
        if (plan->left_out != 0)
            json_put_number(to, "left_out", plan->left_out);
        json_open(to, "partitions", '[');
        for (int32_t i = 0; i < plan->partition_count; i++) {
            json_open(to, NULL, '{');
            json_put_number(to, "end", plan->partitions[i].end);
            json_put_number(to, "progress", plan->partitions[i].progress);
            json_close(to, '}');
        }
        json_close(to, ']');
        json_close(to, '}');
    }
    if (!redrive->options.discards)
        json_put_bool(to, "dry_run", redrive->options.is_dry_run);
    json_close(to, '}');
    api_respond(redrive->call);
}

/* The body names the topic unless the options have that of a queue. */
static bool read_redrive(struct http_redrive *redrive)
{
    struct http_call *call = redrive->call;
    struct redrive_options *options = &redrive->options;
    bool is_of_queue = !str_is_null(options->topic);
    struct json_item count, rate, doubt, share_group, progress_group, positions, plan;
    struct str text;

    JSON_READ_FIELDS(
        api_body(call), {"count", .item = &count}, {"rate", .item = &rate},
        {"dry_run", .flag = &options->is_dry_run}, {"skip_missing", .flag = &options->skips_missing},
        {"in_doubt", .item = &doubt}, {is_of_queue ? NULL : "topic", .text = &options->topic},
        {is_of_queue ? NULL : "share_group", .item = &share_group},
        {is_of_queue ? NULL : "progress_group", .item = &progress_group}, {"where", .text = &redrive->where},
        {"reason", .text = &redrive->filter.reason}, {"positions", .item = &positions, .takes_null = true},
        {"plan", .item = &plan, .takes_null = true});
    json_number_in(count, 1, INT64_MAX, "\"count\" must be at least 1", &options->count_max);
    json_number_in(rate, 1, REDRIVE_RATE_MAX, "\"rate\" must be from 1 to 1000000", &options->rate);
    if (json_text(doubt, &text) && !redrive_doubt_parse(text, &options->doubt))
        json_fail(doubt, "\"in_doubt\" must be stop, send or skip");
    read_redrive_group(share_group, &options->share_group);
    read_redrive_group(progress_group, &options->progress_group);
    if (!is_of_queue && !str_is_null(positions.json))
        json_fail(positions, json_unknown_field);
    read_chosen_positions(positions, redrive->chosen, options);
    read_redrive_plan(plan, redrive);
    return api_body_end(call);
}

/* `queue` is null if the body names the topic. */
static void redrive_dead_letters(struct http_call *call, struct str queue)
{
    struct http_redrive redrive = {.call = call, .options.topic = queue};
    struct buf *to = &call->response_body;

    if (!read_redrive(&redrive) || !run_http_redrive(&redrive))
        return;
    json_open(to, NULL, '{');
    json_put_number(to, "sent", redrive.result.sent);
    json_put_number(to, "skipped", redrive.result.skipped);
    json_put_number(to, "missing", redrive.result.missing);
    respond_with_redrive_plan(&redrive);
}

void handle_post_redrive(struct http_call *call)
{
    redrive_dead_letters(call, str_null());
}

void handle_redrive_queue(struct http_call *call)
{
    struct str queue = call->values[0];

    if (api_enter_queue_topic(call, QUEUE_DEAD, ACL_READ))
        redrive_dead_letters(call, queue);
}

void handle_discard_dead_letters(struct http_call *call)
{
    struct http_redrive redrive = {.call = call, .options = {.topic = call->values[0], .discards = true}};
    struct json_item positions, plan;
    struct buf *to = &call->response_body;
    bool takes_all = false;

    if (!api_enter_queue_topic(call, QUEUE_DEAD, ACL_READ))
        return;
    JSON_READ_FIELDS(api_body(call), {"positions", .item = &positions}, {"all", .flag = &takes_all},
                     {"where", .text = &redrive.where}, {"reason", .text = &redrive.filter.reason},
                     {"dry_run", .flag = &redrive.options.is_dry_run},
                     {"plan", .item = &plan, .takes_null = true});
    read_chosen_positions(positions, redrive.chosen, &redrive.options);
    read_redrive_plan(plan, &redrive);
    if (!api_body_end(call))
        return;
    if (takes_all == (redrive.options.chosen_count > 0 || !str_is_null(redrive.where) ||
                      !str_is_null(redrive.filter.reason))) {
        http_problem(call, 422, NULL, "positions",
                     "give either \"positions\", \"where\", \"reason\", or \"all\": true");
        return;
    }
    if (!run_http_redrive(&redrive))
        return;
    json_open(to, NULL, '{');
    json_put_number(to, "discarded", redrive.result.discarded);
    if (redrive.result.sent > 0)
        json_put_number(to, "sent", redrive.result.sent);
    respond_with_redrive_plan(&redrive);
}
