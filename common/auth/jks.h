/* Reads Java key stores (JKS, JCEKS) as keytool writes them. Threads: any.
 *
 *    magic 0xFEEDFEED | version 1 or 2 | number of entries | entries | SHA-1 of the password and all before
 *    entry: tag | alias | time | tag 1: a protected key and its certificate chain, tag 2: a certificate
 *
 * Numbers have 32 bits. A string has a 16-bit length. A certificate has the string "X.509" (version 2) and
 * a 32-bit length.
 *
 * JCEKS has the magic 0xCECECECE and protects keys with triple DES. Its secret key entries (tag 3) are
 * serialised Java objects, and are reported as corruption. */
#ifndef PENSTOCK_COMMON_AUTH_JKS_H
#define PENSTOCK_COMMON_AUTH_JKS_H

#include "common/status.h"
#include "common/str.h"

#include <stdbool.h>
#include <stdint.h>

/* An iterator over a store's content, which must outlive it. */
struct jks {
    struct str left;
    uint32_t version;
    uint32_t entries; /* entries not started yet */
    uint32_t chain;   /* certificates left in the current entry */
    bool after_key;   /* the last item was a key */
};

struct jks_item {
    bool is_key;      /* still protected; see jks_open_key */
    bool is_issuer;   /* a certificate in a key's chain, other than the key's own */
    struct str bytes; /* DER */
};

bool jks_is_one(struct str content);
/* Returns PST_DENIED if the password is wrong or the store was modified, PST_CORRUPT or PST_NOMEM. The
 * password "" skips the integrity check, as Java does for trust stores. */
MUST_CHECK enum pst_status jks_open(struct str content, const char *password, struct jks *ret);
/* Reads the next key or certificate in the store's order; a key's own certificate directly follows it.
 * Returns PST_EOF after the last item, or PST_CORRUPT. */
MUST_CHECK enum pst_status jks_next(struct jks *jks, struct jks_item *ret);
/* Decrypts the key to PKCS8; the caller wipes and frees *ret. Returns PST_DENIED for a wrong password,
 * PST_CORRUPT or PST_NOMEM. */
MUST_CHECK enum pst_status jks_open_key(struct str key, const char *password, uint8_t **ret,
                                        size_t *ret_length);

#endif
