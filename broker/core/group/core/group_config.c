#include "broker/core/group/core/group_config.h"

#define HEARTBEATS_OF_SESSION 3 /* heartbeats per session if the two settings conflict */

int32_t group_config_get(enum config_id which, struct str group_id, const struct metadata_image *image,
                         const struct broker_options *options)
{
    const struct metadata_configs *own =
        image == NULL ? NULL : metadata_configs_find(image, METADATA_RESOURCE_GROUP, group_id);
    int32_t value = (int32_t)config_number(which, own, options);
    int32_t session_ms;

    if (which == GROUP_CONSUMER_HEARTBEAT_INTERVAL_MS)
        session_ms = (int32_t)config_number(GROUP_CONSUMER_SESSION_TIMEOUT_MS, own, options);
    else if (which == GROUP_SHARE_HEARTBEAT_INTERVAL_MS)
        session_ms = (int32_t)config_number(GROUP_SHARE_SESSION_TIMEOUT_MS, own, options);
    else if (which == GROUP_STREAMS_HEARTBEAT_INTERVAL_MS)
        session_ms = (int32_t)config_number(GROUP_STREAMS_SESSION_TIMEOUT_MS, own, options);
    else
        return value;
    /* One of the two may be the broker's default, and may have changed since the other was set. */
    return value < session_ms ? value : session_ms / HEARTBEATS_OF_SESSION;
}
