/* Creates and deletes topics, and adds partitions. The rules, error codes and messages are those of
 * Kafka's controller. */
#include "broker/core/metadata/local.h"

#include "broker/core/metadata/image/clock_epoch.h"
#include "broker/core/options/options.h"
#include "common/bug.h"
#include "common/hashmap.h"
#include "common/repeated.h"
#include "protocol/access/topic_name.h"
#include "protocol/error_codes.h"
#include "protocol/error_texts.h"

#include "msg/config_record.h"
#include "msg/partition_record.h"
#include "msg/remove_topic_record.h"
#include "msg/topic_record.h"

#include <stdio.h>
#include <stdlib.h>

#define PARTITIONS_OF_REQUEST_MAX 10000 /* the limit of Kafka's ReplicationControlManager */

static void refuse_topic(enum kafka_error *error, const char **error_text, enum kafka_error code,
                         const char *text)
{
    *error = code;
    *error_text = text;
}

static const char lack_of_memory[] = "The request needs too much memory.";

/* ---- names ---- */

const char *metadata_topic_name_fault(struct str name, struct arena *arena)
{
    if (name.length == 0)
        return "Topic name is invalid: the empty string is not allowed";
    if (str_equal_text(name, "."))
        return "Topic name is invalid: '.' is not allowed";
    if (str_equal_text(name, ".."))
        return "Topic name is invalid: '..' is not allowed";
    if (name.length > TOPIC_NAME_LENGTH_MAX)
        return arena_printf(
            arena, "Topic name is invalid: the length of '%.*s' is longer than the max allowed length %u",
            STR_FORMAT(name), TOPIC_NAME_LENGTH_MAX);
    if (!topic_name_has_valid_characters(name))
        return arena_printf(arena,
                            "Topic name is invalid: '%.*s' contains one or more characters other than ASCII "
                            "alphanumerics, '.', '_' and '-'",
                            STR_FORMAT(name));
    return NULL;
}

/* `taken` has an entry for the key of each new topic: the name of the topic that has this key, or a null
 * string. Returns that entry, or NULL. */
static struct str *find_taken_name(const struct hashmap *taken, struct str name)
{
    char room[TOPIC_NAME_LENGTH_MAX];
    struct str key = topic_collision_key(name, room);

    return str_is_null(key) ? NULL : hashmap_get(taken, key);
}

static bool note_taken_name(void *taken, const struct metadata_topic *topic)
{
    struct str *entry = find_taken_name(taken, metadata_topic_name(topic));

    if (entry != NULL)
        *entry = metadata_topic_name(topic);
    return true;
}

/* Looks up each spelling of the key with '.' and '_', and counts them against *lookups_left. Returns false if
 * there are more. */
static bool look_up_spellings(const struct metadata_image *image, struct str key, size_t *lookups_left,
                              struct str *ret_name)
{
    char name[TOPIC_NAME_LENGTH_MAX];
    size_t i;

    memcpy(name, key.at, key.length);
    do {
        const struct metadata_topic *topic;

        if (*lookups_left == 0)
            return false;
        --*lookups_left;
        topic = metadata_topic_find(image, str_of_bytes(name, key.length));
        if (topic != NULL)
            *ret_name = metadata_topic_name(topic);
        for (i = 0; i < key.length && name[i] != '_'; i++) /* counts in binary, with '_' for 0 */
            name[i] = key.at[i];
        if (i < key.length)
            name[i] = '.';
    } while (i < key.length);
    return true;
}

/* Scans the image, once for all new topics, only if their names have more spellings than it has topics.
 * Returns NULL if out of memory. */
static struct hashmap *list_taken_names(const struct metadata_image *image,
                                        const struct metadata_new_topic *topics, unsigned count,
                                        struct arena *arena)
{
    struct str *entries = arena_array(arena, count, sizeof *entries);
    struct hashmap *taken = entries == NULL ? NULL : hashmap_new();
    size_t lookups_left = metadata_topic_count(image);
    bool needs_scan = false;
    char room[TOPIC_NAME_LENGTH_MAX];

