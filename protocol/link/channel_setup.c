/* Establishes a connection: DNS lookup, connect, TLS handshake, ApiVersions and SASL. */
#include "common/arena.h"
#include "common/random.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"
#include "protocol/link/backoff.h"
#include "protocol/link/channel_internal.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#define NEGOTIATION_ARENA    (256u * 1024u)
#define API_VERSIONS_NEWEST  4
#define NEXT_ADDRESS_US      1500000 /* allows for one lost SYN; each failed attempt doubles it */
/* A request such as JoinGroup may wait for days, so only TCP can notice that the peer has died meanwhile. */
#define KEEPALIVE_IDLE_S     60
#define KEEPALIVE_INTERVAL_S 15
#define KEEPALIVE_PROBES     8
#define DEAD_PEER_MS         180000 /* without an acknowledgement of a probe or of data */

void channel_drop_addresses(struct channel *channel)
{
    if (channel->addresses != NULL)
        freeaddrinfo(channel->addresses);
    channel->addresses = NULL;
    channel->next_address = NULL;
}

/* ---- the end of the setup ---- */

static void channel_is_ready(struct channel *channel)
{
    channel->state = CHANNEL_UP;
    channel->failures = 0;
    channel->env->stats.open++;
    channel->env->stats.opened++;
    channel_drop_addresses(channel);
    channel->last_used_us = reactor_now_us(channel->env->reactor);
    channel->env->on_up(channel->env, channel->address);
    channel_flush(channel);
}

static void send_first(struct channel *channel, struct exchange *exchange)
{
    buf_init(&exchange->head, REQUEST_HEAD_MAX);
    list_push_front(&channel->waiting, &exchange->link);
    channel_flush(channel);
}

/* ---- SASL ---- */

static void send_sasl_request(struct sasl_link *link, struct exchange *exchange)
{
    struct channel *channel = CONTAINER_OF(link, struct channel, sasl_link);

    channel->sasl_in_progress = true;
    exchange->setup = true;
    exchange->deadline_us = INT64_MAX; /* the connection's setup timeout applies */
    send_first(channel, exchange);
}

/* Re-authenticates after 85 to 95% of the session lifetime, as Kafka does. */
static int64_t next_reauthentication_us(struct channel *channel, int64_t lifetime_ms)
{
    int64_t percent = 85 + (int64_t)(random_next(&channel->env->random) % 11);

    if (lifetime_ms <= 0 || lifetime_ms > INT64_MAX / 1000000)
        return INT64_MAX;
    return reactor_now_us(channel->env->reactor) + lifetime_ms * 10 * percent;
}

static void on_sasl_ended(struct sasl_link *link, link_err_t code, const char *why, int64_t lifetime_ms)
{
    struct channel *channel = CONTAINER_OF(link, struct channel, sasl_link);

    if (code != LINK_ERR_NONE) {
        channel_down(channel, code, why);
        return;
    }
    sasl_client_cancel(channel->sasl);
    channel->sasl = NULL;
    channel->sasl_in_progress = false;
    channel->reauthenticate_at_us = next_reauthentication_us(channel, lifetime_ms);
    if (channel->reauthenticate_at_us != INT64_MAX)
        channel_wake_at(channel, channel->reauthenticate_at_us);
    if (channel->state == CHANNEL_UP)
        channel_flush(channel);
    else
        channel_is_ready(channel);
}

static void authenticate_channel(struct channel *channel)
{
    const struct api_range *handshakes = &channel->versions.apis[API_SASL_HANDSHAKE];

    if (handshakes->high < handshakes->low) {
        channel_down(channel, LINK_ERR_AUTHENTICATION, SASL_NOT_ENABLED);
        return;
    }
    channel->state = channel->state == CHANNEL_UP ? CHANNEL_UP : CHANNEL_AUTHENTICATING;
    channel->sasl_link = (struct sasl_link){
        .tasks = channel->env->reactor->tasks, .send = send_sasl_request, .ended = on_sasl_ended};
    channel->sasl = sasl_client_new(settings_of(channel)->credentials, channel->host, &channel->sasl_link);
    if (channel->sasl == NULL)
        channel_down(channel, LINK_ERR_TRANSPORT, "out of memory");
    else
        sasl_client_begin(channel->sasl);
}

