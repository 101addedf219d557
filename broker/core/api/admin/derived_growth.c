#include "broker/core/api/admin/derived_growth.h"

#include "broker/core/metadata/configs/mirrored_topics.h"
#include "broker/core/metadata/configs/queue_configs.h"
#include "broker/core/metadata/configs/schemas_topic.h"
#include "broker/core/replication/copy_notes.h"
#include "broker/core/request/forward.h"
#include "broker/core/request/lookup.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

#include "msg/create_partitions.h"

typedef struct create_partitions_response_topic_result growth_result;

struct partial_growth {
    struct forwarding forwarding;
    struct create_partitions_request rest;
    /* It begins with the refusals, and has room for a result for each topic of the request. */
    struct create_partitions_response response;
};

static const char growth_of_copy[] =
    "The topic is a copy of another cluster's topic. Add the partitions there.";

enum kafka_error derived_growth_error(const char *fault)
{
    return fault == growth_of_copy ? KAFKA_POLICY_VIOLATION : KAFKA_INVALID_PARTITIONS;
}

/* A source partition that moves to an added partition goes on at the position that its former one
 * has noted. */
static bool lacks_stop_positions(const struct metadata_image *image, const struct metadata_topic *topic)
{
    struct copy_pair pair;

    for (unsigned cursor = 0; extra_copy_pair_next(image, &topic->id, &cursor, &pair);) {
        if (unlink_is_pending(image, topic, &pair.source, topic->partition_count))
            return true;
    }
    return false;
}

const char *derived_growth_fault(const struct call *call, const struct metadata_image *image, struct str name,
                                 int32_t count)
{
    const struct metadata_topic *topic = metadata_topic_find(image, name);
    const struct metadata_topic *source;

    if (topic == NULL || count <= topic->partition_count)
        return NULL;
    if (topic_is_mirror_copy(image, name))
        return growth_of_copy;
    if (is_owned_schemas_topic(image, call->env->options, name))
        return SCHEMAS_TOPIC_REFUSAL "It must keep its one partition.";
    if (lacks_stop_positions(image, topic))
        return "The topic has not stored how far it had copied its former source, so new partitions could "
               "get records "
               "twice. Try again. If that fails, set penstock.copy.of to that source, let it catch up, and "
               "remove it again.";
    source = copy_link_source(image, name);
    if (source == NULL || source->partition_count <= topic->partition_count)
        return queue_growth_fault(image, name);
    return "The topic has fewer partitions than its source (penstock.copy.of), so records would be copied "
           "into the new partitions a second time. Create a new filtered topic with more partitions instead.";
}

bool derived_growth_is_refused(struct call *call)
{
    const struct create_partitions_request *request = call->request;
    const struct metadata_image *image;

    if (call->row->key != API_CREATE_PARTITIONS)
        return false;
    image = call_image(call);
    for (int32_t i = 0; i < request->topics_count; i++) {
        if (image == NULL ||
            derived_growth_fault(call, image, request->topics[i].name, request->topics[i].count) != NULL)
            return true;
    }
    return false;
}

static void partial_growth_forwarded(struct forwarding *forwarding, enum kafka_error error, const void *body)
{
    struct partial_growth *growth = CONTAINER_OF(forwarding, struct partial_growth, forwarding);
    const struct create_partitions_response *theirs = body;
    struct create_partitions_response *response = &growth->response;

    if (error == KAFKA_UNSUPPORTED_VERSION) {
        forward_close(forwarding->call);
        return;
    }
    for (int32_t i = 0; i < growth->rest.topics_count; i++) {
        if (error != KAFKA_NONE)
            response->results[response->results_count++] =
                (growth_result){growth->rest.topics[i].name, error, str_of(kafka_error_text(error))};
        else if (i < theirs->results_count)
            response->results[response->results_count++] = theirs->results[i];
    }
    if (error == KAFKA_NONE)
        response->throttle_time_ms = theirs->throttle_time_ms;
    call_respond(forwarding->call, response);
}

void derived_growth_forward(struct call *call)
{
    const struct create_partitions_request *request = call->request;
    const struct metadata_image *image = call_image(call);
    struct partial_growth *growth = arena_alloc_zero(call->arena, sizeof *growth);
    size_t count = (size_t)request->topics_count;
    struct create_partitions_request_topic *others = arena_array(call->arena, count, sizeof *others);
    growth_result *results = arena_array(call->arena, count, sizeof *results);

    if (image == NULL || growth == NULL || others == NULL || results == NULL) {
        call_fail(call, "out of memory");
        return;
    }
    message_init(&create_partitions_response_schema, &growth->response);
    growth->response.results = results;
    growth->rest = *request;
    growth->rest.topics = others;
    growth->rest.topics_count = 0;
    for (size_t i = 0; i < count; i++) {
        struct str name = request->topics[i].name;
        const char *fault = derived_growth_fault(call, image, name, request->topics[i].count);

        if (fault == NULL)
            others[growth->rest.topics_count++] = request->topics[i];
        else if (call_authorize(call, ACL_ALTER, ACL_TOPIC, name) != KAFKA_NONE)
            results[growth->response.results_count++] =
                (growth_result){name, KAFKA_TOPIC_AUTHORIZATION_FAILED, str_null()};
        else
            results[growth->response.results_count++] =
                (growth_result){name, derived_growth_error(fault), str_of(fault)};
    }
    growth->forwarding = (struct forwarding){.call = call,
                                             .api_key = API_CREATE_PARTITIONS,
                                             .version = call->version,
                                             .body = &growth->rest,
                                             .timeout_ms = FORWARD_TIMEOUT_MS,
                                             .on_response = partial_growth_forwarded};
    if (growth->rest.topics_count == 0)
        call_respond(call, &growth->response);
    else
        forward_request(&growth->forwarding);
}
