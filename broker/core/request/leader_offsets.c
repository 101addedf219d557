#include "broker/core/request/leader_offsets.h"

#include "broker/core/metadata/image/image.h"
#include "broker/core/metadata/metadata.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

#include "broker/core/peers/in_cluster.h"
#include "msg/list_offsets.h"

#define CONSUMER (-1) /* the replica id of a consumer, which sees up to the high watermark */

bool leader_offsets_fill(struct arena *arena, const struct leader_request *request,
                         struct list_offsets_request *body)
{
    struct list_offsets_request_partition *partition = arena_array(arena, request->count, sizeof *partition);

    body->replica_id = CONSUMER;
    body->topics = arena_array(arena, (size_t)request->topic_count, sizeof *body->topics);
    if (partition == NULL || body->topics == NULL)
        return false;
    for (int32_t i = 0; i < request->topic_count; i++) {
        const struct leader_topic *topic = &request->topics[i];

        body->topics[body->topics_count++] = (struct list_offsets_request_topic){
            .name = topic->name, .partitions = partition, .partitions_count = topic->count};
        for (int32_t k = 0; k < topic->count; k++, partition++) {
            message_init(&list_offsets_request_partition_schema, partition);
            partition->partition_index = topic->partitions[k];
            partition->timestamp = request->items->variant;
        }
    }
    return true;
}

static bool build_offsets_request(struct leaders *leaders, const struct leader_request *request, void *body)
{
    struct list_offsets_request *list = body;

    list->isolation_level = CONTAINER_OF(leaders, struct leader_offsets, leaders)->reads_committed;
    list->wants_last_write = request->items->variant == TIME_MAX_TIMESTAMP;
    return leader_offsets_fill(leaders->arena, request, list);
}

static void take_partition_offset(const struct leader_request *request, struct str topic,
                                  const struct list_offsets_response_partition_response *found)
{
    size_t count;
    const struct leader_item *items = leader_items_of(request, topic, found->partition_index, &count);

    for (size_t i = 0; i < count && found->error_code == KAFKA_NONE; i++)
        *(int64_t *)items[i].result =
            items[i].variant == TIME_MAX_TIMESTAMP ? found->timestamp : found->offset;
}

static void take_leader_offsets(struct leaders *leaders, const struct leader_request *request,
                                const struct peer_call *call)
{
    const struct list_offsets_response *response = call->response;

    (void)leaders;
    for (int32_t i = 0; call->status == PST_OK && i < response->topics_count; i++) {
        for (int32_t k = 0; k < response->topics[i].partitions_count; k++)
            take_partition_offset(request, response->topics[i].name, &response->topics[i].partitions[k]);
    }
}

void leader_offsets_begin(struct leader_offsets *offsets, const struct api_env *api,
                          const struct principal *user)
{
    static const struct leader_work work = {API_LIST_OFFSETS, LEADER_OFFSETS_VERSION, build_offsets_request,
                                            take_leader_offsets};

    offsets->api = api;
    offsets->reads_committed = false;
    offsets->image = in_cluster(api->peers) ? metadata_acquire(api->metadata) : NULL;
    leaders_begin(&offsets->leaders, &work, api, user);
}

bool leader_offsets_want(struct leader_offsets *offsets, struct str topic, int32_t partition, int64_t time_ms,
                         int64_t *ret)
{
    /* Each timestamp gets its own request, because a request may name a partition only once. */
    struct leader_item item = {.topic = topic, .partition = partition, .variant = time_ms, .result = ret};

    if (offsets->image == NULL || !metadata_has_partition(offsets->image, topic, partition))
        return false;
    item.leader = metadata_topic_find(offsets->image, topic)->partitions[partition]->leader;
    if (item.leader == METADATA_NO_LEADER || item.leader == offsets->api->node_id)
        return false;
    leaders_add(&offsets->leaders, &item);
    return true;
}

void leader_offsets_send(struct leader_offsets *offsets, void (*done)(void *arg), void *arg)
{
    metadata_release(offsets->image);
    leaders_send(&offsets->leaders, done, arg);
}

void leader_offsets_end(struct leader_offsets *offsets)
{
    metadata_release(offsets->image);
    (void)leaders_run(&offsets->leaders); /* the offsets stay unknown */
}
