/* When Produce responds, and on which threads it appends the batches that the event loop cannot. */
#include "broker/core/api/data/produce.h"
#include "broker/core/api/data/produce_burst.h"
#include "broker/core/api/data/produce_install.h"
#include "broker/core/api/data/produce_outcome.h"
#include "broker/core/api/data/produce_pause.h"
#include "broker/core/api/data/produce_txn.h"
#include "broker/core/partition/partition_log.h"
#include "broker/core/replication/internal_producer.h"
#include "broker/core/request/call.h"
#include "broker/core/request/call_access.h"
#include "broker/core/request/handlers.h"
#include "broker/core/request/health.h"
#include "broker/core/request/session.h"
#include "broker/core/request/user_memory.h"
#include "common/bug.h"
#include "common/minmax.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"
#include "protocol/idempotency_key.h"
#include "protocol/record_batch.h"
#include <stdlib.h>

#include "broker/core/log/files/disk_backlog.h"
#include "broker/core/log/files/log_dir.h"
#include "broker/core/partition/append_error.h"
#include "common/array_length.h"
#include "tests/sim/node/fake_calls.h"
#include "tests/sim/node/records.h"

#include <errno.h>
#include <inttypes.h>

static struct burst {
    struct produce *first, **end;
    enum append_outcome outcome; /* of each append on the loop; APPEND_OK: that of the log */
    enum kafka_error refusal;    /* of the whole request */
    bool needs_verification, has_stale_log;
    int64_t queued_bytes;
    unsigned pauses;
    int64_t pause_us;
    int64_t shared_ns; /* the budget of the burst, which the next one uses up */
    bool has_busy_neighbour, may_send_key;
    void *frames;                   /* malloc'ed: the connection gives it away; NULL: it keeps its buffer */
    struct wire_records buffers[8]; /* the read buffer, which is overwritten after the burst */
    unsigned buffer_count;
} burst;

static bool join_burst(struct produce *produce)
{
    if (arena_alloc(node.arena, 1) == NULL)
        return false;
    burst.shared_ns = INT32_MAX;
    produce->budget.shared_ns = &burst.shared_ns;
    *burst.end = produce;
    burst.end = &produce->next;
    return true;
}

static void append_on_loop(struct produce *produce, struct partition *partition, struct log_append *append,
                           partition_produce_response *response)
{
    append->outcome = burst.outcome;
    if (burst.outcome == APPEND_OK)
        partition_append_blocking(partition, append);
    produce_take_outcome(produce, partition, append, response);
}

static void *take_frames(const struct conn *conn, const uint8_t *bytes)
{
    void *frames = burst.frames;

    assert_null(conn);
    assert_int_equal(bytes[offsetof(struct record_batch_header, magic)], RECORD_BATCH_MAGIC);
    burst.frames = NULL;
    if (frames != NULL)
        burst.buffer_count = 1; /* only the names of the first request are overwritten */
    return frames;
}

static void end_verification(struct call *call)
{
    struct produce *produce = call->state;

    assert_true(str_equal_text(produce->txn_id, "t") || produce->must_close);
    produce->delayed = produce->unverified;
    produce->unverified = NULL;
    produce_continue(produce);
}

static void note_response(const struct call *call, const struct produce_response *response)
{
    assert_int_equal(response->responses_count, 1);
    assert_true(call->version >= PRODUCE_BY_ID_FROM ? str_is_null(response->responses->name)
                                                    : str_equal_text(response->responses->name, "t"));
    for (int32_t i = 0; i < response->responses->partition_responses_count; i++) {
        const partition_produce_response *part = &response->responses->partition_responses[i];

        assert_true(part->error_code == KAFKA_NONE ||
                    (part->base_offset & part->log_append_time_ms & part->log_start_offset) == -1);
        note_action(part->error_code == KAFKA_NONE ? script_text("offset %d", (int)part->base_offset)
                                                   : kafka_error_name(part->error_code));
    }
}

