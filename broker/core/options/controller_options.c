#include "broker/core/options/controller_options.h"

#include "broker/core/options/cluster_options.h"
#include "broker/core/options/listener_options.h"
#include "common/auth/tls_store.h"
#include "common/minmax.h"
#include "common/os/file_ops.h"
#include "common/text/properties.h"

#include <inttypes.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#define SESSION_KEY "broker.session.timeout.ms"
#define SESSION_MS  3000

static const struct listener_address *find_named_listener(const struct listener_addresses *listeners,
                                                          struct str name)
{
    for (unsigned i = 0; i < listeners->count; i++) {
        if (str_is_word(name, listeners->at[i].name))
            return &listeners->at[i];
    }
    return NULL;
}

/* The other nodes reach a voter at its address in controller.quorum.voters. */
static enum pst_status advertise_as_voter(const struct broker_options *options,
                                          struct listener_address *first, struct buf *reason)
{
    struct controller_addresses controllers;

    if (options_controllers(options, &controllers, reason) != PST_OK)
        return PST_INVALID;
    for (unsigned i = 0; i < controllers.count; i++) {
        if (controllers.at[i].id == options->node_id) {
            snprintf(first->host, sizeof first->host, "%s", controllers.at[i].host);
            first->port = controllers.at[i].port;
        }
    }
    return PST_OK;
}

enum pst_status options_controller_listeners(const struct broker_options *options,
                                             struct controller_listeners *ret, struct buf *reason)
{
    struct listener_addresses all, given = {.count = 0};
    struct buf ignored;
    struct str name;
    bool is_parsed;

    buf_init(&ignored, 0);
    is_parsed = listeners_parse(options->listeners, &all, &ignored) == PST_OK &&
                (options->advertised_listeners[0] == '\0' ||
                 listeners_parse(options->advertised_listeners, &given, &ignored) == PST_OK);
    buf_free(&ignored);
    if (!is_parsed) {
        buf_append_text(reason,
                        "listeners, advertised.listeners: expected NAME://host:port, separated by commas");
        return PST_INVALID;
    }
    ret->bound.count = ret->advertised.count = 0;
    for (struct str rest = str_of(options->controller_listener_names); str_next_item(&rest, &name);) {
        const struct listener_address *found = find_named_listener(&all, name);
        const struct listener_address *advertised = find_named_listener(&given, name);
        unsigned i = ret->bound.count;

        if (find_named_listener(&ret->bound, name) != NULL)
            continue;
        if (found == NULL || found->port == 0)
            return options_refuse(options, "listeners", reason,
                                  "the controller needs a listener with a fixed port; add %.*s://HOST:9093",
                                  STR_FORMAT(name));
        ret->bound.at[i] = *found;
        if (listeners_find_protocol(options, found->name, &ret->bound.at[i].protocol, reason) != PST_OK)
            return PST_INVALID;
        ret->advertised.at[i] = advertised != NULL ? *advertised : *found;
        if (listener_host_is_wildcard(ret->advertised.at[i].host))
            ret->advertised.at[i].host[0] = '\0';
        ret->bound.count = ret->advertised.count = i + 1;
    }
    return advertise_as_voter(options, &ret->advertised.at[0], reason);
}

static int64_t controller_heartbeat_interval_ms(const struct broker_options *options)
{
    return options_is_set(options, options_find("broker.heartbeat.interval.ms"))
               ? options->broker_heartbeat_interval_ms
               : CLUSTER_HEARTBEAT_MS;
}

int64_t controller_session_timeout_ms(const struct broker_options *options)
{
    const char *written = options_written(options, SESSION_KEY);
    int64_t session_ms =
        controller_heartbeat_interval_ms(options) * 9 / 2; /* the ratio of Kafka's defaults */

    if (written != NULL)
        return str_parse_i64(properties_trim(str_of(written)), &session_ms) ? session_ms : -1;
    return clamp_i64(session_ms, SESSION_MS, INT32_MAX);
}

static enum pst_status check_voter_ids(const struct broker_options *options, struct buf *reason)
{
    const char *key = "controller.quorum.voters";
    struct controller_addresses voters;
    bool has_self = false;

    if (options->controller_quorum_voters[0] == '\0')
        return PST_OK;
    if (options_controllers(options, &voters, reason) != PST_OK)
        return PST_INVALID;
    for (unsigned i = 0; i < voters.count; i++) {
        if (voters.at[i].id < 0)
            return options_refuse(options, key, reason, "expected ID@HOST:PORT, where ID is a node.id");
        if (listener_host_is_wildcard(voters.at[i].host))
            return options_refuse(options, key, reason,
                                  "nodes cannot connect to %s; name the host they can reach",
                                  voters.at[i].host);
        for (unsigned k = 0; k < i; k++) {
            if (voters.at[k].id == voters.at[i].id)
                return options_refuse(options, key, reason, "node %" PRId32 " is named twice",
                                      voters.at[i].id);
        }
        has_self |= voters.at[i].id == options->node_id;
    }
    return has_self ? PST_OK
                    : options_refuse(options, key, reason,
                                     "node.id=%" PRId64
                                     " is not among them; add this node, or set process.roles=broker",
                                     options->node_id);
}

