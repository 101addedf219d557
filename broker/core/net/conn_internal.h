/* Shared by the files of a connection and listener.c. */
#ifndef PENSTOCK_BROKER_CORE_NET_CONN_INTERNAL_H
#define PENSTOCK_BROKER_CORE_NET_CONN_INTERNAL_H

#include "broker/core/net/coalescing_policy.h"
#include "broker/core/net/conn.h"
#include "broker/core/net/listener.h"
#include "broker/core/net/loop_internal.h"
#include "broker/core/net/pending_logins.h"
#include "common/list.h"
#include "common/os/transport.h"

#include <event2/event.h>
#include <event2/event_struct.h>
#include <netinet/in.h>
#include <sys/socket.h>

#define FRAME_PREFIX_BYTES 4u

/* The state that a listener's connections share. It is part of the listener, which outlives them. */
struct conn_context {
    struct conn_limits limits;
    const struct conn_owner *owner;
    void *data;
    unsigned number; /* index into loop->traffic */
    struct workers *workers;
    struct gate *gate; /* counts the connections; NULL for the broker's internal ones */
};

/* Runs on the loop's thread. Takes over the transport and `login`, which may be NULL, even on failure. `data`
 * is the initial conn_data. */
void conn_open(struct loop *loop, struct transport transport, const struct sockaddr_storage *peer,
               const struct conn_context *context, void *data, struct pending_login *login);
/* Closes a connection that has not logged in, if it is evicted or its time is over. */
void conn_check_login(struct conn *conn, int64_t now_us);
/* Frees the connection once nothing refers to it. */
void conn_destroy(struct conn *conn);

struct response_slot {
    struct list link; /* in the connection's list, in request order */
    struct conn *conn;
    bool filled;
    bool has_new_slices; /* loop_inline_slices has yet to see them */
    uint8_t prefix[FRAME_PREFIX_BYTES];
    struct buf bytes;
    struct response_slice *slices; /* &only_slice, or malloc'ed */
    unsigned slice_count;
    size_t memory_sent; /* counts the prefix and `bytes` together */
    unsigned slice_index;
    uint32_t slice_sent;
    struct response_slice only_slice;
};

/* Why a connection is paused, apart from unsent responses and frame memory. */
enum conn_pause {
    CONN_SERVED,
    CONN_MUTED,   /* throttled: not read for a while */
    CONN_HELD,    /* closing: nothing is read or sent for a while */
    CONN_LEAVING, /* closing: the last responses are being sent */
};

struct conn {
    struct loop *loop;
    struct transport transport;
    struct loop_socket socket;
    const struct conn_context *context;
    void *data;
    struct pending_login *login; /* NULL unless the client has yet to log in */
    struct event read_event;
    struct event write_event;
    struct list lru_link;
    struct list age_link; /* in the loop's by_age list */
    struct list resume_link;
    struct list flush_link;
    struct list close_link;
    struct list starved_link;
    struct list coalescing_link;
    uint64_t id;
    int64_t opened_us;
    uint64_t frames;
    uint64_t received_bytes;
    uint64_t sent_bytes;
    int64_t active_us;
    int64_t unsent_since_us; /* since when the socket has accepted no byte; 0 if nothing waits */
    bool blocked;            /* the socket is full because the peer reads slowly */
    bool was_blocked;        /* since the queue of responses was last empty */
    /* Received bytes of incomplete or waiting frames, in the range [pending_at, pending_length). */
    uint8_t *pending;
    size_t pending_at;
    size_t pending_length;
    size_t pending_capacity;
    size_t large_bytes; /* length of the last frame; 0 if it fit in the loop's buffer */
    size_t held_bytes;  /* bytes counted in the shared frame memory */
    int64_t held_since_us;
    bool takes_large;     /* a large frame is being received, and held_bytes is its full length */
    size_t starved_bytes; /* length of the frame that waits for frame memory, or 0 */
    struct coalescing_policy coalescing;
    size_t coalescing_bytes; /* the socket's low-water mark; 0 if reads are not coalesced */
    bool reading;
    bool waiting; /* a complete frame must be offered again later */
    bool at_end;  /* the peer has shut down its sending side, but may still read */
    bool awaits;  /* the socket becomes readable when the rest of a small frame is there */
    bool closing;
    bool warming; /* a worker is reading the next slice into the page cache */
    bool warmed;  /* the worker is done, so the next send skips the page cache check */
    bool gone;    /* closed; only the worker still refers to it */
    bool measured;
    bool has_new_slices; /* in one of its slots */
    const char *close_reason;
    enum conn_close_cause cause;
    int64_t frame_bytes_max;
    enum conn_pause pause;
    struct loop_timer pause_timer;
    struct list slots;
    unsigned slots_count;
    size_t unsent_bytes;
    uint8_t peer[sizeof(struct sockaddr_in6)]; /* the used part of a sockaddr_storage */
    char peer_text[PEER_TEXT_BYTES];
    char host[PEER_HOST_BYTES];
    struct worker_job warm_job;
    struct mail warm_mail;
};

