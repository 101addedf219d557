/* The transaction coordinator's state machine, with an in-memory log and markers that are only recorded. */
#include "broker/core/txn/admin.h"
#include "broker/core/txn/kind.h"
#include "broker/core/txn/markers.h"
#include "broker/core/txn/requests.h"
#include "protocol/error_codes.h"
#include "tests/harness/c/group_fixture.h"

#include "msg/describe_transactions.h"
#include "msg/end_txn.h"
#include "msg/init_producer_id.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#define COMPLETION_MS 10 /* for which the coordinator may defer the record of a completion */

#define MARKS_MAX     16

static struct group_fixture fixture;

static struct world {
    int64_t next_id; /* -1 if no id is available */
    enum txn_marking marking;
    /* Many transactions end in one turn, so the records of the first ones are not yet in the log. */
    bool many;
    unsigned count;
    struct {
        char topic[32];
        int32_t index;
        struct txn_marker marker;
    } marks[MARKS_MAX];
} world;

static bool new_producer_id(void *arg, int64_t *ret)
{
    (void)arg;
    *ret = world.next_id;
    if (world.next_id < 0)
        return false;
    world.next_id++;
    return true;
}

static enum txn_marking write_txn_marker(void *arg, struct shard *shard, struct str id, struct str topic,
                                         int32_t index, const struct txn_marker *marker)
{
    const struct txn *txn = txn_find(shard, id);

    (void)arg;
    assert_true(txn_is_ending(txn));
    if (!world.many)
        assert_int_equal(shard->records.length, 0); /* the decision is in the log before any marker */
    if (world.count == MARKS_MAX)
        return world.marking;
    snprintf(world.marks[world.count].topic, sizeof world.marks[0].topic, "%.*s", STR_FORMAT(topic));
    world.marks[world.count].index = index;
    world.marks[world.count++].marker = *marker;
    return world.marking;
}

static const struct txn_context context = {.new_producer_id = new_producer_id,
                                           .write_txn_marker = write_txn_marker};

static int setup(void **state)
{
    (void)state;
    world = (struct world){.next_id = 1000, .marking = TXN_MARKED};
    group_fixture_init_kind(&fixture, &txn_shard_kind, &context);
    fixture.syncs_at_once = true;
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    group_fixture_free(&fixture);
    return 0;
}

/* ---- producer requests ---- */

struct producer {
    int64_t id;
    int16_t epoch;
};

static int16_t init(const char *id, const struct producer *claim, struct producer *ret)
{
    struct init_producer_id_request request;
    struct fixture_call *call;
    int16_t error;

    message_init(&init_producer_id_request_schema, &request);
    request.transactional_id = str_of(id);
    request.transaction_timeout_ms = 60000;
    if (claim != NULL) {
        request.producer_id = claim->id;
        request.producer_epoch = claim->epoch;
    }
    call = fixture_run(&fixture, txn_init_producer, &request, 5, &init_producer_id_response_schema);
    error = call->error;
    if (error == KAFKA_NONE) {
        const struct init_producer_id_response *response = call->response;

        *ret = (struct producer){response->producer_id, response->producer_epoch};
    }
    fixture_call_free(call);
    return error;
}

static struct producer begin(const char *id)
{
    struct producer producer;

    assert_int_equal(init(id, NULL, &producer), KAFKA_NONE);
    return producer;
}

static int16_t add(const char *id, const struct producer *producer, const char *topic, int32_t index,
                   bool verify, int16_t version)
{
    struct txn_named_partition partition = {.topic = str_of(topic), .index = index};
    struct txn_partitions_wanted wanted = {.txn_id = str_of(id),
                                           .producer_id = producer->id,
                                           .producer_epoch = producer->epoch,
                                           .verify_only = verify,
                                           .version = version,
                                           .partitions = &partition,
                                           .count = 1};
    struct fixture_call *call = fixture_run(&fixture, txn_add_partitions, &wanted, 0, NULL);
    int16_t error = call->error;

    fixture_call_free(call);
    return error != KAFKA_NONE ? error : partition.error;
}

