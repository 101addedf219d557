/* A copy with two replicas and real logs: the mirror's appends, and the promotion. */
#include "broker/core/coordinator/marker.h"
#include "broker/core/log/files/producer_reset.h"
#include "broker/core/log/log_internal.h"
#include "broker/core/metadata/configs/topic_writer.h"
#include "broker/core/partition/partition_mirror.h"
#include "protocol/error_codes.h"
#include "tests/harness/c/log_fixture.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#define REPLICAS     2
#define PRODUCER     7
#define SOURCE_EPOCH 40

static struct log_fixture logs[REPLICAS];
static struct partition *partitions[REPLICAS];
static struct partition_env envs[REPLICAS];
static int32_t ids[REPLICAS] = {0, 1};
static struct metadata_partition assigned;
static int32_t absent_id;

static struct replica_broker find_test_broker(void *arg, int32_t broker_id)
{
    (void)arg;
    return (struct replica_broker){.epoch = broker_id == absent_id ? -1 : broker_id};
}

static void ignore_proposal(void *arg, struct partition *partition)
{
    (void)arg;
    (void)partition;
}

static void set_stage(enum mirror_stage stage)
{
    for (int i = 0; i < REPLICAS; i++) {
        topic_writer_resolve(stage, &logs[i].config);
        log_set_config(logs[i].log, &logs[i].config);
    }
}

static void elect(int leader)
{
    assigned.leader = leader;
    assigned.leader_epoch++;
    assigned.partition_epoch++;
    for (int i = 0; i < REPLICAS; i++)
        partition_assign(partitions[i], &assigned, 1);
}

static void attach(int node)
{
    static const struct uuid topic_id = {.bytes = {1}};

    partitions[node] = partition_new(&envs[node], STR_LITERAL("t"), &topic_id, 0, logs[node].log);
    assert_non_null(partitions[node]);
}

static int set_up(void **state)
{
    (void)state;
    absent_id = -1;
    assigned = (struct metadata_partition){
        .replica_count = REPLICAS, .isr_count = REPLICAS, .replicas = ids, .isr = ids};
    for (int i = 0; i < REPLICAS; i++) {
        log_fixture_init(&logs[i]);
        log_fixture_open(&logs[i], true, 0);
        envs[i] = (struct partition_env){
            .replicas = {.node_id = i, .lag_max_ms = 30000, .find_broker = find_test_broker},
            .clock = &logs[0].clock.clock,
            .isr_wanted = ignore_proposal};
        attach(i);
    }
    set_stage(MIRROR_STAGE_COPYING);
    elect(0);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    for (int i = 0; i < REPLICAS; i++) {
        partition_cancel_all_acks(partitions[i]);
        partition_unref(partitions[i]);
        log_fixture_free(&logs[i]);
    }
    return 0;
}

static struct partition *leader(void)
{
    return partitions[assigned.leader];
}

static struct log_offsets offsets_of(int node)
{
    return log_offsets(logs[node].log);
}

static size_t read_at(int node, int64_t offset, uint8_t *to, uint32_t length_max)
{
    struct partition_read read = {.view = VIEW_END, .fetch = {.offset = offset, .length_max = length_max}};
    enum pst_status status;
    size_t length;

    while ((status = partition_read(partitions[node], &read)) == PST_AGAIN)
        partition_warm(partitions[node], offset, VIEW_END);
    assert_int_equal(status, PST_OK);
    length = read.fetch.slice.length_bytes;
    if (length > 0)
        assert_int_equal(pread(read.fetch.slice.fd, to, length, read.fetch.slice.position_bytes), length);
    segment_unref(read.fetch.slice.segment);
    return length;
}

static void fetch_once(int node)
{
    struct log_offsets offsets = offsets_of(assigned.leader);
    struct follow_position at;
    struct follow_response response;
    struct epoch_end diverging;
    uint8_t records[20000];

    assert_true(partition_follow_position(partitions[node], &at));
    if (at.offset < offsets.start) {
        (void)partition_follow_out_of_range(partitions[node], NULL, at.leader_epoch, offsets.start,
                                            offsets.end);
        return;
    }
    assert_int_equal(
        partition_handle_follower_fetch(leader(),
                                        &(struct follower_fetch){.replica_id = node,
                                                                 .leader_epoch = at.leader_epoch,
                                                                 .last_epoch = at.last_epoch,
                                                                 .broker_epoch = node,
                                                                 .offset = at.offset,
                                                                 .log_start_offset = at.log_start_offset},
                                        &diverging),
        KAFKA_NONE);
    response = (struct follow_response){.leader_epoch = at.leader_epoch,
                                        .offset = at.offset,
                                        .diverging_epoch = diverging.epoch,
                                        .diverging_end_offset = diverging.end_offset,
                                        .records = records,
                                        .high_watermark = offsets.high_watermark,
                                        .log_start_offset = offsets.start};
    if (diverging.epoch < 0)
        response.records_length = read_at(assigned.leader, at.offset, records, sizeof records);
    (void)partition_follow(partitions[node], &response);
}

