#include "protocol/decode/record_where.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define ORDER                                                                                                \
    "{\"id\":9007199254740993,\"total\":-10.50,\"note\":null,\"paid\":true,\"who\":\"O'Br\\u00e9\",\"zip\":" \
    "\"007\","                                                                                               \
    "\"a b\":1,\"offset\":1,\"notes\":2,\"at\":\"2024-05-01T13:00:00Z\",\"items\":[{\"n\":1},{\"n\":5}]}"

#define EXPECTED_DATE                                                                                        \
    "expected a date or time, such as '2024-05-01' or '2024-05-01T13:00'; to select by text, use "           \
    "matches"
#define EXPECTED_TIME                                                                                        \
    "expected a time in quotes, such as '2024-05-01T13:00+02:00' or '-1h', or milliseconds since 1970"
#define EXPECTED_TIME_RANGE "timestamp is not text; compare it with >, < or between"

static enum pst_status test_value(const char *text, const char *value)
{
    const struct record record = {.offset = 7,
                                  .timestamp_ms = 1000,
                                  .key = STR_LITERAL("42"),
                                  .value = str_of(value),
                                  .raw_headers = STR_LITERAL("\6a.b\2x\6a.b\2y\2n\1")};
    char reason[FILTER_REASON_BYTES] = "";
    struct record_where *where;
    struct decoder decoder;
    enum pst_status status;

    if (record_where_parse(str_of(text), &where, reason) != PST_OK)
        fail_msg("%s: %s", text, reason);
    decoder_init(&decoder, NULL, "no registry");
    status = record_where_test(where, &decoder, 3, &record, NULL);
    decoder_free(&decoder);
    record_where_free(where);
    return status;
}

static void expect_all(const char *const *filters, const char *value, enum pst_status status)
{
    for (; *filters != NULL; filters++) {
        if (test_value(*filters, value) != status)
            fail_msg("%s gives %s", *filters, pst_status_text(test_value(*filters, value)));
    }
}

static void comparisons_are_exact(void **state)
{
    (void)state;
    expect_all((const char *[]){"id > 9007199254740992",
                                "id<9007199254740994",
                                "total = -1.05e1",
                                "total < -10.4",
                                "total >= -10.5",
                                "total > '-11'",
                                "who = 'O''Bré'",
                                "who = \"O'Bré\"",
                                "who contains 'é'",
                                "who matches '(?i)^o.b'",
                                "zip = 7",
                                "zip != '7'",
                                "at >= '2024-05-01' AND at < '2024-05-02'",
                                "note = null",
                                "paid == true",
                                "paid != null",
                                "items[*].n = 5",
                                "$..n > 4",
                                "value['a b'] = 1",
                                "value.offset = 1",
                                "notes = 2",
                                "key = 42",
                                "key = '42'",
                                "header.a.b = 'y'",
                                "header['n'] = null",
                                "items exists",
                                "partition = 3 && offset = 7 && timestamp <= 1000",
                                "value contains '\"paid\"'",
                                NULL},
               ORDER, PST_OK);
    expect_all((const char *[]){"id = 9007199254740992", "total > 0", "total < -10.5", "who > 5", "who < 5",
                                "paid = 'true'", "note exists", "note contains 'null'", "missing != 1",
                                "missing = null", "items[0].n = 5", "items > 0", "header.a exists",
                                "header.n exists", NULL},
               ORDER, PST_NOT_FOUND);
    expect_all((const char *[]){"value = null", "not a exists", NULL}, NULL, PST_OK);
}

static void lists_ranges_and_null_work_as_in_sql(void **state)
{
    (void)state;
    expect_all((const char *[]){"zip in ('1', '007')", "offset IN(1,7)", "note in (1, null)",
                                "zip not in (1, 'x')", "total between -10.5 and -10.5 and paid = true",
                                "items[*].n between 4 and 6", "offset not between 8 and 9",
                                "zip between '0' and '1'", "offset between '6' and '10'", "note is null",
                                "missing is null", "header.n is null", "paid is not null",
                                "not (offset in (1, 2) or paid is null)", NULL},
               ORDER, PST_OK);
    expect_all((const char *[]){"offset in (1, 2)", "offset not in (1, 7)", "missing not in (1)",
                                "missing not between 1 and 2", "items[*].n between 2 and 4",
                                "offset not between 7 and 9", "paid is null", "note is not null", NULL},
               ORDER, PST_NOT_FOUND);
}

