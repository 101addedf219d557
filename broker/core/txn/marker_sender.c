#include "broker/core/txn/marker_sender.h"

#include "common/os/logger.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

#include "msg/write_txn_markers.h"

#include <stdlib.h>

#define BATCH_BYTES_MAX     (64u << 20)
#define RESPONSE_TIMEOUT_MS 30000 /* the leader waits for its followers */

typedef struct write_txn_markers_request_writable_txn_marker marker_entry;
typedef struct write_txn_markers_request_writable_txn_marker_topic topic_entry;

/* ---- the request ---- */

static bool is_of_entry(const marker_entry *entry, const struct txn_marker *marker)
{
    return entry->producer_id == marker->producer_id && entry->producer_epoch == marker->producer_epoch &&
           entry->coordinator_epoch == marker->coordinator_epoch;
}

/* Returns false if out of memory. */
static bool fill_marker_batch(struct peer_batch *batch, struct write_txn_markers_request *body)
{
    int32_t *indexes = arena_array(batch->arena, batch->count, sizeof *indexes);
    topic_entry *topics = arena_array(batch->arena, batch->count, sizeof *topics);
    marker_entry *entry = NULL;
    topic_entry *topic = NULL;

    message_init(&write_txn_markers_request_schema, body);
    body->markers = arena_array(batch->arena, batch->count, sizeof *body->markers);
    if (indexes == NULL || topics == NULL || body->markers == NULL)
        return false;
    LIST_FOR_EACH (link, &batch->items) {
        const struct remote_marker *remote = CONTAINER_OF(link, struct remote_marker, item.link);

        if (entry == NULL || !is_of_entry(entry, &remote->marker)) {
            entry = &body->markers[body->markers_count++];
            *entry = (marker_entry){.producer_id = remote->marker.producer_id,
                                    .producer_epoch = remote->marker.producer_epoch,
                                    .transaction_result = remote->marker.commit,
                                    .topics = topics,
                                    .coordinator_epoch = remote->marker.coordinator_epoch,
                                    .transaction_version = (int8_t)remote->marker.version,
                                    .is_synced = remote->marker.sync == MARKER_SYNC_ALWAYS};
            topic = NULL;
        }
        if (topic == NULL || !str_equal(topic->name, remote->topic)) {
            topic = topics++;
            *topic =
                (topic_entry){.name = remote->topic, .partition_indexes = indexes, .sync_indexes = indexes};
            entry->topics_count++;
        }
        *indexes++ = remote->index;
        if (remote->marker.sync == MARKER_SYNC_ONLY)
            topic->sync_indexes_count++;
        else
            topic->partition_indexes_count++;
    }
    return true;
}

/* ---- the response ---- */

/* Apache Kafka ignores a request to sync. */
static enum kafka_error error_if_left_out(const struct remote_marker *remote)
{
    return remote->marker.sync == MARKER_SYNC_ONLY ? KAFKA_UNSUPPORTED_VERSION : KAFKA_UNKNOWN_SERVER_ERROR;
}

static enum kafka_error
error_in_entry(const struct write_txn_markers_response_writable_txn_marker_result *entry,
               const struct remote_marker *remote)
{
    for (int32_t i = 0; i < entry->topics_count; i++) {
        if (!str_equal(entry->topics[i].name, remote->topic))
            continue;
        for (int32_t k = 0; k < entry->topics[i].partitions_count; k++)
            if (entry->topics[i].partitions[k].partition_index == remote->index)
                return entry->topics[i].partitions[k].error_code;
    }
    return error_if_left_out(remote);
}

/* *at is the entry of the previous marker. The search starts there, because most entries are in request
 * order. */
static enum kafka_error error_in_markers_response(const struct write_txn_markers_response *response,
                                                  const struct remote_marker *remote, int32_t *at)
{
    for (int32_t i = 0; i < response->markers_count; i++) {
        int32_t here = (*at + i) % response->markers_count;

        if (response->markers[here].producer_id == remote->marker.producer_id) {
            *at = here;
            return error_in_entry(&response->markers[here], remote);
        }
    }
    return error_if_left_out(remote);
}

/* If `response` is NULL, all markers fail with `error`. */
static void finish_marker_batch(struct peer_batch *batch, const struct write_txn_markers_response *response,
                                enum kafka_error error)
{
    int32_t at = 0;

    for (struct peer_item *item; (item = peer_items_pop(&batch->items)) != NULL;) {
        struct remote_marker *remote = CONTAINER_OF(item, struct remote_marker, item);

        remote->done(remote, response == NULL ? error : error_in_markers_response(response, remote, &at));
    }
    arena_free(batch->arena);
    free(batch);
}

static void on_write_markers_response(struct peer_request *request, link_err_t code, const char *text,
                                      const void *response)
{
    struct peer_batch *batch = CONTAINER_OF(request, struct peer_batch, request);

    if (code != 0)
        LOG_WARN("txn.markers", "broker=%d reason=\"%s\"", batch->broker_id, text);
    finish_marker_batch(batch, code == 0 ? response : NULL, KAFKA_NETWORK_EXCEPTION);
}

/* ---- sending ---- */

static bool build_marker_batch(struct peer_batch *batch)
{
    struct write_txn_markers_request *body = arena_alloc(batch->arena, sizeof *body);

    batch->request = (struct peer_request){.api_key = API_WRITE_TXN_MARKERS,
                                           .version_min = 1,
                                           .version_max = 2,
                                           .body = body,
                                           .timeout_ms = RESPONSE_TIMEOUT_MS,
                                           .on_response = on_write_markers_response};
    return body != NULL && fill_marker_batch(batch, body);
}

static const struct peer_batch_kind marker_batches = {
    .items_max = UINT32_MAX, .bytes_max = BATCH_BYTES_MAX, .build = build_marker_batch};

void marker_sender_init(struct marker_sender *sender, struct peers *peers)
{
    sender->peers = peers;
    list_init(&sender->waiting);
}

void marker_sender_add(struct marker_sender *sender, int32_t broker_id, struct remote_marker *remote)
{
    remote->item.broker_id = broker_id;
    list_push_back(&sender->waiting, &remote->item.link);
}

void marker_sender_send(struct marker_sender *sender)
{
    while (!list_is_empty(&sender->waiting)) {
        struct peer_batch *batch = calloc(1, sizeof *batch);

        if (batch == NULL) {
            struct remote_marker *first =
                CONTAINER_OF(peer_items_pop(&sender->waiting), struct remote_marker, item);

            first->done(first, KAFKA_UNKNOWN_SERVER_ERROR);
            continue;
        }
        peer_batch_take(batch, &marker_batches, &sender->waiting);
        if (!peer_batch_send(batch, sender->peers))
            finish_marker_batch(batch, NULL, KAFKA_UNKNOWN_SERVER_ERROR);
    }
}
