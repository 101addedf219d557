/* Settings of streams groups. Penstock does not support such groups, but it stores their
 * settings, so that tools can set them and a Kafka broker that takes over the directory finds them.
 * Thread: any. */
#ifndef PENSTOCK_BROKER_GROUP_CORE_KEPT_CONFIGS_H
#define PENSTOCK_BROKER_GROUP_CORE_KEPT_CONFIGS_H

#include "common/buf.h"
#include "common/str.h"

#include <stdint.h>

struct kept_config {
    const char *name;
    int64_t min, max;
};

/* Returns NULL if there is no such setting. */
const struct kept_config *kept_config_find(struct str name);
/* Returns PST_INVALID, and appends to `reason`, if the value is not allowed. */
MUST_CHECK enum pst_status kept_config_check(const struct kept_config *config, struct str value,
                                             struct buf *reason);

#endif
