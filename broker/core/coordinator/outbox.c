/* A shard's output: first its records, then its responses. */
#include "broker/core/coordinator/shard_internal.h"

#include "common/bug.h"
#include "common/os/assertions.h"
#include "protocol/error_codes.h"
#include "protocol/record_batch_builder.h"

#define RECORDS_BYTES_MAX     (256u << 20) /* per turn; shard_is_full forces a flush long before */
#define RECORDS_BYTES_KEPT    (64u << 10)  /* between turns; small because there are many shards */
#define RECORD_OVERHEAD_BYTES 32u          /* upper bound per record, beyond key and value */
#define LENGTH_NULL           UINT32_MAX

/* ---- records ---- */

void outbox_init(struct shard *shard)
{
    buf_init(&shard->records, RECORDS_BYTES_MAX);
    shard->operation_at = OPERATION_NONE;
    list_init(&shard->responses);
    shard->turn = 1;
    shard->awaited_end = NOTHING_AWAITED;
}

bool shard_is_writable(const struct shard *shard)
{
    return shard->env->is_writable == NULL || shard->env->is_writable(shard->env->arg, shard);
}

static void store_length(struct buf *records, size_t at, size_t length)
{
    if (records->status == PST_OK)
        store_be32(records->at + at, (uint32_t)length);
}

void shard_write(struct shard *shard, int16_t type, const struct message_schema *key_schema, const void *key,
                 const struct message_schema *value_schema, int16_t version, const void *value)
{
    struct buf *records = &shard->records;
    enum pst_status status;
    size_t lengths_at;
    size_t value_at;

    ASSERT_OWNER(shard->env);
    if (shard->operation_at == OPERATION_NONE) {
        shard->operation_at = records->length;
        buf_put_be32(records, 0);
    }
    shard->frees_space |= value_schema == NULL;
    lengths_at = records->length;
    buf_put_be64(records, 0);
    buf_put_be16(records, (uint16_t)type);
    status = message_encode(key_schema, message_version_min(key_schema), key, records);
    value_at = records->length;
    if (value_schema != NULL && status == PST_OK) {
        buf_put_be16(records, (uint16_t)version);
        status = message_encode(value_schema, version, value, records);
    }
    if (status != PST_OK || records->status != PST_OK) {
        shard_fail(shard, KAFKA_UNKNOWN_SERVER_ERROR);
        return;
    }
    store_length(records, lengths_at, value_at - lengths_at - 8);
    store_length(records, lengths_at + 4, value_schema == NULL ? LENGTH_NULL : records->length - value_at);
}

/* Returns an upper bound for the size in a batch of the operation at `at`. *ret_end is where the next
 * operation starts. */
static size_t operation_size(const struct buf *records, size_t at, size_t *ret_end)
{
    size_t end = at + 4 + load_be32(records->at + at);
    size_t size = 0;

    for (at += 4; at < end;) {
        uint32_t key_length = load_be32(records->at + at);
        uint32_t value_length = load_be32(records->at + at + 4);

        value_length = value_length == LENGTH_NULL ? 0 : value_length;
        size += RECORD_OVERHEAD_BYTES + key_length + value_length;
        at += 8 + (size_t)key_length + value_length;
    }
    *ret_end = end;
    return size;
}

void shard_end_operation(struct shard *shard)
{
    if (shard->operation_at == OPERATION_NONE || shard->failure != KAFKA_NONE)
        return;
    store_length(&shard->records, shard->operation_at, shard->records.length - shard->operation_at - 4);
    shard->operation_at = OPERATION_NONE;
}

bool shard_commit(struct shard *shard)
{
    size_t at = shard->operation_at;
    size_t end;

    if (at == OPERATION_NONE || shard->failure != KAFKA_NONE)
        return true;
    shard_end_operation(shard);
    if (RECORD_BATCH_HEADER_BYTES + operation_size(&shard->records, at, &end) <= shard->env->batch_bytes_max)
        return true;
    shard->records.length = at;
    return false;
}

