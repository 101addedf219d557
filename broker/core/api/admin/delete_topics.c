/* DeleteTopics: turns the request into metadata operations and reports their results. Thread: control. */
#include "broker/core/api/admin/delete_topics.h"

#include "broker/core/metadata/configs/queue_configs.h"
#include "broker/core/metadata/configs/schemas_topic.h"
#include "broker/core/metadata/queue_guard.h"
#include "broker/core/options/options.h"
#include "broker/core/peers/in_cluster.h"
#include "broker/core/request/call_access.h"
#include "broker/core/request/forward.h"
#include "broker/core/request/handlers.h"
#include "broker/core/request/lookup.h"
#include "broker/core/request/sliced.h"
#include "common/repeated.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"
#include "protocol/message_array.h"

#include "msg/delete_topics.h"

#define IDS_FROM 6 /* the first version that can name a topic by its id */

/* Returns the error message for an invalid topic entry, or NULL. */
static const char *deletion_fault(const struct metadata_deleted_topic *topic, bool repeated)
{
    if (str_is_null(topic->name) && uuid_is_zero(&topic->id))
        return "Neither topic name nor id were specified.";
    if (!str_is_null(topic->name) && !uuid_is_zero(&topic->id))
        return "You may not specify both topic name and topic id.";
    if (repeated)
        return str_is_null(topic->name) ? "Duplicate topic id." : "Duplicate topic name.";
    return NULL;
}

/* Returns NULL if the topic does not exist. */
static const struct metadata_topic *find_deleted(const struct metadata_image *image,
                                                 const struct metadata_deleted_topic *item)
{
    return str_is_null(item->name) ? metadata_topic_find_by_id(image, &item->id)
                                   : metadata_topic_find(image, item->name);
}

/* Authorizes the deletion. A principal that may not describe the topic either learns nothing from the
 * response: neither whether a name exists nor which name an id has. The metadata operation reports missing
 * topics. */
static enum kafka_error authorize_deletion(const struct call *call, enum acl_operation operation,
                                           const struct metadata_image *image,
                                           struct metadata_deleted_topic *item)
{
    const struct metadata_topic *topic = find_deleted(image, item);
    enum kafka_error error = KAFKA_NONE;

    if (operation == ACL_NOTHING)
        return KAFKA_NONE;
    if (!str_is_null(item->name))
        error = call_authorize(call, ACL_DESCRIBE, ACL_TOPIC, item->name);
    if (topic == NULL || error != KAFKA_NONE)
        return error;
    error = call_authorize(call, operation, ACL_TOPIC, metadata_topic_name(topic));
    if (error != KAFKA_NONE && call_may(call, ACL_DESCRIBE, ACL_TOPIC, metadata_topic_name(topic)))
        item->name = metadata_topic_name(topic);
    return error;
}

static unsigned count_named_topics(const struct call *call)
{
    const struct delete_topics_request *request = call->request;

    return (unsigned)(call->version >= IDS_FROM ? request->topics_count : request->topic_names_count);
}

static struct metadata_deleted_topic named_topic_at(const struct call *call, unsigned index)
{
    const struct delete_topics_request *request = call->request;

    if (call->version < IDS_FROM)
        return (struct metadata_deleted_topic){.name = request->topic_names[index]};
    return (struct metadata_deleted_topic){.name = request->topics[index].name,
                                           .id = request->topics[index].topic_id};
}

static bool is_deleted_with_its_queue(const struct call *call, const struct metadata_image *image,
                                      struct str topic)
{
    for (unsigned i = 0; i < count_named_topics(call); i++) {
        const struct metadata_deleted_topic item = named_topic_at(call, i);
        const struct metadata_topic *other = find_deleted(image, &item);

        if (other != NULL && str_equal(metadata_topic_name(other), queue_name_of_topic(topic)))
            return call_may(call, ACL_DELETE, ACL_TOPIC, metadata_topic_name(other));
    }
    return false;
}

/* Returns NULL, or why the registry or a queue needs the topic. */
static const char *refusal_of_deletion(const struct call *call, const struct metadata_image *image,
                                       const struct metadata_deleted_topic *item)
{
    const struct metadata_topic *topic = find_deleted(image, item);
    const char *refusal;

    if (topic == NULL)
        return NULL;
    if (is_owned_schemas_topic(image, call->env->options, metadata_topic_name(topic)))
        return SCHEMAS_TOPIC_REFUSAL "It cannot be deleted.";
    refusal = queue_guard_topic_deletion(image, metadata_topic_name(topic), call->arena);
    return refusal == NULL || is_deleted_with_its_queue(call, image, metadata_topic_name(topic)) ? NULL
                                                                                                 : refusal;
}

