/* A blocking request to the coordinator of a group or a transactional.id.  Finds the coordinator, and
 * finds it again if it moves.
 *
 * Thread: any except the reactor's. */
#ifndef PENSTOCK_CLIENT_CORE_COORDINATOR_CALL_H
#define PENSTOCK_CLIENT_CORE_COORDINATOR_CALL_H

#include "client/core/call.h"
#include "client/core/coordinator.h"

struct coordinator_call {
    struct client_call call; /* coordinator_call_send sets the target and the deadline */
    enum coordinator_kind kind;
    const char *key;
    /* Returns the response's error for the group or transactional.id as a whole. */
    pst_err_t (*error_of)(const void *response, int16_t version);
};

/* Retries coordinator errors, and succeeds even if the response holds any other error.  On success the
 * caller must free the reply with reply_free, and *ret_coordinator (if not NULL) is the broker that
 * responded. */
pst_err_t coordinator_call_send(struct pst_client *client, struct coordinator_call *it, int64_t deadline_us,
                                struct reply *ret, int32_t *ret_coordinator, struct pst_error *error);

#endif
