#include "common/os/secret_arguments.h"

#include "common/array_length.h"

#include <string.h>

bool is_secret_key(struct str key)
{
    static const char *const endings[] = {
        "password", "secret",    "jaas.config",   ".token",      ".key",
        ".key.pem", "user.info", "initial.users", "scram.users", "oauthbearer.config"};

    for (size_t i = 0; i < ARRAY_LENGTH(endings); i++) {
        size_t length = strlen(endings[i]);

        if (key.length >= length && memcmp(key.at + key.length - length, endings[i], length) == 0)
            return true;
    }
    return false;
}

/* A reference such as ${file:PATH:KEY} only says where the secret is. */
static bool is_secret_value(const char *value)
{
    return value[0] != '\0' && !(text_starts_with(value, "${") && text_ends_with(value, "}"));
}

/* Returns the offset of the first secret, or 0. An argument can have several settings, as in
 * --add-config=SCRAM-SHA-512=[password=x], and nothing tells where a password ends. */
static size_t secret_offset(const char *argument)
{
    for (const char *at = argument; *at != '\0'; at++) {
        size_t offset = (size_t)(at - argument);

        if (*at == '=' && is_secret_key(str_of_bytes(argument, offset)) && is_secret_value(at + 1))
            return offset + 1;
        if (text_starts_with(at, "://") && at[3 + strcspn(at + 3, ":/")] == ':' && strchr(at, '@') != NULL)
            return offset + 3;
    }
    return 0;
}

bool argument_has_secret(const char *argument)
{
    return secret_offset(argument) > 0 || strstr(argument, "://***") != NULL;
}

bool hide_secret_arguments(int argc, char **argv)
{
    for (int i = 1; i < argc; i++) {
        char *shown = argv[i];
        size_t offset = secret_offset(shown);

        if (offset == 0)
            continue;
        argv[i] = strdup(shown);
        memset(shown + offset, '*', strlen(shown + offset));
        if (argv[i] == NULL)
            return false;
    }
    return true;
}
