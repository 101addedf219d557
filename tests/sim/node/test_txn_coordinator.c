/* The transaction coordinator of a cluster: where its markers go, and what its successor knows. */
#include "broker/core/coordinator/for_each_shard.h"
#include "broker/core/metadata/files/deletion_entry.h"
#include "broker/core/txn/admin.h"
#include "broker/core/txn/kind.h"
#include "broker/core/txn/logged_producers.h"
#include "broker/core/txn/marker_router.h"
#include "broker/core/txn/requests.h"
#include "broker/core/txn/table.h"
#include "broker/core/txn/txn_snapshot.h"
#include "tests/sim/node/faults.h"
#include "tests/sim/node/network.h"
#include "tests/sim/node/records.h"

#include "msg/describe_transactions.h"
#include "msg/end_txn.h"
#include "msg/init_producer_id.h"
#include "msg/list_transactions.h"
#include "msg/write_txn_markers.h"

#include <errno.h>
#include <stdlib.h>

#define PENDING    INT16_MAX
#define TIMEOUT_MS 6000
#define RETRY_MS   100
#define FIRST_ID   0

struct txn_call {
    struct shard_request request;
    const struct message_schema *schema;
    void *response;
    enum kafka_error error;
};

struct producer {
    const char *txn_id;
    int64_t id;
    int16_t epoch;
};

static struct marker_router router;
static struct logged_producers *logged;
static int64_t next_id;
static bool lacks_ids;
static struct producer producer;

bool producer_ids_take(struct producer_ids *ids, int64_t *ret)
{
    (void)ids;
    *ret = lacks_ids ? -1 : next_id++;
    return !lacks_ids;
}

void producer_ids_prepare(struct producer_ids *ids)
{
    (void)ids;
    next_id = FIRST_ID;
}

/* ---- requests ---- */

static void keep_response(struct shard_request *request, const void *response)
{
    struct txn_call *call = CONTAINER_OF(request, struct txn_call, request);
    bool were_allowed = faults_allow(false);

    call->response = arena_alloc(node.arena, message_struct_size(call->schema));
    assert_int_equal(message_copy(call->schema, request->version, response, node.arena, call->response),
                     PST_OK);
    faults_allow(were_allowed);
}

static void keep_error(struct shard_request *request, enum kafka_error error)
{
    CONTAINER_OF(request, struct txn_call, request)->error = error;
}

static const struct txn_call *submit(void (*run)(struct shard *shard, struct shard_request *request),
                                     const void *body, int16_t version, const struct message_schema *schema)
{
    struct txn_call *call = arena_alloc(node.arena, sizeof *call);

    *call = (struct txn_call){.request = {.run = run,
                                          .body = body,
                                          .version = version,
                                          .arena = node.arena,
                                          .on_response = keep_response,
                                          .sent = keep_error},
                              .schema = schema,
                              .error = PENDING};
    assert_int_equal(coordinator_submit(router.txns, 1, &call->request), KAFKA_NONE);
    node_settle();
    return call;
}

/* On success, `producer` is the new one. */
static enum kafka_error init(const char *txn_id, int64_t claimed_id, int16_t claimed_epoch)
{
    struct init_producer_id_request request = {.transactional_id = str_of(txn_id),
                                               .transaction_timeout_ms = TIMEOUT_MS,
                                               .producer_id = claimed_id,
                                               .producer_epoch = claimed_epoch};
    const struct txn_call *call = submit(txn_init_producer, &request, 5, &init_producer_id_response_schema);
    const struct init_producer_id_response *response = call->response;

    if (call->error == KAFKA_NONE)
        producer = (struct producer){txn_id, response->producer_id, response->producer_epoch};
    return call->error;
}

static enum kafka_error add_or_verify(const char *topic, int32_t index, bool verify_only)
{
    struct txn_named_partition partition = {.topic = str_of(topic), .index = index};
    struct txn_partitions_wanted wanted = {.txn_id = str_of(producer.txn_id),
                                           .producer_id = producer.id,
                                           .producer_epoch = producer.epoch,
                                           .version = TXN_VERSION_EPOCHS,
                                           .verify_only = verify_only,
                                           .partitions = &partition,
                                           .count = 1};

    return submit(txn_add_partitions, &wanted, 0, NULL)->error;
}

