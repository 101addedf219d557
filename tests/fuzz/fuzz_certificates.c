/* Keys and certificates from operators and clients: PEM, Java key stores and X.509 names.
 *
 * Input: p (PEM), j (JKS) or n (a name in DER), then the bytes. */
#include "common/auth/jks.h"
#include "common/auth/tls_name.h"
#include "common/auth/tls_store.h"
#include "common/bug.h"
#include "tests/fuzz/fuzz.h"

#include <openssl/err.h>
#include <stdlib.h>

static void read_pem(struct str bytes)
{
    char *text = str_dup(bytes);
    struct tls_store store = {.key = text, .certificates = text, .key_password = "secret"};
    struct tls_items items;
    struct buf reason;

    if (text == NULL || text[0] == 0) {
        free(text);
        return;
    }
    buf_init(&reason, 1000);
    if (tls_keys_read(&store, &items, &reason) == PST_OK)
        BUG_ON(items.key == NULL || sk_X509_num(items.certificates) == 0 || reason.length > 0);
    else
        BUG_ON(reason.length == 0 || items.key != NULL);
    tls_items_free(&items);
    buf_reset(&reason);
    if (tls_trust_read(&store, &items, &reason) == PST_OK)
        BUG_ON(items.key != NULL || sk_X509_num(items.certificates) == 0);
    tls_items_free(&items);
    buf_free(&reason);
    free(text);
}

/* Uses no password, because the integrity check would reject every mutation. */
static void read_jks(struct str bytes)
{
    struct jks_item item;
    struct jks jks;
    uint8_t *key;
    size_t length;

    if (jks_open(bytes, "", &jks) != PST_OK)
        return;
    while (jks_next(&jks, &item) == PST_OK) {
        BUG_ON(item.bytes.at < bytes.at || item.bytes.at + item.bytes.length > bytes.at + bytes.length);
        if (item.is_key && jks_open_key(item.bytes, "key-secret", &key, &length) == PST_OK)
            free(key);
    }
}

static void read_name(struct str bytes)
{
    const unsigned char *at = (const unsigned char *)bytes.at;
    X509_NAME *name = d2i_X509_NAME(NULL, &at, (long)bytes.length);
    struct buf text;

    if (name == NULL)
        return;
    buf_init(&text, 1u << 20);
    tls_name_append(name, &text);
    BUG_ON(text.length > 0 && memchr(text.at, 0, text.length) != NULL);
    buf_free(&text);
    X509_NAME_free(name);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size == 0)
        return 0;
    if (data[0] == 'p')
        read_pem(str_of_bytes(data + 1, size - 1));
    else if (data[0] == 'j')
        read_jks(str_of_bytes(data + 1, size - 1));
    else if (data[0] == 'n')
        read_name(str_of_bytes(data + 1, size - 1));
    ERR_clear_error();
    return 0;
}
