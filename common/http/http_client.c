#include "common/http/http_client.h"

#include "common/base64.h"
#include "common/http/http_proxy.h"
#include "common/minmax.h"
#include "common/os/clock.h"
#include "common/os/fork_guard.h"

#include <errno.h>
#include <netdb.h>
#include <openssl/crypto.h>
#include <poll.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#define READ_BYTES      16384u
#define NEXT_ADDRESS_US 3500000 /* allows for two lost SYNs */

/* ---- waiting for the socket ---- */

struct http_client_connection {
    struct transport transport;
    int64_t until_us;
    int cancel_fd; /* -1 if there is none */
    struct buf *reason;
    bool is_opening_tunnel; /* the response ends with its headers */
};

/* Returns PST_TIMEOUT if the time is up or the request was cancelled. */
static enum pst_status await_socket(const struct http_client_connection *connection, int fd, short events)
{
    int64_t left_us = connection->until_us - clock_monotonic_us(&real_clock);
    struct pollfd fds[] = {{.fd = fd, .events = events}, {.fd = connection->cancel_fd, .events = POLLIN}};

    if (left_us <= 0 || poll(fds, 2, (int)(left_us / 1000) + 1) == 0 || fds[1].revents != 0) {
        buf_append_text(connection->reason, "the server did not respond in time");
        return PST_TIMEOUT;
    }
    return PST_OK;
}

/* ---- connecting ---- */

/* Returns false with errno set. */
static bool connect_to(const struct http_client_connection *connection, const struct addrinfo *address,
                       int *ret_fd)
{
    int fd = socket(address->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    socklen_t size = sizeof(int);
    int error = 0;

    if (fd < 0)
        return false;
    if (connect(fd, address->ai_addr, address->ai_addrlen) != 0) {
        error = errno;
        if (error == EINPROGRESS && await_socket(connection, fd, POLLOUT) != PST_OK)
            error = ETIMEDOUT;
        else if (error == EINPROGRESS && getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &size) != 0)
            error = errno;
    }
    if (error == 0) {
        *ret_fd = fd;
        return true;
    }
    close(fd);
    errno = error;
    return false;
}

/* Leaves time for the addresses after this one. */
static int64_t address_deadline_us(const struct addrinfo *address, int64_t until_us)
{
    int64_t now_us = clock_monotonic_us(&real_clock), count = 1;

    for (const struct addrinfo *at = address->ai_next; at != NULL; at = at->ai_next)
        count++;
    return count == 1 ? until_us : now_us + min_i64((until_us - now_us) / count, NEXT_ADDRESS_US);
}

static enum pst_status connect_to_any(struct http_client_connection *connection, const struct http_url *url,
                                      int *ret_fd)
{
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV}, *addresses;
    enum pst_status status = PST_IO;
    int error;

    fork_guard_enter();
    error = getaddrinfo(url->host, url->port, &hints, &addresses);
    fork_guard_leave();
    if (error != 0) {
        buf_append_text(connection->reason, gai_strerror(error));
        return status;
    }
    for (const struct addrinfo *at = addresses; at != NULL && status != PST_OK; at = at->ai_next) {
        struct http_client_connection attempt = *connection;

        attempt.until_us = address_deadline_us(at, connection->until_us);
        buf_reset(connection->reason);
        if (connect_to(&attempt, at, ret_fd))
            status = PST_OK;
        else if (connection->reason->length == 0)
            buf_printf(connection->reason, "cannot connect: %s", strerror(errno));
    }
    freeaddrinfo(addresses);
    return status;
}

static enum pst_status finish_tls_handshake(struct http_client_connection *connection)
{
    enum transport_wait wait = TRANSPORT_WAITS_TO_SEND;
    enum pst_status status = PST_OK;

    while (status == PST_OK && transport_handshake(&connection->transport, &wait, connection->reason) != 0) {
        if (errno != EAGAIN && errno != EINTR)
            return errno == EPROTO ? PST_DENIED : PST_IO;
        status = await_socket(connection, connection->transport.fd,
                              wait == TRANSPORT_WAITS_TO_SEND ? POLLOUT : POLLIN);
    }
    return status;
}

/* ---- request and response ---- */

