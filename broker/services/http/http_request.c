/* Takes a request from libevent to a running handler: guards, routing and the thread pools. */
#include "broker/core/request/call_access.h"
#include "broker/services/http/context.h"
#include "broker/services/http/http_guard.h"
#include "broker/services/http/http_internal.h"
#include "broker/services/http/http_quota.h"
#include "broker/services/http/http_tls.h"
#include "common/os/assertions.h"
#include "common/os/clock.h"

#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <event2/bufferevent_ssl.h>
#include <event2/event.h>
#include <event2/http_struct.h>
#include <event2/keyvalq_struct.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#define REASON_BYTES_MAX      1024
#define RESPONSE_BYTES_MAX    (256u << 20) /* enough for the metrics of a million partitions */
#define ARENA_BYTES_MAX       (64u << 20)
#define HEADER_OVERHEAD_BYTES 112u /* libevent makes three allocations for each */

#define API_THREADS_MAX       48u
#define API_REQUESTS_MIN      48u /* are taken however many others wait */
#define API_HASHERS_MAX       8u  /* of the threads for API requests */
#define QUEUE_HASHERS_MAX     2u  /* of the threads for queue requests */
#define SCRAPES_MAX           16u
#define SEARCHES_MAX          32u
#define FOLLOWERS_MAX         64u
#define REGISTRY_THREADS_MAX  16u
#define OTHER_CONNECTIONS     192u /* those that waiting requests cannot take */

_Static_assert(API_REQUESTS_MIN + SCRAPES_MAX + SEARCHES_MAX + FOLLOWERS_MAX < OTHER_CONNECTIONS &&
                   OTHER_CONNECTIONS < HTTP_CONNECTIONS_MIN,
               "a health probe must find a connection that can be closed for it");

/* Threads start on demand. The pools without a requests_max share one limit, which http_users.h divides.
 * search_turns.h limits how many searches read at once. */
static const struct {
    unsigned threads_max;
    unsigned requests_max;
    const char *what;
} pool_limits[HTTP_POOLS] = {
    [HTTP_ON_WORKER] = {API_THREADS_MAX, .what = "requests"},
    [HTTP_ON_SCRAPER] = {2, SCRAPES_MAX, "requests for metrics"},
    [HTTP_ON_SEARCHER] = {SEARCHES_MAX, SEARCHES_MAX, "searches"},
    [HTTP_ON_FOLLOWER] = {FOLLOWERS_MAX, FOLLOWERS_MAX, "searches that follow a topic"},
    [HTTP_ON_QUEUE] = {QUEUE_THREADS_MAX, .what = "requests"},
    [HTTP_ON_REGISTRY] = {REGISTRY_THREADS_MAX, .what = "requests"},
};

static bool counts_as_waiting(const struct http_pool *pools, enum http_executor executor)
{
    return http_runs_in_steps(executor) ||
           (executor == HTTP_ON_WORKER && pools[executor].requests >= API_REQUESTS_MIN);
}

static bool is_pool_full(const struct http_pool *pools, enum http_executor executor)
{
    if (counts_as_waiting(pools, executor))
        return pools[HTTP_ON_WORKER].requests + pools[HTTP_ON_QUEUE].requests +
                   pools[HTTP_ON_REGISTRY].requests >=
               pools[executor].requests_max;
    return pools[executor].requests >= pools[executor].requests_max;
}

enum pst_status http_start_pool(struct http_server *server, enum http_executor executor)
{
    static const char *const names[HTTP_POOLS] = {
        [HTTP_ON_WORKER] = "http-worker", [HTTP_ON_SCRAPER] = "http-metrics",
        [HTTP_ON_SEARCHER] = "search",    [HTTP_ON_FOLLOWER] = "follow",
        [HTTP_ON_QUEUE] = "http-queue",   [HTTP_ON_REGISTRY] = "http-registry"};
    struct http_pool *pool = &server->pools[executor];

    if (pool->workers != NULL)
        return PST_OK;
    pool->threads = 1;
    return workers_new(names[executor], 1, &pool->workers);
}

void http_limit_pools(struct http_server *server)
{
    unsigned shared_max = server->connections_max - OTHER_CONNECTIONS;

    for (unsigned i = 0; i < HTTP_POOLS; i++)
        server->pools[i].requests_max =
            pool_limits[i].requests_max > 0 ? pool_limits[i].requests_max : shared_max;
}

