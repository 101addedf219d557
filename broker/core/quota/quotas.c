#include "broker/core/quota/quotas.h"

#include "broker/core/quota/buckets.h"
#include "common/os/conditions.h"
#include "common/os/logger.h"
#include "protocol/health_report.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>

struct quotas {
    const struct clock *clock;
    struct buckets *buckets;
    struct bucket_windows windows;
    _Atomic unsigned generation; /* incremented when the limits change */
    _Atomic bool limits_clients;
    _Atomic bool limits_addresses;
    _Atomic uint64_t waits[QUOTA_KINDS];
    _Atomic uint64_t waits_ms[QUOTA_KINDS];
    pthread_mutex_t lock; /* a leaf lock; guards `limits` */
    struct limits *limits;
};

struct share {
    struct bucket *bucket; /* a reference; NULL if there is no limit */
    double limit;
};

struct quota_client {
    _Atomic unsigned references;
    struct quotas *quotas;
    unsigned generation;
    struct principal *principal; /* a reference */
    struct hash128 client_id;
    bool limited; /* at least one share has a bucket */
    struct share shares[QUOTA_KINDS];
};

enum pst_status quotas_new(const struct broker_options *options, const struct clock *clock,
                           struct quotas **ret)
{
    struct quotas *quotas = calloc(1, sizeof *quotas);

    if (quotas == NULL)
        return PST_NOMEM;
    quotas->clock = clock;
    quotas->windows =
        (struct bucket_windows){.rates = {.samples = (unsigned)options->quota_window_num,
                                          .sample_ms = options->quota_window_size_seconds * 1000},
                                .mutations_ms = options->controller_quota_window_num *
                                                options->controller_quota_window_size_seconds * 1000};
    quotas->buckets = buckets_new(&quotas->windows);
    quotas->limits = limits_new();
    pthread_mutex_init(&quotas->lock, NULL);
    if (quotas->buckets == NULL || quotas->limits == NULL) {
        quotas_free(quotas);
        return PST_NOMEM;
    }
    *ret = quotas;
    return PST_OK;
}

void quotas_free(struct quotas *quotas)
{
    if (quotas == NULL)
        return;
    buckets_free(quotas->buckets);
    limits_free(quotas->limits);
    pthread_mutex_destroy(&quotas->lock);
    free(quotas);
}

static int64_t quota_clock_ms(const struct quotas *quotas)
{
    return clock_monotonic_us(quotas->clock) / 1000;
}

/* ---- the limits ---- */

static bool is_about_quota(const struct metadata_record_change *change)
{
    return str_starts_with(change->key, "quota:");
}

static bool set_all(struct quotas *quotas, const struct metadata_image *image, struct arena *arena)
{
    struct metadata_quota *all;
    bool done = true;
    size_t count;

    if (!metadata_quotas(image, arena, &all, &count))
        return false;
    for (size_t i = 0; i < count; i++)
        done &= limits_set(quotas->limits, &all[i], true) == PST_OK;
    return done;
}

static bool set_changed(struct quotas *quotas, const struct metadata_delta *delta, struct arena *arena)
{
    bool done = true;

    for (unsigned i = 0; i < delta->record_count; i++) {
        const struct metadata_record_change *change = &delta->records[i];
        bool is_set = !str_is_null(change->after);
        struct metadata_quota quota;

        if (!is_about_quota(change))
            continue;
        done &= metadata_quota_read(is_set ? change->after : change->before, arena, &quota) &&
                limits_set(quotas->limits, &quota, is_set) == PST_OK;
    }
    return done;
}

static bool changes_quotas(const struct metadata_delta *delta)
{
    for (unsigned i = 0; i < delta->record_count; i++) {
        if (is_about_quota(&delta->records[i]))
            return true;
    }
    return false;
}