/* 1,700,000,000 as an int64 is also the schema ID 101 and three bytes. */
static void a_value_that_may_have_a_schema_does_not_lack_all_fields(void **state)
{
    const struct record record = {.value = STR_LITERAL("\0\0\0\0\x65\x53\xf1\0")};
    char reason[FILTER_REASON_BYTES];
    struct record_where *where;
    struct decoder decoder;

    (void)state;
    assert_int_equal(record_where_parse(STR_LITERAL("n = 1 or value > 5"), &where, reason), PST_OK);
    decoder_init(&decoder, NULL, "no registry");
    assert_int_equal(record_where_test(where, &decoder, 0, &record, NULL), PST_INVALID);
    decoder.formats[RECORD_VALUE] = DECODE_INT64;
    assert_int_equal(record_where_test(where, &decoder, 0, &record, NULL), PST_OK);
    record_where_free(where);
    assert_int_equal(record_where_parse(STR_LITERAL("value > 5"), &where, reason), PST_OK);
    decoder.formats[RECORD_VALUE] = DECODE_AUTO;
    assert_int_equal(record_where_test(where, &decoder, 0, &record, NULL), PST_OK);
    decoder_free(&decoder);
    record_where_free(where);
}

static void times_are_compared_as_instants(void **state)
{
    const char *times =
        "{\"at\":\"2024-05-01T10:00:00.000Z\",\"local\":\"2024-05-01 12:00+0200\",\"ms\":1714557600000,"
        "\"fine\":\"2024-05-01T10:00:00.000001Z\",\"born\":\"1960-03-04\",\"word\":\"now\",\"s\":1714557600}";

    (void)state;
    expect_all((const char *[]){"at = '2024-05-01T10:00:00Z'", "at > '2024-05-01T11:30+02:00'",
                                "at = 1714557600000", "at < '-1h'", "local = '2024-05-01T10:00'",
                                "ms = '2024-05-01T10:00Z'", "ms = 1714557600000", "fine > '2024-05-01T10:00'",
                                "born < 'now'", "born between '1960-01-01' and '1961-01-01'", "word = 'now'",
                                "at < '2025'", "timestamp = '1970-01-01T01:00:01+01:00'", "timestamp < 'now'",
                                NULL},
               times, PST_OK);
    expect_all((const char *[]){"at < '2024-05-01T11:30:00+02:00'", "at != '2024-05-01 10:00'",
                                "fine = '2024-05-01T10:00'", "s < '2024-05-01'", "timestamp > '2024-05-01'",
                                NULL},
               times, PST_NOT_FOUND);
}

static void a_time_is_not_ordered_against_other_text(void **state)
{
    const char *texts =
        "{\"at\":\"2024-05-01T10:00:00Z\",\"java\":\"2024-05-01T12:00:00+02:00[Europe/Oslo]\",\"none\":\"\","
        "\"sql\":\"2024-05-01 10:00:00 UTC\",\"mail\":\"Wed, 01 May 2024 10:00:00 "
        "GMT\",\"tel\":\"+4712345678\","
        "\"go\":\"2024-05-01 12:00:00.5 +0200 CEST\",\"id\":\"2024-05-01/order-7\"}";

    (void)state;
    expect_all((const char *[]){"java = '2024-05-01T10:00Z'", "sql = '2024-05-01T10:00Z'",
                                "go = '2024-05-01T10:00:00.5Z'", "id between '2024-05-01' and '2024-05-02'",
                                "tel between '+47' and '+48'", "at > '2024-04'", "at < '2024-05-01T11'",
                                "id between '2024-000123' and '2025-000123'", "mail != '2024-05-01'",
                                "id > '2024-05-01/a'", "id != '2024-5-1'", "id contains '2024-05'", NULL},
               texts, PST_OK);
    expect_all((const char *[]){"java > '2024-05-01T11:00Z'", "sql > '-1h'", "mail > '-1h'", "id > '-1h'",
                                "none < '2024-05-01'", "mail not between '2024-05-01' and '2024-05-02'",
                                "at < 'yesterday'", NULL},
               texts, PST_NOT_FOUND);
}

