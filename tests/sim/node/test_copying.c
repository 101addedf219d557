/* The filtered topic d and its source s, on this broker or on another (broker/services/relay/README.md). */
#include "broker/core/log/files/log_dir.h"
#include "broker/core/replication/copy_notes.h"
#include "broker/services/relay/room.h"
#include "common/os/memory_budget.h"
#include "protocol/offset_times.h"
#include "tests/sim/node/faults.h"
#include "tests/sim/node/lockstep.h"
#include "tests/sim/node/relaying.h"

#include "msg/list_offsets.h"

#include <errno.h>

#define RETRY_MS      10
#define RETRY_MS_MAX  1000
#define NOTE_CHECK_MS 5000
#define RESPOND(broker, ...)                                                                                 \
    network_respond_fetch(broker, (struct fetch_response_partition_data){__VA_ARGS__})

/* Partition 0 of the source is here, and partition 1 is on broker 2. */
static int set_up(void **state)
{
    (void)state;
    relaying_open();
    node_add_topic("s", "1 23");
    node_add_topic("d", "1 1");
    node_set_topic("d", "penstock.copy.of", "s");
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    relaying_close();
    return 0;
}

static void expect_position(int32_t broker, int64_t offset, int32_t last_epoch)
{
    assert_int_equal(network_fetched(broker)->fetch_offset, offset);
    assert_int_equal(network_fetched(broker)->last_fetched_epoch, last_epoch);
}

static void produce_compressed(enum compress_codec codec, const char *text)
{
    node_append("s", 0, records_with((struct record_batch_settings){.codec = codec}, text));
    node_pass_ms(1);
}

static void a_remote_source_is_read_as_a_committed_consumer_reads_it(void **state)
{
    const struct fetch_request *request = network_request(2, API_FETCH);
    struct fetch_response_aborted_transaction aborted = {.producer_id = 5, .first_offset = 2};
    struct wire_records partial = records_at(3, 0, "c|d");
    struct uuid id = node_topic_id("s");

    (void)state;
    assert_true(request->isolation_level == 1 && request->replica_state.replica_id == -1 &&
                uuid_equal(&request->topics->topic_id, &id));
    assert_true(network_fetched(2)->partition == 1 && network_fetched(2)->partition_max_bytes > 0);
    assert_int_equal(network_fetched(2)->current_leader_epoch, 0);
    assert_int_equal(relaying_status("d").waiting, -1);
    RESPOND(2, .records = records_at(0, 0, "a|b"), .last_stable_offset = 9);
    assert_int_equal(relaying_status("d").waiting, 7);
    RESPOND(2,
            .records = records_with((struct record_batch_settings){.producer_id = 5, .base_offset = 2}, "x"),
            .aborted_transactions = &aborted, .aborted_transactions_count = 1);
    partial.length--;
    RESPOND(2, .records = partial);
    expect_position(2, 4, 0);
    assert_log("d", 1, "a b|c");
    assert_true(relaying_status("d").moved == 3 && relaying_status("d").waiting == 0);
    assert_int_equal(node_logged("relay."), 0);
}

static void an_idle_remote_source_is_polled_ever_more_rarely(void **state)
{
    (void)state;
    for (int i = 1; i < 9; i++) {
        RESPOND(2, 0);
        network_expect_after(i < 7 ? (1 << i) - 1 : 100);
    }
    RESPOND(2, .records = records_at(0, 0, "a"));
    RESPOND(2, 0);
    network_expect_after(1);
}

static void expect_retry(const char *problem)
{
    assert_problem("d", problem);
    network_expect_after(RETRY_MS);
    expect_position(2, 0, 0);
    RESPOND(2, 0);
    assert_problem("d", "none");
    node_pass_ms(100);
}

