/* Sends the requests of protocol/ops in the name of an HTTP call's user. Thread: the handler's. */
#ifndef PENSTOCK_BROKER_SERVICES_HTTP_HTTP_SENDER_H
#define PENSTOCK_BROKER_SERVICES_HTTP_HTTP_SENDER_H

#include "protocol/ops/sender.h"

struct http_call;

struct http_sender {
    struct request_sender base;
    struct http_call *call;
    int timeout_ms; /* for one request */
};

/* This broker gets the requests for any broker and for the controller. A wait fails once the HTTP client has
 * gone. */
struct http_sender http_sender_of(struct http_call *call, int timeout_ms);
/* The sender's `send`, for an operation that wraps it. */
enum kafka_error http_sender_send(struct request_sender *base, const struct outgoing_request *outgoing);

#endif
