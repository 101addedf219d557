/* Responses with small slices, when something happens between conn_slot_send and the end of the turn. */
#include "broker/core/net/conn_internal.h"
#include "common/minmax.h"
#include "common/os/clock.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#define RESPONSE(records) "\0\0\0\6<" records ">"

/* The loop's thread owns these while it runs. */
static int file; /* on tmpfs, which refuses reads that do not wait */
static int server;
static size_t room_bytes; /* what the transport accepts before it is full */
static unsigned sends;
static unsigned releases;
static void (*respond)(struct conn *conn);

static ssize_t receive_plain(struct transport *transport, void *to, size_t room)
{
    return recv(transport->fd, to, room, 0);
}

static ssize_t send_into_room(struct transport *transport, const struct iovec *parts, int count, bool more)
{
    size_t sent = 0;

    (void)more;
    sends++;
    for (int i = 0; i < count; i++) {
        size_t length = min_size(parts[i].iov_len, room_bytes - sent);

        sent += (size_t)send(transport->fd, parts[i].iov_base, length, 0);
    }
    room_bytes -= sent;
    errno = EAGAIN;
    return sent > 0 ? (ssize_t)sent : -1;
}

static void close_plain(struct transport *transport)
{
    close(transport->fd);
}

static enum frame_verdict on_any_frame(struct conn *conn, uint8_t *frame, size_t length)
{
    (void)frame;
    (void)length;
    respond(conn);
    return FRAME_TAKEN;
}

static void ignore_close(struct conn *conn)
{
    (void)conn;
}

static const struct transport_kind kind = {
    .receive = receive_plain, .send = send_into_room, .close = close_plain};
static const struct conn_owner owner = {.on_frame = on_any_frame, .on_close = ignore_close};
static struct frame_memory frame_memory;
static struct gate gate;
static const struct conn_context context = {
    .limits = {1000, 60000, 64, 1000000, 60000, &frame_memory}, .owner = &owner, .gate = &gate};
static struct loop *loop;

static void open_conn(struct mail *mail)
{
    struct sockaddr_storage peer = {0};

    (void)mail;
    conn_open(loop, (struct transport){&kind, server, NULL}, &peer, &context, NULL, NULL);
}

static void count_release(void *slice_owner)
{
    (void)slice_owner;
    releases++;
}

static void respond_with_file(struct conn *conn)
{
    struct response_slice slice = {
        .position = 1, .fd = file, .length_bytes = 4, .hot = true, .release = count_release};
    struct buf bytes;

    buf_init(&bytes, 100);
    buf_append_text(&bytes, "<>");
    conn_slot_send(conn_slot_open(conn), &bytes, &slice, 1);
}

/* Sends one request, for which the loop calls `responder`. */
static void expect_bytes(void (*responder)(struct conn *conn), const char *expected, size_t length)
{
    struct timeval patience = {20, 0};
    struct mail opening = {.deliver = open_conn};
    char got[100];
    ssize_t got_bytes;
    int fds[2];

    respond = responder;
    room_bytes = SIZE_MAX;
    sends = releases = 0;
    file = memfd_create("records", MFD_CLOEXEC);
    assert_int_equal(write(file, "abcd", 4), 4);
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds), 0);
    server = fds[1];
    assert_int_equal(evutil_make_socket_nonblocking(server), 0);
    assert_int_equal(setsockopt(fds[0], SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience), 0);
    assert_int_equal(send(fds[0], "\0\0\0\1?", 5, 0), 5);
    assert_int_equal(loop_new(0, &real_clock, &loop), PST_OK);
    assert_int_equal(loop_start(loop), PST_OK);
    loop_post(loop, &opening);
    got_bytes = recv(fds[0], got, length, MSG_WAITALL);
    loop_stop(loop);
    loop_free(loop);
    close(fds[0]);
    close(file);
    assert_int_equal(got_bytes, length);
    assert_memory_equal(got, expected, length);
}

static void a_hot_slice_is_copied_where_reads_cannot_promise_not_to_wait(void **state)
{
    (void)state;
    expect_bytes(respond_with_file, RESPONSE("abcd"), 10);
    assert_int_equal(sends, 1);
    assert_int_equal(releases, 1);
}

/* The write event of an earlier response flushes the connection like this. */
static void send_half_of_the_slice(struct conn *conn)
{
    respond_with_file(conn);
    room_bytes = 7;
    conn_flush(conn);
    room_bytes = SIZE_MAX;
}

static void a_slice_that_is_partly_sent_is_not_copied(void **state)
{
    (void)state;
    expect_bytes(send_half_of_the_slice, RESPONSE("abcd"), 10);
    assert_int_equal(releases, 1);
}

/* A truncation and an append put other records at the same place. */
static void respond_around_a_rewrite(struct conn *conn)
{
    respond_with_file(conn);
    if (pwrite(file, "wxyz", 4, 0) == 4)
        respond_with_file(conn);
}

static void a_shared_read_is_not_older_than_any_of_its_responses(void **state)
{
    (void)state;
    expect_bytes(respond_around_a_rewrite, RESPONSE("wxyz") RESPONSE("wxyz"), 20);
    assert_int_equal(releases, 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_hot_slice_is_copied_where_reads_cannot_promise_not_to_wait),
        cmocka_unit_test(a_slice_that_is_partly_sent_is_not_copied),
        cmocka_unit_test(a_shared_read_is_not_older_than_any_of_its_responses),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
