#include "broker/core/share/share_config.h"

#include "broker/core/metadata/configs/config_rows.h"
#include "broker/core/metadata/configs/extra_configs.h"
#include "broker/core/share/spans/in_flight.h"
#include "common/minmax.h"

#define RECORD_LOCKS_MIN 100

struct share_config share_config_get(struct str group_id, const struct metadata_image *image,
                                     const struct broker_options *options)
{
    const struct metadata_configs *own =
        image == NULL ? NULL : metadata_configs_find(image, METADATA_RESOURCE_GROUP, group_id);
    struct str reset = config_own_value(GROUP_SHARE_AUTO_OFFSET_RESET, own);
    int64_t lock_ms = image == NULL ? 0 : extra_config_number(image, EXTRA_GROUP_SHARE_LOCK_MS, group_id);
    int64_t attempts =
        image == NULL ? 0 : extra_config_number(image, EXTRA_GROUP_SHARE_MAX_ATTEMPTS, group_id);
    int64_t locks = image == NULL ? 0 : extra_config_number(image, EXTRA_GROUP_SHARE_MAX_LOCKS, group_id);
    struct share_config config = {
        .lock_duration_ms = (int32_t)config_number(GROUP_SHARE_RECORD_LOCK_DURATION_MS, own, options),
        .delivery_count_limit = (int32_t)config_number(GROUP_SHARE_DELIVERY_COUNT_LIMIT, own, options),
        .max_record_locks = (int32_t)config_number(GROUP_SHARE_PARTITION_MAX_RECORD_LOCKS, own, options),
        .reset = str_equal_text(reset, "earliest") ? SHARE_RESET_EARLIEST : SHARE_RESET_LATEST,
        .read_committed =
            str_equal_text(config_own_value(GROUP_SHARE_ISOLATION_LEVEL, own), "read_committed")};

    if (lock_ms > 0)
        config.lock_duration_ms = (int32_t)clamp_i64(lock_ms, LOCK_MS_MIN, DUE_MS_MAX);
    if (attempts > 0)
        config.delivery_count_limit = (int32_t)attempts;
    if (locks > 0)
        config.max_record_locks = (int32_t)max_i64(locks, RECORD_LOCKS_MIN);
    if (config_parse_duration(reset, &config.reset_duration_ms))
        config.reset = SHARE_RESET_BY_DURATION;
    if (!config_parse_bool(config_own_value(GROUP_SHARE_RENEW_ACKNOWLEDGE_ENABLE, own),
                           &config.renew_enabled))
        config.renew_enabled = true;
    return config;
}

bool share_groups_enabled(const struct metadata_image *image, bool is_clustered)
{
    return !is_clustered || metadata_feature_level(image, STR_LITERAL("share.version")) > 0;
}