void channel_reauthenticate(struct channel *channel)
{
    channel->reauthenticate_at_us = INT64_MAX;
    authenticate_channel(channel);
}

/* ---- versions ---- */

static enum pst_status encode_api_versions(struct exchange *exchange, int16_t version, struct buf *out)
{
    struct api_versions_request request;

    (void)exchange;
    message_init(&api_versions_request_schema, &request);
    request.client_software_name = STR_LITERAL("penstock");
    request.client_software_version = STR_LITERAL(PENSTOCK_VERSION);
    return message_encode(&api_versions_request_schema, version, &request, out);
}

struct negotiation {
    struct exchange exchange;
    struct channel *channel;
};

static void negotiate(struct channel *channel, int16_t version);

/* After UNSUPPORTED_VERSION, returns the highest common version, or 0 if the response cannot be decoded. */
static int16_t lower_version(struct channel *channel, enum kafka_error refused, struct wire_reader reader,
                             struct arena *arena)
{
    struct api_versions_response response;
    int16_t high;

    if (message_decode(&api_versions_response_schema, 0, &reader, arena, &response) != PST_OK)
        return 0;
    versions_read(&channel->versions, &response);
    high = channel->versions.apis[API_API_VERSIONS].high;
    return high > 0 && high < refused ? high : 0;
}

/* An old broker responds to an unknown version with UNSUPPORTED_VERSION and its supported versions,
 * encoded as version 0. */
static void negotiated(struct exchange *exchange, const struct exchange_result *result)
{
    struct channel *channel = CONTAINER_OF(exchange, struct negotiation, exchange)->channel;
    struct wire_reader reader = result->reader;
    struct api_versions_response response;
    struct arena *arena;
    enum kafka_error error;

    if (result->code != LINK_ERR_NONE)
        return; /* the connection has closed, and channel_down has cleaned up */
    arena = arena_new(NEGOTIATION_ARENA);
    error = wire_left(&reader) < 2 ? -1 : (int16_t)load_be16(reader.at);
    if (arena != NULL && error == KAFKA_UNSUPPORTED_VERSION && result->version > 0) {
        negotiate(channel, lower_version(channel, result->version, reader, arena));
    } else if (arena == NULL || message_decode(&api_versions_response_schema, result->version, &reader, arena,
                                               &response) != PST_OK) {
        channel_down(channel, LINK_ERR_BAD_RESPONSE, "its ApiVersions response cannot be decoded");
    } else if (error != 0) {
        channel_down(channel, LINK_ERR_TRANSPORT, kafka_error_text(error));
    } else {
        versions_read(&channel->versions, &response);
        if (settings_of(channel)->credentials == NULL)
            channel_is_ready(channel);
        else
            authenticate_channel(channel);
    }
    arena_free(arena);
}

static void negotiation_release(struct exchange *exchange)
{
    free(CONTAINER_OF(exchange, struct negotiation, exchange));
}

static void negotiate(struct channel *channel, int16_t version)
{
    struct negotiation *negotiation = calloc(1, sizeof *negotiation);
    struct exchange *exchange;

    if (negotiation == NULL) {
        channel_down(channel, LINK_ERR_TRANSPORT, "out of memory");
        return;
    }
    exchange = &negotiation->exchange;
    negotiation->channel = channel;
    *exchange = (struct exchange){.setup = true,
                                  .api_key = API_API_VERSIONS,
                                  .version_min = version,
                                  .version_max = version,
                                  .deadline_us = channel->setup_by_us,
                                  .encode = encode_api_versions,
                                  .done = negotiated,
                                  .release = negotiation_release};
    channel->versions.apis[API_API_VERSIONS] = (struct api_range){.low = version, .high = version};
    send_first(channel, exchange);
}

