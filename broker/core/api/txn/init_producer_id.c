/* InitProducerId. An idempotent producer gets a new producer id; a transactional producer gets the id and
 * epoch from its coordinator. */
#include "broker/core/request/call_access.h"
#include "broker/core/request/coordinator_call.h"
#include "broker/core/request/handlers.h"
#include "broker/core/txn/producer_ids.h"
#include "broker/core/txn/requests.h"
#include "protocol/error_codes.h"

#include "broker/core/peers/in_cluster.h"
#include "msg/init_producer_id.h"

#define VERSION_OF_FENCED 4 /* older clients know only INVALID_PRODUCER_EPOCH */

static void respond_producer_id(struct call *call, enum kafka_error error, int64_t producer_id, int16_t epoch)
{
    CALL_RESPONSE(init_producer_id_response, response);

    response.error_code = error;
    response.producer_id = producer_id;
    response.producer_epoch = epoch;
    call_respond(call, &response);
}

static void refuse_producer_id(struct call *call, enum kafka_error error)
{
    if (error == KAFKA_PRODUCER_FENCED && call->version < VERSION_OF_FENCED)
        error = KAFKA_INVALID_PRODUCER_EPOCH;
    respond_producer_id(call, error, -1, -1);
}

/* If a new id is needed and none is left, the client gets a retriable error. */
static void serve_producer_id(struct call *call)
{
    const struct init_producer_id_request *request = call->request;
    int64_t id;

    if (!str_is_null(request->transactional_id))
        txn_call(call, request->transactional_id, txn_init_producer, request, refuse_producer_id, NULL);
    else if (producer_ids_take(call->env->producer_ids, &id))
        respond_producer_id(call, KAFKA_NONE, id, 0);
    else
        refuse_producer_id(call, KAFKA_COORDINATOR_LOAD_IN_PROGRESS);
}

struct refill {
    struct producer_ids_refill ids;
    struct call *call;
};

static void refilled(struct producer_ids_refill *ids, enum kafka_error error)
{
    struct call *call = CONTAINER_OF(ids, struct refill, ids)->call;

    if (error == KAFKA_NONE)
        serve_producer_id(call);
    else
        refuse_producer_id(call, error);
}

/* Thread: control. */
static void refill(struct call *call)
{
    struct refill *refill = arena_alloc_zero(call->arena, sizeof *refill);

    if (refill == NULL) {
        call_fail(call, "out of memory");
        return;
    }
    *refill = (struct refill){.ids = {.done = refilled}, .call = call};
    producer_ids_refill(call->env->producer_ids, &refill->ids);
}

static enum kafka_error check_init(const struct call *call)
{
    const struct init_producer_id_request *request = call->request;
    struct str id = request->transactional_id;
    enum kafka_error error = (request->producer_id == -1) != (request->producer_epoch == -1) ||
                                     (!str_is_null(id) && id.length == 0)
                                 ? KAFKA_INVALID_REQUEST
                                 : KAFKA_NONE;
    enum kafka_error refusal;

    if (!str_is_null(id)) /* txn_call authorizes a valid request */
        return error == KAFKA_NONE ? KAFKA_NONE : call_first_error(call, id, error);
    refusal = call_authorize_idempotence(call);
    return refusal != KAFKA_NONE ? refusal : error;
}

void api_handle_init_producer_id(struct call *call)
{
    enum kafka_error error = check_init(call);

    if (error != KAFKA_NONE)
        refuse_producer_id(call, error);
    else if (in_cluster(call->env->peers) || producer_ids_are_left(call->env->producer_ids))
        serve_producer_id(call);
    else /* a standalone broker gets a new block of ids with one local write */
        call_on_control(call, refill);
}
