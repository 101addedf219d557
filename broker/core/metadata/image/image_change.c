#include "broker/core/metadata/image/image_change.h"

#include <stdio.h>
#include <stdlib.h>

#define CHANGE_ARENA_BYTES (16u << 20) /* fits the largest record of a batch, decoded */

enum pst_status image_change_begin(const struct metadata_image *base, struct image_change *ret)
{
    static _Atomic uint64_t numbers;

    *ret = (struct image_change){
        .base = base,
        .next = image_derive(base),
        .number = atomic_fetch_add_explicit(&numbers, 1, memory_order_relaxed) + 1,
        .topics = hashmap_new(),
        .configs = hashmap_new(),
        .opaque = hashmap_new(),
        .arena = arena_new(CHANGE_ARENA_BYTES),
    };
    metadata_hold(base);
    if (ret->next == NULL || ret->topics == NULL || ret->configs == NULL || ret->opaque == NULL ||
        ret->arena == NULL) {
        image_change_end(ret);
        return PST_NOMEM;
    }
    return PST_OK;
}

void image_change_end(struct image_change *change)
{
    metadata_release(change->next);
    metadata_release(change->base);
    hashmap_free(change->topics);
    hashmap_free(change->configs);
    hashmap_free(change->opaque);
    arena_free(change->arena);
    free(change->topic_changes);
    free(change->config_changes);
    free(change->record_changes);
    free(change->broker_changes);
    *change = (struct image_change){0};
}

static bool touch_base_topic(void *arg, void *topic)
{
    struct image_change *change = arg;

    return hashmap_put(change->topics, topic_entry_id(topic), change) == PST_OK;
}

static bool touch_base_configs(void *arg, void *configs)
{
    struct image_change *change = arg;

    return hashmap_put(change->configs, configs_entry_key(configs), change) == PST_OK;
}

static bool touch_base_opaque(void *arg, void *opaque)
{
    struct image_change *change = arg;

    return hashmap_put(change->opaque, ((const struct opaque_record *)opaque)->key, change) == PST_OK;
}

enum pst_status image_change_clear(struct image_change *change)
{
    struct metadata_image *empty = image_new();

    if (empty == NULL || !persistent_map_each(&change->base->topics_by_id, touch_base_topic, change) ||
        !persistent_map_each(&change->base->configs, touch_base_configs, change) ||
        !persistent_map_each(&change->base->opaque, touch_base_opaque, change)) {
        metadata_release(empty);
        return PST_NOMEM;
    }
    metadata_release(change->next);
    change->next = empty;
    change->brokers_changed = true;
    change->cleared = true;
    return PST_OK;
}

static enum pst_status topic_is_whole(struct image_change *change, const struct metadata_topic *topic)
{
    for (int32_t i = 0; i < topic->partition_count; i++) {
        if (topic->partitions[i] == NULL) {
            snprintf(change->text, sizeof change->text, "topic %s has no record for partition %d",
                     topic->name, i);
            return PST_CORRUPT;
        }
    }
    return PST_OK;
}

/* Lists deleted topics first, because a topic created later may have the same name. */
static enum pst_status list_topic_changes(struct image_change *change)
{
    size_t cursor = 0;
    struct str key;
    void *unused;
    unsigned deleted = 0;

    change->topic_changes = calloc(hashmap_count(change->topics) + 1, sizeof *change->topic_changes);
    if (change->topic_changes == NULL)
        return PST_NOMEM;
    while (hashmap_next(change->topics, &cursor, &key, &unused)) {
        struct metadata_topic_change one = {.before = persistent_map_find(&change->base->topics_by_id, key),
                                            .after = persistent_map_find(&change->next->topics_by_id, key)};

        if (one.before == one.after)
            continue;
        if (one.after != NULL && topic_is_whole(change, one.after) != PST_OK)
            return PST_CORRUPT;
        if (change->cleared && one.before != NULL && one.after != NULL &&
            topic_entry_equal(one.before, one.after))
            continue;
        if (one.after == NULL) {
            change->topic_changes[change->delta.topic_count++] = change->topic_changes[deleted];
            change->topic_changes[deleted++] = one;
        } else {
            change->topic_changes[change->delta.topic_count++] = one;
        }
    }
    change->delta.topics = change->topic_changes;
    return PST_OK;
}

/* The delta omits the settings of a topic that this change creates or deletes, because subscribers are
 * notified of the topic itself. */
static bool topic_is_new_or_gone(const struct image_change *change, struct str name)
{
    const struct metadata_topic *before = metadata_topic_find(change->base, name);
    const struct metadata_topic *after = metadata_topic_find(change->next, name);

    return before == NULL || after == NULL || !uuid_equal(&before->id, &after->id);
}