/* In version 5, which bumps the epoch, the response has the producer's next id and epoch. */
static struct fixture_call *send_end_txn(const char *id, const struct producer *producer, bool commit,
                                         int16_t version)
{
    struct end_txn_request request;

    message_init(&end_txn_request_schema, &request);
    request.transactional_id = str_of(id);
    request.producer_id = producer->id;
    request.producer_epoch = producer->epoch;
    request.committed = commit;
    return fixture_run_copy(&fixture, txn_end, &end_txn_request_schema, &request, version,
                            &end_txn_response_schema);
}

static int16_t end(const char *id, struct producer *producer, bool commit, int16_t version)
{
    struct fixture_call *call = send_end_txn(id, producer, commit, version);
    const struct end_txn_response *response = call->response;
    int16_t error = call->error;

    if (error == KAFKA_NONE && version >= END_VERSION_EPOCHS)
        *producer = (struct producer){response->producer_id, response->producer_epoch};
    fixture_call_free(call);
    return error;
}

static const char *state_of(const char *id)
{
    const struct txn *txn = txn_find(fixture.shard, str_of(id));

    return txn == NULL ? "none" : txn_state_name(txn->state);
}

#define EPOCHS 2 /* transaction.version of newer clients */

static void open_txn(const char *id, const struct producer *producer, int16_t version)
{
    assert_int_equal(add(id, producer, "t", 0, false, version), KAFKA_NONE);
    assert_int_equal(add(id, producer, "t", 1, false, version), KAFKA_NONE);
}

/* ---- InitProducerId ---- */

static void every_init_bumps_the_epoch(void **state)
{
    struct producer first = begin("a");
    struct producer second = begin("a");

    (void)state;
    assert_int_equal(first.id, 1000);
    assert_int_equal(first.epoch, 0);
    assert_int_equal(second.id, 1000);
    assert_int_equal(second.epoch, 1);
    group_fixture_restart(&fixture);
    assert_int_equal(begin("a").epoch, 2);
    assert_int_equal(begin("b").id, 1001);
}

static void a_producer_with_the_current_epoch_continues_and_an_older_one_is_fenced(void **state)
{
    struct producer old = begin("a");
    struct producer next;
    struct producer again;
    struct producer stranger = {77, 0};

    (void)state;
    assert_int_equal(init("a", &old, &next), KAFKA_NONE);
    assert_int_equal(next.epoch, 1);
    assert_int_equal(init("a", &old, &again), KAFKA_NONE); /* a retry after a lost response */
    assert_int_equal(again.epoch, 1);
    begin("a");
    assert_int_equal(init("a", &old, &again), KAFKA_PRODUCER_FENCED);
    assert_int_equal(init("a", &next, &again), KAFKA_PRODUCER_FENCED);
    assert_int_equal(init("a", &stranger, &again), KAFKA_PRODUCER_FENCED);
}

static void an_exhausted_epoch_brings_a_new_producer_id(void **state)
{
    struct producer producer = begin("a");

    (void)state;
    txn_find(fixture.shard, STR_LITERAL("a"))->epoch = TXN_EPOCH_LAST;
    world.next_id = -1;
    assert_int_equal(init("a", NULL, &producer), KAFKA_COORDINATOR_LOAD_IN_PROGRESS);
    world.next_id = 2000;
    producer = begin("a");
    assert_int_equal(producer.id, 2000);
    assert_int_equal(producer.epoch, 0);

    /* the same happens when ending a transaction bumps the epoch */
    txn_find(fixture.shard, STR_LITERAL("a"))->epoch = TXN_EPOCH_LAST;
    producer.epoch = TXN_EPOCH_LAST;
    open_txn("a", &producer, EPOCHS);
    assert_int_equal(end("a", &producer, true, 5), KAFKA_NONE);
    assert_int_equal(producer.id, 2001);
    assert_int_equal(producer.epoch, 0);
    assert_int_equal(world.marks[0].marker.producer_id, 2000);
    assert_int_equal(world.marks[0].marker.producer_epoch, INT16_MAX);
    producer = (struct producer){2000, TXN_EPOCH_LAST}; /* a retry after a lost response */
    assert_int_equal(end("a", &producer, true, 5), KAFKA_NONE);
    assert_int_equal(producer.id, 2001);
}

