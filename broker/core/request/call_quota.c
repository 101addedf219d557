/* Client quotas and throttling. The response carries the throttle time and is sent at once; the connection
 * is then muted for that long. */
#include "broker/core/peers/in_cluster.h"
#include "broker/core/peers/peers.h"
#include "broker/core/quota/key_rate.h"
#include "broker/core/request/session.h"
#include "protocol/api.h"
#include "protocol/message_error.h"

/* Brokers also send clients' requests, for many users at once: deliveries, copies, dead letters and the
 * console's. The client id only declares that. The permission proves it, as it does for a
 * follower's Fetch. */
static bool is_from_other_broker(const struct call *call)
{
    const struct listener_context *listener = conn_listener_data(call->session->conn);

    return in_cluster(call->env->peers) && listener->is_inter_broker && peers_is_client_id(call->client_id) &&
           authorize(call->env->authorizer, call->principal, ACL_CLUSTER_ACTION, ACL_CLUSTER,
                     ACL_CLUSTER_NAME);
}

/* Inter-broker requests do not count against quotas. Nor do requests before authentication: they would
 * count against one user that all unauthenticated clients share. */
static bool is_counted(const struct call *call)
{
    return call->row->operation != ACL_CLUSTER_ACTION && session_is_open(call->session) &&
           !is_from_other_broker(call);
}

bool call_may_send_key(const struct call *call)
{
    if (call->session != NULL && is_from_other_broker(call)) /* that broker has counted it for its user */
        return true;
    return key_rate_take(key_rate_of_process(), call->principal->name, 1,
                         clock_monotonic_us(call->env->clock)) == 0;
}

void call_find_quotas(struct call *call)
{
    struct session *session = call->session;

    if (!quotas_limit_clients(call->env->quotas) || !is_counted(call))
        return;
    call->throttle.client =
        quotas_client(call->env->quotas, &session->quota_client, call->principal, call->client_id);
    if (call->throttle.client != NULL)
        conn_measure(session->conn, quota_client_is_limited(call->throttle.client, QUOTA_REQUEST));
}

void session_on_sent(struct conn *conn, int64_t taken_us)
{
    const struct session *session = conn_data(conn);

    if (session != NULL && session->quota_client != NULL)
        quota_client_add(session->quota_client, QUOTA_REQUEST, taken_us);
}

void call_work_counted(struct call *call, api_handler handler)
{
    bool counts = work_begin(call->throttle.client);

    handler(call);
    if (counts)
        work_end();
}

const void *call_throttle(struct call *call, const void *response)
{
    const struct message_schema *schema;
    int32_t left_ms;
    void *copy;

    throttle_use_work(&call->throttle);
    left_ms = throttle_left_ms(&call->throttle);
    if (left_ms == 0)
        return response;
    schema = api_find(call->row->key)->response;
    copy = arena_alloc(call->arena, message_struct_size(schema));
    if (copy == NULL) /* the client is still throttled, but is not told */
        return response;
    memcpy(copy, response, message_struct_size(schema));
    message_set_throttle_time(schema, call->version, copy, left_ms);
    return copy;
}
