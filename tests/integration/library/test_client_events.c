/* What all users of a client share: events, statistics, quotas, the login callback and the metadata cache. */
#include "client/core/client.h"
#include "common/bug.h"
#include "msg/metadata.h"
#include "protocol/api.h"
#include "protocol/frame.h"
#include "protocol/message_error.h"
#include "tests/harness/c/guarded_broker.h"
#include "tests/harness/c/stage.h"

#include <stdio.h>

#define FRAME_BYTES_MAX (1u << 24)

static _Atomic unsigned seen[PST_EVENT_REQUEST + 1];
static _Atomic int last_refusal;

static void count_event(const struct pst_event *event, void *arg)
{
    (void)arg;
    if (event->type == PST_EVENT_REFUSED)
        last_refusal = event->code;
    seen[event->type]++;
}

/* `settings` has keys and values by turns, and ends with NULL. */
static struct pst_client *open_watched(const char *bootstrap, pst_login_fn on_login,
                                       const char *const *settings)
{
    struct pst_config *config = pst_config_new();
    struct pst_client *client;
    struct pst_error error;

    for (size_t i = 0; i < sizeof seen / sizeof seen[0]; i++)
        seen[i] = 0;
    last_refusal = 0;
    pst_config_on_event(config, count_event, NULL);
    pst_config_on_login(config, on_login, NULL);
    MUST(pst_config_set(config, "bootstrap.servers", bootstrap, &error));
    MUST(pst_config_set(config, "retry.backoff.ms", "10", &error));
    for (; settings[0] != NULL; settings += 2)
        MUST(pst_config_set(config, settings[0], settings[1], &error));
    MUST(pst_client_new(config, &client, &error));
    pst_config_free(config);
    return client;
}

#define WATCHED(...) open_watched(stage->bootstrap, NULL, (const char *const[]){__VA_ARGS__, NULL})

static struct pst_client_stats stats_of(struct pst_client *client)
{
    struct pst_client_stats stats;

    pst_client_stats(client, &stats, sizeof stats);
    return stats;
}

static pst_err_t ping(struct pst_client *client)
{
    const struct pst_api_versions *versions = NULL;
    pst_err_t code = pst_api_versions(client, -1, STAGE_WAIT_MS, &versions, NULL);

    pst_result_free(versions);
    return code;
}

/* ---- changing responses ---- */

static struct {
    int16_t api_key;
    void (*change)(void *response, int16_t version);
    int value;
    _Atomic unsigned count;
} edit;

static enum proxy_verdict edit_response(struct proxy_frame *frame, void *arg)
{
    const struct message_schema *schema = api_find(edit.api_key)->response;
    struct wire_reader reader = wire_reader_of(frame->bytes, frame->length);
    int32_t correlation_id;
    struct arena *arena;
    void *response;
    struct buf out;

    (void)arg;
    if (!frame->is_response || frame->api_key != edit.api_key)
        return PROXY_PASS;
    arena = arena_new(FRAME_BYTES_MAX);
    response = arena_alloc_zero(arena, message_struct_size(schema));
    BUG_ON(response_header_decode(frame->api_key, frame->api_version, &reader, &correlation_id) != PST_OK);
    BUG_ON(message_decode(schema, frame->api_version, &reader, arena, response) != PST_OK);
    buf_init(&out, FRAME_BYTES_MAX);
    response_header_encode(frame->api_key, frame->api_version, correlation_id, &out);
    if (edit.change != NULL) {
        edit.change(response, frame->api_version);
        BUG_ON(message_encode(schema, frame->api_version, response, &out) != PST_OK);
    }
    arena_free(arena);
    free(frame->bytes);
    frame->bytes = out.at;
    frame->length = out.length;
    edit.count++;
    return PROXY_PASS;
}

static void stop_editing(struct stage *stage)
{
    stage_needs_own(stage);
    proxy_set_hook(stage->proxy, NULL, NULL);
}

