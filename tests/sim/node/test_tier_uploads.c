/* What a replica uploads, when it lists the store, and when a segment may leave its disk. */
#include "broker/core/log/files/log_dir.h"
#include "broker/services/tier/tier_internal.h"
#include "tests/sim/node/faults.h"
#include "tests/sim/node/tiering.h"

#define LISTING       "LIST c/topics/*"
#define WHOLE_LISTING "LIST */00000000000000000000"
#define UPLOAD        "PUT */0*.seg"
#define PRODUCER      7

static struct tier_status service_status(void)
{
    struct tier_status status;

    tier_status(tiering.tier, &status);
    return status;
}

static enum pst_status look_up(int64_t offset)
{
    struct tier_object object;

    return remote_log_find(node_partition("t", 0)->remote, offset, &object);
}

static void open_transaction(void)
{
    node_append("t", 0, records_with((struct record_batch_settings){.producer_id = PRODUCER}, "x"));
}

/* ---- uploads ---- */

static void one_tick_uploads_each_closed_segment_once(void **state)
{
    (void)state;
    tiering_fill(3);
    node_produce("t", 0, "c");
    assert_int_equal(tiering_status().objects, -1);
    assert_int_equal(tiering_status().uploaded_end, -1);
    tiering_tick(1);
    assert_objects("0-2 2-4 4-6");
    assert_int_equal(tiering_requests(UPLOAD), 3);
    assert_int_equal(log_tiered_end(tiering_log()), 6);
    assert_int_equal(tiering_status().objects, 3);
    assert_int_equal(tiering_status().backlog_bytes, 0);
    tiering_tick(30);
    assert_int_equal(tiering_requests("* c/topics/*"), 0);
    assert_starts(0, 0);
}

static void only_replicated_and_stable_records_are_uploaded(void **state)
{
    (void)state;
    node_assign("t", 0, "12", "12");
    tiering_fill(1);
    open_transaction();
    tiering_fill(1);
    tiering_tick(2);
    assert_objects("");
    node_replicate("t", 0, 2);
    tiering_tick(2);
    assert_objects("0-2");
    node_end_txn("t", 0, PRODUCER, false);
    tiering_tick(2);
    assert_objects("0-2");
    node_replicate("t", 0, 2);
    tiering_tick(1);
    assert_objects("0-2 2-5");
    assert_int_equal(node_offsets("t", 0).recovery_point, 6); /* the object tells of the marker */
    assert_int_equal(node_logged("tier.failed"), 0);
}

static void a_new_leader_continues_after_objects_with_other_bounds(void **state)
{
    (void)state;
    node_produce("t", 0, "x y");
    tiering_fill(2);
    tiering_follow();
    tiering_put(tiering_object(0, 2));
    tiering_tick(2);
    assert_int_equal(tiering_requests(UPLOAD), 0);
    tiering_lead();
    tiering_tick(1);
    assert_objects("0-2 0-4 4-6");
}

static void a_deposed_leader_begins_no_upload(void **state)
{
    (void)state;
    tiering_fill(2);
    tiering_before(LISTING, tiering_follow);
    tiering_tick(2);
    assert_objects("");
}

static void replace_all_records(void)
{
    tiering_cut(0);
    tiering_fill(1);
}

static void an_upload_that_a_truncation_overtakes_does_not_count(void **state)
{
    (void)state;
    tiering_fill(1);
    tiering_release();
    tiering_before(UPLOAD, replace_all_records);
    tiering_tick(1);
    assert_starts(0, 0);
    tiering_tick(1);
    assert_objects("0-2 0-2");
    assert_true(tiering_status().stray_bytes > 0);
    assert_starts(0, 2);
}

static void replace_records_and_follow(void)
{
    replace_all_records();
    tiering_follow();
}

static void an_overtaken_upload_does_not_count_on_a_follower(void **state)
{
    (void)state;
    tiering_fill(1);
    tiering_before(UPLOAD, replace_records_and_follow);
    tiering_tick(1);
    assert_int_equal(tiering_status().objects, 0);
    tiering_release();
    tiering_tick(2);
    assert_starts(0, 0);
}

static void run_round_now(void)
{
    tier_note_election(node_partition("t", 0));
    workers_drain(tiering.tier->rounds);
}

static void a_round_during_an_upload_begins_no_second_one(void **state)
{
    (void)state;
    tiering_fill(2);
    tiering_before(UPLOAD, run_round_now);
    tiering_tick(2);
    assert_int_equal(tiering_requests(UPLOAD), 2);
}