static void copy_outcome(const struct log_append *append, partition_produce_response *response)
{
    response->error_code = error_of_append(append->outcome);
    response->base_offset = append->base_offset;
    response->log_append_time_ms = response->log_start_offset = response->error_code == KAFKA_NONE ? 0 : -1;
}

#define call_respond                     note_response
#define call_end_silently(call)          note_action("no response")
#define call_note_errors(call, response) note_action("count errors")
#define call_set_exclusive(call)         note_action("hold")
#define call_end_exclusive(call)         note_action("release")
#define call_after_resume(call, partition, handler)                                                          \
    (partition_unref(partition), fake_handoff("suspended", call, handler))
#define call_partition_by_id(...)                               KAFKA_NOT_LEADER_OR_FOLLOWER
#define call_may(call, ...)                                     str_equal_text((call)->client_id, "broker")
#define call_may_send_key(call)                                 burst.may_send_key
#define conn_has_busy_neighbour(conn)                           ((void)(conn), burst.has_busy_neighbour)
#define conn_take_frames(conn, bytes)                           take_frames(conn, bytes)
#define throttle_use(...)                                       note_action("charge")
#define user_memory_count_requests(principal, bytes)            (burst.queued_bytes += (bytes))
#define produce_burst_join(loop, produce)                       join_burst(produce)
#define produce_burst_add(loop, ...)                            append_on_loop(__VA_ARGS__)
#define produce_check_txns(call, request)                       burst.refusal
#define produce_check_txn(call, partition, append, ret)         (*(ret) = burst.needs_verification, KAFKA_NONE)
#define produce_verify_txn(produce)                             fake_handoff("verify", (produce)->call, end_verification)
#define produce_set_outcome(arena, partition, append, response) copy_outcome(append, response)
#define produce_slow_down(call, us)                             (burst.pauses++, burst.pause_us += (us))
#define produce_name_leaders(call, response)                    note_action("name leaders")
#define produce_has_stale_log(...)                              burst.has_stale_log
#define produce_install(call)                                   note_action("install")
#define arena_str_dup(arena, text)                              (arena_alloc(arena, 1) == NULL ? NULL : arena_str_dup(arena, text))
#include "broker/core/api/data/produce.c"

static int set_up(void **state)
{
    (void)state;
    fake_calls_open();
    node_add_topic("t", "12");
    burst = (struct burst){.end = &burst.first};
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    assert_int_equal(burst.queued_bytes, 0);
    node_close();
    return 0;
}

/* `batches` has the words of script_batch for at most two batches, with "|" between them. */
static struct call *new_produce(int16_t acks, const char *batches)
{
    static struct produce_request_partition_produce_data parts[2];
    static struct produce_request_topic_produce_data topic;
    static struct produce_request request;
    struct str name = str_of(script_text("t"));

    memset(parts, 0, sizeof parts);
    topic = (struct produce_request_topic_produce_data){.name = name, .partition_data = parts};
    request = (struct produce_request){.transactional_id = name,
                                       .acks = acks,
                                       .timeout_ms = 100,
                                       .topic_data = &topic,
                                       .topic_data_count = 1};
    burst.buffers[burst.buffer_count++] = (struct wire_records){.at = (const void *)name.at, .length = 1};
    for (char *rest = script_text("%s", batches); rest != NULL;) {
        struct log_append batch = script_batch(strsep(&rest, "|"), 0, -1);

        parts[topic.partition_data_count++].records = burst.buffers[burst.buffer_count++] =
            (struct wire_records){.at = batch.bytes, .length = batch.size_bytes};
    }
    return new_call(&request, 9);
}

static void end_burst_with(struct call *call)
{
    faults_allow(true);
    api_handle_produce(call);
    produce_end_all(burst.first);
    faults_suspend(true);
    burst.shared_ns = -1;
    burst.first = NULL;
    burst.end = &burst.first;
    for (; burst.buffer_count > 0; burst.buffer_count--)
        memset((void *)(uintptr_t)burst.buffers[burst.buffer_count - 1].at, 0,
               burst.buffers[burst.buffer_count - 1].length);
}

