#include "broker/admin/http_guard.h"
#include "broker/admin/http_internal.h"
#include "broker/admin/http_login.h"
#include "broker/admin/series.h"
#include "broker/listeners.h"
#include "broker/net/peer.h"
#include "broker/option_rules.h"
#include "broker/security/certificates.h"
#include "common/logger.h"
#include "common/tls.h"

#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <event2/bufferevent_ssl.h>
#include <event2/event.h>
#include <event2/keyvalq_struct.h>
#include <event2/listener.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

#define HEADERS_BYTES_MAX 8192
#define INPUT_BYTES_MAX   (HTTP_BODY_BYTES_MAX + 65536) /* unparsed, of one connection */
#define BACKLOG           128
#define REASON_BYTES_MAX  1024
#define ANSWER_BYTES_MAX  (256u << 20) /* metrics of a million partitions */
#define ARENA_BYTES_MAX   (64u << 20)
#define WORKERS           2

/* ---- the life of a request ---- */

void http_exchange_free(struct http_exchange *exchange)
{
    if (exchange->late_event != NULL) {
        event_free(exchange->late_event);
        list_remove(&exchange->late_link);
    }
    principal_unref(exchange->call.principal);
    buf_free(&exchange->call.answer);
    arena_free(exchange->call.arena);
    free(exchange);
}

static void on_client_left(struct evhttp_connection *connection, void *arg)
{
    struct http_exchange *exchange = arg;

    (void)connection;
    /* libevent detaches a request that has no complete response yet, and leaves it to us */
    if (evhttp_request_get_connection(exchange->request) == NULL)
        evhttp_request_free(exchange->request);
    exchange->request = NULL;
    pthread_mutex_lock(&exchange->server->lock);
    exchange->gone = true;
    pthread_cond_broadcast(&exchange->server->moved);
    pthread_mutex_unlock(&exchange->server->lock);
}

/* Whether changes are switched off, whoever asks. */
static bool may_run(struct http_call *call)
{
    if (call->route->method == HTTP_GET || OPTION_NOW(call->options, http_write))
        return true;
    http_problem(call, 403, NULL, NULL, "nothing is changed by HTTP here: penstock.http.write is false");
    return false;
}

static void run_handler(struct worker_job *job)
{
    struct http_exchange *exchange = CONTAINER_OF(job, struct http_exchange, job);
    struct http_server *server = exchange->server;
    bool searches = exchange->call.route->place == HTTP_ON_SEARCHER;

    if (http_login(&exchange->call, exchange->authorization) && may_run(&exchange->call))
        exchange->call.route->handler(&exchange->call);
    if (searches)
        server->searches--;
}

static bool is_searcher_free(struct http_server *server)
{
    if (++server->searches <= HTTP_SEARCHES_MAX)
        return true;
    server->searches--;
    return false;
}

/* Under the lock, so that http_server_shut sees the job or the handler no parts. */
static bool submit(struct http_exchange *exchange)
{
    struct http_server *server = exchange->server;
    const struct http_route *route = exchange->call.route;

    pthread_mutex_lock(&server->lock);
    exchange->call.admin = server->admin;
    exchange->call.series = server->series;
    if (server->admin != NULL)
        workers_submit(route->place == HTTP_ON_SEARCHER ? server->searchers : server->workers,
                       &exchange->job);
    pthread_mutex_unlock(&server->lock);
    return exchange->call.admin != NULL;
}

static void run(struct http_exchange *exchange)
{
    struct http_call *call = &exchange->call;

    if (call->route->audience == HTTP_FOR_ALL) {
        call->route->handler(call);
    } else if (call->route->place == HTTP_ON_SEARCHER && !is_searcher_free(exchange->server)) {
        http_header(call, "Retry-After", "5");
        http_problem(call, 429, NULL, NULL, "%u searches are running; try again when one has ended",
                     HTTP_SEARCHES_MAX);
    } else if (!submit(exchange)) {
        if (call->route->place == HTTP_ON_SEARCHER)
            exchange->server->searches--;
        http_header(call, "Retry-After", "1");
        http_problem(call, 503, NULL, NULL,
                     "the daemon is starting or stopping; /health/ready says how far it is");
    }
}

/* ---- from libevent's request to ours ---- */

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
    default:
        return 0;
    }
}

/* The routes of the path; *ret_methods: all that it has. */
static const struct http_route *find_route(struct http_exchange *exchange, struct str path,
                                           enum http_method method, unsigned *ret_methods)
{
    const struct http_settings *settings = &exchange->server->settings;

