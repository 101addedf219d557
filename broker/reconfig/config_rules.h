/* What the metadata asks about configurations, answered from the option and topic configuration tables. */
#ifndef PENSTOCK_BROKER_RECONFIG_CONFIG_RULES_H
#define PENSTOCK_BROKER_RECONFIG_CONFIG_RULES_H

#include "broker/reconfig/broker_config_rules.h"

/* `context` is borrowed for the life of the metadata. */
void config_rules_fill(struct metadata_config_rules *rules, struct broker_config_context *context);

#endif
