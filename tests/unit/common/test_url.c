/* URLs and addresses are split, and escapes give every byte back. */
#include "common/array_length.h"
#include "common/url.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static void the_parts_are_taken_one_after_the_other(void **state)
{
    struct str text = STR_LITERAL("https://ann:p@s/s@host:1/a?b"), none = str_null();

    (void)state;
    assert_true(str_equal_text(url_take_scheme(&text), "https"));
    assert_true(str_equal_text(url_take_login(&text), "ann:p@s/s"));
    assert_true(str_equal_text(url_take_authority(&text), "host:1"));
    assert_true(str_is_null(url_take_scheme(&text)) && str_is_null(url_take_login(&text)));
    assert_true(str_equal_text(text, "/a?b"));
    assert_true(str_is_null(url_take_scheme(&none)) && str_is_null(url_take_authority(&none)));
}

static void addresses_are_split(void **state)
{
    static const struct {
        const char *text, *host, *port;
        bool is_valid;
    } rows[] = {{"a:1", "a", "1", true},
                {"a", "a", NULL, true},
                {":1", "", "1", true},
                {"a:", "a", "", true},
                {"", "", NULL, true},
                {"[::1]:2", "::1", "2", true},
                {"[::1]", "::1", NULL, true},
                {"::1:2", "::1", "2", true},
                {"[::1:2", "[::1:2", NULL, false},
                {"[::1]x:2", "[::1]x:2", NULL, false},
                {"[", "[", NULL, false}};

    (void)state;
    for (size_t i = 0; i < ARRAY_LENGTH(rows); i++) {
        struct str host, port;

        if (url_split_address(str_of(rows[i].text), &host, &port) != rows[i].is_valid ||
            !str_equal_text(host, rows[i].host) || !str_equal_text(port, rows[i].port))
            fail_msg("%s", rows[i].text);
    }
}

static void escapes_give_every_byte_back(void **state)
{
    char bytes[256], byte;
    struct buf escaped;
    struct str rest;

    (void)state;
    buf_init(&escaped, 1000);
    url_escape(&escaped, STR_LITERAL("a-._~/ %\0\xe4"), "/");
    assert_true(str_equal_text(buf_view(&escaped), "a-._~/%20%25%00%E4"));
    for (size_t i = 0; i < sizeof bytes; i++)
        bytes[i] = (char)i;
    buf_reset(&escaped);
    url_escape(&escaped, str_of_bytes(bytes, sizeof bytes), "");
    rest = buf_view(&escaped);
    for (size_t i = 0; i < sizeof bytes; i++)
        assert_true(url_take_byte(&rest, &byte) && byte == bytes[i]);
    assert_int_equal(rest.length, 0);
    rest = str_of_bytes("%4a", 2);
    assert_true(!url_take_byte(&rest, &byte) && byte == '%' && str_equal_text(rest, "4"));
    buf_free(&escaped);
}

static void urls_are_taken_apart(void **state)
{
    static const struct {
        const char *text, *host, *port, *target;
    } rows[] = {
        {"https://id.example/token", "id.example", "443", "/token"},
        {"http://id.example:8080/a?b=c#d", "id.example", "8080", "/a?b=c"},
        {"https://[::1]:8443", "::1", "8443", "/"},
        {"https://id.example?b", "id.example", "443", "/?b"},
        {"HTTP://id.example/a@b", "id.example", "80", "/a@b"},
        {"https:///token", NULL, NULL, NULL},
        {"https://user:password@id.example/", NULL, NULL, NULL},
        {"https://id.example/a b", NULL, NULL, NULL},
        {"https://id.example:/", NULL, NULL, NULL},
        {"https://[::1]x/", NULL, NULL, NULL},
        {"id.example", NULL, NULL, NULL},
    };
    struct http_url url;

    (void)state;
    for (size_t i = 0; i < ARRAY_LENGTH(rows); i++) {
        assert_int_equal(http_url_parse(rows[i].text, &url), rows[i].host != NULL);
        if (rows[i].host != NULL) {
            assert_string_equal(url.host, rows[i].host);
            assert_string_equal(url.port, rows[i].port);
            assert_string_equal(url.target, rows[i].target);
        }
    }
    assert_false(http_url_format(&url, "http://%0256d/", 1));
    assert_false(http_url_format(&url, "http://a/%0*d", (int)URL_BYTES_MAX, 1));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_parts_are_taken_one_after_the_other),
        cmocka_unit_test(addresses_are_split),
        cmocka_unit_test(escapes_give_every_byte_back),
        cmocka_unit_test(urls_are_taken_apart),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
