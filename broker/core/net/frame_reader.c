/* A connection's input: splits bytes into frames and offers them to the owner in order. */
#include "broker/core/net/conn_internal.h"
#include "broker/core/net/loop_internal.h"
#include "common/bytes.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>

#define STARVED_CHECK_MS   5  /* polled, because other loops free memory without notice */
#define DECLINED_CHECK_MS  20 /* the same for a frame for which the owner has no room */
/* An incomplete frame up to this size is copied in front of the next bytes in the loop's buffer. */
#define GATHER_BYTES_MAX   (32u * 1024)
#define PENDING_LEAD_BYTES 48u /* padding before a pending buffer; see LOOP_READ_ALIGNMENT */
/* An incomplete frame up to this size does not count in the frame memory. */
#define KEPT_BYTES_FREE    (8u * 1024)
#define NEIGHBOUR_BUSY_US  10000
#define NEIGHBOURS_CHECKED 8u

/* The socket does not signal bytes that the transport has already buffered, so they are taken at the end
 * of this turn. */
static void want_buffered(struct conn *conn)
{
    if (conn->reading && !conn->closing && transport_buffered(&conn->transport) > 0 &&
        list_is_empty(&conn->resume_link))
        list_push_back(&conn->loop->to_resume, &conn->resume_link);
}

void conn_update_reading(struct conn *conn)
{
    bool wanted = !conn->closing && !conn->at_end && !conn->waiting && !conn->blocked &&
                  conn->starved_bytes == 0 && conn_has_room(conn);

    if (wanted == conn->reading)
        return;
    conn->reading = wanted;
    if (wanted) {
        event_add(&conn->read_event, NULL);
        want_buffered(conn);
    } else {
        event_del(&conn->read_event);
    }
}

/* ---- the shared memory of incomplete frames ---- */

/* Counts the pending buffer at its current size, and ends the reservation of a large frame. */
static void count_pending(struct conn *conn)
{
    struct frame_memory *memory = conn->context->limits.frame_memory;
    size_t bytes = conn->pending_capacity > KEPT_BYTES_FREE ? conn->pending_capacity : 0;

    if (conn->takes_large)
        frame_memory_end(memory);
    conn->takes_large = false;
    if (bytes == conn->held_bytes)
        return;
    if (conn->held_bytes == 0)
        conn->held_since_us = conn->active_us;
    frame_memory_count(memory, (int64_t)bytes - (int64_t)conn->held_bytes);
    conn->held_bytes = bytes;
}

/* Reserves memory for a whole large frame. Returns false if the connection must wait. */
static bool take_frame_memory(struct conn *conn, size_t bytes)
{
    struct frame_memory *memory = conn->context->limits.frame_memory;

    if (bytes <= conn->held_bytes)
        return true;
    if (conn->starved_bytes == 0 && atomic_load(&memory->waiting) > 0)
        return false; /* other connections have waited longer */
    if (!frame_memory_take(memory, bytes - conn->held_bytes))
        return false;
    conn->takes_large = true;
    conn->held_bytes = bytes;
    conn->held_since_us = clock_monotonic_us(conn->loop->clock);
    return true;
}

/* Stops reading until other connections have completed their frames. */
static void starve(struct conn *conn, size_t bytes)
{
    struct loop *loop = conn->loop;

    conn->starved_bytes = bytes;
    atomic_fetch_add(&conn->context->limits.frame_memory->waiting, 1);
    if (list_is_empty(&loop->starved))
        loop_timer_start(loop, &loop->starved_timer, STARVED_CHECK_MS);
    list_push_back(&loop->starved, &conn->starved_link);
    conn_update_reading(conn);
}

void conn_return_claim(struct conn *conn)
{
    conn_end_starving(conn);
    if (conn->takes_large)
        count_pending(conn);
}