    *ret_methods = 0;
    for (unsigned i = 0; i < settings->route_count; i++) {
        const struct http_route *route = &settings->routes[i];

        if (!http_path_fits(path, route->path, exchange->call.arena, exchange->call.values))
            continue;
        *ret_methods |= route->method;
        if (route->method == method)
            return route;
    }
    return NULL;
}

static void refuse_method(struct http_call *call, unsigned methods)
{
    char allowed[64];

    snprintf(allowed, sizeof allowed, "%s%s%s%s", (methods & HTTP_GET) != 0 ? "GET, HEAD, " : "",
             (methods & HTTP_POST) != 0 ? "POST, " : "", (methods & HTTP_PATCH) != 0 ? "PATCH, " : "",
             (methods & HTTP_DELETE) != 0 ? "DELETE, " : "");
    allowed[strlen(allowed) - 2] = '\0';
    http_header(call, "Allow", allowed);
    http_problem(call, 405, NULL, NULL, "this path takes %s", allowed);
}

static struct http_head read_head(const struct http_exchange *exchange, bool has_body)
{
    struct evkeyvalq *headers = evhttp_request_get_input_headers(exchange->request);

    return (struct http_head){.changes = method_of(exchange->request) != HTTP_GET,
                              .encrypted = exchange->server->certificates != NULL,
                              .has_body = has_body,
                              .host = evhttp_find_header(headers, "Host"),
                              .origin = evhttp_find_header(headers, "Origin"),
                              .fetch_site = evhttp_find_header(headers, "Sec-Fetch-Site"),
                              .content_type = evhttp_find_header(headers, "Content-Type")};
}

static bool copy_body(struct http_exchange *exchange)
{
    struct evbuffer *input = evhttp_request_get_input_buffer(exchange->request);
    size_t length = evbuffer_get_length(input);
    char *body = arena_alloc(exchange->call.arena, length + 1);

    if (body == NULL || evbuffer_copyout(input, body, length) != (ev_ssize_t)length)
        return false;
    body[length] = '\0';
    exchange->call.body = str_of_bytes(body, length);
    return true;
}

static void put_common_headers(struct evhttp_request *request)
{
    static const struct {
        const char *name;
        const char *value;
    } common[] = {
        {"Content-Security-Policy", "default-src 'none'; script-src 'self'; style-src 'self'; img-src "
                                    "'self'; connect-src 'self'; base-uri "
                                    "'none'; form-action 'none'; frame-ancestors 'none'; "
                                    "require-trusted-types-for 'script'; trusted-types "
                                    "'none'"},
        {"X-Content-Type-Options", "nosniff"},
        {"Referrer-Policy", "no-referrer"},
        {"Cross-Origin-Resource-Policy", "same-origin"},
        {"X-Frame-Options", "DENY"},
        {"Cache-Control", "no-store"},
    };

    for (size_t i = 0; i < sizeof common / sizeof common[0]; i++)
        evhttp_add_header(evhttp_request_get_output_headers(request), common[i].name, common[i].value);
}

/* Passes the guards, finds the route and runs it. */
static void serve(struct http_exchange *exchange)
{
    struct http_call *call = &exchange->call;
    struct evhttp_request *request = exchange->request;
    struct evkeyvalq *headers = evhttp_request_get_input_headers(request);
    const char *encoding = evhttp_find_header(headers, "Accept-Encoding");
    struct http_head head =
        read_head(exchange, evbuffer_get_length(evhttp_request_get_input_buffer(request)) > 0);
    struct str target = str_of(evhttp_request_get_uri(request));
    const char *question = memchr(target.at, '?', target.length);
    struct str path = question == NULL ? target : str_of_bytes(target.at, (size_t)(question - target.at));
    unsigned methods;
    struct buf detail;
    int refused;

    exchange->takes_gzip = encoding != NULL && strstr(encoding, "gzip") != NULL;
    exchange->authorization =
        arena_str_dup(call->arena, str_of(evhttp_find_header(headers, "Authorization")));
    call->if_none_match =
        str_of(arena_str_dup(call->arena, str_of(evhttp_find_header(headers, "If-None-Match"))));
    buf_init(&detail, REASON_BYTES_MAX);
    refused =
        http_guard(&head, exchange->server->settings.options->http_hosts, exchange->server->machine, &detail);
    if (refused != 0) {
        http_problem(call, refused, NULL, NULL, "%.*s", STR_FORMAT(buf_view(&detail)));
        buf_free(&detail);
        return;
    }
    buf_free(&detail);
    call->route = find_route(exchange, path, method_of(request), &methods);
    if (call->route == NULL && methods != 0)
        refuse_method(call, methods);
    else if (call->route == NULL)
        http_problem(call, 404, NULL, NULL, "there is nothing at this path");
    else if (question != NULL &&
             !http_query_parse(str_of_bytes(question + 1, target.length - path.length - 1), call->arena,
                               &call->query))
        http_problem(call, 400, NULL, NULL, "the part after '?' is not well formed");
    else if (!copy_body(exchange))
        http_problem(call, 500, NULL, NULL, "out of memory");
    else
        run(exchange);
}

