/* Which objects a broker deletes from the store, when it does so, and what must stop it. */
#include "broker/core/log/compaction/compaction.h"
#include "broker/services/backup/bucket_edits.h"
#include "tests/sim/node/tiering.h"

#include <inttypes.h>

#define LISTING "LIST c/topics/*"

static void set_number(const char *name, int64_t value)
{
    node_set_topic("t", name, arena_printf(node.arena, "%" PRId64, value));
}

/* ---- retention ---- */

static void an_object_expires_after_retention_ms_and_goes_after_the_delay(void **state)
{
    (void)state;
    tiering_move(1);
    node_pass_ms(HOUR_MS);
    tiering_move(1);
    set_number("retention.ms", HOUR_MS + 5 * TICK_MS);
    tiering_tick(1);
    assert_starts(0, 4);
    tiering_tick(1);
    assert_starts(2, 4);
    assert_int_equal(tiering_status().objects, 1);
    tiering_tick(DELAY_TICKS - 1);
    assert_objects("0-2 2-4");
    tiering_tick(1);
    assert_objects("2-4");
    assert_int_equal(node_logged("tier.expired"), 1);
}

static void a_newer_object_keeps_the_older_ones_after_it(void **state)
{
    struct tier_object old;

    (void)state;
    tiering_move(2);
    old = tiering_object(2, 4);
    old.max_timestamp_ms = 1;
    tiering_lose(4);
    tiering_put(old);
    tiering_restart();
    tiering_tick(MANY_TICKS);
    assert_objects("0-2 2-4");
}

static void nothing_expires_without_a_limit_or_under_another_policy(void **state)
{
    (void)state;
    tiering_move(1);
    set_number("retention.ms", -1);
    tiering_tick(1);
    node_set_topic("t", "cleanup.policy", "compact");
    set_number("retention.ms", 0);
    set_number("retention.bytes", 0);
    tiering_tick(1);
    node_set_topic("t", "penstock.deliver.to", "u");
    node_set_topic("t", "cleanup.policy", NULL);
    tiering_tick(1);
    assert_starts(0, 2);
    node_set_topic("t", "penstock.deliver.to", NULL);
    set_number("retention.bytes", -1);
    tiering_tick(1);
    assert_starts(2, 2);
}

/* Each offset of these objects has 50 bytes. */
static void retention_bytes_counts_each_offset_once(void **state)
{
    static const struct {
        int64_t remote_bytes;
        int64_t start;
    } steps[] = {{201, 0}, {200, 2}, {101, 2}, {100, 4}, {1, 4}, {0, 6}};
    struct tier_object stray;
    int64_t local_bytes;

    (void)state;
    tiering_move(3);
    tiering_fill(1);
    local_bytes = (int64_t)node_read_from("t", 0, 6).length;
    stray = tiering_object(0, 1);
    stray.last_epoch++;
    tiering_remove("*.seg");
    tiering_put(stray);
    tiering_put(tiering_object(0, 2));
    tiering_put(tiering_object(0, 4));
    tiering_put(tiering_object(4, 8));
    tiering_restart();
    for (size_t i = 0; i < sizeof steps / sizeof steps[0]; i++) {
        set_number("retention.bytes", local_bytes + steps[i].remote_bytes);
        tiering_tick(1);
        assert_starts(steps[i].start, 6);
    }
    tiering_tick(MANY_TICKS);
    assert_objects("4-8");
}

static void one_round_expires_all_the_excess_and_no_more(void **state)
{
    (void)state;
    tiering_move(5);
    set_number("retention.bytes", tiering_status().remote_bytes / 2);
    tiering_tick(1);
    assert_starts(4, 10);
}

static void keep_for_ever(void)
{
    set_number("retention.bytes", -1);
}

