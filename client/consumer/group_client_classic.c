/* The classic protocol: JoinGroup, SyncGroup, Heartbeat, LeaveGroup. */
#include "client/assignor/consumer_protocol.h"
#include "client/consumer/group_client.h"
#include "msg/heartbeat.h"
#include "msg/leave_group.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

#include <stdlib.h>

#define SUBSCRIPTION_BYTES_MAX ((size_t)64 * 1024 * 1024)
#define PLAN_WAIT_US           10000000 /* for metadata of topics that may not exist */

static int64_t timeout_of(const struct enrolment *enrolment)
{
    return client_option(enrolment->client, OPTION_REQUEST_TIMEOUT);
}

/* ---- joining ---- */

static bool fill_offers(const struct enrolment *enrolment, struct arena *arena,
                        struct join_group_request *request)
{
    const struct membership *membership = &enrolment->membership;
    struct subscription subscription = {.topics = enrolment->topics,
                                        .topic_count = enrolment->topic_count,
                                        .owned = membership->config.cooperative ? &membership->owned
                                                                                : &membership->last,
                                        .generation = membership->generation,
                                        .rack = enrolment->client->config->text[OPTION_CLIENT_RACK]};
    struct buf bytes;
    bool filled = true;

    request->protocols = arena_array(arena, enrolment->offered_count, sizeof *request->protocols);
    if (request->protocols == NULL)
        return false;
    buf_init(&bytes, SUBSCRIPTION_BYTES_MAX);
    for (size_t i = 0; i < enrolment->offered_count && filled; i++) {
        struct join_group_request_protocol *offer = &request->protocols[request->protocols_count++];

        buf_reset(&bytes);
        message_init(&join_group_request_protocol_schema, offer);
        offer->name = str_of(enrolment->offered[i]->name);
        filled = subscription_encode(&subscription, enrolment->offered[i], arena, &bytes) == PST_OK;
        offer->metadata = str_of_bytes(arena_str_dup(arena, buf_view(&bytes)), bytes.length);
        filled = filled && !str_is_null(offer->metadata);
    }
    buf_free(&bytes);
    return filled;
}

static bool fill_join(struct request *request, int16_t version, struct arena *arena, void *message)
{
    const struct enrolment *enrolment = CONTAINER_OF(request, struct member_request, request)->enrolment;
    struct join_group_request *it = message;

    it->group_id = str_of(enrolment->group_id);
    it->session_timeout_ms = (int32_t)client_option(enrolment->client, OPTION_SESSION_TIMEOUT);
    it->rebalance_timeout_ms = (int32_t)client_option(enrolment->client, OPTION_POLL_INTERVAL);
    it->member_id = str_of(enrolment->membership.id);
    if (version >= 5)
        it->group_instance_id = str_of(enrolment->instance_id);
    it->protocol_type = str_of(CONSUMER_PROTOCOL_TYPE);
    return fill_offers(enrolment, arena, it);
}

/* Starts the assignment on the group leader, which needs the partition counts of all members' topics. */
static bool start_plan(struct enrolment *enrolment, const struct join_group_response *joined)
{
    struct plan *plan = plan_new(enrolment->chosen, joined);

    plan_free(enrolment->plan);
    enrolment->plan = plan;
    enrolment->plan_until_us = client_now_us(enrolment->client) + PLAN_WAIT_US;
    return plan != NULL;
}

static void take_join(struct member_request *request, const void *response)
{
    const struct join_group_response *joined = response;
    struct enrolment *enrolment = request->enrolment;
    bool leads = str_equal(joined->leader, joined->member_id) && !joined->skip_assignment;

    if (joined->error_code == KAFKA_MEMBER_ID_REQUIRED) {
        membership_named(&enrolment->membership, joined->member_id);
        return;
    }
    if (joined->error_code != 0) {
        enrolment_refused(enrolment, request->step, joined->error_code, str_null());
        return;
    }
    enrolment->chosen = strategy_find(joined->protocol_name);
    enrolment->watched_count = 0;
    plan_free(enrolment->plan);
    enrolment->plan = NULL;
    if (enrolment->chosen == NULL)
        enrolment_refused(enrolment, request->step, KAFKA_INCONSISTENT_GROUP_PROTOCOL, joined->protocol_name);
    else if (leads && !start_plan(enrolment, joined))
        enrolment_refused(enrolment, request->step, PST_ERR_NO_MEMORY, str_null());
    else
        membership_joined(&enrolment->membership, joined->member_id, joined->generation_id);
}

/* The coordinator responds when all members have joined or the rebalance timeout has expired. */
void enrolment_join(struct enrolment *enrolment)
{
    struct request request = {.api_key = API_JOIN_GROUP,
                              .version_max = 9,
                              .schema = &join_group_request_schema,
                              .response_schema = &join_group_response_schema,
                              .fill = fill_join};

    enrolment_send(enrolment, MEMBERSHIP_JOIN, &request, take_join,
                   client_option(enrolment->client, OPTION_POLL_INTERVAL) + timeout_of(enrolment));
}

/* ---- the assignment ---- */

static bool fill_sync(struct request *request, int16_t version, struct arena *arena, void *message)
{
    const struct enrolment *enrolment = CONTAINER_OF(request, struct member_request, request)->enrolment;
    struct sync_group_request *it = message;

    (void)arena;
    it->group_id = str_of(enrolment->group_id);
    it->generation_id = enrolment->membership.generation;
    it->member_id = str_of(enrolment->membership.id);
    if (version >= 3)
        it->group_instance_id = str_of(enrolment->instance_id);
    it->protocol_type = str_of(CONSUMER_PROTOCOL_TYPE);
    it->protocol_name = str_of(enrolment->chosen->name);
    return enrolment->plan == NULL || plan_divide(enrolment->plan, it) == PST_OK;
}

