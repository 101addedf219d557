#include "tests/harness/c/certificates.h"

#include "common/bug.h"
#include "common/str.h"

#include <openssl/pem.h>
#include <openssl/x509v3.h>

static void add_extension(X509 *to, const X509 *signer, int nid, const char *value)
{
    X509V3_CTX context;
    X509_EXTENSION *extension;

    X509V3_set_ctx(&context, (X509 *)(uintptr_t)signer, to, NULL, NULL, 0);
    extension = X509V3_EXT_conf_nid(NULL, &context, nid, value);
    BUG_ON(extension == NULL);
    X509_add_ext(to, extension, -1);
    X509_EXTENSION_free(extension);
}

struct made_certificate make_certificate(const struct certificate_spec *spec)
{
    static long serial = 1;
    struct made_certificate made = {.key = EVP_EC_gen("P-256"), .certificate = X509_new()};
    const struct made_certificate *signer = spec->signer == NULL ? &made : spec->signer;
    X509_NAME *name = X509_NAME_new();

    BUG_ON(made.key == NULL || made.certificate == NULL || name == NULL);
    X509_set_version(made.certificate, X509_VERSION_3);
    ASN1_INTEGER_set(X509_get_serialNumber(made.certificate), serial++);
    X509_time_adj_ex(X509_getm_notBefore(made.certificate), spec->from_days, -60, NULL);
    X509_time_adj_ex(X509_getm_notAfter(made.certificate), spec->until_days == 0 ? 30 : spec->until_days, 0,
                     NULL);
    X509_NAME_add_entry_by_txt(name, "O", MBSTRING_UTF8, (const unsigned char *)"Example", -1, -1, 0);
    X509_NAME_add_entry_by_txt(name, "CN", MBSTRING_UTF8, (const unsigned char *)spec->name, -1, -1, 0);
    X509_set_subject_name(made.certificate, name);
    X509_NAME_free(name);
    X509_set_issuer_name(made.certificate, X509_get_subject_name(signer->certificate));
    X509_set_pubkey(made.certificate, made.key);
    if (spec->signer == NULL)
        add_extension(made.certificate, made.certificate, NID_basic_constraints, "critical,CA:TRUE");
    if (spec->hosts != NULL)
        add_extension(made.certificate, signer->certificate, NID_subject_alt_name, spec->hosts);
    if (spec->usage != NULL)
        add_extension(made.certificate, signer->certificate, NID_ext_key_usage, spec->usage);
    BUG_ON(X509_sign(made.certificate, signer->key, EVP_sha256()) == 0);
    return made;
}

void drop_certificate(struct made_certificate *made)
{
    EVP_PKEY_free(made->key);
    X509_free(made->certificate);
    *made = (struct made_certificate){0};
}

static char *text_of(BIO *from)
{
    char *at;
    long length = BIO_get_mem_data(from, &at);
    char *text = str_dup(str_of_bytes(at, (size_t)length));

    BUG_ON(text == NULL);
    BIO_free(from);
    return text;
}

char *pem_of_certificate(const struct made_certificate *made)
{
    BIO *to = BIO_new(BIO_s_mem());

    PEM_write_bio_X509(to, made->certificate);
    return text_of(to);
}

char *pem_of_key(const struct made_certificate *made)
{
    BIO *to = BIO_new(BIO_s_mem());

    PEM_write_bio_PKCS8PrivateKey(to, made->key, NULL, NULL, 0, NULL, NULL);
    return text_of(to);
}