static struct call *send_produce(int16_t acks, const char *batches)
{
    struct call *call = new_produce(acks, batches);

    end_burst_with(call);
    return call;
}

static void only_acks_all_waits_for_the_followers_and_so_does_its_retry(void **state)
{
    (void)state;
    send_produce(0, "a");
    assert_actions("loop, no response");
    send_produce(1, "b");
    assert_actions("loop, offset 1");
    assert_int_equal(burst.pauses, 2);
    send_produce(-1, "producer=1 c");
    node_pass_ms(99);
    partition_tick(node_partition("t", 0));
    assert_actions("");
    node_pass_ms(1);
    partition_tick(node_partition("t", 0));
    assert_actions("loop, name leaders, REQUEST_TIMED_OUT");
    send_produce(-1, "producer=1 c | producer=1 c");
    assert_actions("");
    node_replicate("t", 0, 2);
    assert_actions("loop, offset 2, offset 2");
}

static void acks_1_waits_for_the_followers_during_a_stop(void **state)
{
    static struct health stopping = {.state = HEALTH_STOPPING};

    (void)state;
    calls.env.health = &stopping;
    send_produce(0, "a");
    assert_actions("loop, no response");
    send_produce(1, "b");
    assert_actions("");
    node_replicate("t", 0, 2);
    assert_actions("loop, offset 1");
}

static void a_failed_sync_fails_the_request_and_closes_a_connection_without_acks(void **state)
{
    (void)state;
    node_set_topic("t", "flush.messages", "1");
    send_produce(0, "a");
    assert_actions("loop, no response");
    failing.fdatasync_errno = EIO;
    send_produce(1, "b");
    assert_actions("loop, name leaders, KAFKA_STORAGE_ERROR");
    send_produce(0, "c");
    assert_actions("count errors, fail: a Produce request ");
}

static void delayed_batches_keep_their_order(void **state)
{
    (void)state;
    burst.outcome = APPEND_BLOCKS;
    api_handle_produce(new_produce(1, "a | b"));
    send_produce(-1, "c");
    assert_int_equal(burst.queued_bytes, 0);
    assert_actions("hold, hold, worker, loop, release, offset 0, offset 1, worker, loop, release");
    assert_int_equal(burst.pauses, 2);
    node_replicate("t", 0, 2);
    assert_actions("loop, offset 2");
    assert_int_equal(log_pause(partition_log(node_partition("t", 0))), PST_OK);
    send_produce(1, "d | e");
    run_step();
    log_resume(partition_log(node_partition("t", 0)));
    assert_actions("hold, worker, loop, suspended, worker, loop, release, offset 3, offset 4");
    burst.outcome = APPEND_SUSPENDED;
    send_produce(1, "f | g");
    assert_actions("hold, loop, suspended, worker, loop, release, offset 5, offset 6");
    burst.needs_verification = true;
    send_produce(1, "h | i");
    assert_actions("hold, verify, worker, loop, release, offset 7, offset 8");
    assert_log("t", 0, "a|b|c|d|e|f|g|h|i");
}

/* A batch that needs another codec exceeds every budget. */
static struct call *send_costly_requests(void)
{
    struct call *first = new_produce(1, "a | b");

    node_set_topic("t", "compression.type", "gzip");
    api_handle_produce(first);
    burst.outcome = APPEND_BLOCKS;
    send_produce(1, "c");
    burst.outcome = APPEND_OK;
    assert_int_equal(burst.queued_bytes, 200);
    return first;
}

static void costly_batches_are_appended_in_the_turns_of_their_user(void **state)
{
    (void)state;
    calls.step_length = 1;
    send_costly_requests();
    assert_actions("hold, hold, user worker, user worker, loop, release, offset 0, offset 1, user worker, "
                   "loop, release, offset 2");
    burst.outcome = APPEND_BLOCKS;
    calls.step_length = 0;
    send_produce(1, "d | e");
    assert_actions("hold, worker, user worker, loop, release, offset 3, offset 4");
}

