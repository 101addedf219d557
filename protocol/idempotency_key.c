#include "protocol/idempotency_key.h"

#include "common/bug.h"
#include "common/bytes.h"
#include "common/crc32c.h"

#include <openssl/evp.h>

#define KEY_SEQUENCE_MASK 0x3fffffffu /* far from where sequence numbers wrap */

/* All brokers and commands must get the same result, so these functions can never change. */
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

static uint32_t add_field_to_checksum(uint32_t checksum, struct str field)
{
    uint8_t length[sizeof(uint32_t)];

    store_be32(length, str_is_null(field) ? UINT32_MAX : (uint32_t)field.length);
    checksum = crc32c(checksum, length, sizeof length);
    return field.length == 0 ? checksum : crc32c(checksum, field.at, field.length);
}

/* The number is even, so that a leader never takes another job for the producer's next batch. */
int32_t key_sequence_of(struct key_identity identity, struct str key, struct str value,
                        const struct record_header *headers, int32_t header_count, const char *delay_header)
{
    uint32_t checksum = add_field_to_checksum(add_field_to_checksum((uint32_t)identity.sequence, key), value);

    for (int32_t i = 0; i < header_count; i++) {
        if (!str_equal_text(headers[i].key, delay_header))
            checksum =
                add_field_to_checksum(add_field_to_checksum(checksum, headers[i].key), headers[i].value);
    }
    return (int32_t)(checksum << 1 & KEY_SEQUENCE_MASK);
}
