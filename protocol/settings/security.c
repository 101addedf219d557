#include "protocol/settings/security.h"

#include "common/array_length.h"
#include "common/auth/tls_texts.h"
#include "common/os/file_ops.h"
#include "common/os/input_file.h"
#include "protocol/link/address.h"

#include <openssl/crypto.h>
#include <stdio.h>
#include <stdlib.h>

#define PEM_BYTES_MAX    (4u * 1024u * 1024u)
#define REASON_BYTES_MAX 1000u
#define JAAS_ARENA_BYTES (64u * 1024u)

static const char *setting_text(const struct pst_config *config, enum option_id id)
{
    return id == OPTION_NONE ? "" : config->text[id];
}

static bool is_encrypted(const struct pst_config *config)
{
    return (config->number[OPTION_SECURITY_PROTOCOL] & 1) != 0; /* SSL, SASL_SSL */
}

static bool is_sasl_protocol(const struct pst_config *config)
{
    return config->number[OPTION_SECURITY_PROTOCOL] >= 2; /* SASL_PLAINTEXT, SASL_SSL */
}

enum pst_status security_pick(const struct pst_config *config, const enum option_id *ids, size_t count,
                              enum option_id *ret, struct config_error *error)
{
    *ret = OPTION_NONE;
    for (size_t i = 0; i < count; i++) {
        if (config->text[ids[i]][0] == '\0')
            continue;
        if (*ret != OPTION_NONE)
            return config_refuse(error, "%s and %s are both set: keep one of them", config_key(*ret),
                                 config_key(ids[i]));
        *ret = ids[i];
    }
    return PST_OK;
}

/* ---- TLS ---- */

/* Gets the PEM text of a setting that holds it or names a file.  The caller wipes and frees the text. */
static enum pst_status read_pem(const struct pst_config *config, enum option_id id, char **ret,
                                struct config_error *error)
{
    bool is_file = id == OPTION_CERTIFICATE_LOCATION || id == OPTION_KEY_LOCATION;
    enum pst_status status;
    size_t length;

    if (!is_file) {
        *ret = strdup(setting_text(config, id));
        return *ret == NULL ? PST_NOMEM : PST_OK;
    }
    status = file_read_all(config->text[id], PEM_BYTES_MAX, ret, &length);
    return status == PST_OK ? PST_OK
                            : config_refuse(error, "%s: %s cannot be read: %s", config_key(id),
                                            config->text[id], file_read_failure(status));
}

static void wipe(char *text)
{
    if (text != NULL)
        OPENSSL_cleanse(text, strlen(text));
    free(text);
}

/* The errors of tls.h use Java's setting names.  This replaces them with the names that the user set. */
static void name_settings(struct str reason, const char *java_name, enum option_id id, enum option_id other,
                          struct config_error *error)
{
    size_t length = strlen(java_name);

    if (id == OPTION_NONE || reason.length < length || memcmp(reason.at, java_name, length) != 0)
        return;
    config_refuse(error, "%s%s%s%.*s", config_key(id), other == OPTION_NONE ? "" : ", ",
                  other == OPTION_NONE ? "" : config_key(other), (int)(reason.length - length),
                  reason.at + length);
}

struct tls_picks {
    enum option_id trust;
    enum option_id certificate;
    enum option_id key;
    char *certificate_text;
    char *key_text;
};

static enum pst_status pick_trust(const struct pst_config *config, struct tls_picks *picks,
                                  struct tls_store *store, struct config_error *error)
{
    static const enum option_id ids[] = {OPTION_CA_LOCATION, OPTION_CA_PEM, OPTION_TRUSTSTORE_LOCATION,
                                         OPTION_TRUSTSTORE_CERTIFICATES};
    enum pst_status code = security_pick(config, ids, ARRAY_LENGTH(ids), &picks->trust, error);
    const char *value = setting_text(config, picks->trust);

    if (picks->trust == OPTION_CA_LOCATION && strcmp(value, "probe") == 0)
        return code; /* use the system's CAs, as if it were unset */
    store->type = config->text[OPTION_TRUSTSTORE_TYPE];
    store->password = config->text[OPTION_TRUSTSTORE_PASSWORD];
    if (picks->trust == OPTION_CA_LOCATION || picks->trust == OPTION_TRUSTSTORE_LOCATION)
        store->location = value;
    else
        store->certificates = value;
    return code;
}