/* ---- the lifecycle of a request ---- */

static void free_request_body(struct http_call *call)
{
    free((void *)(uintptr_t)call->body.at);
    call->body = str_null();
}

static struct arena *take_request_arena(struct http_server *server)
{
    if (server->spare_arena_count == 0)
        return arena_new(ARENA_BYTES_MAX);
    return server->spare_arenas[--server->spare_arena_count];
}

static void return_request_arena(struct http_server *server, struct arena *arena)
{
    arena_clear(arena);
    arena_set_budget(arena, ARENA_BYTES_MAX);
    if (server->spare_arena_count < SPARE_ARENAS_MAX)
        server->spare_arenas[server->spare_arena_count++] = arena;
    else
        arena_free(arena);
}

void http_exchange_free(struct http_exchange *exchange)
{
    ASSERT_OWNER(exchange->server);
    free_request_body(&exchange->call);
    if (exchange->delay_event != NULL) {
        event_free(exchange->delay_event);
        list_remove(&exchange->delayed_link);
    }
    http_response_slot_free(exchange->response_slot);
    http_certificate_free(exchange->certificate);
    principal_unref(exchange->call.principal);
    buf_free(&exchange->call.response_body);
    return_request_arena(exchange->server, exchange->call.arena);
    free(exchange);
}

static struct bufferevent *socket_of(struct evhttp_request *request)
{
    return evhttp_connection_get_bufferevent(evhttp_request_get_connection(request));
}

void http_exchange_handled(struct http_exchange *exchange)
{
    free_request_body(&exchange->call);
    http_user_release(exchange);
    if (exchange->pool != NULL)
        exchange->pool->requests--;
    exchange->pool = NULL;
    if (exchange->request != NULL)
        http_connections_set_phase(exchange->server->connections, socket_of(exchange->request),
                                   exchange->has_logged_in ? HTTP_SENDING_TO_USER : HTTP_SENDING);
}

static void on_response_sent(struct evhttp_request *request, void *arg)
{
    const struct http_server *server = arg;

    http_connections_set_phase(server->connections, socket_of(request), HTTP_RECEIVING);
}

static void on_client_left(struct evhttp_connection *connection, void *arg)
{
    struct http_exchange *exchange = arg;

    (void)connection;
    /* libevent detaches a request whose response is incomplete, and we must free it */
    if (evhttp_request_get_connection(exchange->request) == NULL)
        evhttp_request_free(exchange->request);
    exchange->request = NULL;
    pthread_mutex_lock(&exchange->server->lock);
    exchange->gone = true;
    pthread_cond_broadcast(&exchange->server->moved);
    pthread_mutex_unlock(&exchange->server->lock);
    http_report_client_input(exchange);
}

/* Refuses changes for every user while penstock.http.write is false. */
static bool may_run(struct http_call *call)
{
    if (call->route->method == HTTP_GET || call->route->executor == HTTP_ON_REGISTRY ||
        OPTION_NOW(call->options, http_write))
        return true;
    http_problem(call, 403, NULL, NULL, "changes over HTTP are disabled: penstock.http.write is false");
    return false;
}

/* Rejects unknown parameters, because a misspelt filter would match every record. Names that start with
 * "_" are allowed, since clients use them to bypass caches. */
static bool check_parameters(struct http_call *call)
{
    struct str known = str_of(call->route->parameters);
    struct str name = http_query_find(&call->query, "name");

    if (str_is_null(known))
        return true;
    for (unsigned i = 0; i < call->query.count; i++) {
        struct str given = call->query.at[i].name;

        if (given.length == 0 || given.at[0] == '_' || str_list_has(known, given))
            continue;
        http_problem(call, 400, NULL, given.at, "unknown parameter '%.100s'; this route takes %s", given.at,
                     known.length == 0 ? "none" : known.at);
        return false;
    }
    if (str_is_null(name))
        return true;
    if (!str_equal_text(call->values[0], "-")) {
        http_problem(call, 400, NULL, "name",
                     "with the parameter 'name', the path must have '-' in place of the name");
        return false;
    }
    call->values[0] = name;
    return true;
}