static void a_search_finds_escaped_text(void **state)
{
    const char *escaped =
        "{\"to\":{\"city\":\"K\\u00f6ln\"},\"page\":\"shop\\/cart\",\"code\":\"\\\"\\\\u00e4\"}";

    (void)state;
    expect_all((const char *[]){"value contains 'Köln'", "value matches 'K.ln'", "to contains 'ö'",
                                "value contains 'shop/cart'", "value contains 'K\\u00f6ln'", NULL},
               escaped, PST_OK);
    expect_all((const char *[]){"value contains 'Kiel'", "value contains 'ä'", "code contains 'ä'", NULL},
               escaped, PST_NOT_FOUND);
}

static enum pst_status test_stored_key(const char *text, const char *key)
{
    char reason[FILTER_REASON_BYTES];
    struct record_where *where;
    struct decoder decoder;
    enum pst_status status;

    assert_int_equal(record_where_parse_properties(str_of(text), &where, reason), PST_OK);
    decoder_init(&decoder, NULL, "no registry");
    status = record_where_test(where, &decoder, -1, &(struct record){.key = str_of(key)}, NULL);
    decoder_free(&decoder);
    record_where_free(where);
    return status;
}

static void a_stored_condition_keeps_comparing_bytes(void **state)
{
    (void)state;
    assert_int_equal(test_stored_key("key = '2024-05-01'", "2024-05-01T00:00:00Z"), PST_NOT_FOUND);
    assert_int_equal(test_stored_key("key >= '2024-05-02'", "2024-05-02T01:00:00+02:00"), PST_OK);
    assert_int_equal(test_stored_key("key < 'a'", "2024-05-02T01:00:00Z"), PST_OK);
    assert_int_equal(test_stored_key("key > '2024-05-01T10:00' and key <> 'a'", "b"), PST_OK);
    assert_int_equal(test_stored_key("key contains 'ö'", "{\"a\":\"\\u00f6\"}"), PST_NOT_FOUND);
    assert_int_equal(test_stored_key("key in ('eu', 'us') and header.test is null", "us"), PST_OK);
}

static void a_field_that_could_never_be_compared_is_named(void **state)
{
    const char *values[] = {"{\"a\":1,\"b\":true,\"at\":1714557600}", "{\"a\":2,\"at\":\"2023-01-01\"}"};
    char reason[FILTER_REASON_BYTES];
    struct record_where *where;
    struct decoder decoder;

    (void)state;
    assert_int_equal(
        record_where_parse(STR_LITERAL("a = 5 or b = false or at > '2024-01-01'"), &where, reason), PST_OK);
    decoder_init(&decoder, NULL, "no registry");
    for (int i = 0; i < 2; i++) {
        assert_int_equal(
            record_where_test(where, &decoder, 0, &(struct record){.value = str_of(values[i])}, NULL),
            PST_NOT_FOUND);
        assert_true(str_equal(record_where_unlike_field(where), i == 0 ? STR_LITERAL("at") : str_null()));
    }
    decoder_free(&decoder);
    record_where_free(where);
}

static void and_binds_more_tightly_than_or(void **state)
{
    (void)state;
    expect_all((const char *[]){"offset = 7 or offset = 1 and offset = 2",
                                "offset = 1 and offset = 2 or offset = 7", "not offset = 7 or offset = 7",
                                "not(not(offset=7))", NULL},
               ORDER, PST_OK);
    expect_all(
        (const char *[]){"(offset = 7 or offset = 1) and offset = 2", "not (offset = 1 or offset = 7)", NULL},
        ORDER, PST_NOT_FOUND);
}

static void an_impossible_comparison_counts_only_if_it_decides(void **state)
{
    (void)state;
    expect_all((const char *[]){"a = 1", "not a = 1", "a = 1 and offset = 7", "offset = 1 or a = 1",
                                "a = 1 or offset = 1", NULL},
               "12 apples", PST_INVALID);
    expect_all((const char *[]){"a = 1 or offset = 7", "value = '12 apples'", NULL}, "12 apples", PST_OK);
    expect_all((const char *[]){"a = 1 and offset = 1", "value = 12", NULL}, "12 apples", PST_NOT_FOUND);
}

