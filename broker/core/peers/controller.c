#include "broker/core/peers/peers_internal.h"
#include "common/minmax.h"
#include "common/os/logger.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"
#include "protocol/message_error.h"

#include <stdlib.h>

#define RETRY_BACKOFF_US    50000
#define VERSIONS_TIMEOUT_MS 60000

static void submit_to_controller(struct peers *peers, struct peer_request *request);

/* ---- queued requests ---- */

static void set_controller_timer(struct peers *peers)
{
    int64_t due_us = INT64_MAX;

    LIST_FOR_EACH (link, &peers->controller.waiting) {
        const struct peer_request *request = CONTAINER_OF(link, struct peer_request, link);

        if (request->retry_at_us < due_us)
            due_us = request->retry_at_us;
    }
    if (due_us == INT64_MAX)
        reactor_disarm(&peers->reactor, &peers->controller.timer);
    else
        reactor_arm(&peers->reactor, &peers->controller.timer, due_us);
}

static void wait_for_controller(struct peers *peers, struct peer_request *request, int64_t retry_at_us)
{
    request->retry_at_us = min_i64(retry_at_us, request->deadline_us);
    list_push_back(&peers->controller.waiting, &request->link);
    set_controller_timer(peers);
}

static void resume_controller_requests(struct peers *peers)
{
    LIST_FOR_EACH (link, &peers->controller.waiting)
        CONTAINER_OF(link, struct peer_request, link)->retry_at_us = 0;
    set_controller_timer(peers); /* the timer sends the queued requests */
}

static struct peer_request *find_due(const struct peers *peers, int64_t now_us)
{
    LIST_FOR_EACH (link, &peers->controller.waiting) {
        struct peer_request *request = CONTAINER_OF(link, struct peer_request, link);

        if (request->retry_at_us <= now_us)
            return request;
    }
    return NULL;
}

static void on_controller_timer(struct timer *timer)
{
    struct peers *peers = CONTAINER_OF(timer, struct peers, controller.timer);
    int64_t now_us = reactor_now_us(&peers->reactor);
    struct peer_request *request;

    while ((request = find_due(peers, now_us)) != NULL) { /* a callback may change the list */
        list_remove(&request->link);
        if (now_us >= request->deadline_us)
            request->on_response(request, LINK_ERR_TIMED_OUT, "no active controller has responded in time",
                                 NULL);
        else
            submit_to_controller(peers, request);
    }
    set_controller_timer(peers);
}

/* ---- sending and retrying ---- */

static bool is_misdirected(const struct peer_request *request, const void *response)
{
    if (request->is_misdirected != NULL)
        return request->is_misdirected(response);
    return message_first_error(api_find(request->api_key)->response, request->version, response) ==
           KAFKA_NOT_CONTROLLER;
}

/* A new leader answers lookups while it still reads its log, and then denies topics that exist. It answers a
 * heartbeat only afterwards. */
static void note_loaded_controller(const struct peer_request *request, const void *response)
{
    struct peers_controller *controller = &request->peers->controller;

    if (!controller->may_be_loading || controller->notice == NULL || controller->is_doubted ||
        request->controller_connection != CONNECTION_HEARTBEATS ||
        message_get_error(api_find(request->api_key)->response, request->version, response) ==
            KAFKA_REQUEST_TIMED_OUT)
        return;
    controller->may_be_loading = false;
    resume_controller_requests(request->peers);
}

static void controller_call_ended(struct peer_request *request, link_err_t error, const char *text,
                                  const void *response)
{
    int64_t now_us = reactor_now_us(&request->peers->reactor);
    bool again = error == LINK_ERR_TRANSPORT || error == LINK_ERR_TIMED_OUT ||
                 (error == LINK_ERR_NONE && is_misdirected(request, response));

    if (error == LINK_ERR_NONE && !again)
        note_loaded_controller(request, response);
    if (again && now_us < request->deadline_us && !request->peers->closed)
        wait_for_controller(request->peers, request, now_us + RETRY_BACKOFF_US);
    else
        request->on_response(request, error, text, response);
}

/* A doubted controller may only have paused, and would fence a broker that withholds its heartbeats. If it no
 * longer leads, it refuses those and the ISR changes. */
static bool may_send_to_controller(const struct peers_controller *controller,
                                   const struct peer_request *request)
{
    enum controller_connection kind = request->controller_connection;

    if (controller->notice == NULL)
        return false;
    if (controller->is_doubted)
        return kind == CONNECTION_HEARTBEATS || kind == CONNECTION_PARTITIONS;
    return !controller->may_be_loading || kind != CONNECTION_FORWARDED ||
           request->api_key == API_API_VERSIONS;
}

