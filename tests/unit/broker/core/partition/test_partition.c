/* Three replicas of a partition with real logs. Each is on its own node, and the test carries Fetch
 * requests and responses between them. */
#include "broker/core/coordinator/marker.h"
#include "broker/core/partition/isr_counts.h"
#include "broker/core/partition/partition_internal.h"
#include "broker/core/partition/partition_log.h"
#include "common/os/delay_point.h"
#include "common/os/logger.h"
#include "protocol/error_codes.h"
#include "tests/harness/c/log_fixture.h"
#include "tests/harness/c/manual_clock.h"
#include "tests/sim/dice.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#define REPLICAS  3
#define LAG_MS    30000
#define STEPS     3000
#define SENT_MAX  STEPS
#define READ_MAX  20000
#define BYTES_MAX (1u << 20)

static struct log_fixture logs[REPLICAS];
static struct partition *partitions[REPLICAS];
static struct partition_env envs[REPLICAS];
static int32_t ids[REPLICAS] = {0, 1, 2};
static struct metadata_partition assigned; /* the controller's latest state */
static unsigned wanted;                    /* number of ISR proposals */

static struct replica_broker all_live(void *arg, int32_t broker_id)
{
    (void)arg;
    return (struct replica_broker){.epoch = broker_id};
}

static void isr_wanted(void *arg, struct partition *partition)
{
    (void)arg;
    (void)partition;
    wanted++;
}

static void apply_metadata(int node)
{
    partition_assign(partitions[node], &assigned, 2);
}

static void elect(int leader)
{
    assigned.leader = leader;
    assigned.leader_epoch++;
    assigned.partition_epoch++;
}

static int set_up(void **state)
{
    static const struct uuid topic_id = {.bytes = {1}};

    (void)state;
    wanted = 0;
    assigned = (struct metadata_partition){
        .leader = 0, .replica_count = REPLICAS, .isr_count = REPLICAS, .replicas = ids, .isr = ids};
    for (int i = 0; i < REPLICAS; i++) {
        log_fixture_init(&logs[i]);
        logs[i].config.segment_bytes = 100000;
        log_fixture_open(&logs[i], true, 0);
        envs[i] =
            (struct partition_env){.replicas = {.node_id = i, .lag_max_ms = LAG_MS, .find_broker = all_live},
                                   .clock = &logs[0].clock.clock,
                                   .isr_wanted = isr_wanted};
        partitions[i] = partition_new(&envs[i], STR_LITERAL("t"), &topic_id, 0, logs[i].log);
        assert_non_null(partitions[i]);
        apply_metadata(i);
    }
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    delay_point_hook = NULL;
    for (int i = 0; i < REPLICAS; i++) {
        partition_cancel_all_acks(partitions[i]);
        partition_unref(partitions[i]);
        log_fixture_free(&logs[i]);
    }
    return 0;
}

/* ---- writing ---- */

#define WAITS INT16_MIN

struct sent {
    struct pending_ack ack;
    enum kafka_error error; /* WAITS while the ack is pending */
    uint32_t crc;
    int64_t base_offset;
};

static void note_end(struct pending_ack *ack, enum kafka_error error)
{
    CONTAINER_OF(ack, struct sent, ack)->error = error;
}

/* Acknowledges as the broker's callers do. */
static void await(int node, struct sent *sent)
{
    sent->error = pending_ack_must_wait(&sent->ack) ? WAITS : KAFKA_NONE;
    sent->ack.deadline_us = clock_monotonic_us(envs[0].clock) + 1000000;
    sent->ack.done = note_end;
    if (sent->error == WAITS)
        partition_await_ack(partitions[node], &sent->ack);
}

static enum append_outcome produce_batch(int node, const struct batch_spec *spec, struct sent *sent)
{
    struct log_append append = {.origin = APPEND_FROM_CLIENT, .leader_epoch = PARTITION_ANY_EPOCH};
    uint8_t *bytes = batch_make(spec, &append.size_bytes);
    struct record_batch_info info;

    append.bytes = bytes;
    partition_append_blocking(partitions[node], &append);
    if (append.outcome == APPEND_OK || append.outcome == APPEND_DUPLICATE) {
        assert_int_equal(record_batch_read_header(bytes, append.size_bytes, &info), PST_OK);
        *sent =
            (struct sent){.ack = pending_ack_of(&append), .crc = info.crc, .base_offset = append.base_offset};
        await(node, sent);
    }
    free(bytes);
    return append.outcome;
}

