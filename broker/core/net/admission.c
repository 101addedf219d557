#include "broker/core/net/admission.h"

#include "common/bug.h"
#include "common/hashmap.h"

#include <netdb.h>
#include <netinet/in.h>
#include <pthread.h>
#include <stdlib.h>

struct admission {
    const struct clock *clock;
    struct rate_window window;
    _Atomic uint32_t connections_max;
    _Atomic uint32_t connections;
    pthread_mutex_t lock; /* guards the fields below and the rates of the gates */
    uint32_t per_ip_max;
    uint32_t per_second_max;
    struct hashmap *counts;    /* address bytes -> its connection count, an allocated uint32_t */
    struct hashmap *overrides; /* address bytes -> connections_max + 1, as a pointer */
    struct rate *rate;
};

static struct str ip_bytes(const struct sockaddr *address)
{
    const struct in6_addr *in6 = &((const struct sockaddr_in6 *)(const void *)address)->sin6_addr;

    if (address->sa_family != AF_INET6)
        return str_of_bytes(&((const struct sockaddr_in *)(const void *)address)->sin_addr,
                            sizeof(struct in_addr));
    return IN6_IS_ADDR_V4MAPPED(in6) ? str_of_bytes(in6->s6_addr + 12, 4) : str_of_bytes(in6, sizeof *in6);
}

enum pst_status admission_new(const struct clock *clock, const struct rate_window *window,
                              struct admission **ret)
{
    struct admission *admission = calloc(1, sizeof *admission);

    if (admission == NULL)
        return PST_NOMEM;
    admission->clock = clock;
    admission->window = *window;
    admission->connections_max = UINT32_MAX;
    admission->per_ip_max = UINT32_MAX;
    admission->per_second_max = UINT32_MAX;
    admission->counts = hashmap_new();
    admission->overrides = hashmap_new();
    admission->rate = calloc(1, RATE_BYTES(window));
    pthread_mutex_init(&admission->lock, NULL);
    if (admission->counts == NULL || admission->overrides == NULL || admission->rate == NULL) {
        admission_free(admission);
        return PST_NOMEM;
    }
    *ret = admission;
    return PST_OK;
}

void admission_free(struct admission *admission)
{
    if (admission == NULL)
        return;
    hashmap_free_with_values(admission->counts); /* connections that are still open */
    hashmap_free(admission->overrides);
    free(admission->rate);
    pthread_mutex_destroy(&admission->lock);
    free(admission);
}

static enum pst_status add_override(struct hashmap *overrides, const struct ip_limit *limit)
{
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
    enum pst_status status = PST_OK;
    struct addrinfo *found;

    if (getaddrinfo(limit->host, NULL, &hints, &found) != 0)
        return PST_NOT_FOUND;
    for (const struct addrinfo *at = found; at != NULL && status == PST_OK; at = at->ai_next)
        status =
            hashmap_put(overrides, ip_bytes(at->ai_addr), (void *)((uintptr_t)limit->connections_max + 1));
    freeaddrinfo(found);
    return status;
}

enum pst_status admission_set_limits(struct admission *admission, const struct admission_limits *limits,
                                     const char **ret_unknown)
{
    struct hashmap *overrides = limits->overrides == NULL ? NULL : hashmap_new();
    struct hashmap *old = NULL;

    *ret_unknown = NULL;
    if (overrides == NULL && limits->overrides != NULL)
        return PST_NOMEM;
    for (unsigned i = 0; i < limits->override_count; i++) {
        enum pst_status status = add_override(overrides, &limits->overrides[i]);

        if (status == PST_NOMEM) {
            hashmap_free(overrides);
            return status;
        }
        if (status != PST_OK)
            *ret_unknown = limits->overrides[i].host;
    }
    admission->connections_max = limits->connections_max;
    pthread_mutex_lock(&admission->lock);
    admission->per_ip_max = limits->per_ip_max;
    admission->per_second_max = limits->per_second_max;
    if (overrides != NULL) {
        old = admission->overrides;
        admission->overrides = overrides;
    }
    pthread_mutex_unlock(&admission->lock);
    hashmap_free(old);
    return *ret_unknown == NULL ? PST_OK : PST_NOT_FOUND;
}

