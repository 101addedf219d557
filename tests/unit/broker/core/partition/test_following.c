/* What a follower keeps when its leader lacks records, and what it does about tombstones and markers that the
 * leader has removed. Two replicas have real logs, and the test carries the Fetch responses between them. */
#include "broker/core/log/busy_logs.h"
#include "broker/core/log/compaction/compaction.h"
#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/files/manifest.h"
#include "broker/core/log/files/trash.h"
#include "broker/core/log/log_internal.h"
#include "broker/core/partition/partition.h"
#include "broker/core/partition/partition_log.h"
#include "common/os/logger.h"
#include "protocol/record_batch_builder.h"
#include "tests/harness/c/log_fixture.h"
#include "tests/harness/c/temp_dir.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <limits.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <cmocka.h>

#define REPLICAS     2
#define HOUR_MS      INT64_C(3600000)
#define DAY_MS       (24 * HOUR_MS)
#define BYTES_MAX    (1u << 16)
#define TXN_PRODUCER 7

enum { A, B };

static struct log_fixture logs[REPLICAS];
static struct log_dir *dirs[REPLICAS];
static struct partition *partitions[REPLICAS];
static struct partition_env envs[REPLICAS];
static int32_t ids[REPLICAS] = {A, B};
static int32_t isr[REPLICAS];
static struct metadata_partition assigned;
static int64_t merged_bytes; /* segment.bytes during a compaction; each segment keeps its last batch */
static unsigned free_percent;

/* The tests decide how much of a disk of 400 GB is free. */
int statvfs(const char *path, struct statvfs *ret)
{
    (void)path;
    *ret = (struct statvfs){.f_bsize = 4096, .f_frsize = 4096, .f_blocks = 100000000};
    ret->f_bfree = ret->f_bavail = ret->f_blocks / 100 * free_percent;
    return 0;
}

static int64_t now_ms(void)
{
    return clock_wall_ms(&logs[A].clock.clock);
}

static void pass_time(int64_t ms)
{
    for (int i = 0; i < REPLICAS; i++)
        manual_clock_advance_ms(&logs[i].clock, ms);
}

/* ---- the cluster ---- */

/* The leader neither proposes a fenced follower for the ISR nor waits for one outside it. */
static struct replica_broker all_fenced(void *arg, int32_t broker_id)
{
    (void)arg;
    (void)broker_id;
    return (struct replica_broker){.epoch = -1};
}

static void open_replica(int node, int64_t high_watermark, int64_t cleaned)
{
    static const struct uuid topic_id = {.bytes = {1}};
    struct log_opening opening = {.path = logs[node].path,
                                  .log_start_checkpoint = -1,
                                  .cleaner_checkpoint = cleaned,
                                  .high_watermark_checkpoint = high_watermark};
    char *text = NULL;

    assert_int_equal(
        log_open(&logs[node].env, dirs[node], &opening, &logs[node].config, &logs[node].log, &text), PST_OK);
    partitions[node] = partition_new(&envs[node], STR_LITERAL("topic"), &topic_id, 0, logs[node].log);
    assert_non_null(partitions[node]);
    partition_assign(partitions[node], &assigned, 1);
}

/* The broker starts again, with this high watermark in its checkpoint. */
static void restart(int node, int64_t high_watermark)
{
    int64_t cleaned = log_first_dirty(logs[node].log);

    partition_unref(partitions[node]);
    log_fixture_close(&logs[node]);
    open_replica(node, high_watermark, cleaned);
}

static void assign(int leader, bool both_in_sync)
{
    assigned.leader_epoch += leader != assigned.leader;
    assigned.leader = leader;
    assigned.partition_epoch++;
    assigned.isr_count = both_in_sync ? 2 : 1;
    isr[0] = leader;
    isr[1] = 1 - leader;
    for (int i = 0; i < REPLICAS; i++)
        partition_assign(partitions[i], &assigned, 1);
}

static void elect_uncleanly(int leader)
{
    assigned.earlier_unclean_epoch = assigned.unclean_epoch;
    assigned.unclean_epoch = assigned.leader_epoch + 1;
    assigned.leader_epoch += leader == assigned.leader;
    assign(leader, false);
}

static void set_up_with(bool compact)
{
    assigned = (struct metadata_partition){
        .leader = A, .replica_count = REPLICAS, .isr_count = REPLICAS, .replicas = ids, .isr = isr};
    memcpy(isr, ids, sizeof isr);
    merged_bytes = BYTES_MAX;
    free_percent = 50;
    for (int i = 0; i < REPLICAS; i++) {
        char *text = NULL;

        log_fixture_init(&logs[i]);
        logs[i].env.files = &failing_files;
        logs[i].env.replicated = true;
        logs[i].env.map_appends = false;
        logs[i].config.segment_bytes = 140; /* one batch */
        logs[i].config.retention_ms = -1;
        logs[i].config.compact = compact;
        logs[i].config.delete_expired = !compact;
        logs[i].config.delete_retention_ms = DAY_MS;
        logs[i].config.timestamp_after_max_ms = HOUR_MS;
        logs[i].config.producer_id_expiration_ms = HOUR_MS;
        assert_int_equal(log_dir_open(&posix_files, logs[i].root, &dirs[i], &text), PST_OK);
        envs[i] = (struct partition_env){
            .replicas = {.node_id = i, .lag_max_ms = INT32_MAX, .find_broker = all_fenced},
            .clock = &logs[A].clock.clock};
        open_replica(i, 0, -1);
    }
}

static int set_up(void **state)
{
    (void)state;
    set_up_with(false);
    return 0;
}

static int set_up_compacted(void **state)
{
    (void)state;
    set_up_with(true);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    for (int i = 0; i < REPLICAS; i++) {
        partition_unref(partitions[i]);
        log_fixture_free(&logs[i]);
        log_dir_close(dirs[i]);
    }
    return 0;
}

/* ---- writing and following ---- */

static void append_to_leader(const void *batch, size_t size_bytes, enum append_origin origin)
{
    uint8_t bytes[200];
    struct log_append append = {.bytes = memcpy(bytes, batch, size_bytes),
                                .size_bytes = (uint32_t)size_bytes,
                                .origin = origin,
                                .leader_epoch = PARTITION_ANY_EPOCH,
                                .txn_verified = true};

    partition_append_blocking(partitions[assigned.leader], &append);
    assert_int_equal(append.outcome, APPEND_OK);
}

/* A NULL value is a tombstone. */
static void write_record(const char *key, const char *value, bool in_txn)
{
    struct record_batch_settings settings = {.attributes = in_txn ? RECORD_BATCH_TRANSACTIONAL : 0,
                                             .producer_id = in_txn ? TXN_PRODUCER : -1,
                                             .producer_epoch = in_txn ? 0 : -1,
                                             .base_sequence = in_txn ? 0 : -1,
                                             .size_max = SIZE_MAX};
    struct record_batch_builder *builder = record_batch_builder_new();
    struct str batch;

    record_batch_builder_reset(builder, &settings);
    assert_int_equal(record_batch_builder_add_at(builder, 0, now_ms(), str_of(key),
                                                 value == NULL ? str_null() : str_of(value), NULL, 0),
                     PST_OK);
    assert_int_equal(record_batch_builder_finish(builder, &batch), PST_OK);
    append_to_leader(batch.at, batch.length, APPEND_FROM_CLIENT);
    record_batch_builder_free(builder);
}

