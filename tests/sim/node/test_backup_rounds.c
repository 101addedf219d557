/* What a round of the backup puts into its manifest while the logs change, and while the store or the disk
 * fails. */
#include "broker/core/log/compaction/compaction.h"
#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/log_internal.h"
#include "broker/core/log/upload/log_capture.h"
#include "broker/services/backup/backup_round.h"
#include "broker/services/backup/bucket_edits.h"
#include "broker/services/backup/sweep.h"
#include "tests/sim/node/faults.h"
#include "tests/sim/node/tiering.h"

#define PACK_UPLOAD "PUT c/packs/*"

static const struct bucket_manifest *published(void)
{
    return &tiering.writer->publisher.last;
}

static const struct copy_list *copy_of(const char *topic)
{
    struct uuid id = node_topic_id(topic);

    return &bucket_manifest_find(published(), &id, 0)->copy;
}

static void append_to_both(void)
{
    node_produce("t", 0, "a b");
    node_produce("u", 0, "a b");
}

static void back_up_two_topics(bool is_standalone)
{
    node.options.tier_backup = true;
    tiering.is_standalone = is_standalone;
    node_add_topic("u", "1");
    tiering_restart();
    append_to_both();
    tiering_tick(1);
}

static void what_follows_a_cut_waits_for_the_next_round(void **state)
{
    (void)state;
    back_up_two_topics(true);
    append_to_both();
    tiering.after_cut = append_to_both;
    tiering_tick(1);
    assert_true(published()->is_one_moment);
    assert_int_equal(copy_of("t")->end_offset, 4);
    assert_int_equal(copy_of("u")->end_offset, 4);
    assert_true(node_offsets("t", 0).recovery_point >= 4);
}

static void consume_and_delete(void)
{
    node_produce("u", 0, "consumed");
    node_delete_records("t", 0, 4);
}

static void compact_with_later_records(void)
{
    node_produce("t", 0, "a");
    node_produce("u", 0, "a");
    tiering_log()->cleaning_end = node_offsets("t", 0).end;
}

static void change_metadata(void)
{
    node_produce("u", 0, "a");
    node_set_topic("u", "retention.ms", "-1");
}

static void a_disturbed_cut_is_repeated(void **state)
{
    void (*const disturbances[])(void) = {consume_and_delete, compact_with_later_records, change_metadata};

    (void)state;
    back_up_two_topics(true);
    for (size_t i = 0; i < sizeof disturbances / sizeof disturbances[0]; i++) {
        append_to_both();
        tiering.after_cut = disturbances[i];
        tiering_tick(1);
        assert_true(published()->is_one_moment);
        assert_int_equal(copy_of("u")->end_offset, node_offsets("u", 0).end);
    }
}

static struct log *withdrawn_log;

/* This is what a round sees of a deletion that follows its look at the metadata. */
static void withdraw_second_log(void)
{
    partition_set_deleted(node_partition("u", 0));
    withdrawn_log = partition_exchange_log(node_partition("u", 0), NULL);
}

static void a_round_that_loses_a_deleted_log_is_repeated(void **state)
{
    (void)state;
    back_up_two_topics(true);
    append_to_both();
    tiering.after_cut = withdraw_second_log;
    assert_int_equal(backup_run_round(tiering.writer, false), PST_AGAIN);
    assert_null(partition_exchange_log(node_partition("u", 0), withdrawn_log));
    node_delete_topic("u");
    tiering_tick(1);
    assert_true(published()->is_one_moment && copy_of("t")->end_offset == 4);
}

static void a_held_log_keeps_its_start(void **state)
{
    int64_t start;

    (void)state;
    back_up_two_topics(true);
    partition_hold_history(node_partition("t", 0), true);
    assert_int_equal(partition_raise_start(node_partition("t", 0), 1, &start), PST_AGAIN);
    partition_hold_history(node_partition("t", 0), false);
    assert_int_equal(partition_raise_start(node_partition("t", 0), 1, &start), PST_OK);
}

static struct partition *late_partition;

static void open_late_partition(void)
{
    assert_int_equal(partition_table_add(node.env.partition_table, late_partition), PST_OK);
}

