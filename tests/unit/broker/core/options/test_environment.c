/* Options from environment variables, as Kafka's container images read them. */
#include "broker/core/options/environment.h"

#include "common/array_length.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#define MESSAGES_BYTES_MAX 65536

struct fixture {
    struct broker_options options;
    struct buf messages;
};

static int setup(void **state)
{
    static struct fixture fixture;

    assert_int_equal(options_init(&fixture.options), PST_OK);
    buf_init(&fixture.messages, MESSAGES_BYTES_MAX);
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

static enum pst_status read_all(struct fixture *fixture, char *const *variables)
{
    struct environment *environment = environment_new(variables, &fixture->options, &fixture->messages);
    enum pst_status status;

    assert_non_null(environment);
    status = environment_read(environment);
    environment_free(environment);
    return status;
}

/* Returns the messages, which are valid until the next call. */
static const char *read_one(struct fixture *fixture, const char *variable, enum pst_status expected)
{
    char *const variables[] = {(char *)variable, NULL};

    buf_reset(&fixture->messages);
    assert_int_equal(read_all(fixture, variables), expected);
    buf_put_u8(&fixture->messages, 0);
    return (const char *)fixture->messages.at;
}

static void a_name_becomes_a_key_by_kafkas_rule(void **state)
{
    struct fixture *fixture = *state;

    assert_string_equal(read_one(fixture, "KAFKA_LOG_RETENTION_MS=1234", PST_OK), "");
    assert_int_equal(fixture->options.log_retention_ms, 1234);
    assert_string_equal(read_one(fixture, "KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://a:1", PST_OK), "");
    assert_string_equal(fixture->options.advertised_listeners, "PLAINTEXT://a:1");
    /* Bitnami's prefix */
    assert_string_equal(read_one(fixture, "KAFKA_CFG_LISTENERS=SASL_SSL://:1", PST_OK), "");
    assert_string_equal(fixture->options.listeners, "SASL_SSL://:1");
    /* no option has these characters, so the warning shows the key that was derived */
    assert_non_null(strstr(read_one(fixture, "KAFKA_A__B_C___D____E=1", PST_OK), "a_b.c-d-.e"));
}

static void single_underscores_find_the_listener_and_the_mechanism(void **state)
{
    static const char *const keys[] = {
        "listener.name.sasl_ssl.ssl.client.auth", "listener.name.my.ssl.client.auth",
        "listener.name.my_ssl.ssl.keystore.type", "listener.name.my_ssl.scram-sha-512.sasl.jaas.config"};
    struct fixture *fixture = *state;
    char *const variables[] = {"KAFKA_LISTENER_NAME_SASL_SSL_SSL_CLIENT_AUTH=required",
                               "KAFKA_LISTENER_NAME_MY_SSL_CLIENT_AUTH=required",
                               "KAFKA_CFG_LISTENER_NAME_MY_SSL_SSL_KEYSTORE_TYPE=PEM",
                               "KAFKA_LISTENER_NAME_MY_SSL_SCRAM_SHA_512_SASL_JAAS_CONFIG=x",
                               "KAFKA_LISTENERS=MY://:1,MY_SSL://:2",
                               NULL};

    assert_int_equal(read_all(fixture, variables), PST_OK);
    for (size_t i = 0; i < sizeof keys / sizeof keys[0]; i++)
        assert_non_null(options_find_listener_setting(&fixture->options, str_of(keys[i])));
}

static void unrelated_variables_are_ignored(void **state)
{
    static const char *const names[] = {
        "HOME=/",
        "PENSTOCK_LOG_RETENTION_MS=1",
        "KAFKA_PORT=tcp://10.0.0.1:9092",
        "KAFKA_PORT_9092_TCP_ADDR=10.0.0.1",
        "KAFKA_UI_SERVICE_HOST=10.0.0.2",
        "KAFKA_WITHOUT_VALUE",
    };

    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
        assert_string_equal(read_one(*state, names[i], PST_OK), "");
}

static void every_bad_value_is_named_by_its_variable(void **state)
{
    struct fixture *fixture = *state;
    char *const variables[] = {"KAFKA_NUM_PARTITIONS=many", "KAFKA_NODE_ID=7", "KAFKA_LOG_RETENTION_MS=long",
                               NULL};
    const char *text;

    assert_int_equal(read_all(fixture, variables), PST_INVALID);
    buf_put_u8(&fixture->messages, 0);
    text = (const char *)fixture->messages.at;
    assert_non_null(strstr(text, "KAFKA_NUM_PARTITIONS"));
    assert_non_null(strstr(text, "KAFKA_LOG_RETENTION_MS"));
    assert_int_equal(fixture->options.node_id, 7);
}

static void a_value_has_the_escapes_of_a_properties_file(void **state)
{
    static const char *const cases[][3] = {
        /* the variable, the setting, the message */
        {"a\\\\,b", "a\\,b", "note: "},
        {"a;\\\n   b;\\\r\n\tc", "a;b;c", "note: "},
        {"a\\n\\r\\t\\f\\u00e9\\ \\\"\\'\\=\\:", "a\n\r\t\f\xc3\xa9 \"'=:", "note: "},
        {"\\#\\!\\ud83d\\ude00", "#!\xf0\x9f\x98\x80", "note: "},
        {"a\nb\\\\", "a\nb\\", "note: "},
        {"a\nb", "a\nb", ""},
    };
    struct fixture *fixture = *state;

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        const char *messages;
        char variable[128];

        snprintf(variable, sizeof variable, "KAFKA_SSL_KEYSTORE_KEY=tulip%s", cases[i][0]);
        messages = read_one(fixture, variable, PST_OK);
        assert_string_equal(fixture->options.ssl_keystore_key + strlen("tulip"), cases[i][1]);
        assert_true(text_starts_with(messages, cases[i][2]));
        assert_int_equal(strstr(messages, "KAFKA_SSL_KEYSTORE_KEY") != NULL, cases[i][2][0] != '\0');
        assert_null(strstr(messages, "tulip"));
    }
    assert_string_equal(read_one(fixture, "KAFKA_PENSTOCK_TIER_SECRET_ACCESS_KEY=a\\nb", PST_OK), "");
    assert_string_equal(fixture->options.tier_secret_access_key, "a\\nb");
    assert_string_equal(read_one(fixture, "KAFKA_SCHEMA_REGISTRY_SSL_KEY_PASSWORD=a\\nb", PST_OK), "");
}

