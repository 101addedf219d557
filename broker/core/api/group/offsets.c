/* OffsetCommit, OffsetFetch, OffsetDelete: the committed offsets of groups. */
#include "broker/core/group/core/offset_requests.h"
#include "broker/core/request/call_access.h"
#include "broker/core/request/coordinator_call.h"
#include "broker/core/request/handlers.h"
#include "broker/core/request/lookup.h"
#include "broker/core/security/audit.h"
#include "protocol/error_codes.h"
#include "protocol/message_array.h"

#include "msg/offset_commit.h"
#include "msg/offset_delete.h"
#include "msg/offset_fetch.h"

/* Unauthorized topics and unknown topic ids are removed from a request before the coordinator sees it, and
 * get their error in the response. call_sort_topics moves them behind the other topics. */

#define VERSION_OF_TOPIC_IDS 10 /* of OffsetCommit and OffsetFetch */

/* ---- OffsetCommit ---- */

/* Adds the request's next topic, with the error on each partition. Returns false if memory runs out. */
static bool add_commit_error(struct call *call, struct offset_commit_response *response,
                             enum kafka_error error)
{
    const struct offset_commit_request *request = call->request;
    const struct offset_commit_request_topic *topic = &request->topics[response->topics_count];
    struct offset_commit_response_topic *result = &response->topics[response->topics_count++];

    result->name = topic->name;
    result->topic_id = topic->topic_id;
    if (!MESSAGE_ARRAY(call->arena, result->partitions, topic->partitions_count))
        return false;
    for (int32_t k = 0; k < topic->partitions_count; k++)
        result->partitions[k] =
            (struct offset_commit_response_partition){topic->partitions[k].partition_index, error};
    return true;
}

/* Completes a response that has the allowed topics. Returns false if memory runs out. */
static bool add_removed_commits(struct call *call, struct offset_commit_response *response)
{
    const struct offset_commit_request *request = call->request;

    while (response->topics_count < request->topics_count)
        if (!add_commit_error(call, response,
                              error_of_removed_topic(request->topics[response->topics_count].name)))
            return false;
    return true;
}

static void mark_unknown_commits(const struct call *call, struct offset_commit_response *response)
{
    const struct metadata_image *image = metadata_acquire(call->env->metadata);

    for (int32_t i = 0; i < response->topics_count; i++) {
        struct offset_commit_response_topic *topic = &response->topics[i];

        for (int32_t k = 0; k < topic->partitions_count; k++)
            if (!metadata_has_partition(image, topic->name, topic->partitions[k].partition_index))
                topic->partitions[k].error_code = KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    }
    metadata_release(image);
}

static int32_t sort_commit_topics(struct call *call)
{
    const struct offset_commit_request *request = call->request;

    return call_sort_topics(call, ACL_READ, request->topics, request->topics_count, sizeof *request->topics);
}

/* A retriable error also covers unknown partitions, because the coordinator may have newer metadata. */
static bool fill_commit_refusal(struct call *call, enum kafka_error error,
                                struct offset_commit_response *response)
{
    const struct offset_commit_request *request = call->request;
    bool may_read_group = error != KAFKA_GROUP_AUTHORIZATION_FAILED;
    int32_t count = may_read_group ? sort_commit_topics(call) : request->topics_count;

    response->topics = arena_array(call->arena, (size_t)request->topics_count, sizeof *response->topics);
    if (response->topics == NULL)
        return false;
    while (response->topics_count < count)
        if (!add_commit_error(call, response, error))
            return false;
    if (may_read_group && !kafka_error_is_retriable(error))
        mark_unknown_commits(call, response);
    return add_removed_commits(call, response);
}

static void refuse_commit(struct call *call, enum kafka_error error)
{
    CALL_RESPONSE(offset_commit_response, response);
    if (fill_commit_refusal(call, error, &response))
        call_respond(call, &response);
    else
        call_fail(call, "out of memory");
}

static void prepare_commit_response(struct call *call, const void *shard_response)
{
    const struct offset_commit_request *request = call->request;
    struct offset_commit_response response = *(const struct offset_commit_response *)shard_response;
    struct offset_commit_response_topic *topics =
        arena_array(call->arena, (size_t)request->topics_count, sizeof *topics);

    if (topics == NULL)
        return; /* without a response, the connection closes */
    if (response.topics_count > 0)
        memcpy(topics, response.topics, (size_t)response.topics_count * sizeof *topics);
    response.topics = topics;
    if (add_removed_commits(call, &response))
        call_prepare(call, &response);
}

