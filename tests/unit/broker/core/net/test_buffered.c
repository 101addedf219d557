/* A transport that reads more from its socket than it returns, as TLS does. The socket does not signal the
 * buffered bytes, but the connection must still serve them. */
#include "broker/core/net/conn_internal.h"
#include "common/bytes.h"
#include "common/list.h"
#include "common/os/clock.h"
#include "common/os/logger.h"

#include <poll.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#define FRAMES      40u
#define HOARD_BYTES 65536u
#define PATIENCE_MS 20000

/* ---- the transport ---- */

struct hoard {
    uint8_t bytes[HOARD_BYTES];
    size_t at;
    size_t length;
    size_t step; /* bytes returned per call */
};

static size_t hoard_buffered(const struct transport *transport)
{
    const struct hoard *hoard = transport->state;

    return hoard->length - hoard->at;
}

static ssize_t hoard_receive(struct transport *transport, void *to, size_t room)
{
    struct hoard *hoard = transport->state;
    size_t length;

    if (hoard->at == hoard->length) {
        ssize_t got = recv(transport->fd, hoard->bytes, sizeof hoard->bytes, 0);

        if (got <= 0)
            return got;
        hoard->at = 0;
        hoard->length = (size_t)got;
    }
    length = hoard_buffered(transport);
    if (length > room)
        length = room;
    if (length > hoard->step)
        length = hoard->step;
    memcpy(to, hoard->bytes + hoard->at, length);
    hoard->at += length;
    return (ssize_t)length;
}

static ssize_t hoard_send(struct transport *transport, const struct iovec *parts, int count, bool more)
{
    (void)more;
    return writev(transport->fd, parts, count);
}

static void hoard_close(struct transport *transport)
{
    close(transport->fd);
}

static const struct transport_kind hoard_kind = {
    .receive = hoard_receive,
    .send = hoard_send,
    .buffered = hoard_buffered,
    .close = hoard_close,
};

/* ---- a connection that echoes every frame ---- */

struct fixture {
    struct loop *loop;
    struct frame_memory frame_memory;
    struct conn_context context;
    struct gate gate;
    struct hoard hoard;
    int client;
    int server;
    struct mail opening;
    struct mail resuming;
    struct conn *conn; /* owned by the loop's thread */
    _Atomic bool waits;
    _Atomic unsigned deferred;
};

static enum frame_verdict echo(struct conn *conn, uint8_t *frame, size_t length)
{
    struct fixture *fixture = conn_listener_data(conn);
    struct buf bytes;

    if (fixture->waits) {
        fixture->conn = conn;
        fixture->deferred++;
        return FRAME_WAIT;
    }
    buf_init(&bytes, length + 1);
    buf_append(&bytes, frame, length);
    conn_slot_send(conn_slot_open(conn), &bytes, NULL, 0);
    buf_free(&bytes);
    return FRAME_TAKEN;
}

static void ignore_close(struct conn *conn)
{
    (void)conn;
}

static const struct conn_owner owner = {.on_frame = echo, .on_close = ignore_close};

static void fixture_init(struct fixture *fixture, size_t step)
{
    struct timeval patience = {PATIENCE_MS / 1000, 0};
    int fds[2];

    logger_set_level(LOGGER_ERROR);
    memset(fixture, 0, sizeof *fixture);
    fixture->hoard.step = step;
    fixture->context = (struct conn_context){
        .limits = {1000000, 60000, 64, 1000000, 60000, &fixture->frame_memory},
        .owner = &owner,
        .data = fixture,
        .gate = &fixture->gate,
    };
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds), 0);
    fixture->client = fds[0];
    fixture->server = fds[1];
    setsockopt(fixture->client, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience);
    assert_int_equal(evutil_make_socket_nonblocking(fixture->server), 0);
    assert_int_equal(loop_new(0, &real_clock, &fixture->loop), PST_OK);
    assert_int_equal(loop_start(fixture->loop), PST_OK);
}

