/* Partition changes on a standalone broker: reassignments (as far as one node can make them), log
 * directories and leader epochs. */
#include "broker/core/metadata/local.h"

#include "protocol/error_codes.h"

#include "msg/partition_change_record.h"
#include "msg/partition_record.h"

#include <stdlib.h>

static void refuse_reassignment(struct metadata_reassignment *wanted, enum kafka_error error,
                                const char *text)
{
    wanted->error = error;
    wanted->error_text = text;
}

static void add_partition_change(struct local_write *write, struct partition_change_record *record)
{
    local_write_add(write, RECORD_PARTITION_CHANGE, partition_record_version(local_write_image(write), false),
                    &partition_change_record_schema, record);
}

/* Returns true if the reassignment names the current replicas, in any order. */
static bool is_unchanged(const struct metadata_partition *partition,
                         const struct metadata_reassignment *wanted)
{
    bool same = partition->replica_count == wanted->replica_count;

    for (int32_t i = 0; i < wanted->replica_count && same; i++)
        same = metadata_ids_have(partition->replicas, partition->replica_count, wanted->replicas[i]);
    return same;
}

/* No other node would ever build its replica, so the only possible reassignment removes the replicas on
 * other nodes. */
static void reassign(struct local_write *write, const struct metadata_topic *topic,
                     const struct metadata_partition *partition, struct metadata_reassignment *wanted,
                     struct arena *arena)
{
    int32_t us = write->md->settings.node_id;
    int32_t nobody[1] = {0};
    struct uuid directory = {{0}};
    struct partition_change_record record;

    if (wanted->replica_count != 1 || wanted->replicas[0] != us ||
        !metadata_ids_have(partition->replicas, partition->replica_count, us)) {
        refuse_reassignment(wanted, KAFKA_INVALID_REPLICA_ASSIGNMENT,
                            arena_printf(arena,
                                         "Only broker %d is running: a partition can only keep its replicas "
                                         "or be reduced to this broker.",
                                         us));
        return;
    }
    for (int32_t i = 0; i < partition->replica_count && partition->directories != NULL; i++) {
        if (partition->replicas[i] == us)
            directory = partition->directories[i];
    }
    message_init(&partition_change_record_schema, &record);
    record.topic_id = topic->id;
    record.partition_id = partition->index;
    record.directories = &directory;
    record.directories_count = records_have_directories(local_write_image(write)) ? 1 : -1;
    record.replicas = &us;
    record.replicas_count = 1;
    record.isr = &us;
    record.isr_count = 1;
    record.leader = us;
    record.removing_replicas = nobody;
    record.removing_replicas_count = 0;
    record.adding_replicas = nobody;
    record.adding_replicas_count = 0;
    add_partition_change(write, &record);
}

static void check_reassignment(struct local_write *write, struct metadata_reassignment *wanted,
                               bool allow_factor_change, struct arena *arena)
{
    const struct metadata_image *image = local_write_image(write);
    const struct metadata_topic *topic = metadata_topic_find(image, wanted->topic);
    const struct metadata_assignment assignment = {wanted->partition, wanted->replicas,
                                                   wanted->replica_count};
    const struct metadata_partition *partition;
    const char *text;
    int32_t factor = 0;

    if (topic == NULL || wanted->partition < 0 || wanted->partition >= topic->partition_count) {
        refuse_reassignment(wanted, KAFKA_UNKNOWN_TOPIC_OR_PARTITION,
                            topic == NULL ? arena_printf(arena, "Unable to find a topic named %.*s.",
                                                         STR_FORMAT(wanted->topic))
                                          : arena_printf(arena, "Unable to find partition %.*s:%d.",
                                                         STR_FORMAT(wanted->topic), wanted->partition));
        return;
    }
    partition = topic->partitions[wanted->partition];
    if (wanted->replica_count < 0) {
        refuse_reassignment(wanted, KAFKA_NO_REASSIGNMENT_IN_PROGRESS, NULL);
        return;
    }
    text = local_assignment_fault(image, &assignment, &factor, arena);
    if (text != NULL)
        refuse_reassignment(wanted, KAFKA_INVALID_REPLICA_ASSIGNMENT, text);
    else if (!allow_factor_change && wanted->replica_count != partition->replica_count)
        refuse_reassignment(wanted, KAFKA_INVALID_REPLICATION_FACTOR,
                            arena_printf(arena, "The replication factor is changed from %d to %d",
                                         partition->replica_count, wanted->replica_count));
    else if (!is_unchanged(partition, wanted))
        reassign(write, topic, partition, wanted, arena);
}

void metadata_reassign_partitions(struct metadata *md, struct metadata_reassignment *reassignments,
                                  unsigned count, bool allow_factor_change, struct arena *arena,
                                  struct metadata_op *op)
{
    struct local_write write;

