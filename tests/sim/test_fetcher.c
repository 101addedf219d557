/* Runs a fetcher against a scripted leader, and checks the request that follows each kind of response. */
#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/log_internal.h"
#include "broker/core/metadata/metadata.h"
#include "broker/core/partition/partition_log.h"
#include "broker/core/partition/partition_restart.h"
#include "broker/core/partition/partition_table.h"
#include "broker/core/peers/peers.h"
#include "broker/core/replication/fetcher.h"
#include "broker/core/replication/limits.h"
#include "common/os/logger.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"
#include "tests/harness/c/log_fixture.h"
#include "tests/harness/c/manual_clock.h"
#include "tests/sim/inline_workers.h"

#include "msg/fetch.h"
#include "msg/list_offsets.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#define LEADER       2
#define EPOCH        5
#define OUR_END      70
#define PAUSE_MAX_MS 1000

static const struct uuid topic_id = {.bytes = {7}};

/* ---- a stub partition that records its calls ---- */

static struct follow_position position;
static bool second_catches_up; /* partition 1, in the tests that have it */
static const void *owners[2];  /* of both partitions */
static bool second_is_syncing;
static int ends_received;
static int64_t received_start, received_end;

bool partition_follow_position(struct partition *partition, struct follow_position *ret)
{
    struct log_offsets offsets;

    *ret = position;
    ret->owner = owners[partition->index];
    if (partition->index == 1)
        ret->catches_up = second_catches_up;
    ret->is_syncing = (partition->index == 1 && second_is_syncing) ||
                      (partition_offsets(partition, &offsets) && offsets.readable_end < offsets.end);
    return !position.deferred;
}

void partition_follow_by(struct partition *partition, const void *owner)
{
    owners[partition->index] = owner;
}

enum follow_outcome partition_follow(struct partition *partition, const struct follow_response *response)
{
    if (response->owner != owners[partition->index])
        return FOLLOW_AWAIT_METADATA;
    if (response->error == KAFKA_OFFSET_OUT_OF_RANGE)
        return FOLLOW_OUT_OF_RANGE;
    return response->error == KAFKA_NONE ? FOLLOW_CONTINUE : FOLLOW_BACK_OFF;
}

enum follow_outcome partition_follow_out_of_range(struct partition *partition, const void *owner,
                                                  int32_t leader_epoch, int64_t leader_start,
                                                  int64_t leader_end)
{
    assert_ptr_equal(owner, owners[partition->index]);
    assert_int_equal(leader_epoch, EPOCH);
    ends_received++;
    received_start = leader_start;
    received_end = leader_end;
    return FOLLOW_CONTINUE;
}

void partition_restart_from_tail(struct partition *partition, const struct follow_position *refused,
                                 int64_t leader_start, const struct tier_tail *tail)
{
    (void)refused;
    (void)leader_start;
    (void)tail;
    fail_msg("%s has no store", partition->topic);
}

/* ---- stub connections to the leader ---- */

static struct manual_clock clock_of_test;
static struct reactor reactor;
static struct peer_connection {
    struct peer_request *pending; /* the request in flight, or NULL */
} connections[2];                 /* in the order in which they were opened */
static unsigned connection_count;

struct reactor *peers_reactor(struct peers *peers)
{
    (void)peers;
    return &reactor;
}

void peers_post(struct peers *peers, struct mail *mail)
{
    (void)peers;
    mail->deliver(mail);
}

struct peer_connection *peer_connection_to(struct peers *peers, int32_t broker_id)
{
    (void)peers;
    assert_int_equal(broker_id, LEADER);
    assert_true(connection_count < 2);
    return &connections[connection_count++];
}

void peer_connection_send(struct peer_connection *connection, struct peer_request *request)
{
    assert_null(connection->pending);
    connection->pending = request;
}

void peer_connection_free(struct peer_connection *connection)
{
    (void)connection;
}

int64_t metadata_broker_epoch(const struct metadata *md)
{
    (void)md;
    return 1;
}

static struct metadata_partition assigned = {.isr = (int32_t[]){LEADER, 1}};

const struct metadata_image *metadata_acquire(struct metadata *md)
{
    (void)md;
    return NULL;
}

void metadata_release(const struct metadata_image *image)
{
    (void)image;
}

