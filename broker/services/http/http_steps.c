/* Handlers that run in steps, and wait without a thread between them. */
#include "broker/services/http/http_internal.h"
#include "broker/services/http/http_quota.h"
#include "common/os/assertions.h"

#include <event2/bufferevent.h>
#include <event2/event.h>
#include <poll.h>
#include <stdlib.h>

/* ---- each user's share of the requests ---- */

/* Receives may wait for long, so they leave a quarter to the requests that finish jobs. */
static unsigned queue_requests_max(const struct http_exchange *exchange)
{
    unsigned all = exchange->pool->requests_max;

    return exchange->call.route->traffic == HTTP_READS_RECORDS ? all - all / 4 : all;
}

/* The caller holds the lock. Returns NULL if the user has `count_max` requests, or if out of memory. */
static unsigned *count_user_request(struct hashmap *users, struct str user, unsigned count_max)
{
    unsigned *count = hashmap_get(users, user);

    if (count != NULL && *count >= count_max)
        return NULL;
    if (count == NULL) {
        count = calloc(1, sizeof *count);
        if (count == NULL || hashmap_put(users, user, count) != PST_OK) {
            free(count);
            return NULL;
        }
    }
    ++*count;
    return count;
}

bool http_queue_request_begin(struct http_exchange *exchange)
{
    struct http_server *server = exchange->server;
    struct str user = exchange->call.principal->name;
    unsigned all_max = queue_requests_max(exchange);
    unsigned own_max = str_equal(user, principal_anonymous.name) ? all_max : all_max / 2;

    pthread_mutex_lock(&server->queue_lock);
    if (server->queue_requests < all_max)
        exchange->user_requests = count_user_request(server->queue_users, user, own_max);
    server->queue_requests += exchange->user_requests != NULL;
    pthread_mutex_unlock(&server->queue_lock);
    if (exchange->user_requests != NULL)
        return true;
    http_header(&exchange->call, "Retry-After", "1");
    http_problem(
        &exchange->call, 429, NULL, NULL,
        "this broker takes %u such requests at once, and %u from you; use fewer workers, or more brokers",
        all_max, own_max);
    return false;
}

void http_queue_request_end(struct http_exchange *exchange)
{
    struct http_server *server = exchange->server;

    if (exchange->user_requests == NULL)
        return;
    pthread_mutex_lock(&server->queue_lock);
    if (--*exchange->user_requests == 0)
        free(hashmap_remove(server->queue_users, exchange->call.principal->name));
    if (--server->queue_requests == 0)
        pthread_cond_broadcast(&server->queue_idle);
    pthread_mutex_unlock(&server->queue_lock);
    exchange->user_requests = NULL;
}

/* ---- steps ---- */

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

/* Jobs with the same ordering key run one at a time, and a user has half as many keys as there are threads.
 */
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
    mailbox_post(exchange->server->box, &exchange->begin_mail);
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
    event_free(exchange->input_event);
    exchange->input_event = NULL;
}
