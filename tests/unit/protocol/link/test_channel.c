/* Connections as the daemon uses them.  This program is linked without the client library. */
#include "common/bug.h"
#include "common/bytes.h"
#include "msg/api_versions.h"
#include "protocol/api.h"
#include "protocol/frame.h"
#include "protocol/link/channel.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <semaphore.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#define TIMEOUT_US  60000000
#define BODY_BYTES  300 /* of a response */
#define FRAME_BYTES 4096
/* The buffering transport returns this much per read, so a response needs more reads than one turn allows. */
#define PIECE_BYTES 10

/* ---- a broker that supports three APIs ---- */

struct broker {
    int listening;
    uint16_t port;
    pthread_t thread;
};

static void put_versions(int16_t version, struct buf *out)
{
    struct api_versions_response_api_version apis[] = {{.api_key = API_API_VERSIONS, .max_version = 4},
                                                       {.api_key = API_PRODUCE, .max_version = 3},
                                                       {.api_key = API_METADATA, .max_version = 3}};
    struct api_versions_response response;

    message_init(&api_versions_response_schema, &response);
    response.api_keys = apis;
    response.api_keys_count = 3;
    BUG_ON(message_encode(&api_versions_response_schema, version, &response, out) != PST_OK);
}

/* The response to any request except ApiVersions is the bytes 0, 1, 2, ... */
static void respond(int fd, struct wire_reader reader)
{
    struct request_header header;
    struct buf out;

    BUG_ON(request_header_decode(&reader, &header) != PST_OK);
    buf_init(&out, FRAME_BYTES);
    buf_put_be32(&out, 0);
    response_header_encode(header.api_key, header.api_version, header.correlation_id, &out);
    if (header.api_key == API_API_VERSIONS)
        put_versions(header.api_version, &out);
    else
        for (unsigned i = 0; i < BODY_BYTES; i++)
            buf_put_u8(&out, (uint8_t)i);
    store_be32(out.at, (uint32_t)(out.length - FRAME_PREFIX_BYTES));
    BUG_ON(send(fd, out.at, out.length, MSG_NOSIGNAL) != (ssize_t)out.length);
    buf_free(&out);
}

static void *serve(void *arg)
{
    struct broker *broker = arg;
    int fd = accept(broker->listening, NULL, NULL);
    uint8_t frame[FRAME_BYTES];

    while (recv(fd, frame, FRAME_PREFIX_BYTES, MSG_WAITALL) == FRAME_PREFIX_BYTES) {
        uint32_t length = load_be32(frame);

        BUG_ON(length > FRAME_BYTES);
        BUG_ON(recv(fd, frame, length, MSG_WAITALL) != (ssize_t)length);
        respond(fd, wire_reader_of(frame, length));
    }
    close(fd);
    return NULL;
}

static void broker_start(struct broker *broker)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t length = sizeof address;

    broker->listening = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_int_equal(bind(broker->listening, (struct sockaddr *)&address, length), 0);
    assert_int_equal(listen(broker->listening, 1), 0);
    assert_int_equal(getsockname(broker->listening, (struct sockaddr *)&address, &length), 0);
    broker->port = ntohs(address.sin_port);
    assert_int_equal(pthread_create(&broker->thread, NULL, serve, broker), 0);
}

/* Call this after the connection has closed. */
static void broker_stop(struct broker *broker)
{
    pthread_join(broker->thread, NULL);
    close(broker->listening);
}

/* ---- transports ---- */

static int socket_fd; /* of the last connection */

static struct transport begin_plain(struct channel_env *env, int fd)
{
    (void)env;
    socket_fd = fd;
    return transport_plain(fd);
}

/* A transport that reads everything available from the socket and buffers it, as TLS does. */

struct hoard {
    size_t at, length;
    uint8_t bytes[FRAME_BYTES];
};

static ssize_t hoard_receive(struct transport *transport, void *to, size_t room)
{
    struct hoard *hoard = transport->state;
    size_t count;

    if (hoard->at == hoard->length) {
        ssize_t received = recv(transport->fd, hoard->bytes, sizeof hoard->bytes, 0);

        if (received <= 0)
            return received;
        hoard->at = 0;
        hoard->length = (size_t)received;
    }
    count = hoard->length - hoard->at;
    count = count < PIECE_BYTES ? count : PIECE_BYTES;
    BUG_ON(count > room);
    memcpy(to, hoard->bytes + hoard->at, count);
    hoard->at += count;
    return (ssize_t)count;
}

static ssize_t hoard_send(struct transport *transport, const struct iovec *parts, int count, bool more)
{
    struct transport plain = transport_plain(transport->fd);

    return transport_send(&plain, parts, count, more);
}

static size_t hoard_buffered(const struct transport *transport)
{
    const struct hoard *hoard = transport->state;

    return hoard->length - hoard->at;
}

static void hoard_close(struct transport *transport)
{
    close(transport->fd);
    free(transport->state);
}

static struct transport hoard_begin(struct channel_env *env, int fd)
{
    static const struct transport_kind kind = {
        .receive = hoard_receive, .send = hoard_send, .buffered = hoard_buffered, .close = hoard_close};

