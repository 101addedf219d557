/* Listing, describing and deleting groups, and the deletion and expiry of their offsets. */
#include "broker/core/group/core/offset_requests.h"
#include "broker/core/group/group_requests.h"
#include "broker/core/metadata/configs/config_check.h"
#include "broker/core/metadata/image/image.h"
#include "common/os/logger.h"
#include "protocol/error_codes.h"
#include "tests/harness/c/group_members.h"

#include "msg/describe_groups.h"
#include "msg/list_groups.h"
#include "msg/offset_commit.h"
#include "msg/offset_delete.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#define DAY_MS  INT64_C(86400000)
#define WEEK_MS (7 * DAY_MS)

static struct group_fixture fixture;

static void commit(const char *group, const struct member *member, const char *topic, int32_t partition,
                   int64_t retention_ms)
{
    struct offset_commit_request_partition one = {
        .partition_index = partition, .committed_offset = 5, .committed_metadata = STR_LITERAL("")};
    struct offset_commit_request_topic list = {
        .name = str_of(topic), .partitions = &one, .partitions_count = 1};
    struct offset_commit_request request = {.group_id = str_of(group),
                                            .generation_id_or_member_epoch =
                                                member == NULL ? -1 : member->generation,
                                            .member_id = str_of(member == NULL ? "" : member->id),
                                            .retention_time_ms = retention_ms,
                                            .topics = &list,
                                            .topics_count = 1};
    struct fixture_call *call =
        fixture_run(&fixture, offset_commit, &request, 4, &offset_commit_response_schema);
    const struct offset_commit_response *response = call->response;

    assert_int_equal(call->error, KAFKA_NONE);
    assert_int_equal(response->topics[0].partitions[0].error_code, KAFKA_NONE);
    fixture_call_free(call);
}

static bool has_offset(const char *group, const char *topic, int32_t partition)
{
    const struct group *found = group_find(fixture.shard, str_of(group));

    return found != NULL && offsets_find(&found->offsets, str_of(topic), partition) != NULL;
}

static enum kafka_error delete_group(const char *id)
{
    struct str body = str_of(id);
    struct fixture_call *call = fixture_run(&fixture, group_delete, &body, 2, NULL);
    enum kafka_error error = call->error;

    fixture_call_free(call);
    return error;
}

static enum kafka_error delete_offset(const char *group, const char *topic, int32_t partition)
{
    struct offset_delete_request_partition one = {partition};
    struct offset_delete_request_topic list = {
        .name = str_of(topic), .partitions = &one, .partitions_count = 1};
    struct offset_delete_request request = {.group_id = str_of(group), .topics = &list, .topics_count = 1};
    struct fixture_call *call =
        fixture_run(&fixture, offset_delete, &request, 0, &offset_delete_response_schema);
    const struct offset_delete_response *response = call->response;
    enum kafka_error error =
        call->error == KAFKA_NONE ? response->topics[0].partitions[0].error_code : call->error;

    fixture_call_free(call);
    return error;
}

/* Returns the sorted ids of the groups that pass the filters. */
static const char *listed(const char *state, const char *type)
{
    static char text[64];
    struct str states = str_of(state);
    struct str types = str_of(type);
    struct list_groups_request request = {.states_filter = &states,
                                          .states_filter_count = state != NULL,
                                          .types_filter = &types,
                                          .types_filter_count = type != NULL};
    struct fixture_call *call = fixture_run(&fixture, group_list, &request, 5, &list_groups_response_schema);
    const struct list_groups_response *response = call->response;

    text[0] = '\0';
    for (char id = 'a'; id <= 'z'; id++) {
        for (int32_t i = 0; i < response->groups_count; i++) {
            if (response->groups[i].group_id.at[0] == id)
                snprintf(text + strlen(text), sizeof text - strlen(text), "%c", id);
        }
    }
    fixture_call_free(call);
    return text;
}

/* ---- tests ---- */

