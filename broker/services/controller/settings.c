#include "broker/services/controller/settings.h"

#include "broker/core/options/cluster_options.h"
#include "broker/core/options/controller_options.h"
#include "broker/core/options/kafka_keys.h"
#include "broker/core/options/listener_options.h"
#include "common/json/json_escape.h"
#include "common/utf8.h"

#include <fnmatch.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define PEM_BEGIN          "-----BEGIN "
#define VALUE_BYTES_MAX    (8u << 20)
/* Kafka does not start unless the delay is below its connections.max.idle.ms. */
#define LOGIN_DELAY_MS_MAX 599999

/* The options that a controller obeys too, or that it needs to validate and describe the settings of topics
 * and groups. The first match applies, and "!" excludes. */
static const char *const shared_options[] = {
    "!log.dir*",
    "!log.cleaner.backoff.ms",
    "!log.cleaner.dedupe.buffer.size", /* Kafka refuses our smallest value */
    "!log.cleaner.enable",
    "!log.cleaner.threads", /* the controller divides by it */
    "!log.local.*",
    "!sasl.mechanism.inter.broker.protocol",
    "!sasl.jaas.config", /* has an effect only with a listener prefix */
    "!*sasl.enabled.mechanisms",
    "!*ssl.crl.location",
    "!*ssl.*store.location", /* put_controller_store writes it */
    "allow.everyone.if.no.acl.found",
    "compression.*",
    "connections.max.reauth.ms",
    "controller.quorum.*.timeout.ms",
    "controller.quota.*",
    "delete.topic.enable",
    "group.consumer.*",
    "!group.share.max.share.sessions", /* Kafka refuses less than group.share.max.size */
    "group.share.*",
    "listener.name.*",
    "log.*",
    "message.max.bytes",
    "metadata.log.max.*",
    "num.partitions",
    "quota.window.*",
    "sasl.*",
    "ssl.*",
    "super.users",
    "unclean.leader.election.enable",
};

struct settings_writer {
    const struct broker_options *options;
    struct buf *out;
    struct buf key;
    struct buf value;
};

/* ---- Java's properties format ---- */

/* Kafka reads the file as Latin-1, so everything but printable ASCII is escaped. */
static void put_property_text(struct buf *out, struct str text, bool is_key)
{
    for (bool is_special = true; text.length > 0; is_special = is_key) {
        uint32_t code = utf8_decode(&text);

        if (code > 0xffff)
            buf_printf(out, "\\u%04" PRIx32 "\\u%04" PRIx32, 0xd7c0 + (code >> 10), 0xdc00 + (code & 0x3ff));
        else if (code < ' ' || code > '~')
            buf_printf(out, "\\u%04" PRIx32, code);
        else if (code == '\\' || (is_special && strchr(" =:#!", (int)code) != NULL))
            buf_printf(out, "\\%c", (int)code);
        else
            buf_put_u8(out, (uint8_t)code);
    }
}

/* Writes the line for writer->value, and empties that. */
static void put_collected_property(struct settings_writer *writer, struct str key)
{
    put_property_text(writer->out, key, true);
    buf_put_u8(writer->out, '=');
    put_property_text(writer->out, buf_view(&writer->value), false);
    buf_put_u8(writer->out, '\n');
    if (writer->value.status != PST_OK)
        writer->out->status = writer->value.status;
    buf_reset(&writer->value);
}

static void put_property(struct settings_writer *writer, const char *key, const char *value)
{
    buf_append_text(&writer->value, value);
    put_collected_property(writer, str_of(key));
}

static void put_listener_property(struct settings_writer *writer, const char *listener, const char *key)
{
    buf_reset(&writer->key);
    listener_key(listener, NULL, key, &writer->key);
    put_collected_property(writer, buf_view(&writer->key));
}

/* ---- the quorum ---- */

static void append_host_and_port(struct buf *out, const char *host, uint16_t port)
{
    buf_printf(out, strchr(host, ':') != NULL ? "[%s]:%u" : "%s:%u", host, port);
}

static void put_controller_listeners(struct settings_writer *writer, const char *key,
                                     const struct listener_addresses *listeners)
{
    for (unsigned i = 0; i < listeners->count; i++) {
        buf_printf(&writer->value, "%s%s://", i == 0 ? "" : ",", listeners->at[i].name);
        append_host_and_port(&writer->value, listeners->at[i].host, listeners->at[i].port);
    }
    put_collected_property(writer, str_of(key));
}

