/* A topic's settings for tiered storage. The rules and their messages are those of Kafka's controllers.
 * A topic without settings of its own is passed as NULL. Thread: any, unless noted otherwise. */
#ifndef PENSTOCK_BROKER_CORE_METADATA_CONFIGS_TIER_CONFIGS_H
#define PENSTOCK_BROKER_CORE_METADATA_CONFIGS_TIER_CONFIGS_H

#include "broker/core/metadata/configs/config_rows.h"

#define LOCAL_RETENTION_AS_TOTAL (-2)

/* Reads one of the three switches, whose default is false. */
bool tier_config_is_on(enum config_id which, const struct metadata_configs *own);
/* Returns false, and appends to `reason` why, if the settings contradict each other. Thread: control. */
bool tier_configs_agree(const struct metadata_configs *own, const struct broker_options *options,
                        struct buf *reason);
/* Returns a static text if the change would abandon the records in the store, or NULL. */
const char *tier_configs_change_fault(const struct metadata_configs *before,
                                      const struct metadata_configs *after);

#endif
