/* Muted connections, delayed closes, and the limits before authentication. The first byte of each frame
 * tells the owner what to do. */
#include "broker/core/net/conn_internal.h"
#include "broker/core/net/loop_internal.h"
#include "common/bytes.h"
#include "common/list.h"
#include "common/os/clock.h"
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
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#define PATIENCE_MS     20000
#define PAUSE_MS        40
#define IDLE_MS         5000
#define STALL_MS        2000
#define FRAME_BYTES_MAX 1000000
#define LOGIN_BYTES_MAX 1000
#define LARGE_BYTES     600000u

struct fixture {
    struct manual_clock clock;
    struct loop *loop;
    struct frame_memory frame_memory;
    struct conn_context context;
    struct gate gate;
    struct sockaddr_storage peer;
    int client;
    int server;
    struct conn *conn; /* owned by the loop's thread */
    _Atomic unsigned frames;
    _Atomic unsigned closes;
    _Atomic unsigned measured;
};

static struct fixture fixture;

static void respond(struct response_slot *slot, const void *bytes, size_t length)
{
    struct buf buf;

    buf_init(&buf, FRAME_BYTES_MAX);
    buf_append(&buf, bytes, length);
    conn_slot_send(slot, &buf, NULL, 0);
    buf_free(&buf);
}

/* 'M' responds and mutes, 'X' responds and ends, 'F' accepts larger frames, 'T' measures, and 'W' never
 * gets a response. */
static enum frame_verdict on_frame(struct conn *conn, uint8_t *frame, size_t length)
{
    struct response_slot *slot = conn_slot_open(conn);

    fixture.frames++;
    if (frame[0] == 'W')
        return FRAME_TAKEN;
    respond(slot, frame, length < 100 ? length : 100);
    if (frame[0] == 'M')
        conn_mute(conn, frame[1]);
    if (frame[0] == 'X')
        conn_end(conn, frame[1], NULL);
    if (frame[0] == 'F')
        conn_set_logged_in(conn);
    if (frame[0] == 'T')
        conn_measure(conn, frame[1] != 0);
    return FRAME_TAKEN;
}

static void on_close(struct conn *conn)
{
    (void)conn;
    fixture.conn = NULL;
    fixture.closes++;
}

static void on_sent(struct conn *conn, int64_t taken_us)
{
    (void)conn;
    assert_int_equal(taken_us, 0); /* the clock stands still */
    fixture.measured++;
}

static const struct conn_owner owner = {.on_frame = on_frame, .on_close = on_close, .on_sent = on_sent};

/* ---- the loop's thread ---- */

struct step {
    struct mail mail;
    void (*run)(void);
    _Atomic bool done;
};

static void run_step(struct mail *mail)
{
    struct step *step = CONTAINER_OF(mail, struct step, mail);

    step->run();
    step->done = true;
}

static void on_loop(void (*run)(void))
{
    struct step step = {.mail.deliver = run_step, .run = run};

    loop_post(fixture.loop, &step.mail);
    for (int ms = 0; !step.done; ms++) {
        assert_true(ms < PATIENCE_MS);
        poll(NULL, 0, 1);
    }
}

static void nothing(void)
{
}

/* Returns once the loop has processed everything that was in the sockets. */
static void let_turns_pass(void)
{
    for (int turns = 0; turns < 3; turns++)
        on_loop(nothing);
}

static void open_conn(void)
{
    conn_open(fixture.loop, transport_plain(fixture.server), &fixture.peer, &fixture.context, NULL, NULL);
    fixture.conn = CONTAINER_OF(fixture.loop->conns.previous, struct conn, lru_link);
}

static int setup(void **state)
{
    struct timeval patience = {PATIENCE_MS / 1000, 0};
    int fds[2];

    (void)state;
    logger_set_level(LOGGER_ERROR);
    memset(&fixture, 0, sizeof fixture);
    manual_clock_init(&fixture.clock, 0);
    manual_clock_advance_ms(&fixture.clock, 1000);
    fixture.context = (struct conn_context){
        .limits = {FRAME_BYTES_MAX, IDLE_MS, 64, 1000000, STALL_MS, &fixture.frame_memory},
        .owner = &owner,
        .gate = &fixture.gate,
    };
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds), 0);
    fixture.client = fds[0];
    fixture.server = fds[1];
    setsockopt(fixture.client, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience);
    assert_int_equal(evutil_make_socket_nonblocking(fixture.server), 0);
    assert_int_equal(loop_new(0, &fixture.clock.clock, &fixture.loop), PST_OK);
    assert_int_equal(loop_start(fixture.loop), PST_OK);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    loop_stop(fixture.loop);
    loop_free(fixture.loop);
    if (fixture.client >= 0)
        close(fixture.client);
    assert_int_equal(fixture.frame_memory.bytes_held, 0);
    return 0;
}

