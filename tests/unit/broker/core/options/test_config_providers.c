/* Config provider references: how they resolve, and that their values are never shown. */
#include "broker/core/options/listener_options.h"
#include "broker/core/options/options.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

struct fixture {
    char folder[64];
    char secrets[128]; /* a properties file in the folder */
    char file[128];    /* the daemon's configuration file */
    struct broker_options options;
    struct buf messages;
};

static void write_file(const char *path, const char *text)
{
    FILE *file = fopen(path, "w");

    assert_non_null(file);
    assert_true(fputs(text, file) >= 0 && fclose(file) == 0);
}

static int setup(void **state)
{
    static struct fixture fixture;

    strcpy(fixture.folder, "/tmp/penstock-providers-XXXXXX");
    assert_non_null(mkdtemp(fixture.folder));
    snprintf(fixture.secrets, sizeof fixture.secrets, "%s/secrets", fixture.folder);
    snprintf(fixture.file, sizeof fixture.file, "%s/server.properties", fixture.folder);
    write_file(fixture.secrets, "password=geheim \nother=x\nnumber=12\n");
    assert_int_equal(setenv("PENSTOCK_TEST_SECRET", "from outside", 1), 0);
    assert_int_equal(options_init(&fixture.options), PST_OK);
    buf_init(&fixture.messages, 65536);
    *state = &fixture;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *fixture = *state;

    options_free(&fixture->options);
    buf_free(&fixture->messages);
    unlink(fixture->secrets);
    unlink(fixture->file);
    return rmdir(fixture->folder);
}

/* Loads a file with these lines, in which FOLDER stands for the test's folder. Returns the messages. */
static const char *load(struct fixture *fixture, const char *lines, enum pst_status expected)
{
    struct buf text;

    buf_init(&text, 65536);
    for (const char *at = lines; *at != '\0';) {
        const char *next = strstr(at, "FOLDER");

        buf_append_str(&text, next == NULL ? str_of(at) : str_of_bytes(at, (size_t)(next - at)));
        buf_append_text(&text, next == NULL ? "" : fixture->folder);
        at = next == NULL ? at + strlen(at) : next + strlen("FOLDER");
    }
    buf_put_u8(&text, 0);
    write_file(fixture->file, (const char *)text.at);
    buf_free(&text);
    options_free(&fixture->options);
    assert_int_equal(options_init(&fixture->options), PST_OK);
    buf_reset(&fixture->messages);
    assert_int_equal(options_load(&fixture->options, fixture->file, &fixture->messages), expected);
    buf_put_u8(&fixture->messages, 0);
    return (const char *)fixture->messages.at;
}

static void references_are_resolved(void **state)
{
    struct fixture *fixture = *state;
    const struct broker_options *options = &fixture->options;

    assert_string_equal(load(fixture,
                             "ssl.keystore.password=${file:FOLDER/secrets:password}\n"
                             "ssl.key.password=${dir:FOLDER:secrets}\n"
                             "ssl.truststore.password=${env:PENSTOCK_TEST_SECRET}\n"
                             "num.partitions=${file:FOLDER/secrets:number}\n"
                             "listener.name.a.plain.sasl.jaas.config=user_a=\"${file:FOLDER/secrets:other}\" "
                             "user_b=\"${file:FOLDER/secrets:other}${env:PENSTOCK_TEST_SECRET}\";\n",
                             PST_OK),
                        "");
    assert_string_equal(options->ssl_keystore_password, "geheim");
    assert_string_equal(options->ssl_key_password, "password=geheim \nother=x\nnumber=12");
    assert_string_equal(options->ssl_truststore_password, "from outside");
    assert_int_equal(options->num_partitions, 12);
    assert_string_equal(listener_option(options, "A", "PLAIN", "sasl.jaas.config"),
                        "user_a=\"x\" user_b=\"xfrom outside\";");
}

