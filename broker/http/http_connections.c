#include "broker/http/http_connections.h"

#include "common/bug.h"
#include "common/os/clock.h"
#include "common/os/logger.h"
#include "common/os/peer_address.h"

#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <event2/event.h>
#include <stdlib.h>
#include <sys/socket.h>

#define SMALL_INPUT_BYTES   (2 * HTTP_HEADER_BYTES_MAX) /* always allowed, so that probes get through */
#define INPUT_BYTES_MAX     (HTTP_BODY_BYTES_MAX + SMALL_INPUT_BYTES)
#define ALL_INPUT_BYTES_MAX (64u << 20)
#define SWEEP_US            100000
#define SECOND_US           INT64_C(1000000)

struct http_connection {
    struct http_connections *all;
    struct bufferevent *socket; /* holds a reference; NULL if the slot is free */
    enum http_phase phase;
    int64_t since_us;   /* when the wait for a request began, or a complete request arrived */
    int64_t input_us;   /* when the last byte arrived, or the wait began */
    size_t input_bytes; /* received and not yet part of a complete request */
};

struct http_connections {
    const struct clock *clock;
    struct event *sweep; /* pending while count > 0 */
    struct http_connection at[HTTP_CONNECTIONS_MAX];
    unsigned count;
    size_t input_bytes; /* the sum over all connections */
};

static void on_input(struct evbuffer *input, const struct evbuffer_cb_info *info, void *arg);

static void set_input_bytes(struct http_connection *connection, size_t bytes)
{
    connection->all->input_bytes += bytes - connection->input_bytes;
    connection->input_bytes = bytes;
}

static void release_slot(struct http_connection *connection)
{
    set_input_bytes(connection, 0);
    evbuffer_remove_cb(bufferevent_get_input(connection->socket), on_input, connection);
    bufferevent_decref(connection->socket);
    connection->socket = NULL;
    connection->all->count--;
}

/* Simulates a timeout, which makes libevent free the connection in the same turn of its loop. Logs nothing
 * if `reason` is NULL. */
static void close_slot(struct http_connection *connection, const char *reason)
{
    const struct linger reset = {.l_onoff = 1}; /* a client that is blocked in send notices only a reset */
    int fd = bufferevent_getfd(connection->socket);

    if (reason != NULL) {
        struct sockaddr_storage address = {0};
        socklen_t length = sizeof address;
        char peer[PEER_TEXT_BYTES];

        (void)getpeername(fd, (struct sockaddr *)&address, &length);
        peer_text(&address, peer);
        LOG_WARN("http.closed", "peer=%s reason=\"%s\"", peer, reason);
        setsockopt(fd, SOL_SOCKET, SO_LINGER, &reset, sizeof reset);
    }
    bufferevent_disable(connection->socket, EV_READ);
    bufferevent_trigger_event(connection->socket, BEV_EVENT_READING | BEV_EVENT_TIMEOUT,
                              BEV_TRIG_DEFER_CALLBACKS);
    release_slot(connection);
}

/* Limits the input, because libevent keeps reading while it writes, and buffers a chunk-size line of any
 * length. */
static void on_input(struct evbuffer *input, const struct evbuffer_cb_info *info, void *arg)
{
    struct http_connection *connection = arg;

    (void)input;
    if (info->n_added == 0)
        return;
    connection->input_us = clock_monotonic_us(connection->all->clock);
    set_input_bytes(connection, connection->input_bytes + info->n_added);
    if (connection->input_bytes > INPUT_BYTES_MAX)
        close_slot(connection, "the request is too large");
    else if (connection->input_bytes > SMALL_INPUT_BYTES &&
             connection->all->input_bytes > ALL_INPUT_BYTES_MAX)
        close_slot(connection, "too many large requests are being received at once");
}

/* libevent reports the end of a connection only by removing its callbacks. */
static bool has_ended(const struct http_connection *connection)
{
    void *owner;

    bufferevent_getcb(connection->socket, NULL, NULL, NULL, &owner);
    return owner == NULL;
}