static void mistakes_are_located(void **state)
{
    static const char *const cases[][2] = {
        {"city = Oslo", "where: at \"Oslo\": expected a number, text in quotes, true, false or null"},
        {"a > null", "where: at \"null\": expected a number, or text in quotes"},
        {"a = 'x", "where: at \"'x\": the closing quote is missing"},
        {"(a = 1", "where: at the end: expected and, or or )"},
        {"a = 1 b = 2", "where: at \"b = 2\": expected and, or or the end of the filter"},
        {"a = 1 and", "where: at the end: expected a field, such as value.customer.id"},
        {"a like 'x'", "where: at \"like 'x'\": expected =, !=, <, <=, >, >=, in, between, is null, "
                       "contains, matches or exists"},
        {"a in 1", "where: at \"1\": expected a list, such as ('a', 'b')"},
        {"a in ()", "where: at \")\": expected a number, text in quotes, true, false or null"},
        {"a in (1 2)", "where: at \"2)\": expected a comma or )"},
        {"a between 1, 2", "where: at \", 2\": expected and, as in between 1 and 5"},
        {"a between 10 and 9",
         "where: at \"10 and 9\": no value lies between these; write the lower one first"},
        {"a between 'now' and '-1h'",
         "where: at \"'now' and '-1h'\": no value lies between these; write the lower one first"},
        {"a is 5", "where: at \"5\": expected is null or is not null"},
        {"partition in (1, true)", "where: at \"true)\": expected a number"},
        {"at < '2024-5-1'", "where: at \"'2024-5-1'\": " EXPECTED_DATE},
        {"at > '2024-4'", "where: at \"'2024-4'\": " EXPECTED_DATE},
        {"at > '2024-04-01 9:00'", "where: at \"'2024-04-01 9:00'\": " EXPECTED_DATE},
        {"at between '2024-02-01' and '2024-02-30'", "where: at \"'2024-02-30'\": " EXPECTED_DATE},
        {"timestamp > 1714568400", "where: at \"1714568400\": " EXPECTED_TIME},
        {"timestamp > 1714568400.5", "where: at \"1714568400.5\": " EXPECTED_TIME},
        {"timestamp < 20240501", "where: at \"20240501\": " EXPECTED_TIME},
        {"timestamp contains '2024-05'", "where: at \"'2024-05'\": " EXPECTED_TIME_RANGE},
        {"a between '2024-05-01T10:00:00.9' and '2024-05-01T10:00:00.1'",
         "where: at \"'2024-05-01T10:00:00\": no value lies between these; write the lower one first"},
        {"timestamp > '2024-02-30'", "where: at \"'2024-02-30'\": " EXPECTED_TIME},
    };
    char reason[FILTER_REASON_BYTES], deep[1000];
    struct record_where *where;

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_int_equal(record_where_parse(str_of(cases[i][0]), &where, reason), PST_INVALID);
        assert_string_equal(reason, cases[i][1]);
    }
    assert_int_equal(
        record_where_parse(str_of_bytes(memset(deep, '(', sizeof deep), sizeof deep), &where, reason),
        PST_INVALID);
    assert_non_null(strstr(reason, "too many parts"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(comparisons_are_exact),
        cmocka_unit_test(lists_ranges_and_null_work_as_in_sql),
        cmocka_unit_test(a_value_that_may_have_a_schema_does_not_lack_all_fields),
        cmocka_unit_test(times_are_compared_as_instants),
        cmocka_unit_test(a_time_is_not_ordered_against_other_text),
        cmocka_unit_test(a_search_finds_escaped_text),
        cmocka_unit_test(a_stored_condition_keeps_comparing_bytes),
        cmocka_unit_test(a_field_that_could_never_be_compared_is_named),
        cmocka_unit_test(and_binds_more_tightly_than_or),
        cmocka_unit_test(an_impossible_comparison_counts_only_if_it_decides),
        cmocka_unit_test(mistakes_are_located),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
