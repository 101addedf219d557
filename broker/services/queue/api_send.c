#include "broker/services/queue/api_send.h"

#include "broker/core/quota/key_rate.h"
#include "broker/services/http/http_quota.h"
#include "broker/services/http/http_users.h"
#include "broker/services/http/local_client.h"
#include "broker/services/queue/job_outbox.h"
#include "broker/services/queue/queue_input.h"
#include "broker/services/queue/queue_job.h"
#include "broker/services/queue/receipt.h"
#include "common/json/json_writer.h"
#include "common/murmur2.h"
#include "protocol/ops/queue/names.h"
#include "protocol/ops/scheduled/headers.h"

#include <inttypes.h>
#include <stdio.h>

/* Jobs without a key go to one partition for so long, and can share a batch. */
#define STICKY_PARTITION_MS 4

/* A send writes in this order, and waits for each step: see struct job_route. Delayed jobs come last, or they
 * could overtake the ready ones. */
enum send_step { SEND_MARKS, SEND_READY_JOBS, SEND_DELAY_RECORDS, SEND_STEP_COUNT };

struct sent_job {
    struct queue_job job;
    struct job_route route;
    struct key_identity identity;
    struct key_identity
        mark_identity; /* a repeat gets the offset of the first mark, so it cancels no later job */
    struct record_header cancellation[2];
    char cancel_below[sizeof "-9223372036854775808"];
    bool is_replacing;                 /* the job is stored, and `record` cancels the delayed one */
    const struct outgoing_job *mark;   /* the cancellation that only yields an offset */
    const struct outgoing_job *record; /* the last that was written for the job; it has the result */
};

/* It lives in the call's arena, and is call->state. */
struct send_call {
    struct job_send send;
    struct http_call *call;
    struct sent_job *jobs[JOBS_PER_REQUEST_MAX];
    uint32_t count;
    uint32_t delay_record_count;
    uint32_t identity_count;
    enum send_step next_step;
    struct str delay_topic;
    char delay_topic_text[QUEUE_TOPIC_BYTES];
};

/* ---- the response ---- */

static int status_of_sent_job(const struct outgoing_job *record)
{
    if (record->error == KAFKA_NONE)
        return 200;
    return kafka_error_is_retriable(record->error) ? 503 : http_status_of_error(record->error);
}

static void put_send_error(struct buf *to, const struct sent_job *sent)
{
    const struct outgoing_job *record = sent->record;
    const char *detail = record->detail != NULL ? record->detail : kafka_error_text(record->error);

    if (sent->is_replacing)
        detail = QUEUE_NOT_REPLACED;
    else if (record->error == QUEUE_NO_MEMORY)
        detail = queue_error_text(record->error);
    else if (record->error == KAFKA_OUT_OF_ORDER_SEQUENCE_NUMBER)
        detail = IDEMPOTENCY_KEY_IN_USE_TEXT;
    else if (record->error == KAFKA_MESSAGE_TOO_LARGE && record->detail == NULL)
        detail = "the job is too large; raise max.message.bytes of the queue's topics, or send a reference "
                 "to the data";
    json_put_number(to, "status", status_of_sent_job(record));
    json_put_text(to, "code", str_of(kafka_error_name(record->error)));
    json_put_text(to, "detail", str_of(detail));
}

/* Returns the result with the highest status, so that an error that is worth another attempt takes
 * precedence. Returns NULL if no job has failed. */
static const struct sent_job *put_send_results(const struct send_call *sending, struct buf *to)
{
    const struct sent_job *worst = NULL;
    uint32_t succeeded = sending->count;

    json_open(to, "failed", '[');
    for (uint32_t i = 0; i < sending->count; i++) {
        const struct outgoing_job *record = sending->jobs[i]->record;

        if (record->error == KAFKA_NONE)
            continue;
        if (worst == NULL || status_of_sent_job(record) > status_of_sent_job(worst->record))
            worst = sending->jobs[i];
        succeeded--;
        json_open(to, NULL, '{');
        json_put_number(to, "index", i);
        put_send_error(to, sending->jobs[i]);
        json_close(to, '}');
    }
    json_close(to, ']');
    json_put_number(to, "succeeded", succeeded);
    return worst;
}

static void respond_to_send(struct http_call *call)
{
    struct buf *to = &call->response_body;
    const struct sent_job *worst;
    int status = 200;

    json_open(to, NULL, '{');
    worst = put_send_results(call->state, to);
    if (worst != NULL) {
        status = status_of_sent_job(worst->record);
        json_put_text(to, "title", str_of(http_status_title(status)));
        put_send_error(to, worst);
    }
    json_close(to, '}');
    buf_put_u8(to, '\n');
    if (status == 503)
        http_header(call, "Retry-After", "1");
    http_respond(call, status, worst == NULL ? API_JSON : "application/problem+json");
}

