#include "broker/http/other_brokers.h"

#include "broker/coordinator/coordinator.h"
#include "broker/http/api_read.h"
#include "broker/http/context.h"
#include "broker/metadata/metadata.h"
#include "broker/peers/peer_calls.h"
#include "broker/request/call_access.h"
#include "broker/request/env.h"
#include "broker/security/audit.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

#include "msg/alter_share_group_offsets.h"
#include "msg/consumer_group_describe.h"
#include "msg/delete_groups.h"
#include "msg/delete_share_group_offsets.h"
#include "msg/describe_groups.h"
#include "msg/describe_log_dirs.h"
#include "msg/describe_share_group_offsets.h"
#include "msg/list_groups.h"
#include "msg/offset_commit.h"
#include "msg/offset_delete.h"
#include "msg/offset_fetch.h"
#include "msg/share_group_describe.h"

#include <stdlib.h>

#define GROUPS_TOPIC     STR_LITERAL("__consumer_offsets")
#define GROUP_CHANGE_MS  10000 /* a change waits for the replicas of the group's partition */
#define LOG_DIRS_VERSION 3     /* the first with a top-level error */

struct silent_broker {
    int32_t id;
    struct silent_broker *next;
};

enum pst_status other_broker_send(struct http_call *call, int32_t broker_id, int timeout_ms, int16_t api_key,
                                  int16_t version, const void *request, void *ret_response)
{
    struct peer_call one = {.broker_id = broker_id,
                            .api_key = api_key,
                            .version = version,
                            .request = request,
                            .response = ret_response};
    struct silent_broker *silent;

    if (call->admin->api->peers == NULL || acls_may_be_stale(call->admin->api))
        return PST_OFFLINE;
    for (silent = call->silent_brokers; silent != NULL; silent = silent->next) {
        if (silent->id == broker_id)
            return PST_TIMEOUT;
    }
    peer_calls_run(call->admin->api->peers, &one, 1, timeout_ms, call->arena);
    if (one.status == PST_TIMEOUT && (silent = arena_alloc(call->arena, sizeof *silent)) != NULL) {
        *silent = (struct silent_broker){.id = broker_id, .next = call->silent_brokers};
        call->silent_brokers = silent;
    }
    return one.status;
}

int32_t other_coordinator_of(const struct http_call *call, struct str group)
{
    const struct api_env *api = call->admin->api;
    const struct metadata_image *image = api->peers == NULL ? NULL : metadata_acquire(api->metadata);
    const struct metadata_topic *topic = image == NULL ? NULL : metadata_topic_find(image, GROUPS_TOPIC);
    int32_t leader = METADATA_NO_LEADER;

    if (topic != NULL && topic->partition_count > 0)
        leader = topic->partitions[coordinator_partition_among(group, topic->partition_count)]->leader;
    metadata_release(image);
    return leader == api->node_id ? -1 : leader;
}

/* ---- requests to one coordinator ---- */

/* Returns the request's group, or a null string if the request is of another kind or the user lacks a
 * permission that it needs. */
static struct str permitted_group(const struct http_call *call, int16_t api_key, const void *request)
{
    enum acl_operation operation = ACL_DESCRIBE;
    struct str group = str_null();
    bool may_read_topics = true;

    if (api_key == API_DESCRIBE_GROUPS) {
        const struct describe_groups_request *describe = request;

        group = describe->groups_count == 1 ? describe->groups[0] : group;
    } else if (api_key == API_CONSUMER_GROUP_DESCRIBE) {
        const struct consumer_group_describe_request *describe = request;

        group = describe->group_ids_count == 1 ? describe->group_ids[0] : group;
    } else if (api_key == API_SHARE_GROUP_DESCRIBE) {
        const struct share_group_describe_request *describe = request;

        group = describe->group_ids_count == 1 ? describe->group_ids[0] : group;
    } else if (api_key == API_DESCRIBE_SHARE_GROUP_OFFSETS) {
        const struct describe_share_group_offsets_request *describe = request;

        group = describe->groups_count == 1 ? describe->groups[0].group_id : group;
    } else if (api_key == API_OFFSET_FETCH) {
        const struct offset_fetch_request *fetch = request;

        for (int32_t i = 0; i < fetch->groups_count; i++) {
            group = fetch->groups[i].group_id;
            if (!api_may(call, ACL_DESCRIBE, ACL_GROUP, group))
                return str_null();
        }
    } else if (api_key == API_ALTER_SHARE_GROUP_OFFSETS) {
        const struct alter_share_group_offsets_request *reset = request;

        group = reset->group_id;
        operation = ACL_READ;
        for (int32_t i = 0; i < reset->topics_count; i++)
            may_read_topics &= api_may(call, ACL_READ, ACL_TOPIC, reset->topics[i].topic_name);
    } else if (api_key == API_DELETE_SHARE_GROUP_OFFSETS) {
        const struct delete_share_group_offsets_request *deletion = request;

        group = deletion->group_id;
        operation = ACL_DELETE;
        for (int32_t i = 0; i < deletion->topics_count; i++)
            may_read_topics &= api_may(call, ACL_READ, ACL_TOPIC, deletion->topics[i].topic_name);
    } else if (api_key == API_DELETE_GROUPS) {
        const struct delete_groups_request *deletion = request;

        group = deletion->groups_names_count == 1 ? deletion->groups_names[0] : group;
        operation = ACL_DELETE;
    } else if (api_key == API_OFFSET_COMMIT) {
        const struct offset_commit_request *commit = request;

        group = commit->group_id;
        operation = ACL_READ;
        for (int32_t i = 0; i < commit->topics_count; i++)
            may_read_topics &= api_may(call, ACL_READ, ACL_TOPIC, commit->topics[i].name);
    } else if (api_key == API_OFFSET_DELETE) {
        const struct offset_delete_request *deletion = request;

        group = deletion->group_id;
        operation = ACL_DELETE;
        for (int32_t i = 0; i < deletion->topics_count; i++)
            may_read_topics &= api_may(call, ACL_READ, ACL_TOPIC, deletion->topics[i].name);
    }
    return !str_is_null(group) && may_read_topics && api_may(call, operation, ACL_GROUP, group) ? group
                                                                                                : str_null();
}

