/* A small certificate authority, by OpenSSL's library: keys on the curve P-256, certificates signed with
 * SHA-256.
 *
 * All functions return false, or NULL, when OpenSSL fails; issuer_failure says why. */
#ifndef PENSTOCK_CLIENT_CLI_CORE_ISSUER_H
#define PENSTOCK_CLIENT_CLI_CORE_ISSUER_H

#include "common/buf.h"

#include <openssl/x509.h>
#include <stdbool.h>
#include <stdio.h>

struct identity {
    EVP_PKEY *key;
    X509 *certificate;
};

enum identity_use {
    IDENTITY_AUTHORITY,
    IDENTITY_BROKER, /* also towards other brokers */
    IDENTITY_CLIENT,
};

struct identity_wish {
    enum identity_use use;
    const char *name;  /* the subject's CN */
    const char *hosts; /* of a broker: names and addresses, separated by commas */
    int days;
};

/* An authority signs itself: `signer` is NULL. */
bool issuer_issue(const struct identity_wish *wish, const struct identity *signer, struct identity *ret);
/* From files that issuer_write_... has made. */
bool issuer_load(FILE *certificate, FILE *key, struct identity *ret);
/* Appends the names and addresses that the first certificate of the file is for, separated by commas.  False:
 * it has none. */
bool issuer_read_hosts(FILE *file, struct buf *to);
void identity_free(struct identity *identity);

/* Appends PEM.  Java reads this form of a key. */
bool issuer_write_key(const EVP_PKEY *key, struct buf *to);
bool issuer_write_certificate(const X509 *certificate, struct buf *to);

const char *issuer_failure(void);

#endif
