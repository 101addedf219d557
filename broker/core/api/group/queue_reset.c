#include "broker/core/api/group/queue_reset.h"

#include "broker/core/metadata/configs/queue_configs.h"
#include "broker/core/metadata/metadata.h"
#include "broker/core/peers/in_cluster.h"
#include "broker/core/request/leader_offsets.h"
#include "protocol/api.h"

#include "msg/list_offsets.h"

static bool build_reset_notice(struct leaders *leaders, const struct leader_request *request, void *body)
{
    ((struct list_offsets_request *)body)->keeps_jobs = true;
    return leader_offsets_fill(leaders->arena, request, body);
}

static void take_reset_confirmations(struct leaders *leaders, const struct leader_request *request,
                                     const struct peer_call *call)
{
    const struct list_offsets_response *response = call->response;

    (void)leaders;
    if (call->status != PST_OK || response->topics_count != 1)
        return;
    for (int32_t i = 0; i < response->topics->partitions_count; i++) {
        const struct list_offsets_response_partition_response *found = &response->topics->partitions[i];
        size_t count;
        const struct leader_item *items =
            leader_items_of(request, response->topics->name, found->partition_index, &count);

        for (size_t k = 0; k < count && found->error_code == KAFKA_NONE; k++)
            ((struct share_state_item *)items[k].result)->error = KAFKA_NONE;
    }
}

/* This broker has noted the reset for its own partitions. A partition without a leader needs no notice,
 * because the next one begins with a floor of 0. */
void queue_reset_confirm(struct leaders *leaders, const struct api_env *env, struct share_change *change,
                         void (*done)(void *arg), void *arg)
{
    static const struct leader_work work = {.api_key = API_LIST_OFFSETS,
                                            .version = LEADER_OFFSETS_VERSION,
                                            .build = build_reset_notice,
                                            .take = take_reset_confirmations};
    const struct metadata_image *image = metadata_acquire(env->metadata);
    bool has_floors = in_cluster(env->peers) && topic_is_of_queue(image, change->group_id, QUEUE_JOBS);
    const struct metadata_topic *jobs = has_floors ? metadata_topic_find(image, change->group_id) : NULL;

    leaders_begin(leaders, &work, env, NULL);
    for (uint32_t i = 0; jobs != NULL && i < change->item_count; i++) {
        struct share_state_item *item = &change->items[i];
        int32_t leader;

        if (item->error != KAFKA_NONE || !uuid_equal(&item->topic_id, &jobs->id))
            continue;
        leader = jobs->partitions[item->partition]->leader;
        if (leader == METADATA_NO_LEADER || leader == env->node_id)
            continue;
        if (change->replaces_state)
            item->error = QUEUE_RESET_UNCONFIRMED;
        leaders_add(leaders, &(struct leader_item){.leader = leader,
                                                   .topic = change->group_id,
                                                   .partition = item->partition,
                                                   .variant = TIME_EARLIEST,
                                                   .result = item});
    }
    metadata_release(image);
    leaders_send(leaders, done, arg);
}
