/* Which settings of a broker may be altered while it runs, and to what.  Thread: control. */
#ifndef PENSTOCK_BROKER_RECONFIG_BROKER_CONFIG_RULES_H
#define PENSTOCK_BROKER_RECONFIG_BROKER_CONFIG_RULES_H

#include "broker/metadata/metadata.h"
#include "broker/options/options.h"

struct certificates;

/* What alterations are compared with; borrowed. */
struct broker_config_context {
    const struct broker_options *options;      /* in force */
    const struct broker_options *file_options; /* without what was altered */
    struct certificates *certificates;         /* NULL: none to ask */
};

/* `configs`: all that will be altered; `for_all`: of every broker, not of this one alone.  KAFKA_NONE, or a
 * code with the reason appended, which names no secret. */
int16_t broker_config_check(const struct broker_config_context *context, bool for_all,
                            const struct metadata_config *configs, unsigned count, struct buf *reason);

/* The same as far as the settings alone can tell, and what no alteration changes in `options`: reads no
 * files.
 */
int16_t broker_config_check_values(const struct broker_options *options, bool for_all,
                                   const struct metadata_config *configs, unsigned count, struct buf *reason);

#endif
