/* Binary TLS files: PKCS12 key stores and trust stores, and CRLs.
 *
 * Input: the file. Stores without a MAC and without encryption let mutations reach the bags. */
#include "common/auth/tls.h"
#include "common/bug.h"
#include "tests/fuzz/fuzz.h"

#include <openssl/x509.h>
#include <stdio.h>
#include <sys/mman.h>
#include <unistd.h>

/* Detects an octet string (the salt) of up to 20 bytes followed by an integer of more than two bytes. Such
 * an iteration count only slows the run down. */
static bool has_many_iterations(const uint8_t *data, size_t size)
{
    for (size_t i = 0; i + 1 < size; i++) {
        size_t next = i + 2 + data[i + 1];

        if (data[i] == 4 && data[i + 1] <= 20 && next + 1 < size && data[next] == 2 && data[next + 1] > 2)
            return true;
    }
    return false;
}

static void read_stores(const char *path, struct buf *reason)
{
    struct tls_store store = {.location = path, .password = "store-secret", .key_password = "key-secret"};
    struct tls_items items;

    if (tls_keys_read(&store, &items, reason) == PST_OK) {
        for (const struct tls_items *at = &items; at != NULL; at = at->next)
            BUG_ON(at->key == NULL || sk_X509_num(at->certificates) < 1);
    } else {
        BUG_ON(reason->length == 0 || items.key != NULL || items.next != NULL);
    }
    tls_items_free(&items);
    buf_reset(reason);
    if (tls_trust_read(&store, &items, reason) == PST_OK)
        BUG_ON(items.key != NULL || items.next != NULL || sk_X509_num(items.certificates) < 1);
    tls_items_free(&items);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    int fd = memfd_create("store", MFD_CLOEXEC);
    struct tls_context *context = NULL;
    struct buf reason;
    char path[64];

    BUG_ON(write(fd, data, size) != (ssize_t)size);
    snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
    buf_init(&reason, 1000);
    if (!has_many_iterations(data, size))
        read_stores(path, &reason);
    buf_reset(&reason);
    if (tls_context_new(&(struct tls_settings){.any_certificate = true, .crl_location = path}, &context,
                        &reason) != PST_OK)
        BUG_ON(reason.length == 0);
    tls_context_unref(context);
    buf_free(&reason);
    close(fd);
    return 0;
}