static void errors_of_a_remote_source_are_reported_and_skip_nothing(void **state)
{
    struct wire_records damaged = records_at(0, 0, "a");

    (void)state;
    network_respond(2, API_FETCH, NULL);
    expect_retry("not available");
    network_respond(2, API_FETCH, &(struct fetch_response){0});
    expect_retry("not available");
    network_respond(2, API_FETCH,
                    &(struct fetch_response){
                        .responses = &(struct fetch_response_fetchable_topic_response){.partitions_count = 0},
                        .responses_count = 1});
    expect_retry("not available");
    RESPOND(2, .error_code = KAFKA_UNKNOWN_TOPIC_ID);
    expect_retry("not available");
    RESPOND(2, .error_code = KAFKA_TOPIC_AUTHORIZATION_FAILED, .records = damaged);
    expect_retry("may not read");
    ((uint8_t *)(uintptr_t)damaged.at)[damaged.length - 2] ^= 1;
    RESPOND(2, .records = damaged);
    expect_retry("damaged");
    RESPOND(2, .error_code = KAFKA_OFFSET_OUT_OF_RANGE);
    network_respond(2, API_LIST_OFFSETS, NULL);
    expect_retry("not available");
    RESPOND(2, .error_code = KAFKA_OFFSET_OUT_OF_RANGE);
    network_respond_offset(2, TIME_EARLIEST, KAFKA_NOT_LEADER_OR_FOLLOWER, 7);
    expect_retry("not available");
    RESPOND(2, .error_code = KAFKA_OFFSET_OUT_OF_RANGE);
    network_respond_offset(2, TIME_EARLIEST, KAFKA_NONE, 0);
    expect_retry("not available");
    assert_log("d", 1, "");
}

static void the_copy_goes_on_at_the_start_of_a_shortened_source(void **state)
{
    const struct list_offsets_request *request;

    (void)state;
    node_assign("s", 1, "23", "32");
    RESPOND(2, .records = records_at(0, 0, "a"));
    RESPOND(3, .error_code = KAFKA_OFFSET_OUT_OF_RANGE);
    request = network_request(3, API_LIST_OFFSETS);
    assert_true(request->replica_id == -1 && str_equal_text(request->topics->name, "s"));
    assert_true(request->topics->partitions->partition_index == 1 &&
                request->topics->partitions->current_leader_epoch == -1);
    network_respond_offset(3, TIME_EARLIEST, KAFKA_NONE, 7);
    expect_position(3, 7, 1);
    node_append("s", 0, records_at(0, -1, "a|b"));
    node_delete_records("s", 0, 1);
    assert_log("d", 0, "b");
}

static void the_position_moves_back_epoch_by_epoch_when_the_source_has_lost_records(void **state)
{
    (void)state;
    node_assign("s", 1, "23", "32");
    RESPOND(2, .records = records_at(0, 0, "a b c"));
    expect_position(3, 3, 0);
    RESPOND(3, .records = records_at(3, 1, "d e"));
    expect_position(3, 5, 1);
    node_assign("s", 1, "23", "2");
    RESPOND(3, .error_code = KAFKA_FENCED_LEADER_EPOCH);
    node_pass_ms(RETRY_MS);
    expect_position(2, 5, 1);
    RESPOND(2, .diverging_epoch = {1, 4});
    expect_position(2, 4, 1);
    RESPOND(2, .diverging_epoch = {0, 9});
    expect_position(2, 3, 0);
    RESPOND(2, .records = records_at(3, 2, "new"));
    assert_log("d", 1, "a b c|d e|new");
    assert_int_equal(node_logged("relay.rewound"), 2);
}

static void a_new_leader_continues_after_the_last_copy(void **state)
{
    (void)state;
    RESPOND(2, .records = records_at(INT32_MAX, 0, "a b c"));
    node_pass_ms(1);
    assert_log("d", 1, "a|b c");
    node_assign("d", 1, "1", "");
    node_assign("d", 1, "1", "1");
    RESPOND(2, .records = records_at(INT32_MAX + INT64_C(3), 0, "stale"));
    expect_position(2, INT32_MAX + INT64_C(3), 0);
    RESPOND(2, .records = records_at(INT32_MAX + INT64_C(3), 1, "d"));
    node_assign("d", 1, "1", "");
    node_assign("d", 1, "1", "1");
    node_pass_ms(RETRY_MS_MAX);
    assert_problem("d", "later leader epoch");
    node_assign("s", 1, "23", "3");
    expect_position(3, INT32_MAX + INT64_C(4), 1);
    assert_log("d", 1, "a|b c|d");
}

/* The old task's request to the source is still open. */
static void elect_new_copier(void)
{
    node_assign("d", 1, "1", "");
    node_assign("d", 1, "1", "1");
    RESPOND(2, .error_code = KAFKA_NONE);
}

/* The change gets the number 1. */
static void store_filter_change(void)
{
    const struct metadata_image *image = metadata_acquire(node.env.metadata);
    struct uuid id = node_topic_id("d");
    struct metadata_config change;

    assert_int_equal(filter_change_build(image, node.env.partition_table, &id, 1, node.arena, &change),
                     PST_OK);
    metadata_release(image);
    node_set_default(change.name.at, change.value.at);
}

