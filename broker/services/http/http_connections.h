/* The HTTP server's open connections, and the limits on their number, memory and time.
 *
 * libevent limits only the sizes of headers and bodies. This module closes connections that are too slow
 * or send too much. It makes room for a new connection by closing the oldest one that has no running
 * handler. While large requests use up their memory, it reads only a few of each user at a time.
 *
 * A connection is RECEIVING until it has a whole request, then SENDING, and RECEIVING again once the
 * response is sent. While a pool has the request, the connection is HANDLING instead of SENDING.
 *
 * Thread: the server's. */
#ifndef PENSTOCK_BROKER_SERVICES_HTTP_HTTP_CONNECTIONS_H
#define PENSTOCK_BROKER_SERVICES_HTTP_HTTP_CONNECTIONS_H

#include "common/os/peer_address.h"

#include <stdbool.h>
#include <stddef.h>

#define HTTP_CONNECTIONS_MIN  256u /* the range of http_connections_limit */
#define HTTP_CONNECTIONS_MAX  4096u
#define HTTP_HEADER_BYTES_MAX (64u << 10) /* a bearer token with many groups can have tens of KB */
#define HTTP_BODY_BYTES_MAX   (2u << 20)
#define HTTP_SMALL_BODY_BYTES (16u << 10) /* each connection may have such a body in its handler */
#define HTTP_SILENCE_SECONDS  10          /* how long a client that should send or read may do neither */
#define HTTP_REQUEST_SECONDS  30          /* from connecting, or the last response, to a complete request */
#define HTTP_PAUSED_SECONDS   120         /* the same for a request that has had to wait for memory */
#define HTTP_RESPONSE_SECONDS 300         /* from a complete request to the last byte of its response */

struct bufferevent;
struct clock;
struct event_base;
struct http_connections;

enum http_phase {
    HTTP_RECEIVING,
    HTTP_HANDLING, /* never evicted to make room */
    HTTP_SENDING,
    HTTP_SENDING_TO_USER, /* the same after a login, which the connection keeps */
};

struct http_peer {
    char text[PEER_TEXT_BYTES]; /* with the port */
    char host[PEER_HOST_BYTES]; /* in the form that ACLs use */
    bool is_loopback;
};

/* Returns how many connections the descriptors and the memory of this process allow. */
unsigned http_connections_limit(void);

/* `base` and `clock` must outlive the result. Returns NULL if out of memory. */
struct http_connections *http_connections_new(struct event_base *base, const struct clock *clock,
                                              unsigned count_max);
void http_connections_free(struct http_connections *connections); /* accepts NULL */
/* From now on, new connections get only a part of the room and of the memory until they have logged in. */
void http_connections_require_logins(struct http_connections *connections);

/* Starts to track a new connection in phase HTTP_RECEIVING. Fewer than count_max connections
 * may be in HTTP_HANDLING. Returns true if another connection was evicted; that one is closed when the
 * caller returns to the event loop. */
bool http_connections_add(struct http_connections *connections, struct bufferevent *socket);
/* Returns whether the socket has one of the descriptors that are reserved for files. */
bool http_connections_uses_reserve(const struct http_connections *connections, struct bufferevent *socket);
/* Gets the client's address. Only the first call for a connection asks the kernel. */
void http_connections_peer(struct http_connections *connections, struct bufferevent *socket,
                           struct http_peer *ret);
/* Counts the body of a complete request until its handler has ended. Call it in phase HTTP_RECEIVING. */
void http_connections_keep_body(struct http_connections *connections, struct bufferevent *socket,
                                size_t bytes);
/* Does nothing for a connection that is being closed. */
void http_connections_set_phase(struct http_connections *connections, struct bufferevent *socket,
                                enum http_phase phase);

#endif
