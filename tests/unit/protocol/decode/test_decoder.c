#include "protocol/decode/decoder.h"

#include "common/base64.h"
#include "common/json/emit.h"
#include "common/json/json_writer.h"
#include "tests/harness/c/lines.h"
#include "tests/harness/c/manual_clock.h"

#include <jansson.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#define ID_1 "\0\0\0\0\1"

/* A registry that gives its responses in turn, and then repeats the last. */
static struct {
    struct manual_clock clock;
    struct schema_cache *cache;
    struct decoder decoder;
    const char *responses[4];
    int status;
    unsigned requests;
    int64_t takes_ms;
    char path[128];
    struct buf text;
} it;

static int respond(void *arg, const char *path, struct buf *body, struct buf *reason)
{
    unsigned turn = it.requests < 3 ? it.requests : 3;

    (void)arg;
    it.requests++;
    while (turn > 0 && it.responses[turn] == NULL)
        turn--;
    snprintf(it.path, sizeof it.path, "%s", path);
    manual_clock_advance_ms(&it.clock, it.takes_ms);
    if (it.status == 200)
        buf_append_text(body, it.responses[turn]);
    else if (it.status == 404)
        buf_append_text(body, "{\"error_code\":40403}");
    else if (it.status == 0)
        buf_append_text(reason, "down");
    return it.status;
}

static int close_registry(void **state)
{
    (void)state;
    decoder_free(&it.decoder);
    schema_cache_free(it.cache);
    buf_free(&it.text);
    memset(&it, 0, sizeof it);
    return 0;
}

static void open_registry(const char *type, const char *schema)
{
    close_registry(NULL);
    manual_clock_init(&it.clock, 0);
    it.cache = schema_cache_new(&(struct registry_settings){0}, &it.clock.clock);
    schema_cache_set_source(it.cache, respond, NULL);
    decoder_init(&it.decoder, it.cache, "no registry");
    buf_init(&it.text, 1u << 20);
    json_open(&it.text, NULL, '{');
    json_put_text(&it.text, "schemaType", str_of(type));
    json_put_text(&it.text, "schema", str_of(schema));
    buf_append(&it.text, "}", 2);
    it.responses[0] = (const char *)it.text.at;
    it.status = 200;
}

/* Returns the JSON of the value, or its problem, or "". */
static const char *show_record(const struct record *record, const struct decode_focus *focus)
{
    static char text[1 << 16];
    struct decoded decoded;

    if (!decoder_is_ready(&it.decoder, record)) {
        decoder_fetch(&it.decoder);
        assert_true(decoder_is_ready(&it.decoder, record));
    }
    decoder_run(&it.decoder, record, RECORD_VALUE, focus, &decoded);
    if (str_is_null(decoded.json))
        return decoded.problem == NULL ? "" : decoded.problem;
    snprintf(text, sizeof text, "%.*s", STR_FORMAT(decoded.json));
    return text;
}

#define SHOW(bytes) show_record(&(struct record){.value = STR_LITERAL(bytes)}, NULL)

static const char *show_id(uint32_t id)
{
    char bytes[6] = {0};

    store_be32(bytes + 1, id);
    return show_record(&(struct record){.value = str_of_bytes(bytes, sizeof bytes)}, NULL);
}

static struct str base64_member(json_t *line, const char *name)
{
    char *text = (char *)(uintptr_t)json_string_value(json_object_get(line, name));
    size_t length = 0;

    assert_true(text == NULL || base64_decode(text, strlen(text), &length));
    return str_of_bytes(text, length);
}

static void check_vector(char *text, size_t length, void *arg)
{
    json_t *line = json_loadb(text, length, 0, NULL), *responses = json_object_get(line, "responses");
    struct str header = base64_member(line, "header");

    (void)arg;
    open_registry(NULL, NULL);
    for (size_t i = 0; i < json_array_size(responses); i++)
        it.responses[i] = json_string_value(json_array_get(responses, i));
    buf_reset(&it.text);
    if (!str_is_null(header)) {
        buf_append_text(&it.text, "\x22__value_schema_id");
        buf_put_varint(&it.text, (int64_t)header.length);
        buf_append_str(&it.text, header);
    }
    assert_string_equal(
        show_record(
            &(struct record){.value = base64_member(line, "value"), .raw_headers = buf_view(&it.text)}, NULL),
        json_string_value(json_object_get(line, "json")));
    json_decref(line);
}

