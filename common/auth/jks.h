/* Java's key stores (JKS, JCEKS), read as keytool writes them.  Threads: any.
 *
 *     magic 0xFEEDFEED | version 1 or 2 | number of entries | entries | SHA-1 of the password and all before
 *     entry: tag | alias | time | tag 1: a protected key and its chain of certificates, tag 2: a certificate
 *
 * Numbers are 32 bits, text has 16 bits of length, certificates the text "X.509" (version 2) and 32 bits.
 * JCEKS has the magic 0xCECECECE and protects keys with triple DES.  Its secret key entries (tag 3) are
 * serialised Java objects, which count as damage here. */
#ifndef PENSTOCK_COMMON_AUTH_JKS_H
#define PENSTOCK_COMMON_AUTH_JKS_H

#include "common/status.h"
#include "common/str.h"

#include <stdbool.h>
#include <stdint.h>

/* A walk through the content, which must stay as long. */
struct jks {
    struct str left;
    uint32_t version;
    uint32_t entries; /* not begun yet */
    uint32_t chain;   /* certificates left of the entry */
    bool after_key;   /* the last item was a key */
};

struct jks_item {
    bool is_key;      /* protected: jks_open_key */
    bool is_issuer;   /* a certificate in a key's chain, other than the key's own */
    struct str bytes; /* DER */
};

bool jks_is_one(struct str content);
/* PST_DENIED: not the password, or something was changed.  With "" nothing is checked, as Java does for trust
 * stores.  PST_CORRUPT, PST_NOMEM. */
MUST_CHECK enum pst_status jks_open(struct str content, const char *password, struct jks *ret);
/* Keys and certificates in the store's order, a key's own certificate right after it.  PST_EOF: that was
 * all; PST_CORRUPT. */
MUST_CHECK enum pst_status jks_next(struct jks *jks, struct jks_item *ret);
/* The key as PKCS8, malloc'ed; wipe it.  PST_DENIED: not the password; PST_CORRUPT, PST_NOMEM. */
MUST_CHECK enum pst_status jks_open_key(struct str key, const char *password, uint8_t **ret,
                                        size_t *ret_length);

#endif
