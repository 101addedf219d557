/* What the sources of common/auth/tls.h share. */
#ifndef PENSTOCK_COMMON_AUTH_TLS_INTERNAL_H
#define PENSTOCK_COMMON_AUTH_TLS_INTERNAL_H

#include "common/auth/tls.h"

#include <openssl/ssl.h>
#include <stdatomic.h>

struct tls_context {
    _Atomic unsigned refs;
    SSL_CTX *ssl;
    BIO_METHOD *socket; /* how its connections use their sockets */
    bool server;
    bool any_host;
    struct tls_items keys; /* its own */
    struct tls_expiry expiry;
};

/* Seconds since 1970; 0: the time cannot be read. */
int64_t tls_time_s(const ASN1_TIME *time);

/* ---- tls_choice.c ---- */

/* For SSL_CTX_set_cert_cb, with a struct tls_items of several keys. */
int tls_choose_key(SSL *ssl, void *keys);

/* ---- tls_crl.c ---- */

/* Makes the context check certificates against the CRLs in the file. */
MUST_CHECK enum pst_status tls_use_crls(struct tls_context *context, const char *path, struct buf *reason);
/* A verify callback.  A peer's certificate needs a CRL of its issuer; a CA's is checked where there is one.
 */
int tls_excuse_crl(int fine, X509_STORE_CTX *check);

/* ---- tls_transport.c ---- */

/* NULL: out of memory. */
BIO_METHOD *tls_socket_method(void);
/* For SSL_CTX_set_verify: notes why a certificate is refused. */
int tls_on_verify(int fine, X509_STORE_CTX *store);
/* For SSL_CTX_set_msg_callback: counts what a peer could keep us busy with. */
void tls_on_message(int sent, int version, int type, const void *bytes, size_t length, SSL *ssl, void *arg);
/* For SSL_CTX_set_client_cert_cb, where a client has none: notes that it was asked. */
int tls_on_certificate_wanted(SSL *ssl, X509 **certificate, EVP_PKEY **key);

/* ---- tls_reasons.c: what has gone wrong, for people ---- */

/* Which side is speaking, and what it knows. */
struct tls_side {
    bool server;
    const char *host;        /* a client asked for; NULL: not compared */
    bool certificate_wanted; /* by the broker, and we have none */
};

/* Why the peer's certificate is refused, in a verify callback. */
void tls_explain_refusal(const struct tls_side *side, X509_STORE_CTX *store, struct buf *to);
/* OpenSSL's last error is that what the peer sends is not TLS at all. */
bool tls_error_is_foreign(void);
/* Takes OpenSSL's last error. */
void tls_explain_error(const struct tls_side *side, struct buf *to);

#endif