static void put(const char *key, const char *value)
{
    write_record(key, value, false);
}

static void end_txn(bool commit)
{
    uint32_t size_bytes;
    uint8_t *bytes = marker_make(TXN_PRODUCER, 0, commit, &size_bytes);

    record_batch_set_max_timestamp(bytes, size_bytes, now_ms());
    append_to_leader(bytes, size_bytes, APPEND_FROM_COORDINATOR);
    free(bytes);
}

/* Reads one batch. */
static size_t read_batch(int node, int64_t offset, uint8_t *to)
{
    struct log_slice slice;
    int64_t end = log_offsets(logs[node].log).end;

    assert_int_equal(log_fixture_read(logs[node].log, offset, end, 1, &slice), PST_OK);
    if (slice.length_bytes > 0)
        assert_int_equal(pread(slice.fd, to, slice.length_bytes, slice.position_bytes), slice.length_bytes);
    segment_unref(slice.segment);
    return slice.length_bytes;
}

static enum follow_outcome fetch(void)
{
    static uint8_t records[BYTES_MAX];
    int node = 1 - assigned.leader;
    struct log_offsets leaders;
    struct follow_position position;
    struct follow_response response;
    struct epoch_end diverging;
    enum follow_outcome outcome;

    assert_true(partition_follow_position(partitions[node], &position));
    response = (struct follow_response){.leader_epoch = position.leader_epoch, .offset = position.offset};
    response.error = partition_handle_follower_fetch(
        partitions[assigned.leader],
        &(struct follower_fetch){.replica_id = node,
                                 .leader_epoch = position.leader_epoch,
                                 .last_epoch = position.last_epoch,
                                 .broker_epoch = -1,
                                 .log_start_offset = position.log_start_offset,
                                 .offset = position.offset},
        &diverging);
    leaders = log_offsets(logs[assigned.leader].log);
    response.diverging_epoch = diverging.epoch;
    response.diverging_end_offset = diverging.end_offset;
    response.next_epoch = partition_epoch_at(partitions[assigned.leader], diverging.end_offset);
    response.high_watermark = leaders.high_watermark;
    response.log_start_offset = leaders.start;
    response.records = records;
    if (response.error == KAFKA_NONE && diverging.epoch < 0)
        response.records_length = read_batch(assigned.leader, position.offset, records);
    outcome = partition_follow(partitions[node], &response);
    if (outcome != FOLLOW_OUT_OF_RANGE)
        return outcome;
    return partition_follow_out_of_range(partitions[node], NULL, position.leader_epoch, leaders.start,
                                         leaders.end);
}

static void catch_up(void)
{
    for (int i = 0; i < 40; i++)
        assert_int_equal(fetch(), FOLLOW_CONTINUE);
    assert_int_equal(log_offsets(logs[A].log).end, log_offsets(logs[B].log).end);
}

static void put_several(int count)
{
    for (int i = 0; i < count; i++)
        put("filler", "value");
}

/* ---- what a replica has ---- */

/* Returns the base offsets of the segments that are set aside as `kind`, such as "3 4". */
static const char *saved(int node, const char *kind)
{
    static char text[200];
    char pattern[PATH_MAX];
    glob_t found = {0};
    int length = 0;

    snprintf(pattern, sizeof pattern, "%s/topic-0.aside-%s-*-stray/*.log", logs[node].root, kind);
    glob(pattern, 0, NULL, &found);
    text[0] = '\0';
    for (size_t i = 0; i < found.gl_pathc; i++)
        length += sprintf(text + length, "%s%lld", i == 0 ? "" : " ",
                          strtoll(strrchr(found.gl_pathv[i], '/') + 1, NULL, 10));
    globfree(&found);
    return text;
}

static size_t folder_count(int node)
{
    char pattern[PATH_MAX];
    glob_t found = {0};
    size_t count;

    snprintf(pattern, sizeof pattern, "%s/topic-0.*", logs[node].root);
    glob(pattern, 0, NULL, &found);
    count = found.gl_pathc;
    globfree(&found);
    return count;
}

/* Returns the last value of the key in the log, "deleted" or "none". */
static const char *value_of(int node, const char *key)
{
    static char value[32];
    static uint8_t bytes[BYTES_MAX];
    struct log_offsets offsets = log_offsets(logs[node].log);
    struct record_batch_info batch;

    strcpy(value, "none");
    for (int64_t offset = offsets.start; offset < offsets.end; offset = batch.last_offset + 1) {
        struct record_walker *walker;
        struct record record;

        assert_int_equal(record_batch_read_header(bytes, read_batch(node, offset, bytes), &batch), PST_OK);
        assert_int_equal(record_walker_open(bytes, batch.size_bytes, BYTES_MAX, &walker), PST_OK);
        while (record_walker_next(walker, &record) == PST_OK)
            if (str_equal_text(record.key, key))
                snprintf(value, sizeof value, "%.*s",
                         STR_FORMAT(str_is_null(record.value) ? str_of("deleted") : record.value));
        record_walker_close(walker);
    }
    return value;
}

/* ---- records that the leader lacks ---- */

/* Both replicas have two records, and A has three more, which it has acknowledged alone. */
static void leave_b_behind(void)
{
    put_several(2);
    catch_up();
    assign(A, false);
    put_several(3);
    assert_int_equal(log_offsets(logs[A].log).high_watermark, 5);
}

static void records_below_the_high_watermark_are_set_aside(void **state)
{
    (void)state;
    leave_b_behind();
    assign(B, false);
    catch_up();
    assert_string_equal(saved(A, "committed"), "2 3 4");
    assert_int_equal(set_aside_committed_bytes(dirs[A]), 3 * log_size_bytes(logs[B].log) / 2);
    assert_int_equal(set_aside_committed_bytes(dirs[B]), 0);
}

static void an_unclean_election_counts_also_above_an_old_checkpoint(void **state)
{
    (void)state;
    leave_b_behind();
    elect_uncleanly(B);
    restart(A, 1);
    catch_up();
    assert_string_equal(saved(A, "committed"), "2 3 4");
}

/* B takes over from A, writes, and is elected again after an outage. */
static void replace_tail_before_outage(bool cleanly)
{
    put_several(2);
    catch_up();
    put_several(3);
    if (cleanly)
        assign(B, false);
    else
        elect_uncleanly(B);
    put_several(1);
    elect_uncleanly(B);
    restart(A, 1);
    catch_up();
}

