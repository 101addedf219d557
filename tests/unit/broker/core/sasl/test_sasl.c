/* The broker's SASL mechanisms, token by token, compared with Apache Kafka's responses. */
#include "broker/core/metadata/credentials.h"
#include "broker/core/sasl/sasl_plain.h"
#include "broker/core/sasl/sasl_scram.h"
#include "tests/harness/c/lines.h"
#include "tests/harness/c/metadata_operations.h"
#include "tests/harness/c/temp_dir.h"

#include <jansson.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#define ANSWER_BYTES_MAX (1u << 20)

static struct str text_of(json_t *line, const char *key)
{
    json_t *value = json_object_get(line, key);

    return str_of_bytes(json_string_value(value), json_string_length(value));
}

/* Sends one token. The caller frees the response. */
static enum sasl_outcome take(struct sasl_exchange *exchange, struct str token, struct sasl_step *step,
                              struct buf *response)
{
    buf_init(response, ANSWER_BYTES_MAX);
    *step = (struct sasl_step){.response = response};
    return exchange->step(exchange, token, step);
}

/* ---- PLAIN ---- */

static void plain_line(char *text, size_t length, void *arg)
{
    struct sasl_mechanism *plain = arg;
    struct sasl_exchange *exchange = plain->begin(plain);
    json_t *line = json_loadb(text, length, 0, NULL);
    struct str hex = text_of(line, "token");
    size_t token_length;
    uint8_t *token = hex_decode(hex.at, hex.length, &token_length);
    enum sasl_outcome outcome;
    struct sasl_step step;
    struct buf response;

    outcome = take(exchange, str_of_bytes(token, token_length), &step, &response);
    if (json_object_get(line, "error") == NULL) {
        assert_int_equal(outcome, SASL_DONE);
        assert_true(str_equal(step.user, text_of(line, "user")));
        assert_int_equal(response.length, 0);
    } else if (outcome != SASL_REFUSED || !str_equal(buf_view(&response), text_of(line, "message"))) {
        fail_msg("%s\n%.*s", text, STR_FORMAT(buf_view(&response)));
    }
    exchange->end(exchange);
    buf_free(&response);
    free(token);
    json_decref(line);
}

static void plain_responds_as_kafka_does(void **state)
{
    const struct str accounts =
        STR_LITERAL("PlainLoginModule required username=\"admin\" user_alice=\"alice-secret\" "
                    "user_empty=\"\" \"user_b c\"=\"d\" user_å=\"ø\" user_=\"x\";");
    struct arena *arena = arena_new(1u << 20);
    struct jaas_module module;
    struct sasl_mechanism *plain;
    struct buf reason;

    (void)state;
    buf_init(&reason, 1024);
    assert_int_equal(jaas_parse(accounts, arena, &module, &reason), PST_OK);
    assert_int_equal(sasl_plain_new(&module, &plain), PST_OK);
    arena_free(arena);
    assert_int_equal(lines_each("tests/vectors/security/plain.jsonl", plain_line, plain), 19);
    assert_false(sasl_plain_check(plain, STR_LITERAL("admin"), STR_LITERAL("")));
    assert_false(sasl_plain_check(plain, STR_LITERAL(""), STR_LITERAL("x")));
    plain->free(plain);
}

/* ---- SCRAM ---- */

struct scram_fixture {
    char *dir;
    struct metadata *md;
    struct scram_accounts *accounts;
    struct sasl_mechanism *mechanism;
};

static void follow(void *arg, const struct metadata_image *image, const struct metadata_delta *delta)
{
    (void)delta;
    scram_accounts_follow(arg, image);
}

static int set_up(void **state)
{
    struct scram_fixture *f = calloc(1, sizeof *f);
    struct metadata_settings settings = {.clock = &real_clock,
                                         .files = &posix_files,
                                         .dir = f->dir = temp_dir_make(),
                                         .cluster_id = "abcdefghijklmnopqrstuv",
                                         .node_id = 1,
                                         .default_partitions = 1,
                                         .default_replication_factor = 1};
    char *text;

    assert_int_equal(metadata_open(&settings, &f->md, &text), PST_OK);
    f->accounts = scram_accounts_new();
    assert_int_equal(metadata_subscribe(f->md, follow, f->accounts), PST_OK);
    assert_int_equal(sasl_scram_new(SCRAM_SHA_256, f->accounts, &f->mechanism), PST_OK);
    *state = f;
    return 0;
}

static int tear_down(void **state)
{
    struct scram_fixture *f = *state;

    f->mechanism->free(f->mechanism);
    metadata_close(f->md);
    scram_accounts_free(f->accounts);
    temp_dir_remove(f->dir);
    free(f);
    return 0;
}

static void set_password(struct scram_fixture *f, const char *user, const char *password)
{
    uint8_t salted[SCRAM_KEY_BYTES_MAX];
    struct metadata_altered_credential credential = {.user = str_of(user),
                                                     .mechanism = SCRAM_SHA_256,
                                                     .remove = password == NULL,
                                                     .iterations = 4096,
                                                     .salt = STR_LITERAL("salt"),
                                                     .salted_password = str_of_bytes(salted, 32)};

    assert_true(scram_salt_password(SCRAM_SHA_256, str_of(password == NULL ? "" : password), credential.salt,
                                    4096, salted));
    metadata_alter_credentials(f->md, &credential, 1, metadata_op_new());
    assert_int_equal(credential.error, 0);
}

