#include "broker/core/api/data/produce_txn.h"

#include "broker/core/api/data/produce_outcome.h"
#include "broker/core/options/options.h"
#include "broker/core/partition/partition_log.h"
#include "broker/core/partition/partition_table.h"
#include "broker/core/txn/add_partitions.h"
#include "common/os/turn.h"
#include "protocol/error_codes.h"
#include "protocol/record_batch.h"

#define VERSION_OF_ABORTABLE 11 /* from this version on, clients know TRANSACTION_ABORTABLE */
/* from this version on, the broker adds the partitions (transaction.version 2) */
#define VERSION_OF_ADDING    12

static bool has_txn_batch(const void *bytes, size_t length, struct record_batch_info *ret)
{
    const struct record_batch_header *header = bytes;

    return bytes != NULL && length >= RECORD_BATCH_HEADER_BYTES &&
           (load_be16(header->attributes.bytes) & RECORD_BATCH_TRANSACTIONAL) != 0 &&
           record_batch_read_header(bytes, length, ret) == PST_OK;
}

static bool may_write_txn(const struct call *call, struct str txn_id)
{
    return !str_is_null(txn_id) && call_authorize(call, ACL_WRITE, ACL_TXN_ID, txn_id) == KAFKA_NONE;
}

enum kafka_error produce_check_txns(const struct call *call, const struct produce_request *request)
{
    struct record_batch_info batch;
    struct record_batch_info first;
    bool found = false;

    for (int32_t i = 0; i < request->topic_data_count; i++) {
        const struct produce_request_topic_produce_data *topic = &request->topic_data[i];

        for (int32_t k = 0; k < topic->partition_data_count; k++) {
            const struct wire_records *records = &topic->partition_data[k].records;

            if (!has_txn_batch(records->at, records->length, &batch))
                continue;
            if (!found && !may_write_txn(call, request->transactional_id))
                return KAFKA_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
            if (found &&
                (batch.producer_id != first.producer_id || batch.producer_epoch != first.producer_epoch))
                return KAFKA_INVALID_PRODUCER_ID_MAPPING;
            first = batch;
            found = true;
        }
    }
    return KAFKA_NONE;
}

enum kafka_error produce_check_txn(const struct call *call, struct partition *partition,
                                   struct log_append *append, bool *ret_needs_verification)
{
    struct record_batch_info batch;
    enum log_txn_state state;
    uint32_t *guard;

    *ret_needs_verification = false;
    if (!has_txn_batch(append->bytes, append->size_bytes, &batch))
        return KAFKA_NONE;
    append->txn_verified = call->version < VERSION_OF_ADDING &&
                           !OPTION_NOW(call->env->options, transaction_partition_verification_enable);
    append->txn_version = call->version < VERSION_OF_ADDING ? 0 : TXN_VERSION_EPOCHS;
    /* The guard counts markers in this leader's log. After a truncation, the same count could mean
     * different markers. */
    append->leader_epoch = partition_leader_epoch(partition);
    /* A marker may overtake a remote coordinator's response, or a batch that waits for a move. */
    guard = call->version < VERSION_OF_ADDING ? &append->txn_guard : NULL;
    if (partition_appends_hang(partition) ||
        !partition_txn_of(partition, batch.producer_id, batch.producer_epoch, guard, &state))
        return KAFKA_KAFKA_STORAGE_ERROR;
    switch (state) {
    case LOG_TXN_OPEN: /* a marker may still arrive first; the log then rejects the unverified batch */
        break;
    case LOG_TXN_NONE:
        *ret_needs_verification = !append->txn_verified;
        break;
    case LOG_TXN_IN_DOUBT:
        return KAFKA_NOT_ENOUGH_REPLICAS; /* clients retry */
    case LOG_TXN_FENCED:
        return KAFKA_INVALID_PRODUCER_EPOCH;
    }
    return KAFKA_NONE;
}

/* ---- verification by the coordinator ---- */

struct verification {
    struct add_partitions_call txn_request;
    struct produce *produce;
};

/* Sets an error that the client's version knows, and a retriable one if a retry can help. Returns true in
 * that case. */
static bool refuse_unverified(const struct call *call, enum kafka_error error,
                              partition_produce_response *response)
{
    bool again = error == KAFKA_NETWORK_EXCEPTION || error == KAFKA_COORDINATOR_LOAD_IN_PROGRESS ||
                 error == KAFKA_COORDINATOR_NOT_AVAILABLE || error == KAFKA_NOT_COORDINATOR ||
                 (error == KAFKA_CONCURRENT_TRANSACTIONS && call->version < VERSION_OF_ADDING);

    if (error == KAFKA_TRANSACTION_ABORTABLE && call->version < VERSION_OF_ABORTABLE)
        error = KAFKA_INVALID_TXN_STATE;
    if (error == KAFKA_PRODUCER_FENCED)
        error = KAFKA_INVALID_PRODUCER_EPOCH;
    produce_set_error(response, again ? KAFKA_NOT_ENOUGH_REPLICAS : error);
    if (again)
        response->error_message = str_of(arena_printf(
            call->arena,
            "Unable to verify the partition has been added to the transaction. Underlying error: %s",
            kafka_error_name(error)));
    else if (error == KAFKA_INVALID_TXN_STATE)
        response->error_message = STR_LITERAL("Partition was not added to the transaction");
    return again || error == KAFKA_CONCURRENT_TRANSACTIONS;
}