static enum append_outcome produce(int node, int count, struct sent *sent)
{
    struct batch_spec spec = {.count = count, .value_bytes = 100, .timestamp_ms = FIXTURE_NOW_MS + count};

    return produce_batch(node, &spec, sent);
}

/* ---- following ---- */

static size_t read_records(int node, int64_t offset, enum partition_view view, uint8_t *to)
{
    struct partition_read read = {.view = view,
                                  .fetch = {.offset = offset, .length_max = READ_MAX, .first_whole = true}};
    enum pst_status status;
    size_t length;

    while ((status = partition_read(partitions[node], &read)) == PST_AGAIN)
        partition_warm(partitions[node], offset, view);
    assert_int_equal(status, PST_OK);
    length = read.fetch.slice.length_bytes;
    assert_in_range(length, 0, BYTES_MAX);
    if (length > 0)
        assert_int_equal(pread(read.fetch.slice.fd, to, length, read.fetch.slice.position_bytes), length);
    segment_unref(read.fetch.slice.segment);
    return length;
}

/* Runs one fetch of a follower against the broker that it takes for the leader. */
static enum follow_outcome fetch(int node)
{
    static uint8_t records[BYTES_MAX];
    struct follow_position position;
    struct epoch_end diverging;
    struct follow_response response;

    if (!partition_follow_position(partitions[node], &position))
        return FOLLOW_AWAIT_METADATA;
    response = (struct follow_response){.leader_epoch = position.leader_epoch, .offset = position.offset};
    response.error = partition_handle_follower_fetch(
        partitions[position.leader],
        &(struct follower_fetch){.replica_id = node,
                                 .leader_epoch = position.leader_epoch,
                                 .last_epoch = position.last_epoch,
                                 .broker_epoch = node,
                                 .offset = position.offset,
                                 .log_start_offset = position.log_start_offset},
        &diverging);
    response.diverging_epoch = diverging.epoch;
    response.diverging_end_offset = diverging.end_offset;
    if (response.error == KAFKA_NONE && diverging.epoch < 0) {
        struct log_offsets offsets = log_offsets(logs[position.leader].log);

        response.records = records;
        response.records_length = read_records(position.leader, position.offset, VIEW_END, records);
        response.high_watermark = offsets.high_watermark;
        response.log_start_offset = offsets.start;
    }
    return partition_follow(partitions[node], &response);
}

static void all_fetch(int times)
{
    for (int turn = 0; turn < times; turn++)
        for (int i = 0; i < REPLICAS; i++)
            (void)fetch(i);
}

static void expect_equal_logs(void)
{
    static uint8_t ours[BYTES_MAX], theirs[BYTES_MAX];
    struct log_offsets offsets = log_offsets(logs[0].log);

    for (int i = 1; i < REPLICAS; i++)
        assert_int_equal(log_offsets(logs[i].log).end, offsets.end);
    for (int64_t offset = offsets.start; offset < offsets.end;) {
        size_t length = read_records(0, offset, VIEW_END, ours);
        struct record_batch_info info;
        size_t at = 0;

        for (int i = 1; i < REPLICAS; i++) {
            size_t other = read_records(i, offset, VIEW_END, theirs);

            assert_memory_equal(ours, theirs, other < length ? other : length);
            length = other < length ? other : length; /* segment boundaries may differ */
        }
        for (; record_batch_read_header(ours + at, length - at, &info) == PST_OK; at += info.size_bytes)
            offset = info.last_offset + 1;
        assert_true(at > 0);
    }
}

/* ---- tests ---- */

static void acks_all_waits_until_the_followers_have_it(void **state)
{
    static struct sent sent;

    (void)state;
    assert_int_equal(produce(1, 1, &sent), APPEND_STALE_LEADER);
    assert_int_equal(produce(0, 3, &sent), APPEND_OK);
    assert_int_equal(fetch(1), FOLLOW_CONTINUE);
    assert_int_equal(fetch(2), FOLLOW_CONTINUE);
    assert_int_equal(fetch(1), FOLLOW_CONTINUE); /* this fetch reports that it has the records */
    assert_int_equal(sent.error, WAITS);
    assert_int_equal(log_offsets(logs[0].log).high_watermark, 0);
    assert_int_equal(fetch(2), FOLLOW_CONTINUE);
    assert_int_equal(sent.error, KAFKA_NONE);
    assert_int_equal(log_offsets(logs[0].log).high_watermark, 3);
    assert_int_equal(fetch(1), FOLLOW_CONTINUE);
    assert_int_equal(log_offsets(logs[1].log).high_watermark, 3);
    expect_equal_logs();
}

