#include "broker/core/quota/buckets.h"

#include "common/hashmap.h"
#include "common/meter/token_bucket.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>

#define EVICTION_SAMPLE 8u /* buckets checked for eviction whenever one is created */

struct bucket_key {
    struct quota_entity counted;
    uint64_t kind;
};

struct bucket {
    _Atomic unsigned references;
    _Atomic bool gone;
    _Atomic int64_t used_ms;
    struct bucket_key key;
    const struct bucket_windows *windows;
    pthread_mutex_t lock; /* guards the fields below */
    struct token_bucket tokens;
    struct rate *rate; /* allocated directly after this struct */
};

struct buckets {
    struct bucket_windows windows;
    pthread_mutex_t lock; /* guards the fields below */
    struct hashmap *by_key;
    struct bucket **all; /* unordered */
    size_t count;
    size_t next; /* the next eviction candidate */
};

struct buckets *buckets_new(const struct bucket_windows *windows)
{
    struct buckets *buckets = calloc(1, sizeof *buckets);

    if (buckets == NULL)
        return NULL;
    buckets->windows = *windows;
    buckets->by_key = hashmap_new();
    buckets->all = calloc(BUCKETS_MAX, sizeof(struct bucket *)); /* untouched pages cost no memory */
    pthread_mutex_init(&buckets->lock, NULL);
    if (buckets->by_key != NULL && buckets->all != NULL)
        return buckets;
    buckets_free(buckets);
    return NULL;
}

void bucket_unref(struct bucket *bucket)
{
    if (bucket == NULL || atomic_fetch_sub(&bucket->references, 1) > 1)
        return;
    pthread_mutex_destroy(&bucket->lock);
    free(bucket);
}

void buckets_free(struct buckets *buckets)
{
    if (buckets == NULL)
        return;
    for (size_t i = 0; i < buckets->count; i++)
        bucket_unref(buckets->all[i]);
    free(buckets->all);
    hashmap_free(buckets->by_key);
    pthread_mutex_destroy(&buckets->lock);
    free(buckets);
}

static struct str key_of(const struct bucket_key *key)
{
    return str_of_bytes(key, sizeof *key);
}

static struct bucket *bucket_new(const struct buckets *buckets, const struct bucket_key *key, int64_t now_ms)
{
    size_t rate_bytes = RATE_BYTES(&buckets->windows.rates);
    struct bucket *bucket = calloc(1, sizeof *bucket + rate_bytes);

    if (bucket == NULL)
        return NULL;
    atomic_init(&bucket->references, 1);
    atomic_init(&bucket->used_ms, now_ms);
    bucket->key = *key;
    bucket->windows = &buckets->windows;
    bucket->tokens = TOKEN_BUCKET_FULL;
    bucket->rate = (struct rate *)(void *)(bucket + 1);
    pthread_mutex_init(&bucket->lock, NULL);
    return bucket;
}

static void drop_bucket(struct buckets *buckets, size_t index)
{
    struct bucket *bucket = buckets->all[index];

    buckets->all[index] = buckets->all[--buckets->count];
    hashmap_remove(buckets->by_key, key_of(&bucket->key));
    atomic_store(&bucket->gone, true);
    bucket_unref(bucket);
}

/* Each new bucket checks a few others for eviction, so all are checked eventually and no call takes long. */
static void make_bucket_room(struct buckets *buckets, int64_t now_ms)
{
    size_t idlest = 0;
    int64_t idle_ms = -1;

    for (unsigned i = 0; i < EVICTION_SAMPLE && buckets->count > 0; i++) {
        size_t index = buckets->next++ % buckets->count;
        int64_t own_ms = now_ms - atomic_load(&buckets->all[index]->used_ms);

        if (own_ms > BUCKET_IDLE_MS) {
            drop_bucket(buckets, index);
            idle_ms = -1; /* the removal may have moved the idlest bucket */
        } else if (own_ms > idle_ms) {
            idle_ms = own_ms;
            idlest = index;
        }
    }
    if (buckets->count == BUCKETS_MAX)
        drop_bucket(buckets, idle_ms < 0 ? 0 : idlest);
}

static struct bucket *add_bucket(struct buckets *buckets, const struct bucket_key *key, int64_t now_ms)
{
    struct bucket *bucket = bucket_new(buckets, key, now_ms);

    if (bucket == NULL)
        return NULL;
    make_bucket_room(buckets, now_ms);
    if (hashmap_put(buckets->by_key, key_of(key), bucket) != PST_OK) {
        bucket_unref(bucket);
        return NULL;
    }
    buckets->all[buckets->count++] = bucket;
    return bucket;
}

struct bucket *buckets_get(struct buckets *buckets, enum quota_kind kind, const struct quota_entity *counted,
                           int64_t now_ms)
{
    struct bucket_key key = {*counted, kind};
    struct bucket *bucket;

    pthread_mutex_lock(&buckets->lock);
    bucket = hashmap_get(buckets->by_key, key_of(&key));
    if (bucket == NULL)
        bucket = add_bucket(buckets, &key, now_ms);
    if (bucket != NULL)
        atomic_fetch_add(&bucket->references, 1);
    pthread_mutex_unlock(&buckets->lock);
    return bucket;
}

bool bucket_is_gone(const struct bucket *bucket)
{
    return atomic_load_explicit(&bucket->gone, memory_order_relaxed);
}

int32_t bucket_use(struct bucket *bucket, double limit, double amount, int64_t now_ms)
{
    const struct rate_window *window = &bucket->windows->rates;
    int32_t wait_ms;

    pthread_mutex_lock(&bucket->lock);
    rate_add(bucket->rate, window, amount, now_ms);
    wait_ms = rate_excess_ms(bucket->rate, window, limit, now_ms);
    pthread_mutex_unlock(&bucket->lock);
    atomic_store_explicit(&bucket->used_ms, now_ms, memory_order_relaxed);
    return wait_ms;
}

void bucket_add(struct bucket *bucket, double amount, int64_t now_ms)
{
    pthread_mutex_lock(&bucket->lock);
    rate_add(bucket->rate, &bucket->windows->rates, amount, now_ms);
    pthread_mutex_unlock(&bucket->lock);
}

bool bucket_take(struct bucket *bucket, double limit, double cost, bool strict, int64_t now_ms,
                 int32_t *ret_wait_ms)
{
    bool done;

    pthread_mutex_lock(&bucket->lock);
    if (now_ms - atomic_load(&bucket->used_ms) > BUCKET_IDLE_MS)
        bucket->tokens = TOKEN_BUCKET_FULL; /* Kafka would have expired the bucket by now */
    done = token_bucket_take(&bucket->tokens, limit, bucket->windows->mutations_ms, cost, strict, now_ms,
                             ret_wait_ms);
    pthread_mutex_unlock(&bucket->lock);
    atomic_store_explicit(&bucket->used_ms, now_ms, memory_order_relaxed);
    return done;
}

size_t buckets_count(struct buckets *buckets)
{
    size_t count;

    pthread_mutex_lock(&buckets->lock);
    count = buckets->count;
    pthread_mutex_unlock(&buckets->lock);
    return count;
}
