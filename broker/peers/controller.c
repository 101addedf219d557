#include "broker/peers/peers_internal.h"
#include "common/os/logger.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"
#include "protocol/message_error.h"

#include <stdlib.h>

#define ASK_AGAIN_US        50000
#define VERSIONS_TIMEOUT_MS 60000

static void ask_controller(struct peers *peers, struct peer_request *request);

/* ---- queued requests ---- */

static void set_controller_timer(struct peers *peers)
{
    int64_t due_us = INT64_MAX;

    LIST_FOR_EACH (link, &peers->controller.waiting) {
        const struct peer_request *request = CONTAINER_OF(link, struct peer_request, link);

        if (request->again_us < due_us)
            due_us = request->again_us;
    }
    if (due_us == INT64_MAX)
        reactor_disarm(&peers->reactor, &peers->controller.timer);
    else
        reactor_arm(&peers->reactor, &peers->controller.timer, due_us);
}

static void wait_for_controller(struct peers *peers, struct peer_request *request, int64_t again_us)
{
    request->again_us = again_us < request->deadline_us ? again_us : request->deadline_us;
    list_push_back(&peers->controller.waiting, &request->link);
    set_controller_timer(peers);
}

static struct peer_request *find_due(const struct peers *peers, int64_t now_us)
{
    LIST_FOR_EACH (link, &peers->controller.waiting) {
        struct peer_request *request = CONTAINER_OF(link, struct peer_request, link);

        if (request->again_us <= now_us)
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
            request->answered(request, LINK_ERR_TIMED_OUT, "no active controller has responded in time",
                              NULL);
        else
            ask_controller(peers, request);
    }
    set_controller_timer(peers);
}

/* ---- sending and retrying ---- */

static bool is_misdirected(const struct peer_request *request, const void *response)
{
    if (request->is_misdirected != NULL)
        return request->is_misdirected(response);
    return message_get_error(api_find(request->api_key)->response, request->version, response) ==
           KAFKA_NOT_CONTROLLER;
}

static void controller_call_ended(struct peer_request *request, link_err_t error, const char *text,
                                  const void *response)
{
    int64_t now_us = reactor_now_us(&request->peers->reactor);
    bool again = error == LINK_ERR_TRANSPORT || error == LINK_ERR_TIMED_OUT ||
                 (error == LINK_ERR_NONE && is_misdirected(request, response));

    if (again && now_us < request->deadline_us && !request->peers->closed)
        wait_for_controller(request->peers, request, now_us + ASK_AGAIN_US);
    else
        request->answered(request, error, text, response);
}

static void ask_controller(struct peers *peers, struct peer_request *request)
{
    struct peer_line **line = &peers->controller.lines[request->controller_line];

    if (peers->closed) {
        request->answered(request, LINK_ERR_CLOSED, "closed", NULL);
        return;
    }
    if (*line == NULL && peers->controller.notice != NULL)
        *line = peer_line_new(peers, PEER_CONTROLLER, peers->controller.notice->host,
                              peers->controller.notice->port);
    if (peers->controller.notice == NULL)
        wait_for_controller(peers, request, INT64_MAX);
    else if (*line == NULL)
        wait_for_controller(peers, request, reactor_now_us(&peers->reactor) + ASK_AGAIN_US);
    else
        peer_line_submit(*line, request);
}

static void deliver_controller_request(struct mail *mail)
{
    struct peer_request *request = CONTAINER_OF(mail, struct peer_request, mail);

    ask_controller(request->peers, request);
}

void peers_ask_controller(struct peers *peers, enum controller_line line, struct peer_request *request)
{
    request->peers = peers;
    request->controller_line = line;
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
    peers->controller.asks_versions = false;
    if (error != LINK_ERR_NONE)
        return;
    pthread_mutex_lock(&peers->lock);
    versions_read(&peers->controller_versions, response);
    peers->knows_versions = true;
    pthread_mutex_unlock(&peers->lock);
}

/* An ApiVersions request that is already pending is retried at the new controller automatically. */
static void ask_versions(struct peers *peers)
{
    struct peers_controller *controller = &peers->controller;

    if (controller->asks_versions)
        return;
    controller->asks_versions = true;
    peers_introduce_us(&controller->versions_body);
    controller->versions_request = (struct peer_request){.api_key = API_API_VERSIONS,
                                                         .version_max = 4,
                                                         .body = &controller->versions_body,
                                                         .timeout_ms = VERSIONS_TIMEOUT_MS,
                                                         .answered = note_versions};
    peers_ask_controller(peers, LINE_FORWARDED, &controller->versions_request);
}

void peers_limit_versions(struct peers *peers, int16_t api_key, int16_t *low, int16_t *high)
{
    struct api_range range = {0, -1};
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
    if (notice->gone || peers->closed) {
        controller->notice = NULL;
        free(notice);
        return;
    }
    for (unsigned i = 0; i < CONTROLLER_LINES; i++) {
        if (controller->lines[i] != NULL)
            peer_line_aim(controller->lines[i], notice->host, notice->port);
    }
    LIST_FOR_EACH (link, &controller->waiting)
        CONTAINER_OF(link, struct peer_request, link)->again_us = 0;
    set_controller_timer(peers); /* the timer sends the queued requests */
    ask_versions(peers);
}

void peers_set_controller(struct peers *peers, int32_t id, const char *host, uint16_t port)
{
    peers_note_address(peers, id, host, port, deliver_controller);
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
        request->answered(request, LINK_ERR_CLOSED, "closed", NULL);
    }
    set_controller_timer(peers);
    for (unsigned i = 0; i < CONTROLLER_LINES; i++) {
        peer_line_free(controller->lines[i]);
        controller->lines[i] = NULL;
    }
    free(controller->notice);
    controller->notice = NULL;
}
