/* TLS connections from the listener's socket to the frames: everything sent is echoed unchanged. */
#include "broker/core/net/listener.h"
#include "common/auth/tls.h"
#include "common/bytes.h"
#include "common/os/clock.h"
#include "common/os/logger.h"
#include "tests/harness/c/certificates.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cmocka.h>

#define FRAME_BYTES_MAX (16 * 1024 * 1024)
#define FILE_BYTES      (3u * 1024 * 1024)
#define PATIENCE_MS     20000

static struct stage {
    struct loop *loops[2];
    struct workers *workers;
    struct handshakes *handshakes;
    struct listener *listener;
    struct frame_memory frame_memory;
    struct tls_context *server;
    struct tls_context *client;
    int file;
} stage;

static uint8_t pattern(size_t at)
{
    return (uint8_t)(at * 31 + (at >> 8) * 7 + (at >> 16));
}

/* ---- the server: echoes frames; "F" and a length returns that many bytes of the file ---- */

static void release(void *owner)
{
    (void)owner;
}

static enum frame_verdict respond(struct conn *conn, uint8_t *frame, size_t length)
{
    struct response_slot *slot = conn_slot_open(conn);
    struct response_slice slice = {2, stage.file, 0, 0, true, release, NULL};
    struct buf buf;

    assert_non_null(slot);
    buf_init(&buf, FRAME_BYTES_MAX);
    if (length == 5 && frame[0] == 'F') {
        slice.length_bytes = load_be32(frame + 1);
        buf_append_text(&buf, "<<>>");
        conn_slot_send(slot, &buf, &slice, 1);
    } else {
        buf_append(&buf, frame, length);
        conn_slot_send(slot, &buf, NULL, 0);
    }
    buf_free(&buf);
    return FRAME_TAKEN;
}

static void ignore_close(struct conn *conn)
{
    (void)conn;
}

static const struct conn_owner owner = {.on_frame = respond, .on_close = ignore_close};

static struct tls_context *give_context(void *data)
{
    (void)data;
    return tls_context_ref(stage.server);
}

/* ---- the fixture ---- */

static void make_contexts(void)
{
    struct certificate_spec spec = {.name = "broker", .hosts = "IP:127.0.0.1"};
    struct made_certificate made = make_certificate(&spec);
    char *certificate = pem_of_certificate(&made);
    char *key = pem_of_key(&made);
    struct tls_settings server = {.server = true,
                                  .keys = {.type = "PEM", .certificates = certificate, .key = key}};
    struct tls_settings client = {.trust = {.type = "PEM", .certificates = certificate}};
    struct buf reason;

    buf_init(&reason, 1000);
    assert_int_equal(tls_context_new(&server, &stage.server, &reason), PST_OK);
    assert_int_equal(tls_context_new(&client, &stage.client, &reason), PST_OK);
    buf_free(&reason);
    free(certificate);
    free(key);
    drop_certificate(&made);
}

static int make_file(void)
{
    char path[] = "/tmp/penstock-test-encrypted-XXXXXX";
    uint8_t *bytes = malloc(FILE_BYTES);
    int file = mkstemp(path);

    assert_true(file >= 0);
    unlink(path);
    for (size_t i = 0; i < FILE_BYTES; i++)
        bytes[i] = pattern(i);
    assert_int_equal(pwrite(file, bytes, FILE_BYTES, 0), FILE_BYTES);
    free(bytes);
    return file;
}

static int setup(void **state)
{
    struct listener_settings settings = {
        .host = "127.0.0.1",
        .backlog = 100,
        .socket = {-1, -1, NULL},
        .connections_max = 100,
        .limits = {FRAME_BYTES_MAX, 60000, 64, 1024 * 1024, 60000, &stage.frame_memory},
        .owner = &owner,
        .tls = give_context,
    };

    (void)state;
    logger_set_level(LOGGER_ERROR);
    make_contexts();
    stage.file = make_file();
    assert_int_equal(workers_new("test", 1, &stage.workers), PST_OK);
    assert_int_equal(handshakes_new(&real_clock, 1, PATIENCE_MS, &stage.handshakes), PST_OK);
    settings.workers = stage.workers;
    settings.handshakes = stage.handshakes;
    for (unsigned i = 0; i < 2; i++) {
        assert_int_equal(loop_new(i, &real_clock, &stage.loops[i]), PST_OK);
        assert_int_equal(loop_start(stage.loops[i]), PST_OK);
    }
    assert_int_equal(listener_open(&settings, stage.loops, 2, &stage.listener), PST_OK);
    assert_int_equal(listener_listen(stage.listener), PST_OK);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    for (unsigned i = 0; i < 2; i++)
        loop_stop(stage.loops[i]);
    handshakes_stop(stage.handshakes);
    workers_drain(stage.workers);
    for (unsigned i = 0; i < 2; i++)
        loop_deliver_late(stage.loops[i]);
    assert_int_equal(listener_connections(stage.listener), 0);
    listener_close(stage.listener);
    for (unsigned i = 0; i < 2; i++)
        loop_free(stage.loops[i]);
    handshakes_free(stage.handshakes);
    workers_free(stage.workers);
    tls_context_unref(stage.server);
    tls_context_unref(stage.client);
    close(stage.file);
    memset(&stage, 0, sizeof stage);
    return 0;
}

