#include "protocol/mirror_state.h"
#include "protocol/ops/mirror/status.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

typedef struct describe_log_dirs_response_mirror_partition reported_partition;

/* Broker N reports partitions[N] and nothing else. */
struct scripted_brokers {
    struct request_sender sender;
    reported_partition *partitions;
};

static enum kafka_error respond_as_broker(struct request_sender *sender,
                                          const struct outgoing_request *outgoing)
{
    *(struct describe_log_dirs_response *)outgoing->response = (struct describe_log_dirs_response){
        .reports_mirror = true,
        .mirror_partitions = &((struct scripted_brokers *)sender)->partitions[outgoing->broker],
        .mirror_partitions_count = 1};
    return KAFKA_NONE;
}

static reported_partition copying(int32_t index, int64_t lag_records, int64_t lag_ms)
{
    return (reported_partition){.topic = STR_LITERAL("t"),
                                .partition_index = index,
                                .state = MIRROR_PARTITION_COPYING,
                                .high_watermark = 100,
                                .source_high_watermark = 100 + lag_records,
                                .lag_ms = lag_ms};
}

/* The topic has two partitions. */
static struct copy_status sum_of(enum mirror_stage stage, reported_partition *partitions, int32_t count)
{
    struct scripted_brokers brokers = {{.send = respond_as_broker}, partitions};
    struct mirror_status status = {.sender = &brokers.sender, .arena = arena_new(1u << 20)};
    struct copy_status copy;

    mirror_status_add_topic(&status, str_of("ordinary"), MIRROR_STAGE_NONE, 1,
                            (struct unprotected_replica){7, 0});
    mirror_status_add_topic(&status, str_of("t"), stage, 2, NO_UNPROTECTED_REPLICA);
    for (int32_t broker = 0; broker < count; broker++)
        assert_int_equal(mirror_status_add_broker(&status, broker), KAFKA_NONE);
    assert_true(mirror_status_finish(&status));
    assert_int_equal(status.copy_count, 1);
    copy = status.copies[0];
    arena_free(status.arena);
    return copy;
}

static void assert_copy(struct copy_status copy, enum copy_state state, int64_t lag_records, int64_t lag_ms)
{
    assert_string_equal(copy_state_name(copy.state), copy_state_name(state));
    assert_int_equal(copy.lag_records, lag_records);
    assert_int_equal(copy.lag_ms, lag_ms);
}

static void the_lag_sums_the_records_and_takes_the_longest_time(void **state)
{
    reported_partition level[] = {copying(1, 0, 0), copying(0, 0, 0)};
    reported_partition behind[] = {copying(1, 5, 900), copying(0, 7, 300)};
    reported_partition elected[] = {copying(0, 7, 300), copying(1, 0, 0), copying(0, 7, 300)};

    (void)state;
    assert_copy(sum_of(MIRROR_STAGE_COPYING, level, 2), COPY_CAUGHT_UP, 0, 0);
    assert_copy(sum_of(MIRROR_STAGE_COPYING, behind, 2), COPY_BEHIND, 12, 900);
    assert_copy(sum_of(MIRROR_STAGE_COPYING, elected, 3), COPY_BEHIND, 7, 300);
}

static void a_partition_without_a_report_is_never_caught_up(void **state)
{
    reported_partition twice[] = {copying(0, 0, 0), copying(0, 0, 0)};
    reported_partition silent[] = {copying(0, 0, -1), copying(1, 0, 0)};

    (void)state;
    assert_copy(sum_of(MIRROR_STAGE_COPYING, twice, 0), COPY_UNKNOWN, -1, -1);
    assert_copy(sum_of(MIRROR_STAGE_COPYING, twice, 2), COPY_UNKNOWN, -1, -1);
    assert_int_equal(sum_of(MIRROR_STAGE_COPYING, twice, 2).problem_partition, 1);
    assert_copy(sum_of(MIRROR_STAGE_NONE, twice, 1), COPY_UNKNOWN, -1, -1); /* the settings are hidden */
    assert_copy(sum_of(MIRROR_STAGE_COPYING, silent, 2), COPY_WAITING, -1, -1);
    assert_copy(sum_of(MIRROR_STAGE_PROMOTED, twice, 0), COPY_PROMOTED, -1, -1);
}

static void a_copy_with_fewer_partitions_than_its_source_has_not_caught_up(void **state)
{
    reported_partition partitions[] = {copying(0, 0, 0), copying(1, 0, 0)};

    (void)state;
    partitions[0].source_partition_count = 2;
    assert_copy(sum_of(MIRROR_STAGE_COPYING, partitions, 2), COPY_CAUGHT_UP, 0, 0);
    partitions[1].source_partition_count = 3;
    assert_copy(sum_of(MIRROR_STAGE_COPYING, partitions, 2), COPY_WAITING, -1, -1);
    assert_int_equal(sum_of(MIRROR_STAGE_COPYING, partitions, 2).problem_partition, 2);
}

static void a_stop_outweighs_other_problems(void **state)
{
    reported_partition partitions[] = {copying(1, 0, -1), copying(0, 0, -1)};

    (void)state;
    partitions[0].state = MIRROR_PARTITION_STOPPED;
    partitions[0].problem = str_of("diverged");
    partitions[1].state = MIRROR_PARTITION_WAITING;
    partitions[1].problem = str_of("no leader");
    for (int32_t count = 1; count <= 2; count++) {
        struct copy_status copy = sum_of(MIRROR_STAGE_COPYING, partitions, count);

        assert_copy(copy, COPY_STOPPED, -1, -1);
        assert_true(str_equal_text(copy.problem, "diverged") && copy.problem_partition == 1);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_lag_sums_the_records_and_takes_the_longest_time),
        cmocka_unit_test(a_partition_without_a_report_is_never_caught_up),
        cmocka_unit_test(a_copy_with_fewer_partitions_than_its_source_has_not_caught_up),
        cmocka_unit_test(a_stop_outweighs_other_problems),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
