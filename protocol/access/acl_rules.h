/* Evaluates ACLs and super users as Kafka's StandardAuthorizer does:
 *
 *  1. Super users may do everything.
 *  2. An ACL covers a resource if it has the resource's name or "*", or is PREFIXED and has a prefix of
 *     the name.
 *  3. A covering ACL applies to the principal it names or to all ("User:*"), at the host it names or at
 *     all ("*"). ALLOW for READ, WRITE, DELETE or ALTER implies DESCRIBE, and ALLOW for ALTER_CONFIGS
 *     implies DESCRIBE_CONFIGS.
 *  4. DENY overrides ALLOW. If neither applies, access is denied, unless the rules are `open`
 *     (allow.everyone.if.no.acl.found) and no ACL of any principal covers the resource.
 *
 * One rule is Penstock's own. A user whom ACLs allow to write to a topic has on its redrive's group
 * (redrive_group.h) the READ, DELETE and DESCRIBE that they allow on the dead letter topic. DESCRIBE on both
 * topics gives DESCRIBE. A DENY for the group overrides this.
 *
 * ACLs are indexed by principal, host and name. However many there are, a decision costs one lookup for
 * the name, one for "*" and one for each prefix length that the principal has.
 *
 * Threads: rules that are being changed belong to one thread; any thread may read the others. */
#ifndef PENSTOCK_PROTOCOL_ACCESS_ACL_RULES_H
#define PENSTOCK_PROTOCOL_ACCESS_ACL_RULES_H

#include "common/status.h"
#include "protocol/access/principal.h"
#include "protocol/acl.h"

struct acl_rules;

/* Creates rules without ACLs. `super_users` has the option's form, "User:alice;User:CN=b,O=c", and must
 * outlive the rules. Returns NULL if out of memory. */
struct acl_rules *acl_rules_new(struct str super_users, bool open);
/* Returns a copy that may be changed, or NULL if out of memory. The copy shares its unchanged parts, so
 * copying and changing stay cheap with many ACLs. */
struct acl_rules *acl_rules_copy(const struct acl_rules *rules);
void acl_rules_free(struct acl_rules *rules); /* accepts NULL */

/* Returns PST_EXISTS if the ACL is already present. After PST_NOMEM the rules can only be freed. */
MUST_CHECK enum pst_status acl_rules_add(struct acl_rules *rules, const struct acl *acl);
/* Returns PST_NOT_FOUND, or PST_NOMEM as acl_rules_add does. */
MUST_CHECK enum pst_status acl_rules_remove(struct acl_rules *rules, const struct acl *acl);

/* Returns all operations that are allowed on the resource, as ACL_BITs. */
uint32_t acl_rules_allowed(const struct acl_rules *rules, const struct principal *principal,
                           enum acl_resource resource, struct str name);
/* Return the operations that ACLs allow, and that they deny. Open rules count for neither. */
uint32_t acl_rules_granted(const struct acl_rules *rules, const struct principal *principal,
                           enum acl_resource resource, struct str name);
uint32_t acl_rules_denied(const struct acl_rules *rules, const struct principal *principal,
                          enum acl_resource resource, struct str name);
/* Like acl_rules_allowed, for a resource that holds data of all others of its type. What the principal has
 * only through "*" or open rules counts unless another resource is closed to it. This visits all its ACLs. */
uint32_t acl_rules_allowed_on_shared(const struct acl_rules *rules, const struct principal *principal,
                                     enum acl_resource resource, struct str name);
/* Whether the operation may be allowed on some resource of this type. */
bool acl_rules_allow_any(const struct acl_rules *rules, const struct principal *principal,
                         enum acl_operation operation, enum acl_resource resource);

enum acl_reason {
    ACL_SUPER_USER,
    ACL_BY_ENTRY,
    ACL_NO_ENTRY, /* no ACL applies, so only open rules allow it */
};

struct acl_verdict {
    bool allowed;
    enum acl_reason reason;
    struct acl entry; /* for ACL_BY_ENTRY, the deciding ACL; its strings live as long as the rules */
};

/* Decides one operation, and reports the reason. */
void acl_rules_explain(const struct acl_rules *rules, const struct principal *principal,
                       enum acl_operation operation, enum acl_resource resource, struct str name,
                       struct acl_verdict *ret);

#endif
