#include "broker/core/partition/partition_table.h"

#include "common/array.h"
#include "common/bug.h"
#include "common/hashmap.h"

#include <stdlib.h>

/* A topic's partitions by index. An entry is NULL if the partition has no replica on this broker. */
struct topic {
    struct uuid id;
    char *name;
    size_t name_length;
    struct partition **partitions;
    int32_t count; /* the highest local index plus one */
    size_t capacity;
};

struct registry {
    pthread_rwlock_t lock;
    struct hashmap *by_name;
    struct hashmap *by_id;
};

static struct str topic_id_key(const struct uuid *id)
{
    return str_of_bytes(id->bytes, sizeof id->bytes);
}

enum pst_status registry_new(struct registry **ret)
{
    struct registry *registry = calloc(1, sizeof *registry);

    if (registry == NULL)
        return PST_NOMEM;
    pthread_rwlock_init(&registry->lock, NULL);
    registry->by_name = hashmap_new();
    registry->by_id = hashmap_new();
    if (registry->by_name == NULL || registry->by_id == NULL) {
        registry_free(registry);
        return PST_NOMEM;
    }
    *ret = registry;
    return PST_OK;
}

static void release_partition(struct partition *partition)
{
    if (partition != NULL)
        partition_dismiss(partition);
    partition_unref(partition);
}

static void registry_topic_free(struct topic *topic)
{
    for (int32_t i = 0; i < topic->count; i++)
        release_partition(topic->partitions[i]);
    free(topic->partitions);
    free(topic->name);
    free(topic);
}

void registry_free(struct registry *registry)
{
    size_t cursor = 0;
    void *value;

    if (registry == NULL)
        return;
    while (registry->by_name != NULL && hashmap_next(registry->by_name, &cursor, NULL, &value))
        registry_topic_free(value);
    hashmap_free(registry->by_name);
    hashmap_free(registry->by_id);
    pthread_rwlock_destroy(&registry->lock);
    free(registry);
}

static enum pst_status take_partition(const struct topic *topic, int32_t index, struct partition **ret)
{
    if (index < 0 || index >= topic->count || topic->partitions[index] == NULL)
        return PST_INVALID;
    *ret = partition_ref(topic->partitions[index]);
    return PST_OK;
}

enum pst_status registry_find(struct registry *registry, struct str name, int32_t index,
                              struct partition **ret)
{
    enum pst_status status = PST_NOT_FOUND;
    const struct topic *topic;

    pthread_rwlock_rdlock(&registry->lock);
    topic = hashmap_get(registry->by_name, name);
    if (topic != NULL && take_partition(topic, index, ret) == PST_OK)
        status = PST_OK;
    pthread_rwlock_unlock(&registry->lock);
    return status;
}

enum pst_status registry_find_by_id(struct registry *registry, const struct uuid *topic_id, int32_t index,
                                    struct partition **ret)
{
    enum pst_status status = PST_NOT_FOUND;
    const struct topic *topic;

    pthread_rwlock_rdlock(&registry->lock);
    topic = hashmap_get(registry->by_id, topic_id_key(topic_id));
    if (topic != NULL)
        status = take_partition(topic, index, ret);
    pthread_rwlock_unlock(&registry->lock);
    return status;
}

static struct topic *topic_new(const struct partition *partition)
{
    struct topic *topic = calloc(1, sizeof *topic);

    if (topic == NULL)
        return NULL;
    BUG_ON(partition->topic_length > 255);
    topic->id = partition->topic_id;
    topic->name_length = partition->topic_length;
    topic->name = str_dup(partition_topic(partition));
    if (topic->name == NULL) {
        free(topic);
        return NULL;
    }
    return topic;
}

static enum pst_status registry_put_topic(struct registry *registry, struct topic *topic)
{
    struct str name = str_of_bytes(topic->name, topic->name_length);

    if (hashmap_put(registry->by_name, name, topic) != PST_OK)
        return PST_NOMEM;
    if (hashmap_put(registry->by_id, topic_id_key(&topic->id), topic) != PST_OK) {
        hashmap_remove(registry->by_name, name);
        return PST_NOMEM;
    }
    return PST_OK;
}

static enum pst_status topic_add_partition(struct topic *topic, struct partition *partition)
{
    if (!ARRAY_RESERVE(topic->partitions, topic->capacity, (size_t)partition->index + 1))
        return PST_NOMEM;
    while (topic->count <= partition->index)
        topic->partitions[topic->count++] = NULL;
    release_partition(topic->partitions[partition->index]);
    topic->partitions[partition->index] = partition;
    return PST_OK;
}

enum pst_status registry_add(struct registry *registry, struct partition *partition)
{
    enum pst_status status = PST_OK;
    struct topic *topic;

    pthread_rwlock_wrlock(&registry->lock);
    topic = hashmap_get(registry->by_name, partition_topic(partition));
    if (topic == NULL) {
        topic = topic_new(partition);
        status = topic == NULL ? PST_NOMEM : registry_put_topic(registry, topic);
        if (status != PST_OK && topic != NULL)
            registry_topic_free(topic);
    }
    if (status == PST_OK)
        status = topic_add_partition(topic, partition);
    pthread_rwlock_unlock(&registry->lock);
    return status;
}

/* The caller holds the write lock. */
static struct topic *take_topic(struct registry *registry, const struct uuid *topic_id)
{
    struct topic *topic = hashmap_remove(registry->by_id, topic_id_key(topic_id));

    if (topic != NULL)
        hashmap_remove(registry->by_name, str_of_bytes(topic->name, topic->name_length));
    return topic;
}

void registry_remove(struct registry *registry, const struct uuid *topic_id,
                     void (*fn)(struct partition *partition, void *arg), void *arg)
{
    struct topic *topic;

    pthread_rwlock_wrlock(&registry->lock);
    topic = take_topic(registry, topic_id);
    pthread_rwlock_unlock(&registry->lock);
    if (topic == NULL)
        return;
    for (int32_t i = 0; i < topic->count; i++) {
        if (topic->partitions[i] != NULL)
            fn(topic->partitions[i], arg);
    }
    topic->count = 0;
    registry_topic_free(topic);
}

struct partition *registry_take(struct registry *registry, const struct uuid *topic_id, int32_t index)
{
    struct partition *partition = NULL;
    struct topic *topic;

    pthread_rwlock_wrlock(&registry->lock);
    topic = hashmap_get(registry->by_id, topic_id_key(topic_id));
    if (topic != NULL && index >= 0 && index < topic->count) {
        partition = topic->partitions[index];
        topic->partitions[index] = NULL;
        while (topic->count > 0 && topic->partitions[topic->count - 1] == NULL)
            topic->count--;
        if (topic->count == 0)
            registry_topic_free(take_topic(registry, topic_id));
    }
    pthread_rwlock_unlock(&registry->lock);
    return partition;
}

void registry_each(struct registry *registry, void (*fn)(struct partition *partition, void *arg), void *arg)
{
    size_t cursor = 0;
    void *value;

    pthread_rwlock_rdlock(&registry->lock);
    while (hashmap_next(registry->by_name, &cursor, NULL, &value)) {
        const struct topic *topic = value;

        for (int32_t i = 0; i < topic->count; i++) {
            if (topic->partitions[i] != NULL)
                fn(topic->partitions[i], arg);
        }
    }
    pthread_rwlock_unlock(&registry->lock);
}

static void tick_partition(struct partition *partition, void *arg)
{
    (void)arg;
    partition_tick(partition);
}

void registry_tick(struct registry *registry)
{
    registry_each(registry, tick_partition, NULL);
}
