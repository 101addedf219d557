/* Which leader a broker fetches from as the metadata changes, and what the responses do to its logs. */
#include "broker/core/log/files/log_dir.h"
#include "broker/core/replication/fetchers.h"
#include "broker/core/replication/limits.h"
#include "protocol/offset_times.h"
#include "tests/harness/c/temp_dir.h"
#include "tests/sim/node/faults.h"
#include "tests/sim/node/network.h"
#include "tests/sim/node/records.h"

#include "msg/list_offsets.h"

#include <errno.h>

#define FIRST_PAUSE_MS 20
#define BACKOFF_MS     1000
#define RESPOND(broker, ...)                                                                                 \
    network_respond_fetch(broker, (struct fetch_response_partition_data){__VA_ARGS__})

static struct fetcher_env fetching;
static struct fetchers *fetchers;
static struct copy_limits limits;
static bool hides_changes; /* from the fetchers */

static void follow_unless_hidden(void *arg, const struct metadata_image *image,
                                 const struct metadata_delta *delta)
{
    if (!hides_changes)
        fetchers_follow(arg, image, delta);
}

/* Broker 2 leads t-1 in epoch 1, and this broker has its offsets 1 and 2. */
static int set_up(void **state)
{
    const struct metadata_image *image;

    (void)state;
    node_open();
    node.options.num_replica_fetchers = 2;
    fetching = node_fetcher_env();
    fetching.limits = &limits;
    copy_limits_init(&limits, node.env.clock, &node.options);
    node_set_feature("metadata.version", 21);
    node_add_topic("own", "12");
    node_add_topic("t", "34 1");
    node_add_topic("foreign", "23");
    node_produce("t", 1, "a|b|c");
    node_delete_records("t", 1, 1);
    node_assign("t", 1, "123", "213");
    fetchers = fetchers_new(&fetching);
    assert_int_equal(metadata_subscribe(node.env.metadata, follow_unless_hidden, fetchers), PST_OK);
    image = metadata_acquire(node.env.metadata);
    fetchers_follow(fetchers, image, NULL);
    metadata_release(image);
    node_settle();
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    fetching.stopping = true;
    node_stop();

    fetchers_free(fetchers);
    copy_limits_free(&limits);
    node_close();
    return 0;
}

static const struct fetch_request *fetch_from(int32_t broker)
{
    return network_request(broker, API_FETCH);
}

static void respond_in_session(int32_t broker)
{
    network_respond(broker, API_FETCH, &(struct fetch_response){.session_id = 7});
}

static void a_fetch_describes_the_broker_and_its_log(void **state)
{
    struct partition_progress progress;

    (void)state;
    assert_int_equal(network_pending(), 1);
    assert_int_equal(fetch_from(2)->replica_state.replica_id, NODE_ID);
    assert_int_equal(fetch_from(2)->replica_state.replica_epoch, BROKER_EPOCH(NODE_ID));
    assert_int_equal(fetch_from(2)->min_bytes, node.options.replica_fetch_min_bytes);
    assert_int_equal(fetch_from(2)->max_bytes, node.options.replica_fetch_response_max_bytes);
    assert_int_equal(network_fetched(2)->partition_max_bytes, node.options.replica_fetch_max_bytes);
    assert_int_equal(network_fetched(2)->current_leader_epoch, 1);
    assert_int_equal(network_fetched(2)->last_fetched_epoch, 0);
    assert_int_equal(network_fetched(2)->log_start_offset, 1);
    RESPOND(2, .records = records_at(3, 1, "d e"), .high_watermark = 9, .log_start_offset = 2);
    assert_log("t", 1, "c|d e");
    assert_int_equal(network_fetched(2)->fetch_offset, 5);
    assert_int_equal(network_fetched(2)->last_fetched_epoch, 1);
    assert_int_equal(node_offsets("t", 1).high_watermark, 5);
    assert_int_equal(copy_limits_copied_bytes(&limits, THROTTLED_AS_FOLLOWER),
                     records_at(3, 1, "d e").length);
    partition_get_progress(node_partition("t", 1), &progress);
    assert_int_equal(progress.lag, 4);
    assert_int_equal(node_logged("replication."), 0);
}

