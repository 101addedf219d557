/* Declarations shared by the files of the HTTP server. */
#ifndef PENSTOCK_BROKER_SERVICES_HTTP_HTTP_INTERNAL_H
#define PENSTOCK_BROKER_SERVICES_HTTP_HTTP_INTERNAL_H

#include "broker/core/net/listen_sockets.h"
#include "broker/services/http/http.h"
#include "broker/services/http/http_call.h"
#include "broker/services/http/http_connections.h"
#include "broker/services/http/http_login.h"
#include "broker/services/http/http_sessions.h"
#include "broker/services/http/http_times.h"
#include "broker/services/http/http_users.h"
#include "common/hashmap.h"
#include "common/os/mailbox.h"
#include "common/os/peer_address.h"
#include "common/os/workers.h"

#include <event2/http.h>
#include <pthread.h>

#define HTTP_HEADERS_MAX    8u
#define HTTP_HELD_BYTES_MAX (256u << 20) /* see held_bytes_max */
#define QUEUE_THREADS_MAX   8u
#define SPARE_ARENAS_MAX    32u
#define HOST_BYTES          256u

struct http_pool {
    struct workers *workers;
    unsigned requests_max;
    unsigned threads;          /* used only by the server's thread */
    _Atomic unsigned requests; /* queued or running; only the server's thread changes it */
};

struct http_exchange {
    struct http_call call;
    struct http_server *server;
    struct evhttp_request *request; /* server's thread only; NULL once the client has disconnected */
    int64_t begun_us;
    struct worker_job job;
    struct mail begin_mail;
    struct mail end_mail;
    struct http_pool *pool;    /* the pool that counts this request, or NULL */
    const char *authorization; /* the header, in the arena; NULL if absent */
    const char *host;          /* likewise */
    const char *cookies;       /* likewise */
    /* X-Requested-With, or NULL. A page of another origin cannot send it. Unlike the cookie, it does not
     * reach the host's other ports, so a session needs both. */
    const char *session_secret;
    struct http_certificate *certificate; /* the client's, not yet verified; may be NULL */
    char peer[PEER_TEXT_BYTES];
    bool is_from_loopback;
    bool proxied;
    bool is_for_registry;
    bool encrypted; /* the client uses TLS, to the broker or to a proxy */
    bool has_logged_in;
    bool in_session; /* a session cookie has authenticated the request */
    bool head_only;  /* the method is HEAD */
    bool counted;    /* the request is charged to quotas */
    struct quota_client *quota_client;
    int64_t charged_cpu_us;          /* the handler thread's CPU time at the last charge, or -1 */
    size_t body_bytes;               /* size of the response before compression */
    struct http_slot *response_slot; /* counts a large response until libevent takes it; may be NULL */
    int64_t respond_us;              /* monotonic; the earliest time for the response, or 0 */
    struct event *delay_event;
    struct list delayed_link; /* in the server's list of delayed responses */
    bool takes_gzip;
    bool streaming;
    int status;
    struct {
        const char *name;
        const char *value;
    } headers[HTTP_HEADERS_MAX]; /* in the arena */
    unsigned header_count;

    struct http_user *user; /* NULL unless http_user_admit has counted the request */
    struct list user_link;
    size_t header_bytes;  /* of the request, which libevent keeps until the response */
    size_t counted_bytes; /* see http_count_memory */

    /* for handlers that run in steps */
    http_step next_step;
    http_step on_input;        /* server's thread only */
    struct event *input_event; /* likewise; NULL unless the client is watched */

    /* protected by the server's lock */
    size_t unsent_bytes; /* for a streamed response */
    bool gone;
};

struct http_server {
    struct http_settings settings;
    char machine[HOST_BYTES]; /* this machine's host name */
    char address[HOST_BYTES + 32];
    struct mailbox *box; /* delivers to the server's thread */
    pthread_mutex_t lock;
    pthread_cond_t moved; /* signalled when a stream has sent data or must end */
    const struct admin *admin;
    bool shut;                         /* tells streams to end */
    struct certificates *certificates; /* NULL without HTTPS */
    struct http_login_rules login_rules;
    struct http_sessions sessions;
    struct http_pool pools[HTTP_POOLS];
    unsigned connections_max;
    struct http_users *users;
    _Atomic unsigned watched_clients; /* see http_watch_client */
    struct http_delays *delays;
    size_t held_bytes_max; /* of all large responses that are being sent */
    struct http_times times;

    /* used only by the server's thread once it runs */
    struct event_base *base;
    struct evhttp *http;
    struct event *box_event;
    struct mail *own_mail, *last_own_mail; /* what this thread has posted, which needs no wake-up */
    struct event *own_mail_event;
    struct http_connections *connections;
    struct list delayed;     /* exchanges whose response is delayed */
    struct event *tls_watch; /* a timer; NULL without HTTPS */
    struct evhttp_bound_socket *bound[LISTEN_SOCKETS_MAX];
    unsigned bound_count;
    struct event *accept_again; /* a timer that resumes accepting in the loop's next turn */
    /* Those of requests that have ended. Allocating a large block makes malloc merge its small free ones. */
    struct arena *spare_arenas[SPARE_ARENAS_MAX];
    unsigned spare_arena_count;
    time_t date_seconds;
    char date[32]; /* the Date header for that second */
    bool running;
    pthread_t thread;
};

static inline bool http_runs_in_steps(enum http_executor executor)
{
    return executor == HTTP_ON_QUEUE || executor == HTTP_ON_REGISTRY;
}

/* Thread: the server's. */
void http_exchange_free(struct http_exchange *exchange);
/* Releases and frees an exchange's response_slot. Accepts NULL. */
void http_response_slot_free(struct http_slot *slot);
/* Serves a request that libevent has received; `arg` is the server.  Thread: the server's. */
void http_on_request(struct evhttp_request *request, void *arg);
/* Called when the handler has ended: frees the request body and the exchange's slot in its pool. Thread:
 * the server's. */
void http_exchange_handled(struct http_exchange *exchange);
/* Sets each pool's requests_max, from connections_max. */
void http_limit_pools(struct http_server *server);
/* Does nothing if the pool runs already. Once the server's thread runs, the caller holds server->lock. */
MUST_CHECK enum pst_status http_start_pool(struct http_server *server, enum http_executor executor);
/* Ends the watch of http_watch_client, if there is one, and calls its function. Thread: the server's. */
void http_report_client_input(struct http_exchange *exchange);

#endif
