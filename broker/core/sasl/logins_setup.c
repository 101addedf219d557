/* Builds each listener's SASL mechanisms from its settings. */
#include "broker/core/sasl/logins_internal.h"

#include "broker/core/options/listener_options.h"
#include "broker/core/sasl/sasl_gssapi.h"
#include "broker/core/sasl/sasl_oauth.h"
#include "broker/core/sasl/sasl_plain.h"
#include "broker/core/sasl/sasl_scram.h"
#include "common/array_length.h"
#include "common/auth/jaas_kerberos.h"
#include "common/text/severity.h"

#include <ctype.h>
#include <stdio.h>

#define SETTINGS_MEMORY_BYTES (16u << 20)
#define HANDLER_KEY           "sasl.server.callback.handler.class"
#define OAUTH_PACKAGE         "org.apache.kafka.common.security.oauthbearer."
#define KEYTAB_OPTIONS        "useKeyTab=true keyTab=\"FILE\" principal=\"kafka/HOST@REALM\""

/* The state for building one mechanism of one listener. */
struct login_setup {
    struct logins *logins;
    const struct broker_options *options;
    const char *listener;
    const char *mechanism;
    struct jaas_module jaas; /* class_name is null if sasl.jaas.config is not set */
    struct arena *arena;
    struct buf *messages;
};

/* ---- settings ---- */

/* Appends "listener.name.internal.plain.KEY". */
static void append_setting(const struct login_setup *setup, const char *key, struct buf *to)
{
    buf_append_text(to, "listener.name.");
    for (const char *at = setup->listener; *at != '\0'; at++)
        buf_put_u8(to, (uint8_t)tolower((unsigned char)*at));
    buf_append_text(to, ".");
    for (const char *at = setup->mechanism; *at != '\0'; at++)
        buf_put_u8(to, (uint8_t)tolower((unsigned char)*at));
    buf_printf(to, ".%s", key);
}

static void name_setting(const struct login_setup *setup, const char *key)
{
    buf_append_text(setup->messages, SEVERITY_ERROR);
    append_setting(setup, key, setup->messages);
    buf_append_text(setup->messages, ": ");
}

static enum pst_status refuse_setting(const struct login_setup *setup, const char *key, const char *why)
{
    name_setting(setup, key);
    buf_printf(setup->messages, "%s\n", why);
    return PST_INVALID;
}

static const char *setup_option(const struct login_setup *setup, const char *key)
{
    return listener_option(setup->options, setup->listener, setup->mechanism, key);
}

static int64_t setup_number(const struct login_setup *setup, const char *key)
{
    return listener_number(setup->options, setup->listener, setup->mechanism, key);
}

/* Refuses other login modules, because they are Java classes with their own rules. */
static enum pst_status read_jaas(struct login_setup *setup, const char *class_name)
{
    const char *text = setup_option(setup, "sasl.jaas.config");
    enum pst_status status;
    struct buf reason;

    if (text[0] == '\0')
        return PST_OK;
    buf_init(&reason, REASON_BYTES_MAX);
    status = jaas_parse(str_of(text), setup->arena, &setup->jaas, &reason);
    if (status == PST_INVALID) {
        name_setting(setup, "sasl.jaas.config");
        buf_printf(setup->messages, "%.*s\n", STR_FORMAT(buf_view(&reason)));
    }
    buf_free(&reason);
    if (status != PST_OK || str_equal_text(setup->jaas.class_name, class_name))
        return status;
    name_setting(setup, "sasl.jaas.config");
    buf_printf(setup->messages, "the login module must be %s\n", class_name);
    return PST_INVALID;
}

/* Whether the value names this Kafka class. The package is not compared, because it has changed between
 * versions. */
static bool is_kafka_class(const char *value, const char *name)
{
    const char *dot = strrchr(value, '.');

    return strncmp(value, "org.apache.kafka.", 17) == 0 && strcmp(dot + 1, name) == 0;
}

/* For mechanisms that have a single callback handler in Kafka, which may be left unnamed. */
static enum pst_status check_callback_class(const struct login_setup *setup, const char *name)
{
    const char *value = setup_option(setup, HANDLER_KEY);

    if (value[0] == '\0' || is_kafka_class(value, name))
        return PST_OK;
    name_setting(setup, HANDLER_KEY);
    buf_printf(setup->messages,
               "%s is a Java class, which Penstock cannot load; only Kafka's own %s is supported\n", value,
               name);
    return PST_INVALID;
}

/* ---- mechanisms ---- */