static void fixture_free(struct fixture *fixture)
{
    loop_stop(fixture->loop);
    loop_free(fixture->loop);
    close(fixture->client);
}

static void open_conn(struct mail *mail)
{
    struct fixture *fixture = CONTAINER_OF(mail, struct fixture, opening);
    struct sockaddr_storage peer = {0};

    conn_open(fixture->loop, (struct transport){&hoard_kind, fixture->server, &fixture->hoard}, &peer,
              &fixture->context, NULL, NULL);
}

static void resume(struct mail *mail)
{
    struct fixture *fixture = CONTAINER_OF(mail, struct fixture, resuming);

    fixture->waits = false;
    conn_resume(fixture->conn);
}

/* All frames are in the socket before the first read, so one receive empties it. */
static size_t send_frames(struct fixture *fixture, size_t length_max, uint8_t *sent)
{
    size_t total = 0;

    for (unsigned i = 0; i < FRAMES; i++) {
        size_t length = length_max * i / FRAMES;

        store_be32(sent + total, (uint32_t)length);
        memset(sent + total + 4, (int)i, length);
        total += 4 + length;
    }
    assert_int_equal(send(fixture->client, sent, total, 0), total);
    fixture->opening.deliver = open_conn;
    loop_post(fixture->loop, &fixture->opening);
    return total;
}

static void expect_responses(struct fixture *fixture, const uint8_t *sent, size_t total)
{
    static uint8_t got[HOARD_BYTES];

    assert_int_equal(recv(fixture->client, got, total, MSG_WAITALL), total);
    assert_memory_equal(got, sent, total);
}

static uint8_t sent[HOARD_BYTES];

/* ---- the tests ---- */

static void frames_are_served_after_the_socket_has_fallen_silent(void **state)
{
    static const size_t steps[] = {1, 4, 7, 1000, 40000};

    (void)state;
    for (size_t i = 0; i < sizeof steps / sizeof steps[0]; i++) {
        struct fixture fixture;

        fixture_init(&fixture, steps[i]);
        expect_responses(&fixture, sent, send_frames(&fixture, i < 3 ? 20 : 2000, sent));
        fixture_free(&fixture);
    }
}

static void frames_are_served_when_each_waits_for_the_previous_response(void **state)
{
    struct fixture fixture;

    (void)state;
    fixture_init(&fixture, 4); /* exactly the first frame: nothing is left over, and reading stops */
    fixture.context.limits.slots_max = 1;
    expect_responses(&fixture, sent, send_frames(&fixture, 20, sent));
    fixture_free(&fixture);
}

static void frames_are_served_when_frame_memory_is_used_up(void **state)
{
    struct fixture fixture;

    (void)state;
    fixture_init(&fixture, 1000);
    fixture.frame_memory.bytes_max = 1;
    fixture.frame_memory.bytes_held = 1;
    expect_responses(&fixture, sent, send_frames(&fixture, 2000, sent));
    fixture_free(&fixture);
}

static void frames_are_served_after_the_owner_deferred_one(void **state)
{
    struct fixture fixture;
    size_t total;

    (void)state;
    fixture_init(&fixture, 7);
    fixture.waits = true;
    total = send_frames(&fixture, 20, sent);
    for (int ms = 0; fixture.deferred == 0; ms++) {
        assert_true(ms < PATIENCE_MS);
        poll(NULL, 0, 1);
    }
    fixture.resuming.deliver = resume;
    loop_post(fixture.loop, &fixture.resuming);
    expect_responses(&fixture, sent, total);
    fixture_free(&fixture);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(frames_are_served_after_the_socket_has_fallen_silent),
        cmocka_unit_test(frames_are_served_when_each_waits_for_the_previous_response),
        cmocka_unit_test(frames_are_served_when_frame_memory_is_used_up),
        cmocka_unit_test(frames_are_served_after_the_owner_deferred_one),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