static void new_leaders_keep_what_the_old_filter_has_withheld(void **state)
{
    (void)state;
    node_assign("d", 0, "1", "");
    node_set_topic("d", "penstock.copy.filter", "tag:none");
    RESPOND(2, .records = records_at(0, 0, "a b"), .last_stable_offset = 2);
    elect_new_copier();
    expect_position(2, 0, 0);
    store_filter_change();
    node_set_topic("d", "penstock.copy.filter", NULL);
    RESPOND(2, .records = records_at(0, 0, "a b"), .last_stable_offset = 2);
    for (int second = 0; second < 7; second++) {
        RESPOND(2, .records = records_at(2, 0, "c"), .last_stable_offset = 3);
        node_pass_ms(RETRY_MS_MAX);
    }
    assert_problem("d", "cannot be stored");
    assert_log("d", 1, "");
    relaying_publish_note();
    elect_new_copier();
    expect_position(2, 2, 0);
    RESPOND(2, .records = records_at(2, 0, "c"), .last_stable_offset = 3);
    assert_log("d", 1, "c");
}

static void the_source_may_leave_this_broker_and_come_back_shorter(void **state)
{
    (void)state;
    node_produce("s", 0, "a|b");
    node_assign("s", 0, "13", "");
    assert_problem("d", "not available");
    node_assign("s", 0, "13", "3");
    expect_position(3, 2, 0);
    RESPOND(3, .records = records_at(2, 2, "c"));
    node_assign("s", 0, "1", "1");
    node_produce("s", 0, "d e");
    RESPOND(3, .error_code = KAFKA_NOT_LEADER_OR_FOLLOWER);
    node_pass_ms(RETRY_MS);
    assert_log("d", 0, "a b|c|d e");
}

static void an_abort_hides_only_its_own_transaction(void **state)
{
    (void)state;
    node_set_topic("d", "penstock.copy.of", NULL);
    for (int32_t i = 0; i < 4; i++) {
        node_append("s", 0,
                    records_with((struct record_batch_settings){.producer_id = 5, .base_sequence = i},
                                 i % 2 ? "yes" : "no"));
        node_end_txn("s", 0, 5, i % 2);
    }
    node_set_topic("d", "penstock.copy.of", "s");
    assert_log("d", 0, "yes yes");
}

static void a_replica_without_a_position_skips_what_retention_has_removed(void **state)
{
    static const char *const settings[][3] = {{"retention.ms", "1000", "k=new"},
                                              {"retention.ms", "-1", "k=old k=new"},
                                              {"cleanup.policy", "compact", "k=old k=new"}};

    (void)state;
    node_produce("s", 0, "k=old");
    node_pass_ms(1);
    node_produce("s", 0, "k=new");
    node_pass_ms(1000);
    for (int i = 0; i < 4; i++) {
        node_add_topic("e", "1 4");
        node_set_topic("e", "retention.ms", "1000");
        if (i < 3) {
            node_produce("e", 0, "expired");
            node_delete_records("e", 0, 1);
            node_set_topic("e", settings[i][0], settings[i][1]);
        }
        node_set_topic("e", "penstock.copy.of", "s");
        assert_log("e", 0, i < 3 ? settings[i][2] : "k=old k=new");
        node_delete_topic("e");
    }
}

/* Broker 2 has caught up with d-0 from this offset on. */
static bool may_join_from(int64_t start_offset)
{
    struct follower_fetch fetch = {2, -1, -1, BROKER_EPOCH(2), node_offsets("d", 0).end, start_offset};
    struct isr_proposal proposal;
    struct epoch_end diverging;

    assert_int_equal(partition_handle_follower_fetch(node_partition("d", 0), &fetch, &diverging), KAFKA_NONE);
    return partition_isr_proposal(node_partition("d", 0), &proposal);
}

static void a_replica_without_the_last_copy_joins_only_once_its_position_is_noted(void **state)
{
    (void)state;
    node_produce("s", 0, "a b");
    node_assign("d", 0, "12", "1");
    node_delete_records("d", 0, 2);
    assert_false(may_join_from(2));
    node_pass_ms(NOTE_CHECK_MS);
    assert_false(may_join_from(2));
    relaying_publish_note();
    node_pass_ms(NOTE_CHECK_MS);
    assert_true(may_join_from(2));
}