static void groups_are_listed_by_state_and_type(void **state)
{
    struct member members[1];

    (void)state;
    stable_group(&fixture, members, 1);
    commit("s", NULL, "t", 0, -1);
    assert_string_equal(listed(NULL, NULL), "gs");
    assert_string_equal(listed("stable", NULL), "g");
    assert_string_equal(listed("Empty", "Classic"), "s");
    assert_string_equal(listed("Dead", NULL), "");
    assert_string_equal(listed(NULL, "consumer"), "");
}

static void a_group_is_described_with_its_members(void **state)
{
    const struct describe_groups_response_described_group *group;
    struct str id = STR_LITERAL("g");
    struct member members[2];
    struct fixture_call *call;

    (void)state;
    stable_group(&fixture, members, 2);
    call = fixture_run(&fixture, group_describe, &id, 5, &describe_groups_response_described_group_schema);
    group = call->response;
    assert_true(str_equal_text(group->group_state, "Stable"));
    assert_true(str_equal_text(group->protocol_type, "consumer"));
    assert_true(str_equal_text(group->protocol_data, "range"));
    assert_int_equal(group->members_count, 2);
    assert_true(str_equal_text(group->members[1].member_id, members[1].id));
    assert_true(str_equal_text(group->members[1].client_id, "client"));
    assert_true(str_equal_text(group->members[1].client_host, "/127.0.0.1"));
    assert_true(str_equal_text(group->members[1].member_metadata, "t"));
    assert_true(str_equal_text(group->members[1].member_assignment, "1"));
    fixture_call_free(call);
    id = STR_LITERAL("nothing");
    call = fixture_run(&fixture, group_describe, &id, 5, &describe_groups_response_described_group_schema);
    group = call->response;
    assert_true(str_equal_text(group->group_state, "Dead"));
    assert_int_equal(group->error_code, KAFKA_NONE);
    fixture_call_free(call);
}

static void only_a_group_without_members_is_deleted(void **state)
{
    struct member members[1];

    (void)state;
    stable_group(&fixture, members, 1);
    commit("g", &members[0], "t", 0, -1);
    assert_int_equal(delete_group("g"), KAFKA_NON_EMPTY_GROUP);
    assert_int_equal(delete_group("nothing"), KAFKA_GROUP_ID_NOT_FOUND);
    assert_int_equal(leave(&fixture, "g", members[0].id, NULL), KAFKA_NONE);
    assert_int_equal(delete_group("g"), KAFKA_NONE);
    assert_string_equal(listed(NULL, NULL), "");
    group_fixture_restart(&fixture);
    assert_string_equal(listed(NULL, NULL), "");
    assert_int_equal(delete_group("g"), KAFKA_GROUP_ID_NOT_FOUND);
}

static void offsets_are_deleted_one_by_one(void **state)
{
    struct member members[1];

    (void)state;
    commit("s", NULL, "t", 0, -1);
    commit("s", NULL, "t", 1, -1);
    assert_int_equal(delete_offset("s", "t", 0), KAFKA_NONE);
    assert_int_equal(delete_offset("s", "t", 7), KAFKA_NONE);
    assert_int_equal(delete_offset("nothing", "t", 0), KAFKA_GROUP_ID_NOT_FOUND);
    group_fixture_restart(&fixture);
    assert_false(has_offset("s", "t", 0));
    assert_true(has_offset("s", "t", 1));
    stable_group(&fixture, members, 1); /* its subscription cannot be parsed, so any topic may be in use */
    commit("g", &members[0], "t", 0, -1);
    assert_int_equal(delete_offset("g", "t", 0), KAFKA_GROUP_SUBSCRIBED_TO_TOPIC);
}

static void offsets_of_a_deleted_topic_go_with_it(void **state)
{
    struct str topics[] = {STR_LITERAL("t"), STR_LITERAL("nothing")};

    (void)state;
    for (int32_t i = 0; i < 50; i++) {
        commit("s", NULL, "t", i, -1);
        commit("s", NULL, "u", i, -1);
    }
    offset_topics_deleted(fixture.shard, topics, 2);
    assert_int_equal(shard_flush(fixture.shard), KAFKA_NONE);
    group_fixture_restart(&fixture);
    for (int32_t i = 0; i < 50; i++) {
        assert_false(has_offset("s", "t", i));
        assert_true(has_offset("s", "u", i));
    }
}