/* ---- the client ---- */

static void send_frame(const char *text, uint8_t argument)
{
    uint8_t frame[4 + 8] = {0};
    size_t length = strlen(text) + 1;

    store_be32(frame, (uint32_t)length);
    memcpy(frame + 4, text, length);
    frame[4 + 1] = argument;
    assert_int_equal(send(fixture.client, frame, 4 + length, MSG_NOSIGNAL), 4 + length);
}

static void expect_response(char first)
{
    uint8_t prefix[4];
    uint8_t body[100];

    assert_int_equal(recv(fixture.client, prefix, 4, MSG_WAITALL), 4);
    assert_true(load_be32(prefix) <= sizeof body);
    assert_int_equal(recv(fixture.client, body, load_be32(prefix), MSG_WAITALL), load_be32(prefix));
    assert_int_equal(body[0], first);
}

static void expect_silence(void)
{
    uint8_t byte;

    let_turns_pass();
    assert_int_equal(recv(fixture.client, &byte, 1, MSG_DONTWAIT), -1);
    assert_int_equal(errno, EAGAIN);
}

/* Expects an orderly close, not a reset. */
static void expect_end(void)
{
    uint8_t byte;

    assert_int_equal(recv(fixture.client, &byte, 1, 0), 0);
}

static void wait_for_close(void)
{
    for (int ms = 0; fixture.closes == 0; ms++) {
        assert_true(ms < PATIENCE_MS);
        poll(NULL, 0, 1);
    }
}

/* ---- the tests ---- */

static void a_muted_connection_responds_but_is_not_read_until_the_mute_ends(void **state)
{
    (void)state;
    send_frame("M.", PAUSE_MS);
    send_frame("E.", 0); /* received together with the first */
    on_loop(open_conn);
    expect_response('M');
    send_frame("E.", 0); /* stays in the socket */
    expect_silence();
    assert_int_equal(fixture.frames, 1);
    manual_clock_advance_ms(&fixture.clock, PAUSE_MS);
    expect_response('E');
    expect_response('E');
}

static void mute_longer(void)
{
    conn_mute(fixture.conn, 2 * PAUSE_MS);
    conn_mute(fixture.conn, 1);
    conn_mute(fixture.conn, 0);
}

static void the_later_of_two_mutes_wins(void **state)
{
    (void)state;
    on_loop(open_conn);
    send_frame("M.", PAUSE_MS);
    expect_response('M');
    on_loop(mute_longer);
    send_frame("E.", 0);
    manual_clock_advance_ms(&fixture.clock, PAUSE_MS);
    poll(NULL, 0, 2 * PAUSE_MS); /* a timer that is due would have expired */
    expect_silence();
    manual_clock_advance_ms(&fixture.clock, PAUSE_MS);
    expect_response('E');
}

static void mute_for_ever(void)
{
    conn_mute(fixture.conn, INT64_MAX);
}

static void a_muted_connection_is_not_idle_and_ends_with_its_peer(void **state)
{
    (void)state;
    on_loop(open_conn);
    on_loop(mute_for_ever);
    manual_clock_advance_ms(&fixture.clock, IDLE_MS + STALL_MS + 1000);
    poll(NULL, 0, 1100); /* the check runs once a second */
    let_turns_pass();
    assert_int_equal(fixture.closes, 0);
    close(fixture.client);
    fixture.client = -1;
    for (int ms = 0; fixture.closes == 0; ms += 10) {
        assert_true(ms < PATIENCE_MS);
        manual_clock_advance_ms(&fixture.clock, 1000);
        poll(NULL, 0, 10);
    }
}

static void frames_sent_before_a_close_are_served_when_the_mute_ends(void **state)
{
    (void)state;
    on_loop(open_conn);
    send_frame("M.", PAUSE_MS);
    expect_response('M');
    send_frame("E.", 0);
    close(fixture.client);
    fixture.client = -1;
    manual_clock_advance_ms(&fixture.clock, PAUSE_MS);
    wait_for_close();
    assert_int_equal(fixture.frames, 2);
}

