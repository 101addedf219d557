#include "broker/services/queue/queue_input.h"

#include "broker/core/group/core/group.h"
#include "broker/core/metadata/configs/queue_configs.h"
#include "broker/core/metadata/image/image.h"
#include "broker/core/share/state_table.h"

#define READY_QUEUES_KEPT 8u /* by each thread */

bool queue_require_group(struct http_call *call)
{
    struct str group = call->values[0];

    if (!group_id_is_blank(group) && group.length <= SHARE_GROUP_ID_BYTES_MAX)
        return api_require(call, ACL_READ, ACL_GROUP, group);
    http_problem(call, 400, "INVALID_GROUP_ID", NULL,
                 "a group's name must not be blank, and has at most %d bytes", SHARE_GROUP_ID_BYTES_MAX);
    return false;
}

/* The check reads five settings, and each job would repeat it three times. */
static bool is_queue_ready_cached(const struct metadata_image *image, struct str name)
{
    static _Thread_local struct ready_queue {
        int64_t image_offset;
        size_t length;
        char name[QUEUE_NAME_BYTES_MAX];
    } ready_queues[READY_QUEUES_KEPT];
    struct ready_queue *known = &ready_queues[str_hash(name) % READY_QUEUES_KEPT];
    int64_t offset = metadata_image_offset(image);

    if (known->length > 0 && known->image_offset == offset &&
        str_equal(name, str_of_bytes(known->name, known->length)))
        return true;
    if (name.length > sizeof known->name || !queue_is_ready(image, name))
        return false;
    known->image_offset = offset;
    known->length = name.length;
    memcpy(known->name, name.at, name.length);
    return true;
}

bool queue_require_ready(struct http_call *call, const struct metadata_image *image)
{
    if (is_queue_ready_cached(image, call->values[0]))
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
