/* The deadlines and memory limits of HTTP connections, with a manual clock. */
#include "broker/services/http/http_connections.h"
#include "common/os/clock.h"
#include "tests/harness/c/manual_clock.h"

#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <event2/event.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#define CONNECTIONS 1000u
#define TURNS       2u /* one sender's requests that may exceed the memory */
#define SOCKETS     (CONNECTIONS + 2)

struct fixture {
    struct manual_clock clock;
    struct event_base *base;
    struct http_connections *connections;
    struct bufferevent *sockets[SOCKETS]; /* NULL once closed */
};

/* Frees the socket, as libevent's HTTP server does. */
static void on_closed(struct bufferevent *socket, short what, void *arg)
{
    assert_true((what & BEV_EVENT_TIMEOUT) != 0);
    bufferevent_free(socket);
    *(struct bufferevent **)arg = NULL;
}

static void open_socket(struct fixture *f, unsigned i, enum http_phase phase)
{
    f->sockets[i] = bufferevent_socket_new(f->base, -1, 0);
    evbuffer_unfreeze(bufferevent_get_input(f->sockets[i]), 0);
    http_connections_add(f->connections, f->sockets[i]);
    bufferevent_setcb(f->sockets[i], NULL, NULL, on_closed, &f->sockets[i]);
    bufferevent_enable(f->sockets[i], EV_READ);
    if (phase != HTTP_RECEIVING)
        http_connections_set_phase(f->connections, f->sockets[i], phase);
    event_base_loop(f->base, EVLOOP_NONBLOCK);
}

/* The bytes are consumed at once, as those of a body are. */
static void receive_bytes(struct fixture *f, unsigned i, size_t length)
{
    static char bytes[HTTP_BODY_BYTES_MAX];
    struct evbuffer *input = bufferevent_get_input(f->sockets[i]);

    assert_int_equal(evbuffer_add_reference(input, bytes, length, NULL, NULL), 0);
    evbuffer_drain(input, length);
    event_base_loop(f->base, EVLOOP_NONBLOCK);
}

/* The sweep is the only pending event. */
static void pass_seconds(struct fixture *f, int seconds)
{
    manual_clock_advance_ms(&f->clock, seconds * 1000);
    event_base_loop(f->base, EVLOOP_ONCE);
}

static void each_phase_has_a_deadline(void **state)
{
    enum { IN_HANDSHAKE, SILENT, TRICKLING, HANDLED, SENDING };
    struct fixture *f = *state;

    open_socket(f, IN_HANDSHAKE, HTTP_RECEIVING);
    open_socket(f, SILENT, HTTP_RECEIVING);
    receive_bytes(f, SILENT, 1);
    open_socket(f, TRICKLING, HTTP_RECEIVING);
    open_socket(f, HANDLED, HTTP_HANDLING);
    open_socket(f, SENDING, HTTP_SENDING);
    for (int passed = 0; passed <= HTTP_REQUEST_SECONDS; passed += 6) {
        assert_true((f->sockets[SILENT] == NULL) == (passed > HTTP_SILENCE_SECONDS));
        assert_non_null(f->sockets[IN_HANDSHAKE]);
        assert_non_null(f->sockets[TRICKLING]);
        receive_bytes(f, TRICKLING, 1);
        pass_seconds(f, 6);
    }
    assert_null(f->sockets[IN_HANDSHAKE]);
    assert_null(f->sockets[TRICKLING]);
    assert_non_null(f->sockets[HANDLED]);
    assert_non_null(f->sockets[SENDING]);
    pass_seconds(f, HTTP_RESPONSE_SECONDS - HTTP_REQUEST_SECONDS);
    assert_null(f->sockets[HANDLED]);
    assert_null(f->sockets[SENDING]);
}

static void each_request_of_a_connection_has_its_own_limits(void **state)
{
    struct fixture *f = *state;

    open_socket(f, 0, HTTP_RECEIVING);
    for (int i = 0; i < 5; i++) {
        pass_seconds(f, HTTP_SILENCE_SECONDS - 1);
        assert_non_null(f->sockets[0]);
        receive_bytes(f, 0, HTTP_BODY_BYTES_MAX);
        assert_non_null(f->sockets[0]);
        http_connections_set_phase(f->connections, f->sockets[0], HTTP_SENDING);
        http_connections_set_phase(f->connections, f->sockets[0], HTTP_RECEIVING);
    }
    receive_bytes(f, 0, HTTP_BODY_BYTES_MAX);
    receive_bytes(f, 0, HTTP_BODY_BYTES_MAX);
    assert_null(f->sockets[0]);
}

static bool is_read(const struct fixture *f, unsigned i)
{
    assert_non_null(f->sockets[i]);
    return (bufferevent_get_enabled(f->sockets[i]) & EV_READ) != 0;
}