static enum pst_status list_config_changes(struct image_change *change)
{
    size_t cursor = 0;
    struct str key;
    void *unused;

    change->config_changes = calloc(hashmap_count(change->configs) + 1, sizeof *change->config_changes);
    if (change->config_changes == NULL)
        return PST_NOMEM;
    while (hashmap_next(change->configs, &cursor, &key, &unused)) {
        const struct metadata_configs *configs = persistent_map_find(&change->next->configs, key);
        struct metadata_config_resource one;

        if (configs == NULL)
            configs = persistent_map_find(&change->base->configs, key);
        if (configs == NULL)
            continue;
        one = (struct metadata_config_resource){configs->type, configs->name};
        if (one.type == METADATA_RESOURCE_TOPIC && topic_is_new_or_gone(change, one.name))
            continue;
        change->config_changes[change->delta.config_count++] = one;
    }
    change->delta.before = change->base;
    change->delta.configs = change->config_changes;
    return PST_OK;
}

static struct str opaque_value(const struct metadata_image *image, struct str key)
{
    const struct opaque_record *opaque = persistent_map_find(&image->opaque, key);

    return opaque == NULL ? str_null() : opaque->record;
}

static enum pst_status list_record_changes(struct image_change *change)
{
    size_t cursor = 0;
    struct str key;
    void *unused;

    change->record_changes = calloc(hashmap_count(change->opaque) + 1, sizeof *change->record_changes);
    if (change->record_changes == NULL)
        return PST_NOMEM;
    while (hashmap_next(change->opaque, &cursor, &key, &unused)) {
        struct metadata_record_change one = {
            .key = key, .before = opaque_value(change->base, key), .after = opaque_value(change->next, key)};

        if (!str_equal(one.before, one.after))
            change->record_changes[change->delta.record_count++] = one;
    }
    change->delta.records = change->record_changes;
    return PST_OK;
}

/* Merges the broker lists of both images, which are sorted by id. */
static enum pst_status list_broker_changes(struct image_change *change)
{
    const struct metadata_image *base = change->base;
    const struct metadata_image *next = change->next;
    unsigned i = 0;
    unsigned k = 0;

    change->broker_changes =
        calloc(base->broker_count + next->broker_count + 1, sizeof *change->broker_changes);
    if (change->broker_changes == NULL)
        return PST_NOMEM;
    while (i < base->broker_count || k < next->broker_count) {
        struct metadata_broker_change one = {.before = i < base->broker_count ? base->brokers[i] : NULL,
                                             .after = k < next->broker_count ? next->brokers[k] : NULL};

        if (one.before != NULL && one.after != NULL && one.before->id != one.after->id) {
            if (one.before->id < one.after->id)
                one.after = NULL;
            else
                one.before = NULL;
        }
        if (one.before != NULL)
            i++;
        if (one.after != NULL)
            k++;
        if (one.before == NULL || one.after == NULL || !str_equal(one.before->record, one.after->record))
            change->broker_changes[change->delta.broker_count++] = one;
    }
    change->delta.brokers = change->broker_changes;
    return PST_OK;
}

enum pst_status image_change_finish(struct image_change *change)
{
    enum pst_status status = list_topic_changes(change);

    if (status == PST_OK)
        status = list_config_changes(change);
    if (status == PST_OK)
        status = list_record_changes(change);
    if (status == PST_OK && change->brokers_changed)
        status = list_broker_changes(change);
    change->delta.brokers_changed = change->brokers_changed;
    return status;
}

static enum pst_status touch_topic(struct image_change *change, const struct uuid *id)
{
    return hashmap_put(change->topics, str_of_bytes(id->bytes, sizeof id->bytes), change);
}

/* Gets the topic entry that this change may modify. On first use, copies the entry into both tables. *ret
 * is borrowed. */
static enum pst_status own_topic(struct image_change *change, const struct uuid *id,
                                 struct metadata_topic **ret)
{
    struct metadata_image *next = change->next;
    struct metadata_topic *topic =
        persistent_map_find(&next->topics_by_id, str_of_bytes(id->bytes, sizeof id->bytes));
    enum pst_status status;

    if (topic == NULL) {
        char text[UUID_TEXT_LENGTH + 1];

        uuid_format(id, text);
        snprintf(change->text, sizeof change->text, "no topic has the id %s", text);
        return PST_CORRUPT;
    }
    if (topic->change == change->number) {
        *ret = topic;
        return PST_OK;
    }
    topic = topic_entry_copy(topic, change->number);
    if (topic == NULL)
        return PST_NOMEM;
    status = touch_topic(change, id);
    if (status == PST_OK)
        status = persistent_map_put(&next->topics_by_id, topic);
    if (status == PST_OK)
        status = persistent_map_put(&next->topics_by_name, topic);
    *ret = topic;
    topic_entry_unref(topic);
    return status;
}

