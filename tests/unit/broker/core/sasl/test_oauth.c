/* Signed and unsecured bearer tokens are accepted and refused as by Apache Kafka. */
#include "broker/core/sasl/sasl_oauth.h"
#include "tests/harness/c/lines.h"
#include "tests/harness/c/temp_dir.h"

#include <jansson.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#define VECTORS          "tests/vectors/security/"
#define NOW_MS           INT64_C(1800000000000)
#define REASON_BYTES_MAX 4096
#define MEMORY_BYTES_MAX (4u << 20)

static struct str text_of(json_t *line, const char *key)
{
    json_t *value = json_object_get(line, key);

    return str_of_bytes(json_string_value(value), json_string_length(value));
}

static enum sasl_outcome take(struct sasl_exchange *exchange, struct str token, struct sasl_step *step,
                              struct buf *response)
{
    char *exact = malloc(token.length + 1); /* so that a sanitizer sees overreads */
    enum sasl_outcome outcome;

    memcpy(exact, token.at, token.length);
    buf_reset(response);
    *step = (struct sasl_step){.response = response, .now_ms = NOW_MS};
    outcome = exchange->step(exchange, str_of_bytes(exact, token.length), step);
    free(exact);
    return outcome;
}

/* ---- unsecured ---- */

/* Creates the unsecured validator with these JAAS options. */
static struct sasl_mechanism *unsecured(json_t *options)
{
    struct jaas_option list[8];
    struct jaas_module module = {.options = list};
    struct oauth_tokens *tokens;
    struct sasl_mechanism *mechanism;
    struct buf reason;
    const char *name;
    json_t *value;

    json_object_foreach(options, name, value) list[module.option_count++] =
        (struct jaas_option){str_of(name), str_of(json_string_value(value))};
    buf_init(&reason, REASON_BYTES_MAX);
    assert_int_equal(oauth_unsecured_new(&module, &tokens, &reason), PST_OK);
    assert_int_equal(sasl_oauth_new(tokens, &mechanism), PST_OK);
    return mechanism;
}

static void unsecured_line(char *text, size_t length, void *arg)
{
    json_t *line = json_loadb(text, length, 0, NULL);
    struct sasl_mechanism *mechanism = unsecured(json_object_get(line, "options"));
    struct sasl_exchange *exchange = mechanism->begin(mechanism);
    struct str principal = text_of(line, "principal");
    struct str then = text_of(line, "then");
    enum sasl_outcome outcome;
    struct sasl_step step;
    struct buf response;

    (void)arg;
    assert_int_equal(json_integer_value(json_object_get(line, "now_ms")), NOW_MS);
    buf_init(&response, MEMORY_BYTES_MAX);
    outcome = take(exchange, text_of(line, "client_response"), &step, &response);
    if (outcome != (!str_is_null(principal) ? SASL_DONE : !str_is_null(then) ? SASL_CONTINUE : SASL_REFUSED))
        fail_msg("%s\n%d %.*s", text, outcome, STR_FORMAT(buf_view(&response)));
    if (outcome == SASL_DONE) {
        int64_t expires_ms = json_integer_value(json_object_get(line, "expires_ms"));

        assert_int_equal(response.length, 0);
        assert_true(str_equal(step.user, str_of_bytes(principal.at + 5, principal.length - 5)));
        assert_true(expires_ms > NOW_MS ? step.valid_to_ms == expires_ms : step.valid_to_ms > NOW_MS);
    }
    if (outcome == SASL_CONTINUE) {
        assert_true(str_equal(buf_view(&response), text_of(line, "answer")));
        assert_int_equal(take(exchange, STR_LITERAL("\x01"), &step, &response), SASL_REFUSED);
        assert_non_null(strstr(then.at, json_string_value(json_object_get(line, "answer"))));
        assert_true(str_equal(buf_view(&response), text_of(line, "answer")));
    }
    exchange->end(exchange);
    mechanism->free(mechanism);
    buf_free(&response);
    json_decref(line);
}

static void unsecured_tokens_are_validated_as_by_kafka(void **state)
{
    (void)state;
    assert_int_equal(lines_each(VECTORS "oauth-unsecured.jsonl", unsecured_line, NULL), 52);
}

/* ---- signed ---- */

static struct jwks_source *keys_in(const char *path)
{
    struct jwks_source_settings settings = {.refresh_ms = 1000};
    struct jwks_source *keys;
    struct buf reason;
    char url[4096];