/* ---- from the socket to the first request ---- */

static void begin_negotiation(struct channel *channel)
{
    channel->has_responded = false;
    channel->state = CHANNEL_NEGOTIATING;
    if (reactor_watch(channel->env->reactor, &channel->watch, EPOLLIN) == PST_OK)
        negotiate(channel, API_VERSIONS_NEWEST);
    else
        channel_down(channel, LINK_ERR_TRANSPORT, "out of memory");
}

static void on_channel_handshake(void *user, const struct transport *transport, int error, const char *why)
{
    struct channel *channel = user;

    channel->handshake = NULL;
    if (error == 0) {
        channel->transport = *transport;
        channel->watch.fd = transport->fd;
        begin_negotiation(channel);
    } else {
        channel_down(channel, error == EPROTO ? LINK_ERR_TLS : LINK_ERR_TRANSPORT, why);
    }
    channel_set_timer(channel);
}

static void start_channel_handshake(struct channel *channel)
{
    channel->state = CHANNEL_TLS_HANDSHAKE;
    reactor_unwatch(channel->env->reactor, &channel->watch);
    channel->watch.fd = -1;
    if (tls_handshake_start(channel->env->reactor->tasks, &channel->transport, on_channel_handshake, channel,
                            &channel->handshake) != PST_OK)
        channel_down(channel, LINK_ERR_TRANSPORT, "out of memory");
}

/* ---- connecting ---- */

static void choose_congestion(struct channel *channel, int fd)
{
    char by_default[CONGESTION_BYTES];

    congestion_default(by_default);
    channel->congestion = congestion_choose(NULL, by_default);
    congestion_set(fd, channel->congestion.initial);
}

static void set_socket_options(const struct channel *channel, int fd)
{
    int send_bytes = settings_of(channel)->send_buffer_bytes;
    int receive_bytes = settings_of(channel)->receive_buffer_bytes;
    int one = 1;

    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof one);
    setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &one, sizeof one);
    setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &(int){KEEPALIVE_IDLE_S}, sizeof(int));
    setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &(int){KEEPALIVE_INTERVAL_S}, sizeof(int));
    setsockopt(fd, IPPROTO_TCP, TCP_KEEPCNT, &(int){KEEPALIVE_PROBES}, sizeof(int));
    setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &(int){DEAD_PEER_MS}, sizeof(int));
    if (send_bytes > 0)
        setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &send_bytes, sizeof send_bytes);
    if (receive_bytes > 0)
        setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &receive_bytes, sizeof receive_bytes);
}

void channel_allow_full_window(struct channel *channel)
{
    setsockopt(channel->watch.fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &(int){0}, sizeof(int));
    channel->allows_full_window = true;
}

static void take_socket(struct channel *channel, int fd)
{
    struct channel_env *env = channel->env;

    channel->watch.fd = fd;
    if (env->transport != NULL)
        channel->transport = env->transport(env, fd);
    else if (env->settings.current_tls != NULL)
        channel->transport =
            transport_tls(env->settings.current_tls(env->settings.current_tls_arg), fd, channel->host);
    else if (env->settings.tls != NULL)
        channel->transport = transport_tls(tls_context_ref(env->settings.tls), fd, channel->host);
    else
        channel->transport = transport_plain(fd);
}

static void start_connect_timeout(struct channel *channel)
{
    int64_t connect_us = settings_of(channel)->connect_us;

    if (connect_us == 0 && channel->next_address != NULL)
        connect_us = backoff_us(NEXT_ADDRESS_US, (channel->setup_by_us - channel->setup_from_us) / 2,
                                channel->failures);
    channel->connect_by_us = INT64_MAX;
    if (connect_us == 0)
        return;
    channel->connect_by_us = reactor_now_us(channel->env->reactor) + connect_us;
    channel_wake_at(channel, channel->connect_by_us);
}

