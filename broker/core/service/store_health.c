#include "broker/core/service/store_health.h"

#include "broker/core/partition/partition_log.h"
#include "broker/core/partition/partition_table.h"
#include "broker/core/request/env.h"
#include "broker/core/service/remote_storage.h"
#include "broker/core/service/service.h"

#include <stdarg.h>
#include <stdio.h>

struct store_scan {
    const struct api_env *api;
    struct store_health *health;
};

static bool lacks_its_store(const struct api_env *api, struct partition *partition)
{
    struct log_offsets offsets;

    return api->hooks.remote == NULL && partition_offsets(partition, &offsets) &&
           offsets.start < offsets.local_start;
}

struct bucket_sizes bucket_sizes_of(const struct api_env *api, struct partition *partition)
{
    if (partition_leader(partition) != api->node_id)
        return (struct bucket_sizes){0};
    if (api->hooks.remote != NULL)
        return api->hooks.remote->sizes(partition);
    return (struct bucket_sizes){.remote_bytes = lacks_its_store(api, partition) ? -1 : 0};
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

void store_health_fail(struct store_health *health, enum health_check check, const char *format, ...)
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

static void check_for_missing_store(struct partition *partition, void *arg)
{
    const struct store_scan *scan = arg;
    struct store_health *health = scan->health;
    struct str topic = partition_topic(partition);

    if (lacks_its_store(scan->api, partition)) {
        health->is_used = true;
        health->sizes.remote_bytes = -1;
        store_health_fail(
            health, CHECK_REMOTE_MISSING,
            "%.*s-%d has records in an object store: set penstock.tier.url, and restart the broker",
            STR_FORMAT(topic), partition->index);
    }
}

void store_health_read(const struct api_env *api, struct store_health *ret)
{
    *ret = (struct store_health){.is_used = api->hooks.remote != NULL,
                                 .checks = {{CHECK_REMOTE_MISSING},
                                            {CHECK_BUCKET_TAKEN},
                                            {CHECK_STORE_FAILING},
                                            {CHECK_UPLOAD_BEHIND},
                                            {CHECK_BACKUP_BEHIND},
                                            {CHECK_STRAY_OBJECTS}}};
    if (api->hooks.remote == NULL)
        partition_table_each(api->partition_table, check_for_missing_store, &(struct store_scan){api, ret});
    FOR_EACH_SERVICE (row, service_rows(api)) {
        if (row->service->store_health != NULL)
            row->service->store_health(api, ret);
    }
}