static void add(const char *topic, int32_t index)
{
    assert_int_equal(add_or_verify(topic, index, false), KAFKA_NONE);
}

static const struct txn_call *end(bool commit, int16_t version)
{
    struct end_txn_request *request = arena_alloc(node.arena, sizeof *request);

    *request = (struct end_txn_request){.transactional_id = str_of(producer.txn_id),
                                        .producer_id = producer.id,
                                        .producer_epoch = producer.epoch,
                                        .committed = commit};
    return submit(txn_end, request, version, &end_txn_response_schema);
}

static const struct describe_transactions_response_transaction_state *describe(const char *txn_id)
{
    struct str id = str_of(txn_id);

    return submit(txn_describe, &id, 0, &describe_transactions_response_transaction_state_schema)->response;
}

static const char *state_of(const char *txn_id)
{
    return describe(txn_id) == NULL ? "none" : arena_str_dup(node.arena, describe(txn_id)->transaction_state);
}

/* ---- the cluster ---- */

static void follow_image(void *arg, const struct metadata_image *image, const struct metadata_delta *delta)
{
    coordinator_image_coming(arg, image, delta);
    coordinator_image_changed(arg, image, delta);
}

static int set_up(void **state)
{
    struct coordinator_settings settings = {.kind = &txn_shard_kind,
                                            .context = &router.context,
                                            .options = &node.options,
                                            .thread_count = 1,
                                            .is_clustered = true};

    (void)state;
    node_open();
    node.options.transaction_max_timeout_ms = TIMEOUT_MS;
    router = (struct marker_router){.peers = node.env.peers, .node_id = NODE_ID, .groups_topic = "offsets"};
    settings.clock = router.clock = node.env.clock;
    settings.partition_table = router.partition_table = node.env.partition_table;
    settings.workers = node.disk.workers;
    next_id = 99;
    marker_router_init(&router);
    assert_int_equal(coordinator_start(&settings, &router.txns), PST_OK);
    assert_int_equal(metadata_subscribe(node.env.metadata, follow_image, router.txns), PST_OK);
    node_set_feature("transaction.version", TXN_VERSION_EPOCHS);
    node_add_topic(TXN_TOPIC, "2 1");
    node_add_topic("t", "1 12 23 2");
    assert_int_equal(init("a", -1, -1), KAFKA_NONE);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    coordinator_stop(router.txns);
    node_stop();
    coordinator_free(router.txns);
    logged_producers_free(logged);
    logged = NULL;
    node_close();
    return 0;
}

static void reload_coordinator(void)
{
    node_assign(TXN_TOPIC, 1, "1", "");
    node_assign(TXN_TOPIC, 1, "1", "1");
}

/* Responds for the first partition of the last marker only, and returns that marker. */
static const struct write_txn_markers_request_writable_txn_marker *respond(int32_t broker,
                                                                           enum kafka_error error)
{
    const struct write_txn_markers_request *request = network_request(broker, API_WRITE_TXN_MARKERS);
    const struct write_txn_markers_request_writable_txn_marker *marker =
        &request->markers[request->markers_count - 1];
    struct write_txn_markers_response_writable_txn_marker_partition_result partition = {
        .partition_index = marker->topics->partition_indexes[0], .error_code = error};
    struct write_txn_markers_response_writable_txn_marker_topic_result topic = {
        .name = marker->topics->name, .partitions = &partition, .partitions_count = 1};
    struct write_txn_markers_response_writable_txn_marker_result result = {
        .producer_id = marker->producer_id, .topics = &topic, .topics_count = 1};

    network_respond(broker, API_WRITE_TXN_MARKERS,
                    &(struct write_txn_markers_response){.markers = &result, .markers_count = 1});
    return marker;
}

/* Acts as if the broker had started with a partition in which the producer has this epoch. */
static void restore_backup_with_epoch(int16_t epoch)
{
    node_append(
        "t", 0,
        records_with((struct record_batch_settings){.producer_id = producer.id, .producer_epoch = epoch},
                     "x"));
    logged_producers_free(logged);
    assert_int_equal(logged_producers_read(node.env.partition_table, &logged), PST_OK);
    router.logged = logged;
}

/* ---- tests ---- */

