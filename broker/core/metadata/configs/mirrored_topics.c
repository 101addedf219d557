#include "broker/core/metadata/configs/mirrored_topics.h"

#include "broker/core/metadata/image/record.h"

struct mirror_setting topic_mirror_setting(const struct metadata_image *image, struct str topic)
{
    struct mirror_setting setting;

    mirror_setting_parse(extra_config_stored(image, EXTRA_TOPIC_MIRROR, topic), &setting);
    return setting;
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
