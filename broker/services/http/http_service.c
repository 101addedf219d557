#include "broker/services/http/http_service.h"

#include "broker/core/options/listeners.h"
#include "broker/core/reconfig/option_rules.h"
#include "broker/services/http/http.h"
#include "broker/services/http/http_call.h"
#include "common/os/logger.h"

#include <stdlib.h>

#define REASON_BYTES_MAX 65536

struct http_servers {
    struct http_server *general;  /* NULL without penstock.http.listener */
    struct http_server *registry; /* NULL without penstock.registry.listener */
    struct http_route *routes;
};

struct http_server *http_server_of(const struct api_env *api)
{
    const struct http_servers *servers = service_state(api, "http");

    return servers->general;
}

struct admin *admin_of(const struct api_env *api)
{
    return service_state(api, "admin");
}

static enum pst_status check_http_address(const struct broker_options *options, const char *key,
                                          const char *address, struct buf *reason)
{
    struct str shown = options_piece(options, key, str_of(address));
    struct listener_addresses parsed;
    struct buf fault;
    bool valid;

    if (address[0] == '\0')
        return PST_OK;
    buf_init(&fault, REASON_BYTES_MAX);
    valid = options_http_listener(address, &parsed, &fault) == PST_OK && parsed.count == 1 &&
            (strcmp(parsed.at[0].name, "HTTP") == 0 || strcmp(parsed.at[0].name, "HTTPS") == 0);
    buf_free(&fault);
    if (!valid)
        buf_printf(reason,
                   "%s: '%.*s': expected one address, HOST:PORT, http://HOST:PORT or "
                   "https://HOST:PORT",
                   key, STR_FORMAT(shown));
    return valid ? PST_OK : PST_INVALID;
}

static enum pst_status check_http_listener(const struct broker_options *options, struct buf *reason)
{
    if (check_http_address(options, "penstock.http.listener", options->http_listener, reason) != PST_OK)
        return PST_INVALID;
    return check_http_address(options, "penstock.registry.listener", options->registry_listener, reason);
}

static enum pst_status check_https_certificate(const struct broker_options *options, struct buf *messages)
{
    /* both HTTP listeners have the same certificate */
    const char *http = text_starts_with(options->registry_listener, "https:") ? options->registry_listener
                                                                              : options->http_listener;
    struct listener_addresses listeners;
    enum pst_status status;

    if (http[0] == '\0')
        return PST_OK;
    status = options_http_listener(http, &listeners, messages);
    if (status != PST_OK || strcmp(listeners.at[0].name, "HTTPS") != 0)
        return status;
    listeners.at[0].protocol = LISTENER_SSL;
    return options_check_certificates(options, &listeners, false, messages);
}

/* The registry's table stays apart, because it has a listener of its own. Returns false if out of memory. */
static bool add_service_routes(struct http_servers *servers, const struct service *service,
                               struct http_settings *settings)
{
    unsigned count;
    const struct http_route *routes = service->routes(&count);
    struct http_route *all;

    if (routes->executor == HTTP_ON_REGISTRY) {
        settings->registry_routes = routes;
        settings->registry_route_count = count;
        return true;
    }
    all = reallocarray(servers->routes, settings->route_count + count, sizeof *all);
    if (all == NULL)
        return false;
    memcpy(all + settings->route_count, routes, count * sizeof *all);
    settings->routes = servers->routes = all;
    settings->route_count += count;
    return true;
}

static enum pst_status create_http_service(const struct service_host *host, void **state)
{
    struct http_settings settings = {.options = host->api->options, .health = host->api->health};
    struct http_servers *servers = *state = calloc(1, sizeof *servers);
    enum pst_status status;

    if (servers == NULL)
        return PST_NOMEM;
    FOR_EACH_SERVICE (row, service_rows(host->api)) {
        if (row->service->routes != NULL && !add_service_routes(servers, row->service, &settings))
            return PST_NOMEM;
    }
    status = http_server_start(&settings, &servers->general, host->messages);
    settings.is_registry_only = true;
    return status == PST_OK ? http_server_start(&settings, &servers->registry, host->messages) : status;
}

static enum pst_status serve_all_routes(const struct service_host *host, void **state)
{
    const struct http_servers *servers = *state;

    http_server_serve(servers->general, admin_of(host->api));
    http_server_serve(servers->registry, admin_of(host->api));
    return PST_OK;
}

static void announce_console(void *state)
{
    const struct http_servers *servers = state;

    if (servers->general != NULL)
        LOG_INFO("console.ready", "address=%s/", http_server_address(servers->general));
}

static void put_registry_url(struct buf *to, const char *scheme, struct str host, const char *port,
                             const char *path)
{
    buf_printf(to, memchr(host.at, ':', host.length) == NULL ? "%s%s://%.*s%s%s" : "%s%s://[%.*s]%s%s",
               to->length > 0 ? "," : "", scheme, STR_FORMAT(host), port, path);
}

/* A certificate is more likely to have the advertised name than the address to which the server is bound. */
static void put_server_urls(const struct http_server *server, const char *listener, struct str advertised,
                            const char *path, struct buf *to)
{
    const char *address = http_server_address(server), *scheme;
    struct listener_addresses bound;
    struct buf fault;
    bool is_wildcard;

    buf_init(&fault, REASON_BYTES_MAX);
    if (address != NULL && options_http_listener(listener, &bound, &fault) == PST_OK) {
        scheme = text_starts_with(address, "https:") ? "https" : "http";
        is_wildcard = listener_host_is_wildcard(bound.at[0].host);
        if (is_wildcard || (strcmp(scheme, "https") == 0 && !str_equal_text(advertised, bound.at[0].host)))
            put_registry_url(to, scheme, advertised, strrchr(address, ':'), path);
        if (!is_wildcard)
            put_registry_url(to, scheme, str_of(bound.at[0].host), strrchr(address, ':'), path);
    }
    buf_free(&fault);
}

static void put_registry_urls(const struct api_env *api, struct str host, struct buf *to)
{
    const struct http_servers *servers = service_state(api, "http");

    if (servers == NULL || !OPTION_NOW(api->options, registry_enable))
        return;
    put_server_urls(servers->general, api->options->http_listener, host, "/registry", to);
    put_server_urls(servers->registry, api->options->registry_listener, host, "", to);
}

static void stop_http_handlers(void *state)
{
    const struct http_servers *servers = state;

    http_server_shut(servers->general);
    http_server_shut(servers->registry);
}

/* The servers end last, so that health checks get a response during the whole stop. */
static void end_http_servers(void *state)
{
    const struct http_servers *servers = state;

    http_server_stop(servers->general);
    http_server_stop(servers->registry);
}

static void free_http_service(void *state)
{
    struct http_servers *servers = state;

    free(servers->routes);
    free(servers);
}

const struct service http_service = {
    .check = check_http_listener,
    .check_files = check_https_certificate,
    .start[SERVICE_CREATE] = create_http_service,
    .start[SERVICE_SERVE] = serve_all_routes,
    .stop[SERVICE_STOP] = stop_http_handlers,
    .stop[SERVICE_EXIT] = end_http_servers,
    .stop[SERVICE_FREE] = free_http_service,
    .announce = announce_console,
    .registry_urls = put_registry_urls,
};