static void records_of_other_encoders_are_decoded(void **state)
{
    (void)state;
    assert_true(lines_each("tests/vectors/decoded.jsonl.gz", check_vector, NULL) > 150);
}

static void rare_avro_forms_are_read(void **state)
{
    (void)state;
    open_registry("AVRO", "{\"type\":\"array\",\"items\":\"int\"}");
    assert_string_equal(SHOW(ID_1 "\3\4\2\4\2\6\0"), "[1,2,3]"); /* a block with its size, then one without */
    assert_string_equal(SHOW(ID_1 "\0\0"), "the data does not match schema 1: " DECODE_LEFT_OVER);
    assert_string_equal(SHOW(ID_1 "\2\x80\x80\x80\x80\x10\0"),
                        "the data does not match schema 1: an int is too large");
    open_registry("AVRO", "[\"null\",{\"type\":\"bytes\",\"logicalType\":\"big-decimal\"},{\"type\":\"int\","
                          "\"logicalType\":\"date\"}]");
    assert_string_equal(SHOW(ID_1 "\2\x08\4\xfb\x2e\x0c"), "-0.001234");
    assert_string_equal(SHOW(ID_1 "\2\6\2\7\3"), "7e2");
    assert_string_equal(SHOW(ID_1 "\4\xfe\xff\xff\xff\x0f"), "2147483647");
    assert_string_equal(SHOW(ID_1 "\6"),
                        "the data does not match schema 1: the index of a union or an enum is out of range");
}

static void unknown_protobuf_fields_are_shown_by_number(void **state)
{
    (void)state;
    open_registry("PROTOBUF", "syntax='proto3'; import 'lost.proto'; message M { int32 a = 1; Lost b = 2; }");
    assert_string_equal(SHOW(ID_1 "\0\x48\7\x08\5\x48\x08\x0a\1y"), "{\"a\":5,\"1\":\"eQ==\",\"9\":[7,8]}");
    assert_string_equal(
        SHOW(ID_1 "\0\x12\1x"),
        "the data does not match schema 1: the field b has the type Lost, which no imported file defines");
    assert_string_equal(SHOW(ID_1 "\2\2"),
                        "the data does not match schema 1: its message indexes name no message");
}

/* Karapace 6.2.0 prints the descriptor of a map like the first field. */
static void a_map_without_its_option_is_recognized(void **state)
{
    (void)state;
    open_registry("PROTOBUF", "syntax='proto3'; package p; message M { repeated .p.M.MyMapEntry my_map = 1;"
                              "repeated ListEntry list = 2; repeated .p.M.PairEntry pair = 3;"
                              "message MyMapEntry { string key = 1; int32 value = 2; }"
                              "message ListEntry { string key = 1; int32 value = 2; }"
                              "message PairEntry { string name = 1; int32 value = 2; } }");
    assert_string_equal(SHOW(ID_1 "\0\x0a\5\x0a\1x\x10\1"), "{\"my_map\":{\"x\":1},\"list\":[],\"pair\":[]}");
}

static void a_descriptor_replaces_text_that_cannot_be_parsed(void **state)
{
    (void)state;
    open_registry("PROTOBUF", "message M {\n new syntax of 2030 }");
    assert_string_equal(SHOW(ID_1 "\0"), "schema 1: it cannot be parsed: line 2: expected =");
    open_registry("PROTOBUF", "message M {\n new syntax of 2030 }");
    it.responses[1] = "{\"schemaType\":\"PROTOBUF\",\"schema\":\"IgMKAU0=\"}";
    assert_string_equal(SHOW(ID_1 "\0"), "{}");
    assert_string_equal(it.path, "/schemas/ids/1?format=serialized");
}

