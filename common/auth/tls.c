/* Builds a TLS context from settings. */
#include "common/auth/tls.h"

#include "common/auth/tls_internal.h"
#include "common/auth/tls_store.h"
#include "common/minmax.h"

#include <openssl/err.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define CIPHERS_TEXT_MAX 4096u

/* ---- protocols ---- */

struct protocol {
    const char *name;
    int version; /* 0 if the version is disabled, as in Java's defaults */
};
static const struct protocol protocols[] = {
    {"TLSv1.3", TLS1_3_VERSION}, {"TLSv1.2", TLS1_2_VERSION}, {"TLSv1.1", 0}, {"TLSv1", 0}, {"SSLv3", 0},
    {"SSLv2Hello", 0},
};

static const struct protocol *find_protocol(struct str name)
{
    for (size_t i = 0; i < sizeof protocols / sizeof *protocols; i++)
        if (str_equal_text(name, protocols[i].name))
            return &protocols[i];
    return NULL;
}

static enum pst_status set_protocols(SSL_CTX *ssl, const char *names, struct buf *reason)
{
    struct str list = str_items(str_of(names == NULL ? "" : names));
    int lowest = str_is_null(list) ? TLS1_2_VERSION : 0;
    int highest = str_is_null(list) ? TLS1_3_VERSION : 0;
    struct str name;

    while (str_next_item(&list, &name)) {
        const struct protocol *protocol = find_protocol(name);

        if (protocol == NULL) {
            buf_printf(reason, "ssl.enabled.protocols: %.*s is unknown: use TLSv1.2,TLSv1.3",
                       STR_FORMAT(name));
            return PST_INVALID;
        }
        if (protocol->version == 0)
            continue;
        if (lowest == 0 || protocol->version < lowest)
            lowest = protocol->version;
        if (protocol->version > highest)
            highest = protocol->version;
    }
    if (lowest == 0) {
        buf_printf(reason, "ssl.enabled.protocols=%s: these versions are no longer safe: use TLSv1.2,TLSv1.3",
                   names);
        return PST_INVALID;
    }
    SSL_CTX_set_min_proto_version(ssl, lowest);
    SSL_CTX_set_max_proto_version(ssl, highest);
    return PST_OK;
}

/* ---- cipher suites; OpenSSL keeps those of TLS 1.3 in a separate list, under their IANA names ---- */

static void add_name(struct buf *list, struct str name)
{
    if (list->length > 0)
        buf_put_u8(list, ':');
    buf_append_str(list, name);
}

/* Returns OpenSSL's name for the suite, `given` itself for a cipher list such as "HIGH:!aNULL", or "" if
 * OpenSSL has no such suite. */
static struct str openssl_name(SSL_CTX *ssl, struct str given)
{
    char name[CIPHERS_TEXT_MAX];
    const char *found;

    if (given.length == 0 || given.length >= sizeof name)
        return str_of("");
    memcpy(name, given.at, given.length);
    name[given.length] = 0;
    found = OPENSSL_cipher_name(name);
    if (strcmp(found, "(NONE)") != 0)
        return str_of(found);
    return SSL_CTX_set_cipher_list(ssl, name) == 1 ? given : str_of("");
}

/* Lists written for Java name suites that OpenSSL was built without.  Leaving them out only narrows the
 * choice. */
static bool is_iana_suite(struct str name)
{
    return memmem(name.at, name.length, "_WITH_", strlen("_WITH_")) != NULL;
}

static bool set_cipher_lists(SSL_CTX *ssl, struct buf *old, struct buf *new)
{
    buf_put_u8(old, 0);
    buf_put_u8(new, 0);
    if (old->status != PST_OK || new->status != PST_OK)
        return false;
    /* OpenSSL would still offer a TLS version that has no suite */
    if (old->length == 1)
        SSL_CTX_set_min_proto_version(ssl, TLS1_3_VERSION);
    else if (SSL_CTX_set_cipher_list(ssl, (const char *)old->at) != 1)
        return false;
    if (new->length == 1)
        SSL_CTX_set_max_proto_version(ssl, TLS1_2_VERSION);
    return SSL_CTX_set_ciphersuites(ssl, (const char *)new->at) == 1;
}