static void put_quorum_properties(struct settings_writer *writer,
                                  const struct controller_addresses *controllers,
                                  const struct controller_listeners *listeners)
{
    const struct listener_addresses *bound = &listeners->bound;

    buf_printf(writer->out, "process.roles=controller\nnode.id=%" PRId64 "\n", writer->options->node_id);
    put_controller_listeners(writer, "listeners", bound);
    put_controller_listeners(writer, "advertised.listeners", &listeners->advertised);
    for (unsigned i = 0; i < bound->count; i++)
        buf_printf(&writer->value, "%s%s", i == 0 ? "" : ",", bound->at[i].name);
    put_collected_property(writer, STR_LITERAL("controller.listener.names"));
    for (unsigned i = 0; i < bound->count; i++)
        buf_printf(&writer->value, "%s%s:%s", i == 0 ? "" : ",", bound->at[i].name,
                   listener_protocol_name(bound->at[i].protocol));
    put_collected_property(writer, STR_LITERAL("listener.security.protocol.map"));
    for (unsigned i = 0; i < controllers->count; i++) {
        buf_append_text(&writer->value, i == 0 ? "" : ",");
        append_host_and_port(&writer->value, controllers->at[i].host, controllers->at[i].port);
    }
    put_collected_property(writer, STR_LITERAL("controller.quorum.bootstrap.servers"));
    buf_printf(writer->out, "broker.session.timeout.ms=%" PRId64 "\n",
               controller_session_timeout_ms(writer->options));
    /* The longest that Kafka allows. A controller drops a heartbeat that has been queued for half of it. */
    buf_printf(writer->out, "broker.heartbeat.interval.ms=%" PRId64 "\n",
               controller_session_timeout_ms(writer->options) / 2);
    /* Kafka writes and syncs an empty record twice a second, for its metrics. The thread that syncs also
     * serves the voters' fetches, so a disk that is saturated with records would cause elections. */
    buf_append_text(writer->out, "metadata.max.idle.interval.ms=0\n");
}

/* ---- the options of the node ---- */

static bool is_shared_option(const char *key)
{
    for (size_t i = 0; i < sizeof shared_options / sizeof shared_options[0]; i++) {
        bool excludes = shared_options[i][0] == '!';

        if (fnmatch(shared_options[i] + excludes, key, 0) == 0)
            return !excludes;
    }
    return false;
}

static bool is_key_of_listeners(const char *key, const struct listener_addresses *listeners)
{
    const char *name = key + strlen(LISTENER_PREFIX);

    for (unsigned i = 0; i < listeners->count; i++) {
        size_t length = strlen(listeners->at[i].name);

        if (strncasecmp(name, listeners->at[i].name, length) == 0 && name[length] == '.')
            return true;
    }
    return false;
}

/* Of several certificates that share a line, Kafka reads only one. */
static void append_certificates(struct buf *out, const char *pem)
{
    for (const char *at = pem; *at != '\0'; at++) {
        if (at > pem && at[-1] != '\n' && strncmp(at, PEM_BEGIN, strlen(PEM_BEGIN)) == 0)
            buf_put_u8(out, '\n');
        buf_put_u8(out, (uint8_t)*at);
    }
}

/* Kafka tells an empty string from a missing one, and Penstock does not. */
static void put_option_property(struct settings_writer *writer, const char *key, const struct option_row *row,
                                union option_value value)
{
    if (!is_shared_option(key) || (key == row->key && (row->flags & NO_DEFAULT) != 0 &&
                                   row->type == OPTION_TYPE_STR && value.text[0] == '\0'))
        return;
    if (strcmp(row->key, "ssl.truststore.certificates") == 0 ||
        strcmp(row->key, "ssl.keystore.certificate.chain") == 0)
        append_certificates(&writer->value, value.text);
    else
        option_value_format(row, value, &writer->value);
    put_collected_property(writer, str_of(key));
}

static void put_shared_options(struct settings_writer *writer, const struct listener_addresses *listeners)
{
    const struct broker_options *options = writer->options;
    unsigned count;
    const struct option_row *rows = options_rows(&count);

    for (const struct option_row *row = rows; row < rows + count; row++) {
        if (options_is_set(options, row))
            put_option_property(writer, row->key, row, options_value(options, row));
    }
    for (unsigned i = 0; i < options->listener_setting_count; i++) {
        const struct listener_setting *setting = &options->listener_settings[i];

        if (is_key_of_listeners(setting->key, listeners))
            put_option_property(writer, setting->key, setting->row, setting->value);
    }
    for (unsigned i = 0; i < options->written_count; i++) {
        const struct kafka_key *row = kafka_key_find(options->written[i].key);

        if (row != NULL && kafka_key_is_for_controllers(row) &&
            strcmp(row->pattern, "broker.session.timeout.ms") != 0)
            put_property(writer, options->written[i].key, options->written[i].text);
    }
    if (options->authorizer_class_name[0] != '\0') /* the option also accepts the class's former names */
        put_property(writer, "authorizer.class.name",
                     "org.apache.kafka.metadata.authorizer.StandardAuthorizer");
}

