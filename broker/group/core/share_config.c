#include "broker/group/core/share_config.h"

#include "broker/metadata/image/image.h"
#include "broker/options/options.h"
#include "common/text/iso_duration.h"

#include <ctype.h>
#include <strings.h>

#define BY_DURATION        "by_duration:"
#define DURATION_BYTES_MAX 64

/* Java's Duration ignores case and has no weeks. */
static bool parse_java_duration(struct str text, int64_t *ret_ms)
{
    char upper[DURATION_BYTES_MAX] = "";

    if (text.length >= sizeof upper)
        return false;
    for (size_t i = 0; i < text.length; i++)
        upper[i] = (char)toupper((unsigned char)text.at[i]);
    return strlen(upper) == text.length && strchr(upper, 'W') == NULL && iso_duration_parse(upper, ret_ms);
}

bool share_reset_parse(struct str text, struct share_config *ret)
{
    const size_t prefix = strlen(BY_DURATION);
    int64_t duration_ms = 0;

    if (str_equal_text(text, "latest"))
        ret->reset = SHARE_RESET_LATEST;
    else if (str_equal_text(text, "earliest"))
        ret->reset = SHARE_RESET_EARLIEST;
    else if (text.length > prefix && memcmp(text.at, BY_DURATION, prefix) == 0 &&
             parse_java_duration(str_of_bytes(text.at + prefix, text.length - prefix), &duration_ms))
        ret->reset = SHARE_RESET_BY_DURATION;
    else
        return false;
    ret->reset_duration_ms = duration_ms;
    return true;
}

/* The limits may have changed since the value was set. */
static int32_t clamped_share_setting(struct str text, int64_t fallback, int64_t min, int64_t max)
{
    int64_t value;

    if (str_is_null(text) || !str_parse_i64(text, &value))
        return (int32_t)fallback;
    return (int32_t)(value < min ? min : value > max ? max : value);
}

#define SHARE_NUMBER(key, field)                                                                             \
    clamped_share_setting(                                                                                   \
        metadata_config_get(own, STR_LITERAL(key)), OPTION_NOW(options, group_share_##field),                \
        OPTION_NOW(options, group_share_min_##field), OPTION_NOW(options, group_share_max_##field))

struct share_config share_config_get(struct str group_id, const struct metadata_image *image,
                                     const struct broker_options *options)
{
    const struct metadata_configs *own =
        image == NULL ? NULL : metadata_configs_find(image, METADATA_RESOURCE_GROUP, group_id);
    struct str renew = metadata_config_get(own, STR_LITERAL("share.renew.acknowledge.enable"));
    struct share_config config = {
        .lock_duration_ms = SHARE_NUMBER("share.record.lock.duration.ms", record_lock_duration_ms),
        .delivery_count_limit = SHARE_NUMBER("share.delivery.count.limit", delivery_count_limit),
        .max_record_locks = SHARE_NUMBER("share.partition.max.record.locks", partition_max_record_locks),
        .reset = SHARE_RESET_LATEST,
        .read_committed =
            str_equal_text(metadata_config_get(own, STR_LITERAL("share.isolation.level")), "read_committed"),
        .renew_enabled =
            renew.length != strlen("false") || strncasecmp(renew.at, "false", renew.length) != 0};

    share_reset_parse(metadata_config_get(own, STR_LITERAL("share.auto.offset.reset")), &config);
    return config;
}

bool share_groups_enabled(const struct metadata_image *image, bool is_clustered)
{
    return !is_clustered || metadata_feature_level(image, STR_LITERAL("share.version")) > 0;
}
