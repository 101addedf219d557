/* How libpenstock handles cluster metadata.  A proxy in front of a single broker invents more brokers,
 * racks and leaders. */
#include "msg/fetch.h"
#include "msg/list_offsets.h"
#include "msg/metadata.h"
#include "msg/offset_for_leader_epoch.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"
#include "protocol/frame.h"
#include "tests/harness/c/stage.h"

#include <netinet/in.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define RECORDS     10
#define VALUE_BYTES 50

static const char *const settings[] = {"auto.create.topics.enable=false",
                                       "group.initial.rebalance.delay.ms=0", NULL};

static int open_stage(void **state)
{
    return stage_open(state, settings);
}

/* ---- racks ---- */

#define OTHER_BROKER 1000

/* Adds a broker in another rack, which has every second partition. */
static void add_broker(void *message, struct arena *arena, void *arg)
{
    struct metadata_response *response = message;
    struct metadata_response_broker *brokers = arena_array(arena, 2, sizeof *brokers);

    (void)arg;
    assert_int_equal(response->brokers_count, 1);
    brokers[0] = brokers[1] = response->brokers[0];
    brokers[0].rack = STR_LITERAL("east");
    brokers[1].rack = STR_LITERAL("west");
    brokers[1].node_id = OTHER_BROKER;
    response->brokers = brokers;
    response->brokers_count = 2;
    for (int32_t t = 0; t < response->topics_count; t++)
        for (int32_t p = 0; p < response->topics[t].partitions_count; p++)
            if (response->topics[t].partitions[p].partition_index % 2 == 1)
                response->topics[t].partitions[p].replica_nodes[0] = OTHER_BROKER;
}

static enum proxy_verdict report_racks(struct proxy_frame *frame, void *arg)
{
    struct metadata_response response;

    if (frame->is_response && frame->api_key == API_METADATA)
        rewrite_frame(frame, &metadata_response_schema, &response, add_broker, arg);
    return PROXY_PASS;
}

/* Returns true if the consumer has `wanted` partitions, and they are all even or all odd. */
static bool has_side(struct pst_consumer *consumer, size_t wanted, int32_t side)
{
    const struct pst_partitions *assigned;
    struct pst_message message;
    struct pst_error error;
    bool has;

    MUST_FAIL(PST_ERR_TIMED_OUT, pst_consumer_poll(consumer, 5, &message, &error));
    MUST(pst_consumer_assignment(consumer, &assigned, &error));
    has = assigned->count == wanted;
    for (size_t i = 0; i < assigned->count; i++)
        has &= assigned->partitions[i].partition % 2 == side;
    pst_result_free(assigned);
    return has;
}

/* Both consumers have to poll for the rebalance to progress. */
static bool are_at_home(struct pst_consumer *const consumers[2])
{
    bool west = has_side(consumers[0], 4, 1);
    bool east = has_side(consumers[1], 4, 0);

    return west && east;
}

static void members_are_given_what_is_in_their_rack(void **state)
{
    static const char *const strategies[] = {"partition.assignment.strategy=range",
                                             "partition.assignment.strategy=sticky",
                                             "partition.assignment.strategy=cooperative-sticky"};
    static const char *const racks[] = {"client.rack=west", "client.rack=east"};
    struct stage *stage = *state;

    stage_needs_own(stage);
    proxy_set_hook(stage->proxy, report_racks, NULL);
    for (size_t i = 0; i < sizeof strategies / sizeof *strategies; i++) {
        struct pst_client *client = client_open(stage, NULL), *members[2];
        const char *topic = topic_make(client, 8, NULL);
        struct pst_consumer *consumers[2];
        struct pst_error error;
        char group[64];

        snprintf(group, sizeof group, "group.id=%s", topic);
        for (int m = 0; m < 2; m++) {
            members[m] = client_open(stage, group, racks[m], strategies[i], "heartbeat.interval.ms=50", NULL);
            MUST(pst_consumer_new(members[m], &consumers[m], &error));
            MUST(pst_consumer_subscribe(consumers[m], &topic, 1, NULL, NULL, &error));
        }
        WAIT_FOR(are_at_home(consumers));
        for (int m = 0; m < 2; m++) {
            pst_consumer_free(consumers[m]);
            pst_client_free(members[m]);
        }
        pst_client_free(client);
    }
}

