/* Forwarding of requests that only the controller can serve. The request goes to the active controller in
 * an Envelope that carries the client's principal, and the controller's response goes back to the client.
 *
 * Requires env->peers. The controller authorizes the request; this broker does not. */
#ifndef PENSTOCK_BROKER_CORE_REQUEST_FORWARD_H
#define PENSTOCK_BROKER_CORE_REQUEST_FORWARD_H

#include "broker/core/peers/peers.h"
#include "broker/core/request/call.h"

#include "msg/envelope.h"
#include "protocol/error_codes.h"

/* Forwards the client's request and returns the controller's response to the client. CreateTopics gets
 * this broker's defaults first. A version that Kafka 4 has dropped is re-encoded as the oldest version
 * that Kafka 4 supports. */
void forward_call(struct call *call);

/* Puts this broker's num.partitions and default.replication.factor into the request, as forward_call does. */
struct create_topics_request;
void forward_fill_topic_defaults(const struct broker_options *options,
                                 const struct create_topics_request *request);

/* Narrows a row's version range to the versions that forward_call can get served. *low > *high means that
 * there are none. */
void forward_limit_versions(struct peers *peers, int16_t api_key, int16_t *low, int16_t *high);

/* A request that the broker builds and forwards on the client's behalf. The struct and everything it
 * points to live in the call's arena. */
struct forwarding {
    struct call *call;
    int16_t api_key;
    int16_t version;
    const void *body; /* a struct of the API's request schema */
    int64_t timeout_ms;
    /* Set for topic auto-creation, which uses a separate connection: its short timeout closes the
     * connection, and any other request in flight there would be sent twice. */
    bool is_automatic;
    /* Runs on the peers' thread. With KAFKA_NONE, `response` is a struct of the response schema, valid
     * during the callback. Any other error means that forwarding failed. After UNSUPPORTED_VERSION, the
     * only remedy is forward_close. */
    void (*on_response)(struct forwarding *forwarding, enum kafka_error error, const void *response);

    /* private */
    struct str frame;
    struct envelope_request envelope;
    struct peer_request request;
};

void forward_request(struct forwarding *forwarding);
/* An on_response that passes the response, or the failure, on to the client. */
void forward_respond(struct forwarding *forwarding, enum kafka_error error, const void *response);
/* Closes the client's connection, so that the client negotiates versions again: the controller has
 * changed. */
void forward_close(struct call *call);

#define FORWARD_TIMEOUT_MS 60000 /* the same as in Kafka */

#endif
