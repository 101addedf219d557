/* Client certificates on the HTTPS port.
 *
 * The TLS handshake only collects the certificate, so that health probes need none.  Each other request
 * verifies it with the trust store that is in force at that moment. */
#ifndef PENSTOCK_BROKER_HTTP_HTTP_TLS_H
#define PENSTOCK_BROKER_HTTP_HTTP_TLS_H

#include "common/buf.h"

struct certificates;
struct http_certificate;
struct ssl_st;

/* Makes a new session request a client certificate and complete the handshake with any, or none.  Unless
 * `names_own_cas`, the request does not name the CAs of the session's trust store. */
void http_tls_request_certificate(struct ssl_st *session, bool names_own_cas);

/* The client's certificate and chain, not yet verified, for the caller to free.  NULL: the client has sent
 * none, or out of memory.  Thread: the session's. */
struct http_certificate *http_certificate_of(const struct ssl_st *session);
void http_certificate_free(struct http_certificate *certificate); /* NULL is fine */

/* Verifies the certificate as a handshake at this TLS listener would.  Returns NULL if it is trusted,
 * otherwise a static text that says why not.  Thread: a worker. */
const char *http_certificate_verify(const struct http_certificate *certificate,
                                    struct certificates *certificates, unsigned listener);
/* Appends the subject in the form of RFC 2253. */
void http_certificate_subject(const struct http_certificate *certificate, struct buf *to);

#endif
