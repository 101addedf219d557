/* Reads and appends of _schemas in the states that a single broker rarely shows. The test stands in for the
 * partition. */
#define batch_reader_open             fake_batch_reader_open
#define batch_reader_committed_record fake_batch_reader_committed_record
#define partition_table_find_by_id    fake_partition_table_find_by_id
#define partition_unref               fake_partition_unref
#define partition_check_leader        fake_partition_check_leader
#define partition_offsets             fake_partition_offsets
#define partition_append_blocking     fake_partition_append_blocking
#define leader_offsets_begin          fake_leader_offsets_begin
#define leader_offsets_want           fake_leader_offsets_want
#define leader_offsets_end            fake_leader_offsets_end
#include "broker/services/schemas/schema_log.c"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static struct partition the_partition;
static enum pst_status read_status;
static int64_t visible_end;

enum pst_status partition_table_find_by_id(struct partition_table *table, const struct uuid *topic_id,
                                           int32_t index, struct partition **ret)
{
    (void)table, (void)topic_id, (void)index;
    *ret = &the_partition;
    return PST_OK;
}

void partition_unref(struct partition *partition)
{
    assert_ptr_equal(partition, &the_partition);
}

enum pst_status batch_reader_open(struct batch_reader *reader, uint32_t length_max)
{
    (void)length_max;
    reader->read.fetch.end_offset = visible_end;
    return read_status;
}

enum pst_status batch_reader_committed_record(struct batch_reader *reader)
{
    (void)reader;
    return PST_EOF;
}

static void an_empty_read_is_a_gap_only_if_it_reaches_the_end(void **state)
{
    (void)state;
    read_status = PST_OK;
    for (visible_end = 4; visible_end <= 6; visible_end++) {
        struct batch_reader reader = {.partition = &the_partition, .end_offset = 5};
        int64_t count = 0;

        assert_int_equal(replay_schema_slices(NULL, &reader, NULL, &count),
                         visible_end == 4 ? PST_AGAIN : PST_OK);
    }
}

static void a_failed_read_reports_its_cause(void **state)
{
    static const struct {
        enum pst_status status;
        enum kafka_error error;
    } rows[] = {
        {PST_CORRUPT, KAFKA_KAFKA_STORAGE_ERROR}, {PST_IO, KAFKA_KAFKA_STORAGE_ERROR},
        {PST_NOMEM, KAFKA_UNKNOWN_SERVER_ERROR},  {PST_FULL, KAFKA_UNKNOWN_SERVER_ERROR},
        {PST_AGAIN, KAFKA_LEADER_NOT_AVAILABLE},
    };
    struct schema_log log = {.api = &(struct api_env){.node_id = 0}};
    int64_t count;

    (void)state;
    visible_end = 5;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        read_status = rows[i].status;
        assert_int_equal(schema_log_replay(&log, &(struct schema_state){.end_offset = 0}, 5, &count),
                         rows[i].error);
    }
}

/* ---- the leader's offsets; -1 stands for a failure to get one ---- */

static int64_t leader_start, leader_end;
static bool was_appended;

enum kafka_error partition_check_leader(const struct partition *partition, int32_t client_epoch)
{
    return client_epoch == partition_leader_epoch(partition) ? KAFKA_NONE : KAFKA_FENCED_LEADER_EPOCH;
}

bool partition_offsets(struct partition *partition, struct log_offsets *ret)
{
    (void)partition;
    *ret = (struct log_offsets){.end = leader_end};
    return leader_end >= 0;
}

void partition_append_blocking(struct partition *partition, struct log_append *append)
{
    (void)partition, (void)append;
    was_appended = true;
}

void leader_offsets_begin(struct leader_offsets *offsets, const struct api_env *api,
                          const struct principal *user)
{
    (void)api, (void)user;
    offsets->reads_committed = false;
}

bool leader_offsets_want(struct leader_offsets *offsets, struct str topic, int32_t partition, int64_t time_ms,
                         int64_t *ret)
{
    int64_t offset = time_ms == TIME_EARLIEST ? leader_start : leader_end;

    (void)offsets, (void)topic, (void)partition;
    if (offset >= 0)
        *ret = offset;
    return true;
}

void leader_offsets_end(struct leader_offsets *offsets)
{
    assert_true(offsets->reads_committed);
}

static void an_append_needs_the_expected_leader_and_end(void **state)
{
    static const struct {
        int32_t epoch;
        int64_t end;
        int refusal;
    } rows[] = {
        {0, 5, 0},
        {1, 5, APPEND_STALE_LEADER},
        {0, -1, APPEND_OFFLINE},
        {0, 4, APPEND_DUPLICATE},
        {0, 6, APPEND_DUPLICATE},
    };

    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct log_append append = {.leader_epoch = rows[i].epoch};

        leader_end = rows[i].end;
        was_appended = false;
        append_if_log_ends_at(&the_partition, &append, 5);
        assert_int_equal(append.outcome, rows[i].refusal);
        assert_int_equal(was_appended, rows[i].refusal == 0);
        assert_int_equal(append.wait_for_replicas, rows[i].refusal == APPEND_DUPLICATE);
    }
}

static void another_leader_must_give_both_offsets(void **state)
{
    static const struct {
        int64_t start, end;
        bool is_valid;
    } rows[] = {{0, 0, true}, {2, 5, true}, {-1, 5, false}, {0, -1, false}, {5, 4, false}};

    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct schema_log_range range = {0};

        leader_start = rows[i].start;
        leader_end = rows[i].end;
        assert_int_equal(find_schema_range_elsewhere(NULL, &range),
                         rows[i].is_valid ? KAFKA_NONE : KAFKA_LEADER_NOT_AVAILABLE);
        assert_true(range.start == leader_start && range.end == leader_end);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_empty_read_is_a_gap_only_if_it_reaches_the_end),
        cmocka_unit_test(a_failed_read_reports_its_cause),
        cmocka_unit_test(an_append_needs_the_expected_leader_and_end),
        cmocka_unit_test(another_leader_must_give_both_offsets),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
