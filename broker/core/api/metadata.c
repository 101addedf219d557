/* Metadata: brokers, topics and leaders. Auto-creates missing topics if the request and the configuration
 * allow it. */
#include "broker/core/api/auto_create.h"
#include "broker/core/options/options.h"
#include "broker/core/request/call_access.h"
#include "broker/core/request/change_log.h"
#include "broker/core/request/handlers.h"
#include "broker/core/request/lookup.h"
#include "common/repeated.h"
#include "protocol/error_codes.h"
#include "protocol/message_array.h"

#include "broker/core/peers/in_cluster.h"
#include "broker/core/security/audit.h"
#include "msg/metadata.h"

#include <stdlib.h>

#define VERSION_OF_LISTENERS 6 /* older clients do not know LISTENER_NOT_FOUND */

typedef struct metadata_response_topic response_topic;
typedef struct metadata_response_partition response_partition;

/* The inputs from which the response is built. */
struct metadata_view {
    struct call *call;
    const struct metadata_image *image;
    struct reachable_brokers reachable;
};

static bool wants_all(const struct call *call)
{
    const struct metadata_request *request = call->request;

    return request->topics_count < 0 || (call->version == 0 && request->topics_count == 0);
}

static bool is_offline(struct call *call, const struct metadata_topic *topic, int32_t index)
{
    struct partition *partition;
    bool offline;

    if (call_partition_by_id(call, ACL_NOTHING, &topic->id, index, &partition) != KAFKA_NONE)
        return false; /* its log is still being created */
    offline = partition_status(partition) == PST_OFFLINE;
    partition_unref(partition);
    return offline;
}

/* Returns the error for a partition whose leader the client cannot reach. */
static enum kafka_error no_leader_error(const struct metadata_view *view, int32_t leader)
{
    return view->call->version >= VERSION_OF_LISTENERS && metadata_broker_find(view->image, leader) != NULL
               ? KAFKA_LISTENER_NOT_FOUND
               : KAFKA_LEADER_NOT_AVAILABLE;
}

/* Removes unreachable brokers from the list. Returns false if memory runs out. */
static bool keep_live(const struct metadata_view *view, int32_t **ids, int32_t *count)
{
    int32_t *live = arena_array(view->call->arena, (size_t)*count, sizeof *live);
    int32_t kept = 0;

    for (int32_t i = 0; i < *count && live != NULL; i++) {
        if (reachable_has(&view->reachable, (*ids)[i]))
            live[kept++] = (*ids)[i];
    }
    *ids = live;
    *count = kept;
    return live != NULL;
}

/* Version 0 clients fail on a replica that is not in the broker list, so such replicas are removed and the
 * partition gets REPLICA_NOT_AVAILABLE. */
static bool warn_of_missing_replicas(const struct metadata_view *view, response_partition *ret)
{
    int32_t replicas = ret->replica_nodes_count, in_sync = ret->isr_nodes_count;

    if (!keep_live(view, &ret->replica_nodes, &ret->replica_nodes_count) ||
        !keep_live(view, &ret->isr_nodes, &ret->isr_nodes_count))
        return false;
    if (ret->error_code == KAFKA_NONE &&
        (ret->replica_nodes_count < replicas || ret->isr_nodes_count < in_sync))
        ret->error_code = KAFKA_REPLICA_NOT_AVAILABLE;
    return true;
}

static bool fill_metadata_partition(const struct metadata_view *view, const struct metadata_topic *topic,
                                    int32_t index, response_partition *ret)
{
    const struct metadata_partition *partition = topic->partitions[index];

    message_init(&metadata_response_partition_schema, ret);
    ret->partition_index = index;
    ret->leader_id = partition->leader;
    ret->leader_epoch = partition->leader_epoch;
    ret->replica_nodes = partition->replicas;
    ret->replica_nodes_count = partition->replica_count;
    ret->isr_nodes = partition->isr;
    ret->isr_nodes_count = partition->isr_count;
    if (partition->leader == view->call->env->node_id && is_offline(view->call, topic, index)) {
        ret->leader_id = METADATA_NO_LEADER;
        ret->offline_replicas = partition->replicas;
        ret->offline_replicas_count = partition->replica_count;
    } else if (!find_offline_replicas(&view->reachable, view->image, partition, view->call->arena,
                                      &ret->offline_replicas, &ret->offline_replicas_count)) {
        return false;
    }
    if (ret->leader_id == METADATA_NO_LEADER) {
        ret->error_code = KAFKA_LEADER_NOT_AVAILABLE;
    } else if (!reachable_has(&view->reachable, partition->leader)) {
        ret->error_code = no_leader_error(view, partition->leader);
        ret->leader_id = METADATA_NO_LEADER;
    }
    return view->call->version > 0 || warn_of_missing_replicas(view, ret);
}

