/* A shard whose partition has followers: no client learns of a change before the followers have it. */
#include "broker/core/txn/admin.h"
#include "broker/core/txn/kind.h"
#include "broker/core/txn/requests.h"
#include "protocol/error_codes.h"
#include "tests/harness/c/group_fixture.h"

#include "msg/describe_transactions.h"
#include "msg/end_txn.h"
#include "msg/init_producer_id.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static struct group_fixture fixture;
static int64_t last_id;
static unsigned marks;

static bool new_producer_id(void *arg, int64_t *ret)
{
    (void)arg;
    *ret = ++last_id;
    return true;
}

static enum txn_marking write_txn_marker(void *arg, struct shard *shard, struct str id, struct str topic,
                                         int32_t index, const struct txn_marker *marker)
{
    (void)arg;
    (void)shard;
    (void)id;
    (void)topic;
    (void)index;
    (void)marker;
    marks++;
    return TXN_MARKED;
}

static const struct txn_context context = {.new_producer_id = new_producer_id,
                                           .write_txn_marker = write_txn_marker};

static int setup(void **state)
{
    (void)state;
    last_id = marks = 0;
    group_fixture_init_kind(&fixture, &txn_shard_kind, &context);
    fixture.replicas_lag = true;
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    group_fixture_free(&fixture);
    return 0;
}

static void commit_all(void)
{
    group_fixture_commit(&fixture, fixture.log_end, shard_flushed_turn(fixture.shard));
}

static struct fixture_call *send_init(const char *id)
{
    struct init_producer_id_request request;

    message_init(&init_producer_id_request_schema, &request);
    request.transactional_id = str_of(id);
    request.transaction_timeout_ms = 60000;
    return fixture_run(&fixture, txn_init_producer, &request, 5, &init_producer_id_response_schema);
}

static struct fixture_call *send_describe(const char *id)
{
    struct str body = str_of(id);

    return fixture_run(&fixture, txn_describe, &body, 0,
                       &describe_transactions_response_transaction_state_schema);
}

static void check_end(struct fixture_call *call, enum kafka_error error)
{
    assert_true(call->sent);
    assert_int_equal(call->error, error);
    fixture_call_free(call);
}

static void responses_wait_for_the_followers(void **state)
{
    struct fixture_call *first = send_init("a");
    int64_t first_end = fixture.log_end;
    uint64_t first_turn = shard_flushed_turn(fixture.shard);
    struct fixture_call *reader = send_describe("a");
    struct fixture_call *second = send_init("b");
    struct fixture_call *unknown = send_describe("c");

    (void)state;
    assert_false(first->sent);
    assert_false(reader->sent); /* it has read uncommitted state */
    group_fixture_commit(&fixture, first_end, first_turn);
    assert_false(reader->sent || second->sent || unknown->sent);
    check_end(first, KAFKA_NONE);
    commit_all();
    check_end(reader, KAFKA_NONE);
    check_end(second, KAFKA_NONE);
    check_end(unknown, KAFKA_TRANSACTIONAL_ID_NOT_FOUND);
    check_end(send_describe("b"), KAFKA_NONE); /* no write is pending */
}

static void reads_after_the_last_write_complete_with_it(void **state)
{
    struct fixture_call *writer = send_init("a");
    int64_t end = fixture.log_end;
    uint64_t turn = shard_flushed_turn(fixture.shard);
    struct fixture_call *reader = send_describe("a");

    (void)state;
    group_fixture_commit(&fixture, end, turn);
    check_end(writer, KAFKA_NONE);
    check_end(reader, KAFKA_NONE);
}

/* Opens a transaction with partitions, and requests its commit. */
static struct fixture_call *send_end_txn(void)
{
    struct txn_named_partition partition = {.topic = STR_LITERAL("t")};
    struct txn_partitions_wanted wanted = {.txn_id = STR_LITERAL("a"),
                                           .producer_id = 1,
                                           .version = TXN_VERSION_EPOCHS,
                                           .partitions = &partition,
                                           .count = 1};
    struct end_txn_request request;
    struct fixture_call *call = send_init("a");

    commit_all();
    check_end(call, KAFKA_NONE);
    call = fixture_run(&fixture, txn_add_partitions, &wanted, 0, NULL);
    commit_all();
    check_end(call, KAFKA_NONE);
    message_init(&end_txn_request_schema, &request);
    request.transactional_id = STR_LITERAL("a");
    request.producer_id = 1;
    request.committed = true;
    return fixture_run_copy(&fixture, txn_end, &end_txn_request_schema, &request, END_VERSION_EPOCHS,
                            &end_txn_response_schema);
}

static void markers_wait_for_the_decision(void **state)
{
    struct fixture_call *call = send_end_txn();

    (void)state;
    assert_int_equal(marks, 0);
    commit_all();
    assert_int_equal(marks, 1);
    assert_false(call->sent); /* the CompleteCommit record must be committed too */
    commit_all();
    check_end(call, KAFKA_NONE);
}

static void a_new_leader_carries_out_what_the_old_one_has_decided(void **state)
{
    struct fixture_call *call = send_end_txn();

    (void)state;
    group_fixture_restart(&fixture);
    check_end(call, KAFKA_NOT_COORDINATOR);
    shard_await(fixture.shard, fixture.log_end);
    group_fixture_wait(&fixture, 1000);
    assert_int_equal(marks, 0); /* the followers might not have the decision yet */
    commit_all();
    assert_int_equal(marks, 1);
}

static void lost_leadership_fails_all_requests(void **state)
{
    struct fixture_call *writer = send_init("a");
    struct fixture_call *reader = send_describe("b");

    (void)state;
    group_fixture_restart(&fixture);
    check_end(writer, KAFKA_NOT_COORDINATOR);
    check_end(reader, KAFKA_TRANSACTIONAL_ID_NOT_FOUND);
}

static void clients_do_not_wait_forever(void **state)
{
    struct fixture_call *late = send_init("a");
    uint64_t turn = shard_flushed_turn(fixture.shard);
    struct fixture_call *next = send_describe("a");

    (void)state;
    shard_fail_responses(fixture.shard, turn, KAFKA_COORDINATOR_NOT_AVAILABLE);
    check_end(late, KAFKA_COORDINATOR_NOT_AVAILABLE);
    assert_false(next->sent);
    commit_all();
    check_end(next, KAFKA_NONE); /* the write still takes effect */
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(responses_wait_for_the_followers, setup, teardown),
        cmocka_unit_test_setup_teardown(reads_after_the_last_write_complete_with_it, setup, teardown),
        cmocka_unit_test_setup_teardown(markers_wait_for_the_decision, setup, teardown),
        cmocka_unit_test_setup_teardown(a_new_leader_carries_out_what_the_old_one_has_decided, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(lost_leadership_fails_all_requests, setup, teardown),
        cmocka_unit_test_setup_teardown(clients_do_not_wait_forever, setup, teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