static void a_pending_ack_times_out(void **state)
{
    static struct sent sent, cancelled;

    (void)state;
    assert_int_equal(produce(0, 1, &sent), APPEND_OK);
    assert_int_equal(produce(0, 1, &cancelled), APPEND_OK);
    partition_cancel_ack(partitions[0], &cancelled.ack);
    assert_int_equal(cancelled.error, KAFKA_NOT_LEADER_OR_FOLLOWER);
    partition_tick(partitions[0]);
    assert_int_equal(sent.error, WAITS);
    manual_clock_advance_ms(&logs[0].clock, 1000);
    partition_tick(partitions[0]);
    assert_int_equal(sent.error, KAFKA_REQUEST_TIMED_OUT);
    partition_cancel_ack(partitions[0], &sent.ack);
    assert_int_equal(sent.error, KAFKA_REQUEST_TIMED_OUT);
}

static void a_new_epoch_of_the_same_leader_keeps_pending_acks(void **state)
{
    static struct sent sent;

    (void)state;
    assert_int_equal(produce(0, 1, &sent), APPEND_OK);
    elect(0);
    apply_metadata(0);
    assert_int_equal(sent.error, WAITS);
    apply_metadata(1);
    apply_metadata(2);
    all_fetch(2);
    assert_int_equal(sent.error, KAFKA_NONE);
}

static void lost_leadership_fails_pending_acks_and_truncates_the_log(void **state)
{
    static struct sent kept, lost;

    (void)state;
    assert_int_equal(produce(0, 2, &kept), APPEND_OK);
    all_fetch(2);
    assert_int_equal(kept.error, KAFKA_NONE);
    assert_int_equal(produce(0, 2, &lost), APPEND_OK);
    elect(1);
    apply_metadata(1);
    assert_int_equal(produce(1, 5, &kept), APPEND_OK);
    assert_int_equal(fetch(2), FOLLOW_CONTINUE); /* neither it nor the old leader knows yet */
    apply_metadata(0);
    assert_int_equal(lost.error, KAFKA_NOT_LEADER_OR_FOLLOWER);
    apply_metadata(2);
    all_fetch(4);
    assert_int_equal(kept.error, KAFKA_NONE);
    assert_int_equal(log_offsets(logs[0].log).end, 7);
    assert_int_equal(partitions[0]->faults, 0);
    expect_equal_logs();
}

static void a_truncation_that_stops_at_damage_withdraws_the_replica(void **state)
{
    static struct sent kept, lost;
    char path[300];
    FILE *segment;

    (void)state;
    assert_int_equal(produce(0, 2, &kept), APPEND_OK);
    all_fetch(2);
    assert_int_equal(produce(0, 2, &lost), APPEND_OK);
    snprintf(path, sizeof path, "%s/%020d.log", logs[0].path, 0);
    segment = fopen(path, "r+");
    fseek(segment, offsetof(struct record_batch_header, magic), SEEK_SET);
    fputc(9, segment);
    fclose(segment);
    elect(1);
    apply_metadata(1);
    apply_metadata(0);
    assert_int_equal(fetch(0), FOLLOW_CONTINUE);
    assert_int_equal(log_offsets(logs[0].log).end, 0);
    assert_int_equal(partitions[0]->faults, PARTITION_INCOMPLETE);
}