/* Returns false if memory runs out. */
static bool name_commit_topics(struct call *call)
{
    const struct offset_commit_request *request = call->request;
    const struct metadata_image *image = call_image(call);

    if (image == NULL)
        return false;
    for (int32_t i = 0; i < request->topics_count; i++)
        request->topics[i].name = name_of_topic_id(image, &request->topics[i].topic_id);
    return true;
}

void api_handle_offset_commit(struct call *call)
{
    const struct offset_commit_request *request = call->request;
    struct offset_commit_request *part;
    int32_t allowed;

    if (call->version >= VERSION_OF_TOPIC_IDS && !name_commit_topics(call)) {
        call_fail(call, "out of memory");
        return;
    }
    allowed = sort_commit_topics(call);
    if (allowed == request->topics_count) {
        group_call(call, request->group_id, offset_commit, refuse_commit);
        return;
    }
    part = arena_alloc(call->arena, sizeof *part);
    if (part == NULL) {
        call_fail(call, "out of memory");
        return;
    }
    *part = *request;
    part->topics_count = allowed;
    group_call_in_part(call, request->group_id, offset_commit, part, prepare_commit_response, refuse_commit);
}

/* ---- OffsetDelete ---- */

static void log_deleted_offsets(const struct call *call, struct str group_id,
                                const struct offset_delete_response_topic *topic)
{
    struct audit_text group, name;
    int32_t deleted = 0;

    for (int32_t k = 0; k < topic->partitions_count; k++)
        if (topic->partitions[k].error_code == KAFKA_NONE)
            deleted++;
    if (deleted > 0)
        audit_change(call->principal, "group.offsets.deleted", "group=\"%s\" topic=\"%s\" partitions=%d",
                     audit_escape(group_id, &group), audit_escape(topic->name, &name), deleted);
}

static void prepare_delete_response(struct call *call, const void *shard_response)
{
    const struct offset_delete_request *request = call->request;
    struct offset_delete_response response = *(const struct offset_delete_response *)shard_response;
    struct offset_delete_response_topic *topics =
        arena_array(call->arena, (size_t)request->topics_count, sizeof *topics);

    if (topics == NULL)
        return; /* without a response, the connection closes */
    if (response.topics_count > 0)
        memcpy(topics, response.topics, (size_t)response.topics_count * sizeof *topics);
    response.topics = topics;
    while (response.topics_count < request->topics_count) {
        const struct offset_delete_request_topic *topic = &request->topics[response.topics_count];
        struct offset_delete_response_topic *result = &response.topics[response.topics_count++];

        result->name = topic->name;
        if (!MESSAGE_ARRAY(call->arena, result->partitions, topic->partitions_count))
            return;
        for (int32_t k = 0; k < topic->partitions_count; k++)
            result->partitions[k] = (struct offset_delete_response_partition){
                topic->partitions[k].partition_index, KAFKA_TOPIC_AUTHORIZATION_FAILED};
    }
    for (int32_t i = 0; i < response.topics_count; i++)
        log_deleted_offsets(call, request->group_id, &response.topics[i]);
    call_prepare(call, &response);
}

void api_handle_offset_delete(struct call *call)
{
    const struct offset_delete_request *request = call->request;
    struct offset_delete_request *part = arena_alloc(call->arena, sizeof *part);

    if (part == NULL) {
        call_fail(call, "out of memory");
        return;
    }
    *part = *request;
    part->topics_count =
        call_sort_topics(call, ACL_READ, request->topics, request->topics_count, sizeof *request->topics);
    group_call_in_part(call, request->group_id, offset_delete, part, prepare_delete_response, call_refuse);
}

/* ---- OffsetFetch: one group before version 8, then several; the coordinator uses the newer form ---- */

#define VERSION_OF_GROUPS 8

typedef struct offset_fetch_request_group wanted_group;
typedef struct offset_fetch_response_group fetched_group;

struct offset_fetching {
    struct offsets_wanted here; /* the body of the current shard request */
    wanted_group allowed;       /* the current group, with only the topics that the principal may describe */
    wanted_group *wanted;
    fetched_group *fetched;
};

