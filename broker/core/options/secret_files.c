#include "broker/core/options/secret_files.h"

#include "broker/core/options/container.h"
#include "common/os/file_ops.h"
#include "common/os/input_file.h"
#include "common/text/properties.h"
#include "common/text/severity.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#define FILE_BYTES_MAX (1u << 20)

/* Other users also need access to every folder above the file.  A container cannot see the host's folders
 * above a mounted file, so the broker cannot tell there. */
static bool is_readable_by_all(const char *path)
{
    char real[PATH_MAX];
    struct stat info;

    if (environment_is_container() || realpath(path, real) == NULL || stat(real, &info) != 0 ||
        !S_ISREG(info.st_mode) || (info.st_mode & S_IROTH) == 0)
        return false;
    for (char *slash = strrchr(real, '/'); slash != NULL && slash != real; slash = strrchr(real, '/')) {
        *slash = '\0';
        if (stat(real, &info) != 0 || (info.st_mode & S_IXOTH) == 0)
            return false;
    }
    return true;
}

static void warn_if_readable(const char *path, const char *key, struct buf *messages)
{
    char start[PATH_MAX + 64];

    snprintf(start, sizeof start, SEVERITY_WARNING "%s: every user of this machine can read this file", path);
    if (!is_readable_by_all(path) ||
        (messages->length > 0 && memmem(messages->at, messages->length, start, strlen(start)) != NULL))
        return;
    buf_printf(messages,
               "%s, which holds a secret (%s); give the file to the broker's user or group, and run chmod o= "
               "on it\n",
               start, key);
}

/* A broker's JAAS entry for SCRAM or Kerberos has none of these options. */
static bool jaas_text_has_secret(const char *text)
{
    return strstr(text, "password") != NULL || strstr(text, "user_") != NULL ||
           strstr(text, "clientSecret") != NULL;
}

static bool is_client_secret(const char *key)
{
    return text_ends_with(key, ".password") || text_ends_with(key, ".secret") ||
           text_ends_with(key, "ssl.keystore.key") || text_ends_with(key, "ssl.key.pem") ||
           text_ends_with(key, "sasl.jaas.config") || text_ends_with(key, ".user.info") ||
           text_ends_with(key, ".token");
}

static bool is_literal_secret(const char *key, const char *value)
{
    if (text_ends_with(key, "sasl.jaas.config"))
        return jaas_text_has_secret(value);
    return value[0] != '\0';
}

static enum pst_status note_literal_secret(void *arg, const char *key, const char *value, unsigned line)
{
    bool *found = arg;

    (void)line;
    *found =
        *found || (is_client_secret(key) && is_literal_secret(key, value) && strstr(value, "${") == NULL);
    return PST_OK;
}

static bool client_properties_have_secret(const char *text)
{
    bool found = false;

    return properties_each(str_of(text), note_literal_secret, &found) == PST_OK && found;
}

static bool file_has_secret(const char *path, bool (*has_secret)(const char *text))
{
    const char *fault;
    char *text;
    size_t length;
    bool found;

    if (input_text_read(path, file_read_all, FILE_BYTES_MAX, &text, &length, &fault) != PST_OK)
        return false;
    found = has_secret(text);
    explicit_bzero(text, length);
    free(text);
    return found;
}

void secret_files_check_named(const struct config_providers *providers, const char *key, const char *value,
                              bool is_secret, struct buf *messages)
{
    char path[PATH_MAX];

    snprintf(path, sizeof path, "%.*s", STR_FORMAT(properties_trim(str_of(value))));
    if (text_ends_with(key, "ssl.keystore.location") ||
        (strcmp(key, "penstock.jaas.file") == 0 && file_has_secret(path, jaas_text_has_secret)) ||
        (strcmp(key, "penstock.mirror.source") == 0 && file_has_secret(path, client_properties_have_secret)))
        warn_if_readable(path, key, messages);
    for (struct str rest = str_of(value); is_secret && config_providers_next_file(providers, &rest, path);)
        warn_if_readable(path, key, messages);
}

void secret_files_check_literal(const char *path, const char *key, const char *value, struct buf *messages)
{
    if (is_literal_secret(key, value))
        warn_if_readable(path, key, messages);
}
