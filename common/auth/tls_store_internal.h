/* The readers of each form of store. */
#ifndef PENSTOCK_COMMON_AUTH_TLS_STORE_INTERNAL_H
#define PENSTOCK_COMMON_AUTH_TLS_STORE_INTERNAL_H

#include "common/auth/tls_store.h"

#include <openssl/x509.h>

/* Appends to ret->certificates, sets ret->key.  `reason` gets what is wrong, not where.  `password` of the
 * key may be ""; NULL: private keys are passed over. */
MUST_CHECK enum pst_status tls_pem_read(struct str text, const char *password, struct tls_items *ret,
                                        struct buf *reason);
/* The same for JKS and PKCS12, which have a password for the store, too. */
MUST_CHECK enum pst_status tls_jks_read(struct str content, const char *store_password, const char *password,
                                        struct tls_items *ret, struct buf *reason);
MUST_CHECK enum pst_status tls_pkcs12_read(struct str content, const char *store_password,
                                           const char *password, struct tls_items *ret, struct buf *reason);
/* Also knows the ciphers of OpenSSL's legacy provider.  NULL: the password does not open the key. */
EVP_PKEY *tls_pkcs8_decrypt(const X509_SIG *sealed, const char *password);

/* Both append the reason and return PST_DENIED. */
enum pst_status tls_refuse_password(const char *store_password, struct buf *reason);
enum pst_status tls_refuse_key_password(struct buf *reason);

/* Takes over the key.  While a store is being read, the first entry has the certificates of all keys. */
MUST_CHECK enum pst_status tls_items_add_key(struct tls_items *items, EVP_PKEY *key, struct buf *reason);
void tls_items_drop_keys(struct tls_items *items); /* leaves the first entry's certificates */
/* Takes over the certificate.  NULL: OpenSSL could not read it, and says why. */
MUST_CHECK enum pst_status tls_items_add(struct tls_items *items, X509 *certificate, struct buf *reason);
/* Removes the certificate that signed `of` from the list; the caller owns it.  NULL: the list has none, or
 * `of` is self-signed. */
X509 *tls_take_issuer(struct stack_st_X509 *from, X509 *of);

#endif