static void a_new_producer_aborts_what_the_old_one_has_left_open(void **state)
{
    struct producer old = begin("a");
    struct producer next;

    (void)state;
    open_txn("a", &old, 0);
    assert_int_equal(init("a", NULL, &next), KAFKA_CONCURRENT_TRANSACTIONS);
    assert_int_equal(world.count, 2);
    assert_false(world.marks[0].marker.commit);
    assert_string_equal(state_of("a"), "CompleteAbort");
    assert_int_equal(end("a", &old, true, 4), KAFKA_PRODUCER_FENCED);
    assert_int_equal(init("a", NULL, &next), KAFKA_NONE);
    assert_int_equal(next.epoch, 2);
}

static void timeouts_have_limits(void **state)
{
    static const int32_t refused[] = {0, -1, 900001};
    struct init_producer_id_request request;

    (void)state;
    message_init(&init_producer_id_request_schema, &request);
    request.transactional_id = STR_LITERAL("a");
    for (size_t i = 0; i < sizeof refused / sizeof refused[0]; i++) {
        struct fixture_call *call;

        request.transaction_timeout_ms = refused[i];
        call = fixture_run(&fixture, txn_init_producer, &request, 5, &init_producer_id_response_schema);
        assert_int_equal(call->error, KAFKA_INVALID_TRANSACTION_TIMEOUT);
        fixture_call_free(call);
    }
}

/* ---- partitions ---- */

static void only_the_current_producer_adds_partitions(void **state)
{
    struct producer producer = begin("a");
    struct producer stranger = {77, 0};
    struct producer old = producer;

    (void)state;
    producer = begin("a");
    assert_int_equal(add("", &producer, "t", 0, false, 0), KAFKA_INVALID_REQUEST);
    assert_int_equal(add("b", &producer, "t", 0, false, 0), KAFKA_INVALID_PRODUCER_ID_MAPPING);
    assert_int_equal(add("a", &stranger, "t", 0, false, 0), KAFKA_INVALID_PRODUCER_ID_MAPPING);
    assert_int_equal(add("a", &old, "t", 0, false, 0), KAFKA_PRODUCER_FENCED);
    assert_string_equal(state_of("a"), "Empty");
    assert_int_equal(add("a", &producer, "t", 0, false, 0), KAFKA_NONE);
    assert_string_equal(state_of("a"), "Ongoing");
}

static void a_partition_is_verified_only_while_it_is_in_the_transaction(void **state)
{
    struct producer producer = begin("a");
    unsigned writes;

    (void)state;
    assert_int_equal(add("a", &producer, "t", 0, true, 0), KAFKA_TRANSACTION_ABORTABLE);
    open_txn("a", &producer, 0);
    writes = fixture.writes;
    assert_int_equal(add("a", &producer, "t", 0, true, 0), KAFKA_NONE);
    assert_int_equal(add("a", &producer, "t", 0, false, 0), KAFKA_NONE);
    assert_int_equal(add("a", &producer, "t", 2, true, 0), KAFKA_TRANSACTION_ABORTABLE);
    assert_int_equal(fixture.writes, writes);
    assert_int_equal(end("a", &producer, true, 4), KAFKA_NONE);
    assert_int_equal(add("a", &producer, "t", 0, true, 0), KAFKA_TRANSACTION_ABORTABLE);
}

/* ---- EndTxn ---- */

static void a_transaction_ends_with_a_marker_for_each_partition(void **state)
{
    struct producer producer = begin("a");

    (void)state;
    open_txn("a", &producer, 0);
    assert_int_equal(end("a", &producer, true, 4), KAFKA_NONE);
    group_fixture_wait(&fixture, COMPLETION_MS);
    assert_string_equal(state_of("a"), "CompleteCommit");
    assert_int_equal(world.count, 2);
    for (unsigned i = 0; i < 2; i++) {
        assert_string_equal(world.marks[i].topic, "t");
        assert_int_equal(world.marks[i].marker.producer_id, producer.id);
        assert_int_equal(world.marks[i].marker.producer_epoch, 0);
        assert_true(world.marks[i].marker.commit);
    }
    assert_int_equal(world.marks[0].index + world.marks[1].index, 1);
    open_txn("a", &producer, EPOCHS);
    assert_int_equal(end("a", &producer, false, 5), KAFKA_NONE);
    assert_int_equal(producer.epoch, 1);
    assert_int_equal(world.marks[2].marker.producer_epoch, 1);
    assert_int_equal(world.marks[2].marker.version, EPOCHS);
    assert_false(world.marks[2].marker.commit);
}

