/* One client connection: frames in, an ordered queue of responses out.  README.md in this folder says how.
 *
 * Thread: the loop that the connection was given to, for every function here.  Knows frames (int32 length +
 * bytes), not APIs.  Bounds: frame size, unsent bytes, slots in flight, idle time; see struct conn_limits. */
#ifndef PENSTOCK_BROKER_NET_CONN_H
#define PENSTOCK_BROKER_NET_CONN_H

#include "broker/net/admission.h"
#include "broker/net/frame_memory.h"
#include "broker/net/loop.h"
#include "common/buf.h"
#include "common/os/peer_address.h"
#include "common/os/workers.h"
#include "common/status.h"

#include <netinet/in.h>
#include <stdint.h>

struct conn;
struct response_slot;

/* What to do with a frame that was offered. */
enum frame_verdict {
    FRAME_TAKEN, /* a slot was opened, or the frame needs no answer */
    FRAME_WAIT,  /* not now: offer it again after the next answer, or after conn_resume */
    FRAME_CLOSE, /* garbage: close the connection after one log line */
};

struct conn_owner {
    /* A whole frame without its length prefix.  The bytes may be changed, and are valid until on_frames_end.
     */
    enum frame_verdict (*on_frame)(struct conn *conn, uint8_t *frame, size_t length);
    /* After the last frame of a receive, also when the connection is closing: until this returns the bytes of
     * all of them are valid.  NULL: nothing to do then. */
    void (*on_frames_end)(struct conn *conn);
    /* The connection is closed: neither it nor its open slots may be used after this call. */
    void (*on_close)(struct conn *conn);
    /* Sending answers has taken so long, where conn_measure has asked for it. */
    void (*on_sent)(struct conn *conn, int64_t taken_us);
};

#define CONN_IDLE_MS_NEVER (INT64_MAX / 2000) /* as microseconds it still fits */

struct conn_limits {
    int64_t frame_bytes_max;           /* socket.request.max.bytes */
    int64_t idle_ms_max;               /* connections.max.idle.ms; not while a request is being served */
    uint32_t slots_max;                /* requests in flight on one connection */
    uint64_t unsent_bytes_max;         /* memory waiting in the response queue before reading stops */
    int64_t send_stall_ms_max;         /* a peer that takes no byte for so long is closed */
    struct frame_memory *frame_memory; /* shared by all listeners, outlives them */
    /* Of one that has to log in first: until conn_set_frame_max a frame may have so many bytes, and the
     * connection of a larger one is closed after the delay.  0: frame_bytes_max from the beginning. */
    int64_t login_frame_bytes_max; /* sasl.server.max.receive.size */
    int64_t login_delay_ms;        /* connection.failed.authentication.delay.ms */
};

/* The owner's pointer (one per connection, NULL at first). */
void conn_set_data(struct conn *conn, void *data);
void *conn_data(const struct conn *conn);
/* What conn's listener was created with. */
void *conn_listener_data(const struct conn *conn);
struct loop *conn_loop(const struct conn *conn);
/* For owners that keep copies of large frames: these should count there, too.  Outlives the connection. */
struct frame_memory *conn_frame_memory(const struct conn *conn);
#define CONN_PEER_BYTES PEER_TEXT_BYTES
/* "127.0.0.1:54321", less than CONN_PEER_BYTES long; valid as long as the connection. */
const char *conn_peer(const struct conn *conn);
/* Its address alone, as Java prints it and permissions have it: "127.0.0.1", "2001:db8:0:0:0:0:0:a"; an IPv4
 * address that came by IPv6 as IPv4.  Valid as long as the connection. */
const char *conn_host(const struct conn *conn);
/* The subject of the certificate that the client has shown and that was verified; NULL: none. */
const char *conn_certificate(const struct conn *conn);

/* What people ask about a connection. */
struct conn_facts {
    uint64_t id; /* never used again while the process runs */
    int64_t age_ms;
    int64_t idle_ms;
    uint64_t frames; /* received */
    uint64_t received_bytes;
    uint64_t sent_bytes;
    uint64_t waiting_bytes; /* of answers, in memory */
    bool inside;            /* it is one of our own */
};
struct conn_facts conn_facts(const struct conn *conn);
/* Those with an id above `after`, ascending, until `visit` returns false; it may close the connection.  Loop
 * thread. */
void loop_each_conn(struct loop *loop, uint64_t after, bool (*visit)(struct conn *conn, void *arg),
                    void *arg);

/* ---- responses ---- */

/* A range of a file to be sent at `position` of the response's bytes. */
struct response_slice {
    size_t position;
    int fd;
    int64_t file_position;
    uint32_t length_bytes;
    bool hot;                     /* surely in the page cache */
    void (*release)(void *owner); /* called once when sent or dropped */
    void *owner;
    _Atomic uint64_t *cold_bytes; /* counts what has to be read from the disk; NULL: nobody does */
};

/* Opens the next slot in order.  NULL: out of memory (close the connection). */
struct response_slot *conn_slot_open(struct conn *conn);
/* Fills it.  `bytes`, the response without its length prefix, is taken over and left empty.  Slices are
 * sorted by position; the array is copied, and release() becomes the connection's duty. */
void conn_slot_send(struct response_slot *slot, struct buf *bytes, const struct response_slice *slices,
                    unsigned slice_count);
/* No answer for this frame (acks=0). */
void conn_slot_skip(struct response_slot *slot);

/* Whether on_sent is called from now on. */
void conn_measure(struct conn *conn, bool measured);
/* Offer waiting frames again. */
void conn_resume(struct conn *conn);
/* For a client that is to be throttled: nothing more is read for this time, and no frame offered that was
 * received already; answers leave at once.  Called again, the later end counts. */
void conn_mute(struct conn *conn, int64_t mute_ms);
/* The largest frame that is taken from now on; 0: as the listener has it for everybody. */
void conn_set_frame_max(struct conn *conn, int64_t frame_bytes_max);
/* What is filled by then is sent after delay_ms, and the connection closed; what arrives meanwhile is
 * ignored.  `why`, for the log line (NULL: silent), is not copied. */
void conn_end(struct conn *conn, int64_t delay_ms, const char *why);
/* Why it ends; without this its client has left, or there is a `why` and it was an error.  The first word
 * counts. */
void conn_set_fate(struct conn *conn, enum conn_fate fate);
/* Closes now; `why` for the log line (NULL: silent).  Safe inside callbacks: freed at the end of the turn. */
void conn_close(struct conn *conn, const char *why);

#endif
