#include "broker/services/http/http_quota.h"

#include "broker/core/quota/quotas.h"
#include "broker/core/request/env.h"
#include "broker/services/http/context.h"
#include "broker/services/http/http_internal.h"
#include "common/hashmap.h"
#include "common/minmax.h"
#include "common/os/thread.h"

#include <stdio.h>
#include <stdlib.h>

#define USERS_MAX          10000u /* further users are throttled only within the quota's window */

/* Beyond the request quota, a user's serializers get a twentieth of a CPU, and a second of it at once. */
#define ALLOWANCE_DIVISOR  20
#define ALLOWANCE_BURST_US 1000000

struct user_delays {
    int64_t allowance_full_us; /* when all of that allowance is back */
    int64_t until_ms[QUOTA_KINDS];
    int64_t burst[QUOTA_KINDS]; /* identifies the limit: a changed quota ends the delay */
};

struct http_delays {
    pthread_mutex_t lock;
    struct hashmap *users; /* maps a user name to struct user_delays */
};

struct http_delays *http_delays_new(void)
{
    struct http_delays *delays = calloc(1, sizeof *delays);

    if (delays == NULL)
        return NULL;
    delays->users = hashmap_new();
    if (delays->users == NULL) {
        free(delays);
        return NULL;
    }
    pthread_mutex_init(&delays->lock, NULL);
    return delays;
}

void http_delays_free(struct http_delays *delays)
{
    if (delays == NULL)
        return;
    hashmap_free_with_values(delays->users);
    pthread_mutex_destroy(&delays->lock);
    free(delays);
}

/* ---- remembered delays; the caller holds delays->lock ---- */

static bool is_over(const struct user_delays *user, int64_t now_ms)
{
    for (int kind = 0; kind < QUOTA_KINDS; kind++) {
        if (user->until_ms[kind] > now_ms)
            return false;
    }
    return true;
}

static bool forget_one_user(struct http_delays *delays, int64_t now_ms)
{
    size_t cursor = 0;
    struct str name;
    void *user;

    while (hashmap_next(delays->users, &cursor, &name, &user)) {
        if (is_over(user, now_ms)) {
            free(hashmap_remove(delays->users, name));
            return true;
        }
    }
    return false;
}

/* Returns NULL if the map is full or memory runs out. */
static struct user_delays *add_throttled_user(struct http_delays *delays, struct str name, int64_t now_ms)
{
    struct user_delays *user;

    if (hashmap_count(delays->users) >= USERS_MAX && !forget_one_user(delays, now_ms))
        return NULL;
    user = calloc(1, sizeof *user);
    if (user != NULL && hashmap_put(delays->users, name, user) != PST_OK) {
        free(user);
        return NULL;
    }
    return user;
}

/* ---- requests ---- */

/* Returns a pointer borrowed from the exchange, or NULL if no quota applies. */
static struct quota_client *client_of(struct http_exchange *exchange)
{
    struct quotas *quotas = exchange->call.admin->api->quotas;
    struct quota_client *client = quotas_limit_clients(quotas)
                                      ? quotas_client(quotas, &exchange->quota_client,
                                                      exchange->call.principal, STR_LITERAL(HTTP_CLIENT_ID))
                                      : NULL;

    quota_client_unref(client);
    return client;
}

/* Returns the time in ms until the user has some of the allowance again. */
static int64_t use_allowance(struct user_delays *user, int64_t cpu_us, int64_t now_us)
{
    user->allowance_full_us = max_i64(user->allowance_full_us, now_us) + cpu_us * ALLOWANCE_DIVISOR;
    return max_i64(0, user->allowance_full_us - now_us - ALLOWANCE_BURST_US * ALLOWANCE_DIVISOR) / 1000;
}

/* Charges `amount`, and returns the user's remaining throttle time in ms. */
static int64_t charge(struct http_exchange *exchange, enum quota_kind kind, int64_t amount)
{
    struct http_delays *delays = exchange->server->delays;
    struct quota_client *client = client_of(exchange);
    struct user_delays *user;
    int64_t now_ms, wait_ms, burst;

    if (client == NULL || !quota_client_is_limited(client, kind))
        return 0;
    now_ms = quota_client_clock_us(client) / 1000;
    wait_ms = quota_client_use(client, kind, amount);
    burst = quota_client_burst(client, kind);
    if (wait_ms > 0 && amount > 0)
        quota_client_note_wait(client, kind, (int32_t)wait_ms);
    pthread_mutex_lock(&delays->lock);
    user = hashmap_get(delays->users, exchange->call.principal->name);
    if (user != NULL && user->burst[kind] == burst && user->until_ms[kind] > now_ms &&
        (amount == 0 || user->until_ms[kind] > now_ms + wait_ms))
        wait_ms = user->until_ms[kind] - now_ms;
    if (user == NULL && wait_ms > 0)
        user = add_throttled_user(delays, exchange->call.principal->name, now_ms);
    if (user != NULL) {
        user->until_ms[kind] = now_ms + wait_ms;
        user->burst[kind] = burst;
        if (kind == QUOTA_REQUEST && wait_ms > 0 && exchange->call.route->traffic == HTTP_SERVES_SERIALIZERS)
            wait_ms = min_i64(wait_ms, use_allowance(user, amount, now_ms * 1000));
    }
    pthread_mutex_unlock(&delays->lock);
    return wait_ms;
}

