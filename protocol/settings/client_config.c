#include "protocol/settings/client_config.h"

#include "common/text/iso_duration.h"
#include "common/text/setting_mistakes.h"
#include "protocol/link/address.h"

#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

enum pst_status config_refuse(struct config_error *error, const char *format, ...)
{
    va_list arguments;

    if (error == NULL)
        return PST_INVALID;
    va_start(arguments, format);
    vsnprintf(error->text, sizeof error->text, format, arguments);
    va_end(arguments);
    return PST_INVALID;
}

enum option_type { NUMBER, DECIMAL, BOOLEAN, CHOICE, RESET, TEXT, SECRET, ADDRESSES, ALIAS };

struct option {
    const char *key;
    enum option_type type;
    int64_t low;
    int64_t high;
    const char *preset;
    const char *choices;
};

#define OPTION(id, key, type, low, high, preset, choices, doc) {key, type, low, high, preset, choices},
static const struct option options[] = {
#include "protocol/settings/options.def"
};
#undef OPTION

/* kcat writes librdkafka's settings for topics as topic.KEY. */
static const char *without_topic_prefix(const char *key)
{
    return text_starts_with(key, "topic.") && !text_starts_with(key, "topic.metadata.")
               ? key + strlen("topic.")
               : key;
}

static int find_client_option(const char *key)
{
    key = without_topic_prefix(key);
    for (int i = 0; i < OPTION_COUNT; i++)
        if (strcmp(options[i].key, key) == 0)
            return options[i].type == ALIAS ? find_client_option(options[i].choices) : i;
    return -1;
}

const char *config_key(enum option_id id)
{
    return options[id].key;
}

const char *config_canonical_key(const char *name)
{
    int index = find_client_option(name);

    return index < 0 ? NULL : options[index].key;
}

const char *config_nearest_key(const char *key)
{
    unsigned best = UINT32_MAX;
    const char *nearest = options[0].key;

    for (int i = 0; i < OPTION_COUNT; i++) {
        unsigned distance = setting_key_distance(key, options[i].key);

        if (distance < best) {
            best = distance;
            nearest = options[i].key;
        }
    }
    return best <= 2 + strlen(key) / 4 ? nearest : NULL;
}

/* Returns the index of `value` in a comma-separated list, or -1.  *ret is its spelling in the list. */
static int64_t choice_index(const char *choices, const char *value, struct str *ret)
{
    struct str rest = str_of(choices);

    for (int64_t index = 0; str_next_item(&rest, ret); index++)
        if (str_is_word(*ret, value))
            return index;
    return -1;
}

static enum pst_status check_addresses(const struct option *option, const char *value,
                                       struct config_error *error)
{
    const char *at = value;
    struct address address;
    bool any = false;

    for (; address_next(&at, &address); any = true) {
        if (address.port == 0)
            return config_refuse(error, "%s: \"%.*s\" is not host:port", option->key,
                                 STR_FORMAT(address.text));
    }
    return any || value[0] == '\0' ? PST_OK
                                   : config_refuse(error, "%s=%s contains no address", option->key, value);
}

/* Parses a value such as by_duration:PT1H.  Java's client ignores the case of the duration. */
static bool parse_reset_duration(const char *value, int64_t *ret_ms)
{
    struct str duration = str_of(value);
    char upper[64] = "";

    if (!str_take_prefix(&duration, "by_duration:") || duration.length >= sizeof upper)
        return false;
    for (size_t i = 0; i < duration.length; i++)
        upper[i] = (char)toupper((unsigned char)duration.at[i]);
    return iso_duration_parse(upper, ret_ms);
}

/* Returns the 12 of "12.5", or the whole text if it is not such a number. */
static struct str without_fraction(const char *value)
{
    size_t whole = strspn(value, "0123456789");

    if (value[whole] == '.' && value[whole + 1 + strspn(value + whole + 1, "0123456789")] == '\0')
        return str_of_bytes(value, whole);
    return str_of(value);
}

/* *ret_text is the value, spelled as in options.def if it is a boolean or one of the choices. */
static enum pst_status parse_value(const struct option *option, const char *value, int64_t *ret,
                                   struct str *ret_text, struct config_error *error)
{
    int64_t number = 0, duration_ms;

    *ret_text = str_of(value);

