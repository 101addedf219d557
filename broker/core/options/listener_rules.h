/* Validates the listeners' authentication settings and connection limits. */
#ifndef PENSTOCK_BROKER_CORE_OPTIONS_LISTENER_RULES_H
#define PENSTOCK_BROKER_CORE_OPTIONS_LISTENER_RULES_H

#include "broker/core/options/listeners.h"

/* Returns PST_INVALID, with "key=value: what is wrong" appended to `reason`. */
MUST_CHECK enum pst_status listener_rules_check(const struct broker_options *options,
                                                const struct listener_addresses *listeners,
                                                struct buf *reason);
/* The same for only max.connections.per.ip and its overrides, which can change at run time. */
MUST_CHECK enum pst_status listener_rules_check_limits(const struct broker_options *options,
                                                       struct buf *reason);
/* Whether the listener accepts clients that have not authenticated. */
bool listener_is_anonymous(const struct broker_options *options, const struct listener_address *listener);
/* Appends a "warning: ..." line for each setting that is ignored, ambiguous or leaves the broker open. */
void listener_rules_warn(const struct broker_options *options, const struct listener_addresses *listeners,
                         struct buf *messages);

#endif
