#include "tests/sim/node/script_commands.h"

#include "broker/core/log/busy_logs.h"
#include "broker/core/log/compaction/compaction.h"
#include "broker/core/log/compaction/key_map.h"
#include "broker/core/log/files/disk_backlog.h"
#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/files/open_files.h"
#include "broker/core/log/files/trash.h"
#include "broker/core/log/log_fetch.h"
#include "broker/core/log/log_internal.h"
#include "broker/core/log/log_limit.h"
#include "broker/core/log/log_manifest.h"
#include "broker/core/log/log_tier.h"
#include "broker/core/log/lost_end.h"
#include "broker/core/log/retention.h"
#include "broker/core/log/truncation.h"
#include "broker/core/log/upload/log_capture.h"
#include "broker/core/partition/partition_restart.h"
#include "common/array_length.h"
#include "common/meter/histogram.h"
#include "common/os/folder.h"
#include "common/os/memory_budget.h"
#include "tests/harness/c/temp_dir.h"
#include "tests/sim/node/faults.h"
#include "tests/sim/node/script_state.h"
#include "tests/sim/node/script_words.h"
#include "tests/sim/node/traced_disk.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define LOG           (node.disk.log)
#define BATCHES_MAX   20
#define WAITERS_MAX   4
#define MARGIN_BYTES  4000
#define RESERVE_BYTES (TRACED_DISK_BYTES / 50)

static struct running_script {
    char *words; /* the arguments of the running command */
    const char *result;
    struct partition *partition; /* from the first "assign" on */
    int32_t assignments;
    int32_t epoch;
    bool is_clean, is_paused;
    uint64_t used_bytes;
    _Atomic int64_t verified_bytes;
    unsigned room_calls;
    const char *interruption; /* the commands of "during" */
    struct busy_logs busy_logs;
    struct log_upload upload;
    struct partition_waiter consumer;
    struct log_flush_waiter waiters[WAITERS_MAX];
    unsigned waiter_count;
    struct segment *held;
    struct memory_claim claim;
    size_t claimed_bytes;
    uint64_t cut;
    uint64_t files_clock;
} script;

static int64_t option(const char *name, int64_t absent)
{
    return script_option(script.words, name, absent);
}

static int64_t number(void)
{
    return strtoll(script.words, NULL, 10);
}

static void say(const char *text)
{
    script.result = script_text("%s %s", script.result, text);
}

static void say_number(int64_t value)
{
    say(script_text("%" PRId64, value));
}

static void say_status(enum pst_status status)
{
#define STATUS_NAME(name, text) #name,
    static const char *const names[] = {PST_STATUS_LIST(STATUS_NAME)};

    say(names[status] + strlen("PST_"));
}

static void say_outcome(enum append_outcome outcome, const char *text)
{
#define NAMED(name) [APPEND_##name] = #name
    static const char *const names[] = {NAMED(OK),
                                        NAMED(DUPLICATE),
                                        NAMED(CORRUPT),
                                        NAMED(TOO_LARGE),
                                        NAMED(LIST_TOO_LARGE),
                                        NAMED(INVALID_RECORD),
                                        NAMED(INVALID_TIMESTAMP),
                                        NAMED(OUT_OF_ORDER_SEQUENCE),
                                        NAMED(INVALID_PRODUCER_EPOCH),
                                        NAMED(COORDINATOR_FENCED),
                                        NAMED(INVALID_TXN_STATE),
                                        NAMED(TXN_IN_DOUBT),
                                        NAMED(STALE_LEADER),
                                        NAMED(NO_SPACE),
                                        NAMED(OFFLINE),
                                        NAMED(SUSPENDED),
                                        NAMED(BLOCKS),
                                        NAMED(NOMEM),
                                        NAMED(CLOSED),
                                        NAMED(READ_ONLY)};

    say(names[outcome]);
    if (text != NULL)
        say(script_text("(%.16s...)", text));
}

/* ---- opening and closing ---- */