    switch (option->type) {
    case NUMBER:
    case DECIMAL:
        if (!str_parse_i64(option->type == DECIMAL ? without_fraction(value) : str_of(value), &number) ||
            number < option->low || number > option->high)
            return config_refuse(error, "%s=%s: must be a number from %lld to %lld", option->key, value,
                                 (long long)option->low, (long long)option->high);
        break;
    case BOOLEAN:
        number = strcasecmp(value, "true") == 0 || strcmp(value, "1") == 0; /* librdkafka takes digits too */
        if (number == 0 && strcasecmp(value, "false") != 0 && strcmp(value, "0") != 0)
            return config_refuse(error, "%s=%s: must be true or false", option->key, value);
        *ret_text = number != 0 ? STR_LITERAL("true") : STR_LITERAL("false");
        break;
    case CHOICE:
        number = choice_index(option->choices, value, ret_text);
        if (number < 0)
            return config_refuse(error, "%s=%s: must be one of %s", option->key, value, option->choices);
        break;
    case RESET:
        if (parse_reset_duration(value, &duration_ms)) {
            number = RESET_BY_DURATION;
            break;
        }
        number = choice_index(option->choices, value, ret_text);
        if (number < 0)
            return config_refuse(error, "%s=%s: must be one of %s, or a duration such as by_duration:PT1H",
                                 option->key, value, option->choices);
        break;
    case ADDRESSES:
        if (check_addresses(option, value, error) != PST_OK)
            return PST_INVALID;
        break;
    case TEXT:
    case SECRET:
    case ALIAS:
        break;
    }
    *ret = number;
    return PST_OK;
}

static void free_value(struct pst_config *config, int index)
{
    if (options[index].type == SECRET && config->text[index] != NULL)
        explicit_bzero(config->text[index], strlen(config->text[index]));
    free(config->text[index]);
}

struct pst_config *client_config_new(void)
{
    struct pst_config *config = calloc(1, sizeof *config);
    struct str ignored;

    if (config == NULL)
        return NULL;
    for (int i = 0; i < OPTION_COUNT; i++) {
        config->text[i] = strdup(options[i].preset);
        if (config->text[i] == NULL ||
            parse_value(&options[i], options[i].preset, &config->number[i], &ignored, NULL) != PST_OK) {
            client_config_free(config);
            return NULL;
        }
    }
    return config;
}

void client_config_free(struct pst_config *config)
{
    if (config == NULL)
        return;
    for (int i = 0; i < OPTION_COUNT; i++)
        free_value(config, i);
    free(config);
}

enum pst_status client_config_set(struct pst_config *config, const char *key, const char *value,
                                  struct config_error *error)
{
    struct str written;
    int64_t number;
    enum pst_status code;
    char *text;
    int index;

    index = rdkafka_ignored_index(key);
    if (index >= 0) {
        config->ignored[index] = true;
        return PST_OK;
    }
    index = find_client_option(key);
    if (index < 0 && config_nearest_key(key) == NULL)
        return config_refuse(error, "unknown configuration key \"%s\"", key);
    if (index < 0)
        return config_refuse(error, "unknown configuration key \"%s\"; did you mean %s?", key,
                             config_nearest_key(key));
    code = parse_value(&options[index], rdkafka_value(without_topic_prefix(key), value), &number, &written,
                       error);
    if (code != PST_OK)
        return code;
    text = str_dup(written);
    if (text == NULL)
        return PST_NOMEM;
    free_value(config, index);
    config->text[index] = text;
    config->number[index] = number;
    config->given[index] = true;
    return PST_OK;
}

int64_t config_reset_duration_ms(const struct pst_config *config)
{
    int64_t duration_ms = 0;

    parse_reset_duration(config->text[OPTION_OFFSET_RESET], &duration_ms);
    return duration_ms;
}

/* Resolves an initial backoff that exceeds its maximum.  The maximum wins if it was set explicitly;
 * otherwise it is raised. */
static void settle_pauses(struct pst_config *config, enum option_id first, enum option_id longest)
{
    if (config->number[first] <= config->number[longest])
        return;
    if (config->given[longest])
        config->number[first] = config->number[longest];
    else
        config->number[longest] = config->number[first];
}

enum pst_status client_config_settle_link(struct pst_config *config, struct config_error *error)
{
    if (config->text[OPTION_BOOTSTRAP][0] == '\0')
        return config_refuse(error, "bootstrap.servers is not set");
    settle_pauses(config, OPTION_RETRY, OPTION_RETRY_MAX);
    settle_pauses(config, OPTION_RECONNECT, OPTION_RECONNECT_MAX);
    settle_pauses(config, OPTION_SETUP_TIMEOUT, OPTION_SETUP_TIMEOUT_MAX);
    return PST_OK;
}

const char *client_config_get(const struct pst_config *config, const char *key)
{
    int index = find_client_option(key);

    return index < 0 ? NULL : config->text[index];
}
