/* The code that looks at several bytes at once, or into a table, agrees with a look at each byte. */
#include "common/base64.h"
#include "common/json/json_plain.h"
#include "common/json/json_scan.h"
#include "common/utf8.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define TEXT_BYTES 19 /* two words and a rest */

static bool ends_plain_text(unsigned byte, bool is_ascii_only)
{
    return byte < ' ' || byte == '"' || byte == '\\' || (is_ascii_only && byte >= 0x7f);
}

static void each_pair_of_bytes_is_judged_at_each_place(void **state)
{
    (void)state;
    for (size_t at = 0; at + 1 < TEXT_BYTES; at++) {
        for (unsigned pair = 0; pair < 1u << 17; pair++) {
            unsigned first = pair & 0xff, second = pair >> 8 & 0xff;
            bool is_ascii_only = pair >> 16 != 0;
            size_t expected = ends_plain_text(first, is_ascii_only)    ? at
                              : ends_plain_text(second, is_ascii_only) ? at + 1
                                                                       : TEXT_BYTES;
            uint8_t text[TEXT_BYTES];

            memset(text, 'x', sizeof text);
            text[at] = (uint8_t)first;
            text[at + 1] = (uint8_t)second;
            assert_int_equal(json_plain_length(str_of_bytes(text, sizeof text), is_ascii_only), expected);
        }
    }
}

static void a_wrong_byte_is_found_at_each_place(void **state)
{
    (void)state;
    for (size_t at = 1; at < TEXT_BYTES - 1; at++) {
        char text[TEXT_BYTES];
        struct str all = str_of_bytes(text, sizeof text);

        memset(text, 'x', sizeof text);
        text[0] = text[TEXT_BYTES - 1] = '"';
        assert_true(utf8_is_valid(all));
        assert_int_equal(json_first_value(all).length, TEXT_BYTES);
        text[at] = '\x80';
        assert_false(utf8_is_valid(all));
        text[at] = '\n';
        assert_true(str_is_null(json_first_value(all)));
        text[at] = '\\';
        assert_true(str_is_null(json_first_value(all)));
    }
}

static void only_the_digits_of_base64_are_decoded(void **state)
{
    static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

    (void)state;
    for (int byte = 0; byte < 256; byte++) {
        const char *digit = memchr(digits, byte, sizeof digits - 1);
        char text[] = {(char)byte, 'A', 'A', 'A'};
        size_t length;

        assert_int_equal(base64_decode(text, sizeof text, &length), digit != NULL);
        if (digit != NULL)
            assert_int_equal((uint8_t)text[0] >> 2, digit - digits);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_pair_of_bytes_is_judged_at_each_place),
        cmocka_unit_test(a_wrong_byte_is_found_at_each_place),
        cmocka_unit_test(only_the_digits_of_base64_are_decoded),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
