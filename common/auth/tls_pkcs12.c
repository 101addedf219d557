/* PKCS12 stores and encrypted PKCS8 keys. */
#include "common/auth/tls_store_internal.h"

#include "common/shared_library.h"

#include <openssl/err.h>
#include <openssl/pkcs12.h>
#include <openssl/provider.h>
#include <unistd.h>

#define BAG_DEPTH_MAX  8
#define CONVERT_KEY    "openssl pkcs8 -topk8 -provider legacy -provider default -in OLD -out NEW"
#define CONVERT_STORE  "keytool -importkeystore -srckeystore OLD -destkeystore NEW"

/* ---- legacy ciphers ---- */

/* An image has the provider among its own libraries, so that it works on any base image. */
#define IMAGE_PROVIDER "/usr/share/penstock/lib/legacy.so"

/* Until 2021 Java encrypted stores with ciphers that OpenSSL keeps in its legacy provider.  They are allowed
 * here and nowhere else. */
struct legacy_ciphers {
    OSSL_LIB_CTX *library;
    OSSL_PROVIDER *usual, *legacy;
};

static bool legacy_ciphers_open(struct legacy_ciphers *ciphers)
{
    *ciphers = (struct legacy_ciphers){.library = OSSL_LIB_CTX_new()};
    if (ciphers->library == NULL)
        return false;
    ciphers->usual = OSSL_PROVIDER_load(ciphers->library, "default");
    if (shared_libraries_are_loadable()) /* some systems leave the provider out */
        ciphers->legacy = OSSL_PROVIDER_load(ciphers->library,
                                             access(IMAGE_PROVIDER, F_OK) == 0 ? IMAGE_PROVIDER : "legacy");
    return ciphers->usual != NULL;
}

static void legacy_ciphers_close(struct legacy_ciphers *ciphers)
{
    if (ciphers->legacy != NULL)
        OSSL_PROVIDER_unload(ciphers->legacy);
    if (ciphers->usual != NULL)
        OSSL_PROVIDER_unload(ciphers->usual);
    OSSL_LIB_CTX_free(ciphers->library);
}

/* Returns the algorithm's NID if it cannot be used with any password, and otherwise NID_undef. */
static int find_missing_cipher(const X509_ALGOR *algorithm, OSSL_LIB_CTX *library)
{
    EVP_CIPHER_CTX *cipher = EVP_CIPHER_CTX_new();
    bool is_missing =
        cipher != NULL && EVP_PBE_CipherInit_ex(algorithm->algorithm, "", 0, algorithm->parameter, cipher, 0,
                                                library, NULL) != 1;

    EVP_CIPHER_CTX_free(cipher);
    return is_missing ? OBJ_obj2nid(algorithm->algorithm) : NID_undef;
}

static int find_missing_key_cipher(const X509_SIG *sealed, OSSL_LIB_CTX *library)
{
    const X509_ALGOR *algorithm;

    X509_SIG_get0(sealed, &algorithm, NULL);
    return find_missing_cipher(algorithm, library);
}

static enum pst_status refuse_cipher(int nid, const char *command, struct buf *reason)
{
    buf_printf(reason, "is encrypted with %s, which is not available here: convert it with %s",
               OBJ_nid2ln(nid), command);
    return PST_INVALID;
}

/* The key belongs to OpenSSL's default library, not to `library`. */
static EVP_PKEY *decrypt_pkcs8(const X509_SIG *sealed, const char *password, OSSL_LIB_CTX *library)
{
    PKCS8_PRIV_KEY_INFO *info =
        PKCS8_decrypt_ex(sealed, password, password == NULL ? 0 : (int)strlen(password), library, NULL);
    EVP_PKEY *key = info == NULL ? NULL : EVP_PKCS82PKEY(info);

    PKCS8_PRIV_KEY_INFO_free(info);
    return key;
}

enum pst_status tls_pkcs8_decrypt(const X509_SIG *sealed, const char *password, EVP_PKEY **ret,
                                  struct buf *reason)
{
    struct legacy_ciphers ciphers;
    int missing = NID_undef;

    *ret = NULL;
    if (legacy_ciphers_open(&ciphers) && (*ret = decrypt_pkcs8(sealed, password, ciphers.library)) == NULL)
        missing = find_missing_key_cipher(sealed, ciphers.library);
    legacy_ciphers_close(&ciphers);
    return missing == NID_undef ? PST_OK : refuse_cipher(missing, CONVERT_KEY, reason);
}