/* Kafka's table for clients whose epoch is bumped, and the rules for the other clients. */
static void a_transaction_ends_as_its_state_and_epoch_allow(void **state)
{
    enum before { EMPTY, ABORTED, COMMITTED };
    enum {
        FENCED = KAFKA_PRODUCER_FENCED,
        INVALID = KAFKA_INVALID_TXN_STATE,
        OK = KAFKA_NONE,
    };
    static const struct {
        enum before before;
        int16_t version;
        bool is_retry; /* sent with the previous epoch */
        bool commit;
        int16_t error;
        int16_t raised; /* how much this EndTxn bumps the epoch */
    } rows[] = {
        {EMPTY, 5, true, false, FENCED, 0},       {EMPTY, 5, false, false, OK, 1},
        {EMPTY, 5, true, true, FENCED, 0},        {EMPTY, 5, false, true, INVALID, 0},
        {ABORTED, 5, true, false, OK, 0},         {ABORTED, 5, false, false, OK, 1},
        {ABORTED, 5, true, true, INVALID, 0},     {ABORTED, 5, false, true, INVALID, 0},
        {COMMITTED, 5, true, false, INVALID, 0},  {COMMITTED, 5, false, false, OK, 1},
        {COMMITTED, 5, true, true, OK, 0},        {COMMITTED, 5, false, true, INVALID, 0},
        {EMPTY, 4, false, false, INVALID, 0},     {EMPTY, 4, false, true, INVALID, 0},
        {ABORTED, 4, false, false, OK, 0},        {ABORTED, 4, false, true, INVALID, 0},
        {COMMITTED, 4, false, false, INVALID, 0}, {COMMITTED, 4, false, true, OK, 0},
        {COMMITTED, 4, true, true, FENCED, 0},
    };

    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        char id[8];
        struct producer producer;
        int16_t epoch;

        snprintf(id, sizeof id, "%zu", i);
        begin(id);
        producer = begin(id);
        if (rows[i].before != EMPTY) {
            open_txn(id, &producer, rows[i].version >= 5 ? EPOCHS : 0);
            assert_int_equal(end(id, &producer, rows[i].before == COMMITTED, rows[i].version), KAFKA_NONE);
        }
        epoch = producer.epoch;
        producer.epoch = (int16_t)(epoch - rows[i].is_retry);
        world.count = 0;
        if (end(id, &producer, rows[i].commit, rows[i].version) != rows[i].error)
            fail_msg("row %zu", i);
        assert_int_equal(txn_find(fixture.shard, str_of(id))->epoch, epoch + rows[i].raised);
        assert_int_equal(world.count, 0);
    }
}

static void a_marker_that_cannot_be_written_is_tried_again(void **state)
{
    struct producer producer = begin("a");

    (void)state;
    open_txn("a", &producer, 0);
    world.marking = TXN_MARK_FAILED;
    assert_int_equal(end("a", &producer, true, 4), KAFKA_NONE); /* decided; the client need not wait */
    assert_string_equal(state_of("a"), "PrepareCommit");
    assert_int_equal(end("a", &producer, true, 4), KAFKA_CONCURRENT_TRANSACTIONS);
    assert_int_equal(add("a", &producer, "t", 0, false, 0), KAFKA_CONCURRENT_TRANSACTIONS);
    assert_int_equal(init("a", NULL, &producer), KAFKA_CONCURRENT_TRANSACTIONS);
    group_fixture_wait(&fixture, 1000);
    assert_string_equal(state_of("a"), "PrepareCommit");
    world.marking = TXN_MARKED;
    world.count = 0;
    group_fixture_wait(&fixture, 1000);
    assert_string_equal(state_of("a"), "CompleteCommit");
    assert_int_equal(world.count, 2);
}

