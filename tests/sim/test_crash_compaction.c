/* A compacted log that crashes at every step of its compactions: each key keeps its newest value, and no
 * summary describes another state of its segment.
 *
 * The table is steady, so a new segment often differs by a single byte from the one whose name it takes. */
#include "broker/core/log/compaction/compaction.h"
#include "broker/core/log/damage.h"
#include "broker/core/log/files/segment_reader.h"
#include "broker/core/log/log_internal.h"
#include "tests/harness/c/log_fixture.h"
#include "tests/harness/c/temp_dir.h"
#include "tests/sim/crash_disk.h"
#include "tests/sim/inline_workers.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#define KEY_COUNT 2
#define ROUNDS    6

static struct {
    struct dice dice;
    struct log_fixture fixture;
    const char *image;
    int64_t newest[KEY_COUNT]; /* the offset of each key's newest value, or -1 */
    int64_t end;
    bool is_compacting;
    unsigned crashes;
} run;

static unsigned summaries_checked;

/* Returns how many keys have their newest value in the segment. */
static unsigned check_segment(struct segment *segment)
{
    int64_t newest_ms = NO_TIMESTAMP;
    struct record_batch_info batch;
    struct segment_reader reader;
    enum pst_status status;
    const uint8_t *bytes;
    unsigned found = 0;

    segment_reader_init(&reader, 4096);
    segment_reader_start(&reader, segment, 0, segment->size_bytes);
    while ((status = segment_reader_next(&reader, &batch, &bytes)) == PST_OK) {
        for (unsigned key = 0; key < KEY_COUNT; key++)
            found += batch.base_offset == run.newest[key] && batch.record_count == 1;
        if (batch.max_timestamp_ms > newest_ms)
            newest_ms = batch.max_timestamp_ms;
    }
    segment_reader_free(&reader);
    assert_int_equal(status, PST_EOF);
    if (segment_has_summary(segment)) {
        assert_int_equal(segment->summary.max_timestamp_ms, newest_ms);
        assert_true(!segment_has_index(segment) || segment_load_indexes(segment) == PST_OK);
        summaries_checked++;
    }
    return found;
}

static void crash(enum crash_kind kind)
{
    struct log_env env = run.fixture.env;
    char path[320];
    struct log_opening opening = {.path = path, .recovery_point = run.end, .log_start_checkpoint = -1};
    unsigned found = 0, written = 0;
    struct log *log;
    char *text;

    run.crashes++;
    crash_disk_image(run.image, kind, &run.dice);
    snprintf(path, sizeof path, "%s/topic-0", run.image);
    env.files = &unsynced_files;
    assert_int_equal(log_open(&env, NULL, &opening, &run.fixture.config, &log, &text), PST_OK);
    assert_int_equal(log_offsets(log).end, run.end);
    assert_false(log_has_damage(log));
    for (unsigned i = 0; i < log->segment_count; i++)
        found += check_segment(log->segments[i]);
    for (unsigned key = 0; key < KEY_COUNT; key++)
        written += run.newest[key] >= 0;
    assert_int_equal(found, written);
    assert_int_equal(log_close(log), PST_OK);
}

static void before_step(void *arg)
{
    (void)arg;
    if (run.is_compacting)
        crash(dice_hit(&run.dice, 2) ? CRASH_KILL : CRASH_POWER);
}

static void write_segment(unsigned key_count)
{
    unsigned key = dice_roll(&run.dice, key_count);
    struct batch_spec spec = {.count = 1,
                              .value_bytes = 20 + dice_roll(&run.dice, 2),
                              .timestamp_ms = FIXTURE_NOW_MS + dice_roll(&run.dice, 1000),
                              .first_key = key + 1};

    run.newest[key] = log_fixture_append(&run.fixture, &spec);
    run.end = run.newest[key] + 1;
    assert_int_equal(log_roll(run.fixture.log), PST_OK);
    workers_drain(run.fixture.workers);
}

static void compact(void)
{
    static const struct compaction_settings settings = {
        .key_map_bytes = 1 << 16, .key_map_load = 0.9, .io_buffer_bytes = 1 << 12};
    struct compaction_result result;
    struct log_dirty_range range;

    log_measure_dirty_range(run.fixture.log, &range);
    run.is_compacting = true;
    assert_int_equal(log_compact(run.fixture.log, &range, &settings, &result), PST_OK);
    run.is_compacting = false;
    crash(CRASH_POWER);
}

static unsigned simulate(uint64_t seed, const char *image)
{
    memset(&run, 0, sizeof run);
    memset(run.newest, -1, sizeof run.newest);
    run.dice = dice_of(seed);
    run.image = image;
    log_fixture_init(&run.fixture);
    run.fixture.env.files = &crash_files;
    run.fixture.config.compact = true;
    crash_disk_begin(run.fixture.root, before_step, NULL);
    log_fixture_open(&run.fixture, true, 0);
    for (unsigned round = 0; round < ROUNDS; round++) {
        for (unsigned count = 1 + dice_roll(&run.dice, 2); count > 0; count--)
            write_segment(1 + round * KEY_COUNT / ROUNDS);
        compact();
    }
    log_fixture_close(&run.fixture);
    crash_disk_end();
    log_fixture_free(&run.fixture);
    return run.crashes;
}

static void every_key_keeps_its_newest_value(void **state)
{
    (void)state;
    crash_disk_repeat(simulate, CRASHES_USUAL / 2);
    assert_true(summaries_checked > 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_key_keeps_its_newest_value),
    };

    char *memory = crash_disk_in_memory();
    int failed = cmocka_run_group_tests(tests, NULL, NULL);

    temp_dir_remove(memory);
    return failed;
}
