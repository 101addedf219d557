#include "broker/core/metadata/quorum_tail.h"

#include "protocol/error_codes.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define FETCH_RESPONSE_BYTES_MAX (8 << 20) /* Kafka's largest metadata batch, which must fit whole */
#define WAIT_MS                  500

static const struct uuid metadata_topic_id = {.bytes[15] = 1};

void tail_batch_free(struct tail_batch *batch)
{
    list_remove(&batch->link);
    frame_ref_drop(batch->frame);
    free(batch);
}

void tail_batches_free(struct list *batches)
{
    while (!list_is_empty(batches))
        tail_batch_free(CONTAINER_OF(batches->next, struct tail_batch, link));
}

void quorum_tail_init(struct quorum_tail *tail, struct snapshot_id from)
{
    *tail = (struct quorum_tail){.leader_id = -1};
    list_init(&tail->waiting);
    quorum_tail_restart(tail, from);
}

void quorum_tail_restart(struct quorum_tail *tail, struct snapshot_id from)
{
    tail_batches_free(&tail->waiting);
    tail->end_offset = from.offset;
    tail->last_epoch = from.epoch;
    tail->high_watermark = -1; /* so that the controller responds to the first Fetch at once */
    tail->committed = from;
}

void quorum_tail_forget_leader(struct quorum_tail *tail)
{
    tail->leader_id = -1;
    tail->leader_epoch = 0;
    tail->leader_host[0] = '\0';
}

void quorum_tail_drop(struct quorum_tail *tail)
{
    tail_batches_free(&tail->waiting);
}

void quorum_tail_fill_request(const struct quorum_tail *tail, int32_t node_id, const char *cluster_id,
                              const struct uuid *directory, struct tail_fetch *ret)
{
    message_init(&fetch_request_schema, &ret->request);
    ret->partition = (struct fetch_request_partition){
        .current_leader_epoch = tail->leader_epoch,
        .fetch_offset = tail->end_offset,
        .last_fetched_epoch = tail->last_epoch,
        .replica_directory_id = *directory,
        .high_watermark = tail->high_watermark,
    };
    ret->topic = (struct fetch_request_topic){
        .topic_id = metadata_topic_id, .partitions = &ret->partition, .partitions_count = 1};
    ret->request.cluster_id = str_of(cluster_id);
    ret->request.replica_state.replica_id = node_id;
    ret->request.max_wait_ms = WAIT_MS;
    ret->request.max_bytes = FETCH_RESPONSE_BYTES_MAX;
    ret->request.topics = &ret->topic;
    ret->request.topics_count = 1;
}

/* ---- the leader ---- */

static void note_leader_address(struct quorum_tail *tail, const struct fetch_response *response)
{
    for (int32_t i = 0; i < response->node_endpoints_count; i++) {
        const struct fetch_response_node_endpoint *node = &response->node_endpoints[i];

        if (node->node_id != tail->leader_id || node->host.length == 0 ||
            node->host.length >= TAIL_HOST_BYTES || node->port <= 0 || node->port > UINT16_MAX)
            continue;
        memcpy(tail->leader_host, node->host.at, node->host.length);
        tail->leader_host[node->host.length] = '\0';
        tail->leader_port = (uint16_t)node->port;
    }
}

static void note_leader(struct quorum_tail *tail, const struct fetch_response *response,
                        const struct fetch_response_partition_data *part)
{
    if (part->current_leader.leader_epoch < tail->leader_epoch)
        return;
    if (part->current_leader.leader_epoch > tail->leader_epoch ||
        part->current_leader.leader_id != tail->leader_id)
        tail->leader_host[0] = '\0';
    tail->leader_epoch = part->current_leader.leader_epoch;
    tail->leader_id = part->current_leader.leader_id;
    note_leader_address(tail, response);
}

/* ---- records ---- */

static enum tail_advice fault(struct quorum_tail *tail, const char *what, int64_t offset)
{
    snprintf(tail->text, sizeof tail->text, "a controller's response %s at offset %" PRId64, what, offset);
    return TAIL_FAULT;
}

static enum tail_advice keep_batches(struct quorum_tail *tail, const struct wire_records *records,
                                     struct frame_ref *frame)
{
    size_t at = 0;

    while (at < records->length) {
        struct record_batch_info info;
        struct tail_batch *batch;
        uint32_t size;

        if (record_batch_size(records->at + at, records->length - at, &size) == PST_OK &&
            size > records->length - at)
            break; /* a partial batch at the end of a full response */
        if (!metadata_batch_is_intact(records->at + at, records->length - at, &info))
            return fault(tail, "is damaged", tail->end_offset);
        if (info.last_offset >= tail->end_offset) {
            if (info.base_offset != tail->end_offset || info.leader_epoch < tail->last_epoch)
                return fault(tail, "does not continue the log", tail->end_offset);
            batch = malloc(sizeof *batch);
            if (batch == NULL) {
                snprintf(tail->text, sizeof tail->text, "out of memory");
                return TAIL_TRY_NEXT;
            }
            *batch =
                (struct tail_batch){.frame = frame_ref_share(frame), .at = records->at + at, .info = info};
            list_push_back(&tail->waiting, &batch->link);
            tail->end_offset = info.last_offset + 1;
            tail->last_epoch = info.leader_epoch;
        }
        at += info.size_bytes;
    }
    return TAIL_CONTINUE;
}