/* The metadata has a new topic before the broker has opened its logs. */
static void a_log_that_opens_during_a_cut_belongs_to_it(void **state)
{
    struct uuid id;

    (void)state;
    back_up_two_topics(true);
    node_add_topic("late", "1");
    assert_true(tier_attach(tiering.tier, node_partition("late", 0)));
    node_produce("late", 0, "a");
    id = node_topic_id("late");
    late_partition = partition_table_take(node.env.partition_table, &id, 0);
    tiering.after_cut = open_late_partition;
    assert_int_equal(backup_run_round(tiering.writer, false), PST_AGAIN); /* for its catalog */
    tiering_tick(1);
    assert_int_equal(published()->log_count, 3);
    assert_true(published()->is_one_moment && copy_of("late")->end_offset == 1);
}

static void commit_and_compact(void)
{
    const struct compaction_settings settings = {
        .key_map_bytes = 4096, .key_map_load = 0.9, .io_buffer_bytes = 4096};
    struct compaction_result result;
    struct log_dirty_range range;

    node_end_txn("t", 0, 7, true);
    log_measure_dirty_range(tiering_log(), &range);
    assert_int_equal(log_compact(tiering_log(), &range, &settings, &result), PST_OK);
    assert_log("t", 0, "k=new");
}

/* Without the marker, a restore would abort the only value that the key still has. */
static void a_cut_has_the_commit_on_which_compaction_has_relied(void **state)
{
    (void)state;
    node_set_topic("t", "remote.storage.enable", "false");
    back_up_two_topics(true);
    node_set_topic("t", "cleanup.policy", "compact");
    node_produce("t", 0, "k=old");
    node_append("t", 0, records_with((struct record_batch_settings){.producer_id = 7}, "k=new"));
    assert_int_equal(log_roll_below(tiering_log(), INT64_MAX), PST_OK);
    tiering.after_cut = commit_and_compact;
    assert_int_equal(backup_run_round(tiering.writer, false), PST_OK);
    assert_true(published()->is_one_moment);
    assert_int_equal(copy_of("t")->end_offset, node_offsets("t", 0).end);
}

static void a_damaged_base_ends_its_series(void **state)
{
    struct publisher *publisher = &tiering.writer->publisher;
    bool is_intact;

    (void)state;
    node.options.tier_delete_delay_ms = HOUR_MS;
    back_up_two_topics(true);
    tiering_put_key(bucket_manifest_key("c", &publisher->note.base).text, 100);
    tiering_tick(1);
    assert_int_equal(backup_audit(tiering.writer, &is_intact), PST_OK);
    assert_false(is_intact);
    tiering_tick(1);
    assert_int_equal(backup_audit(tiering.writer, &is_intact), PST_OK);
    assert_true(is_intact);
}

static void all_logs_share_a_pack_which_is_uploaded_once(void **state)
{
    (void)state;
    back_up_two_topics(true);
    tiering_requests("*");
    append_to_both();
    tiering.failing = "PUT c/manifests/*";
    tiering_tick(3);
    tiering.failing = NULL;
    tiering_tick(2);
    tiering_restart();
    tiering_tick(2);
    assert_int_equal(tiering_requests(PACK_UPLOAD), 1);
    assert_int_equal(copy_of("u")->end_offset, 4);
    assert_int_equal(log_backlog(tiering_log(), 0).active_offset, 0);
}

static void a_failed_pack_is_in_no_manifest(void **state)
{
    bool is_intact;

    (void)state;
    back_up_two_topics(true);
    append_to_both();
    tiering.failing = PACK_UPLOAD;
    tiering_tick(2);
    assert_int_equal(copy_of("u")->end_offset, 2);
    tiering.failing = NULL;
    tiering_tick(1);
    assert_int_equal(backup_audit(tiering.writer, &is_intact), PST_OK);
    assert_true(is_intact && copy_of("u")->end_offset == 4);
}

static void store_the_pause(void)
{
    node_settle();
    tiering.pause->done(tiering.pause);
    tiering.pause = NULL;
}

