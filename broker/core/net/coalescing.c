/* A saturated connection wakes its loop once for several requests: SO_RCVLOWAT keeps the socket unreadable
 * until they have arrived, and a timer bounds the wait. The timer is a timerfd, because libevent's timers
 * are only as precise as the kernel's tick. */
#include "broker/core/net/conn_internal.h"
#include "broker/core/net/loop_internal.h"
#include "common/minmax.h"

#include <sys/timerfd.h>
#include <unistd.h>

#define PIECE_BYTES_MAX (8u * 1024)   /* a larger read was worth its wake-up */
#define REST_BYTES_MIN  (6u * 1024)   /* three of librdkafka's pieces repay a wait's system calls */
#define REST_BYTES_MAX  (128u * 1024) /* what TLS receives with one system call */

static struct conn *first_coalescing(const struct loop *loop)
{
    if (list_is_empty(&loop->coalescing))
        return NULL;
    return CONTAINER_OF(loop->coalescing.next, struct conn, coalescing_link);
}

/* Setting the timer also clears an expiry, so the descriptor is never read. */
static void set_coalescing_timer(const struct loop *loop)
{
    const struct conn *first = first_coalescing(loop);
    struct itimerspec timer = {0};

    if (first != NULL) {
        int64_t left_us = first->coalescing.read_us + COALESCING_DELAY_US - clock_monotonic_us(loop->clock);

        timer.it_value.tv_nsec = left_us > 0 ? left_us * 1000 : 1;
    }
    timerfd_settime(loop->coalescing_fd, 0, &timer, NULL);
}

void conn_stop_coalescing(struct conn *conn)
{
    if (conn->coalescing_bytes == 0)
        return;
    conn->coalescing_bytes = 0;
    list_remove(&conn->coalescing_link); /* the timer stays armed and may find nothing to do */
    conn_set_low_water(conn, 1);         /* the socket becomes readable if it holds anything */
}

static void on_coalescing_timer(evutil_socket_t fd, short what, void *arg)
{
    struct loop *loop = arg;
    int64_t due_us = clock_monotonic_us(loop->clock) - COALESCING_DELAY_US;
    struct conn *conn;

    (void)fd;
    (void)what;
    while ((conn = first_coalescing(loop)) != NULL && conn->coalescing.read_us <= due_us) {
        coalescing_policy_on_timeout(&conn->coalescing);
        conn_stop_coalescing(conn);
    }
    set_coalescing_timer(loop);
}

bool loop_coalescing_init(struct loop *loop)
{
    loop->coalescing_fd = timerfd_create(CLOCK_MONOTONIC, TFD_NONBLOCK | TFD_CLOEXEC);
    if (loop->coalescing_fd < 0)
        return false;
    event_assign(&loop->coalescing_event, loop->base, loop->coalescing_fd, EV_READ | EV_PERSIST,
                 on_coalescing_timer, loop);
    return event_add(&loop->coalescing_event, NULL) == 0;
}

void loop_coalescing_free(struct loop *loop)
{
    if (loop->coalescing_fd < 0)
        return;
    event_del(&loop->coalescing_event);
    close(loop->coalescing_fd);
}

static bool is_within_an_eighth(size_t a, size_t b)
{
    return (a > b ? a - b : b - a) <= b / 8;
}

/* Responses are sent in order, so all count as missing while the newest is. */
static unsigned unanswered_count(const struct conn *conn)
{
    if (conn->slots_count == 0 || CONTAINER_OF(conn->slots.previous, struct response_slot, link)->filled)
        return 0;
    return conn->slots_count;
}

void conn_coalesce(struct conn *conn, unsigned frames, size_t bytes)
{
    struct loop *loop = conn->loop;
    size_t awaited =
        coalescing_policy_on_read(&conn->coalescing, conn->active_us, frames, bytes, unanswered_count(conn));
    bool was_first = first_coalescing(loop) == conn;

    if (awaited == 0 || conn->closing || !conn->reading) {
        conn_stop_coalescing(conn);
        return;
    }
    if (!is_within_an_eighth(conn->coalescing_bytes, awaited)) {
        conn_set_low_water(conn, awaited);
        conn->coalescing_bytes = awaited;
    }
    list_remove(&conn->coalescing_link);
    list_push_back(&loop->coalescing, &conn->coalescing_link);
    if (was_first || first_coalescing(loop) == conn)
        set_coalescing_timer(loop);
}

/* The timer is needed here too: a peer with Nagle's algorithm may hold back its last piece until a read has
 * made the kernel acknowledge the earlier ones. */
void conn_coalesce_pieces(struct conn *conn, size_t read_bytes, size_t missing_bytes)
{
    struct loop *loop = conn->loop;
    bool was_first = first_coalescing(loop) == conn;

    conn_stop_coalescing(conn);
    if (read_bytes < PIECE_BYTES_MAX && missing_bytes > read_bytes + REST_BYTES_MIN && conn->reading &&
        !transport_holds_input(&conn->transport)) {
        conn->coalescing_bytes = min_size(missing_bytes, REST_BYTES_MAX);
        conn->coalescing.read_us = conn->active_us;
        conn_set_low_water(conn, conn->coalescing_bytes);
        list_push_back(&loop->coalescing, &conn->coalescing_link);
    }
    if (was_first || first_coalescing(loop) == conn)
        set_coalescing_timer(loop);
}
