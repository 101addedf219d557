/* A small CA built on OpenSSL. Keys use the curve P-256, and certificates are signed with SHA-256.
 *
 * The functions return false when OpenSSL fails, and issuer_failure gives the reason. */
#ifndef PENSTOCK_CLIENT_CLI_ACCESS_ISSUER_H
#define PENSTOCK_CLIENT_CLI_ACCESS_ISSUER_H

#include "common/buf.h"

#include <openssl/x509.h>
#include <stdbool.h>
#include <stdio.h>

struct identity {
    EVP_PKEY *key;
    X509 *certificate;
};

enum identity_use {
    IDENTITY_CA,
    IDENTITY_BROKER, /* also valid as a client of other brokers */
    IDENTITY_CLIENT,
};

struct identity_spec {
    enum identity_use use;
    const char *name;  /* the subject's CN */
    const char *hosts; /* a broker's host names and addresses, separated by commas */
    int days;
    EVP_PKEY *key; /* NULL: a new one */
};

/* Creates a certificate. `signer` is NULL for a CA, which signs itself. */
bool issuer_issue(const struct identity_spec *spec, const struct identity *signer, struct identity *ret);
/* Reads the PEM that issuer_write_certificate and issuer_write_key produce. */
bool issuer_load(FILE *certificate, FILE *key, struct identity *ret);
/* Appends the host names and addresses of the file's first certificate, separated by commas. Returns false
 * if there are none. */
bool issuer_read_hosts(FILE *file, struct buf *to);
void identity_free(struct identity *identity);

/* Append PEM. The key is in PKCS #8, which Java can read. */
bool issuer_write_key(const EVP_PKEY *key, struct buf *to);
bool issuer_write_certificate(const X509 *certificate, struct buf *to);

const char *issuer_failure(void);

#endif
