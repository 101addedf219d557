/* The rules for transactional batches in each version of Produce. The test stands in for the partitions and
 * the authorizer, because a real broker shows many of these states only in a race. */
#define call_authorize             fake_call_authorize
#define partition_table_find_by_id fake_partition_table_find_by_id
#define produce_has_other_log      fake_produce_has_other_log
#define partition_unref            fake_partition_unref
#define partition_await_retry      fake_partition_await_retry
#define partition_appends_hang     fake_partition_appends_hang
#define partition_txn_of           fake_partition_txn_of
#define partition_topic            fake_partition_topic
#define partition_txn_floor        fake_partition_txn_floor
#include "broker/core/api/data/produce_txn.c"

#include "common/bytes.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static struct world {
    bool is_deleted, is_replaced, hangs, is_offline, was_guarded;
    enum log_txn_state txn;
    int references, retries;
} world;
static struct partition the_partition = {.leader_epoch = 7};
static struct broker_options test_options;
static struct api_env test_env = {.options = &test_options};

enum kafka_error call_authorize(const struct call *call, enum acl_operation operation,
                                enum acl_resource resource, struct str name)
{
    assert_true(call != NULL && operation == ACL_WRITE && resource == ACL_TXN_ID);
    return str_equal_text(name, "denied") ? KAFKA_TRANSACTIONAL_ID_AUTHORIZATION_FAILED : KAFKA_NONE;
}

enum pst_status partition_table_find_by_id(struct partition_table *table, const struct uuid *topic_id,
                                           int32_t index, struct partition **ret)
{
    (void)table, (void)topic_id, (void)index;
    if (world.is_deleted)
        return PST_NOT_FOUND;
    world.references++;
    *ret = &the_partition;
    return PST_OK;
}

bool produce_has_other_log(const struct call *call, struct str topic, const struct uuid *topic_id,
                           int32_t index)
{
    (void)call, (void)topic, (void)topic_id, (void)index;
    return world.is_replaced;
}

void partition_unref(struct partition *partition)
{
    world.references -= partition != NULL;
}

void partition_await_retry(struct partition *partition, const struct log_append *append)
{
    (void)partition, (void)append;
    world.retries++;
}

bool partition_appends_hang(struct partition *partition)
{
    (void)partition;
    return world.hangs;
}

bool partition_txn_of(struct partition *partition, int64_t producer_id, int16_t producer_epoch,
                      uint32_t *ret_guard, enum log_txn_state *ret)
{
    (void)partition, (void)producer_id, (void)producer_epoch;
    world.was_guarded = ret_guard != NULL;
    *ret = world.txn;
    return !world.is_offline;
}

/* Producer 0 has no transaction. */
static struct record_batch_header batch_of(uint64_t producer, uint16_t epoch)
{
    struct record_batch_header batch = {.magic = RECORD_BATCH_MAGIC};

    store_be32(batch.length.bytes, sizeof batch - RECORD_BATCH_LOG_OVERHEAD);
    store_be16(batch.attributes.bytes, producer == 0 ? 0 : RECORD_BATCH_TRANSACTIONAL);
    store_be64(batch.producer_id.bytes, producer);
    store_be16(batch.producer_epoch.bytes, epoch);
    store_be32(batch.record_count.bytes, 1);
    return batch;
}