/* Moves AES-128 to the front of TLS 1.3's suites, if the system's policy allows it. It is as strong as the
 * usual keys and key exchanges, and cheaper than AES-256. */
static enum pst_status prefer_cheapest_suite(SSL_CTX *ssl)
{
    const STACK_OF(SSL_CIPHER) *suites = SSL_CTX_get_ciphers(ssl);
    bool is_allowed = false;
    struct buf names;
    bool is_set;

    buf_init(&names, CIPHERS_TEXT_MAX);
    add_name(&names, str_of(TLS1_3_RFC_AES_128_GCM_SHA256));
    for (int i = 0; i < sk_SSL_CIPHER_num(suites); i++) {
        const char *name = SSL_CIPHER_get_name(sk_SSL_CIPHER_value(suites, i));

        if (strcmp(name, TLS1_3_RFC_AES_128_GCM_SHA256) == 0)
            is_allowed = true;
        else if (text_starts_with(name, "TLS_"))
            add_name(&names, str_of(name));
    }
    buf_put_u8(&names, 0);
    is_set =
        !is_allowed || (names.status == PST_OK && SSL_CTX_set_ciphersuites(ssl, (const char *)names.at) == 1);
    buf_free(&names);
    return is_set ? PST_OK : PST_NOMEM;
}

static enum pst_status set_cipher_suites(SSL_CTX *ssl, const char *names, struct buf *reason)
{
    struct str list = str_items(str_of(names == NULL ? "" : names));
    enum pst_status status = PST_OK;
    struct buf old, new;
    struct str name;

    if (str_is_null(list))
        return prefer_cheapest_suite(ssl);
    buf_init(&old, CIPHERS_TEXT_MAX);
    buf_init(&new, CIPHERS_TEXT_MAX);
    while (status == PST_OK && str_next_item(&list, &name)) {
        struct str found = openssl_name(ssl, name);

        if (str_equal_text(name, "TLS_EMPTY_RENEGOTIATION_INFO_SCSV") ||
            (found.length == 0 && is_iana_suite(name)))
            continue;
        if (found.length == 0) {
            buf_printf(reason,
                       "ssl.cipher.suites: %.*s is unknown: use IANA names, such as TLS_AES_256_GCM_SHA384",
                       STR_FORMAT(name));
            status = PST_INVALID;
        } else {
            add_name(text_starts_with(found.at, "TLS_") ? &new : &old, found);
        }
    }
    if (status == PST_OK && old.length + new.length == 0) {
        buf_append_text(
            reason, "ssl.cipher.suites: OpenSSL has none of them: `openssl ciphers -stdname` lists its own");
        status = PST_INVALID;
    }
    if (status == PST_OK && !set_cipher_lists(ssl, &old, &new)) {
        buf_printf(reason, "ssl.cipher.suites: %s", tls_openssl_reason());
        status = PST_INVALID;
    }
    buf_free(&old);
    buf_free(&new);
    return status;
}

/* ---- stores ---- */

int64_t tls_time_s(const ASN1_TIME *time)
{
    struct tm tm;

    return ASN1_TIME_to_tm(time, &tm) == 1 ? (int64_t)timegm(&tm) : 0;
}

/* A short-lived certificate is always near its end, so the notice must shrink with its life. */
int64_t tls_overdue_s(const ASN1_TIME *start, const ASN1_TIME *end, int64_t notice_s)
{
    int64_t end_s = tls_time_s(end);

    return end_s - min_i64(notice_s, max_i64(end_s - tls_time_s(start), 0) / 4);
}

/* A person may have to renew the certificates of penstock certs, and needs more than hours. The chart's CA
 * for cert-manager has the same prefix, but a name instead of the digits. */
