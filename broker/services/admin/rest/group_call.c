#include "broker/services/admin/rest/group_call.h"

#include "broker/core/metadata/image/image.h"
#include "broker/core/request/call.h"
#include "broker/core/request/env.h"
#include "broker/services/http/api_read.h"
#include "broker/services/http/context.h"
#include "broker/services/http/local_client.h"
#include "broker/services/http/other_brokers.h"
#include "common/list.h"

#define GROUPS_ARENA_BYTES (256u << 20)
#define GROUP_CHANGE_MS    10000 /* a change waits for the replicas of the group's partition */
#define CHANGE_PATIENCE_MS 3000

static enum kafka_error send_for_groups(struct request_sender *base, const struct outgoing_request *outgoing)
{
    struct http_sender *sender = CONTAINER_OF(base, struct http_sender, base);
    const struct api_env *api = sender->call->admin->api;
    int other_ms =
        api->find_row(outgoing->api_key)->operation == ACL_DESCRIBE ? PEER_CALL_MS : GROUP_CHANGE_MS;

    sender->timeout_ms = outgoing->broker < 0 || outgoing->broker == api->node_id ? THIS_BROKER_MS : other_ms;
    return http_sender_send(base, outgoing);
}

static void free_groups_arena(void *arena)
{
    arena_free(arena);
}

bool group_call_begin(struct http_call *call, struct group_call *ret)
{
    *ret = (struct group_call){http_sender_of(call, 0), {&ret->sender.base, arena_new(GROUPS_ARENA_BYTES)}};
    ret->sender.base.send = send_for_groups;
    if (ret->client.arena != NULL &&
        arena_on_clear(call->arena, free_groups_arena, ret->client.arena) == PST_OK)
        return true;
    arena_free(ret->client.arena);
    api_no_memory(call);
    return false;
}

struct group_state group_call_target(const struct http_call *call, struct str name, struct str type)
{
    int32_t other = other_coordinator_of(call->admin->api, name);

    return (struct group_state){name, other >= 0 ? other : call->admin->api->node_id, type};
}

/* Another broker would report the permissions of this one, and not those of the user. */
bool group_call_open(struct http_call *call, enum acl_operation operation, struct group_call *ret,
                     struct group_state *ret_group)
{
    const struct metadata_image *image =
        api_require(call, operation, ACL_GROUP, call->values[0]) ? api_image(call) : NULL;

    if (image == NULL || !group_call_begin(call, ret))
        return false;
    *ret_group = group_call_target(call, call->values[0], str_null());
    ret->client.patience_ms = operation == ACL_DESCRIBE ? 0 : CHANGE_PATIENCE_MS;
    /* Only a reset can create the first group. */
    if (operation == ACL_READ || metadata_topic_find(image, STR_LITERAL("__consumer_offsets")) != NULL)
        return true;
    group_fail(&ret->client, KAFKA_GROUP_ID_NOT_FOUND, "there is no such group");
    return group_call_fail(ret, NULL);
}

bool group_call_fail(const struct group_call *groups, const char *field)
{
    enum kafka_error error = groups->client.error;
    int status = error == KAFKA_COORDINATOR_NOT_AVAILABLE ? 503 : http_status_of_error(error);

    http_problem(groups->sender.call, status, error == KAFKA_INVALID_REQUEST ? NULL : kafka_error_name(error),
                 field, "%s", groups->client.problem);
    return false;
}
