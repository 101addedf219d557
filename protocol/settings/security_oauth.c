/* Selects the source of OAUTHBEARER tokens from the settings. */
#include "protocol/settings/security.h"
#include "protocol/settings/token_endpoint.h"
#include "protocol/settings/tokens.h"

#include <stdio.h>

#define REASON_BYTES_MAX     1000u
#define EXTENSIONS_BYTES_MAX 4096u

/* ---- extensions: NAME=VALUE pairs sent with the token ---- */

/* Applies the same rules as Kafka's brokers. */
static bool is_bearer_extension(struct str name, struct str value)
{
    for (size_t i = 0; i < name.length; i++)
        if ((name.at[i] | 0x20) < 'a' || (name.at[i] | 0x20) > 'z')
            return false;
    for (size_t i = 0; i < value.length; i++)
        if ((value.at[i] < ' ' && strchr("\t\r\n", value.at[i]) == NULL) || value.at[i] > '~')
            return false;
    return name.length > 0 && value.length > 0 && !str_equal_text(name, "auth");
}

static enum pst_status add_extension(struct buf *out, const char *key, struct str name, struct str value,
                                     struct config_error *error)
{
    if (!is_bearer_extension(name, value))
        return config_refuse(
            error,
            "%s: extension \"%.*s\" needs a printable value and a name that has only letters and is not auth",
            key, STR_FORMAT(name));
    buf_printf(out, "%.*s=%.*s\001", STR_FORMAT(name), STR_FORMAT(value));
    return PST_OK;
}

static enum pst_status add_java_extensions(struct buf *out, const struct jaas_module *module,
                                           struct config_error *error)
{
    static const char *const prefixes[] = {"extension_", "unsecuredLoginExtension_"};
    enum pst_status code = PST_OK;

    for (size_t i = 0; i < module->option_count; i++)
        for (size_t k = 0; k < 2 && code == PST_OK; k++) {
            struct str name = module->options[i].name;
            size_t length = strlen(prefixes[k]);

            if (name.length > length && memcmp(name.at, prefixes[k], length) == 0)
                code = add_extension(out, "sasl.jaas.config",
                                     str_of_bytes(name.at + length, name.length - length),
                                     module->options[i].value, error);
        }
    return code;
}

static enum pst_status find_extensions(const struct pst_config *config, const struct jaas_module *module,
                                       struct arena *arena, const char **ret, struct config_error *error)
{
    struct str list = str_items(str_of(config->text[OPTION_OAUTH_EXTENSIONS])), item;
    enum pst_status code;
    struct buf out;

    buf_init(&out, EXTENSIONS_BYTES_MAX);
    code = add_java_extensions(&out, module, error);
    while (code == PST_OK && str_next_item(&list, &item)) {
        const char *equals = memchr(item.at, '=', item.length);
        size_t length = equals == NULL ? item.length : (size_t)(equals - item.at);

        code = add_extension(
            &out, "sasl.oauthbearer.extensions", str_of_bytes(item.at, length),
            str_of_bytes(equals == NULL ? "" : equals + 1, equals == NULL ? 0 : item.length - length - 1),
            error);
    }
    if (code == PST_OK && out.status == PST_OK && out.length > 0)
        *ret = arena_str_dup(arena, buf_view(&out));
    if (code == PST_OK && (out.status != PST_OK || (out.length > 0 && *ret == NULL)))
        code = config_refuse(error, "the OAUTHBEARER extensions are too long");
    buf_free(&out);
    return code;
}

/* ---- an identity provider ---- */

static enum pst_status open_https(const struct pst_config *config, struct tls_context **ret,
                                  struct config_error *error)
{
    static const enum option_id ids[] = {OPTION_HTTPS_CA_LOCATION, OPTION_HTTPS_CA_PEM};
    struct tls_settings settings = {0};
    enum option_id trust;
    enum pst_status code = security_pick(config, ids, 2, &trust, error);
    struct buf reason;

    if (code != PST_OK)
        return code;
    if (trust == OPTION_HTTPS_CA_PEM)
        settings.trust.certificates = config->text[trust];
    else if (trust != OPTION_NONE && strcmp(config->text[trust], "probe") != 0)
        settings.trust.location = config->text[trust];
    buf_init(&reason, REASON_BYTES_MAX);
    if (tls_context_new(&settings, ret, &reason) != PST_OK) {
        const char *detail = memchr(reason.at, ':', reason.length);

        code = config_refuse(
            error, "%s%.*s", trust == OPTION_NONE ? "https" : config_key(trust),
            detail == NULL ? 0 : (int)(reason.length - (size_t)(detail - (const char *)reason.at)), detail);
    }
    buf_free(&reason);
    return code;
}

