/* Both sides of SCRAM, compared with exchanges recorded from Apache Kafka's own classes. */
#include "common/auth/scram.h"
#include "tests/harness/c/lines.h"

#include <jansson.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

#define VECTORS     "tests/vectors/security/"
#define ROOM_BYTES  (1u << 20)
#define SOME_SECRET STR_LITERAL("secret")

static struct str text_of(json_t *line, const char *key)
{
    json_t *value = json_object_get(line, key);

    return str_of_bytes(json_string_value(value), json_string_length(value));
}

static int64_t number_of(json_t *line, const char *key)
{
    return json_integer_value(json_object_get(line, key));
}

/* Decodes hex, and returns the number of bytes. */
static size_t bytes_of(json_t *line, const char *key, uint8_t *to, size_t room)
{
    struct str hex = text_of(line, key);
    size_t length;
    uint8_t *bytes = hex_decode(hex.at, hex.length, &length);

    assert_true(length <= room);
    memcpy(to, bytes, length);
    free(bytes);
    return length;
}

static void assert_message(const struct buf *message, struct str expected)
{
    assert_int_equal(message->status, PST_OK);
    if (!str_equal(buf_view(message), expected))
        fail_msg("%.*s\nis not\n%.*s", STR_FORMAT(buf_view(message)), STR_FORMAT(expected));
}

/* Returns the nonce of a client-first message. */
static struct str nonce_of(struct str client_first)
{
    const char *at = memmem(client_first.at, client_first.length, ",r=", 3);

    return str_of_bytes(at + 3, (size_t)(client_first.at + client_first.length - at - 3));
}

/* Does the client's part: parses the challenge, hashes the password and writes the proof. */
static enum pst_status prove(struct scram_client *client, struct str password, struct str server_first,
                             struct buf *message)
{
    enum pst_status status = scram_client_receive(client, server_first);
    uint8_t salted[SCRAM_KEY_BYTES_MAX];

    if (status != PST_OK)
        return status;
    assert_true(scram_salt_password(client->mechanism, password, client->salt, client->iterations, salted));
    return scram_client_prove(client, salted, message);
}

static void check_client(json_t *line, enum scram_mechanism mechanism)
{
    struct str first = text_of(line, "client_first");
    struct scram_client client;
    struct buf message;

    buf_init(&message, ROOM_BYTES);
    assert_int_equal(scram_client_begin(&client, mechanism, text_of(line, "user"), nonce_of(first), &message),
                     PST_OK);
    assert_message(&message, first);
    if (json_object_get(line, "server_first") != NULL) {
        buf_reset(&message);
        assert_int_equal(prove(&client, text_of(line, "password"), text_of(line, "server_first"), &message),
                         PST_OK);
        assert_message(&message, text_of(line, "client_final"));
        if (json_object_get(line, "server_final") != NULL)
            assert_int_equal(scram_client_verify(&client, text_of(line, "server_final")), PST_OK);
        assert_int_equal(scram_client_verify(&client, STR_LITERAL("v=AAAA")), PST_DENIED);
        assert_int_equal(scram_client_verify(&client, STR_LITERAL("e=other-error")), PST_DENIED);
    }
    scram_client_end(&client);
    buf_free(&message);
}

static void check_server(json_t *line, enum scram_mechanism mechanism, struct str salt)
{
    enum pst_status status;
    struct scram_server server;
    struct scram_keys keys;
    struct buf response;

    bytes_of(line, "stored_key", keys.stored, sizeof keys.stored);
    bytes_of(line, "server_key", keys.server, sizeof keys.server);
    buf_init(&response, ROOM_BYTES);
    status = scram_server_begin(&server, mechanism, text_of(line, "client_first"));
    if (json_object_get(line, "server_first") == NULL) {
        assert_int_equal(status, PST_INVALID);
        scram_server_end(&server);
        return;
    }
    assert_int_equal(status, PST_OK);
    assert_true(str_equal(server.user, text_of(line, "user")));
    assert_int_equal(scram_server_challenge(&server, &keys, salt, (int32_t)number_of(line, "iterations"),
                                            text_of(line, "server_nonce"), &response),
                     PST_OK);
    assert_message(&response, text_of(line, "server_first"));
    buf_reset(&response);
    status = scram_server_verify(&server, text_of(line, "client_final"), &response);
    assert_int_equal(status, json_object_get(line, "principal") != NULL ? PST_OK : PST_DENIED);
    if (status == PST_OK)
        assert_message(&response, text_of(line, "server_final"));
    scram_server_end(&server);
    buf_free(&response);
}

