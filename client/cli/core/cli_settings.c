/* Client settings from the command line: single ones with -X, and files with -F. */
#include "client/cli/core/cli.h"
#include "client/cli/core/registry_settings.h"
#include "common/auth/jaas.h"

#include "broker/options/option_value.h"
#include "common/os/file_ops.h"
#include "common/text/properties.h"

#include <stdlib.h>
#include <string.h>

#define FILE_BYTES_MAX (1u << 20)

/* Returns false if memory runs out. */
static bool remember_key(struct cli *cli, const char *key)
{
    char **keys = realloc(cli->keys, ((size_t)cli->key_count + 1) * sizeof *keys);

    if (keys == NULL)
        return false;
    cli->keys = keys;
    keys[cli->key_count] = strdup(key);
    return keys[cli->key_count++] != NULL;
}

bool cli_has_setting(const struct cli *cli, const char *key)
{
    for (int i = 0; i < cli->key_count; i++)
        if (cli->keys[i] != NULL && strcmp(cli->keys[i], key) == 0)
            return true;
    return false;
}

bool cli_authenticates_as(const struct cli *cli, const char *user)
{
    struct str jaas = str_of(pst_config_get(cli->config, "sasl.jaas.config"));
    struct jaas_module module;
    struct arena *arena;
    struct buf reason;
    bool same;

    if (strncmp(pst_config_get(cli->config, "security.protocol"), "SASL_", 5) != 0)
        return false;
    if (jaas.length == 0)
        return strcmp(pst_config_get(cli->config, "sasl.username"), user) == 0;
    arena = arena_new(FILE_BYTES_MAX);
    buf_init(&reason, PST_ERROR_TEXT_BYTES);
    same = arena != NULL && jaas_parse(jaas, arena, &module, &reason) == PST_OK &&
           str_equal_text(jaas_option(&module, "username"), user);
    buf_free(&reason);
    arena_free(arena);
    return same;
}

void cli_forget_settings(struct cli *cli)
{
    for (int i = 0; i < cli->key_count; i++)
        free(cli->keys[i]);
    free(cli->keys);
    cli->keys = NULL;
    cli->key_count = 0;
}

bool cli_set(const struct cli *cli, const char *key, const char *value)
{
    struct pst_error error;

    if (pst_config_set(cli->config, key, value, &error) == 0)
        return true;
    cli_error(cli, "%s", error.text);
    return false;
}

bool cli_set_acks(void *cli, const char *acks)
{
    bool is_all = strcmp(acks, "all") == 0 || strcmp(acks, "-1") == 0;

    return (is_all || cli_set(cli, "enable.idempotence", "false")) && cli_set(cli, "acks", acks);
}

bool cli_set_pair(struct cli *cli, const char *pair)
{
    const char *equals = strchr(pair, '=');
    struct pst_error error;
    char *key;
    bool set;

    if (equals == NULL || equals == pair) {
        cli_error(cli, "-X %s: expected KEY=VALUE", pair);
        return false;
    }
    key = str_dup(str_of_bytes(pair, (size_t)(equals - pair)));
    set = key != NULL && (cli_registry_set(key, str_of(equals + 1)) ||
                          pst_config_set(cli->config, key, equals + 1, &error) == 0);
    if (!set)
        cli_error(cli, "-X: %s", key == NULL ? "out of memory" : error.text); /* the value may be secret */
    else
        set = remember_key(cli, key);
    free(key);
    return set;
}

/* ---- files ---- */

/* Returns whether the key matters only to Java applications. */
static bool is_java_only_setting(const char *key)
{
    static const char *const beginnings[] = {"key.serializer",
                                             "key.deserializer",
                                             "value.serializer",
                                             "value.deserializer",
                                             "interceptor.",
                                             "metric.",
                                             "metrics.",
                                             "client.dns.lookup",
                                             "partitioner.",
                                             "enable.metrics.push",
                                             "internal.",
                                             "log4j.",
                                             "schema.registry.",
                                             "basic.auth.",
                                             "bearer.auth.",
                                             "auto.register.schemas",
                                             "use.latest.version",
                                             "specific.avro.",
                                             "key.subject.",
                                             "value.subject.",
                                             "max.poll.records",
                                             "default.api.timeout.ms",
                                             "exclude.internal.topics",
                                             "metadata.max.idle.ms",
                                             "metadata.recovery."};

    for (size_t i = 0; i < sizeof beginnings / sizeof beginnings[0]; i++)
        if (strncmp(key, beginnings[i], strlen(beginnings[i])) == 0)
            return true;
    return false;
}

struct settings_loader {
    struct cli *cli;
    const char *path;
    bool failed;
};

/* Like Java's clients, ignores unknown keys and trims the value. */
static enum pst_status load_client_setting(void *arg, const char *key, const char *value, unsigned line)
{
    struct settings_loader *loading = arg;
    struct cli *cli = loading->cli;
    struct pst_error error;
    char *text;

    if (cli_registry_set(key, option_trim(str_of(value))) || is_java_only_setting(key))
        return PST_OK;
    text = str_dup(option_trim(str_of(value)));
    if (text == NULL)
        return PST_NOMEM;
    if (pst_config_set(cli->config, key, text, &error) == 0) {
        loading->failed |= !remember_key(cli, key);
    } else if (pst_config_get(cli->config, key) != NULL) {
        cli_error(cli, "%s:%u: %s", loading->path, line, error.text);
        loading->failed = true;
    } else if (!cli->quiet) {
        cli_error(cli, "%s:%u: %s; ignored", loading->path, line, error.text);
    }
    explicit_bzero(text, strlen(text));
    free(text);
    return PST_OK;
}

bool cli_load_settings(struct cli *cli, const char *path)
{
    struct settings_loader loading = {cli, path, false};
    enum pst_status status;
    size_t length;
    char *text;

    status = file_read_all(path, FILE_BYTES_MAX, &text, &length);
    if (status != PST_OK) {
        cli_error(cli, "-F %s: %s", path, pst_status_text(status));
        return false;
    }
    if (length >= 2 && (memcmp(text, "\xff\xfe", 2) == 0 || memcmp(text, "\xfe\xff", 2) == 0)) {
        cli_error(cli, "-F %s: the file is UTF-16; save it as UTF-8", path);
        loading.failed = true;
    } else {
        status = properties_each(str_of_bytes(text, length), load_client_setting, &loading);
    }
    explicit_bzero(text, length);
    free(text);
    if (status != PST_OK)
        cli_error(cli, "-F %s: %s", path, pst_status_text(status));
    return status == PST_OK && !loading.failed;
}
