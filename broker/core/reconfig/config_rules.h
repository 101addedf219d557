/* Implements the metadata's config validation with the tables of broker options and of other settings. */
#ifndef PENSTOCK_BROKER_CORE_RECONFIG_CONFIG_RULES_H
#define PENSTOCK_BROKER_CORE_RECONFIG_CONFIG_RULES_H

#include "broker/core/reconfig/broker_config_rules.h"

/* `context` is borrowed until the metadata is closed. */
void config_rules_fill(struct metadata_config_rules *rules, struct broker_config_context *context);

#endif
