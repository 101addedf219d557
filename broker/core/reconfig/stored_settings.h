/* Checks that the broker enforces the security that the metadata has: the ACLs, and the settings that
 * kafka-configs has stored. In Kafka those settings override the file. Penstock reads most of them only from
 * the file, and must not silently run with a weaker value. */
#ifndef PENSTOCK_BROKER_CORE_RECONFIG_STORED_SETTINGS_H
#define PENSTOCK_BROKER_CORE_RECONFIG_STORED_SETTINGS_H

#include "broker/core/metadata/image/image.h"
#include "broker/core/options/options.h"

/* Fails with PST_INVALID if such a setting of this broker differs from `file`, or if there are ACLs and
 * `file` does not say whether to enforce them; `messages` has a line for each. May also fail with PST_NOMEM.
 * Called at startup; may read the files of config providers. */
MUST_CHECK enum pst_status stored_settings_check(const struct broker_options *file,
                                                 const struct metadata_image *image, struct buf *messages);

#endif
