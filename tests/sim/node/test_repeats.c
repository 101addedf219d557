/* A repeated request writes nothing, but its response must wait for the records of the first attempt. The
 * integration test test_repeats_during_sync sends Kafka's requests to a single node. */
#include "broker/core/coordinator/coordinator.h"
#include "broker/core/txn/kind.h"
#include "broker/core/txn/requests.h"
#include "tests/sim/node/faults.h"
#include "tests/sim/node/script_words.h"

#include "msg/init_producer_id.h"

#include <errno.h>

#define PENDING INT16_MAX

struct attempt {
    struct pending_ack ack;
    struct shard_request request;
    enum kafka_error error;
};

static struct coordinator *coordinator;
static struct file_ops files;
static bool lacks_descriptors;

static int open_unless_lacking(const char *path, int flags, mode_t mode)
{
    errno = EMFILE;
    return lacks_descriptors ? -1 : posix_files.open(path, flags, mode);
}

static int set_up(void **state)
{
    (void)state;
    node_open();
    files = *node.disk.env.files;
    files.open = open_unless_lacking;
    node.disk.env.files = &files;
    node_add_topic("t", "12");
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    if (coordinator != NULL)
        coordinator_stop(coordinator);
    node_stop();
    coordinator_free(coordinator);
    coordinator = NULL;
    node_close();
    return 0;
}

/* ---- a producer with acks=all ---- */

static void note_ack(struct pending_ack *ack, enum kafka_error error)
{
    CONTAINER_OF(ack, struct attempt, ack)->error = error;
}

static const struct attempt *produce(int sequence, enum append_outcome outcome)
{
    struct log_append append =
        script_batch(script_text("producer=1 sequence=%d a", sequence), 0, PARTITION_ANY_EPOCH);
    struct attempt *attempt = arena_alloc(node.arena, sizeof *attempt);

    partition_append_blocking(node_partition("t", 0), &append);
    assert_int_equal(append.outcome, outcome);
    *attempt = (struct attempt){.ack = pending_ack_of(&append), .error = PENDING};
    attempt->ack.done = note_ack;
    partition_await_ack(node_partition("t", 0), &attempt->ack);
    node_settle();
    return attempt;
}

static void a_retry_waits_for_the_followers_but_not_for_later_batches(void **state)
{
    const struct attempt *first = produce(0, APPEND_OK), *later = produce(1, APPEND_OK);
    const struct attempt *retry = produce(0, APPEND_DUPLICATE);
    struct follower_fetch fetch = {2, -1, -1, BROKER_EPOCH(2), .offset = 1};
    struct epoch_end diverging;

    (void)state;
    assert_int_equal(retry->error, PENDING);
    assert_int_equal(partition_handle_follower_fetch(node_partition("t", 0), &fetch, &diverging), KAFKA_NONE);
    assert_true(first->error == KAFKA_NONE && retry->error == KAFKA_NONE && later->error == PENDING);
    assert_int_equal(produce(0, APPEND_DUPLICATE)->error, KAFKA_NONE);
}

static void a_retry_waits_again_in_the_next_leader_epoch(void **state)
{
    const struct attempt *first = produce(0, APPEND_OK), *retry = produce(0, APPEND_DUPLICATE);

    (void)state;
    node_assign("t", 0, "12", "21");
    assert_true(first->error == KAFKA_NOT_LEADER_OR_FOLLOWER && retry->error == first->error);
    node_assign("t", 0, "12", "12");
    retry = produce(0, APPEND_DUPLICATE);
    assert_int_equal(retry->error, PENDING);
    node_replicate("t", 0, 2);
    assert_int_equal(retry->error, KAFKA_NONE);
}

static void a_retry_fails_with_the_sync_of_the_first_attempt(void **state)
{
    const struct attempt *first, *retry;

    (void)state;
    node_assign("t", 0, "1", "1");
    node_set_topic("t", "flush.messages", "1");
    node.holds_workers = true;
    first = produce(0, APPEND_OK);
    retry = produce(0, APPEND_DUPLICATE);
    assert_int_equal(retry->error, PENDING);
    failing.fdatasync_errno = EIO;
    node.holds_workers = false;
    node_settle();
    assert_true(first->error == KAFKA_KAFKA_STORAGE_ERROR && retry->error == first->error);
}

static void a_truncation_or_a_deletion_during_the_sync_acknowledges_nothing(void **state)
{
    (void)state;
    node_assign("t", 0, "1", "1");
    node_set_topic("t", "flush.messages", "1");
    for (int deletes = 0; deletes <= 1; deletes++) {
        const struct attempt *attempt;

        node.holds_workers = true;
        attempt = produce(0, APPEND_OK);
        if (deletes)
            node_delete_topic("t");
        else
            assert_int_equal(log_truncate(partition_log(node_partition("t", 0)), 0), PST_OK);
        node.holds_workers = false;
        node_settle();
        assert_int_equal(attempt->error, KAFKA_NOT_LEADER_OR_FOLLOWER);
    }
}

