/* The share sessions that one connection has opened. Thread: the one that submits its requests. */
#ifndef PENSTOCK_BROKER_CORE_SHARE_SHARE_CONNECTION_H
#define PENSTOCK_BROKER_CORE_SHARE_SHARE_CONNECTION_H

#include "common/list.h"
#include "common/os/mailbox.h"

#include <stdbool.h>
#include <stdint.h>

struct shares;

struct share_connection {
    struct shares *shares;
    struct mail closed;
    struct list sessions; /* struct share_session; share thread */
    /* For share_connection_may_hold_locks. The times are monotonic, and the share thread writes them. */
    int64_t searched_active_us;         /* the `active_us` of the last search for a lock */
    int64_t lock_end_ms;                /* of the lock that the search has found; 0: none */
    _Atomic int64_t unlocked_active_us; /* the `active_us` of the last search that found none */
};

/* Returns NULL if out of memory. */
struct share_connection *share_connection_new(struct shares *shares);
/* Closes the sessions after the requests submitted so far, and frees the connection. Accepts NULL. */
void share_connection_close(struct share_connection *connection);
/* Shortens the wait of a ShareFetch that has another request behind it. The connection is not read meanwhile,
 * so a member that has gone would keep its records for all that time. Accepts NULL. */
void share_connection_hurry(struct share_connection *connection);
/* Returns false once the share thread has found that no session holds a lock. That takes at least two calls
 * with the same `active_us`, the time of the connection's last traffic. No request may be in progress.
 * Returns false for NULL. */
bool share_connection_may_hold_locks(struct share_connection *connection, int64_t active_us);

#endif