static void run_set(void)
{
#define SET(field) node.disk.config.field = option(#field, node.disk.config.field)
    SET(segment_bytes);
    SET(segment_ms);
    SET(segment_jitter_ms);
    SET(segment_index_bytes);
    SET(index_interval_bytes);
    SET(retention_ms);
    SET(retention_bytes);
    SET(local_retention_ms);
    SET(local_retention_bytes);
    SET(flush_messages);
    SET(flush_ms);
    SET(file_delete_delay_ms);
    SET(producer_id_expiration_ms);
    SET(delete_retention_ms);
    SET(min_compaction_lag_ms);
    SET(max_compaction_lag_ms);
    SET(log_append_time);
    SET(compact);
    SET(delete_expired);
    SET(cleanup_paused);
    SET(has_disk_limit);
    SET(limit_exemption);
    SET(ttl_ms);
    SET(is_closed);
    SET(is_being_filled);
    SET(writer);
    SET(floor);
    SET(uploads);
    SET(is_tiered);
    SET(may_have_remote_part);
    node.disk.env.replicated = option("replicated", node.disk.env.replicated);
    node.holds_workers = option("holds_workers", node.holds_workers);
    log_dir_limit(node.dir)->bytes = option("disk_limit", log_dir_limit(node.dir)->bytes);
    log_dir_limit(node.dir)->segment_bytes = option("limit_segment", log_dir_limit(node.dir)->segment_bytes);
    memory_budget_set((size_t)option("memory", (int64_t)memory_claim_limit() / 3 * 4));
    script.epoch = (int32_t)option("epoch", script.epoch);
    open_files_set_max((unsigned)option("files_max", open_files_max()));
    if (option("trash", false))
        node.disk.env.trash = trash_new(node.env.clock, node.disk.env.files);
    if (LOG != NULL)
        log_set_config(LOG, &node.disk.config);
}

static void run_open(void)
{
    struct log_opening opening = {.path = node.disk.path,
                                  .topic_id = {{(uint8_t)option("topic_id", 1)}},
                                  .clean = option("clean", script.is_clean),
                                  .recovery_point = option("synced", -1),
                                  .log_start_checkpoint = option("start", -1),
                                  .cleaner_checkpoint = option("cleaned", -1),
                                  .high_watermark_checkpoint = option("watermark", 0),
                                  .leader_epoch = script.epoch,
                                  .is_only_replica = option("only_replica", false),
                                  .is_being_restored = option("restored", false),
                                  .verified_bytes = &script.verified_bytes,
                                  .has_exact_end = option("exact_end", false),
                                  .has_all_writes = option("all_writes", false)};
    char *text;

    say_status(log_open(&node.disk.env, option("dir", true) ? node.dir : NULL, &opening, &node.disk.config,
                        &LOG, &text));
    if (text != NULL)
        say(strstr(text, "topic id") == NULL ? "with a message"
                                             : script_text("(%s)", strrchr(text, '/') + 1));
    free(text);
}

static void run_close(void)
{
    enum pst_status status = log_close(LOG);

    LOG = NULL;
    script.is_clean = status == PST_OK;
    say_status(status);
}

static void run_delete_log(void)
{
    say_status(log_delete(LOG));
    LOG = NULL;
}

static void run_pause(void)
{
    enum pst_status status = log_pause(LOG);

    script.is_paused = status == PST_OK;
    say_status(status);
}

static void run_resume(void)
{
    if (script.is_paused)
        log_resume(LOG);
    script.is_paused = false;
}

/* Replaces the log as a move to another directory does, but leaves the files where they are. */
static void run_move(void)
{
    struct log *before = LOG;

    assert_int_equal(log_pause(before), PST_OK);
    script.is_clean = true;
    run_open();
    log_inherit_role(LOG, before);
    assert_int_equal(log_last_high_watermark(LOG), log_last_high_watermark(before));
    log_retire(before);
    say_status(log_close(before));
}

static void run_kill(void)
{
    char *text = NULL;

    traced_disk.broken = "*";
    traced_disk.broken_error = EIO;
    run_resume();
    if (script.consumer.wake != NULL)
        partition_wait_end(script.partition, &script.consumer);
    script.consumer.wake = NULL;
    if (script.partition != NULL)
        assert_int_equal(script.partition->pins[0] | script.partition->pins[1], 0);
    partition_unref(script.partition);
    script.partition = NULL;
    if (LOG != NULL) {
        log_enter(LOG, LOG_OFFLINE);
        (void)!log_close(LOG);
    }
    LOG = NULL;
    traced_disk.broken = NULL;
    script.is_clean = node.holds_workers = false;
    log_dir_close(node.dir);
    assert_int_equal(log_dir_open(node.disk.env.files, node.disk.root, &node.dir, &text), PST_OK);
    node_take_events();
    traced_disk.call_count = 0;
}

static void run_close_files(void)
{
    log_close_files(LOG);
}

/* Lets time pass for the open files. It passes only when a file is opened. */
static void run_note_use(void)
{
    _Atomic int fd = FILE_CLOSED;

    script.files_clock = open_files_clock();
    assert_true(open_files_get(&posix_files, path_in(node.disk.path, "partition.metadata"), 0, &fd) >= 0);
    open_files_close(&posix_files, &fd);
}

static void run_close_unused(void)
{
    bool has_unsynced = true;

    say_number(log_close_synced_files(LOG, script.files_clock, option("synced", 0),
                                      (unsigned)option("truncations", 0), &has_unsynced));
    if (has_unsynced)
        say("and more after a sync");
}