static void a_transaction_is_complete_when_every_marker_is_replicated(void **state)
{
    const struct txn_call *ending;

    (void)state;
    for (int32_t i = 0; i < 3; i++)
        add("t", i);
    add("t", 4); /* these two do not exist any more */
    add("deleted", 0);
    node_assign(TXN_TOPIC, 1, "12", "12");
    ending = end(true, 5);
    assert_int_equal(network_pending() + node_offsets("t", 0).end, 0);
    node_assign(TXN_TOPIC, 1, "1", "1");
    assert_int_equal(node_offsets("t", 0).end, 1);
    assert_true(respond(2, KAFKA_NONE)->transaction_result);
    producer.epoch++;
    assert_int_equal(add_or_verify("t", 1, true), KAFKA_CONCURRENT_TRANSACTIONS);
    assert_int_equal(end(true, 5)->error, KAFKA_CONCURRENT_TRANSACTIONS);
    node_pass_ms(499);
    assert_int_equal(ending->error, PENDING);
    node_pass_ms(1);
    assert_int_equal(ending->error, KAFKA_NONE);
    assert_string_equal(state_of("a"), "PrepareCommit");
    node_replicate("t", 1, 2);
    assert_string_equal(state_of("a"), "CompleteCommit");
    assert_int_equal(node_offsets("t", 1).end, 1);
    assert_int_equal(node_logged("txn."), 0);
}

static void a_marker_follows_the_leader_of_its_partition(void **state)
{
    (void)state;
    add("t", 1);
    end(false, 5);
    node_assign("t", 1, "123", "");
    node_pass_ms(2 * RETRY_MS);
    assert_int_equal(network_pending(), 0);
    node_assign("t", 1, "123", "2");
    network_expect_after(RETRY_MS);
    network_respond(2, API_WRITE_TXN_MARKERS, NULL);
    network_expect_after(RETRY_MS);
    respond(2, KAFKA_NOT_LEADER_OR_FOLLOWER);
    assert_true(node_logged("txn.markers ") == 1 && node_logged("txn.marker ") == 1);
    node_assign("t", 1, "1", "1");
    failing.pwritev_errno = ENOSPC;
    node_pass_ms(RETRY_MS);
    failing.pwritev_errno = 0;
    assert_int_equal(node_logged("will be retried"), 1);
    assert_string_equal(state_of("a"), "PrepareAbort");
    node_pass_ms(RETRY_MS);
    assert_string_equal(state_of("a"), "CompleteAbort");
}

static void a_marker_waits_for_a_replica_that_is_not_created_yet(void **state)
{
    struct uuid id = node_topic_id("t");
    struct partition *partition = partition_table_take(node.env.partition_table, &id, 0);

    (void)state;
    add("t", 0);
    end(true, 5);
    assert_string_equal(state_of("a"), "PrepareCommit");
    assert_int_equal(partition_table_add(node.env.partition_table, partition), PST_OK);
    node_pass_ms(RETRY_MS);
    assert_int_equal(node_offsets("t", 0).end, 1);
}

static void some_errors_settle_a_marker_and_a_fenced_coordinator_gives_up(void **state)
{
    static const enum kafka_error errors[] = {KAFKA_INVALID_PRODUCER_EPOCH,
                                              KAFKA_UNSUPPORTED_FOR_MESSAGE_FORMAT, KAFKA_UNSUPPORTED_VERSION,
                                              KAFKA_TRANSACTION_COORDINATOR_FENCED};

    (void)state;
    for (int i = 0; i < 4; i++) {
        int64_t end_offset;

        add("t", 2);
        end(true, 4);
        end_offset = node_offsets(TXN_TOPIC, 1).end;
        respond(2, errors[i]);
        node_pass_ms(10 * RETRY_MS);
        assert_string_equal(state_of("a"), i < 3 ? "CompleteCommit" : "PrepareCommit");
        assert_int_equal(network_pending(), 0);
        assert_int_equal(node_offsets(TXN_TOPIC, 1).end, end_offset + (i < 3)); /* the completion */
    }
}

