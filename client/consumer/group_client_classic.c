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

static int64_t timeout_of(const struct group_client *group)
{
    return client_option(group->client, OPTION_REQUEST_TIMEOUT);
}

/* ---- joining ---- */

static bool fill_offers(const struct group_client *group, struct arena *arena,
                        struct join_group_request *request)
{
    const struct membership *membership = &group->membership;
    struct subscription subscription = {.topics = group->topics,
                                        .topic_count = group->topic_count,
                                        .owned = membership->config.cooperative ? &membership->owned
                                                                                : &membership->last,
                                        .generation = membership->generation,
                                        .rack = group->client->config->text[OPTION_CLIENT_RACK]};
    struct buf bytes;
    bool filled = true;

    request->protocols = arena_array(arena, group->offered_count, sizeof *request->protocols);
    if (request->protocols == NULL)
        return false;
    buf_init(&bytes, SUBSCRIPTION_BYTES_MAX);
    for (size_t i = 0; i < group->offered_count && filled; i++) {
        struct join_group_request_protocol *offer = &request->protocols[request->protocols_count++];

        buf_reset(&bytes);
        message_init(&join_group_request_protocol_schema, offer);
        offer->name = str_of(group->offered[i]->name);
        filled = subscription_encode(&subscription, group->offered[i], arena, &bytes) == PST_OK;
        offer->metadata = str_of_bytes(arena_str_dup(arena, buf_view(&bytes)), bytes.length);
        filled = filled && !str_is_null(offer->metadata);
    }
    buf_free(&bytes);
    return filled;
}

static bool fill_join(struct request *request, int16_t version, struct arena *arena, void *message)
{
    const struct group_client *group = CONTAINER_OF(request, struct member_request, request)->group;
    struct join_group_request *it = message;

    it->group_id = str_of(group->group_id);
    it->session_timeout_ms = (int32_t)client_option(group->client, OPTION_SESSION_TIMEOUT);
    it->rebalance_timeout_ms = (int32_t)client_option(group->client, OPTION_POLL_INTERVAL);
    it->member_id = str_of(group->membership.id);
    if (version >= 5)
        it->group_instance_id = str_of(group->instance_id);
    it->protocol_type = str_of(CONSUMER_PROTOCOL_TYPE);
    return fill_offers(group, arena, it);
}

/* Starts the assignment on the group leader, which needs the partition counts of all members' topics. */
static bool start_plan(struct group_client *group, const struct join_group_response *joined)
{
    struct plan *plan = plan_new(group->chosen, joined);

    plan_free(group->plan);
    group->plan = plan;
    group->plan_until_us = client_now_us(group->client) + PLAN_WAIT_US;
    return plan != NULL;
}

static void take_join(struct member_request *request, const void *response)
{
    const struct join_group_response *joined = response;
    struct group_client *group = request->group;
    bool is_leader = str_equal(joined->leader, joined->member_id) && !joined->skip_assignment;

    if (joined->error_code == KAFKA_MEMBER_ID_REQUIRED) {
        membership_named(&group->membership, joined->member_id);
        return;
    }
    if (joined->error_code != 0) {
        group_client_refused(group, request->step, joined->error_code, str_null());
        return;
    }
    group->chosen = strategy_find(joined->protocol_name);
    group->watched_count = 0;
    plan_free(group->plan);
    group->plan = NULL;
    if (group->chosen == NULL)
        group_client_refused(group, request->step, KAFKA_INCONSISTENT_GROUP_PROTOCOL, joined->protocol_name);
    else if (is_leader && !start_plan(group, joined))
        group_client_refused(group, request->step, PST_ERR_NO_MEMORY, str_null());
    else
        membership_joined(&group->membership, joined->member_id, joined->generation_id);
}

/* The coordinator responds when all members have joined or the rebalance timeout has expired. */
void group_client_join(struct group_client *group)
{
    struct request request = {.api_key = API_JOIN_GROUP, .version_max = 9, .fill = fill_join};

    group_client_send(group, MEMBERSHIP_JOIN, &request, take_join,
                      client_option(group->client, OPTION_POLL_INTERVAL) + timeout_of(group));
}

/* ---- the assignment ---- */

