/* The lifecycle of connections: opening, serving at the end of each turn, and closing. */
#include "broker/core/net/conn_internal.h"
#include "broker/core/net/keepalive.h"
#include "broker/core/net/loop_internal.h"
#include "common/os/assertions.h"
#include "common/os/logger.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#define IDLE_CHECK_MS    1000
#define OVERRUN_CHECK_MS 5

static _Atomic uint64_t conns_opened;

void conn_open(struct loop *loop, struct transport transport, const struct sockaddr_storage *peer,
               const struct conn_context *context, void *data, struct pending_login *login)
{
    struct conn *conn = calloc(1, sizeof *conn);

    ASSERT_OWNER(loop);
    if (conn == NULL) {
        pending_login_abandon(login);
        transport_close(&transport);
        gate_leave(context->gate, peer, CONN_CAUSE_ERROR);
        return;
    }
    conn->loop = loop;
    conn->transport = transport;
    conn->context = context;
    conn->data = data;
    conn->login = login;
    memcpy(conn->peer, peer, sizeof conn->peer);
    conn->id = atomic_fetch_add(&conns_opened, 1) + 1;
    conn->active_us = clock_monotonic_us(loop->clock);
    conn->opened_us = conn->active_us;
    if (login != NULL) /* a TLS handshake was no silence */
        pending_login_set_bytes(login, 0, conn->opened_us);
    peer_text(peer, conn->peer_text);
    peer_host(peer, conn->host);
    conn->frame_bytes_max = context->limits.sasl_frame_bytes_max != 0 ? context->limits.sasl_frame_bytes_max
                                                                      : context->limits.frame_bytes_max;
    loop_timer_init(&conn->pause_timer, conn_pause_over);
    list_init(&conn->slots);
    list_init(&conn->resume_link);
    list_init(&conn->flush_link);
    list_init(&conn->close_link);
    list_init(&conn->starved_link);
    list_init(&conn->coalescing_link);
    loop_add_socket(loop, &conn->socket, transport.fd);
    list_push_back(&loop->conns, &conn->lru_link);
    list_push_back(&loop->by_age, &conn->age_link);
    event_assign(&conn->read_event, loop->base, transport.fd, EV_READ | EV_PERSIST, conn_on_readable, conn);
    event_assign(&conn->write_event, loop->base, transport.fd, EV_WRITE, conn_on_writable, conn);
    if (loop->idle_timer.node.index == HEAP_NOWHERE)
        loop_timer_start(loop, &loop->idle_timer, IDLE_CHECK_MS);
    conn_update_reading(conn);
    LOG_DEBUG("conn.open", "peer=%s loop=%u", conn->peer_text, loop->index);
}

static void leave_gate(const struct conn *conn)
{
    struct sockaddr_storage peer = {0};

    memcpy(&peer, conn->peer, sizeof conn->peer);
    gate_leave(conn->context->gate, &peer, conn->cause);
}

void conn_set_close_cause(struct conn *conn, enum conn_close_cause cause)
{
    if (conn->cause == CONN_CAUSE_NONE)
        conn->cause = cause;
}

void conn_close(struct conn *conn, const char *why)
{
    ASSERT_OWNER(conn->loop);
    if (conn->closing)
        return;
    if (conn->cause == CONN_CAUSE_NONE && pending_login_is_evicted(conn->login)) {
        conn->cause = CONN_CAUSE_LIMIT;
        why = "too many connections have not logged in, or their requests are too large";
    }
    conn_set_close_cause(conn, why == NULL ? CONN_CAUSE_CLIENT : CONN_CAUSE_ERROR);
    conn->closing = true;
    conn->close_reason = why;
    event_del(&conn->read_event);
    event_del(&conn->write_event);
    conn_end_starving(conn);
    conn_stop_coalescing(conn);
    loop_timer_stop(conn->loop, &conn->pause_timer);
    list_remove(&conn->resume_link);
    list_remove(&conn->flush_link);
    list_push_back(&conn->loop->to_close, &conn->close_link);
}

void conn_destroy(struct conn *conn)
{
    conn_drop_slots(conn);
    free(conn);
}