/* ---- appending and syncing ---- */

static void run_append(void)
{
    struct log_append appends[BATCHES_MAX];
    struct check_budget budget = {.left_ns = option("budget", -1)};
    int64_t start_offset = log_offsets(LOG).start;
    unsigned count = 0;

    while (script.words != NULL && count < BATCHES_MAX) {
        appends[count] = script_batch(strsep(&script.words, "|"), 0, script.epoch);
        appends[count++].budget = budget.left_ns < 0 ? NULL : &budget;
    }
    log_append_prepare(LOG);
    log_append(LOG, appends, count);
    for (const struct log_append *append = appends; append < appends + count; append++) {
        say_outcome(append->outcome, append->text);
        if (append->base_offset >= 0)
            say(script_text("%" PRId64 "..%" PRId64, append->base_offset, append->end_offset));
        if (append->wait_for_flush)
            say("after a sync");
        if (append->append_time_ms >= 0 && node.disk.config.log_append_time)
            say(script_text("age=%" PRId64, node_wall_ms() - append->append_time_ms));
        if (append->pause_us > 0)
            say("and a pause");
        assert_int_equal(append->log_start_offset, start_offset);
        free(append->bad);
    }
}

/* Takes all remaining words. The result is valid until the next call. */
static struct wire_records batches_of_leader(void)
{
    static uint8_t bytes[4096];
    size_t length = 0;

    for (int64_t offset = log_offsets(LOG).end;
         script.words != NULL && script.words[strspn(script.words, " ")] != '\0';) {
        struct log_append batch = script_batch(strsep(&script.words, "|"), offset, script.epoch);
        struct record_batch_info info;

        assert_true(length + batch.size_bytes <= sizeof bytes);
        memcpy(bytes + length, batch.bytes, batch.size_bytes);
        length += batch.size_bytes;
        if (record_batch_read_header(batch.bytes, batch.size_bytes, &info) == PST_OK &&
            info.last_offset < INT64_MAX)
            offset = info.last_offset + 1;
    }
    return (struct wire_records){.at = bytes, .length = length};
}

static void run_replicate(void)
{
    struct log_replicated append = {.leader_epoch = script.epoch,
                                    .is_internal = option("internal", false),
                                    .is_own = option("own", false),
                                    .writer = option("writer", LOG_WRITER_CLIENTS),
                                    .outcome = APPEND_CORRUPT, /* the log has to set the results */
                                    .text = "unset"};
    struct wire_records batches = batches_of_leader();

    append.bytes = batches.at;
    append.size_bytes = batches.length;
    log_append_replicated(LOG, &append);
    assert_int_equal(append.end_offset, log_offsets(LOG).end);
    say_outcome(append.outcome, append.text);
}

static void run_doubt(void)
{
    struct log_open_txn txn = {
        .producer_id = number(), .first_offset = option("from", 0), .guard = (uint32_t)option("guard", 1)};

    say(log_doubt_txn(LOG, &txn, option("begins", true)) ? "open" : "not open");
}

static void run_cut(void)
{
    script.cut = log_begin_cut();
}

static void run_lead(void)
{
    script.epoch = (int32_t)number();
    say_number(log_become_leader(LOG, script.epoch));
}

static void run_follow(void)
{
    log_become_follower(LOG);
}

static void run_watermark(void)
{
    log_set_high_watermark(LOG, number());
}

static void run_flush(void)
{
    say_status(log_flush(LOG));
}

static void say_flushed(struct log_flush_waiter *waiter, enum pst_status status)
{
    say(script_text("waiter %" PRId64, waiter->end_offset));
    say_status(status);
}

static void run_await(void)
{
    struct log_flush_waiter *waiter = &script.waiters[script.waiter_count++];

    assert_true(script.waiter_count <= WAITERS_MAX);
    *waiter = (struct log_flush_waiter){
        .end_offset = number(), .done = say_flushed, .until_readable = option("readable", false)};
    log_flush_wait(LOG, waiter);
}

static void run_tick(void)
{
    log_tick(LOG);
    log_refresh_manifest(LOG);
}

static void run_roll(void)
{
    say_status(log_roll_below(LOG, INT64_MAX));
}

static void run_roll_overdue(void)
{
    log_roll_overdue(LOG, log_dir_is_full(node.dir));
}

/* ---- truncating and deleting ---- */

static void run_truncate(void)
{
    say_status(log_truncate_saving(LOG, number(), option("aside", SET_ASIDE_NOTHING)));
}

static void run_restart(void)
{
    say_status(log_restart_saving(LOG, number(), option("aside", SET_ASIDE_NOTHING)));
}

