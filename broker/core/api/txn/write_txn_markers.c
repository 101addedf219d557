/* WriteTxnMarkers: ends transactions in the partitions that this broker leads. The sender is a remote
 * coordinator, or an administrator who aborts a transaction that no coordinator knows.
 *
 * All markers are written first, and the response is sent when the last of them is durable. */
#include "broker/core/coordinator/coordinator.h"
#include "broker/core/coordinator/marker.h"
#include "broker/core/group/core/offset_requests.h"
#include "broker/core/group/core/table.h"
#include "broker/core/request/call_access.h"
#include "broker/core/request/error_map.h"
#include "broker/core/request/handlers.h"
#include "broker/core/security/audit.h"
#include "protocol/error_codes.h"
#include "protocol/message_array.h"

#include "broker/core/peers/in_cluster.h"
#include "broker/core/request/refusals.h"
#include "msg/write_txn_markers.h"

#include <inttypes.h>

typedef struct write_txn_markers_request_writable_txn_marker wanted_marker;
typedef struct write_txn_markers_response_writable_txn_marker_partition_result marker_result;
typedef struct write_txn_markers_response_writable_txn_marker_topic_result marked_topic;

struct marker_writes {
    struct call *call;
    struct write_txn_markers_response response;
    /* pending markers, plus 1 while they are being written; the thread that reaches 0 responds */
    _Atomic unsigned open;
    bool failed; /* out of memory */
};

/* A marker that waits for replication, or for the group coordinator, which writes the markers of its own
 * partitions. */
struct sent_marker {
    struct marker_writes *writes;
    marker_result *result;
    struct txn_marker marker;
    struct partition *partition; /* referenced until the pending ack has ended */
    struct pending_ack ack;
    struct shard_request request;
};

/* An operator ends a hanging transaction with markers. Those from other brokers' coordinators are routine. */
static bool are_markers_audited(const struct call *call)
{
    return !in_cluster(call->env->peers) ||
           !call_may(call, ACL_CLUSTER_ACTION, ACL_CLUSTER, ACL_CLUSTER_NAME);
}

static void log_markers(const struct call *call, int64_t producer_id, const marked_topic *topic)
{
    if (!are_markers_audited(call))
        return;
    for (int32_t i = 0; i < topic->partitions_count; i++) {
        if (topic->partitions[i].error_code == KAFKA_NONE)
            audit_change(call->principal, "txn.marker.written",
                         "topic=\"%.*s\" partition=%d producer_id=%" PRId64, STR_FORMAT(topic->name),
                         topic->partitions[i].partition_index, producer_id);
    }
}

static void release_marker_writes(struct marker_writes *writes)
{
    const struct write_txn_markers_response *response = &writes->response;

    if (atomic_fetch_sub(&writes->open, 1) != 1)
        return;
    if (writes->failed) {
        call_fail(writes->call, "out of memory");
        return;
    }
    for (int32_t i = 0; i < response->markers_count; i++)
        for (int32_t k = 0; k < response->markers[i].topics_count; k++)
            log_markers(writes->call, response->markers[i].producer_id, &response->markers[i].topics[k]);
    call_respond(writes->call, response);
}

/* ---- partitions ---- */

/* Any thread. */
static void marker_replicated(struct pending_ack *ack, enum kafka_error error)
{
    struct sent_marker *sent = CONTAINER_OF(ack, struct sent_marker, ack);

    sent->result->error_code = error;
    partition_unref(sent->partition);
    release_marker_writes(sent->writes);
}

static void write_log_marker(struct sent_marker *sent, struct partition *partition)
{
    const struct call *call = sent->writes->call;

    sent->result->error_code =
        error_of_append(marker_write(partition, &sent->marker, call->env->clock, &sent->ack));
    if (sent->result->error_code != KAFKA_NONE || !pending_ack_must_wait(&sent->ack))
        return;
    sent->partition = partition_ref(partition);
    sent->ack.done = marker_replicated;
    atomic_fetch_add(&sent->writes->open, 1);
    partition_await_ack(partition, &sent->ack);
}