static bool may_describe_assignment(const struct http_call *call,
                                    const struct consumer_group_describe_response_assignment *assignment)
{
    for (int32_t i = 0; i < assignment->topic_partitions_count; i++) {
        if (!api_may(call, ACL_DESCRIBE, ACL_TOPIC, assignment->topic_partitions[i].topic_name))
            return false;
    }
    return true;
}

/* As the coordinator would, refuses a group that reads a topic which the user may not describe. */
static void hide_unseen_members(const struct http_call *call,
                                struct consumer_group_describe_response_described_group *group)
{
    for (int32_t i = 0; i < group->members_count; i++) {
        if (!may_describe_assignment(call, &group->members[i].assignment) ||
            !may_describe_assignment(call, &group->members[i].target_assignment)) {
            group->error_code = KAFKA_TOPIC_AUTHORIZATION_FAILED;
            group->members_count = 0;
        }
    }
}

static void hide_unseen_share_members(const struct http_call *call,
                                      const struct share_group_describe_response *response)
{
    for (int32_t g = 0; g < response->groups_count; g++) {
        struct share_group_describe_response_described_group *group = &response->groups[g];

        for (int32_t i = 0; i < group->members_count; i++) {
            const struct share_group_describe_response_assignment *assignment = &group->members[i].assignment;

            for (int32_t k = 0; k < assignment->topic_partitions_count; k++)
                if (!api_may(call, ACL_DESCRIBE, ACL_TOPIC, assignment->topic_partitions[k].topic_name))
                    group->error_code = KAFKA_TOPIC_AUTHORIZATION_FAILED;
        }
        if (group->error_code != KAFKA_NONE)
            group->members_count = 0;
    }
}

static void drop_unseen_share_offsets(const struct http_call *call,
                                      const struct describe_share_group_offsets_response *response)
{
    for (int32_t g = 0; g < response->groups_count; g++) {
        struct describe_share_group_offsets_response_group *group = &response->groups[g];
        int32_t kept = 0;

        for (int32_t i = 0; i < group->topics_count; i++)
            if (api_may(call, ACL_DESCRIBE, ACL_TOPIC, group->topics[i].topic_name))
                group->topics[kept++] = group->topics[i];
        group->topics_count = kept;
    }
}

static void drop_unseen_offsets(const struct http_call *call, struct offset_fetch_response_group *group)
{
    int32_t kept = 0;

    for (int32_t i = 0; i < group->topics_count; i++) {
        if (api_may(call, ACL_DESCRIBE, ACL_TOPIC, group->topics[i].name))
            group->topics[kept++] = group->topics[i];
    }
    group->topics_count = kept;
}

