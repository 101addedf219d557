/* When DeleteRecords responds, and with what. */
#define api_handle_delete_records handle_deletion
#include "broker/core/metadata/configs/queue_configs.h"
#include "broker/core/metadata/queue_guard.h"
#include "broker/core/partition/partition_log.h"
#include "broker/core/peers/in_cluster.h"
#include "broker/core/request/call_access.h"
#include "broker/core/request/error_map.h"
#include "broker/core/request/handlers.h"
#include "broker/core/request/lookup.h"
#include "broker/core/security/audit.h"
#include "common/minmax.h"
#include "common/os/logger.h"
#include "msg/delete_records.h"
#include "protocol/error_codes.h"
#include <inttypes.h>

#include "broker/core/log/files/log_dir.h"
#include "common/array_length.h"
#include "tests/sim/node/fake_calls.h"
#include "tests/sim/node/records.h"

#include <errno.h>

static struct loop_timer *running_timer;
static void (*timer_expired)(struct loop_timer *timer);
static bool is_queue;

static void note_response(const struct call *call, const struct delete_records_response *response)
{
    assert_true(call->cancel == NULL);
    for (int32_t i = 0; i < response->topics_count; i++) {
        for (int32_t k = 0; k < response->topics[i].partitions_count; k++) {
            const struct delete_records_response_partition_result *part = &response->topics[i].partitions[k];

            note_action(script_text("%.*s-%d %s %d%s%s", STR_FORMAT(response->topics[i].name),
                                    part->partition_index, kafka_error_name(part->error_code),
                                    (int)part->low_watermark, part->is_purged ? " purged" : "",
                                    part->refusal.length > 0 ? " explained" : ""));
        }
    }
}

#define call_respond                          note_response
#define call_refuse(call, error)              note_action(kafka_error_name(error))
#define call_discard(call)                    note_action("discard")
#define call_set_cancel(call, handler)        ((call)->cancel = (handler))
#define call_image(call)                      arena_alloc((call)->arena, 1)
#define loop_timer_init(timer, handler)       (timer_expired = (handler))
#define loop_timer_start(loop, timer, ms)     (running_timer = (timer))
#define loop_timer_stop(loop, timer)          ((void)(timer), running_timer = NULL)
#define audit_change(...)                     note_action("audit")
#define api_handle_purge_jobs(call)           note_action("purge jobs")
#define topic_is_of_queue(image, topic, part) is_queue
#define queue_guard_holds_jobs(image, topic)  is_queue
#include "broker/core/api/data/delete_records.c"

static struct delete_records_request_partition wanted[2];
static struct delete_records_request_topic topics[2];
static struct delete_records_request sent;

static int set_up(void **state)
{
    (void)state;
    fake_calls_open();
    node_add_topic("t", "1 12 21");
    node_produce("t", 0, "a|b|c");
    node_produce("t", 1, "a|b|c");
    node_replicate("t", 1, 2);
    topics[0] = topics[1] = (struct delete_records_request_topic){
        .name = STR_LITERAL("t"), .partitions = wanted, .partitions_count = 1};
    sent = (struct delete_records_request){.topics = topics, .topics_count = 1, .timeout_ms = 100};
    is_queue = false;
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    assert_null(running_timer);
    node_close();
    return 0;
}

static struct call *delete_below(int32_t index, int64_t offset)
{
    struct call *call = new_call(&sent, 2);

    wanted[0] = (struct delete_records_request_partition){.partition_index = index, .offset = offset};
    faults_allow(true);
    handle_deletion(call);
    faults_allow(false);
    return call;
}

static void poll_after(int64_t ms)
{
    struct loop_timer *timer = running_timer;

    running_timer = NULL;
    node_pass_ms(ms);
    timer_expired(timer);
}

static void report_start(int64_t start_offset)
{
    struct follower_fetch fetch = {2, -1, -1, BROKER_EPOCH(2), 3, start_offset};
    struct epoch_end diverging;

    assert_int_equal(partition_handle_follower_fetch(node_partition("t", 1), &fetch, &diverging), KAFKA_NONE);
}

static void a_deletion_and_its_repeat_wait_for_the_followers(void **state)
{
    (void)state;
    delete_below(1, 2);
    assert_actions("audit, loop");
    report_start(1);
    poll_after(99);
    assert_actions("");
    poll_after(1);
    assert_actions("t-1 REQUEST_TIMED_OUT 1");
    delete_below(1, 2);
    assert_actions("audit, loop");
    report_start(2);
    poll_after(0);
    assert_actions("t-1 NONE 2");
}

static void a_wait_ends_with_the_connection_the_leadership_or_the_topic(void **state)
{
    struct call *call = delete_below(1, 2);

    (void)state;
    take_actions();
    call->cancel(call);
    assert_actions("discard");
    assert_null(running_timer);
    delete_below(1, 2);
    node_assign("t", 1, "12", "21");
    assert_actions("audit, loop, t-1 NOT_LEADER_OR_FOLLOWER -1");
    delete_below(0, 2);
    node_delete_topic("t");
    assert_actions("audit, loop, t-0 UNKNOWN_TOPIC_OR_PARTITION -1");
}

static void each_partition_has_its_own_result(void **state)
{
    (void)state;
    sent.topics_count = topics[0].partitions_count = 2;
    wanted[1] = (struct delete_records_request_partition){.partition_index = 1, .offset = 1};
    calls.step_length = 3;
    delete_below(0, 2);
    assert_actions("audit, audit, user worker, audit, loop");
    poll_after(100);
    assert_actions("t-0 NONE 2, t-1 REQUEST_TIMED_OUT 0, t-0 NONE 2");
    delete_below(0, 2)->is_disconnected = true;
    assert_actions("audit, user worker, REQUEST_TIMED_OUT");
    calls.is_stopping = true;
    delete_below(0, 3);
    assert_actions("REQUEST_TIMED_OUT");
}

