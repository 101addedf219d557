/* Authorization: the permissions in the dispatch table, and the lookups of topics and partitions. */
#include "broker/core/api/dispatch.h"
#include "broker/core/partition/partition_table.h"
#include "broker/core/request/call_access.h"
#include "broker/core/request/lookup.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"
#include "tests/harness/c/metadata_operations.h"
#include "tests/harness/c/temp_dir.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define TOPIC STR_LITERAL("t")

static const struct api_row row = {.key = API_FETCH, .operation = ACL_READ, .resource = ACL_TOPIC};
static const struct uuid foreign_id = {.bytes = {2}};

/* An operation that does not apply to its resource type indicates a mistake in the row. */
static void every_api_declares_its_permission(void **state)
{
    unsigned count;
    const struct api_row *rows = dispatch_rows(&count);

    (void)state;
    assert_true(count > 0);
    for (unsigned i = 0; i < count; i++) {
        int32_t known = authorized_operations(NULL, &principal_anonymous, rows[i].resource, str_null());

        if (known == 0 || rows[i].operation == 0 ||
            (rows[i].operation != ACL_NOTHING && (known & (1 << rows[i].operation)) == 0))
            fail_msg("the row of %s does not say what the API needs", api_find(rows[i].key)->name);
    }
}

static bool only_reads(const struct authorizer *authorizer, const struct principal *principal,
                       enum acl_operation operation, enum acl_resource resource, struct str name)
{
    (void)authorizer;
    (void)resource;
    (void)name;
    assert_true(str_equal_text(principal->type, "User") && str_equal_text(principal->name, "ANONYMOUS"));
    return operation == ACL_READ || operation == ACL_DESCRIBE;
}

static bool nothing(const struct authorizer *authorizer, const struct principal *principal,
                    enum acl_operation operation, enum acl_resource resource, struct str name)
{
    (void)authorizer;
    (void)principal;
    (void)operation;
    (void)resource;
    (void)name;
    return false;
}

static const struct authorizer readers = {.allows = only_reads};
static const struct authorizer locked = {.allows = nothing};

/* The numbers are Kafka's. */
static void authorized_operations_depend_on_the_resource_type(void **state)
{
    struct api_env env = {.authorizer = NULL};
    struct call call = {.env = &env, .principal = &principal_anonymous};

    (void)state;
    assert_int_equal(call_operations(&call, ACL_TOPIC, TOPIC), 3576);
    assert_int_equal(call_operations(&call, ACL_GROUP, TOPIC), 3400);
    assert_int_equal(call_operations(&call, ACL_CLUSTER, ACL_CLUSTER_NAME), 8096);
    env.authorizer = &readers;
    assert_int_equal(call_operations(&call, ACL_TOPIC, TOPIC), 1 << ACL_READ | 1 << ACL_DESCRIBE);
    env.authorizer = &locked;
    assert_int_equal(call_operations(&call, ACL_TOPIC, TOPIC), 0);
}

static enum kafka_error find(const struct call *call, enum acl_operation operation, struct str topic,
                             int32_t index)
{
    struct partition *partition = NULL;
    enum kafka_error error = call_partition(call, operation, topic, index, &partition);

    assert_true((partition != NULL) == (error == KAFKA_NONE));
    partition_unref(partition);
    return error;
}

static enum kafka_error find_by_id(const struct call *call, enum acl_operation operation,
                                   const struct uuid *id, int32_t index)
{
    struct partition *partition = NULL;
    enum kafka_error error = call_partition_by_id(call, operation, id, index, &partition);

    assert_true((partition != NULL) == (error == KAFKA_NONE));
    partition_unref(partition);
    return error;
}