static bool fill_metadata_topic(const struct metadata_view *view, const struct metadata_topic *topic,
                                response_topic *ret)
{
    struct call *call = view->call;
    const struct metadata_request *request = call->request;

    message_init(&metadata_response_topic_schema, ret);
    ret->name = metadata_topic_name(topic);
    ret->topic_id = topic->id;
    ret->is_internal = topic->internal;
    if (request->include_topic_authorized_operations)
        ret->topic_authorized_operations = call_operations(call, ACL_TOPIC, ret->name);
    ret->partitions = arena_alloc(call->arena, (size_t)topic->partition_count * sizeof *ret->partitions);
    if (ret->partitions == NULL)
        return false;
    ret->partitions_count = topic->partition_count;
    for (int32_t i = 0; i < topic->partition_count; i++)
        if (!fill_metadata_partition(view, topic, i, &ret->partitions[i]))
            return false;
    return true;
}

static bool fill_brokers(const struct metadata_view *view, struct metadata_response *response)
{
    response->brokers = arena_array(view->call->arena, view->reachable.count, sizeof *response->brokers);
    if (response->brokers == NULL)
        return false;
    for (uint32_t i = 0; i < view->reachable.count; i++) {
        const struct metadata_broker *broker = metadata_broker_find(view->image, view->reachable.ids[i]);
        const struct metadata_endpoint *endpoint = call_endpoint(view->call, broker);
        struct metadata_response_broker *to = &response->brokers[response->brokers_count++];

        to->node_id = broker->id;
        to->host = endpoint->host;
        to->port = endpoint->port;
        to->rack = broker->rack;
    }
    return true;
}

static bool fill_all_topics(const struct metadata_view *view, struct metadata_response *response)
{
    size_t count;
    const struct metadata_topic **topics = metadata_topics_sorted(view->image, &count);
    bool filled = topics != NULL;

    if (topics == NULL)
        return count == 0;
    response->topics = arena_alloc(view->call->arena, count * sizeof *response->topics);
    filled = response->topics != NULL;
    for (size_t i = 0; i < count && filled; i++) {
        if (call_may(view->call, ACL_DESCRIBE, ACL_TOPIC, metadata_topic_name(topics[i])))
            filled = fill_metadata_topic(view, topics[i], &response->topics[response->topics_count++]);
    }
    free(topics);
    return filled;
}

static enum kafka_error find_wanted(const struct call *call, const struct metadata_image *image,
                                    const struct metadata_request_topic *want,
                                    const struct metadata_topic **ret)
{
    if (!uuid_is_zero(&want->topic_id))
        return call_topic_by_id(call, image, ACL_DESCRIBE, &want->topic_id, ret);
    if (str_is_null(want->name))
        return KAFKA_INVALID_REQUEST;
    return call_topic(call, image, ACL_DESCRIBE, want->name, ret);
}

/* Finds duplicates, comparing topics by id if they have one and by name otherwise. */
static struct repeated *find_repeated(struct call *call)
{
    const struct metadata_request *request = call->request;
    struct str *keys = arena_array(call->arena, (size_t)request->topics_count, sizeof *keys);

    for (int32_t i = 0; i < request->topics_count && keys != NULL; i++)
        keys[i] = uuid_is_zero(&request->topics[i].topic_id)
                      ? request->topics[i].name
                      : str_of_bytes(request->topics[i].topic_id.bytes, sizeof request->topics[i].topic_id);
    return keys == NULL ? NULL : repeated_find(call->arena, keys, (uint32_t)request->topics_count);
}