/* ---- the records ---- */

static void add_job_record(struct job_send *send, struct sent_job *sent, struct str topic)
{
    sent->record = &send->jobs[send->count];
    send->jobs[send->count++] = (struct outgoing_job){.topic = topic,
                                                      .partition = sent->route.partition,
                                                      .identity = sent->identity,
                                                      .id = sent->job.id,
                                                      .headers = sent->job.headers,
                                                      .header_count = sent->job.header_count,
                                                      .key = sent->job.key,
                                                      .value = sent->job.body};
}

static void add_cancelling_record(struct job_send *send, struct sent_job *sent, struct str topic,
                                  int64_t below, struct key_identity identity)
{
    snprintf(sent->cancel_below, sizeof sent->cancel_below, "%" PRId64, below);
    sent->cancellation[0] =
        (struct record_header){.key = STR_LITERAL(HEADER_CANCEL_ID), .value = sent->job.id};
    sent->cancellation[1] =
        (struct record_header){.key = STR_LITERAL(HEADER_CANCEL_BELOW), .value = str_of(sent->cancel_below)};
    sent->record = &send->jobs[send->count];
    send->jobs[send->count++] = (struct outgoing_job){.topic = topic,
                                                      .identity = identity,
                                                      .id = sent->job.id,
                                                      .headers = sent->cancellation,
                                                      .header_count = 2};
}

/* No leader charges the records to the user. */
static void end_send_call(struct http_call *call)
{
    const struct send_call *sending = call->state;

    (void)http_quota_write(call, (int64_t)sending->send.sent_bytes); /* a later request gets the delay */
    respond_to_send(call);
}

static bool is_cancelled_later_in_list(const struct send_call *sending, uint32_t index)
{
    struct str id = sending->jobs[index]->job.id;

    for (uint32_t i = index + 1; i < sending->count; i++) {
        if (sending->jobs[i]->route.cancels_id && str_equal(sending->jobs[i]->job.id, id))
            return true;
    }
    return false;
}

static void add_replacing_record(struct send_call *sending, struct sent_job *sent, enum send_step step)
{
    if (step != SEND_MARKS && sent->record->error != KAFKA_NONE)
        return;
    if (step == SEND_MARKS) {
        add_cancelling_record(&sending->send, sent, sending->delay_topic, 0, sent->mark_identity);
        sent->mark = sent->record;
    } else if (step == SEND_READY_JOBS) {
        add_job_record(&sending->send, sent, sending->call->values[0]);
    } else {
        add_cancelling_record(&sending->send, sent, sending->delay_topic, sent->mark->offset,
                              (struct key_identity){0});
        sent->is_replacing = true;
    }
}

static void add_records_of_step(struct send_call *sending, enum send_step step)
{
    for (uint32_t i = 0; i < sending->count; i++) {
        struct sent_job *sent = sending->jobs[i];

        if (sent->route.topic == QUEUE_DELAYED) {
            if (step == (is_cancelled_later_in_list(sending, i) ? SEND_MARKS : SEND_DELAY_RECORDS))
                add_job_record(&sending->send, sent, sending->delay_topic);
        } else if (sent->route.cancels_id) {
            add_replacing_record(sending, sent, step);
        } else if (step == SEND_READY_JOBS) {
            add_job_record(&sending->send, sent, sending->call->values[0]);
        }
    }
}

static void run_send_step(struct http_call *call)
{
    struct send_call *sending = call->state;
    struct job_send *send = &sending->send;

    send->jobs += send->count;
    send->count = 0;
    while (send->count == 0 && sending->next_step < SEND_STEP_COUNT)
        add_records_of_step(sending, sending->next_step++);
    if (send->count == 0) {
        end_send_call(call);
        return;
    }
    http_suspend(call);
    job_outbox_send(call->admin->queues->outbox, send);
}

static void send_step_ended(struct job_send *send)
{
    struct send_call *sending = CONTAINER_OF(send, struct send_call, send);

    if (sending->delay_record_count == 0 || sending->next_step == SEND_STEP_COUNT)
        http_resume_briefly(sending->call, end_send_call);
    else
        http_resume(sending->call, run_send_step);
}

static bool may_send_keys(const struct send_call *sending)
{
    struct http_call *call = sending->call;
    int64_t now_us = clock_monotonic_us(call->admin->api->clock);
    int64_t wait_ms =
        key_rate_take(key_rate_of_process(), call->principal->name, sending->identity_count, now_us);
    char seconds[sizeof "-9223372036854775808"];

    if (wait_ms == 0)
        return true;
    snprintf(seconds, sizeof seconds, "%" PRId64, (wait_ms + 999) / 1000);
    http_header(call, "Retry-After", seconds);
    http_problem(call, 429, kafka_error_name(KAFKA_THROTTLING_QUOTA_EXCEEDED), NULL, KEY_RATE_TEXT);
    return false;
}

