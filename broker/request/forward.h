/* What only controllers can do: the request goes to the active one in its caller's name (Envelope), and its
 * answer is the caller's.
 *
 * Only with env->peers.  The controller asks what the caller may do; we do not. */
#ifndef PENSTOCK_BROKER_REQUEST_FORWARD_H
#define PENSTOCK_BROKER_REQUEST_FORWARD_H

#include "broker/peers/peers.h"
#include "broker/request/call.h"

#include "msg/envelope.h"

/* Sends the client's request and returns the controller's response to the client.  CreateTopics gets this
 * broker's defaults first.  A version that Kafka 4 has dropped travels as the oldest one that it has kept. */
void forward_call(struct call *call);

/* Narrows a row's range of versions to those that forward_call can get served.  *low > *high: none. */
void forward_limit_versions(struct peers *peers, int16_t api_key, int16_t *low, int16_t *high);

/* A request of our own making in the caller's name.  In the call's arena, as everything it points to. */
struct forwarding {
    struct call *call;
    int16_t api_key;
    int16_t version;
    const void *body; /* a struct of the API's request schema */
    int64_t timeout_ms;
    /* An automatic topic creation.  Its short timeout closes the connection, and whatever else was on that is
     * sent a second time, so these have a connection of their own. */
    bool is_automatic;
    /* Thread: the peers'.  KAFKA_NONE: `response` is a struct of the response schema, good during the call;
     * else the controller could not be asked.  UNSUPPORTED_VERSION: forward_close is all that helps. */
    void (*answered)(struct forwarding *forwarding, int16_t error, const void *response);

    /* private */
    struct str frame;
    struct envelope_request envelope;
    struct peer_request request;
};

void forward_request(struct forwarding *forwarding);
/* Closes the caller's connection: he has to ask again for versions, as the controller is another one. */
void forward_close(struct call *call);

#define FORWARD_TIMEOUT_MS 60000 /* as Kafka's brokers */

#endif
