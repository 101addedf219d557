/* How a coordinator puts records into batches, and what its clients learn when a write fails or waits. The
 * shard has no state, so that each request can write exactly what the test needs. */
#include "broker/core/coordinator/coordinator.h"
#include "protocol/txn_marker.h"
#include "tests/sim/node/faults.h"
#include "tests/sim/node/records.h"
#include "tests/sim/node/script_words.h"

#include "msg/init_producer_id.h"

#include <errno.h>

#define PENDING      INT16_MAX
#define TOPIC        "state"
/* What the outbox reckons with for one record of this test: its overhead, its key and its value. */
#define RECORD_BYTES (32 + 8 + 8)

static struct coordinator *coordinator;
static struct shard *loaded;
static int16_t producer_epoch;
static void (*on_commit)(struct shard *shard); /* runs once; may be NULL */

static enum pst_status open_shard(struct shard *shard)
{
    (void)shard;
    return PST_OK;
}

static enum pst_status skip_record(struct shard *shard, const struct record_batch_info *batch,
                                   const struct record *record)
{
    (void)batch;
    (void)record;
    return open_shard(shard);
}

static void note_loaded(struct shard *shard)
{
    loaded = shard;
}

static void note_commit(struct shard *shard)
{
    void (*run)(struct shard * shard) = on_commit;

    on_commit = NULL;
    if (run != NULL)
        run(shard);
}

static void follow_image(void *arg, const struct metadata_image *image, const struct metadata_delta *delta)
{
    coordinator_image_coming(arg, image, delta);
    coordinator_image_changed(arg, image, delta);
}

static int set_up(void **state)
{
    static const struct shard_kind kind = {.topic = TOPIC,
                                           .name = TOPIC,
                                           .open = open_shard,
                                           .replay = skip_record,
                                           .loaded = note_loaded,
                                           .committed = note_commit};
    struct coordinator_settings settings = {
        .kind = &kind, .options = &node.options, .thread_count = 1, .is_clustered = true};

    (void)state;
    node_open();
    producer_epoch = 0;
    settings.clock = node.env.clock;
    settings.partition_table = node.env.partition_table;
    settings.workers = node.disk.workers;
    assert_int_equal(coordinator_start(&settings, &coordinator), PST_OK);
    assert_int_equal(metadata_subscribe(node.env.metadata, follow_image, coordinator), PST_OK);
    node_add_topic(TOPIC, "1");
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    failing.disk_end = 0;
    coordinator_stop(coordinator);
    node_stop();
    coordinator_free(coordinator);
    node_close();
    return 0;
}

static enum kafka_error run_step(struct shard *shard, const char *step)
{
    const struct message_schema *schema = &init_producer_id_request_schema;
    const struct init_producer_id_request fields = {.producer_id = -1, .producer_epoch = -1};
    struct txn_marker marker = {.producer_id = 1, .producer_epoch = producer_epoch};

    if (strcmp(step, "put") == 0 || strcmp(step, "delete") == 0)
        shard_write(shard, 0, schema, &fields, *step == 'p' ? schema : NULL, 0, &fields);
    else if (strcmp(step, "end") == 0)
        shard_end_operation(shard);
    else if (strcmp(step, "split") == 0)
        shard_end_operation_if_large(shard);
    else if (strcmp(step, "sync") == 0)
        shard->wants_sync = true;
    else if (strcmp(step, "fail") == 0)
        shard_fail(shard, KAFKA_UNKNOWN_SERVER_ERROR);
    else if (strcmp(step, "bad_version") == 0)
        shard_write(shard, 0, schema, &fields, schema, INT16_MAX, &fields);
    else if (strcmp(step, "resign") == 0)
        shard_fail(shard, KAFKA_NOT_LEADER_OR_FOLLOWER);
    else if (strcmp(step, "check") == 0)
        return shard_commit(shard) ? KAFKA_NONE : KAFKA_MESSAGE_TOO_LARGE;
    else if (strcmp(step, "full") == 0)
        return shard_is_full(shard) ? KAFKA_MESSAGE_TOO_LARGE : KAFKA_NONE;
    else if (text_ends_with(step, "txn"))
        return shard_commit_txn(shard, 1, producer_epoch, strcmp(step, "late_txn") == 0 ? 99 : 0);
    else if (text_ends_with(step, "marker")) {
        marker.sync = strcmp(step, "synced_marker") == 0 ? MARKER_SYNC_ALWAYS : marker.sync;
        marker.coordinator_epoch = strcmp(step, "old_marker") != 0;
        return shard_write_marker(shard, &marker);
    }
    return KAFKA_NONE;
}