static enum pst_status setup_plain(struct login_setup *setup, struct sasl_mechanism **ret)
{
    enum pst_status status = check_callback_class(setup, "PlainServerCallbackHandler");

    if (status == PST_OK)
        status = read_jaas(setup, "org.apache.kafka.common.security.plain.PlainLoginModule");
    if (status != PST_OK)
        return status;
    if (str_is_null(setup->jaas.class_name))
        return refuse_setting(setup, "sasl.jaas.config",
                              "missing; PLAIN needs its users: "
                              "org.apache.kafka.common.security.plain.PlainLoginModule required "
                              "user_NAME=\"PASSWORD\";");
    return sasl_plain_new(&setup->jaas, ret);
}

static enum pst_status setup_scram(struct login_setup *setup, struct sasl_mechanism **ret)
{
    enum scram_mechanism kind;
    enum pst_status status = check_callback_class(setup, "ScramServerCallbackHandler");

    if (status == PST_OK)
        status = read_jaas(setup, "org.apache.kafka.common.security.scram.ScramLoginModule");
    if (status != PST_OK || !scram_mechanism_find(str_of(setup->mechanism), &kind))
        return status;
    return sasl_scram_new(kind, setup->logins->scram, ret);
}

/* Returns a NUL-terminated copy of an option in sasl.jaas.config, "" if it is not set, or NULL if out of
 * memory. */
static const char *jaas_text(const struct login_setup *setup, const char *name)
{
    struct str value = jaas_option(&setup->jaas, name);

    return str_is_null(value) ? "" : arena_str_dup(setup->arena, value);
}

/* Records a key source for logins_start. `source` is NULL for unsecured tokens. */
static enum pst_status note_keys(const struct login_setup *setup, const char *key, const char *value,
                                 struct jwks_source *source)
{
    struct login_keys *keys = &setup->logins->keys[setup->logins->keys_count];
    struct buf setting;

    buf_init(&setting, REASON_BYTES_MAX);
    append_setting(setup, key, &setting);
    buf_printf(&setting, "=%s", value);
    *keys = (struct login_keys){source, str_dup(buf_view(&setting))};
    buf_free(&setting);
    if (keys->setting != NULL)
        setup->logins->keys_count++;
    return keys->setting != NULL ? PST_OK : PST_NOMEM;
}

static enum pst_status setup_keys(struct login_setup *setup, struct jwks_source **ret)
{
    static const char key[] = "sasl.oauthbearer.jwks.endpoint.url";
    struct jwks_source_settings settings = {
        .url = setup_option(setup, key),
        .refresh_ms = setup_number(setup, "sasl.oauthbearer.jwks.endpoint.refresh.ms"),
        .retry_ms = setup_number(setup, "sasl.oauthbearer.jwks.endpoint.retry.backoff.ms"),
        .retry_ms_max = setup_number(setup, "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms"),
        .trust = {.type = jaas_text(setup, "ssl.truststore.type"),
                  .location = jaas_text(setup, "ssl.truststore.location"),
                  .password = jaas_text(setup, "ssl.truststore.password"),
                  .certificates = jaas_text(setup, "ssl.truststore.certificates")}};
    enum pst_status status;
    struct buf reason;

    if (settings.url[0] == '\0')
        return refuse_setting(setup, key, "missing; set it to the URL of the keys (JWKS) that verify tokens");
    buf_init(&reason, REASON_BYTES_MAX);
    status = jwks_source_new(&settings, ret, &reason);
    if (status == PST_INVALID) {
        buf_put_u8(&reason, 0);
        refuse_setting(setup, key, (const char *)reason.at);
    }
    buf_free(&reason);
    if (status != PST_OK)
        return status;
    status = note_keys(setup, key, jwks_source_url(*ret), *ret);
    if (status != PST_OK)
        jwks_source_free(*ret);
    return status;
}

static enum pst_status setup_signed(struct login_setup *setup, struct oauth_tokens **ret)
{
    struct oauth_settings settings = {.audience = setup_option(setup, "sasl.oauthbearer.expected.audience"),
                                      .issuer = setup_option(setup, "sasl.oauthbearer.expected.issuer"),
                                      .user_claim = setup_option(setup, "sasl.oauthbearer.sub.claim.name"),
                                      .scope_claim = setup_option(setup, "sasl.oauthbearer.scope.claim.name"),
                                      .clock_skew_ms =
                                          setup_number(setup, "sasl.oauthbearer.clock.skew.seconds") * 1000};
    struct jwks_source *keys;
    enum pst_status status = setup_keys(setup, &keys);

