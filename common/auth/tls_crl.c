/* Certificate revocation lists (ssl.crl.location). */
#include "common/auth/tls_internal.h"
#include "common/minmax.h"
#include "common/os/file_ops.h"
#include "common/os/input_file.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <stdlib.h>

#define CRL_BYTES_MAX (64u << 20)

int tls_allow_missing_ca_crl(int ok, X509_STORE_CTX *check)
{
    int depth = X509_STORE_CTX_get_error_depth(check);
    int error = X509_STORE_CTX_get_error(check);
    bool is_anchor = depth == sk_X509_num(X509_STORE_CTX_get0_chain(check)) - 1;

    if (ok)
        return ok;
    /* the issuer of a trust anchor is unknown, so its CRL cannot be validated */
    if (!(error == X509_V_ERR_UNABLE_TO_GET_CRL && (depth > 0 || is_anchor)) &&
        !(error == X509_V_ERR_UNABLE_TO_GET_CRL_ISSUER && is_anchor))
        return 0;
    X509_STORE_CTX_set_error(check, X509_V_OK);
    return 1;
}

/* Takes ownership of `crl`. */
static enum pst_status add_crl(struct tls_context *context, X509_CRL *crl)
{
    const ASN1_TIME *next_update = X509_CRL_get0_nextUpdate(crl);
    bool added = X509_STORE_add_crl(SSL_CTX_get_cert_store(context->ssl), crl) == 1;

    if (next_update != NULL) {
        const int64_t notice_s = INT64_C(6) * 3600;
        struct tls_expiry *expiry = &context->expiry;

        expiry->crl_s = min_i64(expiry->crl_s, tls_time_s(next_update));
        expiry->crl_overdue_s = min_i64(expiry->crl_overdue_s,
                                        tls_overdue_s(X509_CRL_get0_lastUpdate(crl), next_update, notice_s));
    }
    X509_CRL_free(crl);
    return added ? PST_OK : PST_NOMEM;
}

/* Adds any number of CRLs in PEM, or one in DER. Returns PST_INVALID if there is none or one is damaged. */
static enum pst_status add_crls(struct tls_context *context, const char *content, size_t length)
{
    const unsigned char *der = (const unsigned char *)content;
    X509_CRL *crl = d2i_X509_CRL(NULL, &der, (long)length);
    enum pst_status status = PST_INVALID;
    BIO *text;

    if (crl != NULL && der == (const unsigned char *)content + length)
        return add_crl(context, crl);
    X509_CRL_free(crl);
    ERR_clear_error();
    text = BIO_new_mem_buf(content, (int)length);
    if (text == NULL)
        return PST_NOMEM;
    while (status != PST_NOMEM && (crl = PEM_read_bio_X509_CRL(text, NULL, NULL, NULL)) != NULL)
        status = add_crl(context, crl);
    if (status == PST_OK && ERR_GET_REASON(ERR_peek_last_error()) != PEM_R_NO_START_LINE)
        status = PST_INVALID;
    BIO_free(text);
    return status;
}

enum pst_status tls_use_crls(struct tls_context *context, const char *path, struct buf *reason)
{
    X509_STORE *store = SSL_CTX_get_cert_store(context->ssl);
    char *content = NULL;
    size_t length = 0;
    enum pst_status status = file_read_all(path, CRL_BYTES_MAX, &content, &length);

    if (status != PST_OK) {
        buf_printf(reason, "ssl.crl.location: %s cannot be read: %s", path, file_read_failure(status));
        return status;
    }
    status = add_crls(context, content, length);
    free(content);
    if (status == PST_INVALID)
        buf_printf(reason, "ssl.crl.location: %s holds no CRL in PEM or DER, or a damaged one", path);
    X509_STORE_set_flags(store, X509_V_FLAG_CRL_CHECK | X509_V_FLAG_CRL_CHECK_ALL);
    X509_STORE_set_verify_cb(store, tls_allow_missing_ca_crl);
    return status;
}

static bool is_certificate_revoked(const X509_STORE_CTX *store, X509 *certificate)
{
    STACK_OF(X509_CRL) *crls = X509_STORE_CTX_get1_crls(store, X509_get_issuer_name(certificate));
    bool is_revoked = false;

    for (int i = 0; i < sk_X509_CRL_num(crls); i++)
        is_revoked |= X509_CRL_get0_by_cert(sk_X509_CRL_value(crls, i), NULL, certificate) == 1;
    sk_X509_CRL_pop_free(crls, X509_CRL_free);
    return is_revoked;
}

/* A renewed CA has the same name and key. */
static bool is_anchor_trusted(X509_STORE_CTX *store, const X509 *anchor)
{
    STACK_OF(X509) *named = X509_STORE_CTX_get1_certs(store, X509_get_subject_name(anchor));
    bool is_trusted = false;

    for (int i = 0; i < sk_X509_num(named); i++)
        is_trusted |= EVP_PKEY_eq(X509_get0_pubkey(sk_X509_value(named, i)), X509_get0_pubkey(anchor)) == 1;
    sk_X509_pop_free(named, X509_free);
    return is_trusted;
}

bool tls_chain_still_holds(const struct tls_context *context, const STACK_OF(X509) * chain)
{
    X509_STORE_CTX *store = X509_STORE_CTX_new();
    int count = sk_X509_num(chain);
    bool holds = count > 0 && store != NULL &&
                 X509_STORE_CTX_init(store, SSL_CTX_get_cert_store(context->ssl), NULL, NULL) == 1 &&
                 is_anchor_trusted(store, sk_X509_value(chain, count - 1));

    for (int i = 0; holds && i < count; i++)
        holds = !is_certificate_revoked(store, sk_X509_value(chain, i));
    X509_STORE_CTX_free(store);
    ERR_clear_error();
    return holds;
}
