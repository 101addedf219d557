/* SASL/GSSAPI (RFC 4752) with Kerberos 5, and without a security layer. Its steps read the keytab, so they
 * must run on a sasl_worker. */
#ifndef PENSTOCK_BROKER_CORE_SASL_SASL_GSSAPI_H
#define PENSTOCK_BROKER_CORE_SASL_SASL_GSSAPI_H

#include "broker/core/names/kerberos_rules.h"
#include "broker/core/sasl/sasl.h"

/* Accepts tickets for `principal` only. `keytab` is a path, or NULL for the system's default. Copies both,
 * and takes over `rules` even if it returns PST_NOMEM. Opens no file. */
MUST_CHECK enum pst_status sasl_gssapi_new(const char *principal, const char *keytab,
                                           struct kerberos_rules *rules, struct sasl_mechanism **ret);
/* Loads the library, reads krb5.conf, and checks that the keytab has the principal. Call it once, before the
 * first exchange. Returns false with a `reason`. */
MUST_CHECK bool sasl_gssapi_open(struct sasl_mechanism *mechanism, struct buf *reason);

#endif