void conn_end_starving(struct conn *conn)
{
    if (conn->starved_bytes == 0)
        return;
    conn->starved_bytes = 0;
    atomic_fetch_sub(&conn->context->limits.frame_memory->waiting, 1);
    list_remove(&conn->starved_link);
}

void loop_starved_check(struct loop_timer *timer)
{
    struct loop *loop = CONTAINER_OF(timer, struct loop, starved_timer);

    while (!list_is_empty(&loop->starved)) {
        struct conn *conn = CONTAINER_OF(loop->starved.next, struct conn, starved_link);

        if (!take_frame_memory(conn, conn->starved_bytes)) {
            loop_timer_start(loop, timer, STARVED_CHECK_MS);
            return;
        }
        conn_end_starving(conn);
        conn->active_us = conn->held_since_us; /* the delay was not the peer's fault */
        conn_update_reading(conn);
    }
}

/* A peer must not keep other connections waiting by sending its frame slowly or not at all. */
bool conn_hogs_frame_memory(const struct conn *conn, int64_t now_us)
{
    const struct conn_limits *limits = &conn->context->limits;

    return conn->held_bytes > 0 && atomic_load(&limits->frame_memory->waiting) > 0 &&
           ((conn->reading && now_us - conn->active_us > limits->send_stall_ms_max * 1000) ||
            now_us - conn->held_since_us > limits->idle_ms_max * 1000);
}

/* ---- receiving ---- */

void conn_drop_pending(struct conn *conn)
{
    if (conn->pending != NULL)
        free(conn->pending - PENDING_LEAD_BYTES);
    conn->pending = NULL;
    conn->pending_at = 0;
    conn->pending_length = 0;
    conn->pending_capacity = 0;
    count_pending(conn);
}

static bool is_in_pending(const struct conn *conn, const uint8_t *at)
{
    return conn->pending != NULL && at >= conn->pending && at < conn->pending + conn->pending_capacity;
}

void *conn_take_frames(struct conn *conn, const void *inside)
{
    void *memory;

    if (!is_in_pending(conn, inside))
        return NULL;
    memory = conn->pending - PENDING_LEAD_BYTES;
    conn->pending = NULL;
    conn_drop_pending(conn);
    return memory;
}

bool conn_has_busy_neighbour(const struct conn *conn)
{
    struct list *link = conn->lru_link.previous;

    for (unsigned i = 0; i < NEIGHBOURS_CHECKED && link != &conn->loop->conns; i++) {
        const struct conn *other = CONTAINER_OF(link, struct conn, lru_link);

        if (conn->active_us - other->active_us > NEIGHBOUR_BUSY_US)
            return false;
        if (other->large_bytes == 0)
            return true;
        link = link->previous;
    }
    return false;
}

static bool reserve_pending(struct conn *conn, size_t capacity)
{
    uint8_t *old = conn->pending == NULL ? NULL : conn->pending - PENDING_LEAD_BYTES;
    uint8_t *grown;

    if (capacity <= conn->pending_capacity)
        return true;
    grown = realloc(old, PENDING_LEAD_BYTES + capacity);
    if (grown == NULL) {
        conn_close(conn, "out of memory");
        return false;
    }
    conn->pending = grown + PENDING_LEAD_BYTES;
    conn->pending_capacity = capacity;
    if (!conn->takes_large)
        count_pending(conn);
    return true;
}

/* Keeps the bytes that could not be consumed. `from` may point into the pending buffer itself. */
static void keep_rest(struct conn *conn, const uint8_t *from, size_t length)
{
    if (conn->closing)
        return;
    if (length == 0 || conn->pause > CONN_MUTED) {
        conn_drop_pending(conn);
        return;
    }
    if (is_in_pending(conn, from)) {
        conn->pending_at = (size_t)(from - conn->pending);
        conn->pending_length = conn->pending_at + length;
        count_pending(conn);
        return;
    }
    if (!reserve_pending(conn, length))
        return;
    memcpy(conn->pending, from, length);
    conn->pending_at = 0;
    conn->pending_length = length;
    count_pending(conn);
}