/* A batch of another producer lies behind the end of each array. */
static void a_request_has_one_authorized_producer(void **state)
{
    static const struct {
        const char *txn_id;
        uint16_t first, second, second_epoch;
        enum kafka_error error;
    } rows[] = {
        {"t", 1, 1, 0, KAFKA_NONE},
        {"t", 0, 1, 1, KAFKA_NONE},
        {NULL, 0, 0, 0, KAFKA_NONE},
        {"t", 1, 2, 0, KAFKA_INVALID_PRODUCER_ID_MAPPING},
        {"t", 1, 1, 1, KAFKA_INVALID_PRODUCER_ID_MAPPING},
        {NULL, 1, 0, 0, KAFKA_TRANSACTIONAL_ID_AUTHORIZATION_FAILED},
        {"denied", 0, 1, 0, KAFKA_TRANSACTIONAL_ID_AUTHORIZATION_FAILED},
    };

    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct record_batch_header batches[] = {
            batch_of(rows[i].first, 0), batch_of(rows[i].second, rows[i].second_epoch), batch_of(9, 0)};
        struct produce_request_partition_produce_data parts[3] = {0};
        struct produce_request_topic_produce_data topics[3] = {0};
        struct produce_request request = {
            .transactional_id = str_of(rows[i].txn_id), .topic_data = topics, .topic_data_count = 2};

        for (int k = 0; k < 3; k++) {
            parts[k].records = (struct wire_records){.at = (void *)&batches[k], .length = sizeof batches[k]};
            topics[k].partition_data = &parts[k];
            topics[k].partition_data_count = 1;
        }
        assert_int_equal(produce_check_txns(&(struct call){.env = &test_env}, &request), rows[i].error);
    }
}

static void the_partition_and_the_version_decide_on_verification(void **state)
{
    static const struct {
        int16_t version;
        bool is_enabled;
        struct world world;
        enum kafka_error error;
        bool verifies;
    } rows[] = {
        {11, true, {.txn = LOG_TXN_NONE}, KAFKA_NONE, true},
        {11, false, {.txn = LOG_TXN_NONE}, KAFKA_NONE, false},
        {12, false, {.txn = LOG_TXN_NONE}, KAFKA_NONE, true},
        {12, true, {.txn = LOG_TXN_OPEN}, KAFKA_NONE, false},
        {12, true, {.txn = LOG_TXN_IN_DOUBT}, KAFKA_NOT_ENOUGH_REPLICAS, false},
        {12, true, {.txn = LOG_TXN_FENCED}, KAFKA_INVALID_PRODUCER_EPOCH, false},
        {12, true, {.hangs = true}, KAFKA_KAFKA_STORAGE_ERROR, false},
        {12, true, {.is_offline = true}, KAFKA_KAFKA_STORAGE_ERROR, false},
    };

    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct record_batch_header batch = batch_of(1, 0);
        struct log_append append = {.bytes = (void *)&batch, .size_bytes = sizeof batch};
        struct call call = {.env = &test_env, .version = rows[i].version};
        bool verifies = true;

        world = rows[i].world;
        test_options.transaction_partition_verification_enable = rows[i].is_enabled;
        assert_int_equal(produce_check_txn(&call, &the_partition, &append, &verifies), rows[i].error);
        assert_int_equal(verifies, rows[i].verifies);
        assert_int_equal(append.leader_epoch, 7);
        assert_int_equal(append.txn_version, call.version == 12 ? TXN_VERSION_EPOCHS : 0);
        assert_int_equal(world.was_guarded, call.version == 11);
    }
}

struct verdict {
    int16_t version;
    enum kafka_error given, reported;
    struct world world; /* with the references and retries that are expected */
};

static void check_verdict(const struct verdict *row, bool is_for_all)
{
    partition_produce_response response = {0};
    struct call call = {.env = &test_env, .version = row->version, .arena = arena_new(1 << 20)};
    struct produce_delayed other = {0}, batch = {.response = &response};
    struct produce produce = {.call = &call, .unverified = &batch, .delayed = &other};
    struct txn_named_partition named = {.error = is_for_all ? KAFKA_NONE : row->given};

    world = (struct world){.is_deleted = row->world.is_deleted, .is_replaced = row->world.is_replaced};
    take_verified(&produce, &(struct txn_partitions_wanted){.partitions = &named, .count = 1},
                  is_for_all ? row->given : KAFKA_NONE);
    assert_int_equal(response.error_code, row->reported);
    assert_int_equal(response.error_message.length > 0,
                     row->reported == KAFKA_NOT_ENOUGH_REPLICAS || row->reported == KAFKA_INVALID_TXN_STATE);
    assert_int_equal(world.retries, row->world.retries);
    assert_int_equal(world.references, row->world.references);
    assert_int_equal(batch.append.txn_verified, row->reported == KAFKA_NONE);
    assert_ptr_equal(row->reported == KAFKA_NONE ? produce.delayed->next : produce.delayed, &other);
    assert_null(produce.unverified);
    arena_free(call.arena);
}

