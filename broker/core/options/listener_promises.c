#include "broker/core/options/listener_promises.h"

#include "broker/core/options/cluster_options.h"
#include "broker/core/options/controller_options.h"
#include "broker/core/options/listener_options.h"
#include "common/array_length.h"

#include <ctype.h>
#include <strings.h>

#define CLIENT_AUTH "ssl.client.auth"
#define HTTPS_NAME  "HTTPS"

static const struct {
    const char *key;
    bool needs_tls; /* otherwise it needs SASL */
} protections[] = {
    {"ssl.keystore.location", true},    {"ssl.keystore.key", true},  {CLIENT_AUTH, true},
    {"sasl.enabled.mechanisms", false}, {"sasl.jaas.config", false}, {"penstock.jaas.file", false},
};

/* ---- which listener a setting belongs to ---- */

/* Whether the key is "listener.name.NAME.OPTION" or "listener.name.NAME.MECHANISM.OPTION". */
static bool is_setting_of(const struct listener_setting *setting, struct str name)
{
    const char *key = setting->key + strlen(LISTENER_PREFIX);
    size_t before = strlen(key) - strlen(setting->row->key); /* "inside." or "inside.plain." */

    if (before <= name.length || strncasecmp(key, name.at, name.length) != 0 || key[name.length] != '.')
        return false;
    for (size_t i = 0; i < before; i++) {
        if (isupper((unsigned char)key[i]))
            return false;
    }
    return before == name.length + 1 ||
           ((setting->row->flags & PER_MECHANISM) == PER_MECHANISM &&
            memchr(key + name.length + 1, '.', before - name.length - 2) == NULL);
}

/* Returns NULL if the listener does not override the option. */
static const struct listener_setting *own_setting_of(const struct broker_options *options, const char *name,
                                                     const char *key)
{
    for (unsigned i = 0; i < options->listener_setting_count; i++) {
        const struct listener_setting *setting = &options->listener_settings[i];

        if (strcmp(setting->row->key, key) == 0 && is_setting_of(setting, str_of(name)))
            return setting;
    }
    return NULL;
}

static bool serves_https(const struct broker_options *options)
{
    return text_starts_with(options->http_listener, "https:") ||
           text_starts_with(options->registry_listener, "https:");
}

static bool listener_has_tls(const struct listener_address *listener)
{
    return listener->protocol == LISTENER_SSL || listener->protocol == LISTENER_SASL_SSL;
}

bool listener_setting_is_stray(const struct broker_options *options, const struct listener_setting *setting)
{
    struct listener_addresses all;
    struct str name;

    if (!listeners_with_controllers(options, &all) ||
        (serves_https(options) && is_setting_of(setting, STR_LITERAL(HTTPS_NAME))))
        return false;
    for (unsigned i = 0; i < all.count; i++) {
        if (is_setting_of(setting, str_of(all.at[i].name)))
            return false;
    }
    for (struct str rest = str_of(options->controller_listener_names); str_next_item(&rest, &name);) {
        if (is_setting_of(setting, name))
            return false;
    }
    return true;
}

bool listeners_take_client_auth(const struct broker_options *options)
{
    struct listener_addresses all;

    if (!listeners_with_controllers(options, &all))
        return false;
    for (unsigned i = 0; i < all.count; i++) {
        if (all.at[i].protocol == LISTENER_SSL &&
            own_setting_of(options, all.at[i].name, CLIENT_AUTH) == NULL)
            return true;
    }
    return serves_https(options) && own_setting_of(options, HTTPS_NAME, CLIENT_AUTH) == NULL;
}

/* ---- a listener without a protocol ---- */

static bool asks_for_protection(const char *key, const char *value)
{
    return strcmp(key, CLIENT_AUTH) == 0 ? strcmp(value, "required") == 0 : value[0] != '\0';
}

static bool any_listener_has(const struct listener_addresses *listeners,
                             bool (*has)(const struct listener_address *listener))
{
    for (unsigned i = 0; i < listeners->count; i++) {
        if (has(&listeners->at[i]))
            return true;
    }
    return false;
}

/* Returns the key of a setting for TLS or logins that is this listener's own, or that no listener uses.
 * Returns NULL if there is none. Kafka too lets a controller's listener default to PLAINTEXT, so only its own
 * settings count. */
static const char *find_protection(const struct broker_options *options, const char *name)
{
    struct listener_addresses all;

    for (size_t i = 0; i < ARRAY_LENGTH(protections); i++) {
        const char *key = protections[i].key;
        const struct listener_setting *own = own_setting_of(options, name, key);
        const struct option_row *row = options_find(key);

        if (own != NULL && asks_for_protection(key, own->value.text))
            return own->key;
        if (own != NULL || listener_is_for_controllers(options, name) || !options_is_set(options, row) ||
            !asks_for_protection(key, options_value(options, row).text) ||
            !listeners_with_controllers(options, &all))
            continue;
        if (protections[i].needs_tls ? !any_listener_has(&all, listener_has_tls) && !serves_https(options)
                                     : !any_listener_has(&all, listener_has_sasl))
            return key;
    }
    return NULL;
}

