#include "client/cli/kafka/kafka_opts.h"

#include "common/auth/jaas.h"
#include "common/os/input_file.h"

#include <stdlib.h>

#define JAAS_BYTES_MAX (1u << 20)
#define SPACES         " \t\r\n"

/* Returns the file that the last such option names, or NULL. Kafka's scripts split the words at spaces. */
static const char *find_kafka_opts_path(const char *option, struct arena *arena)
{
    struct str path = str_null();

    for (const char *at = getenv("KAFKA_OPTS"); at != NULL && *at != '\0'; at += strspn(at, SPACES)) {
        struct str word = str_of_bytes(at, strcspn(at, SPACES));

        at += word.length;
        if (str_take_prefix(&word, option))
            path = word;
    }
    (void)str_take_prefix(&path, "=");
    (void)str_take_prefix(&path, "file:");
    return arena_str_dup(arena, path);
}

/* Writes a value for sasl.jaas.config, with its NUL. After a failure, `out` may have the reason. */
static enum pst_status extract_client_module(struct str text, struct arena *arena, struct buf *out)
{
    struct jaas_file file;
    enum pst_status status = jaas_parse_file(text, arena, &file, out);

    if (status != PST_OK)
        return status;
    for (size_t i = 0; i < file.entry_count; i++) {
        const struct jaas_module *module = &file.entries[i].module;

        if (!str_equal_text(file.entries[i].section, "KafkaClient"))
            continue;
        buf_printf(out, "%.*s required", STR_FORMAT(module->class_name));
        for (size_t k = 0; k < module->option_count; k++) {
            buf_put_u8(out, ' ');
            jaas_write_option(module->options[k].name, module->options[k].value, out);
        }
        buf_append(out, ";", sizeof ";");
        return out->status;
    }
    buf_append_text(out, "add a KafkaClient section, or set sasl.jaas.config");
    return PST_INVALID;
}

static bool load_client_jaas_file(const struct cli *cli, const char *path, struct arena *arena)
{
    size_t length;
    char *text;
    const char *fault;
    enum pst_status status = input_text_read(path, input_file_read, JAAS_BYTES_MAX, &text, &length, &fault);
    struct buf result;
    bool is_set;

    buf_init(&result, JAAS_BYTES_MAX);
    if (status == PST_OK) {
        status = extract_client_module(str_of_bytes(text, length), arena, &result);
        free(text);
    }
    if (status == PST_INVALID && result.length > 0)
        cli_error(cli, "KAFKA_OPTS: %s: %.*s", path, STR_FORMAT(buf_view(&result)));
    else if (status != PST_OK)
        cli_error(cli, "KAFKA_OPTS: %s cannot be read: %s", path,
                  fault != NULL ? fault : pst_status_text(status));
    is_set = status == PST_OK && cli_set(cli, "sasl.jaas.config", (const char *)result.at);
    buf_free(&result);
    return is_set;
}

static bool has_client_credentials(const struct cli *cli)
{
    static const char *const keys[] = {"sasl.jaas.config", "sasl.username", "sasl.kerberos.keytab",
                                       "sasl.kerberos.principal"};

    for (size_t i = 0; i < sizeof keys / sizeof keys[0]; i++)
        if (pst_config_get(cli->config, keys[i])[0] != '\0')
            return true;
    return strcmp(pst_config_get(cli->config, "sasl.mechanism"), "OAUTHBEARER") == 0;
}

bool kafka_opts_apply(const struct cli *cli)
{
    const char *krb5_path, *jaas_path;
    struct arena *arena;
    bool is_applied;

    if (!text_starts_with(pst_config_get(cli->config, "security.protocol"), "SASL_"))
        return true;
    arena = arena_new(4 * JAAS_BYTES_MAX);
    if (arena == NULL) {
        cli_error(cli, "out of memory");
        return false;
    }
    krb5_path = find_kafka_opts_path("-Djava.security.krb5.conf=", arena);
    jaas_path = find_kafka_opts_path("-Djava.security.auth.login.config=", arena);
    if (krb5_path != NULL)
        setenv("KRB5_CONFIG", krb5_path, true);
    is_applied =
        jaas_path == NULL || has_client_credentials(cli) || load_client_jaas_file(cli, jaas_path, arena);
    arena_free(arena);
    return is_applied;
}