static void give_committed(struct quorum_tail *tail, int64_t high_watermark, struct list *committed)
{
    if (high_watermark > tail->high_watermark)
        tail->high_watermark = high_watermark;
    while (!list_is_empty(&tail->waiting)) {
        struct tail_batch *batch = CONTAINER_OF(tail->waiting.next, struct tail_batch, link);

        if (batch->info.last_offset >= tail->high_watermark)
            return;
        tail->committed = (struct snapshot_id){batch->info.last_offset + 1, batch->info.leader_epoch};
        list_remove(&batch->link);
        list_push_back(committed, &batch->link);
    }
}

/* Handles a diverging epoch: the leader's log has `epoch` only up to `end_offset`, and none of the
 * buffered records after that. */
static enum tail_advice truncate_quorum_tail(struct quorum_tail *tail, int32_t epoch, int64_t end_offset)
{
    int64_t before = tail->end_offset;

    tail->end_offset = tail->committed.offset;
    tail->last_epoch = tail->committed.epoch;
    LIST_FOR_EACH (link, &tail->waiting) {
        struct tail_batch *batch = CONTAINER_OF(link, struct tail_batch, link);

        if (batch->info.last_offset >= end_offset || batch->info.leader_epoch > epoch) {
            tail_batch_free(batch);
            continue;
        }
        tail->end_offset = batch->info.last_offset + 1;
        tail->last_epoch = batch->info.leader_epoch;
    }
    if (tail->end_offset < before && end_offset >= tail->committed.offset)
        return TAIL_CONTINUE;
    snprintf(tail->text, sizeof tail->text,
             "the controllers have lost metadata that was committed: their log has epoch %" PRId32
             " up to offset %" PRId64 ", this broker has read up to %" PRId64
             ". A controller was reformatted or restored from an old backup. Restore the controllers' newest "
             "metadata log before you start this broker again",
             epoch, end_offset, tail->committed.offset);
    return TAIL_DIVERGED;
}

/* ---- responses ---- */

static enum tail_advice take_error(struct quorum_tail *tail, enum kafka_error error)
{
    snprintf(tail->text, sizeof tail->text, "%s", kafka_error_text(error));
    switch (error) {
    case KAFKA_INCONSISTENT_CLUSTER_ID:
        snprintf(tail->text, sizeof tail->text,
                 "the controllers belong to another cluster than this broker's directories (cluster.id in "
                 "meta.properties): correct controller.quorum.bootstrap.servers, or log.dirs");
        return TAIL_FAULT;
    case KAFKA_FENCED_LEADER_EPOCH: /* the request's epoch is stale */
    case KAFKA_NOT_LEADER_OR_FOLLOWER:
        return tail->leader_host[0] != '\0' ? TAIL_MOVE : TAIL_TRY_NEXT;
    /* the known leader may be this very controller, so do not go there at once */
    case KAFKA_UNKNOWN_LEADER_EPOCH:
        snprintf(tail->text, sizeof tail->text,
                 "the controller does not know epoch %" PRId32
                 ", which this broker has seen. If this lasts, the "
                 "controllers have lost metadata that was committed: restore their newest metadata log",
                 tail->leader_epoch);
        return TAIL_TRY_NEXT;
    default:
        return TAIL_TRY_NEXT;
    }
}

enum tail_advice quorum_tail_take(struct quorum_tail *tail, const struct fetch_response *response,
                                  struct frame_ref *frame, struct list *committed,
                                  struct snapshot_id *ret_snapshot)
{
    const int32_t requested_epoch = tail->leader_epoch;
    const struct fetch_response_partition_data *part;
    enum tail_advice advice;

    if (response->error_code != KAFKA_NONE)
        return take_error(tail, response->error_code);
    if (response->responses_count != 1 || response->responses[0].partitions_count != 1)
        return fault(tail, "lacks the metadata log", tail->end_offset);
    part = &response->responses[0].partitions[0];
    note_leader(tail, response, part);
    /* After a restart, the request's epoch is below the local copy's, which Kafka calls invalid. */
    if (part->error_code == KAFKA_INVALID_REQUEST && tail->leader_epoch > requested_epoch)
        return TAIL_REPEAT;
    if (part->error_code != KAFKA_NONE)
        return take_error(tail, part->error_code);
    if (part->snapshot_id.end_offset >= 0) {
        *ret_snapshot = (struct snapshot_id){part->snapshot_id.end_offset, part->snapshot_id.epoch};
        return TAIL_SNAPSHOT;
    }
    if (part->diverging_epoch.end_offset >= 0)
        return truncate_quorum_tail(tail, part->diverging_epoch.epoch, part->diverging_epoch.end_offset);
    advice = keep_batches(tail, &part->records, frame);
    if (advice == TAIL_CONTINUE)
        give_committed(tail, part->high_watermark, committed);
    return advice;
}
