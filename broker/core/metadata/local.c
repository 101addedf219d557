#include "broker/core/metadata/local.h"

#include "broker/core/metadata/configs/mirrored_topics.h"
#include "broker/core/metadata/image/batch.h"
#include "broker/core/metadata/image/unused_producer_id.h"
#include "common/minmax.h"
#include "common/os/logger.h"
#include "protocol/error_codes.h"
#include "protocol/record_batch_builder.h"

#include "msg/abort_transaction_record.h"
#include "msg/begin_transaction_record.h"
#include "msg/broker_registration_change_record.h"
#include "msg/end_transaction_record.h"
#include "msg/feature_level_record.h"
#include "msg/leader_change_message.h"
#include "msg/partition_change_record.h"
#include "msg/producer_ids_record.h"
#include "msg/register_broker_record.h"
#include "msg/zk_migration_state_record.h"

#include <stdio.h>
#include <stdlib.h>

/* ---- writing ---- */

static struct record_batch_settings batch_settings(const struct local_metadata *local, int64_t base_offset,
                                                   uint16_t attributes)
{
    return (struct record_batch_settings){
        .codec = COMPRESS_NONE,
        .compress_level = COMPRESS_LEVEL_DEFAULT,
        .attributes = attributes,
        .base_offset = base_offset,
        .leader_epoch = local->epoch,
        .producer_id = NO_PRODUCER_ID,
        .producer_epoch = -1,
        .base_sequence = NO_SEQUENCE,
        .size_max = METADATA_BATCH_BYTES_MAX,
    };
}

void local_write_begin(struct metadata *md, struct local_write *write)
{
    struct local_metadata *local = local_metadata_of(md);
    struct record_batch_settings settings;

    if (!metadata_is_standalone(md)) {
        *write = (struct local_write){.md = md, .status = PST_DENIED};
        return;
    }
    *write = (struct local_write){.md = md, .now_ms = clock_wall_ms(md->settings.clock)};
    write->status = local_restore_files(local); /* the change must not go into a deleted file */
    if (write->status == PST_OK)
        write->status = image_change_begin(md->image, &write->change);
    write->begun = write->status == PST_OK;
    settings = batch_settings(local, local_log_end(local->log), 0);
    record_batch_builder_reset(local->builder, &settings);
}

void local_write_add(struct local_write *write, enum metadata_record_type type, int16_t version,
                     const struct message_schema *schema, const void *message)
{
    struct local_metadata *local = local_metadata_of(write->md);
    struct str value;

    if (write->status != PST_OK)
        return;
    buf_reset(&local->frame);
    write->status = record_frame(type, version, schema, message, &local->frame);
    if (write->status != PST_OK)
        return;
    value = buf_view(&local->frame);
    write->status = record_batch_builder_add(local->builder, write->now_ms, str_null(), value, NULL, 0);
    if (write->status == PST_OK && type != RECORD_BEGIN_TRANSACTION && type != RECORD_END_TRANSACTION &&
        type != RECORD_ABORT_TRANSACTION)
        write->status = record_apply(&write->change, value);
}

const struct metadata_image *local_write_image(const struct local_write *write)
{
    return write->begun ? write->change.next : write->md->image;
}

static void local_write_abandon(struct local_write *write)
{
    if (write->begun)
        image_change_end(&write->change);
    write->begun = false;
}

/* Apache Kafka would write to a copy. It refuses metadata with an unknown feature, so a
 * node finalizes FEATURE_MIRRORING together with its first copy. */
static bool is_closed_to_kafka(const struct metadata_image *image)
{
    return metadata_feature_level(image, STR_LITERAL(FEATURE_MIRRORING)) > 0;
}

static void add_mirroring_level(struct local_write *write, int16_t level)
{
    struct feature_level_record feature;

    message_init(&feature_level_record_schema, &feature);
    feature.name = STR_LITERAL(FEATURE_MIRRORING);
    feature.feature_level = level;
    local_write_add(write, RECORD_FEATURE_LEVEL, 0, &feature_level_record_schema, &feature);
}

/* Appends the batch, syncs it, publishes the image and notifies the subscribers. Writes nothing if no
 * record was added. Ends the write in either case. */
static enum pst_status local_write_commit(struct local_write *write)
{
    struct metadata *md = write->md;
    struct local_metadata *local = local_metadata_of(md);
    enum pst_status status;
    struct str batch;
    int32_t count;

