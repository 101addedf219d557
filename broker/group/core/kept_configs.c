#include "broker/group/core/kept_configs.h"

#define BY_DURATION "by_duration:"

/* The ranges are the ones that Kafka accepts with its default configuration. */
static const struct kept_config configs[] = {
    {"share.assignment.interval.ms", NULL, 0, 15000},
    {"share.auto.offset.reset", " earliest latest ", 0, 0},
    {"share.delivery.count.limit", NULL, 2, 10},
    {"share.heartbeat.interval.ms", NULL, 5000, 15000},
    {"share.isolation.level", " read_committed read_uncommitted ", 0, 0},
    {"share.partition.max.record.locks", NULL, 100, 4000},
    {"share.record.lock.duration.ms", NULL, 15000, 60000},
    {"share.renew.acknowledge.enable", " true false ", 0, 0},
    {"share.session.timeout.ms", NULL, 45000, 60000},
    {"streams.assignment.interval.ms", NULL, 0, 15000},
    {"streams.heartbeat.interval.ms", NULL, 5000, 15000},
    {"streams.initial.rebalance.delay.ms", NULL, 0, INT32_MAX},
    {"streams.num.standby.replicas", NULL, 0, 2},
    {"streams.session.timeout.ms", NULL, 45000, 60000},
};

const struct kept_config *kept_config_find(struct str name)
{
    for (size_t i = 0; i < sizeof configs / sizeof configs[0]; i++)
        if (str_equal_text(name, configs[i].name))
            return &configs[i];
    return NULL;
}

static bool is_one_of(struct str value, const char *allowed_values)
{
    for (const char *at = allowed_values + 1; *at != '\0'; at += strcspn(at, " ") + 1)
        if (str_equal(value, str_of_bytes(at, strcspn(at, " "))))
            return true;
    return false;
}

enum pst_status kept_config_check(const struct kept_config *config, struct str value, struct buf *reason)
{
    bool may_last = str_equal_text(str_of(config->name), "share.auto.offset.reset");
    int64_t number;

    if (config->allowed_values == NULL) {
        if (str_parse_i64(value, &number) && number >= config->min && number <= config->max)
            return PST_OK;
        buf_printf(reason, "%s must be a number from %lld to %lld", config->name, (long long)config->min,
                   (long long)config->max);
        return PST_INVALID;
    }
    if (is_one_of(value, config->allowed_values) || (may_last && value.length > strlen(BY_DURATION) &&
                                                     memcmp(value.at, BY_DURATION, strlen(BY_DURATION)) == 0))
        return PST_OK;
    buf_printf(reason, "%s must be one of:%s%s", config->name, config->allowed_values,
               may_last ? BY_DURATION "PnDTnHnMn.nS" : "");
    return PST_INVALID;
}
