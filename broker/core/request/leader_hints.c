#include "broker/core/request/leader_hints.h"

static void add_leader_node(struct leader_hints *hints, int32_t id)
{
    const struct metadata_broker *broker = metadata_broker_find(hints->image, id);
    const struct metadata_endpoint *endpoint =
        broker == NULL || broker->fenced ? NULL : call_endpoint(hints->call, broker);

    for (uint32_t i = 0; i < hints->count; i++) {
        if (hints->nodes[i].id == id)
            return;
    }
    if (endpoint == NULL)
        return;
    if (hints->nodes == NULL)
        hints->nodes =
            arena_array(hints->call->arena, metadata_broker_count(hints->image), sizeof *hints->nodes);
    if (hints->nodes != NULL)
        hints->nodes[hints->count++] = (struct leader_node){id, endpoint, broker->rack};
}

static bool hold_hints_image(struct leader_hints *hints)
{
    if (hints->image == NULL)
        hints->image = call_image(hints->call);
    return hints->image != NULL;
}

static void hint_at_leader(struct leader_hints *hints, const struct metadata_topic *found, int32_t partition,
                           int32_t *ret_id, int32_t *ret_epoch)
{
    *ret_id = METADATA_NO_LEADER;
    *ret_epoch = -1;
    if (found == NULL || partition < 0 || partition >= found->partition_count)
        return;
    *ret_id = found->partitions[partition]->leader;
    *ret_epoch = found->partitions[partition]->leader_epoch;
    add_leader_node(hints, *ret_id);
}

void leader_hints_find(struct leader_hints *hints, struct str topic, int32_t partition, int32_t *ret_id,
                       int32_t *ret_epoch)
{
    const struct metadata_topic *found =
        hold_hints_image(hints) ? metadata_topic_find(hints->image, topic) : NULL;

    hint_at_leader(hints, found, partition, ret_id, ret_epoch);
}

void leader_hints_find_by_id(struct leader_hints *hints, const struct uuid *topic_id, int32_t partition,
                             int32_t *ret_id, int32_t *ret_epoch)
{
    const struct metadata_topic *found =
        hold_hints_image(hints) ? metadata_topic_find_by_id(hints->image, topic_id) : NULL;

    hint_at_leader(hints, found, partition, ret_id, ret_epoch);
}
