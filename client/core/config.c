#include "client/core/config.h"

#include "client/core/login_callback.h"
#include "common/codec/compress.h"
#include "protocol/link/backoff.h"

#include <stdlib.h>

#define LZ4_FAST_LEVEL   9
#define LZ4_HC_LEVEL_MIN 3
#define GZIP_LEVEL_MAX   9

_Static_assert(CONFIG_ERROR_BYTES == PST_ERROR_TEXT_BYTES, "the library passes these messages on");

#define OPTION(id, key, type, low, high, preset, choices, doc) {key, preset, doc},
static const struct {
    const char *key;
    const char *preset;
    const char *doc;
} options[] = {
#include "protocol/settings/options.def"
};
#undef OPTION

pst_err_t config_result(enum pst_status status, const struct config_error *fault, struct pst_error *error)
{
    if (status == PST_OK)
        return PST_ERR_NONE;
    return status == PST_NOMEM ? error_set_code(error, PST_ERR_NO_MEMORY)
                               : error_set(error, PST_ERR_INVALID_CONFIG, "%s", fault->text);
}

struct pst_config *pst_config_new(void)
{
    return client_config_new();
}

void pst_config_free(struct pst_config *config)
{
    client_config_free(config);
}

pst_err_t pst_config_set(struct pst_config *config, const char *key, const char *value,
                         struct pst_error *error)
{
    struct config_error fault;

    if (config == NULL || key == NULL || value == NULL)
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "config, key and value must be given");
    return config_result(client_config_set(config, key, value, &fault), &fault, error);
}

const char *pst_config_get(const struct pst_config *config, const char *key)
{
    return config == NULL || key == NULL ? NULL : client_config_get(config, key);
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
    config->open_login = on_login == NULL ? NULL : login_callback_open;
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
    struct config_error fault;
    enum pst_status status = client_config_settle_link(config, &fault);

    if (status != PST_OK)
        return config_result(status, &fault, error);
    for (int i = 0; i < RDKAFKA_IGNORED_MAX; i++)
        if (config->ignored[i] && config->on_event == NULL)
            return error_set(
                error, PST_ERR_INVALID_CONFIG,
                "%s has no effect: %s; remove it, or set an event callback to get this as a warning",
                rdkafka_ignored_name(i), rdkafka_ignored_reason(i));
    if (strlen(config->text[OPTION_CLIENT_ID]) > INT16_MAX)
        return error_set(error, PST_ERR_INVALID_CONFIG, "client.id has more than %d bytes", INT16_MAX);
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
