/* Finds the coordinator of a group or a transactional.id in the background.
 *
 * Thread: the reactor's. */
#ifndef PENSTOCK_CLIENT_CORE_COORDINATOR_H
#define PENSTOCK_CLIENT_CORE_COORDINATOR_H

#include "client/core/request.h"

enum coordinator_kind { COORDINATES_GROUP = 0, COORDINATES_TRANSACTIONS = 1 }; /* as in FindCoordinator */

/* FindCoordinator could carry a longer key, but its response cannot, so a broker would only disconnect. */
#define COORDINATOR_KEY_BYTES_MAX INT16_MAX
#define COORDINATOR_KEY_TOO_LONG  "the name of a group or a transactional.id has at most 32767 bytes"

struct coordinator {
    struct pst_client *client;
    enum coordinator_kind kind;
    const char *key;
    struct list *in_flight; /* the owner's list of requests in flight */
    /* Called after every response, and for a key that is too long.  `code` is PST_ERR_NONE or an error that
     * is not retriable. */
    void (*on_response)(struct coordinator *coordinator, pst_err_t code, const char *text);

    struct node *node; /* NULL if unknown or lost */
    bool seeking;
    int64_t seek_at_us; /* the earliest time for the next request */
    unsigned failures;  /* consecutive */
};

/* Sends FindCoordinator, unless the coordinator is known, a request is in flight, or seek_at_us has not
 * come. */
void coordinator_seek(struct coordinator *coordinator);
/* Returns true if the error means that the coordinator must be looked up again. */
bool coordinator_is_lost(pst_err_t code);

#endif