static void run_save(void)
{
    say_status(log_save_segments(LOG, number(), option("aside", SET_ASIDE_NOTHING)));
}

static void run_upload(void)
{
    assert_int_equal(log_next_upload(LOG, number(), script.epoch, &script.upload), PST_OK);
    assert_int_equal(log_upload_verify(&script.upload, 4096), PST_OK);
}

static void run_restart_after_upload(void)
{
    say_status(log_restart_from_tail(LOG, number(), &script.upload.tail));
}

static void run_tiered(void)
{
    log_set_tiered_end(LOG, number());
    log_set_deletable_end(LOG, option("deletable", number()));
}

static void run_delete(void)
{
    int64_t start = -1;
    enum pst_status status = log_raise_start(LOG, number(), &start);

    assert_true(status != PST_OK || start == log_offsets(LOG).start);
    say_status(status);
}

static void run_retain(void)
{
    say_number(log_retain(LOG));
}

static void run_limit(void)
{
    log_apply_limit(LOG, number());
}

static void run_keep_from(void)
{
    log_keep_from(LOG, number());
}

static void run_leader_floor(void)
{
    log_follow_floor(LOG, number(), option("watermark", 0));
}

static void run_await_floor(void)
{
    log_await_floor(LOG);
    log_await_confirmation(LOG);
}

static void run_confirm_floor(void)
{
    log_confirm_floor(LOG, number(), node.disk.clock.now_us - option("age", 0) * 1000);
}

static void run_settle_end(void)
{
    say_status(log_settle_end(LOG));
}

static bool has_room(void *room_bytes, int64_t bytes)
{
    return bytes <= *(int64_t *)room_bytes;
}

static void count_disk_use(void *arg, uint64_t bytes)
{
    (void)arg;
    script.used_bytes += bytes;
}

static void run_compact(void)
{
    int64_t room_bytes = option("room", INT64_MAX), in_sync = option("in_sync", true);
    struct compaction_settings settings = {.key_map_bytes =
                                               (uint64_t)option("keys", 100) * 2 * KEY_MAP_SLOT_BYTES,
                                           .key_map_load = 0.5,
                                           .io_buffer_bytes = (uint32_t)option("buffer", 4096),
                                           .used_disk = count_disk_use,
                                           .find_room = has_room,
                                           .arg = &room_bytes};
    struct compaction_result result;
    struct log_dirty_range range;
    enum pst_status status;

    script.used_bytes = 0;
    if (in_sync >= 0) /* otherwise the log keeps what it knows */
        log_set_all_in_sync(LOG, in_sync);
    log_measure_dirty_range(LOG, &range);
    say_status(status = log_compact(LOG, &range, &settings, &result));
    assert_int_equal(script.used_bytes, result.bytes_read + result.bytes_written);
    if (status == PST_OK)
        say(script_text("%" PRId64 " into %" PRId64 ", read %" PRIu64, result.segments_before,
                        result.segments_after, result.bytes_read));
    if (result.wanted_bytes != 0)
        say(script_text("wants %" PRId64, result.wanted_bytes));
    if (result.text[0] != '\0')
        say("with a message");
}

static void run_stop_compaction(void)
{
    log_stop_compaction(LOG);
}

/* ---- a follower's partition ---- */

static void run_assign(void)
{
    int32_t brokers[] = {2, NODE_ID};
    struct metadata_partition assigned = {.leader = (int32_t)option("leader", 2),
                                          .leader_epoch = script.epoch = (int32_t)number(),
                                          .partition_epoch = script.assignments++,
                                          .unclean_epoch = (int32_t)option("unclean", 0),
                                          .replicas = brokers,
                                          .replica_count = 2,
                                          .isr = brokers,
                                          .isr_count = option("in_sync", true) ? 2 : 1};

    if (script.partition == NULL)
        script.partition = partition_new(&node.partitions, STR_LITERAL("topic"), &(struct uuid){{1}}, 0, LOG);
    script.partition->internal = option("internal", false);
    script.partition->takes_dead_letters = option("dead_letters", false);
    partition_assign(script.partition, &assigned, 1);
    partition_follow_by(script.partition, option("fetcher", true) ? &script : NULL);
}

static void say_woken(struct partition_waiter *waiter)
{
    (void)waiter;
    say("consumer wakes,");
}

static void run_consume(void)
{
    script.consumer.wake = say_woken;
    partition_wait(script.partition, &script.consumer);
}

static void say_following(enum follow_outcome outcome)
{
    static const char *const names[] = {"CONTINUE", "BACK_OFF", "OUT_OF_RANGE", "AWAIT_METADATA"};

    say(names[outcome]);
    if (script.partition->replication.high_watermark != log_offsets(LOG).high_watermark)
        say(script_text("knows %" PRId64, script.partition->replication.high_watermark));
    if (script.partition->lacks_room)
        say("lacks room");
    if ((script.partition->faults & PARTITION_INCOMPLETE) != 0)
        say("incomplete");
}

