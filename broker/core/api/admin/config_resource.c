#include "broker/core/api/admin/config_resource.h"

#include "broker/core/metadata/image/image.h"
#include "broker/core/security/audit.h"
#include "protocol/error_codes.h"

enum kafka_error config_resource_authorize(const struct call *call, int type, struct str name,
                                           const char **ret_text)
{
    enum acl_operation operation = call->row->operation;
    enum kafka_error error;

    *ret_text = NULL;
    if (type == METADATA_RESOURCE_TOPIC)
        error = call_authorize(call, operation, ACL_TOPIC, name);
    else if (type == METADATA_RESOURCE_GROUP)
        error = call_authorize(call, operation, ACL_GROUP, name);
    else
        error = call_authorize(call, operation, ACL_CLUSTER, ACL_CLUSTER_NAME);
    if (error == KAFKA_BROKER_NOT_AVAILABLE)
        *ret_text = AUDIT_BLOCKED_TEXT;
    else if (error != KAFKA_NONE)
        *ret_text = type == METADATA_RESOURCE_TOPIC   ? "Topic authorization failed."
                    : type == METADATA_RESOURCE_GROUP ? "Group authorization failed."
                                                      : "Cluster authorization failed.";
    return error;
}

bool config_resource_is_here(const struct call *call, struct str name)
{
    int64_t id;

    return str_parse_i64(name, &id) && id == call->env->node_id;
}
