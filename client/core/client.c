#include "client/core/client.h"

#include "common/os/fork_guard.h"
#include "protocol/api.h"
#include "protocol/settings/security.h"

#include <stdlib.h>
#include <sys/random.h>

static uint64_t seed(void)
{
    uint64_t value = 0;

    if (getrandom(&value, sizeof value, GRND_NONBLOCK) != (ssize_t)sizeof value || value == 0)
        value = (uint64_t)clock_monotonic_us(&real_clock) | 1;
    return value;
}

static pthread_once_t watched = PTHREAD_ONCE_INIT;
static unsigned forks; /* forks between the first process that created a client and this one */

static void count_fork(void)
{
    forks++;
}

static void watch_forks(void)
{
    pthread_atfork(NULL, NULL, count_fork);
    fork_guard_install();
}

pst_err_t client_check(const struct pst_client *client, struct pst_error *error)
{
    if (client->fork_count == forks)
        return PST_ERR_NONE;
    return error_set(
        error, PST_ERR_CLOSED,
        "the client was created before fork() and has no threads in this process: create a new client");
}

pst_err_t client_check_blocking(const struct pst_client *client, struct pst_error *error)
{
    if (reactor_is_here(&client->reactor))
        return error_set(error, PST_ERR_INVALID_ARGUMENT,
                         "a delivery or event callback must not block; make this call on another thread");
    return client_check(client, error);
}

static void report_throttle(struct channel_env *env, const char *address, int32_t throttle_ms)
{
    struct pst_event event = {.type = PST_EVENT_THROTTLED, .address = address, .duration_ms = throttle_ms};

    events_emit(CONTAINER_OF(env, struct cluster, env)->events, event, "%s: a quota delays requests by %d ms",
                address, throttle_ms);
}

static void trace_response(struct channel_env *env, const struct exchange *exchange,
                           const struct exchange_result *result)
{
    int64_t took_us = reactor_now_us(env->reactor) - exchange->sent_us;
    struct pst_event event = {
        .type = PST_EVENT_REQUEST, .address = result->address, .duration_ms = took_us / 1000};

    /* the size of a login would reveal the length of the password */
    if (exchange->api_key != API_SASL_AUTHENTICATE)
        events_emit(CONTAINER_OF(env, struct cluster, env)->events, event,
                    "%s: %s v%d: sent %zu bytes, received %zu after %.1f ms", result->address,
                    api_find(exchange->api_key)->name, exchange->version, exchange->total_bytes,
                    (size_t)result->frame->length, (double)took_us / 1000);
}

static bool traces_requests(const struct pst_config *config)
{
    struct str debug = str_of(config->text[OPTION_DEBUG]);

    return str_list_has(debug, STR_LITERAL("protocol")) || str_list_has(debug, STR_LITERAL("all"));
}

static void report_ignored_settings(struct pst_client *client)
{
    for (int i = 0; i < RDKAFKA_IGNORED_MAX; i++)
        if (client->config->ignored[i])
            events_emit(&client->events, (struct pst_event){.type = PST_EVENT_IGNORED_SETTING},
                        "%s has no effect: %s", rdkafka_ignored_name(i), rdkafka_ignored_reason(i));
}

pst_err_t pst_client_new(const struct pst_config *config, struct pst_client **ret, struct pst_error *error)
{
    struct config_error fault;
    struct pst_client *client;
    pst_err_t code;

    if (config == NULL || ret == NULL)
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "config and ret must be given");
    client = calloc(1, sizeof *client);
    if (client == NULL)
        return error_set_code(error, PST_ERR_NO_MEMORY);
    client->reactor.clock = &real_clock;
    client->reactor.thread_name = "pst-client";
    client->reactor.epoll_fd = -1;
    pthread_once(&watched, watch_forks);
    client->fork_count = forks;
    code = config_settle(config, &client->config, error);
    if (code != PST_ERR_NONE)
        goto fail;
    client->cluster.env.reactor = &client->reactor;
    code = config_result(security_open(client->config, &client->cluster.env.settings, &fault), &fault, error);
    if (code != PST_ERR_NONE)
        goto fail;
    events_open(&client->events, &client->reactor, client->config);
    client->cluster.events = &client->events;
    client->cluster.config = client->config;
    client->cluster.env.on_throttle = report_throttle;
    client->cluster.env.on_response = traces_requests(config) ? trace_response : NULL;
    client->cluster.env.random = seed();
    code = cluster_cache_open(&client->cluster, error);
    if (code != PST_ERR_NONE)
        goto fail_cluster;
    if (reactor_start(&client->reactor) != PST_OK) {
        code = error_set(error, PST_ERR_SYSTEM, "cannot start the background thread");
        goto fail_cluster;
    }
    *ret = client;
    report_ignored_settings(client);
    return PST_ERR_NONE;

fail_cluster:
    cluster_cache_close(&client->cluster);
    reactor_close(&client->reactor);
    security_close(&client->cluster.env.settings);
    events_close(&client->events);
fail:
    pst_config_free(client->config);
    free(client);
    return code;
}

pst_err_t pst_client_trouble(struct pst_client *client, struct pst_error *error)
{
    pst_err_t code = client_check(client, error);

    return code != PST_ERR_NONE ? code : cluster_last_error(&client->cluster, error);
}

struct client_stats_copy {
    const struct link_stats *from;
    struct pst_client_stats to;
};

static void copy_client_stats(void *arg)
{
    struct client_stats_copy *copy = arg;
    const struct link_stats *from = copy->from;

    copy->to = (struct pst_client_stats){.connections_open = from->open,
                                         .connections_opened = from->opened,
                                         .connections_failed = from->failed,
                                         .requests = from->requests,
                                         .responses = from->responses,
                                         .bytes_sent = from->bytes_sent,
                                         .bytes_received = from->bytes_received,
                                         .response_time_us = from->response_us,
                                         .throttled_ms = from->throttled_us / 1000};
}

void pst_client_stats(struct pst_client *client, struct pst_client_stats *ret, size_t size_bytes)
{
    struct client_stats_copy copy = {.from = &client->cluster.env.stats};

    if (client_check(client, NULL) == PST_ERR_NONE)
        reactor_run(&client->reactor, copy_client_stats, &copy);
    memset(ret, 0, size_bytes);
    memcpy(ret, &copy.to, size_bytes < sizeof copy.to ? size_bytes : sizeof copy.to);
}

void pst_client_free(struct pst_client *client)
{
    if (client == NULL || client_check_blocking(client, NULL) != PST_ERR_NONE)
        return;
    events_stop(&client->events);
    reactor_stop(&client->reactor);
    cluster_cache_close(&client->cluster);
    reactor_close(&client->reactor);
    security_close(&client->cluster.env.settings);
    events_close(&client->events);
    pst_config_free(client->config);
    free(client);
}
