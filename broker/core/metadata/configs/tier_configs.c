#include "broker/core/metadata/configs/tier_configs.h"

#include "broker/core/options/options.h"

#include <inttypes.h>

struct retention_pair {
    const char *local_name;
    const char *total_name;
    int64_t local;
    int64_t total;
};

bool tier_config_is_on(enum config_id which, const struct metadata_configs *own)
{
    bool is_on;

    return config_parse_bool(config_own_value(which, own), &is_on) && is_on;
}

static bool topic_can_be_tiered(const struct metadata_configs *own, const struct broker_options *options,
                                struct buf *reason)
{
    struct str policy = config_own_value(TOPIC_CLEANUP_POLICY, own);

    if (options->tier_url[0] == '\0') {
        buf_append_text(reason, "Tiered Storage functionality is disabled in the broker. Topic cannot be "
                                "configured with remote log storage.");
        return false;
    }
    if (str_is_null(policy))
        policy = str_of(options->log_cleanup_policy);
    if (!str_list_has(policy, STR_LITERAL("compact")))
        return true;
    buf_append_text(reason, "Remote log storage only supports topics with cleanup.policy=delete or "
                            "cleanup.policy being an empty list.");
    return false;
}

static struct retention_pair retention_pair_of(enum config_id local, enum config_id total,
                                               const struct metadata_configs *own,
                                               const struct broker_options *options)
{
    return (struct retention_pair){.local_name = config_rows[local].name,
                                   .total_name = config_rows[total].name,
                                   .local = config_number(local, own, options),
                                   .total = config_number(total, own, options)};
}

static bool local_retention_fits(const struct retention_pair *pair, struct buf *reason)
{
    if (pair->total < 0 || (pair->local != -1 && pair->local <= pair->total))
        return true;
    buf_printf(reason, "Invalid value %" PRId64 " for configuration %s: Value must not be ", pair->local,
               pair->local_name);
    if (pair->local == -1)
        buf_printf(reason, "-1 as %s value is set as %" PRId64 ".", pair->total_name, pair->total);
    else
        buf_printf(reason, "more than %s property value: %" PRId64, pair->total_name, pair->total);
    return false;
}

static bool local_retention_is_total(const struct retention_pair *pair, struct buf *reason)
{
    if (pair->local == LOCAL_RETENTION_AS_TOTAL || pair->local == pair->total)
        return true;
    buf_printf(
        reason,
        "When `remote.log.copy.disable` is set to true, the `%s` and `%s` must be set to the identical "
        "value because there will be no more logs copied to the remote storage.",
        pair->local_name, pair->total_name);
    return false;
}

static bool copy_lag_fits(enum config_id which, const struct retention_pair *pair,
                          const struct metadata_configs *own, const struct broker_options *options,
                          struct buf *reason)
{
    int64_t local = pair->local == LOCAL_RETENTION_AS_TOTAL ? pair->total : pair->local;
    int64_t lag = config_number(which, own, options);

    if (local < 0 || lag <= local)
        return true;
    buf_printf(reason,
               "Invalid value %" PRId64
               " for configuration %s: Value must not exceed %s (effective value: %" PRId64 ")",
               lag, config_rows[which].name, pair->local_name, local);
    return false;
}

bool tier_configs_agree(const struct metadata_configs *own, const struct broker_options *options,
                        struct buf *reason)
{
    struct retention_pair bytes, ms;

    if (!tier_config_is_on(TOPIC_REMOTE_STORAGE_ENABLE, own))
        return true;
    if (!topic_can_be_tiered(own, options, reason))
        return false;
    bytes = retention_pair_of(TOPIC_LOCAL_RETENTION_BYTES, TOPIC_RETENTION_BYTES, own, options);
    ms = retention_pair_of(TOPIC_LOCAL_RETENTION_MS, TOPIC_RETENTION_MS, own, options);
    if (!local_retention_fits(&bytes, reason) || !local_retention_fits(&ms, reason))
        return false;
    if (!copy_lag_fits(TOPIC_REMOTE_COPY_LAG_BYTES, &bytes, own, options, reason) ||
        !copy_lag_fits(TOPIC_REMOTE_COPY_LAG_MS, &ms, own, options, reason))
        return false;
    if (!tier_config_is_on(TOPIC_REMOTE_LOG_COPY_DISABLE, own))
        return true;
    return local_retention_is_total(&bytes, reason) && local_retention_is_total(&ms, reason);
}

const char *tier_configs_change_fault(const struct metadata_configs *before,
                                      const struct metadata_configs *after)
{
    if (!tier_config_is_on(TOPIC_REMOTE_STORAGE_ENABLE, before) ||
        tier_config_is_on(TOPIC_REMOTE_STORAGE_ENABLE, after) ||
        tier_config_is_on(TOPIC_REMOTE_LOG_DELETE_ON_DISABLE, after))
        return NULL;
    return "It is invalid to disable remote storage without deleting remote data. If you want to keep the "
           "remote data and turn to read only, please set "
           "`remote.storage.enable=true,remote.log.copy.disable=true`. If you want to disable remote storage "
           "and delete all remote data, please set "
           "`remote.storage.enable=false,remote.log.delete.on.disable=true`.";
}
