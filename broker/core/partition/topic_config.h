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

/* These give the log the floor and the check of a queue's due jobs, or of a delay topic. They turn compaction
 * off even if it is the broker's default, because it would remove waiting records. */
void topic_config_hold_jobs(struct log_config *config);
void topic_config_hold_scheduled(struct log_config *config);
/* Gives the log the check of a delay topic's target. The two above replace it. */
void topic_config_take_deliveries(struct log_config *config);

#endif
