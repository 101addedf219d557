#include "protocol/ops/redrive/progress.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define OFFSETS 2000

static char text[PROGRESS_TEXT_BYTES];

static void add_run(struct redrive_progress *progress, int64_t first, int64_t end)
{
    progress_advance(progress, progress_key_of_run(first), end);
}

static bool is_dealt_with(const struct redrive_progress *progress, int64_t offset)
{
    return offset < progress_position(progress, progress_key_of_run(offset));
}

static void store_and_load(struct redrive_progress *progress)
{
    struct str metadata = progress_format(progress, text);
    int64_t offset = progress->offset;
    size_t bits = progress->run_bits;

    assert_in_range(metadata.length, 1, 4096);
    progress_free(progress);
    assert_true(progress_parse(offset, metadata, progress));
    assert_int_equal(progress->run_bits, bits);
}

static int64_t draw(uint64_t *seed, int64_t count)
{
    *seed = *seed * 6364136223846793005u + 1442695040888963407u;
    return (int64_t)(*seed >> 33) % count;
}

static void the_runs_agree_with_a_set_of_offsets(void **state)
{
    struct redrive_progress progress = {0};
    bool expected[OFFSETS] = {0};
    uint64_t seed = 1;

    (void)state;
    for (int step = 0; step < 1500; step++) {
        int64_t first = step % 100 == 99 ? progress.offset : draw(&seed, OFFSETS - 9);
        int64_t end = first + 1 + draw(&seed, step % 10 == 9 ? 9 : 2), count = 0;

        add_run(&progress, first, end);
        for (int64_t i = first; i < end && i < OFFSETS; i++)
            expected[i] = true;
        store_and_load(&progress);
        for (int64_t i = 0; i < OFFSETS; i++) {
            assert_int_equal(is_dealt_with(&progress, i), expected[i]);
            count += expected[i];
        }
        assert_int_equal(progress.offset + progress_count_runs(&progress, progress.offset), count);
    }
    progress_free(&progress);
}

/* Returns the first offset for which there is no room, if one in `share` is chosen at random. */
static int64_t fill_progress(struct redrive_progress *progress, int64_t share)
{
    uint64_t seed = 1;

    for (int64_t offset = 1;; offset++) {
        if (draw(&seed, share) != 0)
            continue;
        if (!progress_has_room(progress, progress_key_of_run(offset)))
            return offset;
        add_run(progress, offset, offset + 1);
    }
}

static void a_full_progress_can_be_stored(void **state)
{
    (void)state;
    for (int64_t share = 2; share <= 1000; share *= 500) {
        struct redrive_progress progress = {.topic_key = INT64_MAX};

        assert_true(fill_progress(&progress, share) > (share == 2 ? 18000 : 1000000));
        progress.pending = (struct pending_batch){INT64_MAX, INT64_MAX - 1, INT64_MAX, INT32_MAX,
                                                  INT64_MAX, INT64_MAX,     INT16_MAX, INT32_MAX};
        for (int64_t group = INT64_MAX; progress_has_room(&progress, group); group -= 2)
            progress_advance(&progress, group, INT64_MAX);
        store_and_load(&progress);
        progress_advance(&progress, ALL_SHARE_GROUPS, INT64_MAX);
        assert_int_equal(progress.run_count + progress.run_bits + progress.ahead_count, 0);
        progress_free(&progress);
    }
}

static void earlier_releases_read_up_to_128_runs(void **state)
{
    struct redrive_progress progress;

    (void)state;
    assert_true(
        progress_parse(5, STR_LITERAL("penstock-redrive,2,5,33,0,0,0,0,0,0,0,0,42,22,7,9,22,11"), &progress));
    assert_true(str_equal_text(progress_format(&progress, text),
                               "penstock-redrive,2,5,33,0,0,0,0,0,0,0,0,7,9,22,11,42,22"));
    for (int64_t first = 100; progress.run_count + progress.ahead_count < 128; first += 2)
        add_run(&progress, first, first + 1);
    assert_true(str_starts_with(progress_format(&progress, text), "penstock-redrive,2,"));
    add_run(&progress, 50, 51);
    assert_true(str_starts_with(progress_format(&progress, text), "penstock-redrive,3,"));
    store_and_load(&progress);
    assert_int_equal(progress_position(&progress, 7), 9);
    progress_free(&progress);
}

static void damaged_runs_are_refused(void **state)
{
    static const char *const endings[] = {
        "", ",0", ",0,", ",0,?", ",0,AQ==", ",0,gA==", ",0,AAAAAAAAAAD//////////////w=="};

    (void)state;
    for (size_t i = 0; i < sizeof endings / sizeof endings[0]; i++) {
        struct redrive_progress progress;

        strcat(strcpy(text, "penstock-redrive,3,0,33,0,0,0,0,0,0,0,0"), endings[i]);
        assert_false(progress_parse(0, str_of(text), &progress));
        progress_free(&progress);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_runs_agree_with_a_set_of_offsets),
                                       cmocka_unit_test(a_full_progress_can_be_stored),
                                       cmocka_unit_test(earlier_releases_read_up_to_128_runs),
                                       cmocka_unit_test(damaged_runs_are_refused)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
