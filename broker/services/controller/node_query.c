#include "broker/services/controller/node_query.h"

#include "common/os/thread.h"

#include <errno.h>
#include <inttypes.h>
#include <netdb.h>
#include <netinet/in.h>
#include <poll.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#define GREETING        "penstock-founding/1"
#define CORRELATION_ID  "PENS"
#define CONNECTIONS_MAX 32u /* another connection replaces the oldest */
#define ACCEPT_PAUSE_MS 10

/* ApiVersions v0, to which a controller responds before any authentication. A TLS listener sends an alert. */
static const char query[] = "\0\0\0\x1d"
                            "\0\x12\0\0" CORRELATION_ID "\0\x13" GREETING;
#define QUERY_BYTES (sizeof query - 1)
_Static_assert(QUERY_BYTES == 4 + 0x1d, "the size at the start of the request");

static const char *const past_names[] = {[NODE_NEW] = "new",
                                         [NODE_PROMOTED] = "promoted",
                                         [NODE_MEMBER] = "member",
                                         [NODE_RECOVERED] = "recovered",
                                         [NODE_VOTER] = "voter"};

void node_state_encode(const struct node_state *state, char ret[QUERY_RESPONSE_BYTES])
{
    char directory[UUID_TEXT_LENGTH + 1];
    char source[40] = "";

    if (state->past == NODE_RECOVERED)
        snprintf(source, sizeof source, " %" PRId64 " %" PRId32, state->source.offset, state->source.epoch);
    uuid_format(&state->directory, directory);
    snprintf(ret, QUERY_RESPONSE_BYTES, GREETING " %" PRIu32 " %" PRId32 " %s %s%s\n", state->quorum,
             state->id, directory, past_names[state->past], source);
}

enum query_result node_state_decode(struct str response, struct node_state *ret)
{
    struct str words[5];
    int64_t quorum, id;

    if (response.length >= 8 && response.at[0] == '\0' && memcmp(response.at + 4, CORRELATION_ID, 4) == 0)
        return QUERY_CONTROLLER;
    if (response.length >= 2 && memcmp(response.at, "\x15\x03", 2) == 0)
        return QUERY_CONTROLLER;
    if (response.length == 0 || response.at[response.length - 1] != '\n')
        return QUERY_SILENT;
    response.length--;
    for (size_t i = 0; i < sizeof words / sizeof words[0]; i++) {
        if (!str_next_part(&response, ' ', &words[i]))
            return QUERY_SILENT;
    }
    if (!str_equal_text(words[0], GREETING) || !str_parse_i64(words[1], &quorum) || quorum < 0 ||
        quorum > UINT32_MAX || !str_parse_i64(words[2], &id) || id < 0 || id > INT32_MAX ||
        !uuid_parse(words[3], &ret->directory) || uuid_is_zero(&ret->directory))
        return QUERY_SILENT;
    ret->quorum = (uint32_t)quorum;
    ret->id = (int32_t)id;
    for (ret->past = NODE_NEW; ret->past <= NODE_VOTER; ret->past++) {
        if (!str_equal_text(words[4], past_names[ret->past]))
            continue;
        if (ret->past == NODE_RECOVERED && !raft_log_parse_end(&response, &ret->source))
            return QUERY_SILENT;
        return QUERY_NODE;
    }
    return QUERY_SILENT;
}

/* ---- querying ---- */

static struct addrinfo *resolve_node_address(const char *host, uint16_t port)
{
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV};
    struct addrinfo *found;
    char service[8];

    snprintf(service, sizeof service, "%u", port);
    return getaddrinfo(host, service, &hints, &found) == 0 ? found : NULL;
}

static enum query_result query_one_address(const struct addrinfo *address, int timeout_ms,
                                           struct node_state *ret)
{
    /* the one for sending also limits connect */
    const struct timeval timeout = {.tv_sec = timeout_ms / 1000, .tv_usec = timeout_ms % 1000 * 1000};
    int fd = socket(address->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    char response[QUERY_RESPONSE_BYTES];
    ssize_t length = 0;

    if (fd < 0)
        return QUERY_SILENT;
    if (setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout) == 0 &&
        setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout) == 0 &&
        connect(fd, address->ai_addr, address->ai_addrlen) == 0 &&
        send(fd, query, QUERY_BYTES, MSG_NOSIGNAL) == (ssize_t)QUERY_BYTES)
        length = recv(fd, response, sizeof response, MSG_WAITALL);
    close(fd);
    return length <= 0 ? QUERY_SILENT : node_state_decode(str_of_bytes(response, (size_t)length), ret);
}

enum query_result query_node(const struct controller_address *address, int timeout_ms, struct node_state *ret)
{
    struct addrinfo *found = resolve_node_address(address->host, address->port);
    enum query_result result = QUERY_SILENT;

    for (const struct addrinfo *one = found; one != NULL && result == QUERY_SILENT; one = one->ai_next)
        result = query_one_address(one, timeout_ms, ret);
    if (found != NULL)
        freeaddrinfo(found);
    return result;
}

/* ---- responding ---- */

