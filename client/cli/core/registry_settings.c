#include "client/cli/core/registry_settings.h"

#include <stdlib.h>

static struct registry_settings settings;

/* The names of Confluent's Java serializers, which are also the daemon's, and the short ones that Java
 * accepts. */
static const struct {
    const char *key;
    const char **value;
} registry_keys[] = {
    {"schema.registry.url", &settings.urls},
    {"schema.registry.basic.auth.user.info", &settings.user_info},
    {"basic.auth.user.info", &settings.user_info},
    {"schema.registry.bearer.auth.token", &settings.token},
    {"bearer.auth.token", &settings.token},
    {"schema.registry.ssl.truststore.location", &settings.trust.location},
    {"schema.registry.ssl.truststore.password", &settings.trust.password},
    {"schema.registry.ssl.keystore.location", &settings.keys.location},
    {"schema.registry.ssl.keystore.password", &settings.keys.password},
    {"schema.registry.ssl.key.password", &settings.keys.key_password},
};

bool cli_registry_set(const char *key, struct str value)
{
    for (size_t i = 0; i < sizeof registry_keys / sizeof registry_keys[0]; i++) {
        if (strcmp(key, registry_keys[i].key) == 0) {
            free((void *)(uintptr_t)*registry_keys[i].value);
            *registry_keys[i].value = str_dup(value);
            return *registry_keys[i].value != NULL;
        }
    }
    return false;
}

const char *cli_registry_key(size_t index, const char **ret_value)
{
    if (index >= sizeof registry_keys / sizeof registry_keys[0])
        return NULL;
    *ret_value = *registry_keys[index].value;
    return registry_keys[index].key;
}

const struct registry_settings *cli_registry_settings(void)
{
    return &settings;
}