static void send_routed_jobs(struct send_call *sending)
{
    struct http_call *call = sending->call;
    struct job_send *send = &sending->send;

    send->jobs = arena_array(call->arena, sending->count + sending->delay_record_count, sizeof *send->jobs);
    if (send->jobs == NULL) {
        api_no_memory(call);
        return;
    }
    send->done = send_step_ended;
    if (http_count_memory(call) && (sending->identity_count == 0 || may_send_keys(sending)))
        run_send_step(call);
}

/* ---- the request; a function that returns false has ended the call ---- */

/* Returns the first turn from `turn` on whose partition has a leader, if there is one. */
static uint32_t turn_with_leader(const struct metadata_topic *topic, uint32_t turn)
{
    for (int32_t i = 0; i < topic->partition_count; i++, turn++) {
        if (topic->partitions[turn % (uint32_t)topic->partition_count]->leader != METADATA_NO_LEADER)
            break;
    }
    return turn;
}

/* A repeat must reach the same partition, so the idempotency key takes the place of `turn`. Returns false if
 * out of memory. */
static bool route_sent_job(struct send_call *sending, struct sent_job *sent, int32_t partition_count,
                           uint32_t turn)
{
    const struct queue_job *job = &sent->job;
    bool has_identity = !str_is_null(job->idempotency_key);

    if (has_identity && !key_identity_of(job->idempotency_key, 0, &sent->identity))
        return false;
    sent->route = queue_route_job(job->id, job->key, job->is_delayed, partition_count,
                                  has_identity ? (uint32_t)sent->identity.sequence : turn);
    sending->delay_record_count += sent->route.cancels_id ? 2 : sent->route.topic == QUEUE_DELAYED;
    if (!has_identity)
        return true;
    sending->identity_count += sent->route.cancels_id ? 2 : 1;
    return !sent->route.cancels_id ||
           key_identity_of(job->idempotency_key, KEY_NUMBER_OF_MARK, &sent->mark_identity);
}

static bool route_sent_jobs(struct send_call *sending)
{
    struct http_call *call = sending->call;
    const struct metadata_image *image = api_image(call);
    const struct metadata_topic *topic;
    int64_t period = sending->send.time_ms / STICKY_PARTITION_MS;
    uint32_t turn;

    if (image == NULL || !queue_require_ready(call, image))
        return false;
    topic = metadata_topic_find(image, call->values[0]);
    turn = turn_with_leader(topic, murmur2(&period, sizeof period));
    for (uint32_t i = 0; i < sending->count; i++) {
        if (!route_sent_job(sending, sending->jobs[i], topic->partition_count, turn)) {
            api_no_memory(call);
            return false;
        }
    }
    if (sending->delay_record_count == 0)
        return true;
    sending->delay_topic = queue_topic_name(call->values[0], QUEUE_DELAYED, sending->delay_topic_text);
    return api_require(call, ACL_WRITE, ACL_TOPIC, sending->delay_topic);
}

static bool read_send_body(struct send_call *sending)
{
    struct http_call *call = sending->call;
    struct json_item jobs, job;

    JSON_READ_FIELDS(api_body(call),
                     {"jobs", .item = &jobs,
                      .if_missing = "the field jobs is missing; send {\"jobs\": [{\"body\": \"text\"}]}"});
    while (json_next_up_to(&jobs, '[', JOBS_PER_REQUEST_MAX, "a request takes at most 100 jobs", &job)) {
        struct sent_job *sent = arena_alloc_zero(call->arena, sizeof *sent);

        if (sent == NULL || !queue_job_read(job, call->arena, &sent->job)) {
            api_no_memory(call);
            return false;
        }
        sending->jobs[sending->count++] = sent;
    }
    return api_body_end(call);
}

void handle_send_jobs(struct http_call *call)
{
    struct send_call *sending = arena_alloc_zero(call->arena, sizeof *sending);

    if (sending == NULL) {
        api_no_memory(call);
        return;
    }
    call->state = sending;
    sending->call = call;
    sending->send = (struct job_send){
        .arena = call->arena, .user = call->principal, .time_ms = clock_wall_ms(call->admin->api->clock)};
    if (api_require(call, ACL_WRITE, ACL_TOPIC, call->values[0]) && read_send_body(sending) &&
        route_sent_jobs(sending))
        send_routed_jobs(sending);
}
