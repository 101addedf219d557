/* Caches authorization decisions, so that a repeated check costs one lookup.
 *
 * It stores 112 bits of a keyed hash instead of the key, so a client cannot force a collision, and chance
 * collisions are negligible. The size is fixed; new entries replace old ones.
 *
 * Threads: any, without locks. */
#ifndef PENSTOCK_BROKER_CORE_ACL_ACL_CACHE_H
#define PENSTOCK_BROKER_CORE_ACL_ACL_CACHE_H

#include "common/siphash.h"
#include "protocol/access/principal.h"

#include <stdbool.h>

struct acl_cache;

struct acl_cache *acl_cache_new(void); /* NULL if out of memory */
void acl_cache_free(struct acl_cache *cache);

/* Identifies a decision: a principal and a resource, under one generation of the rules. */
struct acl_cache_key {
    uint64_t generation;
    const struct principal *principal;
    uint16_t resource; /* the resource type, or another number that distinguishes keys */
    struct str name;
};

struct hash128 acl_cache_hash(const struct acl_cache *cache, const struct acl_cache_key *key);
/* Returns false on a cache miss. */
bool acl_cache_get(const struct acl_cache *cache, const struct hash128 *hash, uint16_t *ret_operations);
void acl_cache_put(struct acl_cache *cache, const struct hash128 *hash, uint16_t operations);

#endif
