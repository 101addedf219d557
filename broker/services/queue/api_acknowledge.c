#include "broker/services/queue/api_acknowledge.h"

#include "broker/services/queue/job_receive.h"
#include "broker/services/queue/queue_input.h"
#include "broker/services/queue/receipt.h"
#include "common/json/json_writer.h"
#include "protocol/error_codes.h"

/* It lives in the call's arena, and is call->state. */
struct ack_call {
    struct job_acks acks;
    struct http_call *call;
    enum ack_type type;
    bool counts_attempt;
    struct str texts[JOBS_PER_REQUEST_MAX]; /* the receipts, in the request's body */
    struct job_ack entries[JOBS_PER_REQUEST_MAX];
};

/* ---- the response ---- */

static bool is_final_ack_error(enum kafka_error error)
{
    return error == KAFKA_INVALID_RECORD_STATE || error == KAFKA_POLICY_VIOLATION;
}

static void put_ack_error(struct buf *to, enum kafka_error error)
{
    const char *detail = queue_error_text(error);

    if (error == KAFKA_INVALID_RECORD_STATE)
        detail = "this receipt holds no job for you in this group: it was used already, or its lock has "
                 "ended; an unfinished job comes again";
    json_put_number(to, "status", is_final_ack_error(error) ? 409 : 503);
    json_put_text(to, "code", str_of(kafka_error_name(error)));
    json_put_text(to, "detail", str_of(detail));
}

/* An error that is worth another attempt takes precedence. */
static enum kafka_error overall_ack_error(const struct job_acks *acks)
{
    enum kafka_error overall = KAFKA_NONE;

    for (uint32_t i = 0; i < acks->count; i++) {
        if (acks->at[i].error != KAFKA_NONE && (overall == KAFKA_NONE || is_final_ack_error(overall)))
            overall = acks->at[i].error;
    }
    return overall;
}

static void put_ack_results(const struct ack_call *ack, struct buf *to)
{
    uint32_t succeeded = ack->acks.count;

    json_open(to, "failed", '[');
    for (uint32_t i = 0; i < ack->acks.count; i++) {
        if (ack->acks.at[i].error == KAFKA_NONE)
            continue;
        succeeded--;
        json_open(to, NULL, '{');
        json_put_text(to, "receipt", ack->texts[i]);
        put_ack_error(to, ack->acks.at[i].error);
        json_close(to, '}');
    }
    json_close(to, ']');
    json_put_number(to, "succeeded", succeeded);
    if (ack->type == ACK_RENEW && succeeded > 0)
        json_put_number(to, "lock_ms", ack->acks.lock_duration_ms);
}

static void respond_to_acks(struct http_call *call)
{
    const struct ack_call *ack = call->state;
    struct buf *to = &call->response_body;
    enum kafka_error error = overall_ack_error(&ack->acks);
    bool is_final = is_final_ack_error(error);

    job_receive_note_acks(call->principal, &ack->acks);
    json_open(to, NULL, '{');
    if (error != KAFKA_NONE) {
        json_put_text(to, "title", str_of(is_final ? "Conflict" : "Service Unavailable"));
        put_ack_error(to, error);
    }
    put_ack_results(ack, to);
    json_close(to, '}');
    if (error == KAFKA_NONE) {
        api_respond(call);
        return;
    }
    if (!is_final)
        http_header(call, "Retry-After", "1");
    buf_put_u8(to, '\n');
    http_respond(call, is_final ? 409 : 503, "application/problem+json");
}

static void ack_call_done(struct job_acks *acks)
{
    http_resume_briefly(CONTAINER_OF(acks, struct ack_call, acks)->call, respond_to_acks);
}

/* ---- the request; a function that returns false has ended the call ---- */

static void read_receipt_texts(struct ack_call *ack, struct json_reader *reader)
{
    json_enter(reader, '[');
    while (json_more(reader, ']')) {
        if (ack->acks.count == JOBS_PER_REQUEST_MAX)
            json_fail(reader, "a request takes at most 100 receipts");
        else
            json_text(reader, &ack->texts[ack->acks.count++]);
    }
}

/* A long reason, such as a stack trace, is cut between two characters. Refusing it would leave the job
 * locked. */
static void read_ack_reason(struct json_reader *reader, struct str *ret)
{
    size_t length = REASON_BYTES_MAX;

    if (json_take_null(reader) || !json_text(reader, ret) || ret->length <= length)
        return;
    while (length > 0 && ((uint8_t)ret->at[length] & 0xc0) == 0x80)
        length--;
    ret->length = length;
}

