/* FindCoordinator: returns the leader of the partition that holds the state of a group, a transactional
 * id or a share partition. The first request creates the coordinator's topic. */
#include "broker/core/coordinator/coordinator.h"
#include "broker/core/group/core/table.h"
#include "broker/core/metadata/own_topics.h"
#include "broker/core/request/handlers.h"
#include "broker/core/request/lookup.h"
#include "broker/core/share/state_call.h"
#include "broker/core/share/state_topic.h"
#include "broker/core/txn/table.h"
#include "protocol/error_codes.h"
#include "protocol/message_array.h"

#include "msg/find_coordinator.h"

#include <string.h>

#define KEY_GROUP             0
#define KEY_TRANSACTION       1
#define KEY_SHARE             2

#define VERSION_OF_SHARE_KEYS 6

static const struct metadata_topic *topic_of_type(const struct metadata_image *image, int8_t key_type)
{
    if (key_type == KEY_SHARE)
        return metadata_topic_find(image, STR_LITERAL(SHARE_STATE_TOPIC));
    return metadata_topic_find(image,
                               key_type == KEY_GROUP ? STR_LITERAL(OFFSETS_TOPIC) : STR_LITERAL(TXN_TOPIC));
}

/* Returns true for "group:topicId:partition". The group id may contain colons. */
static bool is_share_key(struct str key)
{
    const char *colon = key.length == 0 ? NULL : memrchr(key.at, ':', key.length);
    size_t at = colon == NULL ? 0 : (size_t)(colon - key.at);
    struct uuid topic_id;
    int64_t partition;

    return at > UUID_TEXT_LENGTH + 1 && colon[-UUID_TEXT_LENGTH - 1] == ':' &&
           uuid_parse(str_of_bytes(colon - UUID_TEXT_LENGTH, UUID_TEXT_LENGTH), &topic_id) &&
           str_parse_i64(str_of_bytes(colon + 1, key.length - at - 1), &partition) &&
           partition <= INT32_MAX && partition >= INT32_MIN;
}

/* Finding a coordinator requires DESCRIBE on the group or transactional id. Only brokers look for share
 * coordinators. */
static enum kafka_error authorize_key(const struct call *call, struct str key, int8_t key_type)
{
    if (key_type == KEY_SHARE && call->version >= VERSION_OF_SHARE_KEYS)
        return call_authorize(call, ACL_CLUSTER_ACTION, ACL_CLUSTER, ACL_CLUSTER_NAME);
    if (key_type != KEY_GROUP && key_type != KEY_TRANSACTION)
        return KAFKA_NONE;
    return call_authorize(call, ACL_DESCRIBE, key_type == KEY_GROUP ? ACL_GROUP : ACL_TXN_ID, key);
}

/* Returns the coordinator's endpoint, or NULL with the reason in *ret_text. */
static const struct metadata_endpoint *find_endpoint(const struct call *call,
                                                     const struct metadata_image *image,
                                                     const struct metadata_topic *topic, struct str key,
                                                     int32_t *ret_id, struct str *ret_text)
{
    const struct metadata_endpoint *endpoint = NULL;
    const struct metadata_broker *broker;

    if (topic == NULL) {
        *ret_text = STR_LITERAL("The coordinator's topic could not be created.");
        return NULL;
    }
    *ret_id = metadata_is_standalone(call->env->metadata)
                  ? call->env->node_id
                  : topic->partitions[coordinator_partition_among(key, topic->partition_count)]->leader;
    broker = metadata_broker_find(image, *ret_id);
    if (broker == NULL || broker->fenced)
        *ret_text = STR_LITERAL("The coordinator's partition has no leader at the moment.");
    else if ((endpoint = call_endpoint(call, broker)) == NULL)
        *ret_text = STR_LITERAL("The coordinator does not advertise the listener that this client uses.");
    return endpoint;
}

