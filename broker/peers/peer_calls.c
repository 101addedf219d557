#include "broker/peers/peer_calls.h"

#include "protocol/api.h"

#define PEER_RESPONSE_BYTES_MAX (257u << 20)

/* The decoded response is valid only during this function, and the arena belongs to the waiting thread. */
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
    sem_post(call->done);
}

static enum pst_status decode_peer_response(const struct peer_call *call, struct arena *arena)
{
    const char *copy = arena_str_dup(arena, buf_view(&call->bytes));
    struct wire_reader reader;

    if (copy == NULL)
        return PST_FULL;
    reader = wire_reader_of(copy, call->bytes.length);
    return message_decode(api_find(call->api_key)->response, call->version, &reader, arena, call->response);
}

void peer_calls_run(struct peers *peers, struct peer_call *calls, size_t count, int64_t timeout_ms,
                    struct arena *arena)
{
    sem_t done;

    sem_init(&done, 0, 0);
    for (struct peer_call *call = calls; call < calls + count; call++) {
        call->peer = (struct peer_request){.api_key = call->api_key,
                                           .version_min = call->version,
                                           .version_max = call->version,
                                           .body = call->request,
                                           .timeout_ms = timeout_ms,
                                           .on_response = keep_peer_response};
        call->done = &done;
        buf_init(&call->bytes, PEER_RESPONSE_BYTES_MAX);
        peers_send(peers, call->broker_id, &call->peer);
    }
    for (size_t under_way = count; under_way > 0;)
        under_way -= sem_wait(&done) == 0; /* retries after a signal */
    sem_destroy(&done);
    for (struct peer_call *call = calls; call < calls + count; call++) {
        if (call->status == PST_OK)
            call->status = decode_peer_response(call, arena);
        buf_free(&call->bytes);
    }
}