static void a_muted_connection_leaves_the_memory_for_frames_to_others(void **state)
{
    static uint8_t body[LARGE_BYTES] = {'E'};
    uint8_t prefix[4];

    (void)state;
    on_loop(open_conn);
    store_be32(prefix, LARGE_BYTES);
    assert_int_equal(send(fixture.client, prefix, 4, 0), 4);
    assert_int_equal(send(fixture.client, body, 50000, 0), 50000);
    let_turns_pass();
    assert_int_equal(send(fixture.client, body, 50000, 0), 50000);
    let_turns_pass();
    assert_int_equal(fixture.frame_memory.large_frames, 1);
    assert_int_equal(fixture.frame_memory.bytes_held, LARGE_BYTES + 4);
    on_loop(mute_longer);
    assert_int_equal(fixture.frame_memory.large_frames, 0);
    assert_true(fixture.frame_memory.bytes_held < LARGE_BYTES);
    manual_clock_advance_ms(&fixture.clock, 2 * PAUSE_MS);
    for (size_t at = 100000; at < LARGE_BYTES;) {
        ssize_t sent = send(fixture.client, body + at, LARGE_BYTES - at, 0);

        assert_true(sent > 0);
        at += (size_t)sent;
    }
    expect_response('E');
}

static void an_ending_connection_responds_late_ignores_the_rest_and_closes(void **state)
{
    (void)state;
    on_loop(open_conn);
    send_frame("X.", PAUSE_MS);
    send_frame("E.", 0);
    expect_silence();
    send_frame("E.", 0); /* if left unread, it would make the kernel drop the response */
    expect_silence();
    assert_int_equal(fixture.closes, 0);
    manual_clock_advance_ms(&fixture.clock, PAUSE_MS);
    expect_response('X');
    expect_end();
    assert_int_equal(fixture.frames, 1);
}

static void an_unfilled_slot_does_not_delay_the_close(void **state)
{
    (void)state;
    on_loop(open_conn);
    send_frame("E.", 0);
    send_frame("W.", 0);
    send_frame("X.", 0);
    expect_response('E');
    expect_end();
}

static void frames_are_small_until_authentication(void **state)
{
    static uint8_t large[4 + LOGIN_BYTES_MAX + 1] = {0, 0, LOGIN_BYTES_MAX >> 8, (LOGIN_BYTES_MAX & 0xff) + 1,
                                                     'E'};

    (void)state;
    fixture.context.limits.sasl_frame_bytes_max = LOGIN_BYTES_MAX;
    fixture.context.limits.auth_failure_delay_ms = PAUSE_MS;
    on_loop(open_conn);
    send_frame("F.", 0);
    expect_response('F');
    assert_int_equal(send(fixture.client, large, sizeof large, 0), sizeof large);
    expect_response('E');
}

static void a_larger_frame_closes_after_the_delay(void **state)
{
    static const uint8_t starts[][4] = {{0, 0, 4, 0}, {0xff, 0xff, 0xff, 0xff}, {0x16, 3, 1, 0}};

    fixture.context.limits.sasl_frame_bytes_max = LOGIN_BYTES_MAX;
    fixture.context.limits.auth_failure_delay_ms = PAUSE_MS;
    for (size_t i = 0; i < sizeof starts / sizeof starts[0]; i++) {
        if (i > 0) {
            teardown(state);
            setup(state);
            fixture.context.limits.sasl_frame_bytes_max = LOGIN_BYTES_MAX;
            fixture.context.limits.auth_failure_delay_ms = PAUSE_MS;
        }
        logger_set_fd(-1);
        on_loop(open_conn);
        assert_int_equal(send(fixture.client, starts[i], 4, 0), 4);
        expect_silence();
        manual_clock_advance_ms(&fixture.clock, PAUSE_MS);
        expect_end();
        logger_set_fd(2);
    }
}

static void sending_is_measured_on_request(void **state)
{
    (void)state;
    on_loop(open_conn);
    send_frame("E.", 0);
    expect_response('E');
    let_turns_pass();
    assert_int_equal(fixture.measured, 0);
    send_frame("T.", 1);
    expect_response('T');
    let_turns_pass();
    assert_int_equal(fixture.measured, 1);
    send_frame("T.", 0);
    expect_response('T');
    let_turns_pass();
    assert_int_equal(fixture.measured, 1);
}

static struct conn_stats facts;

static bool note_facts(struct conn *conn, void *arg)
{
    *(struct conn_stats *)arg = conn_stats(conn);
    conn_close(conn, NULL);
    return true;
}

static void list_conns(void)
{
    loop_each_conn(fixture.loop, 0, note_facts, &facts);
    loop_each_conn(fixture.loop, 0, note_facts, NULL); /* a closed connection is not listed */
}

