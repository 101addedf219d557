/* WriteTxnMarkers: ends transactions in the partitions that this broker leads. The sender is a remote
 * coordinator, or an administrator who aborts a transaction that no coordinator knows.
 *
 * All markers are written first, and the response is sent when the last of them is durable. */
#include "broker/coordinator/coordinator.h"
#include "broker/coordinator/marker.h"
#include "broker/group/core/offset_requests.h"
#include "broker/group/core/table.h"
#include "broker/request/call_access.h"
#include "broker/request/error_map.h"
#include "broker/request/handlers.h"
#include "broker/security/audit.h"
#include "protocol/error_codes.h"

#include "msg/write_txn_markers.h"

#include <inttypes.h>

typedef struct write_txn_markers_request_writable_txn_marker wanted_marker;
typedef struct write_txn_markers_response_writable_txn_marker_partition_result marker_result;
typedef struct write_txn_markers_response_writable_txn_marker_topic_result marked_topic;

struct marking {
    struct call *call;
    struct write_txn_markers_response response;
    /* pending markers, plus 1 while they are being written; the thread that reaches 0 responds */
    _Atomic unsigned open;
    bool failed; /* out of memory */
};

/* A marker that waits for replication, or for the group coordinator, which writes the markers of its own
 * partitions. */
struct sent_marker {
    struct marking *marking;
    marker_result *result;
    struct txn_marker marker;
    struct partition *partition; /* referenced until the pending ack has ended */
    struct partition_promise promise;
    struct shard_request request;
};

/* Audits markers with which an operator ends a hanging transaction. Markers from other brokers'
 * coordinators are routine and are not logged. */
static void log_markers(const struct call *call, int64_t producer_id, const marked_topic *topic)
{
    if (call->env->peers != NULL && call_may(call, ACL_CLUSTER_ACTION, ACL_CLUSTER, ACL_CLUSTER_NAME))
        return;
    for (int32_t i = 0; i < topic->partitions_count; i++) {
        if (topic->partitions[i].error_code == KAFKA_NONE)
            audit_change(call->principal, "txn.marker.written",
                         "topic=\"%.*s\" partition=%d producer_id=%" PRId64, STR_FORMAT(topic->name),
                         topic->partitions[i].partition_index, producer_id);
    }
}

static void leave_marking(struct marking *marking)
{
    const struct write_txn_markers_response *response = &marking->response;

    if (atomic_fetch_sub(&marking->open, 1) != 1)
        return;
    if (marking->failed) {
        call_fail(marking->call, "out of memory");
        return;
    }
    for (int32_t i = 0; i < response->markers_count; i++)
        for (int32_t k = 0; k < response->markers[i].topics_count; k++)
            log_markers(marking->call, response->markers[i].producer_id, &response->markers[i].topics[k]);
    call_respond(marking->call, response);
}

/* ---- partitions ---- */

/* Any thread. */
static void marker_replicated(struct partition_promise *promise, int16_t error)
{
    struct sent_marker *sent = CONTAINER_OF(promise, struct sent_marker, promise);

    sent->result->error_code = error;
    partition_unref(sent->partition);
    leave_marking(sent->marking);
}

static void mark_log(struct sent_marker *sent, struct partition *partition)
{
    const struct call *call = sent->marking->call;

    sent->result->error_code =
        error_of_append(marker_write(partition, &sent->marker, call->env->clock, &sent->promise));
    if (sent->result->error_code != KAFKA_NONE || !partition_promise_is_open(&sent->promise))
        return;
    sent->partition = partition_ref(partition);
    sent->promise.done = marker_replicated;
    atomic_fetch_add(&sent->marking->open, 1);
    partition_wait_safe(partition, &sent->promise);
}