static void fetch_prepare(struct call_series *series)
{
    struct offset_fetching *fetching = series->response;

    fetching->allowed = fetching->wanted[series->index];
    if (fetching->allowed.topics_count > 0)
        fetching->allowed.topics_count =
            call_sort_topics(series->call, ACL_DESCRIBE, fetching->allowed.topics,
                             fetching->allowed.topics_count, sizeof *fetching->allowed.topics);
    fetching->here.group = &fetching->allowed;
    series->request.run = offset_fetch;
    series->request.body = &fetching->here;
    series->id = fetching->allowed.group_id;
}

/* Consumers before 3.9 do not expect COORDINATOR_NOT_AVAILABLE from a coordinator that exists.
 * NOT_COORDINATOR makes them retry. */
static void fetch_refused(struct call_series *series, enum kafka_error error)
{
    const struct offset_fetching *fetching = series->response;

    if (error == KAFKA_COORDINATOR_NOT_AVAILABLE && series->partition >= 0)
        error = KAFKA_NOT_COORDINATOR;
    fetching->fetched[series->index] =
        (fetched_group){.group_id = fetching->wanted[series->index].group_id, .error_code = error};
}

/* Adds the wanted topics from index `from` on. Each partition gets `group_error`, or without one the reason
 * why its topic was removed. Returns false if memory runs out. */
static bool add_refused_topics(struct call *call, const wanted_group *wanted, int32_t from,
                               enum kafka_error group_error, fetched_group *group)
{
    struct offset_fetch_response_topics *topics =
        arena_array(call->arena, (size_t)wanted->topics_count, sizeof *topics);

    if (topics == NULL)
        return false;
    if (group->topics_count > 0)
        memcpy(topics, group->topics, (size_t)group->topics_count * sizeof *topics);
    group->topics = topics;
    for (int32_t i = from; i < wanted->topics_count; i++) {
        struct offset_fetch_response_topics *topic = &topics[group->topics_count++];
        int32_t count = wanted->topics[i].partition_indexes_count;
        enum kafka_error error =
            group_error != KAFKA_NONE ? group_error : error_of_removed_topic(wanted->topics[i].name);

        topic->name = wanted->topics[i].name;
        topic->topic_id = wanted->topics[i].topic_id;
        if (!MESSAGE_ARRAY(call->arena, topic->partitions, count))
            return false;
        for (int32_t k = 0; k < count; k++)
            topic->partitions[k] = (struct offset_fetch_response_partitions){
                .partition_index = wanted->topics[i].partition_indexes[k],
                .committed_offset = -1,
                .committed_leader_epoch = -1,
                .metadata = STR_LITERAL(""),
                .error_code = error};
    }
    return true;
}

/* Copies both the names, which the ACLs need, and the ids. A response with ids omits the topics that have
 * none. Returns false if memory runs out. */
static bool copy_fetched_group(struct call *call, const fetched_group *from, fetched_group *ret)
{
    if (message_copy(&offset_fetch_response_group_schema, VERSION_OF_TOPIC_IDS - 1, from, call->arena, ret) !=
        PST_OK)
        return false;
    if (call->version < VERSION_OF_TOPIC_IDS)
        return true;
    ret->topics_count = 0;
    for (int32_t i = 0; i < from->topics_count; i++) {
        ret->topics[i].topic_id = from->topics[i].topic_id;
        if (!uuid_is_zero(&ret->topics[i].topic_id))
            ret->topics[ret->topics_count++] = ret->topics[i];
    }
    return true;
}

/* If the request is for all topics, the ones that the principal may not describe are omitted. */
static void on_offset_fetch_response(struct call_series *series, const void *response)
{
    const struct offset_fetching *fetching = series->response;
    const wanted_group *wanted = &fetching->wanted[series->index];
    int32_t allowed = fetching->allowed.topics_count;
    fetched_group *group = &fetching->fetched[series->index];
    bool is_copied = copy_fetched_group(series->call, response, group);

    if (is_copied && wanted->topics_count < 0)
        group->topics_count = call_sort_topics(series->call, ACL_DESCRIBE, group->topics, group->topics_count,
                                               sizeof *group->topics);
    else if (is_copied && allowed < wanted->topics_count)
        is_copied = add_refused_topics(series->call, wanted, allowed, KAFKA_NONE, group);
    if (!is_copied)
        fetch_refused(series, KAFKA_UNKNOWN_SERVER_ERROR);
}

