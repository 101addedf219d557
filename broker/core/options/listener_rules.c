#include "broker/core/options/listener_rules.h"

#include "broker/core/options/cluster_options.h"
#include "broker/core/options/controller_options.h"
#include "broker/core/options/listener_options.h"
#include "broker/core/options/listener_promises.h"
#include "common/array_length.h"
#include "common/subnet.h"
#include "common/text/severity.h"
#include "protocol/access/listener_login.h"

#include <ctype.h>
#include <inttypes.h>

#define REASON_BYTES_MAX 4096

/* ---- authentication ---- */

/* A standalone broker authenticates to no other broker, so only an explicit setting can be wrong. */
static enum pst_status check_inter_broker_mechanism(const struct broker_options *options,
                                                    const struct listener_addresses *listeners,
                                                    struct buf *reason)
{
    const char *mechanism = options->sasl_mechanism_inter_broker_protocol;
    int index = listeners_find_inter_broker(options, listeners);
    const char *enabled;

    if (index < 0 || !listener_has_sasl(&listeners->at[index]) ||
        !options_is_set(options, options_find("sasl.mechanism.inter.broker.protocol")))
        return PST_OK;
    enabled = listener_option(options, listeners->at[index].name, NULL, "sasl.enabled.mechanisms");
    if (str_list_has(str_of(enabled), str_of(mechanism)))
        return PST_OK;
    return options_refuse(options, "sasl.mechanism.inter.broker.protocol", reason,
                          "listener %s does not have it in sasl.enabled.mechanisms",
                          listeners->at[index].name);
}

static enum pst_status check_delay(const struct broker_options *options, struct buf *reason)
{
    if (options->connections_max_idle_ms < 0 ||
        options->connection_failed_authentication_delay_ms < options->connections_max_idle_ms)
        return PST_OK;
    return options_refuse(options, "connection.failed.authentication.delay.ms", reason,
                          "it must be below connections.max.idle.ms (%" PRId64
                          "), or the connection closes before the response is sent",
                          options->connections_max_idle_ms);
}

/* ---- connection limits ---- */

/* Whether the entry has the form HOST:NUMBER. */
static bool is_override(struct str entry)
{
    const char *colon = memrchr(entry.at, ':', entry.length);
    size_t length = colon == NULL ? 0 : (size_t)(colon - entry.at);
    int64_t number;

    for (size_t i = 0; i < length; i++) {
        if (!isalnum((unsigned char)entry.at[i]) && memchr("-._:", entry.at[i], 4) == NULL)
            return false;
    }
    return length > 0 && str_parse_i64(str_of_bytes(colon + 1, entry.length - length - 1), &number) &&
           number >= 0 && number <= INT32_MAX;
}

enum pst_status listener_rules_check_limits(const struct broker_options *options, struct buf *reason)
{
    struct str overrides = str_of(options->max_connections_per_ip_overrides);
    struct str entry;

    if (options->max_connections_per_ip == 0 && overrides.length == 0)
        return options_refuse(
            options, "max.connections.per.ip", reason,
            "no client could connect; also set max.connections.per.ip.overrides=HOST:NUMBER");
    for (struct str rest = str_items(overrides); str_next_item(&rest, &entry);) {
        struct str shown = options_piece(options, "max.connections.per.ip.overrides", entry);

        if (entry.length > 0 && !is_override(entry))
            return options_refuse(options, "max.connections.per.ip.overrides", reason,
                                  "'%.*s': expected HOST:NUMBER", STR_FORMAT(shown));
    }
    return PST_OK;
}

/* ---- entry points ---- */

/* The connection to a cluster's controllers counts as a listener. */
static bool any_listener_uses_tls(const struct broker_options *options,
                                  const struct listener_addresses *listeners)
{
    struct listener_addresses all;

    if (options_join_cluster(options) && listeners_with_controllers(options, &all))
        listeners = &all;
    for (unsigned i = 0; i < listeners->count; i++) {
        if (listeners->at[i].protocol == LISTENER_SSL || listeners->at[i].protocol == LISTENER_SASL_SSL)
            return true;
    }
    return false;
}

enum pst_status listener_rules_check(const struct broker_options *options,
                                     const struct listener_addresses *listeners, struct buf *reason)
{
    enum pst_status status = listener_rules_check_limits(options, reason);
    bool has_sasl = false;

    for (unsigned i = 0; i < listeners->count; i++)
        has_sasl = has_sasl || listener_has_sasl(&listeners->at[i]);
    if (status == PST_OK)
        status = options_check_ignored(options, any_listener_uses_tls(options, listeners), reason);
    if (status == PST_OK)
        status = listener_promises_check(options, listeners, reason);
    if (status == PST_OK && has_sasl)
        status = check_delay(options, reason);
    return status == PST_OK ? check_inter_broker_mechanism(options, listeners, reason) : status;
}

/* Warns of settings for listeners that do not exist. Kafka ignores them silently. */
static void warn_of_unknown_listeners(const struct broker_options *options, struct buf *messages)
{
    for (unsigned i = 0; i < options->listener_setting_count; i++) {
        const struct listener_setting *setting = &options->listener_settings[i];

        if (listener_setting_is_stray(options, setting))
            buf_printf(messages,
                       SEVERITY_WARNING "%s has no effect: no listener has this name (expected in lower "
                                        "case: " LISTENER_PREFIX "LISTENER.%s%s)\n",
                       setting->key,
                       (setting->row->flags & PER_MECHANISM) == PER_MECHANISM ? "[MECHANISM.]" : "",
                       setting->row->key);
    }
}

