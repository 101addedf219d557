#include "broker/core/server/takeover.h"

#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/files/text_file.h"
#include "broker/core/metadata/image/record_versions.h"
#include "broker/core/metadata/metadata.h"
#include "broker/core/options/cluster_options.h"
#include "broker/core/server/metadata_home.h"

#include <stdlib.h>

/* 3.5-IV2. Older releases of Kafka cannot read the users and the committed offsets that Penstock writes. */
#define TAKEOVER_LEVEL_MIN 11

/* Opening a directory raises its meta.properties to version 1, which Kafka refuses in ZooKeeper mode. */
static bool refuse_zookeeper_data(const char *dir, const struct meta_properties *meta, struct buf *messages)
{
    char partition[NAME_MAX + 1];

    if (meta->version != 0 || !metadata_home_find_partition(dir, partition))
        return false;
    buf_printf(messages,
               "error: %s belongs to a Kafka that keeps its topics in ZooKeeper, which Penstock cannot read. "
               "Nothing was changed. Start Kafka on it again, and mirror its topics to a broker with an "
               "empty directory: see penstock mirror --help\n",
               dir);
    return true;
}

/* The first releases of Penstock left no second copy of the metadata, but their registration shows them. */
static bool refuse_old_metadata(const char *dir, const struct meta_properties *meta, struct buf *messages)
{
    const struct metadata_settings settings = {.clock = &real_clock,
                                               .files = &posix_files,
                                               .dir = dir,
                                               .cluster_id = meta->cluster_id,
                                               .node_id = meta->node_id};
    const struct metadata_broker *broker;
    const struct metadata_image *image;
    char *text = NULL;
    bool is_refused;
    int level;

    if (text_file_find(dir, METADATA_COPY_FILE) == PST_OK ||
        text_file_find(dir, METADATA_DIR_NAME) != PST_OK ||
        metadata_read(&settings, &image, &text) != PST_OK) {
        free(text);
        return false;
    }
    level = metadata_feature_level(image, STR_LITERAL("metadata.version"));
    broker = metadata_broker_find(image, meta->node_id);
    is_refused = level > 0 && level < TAKEOVER_LEVEL_MIN && broker != NULL &&
                 !is_too_new_registration(image, broker->record);
    metadata_release(image);
    if (is_refused)
        buf_printf(messages,
                   "error: %s has metadata.version %d, and a Kafka before 3.5 could not use it after "
                   "Penstock. Nothing was changed. Start Kafka 3.5 or later on it and run `kafka-features.sh "
                   "upgrade --metadata 3.5` first, or mirror its topics: see penstock mirror --help\n",
                   dir, level);
    return is_refused;
}

enum pst_status takeover_check(const struct broker_options *options, const char *const *dirs, unsigned count,
                               struct buf *messages)
{
    if (options_join_cluster(options)) /* the controllers have the metadata, and decide on its level */
        return PST_OK;
    for (unsigned i = 0; i <= count; i++) {
        const char *dir = i < count ? dirs[i] : options->metadata_log_dir;
        struct meta_properties meta;

        if (dir[0] != '\0' && meta_properties_load(dir, &meta, NULL) == PST_OK &&
            (refuse_zookeeper_data(dir, &meta, messages) || refuse_old_metadata(dir, &meta, messages)))
            return PST_UNSUPPORTED;
    }
    return PST_OK;
}