static void close_now(struct conn *conn)
{
    list_remove(&conn->close_link);
    list_remove(&conn->lru_link);
    list_remove(&conn->age_link);
    if (conn->close_reason != NULL)
        LOG_WARN("conn.closed", "peer=%s reason=\"%s\"", conn->peer_text, conn->close_reason);
    else
        LOG_DEBUG("conn.closed", "peer=%s", conn->peer_text);
    conn->context->owner->on_close(conn);
    if (conn->pause == CONN_LEAVING)
        conn_discard_input(conn);
    loop_remove_socket(conn->loop, &conn->socket);
    pending_login_abandon(conn->login);
    transport_close(&conn->transport);
    leave_gate(conn);
    conn_drop_pending(conn);
    if (conn->warming) { /* a worker is still reading the first slot's file */
        conn->gone = true;
        return;
    }
    conn_destroy(conn);
}

#define TURN_ROUNDS_MAX 8 /* Then the loop polls for new events, without blocking while work is left. */

bool loop_conns_turn_end(struct loop *loop)
{
    for (int round = 0; round < TURN_ROUNDS_MAX; round++) {
        struct list now;

        if (list_is_empty(&loop->to_resume) && list_is_empty(&loop->to_flush))
            break;
        list_init(&now); /* take only the current entries, because a connection may be queued again */
        while (!list_is_empty(&loop->to_resume)) {
            struct list *link = loop->to_resume.next;

            list_remove(link);
            list_push_back(&now, link);
        }
        while (!list_is_empty(&now)) {
            struct conn *conn = CONTAINER_OF(now.next, struct conn, resume_link);

            list_remove(&conn->resume_link);
            conn_continue(conn);
        }
        if (loop->turn_end != NULL)
            loop->turn_end(loop->turn_end_arg);
        loop_inline_slices(loop);
        while (!list_is_empty(&loop->to_flush)) {
            struct conn *conn = CONTAINER_OF(loop->to_flush.next, struct conn, flush_link);

            list_remove(&conn->flush_link);
            conn_flush(conn);
        }
    }
    while (!list_is_empty(&loop->to_close))
        close_now(CONTAINER_OF(loop->to_close.next, struct conn, close_link));
    return !list_is_empty(&loop->to_resume) || !list_is_empty(&loop->to_flush);
}

static void close_for(struct conn *conn, enum conn_close_cause cause, const char *why)
{
    conn_set_close_cause(conn, cause);
    conn_close(conn, why);
}

void conn_check_login(struct conn *conn, int64_t now_us)
{
    if (pending_login_is_evicted(conn->login))
        conn_close(conn, NULL);
    else if (pending_login_is_overdue(conn->login, now_us))
        close_for(conn, CONN_CAUSE_SLOW, "the client takes too long to log in");
}

void conn_set_logged_in(struct conn *conn)
{
    conn->frame_bytes_max = conn->context->limits.frame_bytes_max;
    if (conn->login != NULL)
        pending_login_succeed(conn->login, clock_monotonic_us(conn->loop->clock));
    conn->login = NULL;
}

/* Closes the least recently used connection while max.connections is exceeded. It then pauses, so that
 * other loops can close some of theirs. */
static void make_room(struct loop_timer *timer)
{
    struct loop *loop = CONTAINER_OF(timer, struct loop, overrun_timer);

    LIST_FOR_EACH (link, &loop->conns) {
        struct conn *conn = CONTAINER_OF(link, struct conn, lru_link);

        if (conn->closing || !gate_is_overrun(conn->context->gate))
            continue;
        close_for(conn, CONN_CAUSE_LIMIT,
                  "max.connections is exceeded, and this is the least recently used connection");
        loop_timer_start(loop, timer, OVERRUN_CHECK_MS);
        return;
    }
}

static bool is_conn_idle(struct conn *conn, int64_t now_us)
{
    const struct conn_owner *owner = conn->context->owner;

    return conn->slots_count == 0 && conn->starved_bytes == 0 &&
           now_us - conn->active_us > conn->context->limits.idle_ms_max * 1000 &&
           (owner->is_in_use == NULL || !owner->is_in_use(conn, conn->active_us) ||
            keepalive_is_peer_silent(conn->transport.fd, conn->context->limits.idle_ms_max));
}

/* Closes connections that have been idle, or whose peer has read nothing, for too long. A connection is
 * not idle while it has a request in progress, is muted, or is in use by its owner and has a live peer. */
