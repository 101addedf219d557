/* A call that only the coordinator of a group or of a transactional.id can answer: finds it, asks it, and
 * follows it when it moves.
 *
 * Thread: any but the reactor's. */
#ifndef PENSTOCK_CLIENT_CORE_COORDINATOR_CALL_H
#define PENSTOCK_CLIENT_CORE_COORDINATOR_CALL_H

#include "client/core/call.h"
#include "client/core/coordinator.h"

struct coordinator_call {
    struct call call; /* target and deadline are filled in */
    enum coordinator_kind kind;
    const char *key;
    int32_t *remembered; /* id of the last one; -1: none.  NULL: it is looked for each time */
    /* The answer's error about the key as a whole. */
    pst_err_t (*error_of)(const void *response, int16_t version);
};

/* On success the reply is the caller's to reply_free, whatever error the answer has that is not about the
 * coordinator; *ret_coordinator (may be NULL) is the broker that gave it. */
pst_err_t coordinator_call_send(struct pst_client *client, struct coordinator_call *it, int64_t deadline_us,
                                struct reply *ret, int32_t *ret_coordinator, struct pst_error *error);

#endif