static void a_connection_reports_its_statistics(void **state)
{
    (void)state;
    on_loop(open_conn);
    manual_clock_advance_ms(&fixture.clock, 500);
    send_frame("E.", 0);
    expect_response('E');
    manual_clock_advance_ms(&fixture.clock, 300);
    on_loop(list_conns);
    assert_true(facts.id > 0);
    assert_int_equal(facts.age_ms, 800);
    assert_int_equal(facts.idle_ms, 300);
    assert_int_equal(facts.frames, 1);
    assert_int_equal(facts.received_bytes, 4 + 3);
    assert_int_equal(facts.sent_bytes, 4 + 3);
    assert_int_equal(facts.waiting_bytes, 0);
    assert_false(facts.internal);
    expect_end();
}

static const char *host_text;

static void note_host(void)
{
    host_text = conn_host(fixture.conn);
}

static void hosts_are_written_as_java_does(void **state)
{
    static const struct {
        const char *address;
        uint32_t scope;
        const char *text;
    } cases[] = {
        {"2001:db8::a", 0, "2001:db8:0:0:0:0:0:a"},
        {"::1", 0, "0:0:0:0:0:0:0:1"},
        {"::ffff:10.1.2.3", 0, "10.1.2.3"},
        {"fe80::1", 4294967295u, "fe80:0:0:0:0:0:0:1%4294967295"},
        {"ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff", 4294967295u,
         "ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff%4294967295"},
    };

    for (size_t i = 0; i <= sizeof cases / sizeof cases[0]; i++) {
        struct sockaddr_in6 *in6 = (struct sockaddr_in6 *)&fixture.peer;
        struct sockaddr_in *in = (struct sockaddr_in *)&fixture.peer;
        const char *expected = "192.0.2.255";

        if (i == 0) {
            in->sin_family = AF_INET;
            assert_int_equal(inet_pton(AF_INET, expected, &in->sin_addr), 1);
        } else {
            in6->sin6_family = AF_INET6;
            in6->sin6_scope_id = cases[i - 1].scope;
            assert_int_equal(inet_pton(AF_INET6, cases[i - 1].address, &in6->sin6_addr), 1);
            expected = cases[i - 1].text;
        }
        on_loop(open_conn);
        on_loop(note_host);
        assert_string_equal(host_text, expected);
        teardown(state);
        setup(state);
    }
}

static struct pending_logins *logins;

static void open_conn_without_login(void)
{
    open_conn();
    fixture.conn->login = pending_login_begin(logins, fixture.server, str_of("a"), fixture.conn->opened_us);
}

static void requests_do_not_extend_the_time_for_a_login(void **state)
{
    char byte;

    (void)state;
    logins = pending_logins_new(1, 1000);
    fixture.context.limits.idle_ms_max = CONN_IDLE_MS_NEVER;
    on_loop(open_conn_without_login);
    manual_clock_advance_ms(&fixture.clock, LOGIN_SECONDS_MAX * 1000);
    assert_int_equal(send(fixture.client, "", 1, MSG_NOSIGNAL), 1);
    let_turns_pass();
    expect_silence();
    manual_clock_advance_ms(&fixture.clock, 2000);
    let_turns_pass();
    assert_int_equal(recv(fixture.client, &byte, 1, 0), 0);
    let_turns_pass();
    assert_int_equal(fixture.gate.closed[CONN_CAUSE_SLOW], 1);
    assert_true(pending_logins_make_room(logins, 0));
    pending_logins_free(logins);
}

#define PAUSE_TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        PAUSE_TEST(a_muted_connection_responds_but_is_not_read_until_the_mute_ends),
        PAUSE_TEST(the_later_of_two_mutes_wins),
        PAUSE_TEST(a_muted_connection_is_not_idle_and_ends_with_its_peer),
        PAUSE_TEST(frames_sent_before_a_close_are_served_when_the_mute_ends),
        PAUSE_TEST(a_muted_connection_leaves_the_memory_for_frames_to_others),
        PAUSE_TEST(an_ending_connection_responds_late_ignores_the_rest_and_closes),
        PAUSE_TEST(an_unfilled_slot_does_not_delay_the_close),
        PAUSE_TEST(frames_are_small_until_authentication),
        PAUSE_TEST(a_larger_frame_closes_after_the_delay),
        PAUSE_TEST(requests_do_not_extend_the_time_for_a_login),
        PAUSE_TEST(sending_is_measured_on_request),
        PAUSE_TEST(a_connection_reports_its_statistics),
        PAUSE_TEST(hosts_are_written_as_java_does),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
