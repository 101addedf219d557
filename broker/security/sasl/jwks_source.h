/* The current keys for signed tokens.  A thread reads them again and again: a file every second, a URL at the
 * refresh interval.  A key that has left the set is no longer trusted.
 *
 * Threads: _new, _start, _free: the one that starts and stops the broker; the rest: any, and nothing waits
 * for the network. */
#ifndef PENSTOCK_BROKER_SECURITY_SASL_JWKS_SOURCE_H
#define PENSTOCK_BROKER_SECURITY_SASL_JWKS_SOURCE_H

#include "broker/security/sasl/jwks.h"
#include "common/auth/tls_store.h"

struct jwks_source;

struct jwks_source_settings {
    const char *url; /* file:///PATH, http:// or https:// */
    int64_t refresh_ms;
    int64_t retry_ms; /* first pause after a failure; each further one doubles it */
    int64_t retry_ms_max;
    struct tls_store trust; /* of https; not set: what the system trusts */
};

/* Opens nothing yet; texts are copied.  PST_INVALID: `reason` says what is wrong with the URL; PST_NOMEM. */
MUST_CHECK enum pst_status jwks_source_new(const struct jwks_source_settings *settings,
                                           struct jwks_source **ret, struct buf *reason);
/* Waits for the first set of keys, once, before anything below is called.  PST_INVALID, PST_NOT_FOUND,
 * PST_IO,
 * ...: `reason` says why there is none. */
MUST_CHECK enum pst_status jwks_source_start(struct jwks_source *source, struct buf *reason);
void jwks_source_free(struct jwks_source *source); /* NULL is fine */

/* For messages: the URL without a password.  Valid as long as the source. */
const char *jwks_source_url(const struct jwks_source *source);
/* The newest keys, referenced; NULL: their file cannot be read. */
struct jwks *jwks_source_keys(struct jwks_source *source);
/* A token names a key that is not among them: they are fetched at once, but not for the same name within a
 * minute, and not more often than once a second. */
void jwks_source_miss(struct jwks_source *source, struct str key_id);

#endif