static void offsets_of_a_simple_group_expire_after_their_commit(void **state)
{
    (void)state;
    fixture.options.offsets_retention_minutes = WEEK_MS / 60000;
    commit("s", NULL, "t", 0, -1);
    commit("for-ever", NULL, "t", 0, INT64_MAX);
    group_fixture_wait(&fixture, 5 * DAY_MS);
    commit("s", NULL, "t", 1, -1);
    group_fixture_wait(&fixture, 2 * DAY_MS + 600000);
    assert_false(has_offset("s", "t", 0));
    assert_true(has_offset("s", "t", 1));
    group_fixture_wait(&fixture, 5 * DAY_MS);
    assert_false(has_offset("s", "t", 1));
    group_fixture_restart(&fixture);
    assert_false(has_offset("s", "t", 1));
    assert_true(has_offset("for-ever", "t", 0));
}

static void the_log_names_the_group_whose_offsets_expire(void **state)
{
    FILE *log = tmpfile();
    char text[4096] = "";

    (void)state;
    fixture.options.offsets_retention_minutes = WEEK_MS / 60000;
    assert_non_null(log);
    commit("a\"b", NULL, "t", 0, -1);
    logger_set_fd(fileno(log));
    group_fixture_wait(&fixture, 8 * DAY_MS);
    logger_set_fd(STDERR_FILENO);
    assert_true(pread(fileno(log), text, sizeof text - 1, 0) > 0);
    assert_non_null(strstr(text, " group.offsets.expired group=\"a\\x22b\" partitions=1 "));
    fclose(log);
}

static void offsets_of_a_group_expire_after_it_became_empty(void **state)
{
    struct member members[1];

    (void)state;
    fixture.options.offsets_retention_minutes = WEEK_MS / 60000;
    stable_group(&fixture, members, 1);
    commit("g", &members[0], "t", 0, -1);
    for (int64_t waited_ms = 0; waited_ms < 8 * DAY_MS; waited_ms += 9000) {
        group_fixture_wait(&fixture, 9000);
        assert_int_equal(heartbeat(&fixture, "g", &members[0]), KAFKA_NONE);
    }
    assert_true(has_offset("g", "t", 0));
    assert_int_equal(leave(&fixture, "g", members[0].id, NULL), KAFKA_NONE);
    group_fixture_wait(&fixture, WEEK_MS - DAY_MS);
    group_fixture_restart(&fixture);
    assert_true(has_offset("g", "t", 0));
    group_fixture_wait(&fixture, DAY_MS + 600000);
    assert_string_equal(listed(NULL, NULL), "");
}

/* Joins a member with a real consumer subscription to "t". */
static struct member join_subscribed(void)
{
    static const char subscription[] = {0, 0, 0, 0, 0, 1, 0, 1, 't', -1, -1, -1, -1};
    struct join_group_request_protocol protocol = {.name = STR_LITERAL("range"),
                                                   .metadata = {subscription, sizeof subscription}};
    struct join_group_request request;
    struct member member;
    struct fixture_call *call;

    message_init(&join_group_request_schema, &request);
    request.group_id = STR_LITERAL("g");
    request.session_timeout_ms = 10000;
    request.rebalance_timeout_ms = 10000;
    request.protocol_type = STR_LITERAL("consumer");
    request.protocols = &protocol;
    request.protocols_count = 1;
    call = fixture_run_copy(&fixture, group_join, &join_group_request_schema, &request, 3,
                            &join_group_response_schema);
    group_fixture_wait(&fixture, 3000);
    member = joined(call);
    assert_int_equal(sync_error(sync_group(&fixture, "g", &member, NULL)), KAFKA_NONE);
    return member;
}