struct client {
    struct shard_request request;
    enum kafka_error error;
};

static void run_steps(struct shard *shard, struct shard_request *request)
{
    enum kafka_error error = KAFKA_NONE;

    for (char *steps = script_text("%s", (const char *)request->body); steps != NULL && error == KAFKA_NONE;)
        error = run_step(shard, strsep(&steps, " "));
    shard_refuse(shard, request, error);
}

static void note_sent(struct shard_request *request, enum kafka_error error)
{
    CONTAINER_OF(request, struct client, request)->error = error;
}

static const struct client *submit(const char *steps)
{
    struct client *client = arena_alloc(node.arena, sizeof *client);

    *client =
        (struct client){.request = {.run = run_steps, .body = steps, .sent = note_sent}, .error = PENDING};
    assert_int_equal(coordinator_submit(coordinator, 0, &client->request), KAFKA_NONE);
    node_settle();
    return client;
}

/* Returns the number of records in each batch, with a "t" after those of a transaction. */
static const char *batches_from(int64_t offset)
{
    const char *text = "";

    while (offset < node_offsets(TOPIC, 0).end) {
        struct record_batch_info batch = records_info(node_read_from(TOPIC, 0, offset));

        text = script_text("%s%d%s", text, batch.record_count,
                           (batch.attributes & RECORD_BATCH_TRANSACTIONAL) != 0 ? "t" : "");
        offset = batch.last_offset + 1;
    }
    return text;
}

static void expect_batches(const char *steps, enum kafka_error error, const char *batches)
{
    int64_t offset = node_offsets(TOPIC, 0).end;

    print_message("%s\n", steps);
    assert_int_equal(submit(steps)->error, error);
    assert_string_equal(batches_from(offset), batches);
}

static void limit_batches(uint32_t size_bytes)
{
    ((struct shard_env *)(uintptr_t)loaded->env)->batch_bytes_max = size_bytes;
}

static void an_operation_is_never_split_between_batches(void **state)
{
    const uint32_t stored_bytes = 23, queued_bytes = 28; /* of one record in a batch, and in the outbox */

    (void)state;
    limit_batches(RECORD_BATCH_HEADER_BYTES + 2 * RECORD_BYTES);
    expect_batches("check split put put check", KAFKA_NONE, "2");
    limit_batches(RECORD_BATCH_HEADER_BYTES + 2 * RECORD_BYTES - 1);
    expect_batches("put delete check put put check", KAFKA_MESSAGE_TOO_LARGE, "2");
    expect_batches("put put txn", KAFKA_MESSAGE_TOO_LARGE, "");
    limit_batches(RECORD_BATCH_HEADER_BYTES + stored_bytes + RECORD_BYTES);
    expect_batches("put put put end put end put end put", KAFKA_NONE, "321");
    limit_batches(2 * queued_bytes);
    expect_batches("put split put split put", KAFKA_NONE, "21");
    expect_batches("put full end put full", KAFKA_MESSAGE_TOO_LARGE, "11");
}