const struct metadata_topic *metadata_topic_find_by_id(const struct metadata_image *image,
                                                       const struct uuid *id)
{
    static struct metadata_partition *partitions[] = {&assigned, &assigned};
    static const struct metadata_topic topic = {.partitions = partitions, .partition_count = 2};

    (void)image;
    (void)id;
    return &topic;
}

/* ---- the fixture ---- */

struct stage {
    struct fetcher_env fetching;
    struct broker_options options;
    struct copy_limits limits;
    struct workers *workers;
    struct partition_table *partition_table;
    struct fetcher *fetcher;
    struct dice dice;
};

static void run_jobs(struct stage *stage)
{
    while (inline_workers_run(stage->workers, &stage->dice))
        continue;
}

static int open_stage(void **state)
{
    struct stage *stage = test_calloc(1, sizeof *stage);
    struct partition *partition = partition_new(NULL, STR_LITERAL("t"), &topic_id, 0, NULL);

    stage->dice = dice_of(1);
    manual_clock_init(&clock_of_test, 0);
    manual_clock_advance_ms(&clock_of_test, 1000);
    reactor = (struct reactor){.clock = &clock_of_test.clock, .epoll_fd = -1};
    memset(connections, 0, sizeof connections);
    connection_count = 0;
    assigned.isr_count = 2;
    second_catches_up = false;
    memset(owners, 0, sizeof owners);
    ends_received = 0;
    position = (struct follow_position){
        .leader = LEADER, .leader_epoch = EPOCH, .offset = OUR_END, .last_epoch = 4, .log_start_offset = 0};
    assert_int_equal(options_init(&stage->options), PST_OK);
    copy_limits_init(&stage->limits, &clock_of_test.clock, &stage->options);
    assert_int_equal(workers_new("worker", 1, &stage->workers), PST_OK);
    assert_int_equal(partition_table_new(&stage->partition_table), PST_OK);
    assert_int_equal(partition_table_add(stage->partition_table, partition), PST_OK);
    stage->fetching = (struct fetcher_env){.limits = &stage->limits,
                                           .partition_table = stage->partition_table,
                                           .workers = stage->workers,
                                           .clock = &clock_of_test.clock,
                                           .options = &stage->options,
                                           .node_id = 1,
                                           .fetch_version = 18,
                                           .ends_version = 11};
    stage->fetcher = fetcher_new(&stage->fetching, LEADER);
    assert_int_equal(fetcher_recheck(stage->fetcher, &topic_id, 0), PST_OK);
    run_jobs(stage);
    *state = stage;
    return 0;
}

static int close_stage(void **state)
{
    struct stage *stage = *state;

    fetcher_free(stage->fetcher);
    partition_table_free(stage->partition_table);
    workers_free(stage->workers);
    copy_limits_free(&stage->limits);
    options_free(&stage->options);
    heap_free(&reactor.timers);
    test_free(stage);
    return 0;
}

/* Lets at most `ms` pass while waiting for the next request. */
static void wait_ms(struct stage *stage, int64_t ms)
{
    struct heap_node *first;

    manual_clock_advance_ms(&clock_of_test, ms);
    while ((first = heap_first(&reactor.timers)) != NULL && first->key <= reactor_now_us(&reactor)) {
        struct timer *timer = CONTAINER_OF(first, struct timer, node);

        heap_remove(&reactor.timers, first);
        timer->fire(timer);
        run_jobs(stage);
    }
}

static void respond_on(struct stage *stage, struct peer_connection *connection, link_err_t error,
                       const void *response)
{
    struct peer_request *request = connection->pending;
    struct frame_ref *frame = frame_ref_new(16);

    assert_non_null(request);
    connection->pending = NULL;
    request->frame = frame;
    request->on_response(request, error, "", response);
    frame_ref_drop(frame);
    run_jobs(stage);
}

static void respond(struct stage *stage, link_err_t error, const void *response)
{
    respond_on(stage, &connections[0], error, response);
}

static const struct fetch_request *pending_fetch_on(const struct peer_connection *connection)
{
    assert_non_null(connection->pending);
    assert_int_equal(connection->pending->api_key, API_FETCH);
    return connection->pending->body;
}

static const struct fetch_request *pending_fetch(void)
{
    return pending_fetch_on(&connections[0]);
}

