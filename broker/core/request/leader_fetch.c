#include "broker/core/request/leader_fetch.h"

#include "broker/core/metadata/metadata.h"
#include "broker/core/request/env.h"
#include "broker/core/request/peer_calls.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

#include "broker/core/peers/in_cluster.h"
#include "msg/fetch.h"

#define FETCH_VERSION     13   /* the first with topic ids */
#define FETCH_TIMEOUT_MS  5000 /* the leader may read from its disk */
#define FETCH_ARENA_BYTES (272u << 20)

/* Returns the leader if it is another broker, or -1. */
static int32_t find_other_leader(const struct api_env *api, const struct leader_fetch *fetch,
                                 struct uuid *ret_id)
{
    const struct metadata_image *image = metadata_acquire(api->metadata);
    int32_t leader = METADATA_NO_LEADER;

    if (metadata_has_partition(image, fetch->topic, fetch->partition)) {
        const struct metadata_topic *topic = metadata_topic_find(image, fetch->topic);

        *ret_id = topic->id;
        leader = topic->partitions[fetch->partition]->leader;
    }
    metadata_release(image);
    return !in_cluster(api->peers) || leader == api->node_id ? -1 : leader;
}

/* A leader that is still downloading the records responds without any, although its log goes on. */
static bool is_leader_downloading(const struct batch_reader *reader,
                                  const struct fetch_response_partition_data *data)
{
    return data->records.length == 0 && reader->offset < data->last_stable_offset;
}

static enum pst_status take_fetched_batches(const struct api_env *api, struct batch_reader *reader,
                                            const struct fetch_response_partition_data *data)
{
    if (data->error_code != KAFKA_NONE)
        return data->error_code == KAFKA_OFFSET_OUT_OF_RANGE ? PST_OUT_OF_RANGE : PST_OFFLINE;
    if (api->hooks.remote != NULL && is_leader_downloading(reader, data)) {
        batch_reader_close(reader);
        reader->read.fetch.is_remote = true;
        return PST_BUSY;
    }
    return batch_reader_open_fetched(reader, data);
}

enum pst_status leader_fetch(const struct api_env *api, const struct leader_fetch *fetch,
                             struct batch_reader *reader)
{
    struct fetch_request_partition partition;
    struct fetch_request_topic topic;
    struct fetch_request request;
    struct fetch_response response;
    struct peer_call call = {
        .api_key = API_FETCH, .version = FETCH_VERSION, .request = &request, .response = &response};
    enum pst_status status = PST_OFFLINE;
    struct arena *arena;

    message_init(&fetch_request_partition_schema, &partition);
    partition.partition = fetch->partition;
    partition.fetch_offset = reader->offset;
    partition.partition_max_bytes = (int32_t)fetch->length_max;
    message_init(&fetch_request_topic_schema, &topic);
    topic.topic = fetch->topic; /* not sent, but the permission is checked by name */
    topic.partitions = &partition;
    topic.partitions_count = 1;
    message_init(&fetch_request_schema, &request);
    request.isolation_level = reader->view == VIEW_LAST_STABLE;
    request.topics = &topic;
    request.topics_count = 1;
    call.broker_id = find_other_leader(api, fetch, &topic.topic_id);
    if (call.broker_id < 0)
        return PST_OFFLINE;
    arena = arena_new(FETCH_ARENA_BYTES);
    if (arena == NULL)
        return PST_NOMEM;
    peer_calls_run(
        &(struct peer_calls){api, fetch->user, .at = &call, .count = 1, .timeout_ms = FETCH_TIMEOUT_MS},
        arena);
    if (call.status == PST_OK && response.responses_count == 1 && response.responses[0].partitions_count == 1)
        status = take_fetched_batches(api, reader, response.responses[0].partitions);
    arena_free(arena);
    return status;
}
