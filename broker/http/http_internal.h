/* What the files of the HTTP server share. */
#ifndef PENSTOCK_BROKER_HTTP_HTTP_INTERNAL_H
#define PENSTOCK_BROKER_HTTP_HTTP_INTERNAL_H

#include "broker/http/http.h"
#include "broker/http/http_call.h"
#include "broker/http/http_connections.h"
#include "broker/http/http_login.h"
#include "broker/http/http_times.h"
#include "broker/net/listen_sockets.h"
#include "common/os/mailbox.h"
#include "common/os/peer_address.h"
#include "common/os/workers.h"

#include <event2/http.h>
#include <pthread.h>

#define HTTP_HEADERS_MAX 8u
#define HOST_BYTES       256u

struct http_pool {
    struct workers *workers;
    unsigned threads;          /* the server's thread only */
    _Atomic unsigned requests; /* waiting or running; only the server's thread changes it */
};

struct http_exchange {
    struct http_call call;
    struct http_server *server;
    struct evhttp_request *request; /* the server's thread only; NULL: the client has left */
    int64_t begun_us;
    struct worker_job job;
    struct mail begin_mail;
    struct mail end_mail;
    struct http_pool *pool;               /* in which it has a place; NULL: none */
    const char *authorization;            /* the header, in the arena; NULL: there is none */
    const char *host;                     /* likewise */
    struct http_certificate *certificate; /* the client's, not verified; NULL: there is none */
    char peer[PEER_TEXT_BYTES];
    bool proxied;
    bool head_only; /* HEAD */
    bool counted;   /* for quotas */
    struct quota_client *quota_client;
    int64_t charged_cpu_us; /* the handler thread's CPU time when it was last counted */
    size_t body_bytes;      /* of the response, before compression */
    bool late;
    struct event *late_event;
    struct list late_link; /* of the server */
    bool takes_gzip;
    bool streaming;
    int status;
    struct {
        const char *name;
        const char *value;
    } headers[HTTP_HEADERS_MAX]; /* in the arena */
    unsigned header_count;

    /* under the server's lock */
    size_t unsent_bytes; /* of a stream */
    bool gone;
};

struct http_server {
    struct http_settings settings;
    char machine[HOST_BYTES]; /* our name */
    char address[HOST_BYTES + 32];
    struct mailbox *box; /* to the server's thread */
    pthread_mutex_t lock;
    pthread_cond_t moved; /* a stream has sent something, or must end */
    const struct admin *admin;
    bool shut;                         /* streams end */
    struct certificates *certificates; /* NULL: nothing is encrypted */
    struct http_login_rules login_rules;
    struct http_pool pools[HTTP_POOLS];
    struct http_delays *delays;
    _Atomic size_t held_bytes; /* of answers that are being sent */
    struct http_times times;

    /* the server's thread, once it runs */
    struct event_base *base;
    struct evhttp *http;
    struct event *box_event;
    struct http_connections *connections;
    struct list late;        /* exchanges that are answered later */
    struct event *tls_watch; /* a timer; NULL: nothing is encrypted */
    struct evhttp_bound_socket *bound[LISTEN_SOCKETS_MAX];
    unsigned bound_count;
    struct event *accept_again; /* a timer for the loop's next turn */
    bool running;
    pthread_t thread;
};

/* Thread: the server's. */
void http_exchange_free(struct http_exchange *exchange);
/* Serves a request that libevent has received; `arg` is the server.  Thread: the server's. */
void http_on_request(struct evhttp_request *request, void *arg);
/* Gives back the exchange's place in its pool.  Thread: the server's. */
void http_exchange_handled(struct http_exchange *exchange);

#endif