static int64_t pending_timestamp(void)
{
    const struct list_offsets_request *request;

    assert_non_null(connections[0].pending);
    assert_int_equal(connections[0].pending->api_key, API_LIST_OFFSETS);
    request = connections[0].pending->body;
    assert_int_equal(request->topics_count, 1);
    return request->topics[0].partitions[0].timestamp;
}

static void respond_fetch_of(struct stage *stage, struct peer_connection *connection, int32_t index,
                             int16_t whole, int32_t session_id, enum kafka_error error)
{
    struct fetch_response_partition_data part = {
        .partition_index = index, .error_code = error, .diverging_epoch = {-1, -1}};
    struct fetch_response_fetchable_topic_response topic = {
        .topic_id = topic_id, .partitions = &part, .partitions_count = 1};
    struct fetch_response response = {.error_code = whole,
                                      .session_id = session_id,
                                      .responses = &topic,
                                      .responses_count = whole == KAFKA_NONE};

    respond_on(stage, connection, LINK_ERR_NONE, &response);
}

static void respond_fetch(struct stage *stage, int16_t whole, int32_t session_id, enum kafka_error error)
{
    respond_fetch_of(stage, &connections[0], 0, whole, session_id, error);
}

/* With `stray`, the response also has a partition that was not requested. */
static void respond_end(struct stage *stage, int64_t offset, bool stray)
{
    struct list_offsets_response_partition_response parts[2] = {{.offset = offset}, {.partition_index = 9}};
    struct list_offsets_response_topic_response topic = {
        .name = STR_LITERAL("t"), .partitions = parts, .partitions_count = stray ? 2 : 1};
    struct list_offsets_response response = {.topics = &topic, .topics_count = 1};

    respond(stage, LINK_ERR_NONE, &response);
}

/* ---- tests ---- */

/* This also holds if the leader has reached the follower's end by now, so that nothing is truncated. */
static void a_partition_that_was_out_of_range_is_fetched_again(void **state)
{
    struct stage *stage = *state;

    assert_int_equal(pending_fetch()->session_id, 0);
    respond_fetch(stage, KAFKA_NONE, 40, KAFKA_OFFSET_OUT_OF_RANGE);
    assert_int_equal(pending_timestamp(), -1);
    respond_end(stage, 80, false);
    assert_int_equal(pending_timestamp(), -2);
    respond_end(stage, 3, false);
    assert_int_equal(ends_received, 1);
    assert_int_equal(received_start, 3);
    assert_int_equal(received_end, 80);
    assert_int_equal(pending_fetch()->session_id, 40);
    assert_int_equal(pending_fetch()->topics_count, 1);
    assert_int_equal(pending_fetch()->topics[0].partitions[0].fetch_offset, OUR_END);
    assert_int_equal(pending_fetch()->forgotten_topics_data_count, 0);
}

static void an_invalid_end_offset_truncates_nothing(void **state)
{
    struct stage *stage = *state;

    respond_fetch(stage, KAFKA_NONE, 40, KAFKA_OFFSET_OUT_OF_RANGE);
    respond_end(stage, -1, false);
    while (connections[0].pending != NULL && connections[0].pending->api_key == API_FETCH)
        respond_fetch(stage, KAFKA_NONE, 40, KAFKA_NONE);
    wait_ms(stage, PAUSE_MAX_MS);
    assert_int_equal(ends_received, 0);
    assert_int_equal(pending_fetch()->topics_count, 1);
}

/* A response with more than was requested is ignored entirely, both at once and later. */
static void a_partly_invalid_response_is_ignored(void **state)
{
    struct stage *stage = *state;

    respond_fetch(stage, KAFKA_NONE, 40, KAFKA_OFFSET_OUT_OF_RANGE);
    respond_end(stage, 80, true);
    assert_null(connections[0].pending);
    wait_ms(stage, PAUSE_MAX_MS);
    assert_int_equal(ends_received, 0);
    assert_int_equal(pending_timestamp(), -1);
}

