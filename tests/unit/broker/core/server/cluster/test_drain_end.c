/* Which cordons the brokers remove by themselves. */
#include "broker/core/server/cluster/drain_end.h"

#include "protocol/drain_settings.h"
#include "tests/harness/c/metadata_operations.h"
#include "tests/harness/c/temp_dir.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define NODE_ID 7

static char *root;
static struct metadata *md;
static struct arena *arena;

static int set_up(void **state)
{
    struct metadata_endpoint endpoint = {STR_LITERAL("PLAINTEXT"), STR_LITERAL("127.0.0.1"), 9092, 0};
    struct uuid directory = {.bytes = {1, 2, 3}};
    const struct metadata_registration registration = {
        .endpoints = &endpoint, .endpoint_count = 1, .directories = &directory, .directory_count = 1};
    struct metadata_settings settings = {.clock = &real_clock,
                                         .files = &posix_files,
                                         .cluster_id = "abcdefghijklmnopqrstuv",
                                         .node_id = NODE_ID};
    char *text = NULL;

    (void)state;
    settings.dir = root = temp_dir_make();
    arena = arena_new(1u << 20);
    assert_int_equal(metadata_open(&settings, &md, &text), PST_OK);
    metadata_register(md, &registration, metadata_op_new());
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    metadata_close(md);
    arena_free(arena);
    temp_dir_remove(root);
    return 0;
}

static void store(const char *node, const char *key, const char *value)
{
    const struct metadata_config config = {str_of(key), str_of(value)};

    metadata_store_configs(md, METADATA_RESOURCE_BROKER, str_of(node), &config, 1, arena, metadata_op_new());
    assert_int_equal(metadata_op_error(), KAFKA_NONE);
}

static void drain(const char *node)
{
    store(node, CORDON_KEY, CORDON_ALL);
    store(node, DRAINED_KEY, "true");
}

static bool is_stored(const char *node, const char *key)
{
    const struct metadata_image *image = metadata_acquire(md);
    bool is_set = !str_is_null(metadata_config_get(
        metadata_configs_find(image, METADATA_RESOURCE_BROKER, str_of(node)), str_of(key)));

    metadata_release(image);
    return is_set;
}

static void follow(void)
{
    const struct metadata_image *image = metadata_acquire(md);
    struct drain_end end = {.metadata = md};

    assert_int_equal(workers_new("control", 1, &end.control), PST_OK);
    drain_end_follow(&end, image, NULL);
    metadata_release(image);
    workers_drain(end.control);
    workers_free(end.control);
}

static void only_the_drains_of_removed_brokers_end(void **state)
{
    (void)state;
    drain("7");
    drain("8");
    drain("9");
    follow();
    assert_true(is_stored("7", CORDON_KEY) && is_stored("7", DRAINED_KEY));
    assert_false(is_stored("8", CORDON_KEY) || is_stored("8", DRAINED_KEY));
    assert_false(is_stored("9", CORDON_KEY) || is_stored("9", DRAINED_KEY));
}

static void the_operators_cordon_stays(void **state)
{
    (void)state;
    store("8", CORDON_KEY, CORDON_ALL);
    drain("9");
    store("9", CORDON_KEY, "/disk1");
    follow();
    assert_true(is_stored("8", CORDON_KEY) && is_stored("9", CORDON_KEY));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(only_the_drains_of_removed_brokers_end, set_up, tear_down),
        cmocka_unit_test_setup_teardown(the_operators_cordon_stays, set_up, tear_down),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