static void a_tail_that_a_clean_election_has_replaced_stays_quiet_after_an_outage(void **state)
{
    (void)state;
    replace_tail_before_outage(true);
    assert_string_equal(saved(A, "uncertain"), "2 3 4");
    assert_int_equal(set_aside_committed_bytes(dirs[A]), 0);
}

static void a_second_unclean_election_does_not_hide_the_first(void **state)
{
    (void)state;
    replace_tail_before_outage(false);
    assert_string_equal(saved(A, "committed"), "2 3 4");
}

static void the_first_truncation_after_a_restart_keeps_the_records_quietly(void **state)
{
    (void)state;
    put_several(2);
    catch_up();
    put_several(3);
    assign(B, true); /* even if the metadata still has it in the ISR */
    restart(A, 1);
    catch_up();
    assert_string_equal(saved(A, "uncertain"), "2 3 4");
    assert_int_equal(set_aside_committed_bytes(dirs[A]), 0);
}

static void a_replica_outside_the_isr_keeps_the_records_quietly(void **state)
{
    (void)state;
    put_several(2);
    catch_up();
    put_several(1);
    assign(B, false);
    catch_up();
    assert_string_equal(saved(A, "uncertain"), "2");
}

static void a_clean_change_of_leader_keeps_nothing(void **state)
{
    (void)state;
    put_several(2);
    catch_up();
    put_several(3);
    assign(B, true);
    catch_up();
    assert_int_equal(log_offsets(logs[A].log).end, 2);
    assert_int_equal(folder_count(A), 0);
}

static void without_space_the_replica_keeps_its_log(void **state)
{
    (void)state;
    logs[A].config.segment_bytes = 1000; /* so that a part of the segment is copied */
    log_set_config(logs[A].log, &logs[A].config);
    leave_b_behind();
    assign(B, false);
    failing.pwritev_errno = ENOSPC;
    assert_int_equal(fetch(), FOLLOW_BACK_OFF);
    assert_int_equal(log_fixture_read_all(&logs[A]), 5);
    assert_int_equal(folder_count(A), 0);
    failing.pwritev_errno = 0;
    catch_up();
    assert_string_equal(saved(A, "committed"), "2");
}

static void whole_segments_need_no_space(void **state)
{
    (void)state;
    leave_b_behind();
    assign(B, false);
    workers_drain(logs[A].workers);
    failing.pwritev_errno = ENOSPC;
    assert_int_equal(fetch(), FOLLOW_CONTINUE);
    failing.pwritev_errno = 0;
    assert_string_equal(saved(A, "committed"), "2 3 4");
}

static void without_hard_links_what_is_left_of_the_segments_is_copied(void **state)
{
    static struct file_ops files;
    char path[PATH_MAX];

    (void)state;
    files = failing_files;
    files.link = NULL;
    logs[A].env.files = &files;
    leave_b_behind();
    restart(A, 5);
    snprintf(path, sizeof path, "%s/%020d.log", logs[A].path, 3);
    assert_int_equal(truncate(path, 10), 0);
    assign(B, false);
    catch_up();
    assert_string_equal(saved(A, "committed"), "2 3 4");
}

static void after_an_io_error_the_records_are_still_in_the_log(void **state)
{
    (void)state;
    leave_b_behind();
    assign(B, false);
    workers_drain(logs[A].workers);
    failing.fdatasync_errno = EIO;
    assert_int_equal(fetch(), FOLLOW_AWAIT_METADATA);
    failing.fdatasync_errno = 0;
    partition_unref(partitions[A]);
    assert_int_equal(log_close(logs[A].log), PST_OFFLINE);
    log_dir_close(dirs[A]);
    dirs[A] = NULL;
    open_replica(A, 5, -1);
    assert_int_equal(log_fixture_read_all(&logs[A]), 5);
    assert_int_equal(folder_count(A), 0);
}

static void raise_leader_start(int64_t offset)
{
    int64_t start;

    assert_int_equal(log_raise_start(logs[assigned.leader].log, offset, &start), PST_OK);
}

/* A tail is copied into a folder whose name ends in "-delete" until it is complete. */
static int open_without_room_for_copy(const char *path, int flags, mode_t mode)
{
    if (strstr(path, "-delete/") == NULL)
        return failing_files.open(path, flags, mode);
    errno = ENOSPC;
    return -1;
}

static int mkdir_without_room(const char *path, mode_t mode)
{
    (void)path;
    (void)mode;
    errno = ENOSPC;
    return -1;
}

static struct file_ops cramped_files;

static void leave_a_no_room_for_copies(void)
{
    cramped_files = failing_files;
    cramped_files.open = open_without_room_for_copy;
    logs[A].env.files = &cramped_files;
    logs[A].config.segment_bytes = 1000;
    restart(A, 0);
}

/* B leads and lacks the offsets 2 to 4. They are in A's only segment, and A has no room to copy them. */
static void leave_a_with_a_tail(bool is_committed)
{
    leave_a_no_room_for_copies();
    put_several(2);
    catch_up();
    assign(A, !is_committed);
    put_several(3);
    assign(B, false);
    assert_int_equal(fetch(), FOLLOW_BACK_OFF);
}

static void assert_a_waits_with_start(int64_t start)
{
    assert_int_equal(fetch(), FOLLOW_BACK_OFF);
    assert_int_equal(log_offsets(logs[A].log).start, start);
    assert_int_equal(log_offsets(logs[A].log).end, 5);
}

static void let_the_leaders_start_reach_the_tail(void)
{
    put("new", "leader");
    raise_leader_start(1);
    assert_a_waits_with_start(1);
    raise_leader_start(2);
    catch_up();
    assert_int_equal(log_offsets(logs[A].log).start, 2);
    assert_string_equal(value_of(A, "filler"), "none");
    assert_string_equal(value_of(A, "new"), "leader");
}

static void a_tail_that_was_never_committed_goes_when_the_leaders_start_reaches_it(void **state)
{
    (void)state;
    leave_a_with_a_tail(false);
    let_the_leaders_start_reach_the_tail();
    assert_string_equal(saved(A, "uncertain"), "");
}

/* Neither the checkpoint nor a snapshot of the metadata shows that the tail was committed. */
static void a_restarted_replica_gives_up_no_tail(void **state)
{
    (void)state;
    leave_a_with_a_tail(true);
    restart(A, 0);
    let_the_leaders_start_reach_the_tail();
    assert_string_equal(saved(A, "uncertain"), "0");
}

static void a_replica_that_has_missed_elections_gives_up_no_tail(void **state)
{
    (void)state;
    leave_a_with_a_tail(false);
    assigned.loaded_epoch = assigned.leader_epoch;
    assign(B, false);
    let_the_leaders_start_reach_the_tail();
    assert_string_equal(saved(A, "uncertain"), "0");
}

static void a_snapshot_from_before_the_tail_hides_no_election(void **state)
{
    (void)state;
    assigned.loaded_epoch = assigned.leader_epoch = 3;
    assign(A, true);
    leave_a_with_a_tail(false);
    let_the_leaders_start_reach_the_tail();
    assert_string_equal(saved(A, "uncertain"), "");
}