static void exchange_line(char *text, size_t length, void *arg)
{
    json_t *line = json_loadb(text, length, 0, NULL);
    enum scram_mechanism mechanism;
    uint8_t expected[SCRAM_KEY_BYTES_MAX];
    uint8_t salted[SCRAM_KEY_BYTES_MAX];
    uint8_t salt[SCRAM_SALT_BYTES_MAX];
    struct scram_keys keys;
    struct str salt_view;
    unsigned key_bytes;

    (void)arg;
    assert_true(scram_mechanism_find(text_of(line, "mechanism"), &mechanism));
    assert_int_equal(mechanism, number_of(line, "type"));
    assert_string_equal(scram_mechanism_name(mechanism), text_of(line, "mechanism").at);
    key_bytes = scram_key_bytes(mechanism);
    salt_view = str_of_bytes(salt, bytes_of(line, "salt", salt, sizeof salt));
    assert_true(scram_salt_password(mechanism, text_of(line, "stored_password"), salt_view,
                                    (int32_t)number_of(line, "iterations"), salted));
    assert_int_equal(bytes_of(line, "salted_password", expected, sizeof expected), key_bytes);
    assert_memory_equal(salted, expected, key_bytes);
    assert_true(scram_make_keys(mechanism, salted, &keys));
    bytes_of(line, "stored_key", expected, sizeof expected);
    assert_memory_equal(keys.stored, expected, key_bytes);
    bytes_of(line, "server_key", expected, sizeof expected);
    assert_memory_equal(keys.server, expected, key_bytes);
    check_client(line, mechanism);
    check_server(line, mechanism, salt_view);
    json_decref(line);
}

static void both_sides_send_kafkas_messages(void **state)
{
    (void)state;
    assert_int_equal(lines_each(VECTORS "scram.jsonl", exchange_line, NULL), 28);
}

/* Adds the decisions of the credential store: it knows alice and "a=b,c", has no delegation tokens, and
 * "weak" has too few iterations. */
static bool accepts(const struct scram_server *server)
{
    return !server->with_token && !server->as_other_user &&
           (str_equal_text(server->user, "alice") || str_equal_text(server->user, "a=b,c"));
}

static void first_line(char *text, size_t length, void *arg)
{
    json_t *line = json_loadb(text, length, JSON_ALLOW_NUL, NULL);
    struct str message = text_of(line, "client_first");
    char *exact = malloc(message.length + 1); /* so that a sanitizer sees overreads */
    struct scram_server server;
    bool accepted;

    (void)arg;
    memcpy(exact, message.at, message.length);
    accepted = scram_server_begin(&server, SCRAM_SHA_256, str_of_bytes(exact, message.length)) == PST_OK &&
               accepts(&server);
    if (accepted != json_is_true(json_object_get(line, "accepted")))
        fail_msg("%s", text);
    scram_server_end(&server);
    free(exact);
    json_decref(line);
}

static void first_messages_are_read_as_strictly_as_by_kafka(void **state)
{
    (void)state;
    assert_int_equal(lines_each(VECTORS "scram-first.jsonl", first_line, NULL), 36);
}

static void final_line(char *text, size_t length, void *arg)
{
    json_t *line = json_loadb(text, length, 0, NULL);
    struct str first = text_of(line, "server_first");
    struct str nonce = nonce_of(text_of(line, "client_first"));
    const char *salt_at = memmem(first.at, first.length, ",s=", 3);
    struct scram_server server;
    struct scram_keys keys;
    enum pst_status status;
    struct buf response;

    (void)arg;
    bytes_of(line, "stored_key", keys.stored, sizeof keys.stored);
    bytes_of(line, "server_key", keys.server, sizeof keys.server);
    buf_init(&response, ROOM_BYTES);
    assert_int_equal(scram_server_begin(&server, SCRAM_SHA_256, text_of(line, "client_first")), PST_OK);
    assert_int_equal(scram_server_challenge(&server, &keys, STR_LITERAL("b6ozzxvtwhk8vm2im8ksnbqqw"), 4096,
                                            str_of_bytes(first.at + 2 + nonce.length,
                                                         (size_t)(salt_at - first.at) - 2 - nonce.length),
                                            &response),
                     PST_OK);
    assert_message(&response, first);
    buf_reset(&response);
    status = scram_server_verify(&server, text_of(line, "client_final"), &response);
    if ((status == PST_OK) != (json_object_get(line, "server_final") != NULL))
        fail_msg("%s: %s", text_of(line, "why").at, pst_status_text(status));
    if (status == PST_OK)
        assert_message(&response, text_of(line, "server_final"));
    scram_server_end(&server);
    buf_free(&response);
    json_decref(line);
}

static void last_messages_are_read_as_strictly_as_by_kafka(void **state)
{
    (void)state;
    assert_int_equal(lines_each(VECTORS "scram-final.jsonl", final_line, NULL), 13);
}