static void a_change_during_a_listing_stops_the_expiry(void **state)
{
    void (*const changes[])(void) = {keep_for_ever, tiering_follow};

    (void)state;
    tiering_move(1);
    for (size_t i = 0; i < sizeof changes / sizeof changes[0]; i++) {
        tiering_restart();
        set_number("retention.bytes", 0);
        tiering_before(LISTING, changes[i]);
        tiering_tick(2);
        assert_starts(0, 2);
    }
    tiering_lead();
    tiering_tick(1);
    assert_starts(2, 2);
}

static void a_leader_that_is_behind_its_controllers_expires_nothing(void **state)
{
    (void)state;
    tiering_move(3);
    node.is_behind = true;
    set_number("retention.ms", 1);
    tiering_tick(MANY_TICKS);
    assert_starts(0, 6);
    node.is_behind = false;
    tiering_tick(MANY_TICKS);
    assert_objects("");
}

static void retention_goes_on_while_the_store_is_down(void **state)
{
    (void)state;
    tiering_move(1);
    tiering_fill(1);
    tiering_tick(1);
    tiering.failing = "*";
    tiering_fill(1);
    tiering_release();
    set_number("retention.ms", 1);
    tiering_tick(3);
    assert_starts(6, 6);
}

static void a_pause_keeps_the_objects_below_the_start(void **state)
{
    (void)state;
    tiering_move(1);
    node_delete_records("t", 0, 2);
    node.options.log_cleanup_paused = true;
    tiering_tick(MANY_TICKS);
    assert_objects("0-2");
}

static void many_objects_go_within_one_tick(void **state)
{
    (void)state;
    tiering_move(70);
    node_delete_records("t", 0, 139);
    tiering_tick(DELAY_TICKS + 1);
    assert_objects("138-140");
}

/* ---- the start ---- */

static void the_manifests_come_first_and_failed_steps_are_repeated(void **state)
{
    static const char *const steps[] = {"PUT *", "DELETE c/manifests/*", "LIST c/", "DELETE *.seg"};

    (void)state;
    tiering_move(3);
    node_delete_records("t", 0, 4);
    for (size_t i = 0; i < sizeof steps / sizeof steps[0]; i++) {
        tiering.failing = steps[i];
        tiering_tick(MANY_TICKS);
        assert_objects("0-2 2-4 4-6");
        tiering_restart();
    }
    tiering.failing = NULL;
    tiering_tick(1);
    assert_objects("4-6");
}

static void a_leader_deletes_nothing_that_a_peer_needs(void **state)
{
    (void)state;
    tiering_move(1);
    tiering_publish_peers(NULL, 0);
    node_delete_records("t", 0, 2);
    tiering_tick(MANY_TICKS);
    assert_objects("0-2");
}

static void a_higher_flag_raises_the_start_only_over_missing_objects(void **state)
{
    (void)state;
    tiering_move(2);
    tiering_fill(1);
    tiering_put_start(1, 1, 4);
    tiering_follow();
    tiering_lead();
    tiering_tick(MANY_TICKS);
    assert_objects("0-2 2-4 4-6");
    tiering_follow();
    tiering_put_start(1, 3, 6);
    tiering_lose(2);
    tiering_lead();
    tiering_tick(1);
    assert_starts(4, 4);
    assert_int_equal(node_logged("tier.objects.missing"), 0);
}

static void the_flag_of_another_generation_hides_no_loss(void **state)
{
    (void)state;
    tiering_move(2);
    tiering_put_start(1, 9, 4);
    tiering_put_start(3, 0, 3);
    tiering_lose(2);
    tiering_restore();
    tiering_tick(1);
    assert_true(tiering_status().has_gap);
    tiering_tick(MANY_TICKS);
    assert_starts(0, 4);
    assert_objects("2-4");
}

/* ---- strays ---- */

/* As releases without manifests did. */
static void flag_stray(struct tier_object object)
{
    const char *key = tiering_key(object), *name = strrchr(key, '/') + 1;

    tiering_put_key(arena_printf(node.arena, "%.*s" TIER_STRAY_PREFIX "%s", (int)(name - key), key, name), 0);
}

