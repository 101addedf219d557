#include "client/core/coordinator_call.h"

#include "msg/find_coordinator.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

static const char *const kinds[] = {"group", "transactional.id"};

struct coordinator_lookup {
    struct find_coordinator_request
        request; /* must be first: shape_coordinator_lookup casts it to this struct */
    struct str key;
    enum coordinator_kind kind;
};

static void shape_coordinator_lookup(void *request, int16_t version)
{
    struct coordinator_lookup *lookup = request;

    lookup->request.key_type = version < 1 ? 0 : (int8_t)lookup->kind;
    lookup->request.key = version < 4 ? lookup->key : STR_LITERAL("");
    lookup->request.coordinator_keys = &lookup->key;
    lookup->request.coordinator_keys_count = version < 4 ? 0 : 1;
}

/* Sends one FindCoordinator request. */
static pst_err_t lookup_coordinator(struct pst_client *client, const struct coordinator_call *it,
                                    int64_t deadline_us, int32_t *ret_broker, struct pst_error *error)
{
    struct coordinator_lookup lookup = {.key = str_of(it->key), .kind = it->kind};
    struct client_call call = {.target = CALL_ANY,
                               .api_key = API_FIND_COORDINATOR,
                               .version_min = it->kind == COORDINATES_GROUP ? 0 : 1,
                               .version_max = 6,
                               .request = &lookup,
                               .shape = shape_coordinator_lookup,
                               .deadline_us = deadline_us};
    const struct find_coordinator_response *response;
    struct str broker_message = str_null();
    int32_t broker = -1;
    struct reply reply;
    pst_err_t code;

    if (lookup.key.length > COORDINATOR_KEY_BYTES_MAX)
        return error_set(error, PST_ERR_INVALID_ARGUMENT, COORDINATOR_KEY_TOO_LONG);
    message_init(&find_coordinator_request_schema, &lookup.request);
    code = call_send(client, &call, &reply, error);
    if (code != PST_ERR_NONE)
        return code;
    response = reply.message;
    if (reply.version < 4) {
        code = response->error_code;
        broker_message = response->error_message;
        broker = response->node_id;
    } else if (response->coordinators_count != 1) {
        code = PST_ERR_BAD_RESPONSE;
    } else {
        code = response->coordinators[0].error_code;
        broker_message = response->coordinators[0].error_message;
        broker = response->coordinators[0].node_id;
    }
    if (code == PST_ERR_NONE)
        *ret_broker = broker;
    else
        error_set(error, code, "%s %.100s: %.*s", kinds[it->kind], it->key,
                  broker_message.length > 0 ? (int)broker_message.length : 1000,
                  broker_message.length > 0 ? broker_message.at : pst_err_text(code));
    reply_free(&reply);
    return code;
}

/* A missing topic is the result for one item, and does not hold up the call. */
static bool coordinator_error_is_retriable(pst_err_t code)
{
    return error_action(code) == ERROR_RETRY && !pst_err_is_fatal(code) &&
           code != KAFKA_UNKNOWN_TOPIC_OR_PARTITION && code != KAFKA_UNKNOWN_TOPIC_ID;
}

/* Makes one attempt.  The reply is valid if this returns 0. */
static pst_err_t try_coordinator(struct pst_client *client, struct coordinator_call *it, struct reply *ret,
                                 struct pst_error *error)
{
    pst_err_t code = lookup_coordinator(client, it, it->call.deadline_us, &it->call.broker, error);

    if (code == PST_ERR_NONE)
        code = call_send(client, &it->call, ret, error);
    if (code != PST_ERR_NONE)
        return code;
    code = it->error_of(ret->message, ret->version);
    if (!coordinator_error_is_retriable(code))
        return PST_ERR_NONE;
    reply_free(ret);
    return error_set(error, code, "%s %.100s: %s", kinds[it->kind], it->key, pst_err_text(code));
}

pst_err_t coordinator_call_send(struct pst_client *client, struct coordinator_call *it, int64_t deadline_us,
                                struct reply *ret, int32_t *ret_coordinator, struct pst_error *error)
{
    struct pst_error why = {0};

    it->call.target = CALL_BROKER;
    for (unsigned attempt = 0;; attempt++) {
        int64_t attempt_ms = client_option(client, OPTION_REQUEST_TIMEOUT);
        pst_err_t code;

        /* limit each attempt: a coordinator that does not respond may have moved */
        it->call.deadline_us = call_deadline_us(client, attempt_ms);
        if (it->call.deadline_us > deadline_us)
            it->call.deadline_us = deadline_us;
        code = try_coordinator(client, it, ret, &why);
        if (code == PST_ERR_NONE) {
            if (ret_coordinator != NULL)
                *ret_coordinator = it->call.broker;
            return code;
        }
        if (!coordinator_error_is_retriable(code) ||
            (code == PST_ERR_TIMED_OUT && it->call.deadline_us == deadline_us))
            return error_set(error, code, "%s", why.text);
        code = call_pause(client, attempt, deadline_us, why.text, error);
        if (code != PST_ERR_NONE)
            return code;
    }
}