static void a_replica_with_the_last_copy_needs_no_note(void **state)
{
    (void)state;
    node_produce("s", 0, "a");
    node_produce("s", 0, "b");
    node_assign("d", 0, "12", "1");
    node_delete_records("d", 0, 1);
    node_pass_ms(NOTE_CHECK_MS);
    assert_true(may_join_from(1));
    assert_false(relaying_has_note());
}

/* The leader still has the copy, so it would never store a note. */
static void a_replica_that_has_deleted_copies_by_itself_needs_no_note(void **state)
{
    (void)state;
    node_produce("s", 0, "a b");
    node_assign("d", 0, "12", "1");
    node_pass_ms(NOTE_CHECK_MS);
    assert_true(may_join_from(2));
}

static int64_t confirmed_change(void)
{
    const struct metadata_image *image = metadata_acquire(node.env.metadata);
    struct uuid id = node_topic_id("d");
    struct position_note note;

    assert_true(position_note_read(image, &id, &(struct copy_source){node_topic_id("s"), 0}, &note));
    metadata_release(image);
    return note.change_number;
}

static void a_change_of_the_filter_that_waits_for_the_source_keeps_no_replica_out(void **state)
{
    (void)state;
    node_produce("s", 0, "a b");
    node_assign("s", 0, "13", "");
    node_assign("d", 0, "12", "1");
    store_filter_change();
    node_delete_records("d", 0, 2);
    node_pass_ms(NOTE_CHECK_MS);
    assert_false(may_join_from(2));
    assert_true(relaying_has_note());
    relaying_publish_note();
    node_pass_ms(NOTE_CHECK_MS);
    assert_true(may_join_from(2));
    assert_int_equal(confirmed_change(), 0);
}

static void the_note_of_a_deleted_copy_does_not_replace_that_of_a_change(void **state)
{
    (void)state;
    node_produce("s", 0, "a b");
    store_filter_change();
    node_pass_ms(NOTE_CHECK_MS);
    assert_true(relaying_has_note());
    node_assign("s", 0, "13", "");
    node_delete_records("d", 0, 2);
    node_pass_ms(3 * NOTE_CHECK_MS);
    relaying_publish_note();
    assert_int_equal(confirmed_change(), 1);
}

static void a_removed_link_keeps_no_replica_out(void **state)
{
    (void)state;
    node_produce("s", 0, "a");
    node_assign("d", 0, "12", "1");
    node_delete_records("d", 0, 1);
    node_set_topic("d", "penstock.copy.of", NULL);
    assert_true(may_join_from(1));
}

static void copies_obey_the_settings_of_their_topic(void **state)
{
    (void)state;
    node_set_topic("d", "message.timestamp.type", "LogAppendTime");
    node_set_topic("d", "cleanup.policy", "compact");
    node_set_topic("d", "penstock.copy.filter", "no filter");
    produce_compressed(COMPRESS_SNAPPY, "k=a;tag=1;penstock-origin=x;penstock-cancel=1 b;tag=1 k=c;tag=2");
    RESPOND(2, .records = records_at(0, 0, "k=a"));
    assert_problem("d", "invalid");
    assert_int_equal(relaying_status("d").waiting, -1);
    node_set_topic("d", "penstock.copy.filter", "tag:1");
    expect_position(2, 0, 0);
    assert_string_equal(records_text(node_read("d", 0), "penstock-origin"), "s/0/0");
    assert_string_equal(records_text(node_read("d", 0), "penstock-cancel"), "");
    assert_int_equal(records_info(node_read("d", 0)).attributes,
                     COMPRESS_SNAPPY | RECORD_BATCH_LOG_APPEND_TIME);
    assert_int_equal(records_info(node_read("d", 0)).max_timestamp_ms, node_wall_ms());
}

static void a_record_that_is_too_large_stops_the_copy(void **state)
{
    (void)state;
    node_set_topic("d", "max.message.bytes", "1000");
    node_produce("s", 0, "a*400 b*400 c*920 d*1050 e*2000 f");
    assert_log("d", 0, "a*400 b*400|c*920");
    assert_problem("d", "too large");
    node_set_topic("d", "max.message.bytes", "1200");
    assert_log("d", 0, "a*400 b*400|c*920|d*1050");
    assert_problem("d", "too large");
    node_set_topic("d", "compression.type", "lz4");
    node_pass_ms(1);
    node_produce("s", 0, "g*480 h*480"); /* a codec may lengthen its input */
    assert_log("d", 0, "a*400 b*400|c*920|d*1050|e*2000|f|g*480|h*480");
    assert_problem("d", "none");
}