static const char *guess_peer_protocol(const uint8_t *at)
{
    if (memcmp(at, "GET ", 4) == 0 || memcmp(at, "POST", 4) == 0 || memcmp(at, "HEAD", 4) == 0)
        return "the peer sent HTTP, but this port serves the Kafka protocol";
    if (at[0] == 0x16 && at[1] == 0x03)
        return "the peer starts TLS, but this listener does not use TLS";
    return "the request length is negative or exceeds socket.request.max.bytes";
}

static void refuse_length(struct conn *conn, const uint8_t *at)
{
    const struct conn_limits *limits = &conn->context->limits;
    int64_t length = (int32_t)load_be32(at);

    conn_set_close_cause(conn, CONN_CAUSE_REFUSED);
    if (conn->frame_bytes_max >= limits->frame_bytes_max)
        conn_close(conn, guess_peer_protocol(at));
    else if (length > conn->frame_bytes_max && length <= limits->frame_bytes_max)
        conn_end(conn, limits->auth_failure_delay_ms,
                 "a request before authentication exceeds sasl.server.max.receive.size");
    else
        conn_end(conn, limits->auth_failure_delay_ms, guess_peer_protocol(at));
}

bool conn_set_low_water(struct conn *conn, size_t bytes)
{
    int lowat = bytes > INT32_MAX ? INT32_MAX : (int)bytes;

    return setsockopt(conn->transport.fd, SOL_SOCKET, SO_RCVLOWAT, &lowat, sizeof lowat) == 0;
}

/* Offers each complete frame in [at, at + length) until the owner declines. Returns the number of bytes
 * left. */
static size_t offer_frames(struct conn *conn, uint8_t *at, size_t length)
{
    const struct conn_context *context = conn->context;

    while (!conn->closing && conn->pause <= CONN_MUTED && length >= FRAME_PREFIX_BYTES) {
        int32_t frame_length = (int32_t)load_be32(at);
        enum frame_verdict verdict;

        if (frame_length < 0 || frame_length > conn->frame_bytes_max) {
            refuse_length(conn, at);
            break;
        }
        if (length - FRAME_PREFIX_BYTES < (size_t)frame_length)
            break;
        if (!conn_has_room(conn)) {
            conn->waiting = true;
            break;
        }
        verdict = context->owner->on_frame(conn, at + FRAME_PREFIX_BYTES, (size_t)frame_length);
        if (verdict == FRAME_CLOSE) {
            conn_set_close_cause(conn, CONN_CAUSE_REFUSED);
            conn_close(conn, NULL); /* the owner has logged the reason */
            break;
        }
        if (verdict == FRAME_WAIT) {
            conn->waiting = true;
            break;
        }
        conn->frames++;
        loop_count(&conn->loop->frames, 1);
        conn->held_since_us = conn->active_us;
        at += FRAME_PREFIX_BYTES + (size_t)frame_length;
        length -= FRAME_PREFIX_BYTES + (size_t)frame_length;
        conn->large_bytes = (size_t)frame_length > LOOP_READ_BYTES - FRAME_PREFIX_BYTES
                                ? FRAME_PREFIX_BYTES + (size_t)frame_length
                                : 0;
    }
    return length;
}

/* Gives the frames in [at, at + length) to the owner and keeps the rest. */
static void consume(struct conn *conn, uint8_t *at, size_t length)
{
    const struct conn_owner *owner = conn->context->owner;
    size_t left;

    conn->waiting = false;
    left = offer_frames(conn, at, length);
    if (owner->on_frames_end != NULL)
        owner->on_frames_end(conn);
    keep_rest(conn, at + (length - left), left);
    if (!conn->closing)
        conn_update_reading(conn);
}

/* Returns the bytes still missing from the frame in the pending buffer, or 0 if its length is not yet
 * known. */
