/* The authorizer interface: decides whether a principal may perform an operation on a resource.
 *
 * Threads: any. */
#ifndef PENSTOCK_BROKER_CORE_SECURITY_AUTHORIZER_H
#define PENSTOCK_BROKER_CORE_SECURITY_AUTHORIZER_H

#include "protocol/access/principal.h"
#include "protocol/acl.h"

#include <stdbool.h>
#include <stdint.h>

/* An implementation embeds this struct. Its functions must not block. */
struct authorizer {
    bool (*allows)(const struct authorizer *authorizer, const struct principal *principal,
                   enum acl_operation operation, enum acl_resource resource, struct str name);
    /* Returns all allowed operations as ACL_BITs. If NULL, `allows` is called for each operation. */
    uint32_t (*operations)(const struct authorizer *authorizer, const struct principal *principal,
                           enum acl_resource resource, struct str name);
    /* Whether the operation is allowed on at least one resource of this type. If NULL, it never is. */
    bool (*allows_any)(const struct authorizer *authorizer, const struct principal *principal,
                       enum acl_operation operation, enum acl_resource resource);
    /* Whether the operation is certain to be allowed on all resources of this type. If NULL, it never is. */
    bool (*allows_all)(const struct authorizer *authorizer, const struct principal *principal,
                       enum acl_operation operation, enum acl_resource resource);
    /* NULL if denials are not logged. */
    void (*audit)(const struct authorizer *authorizer, int16_t api_key, const struct principal *principal,
                  enum acl_operation operation, enum acl_resource resource, struct str name);
};

/* A NULL authorizer allows everything. Does not log a denial, so it suits resources that are filtered out
 * of a response, and permissions that have an alternative. */
static inline bool authorize(const struct authorizer *authorizer, const struct principal *principal,
                             enum acl_operation operation, enum acl_resource resource, struct str name)
{
    return authorizer == NULL || operation == ACL_NOTHING ||
           authorizer->allows(authorizer, principal, operation, resource, name);
}

/* Whether the operation may be allowed on some resource of this type. For example, WRITE on any topic is
 * enough to get a producer id. */
static inline bool authorize_any(const struct authorizer *authorizer, const struct principal *principal,
                                 enum acl_operation operation, enum acl_resource resource)
{
    return authorizer == NULL || (authorizer->allows_any != NULL &&
                                  authorizer->allows_any(authorizer, principal, operation, resource));
}

/* Whether the operation is allowed on all resources of this type. False means only that the caller has to ask
 * about each. */
static inline bool authorize_all(const struct authorizer *authorizer, const struct principal *principal,
                                 enum acl_operation operation, enum acl_resource resource)
{
    return authorizer == NULL || (authorizer->allows_all != NULL &&
                                  authorizer->allows_all(authorizer, principal, operation, resource));
}

/* Logs that a request was denied because it lacks this permission. A null `name` means that no resource
 * granted it. */
static inline void authorizer_audit(const struct authorizer *authorizer, int16_t api_key,
                                    const struct principal *principal, enum acl_operation operation,
                                    enum acl_resource resource, struct str name)
{
    if (authorizer != NULL && authorizer->audit != NULL)
        authorizer->audit(authorizer, api_key, principal, operation, resource, name);
}

/* Returns the "authorized operations" field of a response: bit n is set if the operation with code n is
 * allowed and applies to the resource type. Returns 0 if the principal may not describe the resource. */
int32_t authorized_operations(const struct authorizer *authorizer, const struct principal *principal,
                              enum acl_resource resource, struct str name);

#endif