static bool read_assignment(struct enrolment *enrolment, struct str bytes, struct partition_list *ret)
{
    struct arena *arena = arena_new(SUBSCRIPTION_BYTES_MAX);
    struct consumer_protocol_assignment assignment;
    bool read = arena != NULL && assignment_decode(bytes, arena, &assignment) == PST_OK;

    for (int32_t i = 0; read && i < assignment.assigned_partitions_count; i++) {
        const struct consumer_protocol_assignment_topic_partition *from = &assignment.assigned_partitions[i];
        char *name = str_dup(from->topic);
        struct topic *topic = name == NULL ? NULL : cluster_topic(&enrolment->client->cluster, name, true);

        free(name);
        read = topic != NULL;
        for (int32_t k = 0; read && k < from->partitions_count; k++)
            read = partition_list_add(ret, topic->name, from->partitions[k]);
    }
    arena_free(arena);
    partition_list_sort(ret);
    return read;
}

static void take_sync(struct member_request *request, const void *response)
{
    const struct sync_group_response *synced = response;
    struct enrolment *enrolment = request->enrolment;
    struct partition_list assigned = {0};

    plan_free(enrolment->plan);
    enrolment->plan = NULL;
    if (synced->error_code != 0)
        enrolment_refused(enrolment, request->step, synced->error_code, str_null());
    else if (!read_assignment(enrolment, synced->assignment, &assigned))
        enrolment_refused(enrolment, request->step, PST_ERR_BAD_RESPONSE,
                          STR_LITERAL("the assignment cannot be decoded"));
    else
        membership_synced(&enrolment->membership, &assigned, client_now_us(enrolment->client));
    partition_list_free(&assigned);
}

bool enrolment_sync(struct enrolment *enrolment)
{
    struct request request = {.api_key = API_SYNC_GROUP,
                              .version_max = 5,
                              .schema = &sync_group_request_schema,
                              .response_schema = &sync_group_response_schema,
                              .fill = fill_sync};

    if (enrolment->plan != NULL && !enrolment_complete_plan(enrolment))
        return false;
    enrolment_send(enrolment, MEMBERSHIP_SYNC, &request, take_sync,
                   client_option(enrolment->client, OPTION_POLL_INTERVAL) + timeout_of(enrolment));
    return true;
}

/* ---- heartbeats and leaving ---- */

static bool fill_heartbeat(struct request *request, int16_t version, struct arena *arena, void *message)
{
    const struct enrolment *enrolment = CONTAINER_OF(request, struct member_request, request)->enrolment;
    struct heartbeat_request *it = message;

    (void)arena;
    it->group_id = str_of(enrolment->group_id);
    it->generation_id = enrolment->membership.generation;
    it->member_id = str_of(enrolment->membership.id);
    if (version >= 3)
        it->group_instance_id = str_of(enrolment->instance_id);
    return true;
}

static void take_heartbeat(struct member_request *request, const void *message)
{
    const struct heartbeat_response *answer = message;

    if (answer->error_code != 0)
        enrolment_refused(request->enrolment, request->step, answer->error_code, str_null());
    else
        membership_alive(&request->enrolment->membership);
}

void enrolment_heartbeat(struct enrolment *enrolment)
{
    struct request request = {.api_key = API_HEARTBEAT,
                              .version_max = 4,
                              .schema = &heartbeat_request_schema,
                              .response_schema = &heartbeat_response_schema,
                              .fill = fill_heartbeat};

    enrolment_send(enrolment, MEMBERSHIP_HEARTBEAT, &request, take_heartbeat, timeout_of(enrolment));
}

static bool fill_leave(struct request *request, int16_t version, struct arena *arena, void *message)
{
    const struct enrolment *enrolment = CONTAINER_OF(request, struct member_request, request)->enrolment;
    struct leave_group_request *it = message;

    it->group_id = str_of(enrolment->group_id);
    if (version < 3) {
        it->member_id = str_of(enrolment->membership.id);
        return true;
    }
    it->members = arena_array(arena, 1, sizeof *it->members);
    if (it->members == NULL)
        return false;
    message_init(&leave_group_request_member_identity_schema, it->members);
    it->members[0].member_id = str_of(enrolment->membership.id);
    it->members_count = 1;
    return true;
}

static void take_leave(struct member_request *request, const void *response)
{
    (void)response; /* the member is out, even after an error */
    membership_left(&request->enrolment->membership);
}

void enrolment_leave(struct enrolment *enrolment)
{
    struct request request = {.api_key = API_LEAVE_GROUP,
                              .version_max = 5,
                              .schema = &leave_group_request_schema,
                              .response_schema = &leave_group_response_schema,
                              .fill = fill_leave};

    if (enrolment->instance_id == NULL) {
        enrolment_send(enrolment, MEMBERSHIP_LEAVE, &request, take_leave, timeout_of(enrolment));
        return;
    }
    /* A static member sends no LeaveGroup, and stays in the group until its session expires. */
    if (enrolment->current != NULL)
        request_withdraw(enrolment->current);
    enrolment->current = NULL;
    membership_left(&enrolment->membership);
}