static void a_lagging_follower_leaves_the_isr_once_the_controller_agrees(void **state)
{
    struct isr_proposal proposal;
    int32_t isr[2] = {0, 1};
    struct isr_committed committed = {.partition_epoch = 1, .isr = isr, .isr_count = 2};
    static struct sent sent;

    (void)state;
    assert_int_equal(produce(0, 1, &sent), APPEND_OK);
    sent.ack.deadline_us = 0;
    all_fetch(1);
    manual_clock_advance_ms(&logs[0].clock, LAG_MS + 1);
    assert_int_equal(fetch(1), FOLLOW_CONTINUE);
    assert_false(partition_isr_proposal(partitions[0], &proposal));
    partition_tick(partitions[0]);
    assert_int_equal(wanted, 1);
    assert_true(partition_isr_proposal(partitions[0], &proposal));
    assert_int_equal(proposal.count, 2);
    assert_int_equal(proposal.members[1].id, 1);
    partition_handle_isr_response(partitions[0], &proposal, KAFKA_NOT_CONTROLLER, NULL);
    assert_int_equal(wanted, 2); /* proposed again */
    assert_int_equal(sent.error, WAITS);
    partition_handle_isr_response(partitions[0], &proposal, KAFKA_NONE, &committed);
    assert_int_equal(sent.error, KAFKA_NONE);
    assert_int_equal(partition_check_write(partitions[0], true), KAFKA_NONE);
    assert_int_equal(fetch(2), FOLLOW_CONTINUE); /* it rejoins */
    assert_int_equal(fetch(2), FOLLOW_CONTINUE);
    assert_true(partition_isr_proposal(partitions[0], &proposal));
    assert_int_equal(proposal.count, 3);
}

static void the_leader_reports_follower_lag(void **state)
{
    struct isr_counts before = isr_counts();
    struct isr_proposal proposal;
    int32_t isr[2] = {0, 1};
    struct isr_committed committed = {.partition_epoch = 1, .isr = isr, .isr_count = 2};
    struct partition_progress progress;
    static struct sent sent;

    (void)state;
    partition_get_progress(partitions[0], &progress);
    assert_int_equal(progress.role, REPLICA_LEADER);
    assert_int_equal(progress.followers[0].lag, -1);
    all_fetch(1);
    assert_int_equal(produce(0, 5, &sent), APPEND_OK);
    sent.ack.deadline_us = 0;
    manual_clock_advance_ms(&logs[0].clock, LAG_MS + 1);
    assert_int_equal(fetch(1), FOLLOW_CONTINUE);
    assert_int_equal(fetch(1), FOLLOW_CONTINUE);
    partition_get_progress(partitions[0], &progress);
    assert_int_equal(progress.in_sync, 3);
    assert_int_equal(progress.needed, 2);
    assert_int_equal(progress.follower_count, 2);
    assert_int_equal(progress.followers[0].lag, 0);
    assert_int_equal(progress.followers[0].behind_ms, 0);
    assert_int_equal(progress.followers[1].id, 2);
    assert_int_equal(progress.followers[1].lag, 5);
    assert_int_equal(progress.followers[1].behind_ms, LAG_MS + 1);

    partition_tick(partitions[0]);
    assert_true(partition_isr_proposal(partitions[0], &proposal));
    partition_handle_isr_response(partitions[0], &proposal, KAFKA_NOT_CONTROLLER, NULL);
    partition_handle_isr_response(partitions[0], &proposal, KAFKA_NONE, &committed);
    partition_get_progress(partitions[0], &progress);
    assert_int_equal(progress.in_sync, 2);
    assert_false(progress.followers[1].in_sync);
    assert_int_equal(isr_counts().shrinks, before.shrinks + 1);
    assert_int_equal(isr_counts().failures, before.failures + 1);
    assigned.partition_epoch = 2; /* the metadata has the full ISR again */
    apply_metadata(0);
    assert_int_equal(isr_counts().expands, before.expands + 1);
    elect(1);
    apply_metadata(0);
    assert_int_equal(isr_counts().shrinks, before.shrinks + 1);
}

static void a_follower_reports_its_own_lag(void **state)
{
    struct partition_progress progress;
    static struct sent sent;

    (void)state;
    assert_int_equal(produce(0, 3, &sent), APPEND_OK);
    all_fetch(2);
    assert_int_equal(sent.error, KAFKA_NONE);
    (void)partition_follow(
        partitions[1], &(struct follow_response){.offset = 3, .high_watermark = 10, .diverging_epoch = -1});
    partition_get_progress(partitions[1], &progress);
    assert_int_equal(progress.role, REPLICA_FOLLOWER);
    assert_int_equal(progress.lag, 7);
    assert_int_equal(progress.follower_count, 0);
}

