/* What the files of a connection and listener.c share. */
#ifndef PENSTOCK_BROKER_NET_CONN_INTERNAL_H
#define PENSTOCK_BROKER_NET_CONN_INTERNAL_H

#include "broker/net/coalescing_policy.h"
#include "broker/net/conn.h"
#include "broker/net/listener.h"
#include "common/list.h"
#include "common/os/transport.h"

#include <event2/event.h>
#include <event2/event_struct.h>
#include <netinet/in.h>
#include <sys/socket.h>

#define FRAME_PREFIX_BYTES 4u

/* What connections share; part of their listener, which outlives them. */
struct conn_context {
    struct conn_limits limits;
    const struct conn_owner *owner;
    void *data;
    unsigned number; /* in loop->traffic */
    struct workers *workers;
    struct gate *gate; /* left by each connection at its end; NULL: they are our own */
};

/* Loop thread.  Takes over the transport, also on failure.  `data` is its conn_data. */
void conn_open(struct loop *loop, struct transport transport, const struct sockaddr_storage *peer,
               const struct conn_context *context, void *data);
/* Frees it; called when nothing refers to it any more. */
void conn_destroy(struct conn *conn);

struct response_slot {
    struct list link; /* of the connection, in order of requests */
    struct conn *conn;
    bool filled;
    uint8_t prefix[FRAME_PREFIX_BYTES];
    struct buf bytes;
    struct response_slice *slices;
    unsigned slice_count;
    size_t memory_sent; /* of prefix and bytes together */
    unsigned slice_index;
    uint32_t slice_sent;
};

/* What keeps a connection from being served, beside its unsent answers and the memory. */
enum conn_pause {
    CONN_SERVED,
    CONN_MUTED,   /* not read for a time */
    CONN_HELD,    /* it ends: for a time nothing is read or sent */
    CONN_LEAVING, /* its last answers are being sent */
};

struct conn {
    struct loop *loop;
    struct transport transport;
    const struct conn_context *context;
    void *data;
    struct event read_event;
    struct event write_event;
    struct list lru_link;
    struct list age_link; /* of the loop, oldest first */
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
    int64_t unsent_since_us; /* the socket has taken no byte since then; 0: nothing waits for it */
    bool blocked;            /* the socket is full: the peer reads slowly */
    uint8_t *pending;        /* received bytes that are no whole frame yet, or had to wait: [pending_at,
                                pending_length) */
    size_t pending_at;
    size_t pending_length;
    size_t pending_capacity;
    size_t large_bytes; /* length of the last frame; 0: it fitted the loop's buffer */
    size_t held_bytes;  /* that count in the common frame memory */
    int64_t held_since_us;
    bool takes_large;     /* a large frame is being received, and held_bytes has its whole length */
    size_t starved_bytes; /* length of the frame that waits for frame memory; 0: none */
    struct coalescing_policy coalescing;
    size_t coalescing_bytes; /* the socket is silent until it holds so many; 0: reads are not coalesced */
    bool reading;
    bool waiting; /* the owner wants the next frame later */
    bool at_end;  /* the peer sends nothing more, and may still read */
    bool awaits;  /* the rest of a small frame: the socket is readable when all of it is there */
    bool closing;
    bool warming; /* a worker reads ahead for our next slice */
    bool warmed;  /* it has done so: the next send does not ask the page cache again */
    bool gone;    /* only the worker's reference is left */
    bool measured;
    const char *close_reason;
    enum conn_fate fate;
    int64_t frame_bytes_max;
    enum conn_pause pause;
    struct loop_timer pause_timer;
    struct list slots;
    unsigned slots_count;
    size_t unsent_bytes;
    uint8_t peer[sizeof(struct sockaddr_in6)]; /* as much of its sockaddr_storage as is ever used */
    char peer_text[PEER_TEXT_BYTES];
    char host[PEER_HOST_BYTES];
    struct worker_job warm_job;
    struct mail warm_mail;
};

/* ---- frame_reader.c ---- */

void conn_on_readable(evutil_socket_t fd, short what, void *arg);
/* Starts or stops reading, after a change of what decides about it. */
void conn_update_reading(struct conn *conn);
/* At the end of a turn: offers the frames that had to wait, or receives what the transport has buffered. */
void conn_go_on(struct conn *conn);
void conn_drop_pending(struct conn *conn);
/* For a connection that is not read for a time: others may have the memory it has claimed for its frame. */
void conn_return_claim(struct conn *conn);
/* The peer sends nothing more.  It gets the answers that are due, as from Kafka. */
void conn_end_input(struct conn *conn);
/* Whether its large frame comes too slowly while others wait for the memory it holds. */
bool conn_hogs_frame_memory(const struct conn *conn, int64_t now_us);
void conn_end_starving(struct conn *conn);
void loop_starved_check(struct loop_timer *timer);
/* The socket is readable when it holds so many bytes.  False: it has no such option. */
bool conn_set_low_water(struct conn *conn, size_t bytes);

/* ---- coalescing.c ---- */

/* After a read that has completed `frames` frames (at least one) of `bytes` in all. */
void conn_coalesce(struct conn *conn, unsigned frames, size_t bytes);
/* From now on every byte that arrives wakes the loop. */
void conn_stop_coalescing(struct conn *conn);

/* ---- response_queue.c ---- */

/* Whether another frame may be offered. */
static inline bool conn_has_room(const struct conn *conn)
{
    const struct conn_limits *limits = &conn->context->limits;

    return conn->pause == CONN_SERVED && conn->slots_count < limits->slots_max &&
           conn->unsent_bytes <= limits->unsent_bytes_max;
}

void conn_on_writable(evutil_socket_t fd, short what, void *arg);
/* Sends what is filled, as far as the socket takes it. */
void conn_flush(struct conn *conn);
void conn_drop_slots(struct conn *conn);

/* ---- conn_pause.c ---- */

void conn_pause_over(struct loop_timer *timer);
/* Of a muted connection: closes it when its peer has gone and left nothing to do.  Costs a system call. */
void conn_check_muted(struct conn *conn);
/* Of one that is closed after conn_end: what has arrived and was not read would cost the peer our last
 * answer.
 */
void conn_discard_input(struct conn *conn);

#endif
