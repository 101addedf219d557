/* Runs the TLS handshakes of new connections.
 *
 * A handshake takes up to a millisecond of CPU time, so handshakes have their own low-priority threads: a
 * thousand clients that connect at once do not delay established connections. Both the number of
 * handshakes in progress and their duration are limited. When there are too many, silent peers are dropped
 * first. Failures are logged once a minute per address and reason. */
#ifndef PENSTOCK_BROKER_CORE_NET_HANDSHAKES_H
#define PENSTOCK_BROKER_CORE_NET_HANDSHAKES_H

#include "broker/core/net/loop.h"
#include "common/list.h"
#include "common/os/clock.h"
#include "common/os/transport.h"
#include "common/status.h"

#include <event2/event.h>
#include <event2/event_struct.h>
#include <sys/socket.h>

#define HANDSHAKES_MAX 1024u /* in progress */

struct handshakes;

/* The owner embeds it, sets the first five fields and keeps it until `done`. */
struct handshake {
    struct transport *transport;
    const struct sockaddr_storage *peer;
    /* Called first, on the same thread as `done`, to create the transport, which is also slow. NULL if the
     * transport already exists. */
    void (*prepare)(struct handshake *handshake);
    /* Reports that the transport is ready, or that it has failed and must be closed. Runs on a handshake
     * thread, or on the thread that calls handshakes_stop. */
    void (*done)(struct handshake *handshake, bool ready);
    /* Called once, on the handshake thread, when that turns to the peer's first message. May be NULL. */
    void (*on_answer)(struct handshake *handshake, int64_t now_us);
    /* private */
    struct mail mail;
    struct handshaker *handshaker;
    struct event event;
    struct list link;
    int64_t begun_us;
    int64_t answered_us; /* -1 until on_answer is due */
};

/* A handshake may take at most peer_ms_max, or PEER_MS_MAX if that is less. */
MUST_CHECK enum pst_status handshakes_new(const struct clock *clock, unsigned thread_count,
                                          int64_t peer_ms_max, struct handshakes **ret);
/* Returns true if new connections should wait in the kernel's queue. Any thread. */
bool handshakes_are_full(const struct handshakes *handshakes);
/* Any thread. Never blocks and never fails. */
void handshakes_begin(struct handshakes *handshakes, struct handshake *handshake);
/* Fails all handshakes in progress. Call it after the threads that call handshakes_begin have ended. */
void handshakes_stop(struct handshakes *handshakes); /* accepts NULL */
void handshakes_free(struct handshakes *handshakes); /* after handshakes_stop; accepts NULL */

#endif
