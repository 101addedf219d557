/* Writes an image as a snapshot, so that the log before it can be deleted, or to replace lost files. */
#include "broker/core/metadata/local.h"

#include "broker/core/metadata/image/batch.h"
#include "common/os/logger.h"
#include "protocol/record_batch_builder.h"

#include "msg/config_record.h"
#include "msg/feature_level_record.h"
#include "msg/k_raft_version_record.h"
#include "msg/partition_record.h"
#include "msg/register_broker_record.h"
#include "msg/snapshot_footer_record.h"
#include "msg/snapshot_header_record.h"
#include "msg/topic_record.h"

#include <stdlib.h>

#define SNAPSHOT_BATCH_BYTES (1u << 20)

struct snapshot {
    const struct snapshot_source *source;
    const struct metadata_image *image;
    struct buf *out;
    struct buf frame;
    int64_t next_offset; /* offsets inside a snapshot count from 0 */
    enum pst_status status;
};

static void begin_snapshot_batch(struct snapshot *snapshot, uint16_t attributes)
{
    struct record_batch_settings settings = {
        .codec = COMPRESS_NONE,
        .compress_level = COMPRESS_LEVEL_DEFAULT,
        .attributes = attributes,
        .base_offset = snapshot->next_offset,
        .leader_epoch = snapshot->source->epoch,
        .producer_id = NO_PRODUCER_ID,
        .producer_epoch = -1,
        .base_sequence = NO_SEQUENCE,
        .size_max = METADATA_BATCH_BYTES_MAX,
    };

    record_batch_builder_reset(snapshot->source->builder, &settings);
}

static void end_batch(struct snapshot *snapshot)
{
    int32_t count = record_batch_builder_count(snapshot->source->builder);
    struct str batch;

    if (snapshot->status != PST_OK || count == 0)
        return;
    snapshot->status = record_batch_builder_finish(snapshot->source->builder, &batch);
    if (snapshot->status != PST_OK)
        return;
    buf_append_str(snapshot->out, batch);
    snapshot->status = snapshot->out->status;
    snapshot->next_offset += count;
}

static void put_frame(struct snapshot *snapshot, struct str value)
{
    if (snapshot->status != PST_OK)
        return;
    if (record_batch_builder_size(snapshot->source->builder) > SNAPSHOT_BATCH_BYTES) {
        end_batch(snapshot);
        begin_snapshot_batch(snapshot, 0);
    }
    if (snapshot->status == PST_OK)
        snapshot->status = record_batch_builder_add(snapshot->source->builder, snapshot->image->timestamp_ms,
                                                    str_null(), value, NULL, 0);
}

static void put_record(struct snapshot *snapshot, enum metadata_record_type type, int16_t version,
                       const struct message_schema *schema, const void *message)
{
    if (snapshot->status != PST_OK)
        return;
    buf_reset(&snapshot->frame);
    snapshot->status = record_frame(type, version, schema, message, &snapshot->frame);
    put_frame(snapshot, buf_view(&snapshot->frame));
}

static void put_control(struct snapshot *snapshot, uint16_t type, const struct message_schema *schema,
                        const void *message)
{
    uint8_t key[CONTROL_KEY_BYTES];

    if (snapshot->status != PST_OK)
        return;
    store_be16(key, 0);
    store_be16(key + 2, type);
    buf_reset(&snapshot->frame);
    snapshot->status = message_encode(schema, 0, message, &snapshot->frame);
    if (snapshot->status == PST_OK)
        snapshot->status =
            record_batch_builder_add(snapshot->source->builder, snapshot->image->timestamp_ms,
                                     str_of_bytes(key, sizeof key), buf_view(&snapshot->frame), NULL, 0);
}

