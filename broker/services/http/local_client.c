#include "broker/services/http/local_client.h"

#include "broker/core/api/dispatch.h"
#include "broker/core/metadata/quorum_state.h"
#include "broker/services/http/context.h"
#include "broker/services/http/other_brokers.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"
#include "protocol/health_report.h"

enum pst_status local_client_send_within(struct http_call *call, int timeout_ms, int16_t api_key,
                                         int16_t version, const void *request, void *ret_response)
{
    const struct broker_client client =
        http_broker_client(call->admin, call->principal, call->arena, timeout_ms);
    enum pst_status status =
        send_to_broker(&client, client.api->node_id, api_key, version, request, ret_response);

    if (status == PST_OK)
        other_brokers_complete(call, api_key, version, request, ret_response);
    return status;
}

enum pst_status local_client_send(struct http_call *call, int16_t api_key, int16_t version,
                                  const void *request, void *ret_response)
{
    return local_client_send_within(call, THIS_BROKER_MS, api_key, version, request, ret_response);
}

bool local_client_require_controller(struct http_call *call)
{
    if (quorum_state_of(call->admin->api->metadata).silence_us / 1000 <= HEALTH_SILENCE_MS)
        return true;
    http_problem(call, 503, NULL, NULL,
                 "no controller is active, so nothing was changed: " NO_CONTROLLER_HELP);
    return false;
}

bool local_client_send_or_fail(struct http_call *call, int16_t api_key, int16_t version, const void *request,
                               void *ret_response)
{
    enum pst_status status;

    if ((dispatch_find(api_key)->flags & API_FORWARDED) != 0 && !local_client_require_controller(call))
        return false;
    status = local_client_send(call, api_key, version, request, ret_response);
    if (status == PST_OK)
        return true;
    if (status == PST_OUT_OF_RANGE) {
        http_problem(call, 422, NULL, NULL, "a name or value is too long for a %s request",
                     api_find(api_key)->name);
        return false;
    }
    http_problem(call, status == PST_CLOSED ? 403 : 500, NULL, NULL, "%s: %s", api_find(api_key)->name,
                 status == PST_CLOSED ? "the broker refused the request" : pst_status_text(status));
    return false;
}

int http_status_of_error(enum kafka_error error)
{
    switch (error) {
    case KAFKA_TOPIC_AUTHORIZATION_FAILED:
    case KAFKA_GROUP_AUTHORIZATION_FAILED:
    case KAFKA_CLUSTER_AUTHORIZATION_FAILED:
    case KAFKA_TRANSACTIONAL_ID_AUTHORIZATION_FAILED:
        return 403;
    case KAFKA_UNKNOWN_TOPIC_OR_PARTITION:
    case KAFKA_UNKNOWN_TOPIC_ID:
    case KAFKA_GROUP_ID_NOT_FOUND:
    case KAFKA_COORDINATOR_NOT_AVAILABLE: /* on a single node: no group has ever existed */
        return 404;
    case KAFKA_TOPIC_ALREADY_EXISTS:
    case KAFKA_NON_EMPTY_GROUP:
    case KAFKA_GROUP_SUBSCRIBED_TO_TOPIC:
        return 409;
    case KAFKA_THROTTLING_QUOTA_EXCEEDED:
        return 429;
    case KAFKA_UNKNOWN_SERVER_ERROR:
    case KAFKA_KAFKA_STORAGE_ERROR:
        return 500;
    default:
        return kafka_error_is_retriable(error) ? 503 : 422;
    }
}

void http_kafka_problem(struct http_call *call, enum kafka_error error, struct str text, const char *field)
{
    struct str message = text.length > 0 ? text : str_of(kafka_error_text(error));

    http_problem(call, http_status_of_error(error), kafka_error_name(error), field, "%.*s",
                 STR_FORMAT(message));
}