static void report(int32_t index, int16_t epoch, bool written)
{
    struct txn_marked_partition marked = {.shard_serial = fixture.shard->serial,
                                          .txn_id = STR_LITERAL("a"),
                                          .topic = STR_LITERAL("t"),
                                          .index = index,
                                          .marker = {.producer_id = 1000, .producer_epoch = epoch},
                                          .written = written};

    fixture_call_free(fixture_run(&fixture, txn_marked, &marked, 0, NULL));
}

static void end_txn_waits_for_markers_in_flight(void **state)
{
    struct producer producer = begin("a");
    struct fixture_call *call;

    (void)state;
    open_txn("a", &producer, 0);
    world.marking = TXN_MARK_PENDING;
    call = send_end_txn("a", &producer, true, 4);
    assert_false(call->sent);
    report(0, 0, true);
    report(0, 0, true);
    assert_false(call->sent);
    report(1, 7, true); /* belongs to another transaction */
    assert_false(call->sent);
    report(1, 0, false); /* retried, but the client does not wait */
    assert_true(call->sent);
    fixture_call_free(call);
    world.count = 0;
    group_fixture_wait(&fixture, 1000);
    assert_int_equal(world.count, 1);
    report(1, 0, true);
    assert_string_equal(state_of("a"), "CompleteCommit");
}

static void a_late_result_does_not_count_for_the_next_transaction(void **state)
{
    struct producer producer = begin("a");
    struct txn_marked_partition late = {.shard_serial = fixture.shard->serial,
                                        .txn_id = STR_LITERAL("a"),
                                        .topic = STR_LITERAL("t"),
                                        .marker = {.producer_id = 1000},
                                        .written = true};
    struct fixture_call *call;

    (void)state;
    open_txn("a", &producer, 0);
    world.marking = TXN_MARK_PENDING;
    call = send_end_txn("a", &producer, true, 4);
    world.marking = TXN_MARKED;
    group_fixture_restart(&fixture);
    fixture_call_free(call);
    group_fixture_wait(&fixture, 1000);
    assert_string_equal(state_of("a"), "CompleteCommit");
    open_txn("a", &producer, 0);
    world.marking = TXN_MARK_PENDING;
    call = send_end_txn("a", &producer, true, 4);
    report(1, 0, true);
    fixture_call_free(fixture_run(&fixture, txn_marked, &late, 0, NULL));
    assert_string_equal(state_of("a"), "PrepareCommit");
    report(0, 0, true);
    group_fixture_wait(&fixture, COMPLETION_MS);
    assert_string_equal(state_of("a"), "CompleteCommit");
    fixture_call_free(call);
}

static void a_fenced_coordinator_leaves_the_transaction_to_the_next(void **state)
{
    struct producer producer = begin("a");
    struct txn_marked_partition marked = {.shard_serial = fixture.shard->serial,
                                          .txn_id = STR_LITERAL("a"),
                                          .topic = STR_LITERAL("t"),
                                          .index = 1,
                                          .marker = {.producer_id = 1000},
                                          .fenced = true};
    struct fixture_call *call;

    (void)state;
    open_txn("a", &producer, 0);
    world.marking = TXN_MARK_PENDING;
    call = send_end_txn("a", &producer, true, 4);
    report(0, 0, true);
    fixture_call_free(fixture_run(&fixture, txn_marked, &marked, 0, NULL));
    world.count = 0;
    group_fixture_wait(&fixture, 1000);
    assert_true(call->sent); /* the decision is committed */
    fixture_call_free(call);
    assert_int_equal(world.count, 0);
    assert_string_equal(state_of("a"), "PrepareCommit");
    world.marking = TXN_MARK_FENCED;
    group_fixture_restart(&fixture);
    group_fixture_wait(&fixture, 1000);
    assert_int_equal(world.count, 2);
    assert_string_equal(state_of("a"), "PrepareCommit");
    world.marking = TXN_MARKED;
    group_fixture_restart(&fixture);
    group_fixture_wait(&fixture, 1000);
    assert_string_equal(state_of("a"), "CompleteCommit");
}

/* ---- time ---- */

