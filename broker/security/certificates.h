/* The TLS contexts of the listeners and of connections to other nodes, and the users that clients'
 * certificates name.
 *
 * Read at the start, and anew when their settings or files change: connections keep the session they have,
 * new ones get the new certificate.  As in Kafka a new certificate must have the old one's subject and hosts,
 * unless ssl.allow.dn.changes and ssl.allow.san.changes say otherwise; what cannot be taken is logged, and
 * the old one stays. */
#ifndef PENSTOCK_BROKER_SECURITY_CERTIFICATES_H
#define PENSTOCK_BROKER_SECURITY_CERTIFICATES_H

#include "broker/options/listeners.h"
#include "broker/options/options.h"
#include "common/auth/tls.h"
#include "common/os/clock.h"
#include "common/os/workers.h"

struct certificates;

/* Beside the listeners' indexes, for certificates_context. */
#define CERTIFICATES_TO_BROKERS     LISTENERS_MAX
#define CERTIFICATES_TO_CONTROLLERS (LISTENERS_MAX + 1)

/* Thread: the one that starts the broker.  PST_INVALID and others of tls_context_new: *messages names
 * listener and setting. */
MUST_CHECK enum pst_status certificates_new(const struct broker_options *options,
                                            const struct listener_addresses *listeners,
                                            struct certificates **ret, struct buf *messages);
/* Adds the contexts for connections to other nodes, where those use TLS.  Thread and errors as above. */
MUST_CHECK enum pst_status certificates_add_peers(struct certificates *certificates,
                                                  const struct broker_options *options, struct buf *messages);
void certificates_free(struct certificates *certificates); /* NULL is fine; the workers are drained */

/* Any thread.  The context for a new connection, referenced for the caller; NULL: the listener is not
 * encrypted. */
struct tls_context *certificates_context(struct certificates *certificates, unsigned listener);

/* Any thread.  Appends the name of the user whose certificate has this subject, by
 * ssl.principal.mapping.rules. Anything but PST_OK: it has none, and is not served. */
MUST_CHECK enum pst_status certificates_user(const struct certificates *certificates, unsigned listener,
                                             struct str subject, struct buf *to);

/* Any thread.  Calls fn for each context; `outgoing`: it is for connections to other nodes. */
void certificates_each_expiry(struct certificates *certificates,
                              void (*fn)(void *arg, const char *listener, bool outgoing,
                                         struct tls_expiry expiry),
                              void *arg);
/* Any thread.  PST_INVALID: a certificate or a CRL has expired, and `messages` says which. */
MUST_CHECK enum pst_status certificates_check_expiry(struct certificates *certificates, struct buf *messages);

/* Thread: control.  Could the stores that `next` names be taken over?  PST_INVALID and others: `reason` says
 * why not. Blocks. */
MUST_CHECK enum pst_status certificates_check(struct certificates *certificates,
                                              const struct broker_options *next, struct buf *reason);
/* Thread: control.  Takes over the options' stores, and reads files anew that have changed.  Blocks. */
void certificates_renew(struct certificates *certificates, const struct broker_options *options);
/* Any one thread, as often as it likes: now and then a worker looks whether files have changed, and warns of
 * certificates that end soon. */
void certificates_watch(struct certificates *certificates, struct workers *workers,
                        const struct clock *clock);

#endif