void shard_end_operation_if_large(struct shard *shard)
{
    if (shard->operation_at != OPERATION_NONE &&
        shard->records.length - shard->operation_at > shard->env->batch_bytes_max / 2)
        shard_end_operation(shard);
}

static enum kafka_error write_outbox_batch(struct shard *shard, uint32_t txn_guard)
{
    struct str batch;

    if (record_batch_builder_count(shard->builder) == 0)
        return KAFKA_NONE;
    if (record_batch_builder_finish(shard->builder, &batch) != PST_OK)
        return KAFKA_UNKNOWN_SERVER_ERROR;
    return shard->env->write(shard->env->arg, shard, (uint8_t *)(uintptr_t)batch.at, (uint32_t)batch.length,
                             txn_guard);
}

static void begin_outbox_batch(struct shard *shard, int64_t producer_id, int16_t producer_epoch)
{
    struct record_batch_settings settings = {
        .codec = COMPRESS_NONE,
        .attributes = producer_id == NO_PRODUCER_ID ? 0 : RECORD_BATCH_TRANSACTIONAL,
        .producer_id = producer_id,
        .producer_epoch = producer_epoch,
        .base_sequence = NO_SEQUENCE,
        .size_max = SIZE_MAX}; /* the callers check the size */

    record_batch_builder_reset(shard->builder, &settings);
}

static enum pst_status add_operation(struct shard *shard, size_t at, size_t end, int64_t now_ms)
{
    const uint8_t *bytes = shard->records.at;
    enum pst_status status = PST_OK;

    for (at += 4; at < end && status == PST_OK;) {
        uint32_t key_length = load_be32(bytes + at);
        uint32_t value_length = load_be32(bytes + at + 4);
        struct str key = str_of_bytes(bytes + at + 8, key_length);
        struct str value = str_null();

        at += 8 + (size_t)key_length;
        if (value_length != LENGTH_NULL) {
            value = str_of_bytes(bytes + at, value_length);
            at += value_length;
        }
        status = record_batch_builder_add(shard->builder, now_ms, key, value, NULL, 0);
    }
    return status;
}

/* Writes the operations before `to`, each batch with as many as fit; a larger one gets a batch of its own. */
static enum kafka_error write_records(struct shard *shard, size_t to)
{
    int64_t now_ms = shard_now_ms(shard);
    enum kafka_error error = KAFKA_NONE;
    size_t end;

    if (to == 0)
        return KAFKA_NONE;
    begin_outbox_batch(shard, NO_PRODUCER_ID, -1);
    for (size_t at = 0; at < to; at = end) {
        size_t size = operation_size(&shard->records, at, &end);

        if (record_batch_builder_size(shard->builder) + size > shard->env->batch_bytes_max) {
            error = write_outbox_batch(shard, 0);
            if (error != KAFKA_NONE)
                return error;
            begin_outbox_batch(shard, NO_PRODUCER_ID, -1);
        }
        if (add_operation(shard, at, end, now_ms) != PST_OK)
            return KAFKA_UNKNOWN_SERVER_ERROR;
    }
    return write_outbox_batch(shard, 0);
}

/* Returns true for an error that concerns one producer, not the shard. */
static bool is_fencing_error(enum kafka_error error)
{
    return error == KAFKA_INVALID_PRODUCER_EPOCH || error == KAFKA_INVALID_TXN_STATE ||
           error == KAFKA_TRANSACTION_COORDINATOR_FENCED || error == KAFKA_COORDINATOR_LOAD_IN_PROGRESS;
}

/* Maps a write error for the client, which must look for a coordinator rather than a partition leader. */
static enum kafka_error error_for_request(enum kafka_error error)
{
    return error == KAFKA_NOT_LEADER_OR_FOLLOWER ? KAFKA_NOT_COORDINATOR : error;
}