static void warn_of_controllers(const struct broker_options *options,
                                const struct listener_addresses *listeners, struct buf *messages)
{
    struct listener_addresses all;
    struct buf reason;

    buf_init(&reason, REASON_BYTES_MAX);
    if (listeners_parse(options->listeners, &all, &reason) == PST_OK && all.count != listeners->count)
        buf_printf(messages, "%slisteners: %s is ignored: this node runs no controller\n",
                   options_join_cluster(options) ? SEVERITY_WARNING : SEVERITY_NOTE,
                   options->controller_listener_names);
    buf_free(&reason);
}

bool listener_is_anonymous(const struct broker_options *options, const struct listener_address *listener)
{
    return !listener_asks_for_login(
        str_of(listener_protocol_name(listener->protocol)),
        str_of(listener_option(options, listener->name, NULL, "ssl.client.auth")));
}

static bool anonymous_may_do_everything(const struct broker_options *options)
{
    struct str user;

    for (struct str rest = str_items(str_of(options->super_users)); str_next_part(&rest, ';', &user);) {
        if (str_equal_text(user, "User:ANONYMOUS"))
            return true;
    }
    return options->authorizer_class_name[0] == '\0';
}

static void warn_of_open_listener(const struct broker_options *options,
                                  const struct listener_addresses *listeners, struct buf *messages)
{
    bool everything = anonymous_may_do_everything(options);

    for (unsigned i = 0; i < listeners->count && (everything || options->allow_everyone_if_no_acl_found);
         i++) {
        if (host_is_loopback(listeners->at[i].host) || !listener_is_anonymous(options, &listeners->at[i]))
            continue;
        buf_printf(messages,
                   SEVERITY_WARNING
                   "listeners: any client that reaches %s from another machine may read, write and delete "
                   "everything%s. The guide secure-a-broker.md says how to change that\n",
                   listeners->at[i].name,
                   everything ? "" : " that has no ACL, because allow.everyone.if.no.acl.found is true");
        return; /* one warning is more likely to be read than ten */
    }
}

static void warn_of_http_authentication(const struct broker_options *options,
                                        const struct listener_addresses *listeners, struct buf *messages)
{
    unsigned count = 0;

    for (unsigned i = 0; i < listeners->count; i++)
        count += !listener_is_anonymous(options, &listeners->at[i]);
    if (count > 1 && (options->http_listener[0] != '\0' || options->registry_listener[0] != '\0') &&
        options->http_auth_listener[0] == '\0')
        buf_append_text(messages, SEVERITY_WARNING
                        "penstock.http.auth.listener is not set, and several listeners authenticate their "
                        "clients. Set it to the listener whose credentials the HTTP port should accept\n");
}

/* As in Kafka, a SASL_SSL listener ignores the unprefixed ssl.client.auth, so only SSL listeners count. */
static bool asks_for_certificates(const struct broker_options *options,
                                  const struct listener_address *listener)
{
    return listener->protocol == LISTENER_SSL &&
           strcmp(listener_option(options, listener->name, NULL, "ssl.client.auth"), "none") != 0;
}

static bool have_same_trust_store(const struct broker_options *options, const char *one, const char *other)
{
    static const char *const keys[] = {"ssl.truststore.location", "ssl.truststore.certificates"};

    for (size_t i = 0; i < ARRAY_LENGTH(keys); i++) {
        if (strcmp(listener_option(options, one, NULL, keys[i]),
                   listener_option(options, other, NULL, keys[i])) != 0)
            return false;
    }
    return true;
}

/* A controller checks ACLs, but none of the rules that Penstock's brokers add. */
static void warn_of_clients_at_controller(const struct broker_options *options,
                                          const struct listener_addresses *listeners,
                                          const struct listener_addresses *controller, struct buf *messages)
{
    int of_nodes = listeners->count > 1 ? listeners_find_inter_broker(options, listeners) : -1;

    for (unsigned i = 0; i < listeners->count; i++) {
        for (const struct listener_address *own = controller->at; own < controller->at + controller->count;
             own++) {
            if ((int)i == of_nodes || !asks_for_certificates(options, &listeners->at[i]) ||
                !asks_for_certificates(options, own) ||
                !have_same_trust_store(options, listeners->at[i].name, own->name))
                continue;
            buf_printf(
                messages,
                SEVERITY_WARNING
                "listener %s accepts the certificates of the clients of listener %s, who can "
                "thereby bypass the brokers' checks. See \"Give the nodes their own CA\" in controller.md\n",
                own->name, listeners->at[i].name);
            return;
        }
    }
}

void listener_rules_warn(const struct broker_options *options, const struct listener_addresses *listeners,
                         struct buf *messages)
{
    struct controller_listeners controller;

    if (!options_run_controller(options)) {
        warn_of_controllers(options, listeners, messages);
    } else if (options_controller_listeners(options, &controller, messages) == PST_OK) {
        warn_of_open_listener(options, &controller.bound, messages);
        warn_of_clients_at_controller(options, listeners, &controller.bound, messages);
    }
    warn_of_open_listener(options, listeners, messages);
    warn_of_unknown_listeners(options, messages);
    warn_of_http_authentication(options, listeners, messages);
}
