/* The timing of a group's members, from its settings (metadata/configs/config_rows.def). Thread: any. */
#ifndef PENSTOCK_BROKER_CORE_GROUP_CORE_GROUP_CONFIG_H
#define PENSTOCK_BROKER_CORE_GROUP_CORE_GROUP_CONFIG_H

#include "broker/core/metadata/configs/config_rows.h"
#include "broker/core/options/options.h"

/* Returns the effective value of a number, clamped to the broker's limits. A heartbeat interval that is not
 * below the session timeout is reduced to a third of it. `image` may be NULL. */
int32_t group_config_get(enum config_id which, struct str group_id, const struct metadata_image *image,
                         const struct broker_options *options);

#endif
