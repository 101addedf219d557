#include "broker/admin/rest/group_view.h"

#include "broker/http/api_read.h"
#include "broker/http/local_client.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

#include "msg/consumer_group_describe.h"
#include "msg/consumer_protocol_assignment.h"
#include "msg/describe_groups.h"
#include "msg/share_group_describe.h"

#include <stdlib.h>

static struct str without_slash(struct str host) /* Java writes addresses as "/10.0.0.1" */
{
    return host.length > 0 && host.at[0] == '/' ? str_of_bytes(host.at + 1, host.length - 1) : host;
}

static bool add_parts(struct http_call *call, struct member_view *member, struct str topic,
                      const int32_t *partitions, int32_t count, size_t room)
{
    if (member->parts == NULL)
        member->parts = arena_array(call->arena, room, sizeof *member->parts);
    for (int32_t i = 0; i < count && member->parts != NULL; i++)
        member->parts[member->part_count++] = (struct member_part){topic, partitions[i]};
    return member->parts != NULL;
}

/* ---- the consumer protocol (KIP-848) ---- */

static bool view_consumer_member(struct http_call *call,
                                 const struct consumer_group_describe_response_member *from,
                                 struct member_view *ret)
{
    size_t room = 0;
    bool fits = true;

    *ret = (struct member_view){
        .id = from->member_id, .client_id = from->client_id, .host = without_slash(from->client_host)};
    for (int32_t i = 0; i < from->assignment.topic_partitions_count; i++)
        room += (size_t)from->assignment.topic_partitions[i].partitions_count;
    for (int32_t i = 0; i < from->assignment.topic_partitions_count && fits; i++)
        fits = add_parts(call, ret, from->assignment.topic_partitions[i].topic_name,
                         from->assignment.topic_partitions[i].partitions,
                         from->assignment.topic_partitions[i].partitions_count, room);
    return fits;
}

static bool read_consumer_group(struct http_call *call, struct group_view *view)
{
    struct consumer_group_describe_request request;
    struct consumer_group_describe_response response;
    const struct consumer_group_describe_response_described_group *group;

    message_init(&consumer_group_describe_request_schema, &request);
    request.group_ids = &view->name;
    request.group_ids_count = 1;
    if (!local_client_send_or_fail(call, API_CONSUMER_GROUP_DESCRIBE, 1, &request, &response))
        return false;
    group = response.groups;
    view->error = response.groups_count == 1 ? group->error_code : KAFKA_GROUP_ID_NOT_FOUND;
    if (view->error != KAFKA_NONE)
        return true;
    view->protocol = STR_LITERAL("consumer");
    view->state = group->group_state;
    view->members = arena_array(call->arena, (size_t)group->members_count, sizeof *view->members);
    for (int32_t i = 0; i < group->members_count && view->members != NULL; i++) {
        if (!view_consumer_member(call, &group->members[i], &view->members[view->member_count++]))
            view->members = NULL;
    }
    if (view->members == NULL)
        api_no_memory(call);
    return view->members != NULL;
}

/* ---- share groups (KIP-932) ---- */

static bool view_share_member(struct http_call *call, const struct share_group_describe_response_member *from,
                              struct member_view *ret)
{
    const struct share_group_describe_response_topic_partitions *topics = from->assignment.topic_partitions;
    size_t room = 0;
    bool fits = true;

    *ret = (struct member_view){
        .id = from->member_id, .client_id = from->client_id, .host = without_slash(from->client_host)};
    for (int32_t i = 0; i < from->assignment.topic_partitions_count; i++)
        room += (size_t)topics[i].partitions_count;
    for (int32_t i = 0; i < from->assignment.topic_partitions_count && fits; i++)
        fits = add_parts(call, ret, topics[i].topic_name, topics[i].partitions, topics[i].partitions_count,
                         room);
    return fits;
}

static bool read_share_group(struct http_call *call, struct group_view *view)
{
    const struct share_group_describe_request request = {.group_ids = &view->name, .group_ids_count = 1};
    struct share_group_describe_response response;
    const struct share_group_describe_response_described_group *group;

    if (!local_client_send_or_fail(call, API_SHARE_GROUP_DESCRIBE, 1, &request, &response))
        return false;
    group = response.groups;
    view->error = response.groups_count == 1 && group->error_code != KAFKA_UNSUPPORTED_VERSION
                      ? group->error_code
                      : KAFKA_GROUP_ID_NOT_FOUND;
    if (view->error != KAFKA_NONE)
        return true;
    view->protocol = STR_LITERAL("share");
    view->state = group->group_state;
    view->members = arena_array(call->arena, (size_t)group->members_count, sizeof *view->members);
    for (int32_t i = 0; i < group->members_count && view->members != NULL; i++) {
        if (!view_share_member(call, &group->members[i], &view->members[view->member_count++]))
            view->members = NULL;
    }
    if (view->members == NULL)
        api_no_memory(call);
    return view->members != NULL;
}

