#include "broker/services/queue/api_receive.h"

#include "broker/services/http/http_users.h"
#include "broker/services/queue/job_json.h"
#include "broker/services/queue/queue_input.h"
#include "broker/services/queue/receipt.h"
#include "common/json/json_writer.h"
#include "protocol/error_codes.h"

#define RECEIVE_WAIT_MS_MAX 60000

static bool require_job_topic(const struct job_receive *receive)
{
    struct http_call *call = receive->call;
    const struct metadata_image *image = metadata_acquire(call->admin->api->metadata);
    bool exists = metadata_topic_find(image, receive->topic) != NULL;

    if (receive->is_of_queue)
        exists = queue_require_ready(call, image);
    else if (!exists)
        http_problem(call, 404, "UNKNOWN_TOPIC_OR_PARTITION", "topic",
                     "the topic does not exist; create it first");
    metadata_release(image);
    return exists;
}

static bool may_receive_jobs(const struct job_receive *receive)
{
    struct http_call *call = receive->call;
    struct str topic = receive->topic;

    if (!OPTION_NOW(call->options, http_records)) {
        http_problem(call, 403, NULL, NULL, "records are not sent over HTTP: penstock.http.records is false");
        return false;
    }
    return queue_require_group(call) && api_require(call, ACL_READ, ACL_TOPIC, topic) &&
           require_job_topic(receive);
}

static int status_of_receive_error(enum kafka_error error)
{
    switch (error) {
    case KAFKA_GROUP_ID_NOT_FOUND:
    case KAFKA_GROUP_MAX_SIZE_REACHED:
    case KAFKA_UNSUPPORTED_VERSION:
        return 409;
    case KAFKA_THROTTLING_QUOTA_EXCEEDED:
        return 429;
    default:
        return 503;
    }
}

static void refuse_receive(struct http_call *call, enum kafka_error error)
{
    int status = status_of_receive_error(error);
    bool is_stopping = call->admin->queues->stopped_ms != 0;

    if (status != 409)
        http_header(call, "Retry-After", "1");
    http_problem(call, status, kafka_error_name(error), NULL, "%s",
                 is_stopping ? "this broker is stopping; try again, or use another"
                             : queue_error_text(error));
}

static uint32_t count_job_outcomes(const struct job_fetch *fetch, enum job_outcome outcome)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < fetch->job_count; i++)
        count += fetch->jobs[i].outcome == outcome;
    return count;
}

static void send_received_jobs(struct http_call *call)
{
    struct job_receive *receive = call->state;
    enum pst_status status = job_json_write(receive);
    bool is_empty = count_job_outcomes(receive->fetch, JOB_ABSENT) == receive->fetch->job_count;

    if (status == PST_AGAIN && receive->is_brief) {
        receive->is_brief = false;
        buf_reset(&call->response_body);
        http_suspend(call);
        http_resume(call, send_received_jobs);
        return;
    }
    receive->sent_count = count_job_outcomes(receive->fetch, JOB_SENT);
    receive->lock_ms = receive->fetch->lock_duration_ms;
    job_fetch_free(receive->fetch); /* first, so that the worker's next receive finds the unsent jobs */
    if (is_empty && job_receive_repeat(receive))
        return;
    if (status == PST_OK)
        http_respond(call, 200, API_JSON);
    else
        refuse_receive(call, status == PST_IO ? KAFKA_KAFKA_STORAGE_ERROR : QUEUE_NO_MEMORY);
}

static void respond_without_jobs(const struct job_receive *receive)
{
    struct buf *to = &receive->call->response_body;

    buf_append_text(to, "{\"jobs\":[],\"unreadable\":[],\"lock_ms\":null");
    if (receive->accepted != NULL)
        receipt_list_put_results(receive->accepted, to);
    json_close(to, '}');
    api_respond(receive->call);
}

/* The whole receive fails, so that a worker that only repeats failed requests loses no acknowledgement. */
static void refuse_for_receipts(const struct job_receive *receive)
{
    struct buf *to = &receive->call->response_body;

    json_open(to, NULL, '{');
    receipt_list_put_problem(receive->accepted, to);
    receipt_list_put_results(receive->accepted, to);
    json_close(to, '}');
    receipt_list_respond_with_problem(receive->accepted);
}

static void respond_to_receive(struct http_call *call)
{
    struct job_receive *receive = call->state;
    struct job_fetch *fetch = receive->fetch;

    if ((receive->has_waited && !http_admit_again(call)) || !may_receive_jobs(receive)) {
        job_fetch_free(fetch);
    } else if (receive->accepted != NULL && receipt_list_status(receive->accepted) == 503) {
        job_fetch_free(fetch);
        refuse_for_receipts(receive);
    } else if (fetch != NULL) {
        send_received_jobs(call);
    } else if (receive->error != KAFKA_NONE) {
        refuse_receive(call, receive->error);
    } else {
        respond_without_jobs(receive);
    }
}

static bool read_receive_body(struct http_call *call, struct job_receive *receive)
{
    struct json_item body = api_body(call), accept;
    int64_t limit = 1;
    int64_t wait_ms = 0;

    JSON_READ_FIELDS(body, {receive->is_of_queue ? NULL : "topic", .text = &receive->topic},
                     {"limit", .number = &limit}, {"wait_ms", .number = &wait_ms},
                     {"accept", .item = &accept});
    if (!str_is_null(accept.json)) {
        receive->accepted = arena_alloc(call->arena, sizeof *receive->accepted);
        if (receive->accepted == NULL) {
            api_no_memory(call);
            return false;
        }
        receipt_list_init(receive->accepted, call, "accept");
        receipt_list_read(receive->accepted, accept);
    }
    if (receive->topic.length == 0)
        json_fail(body, "the field topic is missing");
    receive->jobs_max = (int32_t)limit;
    receive->wait_ms = (int32_t)wait_ms;
    return api_body_end(call) && queue_require_range(call, "limit", limit, 1, JOBS_PER_REQUEST_MAX) &&
           queue_require_range(call, "wait_ms", wait_ms, 0, RECEIVE_WAIT_MS_MAX);
}

/* `queue` is null if the body names the topic. */
static void receive_jobs(struct http_call *call, struct str queue)
{
    struct job_receive *receive = arena_alloc(call->arena, sizeof *receive);

    if (receive == NULL) {
        api_no_memory(call);
        return;
    }
    *receive = (struct job_receive){.call = call,
                                    .group = call->values[0],
                                    .topic = queue,
                                    .is_of_queue = !str_is_null(queue),
                                    .done = respond_to_receive};
    if (!read_receive_body(call, receive) || !may_receive_jobs(receive))
        return;
    if (receive->accepted != NULL &&
        (!receipt_list_resolve(receive->accepted, ACK_ACCEPT) || !http_count_memory(call)))
        return;
    if (!job_receive_start(receive))
        api_no_memory(call);
}

void handle_receive_from_queue(struct http_call *call)
{
    receive_jobs(call, call->values[0]);
}

void handle_receive_jobs(struct http_call *call)
{
    receive_jobs(call, str_null());
}
