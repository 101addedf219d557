/* The index behind acl_rules: finds ACLs by principal, host and resource.
 *
 * Copies share their unchanged parts, so copying or changing an index stays cheap with many ACLs.
 *
 * Threads: an index that is being changed belongs to one thread; any thread may read the others. */
#ifndef PENSTOCK_PROTOCOL_ACCESS_ACL_INDEX_H
#define PENSTOCK_PROTOCOL_ACCESS_ACL_INDEX_H

#include "common/persistent_map.h"
#include "protocol/access/principal.h"
#include "protocol/acl.h"

#include <stdatomic.h>

/* The combined ACLs of one grantee for one resource name or prefix. */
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
    uint32_t count; /* the number of prefixes with this length */
};

/* The ACLs of one principal at one host for one resource type. Principal and host may be wildcards. */
struct acl_grantee {
    _Atomic unsigned references;
    uint64_t owner;                 /* `number` of the index that may change this grantee */
    struct persistent_map literals; /* struct acl_grant, by name */
    struct persistent_map prefixes;
    struct acl_prefix_length *lengths; /* ascending */
    unsigned length_count;
    struct str host;
    struct str principal;
    struct str key;
};

struct acl_index {
    uint64_t number;
    struct persistent_map grantees;
    struct persistent_map subnets; /* the ACL hosts that are in CIDR notation */
    bool counts_all;               /* also index each ACL for acl_index_covers */
};

void acl_index_init(struct acl_index *index, bool counts_all);
void acl_index_copy(struct acl_index *to, const struct acl_index *from);
void acl_index_drop(struct acl_index *index);

/* PST_EXISTS and PST_NOT_FOUND mean that nothing changed. After PST_NOMEM the index can only be dropped. */
MUST_CHECK enum pst_status acl_index_add(struct acl_index *index, const struct acl *acl);
MUST_CHECK enum pst_status acl_index_remove(struct acl_index *index, const struct acl *acl);

/* Returns the grantees whose ACLs apply to the principal: its own name and the wildcard, each for its
 * address, for the subnets that contain its address, and for all hosts. The caller frees the array. */
const struct acl_grantee **acl_index_find(const struct acl_index *index, const struct principal *principal,
                                          int resource, unsigned *ret_count);

/* Whether an ACL of any principal covers the name. */
bool acl_index_covers(const struct acl_index *index, int resource, struct str name);

/* Whether any principal has an ACL for this type of resource. Needs counts_all, like acl_index_covers. */
bool acl_index_has_any(const struct acl_index *index, int resource);

/* Returns the next grant that covers the name, or NULL after the last. Start with *cursor = 0. */
const struct acl_grant *acl_next_covering(const struct acl_grantee *grantee, struct str name,
                                          unsigned *cursor);

#endif
