/* One client connection: frames come in, and responses leave in order. See README.md in this folder.
 *
 * A connection knows frames (int32 length + bytes), not APIs. struct conn_limits bounds the frame size,
 * unsent bytes, requests in flight and idle time.
 *
 * Threads: every function here runs on the connection's loop. */
#ifndef PENSTOCK_BROKER_CORE_NET_CONN_H
#define PENSTOCK_BROKER_CORE_NET_CONN_H

#include "broker/core/net/admission.h"
#include "broker/core/net/frame_memory.h"
#include "broker/core/net/loop.h"
#include "common/buf.h"
#include "common/os/peer_address.h"
#include "common/os/workers.h"
#include "common/status.h"

#include <netinet/in.h>
#include <stdint.h>

struct conn;
struct response_slot;
struct transport;

/* The owner's decision about a frame. */
enum frame_verdict {
    FRAME_TAKEN, /* the owner opened a slot, or the frame needs no response */
    FRAME_WAIT,  /* offer the frame again after the next response or conn_resume */
    FRAME_CLOSE, /* invalid frame: close the connection; the owner has logged why */
};

struct conn_owner {
    /* Offers a complete frame without its length prefix. The owner may modify the bytes, which stay valid
     * until on_frames_end. */
    enum frame_verdict (*on_frame)(struct conn *conn, uint8_t *frame, size_t length);
    /* Called after the last frame of a read, even if the connection is closing. The bytes of all those
     * frames are valid until it returns. May be NULL. */
    void (*on_frames_end)(struct conn *conn);
    /* The connection is closed. The owner must not use it or its open slots after this call. */
    void (*on_close)(struct conn *conn);
    /* Reports the time spent sending responses, if conn_measure has enabled that. */
    void (*on_sent)(struct conn *conn, int64_t taken_us);
    /* The peer will send nothing more, and the connection stays open until its slots are sent. The peer may
     * be gone altogether. May be NULL. */
    void (*on_input_end)(struct conn *conn);
    /* While this returns false, the next frame stays in the socket, unless it has only a few KB. `begun` is
     * what has arrived after its length prefix, and may be empty. May be NULL. */
    bool (*has_room_for)(struct conn *conn, struct str begun);
    /* Called about once a second while the connection has had no traffic for longer than idle_ms_max. It
     * stays open while this returns true. `active_us` is the monotonic time of its last traffic. May
     * be NULL. */
    bool (*is_in_use)(struct conn *conn, int64_t active_us);
    /* Called about once a second, and may close the connection. May be NULL. */
    void (*on_second)(struct conn *conn);
};

#define CONN_IDLE_MS_NEVER (INT64_MAX / 2000) /* does not overflow in microseconds */

struct conn_limits {
    int64_t frame_bytes_max; /* socket.request.max.bytes */
    /* connections.max.idle.ms; suspended while a request is being served */
    int64_t idle_ms_max;
    uint32_t slots_max;                /* requests in flight on one connection */
    uint64_t unsent_bytes_max;         /* reading stops above this much memory in the response queue */
    int64_t send_stall_ms_max;         /* closes a connection whose peer reads nothing for this long */
    struct frame_memory *frame_memory; /* shared by all listeners, and outlives them */
    /* For listeners that require SASL: the frame size limit until conn_set_logged_in. A larger frame
     * closes the connection after the delay. If 0, frame_bytes_max applies from the start. */
    int64_t sasl_frame_bytes_max;  /* sasl.server.max.receive.size */
    int64_t auth_failure_delay_ms; /* connection.failed.authentication.delay.ms */
};

/* The owner's pointer for this connection, initially NULL. */
void conn_set_data(struct conn *conn, void *data);
void *conn_data(const struct conn *conn);
/* Returns the `data` of the connection's listener. */
void *conn_listener_data(const struct conn *conn);
struct loop *conn_loop(const struct conn *conn);
/* An owner that keeps copies of large frames should count them here too. The result outlives the
 * connection. */
struct frame_memory *conn_frame_memory(const struct conn *conn);
#define CONN_REUSED_BYTES_MAX 4096u
#define CONN_PEER_BYTES       PEER_TEXT_BYTES
/* Returns e.g. "127.0.0.1:54321", shorter than CONN_PEER_BYTES and valid as long as the connection. */
const char *conn_peer(const struct conn *conn);
/* Returns the peer's address as Java prints it and ACLs name it: "127.0.0.1" or "2001:db8:0:0:0:0:0:a". An
 * IPv4-mapped address is printed as IPv4. Valid as long as the connection. */
