/* Computes a log's settings from those of its topic (metadata/configs/config_rows.h) and the broker's
 * options. */
#ifndef PENSTOCK_BROKER_CORE_PARTITION_TOPIC_CONFIG_H
#define PENSTOCK_BROKER_CORE_PARTITION_TOPIC_CONFIG_H

#include "broker/core/log/log.h"
#include "broker/core/metadata/configs/config_rows.h"
#include "broker/core/options/options.h"

/* `own` holds the topic's own settings, or is NULL. Thread: control. */
void topic_config_resolve(const struct metadata_configs *own, const struct broker_options *options,
                          struct log_config *ret, int32_t *ret_min_in_sync);

#endif
