/* What access control entries, and what else is configured, let a principal do: Kafka's StandardAuthorizer.
 *
 *  1. Super users may do everything.
 *  2. An entry covers a resource if it names it, names "*", or names a beginning of its name and is PREFIXED.
 *  3. A covering entry applies to the principal it names, or to all ("User:*"), at the host it names, or at
 * all
 *     ("*").  ALLOW for an operation implies that the thing may be described.
 *  4. An applying DENY refuses, else an applying ALLOW allows.  Else the resource is open to everybody if no
 * entry covers it, whomever that names, and the rules are open; otherwise it is closed.
 *
 * Rules are found by principal, host and name: a decision costs a look-up for the name, one for "*" and one
 * for each length of prefix that the principal has, however many entries there are.
 *
 * Threads: rules that are being changed belong to one thread; others may be read by any. */
#ifndef PENSTOCK_BROKER_SECURITY_ACL_ACL_RULES_H
#define PENSTOCK_BROKER_SECURITY_ACL_ACL_RULES_H

#include "broker/security/principal.h"
#include "common/status.h"
#include "protocol/acl.h"

struct acl_rules;

/* Without entries.  Super users as in the option, "User:alice;User:CN=b,O=c", borrowed for life.  NULL: out
 * of memory. */
struct acl_rules *acl_rules_new(struct str super_users, bool open);
/* The same rules, to be changed.  Shares what does not change: neither this nor a change costs more for many
 * entries than for few.  NULL: out of memory. */
struct acl_rules *acl_rules_copy(const struct acl_rules *rules);
void acl_rules_free(struct acl_rules *rules); /* NULL is fine */

/* PST_EXISTS: it is there already, nothing changed.  PST_NOMEM: the rules are good for acl_rules_free only.
 */
MUST_CHECK enum pst_status acl_rules_add(struct acl_rules *rules, const struct acl *acl);
/* PST_NOT_FOUND; PST_NOMEM as above. */
MUST_CHECK enum pst_status acl_rules_remove(struct acl_rules *rules, const struct acl *acl);

/* All operations that are allowed on the resource, as ACL_BITs. */
uint32_t acl_rules_allowed(const struct acl_rules *rules, const struct principal *principal,
                           enum acl_resource resource, struct str name);
/* Whether there may be a resource of this kind that the operation is allowed on. */
bool acl_rules_allow_any(const struct acl_rules *rules, const struct principal *principal,
                         enum acl_operation operation, enum acl_resource resource);

enum acl_reason {
    ACL_SUPER_USER,
    ACL_BY_ENTRY,
    ACL_NO_ENTRY, /* none applies: allowed only by open rules */
};

struct acl_verdict {
    bool allowed;
    enum acl_reason reason;
    struct acl entry; /* ACL_BY_ENTRY: that decided; its texts live as long as the rules */
};

/* The decision about one operation, and what made it. */
void acl_rules_explain(const struct acl_rules *rules, const struct principal *principal,
                       enum acl_operation operation, enum acl_resource resource, struct str name,
                       struct acl_verdict *ret);

#endif