static void slow_compression_is_left_to_another_thread(void **state)
{
    static const struct {
        const char *codec, *level, *records;
        bool is_slow;
    } cases[] = {{"gzip", "6", "a*262144", false}, {"gzip", "7", "a b", true},
                 {"gzip", "1", "a*262145", true},  {"zstd", "3", "a*300000", false},
                 {"zstd", "4", "a", true},         {"lz4", "1", "a*1100000", true}};

    (void)state;
    node_turn_durability_off(); /* the held workers would hold the syncs too */
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        node_delete_records("d", 0, -1);
        node_set_topic("d", "compression.type", cases[i].codec);
        node_set_topic("d", arena_printf(node.arena, "compression.%s.level", cases[i].codec), cases[i].level);
        node.holds_workers = true;
        produce_compressed(COMPRESS_LZ4, cases[i].records);
        assert_log("d", 0, cases[i].is_slow ? "" : cases[i].records);
        node.holds_workers = false;
        node_pass_ms(1);
        assert_log("d", 0, cases[i].records);
        assert_int_equal(memory_budget_used(), 0);
    }
    node_delete_records("d", 0, -1);
    produce_compressed(COMPRESS_LZ4, "a b*1100000 c");
    assert_log("d", 0, "a|b*1100000|c");
    assert_int_equal(node_logged("relay."), 0);
    node.holds_workers = true;
    produce_compressed(COMPRESS_LZ4, "a*1100000"); /* the broker stops meanwhile */
}

static void a_full_disk_or_a_damaged_source_loses_no_record(void **state)
{
    (void)state;
    RESPOND(2, 0);
    node_append("s", 0, records_at(0, -1, "a|b|c"));
    node_damage("s", 0, 1);
    failing.pwritev_errno = ENOSPC;
    node_settle();
    assert_problem("d", "disk is full");
    assert_int_equal(relaying_status("d").waiting, 3);
    failing.pwritev_errno = 0;
    log_dir_watch_space(node.dir, INT64_MAX / 4, 100);
    node_pass_ms(RETRY_MS_MAX);
    assert_log("d", 0, "");
    log_dir_watch_space(node.dir, 0, 0);
    node_pass_ms(RETRY_MS_MAX);
    assert_problem("d", "damaged");
    assert_log("d", 0, "a");
    node_produce("s", 0, "d");
    assert_int_equal(relaying_status("d").waiting, 3);
    node_damage("s", 0, 1);
    node_pass_ms(RETRY_MS_MAX);
    assert_log("d", 0, "a|b c d");
}

static void a_source_that_is_created_again_is_copied_from_its_start(void **state)
{
    const struct partition *old = node_partition("s", 0);

    (void)state;
    node_produce("s", 0, "a");
    node_delete_topic("s");
    assert_int_equal(old->references, 1);
    assert_problem("d", "does not exist");
    node_add_topic("s", "1 1 1");
    node_produce("s", 0, "b");
    node_produce("s", 2, "c");
    assert_log("d", 0, "a|b|c");
    assert_int_equal(relaying_status("d").partitions, 3);
}

static void links_take_turns_by_the_time_that_they_have_used(void **state)
{
    (void)state;
    node_turn_durability_off(); /* the loop below runs no syncs */
    node_add_topic("other", "1 1 1 1");
    node_add_topic("e", "1");
    node_set_topic("e", "penstock.copy.of", "other");
    node_set_topic("d", "max.message.bytes", "100");
    node_set_topic("e", "max.message.bytes", "100");
    node.reading_us = 2000;
    for (int i = 0; i < 100; i++) /* the time that one link has used alone gives the other little credit */
        node_produce("s", 0, "x");
    for (int i = 0; i < 100; i++) {
        node_append("s", 0, records_at(0, -1, "x"));
        node_append("other", i % 4, records_at(0, -1, "x"));
    }
    while (node_offsets("e", 0).end < 50)
        assert_true(lockstep_run_threads());
    assert_in_range(node_offsets("d", 0).end - 100, 40, 60);
}