static void fill_coordinator(struct call *call, const struct metadata_image *image, struct str key,
                             int8_t key_type, struct find_coordinator_response_coordinator *ret)
{
    const struct metadata_endpoint *endpoint;
    enum kafka_error refusal = authorize_key(call, key, key_type);
    int32_t id;

    message_init(&find_coordinator_response_coordinator_schema, ret);
    ret->key = key;
    ret->node_id = -1;
    ret->port = -1;
    if (refusal != KAFKA_NONE) {
        ret->error_code = refusal;
        ret->error_message = call->version < 4 ? str_of(kafka_error_text(refusal)) : STR_LITERAL("");
        return;
    }
    if (key_type != KEY_GROUP && key_type != KEY_TRANSACTION &&
        !(key_type == KEY_SHARE && call->version >= VERSION_OF_SHARE_KEYS && is_share_key(key))) {
        ret->error_code = KAFKA_INVALID_REQUEST;
        ret->error_message =
            STR_LITERAL("The key must be a group id, a transactional id or, from version 6 on, "
                        "group:topicId:partition for a share coordinator.");
        return;
    }
    if (key_type == KEY_SHARE && topic_of_type(image, key_type) == NULL) {
        share_state_topic_create(call->env->shares);
        ret->error_code = KAFKA_COORDINATOR_NOT_AVAILABLE;
        ret->error_message = STR_LITERAL("The coordinator's topic is being created.");
        return;
    }
    endpoint = find_endpoint(call, image, topic_of_type(image, key_type), key, &id, &ret->error_message);
    if (endpoint == NULL) {
        ret->error_code = KAFKA_COORDINATOR_NOT_AVAILABLE;
        return;
    }
    ret->node_id = id;
    ret->host = endpoint->host;
    ret->port = endpoint->port;
    ret->error_message = call->version < 4 ? STR_LITERAL("NONE") : STR_LITERAL("");
}

static void respond_coordinators(struct call *call)
{
    const struct find_coordinator_request *request = call->request;
    const struct metadata_image *image = call_image(call);
    struct find_coordinator_response_coordinator one;

    CALL_RESPONSE(find_coordinator_response, response);
    if (image == NULL)
        goto fail;
    if (call->version < 4) {
        fill_coordinator(call, image, request->key, request->key_type, &one);
        response.error_code = one.error_code;
        response.error_message = one.error_message;
        response.node_id = one.node_id;
        response.host = one.host;
        response.port = one.port;
    } else {
        if (!MESSAGE_ARRAY(call->arena, response.coordinators, request->coordinator_keys_count))
            goto fail;
        for (int32_t i = 0; i < request->coordinator_keys_count; i++)
            fill_coordinator(call, image, request->coordinator_keys[i], request->key_type,
                             &response.coordinators[i]);
    }
    call_respond(call, &response);
    return;

fail:
    call_fail(call, "out of memory");
}

/* After a failure, such as too few brokers, the client retries. */
static void on_coordinator_topic_created(void *call)
{
    respond_coordinators(call);
}

/* Thread: control. */
static void create_coordinator_topic(struct call *call)
{
    bool of_groups = ((const struct find_coordinator_request *)call->request)->key_type == KEY_GROUP;
    struct own_topic topic = {.kind = of_groups ? OWN_TOPIC_OFFSETS : OWN_TOPIC_TRANSACTIONS,
                              .name = str_of(of_groups ? OFFSETS_TOPIC : TXN_TOPIC),
                              .metadata = call->env->metadata,
                              .options = call->env->options,
                              .done = on_coordinator_topic_created,
                              .arg = call};

    if (!own_topic_create(&topic))
        call_fail(call, "out of memory");
}

/* Returns true if an authorized client looks for a coordinator whose topic is not ready. The image already
 * has the topic while its logs are being created; a request that arrives then also waits on the control
 * thread. */
static bool needs_topic(struct call *call)
{
    const struct find_coordinator_request *request = call->request;
    const struct metadata_image *image = call_image(call);
    int8_t key_type = request->key_type;
    bool is_allowed;

    if ((key_type != KEY_GROUP && key_type != KEY_TRANSACTION) || image == NULL)
        return false;
    if (topic_of_type(image, key_type) != NULL &&
        coordinator_partition_count(key_type == KEY_GROUP ? call->env->groups : call->env->txns) > 0)
        return false;
    is_allowed = call->version < 4 && authorize_key(call, request->key, key_type) == KAFKA_NONE;
    for (int32_t i = 0; i < request->coordinator_keys_count && !is_allowed; i++)
        is_allowed = authorize_key(call, request->coordinator_keys[i], key_type) == KAFKA_NONE;
    return is_allowed;
}

void api_handle_find_coordinator(struct call *call)
{
    if (needs_topic(call))
        call_on_control(call, create_coordinator_topic);
    else
        respond_coordinators(call);
}
