/* Finds the changes to the configuration that a reload cannot apply.  Threads: any. */
#ifndef PENSTOCK_BROKER_CORE_OPTIONS_RESTART_NEEDED_H
#define PENSTOCK_BROKER_CORE_OPTIONS_RESTART_NEEDED_H

#include "broker/core/options/options.h"

/* Appends the keys that are not RELOADABLE and differ between the two, separated by commas.  Never appends a
 * value. */
void restart_needed_keys(const struct broker_options *started, const struct broker_options *fresh,
                         struct buf *keys);

#endif
