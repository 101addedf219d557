#include "broker/services/http/other_brokers.h"

#include "broker/core/coordinator/coordinator.h"
#include "broker/core/metadata/metadata.h"
#include "broker/services/http/context.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

#include "broker/core/peers/in_cluster.h"
#include "msg/describe_log_dirs.h"
#include "msg/list_groups.h"

#include <stdlib.h>

#define GROUPS_TOPIC     "__consumer_offsets"
#define LOG_DIRS_VERSION 3 /* the first with a top-level error */

struct silent_broker {
    int32_t id;
    struct silent_broker *next;
};

struct broker_client http_broker_client(const struct admin *admin, struct principal *user,
                                        struct arena *arena, int timeout_ms)
{
    return (struct broker_client){admin->api, user, arena, timeout_ms, admin->network, HTTP_CLIENT_ID};
}

static enum pst_status send_unless_silent(struct http_call *call, const struct broker_client *client,
                                          int32_t broker_id, int16_t api_key, int16_t version,
                                          const void *request, void *ret_response)
{
    struct silent_broker *silent;
    enum pst_status status;

    for (silent = call->silent_brokers; silent != NULL; silent = silent->next) {
        if (silent->id == broker_id)
            return PST_TIMEOUT;
    }
    status = send_to_broker(client, broker_id, api_key, version, request, ret_response);
    if (status == PST_TIMEOUT && broker_id != client->api->node_id &&
        (silent = arena_alloc(call->arena, sizeof *silent)) != NULL) {
        *silent = (struct silent_broker){.id = broker_id, .next = call->silent_brokers};
        call->silent_brokers = silent;
    }
    return status;
}

enum pst_status http_send_to_broker(struct http_call *call, int32_t broker_id, int other_broker_ms,
                                    int16_t api_key, int16_t version, const void *request, void *ret_response)
{
    int timeout_ms = broker_id == call->admin->api->node_id ? THIS_BROKER_MS : other_broker_ms;
    const struct broker_client client =
        http_broker_client(call->admin, call->principal, call->arena, timeout_ms);

    return send_unless_silent(call, &client, broker_id, api_key, version, request, ret_response);
}

/* ---- requests to one coordinator ---- */

int32_t other_coordinator_of(const struct api_env *api, struct str group)
{
    int32_t id = in_cluster(api->peers) ? coordinator_broker_of(api->metadata, GROUPS_TOPIC, group) : -1;

    return id == api->node_id ? -1 : id;
}

/* ---- ListGroups ---- */

/* Without Describe on the cluster, ListGroups leaves groups out and reports no error. DescribeLogDirs needs
 * the same permission, and does report it. */
static bool node_sees_all_groups(struct http_call *call, int32_t broker_id)
{
    const struct describe_log_dirs_request request = {0};
    struct describe_log_dirs_response response = {0};
    const struct broker_client node = http_broker_client(call->admin, NULL, call->arena, PEER_CALL_MS);

    return call->admin->api->authorizer == NULL ||
           (send_unless_silent(call, &node, broker_id, API_DESCRIBE_LOG_DIRS, LOG_DIRS_VERSION, &request,
                               &response) == PST_OK &&
            response.error_code == KAFKA_NONE);
}

static bool add_groups_of(struct http_call *call, int32_t broker_id, int16_t version, const void *request,
                          struct list_groups_response *all)
{
    struct list_groups_response_listed_group *groups;
    struct list_groups_response more;

    if (http_send_to_broker(call, broker_id, PEER_CALL_MS, API_LIST_GROUPS, version, request, &more) !=
            PST_OK ||
        !node_sees_all_groups(call, broker_id))
        return false;
    groups = arena_array(call->arena, (size_t)all->groups_count + (size_t)more.groups_count, sizeof *groups);
    if (groups == NULL)
        return false;
    if (all->groups_count > 0)
        memcpy(groups, all->groups, (size_t)all->groups_count * sizeof *groups);
    all->groups = groups;
    for (int32_t i = 0; i < more.groups_count; i++)
        groups[all->groups_count++] = more.groups[i];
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
    const struct metadata_topic *topic = metadata_topic_find(image, STR_LITERAL(GROUPS_TOPIC));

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
    if (in_cluster(call->admin->api->peers) && api_key == API_LIST_GROUPS)
        complete_group_list(call, version, request, response);
}
