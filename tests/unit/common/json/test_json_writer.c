/* The JSON writer inserts commas automatically, and escapes arbitrary field names. */
#include "common/json/json_writer.h"

#include <math.h>
#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static void expect(struct buf *out, const char *text)
{
    assert_int_equal(out->status, PST_OK);
    assert_true(str_equal_text(buf_view(out), text));
    buf_free(out);
}

static void fields_and_elements_are_separated(void **state)
{
    struct buf out;

    (void)state;
    buf_init(&out, 4096);
    json_open(&out, NULL, '{');
    json_open(&out, "empty", '[');
    json_close(&out, ']');
    json_open(&out, "items", '[');
    json_put_number(&out, NULL, 1);
    json_put_bool(&out, NULL, true);
    json_open(&out, NULL, '{');
    json_close(&out, '}');
    json_put_null(&out, NULL);
    json_close(&out, ']');
    json_put_known(&out, "unknown", -1);
    json_put_known(&out, "known", INT64_MIN);
    json_close(&out, '}');
    buf_append_text(&out, "\n");
    json_open(&out, NULL, '{');
    json_close(&out, '}');
    expect(&out,
           "{\"empty\":[],\"items\":[1,true,{},null],\"unknown\":null,\"known\":-9223372036854775808}\n{}");
}

static void strings_and_numbers_are_always_valid_json(void **state)
{
    struct buf out;

    (void)state;
    buf_init(&out, 4096);
    json_open(&out, NULL, '[');
    json_put_text(&out, NULL, STR_LITERAL("{\"[,\n\xff"));
    json_put_text(&out, NULL, STR_LITERAL(""));
    json_put_text(&out, NULL, str_null());
    json_put_real(&out, NULL, NAN);
    json_put_real(&out, NULL, 0.5);
    json_close(&out, ']');
    expect(&out, "[\"{\\\"[,\\n\\ufffd\",\"\",null,null,0.5]");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(fields_and_elements_are_separated),
        cmocka_unit_test(strings_and_numbers_are_always_valid_json),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