static void the_metadata_version_decides_the_version_of_fetch(void **state)
{
    static const int16_t versions[][2] = {{27, 18}, {26, 17}, {20, 16}, {10, 15}, {9, 14}, {8, 13}};

    (void)state;
    for (size_t i = 0; i < sizeof versions / sizeof *versions; i++) {
        node_set_feature("metadata.version", versions[i][0]);
        RESPOND(2, 0);
        assert_int_equal(network_find(2, API_FETCH)->version_min, versions[i][1]);
        assert_int_equal(versions[i][1] < 15 ? fetch_from(2)->replica_id
                                             : fetch_from(2)->replica_state.replica_id,
                         NODE_ID);
    }
}

static void a_new_leader_is_followed_and_the_old_session_forgets_the_partition(void **state)
{
    struct uuid id = node_topic_id("t");

    (void)state;
    respond_in_session(2);
    node_assign("t", 1, "123", "21"); /* a new ISR needs no request */
    respond_in_session(2);
    assert_int_equal(fetch_from(2)->topics_count, 0);
    assert_int_equal(fetch_from(2)->session_epoch, 2);
    node_assign("t", 1, "123", "31");
    assert_int_equal(network_fetched(3)->current_leader_epoch, 2);
    respond_in_session(2);
    assert_int_equal(fetch_from(2)->forgotten_topics_data_count, 1);
    assert_true(uuid_equal(&fetch_from(2)->forgotten_topics_data->topic_id, &id));
    assert_int_equal(fetch_from(2)->forgotten_topics_data->partitions_count, 1);
    assert_int_equal(fetch_from(2)->forgotten_topics_data->partitions[0], 1);
    respond_in_session(2);
    node_assign("t", 1, "123", "");
    RESPOND(3, .records = records_at(3, 2, "late"));
    assert_log("t", 1, "b|c");
    assert_int_equal(network_pending(), 0);
}

static void new_replicas_are_followed_and_deleted_ones_are_not(void **state)
{
    (void)state;
    node_assign("t", 0, "341", "34");
    assert_int_equal(network_fetched(3)->partition, 0);
    node_assign("t", 2, "41", "41");
    assert_int_equal(network_fetched(4)->partition, 2);
    node_delete_topic("t");
    for (int32_t broker = 2; broker <= 4; broker++)
        RESPOND(broker, 0);
    assert_int_equal(network_pending(), 0);
}

static void partitions_are_spread_over_the_fetchers_and_grouped_by_topic(void **state)
{
    (void)state;
    node.holds_workers = true;
    node_add_topic("u", "31 31 31 31");
    node_add_topic("v", "31 31");
    node.holds_workers = false;
    for (int i = 0; i < 8; i++) { /* the partitions move to the connection where they belong */
        node_settle();
        network_respond(3, API_FETCH, &(struct fetch_response){0});
    }
    assert_int_equal(network_pending(), 3);
    for (int fetcher = 0; fetcher < 2; fetcher++) {
        const struct fetch_request *request = fetch_from(3);
        int32_t first = request->topics->partitions->partition;

        assert_int_equal(request->topics_count, 2);
        assert_int_equal(request->topics[0].partitions_count, 2);
        assert_int_equal(request->topics[0].partitions[1].partition, first + 2);
        assert_int_equal(request->topics[1].partitions_count, 1);
        assert_int_equal(request->topics[1].partitions[0].partition, first);
        respond_in_session(3);
    }
}

static void an_unreachable_leader_is_tried_again_after_the_backoff(void **state)
{
    (void)state;
    network_respond(2, API_FETCH, NULL);
    network_expect_after(BACKOFF_MS);
    network_respond(2, API_FETCH, &(struct fetch_response){.error_code = KAFKA_UNKNOWN_SERVER_ERROR});
    network_expect_after(BACKOFF_MS);
    node_add_topic("u", "51");
    node_set_broker(5, false);
    network_expect_after(BACKOFF_MS);
    assert_non_null(network_find(5, API_FETCH));
}

