#include "client/cli/access/issuer.h"

#include "common/str.h"

#include <arpa/inet.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <stdlib.h>

#define SERIAL_BITS     127  /* fits a positive number into 16 bytes */
#define EARLIER_SECONDS 3600 /* other machines' clocks may be behind */

const char *issuer_failure(void)
{
    const char *reason = ERR_reason_error_string(ERR_peek_last_error());

    return reason == NULL ? "out of memory" : reason;
}

/* ---- extensions ---- */

static bool add_text(X509 *to, X509 *signer, int nid, const char *value)
{
    X509_EXTENSION *extension;
    X509V3_CTX context;
    bool added;

    X509V3_set_ctx(&context, signer, to, NULL, NULL, 0);
    extension = X509V3_EXT_conf_nid(NULL, &context, nid, value);
    added = extension != NULL && X509_add_ext(to, extension, -1) == 1;
    X509_EXTENSION_free(extension);
    return added;
}

static GENERAL_NAME *general_name(const char *host)
{
    unsigned char address[sizeof(struct in6_addr)];
    bool is_v4 = inet_pton(AF_INET, host, address) == 1;
    bool is_address = is_v4 || inet_pton(AF_INET6, host, address) == 1;
    ASN1_STRING *value = is_address ? ASN1_OCTET_STRING_new() : ASN1_IA5STRING_new();
    GENERAL_NAME *name = GENERAL_NAME_new();

    if (name == NULL || value == NULL ||
        ASN1_STRING_set(value, is_address ? (const void *)address : host,
                        is_v4        ? (int)sizeof(struct in_addr)
                        : is_address ? (int)sizeof address
                                     : -1) != 1) {
        ASN1_STRING_free(value);
        GENERAL_NAME_free(name);
        return NULL;
    }
    GENERAL_NAME_set0_value(name, is_address ? GEN_IPADD : GEN_DNS, value);
    return name;
}

static bool add_hosts(X509 *to, const char *hosts)
{
    GENERAL_NAMES *names = sk_GENERAL_NAME_new_null();
    struct str list = str_of(hosts), item;
    bool added = names != NULL;

    while (added && str_next_item(&list, &item)) {
        char *host = str_dup(item);
        GENERAL_NAME *name = host == NULL ? NULL : general_name(host);

        added = name != NULL && sk_GENERAL_NAME_push(names, name) > 0;
        if (!added)
            GENERAL_NAME_free(name);
        free(host);
    }
    added = added && X509_add1_ext_i2d(to, NID_subject_alt_name, names, 0, 0) == 1;
    GENERAL_NAMES_free(names);
    return added;
}

static bool add_extensions(X509 *to, X509 *signer, const struct identity_spec *spec)
{
    bool is_ca = spec->use == IDENTITY_CA;

    return add_text(to, signer, NID_basic_constraints,
                    is_ca ? "critical,CA:TRUE,pathlen:0" : "critical,CA:FALSE") &&
           add_text(to, signer, NID_key_usage,
                    is_ca ? "critical,keyCertSign,cRLSign" : "critical,digitalSignature") &&
           add_text(to, signer, NID_subject_key_identifier, "hash") &&
           add_text(to, signer, NID_authority_key_identifier, "keyid:always") &&
           (is_ca || add_text(to, signer, NID_ext_key_usage,
                              spec->use == IDENTITY_BROKER ? "serverAuth,clientAuth" : "clientAuth")) &&
           (spec->hosts == NULL || add_hosts(to, spec->hosts));
}

/* ---- certificates ---- */

static bool set_serial(X509 *certificate)
{
    BIGNUM *number = BN_new();
    bool set = number != NULL && BN_rand(number, SERIAL_BITS, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY) == 1 &&
               BN_to_ASN1_INTEGER(number, X509_get_serialNumber(certificate)) != NULL;

    BN_free(number);
    return set;
}

static bool set_common_name(X509 *certificate, const char *text)
{
    X509_NAME *name = X509_NAME_new();
    bool set = name != NULL &&
               X509_NAME_add_entry_by_NID(name, NID_commonName, MBSTRING_UTF8, (const unsigned char *)text,
                                          -1, -1, 0) == 1 &&
               X509_set_subject_name(certificate, name) == 1;

    X509_NAME_free(name);
    return set;
}

