/* Settings of share and streams groups.  This version serves no such groups, but it keeps their settings, so
 * that tools can set them and a Kafka that takes over the directory finds them.  Any thread. */
#ifndef PENSTOCK_BROKER_GROUP_CORE_KEPT_CONFIGS_H
#define PENSTOCK_BROKER_GROUP_CORE_KEPT_CONFIGS_H

#include "common/buf.h"
#include "common/str.h"

#include <stdint.h>

struct kept_config {
    const char *name;
    const char *words; /* values it may have, between blanks; NULL: a number */
    int64_t min, max;
};

/* NULL: there is no such setting. */
const struct kept_config *kept_config_find(struct str name);
/* PST_INVALID: the reason is appended. */
MUST_CHECK enum pst_status kept_config_check(const struct kept_config *config, struct str value,
                                             struct buf *reason);

#endif