/* As permissions have it. */
static void find_host(struct evhttp_connection *connection, char ret[PEER_HOST_BYTES])
{
    int fd = bufferevent_getfd(evhttp_connection_get_bufferevent(connection));
    struct sockaddr_storage peer = {0};
    socklen_t length = sizeof peer;

    (void)getpeername(fd, (struct sockaddr *)&peer, &length); /* it may be gone already */
    peer_host(&peer, ret);
}

static void on_request(struct evhttp_request *request, void *arg)
{
    struct http_server *server = arg;
    struct evhttp_connection *connection = evhttp_request_get_connection(request);
    struct http_exchange *exchange = calloc(1, sizeof *exchange);
    struct arena *arena = arena_new(ARENA_BYTES_MAX);
    char host[PEER_HOST_BYTES];

    find_host(connection, host);
    if (exchange != NULL)
        exchange->call.principal = principal_new(STR_LITERAL("User"), STR_LITERAL("ANONYMOUS"), str_of(host));
    if (exchange == NULL || arena == NULL || exchange->call.principal == NULL) {
        arena_free(arena);
        free(exchange);
        evhttp_send_error(request, HTTP_INTERNAL, NULL);
        return;
    }
    exchange->server = server;
    exchange->begun_us = clock_monotonic_us(&real_clock);
    exchange->request = request;
    exchange->job.run = run_handler;
    exchange->call.arena = arena;
    exchange->call.health = server->settings.health;
    exchange->call.options = server->settings.options;
    list_init(&exchange->late_link);
    buf_init(&exchange->call.answer, ANSWER_BYTES_MAX);
    evhttp_connection_set_closecb(connection, on_client_left, exchange);
    put_common_headers(request);
    serve(exchange);
}

/* ---- connections ---- */

/* libevent tells nobody that a connection has ended, so each is held until it is found given up: without
 * callbacks. */
static void forget_ended(struct http_server *server)
{
    unsigned kept = 0;

    for (unsigned i = 0; i < server->connection_count; i++) {
        struct bufferevent *connection = server->connections[i];
        void *owner;

        bufferevent_getcb(connection, NULL, NULL, NULL, &owner);
        if (owner != NULL)
            server->connections[kept++] = connection;
        else
            bufferevent_decref(connection);
    }
    server->connection_count = kept;
}

static void accept_http(struct http_server *server, bool accepts)
{
    for (unsigned i = 0; i < server->bound_count; i++) {
        struct evconnlistener *listener = evhttp_bound_socket_get_listener(server->bound[i]);

        if (accepts)
            evconnlistener_enable(listener);
        else
            evconnlistener_disable(listener);
    }
}

/* New ones wait in the kernel's queue while there are too many. */
static void on_sweep(evutil_socket_t fd, short what, void *arg)
{
    struct http_server *server = arg;
    bool was_full = server->connection_count == HTTP_CONNECTIONS_MAX;

    (void)fd;
    (void)what;
    forget_ended(server);
    if (was_full && server->connection_count < HTTP_CONNECTIONS_MAX)
        accept_http(server, true);
    if (server->connection_count == 0)
        event_del(server->sweep);
}

static struct bufferevent *new_socket(struct http_server *server)
{
    struct tls_context *context;
    struct ssl_st *session;

    if (server->certificates == NULL)
        return bufferevent_socket_new(server->base, -1, BEV_OPT_CLOSE_ON_FREE);
    certificates_watch(server->certificates, server->workers, &real_clock);
    context = certificates_context(server->certificates, 0);
    session = tls_context_session(context);
    tls_context_unref(context);
    return session == NULL ? NULL
                           : bufferevent_openssl_socket_new(server->base, -1, session,
                                                            BUFFEREVENT_SSL_ACCEPTING, BEV_OPT_CLOSE_ON_FREE);
}

