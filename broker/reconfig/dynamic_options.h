/* The options in force.  What was altered at run time for this broker overrides what was altered for all
 * brokers, and that overrides the command line and the file.
 *
 * Thread: control. */
#ifndef PENSTOCK_BROKER_RECONFIG_DYNAMIC_OPTIONS_H
#define PENSTOCK_BROKER_RECONFIG_DYNAMIC_OPTIONS_H

#include "broker/metadata/image/image.h"
#include "broker/options/options.h"

/* Sets every reloadable option of `live`.  An altered value that is not valid here, or that contradicts
 * another setting, is logged and ignored.  `file` has passed options_check.
 * Warns of access control entries that no authorizer brings into force. */
void dynamic_options_apply(struct broker_options *live, const struct broker_options *file,
                           const struct metadata_image *image, int32_t node_id);

#endif