/* Returns the setting, or else the JAAS option that older Java clients use instead. */
static const char *setting_or_option(const struct pst_config *config, enum option_id id,
                                     const struct jaas_module *module, const char *option,
                                     struct arena *arena)
{
    const char *value =
        config->text[id][0] != '\0' ? config->text[id] : arena_str_dup(arena, jaas_option(module, option));

    return value == NULL ? "" : value;
}

static enum pst_status use_endpoint(const struct pst_config *config, const struct jaas_module *module,
                                    struct arena *arena, struct token_source **ret,
                                    struct config_error *error)
{
    const char *url = config->text[OPTION_OAUTH_URL];
    struct token_endpoint_settings settings = {
        .url = url,
        .client_id = setting_or_option(config, OPTION_OAUTH_CLIENT, module, "clientId", arena),
        .client_secret = setting_or_option(config, OPTION_OAUTH_SECRET, module, "clientSecret", arena),
        .scope = setting_or_option(config, OPTION_OAUTH_SCOPE, module, "scope", arena),
        .timeout_ms = config->number[OPTION_REQUEST_TIMEOUT],
        .encodes_credentials = config->number[OPTION_OAUTH_URLENCODE] != 0,
    };
    enum pst_status code = PST_OK;
    enum pst_status status;

    if (settings.client_id[0] == '\0' || settings.client_secret[0] == '\0')
        return config_refuse(error, "sasl.oauthbearer.token.endpoint.url needs %s and %s",
                             config_key(OPTION_OAUTH_CLIENT), config_key(OPTION_OAUTH_SECRET));
    if (text_starts_with(url, "https:"))
        code = open_https(config, &settings.tls, error);
    if (code != PST_OK)
        return code;
    status = token_endpoint(&settings, ret);
    tls_context_unref(settings.tls);
    if (status == PST_INVALID)
        return config_refuse(
            error, "sasl.oauthbearer.token.endpoint.url: %.150s is neither https://... nor file:///...", url);
    return status == PST_OK ? PST_OK : PST_NOMEM;
}

/* ---- choosing the source ---- */

static enum pst_status use_unsecured(const struct jaas_module *module, struct token_source **ret,
                                     struct config_error *error)
{
    enum pst_status code = PST_OK;
    enum pst_status status;
    struct buf reason;

    buf_init(&reason, REASON_BYTES_MAX);
    status = token_unsecured(module, ret, &reason);
    if (status == PST_INVALID)
        code = config_refuse(error, "sasl.jaas.config: %.*s", STR_FORMAT(buf_view(&reason)));
    else if (status != PST_OK)
        code = PST_NOMEM;
    buf_free(&reason);
    return code;
}

static bool claims_something(const struct jaas_module *module)
{
    static const char prefix[] = "unsecuredLogin";

    for (size_t i = 0; i < module->option_count; i++)
        if (module->options[i].name.length > sizeof prefix &&
            memcmp(module->options[i].name.at, prefix, sizeof prefix - 1) == 0)
            return true;
    return false;
}

enum pst_status security_find_tokens(const struct pst_config *config, struct arena *arena,
                                     struct sasl_credentials_settings *ret, struct config_error *error)
{
    static const enum option_id ids[] = {OPTION_OAUTH_TOKEN, OPTION_OAUTH_URL};
    struct jaas_module module;
    enum option_id source;
    const char *url = config->text[OPTION_OAUTH_URL];
    enum pst_status code = security_pick(config, ids, 2, &source, error);

    if (code == PST_OK && config->number[OPTION_OAUTH_METHOD] == 1 && source != OPTION_OAUTH_URL)
        code = config_refuse(error, "sasl.oauthbearer.method=oidc needs sasl.oauthbearer.token.endpoint.url");
    if (code == PST_OK)
        code = security_read_jaas(config, arena, &module, error);
    if (code == PST_OK)
        code = find_extensions(config, &module, arena, &ret->extensions, error);
    if (code != PST_OK)
        return code;
    if (config->open_login != NULL)
        return config->open_login(config, &ret->tokens, error);
    if (source == OPTION_OAUTH_TOKEN)
        ret->tokens = token_fixed(config->text[OPTION_OAUTH_TOKEN]);
    else if (source == OPTION_OAUTH_URL && text_starts_with(url, "file:"))
        ret->tokens = token_file(text_starts_with(url, "file://") ? url + 7 : url + 5);
    else if (source == OPTION_OAUTH_URL)
        return use_endpoint(config, &module, arena, &ret->tokens, error);
    else if (claims_something(&module))
        return use_unsecured(&module, &ret->tokens, error);
    else
        return config_refuse(
            error, "sasl.mechanism=OAUTHBEARER needs sasl.oauthbearer.token.endpoint.url (https://... or "
                   "file:///...) or sasl.oauthbearer.token");
    return ret->tokens == NULL ? PST_NOMEM : PST_OK;
}
