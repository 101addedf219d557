/* The share sessions that one connection has opened. Thread: the one that submits its requests. */
#ifndef PENSTOCK_BROKER_CORE_SHARE_SHARE_CONNECTION_H
#define PENSTOCK_BROKER_CORE_SHARE_SHARE_CONNECTION_H

#include "common/list.h"
#include "common/os/mailbox.h"

struct shares;

struct share_connection {
    struct shares *shares;
    struct mail closed;
    struct list sessions; /* struct share_session; share thread */
};

/* Returns NULL if out of memory. */
struct share_connection *share_connection_new(struct shares *shares);
/* Closes the sessions after the requests submitted so far, and frees the connection. Accepts NULL. */
void share_connection_close(struct share_connection *connection);
/* Shortens the wait of a ShareFetch that has another request behind it. The connection is not read meanwhile,
 * so a member that has gone would keep its records for all that time. Accepts NULL. */
void share_connection_hurry(struct share_connection *connection);

#endif
