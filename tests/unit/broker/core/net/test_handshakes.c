/* Handshakes over a scripted transport. It reads commands: 'A' succeeds, 'W' waits until it can send, and
 * 'F' fails. */
#include "broker/core/net/handshakes.h"
#include "common/buf.h"
#include "common/list.h"
#include "common/os/logger.h"
#include "tests/harness/c/manual_clock.h"

#include <arpa/inet.h>
#include <errno.h>
#include <poll.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#define PATIENCE_MS 20000
#define PEER_MS_MAX 10000

/* ---- the transport ---- */

struct script {
    bool sends;
    _Atomic unsigned sent;
};

static int follow_script(struct transport *transport, enum transport_wait *ret_wait, struct buf *reason)
{
    struct script *script = transport->state;
    char step;
    ssize_t got;

    if (script->sends) {
        script->sends = false;
        script->sent++;
    }
    got = recv(transport->fd, &step, 1, MSG_DONTWAIT);
    *ret_wait = TRANSPORT_WAITS_TO_RECEIVE;
    if (got < 0)
        return -1; /* EAGAIN */
    if (got == 1 && step == 'A')
        return 0;
    if (got == 1 && step == 'W') {
        script->sends = true;
        *ret_wait = TRANSPORT_WAITS_TO_SEND;
        errno = EAGAIN;
        return -1;
    }
    buf_append_text(reason, got == 0 ? "the peer has gone" : "what nonsense");
    errno = EPROTO;
    return -1;
}

static void script_close(struct transport *transport)
{
    close(transport->fd);
}

static const struct transport_kind scripted = {.handshake = follow_script, .close = script_close};

/* ---- one handshake and its owner ---- */

struct party {
    struct handshake handshake;
    struct transport transport;
    struct script script;
    struct sockaddr_storage address;
    int client;
    _Atomic unsigned ready;
    _Atomic unsigned failed;
};

static struct manual_clock clock_here;
static struct handshakes *handshakes;

static void note_end(struct handshake *handshake, bool ready)
{
    struct party *party = CONTAINER_OF(handshake, struct party, handshake);

    if (ready)
        party->ready++;
    else
        party->failed++;
}

static void party_begin_on(struct party *party, int client, int server)
{
    struct sockaddr_in *in = (struct sockaddr_in *)&party->address;

    memset(party, 0, sizeof *party);
    in->sin_family = AF_INET;
    in->sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    party->client = client;
    party->transport = (struct transport){&scripted, server, &party->script};
    party->handshake.transport = &party->transport;
    party->handshake.peer = &party->address;
    party->handshake.done = note_end;
    handshakes_begin(handshakes, &party->handshake);
}

static void party_begin(struct party *party)
{
    int fds[2];

    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds), 0);
    party_begin_on(party, fds[0], fds[1]);
}

static void party_end(struct party *party)
{
    transport_close(&party->transport);
    close(party->client);
}

static void wait_until(_Atomic unsigned *count, unsigned value)
{
    for (int ms = 0; *count < value; ms++) {
        assert_true(ms < PATIENCE_MS);
        poll(NULL, 0, 1);
    }
}

static int setup(void **state)
{
    (void)state;
    logger_set_level(LOGGER_WARN);
    logger_set_fd(-1);
    manual_clock_init(&clock_here, 0);
    manual_clock_advance_ms(&clock_here, 1000);
    assert_int_equal(handshakes_new(&clock_here.clock, 2, PEER_MS_MAX, &handshakes), PST_OK);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    handshakes_stop(handshakes);
    handshakes_free(handshakes);
    handshakes = NULL;
    logger_set_fd(2);
    return 0;
}

/* ---- the tests ---- */

static void handshakes_wait_for_the_peer_in_both_directions(void **state)
{
    struct party parties[3];

    (void)state;
    for (unsigned i = 0; i < 3; i++)
        party_begin(&parties[i]);
    assert_int_equal(send(parties[0].client, "A", 1, 0), 1);
    wait_until(&parties[0].ready, 1);
    assert_int_equal(send(parties[1].client, "WWA", 3, 0), 3);
    wait_until(&parties[1].ready, 1);
    assert_int_equal(parties[1].script.sent, 2);
    assert_int_equal(parties[2].ready + parties[2].failed, 0);
    assert_int_equal(send(parties[2].client, "F", 1, 0), 1);
    wait_until(&parties[2].failed, 1);
    for (unsigned i = 0; i < 3; i++)
        party_end(&parties[i]);
}

static void a_peer_that_takes_too_long_fails(void **state)
{
    struct party slow;
    struct party quick;

    (void)state;
    party_begin(&slow);
    assert_int_equal(send(slow.client, "WW", 2, 0), 2);
    for (int ms = 0; slow.failed == 0; ms += 10) {
        assert_true(ms < PATIENCE_MS);
        manual_clock_advance_ms(&clock_here, 100);
        poll(NULL, 0, 10);
    }
    party_begin(&quick);
    assert_int_equal(send(quick.client, "A", 1, 0), 1);
    wait_until(&quick.ready, 1);
    party_end(&slow);
    party_end(&quick);
}

