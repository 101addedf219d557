/* Each operation on a log, with each of its allocations and file operations failing in turn.
 *
 * Afterwards, and after a restart, the log has the records that the operation keeps, and no others than those
 * from before or after it. An operation that reports success has had its whole effect, and one that has
 * failed can be repeated. No descriptor stays open. */
#include "broker/core/log/compaction/compaction.h"
#include "broker/core/log/files/key_index.h"
#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/lookup/lookup.h"
#include "broker/core/log/manager/limit_plan.h"
#include "broker/core/log/manager/log_move.h"
#include "broker/core/log/manager/log_visits.h"
#include "broker/core/log/truncation.h"
#include "broker/core/log/truncation_plan.h"
#include "broker/core/log/verify.h"
#include "broker/core/partition/dir_moves.h"
#include "broker/tools/recover/salvage.h"
#include "tests/harness/c/manager_close.h"
#include "tests/harness/c/temp_dir.h"
#include "tests/sim/node/faults.h"
#include "tests/sim/node/records.h"

#include <glob.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define TOPIC              STR_LITERAL("t")
#define OFFSET(n)          (1u << (n))
#define OFFSETS(from, end) (OFFSET(end) - OFFSET(from))
#define END                6
#define ABORTED_OFFSET     1 /* its marker follows */
#define PRODUCER           5
#define LEFTOVER           "00000000000000000000.log.deleted"

static const struct uuid topic_id = {{7}};
static struct log_manager *manager;
static struct log *stored; /* NULL if it could not be opened */
static const char *dirs[2];
static unsigned descriptors, reports;

static bool (*operation)(void); /* returns true if it reports success */
static unsigned offsets_after;
static int swept_error;

/* ---- starting and stopping ---- */

static enum log_resolution resolve(void *arg, const struct log_identity *identity, struct log_known *ret)
{
    (void)arg;
    (void)identity;
    *ret = (struct log_known){.topic_id = topic_id, .config = node.disk.config};
    return LOG_RESOLVED;
}

static void count_report(void *arg, struct log_dir *dir, const char *text)
{
    (void)arg;
    (void)dir;
    print_message("%s\n", text);
    reports++;
}

static void count_failure(void *arg, const struct log_identity *identity, enum pst_status status,
                          const char *text)
{
    (void)identity;
    count_report(arg, NULL, text != NULL ? text : pst_status_text(status));
}

static bool start(void)
{
    struct log_manager_settings settings = {
        .env = &node.disk.env, .dirs = dirs, .dir_count = 2, .node_id = NODE_ID, .report = count_report};
    char *text = NULL;
    enum pst_status status = log_manager_new(&settings, &manager, &text);

    free(text);
    if (status != PST_OK)
        manager = NULL;
    else if (log_manager_load(manager, &(struct log_resolver){.resolve = resolve, .failed = count_failure}) ==
             PST_OK)
        stored = log_manager_find(manager, TOPIC, 0);
    if (stored != NULL)
        log_set_high_watermark(stored, -1);
    return stored != NULL;
}

static bool stop_fixture(void)
{
    bool is_clean = manager != NULL && log_manager_close(manager) == PST_OK;

    manager = NULL;
    stored = NULL;
    return is_clean;
}

static bool append_as_leader(struct wire_records batch, int32_t epoch)
{
    struct log_append append = {.bytes = (uint8_t *)(uintptr_t)batch.at,
                                .size_bytes = (uint32_t)batch.length,
                                .origin = APPEND_FROM_COORDINATOR,
                                .leader_epoch = epoch};

    log_append_prepare(stored);
    log_append(stored, &append, 1);
    return append.outcome == APPEND_OK;
}

/* Three segments with two batches each. */
static int set_up(void **state)
{
    struct log_wanted wanted = {0};
    uint32_t marker_bytes;
    uint8_t *marker = marker_make(PRODUCER, 0, false, &marker_bytes);

    (void)state;
    node_open();
    descriptors = dir_entry_count("/proc/self/fd");
    node.disk.config.segment_bytes = 160;
    node.disk.config.delete_retention_ms = INT32_MAX;
    for (int i = 0; i < 2; i++)
        dirs[i] = arena_printf(node.arena, "%s/%d", node.disk.root, i);
    start();
    log_manager_open(manager, TOPIC, &topic_id, &node.disk.config, &wanted, 1);
    stored = log_manager_find(manager, TOPIC, 0);
    log_set_high_watermark(stored, -1);
    assert_true(append_as_leader(records_at(0, 0, "k=a"), 0));
    assert_true(
        append_as_leader(records_with((struct record_batch_settings){.producer_id = PRODUCER}, "l=b"), 0));
    assert_true(append_as_leader((struct wire_records){.at = marker, .length = marker_bytes}, 0));
    for (int i = 3; i < END; i++)
        assert_true(append_as_leader(records_at(0, 0, "k=c"), 1));
    free(marker);
    node_settle();
    reports = 0;
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    stop_fixture();
    assert_int_equal(dir_entry_count("/proc/self/fd"), descriptors);
    node_close();
    return 0;
}

