#include "broker/core/metadata/image/record_versions.h"

#include "broker/core/metadata/image/record.h"

/* Levels of metadata.version. */
#define LEVEL_3_4_IV0 8
#define LEVEL_3_7_IV2 17
#define LEVEL_4_0_IV0 22

/* An image without a level is about to get that of a new cluster. */
static bool is_level_below(const struct metadata_image *image, int16_t limit)
{
    int16_t level = metadata_feature_level(image, STR_LITERAL("metadata.version"));

    return level > 0 && level < limit;
}

bool records_have_directories(const struct metadata_image *image)
{
    return !is_level_below(image, LEVEL_3_7_IV2);
}

int16_t registration_record_version(const struct metadata_image *image)
{
    if (records_have_directories(image))
        return 3;
    return is_level_below(image, LEVEL_3_4_IV0) ? 1 : 2;
}

int16_t partition_record_version(const struct metadata_image *image, bool has_eligible)
{
    if (has_eligible || metadata_feature_level(image, STR_LITERAL("eligible.leader.replicas.version")) > 0)
        return 2;
    return records_have_directories(image) ? 1 : 0;
}

bool is_too_new_registration(const struct metadata_image *image, struct str value)
{
    return record_is_of(value, RECORD_REGISTER_BROKER) && !records_have_directories(image) &&
           record_message_version(value) > registration_record_version(image);
}

bool image_has_kafka3_levels(const struct metadata_image *image)
{
    for (unsigned i = 0; i < metadata_feature_count(image); i++) {
        struct metadata_feature feature = metadata_feature_at(image, i);

        if (feature.level > 0 && !str_equal_text(feature.name, "metadata.version") &&
            !str_equal_text(feature.name, FEATURE_MIRRORING)) /* that one ends with the last copy */
            return false;
    }
    return is_level_below(image, LEVEL_4_0_IV0);
}
