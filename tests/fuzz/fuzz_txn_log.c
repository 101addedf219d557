/* Loads arbitrary __transaction_state records into a shard. The accepted state must serve producers,
 * complete unfinished transactions, and be unchanged after the shard's own records are loaded again. */
#include "broker/core/txn/kind.h"
#include "broker/core/txn/markers.h"
#include "broker/core/txn/requests.h"
#include "common/bug.h"
#include "protocol/error_codes.h"
#include "tests/fuzz/shard_records.h"

#include "msg/init_producer_id.h"

static bool new_producer_id(void *arg, int64_t *ret)
{
    (void)arg;
    *ret = 1000;
    return true;
}

static enum txn_marking write_txn_marker(void *arg, struct shard *shard, struct str txn_id, struct str topic,
                                         int32_t index, const struct txn_marker *marker)
{
    (void)arg;
    (void)shard;
    (void)txn_id;
    (void)topic;
    (void)marker;
    return index % 2 == 0 ? TXN_MARKED : TXN_MARK_PENDING;
}

static const struct txn_context context = {.new_producer_id = new_producer_id,
                                           .write_txn_marker = write_txn_marker};

static void serve(struct group_fixture *fixture, struct str id)
{
    struct txn_named_partition partition = {.topic = STR_LITERAL("t")};
    struct txn_partitions_wanted wanted = {.txn_id = id, .partitions = &partition, .count = 1};
    struct init_producer_id_request init;
    struct fixture_call *call;

    message_init(&init_producer_id_request_schema, &init);
    init.transactional_id = id;
    init.transaction_timeout_ms = 1000;
    call = fixture_run(fixture, txn_init_producer, &init, 5, &init_producer_id_response_schema);
    if (call->error == KAFKA_NONE) {
        const struct init_producer_id_response *response = call->response;

        wanted.producer_id = response->producer_id;
        wanted.producer_epoch = response->producer_epoch;
        fixture_call_free(fixture_run(fixture, txn_add_partitions, &wanted, 0, NULL));
    }
    fixture_call_free(call);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct wire_reader reader = wire_reader_of(data, size);
    struct group_fixture fixture;
    size_t cursor = 0;
    struct str id;
    void *txn;

    group_fixture_init_kind(&fixture, &txn_shard_kind, &context);
    fixture.syncs_at_once = true;
    if (replay_records(&fixture, &reader)) {
        group_fixture_wait(&fixture, 3600 * 1000);
        serve(&fixture, STR_LITERAL("new"));
        if (hashmap_next(txn_table(fixture.shard)->txns, &cursor, &id, &txn))
            serve(&fixture, txn_id(txn));
        group_fixture_restart(&fixture);
    }
    group_fixture_free(&fixture);
    return 0;
}
