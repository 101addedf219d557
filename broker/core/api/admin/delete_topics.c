/* DeleteTopics: turns the request into metadata operations and reports their results. Thread: control. */
#include "broker/core/options/options.h"
#include "broker/core/request/call_access.h"
#include "broker/core/request/handlers.h"
#include "broker/core/request/lookup.h"
#include "broker/core/request/sliced.h"
#include "common/repeated.h"
#include "protocol/error_codes.h"

#include "msg/delete_topics.h"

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
            topics[i].error = authorize_deletion(call, operation, image, &topics[i]);
            topics[i].error_text = "Topic authorization failed.";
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
    call_respond(call, &CONTAINER_OF(sliced, struct topic_deletion, sliced)->response);
}

void api_handle_delete_topics(struct call *call)
{
    const struct delete_topics_request *request = call->request;
    bool by_state = call->version >= 6;
    unsigned count = (unsigned)(by_state ? request->topics_count : request->topic_names_count);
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
    for (unsigned i = 0; i < count; i++) {
        deletion->topics[i].name = by_state ? request->topics[i].name : request->topic_names[i];
        if (by_state)
            deletion->topics[i].id = request->topics[i].topic_id;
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
