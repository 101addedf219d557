/* An asynchronous request from the reactor, with a decoded response.
 *
 * Thread: the reactor's.  Embed it as the first member of a struct that holds the request's data.
 * `free_request` frees that struct when the channel has finished with it, which may be after its owner was
 * freed. */
#ifndef PENSTOCK_CLIENT_CORE_REQUEST_H
#define PENSTOCK_CLIENT_CORE_REQUEST_H

#include "client/core/client.h"
#include "protocol/message.h"

struct request {
    struct exchange exchange;
    struct list link; /* in the owner's list until the request completes or is cancelled */
    struct channel *channel;
    int16_t api_key;
    int16_t version_min;
    int16_t version_max;

    /* Sets the fields that this version has.  `message` is the API's request, with default values.
     * Allocates from the arena, and returns false if memory runs out. */
    bool (*fill)(struct request *request, int16_t version, struct arena *arena, void *message);
    /* If `code` is 0, `response` is the API's response, and is valid during the call.  Otherwise
     * `text` describes the error. */
    void (*on_response)(struct request *request, pst_err_t code, const char *text, const void *response);
    void (*free_request)(struct request *request);

    struct frame_ref *frame; /* during on_response: the bytes that `response` points into */
};

/* Takes ownership of the request.  If `channel` is NULL, the request fails at once with PST_ERR_NO_MEMORY. */
void request_send(struct pst_client *client, struct request *request, struct channel *channel,
                  struct list *in_flight, int64_t timeout_ms);
/* Cancels one request or all of them.  Their responses are discarded. */
void request_withdraw(struct request *request);
void request_withdraw_all(struct list *in_flight);

/* Any thread.  Decodes a response into a zeroed struct.  Returns false if it is malformed.  Some brokers,
 * such as librdkafka's mock, follow an error code with nulls that the schema forbids.  The result then has
 * only that code. */
bool request_decode_response(const struct message_schema *schema, int16_t version, struct wire_reader reader,
                             struct arena *arena, void *response);

#endif
