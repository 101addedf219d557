/* ElectLeaders, AlterPartitionReassignments and ListPartitionReassignments on a standalone broker. With
 * one node there is little to choose from, and the responses say so as Kafka's would. */
#include "broker/core/request/call_access.h"
#include "broker/core/request/handlers.h"
#include "broker/core/request/lookup.h"
#include "protocol/error_codes.h"
#include "protocol/message_array.h"
#include "protocol/replica_log.h"

#include "msg/alter_partition_reassignments.h"
#include "msg/elect_leaders.h"
#include "msg/list_partition_reassignments.h"

#include <stdlib.h>

/* ---- ElectLeaders ---- */

static void elect(struct call *call, const struct metadata_image *image, struct str name, int32_t index,
                  struct elect_leaders_response_partition_result *ret)
{
    const struct elect_leaders_request *request = call->request;
    const struct metadata_topic *topic = metadata_topic_find(image, name);

    ret->partition_id = index;
    if (request->election_type != ELECT_PREFERRED && request->election_type != ELECT_UNCLEAN) {
        ret->error_code = KAFKA_INVALID_REQUEST;
        ret->error_message =
            str_of(arena_printf(call->arena, "Unknown election type %d", request->election_type));
    } else if (topic == NULL) {
        ret->error_code = KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
        ret->error_message = str_of(arena_printf(call->arena, "No such topic as %.*s", STR_FORMAT(name)));
    } else if (index < 0 || index >= topic->partition_count) {
        ret->error_code = KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
        ret->error_message =
            str_of(arena_printf(call->arena, "No such partition as %.*s-%d", STR_FORMAT(name), index));
    } else if (topic->partitions[index]->leader != METADATA_NO_LEADER) {
        ret->error_code = KAFKA_ELECTION_NOT_NEEDED;
        ret->error_message = STR_LITERAL("Leader election not needed for topic partition.");
    } else { /* a replica that could be the leader would already be the leader */
        ret->error_code = request->election_type == ELECT_PREFERRED ? KAFKA_PREFERRED_LEADER_NOT_AVAILABLE
                                                                    : KAFKA_ELIGIBLE_LEADERS_NOT_AVAILABLE;
        ret->error_message = STR_LITERAL("No replica is available to become the leader.");
    }
}

static bool elect_wanted(struct call *call, const struct metadata_image *image,
                         struct elect_leaders_response *response)
{
    const struct elect_leaders_request *request = call->request;

    if (!MESSAGE_ARRAY(call->arena, response->replica_election_results, request->topic_partitions_count))
        return false;
    for (int32_t i = 0; i < request->topic_partitions_count; i++) {
        const struct elect_leaders_request_topic_partitions *want = &request->topic_partitions[i];
        struct elect_leaders_response_replica_election_result *result =
            &response->replica_election_results[i];

        result->topic = want->topic;
        if (!MESSAGE_ARRAY(call->arena, result->partition_result, want->partitions_count))
            return false;
        for (int32_t k = 0; k < want->partitions_count; k++)
            elect(call, image, want->topic, want->partitions[k], &result->partition_result[k]);
    }
    return true;
}

/* Handles a request for all partitions: lists every topic, with only the partitions that needed an
 * election. */
static bool elect_all(struct call *call, const struct metadata_image *image,
                      struct elect_leaders_response *response)
{
    size_t count;
    const struct metadata_topic **topics = metadata_topics_sorted(image, &count);
    bool filled = true;

    if (topics == NULL)
        return count == 0;
    response->replica_election_results =
        arena_array(call->arena, count, sizeof *response->replica_election_results);
    for (size_t i = 0; i < count && filled; i++) {
        struct elect_leaders_response_replica_election_result *result;

        filled = response->replica_election_results != NULL;
        if (!filled)
            break;
        result = &response->replica_election_results[response->replica_election_results_count++];
        result->topic = metadata_topic_name(topics[i]);
        result->partition_result =
            arena_array(call->arena, (size_t)topics[i]->partition_count, sizeof *result->partition_result);
        filled = result->partition_result != NULL;
        for (int32_t k = 0; k < topics[i]->partition_count && filled; k++) {
            if (topics[i]->partitions[k]->leader == METADATA_NO_LEADER)
                elect(call, image, result->topic, k,
                      &result->partition_result[result->partition_result_count++]);
        }
    }
    free(topics);
    return filled;
}

void api_handle_elect_leaders(struct call *call)
{
    const struct elect_leaders_request *request = call->request;
    const struct metadata_image *image = call_image(call);

    CALL_RESPONSE(elect_leaders_response, response);
    if (image == NULL || (request->topic_partitions_count < 0 ? !elect_all(call, image, &response)
                                                              : !elect_wanted(call, image, &response))) {
        call_fail(call, "out of memory");
        return;
    }
    if (request->election_type != ELECT_PREFERRED && request->election_type != ELECT_UNCLEAN)
        response.error_code = KAFKA_INVALID_REQUEST;
    call_respond(call, &response);
}

/* ---- AlterPartitionReassignments.  Thread: control ---- */

static unsigned collect_reassignments(const struct alter_partition_reassignments_request *request,
                                      struct metadata_reassignment *wanted)
{
    unsigned count = 0;