/* Thread: the group coordinator's. */
static void group_marker_written(struct shard_request *request, enum kafka_error error)
{
    struct sent_marker *sent = CONTAINER_OF(request, struct sent_marker, request);

    /* The sender expects partition leader errors, not group coordinator errors. */
    sent->result->error_code = error == KAFKA_COORDINATOR_NOT_AVAILABLE ||
                                       error == KAFKA_COORDINATOR_LOAD_IN_PROGRESS ||
                                       error == KAFKA_NOT_COORDINATOR
                                   ? KAFKA_NOT_LEADER_OR_FOLLOWER
                                   : error;
    release_marker_writes(sent->writes);
}

static void write_group_marker(struct sent_marker *sent)
{
    const struct call *call = sent->writes->call;
    enum kafka_error error;

    sent->request = (struct shard_request){
        .run = offset_write_marker, .body = &sent->marker, .sent = group_marker_written};
    atomic_fetch_add(&sent->writes->open, 1);
    error = coordinator_submit(call->env->groups, sent->result->partition_index, &sent->request);
    if (error != KAFKA_NONE)
        group_marker_written(&sent->request, error);
}

/* Returns false if memory runs out. */
static bool write_partition_marker(struct marker_writes *writes, const struct txn_marker *marker,
                                   struct str topic, marker_result *result)
{
    struct call *call = writes->call;
    struct sent_marker *sent;
    struct partition *partition;

    result->error_code = call_partition(call, ACL_NOTHING, topic, result->partition_index, &partition);
    if (result->error_code != KAFKA_NONE)
        return true;
    sent = arena_alloc_zero(call->arena, sizeof *sent);
    if (sent != NULL) {
        sent->writes = writes;
        sent->result = result;
        sent->marker = *marker;
        if (str_equal_text(topic, OFFSETS_TOPIC) && marker->sync != MARKER_SYNC_ONLY)
            write_group_marker(sent);
        else
            write_log_marker(sent, partition);
    }
    partition_unref(partition);
    return sent != NULL;
}

/* ---- the request ---- */

static bool write_topic_markers(struct marker_writes *writes, const wanted_marker *wanted,
                                struct write_txn_markers_response_writable_txn_marker_result *ret)
{
    struct arena *arena = writes->call->arena;
    enum txn_marker_sync sync = wanted->is_synced ? MARKER_SYNC_ALWAYS : MARKER_SYNC_AS_TOPIC;
    struct txn_marker marker = {.producer_id = wanted->producer_id,
                                .producer_epoch = wanted->producer_epoch,
                                .coordinator_epoch = wanted->coordinator_epoch,
                                .version = wanted->transaction_version,
                                .commit = wanted->transaction_result};

    ret->producer_id = wanted->producer_id;
    if (!MESSAGE_ARRAY(arena, ret->topics, wanted->topics_count))
        return false;
    for (int32_t i = 0; i < wanted->topics_count; i++) {
        bool only_syncs = wanted->topics[i].sync_indexes_count > 0;
        const int32_t *indexes =
            only_syncs ? wanted->topics[i].sync_indexes : wanted->topics[i].partition_indexes;
        int32_t count =
            only_syncs ? wanted->topics[i].sync_indexes_count : wanted->topics[i].partition_indexes_count;
        marked_topic *topic = &ret->topics[i];

        marker.sync = only_syncs ? MARKER_SYNC_ONLY : sync;
        topic->name = wanted->topics[i].name;
        if (!MESSAGE_ARRAY(arena, topic->partitions, count))
            return false;
        for (int32_t k = 0; k < count; k++) {
            topic->partitions[k].partition_index = indexes[k];
            if (!write_partition_marker(writes, &marker, topic->name, &topic->partitions[k]))
                return false;
        }
    }
    return true;
}

void api_handle_write_txn_markers(struct call *call)
{
    const struct write_txn_markers_request *request = call->request;
    struct marker_writes *writes = arena_alloc_zero(call->arena, sizeof *writes);

    if (audit_is_blocked() && are_markers_audited(call)) {
        refuse_request(call, KAFKA_BROKER_NOT_AVAILABLE);
        return;
    }
    if (writes == NULL) {
        call_fail(call, "out of memory");
        return;
    }
    message_init(&write_txn_markers_response_schema, &writes->response);
    writes->call = call;
    atomic_init(&writes->open, 1);
    writes->failed = !MESSAGE_ARRAY(call->arena, writes->response.markers, request->markers_count);
    for (int32_t i = 0; i < writes->response.markers_count && !writes->failed; i++)
        writes->failed = !write_topic_markers(writes, &request->markers[i], &writes->response.markers[i]);
    release_marker_writes(writes);
}