static size_t missing_bytes(const struct conn *conn)
{
    size_t have = conn->pending_length - conn->pending_at;
    size_t frame;

    if (have < FRAME_PREFIX_BYTES)
        return 0;
    frame = FRAME_PREFIX_BYTES + (size_t)load_be32(conn->pending + conn->pending_at);
    return frame > have ? frame - have : 0;
}

void conn_end_input(struct conn *conn)
{
    if (conn->slots_count == 0) {
        conn_close(conn, NULL);
        return;
    }
    conn->at_end = true;
    conn_drop_pending(conn);
    conn_update_reading(conn);
    if (conn->context->owner->on_input_end != NULL)
        conn->context->owner->on_input_end(conn);
}

/* Returns 0 at the end of the stream or after a failure, and a negative number if nothing is available
 * now. */
static ssize_t receive(struct conn *conn, void *to, size_t room)
{
    ssize_t got = transport_receive(&conn->transport, to, room);

    if (got > 0) {
        conn->received_bytes += (uint64_t)got;
        loop_count(&conn->loop->traffic[conn->context->number].received_bytes, (uint64_t)got);
        return got;
    }
    if (got == 0) {
        conn_end_input(conn);
        return 0;
    }
    if (errno == EAGAIN || errno == EINTR)
        return -1;
    conn_close(conn, errno == ECONNRESET ? NULL : transport_error_text(&conn->transport));
    return 0;
}

/* The buffer of a large frame grows as its bytes arrive, so a length prefix by itself allocates nothing. */
static void receive_large(struct conn *conn, size_t missing, size_t room_max, bool claims)
{
    size_t have = conn->pending_length - conn->pending_at;
    size_t room = have < LOOP_READ_BYTES ? LOOP_READ_BYTES : have;
    ssize_t got;

    if (claims && !take_frame_memory(conn, have + missing)) {
        starve(conn, have + missing);
        return;
    }
    if (room > missing)
        room = missing;
    if (room > room_max)
        room = room_max;
    if (conn->pending_at > 0) {
        memmove(conn->pending, conn->pending + conn->pending_at, have);
        conn->pending_at = 0;
        conn->pending_length = have;
    }
    if (conn->pending_capacity - conn->pending_length < room &&
        !reserve_pending(conn, conn->pending_length + room))
        return;
    got = receive(conn, conn->pending + conn->pending_length, room);
    if (got <= 0)
        return;
    conn->pending_length += (size_t)got;
    if ((size_t)got == missing)
        consume(conn, conn->pending, conn->pending_length);
}

/* Returns how much of a small frame may be read while memory is short. With 0, the rest stays in the
 * socket until all of it has arrived. */
static size_t scarce_room(struct conn *conn, size_t missing)
{
    bool woken = conn->awaits;
    int readable = 0;

    conn_stop_coalescing(conn); /* both set the socket's low-water mark */
    if (woken) {
        conn->awaits = false;
        conn_set_low_water(conn, 1);
    }
    if (missing > 0 && ioctl(conn->transport.fd, FIONREAD, &readable) == 0 && (size_t)readable >= missing)
        return missing;
    conn->awaits = missing > 0 && !woken && conn_set_low_water(conn, missing);
    /* After an early wake-up, read anyway: the peer is closing, or it is waiting for room in the receive
     * buffer. */
    return conn->awaits ? 0 : KEPT_BYTES_FREE;
}

static void receive_small(struct conn *conn, size_t room)
{
    uint8_t *buffer = conn->loop->read_buffer;
    size_t have = conn->pending_length - conn->pending_at;
    uint64_t frames_before = conn->frames;
    ssize_t got;

    if (have > 0)
        memcpy(buffer, conn->pending + conn->pending_at, have);
    got = receive(conn, buffer + have, room < LOOP_READ_BYTES - have ? room : LOOP_READ_BYTES - have);
    if (got <= 0)
        return;
    consume(conn, buffer, have + (size_t)got);
    /* Do not coalesce while memory is short, or if the socket's bytes differ from the frames' bytes (TLS). */
    if (conn->frames > frames_before && room == SIZE_MAX && conn->transport.kind->buffered == NULL)
        conn_coalesce(conn, (unsigned)(conn->frames - frames_before),
                      have + (size_t)got - (conn->pending_length - conn->pending_at));
}