static void an_obsolete_log_goes_without_room_for_a_folder(void **state)
{
    (void)state;
    leave_a_with_a_tail(false);
    cramped_files.mkdir = mkdir_without_room;
    put_several(5);
    raise_leader_start(6);
    catch_up();
    assert_int_equal(log_offsets(logs[A].log).start, 6);
    assert_int_equal(folder_count(A), 0);
}

static void a_committed_tail_is_set_aside_before_a_restart_can_forget_it(void **state)
{
    (void)state;
    leave_a_with_a_tail(true);
    put_several(5);
    raise_leader_start(6);
    fetch();
    restart(A, 5);
    catch_up();
    assert_string_equal(saved(A, "committed"), "0");
    assert_int_equal(log_dir_loss_count(dirs[A]), 1);
}

static void a_committed_tail_waits_wherever_the_leader_starts(void **state)
{
    (void)state;
    leave_a_with_a_tail(true);
    cramped_files.mkdir = mkdir_without_room;
    put_several(5);
    for (int64_t start = 2; start <= 6; start++) {
        raise_leader_start(start);
        assert_a_waits_with_start(2);
    }
    cramped_files = failing_files;
    catch_up();
    assert_string_equal(saved(A, "committed"), "2");
}

static void a_tail_from_before_an_unclean_election_is_kept_too(void **state)
{
    (void)state;
    leave_a_with_a_tail(false);
    assigned.unclean_epoch = assigned.leader_epoch;
    assign(B, false);
    raise_leader_start(2);
    catch_up();
    assert_string_equal(saved(A, "committed"), "0");
}

static void a_waiting_tail_stays_if_the_next_leader_has_it(void **state)
{
    (void)state;
    leave_a_with_a_tail(false);
    assign(A, false);
    catch_up();
    assign(B, true);
    catch_up();
    assert_int_equal(log_offsets(logs[A].log).end, 5);
}

/* Up to 0.8.0, a diverging response has no log start. */
static void a_tail_waits_if_the_leader_does_not_tell_its_start(void **state)
{
    struct follow_response response = {.leader_epoch = 1,
                                       .offset = 5,
                                       .diverging_epoch = 0,
                                       .diverging_end_offset = 2,
                                       .high_watermark = -1,
                                       .log_start_offset = -1};

    (void)state;
    leave_a_with_a_tail(false);
    assert_int_equal(partition_follow(partitions[A], &response), FOLLOW_BACK_OFF);
    assert_a_waits_with_start(0);
}

static void a_tail_from_offset_0_is_linked_and_not_dropped(void **state)
{
    (void)state;
    leave_a_no_room_for_copies();
    put_several(3);
    assign(B, false);
    catch_up();
    assert_string_equal(saved(A, "uncertain"), "0");
}

static void a_committed_tail_still_waits_after_a_restart(void **state)
{
    (void)state;
    leave_a_with_a_tail(true);
    raise_leader_start(1);
    assert_a_waits_with_start(1);
    restart(A, 5);
    assert_a_waits_with_start(1);
}

static struct replica_broker all_alive(void *arg, int32_t broker_id)
{
    (void)arg;
    (void)broker_id;
    return (struct replica_broker){.epoch = 1};
}

static void a_deletion_does_not_wait_for_the_truncation(void **state)
{
    int64_t start;

    (void)state;
    leave_a_with_a_tail(true);
    envs[B].replicas.find_broker = all_alive;
    raise_leader_start(1);
    for (int round = 0; round < 3; round++) { /* A adopts the start, stores it, and reports it */
        assert_a_waits_with_start(1);
        workers_drain(logs[A].workers);
        assert_int_equal(partition_low_watermark(partitions[B], &start), KAFKA_NONE);
        assert_int_equal(start, round == 2);
    }
}

static void a_log_that_ends_before_the_leaders_start_is_set_aside(void **state)
{
    (void)state;
    leave_b_behind();
    raise_leader_start(4);
    catch_up();
    assert_string_equal(saved(B, "obsolete"), "0 1");
}

/* The broker has just started or has a new disk, so it has not counted any records yet. */
static void return_under_a_disk_limit(int64_t retention_ms)
{
    leave_b_behind();
    logs[B].config.compact = false;
    logs[B].config.delete_expired = true;
    logs[B].config.retention_ms = retention_ms;
    log_set_config(logs[B].log, &logs[B].config);
    log_dir_limit(dirs[B])->bytes = INT32_MAX;
    raise_leader_start(4);
    catch_up();
}

static void a_log_under_a_disk_limit_is_not_set_aside(void **state)
{
    (void)state;
    return_under_a_disk_limit(100 * DAY_MS);
    assert_string_equal(saved(B, "obsolete"), "");
}

static void a_log_that_the_disk_limit_spares_is_set_aside(void **state)
{
    (void)state;
    return_under_a_disk_limit(-1);
    assert_string_equal(saved(B, "obsolete"), "0 1");
}

static void only_a_new_leaders_later_start_sets_segments_aside(void **state)
{
    (void)state;
    put_several(5);
    catch_up();
    raise_leader_start(1);
    catch_up();
    assert_int_equal(folder_count(B), 0);
    assign(B, true);
    raise_leader_start(3);
    catch_up();
    assert_string_equal(saved(A, "obsolete"), "1 2");
    assert_int_equal(log_offsets(logs[A].log).start, 3);
}

static void a_reassigned_replica_is_saved_only_after_an_unclean_election(void **state)
{
    (void)state;
    leave_b_behind();
    assert_int_equal(partition_save_log(partitions[A], true), PST_OK);
    assert_int_equal(folder_count(A), 0);
    elect_uncleanly(B);
    assert_int_equal(partition_save_log(partitions[A], true), PST_OK);
    assert_string_equal(saved(A, "committed"), "0 1 2 3 4");
}

static void sweep(int node, int64_t retention_ms)
{
    struct trash *trash = trash_new(&logs[node].clock.clock, &posix_files);

    set_aside_sweep(dirs[node], trash, retention_ms, now_ms());
    trash_step(trash, NULL, UINT_MAX);
    set_aside_sweep(dirs[node], trash, retention_ms, now_ms());
    trash_free(trash);
}

static void each_kind_is_kept_for_its_time(void **state)
{
    int64_t bytes;

    (void)state;
    leave_b_behind();
    assert_int_equal(partition_save_log(partitions[A], false), PST_OK);
    assign(B, false);
    catch_up();
    bytes = set_aside_committed_bytes(dirs[A]);
    pass_time(DAY_MS - 1000);
    sweep(A, 7 * DAY_MS);
    assert_string_equal(saved(A, "uncertain"), "0 1 2 3 4");
    pass_time(2000);
    sweep(A, 7 * DAY_MS);
    assert_int_equal(folder_count(A), 1);
    pass_time(6 * DAY_MS);
    sweep(A, -1);
    assert_int_equal(set_aside_committed_bytes(dirs[A]), bytes);
    sweep(A, 7 * DAY_MS);
    assert_int_equal(folder_count(A), 0);
    assert_false(set_aside_any(dirs[A]));
}

