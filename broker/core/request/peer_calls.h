/* Sends requests to other brokers, for a user or for the broker itself, and collects the responses.
 *
 * The requests carry this broker's identity. All requests for a user go through peer_calls_send, which
 * applies the user's permissions; see peer_access.h. Thread: any, except where a function blocks. */
#ifndef PENSTOCK_BROKER_CORE_REQUEST_PEER_CALLS_H
#define PENSTOCK_BROKER_CORE_REQUEST_PEER_CALLS_H

#include "broker/core/peers/peers.h"
#include "broker/core/request/env.h"
#include "common/arena.h"
#include "protocol/access/principal.h"

#define PEER_CALL_MS 2000 /* the usual timeout, for requests that a broker serves from memory */

struct peer_call {
    int32_t broker_id;
    int16_t api_key;
    int16_t version;
    const void *request; /* a struct of the API's request schema */
    void *response;      /* room for a struct of the API's response schema */
    /* out: PST_OK, PST_TIMEOUT, PST_OFFLINE (the broker is unreachable or lacks the version), PST_NOMEM,
     * PST_FULL, or an error of peer_access_admit */
    enum pst_status status;
    struct peer_connection **dedicated; /* for a long poll, as in struct peer_request; usually NULL */

    /* private */
    struct peer_request peer;
    struct buf bytes;
    struct peer_calls *calls;
};

/* Calls that are sent at once. All pointers are borrowed until peer_calls_decode has returned. */
struct peer_calls {
    const struct api_env *api;
    const struct principal *user; /* NULL: the broker's own calls, such as those for metrics and health */
    struct peer_call *at;
    size_t count;
    int64_t timeout_ms;
    bool skips_audit; /* for an application's steady writes, which no producer has in the audit log */

    /* private */
    _Atomic size_t under_way;
    void (*done)(void *arg);
    void *arg;
};

/* Calls `done` when all calls have ended: on the peers thread, or before this function returns. `done` must
 * not block. It or another thread must then call peer_calls_decode. */
void peer_calls_send(struct peer_calls *calls, void (*done)(void *arg), void *arg);
/* Fills in the responses, whose data is then in `arena`. */
void peer_calls_decode(struct peer_calls *calls, struct arena *arena);
/* Sends, waits and decodes. Thread: any that may block, except the peers thread. */
void peer_calls_run(struct peer_calls *calls, struct arena *arena);

#endif
