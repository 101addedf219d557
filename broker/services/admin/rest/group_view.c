#include "broker/services/admin/rest/group_view.h"

#include "broker/core/group/core/group.h"
#include "broker/core/group/group_snapshot.h"
#include "broker/core/metadata/metadata.h"
#include "broker/core/peers/in_cluster.h"
#include "broker/core/request/env.h"
#include "broker/core/request/peer_calls.h"
#include "broker/services/http/api_read.h"
#include "broker/services/http/context.h"
#include "broker/services/http/local_client.h"
#include "broker/services/http/other_brokers.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"
#include "protocol/groups/streams_tasks.h"

#include "msg/consumer_group_describe.h"
#include "msg/consumer_protocol_assignment.h"
#include "msg/describe_groups.h"
#include "msg/list_groups.h"
#include "msg/share_group_describe.h"

#include <stdlib.h>

struct assigned_topic {
    struct str name;
    const int32_t *partitions;
    int32_t count;
    struct assigned_topic *next;
};

/* ---- filling a view: after a lack of memory, `members` is NULL and these functions do nothing ---- */

static void begin_member_views(struct arena *arena, struct group_view *view, struct str state, int32_t count)
{
    view->state = state;
    view->members = arena_array(arena, (size_t)count, sizeof *view->members);
}

static void add_member_view(struct group_view *view, struct str id, struct str client_id, struct str host)
{
    if (host.length > 0 && host.at[0] == '/') /* Java writes addresses as "/10.0.0.1" */
        host = str_of_bytes(host.at + 1, host.length - 1);
    if (view->members != NULL)
        view->members[view->member_count++] =
            (struct member_view){.id = id, .client_id = client_id, .host = host};
}

static void assign_to_member(struct arena *arena, struct group_view *view, int32_t index, struct str name,
                             const int32_t *partitions, int32_t count)
{
    struct assigned_topic *topic = arena_alloc(arena, sizeof *topic);
    struct member_view *member;

    if (topic == NULL || view->members == NULL) {
        view->members = NULL;
        return;
    }
    member = &view->members[index];
    *topic = (struct assigned_topic){name, partitions, count, member->topics};
    member->topics = topic;
    member->part_count += count;
}

/* ---- consumer groups (KIP-848) and share groups (KIP-932) ---- */

/* A macro, because the two responses have the same fields in different types. */
#define VIEW_DESCRIBED_GROUP(arena, view, response)                                                          \
    do {                                                                                                     \
        __typeof__((response).groups) group = (response).groups;                                             \
                                                                                                             \
        (view)->error = (response).groups_count == 1 ? group->error_code : KAFKA_GROUP_ID_NOT_FOUND;         \
        if ((view)->error != KAFKA_NONE)                                                                     \
            break;                                                                                           \
        begin_member_views(arena, view, group->group_state, group->members_count);                           \
        for (int32_t i = 0; i < group->members_count; i++) {                                                 \
            __typeof__(group->members) from = &group->members[i];                                            \
                                                                                                             \
            add_member_view(view, from->member_id, from->client_id, from->client_host);                      \
            for (int32_t k = 0; k < from->assignment.topic_partitions_count; k++)                            \
                assign_to_member(arena, view, i, from->assignment.topic_partitions[k].topic_name,            \
                                 from->assignment.topic_partitions[k].partitions,                            \
                                 from->assignment.topic_partitions[k].partitions_count);                     \
        }                                                                                                    \
    } while (0)

static bool read_consumer_group(struct http_call *call, struct group_view *view)
{
    const struct consumer_group_describe_request request = {.group_ids = &view->name, .group_ids_count = 1};
    struct consumer_group_describe_response response;

    if (!local_client_send_or_fail(call, API_CONSUMER_GROUP_DESCRIBE, 1, &request, &response))
        return false;
    VIEW_DESCRIBED_GROUP(call->arena, view, response);
    return true;
}

static bool read_share_group(struct http_call *call, struct group_view *view)
{
    const struct share_group_describe_request request = {.group_ids = &view->name, .group_ids_count = 1};
    struct share_group_describe_response response;

    if (!local_client_send_or_fail(call, API_SHARE_GROUP_DESCRIBE, 1, &request, &response))
        return false;
    VIEW_DESCRIBED_GROUP(call->arena, view, response);
    if (view->error == KAFKA_UNSUPPORTED_VERSION) /* the cluster has no share groups */
        view->error = KAFKA_GROUP_ID_NOT_FOUND;
    return true;
}

/* ---- streams groups (KIP-1071): a member reads the inputs of its active tasks ---- */

static void view_streams_members(struct arena *arena, struct group_view *view,
                                 const struct metadata_image *image,
                                 const struct streams_group_describe_response_described_group *group)
{
    view->tasks = described_tasks(group, arena, &view->task_count);
    if (view->tasks == NULL)
        return;
    begin_member_views(arena, view, group->group_state, group->members_count);
    for (int32_t i = 0; view->members != NULL && i < group->members_count; i++) {
        add_member_view(view, group->members[i].member_id, group->members[i].client_id,
                        group->members[i].client_host);
        view->members[i].process = group->members[i].process_id;
    }
    for (const struct described_task *task = view->tasks; task < view->tasks + view->task_count; task++) {
        for (int32_t i = 0; task->role == DESCRIBED_ACTIVE && i < task->topic_count; i++)
            if (metadata_has_partition(image, task->topics[i], task->partition))
                assign_to_member(arena, view, task->member, task->topics[i], &task->partition, 1);
    }
}

