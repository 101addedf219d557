/* A purge of the queue t, whose delay topic is w, succeeds only when no earlier job can still arrive. */
#define api_handle_delete_records handle_deletion
#define api_handle_purge_jobs     handle_job_purge
#include "broker/core/metadata/configs/queue_configs.h"
#include "broker/core/metadata/queue_guard.h"
#include "broker/core/partition/partition_log.h"
#include "broker/core/peers/in_cluster.h"
#include "broker/core/request/call_access.h"
#include "broker/core/request/error_map.h"
#include "broker/core/request/handlers.h"
#include "broker/core/request/lookup.h"
#include "broker/core/security/audit.h"
#include "broker/core/share/backlog.h"
#include "broker/core/share/queue_keeper.h"
#include "common/minmax.h"
#include "common/os/logger.h"
#include "msg/delete_records.h"
#include <inttypes.h>

#include "tests/sim/node/fake_calls.h"
#include "tests/sim/node/relaying.h"

#define RETRY_MS 10

static void note_response(const struct delete_records_response *response)
{
    const struct delete_records_response_partition_result *part = response->topics->partitions;

    note_action(script_text("%s%s", kafka_error_name(part->error_code),
                            part->refusal.length > 0 ? " explained" : ""));
}

static void skip_jobs(struct backlog_call *call)
{
    note_action(script_text("skip %d jobs", (int)node_offsets("t", 0).high_watermark));
    call->items->has_state = true;
    call->done(call);
}

#define call_respond(call, response)          note_response(response)
#define call_refuse(call, error)              note_action(kafka_error_name(error))
#define call_discard(call)                    note_action("discard")
#define call_set_cancel(call, handler)        ((call)->cancel = (handler))
#define call_image(call)                      arena_alloc((call)->arena, 1)
#define loop_timer_init(timer, handler)       ((void)0)
#define loop_timer_start(loop, timer, ms)     note_action("timer")
#define loop_timer_stop(loop, timer)          ((void)(timer))
#define audit_change(user, event, ...)        ((void)script_text(__VA_ARGS__))
#define share_backlog_submit(shares, call)    skip_jobs(call)
#define queue_keeper_hurry(shares, source)    ((void)0)
#define topic_is_of_queue(image, topic, part) str_equal_text(topic, (part) == QUEUE_DELAYED ? "w" : "t")
#include "broker/core/api/data/delete_records.c"
#include "broker/core/api/share/purge_jobs.c"

static int set_up(void **state)
{
    (void)state;
    fake_calls_open();
    node_relay = relay_new(&node.env, &node.disk.env, node.disk.env.workers, NULL, NULL);
    assert_int_equal(metadata_subscribe(node.env.metadata, relay_follow, node_relay), PST_OK);
    node_add_topic("w", "1");
    node_add_topic("t", "2");
    node_set_topic("w", "penstock.deliver.to", "t");
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    assert_null(calls.paused);
    relaying_close();
    return 0;
}

static void purge_topic(const char *topic, int32_t timeout_ms)
{
    static struct delete_records_request_partition partition;
    static struct delete_records_request_topic wanted = {.partitions = &partition, .partitions_count = 1};
    static struct delete_records_request request = {
        .topics = &wanted, .topics_count = 1, .purges_queue = true};

    wanted.name = str_of(topic);
    request.timeout_ms = timeout_ms;
    handle_deletion(new_call(&request, 2));
}

static void expect_no_purge(void)
{
    purge_topic("w", 0);
    assert_actions("loop, REQUEST_TIMED_OUT explained");
    assert_int_equal(node_offsets("w", 0).start, 0);
}

static void expect_purge(void)
{
    purge_topic("w", 0);
    assert_actions("loop, NONE");
    assert_true(node_offsets("w", 0).start > 0);
}

static void a_batch_without_a_response_is_sent_again_before_its_records_go(void **state)
{
    (void)state;
    node_produce("w", 0, "a");
    network_respond(2, API_PRODUCE, NULL);
    expect_no_purge();
    node_pass_ms(RETRY_MS);
    network_respond_produce(2, KAFKA_NOT_LEADER_OR_FOLLOWER);
    expect_no_purge();
    node_pass_ms(2 * RETRY_MS);
    assert_records(network_respond_produce(2, KAFKA_NONE), "a");
    expect_purge();
}

static void a_new_leader_waits_for_the_last_batch_of_the_old_one(void **state)
{
    (void)state;
    node_produce("w", 0, "a");
    network_respond_produce(2, KAFKA_KAFKA_STORAGE_ERROR);
    node_assign("w", 0, "1", "");
    node_assign("w", 0, "1", "1");
    network_respond_produce(2, KAFKA_KAFKA_STORAGE_ERROR);
    expect_no_purge();
    node_pass_ms(RETRY_MS);
    assert_records(network_respond_produce(2, KAFKA_NONE), "a");
    expect_purge();
}

static void a_purge_goes_on_when_the_batch_has_arrived(void **state)
{
    (void)state;
    node_produce("w", 0, "a");
    purge_topic("w", 1000);
    assert_actions("pause");
    network_respond_produce(2, KAFKA_NONE);
    end_pause();
    assert_actions("loop, NONE");
}

static void a_batch_that_a_full_target_has_refused_is_purged(void **state)
{
    (void)state;
    node_produce("w", 0, "a");
    network_respond_produce(2, KAFKA_KAFKA_STORAGE_ERROR);
    expect_purge();
    node_pass_ms(1000);
    assert_int_equal(network_pending(), 0);
}

static void a_delay_topic_without_its_link_needs_no_relay(void **state)
{
    (void)state;
    node_set_topic("w", "penstock.deliver.to", NULL);
    node_produce("w", 0, "a");
    expect_purge();
}

static void jobs_that_wait_for_a_replica_are_purged_too(void **state)
{
    (void)state;
    node_delete_topic("t");
    node_add_topic("t", "12");
    node_produce("t", 0, "a b");
    purge_topic("t", 0);
    assert_actions("REQUEST_TIMED_OUT explained");
    purge_topic("t", 1000);
    assert_actions("pause");
    node_replicate("t", 0, 2);
    node_produce("t", 0, "later");
    end_pause();
    assert_actions("skip 2 jobs, NONE");
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(a_batch_without_a_response_is_sent_again_before_its_records_go),
        TEST(a_new_leader_waits_for_the_last_batch_of_the_old_one),
        TEST(a_purge_goes_on_when_the_batch_has_arrived),
        TEST(a_batch_that_a_full_target_has_refused_is_purged),
        TEST(a_delay_topic_without_its_link_needs_no_relay),
        TEST(jobs_that_wait_for_a_replica_are_purged_too),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