    (void)env;
    socket_fd = fd;
    return (struct transport){.kind = &kind, .fd = fd, .state = calloc(1, sizeof(struct hoard))};
}

/* ---- the caller ---- */

struct test_request {
    struct exchange exchange;
    struct channel *channel;
    link_err_t code;
    int16_t version;
    struct frame_ref *frame;
    struct wire_reader body;
    sem_t ended;
};

static enum pst_status encode_nothing(struct exchange *exchange, int16_t version, struct buf *out)
{
    (void)exchange;
    (void)version;
    (void)out;
    return PST_OK;
}

static void note_response(struct exchange *exchange, const struct exchange_result *result)
{
    struct test_request *request = CONTAINER_OF(exchange, struct test_request, exchange);

    request->code = result->code;
    request->version = result->version;
    request->body = result->reader;
    if (result->frame != NULL)
        request->frame = frame_ref_share(result->frame);
}

static void signal_release(struct exchange *exchange)
{
    sem_post(&CONTAINER_OF(exchange, struct test_request, exchange)->ended);
}

static void submit(void *arg)
{
    struct test_request *request = arg;

    channel_submit(request->channel, &request->exchange);
}

static void send_request(struct reactor *reactor, struct channel *channel, int16_t api_key,
                         int16_t version_min, struct test_request *request)
{
    *request = (struct test_request){.channel = channel,
                                     .exchange = {.api_key = api_key,
                                                  .version_min = version_min,
                                                  .version_max = 12,
                                                  .deadline_us = reactor_now_us(reactor) + TIMEOUT_US,
                                                  .encode = encode_nothing,
                                                  .done = note_response,
                                                  .release = signal_release}};
    sem_init(&request->ended, 0, 0);
    reactor_run(reactor, submit, request);
    sem_wait(&request->ended);
    sem_destroy(&request->ended);
}

static void ignore_error(struct channel_env *env, const char *address, int64_t failing_until_us,
                         link_err_t code, const char *text)
{
    (void)env;
    (void)address;
    (void)failing_until_us;
    (void)code;
    (void)text;
}

static void ignore_up(struct channel_env *env, const char *address)
{
    (void)env;
    (void)address;
}

/* Regardless of the kernel's default: over loopback, BBR costs time and gains nothing. */
static void assert_unpaced(int fd)
{
    char name[16] = "";
    socklen_t length = sizeof name - 1;

    assert_int_equal(getsockopt(fd, IPPROTO_TCP, TCP_CONGESTION, name, &length), 0);
    assert_int_not_equal(strncmp(name, "bbr", 3), 0);
}

static int tcp_option(int name)
{
    int value;

    assert_int_equal(getsockopt(socket_fd, IPPROTO_TCP, name, &value, &(socklen_t){sizeof value}), 0);
    return value;
}

static void converse(struct transport (*transport)(struct channel_env *env, int fd))
{
    struct reactor reactor = {.clock = &real_clock, .thread_name = "test-link", .epoll_fd = -1};
    struct channel_env env = {.reactor = &reactor,
                              .settings = {.client_id = "follower",
                                           .setup_us = TIMEOUT_US,
                                           .setup_max_us = TIMEOUT_US,
                                           .request_us = TIMEOUT_US,
                                           .idle_us = -1},
                              .transport = transport,
                              .random = 1,
                              .on_error = ignore_error,
                              .on_up = ignore_up};
    struct test_request request;
    struct channel *channel;
    struct broker broker;

    broker_start(&broker);
    assert_int_equal(reactor_start(&reactor), PST_OK);
    channel = channel_new(&env, "127.0.0.1", broker.port);
    assert_non_null(channel);

    send_request(&reactor, channel, API_METADATA, 0, &request);
    assert_int_equal(request.code, LINK_ERR_NONE);
    assert_int_equal(request.version, 3); /* the highest common version */
    assert_int_equal(wire_left(&request.body), BODY_BYTES);
    for (unsigned i = 0; i < BODY_BYTES; i++)
        assert_int_equal(request.body.at[i], i & 0xff);
    frame_ref_drop(request.frame);
    assert_unpaced(socket_fd);
    assert_int_equal(tcp_option(TCP_USER_TIMEOUT), 180000);

    /* That timeout would also drop the records that a live broker is slow to read. */
    send_request(&reactor, channel, API_PRODUCE, 3, &request);
    frame_ref_drop(request.frame);
    assert_int_equal(tcp_option(TCP_USER_TIMEOUT), 0);
    assert_int_equal(tcp_option(TCP_KEEPIDLE) + tcp_option(TCP_KEEPCNT) * tcp_option(TCP_KEEPINTVL), 180);

    send_request(&reactor, channel, API_METADATA, 4, &request);
    assert_int_equal(request.code, LINK_ERR_UNSUPPORTED);

    reactor_stop(&reactor);
    channel_free(channel);
    reactor_close(&reactor);
    broker_stop(&broker);
}

static void a_request_uses_the_highest_common_version(void **state)
{
    (void)state;
    converse(begin_plain);
}

static void bytes_that_have_left_the_socket_are_not_forgotten(void **state)
{
    (void)state;
    converse(hoard_begin);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_request_uses_the_highest_common_version),
        cmocka_unit_test(bytes_that_have_left_the_socket_are_not_forgotten),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