static void run_response(void)
{
    struct follow_response response = {.leader_epoch = script.epoch,
                                       .offset = log_offsets(LOG).end,
                                       .high_watermark = option("watermark", 0),
                                       .log_start_offset = option("start", 0),
                                       .diverging_epoch = (int32_t)option("diverging_epoch", -1),
                                       .diverging_end_offset = option("end", -1),
                                       .owner = option("other_fetcher", false) ? (void *)&node : &script,
                                       .kept_from = option("floor", 0)};
    struct wire_records batches = batches_of_leader();
    int64_t end_offset;

    response.records = batches.at;
    response.records_length = batches.length;
    say_following(partition_follow(script.partition, &response));
    partition_sync_followed(script.partition, &end_offset);
}

static void run_out_of_range(void)
{
    say_following(partition_follow_out_of_range(
        script.partition, option("other_fetcher", false) ? (void *)&node : &script,
        (int32_t)option("epoch", script.epoch), option("start", 0), option("end", 0)));
}

static void run_skip_to_upload(void)
{
    struct follow_position refused = {.owner = &script,
                                      .leader_epoch = (int32_t)option("epoch", script.epoch),
                                      .offset = option("offset", log_offsets(LOG).end)};

    partition_restart_from_tail(script.partition, &refused, 0, &script.upload.tail);
    say_following(FOLLOW_CONTINUE);
}

static void run_save_replica(void)
{
    say_status(partition_save_log(script.partition, option("reassigned", false)));
}

static void run_position(void)
{
    struct follow_position at = {0};

    log_dir_set_stalled(node.dir, option("stalled", false));
    script.partition->deleted = option("deleted", false);
    say(partition_follow_position(script.partition, &at) ? "fetches" : "waits");
    say(script_text("%" PRId64 "..%" PRId64 " of %" PRId64 "%s%s%s", at.log_start_offset, at.offset,
                    (int64_t)script.partition->leader_high_watermark, at.is_storing_start ? " storing" : "",
                    at.catches_up ? " far behind" : "", at.is_syncing ? " syncing" : ""));
}

/* ---- questions ---- */

static void run_read(void)
{
    uint64_t offsets;

    say(script_read(&offsets));
}

/* Says where a consumer finds the batch with this offset, or so many `bytes` of the batches
 * `below` another. */
static void run_find(void)
{
    struct log_slice slice;
    int64_t end_offset = option("below", log_offsets(LOG).end);
    enum pst_status status =
        log_fixture_read(LOG, number(), end_offset, (uint32_t)option("bytes", 1), &slice);

    say_status(status);
    if (status != PST_OK)
        return;
    say(script_text("%" PRIu32 " bytes at %" PRId64, slice.length_bytes, slice.position_bytes));
    segment_unref(slice.segment);
}

static void run_unexpired(void)
{
    say(log_expiry_needs_search(LOG) ? "searches" : "knows");
    say_number(log_warm_expiry(LOG, log_offsets(LOG).start, log_offsets(LOG).end));
}

/* Says how often the disk was read since the last time, and how often records were synced at all. */
static void run_costs(void)
{
    struct histogram syncs;

    log_dir_syncs(node.dir, &syncs);
    say(script_text("reads=%u syncs=%" PRIu64 " in %" PRIu64 " ms", traced_disk.read_count, syncs.count,
                    syncs.sum_us / 1000));
    traced_disk.read_count = 0;
}

static void run_reserve_uses(void)
{
    for (const char *use = traced_disk.reserve_uses; *use != '\0'; use++)
        say(*use == 'c' ? "cleanup" : "preparation");
}

/* Holds a segment as a long reader does, which opens its file only later. */
static void run_hold(void)
{
    script.held = log_hold_segment(LOG, number(), NULL);
}

static void run_read_held(void)
{
    struct record_batch_info batch;
    enum pst_status status;

    for (int64_t at = 0;
         (status = segment_read_header(script.held, at, script.held->size_bytes, true, &batch)) == PST_OK;
         at += batch.size_bytes)
        say_number(batch.base_offset);
    say_status(status);
    segment_unref(script.held);
}

static void run_aborted(void)
{
    struct log_aborted_txn *aborted = NULL;
    unsigned count = 0;

    say_status(log_aborted_txns(LOG, 0, log_offsets(LOG).end, &aborted, &count));
    for (unsigned i = 0; i < count; i++)
        say(script_text("%" PRId64 "@%" PRId64, aborted[i].producer_id, aborted[i].first_offset));
    free(aborted);
}

