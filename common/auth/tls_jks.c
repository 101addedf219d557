/* Reads the keys and certificates of JKS and JCEKS stores. */
#include "common/auth/jks.h"
#include "common/auth/tls_store_internal.h"

#include <stdlib.h>

/* Returns PST_DENIED, without a reason, if the password does not open the key. */
static enum pst_status take_jks_key(struct str wrapped, const char *password, struct tls_items *ret,
                                    struct buf *reason)
{
    uint8_t *der = NULL;
    size_t length = 0;
    enum pst_status status = jks_open_key(wrapped, password, &der, &length);
    const unsigned char *at = der;
    EVP_PKEY *key;

    if (status != PST_OK)
        return status;
    key = d2i_AutoPrivateKey(NULL, &at, (long)length);
    OPENSSL_cleanse(der, length);
    free(der);
    if (key != NULL)
        return tls_items_add_key(ret, key, reason);
    if (ret->key != NULL)
        return PST_OK; /* the store has another usable key */
    buf_printf(reason, "holds a private key that cannot be read: %s", tls_openssl_reason());
    return PST_INVALID;
}

enum pst_status tls_jks_read(struct str content, const char *store_password, const char *password,
                             struct tls_items *ret, struct buf *reason)
{
    bool has_locked_key = false;
    struct jks_item item;
    struct jks jks;
    enum pst_status status = jks_open(content, store_password, &jks);

    if (status == PST_DENIED)
        return tls_refuse_password(store_password, reason);
    while (status == PST_OK && (status = jks_next(&jks, &item)) == PST_OK) {
        const unsigned char *at = (const unsigned char *)item.bytes.at;

        if (item.is_issuer && password == NULL)
            continue; /* Java trusts only the first certificate of a key entry */
        if (!item.is_key)
            status = tls_items_add(ret, d2i_X509(NULL, &at, (long)item.bytes.length), reason);
        else if (password != NULL)
            status = take_jks_key(item.bytes, password, ret, reason);
        if (status == PST_DENIED) {
            has_locked_key = true;
            status = PST_OK;
        }
    }
    if (status == PST_CORRUPT)
        buf_append_text(reason, "is damaged, or holds a secret key entry");
    if (status != PST_EOF)
        return status;
    return ret->key == NULL && has_locked_key ? tls_refuse_key_password(reason) : PST_OK;
}