/* ---- checking ---- */

static unsigned stored_offsets(void)
{
    struct log_offsets offsets = log_offsets(stored);
    unsigned found = 0;

    for (int64_t offset = offsets.start; offset < offsets.end;) {
        uint8_t bytes[200];
        struct record_batch_info info;
        struct log_slice slice;

        assert_int_equal(log_fixture_read(stored, offset, offsets.end, 1, &slice), PST_OK);
        assert_true(pread(slice.fd, bytes, sizeof bytes, slice.position_bytes) >= slice.length_bytes);
        segment_unref(slice.segment);
        assert_true(record_batch_crc_matches(bytes, slice.length_bytes));
        info = records_info((struct wire_records){.at = bytes, .length = slice.length_bytes});
        if (info.record_count > 0)
            found |= OFFSET(info.base_offset);
        offset = info.last_offset + 1;
    }
    return found;
}

static unsigned check_log(bool is_done)
{
    unsigned found = stored_offsets();
    struct log_aborted_txn *aborted;
    unsigned count;

    assert_int_equal((found ^ offsets_after) & (is_done ? ~0u : ~(OFFSETS(0, END) ^ offsets_after)), 0);
    if ((~found & OFFSETS(ABORTED_OFFSET, ABORTED_OFFSET + 2)) == 0) {
        assert_int_equal(log_aborted_txns(stored, ABORTED_OFFSET, ABORTED_OFFSET + 1, &aborted, &count),
                         PST_OK);
        assert_int_equal(count, 1);
        free(aborted);
    }
    if ((found & OFFSET(3)) != 0 && (found & OFFSET(2)) != 0) {
        struct epoch_end end;

        log_epoch_end(stored, 0, 2, &end.epoch, &end.end_offset);
        assert_int_equal(end.end_offset, 3);
    }
    return found;
}

static void run_operation(void)
{
    bool is_done, is_online;

    faults_allow(true);
    is_done = operation();
    node_settle();
    faults_suspend(true);
    is_online = stored != NULL && !log_is_offline(stored);
    if (faults_struck() == NULL)
        assert_true(is_done && is_online && reports == 0);
    else if (strcmp(faults_struck(), "sync") == 0) /* it must not go unnoticed */
        assert_true(!is_done || reports > 0 || node_logged("\n") > node_logged("log.flushes"));
    if (is_online)
        check_log(is_done);
    stop_fixture();
    assert_true(start());
    if (check_log(is_done && is_online) != offsets_after) {
        assert_true(operation());
        check_log(true);
    }
}

static void sweep(bool (*run)(void), unsigned offsets)
{
    static const int errors[] = {EIO, ENOSPC, ENOMEM};

    operation = run;
    offsets_after = offsets;
    for (size_t i = 0; i < sizeof errors / sizeof *errors; i++) {
        swept_error = errors[i];
        faults_sweep(swept_error, run_operation, set_up, tear_down);
    }
}

/* ---- the operations ---- */

static struct wire_records next_batch(int64_t offset)
{
    bool were_allowed = faults_allow(false);
    struct wire_records batch = records_with(
        (struct record_batch_settings){.base_offset = offset, .leader_epoch = 2, .producer_id = PRODUCER + 1},
        "m=d");

    faults_allow(were_allowed);
    return batch;
}

static bool append_and_flush(void)
{
    return append_as_leader(next_batch(0), 2) && log_flush(stored) == PST_OK;
}

static void an_append_that_begins_a_segment_and_an_epoch(void **state)
{
    (void)state;
    sweep(append_and_flush, OFFSETS(0, END + 1));
}

static bool append_as_follower(void)
{
    struct wire_records batch = next_batch(END);
    struct log_replicated append = {.bytes = batch.at, .size_bytes = batch.length, .leader_epoch = 2};

    log_append_replicated(stored, &append);
    return append.outcome == APPEND_OK;
}

