/* A blocking request from an application thread.  The admin functions are built on it.
 *
 * Thread: any except the reactor's. */
#ifndef PENSTOCK_CLIENT_CORE_CALL_H
#define PENSTOCK_CLIENT_CORE_CALL_H

#include "client/core/client.h"
#include "common/arena.h"
#include "protocol/message.h"

#define ITEMS_MAX 1000000u /* the most topics, partitions or resources in one call */

enum call_target { CALL_ANY, CALL_CONTROLLER, CALL_BROKER };

struct client_call {
    enum call_target target;
    int32_t broker; /* for CALL_BROKER */
    int16_t api_key;
    int16_t version_min;
    int16_t version_max;
    void *request; /* the API's request; borrowed until the call returns */
    /* Adapts the request to the negotiated version; may be NULL.  Runs on the reactor's thread while the
     * caller waits. */
    void (*shape)(void *request, int16_t version);
    int64_t deadline_us;
    bool is_sent_once; /* the caller retries after PST_ERR_TRANSPORT, because it must know of every attempt */
};

struct reply {
    int16_t version;
    int32_t broker;        /* the broker that responded; -1 for a bootstrap address */
    char address[300];     /* that broker's address */
    int64_t round_trip_us; /* from encoding the request to receiving the response */
    struct frame_ref *frame;
    struct arena *arena;
    void *message; /* the API's response, with views into the frame */
};

int64_t call_deadline_us(const struct pst_client *client, int64_t timeout_ms);

/* Sends the request and waits for the response.  Retries until the deadline if the connection breaks or
 * the broker is unknown.  On success the caller must free the reply with reply_free. */
pst_err_t call_send(struct pst_client *client, const struct client_call *call, struct reply *ret,
                    struct pst_error *error);
void reply_free(struct reply *reply);

/* Waits for the retry backoff, or until the metadata changes.  Returns PST_ERR_TIMED_OUT, with the last
 * connection error in the text, if the deadline has passed.  Returns PST_ERR_TLS or PST_ERR_AUTHENTICATION
 * if retrying is pointless. */
pst_err_t call_pause(struct pst_client *client, unsigned attempt, int64_t deadline_us, const char *what,
                     struct pst_error *error);

#endif