static void a_lost_session_is_recreated_at_once(void **state)
{
    struct stage *stage = *state;

    respond_fetch(stage, KAFKA_NONE, 40, KAFKA_NONE);
    assert_int_equal(pending_fetch()->session_epoch, 1);
    assert_int_equal(pending_fetch()->topics_count, 0);
    respond_fetch(stage, KAFKA_FETCH_SESSION_ID_NOT_FOUND, 0, KAFKA_NONE);
    assert_int_equal(pending_fetch()->session_epoch, 0);
    assert_int_equal(pending_fetch()->topics_count, 1);
}

/* The leader would otherwise keep the old session for minutes. */
static void an_abandoned_session_is_closed_by_the_next_request(void **state)
{
    struct stage *stage = *state;

    respond_fetch(stage, KAFKA_NONE, 40, KAFKA_NONE);
    respond(stage, LINK_ERR_TRANSPORT, NULL);
    assert_null(connections[0].pending);
    wait_ms(stage, PAUSE_MAX_MS);
    assert_int_equal(pending_fetch()->session_id, 40);
    assert_int_equal(pending_fetch()->session_epoch, 0);
    respond_fetch(stage, KAFKA_NONE, 41, KAFKA_NONE);
    assert_int_equal(pending_fetch()->session_id, 41);
    assert_int_equal(pending_fetch()->session_epoch, 1);
}

/* Another leader was elected during a truncation; the new role is certain a moment later. */
static void a_deferred_role_is_checked_again(void **state)
{
    struct stage *stage = *state;

    respond(stage, LINK_ERR_TRANSPORT, NULL);
    position.deferred = true;
    wait_ms(stage, PAUSE_MAX_MS);
    assert_null(connections[0].pending);
    position.deferred = false;
    wait_ms(stage, PAUSE_MAX_MS);
    assert_int_equal(pending_fetch()->topics_count, 1);

    respond_fetch(stage, KAFKA_NONE, 40, KAFKA_NONE);
    position.deferred = true;
    assert_int_equal(fetcher_recheck(stage->fetcher, &topic_id, 0), PST_OK);
    respond_fetch(stage, KAFKA_NONE, 40, KAFKA_NONE);
    assert_int_equal(pending_fetch()->topics_count, 0);
    assert_int_equal(pending_fetch()->forgotten_topics_data_count, 1);
    position.deferred = false;
    manual_clock_advance_ms(&clock_of_test, PAUSE_MAX_MS);
    respond_fetch(stage, KAFKA_NONE, 40, KAFKA_NONE);
    assert_int_equal(pending_fetch()->topics_count, 1);
}

/* The leader may wait for records on the first connection, half a second by default. */
static void a_new_partition_is_fetched_at_once(void **state)
{
    struct stage *stage = *state;

    assert_int_equal(connection_count, 1);
    assert_int_equal(partition_table_add(stage->partition_table,
                                         partition_new(NULL, STR_LITERAL("t"), &topic_id, 1, NULL)),
                     PST_OK);
    assert_int_equal(fetcher_recheck(stage->fetcher, &topic_id, 1), PST_OK);
    run_jobs(stage);
    assert_int_equal(pending_fetch_on(&connections[1])->topics[0].partitions[0].partition, 1);

    respond_fetch(stage, KAFKA_NONE, 40, KAFKA_NONE); /* now the first connection takes the partition over */
    assert_int_equal(pending_fetch()->topics[0].partitions[0].partition, 1);
    respond_fetch_of(stage, &connections[1], 1, KAFKA_NONE, 41, KAFKA_NONE);
    assert_int_equal(pending_fetch_on(&connections[1])->topics_count, 0);
    assert_int_equal(pending_fetch_on(&connections[1])->forgotten_topics_data_count, 1);
    assert_int_equal(pending_fetch()->max_wait_ms, stage->options.replica_fetch_wait_max_ms);
    /* it must stay free for the next new partition */
    assert_int_equal(pending_fetch_on(&connections[1])->max_wait_ms, 0);
    respond_fetch_of(stage, &connections[1], 1, KAFKA_NONE, 41, KAFKA_NONE);
    assert_null(connections[1].pending);
}

