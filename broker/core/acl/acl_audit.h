/* Audit log lines about ACLs: which rule denied which request, and who changed an ACL.
 *
 * Threads: any. */
#ifndef PENSTOCK_BROKER_CORE_ACL_ACL_AUDIT_H
#define PENSTOCK_BROKER_CORE_ACL_ACL_AUDIT_H

#include "protocol/access/acl_rules.h"

/* The operation that a request attempted. */
struct acl_action {
    int16_t api_key; /* -1 for an HTTP request */
    const struct principal *principal;
    enum acl_operation operation;
    enum acl_resource resource;
    struct str name; /* null means any resource */
};

/* Whether a denial should be logged. A client that repeats a denied action gets one line a minute, and one
 * when the rules have changed. *ret_repeated is the number of attempts since the last line. */
bool acl_audit_is_due(const struct acl_action *action, uint64_t generation, int64_t now_s,
                      unsigned *ret_repeated);
/* `verdict` is NULL if the rules could not be built. */
void acl_audit_denial(const struct acl_action *action, const struct acl_verdict *verdict, unsigned repeated);
/* Logs that an ACL was created or deleted, and warns of a new deny with a mistake of acl_flaws.h. */
void acl_audit_entry(const struct principal *principal, bool created, const struct acl *acl);

#endif
