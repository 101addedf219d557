/* Settings of single groups (the GROUP resource of DescribeConfigs and IncrementalAlterConfigs).  The
 * daemon's options are the defaults.  Any thread. */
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
    GROUP_CONFIG_COUNT
};

struct group_config_row {
    const char *name;   /* "consumer.session.timeout.ms" */
    const char *option; /* of the daemon, which holds the default */
    const char *option_min;
    const char *option_max;
};

extern const struct group_config_row group_config_rows[GROUP_CONFIG_COUNT]; /* ascending by name */

/* The value in force, within the daemon's limits, and with time for several heartbeats in a session.  image
 * may be NULL. */
int32_t group_config_get(enum group_config which, struct str group_id, const struct metadata_image *image,
                         const struct broker_options *options);
/* All settings of a group.  PST_INVALID: one does not exist, has an invalid value, or contradicts another;
 * the reason is appended. */
MUST_CHECK enum pst_status group_config_check(const struct metadata_config *configs, unsigned count,
                                              const struct broker_options *options, struct buf *reason);

#endif
