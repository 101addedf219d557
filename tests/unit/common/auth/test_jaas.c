/* The values of sasl.jaas.config are read as Apache Kafka reads them. */
#include "common/auth/jaas.h"
#include "tests/harness/c/lines.h"

#include <jansson.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

static bool has_option(const struct jaas_module *module, const char *name, json_t *value)
{
    return str_equal(jaas_option(module, name),
                     str_of_bytes(json_string_value(value), json_string_length(value)));
}

static void check_line(char *line, size_t length, void *arg)
{
    json_t *json = json_loadb(line, length, 0, NULL);
    json_t *options = json_object_get(json, "options");
    const char *refused = json_string_value(json_object_get(json, "refused"));
    struct str text = str_of(json_string_value(json_object_get(json, "jaas")));
    char *exact = malloc(text.length + 1); /* so that a sanitizer sees overreads */
    struct arena *arena = arena_new(1u << 20);
    struct jaas_module module;
    enum pst_status status;
    struct buf reason;
    const char *name;
    json_t *value;

    (void)arg;
    memcpy(exact, text.at, text.length);
    buf_init(&reason, 1024);
    status = jaas_parse(str_of_bytes(exact, text.length), arena, &module, &reason);
    if (refused == NULL) {
        if (status != PST_OK ||
            !str_equal_text(module.class_name, json_string_value(json_object_get(json, "module"))))
            fail_msg("%s: %.*s", line, STR_FORMAT(buf_view(&reason)));
        assert_int_equal(module.option_count, json_object_size(options));
        json_object_foreach(options, name, value)
        {
            if (!has_option(&module, name, value))
                fail_msg("%s: %s is \"%.*s\"", line, name, STR_FORMAT(jaas_option(&module, name)));
        }
    } else if (strstr(refused, "is not allowed") ==
               NULL) { /* the caller decides which modules are acceptable */
        if (status != PST_INVALID || reason.length == 0)
            fail_msg("%s", line);
    }
    buf_free(&reason);
    arena_free(arena);
    free(exact);
    json_decref(json);
}

static void settings_are_read_as_kafka_reads_them(void **state)
{
    (void)state;
    assert_int_equal(lines_each("tests/vectors/security/jaas.jsonl", check_line, NULL), 79);
}

static void an_error_has_a_position_and_no_secret(void **state)
{
    struct arena *arena = arena_new(1u << 20);
    struct jaas_module module;
    struct buf reason;

    (void)state;
    buf_init(&reason, 1024);
    assert_int_equal(
        jaas_parse(STR_LITERAL("Plain required password=\"se\"cret\";"), arena, &module, &reason),
        PST_INVALID);
    assert_true(str_equal_text(buf_view(&reason),
                               "expected \"=\" and a value after the name of an option (at character 33)"));
    buf_free(&reason);
    arena_free(arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(settings_are_read_as_kafka_reads_them),
        cmocka_unit_test(an_error_has_a_position_and_no_secret),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