static void enforce_deadlines(struct http_connection *connection, int64_t now_us)
{
    int64_t age_us = now_us - connection->since_us;

    if (connection->phase != HTTP_RECEIVING) {
        if (age_us > HTTP_RESPONSE_SECONDS * SECOND_US)
            close_slot(connection, "the client reads the response too slowly");
    } else if (age_us > HTTP_REQUEST_SECONDS * SECOND_US) {
        close_slot(connection, "the client sends the request too slowly");
    } else if (now_us - connection->input_us > HTTP_SILENCE_SECONDS * SECOND_US) {
        close_slot(connection, NULL);
    }
}

static void sweep_slots(struct http_connections *connections)
{
    int64_t now_us = clock_monotonic_us(connections->clock);

    for (unsigned i = 0; i < HTTP_CONNECTIONS_MAX; i++) {
        struct http_connection *connection = &connections->at[i];

        if (connection->socket != NULL && has_ended(connection))
            release_slot(connection);
        else if (connection->socket != NULL)
            enforce_deadlines(connection, now_us);
    }
}

static void on_sweep(evutil_socket_t fd, short what, void *arg)
{
    struct http_connections *connections = arg;

    (void)fd;
    (void)what;
    sweep_slots(connections);
    if (connections->count == 0)
        event_del(connections->sweep);
}

static struct http_connection *slot_of_socket(struct http_connections *connections,
                                              const struct bufferevent *socket)
{
    for (unsigned i = 0; i < HTTP_CONNECTIONS_MAX; i++) {
        if (connections->at[i].socket == socket)
            return &connections->at[i];
    }
    return NULL;
}

static void evict_oldest(struct http_connections *connections)
{
    struct http_connection *oldest = NULL;

    for (unsigned i = 0; i < HTTP_CONNECTIONS_MAX; i++) {
        struct http_connection *connection = &connections->at[i];

        if (connection->phase != HTTP_HANDLING && (oldest == NULL || connection->since_us < oldest->since_us))
            oldest = connection;
    }
    BUG_ON(oldest == NULL);
    close_slot(oldest, "too many connections are open, and this one has waited longest");
}

bool http_connections_add(struct http_connections *connections, struct bufferevent *socket)
{
    const struct timeval interval = {.tv_usec = SWEEP_US};
    int64_t now_us = clock_monotonic_us(connections->clock);
    struct http_connection *connection;
    bool is_full;

    if (connections->count == HTTP_CONNECTIONS_MAX)
        sweep_slots(connections);
    is_full = connections->count == HTTP_CONNECTIONS_MAX;
    if (is_full)
        evict_oldest(connections);
    connection = slot_of_socket(connections, NULL);
    BUG_ON(connection == NULL);
    *connection = (struct http_connection){
        .all = connections, .socket = socket, .since_us = now_us, .input_us = now_us};
    bufferevent_incref(socket);
    if (connections->count++ == 0)
        event_add(connections->sweep, &interval);
    if (evbuffer_add_cb(bufferevent_get_input(socket), on_input, connection) == NULL)
        close_slot(connection, "out of memory");
    return is_full;
}

void http_connections_set_phase(struct http_connections *connections, struct bufferevent *socket,
                                enum http_phase phase)
{
    const struct timeval silence = {.tv_sec = HTTP_SILENCE_SECONDS};
    struct http_connection *connection = slot_of_socket(connections, socket);

    if (connection == NULL)
        return;
    if (connection->phase == HTTP_RECEIVING) {
        set_input_bytes(connection, evbuffer_get_length(bufferevent_get_input(socket)));
        bufferevent_set_timeouts(socket, NULL, &silence); /* a client that awaits a response sends nothing */
    }
    if (connection->phase == HTTP_RECEIVING || phase == HTTP_RECEIVING)
        connection->since_us = connection->input_us = clock_monotonic_us(connections->clock);
    connection->phase = phase;
}

struct http_connections *http_connections_new(struct event_base *base, const struct clock *clock)
{
    struct http_connections *connections = calloc(1, sizeof *connections);

    if (connections == NULL)
        return NULL;
    connections->clock = clock;
    connections->sweep = event_new(base, -1, EV_PERSIST, on_sweep, connections);
    if (connections->sweep != NULL)
        return connections;
    free(connections);
    return NULL;
}

void http_connections_free(struct http_connections *connections)
{
    if (connections == NULL)
        return;
    for (unsigned i = 0; i < HTTP_CONNECTIONS_MAX; i++) {
        if (connections->at[i].socket != NULL)
            release_slot(&connections->at[i]);
    }
    event_free(connections->sweep);
    free(connections);
}