    for (unsigned i = 0; i < count && taken != NULL; i++) {
        struct str key =
            topics[i].error == KAFKA_NONE ? topic_collision_key(topics[i].name, room) : str_null();

        if (str_is_null(key))
            continue;
        if (hashmap_put(taken, key, &entries[i]) != PST_OK) {
            hashmap_free(taken);
            return NULL;
        }
        needs_scan |= !look_up_spellings(image, key, &lookups_left, &entries[i]);
    }
    if (needs_scan)
        metadata_topic_each(image, note_taken_name, taken);
    return taken;
}

/* Returns true if it has refused the topic. */
static bool refuse_collision(const struct hashmap *taken, struct metadata_new_topic *topic,
                             struct arena *arena)
{
    const struct str *other = find_taken_name(taken, topic->name);

    if (other == NULL || str_is_null(*other) || str_equal(*other, topic->name))
        return false;
    refuse_topic(&topic->error, &topic->error_text, KAFKA_INVALID_TOPIC_EXCEPTION,
                 arena_printf(arena, "Topic '%.*s' collides with existing topic: %.*s",
                              STR_FORMAT(topic->name), STR_FORMAT(*other)));
    return true;
}

/* ---- assignments ---- */

struct placement {
    int32_t node_id;
    int16_t replication_factor;
};

const char *local_assignment_fault(const struct metadata_image *image,
                                   const struct metadata_assignment *assignment, int32_t *factor,
                                   struct arena *arena)
{
    if (assignment->replica_count <= 0)
        return "The manual partition assignment includes an empty replica list.";
    for (int32_t i = 0; i < assignment->replica_count; i++) {
        int32_t id = assignment->replicas[i];

        if (metadata_broker_find(image, id) == NULL)
            return arena_printf(
                arena,
                "The manual partition assignment includes broker %d, but no such broker is registered.", id);
        for (int32_t k = 0; k < i; k++) {
            if (assignment->replicas[k] == id)
                return arena_printf(
                    arena, "The manual partition assignment includes the broker %d more than once.", id);
        }
    }
    if (*factor != 0 && *factor != assignment->replica_count)
        return arena_printf(
            arena,
            "The manual partition assignment includes a partition with %d replica(s), but this is not "
            "consistent with previous partitions, which have %d replica(s).",
            assignment->replica_count, *factor);
    *factor = assignment->replica_count;
    return NULL;
}

static const char *no_live_replica(const struct metadata_image *image,
                                   const struct metadata_assignment *assignment, int32_t partition,
                                   struct arena *arena)
{
    for (int32_t i = 0; i < assignment->replica_count; i++) {
        if (metadata_broker_is_active(image, assignment->replicas[i]))
            return NULL;
    }
    return arena_printf(
        arena,
        "All brokers specified in the manual partition assignment for partition %d are fenced or in "
        "controlled shutdown.",
        partition);
}

/* Returns true if all of this broker's log directories are cordoned. */
static bool takes_no_replicas(const struct metadata *md)
{
    return md->directory_count > 0 && md->cordoned_count >= md->directory_count;
}

static const char *factor_fault(const struct metadata *md, int32_t factor, struct arena *arena)
{
    const struct metadata_image *image = md->image;
    unsigned usable = 0;

    for (unsigned i = 0; i < metadata_broker_count(image); i++) {
        const struct metadata_broker *broker = metadata_broker_at(image, i);

        if (!broker->fenced && (broker->id != md->settings.node_id || !takes_no_replicas(md)))
            usable++;
    }
    if (usable == 0)
        return arena_printf(
            arena,
            "Unable to replicate the partition %d time(s): All brokers are currently fenced, or "
            "have all their log directories " CORDONED_TEXT ".",
            factor);
    if (factor <= (int32_t)usable)
        return NULL;
    return arena_printf(
        arena,
        "Unable to replicate the partition %d time(s): The target replication factor of %d cannot be "
        "reached because only %u broker(s) are registered or some brokers have all their log "
        "directories " CORDONED_TEXT ".",
        factor, factor, metadata_broker_count(image));
}

