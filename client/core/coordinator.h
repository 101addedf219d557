/* Finding the broker that coordinates a group or a transactional.id, in the background.
 *
 * Thread: the reactor's. */
#ifndef PENSTOCK_CLIENT_CORE_COORDINATOR_H
#define PENSTOCK_CLIENT_CORE_COORDINATOR_H

#include "client/core/request.h"

enum coordinator_kind { COORDINATES_GROUP = 0, COORDINATES_TRANSACTIONS = 1 }; /* as in FindCoordinator */

struct coordinator {
    struct pst_client *client;
    enum coordinator_kind kind;
    const char *key;
    struct list *under_way; /* the owner's requests */
    /* After every answer.  code: PST_ERR_NONE, or what no patience will cure. */
    void (*answered)(struct coordinator *coordinator, pst_err_t code, const char *text);

    struct node *node; /* NULL: not known, or lost */
    bool seeking;
    int64_t seek_at_us; /* not before */
    unsigned failures;  /* in a row */
};

/* Asks for it, unless it is known, being asked for, or too soon: then seek_at_us says when. */
void coordinator_seek(struct coordinator *coordinator);
/* Whether an error means that it has to be found again. */
bool coordinator_is_to_blame(pst_err_t code);

#endif
