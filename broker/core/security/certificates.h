/* The TLS contexts of the listeners and of connections to other nodes, and the mapping from client
 * certificates to users.
 *
 * The stores are read at startup, and reloaded when their settings or files change. Open connections keep
 * their session while the client's certificate stays trusted; new ones get the new certificate. As in Kafka,
 * a new certificate must have the old one's subject and host names, unless ssl.allow.dn.changes and
 * ssl.allow.san.changes are set. The other nodes of a cluster must accept it too (node_certificate.h). A
 * refused key is logged and the old key stays in use, but a valid new trust store and CRLs still apply. */
#ifndef PENSTOCK_BROKER_CORE_SECURITY_CERTIFICATES_H
#define PENSTOCK_BROKER_CORE_SECURITY_CERTIFICATES_H

#include "broker/core/options/listeners.h"
#include "broker/core/options/options.h"
#include "common/auth/tls.h"
#include "common/os/clock.h"
#include "common/os/workers.h"

struct certificates;

/* certificates_context accepts these in addition to listener indexes. */
#define CERTIFICATES_TO_BROKERS     LISTENERS_MAX
#define CERTIFICATES_TO_CONTROLLERS (LISTENERS_MAX + 1)

/* Thread: startup. Returns PST_INVALID or another error of tls_context_new; `messages` names the listener
 * and the setting. */
MUST_CHECK enum pst_status certificates_new(const struct broker_options *options,
                                            const struct listener_addresses *listeners,
                                            struct certificates **ret, struct buf *messages);
/* Adds the contexts for connections to other nodes that use TLS. Thread and errors as for
 * certificates_new. */
MUST_CHECK enum pst_status certificates_add_peers(struct certificates *certificates,
                                                  const struct broker_options *options, struct buf *messages);
void certificates_free(struct certificates *certificates); /* accepts NULL; drain the workers first */

/* Any thread. Returns the context for a new connection, with a reference for the caller, or NULL if the
 * listener does not use TLS. */
struct tls_context *certificates_context(struct certificates *certificates, unsigned listener);

/* Any thread. Appends the user name that ssl.principal.mapping.rules derives from a certificate's subject.
 * On any error the client has no name, and must be refused. */
MUST_CHECK enum pst_status certificates_user(const struct certificates *certificates, unsigned listener,
                                             struct str subject, struct buf *to);

/* Any thread. Calls `fn` for each context. `outgoing` is true for connections to other nodes. */
void certificates_each_expiry(struct certificates *certificates,
                              void (*fn)(void *arg, const char *listener, bool outgoing,
                                         struct tls_expiry expiry),
                              void *arg);
/* Any thread. Returns PST_INVALID if a certificate or a CRL has expired; `messages` says which. */
MUST_CHECK enum pst_status certificates_check_expiry(struct certificates *certificates, struct buf *messages);

/* Thread: control. Checks whether the stores that `next` names could be loaded; on an error, `reason` says
 * why not. Blocks. */
MUST_CHECK enum pst_status certificates_check(struct certificates *certificates,
                                              const struct broker_options *next, struct buf *reason);
/* Thread: control. Switches to the stores that the options name, and reloads files that have changed.
 * Blocks. */
void certificates_reload(struct certificates *certificates, const struct broker_options *options);
/* Call it as often as convenient, always from the same thread. Every two seconds it has a worker reload
 * changed files, and once a day warn of certificates that expire soon. */
void certificates_watch(struct certificates *certificates, struct workers *workers,
                        const struct clock *clock);

#endif