/* Otherwise producers to the other partitions would wait for the leader's disk reads. */
static void a_partition_that_catches_up_has_a_connection_of_its_own(void **state)
{
    struct stage *stage = *state;

    a_new_partition_is_fetched_at_once(state);
    second_catches_up = true;
    position.offset++;
    respond_fetch_of(stage, &connections[0], 1, KAFKA_NONE, 40, KAFKA_NONE);
    /* until the other connection has it */
    assert_int_equal(pending_fetch()->topics[0].partitions[0].partition, 1);
    assert_int_equal(pending_fetch_on(&connections[1])->topics[0].partitions[0].partition, 1);
    respond_fetch_of(stage, &connections[0], 1, KAFKA_NONE, 40, KAFKA_NONE);
    assert_int_equal(pending_fetch()->topics_count, 0);
    assert_int_equal(pending_fetch()->forgotten_topics_data_count, 1);
    position.offset++;
    respond_fetch_of(stage, &connections[1], 1, KAFKA_NONE, 41, KAFKA_NONE);
    assert_int_equal(pending_fetch_on(&connections[1])->topics[0].partitions[0].partition, 1);
}

/* The second connection has appended records when the first one comes to take the partition over. */
static void no_request_reports_an_end_that_is_not_synced(void **state)
{
    struct stage *stage = *state;

    assert_int_equal(partition_table_add(stage->partition_table,
                                         partition_new(NULL, STR_LITERAL("t"), &topic_id, 1, NULL)),
                     PST_OK);
    assert_int_equal(fetcher_recheck(stage->fetcher, &topic_id, 1), PST_OK);
    run_jobs(stage);
    second_is_syncing = true;
    respond_fetch(stage, KAFKA_NONE, 40, KAFKA_NONE);
    second_is_syncing = false;
    assert_int_equal(pending_fetch()->topics_count, 0);
    manual_clock_advance_ms(&clock_of_test, PAUSE_MAX_MS);
    respond_fetch(stage, KAFKA_NONE, 40, KAFKA_NONE);
    assert_int_equal(pending_fetch()->topics[0].partitions[0].partition, 1);
}

static void a_start_is_reported_soon_after_it_is_stored(void **state)
{
    struct stage *stage = *state;
    const struct fetch_response no_news = {.session_id = 40};

    position.is_storing_start = true;
    respond_fetch(stage, KAFKA_NONE, 40, KAFKA_NONE);
    respond(stage, LINK_ERR_NONE, &no_news);
    assert_int_equal(pending_fetch()->max_wait_ms, 10);
    position.is_storing_start = false;
    position.log_start_offset = 7;
    respond(stage, LINK_ERR_NONE, &no_news);
    assert_int_equal(pending_fetch()->topics_count, 1);
    assert_int_equal(pending_fetch()->topics[0].partitions[0].log_start_offset, 7);
    assert_int_equal(pending_fetch()->max_wait_ms, stage->options.replica_fetch_wait_max_ms);
}

/* A response with 1 MB for partition 0. */
static void send_records(struct stage *stage, int32_t session_id, int64_t high_watermark)
{
    struct fetch_response_partition_data part = {
        .high_watermark = high_watermark, .diverging_epoch = {-1, -1}, .records.length = 1 << 20};
    struct fetch_response_fetchable_topic_response topic = {
        .topic_id = topic_id, .partitions = &part, .partitions_count = 1};
    struct fetch_response response = {.session_id = session_id, .responses = &topic, .responses_count = 1};

    position.offset++;
    respond(stage, LINK_ERR_NONE, &response);
}

static void only_a_lagging_replica_is_throttled(void **state)
{
    struct stage *stage = *state;
    struct partition *partition;

    stage->options.follower_replication_throttled_rate = 1000;
    assert_int_equal(partition_table_find_by_id(stage->partition_table, &topic_id, 0, &partition), PST_OK);
    partition->throttled = 1 << THROTTLED_AS_FOLLOWER;
    partition_unref(partition);
    send_records(stage, 40, position.offset);
    assert_int_equal(pending_fetch()->topics_count, 1);
    send_records(stage, 40, position.offset + 2);
    assert_int_equal(pending_fetch()->topics_count, 0);
    assert_int_equal(pending_fetch()->forgotten_topics_data_count, 1);
}

/* At one byte per second, one response holds the partition for days. */
static void hold_for_long(struct stage *stage)
{
    struct partition *partition;

    stage->options.follower_replication_throttled_rate = 1;
    assert_int_equal(partition_table_find_by_id(stage->partition_table, &topic_id, 0, &partition), PST_OK);
    partition->throttled = 1 << THROTTLED_AS_FOLLOWER;
    partition_unref(partition);
    send_records(stage, 40, position.offset + 2);
    assert_int_equal(pending_fetch()->topics_count, 0);
    manual_clock_advance_ms(&clock_of_test, 2000);
}