static void errors_of_a_partition_pause_it_ever_longer(void **state)
{
    static const enum kafka_error errors[] = {KAFKA_NOT_LEADER_OR_FOLLOWER, KAFKA_UNKNOWN_LEADER_EPOCH,
                                              KAFKA_UNKNOWN_TOPIC_ID,       KAFKA_UNKNOWN_TOPIC_OR_PARTITION,
                                              KAFKA_INCONSISTENT_TOPIC_ID,  KAFKA_OFFSET_NOT_AVAILABLE};

    (void)state;
    for (int i = 0; i <= 10; i++) {
        assert_int_equal(node_logged("replication.fetch.failed"), 0);
        RESPOND(2, .error_code = errors[i % 6]);
        network_expect_after(i < 6 ? FIRST_PAUSE_MS << i : BACKOFF_MS);
    }
    RESPOND(2, 0);
    RESPOND(2, .error_code = KAFKA_NOT_LEADER_OR_FOLLOWER);
    network_expect_after(FIRST_PAUSE_MS);
    RESPOND(2, .error_code = KAFKA_FENCED_LEADER_EPOCH);
    assert_int_equal(node_logged("replication.fetch.failed"), 1);
}

static void respond_with_range(int64_t start, int64_t end)
{
    const struct list_offsets_request *request;

    RESPOND(2, .error_code = KAFKA_OFFSET_OUT_OF_RANGE);
    request = network_request(2, API_LIST_OFFSETS);
    assert_int_equal(network_find(2, API_LIST_OFFSETS)->version, 9);
    assert_int_equal(request->replica_id, NODE_ID);
    assert_int_equal(request->topics->partitions->current_leader_epoch, 1);
    network_respond_offset(2, TIME_LATEST, KAFKA_NONE, end);
    network_respond_offset(2, TIME_EARLIEST, KAFKA_NONE, start);
}

static void a_log_outside_the_range_of_the_leader_moves_into_it(void **state)
{
    (void)state;
    respond_with_range(3, 3);
    network_expect_after(FIRST_PAUSE_MS);
    RESPOND(2, .error_code = KAFKA_OFFSET_OUT_OF_RANGE);
    network_respond_offset(2, TIME_LATEST, KAFKA_NOT_LEADER_OR_FOLLOWER, 0);
    network_expect_after(2 * FIRST_PAUSE_MS);
    assert_log("t", 1, "b|c");
    respond_with_range(0, 2);
    assert_log("t", 1, "b");
    assert_int_equal(node_partition("t", 1)->faults, 0);
    respond_with_range(10, 20);
    assert_int_equal(network_fetched(2)->fetch_offset, 10);
    assert_int_equal(node_offsets("t", 1).start, 10);
    assert_int_equal(node_logged("replication.fetch.failed"), 0);
}

static void the_range_of_an_earlier_leader_truncates_nothing(void **state)
{
    (void)state;
    RESPOND(2, .error_code = KAFKA_OFFSET_OUT_OF_RANGE);
    network_respond_offset(2, TIME_LATEST, KAFKA_NONE, 2);
    node_assign("t", 1, "123", "31");
    network_respond_offset(2, TIME_EARLIEST, KAFKA_NONE, 0);
    RESPOND(3, .error_code = KAFKA_OFFSET_OUT_OF_RANGE);
    node_assign("t", 1, "123", "13");
    network_respond_offset(3, TIME_LATEST, KAFKA_NONE, 2);
    assert_log("t", 1, "b|c");
    assert_int_equal(network_pending(), 0);
}

static void records_that_cannot_be_appended_are_fetched_again(void **state)
{
    struct wire_records records = records_at(3, 1, "d");

    (void)state;
    RESPOND(2, .records = {.at = records.at, .length = records.length - 1});
    network_expect_after(FIRST_PAUSE_MS);
    RESPOND(2, .records = records_at(1, 1, "early"));
    network_expect_after(2 * FIRST_PAUSE_MS);
    failing.pwritev_errno = ENOSPC;
    RESPOND(2, .records = records);
    assert_true(node_partition("t", 1)->lacks_room);
    failing.pwritev_errno = 0;
    network_expect_after(4 * FIRST_PAUSE_MS);
    RESPOND(2, .records = records);
    assert_false(node_partition("t", 1)->lacks_room);
    assert_log("t", 1, "b|c|d");
    failing.pwritev_errno = EIO;
    RESPOND(2, .records = records_at(4, 1, "e"), .high_watermark = 5);
    node_pass_ms(BACKOFF_MS);
    assert_int_equal(network_pending(), 0);
    assert_int_equal(node_offsets("t", 1).high_watermark, 3);
    assert_int_equal(node_logged("partition.follow.failed"), 3);
}