/* ---- partitions without a leader ---- */

/* Only odd partitions keep their leader. */
static void take_leaders(void *message, struct arena *arena, void *arg)
{
    const struct metadata_response *response = message;

    (void)arena;
    (void)arg;
    for (int32_t t = 0; t < response->topics_count; t++)
        for (int32_t p = 0; p < response->topics[t].partitions_count; p++)
            if (response->topics[t].partitions[p].partition_index % 2 == 0) {
                response->topics[t].partitions[p].error_code = KAFKA_LEADER_NOT_AVAILABLE;
                response->topics[t].partitions[p].leader_id = -1;
            }
}

static enum proxy_verdict hide_leaders(struct proxy_frame *frame, void *arg)
{
    struct metadata_response response;

    if (frame->is_response && frame->api_key == API_METADATA)
        rewrite_frame(frame, &metadata_response_schema, &response, take_leaders, arg);
    return PROXY_PASS;
}

static void records_without_a_key_go_where_there_is_a_leader(void **state)
{
    static const char *const partitioners[] = {"partitioner=murmur2", "partitioner=murmur2_random",
                                               "partitioner=consistent_random", "partitioner=random"};
    struct stage *stage = *state;

    stage_needs_own(stage);
    for (size_t i = 0; i < sizeof partitioners / sizeof *partitioners; i++) {
        struct pst_client *client = client_open(stage, NULL), *writer;
        const char *topic = topic_make(client, 4, NULL);
        struct outcomes outcomes = {0};
        struct pst_producer *producer;
        struct pst_error error;

        proxy_set_hook(stage->proxy, hide_leaders, NULL);
        writer = client_open(stage, partitioners[i], "batch.size=500", NULL);
        MUST(pst_producer_new(writer, note_delivery, &outcomes, &producer, &error));
        put_values(producer, topic, PST_PARTITION_ANY, 0, 200, 50);
        MUST(pst_producer_flush(producer, STAGE_WAIT_MS, &error));
        assert_int_equal(outcomes.delivered, 200);
        pst_producer_free(producer);
        pst_client_free(writer);
        proxy_set_hook(stage->proxy, NULL, NULL);
        assert_int_equal(end_of(client, topic, 1) + end_of(client, topic, 3), 200);
        pst_client_free(client);
    }
}

/* ---- deleted topics ---- */

static void delete_topic(struct pst_client *client, const char *topic)
{
    struct pst_topic_removal removal = {.name = topic};
    struct pst_error error;

    MUST(pst_delete_topics(client, &removal, 1, STAGE_WAIT_MS, &error));
    assert_int_equal(removal.outcome.code, 0);
}

static size_t count_assigned(struct pst_consumer *consumer)
{
    const struct pst_partitions *assigned;
    struct pst_message message;
    struct pst_error error;
    size_t count;

    MUST_FAIL(PST_ERR_TIMED_OUT, pst_consumer_poll(consumer, 5, &message, &error));
    MUST(pst_consumer_assignment(consumer, &assigned, &error));
    count = assigned->count;
    pst_result_free(assigned);
    return count;
}

static void a_deleted_topic_goes_from_its_group(void **state)
{
    struct pst_client *client = client_open(*state, NULL), *member;
    const char *topics[] = {topic_make(client, 2, NULL), topic_make(client, 3, NULL)};
    struct pst_consumer *consumer;
    struct pst_error error;
    char group[64];

    snprintf(group, sizeof group, "group.id=%s", topics[0]);
    member = client_open(*state, group, "metadata.max.age.ms=20", "heartbeat.interval.ms=50",
                         "enable.auto.commit=false", NULL);
    MUST(pst_consumer_new(member, &consumer, &error));
    MUST(pst_consumer_subscribe(consumer, topics, 2, NULL, NULL, &error));
    WAIT_FOR(count_assigned(consumer) == 5);
    delete_topic(client, topics[1]);
    WAIT_FOR(count_assigned(consumer) == 2);
    MUST(pst_consumer_close(consumer, STAGE_WAIT_MS, &error));
    /* no Metadata request has auto-created it again */
    assert_int_equal(partitions_of(client, topics[1]), -1);
    pst_consumer_free(consumer);
    pst_client_free(member);
    pst_client_free(client);
}

