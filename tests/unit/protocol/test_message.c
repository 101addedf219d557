/* Messages from Kafka's serializers must decode to the same fields and encode to the same bytes, and
 * truncated or damaged copies must be handled safely. Every version of every schema must survive a round
 * trip. */
#include "protocol/message.h"
#include "protocol/schemas.h"
#include "tests/harness/c/lines.h"
#include "tests/harness/c/message_fill.h"

#include "msg/consumer_group_member_metadata_log.h"

#include <jansson.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#define VECTORS    "tests/vectors/messages.jsonl.gz"
#define ARENA_MAX  (4u << 20)
#define BUFFER_MAX (4u << 20)

struct vector {
    const struct message_schema *schema;
    int16_t version;
    uint8_t *bytes;
    size_t length;
    json_t *fields;
    const char *name;
};

static const struct message_schema *find_schema(const char *type, const char *message)
{
    size_t count;
    const struct schema_row *rows = schemas_all(&count);
    char name[160];

    snprintf(name, sizeof name, "%s%s", message,
             strcmp(type, "request") == 0    ? "Request"
             : strcmp(type, "response") == 0 ? "Response"
                                             : "");
    if (strcmp(name, "RequestHeaderData") == 0 || strcmp(name, "ResponseHeaderData") == 0)
        name[strlen(name) - 4] = '\0';
    for (size_t i = 0; i < count; i++) {
        if (strcmp(rows[i].name, name) == 0)
            return rows[i].schema;
    }
    return NULL;
}

/* The vectors are from Kafka 4.3.1. Kafka 4.4 has given this field's name to a new field. */
static void rename_recovery_lag(json_t *fields)
{
    json_t *lag = json_object_get(fields, "acceptableRecoveryLag");

    if (lag != NULL) {
        assert_int_equal(json_object_set(fields, "acceptableRecoveryLagLegacy", lag), 0);
        json_object_del(fields, "acceptableRecoveryLag");
    }
}

static void with_vector(char *line, size_t length, void (*fn)(const struct vector *v))
{
    json_t *json = json_loadb(line, length, JSON_DECODE_ANY, NULL);
    const char *type = json_string_value(json_object_get(json, "type"));
    const char *message = json_string_value(json_object_get(json, "message"));
    const char *hex = json_string_value(json_object_get(json, "hex"));
    struct vector v = {.schema = find_schema(type, message), .name = message};

    if (v.schema == NULL)
        fail_msg("no schema for %s %s", type, message);
    v.version = (int16_t)json_integer_value(json_object_get(json, "version"));
    v.fields = json_object_get(json, "fields");
    rename_recovery_lag(v.fields);
    v.bytes = hex_decode(hex, strlen(hex), &v.length);
    fn(&v);
    free(v.bytes);
    json_decref(json);
}

static void *decode(const struct vector *v, const uint8_t *bytes, size_t length, struct arena *arena,
                    enum pst_status *ret_status, size_t *ret_left)
{
    struct wire_reader reader = wire_reader_of(bytes, length);
    void *message = arena_alloc(arena, message_struct_size(v->schema));

    *ret_status = message_decode(v->schema, v->version, &reader, arena, message);
    *ret_left = wire_left(&reader);
    return message;
}

/* Kafka formats doubles and escapes differently, so strings that differ are compared again as parsed JSON. */
static bool same_fields(const struct vector *v, const struct buf *text)
{
    json_t *ours = json_loadb((const char *)text->at, text->length, JSON_DECODE_ANY, NULL);
    bool same = ours != NULL && json_equal(ours, v->fields);

    json_decref(ours);
    return same;
}

static void check_round_trip(const struct vector *v)
{
    struct arena *arena = arena_new(ARENA_MAX);
    struct buf out;
    enum pst_status status;
    size_t left;
    void *message = decode(v, v->bytes, v->length, arena, &status, &left);

    buf_init(&out, BUFFER_MAX);
    if (status != PST_OK || left != 0)
        fail_msg("%s v%d: %s, %zu bytes left", v->name, v->version, pst_status_text(status), left);
    message_format_json(v->schema, v->version, message, &out);
    if (!same_fields(v, &out)) {
        char *expected = json_dumps(v->fields, JSON_COMPACT);

        fail_msg("%s v%d:\n%.*s\nexpected\n%s", v->name, v->version, (int)out.length, (char *)out.at,
                 expected);
    }
    buf_reset(&out);
    status = message_encode(v->schema, v->version, message, &out);
    if (status != PST_OK || out.length != v->length ||
        (v->length > 0 && memcmp(out.at, v->bytes, v->length) != 0))
        fail_msg("%s v%d: encodes differently (%s, %zu bytes for %zu)", v->name, v->version,
                 pst_status_text(status), out.length, v->length);
    buf_free(&out);
    arena_free(arena);
}