/* With acks=all, a commit or a dead letter would otherwise wait for a follower that refuses it. */
static void a_full_follower_copies_only_the_topics_of_coordinators_and_dead_letters(void **state)
{
    int64_t total_bytes, free_bytes;

    (void)state;
    node_add_topic("__consumer_offsets", "31");
    node_add_topic("dead", "41");
    node_partition("dead", 0)->takes_dead_letters = true;
    assert_int_equal(log_dir_space(node.dir, &total_bytes, &free_bytes), PST_OK);
    log_dir_watch_space(node.dir, 2 * free_bytes, 200); /* half of the margin is used */
    RESPOND(2, .records = records_at(3, 1, "d"));
    RESPOND(3, .records = records_at(0, 0, "commit"));
    RESPOND(4, .records = records_at(0, 0, "letter"));
    assert_log("t", 1, "b|c");
    assert_true(node_partition("t", 1)->lacks_room);
    assert_log("__consumer_offsets", 0, "commit");
    assert_log("dead", 0, "letter");
}

static void a_replica_does_not_fetch_while_it_is_stalled_or_about_to_be_replaced(void **state)
{
    (void)state;
    log_dir_set_stalled(node.dir, true);
    RESPOND(2, 0);
    log_dir_set_stalled(node.dir, false);
    network_expect_after(FIRST_PAUSE_MS);
    node_partition("t", 1)->faults = PARTITION_HAS_GAPS;
    RESPOND(2, 0);
    node_partition("t", 1)->faults = 0;
    node_partition("t", 1)->is_withdrawn = true;
    RESPOND(2, 0);
    node_partition("t", 1)->faults = PARTITION_HAS_GAPS;
    RESPOND(2, 0);
    assert_int_equal(network_pending(), 0);
}

static void a_replica_catches_up_from_far_behind_until_it_has_everything(void **state)
{
    static const struct {
        int64_t missing;
        bool catches_up;
    } steps[] = {{15, false}, {16, true}, {1, true}, {0, false}};
    struct partition *partition = node_partition("t", 1);
    struct follow_position position;

    (void)state;
    assert_true(partition_follow_position(partition, &position));
    for (size_t i = 0; i < sizeof steps / sizeof *steps; i++) {
        struct wire_records records = records_at(position.offset, 1, "x");
        struct follow_response response = {.leader_epoch = 1,
                                           .offset = position.offset,
                                           .high_watermark = position.offset + 1 + steps[i].missing,
                                           .diverging_epoch = -1,
                                           .records = records.at,
                                           .records_length = records.length,
                                           .owner = position.owner};

        assert_int_equal(partition_follow(partition, &response), FOLLOW_CONTINUE);
        assert_true(partition_follow_position(partition, &position));
        assert_int_equal(position.catches_up, steps[i].catches_up);
    }
}

static void each_side_of_a_throttled_partition_has_its_own_rate(void **state)
{
    struct partition *partition = node_partition("t", 1);

    (void)state;
    node.options.leader_replication_throttled_rate = 1000;
    node.options.follower_replication_throttled_rate = 2000;
    copy_limits_note(&limits, THROTTLED_AS_LEADER, partition, 50000);
    partition->throttled = 1 << THROTTLED_AS_LEADER | 1 << THROTTLED_AS_FOLLOWER;
    copy_limits_note(&limits, THROTTLED_AS_LEADER, partition, 10000);
    copy_limits_note(&limits, THROTTLED_AS_FOLLOWER, partition, 10000);
    assert_int_equal(copy_limits_wait_us(&limits, THROTTLED_AS_LEADER, partition), 10000000);
    RESPOND(2, .high_watermark = 3);
    RESPOND(2, .high_watermark = 4);
    network_expect_after(5000);
}