static void admit_deletion(const struct call *call, enum acl_operation operation,
                           const struct metadata_image *image, struct metadata_deleted_topic *item)
{
    const char *refusal = refusal_of_deletion(call, image, item);

    item->error = authorize_deletion(call, operation, image, item);
    item->error_text = "Topic authorization failed.";
    if (item->error == KAFKA_NONE && refusal != NULL) {
        item->error = KAFKA_POLICY_VIOLATION;
        item->error_text = refusal;
    }
}

/* Sets the errors of invalid topics and removes duplicates, so that each topic gets one result. Returns
 * the number of topics that remain, or -1 if memory runs out. */
static int32_t check_deletions(struct call *call, const struct metadata_image *image,
                               struct metadata_deleted_topic *topics, unsigned count)
{
    enum acl_operation operation = call_operation(call);
    struct str *keys = arena_array(call->arena, count, sizeof *keys);
    const struct repeated *repeated;
    int32_t left = 0;

    for (unsigned i = 0; i < count && keys != NULL; i++) {
        bool has_id = !uuid_is_zero(&topics[i].id);

        keys[i] = has_id ? str_of_bytes(topics[i].id.bytes, sizeof topics[i].id) : topics[i].name;
        if (has_id != str_is_null(topics[i].name)) /* neither or both: a different error, not a duplicate */
            keys[i] = str_of(arena_printf(call->arena, "/%u", i));
    }
    repeated = keys == NULL ? NULL : repeated_find(call->arena, keys, count);
    if (repeated == NULL)
        return -1;
    for (unsigned i = 0; i < count; i++) {
        const char *fault = deletion_fault(&topics[i], repeated[repeated[i].first].count > 1);

        if (!call->env->options->delete_topic_enable) {
            topics[i].error = KAFKA_TOPIC_DELETION_DISABLED;
            topics[i].error_text = "Topic deletion is disabled.";
        } else if (fault != NULL) {
            topics[i].error = KAFKA_INVALID_REQUEST;
            topics[i].error_text = fault;
        } else {
            admit_deletion(call, operation, image, &topics[i]);
        }
        if (repeated[i].first == i)
            topics[left++] = topics[i];
    }
    return left;
}

struct topic_deletion {
    struct sliced sliced;
    const struct metadata_image *image; /* from before the deletion */
    struct metadata_deleted_topic *topics;
    struct delete_topics_response response;
    struct forwarding forwarding; /* in a cluster */
    uint32_t forwarded_count;
};

/* From this version on clients know THROTTLING_QUOTA_EXCEEDED. */
#define STRICT_FROM 5

static void count_deletion(struct call *call, const struct metadata_image *image,
                           struct metadata_deleted_topic *item)
{
    const struct metadata_topic *topic = item->error == KAFKA_NONE ? find_deleted(image, item) : NULL;

    if (topic == NULL || topic->internal ||
        throttle_mutate(&call->throttle, (uint32_t)topic->partition_count, call->version >= STRICT_FROM))
        return;
    item->error = KAFKA_THROTTLING_QUOTA_EXCEEDED;
    item->error_text = NULL;
}

static bool delete_some(struct call *call, struct sliced *sliced, uint32_t from, uint32_t to)
{
    struct topic_deletion *deletion = CONTAINER_OF(sliced, struct topic_deletion, sliced);

    for (uint32_t i = from; i < to; i++)
        count_deletion(call, deletion->image, &deletion->topics[i]);
    metadata_delete_topics(call->env->metadata, &deletion->topics[from], to - from, call->arena, &sliced->op);
    return true;
}

static bool add_deleted(struct call *call, struct sliced *sliced, uint32_t from, uint32_t to)
{
    struct topic_deletion *deletion = CONTAINER_OF(sliced, struct topic_deletion, sliced);

    (void)call;
    for (uint32_t i = from; i < to; i++) {
        const struct metadata_deleted_topic *topic = &deletion->topics[i];
        struct delete_topics_response_deletable_topic_result *result =
            &deletion->response.responses[deletion->response.responses_count++];

        message_init(&delete_topics_response_deletable_topic_result_schema, result);
        result->name = topic->name;
        result->topic_id = topic->id;
        result->error_code = topic->error;
        result->error_message = topic->error == KAFKA_NONE ? str_null() : str_of(topic->error_text);
    }
    return true;
}

static void end_deletion(struct call *call, struct sliced *sliced)
{
    struct topic_deletion *deletion = CONTAINER_OF(sliced, struct topic_deletion, sliced);

    call_respond(call, &deletion->response);
}

/* ---- in a cluster: the broker refuses the topics that are needed, and the controller gets the other topics
 * ---- */

