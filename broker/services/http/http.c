#include "broker/core/net/epoll_base.h"
#include "broker/core/options/environment.h"
#include "broker/core/options/listeners.h"
#include "broker/core/reconfig/option_rules.h"
#include "broker/core/security/certificates.h"
#include "broker/services/http/http_internal.h"
#include "broker/services/http/http_quota.h"
#include "broker/services/http/http_tls.h"
#include "common/auth/tls.h"
#include "common/minmax.h"
#include "common/os/assertions.h"
#include "common/os/logger.h"
#include "common/os/memory.h"
#include "common/os/monotonic_cond.h"
#include "common/os/thread.h"
#include "common/text/severity.h"

#include <errno.h>
#include <event2/bufferevent.h>
#include <event2/bufferevent_ssl.h>
#include <event2/event.h>
#include <event2/listener.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define BACKLOG          HTTP_CONNECTIONS_MAX
#define ACCEPT_PAUSE_MS  250
#define REASON_BYTES_MAX 1024

/* ---- connections ---- */

static struct bufferevent *new_tls_socket(struct http_server *server)
{
    const struct http_login_rules *rules = &server->login_rules;
    struct tls_context *context = certificates_context(server->certificates, 0);
    struct ssl_st *session = tls_context_session(context);

    tls_context_unref(context);
    if (session == NULL)
        return NULL;
    if (!rules->https_verifies_in_handshake && (rules->https_client_auth != TLS_CLIENT_AUTH_NONE ||
                                                rules->listener_client_auth != TLS_CLIENT_AUTH_NONE))
        http_tls_request_certificate(session, rules->https_client_auth != TLS_CLIENT_AUTH_NONE);
    return bufferevent_openssl_socket_new(server->base, -1, session, BUFFEREVENT_SSL_ACCEPTING,
                                          BEV_OPT_CLOSE_ON_FREE);
}

static void on_accept_again(evutil_socket_t fd, short what, void *arg)
{
    const struct http_server *server = arg;

    (void)fd;
    (void)what;
    for (unsigned i = 0; i < server->bound_count; i++)
        evconnlistener_enable(evhttp_bound_socket_get_listener(server->bound[i]));
}

/* libevent accepts until the backlog is empty. During a flood it would then neither close evicted
 * connections nor read a health probe's request before that connection is evicted too. So accepting pauses
 * for one turn of the loop. */
static void yield_accepting(struct http_server *server)
{
    const struct timeval at_once = {0};

    if (evtimer_add(server->accept_again, &at_once) != 0)
        return;
    for (unsigned i = 0; i < server->bound_count; i++)
        evconnlistener_disable(evhttp_bound_socket_get_listener(server->bound[i]));
}

static void end_accept_pause(evutil_socket_t fd, short what, void *listener)
{
    (void)fd;
    (void)what;
    evconnlistener_enable(listener);
}

/* Without a free descriptor the connection stays in the backlog, and libevent would try again at once. */
static void on_accept_error(struct evconnlistener *listener, void *http)
{
    const struct timeval pause = {.tv_usec = ACCEPT_PAUSE_MS * 1000};
    int error = errno;

    (void)http;
    LOG_ERROR("http.paused", "reason=\"%s\" pause_ms=%d", strerror(error), ACCEPT_PAUSE_MS);
    if (event_base_once(evconnlistener_get_base(listener), -1, EV_TIMEOUT, end_accept_pause, listener,
                        &pause) == 0)
        evconnlistener_disable(listener);
}

static struct bufferevent *open_http_connection(struct event_base *base, void *arg)
{
    struct http_server *server = arg;
    struct bufferevent *socket = server->certificates == NULL
                                     ? bufferevent_socket_new(base, -1, BEV_OPT_CLOSE_ON_FREE)
                                     : new_tls_socket(server);

    if (socket != NULL && http_connections_add(server->connections, socket))
        yield_accepting(server);
    return socket;
}

/* Runs on a timer, so that even the first client after the files have changed gets the new certificate. */
static void on_tls_watch(evutil_socket_t fd, short what, void *arg)
{
    struct http_server *server = arg;
    enum http_executor executor = server->settings.is_registry_only ? HTTP_ON_REGISTRY : HTTP_ON_SCRAPER;

    (void)fd;
    (void)what;
    pthread_mutex_lock(&server->lock);
    if (!server->shut && http_start_pool(server, executor) == PST_OK)
        certificates_watch(server->certificates, server->pools[executor].workers, &real_clock);
    pthread_mutex_unlock(&server->lock);
}

static enum pst_status start_tls(struct http_server *server, struct listener_addresses *address,
                                 struct buf *reason)
{
    const struct timeval interval = {.tv_sec = 1};
    enum pst_status status;

    address->at[0].protocol = LISTENER_SSL;
    status = certificates_new(server->settings.options, address, &server->certificates, reason);
    if (status != PST_OK)
        return status;
    server->tls_watch = event_new(server->base, -1, EV_PERSIST, on_tls_watch, server);
    return server->tls_watch != NULL && event_add(server->tls_watch, &interval) == 0 ? PST_OK : PST_NOMEM;
}