static bool fill_single(struct call *call, const fetched_group *group, struct offset_fetch_response *response)
{
    if (!MESSAGE_ARRAY(call->arena, response->topics, group->topics_count))
        return false;
    for (int32_t i = 0; i < group->topics_count; i++) {
        struct offset_fetch_response_topic *topic = &response->topics[i];
        const struct offset_fetch_response_topics *from = &group->topics[i];

        topic->name = from->name;
        if (!MESSAGE_ARRAY(call->arena, topic->partitions, from->partitions_count))
            return false;
        for (int32_t k = 0; k < from->partitions_count; k++)
            topic->partitions[k] = (struct offset_fetch_response_partition){
                .partition_index = from->partitions[k].partition_index,
                .committed_offset = from->partitions[k].committed_offset,
                .committed_leader_epoch = from->partitions[k].committed_leader_epoch,
                .metadata = from->partitions[k].metadata,
                .error_code = from->partitions[k].error_code};
    }
    return true;
}

/* Before version 2 there is no top-level error code, so each partition carries the error. */
static bool fill_errors(struct call *call, const wanted_group *wanted, enum kafka_error error,
                        struct offset_fetch_response *response)
{
    fetched_group group = {0};

    response->error_code = call->version >= 2 ? error : KAFKA_NONE;
    return call->version >= 2 ||
           (add_refused_topics(call, wanted, 0, error, &group) && fill_single(call, &group, response));
}

static void fetch_end(struct call_series *series)
{
    struct call *call = series->call;
    const struct offset_fetching *fetching = series->response;
    const fetched_group *first = &fetching->fetched[0];
    bool filled = true;

    CALL_RESPONSE(offset_fetch_response, response);
    if (call->version >= VERSION_OF_GROUPS) {
        response.groups = fetching->fetched;
        response.groups_count = series->count;
    } else if (first->error_code != KAFKA_NONE) {
        filled = fill_errors(call, &fetching->wanted[0], first->error_code, &response);
    } else {
        filled = fill_single(call, first, &response);
    }
    if (filled)
        call_respond(call, &response);
    else
        call_fail(call, "out of memory");
}

static const struct call_series_kind fetch_series = {.prepare = fetch_prepare,
                                                     .on_response = on_offset_fetch_response,
                                                     .refused = fetch_refused,
                                                     .end = fetch_end};

static bool as_group(struct call *call, const struct offset_fetch_request *request, wanted_group *ret)
{
    message_init(&offset_fetch_request_group_schema, ret);
    ret->group_id = request->group_id;
    ret->topics_count = request->topics_count;
    if (request->topics_count < 0)
        return true;
    ret->topics = arena_array(call->arena, (size_t)request->topics_count, sizeof *ret->topics);
    for (int32_t i = 0; i < request->topics_count && ret->topics != NULL; i++) {
        ret->topics[i].name = request->topics[i].name;
        ret->topics[i].partition_indexes = request->topics[i].partition_indexes;
        ret->topics[i].partition_indexes_count = request->topics[i].partition_indexes_count;
    }
    return ret->topics != NULL;
}

/* Returns false if memory runs out. */
static bool name_wanted_topics(struct call *call, wanted_group *groups, int32_t count)
{
    const struct metadata_image *image = call_image(call);

    if (image == NULL)
        return false;
    for (int32_t i = 0; i < count; i++)
        for (int32_t k = 0; k < groups[i].topics_count; k++)
            groups[i].topics[k].name = name_of_topic_id(image, &groups[i].topics[k].topic_id);
    return true;
}

void api_handle_offset_fetch(struct call *call)
{
    const struct offset_fetch_request *request = call->request;
    bool several = call->version >= VERSION_OF_GROUPS;
    int32_t count = several ? request->groups_count : 1;
    struct offset_fetching *fetching = arena_alloc_zero(call->arena, sizeof *fetching);

    if (fetching == NULL)
        goto fail;
    fetching->here.require_stable = request->require_stable;
    fetching->fetched = arena_array(call->arena, (size_t)count, sizeof *fetching->fetched);
    fetching->wanted = several ? request->groups : arena_alloc_zero(call->arena, sizeof *fetching->wanted);
    if (fetching->fetched == NULL || fetching->wanted == NULL ||
        (!several && !as_group(call, request, fetching->wanted)))
        goto fail;
    if (call->version >= VERSION_OF_TOPIC_IDS && !name_wanted_topics(call, fetching->wanted, count))
        goto fail;
    group_series_begin(call, &fetch_series, count, fetching);
    return;

fail:
    call_fail(call, "out of memory");
}
