/* How encrypted connections begin: both sides agree on keys.
 *
 * That takes up to a millisecond of computing for each, so it has threads of its own, which give way to
 * others: a thousand clients that come at once do not hold up those that are served.  Bounds: the number
 * under way, and the time that a peer may take; when there are too many, whoever keeps us waiting goes first.
 * Failures are logged, one line a minute for each address and reason. */
#ifndef PENSTOCK_BROKER_NET_HANDSHAKES_H
#define PENSTOCK_BROKER_NET_HANDSHAKES_H

#include "broker/net/loop.h"
#include "common/list.h"
#include "common/os/clock.h"
#include "common/os/transport.h"
#include "common/status.h"

#include <event2/event.h>
#include <event2/event_struct.h>
#include <sys/socket.h>

#define HANDSHAKES_MAX 1024u /* under way */

struct handshakes;

/* Embedded by its owner, who fills the first four and keeps it until `done`. */
struct handshake {
    struct transport *transport;
    const struct sockaddr_storage *peer;
    /* Called first, by the same thread as `done`: to make the transport, which takes a while, too.  NULL: it
     * is there. */
    void (*prepare)(struct handshake *handshake);
    /* The transport is ready, or has failed and is to be closed.  Thread: one of the handshakes'; or, when
     * they are stopped, the one that does it. */
    void (*done)(struct handshake *handshake, bool ready);
    /* the handshakes' own */
    struct mail mail;
    struct handshaker *handshaker;
    struct event event;
    struct list link;
    int64_t begun_us;
};

/* Nobody may take longer than peer_ms_max, or PEER_MS_MAX if that is less. */
MUST_CHECK enum pst_status handshakes_new(const struct clock *clock, unsigned thread_count,
                                          int64_t peer_ms_max, struct handshakes **ret);
/* Any thread.  There are enough: new connections should wait in the kernel. */
bool handshakes_are_full(const struct handshakes *handshakes);
/* Any thread.  Never blocks, never fails. */
void handshakes_begin(struct handshakes *handshakes, struct handshake *handshake);
/* After the threads that begin any have ended.  All that are under way fail. */
void handshakes_stop(struct handshakes *handshakes); /* NULL is fine */
void handshakes_free(struct handshakes *handshakes); /* stopped; NULL is fine */

#endif