static bool is_renewed_by_hand(const X509 *certificate)
{
    const X509_NAME *issuer = X509_get_issuer_name(certificate);
    int at = X509_NAME_get_index_by_NID(issuer, NID_commonName, -1);
    unsigned char *text = NULL;
    const char *name;
    bool is_own;

    if (at < 0 || ASN1_STRING_to_UTF8(&text, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(issuer, at))) < 0 ||
        text == NULL)
        return false;
    name = (const char *)text;
    if (text_starts_with(name, TLS_OWN_CA_PREFIX)) {
        name += strlen(TLS_OWN_CA_PREFIX);
        is_own = strspn(name, "0123456789abcdef") == 8 && name[8] == '\0';
    } else {
        is_own = strcmp(name, TLS_INTERNAL_CA_NAME) == 0;
    }
    OPENSSL_free(text);
    return is_own;
}

static void note_expiry_of_keys(const struct tls_items *keys, struct tls_expiry *expiry)
{
    const int64_t notice_s = INT64_C(14) * 86400, manual_notice_s = INT64_C(2) * 86400;

    for (; keys != NULL; keys = keys->next) {
        for (int i = 0; i < sk_X509_num(keys->certificates); i++) {
            const X509 *certificate = sk_X509_value(keys->certificates, i);
            const ASN1_TIME *end = X509_get0_notAfter(certificate);
            int64_t overdue_s = tls_overdue_s(X509_get0_notBefore(certificate), end, notice_s);

            if (is_renewed_by_hand(certificate))
                overdue_s = min_i64(overdue_s, tls_time_s(end) - manual_notice_s);
            expiry->certificate_s = min_i64(expiry->certificate_s, tls_time_s(end));
            expiry->certificate_overdue_s = min_i64(expiry->certificate_overdue_s, overdue_s);
        }
    }
}

/* After a failure the caller frees the partial copy. */
static enum pst_status copy_keys(const struct tls_items *from, struct tls_items *to)
{
    for (; from != NULL && from->key != NULL; from = from->next, to = to->next) {
        to->key = EVP_PKEY_up_ref(from->key) == 1 ? from->key : NULL;
        to->outdated_s = from->outdated_s;
        to->certificates = X509_chain_up_ref(from->certificates);
        to->next = from->next == NULL ? NULL : calloc(1, sizeof *to);
        if (to->key == NULL || to->certificates == NULL || (from->next != NULL && to->next == NULL))
            return PST_NOMEM;
    }
    return PST_OK;
}

static enum pst_status load_keys(const struct tls_settings *settings, struct tls_items *ret,
                                 struct buf *reason)
{
    if (tls_store_is_set(&settings->keys)) {
        enum pst_status status = tls_keys_read(&settings->keys, ret, reason);

        return status == PST_OK && settings->switches_certificate
                   ? tls_keys_read_later(&settings->keys, ret, reason)
                   : status;
    }
    if (!settings->server)
        return PST_OK;
    buf_append_text(reason, "ssl.keystore.location is missing: a server needs a key and its certificate");
    return PST_INVALID;
}

static enum pst_status use_keys(struct tls_context *context, struct buf *reason)
{
    struct tls_items *keys = &context->keys;
    struct stack_st_X509 *issuers;
    enum pst_status status = PST_OK;
    X509 *own;

    if (keys->key == NULL)
        return PST_OK;
    note_expiry_of_keys(keys, &context->expiry);
    if (keys->next != NULL || keys->later != NULL)
        SSL_CTX_set_cert_cb(context->ssl, tls_choose_key, keys);
    issuers = sk_X509_dup(keys->certificates);
    if (issuers == NULL)
        return PST_NOMEM;
    own = sk_X509_shift(issuers);
    if (SSL_CTX_use_cert_and_key(context->ssl, own, keys->key, issuers, 1) != 1) {
        buf_printf(reason, "the key store's certificate cannot be used: %s", tls_openssl_reason());
        status = PST_INVALID;
    }
    sk_X509_free(issuers);
    return status;
}

/* As in Java, any trusted certificate ends a chain, even if it is not self-signed. */
static enum pst_status trust_items(SSL_CTX *ssl, const struct tls_items *items, bool server)
{
    X509_STORE *store = SSL_CTX_get_cert_store(ssl);

