/* The HTTP server for operators: health, metrics, the JSON API and the console.
 *
 * The server starts before the rest of the broker, so that operators can watch a recovery, and stops last.
 * It has its own thread, and pools of workers for longer tasks, so a slow reader or a large response
 * delays neither other requests nor Kafka clients. http_connections.h defines the size and time limits. */
#ifndef PENSTOCK_BROKER_SERVICES_HTTP_HTTP_H
#define PENSTOCK_BROKER_SERVICES_HTTP_HTTP_H

#include "broker/core/options/options.h"
#include "common/buf.h"
#include "common/status.h"

struct admin;
struct event_base;
struct health;
struct http_route;
struct http_server;
struct mail;

struct http_settings {
    const struct broker_options *options; /* the options in effect */
    const struct health *health;
    const struct http_route *routes; /* the first matching route wins */
    unsigned route_count;
    const struct http_route *registry_routes; /* their paths begin with HTTP_REGISTRY_PATH */
    unsigned registry_route_count;
    /* The server listens on penstock.registry.listener, and serves only registry_routes, at its root. */
    bool is_registry_only;
};

/* Listens on penstock.http.listener and starts to serve the HTTP_FOR_ALL routes (health and the console's
 * files). Sets *ret to NULL if the option is empty. On failure, *messages says what is wrong. */
MUST_CHECK enum pst_status http_server_start(const struct http_settings *settings, struct http_server **ret,
                                             struct buf *messages);
/* Starts to serve all routes. `admin` is borrowed until http_server_shut. */
void http_server_serve(struct http_server *server, const struct admin *admin);
/* Returns once no handler uses `admin` any more. The HTTP_FOR_ALL routes are still served afterwards. */
void http_server_shut(struct http_server *server);
void http_server_stop(struct http_server *server);
/* Returns a URL such as "http://127.0.0.1:9644", which is valid as long as the server. */
const char *http_server_address(const struct http_server *server);

/* The functions above accept NULL as the server. */

/* Delivers the mail on the server's thread. Any thread, until http_server_stop. */
void http_server_post(struct http_server *server, struct mail *mail);
/* Returns the event loop, for timers. Only the server's thread may use it. */
struct event_base *http_server_base(const struct http_server *server);

#endif
