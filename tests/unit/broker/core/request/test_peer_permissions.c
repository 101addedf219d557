/* A user's permissions for requests that a broker sends to another as itself. The expected permissions are
 * those of Kafka's KafkaApis. The messages are random, and the test finds their names through their JSON. */
#include "broker/core/api/dispatch.h"
#include "broker/core/metadata/metadata_internal.h"
#include "broker/core/request/peer_access.h"
#include "protocol/api.h"
#include "tests/harness/c/message_fill.h"

#include "msg/alter_replica_log_dirs.h"
#include "msg/describe_log_dirs.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#define SEEDS 40

struct grant {
    enum acl_operation operation;
    enum acl_resource resource;
};

static struct grant granted[2];
static struct arena *arena;

static bool allows_granted(const struct authorizer *authorizer, const struct principal *principal,
                           enum acl_operation operation, enum acl_resource resource, struct str name)
{
    (void)authorizer, (void)principal;
    for (int i = 0; i < 2; i++) {
        if (granted[i].operation == operation && granted[i].resource == resource)
            return !str_equal_text(name, "hidden");
    }
    return false;
}

static const struct authorizer authorizer = {.allows = allows_granted};
static struct metadata standalone;
static const struct api_env env = {
    .authorizer = &authorizer, .metadata = &standalone, .find_row = dispatch_find};

static void grant(struct grant first, struct grant second)
{
    granted[0] = first;
    granted[1] = second;
}

static const struct grant nothing = {ACL_NOTHING, ACL_CLUSTER};

static void *random_message(const struct message_schema *schema, int16_t version, uint64_t seed)
{
    void *message = arena_alloc_zero(arena, message_struct_size(schema));

    seed *= 0x9e3779b97f4a7c15u;
    message_fill(schema, version, &seed, arena, message);
    return message;
}

static bool has_field(const struct message_schema *schema, int16_t version, const void *message,
                      const char *name)
{
    char key[64];
    struct buf json;
    bool is_found;

    snprintf(key, sizeof key, "\"%s\":", name);
    buf_init(&json, 1u << 24);
    message_format_json(schema, version, message, &json);
    is_found = memmem(json.at, json.length, key, strlen(key)) != NULL;
    buf_free(&json);
    return is_found;
}

static enum pst_status admit(int16_t key, int16_t version, const void *request)
{
    return peer_access_admit(&(struct peer_access){&env, &principal_anonymous, key, version}, 2, request);
}

static void requests_need_kafkas_permissions(void **state)
{
    static const struct {
        int16_t key, version;
        struct grant needed;
        const char *topic_to_read;
    } rows[] = {
        {API_PRODUCE, 9, {ACL_WRITE, ACL_TOPIC}, NULL},
        {API_FETCH, 12, {ACL_READ, ACL_TOPIC}, NULL},
        {API_LIST_OFFSETS, 7, {ACL_DESCRIBE, ACL_TOPIC}, NULL},
        {API_DELETE_RECORDS, 2, {ACL_DELETE, ACL_TOPIC}, NULL},
        {API_DESCRIBE_LOG_DIRS, 3, {ACL_DESCRIBE, ACL_TOPIC}, NULL},
        {API_OFFSET_COMMIT, 9, {ACL_READ, ACL_GROUP}, "name"},
        {API_OFFSET_DELETE, 0, {ACL_DELETE, ACL_GROUP}, "name"},
        {API_OFFSET_FETCH, 9, {ACL_DESCRIBE, ACL_GROUP}, NULL},
        {API_DESCRIBE_GROUPS, 5, {ACL_DESCRIBE, ACL_GROUP}, NULL},
        {API_DELETE_GROUPS, 2, {ACL_DELETE, ACL_GROUP}, NULL},
        {API_CONSUMER_GROUP_DESCRIBE, 0, {ACL_DESCRIBE, ACL_GROUP}, NULL},
        {API_SHARE_GROUP_DESCRIBE, 1, {ACL_DESCRIBE, ACL_GROUP}, NULL},
        {API_STREAMS_GROUP_DESCRIBE, 0, {ACL_DESCRIBE, ACL_GROUP}, NULL},
        {API_DESCRIBE_SHARE_GROUP_OFFSETS, 1, {ACL_DESCRIBE, ACL_GROUP}, NULL},
        {API_ALTER_SHARE_GROUP_OFFSETS, 0, {ACL_READ, ACL_GROUP}, "topicName"},
        {API_DELETE_SHARE_GROUP_OFFSETS, 0, {ACL_DELETE, ACL_GROUP}, "topicName"},
        {API_INIT_PRODUCER_ID, 4, {ACL_WRITE, ACL_TXN_ID}, NULL},
        {API_DESCRIBE_TRANSACTIONS, 0, {ACL_DESCRIBE, ACL_TXN_ID}, NULL},
    };
    const struct grant read_topics = {ACL_READ, ACL_TOPIC};

    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        const struct message_schema *schema = api_find(rows[i].key)->request;
        int admitted = 0;

        for (uint64_t seed = 1; seed <= SEEDS; seed++) {
            const void *request = random_message(schema, rows[i].version, seed);
            bool reads = rows[i].topic_to_read != NULL &&
                         has_field(schema, rows[i].version, request, rows[i].topic_to_read);

            grant(nothing, reads ? read_topics : nothing);
            assert_int_equal(admit(rows[i].key, rows[i].version, request), PST_DENIED);
            grant(rows[i].needed, nothing);
            assert_true(!reads || admit(rows[i].key, rows[i].version, request) == PST_DENIED);
            grant(rows[i].needed, reads ? read_topics : nothing);
            admitted += admit(rows[i].key, rows[i].version, request) == PST_OK; /* unless it names nothing */
        }
        assert_in_range(admitted, SEEDS / 3, SEEDS);
    }
}

