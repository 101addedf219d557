/* Topic configs: their names, their valid values, and the effective values for a topic. A topic's own
 * settings are overrides; all other values come from the broker's options. */
#ifndef PENSTOCK_BROKER_PARTITION_TOPIC_CONFIG_H
#define PENSTOCK_BROKER_PARTITION_TOPIC_CONFIG_H

#include "broker/log/log.h"
#include "broker/options/options.h"
#include "common/buf.h"
#include "common/str.h"

enum topic_config_type {
    TOPIC_CONFIG_BOOL,
    TOPIC_CONFIG_INT,
    TOPIC_CONFIG_DOUBLE,
    TOPIC_CONFIG_POLICY,
    TOPIC_CONFIG_TIMESTAMP_TYPE,
    TOPIC_CONFIG_CODEC,
    TOPIC_CONFIG_REPLICAS, /* *, or a list of partition:broker */
};

struct topic_config_row {
    const char *name;
    enum topic_config_type type;
    int64_t min;
    int64_t max;
    const char *option;  /* the broker option that supplies the default, or NULL */
    const char *initial; /* Kafka's default */
    const char *text;
};

const struct topic_config_row *topic_config_rows(unsigned *ret_count); /* sorted by name */
const struct topic_config_row *topic_config_find(struct str name);     /* NULL if unknown */

/* Validates a value. Returns PST_OK, or PST_INVALID after appending an error message to `reason`. */
MUST_CHECK enum pst_status topic_config_check(struct str name, struct str value, struct buf *reason);

/* Like topic_config_check, for a broker option that is set at run time. The messages are Kafka's. */
MUST_CHECK enum pst_status topic_config_check_option(const struct option_row *option, struct str value,
                                                     struct buf *reason);
/* Returns the topic's override of a config, or the null string if it has none. */
typedef struct str (*topic_override_fn)(const void *overrides, struct str name);

/* Returns PST_INVALID with a message if min.compaction.lag.ms exceeds max.compaction.lag.ms. Either value
 * may come from the broker's options. */
MUST_CHECK enum pst_status topic_config_check_lags(topic_override_fn get, const void *overrides,
                                                   const struct broker_options *options, struct buf *reason);

/* Appends the effective value to `out`: the override, else the broker option, else the default. Returns
 * true for an override. */
bool topic_config_value(const struct topic_config_row *row, topic_override_fn get, const void *overrides,
                        const struct broker_options *options, struct buf *out);

/* Returns false for an internal config that the topic has not set. Kafka omits it from responses. */
bool topic_config_is_listed(const struct topic_config_row *row, topic_override_fn get, const void *overrides);

/* Computes the log's settings and min.insync.replicas. */
void topic_config_resolve(topic_override_fn get, const void *overrides, const struct broker_options *options,
                          struct log_config *ret, int32_t *ret_min_in_sync);

#endif
