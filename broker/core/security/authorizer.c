#include "broker/core/security/authorizer.h"

/* Matches Kafka's AclEntry.supportedOperations. */
static uint32_t supported_operations(enum acl_resource resource)
{
    switch (resource) {
    case ACL_TOPIC:
        return ACL_BIT(ACL_READ) | ACL_BIT(ACL_WRITE) | ACL_BIT(ACL_CREATE) | ACL_BIT(ACL_DELETE) |
               ACL_BIT(ACL_ALTER) | ACL_BIT(ACL_DESCRIBE) | ACL_BIT(ACL_DESCRIBE_CONFIGS) |
               ACL_BIT(ACL_ALTER_CONFIGS);
    case ACL_GROUP:
        return ACL_BIT(ACL_READ) | ACL_BIT(ACL_DELETE) | ACL_BIT(ACL_DESCRIBE) |
               ACL_BIT(ACL_DESCRIBE_CONFIGS) | ACL_BIT(ACL_ALTER_CONFIGS);
    case ACL_CLUSTER:
        return ACL_BIT(ACL_CREATE) | ACL_BIT(ACL_ALTER) | ACL_BIT(ACL_DESCRIBE) |
               ACL_BIT(ACL_CLUSTER_ACTION) | ACL_BIT(ACL_DESCRIBE_CONFIGS) | ACL_BIT(ACL_ALTER_CONFIGS) |
               ACL_BIT(ACL_IDEMPOTENT_WRITE);
    case ACL_TXN_ID:
        return ACL_BIT(ACL_WRITE) | ACL_BIT(ACL_DESCRIBE) | ACL_BIT(ACL_TWO_PHASE_COMMIT);
    }
    return 0;
}

static uint32_t allowed_operations(const struct authorizer *authorizer, const struct principal *principal,
                                   enum acl_resource resource, struct str name)
{
    uint32_t allowed = 0;

    if (authorizer->operations != NULL)
        return authorizer->operations(authorizer, principal, resource, name);
    for (int operation = ACL_READ; operation <= ACL_OPERATION_MAX; operation++) {
        if (authorize(authorizer, principal, (enum acl_operation)operation, resource, name))
            allowed |= ACL_BIT(operation);
    }
    return allowed;
}

int32_t authorized_operations(const struct authorizer *authorizer, const struct principal *principal,
                              enum acl_resource resource, struct str name)
{
    uint32_t operations = supported_operations(resource);

    if (authorizer != NULL)
        operations &= allowed_operations(authorizer, principal, resource, name);
    return (operations & ACL_BIT(ACL_DESCRIBE)) != 0 ? (int32_t)operations : 0;
}
