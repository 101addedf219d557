/* Derives the listeners, their security protocols and their advertised addresses from the options. */
#include "broker/core/options/listeners.h"
#include "common/text/properties.h"

#include <arpa/inet.h>
#include <netdb.h>
#include <stdio.h>
#include <strings.h>
#include <unistd.h>

#define FAULT_BYTES_MAX 65536

/* ---- listeners ---- */

bool listener_is_for_controllers(const struct broker_options *options, const char *name)
{
    struct str one;

    for (struct str rest = str_of(options->controller_listener_names); str_next_item(&rest, &one);) {
        if (str_is_word(one, name))
            return true;
    }
    return false;
}

static void remove_controller_listeners(const struct broker_options *options,
                                        struct listener_addresses *listeners)
{
    unsigned kept = 0;

    for (unsigned i = 0; i < listeners->count; i++) {
        if (!listener_is_for_controllers(options, listeners->at[i].name))
            listeners->at[kept++] = listeners->at[i];
    }
    listeners->count = kept;
}

/* Whether the two addresses conflict. The kernel would refuse the second one too, with a less helpful
 * error. */
static bool have_same_port(const struct listener_address *a, const struct listener_address *b)
{
    struct in6_addr addresses[2];
    int families[2];

    if (a->port != b->port || a->port == 0)
        return false;
    if (a->host[0] == '\0' || b->host[0] == '\0' || strcasecmp(a->host, b->host) == 0)
        return true;
    for (int i = 0; i < 2; i++) {
        const char *host = i == 0 ? a->host : b->host;

        families[i] = inet_pton(AF_INET, host, &addresses[i]) == 1    ? AF_INET
                      : inet_pton(AF_INET6, host, &addresses[i]) == 1 ? AF_INET6
                                                                      : AF_UNSPEC;
    }
    return families[0] == families[1] && families[0] != AF_UNSPEC &&
           (listener_host_is_wildcard(a->host) || listener_host_is_wildcard(b->host));
}

static enum pst_status check_ports(const struct broker_options *options,
                                   const struct listener_addresses *listeners, struct buf *reason)
{
    for (unsigned i = 0; i < listeners->count; i++) {
        for (unsigned k = 0; k < i; k++) {
            if (have_same_port(&listeners->at[k], &listeners->at[i]))
                return options_refuse(options, "listeners", reason, "%s and %s have the same port %u",
                                      listeners->at[k].name, listeners->at[i].name, listeners->at[i].port);
        }
    }
    return PST_OK;
}

/* ---- security protocols ---- */

static const char *const protocol_names[] = {
    [LISTENER_PLAINTEXT] = "PLAINTEXT",
    [LISTENER_SSL] = "SSL",
    [LISTENER_SASL_PLAINTEXT] = "SASL_PLAINTEXT",
    [LISTENER_SASL_SSL] = "SASL_SSL",
};
#define PROTOCOL_COUNT (sizeof protocol_names / sizeof protocol_names[0])

const char *listener_protocol_name(enum listener_protocol protocol)
{
    return protocol_names[protocol];
}

static bool find_listener_protocol(struct str name, enum listener_protocol *ret)
{
    for (size_t i = 0; i < PROTOCOL_COUNT; i++) {
        if (str_is_word(name, protocol_names[i])) {
            *ret = (enum listener_protocol)i;
            return true;
        }
    }
    return false;
}

#define MAP_KEY "listener.security.protocol.map"

/* Parses one NAME:PROTOCOL entry of the map. Returns false if the protocol is missing or unknown. */
static bool read_mapping(struct str entry, struct str *ret_name, enum listener_protocol *ret)
{
    const char *colon = memchr(entry.at, ':', entry.length);
    size_t length = colon == NULL ? entry.length : (size_t)(colon - entry.at);

    *ret_name = properties_trim(str_of_bytes(entry.at, length));
    return colon != NULL &&
           find_listener_protocol(properties_trim(str_of_bytes(colon + 1, entry.length - length - 1)), ret);
}

/* Validates every entry, not only the one for `name`: otherwise an error would stay hidden until its
 * listener is added. */
static enum pst_status find_mapping(const struct broker_options *options, const char *name, bool *ret_found,
                                    enum listener_protocol *ret, struct buf *reason)
{
    enum listener_protocol protocol = LISTENER_PLAINTEXT;
    struct str entry;
    struct str shown;
    struct str other;