/* ---- frame_reader.c ---- */

void conn_on_readable(evutil_socket_t fd, short what, void *arg);
/* Starts or stops reading. Call it after any condition for reading has changed. */
void conn_update_reading(struct conn *conn);
/* At the end of a turn, offers the waiting frames or receives what the transport has buffered. */
void conn_continue(struct conn *conn);
void conn_drop_pending(struct conn *conn);
/* Releases the memory reserved for a large frame, so that others can use it while this connection is
 * paused. */
void conn_return_claim(struct conn *conn);
/* Handles the end of input. As in Kafka, the peer still gets its outstanding responses. */
void conn_end_input(struct conn *conn);
/* Returns true if a frame arrives too slowly while other connections wait for the memory that it holds. */
bool conn_hogs_frame_memory(const struct conn *conn, int64_t now_us);
void conn_end_starving(struct conn *conn);
void loop_starved_check(struct loop_timer *timer);
/* Makes the socket readable only when it holds this many bytes. Returns false if it lacks SO_RCVLOWAT. */
bool conn_set_low_water(struct conn *conn, size_t bytes);

/* ---- coalescing.c ---- */

/* Call it after a read that completed `frames` frames (at least one) with `bytes` in total. */
void conn_coalesce(struct conn *conn, unsigned frames, size_t bytes);
/* librdkafka writes a request in TLS records of about 2 KB, and each would wake the loop. Call this after a
 * read from a TLS connection, with the bytes that its next frame still lacks, or 0. */
void conn_coalesce_pieces(struct conn *conn, size_t read_bytes, size_t missing_bytes);
/* From now on every byte that arrives wakes the loop. */
void conn_stop_coalescing(struct conn *conn);

/* ---- response_queue.c ---- */

/* Returns true if another frame may be offered. */
static inline bool conn_has_room(const struct conn *conn)
{
    const struct conn_limits *limits = &conn->context->limits;

    return conn->pause == CONN_SERVED && conn->slots_count < limits->slots_max &&
           conn->unsent_bytes <= limits->unsent_bytes_max;
}

void conn_on_writable(evutil_socket_t fd, short what, void *arg);
/* Sends the filled slots, as far as the socket accepts them. */
void conn_flush(struct conn *conn);
void conn_drop_slots(struct conn *conn);
/* Releases the slices that have not been sent. */
void slot_release_slices(struct response_slot *slot);

/* ---- inline_slices.c ---- */

/* Replaces the small cached slices of new responses with their bytes. Call it before to_flush is sent. */
void loop_inline_slices(struct loop *loop);

/* ---- conn_pause.c ---- */

void conn_pause_over(struct loop_timer *timer);
/* Closes a muted connection if its peer has gone and left nothing to serve. Costs a system call. */
void conn_check_muted(struct conn *conn);
/* Discards unread input before a close after conn_end. Otherwise the kernel would send a reset, and the
 * peer could lose the last response. */
void conn_discard_input(struct conn *conn);

#endif
