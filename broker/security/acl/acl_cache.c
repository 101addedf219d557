#include "broker/security/acl/acl_cache.h"

#include "common/bytes.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <sys/random.h>

#define ANSWERS        (1u << 16) /* 1 MB */
#define ANSWER_BITS    UINT64_C(0xffff)
#define TEXT_BYTES_MAX 256u

/* Each half holds part of the key's hash. If two threads write a slot at once, the mixed halves match a
 * key with a probability of 1 in 2^48. */
struct answer {
    _Atomic uint64_t low;
    _Atomic uint64_t high; /* the low 16 bits are the operations */
};

struct acl_cache {
    uint64_t secret[2];
    struct answer answers[ANSWERS];
};

struct acl_cache *acl_cache_new(void)
{
    struct acl_cache *cache = calloc(1, sizeof *cache);

    if (cache == NULL)
        return NULL;
    if (getrandom(cache->secret, sizeof cache->secret, 0) != sizeof cache->secret) {
        free(cache);
        return NULL;
    }
    return cache;
}

void acl_cache_free(struct acl_cache *cache)
{
    free(cache);
}

/* Writes a short string itself, and the hash of a long one. */
static uint8_t *put_question_text(const struct acl_cache *cache, uint8_t *at, struct str text)
{
    struct hash128 hash;

    store_be16(at, text.length > TEXT_BYTES_MAX ? UINT16_MAX : (uint16_t)text.length);
    if (text.length > TEXT_BYTES_MAX) {
        hash = siphash128(cache->secret, text);
        text = str_of_bytes(&hash, sizeof hash);
    }
    if (text.length > 0)
        memcpy(at + 2, text.at, text.length);
    return at + 2 + text.length;
}

struct hash128 acl_cache_hash(const struct acl_cache *cache, const struct acl_question *question)
{
    uint8_t bytes[sizeof question->generation + sizeof(uint16_t) + 4 * (sizeof(uint16_t) + TEXT_BYTES_MAX)];
    uint8_t *at = bytes;

    memcpy(at, &question->generation, sizeof question->generation);
    at += sizeof question->generation;
    store_be16(at, question->resource);
    at = put_question_text(cache, at + sizeof(uint16_t), question->principal->type);
    at = put_question_text(cache, at, question->principal->name);
    at = put_question_text(cache, at, question->principal->host);
    at = put_question_text(cache, at, question->name);
    return siphash128(cache->secret, str_of_bytes(bytes, (size_t)(at - bytes)));
}

bool acl_cache_get(const struct acl_cache *cache, const struct hash128 *hash, uint16_t *ret_operations)
{
    const struct answer *answer = &cache->answers[hash->low % ANSWERS];
    uint64_t high = atomic_load_explicit(&answer->high, memory_order_relaxed);

    *ret_operations = (uint16_t)(high & ANSWER_BITS);
    return atomic_load_explicit(&answer->low, memory_order_relaxed) == hash->low &&
           ((high ^ hash->high) & ~ANSWER_BITS) == 0;
}

void acl_cache_put(struct acl_cache *cache, const struct hash128 *hash, uint16_t operations)
{
    struct answer *answer = &cache->answers[hash->low % ANSWERS];

    atomic_store_explicit(&answer->low, hash->low, memory_order_relaxed);
    atomic_store_explicit(&answer->high, (hash->high & ~ANSWER_BITS) | operations, memory_order_relaxed);
}
