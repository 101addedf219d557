/* Connections encrypted by OpenSSL, for the daemon and the library: keys and certificates as Kafka's settings
 * name them, and a transport that uses them.
 *
 * A context never changes: a new certificate is a new context, and connections keep the one they began with.
 * Threads: any. */
#ifndef PENSTOCK_COMMON_AUTH_TLS_H
#define PENSTOCK_COMMON_AUTH_TLS_H

#include "common/auth/tls_store.h"
#include "common/buf.h"
#include "common/os/transport.h"
#include "common/status.h"

#include <stdbool.h>

enum tls_client_auth { /* ssl.client.auth */
                       TLS_CLIENT_AUTH_NONE,
                       TLS_CLIENT_AUTH_REQUESTED,
                       TLS_CLIENT_AUTH_REQUIRED,
};

struct tls_settings {
    bool server;
    struct tls_store keys;  /* a server must have one */
    struct tls_store trust; /* without one a client trusts what the system trusts */
    enum tls_client_auth client_auth;
    const char
        *crl_location;     /* a file of CRLs, which must have one from the issuer of the peer's certificate */
    const char *protocols; /* ssl.enabled.protocols; "": what the library enables */
    const char *cipher_suites; /* ssl.cipher.suites, by IANA's names or OpenSSL's; "": as above */
    bool any_host;             /* of a client: the certificate may be for another host */
    bool any_certificate;      /* of a client: nothing is verified */
};

struct tls_context;

/* Reads everything the settings name.  Blocks.  PST_INVALID, PST_NOT_FOUND, PST_DENIED, PST_IO, PST_NOMEM:
 * `reason` names the setting and says what to do. */
MUST_CHECK enum pst_status tls_context_new(const struct tls_settings *settings, struct tls_context **ret,
                                           struct buf *reason);
/* Like tls_context_new, but takes the keys and their certificates from `key_source` instead of
 * settings->keys. */
MUST_CHECK enum pst_status tls_context_new_with_keys(const struct tls_settings *settings,
                                                     const struct tls_context *key_source,
                                                     struct tls_context **ret, struct buf *reason);
struct tls_context *tls_context_ref(struct tls_context *context);
void tls_context_unref(struct tls_context *context); /* NULL is fine */

/* Takes over the socket and the caller's reference to the context.  `host`, copied: the name or address a
 * client asked for, which the certificate must have; NULL for a server.  On failure (memory) every use of the
 * transport fails. */
struct transport transport_tls(struct tls_context *context, int fd, const char *host);

/* Seconds since 1970; INT64_MAX: never. */
struct tls_expiry {
    int64_t certificate_s; /* the earliest notAfter in the chains of its own keys */
    int64_t crl_s;         /* the earliest nextUpdate of its CRLs */
};
struct tls_expiry tls_context_expiry(const struct tls_context *context);

/* The certificate of its first key, OpenSSL's X509; NULL: a client without one.  Valid as long as the
 * context. */
struct x509_st *tls_context_certificate(const struct tls_context *context);

/* Would its trust store take the other's certificate, CRLs aside?  PST_DENIED: no, `reason` says why;
 * PST_NOMEM.  Blocks for some milliseconds. */
MUST_CHECK enum pst_status tls_context_trusts(const struct tls_context *context,
                                              const struct tls_context *other, struct buf *reason);

/* A session of a server for others than struct transport: OpenSSL's SSL, for the caller to free.  NULL: out
 * of memory. */
struct ssl_st *tls_context_session(struct tls_context *context);

#endif
