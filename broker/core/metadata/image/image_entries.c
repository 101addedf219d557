#include "broker/core/metadata/image/image_entries.h"

#include <stdio.h>
#include <stdlib.h>

bool entry_unref(_Atomic unsigned *references)
{
    return atomic_fetch_sub_explicit(references, 1, memory_order_acq_rel) == 1;
}

struct metadata_partition *partition_entry_new(const struct partition_counts *counts)
{
    size_t ids = (size_t)counts->replicas + (size_t)counts->isr + (size_t)counts->removing +
                 (size_t)counts->adding + (size_t)counts->eligible + (size_t)counts->last_eligible;
    size_t directories = counts->directories ? (size_t)counts->replicas : 0;
    struct metadata_partition *p =
        calloc(1, sizeof *p + ids * sizeof(int32_t) + directories * sizeof(struct uuid));
    int32_t *at;

    if (p == NULL)
        return NULL;
    atomic_init(&p->references, 1);
    at = (int32_t *)(void *)(p + 1);
    p->replicas = at;
    p->isr = p->replicas + counts->replicas;
    p->removing = p->isr + counts->isr;
    p->adding = p->removing + counts->removing;
    p->eligible = p->adding + counts->adding;
    p->last_eligible = p->eligible + counts->eligible;
    p->directories =
        counts->directories ? (struct uuid *)(void *)(p->last_eligible + counts->last_eligible) : NULL;
    p->replica_count = counts->replicas;
    p->isr_count = counts->isr;
    p->removing_count = counts->removing;
    p->adding_count = counts->adding;
    p->eligible_count = counts->eligible;
    p->last_eligible_count = counts->last_eligible;
    return p;
}

void partition_entry_unref(struct metadata_partition *partition)
{
    if (partition != NULL && entry_unref(&partition->references))
        free(partition);
}

static bool partition_entry_equal(const struct metadata_partition *a, const struct metadata_partition *b)
{
    const int32_t counts[][2] = {
        {a->index, b->index},
        {a->leader, b->leader},
        {a->leader_epoch, b->leader_epoch},
        {a->partition_epoch, b->partition_epoch},
        {a->recovery_state, b->recovery_state},
        {a->replica_count, b->replica_count},
        {a->isr_count, b->isr_count},
        {a->removing_count, b->removing_count},
        {a->adding_count, b->adding_count},
        {a->eligible_count, b->eligible_count},
        {a->last_eligible_count, b->last_eligible_count},
        {a->directories != NULL, b->directories != NULL},
    };

    for (size_t i = 0; i < sizeof counts / sizeof counts[0]; i++) {
        if (counts[i][0] != counts[i][1])
            return false;
    }
    /* the lists are contiguous in memory, and the directories come last */
    return memcmp(a->replicas, b->replicas,
                  (size_t)(a->last_eligible + a->last_eligible_count - a->replicas) * sizeof(int32_t)) == 0 &&
           (a->directories == NULL ||
            memcmp(a->directories, b->directories, (size_t)a->replica_count * sizeof(struct uuid)) == 0);
}

bool topic_entry_equal(const struct metadata_topic *a, const struct metadata_topic *b)
{
    if (!uuid_equal(&a->id, &b->id) || !str_equal(metadata_topic_name(a), metadata_topic_name(b)) ||
        a->partition_count != b->partition_count)
        return false;
    for (int32_t i = 0; i < a->partition_count; i++) {
        if (a->partitions[i] != b->partitions[i] &&
            (b->partitions[i] == NULL || !partition_entry_equal(a->partitions[i], b->partitions[i])))
            return false;
    }
    return true;
}

void topic_entry_ref(void *value)
{
    struct metadata_topic *topic = value;

    atomic_fetch_add_explicit(&topic->references, 1, memory_order_relaxed);
}

void topic_entry_unref(void *value)
{
    struct metadata_topic *topic = value;

    if (topic == NULL || !entry_unref(&topic->references))
        return;
    for (int32_t i = 0; i < topic->partition_count; i++)
        partition_entry_unref(topic->partitions[i]);
    free(topic->partitions);
    free(topic->name);
    free(topic);
}

bool metadata_name_is_internal(struct str name)
{
    return str_equal_text(name, "__consumer_offsets") || str_equal_text(name, "__transaction_state") ||
           str_equal_text(name, "__share_group_state");
}

struct metadata_topic *topic_entry_new(struct str name, const struct uuid *id, uint64_t change,
                                       int32_t capacity)
{
    struct metadata_topic *topic = calloc(1, sizeof *topic);

    if (topic == NULL)
        return NULL;
    atomic_init(&topic->references, 1);
    topic->change = change;
    topic->id = *id;
    topic->name = str_dup(name);
    topic->name_length = name.length;
    topic->internal = metadata_name_is_internal(name);
    topic->partition_capacity = capacity;
    topic->partitions = capacity == 0 ? NULL : calloc((size_t)capacity, sizeof(struct metadata_partition *));
    if (topic->name == NULL || (capacity > 0 && topic->partitions == NULL)) {
        topic_entry_unref(topic);
        return NULL;
    }
    return topic;
}