/* Monitoring must work while the broker is behind. */
static bool trusts_metadata(struct http_call *call)
{
    if (call->route->audience == HTTP_FOR_SCRAPERS || !must_send_clients_away(call->admin->api))
        return true;
    http_header(call, "Retry-After", "5");
    http_problem(call, 503, NULL, NULL, "this broker's metadata may be out of date; use another broker");
    return false;
}

static void refuse_while_not_serving(struct http_call *call)
{
    http_header(call, "Retry-After", "1");
    http_problem(call, 503, NULL, NULL, "the broker is starting or stopping; /health/ready shows its state");
}

/* A stop does not wait for the requests that have not begun. */
static bool is_still_serving(struct http_exchange *exchange)
{
    bool is_shut;

    pthread_mutex_lock(&exchange->server->lock);
    is_shut = exchange->server->shut;
    pthread_mutex_unlock(&exchange->server->lock);
    if (is_shut)
        refuse_while_not_serving(&exchange->call);
    return !is_shut;
}

static void run_api_handler(struct http_exchange *exchange, bool has_waited)
{
    struct http_call *call = &exchange->call;
    struct http_slot turn;

    http_slot_await(call, "API handlers", API_HANDLERS_MAX, &turn);
    http_quota_resume(call);
    if (!has_waited || (is_still_serving(exchange) && http_admit_again(call)))
        call->route->handler(call);
    http_slot_release(&turn);
}

/* A request may run for long, so each user gets only a part of a pool's threads. */
static void run_in_slot(struct http_exchange *exchange)
{
    struct http_call *call = &exchange->call;
    enum http_executor executor = (enum http_executor)(exchange->pool - exchange->server->pools);
    struct http_slot slot;

    if (executor == HTTP_ON_SCRAPER) {
        call->route->handler(call);
    } else if (executor == HTTP_ON_WORKER) {
        if (http_user_admit(exchange))
            http_user_run(exchange, run_api_handler);
    } else if (http_runs_in_steps(executor)) {
        if (http_user_admit(exchange))
            call->route->handler(call);
    } else if (http_slot_take(call, pool_limits[executor].what, pool_limits[executor].requests_max, &slot)) {
        call->route->handler(call);
        http_slot_release(&slot);
    }
}

static void run_logged_in(struct worker_job *job)
{
    struct http_exchange *exchange = CONTAINER_OF(job, struct http_exchange, job);
    struct http_call *call = &exchange->call;

    if (trusts_metadata(call) && may_run(call) && check_parameters(call) && http_quota_begin(call))
        run_in_slot(exchange);
}

static void run_slow_login(struct worker_job *job)
{
    struct http_exchange *exchange = CONTAINER_OF(job, struct http_exchange, job);
    struct http_call *call = &exchange->call;

    if (!is_still_serving(exchange))
        return;
    if (call->route->audience == HTTP_FOR_LOGINS) {
        if (check_parameters(call))
            call->route->handler(call);
    } else if (http_login(call)) {
        *job = (struct worker_job){.run = run_logged_in};
        workers_submit(exchange->pool->workers, job);
    }
}

/* Any client can make the broker hash passwords, so those requests share a few ordering keys. */
static void run_handler(struct worker_job *job)
{
    struct http_exchange *exchange = CONTAINER_OF(job, struct http_exchange, job);
    struct http_call *call = &exchange->call;
    unsigned hashers = http_runs_in_steps(call->route->executor) ? QUEUE_HASHERS_MAX : API_HASHERS_MAX;

    if (call->route->audience == HTTP_FOR_LOGINS || http_login_may_hash(call)) {
        *job = (struct worker_job){.run = run_slow_login,
                                   .ordering_key = 1 + (uint64_t)exchange->begun_us % hashers};
        workers_submit(exchange->pool->workers, job);
    } else if (http_login(call)) {
        run_logged_in(job);
    }
}

bool http_admit_again(struct http_call *call)
{
    return http_login_again(call) && trusts_metadata(call) && may_run(call) && http_quota_begin(call);
}

/* The first step of a queue's handler never blocks. For a small request, it costs less than waking
 * a thread. */
