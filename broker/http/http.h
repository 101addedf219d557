/* The HTTP server for operators: health, metrics, the JSON API and the console.
 *
 * It is there first, so that a recovery can be watched, and last.  It has a thread of its own, and workers
 * for what takes longer: a slow reader or a long answer delays neither other requests nor clients of the
 * broker.  http_connections.h has the limits of size and time. */
#ifndef PENSTOCK_BROKER_HTTP_HTTP_H
#define PENSTOCK_BROKER_HTTP_HTTP_H

#include "broker/options/options.h"
#include "common/buf.h"
#include "common/status.h"

struct admin;
struct health;
struct http_route;
struct http_server;

struct http_settings {
    const struct broker_options *options; /* in force */
    const struct health *health;
    const struct http_route *routes; /* of two that fit the first counts */
    unsigned route_count;
};

/* Listens at penstock.http.listener, and answers what is early.  *ret NULL: there is to be no server.
 * Otherwise *messages says what is wrong. */
MUST_CHECK enum pst_status http_server_start(const struct http_settings *settings, struct http_server **ret,
                                             struct buf *messages);
/* Answers everything from here on, with these parts, borrowed until http_server_shut. */
void http_server_serve(struct http_server *server, const struct admin *admin);
/* Returns once nobody uses the parts any more.  What is early is answered still. */
void http_server_shut(struct http_server *server);
void http_server_stop(struct http_server *server);
/* "http://127.0.0.1:9644", valid as long as the server. */
const char *http_server_address(const struct http_server *server);

/* All of them: NULL is fine. */

#endif
