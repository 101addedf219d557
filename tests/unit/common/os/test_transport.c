#include "common/os/transport.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#define FILE_BYTES    10000u
#define SCRATCH_BYTES 4096u

/* A transport that transforms every byte, as TLS does, and so cannot use sendfile. */
static ssize_t send_inverted(struct transport *transport, const struct iovec *parts, int count, bool more)
{
    uint8_t bytes[SCRATCH_BYTES];

    (void)more;
    assert_int_equal(count, 1);
    assert_true(parts[0].iov_len <= sizeof bytes);
    for (size_t i = 0; i < parts[0].iov_len; i++)
        bytes[i] = (uint8_t) ~((const uint8_t *)parts[0].iov_base)[i];
    return send(transport->fd, bytes, parts[0].iov_len, 0);
}

/* Fails like a file system without sendfile. */
static ssize_t refuse_file(struct transport *transport, int file, off_t position, size_t length)
{
    (void)transport;
    (void)file;
    (void)position;
    (void)length;
    errno = EINVAL;
    return -1;
}

static const struct transport_kind inverting = {.send = send_inverted};
static const struct transport_kind inverting_refusing = {.send = send_inverted, .send_file = refuse_file};

static int file_with_pattern(uint8_t *bytes)
{
    char path[] = "/tmp/penstock-test-transport-XXXXXX";
    int file = mkstemp(path);

    assert_true(file >= 0);
    unlink(path);
    for (size_t i = 0; i < FILE_BYTES; i++)
        bytes[i] = (uint8_t)(i * 31 + (i >> 8));
    assert_int_equal(write(file, bytes, FILE_BYTES), FILE_BYTES);
    return file;
}

/* Sends from offset 100 to the end of the file in as many calls as needed, then tries to send beyond the
 * end. */
static void send_range(struct transport *transport, int peer, int file, uint8_t *received)
{
    uint8_t scratch[SCRATCH_BYTES];
    size_t at = 100;

    while (at < FILE_BYTES) {
        ssize_t sent =
            transport_send_file(transport, file, (off_t)at, FILE_BYTES - at, scratch, sizeof scratch);

        assert_true(sent > 0);
        assert_int_equal(recv(peer, received + at, (size_t)sent, MSG_WAITALL), sent);
        at += (size_t)sent;
    }
    assert_int_equal(transport_send_file(transport, file, FILE_BYTES, 10, scratch, sizeof scratch), 0);
}

static void a_file_range_is_sent_with_or_without_sendfile(void **state)
{
    static const struct transport_kind *kinds[] = {NULL, &inverting, &inverting_refusing};
    uint8_t bytes[FILE_BYTES];
    uint8_t received[FILE_BYTES];
    int file = file_with_pattern(bytes);

    (void)state;
    for (unsigned i = 0; i < 3; i++) {
        struct transport transport;
        int fds[2];

        assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, fds), 0);
        transport = transport_plain(fds[0]);
        if (i > 0)
            transport.kind = kinds[i];
        send_range(&transport, fds[1], file, received);
        for (size_t k = 100; k < FILE_BYTES; k++)
            assert_int_equal(received[k], i == 0 ? bytes[k] : (uint8_t)~bytes[k]);
        close(fds[0]);
        close(fds[1]);
    }
    close(file);
}

static void socket_errors_do_not_trigger_the_sendfile_fallback(void **state)
{
    uint8_t scratch[SCRATCH_BYTES];
    uint8_t bytes[FILE_BYTES];
    int file = file_with_pattern(bytes);
    struct transport transport;
    int fds[2];

    (void)state;
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds), 0);
    transport = transport_plain(fds[0]);
    while (transport_send_file(&transport, file, 0, FILE_BYTES, scratch, sizeof scratch) > 0)
        continue;
    assert_int_equal(errno, EAGAIN);
    transport_close(&transport);
    close(fds[1]);
    close(file);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_file_range_is_sent_with_or_without_sendfile),
        cmocka_unit_test(socket_errors_do_not_trigger_the_sendfile_fallback),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