static void an_append_of_a_follower(void **state)
{
    (void)state;
    sweep(append_as_follower, OFFSETS(0, END + 1));
}

static bool truncate_log(void)
{
    glob_t saved;

    if (log_truncate_saving(stored, 3, SET_ASIDE_COMMITTED) != PST_OK)
        return false;
    assert_int_equal(glob(path_in(dirs[0], "*committed*/*.log"), 0, NULL, &saved), 0);
    assert_true(saved.gl_pathc >= 2);
    globfree(&saved);
    return true;
}

static void a_truncation_that_sets_records_aside(void **state)
{
    (void)state;
    sweep(truncate_log, OFFSETS(0, 3));
}

static bool empty_log(void)
{
    return log_restart_saving(stored, 20, SET_ASIDE_OBSOLETE) == PST_OK;
}

static void a_new_beginning_at_a_later_offset(void **state)
{
    (void)state;
    sweep(empty_log, 0);
}

static bool delete_records(void)
{
    int64_t start_offset;

    if (log_raise_start(stored, 3, &start_offset) != PST_OK)
        return false;
    log_retain(stored);
    return log_manager_checkpoint(manager) == PST_OK;
}

static void a_deletion_of_records(void **state)
{
    (void)state;
    sweep(delete_records, OFFSETS(3, END));
}

static bool compact_log(void)
{
    struct compaction_settings settings = {
        .key_map_bytes = 4096, .key_map_load = 0.9, .io_buffer_bytes = 4096};
    struct compaction_result result;
    struct log_dirty_range range;

    node.disk.config.compact = true;
    node.disk.config.segment_bytes = 1000;
    log_set_config(stored, &node.disk.config);
    log_measure_dirty_range(stored, &range);
    return log_compact(stored, &range, &settings, &result) == PST_OK;
}

static void a_compaction(void **state)
{
    (void)state;
    sweep(compact_log, OFFSETS(2, END));
}

static bool move_log(void)
{
    struct log_move *move;
    struct log *moved;
    char *text = NULL;
    bool is_moved;

    faults_allow(false);
    file_put(path_in(log_path(stored), LEFTOVER), "", 0);
    faults_allow(true);
    if (log_move_new(manager, stored, 1, &move) != PST_OK)
        return false;
    is_moved = log_move_copy(move, NULL, NULL) == PST_OK &&
               log_move_finish(move, &topic_id, 1, &moved, &text) == PST_OK;
    if (is_moved) {
        log_move_remove_source(move);
        stored = moved;
        assert_false(path_exists(path_in(log_path(stored), LEFTOVER)));
        assert_true(!path_exists(path_in(dirs[0], "t-0")) || log_dir_is_offline(log_manager_dir(manager, 0)));
    }
    log_move_free(move, false);
    free(text);
    assert_false(log_is_paused(stored));
    if (!is_moved && swept_error == ENOMEM)
        assert_false(path_exists(path_in(dirs[1], "t-0")));
    return is_moved;
}

static void a_move_to_another_directory(void **state)
{
    (void)state;
    sweep(move_log, OFFSETS(0, END));
}

static bool restart_cleanly(void)
{
    bool is_clean;

    faults_allow(swept_error != ENOMEM); /* a stop without memory leaves the logs to the end of the process */
    is_clean = stop_fixture();
    faults_allow(true);
    return start() && is_clean;
}

static void a_clean_restart(void **state)
{
    (void)state;
    sweep(restart_cleanly, OFFSETS(0, END));
}

static bool recover_log(void)
{
    bool were_allowed = faults_allow(false);

    log_dir_fail(log_dir_of(stored), "the test needs an unclean stop");
    stop_fixture();
    reports = 0;
    faults_allow(were_allowed);
    return start();
}

static void a_recovery(void **state)
{
    (void)state;
    sweep(recover_log, OFFSETS(0, END));
}

static bool index_and_look_up(void)
{
    int64_t found[END];
    struct log_lookup lookup = {.fields = STR_LITERAL("key"),
                                .field = STR_LITERAL("key"),
                                .value = STR_LITERAL("k"),
                                .end_offset = END,
                                .deadline_us = INT64_MAX,
                                .found = found,
                                .limit = END};

    while (log_index_step(stored, lookup.fields))
        continue;
    assert_false(log_is_offline(stored));
    if (log_lookup(stored, &lookup) != PST_OK)
        return false;
    assert_int_equal(lookup.count, 4);
    return true;
}

