#include "broker/core/api/admin/extra_creation.h"

#include "broker/core/api/admin/config_entries.h"
#include "broker/core/api/admin/extra_changes.h"
#include "broker/core/api/admin/image_wait.h"
#include "broker/core/peers/in_cluster.h"
#include "broker/core/request/forward.h"
#include "broker/core/request/refusals.h"
#include "broker/core/request/sliced.h"
#include "common/os/logger.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"
#include "protocol/error_texts.h"

#include "msg/create_topics.h"

#include <stdlib.h>

#define VERSION_WITH_IDS 7

typedef struct create_topics_response_creatable_topic_result topic_result;

struct extra_topic {
    struct metadata_altered_resource resource;
    struct extra_change *change; /* NULL: nothing to store */
    topic_result *result;        /* set if the topic was created */
    topic_result *existing;      /* set if a topic had its name already */
};

struct extra_creation {
    struct extra_changes changes;
    struct stepped checks;
    void (*taken)(struct call *call, struct extra_creation *creation);
    struct extra_topic *topics; /* by index in the request */
    uint32_t count;
    struct create_topics_response *response;
    struct forwarding forwarding;
    struct image_wait links; /* of the existing topics */
};

static bool is_extra_topic_config(struct str name)
{
    return extra_config_find(METADATA_RESOURCE_TOPIC, name) != EXTRA_CONFIG_COUNT;
}

static bool has_extra_configs(const struct create_topics_request_creatable_topic *want)
{
    for (int32_t i = 0; i < want->configs_count; i++) {
        if (is_extra_topic_config(want->configs[i].name))
            return true;
    }
    return false;
}

bool extra_creation_is_needed(const struct call *call)
{
    const struct create_topics_request *request = call->request;

    for (int32_t i = 0; call->row->key == API_CREATE_TOPICS && i < request->topics_count; i++) {
        if (has_extra_configs(&request->topics[i]))
            return true;
    }
    return false;
}

/* A key keeps its partition only if a delay topic has as many partitions as its target. */
static void default_to_target_partitions(const struct extra_changes *changes,
                                         const struct extra_change *change,
                                         struct create_topics_request_creatable_topic *want)
{
    struct str name = change->values[EXTRA_TOPIC_DELIVER_TO];
    const struct metadata_topic *target = name.length == 0 ? NULL : metadata_topic_find(changes->image, name);

    if (target != NULL && target->partition_count > 0 && want->num_partitions == -1 &&
        want->assignments_count <= 0)
        want->num_partitions = target->partition_count;
}

static bool take_topic_extras(struct extra_creation *creation,
                              struct create_topics_request_creatable_topic *want, struct extra_topic *topic)
{
    struct metadata_config_change *all =
        arena_array(creation->changes.call->arena, (size_t)want->configs_count, sizeof *all);
    int32_t kept = 0;

    if (all == NULL)
        return false;
    topic->resource = (struct metadata_altered_resource){.type = METADATA_RESOURCE_TOPIC,
                                                         .name = want->name,
                                                         .changes = all,
                                                         .change_count = want->configs_count,
                                                         .replace = true};
    for (int32_t i = 0; i < want->configs_count; i++) {
        all[i] = (struct metadata_config_change){
            .name = want->configs[i].name, .value = want->configs[i].value, .op = METADATA_CONFIG_SET};
        if (!is_extra_topic_config(all[i].name))
            want->configs[kept++] = want->configs[i];
    }
    want->configs_count = kept;
    topic->change = extra_changes_take(&creation->changes, &topic->resource, true);
    if (topic->change != NULL)
        default_to_target_partitions(&creation->changes, topic->change, want);
    return true;
}

static bool check_created_extras(struct call *call, struct stepped *checks, uint32_t index)
{
    struct extra_creation *creation = CONTAINER_OF(checks, struct extra_creation, checks);
    const struct create_topics_request *request = call->request;

    return !has_extra_configs(&request->topics[index]) ||
           take_topic_extras(creation, &request->topics[index], &creation->topics[index]);
}

static void end_creation_checks(struct call *call, struct stepped *checks)
{
    struct extra_creation *creation = CONTAINER_OF(checks, struct extra_creation, checks);

    creation->taken(call, creation);
}