static void follow_from_offset_10(void)
{
    for (int round = 0; round < 20 && node_offsets("t", 1).end < 11; round++) {
        const struct peer_request *listing = network_find(2, API_LIST_OFFSETS);

        if (listing != NULL) {
            int64_t timestamp =
                ((const struct list_offsets_request *)listing->body)->topics->partitions->timestamp;

            network_respond_offset(2, timestamp, KAFKA_NONE, timestamp == TIME_LATEST ? 11 : 10);
        } else if (network_fetched(2)->fetch_offset < 10) {
            RESPOND(2, .error_code = KAFKA_OFFSET_OUT_OF_RANGE);
        } else {
            RESPOND(2, .records = records_at(10, 1, "x"));
        }
        node_pass_ms(BACKOFF_MS);
        if (log_dir_is_offline(node.dir))
            return;
    }
    assert_log("t", 1, "x");
}

static void a_follower_outlasts_a_lack_of_memory(void **state)
{
    (void)state;
    faults_sweep(ENOMEM, follow_from_offset_10, set_up, tear_down);
}

static void a_replica_that_may_have_missed_a_tombstone_copies_again_once_it_has_left_the_isr(void **state)
{
    (void)state;
    node_set_topic("t", "cleanup.policy", "compact");
    node_set_topic("t", "delete.retention.ms", "0");
    RESPOND(2, .records = records_at(5, 1, "k=v"), .high_watermark = 6, .log_start_offset = 1);
    assert_log("t", 1, "b|c");
    node_assign("t", 1, "123", "23");
    node_pass_ms(BACKOFF_MS);
    RESPOND(2, .records = records_at(5, 1, "k=v"), .high_watermark = 6, .log_start_offset = 1);
    assert_log("t", 1, "");
    assert_int_equal(node_logged("partition.recopy"), 1);
}

static void a_partition_beyond_the_previous_count_is_new(void **state)
{
    const struct metadata_image *image;
    struct metadata_topic before = {.partition_count = 2};
    struct metadata_topic_change change = {.before = &before};

    (void)state;
    hides_changes = true;
    node_assign("t", 2, "41", "41");
    hides_changes = false;
    image = metadata_acquire(node.env.metadata);
    change.after = metadata_topic_find(image, STR_LITERAL("t"));
    before.partitions = change.after->partitions;
    fetchers_follow(fetchers, image, &(struct metadata_delta){.topics = &change, .topic_count = 1});
    metadata_release(image);
    node_settle();
    assert_int_equal(network_fetched(4)->partition, 2);
}

static void nothing_is_set_aside_if_retention_reaches_the_start_of_a_new_leader(void **state)
{
    struct log *log = partition_log(node_partition("t", 1));
    struct log_config config;
    unsigned folders = dir_entry_count(node.disk.root);

    (void)state;
    node_pass_ms(5000);
    config = log_config_of(log);
    config.segment_bytes = 100;
    config.retention_ms = 4000;
    config.counts_from_arrival = false;
    log_set_config(log, &config);
    RESPOND(2, .records = records_at(3, 1, "d"), .high_watermark = 4);
    RESPOND(2, .records = records_at(4, 1, "e"), .high_watermark = 5);
    node_assign("t", 1, "123", "31");
    log_set_config(log, &config);
    RESPOND(3, .high_watermark = 5, .log_start_offset = 3);
    assert_log("t", 1, "d|e");
    assert_int_equal(dir_entry_count(node.disk.root), folders);
}

#define LOST_COUNT 8

static void respond_with_offsets(int64_t offset)
{
    const struct list_offsets_request *request = network_request(3, API_LIST_OFFSETS);
    struct list_offsets_response_partition_response found[LOST_COUNT];
    struct list_offsets_response_topic_response topic = {
        .name = STR_LITERAL("u"), .partitions = found, .partitions_count = LOST_COUNT};

    assert_int_equal(request->topics_count, LOST_COUNT);
    for (int32_t i = 0; i < LOST_COUNT; i++)
        found[i] =
            (struct list_offsets_response_partition_response){.partition_index = 2 * i, .offset = offset + i};
    network_respond(3, API_LIST_OFFSETS,
                    &(struct list_offsets_response){.topics = &topic, .topics_count = 1});
}

