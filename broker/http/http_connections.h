/* The HTTP server's open connections, with their limits of number, memory and time.
 *
 * libevent limits only the sizes of headers and bodies.  This module closes connections that are too slow or
 * send too much, and makes room for a new connection by closing the oldest one that has no running handler.
 *
 * Thread: the server's. */
#ifndef PENSTOCK_BROKER_HTTP_HTTP_CONNECTIONS_H
#define PENSTOCK_BROKER_HTTP_HTTP_CONNECTIONS_H

#include <stdbool.h>

#define HTTP_CONNECTIONS_MAX  256u
#define HTTP_HEADER_BYTES_MAX (64u << 10) /* bearer tokens that list many groups have tens of KB */
#define HTTP_BODY_BYTES_MAX   (2u << 20)
#define HTTP_SILENCE_SECONDS  10  /* without a byte from a client that should send or read */
#define HTTP_REQUEST_SECONDS  30  /* from the connection's start or last response to a complete request */
#define HTTP_RESPONSE_SECONDS 300 /* from a complete request to the last byte of its response */

struct bufferevent;
struct clock;
struct event_base;
struct http_connections;

enum http_phase {
    HTTP_RECEIVING,
    HTTP_HANDLING, /* the connection is not closed to make room */
    HTTP_SENDING,
};

/* `base` and `clock` are borrowed for life.  NULL: out of memory. */
struct http_connections *http_connections_new(struct event_base *base, const struct clock *clock);
void http_connections_free(struct http_connections *connections); /* NULL is fine */

/* Starts to track a new connection, in HTTP_RECEIVING.  Fewer than HTTP_CONNECTIONS_MAX connections may be in
 * HTTP_HANDLING.  True: another connection makes room, and is closed when the caller returns to the loop. */
bool http_connections_add(struct http_connections *connections, struct bufferevent *socket);
/* Does nothing for a connection that is being closed. */
void http_connections_set_phase(struct http_connections *connections, struct bufferevent *socket,
                                enum http_phase phase);

#endif
