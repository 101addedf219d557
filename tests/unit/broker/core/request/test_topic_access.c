/* Requests about topics and their settings, from a principal with limited permissions. */
#include "broker/core/metadata/metadata.h"
#include "broker/core/options/options.h"
#include "broker/core/request/forward.h"
#include "broker/core/request/handlers.h"
#include "protocol/error_codes.h"
#include "tests/harness/c/metadata_operations.h"
#include "tests/harness/c/temp_dir.h"

#include "msg/create_partitions.h"
#include "msg/create_topics.h"
#include "msg/delete_topics.h"
#include "msg/describe_configs.h"
#include "msg/incremental_alter_configs.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

/* ---- stubs that capture the response ---- */

static union {
    struct create_topics_response created;
    struct delete_topics_response deleted;
    struct create_partitions_response grown;
    struct describe_configs_response described;
    struct incremental_alter_configs_response altered;
} captured; /* its lists are in the call's arena */
static size_t captured_bytes;

void call_respond(struct call *call, const void *response)
{
    (void)call;
    assert_true(captured_bytes > 0);
    memcpy(&captured, response, captured_bytes);
    captured_bytes = 0;
}

void call_fail(struct call *call, const char *why)
{
    (void)call;
    fail_msg("%s", why);
}

void call_refuse(struct call *call, enum kafka_error error)
{
    (void)call;
    fail_msg("refused with error %d", error);
}

void call_on_control(struct call *call, api_handler handler)
{
    handler(call);
}

/* A standalone broker forwards nothing. */
void forward_request(struct forwarding *forwarding)
{
    (void)forwarding;
    fail();
}

void forward_fill_topic_defaults(const struct broker_options *options,
                                 const struct create_topics_request *request)
{
    (void)options;
    (void)request;
    fail();
}

void forward_respond(struct forwarding *forwarding, enum kafka_error error, const void *response)
{
    (void)forwarding;
    (void)error;
    (void)response;
    fail();
}

void forward_close(struct call *call)
{
    (void)call;
    fail();
}

/* ---- the fixture ---- */

struct fixture {
    char *root;
    struct broker_options options;
    struct topic_creation_progress creation;
    struct api_env env;
    struct call call;
    struct uuid topic_id; /* of "t", which has one partition */
};

static bool allow_nothing(const struct authorizer *authorizer, const struct principal *principal,
                          enum acl_operation operation, enum acl_resource resource, struct str name)
{
    (void)authorizer;
    (void)principal;
    (void)operation;
    (void)resource;
    (void)name;
    return false;
}

static bool allow_cluster(const struct authorizer *authorizer, const struct principal *principal,
                          enum acl_operation operation, enum acl_resource resource, struct str name)
{
    (void)authorizer;
    (void)principal;
    (void)name;
    return resource == ACL_CLUSTER && (operation == ACL_CREATE || operation == ACL_DELETE);
}

static const struct authorizer locked = {.allows = allow_nothing};
static const struct authorizer of_cluster = {.allows = allow_cluster};

static int set_up(void **state)
{
    struct fixture *f = calloc(1, sizeof *f);
    struct metadata_registration registration = {0};
    struct metadata_new_topic topic = {
        .name = STR_LITERAL("t"), .partition_count = 1, .replication_factor = 1};
    struct metadata_settings settings = {.clock = &real_clock,
                                         .files = &posix_files,
                                         .cluster_id = "abcdefghijklmnopqrstuv",
                                         .node_id = 1,
                                         .default_partitions = 1,
                                         .default_replication_factor = 1};
    char *text;

    assert_non_null(f);
    f->root = temp_dir_make();
    settings.dir = f->root;
    assert_int_equal(options_init(&f->options), PST_OK);
    f->env = (struct api_env){.clock = &real_clock,
                              .options = &f->options,
                              .file_options = &f->options,
                              .creation = &f->creation,
                              .node_id = 1};
    f->call = (struct call){
        .env = &f->env, .arena = arena_new(1u << 20), .principal = &principal_anonymous, .version = 7};
    assert_int_equal(metadata_open(&settings, &f->env.metadata, &text), PST_OK);
    metadata_register(f->env.metadata, &registration, metadata_op_new());
    metadata_create_topics(f->env.metadata, &topic, 1, false, f->call.arena, metadata_op_new());
    assert_int_equal(topic.error, KAFKA_NONE);
    f->topic_id = topic.id;
    *state = f;
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *f = *state;

    arena_free(f->call.arena); /* releases the images */
    metadata_close(f->env.metadata);
    options_free(&f->options);
    temp_dir_remove(f->root);
    free(f);
    return 0;
}

static void run_handler(struct fixture *f, api_handler handler, enum acl_operation operation, void *request,
                        size_t response_bytes)
{
    const struct api_row row = {.operation = operation, .resource = ACL_TOPIC, .instead = operation};

    f->call.row = &row;
    f->call.request = request;
    captured_bytes = response_bytes;
    handler(&f->call);
    assert_int_equal(captured_bytes, 0);
}

static void create(struct fixture *f, struct str name)
{
    struct create_topics_request_creatable_topic topic = {
        .name = name, .num_partitions = 1, .replication_factor = 1};
    struct create_topics_request request = {.topics = &topic, .topics_count = 1};

    run_handler(f, api_handle_create_topics, ACL_CREATE, &request, sizeof captured.created);
}

