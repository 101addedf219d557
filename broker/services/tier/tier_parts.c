#include "broker/services/tier/tier_parts.h"

#include "broker/core/log/manager/log_manager.h"
#include "broker/core/options/options.h"
#include "broker/core/partition/partition_table.h"
#include "broker/services/tier/remote/chunk_cache.h"
#include "broker/services/tier/store_options.h"
#include "broker/services/tier/tier.h"

static enum pst_status open_tier_store(struct tier_parts *parts, const struct broker_options *options,
                                       const struct file_ops *files, struct buf *messages)
{
    struct store_settings settings = store_settings_of(options);
    struct store_error error;
    enum pst_status status;

    settings.files = files;
    status = store_open(&settings, &parts->store, &error);
    if (status != PST_OK)
        buf_printf(messages, "error: penstock.tier.url: %s; %s\n", error.text, error.advice);
    tier_parts_apply_options(parts, options);
    return status;
}

static void wake_chunk_readers(void *partition_table, const struct uuid *topic_id, int32_t index)
{
    struct partition *partition;

    if (partition_table_find_by_id(partition_table, topic_id, index, &partition) != PST_OK)
        return;
    partition_notify(partition);
    partition_unref(partition);
}

enum pst_status tier_parts_open(struct tier_parts *parts, struct api_env *api, const struct file_ops *files,
                                const char *metadata_dir, struct buf *messages)
{
    struct tier_settings settings = {.options = api->options,
                                     .clock = api->clock,
                                     .files = files,
                                     .partition_table = api->partition_table,
                                     .metadata = api->metadata,
                                     .control = api->control,
                                     .cluster_id = log_manager_cluster_id(api->logs),
                                     .dir = metadata_dir};
    enum pst_status status;

    if (api->options->tier_url[0] == '\0')
        return PST_OK;
    status = open_tier_store(parts, api->options, files, messages);
    if (status != PST_OK)
        return status;
    settings.store = parts->store;
    status = chunk_cache_new(api->options, files, parts->store, metadata_dir, &parts->cache);
    if (status == PST_OK) {
        chunk_cache_set_waker(parts->cache, wake_chunk_readers, api->partition_table);
        settings.cache = parts->cache;
        status = tier_new(&settings, &parts->tier);
    }
    if (status != PST_OK)
        buf_printf(messages, "error: starting tiered storage: %s\n", pst_status_text(status));
    api->tier = parts->tier;
    return status;
}

static int64_t tick_tier_service(void *tier)
{
    return tier_tick(tier);
}

enum pst_status tier_parts_start(struct tier_parts *parts)
{
    if (parts->tier == NULL)
        return PST_OK;
    parts->ticker = (struct ticker){.tick = tick_tier_service, .arg = parts->tier};
    return ticker_start(&parts->ticker, "tier-watch") ? PST_OK : PST_NOMEM;
}

void tier_parts_apply_options(const struct tier_parts *parts, const struct broker_options *options)
{
    if (parts->store != NULL)
        store_set_rates(parts->store, options->remote_log_manager_copy_max_bytes_per_second,
                        options->remote_log_manager_fetch_max_bytes_per_second);
}

void tier_parts_stop(struct tier_parts *parts)
{
    ticker_stop(&parts->ticker);
    chunk_cache_stop(parts->cache);
    tier_stop(parts->tier);
}

void tier_parts_free(struct tier_parts *parts)
{
    tier_free(parts->tier);
    chunk_cache_free(parts->cache);
    store_close(parts->store);
}