/* ---- bags ---- */

struct pkcs12_reader {
    OSSL_LIB_CTX *library;
    const char *store_password; /* NULL and "" are different passwords in PKCS12 */
    const char *key_password;   /* NULL for a trust store */
    bool has_locked_key;        /* neither password opens one of the keys */
    int missing_cipher;         /* the NID of such a key's cipher, if that is the cause */
    struct tls_items *items;
    struct stack_st_X509 *of_keys; /* borrowed from `items`: the certificates of key entries */
    struct buf *reason;
};

static enum pst_status take_key_bag(struct pkcs12_reader *reader, const PKCS12_SAFEBAG *bag)
{
    const X509_SIG *sealed = PKCS12_SAFEBAG_get0_pkcs8(bag);
    EVP_PKEY *key = NULL;

    if (sealed == NULL)
        key = EVP_PKCS82PKEY(PKCS12_SAFEBAG_get0_p8inf(bag));
    else if (reader->key_password != NULL)
        key = decrypt_pkcs8(sealed, reader->key_password, reader->library);
    if (sealed != NULL && key == NULL)
        key = decrypt_pkcs8(sealed, reader->store_password, reader->library);
    if (sealed != NULL && key == NULL)
        reader->missing_cipher = find_missing_key_cipher(sealed, reader->library);
    reader->has_locked_key |= key == NULL;
    return key == NULL ? PST_OK : tls_items_add_key(reader->items, key, reader->reason);
}

static enum pst_status take_certificate_bag(struct pkcs12_reader *reader, const PKCS12_SAFEBAG *bag)
{
    X509 *certificate = PKCS12_SAFEBAG_get1_cert(bag);
    enum pst_status status = tls_items_add(reader->items, certificate, reader->reason);

    if (status == PST_OK && PKCS12_SAFEBAG_get0_attr(bag, NID_localKeyID) != NULL &&
        sk_X509_push(reader->of_keys, certificate) == 0)
        return PST_NOMEM;
    return status;
}

static enum pst_status take_bags(struct pkcs12_reader *reader, const STACK_OF(PKCS12_SAFEBAG) * bags,
                                 unsigned depth)
{
    enum pst_status status = PST_OK;

    for (int i = 0; i < sk_PKCS12_SAFEBAG_num(bags) && status == PST_OK; i++) {
        const PKCS12_SAFEBAG *bag = sk_PKCS12_SAFEBAG_value(bags, i);
        int kind = PKCS12_SAFEBAG_get_nid(bag);

        if (kind == NID_keyBag || kind == NID_pkcs8ShroudedKeyBag)
            status = take_key_bag(reader, bag);
        else if (kind == NID_certBag && PKCS12_SAFEBAG_get_bag_nid(bag) == NID_x509Certificate)
            status = take_certificate_bag(reader, bag);
        else if (kind == NID_safeContentsBag && depth < BAG_DEPTH_MAX)
            status = take_bags(reader, PKCS12_SAFEBAG_get0_safes(bag), depth + 1);
    }
    return status;
}

static enum pst_status take_safe(struct pkcs12_reader *reader, PKCS7 *safe)
{
    bool encrypted = PKCS7_type_is_encrypted(safe);
    STACK_OF(PKCS12_SAFEBAG) * bags;
    enum pst_status status;

    if (!encrypted && !PKCS7_type_is_data(safe))
        return PST_OK;
    bags = safe->d.ptr == NULL ? NULL
           : encrypted         ? PKCS12_unpack_p7encdata(safe, reader->store_password, -1)
                               : PKCS12_unpack_p7data(safe);
    if (bags == NULL) {
        const char *cause = tls_openssl_reason();
        int missing = encrypted && safe->d.ptr != NULL
                          ? find_missing_cipher(safe->d.encrypted->enc_data->algorithm, reader->library)
                          : NID_undef;

        if (missing != NID_undef)
            return refuse_cipher(missing, CONVERT_STORE, reader->reason);
        buf_printf(reader->reason, "cannot be read%s: %s", encrypted ? " with this password" : "", cause);
        return PST_INVALID;
    }
    status = take_bags(reader, bags, 0);
    sk_PKCS12_SAFEBAG_pop_free(bags, PKCS12_SAFEBAG_free);
    return status;
}

/* ---- trust stores ---- */