/* A second fetcher may take over the partition while the first has a request in flight. */
static void only_responses_to_the_owning_fetcher_are_applied(void **state)
{
    struct follow_position position;
    static struct sent sent;

    (void)state;
    assert_int_equal(produce(0, 3, &sent), APPEND_OK);
    partition_follow_by(partitions[1], &sent);
    assert_int_equal(fetch(1), FOLLOW_AWAIT_METADATA);
    atomic_store(&partitions[1]->faults,
                 PARTITION_HAS_GAPS); /* a log that awaits deletion stays out of the ISR */
    atomic_store(&partitions[1]->is_withdrawn, true);
    assert_false(partition_follow_position(partitions[1], &position));
    atomic_store(&partitions[1]->faults, 0);
    atomic_store(&partitions[1]->is_withdrawn, false);
    assert_true(partition_follow_position(partitions[1], &position));
    assert_int_equal(position.offset, 0);
    elect(0); /* a new epoch starts without an owning fetcher */
    apply_metadata(0);
    apply_metadata(1);
    assert_int_equal(fetch(1), FOLLOW_CONTINUE);
    assert_true(partition_follow_position(partitions[1], &position));
    assert_int_equal(position.offset, 3);
}

static bool catches_up_after(int64_t missing)
{
    struct follow_position position;

    (void)partition_follow(
        partitions[1],
        &(struct follow_response){.offset = 3, .high_watermark = 3 + missing, .diverging_epoch = -1});
    assert_true(partition_follow_position(partitions[1], &position));
    return position.catches_up;
}

static void a_follower_far_behind_is_catching_up_until_it_has_everything(void **state)
{
    static struct sent sent;

    (void)state;
    assert_int_equal(produce(0, 3, &sent), APPEND_OK);
    all_fetch(2);
    assert_false(catches_up_after(7)); /* a few responses cover that */
    assert_true(catches_up_after(1000));
    assert_true(catches_up_after(7));
    assert_false(catches_up_after(0));
}

/* The control thread has thousands of other partitions to update. */
static void an_assignment_is_deferred_during_a_truncation(void **state)
{
    struct follow_position position;
    static struct sent sent;

    (void)state;
    assert_true(partition_follow_position(partitions[1], &position));
    partition_begin_applying(partitions[1]);
    elect(2);
    apply_metadata(1);
    elect(1);
    apply_metadata(1);
    assert_false(partition_is_led(partitions[1]));
    assert_int_equal(produce(1, 1, &sent), APPEND_STALE_LEADER);
    assert_false(partition_follow_position(partitions[1], &position));
    assert_true(position.deferred);
    partition_end_applying(partitions[1]);
    assert_true(partition_is_led(partitions[1])); /* the last assignment wins */
    assert_int_equal(partition_leader_epoch(partitions[1]), assigned.leader_epoch);
    assert_false(partition_follow_position(partitions[1], &position));
    assert_false(position.deferred);
    assert_int_equal(produce(1, 1, &sent), APPEND_OK);
    apply_metadata(0);
    apply_metadata(2);
    all_fetch(2);
    assert_int_equal(sent.error, KAFKA_NONE);
}

/* An unchanged partition is left out of the follower's fetches, so the leader does not apply_metadata about
 * it. */
static void a_caught_up_follower_stays_in_the_isr_while_idle(void **state)
{
    static struct sent sent;

    (void)state;
    all_fetch(1);
    for (int i = 0; i < 3; i++) {
        manual_clock_advance_ms(&logs[0].clock, LAG_MS);
        partition_tick(partitions[0]);
    }
    manual_clock_advance_ms(&logs[0].clock, LAG_MS);
    assert_int_equal(produce(0, 1, &sent), APPEND_OK);
    sent.ack.deadline_us = 0;
    partition_tick(partitions[0]);
    assert_int_equal(wanted, 0);
    manual_clock_advance_ms(&logs[0].clock, 1);
    partition_tick(partitions[0]);
    assert_int_equal(wanted, 1);
    partition_cancel_all_acks(partitions[0]);
}

