/* Per-group settings: the GROUP resource of DescribeConfigs and IncrementalAlterConfigs. The broker's
 * options supply the defaults. Thread: any. */
#ifndef PENSTOCK_BROKER_GROUP_CORE_GROUP_CONFIG_H
#define PENSTOCK_BROKER_GROUP_CORE_GROUP_CONFIG_H

#include "broker/options/options.h"
#include "common/str.h"

struct metadata_config;
struct metadata_image;

enum group_config {
    GROUP_CONSUMER_ASSIGNMENT_INTERVAL_MS,
    GROUP_CONSUMER_HEARTBEAT_INTERVAL_MS,
    GROUP_CONSUMER_SESSION_TIMEOUT_MS,
    GROUP_SHARE_ASSIGNMENT_INTERVAL_MS,
    GROUP_SHARE_AUTO_OFFSET_RESET,
    GROUP_SHARE_DELIVERY_COUNT_LIMIT,
    GROUP_SHARE_HEARTBEAT_INTERVAL_MS,
    GROUP_SHARE_ISOLATION_LEVEL,
    GROUP_SHARE_PARTITION_MAX_RECORD_LOCKS,
    GROUP_SHARE_RECORD_LOCK_DURATION_MS,
    GROUP_SHARE_RENEW_ACKNOWLEDGE_ENABLE,
    GROUP_SHARE_SESSION_TIMEOUT_MS,
    GROUP_CONFIG_COUNT
};

struct group_config_row {
    const char *name;   /* "consumer.session.timeout.ms" */
    const char *option; /* the broker option that holds the default; NULL if the setting is not a number */
    const char *option_min;
    const char *option_max;
    /* only without an option */
    const char *fallback;
    const char *allowed; /* comma-separated */
    const char *text;    /* documentation */
};

extern const struct group_config_row group_config_rows[GROUP_CONFIG_COUNT]; /* sorted by name */

/* Returns the effective value of a number, clamped to the broker's limits. A heartbeat interval that is not
 * below the session timeout is reduced to a third of it. `image` may be NULL. */
int32_t group_config_get(enum group_config which, struct str group_id, const struct metadata_image *image,
                         const struct broker_options *options);
/* Validates all settings of a group. Returns PST_INVALID, and appends to `reason`, if a setting is
 * unknown, has an invalid value or contradicts another. */
MUST_CHECK enum pst_status group_config_check(const struct metadata_config *configs, unsigned count,
                                              const struct broker_options *options, struct buf *reason);

#endif
