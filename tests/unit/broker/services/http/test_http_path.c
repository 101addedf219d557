/* Parsing of paths with arbitrary names, and of queries. */
#include "broker/services/http/http_path.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static int make_arena(void **state)
{
    *state = arena_new(65536);
    return *state == NULL;
}

static int drop_arena(void **state)
{
    arena_free(*state);
    return 0;
}

static void paths_match_only_their_pattern(void **state)
{
    static const struct {
        const char *path;
        const char *pattern;
        const char *first; /* NULL if the path does not match */
        const char *second;
    } rows[] = {
        {"/groups", "/groups", "", ""},
        {"/groups/", "/groups", NULL, NULL},
        {"/groups", "/groups/{}", NULL, NULL},
        {"/groups/", "/groups/{}", NULL, NULL},
        {"/groups/a%2Fb%20c", "/groups/{}", "a/b c", ""},
        {"/groups/a+b", "/groups/{}", "a+b", ""},
        {"/groups/a/offsets", "/groups/{}", NULL, NULL},
        {"/topics/t/records/7/value", "/topics/{}/records/{}/value", "t", "7"},
        {"/topics/%", "/topics/{}", NULL, NULL},
        {"/topics/%4", "/topics/{}", NULL, NULL},
        {"/topics/%4x", "/topics/{}", NULL, NULL},
        {"/topics/%C3%A5", "/topics/{}", "\xc3\xa5", ""},
        {"", "/", NULL, NULL},
        {"/", "/", "", ""},
        {"*", "/", NULL, NULL},
    };

    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct str values[HTTP_VALUES_MAX] = {STR_LITERAL(""), STR_LITERAL("")};
        bool fits = http_path_matches(str_of(rows[i].path), rows[i].pattern, *state, values);

        if (fits != (rows[i].first != NULL) || (fits && (!str_equal_text(values[0], rows[i].first) ||
                                                         !str_equal_text(values[1], rows[i].second))))
            fail_msg("%s and %s", rows[i].path, rows[i].pattern);
    }
}

static void queries_are_decoded(void **state)
{
    struct http_query query;

    assert_true(http_query_parse(str_of("find=a%26b+c&&limit=5&limit=6&follow&=x"), *state, &query));
    assert_int_equal(query.count, 5);
    assert_true(str_equal_text(http_query_find(&query, "find"), "a&b c"));
    assert_true(str_equal_text(http_query_find(&query, "limit"), "5"));
    assert_true(str_equal_text(http_query_find(&query, "follow"), ""));
    assert_true(str_is_null(http_query_find(&query, "after")));
    assert_false(http_query_parse(str_of("a=%zz"), *state, &query));
    assert_true(http_query_parse(str_of(""), *state, &query));
    assert_int_equal(query.count, 0);
}

static void a_query_with_too_many_parameters_is_refused(void **state)
{
    char text[2 * HTTP_PARAMETERS_MAX + 3];
    struct http_query query;

    for (size_t i = 0; i < sizeof text; i++)
        text[i] = i % 2 == 0 ? 'a' : '&';
    assert_true(http_query_parse(str_of_bytes(text, 2 * HTTP_PARAMETERS_MAX), *state, &query));
    assert_false(http_query_parse(str_of_bytes(text, sizeof text), *state, &query));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(paths_match_only_their_pattern),
        cmocka_unit_test(queries_are_decoded),
        cmocka_unit_test(a_query_with_too_many_parameters_is_refused),
    };

    return cmocka_run_group_tests(tests, make_arena, drop_arena);
}