enum pst_status change_add_topic(struct image_change *change, struct str name, const struct uuid *id)
{
    struct metadata_topic *topic;
    enum pst_status status;

    if (metadata_topic_find(change->next, name) != NULL ||
        metadata_topic_find_by_id(change->next, id) != NULL) {
        snprintf(change->text, sizeof change->text, "topic %.*s already exists", STR_FORMAT(name));
        return PST_CORRUPT;
    }
    topic = topic_entry_new(name, id, change->number, 0);
    if (topic == NULL)
        return PST_NOMEM;
    status = touch_topic(change, id);
    if (status == PST_OK)
        status = persistent_map_put(&change->next->topics_by_id, topic);
    if (status == PST_OK)
        status = persistent_map_put(&change->next->topics_by_name, topic);
    topic_entry_unref(topic);
    return status;
}

static enum pst_status touch_configs(struct image_change *change, struct str key)
{
    return hashmap_put(change->configs, key, change);
}

enum pst_status change_remove_topic(struct image_change *change, const struct uuid *id)
{
    struct metadata_image *next = change->next;
    struct metadata_topic *topic;
    struct metadata_configs *configs;
    enum pst_status status = own_topic(change, id, &topic);

    if (status != PST_OK)
        return status;
    topic_entry_ref(topic);
    configs = (struct metadata_configs *)(uintptr_t)metadata_configs_find(next, METADATA_RESOURCE_TOPIC,
                                                                          metadata_topic_name(topic));
    if (configs != NULL) {
        status = touch_configs(change, configs_entry_key(configs));
        if (status == PST_OK)
            status = persistent_map_remove(&next->configs, configs_entry_key(configs));
    }
    if (status == PST_OK)
        status = persistent_map_remove(&next->topics_by_id, topic_entry_id(topic));
    if (status == PST_OK)
        status = persistent_map_remove(&next->topics_by_name, metadata_topic_name(topic));
    if (status == PST_OK) {
        for (int32_t i = 0; i < topic->partition_count; i++)
            if (topic->partitions[i] != NULL)
                next->partition_total--;
    }
    topic_entry_unref(topic);
    return status;
}

static enum pst_status topic_make_room(struct metadata_topic *topic, int32_t count)
{
    struct metadata_partition **more;
    int32_t capacity = topic->partition_capacity < 4 ? 4 : topic->partition_capacity;

    if (count <= topic->partition_capacity)
        return PST_OK;
    while (capacity < count)
        capacity *= 2;
    more = realloc(topic->partitions, (size_t)capacity * sizeof(struct metadata_partition *));
    if (more == NULL)
        return PST_NOMEM;
    memset(more + topic->partition_capacity, 0,
           (size_t)(capacity - topic->partition_capacity) * sizeof(struct metadata_partition *));
    topic->partitions = more;
    topic->partition_capacity = capacity;
    return PST_OK;
}

enum pst_status change_put_partition(struct image_change *change, const struct uuid *topic_id,
                                     struct metadata_partition *partition)
{
    struct metadata_topic *topic;
    enum pst_status status = own_topic(change, topic_id, &topic);

    if (status != PST_OK)
        goto fail;
    if (partition->index < 0 || partition->index >= PARTITIONS_OF_TOPIC_MAX) {
        snprintf(change->text, sizeof change->text, "topic %s: partition %d is out of range", topic->name,
                 partition->index);
        status = PST_CORRUPT;
        goto fail;
    }
    status = topic_make_room(topic, partition->index + 1);
    if (status != PST_OK)
        goto fail;
    if (partition->index >= topic->partition_count)
        topic->partition_count = partition->index + 1;
    if (topic->partitions[partition->index] == NULL)
        change->next->partition_total++;
    partition_entry_unref(topic->partitions[partition->index]);
    topic->partitions[partition->index] = partition;
    return PST_OK;

fail:
    partition_entry_unref(partition);
    return status;
}

/* Gets the resource's config entry that this change may modify, and creates or copies it on first use.
 * *ret is borrowed. */
static enum pst_status own_configs(struct image_change *change, enum metadata_resource type, struct str name,
                                   struct metadata_configs **ret)
{
    struct metadata_configs *configs =
        (struct metadata_configs *)(uintptr_t)metadata_configs_find(change->next, type, name);
    enum pst_status status;