static void large_requests_share_64_mb_and_small_ones_still_fit(void **state)
{
    struct fixture *f = *state;

    for (unsigned i = 0; i < 40; i++) {
        open_socket(f, i, HTTP_RECEIVING);
        receive_bytes(f, i, HTTP_BODY_BYTES_MAX);
        assert_true(is_read(f, i) == (i < 32 + TURNS));
    }
    open_socket(f, 40, HTTP_RECEIVING);
    receive_bytes(f, 40, HTTP_HEADER_BYTES_MAX);
    assert_true(is_read(f, 40));

    http_connections_keep_body(f->connections, f->sockets[32], HTTP_BODY_BYTES_MAX);
    http_connections_set_phase(f->connections, f->sockets[32], HTTP_HANDLING);
    assert_false(is_read(f, 34));
    http_connections_set_phase(f->connections, f->sockets[32], HTTP_SENDING);
    assert_true(is_read(f, 34) && !is_read(f, 35));
    pass_seconds(f, HTTP_SILENCE_SECONDS + 1);
    assert_true(f->sockets[34] == NULL && is_read(f, 39));
}

static void small_requests_share_96_mb_and_a_probe_still_fits(void **state)
{
    struct fixture *f = *state;

    for (unsigned i = 0; i < 800; i++) {
        open_socket(f, i, HTTP_RECEIVING);
        receive_bytes(f, i, 128 << 10);
        assert_true(is_read(f, i) == (i < 768 + TURNS));
    }
    open_socket(f, 800, HTTP_RECEIVING);
    receive_bytes(f, 800, 1000);
    assert_true(is_read(f, 800));
}

static void a_flood_leaves_turns_for_another_user(void **state)
{
    struct fixture *f = *state;

    for (unsigned i = 0; i <= 40; i++) {
        open_socket(f, i, HTTP_RECEIVING);
        evbuffer_add_printf(bufferevent_get_input(f->sockets[i]),
                            "POST /%u HTTP/1.1\r\nauthorization: %s\r\n\r\n", i, i < 40 ? "alice" : "bob");
        receive_bytes(f, i, HTTP_BODY_BYTES_MAX);
    }
    assert_true(!is_read(f, 39) && is_read(f, 40));
}

static void the_oldest_connection_without_a_handler_makes_room(void **state)
{
    struct fixture *f = *state;

    for (unsigned i = 0; i < SOCKETS; i++) {
        open_socket(f, i, i == 0 ? HTTP_HANDLING : i == 1 ? HTTP_SENDING : HTTP_RECEIVING);
        manual_clock_advance_ms(&f->clock, 1);
    }
    for (unsigned i = 0; i < SOCKETS; i++)
        assert_true((f->sockets[i] == NULL) == (i == 1 || i == 2));
}

static void a_flood_without_logins_leaves_room_and_memory_to_a_user(void **state)
{
    struct fixture *f = *state;

    http_connections_require_logins(f->connections);
    open_socket(f, 0, HTTP_SENDING_TO_USER);
    http_connections_set_phase(f->connections, f->sockets[0], HTTP_RECEIVING);
    for (unsigned i = 1; i <= CONNECTIONS; i++)
        open_socket(f, i, HTTP_RECEIVING);
    assert_non_null(f->sockets[0]);
    assert_null(f->sockets[1]);
    for (unsigned i = 0; i < 20; i++) {
        receive_bytes(f, 2 + i, 1u << 20);
        assert_int_equal(is_read(f, 2 + i), i < 16 + TURNS);
    }
    receive_bytes(f, 0, 1u << 20);
    assert_true(is_read(f, 0));
}

static int set_up(void **state)
{
    struct fixture *f = calloc(1, sizeof *f);

    manual_clock_init(&f->clock, 0);
    f->base = event_base_new();
    f->connections = http_connections_new(f->base, &f->clock.clock, CONNECTIONS);
    *state = f;
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *f = *state;

    for (unsigned i = 0; i < SOCKETS; i++) {
        if (f->sockets[i] != NULL)
            bufferevent_free(f->sockets[i]);
    }
    http_connections_free(f->connections);
    event_base_free(f->base);
    free(f);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_flood_without_logins_leaves_room_and_memory_to_a_user, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(each_phase_has_a_deadline, set_up, tear_down),
        cmocka_unit_test_setup_teardown(each_request_of_a_connection_has_its_own_limits, set_up, tear_down),
        cmocka_unit_test_setup_teardown(large_requests_share_64_mb_and_small_ones_still_fit, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(small_requests_share_96_mb_and_a_probe_still_fits, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_flood_leaves_turns_for_another_user, set_up, tear_down),
        cmocka_unit_test_setup_teardown(the_oldest_connection_without_a_handler_makes_room, set_up,
                                        tear_down),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