    if (!write->begun)
        return write->status;
    if (write->status == PST_OK && !is_closed_to_kafka(write->change.next) &&
        image_has_mirror_copy(write->change.next))
        add_mirroring_level(write, 1);
    status = write->status;
    count = record_batch_builder_count(local->builder);
    if (status == PST_OK && count == 0)
        goto end;
    if (status == PST_OK && write->new_partitions > 0 && md->settings.has_room != NULL &&
        !md->settings.has_room(md->settings.logs_arg, write->new_partitions))
        status = PST_NOSPACE;
    if (status == PST_OK)
        status = image_change_finish(&write->change);
    if (status == PST_OK)
        status = record_batch_builder_finish(local->builder, &batch);
    if (status == PST_OK)
        status = local_log_append(local->log, batch, local_log_end(local->log) + count);
    if (status != PST_OK) {
        LOG_ERROR("metadata.write", "reason=\"%s\" detail=\"%s\"", pst_status_text(status),
                  write->change.text);
        goto end;
    }
    write->change.next->offset = local_log_end(local->log) - 1;
    write->change.next->epoch = local->epoch;
    write->change.next->timestamp_ms = write->now_ms;
    metadata_publish(md, &write->change);

end:
    local_write_abandon(write);
    if (status == PST_OK && local_log_grown(local->log) >= md->settings.snapshot_bytes) {
        enum pst_status snapshot = metadata_snapshot(md);

        if (snapshot != PST_OK)
            LOG_WARN("metadata.snapshot", "reason=\"%s\"", pst_status_text(snapshot));
    }
    return status;
}

/* Maps the status of a commit to a Kafka error code and message. */
static enum kafka_error write_error(enum pst_status status, const char **ret_text)
{
    *ret_text = NULL;
    switch (status) {
    case PST_OK:
        return KAFKA_NONE;
    case PST_FULL:
        *ret_text = "The request needs a metadata batch that is too large. Split it into smaller requests.";
        return KAFKA_POLICY_VIOLATION;
    case PST_NOSPACE:
        *ret_text = "There is no space left in the log directories.";
        return KAFKA_KAFKA_STORAGE_ERROR;
    case PST_IO:
    case PST_OFFLINE:
        *ret_text = "The metadata log is offline after an I/O error.";
        return KAFKA_KAFKA_STORAGE_ERROR;
    case PST_DENIED:
        *ret_text = "Only the controllers can make this change.";
        return KAFKA_NOT_CONTROLLER;
    default:
        *ret_text = pst_status_text(status);
        return KAFKA_UNKNOWN_SERVER_ERROR;
    }
}

enum kafka_error local_write_end(struct local_write *write, bool validate_only, struct metadata_op *op)
{
    enum pst_status status = PST_OK;

    if (validate_only)
        local_write_abandon(write);
    else
        status = local_write_commit(write);
    op->error = write_error(status, &op->error_text);
    return op->error;
}

/* ---- beginning an epoch ---- */

static enum pst_status add_control(struct record_batch_builder *builder, int64_t now_ms, int type,
                                   struct str value)
{
    uint8_t key[CONTROL_KEY_BYTES];

    store_be16(key, 0);
    store_be16(key + 2, (uint16_t)type);
    return record_batch_builder_add(builder, now_ms, str_of_bytes(key, sizeof key), value, NULL, 0);
}

static enum pst_status append_leader_change(struct local_metadata *local)
{
    struct record_batch_settings settings =
        batch_settings(local, local_log_end(local->log), RECORD_BATCH_CONTROL);
    struct leader_change_message_voter voter;
    struct leader_change_message message;
    struct str batch;
    enum pst_status status;

    message_init(&leader_change_message_schema, &message);
    voter = (struct leader_change_message_voter){.voter_id = local->md.settings.node_id};
    /* Kafka reads this record as version 0, whatever the record and kraft.version say. */
    message.version = 0;
    message.leader_id = local->md.settings.node_id;
    message.voters = &voter;
    message.voters_count = 1;
    message.granting_voters = &voter;
    message.granting_voters_count = 1;
    buf_reset(&local->frame);
    status = message_encode(&leader_change_message_schema, message.version, &message, &local->frame);
    record_batch_builder_reset(local->builder, &settings);
    if (status == PST_OK)
        status = add_control(local->builder, clock_wall_ms(local->md.settings.clock), CONTROL_LEADER_CHANGE,
                             buf_view(&local->frame));
    if (status == PST_OK)
        status = record_batch_builder_finish(local->builder, &batch);
    if (status == PST_OK)
        status = local_log_append(local->log, batch, local_log_end(local->log) + 1);
    return status;
}