static void copy_through_the_packer(void)
{
    node_append("s", 0, records_at(0, -1, "a"));
    node_assign("s", 2, "1", "1");
    node_pass_ms(500);
    node_set_topic("d", "compression.lz4.level", "4");
    node_set_topic("d", "compression.type", "lz4");
    node_append("s", 2, records_at(0, -1, "b"));
    assert_int_equal(partition_flush(node_partition("s", 2)), PST_OK);
    node_pass_ms(500);
    assert_log("d", 0, "a|b");
}

static void each_record_is_copied_once_whichever_allocation_fails(void **state)
{
    (void)state;
    faults_sweep(ENOMEM, copy_through_the_packer, set_up, tear_down);
}

/* Returns the first letters of the filtered topics that get no tasks, in the order of the alphabet. */
static const char *decide_room(struct relay_room *room)
{
    const struct metadata_image *image = metadata_acquire(node.env.metadata);
    char *refused = arena_alloc_zero(node.arena, 27);
    struct relay_links links = {0};

    while (relay_links_read_next(&links, image, NULL) == PST_OK)
        assert_true(relay_room_ask(room, image, &links));
    assert_true(relay_room_decide(room, &links));
    for (char letter = 'a'; letter <= 'z'; letter++) {
        for (unsigned i = 0; i < links.count; i++) {
            if (links.at[i].lacks_room && links.at[i].to.at[0] == letter)
                refused[strlen(refused)] = letter;
        }
    }
    relay_room_clear(room);
    relay_links_free(&links);
    metadata_release(image);
    return refused;
}

static void derive(const char *topic, const char *partitions, const char *source)
{
    node_add_topic(topic, partitions);
    node_set_topic(topic, "penstock.copy.of", source);
}

static void running_links_get_room_first_then_grown_ones_and_then_small_ones(void **state)
{
    struct relay_room room;

    (void)state;
    relay_room_init(&room, 4 * ROOM_BYTES_PER_TASK);
    node_add_topic("wide", "4 4 4 4");
    derive("g", "4", "wide");
    derive("j", "4 4", "wide");
    derive("h", "4 4", "wide");
    derive("i", "4 4", "wide");
    derive("k", "4", "missing");
    derive("l", "4 4 4", "s");
    assert_string_equal(decide_room(&room), "gj");
    derive("a", "4", "s");
    derive("b", "4", "s");
    assert_string_equal(decide_room(&room), "abgj");
    node_assign("wide", 4, "4", "4");
    assert_string_equal(decide_room(&room), "bgij");
    node_assign("s", 2, "4", "4");
    assert_string_equal(decide_room(&room), "abgij");
    relay_room_free(&room);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(a_remote_source_is_read_as_a_committed_consumer_reads_it),
        TEST(an_idle_remote_source_is_polled_ever_more_rarely),
        TEST(errors_of_a_remote_source_are_reported_and_skip_nothing),
        TEST(the_copy_goes_on_at_the_start_of_a_shortened_source),
        TEST(the_position_moves_back_epoch_by_epoch_when_the_source_has_lost_records),
        TEST(a_new_leader_continues_after_the_last_copy),
        TEST(new_leaders_keep_what_the_old_filter_has_withheld),
        TEST(the_source_may_leave_this_broker_and_come_back_shorter),
        TEST(an_abort_hides_only_its_own_transaction),
        TEST(a_replica_without_a_position_skips_what_retention_has_removed),
        TEST(a_replica_without_the_last_copy_joins_only_once_its_position_is_noted),
        TEST(a_replica_with_the_last_copy_needs_no_note),
        TEST(a_replica_that_has_deleted_copies_by_itself_needs_no_note),
        TEST(a_change_of_the_filter_that_waits_for_the_source_keeps_no_replica_out),
        TEST(the_note_of_a_deleted_copy_does_not_replace_that_of_a_change),
        TEST(a_removed_link_keeps_no_replica_out),
        TEST(copies_obey_the_settings_of_their_topic),
        TEST(a_record_that_is_too_large_stops_the_copy),
        TEST(slow_compression_is_left_to_another_thread),
        TEST(a_full_disk_or_a_damaged_source_loses_no_record),
        TEST(a_source_that_is_created_again_is_copied_from_its_start),
        TEST(links_take_turns_by_the_time_that_they_have_used),
        TEST(each_record_is_copied_once_whichever_allocation_fails),
        TEST(running_links_get_room_first_then_grown_ones_and_then_small_ones),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
