/* A broker gets jobs for a partition that it leads, or that another broker leads. */
#include "broker/services/queue/produce_attempt.h"
#include "tests/sim/node/network.h"
#include "tests/sim/node/records.h"

static bool is_done;

static void note_done(struct produce_attempt *attempt)
{
    (void)attempt;
    is_done = true;
}

static enum kafka_error forward_job(enum kafka_error of_leader)
{
    const struct api_env api = {
        .node_id = NODE_ID, .metadata = node.env.metadata, .peers = node.env.peers, .clock = node.env.clock};
    struct wire_records job = records_at(0, 0, "job");
    struct attempted_batch batch = {
        .topic = STR_LITERAL("q"), .bytes = (uint8_t *)(uintptr_t)job.at, .size_bytes = (uint32_t)job.length};
    struct produce_attempt attempt = {
        .api = &api, .arena = node.arena, .batches = &batch, .count = 1, .done = note_done};
    struct produce_response_partition_produce_response result = {
        .error_code = of_leader, .current_leader = {.leader_id = -1, .leader_epoch = -1}};
    struct produce_response_topic_produce_response topic = {
        .name = batch.topic, .partition_responses = &result, .partition_responses_count = 1};
    const struct produce_request *request;

    is_done = false;
    produce_attempt_begin(&attempt);
    node_settle();
    request = network_request(2, API_PRODUCE);
    assert_int_equal(request->acks, -1);
    assert_records(request->topic_data->partition_data->records, "job");
    assert_false(is_done);
    network_respond(2, API_PRODUCE, &(struct produce_response){.responses = &topic, .responses_count = 1});
    assert_true(is_done && batch.may_be_stored);
    return batch.error;
}

static void a_job_is_confirmed_only_when_all_replicas_have_it(void **state)
{
    (void)state;
    node_open();
    node_add_topic("q", "23");
    assert_int_equal(forward_job(KAFKA_NONE), KAFKA_NONE);
    assert_int_equal(forward_job(KAFKA_REQUEST_TIMED_OUT), KAFKA_REQUEST_TIMED_OUT);
    node_stop();
    node_close();
}

static enum kafka_error append_job(void (*end_wait)(void))
{
    const struct api_env api = {.node_id = NODE_ID,
                                .metadata = node.env.metadata,
                                .partition_table = node.env.partition_table,
                                .peers = node.env.peers,
                                .clock = node.env.clock};
    struct wire_records job = records_at(0, 0, "job");
    struct attempted_batch batch = {
        .topic = STR_LITERAL("q"), .bytes = (uint8_t *)(uintptr_t)job.at, .size_bytes = (uint32_t)job.length};
    struct produce_attempt attempt = {.api = &api,
                                      .user = &principal_anonymous,
                                      .arena = node.arena,
                                      .batches = &batch,
                                      .count = 1,
                                      .done = note_done};

    is_done = false;
    produce_attempt_begin(&attempt);
    node_settle();
    assert_false(is_done);
    end_wait();
    assert_true(is_done && batch.may_be_stored);
    return batch.error;
}

static void replicate_job(void)
{
    node_replicate("q", 0, 2);
}

static void pass_timeout(void)
{
    node_pass_ms(INTERNAL_PRODUCE_TIMEOUT_MS);
    partition_tick(node_partition("q", 0));
}

static void elect_follower(void)
{
    node_assign("q", 0, "12", "21");
}

static void the_leader_confirms_no_job_that_its_follower_lacks(void **state)
{
    (void)state;
    node_open();
    node_add_topic("q", "12");
    assert_int_equal(append_job(replicate_job), KAFKA_NONE);
    assert_int_equal(append_job(pass_timeout), KAFKA_REQUEST_TIMED_OUT);
    assert_int_equal(append_job(elect_follower), KAFKA_NOT_LEADER_OR_FOLLOWER);
    node_stop();
    node_close();
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_job_is_confirmed_only_when_all_replicas_have_it),
                                       cmocka_unit_test(the_leader_confirms_no_job_that_its_follower_lacks)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
