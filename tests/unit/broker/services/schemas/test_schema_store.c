/* When the registry's copy asks its leader, and how much it reads again. The test stands in for the log. */
#define schema_log_find_range fake_schema_log_find_range
#define schema_log_replay     fake_schema_log_replay
#define schema_last_id_check  fake_schema_last_id_check
#include "broker/services/schemas/schema_store.c"

#include "tests/harness/c/manual_clock.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define NO_READ (-1)

static struct manual_clock manual;
static struct api_env test_env = {.clock = &manual.clock};
static struct schema_log_range leader_range;
static enum kafka_error leader_error;
static int64_t questions, read_from, compacted;

enum kafka_error schema_log_find_range(const struct schema_log *log, struct schema_log_range *ret)
{
    (void)log;
    questions++;
    *ret = leader_range;
    return leader_error;
}

enum kafka_error schema_log_replay(struct schema_log *log, struct schema_state *state, int64_t end,
                                   int64_t *ret_count)
{
    (void)log;
    read_from = state->end_offset;
    *ret_count = end - read_from - compacted;
    state->end_offset = end;
    return KAFKA_NONE;
}

int32_t schema_last_id_check(struct schema_last_id *last, int32_t topic_last_id)
{
    (void)last;
    return topic_last_id;
}

static void read_since(struct schema_store *store, int64_t since_us)
{
    struct schema_state *found;

    questions = 0;
    read_from = NO_READ;
    assert_int_equal(schema_store_read(store, since_us, &found), leader_error);
    assert_int_equal(found->end_offset, leader_range.end);
    schema_state_release(found);
}

static struct schema_store *store_at_offset_5(void)
{
    struct schema_store *store = NULL;

    manual_clock_init(&manual, 0);
    leader_range = (struct schema_log_range){.end = 5};
    leader_error = KAFKA_NONE;
    assert_int_equal(schema_store_new(&test_env, &store), PST_OK);
    read_since(store, manual.now_us);
    manual_clock_advance_ms(&manual, 1);
    return store;
}

static void waiting_requests_share_a_refresh_or_its_failure(void **state)
{
    static const enum kafka_error errors[] = {KAFKA_NONE, KAFKA_LEADER_NOT_AVAILABLE};

    (void)state;
    for (size_t i = 0; i < sizeof errors / sizeof errors[0]; i++) {
        struct schema_store *store = store_at_offset_5();

        leader_error = errors[i];
        read_since(store, manual.now_us - 1);
        assert_int_equal(questions, 1);
        read_since(store, manual.now_us - 1);
        assert_int_equal(questions, 0);
        read_since(store, manual.now_us);
        assert_int_equal(questions, 1);
        schema_store_free(store);
    }
}

static void only_a_log_that_continues_the_copy_is_read_in_part(void **state)
{
    static const struct {
        struct schema_log_range range;
        int64_t compacted, read_from;
    } rows[] = {
        {{.end = 5}, 0, NO_READ},
        {{.end = 7}, 0, 5},
        {{.end = 7}, 1, 0},
        {{.end = 4}, 0, 0},
        {{.start = 5, .end = 5}, 0, NO_READ},
        {{.start = 6, .end = 7}, 0, 6},
        {{.leader.epoch = 1, .end = 5}, 0, 0},
        {{.leader.broker_id = 1, .end = 5}, 0, 0},
        {{.leader.topic_id.bytes = {1}, .end = 5}, 0, 0},
    };

    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct schema_store *store = store_at_offset_5();

        leader_range = rows[i].range;
        compacted = rows[i].compacted;
        read_since(store, manual.now_us);
        assert_int_equal(read_from, rows[i].read_from);
        read_since(store, manual.now_us);
        assert_int_equal(read_from, NO_READ);
        schema_store_free(store);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(waiting_requests_share_a_refresh_or_its_failure),
        cmocka_unit_test(only_a_log_that_continues_the_copy_is_read_in_part),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
