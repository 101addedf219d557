/* Validation of the SASL settings at startup. */
#include "broker/core/sasl/logins.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define PREFIX  "listener.name.clients."
#define KAFKA   "org.apache.kafka.common.security."
#define HANDLER PREFIX "oauthbearer.sasl.server.callback.handler.class"
#define OAUTH   KAFKA "oauthbearer."

static const struct listener_addresses listeners = {
    .at = {{.name = "ADMIN", .protocol = LISTENER_PLAINTEXT},
           {.name = "CLIENTS", .protocol = LISTENER_SASL_PLAINTEXT}},
    .count = 2};

struct setting {
    const char *key;
    const char *value;
};

static struct broker_options options_with(const struct setting *settings, size_t count)
{
    struct broker_options options;
    struct buf messages;

    buf_init(&messages, 1u << 20);
    assert_int_equal(options_init(&options), PST_OK);
    for (size_t i = 0; i < count && settings[i].key != NULL; i++) {
        if (options_set(&options, settings[i].key, settings[i].value, "here", &messages) != PST_OK)
            fail_msg("%.*s", STR_FORMAT(buf_view(&messages)));
    }
    buf_free(&messages);
    return options;
}

static void invalid_settings_are_refused_by_name(void **state)
{
    static const struct {
        struct setting settings[3];
        const char *message;
    } rows[] = {
        {{{NULL, NULL}}, "error: sasl.enabled.mechanisms=GSSAPI: listener CLIENTS: "},
        {{{PREFIX "sasl.enabled.mechanisms", "plain"}}, "error: sasl.enabled.mechanisms=plain: "},
        {{{PREFIX "sasl.enabled.mechanisms", ""}}, "error: sasl.enabled.mechanisms: empty"},
        {{{PREFIX "sasl.enabled.mechanisms", "PLAIN"}}, "error: " PREFIX "plain.sasl.jaas.config: missing"},
        {{{PREFIX "sasl.enabled.mechanisms", "PLAIN"},
          {PREFIX "plain.sasl.jaas.config", KAFKA "plain.PlainLoginModule required user_a=\"b\""}},
         "error: " PREFIX "plain.sasl.jaas.config: the semicolon"},
        {{{PREFIX "sasl.enabled.mechanisms", "PLAIN"},
          {PREFIX "plain.sasl.jaas.config", KAFKA "scram.ScramLoginModule required;"}},
         "error: " PREFIX "plain.sasl.jaas.config: the login module must be " KAFKA "plain.PlainLoginModule"},
        {{{PREFIX "sasl.enabled.mechanisms", "SCRAM-SHA-512"},
          {PREFIX "scram-sha-512.sasl.server.callback.handler.class", "com.example.Ldap"}},
         "error: " PREFIX "scram-sha-512.sasl.server.callback.handler.class: com.example.Ldap"},
        {{{PREFIX "sasl.enabled.mechanisms", "OAUTHBEARER"}}, "error: " HANDLER ": it must be"},
        {{{PREFIX "sasl.enabled.mechanisms", "OAUTHBEARER"},
          {HANDLER, OAUTH "OAuthBearerValidatorCallbackHandler"}},
         "error: " PREFIX "oauthbearer.sasl.oauthbearer.jwks.endpoint.url: missing"},
        {{{PREFIX "sasl.enabled.mechanisms", "OAUTHBEARER"},
          {HANDLER, OAUTH "OAuthBearerValidatorCallbackHandler"},
          {"sasl.oauthbearer.jwks.endpoint.url", "ftp://example.com/"}},
         "error: " PREFIX "oauthbearer.sasl.oauthbearer.jwks.endpoint.url: expected"},
        {{{PREFIX "sasl.enabled.mechanisms", "OAUTHBEARER"},
          {HANDLER, OAUTH "internals.unsecured.OAuthBearerUnsecuredValidatorCallbackHandler"},
          {PREFIX "oauthbearer.sasl.jaas.config",
           OAUTH "OAuthBearerLoginModule required unsecuredValidatorAllowableClockSkewMs=\"x\";"}},
         "error: " PREFIX "oauthbearer.sasl.jaas.config: unsecured"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct broker_options options = options_with(rows[i].settings, 3);
        struct logins *logins;
        struct buf messages;

        buf_init(&messages, 1u << 20);
        assert_int_equal(logins_new(&options, &listeners, &logins, &messages), PST_INVALID);
        if (messages.length < strlen(rows[i].message) ||
            memcmp(messages.at, rows[i].message, strlen(rows[i].message)) != 0 ||
            messages.at[messages.length - 1] != '\n')
            fail_msg("%s\n%.*s", rows[i].message, STR_FORMAT(buf_view(&messages)));
        buf_free(&messages);
        options_free(&options);
    }
}

static void each_listener_has_its_mechanisms(void **state)
{
    const struct setting settings[] = {
        {PREFIX "sasl.enabled.mechanisms", "PLAIN, SCRAM-SHA-256,PLAIN"},
        {PREFIX "plain.sasl.jaas.config",
         KAFKA "plain.PlainLoginModule required user_a=\"b\" \"user_*\"=\"c\";"},
        {PREFIX "plain.sasl.server.callback.handler.class",
         KAFKA "plain.internals.PlainServerCallbackHandler"},
        {PREFIX "plain.connections.max.reauth.ms", "5000"},
    };
    struct broker_options options = options_with(settings, sizeof settings / sizeof settings[0]);
    const struct listener_logins *clients;
    struct principal *principal;
    const char *refusal;
    struct logins *logins;
    struct buf messages;

    (void)state;
    buf_init(&messages, 1u << 20);
    assert_int_equal(logins_new(&options, &listeners, &logins, &messages), PST_OK);
    assert_int_equal(logins_start(logins, &messages), PST_OK);
    assert_int_equal(messages.length, 0);
    assert_false(logins_of_listener(logins, 0)->needed);
    clients = logins_of_listener(logins, 1);
    assert_true(clients->needed);
    assert_int_equal(clients->mechanism_count, 2);
    assert_int_equal(clients->failure_delay_ms, 100);
    assert_int_equal(logins_find(clients, STR_LITERAL("PLAIN"))->session_ms_max, 5000);
    assert_int_equal(logins_find(clients, STR_LITERAL("SCRAM-SHA-256"))->session_ms_max, 0);
    assert_null(logins_find(clients, STR_LITERAL("SCRAM-SHA-512")));
    assert_null(logins_check_password(logins, 1, STR_LITERAL("a"), STR_LITERAL("a"), STR_LITERAL("h"),
                                      &refusal, &(int64_t){0}));
    assert_null(logins_check_password(logins, 1, STR_LITERAL("*"), STR_LITERAL("c"), STR_LITERAL("h"),
                                      &refusal, &(int64_t){0}));
    principal = logins_check_password(logins, 1, STR_LITERAL("a"), STR_LITERAL("b"), STR_LITERAL("h"),
                                      &refusal, &(int64_t){0});
    assert_true(str_equal_text(principal->name, "a") && str_equal_text(principal->host, "h"));
    principal_unref(principal);
    assert_null(logins_check_token(logins, 1, STR_LITERAL("a"), STR_LITERAL("h"), NULL, &refusal));
    logins_free(logins);
    options_free(&options);
}

static void missing_keys_are_reported_with_their_url(void **state)
{
    const struct setting settings[] = {
        {PREFIX "sasl.enabled.mechanisms", "OAUTHBEARER"},
        {HANDLER, OAUTH "OAuthBearerValidatorCallbackHandler"},
        {PREFIX "oauthbearer.sasl.oauthbearer.jwks.endpoint.url", "file:///nowhere/keys.json"},
        {"sasl.oauthbearer.expected.issuer", "us"},
    };
    const struct str expected =
        STR_LITERAL("error: " PREFIX
                    "oauthbearer.sasl.oauthbearer.jwks.endpoint.url=file:///nowhere/keys.json: not found\n");
    struct broker_options options = options_with(settings, sizeof settings / sizeof settings[0]);
    struct logins *logins;
    struct buf messages;

    (void)state;
    buf_init(&messages, 1u << 20);
    assert_int_equal(logins_new(&options, &listeners, &logins, &messages), PST_OK);
    assert_int_equal(logins_start(logins, &messages), PST_NOT_FOUND);
    if (!str_equal(buf_view(&messages), expected))
        fail_msg("%.*s", STR_FORMAT(buf_view(&messages)));
    buf_free(&messages);
    logins_free(logins);
    options_free(&options);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(invalid_settings_are_refused_by_name),
        cmocka_unit_test(each_listener_has_its_mechanisms),
        cmocka_unit_test(missing_keys_are_reported_with_their_url),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