static void replicate(void)
{
    for (int turn = 0; turn < 6; turn++)
        fetch_once(1 - assigned.leader);
    assert_int_equal(offsets_of(assigned.leader).high_watermark, offsets_of(assigned.leader).end);
}

/* Returns a malloc'ed batch with one record. A producer of 0 means none. */
static uint8_t *one_record(int64_t producer, int32_t sequence, bool in_txn, uint32_t *ret_size)
{
    const struct batch_spec spec = {.count = 1,
                                    .value_bytes = 10,
                                    .timestamp_ms = FIXTURE_NOW_MS,
                                    .producer_id = producer,
                                    .sequence = sequence};
    uint8_t *bytes = batch_make(&spec, ret_size);

    bytes[RECORD_BATCH_ATTRIBUTES_AT + 1] |= in_txn ? RECORD_BATCH_TRANSACTIONAL : 0;
    record_batch_set_max_timestamp(bytes, *ret_size, FIXTURE_NOW_MS); /* also updates the CRC */
    return bytes;
}

/* Frees the bytes. */
static enum append_outcome mirror_bytes(int64_t offset, uint8_t *bytes, uint32_t size)
{
    struct mirrored_batches batches = {bytes, size, .leader_epoch = assigned.leader_epoch};
    enum append_outcome outcome;

    record_batch_set_offsets(bytes, offset, SOURCE_EPOCH);
    outcome = partition_append_mirrored(leader(), &batches);
    free(bytes);
    return outcome;
}

static enum append_outcome mirror(int64_t offset, int64_t producer, int32_t sequence, bool in_txn)
{
    uint32_t size;
    uint8_t *bytes = one_record(producer, sequence, in_txn, &size);

    return mirror_bytes(offset, bytes, size);
}

static enum append_outcome produce(int64_t producer, int32_t sequence)
{
    struct log_append append = {.origin = APPEND_FROM_CLIENT, .leader_epoch = PARTITION_ANY_EPOCH};
    uint8_t *bytes = one_record(producer, sequence, false, &append.size_bytes);

    append.bytes = bytes;
    partition_append_blocking(leader(), &append);
    free(bytes);
    return append.outcome;
}

static struct partition_promotion promote(void)
{
    struct partition_promotion promotion;

    set_stage(MIRROR_STAGE_PROMOTING);
    assert_int_equal(partition_promote(leader(), assigned.leader_epoch,
                                       (struct shared_producers){ALL_PRODUCER_IDS, 0}, &promotion),
                     APPEND_OK);
    assert_int_equal(promotion.ack.end_offset, offsets_of(assigned.leader).end);
    return promotion;
}

static void copy_sequences_and_promote(void)
{
    for (int32_t i = 0; i < 4; i++)
        assert_int_equal(mirror(i, PRODUCER, i, false), APPEND_OK);
    assert_int_equal(promote().ack.end_offset, 5);
    replicate();
    set_stage(MIRROR_STAGE_PROMOTED);
}

static void batches_keep_their_offsets_and_get_the_local_epoch(void **state)
{
    uint32_t size;
    uint8_t *sent = one_record(PRODUCER, 9, false, &size);
    uint8_t stored[1000];

    (void)state;
    assert_int_equal(mirror(500, PRODUCER, 9, false), APPEND_OK);
    assert_int_equal(mirror(500, PRODUCER, 9, false), APPEND_OK); /* skipped */
    assert_int_equal(mirror(800, 0, 0, false), APPEND_OK);
    replicate();
    assert_int_equal(offsets_of(1).end, 801);
    assert_int_equal(read_at(1, 0, stored, sizeof stored), 2 * size);
    record_batch_set_offsets(sent, 500, assigned.leader_epoch);
    assert_memory_equal(stored, sent, size);
    sent[size - 2] ^= 1;
    assert_int_equal(mirror_bytes(801, sent, size), APPEND_CORRUPT);
    assert_int_equal(offsets_of(0).end, 801);
}

