/* The length and the cost of a topic's turn. The test stands in for the metadata and for four partitions. */
#define metadata_topic_find_by_id  fake_metadata_topic_find_by_id
#define extra_config_text          fake_extra_config_text
#define indexed_fields_of          fake_indexed_fields_of
#define partition_table_find_by_id fake_partition_table_find_by_id
#define partition_index_step       fake_partition_index_step
#define partition_unref            fake_partition_unref
#define work_account_charge        fake_work_account_charge
#include "broker/services/lookup/key_indexer.c"

#include "tests/harness/c/manual_clock.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static const struct turn {
    const char *steps; /* the partitions that are expected, in order */
    int64_t step_ms, paused_us;
    unsigned pass;
    bool is_deleted, has_backlog, is_stopping;
} * turn;
static struct manual_clock manual;
static char steps[8];

const struct metadata_topic *metadata_topic_find_by_id(const struct metadata_image *image,
                                                       const struct uuid *id)
{
    static const struct metadata_topic topic = {.partition_count = 4};

    (void)image, (void)id;
    return turn->is_deleted ? NULL : &topic;
}

struct str extra_config_text(const struct metadata_image *image, enum extra_config which, struct str owner)
{
    (void)image, (void)which, (void)owner;
    return STR_LITERAL("key");
}

struct str indexed_fields_of(const struct metadata_image *image, struct str topic,
                             char room[INDEXED_FIELDS_BYTES])
{
    (void)room;
    return extra_config_text(image, EXTRA_TOPIC_INDEX, topic);
}

enum pst_status partition_table_find_by_id(struct partition_table *table, const struct uuid *topic_id,
                                           int32_t index, struct partition **ret)
{
    static struct partition partition;

    (void)table, (void)topic_id;
    partition.index = index;
    *ret = &partition;
    return PST_OK;
}

bool partition_index_step(struct partition *partition, struct str fields)
{
    assert_true(str_equal_text(fields, "key") && strlen(steps) < 4);
    steps[strlen(steps)] = (char)('0' + partition->index);
    manual_clock_advance_ms(&manual, turn->step_ms);
    return turn->has_backlog;
}

void partition_unref(struct partition *partition)
{
    (void)partition;
}

void work_account_charge(struct work_account *account, int64_t now_us, int64_t used_us)
{
    assert_int_equal(now_us, manual.now_us);
    account->used_us += used_us;
}

static void a_turn_takes_its_steps_and_pays_for_them(void **state)
{
    static const struct turn turns[] = {
        {.steps = "0123", .step_ms = 100},
        {.steps = "1230", .pass = 5},
        {.steps = "01", .step_ms = 50, .has_backlog = true},
        {.steps = "012", .step_ms = 49, .has_backlog = true},
        {.steps = "", .is_deleted = true},
        {.steps = "", .paused_us = 1},
        {.steps = "", .is_stopping = true},
    };
    struct api_env env = {.clock = &manual.clock};

    (void)state;
    manual_clock_init(&manual, 0);
    for (size_t i = 0; i < sizeof turns / sizeof turns[0]; i++) {
        struct key_indexer indexer = {.api = &env, .pass = turns[i].pass, .stopping = turns[i].is_stopping};
        struct work_account account = {.paused_until_us = manual.now_us + turns[i].paused_us};

        turn = &turns[i];
        memset(steps, 0, sizeof steps);
        assert_int_equal(index_topic(&indexer, NULL, &(struct indexed_topic){.account = &account}),
                         turn->has_backlog);
        assert_string_equal(steps, turn->steps);
        assert_int_equal(account.used_us, (int64_t)strlen(steps) * turn->step_ms * 1000);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_turn_takes_its_steps_and_pays_for_them),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