static void each_partition_of_a_session_moves_into_its_own_range(void **state)
{
    struct fetch_response_partition_data lost[LOST_COUNT];
    struct fetch_response_fetchable_topic_response topic = {.partitions = lost,
                                                            .partitions_count = LOST_COUNT};

    (void)state;
    node_add_topic("u", "31 3 31 3 31 3 31 3 31 3 31 3 31 3 31"); /* all for one fetcher */
    topic.topic_id = node_topic_id("u");
    for (int32_t i = 0; i < LOST_COUNT; i++) {
        lost[i] = (struct fetch_response_partition_data){.partition_index = 2 * i,
                                                         .error_code = KAFKA_OFFSET_OUT_OF_RANGE};
        respond_in_session(3);
    }
    network_respond(3, API_FETCH,
                    &(struct fetch_response){.session_id = 7, .responses = &topic, .responses_count = 1});
    respond_with_offsets(100);
    respond_with_offsets(10);
    for (int32_t i = 0; i < LOST_COUNT; i++)
        assert_int_equal(node_offsets("u", 2 * i).start, 10 + i);
}

/* Gives each partition of the oldest Fetch to broker 4 one record with its number. Returns their count. */
static int32_t send_record_to_each(int64_t offset)
{
    const struct fetch_request *request = fetch_from(4);
    struct fetch_response_partition_data data[6];
    struct fetch_response_fetchable_topic_response topic = {.topic_id = request->topics->topic_id,
                                                            .partitions = data};

    for (int32_t i = 0; i < request->topics_count; i++) {
        for (int32_t k = 0; k < request->topics[i].partitions_count; k++) {
            const struct fetch_request_partition *asked = &request->topics[i].partitions[k];

            assert_int_equal(asked->fetch_offset, offset);
            assert_int_equal(node_offsets("synced", asked->partition).recovery_point, offset);
            data[topic.partitions_count++] = (struct fetch_response_partition_data){
                .partition_index = asked->partition,
                .diverging_epoch = {-1, -1},
                .records = records_at(offset, 0, arena_printf(node.arena, "%d", asked->partition))};
        }
    }
    network_respond(4, API_FETCH, &(struct fetch_response){.responses = &topic, .responses_count = 1});
    return topic.partitions_count;
}

static void partitions_that_sync_together_acknowledge_only_their_own_synced_records(void **state)
{
    (void)state;
    node_add_topic("synced", "41 41 41 41 41 41");
    node_set_topic("synced", "flush.messages", "1");
    for (int i = 0; i < 4; i++) /* the first requests were sent before all partitions existed */
        network_respond(4, API_FETCH, &(struct fetch_response){0});
    for (int64_t offset = 0; offset < 3; offset++)
        for (int32_t count = 0; count < 6;)
            count += send_record_to_each(offset);
    for (int32_t i = 0; i < 6; i++)
        assert_log("synced", i, arena_printf(node.arena, "%d|%d|%d", i, i, i));
    assert_int_equal(node_logged("replication."), 0);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(a_fetch_describes_the_broker_and_its_log),
        TEST(the_metadata_version_decides_the_version_of_fetch),
        TEST(a_new_leader_is_followed_and_the_old_session_forgets_the_partition),
        TEST(new_replicas_are_followed_and_deleted_ones_are_not),
        TEST(partitions_are_spread_over_the_fetchers_and_grouped_by_topic),
        TEST(an_unreachable_leader_is_tried_again_after_the_backoff),
        TEST(errors_of_a_partition_pause_it_ever_longer),
        TEST(a_log_outside_the_range_of_the_leader_moves_into_it),
        TEST(the_range_of_an_earlier_leader_truncates_nothing),
        TEST(records_that_cannot_be_appended_are_fetched_again),
        TEST(a_full_follower_copies_only_the_topics_of_coordinators_and_dead_letters),
        TEST(a_replica_does_not_fetch_while_it_is_stalled_or_about_to_be_replaced),
        TEST(a_replica_catches_up_from_far_behind_until_it_has_everything),
        TEST(each_side_of_a_throttled_partition_has_its_own_rate),
        TEST(a_follower_outlasts_a_lack_of_memory),
        TEST(a_replica_that_may_have_missed_a_tombstone_copies_again_once_it_has_left_the_isr),
        TEST(a_partition_beyond_the_previous_count_is_new),
        TEST(nothing_is_set_aside_if_retention_reaches_the_start_of_a_new_leader),
        TEST(each_partition_of_a_session_moves_into_its_own_range),
        TEST(partitions_that_sync_together_acknowledge_only_their_own_synced_records),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
