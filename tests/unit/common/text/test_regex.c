#include "common/text/regex.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

static const char *const topics[] = {"a",  "b",   "foo", "foobar", "foo-1", "A", "FOOx", "a.b",
                                     "aa", "aab", "a-b", "1",      "-",     "_", "."};

/* Expected results from RE2/J 1.8, which Kafka 4.3.1 uses. */
static const struct {
    const char *pattern;
    const char *matches; /* the topics it matches; NULL: the pattern is refused */
} rows[] = {
    {"foo.*", "foo foobar foo-1"},
    {"^foo$", "foo"},
    {"foo", "foo"},
    {"foo|bar", "foo"},
    {"(foo|bar)-[0-9]+", "foo-1"},
    {"(?i)FOO", "foo"},
    {"(?i:FOO)x", "FOOx"},
    {"(?i-s:a)", "a A"},
    {"(?U)a+", "a aa"},
    {"(?)a", "a"},
    {"(?P<n>a)", "a"},
    {"(?<n>a)", "a"},
    {"(?:a|b)+", "a b aa aab"},
    {"a{2}", "aa"},
    {"a{1,}", "a aa"},
    {"a{1,2}?", "a aa"},
    {"a{1,1000}", "a aa"},
    {"a??", "a"},
    {"(a+)+", "a aa"},
    {"(a*)*b", "b aab"},
    {"^*", ""},
    {"^+a", "a"},
    {"\\b+a", "a"},
    {"a\\b-\\b.*", "a-b"},
    {"\\x41", "A"},
    {"\\x{41}", "A"},
    {"\\101", "A"},
    {"\\d+", "1"},
    {"\\w+", "a b foo foobar A FOOx aa aab 1 _"},
    {"\\W", "- ."},
    {"\\D", "a b A - _ ."},
    {"\\pL+", "a b foo foobar A FOOx aa aab"},
    {"\\p{Lu}", "A"},
    {"\\p{^Lu}", "a b 1 - _ ."},
    {"\\p{Greek}", ""},
    {"\\.", "."},
    {"\\-", "-"},
    {"\\Qa.b\\E", "a.b"},
    {"\\Qa.b", "a.b"},
    {"\\Qa\\E+", "a aa"},
    {"\\Aa\\z", "a"},
    {"[]a]", "a"},
    {"[^]a]", "b A 1 - _ ."},
    {"[a-]", "a -"},
    {"[-a]", "a -"},
    {"[\\d-z]", "1 -"},
    {"[\\w.-]+", "a b foo foobar foo-1 A FOOx a.b aa aab a-b 1 - _ ."},
    {"[\\w-.]+", "a b foo foobar foo-1 A FOOx a.b aa aab a-b 1 - _ ."},
    {"[[:alpha:]]+", "a b foo foobar A FOOx aa aab"},
    {"[[:^alpha:]]", "1 - _ ."},
    {"[[]|a", "a"},
    {"[a&&b]", "a b"},
    {".", "a b A 1 - _ ."},
    {".*", "a b foo foobar foo-1 A FOOx a.b aa aab a-b 1 - _ ."},
    {"", ""},
    {"x^", ""},
    {"a{", ""},
    {"(?m)^a$", "a"},
    {"(?s).+b", "a.b aab a-b"},
    {"[", NULL},
    {"(", NULL},
    {")", NULL},
    {"*", NULL},
    {"x|*", NULL},
    {"a**", NULL},
    {"a*+", NULL},
    {"a++", NULL},
    {"a???", NULL},
    {"a{2}{3}", NULL},
    {"a{1001}", NULL},
    {"a{2,1}", NULL},
    {"a{99999999999}", NULL},
    {"(?=a)b", NULL},
    {"(?!a)b", NULL},
    {"(?<=a)b", NULL},
    {"(?<!a)b", NULL},
    {"(?>a)", NULL},
    {"(?#x)a", NULL},
    {"(?'n'a)", NULL},
    {"(?P=n)", NULL},
    {"(?R)", NULL},
    {"(?1)", NULL},
    {"(?|a|b)", NULL},
    {"(?x)a b", NULL},
    {"(?i", NULL},
    {"(?i-)a", NULL},
    {"(?P<>a)", NULL},
    {"(?P<n", NULL},
    {"(a)\\1", NULL},
    {"\\1", NULL},
    {"\\8", NULL},
    {"\\x4", NULL},
    {"\\x{110000}", NULL},
    {"\\x{4g}", NULL},
    {"\\Z", NULL},
    {"\\G", NULL},
    {"\\K", NULL},
    {"\\R", NULL},
    {"\\C", NULL},
    {"\\h", NULL},
    {"\\e", NULL},
    {"\\E", NULL},
    {"\\u0041", NULL},
    {"\\p{Foo}", NULL},
    {"\\", NULL},
    {"[]", NULL},
    {"[a", NULL},
    {"[z-a]", NULL},
    {"[a-\\d]", NULL},
    {"[[:foo:]]", NULL},
    {"[[:a]b[c:]", NULL},
    {"[\\b]", NULL},
    {"[\\Qa\\E]", NULL},
    {"(*UTF)a", NULL},
    {"(*ACCEPT)", NULL},
    {"a|(*F)", NULL},
};