    if (configs != NULL && configs->change == change->number) {
        *ret = configs;
        return PST_OK;
    }
    configs = configs == NULL ? configs_entry_new(type, name, change->number)
                              : configs_entry_copy(configs, change->number);
    if (configs == NULL)
        return PST_NOMEM;
    status = touch_configs(change, configs_entry_key(configs));
    if (status == PST_OK)
        status = persistent_map_put(&change->next->configs, configs);
    *ret = configs;
    configs_entry_unref(configs);
    return status;
}

enum pst_status change_set_config(struct image_change *change, enum metadata_resource type, struct str name,
                                  struct str config, struct str value)
{
    struct metadata_configs *configs;
    enum pst_status status;

    if (str_is_null(value) && metadata_configs_find(change->next, type, name) == NULL)
        return PST_OK;
    status = own_configs(change, type, name, &configs);
    if (status != PST_OK)
        return status;
    if (!str_is_null(value))
        return configs_entry_put(configs, config, value);
    status = configs_entry_remove(configs, config);
    return status != PST_OK || configs->count > 0
               ? status
               : persistent_map_remove(&change->next->configs, configs_entry_key(configs));
}

enum pst_status change_put_broker(struct image_change *change, struct metadata_broker *broker)
{
    struct metadata_image *next = change->next;
    unsigned at = image_broker_index(next, broker->id);

    broker->changed_offset = change->record_offset;
    change->brokers_changed = true;
    if (at < next->broker_count && next->brokers[at]->id == broker->id) {
        broker_entry_unref(next->brokers[at]);
        next->brokers[at] = broker;
        return PST_OK;
    }
    if (next->broker_count == next->broker_capacity) {
        unsigned capacity = next->broker_capacity == 0 ? 4 : next->broker_capacity * 2;
        struct metadata_broker **more =
            capacity > BROKERS_MAX ? NULL
                                   : realloc(next->brokers, capacity * sizeof(struct metadata_broker *));

        if (more == NULL) {
            broker_entry_unref(broker);
            return PST_NOMEM;
        }
        next->brokers = more;
        next->broker_capacity = capacity;
    }
    memmove(&next->brokers[at + 1], &next->brokers[at], (next->broker_count - at) * sizeof next->brokers[0]);
    next->brokers[at] = broker;
    next->broker_count++;
    return PST_OK;
}

void change_remove_broker(struct image_change *change, int32_t id)
{
    struct metadata_image *next = change->next;
    unsigned at = image_broker_index(next, id);

    if (at == next->broker_count || next->brokers[at]->id != id)
        return;
    broker_entry_unref(next->brokers[at]);
    next->broker_count--;
    memmove(&next->brokers[at], &next->brokers[at + 1], (next->broker_count - at) * sizeof next->brokers[0]);
    change->brokers_changed = true;
}

enum pst_status change_set_feature(struct image_change *change, struct str name, int16_t level)
{
    struct metadata_image *next = change->next;
    bool there;
    unsigned at = image_feature_index(next, name, &there);

    if (level == 0) {
        if (there) {
            next->feature_count--;
            memmove(&next->features[at], &next->features[at + 1],
                    (next->feature_count - at) * sizeof next->features[0]);
        }
        return PST_OK;
    }
    if (!there) {
        if (next->feature_count == FEATURES_MAX || name.length > FEATURE_NAME_LENGTH_MAX) {
            snprintf(change->text, sizeof change->text, "too many features, or a feature name is too long");
            return PST_FULL;
        }
        memmove(&next->features[at + 1], &next->features[at],
                (next->feature_count - at) * sizeof next->features[0]);
        next->feature_count++;
        memcpy(next->features[at].name, name.at, name.length);
        next->features[at].name[name.length] = '\0';
    }
    next->features[at].level = level;
    return PST_OK;
}

enum pst_status change_put_opaque(struct image_change *change, struct str key, struct str record, bool notify)
{
    struct opaque_record *opaque = opaque_entry_new(key, record);
    enum pst_status status;

    if (opaque == NULL)
        return PST_NOMEM;
    status = notify ? hashmap_put(change->opaque, key, change) : PST_OK;
    if (status == PST_OK)
        status = persistent_map_put(&change->next->opaque, opaque);
    opaque_entry_unref(opaque);
    return status;
}

enum pst_status change_remove_opaque(struct image_change *change, struct str key)
{
    enum pst_status status = hashmap_put(change->opaque, key, change);

    if (status == PST_OK)
        status = persistent_map_remove(&change->next->opaque, key);
    return status == PST_NOT_FOUND ? PST_OK : status;
}