static void the_next_coordinator_sends_each_marker_until_it_has_its_own_result(void **state)
{
    const struct txn_call *ending = NULL;

    (void)state;
    node_add_topic("u", "2 2 2 2");
    for (int i = 0; i < 2; i++) {
        init(i == 0 ? "b" : "c", -1, -1);
        add("t", 2);
        add("t", 3);
        add("u", 3);
        ending = end(i == 0, 5);
    }
    reload_coordinator();
    assert_int_equal(ending->error, KAFKA_NOT_COORDINATOR);
    respond(2, KAFKA_NONE);
    respond(2, KAFKA_NONE);
    for (int i = 0; i < 6; i++) {
        const struct write_txn_markers_request_writable_txn_marker *marker = respond(2, KAFKA_NONE);

        assert_true(marker->coordinator_epoch == 2 && marker->producer_epoch == 1 &&
                    marker->transaction_version == TXN_VERSION_EPOCHS);
        assert_int_equal(marker->transaction_result, marker->producer_id == FIRST_ID + 1);
        node_pass_ms(RETRY_MS);
    }
    assert_string_equal(state_of("b"), "CompleteCommit");
    assert_string_equal(state_of("c"), "CompleteAbort");
}

static void a_timeout_counts_from_the_first_partition_and_fences_the_producer(void **state)
{
    (void)state;
    for (int16_t level = 0; level <= TXN_VERSION_EPOCHS; level++) {
        int64_t start_ms = node_wall_ms();

        node_set_feature("transaction.version", level);
        init("a", producer.id, producer.epoch);
        assert_int_equal(describe("a")->transaction_start_time_ms, -1);
        add("t", 0);
        node_pass_ms(1000);
        add("t", 2);
        reload_coordinator();
        assert_true(describe("a")->transaction_start_time_ms == start_ms &&
                    describe("a")->transaction_timeout_ms == TIMEOUT_MS);
        network_expect_after(TIMEOUT_MS - 1000 + 1);
        assert_int_equal(respond(2, KAFKA_NONE)->transaction_version,
                         level == TXN_VERSION_EPOCHS ? level : 0);
        assert_int_equal(describe("a")->producer_epoch, producer.epoch + 1);
        assert_int_equal(add_or_verify("t", 0, true), KAFKA_PRODUCER_FENCED);
        assert_int_equal(init("a", producer.id, producer.epoch),
                         level == TXN_VERSION_EPOCHS ? KAFKA_NONE : KAFKA_PRODUCER_FENCED);
        init("a", -1, -1);
    }
    add("t", 2);
    network_expect_after(TIMEOUT_MS + 1);
    assert_int_equal(node_logged("txn.timeout"), 4);
}

static void a_restored_coordinator_passes_the_epochs_in_the_logs(void **state)
{
    (void)state;
    assert_int_equal(init("b", 77, 3), KAFKA_NONE); /* its id has expired */
    init("b", producer.id, 0);
    restore_backup_with_epoch(5);
    assert_int_equal(logged_producers_highest_id(logged), producer.id);
    assert_int_equal(logged_producers_epoch(logged, 77), -1);
    assert_int_equal(init("b", producer.id, 0), KAFKA_PRODUCER_FENCED);
    init("b", -1, -1);
    assert_int_equal(producer.epoch, 6);

    init("c", -1, -1);
    add("t", 2);
    restore_backup_with_epoch(9);
    assert_int_equal(init("c", -1, -1), KAFKA_CONCURRENT_TRANSACTIONS);
    assert_int_equal(respond(2, KAFKA_NONE)->producer_epoch, 10);
}

static void a_producer_whose_epochs_are_used_up_gets_one_new_id(void **state)
{
    struct producer old;

    (void)state;
    init("b", -1, -1);
    restore_backup_with_epoch(TXN_EPOCH_LAST - 1);
    init("b", -1, -1);
    old = producer;
    for (int attempt = 0; attempt < 2; attempt++) {
        assert_int_equal(init("b", old.id, old.epoch), KAFKA_NONE);
        assert_true(producer.id == old.id + 1 && producer.epoch == 0);
        assert_int_equal(init("b", old.id, 0), KAFKA_PRODUCER_FENCED);
        assert_int_equal(init("b", 77, old.epoch), KAFKA_PRODUCER_FENCED);
    }
    restore_backup_with_epoch(TXN_EPOCH_LAST - 1);
    init("b", -1, -1);
    add("t", 2);
    lacks_ids = true;
    assert_int_equal(init("b", -1, -1), KAFKA_COORDINATOR_LOAD_IN_PROGRESS);
    assert_int_equal(init("c", -1, -1), KAFKA_COORDINATOR_LOAD_IN_PROGRESS);
    assert_int_equal(end(true, 5)->error, KAFKA_COORDINATOR_LOAD_IN_PROGRESS);
    lacks_ids = false;
    end(true, 5);
    reload_coordinator();
    respond(2, KAFKA_NONE);
    assert_int_equal(respond(2, KAFKA_NONE)->producer_id, producer.id);
    reload_coordinator();
    assert_int_equal(describe("b")->producer_id, producer.id + 1);
    assert_int_equal(end(true, 5)->error, KAFKA_NONE);
    producer.epoch = 0;
    assert_int_equal(end(true, 5)->error, KAFKA_INVALID_PRODUCER_ID_MAPPING);
    assert_int_equal(end(true, 4)->error, KAFKA_INVALID_PRODUCER_ID_MAPPING);
    assert_int_equal(add_or_verify("t", 2, true), KAFKA_INVALID_PRODUCER_ID_MAPPING);
    producer = (struct producer){"b", 77, TXN_EPOCH_LAST};
    assert_int_equal(end(true, 5)->error, KAFKA_INVALID_PRODUCER_ID_MAPPING);
}