/* Also sorts the assignments by partition. */
static void check_manual(struct metadata *md, struct metadata_new_topic *topic, struct arena *arena)
{
    const char *text;
    int32_t factor = 0;
    struct metadata_assignment *sorted; /* an entry without replicas is not assigned yet */

    if (topic->replication_factor != -1) {
        refuse_topic(
            &topic->error, &topic->error_text, KAFKA_INVALID_REQUEST,
            "A manual partition assignment was specified, but replication factor was not set to -1.");
        return;
    }
    if (topic->partition_count != -1) {
        refuse_topic(&topic->error, &topic->error_text, KAFKA_INVALID_REQUEST,
                     "A manual partition assignment was specified, but numPartitions was not set to -1.");
        return;
    }
    sorted = arena_array(arena, (size_t)topic->assignment_count, sizeof *sorted);
    if (sorted == NULL) {
        refuse_topic(&topic->error, &topic->error_text, KAFKA_POLICY_VIOLATION, lack_of_memory);
        return;
    }
    for (int32_t i = 0; i < topic->assignment_count; i++) {
        const struct metadata_assignment *assignment = &topic->assignments[i];
        bool is_in_range = assignment->partition >= 0 && assignment->partition < topic->assignment_count;

        text = NULL;
        if (is_in_range && sorted[assignment->partition].replica_count > 0)
            text = arena_printf(arena, "Found multiple manual partition assignments for partition %d",
                                assignment->partition);
        if (text == NULL)
            text = local_assignment_fault(md->image, assignment, &factor, arena);
        if (text == NULL)
            text = no_live_replica(md->image, assignment, assignment->partition, arena);
        if (text == NULL && !is_in_range)
            text = "partitions should be a consecutive 0-based integer sequence";
        if (text != NULL) {
            refuse_topic(&topic->error, &topic->error_text, KAFKA_INVALID_REPLICA_ASSIGNMENT, text);
            return;
        }
        sorted[assignment->partition] = *assignment;
    }
    topic->assignments = sorted;
    topic->ret_partition_count = topic->assignment_count;
    topic->ret_replication_factor = (int16_t)factor;
}

static void check_counts(struct metadata *md, struct metadata_new_topic *topic, struct arena *arena)
{
    const char *text;

    if (topic->replication_factor < -1 || topic->replication_factor == 0) {
        refuse_topic(&topic->error, &topic->error_text, KAFKA_INVALID_REPLICATION_FACTOR,
                     "Replication factor must be larger than 0, or -1 to use the default value.");
        return;
    }
    if (topic->partition_count < -1 || topic->partition_count == 0) {
        refuse_topic(&topic->error, &topic->error_text, KAFKA_INVALID_PARTITIONS,
                     "Number of partitions was set to an invalid non-positive value.");
        return;
    }
    topic->ret_partition_count =
        topic->partition_count == -1 ? md->settings.default_partitions : topic->partition_count;
    topic->ret_replication_factor =
        topic->replication_factor == -1 ? md->settings.default_replication_factor : topic->replication_factor;
    text = factor_fault(md, topic->ret_replication_factor, arena);
    if (text != NULL)
        refuse_topic(&topic->error, &topic->error_text, KAFKA_INVALID_REPLICATION_FACTOR, text);
}

/* Sorts the topic's settings by name and validates them. If a name occurs several times, the last value
 * wins. Null values are dropped. */