static void an_upload_reports_damage_to_the_log(void **state)
{
    (void)state;
    tiering_fill(3);
    node_damage("t", 0, 2);
    tiering_release();
    tiering_tick(3);
    assert_objects("0-2");
    assert_starts(0, 2);
    assert_int_equal(node_logged("reading_offset=2 reason=\"no intact batch"), 1);
    assert_non_null(strstr(service_status().error, "cannot upload t-0 from offset 2"));
}

static void a_failing_upload_is_reported_while_it_is_needed(void **state)
{
    (void)state;
    tiering.failing = UPLOAD;
    tiering_fill(2);
    tiering_tick(3);
    assert_int_equal(tiering_requests(UPLOAD), 3);
    tier_note_election(node_partition("t", 0));
    node_settle();
    assert_int_equal(tiering_requests(UPLOAD), 0);
    assert_int_equal(service_status().failing_ms, 2 * TICK_MS);
    assert_int_equal(tiering_status().backlog_ms, 3 * TICK_MS);
    assert_int_equal(tiering_status().backlog_bytes, node_read("t", 0).length);
    node_set_topic("t", "remote.log.copy.disable", "true");
    tiering_tick(1);
    assert_int_equal(service_status().failing_ms, 0);
    node_set_topic("t", "remote.log.copy.disable", NULL);
    tiering_tick(1);
    tiering_follow();
    tiering_tick(1);
    assert_int_equal(service_status().failing_ms, 0);
    tiering_lead();
    tiering_tick(1);
    node_delete_records("t", 0, 4);
    tiering_tick(3);
    assert_int_equal(service_status().failing_ms, 0);
}

/* ---- local retention ---- */

static void a_segment_stays_until_each_check_has_succeeded(void **state)
{
    static const char *const checks[] = {"LIST c/owner/", LISTING, "SYNC *"};

    (void)state;
    tiering_fill(2);
    tiering_tick(1);
    tiering_release();
    for (size_t i = 0; i < sizeof checks / sizeof checks[0]; i++) {
        tiering.failing = checks[i];
        tiering_tick(2);
        assert_starts(0, 0);
        assert_true(service_status().failing_ms > 0);
    }
    tiering.failing = NULL;
    tiering_tick(1);
    assert_starts(0, 4);
    tiering_requests("*");
    tiering_tick(2);
    assert_int_equal(log_tiered_end(tiering_log()), 4);
    assert_int_equal(service_status().failing_ms, 0);
    assert_int_equal(tiering_requests("* c/topics/*"), 0);
}

static void a_leader_does_not_list_for_segments_that_it_has_yet_to_upload(void **state)
{
    (void)state;
    tiering_move(1);
    tiering_fill(1);
    tiering_release();
    tiering.failing = UPLOAD;
    tiering_restart();
    tiering_requests("*");
    tiering_tick(3);
    assert_int_equal(tiering_requests(LISTING), 1);
}

static void a_follower_keeps_what_no_fitting_object_holds(void **state)
{
    struct tier_object other_epoch, other_batch, cut_short;

    (void)state;
    tiering_fill(3);
    tiering_follow();
    tiering_release();
    other_epoch = other_batch = cut_short = tiering_object(2, 4);
    other_epoch.last_epoch++;
    other_batch.last_crc++;
    tiering_put(other_epoch);
    tiering_put(other_batch);
    tiering_put_key(tiering_key(cut_short), cut_short.size_bytes - 1);
    tiering_put(tiering_object(2, 3)); /* it ends within a batch */
    tiering_put(tiering_object(3, 6));
    tiering_put(tiering_object(2, 8));
    tiering_put(tiering_object(0, 2));
    tiering_tick(3);
    assert_starts(0, 2);
    tiering_put(cut_short);
    tiering_tick(16);
    assert_starts(0, 6);
    assert_int_equal(tiering_requests("[PD]* c/topics/*"), 0);
}

static void a_follower_lists_less_often_while_nothing_is_uploaded(void **state)
{
    (void)state;
    tiering_fill(2);
    tiering_follow();
    tiering_tick(1);
    tiering_requests("*");
    tiering_release();
    tiering_tick(47);
    assert_int_equal(tiering_requests(LISTING), 6); /* in the ticks 1, 2, 4, 8, 16 and 32 */
    for (int64_t end = 2; end <= 4; end += 2) {
        tiering_put(tiering_object(end - 2, end));
        tiering_tick(1);
        assert_starts(0, end);
    }
}

