/* One request to the HTTP server, from its head to the end of its answer.
 *
 * Handlers run in the pool of threads that their route names; they may block there, and have
 * the call to themselves until they end it.  What libevent owns is touched by the server's own thread alone,
 * so a long answer delays no other request. */
#ifndef PENSTOCK_BROKER_HTTP_HTTP_CALL_H
#define PENSTOCK_BROKER_HTTP_HTTP_CALL_H

#include "broker/http/http_path.h"
#include "broker/security/principal.h"
#include "common/arena.h"
#include "common/buf.h"

#include <stdbool.h>

struct admin;
struct broker_options;
struct series;
struct http_call;

enum http_method {
    HTTP_GET = 1, /* and HEAD */
    HTTP_POST = 2,
    HTTP_PATCH = 4,
    HTTP_DELETE = 8,
};

/* Each place has threads and a queue of its own, so that no kind of request can starve another. */
enum http_place {
    HTTP_ON_WORKER,   /* what takes a moment, or waits for a Kafka response */
    HTTP_ON_SCRAPER,  /* metrics */
    HTTP_ON_SEARCHER, /* record searches */
    HTTP_ON_FOLLOWER, /* record searches with follow=1; the server chooses it, no route does */
    HTTP_ON_THREAD,   /* the server's own thread: what is in memory and needs no login */
};
#define HTTP_POOLS HTTP_ON_THREAD

/* Which byte-rate quota a route counts for. */
enum http_traffic {
    HTTP_NO_RECORDS,
    HTTP_READS_RECORDS,
    HTTP_WRITES_RECORDS,
};

#define HTTP_CLIENT_ID "console" /* of all HTTP requests, for quotas */

enum http_audience {
    HTTP_FOR_ALL,      /* whoever they are, also before and after the broker serves: `admin` is NULL then */
    HTTP_FOR_SCRAPERS, /* without a login from anywhere, where clients need none */
    HTTP_FOR_USERS,    /* without a login, where clients need none, from this machine only, or as
                          penstock.http.anonymous says; what changes something as penstock.http.write says */
};

struct http_route {
    enum http_method method;
    const char *path; /* "{}": any segment */
    enum http_place place;
    enum http_audience audience;
    void (*handler)(struct http_call *call);
    /* The query parameters that it takes, separated by commas; NULL: any are ignored.  With "name", the
     * segment "-" stands for that parameter's value: browsers remove the segments "." and "..". */
    const char *parameters;
    enum http_traffic traffic;
};

struct http_call {
    const struct admin *admin;            /* the daemon's parts */
    const struct health *health;          /* always there */
    const struct broker_options *options; /* in force */
    struct series *series;                /* NULL: there is none */
    struct principal *principal;          /* who asks */
    struct arena *arena;
    const struct http_route *route;
    struct str values[HTTP_VALUES_MAX]; /* in the place of "{}" */
    struct http_query query;
    struct str body;
    struct str if_none_match; /* the header; null: there is none */

    /* The answer is written here and then sent. */
    struct buf answer;
};

/* ---- exactly one of these ends the call, which must not be touched afterwards ---- */

/* With what is in call->answer. */
void http_respond(struct http_call *call, int status, const char *content_type);
/* The same when gzip has packed it already: a client that cannot take that gets it unpacked. */
void http_respond_packed(struct http_call *call, int status, const char *content_type);
/* An error as application/problem+json; `code` is Kafka's name for it, `field` the one that is wrong; both
 * may be NULL. */
void http_problem(struct http_call *call, int status, const char *code, const char *field, const char *format,
                  ...) PRINTF_LIKE(5, 6);
/* The end of an answer in parts. */
void http_stream_end(struct http_call *call);

/* ---- before that ---- */

/* What the server itself has to say, into call->answer. */
void http_write_metrics(struct http_call *call);

/* A header of the answer; the texts are copied. */
void http_header(struct http_call *call, const char *name, const char *value);
/* The answer leaves a moment later, and nobody waits for that: whoever guesses passwords learns slowly. */
void http_answer_late(struct http_call *call);
/* Begins an answer in parts. */
void http_stream_begin(struct http_call *call, const char *content_type);
/* Sends what is in call->answer and empties it.  Waits while the client is slow.  False: the client has left
 * or wants only the headers, or the daemon stops. */
bool http_stream_send(struct http_call *call);

/* For streams: whether the request's credentials would still be accepted.  May hash a password. */
bool http_login_is_still_valid(struct http_call *call);
/* For streams: counts bytes of records that were read, and returns for how many ms the user is throttled. */
int64_t http_quota_read(struct http_call *call, int64_t bytes);
/* How many bytes of records an idle user may read at once; INT64_MAX: there is no limit. */
int64_t http_quota_read_burst(struct http_call *call);

#endif