static void a_consumer_reports_a_deleted_topic(void **state)
{
    struct pst_client *client = client_open(*state, "metadata.max.age.ms=20", NULL);
    struct pst_assignment assignment = {topic_make(client, 1, NULL), 0, 0};
    struct pst_consumer *consumer;
    struct pst_message message;
    struct pst_error error;

    put_all(client, assignment.topic, 0, 0, 1, 50);
    MUST(pst_consumer_new(client, &consumer, &error));
    MUST(pst_consumer_assign(consumer, &assignment, 1, &error));
    expect_values(consumer, 0, 1, 50, 0);
    delete_topic(client, assignment.topic);
    MUST_FAIL(KAFKA_UNKNOWN_TOPIC_OR_PARTITION, pst_consumer_poll(consumer, STAGE_WAIT_MS, &message, &error));
    pst_consumer_free(consumer);
    pst_client_free(client);
}

static void a_producer_reports_a_deleted_topic_and_resumes_when_it_is_recreated(void **state)
{
    struct pst_client *client = client_open(*state, "metadata.max.age.ms=20", "max.block.ms=300", NULL);
    struct pst_new_topic again = {
        .name = topic_make(client, 1, NULL), .partitions = 1, .replication_factor = -1};
    struct pst_record record = PST_RECORD_INIT;
    struct outcomes outcomes = {0};
    struct pst_producer *producer;
    struct pst_error error;
    unsigned delivered;

    MUST(pst_producer_new(client, note_delivery, &outcomes, &producer, &error));
    put_values(producer, again.name, 0, 0, 10, VALUE_BYTES);
    MUST(pst_producer_flush(producer, STAGE_WAIT_MS, &error));
    delete_topic(client, again.name);
    record.topic = again.name;
    WAIT_FOR(pst_produce(producer, &record, tag_of(1000), &error) != 0);
    assert_int_equal(error.code, KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
    MUST(pst_create_topics(client, &again, 1, false, STAGE_WAIT_MS, &error));
    assert_int_equal(again.outcome.code, 0);
    delivered = outcomes.delivered;
    WAIT_FOR(pst_produce(producer, &record, tag_of(2000), &error) == 0);
    MUST(pst_producer_flush(producer, STAGE_WAIT_MS, &error));
    assert_true(outcomes.delivered > delivered);
    pst_producer_free(producer);
    pst_client_free(client);
}

static enum proxy_verdict count_metadata(struct proxy_frame *frame, void *arg)
{
    _Atomic unsigned *count = arg;

    *count += frame->is_response && frame->api_key == API_METADATA;
    return PROXY_PASS;
}

static void a_missing_topic_is_polled_with_growing_intervals(void **state)
{
    struct stage *stage = *state;
    struct pst_client *client = client_open(stage, "retry.backoff.ms=1", "retry.backoff.max.ms=1", NULL);
    struct pst_assignment assignment = {topic_name(), 0, 0};
    _Atomic unsigned count = 0;
    struct pst_consumer *consumer;
    struct pst_message message;
    struct pst_error error;

    stage_needs_own(stage);
    proxy_set_hook(stage->proxy, count_metadata, (void *)&count);
    MUST(pst_consumer_new(client, &consumer, &error));
    MUST(pst_consumer_assign(consumer, &assignment, 1, &error));
    MUST_FAIL(KAFKA_UNKNOWN_TOPIC_OR_PARTITION, pst_consumer_poll(consumer, STAGE_WAIT_MS, &message, &error));
    MUST_FAIL(PST_ERR_TIMED_OUT, pst_consumer_poll(consumer, 1000, &message, &error));
    assert_in_range(count, 1, 100); /* every millisecond at first, then after an eighth of the elapsed time */
    pst_consumer_free(consumer);
    pst_client_free(client);
}

/* ---- log truncation after a leader change ---- */

/* A simulated election.  In the new leader's log, the earlier epochs end at `end`. */
struct election {
    _Atomic int error;       /* of the next validation; counts down to 0 */
    _Atomic int32_t epochs;  /* added to the broker's real epoch */
    _Atomic int64_t end;     /* -1 if the leader does not know them; INT64_MAX if nothing was truncated */
    _Atomic unsigned checks; /* OffsetForLeaderEpoch responses */
};

static void raise_epochs(void *message, struct arena *arena, void *arg)
{
    const struct metadata_response *response = message;
    struct election *election = arg;

    (void)arena;
    for (int32_t t = 0; t < response->topics_count; t++)
        for (int32_t p = 0; p < response->topics[t].partitions_count; p++)
            response->topics[t].partitions[p].leader_epoch += election->epochs;
}

/* The real broker does not know the new epochs, so requests must not contain them. */
#define DEFINE_LOWER(function, request)                                                                      \
    static void function(void *message, struct arena *arena, void *arg)                                      \
    {                                                                                                        \
        const struct request *it = message;                                                                  \
                                                                                                             \
        (void)arena;                                                                                         \
        (void)arg;                                                                                           \
        for (int32_t t = 0; t < it->topics_count; t++)                                                       \
            for (int32_t p = 0; p < it->topics[t].partitions_count; p++)                                     \
                it->topics[t].partitions[p].current_leader_epoch = -1;                                       \
    }

DEFINE_LOWER(lower_fetch, fetch_request)
DEFINE_LOWER(lower_list_offsets, list_offsets_request)
DEFINE_LOWER(lower_offset_for_leader_epoch, offset_for_leader_epoch_request)

static void truncate_log(void *message, struct arena *arena, void *arg)
{
    const struct offset_for_leader_epoch_response *response = message;
    struct election *election = arg;

    (void)arena;
    for (int32_t t = 0; t < response->topics_count; t++)
        for (int32_t p = 0; p < response->topics[t].partitions_count; p++) {
            struct offset_for_leader_epoch_response_epoch_end_offset *of = &response->topics[t].partitions[p];

            assert_int_equal(of->error_code, 0);
            while (pst_err_is_fatal(election->error))
                election->error--;
            if (election->error > 0)
                of->error_code = (int16_t)election->error--;
            if (of->end_offset > election->end)
                of->end_offset = election->end;
            if (election->end < 0)
                of->leader_epoch = -1;
        }
}

static enum proxy_verdict elect(struct proxy_frame *frame, void *arg)
{
    struct election *election = arg;
    union {
        struct metadata_response metadata;
        struct fetch_request fetch;
        struct list_offsets_request list_offsets;
        struct offset_for_leader_epoch_request asked;
        struct offset_for_leader_epoch_response ended;
    } message;

    if (frame->is_response && frame->api_key == API_METADATA) {
        rewrite_frame(frame, &metadata_response_schema, &message, raise_epochs, arg);
    } else if (!frame->is_response && frame->api_key == API_FETCH) {
        rewrite_frame(frame, &fetch_request_schema, &message, lower_fetch, arg);
    } else if (!frame->is_response && frame->api_key == API_LIST_OFFSETS) {
        rewrite_frame(frame, &list_offsets_request_schema, &message, lower_list_offsets, arg);
    } else if (!frame->is_response && frame->api_key == API_OFFSET_FOR_LEADER_EPOCH) {
        rewrite_frame(frame, &offset_for_leader_epoch_request_schema, &message, lower_offset_for_leader_epoch,
                      arg);
    } else if (frame->is_response && frame->api_key == API_OFFSET_FOR_LEADER_EPOCH) {
        rewrite_frame(frame, &offset_for_leader_epoch_response_schema, &message, truncate_log, arg);
        election->checks++;
    }
    return PROXY_PASS;
}

struct reader {
    struct stage *stage;
    struct election election;
    struct pst_client *client;
    struct pst_consumer *consumer;
    const char *topic;
};

/* Reads `count` of the RECORDS records.  The rest are prefetched. */
static void start_reading(struct reader *reader, struct stage *stage, const char *reset, unsigned count)
{
    struct pst_assignment assignment = {.offset = 0};
    int64_t high = -1;
    struct pst_error error;

    stage_needs_own(stage);
    *reader = (struct reader){.stage = stage, .election.end = INT64_MAX};
    proxy_set_hook(stage->proxy, elect, &reader->election);
    reader->client = client_open(stage, reset, "metadata.max.age.ms=20", "retry.backoff.ms=5",
                                 "retry.backoff.max.ms=5", NULL);
    assignment.topic = reader->topic = topic_make(reader->client, 1, NULL);
    put_all(reader->client, reader->topic, 0, 0, RECORDS, VALUE_BYTES);
    MUST(pst_consumer_new(reader->client, &reader->consumer, &error));
    MUST(pst_consumer_assign(reader->consumer, &assignment, 1, &error));
    expect_values(reader->consumer, 0, count, VALUE_BYTES, 0);
    MUST(pst_consumer_bounds(reader->consumer, reader->topic, 0, NULL, &high, NULL, &error));
    assert_int_equal(high, RECORDS);
}

static void stop_reading(struct reader *reader)
{
    pst_consumer_free(reader->consumer);
    pst_client_free(reader->client);
    proxy_set_hook(reader->stage->proxy, NULL, NULL);
}

/* Returns when the consumer has sent `checks` validation requests to the new leader. */
static void change_leader(struct reader *reader, int64_t end, unsigned checks)
{
    unsigned before = reader->election.checks;

    reader->election.end = end;
    reader->election.epochs++;
    WAIT_FOR(reader->election.checks >= before + checks);
}

static void a_new_leader_with_the_same_log_is_read_on(void **state)
{
    struct reader reader;

    start_reading(&reader, *state, "auto.offset.reset=none", RECORDS);
    for (unsigned round = 1; round < 4; round++) {
        change_leader(&reader, INT64_MAX, 1);
        put_all(reader.client, reader.topic, 0, round * RECORDS, RECORDS, VALUE_BYTES);
        expect_values(reader.consumer, round * RECORDS, RECORDS, VALUE_BYTES, round * RECORDS);
    }
    stop_reading(&reader);
}

static void truncation_is_found_after_each_error_of_the_validation(void **state)
{
    struct pst_message message;
    struct reader reader;

    start_reading(&reader, *state, "auto.offset.reset=none", RECORDS);
    reader.election.error = PST_KAFKA_SHARE_SESSION_LIMIT_REACHED;
    change_leader(&reader, 1, 1);
    WAIT_FOR(pst_consumer_poll(reader.consumer, 10, &message, NULL) == PST_ERR_LOG_TRUNCATED);
    assert_int_equal(reader.election.error, 0);
    assert_int_equal(message.offset, 1);
    stop_reading(&reader);
}

static void a_truncated_log_is_reported_without_a_reset_policy(void **state)
{
    struct pst_message message;
    struct pst_error error;
    struct reader reader;

    start_reading(&reader, *state, "auto.offset.reset=none", RECORDS);
    change_leader(&reader, 6, 1);
    MUST_FAIL(PST_ERR_LOG_TRUNCATED, pst_consumer_poll(reader.consumer, STAGE_WAIT_MS, &message, &error));
    assert_string_equal(message.topic, reader.topic);
    assert_int_equal(message.offset, 6);
    assert_non_null(strstr(error.text, "offset 10"));
    MUST_FAIL(PST_ERR_TIMED_OUT, pst_consumer_poll(reader.consumer, 20, &message, &error));
    MUST(pst_consumer_seek(reader.consumer, reader.topic, 0, 6, &error));
    expect_values(reader.consumer, 6, 4, VALUE_BYTES, 6);
    stop_reading(&reader);
}

static void a_truncated_log_is_read_from_where_it_differs(void **state)
{
    struct reader reader;

    start_reading(&reader, *state, "auto.offset.reset=latest", RECORDS);
    change_leader(&reader, 6, 1);
    expect_values(reader.consumer, 6, 4, VALUE_BYTES, 6);
    WAIT_FOR(stage_events[PST_EVENT_TRUNCATED].count == 1);
    assert_int_equal(stage_events[PST_EVENT_TRUNCATED].offset, RECORDS);
    assert_int_equal(stage_events[PST_EVENT_TRUNCATED].new_offset, 6);
    stop_reading(&reader);
}

static void a_leader_that_knows_no_epoch_means_a_reset(void **state)
{
    struct reader reader;

    start_reading(&reader, *state, "auto.offset.reset=earliest", RECORDS);
    change_leader(&reader, -1, 1);
    expect_values(reader.consumer, 0, RECORDS, VALUE_BYTES, 0);
    stop_reading(&reader);
}

/* Only prefetched records are truncated, which the application never saw. */
static void records_that_were_not_given_out_are_fetched_again(void **state)
{
    struct reader reader;

    start_reading(&reader, *state, "auto.offset.reset=none", 3);
    change_leader(&reader, 6, 2);
    expect_values(reader.consumer, 3, RECORDS - 3, VALUE_BYTES, 3);
    stop_reading(&reader);
}

/* Another member has committed an offset that this leader does not have. */
static void a_committed_offset_is_checked_before_it_is_used(void **state)
{
    struct pst_assignment assignment = {.offset = PST_OFFSET_STORED};
    struct pst_commit commit = {.offset = RECORDS, .leader_epoch = 0};
    struct pst_client *member;
    struct pst_consumer *consumer;
    struct pst_error error;
    struct reader reader;
    char group[64];

    start_reading(&reader, *state, "auto.offset.reset=none", RECORDS);
    assignment.topic = commit.topic = reader.topic;
    snprintf(group, sizeof group, "group.id=%s", reader.topic);
    MUST(pst_alter_group_offsets(reader.client, reader.topic, &commit, 1, STAGE_WAIT_MS, &error));
    assert_int_equal(commit.outcome.code, 0);
    reader.election.end = 8;
    member = client_open(reader.stage, group, NULL);
    MUST(pst_consumer_new(member, &consumer, &error));
    MUST(pst_consumer_assign(consumer, &assignment, 1, &error));
    expect_values(consumer, 8, 2, VALUE_BYTES, 8);
    pst_consumer_free(consumer);
    pst_client_free(member);
    stop_reading(&reader);
}

/* ---- unspecific errors ---- */

#define NEWER_ERROR 9999 /* a code from a newer broker */

/* Injects an error into the first responses of one API. */
#define DEFINE_SPOIL(function, response, topics_of)                                                          \
    static void function(void *message, struct arena *arena, void *arg)                                      \
    {                                                                                                        \
        const struct response *it = message;                                                                 \
        _Atomic unsigned *spoilt = arg;                                                                      \
                                                                                                             \
        (void)arena;                                                                                         \
        for (int32_t t = 0; t < it->topics_of##_count; t++)                                                  \
            for (int32_t p = 0; p < it->topics_of[t].partitions_count; p++)                                  \
                it->topics_of[t].partitions[p].error_code =                                                  \
                    ++*spoilt % 2 == 0 ? KAFKA_UNKNOWN_SERVER_ERROR : NEWER_ERROR;                           \
    }

DEFINE_SPOIL(spoil_fetch, fetch_response, responses)
DEFINE_SPOIL(spoil_list_offsets, list_offsets_response, topics)

struct spoiling {
    _Atomic unsigned count; /* per API */
    _Atomic unsigned fetches;
    _Atomic unsigned list_offsets;
};

static enum proxy_verdict spoil(struct proxy_frame *frame, void *arg)
{
    struct spoiling *spoiling = arg;
    union {
        struct fetch_response fetch;
        struct list_offsets_response list_offsets;
    } message;

    if (frame->is_response && frame->api_key == API_FETCH && spoiling->fetches < spoiling->count)
        rewrite_frame(frame, &fetch_response_schema, &message, spoil_fetch, &spoiling->fetches);
    if (frame->is_response && frame->api_key == API_LIST_OFFSETS && spoiling->list_offsets < spoiling->count)
        rewrite_frame(frame, &list_offsets_response_schema, &message, spoil_list_offsets,
                      &spoiling->list_offsets);
    return PROXY_PASS;
}

static void unspecific_errors_are_retried_and_reported_if_they_persist(void **state)
{
    struct stage *stage = *state;
    struct pst_client *client = client_open(stage, "retry.backoff.ms=5", "retry.backoff.max.ms=5", NULL);
    struct pst_assignment assignment = {topic_make(client, 1, NULL), 0, PST_OFFSET_BEGINNING};
    struct spoiling spoiling = {.count = 2};
    struct pst_consumer *consumer;
    struct pst_message message;
    struct pst_error error;

    stage_needs_own(stage);
    put_all(client, assignment.topic, 0, 0, RECORDS, VALUE_BYTES);
    proxy_set_hook(stage->proxy, spoil, &spoiling);
    MUST(pst_consumer_new(client, &consumer, &error));
    MUST(pst_consumer_assign(consumer, &assignment, 1, &error));
    expect_values(consumer, 0, RECORDS, VALUE_BYTES, 0);
    assert_int_equal(spoiling.fetches, 2);
    assert_int_equal(spoiling.list_offsets, 2);
    spoiling.count = 20;
    MUST_FAIL(PST_ERR_BROKER_UNKNOWN, pst_consumer_poll(consumer, STAGE_WAIT_MS, &message, &error));
    put_all(client, assignment.topic, 0, RECORDS, RECORDS, VALUE_BYTES);
    expect_values(consumer, RECORDS, RECORDS, VALUE_BYTES, RECORDS);
    assert_int_equal(spoiling.fetches, 20);
    pst_consumer_free(consumer);
    pst_client_free(client);
}

/* ---- a leader that has died ---- */

struct dead_leader {
    uint16_t port; /* refuses connections */
    atomic_bool was_named;
};

/* The first response with a partition names the dead broker as its leader. */
static void name_dead_leader(void *message, struct arena *arena, void *arg)
{
    struct metadata_response *response = message;
    struct dead_leader *dead = arg;

    add_broker(message, arena, NULL);
    response->brokers[1].port = dead->port;
    if (response->topics_count > 0 && response->topics->partitions_count > 0 &&
        !atomic_exchange(&dead->was_named, true))
        response->topics->partitions->leader_id = OTHER_BROKER;
}

static enum proxy_verdict report_dead_leader(struct proxy_frame *frame, void *arg)
{
    struct metadata_response response;

    if (frame->is_response && frame->api_key == API_METADATA)
        rewrite_frame(frame, &metadata_response_schema, &response, name_dead_leader, arg);
    return PROXY_PASS;
}

static void a_call_goes_to_the_successor_of_a_dead_leader(void **state)
{
    static struct dead_leader dead;
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t length = sizeof address;
    struct stage *stage = *state;
    struct pst_client *client;
    struct pst_error error;
    const char *topic;
    int64_t low, high;
    int fd;

    stage_needs_own(stage);
    fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_true(fd >= 0);
    assert_int_equal(bind(fd, (struct sockaddr *)&address, sizeof address), 0);
    assert_int_equal(getsockname(fd, (struct sockaddr *)&address, &length), 0);
    dead.port = ntohs(address.sin_port);
    client = client_open(stage, NULL);
    topic = topic_make(client, 1, NULL);
    pst_client_free(client);
    proxy_set_hook(stage->proxy, report_dead_leader, &dead);
    client = client_open(stage, NULL);
    MUST(pst_watermarks(client, topic, 0, STAGE_WAIT_MS, &low, &high, &error));
    assert_true(dead.was_named);
    pst_client_free(client);
    close(fd);
}

int main(int argc, char **argv)
{
#define TEST(f) cmocka_unit_test_teardown(f, stage_reset)
    const struct CMUnitTest tests[] = {
        TEST(members_are_given_what_is_in_their_rack),
        TEST(records_without_a_key_go_where_there_is_a_leader),
        TEST(a_call_goes_to_the_successor_of_a_dead_leader),
        TEST(a_deleted_topic_goes_from_its_group),
        TEST(a_consumer_reports_a_deleted_topic),
        TEST(a_producer_reports_a_deleted_topic_and_resumes_when_it_is_recreated),
        TEST(a_missing_topic_is_polled_with_growing_intervals),
        TEST(a_new_leader_with_the_same_log_is_read_on),
        TEST(truncation_is_found_after_each_error_of_the_validation),
        TEST(a_truncated_log_is_reported_without_a_reset_policy),
        TEST(a_truncated_log_is_read_from_where_it_differs),
        TEST(a_leader_that_knows_no_epoch_means_a_reset),
        TEST(records_that_were_not_given_out_are_fetched_again),
        TEST(a_committed_offset_is_checked_before_it_is_used),
        TEST(unspecific_errors_are_retried_and_reported_if_they_persist),
    };

    if (argc > 1)
        cmocka_set_test_filter(argv[1]);
    return cmocka_run_group_tests(tests, open_stage, stage_close);
}
