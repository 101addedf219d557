#include "broker/core/peers/peers_internal.h"
#include "common/os/assertions.h"
#include "common/os/logger.h"
#include "protocol/link/versions.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define RESPONSE_ARENA_BYTES                                                                                 \
    ((size_t)256 * 1024 * 1024)      /* for decoded structs; records stay in the frame                       \
                                      * \ */
#define CLIENT_ID_PREFIX "penstock-" /* the node id follows */
#define SETUP_US         10000000
#define SETUP_MAX_US     30000000
#define CONNECT_US       1500000 /* allows for one lost packet; the node may have moved to another address */
#define BACKOFF_US       50000
#define BACKOFF_MAX_US   500000
#define REQUEST_US       30000000

void peers_post(struct peers *peers, struct mail *mail)
{
    bool is_over;

    pthread_mutex_lock(&peers->lock);
    is_over = peers->is_over;
    if (!is_over)
        reactor_post(&peers->reactor, mail);
    pthread_mutex_unlock(&peers->lock);
    if (is_over)
        mail->deliver(mail);
}

int64_t peers_deadline_us(const struct peers *peers, int64_t timeout_ms)
{
    int64_t now_us = reactor_now_us(&peers->reactor);

    return timeout_ms > (INT64_MAX - now_us) / 1000 ? INT64_MAX : now_us + timeout_ms * 1000;
}

struct reactor *peers_reactor(struct peers *peers)
{
    return &peers->reactor;
}

bool peers_is_client_id(struct str client_id)
{
    int64_t node_id;

    return str_take_prefix(&client_id, CLIENT_ID_PREFIX) && str_parse_i64(client_id, &node_id);
}

/* ---- brokers ---- */

static struct str broker_key(const int32_t *id)
{
    return str_of_bytes(id, sizeof *id);
}

static void free_peer_broker(struct peer_broker *broker, link_err_t error, const char *text)
{
    for (struct api_connections *api = broker->apis; api < broker->apis + API_COUNT; api++) {
        for (unsigned i = 0; i <= OWNER_CONNECTIONS; i++) {
            if (api->at[i] != NULL)
                peer_connection_close(api->at[i], error, text);
            peer_connection_free(api->at[i]);
        }
    }
    free(broker->notice);
    free(broker);
}

void peers_fill_api_versions(struct api_versions_request *body)
{
    message_init(&api_versions_request_schema, body);
    body->client_software_name = STR_LITERAL("penstock");
    body->client_software_version = STR_LITERAL(PENSTOCK_VERSION);
}

struct peer_broker *peers_find_broker(const struct peers *peers, int32_t id)
{
    ASSERT_OWNER(&peers->reactor);
    return hashmap_get(peers->brokers, broker_key(&id));
}

/* Returns NULL if out of memory. */
static struct peer_broker *find_or_add_broker(struct peers *peers, int32_t id)
{
    struct peer_broker *broker = peers_find_broker(peers, id);

    if (broker != NULL)
        return broker;
    broker = calloc(1, sizeof *broker);
    if (broker != NULL) {
        broker->peers = peers;
        broker->id = id;
    }
    if (broker != NULL && hashmap_put(peers->brokers, broker_key(&id), broker) == PST_OK)
        return broker;
    free(broker);
    return NULL;
}

static void deliver_broker(struct mail *mail)
{
    struct peer_notice *notice = CONTAINER_OF(mail, struct peer_notice, mail);
    struct peers *peers = notice->peers;
    struct peer_broker *broker = NULL;

    if (!peers->closed && notice->gone)
        broker = hashmap_remove(peers->brokers, broker_key(&notice->id));
    else if (!peers->closed)
        broker = find_or_add_broker(peers, notice->id);
    if (broker == NULL || notice->gone) {
        if (broker != NULL)
            free_peer_broker(broker, LINK_ERR_TRANSPORT, "the broker has left the cluster");
        free(notice);
        return;
    }
    free(broker->notice);
    broker->notice = notice;
    peer_connections_redirect(peers, notice);
}

void peers_note_address(struct peers *peers, int32_t id, const char *host, uint16_t port,
                        void (*deliver)(struct mail *mail))
{
    size_t length = host == NULL ? 0 : strlen(host);
    struct peer_notice *notice = malloc(sizeof *notice + length + 1);

    if (notice == NULL) {
        LOG_ERROR("peers.no_memory", "node=%" PRId32 " reason=\"the node's address could not be stored\"",
                  id);
        return;
    }
    *notice = (struct peer_notice){
        .mail.deliver = deliver, .peers = peers, .id = id, .port = port, .gone = host == NULL};
    memcpy(notice->host, host == NULL ? "" : host, length + 1);
    peers_post(peers, &notice->mail);
}

void peers_set_broker(struct peers *peers, int32_t id, const char *host, uint16_t port)
{
    peers_note_address(peers, id, host, port, deliver_broker);
}

/* Returns the owner's connection, or else the first idle one, or else the one with the fewest requests. */
static struct peer_connection **choose_peer_connection(struct api_connections *api, uint64_t owner)
{
    unsigned best = 1;

