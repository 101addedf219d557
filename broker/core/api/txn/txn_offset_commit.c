/* TxnOffsetCommit: commits a group's offsets as part of a transaction.
 *
 * First the transaction coordinator verifies that the group's partition is in the transaction, or adds it.
 * A local transaction coordinator then passes the commit to the group coordinator from its own thread, so
 * that the commit arrives before the transaction's marker. */
#include "broker/core/group/core/offset_requests.h"
#include "broker/core/group/core/table.h"
#include "broker/core/log/log.h"
#include "broker/core/options/options.h"
#include "broker/core/partition/partition_log.h"
#include "broker/core/partition/partition_table.h"
#include "broker/core/request/call_access.h"
#include "broker/core/request/coordinator_call.h"
#include "broker/core/request/handlers.h"
#include "broker/core/request/lookup.h"
#include "broker/core/request/refusals.h"
#include "broker/core/txn/add_partitions.h"
#include "protocol/error_codes.h"
#include "protocol/message_array.h"

#include "broker/core/peers/in_cluster.h"
#include "msg/offset_commit.h"
#include "msg/txn_offset_commit.h"

#define VERSION_OF_LOADING   2 /* older clients fail on COORDINATOR_LOAD_IN_PROGRESS (KAFKA-7296) */
#define VERSION_OF_ABORTABLE 4
#define VERSION_OF_ADDING    5 /* from this version on, the broker adds the partition */
#define VERSION_OF_TOPIC_IDS 6 /* its clients also understand the errors of OffsetCommit 9 (KIP-1319) */

typedef struct txn_offset_commit_response_topic topic_result;

struct txn_commit {
    struct add_partitions_call txn_request; /* first to the transaction coordinator */
    struct shard_request request;           /* then to the group coordinator */
    struct call *call;
    int32_t partition; /* the group's partition of __consumer_offsets */
    int32_t allowed;   /* number of topics that the principal may read; they come first */
    struct txn_named_partition named;
    struct offset_commit_request commit;
    struct offset_commit_in_txn in_txn;
    uint32_t txn_guard;
};

/* ---- responses ---- */

/* Builds a response with `error` on every partition, except that unknown and unauthorized partitions get
 * their own errors. Topics without partitions are omitted, as in Kafka. */
static bool fill_response(const struct txn_commit *commit, enum kafka_error error,
                          struct txn_offset_commit_response *ret)
{
    struct call *call = commit->call;
    const struct txn_offset_commit_request *request = call->request;
    const struct metadata_image *image = call_image(call);

    message_init(&txn_offset_commit_response_schema, ret);
    ret->topics = arena_array(call->arena, (size_t)request->topics_count, sizeof *ret->topics);
    if (ret->topics == NULL || image == NULL)
        return false;
    for (int32_t i = 0; i < request->topics_count; i++) {
        int32_t count = request->topics[i].partitions_count;
        topic_result *topic = &ret->topics[ret->topics_count];

        if (count == 0)
            continue;
        ret->topics_count++;
        topic->name = request->topics[i].name;
        topic->topic_id = request->topics[i].topic_id;
        if (!MESSAGE_ARRAY(call->arena, topic->partitions, count))
            return false;
        for (int32_t k = 0; k < count; k++) {
            int32_t index = request->topics[i].partitions[k].partition_index;

            topic->partitions[k].partition_index = index;
            if (i >= commit->allowed)
                topic->partitions[k].error_code = error_of_removed_topic(topic->name);
            else if (metadata_has_partition(image, topic->name, index))
                topic->partitions[k].error_code = error;
            else
                topic->partitions[k].error_code = KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
        }
    }
    return true;
}

static void refuse_txn_commit(const struct txn_commit *commit, enum kafka_error error)
{
    struct call *call = commit->call;
    struct txn_offset_commit_response response;

    if (error == KAFKA_PRODUCER_FENCED)
        error = KAFKA_INVALID_PRODUCER_EPOCH;
    if (error == KAFKA_STALE_MEMBER_EPOCH && call->version < VERSION_OF_TOPIC_IDS)
        error = KAFKA_ILLEGAL_GENERATION;
    if (error == KAFKA_NETWORK_EXCEPTION) /* spares the client a FindCoordinator request */
        error = KAFKA_COORDINATOR_LOAD_IN_PROGRESS;
    if (error == KAFKA_TRANSACTION_ABORTABLE && call->version < VERSION_OF_ABORTABLE)
        error = KAFKA_INVALID_TXN_STATE;
    if (error == KAFKA_COORDINATOR_LOAD_IN_PROGRESS && call->version < VERSION_OF_LOADING)
        error = KAFKA_COORDINATOR_NOT_AVAILABLE;
    if (fill_response(commit, error, &response))
        call_respond(call, &response);
    else
        call_fail(call, "out of memory");
}

