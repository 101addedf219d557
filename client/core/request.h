/* A request of the reactor's own, with its answer decoded: for whatever asks brokers in the background.
 *
 * Thread: the reactor's.  Embed it first in a struct that holds what the question needs; that memory is
 * freed by `free_request` when the channel has finished, perhaps after its owner was freed. */
#ifndef PENSTOCK_CLIENT_CORE_REQUEST_H
#define PENSTOCK_CLIENT_CORE_REQUEST_H

#include "client/core/client.h"
#include "protocol/message.h"

struct request {
    struct exchange exchange;
    struct list link; /* the owner's list of what is under way; not in it once answered or withdrawn */
    struct channel *channel;
    int16_t api_key;
    int16_t version_min;
    int16_t version_max;
    const struct message_schema *schema;
    const struct message_schema *response_schema;

    /* Sets the fields this version has; `message` is a struct of schema at its defaults, memory comes from
     * the arena.  False: out of memory. */
    bool (*fill)(struct request *request, int16_t version, struct arena *arena, void *message);
    /* code 0: `response` is a struct of response_schema, good during the call.  Else text says why. */
    void (*answered)(struct request *request, pst_err_t code, const char *text, const void *response);
    void (*free_request)(struct request *request);
};

/* Takes the request.  channel NULL: it is answered at once, with PST_ERR_NO_MEMORY. */
void request_send(struct pst_client *client, struct request *request, struct channel *channel,
                  struct list *under_way, int64_t timeout_ms);
/* Cancels all: the answers are dropped. */
void request_withdraw(struct request *request);
void request_withdraw_all(struct list *under_way);

#endif