static void run_txns(void)
{
    static const char *const names[] = {"open", "none", "fenced", "in doubt"};
    struct log_open_txn unset, *open = &unset;
    size_t count = 1;

    say_status(log_open_txns(LOG, &open, &count));
    for (size_t i = 0; i < count; i++)
        say(script_text("%" PRId64 "@%" PRId64, open[i].producer_id, open[i].first_offset));
    free(open);
    say(script_text("(%s, guard %" PRIu32 ")", names[log_txn_of(LOG, number(), 0)],
                    log_txn_guard(LOG, number())));
}

static void run_capture(void)
{
    struct log_capture capture;

    say_status(log_capture(LOG, 0, script.cut, &capture));
    say_number(log_end_at_cut(LOG, script.cut));
    log_capture_free(&capture);
}

static enum pst_status say_file(void *part, const char *name)
{
    while (name[0] == '0' && name[1] != '.')
        name++;
    if (strstr(name, part) != NULL)
        say(name);
    return PST_OK;
}

/* Lists the log's files whose names contain the argument. */
static void run_files(void)
{
    assert_int_equal(folder_each(node.disk.path, say_file, script.words), PST_OK);
}

static void run_dirty(void)
{
    struct log_dirty_range range;

    log_hold_history(LOG, option("held", false));
    log_measure_dirty_range(LOG, &range);
    say(script_text("%" PRId64 "..%" PRId64 " clean=%" PRId64 " dirty=%" PRId64 " ratio=%.2f%s%s%s%s",
                    range.first_dirty, range.end, range.clean_bytes, range.dirty_bytes,
                    log_dirty_ratio(&range), range.overdue ? " overdue" : "", range.future ? " future" : "",
                    log_wants_compaction(LOG, &range) ? " wanted" : "",
                    log_cannot_be_compacted(LOG) ? " impossible" : ""));
}

static void run_excess(void)
{
    say(script_text("deleted=%" PRId64 " local_end=%" PRId64, log_deleted_bytes(LOG),
                    log_local_excess_end(LOG)));
}

static void run_bound(void)
{
    struct limit_bound bound = log_limit_bound(LOG, &node.disk.config);

    say(script_text("%" PRId64 " ready=%" PRId64 " awaited=%" PRId64 " above=%" PRId64 "%s (%s)",
                    bound.end_offset, bound.ready_offset, bound.awaited_end,
                    log_bytes_above(LOG, bound.end_offset), bound.is_unconfirmed ? " unconfirmed" : "",
                    bound.reason));
}

static void say_age(const char *name, int64_t time_ms)
{
    say(time_ms < 0 ? script_text("%s=none", name)
                    : script_text("%s=%" PRId64, name, node_wall_ms() - time_ms));
}

static void run_ages(void)
{
    struct limit_segment segment;
    int64_t read_bytes = 0;

    say_age("first", log_first_batch_time(LOG));
    say_age("oldest", log_oldest_time(LOG));
    say_age("newest", log_newest_time(LOG));
    for (int64_t offset = 0; log_limit_segment(LOG, offset, &read_bytes, &segment);
         offset = segment.end_offset) {
        assert_true(segment.end_offset > offset);
        say_age(script_text("until_%" PRId64, segment.end_offset), segment.newest_ms);
    }
}

static void run_indexes(void)
{
    const struct segment *active = log_active(LOG);

    say(script_text("offsets=%u times=%u unindexed=%" PRIu32 " newest_offset=%" PRId64, active->offset_count,
                    active->time_count, active->bytes_since_index, active->max_timestamp_offset));
    say_age("first", active->first_timestamp_ms);
    say_age("newest", active->max_timestamp_ms);
}

static void run_epoch_ends(void)
{
    for (int32_t asked = -1; asked <= script.epoch + 1; asked++) {
        int64_t end;
        int32_t epoch;

        log_epoch_end(LOG, asked, script.epoch, &epoch, &end);
        say(script_text("%d:%d@%" PRId64, asked, epoch, end));
    }
}

static void run_open_files(void)
{
    uint64_t used[16];

    say_number(log_list_files(LOG, used, 16));
    if (log_append_blocks(LOG))
        say("and an append blocks");
}

static void run_evidence(void)
{
    const struct end_evidence *found = log_end_evidence(LOG);

    say(script_text("named=%" PRId64 " synced=%" PRId64 " planned=%" PRId64 " truncated=%" PRId64
                    " verified=%" PRId64 "%s%s",
                    found->named_offset, found->recovery_point, found->planned_offset, found->truncated_bytes,
                    (int64_t)script.verified_bytes, found->was_stopped_cleanly ? " clean" : "",
                    found->lacks_last_segment ? " lacks the last segment" : ""));
}