static void small_inputs_cannot_cost_much(void **state)
{
    char deep[5 + 2 * DECODE_DEPTH_MAX] = ID_1;
    struct record record = {.value = str_of_bytes(deep, sizeof deep)};
    struct buf schema;

    (void)state;
    open_registry("AVRO", "{\"type\":\"array\",\"items\":\"null\"}");
    assert_string_equal(SHOW(ID_1 "\xfe\xff\xff\xff\xff\xff\xff\xff\xff\1\0"),
                        "the data does not match schema 1: " DECODE_TOO_LARGE);
    buf_init(&schema, 1u << 16); /* 2^50 empty records */
    buf_append_text(&schema, "[{\"type\":\"record\",\"name\":\"R0\",\"fields\":[]}");
    for (int i = 0; i < 50; i++)
        buf_printf(&schema,
                   ",{\"type\":\"record\",\"name\":\"R%d\",\"fields\":[{\"name\":\"a\",\"type\":\"R%d\"},{"
                   "\"name\":\"b\",\"type\":\"R%d\"}]}",
                   i + 1, i, i);
    buf_printf(&schema, "]");
    open_registry("AVRO", (const char *)schema.at);
    assert_string_equal(SHOW(ID_1 "\x64"), "the data does not match schema 1: " DECODE_TOO_LARGE);
    buf_free(&schema);
    open_registry("AVRO",
                  "{\"type\":\"record\",\"name\":\"R\",\"fields\":[{\"name\":\"r\",\"type\":\"R\"}]}");
    assert_string_equal(SHOW(ID_1), "the data does not match schema 1: " DECODE_TOO_DEEP);
    memset(deep, 0x91, sizeof deep);
    it.decoder.formats[RECORD_VALUE] = DECODE_MSGPACK;
    assert_string_equal(show_record(&record, NULL), "not MessagePack: " DECODE_TOO_DEEP);
    assert_string_equal(SHOW("\xdd\xff\xff\xff\xff"), "not MessagePack: " DECODE_ENDS_EARLY);
    open_registry("AVRO", "\"int\"");
    it.responses[0] = "{\"schema\":\"\\\"int\\\"\",\"references\":[{\"subject\":\"self\",\"version\":1}]}";
    assert_string_equal(SHOW(ID_1 "\2"), "1");
    assert_int_equal(it.requests, 2);
}

/* The reader must not reach the invalid boolean. */
static void avro_stops_at_the_output_limit(void **state)
{
    const struct str text = STR_LITERAL("{\"type\":\"record\",\"name\":\"r\",\"fields\":["
                                        "{\"name\":\"longer_than_the_limit\",\"type\":\"null\"},"
                                        "{\"name\":\"b\",\"type\":\"boolean\"}]}");
    struct arena *arena = arena_new(SCHEMA_BYTES_MAX);
    struct buf json;

    (void)state;
    buf_init(&json, 16);
    assert_string_equal(
        avro_to_json(avro_parse(&(struct schema_source){SCHEMA_AVRO, &(struct schema_text){.text = text}, 1},
                                arena, &json),
                     STR_LITERAL("\7"), NULL, &json),
        DECODE_TOO_LARGE);
    buf_free(&json);
    arena_free(arena);
}

static void only_binary_data_is_guessed_at(void **state)
{
    (void)state;
    open_registry("AVRO", "\"boolean\"");
    assert_string_equal(SHOW("1234"), "");
    assert_string_equal(SHOW("\xff\xff\xff\xfe"), "-2");
    assert_string_equal(SHOW("\0\0\0\0\0\0\0\x2a"), "42");
    assert_string_equal(SHOW("\0\0\0\0\1\0\0\0"), "16777216"); /* begins like schema 1 */
    assert_string_equal(SHOW("\x81\1\2"), "{\"1\":2}");
    assert_string_equal(SHOW("\x81\1\2\3\4"), "");
    it.status = 404;
    assert_string_equal(SHOW("\0\x11\x22\x33\x44\x55\x66\x77\x88\x99\xaa\xbb\xcc\xdd\xee\xff"),
                        "\"00112233-4455-6677-8899-aabbccddeeff\"");
    assert_string_equal(SHOW("\0\0\0\0\x09\x14sixteen..."), "schema 9: the registry does not have it");
    it.decoder.cache = NULL;
    assert_string_equal(SHOW("\0\0\0\0\7{\"a\":1}"), "{\"a\":1}");
    assert_string_equal(SHOW("\0\0\0\0\7\2a"), "schema 7: no registry");
}