/* The follower may have died since, so the leader does not wait for it. */
static void a_follower_must_fetch_to_rejoin_the_isr(void **state)
{
    int32_t isr[2] = {0, 1};
    static struct sent sent;

    (void)state;
    all_fetch(1);
    assigned.isr = isr;
    assigned.isr_count = 2;
    assigned.partition_epoch++;
    apply_metadata(0);
    for (int i = 0; i < 3; i++) {
        manual_clock_advance_ms(&logs[0].clock, LAG_MS);
        partition_tick(partitions[0]);
    }
    assert_int_equal(produce(0, 1, &sent), APPEND_OK);
    assert_int_equal(fetch(1), FOLLOW_CONTINUE);
    assert_int_equal(fetch(1), FOLLOW_CONTINUE);
    assert_int_equal(sent.error, KAFKA_NONE);
}

static void without_followers_the_high_watermark_is_the_end_offset(void **state)
{
    static struct sent waits, done;

    (void)state;
    assert_int_equal(produce(0, 1, &waits), APPEND_OK);
    assigned.replica_count = assigned.isr_count = 1;
    assigned.partition_epoch++;
    apply_metadata(0);
    assert_int_equal(waits.error, KAFKA_NONE);
    assert_int_equal(produce(0, 1, &done), APPEND_OK);
    assert_int_equal(done.error, KAFKA_NONE);
    assert_int_equal(log_offsets(logs[0].log).high_watermark, 2);
    assigned.replica_count = REPLICAS; /* the followers return empty, but the high watermark stays */
    assigned.partition_epoch++;
    apply_metadata(0);
    assert_int_equal(log_offsets(logs[0].log).high_watermark, 2);
}

/* ---- leadership moves between an append and its acknowledgement ---- */

static void lose_leadership(enum delay_point point)
{
    if (point == DELAY_BEFORE_APPEND)
        return;
    delay_point_hook = NULL;
    elect(1);
    apply_metadata(0);
    apply_metadata(1);
}

/* The new leader's records replace this broker's and are committed. Then this broker leads again. */
static void lose_and_regain_leadership(enum delay_point point)
{
    static struct sent other;

    if (point == DELAY_BEFORE_APPEND)
        return;
    lose_leadership(point);
    apply_metadata(2);
    assert_int_equal(produce(1, 5, &other), APPEND_OK);
    all_fetch(4);
    assert_int_equal(log_offsets(logs[0].log).high_watermark, 5);
    elect(0);
    apply_metadata(0);
}

static void a_deposed_leader_acknowledges_nothing(void **state)
{
    static struct sent sent;

    (void)state;
    delay_point_hook = lose_leadership;
    assert_int_equal(produce(0, 1, &sent), APPEND_OK);
    assert_int_equal(sent.error, KAFKA_NOT_LEADER_OR_FOLLOWER);
}

static void a_leader_that_is_back_does_not_acknowledge_truncated_records(void **state)
{
    static struct sent sent;

    (void)state;
    delay_point_hook = lose_and_regain_leadership;
    assert_int_equal(produce(0, 1, &sent), APPEND_OK);
    assert_int_equal(sent.error, KAFKA_NOT_LEADER_OR_FOLLOWER);
}

static void a_duplicate_waits_like_the_first_attempt(void **state)
{
    static struct sent first, second, third;
    struct batch_spec spec = {
        .count = 2, .value_bytes = 10, .timestamp_ms = FIXTURE_NOW_MS, .producer_id = 7};

    (void)state;
    assert_int_equal(produce_batch(0, &spec, &first), APPEND_OK);
    assert_int_equal(produce_batch(0, &spec, &second), APPEND_DUPLICATE);
    assert_int_equal(second.error, WAITS);
    delay_point_hook = lose_leadership;
    assert_int_equal(produce_batch(0, &spec, &third), APPEND_DUPLICATE);
    assert_int_equal(second.error, KAFKA_NOT_LEADER_OR_FOLLOWER);
    assert_int_equal(third.error, KAFKA_NOT_LEADER_OR_FOLLOWER);
}

static void a_deposed_leaders_marker_does_not_count(void **state)
{
    static struct sent sent;
    struct txn_marker marker = {.producer_id = 7, .commit = true};

    (void)state;
    delay_point_hook = lose_leadership;
    assert_int_equal(marker_write(partitions[0], &marker, envs[0].clock, &sent.ack), APPEND_OK);
    await(0, &sent);
    assert_int_equal(sent.error, KAFKA_NOT_LEADER_OR_FOLLOWER);
}

