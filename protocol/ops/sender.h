/* How the operations in this folder send Kafka requests. The command line and the daemon each embed a struct
 * request_sender in a struct of their own. Thread: the operation's; the functions block. */
#ifndef PENSTOCK_PROTOCOL_OPS_SENDER_H
#define PENSTOCK_PROTOCOL_OPS_SENDER_H

#include "common/arena.h"
#include "common/str.h"
#include "protocol/error_codes.h"

/* These can stand for a broker's id. */
#define TO_ANY_BROKER (-1)
#define TO_CONTROLLER (-2)
#define TO_LEADER     (-3) /* of the partition that a scheduled_walk has come to; only for its sender */

struct outgoing_request {
    int32_t broker;
    int16_t api_key;
    int16_t version;
    void *request;       /* a struct of the API's request schema */
    void *response;      /* room for a struct of the API's response schema */
    struct arena *arena; /* the response's data lives until this is cleared */
    int16_t version_min; /* unless 0, the sender may go down to this version for an old broker */
};

struct request_sender {
    /* Sends a request as the user, and returns KAFKA_NONE only if there is a response. It may repeat
     * DescribeLogDirs and a request to the controller or a leader, and sends any other at most once. */
    enum kafka_error (*send)(struct request_sender *sender, const struct outgoing_request *outgoing);
    /* Pauses between requests, for at most a second. Returns false if the operation must stop. */
    bool (*wait)(struct request_sender *sender, int64_t wait_us);
    const char *problem; /* why `send` last failed, or NULL if its code says all; the sender owns it */
};

#endif