void extra_creation_begin(struct call *call,
                          void (*taken)(struct call *call, struct extra_creation *creation))
{
    uint32_t count = (uint32_t)((const struct create_topics_request *)call->request)->topics_count;
    struct extra_creation *creation = arena_alloc(call->arena, sizeof *creation);
    struct extra_topic *topics = arena_array(call->arena, count, sizeof *topics);

    if (creation == NULL || topics == NULL) {
        call_fail(call, "out of memory");
        return;
    }
    *creation = (struct extra_creation){
        .changes.call = call,
        .checks = {.visit = check_created_extras, .end = end_creation_checks, .count = count},
        .taken = taken,
        .topics = topics,
        .count = count};
    stepped_begin(call, &creation->checks);
}

bool extra_creation_prepare(struct extra_creation *creation, uint32_t index, struct metadata_new_topic *topic)
{
    const struct extra_topic *extra = &creation->topics[index];

    topic->error = extra->resource.error;
    topic->error_text = extra->resource.error_text;
    return extra->change == NULL || extra_changes_attach(&creation->changes, extra->change, topic);
}

/* ---- after the topics were created ---- */

/* The list is for information, so it stays as it is if memory runs out. */
static void list_created_extras(struct arena *arena, const struct extra_change *change, topic_result *result)
{
    size_t count = result->configs_count > 0 ? (size_t)result->configs_count : 0;
    struct create_topics_response_creatable_topic_configs *configs =
        count == 0 ? NULL : arena_array(arena, count + EXTRA_CONFIG_COUNT, sizeof *configs);

    if (configs == NULL)
        return;
    result->configs = memcpy(configs, result->configs, count * sizeof *configs);
    for (int i = 0; i < EXTRA_CONFIG_COUNT; i++) {
        struct str name = str_of(extra_config_rows[i]->name);
        int32_t at = 0;

        if (str_is_null(change->values[i]))
            continue;
        while (at < result->configs_count && !str_equal(configs[at].name, name)) /* Kafka lists its default */
            at++;
        if (at == result->configs_count)
            result->configs_count++;
        configs[at] = (struct create_topics_response_creatable_topic_configs){
            .name = name, .value = change->values[i], .config_source = SOURCE_TOPIC};
    }
}

/* Returns whether the request wants a delay topic, and the existing topic is none. That topic would accept
 * records and never deliver them. The creation of a queue checks and completes its parts itself. */
static bool lacks_delivery_link(const struct metadata_image *image, const struct extra_topic *topic)
{
    return topic->existing != NULL && topic->change->values[EXTRA_TOPIC_QUEUE].length == 0 &&
           topic->change->values[EXTRA_TOPIC_DELIVER_TO].length > 0 &&
           extra_config_stored(image, EXTRA_TOPIC_DELIVER_TO, topic->resource.name).length == 0;
}

/* In a cluster, another client may have created the same topic a moment ago, so that its link is on
 * its way. */
static bool have_links_arrived(struct image_wait *wait, const struct metadata_image *image)
{
    struct extra_creation *creation = CONTAINER_OF(wait, struct extra_creation, links);

    for (uint32_t i = 0; i < creation->count && in_cluster(creation->changes.call->env->peers); i++) {
        if (lacks_delivery_link(image, &creation->topics[i]))
            return false;
    }
    return true;
}

/* Setting the link here would deliver the records of a topic that may be unrelated, so the user must decide.
 * The error code stays TOPIC_ALREADY_EXISTS, because a script may set the link after that code. */
static void warn_of_unlinked_topic(const struct metadata_image *image, const struct extra_topic *topic)
{
    if (!lacks_delivery_link(image, topic) || metadata_topic_find(image, topic->resource.name) == NULL)
        return;
    topic->existing->error_message =
        STR_LITERAL(UNLINKED_TOPIC_TEXT
                    ". A client may have created it, or its creation was interrupted. "
                    "Give it all its penstock.* settings with penstock configs set, or choose another name.");
    LOG_WARN("relay.unlinked", "topic=%.*s effect=\"it accepts records and delivers none\"",
             STR_FORMAT(topic->resource.name));
}

static void respond_with_extras(struct image_wait *wait, const struct metadata_image *image)
{
    struct extra_creation *creation = CONTAINER_OF(wait, struct extra_creation, links);
    struct extra_changes *changes = &creation->changes;

    for (uint32_t i = 0; i < creation->count; i++) {
        const struct extra_topic *topic = &creation->topics[i];

        warn_of_unlinked_topic(image, topic);
        if (topic->result == NULL)
            continue;
        if (topic->resource.error == KAFKA_NONE) {
            list_created_extras(changes->call->arena, topic->change, topic->result);
        } else {
            topic->result->error_code = topic->resource.error;
            topic->result->error_message = str_of(topic->resource.error_text);
        }
    }
    call_respond(changes->call, creation->response);
}

