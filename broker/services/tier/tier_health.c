#include "broker/services/tier/tier_health.h"

#include "broker/core/options/options.h"
#include "broker/core/partition/partition_table.h"
#include "broker/core/request/env.h"
#include "broker/services/tier/remote/chunk_cache.h"
#include "broker/services/tier/tier.h"
#include "common/minmax.h"
#include "common/store/store.h"

#include <inttypes.h>

#define UPLOAD_BEHIND_MS (15 * 60 * 1000)

struct tier_scan {
    const struct api_env *api;
    struct store_health *health;
};

/* A follower's listing may be old, so only the leader's counts. */
static void check_tiered_partition(struct partition *partition, void *arg)
{
    const struct tier_scan *scan = arg;
    struct store_health *health = scan->health;
    struct str topic = partition_topic(partition);
    struct tier_partition_status status;

    if (partition_leader(partition) != scan->api->node_id || !tier_partition_status(partition, &status))
        return;
    bucket_sizes_add(&health->sizes, (struct bucket_sizes){.remote_bytes = status.remote_bytes,
                                                           .backlog_bytes = status.backlog_bytes});
    health->backlog_ms = max_i64(health->backlog_ms, status.backlog_ms);
    if (status.has_gap)
        store_health_fail(health, CHECK_REMOTE_MISSING,
                          "the bucket lacks the records of %.*s-%d at offset %" PRId64, STR_FORMAT(topic),
                          partition->index, status.tiered_end);
    if (status.stray_bytes > 0)
        store_health_fail(health, CHECK_STRAY_OBJECTS,
                          "%" PRId64 " bytes in the bucket do not fit the history of %.*s-%d",
                          status.stray_bytes, STR_FORMAT(topic), partition->index);
    if (status.backlog_ms - UPLOAD_BEHIND_MS > scan->api->options->remote_log_manager_task_interval_ms)
        store_health_fail(health, CHECK_UPLOAD_BEHIND,
                          "a segment of %.*s-%d has waited %" PRId64 " s for its upload", STR_FORMAT(topic),
                          partition->index, status.backlog_ms / 1000);
}

static void check_store_calls(const struct api_env *api, struct tier *tier, struct store_health *health)
{
    int64_t patience_ms = api->options->tier_request_timeout_ms;
    struct chunk_cache_status cache;
    struct tier_status status;

    tier_status(tier, &status);
    chunk_cache_status(tier_cache(tier), &cache);
    health->cache_bytes = cache.used_bytes;
    if (status.failing_ms > patience_ms)
        store_health_fail(health, CHECK_STORE_FAILING, "%s", status.error);
    if (cache.failing_ms > patience_ms)
        store_health_fail(health, CHECK_STORE_FAILING, "%s; %s", cache.error.text, cache.error.advice);
    if (cache.silent_ms > patience_ms)
        store_health_fail(health, CHECK_STORE_FAILING,
                          "no download has made progress for %" PRId64 " s; check the store, the disk of "
                          "penstock.tier.cache.dir, and remote.log.manager.fetch.max.bytes.per.second",
                          cache.silent_ms / 1000);
}

static void count_store_calls(struct store *store, struct store_health *health)
{
    struct store_counters counters;

    store_counters(store, &counters);
    health->requests = health->errors = (int64_t)counters.retries;
    for (unsigned call = 0; call < STORE_CALL_COUNT; call++) {
        health->requests += (int64_t)counters.calls[call];
        health->errors += (int64_t)counters.failures[call];
    }
    health->uploaded_bytes = (int64_t)counters.uploaded_bytes;
    health->downloaded_bytes = (int64_t)counters.downloaded_bytes;
}

void tier_health_read(const struct api_env *api, struct tier *tier, struct store_health *health)
{
    partition_table_each(api->partition_table, check_tiered_partition, &(struct tier_scan){api, health});
    check_store_calls(api, tier, health);
    count_store_calls(tier_store(tier), health);
}