static bool read_streams_group(struct http_call *call, struct group_view *view)
{
    const struct streams_group_describe_request request = {.group_ids = &view->name, .group_ids_count = 1};
    const struct metadata_image *image = api_image(call);
    struct streams_group_describe_response response;

    if (image == NULL)
        return false;
    /* Without the feature, the coordinator may be of a release that does not know the request. */
    if (in_cluster(call->admin->api->peers) &&
        metadata_feature_level(image, STR_LITERAL("streams.version")) == 0)
        return true;
    if (!local_client_send_or_fail(call, API_STREAMS_GROUP_DESCRIBE, 0, &request, &response))
        return false;
    view->error = response.groups_count == 1 ? response.groups[0].error_code : KAFKA_GROUP_ID_NOT_FOUND;
    if (view->error == KAFKA_NONE)
        view_streams_members(call->arena, view, image, response.groups);
    return true;
}

/* ---- the classic protocol: the members encode the assignment themselves ---- */

static void view_classic_assignment(struct arena *arena, struct group_view *view, struct str encoded)
{
    struct wire_reader reader = wire_reader_of(encoded.at, encoded.length);
    struct consumer_protocol_assignment assignment;

    if (encoded.length == 0 || wire_read_u16(&reader) > INT16_MAX ||
        message_decode(&consumer_protocol_assignment_schema, 0, &reader, arena, &assignment) != PST_OK)
        return; /* not a consumer, or an unknown format */
    for (int32_t i = 0; i < assignment.assigned_partitions_count; i++)
        assign_to_member(arena, view, view->member_count - 1, assignment.assigned_partitions[i].topic,
                         assignment.assigned_partitions[i].partitions,
                         assignment.assigned_partitions[i].partitions_count);
}

static bool read_classic_group(struct http_call *call, struct group_view *view)
{
    const struct describe_groups_request request = {.groups = &view->name, .groups_count = 1};
    struct describe_groups_response response;
    const struct describe_groups_response_described_group *group;

    if (!local_client_send_or_fail(call, API_DESCRIBE_GROUPS, 6, &request, &response))
        return false;
    group = response.groups;
    view->error = response.groups_count == 1 ? group->error_code : KAFKA_GROUP_ID_NOT_FOUND;
    if (view->error != KAFKA_NONE)
        return true;
    begin_member_views(call->arena, view, group->group_state, group->members_count);
    for (int32_t i = 0; i < group->members_count; i++) {
        add_member_view(view, group->members[i].member_id, group->members[i].client_id,
                        group->members[i].client_host);
        view_classic_assignment(call->arena, view, group->members[i].member_assignment);
    }
    return true;
}

/* ---- choosing the request ---- */

static void take_group_protocol(void *protocol, int32_t index, const struct group *group)
{
    (void)index;
    *(struct str *)protocol = str_of(group->protocol->type);
}

/* Returns a null string if the coordinator does not list the group. Kafka's protocol has no other way to
 * ask another broker for a group's type. */
static struct str find_group_protocol(struct http_call *call, struct str group)
{
    const struct list_groups_request request = {0};
    int32_t coordinator = other_coordinator_of(call->admin->api, group);
    struct list_groups_response response;
    struct str protocol = str_null();

    if (!api_may(call, ACL_DESCRIBE, ACL_GROUP, group))
        return protocol;
    if (coordinator < 0) {
        group_snapshot_named(call->admin->api->groups, &group, 1, take_group_protocol, &protocol);
    } else if (http_send_to_broker(call, coordinator, PEER_CALL_MS, API_LIST_GROUPS, 5, &request,
                                   &response) == PST_OK) {
        for (int32_t i = 0; i < response.groups_count; i++) {
            if (str_equal(response.groups[i].group_id, group))
                protocol = response.groups[i].group_type;
        }
    }
    return protocol;
}

bool group_view_read(struct http_call *call, struct str group, struct str protocol, struct group_view *ret)
{
    static const struct {
        const char *protocol;
        bool (*read)(struct http_call *call, struct group_view *view);
    } readers[] = {{"classic", read_classic_group},
                   {"consumer", read_consumer_group},
                   {"share", read_share_group},
                   {"streams", read_streams_group}};
    const size_t count = sizeof readers / sizeof readers[0];
    size_t first = 0;

    *ret = (struct group_view){.name = group, .error = KAFKA_GROUP_ID_NOT_FOUND};
    if (str_is_null(protocol))
        protocol = find_group_protocol(call, group);
    while (protocol.length > 0 && first < count && !str_equal_text(protocol, readers[first].protocol))
        first++;
    /* The other types follow, because the group may have changed its protocol since it was listed. */
    for (size_t i = 0; first < count && i < count && ret->error == KAFKA_GROUP_ID_NOT_FOUND; i++) {
        if (!readers[(first + i) % count].read(call, ret))
            return false;
        if (ret->error == KAFKA_NONE)
            ret->protocol = str_of(readers[(first + i) % count].protocol);
    }
    if (ret->error == KAFKA_COORDINATOR_NOT_AVAILABLE) /* no group has ever existed here */
        ret->error = KAFKA_GROUP_ID_NOT_FOUND;
    if (ret->error != KAFKA_NONE || ret->members != NULL)
        return true;
    api_no_memory(call);
    return false;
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
        for (const struct assigned_topic *topic = view->members[i].topics; topic != NULL; topic = topic->next)
            for (int32_t k = 0; k < topic->count; k++)
                view->owners[view->owner_count++] =
                    (struct partition_owner){{topic->name, topic->partitions[k]}, &view->members[i]};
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