static void check_configs(struct metadata *md, struct metadata_new_topic *topic, struct arena *arena)
{
    struct metadata_config *sorted;
    struct str *names; /* reversed, so that the last occurrence of a name comes first */
    const struct repeated *repeated;
    uint32_t all = (uint32_t)topic->config_count;
    unsigned count = 0;
    const char *text = NULL;
    enum kafka_error code;

    if (topic->config_count <= 0)
        return;
    sorted = arena_array(arena, all, sizeof *sorted);
    names = arena_array(arena, all, sizeof *names);
    for (uint32_t i = 0; i < all && names != NULL; i++)
        names[all - 1 - i] = topic->configs[i].name;
    repeated = names == NULL ? NULL : repeated_find(arena, names, all);
    if (sorted == NULL || repeated == NULL) {
        refuse_topic(&topic->error, &topic->error_text, KAFKA_POLICY_VIOLATION, lack_of_memory);
        return;
    }
    for (uint32_t i = 0; i < all; i++) {
        if (repeated[i].first == i && !str_is_null(topic->configs[all - 1 - i].value))
            sorted[count++] = topic->configs[all - 1 - i];
    }
    qsort(sorted, count, sizeof *sorted, str_compare_elements);
    topic->configs = sorted;
    topic->config_count = (int32_t)count;
    if (md->settings.rules.check == NULL)
        return;
    code = md->settings.rules.check(md->settings.rules.arg, METADATA_RESOURCE_TOPIC, topic->name, sorted,
                                    count, arena, &text);
    if (code != KAFKA_NONE)
        refuse_topic(&topic->error, &topic->error_text, code, text);
}

static void check_new_topic(struct metadata *md, const struct hashmap *taken,
                            struct metadata_new_topic *topic, struct arena *arena)
{
    const char *text = metadata_topic_name_fault(topic->name, arena);

    if (text != NULL) {
        refuse_topic(&topic->error, &topic->error_text, KAFKA_INVALID_TOPIC_EXCEPTION, text);
        return;
    }
    if (str_equal_text(topic->name, "__cluster_metadata")) { /* the metadata log's directory has this name */
        refuse_topic(&topic->error, &topic->error_text, KAFKA_INVALID_REQUEST,
                     "Creation of internal topic __cluster_metadata is prohibited.");
        return;
    }
    if (metadata_topic_find(md->image, topic->name) != NULL) {
        refuse_topic(&topic->error, &topic->error_text, KAFKA_TOPIC_ALREADY_EXISTS,
                     arena_printf(arena, "Topic '%.*s' already exists.", STR_FORMAT(topic->name)));
        return;
    }
    if (refuse_collision(taken, topic, arena))
        return;
    check_configs(md, topic, arena);
    if (topic->error != KAFKA_NONE)
        return;
    if (topic->assignment_count > 0)
        check_manual(md, topic, arena);
    else
        check_counts(md, topic, arena);
}

/* ---- records ---- */

/* An old copy of the data may add the same partition again, and must not take the earlier one's objects for
 * its own. A new topic has a new id instead. */
static int32_t first_leader_epoch(const struct local_write *write, const struct uuid *topic_id)
{
    const struct broker_options *options = write->md->settings.options;
    bool has_store = options != NULL && options->tier_url[0] != '\0';

    if (!has_store || metadata_topic_find_by_id(write->md->image, topic_id) == NULL)
        return 0;
    return metadata_clock_epoch(0, write->now_ms);
}