static void delete_topic(struct fixture *f, struct str name, struct uuid id)
{
    struct delete_topics_request_delete_topic_state topic = {.name = name, .topic_id = id};
    struct delete_topics_request request = {.topics = &topic, .topics_count = 1};

    run_handler(f, api_handle_delete_topics, ACL_DELETE, &request, sizeof captured.deleted);
}

/* Returns -1 if the topic does not exist. */
static int32_t partition_count(struct fixture *f, struct str name)
{
    const struct metadata_image *image = metadata_acquire(f->env.metadata);
    const struct metadata_topic *topic = metadata_topic_find(image, name);
    int32_t count = topic == NULL ? -1 : topic->partition_count;

    metadata_release(image);
    return count;
}

/* ---- the tests ---- */

static void topics_stay_as_they_are_without_permission(void **state)
{
    struct fixture *f = *state;
    struct create_partitions_request_topic more = {
        .name = STR_LITERAL("t"), .count = 2, .assignments_count = -1};
    struct create_partitions_request growth = {.topics = &more, .topics_count = 1};

    f->env.authorizer = &locked;
    create(f, STR_LITERAL("new"));
    assert_int_equal(captured.created.topics[0].error_code, KAFKA_TOPIC_AUTHORIZATION_FAILED);
    assert_int_equal(partition_count(f, STR_LITERAL("new")), -1);
    delete_topic(f, STR_LITERAL("t"), (struct uuid){{0}});
    assert_int_equal(captured.deleted.responses[0].error_code, KAFKA_TOPIC_AUTHORIZATION_FAILED);
    delete_topic(f, str_null(), f->topic_id);
    assert_int_equal(captured.deleted.responses[0].error_code, KAFKA_TOPIC_AUTHORIZATION_FAILED);
    assert_true(str_is_null(captured.deleted.responses[0].name));
    run_handler(f, api_handle_create_partitions, ACL_ALTER, &growth, sizeof captured.grown);
    assert_int_equal(captured.grown.results[0].error_code, KAFKA_TOPIC_AUTHORIZATION_FAILED);
    assert_int_equal(partition_count(f, STR_LITERAL("t")), 1);
}

static void permission_for_the_cluster_is_enough_to_create_and_delete(void **state)
{
    struct fixture *f = *state;

    f->env.authorizer = &of_cluster;
    create(f, STR_LITERAL("new"));
    assert_int_equal(captured.created.topics[0].error_code, KAFKA_NONE);
    assert_int_equal(captured.created.topics[0].topic_config_error_code, KAFKA_TOPIC_AUTHORIZATION_FAILED);
    assert_int_equal(captured.created.topics[0].configs_count, 0);
    assert_int_equal(captured.created.topics[0].num_partitions, -1);
    assert_int_equal(partition_count(f, STR_LITERAL("new")), 1);
    delete_topic(f, str_null(), f->topic_id);
    assert_int_equal(captured.deleted.responses[0].error_code, KAFKA_NONE);
    assert_int_equal(partition_count(f, STR_LITERAL("t")), -1);
}

static void settings_are_refused_with_the_error_of_their_resource(void **state)
{
    static const struct {
        enum metadata_resource type;
        const char *name;
        enum kafka_error error;
    } rows[] = {
        {METADATA_RESOURCE_TOPIC, "t", KAFKA_TOPIC_AUTHORIZATION_FAILED},
        {METADATA_RESOURCE_TOPIC, "none", KAFKA_TOPIC_AUTHORIZATION_FAILED},
        {METADATA_RESOURCE_GROUP, "g", KAFKA_GROUP_AUTHORIZATION_FAILED},
        {METADATA_RESOURCE_BROKER, "1", KAFKA_CLUSTER_AUTHORIZATION_FAILED},
        {METADATA_RESOURCE_BROKER_LOGGER, "1", KAFKA_CLUSTER_AUTHORIZATION_FAILED},
        {METADATA_RESOURCE_CLIENT_METRICS, "m", KAFKA_CLUSTER_AUTHORIZATION_FAILED},
    };
    struct fixture *f = *state;

    f->env.authorizer = &locked;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct describe_configs_request_resource wanted = {.resource_type = (int8_t)rows[i].type,
                                                           .resource_name = str_of(rows[i].name)};
        struct describe_configs_request description = {.resources = &wanted, .resources_count = 1};
        struct incremental_alter_configs_request_alter_configs_resource changed = {
            .resource_type = (int8_t)rows[i].type, .resource_name = str_of(rows[i].name)};
        struct incremental_alter_configs_request alteration = {.resources = &changed, .resources_count = 1};

        run_handler(f, api_handle_describe_configs, ACL_DESCRIBE_CONFIGS, &description,
                    sizeof captured.described);
        assert_int_equal(captured.described.results[0].error_code, rows[i].error);
        run_handler(f, api_handle_alter_configs, ACL_ALTER_CONFIGS, &alteration, sizeof captured.altered);
        assert_int_equal(captured.altered.responses[0].error_code, rows[i].error);
    }
}

int main(void)
{
#define ROW(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        ROW(topics_stay_as_they_are_without_permission),
        ROW(permission_for_the_cluster_is_enough_to_create_and_delete),
        ROW(settings_are_refused_with_the_error_of_their_resource),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
