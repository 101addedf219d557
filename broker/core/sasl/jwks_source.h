/* Keeps the current keys for signed tokens. A thread rereads them: a file every second, a URL at the
 * refresh interval. A key that has left the set is no longer trusted.
 *
 * Threads: _new, _start and _free run on the thread that starts and stops the broker. The other functions
 * run on any thread and never wait for the network. */
#ifndef PENSTOCK_BROKER_CORE_SASL_JWKS_SOURCE_H
#define PENSTOCK_BROKER_CORE_SASL_JWKS_SOURCE_H

#include "broker/core/sasl/jwks.h"
#include "common/auth/tls_store.h"

struct jwks_source;

struct jwks_source_settings {
    const char *url; /* file:///PATH, http:// or https:// */
    int64_t refresh_ms;
    int64_t retry_ms; /* the first delay after a failure; each further failure doubles it */
    int64_t retry_ms_max;
    struct tls_store trust; /* for https; if not set, the system's CAs */
};

/* Copies the strings, and opens nothing yet. Returns PST_INVALID, with a `reason`, for a bad URL, or
 * PST_NOMEM. */
MUST_CHECK enum pst_status jwks_source_new(const struct jwks_source_settings *settings,
                                           struct jwks_source **ret, struct buf *reason);
/* Fetches the first key set and starts the thread. Call it once, before jwks_source_keys. On failure
 * (PST_INVALID, PST_NOT_FOUND, PST_IO, ...), `reason` says why. */
MUST_CHECK enum pst_status jwks_source_start(struct jwks_source *source, struct buf *reason);
void jwks_source_free(struct jwks_source *source); /* accepts NULL */

/* Returns the URL without its password, for messages. Valid as long as the source. */
const char *jwks_source_url(const struct jwks_source *source);
/* Returns the newest keys with a reference for the caller, or NULL if their file cannot be read. */
struct jwks *jwks_source_keys(struct jwks_source *source);
/* Reports that a token names an unknown key. The source fetches the keys early, but at most once a minute
 * for each key id and once a second in total. */
void jwks_source_miss(struct jwks_source *source, struct str key_id);

#endif
