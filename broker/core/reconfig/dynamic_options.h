/* Computes the effective options. A dynamic config for this broker overrides the cluster-wide dynamic
 * default, which overrides the command line and the file. Below them are the defaults of kept_defaults.h.
 *
 * Thread: control. */
#ifndef PENSTOCK_BROKER_CORE_RECONFIG_DYNAMIC_OPTIONS_H
#define PENSTOCK_BROKER_CORE_RECONFIG_DYNAMIC_OPTIONS_H

#include "broker/core/metadata/metadata.h"
#include "broker/core/options/options.h"

/* Sets every reloadable option of `live`. A dynamic value that is invalid on this broker or contradicts
 * another setting is logged and ignored. `file` must have passed options_check. Also warns if ACLs exist
 * but no authorizer enforces them. */
void dynamic_options_apply(struct broker_options *live, const struct broker_options *file,
                           const struct metadata_image *image, int32_t node_id);
/* Judges the limits for each address that a change of a broker's or the cluster's settings leads to, as those
 * of a file are judged. Returns PST_INVALID with a reason appended, or PST_NOMEM. */
MUST_CHECK enum pst_status dynamic_options_check_limits(const struct broker_options *file,
                                                        const struct metadata_image *image,
                                                        const struct metadata_altered_resource *resource,
                                                        struct buf *reason);

#endif