/* Without `change`, the responses lose their bodies. */
static void start_editing(struct stage *stage, int16_t api_key, void (*change)(void *, int16_t), int value)
{
    stop_editing(stage);
    edit.api_key = api_key;
    edit.change = change;
    edit.value = value;
    edit.count = 0;
    proxy_set_hook(stage->proxy, edit_response, NULL);
}

static void set_throttle(void *response, int16_t version)
{
    message_set_throttle_time(api_find(edit.api_key)->response, version, response, edit.value);
}

static void set_error(void *response, int16_t version)
{
    BUG_ON(!message_set_error(api_find(edit.api_key)->response, version, response, (int16_t)edit.value));
}

static void set_topic_error(void *message, int16_t version)
{
    struct metadata_response *response = message;

    (void)version;
    for (int32_t i = 0; i < response->topics_count; i++)
        response->topics[i].error_code = (int16_t)edit.value;
}

static void set_epoch(void *message, int16_t version)
{
    struct metadata_response *response = message;

    (void)version;
    for (int32_t i = 0; i < response->topics_count; i++)
        response->topics[i].partitions[0].leader_epoch = edit.value;
}

/* ---- connections ---- */

static void connections_are_reported_and_counted(void **state)
{
    struct stage *stage = *state;
    struct pst_client *client;
    struct pst_client_stats stats;

    stage_needs_own(stage);
    client = WATCHED("debug", "broker,protocol", "batch.num.messages", "9");
    assert_int_equal(ping(client), 0);
    stats = stats_of(client);
    assert_true(stats.connections_open == 1 && stats.requests == 2 && stats.responses == 2);
    assert_true(stats.bytes_sent > 0 && stats.bytes_received > stats.bytes_sent &&
                stats.response_time_us > 0);
    proxy_break_all(stage->proxy);
    WAIT_FOR(seen[PST_EVENT_DISCONNECTED] > 0 && seen[PST_EVENT_CONNECTED] == 2);
    stats = stats_of(client);
    assert_true(stats.connections_open == 1 && stats.connections_opened == 2 && stats.connections_failed > 0);
    pst_client_free(client);
    assert_int_equal(seen[PST_EVENT_IGNORED_SETTING], 1);
    assert_true(seen[PST_EVENT_REQUEST] >= stats.responses);
}

static void a_throttle_time_holds_back_the_next_request(void **state)
{
    struct stage *stage = *state;
    struct pst_client *client;
    int64_t began_ms = now_ms();

    start_editing(stage, API_METADATA, set_throttle, 700);
    client = WATCHED("client.id", "held");
    partitions_of(client, "none");
    assert_int_equal(ping(client), 0);
    assert_true(now_ms() - began_ms >= 700 && stats_of(client).throttled_ms >= 700);
    pst_client_free(client);
    assert_true(seen[PST_EVENT_THROTTLED] > 0);
    assert_int_equal(seen[PST_EVENT_REQUEST], 0);
}

/* The first record exceeds the quota by more than request.timeout.ms, while the second is in flight
 * or waits. */
static void a_quota_causes_no_timeout_and_no_duplicate(void **state)
{
    struct stage *stage = *state;
    struct pst_client *client =
        WATCHED("client.id", "limited", "acks", "1", "request.timeout.ms", "4000", "batch.size", "100");
    const char *topic = topic_make(client, 1, NULL);
    struct pst_quota_change rate = {.key = "producer_byte_rate", .value = 1000};
    struct pst_quota_changes quota = {.entity.client_id = "limited", .changes = &rate, .change_count = 1};
    struct pst_producer_stats stats;
    struct pst_producer *producer;
    struct pst_error error;

    MUST(pst_alter_quotas(client, &quota, 1, false, STAGE_WAIT_MS, &error));
    MUST(pst_producer_new(client, NULL, NULL, &producer, &error));
    put_values(producer, topic, 0, 0, 2, 15000);
    MUST(pst_producer_flush(producer, STAGE_WAIT_MS, &error));
    pst_producer_stats(producer, &stats);
    assert_int_equal(stats.batches_retried, 0);
    assert_int_equal(end_of(client, topic, 0), 2);
    assert_true(stats_of(client).throttled_ms > 4000);
    pst_producer_free(producer);
    pst_client_free(client);
}