void quotas_follow(void *arg, const struct metadata_image *image, const struct metadata_delta *delta)
{
    struct quotas *quotas = arg;
    bool limits_clients = false;
    struct arena *arena;
    bool done;

    if (delta != NULL && !changes_quotas(delta))
        return;
    arena = arena_new(SIZE_MAX);
    pthread_mutex_lock(&quotas->lock);
    done =
        arena != NULL && (delta == NULL ? set_all(quotas, image, arena) : set_changed(quotas, delta, arena));
    for (int kind = QUOTA_PRODUCE; kind < QUOTA_CONNECT; kind++)
        limits_clients |= limits_has(quotas->limits, kind);
    atomic_store(&quotas->limits_clients, limits_clients);
    atomic_store(&quotas->limits_addresses, limits_has(quotas->limits, QUOTA_CONNECT));
    atomic_fetch_add(&quotas->generation, 1);
    pthread_mutex_unlock(&quotas->lock);
    if (!done) {
        static struct condition unenforced;

        condition_raise(&unenforced, CHECK_SETTINGS_UNAPPLIED,
                        "some quotas are not enforced, for lack of memory: restart the broker");
        LOG_ERROR("quotas.change",
                  "reason=\"out of memory: some quotas are not enforced until the broker restarts\"");
    }
    arena_free(arena);
}

/* ---- clients ---- */

static struct quota_client *client_new(struct quotas *quotas, struct principal *principal,
                                       struct hash128 client_id)
{
    struct quota_client *client = calloc(1, sizeof *client);
    struct quota_match matches[QUOTA_KINDS];

    if (client == NULL)
        return NULL;
    atomic_init(&client->references, 1);
    client->quotas = quotas;
    client->principal = principal_ref(principal);
    client->client_id = client_id;
    pthread_mutex_lock(&quotas->lock);
    client->generation = atomic_load(&quotas->generation);
    limits_of_client(quotas->limits, limits_hash(quotas->limits, principal->name), client_id, matches);
    pthread_mutex_unlock(&quotas->lock);
    for (int kind = 0; kind < QUOTA_KINDS; kind++) {
        struct share *share = &client->shares[kind];

        if (matches[kind].limit <= 0)
            continue;
        share->limit = matches[kind].limit;
        share->bucket = buckets_get(quotas->buckets, kind, &matches[kind].counted, quota_clock_ms(quotas));
        if (share->bucket == NULL)
            client->generation--; /* out of memory: make the next request retry */
        client->limited |= share->bucket != NULL;
    }
    return client;
}

struct quota_client *quota_client_ref(struct quota_client *client)
{
    atomic_fetch_add_explicit(&client->references, 1, memory_order_relaxed);
    return client;
}

void quota_client_unref(struct quota_client *client)
{
    if (client == NULL || atomic_fetch_sub(&client->references, 1) > 1)
        return;
    for (int kind = 0; kind < QUOTA_KINDS; kind++)
        bucket_unref(client->shares[kind].bucket);
    principal_unref(client->principal);
    free(client);
}

static bool is_cached_client_valid(const struct quotas *quotas, const struct quota_client *client,
                                   const struct principal *principal, struct hash128 client_id)
{
    if (client == NULL || client->principal != principal || client->client_id.low != client_id.low ||
        client->client_id.high != client_id.high || client->generation != atomic_load(&quotas->generation))
        return false;
    for (int kind = 0; kind < QUOTA_KINDS && client->limited; kind++) {
        if (client->shares[kind].bucket != NULL && bucket_is_gone(client->shares[kind].bucket))
            return false;
    }
    return true;
}

bool quotas_limit_clients(const struct quotas *quotas)
{
    return quotas != NULL && atomic_load_explicit(&quotas->limits_clients, memory_order_relaxed);
}

struct quota_client *quotas_client(struct quotas *quotas, struct quota_client **cached,
                                   struct principal *principal, struct str client_id)
{
    struct hash128 hash = limits_hash(quotas->limits, client_id);

    if (!is_cached_client_valid(quotas, *cached, principal, hash)) {
        quota_client_unref(*cached);
        *cached = client_new(quotas, principal, hash);
    }
    return *cached != NULL && (*cached)->limited ? quota_client_ref(*cached) : NULL;
}

/* ---- usage ---- */

int64_t quota_client_clock_us(const struct quota_client *client)
{
    return clock_monotonic_us(client->quotas->clock);
}