static void what_an_election_has_cut_off_stays_until_it_is_forgotten(void **state)
{
    const struct publisher *publisher = &tiering.writer->publisher;
    struct store_error error;

    (void)state;
    tiering_fill(3);
    tiering_tick(1);
    tiering_cut(2);
    tiering_fill(1);
    tiering_tick(2);
    assert_objects("0-2 2-4 2-4 4-6");
    assert_int_equal(node_logged("tier.objects.stray"), 1);
    assert_int_equal(node_logged("backup.copy.kept"), 1);
    tiering_fill(1);
    node_delete_records("t", 0, 6);
    tiering_restart();
    tiering_tick(MANY_TICKS);
    assert_objects("0-2 2-4 2-4 4-6");
    assert_string_not_equal(tiering.writer->kept, "");
    assert_int_equal(bucket_forget(&publisher->index, publisher->kept.at[0], node_wall_ms(), &error), PST_OK);
    tiering_tick(2);
    assert_objects("");
    assert_string_equal(tiering.writer->kept, "");
}

/* The log is longer than its backup again, so only the end of the epoch shows that records were lost. */
static void a_truncated_log_that_has_grown_past_its_old_end_keeps_the_old_manifest(void **state)
{
    (void)state;
    tiering_fill(3);
    tiering_tick(1);
    tiering_cut(2);
    tiering_fill(3);
    tiering_tick(2);
    assert_int_equal(node_logged("backup.copy.kept"), 1);
    assert_string_not_equal(tiering.writer->kept, "");
}

static void a_stray_counts_again_if_it_fits_and_nothing_replaces_it(void **state)
{
    struct tier_object twin;

    (void)state;
    tiering_fill(1);
    twin = tiering_object(0, 2);
    twin.last_crc++;
    tiering_put(twin);
    tiering_move(0);
    flag_stray(twin);
    tiering_upgrade();
    tiering_tick(1);
    assert_int_equal(tiering_status().stray_bytes, twin.log_bytes);
    tiering_lose(2);
    tiering_put(twin);
    tiering_restart();
    tiering_tick(1);
    assert_int_equal(tiering_status().remote_bytes, twin.log_bytes);
}

static void the_stray_of_an_earlier_release_stays_with_its_flag(void **state)
{
    struct tier_object stray;

    (void)state;
    tiering_move(2);
    stray = tiering_object(0, 1);
    tiering_put(stray);
    flag_stray(stray);
    node_delete_records("t", 0, 2);
    tiering_upgrade();
    tiering_tick(MANY_TICKS);
    assert_objects("0-1 2-4 stray-0-1");
    node_delete_topic("t");
    tiering_tick(MANY_TICKS);
    assert_objects("");
}

/* ---- turning tiering off ---- */

static void turn_off(void)
{
    node_set_topic("t", "remote.storage.enable", "false");
    node_set_topic("t", "remote.log.delete.on.disable", "true");
}

static void turning_tiering_on_again_calls_off_the_deletion(void **state)
{
    (void)state;
    tiering_move(1);
    tiering_fill(1);
    tiering_tick(1);
    turn_off();
    tiering_tick(DELAY_TICKS);
    node_set_topic("t", "remote.storage.enable", "true");
    tiering.failing = "PUT *.seg";
    tiering_tick(MANY_TICKS);
    assert_objects("2-4");
}

static void a_follower_forgets_the_objects_when_tiering_is_turned_off(void **state)
{
    (void)state;
    tiering_fill(1);
    tiering_tick(1);
    tiering_follow();
    turn_off();
    tiering_tick(MANY_TICKS);
    assert_int_equal(log_tiered_end(tiering_log()), -1);
    assert_int_equal(tiering_status().objects, 0);
    assert_objects("");
}

static void a_backup_keeps_the_objects_of_local_segments(void **state)
{
    (void)state;
    tiering_move(1);
    tiering_fill(1);
    node.options.tier_backup = true;
    turn_off();
    tiering_tick(MANY_TICKS);
    assert_objects("2-4");
    assert_int_equal(tiering_requests("DELETE *.seg"), 1);
}