static void a_focus_leaves_out_what_cannot_matter(void **state)
{
    const struct record record = {.value = STR_LITERAL(ID_1 "\2x\4")};
    struct record mixed = {.value = STR_LITERAL(ID_1 "\6\0\x17\2\0\0\xc0\xbf\4\2\0")};

    (void)state;
    open_registry("AVRO", "{\"type\":\"record\",\"name\":\"R\",\"fields\":[{\"name\":\"Name\",\"type\":"
                          "\"string\"},{\"name\":\"n\",\"type\":\"int\"}]}");
    assert_string_equal(
        show_record(&record, &(struct decode_focus){.fields = (struct str[]){STR_LITERAL("n"), str_null()}}),
        "{\"n\":2}");
    assert_string_equal(show_record(&record, &(struct decode_focus){.text = STR_LITERAL("Oslo")}), "");
    assert_string_equal(show_record(&record, &(struct decode_focus){.text = STR_LITERAL("Nam")}),
                        "{\"Name\":\"x\",\"n\":2}");
    assert_string_equal(show_record(&record, &(struct decode_focus){.text = STR_LITERAL("2}")}),
                        "{\"Name\":\"x\",\"n\":2}");
    open_registry(
        "AVRO",
        "{\"type\":\"array\",\"items\":[\"int\",\"float\",{\"type\":\"int\",\"logicalType\":\"date\"}]}");
    assert_string_equal(show_record(&mixed, &(struct decode_focus){.text = STR_LITERAL("1-0")}),
                        "[-12,-1.5,\"1970-01-02\"]");
    mixed.value.length--;
    assert_string_equal(show_record(&mixed, &(struct decode_focus){.text = STR_LITERAL("1-0")}),
                        "the data does not match schema 1: " DECODE_ENDS_EARLY);
}

/* Searches for each run of digits in the JSON of the number. */
static void check_digits_are_found(int64_t number)
{
    char json[64];
    struct record record = {0};
    struct buf value;

    buf_init(&value, 64);
    buf_append_str(&value, STR_LITERAL(ID_1));
    buf_put_varint(&value, number);
    record.value = buf_view(&value);
    snprintf(json, sizeof json, "%.60s", show_record(&record, NULL));
    for (char *run = strtok(json, "\"-:.TZ"); run != NULL && run[0] <= '9'; run = strtok(NULL, "\"-:.TZ")) {
        it.decoder.slots[0].focus_text = NULL; /* the decoder recognizes a text by its address */
        assert_non_null(strstr(show_record(&record, &(struct decode_focus){.text = str_of(run)}), run));
    }
    buf_free(&value);
}

static void a_search_for_digits_skips_no_match(void **state)
{
    static const char *const types[] = {"long", "none",
                                        "int",  "date",
                                        "int",  "time-millis",
                                        "long", "time-micros",
                                        "long", "timestamp-millis",
                                        "long", "local-timestamp-micros",
                                        "long", "timestamp-nanos"};
    /* the first milliseconds of the years 0 and 10000 */
    static const int64_t edges[] = {INT64_C(-62167219200000), INT64_C(253402300800000)};
    char schema[96];

    (void)state;
    for (size_t i = 0; i < sizeof types / sizeof types[0]; i += 2) {
        snprintf(schema, sizeof schema, "{\"type\":\"%s\",\"logicalType\":\"%s\"}", types[i], types[i + 1]);
        open_registry("AVRO", schema);
        check_digits_are_found(INT64_MIN);
        for (int64_t near = -1; near <= 0; near++) {
            for (int64_t power = 1; power <= INT64_MAX / 100; power *= 10) {
                check_digits_are_found(10 * power + near);
                check_digits_are_found(-10 * power - near);
            }
            for (size_t edge = 0; edge < 4; edge++)
                check_digits_are_found(edges[edge % 2] * (edge < 2 ? 1 : 1000) + near);
        }
    }
}

