#include "broker/services/queue/api_show_jobs.h"

#include "broker/core/options/options.h"
#include "broker/core/request/env.h"
#include "broker/services/http/api_read.h"
#include "broker/services/http/context.h"
#include "broker/services/http/http_sender.h"
#include "broker/services/http/local_client.h"
#include "broker/services/queue/api_dead_letters.h"
#include "broker/services/queue/api_queues.h"
#include "common/json/json_writer.h"
#include "protocol/ops/queue/jobs.h"
#include "protocol/ops/redrive/redrive.h"
#include "protocol/ops/scheduled/headers.h"

#define SHOWING_US       INT64_C(10000000)
#define LISTED_JOB_BYTES 2048
#define FOUND_JOB_BYTES  65536
#define SHOWN_JOBS_BYTES (1u << 20) /* the list ends once it has this size */

struct job_showing {
    struct http_sender sender;
    bool (*wait)(struct request_sender *sender, int64_t wait_us); /* the sender's own */
    int64_t deadline_us;
    struct job_question query;
    struct letter_position at, after;
    int64_t rows_left;
    size_t part_bytes;
};

static bool wait_while_showing(struct request_sender *sender, int64_t wait_us)
{
    const struct job_showing *showing = CONTAINER_OF(sender, struct job_showing, sender.base);

    return clock_monotonic_us(showing->query.clock) < showing->deadline_us && showing->wait(sender, wait_us);
}

static bool put_shown_job(void *arg, const struct shown_job *job)
{
    struct job_showing *showing = arg;
    struct buf *to = &showing->sender.call->response_body;

    if (showing->rows_left-- == 0 || to->length > SHOWN_JOBS_BYTES)
        return false;
    json_open(to, NULL, '{');
    shown_job_put(showing->query.queue, job, showing->part_bytes, to);
    json_close(to, '}');
    return true;
}

/* Leaves *ret alone without the parameter. */
static bool read_job_position(struct http_call *call, const char *name, struct letter_position *room,
                              const struct letter_position **ret)
{
    struct str text = http_query_find(&call->query, name);

    if (str_is_null(text))
        return true;
    *ret = room;
    if (letter_position_parse(text, room))
        return true;
    http_problem(call, 400, NULL, name, "\"%s\" must be a job's partition and offset, such as 0:17", name);
    return false;
}

static bool read_job_query(struct http_call *call, struct job_showing *showing)
{
    struct job_question *query = &showing->query;

    query->id = http_query_find(&call->query, "id");
    if (!read_job_position(call, "offset", &showing->at, &query->at) ||
        !read_job_position(call, "after", &showing->after, &query->after))
        return false;
    if (!str_is_null(query->id) + (query->at != NULL) + (query->after != NULL) > 1)
        http_problem(call, 400, NULL, NULL, "give only one of \"id\", \"offset\" and \"after\"");
    else if (!str_is_null(query->id) && (query->id.length == 0 || query->id.length > SCHEDULE_ID_BYTES_MAX))
        http_problem(call, 400, NULL, "id", "an id has 1 to %d bytes", SCHEDULE_ID_BYTES_MAX);
    else if (!OPTION_NOW(call->options, http_records))
        http_problem(call, 403, NULL, NULL,
                     "jobs cannot be shown, because penstock.http.records=false hides their contents");
    else
        return api_number(call, "limit", JOBS_PEEKED, 1, API_LIMIT_MAX, &showing->rows_left);
    return false;
}

/* Another broker would check only Describe for the questions that this one passes on. */
static bool may_find_jobs(struct http_call *call, struct str queue)
{
    char room[QUEUE_TOPIC_BYTES];

    return api_require(call, ACL_READ, ACL_TOPIC, queue_topic_name(queue, QUEUE_DELAYED, room)) &&
           api_require(call, ACL_READ, ACL_TOPIC, queue_topic_name(queue, QUEUE_DEAD, room));
}

void handle_get_jobs(struct http_call *call)
{
    struct job_showing showing = {.sender = http_record_sender_of(call),
                                  .query = {&showing.sender.base, call->admin->api->clock, call->values[0],
                                            .show = put_shown_job, &showing}};
    struct buf *to = &call->response_body;
    struct redrive_result result;
    bool lists;

    if (!api_enter_queue_topic(call, QUEUE_JOBS, ACL_READ) ||
        !api_require(call, ACL_DESCRIBE, ACL_GROUP, showing.query.queue) || !read_job_query(call, &showing))
        return;
    lists = str_is_null(showing.query.id) && showing.query.at == NULL;
    if (!lists && !may_find_jobs(call, showing.query.queue))
        return;
    showing.part_bytes = lists ? LISTED_JOB_BYTES : FOUND_JOB_BYTES;
    showing.wait = showing.sender.base.wait;
    showing.sender.base.wait = wait_while_showing;
    showing.deadline_us = clock_monotonic_us(showing.query.clock) + SHOWING_US;
    json_open(to, NULL, '{');
    json_open(to, "jobs", '[');
    if (queue_show_jobs(&showing.query, &result)) {
        json_close(to, ']');
        json_put_bool(to, "more", result.has_more);
        json_close(to, '}');
        api_respond(call);
    } else if (result.error == KAFKA_NONE || kafka_error_is_retriable(result.error)) {
        http_problem(call, 503, result.error == KAFKA_NONE ? NULL : kafka_error_name(result.error), NULL,
                     "%s", result.problem);
    } else {
        http_kafka_problem(call, result.error, str_of(result.problem), NULL);
    }
}