static void older_objects_are_trusted_for_an_hour(void **state)
{
    (void)state;
    node_pass_ms(HOUR_MS);
    tiering_move(2);
    tiering_lose(2);
    tiering_move(1);
    assert_int_equal(tiering_status().objects, 3);
    node_pass_ms(HOUR_MS);
    tiering_fill(1);
    tiering_release();
    tiering_tick(2);
    assert_starts(0, 6);
    assert_int_equal(node_logged("tier.objects.missing"), 1);
    assert_int_equal(log_tiered_end(tiering_log()), 8);
    tiering_put(tiering_object(0, 2));
    tiering_tick(18);
    assert_true(tiering_status().has_gap);
    tiering_tick(1);
    assert_starts(0, 8);
}

static void a_release_ends_when_its_object_is_missed(void **state)
{
    (void)state;
    tiering_fill(3);
    tiering_release();
    tiering_run();
    tiering_lose(4);
    tiering.failing = UPLOAD;
    remote_log_note_missing(node_partition("t", 0)->remote);
    tiering_tick(1);
    assert_starts(0, 2);
}

static void a_release_ends_when_all_objects_are_missed(void **state)
{
    (void)state;
    tiering_fill(1);
    tiering_release();
    tiering_run();
    tiering_lose(2);
    tiering.failing = UPLOAD;
    remote_log_note_missing(node_partition("t", 0)->remote);
    tiering_tick(1);
    assert_starts(0, 0);
    assert_int_equal(log_tiered_end(tiering_log()), -1);
}

static void a_release_ends_with_a_truncation(void **state)
{
    (void)state;
    tiering_fill(1);
    tiering_release();
    tiering_run();
    replace_all_records();
    assert_int_equal(log_retain(tiering_log()), 0);
    assert_int_equal(log_tiered_end(tiering_log()), -1);
    tiering.failing = LISTING;
    tiering_tick(1);
    assert_int_equal(look_up(0), PST_IO);
    tiering.failing = UPLOAD;
    tiering_tick(2);
    assert_starts(0, 0);
}

static void a_release_ends_when_tiering_is_turned_off(void **state)
{
    (void)state;
    tiering_fill(1);
    tiering_release();
    tiering_run();
    node_set_topic("t", "remote.storage.enable", "false");
    tiering_tick(1);
    tiering_lose(2);
    node_set_topic("t", "remote.storage.enable", "true");
    tiering_tick(1);
    assert_objects("0-2");
}

static void a_segment_stays_until_a_manifest_has_its_object(void **state)
{
    (void)state;
    tiering_tick(1);
    tiering.failing = "PUT c/manifests/*";
    tiering_fill(1);
    tiering_release();
    tiering_tick(3);
    assert_objects("0-2");
    assert_starts(0, 0);
    tiering.failing = NULL;
    tiering_tick(1);
    assert_starts(0, 2);
}

static void no_upload_comes_before_a_manifest_has_the_topic(void **state)
{
    (void)state;
    tiering.failing = "PUT c/manifests/*";
    tiering_fill(1);
    tiering_tick(3);
    assert_objects("");
}

static void a_follower_takes_only_the_objects_that_its_peers_name(void **state)
{
    struct tier_object named;

    (void)state;
    tiering_fill(2);
    tiering_follow();
    tiering_tick(1);
    named = tiering_object(0, 2);
    tiering_publish_peers(&named, 1);
    tiering_put(named);
    tiering_put(tiering_object(2, 4));
    tiering_tick(1);
    tiering_release();
    tiering_tick(3);
    assert_starts(0, 2);
    tiering_lead();
    tiering_tick(2);
    assert_objects("0-2 2-4 2-4");
}

static void a_start_lists_no_partition_and_a_twin_replaces_no_lost_object(void **state)
{
    (void)state;
    tiering.is_standalone = true;
    tiering_move(2);
    tiering_restart();
    tiering_requests("*");
    tiering_tick(2);
    assert_int_equal(look_up(0), PST_OK);
    assert_int_equal(tiering_requests("* c/topics/*"), 0);
    tiering_lose(2);
    tiering_put(tiering_object(0, 2));
    for (int i = 0; i < 2; i++) {
        remote_log_note_missing(node_partition("t", 0)->remote);
        tiering_tick(2);
        assert_true(tiering_status().has_gap);
        tiering_restart();
    }
}