    *ret_found = false;
    for (struct str rest = str_items(str_of(options->listener_security_protocol_map));
         str_next_item(&rest, &entry);) {
        if (entry.length == 0)
            continue;
        shown = options_piece(options, MAP_KEY, entry);
        if (!read_mapping(entry, &other, &protocol))
            return options_refuse(options, MAP_KEY, reason,
                                  "'%.*s' names no protocol; expected NAME:PROTOCOL with PLAINTEXT, SSL, "
                                  "SASL_PLAINTEXT or SASL_SSL",
                                  STR_FORMAT(shown));
        if (!str_is_word(other, name))
            continue;
        if (*ret_found && protocol != *ret)
            return options_refuse(options, MAP_KEY, reason, "%s is mapped to two different protocols", name);
        *ret_found = true;
        *ret = protocol;
    }
    return PST_OK;
}

enum pst_status listeners_find_protocol(const struct broker_options *options, const char *name,
                                        enum listener_protocol *ret, struct buf *reason)
{
    bool found;

    if (find_mapping(options, name, &found, ret, reason) != PST_OK)
        return PST_INVALID;
    if (!found && options->listener_security_protocol_map[0] != '\0' && strcmp(name, "PLAINTEXT") != 0)
        return options_refuse(options, MAP_KEY, reason, "%s has no security protocol; add %s:PROTOCOL", name,
                              name);
    if (!found && !find_listener_protocol(str_of(name), ret))
        *ret = LISTENER_PLAINTEXT;
    return PST_OK;
}

static enum pst_status parse_option(const struct broker_options *options, const char *key, const char *text,
                                    struct listener_addresses *ret, struct buf *reason)
{
    struct str why = STR_LITERAL("expected NAME://host:port, separated by commas");
    struct buf error;
    enum pst_status status;

    buf_init(&error, FAULT_BYTES_MAX);
    status = listeners_parse(text, ret, &error);
    if (options_written(options, key) == NULL)
        why = buf_view(&error);
    if (status != PST_OK)
        status = options_refuse(options, key, reason, "%.*s", STR_FORMAT(why));
    buf_free(&error);
    return status;
}

static enum pst_status find_listeners(const struct broker_options *options, struct listener_addresses *ret,
                                      struct buf *reason)
{
    enum pst_status status = parse_option(options, "listeners", options->listeners, ret, reason);

    if (status != PST_OK)
        return status;
    remove_controller_listeners(options, ret);
    if (ret->count == 0 && !str_equal_text(properties_trim(str_of(options->process_roles)), "controller"))
        return options_refuse(options, "listeners", reason,
                              "every listener is in controller.listener.names; add one for clients, such as "
                              "PLAINTEXT://HOST:9092");
    status = check_ports(options, ret, reason);
    for (unsigned i = 0; i < ret->count && status == PST_OK; i++)
        status = listeners_find_protocol(options, ret->at[i].name, &ret->at[i].protocol, reason);
    return status;
}

bool listener_has_sasl(const struct listener_address *listener)
{
    return listener->protocol == LISTENER_SASL_PLAINTEXT || listener->protocol == LISTENER_SASL_SSL;
}

bool listeners_with_controllers(const struct broker_options *options, struct listener_addresses *ret)
{
    struct str names = str_items(str_of(options->controller_listener_names));
    struct buf reason;
    struct str name;
    bool valid;

    buf_init(&reason, FAULT_BYTES_MAX);
    valid = find_listeners(options, ret, &reason) == PST_OK;
    if (valid && ret->count < LISTENERS_MAX && str_next_item(&names, &name) &&
        name.length < LISTENER_NAME_MAX) {
        struct listener_address *controller = &ret->at[ret->count];

        *controller = (struct listener_address){0};
        memcpy(controller->name, name.at, name.length);
        if (listeners_find_protocol(options, controller->name, &controller->protocol, &reason) == PST_OK)
            ret->count++;
    }
    buf_free(&reason);
    return valid;
}

/* ---- advertised addresses ---- */

static int find_listener(const struct listener_addresses *addresses, const char *name)
{
    for (unsigned i = 0; i < addresses->count; i++) {
        if (strcasecmp(addresses->at[i].name, name) == 0)
            return (int)i;
    }
    return -1;
}

/* Writes the names as "A, B". */
static void join_listener_names(const struct listener_addresses *addresses, char *to, size_t room)
{
    size_t length = 0;

    to[0] = '\0';
    for (unsigned i = 0; i < addresses->count && length < room; i++)
        length +=
            (size_t)snprintf(to + length, room - length, "%s%s", i == 0 ? "" : ", ", addresses->at[i].name);
}

static enum pst_status refuse_name(const struct broker_options *options, const char *key, const char *name,
                                   const struct listener_addresses *listeners, struct buf *reason)
{
    char names[512];

    join_listener_names(listeners, names, sizeof names);
    return options_refuse(options, key, reason, "no listener is named %s; the listeners are %s", name, names);
}