    X509_STORE_set_flags(store, X509_V_FLAG_PARTIAL_CHAIN);
    for (int i = 0; i < sk_X509_num(items->certificates); i++) {
        X509 *certificate = sk_X509_value(items->certificates, i);

        if (X509_STORE_add_cert(store, certificate) != 1 ||
            (server && SSL_CTX_add_client_CA(ssl, certificate) != 1))
            return PST_NOMEM;
    }
    return PST_OK;
}

static bool is_directory(const char *path)
{
    struct stat info;

    return path != NULL && stat(path, &info) == 0 && S_ISDIR(info.st_mode);
}

/* OpenSSL looks only where the system that built it keeps the CAs. A static program or an image may run with
 * another layout. */
static enum pst_status use_system_trust(SSL_CTX *ssl)
{
    static const char *const bundles[] = {
        "/etc/ssl/certs/ca-certificates.crt",                /* Debian, Alpine, Arch */
        "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", /* Fedora, RHEL */
        "/etc/pki/tls/certs/ca-bundle.crt",
        "/etc/ssl/ca-bundle.pem", /* SUSE */
        "/etc/ssl/cert.pem",
    };

    if (SSL_CTX_set_default_verify_paths(ssl) != 1)
        return PST_NOMEM;
    if (getenv(X509_get_default_cert_file_env()) != NULL || getenv(X509_get_default_cert_dir_env()) != NULL ||
        access(X509_get_default_cert_file(), F_OK) == 0 || is_directory(X509_get_default_cert_dir()))
        return PST_OK;
    for (size_t i = 0; i < sizeof bundles / sizeof *bundles; i++) {
        if (SSL_CTX_load_verify_file(ssl, bundles[i]) == 1)
            break;
    }
    return PST_OK;
}

static enum pst_status use_trust(SSL_CTX *ssl, const struct tls_settings *settings, struct buf *reason)
{
    struct tls_items items;
    enum pst_status status;

    if (settings->any_certificate)
        return PST_OK;
    if (!tls_store_is_set(&settings->trust)) {
        if (!settings->server)
            return use_system_trust(ssl);
        if (settings->client_auth == TLS_CLIENT_AUTH_NONE)
            return PST_OK;
        buf_append_text(reason, "ssl.truststore.location is missing: ssl.client.auth needs the CA "
                                "certificates that verify clients");
        return PST_INVALID;
    }
    if (is_directory(settings->trust.location))
        return SSL_CTX_load_verify_dir(ssl, settings->trust.location) == 1 ? PST_OK : PST_NOMEM;
    status = tls_trust_read(&settings->trust, &items, reason);
    if (status != PST_OK)
        return status;
    status = trust_items(ssl, &items, settings->server);
    tls_items_free(&items);
    return status;
}

/* ---- contexts ---- */

static int verify_mode(const struct tls_settings *settings)
{
    if (settings->any_certificate)
        return SSL_VERIFY_NONE;
    if (!settings->server || settings->client_auth == TLS_CLIENT_AUTH_REQUESTED)
        return SSL_VERIFY_PEER;
    return settings->client_auth == TLS_CLIENT_AUTH_NONE ? SSL_VERIFY_NONE
                                                         : SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT;
}