static enum pst_status pick_keys(const struct pst_config *config, struct tls_picks *picks,
                                 struct tls_store *store, struct config_error *error)
{
    static const enum option_id certificates[] = {OPTION_CERTIFICATE_LOCATION, OPTION_CERTIFICATE_PEM,
                                                  OPTION_KEYSTORE_CHAIN, OPTION_KEYSTORE_LOCATION};
    static const enum option_id keys[] = {OPTION_KEY_LOCATION, OPTION_KEY_PEM, OPTION_KEYSTORE_KEY,
                                          OPTION_KEYSTORE_LOCATION};
    enum pst_status code = security_pick(config, certificates, 4, &picks->certificate, error);

    if (code == PST_OK)
        code = security_pick(config, keys, 4, &picks->key, error);
    if (code != PST_OK || (picks->certificate == OPTION_NONE && picks->key == OPTION_NONE))
        return code;
    store->type = config->text[OPTION_KEYSTORE_TYPE];
    store->key_password = config->text[OPTION_KEY_PASSWORD];
    if (picks->key == OPTION_KEYSTORE_LOCATION) {
        store->location = config->text[OPTION_KEYSTORE_LOCATION];
        store->password = config->text[OPTION_KEYSTORE_PASSWORD];
        return code;
    }
    if (picks->certificate == OPTION_NONE)
        return config_refuse(error, "%s needs ssl.certificate.location as well", config_key(picks->key));
    if (picks->key == OPTION_NONE)
        return config_refuse(error, "%s needs ssl.key.location as well", config_key(picks->certificate));
    code = read_pem(config, picks->certificate, &picks->certificate_text, error);
    if (code == PST_OK)
        code = read_pem(config, picks->key, &picks->key_text, error);
    store->certificates = picks->certificate_text;
    store->key = picks->key_text;
    return code;
}

static enum pst_status open_tls(const struct pst_config *config, struct tls_context **ret,
                                struct config_error *error)
{
    struct tls_settings settings = {
        .crl_location = config->text[OPTION_CRL_LOCATION],
        .protocols = config->text[OPTION_TLS_PROTOCOLS],
        .cipher_suites = config->text[OPTION_CIPHER_SUITES],
        .any_host = config->number[OPTION_ENDPOINT_CHECK] != 0,
        .any_certificate = config->number[OPTION_VERIFY] == 0,
        .switches_certificate = true,
    };
    struct tls_picks picks = {0};
    enum pst_status status;
    struct buf reason;
    enum pst_status code;

    if (settings.any_certificate && config->given[OPTION_ENDPOINT_CHECK] && !settings.any_host)
        return config_refuse(error, "ssl.endpoint.identification.algorithm=https contradicts "
                                    "enable.ssl.certificate.verification=false");
    if (settings.any_certificate && settings.crl_location[0] != '\0')
        return config_refuse(error, "ssl.crl.location contradicts enable.ssl.certificate.verification=false");
    code = pick_trust(config, &picks, &settings.trust, error);
    if (code == PST_OK)
        code = pick_keys(config, &picks, &settings.keys, error);
    if (code == PST_OK) {
        buf_init(&reason, REASON_BYTES_MAX);
        status = tls_context_new(&settings, ret, &reason);
        if (status != PST_OK)
            code =
                status == PST_NOMEM ? PST_NOMEM : config_refuse(error, "%.*s", STR_FORMAT(buf_view(&reason)));
        if (code == PST_INVALID) {
            name_settings(buf_view(&reason), TLS_TRUST_FILE_SETTING, picks.trust, OPTION_NONE, error);
            name_settings(buf_view(&reason), TLS_TRUST_PEM_SETTING, picks.trust, OPTION_NONE, error);
            name_settings(buf_view(&reason), TLS_KEY_PEM_SETTINGS, picks.key, picks.certificate, error);
        }
        buf_free(&reason);
    }
    wipe(picks.key_text);
    free(picks.certificate_text);
    return code;
}

/* ---- SASL ---- */

struct user {
    const char *name;
    const char *password;
};

enum pst_status security_read_jaas(const struct pst_config *config, struct arena *arena,
                                   struct jaas_module *ret, struct config_error *error)
{
    enum pst_status status;
    struct buf reason;