bool deletion_names_owned_topic(struct call *call)
{
    const struct metadata_image *image;

    if (call->row->key != API_DELETE_TOPICS)
        return false;
    image = call_image(call);
    for (unsigned i = 0; i < count_named_topics(call); i++) {
        const struct metadata_deleted_topic item = named_topic_at(call, i);

        if (image == NULL || refusal_of_deletion(call, image, &item) != NULL)
            return true;
    }
    return false;
}

static struct str keep_forwarded_text(struct arena *arena, struct str text)
{
    return str_is_null(text) ? text : str_of(arena_str_dup(arena, text));
}

/* The controller's response is valid only during the callback. */
static void keep_forwarded_deletion(struct arena *arena,
                                    const struct delete_topics_response_deletable_topic_result *from,
                                    struct delete_topics_response_deletable_topic_result *to)
{
    *to = *from;
    to->name = keep_forwarded_text(arena, from->name);
    to->error_message = keep_forwarded_text(arena, from->error_message);
}

static void other_deletions_forwarded(struct forwarding *forwarding, enum kafka_error error, const void *body)
{
    struct topic_deletion *deletion = CONTAINER_OF(forwarding, struct topic_deletion, forwarding);
    const struct delete_topics_response *theirs = body;
    struct delete_topics_response *response = &deletion->response;

    if (error == KAFKA_NONE) {
        response->throttle_time_ms = theirs->throttle_time_ms;
        for (int32_t i = 0; i < theirs->responses_count && (uint32_t)i < deletion->forwarded_count; i++)
            keep_forwarded_deletion(forwarding->call->arena, &theirs->responses[i],
                                    &response->responses[response->responses_count++]);
    }
    forward_respond(forwarding, error, response);
}

/* Returns false if memory runs out. */
static bool forward_other_deletions(struct call *call, struct topic_deletion *deletion, unsigned count)
{
    const struct delete_topics_request *request = call->request;
    struct delete_topics_request *rest = arena_alloc_zero(call->arena, sizeof *rest);
    enum acl_operation operation = call_operation(call);

    if (rest == NULL || !MESSAGE_ARRAY(call->arena, rest->topics, count) ||
        !MESSAGE_ARRAY(call->arena, rest->topic_names, count))
        return false;
    rest->timeout_ms = request->timeout_ms;
    rest->topics_count = rest->topic_names_count = 0;
    for (unsigned i = 0; i < count; i++) {
        if (refusal_of_deletion(call, deletion->image, &deletion->topics[i]) != NULL) {
            admit_deletion(call, operation, deletion->image, &deletion->topics[i]);
            add_deleted(call, &deletion->sliced, i, i + 1);
        } else if (call->version >= IDS_FROM) {
            rest->topics[rest->topics_count++] = request->topics[i];
        } else {
            rest->topic_names[rest->topic_names_count++] = request->topic_names[i];
        }
    }
    deletion->forwarded_count = (uint32_t)(rest->topics_count + rest->topic_names_count);
    deletion->forwarding =
        (struct forwarding){.call = call,
                            .api_key = API_DELETE_TOPICS,
                            .version = call->version > 0 ? call->version : 1, /* Kafka 4 has no version 0 */
                            .body = rest,
                            .timeout_ms = FORWARD_TIMEOUT_MS,
                            .on_response = other_deletions_forwarded};
    if (deletion->forwarded_count == 0)
        call_respond(call, &deletion->response);
    else
        forward_request(&deletion->forwarding);
    return true;
}

void api_handle_delete_topics(struct call *call)
{
    unsigned count = count_named_topics(call);
    struct topic_deletion *deletion = arena_alloc_zero(call->arena, sizeof *deletion);
    int32_t left;

    if (deletion == NULL)
        goto fail;
    message_init(&delete_topics_response_schema, &deletion->response);
    deletion->image = call_image(call);
    deletion->topics = arena_array(call->arena, count, sizeof *deletion->topics);
    deletion->response.responses = arena_array(call->arena, count, sizeof *deletion->response.responses);
    if (deletion->image == NULL || deletion->topics == NULL || deletion->response.responses == NULL)
        goto fail;
    for (unsigned i = 0; i < count; i++)
        deletion->topics[i] = named_topic_at(call, i);
    if (in_cluster(call->env->peers)) {
        if (!forward_other_deletions(call, deletion, count))
            goto fail;
        return;
    }
    left = check_deletions(call, deletion->image, deletion->topics, count);
    if (left < 0)
        goto fail;
    deletion->sliced = (struct sliced){
        .change = delete_some, .changed = add_deleted, .end = end_deletion, .count = (uint32_t)left};
    sliced_begin(call, &deletion->sliced);
    return;

fail:
    call_fail(call, "out of memory");
}