struct metadata_topic *topic_entry_copy(const struct metadata_topic *from, uint64_t change)
{
    struct metadata_topic *topic =
        topic_entry_new(metadata_topic_name(from), &from->id, change, from->partition_count);

    if (topic == NULL)
        return NULL;
    topic->partition_count = from->partition_count;
    for (int32_t i = 0; i < from->partition_count; i++) {
        topic->partitions[i] = from->partitions[i];
        if (topic->partitions[i] != NULL)
            atomic_fetch_add_explicit(&topic->partitions[i]->references, 1, memory_order_relaxed);
    }
    return topic;
}

static void configs_entry_ref(void *value)
{
    struct metadata_configs *configs = value;

    atomic_fetch_add_explicit(&configs->references, 1, memory_order_relaxed);
}

char *configs_resource_key(enum metadata_resource type, struct str name, size_t *ret_length)
{
    char *key = malloc(1 + name.length);

    if (key == NULL)
        return NULL;
    key[0] = (char)type;
    if (name.length > 0)
        memcpy(key + 1, name.at, name.length);
    *ret_length = 1 + name.length;
    return key;
}

struct metadata_configs *configs_entry_new(enum metadata_resource type, struct str name, uint64_t change)
{
    struct metadata_configs *configs = calloc(1, sizeof *configs);

    if (configs == NULL)
        return NULL;
    atomic_init(&configs->references, 1);
    configs->change = change;
    configs->type = type;
    configs->key = configs_resource_key(type, name, &configs->key_length);
    if (configs->key == NULL) {
        free(configs);
        return NULL;
    }
    configs->name = str_of_bytes(configs->key + configs->key_length - name.length, name.length);
    return configs;
}

struct metadata_broker *broker_entry_new(unsigned endpoint_count, unsigned directory_count, struct str record)
{
    struct metadata_broker *broker =
        calloc(1, sizeof *broker + endpoint_count * sizeof(struct metadata_endpoint) +
                      directory_count * sizeof(struct uuid) + record.length);

    if (broker == NULL)
        return NULL;
    atomic_init(&broker->references, 1);
    broker->endpoint_count = endpoint_count;
    broker->endpoints = (struct metadata_endpoint *)(void *)(broker + 1);
    broker->directory_count = directory_count;
    broker->directories = (struct uuid *)(void *)(broker->endpoints + endpoint_count);
    broker->record = str_of_bytes(broker->directories + directory_count, record.length);
    memcpy(broker->directories + directory_count, record.at, record.length);
    return broker;
}

void broker_entry_unref(struct metadata_broker *broker)
{
    if (broker != NULL && entry_unref(&broker->references))
        free(broker);
}

struct opaque_record *opaque_entry_new(struct str key, struct str record)
{
    struct opaque_record *opaque = malloc(sizeof *opaque + key.length + record.length);

    if (opaque == NULL)
        return NULL;
    atomic_init(&opaque->references, 1);
    memcpy(opaque + 1, key.at, key.length);
    memcpy((char *)(opaque + 1) + key.length, record.at, record.length);
    opaque->key = str_of_bytes(opaque + 1, key.length);
    opaque->record = str_of_bytes((char *)(opaque + 1) + key.length, record.length);
    return opaque;
}

static void opaque_entry_ref(void *value)
{
    struct opaque_record *opaque = value;

    atomic_fetch_add_explicit(&opaque->references, 1, memory_order_relaxed);
}

void opaque_entry_unref(void *value)
{
    struct opaque_record *opaque = value;

    if (entry_unref(&opaque->references))
        free(opaque);
}

static struct str topic_entry_name(const void *value)
{
    return metadata_topic_name(value);
}

struct str topic_entry_id(const void *value)
{
    const struct metadata_topic *topic = value;

    return str_of_bytes(topic->id.bytes, sizeof topic->id.bytes);
}

struct str configs_entry_key(const void *value)
{
    const struct metadata_configs *configs = value;

    return str_of_bytes(configs->key, configs->key_length);
}

static struct str opaque_entry_key(const void *value)
{
    return ((const struct opaque_record *)value)->key;
}

/* The key is the encoded ACL without its id, so that equal ACLs have equal keys. */
static struct str acl_entry_key(const void *value)
{
    struct str record = ((const struct opaque_record *)value)->record;
    size_t at = 0;

    for (int varints = 0; varints < 3; at++) /* skip frame version, type and version */
        if ((record.at[at] & 0x80) == 0)
            varints++;
    at += sizeof(struct uuid);
    return str_of_bytes(record.at + at, record.length - at);
}

const struct persistent_map_kind topics_by_name_kind = {
    .key_of = topic_entry_name, .ref = topic_entry_ref, .unref = topic_entry_unref};
const struct persistent_map_kind topics_by_id_kind = {
    .key_of = topic_entry_id, .ref = topic_entry_ref, .unref = topic_entry_unref};
const struct persistent_map_kind configs_kind = {
    .key_of = configs_entry_key, .ref = configs_entry_ref, .unref = configs_entry_unref};
const struct persistent_map_kind opaque_kind = {
    .key_of = opaque_entry_key, .ref = opaque_entry_ref, .unref = opaque_entry_unref};
const struct persistent_map_kind acls_kind = {
    .key_of = acl_entry_key, .ref = opaque_entry_ref, .unref = opaque_entry_unref};