/* A large frame is usually followed by another of the same size, so receive that straight into its final
 * buffer. */
static void receive_another_large(struct conn *conn)
{
    ssize_t got;

    if (!take_frame_memory(conn, conn->large_bytes)) {
        receive_small(conn, KEPT_BYTES_FREE); /* the next frame may be a small one */
        return;
    }
    if (!reserve_pending(conn, conn->large_bytes))
        return;
    got = receive(conn, conn->pending, conn->large_bytes);
    if (got > 0)
        consume(conn, conn->pending, (size_t)got);
    else if (got < 0)
        conn_drop_pending(conn);
}

static bool owner_has_room(struct conn *conn)
{
    const struct conn_owner *owner = conn->context->owner;
    size_t at = conn->pending_at + FRAME_PREFIX_BYTES;
    struct str begun = STR_LITERAL("");

    if (at < conn->pending_length)
        begun = str_of_bytes(conn->pending + at, conn->pending_length - at);
    return owner->has_room_for == NULL || owner->has_room_for(conn, begun);
}

/* A mechanism may keep the earlier requests of a login, and a large frame reserves memory before it has
 * arrived. So both count. */
static void count_login_bytes(struct conn *conn)
{
    pending_login_set_bytes(conn->login, conn->received_bytes + missing_bytes(conn), conn->active_us);
    conn_check_login(conn, conn->active_us);
}

static void receive_input(struct conn *conn)
{
    size_t missing;
    size_t have;
    size_t room = SIZE_MAX;
    bool is_declined = !owner_has_room(conn);
    bool large;

    if (conn->closing)
        return;
    conn->active_us = clock_monotonic_us(conn->loop->clock);
    list_remove(&conn->lru_link);
    list_push_back(&conn->loop->conns, &conn->lru_link);
    missing = missing_bytes(conn);
    have = conn->pending_length - conn->pending_at;
    large = missing + have > LOOP_READ_BYTES;
    if (is_declined && missing + have > KEPT_BYTES_FREE) {
        conn_mute(conn, DECLINED_CHECK_MS);
        return;
    }
    if (!large &&
        (is_declined || conn->awaits || frame_memory_is_short(conn->context->limits.frame_memory))) {
        /* The socket's low-water mark cannot see bytes that the transport has buffered, so such a frame
         * reserves memory like a large one. */
        large = missing > 0 && conn->transport.kind->buffered != NULL;
        room = large ? missing : scarce_room(conn, missing);
    }
    if (room == 0)
        return;
    if (large || have > GATHER_BYTES_MAX)
        receive_large(conn, missing, room, large);
    else if (have == 0 && conn->large_bytes > 0 && !is_declined)
        receive_another_large(conn);
    else
        receive_small(conn, room);
    if (conn->login != NULL && !conn->closing)
        count_login_bytes(conn);
}

void conn_on_readable(evutil_socket_t fd, short what, void *arg)
{
    struct conn *conn = arg;
    uint64_t received_before = conn->received_bytes;

    (void)fd;
    (void)what;
    receive_input(conn);
    if (conn->transport.kind->holds_input != NULL && conn->login == NULL && !conn->closing)
        conn_coalesce_pieces(conn, (size_t)(conn->received_bytes - received_before), missing_bytes(conn));
    want_buffered(conn);
}

void conn_continue(struct conn *conn)
{
    if (conn->waiting) {
        consume(conn, conn->pending + conn->pending_at, conn->pending_length - conn->pending_at);
    } else if (conn->reading) {
        receive_input(conn);
        want_buffered(conn);
    }
}