static void expect_refusal(int32_t index, int64_t offset, const char *result)
{
    delete_below(index, offset);
    assert_actions(script_text("loop, t-%d %s", index, result));
    assert_int_equal(node_offsets("t", 0).start, 0);
}

static void a_refusal_deletes_nothing(void **state)
{
    (void)state;
    expect_refusal(0, 4, "OFFSET_OUT_OF_RANGE -1");
    expect_refusal(2, 0, "NOT_LEADER_OR_FOLLOWER -1");
    expect_refusal(3, 0, "UNKNOWN_TOPIC_OR_PARTITION -1");
    node_set_topic("t", "cleanup.policy", "compact");
    expect_refusal(0, 1, "POLICY_VIOLATION -1");
    node.disk.config.writer = LOG_WRITER_SOURCE;
    log_set_config(partition_log(node_partition("t", 0)), &node.disk.config);
    expect_refusal(0, 1, "POLICY_VIOLATION -1 explained");
    log_dir_set_stalled(node.dir, true);
    expect_refusal(0, 1, "KAFKA_STORAGE_ERROR -1");
    log_dir_set_stalled(node.dir, false);
    log_dir_fail(node.dir, "a test");
    expect_refusal(0, 1, "KAFKA_STORAGE_ERROR -1");
    node_partition("t", 0)->internal = true;
    expect_refusal(0, 1, "INVALID_TOPIC_EXCEPTION -1");
}

static void only_the_deletion_of_unfinished_jobs_causes_a_warning(void **state)
{
    static const struct {
        bool is_queue;
        int64_t finished, offset;
        unsigned warnings;
    } rows[] = {{false, 0, 1, 0}, {true, 0, 1, 0}, {true, 2, 2, 0}, {true, 2, 3, 1}};

    (void)state;
    calls.env.peers = NULL;
    node_set_topic("t", "cleanup.policy", "compact,delete");
    for (size_t i = 0; i < ARRAY_LENGTH(rows); i++) {
        is_queue = rows[i].is_queue;
        log_keep_from(partition_log(node_partition("t", 0)), rows[i].finished);
        delete_below(0, rows[i].offset);
        assert_actions(script_text("audit, t-0 NONE %d", (int)rows[i].offset));
        assert_int_equal(node_logged("queue.records_deleted"), rows[i].warnings);
    }
}

static void a_purge_deletes_all_records_of_one_delay_partition(void **state)
{
    (void)state;
    sent.purges_queue = true;
    delete_below(0, 0);
    assert_actions("purge jobs");
    is_queue = true;
    delete_below(0, 0);
    assert_actions("audit, loop, t-0 NONE 3 purged");
    assert_int_equal(node_logged("queue.records_deleted"), 0);
    delete_below(2, 0);
    assert_actions("loop, t-2 NOT_LEADER_OR_FOLLOWER -1");
    for (sent.topics_count = 1; sent.topics_count <= 2; sent.topics_count++) {
        topics[0].partitions_count = 3 - sent.topics_count;
        delete_below(0, 0);
        assert_actions("INVALID_REQUEST");
    }
}

static void a_partition_that_is_done_keeps_its_result(void **state)
{
    (void)state;
    node_add_topic("u", "1");
    node_produce("u", 0, "a");
    sent.topics_count = 2;
    wanted[1] = (struct delete_records_request_partition){.offset = 1};
    topics[1] = (struct delete_records_request_topic){
        .name = STR_LITERAL("u"), .partitions = &wanted[1], .partitions_count = 1};
    delete_below(1, 2);
    assert_actions("audit, audit, loop");
    node_delete_topic("u");
    poll_after(100);
    assert_actions("t-1 REQUEST_TIMED_OUT 0, u-0 NONE 1");
}

static void a_topic_without_a_cleanup_policy_allows_a_deletion(void **state)
{
    (void)state;
    node.disk.config.delete_expired = false;
    log_set_config(partition_log(node_partition("t", 0)), &node.disk.config);
    delete_below(0, 1);
    assert_actions("audit, loop, t-0 NONE 1");
}

static void purge_without_memory(void)
{
    const char *actions;

    is_queue = sent.purges_queue = true;
    delete_below(0, 0);
    actions = take_actions();
    if (faults_struck() != NULL && text_starts_with(faults_struck(), "arena"))
        assert_true(strcmp(actions, "fail: out of memory") == 0 && node_offsets("t", 0).start == 0);
    else if (strcmp(actions, "audit, loop, t-0 NONE 3 purged") != 0)
        assert_string_equal(actions, "loop, t-0 KAFKA_STORAGE_ERROR -1");
}

static void a_request_ends_once_whichever_allocation_fails(void **state)
{
    (void)state;
    faults_sweep(ENOMEM, purge_without_memory, set_up, tear_down);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(a_deletion_and_its_repeat_wait_for_the_followers),
        TEST(a_wait_ends_with_the_connection_the_leadership_or_the_topic),
        TEST(each_partition_has_its_own_result),
        TEST(a_refusal_deletes_nothing),
        TEST(only_the_deletion_of_unfinished_jobs_causes_a_warning),
        TEST(a_purge_deletes_all_records_of_one_delay_partition),
        TEST(a_partition_that_is_done_keeps_its_result),
        TEST(a_topic_without_a_cleanup_policy_allows_a_deletion),
        TEST(a_request_ends_once_whichever_allocation_fails),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
