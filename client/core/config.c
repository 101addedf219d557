#include "client/core/config.h"

#include "common/codec/compress.h"
#include "common/text/iso_duration.h"
#include "protocol/link/address.h"
#include "protocol/link/backoff.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#define LZ4_FAST_LEVEL   9
#define LZ4_HC_LEVEL_MIN 3
#define GZIP_LEVEL_MAX   9

enum option_type { NUMBER, DECIMAL, BOOLEAN, CHOICE, RESET, TEXT, SECRET, ADDRESSES, ALIAS };

struct option {
    const char *key;
    enum option_type type;
    int64_t low;
    int64_t high;
    const char *preset;
    const char *choices;
    const char *doc;
};

#define OPTION(id, key, type, low, high, preset, choices, doc) {key, type, low, high, preset, choices, doc},
static const struct option options[] = {
#include "client/core/options.def"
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

/* The Levenshtein distance of two short keys, computed row by row. */
#define KEY_LENGTH_MAX 64u

static unsigned word_distance(const char *a, const char *b)
{
    unsigned row[KEY_LENGTH_MAX + 1];
    size_t a_length = strlen(a), b_length = strlen(b);

    if (a_length > KEY_LENGTH_MAX || b_length > KEY_LENGTH_MAX)
        return UINT32_MAX;
    for (size_t j = 0; j <= b_length; j++)
        row[j] = (unsigned)j;
    for (size_t i = 1; i <= a_length; i++) {
        unsigned diagonal = row[0];

        row[0] = (unsigned)i;
        for (size_t j = 1; j <= b_length; j++) {
            unsigned change = diagonal + (a[i - 1] != b[j - 1]);

            diagonal = row[j];
            if (row[j - 1] + 1 < change)
                change = row[j - 1] + 1;
            if (row[j] + 1 < change)
                change = row[j] + 1;
            row[j] = change;
        }
    }
    return row[b_length];
}

/* Returns NULL if no key is similar. */
static const char *nearest_key(const char *key)
{
    unsigned best = UINT32_MAX;
    const char *nearest = options[0].key;

    for (int i = 0; i < OPTION_COUNT; i++) {
        unsigned distance = word_distance(key, options[i].key);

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
    size_t length = strlen(value);
    int64_t index = 0;

    for (const char *at = choices; at != NULL; index++) {
        const char *comma = strchr(at, ',');

        *ret = comma == NULL ? str_of(at) : str_of_bytes(at, (size_t)(comma - at));
        if (ret->length == length && strncasecmp(at, value, length) == 0)
            return index;
        at = comma == NULL ? NULL : comma + 1;
    }
    return -1;
}

static pst_err_t check_addresses(const struct option *option, const char *value, struct pst_error *error)
{
    const char *at = value;
    struct address address;
    bool any = false;

    for (; address_next(&at, &address); any = true) {
        if (address.port == 0)
            return error_set(error, PST_ERR_INVALID_CONFIG, "%s: \"%.*s\" is not host:port", option->key,
                             STR_FORMAT(address.text));
    }
    return any || value[0] == '\0'
               ? PST_ERR_NONE
               : error_set(error, PST_ERR_INVALID_CONFIG, "%s=%s contains no address", option->key, value);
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

/* *ret_text is the value, spelled as in options.def if it is one of the choices. */
static pst_err_t parse_value(const struct option *option, const char *value, int64_t *ret,
                             struct str *ret_text, struct pst_error *error)
{
    int64_t number = 0, duration_ms;

    *ret_text = str_of(value);

    switch (option->type) {
    case NUMBER:
    case DECIMAL:
        if (!str_parse_i64(option->type == DECIMAL ? without_fraction(value) : str_of(value), &number) ||
            number < option->low || number > option->high)
            return error_set(error, PST_ERR_INVALID_CONFIG, "%s=%s: must be a number from %lld to %lld",
                             option->key, value, (long long)option->low, (long long)option->high);
        break;
    case BOOLEAN:
        if (strcasecmp(value, "true") != 0 && strcasecmp(value, "false") != 0)
            return error_set(error, PST_ERR_INVALID_CONFIG, "%s=%s: must be true or false", option->key,
                             value);
        number = strcasecmp(value, "true") == 0;
        break;
    case CHOICE:
        number = choice_index(option->choices, value, ret_text);
        if (number < 0)
            return error_set(error, PST_ERR_INVALID_CONFIG, "%s=%s: must be one of %s", option->key, value,
                             option->choices);
        break;
    case RESET:
        if (parse_reset_duration(value, &duration_ms)) {
            number = RESET_BY_DURATION;
            break;
        }
        number = choice_index(option->choices, value, ret_text);
        if (number < 0)
            return error_set(error, PST_ERR_INVALID_CONFIG,
                             "%s=%s: must be one of %s, or a duration such as by_duration:PT1H", option->key,
                             value, option->choices);
        break;
    case ADDRESSES:
        if (check_addresses(option, value, error) != PST_ERR_NONE)
            return PST_ERR_INVALID_CONFIG;
        break;
    case TEXT:
    case SECRET:
    case ALIAS:
        break;
    }
    *ret = number;
    return PST_ERR_NONE;
}

static void free_value(struct pst_config *config, int index)
{
    if (options[index].type == SECRET && config->text[index] != NULL)
        explicit_bzero(config->text[index], strlen(config->text[index]));
    free(config->text[index]);
}

struct pst_config *pst_config_new(void)
{
    struct pst_config *config = calloc(1, sizeof *config);
    struct str ignored;

    if (config == NULL)
        return NULL;
    for (int i = 0; i < OPTION_COUNT; i++) {
        config->text[i] = strdup(options[i].preset);
        if (config->text[i] == NULL ||
            parse_value(&options[i], options[i].preset, &config->number[i], &ignored, NULL) != PST_ERR_NONE) {
            pst_config_free(config);
            return NULL;
        }
    }
    return config;
}

void pst_config_free(struct pst_config *config)
{
    if (config == NULL)
        return;
    for (int i = 0; i < OPTION_COUNT; i++)
        free_value(config, i);
    free(config);
}

pst_err_t pst_config_set(struct pst_config *config, const char *key, const char *value,
                         struct pst_error *error)
{
    struct str written;
    int64_t number;
    pst_err_t code;
    char *text;
    int index;

    if (config == NULL || key == NULL || value == NULL)
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "config, key and value must be given");
    index = rdkafka_ignored_index(key);
    if (index >= 0) {
        config->ignored[index] = true;
        return PST_ERR_NONE;
    }
    index = find_client_option(key);
    if (index < 0 && nearest_key(key) == NULL)
        return error_set(error, PST_ERR_INVALID_CONFIG, "unknown configuration key \"%s\"", key);
    if (index < 0)
        return error_set(error, PST_ERR_INVALID_CONFIG, "unknown configuration key \"%s\"; did you mean %s?",
                         key, nearest_key(key));
    code = parse_value(&options[index], rdkafka_value(without_topic_prefix(key), value), &number, &written,
                       error);
    if (code != PST_ERR_NONE)
        return code;
    text = str_dup(written);
    if (text == NULL)
        return error_set_code(error, PST_ERR_NO_MEMORY);
    free_value(config, index);
    config->text[index] = text;
    config->number[index] = number;
    config->given[index] = true;
    return PST_ERR_NONE;
}

const char *pst_config_get(const struct pst_config *config, const char *key)
{
    int index = config == NULL || key == NULL ? -1 : find_client_option(key);

    return index < 0 ? NULL : config->text[index];
}

bool pst_config_describe(size_t index, const char **ret_key, const char **ret_default, const char **ret_doc)
{
    if (index >= OPTION_COUNT)
        return false;
    if (ret_key != NULL)
        *ret_key = options[index].key;
    if (ret_default != NULL)
        *ret_default = options[index].preset;
    if (ret_doc != NULL)
        *ret_doc = options[index].doc;
    return true;
}

void pst_config_on_event(struct pst_config *config, pst_event_fn on_event, void *arg)
{
    config->on_event = on_event;
    config->event_arg = arg;
}

void pst_config_on_login(struct pst_config *config, pst_login_fn on_login, void *arg)
{
    config->on_login = on_login;
    config->login_arg = arg;
}

int64_t config_backoff_us(const struct pst_config *config, unsigned earlier_failures)
{
    return backoff_us(config->number[OPTION_RETRY] * 1000, config->number[OPTION_RETRY_MAX] * 1000,
                      earlier_failures);
}

int config_compress_level(const struct pst_config *config)
{
    int64_t codec = config->number[OPTION_COMPRESSION];
    int level = (int)config->number[OPTION_LEVEL];

    if (codec == COMPRESS_LZ4 && level >= 0 && !config->given[OPTION_LZ4_LEVEL])
        return level < LZ4_HC_LEVEL_MIN ? COMPRESS_LEVEL_DEFAULT : level;
    if (codec == COMPRESS_GZIP && level >= 0 && !config->given[OPTION_GZIP_LEVEL])
        return level < GZIP_LEVEL_MAX ? level : GZIP_LEVEL_MAX;
    if (codec == COMPRESS_ZSTD && level > 0 && !config->given[OPTION_ZSTD_LEVEL])
        return level;
    if (codec == COMPRESS_GZIP)
        return (int)config->number[OPTION_GZIP_LEVEL];
    if (codec == COMPRESS_LZ4 && config->number[OPTION_LZ4_LEVEL] != LZ4_FAST_LEVEL)
        return (int)config->number[OPTION_LZ4_LEVEL];
    if (codec == COMPRESS_ZSTD)
        return (int)config->number[OPTION_ZSTD_LEVEL];
    return COMPRESS_LEVEL_DEFAULT;
}

int64_t config_reset_duration_ms(const struct pst_config *config)
{
    int64_t duration_ms = 0;

    parse_reset_duration(config->text[OPTION_OFFSET_RESET], &duration_ms);
    return duration_ms;
}

int16_t config_acks(const struct pst_config *config)
{
    static const int16_t acks[] = {-1, -1, 0, 1};

    return acks[config->number[OPTION_ACKS]];
}

/* Returns the setting that idempotence requires and the config lacks, or NULL. */
static const char *idempotence_obstacle(const struct pst_config *config)
{
    if (config_acks(config) != -1)
        return "acks=all";
    if (config->number[OPTION_RETRIES] == 0)
        return "retries above 0";
    if (config->number[OPTION_MAX_IN_FLIGHT] > 5)
        return "max.in.flight.requests.per.connection of at most 5";
    return NULL;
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

static pst_err_t settle_consumer(struct pst_config *config, struct pst_error *error)
{
    if (config->number[OPTION_GROUP_PROTOCOL] == 0 &&
        config->number[OPTION_HEARTBEAT_INTERVAL] >= config->number[OPTION_SESSION_TIMEOUT])
        return error_set(error, PST_ERR_INVALID_CONFIG,
                         "heartbeat.interval.ms (%lld) must be lower than session.timeout.ms (%lld)",
                         (long long)config->number[OPTION_HEARTBEAT_INTERVAL],
                         (long long)config->number[OPTION_SESSION_TIMEOUT]);
    if (config->number[OPTION_FETCH_MIN_BYTES] > config->number[OPTION_FETCH_MAX_BYTES])
        config->number[OPTION_FETCH_MIN_BYTES] = config->number[OPTION_FETCH_MAX_BYTES];
    return PST_ERR_NONE;
}

/* As in librdkafka, a short delivery timeout does not require a short request timeout: a batch can expire in
 * flight. */
static pst_err_t settle_delivery_timeout(struct pst_config *config, struct pst_error *error)
{
    int64_t linger_ms = config->number[OPTION_LINGER];
    int64_t attempt_ms = linger_ms + config->number[OPTION_REQUEST_TIMEOUT];
    int64_t *delivery_ms = &config->number[OPTION_DELIVERY_TIMEOUT];

    if (!config->given[OPTION_DELIVERY_TIMEOUT] && *delivery_ms < attempt_ms)
        *delivery_ms = attempt_ms;
    if (*delivery_ms <= linger_ms)
        return error_set(error, PST_ERR_INVALID_CONFIG,
                         "delivery.timeout.ms must be higher than linger.ms (%lld)", (long long)linger_ms);
    return PST_ERR_NONE;
}

static pst_err_t settle_config(struct pst_config *config, struct pst_error *error)
{
    const char *obstacle = idempotence_obstacle(config);

    if (config->text[OPTION_BOOTSTRAP][0] == '\0')
        return error_set(error, PST_ERR_INVALID_CONFIG, "bootstrap.servers is not set");
    for (int i = 0; i < RDKAFKA_IGNORED_MAX; i++)
        if (config->ignored[i] && config->on_event == NULL)
            return error_set(
                error, PST_ERR_INVALID_CONFIG,
                "%s has no effect: %s; remove it, or set an event callback to get this as a warning",
                rdkafka_ignored_name(i), rdkafka_ignored_reason(i));
    if (config->text[OPTION_TRANSACTIONAL_ID][0] != '\0' && config->number[OPTION_IDEMPOTENCE] == 0)
        return error_set(error, PST_ERR_INVALID_CONFIG, "transactional.id needs enable.idempotence=true");
    if (config->number[OPTION_IDEMPOTENCE] && obstacle != NULL) {
        if (config->given[OPTION_IDEMPOTENCE] || config->text[OPTION_TRANSACTIONAL_ID][0] != '\0')
            return error_set(
                error, PST_ERR_INVALID_CONFIG, "%s needs %s",
                config->given[OPTION_IDEMPOTENCE] ? "enable.idempotence=true" : "transactional.id", obstacle);
        config->number[OPTION_IDEMPOTENCE] = 0;
    }
    if (settle_delivery_timeout(config, error) != PST_ERR_NONE)
        return PST_ERR_INVALID_CONFIG;
    if (config->given[OPTION_BUFFER_KBYTES] && !config->given[OPTION_BUFFER_MEMORY])
        config->number[OPTION_BUFFER_MEMORY] = config->number[OPTION_BUFFER_KBYTES] * 1024;
    settle_pauses(config, OPTION_RETRY, OPTION_RETRY_MAX);
    settle_pauses(config, OPTION_RECONNECT, OPTION_RECONNECT_MAX);
    settle_pauses(config, OPTION_SETUP_TIMEOUT, OPTION_SETUP_TIMEOUT_MAX);
    return settle_consumer(config, error);
}

pst_err_t config_settle(const struct pst_config *config, struct pst_config **ret, struct pst_error *error)
{
    struct pst_config *copy = calloc(1, sizeof *copy);
    pst_err_t code = PST_ERR_NO_MEMORY;

    if (copy == NULL)
        return error_set_code(error, PST_ERR_NO_MEMORY);
    *copy = *config;
    memset(copy->text, 0, sizeof copy->text);
    for (int i = 0; i < OPTION_COUNT; i++) {
        copy->text[i] = strdup(config->text[i]);
        if (copy->text[i] == NULL) {
            error_set_code(error, code);
            goto fail;
        }
    }
    code = settle_config(copy, error);
    if (code != PST_ERR_NONE)
        goto fail;
    *ret = copy;
    return PST_ERR_NONE;

fail:
    pst_config_free(copy);
    return code;
}