/* ---- the login callback ---- */

static _Atomic unsigned login_calls;
static _Atomic bool is_rotated;

/* Fails at first, and then gives an old secret until a broker has refused it. */
static void supply_login(struct pst_login *login, bool refused, void *arg)
{
    (void)arg;
    if (refused)
        is_rotated = true;
    pst_login_password(login, "new", is_rotated ? "new" : "old");
    pst_login_token(login, is_rotated ? "new" : "old");
    if (login_calls++ == 0)
        pst_login_fail(login, "the vault is sealed");
}

static void a_callback_supplies_new_credentials_for_each_login(void **state)
{
    static struct guarded_broker brokers[] = {
        {.mechanism = "PLAIN"}, {.mechanism = "SCRAM-SHA-256"}, {.mechanism = "OAUTHBEARER"}};

    (void)state;
    for (size_t i = 0; i < sizeof brokers / sizeof brokers[0]; i++) {
        const char *settings[] = {"security.protocol", "SASL_PLAINTEXT", "sasl.mechanism",
                                  brokers[i].mechanism, NULL};
        struct pst_client *client;
        char address[32];

        brokers[i].user = "new";
        brokers[i].password = strcmp(brokers[i].mechanism, "OAUTHBEARER") == 0 ? "" : "new";
        brokers[i].session_ms = 300;
        guarded_broker_start(&brokers[i]);
        snprintf(address, sizeof address, "127.0.0.1:%u", (unsigned)brokers[i].port);
        login_calls = 0;
        is_rotated = false;
        client = open_watched(address, supply_login, settings);
        WAIT_FOR(ping(client) == 0 && brokers[i].logins >= 2);
        pst_client_free(client);
        assert_true(login_calls >= 4 && seen[PST_EVENT_DISCONNECTED] > 0);
        assert_int_equal(last_refusal, PST_ERR_AUTHENTICATION);
    }
}

/* ---- metadata ---- */

/* Returns -1 while the cache does not know the topic. */
static int32_t cached_epoch(struct pst_client *client, const char *name)
{
    const struct topic *topic = cluster_topic(&client->cluster, name, false);
    int32_t epoch;

    pthread_mutex_lock(&client->cluster.lock);
    epoch = topic->known ? topic->leaders[0].epoch : -1;
    pthread_mutex_unlock(&client->cluster.lock);
    return epoch;
}

static void a_new_topic_does_not_fetch_the_earlier_ones_again(void **state)
{
    struct pst_client *admin = client_open(*state, NULL), *client = client_open(*state, NULL);
    const char *wide = topic_make(admin, 30, NULL), *narrow = topic_make(admin, 1, NULL);
    uint64_t before_bytes;

    WAIT_FOR(cached_epoch(client, wide) == 0);
    before_bytes = stats_of(client).bytes_received;
    WAIT_FOR(cached_epoch(client, narrow) == 0);
    assert_in_range(stats_of(client).bytes_received - before_bytes, 1, 400);
    pst_client_free(client);
    pst_client_free(admin);
}

static void refused_and_malformed_metadata_is_reported_and_requested_again(void **state)
{
    struct stage *stage = *state;
    struct pst_client *client = WATCHED("client.id", "refused");
    const char *topic = topic_make(client, 1, NULL);

    start_editing(stage, API_METADATA, NULL, 0);
    WAIT_FOR(cached_epoch(client, topic) < 0 && seen[PST_EVENT_DISCONNECTED] > 0);
    start_editing(stage, API_METADATA, set_topic_error, PST_KAFKA_TOPIC_AUTHORIZATION_FAILED);
    WAIT_FOR(edit.count >= 3);
    stop_editing(stage);
    WAIT_FOR(cached_epoch(client, topic) == 0);
    pst_client_free(client);
    assert_int_equal(last_refusal, PST_KAFKA_TOPIC_AUTHORIZATION_FAILED);
    assert_int_equal(seen[PST_EVENT_REFUSED], 1);
}