static void await_existing_links(struct extra_changes *changes)
{
    struct extra_creation *creation = CONTAINER_OF(changes, struct extra_creation, changes);

    creation->links = (struct image_wait){.is_met = have_links_arrived, .end = respond_with_extras};
    image_wait_begin(changes->call, &creation->links);
}

void extra_creation_end(struct extra_creation *creation, struct create_topics_response *response)
{
    const struct create_topics_request *request = creation->changes.call->request;
    size_t count = (size_t)response->topics_count;

    qsort(response->topics, count, sizeof *response->topics, str_compare_elements);
    for (uint32_t i = 0; i < creation->count; i++) {
        struct extra_topic *topic = &creation->topics[i];
        topic_result *result;

        if (topic->change == NULL)
            continue;
        result = bsearch(&(topic_result){.name = topic->resource.name}, response->topics, count,
                         sizeof *result, str_compare_elements);
        if (result != NULL && result->error_code == KAFKA_TOPIC_ALREADY_EXISTS)
            topic->existing = result;
        if (result == NULL || result->error_code != KAFKA_NONE) {
            topic->resource.error = KAFKA_UNKNOWN_TOPIC_OR_PARTITION; /* so that nothing is stored */
            continue;
        }
        topic->result = result;
        topic->change->topic_id = result->topic_id;
    }
    creation->response = response;
    creation->changes.stored = await_existing_links;
    if (request->validate_only)
        await_existing_links(&creation->changes);
    else
        extra_changes_store(&creation->changes);
}

/* ---- in a cluster ---- */

/* Adds the results of the topics that were not forwarded. */
static void end_forwarded_creation(struct call *call)
{
    struct extra_creation *creation = call->state;
    struct create_topics_response *response = creation->response;
    size_t count = (size_t)response->topics_count;
    topic_result *results = arena_array(call->arena, count + creation->count, sizeof *results);

    if (results == NULL) {
        call_fail(call, "out of memory");
        return;
    }
    if (count > 0)
        memcpy(results, response->topics, count * sizeof *results);
    response->topics = results;
    for (uint32_t i = 0; i < creation->count; i++) {
        const struct metadata_altered_resource *resource = &creation->topics[i].resource;
        topic_result *result = &results[response->topics_count];

        if (resource->error == KAFKA_NONE)
            continue;
        message_init(&create_topics_response_creatable_topic_result_schema, result);
        result->name = resource->name;
        result->error_code = resource->error;
        result->error_message = str_of(resource->error_text);
        response->topics_count++;
    }
    extra_creation_end(creation, response);
}

static void topics_forwarded(struct forwarding *forwarding, enum kafka_error error, const void *response)
{
    struct extra_creation *creation = CONTAINER_OF(forwarding, struct extra_creation, forwarding);
    struct call *call = forwarding->call;

    if (error == KAFKA_UNSUPPORTED_VERSION)
        forward_close(call);
    else if (error != KAFKA_NONE)
        refuse_request(call, error);
    else if (message_copy(&create_topics_response_schema, VERSION_WITH_IDS, response, call->arena,
                          creation->response) != PST_OK)
        call_fail(call, "out of memory");
    else
        call_on_control(call, end_forwarded_creation);
}

void extra_creation_forward(struct call *call, struct extra_creation *creation)
{
    const struct create_topics_request *request = call->request;
    struct create_topics_request *body = arena_alloc(call->arena, sizeof *body);
    struct create_topics_request_creatable_topic *topics =
        arena_array(call->arena, creation->count, sizeof *topics);

    creation->response = arena_alloc_zero(call->arena, sizeof *creation->response);
    if (body == NULL || topics == NULL || creation->response == NULL) {
        call_fail(call, "out of memory");
        return;
    }
    *body = *request;
    body->topics = topics;
    body->topics_count = 0;
    for (uint32_t i = 0; i < creation->count; i++) {
        if (creation->topics[i].resource.error == KAFKA_NONE)
            topics[body->topics_count++] = request->topics[i];
    }
    forward_fill_topic_defaults(call->env->options, body);
    call->state = creation;
    creation->forwarding = (struct forwarding){.call = call,
                                               .api_key = API_CREATE_TOPICS,
                                               .version = VERSION_WITH_IDS,
                                               .body = body,
                                               .timeout_ms = FORWARD_TIMEOUT_MS,
                                               .on_response = topics_forwarded};
    if (body->topics_count == 0)
        end_forwarded_creation(call);
    else
        forward_request(&creation->forwarding);
}
