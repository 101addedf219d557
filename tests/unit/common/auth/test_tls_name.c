/* Certificate subjects are formatted as by Java. */
#include "common/auth/tls_name.h"
#include "tests/harness/c/lines.h"

#include <jansson.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

static void check_name(char *text, size_t length, void *arg)
{
    json_t *line = json_loadb(text, length, 0, NULL);
    const char *der = json_string_value(json_object_get(line, "der"));
    json_t *expected = json_object_get(line, "name");
    size_t der_length;
    uint8_t *bytes = hex_decode(der, strlen(der), &der_length);
    const unsigned char *at = bytes;
    X509_NAME *name = d2i_X509_NAME(NULL, &at, (long)der_length);
    struct buf got;

    (void)arg;
    if (name == NULL)
        fail_msg("OpenSSL does not read %s", der);
    buf_init(&got, 10000);
    tls_name_append(name, &got);
    if (!str_equal(buf_view(&got), str_of_bytes(json_string_value(expected), json_string_length(expected))))
        fail_msg("%s: %.*s\nis not\n%s", der, STR_FORMAT(buf_view(&got)), json_string_value(expected));
    buf_free(&got);
    X509_NAME_free(name);
    free(bytes);
    json_decref(line);
}

static void names_are_written_as_java_writes_them(void **state)
{
    (void)state;
    assert_int_equal(lines_each("tests/vectors/security/distinguished-names.jsonl", check_name, NULL), 84);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(names_are_written_as_java_writes_them),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
