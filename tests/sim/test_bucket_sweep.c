/* Each reason for which the sweep spares a segment that seems abandoned or erased (rules 12 and 13 of
 * broker/services/backup/README.md). The test writes the manifests itself, so that only one
 * reason applies. */
#include "broker/services/backup/bucket_note.h"
#include "broker/services/backup/sweep.h"
#include "common/os/file_ops.h"
#include "tests/harness/c/manual_clock.h"
#include "tests/harness/c/temp_dir.h"
#include "tests/sim/memory_store.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define HOUR_MS   INT64_C(3600000)
#define DAY_MS    (24 * HOUR_MS)
#define PERIOD_MS (4 * DAY_MS)

static struct uuid topic_id = {{7}};
static struct tier_object segment = {.next_offset = 10, .size_bytes = 40};
static struct tier_object replacement = {.next_offset = 10, .size_bytes = 41};
static struct manifest_log own_log;
static struct bucket_manifest own, peer; /* the last manifests of the sweeper and of another broker */
static struct bucket_sweeper sweeper;
static struct manual_clock stopped_clock;
static char *data_dir;
static int64_t uploaded_ms;

/* The store has `segment`, and both brokers have other records for its offsets. */
static int set_up(void **state)
{
    char name[TIER_OBJECT_NAME_BYTES];

    (void)state;
    memory_store_open(1);
    manual_clock_init(&stopped_clock, 0);
    data_dir = temp_dir_make();
    own_log = (struct manifest_log){topic_id, .end_offset = 10, .objects = &replacement, .object_count = 1};
    peer = own = (struct bucket_manifest){
        .name.id.run = 1,
        .header = {.generation = TIER_FIRST_GENERATION + 1, .period_ms = PERIOD_MS, .silence_ms = HOUR_MS},
        .topics = &topic_id,
        .topic_count = 1,
        .logs = &own_log,
        .log_count = 1};
    peer.name.id.run = 2;
    sweeper = (struct bucket_sweeper){&stopped_clock.clock, own.name.id.run, true, PERIOD_MS, data_dir};
    tier_object_format(&segment, name);
    uploaded_ms = memory.now_ms;
    memory_store_put(
        tier_key_of("%s%s", tier_partition_prefix("c", STR_LITERAL("t"), &topic_id, 0).text, name).text,
        STR_LITERAL(""));
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    temp_dir_remove(data_dir);
    memory_store_close();
    return 0;
}

static void put_manifest(const struct bucket_manifest *manifest)
{
    struct buf stored;

    assert_int_equal(bucket_manifest_store(manifest, &stored), PST_OK);
    memory_store_put(bucket_manifest_key("c", &manifest->name).text, buf_view(&stored));
    buf_free(&stored);
}

static void publish(struct bucket_manifest *manifest)
{
    manifest->name.base = ++manifest->name.id.number;
    manifest->name.time_ms = memory.now_ms;
    put_manifest(manifest);
}

static void run_for_days(int days)
{
    for (int day = 0; day < days; day++) {
        memory.now_ms += DAY_MS;
        publish(&own);
    }
}

static enum pst_status sweep_once(void)
{
    struct manifest_index index = {memory.store, "c"};
    struct store_error error;
    enum pst_status status = bucket_sweep(&sweeper, &index, &error);

    manifest_index_free(&index);
    return status;
}

static bool survives_sweeps(void)
{
    for (int i = 0; i < 8; i++) /* unlike a real store, this one may list the segment before a flag */
        assert_int_equal(sweep_once(), PST_OK);
    return memory_store_count("*.seg") == 1;
}

static void expect_deletion_only_after_first_round(void)
{
    struct bucket_note note = {.sent = {own.name.id}, .checked = own.name, .base = own.name};

    assert_int_equal(bucket_note_save(&posix_files, data_dir, &note), PST_OK);
    sweeper.has_published = false;
    assert_true(survives_sweeps());
    sweeper.has_published = true;
    assert_false(survives_sweeps());
}

/* The first reading of the manifests misses the peer's, which is as old as the segment. */
static void reveal_peer(const char *verb, const char *key)
{
    (void)verb;
    if (strcmp(key, "c/") != 0)
        return;
    memory.before = NULL;
    memory.skew_ms = uploaded_ms - memory.now_ms;
    publish(&peer);
    memory.skew_ms = 0;
}