    buf_init(&reason, REASON_BYTES_MAX);
    snprintf(url, sizeof url, "file:%s", path);
    settings.url = url;
    if (jwks_source_new(&settings, &keys, &reason) != PST_OK || jwks_source_start(keys, &reason) != PST_OK)
        fail_msg("%.*s", STR_FORMAT(buf_view(&reason)));
    return keys;
}

static const char *setting(json_t *settings, const char *name, const char *initial)
{
    json_t *value = json_object_get(settings, name);

    return value == NULL ? initial : json_string_value(value);
}

static void signed_line(char *text, size_t length, void *arg)
{
    json_t *line = json_loadb(text, length, 0, NULL);
    json_t *wanted = json_object_get(line, "settings");
    struct str principal = text_of(line, "principal");
    struct str token = text_of(line, "token");
    char *exact = malloc(token.length);
    struct arena *arena = arena_new(MEMORY_BYTES_MAX);
    struct oauth_settings settings = {
        .audience =
            json_object_get(wanted, "sasl.oauthbearer.expected.audience") == NULL ? "" : "kafka,brokers",
        .issuer = setting(wanted, "sasl.oauthbearer.expected.issuer", ""),
        .user_claim = setting(wanted, "sasl.oauthbearer.sub.claim.name", "sub"),
        .scope_claim = "scope",
        .clock_skew_ms = 30000};
    struct oauth_tokens *tokens;
    struct oauth_grant grant;
    bool fine;

    (void)arg;
    memcpy(exact, token.at, token.length);
    assert_int_equal(oauth_signed_new(&settings, keys_in(VECTORS "oauth-jwks.json"), &tokens), PST_OK);
    fine = tokens->check(tokens, str_of_bytes(exact, token.length), NOW_MS, arena, &grant);
    if (strcmp(settings.user_claim, "email") == 0) /* the token lacks email_verified, which Kafka ignores */
        assert_false(fine);
    else if (fine != !str_is_null(principal))
        fail_msg("%s", text_of(line, "why").at);
    if (fine) {
        assert_true(str_equal(grant.user, str_of_bytes(principal.at + 5, principal.length - 5)));
        assert_int_equal(grant.expires_ms, json_integer_value(json_object_get(line, "expires_ms")));
    }
    tokens->free(tokens);
    arena_free(arena);
    free(exact);
    json_decref(line);
}

static void signed_tokens_are_validated_as_by_kafka(void **state)
{
    (void)state;
    assert_int_equal(lines_each(VECTORS "oauth-signed.jsonl", signed_line, NULL), 46);
}

static void a_key_set_may_hold_unusable_keys(void **state)
{
    static const struct {
        const char *text;
        enum pst_status status;
    } rows[] = {
        {"{\"keys\":[%s,{\"kty\":\"oct\",\"k\":\"AAAA\"},{\"kty\":\"RSA\",\"n\":\"AQAB\",\"e\":\"AQAB\"}],"
         "\"x\":[{\"y\":[[]]}]}",
         PST_OK},
        {"{\"keys\":[{\"kty\":\"oct\",\"k\":\"AAAA\"}]}", PST_OK},
        {"{\"keys\":[%s,{\"kty\":\"RSA\"", PST_INVALID},
        {"{\"keys\":[%s]} x", PST_INVALID},
        {"{\"key\":[%s]}", PST_INVALID},
        {"{\"keys\":{}}", PST_INVALID},
        {"[]", PST_INVALID},
        {"", PST_INVALID},
    };
    const char *curve_key = "{\"kty\":\"EC\",\"kid\":\"ec\",\"x5c\":[\"a\"],\"crv\":\"P-256\","
                            "\"x\":\"KRqNw-Ac7Nh3aC_l18Kjz_J5T4acunUUYOepMp0rIlo\","
                            "\"y\":\"J5C5Z_ocHQ8WHKa6fagb4IZyDR6WEcjQTDfQgMeX7KA\"}";

    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct jwks *keys = NULL;
        struct buf reason;
        char text[4096];

        buf_init(&reason, REASON_BYTES_MAX);
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wformat-nonliteral"
        snprintf(text, sizeof text, rows[i].text, curve_key);
#pragma GCC diagnostic pop
        if (jwks_parse(str_of(text), &keys, &reason) != rows[i].status)
            fail_msg("%s: %.*s", text, STR_FORMAT(buf_view(&reason)));
        assert_true((reason.length == 0) == (rows[i].status == PST_OK));
        jwks_unref(keys);
        buf_free(&reason);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(unsecured_tokens_are_validated_as_by_kafka),
        cmocka_unit_test(signed_tokens_are_validated_as_by_kafka),
        cmocka_unit_test(a_key_set_may_hold_unusable_keys),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