static void objects_stay_without_consent(void **state)
{
    (void)state;
    tiering_fill(1);
    tiering_tick(1);
    node_set_topic("t", "remote.storage.enable", "false");
    tiering_fill(1);
    tiering_tick(MANY_TICKS);
    assert_objects("0-2");
    node_delete_records("t", 0, 2);
    tiering_tick(MANY_TICKS);
    assert_objects("");
}

static void a_restored_broker_must_see_tiering_being_turned_off(void **state)
{
    (void)state;
    tiering_move(1);
    turn_off();
    tiering_restore();
    tiering_tick(MANY_TICKS);
    assert_objects("0-2");
    node_set_topic("t", "remote.storage.enable", "true");
    tiering_tick(1);
    turn_off();
    tiering_tick(MANY_TICKS);
    assert_objects("");
}

static void the_objects_from_before_a_compaction_do_not_count_when_tiering_begins(void **state)
{
    (void)state;
    tiering.is_standalone = true;
    tiering_tick(1);
    tiering_fill(2);
    tiering_tick(1);
    node_set_topic("t", "remote.storage.enable", "false");
    node_set_topic("t", "cleanup.policy", "compact");
    tiering_tick(1);
    node_set_topic("t", "cleanup.policy", NULL);
    node_set_topic("t", "remote.storage.enable", "true");
    tiering_restart();
    tiering.failing = "PUT *.seg";
    tiering_release();
    tiering_tick(MANY_TICKS);
    assert_starts(0, 0);
    tiering.failing = NULL;
    tiering_tick(3);
    assert_starts(0, 4);
}

/* The tier sees neither the other policy nor the compaction, so the restart inherits the earlier objects. */
static void a_single_node_notices_a_compaction_that_no_manifest_shows(void **state)
{
    const struct compaction_settings settings = {1 << 16, 0.5, 4096};
    struct compaction_result result;
    struct log_dirty_range range;

    (void)state;
    tiering.is_standalone = true;
    tiering_tick(1);
    for (int i = 0; i < 2; i++) {
        node_produce("t", 0, "j=a k=b");
        assert_int_equal(log_roll_below(tiering_log(), INT64_MAX), PST_OK);
    }
    tiering_tick(2);
    assert_objects("0-2 2-4");
    node_set_topic("t", "cleanup.policy", "compact");
    log_measure_dirty_range(tiering_log(), &range);
    assert_int_equal(log_compact(tiering_log(), &range, &settings, &result), PST_OK);
    node_set_topic("t", "cleanup.policy", NULL);
    tiering_restart();
    tiering.failing = "PUT *.seg";
    tiering_release();
    tiering_tick(3);
    assert_starts(0, 0);
    tiering.failing = NULL;
    tiering_tick(3);
    assert_starts(0, 4);
    assert_int_equal(tiering_status().objects, 1);
}

static void a_leader_takes_no_object_from_before_a_compaction_from_its_peers(void **state)
{
    const struct compaction_settings settings = {1 << 16, 0.5, 4096};
    struct compaction_result result;
    struct log_dirty_range range;
    struct tier_object earlier[2];

    (void)state;
    tiering_tick(1);
    for (int i = 0; i < 2; i++) {
        node_produce("t", 0, "j=a k=b");
        assert_int_equal(log_roll_below(tiering_log(), INT64_MAX), PST_OK);
    }
    tiering_tick(2);
    assert_int_equal(tiering.writer->publisher.last.logs[0].object_count, 2);
    memcpy(earlier, tiering.writer->publisher.last.logs[0].objects, sizeof earlier);
    tiering_publish_peers(earlier, 2);
    node_set_topic("t", "remote.storage.enable", "false");
    node_set_topic("t", "cleanup.policy", "compact");
    log_measure_dirty_range(tiering_log(), &range);
    assert_int_equal(log_compact(tiering_log(), &range, &settings, &result), PST_OK);
    tiering_tick(1);
    node_set_topic("t", "cleanup.policy", NULL);
    node_set_topic("t", "remote.storage.enable", "true");
    tiering_release();
    tiering_tick(MANY_TICKS);
    assert_starts(0, 4);
    assert_int_equal(tiering_status().objects, 1);
}

