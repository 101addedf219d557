#include "broker/services/http/http_connections.h"

#include "broker/core/net/listen_sockets.h"
#include "broker/core/net/pending_logins.h"
#include "broker/core/options/listeners.h"
#include "common/bug.h"
#include "common/crc32c.h"
#include "common/hashmap.h"
#include "common/list.h"
#include "common/minmax.h"
#include "common/os/clock.h"
#include "common/os/logger.h"
#include "common/os/memory.h"
#include "common/subnet.h"

#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <event2/event.h>
#include <stdlib.h>
#include <strings.h>
#include <sys/resource.h>
#include <sys/socket.h>

#define PROBE_INPUT_BYTES   (8u << 10) /* always allowed, so that probes get through */
#define SMALL_INPUT_BYTES   (2 * HTTP_HEADER_BYTES_MAX)
#define INPUT_BYTES_MAX     (HTTP_BODY_BYTES_MAX + SMALL_INPUT_BYTES)
#define ALL_INPUT_BYTES_MAX (64u << 20) /* but at most a sixteenth of the memory */
#define MEMORY_BYTES_EACH   (96u << 10) /* of the machine, for each connection that is allowed */
#define INPUT_TURNS_MAX     6u          /* requests that may exceed the limit, so that some always finish */
#define SENDER_TURNS_MAX    2u
#define SENDER_HEAD_BYTES   1024u /* see guess_sender */
#define RESERVE_USERS_MAX   64u   /* see leave_descriptors_for_files */
#define ADDRESS_BUCKETS     1024u /* see find_busiest_address */
#define SWEEP_US            100000
#define SECOND_US           INT64_C(1000000)

struct http_connection {
    struct list link; /* in all->open or all->unused */
    struct http_connections *all;
    struct bufferevent *socket; /* holds a reference; NULL if the slot is free */
    enum http_phase phase;
    int64_t since_us;       /* when the wait for a request began, or a complete request arrived */
    int64_t input_us;       /* when the last byte arrived, or the wait began */
    size_t input_bytes;     /* received and not yet part of a complete request */
    size_t body_bytes;      /* of a large request that is being handled */
    struct list pause_link; /* in all->paused while the server does not read */
    bool lacks_login;       /* no request has logged in, although the server requires that */
    unsigned address;       /* 1 to ADDRESS_BUCKETS; 0 until an eviction needs it */
    bool has_sent;          /* any byte of any request */
    bool was_paused;        /* during this request */
    bool has_turn;          /* is in all->turns */
    uint32_t sender;        /* of this request; see guess_sender */
    struct http_peer peer;  /* empty until the first request */
};

struct http_connections {
    const struct clock *clock;
    struct event *sweep; /* pending while count > 0 */
    struct hashmap *by_socket;
    struct list open;
    struct list unused; /* slots that were open; the others have never been touched */
    unsigned count;
    unsigned count_max;
    int descriptor_max;
    size_t input_bytes; /* the sum of input_bytes and body_bytes over all connections */
    size_t input_bytes_max;
    bool requires_logins;
    size_t bytes_without_login; /* the sum of input_bytes over the connections that lack one */
    struct list paused;         /* oldest first */
    struct http_connection *turns[INPUT_TURNS_MAX]; /* NULL: free */
    struct http_connection at[];
};

static void on_input(struct evbuffer *input, const struct evbuffer_cb_info *info, void *arg);

static struct str key_of_socket(struct bufferevent *const *socket)
{
    return str_of_bytes(socket, sizeof(struct bufferevent *));
}

static void set_input_bytes(struct http_connection *connection, size_t bytes)
{
    connection->all->input_bytes += bytes - connection->input_bytes;
    if (connection->lacks_login)
        connection->all->bytes_without_login += bytes - connection->input_bytes;
    connection->input_bytes = bytes;
}

/* libevent reports the end of a connection only by removing its callbacks. */
static bool has_ended(const struct http_connection *connection)
{
    void *owner;

    bufferevent_getcb(connection->socket, NULL, NULL, NULL, &owner);
    return owner == NULL;
}