void http_append_basic(struct buf *to, const char *header, struct str login, bool is_escaped)
{
    buf_printf(to, "%s: Basic ", header);
    while (login.length > 0) {
        char group[3];
        size_t count = 0;

        for (; count < sizeof group && login.length > 0; count++) {
            struct str next = str_of_bytes(login.at, is_escaped ? login.length : 1);

            url_take_byte(&next, &group[count]);
            login = str_of_bytes(next.at, login.length - (size_t)(next.at - login.at));
        }
        base64_append(to, str_of_bytes(group, count));
    }
    buf_append_text(to, "\r\n");
}

static enum pst_status send_text(struct http_client_connection *connection, struct str text)
{
    while (text.length > 0) {
        struct iovec part = {(void *)(uintptr_t)text.at, text.length};
        ssize_t sent = transport_send(&connection->transport, &part, 1, false);
        enum pst_status status = PST_OK;

        if (sent >= 0)
            text = str_of_bytes(text.at + sent, text.length - (size_t)sent);
        else if (errno == EAGAIN || errno == EINTR)
            status = await_socket(connection, connection->transport.fd, POLLOUT);
        else
            status = PST_IO;
        if (status == PST_IO)
            buf_append_text(connection->reason, transport_error_text(&connection->transport));
        if (status != PST_OK)
            return status;
    }
    return PST_OK;
}

static enum pst_status receive_http_response(struct http_client_connection *connection,
                                             struct http_client_response *response, struct buf *ret)
{
    enum pst_status status = PST_AGAIN;
    struct buf bytes;

    buf_init(&bytes, HTTP_RESPONSE_BYTES_MAX);
    while (status == PST_AGAIN) {
        uint8_t *to = buf_reserve(&bytes, READ_BYTES);
        ssize_t count = to == NULL ? -1 : transport_receive(&connection->transport, to, READ_BYTES);

        if (to == NULL) {
            status = bytes.status;
            buf_append_text(connection->reason, "the response is too long");
        } else if (count >= 0) {
            bytes.length += (size_t)count;
            status = http_response_read(buf_view(&bytes), count == 0, response, ret);
            if (status == PST_AGAIN && connection->is_opening_tunnel && response->code != 0)
                status = PST_OK;
            if (status != PST_OK && status != PST_AGAIN)
                buf_append_text(connection->reason, "the response is not HTTP, or is truncated");
        } else if (errno == EAGAIN || errno == EINTR) {
            status = await_socket(connection, connection->transport.fd, POLLIN);
            if (status == PST_OK)
                status = PST_AGAIN;
        } else {
            buf_append_text(connection->reason, transport_error_text(&connection->transport));
            status = PST_IO;
        }
    }
    buf_free(&bytes);
    return status;
}

static enum pst_status exchange_http_request(struct http_client_connection *connection,
                                             const struct http_client_request *request,
                                             struct http_client_response *response, struct buf *ret)
{
    const char *usual_method = str_is_null(request->body) ? "GET" : "POST";
    enum pst_status status;
    struct buf text;

    buf_init(&text, HTTP_RESPONSE_BYTES_MAX);
    buf_printf(&text, "%s %s HTTP/1.1\r\nHost: %s\r\n" HTTP_USER_AGENT "\r\nConnection: close\r\n",
               request->method != NULL ? request->method : usual_method, request->url->target,
               request->url->authority);
    if (!str_is_null(request->body))
        buf_printf(&text, "Content-Length: %zu\r\n", request->body.length);
    buf_printf(&text, "%s\r\n%.*s", request->headers, (int)request->body.length,
               str_is_null(request->body) ? "" : request->body.at);
    status = text.status;
    if (status == PST_OK)
        status = send_text(connection, buf_view(&text));
    OPENSSL_cleanse(text.at, text.length);
    buf_free(&text);
    return status == PST_OK ? receive_http_response(connection, response, ret) : status;
}

/* ---- proxies ---- */

static enum pst_status open_tunnel(struct http_client_connection connection, int fd,
                                   const struct http_url *url, struct str login)
{
    bool is_ipv6 = strchr(url->host, ':') != NULL;
    struct http_client_response response = {0};
    enum pst_status status;
    struct buf text;

    connection.transport = transport_plain(fd);
    connection.is_opening_tunnel = true;
    buf_init(&text, HTTP_RESPONSE_BYTES_MAX);
    buf_printf(&text, "CONNECT %s%s%s:%s HTTP/1.1\r\nHost: %s\r\n" HTTP_USER_AGENT "\r\n", is_ipv6 ? "[" : "",
               url->host, is_ipv6 ? "]" : "", url->port, url->authority);
    if (!str_is_null(login))
        http_append_basic(&text, "Proxy-Authorization", login, true);
    buf_append_text(&text, "\r\n");
    status = text.status == PST_OK ? send_text(&connection, buf_view(&text)) : text.status;
    OPENSSL_cleanse(text.at, text.length);
    if (status == PST_OK)
        status = receive_http_response(&connection, &response, &text);
    buf_free(&text);
    if (status != PST_OK || response.code / 100 == 2)
        return status;
    buf_printf(connection.reason, "status %d", response.code);
    return PST_IO;
}