static bool has_key_for(const struct tls_items *items, const X509 *certificate)
{
    const EVP_PKEY *public = X509_get0_pubkey(certificate);

    for (; items != NULL && items->key != NULL && public != NULL; items = items->next) {
        if (EVP_PKEY_eq(public, items->key) == 1)
            return true;
    }
    return false;
}

/* For a key entry in a trust store, Java trusts only the key's own certificate, because its CA may be a
 * public one. A CA that was also imported as trusted is in the store a second time, and that copy stays.
 * Keys with the same CA may share one copy of it or have one each. */
static enum pst_status drop_issuers(struct pkcs12_reader *reader)
{
    struct stack_st_X509 *all = reader->items->certificates,
                         *dropped = sk_X509_new_reserve(NULL, sk_X509_num(all));
    struct stack_st_X509 *own = sk_X509_new_reserve(NULL, sk_X509_num(all));
    enum pst_status status = dropped == NULL || own == NULL ? PST_NOMEM : PST_OK;

    for (int i = 0; i < sk_X509_num(all) && status == PST_OK; i++) {
        X509 *certificate = sk_X509_value(all, i);

        if (sk_X509_delete_ptr(reader->of_keys, certificate) != NULL ||
            has_key_for(reader->items, certificate))
            sk_X509_push(own, certificate);
    }
    for (int i = 0; i < sk_X509_num(own) && status == PST_OK; i++) {
        for (X509 *at = sk_X509_value(own, i); (at = tls_take_issuer(all, at)) != NULL;)
            sk_X509_push(dropped, at);
    }
    sk_X509_free(own);
    sk_X509_pop_free(dropped, X509_free);
    tls_items_drop_keys(reader->items);
    return status;
}

/* ---- the store ---- */

/* Java also reads a store without a MAC. */
static bool check_mac(struct pkcs12_reader *reader, PKCS12 *store)
{
    if (!PKCS12_mac_present(store) || PKCS12_verify_mac(store, reader->store_password, -1) == 1)
        return true;
    if (reader->store_password[0] != 0)
        return false;
    reader->store_password = NULL;
    return PKCS12_verify_mac(store, NULL, 0) == 1;
}

static enum pst_status take_pkcs12(struct pkcs12_reader *reader, PKCS12 *store)
{
    const char *password = reader->store_password;
    enum pst_status status = PST_OK;
    STACK_OF(PKCS7) * safes;

    if (!check_mac(reader, store))
        return tls_refuse_password(password, reader->reason);
    safes = PKCS12_unpack_authsafes(store);
    if (safes == NULL) {
        buf_printf(reader->reason, "cannot be read: %s", tls_openssl_reason());
        return PST_INVALID;
    }
    for (int i = 0; i < sk_PKCS7_num(safes) && status == PST_OK; i++)
        status = take_safe(reader, sk_PKCS7_value(safes, i));
    sk_PKCS7_pop_free(safes, PKCS7_free);
    if (status != PST_OK)
        return status;
    if (reader->key_password == NULL)
        return drop_issuers(reader);
    if (reader->items->key != NULL || !reader->has_locked_key)
        return PST_OK;
    return reader->missing_cipher != NID_undef
               ? refuse_cipher(reader->missing_cipher, CONVERT_STORE, reader->reason)
               : tls_refuse_key_password(reader->reason);
}

enum pst_status tls_pkcs12_read(struct str content, const char *store_password, const char *password,
                                struct tls_items *ret, struct buf *reason)
{
    struct legacy_ciphers ciphers;
    PKCS12 *store =
        legacy_ciphers_open(&ciphers) ? PKCS12_init_ex(NID_pkcs7_data, ciphers.library, NULL) : NULL;
    struct pkcs12_reader reader = {.library = ciphers.library,
                                   .store_password = store_password,
                                   .key_password = password,
                                   .items = ret,
                                   .of_keys = sk_X509_new_null(),
                                   .reason = reason};
    const unsigned char *at = (const unsigned char *)content.at;
    enum pst_status status;

    if (store == NULL || reader.of_keys == NULL) {
        status = PST_NOMEM;
    } else if (d2i_PKCS12(&store, &at, (long)content.length) == NULL) {
        buf_append_text(reason, "is neither PEM nor PKCS12 nor JKS");
        status = PST_INVALID;
    } else {
        status = take_pkcs12(&reader, store);
    }
    sk_X509_free(reader.of_keys);
    PKCS12_free(store);
    legacy_ciphers_close(&ciphers);
    return status;
}