/* Tries the remaining addresses, and reports the last failure. */
static void connect_next(struct channel *channel, int error)
{
    while (channel->next_address != NULL) {
        const struct addrinfo *address = channel->next_address;
        int fd = socket(address->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, IPPROTO_TCP);

        channel->next_address = address->ai_next;
        if (fd < 0) {
            error = errno;
            continue;
        }
        set_socket_options(channel, fd);
        choose_congestion(channel, fd);
        if (connect(fd, address->ai_addr, address->ai_addrlen) != 0 && errno != EINPROGRESS) {
            error = errno;
            close(fd);
            continue;
        }
        take_socket(channel, fd);
        channel->state = CHANNEL_CONNECTING;
        start_connect_timeout(channel);
        if (reactor_watch(channel->env->reactor, &channel->watch, EPOLLOUT) == PST_OK)
            return;
        channel_close_socket(channel);
        error = ENOMEM;
    }
    channel_down(channel, LINK_ERR_TRANSPORT, strerror(error));
}

void channel_connect_expired(struct channel *channel)
{
    channel_close_socket(channel);
    connect_next(channel, ETIMEDOUT);
}

void channel_connected(struct channel *channel)
{
    struct sockaddr_storage peer;
    socklen_t size = sizeof(int), peer_size = sizeof peer;
    int error = 0;

    if (getsockopt(channel->watch.fd, SOL_SOCKET, SO_ERROR, &error, &size) != 0)
        error = errno;
    if (error != 0) {
        channel_close_socket(channel);
        connect_next(channel, error);
        return;
    }
    if (getpeername(channel->watch.fd, (struct sockaddr *)&peer, &peer_size) == 0)
        congestion_restore(&channel->congestion, channel->watch.fd, &peer);
    if (channel->transport.kind->handshake == NULL)
        begin_negotiation(channel);
    else
        start_channel_handshake(channel);
}

static void on_resolved(struct resolution *resolution)
{
    struct channel *channel = resolution->user;
    int error = resolution->gai_error;
    char why[LINK_ERROR_TEXT_BYTES];

    channel->is_unresolved = error != 0;
    channel->resolution = NULL;
    channel_drop_addresses(channel);
    channel->addresses = channel->next_address = resolution->addresses;
    resolution->addresses = NULL;
    if (channel->state == CHANNEL_RESOLVING && error == 0) {
        connect_next(channel, ENOENT);
    } else if (channel->state == CHANNEL_RESOLVING) {
        snprintf(why, sizeof why, "its name cannot be resolved " RESOLVER_LOOKUP_TEXT ": %s",
                 gai_strerror(error));
        channel_down(channel, LINK_ERR_TRANSPORT, why);
    }
    channel_set_timer(channel);
}

void channel_open(struct channel *channel)
{
    int64_t now_us = reactor_now_us(channel->env->reactor);
    int64_t setup_us =
        backoff_us(settings_of(channel)->setup_us, settings_of(channel)->setup_max_us, channel->failures);
    int64_t request_us = settings_of(channel)->request_us; /* the setup ends with a request */

    if (channel->state != CHANNEL_DOWN)
        return;
    if (now_us < channel->not_before_us) {
        channel_wake_at(channel, channel->not_before_us);
        return;
    }
    channel->setup_from_us = now_us;
    channel->setup_by_us = now_us + (setup_us < request_us ? setup_us : request_us);
    channel->state = CHANNEL_RESOLVING;
    channel_wake_at(channel, channel->setup_by_us);
    if (channel->addresses == NULL && resolver_numeric(channel->host, channel->port, &channel->addresses))
        channel->next_address = channel->addresses;
    channel->is_unresolved = channel->addresses == NULL;
    if (channel->addresses != NULL)
        connect_next(channel, ENOENT);
    else if (channel->resolution == NULL &&
             resolver_start(channel->env->reactor->tasks, channel->host, channel->port, on_resolved, channel,
                            &channel->resolution) != PST_OK)
        channel_down(channel, LINK_ERR_TRANSPORT, "out of memory");
}
