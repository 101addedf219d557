/* The five requests that other brokers send to this broker's share coordinator. */
#include "broker/core/request/call.h"
#include "broker/core/request/handlers.h"
#include "broker/core/share/state_call.h"
#include "broker/core/share/state_messages.h"
#include "protocol/error_codes.h"

#include <stdlib.h>

struct state_request {
    struct share_state_call state;
    struct call *call;
};

static void respond_share_state(struct share_state_call *state)
{
    struct call *call = CONTAINER_OF(state, struct state_request, state)->call;
    const void *response = share_state_response_of(state, call->arena);

    for (uint32_t i = 0; i < state->item_count && state->operation == SHARE_STATE_READ; i++)
        free(state->items[i].batches);
    if (response == NULL)
        call_fail(call, "out of memory");
    else
        call_respond(call, response);
}

void api_handle_share_group_state(struct call *call)
{
    struct state_request *request = arena_alloc_zero(call->arena, sizeof *request);

    if (request == NULL ||
        !share_state_read_request(call->row->key, call->request, call->arena, &request->state)) {
        call_fail(call, "out of memory");
        return;
    }
    request->call = call;
    request->state.is_from_peer = true;
    request->state.done = respond_share_state;
    share_state_submit(call->env->shares, &request->state);
}