static void start_handler(struct http_exchange *exchange)
{
    struct http_call *call = &exchange->call;

    if (call->route->executor != HTTP_ON_QUEUE || call->body.length > HTTP_SMALL_BODY_BYTES ||
        !http_login_is_quick(call))
        workers_submit(exchange->pool->workers, &exchange->job);
    else if (http_login(call))
        run_logged_in(&exchange->job);
}

/* Submits under the lock, so that http_server_shut either waits for the job or prevents it. Returns false
 * during startup and shutdown. */
static bool submit(struct http_exchange *exchange, enum http_executor executor)
{
    struct http_server *server = exchange->server;
    struct http_pool *pool = &server->pools[executor];
    bool serves;

    pthread_mutex_lock(&server->lock);
    serves = server->admin != NULL && http_start_pool(server, executor) == PST_OK;
    if (serves) {
        exchange->call.admin = server->admin;
        exchange->call.series = server->admin->series;
        exchange->pool = pool;
        exchange->job.run = run_handler;
        if (++pool->requests > pool->threads && pool->threads < pool_limits[executor].threads_max &&
            workers_resize(pool->workers, pool->threads + 1) == PST_OK)
            pool->threads++;
        http_connections_set_phase(server->connections, socket_of(exchange->request), HTTP_HANDLING);
        start_handler(exchange);
    }
    pthread_mutex_unlock(&server->lock);
    return serves;
}

/* Waiting requests are too many for the reserve. The client's next connection may get a lower descriptor. */
static void refuse_for_descriptors(struct http_call *call)
{
    http_header(call, "Connection", "close");
    http_header(call, "Retry-After", "1");
    http_problem(call, 429, NULL, NULL,
                 "this broker is near its limit on open files; use another broker, or raise the limit");
}

static void run(struct http_exchange *exchange)
{
    struct http_call *call = &exchange->call;
    const struct http_pool *pools = exchange->server->pools;
    enum http_executor executor = call->route->executor;

    if (executor == HTTP_ON_SEARCHER && http_query_flag(&call->query, "follow"))
        executor = HTTP_ON_FOLLOWER;
    if (executor == HTTP_ON_THREAD) {
        call->route->handler(call);
    } else if (executor == HTTP_ON_QUEUE && call->route->traffic == HTTP_READS_RECORDS &&
               call->body.length > HTTP_SMALL_BODY_BYTES) {
        http_problem(call, 413, NULL, NULL, "the body of a receive has at most %u bytes",
                     HTTP_SMALL_BODY_BYTES);
    } else if (counts_as_waiting(pools, executor) &&
               http_connections_uses_reserve(exchange->server->connections, socket_of(exchange->request))) {
        refuse_for_descriptors(call);
    } else if (executor == HTTP_ON_REGISTRY && call->body.length > HTTP_SMALL_BODY_BYTES &&
               pools[executor].requests >= API_REQUESTS_MIN) {
        http_header(call, "Retry-After", "1");
        http_problem(call, 429, NULL, NULL, "the registry is too busy for a large request; try again");
    } else if (is_pool_full(pools, executor)) {
        http_header(call, "Retry-After", "5");
        http_problem(call, 429, NULL, NULL, "%u %s are running; try again when one has ended",
                     pools[executor].requests_max, pool_limits[executor].what);
    } else if ((!counts_as_waiting(pools, executor) || http_count_memory(call)) &&
               !submit(exchange, executor)) {
        refuse_while_not_serving(call);
    }
}

/* ---- parsing libevent's request ---- */

static enum http_method method_of(const struct evhttp_request *request)
{
    switch (evhttp_request_get_command(request)) {
    case EVHTTP_REQ_GET:
    case EVHTTP_REQ_HEAD:
        return HTTP_GET;
    case EVHTTP_REQ_POST:
        return HTTP_POST;
    case EVHTTP_REQ_PATCH:
        return HTTP_PATCH;
    case EVHTTP_REQ_DELETE:
        return HTTP_DELETE;
    case EVHTTP_REQ_PUT:
        return HTTP_PUT;
    default:
        return 0;
    }
}

/* Returns whether the path is the schema registry's, and then leaves only the part below its root, without a
 * final slash. The console uses the root below /api/v1, because browsers send its cookie only there. */
