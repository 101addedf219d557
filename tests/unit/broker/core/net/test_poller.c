#include "broker/core/net/poller.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

struct watched_socket {
    struct poll_source source;
    int peer;
};

static struct poller poller;
static struct watched_socket *rivals[2];
static uint32_t last_events;
static unsigned calls;

static void note_events(struct poll_source *source, uint32_t events)
{
    (void)source;
    last_events = events;
    calls++;
}

static struct watched_socket *watch_new_socket(void (*on_ready)(struct poll_source *, uint32_t),
                                               uint32_t events)
{
    struct watched_socket *watched = malloc(sizeof *watched);
    int fds[2];

    assert_non_null(watched);
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, fds), 0);
    *watched = (struct watched_socket){{.fd = fds[0], .on_ready = on_ready}, fds[1]};
    assert_true(poller_want(&poller, &watched->source, events));
    return watched;
}

static void free_watched(struct watched_socket *watched)
{
    assert_true(poller_want(&poller, &watched->source, 0));
    close(watched->source.fd);
    close(watched->peer);
    free(watched);
}

static void a_source_gets_only_the_events_that_it_wants(void **state)
{
    struct watched_socket *watched = watch_new_socket(note_events, EPOLLIN);

    (void)state;
    assert_false(poller_run(&poller, 0));
    assert_true(poller_want(&poller, &watched->source, EPOLLIN | EPOLLOUT));
    assert_true(poller_run(&poller, 0));
    assert_int_equal(last_events, EPOLLOUT);
    assert_true(poller_want(&poller, &watched->source, EPOLLIN));
    assert_int_equal(shutdown(watched->peer, SHUT_RDWR), 0);
    assert_true(poller_run(&poller, 0));
    assert_int_equal(last_events, EPOLLIN);
    assert_true(poller_want(&poller, &watched->source, 0));
    assert_false(poller_run(&poller, 0)); /* the hang-up does not keep the loop awake */
    free_watched(watched);
}

/* The other source gets a new socket in the same memory, as after a free and a malloc. */
static void replace_rival(struct poll_source *source, uint32_t events)
{
    struct watched_socket *rival = rivals[source == &rivals[0]->source];
    int fds[2];

    note_events(source, events);
    assert_true(poller_want(&poller, &rival->source, 0));
    close(rival->source.fd);
    close(rival->peer);
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, fds), 0);
    *rival = (struct watched_socket){{.fd = fds[0], .on_ready = note_events}, fds[1]};
    assert_true(poller_want(&poller, &rival->source, EPOLLOUT));
}

static void a_removed_source_does_not_get_the_event_that_was_waiting(void **state)
{
    (void)state;
    calls = 0;
    for (int i = 0; i < 2; i++)
        rivals[i] = watch_new_socket(replace_rival, EPOLLOUT);
    assert_true(poller_run(&poller, 0));
    assert_int_equal(calls, 1);
    for (int i = 0; i < 2; i++)
        free_watched(rivals[i]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_source_gets_only_the_events_that_it_wants),
        cmocka_unit_test(a_removed_source_does_not_get_the_event_that_was_waiting),
    };
    int failures = poller_open(&poller) ? cmocka_run_group_tests(tests, NULL, NULL) : 1;

    poller_close(&poller);
    return failures;
}