static void a_lookup_by_key(void **state)
{
    (void)state;
    sweep(index_and_look_up, OFFSETS(0, END));
}

static bool scrub_log(void)
{
    struct log_scrub scrub = {0};
    enum pst_status status = PST_OK;

    for (int step = 0; status == PST_OK; step++) {
        assert_true(step <= END);
        status = log_scrub_step(stored, &scrub, 1);
    }
    segment_unref(scrub.segment);
    assert_true(faults_struck() != NULL || (scrub.offset == 4 && scrub.damaged_count == 0));
    return status == PST_EOF;
}

static void a_scrub(void **state)
{
    (void)state;
    sweep(scrub_log, OFFSETS(0, END));
}

static void note_loss(void *lost, const struct salvage_finding *found)
{
    *(unsigned *)lost |= OFFSETS(found->gap.first, found->gap.end);
}

static enum pst_status accept_loss(void *arg)
{
    return log_salvage(
        stored, &(struct salvage){.execute = true, .accepts_loss = true, .report = note_loss, .arg = arg});
}

static const char *file_of(int base_offset, const char *suffix)
{
    return arena_printf(node.arena, "%s/%020d%s", log_path(stored), base_offset, suffix);
}

static void damage_last_batch(const char *path)
{
    size_t length;
    char *bytes = file_get(path, &length);

    bytes[length - 1] ^= 1;
    file_put(path, bytes, length);
    free(bytes);
}

static void give_up_offset_3(void)
{
    const char *path = file_of(2, ".log");
    unsigned lost = 0;

    damage_last_batch(path);
    faults_allow(true);
    if (accept_loss(&lost) == PST_OK)
        assert_int_equal(lost, OFFSET(3));
    else
        assert_int_equal(accept_loss(&lost), PST_OK);
    faults_suspend(true);
    assert_true(path_exists(arena_printf(node.arena, "%s.damaged", path)));
    assert_int_equal(stored_offsets(), OFFSETS(0, END) - OFFSET(3));
}

static void an_accepted_loss_keeps_the_damaged_file(void **state)
{
    (void)state;
    faults_sweep(ENOSPC, give_up_offset_3, set_up, tear_down);
}

static void files_that_only_look_like_segments_are_ignored(void **state)
{
    static const char *const names[] = {"-0000000000000000001.log", "+0000000000000000009.log",
                                        "x0000000000000000009.log", "9.log", "0000000000000000000x.log"};

    (void)state;
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        file_put(path_in(log_path(stored), names[i]), "x", 1);
    assert_true(restart_cleanly());
    assert_int_equal(stored_offsets(), OFFSETS(0, END));
    assert_int_equal(reports, 0);
}

static void compacted_bytes_count_as_clean(void **state)
{
    struct log_dirty_range range;
    int64_t active_bytes = 2 * (int64_t)records_at(0, 0, "k=c").length;

    (void)state;
    log_measure_dirty_range(stored, &range);
    assert_true(range.clean_bytes == 0 && range.dirty_bytes == log_size_bytes(stored) - active_bytes);
    assert_true(compact_log());
    log_measure_dirty_range(stored, &range);
    assert_true(range.dirty_bytes == 0 && range.clean_bytes == log_size_bytes(stored) - active_bytes);
}

static bool truncate_what_was_consumed(void)
{
    bool were_allowed = faults_allow(false);

    stored_offsets();
    faults_allow(were_allowed);
    return log_truncate(stored, 3) == PST_OK;
}

static void a_truncation_of_records_that_consumers_have_read(void **state)
{
    (void)state;
    sweep(truncate_what_was_consumed, OFFSETS(0, 3));
}

static void a_batch_without_an_epoch_does_not_hide_that_epochs_decrease(void **state)
{
    static const int32_t epochs[] = {2, -1, 1};
    uint8_t bytes[300];
    struct log_replicated append = {.bytes = bytes, .leader_epoch = 2};

    (void)state;
    for (int i = 0; i < 3; i++) {
        struct wire_records batch = records_at(END + i, epochs[i], "a");

        memcpy(bytes + append.size_bytes, batch.at, batch.length);
        append.size_bytes += batch.length;
    }
    log_append_replicated(stored, &append);
    assert_int_equal(append.outcome, APPEND_INVALID_RECORD);
    assert_int_equal(log_offsets(stored).end, END + 2);
}

static void a_batch_of_a_coordinator_is_never_taken_for_a_retry(void **state)
{
    (void)state;
    append_as_leader(next_batch(0), 2);
    append_as_leader(next_batch(0), 2);
    assert_int_equal(stored_offsets(), OFFSETS(0, END + 2));
}