static bool take_registry_root(const struct http_settings *settings, struct str *path)
{
    struct str rest = *path;

    if (!settings->is_registry_only) {
        str_take_prefix(&rest, "/api/v1");
        if (!str_take_prefix(&rest, HTTP_REGISTRY_PATH) || (rest.length > 0 && rest.at[0] != '/'))
            return false;
    }
    if (str_starts_with(rest, "/contexts/./")) /* the default context */
        str_take_prefix(&rest, "/contexts/.");
    if (str_ends_with(rest, "/"))
        rest.length--;
    *path = rest;
    return true;
}

/* Returns the route for the path and method. If there is none, returns NULL with the methods that the path
 * allows in *ret_methods. */
static const struct http_route *find_route(struct http_exchange *exchange, struct str path,
                                           enum http_method method, unsigned *ret_methods)
{
    const struct http_settings *settings = &exchange->server->settings;
    const struct http_route *routes =
        exchange->is_for_registry ? settings->registry_routes : settings->routes;
    unsigned count = exchange->is_for_registry ? settings->registry_route_count : settings->route_count;
    size_t root_length = exchange->is_for_registry ? strlen(HTTP_REGISTRY_PATH) : 0;
    struct http_call *call = &exchange->call;

    *ret_methods = 0;
    for (const struct http_route *route = routes; route < routes + count; route++) {
        if (route->method == method &&
            http_path_matches(path, route->path + root_length, call->arena, call->values))
            return route;
    }
    for (const struct http_route *route = routes; route < routes + count; route++) {
        if (route->method != method &&
            http_path_matches(path, route->path + root_length, call->arena, call->values))
            *ret_methods |= route->method;
    }
    return NULL;
}

static void refuse_method(struct http_call *call, unsigned methods)
{
    char allowed[64];

    snprintf(allowed, sizeof allowed, "%s%s%s%s%s", (methods & HTTP_GET) != 0 ? "GET, HEAD, " : "",
             (methods & HTTP_POST) != 0 ? "POST, " : "", (methods & HTTP_PATCH) != 0 ? "PATCH, " : "",
             (methods & HTTP_PUT) != 0 ? "PUT, " : "", (methods & HTTP_DELETE) != 0 ? "DELETE, " : "");
    allowed[strlen(allowed) - 2] = '\0';
    http_header(call, "Allow", allowed);
    http_problem(call, 405, NULL, NULL, "this path allows only %s", allowed);
}

/* The first value of each header that the server uses, or NULL. libevent owns them. */
struct request_headers {
    const char *accept_encoding, *authorization, *connection, *content_type, *cookie, *fetch_site,
        *forwarded_proto, *host, *if_none_match, *origin, *requested_with, *unknown_properties, *user_agent;
    const char *of_proxy; /* any other header that proxies add */
};

/* Also counts the memory that libevent needs for the headers. */
static struct request_headers read_request_headers(struct http_exchange *exchange)
{
#define HEADER(name, field)                                                                                  \
    {                                                                                                        \
        name, sizeof name - 1, offsetof(struct request_headers, field)                                       \
    }
    static const struct {
        const char *name;
        size_t length, offset;
    } known[] = {
        HEADER("Host", host),
        HEADER("Content-Type", content_type),
        HEADER("Accept-Encoding", accept_encoding),
        HEADER("Authorization", authorization),
        HEADER("Connection", connection),
        HEADER("User-Agent", user_agent),
        HEADER("Cookie", cookie),
        HEADER("Origin", origin),
        HEADER("Sec-Fetch-Site", fetch_site),
        HEADER("If-None-Match", if_none_match),
        HEADER("X-Requested-With", requested_with),
        HEADER("Confluent-Accept-Unknown-Properties", unknown_properties),
        HEADER("X-Forwarded-Proto", forwarded_proto),
        HEADER("Forwarded", of_proxy),
        HEADER("X-Forwarded-For", of_proxy),
        HEADER("X-Forwarded-Host", of_proxy),
        HEADER("X-Real-IP", of_proxy),
        HEADER("Via", of_proxy),
    };
#undef HEADER
    const struct evkeyval *header = evhttp_request_get_input_headers(exchange->request)->tqh_first;
    struct request_headers found = {0};