/* ---- abandoned segments ---- */

static void an_abandoned_segment_stays_for_the_period_and_until_the_first_round(void **state)
{
    (void)state;
    run_for_days(4);
    assert_true(survives_sweeps());
    run_for_days(2);
    expect_deletion_only_after_first_round();
}

static void only_a_restore_abandons_segments(void **state)
{
    (void)state;
    own.header.generation = TIER_FIRST_GENERATION;
    run_for_days(6);
    assert_true(survives_sweeps());
    own.header.generation++;
    run_for_days(1);
    assert_false(survives_sweeps());
}

static void a_broker_that_has_been_silent_since_the_upload_may_still_name_the_segment(void **state)
{
    (void)state;
    memory.now_ms += peer.header.silence_ms / 2;
    publish(&peer);
    run_for_days(6);
    assert_true(survives_sweeps());
    publish(&peer);
    assert_false(survives_sweeps());
}

static void a_silent_broker_counts_even_if_only_the_second_reading_finds_it(void **state)
{
    (void)state;
    run_for_days(6);
    memory.before = reveal_peer;
    assert_true(survives_sweeps());
}

static void a_damaged_manifest_in_the_middle_of_a_series_may_name_the_segment(void **state)
{
    (void)state;
    run_for_days(6);
    own.name.id.number++;
    memory_store_put(bucket_manifest_key("c", &own.name).text, STR_LITERAL("damaged"));
    own.name.id.number++;
    put_manifest(&own);
    assert_int_equal(sweep_once(), PST_CORRUPT);
    assert_int_equal(memory_store_count("*.seg"), 1);
    own.name.id.number--;
    put_manifest(&own);
    assert_false(survives_sweeps());
}

/* ---- erased topics ---- */

static void delete_topic_that_peer_has(void)
{
    own_log.objects = &segment;
    publish(&peer);
    own.topic_count = own.log_count = 0;
}

static void erase_topic_that_peer_has(void)
{
    delete_topic_that_peer_has();
    memory_store_put(bucket_topic_flag_key("c", ERASED_FOLDER, &topic_id).text, STR_LITERAL(""));
}

static struct run_ids last_of_peer(void)
{
    return (struct run_ids){&peer.name.id, 1};
}

static void an_erased_topic_stays_while_a_head_has_it_and_until_the_first_round(void **state)
{
    (void)state;
    erase_topic_that_peer_has();
    run_for_days(1);
    assert_true(survives_sweeps());
    own.header.ancestors = last_of_peer();
    publish(&own);
    expect_deletion_only_after_first_round();
}

static void an_erased_topic_stays_while_a_replaced_broker_may_be_running(void **state)
{
    (void)state;
    erase_topic_that_peer_has();
    own.header.ancestors = last_of_peer();
    publish(&own);
    assert_true(survives_sweeps());
    run_for_days(1);
    assert_false(survives_sweeps());
}

static void an_erased_topic_stays_while_a_kept_round_has_it(void **state)
{
    (void)state;
    erase_topic_that_peer_has();
    own.header.ancestors = own.header.kept = last_of_peer();
    run_for_days(1);
    assert_true(survives_sweeps());
}

static void a_topic_that_was_only_deleted_stays(void **state)
{
    (void)state;
    delete_topic_that_peer_has();
    own.header.ancestors = last_of_peer();
    run_for_days(1);
    assert_true(survives_sweeps());
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(an_abandoned_segment_stays_for_the_period_and_until_the_first_round),
        TEST(only_a_restore_abandons_segments),
        TEST(a_broker_that_has_been_silent_since_the_upload_may_still_name_the_segment),
        TEST(a_silent_broker_counts_even_if_only_the_second_reading_finds_it),
        TEST(a_damaged_manifest_in_the_middle_of_a_series_may_name_the_segment),
        TEST(an_erased_topic_stays_while_a_head_has_it_and_until_the_first_round),
        TEST(an_erased_topic_stays_while_a_replaced_broker_may_be_running),
        TEST(an_erased_topic_stays_while_a_kept_round_has_it),
        TEST(a_topic_that_was_only_deleted_stays),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
