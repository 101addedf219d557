#include "broker/services/admin/search/record_filter.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

static enum pst_status look_up(const char *document, const char *text, const char *wanted)
{
    const struct record record = {.value = str_of(document)};
    const struct http_query query = {
        .at = {{STR_LITERAL("path"), str_of(text)}, {STR_LITERAL("equals"), str_of(wanted)}}, .count = 2};
    char reason[FILTER_REASON_BYTES];
    struct record_filter filter;
    struct decoder decoder;
    bool matches;

    assert_int_equal(record_filter_read(&query, &filter, reason), PST_OK);
    decoder_init(&decoder, NULL, "no registry");
    filter.decoder = &decoder;
    matches = record_filter_matches(&filter, &record);
    record_filter_free(&filter);
    decoder_free(&decoder);
    if (matches)
        return PST_OK;
    return filter.undecided > 0 ? PST_INVALID : PST_NOT_FOUND;
}

static void every_kind_of_step_selects(void **state)
{
    static const char order[] =
        "{\"skip\":{\"s\":\"]}\\\"\"}, \"items\": [{\"sku\":\"A\"}, {\"sku\":\"B\",\"n\":[[7]]}],"
        "\"a.b\":true, \"M\\u00fcller\":null, \"\":1}";
    static const char *const found[][2] = {
        {"$.items[0].sku", "A"}, {"$.items[*].sku", "B"}, {"$['items'][1][\"sku\"]", "B"},
        {"$..sku", "B"},         {"$..[0][0]", "7"},      {"$.*.s", "]}\""},
        {"$['a.b']", "true"},    {"$.Müller", "null"},    {"$..*", "7"},
        {"$['']", "1"}};
    static const char *const missed[][2] = {{"$.items[0].sku", "B"}, {"$.items[2].sku", "B"}, {"$.sku", "A"},
                                            {"$.items.sku", "A"},    {"$.a.b", "true"},       {"$[0]", "1"},
                                            {"$.items", "A"}};

    (void)state;
    for (size_t i = 0; i < sizeof found / sizeof found[0]; i++)
        assert_int_equal(look_up(order, found[i][0], found[i][1]), PST_OK);
    for (size_t i = 0; i < sizeof missed / sizeof missed[0]; i++)
        assert_int_equal(look_up(order, missed[i][0], missed[i][1]), PST_NOT_FOUND);
}

static void numbers_are_compared_exactly_by_value(void **state)
{
    static const char *const equal[][2] = {{"10.50", "10.5"}, {"1e2", "100"},    {"1.05E+1", "10.5"},
                                           {"-0", "0.0"},     {"0.001", "1e-3"}, {"100", "100.0"},
                                           {"-1.5", "-15e-1"}};
    static const char *const different[][2] = {{"9007199254740993", "9007199254740992"},
                                               {"10.5", "105"},
                                               {"1", "-1"},
                                               {"10", "1"},
                                               {"0", ""},
                                               {"\"10.50\"", "10.5"},
                                               {"1.5", "1.55"},
                                               {"0", "."}};

    (void)state;
    for (size_t i = 0; i < sizeof equal / sizeof equal[0]; i++)
        assert_int_equal(look_up(equal[i][0], "$", equal[i][1]), PST_OK);
    for (size_t i = 0; i < sizeof different / sizeof different[0]; i++)
        assert_int_equal(look_up(different[i][0], "$", different[i][1]), PST_NOT_FOUND);
}

static void an_undecidable_test_is_not_a_mismatch(void **state)
{
    char deep[2 * (JSON_PATH_DEPTH_MAX + 2) + 1] = "";

    (void)state;
    memset(deep, '[', JSON_PATH_DEPTH_MAX + 2);
    memset(deep + JSON_PATH_DEPTH_MAX + 2, ']', JSON_PATH_DEPTH_MAX + 2);
    assert_int_equal(look_up(deep, "$..a", "1"), PST_INVALID);
    assert_int_equal(look_up("hello", "$.a", "1"), PST_INVALID);
    assert_int_equal(look_up("{\"b\":[1", "$.a", "1"), PST_INVALID);
    assert_int_equal(look_up("{\"a\":[1]}", "$.a", "[1]"), PST_INVALID);
    assert_int_equal(look_up("{\"b\":NaN,\"a\":1}", "$.a", "1"), PST_OK);
    assert_int_equal(look_up("{\"b\":-Infinity,\"a\":1}", "$.a", "2"), PST_INVALID);
}

static void unsupported_paths_are_refused(void **state)
{
    static const char *const texts[] = {"a",         "$a",    "$.",           "$..",
                                        "$[",        "$[-1]", "$[0:2]",       "$[0,1]",
                                        "$[?(@.a)]", "$['a]", "$.a.length()", "$['a\\n']"};
    struct json_path path;

    (void)state;
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++)
        assert_non_null(json_path_parse(str_of(texts[i]), &path));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_kind_of_step_selects),
        cmocka_unit_test(numbers_are_compared_exactly_by_value),
        cmocka_unit_test(an_undecidable_test_is_not_a_mismatch),
        cmocka_unit_test(unsupported_paths_are_refused),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