enum pst_status gate_open(struct gate *gate)
{
    if (gate->admission == NULL)
        return PST_OK;
    gate->rate = calloc(1, RATE_BYTES(&gate->admission->window));
    return gate->rate == NULL ? PST_NOMEM : PST_OK;
}

void gate_close(struct gate *gate)
{
    free(gate->rate);
}

bool gate_has_room(const struct gate *gate)
{
    if (gate->connections >= gate->connections_max)
        return false;
    return gate->admission == NULL || gate->privileged ||
           gate->admission->connections < gate->admission->connections_max;
}

static int64_t count_second(struct gate *gate, int64_t now_ms)
{
    struct admission *admission = gate->admission;
    const struct rate_window *window = &admission->window;
    int64_t pause_ms;

    rate_add(gate->rate, window, 1, now_ms);
    pause_ms = rate_excess_ms(gate->rate, window, gate->per_second_max, now_ms);
    if (!gate->privileged) {
        int64_t shared_ms;

        rate_add(admission->rate, window, 1, now_ms);
        shared_ms = rate_excess_ms(admission->rate, window, admission->per_second_max, now_ms);
        pause_ms = shared_ms > pause_ms ? shared_ms : pause_ms;
    }
    return pause_ms < window->sample_ms ? pause_ms : window->sample_ms;
}

/* Returns false and changes nothing if the limit would be exceeded or memory runs out. */
static bool count_ip(struct admission *admission, struct str ip)
{
    uintptr_t own = (uintptr_t)hashmap_get(admission->overrides, ip);
    uint32_t limit = own > 0 ? (uint32_t)(own - 1) : admission->per_ip_max;
    uint32_t *count = hashmap_get(admission->counts, ip);

    if (count == NULL && limit > 0) {
        count = calloc(1, sizeof *count);
        if (count == NULL || hashmap_put(admission->counts, ip, count) != PST_OK) {
            free(count);
            return false;
        }
    }
    if (count == NULL || *count >= limit)
        return false;
    ++*count;
    return true;
}

static void forget_ip(struct admission *admission, struct str ip)
{
    uint32_t *count = hashmap_get(admission->counts, ip);

    BUG_ON(count == NULL);
    if (--*count == 0)
        free(hashmap_remove(admission->counts, ip));
}

bool gate_enter(struct gate *gate, const struct sockaddr_storage *peer, int64_t *ret_pause_ms)
{
    struct admission *admission = gate->admission;
    bool fits = true;

    *ret_pause_ms = 0;
    if (admission != NULL) {
        pthread_mutex_lock(&admission->lock);
        *ret_pause_ms = count_second(gate, clock_monotonic_us(admission->clock) / 1000);
        fits = count_ip(admission, ip_bytes((const struct sockaddr *)peer));
        pthread_mutex_unlock(&admission->lock);
        admission->connections += fits;
    }
    gate->connections += fits;
    gate->opened += fits;
    return fits;
}

void gate_leave(struct gate *gate, const struct sockaddr_storage *peer, enum conn_close_cause cause)
{
    struct admission *admission = gate == NULL ? NULL : gate->admission;

    if (gate == NULL)
        return;
    gate->connections--;
    gate->closed[cause]++;
    if (admission != NULL) {
        admission->connections--;
        pthread_mutex_lock(&admission->lock);
        forget_ip(admission, ip_bytes((const struct sockaddr *)peer));
        pthread_mutex_unlock(&admission->lock);
    }
}

bool gate_is_overrun(const struct gate *gate)
{
    return gate != NULL && gate->admission != NULL && !gate->privileged &&
           gate->admission->connections > gate->admission->connections_max;
}