/* The note and the counter go back, as they do with a snapshot of the machine's disk and memory. */
static void forgotten_rounds_become_a_second_head(void **state)
{
    struct publisher *publisher = &tiering.writer->publisher, snapshot;

    (void)state;
    node.options.tier_delete_delay_ms = HOUR_MS;
    back_up_two_topics(true);
    snapshot = *publisher;
    append_to_both();
    tiering_tick(1);
    publisher->note = snapshot.note;
    publisher->number = snapshot.number;
    assert_int_equal(bucket_note_save(publisher->files, publisher->dir, &publisher->note), PST_OK);
    append_to_both();
    tiering_requests("*");
    assert_int_equal(backup_run_round(tiering.writer, false), PST_INVALID);
    assert_int_equal(tiering_requests("PUT *"), 0);
    store_the_pause();
    tiering_restart();
    tiering_tick(1);
    store_the_pause();
    tiering_tick(2);
    assert_int_equal(copy_of("t")->end_offset, 6);
    assert_true(manifest_series_is_head(manifest_index_last_of_run(&publisher->index, snapshot.run)));
}

static void expect_pack_of_t_alone(void)
{
    tiering_tick(MANY_TICKS);
    assert_int_equal(tiering_count("c/packs/*"), 1);
    assert_int_equal(copy_of("t")->parts[0].pack_bytes, node_read("t", 0).length);
}

static void a_deleted_topic_leaves_the_packs(void **state)
{
    (void)state;
    back_up_two_topics(true);
    node_delete_topic("u");
    expect_pack_of_t_alone();
}

static void a_mostly_unused_pack_is_replaced(void **state)
{
    (void)state;
    back_up_two_topics(true);
    append_to_both();
    node_produce("u", 0, "a");
    tiering_tick(1);
    node_set_topic("u", "retention.ms", "1");
    expect_pack_of_t_alone();
}

static void a_log_that_cannot_be_read_keeps_its_copy(void **state)
{
    (void)state;
    back_up_two_topics(true);
    append_to_both();
    node_damage("t", 0, 2);
    tiering_tick(1);
    assert_non_null(strstr(tiering.writer->problem, "t-0 at offset 2"));
    assert_false(published()->is_one_moment);
    log_dir_set_stalled(node.dir, true);
    tiering_tick(MANY_TICKS);
    assert_int_equal(copy_of("t")->end_offset, 2);
    assert_int_equal(copy_of("u")->end_offset, 4);
    log_dir_set_stalled(node.dir, false);
}

/* The last round says that the log needs no segments, and a sweep comes before the next one. */
static void a_compacted_log_that_is_tiered_loses_no_new_segment(void **state)
{
    struct bucket_sweeper sweeper = {node.env.clock, 0, true, node.options.tier_delete_delay_ms};
    struct manifest_index index = {.cluster_id = "c"};
    struct store_error error;

    (void)state;
    node_set_topic("t", "remote.storage.enable", "false");
    node_set_topic("t", "cleanup.policy", "compact");
    node.options.tier_backup = tiering.is_standalone = true;
    tiering_restart();
    node_produce("t", 0, "j=a k=b");
    assert_int_equal(log_roll_below(tiering_log(), INT64_MAX), PST_OK);
    tiering_tick(MANY_TICKS);
    node_set_topic("t", "cleanup.policy", NULL);
    node_set_topic("t", "remote.storage.enable", "true");
    node_produce("t", 0, "c");
    tiering_restart();
    tiering.failing = PACK_UPLOAD;
    tiering_tick(2);
    sweeper.run = tiering.writer->publisher.run;
    index.store = tiering.writer->publisher.index.store;
    assert_int_equal(bucket_sweep(&sweeper, &index, &error), PST_OK);
    manifest_index_free(&index);
    assert_int_equal(tiering_requests("DELETE *.seg"), 0);
    tiering.failing = NULL;
    tiering_release();
    tiering_tick(4);
    assert_starts(0, 3);
    assert_objects("0-2 2-3");
}