static void put_header(struct snapshot *snapshot)
{
    struct snapshot_header_record header;
    struct k_raft_version_record version;
    uint8_t key[CONTROL_KEY_BYTES];

    message_init(&snapshot_header_record_schema, &header);
    header.last_contained_log_timestamp = snapshot->image->timestamp_ms;
    begin_snapshot_batch(snapshot, RECORD_BATCH_CONTROL);
    put_control(snapshot, CONTROL_SNAPSHOT_HEADER, &snapshot_header_record_schema, &header);
    if (snapshot->source->kraft_version > 0) {
        message_init(&k_raft_version_record_schema, &version);
        version.k_raft_version = snapshot->source->kraft_version;
        put_control(snapshot, CONTROL_KRAFT_VERSION, &k_raft_version_record_schema, &version);
        store_be16(key, 0);
        store_be16(key + 2, CONTROL_KRAFT_VOTERS);
        if (snapshot->status == PST_OK)
            snapshot->status =
                record_batch_builder_add(snapshot->source->builder, snapshot->image->timestamp_ms,
                                         str_of_bytes(key, sizeof key), snapshot->source->voters, NULL, 0);
    }
    end_batch(snapshot);
}

static void put_footer(struct snapshot *snapshot)
{
    struct snapshot_footer_record footer;

    message_init(&snapshot_footer_record_schema, &footer);
    begin_snapshot_batch(snapshot, RECORD_BATCH_CONTROL);
    put_control(snapshot, CONTROL_SNAPSHOT_FOOTER, &snapshot_footer_record_schema, &footer);
    end_batch(snapshot);
}

static void put_partition(struct snapshot *snapshot, const struct metadata_topic *topic,
                          const struct metadata_partition *p)
{
    struct partition_record record;
    int16_t version = local_partition_record(snapshot->image, topic, p, &record);

    put_record(snapshot, RECORD_PARTITION, version, &partition_record_schema, &record);
}

static bool put_snapshot_topic(void *arg, const struct metadata_topic *topic)
{
    struct snapshot *snapshot = arg;
    struct topic_record record;

    message_init(&topic_record_schema, &record);
    record.name = metadata_topic_name(topic);
    record.topic_id = topic->id;
    put_record(snapshot, RECORD_TOPIC, 0, &topic_record_schema, &record);
    for (int32_t i = 0; i < topic->partition_count; i++)
        put_partition(snapshot, topic, topic->partitions[i]);
    return snapshot->status == PST_OK;
}

static bool put_configs(void *arg, void *value)
{
    struct snapshot *snapshot = arg;
    const struct metadata_configs *configs = value;
    struct config_record record;

    message_init(&config_record_schema, &record);
    record.resource_type = (int8_t)configs->type;
    record.resource_name = configs->name;
    for (unsigned i = 0; i < configs->count; i++) {
        record.name = configs->configs[i].name;
        record.value = configs->configs[i].value;
        put_record(snapshot, RECORD_CONFIG, 0, &config_record_schema, &record);
    }
    return snapshot->status == PST_OK;
}

static bool put_opaque(void *arg, void *value)
{
    struct snapshot *snapshot = arg;

    put_frame(snapshot, ((const struct opaque_record *)value)->record);
    return snapshot->status == PST_OK;
}

static void put_feature(struct snapshot *snapshot, struct str name, int16_t level)
{
    struct feature_level_record record;

    message_init(&feature_level_record_schema, &record);
    record.name = name;
    record.feature_level = level;
    put_record(snapshot, RECORD_FEATURE_LEVEL, 0, &feature_level_record_schema, &record);
}

static void put_registration(struct snapshot *snapshot, struct str value)
{
    const struct register_broker_record *stored;
    struct arena *arena;

    if (!is_too_new_registration(snapshot->image, value)) {
        put_frame(snapshot, value);
        return;
    }
    arena = arena_new(SIZE_MAX);
    stored = arena == NULL ? NULL : record_read(value, &register_broker_record_schema, arena);
    if (stored != NULL) {
        struct register_broker_record record = *stored;

        record.log_dirs_count = 0;
        record.cordoned_log_dirs_count = -1;
        put_record(snapshot, RECORD_REGISTER_BROKER, registration_record_version(snapshot->image),
                   &register_broker_record_schema, &record);
    } else {
        snapshot->status = PST_NOMEM;
    }
    arena_free(arena);
}

