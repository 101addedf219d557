/* Where the filtered topic d goes on in its source s, given the notes of an earlier task or of a mirror. A
 * position that is too high skips records without a word. */
#include "broker/core/metadata/configs/mirrored_topics.h"
#include "broker/core/replication/mirrored_position.h"
#include "tests/sim/node/relaying.h"

#include <errno.h>

#define RESPOND(...) network_respond_fetch(2, (struct fetch_response_partition_data){__VA_ARGS__})

static const struct uuid id_in_old_cluster = {{[13] = 0x55}}, id_in_third_cluster = {{[13] = 0x77}};
static struct uuid filtered_id;
static struct copy_source source;

/* The topics are not linked yet. The next leader of the source gets epoch 2. */
static int set_up(void **state)
{
    (void)state;
    relaying_open();
    node_add_topic("s", "12");
    node_assign("s", 0, "12", "");
    node_add_topic("d", "1");
    filtered_id = node_topic_id("d");
    source = (struct copy_source){node_topic_id("s"), 0};
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    relaying_close();
    return 0;
}

static void lead_source(const char *broker)
{
    node_assign("s", 0, "12", broker);
}

static void link_topics(void)
{
    node_set_topic("d", "penstock.copy.of", "s");
}

static void append_copy(struct copy_source from, int32_t epoch, int64_t offset)
{
    struct record_batch_builder *builder = record_batch_builder_new();
    struct log_append append = {.origin = APPEND_FROM_COORDINATOR, .leader_epoch = PARTITION_ANY_EPOCH};
    struct str batch;

    record_batch_builder_reset(builder, &(struct record_batch_settings){.leader_epoch = -1});
    assert_int_equal(
        record_batch_builder_add(builder, node_wall_ms(), str_of(NULL), STR_LITERAL("copy"), NULL, 0),
        PST_OK);
    copy_position_write(builder, &from, (struct copy_position){epoch, offset});
    assert_int_equal(record_batch_builder_finish(builder, &batch), PST_OK);
    append.bytes = (uint8_t *)(uintptr_t)batch.at;
    append.size_bytes = (uint32_t)batch.length;
    partition_append_blocking(node_partition("d", 0), &append);
    assert_int_equal(append.outcome, APPEND_OK);
    record_batch_builder_free(builder);
}

static void put_note(struct position_note note)
{
    char key[EXTRA_KEY_BYTES_MAX], value[POSITION_NOTE_BYTES];
    /* If gcc 11 sees the note's size, it takes that for the key's, and warns of an overflow. */
    const struct position_note *volatile pointer = &note;

    position_note_build(&filtered_id, &source, pointer, key, value);
    node_set_default(key, value);
}

static struct position_note publish_note(void)
{
    const struct metadata_image *image;
    struct position_note note;

    relaying_publish_note();
    image = metadata_acquire(node.env.metadata);
    assert_true(position_note_read(image, &filtered_id, &source, &note));
    metadata_release(image);
    return note;
}

/* The changes get the numbers 1, 2 and so on. */
static void change_filter(const char *filter)
{
    const struct metadata_image *image = metadata_acquire(node.env.metadata);
    struct metadata_config change;

    assert_int_equal(
        filter_change_build(image, node.env.partition_table, &filtered_id, 0, node.arena, &change), PST_OK);
    metadata_release(image);
    node_set_default(change.name.at, change.value.at);
    node_set_topic("d", "penstock.copy.filter", filter);
}

/* ---- notes ---- */

static void a_note_counts_until_the_next_copy_and_does_not_hide_lost_ones(void **state)
{
    static const struct {
        struct copy_position last_copy;
        int64_t change_number, start_offset, next_offset;
        unsigned losses;
    } cases[] = {
        {{1, 5}, 0, 0, 10},    /* the note is up to date */
        {{1, 12}, 0, 0, 13},   /* there is a later copy */
        {{2, 3}, 1, 0, 4},     /* likewise, from a source that has lost records */
        {{1, 3}, 0, 0, 4},     /* lost copies are made again */
        {{1, 0}, 0, 1, 1},     /* likewise, after others have expired */
        {{0, 7}, 0, 0, 8},     /* likewise, for a whole epoch */
        {{-1, -1}, 0, 0, 0},   /* likewise, for all copies */
        {{-1, -1}, 1, 1, 10},  /* all copies had expired before this replica was added */
        {{1, 3}, 1, 0, 10, 1}, /* the filter that made the lost copies is gone */
    };

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        tear_down(state);
        set_up(state);
        lead_source("2");
        node_produce("d", 0, "old");
        if (cases[i].last_copy.offset >= 0)
            append_copy(source, cases[i].last_copy.leader_epoch, cases[i].last_copy.offset);
        node_delete_records("d", 0, cases[i].start_offset);
        put_note((struct position_note){cases[i].change_number, .copied = {1, 5}, .examined = {1, 9}});
        link_topics();
        assert_int_equal(network_fetched(2)->fetch_offset, cases[i].next_offset);
        assert_int_equal(node_logged("relay.lost"), cases[i].losses);
        assert_int_equal(node_logged("first_offset=4 end_offset=6"), cases[i].losses);
    }
}

