#include "broker/core/metadata/export.h"

#include "broker/core/metadata/image/clock_epoch.h"
#include "broker/core/metadata/image/unused_producer_id.h"
#include "broker/core/metadata/local.h"
#include "broker/core/metadata/quorum_tail.h"
#include "protocol/health_report.h"
#include "protocol/record_batch_builder.h"

#include "msg/fence_broker_record.h"
#include "msg/partition_record.h"
#include "msg/producer_ids_record.h"

#include <stdlib.h>

#define CONTROLLER_KEY      "controller:"
#define EPOCH_MARGIN        1000000 /* more elections than can lie between a backup and its restore */

/* A bucket learns of each election. The clock must soon pass the restored epochs again, because only then
 * does an old copy of the restored data begin an unused one. */
#define BUCKET_EPOCH_MARGIN 1000

struct export
{
    struct image_change change;
    struct buf frame;
    int64_t now_ms; /* only for a survivor or a backup */
    enum pst_status status;
};

static void apply_export(struct export *export, enum metadata_record_type type, int16_t version,
                         const struct message_schema *schema, const void *message)
{
    if (export->status != PST_OK)
        return;
    buf_reset(&export->frame);
    export->status = record_frame(type, version, schema, message, &export->frame);
    if (export->status == PST_OK)
        export->status = record_apply(&export->change, buf_view(&export->frame));
}

/* Exports the partitions without a leader. They keep their leader epochs, because the logs must not have
 * newer ones. */
static bool export_topic(void *arg, const struct metadata_topic *topic)
{
    struct export *export = arg;

    for (int32_t i = 0; i < topic->partition_count; i++) {
        struct partition_record record;

        local_partition_record(export->change.base, topic, topic->partitions[i], &record);
        record.leader = METADATA_NO_LEADER;
        record.eligible_leader_replicas_count = -1;
        record.last_known_elr_count = -1;
        apply_export(export, RECORD_PARTITION, 1, &partition_record_schema, &record);
    }
    return export->status == PST_OK;
}

static void fence_exported_broker(struct export *export, const struct metadata_broker *broker)
{
    struct fence_broker_record fence;

    message_init(&fence_broker_record_schema, &fence);
    fence.id = broker->id;
    fence.epoch = broker->epoch;
    apply_export(export, RECORD_FENCE_BROKER, 0, &fence_broker_record_schema, &fence);
}

static void export_brokers(struct export *export, int32_t node_id)
{
    const struct metadata_image *base = export->change.base;
    const struct metadata_broker *broker = metadata_broker_find(base, node_id);

    if (broker == NULL) {
        export->status = PST_NOT_FOUND;
        return;
    }
    fence_exported_broker(export, broker);
    for (unsigned i = 0; i < metadata_broker_count(base); i++) {
        if (metadata_broker_at(base, i)->id != node_id)
            change_remove_broker(&export->change, metadata_broker_at(base, i)->id);
    }
}

/* A combined Kafka node (broker and controller) has also registered as a controller. */
static bool forget_controller(void *arg, void *value)
{
    struct export *export = arg;
    struct str key = ((const struct opaque_record *)value)->key;

    if (key.length >= sizeof CONTROLLER_KEY - 1 &&
        memcmp(key.at, CONTROLLER_KEY, sizeof CONTROLLER_KEY - 1) == 0)
        export->status = change_remove_opaque(&export->change, key);
    return export->status == PST_OK;
}

/* Eligible leader replicas (ELR) can be enabled only once the cluster runs. Otherwise the broker would
 * have to prove a clean shutdown under this registration. */
static void lower_features(struct export *export)
{
    if (export->status == PST_OK)
        export->status =
            change_set_feature(&export->change, STR_LITERAL("eligible.leader.replicas.version"), 0);
}

static void begin_export(struct export *export, const struct metadata_image *image)
{
    buf_init(&export->frame, METADATA_BATCH_BYTES_MAX);
    export->status = image_change_begin(image, &export->change);
    if (export->status == PST_OK)
        persistent_map_each(&image->opaque, forget_controller, export);
}

/* Appends the snapshot, unless the export has failed, and frees the export. */
static enum pst_status finish_export(struct export *export, int32_t epoch, struct buf *out,
                                     struct buf *reason)
{
    struct snapshot_source source = {
        .image = export->change.next, .epoch = epoch, .builder = record_batch_builder_new()};
    enum pst_status status = source.builder == NULL ? PST_NOMEM : export->status;

    if (status == PST_OK) /* controllers would refuse it, and a single node sets it again */
        status = change_set_feature(&export->change, STR_LITERAL(FEATURE_MIRRORING), 0);
    if (status == PST_OK)
        status = metadata_encode_snapshot(&source, out);
    buf_append_text(reason, export->change.text);
    image_change_end(&export->change);
    record_batch_builder_free(source.builder);
    buf_free(&export->frame);
    return status;
}

enum pst_status metadata_export(const struct metadata_image *image, int32_t node_id, struct buf *out,
                                struct buf *reason)
{
    struct export export;