static void a_truncation_during_a_listing_releases_nothing(void **state)
{
    (void)state;
    tiering_fill(1);
    tiering_tick(1);
    tiering_release();
    tiering.failing = UPLOAD;
    tiering_before("SYNC *", replace_all_records);
    tiering_tick(1);
    assert_int_equal(log_tiered_end(tiering_log()), -1);
    tiering_tick(2);
    assert_starts(0, 0);
}

/* ---- listing ---- */

static void an_election_or_an_audit_notices_a_lost_object(void **state)
{
    bool is_intact;

    (void)state;
    tiering_fill(1);
    tiering_tick(2);
    assert_int_equal(tiering_requests(WHOLE_LISTING), 1);
    tiering_follow();
    tiering_lead();
    assert_int_equal(tiering_status().uploaded_end, -1);
    tiering_lose(2);
    tiering.failing = LISTING;
    tiering_tick(1);
    tiering.failing = NULL;
    tiering_tick(1);
    assert_objects("0-2");
    tiering_lose(2);
    tiering_tick(1);
    assert_objects("");
    assert_int_equal(backup_audit(tiering.writer, &is_intact), PST_OK);
    assert_false(is_intact);
    tiering_tick(1);
    assert_objects("0-2");
}

static void a_reader_makes_a_follower_list(void **state)
{
    (void)state;
    tiering_move(2);
    tiering_follow();
    tiering_restart();
    tiering_tick(1);
    assert_int_equal(node_logged("tier.objects.missing"), 0);
    tiering_lose(2);
    tiering_put_start(1, 1, 2);
    remote_log_note_missing(node_partition("t", 0)->remote);
    node_settle();
    assert_int_equal(look_up(2), PST_OK);
    assert_int_equal(look_up(0), PST_CORRUPT);
    assert_false(tiering_status().has_gap); /* the leader has let that object expire */
    tiering_tick(5);
    assert_int_equal(look_up(0), PST_AGAIN);
}

static void an_object_above_the_high_watermark_counts_later(void **state)
{
    (void)state;
    node_assign("t", 0, "12", "12");
    tiering_fill(1);
    tiering_put(tiering_object(0, 2));
    tiering_tick(2);
    assert_int_equal(tiering_status().objects, 0);
    node_replicate("t", 0, 2);
    tiering_tick(1);
    assert_int_equal(tiering_status().objects, 1);
    assert_int_equal(tiering_requests("PUT c/topics/*"), 0);
}

static unsigned tails_done;

static void count_tail(struct tail_request *request)
{
    (void)request;
    tails_done++;
}

static enum pst_status fetch_tail(int64_t next_offset, int32_t last_epoch)
{
    struct tail_request request = {.partition = node_partition("t", 0),
                                   .next_offset = next_offset,
                                   .last_epoch = last_epoch,
                                   .done = count_tail};
    struct tier_tail tail;

    tails_done = 0;
    tier_fetch_tail(&request);
    node_settle();
    assert_int_equal(tails_done, 1);
    if (request.status == PST_OK) {
        assert_int_equal(tier_tail_decode(&request.object, buf_view(&request.tail), &tail), PST_OK);
        assert_int_equal(tail.next_offset, next_offset);
        tier_tail_free(&tail);
    }
    buf_free(&request.tail);
    return request.status;
}

static void a_new_replica_gets_the_tail_of_its_leaders_history(void **state)
{
    struct tier_object stray;

    (void)state;
    tiering_move(3);
    stray = tiering_object(0, 4);
    stray.last_epoch = 5;
    tiering_put(stray);
    tiering_put_key(tiering_key(tiering_object(3, 4)), 1);
    assert_int_equal(fetch_tail(3, 0), PST_NOT_FOUND);
    assert_int_equal(fetch_tail(4, 1), PST_NOT_FOUND);
    assert_int_equal(node_logged("has no object that ends at"), 2);
    assert_int_equal(look_up(0), PST_OK);
    assert_int_equal(fetch_tail(4, 0), PST_OK);
    assert_int_equal(look_up(0), PST_AGAIN);
    tiering.failing = LISTING;
    assert_int_equal(fetch_tail(4, 0), PST_IO);
    tier_stop(tiering.tier);
    assert_int_equal(fetch_tail(4, 0), PST_CLOSED);
    assert_int_equal(node_logged("tier.tail.failed"), 3);
}

/* ---- faults ---- */

static void a_stalled_disk_holds_up_neither_a_round_nor_a_reader(void **state)
{
    (void)state;
    tiering_fill(1);
    log_dir_set_stalled(node.dir, true);
    tiering_tick(1);
    assert_int_equal(look_up(0), PST_AGAIN);
    node_settle();
    assert_int_equal(look_up(0), PST_IO);
    assert_int_equal(tiering_requests("* c/topics/*"), 0);
    log_dir_set_stalled(node.dir, false);
    tiering_tick(1);
    assert_objects("0-2");
}

