/* TLS with OpenSSL, for the daemon and the library: contexts built from Kafka's ssl.* settings, and a
 * transport that uses them.
 *
 * A context is immutable. A new certificate needs a new context, and connections keep the one they started
 * with. Threads: any. */
#ifndef PENSTOCK_COMMON_AUTH_TLS_H
#define PENSTOCK_COMMON_AUTH_TLS_H

#include "common/auth/tls_store.h"
#include "common/buf.h"
#include "common/os/transport.h"
#include "common/status.h"

#include <stdbool.h>

/* The common names of the CAs that penstock certs creates. Eight hex digits follow the prefix. */
#define TLS_OWN_CA_PREFIX    "Penstock CA "
#define TLS_INTERNAL_CA_NAME "Penstock internal CA"

enum tls_client_auth { /* ssl.client.auth */
                       TLS_CLIENT_AUTH_NONE,
                       TLS_CLIENT_AUTH_REQUESTED,
                       TLS_CLIENT_AUTH_REQUIRED,
};

struct tls_settings {
    bool server;
    struct tls_store keys;  /* required for a server */
    struct tls_store trust; /* if not set, a client trusts the system's CAs */
    enum tls_client_auth client_auth;
    /* A file of CRLs, which must include one from the issuer of the peer's certificate. */
    const char *crl_location;
    const char *protocols;     /* ssl.enabled.protocols; "" means TLS 1.2 and 1.3 */
    const char *cipher_suites; /* ssl.cipher.suites, by IANA or OpenSSL names; "" means OpenSSL's defaults */
    bool any_host;             /* clients only: do not verify the host name */
    bool any_certificate;      /* clients only: verify nothing */
    /* For an owner that never reloads: the handshakes take up a certificate that was skipped, once it is
     * valid. */
    bool switches_certificate;
};

struct tls_context;

/* Reads every file that the settings name. Blocks. On PST_INVALID, PST_NOT_FOUND, PST_DENIED, PST_IO or
 * PST_NOMEM, `reason` names the setting and says what to do. */
MUST_CHECK enum pst_status tls_context_new(const struct tls_settings *settings, struct tls_context **ret,
                                           struct buf *reason);
/* Like tls_context_new, but takes the keys and their certificates from `key_source` instead of
 * settings->keys. */
MUST_CHECK enum pst_status tls_context_new_with_keys(const struct tls_settings *settings,
                                                     const struct tls_context *key_source,
                                                     struct tls_context **ret, struct buf *reason);
struct tls_context *tls_context_ref(struct tls_context *context);
void tls_context_unref(struct tls_context *context); /* accepts NULL */

/* Takes ownership of the socket and of the caller's reference to the context. `host` is copied; it is the
 * name or address that the server's certificate must have, or NULL on a server. If memory runs out, every
 * use of the transport fails.
 *
 * A server lets the kernel encrypt where it can. A peer's request for a key update then ends the input, as if
 * the peer had closed its side. */
struct transport transport_tls(struct tls_context *context, int fd, const char *host);
/* Whether `current`, a successor of the transport's context, has revoked a certificate of the peer's chain,
 * or no longer trusts its CA. An expired certificate or CRL does not count. The peer must have presented a
 * certificate. Only the first call with each context takes some microseconds. Thread: the connection's. */
bool tls_peer_is_withdrawn(const struct transport *transport, struct tls_context *current);

/* Times are seconds since 1970; INT64_MAX means never. */
struct tls_expiry {
    int64_t certificate_s; /* the earliest notAfter in the chains of the context's keys */
    int64_t crl_s;         /* the earliest nextUpdate of the context's CRLs */
    /* The times from which one of them is overdue for its renewal: it is in the last quarter of its life, and
     * has less than 14 days left, or for a CRL 6 hours. A certificate of penstock certs gets at least two
     * days. */
    int64_t certificate_overdue_s;
    int64_t crl_overdue_s;
};
struct tls_expiry tls_context_expiry(const struct tls_context *context);

/* Returns the certificate of the first key as OpenSSL's X509, or NULL for a client without a key. Valid as
 * long as the context. */
struct x509_st *tls_context_certificate(const struct tls_context *context);

/* Returns the latest notBefore in the chain of the first key, in seconds since 1970, or 0 without a key. */
int64_t tls_context_valid_from_s(const struct tls_context *context);
/* If the key's text has a certificate too, a named one that is not valid yet is skipped. Returns when
 * that one becomes valid, in seconds since 1970, or 0 if there is none. */
int64_t tls_context_outdated_s(const struct tls_context *context);
/* Returns true if a server has asked a connection of this context for its certificate. */
bool tls_context_was_asked_for_certificate(const struct tls_context *context);

/* The reasons for which a peer refuses a certificate. */
enum tls_aspect {
    TLS_ASPECT_DATES, /* of the certificate itself */
    TLS_ASPECT_CHAIN, /* leads to a trusted CA, is within its dates, and has strong keys and signatures */
    TLS_ASPECT_PURPOSE,
    TLS_ASPECT_SIGNING, /* the key usage digitalSignature, which only Java requires */
    TLS_ASPECT_HOST,
    TLS_ASPECT_REVOCATION,
    TLS_ASPECT_COUNT
};

/* The side of a connection that judges a certificate. */
struct tls_peer {
    const struct tls_context *trust; /* has the peer's trust store and CRLs */
    bool has_system_trust;           /* the system's CAs replace those */
    bool is_server;
    bool is_java;
    bool ignores_time;
    const char *host; /* that a client verifies, or NULL */
};

/* Checks one aspect of the context's certificate. With several keys, one of them must pass. Returns
 * PST_DENIED with a `reason`, or PST_NOMEM. Blocks for a few milliseconds. */
MUST_CHECK enum pst_status tls_peer_accepts(const struct tls_peer *peer, const struct tls_context *context,
                                            enum tls_aspect aspect, struct buf *reason);

/* Returns a server session (OpenSSL's SSL) for code that does not use struct transport, or NULL if out of
 * memory. The caller frees it. */
struct ssl_st *tls_context_session(struct tls_context *context);

#endif
