/* One request to the HTTP server, from its headers to the end of its response.
 *
 * A handler runs in the thread pool that its route names. It may block there, and owns the call until it
 * ends it. Only the server's thread touches libevent's objects, so a large response delays no other
 * request. */
#ifndef PENSTOCK_BROKER_SERVICES_HTTP_HTTP_CALL_H
#define PENSTOCK_BROKER_SERVICES_HTTP_HTTP_CALL_H

#include "broker/services/http/http_path.h"
#include "common/arena.h"
#include "common/buf.h"
#include "common/json/json_reader.h"
#include "common/list.h"
#include "protocol/access/principal.h"

#include <stdbool.h>

struct admin;
struct broker_options;
struct quota_client;
struct series;
struct http_call;

enum http_method {
    HTTP_GET = 1, /* includes HEAD */
    HTTP_POST = 2,
    HTTP_PATCH = 4,
    HTTP_DELETE = 8,
    HTTP_PUT = 16,
};

/* Each executor has its own threads and queue, so that no kind of request can starve another. */
enum http_executor {
    HTTP_ON_WORKER,   /* short tasks, and tasks that wait for a Kafka response */
    HTTP_ON_SCRAPER,  /* metrics */
    HTTP_ON_SEARCHER, /* record searches */
    HTTP_ON_FOLLOWER, /* record searches with follow=1; chosen by the server, never by a route */
    HTTP_ON_QUEUE,    /* jobs of share groups; the handlers wait without a thread */
    HTTP_ON_REGISTRY, /* the schema registry, whose handlers apply penstock.http.write themselves */
    HTTP_ON_THREAD,   /* the server's own thread: data in memory that needs no authentication */
};
#define HTTP_POOLS HTTP_ON_THREAD

/* Which byte-rate quota applies to a route. */
enum http_traffic {
    HTTP_NO_RECORDS,
    HTTP_READS_RECORDS,
    HTTP_WRITES_RECORDS,
    HTTP_SERVES_SERIALIZERS, /* none, and an allowance beyond the request quota, because a refusal fails the
                                client */
};

#define HTTP_CLIENT_ID     "console" /* the client id of all HTTP requests, for quotas */

#define HTTP_REGISTRY_PATH "/registry"
#define HTTP_REGISTRY_JSON "application/vnd.schemaregistry.v1+json"

enum http_audience {
    HTTP_FOR_ALL, /* no authentication; also served during startup and shutdown; `admin` is NULL */
    /* if Kafka clients need no credentials, anonymous requests are allowed from any host */
    HTTP_FOR_SCRAPERS,
    /* If Kafka clients need no credentials, anonymous requests are allowed from this machine, and from
     * others with penstock.http.anonymous. Changes also need penstock.http.write. */
    HTTP_FOR_USERS,
    HTTP_FOR_LOGINS, /* the handler authenticates; neither quotas nor penstock.http.write apply */
};

struct http_route {
    enum http_method method;
    const char *path; /* "{}" matches any segment */
    enum http_executor executor;
    enum http_audience audience;
    void (*handler)(struct http_call *call);
    /* The accepted query parameters, separated by commas; if NULL, they are not checked. If the list has
     * "name", the path segment "-" stands for that parameter's value, because browsers remove the segments
     * "." and "..". */
    const char *parameters;
    enum http_traffic traffic;
};

struct http_call {
    const struct admin *admin;            /* the parts of the broker */
    const struct health *health;          /* never NULL */
    const struct broker_options *options; /* the options in effect */
    struct series *series;                /* may be NULL */
    struct principal *principal;          /* the user who sent the request */
    struct arena *arena;
    const struct http_route *route;
    struct str values[HTTP_VALUES_MAX]; /* the path segments that matched "{}" */
    struct http_query query;
    struct str body;
    struct json_reader body_reader; /* see api_body */
    struct str if_none_match;       /* the If-None-Match header; null if absent */
    bool takes_new_fields;          /* of the registry; see penstock.registry.old.clients */
    bool may_be_old_java;           /* has the JDK's User-Agent, and does not ask for those fields */

    /* The handler writes the response body here. */
    struct buf response_body;

    void *state; /* for a handler that runs in steps */

    /* written by other_brokers.h */
    bool lacks_groups; /* a list of groups has missed a coordinator */
    struct silent_broker *silent_brokers;
};

/* Returns a static text such as "Not Found". */
const char *http_status_title(int status);

/* ---- exactly one of these ends the call, which must not be used afterwards ---- */

/* Sends the body that the handler has written to the call. */
void http_respond(struct http_call *call, int status, const char *content_type);
/* Like http_respond, for a body that is already gzipped. Decompresses it if the client does not accept
 * gzip. */
void http_respond_gzipped(struct http_call *call, int status, const char *content_type);
/* Sends an error as application/problem+json. `code` is Kafka's name for the error, and `field` names the
 * invalid field or parameter. Both may be NULL. A request to the schema registry gets that API's format. */
void http_problem(struct http_call *call, int status, const char *code, const char *field, const char *format,
                  ...) PRINTF_LIKE(5, 6);