static bool read_ack_body(struct ack_call *ack)
{
    struct json_reader reader = api_body(ack->call);
    struct ack_options *options = &ack->acks.options;
    bool has_receipts = false;
    bool has_delay = false;
    bool has_lock = false;
    int64_t delay_ms = GROUP_BACKOFF;
    int64_t lock_ms = 0;
    struct str name;

    json_enter(&reader, '{');
    while (json_more(&reader, '}') && json_name(&reader, &name)) {
        if (str_equal_text(name, "receipts")) {
            has_receipts = true;
            read_receipt_texts(ack, &reader);
        } else if (str_equal_text(name, "delay_ms") && ack->type == ACK_RELEASE) {
            has_delay = json_number(&reader, &delay_ms);
        } else if (str_equal_text(name, "count_attempt") && ack->type == ACK_RELEASE) {
            json_bool(&reader, &ack->counts_attempt);
        } else if (str_equal_text(name, "reason") && (ack->type == ACK_RELEASE || ack->type == ACK_REJECT)) {
            read_ack_reason(&reader, &options->reason);
        } else if (str_equal_text(name, "lock_ms") && ack->type == ACK_RENEW) {
            has_lock = json_number(&reader, &lock_ms);
        } else {
            api_body_unknown(&reader);
        }
    }
    if (reader.problem == NULL && !has_receipts)
        json_fail(&reader, "the field receipts is missing");
    options->delay_ms = (int32_t)delay_ms;
    options->lock_ms = (int32_t)lock_ms;
    return api_body_end(ack->call, &reader) &&
           (!has_delay || queue_require_range(ack->call, "delay_ms", delay_ms, 0, DUE_MS_MAX)) &&
           (!has_lock || queue_require_range(ack->call, "lock_ms", lock_ms, LOCK_MS_MIN, DUE_MS_MAX));
}

static bool parse_ack_receipts(struct ack_call *ack)
{
    uint64_t secret = 0;
    uint64_t owner = 0;

    for (uint32_t i = 0; i < ack->acks.count; i++) {
        struct receipt receipt;

        if (!receipt_parse(ack->texts[i], &receipt)) {
            http_problem(ack->call, 400, NULL, "receipts",
                         "receipts[%u] is not a receipt; send a job's field receipt unchanged", i);
            return false;
        }
        if ((i == 0 || receipt.secret != secret) &&
            !receipt_lock_owner(receipt.secret, ack->call->principal->name, &owner)) {
            api_no_memory(ack->call);
            return false;
        }
        secret = receipt.secret;
        ack->acks.at[i] = (struct job_ack){.key = {receipt.topic_id, receipt.partition},
                                           .offset = receipt.offset,
                                           .lock_owner = owner,
                                           .type = (int8_t)(ack->counts_attempt ? (int)ack->type : ACK_UNDO)};
    }
    return true;
}

/* The message does not name the topic, which the user may not be allowed to know. */
static bool require_receipt_topic(struct http_call *call, struct str topic)
{
    if (api_may(call, ACL_READ, ACL_TOPIC, topic))
        return true;
    api_audit_refusal(call, ACL_READ, ACL_TOPIC, topic);
    http_problem(call, 403, "TOPIC_AUTHORIZATION_FAILED", "receipts",
                 "%.*s needs the permission READ for the topic of each receipt",
                 STR_FORMAT(call->principal->name));
    return false;
}

static bool find_ack_leaders(struct ack_call *ack)
{
    const struct metadata_image *image = api_image(ack->call);

    for (uint32_t i = 0; image != NULL && i < ack->acks.count; i++) {
        struct job_ack *one = &ack->acks.at[i];
        const struct metadata_topic *topic = metadata_topic_find_by_id(image, &one->key.topic_id);

        if (topic != NULL && !require_receipt_topic(ack->call, metadata_topic_name(topic)))
            return false;
        if (topic != NULL && one->key.index < topic->partition_count)
            one->leader = topic->partitions[one->key.index]->leader;
        else
            one->error = KAFKA_INVALID_RECORD_STATE;
    }
    return image != NULL;
}

static void acknowledge_jobs(struct http_call *call, enum ack_type type)
{
    struct ack_call *ack = arena_alloc(call->arena, sizeof *ack);

    if (ack == NULL) {
        api_no_memory(call);
        return;
    }
    call->state = ack;
    ack->call = call;
    ack->type = type;
    ack->counts_attempt = true;
    ack->acks = (struct job_acks){.queues = call->admin->queues,
                                  .arena = call->arena,
                                  .user = call->principal,
                                  .group = call->values[0],
                                  .at = ack->entries,
                                  .done = ack_call_done};
    if (!queue_require_group(call) || !read_ack_body(ack) || !parse_ack_receipts(ack) ||
        !find_ack_leaders(ack))
        return;
    http_suspend(call);
    job_acks_send(&ack->acks);
}

void handle_accept_jobs(struct http_call *call)
{
    acknowledge_jobs(call, ACK_ACCEPT);
}

void handle_release_jobs(struct http_call *call)
{
    acknowledge_jobs(call, ACK_RELEASE);
}

void handle_reject_jobs(struct http_call *call)
{
    acknowledge_jobs(call, ACK_REJECT);
}

void handle_extend_jobs(struct http_call *call)
{
    acknowledge_jobs(call, ACK_RENEW);
}