bool other_brokers_redirect(struct http_call *call, int16_t api_key, int16_t version, const void *request,
                            void *ret_response)
{
    struct str group = call->admin->api->peers == NULL ? str_null() : permitted_group(call, api_key, request);
    int32_t coordinator = str_is_null(group) ? -1 : other_coordinator_of(call, group);
    bool changes = api_key != API_DESCRIBE_GROUPS && api_key != API_CONSUMER_GROUP_DESCRIBE &&
                   api_key != API_SHARE_GROUP_DESCRIBE && api_key != API_DESCRIBE_SHARE_GROUP_OFFSETS &&
                   api_key != API_OFFSET_FETCH;
    struct audit_text name;

    if (coordinator < 0)
        return false;
    if (changes) /* the coordinator's audit line names this broker's user */
        audit_change(call->principal, "http.forwarded", "request=%s group=\"%s\" broker=%d",
                     api_find(api_key)->name, audit_escape(group, &name), (int)coordinator);
    if (other_broker_send(call, coordinator, changes ? GROUP_CHANGE_MS : PEER_CALL_MS, api_key, version,
                          request, ret_response) != PST_OK)
        return false;
    if (api_key == API_CONSUMER_GROUP_DESCRIBE) {
        const struct consumer_group_describe_response *response = ret_response;

        for (int32_t i = 0; i < response->groups_count; i++)
            hide_unseen_members(call, &response->groups[i]);
    } else if (api_key == API_SHARE_GROUP_DESCRIBE) {
        hide_unseen_share_members(call, ret_response);
    } else if (api_key == API_DESCRIBE_SHARE_GROUP_OFFSETS) {
        drop_unseen_share_offsets(call, ret_response);
    } else if (api_key == API_OFFSET_FETCH) {
        const struct offset_fetch_response *response = ret_response;

        for (int32_t i = 0; i < response->groups_count; i++)
            drop_unseen_offsets(call, &response->groups[i]);
    }
    return true;
}

/* ---- ListGroups ---- */

/* Without Describe on the cluster, ListGroups leaves groups out and reports no error. DescribeLogDirs needs
 * the same permission, and does report it. */
static bool node_sees_all_groups(struct http_call *call, int32_t broker_id)
{
    const struct describe_log_dirs_request request = {0};
    struct describe_log_dirs_response response;

    return call->admin->api->authorizer == NULL ||
           (other_broker_send(call, broker_id, PEER_CALL_MS, API_DESCRIBE_LOG_DIRS, LOG_DIRS_VERSION,
                              &request, &response) == PST_OK &&
            response.error_code == KAFKA_NONE);
}

static bool add_groups_of(struct http_call *call, int32_t broker_id, int16_t version, const void *request,
                          struct list_groups_response *all)
{
    bool sees_all = api_may_cluster(call, ACL_DESCRIBE);
    struct list_groups_response_listed_group *groups;
    struct list_groups_response more;

    if (!node_sees_all_groups(call, broker_id) ||
        other_broker_send(call, broker_id, PEER_CALL_MS, API_LIST_GROUPS, version, request, &more) != PST_OK)
        return false;
    groups = arena_array(call->arena, (size_t)all->groups_count + (size_t)more.groups_count, sizeof *groups);
    if (groups == NULL)
        return false;
    if (all->groups_count > 0)
        memcpy(groups, all->groups, (size_t)all->groups_count * sizeof *groups);
    all->groups = groups;
    for (int32_t i = 0; i < more.groups_count; i++) {
        if (sees_all || api_may(call, ACL_DESCRIBE, ACL_GROUP, more.groups[i].group_id))
            groups[all->groups_count++] = more.groups[i];
    }
    return more.error_code == KAFKA_NONE;
}

static int compare_listed_groups(const void *a, const void *b)
{
    const struct list_groups_response_listed_group *one = a, *other = b;

    return str_compare(one->group_id, other->group_id);
}

/* While a group moves to another coordinator, both may list it. */
static void drop_repeated_groups(struct list_groups_response *all)
{
    int32_t kept = 1;

    if (all->groups_count < 2)
        return;
    qsort(all->groups, (size_t)all->groups_count, sizeof *all->groups, compare_listed_groups);
    for (int32_t i = 1; i < all->groups_count; i++) {
        if (!str_equal(all->groups[i].group_id, all->groups[kept - 1].group_id))
            all->groups[kept++] = all->groups[i];
    }
    all->groups_count = kept;
}

static bool leads_any_partition(const struct metadata_topic *topic, int32_t broker_id)
{
    for (int32_t i = 0; i < topic->partition_count; i++) {
        if (topic->partitions[i]->leader == broker_id)
            return true;
    }
    return false;
}

static void complete_group_list(struct http_call *call, int16_t version, const void *request,
                                struct list_groups_response *all)
{
    const struct api_env *api = call->admin->api;
    const struct metadata_image *image = metadata_acquire(api->metadata);
    const struct metadata_topic *topic = metadata_topic_find(image, GROUPS_TOPIC);

    call->lacks_groups |= topic != NULL && leads_any_partition(topic, METADATA_NO_LEADER);
    for (unsigned i = 0; topic != NULL && i < metadata_broker_count(image); i++) {
        int32_t id = metadata_broker_at(image, i)->id;

        if (id != api->node_id && leads_any_partition(topic, id))
            call->lacks_groups |= !add_groups_of(call, id, version, request, all);
    }
    metadata_release(image);
    drop_repeated_groups(all);
}

void other_brokers_complete(struct http_call *call, int16_t api_key, int16_t version, const void *request,
                            void *response)
{
    if (call->admin->api->peers != NULL && api_key == API_LIST_GROUPS)
        complete_group_list(call, version, request, response);
}