static void the_note_of_another_partition_counts_until_this_one_has_got_further(void **state)
{
    static const struct {
        struct copy_position last_copy;
        int64_t next_offset;
    } cases[] = {{{-1, -1}, 10}, {{1, 3}, 10}, {{1, 7}, 10}, {{1, 12}, 13}, {{2, 3}, 4}};

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        tear_down(state);
        set_up(state);
        lead_source("2");
        if (cases[i].last_copy.offset >= 0)
            append_copy(source, cases[i].last_copy.leader_epoch, cases[i].last_copy.offset);
        put_note((struct position_note){1, .copied = {1, 5}, .examined = {1, 9}, .filtered_partition = 1});
        link_topics();
        assert_int_equal(network_fetched(2)->fetch_offset, cases[i].next_offset);
        assert_int_equal(node_logged("relay.lost"), 0);
    }
}

static void a_note_moves_back_when_the_source_has_lost_the_examined_records(void **state)
{
    (void)state;
    lead_source("2");
    put_note((struct position_note){3, .copied = {-1, -1}, .examined = {1, 9}});
    link_topics();
    assert_int_equal(network_fetched(2)->last_fetched_epoch, 1);
    RESPOND(.diverging_epoch = {0, 4});
    assert_int_equal(network_fetched(2)->fetch_offset, 4);
    assert_int_equal(network_fetched(2)->last_fetched_epoch, 0);
    RESPOND(.records = records_at(4, 2, "new"), .last_stable_offset = 5);
    assert_log("d", 0, "new");
    assert_int_equal(publish_note().examined.offset, 3);
    assert_int_equal(publish_note().change_number, 3);
}

static void a_note_is_replaced_when_its_copies_are_lost(void **state)
{
    (void)state;
    lead_source("2");
    put_note((struct position_note){.copied = {1, 5}, .examined = {1, 9}});
    link_topics();
    RESPOND(.records = records_at(0, 1, "a"), .last_stable_offset = 10);
    assert_int_equal(publish_note().examined.offset, -1);
}

static void both_logs_are_synced_before_a_note(void **state)
{
    struct position_note note;

    (void)state;
    node_turn_durability_off();
    lead_source("1");
    node_set_topic("d", "penstock.copy.filter", "tag:1");
    link_topics();
    node_produce("s", 0, "a;tag=1 b c");
    assert_int_equal(node_offsets("s", 0).recovery_point + node_offsets("d", 0).recovery_point, 0);
    node_set_topic("d", "penstock.copy.of", NULL);
    note = publish_note();
    assert_true(note.is_stopped && note.copied.offset == 0 && note.examined.offset == 2);
    assert_int_equal(node_offsets("s", 0).recovery_point, 3);
    assert_int_equal(node_offsets("d", 0).recovery_point, 1);
    node_produce("s", 0, "d e");
    node_delete_records("s", 0, 4);
    link_topics();
    assert_int_equal(node_logged("first_offset=3 end_offset=4"), 1);
}

/* If a note were ahead of a log after a power loss, the task would skip the source's new records at those
 * offsets, or would not make the lost copies again. */
static void no_note_is_written_if_either_log_cannot_be_synced(void **state)
{
    static const struct {
        const char *synced_topic;
        int error;
    } cases[] = {{"s", 0}, {"s", EIO}, {"d", EIO}};

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        tear_down(state);
        set_up(state);
        node_turn_durability_off();
        lead_source("1");
        node_set_topic("d", "penstock.copy.filter", "tag:1");
        link_topics();
        node_produce("s", 0, "a;tag=1 b");
        assert_int_equal(partition_flush(node_partition(cases[i].synced_topic, 0)), PST_OK);
        failing.fdatasync_errno = cases[i].error;
        change_filter(NULL);
        failing.fdatasync_errno = 0;
        assert_int_equal(relaying_has_note(), cases[i].error == 0);
    }
}

