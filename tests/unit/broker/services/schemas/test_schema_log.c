/* A read of _schemas that gives no record must not pass for the whole log. The test stands in for the
 * partition. */
#define batch_reader_open             fake_batch_reader_open
#define batch_reader_committed_record fake_batch_reader_committed_record
#define partition_table_find_by_id    fake_partition_table_find_by_id
#define partition_unref               fake_partition_unref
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

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_empty_read_is_a_gap_only_if_it_reaches_the_end),
        cmocka_unit_test(a_failed_read_reports_its_cause),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