static void a_throttle_holds_for_as_long_as_its_rate_demands(void **state)
{
    hold_for_long(*state);
    send_records(*state, 0, 0);
    assert_null(connections[0].pending);
}

static void a_higher_rate_ends_the_hold(void **state)
{
    struct stage *stage = *state;

    hold_for_long(stage);
    stage->options.follower_replication_throttled_rate = 1000000;
    send_records(stage, 0, 0);
    assert_non_null(connections[0].pending);
    assert_int_equal(pending_fetch()->topics_count, 1);
}

static void expect_pause_after_records(struct stage *stage, int64_t pause_ms)
{
    send_records(stage, 40, position.offset);
    wait_ms(stage, pause_ms - 1);
    assert_null(connections[0].pending);
    wait_ms(stage, 1);
    assert_int_equal(pending_fetch()->session_id, 40);
    assert_int_equal(pending_fetch()->topics[0].partitions[0].fetch_offset, position.offset);
}

/* The disk is at 1.5 times its limit, where only a replica outside the ISR pauses. */
static void expect_hold_outside_the_isr(struct stage *stage)
{
    assigned.isr_count = 1;
    send_records(stage, 40, 0); /* it has reached the high watermark, and is about to join */
    assert_int_equal(pending_fetch()->topics_count, 1);
    assigned.isr_count = 2;
    send_records(stage, 40, 0);
    assigned.isr_count = 1;

    assert_int_equal(partition_table_add(stage->partition_table,
                                         partition_new(NULL, STR_LITERAL("t"), &topic_id, 1, NULL)),
                     PST_OK);
    assert_int_equal(fetcher_recheck(stage->fetcher, &topic_id, 1), PST_OK);
    run_jobs(stage);
    send_records(stage, 40, position.offset + 2);
    assert_int_equal(pending_fetch()->forgotten_topics_data[0].partitions[0], 0);
    assert_int_equal(pending_fetch()->topics[0].partitions[0].partition, 1);
    manual_clock_advance_ms(&clock_of_test, 500);
    respond_fetch(stage, KAFKA_NONE, 40, KAFKA_NONE);
    assert_int_equal(pending_fetch()->topics_count, 0);
    assert_int_equal(pending_fetch()->max_wait_ms, 25);
    manual_clock_advance_ms(&clock_of_test, 25);
    respond_fetch(stage, KAFKA_NONE, 40, KAFKA_NONE);
    assert_int_equal(pending_fetch()->topics_count, 1);
    assert_int_equal(pending_fetch()->topics[0].partitions[0].partition, 0);
}

static void expect_pauses_by_backlog(struct stage *stage, struct log *log)
{
    struct disk_backlog *backlog = log_dir_backlog(log_dir_of(log));

    backlog->unwritten_bytes = backlog->limit_bytes * 3 / 2;
    send_records(stage, 40, position.offset);
    assert_int_equal(pending_fetch()->topics_count, 1);
    backlog->unwritten_bytes = backlog->limit_bytes * 2;
    expect_pause_after_records(stage, 525);
    backlog->unwritten_bytes = backlog->limit_bytes * 100;
    expect_pause_after_records(stage, DISK_PAUSE_US_MAX / 1000);
    respond_fetch(stage, KAFKA_NONE, 40, KAFKA_NONE);
    assert_non_null(connections[0].pending);
    backlog->unwritten_bytes = backlog->limit_bytes * 3 / 2;
    expect_hold_outside_the_isr(stage);
}

/* Copies a topic for 20 s on a disk where a producer gets 2 MB/s, and returns how far the lag has shrunk.
 * Each offset stands for 1 MB. */
