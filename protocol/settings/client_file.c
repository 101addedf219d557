#include "protocol/settings/client_file.h"

#include "common/os/file_ops.h"
#include "common/text/properties.h"
#include "common/text/setting_mistakes.h"
#include "common/text/severity.h"

#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

#define FILE_BYTES_MAX (1u << 20)

/* Keys that matter only to Java applications, or that only tune what works without them.  Ignoring them does
 * not weaken a connection. */
static const char *const harmless_keys[] = {"auto.include.jmx.reporter",
                                            "auto.register.schemas",
                                            "basic.auth.",
                                            "bearer.auth.",
                                            "client.dns.lookup",
                                            "default.api.timeout.ms",
                                            "enable.metrics.push",
                                            "exclude.internal.topics",
                                            "interceptor.",
                                            "internal.",
                                            "key.deserializer",
                                            "key.serializer",
                                            "key.subject.",
                                            "log4j.",
                                            "max.poll.records",
                                            "metadata.max.idle.ms",
                                            "metadata.recovery.",
                                            "metric.",
                                            "metrics.",
                                            "partitioner.adaptive.",
                                            "partitioner.availability.",
                                            "sasl.kerberos.",
                                            "sasl.login.connect.timeout.ms",
                                            "sasl.login.read.timeout.ms",
                                            "sasl.login.refresh.",
                                            "sasl.login.retry.",
                                            "schema.registry.",
                                            "specific.avro.",
                                            "ssl.keymanager.algorithm",
                                            "use.latest.version",
                                            "value.deserializer",
                                            "value.serializer",
                                            "value.subject.",
                                            NULL};

static const char *const security_keys[] = {"ssl.",
                                            "sasl.",
                                            "security.",
                                            "enable.ssl.",
                                            "enable.sasl.",
                                            "https.",
                                            "config.providers",
                                            "schema.registry.ssl.",
                                            NULL};

static bool begins_with_any(const char *key, const char *const *beginnings)
{
    for (; *beginnings != NULL; beginnings++)
        if (strncasecmp(key, *beginnings, strlen(*beginnings)) == 0)
            return true;
    return false;
}

bool client_setting_is_harmless(const char *key, const char *value)
{
    if (strncmp(key, "schema.registry.ssl.", strlen("schema.registry.ssl.")) == 0 &&
        strstr(key, "store.type") == NULL)
        key += strlen("schema.registry.");
    return begins_with_any(key, harmless_keys) || value[0] == '\0' ||
           (strcmp(key, "ssl.protocol") == 0 &&
            str_list_has(STR_LITERAL("TLS,TLSv1.2,TLSv1.3"), str_of(value))) ||
           (strcmp(key, "ssl.trustmanager.algorithm") == 0 && strcmp(value, "PKIX") == 0);
}

bool client_setting_is_about_security(const char *key)
{
    const char *guess = config_nearest_key(key);

    return begins_with_any(key, security_keys) || strstr(key, "security.protocol") != NULL ||
           (guess != NULL && begins_with_any(guess, security_keys));
}

bool client_setting_is_path(const char *key)
{
    return text_ends_with(key, ".location") || strcmp(key, "sasl.kerberos.keytab") == 0;
}

static const char *locate_client_store(const char *file, const char *key, const char *value,
                                       char room[PATH_MAX])
{
    const char *slash = strrchr(file, '/');

    if (slash == NULL || !client_setting_is_path(key) || value[0] == '\0' || value[0] == '/' ||
        access(value, F_OK) == 0 ||
        snprintf(room, PATH_MAX, "%.*s/%s", (int)(slash - file), file, value) >= PATH_MAX)
        return value;
    return access(room, F_OK) == 0 ? room : value;
}

struct setting_visitor {
    const char *path;
    client_setting_fn *fn;
    void *arg;
};

static enum pst_status visit_client_setting(void *arg, const char *key, const char *value, unsigned line)
{
    const struct setting_visitor *visitor = arg;
    char *text = str_dup(properties_trim(str_of(value))), store[PATH_MAX];
    enum pst_status status;

    if (text == NULL)
        return PST_NOMEM;
    status = visitor->fn(visitor->arg, key, locate_client_store(visitor->path, key, text, store), line);
    explicit_bzero(text, strlen(text));
    free(text);
    return status;
}

enum pst_status client_file_each(const char *path, struct str text, client_setting_fn *fn, void *arg)
{
    struct setting_visitor visitor = {.path = path, .fn = fn, .arg = arg};

    return properties_each(text, visit_client_setting, &visitor);
}

/* ---- probable mistakes ---- */

