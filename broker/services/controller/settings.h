/* Derives the controller's properties file from this node's options. Any thread. */
#ifndef PENSTOCK_BROKER_SERVICES_CONTROLLER_SETTINGS_H
#define PENSTOCK_BROKER_SERVICES_CONTROLLER_SETTINGS_H

#include "broker/core/options/options.h"

/* Appends the file, which contains secrets, for a controller that keeps its data in `dir`. With `may_join`,
 * the controller makes itself a voter, in place of any other with its node id. The options must have passed
 * options_check. Reads the TLS stores, to learn their format. Fails with PST_INVALID, PST_FULL
 * or PST_NOMEM. */
MUST_CHECK enum pst_status controller_settings_write(const struct broker_options *options, const char *dir,
                                                     bool may_join, struct buf *out);

#endif