static void a_lower_epoch_counts_only_if_it_persists(void **state)
{
    struct stage *stage = *state;
    struct pst_client *client = WATCHED("client.id", "restored");
    const char *topic = topic_make(client, 1, NULL);
    int64_t restored_ms;

    start_editing(stage, API_METADATA, set_epoch, 7);
    WAIT_FOR(cached_epoch(client, topic) == 7);
    restored_ms = now_ms();
    stop_editing(stage);
    put_all(client, topic, 0, 0, 3, 20);
    expect_partition(client, topic, 0, 3, 20);
    assert_int_equal(cached_epoch(client, topic), 0);
    assert_true(now_ms() - restored_ms >= 3000);
    pst_client_free(client);
}

/* ---- errors in the requests that the mock cluster of test_mock_errors.c does not serve ---- */

static const int16_t group_errors[] = {PST_KAFKA_UNKNOWN_SERVER_ERROR,
                                       PST_KAFKA_NOT_COORDINATOR,
                                       PST_KAFKA_COORDINATOR_NOT_AVAILABLE,
                                       PST_KAFKA_COORDINATOR_LOAD_IN_PROGRESS,
                                       PST_KAFKA_GROUP_AUTHORIZATION_FAILED,
                                       PST_KAFKA_TOPIC_AUTHORIZATION_FAILED,
                                       PST_KAFKA_UNKNOWN_MEMBER_ID,
                                       PST_KAFKA_FENCED_MEMBER_EPOCH,
                                       PST_KAFKA_GROUP_ID_NOT_FOUND,
                                       PST_KAFKA_GROUP_MAX_SIZE_REACHED,
                                       PST_KAFKA_INVALID_REQUEST,
                                       PST_KAFKA_SHARE_SESSION_NOT_FOUND,
                                       PST_KAFKA_INVALID_SHARE_SESSION_EPOCH,
                                       PST_KAFKA_SHARE_SESSION_LIMIT_REACHED};

static pst_err_t poll_share_consumer(void *consumer)
{
    struct pst_share_message message;
    size_t count;

    return pst_share_poll(consumer, 10, &message, 1, &count, NULL);
}

static pst_err_t poll_consumer(void *consumer)
{
    struct pst_message message;

    return pst_consumer_poll(consumer, 10, &message, NULL);
}

static void inject_group_errors(struct stage *stage, int16_t api_key, pst_err_t (*poll_once)(void *),
                                void *consumer)
{
    for (size_t i = 0; i < sizeof group_errors / sizeof group_errors[0]; i++) {
        start_editing(stage, api_key, set_error, group_errors[i]);
        WAIT_FOR(!pst_err_is_fatal(poll_once(consumer)) && edit.count >= 2);
        if (group_errors[i] == PST_KAFKA_GROUP_AUTHORIZATION_FAILED)
            WAIT_FOR(last_refusal == group_errors[i]);
    }
    stop_editing(stage);
}

static void a_share_consumer_survives_each_error(void **state)
{
    struct stage *stage = *state;
    struct pst_client *client =
        WATCHED("group.id", "shared", "retry.backoff.max.ms", "10", "fetch.max.wait.ms", "10");
    const char *topic = topic_make(client, 1, NULL);
    struct pst_share_consumer *consumer;
    struct pst_error error;

    MUST(pst_share_consumer_new(client, &consumer, &error));
    MUST(pst_share_subscribe(consumer, &topic, 1, &error));
    inject_group_errors(stage, API_SHARE_GROUP_HEARTBEAT, poll_share_consumer, consumer);
    inject_group_errors(stage, API_SHARE_FETCH, poll_share_consumer, consumer);
    WAIT_FOR((put_all(client, topic, 0, 0, 1, 20), poll_share_consumer(consumer) == 0));
    start_editing(stage, API_SHARE_GROUP_HEARTBEAT, set_error, PST_KAFKA_INVALID_GROUP_ID);
    WAIT_FOR(poll_share_consumer(consumer) == PST_KAFKA_INVALID_GROUP_ID);
    stop_editing(stage);
    assert_int_equal(poll_share_consumer(consumer), PST_KAFKA_INVALID_GROUP_ID);
    pst_share_consumer_free(consumer);
    pst_client_free(client);
}

