/* JSON is parsed in place, and invalid input is rejected with a reason. */
#include "common/base64.h"
#include "common/json/json_reader.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

static char line[1024];
static struct json_reader reader;

static struct json_item open_document(const char *json)
{
    reader = (struct json_reader){0};
    return json_reader_open(&reader, line, (size_t)snprintf(line, sizeof line, "%s", json));
}

/* Returns the value as the only field of an object. */
static struct json_item open_value(const char *json)
{
    char document[sizeof line];
    struct json_item value = {0};

    snprintf(document, sizeof document, "{\"v\":%s}", json);
    JSON_READ_FIELDS(open_document(document), {"v", .item = &value, .takes_null = true});
    return value;
}

static void objects_and_arrays_are_iterated(void **state)
{
    struct json_item object = open_document(" {\"a\" : [1, -2],\"\\u0062\":null , \"c\":[], \"e\":{}}\r\n"),
                     field, item;
    int64_t numbers[2] = {0};
    struct str text;

    (void)state;
    assert_true(json_next(&object, '{', &field) && str_equal_text(field.name, "a"));
    for (size_t i = 0; i < 2; i++)
        assert_true(json_next(&field, '[', &item) && json_number(item, &numbers[i]));
    assert_false(json_next(&field, '[', &item));
    assert_int_equal(numbers[0] * 10 + numbers[1], 8);
    assert_true(json_next(&object, '{', &field) && str_equal_text(field.name, "b"));
    assert_true(json_text(field, &text) && str_is_null(text));
    assert_true(json_next(&object, '{', &field) && !json_next(&field, '[', &item));
    assert_true(json_next(&object, '{', &field) && !json_next(&field, '{', &item));
    assert_false(json_next(&object, '{', &field));
    assert_null(reader.problem);
}

static void a_wrong_document_gets_its_field_and_its_problem(void **state)
{
    static const struct {
        const char *json, *name, *problem;
    } rows[] = {{"{\"n\":1,\"f\":null,\"x\":null,\"l\":[1,2]}", NULL, NULL},
                {"{\"n\":null}", NULL, "no n"},
                {"{\"n\":1,\"x\":1}", "x", "it has an unknown field"},
                {"{\"n\":1,\"n\\u0000\":1}", NULL, "it has an unknown field"},
                {"{\"n\":1,\"\\u006e\":1}", "n", "the field appears twice; give it once"},
                {"{\"n\":\"1\",\"f\":1}", "n", "expected a whole number"},
                {"{\"n\":1,\"f\":1}", "f", "expected true or false"},
                {"{\"n\":1,\"l\":{}}", "l", "expected an array"},
                {"{\"n\":1,\"l\":[1,2,3]}", "l", "too many"},
                {"", NULL, "expected an object"},
                {"[{}]", NULL, "expected an object"},
                {"{\"n\" 1}", NULL, "at byte 6: expected a colon"},
                {"{\"n\":1,}", NULL, "at byte 8: expected a field name"},
                {"{\"f\":yes}", "f", "at byte 6: expected a JSON value"},
                {"{} x", NULL, "at byte 4: unexpected data follows the document"}};

    (void)state;
    for (size_t i = 0; i < ARRAY_LENGTH(rows); i++) {
        struct json_item list, item;
        int64_t number;
        bool flag;

        JSON_READ_FIELDS(open_document(rows[i].json), {"n", .number = &number, .if_missing = "no n"},
                         {"f", .flag = &flag}, {"l", .item = &list}, {NULL, .flag = &flag});
        while (json_next_up_to(&list, '[', 2, "too many", &item))
            json_number(item, &number);
        if (!str_equal_text(str_of(reader.problem), rows[i].problem) ||
            (rows[i].name != NULL && !str_equal_text(reader.name, rows[i].name)))
            fail_msg("%s: %s", rows[i].json, reader.problem);
    }
}

static void nested_values_are_checked_and_kept_unchanged(void **state)
{
    static const char *const invalid[] = {"", "{", "[1,]", "[1}", "{1}", "{\"a\"}", "{\"a\":}", "[[] []]"};
    static const char nested[] =
        "{\"a\": [18446744073709551615, 0.10, {}, \"]}\\\"\\\\\"], \"b\": {\"c\": null}}";
    char deep[2 * JSON_PATH_DEPTH_MAX + 3] = "";
    struct str text;

    (void)state;
    assert_true(json_text_or_json(open_value(nested), &text) && str_equal_text(text, nested));
    for (size_t depth = JSON_PATH_DEPTH_MAX; depth <= JSON_PATH_DEPTH_MAX + 1; depth++) {
        memset(deep, '[', depth);
        memset(deep + depth, ']', depth);
        assert_int_equal(json_text_or_json(open_value(deep), &text), depth == JSON_PATH_DEPTH_MAX);
    }
    for (size_t i = 0; i < ARRAY_LENGTH(invalid); i++)
        if (json_text_or_json(open_value(invalid[i]), &text))
            fail_msg("%s was accepted", invalid[i]);
}