static void each_writer_has_its_own_stage_and_epoch(void **state)
{
    const struct txn_marker marker = {.producer_id = PRODUCER};
    struct mirrored_batches nothing = {.leader_epoch = assigned.leader_epoch - 1};
    struct partition_promotion promotion;
    struct log_open_txn *open;
    struct pending_ack ack;
    size_t count;

    (void)state;
    assert_int_equal(mirror(0, PRODUCER, 0, true), APPEND_OK);
    assert_int_equal(partition_append_mirrored(leader(), &nothing), APPEND_STALE_LEADER);
    assert_int_equal(partition_promote(leader(), assigned.leader_epoch,
                                       (struct shared_producers){ALL_PRODUCER_IDS, 0}, &promotion),
                     APPEND_STALE_LEADER);
    for (int stage = MIRROR_STAGE_COPYING; stage <= MIRROR_STAGE_PROMOTING; stage++) {
        set_stage((enum mirror_stage)stage);
        assert_int_equal(produce(0, 0), APPEND_READ_ONLY);
        assert_int_equal(marker_write(leader(), &marker, envs[0].clock, &ack), APPEND_READ_ONLY);
        assert_int_equal(log_open_txns(logs[0].log, &open, &count), PST_OK);
        assert_int_equal(count, 0);
    }
    assert_int_equal(mirror(1, 0, 0, false), APPEND_STALE_LEADER);
    set_stage(MIRROR_STAGE_PROMOTED);
    assert_int_equal(mirror(1, 0, 0, false), APPEND_STALE_LEADER);
    assert_int_equal(offsets_of(0).end, 1);
    assert_int_equal(offsets_of(0).last_stable, 0);
}

static void an_empty_copy_begins_where_its_source_does(void **state)
{
    (void)state;
    assert_int_equal(partition_begin_mirrored(leader(), assigned.leader_epoch, 100), APPEND_OK);
    assert_int_equal(partition_begin_mirrored(leader(), assigned.leader_epoch, 99), APPEND_INVALID_RECORD);
    replicate();
    assert_int_equal(offsets_of(1).start, 100);
    assert_int_equal(mirror(100, 0, 0, false), APPEND_OK);
    replicate();
    elect(1);
    assert_int_equal(mirror(101, 0, 0, false), APPEND_OK);
    replicate();
    assert_int_equal(offsets_of(0).end, 102);

    /* The source has deleted an open transaction together with its marker. */
    assert_int_equal(mirror(102, 0, 1, true), APPEND_OK);
    replicate();
    assert_int_equal(partition_begin_mirrored(leader(), assigned.leader_epoch, 200), APPEND_OK);
    assert_int_equal(mirror(200, 0, 9, false), APPEND_OK);
    replicate();
    assert_int_equal(offsets_of(0).start, 200);
    assert_int_equal(offsets_of(0).end, 201);
    assert_int_equal(offsets_of(1).last_stable, 201);
}

/* The commit marker is not replicated yet, so a new leader could still abort that transaction. */
static void a_promotion_aborts_open_transactions_and_shows_nothing_early(void **state)
{
    struct log_aborted_txn *aborted;
    unsigned count;
    uint32_t size;
    uint8_t *commit = marker_make(PRODUCER, 0, true, &size);

    (void)state;
    assert_int_equal(mirror(0, PRODUCER, 0, true), APPEND_OK);
    assert_int_equal(mirror(1, PRODUCER + 1, 0, true), APPEND_OK);
    fetch_once(1);
    assert_int_equal(mirror_bytes(2, commit, size), APPEND_OK);
    assert_int_equal(promote().aborted_count, 1);
    fetch_once(1);
    assert_int_equal(offsets_of(0).end, 5);
    assert_int_equal(offsets_of(0).high_watermark, 2);
    assert_int_equal(offsets_of(0).last_stable, 0);
    replicate();
    elect(1);
    assert_int_equal(promote().ack.end_offset, 5);
    assert_int_equal(offsets_of(1).last_stable, 5);
    assert_int_equal(log_aborted_txns(logs[1].log, 0, 5, &aborted, &count), PST_OK);
    assert_int_equal(count, 1);
    assert_int_equal(aborted[0].producer_id, PRODUCER + 1);
    free(aborted);
    assert_int_equal(log_aborted_txns(logs[1].log, 4, 5, &aborted, &count), PST_OK);
    assert_int_equal(count, 0);
}

static void only_a_log_that_has_had_producers_gets_the_reset_record(void **state)
{
    (void)state;
    assert_int_equal(promote().ack.end_offset, 0);
    set_stage(MIRROR_STAGE_COPYING);
    assert_int_equal(mirror(0, 0, 0, false), APPEND_OK);
    assert_int_equal(promote().ack.end_offset, 1);
    set_stage(MIRROR_STAGE_COPYING);
    assert_int_equal(mirror(1, PRODUCER, 0, false), APPEND_OK);
    assert_int_equal(mirror(2, 0, 0, false), APPEND_OK);
    producer_state_clear(logs[0].log->producers); /* as if it had expired */
    assert_int_equal(promote().ack.end_offset, 4);
}

