/* Remembers what the rules allowed, so that asking again costs one look-up.
 *
 * It keeps 112 bits of a keyed hash instead of the question, so answers cannot be mixed up on purpose, nor in
 * practice by chance.  A fixed number of answers fits; newer ones take the place of older ones.
 *
 * Threads: any, without locks. */
#ifndef PENSTOCK_BROKER_SECURITY_ACL_ACL_CACHE_H
#define PENSTOCK_BROKER_SECURITY_ACL_ACL_CACHE_H

#include "broker/security/principal.h"
#include "common/siphash.h"

#include <stdbool.h>

struct acl_cache;

struct acl_cache *acl_cache_new(void); /* NULL: out of memory */
void acl_cache_free(struct acl_cache *cache);

/* What `principal` may do to a resource, as the rules of this generation have it. */
struct acl_question {
    uint64_t generation;
    const struct principal *principal;
    uint16_t resource; /* its type, or any other number that tells questions apart */
    struct str name;
};

struct hash128 acl_cache_hash(const struct acl_cache *cache, const struct acl_question *question);
/* False: not known. */
bool acl_cache_get(const struct acl_cache *cache, const struct hash128 *hash, uint16_t *ret_operations);
void acl_cache_put(struct acl_cache *cache, const struct hash128 *hash, uint16_t operations);

#endif
