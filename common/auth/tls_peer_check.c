/* Predicts whether a peer would accept a context's certificate, without a connection. */
#include "common/auth/tls_internal.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>

/* A verify callback for a check that only one kind of error can fail. The other kinds have their own. */
static int allow_other_errors(int ok, X509_STORE_CTX *store)
{
    const enum tls_aspect *aspect = X509_STORE_CTX_get_app_data(store);
    int error = X509_STORE_CTX_get_error(store);
    bool is_own = X509_STORE_CTX_get_error_depth(store) == 0;

    if (ok)
        return ok;
    switch (*aspect) {
    case TLS_ASPECT_DATES:
        return !is_own || (error != X509_V_ERR_CERT_HAS_EXPIRED && error != X509_V_ERR_CERT_NOT_YET_VALID);
    case TLS_ASPECT_HOST:
        return error != X509_V_ERR_HOSTNAME_MISMATCH && error != X509_V_ERR_IP_ADDRESS_MISMATCH;
    case TLS_ASPECT_PURPOSE:
        return error != X509_V_ERR_INVALID_PURPOSE;
    case TLS_ASPECT_REVOCATION:
        return (error != X509_V_ERR_CERT_REVOKED && error != X509_V_ERR_UNABLE_TO_GET_CRL) ||
               tls_allow_missing_ca_crl(ok, store);
    default:
        return 0;
    }
}

static bool expect_peer_host(X509_VERIFY_PARAM *wanted, const char *host)
{
    size_t length = strlen(host);

    X509_VERIFY_PARAM_set_hostflags(wanted, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS);
    return X509_VERIFY_PARAM_set1_ip_asc(wanted, host) == 1 ||
           X509_VERIFY_PARAM_set1_host(wanted, host, length - (length > 1 && host[length - 1] == '.')) == 1;
}

/* OpenSSL does not count anyExtendedKeyUsage, and Java does. */
static bool java_accepts_any_purpose(const struct tls_peer *peer, X509 *certificate)
{
    return peer->is_java && peer->is_server &&
           (X509_get_extension_flags(certificate) & EXFLAG_XKUSAGE) != 0 &&
           (X509_get_extended_key_usage(certificate) & XKU_ANYEKU) != 0;
}

static bool prepare_peer_check(X509_STORE_CTX *store, const struct tls_peer *peer, enum tls_aspect *aspect)
{
    X509_VERIFY_PARAM *wanted = X509_STORE_CTX_get0_param(store);

    X509_STORE_CTX_set_app_data(store, aspect);
    X509_STORE_CTX_set_verify_cb(store, allow_other_errors);
    X509_VERIFY_PARAM_set_auth_level(wanted, SSL_CTX_get_security_level(peer->trust->ssl));
    if (*aspect != TLS_ASPECT_REVOCATION)
        X509_VERIFY_PARAM_clear_flags(wanted, X509_V_FLAG_CRL_CHECK | X509_V_FLAG_CRL_CHECK_ALL);
    if (peer->ignores_time)
        X509_VERIFY_PARAM_set_flags(wanted, X509_V_FLAG_NO_CHECK_TIME);
    if (*aspect == TLS_ASPECT_HOST && peer->host != NULL)
        return expect_peer_host(wanted, peer->host);
    return true;
}

static enum pst_status verify_as_peer(const struct tls_peer *peer, X509_STORE *trusted,
                                      const struct tls_items *entry, enum tls_aspect aspect,
                                      struct buf *reason)
{
    const struct tls_side side = {.server = peer->is_server, .host = peer->host};
    X509 *own = sk_X509_value(entry->certificates, 0);
    X509_STORE_CTX *store = X509_STORE_CTX_new();
    enum pst_status status = PST_NOMEM;

    if (store != NULL && X509_STORE_CTX_init(store, trusted, own, entry->certificates) == 1 &&
        prepare_peer_check(store, peer, &aspect)) {
        if (aspect == TLS_ASPECT_PURPOSE && !java_accepts_any_purpose(peer, own))
            X509_VERIFY_PARAM_set_purpose(X509_STORE_CTX_get0_param(store), peer->is_server
                                                                                ? X509_PURPOSE_SSL_CLIENT
                                                                                : X509_PURPOSE_SSL_SERVER);
        status = X509_verify_cert(store) == 1 ? PST_OK : PST_DENIED;
    }
    if (status == PST_DENIED && aspect == TLS_ASPECT_PURPOSE)
        buf_printf(reason, "the key usage of the certificate or of its CA does not allow %s",
                   peer->is_server ? "clientAuth, which a node needs to connect to the others"
                                   : "serverAuth");
    else if (status == PST_DENIED)
        tls_explain_refusal(&side, store, reason);
    X509_STORE_CTX_free(store);
    return status;
}

static enum pst_status check_one_key(const struct tls_peer *peer, X509_STORE *trusted,
                                     const struct tls_items *entry, enum tls_aspect aspect,
                                     struct buf *reason)
{
    if (aspect != TLS_ASPECT_SIGNING)
        return verify_as_peer(peer, trusted, entry, aspect, reason);
    if ((X509_get_key_usage(sk_X509_value(entry->certificates, 0)) & KU_DIGITAL_SIGNATURE) != 0)
        return PST_OK;
    buf_append_text(reason, "the key usage of the certificate lacks digitalSignature, which Java requires");
    return PST_DENIED;
}

enum pst_status tls_peer_accepts(const struct tls_peer *peer, const struct tls_context *context,
                                 enum tls_aspect aspect, struct buf *reason)
{
    X509_STORE *system = peer->has_system_trust ? X509_STORE_new() : NULL;
    X509_STORE *trusted = system != NULL ? system : SSL_CTX_get_cert_store(peer->trust->ssl);
    enum pst_status status = context->keys.key == NULL ? PST_OK : PST_DENIED;
    size_t start = reason->length;

    if (peer->has_system_trust && (system == NULL || X509_STORE_set_default_paths(system) != 1))
        status = PST_NOMEM;
    for (const struct tls_items *entry = &context->keys; entry != NULL && status == PST_DENIED;
         entry = entry->next) {
        reason->length = start;
        status = check_one_key(peer, trusted, entry, aspect, reason);
    }
    X509_STORE_free(system);
    ERR_clear_error();
    return status;
}

int64_t tls_context_valid_from_s(const struct tls_context *context)
{
    const struct stack_st_X509 *chain = context->keys.certificates;
    int64_t latest_s = 0;

    for (int i = 0; i < sk_X509_num(chain); i++) {
        int64_t from_s = tls_time_s(X509_get0_notBefore(sk_X509_value(chain, i)));

        latest_s = from_s > latest_s ? from_s : latest_s;
    }
    return latest_s;
}

bool tls_context_was_asked_for_certificate(const struct tls_context *context)
{
    return context->was_asked_for_certificate;
}