static enum pst_status check_advertised(const struct broker_options *options,
                                        const struct listener_addresses *listeners,
                                        struct listener_addresses *ret, struct buf *reason)
{
    const char *const key = "advertised.listeners";
    struct listener_addresses given = {.count = 0};

    *ret = *listeners;
    if (options->advertised_listeners[0] == '\0')
        return PST_OK;
    if (parse_option(options, key, options->advertised_listeners, &given, reason) != PST_OK)
        return PST_INVALID;
    remove_controller_listeners(options, &given);
    for (unsigned i = 0; i < given.count; i++) {
        int index = find_listener(listeners, given.at[i].name);

        if (index < 0)
            return refuse_name(options, key, given.at[i].name, listeners, reason);
        /* as in Kafka, an empty host stands for this machine's name */
        if (given.at[i].host[0] != '\0' && listener_host_is_wildcard(given.at[i].host))
            return options_refuse(options, key, reason,
                                  "%s: clients cannot connect to '%s'; name the host they can reach",
                                  given.at[i].name, given.at[i].host);
        given.at[i].protocol = listeners->at[index].protocol;
        ret->at[index] = given.at[i];
    }
    return PST_OK;
}

/* ---- the inter-broker listener ---- */

static const char *inter_broker_key(const struct broker_options *options)
{
    return options->inter_broker_listener_name[0] != '\0' ? "inter.broker.listener.name"
                                                          : "security.inter.broker.protocol";
}

const char *listeners_inter_broker_name(const struct broker_options *options)
{
    return options_value(options, options_find(inter_broker_key(options))).text;
}

int listeners_find_inter_broker(const struct broker_options *options,
                                const struct listener_addresses *listeners)
{
    return find_listener(listeners, listeners_inter_broker_name(options));
}

/* A standalone broker connects to no other broker, so only an explicit setting can be wrong. */
static enum pst_status check_inter_broker(const struct broker_options *options,
                                          const struct listener_addresses *advertised, struct buf *reason)
{
    const char *key = inter_broker_key(options);
    const struct option_row *row = options_find(key);
    int index = listeners_find_inter_broker(options, advertised);

    if (options->inter_broker_listener_name[0] != '\0' &&
        options_is_set(options, options_find("security.inter.broker.protocol")))
        return options_refuse(options, key, reason,
                              "security.inter.broker.protocol is set, too; delete one of them");
    if (!options_is_set(options, row) || index >= 0)
        return PST_OK;
    return refuse_name(options, key, options_value(options, row).text, advertised, reason);
}

/* ---- entry points ---- */

enum pst_status listeners_check(const struct broker_options *options, struct listener_addresses *ret,
                                struct listener_addresses *ret_advertised, struct buf *reason)
{
    enum pst_status status = find_listeners(options, ret, reason);

    if (status == PST_OK && ret->count == 0) { /* a node without a broker */
        ret_advertised->count = 0;
        return PST_OK;
    }
    if (status == PST_OK)
        status = check_advertised(options, ret, ret_advertised, reason);
    if (status == PST_OK)
        status = check_inter_broker(options, ret_advertised, reason);
    return status;
}

/* Prefers the fully qualified name, because other machines may be unable to resolve the short one. */
static bool find_machine_name(char *to, size_t room)
{
    struct addrinfo hints = {.ai_flags = AI_CANONNAME, .ai_socktype = SOCK_STREAM};
    struct addrinfo *found;

    if (gethostname(to, room) != 0)
        return false;
    to[room - 1] = '\0';
    if (getaddrinfo(to, NULL, &hints, &found) != 0)
        return true;
    if (found->ai_canonname != NULL && strlen(found->ai_canonname) < room)
        memcpy(to, found->ai_canonname, strlen(found->ai_canonname) + 1);
    freeaddrinfo(found);
    return true;
}

static enum pst_status replace_wildcard_hosts(struct listener_addresses *advertised, struct buf *reason)
{
    char name[LISTENER_HOST_MAX] = "";

    for (unsigned i = 0; i < advertised->count; i++) {
        if (!listener_host_is_wildcard(advertised->at[i].host))
            continue;
        if (name[0] == '\0' && !find_machine_name(name, sizeof name)) {
            buf_append_text(reason,
                            "listeners: the name of this machine is unknown; set advertised.listeners");
            return PST_INVALID;
        }
        memcpy(advertised->at[i].host, name, sizeof name);
    }
    return PST_OK;
}

enum pst_status listeners_of_options(const struct broker_options *options, struct listener_addresses *ret,
                                     struct listener_addresses *ret_advertised, struct buf *reason)
{
    enum pst_status status = listeners_check(options, ret, ret_advertised, reason);

    return status == PST_OK ? replace_wildcard_hosts(ret_advertised, reason) : status;
}