/* ---- the client ---- */

static int connect_socket(int receive_buffer_bytes)
{
    struct sockaddr_in to = {.sin_family = AF_INET, .sin_port = htons(listener_port(stage.listener))};
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

    assert_true(fd >= 0);
    if (receive_buffer_bytes > 0)
        setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &receive_buffer_bytes, sizeof receive_buffer_bytes);
    to.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    assert_int_equal(connect(fd, (struct sockaddr *)&to, sizeof to), 0);
    assert_int_equal(fcntl(fd, F_SETFL, O_NONBLOCK), 0);
    return fd;
}

static void wait_for_socket(int fd, short events)
{
    struct pollfd poll_fd = {.fd = fd, .events = events};

    assert_int_equal(errno, EAGAIN);
    assert_int_equal(poll(&poll_fd, 1, PATIENCE_MS), 1);
}

static struct transport client_connect(int receive_buffer_bytes)
{
    struct transport client =
        transport_tls(tls_context_ref(stage.client), connect_socket(receive_buffer_bytes), "127.0.0.1");
    enum transport_wait wait;
    struct buf reason;

    buf_init(&reason, 1000);
    while (transport_handshake(&client, &wait, &reason) != 0)
        wait_for_socket(client.fd, wait == TRANSPORT_WAITS_TO_SEND ? POLLOUT : POLLIN);
    buf_free(&reason);
    return client;
}

static void send_all(struct transport *client, const void *bytes, size_t length)
{
    for (size_t at = 0; at < length;) {
        struct iovec part = {(uint8_t *)(uintptr_t)bytes + at, length - at};
        ssize_t sent = transport_send(client, &part, 1, false);

        if (sent < 0)
            wait_for_socket(client->fd, POLLOUT);
        else
            at += (size_t)sent;
    }
}

static void receive_all(struct transport *client, uint8_t *to, size_t length)
{
    for (size_t at = 0; at < length;) {
        ssize_t got = transport_receive(client, to + at, length - at);

        assert_int_not_equal(got, 0);
        if (got < 0)
            wait_for_socket(client->fd, POLLIN);
        else
            at += (size_t)got;
    }
}

static void send_frame(struct transport *client, const uint8_t *bytes, size_t length)
{
    uint8_t prefix[4];

    store_be32(prefix, (uint32_t)length);
    send_all(client, prefix, 4);
    send_all(client, bytes, length);
}

static void expect_pattern(struct transport *client, size_t length, bool of_file)
{
    uint8_t *bytes = malloc(4 + length + 4);
    size_t total = length + (of_file ? 4 : 0);
    const uint8_t *at = bytes + 4 + (of_file ? 2 : 0);

    assert_non_null(bytes);
    receive_all(client, bytes, 4 + total);
    assert_int_equal(load_be32(bytes), total);
    for (size_t i = 0; i < length; i++)
        assert_true(at[i] == pattern(i));
    free(bytes);
}

static uint8_t *pattern_of(size_t length)
{
    uint8_t *bytes = malloc(length + 1);

    assert_non_null(bytes);
    for (size_t i = 0; i < length; i++)
        bytes[i] = pattern(i);
    return bytes;
}

/* ---- the tests ---- */

static const size_t lengths[] = {0, 1, 16379, 16380, 16381, 100000, 262140, 262141, 700000, 3000000};
enum { LENGTHS = sizeof lengths / sizeof lengths[0] };