static void an_unresolved_reference_is_refused_without_its_value(void **state)
{
    static const struct {
        const char *line, *said;
    } rows[] = {
        {"ssl.keystore.password=${file:FOLDER/none:password}", "the file does not exist"},
        {"ssl.keystore.password=${file:FOLDER/secrets:none}", "the file has no such key"},
        {"ssl.keystore.password=${dir:FOLDER:none}", "not found"},
        {"ssl.keystore.password=${dir:FOLDER:../x}", "expected the name of a file"},
        {"ssl.keystore.password=${env:PENSTOCK_TEST_NONE}", "no such variable"},
        {"num.partitions=${file:FOLDER/secrets:password}", ":password}: expected a whole number"},
        {"ssl.keystore.type=${file:FOLDER/secrets:password}", ":password}: expected one of: JKS"},
    };

    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        const char *said = load(*state, rows[i].line, PST_INVALID);

        if (strstr(said, rows[i].said) == NULL || strstr(said, "geheim") != NULL)
            fail_msg("%s: %s", rows[i].line, said);
    }
}

static void providers_are_those_of_the_file(void **state)
{
#define FILE_PROVIDER "org.apache.kafka.common.config.provider.FileConfigProvider"
    struct fixture *fixture = *state;
    const struct broker_options *options = &fixture->options;

    /* the order of lines does not matter, and other text in braces is left alone */
    load(fixture,
         "ssl.keystore.password=${vault:FOLDER/secrets:password}${file:x:y}\n"
         "config.providers=vault\nconfig.providers.vault.class=" FILE_PROVIDER "\n",
         PST_OK);
    assert_string_equal(options->ssl_keystore_password, "geheim ${file:x:y}");
    load(fixture, "config.providers=\nssl.keystore.password=${env:PENSTOCK_TEST_SECRET}\n", PST_OK);
    assert_string_equal(options->ssl_keystore_password, "${env:PENSTOCK_TEST_SECRET}");
    assert_non_null(strstr(load(fixture,
                                "config.providers=vault\nconfig.providers.vault.class=org.example.Vault\n"
                                "ssl.keystore.password=${vault:a}\n",
                                PST_INVALID),
                           "supports only FileConfigProvider"));
    assert_non_null(strstr(load(fixture,
                                "config.providers=file\nconfig.providers.file.class=" FILE_PROVIDER "\n"
                                "config.providers.file.param.allowed.paths=/usr,FOLDER/secret\n"
                                "ssl.keystore.password=${file:FOLDER/secrets:password}\n",
                                PST_INVALID),
                           "outside allowed.paths"));
    load(fixture,
         "config.providers=file\nconfig.providers.file.param.allowed.paths=/usr,FOLDER\n"
         "ssl.keystore.password=${file:FOLDER/secrets:password}\n",
         PST_OK);
    assert_string_equal(options->ssl_keystore_password, "geheim");
    assert_non_null(
        strstr(load(fixture,
                    "config.providers=env\nconfig.providers.env.param.allowlist.pattern=KAFKA_.*\n"
                    "ssl.keystore.password=${env:PENSTOCK_TEST_SECRET}\n",
                    PST_INVALID),
               "allowlist.pattern does not allow it"));
}

static void a_resolved_string_is_hidden_until_it_is_set_literally(void **state)
{
    struct fixture *fixture = *state;
    struct broker_options *options = &fixture->options;
    const struct option_row *row = options_find("ssl.keystore.location");
    struct broker_options copy;

    load(fixture,
         "ssl.keystore.location=${env:PENSTOCK_TEST_SECRET}\nnum.partitions=${file:FOLDER/secrets:number}\n",
         PST_OK);
    assert_true(options_is_hidden(options, row, row->key));
    assert_false(options_is_hidden(options, options_find("num.partitions"), "num.partitions"));
    assert_int_equal(options_init(&copy), PST_OK);
    assert_int_equal(options_copy_row(&copy, options, row), PST_OK);
    assert_true(options_is_hidden(&copy, row, row->key));
    assert_int_equal(options_set(&copy, row->key, "/open", "--set", &fixture->messages), PST_OK);
    assert_false(options_is_hidden(&copy, row, row->key));
    options_free(&copy);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(references_are_resolved),
        TEST(an_unresolved_reference_is_refused_without_its_value),
        TEST(providers_are_those_of_the_file),
        TEST(a_resolved_string_is_hidden_until_it_is_set_literally),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
