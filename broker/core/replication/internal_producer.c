#include "broker/core/replication/internal_producer.h"

#include "broker/core/metadata/metadata.h"
#include "broker/core/partition/append_error.h"
#include "broker/core/partition/partition_log.h"
#include "broker/core/partition/partition_table.h"
#include "broker/core/peers/in_cluster.h"
#include "common/os/reserve.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"
#include "protocol/record_batch.h"

#include <stdio.h>
#include <stdlib.h>

static void end_local_produce(struct pending_ack *ack, enum kafka_error error)
{
    struct local_produce *local = CONTAINER_OF(ack, struct local_produce, ack);

    partition_unref(local->partition);
    local->done(local, error);
}

void produce_locally(const struct clock *clock, struct local_produce *local, uint8_t *batch,
                     uint32_t batch_bytes)
{
    struct log_append append = {.bytes = batch,
                                .size_bytes = batch_bytes,
                                .origin = APPEND_FROM_CLIENT,
                                .leader_epoch = PARTITION_ANY_EPOCH};
    enum kafka_error error = partition_check_write(local->partition, !local->skips_replicas);

    if (error == KAFKA_NONE)
        error = local->append(local, &append);
    free(append.bad);
    if (error != KAFKA_NONE) {
        end_local_produce(&local->ack, error);
        return;
    }
    local->ack = pending_ack_of(&append);
    local->ack.replicated &= !local->skips_replicas;
    local->ack.deadline_us = clock_monotonic_us(clock) + local->timeout_ms * INT64_C(1000);
    local->ack.done = end_local_produce;
    partition_await_ack(local->partition, &local->ack);
}

/* Undoes what an append changes in the header, so that a retry passes as a client's batch again. */
static void unpatch_batch(struct internal_produce *produce)
{
    struct record_batch_info info;

    if (record_batch_read_header(produce->batch, produce->batch_bytes, &info) != PST_OK)
        return;
    record_batch_set_offsets(produce->batch, 0, -1);
    if ((info.attributes & RECORD_BATCH_LOG_APPEND_TIME) != 0)
        record_batch_set_max_timestamp(produce->batch, produce->batch_bytes, info.max_timestamp_ms);
}

static enum kafka_error append_internal_batch(struct local_produce *local, struct log_append *append)
{
    struct internal_produce *produce = CONTAINER_OF(local, struct internal_produce, local);

    append->is_progress = produce->is_progress;
    partition_append_blocking(local->partition, append);
    unpatch_batch(produce);
    if (append->outcome == APPEND_NO_SPACE && produce->is_progress) {
        partition_enter_reserve(local->partition);
        partition_append_blocking(local->partition, append);
        reserve_leave();
        unpatch_batch(produce);
    }
    produce->pause_us = append->pause_us;
    return error_of_append(append->outcome);
}

static void end_internal_append(struct local_produce *local, enum kafka_error error)
{
    struct internal_produce *produce = CONTAINER_OF(local, struct internal_produce, local);

    produce->done(produce, error);
}

static void end_remote_produce(struct peer_request *request, link_err_t error, const char *text,
                               const void *message)
{
    struct internal_produce *produce = CONTAINER_OF(request, struct internal_produce, request);
    const produce_result *result = error == LINK_ERR_NONE ? single_produce_result(message) : NULL;

    (void)text;
    if (result == NULL)
        produce->done(produce, KAFKA_NETWORK_EXCEPTION);
    else if (result->error_code == KAFKA_UNKNOWN_TOPIC_ID)
        produce->done(produce, KAFKA_NOT_LEADER_OR_FOLLOWER); /* that broker's image may be behind */
    else
        produce->done(produce, result->error_code);
}

/* Version 13 names the topic by its id, so the batch cannot end up in another topic of the same name. */
static void produce_remotely(struct peers *peers, int32_t leader, struct internal_produce *produce)
{
    uint64_t owner = produce->owner != 0 ? produce->owner : peers_owner_of(str_of(produce->topic));

    record_batch_set_offsets(produce->batch, 0, INTERNAL_PRODUCE_EPOCH);
    single_produce_init(&produce->remote, str_of(produce->topic), produce->partition,
                        str_of_bytes(produce->batch, produce->batch_bytes), INTERNAL_PRODUCE_TIMEOUT_MS);
    produce->remote.topic.topic_id = produce->topic_id;
    produce->request = (struct peer_request){.api_key = API_PRODUCE,
                                             .version_min = 9,
                                             .version_max = 13,
                                             .body = &produce->remote.body,
                                             .timeout_ms = 3 * INTERNAL_PRODUCE_TIMEOUT_MS,
                                             .owner = owner,
                                             .on_response = end_remote_produce};
    peers_send(peers, leader, &produce->request);
}

void internal_produce(const struct internal_producer *producer, struct internal_produce *produce)
{
    const struct metadata_image *image = metadata_acquire(producer->metadata);
    const struct metadata_topic *topic = metadata_topic_find_by_id(image, &produce->topic_id);
    bool exists = topic != NULL && produce->partition >= 0 && produce->partition < topic->partition_count;
    int32_t leader = exists ? topic->partitions[produce->partition]->leader : METADATA_NO_LEADER;

    if (exists)
        snprintf(produce->topic, sizeof produce->topic, "%s", topic->name);
    metadata_release(image);
    produce->pause_us = 0;
    produce->local = (struct local_produce){.timeout_ms = INTERNAL_PRODUCE_TIMEOUT_MS,
                                            .append = append_internal_batch,
                                            .done = end_internal_append};
    if (!exists)
        produce->done(produce, KAFKA_UNKNOWN_TOPIC_ID);
    else if (in_cluster(producer->peers) && leader == METADATA_NO_LEADER)
        produce->done(produce, KAFKA_LEADER_NOT_AVAILABLE);
    else if (in_cluster(producer->peers) && leader != producer->node_id)
        produce_remotely(producer->peers, leader, produce);
    else if (partition_table_find_by_id(producer->partition_table, &produce->topic_id, produce->partition,
                                        &produce->local.partition) == PST_OK)
        produce_locally(producer->clock, &produce->local, produce->batch, produce->batch_bytes);
    else
        produce->done(produce, KAFKA_NOT_LEADER_OR_FOLLOWER);
}
