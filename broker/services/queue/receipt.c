#include "broker/services/queue/receipt.h"

#include "common/base64.h"
#include "common/bug.h"
#include "common/bytes.h"
#include "common/crc32c.h"

#include <openssl/evp.h>
#include <pthread.h>
#include <sys/random.h>

#define RECEIPT_VERSION 1

/* Where the big-endian fields begin. The text is their base64. */
enum {
    AT_VERSION = 0,
    AT_TOPIC = 2,
    AT_PARTITION = 18,
    AT_OFFSET = 22,
    AT_SECRET = 30,
    AT_CRC = 38,
    RECEIPT_BYTES = 42
};

_Static_assert(RECEIPT_BYTES * 4 == RECEIPT_TEXT_LENGTH * 3, "a receipt has no padding");

void receipt_format(const struct receipt *receipt, char text[RECEIPT_TEXT_LENGTH])
{
    uint8_t bytes[RECEIPT_BYTES];

    store_be16(bytes + AT_VERSION, RECEIPT_VERSION);
    memcpy(bytes + AT_TOPIC, &receipt->topic_id, sizeof receipt->topic_id);
    store_be32(bytes + AT_PARTITION, (uint32_t)receipt->partition);
    store_be64(bytes + AT_OFFSET, (uint64_t)receipt->offset);
    store_be64(bytes + AT_SECRET, receipt->secret);
    store_be32(bytes + AT_CRC, crc32c(0, bytes, AT_CRC));
    base64_encode(str_of_bytes(bytes, sizeof bytes), text);
}

bool receipt_parse(struct str text, struct receipt *ret)
{
    char bytes[RECEIPT_TEXT_LENGTH];
    size_t length;

    if (text.length != sizeof bytes)
        return false;
    memcpy(bytes, text.at, sizeof bytes);
    if (!base64_decode(bytes, sizeof bytes, &length) || length != RECEIPT_BYTES)
        return false;
    if (load_be16(bytes + AT_VERSION) != RECEIPT_VERSION ||
        load_be32(bytes + AT_CRC) != crc32c(0, bytes, AT_CRC))
        return false;
    memcpy(&ret->topic_id, bytes + AT_TOPIC, sizeof ret->topic_id);
    ret->partition = (int32_t)load_be32(bytes + AT_PARTITION);
    ret->offset = (int64_t)load_be64(bytes + AT_OFFSET);
    ret->secret = load_be64(bytes + AT_SECRET);
    return ret->partition >= 0 && ret->offset >= 0;
}

/* One system call serves many fetches. getrandom(2) returns up to 256 bytes whole. */
uint64_t receipt_new_secret(void)
{
    static _Thread_local uint64_t secrets[256 / sizeof(uint64_t)];
    static _Thread_local size_t left;

    if (left == 0) {
        ssize_t got = getrandom(secrets, sizeof secrets, 0);

        BUG_ON(got != sizeof secrets);
        left = sizeof secrets / sizeof secrets[0];
    }
    return secrets[--left];
}

static pthread_once_t receipt_digest_once = PTHREAD_ONCE_INIT;
static const EVP_MD *receipt_digest;

/* With EVP_sha256, OpenSSL looks the algorithm up for each hash. */
static void fetch_receipt_digest(void)
{
    receipt_digest = EVP_MD_fetch(NULL, "SHA256", NULL);
    if (receipt_digest == NULL)
        receipt_digest = EVP_sha256();
}

bool receipt_lock_owner(uint64_t secret, struct str user, uint64_t *ret)
{
    EVP_MD_CTX *hash = EVP_MD_CTX_new();
    uint8_t bytes[EVP_MAX_MD_SIZE];
    bool is_hashed;

    pthread_once(&receipt_digest_once, fetch_receipt_digest);
    store_be64(bytes, secret);
    is_hashed = hash != NULL && EVP_DigestInit_ex(hash, receipt_digest, NULL) == 1 &&
                EVP_DigestUpdate(hash, bytes, sizeof secret) == 1 &&
                EVP_DigestUpdate(hash, user.at, user.length) == 1 &&
                EVP_DigestFinal_ex(hash, bytes, NULL) == 1;
    EVP_MD_CTX_free(hash);
    *ret = load_be64(bytes);
    return is_hashed;
}