static void every_setting_of_kafka_has_the_same_escapes(void **state)
{
    struct fixture *fixture = *state;
    const struct broker_options *options = &fixture->options;
    char *const variables[] = {
        "KAFKA_SUPER_USERS=User\\:CN\\=a\\\\,b;\\\n User:CORP\\\\tom",
        "KAFKA_SSL_PRINCIPAL_MAPPING_RULES=RULE:^CN=.*\\\\wa$/CORP\\\\\\\\$0/,\\nRULE:M\\u00fc/m/",
        "KAFKA_CFG_SASL_KERBEROS_PRINCIPAL_TO_LOCAL_RULES=RULE:[1\\:$1](CORP\\\\\\\\web)",
        "KAFKA_SSL_KEYSTORE_PASSWORD=x\\\\7\\=",
        "KAFKA_LOGS_DIRS=/a\\\\b",
        "KAFKA_CONFIG_PROVIDERS_ENV_PARAM_ALLOWLIST_PATTERN=^(\\\\w+|A\\\\\\\\b)$",
        NULL};

    assert_int_equal(read_all(fixture, variables), PST_OK);
    assert_string_equal(options->super_users, "User:CN=a\\,b;User:CORP\\tom");
    assert_string_equal(options->ssl_principal_mapping_rules,
                        "RULE:^CN=.*\\wa$/CORP\\\\$0/,\nRULE:M\xc3\xbc/m/");
    assert_string_equal(options->sasl_kerberos_principal_to_local_rules, "RULE:[1:$1](CORP\\\\web)");
    assert_string_equal(options->ssl_keystore_password, "x\\7=");
    assert_string_equal(options->log_dirs, "/a\\b");
    assert_string_equal(options_written(options, "config.providers.env.param.allowlist.pattern"),
                        "^(\\w+|A\\\\b)$");
}

static void a_backslash_that_java_would_drop_is_refused(void **state)
{
    static const char *const names[] = {"SSL_PRINCIPAL_MAPPING_RULES", "SUPER_USERS", "SSL_KEY_PASSWORD",
                                        "LOGS_DIRS", "CFG_BROKER_RACK"};
    static const char *const endings[] = {"\\w",   "\\$1",    "\\,b",       "\\.\\d", "\\users",
                                          "\\u12", "\\u0000", "\\\xc3\xa9", "\\"};

    for (size_t i = 0; i < ARRAY_LENGTH(names); i++) {
        for (size_t k = 0; k < ARRAY_LENGTH(endings); k++) {
            const char *messages;
            char text[128];

            snprintf(text, sizeof text, "KAFKA_%s=tulip\\\\%s", names[i], endings[k]);
            messages = read_one(*state, text, PST_INVALID);
            snprintf(text, sizeof text, "error: KAFKA_%s: the backslash at byte 8 ", names[i]);
            assert_true(text_starts_with(messages, text));
            assert_non_null(strstr(messages, "double it"));
            assert_null(strstr(messages, "tulip"));
        }
    }
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(a_name_becomes_a_key_by_kafkas_rule),
        TEST(single_underscores_find_the_listener_and_the_mechanism),
        TEST(a_value_has_the_escapes_of_a_properties_file),
        TEST(every_setting_of_kafka_has_the_same_escapes),
        TEST(a_backslash_that_java_would_drop_is_refused),
        TEST(unrelated_variables_are_ignored),
        TEST(every_bad_value_is_named_by_its_variable),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