static void an_ack_ends_at_once_if_it_has_nothing_to_wait_for(void **state)
{
    struct attempt attempt = {.ack = {.end_offset = 1, .done = note_ack}, .error = PENDING};

    (void)state;
    produce(0, APPEND_OK);
    partition_await_ack(node_partition("t", 0), &attempt.ack);
    assert_int_equal(attempt.error, KAFKA_NONE);
}

/* ---- a coordinator that loads its log again after a failure ---- */

static bool give_producer_id(void *arg, int64_t *ret)
{
    (void)arg;
    *ret = 1;
    return true;
}

static void follow_image(void *arg, const struct metadata_image *image, const struct metadata_delta *delta)
{
    coordinator_image_coming(arg, image, delta);
    coordinator_image_changed(arg, image, delta);
}

static void start_coordinator(bool is_clustered)
{
    static const struct txn_context context = {.new_producer_id = give_producer_id};
    struct coordinator_settings settings = {.kind = &txn_shard_kind,
                                            .context = &context,
                                            .clock = node.env.clock,
                                            .options = &node.options,
                                            .partition_table = node.env.partition_table,
                                            .workers = node.disk.workers,
                                            .thread_count = 1,
                                            .is_clustered = is_clustered};

    assert_int_equal(coordinator_start(&settings, &coordinator), PST_OK);
    assert_int_equal(metadata_subscribe(node.env.metadata, follow_image, coordinator), PST_OK);
    node_add_topic(TXN_TOPIC, "1");
}

static void ignore_response(struct shard_request *request, const void *response)
{
    (void)request;
    (void)response;
}

static void note_sent(struct shard_request *request, enum kafka_error error)
{
    CONTAINER_OF(request, struct attempt, request)->error = error;
}

static const struct attempt *submit(void (*run)(struct shard *shard, struct shard_request *request))
{
    struct init_producer_id_request body = {.transactional_id = STR_LITERAL("a"),
                                            .transaction_timeout_ms = 1000,
                                            .producer_id = -1,
                                            .producer_epoch = -1};
    struct attempt *attempt = arena_alloc(node.arena, sizeof *attempt);

    *attempt = (struct attempt){.request = {.run = run,
                                            .body = &body,
                                            .version = 5,
                                            .arena = node.arena,
                                            .on_response = ignore_response,
                                            .sent = note_sent},
                                .error = PENDING};
    assert_int_equal(coordinator_submit(coordinator, 0, &attempt->request), KAFKA_NONE);
    node_settle();
    return attempt;
}

/* shard_done stands for a request that finds its change in the state already. */
static void repeat_after_a_failed_sync(bool is_clustered)
{
    start_coordinator(is_clustered);
    node_set_topic(TXN_TOPIC, "flush.messages", "1");
    lacks_descriptors = true; /* the first sync has to open the folder */
    assert_int_equal(submit(txn_init_producer)->error, KAFKA_NOT_COORDINATOR);
    assert_true(node_offsets(TXN_TOPIC, 0).end == 1 && node_offsets(TXN_TOPIC, 0).recovery_point == 0);
    node_pass_ms(1000);
    assert_int_not_equal(submit(shard_done)->error, KAFKA_NONE);
    lacks_descriptors = false;
    node_pass_ms(1000);
    assert_int_equal(submit(shard_done)->error, KAFKA_NONE);
    assert_int_equal(node_offsets(TXN_TOPIC, 0).recovery_point, 1);
}

static void a_single_node_confirms_no_state_whose_sync_has_failed(void **state)
{
    (void)state;
    repeat_after_a_failed_sync(false);
}

static void the_only_replica_confirms_no_state_whose_sync_has_failed(void **state)
{
    (void)state;
    repeat_after_a_failed_sync(true);
}

static void a_topic_without_syncs_needs_none_after_a_load(void **state)
{
    (void)state;
    node_turn_durability_off();
    start_coordinator(false);
    assert_int_equal(submit(txn_init_producer)->error, KAFKA_NONE);
    failing.pwritev_errno = ENOSPC;
    assert_int_equal(submit(txn_init_producer)->error, KAFKA_NOT_COORDINATOR);
    failing.pwritev_errno = 0;
    node_pass_ms(1000);
    assert_int_equal(submit(shard_done)->error, KAFKA_NONE);
    assert_int_equal(node_offsets(TXN_TOPIC, 0).recovery_point, 0);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(a_retry_waits_for_the_followers_but_not_for_later_batches),
        TEST(a_retry_waits_again_in_the_next_leader_epoch),
        TEST(a_retry_fails_with_the_sync_of_the_first_attempt),
        TEST(a_truncation_or_a_deletion_during_the_sync_acknowledges_nothing),
        TEST(a_single_node_confirms_no_state_whose_sync_has_failed),
        TEST(the_only_replica_confirms_no_state_whose_sync_has_failed),
        TEST(a_topic_without_syncs_needs_none_after_a_load),
        TEST(an_ack_ends_at_once_if_it_has_nothing_to_wait_for),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
