/* Client certificates on the HTTPS port.
 *
 * The TLS handshake only collects the certificate, so that health probes need none. Every request that
 * needs authentication verifies it against the current trust store. */
#ifndef PENSTOCK_BROKER_SERVICES_HTTP_HTTP_TLS_H
#define PENSTOCK_BROKER_SERVICES_HTTP_HTTP_TLS_H

#include "common/buf.h"

struct certificates;
struct http_certificate;
struct ssl_st;

/* Makes a new session request a client certificate, and complete the handshake with any certificate or
 * none. The certificate request lists the CAs of the session's trust store only if `names_own_cas`. */
void http_tls_request_certificate(struct ssl_st *session, bool names_own_cas);

/* Returns the client's unverified certificate and chain, which the caller frees. Returns NULL if the
 * client has sent none, or if out of memory. Thread: the session's. */
struct http_certificate *http_certificate_of(const struct ssl_st *session);
void http_certificate_free(struct http_certificate *certificate); /* accepts NULL */

/* Verifies the certificate as a handshake at this TLS listener would. Returns NULL if it is trusted, and
 * otherwise a static string with the reason. Thread: a worker. */
const char *http_certificate_verify(const struct http_certificate *certificate,
                                    struct certificates *certificates, unsigned listener);
/* Appends the subject in RFC 2253 format. */
void http_certificate_subject(const struct http_certificate *certificate, struct buf *to);

#endif
