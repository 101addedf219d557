#include "broker/metadata/export.h"

#include "broker/metadata/local.h"
#include "protocol/record_batch_builder.h"

#include "msg/fence_broker_record.h"
#include "msg/partition_record.h"

#include <stdlib.h>

#define CONTROLLER_KEY "controller:"

struct export
{
    struct image_change change;
    struct buf frame;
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

static void export_brokers(struct export *export, int32_t node_id)
{
    const struct metadata_image *base = export->change.base;
    const struct metadata_broker *broker = metadata_broker_find(base, node_id);
    struct fence_broker_record fence;

    if (broker == NULL) {
        export->status = PST_NOT_FOUND;
        return;
    }
    message_init(&fence_broker_record_schema, &fence);
    fence.id = node_id;
    fence.epoch = broker->epoch;
    apply_export(export, RECORD_FENCE_BROKER, 0, &fence_broker_record_schema, &fence);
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
    static const char *const later[] = {"eligible.leader.replicas.version", "streams.version"};

    for (size_t i = 0; i < sizeof later / sizeof later[0] && export->status == PST_OK; i++)
        export->status = change_set_feature(&export->change, str_of(later[i]), 0);
}

enum pst_status metadata_export(const struct metadata_image *image, int32_t node_id, struct buf *out,
                                struct buf *reason)
{
    struct record_batch_builder *builder = record_batch_builder_new();
    struct snapshot_source source = {.builder = builder};
    struct export export;
    enum pst_status status;

    buf_init(&export.frame, METADATA_BATCH_BYTES_MAX);
    export.status = image_change_begin(image, &export.change);
    if (builder == NULL)
        export.status = PST_NOMEM;
    if (export.status == PST_OK)
        export_brokers(&export, node_id);
    if (export.status == PST_OK)
        metadata_topic_each(image, export_topic, &export);
    if (export.status == PST_OK)
        persistent_map_each(&image->opaque, forget_controller, &export);
    lower_features(&export);
    if (export.status == PST_OK) {
        source.image = export.change.next;
        export.status = metadata_encode_snapshot(&source, out);
    }
    status = export.status;
    buf_append_text(reason, export.change.text);
    image_change_end(&export.change);
    record_batch_builder_free(builder);
    buf_free(&export.frame);
    return status;
}

enum pst_status metadata_export_new(enum pst_status (*fill)(struct image_change *change, const void *arg),
                                    const void *arg, struct str voters, struct buf *out)
{
    struct snapshot_source source = {.kraft_version = str_is_null(voters) ? 0 : 1, .voters = voters};
    struct metadata_image *empty = image_new();
    struct image_change change;
    enum pst_status status;

    if (empty == NULL)
        return PST_NOMEM;
    status = image_change_begin(empty, &change);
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