static void a_scrub_gets_past_a_gap_at_the_end_of_a_segment(void **state)
{
    (void)state;
    give_up_offset_3();
    assert_true(scrub_log());
}

static void a_key_index_that_does_not_fit_gives_its_space_back(void **state)
{
    struct stat info;

    (void)state;
    failing.pwritev_partial_bytes = 1;
    failing.pwritev_errno = ENOSPC;
    log_index_step(stored, STR_LITERAL("key"));
    failing.pwritev_errno = 0;
    assert_int_equal(stat(file_of(0, KEY_INDEX_SUFFIX), &info), 0);
    assert_int_equal(info.st_size, 0);
}

/* ---- moves ---- */

static struct log_move *copy_to_other_dir(void)
{
    struct log_move *move;

    assert_int_equal(log_move_new(manager, stored, 1, &move), PST_OK);
    assert_int_equal(log_move_copy(move, NULL, NULL), PST_OK);
    return move;
}

static enum pst_status finish_move(struct log_move *move)
{
    struct log *moved;
    char *text = NULL;
    enum pst_status status = log_move_finish(move, &topic_id, 1, &moved, &text);

    if (status == PST_OK) {
        log_move_remove_source(move);
        stored = moved;
    }
    log_move_free(move, false);
    free(text);
    return status;
}

static void repair_offset_3(void)
{
    static _Atomic bool stopping;
    struct wire_records intact = records_at(3, 1, "k=c");
    struct log_repair *repair;
    struct log_damage damage;
    struct log_gap gap;

    assert_int_equal(log_repair_open(stored, 3, &stopping, &repair), PST_OK);
    assert_int_equal(log_repair_check(repair, true, &damage), PST_CORRUPT);
    assert_int_equal(log_repair_prepare(stored, repair), PST_OK);
    assert_int_equal(log_repair_find_gap(repair, &gap), PST_OK);
    assert_int_equal(log_repair_add(repair, intact.at, intact.length), PST_OK);
    assert_int_equal(log_repair_finish(repair), PST_OK);
    assert_int_equal(log_repair_commit(stored, repair), PST_OK);
    log_repair_free(repair);
}

static void a_move_does_not_undo_a_repair_that_keeps_the_size_of_the_file(void **state)
{
    struct log_move *move;

    (void)state;
    damage_last_batch(file_of(2, ".log"));
    move = copy_to_other_dir();
    repair_offset_3();
    finish_move(move);
    assert_int_equal(stored_offsets(), OFFSETS(0, END));
}

static void a_move_does_not_undo_an_accepted_loss(void **state)
{
    struct log_move *move = copy_to_other_dir();

    (void)state;
    give_up_offset_3();
    finish_move(move);
    assert_int_equal(stored_offsets(), OFFSETS(0, END) - OFFSET(3));
}

static void a_move_needs_no_room_for_deleted_segments(void **state)
{
    static const char bytes[20000];

    (void)state;
    file_put(path_in(log_path(stored), LEFTOVER), bytes, sizeof bytes);
    failing.disk_end = sizeof bytes / 2;
    assert_int_equal(finish_move(copy_to_other_dir()), PST_OK);
}

static void a_stopped_move_does_not_wait_for_its_turn(void **state)
{
    struct log_move *first = copy_to_other_dir();
    struct log_move *second;

    (void)state;
    assert_int_equal(log_move_new(manager, stored, 1, &second), PST_OK);
    log_move_stop(second);
    assert_int_equal(log_move_copy(second, NULL, NULL), PST_AGAIN);
    log_move_free(second, false);
    log_move_free(first, false);
}

static void a_repeated_request_for_a_move_learns_that_the_source_has_failed(void **state)
{
    struct dir_moves_settings settings = {.partition_table = node.env.partition_table,
                                          .logs = manager,
                                          .metadata = node.env.metadata,
                                          .control = node.disk.workers,
                                          .options = &node.options,
                                          .clock = node.env.clock};
    struct dir_moves *moves;

    (void)state;
    assert_int_equal(
        partition_table_add(node.env.partition_table, partition_new(NULL, TOPIC, &topic_id, 0, stored)),
        PST_OK);
    assert_int_equal(dir_moves_start(&settings, &moves), PST_OK);
    assert_int_equal(dir_moves_begin(moves, TOPIC, 0, str_of(dirs[1])), KAFKA_NONE);
    log_dir_fail(log_dir_of(stored), "a test");
    assert_int_equal(dir_moves_begin(moves, TOPIC, 0, str_of(dirs[1])), KAFKA_KAFKA_STORAGE_ERROR);
    dir_moves_stop(moves);
    node_settle();
    dir_moves_free(moves);
    partition_unref(partition_table_take(node.env.partition_table, &topic_id, 0));
}

