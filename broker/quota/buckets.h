/* What has been used up lately, by those who are counted together: a bucket for each, shared by all their
 * connections.
 *
 * Threads: any.  Bounds: BUCKETS_MAX, then the one that was idle for longest of a few goes; after
 * BUCKET_IDLE_MS any does, as in Kafka. */
#ifndef PENSTOCK_BROKER_QUOTA_BUCKETS_H
#define PENSTOCK_BROKER_QUOTA_BUCKETS_H

#include "broker/quota/limits.h"
#include "common/meter/rate.h"

#include <stdbool.h>

#define BUCKETS_MAX    65536u
#define BUCKET_IDLE_MS 3600000

struct bucket;
struct buckets;

struct bucket_windows {
    struct rate_window rates;
    int64_t mutations_ms; /* what controller_mutation_rate may save up */
};

struct buckets *buckets_new(const struct bucket_windows *windows); /* NULL: out of memory */
/* No bucket may be referenced any more. */
void buckets_free(struct buckets *buckets);

/* The bucket, referenced; made if there is none.  NULL: out of memory. */
struct bucket *buckets_get(struct buckets *buckets, enum quota_kind kind, const struct quota_entity *counted,
                           int64_t now_ms);
void bucket_unref(struct bucket *bucket); /* NULL is fine */
/* It is not found any more: whoever uses it looks for the one that is. */
bool bucket_is_gone(const struct bucket *bucket);

/* Of a rate.  For how many ms nothing more may be used; 0: it is within the limit. */
int32_t bucket_use(struct bucket *bucket, double limit, double amount, int64_t now_ms);
/* The same without asking; negative: takes back what was not used after all. */
void bucket_add(struct bucket *bucket, double amount, int64_t now_ms);
/* Of mutations.  False: refused, which only happens to a strict one. */
bool bucket_take(struct bucket *bucket, double limit, double cost, bool strict, int64_t now_ms,
                 int32_t *ret_wait_ms);

size_t buckets_count(struct buckets *buckets);

#endif
