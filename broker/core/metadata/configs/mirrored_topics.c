#include "broker/core/metadata/configs/mirrored_topics.h"

#include "broker/core/metadata/image/record.h"

struct mirror_setting topic_mirror_setting(const struct metadata_image *image, struct str topic)
{
    struct mirror_setting setting;

    mirror_setting_parse(extra_config_stored(image, EXTRA_TOPIC_MIRROR, topic), &setting);
    return setting;
}

static bool is_mirror_setting_row(enum extra_config which)
{
    return which == EXTRA_TOPIC_MIRROR;
}

bool image_has_mirror_copy(const struct metadata_image *image)
{
    struct mirror_setting setting;
    struct extra_entry entry;

    for (unsigned cursor = 0; extra_config_next_if(image, is_mirror_setting_row, &cursor, &entry);) {
        mirror_setting_parse(entry.value, &setting);
        if (mirror_stage_is_copy(setting.stage) && metadata_topic_find_by_id(image, &entry.topic_id) != NULL)
            return true;
    }
    return false;
}

int32_t broker_without_mirroring(const struct metadata_image *image)
{
    for (unsigned i = 0; i < metadata_broker_count(image); i++) {
        const struct metadata_broker *broker = metadata_broker_at(image, i);

        if (!record_broker_has_feature(broker, FEATURE_MIRRORING))
            return broker->id;
    }
    return -1;
}