/* Kafka does not start with a mechanism that has no JAAS configuration for the listener. */
static void put_controller_mechanisms(struct settings_writer *writer, const char *listener)
{
    const char *enabled = listener_option(writer->options, listener, NULL, "sasl.enabled.mechanisms");
    struct str item;

    for (struct str rest = str_items(str_of(enabled)); str_next_item(&rest, &item);) {
        char *mechanism = str_dup(item);

        if (mechanism != NULL &&
            listener_option(writer->options, listener, mechanism, "sasl.jaas.config")[0] != '\0')
            buf_printf(&writer->value, "%s%s", writer->value.length == 0 ? "" : ",", mechanism);
        free(mechanism);
    }
    put_listener_property(writer, listener, "sasl.enabled.mechanisms");
}

static void put_store_property(struct settings_writer *writer, const char *listener, const char *key,
                               const char *value)
{
    if (value == NULL || value[0] == '\0')
        return;
    buf_append_text(&writer->value, value);
    put_listener_property(writer, listener, key);
}

/* Penstock detects a store's type by its content; Kafka has to be told. In Kafka a listener cannot unset an
 * inherited location either, so each listener gets its own. */
static void put_controller_store(struct settings_writer *writer, const char *listener, const char *store)
{
    char key[32];

    snprintf(key, sizeof key, "ssl.%s.type", store);
    put_store_property(writer, listener, key, controller_store_type(writer->options, listener, store));
    snprintf(key, sizeof key, "ssl.%s.location", store);
    put_store_property(writer, listener, key, listener_option(writer->options, listener, NULL, key));
}

/* Overrides an earlier line with the key as it was given. */
static void put_converted_key(struct settings_writer *writer, const char *listener)
{
    if (controller_convert_key(writer->options, listener, &writer->value))
        put_listener_property(writer, listener, "ssl.keystore.key");
}

static void put_replica_defaults(const struct broker_options *options, struct buf *out)
{
    struct replica_defaults defaults = options_replica_defaults(options);

    buf_printf(out, "default.replication.factor=%" PRId64 "\nmin.insync.replicas=%" PRId64 "\n",
               defaults.factor, defaults.min_in_sync);
}

/* The controller only validates the settings of tiered topics, for which it needs no plug-in. */
static void put_tiering_properties(const struct broker_options *options, struct buf *out)
{
    if (options->tier_url[0] == '\0')
        return;
    buf_append_text(out, "remote.log.storage.system.enable=true\n");
    buf_printf(out, "log.local.retention.ms=%" PRId64 "\n", options->log_local_retention_ms);
    buf_printf(out, "log.local.retention.bytes=%" PRId64 "\n", options->log_local_retention_bytes);
}

enum pst_status controller_settings_write(const struct broker_options *options, const char *dir,
                                          bool may_join, struct buf *out)
{
    struct settings_writer writer = {.options = options, .out = out};
    struct controller_addresses controllers;
    struct controller_listeners listeners;

    if (options_controllers(options, &controllers, out) != PST_OK ||
        options_controller_listeners(options, &listeners, out) != PST_OK)
        return PST_INVALID;
    buf_init(&writer.key, VALUE_BYTES_MAX);
    buf_init(&writer.value, VALUE_BYTES_MAX);
    buf_append_text(out,
                    "# penstockd writes this file at every start. Change the node's own settings instead.\n"
                    "num.network.threads=1\nnum.io.threads=2\nbackground.threads=1\nmetric.reporters=\n");
    put_property(&writer, "log.dirs", dir);
    put_property(&writer, "metadata.log.dir", dir);
    put_quorum_properties(&writer, &controllers, &listeners);
    put_property(&writer, "controller.quorum.auto.join.enable", may_join ? "true" : "false");
    put_shared_options(&writer, &listeners.bound);
    buf_printf(out, "connection.failed.authentication.delay.ms=%" PRId64 "\n",
               options->connection_failed_authentication_delay_ms < LOGIN_DELAY_MS_MAX
                   ? options->connection_failed_authentication_delay_ms
                   : LOGIN_DELAY_MS_MAX);
    put_replica_defaults(options, out);
    put_tiering_properties(options, out);
    for (const struct listener_address *listener = listeners.bound.at;
         listener < listeners.bound.at + listeners.bound.count; listener++) {
        if (listener_has_sasl(listener))
            put_controller_mechanisms(&writer, listener->name);
        put_converted_key(&writer, listener->name);
        put_controller_store(&writer, listener->name, "keystore");
        put_controller_store(&writer, listener->name, "truststore");
    }
    buf_free(&writer.key);
    buf_free(&writer.value);
    return out->status;
}