/* ---- lifecycle ---- */

static void on_http_mail(evutil_socket_t fd, short what, void *arg)
{
    struct http_server *server = arg;

    (void)fd;
    (void)what;
    mailbox_deliver(server->box);
}

static void on_own_http_mail(evutil_socket_t fd, short what, void *arg)
{
    struct http_server *server = arg;

    (void)fd;
    (void)what;
    while (server->own_mail != NULL) {
        struct mail *mail = server->own_mail;

        server->own_mail = mail->next;
        mail->deliver(mail);
    }
}

static _Thread_local const struct http_server *server_of_thread;

static void *serve_http(void *arg)
{
    const struct http_server *server = arg;

    THREAD_OWNS(server);
    server_of_thread = server;
    event_base_dispatch(server->base);
    on_own_http_mail(-1, 0, arg);
    THREAD_OWNS(NULL);
    return NULL;
}

static const char *http_listener_key(const struct http_settings *settings)
{
    return settings->is_registry_only ? "penstock.registry.listener" : "penstock.http.listener";
}

static const char *http_listener_value(const struct http_settings *settings)
{
    return settings->is_registry_only ? settings->options->registry_listener
                                      : settings->options->http_listener;
}

/* Falls back to a free port if the default port is in use, as when another broker runs on this machine. */
static enum pst_status open_http_sockets(struct http_server *server, const struct listener_address *at,
                                         struct listen_sockets *ret)
{
    /* Without TCP_NODELAY, the end of a response can wait for the client's delayed ACK. */
    const struct socket_options options = {.send_buffer_bytes = -1, .receive_buffer_bytes = -1};
    enum pst_status status = listen_sockets_open(at->host, at->port, BACKLOG, &options, ret);

    if (status == PST_BUSY &&
        !options_is_set(server->settings.options, options_find(http_listener_key(&server->settings))))
        status = listen_sockets_open(at->host, 0, BACKLOG, &options, ret);
    return status;
}

/* A container's host name does not resolve outside it, and its ports are usually published on localhost. */
static void format_server_address(struct http_server *server, const char *host, unsigned port)
{
    if (listener_host_is_wildcard(host))
        host = environment_is_container() ? "localhost" : server->machine;
    snprintf(server->address, sizeof server->address,
             strchr(host, ':') == NULL ? "%s://%s:%u" : "%s://[%s]:%u",
             server->certificates == NULL ? "http" : "https", host, port);
}

/* "local": only requests from this machine may use the API without credentials. */
static const char *describe_anonymous_access(const struct http_server *server)
{
    if (!http_login_allows_anonymous(&server->login_rules, server->settings.options))
        return "false";
    return OPTION_NOW(server->settings.options, http_anonymous) ? "true" : "local";
}

static enum pst_status listen_http(struct http_server *server, struct buf *reason)
{
    const char *address = http_listener_value(&server->settings);
    struct listener_addresses parsed;
    struct listen_sockets sockets;
    const struct listener_address *at = &parsed.at[0];
    enum pst_status status = options_http_listener(address, &parsed, reason);

    if (status == PST_OK && strcmp(at->name, "HTTPS") == 0)
        status = start_tls(server, &parsed, reason);
    if (status == PST_OK)
        status = http_login_rules_read(server->settings.options, server->certificates == NULL ? NULL : at,
                                       &server->login_rules, reason);
    if (status != PST_OK)
        return status;
    if (!http_login_allows_anonymous(&server->login_rules, server->settings.options))
        http_connections_require_logins(server->connections);
    status = open_http_sockets(server, at, &sockets);
    if (status != PST_OK) {
        buf_printf(reason, "'%s': %s", address,
                   status == PST_BUSY        ? "the port is in use"
                   : status == PST_NOT_FOUND ? "the host is unknown, or is not this machine"
                                             : pst_status_text(status));
        return status;
    }
    format_server_address(server, at->host, socket_port(sockets.fds[0]));
    if (server->settings.is_registry_only)
        LOG_INFO("registry.listening", "address=%s:%u", at->host, socket_port(sockets.fds[0]));
    else
        LOG_INFO("http.listening", "address=%s:%u", at->host, socket_port(sockets.fds[0]));
    LOG_INFO("http.authentication", "listener=%s anonymous=%s", server->login_rules.listener_name,
             describe_anonymous_access(server));
    for (unsigned i = 0; i < sockets.count; i++) {
        server->bound[i] = evhttp_accept_socket_with_handle(server->http, sockets.fds[i]);
        if (server->bound[i] == NULL)
            return PST_NOMEM;
        evconnlistener_set_error_cb(evhttp_bound_socket_get_listener(server->bound[i]), on_accept_error);
        server->bound_count++;
    }
    return PST_OK;
}

static enum pst_status prepare_http(struct http_server *server)
{
    enum pst_status status = mailbox_new_with_fd(&server->box);