static void strings_are_decoded_in_place(void **state)
{
    static const struct {
        const char *json, *text;
    } texts[] = {{"\"\"", ""},
                 {"\"a\\\"\\\\\\/\\b\\f\\n\\r\\t\"", "a\"\\/\b\f\n\r\t"},
                 {"\"\\u0041\\u00e4\\u20AC\\uffff\"", "A\u00e4\u20ac\uffff"},
                 {"\"\\ud83d\\ude00\\uDBFF\\uDFFF\"", "\U0001f600\U0010ffff"},
                 {"\"\u00e4\U0001f600\"", "\u00e4\U0001f600"}};

    (void)state;
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        struct str text;

        if (!json_text(open_value(texts[i].json), &text) || !str_equal_text(text, texts[i].text))
            fail_msg("%s", texts[i].json);
    }
}

static void strings_keep_any_bytes(void **state)
{
    struct str text;

    (void)state;
    assert_true(json_text(open_value("\"\xff\\u0000.\""), &text) && str_equal(text, STR_LITERAL("\xff\0.")));
    assert_true(json_lossy_text(open_value("\"\\ud83d\\u00e4\\ude00\""), &text));
    assert_true(str_equal_text(text, "\ufffd\u00e4\ufffd"));
}

static void invalid_strings_are_rejected(void **state)
{
    static const char *const texts[] = {"",
                                        "a",
                                        "\"",
                                        "\"a",
                                        "\"\\",
                                        "\"\\x\"",
                                        "\"\\u12\"",
                                        "\"\\u12x4\"",
                                        "\"\\ud800\"",
                                        "\"\\udc00\"",
                                        "\"\\ud800\\u0041\"",
                                        "nul",
                                        "\"a\nb\"",
                                        "\"a\" b"};

    (void)state;
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        struct str text;

        if (json_text(open_value(texts[i]), &text) || reader.problem == NULL)
            fail_msg("%s was accepted as a string", texts[i]);
    }
}

static void base64_gives_every_byte_back(void **state)
{
    uint8_t bytes[256];

    (void)state;
    for (unsigned i = 0; i < sizeof bytes; i++)
        bytes[i] = (uint8_t)(i * 167);
    for (size_t length = 0; length <= sizeof bytes; length++) {
        char text[400];
        size_t characters = base64_encode(str_of_bytes(bytes, length), text), decoded;

        assert_true(base64_decode(text, characters, &decoded));
        assert_int_equal(decoded, length);
        assert_memory_equal(text, bytes, length);
    }
}

static void invalid_base64_is_rejected(void **state)
{
    static const char *const texts[] = {"A", "AB=", "A===", "====", "AB=C", "AB==CDEF", "A-B_", "AB\n="};

    (void)state;
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        char text[16];
        size_t decoded;

        memcpy(text, texts[i], strlen(texts[i]));
        if (base64_decode(text, strlen(texts[i]), &decoded))
            fail_msg("%s was accepted as base64", texts[i]);
    }
}

static void a_whole_number_may_have_a_fraction_and_an_exponent(void **state)
{
    static const struct {
        const char *text;
        int64_t value;
    } whole[] = {{"1500.0", 1500},
                 {"1.5e3", 1500},
                 {"15E+02", 1500},
                 {"15000e-1", 1500},
                 {"-0.0", 0},
                 {"0.05e2", 5},
                 {"9007199254740993.0", 9007199254740993},
                 {"9.223372036854775807e18", INT64_MAX},
                 {"-9223372036854775808.00", INT64_MIN}};
    static const char *const wrong[] = {
        "",     "-",     "1.5",  "1500.0000000000000000001", "1e-1",          "1.", ".0", "1e", "1e+-1",
        "1e1x", "1.0.0", "1e19", "9223372036854775808.0",    "0e99999999999", "NaN"};
    int64_t value;

    (void)state;
    for (size_t i = 0; i < sizeof whole / sizeof whole[0]; i++) {
        if (!json_number(open_value(whole[i].text), &value) || value != whole[i].value)
            fail_msg("%s was not read", whole[i].text);
    }
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
        if (json_number(open_value(wrong[i]), &value))
            fail_msg("%s was accepted", wrong[i]);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(objects_and_arrays_are_iterated),
        cmocka_unit_test(strings_are_decoded_in_place),
        cmocka_unit_test(strings_keep_any_bytes),
        cmocka_unit_test(a_wrong_document_gets_its_field_and_its_problem),
        cmocka_unit_test(invalid_strings_are_rejected),
        cmocka_unit_test(base64_gives_every_byte_back),
        cmocka_unit_test(invalid_base64_is_rejected),
        cmocka_unit_test(nested_values_are_checked_and_kept_unchanged),
        cmocka_unit_test(a_whole_number_may_have_a_fraction_and_an_exponent),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