    exchange->header_bytes = exchange->request->headers_size;
    for (; header != NULL; header = header->next.tqe_next) {
        size_t length = strlen(header->key);

        exchange->header_bytes += HEADER_OVERHEAD_BYTES;
        for (size_t i = 0; i < sizeof known / sizeof known[0]; i++) {
            if (known[i].length == length && strcasecmp(known[i].name, header->key) == 0) {
                const char **value = (void *)((char *)&found + known[i].offset);

                *value = *value == NULL ? header->value : *value;
                break;
            }
        }
    }
    return found;
}

static bool is_header_value(const char *found, const char *value)
{
    return found != NULL && strcasecmp(found, value) == 0;
}

/* A client can add these headers, but cannot remove those that a proxy adds. With only proxy_pass, nginx
 * adds no header, but it sends HTTP/1.0 with "Connection: close", which browsers, curl and scrapers never
 * do. */
static bool is_proxied(const struct evhttp_request *request, const struct request_headers *headers)
{
    return headers->of_proxy != NULL || headers->forwarded_proto != NULL ||
           (request->major == 1 && request->minor == 0 && is_header_value(headers->connection, "close"));
}

static struct http_head read_head(const struct http_exchange *exchange, const struct request_headers *headers)
{
    return (struct http_head){.changes = method_of(exchange->request) != HTTP_GET,
                              .encrypted = exchange->server->certificates != NULL ||
                                           is_header_value(headers->forwarded_proto, "https"),
                              .has_body =
                                  evbuffer_get_length(evhttp_request_get_input_buffer(exchange->request)) > 0,
                              .host = headers->host,
                              .origin = headers->origin,
                              .fetch_site = headers->fetch_site,
                              .content_type = headers->content_type};
}

static bool copy_body(struct http_exchange *exchange)
{
    struct evbuffer *input = evhttp_request_get_input_buffer(exchange->request);
    size_t length = evbuffer_get_length(input);
    char *body;

    if (exchange->call.route->method == HTTP_GET)
        return true;
    body = malloc(length + 1);
    if (body == NULL)
        return false;
    exchange->call.body = str_of_bytes(body, length);
    if (evbuffer_remove(input, body, length) != (ev_ssize_t)length)
        return false;
    body[length] = '\0';
    return true;
}

static void note_registry_client(struct http_exchange *exchange, const struct request_headers *headers)
{
    bool asks = is_header_value(headers->unknown_properties, "true");

    exchange->call.takes_new_fields =
        asks || !OPTION_NOW(exchange->server->settings.options, registry_old_clients);
    exchange->call.may_be_old_java = !asks && str_starts_with(str_of(headers->user_agent), "Java/");
}

/* A registry's client whose URL lacks the root shows an error only if that has the registry's form. */
static bool refuse_missing_registry_root(struct http_exchange *exchange, struct str path)
{
    struct str first;

    if (exchange->is_for_registry || exchange->server->settings.registry_route_count == 0 ||
        !str_take_prefix(&path, "/") || !str_next_part(&path, '/', &first) ||
        !str_list_has(STR_LITERAL("subjects,schemas,compatibility,config,mode,contexts"), first))
        return false;
    exchange->is_for_registry = true;
    http_problem(&exchange->call, 404, NULL, NULL,
                 "the schema registry's URL ends with " HTTP_REGISTRY_PATH
                 "; add that path after the port in your client's URL");
    return true;
}