static void a_disconnection_or_a_stop_drops_the_later_requests_too(void **state)
{
    (void)state;
    send_costly_requests()->is_disconnected = true;
    assert_actions("hold, hold, user worker, loop, fail: the client disconn, fail: the client disconn");
    calls.is_stopping = true;
    send_costly_requests();
    assert_actions("hold, hold, user worker, loop, fail: the broker stopped, fail: the broker stopped");
    calls.is_stopping = false;
    send_costly_requests();
    run_step();
    calls.is_stopping = true;
    assert_actions("hold, hold, user worker, loop, release, offset 0, offset 1, fail: the broker stopped");
}

static void only_the_dead_letters_of_a_broker_pass_on_a_full_disk(void **state)
{
    (void)state;
    for (int lacking = 0; lacking <= 3; lacking++) {
        struct call *call =
            new_produce(1, script_text("epoch=%d a", lacking == 1 ? -1 : INTERNAL_PRODUCE_EPOCH));

        call->client_id = str_of(lacking == 2 ? "client" : "broker");
        node_partition("t", 0)->takes_dead_letters = lacking != 3;
        burst.outcome = APPEND_BLOCKS;
        end_burst_with(call);
        assert_int_equal(((struct produce *)call->state)->delayed->append.is_progress, lacking == 0);
        take_actions();
    }
}

static void a_response_names_each_partition_with_its_own_error(void **state)
{
    struct call *call = new_produce(1, "a | b");
    const struct produce_request *request = call->request;
    const struct produce_response_topic_produce_response *topic;

    (void)state;
    request->topic_data->partition_data[1].index = 7;
    request->topic_data->topic_id = node_topic_id("t");
    end_burst_with(call);
    assert_actions("loop, name leaders, offset 0, UNKNOWN_TOPIC_OR_PARTITION");
    topic = ((struct produce *)call->state)->response.responses;
    assert_true(topic->partition_responses[1].index == 7 &&
                topic->partition_responses[1].current_leader.leader_id == -1);
    assert_true(uuid_equal(&topic->topic_id, &request->topic_data->topic_id));
    send_produce(2, "cut=1 a | b");
    assert_actions("name leaders, INVALID_RECORD, INVALID_REQUIRED_ACKS");
    send_produce(-2, "a");
    assert_actions("name leaders, INVALID_REQUIRED_ACKS");
    node_partition("t", 0)->internal = true;
    send_produce(1, "a");
    call = new_produce(1, "b");
    call->client_id = STR_LITERAL("__admin_client");
    end_burst_with(call);
    assert_actions("name leaders, INVALID_TOPIC_EXCEPTION, loop, offset 1");
}

static void the_records_are_checked_after_the_topic_and_before_the_leader(void **state)
{
    static const char *const results[] = {"INVALID_RECORD, NOT_LEADER_OR_FOLLOWER",
                                          "UNKNOWN_TOPIC_ID, UNKNOWN_TOPIC_ID",
                                          "PRODUCER_FENCED, PRODUCER_FENCED"};

    (void)state;
    for (int i = 0; i < 3; i++) {
        struct call *call = new_produce(1, "cut=1 a | b");

        call->version = PRODUCE_BY_ID_FROM;
        burst.has_stale_log = i == 1;
        burst.refusal = i == 2 ? KAFKA_PRODUCER_FENCED : KAFKA_NONE;
        end_burst_with(call);
        assert_actions(script_text("name leaders, %s", results[i]));
    }
}

static struct wire_records *records_of(const struct call *call)
{
    return &((const struct produce_request *)call->request)->topic_data->partition_data->records;
}