/* Says what the log has asked of the manager and its threads since the last time. */
static void run_housekeeping(void)
{
    unsigned indexes = 0;

    for (unsigned i = 0; i < LOG->segment_count; i++)
        indexes += LOG->segments[i]->indexes_loaded;
    say(script_text("make_room=%u indexes=%u%s%s%s%s", script.room_calls, indexes,
                    log_is_busy(LOG) ? " visit" : "", log_dir_take_appends(node.dir) ? " probe" : "",
                    LOG->has_large_sync ? " large sync" : "",
                    !LOG->flush_busy               ? ""
                    : LOG->flush_job.may_use_spare ? " urgent sync"
                                                   : " sync"));
    if (atomic_exchange(&LOG->keys.has_gaps, false))
        say("key index");
    script.room_calls = 0;
    log_leave_busy_logs(LOG);
}

/* ---- the machine ---- */

static void run_command(const char *command);

static void interrupt(void)
{
    char *words = script.words;

    for (char *rest = script_text("%s", script.interruption); rest != NULL;)
        run_command(strsep(&rest, ",") + 1);
    say("and then");
    script.words = words;
}

static void run_during(void)
{
    traced_disk.watched = strsep(&script.words, ",");
    traced_disk.on_watched = interrupt;
    script.interruption = strsep(&script.words, "");
}

static void run_empty_trash(void)
{
    struct trash_failures failures;

    say_number(trash_step(node.disk.env.trash, NULL, 100));
    trash_count_failures(node.disk.env.trash, &failures);
    if (failures.count > 0)
        say(script_text("and %u stuck", failures.count));
}

static void run_pass(void)
{
    manual_clock_advance_ms(&node.disk.clock, number());
}

static void run_room(void)
{
    traced_disk.free_bytes = option("free", MARGIN_BYTES + RESERVE_BYTES + number());
    log_dir_watch_space(node.dir, MARGIN_BYTES, 100);
}

/* Takes memory from the budget, as readers do. */
static void run_claim(void)
{
    assert_int_equal(memory_claim_set(&script.claim, &script.claimed_bytes, (size_t)number()), PST_OK);
}

static void run_backlog(void)
{
    disk_backlog_add(log_dir_backlog(node.dir), number());
}

static void run_break(void)
{
    traced_disk.broken_error = (int)option("error", EIO);
    traced_disk.broken = script.words + strspn(script.words, " ");
}

static void run_mend(void)
{
    traced_disk.broken = NULL;
}

static void run_fail_dir(void)
{
    log_dir_fail(node.dir, "a script");
}

/* Takes a name such as "4.log" from the arguments. */
static const char *next_path(void)
{
    char *name = strsep(&script.words, " "), *suffix;
    long long offset = strtoll(name, &suffix, 10);

    return path_in(node.disk.path, suffix == name ? name : script_text("%020lld%s", offset, suffix));
}

static void run_remove(void)
{
    while (script.words != NULL)
        assert_int_equal(unlink(next_path()), 0);
}

static void run_copy(void)
{
    size_t length;
    char *bytes = file_get(next_path(), &length);

    file_put(next_path(), bytes, length);
    free(bytes);
}

static void run_put(void)
{
    const char *path = next_path();

    file_put(path, script.words, strlen(script.words));
}

/* Replaces the file with a message of format 0 that has neither a key nor a value. */
static void run_old_format(void)
{
    uint8_t message[26] = {0};

    store_be32(message + 8, 14);           /* the length */
    store_be32(message + 12, 0xa7ec6803u); /* the CRC */
    memset(message + 18, 0xff, 8);
    file_put(next_path(), message, sizeof message);
}

static void run_resize(void)
{
    const char *path = next_path();

    assert_int_equal(truncate(path, number()), 0);
}

static void run_damage(void)
{
    const char *path = next_path();
    size_t length, at = (size_t)number();
    char *bytes = file_get(path, &length);

    assert_true(at < length);
    bytes[at] ^= (char)option("xor", 1);
    memset(bytes + at, 0, (size_t)option("zeros", 0));
    file_put(path, bytes, length);
    free(bytes);
}

static void run_touch(void)
{
    int64_t time_ms = node_wall_ms() - option("age", 0);
    struct timespec time = {time_ms / 1000, time_ms % 1000 * 1000000};

    assert_int_equal(utimensat(AT_FDCWD, next_path(), (struct timespec[]){time, time}, 0), 0);
}

/* ---- running ---- */

#define COMMAND(name)                                                                                        \
    {                                                                                                        \
#name, run_##name                                                                                    \
    }