static void a_fenced_producer_does_not_disturb_other_clients(void **state)
{
    (void)state;
    producer_epoch = 1;
    expect_batches("txn put end put put txn put end marker", KAFKA_NONE, "12t11t");
    expect_batches("put late_txn", KAFKA_INVALID_TXN_STATE, "");
    expect_batches("old_marker", KAFKA_TRANSACTION_COORDINATOR_FENCED, "");
    producer_epoch = 0;
    expect_batches("put end put txn", KAFKA_INVALID_PRODUCER_EPOCH, "1");
    producer_epoch = 1;
    expect_batches("put txn", KAFKA_NONE, "1t");
    producer_epoch = 2;
    expect_batches("put txn", KAFKA_COORDINATOR_LOAD_IN_PROGRESS, "");
    assert_int_equal(loaded->end_offset, node_offsets(TOPIC, 0).end);
    expect_batches("put", KAFKA_NONE, "1");
}

static void a_failed_shard_writes_nothing(void **state)
{
    static const char *const requests[] = {"put fail check", "put fail txn", "put end fail marker"};

    (void)state;
    for (int i = 0; i < 3; i++) {
        expect_batches(requests[i], i == 0 ? KAFKA_NOT_COORDINATOR : KAFKA_UNKNOWN_SERVER_ERROR, "");
        node_pass_ms(1000);
    }
    log_become_follower(partition_log(node_partition(TOPIC, 0)));
    expect_batches("put txn fail", KAFKA_NOT_COORDINATOR, "");
    assert_int_equal(node_logged("coordinator.resigned"), 1);
}

static void write_with_a_fault(void)
{
    const char *whole = "121t31t4", *written;
    enum kafka_error error;

    limit_batches(RECORD_BATCH_HEADER_BYTES + RECORD_BYTES);
    error = submit("put end put put end put txn put put put end marker put put put put")->error;
    faults_suspend(true);
    written = batches_from(0);
    assert_true(text_starts_with(whole, written));
    if (error == KAFKA_NONE || !node.options.log_durable) /* otherwise a sync may have failed */
        assert_int_equal(error == KAFKA_NONE, strcmp(whole, written) == 0);
    assert_int_equal(submit("")->error, error == KAFKA_NONE ? KAFKA_NONE : KAFKA_COORDINATOR_NOT_AVAILABLE);
}

static void write_unsynced_with_a_fault(void)
{
    node_turn_durability_off();
    write_with_a_fault();
}

static void no_batch_follows_one_that_has_failed(void **state)
{
    (void)state;
    faults_sweep(ENOMEM, write_unsynced_with_a_fault, set_up, tear_down);
    tear_down(NULL);
    set_up(NULL);
    faults_sweep(ENOMEM, write_with_a_fault, set_up, tear_down);
    for (int64_t end = 1; end < 700; end += 40) {
        failing.disk_end = end;
        write_with_a_fault();
        tear_down(NULL);
        set_up(NULL);
    }
}

/* The second batch does not fit into the file, but the third would. */
static void a_small_batch_does_not_pass_a_large_one_that_has_failed(void **state)
{
    (void)state;
    limit_batches(RECORD_BATCH_HEADER_BYTES + RECORD_BYTES);
    failing.disk_end = 200;
    expect_batches("put end put put put put end put", KAFKA_NOT_COORDINATOR, "1");
}

static void a_tombstone_counts_without_a_value(void **state)
{
    (void)state;
    limit_batches(RECORD_BATCH_HEADER_BYTES + 2 * (RECORD_BYTES - 8));
    expect_batches("delete delete check", KAFKA_NONE, "2");
    limit_batches(RECORD_BATCH_HEADER_BYTES + 2 * (RECORD_BYTES - 8) - 1);
    expect_batches("delete delete check", KAFKA_MESSAGE_TOO_LARGE, "");
}

static void the_first_failure_of_a_shard_counts(void **state)
{
    (void)state;
    limit_batches(1);
    expect_batches("put resign fail check", KAFKA_NOT_COORDINATOR, "");
    assert_int_equal(node_logged("coordinator.resigned"), 1);
}

static struct client held;

static void write_after_commit(struct shard *shard)
{
    run_step(shard, "put");
}

static void respond_after_commit(struct shard *shard)
{
    shard_done(shard, &held.request);
}