/* ---- key stores: the broker reads more forms than Kafka ---- */

static const char *store_option(const struct broker_options *options, const char *listener, const char *store,
                                const char *field)
{
    char key[64];

    snprintf(key, sizeof key, "ssl.%s.%s", store, field);
    return listener_option(options, listener, NULL, key);
}

static bool has_traditional_key(const char *pem)
{
    return strstr(pem, "BEGIN RSA PRIVATE KEY") != NULL || strstr(pem, "BEGIN EC PRIVATE KEY") != NULL ||
           strstr(pem, "BEGIN DSA PRIVATE KEY") != NULL;
}

static bool append_as_pkcs8(const char *pem, struct buf *out)
{
    char no_password[] = ""; /* without one, OpenSSL would prompt */
    BIO *from = BIO_new_mem_buf(pem, -1);
    BIO *to = BIO_new(BIO_s_secmem());
    EVP_PKEY *key =
        from == NULL || to == NULL ? NULL : PEM_read_bio_PrivateKey(from, NULL, NULL, no_password);
    bool is_converted = key != NULL && PEM_write_bio_PKCS8PrivateKey(to, key, NULL, NULL, 0, NULL, NULL) == 1;

    if (is_converted && out != NULL) {
        char *text = NULL;
        long length = BIO_get_mem_data(to, &text);

        buf_append(out, text, (size_t)length);
    }
    EVP_PKEY_free(key);
    BIO_free(from);
    BIO_free(to);
    ERR_clear_error();
    return is_converted;
}

bool controller_convert_key(const struct broker_options *options, const char *listener, struct buf *out)
{
    const char *pem = store_option(options, listener, "keystore", "key");

    return has_traditional_key(pem) && store_option(options, listener, "key", "password")[0] == '\0' &&
           append_as_pkcs8(pem, out);
}

static const char *type_of_store_file(const char *bytes, size_t length)
{
    if (length >= 4 && memcmp(bytes, "\xce\xce\xce\xce", 4) == 0)
        return "JCEKS";
    if (length >= 4 && memcmp(bytes, "\xfe\xed\xfe\xed", 4) == 0)
        return "JKS";
    return strstr(bytes, "-----BEGIN ") != NULL ? "PEM" : "PKCS12";
}

struct store_form {
    const char *type; /* NULL if the store is not set or cannot be read */
    bool has_traditional_key;
};

static struct store_form read_store_form(const struct broker_options *options, const char *listener,
                                         const char *store)
{
    bool is_keystore = strcmp(store, "keystore") == 0;
    const char *pem = store_option(options, listener, store, is_keystore ? "key" : "certificates");
    struct store_form form = {0};
    size_t length;
    char *bytes;

    if (pem[0] != '\0')
        return (struct store_form){"PEM", is_keystore && has_traditional_key(pem)};
    if (file_read_all(store_option(options, listener, store, "location"), TLS_STORE_BYTES_MAX, &bytes,
                      &length) != PST_OK)
        return form;
    form = (struct store_form){type_of_store_file(bytes, length), is_keystore && has_traditional_key(bytes)};
    explicit_bzero(bytes, length);
    free(bytes);
    return form;
}

const char *controller_store_type(const struct broker_options *options, const char *listener,
                                  const char *store)
{
    return read_store_form(options, listener, store).type;
}

static enum pst_status check_controller_store(const struct broker_options *options, const char *listener,
                                              const char *store, struct buf *reason)
{
    struct store_form form = read_store_form(options, listener, store);
    struct stat file;

    if (form.has_traditional_key && !controller_convert_key(options, listener, NULL))
        buf_printf(
            reason,
            "ssl.keystore of listener %s: the controller reads a PEM key only as PKCS#8. Convert it with "
            "\"openssl pkcs8 -topk8 -nocrypt -in KEY\", or set privateKey.encoding to PKCS8 in cert-manager",
            listener);
    else if (form.type != NULL && strcmp(form.type, "PEM") == 0 &&
             store_option(options, listener, store, "password")[0] != '\0')
        buf_printf(reason, "ssl.%s.password of listener %s: the controller refuses it with PEM. Remove it",
                   store, listener);
    else if (stat(store_option(options, listener, store, "location"), &file) == 0 && S_ISDIR(file.st_mode))
        buf_printf(
            reason,
            "ssl.%s.location of listener %s: the controller cannot read a directory. Put the certificates "
            "into one PEM file",
            store, listener);
    else
        return PST_OK;
    return PST_INVALID;
}

/* ---- security ---- */

/* Kafka has no default for the service name. The broker's own login reports other faults of the module. */
static bool lacks_kerberos_service(const struct broker_options *options, const char *listener)
{
    return listener_option(options, listener, "GSSAPI", "sasl.kerberos.service.name")[0] == '\0' &&
           strstr(listener_option(options, listener, "GSSAPI", "sasl.jaas.config"), "serviceName") == NULL;
}

