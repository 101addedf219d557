/* Access control entries, found by whom and what they are about: the inside of acl_rules.
 *
 * Copies share what does not change, so that neither a copy nor a change costs more for many entries.
 *
 * Threads: an index that is being changed belongs to one thread; others may be read by any. */
#ifndef PENSTOCK_BROKER_SECURITY_ACL_ACL_INDEX_H
#define PENSTOCK_BROKER_SECURITY_ACL_ACL_INDEX_H

#include "broker/security/principal.h"
#include "common/persistent_map.h"
#include "protocol/acl.h"

#include <stdatomic.h>

/* What the entries of one grantee say about one name, or one beginning of names. */
struct acl_grant {
    _Atomic unsigned references;
    uint32_t entry_count;
    uint16_t allowed; /* operations, as ACL_BITs */
    uint16_t denied;
    int8_t pattern; /* ACL_LITERAL or ACL_PREFIXED */
    struct str name;
};

struct acl_prefix_length {
    uint32_t length;
    uint32_t count; /* of prefixes that are so long */
};

/* One principal at one host, either of which may stand for all, and what it has about resources of one type.
 */
struct acl_grantee {
    _Atomic unsigned references;
    uint64_t owner;             /* number of the index that may change it */
    struct shared_map literals; /* struct acl_grant, by name */
    struct shared_map prefixes;
    struct acl_prefix_length *lengths; /* ascending */
    unsigned length_count;
    struct str host;
    struct str principal;
    struct str key;
};

struct acl_index {
    uint64_t number;
    struct shared_map grantees;
    struct shared_map subnets; /* the hosts of entries that are in CIDR notation */
    bool counts_all;           /* acl_index_covers has an answer */
};

void acl_index_init(struct acl_index *index, bool counts_all);
void acl_index_copy(struct acl_index *to, const struct acl_index *from);
void acl_index_drop(struct acl_index *index);

/* PST_EXISTS or PST_NOT_FOUND: nothing changed.  PST_NOMEM: the index is good for acl_index_drop only. */
MUST_CHECK enum pst_status acl_index_add(struct acl_index *index, const struct acl *acl);
MUST_CHECK enum pst_status acl_index_remove(struct acl_index *index, const struct acl *acl);

/* The grantees whose entries apply to the principal: itself and everybody, each at its address, in the
 * subnets that hold its address, and everywhere.  The caller frees the array. */
const struct acl_grantee **acl_index_find(const struct acl_index *index, const struct principal *principal,
                                          int resource, unsigned *ret_count);

/* Whether there is an entry for anybody that covers the name. */
bool acl_index_covers(const struct acl_index *index, int resource, struct str name);

/* The next grant that covers the name: walk with *cursor = 0 until it is NULL. */
const struct acl_grant *acl_next_covering(const struct acl_grantee *grantee, struct str name,
                                          unsigned *cursor);

#endif