static int32_t count_listed(const char *state_name, int64_t producer_id, int64_t duration_ms)
{
    struct str name = str_of(state_name);
    struct list_transactions_request request = {.state_filters = &name,
                                                .state_filters_count = state_name != NULL,
                                                .producer_id_filters = &producer_id,
                                                .producer_id_filters_count = producer_id >= 0,
                                                .duration_filter = duration_ms};
    const struct list_transactions_response *response =
        submit(txn_list, &request, 1, &list_transactions_response_schema)->response;

    return response->transaction_states_count;
}

static void open_transactions_are_listed_and_counted_and_only_idle_ids_expire(void **state)
{
    (void)state;
    node.options.transactional_id_expiration_ms = 2000;
    node.options.transaction_remove_expired_interval_ms = 1000;
    add("t", 2);
    end(true, 5);
    node_pass_ms(300);
    init("idle", -1, -1);
    init("open", -1, -1);
    add("t", 0);
    assert_true(txn_snapshot(router.txns).count == 2 && txn_snapshot(router.txns).oldest_ms == 300);
    assert_int_equal(count_listed(NULL, -1, -1), 3);
    assert_int_equal(count_listed("Ongoing", -1, -1), 1);
    assert_int_equal(count_listed("Ongoing", -1, 0), 0);
    assert_int_equal(count_listed(NULL, FIRST_ID, 299), 1);
    assert_int_equal(count_listed(NULL, FIRST_ID, 300), 0);
    assert_true(txn_state_exists(STR_LITERAL("Dead")) && txn_state_exists(STR_LITERAL("PrepareEpochFence")));
    reload_coordinator();
    node_pass_ms(1999);
    assert_string_equal(state_of("idle"), "Empty");
    node_pass_ms(1);
    assert_string_equal(state_of("idle"), "none");
    assert_int_equal(count_listed(NULL, -1, -1), 2);
    assert_int_equal(node_logged("txn.expired"), 1);
}

/* A shard that has failed is loaded again a second later. */
#define UNTIL_OK(error)                                                                                      \
    for (int attempt = 0; (error) != KAFKA_NONE; attempt++, node_pass_ms(1000))                              \
    assert_true(attempt < 2)

static enum kafka_error commit_and_wait(void)
{
    const struct txn_call *call = end(true, 4);

    node_pass_ms(500);
    /* An earlier attempt whose sync has failed may have stored the decision. */
    return call->error == KAFKA_CONCURRENT_TRANSACTIONS ? KAFKA_NONE : call->error;
}

static void commit_in_two_partitions(void)
{
    bool is_marked = false;

    node.options.transaction_remove_expired_interval_ms = 1000;
    node.options.transactional_id_expiration_ms = 10000;
    node_pass_ms(9000); /* the id a expires meanwhile */
    UNTIL_OK(init("b", -1, -1));
    UNTIL_OK(add_or_verify("t", 1, false));
    UNTIL_OK(add_or_verify("t", 2, false));
    reload_coordinator();
    UNTIL_OK(
        submit(txn_describe, &STR_LITERAL("b"), 0, &describe_transactions_response_transaction_state_schema)
            ->error);
    UNTIL_OK(commit_and_wait());
    for (int round = 0; round < 3; round++, node_pass_ms(1000)) {
        node_replicate("t", 1, 2);
        if (network_pending() > 0)
            is_marked = respond(2, KAFKA_NONE)->transaction_result;
    }
    faults_suspend(true);
    assert_string_equal(state_of("b"), "CompleteCommit");
    assert_true(is_marked && node_offsets("t", 1).end > 0);
}

