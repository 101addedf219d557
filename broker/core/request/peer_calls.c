#include "broker/core/request/peer_calls.h"

#include "broker/core/peers/in_cluster.h"
#include "broker/core/request/peer_access.h"
#include "common/os/completion.h"
#include "protocol/api.h"

#include <stdatomic.h>

#define PEER_RESPONSE_BYTES_MAX (257u << 20)

static struct peer_access access_of_peer_call(const struct peer_call *call)
{
    return (struct peer_access){.api = call->calls->api,
                                .user = call->calls->user,
                                .api_key = call->api_key,
                                .version = call->version,
                                .skips_audit = call->calls->skips_audit};
}

static void end_peer_call(struct peer_calls *calls)
{
    if (atomic_fetch_sub(&calls->under_way, 1) == 1)
        calls->done(calls->arg);
}

/* The decoded response is valid only during this function, and the arena belongs to the caller's thread. */
static void keep_peer_response(struct peer_request *peer, link_err_t error, const char *text,
                               const void *response)
{
    struct peer_call *call = CONTAINER_OF(peer, struct peer_call, peer);

    (void)text; /* the peers module logs it */
    if (error == LINK_ERR_NONE)
        call->status =
            message_encode(api_find(call->api_key)->response, call->version, response, &call->bytes);
    else
        call->status = error == LINK_ERR_TIMED_OUT ? PST_TIMEOUT : PST_OFFLINE;
    end_peer_call(call->calls);
}

static void send_peer_call(struct peer_call *call)
{
    struct peer_calls *calls = call->calls;
    const struct peer_access access = access_of_peer_call(call);

    buf_init(&call->bytes, PEER_RESPONSE_BYTES_MAX);
    call->status = in_cluster(calls->api->peers) ? PST_OK : PST_OFFLINE;
    if (call->status == PST_OK && calls->user != NULL)
        call->status = peer_access_admit(&access, call->broker_id, call->request);
    if (call->status != PST_OK)
        return;
    call->peer = (struct peer_request){.api_key = call->api_key,
                                       .version_min = call->version,
                                       .version_max = call->version,
                                       .body = call->request,
                                       .timeout_ms = calls->timeout_ms,
                                       .owner = calls->user == NULL ? 0 : peers_owner_of(calls->user->name),
                                       .dedicated = call->dedicated,
                                       .on_response = keep_peer_response};
    calls->under_way++;
    peers_send(calls->api->peers, call->broker_id, &call->peer);
}

void peer_calls_send(struct peer_calls *calls, void (*done)(void *arg), void *arg)
{
    calls->done = done;
    calls->arg = arg;
    calls->under_way = 1; /* this function */
    for (size_t i = 0; i < calls->count; i++) {
        calls->at[i].calls = calls;
        send_peer_call(&calls->at[i]);
    }
    end_peer_call(calls);
}

void peer_calls_decode(struct peer_calls *calls, struct arena *arena)
{
    for (size_t i = 0; i < calls->count; i++) {
        struct peer_call *call = &calls->at[i];
        const struct peer_access access = access_of_peer_call(call);

        if (call->status == PST_OK)
            call->status = message_decode_copy(api_find(call->api_key)->response, call->version,
                                               buf_view(&call->bytes), arena, call->response);
        if (call->status == PST_OK && calls->user != NULL)
            peer_access_filter(&access, call->response);
        buf_free(&call->bytes);
    }
}

static void wake_peer_caller(void *ended)
{
    completion_signal(ended);
}

void peer_calls_run(struct peer_calls *calls, struct arena *arena)
{
    struct completion ended;

    completion_init(&ended);
    peer_calls_send(calls, wake_peer_caller, &ended);
    completion_wait(&ended);
    peer_calls_decode(calls, arena);
}