static void a_client_validates_the_servers_challenge(void **state)
{
    static const struct {
        const char *server_first;
        enum pst_status status;
    } rows[] = {
        {"r=abcdef,s=c2FsdA==,i=4096", PST_OK},
        {"m=x,r=abcdef,s=c2FsdA==,i=4096,x=y", PST_OK},
        {"r=abc,s=c2FsdA==,i=4096", PST_INVALID}, /* nothing of its own */
        {"r=abdef,s=c2FsdA==,i=4096", PST_INVALID},
        {"r=abcdef,s=c2FsdA=,i=4096", PST_INVALID},
        {"r=abcdef,s=c2FsdA==,i=", PST_INVALID},
        {"r=abcdef,s=c2FsdA==,i=-4096", PST_INVALID},
        {"r=abcdef,s=c2FsdA==,i=99999999999999999999", PST_INVALID},
        {"r=abcdef,s=c2FsdA==", PST_INVALID},
        {"r=abcdef,s=c2FsdA==,i=4096,", PST_INVALID},
        {"", PST_INVALID},
        {"r=abcdef,s=c2FsdA==,i=4095", PST_UNSUPPORTED},
        {"r=abcdef,s=c2FsdA==,i=1000001", PST_UNSUPPORTED},
    };

    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct scram_client client;
        enum pst_status status;
        struct buf message;

        buf_init(&message, ROOM_BYTES);
        assert_int_equal(
            scram_client_begin(&client, SCRAM_SHA_512, STR_LITERAL("x"), STR_LITERAL("abc"), &message),
            PST_OK);
        status = prove(&client, SOME_SECRET, str_of(rows[i].server_first), &message);
        if (status != rows[i].status)
            fail_msg("%s: %s", rows[i].server_first, pst_status_text(status));
        scram_client_end(&client);
        buf_free(&message);
    }
}

/* Uses random nonces, as in production. */
static void both_sides_understand_each_other(void **state)
{
    const struct str user = STR_LITERAL("=,a");
    uint8_t salt[SCRAM_SALT_BYTES];
    uint8_t salted[SCRAM_KEY_BYTES_MAX];
    struct scram_client client;
    struct scram_server server;
    struct scram_keys keys;
    struct buf to_server, to_client;

    (void)state;
    buf_init(&to_server, ROOM_BYTES);
    buf_init(&to_client, ROOM_BYTES);
    scram_make_salt(salt);
    assert_true(
        scram_salt_password(SCRAM_SHA_512, SOME_SECRET, str_of_bytes(salt, sizeof salt), 4096, salted));
    assert_true(scram_make_keys(SCRAM_SHA_512, salted, &keys));
    assert_int_equal(scram_client_begin(&client, SCRAM_SHA_512, user, str_null(), &to_server), PST_OK);
    assert_int_equal(scram_server_begin(&server, SCRAM_SHA_512, buf_view(&to_server)), PST_OK);
    assert_true(str_equal(server.user, user));
    assert_int_equal(
        scram_server_challenge(&server, &keys, str_of_bytes(salt, sizeof salt), 4096, str_null(), &to_client),
        PST_OK);
    buf_reset(&to_server);
    assert_int_equal(prove(&client, SOME_SECRET, buf_view(&to_client), &to_server), PST_OK);
    buf_reset(&to_client);
    assert_int_equal(scram_server_verify(&server, buf_view(&to_server), &to_client), PST_OK);
    assert_int_equal(scram_client_verify(&client, buf_view(&to_client)), PST_OK);
    scram_client_end(&client);
    scram_server_end(&server);
    buf_free(&to_server);
    buf_free(&to_client);
}

static void oversized_messages_are_refused(void **state)
{
    char *name = malloc(SCRAM_MESSAGE_BYTES_MAX);
    struct scram_client client;
    struct scram_server server;
    struct buf message;

    (void)state;
    memset(name, 'a', SCRAM_MESSAGE_BYTES_MAX);
    buf_init(&message, ROOM_BYTES);
    assert_int_equal(scram_client_begin(&client, SCRAM_SHA_256, str_of_bytes(name, SCRAM_MESSAGE_BYTES_MAX),
                                        str_null(), &message),
                     PST_FULL);
    assert_int_equal(scram_server_begin(&server, SCRAM_SHA_256, buf_view(&message)), PST_INVALID);
    scram_client_end(&client);
    scram_server_end(&server);
    buf_free(&message);
    free(name);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(both_sides_send_kafkas_messages),
        cmocka_unit_test(first_messages_are_read_as_strictly_as_by_kafka),
        cmocka_unit_test(last_messages_are_read_as_strictly_as_by_kafka),
        cmocka_unit_test(a_client_validates_the_servers_challenge),
        cmocka_unit_test(both_sides_understand_each_other),
        cmocka_unit_test(oversized_messages_are_refused),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
