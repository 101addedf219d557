#include "client/include/penstock/penstock.h"
#include "tests/harness/c/temp_dir.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static char *folder;
static struct pst_config *config;
static struct pst_error error;

static pst_err_t load(const char *text)
{
    pst_config_free(config);
    config = pst_config_new();
    file_put(path_in(folder, "app.properties"), text, strlen(text));
    return pst_config_load(config, path_in(folder, "app.properties"), &error);
}

static void a_file_reads_as_it_does_for_the_command(void **state)
{
    (void)state;
    file_put(path_in(folder, "beside.pem"), "", 0);
    assert_int_equal(
        load("\xef\xbb\xbf"
             "client.id = shop \r\n\r\n# a comment\r\nlinger.ms=2s\r\nsasl.password=a\\\\b\\\r\n  c\r\n"
             "ssl.ca.location=beside.pem\r\n"),
        0);
    assert_string_equal(pst_config_get(config, "client.id"), "shop");
    assert_string_equal(pst_config_get(config, "linger.ms"), "2000");
    assert_string_equal(pst_config_get(config, "sasl.password"), "a\\bc");
    assert_string_equal(pst_config_get(config, "ssl.ca.location"), path_in(folder, "beside.pem"));
}

static void the_keys_of_other_programs_are_ignored(void **state)
{
    (void)state;
    assert_int_equal(
        load("value.serializer=x\nshop.currency=EUR\nssl.protocol=TLSv1.3\nqueued.min.messages=5\n"
             "schema.registry.ssl.truststore.location=x\nclient.id=last\n"),
        0);
    assert_string_equal(pst_config_get(config, "client.id"), "last");
}

static void an_error_names_the_line(void **state)
{
    static const char *const rows[][2] = {
        {"\n# a comment\nlinger.ms=soon\n", "app.properties:3: linger.ms"},
        {"acks=all\nsecurty.protocol=SSL\n",
         "app.properties:2: this setting is unknown; did you mean security.protocol?"},
        {"ssl.a.setting.of.the.future=1\n", "app.properties:1: this security setting is unknown"},
        {"\xff\xfex", "app.properties: the text is UTF-16"}};

    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        assert_int_equal(load(rows[i][0]), PST_ERR_INVALID_CONFIG);
        if (strstr(error.text, rows[i][1]) == NULL)
            fail_msg("%s", error.text);
    }
    assert_int_equal(pst_config_load(config, path_in(folder, "missing"), NULL), PST_ERR_INVALID_CONFIG);
    assert_int_equal(pst_config_load(NULL, folder, NULL), PST_ERR_INVALID_ARGUMENT);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_file_reads_as_it_does_for_the_command),
        cmocka_unit_test(the_keys_of_other_programs_are_ignored),
        cmocka_unit_test(an_error_names_the_line),
    };
    int failures;

    folder = temp_dir_make();
    failures = cmocka_run_group_tests(tests, NULL, NULL);
    pst_config_free(config);
    temp_dir_remove(folder);
    return failures;
}