static void what_follows_from_a_commit_needs_no_further_request(void **state)
{
    (void)state;
    on_commit = write_after_commit;
    expect_batches("", KAFKA_NONE, "1");
    held = (struct client){.request.sent = note_sent, .error = PENDING};
    on_commit = respond_after_commit;
    submit("");
    assert_int_equal(held.error, KAFKA_NONE);
}

static void the_commit_of_a_failed_shard_does_not_count_for_the_next_one(void **state)
{
    const struct client *first, *second;

    (void)state;
    node_assign(TOPIC, 0, "12", "12");
    first = submit("put");
    submit("fail");
    assert_int_equal(first->error, KAFKA_NOT_COORDINATOR);
    node_pass_ms(1000);
    second = submit("put");
    node_pass_ms(4000);
    partition_tick(node_partition(TOPIC, 0));
    node_settle();
    assert_int_equal(second->error, PENDING);
    node_replicate(TOPIC, 0, 2);
    assert_int_equal(second->error, KAFKA_NONE);
}

static void a_commit_may_end_while_its_slot_has_no_shard(void **state)
{
    (void)state;
    node_assign(TOPIC, 0, "12", "12");
    submit("put");
    submit("fail");
    node_replicate(TOPIC, 0, 2);
    node_pass_ms(1000);
    assert_int_equal(submit("")->error, KAFKA_NONE);
}

static void a_stop_gives_up_the_wait_for_the_followers(void **state)
{
    (void)state;
    node_assign(TOPIC, 0, "12", "12");
    submit("put");
    assert_false(list_is_empty(&node_partition(TOPIC, 0)->pending_acks));
    coordinator_stop(coordinator);
    assert_true(list_is_empty(&node_partition(TOPIC, 0)->pending_acks));
}

static void a_response_waits_for_the_sync_that_the_topic_wants(void **state)
{
    const struct client *client;

    (void)state;
    node_set_topic(TOPIC, "flush.messages", "1");
    node.holds_workers = true;
    client = submit("put");
    assert_int_equal(client->error, PENDING);
    node.holds_workers = false;
    node_settle();
    assert_int_equal(client->error, KAFKA_NONE);
    assert_int_equal(node_offsets(TOPIC, 0).recovery_point, 1);
}

static int reserved_writes;

static ssize_t refuse_write(int fd, const struct iovec *parts, int count, off_t offset)
{
    (void)fd;
    (void)parts;
    (void)count;
    (void)offset;
    reserved_writes += file_make_room != NULL;
    errno = ENOSPC;
    return -1;
}

static void only_the_turn_with_a_deletion_may_use_the_reserve(void **state)
{
    struct file_ops *files = (struct file_ops *)(uintptr_t)node.disk.env.files;

    (void)state;
    expect_batches("delete", KAFKA_NONE, "1");
    files->pwritev = refuse_write;
    for (int i = 0; i < 3; i++) {
        expect_batches(i == 1 ? "delete" : "put", KAFKA_NOT_COORDINATOR, "");
        assert_int_equal(reserved_writes, i > 0);
        node_pass_ms(1000);
    }
    faults_files(); /* restores the writes */
}

static void only_a_deletion_is_tried_again_on_a_full_disk(void **state)
{
    (void)state;
    expect_batches("delete", KAFKA_NONE, "1");
    failing.disk_end = 1;
    for (int writes = 1; writes <= 2; writes++) {
        failing.pwritev_calls = 0;
        expect_batches(writes == 1 ? "put" : "delete put", KAFKA_NOT_COORDINATOR, "");
        assert_int_equal(failing.pwritev_calls, writes);
        node_pass_ms(1000);
    }
}

