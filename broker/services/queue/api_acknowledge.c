#include "broker/services/queue/api_acknowledge.h"

#include "broker/services/queue/job_receive.h"
#include "broker/services/queue/queue_input.h"
#include "broker/services/queue/receipt_list.h"
#include "common/json/json_writer.h"
#include "common/utf8.h"
#include "protocol/error_codes.h"

/* It lives in the call's arena, and is call->state. */
struct ack_call {
    struct receipt_list list;
    enum ack_type type;
    bool counts_attempt;
};

/* ---- the response ---- */

static void respond_to_acks(struct http_call *call)
{
    const struct ack_call *ack = call->state;
    const struct job_acks *acks = &ack->list.acks;
    struct buf *to = &call->response_body;
    int status = receipt_list_status(&ack->list);

    job_receive_note_acks(call->principal, acks);
    json_open(to, NULL, '{');
    receipt_list_put_problem(&ack->list, to);
    if (receipt_list_put_results(&ack->list, to) > 0 && ack->type == ACK_RENEW)
        json_put_number(to, "lock_ms", acks->lock_duration_ms);
    json_close(to, '}');
    if (status == 200)
        api_respond(call);
    else
        receipt_list_respond_with_problem(&ack->list);
}

static void ack_call_done(struct job_acks *acks)
{
    http_resume_briefly(CONTAINER_OF(acks, struct receipt_list, acks)->call, respond_to_acks);
}

/* ---- the request; a function that returns false has ended the call ---- */

static bool read_ack_body(struct ack_call *ack)
{
    struct http_call *call = ack->list.call;
    struct ack_options *options = &ack->list.acks.options;
    struct json_item receipts, delay, reason, lock;
    bool is_release = ack->type == ACK_RELEASE, has_delay, has_lock;
    int64_t delay_ms = GROUP_BACKOFF;
    int64_t lock_ms = 0;

    JSON_READ_FIELDS(api_body(call),
                     {"receipts", .item = &receipts, .if_missing = "the field receipts is missing"},
                     {is_release ? "delay_ms" : NULL, .item = &delay},
                     {is_release ? "count_attempt" : NULL, .flag = &ack->counts_attempt},
                     {is_release || ack->type == ACK_REJECT ? "reason" : NULL, .item = &reason},
                     {ack->type == ACK_RENEW ? "lock_ms" : NULL, .item = &lock});
    receipt_list_read(&ack->list, receipts);
    has_delay = json_number(delay, &delay_ms);
    has_lock = json_number(lock, &lock_ms);
    /* A long reason, such as a stack trace, is cut between two characters, and half a character is replaced.
     * Refusing either would leave the job locked. */
    if (json_lossy_text(reason, &options->reason))
        options->reason.length = utf8_cut_length(options->reason, REASON_BYTES_MAX);
    options->delay_ms = (int32_t)delay_ms;
    options->lock_ms = (int32_t)lock_ms;
    return api_body_end(call) &&
           (!has_delay || queue_require_range(call, "delay_ms", delay_ms, 0, DUE_MS_MAX)) &&
           (!has_lock || queue_require_range(call, "lock_ms", lock_ms, LOCK_MS_MIN, DUE_MS_MAX));
}

static void acknowledge_jobs(struct http_call *call, enum ack_type type)
{
    struct ack_call *ack = arena_alloc(call->arena, sizeof *ack);

    if (ack == NULL) {
        api_no_memory(call);
        return;
    }
    call->state = ack;
    ack->type = type;
    ack->counts_attempt = true;
    receipt_list_init(&ack->list, call, "receipts");
    if (!queue_require_group(call) || !read_ack_body(ack) ||
        !receipt_list_resolve(&ack->list, (int8_t)(ack->counts_attempt ? (int)type : ACK_UNDO)))
        return;
    ack->list.acks.done = ack_call_done;
    http_suspend(call);
    job_acks_send(&ack->list.acks);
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
