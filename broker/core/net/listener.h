/* Accepts connections on one address and spreads them over the event loops.
 *
 * The acceptor accepts each connection and mails it to its loop. At connections_max, new connections
 * wait in the kernel's queue until one is closed. Connections may use seven eighths of the file
 * descriptors. If the process runs out of descriptors, accepting pauses briefly. */
#ifndef PENSTOCK_BROKER_CORE_NET_LISTENER_H
#define PENSTOCK_BROKER_CORE_NET_LISTENER_H

#include "broker/core/net/admission.h"
#include "broker/core/net/conn.h"
#include "broker/core/net/handshakes.h"
#include "broker/core/net/listen_sockets.h"

/* The kind of the condition (conditions.h) that holds while new connections keep reaching a limit. This
 * folder knows no health checks, whose numbers are the other kinds. */
#define LISTENER_AT_LIMIT (-1)

struct listener;
struct tls_context;

struct listener_settings {
    const char *host; /* an address or a host name; "" or NULL for all addresses */
    uint16_t port;    /* 0 lets the kernel choose */
    int backlog;
    /* If no congestion control is set, the kernel's default applies; a default of bbr only for remote
     * peers. */
    struct socket_options socket;
    uint32_t connections_max;    /* for this listener */
    uint32_t per_second_max;     /* new connections */
    struct admission *admission; /* broker-wide limits, or NULL */
    bool privileged;             /* inter-broker listener; see struct gate */
    /* Returns 0 to admit a new connection, or the ms for which to hold it before closing it unserved. Runs
     * on the accepting thread and must not block. If NULL, all connections are admitted. */
    int32_t (*admit)(void *arg, const struct sockaddr_storage *peer);
    void *admit_arg;
    unsigned pending_logins_max; /* 0 if clients need not log in */
    struct conn_limits limits;
    const struct conn_owner *owner;
    void *data;              /* returned by conn_listener_data */
    unsigned number;         /* below LOOP_LISTENERS_MAX, for loop_traffic */
    struct loop *acceptor;   /* accepts the connections; NULL: the first loop does */
    struct workers *workers; /* they read response data that is not in the page cache */
    /* Returns a reference to the TLS context for a new connection. Runs on any loop. NULL for a plaintext
     * listener. */
    struct tls_context *(*tls)(void *data);
    struct handshakes *handshakes; /* shared by all TLS listeners; stop it before listener_close */
};

/* Binds the address. Connections are refused until listener_listen. Fails with PST_BUSY (port in use),
 * PST_DENIED, PST_NOT_FOUND (the host is unknown or not local) or PST_IO. */
MUST_CHECK enum pst_status listener_open(const struct listener_settings *settings, struct loop *const *loops,
                                         unsigned loop_count, struct listener **ret);
/* Call it before the acceptor starts. Returns PST_BUSY if another process has started listening
 * meanwhile. */
MUST_CHECK enum pst_status listener_listen(struct listener *listener);
/* Sets the limits, and sends new connections to the first loop_count loops. Any thread. */
void listener_adjust(struct listener *listener, unsigned loop_count, uint32_t connections_max,
                     uint32_t per_second_max);
/* Serves one end of a socket pair as an internal connection of this listener. It is not counted, not
 * encrypted and never closed as idle. `data` is its initial conn_data. Takes over the descriptor. Any
 * thread. Fails with PST_NOMEM. */
MUST_CHECK enum pst_status listener_connect_internal(struct listener *listener, int fd, void *data);
uint16_t listener_port(const struct listener *listener); /* the actual port, also if the kernel chose it */
/* Call it after loop_stop of all loops (the acceptor first) and before any loop_free. */
void listener_close(struct listener *listener);
uint32_t listener_connections(const struct listener *listener);
/* Totals since the listener was opened, without connections that were rejected at once. Any thread. */
uint64_t listener_opened(const struct listener *listener);
uint64_t listener_closed(const struct listener *listener, enum conn_close_cause cause);

#endif