const struct local_feature local_features[LOCAL_FEATURE_COUNT] = {
    {"metadata.version", METADATA_VERSION_WRITTEN},
    {"group.version", METADATA_GROUP_VERSION},
    {"transaction.version", METADATA_TRANSACTION_VERSION},
};

/* Adds the first records of a new cluster, as Kafka's controller writes them. */
static void add_bootstrap_records(struct local_write *write)
{
    struct begin_transaction_record begin;
    struct feature_level_record feature;
    struct zk_migration_state_record migration;
    struct end_transaction_record end;

    message_init(&begin_transaction_record_schema, &begin);
    message_init(&feature_level_record_schema, &feature);
    message_init(&zk_migration_state_record_schema, &migration);
    message_init(&end_transaction_record_schema, &end);
    begin.name = STR_LITERAL("Bootstrap records");
    local_write_add(write, RECORD_BEGIN_TRANSACTION, 0, &begin_transaction_record_schema, &begin);
    for (size_t i = 0; i < LOCAL_FEATURE_COUNT; i++) {
        feature.name = str_of(local_features[i].name);
        feature.feature_level = local_features[i].level;
        local_write_add(write, RECORD_FEATURE_LEVEL, 0, &feature_level_record_schema, &feature);
    }
    local_write_add(write, RECORD_ZK_MIGRATION_STATE, 0, &zk_migration_state_record_schema, &migration);
    local_write_add(write, RECORD_END_TRANSACTION, 0, &end_transaction_record_schema, &end);
}

enum pst_status local_begin_epoch(struct local_metadata *local, bool abort_transaction)
{
    struct abort_transaction_record abort_record;
    struct local_write write;
    enum pst_status status;

    if (local_log_epoch(local->log) == INT32_MAX)
        return PST_FULL;
    status = local_log_begin_epoch(local->log, local_log_epoch(local->log) + 1);
    if (status != PST_OK)
        return status;
    local->epoch = local_log_epoch(local->log);
    status = append_leader_change(local);
    if (status != PST_OK)
        return status;
    local_write_begin(&local->md, &write);
    if (abort_transaction) {
        message_init(&abort_transaction_record_schema, &abort_record);
        abort_record.reason = STR_LITERAL("controller failover");
        local_write_add(&write, RECORD_ABORT_TRANSACTION, 0, &abort_transaction_record_schema, &abort_record);
    }
    if (metadata_feature_level(local->md.image, STR_LITERAL("metadata.version")) == 0)
        add_bootstrap_records(&write);
    return local_write_commit(&write);
}

/* ---- registration ---- */

/* The feature levels that the registration advertises. A controller that reads this log must not raise a
 * feature above them. */
static const struct {
    const char *name;
    int16_t min, max;
} supported_features[] = {
    {"metadata.version", METADATA_VERSION_MIN, METADATA_VERSION_MAX},
    {"kraft.version", 0, 1},
    {"group.version", 0, 1},
    {"transaction.version", 0, 2},
    {"eligible.leader.replicas.version", 0, 1},
    {"share.version", 0, METADATA_SHARE_VERSION},
    {"streams.version", 0, 1},
};
#define SUPPORTED_FEATURES (sizeof supported_features / sizeof supported_features[0])