/* A listener with a name of its own is PLAINTEXT if there is no map. A name such as PLAINTEXT_HOST says so
 * itself. */
static enum pst_status check_unmapped(const struct broker_options *options,
                                      const struct listener_address *listener, struct buf *reason)
{
    const char *key;

    if (options->listener_security_protocol_map[0] != '\0' || listener->protocol != LISTENER_PLAINTEXT ||
        strncasecmp(listener->name, "PLAINTEXT", strlen("PLAINTEXT")) == 0 ||
        (key = find_protection(options, listener->name)) == NULL)
        return PST_OK;
    buf_printf(reason,
               "%s is set, but listener %s has no security protocol, so it would serve plain text without a "
               "login. Add %s:SSL, %s:SASL_SSL, %s:SASL_PLAINTEXT or %s:PLAINTEXT to "
               "listener.security.protocol.map",
               key, listener->name, listener->name, listener->name, listener->name, listener->name);
    return PST_INVALID;
}

/* ---- required certificates ---- */

/* Returns the key of an ssl.client.auth=required that applies to no listener, or NULL. */
static const char *find_unused_requirement(const struct broker_options *options)
{
    for (unsigned i = 0; i < options->listener_setting_count; i++) {
        const struct listener_setting *setting = &options->listener_settings[i];

        if (strcmp(setting->row->key, CLIENT_AUTH) == 0 && strcmp(setting->value.text, "required") == 0 &&
            listener_setting_is_stray(options, setting))
            return setting->key;
    }
    return strcmp(options->ssl_client_auth, "required") == 0 && !listeners_take_client_auth(options)
               ? CLIENT_AUTH
               : NULL;
}

/* A requirement that applies to no listener may be meant for a TLS listener that does not say otherwise. */
static enum pst_status check_unused_requirement(const struct broker_options *options,
                                                const struct listener_address *listener, struct buf *reason)
{
    const char *key;

    if (!listener_has_tls(listener) || own_setting_of(options, listener->name, CLIENT_AUTH) != NULL ||
        (listener->protocol == LISTENER_SSL && strcmp(options->ssl_client_auth, "required") == 0) ||
        (key = find_unused_requirement(options)) == NULL)
        return PST_OK;
    buf_printf(
        reason,
        "%s=required applies to no listener, because %s. So listener %s would accept clients without a "
        "certificate. Set ",
        key,
        strcmp(key, CLIENT_AUTH) == 0 ? "a SASL_SSL listener takes only its own setting"
                                      : "none has that name in lower case",
        listener->name);
    listener_key(listener->name, NULL, CLIENT_AUTH, reason);
    buf_append_text(reason, " to required or to none");
    return PST_INVALID;
}

static enum pst_status check_without_tls(const struct broker_options *options, const char *name,
                                         const char *remedy, struct buf *reason)
{
    const struct listener_setting *own = own_setting_of(options, name, CLIENT_AUTH);

    if (own == NULL || strcmp(own->value.text, "required") != 0)
        return PST_OK;
    buf_printf(
        reason,
        "%s=required: the listener has no TLS, so it would accept clients without a certificate. %s, or "
        "remove this setting",
        own->key, remedy);
    return PST_INVALID;
}

/* ---- entry point ---- */

static enum pst_status check_promises_of(const struct broker_options *options,
                                         const struct listener_addresses *listeners, struct buf *reason)
{
    enum pst_status status = PST_OK;

    for (unsigned i = 0; i < listeners->count && status == PST_OK; i++) {
        const struct listener_address *listener = &listeners->at[i];

        status = check_unmapped(options, listener, reason);
        if (status == PST_OK)
            status = check_unused_requirement(options, listener, reason);
        if (status == PST_OK && !listener_has_tls(listener))
            status = check_without_tls(options, listener->name,
                                       "Give it SSL or SASL_SSL in listener.security.protocol.map", reason);
    }
    return status;
}

enum pst_status listener_promises_check(const struct broker_options *options,
                                        const struct listener_addresses *listeners, struct buf *reason)
{
    enum pst_status status = check_promises_of(options, listeners, reason);
    struct controller_listeners controller;
    struct buf ignored; /* controller_options_check reports invalid listeners */

    buf_init(&ignored, 0);
    if (status == PST_OK && options_run_controller(options) &&
        options_controller_listeners(options, &controller, &ignored) == PST_OK)
        status = check_promises_of(options, &controller.bound, reason);
    buf_free(&ignored);
    if (status == PST_OK && options->http_listener[0] != '\0' && !serves_https(options))
        status = check_without_tls(options, HTTPS_NAME, "Begin penstock.http.listener with https://", reason);
    return status;
}
