/* Generates keys and certificates for tests at run time. */
#ifndef PENSTOCK_TESTS_SUPPORT_CERTIFICATES_H
#define PENSTOCK_TESTS_SUPPORT_CERTIFICATES_H

#include <openssl/x509.h>

struct made_certificate {
    EVP_PKEY *key;
    X509 *certificate;
};

struct certificate_spec {
    const struct made_certificate *signer; /* NULL: a self-signed CA */
    const char *name;                      /* its CN */
    const char *hosts;                     /* "DNS:a.example,IP:127.0.0.1"; NULL: none */
    const char *usage;                     /* "clientAuth"; NULL: any */
    int from_days;                         /* start of validity, in days from today */
    int until_days;                        /* 0: 30 days */
};

struct made_certificate make_certificate(const struct certificate_spec *spec);
void drop_certificate(struct made_certificate *made);

/* Return PEM strings that the caller frees. */
char *pem_of_certificate(const struct made_certificate *made);
char *pem_of_key(const struct made_certificate *made);

#endif