    for (int32_t i = 0; i < request->topics_count; i++) {
        for (int32_t k = 0; k < request->topics[i].partitions_count; k++, count++) {
            const struct alter_partition_reassignments_request_reassignable_partition *want =
                &request->topics[i].partitions[k];

            if (wanted != NULL)
                wanted[count] = (struct metadata_reassignment){.topic = request->topics[i].name,
                                                               .partition = want->partition_index,
                                                               .replicas = want->replicas,
                                                               .replica_count = want->replicas_count};
        }
    }
    return count;
}

struct reassignment_change {
    struct metadata_op op;
    struct call *call;
    struct metadata_reassignment *wanted; /* in the order of the request */
};

static void respond_reassignments(struct metadata_op *op)
{
    const struct reassignment_change *reassigning = CONTAINER_OF(op, struct reassignment_change, op);
    const struct metadata_reassignment *one = reassigning->wanted;
    struct call *call = reassigning->call;
    const struct alter_partition_reassignments_request *request = call->request;

    CALL_RESPONSE(alter_partition_reassignments_response, response);
    response.responses = arena_array(call->arena, (size_t)request->topics_count, sizeof *response.responses);
    if (response.responses == NULL)
        goto fail;
    response.allow_replication_factor_change = request->allow_replication_factor_change;
    response.error_message = str_null();
    response.responses_count = request->topics_count;
    for (int32_t i = 0; i < request->topics_count; i++) {
        struct alter_partition_reassignments_response_reassignable_topic_response *topic =
            &response.responses[i];
        size_t partitions = (size_t)request->topics[i].partitions_count;

        topic->name = request->topics[i].name;
        if (!MESSAGE_ARRAY(call->arena, topic->partitions, partitions))
            goto fail;
        for (size_t k = 0; k < partitions; k++, one++) {
            topic->partitions[k].partition_index = one->partition;
            topic->partitions[k].error_code = one->error;
            topic->partitions[k].error_message = str_of(one->error_text);
        }
    }
    call_respond(call, &response);
    return;

fail:
    call_fail(call, "out of memory");
}

void api_handle_alter_partition_reassignments(struct call *call)
{
    const struct alter_partition_reassignments_request *request = call->request;
    unsigned count = collect_reassignments(request, NULL);
    struct reassignment_change *reassigning = arena_alloc_zero(call->arena, sizeof *reassigning);
    struct metadata_reassignment *wanted = arena_array(call->arena, count, sizeof *wanted);

    if (reassigning == NULL || wanted == NULL) {
        call_fail(call, "out of memory");
        return;
    }
    collect_reassignments(request, wanted);
    *reassigning =
        (struct reassignment_change){.op = {.done = respond_reassignments}, .call = call, .wanted = wanted};
    metadata_reassign_partitions(call->env->metadata, wanted, count, request->allow_replication_factor_change,
                                 call->arena, &reassigning->op);
}

/* ---- ListPartitionReassignments ---- */

static bool is_reassignment_wanted(const struct list_partition_reassignments_request *request,
                                   struct str topic, int32_t partition)
{
    for (int32_t i = 0; i < request->topics_count; i++) {
        for (int32_t k = 0; k < request->topics[i].partition_indexes_count; k++) {
            if (request->topics[i].partition_indexes[k] == partition &&
                str_equal(request->topics[i].name, topic))
                return true;
        }
    }
    return request->topics_count < 0;
}

struct reassignment_list {
    struct call *call;
    struct list_partition_reassignments_response *response;
    bool failed;
};

/* Only a metadata log that came from a cluster can have a reassignment in progress. */
static bool list_topic(void *arg, const struct metadata_topic *topic)
{
    struct reassignment_list *list = arg;
    struct list_partition_reassignments_response_ongoing_topic_reassignment *to = NULL;

    for (int32_t i = 0; i < topic->partition_count; i++) {
        const struct metadata_partition *p = topic->partitions[i];
        struct list_partition_reassignments_response_ongoing_partition_reassignment *part;

        if (p->adding_count + p->removing_count == 0 ||
            !is_reassignment_wanted(list->call->request, metadata_topic_name(topic), i))
            continue;
        if (to == NULL) {
            to = &list->response->topics[list->response->topics_count++];
            to->name = metadata_topic_name(topic);
            to->partitions =
                arena_array(list->call->arena, (size_t)topic->partition_count, sizeof *to->partitions);
            list->failed = to->partitions == NULL;
            if (list->failed)
                return false;
        }
        part = &to->partitions[to->partitions_count++];
        part->partition_index = i;
        part->replicas = p->replicas;
        part->replicas_count = p->replica_count;
        part->adding_replicas = p->adding;
        part->adding_replicas_count = p->adding_count;
        part->removing_replicas = p->removing;
        part->removing_replicas_count = p->removing_count;
    }
    return true;
}

void api_handle_list_partition_reassignments(struct call *call)
{
    const struct metadata_image *image = call_image(call);

    CALL_RESPONSE(list_partition_reassignments_response, response);
    struct reassignment_list list = {call, &response, image == NULL};

    response.error_message = str_null();
    if (image != NULL) {
        response.topics = arena_array(call->arena, metadata_topic_count(image), sizeof *response.topics);
        list.failed = response.topics == NULL;
    }
    if (!list.failed)
        metadata_topic_each(image, list_topic, &list);
    if (list.failed)
        call_fail(call, "out of memory");
    else
        call_respond(call, &response);
}
