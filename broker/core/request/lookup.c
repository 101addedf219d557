#include "broker/core/request/lookup.h"

#include "broker/core/net/container_network.h"
#include "broker/core/options/listeners.h"
#include "common/bisect.h"
#include "protocol/error_codes.h"

static void release_image(void *image)
{
    metadata_release(image);
}

const struct metadata_image *call_image(struct call *call)
{
    const struct metadata_image *image = metadata_acquire(call->env->metadata);

    if (arena_on_clear(call->arena, release_image, (void *)(uintptr_t)image) == PST_OK)
        return image;
    metadata_release(image);
    return NULL;
}

const struct metadata_endpoint *call_endpoint(const struct call *call, const struct metadata_broker *broker)
{
    struct str name = str_of(call->env->advertised->at[call->listener].name);
    const struct metadata_endpoint *endpoint = metadata_broker_endpoint(broker, name);
    struct metadata_endpoint *published;

    if (call->env->container == NULL || endpoint == NULL || !str_equal_text(name, "PLAINTEXT") ||
        container_network_knows_name(call->env->container, call->principal->host))
        return endpoint;
    published = arena_alloc(call->arena, sizeof *published);
    if (published != NULL) {
        *published = *endpoint;
        published->host = STR_LITERAL("localhost");
    }
    return published;
}

bool call_reachable_brokers(const struct call *call, const struct metadata_image *image,
                            struct reachable_brokers *ret)
{
    unsigned count = metadata_broker_count(image);

    *ret = (struct reachable_brokers){.ids = arena_array(call->arena, count, sizeof *ret->ids)};
    for (unsigned i = 0; i < count && ret->ids != NULL; i++) {
        const struct metadata_broker *broker = metadata_broker_at(image, i);

        if (!broker->fenced && call_endpoint(call, broker) != NULL)
            ret->ids[ret->count++] = broker->id;
    }
    return ret->ids != NULL;
}

bool reachable_has(const struct reachable_brokers *reachable, int32_t broker_id)
{
    size_t at;

    BISECT(at, reachable->count, reachable->ids[at] < broker_id);
    return at < reachable->count && reachable->ids[at] == broker_id;
}

/* The directory ids 0 and 1 are reserved: the broker has not yet reported where the replica is. The id 2
 * stands for a lost directory. */
static bool is_directory_online(const struct metadata_broker *broker, const struct uuid *directory)
{
    static const struct uuid unassigned = {{[15] = 1}}, lost = {{[15] = 2}};

    if (uuid_is_zero(directory) || uuid_equal(directory, &unassigned))
        return true;
    for (unsigned i = 0; i < broker->directory_count; i++) {
        if (uuid_equal(&broker->directories[i], directory))
            return true;
    }
    return broker->directory_count == 0 && !uuid_equal(directory, &lost);
}

static bool is_replica_offline(const struct reachable_brokers *reachable, const struct metadata_image *image,
                               const struct metadata_partition *partition, int32_t index)
{
    return !reachable_has(reachable, partition->replicas[index]) ||
           (partition->directories != NULL &&
            !is_directory_online(metadata_broker_find(image, partition->replicas[index]),
                                 &partition->directories[index]));
}

bool find_offline_replicas(const struct reachable_brokers *reachable, const struct metadata_image *image,
                           const struct metadata_partition *partition, struct arena *arena, int32_t **ret,
                           int32_t *ret_count)
{
    for (int32_t i = 0; i < partition->replica_count; i++) {
        if (!is_replica_offline(reachable, image, partition, i))
            continue;
        if (*ret_count == 0)
            *ret = arena_array(arena, (size_t)partition->replica_count, sizeof **ret);
        if (*ret == NULL)
            return false;
        (*ret)[(*ret_count)++] = partition->replicas[i];
    }
    return true;
}

int32_t call_controller(const struct call *call, const struct metadata_image *image)
{
    unsigned count = metadata_broker_count(image);
    uint64_t from = (uint64_t)clock_monotonic_us(call->env->clock);

    for (unsigned i = 0; i < count; i++) {
        const struct metadata_broker *broker = metadata_broker_at(image, (unsigned)((from + i) % count));

        if (!broker->fenced)
            return broker->id;
    }
    return -1;
}

enum kafka_error call_topic(const struct call *call, const struct metadata_image *image,
                            enum acl_operation operation, struct str name, const struct metadata_topic **ret)
{
    enum kafka_error error = call_authorize(call, operation, ACL_TOPIC, name);
    const struct metadata_topic *topic;

    if (error != KAFKA_NONE)
        return error;
    topic = metadata_topic_find(image, name);
    if (topic == NULL)
        return KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    *ret = topic;
    return KAFKA_NONE;
}

enum kafka_error call_topic_by_id(const struct call *call, const struct metadata_image *image,
                                  enum acl_operation operation, const struct uuid *topic_id,
                                  const struct metadata_topic **ret)
{
    const struct metadata_topic *topic = metadata_topic_find_by_id(image, topic_id);
    enum kafka_error error;

    if (topic == NULL)
        return KAFKA_UNKNOWN_TOPIC_ID;
    error = call_authorize(call, operation, ACL_TOPIC, metadata_topic_name(topic));
    if (error == KAFKA_NONE)
        *ret = topic;
    return error;
}

struct str name_of_topic_id(const struct metadata_image *image, const struct uuid *id)
{
    const struct metadata_topic *topic = metadata_topic_find_by_id(image, id);

    return topic == NULL ? str_null() : metadata_topic_name(topic);
}

enum kafka_error error_of_removed_topic(struct str name)
{
    return str_is_null(name) ? KAFKA_UNKNOWN_TOPIC_ID : KAFKA_TOPIC_AUTHORIZATION_FAILED;
}
