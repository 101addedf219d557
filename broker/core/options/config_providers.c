#include "broker/core/options/config_providers.h"

#include "common/os/file_ops.h"
#include "common/os/input_file.h"
#include "common/text/properties.h"
#include "common/text/regex.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

#define SECRET_BYTES_MAX (1u << 20)
#define KEY_BYTES_MAX    512

struct provider_reference {
    struct str whole; /* "${file:/run/secrets:password}" */
    struct str provider;
    struct str path;
    struct str key;
};

/* Looks up the value of a reference. The caller frees *ret_value. */
typedef enum pst_status (*provider_fn)(const struct config_providers *providers,
                                       const struct provider_reference *reference, char **ret_value,
                                       struct buf *reason);

/* ---- settings of a provider ---- */

static const char *provider_setting(const struct config_providers *providers, struct str provider,
                                    const char *what)
{
    char key[KEY_BYTES_MAX];
    int length = snprintf(key, sizeof key, CONFIG_PROVIDERS_KEY ".%.*s.%s", STR_FORMAT(provider), what);

    return length < (int)sizeof key ? providers->get(providers->arg, key) : NULL;
}

static enum pst_status refuse_reference(const struct provider_reference *reference, const char *why,
                                        struct buf *reason)
{
    buf_printf(reason, "%.*s: %s", STR_FORMAT(reference->whole), why);
    return PST_INVALID;
}

static enum pst_status report_unreadable(const struct provider_reference *reference, const char *why,
                                         struct buf *reason)
{
    refuse_reference(reference, why, reason);
    return PST_IO;
}

/* Returns the real path, or NULL if it does not exist or the provider may not read it. */
static char *permitted_path(const struct config_providers *providers,
                            const struct provider_reference *reference)
{
    const char *allowed = provider_setting(providers, reference->provider, "param.allowed.paths");
    char *name = str_dup(reference->path);
    char *path = name == NULL ? NULL : realpath(name, NULL);
    bool permitted = allowed == NULL || allowed[0] == '\0';
    struct str item;

    free(name);
    if (path == NULL || permitted)
        return path;
    for (struct str rest = str_of(allowed); !permitted && str_next_item(&rest, &item);) {
        char *folder_name = str_dup(item);
        char *folder = folder_name == NULL ? NULL : realpath(folder_name, NULL);
        size_t length = folder == NULL ? 0 : strlen(folder);

        permitted = length > 0 && strncmp(path, folder, length) == 0 &&
                    (folder[length - 1] == '/' || path[length] == '/' || path[length] == '\0');
        free(folder);
        free(folder_name);
    }
    if (permitted)
        return path;
    free(path);
    return NULL;
}

/* ---- providers ---- */

struct key_search {
    struct str key;
    char *value;
};

static enum pst_status take_value(void *arg, const char *key, const char *value, unsigned line)
{
    struct key_search *search = arg;

    (void)line;
    if (!str_equal_text(search->key, key))
        return PST_OK;
    free(search->value); /* the last occurrence wins */
    search->value = strdup(value);
    return search->value == NULL ? PST_NOMEM : PST_OK;
}

static enum pst_status read_secret_file(const struct provider_reference *reference, const char *path,
                                        char **ret, size_t *ret_length, struct buf *reason)
{
    const char *fault;
    enum pst_status status = input_text_read(path, file_read_all, SECRET_BYTES_MAX, ret, ret_length, &fault);

    if (input_is_unavailable(status))
        return report_unreadable(reference, fault, reason);
    return status == PST_OK || status == PST_NOMEM ? status : refuse_reference(reference, fault, reason);
}

static enum pst_status get_from_file(const struct config_providers *providers,
                                     const struct provider_reference *reference, char **ret_value,
                                     struct buf *reason)
{
    struct key_search search = {reference->key, NULL};
    char *path = permitted_path(providers, reference);
    char *text = NULL;
    size_t length;
    enum pst_status status;

    if (path == NULL)
        return report_unreadable(reference, "the file does not exist, or is outside allowed.paths", reason);
    status = read_secret_file(reference, path, &text, &length, reason);
    free(path);
    if (status != PST_OK)
        return status;
    status = properties_each(str_of_bytes(text, length), take_value, &search);
    explicit_bzero(text, length);
    free(text);
    if (status == PST_OK && search.value == NULL)
        return refuse_reference(reference, "the file has no such key", reason);
    *ret_value = search.value;
    return status;
}

static enum pst_status get_from_dir(const struct config_providers *providers,
                                    const struct provider_reference *reference, char **ret_value,
                                    struct buf *reason)
{
    char *folder = permitted_path(providers, reference);
    char *path = NULL;
    size_t length;
    enum pst_status status;

    if (folder == NULL)
        return report_unreadable(reference, "the directory does not exist, or is outside allowed.paths",
                                 reason);
    if (memchr(reference->key.at, '/', reference->key.length) != NULL ||
        asprintf(&path, "%s/%.*s", folder, STR_FORMAT(reference->key)) < 0)
        path = NULL;
    free(folder);
    if (path == NULL)
        return refuse_reference(reference, "expected the name of a file in the directory", reason);
    status = read_secret_file(reference, path, ret_value, &length, reason);
    free(path);
    if (status != PST_OK)
        return status;
    if (length > 0 && (*ret_value)[length - 1] == '\n') /* editors add it; no password ends in one */
        (*ret_value)[--length] = '\0';
    if (length > 0 && (*ret_value)[length - 1] == '\r')
        (*ret_value)[--length] = '\0';
    return PST_OK;
}