static void a_full_disk_removes_only_obsolete_records(void **state)
{
    (void)state;
    leave_b_behind();
    raise_leader_start(4);
    catch_up();
    assert_int_equal(partition_save_log(partitions[B], false), PST_OK);
    log_dir_watch_space(dirs[B], INT64_MAX / 2, 200);
    assert_true(log_dir_is_full(dirs[B]));
    sweep(B, -1);
    assert_string_equal(saved(B, "obsolete"), "");
    assert_string_equal(saved(B, "uncertain"), "4");
}

static void obsolete_records_also_go_just_after_the_disk_was_full(void **state)
{
    (void)state;
    leave_b_behind();
    log_dir_watch_space(dirs[B], INT64_MAX / 2, 200);
    log_dir_watch_space(dirs[B], 0, 0);
    assert_false(log_dir_is_full(dirs[B]));
    raise_leader_start(4);
    catch_up();
    sweep(B, -1);
    assert_string_equal(saved(B, "obsolete"), "");
    for (int second = 0; second < 300; second++)
        log_dir_watch_space(dirs[B], 0, 0);
    assert_false(log_dir_reclaims_space(dirs[B]));
}

/* If the leader has lost its first segments, the obsolete records are the last copy. */
static void a_disk_that_stays_nearly_full_keeps_obsolete_records_again(void **state)
{
    (void)state;
    free_percent = 9;
    leave_b_behind();
    log_dir_watch_space(dirs[B], INT64_MAX / 2, 200);
    for (int second = 0; second < 300; second++)
        log_dir_watch_space(dirs[B], 0, 0);
    assert_true(log_dir_reclaims_space(dirs[B]));
    raise_leader_start(4);
    catch_up();
    sweep(B, -1);
    assert_string_equal(saved(B, "obsolete"), "0 1");
}

static void a_disk_that_stays_nearly_full_delays_removals_again(void **state)
{
    struct trash *trash = trash_new(&logs[B].clock.clock, &posix_files);
    const char *folder = log_dir_path(dirs[B]);

    (void)state;
    free_percent = 9;
    log_dir_watch_space(dirs[B], INT64_MAX / 2, 200);
    log_dir_watch_space(dirs[B], 0, 0);
    file_put(path_in(folder, "early"), "x", 1);
    assert_int_equal(trash_add(trash, dirs[B], path_in(folder, "early"), 60000), PST_OK);
    assert_int_equal(trash_step(trash, NULL, 9), 1);

    for (int second = 0; second < 300; second++)
        log_dir_watch_space(dirs[B], 0, 0);
    file_put(path_in(folder, "late"), "x", 1);
    assert_int_equal(trash_add(trash, dirs[B], path_in(folder, "late"), 60000), PST_OK);
    assert_int_equal(trash_step(trash, NULL, 9), 0);
    manual_clock_advance_ms(&logs[B].clock, 60000);
    assert_int_equal(trash_step(trash, NULL, 9), 1);
    trash_free(trash);
}

static void a_folder_name_fits_and_is_parsed(void **state)
{
    char partition_path[300] = "/data/";
    enum set_aside_kind kind;
    int64_t time_ms;
    char *path;

    (void)state;
    memset(partition_path + 6, 't', 249);
    strcpy(partition_path + 255, "-1234");
    path = set_aside_path(partition_path, SET_ASIDE_UNCERTAIN, FIXTURE_NOW_MS + 999);
    assert_int_equal(strlen(path + 6), NAME_MAX);
    assert_non_null(strstr(path, "t-1234.aside-uncertain-20231114T221320Z-"));
    assert_true(set_aside_parse_name(path + 6, &kind, &time_ms));
    assert_int_equal(kind, SET_ASIDE_UNCERTAIN);
    assert_int_equal(time_ms, FIXTURE_NOW_MS);
    free(path);
    /* the sweep must never take a partition or an ordinary stray folder */
    assert_false(
        set_aside_parse_name("t-0.aside-obsolete-20231114T221320Z-0123abcd-stray-0", &kind, &time_ms));
    assert_false(set_aside_parse_name("t-0.0123456789abcdef0123456789abcdef-stray", &kind, &time_ms));
}

/* ---- tombstones and markers ---- */

static void compact_below(int node, int64_t end)
{
    static const struct compaction_settings settings = {
        .key_map_bytes = 1 << 16, .key_map_load = 0.9, .io_buffer_bytes = 1 << 16};
    struct compaction_result result;
    struct log_dirty_range range;
    struct log_config merging = logs[node].config;

    merging.segment_bytes = merged_bytes;
    log_set_config(logs[node].log, &merging);
    workers_drain(logs[node].workers);
    log_expire_producers(logs[node].log);
    log_measure_dirty_range(logs[node].log, &range);
    range.end = end < range.end ? end : range.end;
    assert_int_equal(log_compact(logs[node].log, &range, &settings, &result), PST_OK);
    log_set_config(logs[node].log, &logs[node].config);
}

static void compact(int node)
{
    compact_below(node, INT64_MAX);
}

/* The leader removes the records, then notes a horizon for the marker, and then removes that too. */
static void compact_leader_for(int64_t ms)
{
    for (int round = 0; round < 3; round++) {
        pass_time(round == 2 ? ms : 0);
        put_several(2);
        compact(assigned.leader);
    }
}

#define LONG_MS (DAY_MS + COMPACTION_WAITS_FOR_REPLICAS_MS)

/* Both replicas have alice's value, and only A has her tombstone. */
static void delete_while_b_is_away(void)
{
    put("alice", "secret");
    put("bob", "1");
    catch_up();
    assign(A, false);
    put("alice", NULL);
}

static void expect_b_without_alice(void)
{
    catch_up();
    assert_string_equal(value_of(B, "alice"), "none");
    assert_string_equal(value_of(B, "bob"), "1");
}

static void a_tombstone_waits_for_an_absent_replica_but_not_for_ever(void **state)
{
    (void)state;
    delete_while_b_is_away();
    compact_leader_for(LONG_MS - 1);
    assert_string_equal(value_of(A, "alice"), "deleted");
    compact_leader_for(1);
    assert_string_equal(value_of(A, "alice"), "none");
}

/* The follower may become the leader from which the absent replica catches up. */
static void a_follower_keeps_a_tombstone_until_all_are_in_sync(void **state)
{
    (void)state;
    put("alice", NULL);
    put_several(2);
    catch_up();
    compact(B);
    pass_time(DAY_MS);
    assign(A, false);
    compact(B);
    assert_string_equal(value_of(B, "alice"), "deleted");
    assign(A, true);
    compact(B);
    assert_string_equal(value_of(B, "alice"), "none");
}

static void a_replica_that_missed_a_tombstone_copies_the_log_again(void **state)
{
    (void)state;
    delete_while_b_is_away();
    compact_leader_for(LONG_MS);
    restart(B, 2);
    expect_b_without_alice();
    assert_string_equal(saved(B, "obsolete"), "0 1");
}