static int64_t lag_made_up(struct stage *stage, struct log *log, int64_t *high_watermark,
                           int64_t growth_per_second)
{
    struct disk_backlog *backlog = log_dir_backlog(log_dir_of(log));
    int64_t first_lag = *high_watermark - position.offset;

    backlog->unwritten_bytes = backlog->limit_bytes * 3 / 2;
    for (int ms = 0; ms < 20000; ms += 10) {
        if (ms % 1000 < 10 * growth_per_second)
            ++*high_watermark;
        log->end_offset = position.offset + 1;
        if (connections[0].pending != NULL)
            send_records(stage, 0, *high_watermark);
        wait_ms(stage, 10);
    }
    log->end_offset = 0;
    return first_lag - (*high_watermark - position.offset);
}

static void expect_one_producers_share(struct stage *stage, struct log *log)
{
    int64_t high_watermark = 1000;

    assigned.isr_count = 1;
    assert_in_range(lag_made_up(stage, log, &high_watermark, 0), 30, 40);
    assert_in_range(lag_made_up(stage, log, &high_watermark, 5), 30, 40);
}

/* Appends a record that needs a sync, as partition_follow would, and responds with it. */
static void send_unsynced_record(struct stage *stage, struct log *log)
{
    struct log_config config = log_config_of(log);
    struct log_replicated append = {.leader_epoch = EPOCH, .leaves_sync = true};
    uint32_t size_bytes;
    uint8_t *batch = batch_make(&(struct batch_spec){.count = 1}, &size_bytes);

    config.flush_messages = 1;
    log_set_config(log, &config);
    record_batch_set_offsets(batch, log_offsets(log).end, EPOCH);
    append.bytes = batch;
    append.size_bytes = size_bytes;
    log_append_replicated(log, &append);
    free(batch);
    assert_int_equal(append.outcome, APPEND_OK);
    send_records(stage, 40, 0);
}

static void expect_request_after_sync(struct stage *stage, struct log *log)
{
    send_unsynced_record(stage, log);
    wait_ms(stage, 900);
    assert_null(connections[0].pending);
    workers_drain(log->env.syncers);
    run_jobs(stage);
    assert_int_equal(pending_fetch()->topics[0].partitions[0].fetch_offset, OUR_END + 1);
}

static void expect_request_without_hanging_sync(struct stage *stage, struct log *log)
{
    send_unsynced_record(stage, log);
    wait_ms(stage, 1000);
    assert_int_equal(pending_fetch()->topics_count, 0);
    workers_drain(log->env.syncers);
    run_jobs(stage);
    manual_clock_advance_ms(&clock_of_test, PAUSE_MAX_MS);
    respond_fetch(stage, KAFKA_NONE, 40, KAFKA_NONE);
    assert_int_equal(pending_fetch()->topics[0].partitions[0].fetch_offset, OUR_END + 1);
}

static void run_with_log(struct stage *stage, void (*check)(struct stage *stage, struct log *log))
{
    struct log_fixture fixture;
    struct log_opening opening = {.path = fixture.path, .recovery_point = -1, .log_start_checkpoint = -1};
    struct partition *partition;
    struct log_dir *dir;
    char *text;

    log_fixture_init(&fixture);
    assert_int_equal(log_dir_open(&posix_files, fixture.root, &dir, &text), PST_OK);
    assert_int_equal(log_open(&fixture.env, dir, &opening, &fixture.config, &fixture.log, &text), PST_OK);
    assert_int_equal(partition_table_find_by_id(stage->partition_table, &topic_id, 0, &partition), PST_OK);
    partition->log = fixture.log;
    check(stage, fixture.log);
    partition->log = NULL;
    partition_unref(partition);
    log_fixture_free(&fixture);
    log_dir_close(dir);
}

static void a_follower_pauses_while_its_disk_is_far_behind(void **state)
{
    run_with_log(*state, expect_pauses_by_backlog);
}

static void the_lag_shrinks_at_a_producers_rate_however_the_topic_grows(void **state)
{
    run_with_log(*state, expect_one_producers_share);
}

static void the_next_request_waits_for_the_sync(void **state)
{
    run_with_log(*state, expect_request_after_sync);
}

static void a_sync_that_hangs_delays_the_next_request_for_a_second(void **state)
{
    run_with_log(*state, expect_request_without_hanging_sync);
}