static void every_partition_gets_its_marker_whichever_allocation_fails(void **state)
{
    (void)state;
    faults_sweep(ENOMEM, commit_in_two_partitions, set_up, tear_down);
}

/* No client gets this epoch, but a stored record can have it. */
static void set_largest_epoch(struct shard *shard, struct shard_request *request)
{
    txn_find(shard, str_of(producer.txn_id))->epoch = INT16_MAX;
    shard_refuse(shard, request, KAFKA_INVALID_REQUEST);
}

static void fencing_does_not_wrap_the_largest_epoch(void **state)
{
    (void)state;
    for (int16_t version = 1; version <= TXN_VERSION_EPOCHS; version++) {
        node_set_feature("transaction.version", version);
        init(version == 1 ? "b" : "c", -1, -1);
        add("t", 2);
        submit(set_largest_epoch, NULL, 0, NULL);
        node_pass_ms(TIMEOUT_MS + 1);
        assert_int_equal(respond(2, KAFKA_NONE)->producer_epoch, INT16_MAX);
    }
}

static void a_marker_keeps_its_partition_while_it_waits_for_followers(void **state)
{
    const struct partition *partition = node_partition("t", 1);
    unsigned references = partition->references;

    (void)state;
    add("t", 1);
    end(true, 5);
    assert_int_equal(partition->references, references + 1);
    node_replicate("t", 1, 2);
    assert_int_equal(partition->references, references);
}

static void grouping_by_topic_ignores_what_the_arena_already_holds(void **state)
{
    struct named_partition partition = {.topic = STR_LITERAL("t"), .index = 3};
    struct named_topic *earlier = arena_array(node.arena, 2, sizeof *earlier);
    const struct named_topic *topics;
    int32_t count;

    (void)state;
    earlier[1] = (struct named_topic){.name = partition.topic};
    topics = partition_names_by_topic(&(struct partition_names){.items = &partition, .count = 1}, node.arena,
                                      &count);
    assert_int_equal(count, 1);
    assert_true(topics->count == 1 && topics->partitions[0] == 3);
}

/* Commits with every record of the coordinator synced. Returns the end of its log after the decision. */
static int64_t commit_synced(int16_t version)
{
    const struct txn_call *ending;
    int64_t decided_end;

    node_set_topic(TXN_TOPIC, "flush.messages", "1");
    add("t", 2);
    ending = end(true, version);
    decided_end = node_offsets(TXN_TOPIC, 1).end;
    assert_int_equal(ending->error, PENDING);
    respond(2, KAFKA_NONE);
    assert_int_equal(ending->error, KAFKA_NONE);
    assert_int_equal(node_offsets(TXN_TOPIC, 1).end, decided_end);
    producer.epoch += version >= END_VERSION_EPOCHS;
    return decided_end;
}

static void a_synced_completion_waits_for_the_next_transaction_or_its_timer(void **state)
{
    (void)state;
    for (int16_t version = 4; version <= 5; version++) {
        int64_t decided_end = commit_synced(version);

        add("t", 2);
        assert_int_equal(node_offsets(TXN_TOPIC, 1).high_watermark, decided_end + 2);
        node_pass_ms(RETRY_MS);
        assert_string_equal(state_of("a"), "Ongoing");
        decided_end = commit_synced(version);
        node_pass_ms(10);
        assert_int_equal(node_offsets(TXN_TOPIC, 1).high_watermark, decided_end + 1);
    }
}

static void no_request_sees_that_a_completion_was_deferred(void **state)
{
    (void)state;
    commit_synced(4);
    assert_int_equal(txn_snapshot(router.txns).count, 0);
    assert_string_equal(state_of("a"), "CompleteCommit");
    commit_synced(4);
    assert_int_equal(count_listed("CompleteCommit", -1, -1), 1);
    commit_synced(4);
    assert_int_equal(end(true, 4)->error, KAFKA_NONE);
    commit_synced(4);
    assert_int_equal(init("a", -1, -1), KAFKA_NONE);
}