/* The topic has two partitions; the second is on another broker. */
static void a_denial_does_not_reveal_what_exists(void **state)
{
    struct api_env env = {.authorizer = &readers};
    struct call call = {.env = &env, .principal = &principal_anonymous, .row = &row};
    char *root = temp_dir_make(), *text = NULL;
    struct metadata_settings settings = {.clock = &real_clock,
                                         .files = &posix_files,
                                         .dir = root,
                                         .cluster_id = "abcdefghijklmnopqrstuv",
                                         .node_id = 1};
    struct metadata_new_topic topic = {.name = TOPIC, .partition_count = 2, .replication_factor = 1};
    struct metadata_registration registration = {0};
    struct arena *arena = arena_new(1u << 20);
    struct partition *partition;

    (void)state;
    assert_int_equal(metadata_open(&settings, &env.metadata, &text), PST_OK);
    metadata_register(env.metadata, &registration, metadata_op_new());
    metadata_create_topics(env.metadata, &topic, 1, false, arena, metadata_op_new());
    assert_int_equal(topic.error, KAFKA_NONE);
    partition = partition_new(NULL, TOPIC, &topic.id, 0, NULL);
    assert_non_null(partition);
    assert_int_equal(partition_table_new(&env.partition_table), PST_OK);
    assert_int_equal(partition_table_add(env.partition_table, partition), PST_OK);

    assert_int_equal(find(&call, ACL_READ, TOPIC, 0), KAFKA_NONE);
    assert_int_equal(find(&call, ACL_READ, TOPIC, 1), KAFKA_NOT_LEADER_OR_FOLLOWER);
    assert_int_equal(find(&call, ACL_READ, TOPIC, 2), KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
    assert_int_equal(find(&call, ACL_READ, STR_LITERAL("none"), 0), KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
    assert_int_equal(find(&call, ACL_WRITE, TOPIC, 0), KAFKA_TOPIC_AUTHORIZATION_FAILED);
    assert_int_equal(find(&call, ACL_WRITE, TOPIC, 1), KAFKA_TOPIC_AUTHORIZATION_FAILED);
    assert_int_equal(find(&call, ACL_WRITE, STR_LITERAL("none"), 0), KAFKA_TOPIC_AUTHORIZATION_FAILED);
    assert_int_equal(find(&call, ACL_NOTHING, TOPIC, 0), KAFKA_NONE);

    assert_int_equal(find_by_id(&call, ACL_READ, &topic.id, 0), KAFKA_NONE);
    assert_int_equal(find_by_id(&call, ACL_READ, &topic.id, 1), KAFKA_NOT_LEADER_OR_FOLLOWER);
    assert_int_equal(find_by_id(&call, ACL_READ, &topic.id, 2), KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
    assert_int_equal(find_by_id(&call, ACL_READ, &topic.id, -1), KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
    assert_int_equal(find_by_id(&call, ACL_WRITE, &topic.id, 0), KAFKA_TOPIC_AUTHORIZATION_FAILED);
    assert_int_equal(find_by_id(&call, ACL_WRITE, &topic.id, 1), KAFKA_TOPIC_AUTHORIZATION_FAILED);
    assert_int_equal(find_by_id(&call, ACL_WRITE, &foreign_id, 0), KAFKA_UNKNOWN_TOPIC_ID);
    partition_table_free(env.partition_table);
    metadata_close(env.metadata);
    arena_free(arena);
    temp_dir_remove(root);
}

/* ---- topics inside group and transaction requests ---- */

static bool is_even(const struct authorizer *authorizer, const struct principal *principal,
                    enum acl_operation operation, enum acl_resource resource, struct str name)
{
    (void)authorizer;
    (void)principal;
    return operation == ACL_READ && resource == ACL_TOPIC && (name.at[0] - '0') % 2 == 0;
}

static const struct authorizer even = {.allows = is_even};

struct element {
    struct str name;
    int number;
};

static void authorized_topics_are_sorted_first(void **state)
{
    static const char digits[] = "0123456789";
    struct api_env env = {.authorizer = NULL};
    struct call call = {.env = &env, .principal = &principal_anonymous, .row = &row};
    struct element elements[10];
    unsigned seen = 0;

    (void)state;
    for (int i = 0; i < 10; i++)
        elements[i] = (struct element){str_of_bytes(&digits[i], 1), i};
    assert_int_equal(call_sort_topics(&call, ACL_READ, elements, 10, sizeof elements[0]), 10);
    env.authorizer = &locked;
    assert_int_equal(call_sort_topics(&call, ACL_READ, elements, 10, sizeof elements[0]), 0);
    env.authorizer = &even;
    assert_int_equal(call_sort_topics(&call, ACL_READ, elements, 10, sizeof elements[0]), 5);
    for (int i = 0; i < 10; i++) {
        assert_int_equal(elements[i].name.at[0] - '0', elements[i].number);
        assert_int_equal(elements[i].number % 2, i >= 5);
        seen |= 1u << elements[i].number;
    }
    assert_int_equal(seen, 0x3ff);
    assert_int_equal(call_sort_topics(&call, ACL_READ, NULL, 0, sizeof elements[0]), 0);
}

/* ---- producer ids ---- */

static bool is_idempotent(const struct authorizer *authorizer, const struct principal *principal,
                          enum acl_operation operation, enum acl_resource resource, struct str name)
{
    (void)authorizer;
    (void)principal;
    (void)name;
    return operation == ACL_IDEMPOTENT_WRITE && resource == ACL_CLUSTER;
}

static bool writes_somewhere(const struct authorizer *authorizer, const struct principal *principal,
                             enum acl_operation operation, enum acl_resource resource)
{
    (void)authorizer;
    (void)principal;
    return operation == ACL_WRITE && resource == ACL_TOPIC;
}

static void writing_to_any_topic_is_enough_for_a_producer_id(void **state)
{
    static const struct authorizer of_cluster = {.allows = is_idempotent};
    static const struct authorizer of_topic = {.allows = nothing, .allows_any = writes_somewhere};
    struct api_env env = {.authorizer = NULL};
    struct call call = {.env = &env, .principal = &principal_anonymous, .row = &row};

    (void)state;
    assert_int_equal(call_authorize_idempotence(&call), KAFKA_NONE);
    env.authorizer = &of_cluster;
    assert_int_equal(call_authorize_idempotence(&call), KAFKA_NONE);
    env.authorizer = &of_topic;
    assert_int_equal(call_authorize_idempotence(&call), KAFKA_NONE);
    env.authorizer = &locked;
    assert_int_equal(call_authorize_idempotence(&call), KAFKA_CLUSTER_AUTHORIZATION_FAILED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_api_declares_its_permission),
        cmocka_unit_test(authorized_operations_depend_on_the_resource_type),
        cmocka_unit_test(a_denial_does_not_reveal_what_exists),
        cmocka_unit_test(authorized_topics_are_sorted_first),
        cmocka_unit_test(writing_to_any_topic_is_enough_for_a_producer_id),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