/* Thread: the group coordinator's. */
static void group_marked(struct shard_request *request, int16_t error)
{
    struct sent_marker *sent = CONTAINER_OF(request, struct sent_marker, request);

    /* The sender expects partition leader errors, not group coordinator errors. */
    sent->result->error_code = error == KAFKA_COORDINATOR_NOT_AVAILABLE ||
                                       error == KAFKA_COORDINATOR_LOAD_IN_PROGRESS ||
                                       error == KAFKA_NOT_COORDINATOR
                                   ? KAFKA_NOT_LEADER_OR_FOLLOWER
                                   : error;
    leave_marking(sent->marking);
}

static void mark_group(struct sent_marker *sent)
{
    const struct call *call = sent->marking->call;
    int16_t error;

    sent->request =
        (struct shard_request){.run = offset_write_marker, .body = &sent->marker, .sent = group_marked};
    atomic_fetch_add(&sent->marking->open, 1);
    error = coordinator_submit(call->env->groups, sent->result->partition_index, &sent->request);
    if (error != KAFKA_NONE)
        group_marked(&sent->request, error);
}

/* Returns false if memory runs out. */
static bool mark_partition(struct marking *marking, const struct txn_marker *marker, struct str topic,
                           marker_result *result)
{
    struct call *call = marking->call;
    struct sent_marker *sent;
    struct partition *partition;

    result->error_code = call_partition(call, ACL_NOTHING, topic, result->partition_index, &partition);
    if (result->error_code != KAFKA_NONE)
        return true;
    sent = arena_alloc_zero(call->arena, sizeof *sent);
    if (sent != NULL) {
        sent->marking = marking;
        sent->result = result;
        sent->marker = *marker;
        if (str_equal_text(topic, OFFSETS_TOPIC))
            mark_group(sent);
        else
            mark_log(sent, partition);
    }
    partition_unref(partition);
    return sent != NULL;
}

/* ---- the request ---- */

static bool mark_topics(struct marking *marking, const wanted_marker *wanted,
                        struct write_txn_markers_response_writable_txn_marker_result *ret)
{
    struct arena *arena = marking->call->arena;
    struct txn_marker marker = {.producer_id = wanted->producer_id,
                                .producer_epoch = wanted->producer_epoch,
                                .coordinator_epoch = wanted->coordinator_epoch,
                                .version = wanted->transaction_version,
                                .commit = wanted->transaction_result};

    ret->producer_id = wanted->producer_id;
    ret->topics = arena_array(arena, (size_t)wanted->topics_count, sizeof *ret->topics);
    if (ret->topics == NULL)
        return false;
    ret->topics_count = wanted->topics_count;
    for (int32_t i = 0; i < wanted->topics_count; i++) {
        int32_t count = wanted->topics[i].partition_indexes_count;
        marked_topic *topic = &ret->topics[i];

        topic->name = wanted->topics[i].name;
        topic->partitions = arena_array(arena, (size_t)count, sizeof *topic->partitions);
        if (topic->partitions == NULL)
            return false;
        topic->partitions_count = count;
        for (int32_t k = 0; k < count; k++) {
            topic->partitions[k].partition_index = wanted->topics[i].partition_indexes[k];
            if (!mark_partition(marking, &marker, topic->name, &topic->partitions[k]))
                return false;
        }
    }
    return true;
}

void api_handle_write_txn_markers(struct call *call)
{
    const struct write_txn_markers_request *request = call->request;
    struct marking *marking = arena_alloc_zero(call->arena, sizeof *marking);

    if (marking == NULL) {
        call_fail(call, "out of memory");
        return;
    }
    message_init(&write_txn_markers_response_schema, &marking->response);
    marking->call = call;
    atomic_init(&marking->open, 1);
    marking->response.markers =
        arena_array(call->arena, (size_t)request->markers_count, sizeof *marking->response.markers);
    marking->failed = marking->response.markers == NULL;
    marking->response.markers_count = marking->failed ? 0 : request->markers_count;
    for (int32_t i = 0; i < marking->response.markers_count && !marking->failed; i++)
        marking->failed = !mark_topics(marking, &request->markers[i], &marking->response.markers[i]);
    leave_marking(marking);
}