static void offset_requests_with_topic_ids_are_refused(void **state)
{
    (void)state;
    grant((struct grant){ACL_READ, ACL_GROUP}, (struct grant){ACL_DESCRIBE, ACL_GROUP});
    for (int16_t key = API_OFFSET_COMMIT; key <= API_OFFSET_FETCH; key++)
        for (uint64_t seed = 1; seed <= SEEDS; seed++)
            assert_int_equal(admit(key, 10, random_message(api_find(key)->request, 10, seed)), PST_DENIED);
}

static void one_hidden_topic_or_an_unknown_api_refuses_the_request(void **state)
{
    struct describe_log_dirs_request_describable_log_dir_topic topics[] = {{.topic = STR_LITERAL("open")},
                                                                           {.topic = STR_LITERAL("hidden")}};
    struct describe_log_dirs_request request = {.topics = topics, .topics_count = 1};

    (void)state;
    grant((struct grant){ACL_DESCRIBE, ACL_TOPIC}, nothing);
    assert_int_equal(admit(API_DESCRIBE_LOG_DIRS, 3, &request), PST_OK);
    request.topics_count = 2;
    assert_int_equal(admit(API_DESCRIBE_LOG_DIRS, 3, &request), PST_DENIED);
    request = (struct describe_log_dirs_request){.topics_count = -1}; /* all */
    assert_int_equal(admit(API_DESCRIBE_LOG_DIRS, 3, &request), PST_DENIED);
    grant((struct grant){ACL_DESCRIBE, ACL_CLUSTER}, nothing);
    assert_int_equal(admit(API_DESCRIBE_LOG_DIRS, 3, &request), PST_OK);
    assert_int_equal(admit(API_DESCRIBE_ACLS, 3, random_message(api_find(API_DESCRIBE_ACLS)->request, 3, 1)),
                     PST_DENIED);
}

static void a_dismissal_of_losses_needs_alter_on_the_cluster(void **state)
{
    int64_t id = 1;
    const struct alter_replica_log_dirs_request request = {.dismiss_losses = &id, .dismiss_losses_count = 1};

    (void)state;
    grant((struct grant){ACL_ALTER, ACL_TOPIC}, (struct grant){ACL_DESCRIBE, ACL_CLUSTER});
    assert_int_equal(admit(API_ALTER_REPLICA_LOG_DIRS, 2, &request), PST_DENIED);
    grant((struct grant){ACL_ALTER, ACL_CLUSTER}, nothing);
    assert_int_equal(admit(API_ALTER_REPLICA_LOG_DIRS, 2, &request), PST_OK);
}

static void responses_hide_what_the_user_may_not_describe(void **state)
{
    static const struct {
        int16_t key, version;
        const char *field;
        struct grant shows;
    } rows[] = {
        {API_LIST_GROUPS, 5, "groupId", {ACL_DESCRIBE, ACL_GROUP}},
        {API_LIST_GROUPS, 5, "groupId", {ACL_DESCRIBE, ACL_CLUSTER}},
        {API_LIST_TRANSACTIONS, 0, "transactionalId", {ACL_DESCRIBE, ACL_TXN_ID}},
        {API_OFFSET_FETCH, 9, "name", {ACL_DESCRIBE, ACL_TOPIC}},
        {API_DESCRIBE_TRANSACTIONS, 0, "topic", {ACL_DESCRIBE, ACL_TOPIC}},
        {API_DESCRIBE_SHARE_GROUP_OFFSETS, 1, "topicName", {ACL_DESCRIBE, ACL_TOPIC}},
        {API_CONSUMER_GROUP_DESCRIBE, 0, "topicName", {ACL_DESCRIBE, ACL_TOPIC}},
        {API_SHARE_GROUP_DESCRIBE, 1, "topicName", {ACL_DESCRIBE, ACL_TOPIC}},
    };

    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        const struct peer_access access = {&env, &principal_anonymous, rows[i].key, rows[i].version, false};
        const struct message_schema *schema = api_find(rows[i].key)->response;
        int shown = 0;

        for (uint64_t seed = 1; seed <= SEEDS; seed++) {
            void *response = random_message(schema, rows[i].version, seed);
            bool had_field = has_field(schema, rows[i].version, response, rows[i].field);

            grant(rows[i].shows, nothing);
            peer_access_filter(&access, response);
            assert_int_equal(has_field(schema, rows[i].version, response, rows[i].field), had_field);
            shown += had_field;
            grant(nothing, nothing);
            peer_access_filter(&access, response);
            assert_false(has_field(schema, rows[i].version, response, rows[i].field));
        }
        assert_true(shown > 0);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(requests_need_kafkas_permissions),
        cmocka_unit_test(offset_requests_with_topic_ids_are_refused),
        cmocka_unit_test(one_hidden_topic_or_an_unknown_api_refuses_the_request),
        cmocka_unit_test(a_dismissal_of_losses_needs_alter_on_the_cluster),
        cmocka_unit_test(responses_hide_what_the_user_may_not_describe),
    };
    int failed;

    arena = arena_new(1u << 28);
    failed = cmocka_run_group_tests(tests, NULL, NULL);
    arena_free(arena);
    return failed;
}