    *ret = (struct jaas_module){0};
    if (config->text[OPTION_JAAS][0] == '\0')
        return PST_OK;
    buf_init(&reason, REASON_BYTES_MAX);
    status = jaas_parse(str_of(config->text[OPTION_JAAS]), arena, ret, &reason);
    if (status != PST_OK)
        config_refuse(error, "sasl.jaas.config: %.*s", STR_FORMAT(buf_view(&reason)));
    buf_free(&reason);
    if (status == PST_NOMEM)
        return PST_NOMEM;
    return status == PST_OK ? PST_OK : PST_INVALID;
}

/* Reads the user name and password from sasl.jaas.config, as Java clients do. */
static enum pst_status read_java_user(const struct pst_config *config, struct arena *arena, struct user *ret,
                                      struct config_error *error)
{
    static const char *const modules[] = {"org.apache.kafka.common.security.plain.PlainLoginModule",
                                          "org.apache.kafka.common.security.scram.ScramLoginModule"};
    struct jaas_module module;
    enum pst_status code = security_read_jaas(config, arena, &module, error);

    if (code != PST_OK)
        return code;
    if (!str_equal_text(module.class_name, modules[0]) && !str_equal_text(module.class_name, modules[1]))
        return config_refuse(error, "sasl.jaas.config: %.*s does not match sasl.mechanism=%s: use %s or %s",
                             STR_FORMAT(module.class_name), config->text[OPTION_MECHANISM], modules[0],
                             modules[1]);
    ret->name = arena_str_dup(arena, jaas_option(&module, "username"));
    ret->password = arena_str_dup(arena, jaas_option(&module, "password"));
    return PST_OK;
}

static enum pst_status find_user(const struct pst_config *config, struct arena *arena, struct user *ret,
                                 struct config_error *error)
{
    static const enum option_id names[] = {OPTION_USERNAME, OPTION_JAAS};
    static const enum option_id passwords[] = {OPTION_PASSWORD, OPTION_JAAS};
    enum option_id name, password;
    enum pst_status code = security_pick(config, names, 2, &name, error);

    if (code == PST_OK)
        code = security_pick(config, passwords, 2, &password, error);
    if (code != PST_OK)
        return code;
    *ret = (struct user){.name = config->text[OPTION_USERNAME], .password = config->text[OPTION_PASSWORD]};
    if (name == OPTION_JAAS)
        code = read_java_user(config, arena, ret, error);
    if (code != PST_OK)
        return code;
    if (ret->name == NULL || ret->name[0] == '\0' || ret->password == NULL || ret->password[0] == '\0')
        return config_refuse(error, "security.protocol=%s needs %s", config->text[OPTION_SECURITY_PROTOCOL],
                             name == OPTION_JAAS ? "username=\"...\" and password=\"...\" in sasl.jaas.config"
                                                 : "sasl.username and sasl.password");
    return code;
}

static enum pst_status check_sasl_settings(const struct pst_config *config, struct config_error *error)
{
    const char *callback_class = config->text[OPTION_CALLBACK_CLASS];
    const char *name = strrchr(callback_class, '.');

    if (config->number[OPTION_MECHANISM] == 0 && !security_wants_kerberos(config))
        return config_refuse(
            error,
            "security.protocol=%s needs sasl.mechanism: PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or "
            "OAUTHBEARER (or GSSAPI for Kerberos, which takes no password or login callback)",
            config->text[OPTION_SECURITY_PROTOCOL]);
    if (callback_class[0] != '\0' &&
        (name == NULL || strcmp(name + 1, "OAuthBearerLoginCallbackHandler") != 0))
        return config_refuse(
            error, "sasl.login.callback.handler.class: %.100s is a Java class, which this client cannot run",
            callback_class);
    return PST_OK;
}

static enum pst_status open_credentials(const struct pst_config *config, struct sasl_credentials **ret,
                                        struct config_error *error)
{
    struct sasl_credentials_settings settings = {.mechanism = config->text[OPTION_MECHANISM]};
    enum pst_status code = check_sasl_settings(config, error);
    struct user user = {0};
    struct arena *arena;

