#include "broker/core/metadata/image/image_internal.h"

#include "common/buf.h"
#include "common/bug.h"

#include <stdlib.h>

struct metadata_image *image_new(void)
{
    struct metadata_image *image = calloc(1, sizeof *image);

    if (image == NULL)
        return NULL;
    atomic_init(&image->references, 1);
    image->offset = -1;
    persistent_map_init(&image->topics_by_name, &topics_by_name_kind);
    persistent_map_init(&image->topics_by_id, &topics_by_id_kind);
    persistent_map_init(&image->configs, &configs_kind);
    persistent_map_init(&image->opaque, &opaque_kind);
    persistent_map_init(&image->acls, &acls_kind);
    return image;
}

struct metadata_image *image_derive(const struct metadata_image *base)
{
    struct metadata_image *image = malloc(sizeof *image);
    struct metadata_broker **brokers = calloc(base->broker_count + 1, sizeof(struct metadata_broker *));

    if (image == NULL || brokers == NULL) {
        free(image);
        free(brokers);
        return NULL;
    }
    /* Other threads change the reference count meanwhile, so the copy begins after it. */
    _Static_assert(offsetof(struct metadata_image, references) == 0, "the reference count comes first");
    memcpy((char *)image + sizeof base->references, (const char *)base + sizeof base->references,
           sizeof *image - sizeof base->references);
    atomic_init(&image->references, 1);
    persistent_map_copy(&image->topics_by_name, &base->topics_by_name);
    persistent_map_copy(&image->topics_by_id, &base->topics_by_id);
    persistent_map_copy(&image->configs, &base->configs);
    persistent_map_copy(&image->opaque, &base->opaque);
    persistent_map_copy(&image->acls, &base->acls);
    image->brokers = brokers;
    image->broker_capacity = base->broker_count + 1;
    for (unsigned i = 0; i < base->broker_count; i++) {
        brokers[i] = base->brokers[i];
        atomic_fetch_add_explicit(&brokers[i]->references, 1, memory_order_relaxed);
    }
    return image;
}

void metadata_hold(const struct metadata_image *image)
{
    /* only the reference count changes */
    struct metadata_image *held = (struct metadata_image *)(uintptr_t)image;

    atomic_fetch_add_explicit(&held->references, 1, memory_order_relaxed);
}

void metadata_release(const struct metadata_image *image)
{
    struct metadata_image *held = (struct metadata_image *)(uintptr_t)image;

    if (held == NULL || !entry_unref(&held->references))
        return;
    persistent_map_drop(&held->topics_by_name);
    persistent_map_drop(&held->topics_by_id);
    persistent_map_drop(&held->configs);
    persistent_map_drop(&held->opaque);
    persistent_map_drop(&held->acls);
    for (unsigned i = 0; i < held->broker_count; i++)
        broker_entry_unref(held->brokers[i]);
    free(held->brokers);
    free(held);
}

int64_t metadata_image_offset(const struct metadata_image *image)
{
    return image->offset;
}

int32_t metadata_image_epoch(const struct metadata_image *image)
{
    return image->epoch;
}

const struct metadata_topic *metadata_topic_find(const struct metadata_image *image, struct str name)
{
    return persistent_map_find(&image->topics_by_name, name);
}

bool metadata_has_partition(const struct metadata_image *image, struct str topic, int32_t partition)
{
    const struct metadata_topic *found = metadata_topic_find(image, topic);

    return found != NULL && partition >= 0 && partition < found->partition_count;
}

const struct metadata_topic *metadata_topic_find_by_id(const struct metadata_image *image,
                                                       const struct uuid *id)
{
    return persistent_map_find(&image->topics_by_id, str_of_bytes(id->bytes, sizeof id->bytes));
}

size_t metadata_topic_count(const struct metadata_image *image)
{
    return image->topics_by_name.count;
}

size_t metadata_partition_total(const struct metadata_image *image)
{
    return image->partition_total;
}

struct each_topic {
    bool (*fn)(void *arg, const struct metadata_topic *topic);
    void *arg;
};

static bool each_topic(void *arg, void *value)
{
    const struct each_topic *each = arg;

    return each->fn(each->arg, value);
}

void metadata_topic_each(const struct metadata_image *image,
                         bool (*fn)(void *arg, const struct metadata_topic *topic), void *arg)
{
    struct each_topic each = {fn, arg};

    persistent_map_each(&image->topics_by_name, each_topic, &each);
}

struct each_configs {
    bool (*fn)(void *arg, const struct metadata_configs *configs);
    void *arg;
};

static bool each_configs(void *arg, void *value)
{
    const struct each_configs *each = arg;

    return each->fn(each->arg, value);
}

void metadata_configs_each(const struct metadata_image *image,
                           bool (*fn)(void *arg, const struct metadata_configs *configs), void *arg)
{
    struct each_configs each = {fn, arg};

    persistent_map_each(&image->configs, each_configs, &each);
}

struct topic_collector {
    const struct metadata_topic **topics;
    size_t count;
};

