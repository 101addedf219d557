#include "broker/core/replication/mirrored_filter.h"

#include "broker/core/metadata/configs/mirrored_topics.h"

#include <stdio.h>

struct str filter_start_note(const struct metadata_image *image, struct str filtered, const char *name)
{
    char key[2 * EXTRA_KEY_BYTES_MAX];
    struct str value;

    snprintf(key, sizeof key, SOURCE_SETTINGS_PREFIX "%d/%.*s/%s", METADATA_RESOURCE_TOPIC,
             STR_FORMAT(filtered), name);
    value = metadata_config_get(metadata_configs_find(image, METADATA_RESOURCE_BROKER, STR_LITERAL("")),
                                str_of(key));
    return value.length > 0 && str_take_prefix(&value, "~") ? value : STR_LITERAL("");
}

const struct metadata_topic *mirrored_filter_source(const struct metadata_image *image, struct str filtered)
{
    if (topic_mirror_setting(image, filtered).stage != MIRROR_STAGE_PROMOTED ||
        !str_equal(filter_start_note(image, filtered, FILTER_START_TEXT),
                   extra_config_text(image, EXTRA_TOPIC_COPY_FILTER, filtered)))
        return NULL;
    return metadata_topic_find(image, filter_start_note(image, filtered, FILTER_START_TOPIC));
}