static void a_transaction_that_takes_too_long_is_aborted(void **state)
{
    struct producer producer = begin("a");

    (void)state;
    open_txn("a", &producer, 0);
    group_fixture_wait(&fixture, 30000);
    group_fixture_restart(&fixture);
    group_fixture_wait(&fixture, 29999);
    assert_string_equal(state_of("a"), "Ongoing");
    group_fixture_wait(&fixture, 10);
    assert_string_equal(state_of("a"), "CompleteAbort");
    assert_int_equal(world.count, 2);
    assert_int_equal(world.marks[0].marker.producer_epoch, 1); /* its late batches are rejected */
    assert_int_equal(end("a", &producer, true, 4), KAFKA_PRODUCER_FENCED);
}

static void unused_ids_expire(void **state)
{
    struct producer producer = begin("a");
    int64_t day_ms = 24 * 3600 * INT64_C(1000);

    (void)state;
    begin("b");
    group_fixture_wait(&fixture, 6 * day_ms);
    open_txn("a", &producer, 0);
    world.marking = TXN_MARK_FAILED;
    end("a", &producer, true, 4);
    world.marking = TXN_MARK_PENDING; /* forever */
    group_fixture_wait(&fixture, day_ms + 3600 * 1000);
    assert_string_equal(state_of("b"), "none");
    group_fixture_wait(&fixture, 1 * day_ms);
    /* an id never expires while its transaction is ending */
    assert_string_equal(state_of("a"), "PrepareCommit");
    group_fixture_restart(&fixture);
    assert_string_equal(state_of("b"), "none");
}

/* ---- restarts and failures ---- */

static void a_decision_is_carried_out_after_a_restart(void **state)
{
    struct producer producer = begin("a");

    (void)state;
    open_txn("a", &producer, EPOCHS);
    world.marking = TXN_MARK_FAILED;
    assert_int_equal(end("a", &producer, true, 5), KAFKA_NONE);
    world.marking = TXN_MARKED;
    world.count = 0;
    group_fixture_restart(&fixture);
    assert_string_equal(state_of("a"), "PrepareCommit");
    group_fixture_wait(&fixture, 0);
    assert_int_equal(shard_flush(fixture.shard), KAFKA_NONE);
    assert_int_equal(world.count, 2);
    assert_true(world.marks[0].marker.commit);
    assert_int_equal(world.marks[0].marker.producer_epoch, 1);
    assert_string_equal(state_of("a"), "CompleteCommit");
    group_fixture_restart(&fixture);
    assert_string_equal(state_of("a"), "CompleteCommit");
    open_txn("a", &producer, EPOCHS);
    assert_int_equal(end("a", &producer, true, 5), KAFKA_NONE);
    assert_int_equal(producer.epoch, 2);
}

/* Together their records exceed the batch size limit. */
static void any_number_of_transactions_ends_in_one_turn(void **state)
{
    char id[30001] = {0};

    (void)state;
    memset(id, 'x', sizeof id - 1);
    world.marking = TXN_MARK_FAILED;
    for (id[0] = 'A'; id[0] <= 'Z' + 20; id[0]++) {
        struct producer producer = begin(id);

        open_txn(id, &producer, 0);
        assert_int_equal(end(id, &producer, true, 4), KAFKA_NONE);
    }
    world.marking = TXN_MARKED;
    world.many = true;
    group_fixture_restart(&fixture);
    assert_int_equal(shard_flush(fixture.shard), KAFKA_NONE);
    for (id[0] = 'A'; id[0] <= 'Z' + 20; id[0]++)
        assert_string_equal(state_of(id), "CompleteCommit");
}

static void a_transaction_may_have_more_partitions_than_a_full_batch_has_room_for(void **state)
{
    enum { TOPICS = 40 };
    struct producer producer = begin("a");
    char topic[250];

    (void)state;
    fixture.env.batch_bytes_max = 8192;
    memset(topic, 't', sizeof topic - 1);
    topic[sizeof topic - 1] = '\0';
    for (int i = 0; i < TOPICS; i++) {
        topic[0] = (char)('A' + i);
        assert_int_equal(add("a", &producer, topic, 0, false, 0), KAFKA_NONE);
    }
    group_fixture_restart(&fixture);
    assert_string_equal(state_of("a"), "Ongoing");
    assert_int_equal(txn_find(fixture.shard, STR_LITERAL("a"))->partitions.count, TOPICS);
}