/* libevent limits headers and bodies, but not its input buffer, which grows while a client sends requests and
 * reads no responses.  After the shutdown libevent sees the connection end and frees it. */
static void limit_input(struct evbuffer *input, const struct evbuffer_cb_info *info, void *connection)
{
    const struct linger reset = {.l_onoff = 1}; /* a client that is blocked in send notices only a reset */

    if (info->n_added == 0 || evbuffer_get_length(input) <= INPUT_BYTES_MAX)
        return;
    setsockopt(bufferevent_getfd(connection), SOL_SOCKET, SO_LINGER, &reset, sizeof reset);
    shutdown(bufferevent_getfd(connection), SHUT_RDWR);
}

static struct bufferevent *open_http_connection(struct event_base *base, void *arg)
{
    const struct timeval interval = {.tv_usec = 100000};
    struct http_server *server = arg;
    struct bufferevent *connection = new_socket(server);

    (void)base;
    if (connection != NULL)
        evbuffer_add_cb(bufferevent_get_input(connection), limit_input, connection);
    if (connection == NULL || server->connection_count == HTTP_CONNECTIONS_MAX)
        return connection;
    bufferevent_incref(connection);
    server->connections[server->connection_count++] = connection;
    if (server->connection_count == 1)
        event_add(server->sweep, &interval);
    if (server->connection_count == HTTP_CONNECTIONS_MAX)
        accept_http(server, false);
    return connection;
}

/* ---- life ---- */

static void on_http_mail(evutil_socket_t fd, short what, void *arg)
{
    struct http_server *server = arg;

    (void)fd;
    (void)what;
    mailbox_deliver(server->box);
}

static void *serve_http(void *arg)
{
    const struct http_server *server = arg;

    event_base_dispatch(server->base);
    return NULL;
}

/* Where nobody chose the port, another daemon on this machine may have it. */
static enum pst_status open_http_sockets(struct http_server *server, const struct listener_address *at,
                                         struct listen_sockets *ret)
{
    enum pst_status status = listen_sockets_open(at->host, at->port, BACKLOG, NULL, ret);

    if (status == PST_BUSY &&
        !options_is_set(server->settings.options, options_find("penstock.http.listener")))
        status = listen_sockets_open(at->host, 0, BACKLOG, NULL, ret);
    return status;
}

static enum pst_status listen_http(struct http_server *server, struct buf *reason)
{
    const char *address = server->settings.options->http_listener;
    struct listener_addresses parsed;
    struct listen_sockets sockets;
    const struct listener_address *at = &parsed.at[0];
    enum pst_status status = options_http_listener(server->settings.options, &parsed, reason);

    if (status == PST_OK && strcmp(at->name, "HTTPS") == 0) {
        parsed.at[0].protocol = LISTENER_SSL;
        status = certificates_new(server->settings.options, &parsed, &server->certificates, reason);
    }
    if (status != PST_OK)
        return status;
    status = open_http_sockets(server, at, &sockets);
    if (status != PST_OK) {
        buf_printf(reason, "'%s': %s", address,
                   status == PST_BUSY        ? "the port is in use"
                   : status == PST_NOT_FOUND ? "the host is unknown, or is not this machine"
                                             : pst_status_text(status));
        return status;
    }
    snprintf(server->address, sizeof server->address,
             strchr(at->host, ':') == NULL ? "%s://%s:%u" : "%s://[%s]:%u",
             server->certificates == NULL ? "http" : "https",
             listener_host_is_wildcard(at->host) ? server->machine : at->host, socket_port(sockets.fds[0]));
    LOG_INFO("http.listening", "address=%s:%u", at->host, socket_port(sockets.fds[0]));
    for (unsigned i = 0; i < sockets.count && status == PST_OK; i++) {
        server->bound[i] = evhttp_accept_socket_with_handle(server->http, sockets.fds[i]);
        status = server->bound[i] != NULL ? PST_OK : PST_NOMEM;
        server->bound_count += server->bound[i] != NULL;
    }
    return status;
}

static enum pst_status prepare_http(struct http_server *server)
{
    enum pst_status status = mailbox_new(&server->box);

