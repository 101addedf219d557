/* Validates dynamic broker configs: which settings may be altered at run time, and to which values.
 * Thread: control. */
#ifndef PENSTOCK_BROKER_CORE_RECONFIG_BROKER_CONFIG_RULES_H
#define PENSTOCK_BROKER_CORE_RECONFIG_BROKER_CONFIG_RULES_H

#include "broker/core/metadata/metadata.h"
#include "broker/core/options/options.h"
#include "protocol/error_codes.h"

struct certificates;

/* The current state against which changes are checked. All fields are borrowed. */
struct broker_config_context {
    const struct broker_options *options;      /* the effective options */
    const struct broker_options *file_options; /* the options without dynamic configs */
    struct certificates *certificates;         /* NULL: key stores are not checked */
};

/* `configs` has all dynamic configs as they will be after the change. `for_all` selects the cluster-wide
 * default instead of this broker. Returns KAFKA_NONE, or an error code with a reason appended that reveals
 * no secret. */
enum kafka_error broker_config_check(const struct broker_config_context *context, bool for_all,
                                     const struct metadata_config *configs, unsigned count,
                                     struct buf *reason);

/* Like broker_config_check, but checks only the values themselves, against the static part of `options`.
 * Reads no files. */
enum kafka_error broker_config_check_values(const struct broker_options *options, bool for_all,
                                            const struct metadata_config *configs, unsigned count,
                                            struct buf *reason);

#endif