/* The repeated marker must not end the producer's next transaction. */
static void a_lost_completion_is_repeated_before_the_next_transaction(void **state)
{
    (void)state;
    for (int i = 0; i < 4; i++) {
        commit_synced((int16_t)(4 + i % 2));
        if (i < 2) {
            reload_coordinator();
        } else {
            failing.pwritev_errno = ENOSPC;
            assert_int_equal(add_or_verify("t", 2, false), KAFKA_NOT_COORDINATOR);
            failing.pwritev_errno = 0;
            node_pass_ms(1000);
        }
        assert_int_equal(add_or_verify("t", 2, false), KAFKA_CONCURRENT_TRANSACTIONS);
        assert_true(respond(2, KAFKA_NONE)->transaction_result);
        assert_int_equal(describe("a")->producer_epoch, producer.epoch);
    }
}

static void a_synced_commit_with_the_last_epoch_responds_with_the_new_id(void **state)
{
    const struct end_txn_response *response;
    const struct txn_call *ending;

    (void)state;
    init("b", -1, -1);
    restore_backup_with_epoch(TXN_EPOCH_LAST - 1);
    init("b", -1, -1);
    node_set_topic(TXN_TOPIC, "flush.messages", "1");
    add("t", 2);
    ending = end(true, 5);
    respond(2, KAFKA_NONE);
    response = ending->response;
    assert_true(response->producer_id == producer.id + 1 && response->producer_epoch == 0);
    producer = (struct producer){"b", response->producer_id, 0};
    reload_coordinator();
    add("t", 2);
}

static void record_deletion_of_t(void *entries, struct shard *shard)
{
    txn_shard_kind.record_deletion(shard, STR_LITERAL("t"), NULL, entries);
}

static void expect_recorded(enum deletion_decision decision)
{
    struct deletion_entry entry;
    struct wire_reader reader;
    struct buf entries;

    buf_init(&entries, DELETION_RECORD_BYTES_MAX);
    coordinator_for_each_shard(router.txns, record_deletion_of_t, &entries);
    reader = wire_reader_of(entries.at, entries.length);
    assert_true(deletion_entry_next(&reader, &entry) && wire_left(&reader) == 0);
    assert_int_equal(entry.partition, 2);
    assert_int_equal(entry.decision, decision);
    assert_in_range(producer.epoch, entry.first_epoch, entry.last_epoch);
    buf_free(&entries);
}

/* The next coordinator may lack an abort that was not replicated, and then commit. */
static void a_deletion_records_only_a_replicated_decision(void **state)
{
    (void)state;
    node_add_topic("other", "2");
    add("other", 0);
    add("t", 2);
    expect_recorded(DELETION_UNDECIDED);
    node_assign(TXN_TOPIC, 1, "12", "12");
    end(false, 5);
    expect_recorded(DELETION_UNDECIDED);
    node_replicate(TXN_TOPIC, 1, 2);
    expect_recorded(DELETION_ABORTS);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(a_transaction_is_complete_when_every_marker_is_replicated),
        TEST(a_marker_follows_the_leader_of_its_partition),
        TEST(a_marker_waits_for_a_replica_that_is_not_created_yet),
        TEST(some_errors_settle_a_marker_and_a_fenced_coordinator_gives_up),
        TEST(the_next_coordinator_sends_each_marker_until_it_has_its_own_result),
        TEST(a_timeout_counts_from_the_first_partition_and_fences_the_producer),
        TEST(a_restored_coordinator_passes_the_epochs_in_the_logs),
        TEST(a_producer_whose_epochs_are_used_up_gets_one_new_id),
        TEST(open_transactions_are_listed_and_counted_and_only_idle_ids_expire),
        TEST(every_partition_gets_its_marker_whichever_allocation_fails),
        TEST(a_synced_completion_waits_for_the_next_transaction_or_its_timer),
        TEST(no_request_sees_that_a_completion_was_deferred),
        TEST(a_lost_completion_is_repeated_before_the_next_transaction),
        TEST(fencing_does_not_wrap_the_largest_epoch),
        TEST(a_marker_keeps_its_partition_while_it_waits_for_followers),
        TEST(grouping_by_topic_ignores_what_the_arena_already_holds),
        TEST(a_synced_commit_with_the_last_epoch_responds_with_the_new_id),
        TEST(a_deletion_records_only_a_replicated_decision),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