static void add_partition_record(struct local_write *write, const struct uuid *topic_id, int32_t index,
                                 const int32_t *replicas, int32_t replica_count, struct arena *arena)
{
    struct metadata *md = write->md;
    const struct metadata_image *image = local_write_image(write);
    struct partition_record record;
    int32_t *isr = arena_array(arena, (size_t)replica_count, sizeof *isr);
    struct uuid *directories = arena_array(arena, (size_t)replica_count, sizeof *directories);

    if (isr == NULL || directories == NULL) {
        write->status = PST_FULL;
        return;
    }
    write->new_partitions++;
    message_init(&partition_record_schema, &record);
    record.partition_id = index;
    record.topic_id = *topic_id;
    record.replicas = (int32_t *)(uintptr_t)replicas;
    record.replicas_count = replica_count;
    record.isr = isr;
    record.isr_count = 0;
    for (int32_t i = 0; i < replica_count; i++) {
        if (metadata_broker_is_active(image, replicas[i]))
            isr[record.isr_count++] = replicas[i];
        /* With several directories the broker chooses later. The zero id means unassigned. */
        if (replicas[i] == md->settings.node_id && md->directory_count == 1)
            directories[i] = md->directories[0];
    }
    record.directories = directories;
    record.directories_count = records_have_directories(image) ? replica_count : 0;
    record.leader = record.isr_count > 0 ? isr[0] : METADATA_NO_LEADER;
    record.leader_epoch = first_leader_epoch(write, topic_id);
    record.partition_epoch = 0;
    local_write_add(write, RECORD_PARTITION, partition_record_version(image, false), &partition_record_schema,
                    &record);
}

/* Chooses the replicas of a partition without a manual assignment: this node first, then other unfenced
 * brokers. */
static int32_t *place_replicas(const struct metadata *md, int32_t factor, struct arena *arena)
{
    int32_t *replicas = arena_array(arena, (size_t)factor, sizeof *replicas);
    int32_t count = 0;

    if (replicas == NULL)
        return NULL;
    replicas[count++] = md->settings.node_id;
    for (unsigned i = 0; i < metadata_broker_count(md->image) && count < factor; i++) {
        const struct metadata_broker *broker = metadata_broker_at(md->image, i);

        if (broker->id != md->settings.node_id && !broker->fenced)
            replicas[count++] = broker->id;
    }
    return count == factor ? replicas : NULL;
}

static void add_created_configs(struct local_write *write, enum metadata_resource type, struct str name,
                                const struct metadata_config *configs, int64_t count)
{
    struct config_record record;

    message_init(&config_record_schema, &record);
    record.resource_type = (int8_t)type;
    record.resource_name = name;
    for (int64_t i = 0; i < count; i++) {
        record.name = configs[i].name;
        record.value = configs[i].value;
        local_write_add(write, RECORD_CONFIG, 0, &config_record_schema, &record);
    }
}

static void add_topic_records(struct local_write *write, struct metadata_new_topic *topic,
                              struct arena *arena)
{
    struct topic_record record;
    int32_t *placed =
        topic->assignment_count > 0 ? NULL : place_replicas(write->md, topic->ret_replication_factor, arena);

    topic->id = topic->extra_count > 0 ? topic->chosen_id : uuid_random();
    message_init(&topic_record_schema, &record);
    record.name = topic->name;
    record.topic_id = topic->id;
    local_write_add(write, RECORD_TOPIC, 0, &topic_record_schema, &record);
    add_created_configs(write, METADATA_RESOURCE_TOPIC, topic->name, topic->configs, topic->config_count);
    add_created_configs(write, METADATA_RESOURCE_BROKER, STR_LITERAL(""), topic->extras, topic->extra_count);
    if (topic->assignment_count == 0 && placed == NULL) {
        write->status = PST_FULL;
        return;
    }
    for (int32_t i = 0; i < topic->ret_partition_count; i++) {
        const int32_t *replicas = placed != NULL ? placed : topic->assignments[i].replicas;

        add_partition_record(write, &topic->id, i, replicas, topic->ret_replication_factor, arena);
    }
}

static const char too_many_partitions[] = "Excessively large number of partitions per request.";

