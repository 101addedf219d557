/* Validates the settings of config_rows.h. For a setting that Kafka knows, the error codes and the messages
 * are Kafka's. Each function appends to `reason` why it refuses. Thread: any, unless noted otherwise. */
#ifndef PENSTOCK_BROKER_CORE_METADATA_CONFIGS_CONFIG_CHECK_H
#define PENSTOCK_BROKER_CORE_METADATA_CONFIGS_CONFIG_CHECK_H

#include "broker/core/metadata/configs/config_rows.h"
#include "protocol/error_codes.h"

#define EXTRA_VALUE_BYTES_MAX 1024
#define EXTRA_LIST_ITEMS_MAX  32

struct option_row;

/* Checks the type and the range of one value. */
bool config_value_is_valid(const struct config_row *row, struct str value, struct buf *reason);
/* The same for a broker option that is set at run time. */
bool config_option_is_valid(const struct option_row *option, struct str value, struct buf *reason);
/* Checks the name and the value of one setting, and the limits that broker options set. Thread: control. */
enum kafka_error config_check_one(enum metadata_resource resource, const struct metadata_config *config,
                                  const struct broker_options *options, struct buf *reason);
/* Checks all that a resource stores as Kafka does: each name and value, the limits that broker options set,
 * and contradictions. Returns a Kafka error code. Thread: control. */
enum kafka_error config_check(const struct metadata_configs *own, const struct broker_options *options,
                              struct buf *reason);

#endif