/* Returns the broker epoch of the registration. */
static int64_t add_registration(struct local_write *write, const struct metadata_registration *registration)
{
    struct metadata *md = write->md;
    struct local_metadata *local = local_metadata_of(md);
    struct register_broker_record_broker_endpoint *endpoints =
        calloc(registration->endpoint_count + 1, sizeof *endpoints);
    struct register_broker_record_broker_feature features[SUPPORTED_FEATURES];
    struct register_broker_record record;
    struct broker_registration_change_record change;

    if (endpoints == NULL) {
        write->status = PST_NOMEM;
        return -1;
    }
    message_init(&register_broker_record_schema, &record);
    for (unsigned i = 0; i < registration->endpoint_count; i++) {
        const struct metadata_endpoint *from = &registration->endpoints[i];

        endpoints[i] =
            (struct register_broker_record_broker_endpoint){.name = from->name,
                                                            .host = from->host,
                                                            .port = from->port,
                                                            .security_protocol = from->security_protocol};
    }
    for (size_t i = 0; i < SUPPORTED_FEATURES; i++)
        features[i] = (struct register_broker_record_broker_feature){
            .name = str_of(supported_features[i].name),
            .min_supported_version = supported_features[i].min,
            .max_supported_version = supported_features[i].max};
    record.broker_id = md->settings.node_id;
    record.incarnation_id = uuid_random();
    record.broker_epoch = local_log_end(local->log) + record_batch_builder_count(local->builder);
    record.end_points = endpoints;
    record.end_points_count = (int32_t)registration->endpoint_count;
    record.features = features;
    record.features_count = (int32_t)SUPPORTED_FEATURES;
    record.rack = registration->rack;
    record.fenced = true;
    record.log_dirs = md->directories;
    record.log_dirs_count = records_have_directories(md->image) ? (int32_t)md->directory_count : 0;
    local_write_add(write, RECORD_REGISTER_BROKER, registration_record_version(md->image),
                    &register_broker_record_schema, &record);
    message_init(&broker_registration_change_record_schema, &change);
    change.broker_id = md->settings.node_id;
    change.broker_epoch = record.broker_epoch;
    change.fenced = -1;
    local_write_add(write, RECORD_BROKER_REGISTRATION_CHANGE, 1, &broker_registration_change_record_schema,
                    &change);
    free(endpoints);
    return record.broker_epoch;
}

struct local_election {
    struct local_write *write;
    bool unclean;
};

/* Makes this broker the leader of each leaderless partition that it may lead. Also begins a new leader epoch
 * wherever records may have been lost. */
static bool elect_self_in_topic(void *arg, const struct metadata_topic *topic)
{
    const struct local_election *election = arg;
    int32_t us = election->write->md->settings.node_id;

    for (int32_t i = 0; i < topic->partition_count; i++) {
        const struct metadata_partition *p = topic->partitions[i];
        struct partition_change_record record;
        bool ours = p->leader == us && election->unclean;
        bool vacant = p->leader == METADATA_NO_LEADER && metadata_may_lead(p, us);
        /* Kafka's controller logs an error for a replica that is in both the ISR and the ELR. */
        bool ends_elr = (vacant || p->leader == us) && p->eligible_count + p->last_eligible_count > 0;
        int32_t isr[] = {us};

        if (!ours && !vacant && !ends_elr)
            continue;
        message_init(&partition_change_record_schema, &record);
        record.topic_id = topic->id;
        record.partition_id = i;
        if (ours || vacant)
            record.leader = us;
        if (ends_elr)
            record.eligible_leader_replicas_count = record.last_known_elr_count = 0;
        if (p->isr_count == 0) {
            record.isr = isr;
            record.isr_count = 1;
        }
        local_write_add(election->write, RECORD_PARTITION_CHANGE,
                        partition_record_version(local_write_image(election->write), ends_elr),
                        &partition_change_record_schema, &record);
    }
    return election->write->status == PST_OK;
}

static void local_register(struct metadata *md, const struct metadata_registration *registration,
                           struct metadata_op *op)
{
    const struct metadata_image *before = metadata_acquire(md);
    struct local_write write;
    struct local_election election = {&write, registration->unclean};
    int64_t epoch;

    metadata_note_directories(md, registration);
    local_write_begin(md, &write);
    epoch = add_registration(&write, registration);
    metadata_topic_each(before, elect_self_in_topic, &election);
    if (local_write_end(&write, false, op) == KAFKA_NONE)
        atomic_store_explicit(&md->broker_epoch, epoch, memory_order_relaxed);
    metadata_release(before);
    metadata_complete(md, op);
}

/* A standalone broker needs no other node's consent to serve, and no other node takes over when it leaves. */
static void local_unfence(struct metadata *md, struct metadata_op *op)
{
    metadata_complete_with(md, op, KAFKA_NONE, NULL);
}

static void local_leave(struct metadata *md, int64_t timeout_ms, struct metadata_op *op)
{
    (void)timeout_ms;
    metadata_complete_with(md, op, KAFKA_NONE, NULL);
}

static void local_note_offline_directory(struct metadata *md, const struct uuid *directory)
{
    (void)md;
    (void)directory;
}

static void local_note_cordoned_directories(struct metadata *md, const struct uuid *directories,
                                            unsigned count)
{
    (void)directories;
    md->cordoned_count = count;
}