void local_create_topics(struct metadata *md, struct metadata_new_topic *topics, unsigned count,
                         bool validate_only, struct arena *arena, struct metadata_op *op)
{
    struct hashmap *taken = list_taken_names(md->image, topics, count, arena);
    int64_t partitions = 0;
    struct local_write write;

    for (unsigned i = 0; i < count; i++) {
        if (topics[i].error == KAFKA_NONE && taken == NULL)
            refuse_topic(&topics[i].error, &topics[i].error_text, KAFKA_POLICY_VIOLATION, lack_of_memory);
        if (topics[i].error == KAFKA_NONE)
            check_new_topic(md, taken, &topics[i], arena);
        if (topics[i].error == KAFKA_NONE)
            partitions += topics[i].ret_partition_count;
    }
    for (unsigned i = 0; i < count && partitions > PARTITIONS_OF_REQUEST_MAX; i++) {
        if (topics[i].error == KAFKA_NONE)
            refuse_topic(&topics[i].error, &topics[i].error_text, KAFKA_POLICY_VIOLATION,
                         too_many_partitions);
    }
    local_write_begin(md, &write);
    for (unsigned i = 0; i < count && !validate_only; i++) {
        struct str *entry;

        /* The name may also collide with an earlier topic of this request. */
        if (topics[i].error != KAFKA_NONE || refuse_collision(taken, &topics[i], arena))
            continue;
        if (md->settings.prepare_topic != NULL)
            md->settings.prepare_topic(md->settings.logs_arg, topics[i].name);
        add_topic_records(&write, &topics[i], arena);
        entry = find_taken_name(taken, topics[i].name);
        if (entry != NULL)
            *entry = topics[i].name;
    }
    hashmap_free(taken);
    local_write_end(&write, validate_only, op);
    for (unsigned i = 0; i < count && op->error != KAFKA_NONE; i++) {
        if (topics[i].error == KAFKA_NONE)
            refuse_topic(&topics[i].error, &topics[i].error_text, op->error, op->error_text);
    }
    metadata_complete(md, op);
}

void metadata_delete_topics(struct metadata *md, struct metadata_deleted_topic *topics, unsigned count,
                            struct arena *arena, struct metadata_op *op)
{
    struct remove_topic_record record;
    struct local_write write;

    message_init(&remove_topic_record_schema, &record);
    local_write_begin(md, &write);
    for (unsigned i = 0; i < count; i++) {
        struct metadata_deleted_topic *item = &topics[i];
        bool by_name = !str_is_null(item->name);
        const struct metadata_topic *topic;

        if (item->error != KAFKA_NONE)
            continue;
        topic = by_name ? metadata_topic_find(local_write_image(&write), item->name)
                        : metadata_topic_find_by_id(local_write_image(&write), &item->id);
        if (topic == NULL) {
            refuse_topic(&item->error, &item->error_text,
                         by_name ? KAFKA_UNKNOWN_TOPIC_OR_PARTITION : KAFKA_UNKNOWN_TOPIC_ID,
                         by_name ? "This server does not host this topic-partition."
                                 : "This server does not host this topic ID.");
            continue;
        }
        if (topic->internal) {
            refuse_topic(&item->error, &item->error_text, KAFKA_INVALID_TOPIC_EXCEPTION,
                         arena_printf(arena, "Topic %s is internal and may not be deleted.", topic->name));
            continue;
        }
        item->id = topic->id;
        item->name = str_of_bytes(arena_str_dup(arena, metadata_topic_name(topic)), topic->name_length);
        record.topic_id = topic->id;
        local_write_add(&write, RECORD_REMOVE_TOPIC, 0, &remove_topic_record_schema, &record);
    }
    if (md->settings.begin_deletion != NULL)
        md->settings.begin_deletion(md->settings.logs_arg, topics, count);
    local_write_end(&write, false, op);
    if (md->settings.end_deletion != NULL)
        md->settings.end_deletion(md->settings.logs_arg);
    for (unsigned i = 0; i < count && op->error != KAFKA_NONE; i++) {
        if (topics[i].error == KAFKA_NONE)
            refuse_topic(&topics[i].error, &topics[i].error_text, op->error, op->error_text);
    }
    metadata_complete(md, op);
}

