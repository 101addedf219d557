/* Recent quota usage. Each counted entity has one bucket per quota kind, shared by all its connections.
 *
 * Threads: any. At BUCKETS_MAX buckets, the idlest of a small sample is evicted. As in Kafka, any bucket
 * may be evicted after BUCKET_IDLE_MS without use. */
#ifndef PENSTOCK_BROKER_CORE_QUOTA_BUCKETS_H
#define PENSTOCK_BROKER_CORE_QUOTA_BUCKETS_H

#include "broker/core/quota/limits.h"
#include "common/meter/rate.h"

#include <stdbool.h>

#define BUCKETS_MAX    65536u
#define BUCKET_IDLE_MS 3600000

struct bucket;
struct buckets;

struct bucket_windows {
    struct rate_window rates;
    int64_t mutations_ms; /* how long controller_mutation_rate accumulates tokens */
};

struct buckets *buckets_new(const struct bucket_windows *windows); /* NULL if out of memory */
/* The caller must have dropped all references to buckets. */
void buckets_free(struct buckets *buckets);

/* Finds or creates the bucket and returns a reference, or NULL if out of memory. */
struct bucket *buckets_get(struct buckets *buckets, enum quota_kind kind, const struct quota_entity *counted,
                           int64_t now_ms);
void bucket_unref(struct bucket *bucket); /* accepts NULL */
/* Returns true if the bucket was evicted. The caller must then look it up again. */
bool bucket_is_gone(const struct bucket *bucket);

/* Records usage against a rate limit. Returns the throttle time in ms, or 0 if the rate is within the
 * limit. */
int32_t bucket_use(struct bucket *bucket, double limit, double amount, int64_t now_ms);
/* Records usage without checking the limit. A negative amount refunds usage. */
void bucket_add(struct bucket *bucket, double amount, int64_t now_ms);
/* Takes tokens for mutations. Returns false if they are rejected, which happens only with `strict`. */
bool bucket_take(struct bucket *bucket, double limit, double cost, bool strict, int64_t now_ms,
                 int32_t *ret_wait_ms);

/* Only tests call this. */
size_t buckets_count(struct buckets *buckets);

#endif