    /* The pools of the queue and the registry start with their first request. */
    for (unsigned i = 0; i < HTTP_ON_QUEUE && status == PST_OK && !server->settings.is_registry_only; i++)
        status = http_start_pool(server, (enum http_executor)i);
    if (status != PST_OK)
        return status;
    /* libevent's change list would save several calls for each request. Do not use it: it calls epoll_ctl for
     * closed sockets, whose numbers other threads may be using, and TSan reports that as a race. */
    server->base = epoll_base_new();
    server->http = server->base == NULL ? NULL : evhttp_new(server->base);
    if (server->http == NULL)
        return PST_NOMEM;
    server->box_event =
        event_new(server->base, mailbox_fd(server->box), EV_READ | EV_ET | EV_PERSIST, on_http_mail, server);
    server->own_mail_event = event_new(server->base, -1, 0, on_own_http_mail, server);
    server->connections = http_connections_new(server->base, &real_clock, server->connections_max);
    server->users = http_users_new();
    server->accept_again = evtimer_new(server->base, on_accept_again, server);
    server->delays = http_delays_new();
    if (server->box_event == NULL || event_add(server->box_event, NULL) != 0 || server->connections == NULL ||
        server->accept_again == NULL || server->delays == NULL || server->users == NULL ||
        server->own_mail_event == NULL)
        return PST_NOMEM;
    evhttp_set_gencb(server->http, http_on_request, server);
    evhttp_set_bevcb(server->http, open_http_connection, server);
    /* so that we, not libevent, refuse unknown methods */
    evhttp_set_allowed_methods(server->http, UINT16_MAX);
    evhttp_set_max_headers_size(server->http, HTTP_HEADER_BYTES_MAX);
    evhttp_set_max_body_size(server->http, HTTP_BODY_BYTES_MAX);
    evhttp_set_timeout(server->http, HTTP_REQUEST_SECONDS);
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
    if (http_listener_value(settings)[0] == '\0')
        return PST_OK;
    server = calloc(1, sizeof *server);
    if (server == NULL)
        return PST_NOMEM;
    list_init(&server->delayed);
    http_sessions_init(&server->sessions);
    pthread_mutex_init(&server->lock, NULL);
    monotonic_cond_init(&server->moved);
    buf_init(&reason, REASON_BYTES_MAX);
    server->settings = *settings;
    server->held_bytes_max = (size_t)min_i64((int64_t)(memory_size_bytes() / 4), HTTP_HELD_BYTES_MAX);
    server->connections_max = http_connections_limit();
    http_limit_pools(server);
    status = prepare_http(server);
    if (status == PST_OK)
        status = listen_http(server, &reason);
    if (status == PST_OK && !thread_start(&server->thread, serve_http, server))
        status = PST_NOMEM;
    if (status == PST_OK) {
        server->running = true;
        pthread_setname_np(server->thread, "http");
        *ret = server;
    } else {
        buf_printf(messages, SEVERITY_ERROR "%s: %.*s\n", http_listener_key(settings),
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
    pthread_mutex_lock(&server->lock);
    server->admin = admin;
    pthread_mutex_unlock(&server->lock);
}

void http_server_post(struct http_server *server, struct mail *mail)
{
    if (server != server_of_thread) {
        mailbox_post(server->box, mail);
        return;
    }
    mail->next = NULL;
    if (server->own_mail == NULL)
        server->own_mail = mail;
    else
        server->last_own_mail->next = mail;
    server->last_own_mail = mail;
    event_active(server->own_mail_event, EV_READ, 0);
}

struct event_base *http_server_base(const struct http_server *server)
{
    return server->base;
}

static void drain_http_pools(struct http_server *server)
{
    for (unsigned i = 0; i < HTTP_POOLS; i++) {
        if (server->pools[i].workers != NULL)
            workers_drain(server->pools[i].workers);
    }
}

static void await_suspended_calls(struct http_server *server)
{
    http_users_await_idle(server->users);
    drain_http_pools(server);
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
    drain_http_pools(server);
    if (server->running)
        await_suspended_calls(server);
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
    for (unsigned i = 0; i < HTTP_POOLS; i++)
        workers_free(server->pools[i].workers);
    if (server->running) {
        end.base = server->base;
        mailbox_post(server->box, &end.mail); /* queued behind the workers' responses */
        pthread_join(server->thread, NULL);
    }
    if (server->own_mail_event != NULL)
        event_free(server->own_mail_event);
    if (server->box_event != NULL)
        event_free(server->box_event);
    if (server->http != NULL)
        evhttp_free(server->http);
    while (!list_is_empty(&server->delayed))
        http_exchange_free(CONTAINER_OF(server->delayed.next, struct http_exchange, delayed_link));
    while (server->spare_arena_count > 0)
        arena_free(server->spare_arenas[--server->spare_arena_count]);
    http_connections_free(server->connections);
    http_users_free(server->users);
    http_delays_free(server->delays);
    if (server->accept_again != NULL)
        event_free(server->accept_again);
    if (server->tls_watch != NULL)
        event_free(server->tls_watch);
    if (server->base != NULL)
        event_base_free(server->base);
    mailbox_free(server->box, NULL);
    certificates_free(server->certificates);
    http_sessions_destroy(&server->sessions);
    pthread_cond_destroy(&server->moved);
    pthread_mutex_destroy(&server->lock);
    free(server);
}
