/* Arbitrary configuration text: the broker's properties file, topic settings and client settings. An
 * accepted value must be accepted again in its printed form.
 *
 * Input: one byte that selects the kind, then a properties file. */
#include "broker/core/metadata/configs/config_check.h"
#include "broker/core/metadata/configs/extra_user.h"
#include "broker/core/options/config_providers.h"
#include "broker/core/options/listener_options.h"
#include "broker/core/options/listeners.h"
#include "broker/core/partition/topic_config.h"
#include "broker/core/reconfig/option_rules.h"
#include "broker/services.h"
#include "client/core/config.h"
#include "common/bug.h"
#include "common/text/properties.h"
#include "protocol/error_codes.h"
#include "protocol/settings/client_file.h"
#include "tests/fuzz/fuzz.h"

#include <stdlib.h>

#define MESSAGES_BYTES_MAX (1u << 20)

static struct buf messages;

/* The value of ${env:PENSTOCK_FUZZ}. No message may show it. */
#define SECRET_VALUE "(hush)"

static bool has_secret(struct str text)
{
    return text.length > 0 && memmem(text.at, text.length, SECRET_VALUE, strlen(SECRET_VALUE)) != NULL;
}

static enum pst_status set_option(void *arg, const char *key, const char *value, unsigned line)
{
    struct broker_options *options = arg;
    const struct option_row *row = options_find(key);
    struct buf printed;

    (void)line;
    if (strncmp(key, CONFIG_PROVIDERS_KEY, strlen(CONFIG_PROVIDERS_KEY)) == 0)
        return PST_OK; /* config providers could read any file */
    if (options_set(options, key, value, "file:1", &messages) != PST_OK) {
        BUG_ON(messages.length == 0);
        return PST_OK;
    }
    if (row == NULL || options_written(options, key) != NULL)
        return PST_OK;
    buf_init(&printed, MESSAGES_BYTES_MAX);
    options_format(options, row, &printed);
    buf_put_u8(&printed, 0);
    BUG_ON(options_set(options, key, (const char *)printed.at, "again", &messages) != PST_OK);
    buf_free(&printed);
    return PST_OK;
}

/* Reads every per-listener setting. */
static void read_listener_settings(const struct broker_options *options,
                                   const struct listener_addresses *listeners)
{
    unsigned count;
    const struct option_row *rows = options_rows(&count);

    for (unsigned i = 0; i < count; i++) {
        for (unsigned k = 0; k < listeners->count && (rows[i].flags & PER_LISTENER) != 0; k++) {
            union option_value value = listener_value(options, listeners->at[k].name, "PLAIN", &rows[i]);

            BUG_ON(rows[i].type == OPTION_TYPE_STR && value.text == NULL);
            BUG_ON(rows[i].type == OPTION_TYPE_INT &&
                   (value.number < rows[i].min || value.number > rows[i].max));
        }
    }
}

static void check_daemon(struct str text)
{
    struct listener_addresses listeners;
    struct listener_addresses advertised;
    struct broker_options options;
    struct broker_options copy;

    BUG_ON(setenv("PENSTOCK_FUZZ", SECRET_VALUE, 1) != 0);
    BUG_ON(options_init(&options) != PST_OK || options_init(&copy) != PST_OK);
    BUG_ON(options_set(&options, CONFIG_PROVIDERS_KEY, "env", "", &messages) != PST_OK);
    BUG_ON(properties_each(text, set_option, &options) != PST_OK);
    BUG_ON(options_copy(&copy, &options) != PST_OK);
    BUG_ON(copy.listener_setting_count != options.listener_setting_count);
    if (node_check_options(&copy, &messages) == PST_OK) {
        BUG_ON(listeners_check(&copy, &listeners, &advertised, &messages) != PST_OK);
        BUG_ON(listeners.count == 0 || advertised.count != listeners.count);
        read_listener_settings(&copy, &listeners);
    }
    BUG_ON(has_secret(buf_view(&messages)) && !has_secret(text));
    options_free(&options);
    options_free(&copy);
}

/* Any text may be parsed as a note, and a note about any value and user reads as it was written. */
static void check_user_note(struct str value, struct str name)
{
    const struct principal principal = {
        .type = STR_LITERAL("User"), .name = name, .host = STR_LITERAL("::1")};
    struct arena *arena = arena_new(1u << 20);
    struct extra_user user;
    struct str note;

    BUG_ON(arena == NULL);
    extra_user_parse(name, value, &user);
    note = value.length > EXTRA_VALUE_BYTES_MAX
               ? str_null()
               : extra_user_format(arena, value, &principal, true, name.length % 2 == 1);
    if (!str_is_null(note)) {
        BUG_ON(memchr(note.at, '$', note.length) != NULL || !extra_user_parse(note, value, &user));
        BUG_ON(!user.was_checked || user.had_password != (name.length % 2 == 1) ||
               !str_equal(user.principal.name, name) || !str_equal(user.principal.host, principal.host));
    }
    arena_free(arena);
}

static enum pst_status check_topic_config(void *arg, const char *key, const char *value, unsigned line)
{
    struct metadata_config setting = {str_of(key), str_of(value)};
    const struct metadata_configs own = {.type = METADATA_RESOURCE_TOPIC, .count = 1, .configs = &setting};
    struct log_config config;
    int32_t min_in_sync;

    (void)line;
    check_user_note(setting.name, setting.value);
    for (int i = 0; i < CONFIG_COUNT; i++)
        config_value_is_valid(&config_rows[i], setting.value, &messages);
    if (config_check(&own, arg, &messages) != KAFKA_NONE)
        return PST_OK;
    topic_config_resolve(&own, arg, &config, &min_in_sync);
    BUG_ON(config.segment_bytes <= 0 || config.index_interval_bytes < 0 || min_in_sync < 1);
    return PST_OK;
}

static void check_topic(struct str text)
{
    struct broker_options options;

    BUG_ON(options_init(&options) != PST_OK);
    BUG_ON(properties_each(text, check_topic_config, &options) != PST_OK);
    options_free(&options);
}

static enum pst_status set_client_key(void *arg, const char *key, const char *value, unsigned line)
{
    struct pst_error error;

    (void)line;
    if (pst_config_set(arg, key, value, &error) != PST_ERR_NONE)
        BUG_ON(error.text[0] == '\0');
    return PST_OK;
}

static void check_client(struct str text)
{
    struct pst_config *config = pst_config_new();
    struct pst_config *settled;
    struct pst_error error;

    BUG_ON(config == NULL);
    client_file_put_mistakes(text, "file", &messages);
    BUG_ON(properties_each(text, set_client_key, config) != PST_OK);
    if (config_settle(config, &settled, &error) == PST_ERR_NONE)
        pst_config_free(settled);
    pst_config_free(config);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static void (*const checks[])(struct str) = {check_daemon, check_topic, check_client};

    buf_init(&messages, MESSAGES_BYTES_MAX);
    if (size > 0)
        checks[data[0] % 3](str_of_bytes(data + 1, size - 1));
    buf_free(&messages);
    return 0;
}
