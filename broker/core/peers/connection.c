#include "broker/core/peers/peers_internal.h"
#include "common/os/logger.h"
#include "protocol/api.h"

#include <stdio.h>
#include <stdlib.h>

#define WARN_EVERY_US    60000000
#define MENTION_AFTER_US 1000000 /* a shorter outage gets no recovery message */
#define REASON_BYTES     400

struct peer_connection {
    struct list link; /* in peers->connections */
    struct peers *peers;
    int32_t broker_id; /* the target broker; -1: the target is an address */
    struct channel *channel;
    struct list calls; /* the requests that have not completed */
    unsigned call_count;
    struct mail free_mail;
    bool closed;
    bool quiet;            /* do not log errors: they are expected, or the caller logs them */
    bool has_logged_error; /* an error was logged and no response has arrived since */
    int64_t warned_us;     /* when the last error was logged; 0: never */
};

/* A request in a channel. It has its own memory, which the channel may still need after the request has
 * completed. */
struct pending_call {
    struct exchange exchange;
    struct list link; /* in connection->calls */
    struct peer_connection *connection;
    struct peer_request *request;
};

struct peer_connection *peer_connection_new(struct peers *peers, enum peer_kind kind, const char *host,
                                            uint16_t port)
{
    struct peer_connection *connection = calloc(1, sizeof *connection);

    if (connection == NULL)
        return NULL;
    connection->peers = peers;
    connection->broker_id = -1;
    connection->closed = peers->closed;
    list_init(&connection->calls);
    list_init(&connection->link);
    connection->channel = channel_new(&peers->env[kind], host, port);
    if (connection->channel == NULL) {
        free(connection);
        return NULL;
    }
    list_push_back(&peers->connections, &connection->link);
    return connection;
}

struct peer_connection *peer_connection_to(struct peers *peers, int32_t broker_id)
{
    const struct peer_broker *broker = peers->closed ? NULL : peers_find_broker(peers, broker_id);
    struct peer_connection *connection =
        broker == NULL ? NULL
                       : peer_connection_new(peers, PEER_BROKER, broker->notice->host, broker->notice->port);

    if (connection != NULL)
        connection->broker_id = broker_id;
    return connection;
}

void peer_connections_redirect(struct peers *peers, const struct peer_notice *broker)
{
    LIST_FOR_EACH (link, &peers->connections) {
        struct peer_connection *connection = CONTAINER_OF(link, struct peer_connection, link);

        if (connection->broker_id == broker->id)
            peer_connection_redirect(connection, broker->host, broker->port);
    }
}

void peer_connection_redirect(struct peer_connection *connection, const char *host, uint16_t port)
{
    if (connection->closed)
        return;
    connection->quiet = true;
    channel_redirect(connection->channel, host, port);
    connection->quiet = false;
}

unsigned peer_connection_load(const struct peer_connection *connection)
{
    return connection == NULL ? 0 : connection->call_count;
}

void peer_connection_mute(struct peer_connection *connection)
{
    connection->quiet = true;
}

/* ---- closing ---- */

void peer_connection_close(struct peer_connection *connection, link_err_t error, const char *text)
{
    connection->closed = true;
    list_remove(&connection->link);
    while (!list_is_empty(&connection->calls)) {
        struct pending_call *call = CONTAINER_OF(connection->calls.next, struct pending_call, link);
        struct peer_request *request = call->request;

        list_remove(&call->link);
        connection->call_count--;
        channel_withdraw(connection->channel, &call->exchange);
        request->ended(request, error, text, NULL);
    }
}

void peer_connections_close(struct peers *peers)
{
    while (!list_is_empty(&peers->connections))
        peer_connection_close(CONTAINER_OF(peers->connections.next, struct peer_connection, link),
                              LINK_ERR_CLOSED, "closed");
}

static void free_peer_connection_later(struct mail *mail)
{
    struct peer_connection *connection = CONTAINER_OF(mail, struct peer_connection, free_mail);

    channel_free(connection->channel);
    free(connection);
}

void peer_connection_free(struct peer_connection *connection)
{
    if (connection == NULL)
        return;
    peer_connection_close(connection, LINK_ERR_CLOSED, "closed");
    connection->free_mail.deliver =
        free_peer_connection_later; /* deferred: the channel may be in the middle of a response */
    peers_post(connection->peers, &connection->free_mail);
}

/* ---- responses ---- */

static void log_peer_error(struct peer_connection *connection, const char *text)
{
    int64_t now_us = reactor_now_us(&connection->peers->reactor);

    if (connection->quiet || (connection->warned_us != 0 && now_us < connection->warned_us + WARN_EVERY_US))
        return;
    connection->has_logged_error = true;
    connection->warned_us = now_us;
    LOG_WARN("peers.trouble", "reason=\"%s\"", text);
}

