#include "broker/core/request/leader_offsets.h"

#include "broker/core/metadata/image/image.h"
#include "broker/core/metadata/metadata.h"
#include "common/minmax.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

#include "broker/core/peers/in_cluster.h"
#include "msg/list_offsets.h"

#define CONSUMER      (-1) /* the replica id of a consumer, which sees up to the high watermark */
/* This variant stands for TIME_LATEST with the gaps, and its result is a struct consumer_offsets. It is the
 * highest variant, so its response is taken after the one with the start. */
#define END_WITH_GAPS INT64_MAX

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

/* The leader searches only as far back as the group that is furthest behind. */
static void ask_for_gaps(const struct leader_request *request, struct str topic,
                         struct list_offsets_request_partition *partition)
{
    size_t count;
    const struct leader_item *items = leader_items_of(request, topic, partition->partition_index, &count);

    partition->timestamp = TIME_LATEST;
    partition->find_from = INT64_MAX;
    for (size_t i = 0; i < count; i++) {
        const struct consumer_offsets *range = items[i].result;

        partition->find_from = min_i64(partition->find_from, range->committed);
    }
}

static bool build_offsets_request(struct leaders *leaders, const struct leader_request *request, void *body)
{
    struct list_offsets_request *list = body;

    list->isolation_level = CONTAINER_OF(leaders, struct leader_offsets, leaders)->reads_committed;
    list->wants_last_write = request->items->variant == TIME_MAX_TIMESTAMP;
    list->wants_gaps = request->items->variant == END_WITH_GAPS;
    if (!leader_offsets_fill(leaders->arena, request, list))
        return false;
    for (int32_t i = 0; list->wants_gaps && i < list->topics_count; i++) {
        for (int32_t k = 0; k < list->topics[i].partitions_count; k++)
            ask_for_gaps(request, list->topics[i].name, &list->topics[i].partitions[k]);
    }
    return true;
}

static void take_end_with_gaps(struct consumer_offsets *range,
                               const struct list_offsets_response_partition_response *found)
{
    const struct offset_gaps gaps = offset_gaps_listed(found);

    range->end = found->offset;
    consumer_count_gaps(range, &gaps);
}

static void take_partition_offset(const struct leader_request *request, struct str topic,
                                  const struct list_offsets_response_partition_response *found)
{
    size_t count;
    const struct leader_item *items = leader_items_of(request, topic, found->partition_index, &count);

    for (size_t i = 0; i < count && found->error_code == KAFKA_NONE; i++) {
        if (items[i].variant == END_WITH_GAPS)
            take_end_with_gaps(items[i].result, found);
        else
            *(int64_t *)items[i].result =
                items[i].variant == TIME_MAX_TIMESTAMP ? found->timestamp : found->offset;
    }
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
    static const struct leader_work work = {.api_key = API_LIST_OFFSETS,
                                            .version = LEADER_OFFSETS_VERSION,
                                            .build = build_offsets_request,
                                            .take = take_leader_offsets};

    offsets->api = api;
    offsets->reads_committed = false;
    offsets->image = in_cluster(api->peers) ? metadata_acquire(api->metadata) : NULL;
    leaders_begin(&offsets->leaders, &work, api, user);
}

static bool add_offset_lookup(struct leader_offsets *offsets, struct str topic, int32_t partition,
                              int64_t variant, void *ret)
{
    /* Each timestamp gets its own request, because a request may name a partition only once. */
    struct leader_item item = {.topic = topic, .partition = partition, .variant = variant, .result = ret};

    if (offsets->image == NULL || !metadata_has_partition(offsets->image, topic, partition))
        return false;
    item.leader = metadata_topic_find(offsets->image, topic)->partitions[partition]->leader;
    if (item.leader == METADATA_NO_LEADER || item.leader == offsets->api->node_id)
        return false;
    leaders_add(&offsets->leaders, &item);
    return true;
}

bool leader_offsets_want(struct leader_offsets *offsets, struct str topic, int32_t partition, int64_t time_ms,
                         int64_t *ret)
{
    return add_offset_lookup(offsets, topic, partition, min_i64(time_ms, END_WITH_GAPS - 1), ret);
}

bool leader_offsets_want_range(struct leader_offsets *offsets, struct str topic, int32_t partition,
                               struct consumer_offsets *range)
{
    return add_offset_lookup(offsets, topic, partition, TIME_EARLIEST, &range->start) &&
           add_offset_lookup(offsets, topic, partition, END_WITH_GAPS, range);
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