/* Fills the entry of a topic that does not exist or that the principal may not describe. */
static void fill_missing(struct call *call, const struct metadata_request_topic *want, enum kafka_error error,
                         response_topic *to)
{
    const struct metadata_request *request = call->request;

    message_init(&metadata_response_topic_schema, to);
    to->name = want->name;
    to->topic_id = want->topic_id;
    to->error_code = error;
    if (!uuid_is_zero(&want->topic_id))
        to->name = str_null();
    else if (str_is_null(want->name))
        to->name = STR_LITERAL("");
    else if (error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION &&
             metadata_topic_name_fault(want->name, call->arena) != NULL)
        to->error_code = KAFKA_INVALID_TOPIC_EXCEPTION;
    if (request->include_topic_authorized_operations && uuid_is_zero(&want->topic_id) &&
        error != KAFKA_TOPIC_AUTHORIZATION_FAILED)
        to->topic_authorized_operations = call_operations(call, ACL_TOPIC, to->name);
}

/* `errors` holds the result of auto-creation for each topic, and is NULL if none was attempted. */
static bool fill_wanted_topics(const struct metadata_view *view, const enum kafka_error *errors,
                               struct metadata_response *response)
{
    struct call *call = view->call;
    const struct metadata_request *request = call->request;
    const struct repeated *repeated = find_repeated(call);

    response->topics = arena_alloc(call->arena, (size_t)request->topics_count * sizeof *response->topics);
    if (response->topics == NULL || repeated == NULL)
        return false;
    for (int32_t i = 0; i < request->topics_count; i++) {
        const struct metadata_request_topic *want = &request->topics[i];
        response_topic *to = &response->topics[response->topics_count];
        const struct metadata_topic *topic = NULL;
        enum kafka_error error;

        if (repeated[i].first != (uint32_t)i)
            continue;
        response->topics_count++;
        error = find_wanted(call, view->image, want, &topic);
        if (error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION && errors != NULL && errors[i] != KAFKA_NONE)
            error = errors[i];
        if (error != KAFKA_NONE)
            fill_missing(call, want, error, to);
        else if (!fill_metadata_topic(view, topic, to))
            return false;
    }
    return true;
}

/* Versions 10 and 11 have the topic id field, but do not support it. */
static bool names_ids_too_early(const struct call *call)
{
    const struct metadata_request *request = call->request;

    for (int32_t i = 0; i < request->topics_count; i++) {
        if (call->version < 12 &&
            (str_is_null(request->topics[i].name) || !uuid_is_zero(&request->topics[i].topic_id)))
            return true;
    }
    return false;
}

static void refuse_metadata(struct call *call)
{
    const struct metadata_request *request = call->request;

    CALL_RESPONSE(metadata_response, response);
    if (!MESSAGE_ARRAY(call->arena, response.topics, request->topics_count)) {
        call_fail(call, "out of memory");
        return;
    }
    for (int32_t i = 0; i < request->topics_count; i++) {
        const struct metadata_request_topic *want = &request->topics[i];

        message_init(&metadata_response_topic_schema, &response.topics[i]);
        response.topics[i].name = str_is_null(want->name) ? STR_LITERAL("") : want->name;
        response.topics[i].topic_id = want->topic_id;
        response.topics[i].error_code = KAFKA_INVALID_REQUEST;
    }
    call_respond(call, &response);
}

static void respond_metadata(struct call *call, const enum kafka_error *errors)
{
    const struct metadata_request *request = call->request;
    struct metadata_view view = {.call = call, .image = call_image(call)};

    CALL_RESPONSE(metadata_response, response);
    if (view.image == NULL || !call_reachable_brokers(call, view.image, &view.reachable) ||
        !fill_brokers(&view, &response))
        goto fail;
    response.cluster_id = str_of(metadata_cluster_id(call->env->metadata));
    response.controller_id = call_controller(call, view.image);
    if (request->include_cluster_authorized_operations && call->version >= 8 && call->version <= 10)
        response.cluster_authorized_operations = call_operations(call, ACL_CLUSTER, ACL_CLUSTER_NAME);
    if (wants_all(call) ? !fill_all_topics(&view, &response) : !fill_wanted_topics(&view, errors, &response))
        goto fail;
    call_respond(call, &response);
    return;

fail:
    call_fail(call, "the Metadata response exceeds the memory limit for one request");
}

