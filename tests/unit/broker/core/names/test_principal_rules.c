/* Mapping subjects to user names, compared with Apache Kafka's own class. */
#include "broker/core/names/principal_rules.h"

#include "broker/core/names/java_case.h"
#include "tests/harness/c/lines.h"

#include <jansson.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#define NAME_MAX_BYTES 1000

/* Kafka notices some errors in a replacement only when it uses the rule, and closes the connection.
 * Penstock refuses to start with them. */
static bool is_refused(json_t *line)
{
    const char *error = json_string_value(json_object_get(line, "error"));

    return json_object_get(line, "refused") != NULL ||
           (error != NULL && strcmp(error, "NoMatchingRule") != 0);
}

static void check_rules(char *text, size_t length, void *arg)
{
    json_t *line = json_loadb(text, length, 0, NULL);
    const char *rules_text = json_string_value(json_object_get(line, "rules"));
    json_t *subject = json_object_get(line, "name"), *user = json_object_get(line, "user");
    struct principal_rules *rules = NULL;
    struct buf reason, got;
    enum pst_status status;

    (void)arg;
    buf_init(&reason, 1000);
    buf_init(&got, NAME_MAX_BYTES);
    status = principal_rules_new(rules_text, &rules, &reason);
    if (status != (is_refused(line) ? PST_INVALID : PST_OK) || (status == PST_OK) != (reason.length == 0))
        fail_msg("%s: %s %.*s", rules_text, pst_status_text(status), STR_FORMAT(buf_view(&reason)));
    if (status == PST_OK) {
        status = principal_rules_apply(
            rules, str_of_bytes(json_string_value(subject), json_string_length(subject)), &got);
        if (status != (user == NULL ? PST_NOT_FOUND : PST_OK) ||
            (user != NULL && !str_equal_text(buf_view(&got), json_string_value(user))))
            fail_msg("%s: %s %.*s in place of %s", rules_text, pst_status_text(status),
                     STR_FORMAT(buf_view(&got)), json_string_value(user));
    }
    principal_rules_free(rules);
    buf_free(&reason);
    buf_free(&got);
    json_decref(line);
}

static void rules_give_the_names_that_kafka_gives(void **state)
{
    (void)state;
    assert_int_equal(lines_each("tests/vectors/security/principal-rules.jsonl", check_rules, NULL), 52);
}

static enum pst_status apply(const char *text, const char *subject, struct buf *ret)
{
    struct principal_rules *rules = NULL;
    struct buf reason;
    enum pst_status status;

    buf_init(&reason, 1000);
    buf_reset(ret);
    status = principal_rules_new(text, &rules, &reason);
    if (status == PST_OK)
        status = principal_rules_apply(rules, str_of(subject), ret);
    principal_rules_free(rules);
    buf_free(&reason);
    return status;
}

static void syntax_that_differs_from_java_is_refused(void **state)
{
    static const char *const patterns[] = {"[a-z&&[^b]]+",      "[a[b]]+", "(?x)a b",   "(?U)\\w+", "(a)\\10",
                                           "(?i)CN=\xC3\x85se", "\\C+",    "(unclosed", "a{2,1}"};
    struct buf got;

    (void)state;
    buf_init(&got, NAME_MAX_BYTES);
    for (size_t i = 0; i < sizeof patterns / sizeof *patterns; i++) {
        char rule[100];

        snprintf(rule, sizeof rule, "RULE:%s/x/", patterns[i]);
        if (apply(rule, "CN=x", &got) != PST_INVALID)
            fail_msg("%s", rule);
    }
    assert_int_equal(apply("RULE:\\Q[[\\E[]&]+\\[&&\\[/x/", "[[]&[&&[", &got), PST_OK);
    assert_true(str_equal_text(buf_view(&got), "x"));
    buf_free(&got);
}

/* U+212A looks like a K, and case-insensitive PCRE2 matches it as one. */
static void letters_that_only_look_alike_give_no_name(void **state)
{
    struct buf got;

    (void)state;
    buf_init(&got, NAME_MAX_BYTES);
    assert_int_equal(apply("RULE:(?i)cn=kafka/admin/", "CN=KAFKA", &got), PST_OK);
    assert_int_equal(apply("RULE:(?i)cn=kafka/admin/",
                           "CN=\xE2\x84\xAA"
                           "afka",
                           &got),
                     PST_NOT_FOUND);
    buf_free(&got);
}

static void a_pattern_that_never_ends_gives_no_name(void **state)
{
    struct buf got;

    (void)state;
    buf_init(&got, NAME_MAX_BYTES);
    assert_int_equal(
        apply("RULE:CN=((a+)+)+(b|c)/x/,DEFAULT", "CN=aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaad", &got),
        PST_FULL);
    assert_int_equal(
        apply("RULE:CN=(.*)/$1$1$1$1$1$1$1$1$1$1$1$1$1$1$1$1$1$1$1$1/",
              "CN=01234567890123456789012345678901234567890123456789012345678901234567890123456789", &got),
        PST_FULL);
    buf_free(&got);
}

static void letters_change_as_in_java(void **state)
{
    static const struct {
        const char *text, *upper, *lower;
    } cases[] = {
        {"", "", ""},
        {"Alice 1", "ALICE 1", "alice 1"},
        {"\u039F\u0394\u03A5\u03A3\u03A3\u0395\u03A5\u03A3 \u03A3",
         "\u039F\u0394\u03A5\u03A3\u03A3\u0395\u03A5\u03A3 \u03A3",
         "\u03BF\u03B4\u03C5\u03C3\u03C3\u03B5\u03C5\u03C2 \u03C3"},
        {"\u0436\u0131\u01C5", "\u0416I\u01C4", "\u0436\u0131\u01C6"},
    };
    struct buf got;

    (void)state;
    buf_init(&got, NAME_MAX_BYTES);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        buf_reset(&got);
        assert_int_equal(java_change_case(str_of(cases[i].text), true, &got), PST_OK);
        assert_true(str_equal_text(buf_view(&got), cases[i].upper));
        buf_reset(&got);
        assert_int_equal(java_change_case(str_of(cases[i].text), false, &got), PST_OK);
        assert_true(str_equal_text(buf_view(&got), cases[i].lower));
    }
    assert_int_equal(java_change_case(str_of("a\xFF"), true, &got), PST_INVALID);
    assert_int_equal(java_change_case(str_of("a\xC3"), true, &got), PST_INVALID);
    buf_free(&got);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(rules_give_the_names_that_kafka_gives),
        cmocka_unit_test(syntax_that_differs_from_java_is_refused),
        cmocka_unit_test(letters_that_only_look_alike_give_no_name),
        cmocka_unit_test(a_pattern_that_never_ends_gives_no_name),
        cmocka_unit_test(letters_change_as_in_java),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
