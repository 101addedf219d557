/* Per-listener settings and their precedence. */
#include "broker/core/options/listener_options.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

struct fixture {
    struct broker_options options;
    struct buf messages;
};

static int setup(void **state)
{
    static struct fixture fixture;

    assert_int_equal(options_init(&fixture.options), PST_OK);
    buf_init(&fixture.messages, 65536);
    *state = &fixture;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *fixture = *state;

    options_free(&fixture->options);
    buf_free(&fixture->messages);
    return 0;
}

/* Sets an option. Returns the messages, which are valid until the next call. */
static const char *set(struct fixture *fixture, const char *key, const char *value, enum pst_status expected)
{
    buf_reset(&fixture->messages);
    assert_int_equal(options_set(&fixture->options, key, value, "file:7", &fixture->messages), expected);
    buf_put_u8(&fixture->messages, 0);
    return (const char *)fixture->messages.at;
}

static void a_listener_setting_overrides_the_general_one(void **state)
{
    struct fixture *fixture = *state;
    const struct broker_options *options = &fixture->options;

    assert_string_equal(listener_option(options, "INSIDE", NULL, "ssl.keystore.location"), "");
    assert_string_equal(set(fixture, "ssl.keystore.location", "/all", PST_OK), "");
    assert_string_equal(set(fixture, "listener.name.inside.ssl.keystore.location", " /inside ", PST_OK), "");
    assert_string_equal(listener_option(options, "INSIDE", NULL, "ssl.keystore.location"), "/inside");
    assert_string_equal(listener_option(options, "OUTSIDE", NULL, "ssl.keystore.location"), "/all");
    set(fixture, "listener.name.inside.ssl.keystore.location", "", PST_OK);
    assert_string_equal(listener_option(options, "INSIDE", NULL, "ssl.keystore.location"), "");
}

static void a_mechanism_setting_overrides_both(void **state)
{
    struct fixture *fixture = *state;
    const struct broker_options *options = &fixture->options;

    set(fixture, "connections.max.reauth.ms", "1", PST_OK);
    assert_int_equal(listener_number(options, "A", "PLAIN", "connections.max.reauth.ms"), 1);
    set(fixture, "listener.name.a.connections.max.reauth.ms", "2", PST_OK);
    assert_int_equal(listener_number(options, "A", "PLAIN", "connections.max.reauth.ms"), 2);
    set(fixture, "listener.name.a.plain.connections.max.reauth.ms", "3", PST_OK);
    assert_int_equal(listener_number(options, "A", "PLAIN", "connections.max.reauth.ms"), 3);
    assert_int_equal(listener_number(options, "A", "SCRAM-SHA-256", "connections.max.reauth.ms"), 2);
    assert_int_equal(listener_number(options, "A", NULL, "connections.max.reauth.ms"), 2);
    /* not a per-mechanism setting */
    set(fixture, "listener.name.a.plain.ssl.allow.dn.changes", "true", PST_OK);
    assert_int_equal(listener_number(options, "A", "PLAIN", "ssl.allow.dn.changes"), 0);
}

static void jaas_settings_need_a_mechanism_prefix(void **state)
{
    struct fixture *fixture = *state;
    const struct broker_options *options = &fixture->options;

    assert_non_null(strstr(set(fixture, "sasl.jaas.config", "one", PST_OK), "has no effect"));
    assert_non_null(strstr(set(fixture, "listener.name.a.sasl.jaas.config", "two", PST_OK), "has no effect"));
    assert_string_equal(listener_option(options, "A", "SCRAM-SHA-256", "sasl.jaas.config"), "");
    assert_string_equal(set(fixture, "listener.name.a.scram-sha-256.sasl.jaas.config", "three", PST_OK), "");
    assert_string_equal(listener_option(options, "A", "SCRAM-SHA-256", "sasl.jaas.config"), "three");
    assert_string_equal(listener_option(options, "A", NULL, "sasl.jaas.config"), "");
}

static void listener_settings_are_validated(void **state)
{
    struct fixture *fixture = *state;

    assert_non_null(strstr(set(fixture, "listener.name.a.ssl.keystore.type", "PKCS11", PST_INVALID),
                           "error: file:7: listener.name.a.ssl.keystore.type=PKCS11: expected one of: JKS"));
    assert_non_null(strstr(set(fixture, "listener.name.a.ssl.keystor.type", "JKS", PST_OK),
                           "did you mean 'listener.name.a.ssl.keystore.type'?"));
    assert_non_null(strstr(set(fixture, "listener.name.a.plain.sasl.jas.config", "x", PST_OK),
                           "did you mean 'listener.name.a.plain.sasl.jaas.config'?"));
    assert_non_null(strstr(set(fixture, "listener.name.a.num.partitions", "5", PST_OK),
                           "num.partitions cannot be set per listener"));
}

static void a_copy_has_its_own_listener_settings(void **state)
{
    struct fixture *fixture = *state;
    struct broker_options copy;

    assert_int_equal(options_init(&copy), PST_OK);
    set(fixture, "listener.name.a.ssl.keystore.location", "/one", PST_OK);
    set(fixture, "listener.name.a.max.connections", "5", PST_OK);
    assert_int_equal(options_copy(&copy, &fixture->options), PST_OK);
    set(fixture, "listener.name.a.ssl.keystore.location", "/two", PST_OK);
    assert_string_equal(listener_option(&copy, "A", NULL, "ssl.keystore.location"), "/one");
    assert_int_equal(listener_number(&copy, "A", NULL, "max.connections"), 5);
    options_free(&copy);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(a_listener_setting_overrides_the_general_one), TEST(a_mechanism_setting_overrides_both),
        TEST(jaas_settings_need_a_mechanism_prefix),        TEST(listener_settings_are_validated),
        TEST(a_copy_has_its_own_listener_settings),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