/* Ends a streamed response. */
void http_stream_end(struct http_call *call);

/* ---- before the call ends ---- */

/* Appends the HTTP server's own metrics to the response body. */
void http_write_metrics(struct http_call *call);

/* Adds a response header. Copies both strings. */
void http_header(struct http_call *call, const char *name, const char *value);
/* Sends no response within `delay_ms` from now, which slows down password guessing. Only a stream blocks its
 * thread meanwhile. */
void http_delay_response(struct http_call *call, int64_t delay_ms);
/* Starts a streamed response. */
void http_stream_begin(struct http_call *call, const char *content_type);
/* Sends the buffered part of the body and empties the buffer. Blocks while the client is slow. Returns
 * false if the client has disconnected or sent HEAD, if the broker is stopping, or if out of memory. */
bool http_stream_send(struct http_call *call);
/* The same, but waits at most `wait_us` for the client. Returns PST_TIMEOUT if the client is still behind;
 * the bytes are on their way nevertheless. Returns PST_CLOSED where http_stream_send returns false. */
enum pst_status http_stream_send_within(struct http_call *call, int64_t wait_us);
/* Pauses a stream; `wait_us` may be 0. Returns false, at once, when the client disconnects or the broker
 * stops. */
bool http_stream_wait(struct http_call *call, int64_t wait_us);

/* For streams: returns whether the request's credentials would still be accepted. May hash a password. */
bool http_login_is_still_valid(struct http_call *call);
/* For streams: charges record bytes to the user's quota, and returns the throttle time in ms. */
int64_t http_quota_read(struct http_call *call, int64_t bytes);
/* Likewise for the CPU time that the handler has used since the last charge. */
int64_t http_quota_work(struct http_call *call);
/* Returns how many record bytes an idle user may read at once, or INT64_MAX if there is no limit. */
int64_t http_quota_read_burst(struct http_call *call);
/* For a call that has waited: returns false, and ends the call, if the request would be refused if it came
 * now, because of its credentials, a quota or an option. */
bool http_admit_again(struct http_call *call);
/* Returns the user's quotas, which are borrowed until the handler's step ends, or NULL if there are none. */
struct quota_client *http_quota_client(struct http_call *call);

/* Counts `bytes`, instead of what it counted before, against the user's share of the memory for responses
 * that wait for slow clients. Returns false, and changes nothing, if there is no room. http_respond calls it;
 * the handler of a stream calls it for what it has not sent yet. */
MUST_CHECK bool http_hold_bytes(struct http_call *call, size_t bytes);

/* ---- for HTTP_ON_QUEUE and HTTP_ON_REGISTRY: a handler runs in steps, with no thread between them ---- */

typedef void (*http_step)(struct http_call *call);

/* Ends the current step. The handler then passes the call to another thread, which must not end it. */
void http_suspend(struct http_call *call);
/* Runs the next step in the pool, of whose threads a user gets four. Any thread. */
void http_resume(struct http_call *call, http_step step);
/* The same on the server's thread, for a last step that only writes a small response. */
void http_resume_briefly(struct http_call *call, http_step step);
/* Returns whether the client of a suspended call has closed its connection. Thread: the server's. */
bool http_client_has_left(struct http_call *call);
/* Calls `on_input` once, when the client of a suspended call disconnects or sends more, or when the server
 * needs the room for another request. Returns false if it is gone already, or if out of memory. The watch
 * must end before http_resume. Thread: the server's. */
MUST_CHECK bool http_watch_client(struct http_call *call, http_step on_input);
void http_unwatch_client(struct http_call *call);

/* ---- slots count the running requests of one kind, so that one user cannot take them all ---- */

/* The owner keeps it alive until http_slot_release, which may follow the end of the call. */
struct http_slot {
    struct list link;
    const char *kind;
    struct principal *principal;
    size_t amount; /* 1, or a number of bytes */
};

/* A user gets half of the `count_max` slots, rounded up. Anonymous requests may take all, because their
 * senders cannot be told apart. `kind` is a static text in the plural, such as "searches". Returns false, and
 * ends the call with status 429, if no slot is free. */
MUST_CHECK bool http_slot_take(struct http_call *call, const char *kind, unsigned count_max,
                               struct http_slot *ret);
/* The same, but waits until a slot is free. All callers wait in one line, so none may exceed its
 * user's half. */
void http_slot_await(struct http_call *call, const char *kind, unsigned count_max, struct http_slot *ret);
/* The same for a user's half of `bytes_max`. A user's first slot may exceed the half, and the first of all
 * may have any size. Returns false, without ending the call, if there is no room. */
MUST_CHECK bool http_slot_take_bytes(struct http_call *call, const char *kind, size_t bytes, size_t bytes_max,
                                     struct http_slot *ret);
/* Changes the size of such a slot. Returns false, and changes nothing, if there is no room. */
MUST_CHECK bool http_slot_resize(struct http_slot *slot, size_t bytes, size_t bytes_max);
void http_slot_release(struct http_slot *slot);

#endif
