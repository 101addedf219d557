#include "client/cli/core/port.h"

#include "common/auth/tls.h"
#include "common/os/transport.h"
#include "msg/api_versions.h"
#include "msg/sasl_handshake.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"
#include "protocol/frame.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define RESPONSE_BYTES_MAX 65536u
#define ARENA_BYTES        (1u << 20)

static bool port_wait(int fd, short events)
{
    struct pollfd wanted = {.fd = fd, .events = events};
    int count;

    do
        count = poll(&wanted, 1, PORT_TIMEOUT_MS);
    while (count < 0 && errno == EINTR);
    if (count == 0)
        errno = ETIMEDOUT;
    return count > 0;
}

int port_connect(const struct addrinfo *address)
{
    int fd = socket(address->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0), error = 0;
    socklen_t length = sizeof error;

    if (fd < 0)
        return -1;
    if (connect(fd, address->ai_addr, address->ai_addrlen) == 0)
        return fd;
    error = errno;
    if (error == EINPROGRESS) {
        error = 0;
        if (!port_wait(fd, POLLOUT))
            error = errno;
        else
            getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &length);
    }
    if (error == 0)
        return fd;
    close(fd);
    errno = error;
    return -1;
}

/* ---- one request ---- */

static bool port_send(struct transport *transport, struct str bytes)
{
    while (bytes.length > 0) {
        struct iovec part = {(void *)(uintptr_t)bytes.at, bytes.length};
        ssize_t sent = transport_send(transport, &part, 1, false);

        if (sent < 0 && (errno != EAGAIN || !port_wait(transport->fd, POLLOUT)))
            return false;
        if (sent > 0)
            bytes = str_of_bytes(bytes.at + sent, bytes.length - (size_t)sent);
    }
    return true;
}

static bool port_receive(struct transport *transport, uint8_t *to, size_t length)
{
    while (length > 0) {
        ssize_t count = transport_receive(transport, to, length);

        if (count == 0 || (count < 0 && (errno != EAGAIN || !port_wait(transport->fd, POLLIN))))
            return false;
        if (count > 0) {
            to += count;
            length -= (size_t)count;
        }
    }
    return true;
}

/* Sends a request in a version without flexible headers, and reads the response. Returns false if no valid
 * response arrives. */
static bool port_call(struct transport *transport, const struct request_header *header, const void *request,
                      struct arena *arena, void *ret)
{
    const struct api *api = api_find(header->api_key);
    uint8_t prefix[FRAME_PREFIX_BYTES] = {0}, *bytes;
    struct wire_reader reader;
    int32_t correlation_id;
    struct buf body, frame;
    uint32_t length;
    bool done;

    buf_init(&body, RESPONSE_BYTES_MAX);
    buf_init(&frame, RESPONSE_BYTES_MAX);
    request_header_encode(header, &body);
    done = message_encode(api->request, header->api_version, request, &body) == PST_OK;
    buf_put_be32(&frame, (uint32_t)body.length);
    buf_append_str(&frame, buf_view(&body));
    done = done && frame.status == PST_OK && port_send(transport, buf_view(&frame)) &&
           port_receive(transport, prefix, sizeof prefix);
    buf_free(&body);
    buf_free(&frame);
    length = load_be32(prefix);
    if (!done || length > RESPONSE_BYTES_MAX)
        return false;
    bytes = arena_alloc(arena, length + 1);
    if (bytes == NULL || !port_receive(transport, bytes, length))
        return false;
    reader = wire_reader_of(bytes, length);
    return response_header_decode(header->api_key, header->api_version, &reader, &correlation_id) == PST_OK &&
           correlation_id == header->correlation_id &&
           message_decode(api->response, header->api_version, &reader, arena, ret) == PST_OK;
}

/* ---- probes ---- */

/* A listener without SASL rejects the handshake as out of place. Authentication is not continued. */
static void probe_sasl(struct transport *transport, const char *mechanism, struct arena *arena,
                       struct port_traits *ret)
{
    const struct request_header header = {.api_key = API_SASL_HANDSHAKE,
                                          .api_version = 1,
                                          .correlation_id = 2,
                                          .client_id = STR_LITERAL("penstock-doctor")};
    struct sasl_handshake_request request = {.mechanism = str_of(mechanism)};
    struct sasl_handshake_response response;
    size_t length = 0;

    if (!port_call(transport, &header, &request, arena, &response))
        return;
    ret->takes_mechanism = response.error_code == KAFKA_NONE;
    ret->sasl = response.error_code == KAFKA_NONE || response.error_code == KAFKA_UNSUPPORTED_SASL_MECHANISM
                    ? PORT_WITH_SASL
                    : PORT_WITHOUT_SASL;
    for (int32_t i = 0; i < response.mechanisms_count && length < sizeof ret->mechanisms; i++)
        length += (size_t)snprintf(ret->mechanisms + length, sizeof ret->mechanisms - length, "%s%.*s",
                                   i == 0 ? "" : ", ", STR_FORMAT(response.mechanisms[i]));
}

/* Performs a TLS handshake that accepts any certificate, because only the presence of TLS matters here.
 * Returns false if the handshake fails. */
static bool encrypt_port(int fd, struct transport *ret)
{
    const struct tls_settings settings = {
        .any_certificate = true, .any_host = true, .protocols = "", .cipher_suites = ""};
    enum transport_wait wait = TRANSPORT_WAITS_TO_RECEIVE;
    struct tls_context *context;
    struct buf reason;
    int result = -1;

    buf_init(&reason, 4096);
    if (tls_context_new(&settings, &context, &reason) != PST_OK) {
        *ret = transport_plain(fd);
        buf_free(&reason);
        return false;
    }
    *ret = transport_tls(context, fd, "");
    do
        result = transport_handshake(ret, &wait, &reason);
    while (result != 0 && errno == EAGAIN &&
           port_wait(fd, wait == TRANSPORT_WAITS_TO_SEND ? POLLOUT : POLLIN));
    buf_free(&reason);
    return result == 0;
}

void port_probe(const struct addrinfo *address, bool encrypted, const char *mechanism,
                struct port_traits *ret)
{
    const struct request_header header = {.api_key = API_API_VERSIONS,
                                          .api_version = 0,
                                          .correlation_id = 1,
                                          .client_id = STR_LITERAL("penstock-doctor")};
    struct api_versions_request request;
    struct api_versions_response response;
    struct transport transport;
    struct arena *arena;
    bool responds;
    int fd;

    *ret = (struct port_traits){.speaks = false};
    arena = arena_new(ARENA_BYTES);
    fd = arena == NULL ? -1 : port_connect(address);
    if (fd < 0) {
        arena_free(arena);
        return;
    }
    transport = transport_plain(fd);
    if (encrypted)
        ret->speaks = encrypt_port(fd, &transport);
    message_init(&api_versions_request_schema, &request);
    responds = ret->speaks == encrypted && port_call(&transport, &header, &request, arena, &response);
    ret->speaks = ret->speaks || responds;
    if (responds)
        probe_sasl(&transport, mechanism, arena, ret);
    transport_close(&transport);
    arena_free(arena);
}