    local_write_begin(md, &write);
    for (unsigned i = 0; i < count; i++)
        check_reassignment(&write, &reassignments[i], allow_factor_change, arena);
    local_write_end(&write, false, op);
    for (unsigned i = 0; i < count && op->error != KAFKA_NONE; i++) {
        if (reassignments[i].error == KAFKA_NONE)
            refuse_reassignment(&reassignments[i], op->error, op->error_text);
    }
    metadata_complete(md, op);
}

/* ---- log directories ---- */

static void assign_directory(struct local_write *write,
                             const struct metadata_directory_assignment *assignment)
{
    const struct metadata_topic *topic =
        metadata_topic_find_by_id(local_write_image(write), &assignment->topic_id);
    int32_t us = write->md->settings.node_id;
    const struct metadata_partition *partition;
    struct partition_change_record record;
    struct uuid *directories;
    bool changed = false;

    if (topic == NULL || assignment->partition >= topic->partition_count)
        return;
    partition = topic->partitions[assignment->partition];
    directories = calloc((size_t)partition->replica_count + 1, sizeof *directories);
    if (directories == NULL) {
        write->status = PST_NOMEM;
        return;
    }
    for (int32_t i = 0; i < partition->replica_count; i++) {
        if (partition->directories != NULL)
            directories[i] = partition->directories[i];
        if (partition->replicas[i] == us && !uuid_equal(&directories[i], &assignment->directory)) {
            directories[i] = assignment->directory;
            changed = true;
        }
    }
    if (changed && records_have_directories(local_write_image(write))) {
        message_init(&partition_change_record_schema, &record);
        record.topic_id = topic->id;
        record.partition_id = assignment->partition;
        record.directories = directories;
        record.directories_count = partition->replica_count;
        add_partition_change(write, &record);
    }
    free(directories);
}

void local_assign_directories(struct metadata *md, const struct metadata_directory_assignment *assignments,
                              unsigned count, struct metadata_op *op)
{
    struct local_write write;

    local_write_begin(md, &write);
    for (unsigned i = 0; i < count; i++)
        assign_directory(&write, &assignments[i]);
    local_write_end(&write, false, op);
    metadata_complete(md, op);
}

/* ---- leader epochs ---- */

int16_t local_partition_record(const struct metadata_image *image, const struct metadata_topic *topic,
                               const struct metadata_partition *p, struct partition_record *ret)
{
    message_init(&partition_record_schema, ret);
    ret->partition_id = p->index;
    ret->topic_id = topic->id;
    ret->leader = p->leader;
    ret->leader_epoch = p->leader_epoch;
    ret->partition_epoch = p->partition_epoch;
    ret->leader_recovery_state = p->recovery_state;
    ret->replicas = p->replicas;
    ret->replicas_count = p->replica_count;
    ret->isr = p->isr;
    ret->isr_count = p->isr_count;
    ret->removing_replicas = p->removing;
    ret->removing_replicas_count = p->removing_count;
    ret->adding_replicas = p->adding;
    ret->adding_replicas_count = p->adding_count;
    ret->directories = p->directories;
    ret->directories_count =
        p->directories == NULL || !records_have_directories(image) ? 0 : p->replica_count;
    if (p->eligible_count > 0) {
        ret->eligible_leader_replicas = p->eligible;
        ret->eligible_leader_replicas_count = p->eligible_count;
    }
    if (p->last_eligible_count > 0) {
        ret->last_known_elr = p->last_eligible;
        ret->last_known_elr_count = p->last_eligible_count;
    }
    return partition_record_version(image, p->eligible_count + p->last_eligible_count > 0);
}

void local_raise_leader_epochs(struct metadata *md, const struct metadata_leader_epoch *epochs,
                               unsigned count, struct metadata_op *op)
{
    struct local_write write;

    local_write_begin(md, &write);
    for (unsigned i = 0; i < count; i++) {
        const struct metadata_image *image = local_write_image(&write);
        const struct metadata_topic *topic = metadata_topic_find_by_id(image, &epochs[i].topic_id);
        struct partition_record record;
        int16_t version;

        if (topic == NULL || epochs[i].partition >= topic->partition_count ||
            topic->partitions[epochs[i].partition]->leader_epoch >= epochs[i].leader_epoch)
            continue;
        version = local_partition_record(image, topic, topic->partitions[epochs[i].partition], &record);
        record.leader_epoch = epochs[i].leader_epoch;
        record.partition_epoch++;
        local_write_add(&write, RECORD_PARTITION, version, &partition_record_schema, &record);
    }
    local_write_end(&write, false, op);
    metadata_complete(md, op);
}
