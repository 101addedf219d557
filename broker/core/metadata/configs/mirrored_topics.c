#include "broker/core/metadata/configs/mirrored_topics.h"

#include "broker/core/metadata/image/record.h"

#include <stdio.h>

struct mirror_setting topic_mirror_setting(const struct metadata_image *image, struct str topic)
{
    struct mirror_setting setting;

    mirror_setting_parse(extra_config_stored(image, EXTRA_TOPIC_MIRROR, topic), &setting);
    return setting;
}

struct str mirror_note_key(const char *prefix, const struct uuid *topic_id, int32_t index,
                           char room[EXTRA_KEY_BYTES_MAX])
{
    char id[UUID_TEXT_LENGTH + 1];

    uuid_format(topic_id, id);
    snprintf(room, EXTRA_KEY_BYTES_MAX, "%s%s.%d", prefix, id, index);
    return str_of(room);
}

int64_t mirror_noted_offset(const struct metadata_image *image, const char *prefix,
                            const struct uuid *topic_id, int32_t index)
{
    const struct metadata_configs *all =
        metadata_configs_find(image, METADATA_RESOURCE_BROKER, STR_LITERAL(""));
    char key[EXTRA_KEY_BYTES_MAX];
    struct str value = metadata_config_get(all, mirror_note_key(prefix, topic_id, index, key));
    int64_t offset;

    return value.length > 0 && str_parse_i64(value, &offset) && offset >= 0 ? offset : -1;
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

int32_t copy_replica_without_mirroring(const struct metadata_image *image, const struct metadata_topic *topic,
                                       int32_t *ret_partition)
{
    if (!topic_is_mirror_copy(image, metadata_topic_name(topic)))
        return -1;
    for (int32_t index = 0; index < topic->partition_count; index++) {
        const struct metadata_partition *partition = topic->partitions[index];

        for (int32_t i = 0; i < partition->replica_count; i++) {
            const struct metadata_broker *broker = metadata_broker_find(image, partition->replicas[i]);

            if (broker != NULL && !record_broker_has_feature(broker, FEATURE_MIRRORING)) {
                *ret_partition = index;
                return broker->id;
            }
        }
    }
    return -1;
}