/* The log is that of a replica that has copied a compacted one, so the earlier object has more bytes. */
static void offer_object_from_before_an_unseen_compaction(void)
{
    struct tier_object earlier;

    tiering_fill(1);
    tiering_follow();
    tiering_restart();
    tiering_tick(1);
    earlier = tiering_object(0, 2);
    earlier.log_bytes += 70;
    earlier.size_bytes += 70;
    tiering_publish_peers(&earlier, 1);
    tiering_put(earlier);
    tiering_release();
}

static void a_new_follower_takes_no_object_from_before_a_compaction(void **state)
{
    (void)state;
    offer_object_from_before_an_unseen_compaction();
    tiering_tick(3);
    assert_starts(0, 0);
}

static void a_new_leader_uploads_its_own_segment_instead_of_one_from_before_a_compaction(void **state)
{
    (void)state;
    offer_object_from_before_an_unseen_compaction();
    tiering_lead();
    tiering_tick(3);
    assert_starts(0, 2);
    assert_int_equal(tiering_requests("PUT *.seg"), 1);
    assert_int_equal(tiering_status().objects, 1);
}

static void a_follower_that_has_missed_a_compaction_takes_the_leaders_objects_instead_of_its_own(void **state)
{
    const struct bucket_manifest *own = &tiering.writer->publisher.last;
    struct tier_object compacted;

    (void)state;
    tiering_tick(1);
    tiering_fill(2);
    tiering_tick(2);
    assert_objects("0-2 2-4");
    tiering_follow();
    compacted = tiering_object(0, 4);
    compacted.log_bytes /= 2;
    tiering_put(compacted);
    tiering.peers_metadata_offset = own->metadata_offset;
    tiering_publish_peers(&compacted, 1);
    tiering_tick(2);
    assert_int_equal(own->logs[0].object_count, 1);
    assert_true(catalog_same_object(&own->logs[0].objects[0], &compacted));
}

static void the_claim_of_a_failed_upload_goes_after_a_day(void **state)
{
    (void)state;
    tiering_move(1);
    assert_int_equal(tiering_count("c/claims/*"), 0);
    tiering.failing = "PUT *.seg";
    tiering_fill(1);
    tiering_tick(3);
    node_set_topic("t", "remote.log.copy.disable", "true");
    node_pass_ms(23 * HOUR_MS);
    tiering_tick(MANY_TICKS);
    assert_int_equal(tiering_count("c/claims/*"), 1);
    node_pass_ms(2 * HOUR_MS);
    tiering_tick(MANY_TICKS);
    assert_int_equal(tiering_count("c/claims/*"), 0);
}

/* ---- deleted topics ---- */

static void a_deleted_topic_waits_for_the_delay_across_a_restart(void **state)
{
    (void)state;
    tiering_move(2);
    node_delete_topic("t");
    tiering_restart();
    tiering_tick(DELAY_TICKS - 1);
    assert_objects("0-2 2-4");
    tiering_tick(2);
    assert_objects("");
    tiering_restart();
}

static void a_deleted_topic_is_remembered_while_a_step_fails(void **state)
{
    static const char *const steps[] = {"PUT c/dropped/*", "LIST c/", "DELETE */00000000000000000002-*"};

    (void)state;
    tiering_move(2);
    node_delete_topic("t");
    for (size_t i = 0; i < sizeof steps / sizeof steps[0]; i++) {
        tiering.failing = steps[i];
        tiering_tick(MANY_TICKS);
        assert_objects("0-2 2-4");
    }
    assert_true(node_logged("tier.failed") > 2 * MANY_TICKS);
    tiering.failing = NULL;
    tiering_tick(1);
    assert_objects("");
    assert_int_equal(node_logged("tier.topic.deleted"), 1);
}