static void fail_disk(void)
{
    node_produce("t", 0, "a");
    failing.fdatasync_errno = EIO;
    assert_int_not_equal(log_flush(tiering_log()), PST_OK);
    failing.fdatasync_errno = 0;
}

static void a_disk_that_fails_during_any_request_costs_no_object(void **state)
{
    static const char *const requests[] = {LISTING, "SYNC *", "PUT c/manifests/*", UPLOAD};

    (void)state;
    for (size_t i = 0; i < sizeof requests / sizeof requests[0]; i++) {
        tiering_move(1);
        tiering_fill(1);
        tiering_release();
        node_delete_records("t", 0, 1);
        tiering_before(requests[i], fail_disk);
        tiering_tick(MANY_TICKS);
        assert_int_equal(tiering_requests("DELETE c/topics/*"), 0);
        assert_int_equal(node_logged("tier.objects."), 0);
        tiering_tear_down(NULL);
        tiering_set_up(NULL);
    }
}

static void move_and_expire(void)
{
    faults_suspend(true);
    tiering_fill(2);
    tiering_release();
    faults_suspend(false);
    tiering_tick(3);
    assert_objects("0-2 2-4");
    assert_starts(0, 4);
    tiering_restart();
    node_delete_records("t", 0, 2);
    tiering_tick(MANY_TICKS);
    assert_objects("2-4");
    assert_int_equal(node_logged("tier.objects."), 0);
    faults_suspend(true);
    assert_int_equal(fetch_tail(4, 0), PST_OK);
}

static void a_lack_of_memory_or_space_only_delays_the_work(void **state)
{
    (void)state;
    faults_sweep(ENOMEM, move_and_expire, tiering_set_up, tiering_tear_down);
    faults_sweep(ENOSPC, move_and_expire, tiering_set_up, tiering_tear_down);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TIERING_CASE(one_tick_uploads_each_closed_segment_once),
        TIERING_CASE(only_replicated_and_stable_records_are_uploaded),
        TIERING_CASE(a_new_leader_continues_after_objects_with_other_bounds),
        TIERING_CASE(a_deposed_leader_begins_no_upload),
        TIERING_CASE(an_upload_that_a_truncation_overtakes_does_not_count),
        TIERING_CASE(an_overtaken_upload_does_not_count_on_a_follower),
        TIERING_CASE(a_round_during_an_upload_begins_no_second_one),
        TIERING_CASE(an_upload_reports_damage_to_the_log),
        TIERING_CASE(a_failing_upload_is_reported_while_it_is_needed),
        TIERING_CASE(a_segment_stays_until_each_check_has_succeeded),
        TIERING_CASE(a_leader_does_not_list_for_segments_that_it_has_yet_to_upload),
        TIERING_CASE(a_follower_keeps_what_no_fitting_object_holds),
        TIERING_CASE(a_follower_lists_less_often_while_nothing_is_uploaded),
        TIERING_CASE(older_objects_are_trusted_for_an_hour),
        TIERING_CASE(a_release_ends_when_its_object_is_missed),
        TIERING_CASE(a_release_ends_when_all_objects_are_missed),
        TIERING_CASE(a_release_ends_with_a_truncation),
        TIERING_CASE(a_release_ends_when_tiering_is_turned_off),
        TIERING_CASE(a_segment_stays_until_a_manifest_has_its_object),
        TIERING_CASE(no_upload_comes_before_a_manifest_has_the_topic),
        TIERING_CASE(a_follower_takes_only_the_objects_that_its_peers_name),
        TIERING_CASE(a_start_lists_no_partition_and_a_twin_replaces_no_lost_object),
        TIERING_CASE(a_truncation_during_a_listing_releases_nothing),
        TIERING_CASE(an_election_or_an_audit_notices_a_lost_object),
        TIERING_CASE(a_reader_makes_a_follower_list),
        TIERING_CASE(an_object_above_the_high_watermark_counts_later),
        TIERING_CASE(a_new_replica_gets_the_tail_of_its_leaders_history),
        TIERING_CASE(a_stalled_disk_holds_up_neither_a_round_nor_a_reader),
        TIERING_CASE(a_disk_that_fails_during_any_request_costs_no_object),
        TIERING_CASE(a_lack_of_memory_or_space_only_delays_the_work),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