static enum pst_status check_controller_login(const struct broker_options *options, const char *listener,
                                              struct buf *reason)
{
    const char *mechanism = options->sasl_mechanism_controller_protocol;
    bool is_kerberos = strcmp(mechanism, "GSSAPI") == 0;

    if (!is_kerberos && strcmp(mechanism, "PLAIN") != 0)
        return options_refuse(
            options, "sasl.mechanism.controller.protocol", reason,
            "controllers need PLAIN, GSSAPI or client certificates to elect a leader; SCRAM users "
            "exist only afterwards");
    if (!str_list_has(str_of(listener_option(options, listener, NULL, "sasl.enabled.mechanisms")),
                      str_of(mechanism)) ||
        listener_option(options, listener, mechanism, "sasl.jaas.config")[0] == '\0') {
        buf_printf(
            reason,
            "sasl.mechanism.controller.protocol=%s: listener %s needs %s in sasl.enabled.mechanisms, and ",
            mechanism, listener, mechanism);
        listener_key(listener, mechanism, "sasl.jaas.config", reason);
        buf_append_text(reason, is_kerberos ? "; without Kerberos, choose PLAIN" : "");
        return PST_INVALID;
    }
    if (!is_kerberos || !lacks_kerberos_service(options, listener))
        return PST_OK;
    buf_append_text(reason, "sasl.kerberos.service.name is missing: set it to the first part of the "
                            "controllers' principals, usually kafka");
    return PST_INVALID;
}

/* Refuses what Kafka's controller would ignore, could not start with, or would leave open. */
static enum pst_status check_controller_security(const struct broker_options *options,
                                                 const struct listener_address *listener, bool is_first,
                                                 struct buf *reason)
{
    bool has_tls = listener->protocol == LISTENER_SSL || listener->protocol == LISTENER_SASL_SSL;

    if (has_tls && listener_option(options, listener->name, NULL, "ssl.crl.location")[0] != '\0') {
        buf_append_text(reason, "ssl.crl.location: the controller cannot check revocation lists. If that is "
                                "acceptable, add the line ");
        listener_key(listener->name, NULL, "ssl.crl.location=", reason);
        return PST_INVALID;
    }
    if (has_tls && (check_controller_store(options, listener->name, "keystore", reason) != PST_OK ||
                    check_controller_store(options, listener->name, "truststore", reason) != PST_OK))
        return PST_INVALID;
    /* Java would accept every client certificate from a public CA */
    if (has_tls && strcmp(listener_option(options, listener->name, NULL, "ssl.client.auth"), "none") != 0 &&
        listener_option(options, listener->name, NULL, "ssl.truststore.location")[0] == '\0' &&
        listener_option(options, listener->name, NULL, "ssl.truststore.certificates")[0] == '\0') {
        buf_printf(reason,
                   "ssl.truststore.location is missing: ssl.client.auth of listener %s needs the CA "
                   "certificates that verify clients",
                   listener->name);
        return PST_INVALID;
    }
    /* Kafka's default handler accepts unsigned tokens */
    if (listener_has_sasl(listener) &&
        listener_option(options, listener->name, "OAUTHBEARER", "sasl.jaas.config")[0] != '\0' &&
        str_list_has(str_of(listener_option(options, listener->name, NULL, "sasl.enabled.mechanisms")),
                     STR_LITERAL("OAUTHBEARER")) &&
        listener_option(options, listener->name, "OAUTHBEARER", "sasl.server.callback.handler.class")[0] ==
            '\0') {
        listener_key(listener->name, "OAUTHBEARER", "sasl.server.callback.handler.class", reason);
        buf_append_text(reason,
                        " is missing, so the controller would accept unsigned tokens. Set it to "
                        "org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler");
        return PST_INVALID;
    }
    return is_first && listener_has_sasl(listener) ? check_controller_login(options, listener->name, reason)
                                                   : PST_OK;
}

enum pst_status controller_options_check(const struct broker_options *options, struct buf *reason)
{
    struct controller_listeners listeners;
    int64_t session_ms = controller_session_timeout_ms(options);

    if (!options_run_controller(options))
        return PST_OK;
    if (check_voter_ids(options, reason) != PST_OK ||
        options_controller_listeners(options, &listeners, reason) != PST_OK)
        return PST_INVALID;
    for (unsigned i = 0; i < listeners.bound.count; i++) {
        if (check_controller_security(options, &listeners.bound.at[i], i == 0, reason) != PST_OK)
            return PST_INVALID;
    }
    if (session_ms >= 2 * controller_heartbeat_interval_ms(options) && session_ms <= INT32_MAX)
        return PST_OK;
    buf_printf(reason,
               SESSION_KEY ": expected a number of milliseconds, at least twice "
                           "broker.heartbeat.interval.ms (%" PRId64 ")",
               controller_heartbeat_interval_ms(options));
    return PST_INVALID;
}
