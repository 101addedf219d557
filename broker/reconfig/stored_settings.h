/* Security settings that kafka-configs has stored in the metadata.  Kafka applies them above its file;
 * Penstock takes most of them from the file only, and must not quietly run with the weaker value. */
#ifndef PENSTOCK_BROKER_RECONFIG_STORED_SETTINGS_H
#define PENSTOCK_BROKER_RECONFIG_STORED_SETTINGS_H

#include "broker/metadata/image/image.h"
#include "broker/options/options.h"

/* PST_INVALID: such a setting of this broker differs from `file`, and `messages` has a line for each.
 * PST_NOMEM. For the start; may read the files of config providers. */
MUST_CHECK enum pst_status stored_settings_check(const struct broker_options *file,
                                                 const struct metadata_image *image, struct buf *messages);

#endif
