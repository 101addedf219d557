/* The setting that makes a topic a copy of another cluster's topic (topic_writer.h). Thread: any. */
#ifndef PENSTOCK_BROKER_CORE_METADATA_CONFIGS_MIRRORED_TOPICS_H
#define PENSTOCK_BROKER_CORE_METADATA_CONFIGS_MIRRORED_TOPICS_H

#include "broker/core/metadata/configs/extra_configs.h"
#include "protocol/mirror_setting.h"

/* The cluster id points into the image. */
struct mirror_setting topic_mirror_setting(const struct metadata_image *image, struct str topic);

static inline bool topic_is_mirror_copy(const struct metadata_image *image, struct str topic)
{
    return mirror_stage_is_copy(topic_mirror_setting(image, topic).stage);
}

/* The mirror notes facts about a partition as cluster-wide broker settings, named PREFIX TOPIC_ID.PARTITION.
 * This one is the end of the copy when its promotion began. */
#define MIRROR_CUT_PREFIX "penstock.config.topic.cut."

struct str mirror_note_key(const char *prefix, const struct uuid *topic_id, int32_t index,
                           char room[EXTRA_KEY_BYTES_MAX]);
/* Returns the offset that such a note holds, or -1. */
int64_t mirror_noted_offset(const struct metadata_image *image, const char *prefix,
                            const struct uuid *topic_id, int32_t index);

bool image_has_mirror_copy(const struct metadata_image *image);

/* Returns the id of a registered broker that would let clients write to a copy, because it runs Apache
 * Kafka, or -1. Call it only in a cluster. */
int32_t broker_without_mirroring(const struct metadata_image *image);

/* Returns the id of such a broker that has a replica of the topic, and sets *ret_partition. Returns -1 if
 * there is none, or if the topic is no copy. Call it only in a cluster. */
int32_t copy_replica_without_mirroring(const struct metadata_image *image, const struct metadata_topic *topic,
                                       int32_t *ret_partition);

#endif
