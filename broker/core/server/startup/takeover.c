#include "broker/core/server/startup/takeover.h"

#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/files/text_file.h"
#include "broker/core/metadata/image/record.h"
#include "broker/core/metadata/metadata.h"
#include "broker/core/options/cluster_options.h"
#include "broker/core/server/startup/metadata_home.h"
#include "common/text/severity.h"

#include "msg/register_broker_record.h"

#include <stdlib.h>

/* 3.5-IV2. Older releases of Kafka cannot read the users and the committed offsets that Penstock writes. */
#define TAKEOVER_LEVEL_MIN 11

/* An upgrade of Kafka leaves metadata.version as it was, so only the registration shows which program ran
 * last. Penstock's names a high level, and that of a Kafka before 3.3 names none. */
static bool is_old_kafka(const struct metadata_broker *broker)
{
    struct arena *arena = arena_new(SIZE_MAX);
    const struct register_broker_record *record =
        arena == NULL ? NULL : record_read(broker->record, &register_broker_record_schema, arena);
    bool is_old = record != NULL;

    for (int32_t i = 0; is_old && i < record->features_count; i++)
        if (str_equal_text(record->features[i].name, "metadata.version"))
            is_old = record->features[i].max_supported_version < TAKEOVER_LEVEL_MIN;
    arena_free(arena);
    return is_old;
}

struct leader_check {
    int32_t node_id;
    bool needs_other_broker;
};

static bool may_lead_topic(void *arg, const struct metadata_topic *topic)
{
    struct leader_check *check = arg;

    for (int32_t i = 0; i < topic->partition_count; i++)
        check->needs_other_broker |= !metadata_may_lead(topic->partitions[i], check->node_id);
    return !check->needs_other_broker;
}

/* Kafka's controller may have had other brokers, none of which can join a standalone broker. One that is not
 * fenced would count as a live replica for good. And whatever this node acknowledged for another broker's
 * partitions would be truncated on the way back to Kafka. */
static bool needs_other_broker(const struct metadata_image *image, int32_t node_id)
{
    struct leader_check check = {.node_id = node_id};

    metadata_topic_each(image, may_lead_topic, &check);
    for (unsigned i = 0; i < metadata_broker_count(image); i++) {
        const struct metadata_broker *broker = metadata_broker_at(image, i);

        check.needs_other_broker |= broker->id != node_id && !broker->fenced;
    }
    return check.needs_other_broker;
}

static const char *obstacle_in_image(const struct metadata_image *image, int32_t node_id)
{
    const struct metadata_broker *broker = metadata_broker_find(image, node_id);

    if (metadata_feature_level(image, STR_LITERAL("metadata.version")) < TAKEOVER_LEVEL_MIN &&
        broker != NULL && is_old_kafka(broker))
        return "belongs to a Kafka before 3.5, which could not use it after Penstock. Nothing was changed. "
               "Upgrade Kafka to 3.5 or later first, or mirror its topics: see penstock mirror --help";
    if (needs_other_broker(image, node_id))
        return "belongs to a Kafka with another broker, which was still running or has the newest records of "
               "a partition. Nothing was changed. Start Kafka again with all its brokers, set "
               "min.insync.replicas to 1, and move every partition to this node, also the internal ones. "
               "Then stop the other brokers, and this node last";
    return NULL;
}

/* Kafka writes no second copy of the metadata, so a directory with one has been taken over already. */
static const char *obstacle_in_metadata(const char *dir, const struct meta_properties *meta)
{
    const struct metadata_settings settings = {.clock = &real_clock,
                                               .files = &posix_files,
                                               .dir = dir,
                                               .cluster_id = meta->cluster_id,
                                               .node_id = meta->node_id};
    const struct metadata_image *image;
    const char *obstacle;
    char *text = NULL;

    if (text_file_find(dir, METADATA_COPY_FILE) == PST_OK ||
        text_file_find(dir, METADATA_DIR_NAME) != PST_OK ||
        metadata_read(&settings, &image, &text) != PST_OK) {
        free(text);
        return NULL;
    }
    obstacle = obstacle_in_image(image, meta->node_id);
    metadata_release(image);
    return obstacle;
}

/* Returns why the directory cannot be taken over, as a text that follows its path; or NULL. */
static const char *obstacle_in_dir(const char *dir)
{
    struct meta_properties meta;
    char partition[NAME_MAX + 1];

    if (meta_properties_load(dir, &meta, NULL) != PST_OK)
        return NULL;
    /* Opening a directory raises its meta.properties to version 1, which Kafka refuses in ZooKeeper mode. */
    if (meta.version == 0 && metadata_home_find_partition(dir, partition))
        return "belongs to a Kafka that keeps its topics in ZooKeeper, which Penstock cannot read. Nothing "
               "was changed. Start Kafka on it again, and mirror its topics to a broker with an empty "
               "directory: see penstock mirror --help";
    return obstacle_in_metadata(dir, &meta);
}

enum pst_status takeover_check(const struct broker_options *options, const char *const *dirs, unsigned count,
                               struct buf *messages)
{
    if (options_join_cluster(options)) /* the controllers have the metadata, and decide on its level */
        return PST_OK;
    for (unsigned i = 0; i <= count; i++) {
        const char *dir = i < count ? dirs[i] : options->metadata_log_dir;
        const char *obstacle = dir[0] == '\0' ? NULL : obstacle_in_dir(dir);

        if (obstacle != NULL) {
            buf_printf(messages, SEVERITY_ERROR "%s %s\n", dir, obstacle);
            return PST_UNSUPPORTED;
        }
    }
    return PST_OK;
}