static void each_version_gets_an_error_that_it_knows(void **state)
{
    static const struct verdict rows[] = {
        {13, KAFKA_NONE, KAFKA_NONE, {.references = 1}},
        {13, KAFKA_NONE, KAFKA_UNKNOWN_TOPIC_OR_PARTITION, {.is_deleted = true}},
        {12, KAFKA_NONE, KAFKA_UNKNOWN_TOPIC_OR_PARTITION, {.is_deleted = true, .is_replaced = true}},
        {13, KAFKA_NONE, KAFKA_UNKNOWN_TOPIC_ID, {.is_deleted = true, .is_replaced = true}},
        {10, KAFKA_TRANSACTION_ABORTABLE, KAFKA_INVALID_TXN_STATE, {0}},
        {11, KAFKA_TRANSACTION_ABORTABLE, KAFKA_TRANSACTION_ABORTABLE, {0}},
        {10, KAFKA_PRODUCER_FENCED, KAFKA_INVALID_PRODUCER_EPOCH, {0}},
        {11, KAFKA_CONCURRENT_TRANSACTIONS, KAFKA_NOT_ENOUGH_REPLICAS, {.retries = 1}},
        {12, KAFKA_CONCURRENT_TRANSACTIONS, KAFKA_CONCURRENT_TRANSACTIONS, {.retries = 1}},
        {12, KAFKA_NETWORK_EXCEPTION, KAFKA_NOT_ENOUGH_REPLICAS, {.retries = 1}},
        {12, KAFKA_COORDINATOR_LOAD_IN_PROGRESS, KAFKA_NOT_ENOUGH_REPLICAS, {.retries = 1}},
        {12, KAFKA_COORDINATOR_NOT_AVAILABLE, KAFKA_NOT_ENOUGH_REPLICAS, {.retries = 1}},
        {12, KAFKA_NOT_COORDINATOR, KAFKA_NOT_ENOUGH_REPLICAS, {.retries = 1}},
    };

    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        check_verdict(&rows[i], false);
        check_verdict(&rows[i], true);
    }
}

struct str partition_topic(const struct partition *partition)
{
    (void)partition;
    return STR_LITERAL("topic");
}

int64_t partition_txn_floor(struct partition *partition, int64_t producer_id, int16_t producer_epoch)
{
    (void)partition, (void)producer_id, (void)producer_epoch;
    return 40;
}

static void the_coordinator_verifies_for_old_clients_and_adds_for_new_ones(void **state)
{
    (void)state;
    for (int16_t version = 11; version <= 12; version++) {
        struct record_batch_header header = batch_of(3, 4);
        struct call call = {.version = version, .arena = arena_new(1 << 20)};
        struct produce_delayed batch = {.append = {.bytes = (void *)&header, .size_bytes = sizeof header},
                                        .index = 5};
        struct produce produce = {.call = &call, .unverified = &batch, .txn_id = STR_LITERAL("t")};
        const struct txn_partitions_wanted *wanted = &verification_new(&produce)->txn_request.wanted;

        assert_true(str_equal_text(wanted->txn_id, "t") && wanted->producer_id == 3 &&
                    wanted->producer_epoch == 4);
        assert_true(wanted->count == 1 && str_equal_text(wanted->partitions->topic, "topic") &&
                    wanted->partitions->index == 5);
        assert_int_equal(wanted->verify_only, version == 11);
        assert_int_equal(wanted->version, version == 11 ? 0 : TXN_VERSION_EPOCHS);
        assert_int_equal(wanted->partitions->floor_offset, version == 11 ? 40 : -1);
        arena_free(call.arena);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_request_has_one_authorized_producer),
        cmocka_unit_test(the_partition_and_the_version_decide_on_verification),
        cmocka_unit_test(each_version_gets_an_error_that_it_knows),
        cmocka_unit_test(the_coordinator_verifies_for_old_clients_and_adds_for_new_ones),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