/* Deleting a partition waits for all its references, so none may be held while a request to another broker
 * is in flight. */
static void unref_delayed_partitions(struct produce_delayed *first)
{
    for (struct produce_delayed *d = first; d != NULL; d = d->next) {
        partition_unref(d->partition);
        d->partition = NULL;
    }
}

/* Sets the errors of the rejected batches and puts the others in front of the delayed ones, in
 * their order. */
static void take_verified(struct produce *produce, const struct txn_partitions_wanted *wanted,
                          enum kafka_error error)
{
    struct produce_delayed **end = &produce->delayed;
    struct produce_delayed *next;
    uint32_t at = 0;

    for (struct produce_delayed *d = produce->unverified; d != NULL; d = next, at++) {
        enum kafka_error own = error != KAFKA_NONE ? error : wanted->partitions[at].error;

        next = d->next;
        if (partition_table_find_by_id(produce->call->env->partition_table, &d->topic_id, d->index,
                                       &d->partition) != PST_OK) { /* deleted, or moved away */
            bool is_replaced =
                produce->call->version >= PRODUCE_BY_ID_FROM &&
                produce_has_other_log(produce->call, wanted->partitions[at].topic, &d->topic_id, d->index);

            produce_set_error(d->response,
                              is_replaced ? KAFKA_UNKNOWN_TOPIC_ID : KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
            continue;
        }
        if (own == KAFKA_NONE) {
            d->append.txn_verified = true;
            d->next = *end;
            *end = d;
            end = &d->next;
        } else {
            if (refuse_unverified(produce->call, own, d->response))
                partition_await_retry(d->partition, &d->append);
            partition_unref(d->partition);
        }
    }
    produce->unverified = NULL;
}

/* Thread: the local coordinator's, the loop if there is no coordinator, or the peers' if the coordinator
 * is remote. In the last case a worker has to do the append. */
static void produce_verified(struct add_partitions_call *txn_request, enum kafka_error error)
{
    struct produce *produce = CONTAINER_OF(txn_request, struct verification, txn_request)->produce;
    const struct produce_delayed *others = produce->delayed;

    take_verified(produce, &txn_request->wanted, error);
    if (!txn_request->is_remote && produce->delayed != others) {
        turn_begin(); /* the partitions share a round of the journal */
        produce_append_delayed(produce, others);
        turn_finish();
    }
    produce_continue(produce);
}

static struct verification *verification_new(struct produce *produce)
{
    struct arena *arena = produce->call->arena;
    struct verification *verification = arena_alloc_zero(arena, sizeof *verification);
    const char *txn_id = arena_str_dup(arena, produce->txn_id);
    struct txn_partitions_wanted *wanted;
    struct record_batch_info batch;
    uint32_t count = 0;

    for (const struct produce_delayed *d = produce->unverified; d != NULL; d = d->next)
        count++;
    if (verification == NULL || txn_id == NULL ||
        !has_txn_batch(produce->unverified->append.bytes, produce->unverified->append.size_bytes, &batch))
        return NULL;
    wanted = &verification->txn_request.wanted;
    wanted->verify_only = produce->call->version < VERSION_OF_ADDING;
    wanted->partitions = arena_array(arena, count, sizeof *wanted->partitions);
    if (wanted->partitions == NULL)
        return NULL;
    for (const struct produce_delayed *d = produce->unverified; d != NULL; d = d->next) {
        struct str topic = partition_topic(d->partition);

        topic.at = arena_str_dup(arena, topic);
        if (topic.at == NULL)
            return NULL;
        wanted->partitions[wanted->count++] = (struct txn_named_partition){
            .topic = topic,
            .index = d->index,
            .floor_offset = wanted->verify_only
                                ? partition_txn_floor(d->partition, batch.producer_id, batch.producer_epoch)
                                : -1};
    }
    wanted->producer_id = batch.producer_id;
    wanted->producer_epoch = batch.producer_epoch;
    wanted->txn_id = str_of_bytes(txn_id, produce->txn_id.length);
    wanted->version = wanted->verify_only ? 0 : TXN_VERSION_EPOCHS;
    verification->produce = produce;
    verification->txn_request.on_response = produce_verified;
    return verification;
}

void produce_verify_txn(struct produce *produce)
{
    struct verification *verification = verification_new(produce);

    /* out of memory: fail the call, because even the error messages would need memory */
    if (verification == NULL) {
        for (struct produce_delayed *d = produce->unverified; d != NULL; d = d->next)
            partition_unref(d->partition);
        produce->unverified = NULL;
        produce->must_close = true;
        produce_continue(produce);
        return;
    }
    unref_delayed_partitions(produce->unverified);
    add_partitions_submit(produce->call->env->add_partitions_manager, &verification->txn_request);
}
