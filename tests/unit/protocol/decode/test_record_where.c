#include "protocol/decode/record_where.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define ORDER                                                                                                \
    "{\"id\":9007199254740993,\"total\":-10.50,\"note\":null,\"paid\":true,\"who\":\"O'Br\\u00e9\",\"zip\":" \
    "\"007\","                                                                                               \
    "\"a b\":1,\"offset\":1,\"notes\":2,\"at\":\"2024-05-01T13:00:00Z\",\"items\":[{\"n\":1},{\"n\":5}]}"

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
        {"a like 'x'", "where: at \"like 'x'\": expected =, !=, <, <=, >, >=, contains, matches or exists"},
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
        cmocka_unit_test(and_binds_more_tightly_than_or),
        cmocka_unit_test(an_impossible_comparison_counts_only_if_it_decides),
        cmocka_unit_test(mistakes_are_located),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