/* A source on this broker shares the failed directory, so its sync would prevent the note too. */
static void no_note_is_written_if_the_copies_of_a_remote_source_cannot_be_synced(void **state)
{
    (void)state;
    node_turn_durability_off();
    lead_source("2");
    node_set_topic("d", "penstock.copy.filter", "tag:1");
    link_topics();
    RESPOND(.records = records_at(0, 2, "a;tag=1 b"), .last_stable_offset = 2);
    change_filter(NULL);
    failing.fdatasync_errno = EIO;
    RESPOND(.records = records_at(2, 2, "c"), .last_stable_offset = 3);
    assert_int_equal(node_logged("log.offline"), 1);
    assert_false(relaying_has_note());
}

/* ---- changes of the filter ---- */

static void the_old_filter_withholds_nothing_after_the_change(void **state)
{
    (void)state;
    lead_source("1");
    node_set_topic("d", "penstock.copy.filter", "tag:1");
    link_topics();
    node_produce("s", 0, "a b");
    node_assign("d", 0, "1", "");
    change_filter(NULL);
    node_produce("s", 0, "c d");
    node_assign("d", 0, "1", "1");
    assert_int_equal(publish_note().examined.offset, 1);
    node_pass_ms(100);
    assert_log("d", 0, "c d");
}

static void a_running_task_changes_over_where_it_is_in_a_remote_source(void **state)
{
    (void)state;
    lead_source("2");
    node_set_topic("d", "penstock.copy.filter", "tag:1");
    link_topics();
    RESPOND(.records = records_at(0, 2, "a b"), .last_stable_offset = 2);
    change_filter(NULL);
    RESPOND(.records = records_at(2, 2, "c d"), .last_stable_offset = 4);
    assert_int_equal(publish_note().examined.offset, 1);
    node_pass_ms(100);
    RESPOND(.records = records_at(2, 2, "c d"), .last_stable_offset = 4);
    assert_log("d", 0, "c d");
}

static void a_new_task_follows_the_changes_in_their_order_and_stops_at_an_uncopied_record(void **state)
{
    struct position_note note;

    (void)state;
    lead_source("1");
    node_assign("d", 0, "1", "");
    node_set_topic("d", "penstock.copy.filter", "tag:1");
    link_topics();
    node_produce("s", 0, "a b;tag=1;urgent=1 c");
    change_filter("urgent:1");
    change_filter("tag:1");
    node_assign("d", 0, "1", "1");
    note = publish_note();
    assert_true(note.change_number == 1 && note.examined.offset == 0);
    node_pass_ms(100);
    assert_int_equal(publish_note().change_number, 2);
    node_pass_ms(100);
    assert_log("d", 0, "b");
}

static const char *starts_for_mirror(void)
{
    const struct metadata_image *image = metadata_acquire(node.env.metadata);
    struct str list = filter_starts_list(image, STR_LITERAL("d"), node.arena);

    metadata_release(image);
    return list.at;
}

static void a_mirror_learns_which_start_may_be_too_high(void **state)
{
    (void)state;
    lead_source("1");
    node_assign("s", 1, "1", "1");
    node_assign("d", 0, "1", "");
    node_set_topic("d", "penstock.copy.filter", "tag:1");
    link_topics();
    node_produce("s", 0, "a b c");
    assert_string_equal(starts_for_mirror(), "0,0");
    change_filter("tag:2");
    assert_string_equal(starts_for_mirror(), "?3,0");
    put_note((struct position_note){1, .examined = {2, 1}});
    assert_string_equal(starts_for_mirror(), "2,0");
    lead_source("2");
    change_filter("tag:3");
    assert_string_equal(starts_for_mirror(), arena_printf(node.arena, "?%" PRId64 ",0", FILTER_START_AT_CUT));
}

/* ---- after a mirror ---- */

static void mark_promoted(const char *topic)
{
    struct mirror_setting setting = {MIRROR_STAGE_PROMOTED, STR_LITERAL("old"), id_in_old_cluster};
    char room[MIRROR_SETTING_BYTES_MAX];

    node_set_topic(topic, MIRROR_SETTING, mirror_setting_format(&setting, room).at);
}

