#include "broker/core/acl/acl_cache.h"

#include "common/bytes.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <sys/random.h>

#define CACHE_SLOTS    (1u << 16) /* 1 MB */
#define OPERATION_BITS UINT64_C(0xffff)
#define TEXT_BYTES_MAX 256u

/* Each half holds part of the key's hash. If two threads write a slot at once, the mixed halves match a
 * key with a probability of 1 in 2^48. */
struct acl_cache_slot {
    _Atomic uint64_t low;
    _Atomic uint64_t high; /* the low 16 bits are the operations */
};

struct acl_cache {
    uint64_t secret[2];
    struct acl_cache_slot slots[CACHE_SLOTS];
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
static uint8_t *put_cache_key_string(const struct acl_cache *cache, uint8_t *at, struct str text)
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

struct hash128 acl_cache_hash(const struct acl_cache *cache, const struct acl_cache_key *key)
{
    uint8_t bytes[sizeof key->generation + sizeof(uint16_t) + 4 * (sizeof(uint16_t) + TEXT_BYTES_MAX)];
    uint8_t *at = bytes;

    memcpy(at, &key->generation, sizeof key->generation);
    at += sizeof key->generation;
    store_be16(at, key->resource);
    at = put_cache_key_string(cache, at + sizeof(uint16_t), key->principal->type);
    at = put_cache_key_string(cache, at, key->principal->name);
    at = put_cache_key_string(cache, at, key->principal->host);
    at = put_cache_key_string(cache, at, key->name);
    return siphash128(cache->secret, str_of_bytes(bytes, (size_t)(at - bytes)));
}

bool acl_cache_get(const struct acl_cache *cache, const struct hash128 *hash, uint16_t *ret_operations)
{
    const struct acl_cache_slot *slot = &cache->slots[hash->low % CACHE_SLOTS];
    uint64_t high = atomic_load_explicit(&slot->high, memory_order_relaxed);

    *ret_operations = (uint16_t)(high & OPERATION_BITS);
    return atomic_load_explicit(&slot->low, memory_order_relaxed) == hash->low &&
           ((high ^ hash->high) & ~OPERATION_BITS) == 0;
}

void acl_cache_put(struct acl_cache *cache, const struct hash128 *hash, uint16_t operations)
{
    struct acl_cache_slot *slot = &cache->slots[hash->low % CACHE_SLOTS];

    atomic_store_explicit(&slot->low, hash->low, memory_order_relaxed);
    atomic_store_explicit(&slot->high, (hash->high & ~OPERATION_BITS) | operations, memory_order_relaxed);
}
