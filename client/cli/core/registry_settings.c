#include "client/cli/core/registry_settings.h"

#include <stdlib.h>

static struct registry_settings settings;

/* The names of Confluent's Java serializers, which are also the daemon's, and the short ones that Java
 * accepts. */
static const struct {
    const char *key;
    size_t offset; /* in struct registry_settings */
    bool is_login;
} registry_keys[] = {
    {"schema.registry.url", offsetof(struct registry_settings, urls), false},
    {"schema.registry.basic.auth.user.info", offsetof(struct registry_settings, user_info), true},
    {"basic.auth.user.info", offsetof(struct registry_settings, user_info), true},
    {"schema.registry.bearer.auth.token", offsetof(struct registry_settings, token), true},
    {"bearer.auth.token", offsetof(struct registry_settings, token), true},
    {"schema.registry.ssl.truststore.location", offsetof(struct registry_settings, trust.location), false},
    {"schema.registry.ssl.truststore.password", offsetof(struct registry_settings, trust.password), false},
    {"schema.registry.ssl.keystore.location", offsetof(struct registry_settings, keys.location), true},
    {"schema.registry.ssl.keystore.password", offsetof(struct registry_settings, keys.password), true},
    {"schema.registry.ssl.key.password", offsetof(struct registry_settings, keys.key_password), true},
};

#define REGISTRY_KEY_COUNT (sizeof registry_keys / sizeof registry_keys[0])

/* The values that a file gave for its own URL. */
static struct registry_settings of_saved_url;

static const char **registry_value(struct registry_settings *in, size_t row)
{
    return (const char **)(void *)((char *)in + registry_keys[row].offset);
}

static void forget_registry_value(size_t row)
{
    free((void *)(uintptr_t)*registry_value(&settings, row));
    *registry_value(&settings, row) = *registry_value(&of_saved_url, row) = NULL;
}

bool cli_registry_set(const char *key, struct str value)
{
    size_t row = 0;

    while (row < REGISTRY_KEY_COUNT && strcmp(key, registry_keys[row].key) != 0)
        row++;
    if (row == REGISTRY_KEY_COUNT)
        return false;
    if (registry_value(&settings, row) == &settings.urls && !str_equal_text(value, settings.urls)) {
        for (size_t i = 0; i < REGISTRY_KEY_COUNT; i++) {
            if (registry_keys[i].is_login && *registry_value(&of_saved_url, i) != NULL)
                forget_registry_value(i);
        }
    }
    forget_registry_value(row);
    *registry_value(&settings, row) = str_dup(value);
    return *registry_value(&settings, row) != NULL;
}

void cli_registry_end_file(void)
{
    if (settings.urls != NULL && settings.urls[0] != '\0')
        of_saved_url = settings;
}

const char *cli_registry_key(size_t index, const char **ret_value)
{
    if (index >= REGISTRY_KEY_COUNT)
        return NULL;
    *ret_value = *registry_value(&settings, index);
    return registry_keys[index].key;
}

const struct registry_settings *cli_registry_settings(void)
{
    return &settings;
}