/* Connects and completes the TLS handshake. `proxy` is NULL for a direct connection. After PST_OK the caller
 * closes the transport. */
static enum pst_status connect_http_client(struct http_client_connection *connection,
                                           const struct http_client_request *request,
                                           const struct http_url *proxy, struct str proxy_login)
{
    int fd = -1;
    enum pst_status status = connect_to_any(connection, proxy != NULL ? proxy : request->url, &fd);

    if (status == PST_OK && proxy != NULL) {
        status = open_tunnel(*connection, fd, request->url, proxy_login);
        if (status != PST_OK)
            close(fd);
    }
    if (status != PST_OK)
        return status;
    connection->transport = request->url->encrypted
                                ? transport_tls(tls_context_ref(request->tls), fd, request->url->host)
                                : transport_plain(fd);
    status = finish_tls_handshake(connection);
    if (status != PST_OK)
        transport_close(&connection->transport);
    return status;
}

/* Takes at most half of the request's time, and leaves at least the other half. `note` gets what a later
 * error should say about the proxy. */
static bool open_through_proxy(struct http_client_connection *connection,
                               const struct http_client_request *request, const char *setting,
                               struct buf *note)
{
    int64_t until_us = connection->until_us, half_us = request->timeout_ms * 1000 / 2;
    bool is_open = false;
    struct http_url proxy;
    struct str login;

    connection->until_us -= half_us;
    if (http_proxy_url_parse(setting, &proxy, &login)) {
        is_open = connect_http_client(connection, request, &proxy, login) == PST_OK;
        if (is_open)
            buf_printf(note, "via %s", proxy.authority);
        else
            buf_printf(note, "directly, after this failure via %s: %.*s", proxy.authority,
                       STR_FORMAT(buf_view(connection->reason)));
        buf_append_text(note, "; check https_proxy and no_proxy");
    } else {
        buf_append_text(note, "directly, because https_proxy must be http://[USER:PASSWORD@]HOST:PORT");
    }
    buf_reset(connection->reason);
    connection->until_us = max_i64(until_us, clock_monotonic_us(&real_clock) + half_us);
    return is_open;
}

static bool is_http_request_cancelled(const struct http_client_connection *connection)
{
    return poll(&(struct pollfd){.fd = connection->cancel_fd, .events = POLLIN}, 1, 0) > 0;
}

/* https_proxy is often set for other hosts than this one, so a direct connection is the second choice. The
 * choice is made before the first byte of the request, which is therefore never sent twice. */
enum pst_status http_client_send(const struct http_client_request *request,
                                 struct http_client_response *response, struct buf *ret, struct buf *reason)
{
    const char *setting =
        request->url->encrypted && !request->is_direct ? http_proxy_for(request->url->host) : NULL;
    struct http_client_connection connection = {
        .until_us = clock_monotonic_us(&real_clock) + request->timeout_ms * 1000,
        .cancel_fd = request->cancel_fd == NULL ? -1 : *request->cancel_fd,
        .reason = reason};
    enum pst_status status = PST_TIMEOUT;
    struct buf note;
    bool is_proxied;

    buf_init(&note, HTTP_RESPONSE_BYTES_MAX);
    is_proxied = setting != NULL && open_through_proxy(&connection, request, setting, &note);
    if (is_proxied)
        status = PST_OK;
    else if (setting != NULL && is_http_request_cancelled(&connection))
        buf_append_text(reason, "the request was cancelled");
    else
        status = connect_http_client(&connection, request, NULL, str_null());
    if (status == PST_OK) {
        status = exchange_http_request(&connection, request, response, ret);
        transport_close(&connection.transport);
    }
    response->proxy_note[0] = '\0';
    if (is_proxied)
        snprintf(response->proxy_note, sizeof response->proxy_note, " (%.*s)", STR_FORMAT(buf_view(&note)));
    if (status != PST_OK && note.length > 0)
        buf_printf(reason, " (%.*s)", STR_FORMAT(buf_view(&note)));
    buf_free(&note);
    return status;
}
