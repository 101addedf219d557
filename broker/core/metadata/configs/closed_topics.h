/* The setting that closes a topic to its clients (log_config.is_closed). Thread: any. */
#ifndef PENSTOCK_BROKER_CORE_METADATA_CONFIGS_CLOSED_TOPICS_H
#define PENSTOCK_BROKER_CORE_METADATA_CONFIGS_CLOSED_TOPICS_H

#include "broker/core/metadata/configs/extra_configs.h"

static inline bool extra_topic_is_closed(const struct metadata_image *image, struct str topic)
{
    struct str state = extra_config_text(image, EXTRA_TOPIC_UNDELETE, topic);

    return state.length > 0 && !str_starts_with(state, "done");
}

static inline bool extra_topic_is_being_filled(const struct metadata_image *image, struct str topic)
{
    return str_starts_with(extra_config_text(image, EXTRA_TOPIC_UNDELETE, topic), "filling");
}

#endif
