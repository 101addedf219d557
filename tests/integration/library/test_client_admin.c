/* The admin functions of libpenstock against a real broker. */
#include "protocol/api.h"
#include "protocol/error_codes.h"
#include "tests/harness/c/stage.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define SETTING_POLL_MS 10

static const char *const settings[] = {"auto.create.topics.enable=false", NULL};

static int open_stage(void **state)
{
    return stage_open(state, settings);
}

/* ---- topics ---- */

static void topics_are_created_described_grown_and_deleted(void **state)
{
    struct pst_client *client = client_open(*state, NULL);
    struct pst_new_topic fresh[] = {
        {.name = topic_name(), .partitions = 3, .replication_factor = 1},
        {.name = "no/slash", .partitions = 1, .replication_factor = 1},
        {.name = topic_name(), .partitions = -1, .replication_factor = -1},
    };
    struct pst_topic_removal removals[] = {{.name = fresh[0].name}, {.name = "nobody-made-me"}};
    struct pst_more_partitions more[] = {{.topic = fresh[0].name, .partitions = 5},
                                         {.topic = fresh[2].name, .partitions = 1}};
    const struct pst_topics *topics;
    struct pst_error error;

    MUST(pst_create_topics(client, fresh, 3, false, STAGE_WAIT_MS, &error));
    assert_int_equal(fresh[0].outcome.code, 0);
    assert_string_equal(fresh[0].outcome.text, "");
    assert_int_equal(fresh[1].outcome.code, KAFKA_INVALID_TOPIC_EXCEPTION);
    assert_true(fresh[1].outcome.text[0] != '\0');
    assert_int_equal(fresh[2].outcome.code, 0);
    MUST(pst_create_partitions(client, more, 2, false, STAGE_WAIT_MS, &error));
    assert_int_equal(more[0].outcome.code, 0);
    assert_int_equal(more[1].outcome.code, KAFKA_INVALID_PARTITIONS);

    WAIT_FOR(partitions_of(client, fresh[0].name) == 5);
    MUST(pst_describe_topics(client, &fresh[0].name, 1, STAGE_WAIT_MS, &topics, &error));
    assert_memory_equal(topics->topics[0].topic_id, fresh[0].topic_id, PST_UUID_BYTES);
    for (size_t i = 0; i < 5; i++) {
        assert_int_equal(topics->topics[0].partitions[i].partition, i);
        assert_int_equal(topics->topics[0].partitions[i].replica_count, 1);
        assert_int_equal(topics->topics[0].partitions[i].in_sync_count, 1);
    }
    pst_result_free(topics);

    MUST(pst_delete_topics(client, removals, 2, STAGE_WAIT_MS, &error));
    assert_int_equal(removals[0].outcome.code, 0);
    assert_int_equal(removals[1].outcome.code, KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
    WAIT_FOR(partitions_of(client, fresh[0].name) == -1);
    pst_client_free(client);
}

static void a_topic_only_validated_is_not_there(void **state)
{
    struct pst_client *client = client_open(*state, NULL);
    struct pst_new_topic fresh = {.name = topic_name(), .partitions = 3, .replication_factor = 1};
    struct pst_error error;

    MUST(pst_create_topics(client, &fresh, 1, true, STAGE_WAIT_MS, &error));
    assert_int_equal(fresh.outcome.code, 0);
    assert_int_equal(partitions_of(client, fresh.name), -1);
    pst_client_free(client);
}

static void all_topics_come_by_name(void **state)
{
    struct pst_client *client = client_open(*state, NULL);
    const char *made[] = {topic_make(client, 1, NULL), topic_make(client, 2, NULL)};
    const struct pst_topics *topics;
    struct pst_error error;
    unsigned found = 0;

    MUST(pst_describe_topics(client, NULL, 0, STAGE_WAIT_MS, &topics, &error));
    for (size_t i = 0; i < topics->count; i++) {
        if (i > 0)
            assert_true(strcmp(topics->topics[i - 1].name, topics->topics[i].name) < 0);
        found += strcmp(topics->topics[i].name, made[0]) == 0 || strcmp(topics->topics[i].name, made[1]) == 0;
    }
    assert_int_equal(found, 2);
    pst_result_free(topics);
    pst_client_free(client);
}

/* ---- configs ---- */

static const struct pst_config_value *find_value(const struct pst_resource_configs *configs, const char *name)
{
    for (size_t i = 0; i < configs->value_count; i++)
        if (strcmp(configs->values[i].name, name) == 0)
            return &configs->values[i];
    fail_msg("%s has no config %s", configs->name, name);
    return NULL;
}

/* Apache Kafka's brokers learn of a change a moment after it was made, so this polls until the setting has
 * the value. */
static const struct pst_config_value *describe_setting(struct pst_client *client, const char *topic,
                                                       const char *name, const char *value,
                                                       const struct pst_configs **ret)
{
    struct pst_resource resource = {PST_RESOURCE_TOPIC, topic};

    for (int waited_ms = 0;; waited_ms += SETTING_POLL_MS) {
        const struct pst_config_value *found;
        struct pst_error error;

        MUST(pst_describe_configs(client, &resource, 1, true, true, STAGE_WAIT_MS, ret, &error));
        assert_int_equal((*ret)->count, 1);
        assert_int_equal((*ret)->resources[0].code, 0);
        found = find_value(&(*ret)->resources[0], name);
        if (strcmp(found->value, value) == 0 || waited_ms >= STAGE_WAIT_MS)
            return found;
        pst_result_free(*ret);
        usleep(SETTING_POLL_MS * 1000);
    }
}

static void expect_setting(struct pst_client *client, const char *topic, const char *name, const char *value,
                           int source)
{
    const struct pst_configs *configs;
    const struct pst_config_value *found = describe_setting(client, topic, name, value, &configs);

    assert_string_equal(found->value, value);
    assert_int_equal(found->source, source);
    assert_non_null(found->doc);
    if (source != PST_SOURCE_DEFAULT) {
        assert_true(found->synonym_count > 0);
        assert_string_equal(found->synonyms[0].value, value);
    }
    pst_result_free(configs);
}

static void only_the_named_settings_change(void **state)
{
    struct pst_client *client = client_open(*state, NULL);
    const char *topic = topic_make(client, 1, "retention.ms=3600000", "segment.bytes=2097152", NULL);
    struct pst_config_change set[] = {{"retention.ms", PST_CONFIG_SET, "7200000"},
                                      {"cleanup.policy", PST_CONFIG_APPEND, "compact"}};
    struct pst_config_change reset[] = {{"retention.ms", PST_CONFIG_DELETE, NULL}};
    struct pst_config_change wrong[] = {{"retention.ms", PST_CONFIG_SET, "soon"}};
    struct pst_resource_changes changes = {PST_RESOURCE_TOPIC, topic, set, 2, {0, ""}};
    struct pst_error error;

    expect_setting(client, topic, "retention.ms", "3600000", PST_SOURCE_TOPIC);
    MUST(pst_alter_configs(client, &changes, 1, true, STAGE_WAIT_MS, &error));
    assert_int_equal(changes.outcome.code, 0);
    expect_setting(client, topic, "retention.ms", "3600000", PST_SOURCE_TOPIC); /* only validated */
    MUST(pst_alter_configs(client, &changes, 1, false, STAGE_WAIT_MS, &error));
    assert_int_equal(changes.outcome.code, 0);
    expect_setting(client, topic, "retention.ms", "7200000", PST_SOURCE_TOPIC);
    expect_setting(client, topic, "cleanup.policy", "delete,compact", PST_SOURCE_TOPIC);
    expect_setting(client, topic, "segment.bytes", "2097152", PST_SOURCE_TOPIC);
    changes.changes = reset;
    changes.change_count = 1;
    MUST(pst_alter_configs(client, &changes, 1, false, STAGE_WAIT_MS, &error));
    expect_setting(client, topic, "retention.ms", "604800000", PST_SOURCE_DEFAULT);
    changes.changes = wrong;
    MUST(pst_alter_configs(client, &changes, 1, false, STAGE_WAIT_MS, &error));
    assert_int_equal(changes.outcome.code, KAFKA_INVALID_CONFIG);
    assert_non_null(strstr(changes.outcome.text, "retention.ms"));
    pst_client_free(client);
}

/* ---- offsets, records, producers ---- */

static void offsets_are_found_at_the_ends_and_by_time(void **state)
{
    struct pst_client *client = client_open(*state, NULL);
    const char *topic = topic_make(client, 2, NULL);
    struct pst_offset_query queries[] = {
        {.topic = topic, .partition = 0, .timestamp_ms = PST_TIME_EARLIEST},
        {.topic = topic, .partition = 0, .timestamp_ms = PST_TIME_LATEST},
        {.topic = topic, .partition = 0, .timestamp_ms = PST_TIME_MAX_TIMESTAMP},
        {.topic = topic, .partition = 0, .timestamp_ms = 1700000000055},
        {.topic = topic, .partition = 0, .timestamp_ms = 1800000000000},
        {.topic = topic, .partition = 1, .timestamp_ms = PST_TIME_LATEST},
        {.topic = topic, .partition = 2, .timestamp_ms = PST_TIME_LATEST},
    };
    static const int64_t expected[] = {0, 10, 9, 6, -1, 0};
    struct pst_record record = PST_RECORD_INIT;
    struct pst_producer *producer;
    struct pst_error error;

    MUST(pst_producer_new(client, NULL, NULL, &producer, &error));
    record.topic = topic;
    record.partition = 0;
    for (int i = 0; i < 10; i++) {
        record.timestamp_ms = 1700000000000 + i * 10;
        MUST(pst_produce(producer, &record, NULL, &error));
    }
    MUST(pst_producer_flush(producer, STAGE_WAIT_MS, &error));
    pst_producer_free(producer);
    MUST(pst_list_offsets(client, queries, 7, STAGE_WAIT_MS, &error));
    for (size_t i = 0; i < sizeof expected / sizeof expected[0]; i++) {
        assert_int_equal(queries[i].outcome.code, 0);
        assert_int_equal(queries[i].offset, expected[i]);
    }
    assert_int_equal(queries[2].record_timestamp_ms, 1700000000090);
    assert_int_equal(queries[3].record_timestamp_ms, 1700000000060);
    assert_int_not_equal(queries[6].outcome.code, 0);
    pst_client_free(client);
}

static void records_are_deleted_from_the_front(void **state)
{
    struct pst_client *client = client_open(*state, NULL);
    const char *topic = topic_make(client, 2, NULL);
    struct pst_record_deletion deletions[] = {{.topic = topic, .partition = 0, .before_offset = 30},
                                              {.topic = topic, .partition = 1, .before_offset = -1}};
    struct pst_record_deletion beyond = {.topic = topic, .partition = 0, .before_offset = 101};
    struct pst_error error;
    int64_t low, high;

    put_all(client, topic, 0, 0, 100, 20);
    put_all(client, topic, 1, 0, 100, 20);
    MUST(pst_delete_records(client, deletions, 2, STAGE_WAIT_MS, &error));
    assert_int_equal(deletions[0].low_watermark, 30);
    assert_int_equal(deletions[1].low_watermark, 100);
    MUST(pst_watermarks(client, topic, 0, STAGE_WAIT_MS, &low, &high, &error));
    assert_int_equal(low, 30);
    assert_int_equal(high, 100);
    MUST(pst_delete_records(client, &beyond, 1, STAGE_WAIT_MS, &error));
    assert_int_equal(beyond.outcome.code, KAFKA_OFFSET_OUT_OF_RANGE);
    assert_int_equal(beyond.low_watermark, -1);
    pst_client_free(client);
}

static void a_partitions_producers_are_listed(void **state)
{
    struct pst_client *client = client_open(*state, NULL);
    struct pst_partition_name name = {topic_make(client, 1, NULL), 0};
    const struct pst_producers *producers;
    struct pst_error error;

    put_all(client, name.topic, 0, 0, 10, 20); /* an idempotent producer leaves producer state */
    MUST(pst_describe_producers(client, &name, 1, STAGE_WAIT_MS, &producers, &error));
    assert_int_equal(producers->count, 1);
    assert_int_equal(producers->partitions[0].code, 0);
    assert_int_equal(producers->partitions[0].producer_count, 1);
    assert_int_equal(producers->partitions[0].producers[0].last_sequence, 9);
    assert_int_equal(producers->partitions[0].producers[0].transaction_start_offset, -1);
    pst_result_free(producers);
    pst_client_free(client);
}

/* ---- the cluster ---- */

static void the_cluster_reports_its_brokers_versions_and_directories(void **state)
{
    struct pst_client *client = client_open(*state, NULL);
    const char *topic = topic_make(client, 1, NULL);
    const struct pst_api_versions *versions;
    const struct pst_cluster *cluster;
    const struct pst_reassignments *moved;
    const struct pst_log_dirs *dirs;
    struct pst_error error;
    bool found = false;

    MUST(pst_list_reassignments(client, STAGE_WAIT_MS, &moved, &error));
    assert_int_equal(moved->count, 0); /* tests/cluster/scenarios/test_views.py covers a reassignment */
    pst_result_free(moved);
    MUST(pst_describe_cluster(client, STAGE_WAIT_MS, &cluster, &error));
    assert_int_equal(cluster->broker_count, 1);
    assert_non_null(cluster->cluster_id);
    MUST(pst_api_versions(client, cluster->brokers[0].id, STAGE_WAIT_MS, &versions, &error));
    assert_int_equal(versions->broker, cluster->brokers[0].id);
    assert_int_equal(versions->apis[0].key, API_PRODUCE);
    assert_string_equal(versions->apis[0].name, "Produce");
    assert_true(versions->apis[0].version_max >= 11);
    assert_true(versions->round_trip_us > 0);
    pst_result_free(versions);
    pst_result_free(cluster);

    put_all(client, topic, 0, 0, 10, 20);
    MUST(pst_describe_log_dirs(client, -1, STAGE_WAIT_MS, &dirs, &error));
    for (size_t i = 0; i < dirs->count; i++)
        for (size_t k = 0; k < dirs->dirs[i].replica_count; k++)
            if (strcmp(dirs->dirs[i].replicas[k].topic, topic) == 0)
                found = dirs->dirs[i].replicas[k].size_bytes > 200;
    assert_true(found);
    pst_result_free(dirs);
    pst_client_free(client);
}

static void calls_that_make_no_sense_are_refused_here(void **state)
{
    struct pst_client *client = client_open(*state, NULL);
    struct pst_offset_query query = {.topic = "x", .partition = -1};
    struct pst_new_topic nameless = {.name = NULL};
    const struct pst_cluster *cluster;
    struct pst_error error;

    MUST_FAIL(PST_ERR_INVALID_ARGUMENT, pst_list_offsets(client, &query, 1, STAGE_WAIT_MS, &error));
    MUST_FAIL(PST_ERR_INVALID_ARGUMENT, pst_create_topics(client, NULL, 1, false, STAGE_WAIT_MS, &error));
    MUST_FAIL(PST_ERR_INVALID_ARGUMENT,
              pst_create_topics(client, &nameless, 1, false, STAGE_WAIT_MS, &error));
    MUST_FAIL(PST_ERR_INVALID_ARGUMENT, pst_describe_cluster(NULL, STAGE_WAIT_MS, &cluster, &error));
    pst_client_free(client);
}

static void a_missing_array_is_refused(void **state)
{
    struct pst_client *client = client_open(*state, NULL);
    struct pst_error error;

    MUST_FAIL(PST_ERR_INVALID_ARGUMENT, pst_create_partitions(client, NULL, 1, false, STAGE_WAIT_MS, &error));
    MUST_FAIL(PST_ERR_INVALID_ARGUMENT, pst_elect_leaders(client, NULL, 1, false, STAGE_WAIT_MS, &error));
    MUST_FAIL(PST_ERR_INVALID_ARGUMENT, pst_alter_configs(client, NULL, 1, false, STAGE_WAIT_MS, &error));
    MUST_FAIL(PST_ERR_INVALID_ARGUMENT, pst_alter_quotas(client, NULL, 1, false, STAGE_WAIT_MS, &error));
    MUST_FAIL(PST_ERR_INVALID_ARGUMENT, pst_delete_topics(client, NULL, 1, STAGE_WAIT_MS, &error));
    MUST_FAIL(PST_ERR_INVALID_ARGUMENT, pst_alter_reassignments(client, NULL, 1, STAGE_WAIT_MS, &error));
    MUST_FAIL(PST_ERR_INVALID_ARGUMENT, pst_list_offsets(client, NULL, 1, STAGE_WAIT_MS, &error));
    MUST_FAIL(PST_ERR_INVALID_ARGUMENT, pst_delete_records(client, NULL, 1, STAGE_WAIT_MS, &error));
    MUST_FAIL(PST_ERR_INVALID_ARGUMENT, pst_delete_groups(client, NULL, 1, STAGE_WAIT_MS, &error));
    MUST_FAIL(PST_ERR_INVALID_ARGUMENT, pst_alter_users(client, NULL, 1, STAGE_WAIT_MS, &error));
    MUST_FAIL(PST_ERR_INVALID_ARGUMENT, pst_create_acls(client, NULL, 1, STAGE_WAIT_MS, &error));
    MUST_FAIL(PST_ERR_INVALID_ARGUMENT, pst_alter_group_offsets(client, "g", NULL, 1, STAGE_WAIT_MS, &error));
    MUST_FAIL(PST_ERR_INVALID_ARGUMENT,
              pst_delete_group_offsets(client, "g", NULL, 1, STAGE_WAIT_MS, &error));
    MUST_FAIL(PST_ERR_INVALID_ARGUMENT,
              pst_remove_group_members(client, "g", NULL, 1, STAGE_WAIT_MS, &error));
    MUST_FAIL(PST_ERR_INVALID_ARGUMENT,
              pst_alter_share_group_offsets(client, "g", NULL, 1, STAGE_WAIT_MS, &error));
    pst_client_free(client);
}

/* ---- faults ---- */

static enum proxy_verdict break_first(struct proxy_frame *frame, void *arg)
{
    _Atomic int *left = arg;

    if (frame->api_key != API_LIST_OFFSETS || !frame->is_response || *left == 0)
        return PROXY_PASS;
    --*left;
    return PROXY_BREAK;
}

static void a_broken_connection_is_tried_again_until_the_time_is_up(void **state)
{
    struct stage *stage = *state;
    _Atomic int left = 3;
    struct pst_client *client;
    struct pst_error error;
    const char *topic;
    int64_t low, high;

    stage_needs_own(stage);
    client = client_open(stage, "reconnect.backoff.max.ms=50", "retry.backoff.max.ms=50", NULL);
    topic = topic_make(client, 1, NULL);
    proxy_set_hook(stage->proxy, break_first, (void *)(uintptr_t)&left);
    MUST(pst_watermarks(client, topic, 0, STAGE_WAIT_MS, &low, &high, &error));
    assert_int_equal(left, 0);
    proxy_aim(stage->proxy, 0);
    proxy_break_all(stage->proxy);
    MUST_FAIL(PST_ERR_TIMED_OUT, pst_watermarks(client, topic, 0, 300, &low, &high, &error));
    assert_non_null(strstr(error.text, stage->bootstrap)); /* names the unreachable address */
    pst_client_free(client);
}

int main(int argc, char **argv)
{
#define TEST(f) cmocka_unit_test_teardown(f, stage_reset)
    const struct CMUnitTest tests[] = {
        TEST(topics_are_created_described_grown_and_deleted),
        TEST(a_topic_only_validated_is_not_there),
        TEST(all_topics_come_by_name),
        TEST(only_the_named_settings_change),
        TEST(offsets_are_found_at_the_ends_and_by_time),
        TEST(records_are_deleted_from_the_front),
        TEST(a_partitions_producers_are_listed),
        TEST(the_cluster_reports_its_brokers_versions_and_directories),
        TEST(calls_that_make_no_sense_are_refused_here),
        TEST(a_missing_array_is_refused),
        TEST(a_broken_connection_is_tried_again_until_the_time_is_up),
    };

    if (argc > 1)
        cmocka_set_test_filter(argv[1]);
    return cmocka_run_group_tests(tests, open_stage, stage_close);
}