static const struct {
    const char *name;
    void (*run)(void);
} commands[] = {COMMAND(set),
                COMMAND(open),
                COMMAND(close),
                COMMAND(delete_log),
                COMMAND(pause),
                COMMAND(resume),
                COMMAND(move),
                COMMAND(kill),
                COMMAND(close_files),
                COMMAND(note_use),
                COMMAND(close_unused),
                COMMAND(append),
                COMMAND(replicate),
                COMMAND(doubt),
                COMMAND(cut),
                COMMAND(lead),
                COMMAND(follow),
                COMMAND(watermark),
                COMMAND(flush),
                COMMAND(await),
                COMMAND(tick),
                COMMAND(roll),
                COMMAND(roll_overdue),
                COMMAND(truncate),
                COMMAND(restart),
                COMMAND(save),
                COMMAND(upload),
                COMMAND(restart_after_upload),
                COMMAND(tiered),
                COMMAND(delete),
                COMMAND(retain),
                COMMAND(limit),
                COMMAND(keep_from),
                COMMAND(leader_floor),
                COMMAND(await_floor),
                COMMAND(confirm_floor),
                COMMAND(settle_end),
                COMMAND(compact),
                COMMAND(stop_compaction),
                COMMAND(assign),
                COMMAND(consume),
                COMMAND(response),
                COMMAND(out_of_range),
                COMMAND(skip_to_upload),
                COMMAND(save_replica),
                COMMAND(position),
                COMMAND(read),
                COMMAND(find),
                COMMAND(unexpired),
                COMMAND(costs),
                COMMAND(reserve_uses),
                COMMAND(hold),
                COMMAND(read_held),
                COMMAND(aborted),
                COMMAND(txns),
                COMMAND(capture),
                COMMAND(files),
                COMMAND(dirty),
                COMMAND(excess),
                COMMAND(bound),
                COMMAND(ages),
                COMMAND(indexes),
                COMMAND(epoch_ends),
                COMMAND(open_files),
                COMMAND(evidence),
                COMMAND(housekeeping),
                COMMAND(during),
                COMMAND(empty_trash),
                COMMAND(pass),
                COMMAND(room),
                COMMAND(claim),
                COMMAND(backlog),
                COMMAND(break),
                COMMAND(mend),
                COMMAND(fail_dir),
                COMMAND(remove),
                COMMAND(copy),
                COMMAND(put),
                COMMAND(old_format),
                COMMAND(resize),
                COMMAND(damage),
                COMMAND(touch)};

static void run_command(const char *command)
{
    size_t length = strcspn(command, " "), i = 0;

    while (!str_equal_text(str_of_bytes(command, length), commands[i].name))
        if (++i == ARRAY_LENGTH(commands))
            fail_msg("unknown command: %s", command);
    script.words = script_text("%s", command + length + (command[length] == ' '));
    commands[i].run();
    if (script.words != NULL && strchr(script.words, '=') != NULL)
        fail_msg("unknown option: %s", script.words);
}

const char *script_run(const char *command)
{
    script.result = "";
    faults_note_blocks(true);
    run_command(command);
    node_settle();
    faults_note_blocks(false);
    if (log_dir_take_no_space(node.dir))
        say("and the disk counts as full");
    assert_true(file_make_room == NULL); /* the command has left the reserve */
    return script.result;
}

static void say_checkpoint(void *arg)
{
    (void)arg;
    say("checkpoint,");
}

static void count_room_call(void *arg)
{
    (void)arg;
    script.room_calls++;
}

void script_begin(void)
{
    node_open();
    script = (struct running_script){.result = "", .busy_logs.lock = PTHREAD_MUTEX_INITIALIZER};
    list_init(&script.busy_logs.logs);
    node.disk.env.busy_logs = &script.busy_logs;
    node.disk.env.make_room = count_room_call;
    open_files_set_max(UINT_MAX);
    memory_budget_set(MEMORY_BUDGET_BYTES_MAX);
    traced_disk = (struct traced_disk){.root = node.disk.root, .free_bytes = TRACED_DISK_BYTES};
    node.disk.env.files = traced_files();
    node.disk.env.checkpoint = say_checkpoint;
    node.disk.env.replicated = false;
    node.disk.config.local_retention_ms = node.disk.config.local_retention_bytes = -1;
    node.disk.config.max_compaction_lag_ms = INT64_MAX;
    node.disk.config.min_cleanable_ratio = 0.5;
}

void script_end(void)
{
    log_upload_free(&script.upload);
    memory_claim_drop(&script.claim, &script.claimed_bytes);
    assert_null(traced_disk.watched);
    run_kill();
    if (node.disk.env.trash != NULL)
        trash_free(node.disk.env.trash);
    assert_int_equal(script.busy_logs.count, 0);
    traced_disk.root = NULL;
    node_close();
    assert_int_equal(faults_take_leaks(), 0);
}
