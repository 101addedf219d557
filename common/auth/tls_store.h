/* Keys and certificates as they stand in files and settings: PEM in all its forms, PKCS12, JKS, JCEKS.
 *
 * What a store is shows in its first bytes; the type in the settings only has to be one that exists. Threads:
 * any; reading blocks. */
#ifndef PENSTOCK_COMMON_AUTH_TLS_STORE_H
#define PENSTOCK_COMMON_AUTH_TLS_STORE_H

#include "common/buf.h"
#include "common/status.h"

#include <stdbool.h>

#define TLS_STORE_BYTES_MAX  (4u << 20)
#define TLS_CERTIFICATES_MAX 1000u /* in one store */
#define TLS_KEYS_MAX         100u

/* The settings ssl.keystore.* or ssl.truststore.*.  Everything may be NULL or "". */
struct tls_store {
    const char *type;         /* JKS, JCEKS, PKCS12, PEM */
    const char *location;     /* a file; of a trust store also a directory as OpenSSL has them */
    const char *password;     /* of the file */
    const char *certificates; /* PEM in the setting itself */
    const char *key;          /* likewise, of a key store */
    const char *key_password;
};

struct tls_items {
    struct evp_pkey_st *key;            /* OpenSSL's EVP_PKEY; NULL: none */
    struct stack_st_X509 *certificates; /* with a key: its own first, then its signer's, and so on */
    struct tls_items *next;             /* owned: the store's next key with its chain; NULL: there is none */
};

/* Do the settings name a store at all?  The functions below want one. */
bool tls_store_is_set(const struct tls_store *store);
/* Passes over a key that the password does not open or that has no certificate, if another key is usable. */
MUST_CHECK enum pst_status tls_keys_read(const struct tls_store *store, struct tls_items *ret,
                                         struct buf *reason);
/* Every certificate in it, except the issuers in the chain of a JKS or PKCS12 key entry. */
MUST_CHECK enum pst_status tls_trust_read(const struct tls_store *store, struct tls_items *ret,
                                          struct buf *reason);
void tls_items_free(struct tls_items *items);

/* Why OpenSSL has failed, for people.  Empties its queue of errors. */
const char *tls_openssl_reason(void);

#endif
