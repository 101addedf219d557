#include "broker/services/queue/receipt_list.h"

#include "broker/services/http/api_read.h"
#include "common/json/json_writer.h"
#include "protocol/error_codes.h"

/* ---- the request; a function that returns false has ended the call ---- */

void receipt_list_init(struct receipt_list *list, struct http_call *call, const char *field)
{
    list->call = call;
    list->field = field;
    list->acks = (struct job_acks){.queues = call->admin->queues,
                                   .arena = call->arena,
                                   .user = call->principal,
                                   .group = call->values[0]};
}

void receipt_list_read(struct receipt_list *list, struct json_item receipts)
{
    struct json_item item;

    while (
        json_next_up_to(&receipts, '[', JOBS_PER_REQUEST_MAX, "a request takes at most 100 receipts", &item))
        json_text(item, &list->texts[list->acks.count++]);
}

static bool parse_receipt_texts(struct receipt_list *list, int8_t type)
{
    uint64_t secret = 0;
    uint64_t owner = 0;

    for (uint32_t i = 0; i < list->acks.count; i++) {
        struct receipt receipt;

        if (!receipt_parse(list->texts[i], &receipt)) {
            http_problem(list->call, 400, NULL, list->field,
                         "%s[%u] is not a receipt; send a job's field receipt unchanged", list->field, i);
            return false;
        }
        if ((i == 0 || receipt.secret != secret) &&
            !receipt_lock_owner(receipt.secret, list->call->principal->name, &owner)) {
            api_no_memory(list->call);
            return false;
        }
        secret = receipt.secret;
        list->acks.at[i] = (struct job_ack){.key = {receipt.topic_id, receipt.partition},
                                            .offset = receipt.offset,
                                            .lock_owner = owner,
                                            .type = type};
    }
    return true;
}

/* The message does not name the topic, which the user may not be allowed to know. */
static bool require_receipt_topic(const struct receipt_list *list, struct str topic)
{
    struct http_call *call = list->call;

    if (api_may(call, ACL_READ, ACL_TOPIC, topic))
        return true;
    api_audit_refusal(call, ACL_READ, ACL_TOPIC, topic);
    http_problem(call, 403, "TOPIC_AUTHORIZATION_FAILED", list->field,
                 "%.*s needs the permission READ for the topic of each receipt",
                 STR_FORMAT(call->principal->name));
    return false;
}

static bool find_ack_leaders(struct receipt_list *list, const struct metadata_image *image)
{
    for (uint32_t i = 0; i < list->acks.count; i++) {
        struct job_ack *one = &list->acks.at[i];
        const struct metadata_topic *topic = metadata_topic_find_by_id(image, &one->key.topic_id);

        if (topic != NULL && !require_receipt_topic(list, metadata_topic_name(topic)))
            return false;
        if (topic != NULL && one->key.index < topic->partition_count)
            one->leader = topic->partitions[one->key.index]->leader;
        else
            one->error = KAFKA_INVALID_RECORD_STATE;
    }
    return true;
}

/* A receive may wait for long, so the call does not keep the image. */
bool receipt_list_resolve(struct receipt_list *list, int8_t type)
{
    const struct metadata_image *image;
    bool is_resolved;

    list->acks.at = arena_array(list->call->arena, list->acks.count, sizeof *list->acks.at);
    if (list->acks.at == NULL) {
        api_no_memory(list->call);
        return false;
    }
    if (!parse_receipt_texts(list, type))
        return false;
    image = metadata_acquire(list->call->admin->api->metadata);
    is_resolved = find_ack_leaders(list, image);
    metadata_release(image);
    return is_resolved;
}

/* ---- the response ---- */

static int status_of_ack_error(enum kafka_error error)
{
    if (error == KAFKA_NONE)
        return 200;
    return error == KAFKA_INVALID_RECORD_STATE || error == KAFKA_POLICY_VIOLATION ? 409 : 503;
}

static void put_ack_error(struct buf *to, enum kafka_error error)
{
    const char *detail = queue_error_text(error);

    if (error == KAFKA_INVALID_RECORD_STATE)
        detail = "this receipt holds no job for you in this group: it was used already, or its lock has "
                 "ended; an unfinished job comes again";
    json_put_number(to, "status", status_of_ack_error(error));
    json_put_text(to, "code", str_of(kafka_error_name(error)));
    json_put_text(to, "detail", str_of(detail));
}

/* An error that is worth another attempt takes precedence. */
static enum kafka_error overall_ack_error(const struct job_acks *acks)
{
    enum kafka_error overall = KAFKA_NONE;

    for (uint32_t i = 0; i < acks->count; i++) {
        if (acks->at[i].error != KAFKA_NONE && status_of_ack_error(overall) != 503)
            overall = acks->at[i].error;
    }
    return overall;
}

int receipt_list_status(const struct receipt_list *list)
{
    return status_of_ack_error(overall_ack_error(&list->acks));
}

void receipt_list_put_problem(const struct receipt_list *list, struct buf *to)
{
    enum kafka_error error = overall_ack_error(&list->acks);

    if (error == KAFKA_NONE)
        return;
    json_put_text(to, "title", str_of(http_status_title(status_of_ack_error(error))));
    put_ack_error(to, error);
}

uint32_t receipt_list_put_results(const struct receipt_list *list, struct buf *to)
{
    uint32_t succeeded = list->acks.count;

    json_open(to, "failed", '[');
    for (uint32_t i = 0; i < list->acks.count; i++) {
        if (list->acks.at[i].error == KAFKA_NONE)
            continue;
        succeeded--;
        json_open(to, NULL, '{');
        json_put_text(to, "receipt", list->texts[i]);
        put_ack_error(to, list->acks.at[i].error);
        json_close(to, '}');
    }
    json_close(to, ']');
    json_put_number(to, "succeeded", succeeded);
    return succeeded;
}

void receipt_list_respond_with_problem(const struct receipt_list *list)
{
    int status = receipt_list_status(list);

    if (status == 503)
        http_header(list->call, "Retry-After", "1");
    buf_put_u8(&list->call->response_body, '\n');
    http_respond(list->call, status, "application/problem+json");
}
