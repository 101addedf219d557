#include "protocol/idempotency_key.h"

#include "common/bug.h"
#include "common/bytes.h"

#include <openssl/evp.h>

#define KEY_SEQUENCE_MASK 0x3fffffffu /* far from where sequence numbers wrap */

/* All brokers and commands must get the same result, so this function can never change. */
bool key_identity_of(struct str key, uint64_t number, struct key_identity *ret)
{
    uint8_t input[sizeof number + IDEMPOTENCY_KEY_BYTES_MAX];
    uint8_t digest[EVP_MAX_MD_SIZE];

    BUG_ON(key.length == 0 || key.length > IDEMPOTENCY_KEY_BYTES_MAX);
    store_be64(input, number);
    memcpy(input + sizeof number, key.at, key.length);
    if (EVP_Digest(input, sizeof number + key.length, digest, NULL, EVP_sha256(), NULL) != 1)
        return false;
    ret->producer_id = PRODUCER_IDS_OF_KEYS | (int64_t)(load_be64(digest) & PRODUCER_ID_SENDER_MASK);
    ret->sequence = (int32_t)(load_be32(digest + sizeof(uint64_t)) & KEY_SEQUENCE_MASK);
    return true;
}
