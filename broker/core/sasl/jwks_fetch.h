/* Reads a JWKS document from a file or an HTTP server.
 *
 * Threads: any.  jwks_fetch blocks. */
#ifndef PENSTOCK_BROKER_CORE_SASL_JWKS_FETCH_H
#define PENSTOCK_BROKER_CORE_SASL_JWKS_FETCH_H

#include "common/auth/tls_store.h"
#include "common/buf.h"

/* Returns the path of a file: URL as a pointer into `url`, or NULL for other URLs. */
const char *jwks_file_path(const char *url);
/* Whether jwks_fetch understands the URL. */
bool jwks_is_url(const char *url);

/* Puts the document into `document`.  Follows redirects, but none from https to http.  Reads the trust store
 * on every call; without one the system's CAs are trusted.  An HTTP request fails as soon as `cancel_fd` is
 * readable.  On failure `reason`, which must be empty, says why. */
MUST_CHECK enum pst_status jwks_fetch(const char *url, const struct tls_store *trust, int cancel_fd,
                                      struct buf *document, struct buf *reason);

#endif
