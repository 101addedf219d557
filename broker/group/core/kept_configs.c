#include "broker/group/core/kept_configs.h"

/* The ranges are the ones that Kafka accepts with its default configuration. */
static const struct kept_config configs[] = {
    {"streams.assignment.interval.ms", 0, 15000},         {"streams.heartbeat.interval.ms", 5000, 15000},
    {"streams.initial.rebalance.delay.ms", 0, INT32_MAX}, {"streams.num.standby.replicas", 0, 2},
    {"streams.session.timeout.ms", 45000, 60000},
};

const struct kept_config *kept_config_find(struct str name)
{
    for (size_t i = 0; i < sizeof configs / sizeof configs[0]; i++)
        if (str_equal_text(name, configs[i].name))
            return &configs[i];
    return NULL;
}

enum pst_status kept_config_check(const struct kept_config *config, struct str value, struct buf *reason)
{
    int64_t number;

    if (str_parse_i64(value, &number) && number >= config->min && number <= config->max)
        return PST_OK;
    buf_printf(reason, "%s must be a number from %lld to %lld", config->name, (long long)config->min,
               (long long)config->max);
    return PST_INVALID;
}
