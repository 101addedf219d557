/* The audit log's lines about ACLs: who was refused what by which rule, and who changed an entry.
 *
 * Threads: any. */
#ifndef PENSTOCK_BROKER_SECURITY_ACL_ACL_AUDIT_H
#define PENSTOCK_BROKER_SECURITY_ACL_ACL_AUDIT_H

#include "broker/security/acl/acl_rules.h"

/* What a request wanted to do. */
struct acl_action {
    int16_t api_key; /* -1: an HTTP request */
    const struct principal *principal;
    enum acl_operation operation;
    enum acl_resource resource;
    struct str name; /* null: any */
};

/* Whether a refusal should be printed: a client that tries the same again and again gets a line a minute, and
 * one when the rules have changed.  *ret_repeated: how often it has tried since the last line. */
bool acl_audit_is_due(const struct acl_action *action, uint64_t generation, int64_t now_s,
                      unsigned *ret_repeated);
/* NULL: there are no rules. */
void acl_audit_refusal(const struct acl_action *action, const struct acl_verdict *verdict, unsigned repeated);
/* An entry was created or deleted. */
void acl_audit_entry(const struct principal *principal, bool created, const struct acl *acl);

#endif