static void a_leader_copies_only_committed_records_and_keeps_them_when_deposed(void **state)
{
    (void)state;
    back_up_two_topics(false);
    node_assign("t", 0, "12", "12");
    append_to_both();
    tiering_tick(1);
    assert_int_equal(copy_of("t")->end_offset, 2);
    tiering_follow();
    tiering_publish_peers(NULL, 0);
    tiering_restart();
    tiering_tick(MANY_TICKS);
    assert_int_equal(copy_of("t")->end_offset, 2);
    assert_false(published()->is_one_moment);
}

static void erase_deleted_topic(const char *topic)
{
    struct manifest_index index = {tiering.writer->publisher.index.store, "c"};
    const struct erased_topic erased = {topic, node_topic_id(topic)};
    struct store_error error;

    node_delete_topic(topic);
    assert_int_equal(backup_run_round(tiering.writer, false), PST_OK);
    assert_int_equal(manifest_index_read(&index, &error), PST_OK);
    assert_int_equal(bucket_erase_topics(&index, topic, &erased, 1, NULL, &error), PST_OK);
    manifest_index_free(&index);
}

static void pending_parts_stay_until_their_topic_is_erased(void **state)
{
    struct uuid id = node_topic_id("t");
    struct manifest_log *entry;
    struct copy_list copy;

    (void)state;
    node.options.tier_backup_interval_ms = 1; /* so that the first run's manifests expire */
    back_up_two_topics(false);
    entry = bucket_manifest_find(published(), &id, 0); /* as if its other segments had been postponed */
    copy = entry->copy;
    entry->copy = (struct copy_list){0};
    manifest_log_drop_copy(entry);
    assert_true(manifest_log_set_pending(entry, &copy));
    copy_list_free(&copy);
    tiering_follow();
    tiering_publish_peers(NULL, 0);
    node_set_topic("u", "retention.ms", "1");
    tiering_tick(1);
    tiering_restart();
    tiering_tick(MANY_TICKS);
    assert_int_equal(copy_of("t")->part_count + copy_of("u")->part_count, 0);
    assert_int_equal(tiering_count("c/packs/*"), 1);
    erase_deleted_topic("u");
    assert_int_equal(tiering_count("c/packs/*"), 1);
    erase_deleted_topic("t");
    assert_int_equal(tiering_count("c/packs/*"), 0);
}

static void back_up_once_more(void)
{
    bool is_intact;

    faults_suspend(true);
    back_up_two_topics(true);
    append_to_both();
    tiering_restart();
    tiering.has_faulty_writer = true;
    faults_suspend(false);
    tiering_tick(1);
    faults_suspend(true);
    tiering_tick(1);
    assert_int_equal(backup_audit(tiering.writer, &is_intact), PST_OK);
    assert_true(is_intact && copy_of("t")->end_offset == 4 && published()->header.kept.count == 0);
}

static void a_lack_of_memory_only_delays_a_round(void **state)
{
    (void)state;
    faults_sweep(ENOMEM, back_up_once_more, tiering_set_up, tiering_tear_down);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TIERING_CASE(what_follows_a_cut_waits_for_the_next_round),
        TIERING_CASE(a_disturbed_cut_is_repeated),
        TIERING_CASE(a_round_that_loses_a_deleted_log_is_repeated),
        TIERING_CASE(a_held_log_keeps_its_start),
        TIERING_CASE(a_log_that_opens_during_a_cut_belongs_to_it),
        TIERING_CASE(a_cut_has_the_commit_on_which_compaction_has_relied),
        TIERING_CASE(a_damaged_base_ends_its_series),
        TIERING_CASE(all_logs_share_a_pack_which_is_uploaded_once),
        TIERING_CASE(a_failed_pack_is_in_no_manifest),
        TIERING_CASE(forgotten_rounds_become_a_second_head),
        TIERING_CASE(a_deleted_topic_leaves_the_packs),
        TIERING_CASE(a_mostly_unused_pack_is_replaced),
        TIERING_CASE(a_log_that_cannot_be_read_keeps_its_copy),
        TIERING_CASE(a_compacted_log_that_is_tiered_loses_no_new_segment),
        TIERING_CASE(a_leader_copies_only_committed_records_and_keeps_them_when_deposed),
        TIERING_CASE(pending_parts_stay_until_their_topic_is_erased),
        TIERING_CASE(a_lack_of_memory_only_delays_a_round),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