static enum sasl_outcome connect_as(struct scram_fixture *f, const char *user, const char *password)
{
    struct sasl_exchange *exchange = f->mechanism->begin(f->mechanism);
    uint8_t salted[SCRAM_KEY_BYTES_MAX];
    struct scram_client client;
    struct buf message, response;
    struct sasl_step step;
    enum sasl_outcome outcome;

    buf_init(&message, ANSWER_BYTES_MAX);
    assert_int_equal(scram_client_begin(&client, SCRAM_SHA_256, str_of(user), str_null(), &message), PST_OK);
    outcome = take(exchange, buf_view(&message), &step, &response);
    if (outcome == SASL_CONTINUE) {
        assert_int_equal(scram_client_receive(&client, buf_view(&response)), PST_OK);
        buf_free(&response);
        assert_true(
            scram_salt_password(SCRAM_SHA_256, str_of(password), client.salt, client.iterations, salted));
        buf_reset(&message);
        assert_int_equal(scram_client_prove(&client, salted, &message), PST_OK);
        outcome = take(exchange, buf_view(&message), &step, &response);
    }
    if (outcome == SASL_DONE) {
        assert_true(str_equal_text(step.user, user));
        assert_int_equal(scram_client_verify(&client, buf_view(&response)), PST_OK);
    }
    /* an unauthenticated client is not told the reason */
    assert_true(outcome == SASL_DONE || response.length == 0);
    buf_free(&response);
    buf_free(&message);
    scram_client_end(&client);
    exchange->end(exchange);
    return outcome;
}

static void scram_users_are_those_of_the_newest_metadata(void **state)
{
    struct scram_fixture *f = *state;

    assert_int_equal(connect_as(f, "alice", "secret"), SASL_REFUSED);
    set_password(f, "alice", "secret");
    assert_int_equal(connect_as(f, "alice", "secret"), SASL_DONE);
    assert_int_equal(connect_as(f, "alice", "Secret"), SASL_REFUSED);
    assert_int_equal(connect_as(f, "Alice", "secret"), SASL_REFUSED);
    set_password(f, "alice", "other");
    assert_int_equal(connect_as(f, "alice", "secret"), SASL_REFUSED);
    assert_int_equal(connect_as(f, "alice", "other"), SASL_DONE);
    set_password(f, "alice", NULL);
    assert_int_equal(connect_as(f, "alice", "other"), SASL_REFUSED);
}

static void a_client_authenticates_as_itself_and_without_a_delegation_token(void **state)
{
    static const struct {
        const char *token;
        enum sasl_outcome outcome;
        const char *response;
    } rows[] = {
        {"n,a=alice,n=alice,r=abc", SASL_CONTINUE, NULL},
        {"n,a=bob,n=alice,r=abc", SASL_REFUSED, SASL_OTHER_USER},
        {"n,a=bob,n=nobody,r=abc", SASL_REFUSED, ""},
        {"n,,n=alice,r=abc,tokenauth=true", SASL_REFUSED, ""},
        {"n,,n=alice,r=", SASL_REFUSED, ""},
    };
    struct scram_fixture *f = *state;

    set_password(f, "alice", "secret");
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct sasl_exchange *exchange = f->mechanism->begin(f->mechanism);
        struct sasl_step step;
        struct buf response;

        assert_int_equal(take(exchange, str_of(rows[i].token), &step, &response), rows[i].outcome);
        if (rows[i].response != NULL)
            assert_true(str_equal_text(buf_view(&response), rows[i].response));
        buf_free(&response);
        exchange->end(exchange);
    }
}

/* HTTP sends the password itself. A correct password is cached, but only until the credential changes. */
static void a_password_is_checked_against_the_same_users(void **state)
{
    struct scram_fixture *f = *state;
    const struct str alice = STR_LITERAL("alice");

    assert_false(scram_accounts_check(f->accounts, ~0u, alice, STR_LITERAL("secret")));
    set_password(f, "alice", "secret");
    set_password(f, "bob", "secret");
    for (int i = 0; i < 2; i++) {
        assert_true(scram_accounts_check(f->accounts, ~0u, alice, STR_LITERAL("secret")));
        assert_false(scram_accounts_check(f->accounts, ~0u, alice, STR_LITERAL("secre")));
        assert_false(scram_accounts_check(f->accounts, ~0u, alice, STR_LITERAL("")));
    }
    set_password(f, "alice", "other");
    assert_false(scram_accounts_check(f->accounts, ~0u, alice, STR_LITERAL("secret")));
    assert_true(scram_accounts_check(f->accounts, ~0u, alice, STR_LITERAL("other")));
    set_password(f, "alice", NULL);
    assert_false(scram_accounts_check(f->accounts, ~0u, alice, STR_LITERAL("other")));
    assert_true(scram_accounts_check(f->accounts, ~0u, STR_LITERAL("bob"), STR_LITERAL("secret")));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(plain_responds_as_kafka_does),
        cmocka_unit_test_setup_teardown(scram_users_are_those_of_the_newest_metadata, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_client_authenticates_as_itself_and_without_a_delegation_token,
                                        set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_password_is_checked_against_the_same_users, set_up, tear_down),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