static bool fill(const struct identity_spec *spec, const struct identity *signer, const struct identity *made)
{
    X509 *certificate = made->certificate;

    return made->key != NULL && certificate != NULL && X509_set_version(certificate, X509_VERSION_3) == 1 &&
           set_serial(certificate) &&
           X509_gmtime_adj(X509_getm_notBefore(certificate), -EARLIER_SECONDS) != NULL &&
           X509_time_adj_ex(X509_getm_notAfter(certificate), spec->days, 0, NULL) != NULL &&
           set_common_name(certificate, spec->name) &&
           X509_set_issuer_name(certificate, X509_get_subject_name(signer->certificate)) == 1 &&
           X509_set_pubkey(certificate, made->key) == 1 &&
           add_extensions(certificate, signer->certificate, spec) &&
           X509_sign(certificate, signer->key, EVP_sha256()) > 0;
}

bool issuer_issue(const struct identity_spec *spec, const struct identity *signer, struct identity *ret)
{
    struct identity made = {.certificate = X509_new()};

    if (spec->key == NULL)
        made.key = EVP_EC_gen("P-256");
    else if (EVP_PKEY_up_ref(spec->key) == 1)
        made.key = spec->key;
    if (!fill(spec, signer == NULL ? &made : signer, &made)) {
        identity_free(&made);
        return false;
    }
    *ret = made;
    return true;
}

bool issuer_load(FILE *certificate, FILE *key, struct identity *ret)
{
    struct identity read = {.certificate = PEM_read_X509(certificate, NULL, NULL, NULL),
                            .key = PEM_read_PrivateKey(key, NULL, NULL, NULL)};
    bool loaded = read.certificate != NULL && read.key != NULL &&
                  X509_check_private_key(read.certificate, read.key) == 1;

    if (loaded)
        *ret = read;
    else
        identity_free(&read);
    return loaded;
}

static void append_host(const GENERAL_NAME *name, struct buf *to)
{
    const ASN1_STRING *value = name->d.ia5; /* an IP address is also an ASN1_STRING */
    char address[INET6_ADDRSTRLEN];

    if (name->type != GEN_DNS && name->type != GEN_IPADD)
        return;
    if (to->length > 0)
        buf_put_u8(to, ',');
    if (name->type == GEN_DNS)
        buf_append(to, ASN1_STRING_get0_data(value), (size_t)ASN1_STRING_length(value));
    else if (inet_ntop(ASN1_STRING_length(value) == 4 ? AF_INET : AF_INET6, ASN1_STRING_get0_data(value),
                       address, sizeof address) != NULL)
        buf_append_text(to, address);
}

bool issuer_read_hosts(FILE *file, struct buf *to)
{
    X509 *certificate = PEM_read_X509(file, NULL, NULL, NULL);
    GENERAL_NAMES *names =
        certificate == NULL ? NULL : X509_get_ext_d2i(certificate, NID_subject_alt_name, NULL, NULL);

    for (int i = 0; i < sk_GENERAL_NAME_num(names); i++)
        append_host(sk_GENERAL_NAME_value(names, i), to);
    GENERAL_NAMES_free(names);
    X509_free(certificate);
    return to->length > 0;
}

void identity_free(struct identity *identity)
{
    EVP_PKEY_free(identity->key);
    X509_free(identity->certificate);
    *identity = (struct identity){0};
}

/* ---- PEM ---- */

static bool append_bio(BIO *from, bool written, struct buf *to)
{
    char *at = NULL;
    long length = from == NULL ? 0 : BIO_get_mem_data(from, &at);

    if (written)
        buf_append(to, at, (size_t)length);
    BIO_free(from);
    return written && to->status == PST_OK;
}

bool issuer_write_key(const EVP_PKEY *key, struct buf *to)
{
    BIO *text = BIO_new(BIO_s_mem());

    return append_bio(
        text, text != NULL && PEM_write_bio_PKCS8PrivateKey(text, key, NULL, NULL, 0, NULL, NULL) == 1, to);
}

bool issuer_write_certificate(const X509 *certificate, struct buf *to)
{
    BIO *text = BIO_new(BIO_s_mem());

    return append_bio(text, text != NULL && PEM_write_bio_X509(text, certificate) == 1, to);
}