static bool is_input_paused(const struct http_connection *connection)
{
    return !list_is_empty(&connection->pause_link);
}

static void resume_input(struct http_connection *connection)
{
    list_remove(&connection->pause_link);
    connection->input_us = clock_monotonic_us(connection->all->clock);
    if (!has_ended(connection))
        bufferevent_enable(connection->socket, EV_READ);
}

/* libevent shows a request only when it is complete. So the users' turns go by a hash of the unchecked
 * credentials in its first bytes, or else of its first line. */
static uint32_t guess_sender(struct evbuffer *input)
{
    char head[SENDER_HEAD_BYTES];
    const char *line = head;

    head[max_i64(evbuffer_copyout(input, head, sizeof head - 1), 0)] = '\0';
    while (line != NULL && strncasecmp(line, "Authorization:", strlen("Authorization:")) != 0) {
        line = strchr(line, '\n');
        line = line == NULL ? NULL : line + 1;
    }
    line = line == NULL ? head : line;
    return crc32c(0, line, strcspn(line, "\n"));
}

/* Resumes a paused connection, unless all turns or those of its sender are taken. */
static bool take_input_turn(struct http_connection *connection)
{
    struct http_connection **turns = connection->all->turns;
    struct http_connection **free_turn = NULL;
    unsigned own = 0;

    for (unsigned i = 0; i < INPUT_TURNS_MAX; i++) {
        if (turns[i] == NULL)
            free_turn = &turns[i];
        else
            own += turns[i]->sender == connection->sender;
    }
    if (free_turn == NULL || own >= SENDER_TURNS_MAX)
        return false;
    *free_turn = connection;
    connection->has_turn = true;
    resume_input(connection);
    return true;
}

static void pass_input_turn(struct http_connection *connection)
{
    for (unsigned i = 0; i < INPUT_TURNS_MAX; i++) {
        if (connection->all->turns[i] == connection)
            connection->all->turns[i] = NULL;
    }
    LIST_FOR_EACH (link, &connection->all->paused) {
        if (take_input_turn(CONTAINER_OF(link, struct http_connection, pause_link)))
            return;
    }
}

static void pause_input(struct http_connection *connection)
{
    bufferevent_disable(connection->socket, EV_READ);
    connection->was_paused = true;
    if (!is_input_paused(connection))
        list_push_back(&connection->all->paused, &connection->pause_link);
    take_input_turn(connection);
}

static void release_body(struct http_connection *connection)
{
    connection->all->input_bytes -= connection->body_bytes;
    connection->body_bytes = 0;
    if (connection->has_turn)
        pass_input_turn(connection);
    connection->has_turn = connection->was_paused = false;
}

static void release_slot(struct http_connection *connection)
{
    list_remove(&connection->pause_link);
    release_body(connection);
    set_input_bytes(connection, 0);
    evbuffer_remove_cb(bufferevent_get_input(connection->socket), on_input, connection);
    hashmap_remove(connection->all->by_socket, key_of_socket(&connection->socket));
    list_remove(&connection->link);
    list_push_front(&connection->all->unused, &connection->link);
    bufferevent_decref(connection->socket);
    connection->socket = NULL;
    connection->all->count--;
}

static void find_peer(struct bufferevent *socket, struct http_peer *ret)
{
    struct sockaddr_storage address = {0};
    socklen_t length = sizeof address;

    /* fails if the client is gone */
    (void)getpeername(bufferevent_getfd(socket), (struct sockaddr *)&address, &length);
    peer_text(&address, ret->text);
    peer_host(&address, ret->host);
    ret->is_loopback = host_is_loopback(ret->host);
}

/* Simulates a timeout, which makes libevent free the connection in the same turn of its loop. Logs nothing
 * if `reason` is NULL. */