static void an_emptied_batch_shows_compaction_as_a_gap_does(void **state)
{
    (void)state;
    merged_bytes = 1;
    delete_while_b_is_away();
    compact_leader_for(LONG_MS);
    expect_b_without_alice();
}

static void a_member_of_the_isr_keeps_its_log(void **state)
{
    (void)state;
    delete_while_b_is_away();
    compact_leader_for(LONG_MS);
    assign(A, true);
    assert_int_equal(fetch(), FOLLOW_BACK_OFF);
    assert_int_equal(log_fixture_read_all(&logs[B]), 2);
    assign(A, false);
    expect_b_without_alice();
}

static void a_short_absence_needs_no_copy(void **state)
{
    (void)state;
    delete_while_b_is_away();
    compact_leader_for(HOUR_MS);
    restart(B, 2);
    catch_up();
    assert_string_equal(value_of(B, "alice"), "deleted");
    assert_int_equal(folder_count(B), 0);
}

/* The timestamps prove nothing, because they may be ahead by the whole retention. Returns whether B copies
 * the log again. */
static bool returns_with_bound(int64_t offset, int64_t away_ms)
{
    struct commit_bound bound = {offset, clock_wall_ms(envs[B].clock)};

    logs[B].config.timestamp_after_max_ms = DAY_MS;
    delete_while_b_is_away();
    compact_leader_for(away_ms);
    restart(B, 2);
    partition_set_commit_bound(partitions[B], bound);
    catch_up();
    assert_string_equal(value_of(B, "alice"), "deleted");
    return folder_count(B) > 0;
}

static void a_recent_commit_bound_spares_the_copy(void **state)
{
    (void)state;
    assert_false(returns_with_bound(2, HOUR_MS));
}

static void an_old_commit_bound_does_not(void **state)
{
    (void)state;
    assert_true(returns_with_bound(2, DAY_MS / 2));
}

static void a_commit_bound_beyond_the_log_does_not(void **state)
{
    (void)state;
    assert_true(returns_with_bound(100, HOUR_MS));
}

/* B copies an old, compacted log from the start, and has got as far as alice's value. */
static void begin_slow_copy(void)
{
    assign(A, false);
    put("alice", "secret");
    put("bob", "1");
    compact_leader_for(2 * DAY_MS);
    assert_int_equal(fetch(), FOLLOW_CONTINUE);
    assert_string_equal(value_of(B, "alice"), "secret");
    put("alice", NULL);
}

static void a_slow_copy_gets_the_tombstone(void **state)
{
    (void)state;
    begin_slow_copy();
    compact_leader_for(LONG_MS - 1);
    catch_up();
    assert_string_equal(value_of(B, "alice"), "deleted");
    assert_int_equal(folder_count(B), 0);
}

static void a_copy_that_is_too_slow_begins_again(void **state)
{
    (void)state;
    begin_slow_copy();
    compact_leader_for(LONG_MS);
    expect_b_without_alice();
}

/* Another leader may have removed long ago what the first one had not yet compacted. */
static void a_copy_begins_again_with_another_leader(void **state)
{
    (void)state;
    begin_slow_copy();
    assigned.leader_epoch++;
    assign(A, false);
    catch_up();
    assert_string_equal(saved(B, "obsolete"), "0 1");
}

static void a_horizon_from_another_replica_begins_again(void **state)
{
    (void)state;
    delete_while_b_is_away();
    compact_leader_for(0);
    catch_up();
    assign(A, true);
    pass_time(2 * DAY_MS);
    compact(B);
    compact(B);
    assert_string_equal(value_of(B, "alice"), "deleted");
    pass_time(DAY_MS);
    compact(B);
    assert_string_equal(value_of(B, "alice"), "none");
}

static bool has_marker_at(int node, int64_t offset)
{
    static uint8_t bytes[BYTES_MAX];
    struct record_batch_info batch;

    assert_int_equal(record_batch_read_header(bytes, read_batch(node, offset, bytes), &batch), PST_OK);
    return batch.base_offset == offset && batch.record_count == 1;
}

static void a_marker_outlives_its_records_on_each_replica(void **state)
{
    (void)state;
    write_record("alice", "first", true);
    catch_up();
    assign(A, false);
    end_txn(true);
    put("bob", "1");
    put("alice", "second");
    pass_time(HOUR_MS);
    compact_leader_for(0);
    catch_up();
    assign(A, true);
    compact_below(B, 3);
    pass_time(2 * DAY_MS);
    compact(B);
    compact(B);
    assert_true(has_marker_at(B, 1));
    pass_time(DAY_MS);
    compact(B);
    assert_false(has_marker_at(B, 1));
}

static void miss_marker(bool commit)
{
    struct log_offsets offsets;

    put("bob", "1");
    write_record("alice", "first", true);
    catch_up();
    assign(A, false);
    end_txn(commit);
    if (commit) /* a commit marker goes only after its records */
        put("alice", "second");
    compact_leader_for(DAY_MS); /* the marker stays until its producer has expired */
    compact_leader_for(LONG_MS);
    catch_up();
    offsets = log_offsets(logs[B].log);
    assert_int_equal(offsets.last_stable, offsets.end);
    assert_string_equal(saved(B, "obsolete"), "0 1");
}

static void a_missed_abort_marker_leaves_no_open_transaction(void **state)
{
    (void)state;
    miss_marker(false);
    assert_string_equal(value_of(B, "alice"), "none");
}

static void a_missed_commit_marker_leaves_no_open_transaction(void **state)
{
    (void)state;
    miss_marker(true);
    assert_string_equal(value_of(B, "alice"), "second");
}

static void truncate_compacted_records(bool loses_checkpoint)
{
    put("alice", "first");
    put("bob", "1");
    catch_up();
    assign(A, false);
    put("alice", "second");
    compact_leader_for(0);
    if (loses_checkpoint) {
        logs[A].log->first_dirty = -1;
        restart(A, log_offsets(logs[A].log).high_watermark);
    }
    elect_uncleanly(B);
    catch_up();
    assert_string_equal(value_of(A, "alice"), "first");
    assert_true(set_aside_committed_bytes(dirs[A]) > 0);
}

static void a_truncation_of_compacted_records_copies_the_log_again(void **state)
{
    (void)state;
    truncate_compacted_records(false);
}

static void a_compaction_without_its_checkpoint_counts_too(void **state)
{
    (void)state;
    truncate_compacted_records(true);
}

/* The follower adopts a start within its only segment. */
static void delete_first_record(void)
{
    int64_t start;

    for (int i = 0; i < REPLICAS; i++)
        logs[i].log->config.segment_bytes = BYTES_MAX;
    put_several(3);
    catch_up();
    assert_int_equal(log_raise_start(logs[A].log, 1, &start), PST_OK);
    assert_int_equal(fetch(), FOLLOW_CONTINUE);
    assert_int_equal(log_offsets(logs[B].log).start, 1);
}