static void a_failed_write_has_no_effect(void **state)
{
    struct producer producer = begin("a");

    (void)state;
    open_txn("a", &producer, 0);
    fixture.write_error = KAFKA_NOT_COORDINATOR;
    assert_int_equal(end("a", &producer, true, 4), KAFKA_NOT_COORDINATOR);
    assert_int_equal(world.count, 0);
    fixture.write_error = KAFKA_NONE;
    assert_string_equal(state_of("a"), "Ongoing");
    assert_int_equal(end("a", &producer, true, 4), KAFKA_NONE);
}

static void without_enough_replicas_nothing_changes(void **state)
{
    struct producer producer = begin("a");
    struct producer next;
    unsigned writes;

    (void)state;
    open_txn("a", &producer, EPOCHS);
    writes = fixture.writes;
    fixture.lacks_replicas = true;
    assert_int_equal(init("a", NULL, &next), KAFKA_COORDINATOR_NOT_AVAILABLE);
    assert_int_equal(init("new", NULL, &next), KAFKA_COORDINATOR_NOT_AVAILABLE);
    assert_int_equal(add("a", &producer, "t", 7, false, EPOCHS), KAFKA_COORDINATOR_NOT_AVAILABLE);
    assert_int_equal(add("a", &producer, "t", 0, false, EPOCHS), KAFKA_NONE); /* already in the transaction */
    assert_int_equal(end("a", &producer, true, END_VERSION_EPOCHS), KAFKA_COORDINATOR_NOT_AVAILABLE);
    group_fixture_wait(&fixture, 70000); /* past the transaction timeout */
    assert_string_equal(state_of("a"), "Ongoing");
    assert_string_equal(state_of("new"), "none");
    assert_int_equal(fixture.writes, writes);
    fixture.lacks_replicas = false;
    group_fixture_wait(&fixture, 2000);
    assert_string_equal(state_of("a"), "CompleteAbort");
}

static void a_described_transaction_names_its_partitions(void **state)
{
    struct producer producer = begin("a");
    struct str id = STR_LITERAL("a");
    const struct describe_transactions_response_transaction_state *response;
    struct fixture_call *call;

    (void)state;
    open_txn("a", &producer, 0);
    assert_int_equal(add("a", &producer, "s", 3, false, 0), KAFKA_NONE);
    call =
        fixture_run(&fixture, txn_describe, &id, 0, &describe_transactions_response_transaction_state_schema);
    response = call->response;
    assert_true(str_equal_text(response->transaction_state, "Ongoing"));
    assert_int_equal(response->topics_count, 2);
    assert_true(str_equal_text(response->topics[0].topic, "s"));
    assert_int_equal(response->topics[0].partitions[0], 3);
    assert_int_equal(response->topics[1].partitions_count, 2);
    fixture_call_free(call);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(every_init_bumps_the_epoch),
        TEST(a_producer_with_the_current_epoch_continues_and_an_older_one_is_fenced),
        TEST(an_exhausted_epoch_brings_a_new_producer_id),
        TEST(a_new_producer_aborts_what_the_old_one_has_left_open),
        TEST(timeouts_have_limits),
        TEST(only_the_current_producer_adds_partitions),
        TEST(a_partition_is_verified_only_while_it_is_in_the_transaction),
        TEST(a_transaction_ends_with_a_marker_for_each_partition),
        TEST(a_transaction_ends_as_its_state_and_epoch_allow),
        TEST(a_marker_that_cannot_be_written_is_tried_again),
        TEST(a_late_result_does_not_count_for_the_next_transaction),
        TEST(a_fenced_coordinator_leaves_the_transaction_to_the_next),
        TEST(end_txn_waits_for_markers_in_flight),
        TEST(a_transaction_that_takes_too_long_is_aborted),
        TEST(unused_ids_expire),
        TEST(a_decision_is_carried_out_after_a_restart),
        TEST(any_number_of_transactions_ends_in_one_turn),
        TEST(a_transaction_may_have_more_partitions_than_a_full_batch_has_room_for),
        TEST(a_failed_write_has_no_effect),
        TEST(without_enough_replicas_nothing_changes),
        TEST(a_described_transaction_names_its_partitions),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
