#include "broker/request/leader_offsets.h"

#include "broker/metadata/image/image.h"
#include "broker/metadata/metadata.h"
#include "broker/peers/peers.h"
#include "broker/request/env.h"
#include "common/arena.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

#include "msg/list_offsets.h"

#include <semaphore.h>
#include <stdatomic.h>
#include <stdlib.h>

#define LOOKUPS_BYTES_MAX (256u << 20)
#define CONSUMER          (-1) /* the replica id of a consumer, which sees up to the high watermark */
#define VERSION           7

struct offset_lookup {
    int32_t leader;
    int32_t partition;
    int64_t time_ms;
    struct str topic;
    int64_t *result;
};

/* One ListOffsets request, for one leader and one timestamp, because a request may name a partition only
 * once. The peers' thread owns it until the response has come. */
struct offsets_request {
    struct peer_request peer;
    struct list_offsets_request body;
    const struct offset_lookup *lookups; /* sorted; several groups may need the same offset */
    size_t count;
    struct leader_offsets *owner;
};

void leader_offsets_begin(struct leader_offsets *offsets, const struct api_env *api)
{
    offsets->api = api;
    offsets->reads_committed = false;
    offsets->image = api->peers == NULL ? NULL : metadata_acquire(api->metadata);
    buf_init(&offsets->lookups, LOOKUPS_BYTES_MAX);
}

bool leader_offsets_want(struct leader_offsets *offsets, struct str topic, int32_t partition, int64_t time_ms,
                         int64_t *ret)
{
    struct offset_lookup lookup = {.partition = partition, .time_ms = time_ms, .topic = topic, .result = ret};

    if (offsets->image == NULL || !metadata_has_partition(offsets->image, topic, partition))
        return false;
    lookup.leader = metadata_topic_find(offsets->image, topic)->partitions[partition]->leader;
    if (lookup.leader == METADATA_NO_LEADER || lookup.leader == offsets->api->node_id)
        return false;
    buf_append(&offsets->lookups, &lookup, sizeof lookup);
    return true;
}

static int compare_lookup_partitions(const void *left, const void *right)
{
    const struct offset_lookup *a = left;
    const struct offset_lookup *b = right;
    int order = str_compare(a->topic, b->topic);

    return order != 0 ? order : (a->partition > b->partition) - (a->partition < b->partition);
}

static int compare_lookups(const void *left, const void *right)
{
    const struct offset_lookup *a = left;
    const struct offset_lookup *b = right;

    if (a->leader != b->leader)
        return a->leader < b->leader ? -1 : 1;
    if (a->time_ms != b->time_ms)
        return a->time_ms < b->time_ms ? -1 : 1;
    return compare_lookup_partitions(a, b);
}

static void complete_lookups(const struct offsets_request *request, struct str topic,
                             const struct list_offsets_response_partition_response *found)
{
    const struct offset_lookup key = {.topic = topic, .partition = found->partition_index};
    const struct offset_lookup *at =
        bsearch(&key, request->lookups, request->count, sizeof key, compare_lookup_partitions);

    if (at == NULL || found->error_code != KAFKA_NONE)
        return;
    while (at > request->lookups && compare_lookup_partitions(at - 1, &key) == 0)
        at--;
    for (; at < request->lookups + request->count && compare_lookup_partitions(at, &key) == 0; at++)
        *at->result = at->time_ms == TIME_MAX_TIMESTAMP ? found->timestamp : found->offset;
}

static void end_offsets_request(struct leader_offsets *offsets)
{
    if (atomic_fetch_sub(&offsets->under_way, 1) > 1)
        return;
    arena_free(offsets->arena);
    buf_free(&offsets->lookups);
    metadata_release(offsets->image);
    offsets->done(offsets->arg);
}

static void leader_listed_offsets(struct peer_request *peer, link_err_t error, const char *text,
                                  const void *body)
{
    const struct offsets_request *request = CONTAINER_OF(peer, struct offsets_request, peer);
    const struct list_offsets_response *response = body;

    (void)text; /* the peers module logs it */
    for (int32_t i = 0; error == LINK_ERR_NONE && i < response->topics_count; i++) {
        for (int32_t k = 0; k < response->topics[i].partitions_count; k++)
            complete_lookups(request, response->topics[i].name, &response->topics[i].partitions[k]);
    }
    end_offsets_request(request->owner);
}

/* Returns NULL if out of memory. */
static struct offsets_request *make_offsets_request(struct leader_offsets *owner,
                                                    const struct offset_lookup *lookups, size_t count)
{
    struct arena *arena = owner->arena;
    struct offsets_request *request = arena_alloc_zero(arena, sizeof *request);
    struct list_offsets_request_topic *topic = arena_array(arena, count, sizeof *topic);
    struct list_offsets_request_partition *partition = arena_array(arena, count, sizeof *partition);

    if (request == NULL || topic == NULL || partition == NULL)
        return NULL;
    *request = (struct offsets_request){.peer = {.api_key = API_LIST_OFFSETS,
                                                 .version_min = VERSION,
                                                 .version_max = VERSION,
                                                 .body = &request->body,
                                                 .timeout_ms = LEADER_OFFSETS_MS,
                                                 .on_response = leader_listed_offsets},
                                        .lookups = lookups,
                                        .count = count,
                                        .owner = owner};
    message_init(&list_offsets_request_schema, &request->body);
    request->body.replica_id = CONSUMER;
    request->body.topics = topic;
    for (size_t i = 0; i < count; i++) {
        if (i == 0 || !str_equal(lookups[i].topic, topic->name)) {
            topic = &request->body.topics[request->body.topics_count++];
            message_init(&list_offsets_request_topic_schema, topic);
            topic->name = lookups[i].topic;
            topic->partitions = partition;
        } else if (lookups[i].partition == lookups[i - 1].partition) {
            continue;
        }
        message_init(&list_offsets_request_partition_schema, partition);
        partition->partition_index = lookups[i].partition;
        partition->timestamp = lookups[i].time_ms;
        partition++;
        topic->partitions_count++;
    }
    return request;
}

void leader_offsets_send(struct leader_offsets *offsets, void (*done)(void *arg), void *arg)
{
    struct offset_lookup *lookups = (void *)offsets->lookups.at;
    size_t count = offsets->lookups.length / sizeof *lookups;

    offsets->done = done;
    offsets->arg = arg;
    offsets->under_way = 1; /* this function */
    offsets->arena = count == 0 ? NULL : arena_new(LOOKUPS_BYTES_MAX);
    if (offsets->arena != NULL)
        qsort(lookups, count, sizeof *lookups, compare_lookups);
    for (size_t from = 0, to = 0; from < count && offsets->arena != NULL; from = to) {
        const struct offset_lookup *first = &lookups[from];
        struct offsets_request *request;

        while (to < count && lookups[to].leader == first->leader && lookups[to].time_ms == first->time_ms)
            to++;
        request = make_offsets_request(offsets, first, to - from);
        if (request == NULL)
            break;
        offsets->under_way++;
        request->body.isolation_level = offsets->reads_committed;
        peers_send(offsets->api->peers, first->leader, &request->peer);
    }
    end_offsets_request(offsets);
}

static void wake_offsets_waiter(void *arg)
{
    sem_post(arg);
}

void leader_offsets_end(struct leader_offsets *offsets)
{
    sem_t done;

    sem_init(&done, 0, 0);
    leader_offsets_send(offsets, wake_offsets_waiter, &done);
    while (sem_wait(&done) != 0)
        continue; /* after a signal */
    sem_destroy(&done);
}