static void set_behaviour(SSL_CTX *ssl, const struct tls_settings *settings)
{
    SSL_CTX_set_options(ssl, SSL_OP_NO_RENEGOTIATION | SSL_OP_IGNORE_UNEXPECTED_EOF | SSL_OP_NO_TICKET);
    SSL_CTX_set_options(ssl, SSL_OP_NO_COMPRESSION); /* tls_socket_lend relies on that */
    SSL_CTX_set_mode(ssl, SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER | SSL_MODE_RELEASE_BUFFERS);
    /* a peer that sends records without application data must not keep a thread inside SSL_read */
    SSL_CTX_clear_mode(ssl, SSL_MODE_AUTO_RETRY);
    SSL_CTX_set_msg_callback(ssl, tls_on_message);
    /* connections are long-lived, so session resumption costs more than it saves */
    SSL_CTX_set_session_cache_mode(ssl, SSL_SESS_CACHE_OFF);
    SSL_CTX_set_num_tickets(ssl, 0);
    SSL_CTX_set_dh_auto(ssl, 1);
    SSL_CTX_set_verify(ssl, verify_mode(settings), settings->any_certificate ? NULL : tls_on_verify);
    SSL_CTX_set_client_cert_cb(ssl, tls_on_certificate_wanted);
    /* kTLS lets the kernel encrypt what it sends from files; the process must ignore SIGPIPE */
    if (settings->server)
        SSL_CTX_set_options(ssl, SSL_OP_ENABLE_KTLS | SSL_OP_CIPHER_SERVER_PREFERENCE);
}

enum pst_status tls_context_new_with_keys(const struct tls_settings *settings,
                                          const struct tls_context *key_source, struct tls_context **ret,
                                          struct buf *reason)
{
    struct tls_context *context = calloc(1, sizeof *context);
    enum pst_status status = PST_NOMEM;

    if (context == NULL)
        return PST_NOMEM;
    atomic_init(&context->refs, 1);
    context->server = settings->server;
    context->any_host = settings->any_host;
    context->expiry = (struct tls_expiry){.certificate_s = INT64_MAX,
                                          .crl_s = INT64_MAX,
                                          .certificate_overdue_s = INT64_MAX,
                                          .crl_overdue_s = INT64_MAX};
    context->socket = tls_socket_method();
    context->ssl = SSL_CTX_new(settings->server ? TLS_server_method() : TLS_client_method());
    if (context->socket != NULL && context->ssl != NULL) {
        set_behaviour(context->ssl, settings);
        status = set_protocols(context->ssl, settings->protocols, reason);
    }
    if (status == PST_OK)
        status = set_cipher_suites(context->ssl, settings->cipher_suites, reason);
    if (status == PST_OK)
        status = key_source == NULL ? load_keys(settings, &context->keys, reason)
                                    : copy_keys(&key_source->keys, &context->keys);
    if (status == PST_OK)
        status = use_keys(context, reason);
    if (status == PST_OK)
        status = use_trust(context->ssl, settings, reason);
    if (status == PST_OK && settings->crl_location != NULL && settings->crl_location[0] != '\0')
        status = tls_use_crls(context, settings->crl_location, reason);
    ERR_clear_error();
    if (status != PST_OK) {
        tls_context_unref(context);
        return status;
    }
    *ret = context;
    return PST_OK;
}

enum pst_status tls_context_new(const struct tls_settings *settings, struct tls_context **ret,
                                struct buf *reason)
{
    return tls_context_new_with_keys(settings, NULL, ret, reason);
}

struct tls_context *tls_context_ref(struct tls_context *context)
{
    atomic_fetch_add_explicit(&context->refs, 1, memory_order_relaxed);
    return context;
}

struct tls_expiry tls_context_expiry(const struct tls_context *context)
{
    return context->expiry;
}

int64_t tls_context_outdated_s(const struct tls_context *context)
{
    return context->keys.outdated_s;
}

X509 *tls_context_certificate(const struct tls_context *context)
{
    return SSL_CTX_get0_certificate(context->ssl);
}

SSL *tls_context_session(struct tls_context *context)
{
    SSL *ssl = SSL_new(context->ssl);

    if (ssl != NULL) { /* only transport_tls can handle kTLS */
        SSL_clear_options(ssl, SSL_OP_ENABLE_KTLS);
        SSL_set_accept_state(ssl);
    }
    return ssl;
}

void tls_context_unref(struct tls_context *context)
{
    if (context == NULL || atomic_fetch_sub_explicit(&context->refs, 1, memory_order_acq_rel) > 1)
        return;
    SSL_CTX_free(context->ssl);
    tls_items_free(&context->keys);
    BIO_meth_free(context->socket);
    free(context);
}