    if (owner == 0)
        return &api->at[0];
    for (unsigned i = 1; i <= OWNER_CONNECTIONS; i++) {
        if (api->owners[i] == owner)
            return &api->at[i];
        if (peer_connection_load(api->at[i]) < peer_connection_load(api->at[best]))
            best = i;
    }
    if (peer_connection_load(api->at[best]) == 0)
        api->owners[best] = owner;
    return &api->at[best];
}

static void deliver_broker_request(struct mail *mail)
{
    struct peer_request *request = CONTAINER_OF(mail, struct peer_request, mail);
    struct peers *peers = request->peers;
    struct peer_broker *broker;
    struct peer_connection **connection;

    if (peers->closed) {
        request->on_response(request, LINK_ERR_CLOSED, "closed", NULL);
        return;
    }
    broker = hashmap_get(peers->brokers, broker_key(&request->broker_id));
    if (broker == NULL) {
        request->on_response(request, LINK_ERR_TRANSPORT, "the broker is not in the cluster", NULL);
        return;
    }
    connection = request->dedicated;
    if (connection == NULL)
        connection = choose_peer_connection(&broker->apis[request->api_key], request->owner);
    if (*connection == NULL)
        *connection = peer_connection_to(peers, broker->id);
    if (*connection == NULL)
        request->on_response(request, LINK_ERR_NO_MEMORY, "out of memory", NULL);
    else
        peer_connection_submit(*connection, request);
}

void peers_send(struct peers *peers, int32_t broker_id, struct peer_request *request)
{
    request->peers = peers;
    request->broker_id = broker_id;
    request->deadline_us = peers_deadline_us(peers, request->timeout_ms);
    request->ended = request->on_response;
    request->mail.deliver = deliver_broker_request;
    peers_post(peers, &request->mail);
}

/* ---- starting ---- */

/* Each connection logs its own errors. */
static void ignore_channel_error(struct channel_env *env, const char *address, int64_t failing_until_us,
                                 link_err_t code, const char *text)
{
    (void)env;
    (void)address;
    (void)failing_until_us;
    (void)code;
    (void)text;
}

static void ignore_channel_up(struct channel_env *env, const char *address)
{
    (void)env;
    (void)address;
}

static void init_env(struct peers *peers, enum peer_kind kind)
{
    peers->env[kind] = (struct channel_env){.reactor = &peers->reactor,
                                            .settings = {.client_id = peers->client_id,
                                                         .setup_us = SETUP_US,
                                                         .setup_max_us = SETUP_MAX_US,
                                                         .connect_us = CONNECT_US,
                                                         .backoff_us = BACKOFF_US,
                                                         .backoff_max_us = BACKOFF_MAX_US,
                                                         .request_us = REQUEST_US,
                                                         .idle_us = -1,
                                                         .no_hints = true},
                                            .random = (uint64_t)reactor_now_us(&peers->reactor) | 1,
                                            .on_error = ignore_channel_error,
                                            .on_up = ignore_channel_up};
}

enum pst_status peers_start(const struct peers_settings *settings, struct peers **ret, struct buf *messages)
{
    struct peers *peers = calloc(1, sizeof *peers);
    enum pst_status status = PST_OK;

    if (peers == NULL)
        return PST_NOMEM;
    peers->reactor = (struct reactor){.clock = settings->clock, .thread_name = "peers", .epoll_fd = -1};
    peers->options = settings->options;
    peers->certificates = settings->certificates;
    pthread_mutex_init(&peers->lock, NULL);
    snprintf(peers->client_id, sizeof peers->client_id, CLIENT_ID_PREFIX "%" PRId64,
             settings->options->node_id);
    list_init(&peers->connections);
    list_init(&peers->voter_probes);
    peers_controller_init(peers);
    for (unsigned kind = 0; kind < PEER_KINDS; kind++) {
        init_env(peers, kind);
        if (status == PST_OK)
            status = peers_open_security(peers, kind, messages);
    }
    peers->arena = arena_new(RESPONSE_ARENA_BYTES);
    peers->brokers = hashmap_new();
    if (status == PST_OK && (peers->arena == NULL || peers->brokers == NULL))
        status = PST_NOMEM;
    if (status == PST_OK)
        status = reactor_start(&peers->reactor);
    if (status != PST_OK) {
        peers_free(peers);
        return status;
    }
    *ret = peers;
    return PST_OK;
}

/* ---- stopping ---- */

static void close_peers(void *arg)
{
    struct peers *peers = arg;
    size_t cursor = 0;
    struct str key;
    void *broker;

    if (peers->closed)
        return;
    peers->closed = true;
    peers_controller_close(peers);
    peers_close_voter_probes(peers);
    while (hashmap_next(peers->brokers, &cursor, &key, &broker))
        free_peer_broker(broker, LINK_ERR_CLOSED, "closed");
    peer_connections_close(peers);
}

void peers_stop(struct peers *peers)
{
    reactor_run(&peers->reactor, close_peers, peers);
    reactor_stop(&peers->reactor);
    pthread_mutex_lock(&peers->lock);
    peers->is_over = true;
    pthread_mutex_unlock(&peers->lock);
    mailbox_deliver(peers->reactor.box);
}

void peers_free(struct peers *peers)
{
    if (peers == NULL)
        return;
    reactor_close(&peers->reactor);
    peers_close_security(peers);
    hashmap_free(peers->brokers);
    arena_free(peers->arena);
    pthread_mutex_destroy(&peers->lock);
    free(peers);
}