static void round_trip_line(char *line, size_t length, void *arg)
{
    (void)arg;
    with_vector(line, length, check_round_trip);
}

static void every_kafka_message_decodes_to_its_fields_and_back_to_its_bytes(void **state)
{
    (void)state;
    assert_int_equal(lines_each(VECTORS, round_trip_line, NULL), 2860);
}

static void check_truncations(const struct vector *v)
{
    struct arena *arena = arena_new(ARENA_MAX);

    for (size_t length = 0; length < v->length; length++) {
        uint8_t *exact = malloc(length + 1); /* an exact size lets a sanitizer catch overreads */
        enum pst_status status;
        size_t left;

        memcpy(exact, v->bytes, length);
        decode(v, exact, length, arena, &status, &left);
        if (status == PST_OK)
            fail_msg("%s v%d truncated to %zu of %zu bytes decodes", v->name, v->version, length, v->length);
        arena_clear(arena);
        free(exact);
    }
    arena_free(arena);
}

static void truncations_line(char *line, size_t length, void *arg)
{
    (void)arg;
    with_vector(line, length, check_truncations);
}

static void no_truncated_message_decodes(void **state)
{
    (void)state;
    lines_each(VECTORS, truncations_line, NULL);
}

static uint64_t random_state = 88172645463325252u;

static uint64_t next_random(void)
{
    random_state ^= random_state << 13;
    random_state ^= random_state >> 7;
    random_state ^= random_state << 17;
    return random_state;
}

/* If a damaged frame decodes, the result must survive a further round trip unchanged. */
static void check_mutations(const struct vector *v)
{
    struct arena *arena = arena_new(ARENA_MAX);
    uint8_t *bytes = malloc(v->length + 1);
    struct buf once;
    struct buf twice;

    buf_init(&once, BUFFER_MAX);
    buf_init(&twice, BUFFER_MAX);
    for (int round = 0; round < 20 && v->length > 0; round++) {
        enum pst_status status;
        size_t left;
        void *message;

        memcpy(bytes, v->bytes, v->length);
        for (uint64_t n = next_random() % 3 + 1; n > 0; n--)
            bytes[next_random() % v->length] = (uint8_t)next_random();
        message = decode(v, bytes, v->length, arena, &status, &left);
        buf_reset(&once);
        buf_reset(&twice);
        if (status == PST_OK && message_encode(v->schema, v->version, message, &once) == PST_OK) {
            message = decode(v, once.at, once.length, arena, &status, &left);
            assert_int_equal(status, PST_OK);
            assert_int_equal(left, 0);
            assert_int_equal(message_encode(v->schema, v->version, message, &twice), PST_OK);
            assert_int_equal(once.length, twice.length);
            if (once.length > 0)
                assert_memory_equal(once.at, twice.at, once.length);
        }
        arena_clear(arena);
    }
    buf_free(&once);
    buf_free(&twice);
    free(bytes);
    arena_free(arena);
}

static void mutations_line(char *line, size_t length, void *arg)
{
    (void)arg;
    with_vector(line, length, check_mutations);
}

static void damaged_messages_fail_or_survive_a_round_trip(void **state)
{
    (void)state;
    lines_each(VECTORS, mutations_line, NULL);
}

/* Checks that a randomly filled message has the same bytes and the same JSON after a round trip. */
static void check_filled(const struct schema_row *row, int16_t version, uint64_t seed, struct arena *arena,
                         struct buf out[4])
{
    struct vector v = {.schema = row->schema, .version = version, .name = row->name};
    void *message = arena_alloc(arena, message_struct_size(row->schema));
    enum pst_status status;
    size_t left;

