/* Runs the TLS handshake with a broker as a blocking task, because its cryptography takes milliseconds.
 *
 * Thread: the reactor's. */
#ifndef PENSTOCK_PROTOCOL_LINK_TLS_HANDSHAKE_H
#define PENSTOCK_PROTOCOL_LINK_TLS_HANDSHAKE_H

#include "common/os/transport.h"
#include "protocol/link/blocking_task.h"

struct tls_handshake;

/* If `error` is 0, the connection is ready and belongs to the callback.  Otherwise `error` is an errno
 * value, `why` is a message, and the connection is closed. */
typedef void (*tls_handshake_fn)(void *user, const struct transport *transport, int error, const char *why);

/* Takes ownership of the connection, even on failure (PST_NOMEM, PST_CLOSED).  Calls `done` later, unless
 * the handshake is cancelled first. */
MUST_CHECK enum pst_status tls_handshake_start(struct blocking_tasks *tasks,
                                               const struct transport *transport, tls_handshake_fn done,
                                               void *user, struct tls_handshake **ret);
/* Cancels the handshake, which closes the connection soon.  Accepts NULL. */
void tls_handshake_cancel(struct tls_handshake *handshake);

#endif