/* The topics that a request auto-creates. The principal needs CREATE on the cluster or on each topic. */
struct missing_topics {
    struct metadata_op op;
    struct call *call;
    struct metadata_new_topic *topics;
    int32_t *wanted; /* their indexes in the request */
    unsigned count;
    enum kafka_error *errors; /* one for each topic of the request */
};

static void respond_auto_created_topics(struct metadata_op *op)
{
    const struct missing_topics *missing = CONTAINER_OF(op, struct missing_topics, op);
    uint32_t created = 0;

    for (unsigned k = 0; k < missing->count; k++) {
        if (missing->topics[k].error != KAFKA_TOPIC_ALREADY_EXISTS)
            missing->errors[missing->wanted[k]] = missing->topics[k].error;
        if (missing->topics[k].error == KAFKA_NONE) {
            created += (uint32_t)missing->topics[k].ret_partition_count;
            change_log_auto_created(missing->call, missing->topics[k].name);
        }
    }
    /* counts against the quota, but never rejects */
    throttle_mutate(&missing->call->throttle, created, false);
    respond_metadata(missing->call, missing->errors);
}

static bool is_to_create(const struct call *call, const struct metadata_image *image,
                         const struct metadata_request_topic *want)
{
    return !str_is_null(want->name) && uuid_is_zero(&want->topic_id) &&
           metadata_topic_find(image, want->name) == NULL &&
           call_may(call, ACL_DESCRIBE, ACL_TOPIC, want->name);
}

/* Thread: control. */
static void create_missing(struct call *call)
{
    const struct metadata_request *request = call->request;
    const struct metadata_image *image = call_image(call);
    struct missing_topics *missing = arena_alloc_zero(call->arena, sizeof *missing);
    struct metadata_new_topic *topics =
        arena_array(call->arena, (size_t)request->topics_count, sizeof *topics);
    enum kafka_error *errors = arena_array(call->arena, (size_t)request->topics_count, sizeof *errors);
    int32_t *wanted = arena_array(call->arena, (size_t)request->topics_count, sizeof *wanted);
    const struct repeated *repeated = find_repeated(call);
    enum acl_operation operation =
        call_may(call, ACL_CREATE, ACL_CLUSTER, ACL_CLUSTER_NAME) ? ACL_NOTHING : ACL_CREATE;
    unsigned count = 0;

    if (image == NULL || missing == NULL || topics == NULL || errors == NULL || wanted == NULL ||
        repeated == NULL) {
        call_fail(call, "out of memory");
        return;
    }
    for (int32_t i = 0; i < request->topics_count; i++) {
        const struct metadata_request_topic *want = &request->topics[i];

        if (!is_to_create(call, image, want) || repeated[i].first != (uint32_t)i)
            continue;
        errors[i] = call_authorize(call, operation, ACL_TOPIC, want->name);
        if (errors[i] == KAFKA_NONE) {
            wanted[count] = i;
            topics[count++] = (struct metadata_new_topic){
                .name = want->name, .partition_count = -1, .replication_factor = -1};
        }
    }
    if (in_cluster(call->env->peers)) {
        auto_create_topics(call, topics, count, respond_metadata, errors);
        return;
    }
    *missing = (struct missing_topics){.op = {.done = respond_auto_created_topics},
                                       .call = call,
                                       .topics = topics,
                                       .wanted = wanted,
                                       .count = count,
                                       .errors = errors};
    metadata_create_topics(call->env->metadata, topics, count, false, call->arena, &missing->op);
}

static bool has_missing(const struct call *call, const struct metadata_image *image)
{
    const struct metadata_request *request = call->request;

    for (int32_t i = 0; i < request->topics_count; i++)
        if (is_to_create(call, image, &request->topics[i]))
            return true;
    return false;
}

void api_handle_metadata(struct call *call)
{
    const struct metadata_request *request = call->request;
    const struct metadata_image *image;
    bool create;

    if (names_ids_too_early(call)) {
        refuse_metadata(call);
        return;
    }
    if (wants_all(call) || !request->allow_auto_topic_creation ||
        !OPTION_NOW(call->env->options, auto_create_topics_enable) || audit_is_blocked()) {
        respond_metadata(call, NULL);
        return;
    }
    image = metadata_acquire(call->env->metadata);
    create = has_missing(call, image);
    metadata_release(image);
    if (create)
        call_on_control(call, create_missing);
    else
        respond_metadata(call, NULL);
}
