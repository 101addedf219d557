#include "client/cli/core/registry_settings.h"

#include "common/text/units.h"

#include <stdlib.h>

static struct given_settings {
    struct registry_settings registry;
    const char *timeout;
} settings = {.registry.timeout_ms = SCHEMA_TIMEOUT_MS};

/* The names of Confluent's Java serializers, which are also the daemon's, and the short ones that Java
 * accepts. */
static const struct {
    const char *key;
    size_t offset; /* in struct given_settings */
    bool is_login;
} registry_keys[] = {
    {"schema.registry.url", offsetof(struct given_settings, registry.urls), false},
    {"schema.registry.timeout.ms", offsetof(struct given_settings, timeout), false},
    {"schema.registry.basic.auth.user.info", offsetof(struct given_settings, registry.user_info), true},
    {"basic.auth.user.info", offsetof(struct given_settings, registry.user_info), true},
    {"schema.registry.bearer.auth.token", offsetof(struct given_settings, registry.token), true},
    {"bearer.auth.token", offsetof(struct given_settings, registry.token), true},
    {"schema.registry.ssl.truststore.location", offsetof(struct given_settings, registry.trust.location),
     false},
    {"schema.registry.ssl.truststore.password", offsetof(struct given_settings, registry.trust.password),
     false},
    {"schema.registry.ssl.keystore.location", offsetof(struct given_settings, registry.keys.location), true},
    {"schema.registry.ssl.keystore.password", offsetof(struct given_settings, registry.keys.password), true},
    {"schema.registry.ssl.key.password", offsetof(struct given_settings, registry.keys.key_password), true},
};

#define REGISTRY_KEY_COUNT (sizeof registry_keys / sizeof registry_keys[0])

/* The values that a file gave for its own URL. */
static struct given_settings of_saved_url;

static const char **registry_value(struct given_settings *in, size_t row)
{
    return (const char **)(void *)((char *)in + registry_keys[row].offset);
}

static void forget_registry_value(size_t row)
{
    free((void *)(uintptr_t)*registry_value(&settings, row));
    *registry_value(&settings, row) = *registry_value(&of_saved_url, row) = NULL;
}

/* Returns 0, which registry_settings_check refuses, if the text is not a time. */
static int64_t parse_registry_timeout(struct str text)
{
    int64_t ms;

    return str_parse_i64(text, &ms) || units_parse_duration(text, &ms) ? ms : 0;
}

bool cli_registry_set(const char *key, struct str value)
{
    size_t row = 0;

    while (row < REGISTRY_KEY_COUNT && strcmp(key, registry_keys[row].key) != 0)
        row++;
    if (row == REGISTRY_KEY_COUNT)
        return false;
    if (registry_value(&settings, row) == &settings.timeout)
        settings.registry.timeout_ms = parse_registry_timeout(value);
    if (registry_value(&settings, row) == &settings.registry.urls &&
        !str_equal_text(value, settings.registry.urls)) {
        for (size_t i = 0; i < REGISTRY_KEY_COUNT; i++) {
            if (registry_keys[i].is_login && *registry_value(&of_saved_url, i) != NULL)
                forget_registry_value(i);
        }
    }
    forget_registry_value(row);
    *registry_value(&settings, row) = str_dup(value);
    return *registry_value(&settings, row) != NULL;
}

void cli_registry_set_default_timeout(int64_t ms)
{
    if (settings.timeout == NULL)
        settings.registry.timeout_ms = ms;
}

void cli_registry_end_file(void)
{
    if (settings.registry.urls != NULL && settings.registry.urls[0] != '\0')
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
    return &settings.registry;
}

bool cli_registry_move(struct arena *arena, struct registry_settings *ret)
{
    struct given_settings moved = settings;

    for (size_t row = 0; row < REGISTRY_KEY_COUNT; row++) {
        const char **value = registry_value(&moved, row);

        if (*value == NULL)
            continue;
        *value = arena_str_dup(arena, str_of(*value));
        if (*value == NULL)
            return false;
        forget_registry_value(row);
    }
    *ret = moved.registry;
    return true;
}