const char *conn_host(const struct conn *conn);
/* Returns the subject of the client's verified certificate, or NULL if there is none. */
const char *conn_certificate(const struct conn *conn);
/* For questions about the peer, and not for I/O. */
const struct transport *conn_transport(const struct conn *conn);

/* Statistics of a connection, for operators. */
struct conn_stats {
    uint64_t id; /* never reused while the process runs */
    int64_t age_ms;
    int64_t idle_ms;
    uint64_t frames; /* received */
    uint64_t received_bytes;
    uint64_t sent_bytes;
    uint64_t waiting_bytes; /* unsent response bytes in memory */
    bool internal;          /* opened by the broker itself */
};
struct conn_stats conn_stats(const struct conn *conn);
/* Calls the callback for each connection with an id above `after`, in ascending order, until it returns
 * false. The callback may close the connection. Runs on the loop's thread. */
void loop_each_conn(struct loop *loop, uint64_t after, bool (*fn)(struct conn *conn, void *arg), void *arg);

/* ---- responses ---- */

/* A file range to send at `position` in the response's bytes. */
struct response_slice {
    size_t position;
    int fd;
    int64_t file_position;
    uint32_t length_bytes;
    bool hot;                     /* known to be in the page cache */
    void (*release)(void *owner); /* called once, when the slice is sent or dropped */
    /* Called if the bytes at this file position have left the page cache after all. May be NULL. */
    void (*on_cold)(void *owner, int64_t file_position);
    void *owner;
    _Atomic uint64_t *cold_bytes; /* counts the bytes read from disk; may be NULL */
};

/* Opens the slot for the next response. Returns NULL if out of memory; the caller then closes the
 * connection. */
struct response_slot *conn_slot_open(struct conn *conn);
/* Gives `bytes`, which has no memory yet, the memory of an earlier response, if the slot has kept it. The
 * limit of `bytes` must allow CONN_REUSED_BYTES_MAX, and no buf_account of a response may count so little. */
void conn_slot_reuse_buffer(struct response_slot *slot, struct buf *bytes);
/* Fills the slot. Takes over `bytes`, the response without its length prefix, and leaves it empty. The
 * slices must be sorted by position. The connection copies the array and later calls release() for each. */
void conn_slot_send(struct response_slot *slot, struct buf *bytes, const struct response_slice *slices,
                    unsigned slice_count);
/* Frees the slot of a request that gets no response (acks=0). */
void conn_slot_skip(struct response_slot *slot);

/* Turns the on_sent callback on or off. */
void conn_measure(struct conn *conn, bool measured);
/* For on_frames_end: takes over the memory of the frames just offered, one of which contains `inside`. The
 * caller frees the result, but not before on_frames_end has returned. Returns NULL if the frames are in the
 * loop's buffer, which is small enough to copy from. */
void *conn_take_frames(struct conn *conn, const void *inside);
/* Whether long work for this connection is likely to delay another one: the loop has just read a small frame
 * from another. */
bool conn_has_busy_neighbour(const struct conn *conn);
/* Offers the waiting frames again. */
void conn_resume(struct conn *conn);
/* Throttles the client: for this long, nothing is read and no buffered frame is offered. Responses are
 * still sent at once. After several calls, the latest end applies. */
void conn_mute(struct conn *conn, int64_t mute_ms);
/* Ends the limits that apply before a login. */
void conn_set_logged_in(struct conn *conn);
/* After delay_ms, sends the responses that are ready and closes the connection. Input is ignored
 * meanwhile. `why` is logged unless it is NULL, and is not copied. */
void conn_end(struct conn *conn, int64_t delay_ms, const char *why);
/* Records why the connection is closing; only the first call has an effect. The default is
 * CONN_CAUSE_CLIENT, or CONN_CAUSE_ERROR if conn_close gets a `why`. */
void conn_set_close_cause(struct conn *conn, enum conn_close_cause cause);
/* Closes the connection, and logs `why` unless it is NULL. Safe inside callbacks, because the connection
 * is freed only at the end of the turn. */
void conn_close(struct conn *conn, const char *why);

#endif