static void note_cut(const char *offset)
{
    char key[EXTRA_KEY_BYTES_MAX];

    node_set_default(mirror_note_key(MIRROR_CUT_PREFIX, &source.topic_id, 0, key).at, offset);
}

/* Returns the offset of the last record that was passed, with a question mark if it is a substitute. */
static const char *passed_offset(void)
{
    const struct metadata_image *image = metadata_acquire(node.env.metadata);
    struct mirrored_position position;

    assert_int_equal(mirrored_position_read(image, node_partition("d", 0), &source, &position), PST_OK);
    metadata_release(image);
    return arena_printf(node.arena, "%" PRId64 "%s", position.offset, position.is_unknown ? "?" : "");
}

static void no_record_from_the_cut_on_is_skipped(void **state)
{
    (void)state;
    append_copy((struct copy_source){id_in_old_cluster, 0}, 0, 5);
    mark_promoted("s");
    assert_string_equal(passed_offset(), "-1");
    mark_promoted("d");
    assert_string_equal(passed_offset(), "5");
    note_cut("9");
    assert_string_equal(passed_offset(), "5");
    note_cut("5");
    assert_string_equal(passed_offset(), "4");
    note_cut("0");
    assert_string_equal(passed_offset(), "-1");
}

static void the_start_of_the_old_clusters_filter_counts_only_for_its_records(void **state)
{
    (void)state;
    mark_promoted("s");
    mark_promoted("d");
    node_set_default(SOURCE_SETTINGS_PREFIX "2/d/" FILTER_START_NOTE "s 0", "~7");
    assert_string_equal(passed_offset(), "6");
    note_cut("9");
    assert_string_equal(passed_offset(), "6");
    link_topics();
    note_cut("0");
    assert_string_equal(starts_for_mirror(), "0");
    note_cut("9");
    node_set_topic("s", MIRROR_SETTING, NULL);
    assert_string_equal(passed_offset(), "-1");
    assert_string_equal(starts_for_mirror(), "0");
}

static void the_cut_replaces_only_a_position_that_may_have_expired(void **state)
{
    (void)state;
    node_assign("s", 1, "2", "2");
    mark_promoted("s");
    mark_promoted("d");
    note_cut("9");
    append_copy((struct copy_source){id_in_old_cluster, 1}, 0, 5);
    assert_string_equal(passed_offset(), "-1");
    node_delete_records("d", 0, 1);
    assert_string_equal(passed_offset(), "8?");
    append_copy((struct copy_source){id_in_old_cluster, 0}, 0, 2);
    assert_string_equal(passed_offset(), "2");
}

static void a_third_clusters_copy_gives_the_position_of_a_single_source_partition(void **state)
{
    (void)state;
    mark_promoted("s");
    mark_promoted("d");
    note_cut("9");
    node_produce("d", 0, "old");
    node_delete_records("d", 0, 1);
    assert_string_equal(passed_offset(), "-1");
    append_copy((struct copy_source){id_in_third_cluster, 0}, 0, 5);
    assert_string_equal(passed_offset(), "5");
    note_cut(NULL);
    assert_string_equal(passed_offset(), "-1");
    note_cut("9");
    node_assign("s", 1, "2", "2");
    assert_string_equal(passed_offset(), "8?");
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(a_note_counts_until_the_next_copy_and_does_not_hide_lost_ones),
        TEST(the_note_of_another_partition_counts_until_this_one_has_got_further),
        TEST(a_note_moves_back_when_the_source_has_lost_the_examined_records),
        TEST(a_note_is_replaced_when_its_copies_are_lost),
        TEST(both_logs_are_synced_before_a_note),
        TEST(no_note_is_written_if_either_log_cannot_be_synced),
        TEST(no_note_is_written_if_the_copies_of_a_remote_source_cannot_be_synced),
        TEST(the_old_filter_withholds_nothing_after_the_change),
        TEST(a_running_task_changes_over_where_it_is_in_a_remote_source),
        TEST(a_new_task_follows_the_changes_in_their_order_and_stops_at_an_uncopied_record),
        TEST(a_mirror_learns_which_start_may_be_too_high),
        TEST(no_record_from_the_cut_on_is_skipped),
        TEST(the_start_of_the_old_clusters_filter_counts_only_for_its_records),
        TEST(the_cut_replaces_only_a_position_that_may_have_expired),
        TEST(a_third_clusters_copy_gives_the_position_of_a_single_source_partition),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