static void patterns_mean_what_they_mean_to_kafka(void **state)
{
    char error[REGEX_ERROR_BYTES];

    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct regex *regex = NULL;
        enum pst_status status = regex_new(str_of(rows[i].pattern), &regex, error);
        char matches[128] = "";
        size_t length = 0;

        if (status != (rows[i].matches == NULL ? PST_INVALID : PST_OK))
            fail_msg("%s: %s", rows[i].pattern, pst_status_text(status));
        if (status != PST_OK) {
            assert_true(error[0] != 0);
            continue;
        }
        for (size_t t = 0; t < sizeof topics / sizeof topics[0]; t++)
            if (regex_match(regex, str_of(topics[t])) == PST_OK)
                length += (size_t)snprintf(matches + length, sizeof matches - length, "%s%s",
                                           length == 0 ? "" : " ", topics[t]);
        if (strcmp(matches, rows[i].matches) != 0)
            fail_msg("%s matches \"%s\" and not \"%s\"", rows[i].pattern, matches, rows[i].matches);
        regex_free(regex);
    }
}

/* Each pattern takes a backtracking matcher far too long, or exceeds the DFA's state limit. */
static void pathological_patterns_terminate(void **state)
{
    static const char *const bombs[] = {
        "(a+)+[bc]",        "(a|a)*[bc]",           "(a|aa)+[bc]",       "(.*a){20}[bc]",
        "(a?){300}[bc]",    "(a{0,100}){0,100}",    "(x+x+)+[yz]",       "(.?){1000}[bc]",
        "(((a*)*)*)*b",     "(.{0,500}a){1,2}[bc]", "(a{1,1000}){1,9}b", "((a{1,9}){1,9}){9}b",
        ".*.*.*.*.*.*[bc]",
    };
    char name[249], error[REGEX_ERROR_BYTES];

    (void)state;
    memset(name, 'a', sizeof name);
    for (size_t i = 0; i < sizeof bombs / sizeof bombs[0]; i++) {
        struct regex *regex = NULL;

        assert_int_equal(regex_new(str_of(bombs[i]), &regex, error), PST_OK);
        assert_int_not_equal(regex_match(regex, str_of_bytes(name, sizeof name)), PST_OK);
        regex_free(regex);
    }
}

static void a_pattern_too_large_to_compile_is_refused(void **state)
{
    struct regex *regex = NULL;
    char error[REGEX_ERROR_BYTES], nested[2048];

    (void)state;
    assert_int_equal(regex_new(STR_LITERAL("(((a{1000}b){1000}){1000})"), &regex, error), PST_INVALID);
    memset(nested, '(', 1024);
    memset(nested + 1024, ')', 1024);
    assert_int_equal(regex_new(str_of_bytes(nested, sizeof nested), &regex, error), PST_INVALID);
    assert_int_equal(regex_new(str_of_bytes("a\xff", 2), &regex, error), PST_INVALID);
    assert_int_equal(regex_new(str_of_bytes("(?\0)", 4), &regex, error), PST_INVALID);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(patterns_mean_what_they_mean_to_kafka),
        cmocka_unit_test(pathological_patterns_terminate),
        cmocka_unit_test(a_pattern_too_large_to_compile_is_refused),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