static void missing_records_and_other_formats_are_refused(void **state)
{
    struct call *call = new_produce(1, "a | at=16 xor=3 b");

    (void)state;
    *records_of(call) = (struct wire_records){.length = 69};
    end_burst_with(call);
    assert_actions("name leaders, INVALID_RECORD, INVALID_RECORD");
    send_produce(1, "at=16 xor=1 a | cut=60 b");
    assert_actions("name leaders, CORRUPT_MESSAGE, INVALID_RECORD");
    assert_int_equal(node_offsets("t", 0).end, 0);
}

static void only_a_batch_with_a_key_needs_the_quota_for_keys(void **state)
{
    const char *batches = script_text("producer=%" PRId64 " a | b", PRODUCER_IDS_OF_KEYS);

    (void)state;
    send_produce(1, batches);
    assert_actions("loop, name leaders, THROTTLING_QUOTA_EXCEEDED, offset 0");
    send_produce(2, batches);
    assert_actions("name leaders, INVALID_REQUIRED_ACKS, INVALID_REQUIRED_ACKS");
    burst.may_send_key = true;
    send_produce(1, batches);
    assert_actions("loop, offset 1, offset 2");
}

static void a_disk_that_is_behind_slows_the_connection_down(void **state)
{
    const int64_t backlog_bytes = INT64_C(1) << 36;

    (void)state;
    disk_backlog_add(log_dir_backlog(node.dir), backlog_bytes);
    send_produce(1, "a | b");
    assert_actions("loop, offset 0, offset 1");
    assert_true(burst.pause_us > 0);
    assert_int_equal(burst.pause_us, 2 * log_dir_pause_us(node.dir, DISK_PRODUCER, 69));
    disk_backlog_add(log_dir_backlog(node.dir), -backlog_bytes);
}

static void a_large_write_leaves_the_loop_only_if_other_clients_wait(void **state)
{
    static struct session session;
    static const struct {
        size_t request_bytes;
        bool has_session, has_busy_neighbour, leaves;
    } rows[] = {{QUICK_WRITE_BYTES + 1, true, true, true},
                {QUICK_WRITE_BYTES, true, true, false},
                {QUICK_WRITE_BYTES + 1, true, false, false},
                {QUICK_WRITE_BYTES + 1, false, true, false}};

    (void)state;
    for (size_t i = 0; i < ARRAY_LENGTH(rows); i++) {
        struct call *call = new_produce(1, "bytes=700000 a");

        call->request_bytes = rows[i].request_bytes;
        call->session = rows[i].has_session ? &session : NULL;
        burst.has_busy_neighbour = rows[i].has_busy_neighbour;
        end_burst_with(call);
        assert_int_equal(strstr(take_actions(), "user worker") != NULL, rows[i].leaves);
    }
}

static void delayed_batches_stay_in_a_buffer_that_the_connection_gives_away(void **state)
{
    static struct session session;

    (void)state;
    for (int i = 0; i < 3; i++) {
        struct call *call = new_produce(1, "a");
        const uint8_t *bytes = records_of(call)->at;
        const struct produce *produce;

        call->session = &session;
        burst.outcome = i == 1 ? APPEND_SUSPENDED : APPEND_BLOCKS;
        burst.needs_verification = i == 2;
        faults_note_blocks(true);
        burst.frames = malloc(1);
        faults_note_blocks(false);
        end_burst_with(call);
        produce = call->state;
        assert_ptr_equal((i == 0   ? produce->delayed
                          : i == 1 ? produce->suspended
                                   : produce->unverified)
                             ->append.bytes,
                         bytes);
        assert_non_null(strstr(take_actions(), script_text("offset %d", i)));
        assert_int_equal(faults_take_leaks(), 0);
    }
}

static void a_request_without_a_transaction_keeps_its_null_id(void **state)
{
    struct call *call = new_produce(-1, "a");

    (void)state;
    ((struct produce_request *)(uintptr_t)call->request)->transactional_id = str_null();
    end_burst_with(call);
    assert_true(str_is_null(((struct produce *)call->state)->txn_id));
    node_replicate("t", 0, 2);
    assert_actions("loop, offset 0");
}