static enum pst_status get_from_environment(const struct config_providers *providers,
                                            const struct provider_reference *reference, char **ret_value,
                                            struct buf *reason)
{
    const char *pattern = provider_setting(providers, reference->provider, "param.allowlist.pattern");
    char error[REGEX_ERROR_BYTES] = "";
    struct regex *regex = NULL;
    char *name = str_dup(reference->key);
    const char *value = name == NULL ? NULL : getenv(name);
    bool permitted = true;

    free(name);
    if (pattern != NULL) {
        permitted = regex_new(str_of(pattern), &regex, error) == PST_OK &&
                    regex_match(regex, reference->key) == PST_OK;
        regex_free(regex);
    }
    if (value == NULL || !permitted || reference->path.length > 0)
        return refuse_reference(reference,
                                error[0] != '\0' ? error
                                : permitted      ? "there is no such variable in the environment"
                                                 : "allowlist.pattern does not allow it",
                                reason);
    *ret_value = strdup(value);
    return *ret_value == NULL ? PST_NOMEM : PST_OK;
}

static const struct {
    const char *name; /* used if config.providers is not set */
    const char *class_name;
    provider_fn get;
} kinds[] = {
    {"file", "org.apache.kafka.common.config.provider.FileConfigProvider", get_from_file},
    {"dir", "org.apache.kafka.common.config.provider.DirectoryConfigProvider", get_from_dir},
    {"env", "org.apache.kafka.common.config.provider.EnvVarConfigProvider", get_from_environment},
};
#define KIND_COUNT (sizeof kinds / sizeof kinds[0])

/* Sets *ret to NULL if there is no such provider; the string then stays as it is. */
static enum pst_status find_provider(const struct config_providers *providers,
                                     const struct provider_reference *reference, provider_fn *ret,
                                     struct buf *reason)
{
    const char *names = providers->get(providers->arg, CONFIG_PROVIDERS_KEY);
    const char *class_name = NULL;

    *ret = NULL;
    if (names != NULL) {
        if (!str_list_has(str_of(names), reference->provider))
            return PST_OK;
        class_name = provider_setting(providers, reference->provider, "class");
    }
    for (size_t i = 0; i < KIND_COUNT; i++) {
        if (class_name != NULL ? strcmp(class_name, kinds[i].class_name) == 0
                               : str_equal_text(reference->provider, kinds[i].name))
            *ret = kinds[i].get;
    }
    if (*ret != NULL || names == NULL)
        return PST_OK;
    return refuse_reference(reference,
                            "Penstock supports only FileConfigProvider, DirectoryConfigProvider and "
                            "EnvVarConfigProvider of org.apache.kafka.common.config.provider",
                            reason);
}

/* ---- references ---- */

/* Parses ${PROVIDER:[PATH:]KEY}. Returns false if `text` does not begin with a reference. */
static bool read_reference(struct str text, struct provider_reference *ret)
{
    const char *end =
        text.length > 2 && memcmp(text.at, "${", 2) == 0 ? memchr(text.at, '}', text.length) : NULL;
    const char *first = end == NULL ? NULL : memchr(text.at, ':', (size_t)(end - text.at));
    const char *second = first == NULL ? NULL : memchr(first + 1, ':', (size_t)(end - first - 1));
    const char *key = second == NULL ? first : second;

    if (first == NULL)
        return false;
    ret->whole = str_of_bytes(text.at, (size_t)(end + 1 - text.at));
    ret->provider = str_of_bytes(text.at + 2, (size_t)(first - text.at - 2));
    ret->path =
        second == NULL ? str_of_bytes(first, 0) : str_of_bytes(first + 1, (size_t)(second - first - 1));
    ret->key = str_of_bytes(key + 1, (size_t)(end - key - 1));
    return true;
}

enum pst_status config_providers_resolve(const struct config_providers *providers, struct str text,
                                         struct buf *out, bool *ret_found, struct buf *reason)
{
    enum pst_status status = PST_OK;

    *ret_found = false;
    while (text.length > 0 && status == PST_OK) {
        struct provider_reference reference;
        provider_fn get = NULL;
        char *value = NULL;

        if (read_reference(text, &reference))
            status = find_provider(providers, &reference, &get, reason);
        if (get == NULL) {
            buf_put_u8(out, (uint8_t)text.at[0]);
            text = str_of_bytes(text.at + 1, text.length - 1);
            continue;
        }
        status = get(providers, &reference, &value, reason);
        if (status != PST_OK)
            break;
        *ret_found = true;
        buf_append_text(out, value);
        explicit_bzero(value, strlen(value));
        free(value);
        text = str_of_bytes(text.at + reference.whole.length, text.length - reference.whole.length);
    }
    return status == PST_OK ? out->status : status;
}

bool config_providers_next_file(const struct config_providers *providers, struct str *text,
                                char ret_path[PATH_MAX])
{
    struct buf reason;
    bool found = false;

    buf_init(&reason, KEY_BYTES_MAX);
    for (; text->length > 0 && !found; *text = str_of_bytes(text->at + 1, text->length - 1)) {
        struct provider_reference reference;
        provider_fn get;

        if (!read_reference(*text, &reference) ||
            find_provider(providers, &reference, &get, &reason) != PST_OK)
            continue;
        if (get == get_from_file)
            found = snprintf(ret_path, PATH_MAX, "%.*s", STR_FORMAT(reference.path)) < PATH_MAX;
        else if (get == get_from_dir)
            found = snprintf(ret_path, PATH_MAX, "%.*s/%.*s", STR_FORMAT(reference.path),
                             STR_FORMAT(reference.key)) < PATH_MAX;
    }
    buf_free(&reason);
    return found;
}