/* ---- plans ---- */

/* Any other error would take the directory offline. */
static void plan_new_beginning(void)
{
    struct truncation_plan plan;
    enum pst_status status;

    faults_allow(true);
    status = truncation_plan_init_restart(stored, 20, &plan);
    assert_int_equal(status, faults_struck() == NULL ? PST_OK : PST_NOMEM);
    faults_allow(false);
    truncation_plan_discard(&plan);
}

static void a_truncation_that_lacks_memory_for_its_plan_says_so(void **state)
{
    (void)state;
    faults_sweep(ENOMEM, plan_new_beginning, set_up, tear_down);
}

/* The log has no retention, so the limit must spare it. */
static void explain_limit(void)
{
    struct limit_plan plan = {.manager = manager, .limit_bytes = 1};
    char text[LIMIT_TEXT_BYTES];
    enum pst_status status;

    plan.dir = log_dir_of(stored) != log_manager_dir(manager, 0);
    faults_allow(true);
    status = limit_plan_make(&plan);
    assert_int_equal(status, faults_struck() == NULL ? PST_OK : PST_NOMEM);
    if (status == PST_OK) {
        limit_plan_explain(&plan, text);
        assert_non_null(strstr(text, "of the topic t, which has no retention"));
    }
    faults_allow(false);
    limit_plan_free(&plan);
}

static void the_disk_limit_lets_go_of_its_logs_when_memory_runs_out(void **state)
{
    (void)state;
    faults_sweep(ENOMEM, explain_limit, set_up, tear_down);
}

static void a_limit_that_cannot_be_met_is_reported_once(void **state)
{
    struct log_wanted wanted = {0};

    (void)state;
    log_manager_open(manager, STR_LITERAL("u"), &(struct uuid){{8}}, &node.disk.config, &wanted, 1);
    stored = log_manager_find(manager, STR_LITERAL("u"), 0);
    assert_ptr_equal(log_dir_of(stored), log_manager_dir(manager, 1));
    assert_true(append_as_leader(records_at(0, 0, "k=a"), 0));
    log_dir_limit(log_dir_of(stored))->bytes = 1;
    for (int seconds = 0; seconds <= 5; seconds++) {
        log_manager_start_limit_pass(manager, 1);
        node_pass_ms(1000);
        assert_int_equal(node_logged("log.dir.limit.exceeded"), seconds >= 3);
    }
    assert_int_equal(node_logged("of the topic u,"), 1);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(an_append_that_begins_a_segment_and_an_epoch),
        TEST(an_append_of_a_follower),
        TEST(a_truncation_that_sets_records_aside),
        TEST(a_new_beginning_at_a_later_offset),
        TEST(a_deletion_of_records),
        TEST(a_compaction),
        TEST(a_move_to_another_directory),
        TEST(a_clean_restart),
        TEST(a_recovery),
        TEST(a_lookup_by_key),
        TEST(a_scrub),
        TEST(an_accepted_loss_keeps_the_damaged_file),
        TEST(files_that_only_look_like_segments_are_ignored),
        TEST(compacted_bytes_count_as_clean),
        TEST(a_truncation_of_records_that_consumers_have_read),
        TEST(a_batch_without_an_epoch_does_not_hide_that_epochs_decrease),
        TEST(a_batch_of_a_coordinator_is_never_taken_for_a_retry),
        TEST(a_scrub_gets_past_a_gap_at_the_end_of_a_segment),
        TEST(a_key_index_that_does_not_fit_gives_its_space_back),
        TEST(a_move_does_not_undo_a_repair_that_keeps_the_size_of_the_file),
        TEST(a_move_does_not_undo_an_accepted_loss),
        TEST(a_move_needs_no_room_for_deleted_segments),
        TEST(a_stopped_move_does_not_wait_for_its_turn),
        TEST(a_repeated_request_for_a_move_learns_that_the_source_has_failed),
        TEST(a_truncation_that_lacks_memory_for_its_plan_says_so),
        TEST(the_disk_limit_lets_go_of_its_logs_when_memory_runs_out),
        TEST(a_limit_that_cannot_be_met_is_reported_once),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