    if (status != PST_OK)
        return status;
    settings.allows_any_audience = setup_number(setup, "sasl.oauthbearer.allow.unverified.audience") != 0;
    if (settings.issuer[0] == '\0' && setup_number(setup, "sasl.oauthbearer.allow.unverified.issuer") == 0)
        status =
            refuse_setting(setup, "sasl.oauthbearer.expected.issuer",
                           "missing, so the tokens of every issuer that shares the keys would log in. Set it "
                           "to your tokens' claim iss, or set sasl.oauthbearer.allow.unverified.issuer=true");
    else
        status = oauth_signed_new(&settings, keys, ret);
    if (status != PST_OK)
        jwks_source_free(keys);
    return status;
}

static enum pst_status setup_unsecured(struct login_setup *setup, struct oauth_tokens **ret)
{
    enum pst_status status;
    struct buf reason;

    buf_init(&reason, REASON_BYTES_MAX);
    status = oauth_unsecured_new(&setup->jaas, ret, &reason);
    if (status == PST_INVALID) {
        buf_put_u8(&reason, 0);
        refuse_setting(setup, "sasl.jaas.config", (const char *)reason.at);
    }
    buf_free(&reason);
    if (status != PST_OK)
        return status;
    status = note_keys(setup, HANDLER_KEY, setup_option(setup, HANDLER_KEY), NULL);
    if (status != PST_OK)
        (*ret)->free(*ret);
    return status;
}

/* Kafka accepts unsecured tokens if no handler class is named. Penstock requires that class to be named
 * explicitly. */
static enum pst_status setup_oauth(struct login_setup *setup, struct sasl_mechanism **ret)
{
    const char *handler = setup_option(setup, HANDLER_KEY);
    struct oauth_tokens *tokens;
    enum pst_status status = read_jaas(setup, OAUTH_PACKAGE "OAuthBearerLoginModule");

    if (status != PST_OK)
        return status;
    if (is_kafka_class(handler, "OAuthBearerValidatorCallbackHandler"))
        status = setup_signed(setup, &tokens);
    else if (is_kafka_class(handler, "OAuthBearerUnsecuredValidatorCallbackHandler"))
        status = setup_unsecured(setup, &tokens);
    else
        return refuse_setting(setup, HANDLER_KEY,
                              "it must be " OAUTH_PACKAGE "OAuthBearerValidatorCallbackHandler, which checks "
                              "signatures (or, for tests, " OAUTH_PACKAGE
                              "internals.unsecured.OAuthBearerUnsecuredValidatorCallbackHandler, which lets "
                              "a client claim any user name)");
    if (status != PST_OK)
        return status;
    status = sasl_oauth_new(tokens, ret);
    if (status != PST_OK)
        tokens->free(tokens);
    return status;
}

static enum pst_status create_gssapi(struct login_setup *setup, struct sasl_mechanism **ret)
{
    const char *key = "sasl.jaas.config";
    struct kerberos_settings settings;
    struct kerberos_rules *rules = NULL;
    enum pst_status status;
    struct buf reason;

    buf_init(&reason, REASON_BYTES_MAX);
    status = jaas_read_kerberos(&setup->jaas, setup_option(setup, "sasl.kerberos.service.name"), setup->arena,
                                &settings, &reason);
    if (status == PST_OK && (!settings.use_keytab || settings.principal == NULL)) {
        buf_append_text(&reason, "a broker needs " KEYTAB_OPTIONS);
        status = PST_INVALID;
    }
    if (status == PST_OK) {
        key = "sasl.kerberos.principal.to.local.rules";
        status = kerberos_rules_new(setup_option(setup, key), &rules, &reason);
    }
    if (status == PST_INVALID)
        buf_printf(setup->messages, SEVERITY_ERROR "%s: GSSAPI of listener %s: %.*s\n", key, setup->listener,
                   STR_FORMAT(buf_view(&reason)));
    buf_free(&reason);
    return status == PST_OK ? sasl_gssapi_new(settings.principal, settings.keytab, rules, ret) : status;
}

/* GSSAPI is the default, so the operator may not have meant it. */
static enum pst_status refuse_missing_keytab(const struct login_setup *setup)
{
    buf_printf(setup->messages,
               SEVERITY_ERROR
               "sasl.enabled.mechanisms=GSSAPI: listener %s: choose SCRAM-SHA-512, SCRAM-SHA-256, "
               "PLAIN or OAUTHBEARER, or for Kerberos set ",
               setup->listener);
    append_setting(setup, "sasl.jaas.config", setup->messages);
    buf_append_text(setup->messages, "=" JAAS_KERBEROS_MODULE " required " KEYTAB_OPTIONS ";\n");
    return PST_INVALID;
}