static void idle_check(struct loop_timer *timer)
{
    struct loop *loop = CONTAINER_OF(timer, struct loop, idle_timer);
    int64_t now_us = clock_monotonic_us(loop->clock);
    bool overrun = false;

    LIST_FOR_EACH (link, &loop->conns) {
        struct conn *conn = CONTAINER_OF(link, struct conn, lru_link);
        const struct conn_limits *limits = &conn->context->limits;

        overrun |= gate_is_overrun(conn->context->gate);
        if (conn->pause == CONN_MUTED)
            conn_check_muted(conn);
        else if (conn->unsent_since_us != 0 &&
                 now_us - conn->unsent_since_us > limits->send_stall_ms_max * 1000)
            close_for(conn, CONN_CAUSE_SLOW, "the peer has read nothing for penstock.connection.stall.ms");
        else if (conn_hogs_frame_memory(conn, now_us))
            close_for(conn, CONN_CAUSE_SLOW,
                      "a large request arrives too slowly while other connections wait for memory "
                      "(queued.max.request.bytes)");
        else if (is_conn_idle(conn, now_us))
            close_for(conn, CONN_CAUSE_IDLE, NULL);
        if (conn->login != NULL)
            conn_check_login(conn, now_us);
        if (!conn->closing && conn->context->owner->on_second != NULL)
            conn->context->owner->on_second(conn);
    }
    if (overrun)
        loop_timer_start(loop, &loop->overrun_timer, 0);
    if (!list_is_empty(&loop->conns))
        loop_timer_start(loop, timer, IDLE_CHECK_MS);
}

void loop_conns_init(struct loop *loop)
{
    list_init(&loop->conns);
    list_init(&loop->by_age);
    list_init(&loop->to_resume);
    list_init(&loop->to_flush);
    list_init(&loop->to_close);
    list_init(&loop->starved);
    list_init(&loop->coalescing);
    list_init(&loop->slots_free);
    loop_timer_init(&loop->idle_timer, idle_check);
    loop_timer_init(&loop->overrun_timer, make_room);
    loop_timer_init(&loop->starved_timer, loop_starved_check);
}

void loop_conns_close_all(struct loop *loop)
{
    LIST_FOR_EACH (link, &loop->conns)
        conn_close(CONTAINER_OF(link, struct conn, lru_link), NULL);
    while (!list_is_empty(&loop->to_close))
        close_now(CONTAINER_OF(loop->to_close.next, struct conn, close_link));
}

void loop_conns_free(struct loop *loop)
{
    LIST_FOR_EACH (link, &loop->slots_free) {
        struct response_slot *slot = CONTAINER_OF(link, struct response_slot, link);

        buf_free(&slot->bytes);
        free(slot);
    }
}

struct conn_stats conn_stats(const struct conn *conn)
{
    int64_t now_us = clock_monotonic_us(conn->loop->clock);

    return (struct conn_stats){.id = conn->id,
                               .age_ms = (now_us - conn->opened_us) / 1000,
                               .idle_ms = (now_us - conn->active_us) / 1000,
                               .frames = conn->frames,
                               .received_bytes = conn->received_bytes,
                               .sent_bytes = conn->sent_bytes,
                               .waiting_bytes = conn->unsent_bytes,
                               .internal = conn->context->gate == NULL};
}

void loop_each_conn(struct loop *loop, uint64_t after, bool (*fn)(struct conn *conn, void *arg), void *arg)
{
    ASSERT_OWNER(loop);
    LIST_FOR_EACH (link, &loop->by_age) {
        struct conn *conn = CONTAINER_OF(link, struct conn, age_link);

        if (conn->id > after && !conn->closing && !fn(conn, arg))
            return;
    }
}

void conn_set_data(struct conn *conn, void *data)
{
    conn->data = data;
}

void *conn_data(const struct conn *conn)
{
    return conn->data;
}

void *conn_listener_data(const struct conn *conn)
{
    return conn->context->data;
}

struct frame_memory *conn_frame_memory(const struct conn *conn)
{
    return conn->context->limits.frame_memory;
}

struct loop *conn_loop(const struct conn *conn)
{
    return conn->loop;
}

const char *conn_peer(const struct conn *conn)
{
    return conn->peer_text;
}

const char *conn_host(const struct conn *conn)
{
    return conn->host;
}

const char *conn_certificate(const struct conn *conn)
{
    return transport_peer_name(&conn->transport);
}

const struct transport *conn_transport(const struct conn *conn)
{
    return &conn->transport;
}