    if (status == PST_OK)
        status = workers_new("http-worker", WORKERS, &server->workers);
    if (status == PST_OK)
        status = workers_new("search", HTTP_SEARCHES_MAX, &server->searchers);
    if (status != PST_OK)
        return status;
    server->base = event_base_new();
    server->http = server->base == NULL ? NULL : evhttp_new(server->base);
    if (server->http == NULL)
        return PST_NOMEM;
    server->box_event =
        event_new(server->base, mailbox_fd(server->box), EV_READ | EV_PERSIST, on_http_mail, server);
    server->sweep = event_new(server->base, -1, EV_PERSIST, on_sweep, server);
    if (server->box_event == NULL || event_add(server->box_event, NULL) != 0 || server->sweep == NULL)
        return PST_NOMEM;
    evhttp_set_gencb(server->http, on_request, server);
    evhttp_set_bevcb(server->http, open_http_connection, server);
    evhttp_set_allowed_methods(server->http, UINT16_MAX); /* the others get an answer of ours */
    evhttp_set_max_headers_size(server->http, HEADERS_BYTES_MAX);
    evhttp_set_max_body_size(server->http, HTTP_BODY_BYTES_MAX);
    evhttp_set_timeout(server->http, HTTP_SILENCE_SECONDS);
    if (gethostname(server->machine, sizeof server->machine) != 0)
        server->machine[0] = '\0';
    server->machine[sizeof server->machine - 1] = '\0';
    return PST_OK;
}

enum pst_status http_server_start(const struct http_settings *settings, struct http_server **ret,
                                  struct buf *messages)
{
    struct http_server *server;
    struct buf reason;
    enum pst_status status;

    *ret = NULL;
    if (settings->options->http_listener[0] == '\0')
        return PST_OK;
    server = calloc(1, sizeof *server);
    if (server == NULL)
        return PST_NOMEM;
    list_init(&server->late);
    pthread_mutex_init(&server->lock, NULL);
    pthread_cond_init(&server->moved, NULL);
    buf_init(&reason, REASON_BYTES_MAX);
    server->settings = *settings;
    status = prepare_http(server);
    if (status == PST_OK)
        status = listen_http(server, &reason);
    if (status == PST_OK && pthread_create(&server->thread, NULL, serve_http, server) != 0)
        status = PST_NOMEM;
    if (status == PST_OK) {
        server->running = true;
        pthread_setname_np(server->thread, "http");
        *ret = server;
    } else {
        buf_printf(messages, "error: penstock.http.listener: %.*s\n",
                   STR_FORMAT(reason.length > 0 ? buf_view(&reason) : str_of(pst_status_text(status))));
        http_server_stop(server);
    }
    buf_free(&reason);
    return status;
}

const char *http_server_address(const struct http_server *server)
{
    return server == NULL ? NULL : server->address;
}

void http_server_serve(struct http_server *server, const struct admin *admin)
{
    if (server == NULL)
        return;
    server->series = series_start(admin); /* without it the charts are empty */
    pthread_mutex_lock(&server->lock);
    server->admin = admin;
    pthread_mutex_unlock(&server->lock);
}

void http_server_shut(struct http_server *server)
{
    if (server == NULL)
        return;
    pthread_mutex_lock(&server->lock);
    server->admin = NULL;
    server->shut = true;
    pthread_cond_broadcast(&server->moved);
    pthread_mutex_unlock(&server->lock);
    workers_drain(server->workers);
    workers_drain(server->searchers);
    series_stop(server->series);
    server->series = NULL;
}

struct end_mail {
    struct mail mail;
    struct event_base *base;
};

static void end_http_loop(struct mail *mail)
{
    event_base_loopbreak(CONTAINER_OF(mail, struct end_mail, mail)->base);
}

void http_server_stop(struct http_server *server)
{
    struct end_mail end = {.mail.deliver = end_http_loop};

    if (server == NULL)
        return;
    http_server_shut(server);
    workers_free(server->workers);
    workers_free(server->searchers);
    if (server->running) {
        end.base = server->base;
        mailbox_post(server->box, &end.mail); /* after the answers of the workers */
        pthread_join(server->thread, NULL);
    }
    if (server->box_event != NULL)
        event_free(server->box_event);
    if (server->http != NULL)
        evhttp_free(server->http);
    while (!list_is_empty(&server->late))
        http_exchange_free(CONTAINER_OF(server->late.next, struct http_exchange, late_link));
    forget_ended(server);
    if (server->sweep != NULL)
        event_free(server->sweep);
    if (server->base != NULL)
        event_base_free(server->base);
    mailbox_free(server->box, NULL);
    certificates_free(server->certificates);
    pthread_cond_destroy(&server->moved);
    pthread_mutex_destroy(&server->lock);
    free(server);
}