static void a_topic_with_the_longest_name_is_deleted_alone(void **state)
{
    char name[250] = {0};

    (void)state;
    node_add_topic(memset(name, 't', sizeof name - 1), "2");
    tiering_move(1);
    node_delete_topic(name);
    tiering_restart();
    tiering_tick(MANY_TICKS);
    assert_int_equal(node_logged("tier."), 0);
    assert_objects("0-2");
}

/* ---- the wrong store ---- */

static void expect_no_change(void)
{
    tiering_requests("*");
    tiering_tick(MANY_TICKS);
    assert_int_equal(tiering_requests("[PD]*"), 0);
}

static void nothing_changes_while_the_store_is_unknown(void **state)
{
    (void)state;
    tiering.failing = "LIST c/owner/";
    tiering_fill(1);
    expect_no_change();
    tiering.failing = NULL;
    tiering_tick(1);
    tiering_remove("c/owner/*");
    tiering_tick(1);
    tiering_remove("c/owner/*"); /* the manifests have brought it back */
    tiering_remove("c/manifests/*");
    tiering_fill(1);
    expect_no_change();
    tiering_restart();
    tiering_tick(1);
    assert_objects("0-2 2-4");
}

/* ---- an old copy of a single node's data ---- */

static void end_pause_attempt(enum kafka_error error)
{
    struct metadata_op *op = tiering.pause;

    assert_non_null(op);
    tiering.pause = NULL;
    node.options.log_cleanup_paused = error == KAFKA_NONE;
    op->error = error;
    op->done(op);
}

static void nothing_expires_or_is_published_before_the_pause_is_stored(void **state)
{
    (void)state;
    tiering.is_standalone = true;
    tiering_move(1);
    tiering_put(tiering_object(2, 4));
    set_number("retention.ms", 1);
    tiering_upgrade();
    expect_no_change();
    end_pause_attempt(KAFKA_REQUEST_TIMED_OUT);
    tier_note_election(node_partition("t", 0));
    expect_no_change();
    end_pause_attempt(KAFKA_NONE);
    tiering_tick(1);
    assert_objects("0-2 2-4");
    node.options.log_cleanup_paused = false;
    tiering_restart();
    tiering_tick(2);
    assert_starts(2, 2);
}

static void a_fitting_object_of_a_later_run_pauses_too(void **state)
{
    struct tier_object later;

    (void)state;
    tiering.is_standalone = true;
    tiering_fill(1);
    later = tiering_object(0, 2);
    later.uploader_epoch = 1;
    tiering_put(later);
    tier_note_election(node_partition("t", 0)); /* this round comes before the epochs are settled */
    node_settle();
    assert_int_equal(tiering_requests("*"), 0);
    tiering_tick(1);
    end_pause_attempt(KAFKA_NONE);
}

static void the_flags_of_the_last_run_and_of_a_predecessor_cause_no_pause(void **state)
{
    (void)state;
    tiering.is_standalone = true;
    tiering_move(1);
    tiering_put_start(1, 9, 0);
    tiering_restore();
    tiering_tick(1);
    tiering_upgrade();
    tiering_tick(1);
    assert_null(tiering.pause);
    tiering_put_start(2, 1, 0);
    tiering_upgrade();
    tiering_tick(1);
    end_pause_attempt(KAFKA_NONE);
}

static void fail_listing_of_other_topic(void)
{
    tiering_move(1);
    node_add_topic("plain", "1");
    node_add_topic("u", "1 1 1");
    node_set_topic("u", "remote.storage.enable", "true");
    node_produce("u", 1, "a");
    set_number("retention.ms", 1);
    tiering_upgrade();
    tiering.failing = "LIST c/topics/u/*";
}

