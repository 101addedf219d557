/* Who may do what: what principals ask for, and the one decision about it.
 *
 * Threads: any. */
#ifndef PENSTOCK_BROKER_SECURITY_AUTHORIZER_H
#define PENSTOCK_BROKER_SECURITY_AUTHORIZER_H

#include "broker/security/principal.h"
#include "protocol/acl.h"

#include <stdbool.h>
#include <stdint.h>

/* Decides; embedded by whoever knows the rules.  Must not block. */
struct authorizer {
    bool (*allows)(const struct authorizer *authorizer, const struct principal *principal,
                   enum acl_operation operation, enum acl_resource resource, struct str name);
    /* All that is allowed at once, as ACL_BITs.  NULL: `allows` is asked for one after the other. */
    uint32_t (*operations)(const struct authorizer *authorizer, const struct principal *principal,
                           enum acl_resource resource, struct str name);
    /* On one resource at least, whichever it is.  NULL: nothing is. */
    bool (*allows_any)(const struct authorizer *authorizer, const struct principal *principal,
                       enum acl_operation operation, enum acl_resource resource);
    /* NULL: there is no audit log. */
    void (*audit)(const struct authorizer *authorizer, int16_t api_key, const struct principal *principal,
                  enum acl_operation operation, enum acl_resource resource, struct str name);
};

/* Without an authorizer (NULL) everybody may do everything.  Leaves no trace: for what is left out of an
 * answer, and for permissions that another one can stand in for. */
static inline bool authorize(const struct authorizer *authorizer, const struct principal *principal,
                             enum acl_operation operation, enum acl_resource resource, struct str name)
{
    return authorizer == NULL || operation == ACL_NOTHING ||
           authorizer->allows(authorizer, principal, operation, resource, name);
}

/* Whether there may be a resource with this permission: WRITE on any topic is enough for a producer id. */
static inline bool authorize_any(const struct authorizer *authorizer, const struct principal *principal,
                                 enum acl_operation operation, enum acl_resource resource)
{
    return authorizer == NULL || (authorizer->allows_any != NULL &&
                                  authorizer->allows_any(authorizer, principal, operation, resource));
}

/* Logs that a request was refused for want of this permission.  `name` null: no resource gave it. */
static inline void authorizer_audit(const struct authorizer *authorizer, int16_t api_key,
                                    const struct principal *principal, enum acl_operation operation,
                                    enum acl_resource resource, struct str name)
{
    if (authorizer != NULL && authorizer->audit != NULL)
        authorizer->audit(authorizer, api_key, principal, operation, resource, name);
}

/* What clients are told as "authorized operations": bit n is the operation of code n, for those that make
 * sense for the resource.  0 for a principal that may not even describe it. */
int32_t authorized_operations(const struct authorizer *authorizer, const struct principal *principal,
                              enum acl_resource resource, struct str name);

#endif
