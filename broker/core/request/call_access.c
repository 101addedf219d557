#include "broker/core/request/call_access.h"

#include "broker/core/metadata/metadata.h"
#include "broker/core/metadata/quorum_state.h"
#include "broker/core/partition/partition_table.h"
#include "broker/core/peers/in_cluster.h"
#include "broker/core/security/audit.h"
#include "common/bug.h"
#include "protocol/error_codes.h"

#include <string.h>

static enum kafka_error refusal_of(enum acl_resource resource)
{
    switch (resource) {
    case ACL_TOPIC:
        return KAFKA_TOPIC_AUTHORIZATION_FAILED;
    case ACL_GROUP:
        return KAFKA_GROUP_AUTHORIZATION_FAILED;
    case ACL_CLUSTER:
        return KAFKA_CLUSTER_AUTHORIZATION_FAILED;
    case ACL_TXN_ID:
        return KAFKA_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
    }
    return KAFKA_UNKNOWN_SERVER_ERROR;
}

bool call_may(const struct call *call, enum acl_operation operation, enum acl_resource resource,
              struct str name)
{
    return authorize(call->env->authorizer, call->principal, operation, resource, name);
}

bool call_cannot_be_audited(const struct call *call)
{
    return (call->row->flags & API_AUDITED) != 0 && audit_is_blocked();
}

enum kafka_error call_authorize(const struct call *call, enum acl_operation operation,
                                enum acl_resource resource, struct str name)
{
    if (call_may(call, operation, resource, name))
        return call_cannot_be_audited(call) ? KAFKA_BROKER_NOT_AVAILABLE : KAFKA_NONE;
    authorizer_audit(call->env->authorizer, call->row->key, call->principal, operation, resource, name);
    return refusal_of(resource);
}

enum kafka_error call_authorize_idempotence(const struct call *call)
{
    const struct authorizer *authorizer = call->env->authorizer;

    if (call_may(call, ACL_IDEMPOTENT_WRITE, ACL_CLUSTER, ACL_CLUSTER_NAME) ||
        authorize_any(authorizer, call->principal, ACL_WRITE, ACL_TOPIC))
        return KAFKA_NONE;
    authorizer_audit(authorizer, call->row->key, call->principal, ACL_WRITE, ACL_TOPIC, str_null());
    return KAFKA_CLUSTER_AUTHORIZATION_FAILED;
}

enum acl_operation call_operation(const struct call *call)
{
    const struct api_row *row = call->row;

    return row->instead != 0 && call_may(call, row->instead, ACL_CLUSTER, ACL_CLUSTER_NAME) ? ACL_NOTHING
                                                                                            : row->operation;
}

int32_t call_operations(const struct call *call, enum acl_resource resource, struct str name)
{
    return authorized_operations(call->env->authorizer, call->principal, resource, name);
}

/* Returns the error for a partition that this broker does not have. Authorization comes first, because not
 * every principal may learn about the topic. */
static enum kafka_error missing_partition_error(const struct call *call, enum acl_operation operation,
                                                const struct metadata_topic *topic, int32_t index)
{
    enum kafka_error error = call_authorize(call, operation, ACL_TOPIC, metadata_topic_name(topic));

    if (error != KAFKA_NONE)
        return error;
    return index >= 0 && index < topic->partition_count ? KAFKA_NOT_LEADER_OR_FOLLOWER
                                                        : KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
}

enum kafka_error call_partition(const struct call *call, enum acl_operation operation, struct str topic,
                                int32_t index, struct partition **ret)
{
    enum kafka_error error = call_authorize(call, operation, ACL_TOPIC, topic);
    const struct metadata_image *image;

    if (error != KAFKA_NONE || partition_table_find(call->env->partition_table, topic, index, ret) == PST_OK)
        return error;
    image = metadata_acquire(call->env->metadata);
    error = metadata_has_partition(image, topic, index) ? KAFKA_NOT_LEADER_OR_FOLLOWER
                                                        : KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    metadata_release(image);
    return error;
}

enum kafka_error call_partition_by_id(const struct call *call, enum acl_operation operation,
                                      const struct uuid *topic_id, int32_t index, struct partition **ret)
{
    const struct metadata_image *image;
    const struct metadata_topic *topic;
    struct partition *partition;
    enum kafka_error error;

    if (partition_table_find_by_id(call->env->partition_table, topic_id, index, &partition) == PST_OK) {
        error = call_authorize(call, operation, ACL_TOPIC, partition_topic(partition));
        if (error == KAFKA_NONE)
            *ret = partition;
        else
            partition_unref(partition);
        return error;
    }
    image = metadata_acquire(call->env->metadata);
    topic = metadata_topic_find_by_id(image, topic_id);
    error = topic == NULL ? KAFKA_UNKNOWN_TOPIC_ID : missing_partition_error(call, operation, topic, index);
    metadata_release(image);
    return error;
}

#define ELEMENT_BYTES_MAX 64

int32_t call_sort_topics(const struct call *call, enum acl_operation operation, void *topics, int32_t count,
                         size_t element_bytes)
{
    char *elements = topics;
    char swapped[ELEMENT_BYTES_MAX];
    int32_t allowed = 0;
    struct str name;

    BUG_ON(element_bytes > sizeof swapped);
    while (allowed < count) {
        char *element = elements + (size_t)allowed * element_bytes;
        char *last = elements + (size_t)(count - 1) * element_bytes;

        memcpy(&name, element, sizeof name);
        if (!str_is_null(name) && call_authorize(call, operation, ACL_TOPIC, name) == KAFKA_NONE) {
            allowed++;
            continue;
        }
        memcpy(swapped, element, element_bytes);
        memmove(element, last, element_bytes);
        memcpy(last, swapped, element_bytes);
        count--;
    }
    return allowed;
}

bool acls_may_be_stale(const struct api_env *api)
{
    return api->authorizer != NULL && quorum_may_be_stale(api->metadata);
}

bool must_send_clients_away(const struct api_env *api)
{
    return in_cluster(api->peers) && quorum_is_behind(api->metadata);
}
