/* What must hold of the settings of listeners: how clients log in, and how many may connect. */
#ifndef PENSTOCK_BROKER_OPTIONS_LISTENER_RULES_H
#define PENSTOCK_BROKER_OPTIONS_LISTENER_RULES_H

#include "broker/options/listeners.h"

/* PST_INVALID, with "key=value: what is wrong" appended to `reason`. */
MUST_CHECK enum pst_status listener_rules_check(const struct broker_options *options,
                                                const struct listener_addresses *listeners,
                                                struct buf *reason);
/* Whether it takes clients without knowing who they are. */
bool listener_is_anonymous(const struct broker_options *options, const struct listener_address *listener);
/* Appends a line "warning: ..." for each setting that is not what it seems. */
void listener_rules_warn(const struct broker_options *options, const struct listener_addresses *listeners,
                         struct buf *messages);

#endif
