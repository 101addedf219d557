/* Decides which changes of a topic's settings may touch penstock.mirror. The mirror itself stores that
 * setting without a request. Thread: the call's. */
#ifndef PENSTOCK_BROKER_CORE_API_ADMIN_MIRROR_SETTINGS_H
#define PENSTOCK_BROKER_CORE_API_ADMIN_MIRROR_SETTINGS_H

#include "broker/core/metadata/configs/mirrored_topics.h"
#include "broker/core/request/call.h"

/* `values` are the topic's extra settings after the change, and `is_changed` marks those that are written.
 * Returns KAFKA_NONE, or an error with a static text or one in the call's arena. */
enum kafka_error mirror_settings_fault(struct call *call, const struct metadata_image *image,
                                       struct str topic, const struct str values[EXTRA_CONFIG_COUNT],
                                       const bool is_changed[EXTRA_CONFIG_COUNT], const char **ret_text);

#endif