static void close_slot(struct http_connection *connection, const char *reason)
{
    const struct linger reset = {.l_onoff = 1}; /* a client that is blocked in send notices only a reset */
    int fd = bufferevent_getfd(connection->socket);

    if (reason != NULL) {
        struct http_peer peer;

        find_peer(connection->socket, &peer);
        LOG_WARN("http.closed", "peer=%s reason=\"%s\"", peer.text, reason);
        setsockopt(fd, SOL_SOCKET, SO_LINGER, &reset, sizeof reset);
    }
    bufferevent_disable(connection->socket, EV_READ);
    bufferevent_trigger_event(connection->socket, BEV_EVENT_READING | BEV_EVENT_TIMEOUT,
                              BEV_TRIG_DEFER_CALLBACKS);
    release_slot(connection);
}

static bool lacks_input_memory(const struct http_connection *connection)
{
    const struct http_connections *all = connection->all;
    size_t all_max = all->input_bytes_max, without_login_max = min_size(all_max / 4, PENDING_LOGIN_BYTES_MAX);

    if (connection->has_turn || connection->input_bytes <= PROBE_INPUT_BYTES)
        return false;
    if (connection->input_bytes <= SMALL_INPUT_BYTES) {
        all_max += all_max / 2;
        without_login_max += without_login_max / 2;
    }
    return all->input_bytes > all_max || (connection->lacks_login && connection->phase == HTTP_RECEIVING &&
                                          all->bytes_without_login > without_login_max);
}

/* Limits the input, because libevent keeps reading while it writes, and buffers a chunk-size line of any
 * length. */
static void on_input(struct evbuffer *input, const struct evbuffer_cb_info *info, void *arg)
{
    struct http_connection *connection = arg;

    if (info->n_added == 0)
        return;
    if (connection->input_bytes == 0)
        connection->sender = guess_sender(input);
    connection->has_sent = true;
    connection->input_us = clock_monotonic_us(connection->all->clock);
    set_input_bytes(connection, connection->input_bytes + info->n_added);
    if (connection->input_bytes > INPUT_BYTES_MAX)
        close_slot(connection, "the request is too large");
    else if (lacks_input_memory(connection) && connection->phase == HTTP_RECEIVING)
        pause_input(connection);
    else if (lacks_input_memory(connection))
        close_slot(connection, "too many large requests are being received at once");
}

/* In a burst, a client may take longer than the silence for its TLS handshakes. */
static bool is_client_silent(const struct http_connection *connection, int64_t now_us)
{
    return connection->has_sent && !is_input_paused(connection) &&
           now_us - connection->input_us > HTTP_SILENCE_SECONDS * SECOND_US;
}

static void enforce_deadlines(struct http_connection *connection, int64_t now_us)
{
    int64_t age_us = now_us - connection->since_us;

    if (connection->phase != HTTP_RECEIVING) {
        if (age_us > HTTP_RESPONSE_SECONDS * SECOND_US)
            close_slot(connection, "the client reads the response too slowly");
    } else if (age_us > (connection->was_paused ? HTTP_PAUSED_SECONDS : HTTP_REQUEST_SECONDS) * SECOND_US) {
        const char *reason = is_input_paused(connection)
                                 ? "too many large requests are being received at once"
                                 : "the client sends the request too slowly";

        close_slot(connection, connection->has_sent ? reason : NULL);
    } else if (is_client_silent(connection, now_us)) {
        close_slot(connection, NULL);
    }
}