/* Returns the start in the follower's next fetch, and then lets its jobs end. */
static int64_t reported_start(void)
{
    struct follow_position position;

    assert_true(partition_follow_position(partitions[B], &position));
    workers_drain(logs[B].workers);
    return position.log_start_offset;
}

static void a_follower_reports_a_start_once_it_is_stored(void **state)
{
    struct manifest manifest;

    (void)state;
    delete_first_record();
    assert_int_equal(reported_start(), 0);
    assert_int_equal(manifest_load(logs[B].path, &manifest), PST_OK);
    assert_int_equal(manifest.start_offset, 1);
    free(manifest.entries);
    assert_int_equal(reported_start(), 1);
    restart(B, 3);
    assert_int_equal(reported_start(), 1);
}

static void a_follower_without_room_reports_no_start_until_it_has_room(void **state)
{
    int write_count;

    (void)state;
    delete_first_record();
    failing.pwritev_errno = ENOSPC;
    reported_start();
    write_count = failing.pwritev_calls;
    assert_int_equal(reported_start(), 0);
    assert_int_equal(failing.pwritev_calls, write_count); /* it does not try again with each fetch */
    failing.pwritev_errno = 0;
    pass_time(1000);
    assert_int_equal(reported_start(), 0);
    assert_int_equal(reported_start(), 1);
    restart(B, 3);
    assert_int_equal(reported_start(), 1);
}

static void a_follower_with_a_slow_disk_reports_no_start_early(void **state)
{
    struct follow_position position;

    (void)state;
    delete_first_record();
    pthread_mutex_lock(&logs[B].log->files_lock); /* the job waits for it as for a sync */
    assert_true(partition_follow_position(partitions[B], &position));
    pass_time(HOUR_MS);
    assert_true(partition_follow_position(partitions[B], &position));
    pthread_mutex_unlock(&logs[B].log->files_lock);
    workers_drain(logs[B].workers);
    assert_int_equal(position.log_start_offset, 0);
    assert_int_equal(reported_start(), 1);
}

static struct clock unhooked_clock;
static _Thread_local bool is_next_reading_hooked;

/* A read of a log with a TTL asks the clock after it has taken the high watermark. A then follows B, and gets
 * a record at offset 1 that is not committed yet. */
static int64_t replace_tail_meanwhile(const struct clock *clock)
{
    if (!is_next_reading_hooked)
        return unhooked_clock.monotonic_us(clock);
    is_next_reading_hooked = false;
    elect_uncleanly(B);
    assign(B, true);
    put("new", "leader");
    while (log_latest_epoch(logs[A].log) < assigned.leader_epoch)
        assert_int_equal(fetch(), FOLLOW_CONTINUE);
    assert_int_equal(log_offsets(logs[A].log).high_watermark, 1);
    return clock_monotonic_us(clock);
}

static void a_read_that_a_truncation_overtakes_returns_nothing_uncommitted(void **state)
{
    struct partition_read read = {.view = VIEW_HIGH_WATERMARK,
                                  .fetch = {.offset = 1, .length_max = BYTES_MAX, .first_whole = true}};
    enum pst_status status;

    (void)state;
    unhooked_clock = logs[A].clock.clock;
    logs[A].clock.clock.monotonic_us = replace_tail_meanwhile;
    put_several(1);
    catch_up();
    assign(A, false);
    put_several(3);
    logs[A].config.ttl_ms = DAY_MS;
    log_set_config(logs[A].log, &logs[A].config);
    partition_warm(partitions[A], 1, read.view);
    is_next_reading_hooked = true;
    status = partition_read(partitions[A], &read);
    segment_unref(read.fetch.slice.segment);
    assert_int_equal(assigned.leader, B);
    assert_int_equal(status, PST_AGAIN);
    assert_int_equal(read.fetch.slice.length_bytes, 0);
}

static void a_follower_reports_no_start_that_met_an_io_error(void **state)
{
    (void)state;
    delete_first_record();
    failing.pwritev_errno = EIO;
    assert_int_equal(reported_start(), 0);
    failing.pwritev_errno = 0;
    assert_false(partition_follow_position(partitions[B], &(struct follow_position){0}));
    assert_int_equal(log_close(logs[B].log), PST_OFFLINE);
    logs[B].log = NULL;
}

#define PLAIN(test)     cmocka_unit_test_setup_teardown(test, set_up, tear_down)
#define COMPACTED(test) cmocka_unit_test_setup_teardown(test, set_up_compacted, tear_down)

static void sync_every_record(int node)
{
    logs[node].config.flush_messages = 1;
    log_set_config(logs[node].log, &logs[node].config);
}

static _Atomic int wakeups;

static void count_wakeup(struct partition_waiter *waiter)
{
    (void)waiter;
    wakeups++;
}

/* The second fetch tells the leader that the follower has the record. */
static void a_follower_overtakes_the_sync_of_its_leader_and_the_high_watermark_does_not(void **state)
{
    struct partition_waiter follower = {.view = VIEW_END, .wake = count_wakeup};
    int64_t early_high_watermark;
    int early_wakeups;

    (void)state;
    sync_every_record(A);
    assign(A, true);
    partition_wait(partitions[A], &follower);
    wakeups = 0;
    pthread_mutex_lock(&logs[A].log->sync_lock);
    put("key", "value");
    early_wakeups = wakeups;
    fetch();
    fetch();
    early_high_watermark = partitions[A]->replication.high_watermark;
    pthread_mutex_unlock(&logs[A].log->sync_lock);
    workers_drain(logs[A].env.syncers);
    partition_wait_end(partitions[A], &follower);
    assert_int_equal(early_wakeups, 1);
    assert_int_equal(log_offsets(logs[B].log).end, 1);
    assert_int_equal(early_high_watermark, 0);
    assert_int_equal(log_offsets(logs[A].log).high_watermark, 1);
}

static void a_follower_reports_no_record_before_its_sync(void **state)
{
    struct follow_position position;
    int64_t end_offset;

    (void)state;
    sync_every_record(B);
    assign(A, true);
    put("key", "value");
    assert_int_equal(fetch(), FOLLOW_CONTINUE);
    assert_true(partition_follow_position(partitions[B], &position) && position.is_syncing);
    assert_true(partition_sync_followed(partitions[B], &end_offset));
    assert_int_equal(end_offset, 1);
    workers_drain(logs[B].env.syncers);
    assert_true(partition_follow_position(partitions[B], &position) && !position.is_syncing);
    assert_false(partition_sync_followed(partitions[B], &end_offset));
}

/* It is alone in the ISR, so only the end of its sync can move the high watermark. */
static void a_follower_that_is_elected_during_its_sync_commits_afterwards(void **state)
{
    int64_t early_high_watermark, end_offset;

    (void)state;
    sync_every_record(B);
    assign(A, true);
    put("key", "value");
    fetch();
    pthread_mutex_lock(&logs[B].log->sync_lock);
    partition_sync_followed(partitions[B], &end_offset);
    assign(B, false);
    early_high_watermark = partitions[B]->replication.high_watermark;
    pthread_mutex_unlock(&logs[B].log->sync_lock);
    workers_drain(logs[B].env.syncers);
    assert_int_equal(early_high_watermark, 0);
    assert_int_equal(log_offsets(logs[B].log).high_watermark, 1);
}

