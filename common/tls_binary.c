/* Stores that are no text: PKCS12 and JKS. */
#include "common/jks.h"
#include "common/tls_store_internal.h"

#include <openssl/err.h>
#include <openssl/pkcs12.h>
#include <openssl/provider.h>
#include <stdlib.h>

static enum pst_status refuse_password(const char *password, struct buf *reason)
{
    buf_append_text(reason, password[0] == 0 ? "needs a password: none is set"
                                             : "is not opened by the password, or damaged");
    return PST_DENIED;
}

/* ---- PKCS12 ---- */

/* Until 2021 Java encrypted certificates in ways that OpenSSL keeps apart; they are allowed here and nowhere
 * else. */
struct old_ways {
    OSSL_LIB_CTX *library;
    OSSL_PROVIDER *usual, *old;
};

static bool old_ways_open(struct old_ways *ways)
{
    ways->library = OSSL_LIB_CTX_new();
    if (ways->library == NULL)
        return false;
    ways->usual = OSSL_PROVIDER_load(ways->library, "default");
    ways->old = OSSL_PROVIDER_load(ways->library, "legacy"); /* some systems leave it out */
    return ways->usual != NULL;
}

static void old_ways_close(struct old_ways *ways)
{
    if (ways->old != NULL)
        OSSL_PROVIDER_unload(ways->old);
    if (ways->usual != NULL)
        OSSL_PROVIDER_unload(ways->usual);
    OSSL_LIB_CTX_free(ways->library);
}

/* What was read in the old ways belongs to them: these make it anew, from its bytes. */
static X509 *copy_certificate(const X509 *from)
{
    unsigned char *der = NULL;
    int length = from == NULL ? 0 : i2d_X509(from, &der);
    const unsigned char *at = der;
    X509 *copy = length > 0 ? d2i_X509(NULL, &at, length) : NULL;

    OPENSSL_free(der);
    return copy;
}

static EVP_PKEY *copy_key(const EVP_PKEY *from)
{
    PKCS8_PRIV_KEY_INFO *bytes = EVP_PKEY2PKCS8(from);
    unsigned char *der = NULL;
    int length = bytes == NULL ? 0 : i2d_PKCS8_PRIV_KEY_INFO(bytes, &der);
    const unsigned char *at = der;
    EVP_PKEY *copy = length > 0 ? d2i_AutoPrivateKey(NULL, &at, length) : NULL;

    OPENSSL_clear_free(der, length > 0 ? (size_t)length : 0);
    PKCS8_PRIV_KEY_INFO_free(bytes);
    return copy;
}

/* Of a key entry in a trust store, Java trusts only the key's own certificate.  The CA that signed it may be
 * a public one, which signs for everyone.  A CA that was also imported as trusted is in the store a second
 * time, and that copy stays. */
static void drop_issuers(struct stack_st_X509 *certificates, X509 *own)
{
    X509 *issuer = tls_take_issuer(certificates, own);

    while (issuer != NULL) {
        X509 *next = tls_take_issuer(certificates, issuer);

        X509_free(issuer);
        issuer = next;
    }
}

/* `own` belongs to the first key; the certificates of further keys are among `others`, with a key id. */
static enum pst_status drop_chains(X509 *own, struct stack_st_X509 *others)
{
    struct stack_st_X509 *of_keys = sk_X509_new_reserve(NULL, sk_X509_num(others) + 1);

    if (of_keys == NULL)
        return PST_NOMEM;
    if (own != NULL && X509_up_ref(own) == 1)
        sk_X509_push(of_keys, own);
    for (int i = 0; i < sk_X509_num(others); i++) {
        X509 *certificate = sk_X509_value(others, i);

        if (X509_keyid_get0(certificate, NULL) != NULL && X509_up_ref(certificate) == 1)
            sk_X509_push(of_keys, certificate);
    }
    for (int i = 0; i < sk_X509_num(of_keys); i++)
        drop_issuers(others, sk_X509_value(of_keys, i));
    sk_X509_pop_free(of_keys, X509_free);
    return PST_OK;
}