enum kafka_error shard_commit_txn(struct shard *shard, int64_t producer_id, int16_t producer_epoch,
                                  uint32_t txn_guard)
{
    size_t at = shard->operation_at;
    enum kafka_error error = shard->failure;

    if (at == OPERATION_NONE || error != KAFKA_NONE)
        return error_for_request(error);
    if (!shard_commit(shard))
        return KAFKA_MESSAGE_TOO_LARGE;
    error = write_records(shard, at);
    if (error == KAFKA_NONE) {
        begin_outbox_batch(shard, producer_id, producer_epoch);
        error = add_operation(shard, at, shard->records.length, shard_now_ms(shard)) == PST_OK
                    ? write_outbox_batch(shard, txn_guard)
                    : KAFKA_UNKNOWN_SERVER_ERROR;
    }
    buf_reset_to(&shard->records, RECORDS_BYTES_KEPT);
    if (error != KAFKA_NONE && !is_fencing_error(error))
        shard_fail(shard, error);
    return error_for_request(error);
}

enum kafka_error shard_write_marker(struct shard *shard, const struct txn_marker *marker)
{
    enum kafka_error error = shard->failure;

    if (error == KAFKA_NONE)
        error = write_records(shard, shard->records.length);
    buf_reset_to(&shard->records, RECORDS_BYTES_KEPT);
    if (error == KAFKA_NONE)
        error = shard->env->write_marker(shard->env->arg, shard, marker);
    if (error != KAFKA_NONE && !is_fencing_error(error))
        shard_fail(shard, error);
    return error_for_request(error);
}

/* ---- responses ---- */

void shard_respond(struct shard *shard, struct shard_request *request, const void *response)
{
    ASSERT_OWNER(shard->env);
    request->on_response(request, response);
    shard_done(shard, request);
}

void shard_refuse(struct shard *shard, struct shard_request *request, enum kafka_error error)
{
    request->error = error;
    shard_done(shard, request);
}

void shard_done(struct shard *shard, struct shard_request *request)
{
    request->turn = shard->turn;
    list_push_back(&shard->responses, &request->link);
}

void outbox_send(struct shard *shard, uint64_t turn, enum kafka_error error)
{
    while (!list_is_empty(&shard->responses)) {
        struct shard_request *request = CONTAINER_OF(shard->responses.next, struct shard_request, link);

        if (request->turn > turn)
            return;
        list_remove(&request->link);
        request->sent(request, request->error != KAFKA_NONE ? request->error : error);
    }
}

/* ---- flushing ---- */

bool shard_is_full(const struct shard *shard)
{
    return shard->records.length >= shard->env->batch_bytes_max;
}

void shard_fail(struct shard *shard, enum kafka_error error)
{
    if (shard->failure == KAFKA_NONE)
        shard->failure = error;
}

/* Returns true if records or responses were added since the last flush. */
static bool is_turn_used(const struct shard *shard)
{
    return shard->records.length > 0 ||
           (!list_is_empty(&shard->responses) &&
            CONTAINER_OF(shard->responses.previous, struct shard_request, link)->turn == shard->turn);
}

enum kafka_error shard_flush(struct shard *shard)
{
    do {
        BUG_ON(shard->operation_at != OPERATION_NONE && shard->failure == KAFKA_NONE);
        if (shard->failure == KAFKA_NONE)
            shard->failure = write_records(shard, shard->records.length);
        buf_reset_to(&shard->records, RECORDS_BYTES_KEPT);
        shard->frees_space = false;
        if (shard->failure != KAFKA_NONE)
            break;
        if (shard->wants_sync)
            shard_await(shard, shard->end_offset);
        if (shard->awaited_end == NOTHING_AWAITED)
            shard->committed_turn = shard->turn;
        shard->turn++;
        outbox_send(shard, shard->committed_turn, KAFKA_NONE);
        if (shard->env->kind->committed != NULL) {
            shard->env->kind->committed(shard);
            shard_end_operation(shard);
        }
    } while (is_turn_used(shard)); /* the `committed` callback may have added more */
    return shard->failure;
}
