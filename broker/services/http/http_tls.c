#include "broker/services/http/http_tls.h"

#include "broker/core/security/certificates.h"
#include "common/auth/tls.h"
#include "common/auth/tls_name.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <stdlib.h>

struct http_certificate {
    X509 *leaf;
    STACK_OF(X509) * chain; /* may be NULL */
};

static int verify_later(int fine, X509_STORE_CTX *store)
{
    (void)fine;
    (void)store;
    return 1;
}

void http_tls_request_certificate(struct ssl_st *session, bool names_own_cas)
{
    SSL_set_verify(session, SSL_VERIFY_PEER, verify_later);
    if (!names_own_cas)
        SSL_set_client_CA_list(session, sk_X509_NAME_new_null());
}

struct http_certificate *http_certificate_of(const struct ssl_st *session)
{
    STACK_OF(X509) *chain = SSL_get_peer_cert_chain(session);
    struct http_certificate *certificate =
        SSL_get0_peer_certificate(session) == NULL ? NULL : calloc(1, sizeof *certificate);

    if (certificate == NULL)
        return NULL;
    certificate->leaf = SSL_get1_peer_certificate(session);
    certificate->chain = chain == NULL ? NULL : X509_chain_up_ref(chain);
    return certificate;
}

void http_certificate_free(struct http_certificate *certificate)
{
    if (certificate == NULL)
        return;
    X509_free(certificate->leaf);
    sk_X509_pop_free(certificate->chain, X509_free);
    free(certificate);
}

/* Takes the store, the parameters and the callback from `session`, as OpenSSL does in a handshake. */
static const char *verify_as(SSL *session, const struct http_certificate *certificate, X509_STORE_CTX *check)
{
    X509_STORE *store = SSL_CTX_get_cert_store(SSL_get_SSL_CTX(session));

    if (X509_STORE_CTX_init(check, store, certificate->leaf, certificate->chain) != 1 ||
        X509_STORE_CTX_set_ex_data(check, SSL_get_ex_data_X509_STORE_CTX_idx(), session) != 1 ||
        X509_STORE_CTX_set_default(check, "ssl_client") != 1 ||
        X509_VERIFY_PARAM_set1(X509_STORE_CTX_get0_param(check), SSL_get0_param(session)) != 1)
        return "out of memory";
    X509_VERIFY_PARAM_set_auth_level(X509_STORE_CTX_get0_param(check), SSL_get_security_level(session));
    if (SSL_get_verify_callback(session) != NULL)
        X509_STORE_CTX_set_verify_cb(check, SSL_get_verify_callback(session));
    return X509_verify_cert(check) == 1 ? NULL
                                        : X509_verify_cert_error_string(X509_STORE_CTX_get_error(check));
}

const char *http_certificate_verify(const struct http_certificate *certificate,
                                    struct certificates *certificates, unsigned listener)
{
    struct tls_context *context = certificates_context(certificates, listener);
    SSL *session = tls_context_session(context);
    X509_STORE_CTX *check = X509_STORE_CTX_new();
    const char *problem =
        session == NULL || check == NULL ? "out of memory" : verify_as(session, certificate, check);

    X509_STORE_CTX_free(check);
    SSL_free(session);
    tls_context_unref(context);
    ERR_clear_error();
    return problem;
}

void http_certificate_subject(const struct http_certificate *certificate, struct buf *to)
{
    tls_name_append(X509_get_subject_name(certificate->leaf), to);
}
