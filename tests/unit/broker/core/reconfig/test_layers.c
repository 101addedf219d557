/* The effective options, computed from a file and dynamic configs. */
#include "broker/core/metadata/image/record.h"
#include "broker/core/options/listener_options.h"
#include "broker/core/reconfig/dynamic_options.h"
#include "common/os/logger.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <sys/mman.h>
#include <unistd.h>

#include <cmocka.h>

struct fixture {
    struct broker_options file;
    struct broker_options live;
    const struct metadata_image *empty;
    struct image_change change; /* the image that is applied */
    int log_fd;
};

static int setup(void **state)
{
    static struct fixture fixture;

    assert_int_equal(options_init(&fixture.file), PST_OK);
    assert_int_equal(options_init(&fixture.live), PST_OK);
    fixture.empty = image_new();
    assert_non_null(fixture.empty);
    assert_int_equal(image_change_begin(fixture.empty, &fixture.change), PST_OK);
    fixture.log_fd = memfd_create("log", 0);
    logger_set_fd(fixture.log_fd);
    *state = &fixture;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *fixture = *state;

    logger_set_fd(STDERR_FILENO);
    close(fixture->log_fd);
    image_change_end(&fixture->change);
    metadata_release(fixture->empty);
    options_free(&fixture->file);
    options_free(&fixture->live);
    return 0;
}

static void alter(struct fixture *fixture, const char *node, const char *key, const char *value)
{
    assert_int_equal(change_set_config(&fixture->change, METADATA_RESOURCE_BROKER, str_of(node), str_of(key),
                                       str_of(value)),
                     PST_OK);
}

static void apply(struct fixture *fixture)
{
    dynamic_options_apply(&fixture->live, &fixture->file, fixture->change.next, 1);
}

static void assert_logged(const struct fixture *fixture, const char *text)
{
    char log[4096] = "";

    assert_true(pread(fixture->log_fd, log, sizeof log - 1, 0) >= 0);
    if (text == NULL)
        assert_string_equal(log, "");
    else if (strstr(log, text) == NULL)
        fail_msg("no '%s' in: %s", text, log);
}

static void broker_configs_override_cluster_defaults_which_override_the_file(void **state)
{
    struct fixture *fixture = *state;

    fixture->file.message_max_bytes = 1000;
    fixture->file.log_roll_ms = 3000;
    fixture->file.node_id = 9; /* never changes */
    alter(fixture, "", "message.max.bytes", "2000");
    alter(fixture, "1", "message.max.bytes", " 3000 ");
    alter(fixture, "", "log.cleanup.policy", "delete , compact");
    apply(fixture);
    assert_int_equal(fixture->live.message_max_bytes, 3000);
    assert_int_equal(fixture->live.log_roll_ms, 3000);
    assert_int_equal(fixture->live.node_id, 1);
    assert_string_equal(fixture->live.log_cleanup_policy, "delete,compact");
    assert_logged(fixture, NULL);
}

static void an_invalid_altered_value_is_ignored(void **state)
{
    struct fixture *fixture = *state;

    fixture->file.log_retention_ms = 5000;
    alter(fixture, "", "log.retention.ms", "0"); /* earlier versions accepted this */
    apply(fixture);
    assert_int_equal(fixture->live.log_retention_ms, 5000);
    assert_logged(fixture, "log.retention.ms=0: expected");
}

static void altered_values_that_contradict_the_file_leave_both_as_they_are_there(void **state)
{
    struct fixture *fixture = *state;

    fixture->file.log_cleaner_max_compaction_lag_ms = 50; /* lowered after the minimum was altered */
    alter(fixture, "", "log.cleaner.min.compaction.lag.ms", "100");
    alter(fixture, "", "message.max.bytes", "2000");
    apply(fixture);
    assert_int_equal(fixture->live.log_cleaner_min_compaction_lag_ms, 0);
    assert_int_equal(fixture->live.log_cleaner_max_compaction_lag_ms, 50);
    assert_int_equal(fixture->live.message_max_bytes, 2000);
    assert_logged(fixture, "log.cleaner.min.compaction.lag.ms (100) must not be above");
}

static void acls_without_an_authorizer_cause_a_warning(void **state)
{
    /* frame version, type, version; id; topic "t", literal; User:a, *; READ, ALLOW; no tags */
    static const char acl[] = "\1\22\0"
                              "0123456789abcdef"
                              "\2\2t\3\7User:a\2*\3\3";
    static const char quota[] = {1, 14, 0};
    struct fixture *fixture = *state;

    assert_int_equal(
        change_put_opaque(&fixture->change, STR_LITERAL("quota"), str_of_bytes(quota, sizeof quota), true),
        PST_OK);
    apply(fixture);
    assert_logged(fixture, NULL);
    assert_int_equal(record_apply(&fixture->change, str_of_bytes(acl, sizeof acl)), PST_OK);
    apply(fixture);
    assert_logged(fixture, "options.acls count=1");
}

static void a_listener_has_what_was_altered_for_it(void **state)
{
    struct fixture *fixture = *state;
    struct buf messages;

    buf_init(&messages, 4096);
    assert_int_equal(
        options_set(&fixture->file, "listener.name.a.ssl.keystore.location", "/old", "", &messages), PST_OK);
    assert_int_equal(options_set(&fixture->file, "listener.name.a.ssl.client.auth", "none", "", &messages),
                     PST_OK);
    assert_int_equal(options_copy(&fixture->live, &fixture->file), PST_OK);
    alter(fixture, "1", "listener.name.a.ssl.keystore.location", "/new");
    alter(fixture, "", "listener.name.a.max.connections", "5");
    alter(fixture, "1", "listener.name.a.ssl.client.auth", "requested"); /* not dynamic */
    alter(fixture, "1", "ssl.keystore.location", "/for/all");            /* dynamic only per listener */
    apply(fixture);
    assert_string_equal(listener_option(&fixture->live, "A", NULL, "ssl.keystore.location"), "/new");
    assert_string_equal(listener_option(&fixture->live, "A", NULL, "ssl.client.auth"), "none");
    assert_string_equal(listener_option(&fixture->live, "B", NULL, "ssl.keystore.location"), "");
    assert_int_equal(listener_number(&fixture->live, "A", NULL, "max.connections"), 5);
    /* the dynamic configs were deleted */
    dynamic_options_apply(&fixture->live, &fixture->file, fixture->empty, 1);
    assert_string_equal(listener_option(&fixture->live, "A", NULL, "ssl.keystore.location"), "/old");
    assert_int_equal(listener_number(&fixture->live, "A", NULL, "max.connections"), 2147483647);
    buf_free(&messages);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(broker_configs_override_cluster_defaults_which_override_the_file),
        TEST(an_invalid_altered_value_is_ignored),
        TEST(altered_values_that_contradict_the_file_leave_both_as_they_are_there),
        TEST(acls_without_an_authorizer_cause_a_warning),
        TEST(a_listener_has_what_was_altered_for_it),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