static void put_image(struct snapshot *snapshot)
{
    const struct metadata_image *image = snapshot->image;
    struct str version = STR_LITERAL("metadata.version");

    begin_snapshot_batch(snapshot, 0);
    put_feature(snapshot, version,
                metadata_feature_level(image, version)); /* first, because the other features depend on it */
    for (unsigned i = 0; i < image->feature_count; i++) {
        struct metadata_feature feature = metadata_feature_at(image, i);

        if (!str_equal(feature.name, version))
            put_feature(snapshot, feature.name, feature.level);
    }
    for (unsigned i = 0; i < image->broker_count; i++)
        put_registration(snapshot, image->brokers[i]->record);
    metadata_topic_each(image, put_snapshot_topic, snapshot);
    persistent_map_each(&image->configs, put_configs, snapshot);
    persistent_map_each(&image->opaque, put_opaque, snapshot);
    end_batch(snapshot);
}

enum pst_status metadata_encode_snapshot(const struct snapshot_source *source, struct buf *out)
{
    struct snapshot snapshot = {.source = source, .image = source->image, .out = out};

    buf_init(&snapshot.frame, METADATA_BATCH_BYTES_MAX);
    put_header(&snapshot);
    if (source->image->feature_count > 0) /* the first snapshot of a quorum has only the voters */
        put_image(&snapshot);
    put_footer(&snapshot);
    buf_free(&snapshot.frame);
    return snapshot.status;
}

static enum pst_status store_local_image(struct local_metadata *local,
                                         enum pst_status (*put)(struct local_log *log, struct str content))
{
    const struct metadata *md = &local->md;
    struct snapshot_source source = {.image = md->image,
                                     .epoch = local->epoch,
                                     .kraft_version = md->kraft_version,
                                     .voters = local->voters,
                                     .builder = local->builder};
    struct buf out;
    enum pst_status status;

    buf_init(&out, SNAPSHOT_BYTES_MAX);
    status = metadata_encode_snapshot(&source, &out);
    if (status == PST_OK)
        status = put(local->log, buf_view(&out));
    buf_free(&out);
    return status;
}

enum pst_status local_snapshot(struct metadata *md)
{
    return store_local_image(local_metadata_of(md), local_log_put_snapshot);
}

/* ---- replacing lost files ---- */

static void log_rewritten_metadata(const struct local_metadata *local, const char *name)
{
    LOG_WARN("metadata.repaired",
             "path=%s/%s reason=\"a file was removed, changed or not writable\" effect=\"the broker has "
             "written it "
             "again, and nothing is lost\" help=\"keep other programs out of the data directory\"",
             local->md.settings.dir, name);
}

enum pst_status local_restore_files(struct local_metadata *local)
{
    enum pst_status status;

    if (!local->is_open || local_log_is_offline(local->log) || local_log_is_intact(local->log))
        return PST_OK;
    status = local_snapshot(&local->md);
    if (status == PST_OK)
        log_rewritten_metadata(local, METADATA_DIR_NAME);
    return status == PST_OK || status == PST_NOSPACE ? status : PST_IO;
}

void local_check_files(struct local_metadata *local)
{
    enum pst_status status = local_log_is_offline(local->log) ? PST_OFFLINE : local_restore_files(local);

    if (status == PST_OK && !local_log_has_copy(local->log)) {
        status = store_local_image(local, local->is_open ? local_log_put_copy : local_log_put_copy_at_start);
        if (status == PST_OK && local->is_open)
            log_rewritten_metadata(local, METADATA_COPY_FILE);
    }
    if (status != PST_OK && status != PST_OFFLINE && !local->md.is_unprotected)
        LOG_ERROR("metadata.unprotected",
                  "dir=%s reason=\"a copy of the metadata is missing and cannot be written: %s\" help=\"free "
                  "space or "
                  "repair the directory, and keep the broker running until penstock cluster status is good\"",
                  local->md.settings.dir, pst_status_text(status));
    local->md.is_unprotected = status != PST_OK;
}

void metadata_watch(struct metadata *md)
{
    if (!metadata_is_standalone(md))
        return;
    local_check_files(local_metadata_of(md));
    if (!md->is_unprotected)
        local_log_keep_space(local_metadata_of(md)->log);
}

bool metadata_is_unprotected(const struct metadata *md)
{
    return md->is_unprotected;
}
