#include "tests/harness/c/group_members.h"

#include "broker/core/group/group_requests.h"
#include "common/bug.h"
#include "protocol/error_codes.h"

#include "msg/heartbeat.h"

#include <stdio.h>
#include <stdlib.h>

#define PAIRS_MAX 512

struct pair {
    struct str name;
    struct str value;
};

/* "name=value name=value" */
static int32_t split_pairs(const char *text, struct pair pairs[PAIRS_MAX])
{
    int32_t count = 0;

    while (text != NULL && *text != '\0') {
        size_t length = strcspn(text, " ");
        size_t name = strcspn(text, "=");

        BUG_ON(name >= length || count == PAIRS_MAX);
        pairs[count].name = str_of_bytes(text, name);
        pairs[count++].value = str_of_bytes(text + name + 1, length - name - 1);
        text += length + (text[length] == ' ');
    }
    return count;
}

static const char *either(const char *text, const char *otherwise)
{
    return text == NULL ? otherwise : text;
}

static void copy_text(char to[96], struct str from)
{
    BUG_ON(from.length >= 96);
    snprintf(to, 96, "%.*s", STR_FORMAT(from));
}

/* ---- JoinGroup ---- */

struct fixture_call *join(struct group_fixture *fixture, struct joining joining)
{
    struct join_group_request_protocol protocols[PAIRS_MAX];
    struct pair offers[PAIRS_MAX];
    struct join_group_request request;
    int32_t count = split_pairs(either(joining.offers, "range=t"), offers);

    for (int32_t i = 0; i < count; i++) {
        protocols[i].name = offers[i].name;
        protocols[i].metadata = offers[i].value;
    }
    message_init(&join_group_request_schema, &request);
    request.group_id = str_of(either(joining.group, "g"));
    request.session_timeout_ms = joining.session_ms == 0 ? 10000 : joining.session_ms;
    request.rebalance_timeout_ms = joining.rebalance_ms == 0 ? 60000 : joining.rebalance_ms;
    request.member_id = str_of(either(joining.member, ""));
    request.group_instance_id = str_of(joining.instance);
    request.protocol_type = str_of(either(joining.type, "consumer"));
    request.protocols = protocols;
    request.protocols_count = count;
    return fixture_run_copy(fixture, group_join, &join_group_request_schema, &request,
                            joining.version == 0 ? 9 : joining.version, &join_group_response_schema);
}

enum kafka_error join_error(struct fixture_call *call)
{
    const struct join_group_response *response = call->response;
    enum kafka_error error = call->error;

    BUG_ON(!call->sent);
    if (error == KAFKA_NONE)
        error = response->error_code;
    fixture_call_free(call);
    return error;
}

struct member joined(struct fixture_call *call)
{
    const struct join_group_response *response = call->response;
    struct member member;

    BUG_ON(!call->sent || response == NULL || response->error_code != KAFKA_NONE);
    copy_text(member.id, response->member_id);
    copy_text(member.leader, response->leader);
    member.generation = response->generation_id;
    member.member_count = response->members_count;
    member.skip_assignment = response->skip_assignment;
    fixture_call_free(call);
    return member;
}

struct fixture_call *join_with_id(struct group_fixture *fixture, struct joining joining, char ret_id[96])
{
    struct fixture_call *call = join(fixture, joining);
    const struct join_group_response *response = call->response;

    BUG_ON(response == NULL || response->error_code != KAFKA_MEMBER_ID_REQUIRED);
    copy_text(ret_id, response->member_id);
    fixture_call_free(call);
    joining.member = ret_id;
    return join(fixture, joining);
}

/* ---- SyncGroup ---- */

struct fixture_call *sync_group(struct group_fixture *fixture, const char *group, const struct member *member,
                                const char *assignments)
{
    struct sync_group_request_assignment list[PAIRS_MAX];
    struct pair pairs[PAIRS_MAX];
    struct sync_group_request request;
    int32_t count = split_pairs(assignments, pairs);

    for (int32_t i = 0; i < count; i++) {
        list[i].member_id = pairs[i].name;
        list[i].assignment = pairs[i].value;
    }
    message_init(&sync_group_request_schema, &request);
    request.group_id = str_of(group);
    request.generation_id = member->generation;
    request.member_id = str_of(member->id);
    request.assignments = list;
    request.assignments_count = count;
    return fixture_run_copy(fixture, group_sync, &sync_group_request_schema, &request, 4,
                            &sync_group_response_schema);
}

enum kafka_error sync_error(struct fixture_call *call)
{
    const struct sync_group_response *response = call->response;
    enum kafka_error error = call->error;

    BUG_ON(!call->sent);
    if (error == KAFKA_NONE)
        error = response->error_code;
    fixture_call_free(call);
    return error;
}

const char *synced(struct fixture_call *call)
{
    static char text[256];
    const struct sync_group_response *response = call->response;

    BUG_ON(!call->sent || response == NULL || response->error_code != KAFKA_NONE);
    snprintf(text, sizeof text, "%.*s", STR_FORMAT(response->assignment));
    fixture_call_free(call);
    return text;
}

/* ---- other requests ---- */

enum kafka_error heartbeat(struct group_fixture *fixture, const char *group, const struct member *member)
{
    struct heartbeat_request request = {
        .group_id = str_of(group), .generation_id = member->generation, .member_id = str_of(member->id)};
    struct fixture_call *call =
        fixture_run(fixture, group_heartbeat, &request, 4, &heartbeat_response_schema);
    const struct heartbeat_response *response = call->response;
    enum kafka_error error = call->error != KAFKA_NONE ? call->error : response->error_code;

    fixture_call_free(call);
    return error;
}

enum kafka_error leave(struct group_fixture *fixture, const char *group, const char *member,
                       const char *instance)
{
    struct leave_group_request_member_identity identity = {.member_id = str_of(member),
                                                           .group_instance_id = str_of(instance)};
    struct leave_group_request request = {
        .group_id = str_of(group), .members = &identity, .members_count = 1};
    struct fixture_call *call = fixture_run(fixture, group_leave, &request, 5, &leave_group_response_schema);
    const struct leave_group_response *response = call->response;
    enum kafka_error error = call->error;

    if (error == KAFKA_NONE)
        error = response->error_code != KAFKA_NONE ? response->error_code : response->members[0].error_code;
    fixture_call_free(call);
    return error;
}

void stable_group(struct group_fixture *fixture, struct member *members, int count)
{
    struct fixture_call **call = calloc((size_t)count, sizeof(struct fixture_call *));
    struct buf assignments;
    char id[96];

    BUG_ON(call == NULL);
    buf_init(&assignments, 1u << 20);
    for (int i = 0; i < count; i++)
        call[i] = join_with_id(fixture, (struct joining){0}, id);
    for (int i = 0; i < 600 && !call[0]->sent; i++) /* outlasts any initial rebalance delay */
        group_fixture_wait(fixture, 100);
    for (int i = 0; i < count; i++) {
        members[i] = joined(call[i]);
        buf_printf(&assignments, "%s%s=%d", i == 0 ? "" : " ", members[i].id, i);
    }
    buf_put_u8(&assignments, 0);
    for (int i = count - 1; i >= 0; i--)
        call[i] = sync_group(fixture, "g", &members[i], i == 0 ? (const char *)assignments.at : NULL);
    for (int i = 0; i < count; i++)
        BUG_ON(atoi(synced(call[i])) != i);
    buf_free(&assignments);
    free(call);
}

const char *group_state(struct group_fixture *fixture, const char *id)
{
    const struct group *group = group_find(fixture->shard, str_of(id));

    return group == NULL ? "Dead" : group->protocol->state(group);
}