static void a_response_waits_for_the_sync_that_its_request_wants(void **state)
{
    static const char *const requests[] = {"sync", "put sync", "synced_marker"};

    (void)state;
    node_turn_durability_off();
    for (int i = 0; i < 3; i++) {
        const struct client *client, *reader;

        node.holds_workers = true;
        assert_int_equal(submit("put")->error, KAFKA_NONE);
        client = submit(requests[i]);
        reader = submit("");
        assert_true(client->error == PENDING && reader->error == PENDING);
        node.holds_workers = false;
        node_settle();
        assert_true(client->error == KAFKA_NONE && reader->error == KAFKA_NONE);
        assert_int_equal(node_offsets(TOPIC, 0).recovery_point, node_offsets(TOPIC, 0).end);
    }
}

static void a_response_waits_for_the_followers_but_not_in_vain(void **state)
{
    const struct client *first, *second;

    (void)state;
    node_assign(TOPIC, 0, "12", "12");
    first = submit("put");
    second = submit("put");
    node_pass_ms(5000);
    partition_tick(node_partition(TOPIC, 0));
    node_settle();
    assert_true(first->error == KAFKA_COORDINATOR_NOT_AVAILABLE && second->error == PENDING);
    node_replicate(TOPIC, 0, 2);
    assert_int_equal(second->error, KAFKA_NONE);
    node_set_topic(TOPIC, "min.insync.replicas", "2");
    assert_true(shard_is_writable(loaded));
    node_assign(TOPIC, 0, "12", "1");
    assert_false(shard_is_writable(loaded));
    assert_int_equal(submit("put")->error, KAFKA_COORDINATOR_NOT_AVAILABLE);
}

static void a_write_is_timed_from_the_first_batch_of_its_commit(void **state)
{
    (void)state;
    node_assign(TOPIC, 0, "12", "12");
    for (int i = 0; i < 3; i++) {
        submit("put");
        node_pass_ms(1);
    }
    node_replicate(TOPIC, 0, 2);
    submit("sync");
    assert_int_equal(coordinator_count(coordinator).writes.sum_us, 3000 + 2000);
}

static void a_record_that_cannot_be_encoded_fails_its_whole_turn(void **state)
{
    (void)state;
    expect_batches("put end bad_version", KAFKA_NOT_COORDINATOR, "");
}

/* The coordinator learns of a deletion only after the partition is gone. */
static void lose_partition(void)
{
    node_unsubscribe_all();
    node_delete_topic(TOPIC);
    assert_true(shard_is_writable(loaded));
}

static void a_write_to_a_deleted_partition_fails(void **state)
{
    (void)state;
    lose_partition();
    assert_int_equal(submit("put")->error, KAFKA_NOT_COORDINATOR);
}

static void a_sync_of_a_deleted_partition_fails(void **state)
{
    (void)state;
    lose_partition();
    assert_int_equal(submit("sync")->error, KAFKA_NOT_COORDINATOR);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(an_operation_is_never_split_between_batches),
        TEST(a_fenced_producer_does_not_disturb_other_clients),
        TEST(a_failed_shard_writes_nothing),
        TEST(no_batch_follows_one_that_has_failed),
        TEST(a_small_batch_does_not_pass_a_large_one_that_has_failed),
        TEST(a_tombstone_counts_without_a_value),
        TEST(the_first_failure_of_a_shard_counts),
        TEST(what_follows_from_a_commit_needs_no_further_request),
        TEST(the_commit_of_a_failed_shard_does_not_count_for_the_next_one),
        TEST(a_commit_may_end_while_its_slot_has_no_shard),
        TEST(a_stop_gives_up_the_wait_for_the_followers),
        TEST(a_response_waits_for_the_sync_that_the_topic_wants),
        TEST(only_the_turn_with_a_deletion_may_use_the_reserve),
        TEST(only_a_deletion_is_tried_again_on_a_full_disk),
        TEST(a_response_waits_for_the_sync_that_its_request_wants),
        TEST(a_response_waits_for_the_followers_but_not_in_vain),
        TEST(a_write_is_timed_from_the_first_batch_of_its_commit),
        TEST(a_record_that_cannot_be_encoded_fails_its_whole_turn),
        TEST(a_write_to_a_deleted_partition_fails),
        TEST(a_sync_of_a_deleted_partition_fails),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