static bool fill_sync(struct request *request, int16_t version, struct arena *arena, void *message)
{
    const struct group_client *group = CONTAINER_OF(request, struct member_request, request)->group;
    struct sync_group_request *it = message;

    (void)arena;
    it->group_id = str_of(group->group_id);
    it->generation_id = group->membership.generation;
    it->member_id = str_of(group->membership.id);
    if (version >= 3)
        it->group_instance_id = str_of(group->instance_id);
    it->protocol_type = str_of(CONSUMER_PROTOCOL_TYPE);
    it->protocol_name = str_of(group->chosen->name);
    return group->plan == NULL || plan_divide(group->plan, it) == PST_OK;
}

static bool read_assignment(struct group_client *group, struct str bytes, struct partition_list *ret)
{
    struct arena *arena = arena_new(SUBSCRIPTION_BYTES_MAX);
    struct consumer_protocol_assignment assignment;
    bool read = arena != NULL && assignment_decode(bytes, arena, &assignment) == PST_OK;

    for (int32_t i = 0; read && i < assignment.assigned_partitions_count; i++) {
        const struct consumer_protocol_assignment_topic_partition *from = &assignment.assigned_partitions[i];
        char *name = str_dup(from->topic);
        struct topic *topic = name == NULL ? NULL : cluster_topic(&group->client->cluster, name, true);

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
    struct group_client *group = request->group;
    struct partition_list assigned = {0};

    plan_free(group->plan);
    group->plan = NULL;
    if (synced->error_code != 0)
        group_client_refused(group, request->step, synced->error_code, str_null());
    else if (!read_assignment(group, synced->assignment, &assigned))
        group_client_refused(group, request->step, PST_ERR_BAD_RESPONSE,
                             STR_LITERAL("the assignment cannot be decoded"));
    else
        membership_synced(&group->membership, &assigned, client_now_us(group->client));
    partition_list_free(&assigned);
}

bool group_client_sync(struct group_client *group)
{
    struct request request = {.api_key = API_SYNC_GROUP, .version_max = 5, .fill = fill_sync};

    if (group->plan != NULL && !group_client_complete_plan(group))
        return false;
    group_client_send(group, MEMBERSHIP_SYNC, &request, take_sync,
                      client_option(group->client, OPTION_POLL_INTERVAL) + timeout_of(group));
    return true;
}

/* ---- heartbeats and leaving ---- */

static bool fill_heartbeat(struct request *request, int16_t version, struct arena *arena, void *message)
{
    const struct group_client *group = CONTAINER_OF(request, struct member_request, request)->group;
    struct heartbeat_request *it = message;

    (void)arena;
    it->group_id = str_of(group->group_id);
    it->generation_id = group->membership.generation;
    it->member_id = str_of(group->membership.id);
    if (version >= 3)
        it->group_instance_id = str_of(group->instance_id);
    return true;
}

static void take_heartbeat(struct member_request *request, const void *message)
{
    const struct heartbeat_response *response = message;

    if (response->error_code != 0)
        group_client_refused(request->group, request->step, response->error_code, str_null());
    else
        membership_alive(&request->group->membership);
}

void group_client_heartbeat(struct group_client *group)
{
    struct request request = {.api_key = API_HEARTBEAT, .version_max = 4, .fill = fill_heartbeat};

    group_client_send(group, MEMBERSHIP_HEARTBEAT, &request, take_heartbeat, timeout_of(group));
}

static bool fill_leave(struct request *request, int16_t version, struct arena *arena, void *message)
{
    const struct group_client *group = CONTAINER_OF(request, struct member_request, request)->group;
    struct leave_group_request *it = message;

    it->group_id = str_of(group->group_id);
    if (version < 3) {
        it->member_id = str_of(group->membership.id);
        return true;
    }
    it->members = arena_array(arena, 1, sizeof *it->members);
    if (it->members == NULL)
        return false;
    message_init(&leave_group_request_member_identity_schema, it->members);
    it->members[0].member_id = str_of(group->membership.id);
    it->members_count = 1;
    return true;
}

static void take_leave(struct member_request *request, const void *response)
{
    (void)response; /* the member is out, even after an error */
    membership_left(&request->group->membership);
}

void group_client_leave(struct group_client *group)
{
    struct request request = {.api_key = API_LEAVE_GROUP, .version_max = 5, .fill = fill_leave};

    if (group->instance_id == NULL) {
        group_client_send(group, MEMBERSHIP_LEAVE, &request, take_leave, timeout_of(group));
        return;
    }
    /* A static member sends no LeaveGroup, and stays in the group until its session expires. */
    if (group->current != NULL)
        request_withdraw(group->current);
    group->current = NULL;
    membership_left(&group->membership);
}