static void stopping_fails_all_handshakes(void **state)
{
    struct party parties[4];

    (void)state;
    for (unsigned i = 0; i < 4; i++)
        party_begin(&parties[i]);
    handshakes_stop(handshakes);
    for (unsigned i = 0; i < 4; i++) {
        assert_int_equal(parties[i].failed, 1);
        party_end(&parties[i]);
    }
}

#define DESCRIPTORS (HANDSHAKES_MAX + 100)

static void fill(int fd)
{
    char bytes[4096] = {0};

    while (send(fd, bytes, sizeof bytes, MSG_DONTWAIT) > 0)
        continue;
}

static void silent_peers_are_dropped_when_there_are_too_many_handshakes(void **state)
{
    static struct party parties[HANDSHAKES_MAX - 3];
    struct rlimit limit;
    struct party busy;
    struct party answered;
    struct party quiet;

    (void)state;
    getrlimit(RLIMIT_NOFILE, &limit);
    if (limit.rlim_max < DESCRIPTORS)
        skip();
    limit.rlim_cur = limit.rlim_cur < DESCRIPTORS ? DESCRIPTORS : limit.rlim_cur;
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &limit), 0);
    party_begin(&busy);
    fill(busy.transport.fd);
    assert_int_equal(send(busy.client, "WW", 2, 0), 2); /* the first makes it wait, the second stays unread */
    party_begin(&answered);
    party_begin(&quiet);
    assert_false(handshakes_are_full(handshakes));
    for (unsigned i = 0; i < HANDSHAKES_MAX - 3; i++) /* they all share one silent peer */
        party_begin_on(&parties[i], -1, dup(quiet.client));
    assert_true(handshakes_are_full(handshakes));
    /* The answer also shows that a thread has begun to time silent peers before the clock moves. */
    assert_int_equal(send(answered.client, "W", 1, 0), 1);
    wait_until(&answered.script.sent, 1);
    manual_clock_advance_ms(&clock_here, PEER_MS_MAX / 2);
    for (int ms = 0; handshakes_are_full(handshakes); ms++) {
        assert_true(ms < PATIENCE_MS);
        poll(NULL, 0, 1);
    }
    assert_int_equal(busy.failed, 0); /* it was not silent */
    assert_int_equal(answered.failed, 0);
    handshakes_stop(handshakes);
    for (unsigned i = 0; i < HANDSHAKES_MAX - 3; i++)
        transport_close(&parties[i].transport);
    party_end(&busy);
    party_end(&answered);
    party_end(&quiet);
}

static void a_peer_that_has_left_a_long_queue_gets_no_answer(void **state)
{
    static struct party waiting[64];
    struct party gone;
    int fds[2];

    (void)state;
    for (unsigned i = 0; i < 64; i++)
        party_begin(&waiting[i]);
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds), 0);
    assert_int_equal(send(fds[0], "W", 1, 0), 1);
    assert_int_equal(shutdown(fds[0], SHUT_WR), 0);
    party_begin_on(&gone, fds[0], fds[1]);
    wait_until(&gone.failed, 1);
    handshakes_stop(handshakes);
    assert_int_equal(gone.script.sent, 0);
    party_end(&gone);
    for (unsigned i = 0; i < 64; i++)
        party_end(&waiting[i]);
}

static unsigned lines_in(int fd)
{
    char text[4096];
    ssize_t got = read(fd, text, sizeof text);
    unsigned lines = 0;

    for (ssize_t i = 0; i < got; i++)
        lines += text[i] == '\n';
    return lines;
}

static void a_cause_is_logged_once_a_minute(void **state)
{
    int fds[2];

    (void)state;
    assert_int_equal(pipe(fds), 0);
    logger_set_fd(fds[1]);
    for (unsigned i = 0; i < 10; i++) {
        struct party party;

        if (i == 0 || i == 8) /* an earlier test has logged this cause too */
            manual_clock_advance_ms(&clock_here, 61000);
        party_begin(&party);
        assert_int_equal(send(party.client, "F", 1, 0), 1);
        wait_until(&party.failed, 1);
        party_end(&party);
    }
    logger_set_fd(-1);
    assert_int_equal(lines_in(fds[0]), 2); /* the threads share what they have logged */
    close(fds[0]);
    close(fds[1]);
}

#define HANDSHAKE_TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        HANDSHAKE_TEST(handshakes_wait_for_the_peer_in_both_directions),
        HANDSHAKE_TEST(a_peer_that_takes_too_long_fails),
        HANDSHAKE_TEST(a_peer_that_has_left_a_long_queue_gets_no_answer),
        HANDSHAKE_TEST(stopping_fails_all_handshakes),
        HANDSHAKE_TEST(silent_peers_are_dropped_when_there_are_too_many_handshakes),
        HANDSHAKE_TEST(a_cause_is_logged_once_a_minute),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
