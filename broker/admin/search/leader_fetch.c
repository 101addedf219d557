#include "broker/admin/search/leader_fetch.h"

#include "broker/metadata/metadata.h"
#include "broker/request/call_access.h"
#include "broker/request/env.h"
#include "broker/request/peer_calls.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"
#include "protocol/record_batch.h"

#include "msg/fetch.h"

#include <stdlib.h>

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
    return api->peers == NULL || leader == api->node_id ? -1 : leader;
}

static enum pst_status take_fetched_batches(struct leader_fetch *fetch,
                                            const struct fetch_response_partition_data *data, struct buf *to)
{
    size_t whole = 0;
    uint32_t size;

    if (data->error_code != KAFKA_NONE)
        return data->error_code == KAFKA_OFFSET_OUT_OF_RANGE ? PST_OUT_OF_RANGE : PST_OFFLINE;
    if (data->records.length == 0)
        return PST_OK;
    /* Kafka's brokers may end with a part of a batch */
    while (record_batch_size(data->records.at + whole, data->records.length - whole, &size) == PST_OK &&
           size <= data->records.length - whole)
        whole += size;
    if (whole == 0)
        return PST_CORRUPT;
    buf_append(to, data->records.at, whole);
    if (to->status != PST_OK || data->aborted_transactions_count <= 0)
        return to->status;
    fetch->aborted = calloc((size_t)data->aborted_transactions_count, sizeof *fetch->aborted);
    if (fetch->aborted == NULL)
        return PST_NOMEM;
    for (int32_t i = 0; i < data->aborted_transactions_count; i++)
        fetch->aborted[fetch->aborted_count++] = (struct log_aborted_txn){
            data->aborted_transactions[i].producer_id, data->aborted_transactions[i].first_offset};
    return PST_OK;
}

enum pst_status leader_fetch(const struct api_env *api, struct leader_fetch *fetch, struct buf *to)
{
    struct fetch_request_partition partition;
    struct fetch_request_topic topic;
    struct fetch_request request;
    struct fetch_response response;
    struct peer_call call = {
        .api_key = API_FETCH, .version = FETCH_VERSION, .request = &request, .response = &response};
    enum pst_status status = PST_OFFLINE;
    struct arena *arena;

    fetch->aborted = NULL;
    fetch->aborted_count = 0;
    message_init(&fetch_request_partition_schema, &partition);
    partition.partition = fetch->partition;
    partition.fetch_offset = fetch->offset;
    partition.partition_max_bytes = (int32_t)fetch->length_max;
    message_init(&fetch_request_topic_schema, &topic);
    topic.partitions = &partition;
    topic.partitions_count = 1;
    message_init(&fetch_request_schema, &request);
    request.isolation_level = fetch->reads_committed;
    request.topics = &topic;
    request.topics_count = 1;
    call.broker_id = find_other_leader(api, fetch, &topic.topic_id);
    if (call.broker_id < 0 || acls_may_be_stale(api))
        return PST_OFFLINE;
    arena = arena_new(FETCH_ARENA_BYTES);
    if (arena == NULL)
        return PST_NOMEM;
    peer_calls_run(&(struct peer_calls){api, .at = &call, .count = 1, .timeout_ms = FETCH_TIMEOUT_MS}, arena);
    if (call.status == PST_OK && response.responses_count == 1 && response.responses[0].partitions_count == 1)
        status = take_fetched_batches(fetch, response.responses[0].partitions, to);
    arena_free(arena);
    return status;
}
