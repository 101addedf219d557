#include "broker/core/api/admin/extra_creation.h"

#include "broker/core/api/admin/config_entries.h"
#include "broker/core/api/admin/extra_changes.h"
#include "broker/core/api/admin/image_wait.h"
#include "broker/core/metadata/configs/closed_topics.h"
#include "broker/core/peers/in_cluster.h"
#include "broker/core/request/call_access.h"
#include "broker/core/request/forward.h"
#include "broker/core/request/refusals.h"
#include "broker/core/request/sliced.h"
#include "common/os/logger.h"
#include "protocol/access/topic_name.h"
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
    bool is_foreign;             /* this request has certainly not created it */
};

struct extra_creation {
    struct extra_changes changes;
    struct stepped checks;
    void (*taken)(struct call *call, struct extra_creation *creation);
    struct extra_topic *topics; /* by index in the request */
    uint32_t count;
    struct create_topics_response *response;
    struct forwarding forwarding;
    struct image_wait links;       /* of the existing topics */
    struct metadata_config *marks; /* room for one for each topic; see closed_topics.h */
    struct metadata_op op;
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
    LOG_WARN("relay.unlinked", "topic=%.*s effect=\"it delivers no records\"",
             STR_FORMAT(topic->resource.name));
}

static void respond_to_creation(struct metadata_op *op)
{
    struct extra_creation *creation = CONTAINER_OF(op, struct extra_creation, op);

    call_respond(creation->changes.call, creation->response);
}

/* A topic that has appeared after the mark keeps it until it has a link. The controllers may have executed
 * this request twice, and then report its own topic as existing. */
static void remove_needless_marks(struct call *call)
{
    struct extra_creation *creation = call->state;
    const struct metadata_image *image = metadata_acquire(call->env->metadata);
    unsigned count = 0;

    for (uint32_t i = 0; i < creation->count; i++) {
        const struct extra_topic *topic = &creation->topics[i];

        if (topic->change != NULL && !str_is_null(topic->change->link_mark) && topic->result == NULL &&
            (topic->is_foreign ||
             (topic->existing != NULL && !topic_awaits_link(image, topic->resource.name))))
            creation->marks[count++] =
                (struct metadata_config){.name = topic->change->link_mark, .value = str_null()};
    }
    metadata_release(image);
    creation->op = (struct metadata_op){.done = respond_to_creation};
    if (count == 0)
        respond_to_creation(&creation->op);
    else
        metadata_store_extra_configs(call->env->metadata, creation->marks, count, call->arena, &creation->op);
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
    changes->call->state = creation;
    if (creation->marks == NULL)
        call_respond(changes->call, creation->response);
    else
        call_on_control(changes->call, remove_needless_marks);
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
        else if (result != NULL && result->error_code != KAFKA_NONE)
            topic->is_foreign |= result->error_code != KAFKA_REQUEST_TIMED_OUT &&
                                 result->error_code != KAFKA_NOT_CONTROLLER &&
                                 result->error_code != KAFKA_UNKNOWN_SERVER_ERROR;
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

/* This broker's image has the marks now, and so also the topics that are older. */
static void note_older_topics(struct extra_creation *creation)
{
    const struct metadata_image *image = metadata_acquire(creation->changes.call->env->metadata);

    for (uint32_t i = 0; i < creation->count; i++) {
        struct extra_topic *topic = &creation->topics[i];

        topic->is_foreign = topic->change != NULL && metadata_topic_find(image, topic->resource.name) != NULL;
    }
    metadata_release(image);
}

static void forward_marked_creation(struct metadata_op *op)
{
    struct extra_creation *creation = CONTAINER_OF(op, struct extra_creation, op);
    struct call *call = creation->changes.call;
    const struct create_topics_request *request = call->request;
    struct create_topics_request *body = arena_alloc(call->arena, sizeof *body);
    struct create_topics_request_creatable_topic *topics =
        arena_array(call->arena, creation->count, sizeof *topics);

    creation->response = arena_alloc_zero(call->arena, sizeof *creation->response);
    if (op->error != KAFKA_NONE) {
        refuse_request(call, op->error);
        return;
    }
    if (body == NULL || topics == NULL || creation->response == NULL) {
        call_fail(call, "out of memory");
        return;
    }
    note_older_topics(creation);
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

/* A mark must not close the topic of a user who may not create it. */
static bool needs_link_mark(const struct extra_creation *creation, const struct extra_topic *topic)
{
    const struct call *call = creation->changes.call;

    return topic->change != NULL && topic->change->values[EXTRA_TOPIC_DELIVER_TO].length > 0 &&
           !((const struct create_topics_request *)call->request)->validate_only &&
           topic_name_is_valid(topic->resource.name) &&
           metadata_topic_find(creation->changes.image, topic->resource.name) == NULL &&
           call_may(call, call_operation(call), ACL_TOPIC, topic->resource.name);
}

/* Returns false if out of memory. */
static bool list_link_marks(struct extra_creation *creation, unsigned *ret_count)
{
    struct arena *arena = creation->changes.call->arena;

    creation->marks = arena_array(arena, creation->count, sizeof *creation->marks);
    for (uint32_t i = 0; i < creation->count && creation->marks != NULL; i++) {
        const struct extra_topic *topic = &creation->topics[i];
        char text[UUID_TEXT_LENGTH + 1];
        struct uuid id;

        if (!needs_link_mark(creation, topic))
            continue;
        id = uuid_random();
        uuid_format(&id, text);
        topic->change->link_mark =
            str_of(arena_printf(arena, LINK_MARK_PREFIX "%.*s/%s", STR_FORMAT(topic->resource.name), text));
        if (str_is_null(topic->change->link_mark))
            return false;
        creation->marks[(*ret_count)++] =
            (struct metadata_config){.name = topic->change->link_mark, .value = STR_LITERAL("true")};
    }
    return creation->marks != NULL;
}

void extra_creation_forward(struct call *call, struct extra_creation *creation)
{
    unsigned count = 0;

    creation->op = (struct metadata_op){.done = forward_marked_creation};
    if (!list_link_marks(creation, &count))
        call_fail(call, "out of memory");
    else if (count == 0)
        forward_marked_creation(&creation->op);
    else
        metadata_store_extra_configs(call->env->metadata, creation->marks, count, call->arena, &creation->op);
}
