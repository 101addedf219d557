/* Sends requests to other brokers and waits for the responses.
 *
 * The requests carry this broker's identity, so a caller that acts for a user checks the user's permissions
 * first. Thread: any that may block, except the peers thread. */
#ifndef PENSTOCK_BROKER_PEERS_PEER_CALLS_H
#define PENSTOCK_BROKER_PEERS_PEER_CALLS_H

#include "broker/peers/peers.h"
#include "common/arena.h"

#include <semaphore.h>

#define PEER_CALL_MS 2000 /* the usual timeout, for requests that a broker serves from memory */

struct peer_call {
    int32_t broker_id;
    int16_t api_key;
    int16_t version;
    const void *request; /* a struct of the API's request schema */
    void *response;      /* room for a struct of the API's response schema */
    /* out: PST_OK, PST_TIMEOUT, PST_OFFLINE (the broker is unreachable or lacks the version), PST_NOMEM or
     * PST_FULL */
    enum pst_status status;

    /* private */
    struct peer_request peer;
    struct buf bytes;
    sem_t *done;
};

/* Sends all requests at once, and returns when each has ended. The responses' data is in `arena`. */
void peer_calls_run(struct peers *peers, struct peer_call *calls, size_t count, int64_t timeout_ms,
                    struct arena *arena);

#endif