    begin_export(&export, image);
    if (export.status == PST_OK && node_id >= 0)
        export_brokers(&export, node_id);
    if (export.status == PST_OK)
        metadata_topic_each(image, export_topic, &export);
    lower_features(&export);
    return finish_export(&export, 0, out, reason);
}

/* ---- the survivor of a quorum ---- */

/* The clock counts too, because the same backup may be restored twice. */
static int32_t unused_epoch(struct export *export, int32_t epoch, int32_t margin)
{
    if (epoch > INT32_MAX - 2 * EPOCH_MARGIN) {
        export->status = PST_FULL;
        return epoch;
    }
    return metadata_clock_epoch(epoch + margin, export->now_ms);
}

/* A broker's epoch is the offset of its registration. */
static int64_t unused_offset(struct export *export, int64_t offset)
{
    if (offset > INT64_MAX / 2) {
        export->status = PST_FULL;
        return offset;
    }
    offset += 2 * NEW_QUORUM_OFFSET_GAP;
    return export->now_ms * 1000 > offset ? export->now_ms * 1000 : offset;
}

static bool export_survivor_topic(void *arg, const struct metadata_topic *topic)
{
    struct export *export = arg;
    const struct metadata_image *base = export->change.base;
    bool has_eligible = metadata_feature_level(base, STR_LITERAL("eligible.leader.replicas.version")) > 0;

    for (int32_t i = 0; i < topic->partition_count; i++) {
        struct metadata_partition partition = *topic->partitions[i];
        struct partition_record record;
        int16_t version;

        partition.leader = METADATA_NO_LEADER;
        partition.leader_epoch = unused_epoch(export, partition.leader_epoch, EPOCH_MARGIN);
        partition.partition_epoch = unused_epoch(export, partition.partition_epoch, EPOCH_MARGIN);
        partition.recovery_state = 0;
        partition.eligible_count = 0;
        /* After an unclean shutdown a sole replica leaves the ISR, and is elected as the last
         * known leader. */
        partition.isr = partition.last_eligible = partition.replicas;
        partition.isr_count = partition.replica_count == 1;
        partition.last_eligible_count = partition.replica_count == 1 && has_eligible;
        version = local_partition_record(base, topic, &partition, &record);
        apply_export(export, RECORD_PARTITION, version, &partition_record_schema, &record);
    }
    return export->status == PST_OK;
}

static void export_producer_ids(struct export *export)
{
    struct producer_ids_record record;

    message_init(&producer_ids_record_schema, &record);
    record.next_producer_id =
        unused_producer_id(metadata_next_producer_id(export->change.base), export->now_ms);
    apply_export(export, RECORD_PRODUCER_IDS, 0, &producer_ids_record_schema, &record);
}

/* An outdated retention or cleanup policy would destroy records on all replicas at once. */
static void pause_cleanup(struct export *export)
{
    if (export->status == PST_OK)
        export->status = change_set_config(&export->change, METADATA_RESOURCE_BROKER, STR_LITERAL(""),
                                           STR_LITERAL(CLEANUP_PAUSED_KEY), STR_LITERAL("true"));
}

enum pst_status metadata_export_survivor(const struct metadata_image *image, int64_t now_ms,
                                         struct snapshot_id *ret_id, struct buf *out, struct buf *reason)
{
    struct export export = {.now_ms = now_ms};

    begin_export(&export, image);
    for (unsigned i = 0; i < metadata_broker_count(image); i++)
        fence_exported_broker(&export, metadata_broker_at(image, i));
    if (export.status == PST_OK)
        metadata_topic_each(image, export_survivor_topic, &export);
    export_producer_ids(&export);
    pause_cleanup(&export);
    ret_id->offset = unused_offset(&export, metadata_image_offset(image));
    ret_id->epoch = unused_epoch(&export, metadata_image_epoch(image), EPOCH_MARGIN);
    return finish_export(&export, ret_id->epoch, out, reason);
}

/* ---- a restored backup ---- */

static void export_restored_topic(struct export *export, const struct restored_topic *restored,
                                  struct metadata_partition partition)
{
    const struct metadata_image *base = export->change.base;
    struct metadata_topic topic = {.id = restored->id};

    if (restored->partition_count == 0)
        export->status = change_remove_topic(&export->change, &restored->id);
    else if (metadata_topic_find_by_id(base, &restored->id) == NULL)
        export->status = change_add_topic(&export->change, str_of(restored->name), &restored->id);
    for (partition.index = 0; partition.index < restored->partition_count; partition.index++) {
        struct partition_record record;
        int16_t version = local_partition_record(base, &topic, &partition, &record);

        apply_export(export, RECORD_PARTITION, version, &partition_record_schema, &record);
    }
}

enum pst_status metadata_export_restored(const struct metadata_image *image,
                                         const struct metadata_restoration *restoration,
                                         struct snapshot_id *ret_id, struct buf *out, struct buf *reason)
{
    struct export export = {.now_ms = restoration->now_ms};
    struct uuid directory = restoration->directory_id;
    int32_t node = restoration->node_id;
    struct metadata_partition partition = {.leader = node,
                                           .replicas = &node,
                                           .replica_count = 1,
                                           .isr = &node,
                                           .isr_count = 1,
                                           .directories = &directory};

