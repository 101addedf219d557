/* Escaped strings are valid UTF-8 and valid JSON for any input bytes. */
#include "common/json/json_escape.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static void assert_text(struct str text, const char *expected)
{
    struct buf out;

    buf_init(&out, 1000);
    json_append_text(&out, text);
    if (!str_equal_text(str_of_bytes(out.at, out.length), expected))
        fail_msg("%.*s instead of %s", (int)out.length, (const char *)out.at, expected);
    buf_free(&out);
}

static void only_special_characters_are_escaped(void **state)
{
    (void)state;
    assert_text(STR_LITERAL("a\"b\\\n\r\t\001"), "\"a\\\"b\\\\\\n\\r\\t\\u0001\"");
    assert_text(STR_LITERAL("\x7f\xc2\x9b\xe2\x80\xae\xe2\x81\xa6"), "\"\\u007F\\u009B\\u202E\\u2066\"");
    assert_text(STR_LITERAL("a\0b"), "\"a\\u0000b\"");
    assert_text(STR_LITERAL("\u00e4\u20ac\ud7ff\ue000\U0001f600\U0010ffff"),
                "\"\u00e4\u20ac\ud7ff\ue000\U0001f600\U0010ffff\"");
}

static void invalid_utf8_is_replaced(void **state)
{
    static const struct {
        const char *bytes;
        unsigned replaced;
    } wrong[] = {
        {"\xff", 1},
        {"\x80", 1},
        {"\xc0\x80", 2},
        {"\xc1\xbf", 2},
        {"\xed\xa0\x80", 3}, /* a surrogate */
        {"\xed\xbf\xbf", 3},
        {"\xe0\x80\x80", 3}, /* overlong */
        {"\xe0\x9f\xbf", 3},
        {"\xf0\x8f\xbf\xbf", 4},
        {"\xf4\x90\x80\x80", 4}, /* above U+10FFFF */
        {"\xf5\x80\x80\x80", 4},
        {"\xe2\x82", 2},
    };

    (void)state;
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
        char expected[40] = "\"";

        for (unsigned k = 0; k < wrong[i].replaced; k++)
            strcat(expected, "\\ufffd");
        assert_text(str_of(wrong[i].bytes), strcat(expected, "\""));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_special_characters_are_escaped),
        cmocka_unit_test(invalid_utf8_is_replaced),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