static void submit_to_controller(struct peers *peers, struct peer_request *request)
{
    struct peer_connection **connection = &peers->controller.connections[request->controller_connection];

    if (peers->closed) {
        request->on_response(request, LINK_ERR_CLOSED, "closed", NULL);
        return;
    }
    if (*connection == NULL && peers->controller.notice != NULL)
        *connection = peer_connection_new(peers, PEER_CONTROLLER, peers->controller.notice->host,
                                          peers->controller.notice->port);
    if (!may_send_to_controller(&peers->controller, request))
        wait_for_controller(peers, request, INT64_MAX);
    else if (*connection == NULL)
        wait_for_controller(peers, request, reactor_now_us(&peers->reactor) + RETRY_BACKOFF_US);
    else
        peer_connection_submit(*connection, request);
}

static void deliver_controller_request(struct mail *mail)
{
    struct peer_request *request = CONTAINER_OF(mail, struct peer_request, mail);

    submit_to_controller(request->peers, request);
}

void peers_send_to_controller(struct peers *peers, enum controller_connection connection,
                              struct peer_request *request)
{
    request->peers = peers;
    request->controller_connection = connection;
    request->deadline_us = peers_deadline_us(peers, request->timeout_ms);
    request->ended = controller_call_ended;
    request->mail.deliver = deliver_controller_request;
    peers_post(peers, &request->mail);
}

/* ---- the controller's API versions ---- */

static void note_versions(struct peer_request *request, link_err_t error, const char *text,
                          const void *response)
{
    struct peers *peers = CONTAINER_OF(request, struct peers, controller.versions_request);

    (void)text;
    peers->controller.is_requesting_versions = false;
    if (error != LINK_ERR_NONE)
        return;
    pthread_mutex_lock(&peers->lock);
    versions_read(&peers->controller_versions, response);
    peers->knows_versions = true;
    pthread_mutex_unlock(&peers->lock);
}

/* An ApiVersions request that is already pending is retried at the new controller automatically. */
static void request_controller_versions(struct peers *peers)
{
    struct peers_controller *controller = &peers->controller;

    if (controller->is_requesting_versions)
        return;
    controller->is_requesting_versions = true;
    peers_fill_api_versions(&controller->versions_body);
    controller->versions_request = (struct peer_request){.api_key = API_API_VERSIONS,
                                                         .version_max = 4,
                                                         .body = &controller->versions_body,
                                                         .timeout_ms = VERSIONS_TIMEOUT_MS,
                                                         .on_response = note_versions};
    peers_send_to_controller(peers, CONNECTION_FORWARDED, &controller->versions_request);
}

void peers_limit_versions(struct peers *peers, int16_t api_key, int16_t *low, int16_t *high)
{
    struct api_range range = {.low = 0, .high = -1};
    bool known;

    pthread_mutex_lock(&peers->lock);
    known = peers->knows_versions;
    if (api_key >= 0 && api_key < API_COUNT)
        range = peers->controller_versions.apis[api_key];
    pthread_mutex_unlock(&peers->lock);
    if (!known)
        return;
    *low = range.low > *low ? range.low : *low;
    *high = range.high < *high ? range.high : *high;
}

/* ---- the controller's address ---- */

static void deliver_controller(struct mail *mail)
{
    struct peer_notice *notice = CONTAINER_OF(mail, struct peer_notice, mail);
    struct peers *peers = notice->peers;
    struct peers_controller *controller = &peers->controller;

    free(controller->notice);
    controller->notice = notice;
    controller->is_doubted = false;
    if (notice->gone || peers->closed) {
        controller->notice = NULL;
        controller->may_be_loading = true;
        free(notice);
        return;
    }
    for (unsigned i = 0; i < CONTROLLER_CONNECTIONS; i++) {
        if (controller->connections[i] != NULL)
            peer_connection_redirect(controller->connections[i], notice->host, notice->port);
    }
    resume_controller_requests(peers);
    request_controller_versions(peers);
}

void peers_set_controller(struct peers *peers, int32_t id, const char *host, uint16_t port)
{
    peers_note_address(peers, id, host, port, deliver_controller);
}

static void deliver_controller_doubt(struct mail *mail)
{
    struct peer_notice *notice = CONTAINER_OF(mail, struct peer_notice, mail);

    notice->peers->controller.is_doubted = true;
    notice->peers->controller.may_be_loading = true;
    free(notice);
}

void peers_doubt_controller(struct peers *peers)
{
    peers_note_address(peers, -1, NULL, 0, deliver_controller_doubt);
}

/* ---- lifecycle ---- */

void peers_controller_init(struct peers *peers)
{
    list_init(&peers->controller.waiting);
    timer_init(&peers->controller.timer, on_controller_timer);
}

void peers_controller_close(struct peers *peers)
{
    struct peers_controller *controller = &peers->controller;

    while (!list_is_empty(&controller->waiting)) {
        struct peer_request *request = CONTAINER_OF(controller->waiting.next, struct peer_request, link);

        list_remove(&request->link);
        request->on_response(request, LINK_ERR_CLOSED, "closed", NULL);
    }
    set_controller_timer(peers);
    for (unsigned i = 0; i < CONTROLLER_CONNECTIONS; i++) {
        peer_connection_free(controller->connections[i]);
        controller->connections[i] = NULL;
    }
    free(controller->notice);
    controller->notice = NULL;
}