static void check_more(struct metadata *md, struct metadata_more_partitions *item,
                       const struct metadata_topic *topic, struct arena *arena)
{
    int32_t more = topic->partition_count;
    int32_t factor = topic->partitions[0]->replica_count;
    const char *text = NULL;

    if (item->partition_count == topic->partition_count) {
        refuse_topic(&item->error, &item->error_text, KAFKA_INVALID_PARTITIONS,
                     arena_printf(arena, "Topic already has %d partition(s).", topic->partition_count));
        return;
    }
    if (item->partition_count < topic->partition_count) {
        refuse_topic(&item->error, &item->error_text, KAFKA_INVALID_PARTITIONS,
                     arena_printf(arena,
                                  "The topic %s currently has %d partition(s); %d would not be an increase.",
                                  topic->name, topic->partition_count, item->partition_count));
        return;
    }
    more = item->partition_count - topic->partition_count;
    if (more > PARTITIONS_OF_REQUEST_MAX) {
        refuse_topic(&item->error, &item->error_text, KAFKA_POLICY_VIOLATION, too_many_partitions);
        return;
    }
    if (item->assignment_count >= 0 && item->assignment_count != more) {
        refuse_topic(
            &item->error, &item->error_text, KAFKA_INVALID_REPLICA_ASSIGNMENT,
            arena_printf(
                arena,
                "Attempted to add %d additional partition(s), but only %d assignment(s) were specified.",
                more, item->assignment_count));
        return;
    }
    for (int32_t i = 0; i < item->assignment_count && text == NULL; i++) {
        text = local_assignment_fault(md->image, &item->assignments[i], &factor, arena);
        if (text == NULL)
            text = no_live_replica(md->image, &item->assignments[i], topic->partition_count + i, arena);
    }
    if (text != NULL) {
        refuse_topic(&item->error, &item->error_text, KAFKA_INVALID_REPLICA_ASSIGNMENT, text);
        return;
    }
    text = item->assignment_count < 0 ? factor_fault(md, factor, arena) : NULL;
    if (text != NULL)
        refuse_topic(&item->error, &item->error_text, KAFKA_INVALID_REPLICATION_FACTOR, text);
}

static void add_more(struct local_write *write, const struct metadata_more_partitions *item,
                     const struct metadata_topic *topic, struct arena *arena)
{
    int32_t factor = topic->partitions[0]->replica_count;
    int32_t *placed = item->assignment_count >= 0 ? NULL : place_replicas(write->md, factor, arena);
    struct uuid id = topic->id;
    int32_t first = topic->partition_count;

    if (item->assignment_count < 0 && placed == NULL) {
        write->status = PST_FULL;
        return;
    }
    for (int32_t i = first; i < item->partition_count; i++)
        add_partition_record(write, &id, i, placed != NULL ? placed : item->assignments[i - first].replicas,
                             factor, arena);
}

void metadata_create_partitions(struct metadata *md, struct metadata_more_partitions *topics, unsigned count,
                                bool validate_only, struct arena *arena, struct metadata_op *op)
{
    struct local_write write;

    local_write_begin(md, &write);
    for (unsigned i = 0; i < count; i++) {
        struct metadata_more_partitions *item = &topics[i];
        const struct metadata_topic *topic = metadata_topic_find(md->image, item->name);

        if (item->error != KAFKA_NONE)
            continue;
        if (topic == NULL)
            refuse_topic(&item->error, &item->error_text, KAFKA_UNKNOWN_TOPIC_OR_PARTITION, NULL);
        else
            check_more(md, item, topic, arena);
        if (item->error == KAFKA_NONE && !validate_only)
            add_more(&write, item, topic, arena);
    }
    local_write_end(&write, validate_only, op);
    for (unsigned i = 0; i < count && op->error != KAFKA_NONE; i++) {
        if (topics[i].error == KAFKA_NONE)
            refuse_topic(&topics[i].error, &topics[i].error_text, op->error, op->error_text);
    }
    metadata_complete(md, op);
}