/* Returns NULL for an unknown key, which may be a piece of a password. */
static const char *name_of_client_key(const char *key)
{
    static const char *const registry_keys[] = {"schema.registry.", "basic.auth.", "bearer.auth.", NULL};

    return begins_with_any(key, registry_keys) ? key : config_canonical_key(key);
}

static bool is_public_setting(const char *name)
{
#define OPTION(id, key, type, ...) #type,
    static const char *const types[] = {
#include "protocol/settings/options.def"
    };
#undef OPTION

    for (enum option_id id = 0; id < OPTION_COUNT; id++)
        if (strcmp(config_key(id), name) == 0)
            return strcmp(types[id], "SECRET") != 0;
    return client_setting_is_path(name) || strcmp(name, "schema.registry.url") == 0;
}

const char *client_setting_mistake(const char *key, const char *value)
{
    const char *name = name_of_client_key(key);

    return name != NULL && is_public_setting(name) ? setting_value_mistake(name, str_of(value)) : NULL;
}

struct mistake_search {
    const char *prefix;
    struct buf *to;
};

static enum pst_status put_mistake_of_line(void *arg, const char *key, const char *value, unsigned line)
{
    const struct mistake_search *search = arg;
    const char *mistake = client_setting_mistake(key, value);

    if (mistake != NULL)
        buf_printf(search->to, "%s:%u: %s %s\n", search->prefix, line, key, mistake);
    return PST_OK;
}

void client_file_put_mistakes(struct str text, const char *prefix, struct buf *to)
{
    if (properties_each(text, put_mistake_of_line, &(struct mistake_search){prefix, to}) == PST_OK)
        setting_put_repeats(text, name_of_client_key, prefix, to);
}

/* ---- reading ---- */

struct client_file {
    struct pst_config *config;
    const char *path;
    const char *label;
    struct buf *messages;
    bool has_failed;
};

/* A password whose line lacks its key, or a backslash before it, looks like an unknown key.  So a message
 * gives the number of the line, and only the names of known keys. */
static void warn_of_unknown_key(const struct client_file *file, const char *key, unsigned line)
{
    const char *guess = config_nearest_key(key);

    buf_printf(file->messages,
               SEVERITY_WARNING
               "%s: %s:%u: this setting is unknown and ignored, so the connection may be less "
               "secure than the file intends",
               file->label, file->path, line);
    if (guess != NULL)
        buf_printf(file->messages, "; did you mean %s?", guess);
    buf_append_text(file->messages, "\n");
}

static enum pst_status read_client_line(void *arg, const char *key, const char *value, unsigned line)
{
    struct client_file *file = arg;
    struct config_error error;
    enum pst_status status = client_config_set(file->config, key, value, &error);

    if (status == PST_INVALID && config_canonical_key(key) != NULL) {
        buf_printf(file->messages, SEVERITY_ERROR "%s: %s:%u: %s\n", file->label, file->path, line,
                   error.text);
        file->has_failed = true;
    } else if (status == PST_INVALID && !client_setting_is_harmless(key, value) &&
               client_setting_is_about_security(key)) {
        warn_of_unknown_key(file, key, line);
    }
    return status == PST_NOMEM ? status : PST_OK;
}

enum pst_status client_file_read(const char *path, const char *label, struct pst_config *config,
                                 struct buf *messages)
{
    struct client_file file = {.config = config, .path = path, .label = label, .messages = messages};
    const char *fault;
    char *text, prefix[PATH_MAX];
    enum pst_status status;
    size_t length;

    fault = client_file_load(path, file_read_all, &text, &length);
    if (fault != NULL) {
        buf_printf(messages, SEVERITY_ERROR "%s: %s: %s\n", label, path, fault);
        return PST_INVALID;
    }
    snprintf(prefix, sizeof prefix, SEVERITY_WARNING "%s: %s", label, path);
    client_file_put_mistakes(str_of_bytes(text, length), prefix, messages);
    status = client_file_each(path, str_of_bytes(text, length), read_client_line, &file);
    explicit_bzero(text, length);
    free(text);
    if (status != PST_OK)
        buf_printf(messages, SEVERITY_ERROR "%s: %s: %s\n", label, path, pst_status_text(status));
    return status == PST_OK && file.has_failed ? PST_INVALID : status;
}

const char *client_file_load(const char *path, file_read_fn *read_file, char **ret, size_t *ret_length)
{
    const char *fault;
    enum pst_status status = input_text_read(path, read_file, FILE_BYTES_MAX, ret, ret_length, &fault);

    return status == PST_FULL ? "the file is larger than 1 MiB" : fault;
}