static void nothing_expires_until_all_partitions_are_listed(void **state)
{
    (void)state;
    tiering.is_standalone = true;
    fail_listing_of_other_topic();
    tiering_tick(MANY_TICKS);
    assert_starts(0, 2);
    tiering.failing = NULL;
    tiering_tick(2);
    assert_starts(2, 2);
}

static void a_broker_of_a_cluster_waits_for_no_other_partition(void **state)
{
    (void)state;
    fail_listing_of_other_topic();
    tiering_tick(1);
    assert_starts(2, 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TIERING_CASE(an_object_expires_after_retention_ms_and_goes_after_the_delay),
        TIERING_CASE(a_newer_object_keeps_the_older_ones_after_it),
        TIERING_CASE(nothing_expires_without_a_limit_or_under_another_policy),
        TIERING_CASE(retention_bytes_counts_each_offset_once),
        TIERING_CASE(one_round_expires_all_the_excess_and_no_more),
        TIERING_CASE(a_change_during_a_listing_stops_the_expiry),
        TIERING_CASE(a_leader_that_is_behind_its_controllers_expires_nothing),
        TIERING_CASE(retention_goes_on_while_the_store_is_down),
        TIERING_CASE(a_pause_keeps_the_objects_below_the_start),
        TIERING_CASE(many_objects_go_within_one_tick),
        TIERING_CASE(the_manifests_come_first_and_failed_steps_are_repeated),
        TIERING_CASE(a_leader_deletes_nothing_that_a_peer_needs),
        TIERING_CASE(a_higher_flag_raises_the_start_only_over_missing_objects),
        TIERING_CASE(the_flag_of_another_generation_hides_no_loss),
        TIERING_CASE(what_an_election_has_cut_off_stays_until_it_is_forgotten),
        TIERING_CASE(a_truncated_log_that_has_grown_past_its_old_end_keeps_the_old_manifest),
        TIERING_CASE(a_stray_counts_again_if_it_fits_and_nothing_replaces_it),
        TIERING_CASE(the_stray_of_an_earlier_release_stays_with_its_flag),
        TIERING_CASE(turning_tiering_on_again_calls_off_the_deletion),
        TIERING_CASE(a_follower_forgets_the_objects_when_tiering_is_turned_off),
        TIERING_CASE(a_backup_keeps_the_objects_of_local_segments),
        TIERING_CASE(objects_stay_without_consent),
        TIERING_CASE(a_restored_broker_must_see_tiering_being_turned_off),
        TIERING_CASE(the_objects_from_before_a_compaction_do_not_count_when_tiering_begins),
        TIERING_CASE(a_leader_takes_no_object_from_before_a_compaction_from_its_peers),
        TIERING_CASE(a_new_follower_takes_no_object_from_before_a_compaction),
        TIERING_CASE(a_new_leader_uploads_its_own_segment_instead_of_one_from_before_a_compaction),
        TIERING_CASE(a_follower_that_has_missed_a_compaction_takes_the_leaders_objects_instead_of_its_own),
        TIERING_CASE(the_claim_of_a_failed_upload_goes_after_a_day),
        TIERING_CASE(a_single_node_notices_a_compaction_that_no_manifest_shows),
        TIERING_CASE(a_deleted_topic_waits_for_the_delay_across_a_restart),
        TIERING_CASE(a_deleted_topic_is_remembered_while_a_step_fails),
        TIERING_CASE(a_topic_with_the_longest_name_is_deleted_alone),
        TIERING_CASE(nothing_changes_while_the_store_is_unknown),
        TIERING_CASE(nothing_expires_or_is_published_before_the_pause_is_stored),
        TIERING_CASE(a_fitting_object_of_a_later_run_pauses_too),
        TIERING_CASE(the_flags_of_the_last_run_and_of_a_predecessor_cause_no_pause),
        TIERING_CASE(nothing_expires_until_all_partitions_are_listed),
        TIERING_CASE(a_broker_of_a_cluster_waits_for_no_other_partition),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