static void frames_are_echoed_unchanged(void **state)
{
    struct transport clients[3];
    uint8_t *bytes = pattern_of(lengths[LENGTHS - 1]);

    (void)state;
    for (unsigned c = 0; c < 3; c++)
        clients[c] = client_connect(0);
    for (size_t i = 0; i < LENGTHS; i++)
        for (unsigned c = 0; c < 3; c++) {
            send_frame(&clients[c], bytes, lengths[i]);
            send_frame(&clients[c], bytes, 7);
            expect_pattern(&clients[c], lengths[i], false);
            expect_pattern(&clients[c], 7, false);
        }
    for (unsigned c = 0; c < 3; c++)
        transport_close(&clients[c]);
    free(bytes);
}

static void frames_are_echoed_when_memory_is_short(void **state)
{
    stage.frame_memory.bytes_max = 1;
    stage.frame_memory.bytes_held = 1;
    frames_are_echoed_unchanged(state);
    assert_int_equal(stage.frame_memory.bytes_held, 1);
    assert_int_equal(stage.frame_memory.waiting, 0);
    stage.frame_memory.bytes_max = 0;
}

static _Atomic int low_water, highest_low_water;

int setsockopt(int fd, int level, int name, const void *value, socklen_t length)
{
    if (level == SOL_SOCKET && name == SO_RCVLOWAT) {
        low_water = *(const int *)value;
        if (low_water > highest_low_water)
            highest_low_water = low_water;
    }
    return (int)syscall(SYS_setsockopt, fd, level, name, value, length);
}

static void the_rest_of_a_frame_in_small_records_is_awaited_briefly(void **state)
{
    enum { FRAME = 30000, PIECE = 1000 };
    struct transport client = client_connect(0);
    uint8_t *bytes = pattern_of(FRAME), prefix[4];

    (void)state;
    /* Bytes that arrive with the end of the handshake are read from TLS's buffer, and start no wait. */
    for (int i = 0; i < 2; i++) {
        send_frame(&client, bytes, PIECE);
        expect_pattern(&client, PIECE, false);
    }
    low_water = highest_low_water = 0;
    store_be32(prefix, FRAME);
    send_all(&client, prefix, sizeof prefix);
    for (int waited_ms = 0; low_water != 1 && waited_ms < PATIENCE_MS; waited_ms++)
        poll(NULL, 0, 1);
    assert_int_equal(highest_low_water, FRAME);
    assert_int_equal(low_water, 1);
    for (size_t at = 0; at < FRAME; at += PIECE)
        send_all(&client, bytes + at, PIECE);
    expect_pattern(&client, FRAME, false);
    assert_int_equal(low_water, 1);
    transport_close(&client);
    free(bytes);
}

static void request_file(struct transport *client, size_t length)
{
    uint8_t frame[5] = {'F'};

    store_be32(frame + 1, (uint32_t)length);
    send_frame(client, frame, sizeof frame);
}

static void file_ranges_reach_a_slow_reader(void **state)
{
    struct transport client = client_connect(4096);

    (void)state;
    for (size_t i = 1; i < LENGTHS; i++)
        request_file(&client, lengths[i]);
    poll(NULL, 0, 50); /* its socket is full by then */
    for (size_t i = 1; i < LENGTHS; i++)
        expect_pattern(&client, lengths[i], true);
    transport_close(&client);
}

static void a_plaintext_client_is_rejected(void **state)
{
    int fd = connect_socket(0);
    struct pollfd readable = {.fd = fd, .events = POLLIN};
    struct transport other;
    uint8_t bytes[100];
    ssize_t got;

    (void)state;
    logger_set_level(-1);
    assert_int_equal(send(fd, "\0\0\0\5hello", 9, MSG_NOSIGNAL), 9);
    do {
        assert_int_equal(poll(&readable, 1, PATIENCE_MS), 1);
        got = recv(fd, bytes, sizeof bytes, 0); /* there may be a TLS alert */
    } while (got > 0);
    assert_true(got == 0 || errno == ECONNRESET);
    close(fd);
    other = client_connect(0);
    request_file(&other, 5000);
    expect_pattern(&other, 5000, true);
    transport_close(&other);
}

#define ENCRYPTED_TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        ENCRYPTED_TEST(frames_are_echoed_unchanged),
        ENCRYPTED_TEST(frames_are_echoed_when_memory_is_short),
        ENCRYPTED_TEST(the_rest_of_a_frame_in_small_records_is_awaited_briefly),
        ENCRYPTED_TEST(file_ranges_reach_a_slow_reader),
        ENCRYPTED_TEST(a_plaintext_client_is_rejected),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