/* ---- the group coordinator ---- */

static void committed(struct shard_request *request, const void *shard_response)
{
    const struct offset_commit_response *from = shard_response;
    const struct txn_commit *commit = CONTAINER_OF(request, struct txn_commit, request);
    struct txn_offset_commit_response response;
    int32_t at = 0;

    if (!fill_response(commit, KAFKA_NONE, &response))
        return; /* without a response, the connection closes */
    for (int32_t i = 0; i < from->topics_count; i++) {
        for (int32_t k = 0; k < from->topics[i].partitions_count; k++)
            response.topics[at].partitions[k].error_code = from->topics[i].partitions[k].error_code;
        if (from->topics[i].partitions_count > 0) /* the response omits the others */
            at++;
    }
    call_prepare(commit->call, &response);
}

static void commit_sent(struct shard_request *request, enum kafka_error error)
{
    const struct txn_commit *commit = CONTAINER_OF(request, struct txn_commit, request);

    if (error == KAFKA_NONE)
        call_respond_prepared(commit->call);
    else
        refuse_txn_commit(commit, error);
}

/* Converts the request to the OffsetCommit form that the group coordinator takes, without the unauthorized
 * topics and the unknown topic ids. */
static bool translate(struct txn_commit *commit)
{
    struct call *call = commit->call;
    const struct txn_offset_commit_request *from = call->request;
    struct offset_commit_request *to = &commit->commit;

    message_init(&offset_commit_request_schema, to);
    to->group_id = from->group_id;
    to->generation_id_or_member_epoch = from->generation_id;
    to->member_id = from->member_id;
    to->group_instance_id = from->group_instance_id;
    if (!MESSAGE_ARRAY(call->arena, to->topics, commit->allowed))
        return false;
    for (int32_t i = 0; i < commit->allowed; i++) {
        int32_t count = from->topics[i].partitions_count;

        to->topics[i].name = from->topics[i].name;
        to->topics[i].topic_id = from->topics[i].topic_id;
        if (!MESSAGE_ARRAY(call->arena, to->topics[i].partitions, count))
            return false;
        for (int32_t k = 0; k < count; k++) {
            to->topics[i].partitions[k].partition_index = from->topics[i].partitions[k].partition_index;
            to->topics[i].partitions[k].committed_offset = from->topics[i].partitions[k].committed_offset;
            to->topics[i].partitions[k].committed_leader_epoch =
                from->topics[i].partitions[k].committed_leader_epoch;
            to->topics[i].partitions[k].committed_metadata = from->topics[i].partitions[k].committed_metadata;
        }
    }
    return true;
}

static void commit_txn_offsets(struct txn_commit *commit)
{
    struct call *call = commit->call;
    enum kafka_error error;

    commit->in_txn =
        (struct offset_commit_in_txn){.commit = &commit->commit,
                                      .producer_id = commit->txn_request.wanted.producer_id,
                                      .producer_epoch = commit->txn_request.wanted.producer_epoch,
                                      .txn_guard = commit->txn_guard};
    commit->request = (struct shard_request){.run = offset_commit_in_txn,
                                             .body = &commit->in_txn,
                                             .version = call->version,
                                             .arena = call->arena,
                                             .on_response = committed,
                                             .sent = commit_sent};
    error = coordinator_submit(call->env->groups, commit->partition, &commit->request);
    if (error != KAFKA_NONE)
        refuse_txn_commit(commit, error);
}

/* ---- the transaction coordinator ---- */

/* Thread: the transaction coordinator's, or the peers'. */
static void commit_verified(struct add_partitions_call *txn_request, enum kafka_error error)
{
    struct txn_commit *commit = CONTAINER_OF(txn_request, struct txn_commit, txn_request);

    if (error == KAFKA_NONE)
        error = commit->named.error;
    if (error == KAFKA_NONE)
        commit_txn_offsets(commit);
    else
        refuse_txn_commit(commit, error);
}

/* Takes the transaction guard, because a marker can overtake the response of a remote coordinator. */
static enum log_txn_state begin_guard(struct txn_commit *commit, struct partition *partition)
{
    const struct txn_offset_commit_request *request = commit->call->request;
    uint32_t *guard = in_cluster(commit->call->env->peers) ? &commit->txn_guard : NULL;
    enum log_txn_state state;

