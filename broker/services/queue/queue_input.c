#include "broker/services/queue/queue_input.h"

#include "broker/core/group/core/group.h"
#include "broker/core/metadata/configs/queue_configs.h"
#include "broker/core/share/state_table.h"

bool queue_require_group(struct http_call *call)
{
    struct str group = call->values[0];

    if (!group_id_is_blank(group) && group.length <= SHARE_GROUP_ID_BYTES_MAX)
        return api_require(call, ACL_READ, ACL_GROUP, group);
    http_problem(call, 400, "INVALID_GROUP_ID", NULL,
                 "a group's name must not be blank, and has at most %d bytes", SHARE_GROUP_ID_BYTES_MAX);
    return false;
}

bool queue_require_ready(struct http_call *call, const struct metadata_image *image)
{
    if (queue_is_ready(image, call->values[0]))
        return true;
    http_problem(call, 404, "UNKNOWN_TOPIC_OR_PARTITION", NULL,
                 "this queue does not exist or is incomplete; run penstock queues create, or PUT it");
    return false;
}

bool queue_require_range(struct http_call *call, const char *field, int64_t value, int32_t min, int32_t max)
{
    if (value >= min && value <= max)
        return true;
    http_problem(call, 400, NULL, field, "%s: expected a number from %d to %d", field, (int)min, (int)max);
    return false;
}