static pst_err_t accept_one_record(struct pst_client *client, const char *topic,
                                   struct pst_share_consumer *consumer)
{
    struct pst_share_message message;
    struct pst_error error;
    size_t count;

    WAIT_FOR(
        (put_all(client, topic, 0, 0, 1, 20), pst_share_poll(consumer, 100, &message, 1, &count, NULL) == 0));
    MUST(pst_share_acknowledge(consumer, &message, PST_ACK_ACCEPT, &error));
    return pst_share_commit(consumer, STAGE_WAIT_MS, NULL);
}

static void a_failed_acknowledgement_is_reported_and_the_next_one_works(void **state)
{
    struct stage *stage = *state;
    struct pst_client *client =
        WATCHED("group.id", "acks", "retry.backoff.max.ms", "10", "fetch.max.wait.ms", "10");
    const char *topic = topic_make(client, 1, NULL);
    struct pst_share_consumer *consumer;
    struct pst_error error;

    MUST(pst_share_consumer_new(client, &consumer, &error));
    MUST(pst_share_subscribe(consumer, &topic, 1, &error));
    for (size_t i = 0; i < sizeof group_errors / sizeof group_errors[0]; i++) {
        start_editing(stage, API_SHARE_ACKNOWLEDGE, set_error, group_errors[i]);
        assert_int_equal(accept_one_record(client, topic, consumer), group_errors[i]);
        stop_editing(stage);
        assert_int_equal(accept_one_record(client, topic, consumer), PST_ERR_NONE);
    }
    pst_share_consumer_free(consumer);
    pst_client_free(client);
}

static void a_member_of_the_consumer_protocol_survives_each_error(void **state)
{
    struct stage *stage = *state;
    struct pst_client *client = WATCHED("group.id", "new", "group.protocol", "consumer",
                                        "retry.backoff.max.ms", "10", "auto.offset.reset", "earliest");
    const char *topic = topic_make(client, 1, NULL);
    struct pst_consumer *consumer;
    struct pst_error error;

    MUST(pst_consumer_new(client, &consumer, &error));
    MUST(pst_consumer_subscribe(consumer, &topic, 1, NULL, NULL, &error));
    inject_group_errors(stage, API_CONSUMER_GROUP_HEARTBEAT, poll_consumer, consumer);
    put_all(client, topic, 0, 0, 1, 20);
    WAIT_FOR(poll_consumer(consumer) == 0);
    pst_consumer_free(consumer);
    pst_client_free(client);
}

static int open_stage(void **state)
{
    static const char *const settings[] = {
        "group.share.heartbeat.interval.ms=100", "group.share.min.heartbeat.interval.ms=100",
        "group.consumer.heartbeat.interval.ms=100", "group.consumer.min.heartbeat.interval.ms=100", NULL};

    return stage_open(state, settings);
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(connections_are_reported_and_counted, stage_reset),
        cmocka_unit_test_teardown(a_throttle_time_holds_back_the_next_request, stage_reset),
        cmocka_unit_test_teardown(a_quota_causes_no_timeout_and_no_duplicate, stage_reset),
        cmocka_unit_test_teardown(a_callback_supplies_new_credentials_for_each_login, guarded_brokers_stop),
        cmocka_unit_test_teardown(a_new_topic_does_not_fetch_the_earlier_ones_again, stage_reset),
        cmocka_unit_test_teardown(refused_and_malformed_metadata_is_reported_and_requested_again,
                                  stage_reset),
        cmocka_unit_test_teardown(a_lower_epoch_counts_only_if_it_persists, stage_reset),
        cmocka_unit_test_teardown(a_share_consumer_survives_each_error, stage_reset),
        cmocka_unit_test_teardown(a_failed_acknowledgement_is_reported_and_the_next_one_works, stage_reset),
        cmocka_unit_test_teardown(a_member_of_the_consumer_protocol_survives_each_error, stage_reset),
    };

    if (argc > 1)
        cmocka_set_test_filter(argv[1]);
    return cmocka_run_group_tests(tests, open_stage, stage_close);
}