    if (commit->txn_request.wanted.verify_only)
        commit->named.floor_offset =
            partition_txn_floor(partition, request->producer_id, request->producer_epoch);
    if (!partition_txn_of(partition, request->producer_id, request->producer_epoch, guard, &state))
        return LOG_TXN_NONE;
    return state;
}

static void verify_commit(struct txn_commit *commit)
{
    struct call *call = commit->call;
    const struct txn_offset_commit_request *request = call->request;
    struct partition *partition;
    enum log_txn_state state = LOG_TXN_NONE;
    bool is_stalled = false;

    commit->named = (struct txn_named_partition){
        .topic = STR_LITERAL(OFFSETS_TOPIC), .index = commit->partition, .floor_offset = -1};
    commit->txn_request.on_response = commit_verified;
    commit->txn_request.wanted =
        (struct txn_partitions_wanted){.txn_id = request->transactional_id,
                                       .producer_id = request->producer_id,
                                       .producer_epoch = request->producer_epoch,
                                       .verify_only = call->version < VERSION_OF_ADDING,
                                       .version = call->version < VERSION_OF_ADDING ? 0 : TXN_VERSION_EPOCHS,
                                       .partitions = &commit->named,
                                       .count = 1};
    if (commit->txn_request.wanted.verify_only &&
        !OPTION_NOW(call->env->options, transaction_partition_verification_enable)) {
        commit_txn_offsets(commit);
        return;
    }
    if (partition_table_find(call->env->partition_table, STR_LITERAL(OFFSETS_TOPIC), commit->partition,
                             &partition) == PST_OK) {
        is_stalled = partition_appends_hang(partition); /* begin_guard would block the event loop */
        if (!is_stalled)
            state = begin_guard(commit, partition);
        partition_unref(partition);
    }
    if (is_stalled)
        refuse_txn_commit(commit, KAFKA_NOT_COORDINATOR);
    else if (state == LOG_TXN_IN_DOUBT)
        refuse_txn_commit(commit, KAFKA_COORDINATOR_NOT_AVAILABLE);
    else if (state == LOG_TXN_OPEN && in_cluster(call->env->peers)) /* the guard replaces the verification */
        commit_txn_offsets(commit);
    else
        add_partitions_submit(call->env->add_partitions_manager, &commit->txn_request);
}

static bool has_some_partition(const struct txn_commit *commit, const struct metadata_image *image)
{
    const struct txn_offset_commit_request *request = commit->call->request;

    for (int32_t i = 0; i < commit->allowed; i++)
        for (int32_t k = 0; k < request->topics[i].partitions_count; k++)
            if (metadata_has_partition(image, request->topics[i].name,
                                       request->topics[i].partitions[k].partition_index))
                return true;
    return false;
}

static enum kafka_error authorize_txn_commit(const struct call *call)
{
    const struct txn_offset_commit_request *request = call->request;
    enum kafka_error error = call_authorize(call, ACL_WRITE, ACL_TXN_ID, request->transactional_id);

    return error != KAFKA_NONE ? error : call_authorize(call, ACL_READ, ACL_GROUP, request->group_id);
}

void api_handle_txn_offset_commit(struct call *call)
{
    const struct txn_offset_commit_request *request = call->request;
    const struct metadata_image *image = call_image(call);
    struct txn_commit *commit = arena_alloc_zero(call->arena, sizeof *commit);
    enum kafka_error refusal;

    if (commit == NULL || image == NULL) {
        call_fail(call, "out of memory");
        return;
    }
    commit->call = call;
    refusal = authorize_txn_commit(call);
    if (refusal != KAFKA_NONE) {
        refuse_request(call, refusal);
        return;
    }
    for (int32_t i = 0; call->version >= VERSION_OF_TOPIC_IDS && i < request->topics_count; i++)
        request->topics[i].name = name_of_topic_id(image, &request->topics[i].topic_id);
    commit->allowed =
        call_sort_topics(call, ACL_READ, request->topics, request->topics_count, sizeof *request->topics);
    commit->partition = coordinator_partition_of(call->env->groups, request->group_id);
    if (!has_some_partition(commit, image))
        refuse_txn_commit(commit, KAFKA_NONE);
    else if (request->group_id.length == 0)
        refuse_txn_commit(commit, KAFKA_INVALID_GROUP_ID);
    else if (commit->partition < 0)
        refuse_txn_commit(commit, KAFKA_COORDINATOR_NOT_AVAILABLE);
    else if (!translate(commit))
        call_fail(call, "out of memory");
    else
        verify_commit(commit);
}