static enum pst_status take_pkcs12(PKCS12 *store, const char *store_password, bool with_key,
                                   struct tls_items *ret, struct buf *reason)
{
    struct stack_st_X509 *others = NULL;
    enum pst_status status = PST_OK;
    EVP_PKEY *key = NULL;
    X509 *own = NULL;

    if (PKCS12_parse(store, store_password, &key, &own, &others) != 1) {
        if (ERR_GET_REASON(ERR_peek_last_error()) == PKCS12_R_MAC_VERIFY_FAILURE)
            return refuse_password(store_password, reason);
        buf_printf(reason, "cannot be read: %s", tls_openssl_reason());
        return PST_INVALID;
    }
    if (!with_key) {
        status = drop_chains(own, others);
    } else if (key != NULL) {
        ret->key = copy_key(key);
        status = ret->key == NULL ? PST_NOMEM : PST_OK;
    }
    if (status == PST_OK && own != NULL)
        status = tls_items_add(ret, copy_certificate(own), reason);
    for (int i = 0; i < sk_X509_num(others) && status == PST_OK; i++)
        status = tls_items_add(ret, copy_certificate(sk_X509_value(others, i)), reason);
    EVP_PKEY_free(key);
    X509_free(own);
    sk_X509_pop_free(others, X509_free);
    return status;
}

static enum pst_status read_pkcs12(struct str content, const char *store_password, bool with_key,
                                   struct tls_items *ret, struct buf *reason)
{
    struct old_ways ways = {0};
    PKCS12 *store = old_ways_open(&ways) ? PKCS12_init_ex(NID_pkcs7_data, ways.library, NULL) : NULL;
    const unsigned char *at = (const unsigned char *)content.at;
    enum pst_status status = PST_NOMEM;

    if (store != NULL && d2i_PKCS12(&store, &at, (long)content.length) == NULL) {
        buf_append_text(reason, "is neither PEM nor PKCS12 nor JKS");
        status = PST_INVALID;
    } else if (store != NULL) {
        status = take_pkcs12(store, store_password, with_key, ret, reason);
    }
    PKCS12_free(store);
    old_ways_close(&ways);
    return status;
}

/* ---- JKS ---- */

static enum pst_status take_jks_key(struct str wrapped, const char *password, struct tls_items *ret,
                                    struct buf *reason)
{
    uint8_t *der = NULL;
    size_t length = 0;
    enum pst_status status = jks_open_key(wrapped, password, &der, &length);
    const unsigned char *at = der;

    if (status == PST_DENIED) {
        buf_append_text(reason, "holds a private key that the password does not open: see ssl.key.password");
    } else if (status == PST_OK) {
        ret->key = d2i_AutoPrivateKey(NULL, &at, (long)length);
        OPENSSL_cleanse(der, length);
        free(der);
        if (ret->key == NULL) {
            buf_printf(reason, "holds a private key that cannot be read: %s", tls_openssl_reason());
            status = PST_INVALID;
        }
    }
    return status;
}

/* Of several keys the first one counts. */
static enum pst_status read_jks(struct str content, const char *store_password, const char *password,
                                struct tls_items *ret, struct buf *reason)
{
    struct jks_item item;
    struct jks jks;
    enum pst_status status = jks_open(content, store_password, &jks);

    if (status == PST_DENIED)
        return refuse_password(store_password, reason);
    while (status == PST_OK && (status = jks_next(&jks, &item)) == PST_OK) {
        const unsigned char *at = (const unsigned char *)item.bytes.at;

        if (item.is_issuer && password == NULL)
            continue; /* see drop_issuers */
        if (!item.is_key)
            status = tls_items_add(ret, d2i_X509(NULL, &at, (long)item.bytes.length), reason);
        else if (password != NULL && ret->key == NULL)
            status = take_jks_key(item.bytes, password, ret, reason);
    }
    if (status == PST_CORRUPT)
        buf_append_text(reason, "is damaged");
    return status == PST_EOF ? PST_OK : status;
}

enum pst_status tls_binary_read(struct str content, const char *store_password, const char *password,
                                struct tls_items *ret, struct buf *reason)
{
    if (jks_is_one(content))
        return read_jks(content, store_password, password, ret, reason);
    return read_pkcs12(content, store_password, password != NULL, ret, reason);
}
