#include "broker/group/core/group_config.h"

#include "broker/group/core/kept_configs.h"
#include "broker/group/core/share_config.h"
#include "broker/metadata/image/image.h"

#define HEARTBEATS_OF_SESSION 3 /* heartbeats per session if the two settings conflict */

#define NUMBER(protocol, key)                                                                                \
    {                                                                                                        \
        .name = protocol "." key, .option = "group." protocol "." key,                                       \
        .option_min = "group." protocol ".min." key, .option_max = "group." protocol ".max." key             \
    }

const struct group_config_row group_config_rows[GROUP_CONFIG_COUNT] = {
    NUMBER("consumer", "assignment.interval.ms"),
    NUMBER("consumer", "heartbeat.interval.ms"),
    NUMBER("consumer", "session.timeout.ms"),
    NUMBER("share", "assignment.interval.ms"),
    {.name = "share.auto.offset.reset",
     .fallback = "latest",
     .allowed = "earliest, latest, by_duration:PnDTnHnMn.nS",
     .text = "Where a share group starts to read a partition for which it has no start offset."},
    NUMBER("share", "delivery.count.limit"),
    NUMBER("share", "heartbeat.interval.ms"),
    {.name = "share.isolation.level",
     .fallback = "read_uncommitted",
     .allowed = "read_committed, read_uncommitted",
     .text = "With read_committed, a share group gets no records of open or aborted transactions."},
    NUMBER("share", "partition.max.record.locks"),
    NUMBER("share", "record.lock.duration.ms"),
    {.name = "share.renew.acknowledge.enable",
     .fallback = "true",
     .allowed = "true, false",
     .text = "Whether the members of a share group may renew the lock on a record."},
    NUMBER("share", "session.timeout.ms"),
};

/* Like OPTION_NOW, but by key. */
static int64_t option_value(const struct broker_options *options, const char *key)
{
    const char *field = (const char *)options + options_find(key)->offset;

    return __atomic_load_n((const int64_t *)(const void *)field, __ATOMIC_RELAXED);
}

static int32_t value_of_group(enum group_config which, struct str group_id,
                              const struct metadata_image *image, const struct broker_options *options)
{
    const struct group_config_row *row = &group_config_rows[which];
    struct str text = str_null();
    int64_t value, limit;

    if (image != NULL)
        text = metadata_config_get(metadata_configs_find(image, METADATA_RESOURCE_GROUP, group_id),
                                   str_of(row->name));
    if (str_is_null(text) || !str_parse_i64(text, &value))
        return (int32_t)option_value(options, row->option);
    /* The limits may have changed since the value was set. */
    limit = option_value(options, row->option_min);
    if (value < limit)
        return (int32_t)limit;
    limit = option_value(options, row->option_max);
    return (int32_t)(value > limit ? limit : value);
}

static enum group_config session_setting_of(enum group_config heartbeat)
{
    return heartbeat == GROUP_SHARE_HEARTBEAT_INTERVAL_MS ? GROUP_SHARE_SESSION_TIMEOUT_MS
                                                          : GROUP_CONSUMER_SESSION_TIMEOUT_MS;
}

int32_t group_config_get(enum group_config which, struct str group_id, const struct metadata_image *image,
                         const struct broker_options *options)
{
    int32_t value = value_of_group(which, group_id, image, options);
    int32_t session_ms;

    if (which != GROUP_CONSUMER_HEARTBEAT_INTERVAL_MS && which != GROUP_SHARE_HEARTBEAT_INTERVAL_MS)
        return value;
    /* One of the two may be the broker's default, and may have changed since the other was set. */
    session_ms = value_of_group(session_setting_of(which), group_id, image, options);
    return value < session_ms ? value : session_ms / HEARTBEATS_OF_SESSION;
}

static enum pst_status check_group_choice(const struct group_config_row *row, struct str value,
                                          struct buf *reason)
{
    struct share_config parsed;

    if (row == &group_config_rows[GROUP_SHARE_AUTO_OFFSET_RESET] ? share_reset_parse(value, &parsed)
                                                                 : str_list_has(str_of(row->allowed), value))
        return PST_OK;
    buf_printf(reason, "%s must be one of: %s", row->name, row->allowed);
    return PST_INVALID;
}

static enum pst_status check_value(struct str name, struct str value, const struct broker_options *options,
                                   struct buf *reason)
{
    const struct group_config_row *row = group_config_rows;
    int64_t number;

    while (row < group_config_rows + GROUP_CONFIG_COUNT && !str_equal_text(name, row->name))
        row++;
    if (row == group_config_rows + GROUP_CONFIG_COUNT && kept_config_find(name) != NULL)
        return kept_config_check(kept_config_find(name), value, reason);
    if (row == group_config_rows + GROUP_CONFIG_COUNT) {
        buf_printf(reason, "Unknown group config name: %.*s", STR_FORMAT(name));
        return PST_INVALID;
    }
    if (row->option == NULL)
        return check_group_choice(row, value, reason);
    if (!str_parse_i64(value, &number) || number > INT32_MAX || number < INT32_MIN)
        buf_printf(reason, "Invalid value %.*s for configuration %s: Not a number of type INT",
                   STR_FORMAT(value), row->name);
    else if (number < option_value(options, row->option_min))
        buf_printf(reason, "%s must be greater than or equal to %s", row->name, row->option_min);
    else if (number > option_value(options, row->option_max))
        buf_printf(reason, "%s must be less than or equal to %s", row->name, row->option_max);
    else
        return PST_OK;
    return PST_INVALID;
}

/* Returns the value that results from these settings, which have been validated. */
static int64_t value_among(const struct metadata_config *configs, unsigned count, enum group_config which,
                           const struct broker_options *options)
{
    int64_t value = option_value(options, group_config_rows[which].option);

    for (unsigned i = 0; i < count; i++) {
        if (str_equal_text(configs[i].name, group_config_rows[which].name) &&
            str_parse_i64(configs[i].value, &value))
            break;
    }
    return value;
}

static enum pst_status check_heartbeat_fits(const struct metadata_config *configs, unsigned count,
                                            enum group_config heartbeat, const struct broker_options *options,
                                            struct buf *reason)
{
    enum group_config session = session_setting_of(heartbeat);

    if (value_among(configs, count, session, options) > value_among(configs, count, heartbeat, options))
        return PST_OK;
    buf_printf(reason, "%s must be greater than %s", group_config_rows[session].name,
               group_config_rows[heartbeat].name);
    return PST_INVALID;
}

enum pst_status group_config_check(const struct metadata_config *configs, unsigned count,
                                   const struct broker_options *options, struct buf *reason)
{
    for (unsigned i = 0; i < count; i++) {
        if (check_value(configs[i].name, configs[i].value, options, reason) != PST_OK)
            return PST_INVALID;
    }
    if (check_heartbeat_fits(configs, count, GROUP_CONSUMER_HEARTBEAT_INTERVAL_MS, options, reason) != PST_OK)
        return PST_INVALID;
    return check_heartbeat_fits(configs, count, GROUP_SHARE_HEARTBEAT_INTERVAL_MS, options, reason);
}
