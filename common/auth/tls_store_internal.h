/* The readers of each store format. */
#ifndef PENSTOCK_COMMON_AUTH_TLS_STORE_INTERNAL_H
#define PENSTOCK_COMMON_AUTH_TLS_STORE_INTERNAL_H

#include "common/auth/tls_store.h"

#include <openssl/x509.h>

/* Appends to ret->certificates and sets ret->key. `reason` gets the error, but not the store's location.
 * The key's `password` may be ""; if it is NULL, private keys are skipped. */
MUST_CHECK enum pst_status tls_pem_read(struct str text, const char *password, struct tls_items *ret,
                                        struct buf *reason);
/* Like tls_pem_read, for JKS and PKCS12, which also have a store password. */
MUST_CHECK enum pst_status tls_jks_read(struct str content, const char *store_password, const char *password,
                                        struct tls_items *ret, struct buf *reason);
MUST_CHECK enum pst_status tls_pkcs12_read(struct str content, const char *store_password,
                                           const char *password, struct tls_items *ret, struct buf *reason);
/* Also supports the ciphers of OpenSSL's legacy provider. The caller owns `*ret`, which is NULL if the
 * password does not open the key. Returns PST_INVALID, with a reason, if the key's cipher is not available.
 */
MUST_CHECK enum pst_status tls_pkcs8_decrypt(const X509_SIG *sealed, const char *password, EVP_PKEY **ret,
                                             struct buf *reason);

/* Both append the reason and return PST_DENIED. */
enum pst_status tls_refuse_password(const char *store_password, struct buf *reason);
enum pst_status tls_refuse_key_password(struct buf *reason);

/* Takes ownership of the key. While a store is being read, the first entry has the certificates of all
 * keys. */
MUST_CHECK enum pst_status tls_items_add_key(struct tls_items *items, EVP_PKEY *key, struct buf *reason);
void tls_items_drop_keys(struct tls_items *items); /* leaves the first entry's certificates */
/* Takes ownership of the certificate. If it is NULL, reports OpenSSL's error. */
MUST_CHECK enum pst_status tls_items_add(struct tls_items *items, X509 *certificate, struct buf *reason);
/* Removes the certificate that signed `of` from the list; the caller owns it. Returns NULL if the list has
 * none, or if `of` is self-signed. */
X509 *tls_take_issuer(struct stack_st_X509 *from, X509 *of);

#endif