/* ---- the classic protocol: the members encode the assignment themselves ---- */

static bool view_classic_member(struct http_call *call,
                                const struct describe_groups_response_described_group_member *from,
                                struct member_view *ret)
{
    struct wire_reader reader = wire_reader_of(from->member_assignment.at, from->member_assignment.length);
    struct consumer_protocol_assignment assignment;
    size_t room = 0;
    bool fits = true;

    *ret = (struct member_view){
        .id = from->member_id, .client_id = from->client_id, .host = without_slash(from->client_host)};
    if (from->member_assignment.length == 0 || wire_read_u16(&reader) > INT16_MAX ||
        message_decode(&consumer_protocol_assignment_schema, 0, &reader, call->arena, &assignment) != PST_OK)
        return true; /* not a consumer, or an unknown format */
    for (int32_t i = 0; i < assignment.assigned_partitions_count; i++)
        room += (size_t)assignment.assigned_partitions[i].partitions_count;
    for (int32_t i = 0; i < assignment.assigned_partitions_count && fits; i++)
        fits = add_parts(call, ret, assignment.assigned_partitions[i].topic,
                         assignment.assigned_partitions[i].partitions,
                         assignment.assigned_partitions[i].partitions_count, room);
    return fits;
}

static bool read_classic_group(struct http_call *call, struct group_view *view)
{
    struct describe_groups_request request;
    struct describe_groups_response response;
    const struct describe_groups_response_described_group *group;

    message_init(&describe_groups_request_schema, &request);
    request.groups = &view->name;
    request.groups_count = 1;
    if (!local_client_send_or_fail(call, API_DESCRIBE_GROUPS, 6, &request, &response))
        return false;
    group = response.groups;
    view->error = response.groups_count == 1 ? group->error_code : KAFKA_GROUP_ID_NOT_FOUND;
    if (view->error != KAFKA_NONE)
        return true;
    view->protocol = STR_LITERAL("classic");
    view->state = group->group_state;
    view->members = arena_array(call->arena, (size_t)group->members_count, sizeof *view->members);
    for (int32_t i = 0; i < group->members_count && view->members != NULL; i++) {
        if (!view_classic_member(call, &group->members[i], &view->members[view->member_count++]))
            view->members = NULL;
    }
    if (view->members == NULL)
        api_no_memory(call);
    return view->members != NULL;
}

bool group_view_read(struct http_call *call, struct str group, struct str protocol, struct group_view *ret)
{
    static const struct {
        const char *protocol;
        bool (*read)(struct http_call *call, struct group_view *view);
    } readers[] = {
        {"classic", read_classic_group}, {"consumer", read_consumer_group}, {"share", read_share_group}};

    *ret = (struct group_view){.name = group, .error = KAFKA_GROUP_ID_NOT_FOUND};
    for (size_t i = 0; i < sizeof readers / sizeof readers[0] && ret->error == KAFKA_GROUP_ID_NOT_FOUND;
         i++) {
        if ((protocol.length == 0 || str_equal_text(protocol, readers[i].protocol)) &&
            !readers[i].read(call, ret))
            return false;
    }
    if (ret->error == KAFKA_COORDINATOR_NOT_AVAILABLE) /* no group has ever existed here */
        ret->error = KAFKA_GROUP_ID_NOT_FOUND;
    return true;
}

static int compare_partition_owners(const void *a, const void *b)
{
    const struct partition_owner *left = a, *right = b;

    return left->part.partition != right->part.partition
               ? (left->part.partition > right->part.partition ? 1 : -1)
               : str_compare(left->part.topic, right->part.topic);
}

bool group_view_find_readers(struct http_call *call, struct group_view *view)
{
    size_t count = 0;

    for (int32_t i = 0; i < view->member_count; i++)
        count += (size_t)view->members[i].part_count;
    view->owners = arena_array(call->arena, count, sizeof *view->owners);
    if (view->owners == NULL) {
        api_no_memory(call);
        return false;
    }
    for (int32_t i = 0; i < view->member_count; i++) {
        for (int32_t j = 0; j < view->members[i].part_count; j++)
            view->owners[view->owner_count++] =
                (struct partition_owner){view->members[i].parts[j], &view->members[i]};
    }
    if (count > 1)
        qsort(view->owners, count, sizeof *view->owners, compare_partition_owners);
    return true;
}

const struct member_view *group_view_reader(const struct group_view *view, struct str topic,
                                            int32_t partition)
{
    const struct partition_owner wanted = {.part = {topic, partition}};
    const struct partition_owner *found =
        view->owner_count == 0
            ? NULL
            : bsearch(&wanted, view->owners, view->owner_count, sizeof wanted, compare_partition_owners);

    return found == NULL ? NULL : found->member;
}
