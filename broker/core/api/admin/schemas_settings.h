/* The settings that the built-in registry's topic must keep. Thread: any. */
#ifndef PENSTOCK_BROKER_CORE_API_ADMIN_SCHEMAS_SETTINGS_H
#define PENSTOCK_BROKER_CORE_API_ADMIN_SCHEMAS_SETTINGS_H

#include "broker/core/metadata/metadata.h"

/* Returns a static text if these changes of any topic would harm an owned _schemas, and otherwise NULL. */
const char *schemas_topic_change_fault(const struct metadata_altered_resource *topic);

#endif