static void sweep_slots(struct http_connections *connections)
{
    int64_t now_us = clock_monotonic_us(connections->clock);

    LIST_FOR_EACH (link, &connections->open) {
        struct http_connection *connection = CONTAINER_OF(link, struct http_connection, link);

        if (has_ended(connection))
            release_slot(connection);
        else if (is_input_paused(connection) && !lacks_input_memory(connection))
            resume_input(connection);
        else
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

static struct http_connection *take_unused_slot(struct http_connections *connections)
{
    struct list *link = connections->unused.next;

    if (list_is_empty(&connections->unused))
        return &connections->at[connections->count];
    list_remove(link);
    return CONTAINER_OF(link, struct http_connection, link);
}

/* Returns the `address` with the most connections that lack a login, or 0 if all such connections together
 * take at most a quarter of the room. */
static unsigned find_busiest_address(struct http_connections *connections)
{
    unsigned counts[ADDRESS_BUCKETS + 1] = {0};
    unsigned total = 0, busiest = 0;

    LIST_FOR_EACH (link, &connections->open) {
        struct http_connection *connection = CONTAINER_OF(link, struct http_connection, link);

        if (!connection->lacks_login || connection->phase == HTTP_HANDLING)
            continue;
        if (connection->address == 0) {
            struct http_peer peer;

            find_peer(connection->socket, &peer);
            connection->address = 1 + (unsigned)(str_hash(str_of(peer.host)) % ADDRESS_BUCKETS);
        }
        if (++counts[connection->address] > counts[busiest])
            busiest = connection->address;
        total++;
    }
    return total > connections->count_max / 4 ? busiest : 0;
}

static void evict_oldest(struct http_connections *connections)
{
    unsigned busiest = connections->requires_logins ? find_busiest_address(connections) : 0;
    struct http_connection *oldest = NULL;

    LIST_FOR_EACH (link, &connections->open) {
        struct http_connection *connection = CONTAINER_OF(link, struct http_connection, link);

        if (busiest != 0 && (!connection->lacks_login || connection->address != busiest))
            continue;
        if (connection->phase != HTTP_HANDLING && (oldest == NULL || connection->since_us < oldest->since_us))
            oldest = connection;
    }
    BUG_ON(oldest == NULL);
    close_slot(oldest, "too many connections are open, and this one has waited longest");
}

bool http_connections_uses_reserve(const struct http_connections *connections, struct bufferevent *socket)
{
    return bufferevent_getfd(socket) >= connections->descriptor_max;
}

/* A few connections may use the reserve, so that probes and operators get through. A new connection has no
 * descriptor yet, so the one before it shows whether the others are used up. Returns true if it
 * closed any. */
static bool leave_descriptors_for_files(struct http_connections *connections)
{
    struct list *link = connections->open.previous;
    unsigned count = 0;

    if (list_is_empty(&connections->open) ||
        !http_connections_uses_reserve(connections, CONTAINER_OF(link, struct http_connection, link)->socket))
        return false;
    sweep_slots(connections);
    for (link = connections->open.previous; link != &connections->open;) {
        struct http_connection *connection = CONTAINER_OF(link, struct http_connection, link);

        link = link->previous;
        if (connection->phase == HTTP_HANDLING ||
            !http_connections_uses_reserve(connections, connection->socket))
            continue;
        if (++count >= RESERVE_USERS_MAX)
            close_slot(connection, "the broker is near its limit on open files");
    }
    return count >= RESERVE_USERS_MAX;
}

bool http_connections_add(struct http_connections *connections, struct bufferevent *socket)
{
    const struct timeval interval = {.tv_usec = SWEEP_US};
    int64_t now_us = clock_monotonic_us(connections->clock);
    struct http_connection *connection;
    bool has_closed = leave_descriptors_for_files(connections);
    bool is_full;

    if (connections->count == connections->count_max)
        sweep_slots(connections);
    is_full = connections->count == connections->count_max;
    if (is_full)
        evict_oldest(connections);
    connection = take_unused_slot(connections);
    *connection = (struct http_connection){.all = connections,
                                           .socket = socket,
                                           .since_us = now_us,
                                           .input_us = now_us,
                                           .lacks_login = connections->requires_logins};
    list_init(&connection->pause_link);
    list_push_back(&connections->open, &connection->link);
    bufferevent_incref(socket);
    if (connections->count++ == 0)
        event_add(connections->sweep, &interval);
    if (hashmap_put(connections->by_socket, key_of_socket(&socket), connection) != PST_OK ||
        evbuffer_add_cb(bufferevent_get_input(socket), on_input, connection) == NULL)
        close_slot(connection, "out of memory");
    return is_full || has_closed;
}

void http_connections_peer(struct http_connections *connections, struct bufferevent *socket,
                           struct http_peer *ret)
{
    struct http_connection *connection = hashmap_get(connections->by_socket, key_of_socket(&socket));

    if (connection == NULL) {
        find_peer(socket, ret);
        return;
    }
    if (connection->peer.text[0] == '\0')
        find_peer(socket, &connection->peer);
    *ret = connection->peer;
}

void http_connections_keep_body(struct http_connections *connections, struct bufferevent *socket,
                                size_t bytes)
{
    struct http_connection *connection =
        bytes > HTTP_SMALL_BODY_BYTES ? hashmap_get(connections->by_socket, key_of_socket(&socket)) : NULL;

    if (connection == NULL)
        return;
    connections->input_bytes += bytes - connection->body_bytes;
    connection->body_bytes = bytes;
}

void http_connections_set_phase(struct http_connections *connections, struct bufferevent *socket,
                                enum http_phase phase)
{
    const struct timeval silence = {.tv_sec = HTTP_SILENCE_SECONDS};
    struct http_connection *connection = hashmap_get(connections->by_socket, key_of_socket(&socket));

    if (connection == NULL)
        return;
    list_remove(&connection->pause_link); /* libevent reads again after the response */
    if (connection->phase == HTTP_RECEIVING ? connection->body_bytes == 0 : phase != HTTP_HANDLING)
        release_body(connection);
    if (connection->phase == HTTP_RECEIVING) {
        set_input_bytes(connection, evbuffer_get_length(bufferevent_get_input(socket)));
        bufferevent_set_timeouts(socket, NULL, &silence); /* a client that awaits a response sends nothing */
    }
    if (connection->phase == HTTP_RECEIVING || phase == HTTP_RECEIVING)
        connection->since_us = connection->input_us = clock_monotonic_us(connections->clock);
    if (connection->lacks_login && phase == HTTP_SENDING_TO_USER) {
        connections->bytes_without_login -= connection->input_bytes;
        connection->lacks_login = false;
    }
    connection->phase = phase;
}

void http_connections_require_logins(struct http_connections *connections)
{
    connections->requires_logins = true;
}

unsigned http_connections_limit(void)
{
    size_t count = min_size(memory_size_bytes() / MEMORY_BYTES_EACH, HTTP_CONNECTIONS_MAX);
    struct rlimit descriptors;

    if (getrlimit(RLIMIT_NOFILE, &descriptors) == 0)
        count = min_size(count, descriptors.rlim_cur / 4);
    return count < HTTP_CONNECTIONS_MIN ? HTTP_CONNECTIONS_MIN : (unsigned)count;
}

struct http_connections *http_connections_new(struct event_base *base, const struct clock *clock,
                                              unsigned count_max)
{
    struct http_connections *connections = malloc(sizeof *connections + count_max * sizeof *connections->at);

    if (connections == NULL)
        return NULL;
    *connections =
        (struct http_connections){.clock = clock,
                                  .by_socket = hashmap_new(),
                                  .count_max = count_max,
                                  .input_bytes_max = min_size(memory_size_bytes() / 16, ALL_INPUT_BYTES_MAX),
                                  .descriptor_max = socket_descriptor_max()};
    list_init(&connections->open);
    list_init(&connections->unused);
    list_init(&connections->paused);
    if (connections->by_socket != NULL)
        connections->sweep = event_new(base, -1, EV_PERSIST, on_sweep, connections);
    if (connections->sweep != NULL)
        return connections;
    hashmap_free(connections->by_socket);
    free(connections);
    return NULL;
}

void http_connections_free(struct http_connections *connections)
{
    if (connections == NULL)
        return;
    LIST_FOR_EACH (link, &connections->open)
        release_slot(CONTAINER_OF(link, struct http_connection, link));
    hashmap_free(connections->by_socket);
    event_free(connections->sweep);
    free(connections);
}