static void no_replica_takes_a_new_producer_for_an_old_one(void **state)
{
    (void)state;
    copy_sequences_and_promote();
    assert_int_equal(produce(PRODUCER, 0), APPEND_OK);
    replicate();
    elect(1);
    assert_int_equal(produce(PRODUCER, 0), APPEND_DUPLICATE);
    assert_int_equal(produce(PRODUCER, 1), APPEND_OK);
}

static void a_truncation_replays_the_reset_record(void **state)
{
    (void)state;
    copy_sequences_and_promote();
    assert_int_equal(produce(PRODUCER, 0), APPEND_OK);
    elect(1);
    assert_int_equal(produce(0, 0), APPEND_OK);
    replicate();
    elect(0);
    assert_int_equal(produce(PRODUCER, 0), APPEND_OK);
}

static void elect_uncleanly(int leader)
{
    assigned.unclean_epoch = assigned.leader_epoch + 1;
    elect(leader);
}

static void a_leader_that_has_missed_the_promotion_forgets_the_producers(void **state)
{
    (void)state;
    assert_int_equal(mirror(0, PRODUCER, 0, false), APPEND_OK);
    assert_int_equal(mirror(1, PRODUCER + 1, 0, true), APPEND_OK);
    replicate();
    (void)promote();
    set_stage(MIRROR_STAGE_PROMOTED);
    absent_id = 0;
    elect_uncleanly(1);
    assert_int_equal(produce(PRODUCER, 0), APPEND_OK);
    assert_int_equal(produce(PRODUCER + 1, 0), APPEND_TXN_IN_DOUBT);
    absent_id = -1;
    replicate();
    elect_uncleanly(0); /* among all replicas, so retries are still known */
    assert_int_equal(produce(PRODUCER, 0), APPEND_DUPLICATE);
    absent_id = 0;
    elect(1);
    assert_int_equal(produce(PRODUCER, 0), APPEND_DUPLICATE);
}

static void reopen_leader(bool is_clean)
{
    partition_unref(partitions[0]);
    log_fixture_close(&logs[0]);
    if (!is_clean)
        assert_int_equal(producer_snapshot_remove(&posix_files, logs[0].path, 0, INT64_MAX), PST_OK);
    log_fixture_open(&logs[0], is_clean, 0);
    attach(0);
    elect(0);
}

static void recovery_replays_the_reset_record(void **state)
{
    (void)state;
    copy_sequences_and_promote();
    reopen_leader(false);
    assert_int_equal(produce(PRODUCER, 0), APPEND_OK);
}

/* A producer whose only batch has a sequence above 0 makes the start search the log for earlier batches. */
static void the_search_for_earlier_batches_ends_at_the_reset_record(void **state)
{
    (void)state;
    copy_sequences_and_promote();
    assert_int_equal(produce(PRODUCER, 1), APPEND_OK);
    reopen_leader(true);
    assert_int_equal(produce(PRODUCER, 2), APPEND_OK);
}

/* On the way back, the old cluster's producers must not collide with those of the promoted one. */
static void a_copied_reset_record_counts_too(void **state)
{
    uint8_t *reset = malloc(PRODUCER_RESET_BYTES);

    (void)state;
    assert_non_null(reset);
    producer_reset_encode(FIXTURE_NOW_MS, reset);
    assert_int_equal(mirror(0, PRODUCER, 0, false), APPEND_OK);
    assert_int_equal(mirror_bytes(1, reset, PRODUCER_RESET_BYTES), APPEND_OK);
    assert_int_equal(mirror(2, 0, 0, false), APPEND_OK);
    assert_int_equal(promote().ack.end_offset, 3);
    set_stage(MIRROR_STAGE_PROMOTED);
    assert_int_equal(produce(PRODUCER, 0), APPEND_OK);
}

#define COPY_TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        COPY_TEST(batches_keep_their_offsets_and_get_the_local_epoch),
        COPY_TEST(each_writer_has_its_own_stage_and_epoch),
        COPY_TEST(an_empty_copy_begins_where_its_source_does),
        COPY_TEST(a_promotion_aborts_open_transactions_and_shows_nothing_early),
        COPY_TEST(only_a_log_that_has_had_producers_gets_the_reset_record),
        COPY_TEST(no_replica_takes_a_new_producer_for_an_old_one),
        COPY_TEST(a_truncation_replays_the_reset_record),
        COPY_TEST(a_leader_that_has_missed_the_promotion_forgets_the_producers),
        COPY_TEST(recovery_replays_the_reset_record),
        COPY_TEST(the_search_for_earlier_batches_ends_at_the_reset_record),
        COPY_TEST(a_copied_reset_record_counts_too),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