static void only_the_leader_reports_offsets(void **state)
{
    static struct sent sent;
    struct log_offsets offsets;
    int64_t start;

    (void)state;
    assert_int_equal(produce(0, 1, &sent), APPEND_OK);
    assert_int_equal(fetch(1), FOLLOW_CONTINUE);
    assert_int_equal(partition_leader_offsets(partitions[0], &offsets), PST_OK);
    assert_int_equal(partition_low_watermark(partitions[0], &start), KAFKA_NONE);
    lose_leadership(DELAY_PRODUCE);
    assert_int_equal(partition_leader_offsets(partitions[0], &offsets), PST_AGAIN);
    assert_int_equal(partition_leader_offsets(partitions[1], &offsets), PST_AGAIN); /* not committed yet */
    assert_int_equal(partition_low_watermark(partitions[0], &start), KAFKA_NOT_LEADER_OR_FOLLOWER);
}

/* Leaders change before all replicas know. All replicas are in sync, so every elected leader has the
 * committed records. */
static void random_elections_lose_no_acknowledged_record(void **state)
{
    static struct sent sent[SENT_MAX];
    static uint8_t records[BYTES_MAX];
    struct dice dice =
        dice_of(getenv("PENSTOCK_SEED") == NULL ? 1 : strtoull(getenv("PENSTOCK_SEED"), NULL, 10));
    unsigned count = 0, acknowledged = 0;

    (void)state;
    for (int step = 0; step < STEPS; step++) {
        int node = (int)dice_roll(&dice, REPLICAS);

        if (dice_hit(&dice, 60))
            elect(node);
        else if (dice_hit(&dice, 8))
            apply_metadata(node);
        else if (dice_hit(&dice, 3))
            (void)fetch(node);
        else if (partition_is_led(partitions[node]) &&
                 produce(node, 1 + (int)dice_roll(&dice, 9), &sent[count]) == APPEND_OK)
            count++;
    }
    for (int i = 0; i < REPLICAS; i++)
        apply_metadata(i);
    all_fetch(200);
    expect_equal_logs();
    for (unsigned i = 0; i < count; i++) {
        struct record_batch_info info;

        assert_int_not_equal(sent[i].error, WAITS);
        if (sent[i].error != KAFKA_NONE)
            continue;
        acknowledged++;
        assert_in_range(read_records(0, sent[i].base_offset, VIEW_HIGH_WATERMARK, records), 1, BYTES_MAX);
        assert_int_equal(record_batch_read_header(records, READ_MAX, &info), PST_OK);
        assert_int_equal(info.base_offset, sent[i].base_offset);
        assert_int_equal(info.crc, sent[i].crc);
    }
    assert_in_range(acknowledged, count / 10, count - 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(acks_all_waits_until_the_followers_have_it, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_pending_ack_times_out, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_new_epoch_of_the_same_leader_keeps_pending_acks, set_up, tear_down),
        cmocka_unit_test_setup_teardown(lost_leadership_fails_pending_acks_and_truncates_the_log, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_truncation_that_stops_at_damage_withdraws_the_replica, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_lagging_follower_leaves_the_isr_once_the_controller_agrees, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(the_leader_reports_follower_lag, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_follower_reports_its_own_lag, set_up, tear_down),
        cmocka_unit_test_setup_teardown(only_responses_to_the_owning_fetcher_are_applied, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_follower_far_behind_is_catching_up_until_it_has_everything, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_caught_up_follower_stays_in_the_isr_while_idle, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_follower_must_fetch_to_rejoin_the_isr, set_up, tear_down),
        cmocka_unit_test_setup_teardown(an_assignment_is_deferred_during_a_truncation, set_up, tear_down),
        cmocka_unit_test_setup_teardown(without_followers_the_high_watermark_is_the_end_offset, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_deposed_leader_acknowledges_nothing, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_leader_that_is_back_does_not_acknowledge_truncated_records, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_duplicate_waits_like_the_first_attempt, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_deposed_leaders_marker_does_not_count, set_up, tear_down),
        cmocka_unit_test_setup_teardown(only_the_leader_reports_offsets, set_up, tear_down),
        cmocka_unit_test_setup_teardown(random_elections_lose_no_acknowledged_record, set_up, tear_down),
    };

    logger_set_level(LOGGER_ERROR); /* truncations are expected here */
    return cmocka_run_group_tests(tests, NULL, NULL);
}
