#include "broker/services/http/local_client.h"

#include "broker/core/server/socket_server.h"
#include "broker/services/http/context.h"
#include "broker/services/http/other_brokers.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"
#include "protocol/frame.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#define REQUEST_BYTES_MAX   (64u << 20)
#define RESPONSE_TIMEOUT_MS 60000
#define CORRELATION_ID      1

static bool wait_for_socket(int fd, short events, int timeout_ms)
{
    struct pollfd poll_fd = {.fd = fd, .events = events};
    int ready;

    do {
        ready = poll(&poll_fd, 1, timeout_ms);
    } while (ready < 0 && errno == EINTR);
    return ready > 0;
}

static enum pst_status send_frame(int fd, struct str bytes)
{
    while (bytes.length > 0) {
        ssize_t sent = send(fd, bytes.at, bytes.length, MSG_NOSIGNAL);

        if (sent < 0 && errno == EAGAIN) {
            if (!wait_for_socket(fd, POLLOUT, RESPONSE_TIMEOUT_MS))
                return PST_TIMEOUT;
        } else if (sent < 0 && errno != EINTR) {
            return PST_DENIED;
        } else if (sent > 0) {
            bytes = str_of_bytes(bytes.at + sent, bytes.length - (size_t)sent);
        }
    }
    return PST_OK;
}

static enum pst_status receive_exactly(int fd, uint8_t *to, size_t length, int timeout_ms)
{
    while (length > 0) {
        ssize_t received = recv(fd, to, length, 0);

        if (received == 0 || (received < 0 && errno != EAGAIN && errno != EINTR))
            return PST_DENIED;
        if (received < 0 && errno == EAGAIN && !wait_for_socket(fd, POLLIN, timeout_ms))
            return PST_TIMEOUT;
        if (received > 0) {
            to += received;
            length -= (size_t)received;
        }
    }
    return PST_OK;
}

static enum pst_status send_request(int fd, const char *client_id, const struct api *api, int16_t version,
                                    const void *request)
{
    const struct request_header header = {.api_key = api->key,
                                          .api_version = version,
                                          .correlation_id = CORRELATION_ID,
                                          .client_id = str_of(client_id)};
    struct buf frame;
    enum pst_status status;

    buf_init(&frame, REQUEST_BYTES_MAX);
    buf_put_be32(&frame, 0);
    request_header_encode(&header, &frame);
    status = message_encode(api->request, version, request, &frame);
    if (status != PST_OK && frame.status == PST_OK)
        status = PST_OUT_OF_RANGE;
    if (status == PST_OK)
        status = frame.status;
    if (status == PST_OK) {
        store_be32(frame.at, (uint32_t)(frame.length - FRAME_PREFIX_BYTES));
        status = send_frame(fd, buf_view(&frame));
    }
    buf_free(&frame);
    return status;
}

static enum pst_status receive_response(int fd, const struct api *api, int16_t version, int timeout_ms,
                                        struct arena *arena, void *ret_response)
{
    uint8_t prefix[FRAME_PREFIX_BYTES];
    enum pst_status status = receive_exactly(fd, prefix, sizeof prefix, timeout_ms);
    uint32_t length = status == PST_OK ? load_be32(prefix) : 0;
    uint8_t *frame = arena_alloc(arena, length);
    struct wire_reader reader;
    int32_t correlation_id;

    if (status != PST_OK)
        return status;
    if (frame == NULL)
        return PST_FULL;
    status = receive_exactly(fd, frame, length, timeout_ms);
    reader = wire_reader_of(frame, length);
    if (status == PST_OK)
        status = response_header_decode(api->key, version, &reader, &correlation_id);
    return status == PST_OK ? message_decode(api->response, version, &reader, arena, ret_response) : status;
}

enum pst_status local_client_exchange(const struct local_sender *sender, int16_t api_key, int16_t version,
                                      const void *request, void *ret_response)
{
    const struct api *api = api_find(api_key);
    int fd = socket_server_connect_inside(sender->network, sender->principal);
    enum pst_status status;

    if (fd < 0)
        return PST_NOMEM;
    status = send_request(fd, sender->client_id, api, version, request);
    if (status == PST_OK)
        status = receive_response(fd, api, version, sender->timeout_ms, sender->arena, ret_response);
    close(fd);
    return status;
}

enum pst_status local_client_send_within(struct http_call *call, int timeout_ms, int16_t api_key,
                                         int16_t version, const void *request, void *ret_response)
{
    const struct local_sender sender = {call->admin->network, call->principal, HTTP_CLIENT_ID, call->arena,
                                        timeout_ms};
    enum pst_status status;

    if (other_brokers_redirect(call, api_key, version, request, ret_response))
        return PST_OK;
    status = local_client_exchange(&sender, api_key, version, request, ret_response);
    if (status == PST_OK)
        other_brokers_complete(call, api_key, version, request, ret_response);
    return status;
}

enum pst_status local_client_send(struct http_call *call, int16_t api_key, int16_t version,
                                  const void *request, void *ret_response)
{
    return local_client_send_within(call, RESPONSE_TIMEOUT_MS, api_key, version, request, ret_response);
}

bool local_client_send_or_fail(struct http_call *call, int16_t api_key, int16_t version, const void *request,
                               void *ret_response)
{
    enum pst_status status = local_client_send(call, api_key, version, request, ret_response);

    if (status == PST_OK)
        return true;
    if (status == PST_OUT_OF_RANGE) {
        http_problem(call, 422, NULL, NULL, "a name or value is too long for a %s request",
                     api_find(api_key)->name);
        return false;
    }
    http_problem(call, status == PST_DENIED ? 403 : 500, NULL, NULL, "%s: %s", api_find(api_key)->name,
                 status == PST_DENIED ? "the broker refused the request" : pst_status_text(status));
    return false;
}

static int status_of_error(enum kafka_error error)
{
    switch (error) {
    case KAFKA_TOPIC_AUTHORIZATION_FAILED:
    case KAFKA_GROUP_AUTHORIZATION_FAILED:
    case KAFKA_CLUSTER_AUTHORIZATION_FAILED:
    case KAFKA_TRANSACTIONAL_ID_AUTHORIZATION_FAILED:
        return 403;
    case KAFKA_UNKNOWN_TOPIC_OR_PARTITION:
    case KAFKA_UNKNOWN_TOPIC_ID:
    case KAFKA_GROUP_ID_NOT_FOUND:
    case KAFKA_COORDINATOR_NOT_AVAILABLE: /* on a single node: no group has ever existed */
        return 404;
    case KAFKA_TOPIC_ALREADY_EXISTS:
    case KAFKA_NON_EMPTY_GROUP:
    case KAFKA_GROUP_SUBSCRIBED_TO_TOPIC:
        return 409;
    case KAFKA_THROTTLING_QUOTA_EXCEEDED:
        return 429;
    case KAFKA_UNKNOWN_SERVER_ERROR:
    case KAFKA_KAFKA_STORAGE_ERROR:
        return 500;
    default:
        return kafka_error_is_retriable(error) ? 503 : 422;
    }
}

void http_kafka_problem(struct http_call *call, enum kafka_error error, struct str text, const char *field)
{
    struct str message = text.length > 0 ? text : str_of(kafka_error_text(error));

    http_problem(call, status_of_error(error), kafka_error_name(error), field, "%.*s", STR_FORMAT(message));
}
