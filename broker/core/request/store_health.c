#include "broker/core/request/store_health.h"

#include "broker/core/options/options.h"
#include "broker/core/partition/partition_log.h"
#include "broker/core/partition/partition_table.h"
#include "broker/core/request/env.h"
#include "broker/services/backup/backup.h"
#include "broker/services/tier/remote/chunk_cache.h"
#include "broker/services/tier/tier.h"
#include "common/minmax.h"
#include "common/store/store.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#define UPLOAD_BEHIND_MS (15 * 60 * 1000)

struct store_scan {
    const struct api_env *api;
    struct store_health *health;
};

static bool lacks_its_store(const struct api_env *api, struct partition *partition)
{
    struct log_offsets offsets;

    return api->tier == NULL && partition_offsets(partition, &offsets) && offsets.start < offsets.local_start;
}

/* A follower's listing may be old, so only the leader's counts. */
static bool led_tier_status(const struct api_env *api, struct partition *partition,
                            struct tier_partition_status *ret)
{
    return api->tier != NULL && partition_leader(partition) == api->node_id &&
           tier_partition_status(partition, ret);
}

struct bucket_sizes bucket_sizes_of(const struct api_env *api, struct partition *partition)
{
    struct tier_partition_status status;

    if (led_tier_status(api, partition, &status))
        return (struct bucket_sizes){status.remote_bytes, status.backlog_bytes};
    if (partition_leader(partition) == api->node_id && lacks_its_store(api, partition))
        return (struct bucket_sizes){.remote_bytes = -1};
    return (struct bucket_sizes){0};
}

static int64_t sum_if_known(int64_t a, int64_t b)
{
    return a < 0 || b < 0 ? -1 : a + b;
}

void bucket_sizes_add(struct bucket_sizes *sum, struct bucket_sizes part)
{
    sum->remote_bytes = sum_if_known(sum->remote_bytes, part.remote_bytes);
    sum->backlog_bytes = sum_if_known(sum->backlog_bytes, part.backlog_bytes);
}

/* Keeps the first detail of each check. */
PRINTF_LIKE(3, 4)
static void fail_store_check(struct store_health *health, enum health_check check, const char *format, ...)
{
    for (unsigned i = 0; i < STORE_CHECK_COUNT; i++) {
        struct store_check *slot = &health->checks[i];
        va_list arguments;

        if (slot->check != check || slot->fails)
            continue;
        slot->fails = true;
        va_start(arguments, format);
        vsnprintf(slot->detail, sizeof slot->detail, format, arguments);
        va_end(arguments);
    }
}

static void check_tiered_partition(struct partition *partition, void *arg)
{
    const struct store_scan *scan = arg;
    struct store_health *health = scan->health;
    struct str topic = partition_topic(partition);
    struct tier_partition_status status;

    if (lacks_its_store(scan->api, partition)) {
        health->is_used = true;
        health->sizes.remote_bytes = -1;
        fail_store_check(
            health, CHECK_REMOTE_MISSING,
            "%.*s-%d has records in an object store: set penstock.tier.url, and restart the broker",
            STR_FORMAT(topic), partition->index);
    }
    if (!led_tier_status(scan->api, partition, &status))
        return;
    bucket_sizes_add(&health->sizes, (struct bucket_sizes){status.remote_bytes, status.backlog_bytes});
    health->backlog_ms = max_i64(health->backlog_ms, status.backlog_ms);
    if (status.has_gap)
        fail_store_check(health, CHECK_REMOTE_MISSING,
                         "the bucket lacks the records of %.*s-%d at offset %" PRId64, STR_FORMAT(topic),
                         partition->index, status.tiered_end);
    if (status.stray_bytes > 0)
        fail_store_check(health, CHECK_STRAY_OBJECTS,
                         "%" PRId64 " bytes in the bucket do not fit the history of %.*s-%d",
                         status.stray_bytes, STR_FORMAT(topic), partition->index);
    if (status.backlog_ms - UPLOAD_BEHIND_MS > scan->api->options->remote_log_manager_task_interval_ms)
        fail_store_check(health, CHECK_UPLOAD_BEHIND,
                         "a segment of %.*s-%d has waited %" PRId64 " s for its upload", STR_FORMAT(topic),
                         partition->index, status.backlog_ms / 1000);
}

static void check_store_calls(const struct api_env *api, struct store_health *health)
{
    int64_t patience_ms = api->options->tier_request_timeout_ms;
    struct chunk_cache_status cache;
    struct tier_status tier;

    tier_status(api->tier, &tier);
    chunk_cache_status(tier_cache(api->tier), &cache);
    health->cache_bytes = cache.used_bytes;
    if (tier.is_superseded)
        fail_store_check(health, CHECK_BUCKET_TAKEN,
                         "`penstock restore` has given the bucket to another broker");
    if (tier.failing_ms > patience_ms)
        fail_store_check(health, CHECK_STORE_FAILING, "%s", tier.error);
    if (cache.failing_ms > patience_ms)
        fail_store_check(health, CHECK_STORE_FAILING, "%s; %s", cache.error.text, cache.error.advice);
    if (cache.silent_ms > patience_ms)
        fail_store_check(health, CHECK_STORE_FAILING,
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

static void check_backup_age(const struct api_env *api, struct store_health *health)
{
    int64_t limit_ms = 2 * (api->options->tier_backup_interval_ms + api->options->tier_request_timeout_ms);
    struct backup_status backup;

    backup_status(api->backup, &backup);
    health->backup_age_ms = backup.age_ms;
    if (backup.error[0] != '\0' && (backup.age_ms < 0 || backup.age_ms > limit_ms))
        fail_store_check(health, CHECK_BACKUP_BEHIND, "the backup fails: %s", backup.error);
    else if (backup.age_ms > limit_ms)
        fail_store_check(health, CHECK_BACKUP_BEHIND, "the backup is %" PRId64 " s behind",
                         backup.age_ms / 1000);
    else if (backup.unknown_ms > limit_ms)
        fail_store_check(health, CHECK_BACKUP_BEHIND,
                         "the backup has not been complete for at least %" PRId64 " s",
                         backup.unknown_ms / 1000);
}

void store_health_read(const struct api_env *api, struct store_health *ret)
{
    *ret = (struct store_health){.is_used = api->tier != NULL,
                                 .checks = {{CHECK_REMOTE_MISSING},
                                            {CHECK_BUCKET_TAKEN},
                                            {CHECK_STORE_FAILING},
                                            {CHECK_UPLOAD_BEHIND},
                                            {CHECK_BACKUP_BEHIND},
                                            {CHECK_STRAY_OBJECTS}}};
    partition_table_each(api->partition_table, check_tiered_partition, &(struct store_scan){api, ret});
    if (api->tier != NULL) {
        check_store_calls(api, ret);
        count_store_calls(tier_store(api->tier), ret);
    }
    if (api->backup != NULL)
        check_backup_age(api, ret);
}