    begin_export(&export, image);
    if (export.status == PST_OK)
        export.status = local_replace_lost_features(&export.change);
    ret_id->offset = unused_offset(&export, metadata_image_offset(image));
    ret_id->epoch = unused_epoch(&export, restoration->highest_epoch, BUCKET_EPOCH_MARGIN);
    partition.leader_epoch = partition.partition_epoch = ret_id->epoch;
    for (unsigned i = 0; i < metadata_broker_count(image) && export.status == PST_OK; i++)
        change_remove_broker(&export.change, metadata_broker_at(image, i)->id);
    for (size_t i = 0; i < restoration->topic_count && export.status == PST_OK; i++)
        export_restored_topic(&export, &restoration->topics[i], partition);
    if (export.status == PST_OK)
        export.status = change_set_config(&export.change, METADATA_RESOURCE_BROKER, STR_LITERAL(""),
                                          restoration->setting.name, restoration->setting.value);
    export_producer_ids(&export);
    pause_cleanup(&export);
    lower_features(&export);
    return finish_export(&export, ret_id->epoch, out, reason);
}

/* ---- one topic ---- */

static void export_single_topic(struct export *export, const struct metadata_image *image,
                                const struct metadata_topic *topic)
{
    if (topic != NULL && export->status == PST_OK)
        export->status = change_add_topic(&export->change, metadata_topic_name(topic), &topic->id);
    for (int32_t i = 0; topic != NULL && i < topic->partition_count; i++) {
        struct partition_record record;
        int16_t version = local_partition_record(image, topic, topic->partitions[i], &record);

        apply_export(export, RECORD_PARTITION, version, &partition_record_schema, &record);
    }
}

/* The cluster's settings include the extra settings of all topics and groups (configs/extra_configs.h). */
static void export_settings_for(struct export *export, const struct metadata_configs *configs,
                                const struct metadata_topic *topic)
{
    char id[UUID_TEXT_LENGTH + 1];

    uuid_format(&topic->id, id);
    for (unsigned i = 0; configs != NULL && i < configs->count && export->status == PST_OK; i++) {
        struct str owner = configs->configs[i].name;
        bool is_of_other =
            str_take_prefix(&owner, "penstock.config.topic.")
                ? !str_take_prefix(&owner, id)
                : str_take_prefix(&owner, "penstock.config.group.") && !str_take_prefix(&owner, topic->name);

        if (!is_of_other)
            export->status = change_set_config(&export->change, configs->type, configs->name,
                                               configs->configs[i].name, configs->configs[i].value);
    }
}

enum pst_status metadata_export_topic(const struct metadata_image *image, const struct metadata_topic *topic,
                                      struct buf *out)
{
    static const char *const internal[] = {"__consumer_offsets", "__transaction_state",
                                           "__share_group_state"};
    struct metadata_image *empty = image_new();
    struct str name = metadata_topic_name(topic);
    struct buf reason = {0};
    enum pst_status status;
    struct export export;

    if (empty == NULL)
        return PST_NOMEM;
    begin_export(&export, empty);
    for (unsigned i = 0; i < metadata_feature_count(image) && export.status == PST_OK; i++)
        export.status = change_set_feature(&export.change, metadata_feature_at(image, i).name,
                                           metadata_feature_at(image, i).level);
    export_single_topic(&export, image, topic);
    for (size_t i = 0; i < sizeof internal / sizeof internal[0] && !topic->internal; i++)
        export_single_topic(&export, image, metadata_topic_find(image, str_of(internal[i])));
    export_settings_for(&export, metadata_configs_find(image, METADATA_RESOURCE_TOPIC, name), topic);
    export_settings_for(&export, metadata_configs_find(image, METADATA_RESOURCE_GROUP, name), topic);
    export_settings_for(&export, metadata_configs_find(image, METADATA_RESOURCE_BROKER, STR_LITERAL("")),
                        topic);
    status = finish_export(&export, metadata_image_epoch(image), out, &reason);
    buf_free(&reason);
    metadata_release(empty);
    return status;
}

/* ---- a new quorum ---- */

enum pst_status metadata_export_new(const struct metadata_image *base,
                                    enum pst_status (*fill)(struct image_change *change, const void *arg),
                                    const void *arg, struct str voters, struct buf *out)
{
    struct snapshot_source source = {.kraft_version = str_is_null(voters) ? 0 : 1,
                                     .voters = voters,
                                     .epoch = base == NULL ? 0 : metadata_image_epoch(base)};
    struct metadata_image *empty = image_new();
    struct image_change change;
    enum pst_status status;

    if (empty == NULL)
        return PST_NOMEM;
    status = image_change_begin(base != NULL ? base : empty, &change);
    source.builder = record_batch_builder_new();
    source.image = change.next;
    if (source.builder == NULL)
        status = PST_NOMEM;
    if (status == PST_OK && fill != NULL)
        status = fill(&change, arg);
    if (status == PST_OK)
        status = metadata_encode_snapshot(&source, out);
    record_batch_builder_free(source.builder);
    image_change_end(&change);
    metadata_release(empty);
    return status;
}