static void log_peer_recovery(struct peer_connection *connection)
{
    if (connection->has_logged_error &&
        reactor_now_us(&connection->peers->reactor) >= connection->warned_us + MENTION_AFTER_US)
        LOG_INFO("peers.answers_again", "address=%s", channel_address(connection->channel));
    connection->has_logged_error = false;
}

/* Names the Kafka release whose highest metadata.version is `level`. Returns NULL for 3.9 or later, or if
 * the level is unknown. */
static const char *unsupported_release(int16_t level)
{
    static const struct {
        int16_t level_max;
        const char *name;
    } releases[] = {{0, NULL}, {14, "3.6 or older"}, {19, "3.7"}, {20, "3.8"}};

    for (size_t i = 0; i < sizeof releases / sizeof releases[0]; i++) {
        if (level <= releases[i].level_max)
            return releases[i].name;
    }
    return NULL;
}

static void fail_peer_call(struct pending_call *call, const struct exchange_result *result)
{
    const char *address = channel_address(call->connection->channel);
    const char *release = unsupported_release(channel_metadata_version(call->connection->channel));
    char text[REASON_BYTES];

    if (result->code == LINK_ERR_UNSUPPORTED && release != NULL)
        snprintf(text, sizeof text, "%s: it runs Apache Kafka %s; upgrade it to a release from 3.9 to 4.4",
                 result->text, release);
    else if (strncmp(result->text, address, strlen(address)) == 0)
        snprintf(text, sizeof text, "%s", result->text);
    else
        snprintf(text, sizeof text, "%s: %s", address, result->text);
    log_peer_error(call->connection, text);
    call->request->ended(call->request, result->code, text, NULL);
}

static void peer_call_done(struct exchange *exchange, const struct exchange_result *result)
{
    struct pending_call *call = CONTAINER_OF(exchange, struct pending_call, exchange);
    const struct message_schema *schema = api_find(exchange->api_key)->response;
    struct peer_request *request = call->request;
    struct arena *arena = call->connection->peers->arena;
    struct wire_reader reader = result->reader;
    void *response;

    list_remove(&call->link);
    call->connection->call_count--;
    request->version = result->version;
    request->frame = result->frame;
    if (result->code != LINK_ERR_NONE) {
        fail_peer_call(call, result);
        return;
    }
    log_peer_recovery(call->connection);
    response = arena_alloc_zero(arena, message_struct_size(schema));
    if (response == NULL)
        request->ended(request, LINK_ERR_NO_MEMORY, "out of memory", NULL);
    else if (message_decode(schema, result->version, &reader, arena, response) != PST_OK)
        request->ended(request, LINK_ERR_BAD_RESPONSE, "the response cannot be decoded", NULL);
    else
        request->ended(request, LINK_ERR_NONE, "", response);
    arena_clear(arena);
}

/* ---- requests ---- */

static enum pst_status encode_peer_call(struct exchange *exchange, int16_t version, struct buf *out)
{
    const struct pending_call *call = CONTAINER_OF(exchange, struct pending_call, exchange);

    return message_encode(api_find(exchange->api_key)->request, version, call->request->body, out);
}

static void release_peer_call(struct exchange *exchange)
{
    free(CONTAINER_OF(exchange, struct pending_call, exchange));
}

static void deliver_no_memory(struct mail *mail)
{
    struct peer_request *request = CONTAINER_OF(mail, struct peer_request, mail);

    request->ended(request, LINK_ERR_NO_MEMORY, "out of memory", NULL);
}

void peer_connection_submit(struct peer_connection *connection, struct peer_request *request)
{
    struct pending_call *call;

    if (connection->closed) {
        request->ended(request, LINK_ERR_CLOSED, "closed", NULL);
        return;
    }
    call = malloc(sizeof *call);
    if (call == NULL) {
        request->mail.deliver = deliver_no_memory; /* deferred, so that a retry does not recurse */
        peers_post(connection->peers, &request->mail);
        return;
    }
    *call = (struct pending_call){.connection = connection,
                                  .request = request,
                                  .exchange = {.api_key = request->api_key,
                                               .version_min = request->version_min,
                                               .version_max = request->version_max,
                                               .close_on_timeout = true,
                                               .deadline_us = request->deadline_us,
                                               .encode = encode_peer_call,
                                               .done = peer_call_done,
                                               .release = release_peer_call}};
    list_init(&call->exchange.link);
    list_push_back(&connection->calls, &call->link);
    connection->call_count++;
    channel_submit(connection->channel, &call->exchange);
}

void peer_connection_send(struct peer_connection *connection, struct peer_request *request)
{
    request->peers = connection->peers;
    request->deadline_us = peers_deadline_us(connection->peers, request->timeout_ms);
    request->ended = request->on_response;
    peer_connection_submit(connection, request);
}