static void failures_are_kept_briefly(void **state)
{
    (void)state;
    open_registry("AVRO", "\"int\"");
    it.status = 0;
    assert_string_equal(show_id(1), "schema 1: down");
    assert_string_equal(show_id(2), "schema 2: down");
    it.status = 500;
    assert_string_equal(show_id(1), "schema 1: down");
    assert_int_equal(it.requests, 1);
    manual_clock_advance_ms(&it.clock, SCHEMA_FAILURE_US / 1000);
    assert_string_equal(show_id(1), "schema 1: the registry responded with HTTP status 500");
    it.status = 200;
    assert_string_equal(show_id(2), "0");
    manual_clock_advance_ms(&it.clock, SCHEMA_FAILURE_US / 1000);
    assert_string_equal(show_id(1), "0");
    assert_int_equal(it.requests, 4);
}

static void two_slow_failures_still_make_a_record_ready(void **state)
{
    (void)state;
    open_registry("AVRO", "\"int\"");
    it.status = 500;
    it.takes_ms = 2 * SCHEMA_FAILURE_US / 1000;
    show_record(&(struct record){.key = STR_LITERAL("\0\0\0\0\2\0"), .value = STR_LITERAL(ID_1 "\0")}, NULL);
    assert_int_equal(it.requests, 2);
}

static void failed_lookups_are_limited(void **state)
{
    (void)state;
    open_registry("AVRO", "\"int\"");
    it.status = 404;
    for (uint32_t id = 1; id < 100; id++)
        show_id(id);
    assert_int_equal(it.requests, DECODER_MISSES_MAX);
    it.status = 200;
    assert_string_equal(show_id(100),
                        "schema 100: it was not looked up, because too many others were not found");
    manual_clock_advance_ms(&it.clock, DECODER_MISSES_US / 1000);
    assert_string_equal(show_id(100), "0");
}

static void the_cache_is_bounded_and_outlasts_an_outage(void **state)
{
    (void)state;
    open_registry("AVRO", "\"int\"");
    for (uint32_t id = 1; id <= SCHEMAS_MAX + 1; id++)
        show_id(id);
    show_id(2);
    assert_int_equal(it.requests, SCHEMAS_MAX + 1);
    show_id(1);
    assert_int_equal(it.requests, SCHEMAS_MAX + 2);
    manual_clock_advance_ms(&it.clock, SCHEMA_KEPT_US / 1000);
    it.responses[0] = "{\"schema\":\"\\\"boolean\\\"\"}";
    assert_string_equal(show_id(100), "false");
    it.status = 0;
    assert_string_equal(show_id(101), "0");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(records_of_other_encoders_are_decoded),
        cmocka_unit_test(rare_avro_forms_are_read),
        cmocka_unit_test(unknown_protobuf_fields_are_shown_by_number),
        cmocka_unit_test(a_map_without_its_option_is_recognized),
        cmocka_unit_test(a_descriptor_replaces_text_that_cannot_be_parsed),
        cmocka_unit_test(small_inputs_cannot_cost_much),
        cmocka_unit_test(avro_stops_at_the_output_limit),
        cmocka_unit_test(only_binary_data_is_guessed_at),
        cmocka_unit_test(a_focus_leaves_out_what_cannot_matter),
        cmocka_unit_test(a_search_for_digits_skips_no_match),
        cmocka_unit_test(failures_are_kept_briefly),
        cmocka_unit_test(two_slow_failures_still_make_a_record_ready),
        cmocka_unit_test(failed_lookups_are_limited),
        cmocka_unit_test(the_cache_is_bounded_and_outlasts_an_outage),
    };

    return cmocka_run_group_tests(tests, NULL, close_registry);
}