    if (code != PST_OK)
        return code;
    arena = arena_new(JAAS_ARENA_BYTES);
    if (arena == NULL)
        return PST_NOMEM;
    if (strcmp(settings.mechanism, "OAUTHBEARER") == 0)
        code = security_find_tokens(config, arena, &settings, error);
    else if (strcmp(settings.mechanism, "GSSAPI") == 0)
        code = security_open_kerberos(config, arena, &settings.kerberos, error);
    else if (config->open_login != NULL)
        code = config->open_login(config, &settings.tokens, error);
    else
        code = find_user(config, arena, &user, error);
    settings.user = user.name;
    settings.password = user.password;
    if (code == PST_OK && sasl_credentials_new(&settings, ret) != PST_OK)
        code = PST_NOMEM;
    arena_free(arena);
    return code;
}

/* ---- security.protocol ---- */

/* A user who sets a password or a certificate does not want Kafka's default, PLAINTEXT, which uses
 * neither. */
static enum pst_status check_protocol_given(const struct pst_config *config, struct config_error *error)
{
    if (config->given[OPTION_SECURITY_PROTOCOL])
        return PST_OK;
    if (config->open_login != NULL)
        return config_refuse(error, "a login callback needs security.protocol=SASL_SSL or SASL_PLAINTEXT");
    for (enum option_id id = 0; id < OPTION_COUNT; id++) {
        const char *key = config_key(id);

        /* Many files have sasl.kerberos.service.name, whether they use Kerberos or not. */
        if (!config->given[id] || config->text[id][0] == '\0' || text_starts_with(key, "sasl.kerberos."))
            continue;
        if (text_starts_with(key, "sasl."))
            return config_refuse(error,
                                 "%s is set, but security.protocol is not: set it to SASL_SSL, or to "
                                 "SASL_PLAINTEXT if the listener does not use TLS",
                                 key);
        if (text_starts_with(key, "ssl."))
            return config_refuse(error,
                                 "%s is set, but security.protocol is not: set it to SSL, or to SASL_SSL for "
                                 "SASL authentication",
                                 key);
    }
    return PST_OK;
}

/* A prefix such as SSL:// must match security.protocol.  Other prefixes are listener names. */
static enum pst_status check_address_protocols(const struct pst_config *config, struct config_error *error)
{
    static const char *const protocols[] = {"PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"};
    const char *at = config->text[OPTION_BOOTSTRAP];
    const char *ours = config->text[OPTION_SECURITY_PROTOCOL];
    struct address address;

    while (address_next(&at, &address))
        for (size_t i = 0; i < ARRAY_LENGTH(protocols); i++)
            if (str_is_word(address.protocol, protocols[i]) && strcmp(protocols[i], ours) != 0)
                return config_refuse(error, "bootstrap.servers: %.*s contradicts security.protocol=%s",
                                     STR_FORMAT(address.text), ours);
    return PST_OK;
}

static struct link_settings link_settings_of(const struct pst_config *config)
{
    const int64_t *option = config->number;

    return (struct link_settings){
        .client_id = config->text[OPTION_CLIENT_ID],
        .setup_us = option[OPTION_SETUP_TIMEOUT] * 1000,
        .setup_max_us = option[OPTION_SETUP_TIMEOUT_MAX] * 1000,
        .backoff_us = option[OPTION_RECONNECT] * 1000,
        .backoff_max_us = option[OPTION_RECONNECT_MAX] * 1000,
        .request_us = option[OPTION_REQUEST_TIMEOUT] * 1000,
        .idle_us = option[OPTION_IDLE_MS] * 1000,
        .send_buffer_bytes = (int)option[OPTION_SEND_BUFFER],
        .receive_buffer_bytes = (int)option[OPTION_RECEIVE_BUFFER],
    };
}

enum pst_status security_open(const struct pst_config *config, struct link_settings *link,
                              struct config_error *error)
{
    enum pst_status code = check_address_protocols(config, error);

    *link = link_settings_of(config);
    if (code == PST_OK)
        code = check_protocol_given(config, error);
    /* A program may exit without freeing its client, while the client's threads are inside OpenSSL. */
    if (code == PST_OK && (is_encrypted(config) || is_sasl_protocol(config)))
        OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, NULL);
    if (code == PST_OK && is_encrypted(config))
        code = open_tls(config, &link->tls, error);
    if (code == PST_OK && is_sasl_protocol(config))
        code = open_credentials(config, &link->credentials, error);
    if (code != PST_OK)
        security_close(link);
    return code;
}

void security_close(struct link_settings *link)
{
    tls_context_unref(link->tls);
    sasl_credentials_unref(link->credentials);
    link->tls = NULL;
    link->credentials = NULL;
}