/* ---- producer ids ---- */

static int64_t first_free_producer_id(const struct local_metadata *local)
{
    int64_t next = metadata_next_producer_id(local->md.image);

    return max_i64(next, local->producer_id_min);
}

void metadata_skip_producer_ids(struct metadata *md, int64_t highest_logged)
{
    struct local_metadata *local;

    if (!metadata_is_standalone(md))
        return;
    local = local_metadata_of(md);
    local->producer_id_min = max_i64(local->producer_id_min, highest_logged + 1);
    if (local->epoch > 1) /* every start but the very first may be that of a restored backup */
        local->producer_id_min =
            unused_producer_id(first_free_producer_id(local), clock_wall_ms(md->settings.clock));
}

static void local_allocate_producer_ids(struct metadata *md, int64_t *ret_first, struct metadata_op *op)
{
    int64_t first = first_free_producer_id(local_metadata_of(md));
    struct producer_ids_record record;
    struct local_write write;

    if (first > INT64_MAX - METADATA_PRODUCER_ID_BLOCK) {
        metadata_complete_with(md, op, KAFKA_UNKNOWN_SERVER_ERROR, "All producer ids have been used.");
        return;
    }
    message_init(&producer_ids_record_schema, &record);
    record.broker_id = md->settings.node_id;
    record.broker_epoch = metadata_broker_epoch(md);
    record.next_producer_id = first + METADATA_PRODUCER_ID_BLOCK;
    local_write_begin(md, &write);
    local_write_add(&write, RECORD_PRODUCER_IDS, 0, &producer_ids_record_schema, &record);
    if (local_write_end(&write, false, op) == KAFKA_NONE)
        *ret_first = first;
    metadata_complete(md, op);
}

/* ---- lifecycle ---- */

/* Apache Kafka ignores the reset record of a promotion. But a broker that stops has saved the producer
 * state of each log, so that record is not read again. The snapshot hides the feature's earlier level. */
static void reopen_to_kafka(struct metadata *md)
{
    struct local_write write;
    enum pst_status status;

    if (!is_closed_to_kafka(md->image) || image_has_mirror_copy(md->image))
        return;
    md->subscription_count = 0; /* the subscribers have stopped */
    local_write_begin(md, &write);
    add_mirroring_level(&write, 0);
    status = local_write_commit(&write);
    if (status == PST_OK)
        status = local_snapshot(md);
    if (status != PST_OK)
        LOG_WARN("metadata.snapshot", "reason=\"%s\"", pst_status_text(status));
}

static void local_close(struct metadata *md)
{
    struct local_metadata *local = local_metadata_of(md);

    if (local->is_open && metadata_broker_epoch(md) >= 0) /* an offline command opens no logs */
        reopen_to_kafka(md);
    if (local->is_open)
        local_check_files(local);
    local_log_close(local->log);
    record_batch_builder_free(local->builder);
    buf_free(&local->frame);
    free((char *)(uintptr_t)local->voters.at);
    metadata_base_free(md);
    free(local);
}

static bool local_is_offline(const struct metadata *md)
{
    return local_log_is_offline(CONTAINER_OF(md, const struct local_metadata, md)->log);
}

static const struct metadata_provider local_provider = {
    .close = local_close,
    .is_offline = local_is_offline,
    .snapshot = local_snapshot,
    .register_broker = local_register,
    .unfence = local_unfence,
    .leave = local_leave,
    .note_offline_directory = local_note_offline_directory,
    .note_cordoned_directories = local_note_cordoned_directories,
    .create_topics = local_create_topics,
    .assign_directories = local_assign_directories,
    .raise_leader_epochs = local_raise_leader_epochs,
    .allocate_producer_ids = local_allocate_producer_ids,
    .store_configs = local_store_configs,
};

enum pst_status local_new(const struct metadata_settings *settings, struct local_metadata **ret)
{
    struct local_metadata *local = calloc(1, sizeof *local);

    if (local == NULL)
        return PST_NOMEM;
    buf_init(&local->frame, METADATA_BATCH_BYTES_MAX);
    local->builder = record_batch_builder_new();
    if (metadata_base_init(&local->md, &local_provider, settings) != PST_OK || local->builder == NULL) {
        local_close(&local->md);
        return PST_NOMEM;
    }
    *ret = local;
    return PST_OK;
}
