/* Agrees with a broker on keys (TLS), aside: the mathematics take milliseconds.
 *
 * Thread: the reactor's. */
#ifndef PENSTOCK_PROTOCOL_LINK_TLS_HANDSHAKE_H
#define PENSTOCK_PROTOCOL_LINK_TLS_HANDSHAKE_H

#include "common/os/transport.h"
#include "protocol/link/blocking_task.h"

struct handshake;

/* error 0: the connection may be used, and is the receiver's; else errno, and why, for people: the connection
 * is closed. */
typedef void (*handshake_fn)(void *user, const struct transport *transport, int error, const char *why);

/* Takes over the connection, also on failure (PST_NOMEM, PST_CLOSED).  `done` is called later, unless the
 * handshake is forgotten before. */
MUST_CHECK enum pst_status handshake_start(struct asides *asides, const struct transport *transport,
                                           handshake_fn done, void *user, struct handshake **ret);
/* Closes the connection soon.  NULL is fine. */
void handshake_forget(struct handshake *handshake);

#endif