static void a_negative_timeout_ends_the_wait_at_once(void **state)
{
    struct call *call = new_produce(-1, "a");

    (void)state;
    /* The deadline must not become 0, which means none. */
    ((struct produce_request *)(uintptr_t)call->request)->timeout_ms =
        (int32_t)(-node.disk.clock.now_us / 1000);
    end_burst_with(call);
    node_settle(); /* the wait for the followers begins after the sync */
    partition_tick(node_partition("t", 0));
    assert_actions("loop, name leaders, REQUEST_TIMED_OUT");
}

static void a_request_that_is_complete_does_not_wait_for_a_delayed_one(void **state)
{
    (void)state;
    burst.outcome = APPEND_BLOCKS;
    api_handle_produce(new_produce(1, "a"));
    send_produce(2, "b");
    assert_actions("name leaders, INVALID_REQUIRED_ACKS, hold, worker, loop, release, offset 0");
}

static int way; /* on which the batch reaches the log */

static void produce_without_memory(void)
{
    static const enum append_outcome outcomes[] = {APPEND_OK, APPEND_BLOCKS, APPEND_SUSPENDED, APPEND_OK};
    const char *early, *actions;

    burst.outcome = outcomes[way];
    burst.needs_verification = way == 3;
    send_produce(-1, "producer=1 a");
    early = take_actions();
    assert_null(strstr(early, "offset"));
    node_replicate("t", 0, 2);
    actions = script_text("%s, %s", early, take_actions());
    assert_int_equal((strstr(actions, "offset 0") != NULL) + (strstr(actions, "fail") != NULL) +
                         (strstr(actions, "NOT_ENOUGH_REPLICAS") != NULL) +
                         (strstr(actions, "UNKNOWN_SERVER_ERROR") != NULL),
                     1);
    if (strstr(actions, "hold") == NULL) /* otherwise the batch may be dropped, which is no error */
        assert_null(strstr(actions, "loop, fail")); /* the errors are counted first */
    if (strstr(actions, "offset 0") != NULL)
        assert_log("t", 0, "a");
    if (strstr(actions, "NOT_ENOUGH_REPLICAS") != NULL && text_starts_with(faults_struck(), "arena")) {
        send_produce(1, "producer=1 sequence=1 b"); /* it must not overtake the retry */
        assert_non_null(strstr(take_actions(), "OUT_OF_ORDER"));
    }
}

static void a_lack_of_memory_acknowledges_nothing_early(void **state)
{
    (void)state;
    for (way = 0; way < 4; way++)
        faults_sweep(ENOMEM, produce_without_memory, set_up, tear_down);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(only_acks_all_waits_for_the_followers_and_so_does_its_retry),
        TEST(acks_1_waits_for_the_followers_during_a_stop),
        TEST(a_failed_sync_fails_the_request_and_closes_a_connection_without_acks),
        TEST(delayed_batches_keep_their_order),
        TEST(costly_batches_are_appended_in_the_turns_of_their_user),
        TEST(a_disconnection_or_a_stop_drops_the_later_requests_too),
        TEST(only_the_dead_letters_of_a_broker_pass_on_a_full_disk),
        TEST(a_response_names_each_partition_with_its_own_error),
        TEST(the_records_are_checked_after_the_topic_and_before_the_leader),
        TEST(missing_records_and_other_formats_are_refused),
        TEST(only_a_batch_with_a_key_needs_the_quota_for_keys),
        TEST(a_disk_that_is_behind_slows_the_connection_down),
        TEST(a_large_write_leaves_the_loop_only_if_other_clients_wait),
        TEST(delayed_batches_stay_in_a_buffer_that_the_connection_gives_away),
        TEST(a_request_without_a_transaction_keeps_its_null_id),
        TEST(a_negative_timeout_ends_the_wait_at_once),
        TEST(a_lack_of_memory_acknowledges_nothing_early),
        TEST(a_request_that_is_complete_does_not_wait_for_a_delayed_one),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