/* Like Java, prefers an IPv4 address of the host. */
static int listen_at_host(const char *host, uint16_t port)
{
    struct addrinfo *found = resolve_node_address(host, port);
    const struct addrinfo *chosen = found;
    const int on = 1, off = 0;
    int fd, error;

    if (found == NULL) {
        errno = EADDRNOTAVAIL;
        return -1;
    }
    while (chosen != NULL && chosen->ai_family != AF_INET)
        chosen = chosen->ai_next;
    chosen = chosen == NULL ? found : chosen;
    fd = socket(chosen->ai_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    error = errno;
    if (fd >= 0 && chosen->ai_family == AF_INET6)
        setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof off);
    if (fd >= 0 && (setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) != 0 ||
                    bind(fd, chosen->ai_addr, chosen->ai_addrlen) != 0 || listen(fd, SOMAXCONN) != 0)) {
        error = errno;
        close(fd);
        fd = -1;
    }
    freeaddrinfo(found);
    errno = error;
    return fd;
}

int query_listen(const struct listener_address *address)
{
    int fd;

    if (!listener_host_is_wildcard(address->host))
        return listen_at_host(address->host, address->port);
    fd = listen_at_host("::", address->port);
    return fd >= 0 || errno == EADDRINUSE ? fd : listen_at_host("0.0.0.0", address->port);
}

enum { POLL_STOP = CONNECTIONS_MAX, POLL_LISTENER, POLL_COUNT };

/* Owned by its thread, except for `past` and `stop_fd`. */
struct query_responder {
    pthread_t thread;
    struct node_state state;
    _Atomic int past;
    int stop_fd;
    struct pollfd fds[POLL_COUNT];
    size_t matched[CONNECTIONS_MAX]; /* how many bytes of the query each connection has sent */
    unsigned next;
};

/* Brokers and controllers connect too. Their connections are closed, so that they try again. */
static void read_node_query(struct query_responder *responder, unsigned i)
{
    char bytes[QUERY_RESPONSE_BYTES];
    int fd = responder->fds[i].fd;
    ssize_t length = recv(fd, bytes, QUERY_BYTES - responder->matched[i], 0);

    if (length > 0 && memcmp(bytes, query + responder->matched[i], (size_t)length) == 0) {
        responder->matched[i] += (size_t)length;
        if (responder->matched[i] < QUERY_BYTES)
            return;
        responder->state.past = (enum node_past)atomic_load(&responder->past);
        node_state_encode(&responder->state, bytes);
        (void)send(fd, bytes, strlen(bytes), MSG_NOSIGNAL);
    }
    close(fd);
    responder->fds[i].fd = -1;
}

/* Returns false if no connection could be accepted. */
static bool accept_node_query(struct query_responder *responder)
{
    int fd = accept4(responder->fds[POLL_LISTENER].fd, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);
    unsigned i = responder->next;

    if (fd < 0)
        return false;
    if (responder->fds[i].fd >= 0)
        close(responder->fds[i].fd);
    responder->fds[i].fd = fd;
    responder->matched[i] = 0;
    responder->next = (i + 1) % CONNECTIONS_MAX;
    return true;
}

static void *run_query_responder(void *arg)
{
    struct query_responder *responder = arg;
    struct pollfd *listener = &responder->fds[POLL_LISTENER];

    pthread_setname_np(pthread_self(), "founding");
    while (responder->fds[POLL_STOP].revents == 0) {
        int count = poll(responder->fds, POLL_COUNT, listener->events == 0 ? ACCEPT_PAUSE_MS : -1);

        listener->events = POLLIN;
        if (count <= 0)
            continue;
        for (unsigned i = 0; i < CONNECTIONS_MAX; i++) {
            if (responder->fds[i].revents != 0)
                read_node_query(responder, i);
        }
        if (listener->revents != 0 && !accept_node_query(responder))
            listener->events = 0; /* descriptors may have run out, and then the socket stays readable */
    }
    return NULL;
}

struct query_responder *query_responder_start(int fd, const struct node_state *state)
{
    struct query_responder *responder = calloc(1, sizeof *responder);

    if (responder == NULL)
        return NULL;
    responder->state = *state;
    responder->past = (int)state->past;
    for (unsigned i = 0; i < POLL_COUNT; i++)
        responder->fds[i] = (struct pollfd){.fd = -1, .events = POLLIN};
    responder->fds[POLL_LISTENER].fd = fd;
    responder->stop_fd = responder->fds[POLL_STOP].fd = eventfd(0, EFD_CLOEXEC);
    if (responder->stop_fd >= 0 &&
        thread_start_without_signals(&responder->thread, run_query_responder, responder))
        return responder;
    if (responder->stop_fd >= 0)
        close(responder->stop_fd);
    free(responder);
    return NULL;
}

void query_responder_set_past(struct query_responder *responder, enum node_past past)
{
    atomic_store(&responder->past, (int)past);
}

void query_responder_stop(struct query_responder *responder)
{
    eventfd_write(responder->stop_fd, 1);
    pthread_join(responder->thread, NULL);
    for (unsigned i = 0; i <= POLL_STOP; i++) {
        if (responder->fds[i].fd >= 0)
            close(responder->fds[i].fd);
    }
    free(responder);
}