/* The clock needs a system call, so it is read only while there are quotas. */
void http_quota_resume(struct http_call *call)
{
    struct http_exchange *exchange = CONTAINER_OF(call, struct http_exchange, call);

    exchange->charged_cpu_us = quotas_limit_clients(call->admin->api->quotas) ? thread_cpu_us() : -1;
}

static int64_t charge_cpu_time(struct http_exchange *exchange)
{
    int64_t before_us = exchange->charged_cpu_us;

    http_quota_resume(&exchange->call);
    if (before_us < 0 || exchange->charged_cpu_us < 0)
        return charge(exchange, QUOTA_REQUEST, 0);
    return charge(exchange, QUOTA_REQUEST, exchange->charged_cpu_us - before_us);
}

static bool is_within(struct http_exchange *exchange, enum quota_kind kind)
{
    int64_t wait_ms = charge(exchange, kind, 0);
    char seconds[24];

    if (wait_ms == 0)
        return true;
    snprintf(seconds, sizeof seconds, "%lld", (long long)(wait_ms + 999) / 1000);
    http_header(&exchange->call, "Retry-After", seconds);
    http_problem(&exchange->call, 429, "THROTTLING_QUOTA_EXCEEDED", NULL,
                 "%.*s has exceeded the quota %s; try again in %s s",
                 STR_FORMAT(exchange->call.principal->name), quota_key(kind), seconds);
    return false;
}

bool http_quota_begin(struct http_call *call)
{
    struct http_exchange *exchange = CONTAINER_OF(call, struct http_exchange, call);
    enum http_traffic traffic = call->route->traffic;

    if (call->route->audience == HTTP_FOR_SCRAPERS) /* monitoring must work when quotas are exceeded */
        return true;
    exchange->counted = true;
    http_quota_resume(call);
    return is_within(exchange, QUOTA_REQUEST) &&
           (traffic == HTTP_NO_RECORDS || traffic == HTTP_SERVES_SERIALIZERS ||
            is_within(exchange, traffic == HTTP_WRITES_RECORDS ? QUOTA_PRODUCE : QUOTA_FETCH));
}

void http_quota_end(struct http_call *call)
{
    struct http_exchange *exchange = CONTAINER_OF(call, struct http_exchange, call);

    if (!exchange->counted)
        return;
    if (exchange->status != 429)
        charge_cpu_time(exchange);
    if (call->route->traffic == HTTP_WRITES_RECORDS) /* the Produce request has charged the bytes */
        charge(exchange, QUOTA_PRODUCE, 0);
    else if (call->route->traffic == HTTP_READS_RECORDS && !exchange->streaming && exchange->status == 200)
        charge(exchange, QUOTA_FETCH, (int64_t)exchange->body_bytes);
    quota_client_unref(exchange->quota_client);
    exchange->quota_client = NULL;
}

int64_t http_quota_write(struct http_call *call, int64_t bytes)
{
    return charge(CONTAINER_OF(call, struct http_exchange, call), QUOTA_PRODUCE, bytes);
}

int64_t http_quota_read(struct http_call *call, int64_t bytes)
{
    struct http_exchange *exchange = CONTAINER_OF(call, struct http_exchange, call);
    int64_t for_cpu_ms, for_bytes_ms;

    if (!quotas_limit_clients(call->admin->api->quotas))
        return 0;
    for_cpu_ms = bytes > 0 ? charge_cpu_time(exchange) : charge(exchange, QUOTA_REQUEST, 0);
    for_bytes_ms = charge(exchange, QUOTA_FETCH, bytes);
    return for_cpu_ms > for_bytes_ms ? for_cpu_ms : for_bytes_ms;
}

int64_t http_quota_work(struct http_call *call)
{
    if (!quotas_limit_clients(call->admin->api->quotas))
        return 0;
    return charge_cpu_time(CONTAINER_OF(call, struct http_exchange, call));
}

struct quota_client *http_quota_client(struct http_call *call)
{
    return client_of(CONTAINER_OF(call, struct http_exchange, call));
}

int64_t http_quota_read_burst(struct http_call *call)
{
    const struct quota_client *client = client_of(CONTAINER_OF(call, struct http_exchange, call));

    return client == NULL ? INT64_MAX : quota_client_burst(client, QUOTA_FETCH);
}
