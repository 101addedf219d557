/* UTF-8, compared with the C library's conversion. */
#include "common/utf8.h"

#include <endian.h>
#include <iconv.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static iconv_t to_utf32;

/* Returns the length of the first character, or 0 if it is invalid. */
static size_t decode_with_iconv(char *bytes, size_t length, uint32_t *ret)
{
    size_t left = length, room = sizeof *ret;
    char *to = (char *)ret;

    iconv(to_utf32, &bytes, &left, &to, &room);
    *ret = le32toh(*ret);
    return length - left;
}

static void every_code_point_is_encoded_and_decoded(void **state)
{
    (void)state;
    for (uint32_t code = 0; code <= 0x10ffff; code++) {
        char bytes[UTF8_BYTES_MAX];
        struct str text = str_of_bytes(bytes, utf8_write(code, bytes));
        bool is_surrogate = code >= 0xd800 && code < 0xe000;
        uint32_t expected = 0;

        assert_int_equal(utf8_is_valid(text), !is_surrogate);
        if (is_surrogate)
            continue;
        assert_int_equal(decode_with_iconv(bytes, text.length, &expected), text.length);
        assert_int_equal(expected, code);
        assert_int_equal(utf8_decode(&text), code);
        assert_int_equal(text.length, 0);
    }
}

static void invalid_and_cut_characters_are_found(void **state)
{
    static const char tails[][3] = {"\x80\x80", "a\x80", "\xbf\xc0"};

    (void)state;
    for (unsigned start = 0; start <= 0xffff; start++) {
        for (size_t i = 0; i < 3 * UTF8_BYTES_MAX; i++) {
            char bytes[] = {(char)(start >> 8), (char)start, tails[i % 3][0], tails[i % 3][1]};
            struct str text = str_of_bytes(bytes, i / 3 + 1);
            uint32_t code = 0;
            size_t length = decode_with_iconv(bytes, text.length, &code);

            assert_int_equal(utf8_length((unsigned char *)bytes, text.length), length);
            assert_int_equal(utf8_decode(&text), length == 0 ? 0xfffd : code);
            assert_ptr_equal(text.at, bytes + (length == 0 ? 1 : length));
        }
    }
}

static void a_cut_keeps_whole_characters(void **state)
{
    static const size_t lengths[] = {0, 1, 1, 1, 1, 5, 5, 7, 7};

    (void)state;
    for (size_t i = 0; i <= 8; i++)
        assert_int_equal(utf8_cut_length(STR_LITERAL("a\xf0\x9f\x98\x80\xc3\xa9"), i), lengths[i]);
}

static void only_a_high_and_a_low_surrogate_join(void **state)
{
    (void)state;
    assert_int_equal(utf16_join(0xd800, 0xdc00), 0x10000);
    assert_int_equal(utf16_join(0xdbff, 0xdfff), 0x10ffff);
    assert_int_equal(utf16_join(0xd7ff, 0xdc00) | utf16_join(0xdc00, 0xdc00), 0);
    assert_int_equal(utf16_join(0xd800, 0xdbff) | utf16_join(0xd800, 0xe000), 0);
}

static void one_mark_is_taken_and_that_of_utf16_is_refused(void **state)
{
    struct str text = STR_LITERAL("\xef\xbb\xbf\xef\xbb\xbf\xef\xbb");

    (void)state;
    for (size_t i = 0; i < 3; i++) {
        assert_null(utf8_take_mark(&text));
        assert_int_equal(text.length, i == 0 ? 5 : 2);
    }
    text = STR_LITERAL("\xff\xfe");
    assert_non_null(strstr(utf8_take_mark(&text), "iconv"));
    text = STR_LITERAL("\xfe\xff");
    assert_non_null(utf8_take_mark(&text));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_code_point_is_encoded_and_decoded),
        cmocka_unit_test(invalid_and_cut_characters_are_found),
        cmocka_unit_test(a_cut_keeps_whole_characters),
        cmocka_unit_test(only_a_high_and_a_low_surrogate_join),
        cmocka_unit_test(one_mark_is_taken_and_that_of_utf16_is_refused),
    };
    int failures;

    to_utf32 = iconv_open("UTF-32LE", "UTF-8");
    failures = cmocka_run_group_tests(tests, NULL, NULL);
    iconv_close(to_utf32);
    return failures;
}
