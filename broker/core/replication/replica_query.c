#include "broker/core/replication/replica_query.h"

#include "common/arena.h"
#include "protocol/api.h"

#include <stdatomic.h>

#define QUERY_MS 5000

/* The request to one broker. All brokers get the same body. */
struct broker_query {
    struct peer_request request;
    struct replica_query *query;
    int32_t broker_id;
};

/* ---- selecting ---- */

static bool may_be_queried(const struct replica_query *query, const struct metadata_partition *partition)
{
    return (partition->leader != METADATA_NO_LEADER) == query->is_for_led;
}

static bool count_query_candidates(void *arg, const struct metadata_topic *topic)
{
    struct replica_query *query = arg;

    for (int32_t i = 0; i < topic->partition_count; i++) {
        if (may_be_queried(query, topic->partitions[i]))
            query->count++;
    }
    return true;
}

static bool add_queried_partition(struct replica_query *query, const struct metadata_topic *topic,
                                  const struct metadata_partition *partition)
{
    struct replica_report *reports =
        arena_array(query->arena, (size_t)partition->replica_count, sizeof *reports);

    if (reports == NULL)
        return false;
    for (int32_t i = 0; i < partition->replica_count; i++) {
        reports[i].broker_id = partition->replicas[i];
        reports[i].state =
            metadata_broker_is_active(query->image, partition->replicas[i]) ? REPLICA_SILENT : REPLICA_ABSENT;
    }
    query->partitions[query->count++] = (struct queried_partition){topic, partition, reports};
    return true;
}

/* Adds the topic's partitions from query->partitions[first] on to the request. */
static bool add_queried_topic(struct replica_query *query, const struct metadata_topic *topic, size_t first)
{
    struct offset_for_leader_epoch_request_offset_for_leader_topic *to =
        &query->body.topics[query->body.topics_count++];

    to->topic = metadata_topic_name(topic);
    to->partitions = arena_array(query->arena, query->count - first, sizeof *to->partitions);
    if (to->partitions == NULL)
        return false;
    for (size_t i = first; i < query->count; i++)
        to->partitions[to->partitions_count++] =
            (struct offset_for_leader_epoch_request_offset_for_leader_partition){
                .partition = query->partitions[i].partition->index,
                .current_leader_epoch = query->partitions[i].partition->leader_epoch,
                .leader_epoch = query->partitions[i].partition->leader_epoch};
    return true;
}

static bool select_from_topic(void *arg, const struct metadata_topic *topic)
{
    struct replica_query *query = arg;
    size_t first = query->count;

    for (int32_t i = 0; i < topic->partition_count && !query->has_failed; i++) {
        const struct metadata_partition *partition = topic->partitions[i];

        if (may_be_queried(query, partition) && query->wants(query, topic, partition))
            query->has_failed = !add_queried_partition(query, topic, partition);
    }
    if (query->count > first && !query->has_failed)
        query->has_failed = !add_queried_topic(query, topic, first);
    return !query->has_failed;
}

static bool select_queried_partitions(struct replica_query *query)
{
    size_t most;

    message_init(&offset_for_leader_epoch_request_schema, &query->body);
    query->body.wants_replica_logs = true;
    query->body.forces_election = query->forces_election;
    metadata_topic_each(query->image, count_query_candidates, query);
    most = query->count;
    query->count = 0;
    query->partitions = arena_array(query->arena, most, sizeof *query->partitions);
    query->body.topics = arena_array(query->arena, most, sizeof *query->body.topics);
    query->has_failed = query->partitions == NULL || query->body.topics == NULL;
    if (!query->has_failed)
        metadata_topic_each(query->image, select_from_topic, query);
    return !query->has_failed;
}

/* ---- sending ---- */

struct replica_report *replica_query_report(const struct queried_partition *queried, int32_t broker_id)
{
    for (int32_t i = 0; i < queried->partition->replica_count; i++) {
        if (queried->partition->replicas[i] == broker_id)
            return &queried->reports[i];
    }
    return NULL;
}

static void release_query(struct replica_query *query)
{
    if (atomic_fetch_sub(&query->pending, 1) == 1)
        query->done(query);
}

static void take_replica_logs(struct peer_request *request, link_err_t error, const char *text,
                              const void *response)
{
    const struct broker_query *sent = CONTAINER_OF(request, struct broker_query, request);
    struct replica_query *query = sent->query;
    const struct queried_partition *queried = query->partitions;

    (void)text; /* the connection has logged it */
    for (int32_t i = 0; i < query->body.topics_count && error == LINK_ERR_NONE; i++) {
        for (int32_t k = 0; k < query->body.topics[i].partitions_count; k++) {
            struct replica_report *report = replica_query_report(queried++, sent->broker_id);

            if (report != NULL)
                replica_report_read(report, response, i, k);
        }
    }
    release_query(query);
}

static bool has_queried_replica(const struct replica_query *query, int32_t broker_id)
{
    for (size_t i = 0; i < query->count; i++) {
        if (replica_query_report(&query->partitions[i], broker_id) != NULL)
            return true;
    }
    return false;
}

static void query_broker(struct replica_query *query, struct broker_query *sent, int32_t broker_id)
{
    *sent = (struct broker_query){.request = {.api_key = API_OFFSET_FOR_LEADER_EPOCH,
                                              .version_min = REPLICA_LOG_VERSION,
                                              .version_max = REPLICA_LOG_VERSION,
                                              .body = &query->body,
                                              .timeout_ms = QUERY_MS,
                                              .on_response = take_replica_logs},
                                  .query = query,
                                  .broker_id = broker_id};
    atomic_fetch_add(&query->pending, 1);
    peers_send(query->peers, broker_id, &sent->request);
}

void replica_query_start(struct replica_query *query)
{
    unsigned broker_count = metadata_broker_count(query->image);
    struct broker_query *sent = NULL;

    query->count = 0;
    query->arena = arena_new(SIZE_MAX / 2);
    if (query->arena != NULL && select_queried_partitions(query))
        sent = arena_array(query->arena, broker_count, sizeof *sent);
    if (sent == NULL)
        query->count = 0;
    atomic_store(&query->pending, 1);
    for (unsigned i = 0; i < broker_count; i++) {
        int32_t id = metadata_broker_at(query->image, i)->id;

        if (metadata_broker_is_active(query->image, id) && has_queried_replica(query, id))
            query_broker(query, &sent[i], id);
    }
    release_query(query);
}

void replica_query_end(struct replica_query *query)
{
    arena_free(query->arena);
    metadata_release(query->image);
    query->arena = NULL;
    query->image = NULL;
}
