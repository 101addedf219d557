/* Runs the TLS handshake with a broker as a blocking task, because its cryptography takes milliseconds.
 *
 * Thread: the reactor's. */
#ifndef PENSTOCK_PROTOCOL_LINK_TLS_HANDSHAKE_H
#define PENSTOCK_PROTOCOL_LINK_TLS_HANDSHAKE_H

#include "common/os/transport.h"
#include "protocol/link/blocking_task.h"

struct handshake;

/* If `error` is 0, the connection is ready and belongs to the callback.  Otherwise `error` is an errno
 * value, `why` is a message, and the connection is closed. */
typedef void (*handshake_fn)(void *user, const struct transport *transport, int error, const char *why);

/* Takes ownership of the connection, even on failure (PST_NOMEM, PST_CLOSED).  Calls `done` later, unless
 * the handshake is cancelled first. */
MUST_CHECK enum pst_status handshake_start(struct asides *asides, const struct transport *transport,
                                           handshake_fn done, void *user, struct handshake **ret);
/* Cancels the handshake, which closes the connection soon.  Accepts NULL. */
void handshake_forget(struct handshake *handshake);

#endif
