/* Paused connections: muted ones, and those that close after a delay. */
#include "broker/core/net/conn_internal.h"
#include "broker/core/net/loop_internal.h"
#include "common/os/assertions.h"

#include <errno.h>

#define DISCARDS_MAX 8 /* a flooding peer must not block the loop */

static void pause_for(struct conn *conn, enum conn_pause pause, int64_t delay_ms)
{
    conn->pause = pause;
    conn_return_claim(conn);
    conn_update_reading(conn);
    loop_timer_start(conn->loop, &conn->pause_timer, delay_ms);
}

void conn_mute(struct conn *conn, int64_t mute_ms)
{
    int64_t end_us;

    ASSERT_OWNER(conn->loop);
    if (mute_ms > INT32_MAX)
        mute_ms = INT32_MAX;
    end_us = clock_monotonic_us(conn->loop->clock) + mute_ms * 1000;
    if (conn->closing || mute_ms <= 0 || conn->pause > CONN_MUTED ||
        (conn->pause == CONN_MUTED && conn->pause_timer.due_us >= end_us))
        return;
    pause_for(conn, CONN_MUTED, mute_ms);
}

void conn_end(struct conn *conn, int64_t delay_ms, const char *why)
{
    ASSERT_OWNER(conn->loop);
    if (conn->closing || conn->pause > CONN_MUTED)
        return;
    conn->close_reason = why;
    conn_set_close_cause(conn, CONN_CAUSE_REFUSED);
    conn->unsent_since_us = 0;
    event_del(&conn->write_event);
    pause_for(conn, CONN_HELD, delay_ms);
}

void conn_pause_over(struct loop_timer *timer)
{
    struct conn *conn = CONTAINER_OF(timer, struct conn, pause_timer);

    conn->active_us = clock_monotonic_us(conn->loop->clock);
    if (conn->pause == CONN_HELD) {
        conn->pause = CONN_LEAVING;
        conn_flush(conn);
        return;
    }
    conn->pause = CONN_SERVED;
    if (conn->unsent_since_us != 0)
        conn->unsent_since_us = conn->active_us;
    if (conn->held_bytes > 0)
        conn->held_since_us = conn->active_us;
    conn_resume(conn);
    conn_update_reading(conn);
}

void conn_check_muted(struct conn *conn)
{
    uint8_t byte;
    ssize_t got;

    if (conn->at_end || conn->pending_length > conn->pending_at || transport_buffered(&conn->transport) > 0)
        return;
    got = recv(conn->transport.fd, &byte, 1, MSG_PEEK | MSG_DONTWAIT);
    if (got == 0)
        conn_end_input(conn);
    /* kernel TLS reports EIO for a record that is not data */
    else if (got < 0 && errno != EAGAIN && errno != EINTR && errno != EIO)
        conn_close(conn, NULL);
}

void conn_discard_input(struct conn *conn)
{
    for (int i = 0; i < DISCARDS_MAX; i++)
        if (recv(conn->transport.fd, conn->loop->read_buffer, LOOP_READ_BYTES, MSG_DONTWAIT) <= 0)
            return;
}