    for (int i = 0; i < 4; i++)
        buf_reset(&out[i]);
    message_fill(row->schema, version, &seed, arena, message);
    message_format_json(row->schema, version, message, &out[0]);
    status = message_encode(row->schema, version, message, &out[1]);
    if (status != PST_OK)
        fail_msg("%s v%d is not encoded: %s", row->name, version, pst_status_text(status));
    message = decode(&v, (const uint8_t *)buf_view(&out[1]).at, out[1].length, arena, &status, &left);
    if (status != PST_OK || left != 0)
        fail_msg("%s v%d is not decoded: %s, %zu bytes left", row->name, version, pst_status_text(status),
                 left);
    message_format_json(row->schema, version, message, &out[2]);
    assert_int_equal(message_encode(row->schema, version, message, &out[3]), PST_OK);
    if (!str_equal(buf_view(&out[0]), buf_view(&out[2])))
        fail_msg("%s v%d:\n%.*s\nbecame\n%.*s", row->name, version, STR_FORMAT(buf_view(&out[0])),
                 STR_FORMAT(buf_view(&out[2])));
    assert_true(str_equal(buf_view(&out[1]), buf_view(&out[3])));
}

static void every_version_of_every_schema_survives_a_round_trip(void **state)
{
    struct arena *arena = arena_new(ARENA_MAX);
    struct buf out[4];
    size_t count;
    const struct schema_row *rows = schemas_all(&count);

    (void)state;
    for (int i = 0; i < 4; i++)
        buf_init(&out[i], BUFFER_MAX);
    assert_true(count > 250);
    for (size_t i = 0; i < count; i++)
        for (int16_t version = message_version_min(rows[i].schema);
             version <= message_version_max(rows[i].schema); version++)
            for (uint64_t seed = 1; seed <= 20; seed++) {
                check_filled(&rows[i], version, seed * 0x9e3779b97f4a7c15u, arena, out);
                arena_clear(arena);
            }
    for (int i = 0; i < 4; i++)
        buf_free(&out[i]);
    arena_free(arena);
}

static void an_array_count_beyond_the_input_takes_no_memory(void **state)
{
    static const uint8_t metadata_v1[] = {0x7f, 0xff, 0xff, 0xff, 0x00, 0x01, 'a'};
    struct vector v = {.schema = find_schema("request", "Metadata"), .version = 1};
    struct arena *arena = arena_new(ARENA_MAX);
    enum pst_status status;
    size_t left;

    (void)state;
    decode(&v, metadata_v1, sizeof metadata_v1, arena, &status, &left);
    assert_int_equal(status, PST_TRUNCATED);
    assert_true(arena_used_bytes(arena) < 1024);
    arena_free(arena);
}

static void a_version_outside_the_schema_is_unsupported(void **state)
{
    struct vector v = {.schema = find_schema("request", "Produce"), .version = 2};
    struct arena *arena = arena_new(ARENA_MAX);
    enum pst_status status;
    size_t left;

    (void)state;
    decode(&v, (const uint8_t *)"", 0, arena, &status, &left);
    assert_int_equal(status, PST_UNSUPPORTED);
    v.version = 99;
    decode(&v, (const uint8_t *)"", 0, arena, &status, &left);
    assert_int_equal(status, PST_UNSUPPORTED);
    arena_free(arena);
}

/* Tests the only nullable tagged field whose absence does not mean null. Kafka 4.3.1 wrote these bytes for
 * a group member. */
static void a_null_tagged_struct_is_encoded_explicitly(void **state)
{
    static const uint8_t bytes[] = "\0\0\5test\x0b/127.0.0.1\3\3ka\3kb\1\0\0\xea\x60\0\1\0\1";
    struct wire_reader reader = wire_reader_of(bytes, sizeof bytes); /* the literal's NUL is the last byte */
    struct consumer_group_member_metadata_value value;
    struct arena *arena = arena_new(ARENA_MAX);
    struct buf out;

    (void)state;
    assert_int_equal(message_decode(&consumer_group_member_metadata_value_schema, 0, &reader, arena, &value),
                     PST_OK);
    assert_int_equal(value.rebalance_timeout_ms, 60000);
    assert_null(value.classic_member_metadata);
    buf_init(&out, BUFFER_MAX);
    assert_int_equal(message_encode(&consumer_group_member_metadata_value_schema, 0, &value, &out), PST_OK);
    assert_int_equal(out.length, sizeof bytes);
    assert_memory_equal(out.at, bytes, sizeof bytes);
    buf_free(&out);
    arena_free(arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_array_count_beyond_the_input_takes_no_memory),
        cmocka_unit_test(a_version_outside_the_schema_is_unsupported),
        cmocka_unit_test(a_null_tagged_struct_is_encoded_explicitly),
        cmocka_unit_test(every_kafka_message_decodes_to_its_fields_and_back_to_its_bytes),
        cmocka_unit_test(no_truncated_message_decodes),
        cmocka_unit_test(every_version_of_every_schema_survives_a_round_trip),
        cmocka_unit_test(damaged_messages_fail_or_survive_a_round_trip),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
