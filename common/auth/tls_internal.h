/* Shared by the files that implement tls.h. */
#ifndef PENSTOCK_COMMON_AUTH_TLS_INTERNAL_H
#define PENSTOCK_COMMON_AUTH_TLS_INTERNAL_H

#include "common/auth/tls.h"
#include "common/buf.h"

#include <openssl/ssl.h>
#include <stdatomic.h>

struct tls_context {
    _Atomic unsigned refs;
    SSL_CTX *ssl;
    BIO_METHOD *socket; /* the socket I/O of the context's connections */
    bool server;
    bool any_host;
    _Atomic bool was_asked_for_certificate;
    struct tls_items keys; /* owned */
    struct tls_expiry expiry;
};

/* Returns seconds since 1970, or 0 if the time cannot be parsed. */
int64_t tls_time_s(const ASN1_TIME *time);
/* Returns the start of the last quarter of this period, but no time that is over `notice_s` before
 * its end. */
int64_t tls_overdue_s(const ASN1_TIME *start, const ASN1_TIME *end, int64_t notice_s);

/* ---- tls_choice.c ---- */

/* For SSL_CTX_set_cert_cb, with a struct tls_items that has several keys, or later ones. */
int tls_choose_key(SSL *ssl, void *keys);

/* ---- tls_crl.c ---- */

/* Makes the context check certificates against the CRLs in the file. */
MUST_CHECK enum pst_status tls_use_crls(struct tls_context *context, const char *path, struct buf *reason);
/* A verify callback. The peer's certificate needs a CRL from its issuer; a CA certificate is checked only
 * if there is a CRL for it. */
int tls_allow_missing_ca_crl(int ok, X509_STORE_CTX *check);
/* Whether the context still trusts the end of a chain that was verified earlier, and has revoked none of its
 * certificates. Verifies no signature. Returns false if out of memory. */
bool tls_chain_still_holds(const struct tls_context *context, const STACK_OF(X509) * chain);

/* ---- tls_socket.c ---- */

#define TLS_RECORD_BYTES SSL3_RT_MAX_PLAIN_LENGTH
#define TLS_BATCH_BYTES  (8 * TLS_RECORD_BYTES) /* for one system call; more would leave the CPU's cache */
#define TLS_AHEAD_BYTES  2048

/* The socket of one connection. The owner zeroes it and sets `fd`. It also closes `fd` and frees `unsent`. */
struct tls_socket {
    int fd;
    bool collects;      /* set by the owner: records wait in `unsent` for tls_socket_flush */
    bool at_end;        /* the last read found the end of the stream */
    struct buf unsent;  /* encrypted; has memory only during a send, and while the socket is full */
    struct iovec lent;  /* see tls_socket_lend */
    bool is_ahead_lent; /* `ahead` points into lent memory, and not into `own` */
    const uint8_t *ahead;
    size_t ahead_bytes; /* read from the socket, but not yet by OpenSSL */
    uint8_t own[TLS_AHEAD_BYTES];
};

/* Lets the next SSL_read into `to` use the rest of that buffer for reading ahead. The caller must go on
 * reading into the following bytes of the buffer while ahead_bytes is not 0. They always have enough room,
 * and no record is overwritten before its turn, because records shrink when they are decrypted. */
void tls_socket_lend(struct tls_socket *socket, uint8_t *to, size_t room);
/* Ends the loan. Returns false if unread bytes were lost with it. */
MUST_CHECK bool tls_socket_end_loan(struct tls_socket *socket);
/* Sends `unsent` with one system call. Returns false, with errno, if some bytes are left. */
MUST_CHECK bool tls_socket_flush(struct tls_socket *socket, bool more);

/* Returns NULL if out of memory. */
BIO_METHOD *tls_socket_method(void);
/* Makes `ssl` use the socket. The socket and the method must outlive it. Returns false if out of memory. */
MUST_CHECK bool tls_socket_attach(struct tls_socket *socket, const BIO_METHOD *method, SSL *ssl);

/* ---- tls_transport.c ---- */

/* For SSL_CTX_set_verify: records why a certificate is refused. */
int tls_on_verify(int ok, X509_STORE_CTX *store);
/* For SSL_CTX_set_msg_callback: counts key updates and tickets, with which a peer could keep the
 * thread busy. */
void tls_on_message(int sent, int version, int type, const void *bytes, size_t length, SSL *ssl, void *arg);
/* For SSL_CTX_set_client_cert_cb: records that the server requested a certificate and the client has none. */
int tls_on_certificate_wanted(SSL *ssl, X509 **certificate, EVP_PKEY **key);

/* ---- tls_reasons.c: error messages ---- */

/* The local side of a connection, for wording error messages. */
struct tls_side {
    bool server;
    const char *host;        /* the host that a client connected to; NULL if not verified */
    bool certificate_wanted; /* the broker requested a certificate, and this client has none */
};

/* Appends why the peer's certificate is refused. Call it in a verify callback. */
void tls_explain_refusal(const struct tls_side *side, X509_STORE_CTX *store, struct buf *to);
/* Whether OpenSSL's last error means that the peer does not use TLS at all. */
bool tls_error_is_not_tls(void);
/* Appends an explanation of OpenSSL's last error, and clears the error queue. */
void tls_explain_error(const struct tls_side *side, struct buf *to);

#endif