static void the_position_of_a_deposed_leader_shows_its_sync(void **state)
{
    struct follow_position during, after;

    (void)state;
    sync_every_record(A);
    pthread_mutex_lock(&logs[A].log->sync_lock);
    put("key", "value");
    assign(B, true);
    partition_follow_position(partitions[A], &during);
    pthread_mutex_unlock(&logs[A].log->sync_lock);
    workers_drain(logs[A].env.syncers);
    assert_true(partition_follow_position(partitions[A], &after));
    assert_true(during.is_syncing && !after.is_syncing);
}

static int open_no_folder(const char *path, int flags, mode_t mode)
{
    if ((flags & O_DIRECTORY) == 0)
        return failing_files.open(path, flags, mode);
    errno = EMFILE;
    return -1;
}

/* A follower does not fetch before its sync, so no further append would repeat that sync. */
static void a_deposed_leader_repeats_a_sync_that_lacked_a_descriptor(void **state)
{
    struct file_ops files = failing_files;
    struct log *log = logs[A].log;
    struct follow_position position;

    (void)state;
    sync_every_record(A);
    workers_drain(logs[A].env.syncers);
    files.open = open_no_folder;
    log->env.files = &files;
    log->dir_dirty = true;
    put("key", "value");
    workers_drain(logs[A].env.syncers);
    log->env.files = &failing_files;
    assign(B, true);
    assert_true(partition_follow_position(partitions[A], &position) && position.is_syncing);
    assert_false(log_is_at_rest(log));
    log_tick(log);
    workers_drain(logs[A].env.syncers);
    assert_true(partition_follow_position(partitions[A], &position) && !position.is_syncing);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        PLAIN(records_below_the_high_watermark_are_set_aside),
        PLAIN(an_unclean_election_counts_also_above_an_old_checkpoint),
        PLAIN(the_first_truncation_after_a_restart_keeps_the_records_quietly),
        PLAIN(a_tail_that_a_clean_election_has_replaced_stays_quiet_after_an_outage),
        PLAIN(a_second_unclean_election_does_not_hide_the_first),
        PLAIN(a_replica_outside_the_isr_keeps_the_records_quietly),
        PLAIN(a_clean_change_of_leader_keeps_nothing),
        PLAIN(without_space_the_replica_keeps_its_log),
        PLAIN(whole_segments_need_no_space),
        PLAIN(a_tail_that_was_never_committed_goes_when_the_leaders_start_reaches_it),
        PLAIN(a_restarted_replica_gives_up_no_tail),
        PLAIN(a_replica_that_has_missed_elections_gives_up_no_tail),
        PLAIN(a_snapshot_from_before_the_tail_hides_no_election),
        PLAIN(a_committed_tail_is_set_aside_before_a_restart_can_forget_it),
        PLAIN(a_read_that_a_truncation_overtakes_returns_nothing_uncommitted),
        PLAIN(an_obsolete_log_goes_without_room_for_a_folder),
        PLAIN(a_committed_tail_waits_wherever_the_leader_starts),
        PLAIN(a_tail_from_before_an_unclean_election_is_kept_too),
        PLAIN(a_waiting_tail_stays_if_the_next_leader_has_it),
        PLAIN(a_tail_waits_if_the_leader_does_not_tell_its_start),
        PLAIN(a_tail_from_offset_0_is_linked_and_not_dropped),
        PLAIN(a_committed_tail_still_waits_after_a_restart),
        PLAIN(a_deletion_does_not_wait_for_the_truncation),
        PLAIN(obsolete_records_also_go_just_after_the_disk_was_full),
        PLAIN(a_disk_that_stays_nearly_full_keeps_obsolete_records_again),
        PLAIN(a_disk_that_stays_nearly_full_delays_removals_again),
        PLAIN(without_hard_links_what_is_left_of_the_segments_is_copied),
        PLAIN(after_an_io_error_the_records_are_still_in_the_log),
        PLAIN(a_log_that_ends_before_the_leaders_start_is_set_aside),
        PLAIN(only_a_new_leaders_later_start_sets_segments_aside),
        PLAIN(a_reassigned_replica_is_saved_only_after_an_unclean_election),
        PLAIN(each_kind_is_kept_for_its_time),
        PLAIN(a_log_under_a_disk_limit_is_not_set_aside),
        PLAIN(a_log_that_the_disk_limit_spares_is_set_aside),
        PLAIN(a_full_disk_removes_only_obsolete_records),
        cmocka_unit_test(a_folder_name_fits_and_is_parsed),
        COMPACTED(a_tombstone_waits_for_an_absent_replica_but_not_for_ever),
        COMPACTED(a_follower_keeps_a_tombstone_until_all_are_in_sync),
        COMPACTED(a_replica_that_missed_a_tombstone_copies_the_log_again),
        COMPACTED(an_emptied_batch_shows_compaction_as_a_gap_does),
        COMPACTED(a_marker_outlives_its_records_on_each_replica),
        COMPACTED(a_member_of_the_isr_keeps_its_log),
        COMPACTED(a_short_absence_needs_no_copy),
        COMPACTED(a_recent_commit_bound_spares_the_copy),
        COMPACTED(an_old_commit_bound_does_not),
        COMPACTED(a_commit_bound_beyond_the_log_does_not),
        PLAIN(a_follower_overtakes_the_sync_of_its_leader_and_the_high_watermark_does_not),
        PLAIN(a_follower_reports_no_record_before_its_sync),
        PLAIN(a_follower_that_is_elected_during_its_sync_commits_afterwards),
        PLAIN(a_follower_reports_a_start_once_it_is_stored),
        PLAIN(a_follower_without_room_reports_no_start_until_it_has_room),
        PLAIN(a_follower_with_a_slow_disk_reports_no_start_early),
        PLAIN(a_follower_reports_no_start_that_met_an_io_error),
        PLAIN(the_position_of_a_deposed_leader_shows_its_sync),
        PLAIN(a_deposed_leader_repeats_a_sync_that_lacked_a_descriptor),
        COMPACTED(a_slow_copy_gets_the_tombstone),
        COMPACTED(a_copy_that_is_too_slow_begins_again),
        COMPACTED(a_copy_begins_again_with_another_leader),
        COMPACTED(a_horizon_from_another_replica_begins_again),
        COMPACTED(a_missed_abort_marker_leaves_no_open_transaction),
        COMPACTED(a_missed_commit_marker_leaves_no_open_transaction),
        COMPACTED(a_truncation_of_compacted_records_copies_the_log_again),
        COMPACTED(a_compaction_without_its_checkpoint_counts_too),
    };

    logger_set_level(LOGGER_ERROR);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
