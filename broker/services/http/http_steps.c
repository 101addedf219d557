/* Handlers that run in steps, and wait without a thread between them. */
#include "broker/services/http/http_internal.h"
#include "broker/services/http/http_quota.h"
#include "common/os/assertions.h"

#include <event2/bufferevent.h>
#include <event2/event.h>
#include <poll.h>

void http_suspend(struct http_call *call)
{
    (void)http_quota_work(call); /* a later request gets the delay */
}

static void run_next_http_step(struct worker_job *job)
{
    struct http_exchange *exchange = CONTAINER_OF(job, struct http_exchange, job);

    http_quota_resume(&exchange->call);
    exchange->next_step(&exchange->call);
}

/* Jobs with the same ordering key run one at a time, and a user has half as many keys as there
 * are threads. */
void http_resume(struct http_call *call, http_step step)
{
    struct http_exchange *exchange = CONTAINER_OF(call, struct http_exchange, call);
    uint64_t key = str_hash(call->principal->name) + (uint64_t)exchange->begun_us % (QUEUE_THREADS_MAX / 2);

    exchange->next_step = step;
    exchange->job = (struct worker_job){.run = run_next_http_step, .ordering_key = key};
    workers_submit(exchange->pool->workers, &exchange->job);
}

static void run_short_http_step(struct mail *mail)
{
    run_next_http_step(&CONTAINER_OF(mail, struct http_exchange, begin_mail)->job);
}

void http_resume_briefly(struct http_call *call, http_step step)
{
    struct http_exchange *exchange = CONTAINER_OF(call, struct http_exchange, call);

    exchange->next_step = step;
    exchange->begin_mail.deliver = run_short_http_step;
    http_server_post(exchange->server, &exchange->begin_mail);
}

/* ---- the client; libevent does not read from it while its request is being handled ---- */

static int client_fd_of(const struct http_exchange *exchange)
{
    return bufferevent_getfd(
        evhttp_connection_get_bufferevent(evhttp_request_get_connection(exchange->request)));
}

bool http_client_has_left(struct http_call *call)
{
    const struct http_exchange *exchange = CONTAINER_OF(call, struct http_exchange, call);
    struct pollfd client = {.events = POLLRDHUP};

    ASSERT_OWNER(exchange->server);
    if (exchange->request == NULL)
        return true;
    client.fd = client_fd_of(exchange);
    return poll(&client, 1, 0) > 0;
}

void http_report_client_input(struct http_exchange *exchange)
{
    if (exchange->input_event == NULL)
        return;
    http_unwatch_client(&exchange->call);
    exchange->on_input(&exchange->call);
}

static void on_watched_client(evutil_socket_t fd, short what, void *exchange)
{
    (void)fd;
    (void)what;
    http_report_client_input(exchange);
}

bool http_watch_client(struct http_call *call, http_step on_input)
{
    struct http_exchange *exchange = CONTAINER_OF(call, struct http_exchange, call);

    ASSERT_OWNER(exchange->server);
    if (exchange->request == NULL)
        return false;
    exchange->on_input = on_input;
    exchange->input_event =
        event_new(exchange->server->base, client_fd_of(exchange), EV_READ, on_watched_client, exchange);
    if (exchange->input_event == NULL)
        return false;
    exchange->server->watched_clients++;
    http_user_set_polling(exchange, true);
    if (event_add(exchange->input_event, NULL) == 0)
        return true;
    http_unwatch_client(call);
    return false;
}

void http_unwatch_client(struct http_call *call)
{
    struct http_exchange *exchange = CONTAINER_OF(call, struct http_exchange, call);

    ASSERT_OWNER(exchange->server);
    if (exchange->input_event == NULL)
        return;
    exchange->server->watched_clients--;
    http_user_set_polling(exchange, false);
    event_free(exchange->input_event);
    exchange->input_event = NULL;
}
