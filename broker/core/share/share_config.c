#include "broker/core/share/share_config.h"

#include "broker/core/metadata/configs/config_rows.h"
#include "broker/core/metadata/configs/extra_configs.h"
#include "broker/core/options/options.h"
#include "broker/core/share/spans/in_flight.h"
#include "common/minmax.h"

#define RECORD_LOCKS_MIN   100
/* The first five deliveries follow each other at once, as in Kafka. Then come the waits of a queue. */
#define ENDLESS_BACKOFF_MS "0,0,0,0,1000,10000,60000,600000"

static bool has_dead_letter_setting(const struct metadata_image *image, struct str group_id)
{
    return extra_config_text(image, EXTRA_GROUP_DEAD_LETTERS_TOPIC, group_id).length > 0 ||
           extra_config_is_unusable(image, EXTRA_GROUP_DEAD_LETTERS_TOPIC, group_id);
}

static bool has_chosen_delivery_limit(const struct metadata_configs *own,
                                      const struct broker_options *options)
{
    return config_own_value(GROUP_SHARE_DELIVERY_COUNT_LIMIT, own).length > 0 ||
           options_is_set(options, options_find(config_rows[GROUP_SHARE_DELIVERY_COUNT_LIMIT].option));
}

struct str share_config_backoff(const struct share_config *config, const struct metadata_image *image,
                                struct str group_id)
{
    struct str steps = extra_config_text(image, EXTRA_GROUP_SHARE_RETRY_BACKOFF_MS, group_id);

    return steps.length == 0 && config->retries_for_ever ? STR_LITERAL(ENDLESS_BACKOFF_MS) : steps;
}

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
            !str_equal_text(config_own_value(GROUP_SHARE_ISOLATION_LEVEL, own), "read_uncommitted"),
        .has_dead_letters = image != NULL && has_dead_letter_setting(image, group_id)};

    if (lock_ms > 0)
        config.lock_duration_ms = (int32_t)clamp_i64(lock_ms, LOCK_MS_MIN, DUE_MS_MAX);
    if (attempts > 0)
        config.delivery_count_limit = (int32_t)attempts;
    config.retries_for_ever =
        !config.has_dead_letters && attempts <= 0 && !has_chosen_delivery_limit(own, options);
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