/* Applies the guards, finds the route and runs its handler. */
static void serve(struct http_exchange *exchange)
{
    struct http_call *call = &exchange->call;
    struct evhttp_request *request = exchange->request;
    const struct request_headers headers = read_request_headers(exchange);
    struct http_head head = read_head(exchange, &headers);
    struct str target = str_of(evhttp_request_get_uri(request));
    const char *question_mark = memchr(target.at, '?', target.length);
    struct str path =
        question_mark == NULL ? target : str_of_bytes(target.at, (size_t)(question_mark - target.at));
    unsigned methods;
    struct buf detail;
    int refused;

    exchange->is_for_registry = take_registry_root(&exchange->server->settings, &path);
    head.is_for_registry = exchange->is_for_registry;
    if (exchange->is_for_registry)
        note_registry_client(exchange, &headers);
    exchange->takes_gzip = headers.accept_encoding != NULL && strstr(headers.accept_encoding, "gzip") != NULL;
    exchange->authorization = arena_str_dup(call->arena, str_of(headers.authorization));
    exchange->host = arena_str_dup(call->arena, str_of(head.host));
    exchange->cookies = arena_str_dup(call->arena, str_of(headers.cookie));
    exchange->proxied = is_proxied(request, &headers);
    /* a proxy may not say that it ends TLS, but the browser does */
    exchange->encrypted = head.encrypted || (head.origin != NULL && strncmp(head.origin, "https://", 8) == 0);
    exchange->session_secret = arena_str_dup(call->arena, str_of(headers.requested_with));
    exchange->head_only = evhttp_request_get_command(request) == EVHTTP_REQ_HEAD;
    call->if_none_match = str_of(arena_str_dup(call->arena, str_of(headers.if_none_match)));
    if (refuse_missing_registry_root(exchange, path))
        return;
    buf_init(&detail, REASON_BYTES_MAX);
    refused = http_guard(&head, exchange->server->settings.options->http_hosts, &detail);
    if (refused != 0) {
        http_problem(call, refused, NULL, NULL, "%.*s", STR_FORMAT(buf_view(&detail)));
        buf_free(&detail);
        return;
    }
    buf_free(&detail);
    call->route = find_route(exchange, path, method_of(request), &methods);
    if (call->route == NULL && methods != 0)
        refuse_method(call, methods);
    else if (call->route == NULL && exchange->is_for_registry && str_starts_with(path, "/contexts/"))
        http_problem(call, 404, NULL, NULL,
                     "Penstock does not support contexts. Keep this client on its old registry: without "
                     "/contexts/NAME in its URL, it would get the default context's schemas.");
    else if (call->route == NULL)
        http_problem(call, 404, NULL, NULL,
                     exchange->is_for_registry ? "HTTP 404 Not Found" : "path not found");
    else if (question_mark != NULL && !http_query_parse(str_of(question_mark + 1), call->arena, &call->query))
        http_problem(call, 400, NULL, NULL, "the query string is malformed, or has too many parameters");
    else if (!copy_body(exchange))
        http_problem(call, 500, NULL, NULL, "out of memory");
    else
        run(exchange);
}

void http_on_request(struct evhttp_request *request, void *arg)
{
    struct http_server *server = arg;
    struct evhttp_connection *connection = evhttp_request_get_connection(request);
    const struct ssl_st *session = bufferevent_openssl_get_ssl(socket_of(request));
    struct http_exchange *exchange = calloc(1, sizeof *exchange);
    struct arena *arena = take_request_arena(server);
    struct http_peer peer;

    http_connections_keep_body(server->connections, socket_of(request),
                               evbuffer_get_length(evhttp_request_get_input_buffer(request)));
    http_connections_set_phase(server->connections, socket_of(request), HTTP_SENDING);
    evhttp_request_set_on_complete_cb(request, on_response_sent, server);
    http_connections_peer(server->connections, socket_of(request), &peer);
    if (exchange != NULL)
        exchange->call.principal =
            principal_new(STR_LITERAL("User"), STR_LITERAL("ANONYMOUS"), str_of(peer.host));
    if (exchange == NULL || arena == NULL || exchange->call.principal == NULL) {
        arena_free(arena);
        free(exchange);
        evhttp_send_error(request, HTTP_INTERNAL, NULL);
        return;
    }
    exchange->server = server;
    exchange->begun_us = clock_monotonic_us(&real_clock);
    exchange->request = request;
    exchange->certificate = session == NULL ? NULL : http_certificate_of(session);
    memcpy(exchange->peer, peer.text, sizeof peer.text);
    exchange->is_from_loopback = peer.is_loopback;
    exchange->call.arena = arena;
    exchange->call.health = server->settings.health;
    exchange->call.options = server->settings.options;
    list_init(&exchange->delayed_link);
    buf_init(&exchange->call.response_body, RESPONSE_BYTES_MAX);
    evhttp_connection_set_closecb(connection, on_client_left, exchange);
    serve(exchange);
    evbuffer_drain(evhttp_request_get_input_buffer(request), SIZE_MAX); /* a body that was not copied */
}