static void partitions_take_turns_without_a_session(void **state)
{
    struct stage *stage = *state;

    assert_int_equal(partition_table_add(stage->partition_table,
                                         partition_new(NULL, STR_LITERAL("t"), &topic_id, 1, NULL)),
                     PST_OK);
    assert_int_equal(fetcher_recheck(stage->fetcher, &topic_id, 1), PST_OK);
    run_jobs(stage);
    send_records(stage, 0, 0);
    assert_int_equal(pending_fetch()->topics[0].partitions_count, 2);
    send_records(stage, 0, 0);
    assert_int_equal(pending_fetch()->topics[0].partitions_count, 2);
    assert_int_equal(pending_fetch()->topics[0].partitions[0].partition, 1);
}

/* Responds with `error` until the partition has been requested `times` times; returns the number of log
 * lines. */
static unsigned count_error_lines(struct stage *stage, enum kafka_error error, unsigned times)
{
    FILE *log = tmpfile();
    char connection[512];
    unsigned count = 0;

    logger_set_fd(fileno(log));
    for (unsigned i = 0; i < times; i++) {
        respond_fetch(stage, KAFKA_NONE, 0, error);
        wait_ms(stage, PAUSE_MAX_MS);
    }
    logger_set_fd(2);
    rewind(log);
    while (fgets(connection, sizeof connection, log) != NULL)
        count += strstr(connection, "replication.fetch.failed") != NULL &&
                 strstr(connection, kafka_error_name(error)) != NULL;
    fclose(log);
    return count;
}

static void an_error_of_a_partition_is_logged_once(void **state)
{
    struct stage *stage = *state;

    assert_int_equal(count_error_lines(stage, KAFKA_NOT_LEADER_OR_FOLLOWER, 3), 0);
    assert_int_equal(count_error_lines(stage, KAFKA_NOT_LEADER_OR_FOLLOWER, 20), 1);
    assert_int_equal(count_error_lines(stage, KAFKA_NONE, 1), 0);
    assert_int_equal(count_error_lines(stage, KAFKA_OFFSET_MOVED_TO_TIERED_STORAGE, 3), 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_partition_that_was_out_of_range_is_fetched_again, open_stage,
                                        close_stage),
        cmocka_unit_test_setup_teardown(an_invalid_end_offset_truncates_nothing, open_stage, close_stage),
        cmocka_unit_test_setup_teardown(a_partly_invalid_response_is_ignored, open_stage, close_stage),
        cmocka_unit_test_setup_teardown(a_lost_session_is_recreated_at_once, open_stage, close_stage),
        cmocka_unit_test_setup_teardown(an_abandoned_session_is_closed_by_the_next_request, open_stage,
                                        close_stage),
        cmocka_unit_test_setup_teardown(a_new_partition_is_fetched_at_once, open_stage, close_stage),
        cmocka_unit_test_setup_teardown(a_partition_that_catches_up_has_a_connection_of_its_own, open_stage,
                                        close_stage),
        cmocka_unit_test_setup_teardown(no_request_reports_an_end_that_is_not_synced, open_stage,
                                        close_stage),
        cmocka_unit_test_setup_teardown(the_next_request_waits_for_the_sync, open_stage, close_stage),
        cmocka_unit_test_setup_teardown(a_sync_that_hangs_delays_the_next_request_for_a_second, open_stage,
                                        close_stage),
        cmocka_unit_test_setup_teardown(a_deferred_role_is_checked_again, open_stage, close_stage),
        cmocka_unit_test_setup_teardown(only_a_lagging_replica_is_throttled, open_stage, close_stage),
        cmocka_unit_test_setup_teardown(a_throttle_holds_for_as_long_as_its_rate_demands, open_stage,
                                        close_stage),
        cmocka_unit_test_setup_teardown(a_higher_rate_ends_the_hold, open_stage, close_stage),
        cmocka_unit_test_setup_teardown(a_follower_pauses_while_its_disk_is_far_behind, open_stage,
                                        close_stage),
        cmocka_unit_test_setup_teardown(the_lag_shrinks_at_a_producers_rate_however_the_topic_grows,
                                        open_stage, close_stage),
        cmocka_unit_test_setup_teardown(a_start_is_reported_soon_after_it_is_stored, open_stage, close_stage),
        cmocka_unit_test_setup_teardown(partitions_take_turns_without_a_session, open_stage, close_stage),
        cmocka_unit_test_setup_teardown(an_error_of_a_partition_is_logged_once, open_stage, close_stage),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