static bool collect_topic(void *arg, const struct metadata_topic *topic)
{
    struct topic_collector *collector = arg;

    collector->topics[collector->count++] = topic;
    return true;
}

int metadata_compare_topics(const void *a, const void *b)
{
    return str_compare(metadata_topic_name(*(const struct metadata_topic *const *)a),
                       metadata_topic_name(*(const struct metadata_topic *const *)b));
}

const struct metadata_topic **metadata_topics_sorted(const struct metadata_image *image, size_t *ret_count)
{
    struct topic_collector collector = {
        calloc(metadata_topic_count(image) + 1, sizeof(struct metadata_topic *)), 0};

    if (collector.topics == NULL)
        return NULL;
    metadata_topic_each(image, collect_topic, &collector);
    qsort(collector.topics, collector.count, sizeof(struct metadata_topic *), metadata_compare_topics);
    *ret_count = collector.count;
    return collector.topics;
}

bool image_each_opaque(const struct metadata_image *image, bool (*fn)(void *arg, void *opaque), void *arg)
{
    return persistent_map_each(&image->opaque, fn, arg);
}

const struct metadata_configs *metadata_configs_find(const struct metadata_image *image,
                                                     enum metadata_resource type, struct str name)
{
    size_t length;
    char *key;
    const struct metadata_configs *configs = NULL;

    if (type == METADATA_RESOURCE_BROKER &&
        name.length == 0) /* each lookup of an extra setting asks for these */
        return persistent_map_find(&image->configs,
                                   str_of_bytes((const char[]){METADATA_RESOURCE_BROKER}, 1));
    key = configs_resource_key(type, name, &length);
    BUG_ON(key == NULL); /* the broker cannot work without a few hundred bytes */
    configs = persistent_map_find(&image->configs, str_of_bytes(key, length));
    free(key);
    return configs;
}

struct str metadata_config_get(const struct metadata_configs *configs, struct str name)
{
    bool there;
    unsigned at;

    if (configs == NULL)
        return str_null();
    at = configs_entry_index(configs, name, &there);
    return there ? configs->configs[at].value : str_null();
}

unsigned metadata_broker_count(const struct metadata_image *image)
{
    return image->broker_count;
}

const struct metadata_broker *metadata_broker_at(const struct metadata_image *image, unsigned index)
{
    BUG_ON(index >= image->broker_count);
    return image->brokers[index];
}

unsigned image_broker_index(const struct metadata_image *image, int32_t id)
{
    unsigned at = 0;

    while (at < image->broker_count && image->brokers[at]->id < id)
        at++;
    return at;
}

const struct metadata_broker *metadata_broker_find(const struct metadata_image *image, int32_t id)
{
    unsigned at = image_broker_index(image, id);

    return at < image->broker_count && image->brokers[at]->id == id ? image->brokers[at] : NULL;
}

bool metadata_broker_is_active(const struct metadata_image *image, int32_t id)
{
    const struct metadata_broker *broker = metadata_broker_find(image, id);

    return broker != NULL && !broker->fenced && !broker->shutting_down;
}

const struct metadata_endpoint *metadata_broker_endpoint(const struct metadata_broker *broker,
                                                         struct str listener)
{
    for (unsigned i = 0; i < broker->endpoint_count; i++) {
        if (str_equal(broker->endpoints[i].name, listener))
            return &broker->endpoints[i];
    }
    return NULL;
}

unsigned metadata_feature_count(const struct metadata_image *image)
{
    return image->feature_count;
}

struct metadata_feature metadata_feature_at(const struct metadata_image *image, unsigned index)
{
    BUG_ON(index >= image->feature_count);
    return (struct metadata_feature){str_of(image->features[index].name), image->features[index].level};
}

unsigned image_feature_index(const struct metadata_image *image, struct str name, bool *ret_there)
{
    unsigned at = 0;

    while (at < image->feature_count && str_compare(str_of(image->features[at].name), name) < 0)
        at++;
    *ret_there = at < image->feature_count && str_equal_text(name, image->features[at].name);
    return at;
}

int16_t metadata_feature_level(const struct metadata_image *image, struct str name)
{
    bool there;
    unsigned at = image_feature_index(image, name, &there);

    return there ? image->features[at].level : 0;
}

int64_t metadata_next_producer_id(const struct metadata_image *image)
{
    return image->next_producer_id;
}

#define CREDENTIAL_KEY_BYTES_MAX (64u << 10)

/* The key must match the one that record.c builds. */
struct opaque_record *image_find_credential(const struct metadata_image *image, struct str user,
                                            int8_t mechanism)
{
    struct opaque_record *opaque = NULL;
    struct buf key;

    buf_init(&key, CREDENTIAL_KEY_BYTES_MAX);
    buf_printf(&key, "scram:%d:", mechanism);
    buf_append_str(&key, user);
    if (key.status == PST_OK)
        opaque = persistent_map_find(&image->opaque, buf_view(&key));
    buf_free(&key);
    return opaque;
}