bool quota_client_is_limited(const struct quota_client *client, enum quota_kind kind)
{
    return client->shares[kind].bucket != NULL;
}

static int32_t at_most_a_sample(const struct quotas *quotas, int32_t wait_ms)
{
    return wait_ms < quotas->windows.rates.sample_ms ? wait_ms : (int32_t)quotas->windows.rates.sample_ms;
}

static void note_wait(struct quotas *quotas, enum quota_kind kind, int32_t wait_ms)
{
    atomic_fetch_add_explicit(&quotas->waits[kind], 1, memory_order_relaxed);
    atomic_fetch_add_explicit(&quotas->waits_ms[kind], (uint64_t)wait_ms, memory_order_relaxed);
}

void quota_client_note_wait(struct quota_client *client, enum quota_kind kind, int32_t wait_ms)
{
    note_wait(client->quotas, kind, wait_ms);
}

struct quota_waits quotas_waits(const struct quotas *quotas, enum quota_kind kind)
{
    return (struct quota_waits){.count = atomic_load(&quotas->waits[kind]),
                                .ms = atomic_load(&quotas->waits_ms[kind])};
}

/* Converts to the unit of the limit. For QUOTA_REQUEST that is percent of a second. */
static double amount_of(enum quota_kind kind, int64_t amount)
{
    return kind == QUOTA_REQUEST ? (double)amount * 100 / 1000000 : (double)amount;
}

int32_t quota_client_use(struct quota_client *client, enum quota_kind kind, int64_t amount)
{
    const struct share *share = &client->shares[kind];
    int32_t wait_ms;

    if (share->bucket == NULL)
        return 0;
    wait_ms =
        bucket_use(share->bucket, share->limit, amount_of(kind, amount), quota_clock_ms(client->quotas));
    return kind == QUOTA_REQUEST ? at_most_a_sample(client->quotas, wait_ms) : wait_ms;
}

void quota_client_add(struct quota_client *client, enum quota_kind kind, int64_t amount)
{
    if (client->shares[kind].bucket != NULL)
        bucket_add(client->shares[kind].bucket, amount_of(kind, amount), quota_clock_ms(client->quotas));
}

int64_t quota_client_burst(const struct quota_client *client, enum quota_kind kind)
{
    const struct rate_window *window = &client->quotas->windows.rates;
    double burst = client->shares[kind].limit * (window->samples - 1) * (double)window->sample_ms / 1000;

    return client->shares[kind].bucket == NULL || burst >= (double)INT64_MAX ? INT64_MAX : (int64_t)burst;
}

bool quota_client_mutate(struct quota_client *client, uint32_t partitions, bool strict, int32_t *ret_wait_ms)
{
    const struct share *share = &client->shares[QUOTA_MUTATION];

    *ret_wait_ms = 0;
    return share->bucket == NULL || bucket_take(share->bucket, share->limit, partitions, strict,
                                                quota_clock_ms(client->quotas), ret_wait_ms);
}

/* ---- addresses ---- */

int32_t quotas_admit(void *arg, const struct sockaddr_storage *peer)
{
    struct quotas *quotas = arg;
    int64_t now_ms = quota_clock_ms(quotas);
    struct quota_match match;
    struct bucket *bucket;
    int32_t wait_ms;

    if (!atomic_load_explicit(&quotas->limits_addresses, memory_order_relaxed))
        return 0;
    pthread_mutex_lock(&quotas->lock);
    match = limits_of_address(quotas->limits, peer);
    pthread_mutex_unlock(&quotas->lock);
    bucket = match.limit > 0 ? buckets_get(quotas->buckets, QUOTA_CONNECT, &match.counted, now_ms) : NULL;
    if (bucket == NULL)
        return 0;
    wait_ms = at_most_a_sample(quotas, bucket_use(bucket, match.limit, 1, now_ms));
    if (wait_ms > 0) {
        bucket_add(bucket, -1, now_ms);
        note_wait(quotas, QUOTA_CONNECT, wait_ms);
    }
    bucket_unref(bucket);
    return wait_ms;
}