static void an_active_group_keeps_only_offsets_of_subscribed_topics(void **state)
{
    struct member member = join_subscribed();

    (void)state;
    fixture.options.offsets_retention_minutes = WEEK_MS / 60000;
    commit("g", &member, "t", 0, -1);
    commit("g", &member, "former", 0, -1);
    assert_int_equal(delete_offset("g", "t", 0), KAFKA_GROUP_SUBSCRIBED_TO_TOPIC);
    for (int64_t waited_ms = 0; waited_ms < WEEK_MS + 600000; waited_ms += 9000) {
        group_fixture_wait(&fixture, 9000);
        assert_int_equal(heartbeat(&fixture, "g", &member), KAFKA_NONE);
    }
    assert_true(has_offset("g", "t", 0));
    assert_false(has_offset("g", "former", 0));
}

static void an_old_client_sets_the_retention_of_its_offsets(void **state)
{
    (void)state;
    fixture.options.offsets_retention_minutes = WEEK_MS / 60000;
    commit("s", NULL, "t", 0, DAY_MS);
    commit("s", NULL, "t", 1, 10 * DAY_MS);
    group_fixture_restart(&fixture);
    group_fixture_wait(&fixture, DAY_MS + 600000);
    assert_false(has_offset("s", "t", 0));
    group_fixture_wait(&fixture, 8 * DAY_MS);
    assert_true(has_offset("s", "t", 1));
}

static void settings_of_a_group_must_fit_together(void **state)
{
    static const struct {
        const char *session, *heartbeat, *reason;
    } rows[] = {
        {"46000", "6000", ""},
        {"999", "500", "consumer.session.timeout.ms must be in the range 1000 to 60000 inclusive."},
        {"6000", "6000", "consumer.session.timeout.ms must be greater than consumer.heartbeat.interval.ms"},
        {"5000", NULL,
         "consumer.session.timeout.ms must be greater than consumer.heartbeat.interval.ms"}, /* the default */
        {"5001", NULL, ""},
    };
    struct buf reason;

    (void)state;
    fixture.options.group_consumer_min_session_timeout_ms = 1000;
    fixture.options.group_consumer_min_heartbeat_interval_ms = 100;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct metadata_config configs[] = {
            {STR_LITERAL("consumer.heartbeat.interval.ms"), str_of(rows[i].heartbeat)},
            {STR_LITERAL("consumer.session.timeout.ms"), str_of(rows[i].session)}};
        unsigned first = rows[i].heartbeat == NULL ? 1 : 0;
        struct metadata_configs own = {
            .type = METADATA_RESOURCE_GROUP, .count = 2 - first, .configs = &configs[first]};

        buf_init(&reason, 1000);
        assert_int_equal(config_check(&own, &fixture.options, &reason),
                         rows[i].reason[0] == 0 ? KAFKA_NONE : KAFKA_INVALID_CONFIG);
        assert_true(str_equal_text(buf_view(&reason), rows[i].reason));
        buf_free(&reason);
    }
}

int main(void)
{
#define TEST(name)                                                                                           \
    cmocka_unit_test_prestate_setup_teardown(name, group_fixture_setup, group_fixture_teardown, &fixture)
    const struct CMUnitTest tests[] = {
        TEST(groups_are_listed_by_state_and_type),
        TEST(a_group_is_described_with_its_members),
        TEST(only_a_group_without_members_is_deleted),
        TEST(offsets_are_deleted_one_by_one),
        TEST(offsets_of_a_deleted_topic_go_with_it),
        TEST(the_log_names_the_group_whose_offsets_expire),
        TEST(offsets_of_a_simple_group_expire_after_their_commit),
        TEST(offsets_of_a_group_expire_after_it_became_empty),
        TEST(an_active_group_keeps_only_offsets_of_subscribed_topics),
        TEST(an_old_client_sets_the_retention_of_its_offsets),
        TEST(settings_of_a_group_must_fit_together),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