static enum pst_status setup_gssapi(struct login_setup *setup, struct sasl_mechanism **ret)
{
    enum pst_status status = check_callback_class(setup, "SaslServerCallbackHandler");

    if (status == PST_OK)
        status = read_jaas(setup, JAAS_KERBEROS_MODULE);
    if (status != PST_OK)
        return status;
    return str_is_null(setup->jaas.class_name) ? refuse_missing_keytab(setup) : create_gssapi(setup, ret);
}

/* Records the mechanism for logins_start. */
static void note_kerberos(const struct login_setup *setup, struct login_mechanism *mechanism)
{
    struct kerberos_login *login = &setup->logins->kerberos[setup->logins->kerberos_count++];

    login->mechanism = mechanism;
    snprintf(login->listener, sizeof login->listener, "%s", setup->listener);
}

static const struct {
    const char *name;
    enum pst_status (*setup)(struct login_setup *setup, struct sasl_mechanism **ret);
} mechanisms[] = {
    {"PLAIN", setup_plain},       {"SCRAM-SHA-256", setup_scram}, {"SCRAM-SHA-512", setup_scram},
    {"OAUTHBEARER", setup_oauth}, {"GSSAPI", setup_gssapi},
};

static enum pst_status setup_mechanism(struct login_setup *setup, struct str name,
                                       struct listener_logins *listener)
{
    struct login_mechanism *mechanism = &listener->mechanisms[listener->mechanism_count];
    enum pst_status status;
    size_t i = 0;

    while (i < ARRAY_LENGTH(mechanisms) && !str_equal_text(name, mechanisms[i].name))
        i++;
    if (i == ARRAY_LENGTH(mechanisms)) {
        buf_printf(setup->messages,
                   SEVERITY_ERROR "sasl.enabled.mechanisms=%.*s: listener %s: the supported mechanisms are "
                                  "SCRAM-SHA-512, SCRAM-SHA-256, PLAIN, OAUTHBEARER and GSSAPI\n",
                   STR_FORMAT(name), setup->listener);
        return PST_INVALID;
    }
    if (logins_find(listener, name) != NULL)
        return PST_OK;
    setup->mechanism = mechanisms[i].name;
    setup->jaas = (struct jaas_module){.option_count = 0};
    status = mechanisms[i].setup(setup, &mechanism->sasl);
    if (status != PST_OK)
        return status;
    if (mechanisms[i].setup == setup_gssapi)
        note_kerberos(setup, mechanism);
    mechanism->session_ms_max = setup_number(setup, "connections.max.reauth.ms");
    listener->mechanism_count++;
    return PST_OK;
}

static enum pst_status setup_listener(struct login_setup *setup, struct listener_logins *listener)
{
    struct str names =
        str_items(str_of(listener_option(setup->options, setup->listener, NULL, "sasl.enabled.mechanisms")));
    enum pst_status status = PST_OK;
    struct str name;

    listener->needed = true;
    listener->failure_delay_ms = setup->options->connection_failed_authentication_delay_ms;
    while (status == PST_OK && str_next_item(&names, &name))
        status = setup_mechanism(setup, name, listener);
    if (status == PST_OK && listener->mechanism_count == 0) {
        buf_printf(setup->messages,
                   SEVERITY_ERROR
                   "sasl.enabled.mechanisms: empty: no client could authenticate to listener %s\n",
                   setup->listener);
        return PST_INVALID;
    }
    return status;
}

enum pst_status logins_set_up(struct logins *logins, const struct broker_options *options,
                              const struct listener_addresses *listeners, struct buf *messages)
{
    struct login_setup setup = {.logins = logins,
                                .options = options,
                                .arena = arena_new(SETTINGS_MEMORY_BYTES),
                                .messages = messages};
    enum pst_status status = setup.arena == NULL ? PST_NOMEM : PST_OK;

    logins->listener_count = listeners->count;
    for (unsigned i = 0; i < listeners->count && status == PST_OK; i++) {
        enum listener_protocol protocol = listeners->at[i].protocol;

        setup.listener = listeners->at[i].name;
        if (protocol == LISTENER_SASL_PLAINTEXT || protocol == LISTENER_SASL_SSL)
            status = setup_listener(&setup, &logins->listeners[i]);
    }
    arena_free(setup.arena);
    return status;
}
