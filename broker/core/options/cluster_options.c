#include "broker/core/options/cluster_options.h"

#include "broker/core/options/listeners.h"
#include "common/array_length.h"
#include "common/subnet.h"
#include "common/text/properties.h"
#include "common/text/severity.h"
#include "common/url.h"

#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <strings.h>
#include <unistd.h>

#define SAFE_REPLICAS    3
#define SAFE_MIN_IN_SYNC 2
#define SERVERS          "controller.quorum.bootstrap.servers"
#define VOTERS           "controller.quorum.voters"
#define ZOOKEEPER_CLUSTER                                                                                    \
    "with zookeeper.connect this suggests one of several brokers, but Penstock does not use ZooKeeper, so "  \
    "each would start a separate cluster. For a cluster, set process.roles=broker,controller and " VOTERS    \
    ". For a single node, delete zookeeper.connect (KAFKA_ZOOKEEPER_CONNECT or KAFKA_CFG_ZOOKEEPER_CONNECT " \
    "in a container)"

static bool has_role_of_broker(const struct broker_options *options)
{
    struct str roles = properties_trim(str_of(options->process_roles));

    return str_equal_text(roles, "broker");
}

static bool names_controllers(const struct broker_options *options)
{
    return options->controller_quorum_bootstrap_servers[0] != '\0' ||
           options->controller_quorum_voters[0] != '\0';
}

static unsigned count_controllers(const char *list, struct str *ret_last)
{
    unsigned count = 0;
    struct str one;

    for (struct str rest = str_items(str_of(list)); str_next_item(&rest, &one);) {
        if (one.length > 0) {
            *ret_last = one;
            count++;
        }
    }
    return count;
}

bool options_run_broker(const struct broker_options *options)
{
    struct listener_addresses listeners;
    struct buf ignored;
    bool runs;

    if (!str_equal_text(properties_trim(str_of(options->process_roles)), "controller"))
        return true;
    buf_init(&ignored, 0);
    runs = listeners_parse(options->listeners, &listeners, &ignored) != PST_OK;
    for (unsigned i = 0; !runs && i < listeners.count; i++)
        runs = !listener_is_for_controllers(options, listeners.at[i].name);
    buf_free(&ignored);
    return runs;
}

bool options_run_controller(const struct broker_options *options)
{
    const char *list = options->controller_quorum_voters[0] != '\0'
                           ? options->controller_quorum_voters
                           : options->controller_quorum_bootstrap_servers;
    struct str roles = str_of(options->process_roles);
    struct str last;

    if (!options_run_broker(options))
        return count_controllers(list, &last) > 0;
    return str_list_has(roles, STR_LITERAL("broker")) && str_list_has(roles, STR_LITERAL("controller")) &&
           count_controllers(list, &last) > 1;
}

bool options_join_cluster(const struct broker_options *options)
{
    return (has_role_of_broker(options) && names_controllers(options)) || options_run_controller(options);
}

/* Parses HOST:PORT or [HOST]:PORT. */
static bool read_controller(struct str text, struct controller_address *ret)
{
    struct str host, digits;
    int64_t port;

    if (!url_split_address(text, &host, &digits) || host.length == 0 || host.length >= sizeof ret->host ||
        !str_parse_i64(digits, &port) || port < 1 || port > UINT16_MAX)
        return false;
    memcpy(ret->host, host.at, host.length);
    ret->host[host.length] = '\0';
    ret->port = (uint16_t)port;
    return true;
}

enum pst_status options_controllers(const struct broker_options *options, struct controller_addresses *ret,
                                    struct buf *reason)
{
    /* the bootstrap servers may be only some of the voters, which must not found a quorum of their own */
    bool has_ids = options->controller_quorum_bootstrap_servers[0] == '\0' ||
                   (options->controller_quorum_voters[0] != '\0' && options_run_controller(options));
    const char *key = has_ids ? VOTERS : SERVERS;
    struct str rest =
        str_of(has_ids ? options->controller_quorum_voters : options->controller_quorum_bootstrap_servers);
    struct str one;

    ret->count = 0;
    for (rest = str_items(rest); str_next_item(&rest, &one);) {
        const char *at = memchr(one.at, '@', one.length);
        struct str address = one;
        int64_t id = -1;

        if (one.length == 0)
            continue;
        if (has_ids && at != NULL)
            address = str_of_bytes(at + 1, one.length - (size_t)(at + 1 - one.at));
        if (ret->count == CONTROLLERS_MAX)
            return options_refuse(options, key, reason, "more than %u controllers", CONTROLLERS_MAX);
        if ((has_ids && at == NULL) || !read_controller(address, &ret->at[ret->count])) {
            one = options_piece(options, key, one);
            return options_refuse(options, key, reason, "'%.*s': expected %sHOST:PORT, separated by commas",
                                  STR_FORMAT(one), has_ids ? "ID@" : "");
        }
        if (has_ids &&
            (!str_parse_i64(str_of_bytes(one.at, (size_t)(at - one.at)), &id) || id < 0 || id > INT32_MAX))
            id = -1;
        ret->at[ret->count++].id = (int32_t)id;
    }
    return PST_OK;
}

static enum pst_status check_selector(const struct broker_options *options, struct buf *reason)
{
    static const char *const names[] = {"", "org.apache.kafka.common.replica.RackAwareReplicaSelector",
                                        "org.apache.kafka.common.replica.LeaderSelector"};

    for (size_t i = 0; i < ARRAY_LENGTH(names); i++) {
        if (strcmp(options->replica_selector_class, names[i]) == 0)
            return PST_OK;
    }
    return options_refuse(options, "replica.selector.class", reason, "Penstock supports only %s and %s",
                          names[1], names[2]);
}

/* ---- a standalone broker, which may name no controller but itself ---- */

static bool is_own_voter(const struct broker_options *options, struct str voter)
{
    const char *at = memchr(voter.at, '@', voter.length);
    int64_t id;

    return at != NULL && str_parse_i64(str_of_bytes(voter.at, (size_t)(at - voter.at)), &id) &&
           id == options->node_id;
}

static bool listeners_name_host(const char *listeners, const char *host)
{
    struct listener_addresses parsed;
    struct buf error;
    bool found = false;

    buf_init(&error, 4096);
    if (listeners_parse(listeners, &parsed, &error) == PST_OK) {
        for (unsigned i = 0; i < parsed.count; i++)
            found |= strcasecmp(parsed.at[i].host, host) == 0;
    }
    buf_free(&error);
    return found;
}

/* A bootstrap address has no node id. It means this node if the node has the controller role and the host
 * is one of its names. */
static bool is_own_server(const struct broker_options *options, struct str server)
{
    struct controller_address address;
    char machine[CONTROLLER_HOST_MAX] = "";

    if (!str_list_has(str_of(options->process_roles), STR_LITERAL("controller")) ||
        !read_controller(server, &address))
        return false;
    return host_is_loopback(address.host) || listener_host_is_wildcard(address.host) ||
           listeners_name_host(options->listeners, address.host) ||
           listeners_name_host(options->advertised_listeners, address.host) ||
           (gethostname(machine, sizeof machine - 1) == 0 && strcasecmp(machine, address.host) == 0);
}

/* Returns the first setting that asks for several replicas, or NULL. */
static const char *find_replicated_setting(const struct broker_options *options)
{
    static const char *const keys[] = {"default.replication.factor", "min.insync.replicas",
                                       "offsets.topic.replication.factor",
                                       "transaction.state.log.replication.factor"};

    for (size_t i = 0; i < ARRAY_LENGTH(keys); i++) {
        const struct option_row *row = options_find(keys[i]);

        if (options_is_set(options, row) && options_number(options, row) > 1)
            return keys[i];
    }
    return NULL;
}

/* A broker that uses ZooKeeper writes no metadata log. */
static bool has_metadata_log(struct str dirs)
{
    char path[PATH_MAX];
    struct str dir;

    for (struct str rest = str_items(dirs); str_next_item(&rest, &dir);) {
        snprintf(path, sizeof path, "%.*s/__cluster_metadata-0", STR_FORMAT(dir));
        if (access(path, F_OK) == 0)
            return true;
    }
    return false;
}

/* Brokers that expect to find each other through ZooKeeper would each start a separate cluster.  A broker
 * that has already run standalone keeps starting. */
static enum pst_status check_zookeeper(const struct broker_options *options, struct buf *reason)
{
    const char *key = find_replicated_setting(options);

    /* Kafka's default of three replicas does not work on a single broker */
    if (key == NULL && options->node_id > 1 &&
        !options_is_set(options, options_find("offsets.topic.replication.factor")))
        key = "node.id";
    if (!options->names_zookeeper || key == NULL || has_metadata_log(str_of(options->log_dirs)) ||
        has_metadata_log(str_of(options->metadata_log_dir)))
        return PST_OK;
    return options_refuse(options, key, reason, ZOOKEEPER_CLUSTER);
}

static void warn_of_zookeeper(const struct broker_options *options, struct buf *messages)
{
    const char *key = find_replicated_setting(options);

    if (!options->names_zookeeper || (key == NULL && options->node_id <= 1))
        return;
    key = key == NULL ? "node.id" : key;
    buf_printf(messages, SEVERITY_WARNING "%s=%" PRId64 ": " ZOOKEEPER_CLUSTER "\n", key,
               options_number(options, options_find(key)));
}

static enum pst_status check_standalone(const struct broker_options *options, struct buf *reason)
{
    struct str voter = str_null();
    struct str server = str_null();
    unsigned voters = count_controllers(options->controller_quorum_voters, &voter);
    unsigned servers = count_controllers(options->controller_quorum_bootstrap_servers, &server);

    if (voters > 1 || (voters == 1 && !is_own_voter(options, voter)))
        return options_refuse(options, VOTERS, reason, CLUSTER_NO_QUORUM_MEMBER);
    if (servers > 1 || (servers == 1 && voters == 0 && !is_own_server(options, server)))
        return options_refuse(options, SERVERS, reason, CLUSTER_NO_QUORUM_MEMBER);
    return check_zookeeper(options, reason);
}

enum pst_status cluster_options_check(const struct broker_options *options, struct buf *reason)
{
    struct controller_addresses controllers;
    struct listener_addresses listeners;
    struct listener_addresses advertised;
    struct buf error;
    enum pst_status status;

    if (!options_run_broker(options))
        return options_run_controller(options) ? PST_OK
                                               : options_refuse(options, "process.roles", reason,
                                                                "no controllers are named; set " VOTERS);
    if (!options_join_cluster(options))
        return check_standalone(options, reason);
    if (options_controllers(options, &controllers, reason) != PST_OK ||
        check_selector(options, reason) != PST_OK)
        return PST_INVALID;
    buf_init(&error, 4096);
    status = listeners_check(options, &listeners, &advertised, &error);
    buf_free(&error);
    if (status == PST_OK && listeners_find_inter_broker(options, &advertised) < 0)
        return options_refuse(
            options, "inter.broker.listener.name", reason,
            "there is no inter-broker listener; name the listener that other brokers should use");
    return PST_OK; /* another check reports invalid listeners */
}

void cluster_options_warn(const struct broker_options *options, struct buf *messages)
{
    if (options_join_cluster(options))
        return;
    warn_of_zookeeper(options, messages);
    if (has_role_of_broker(options))
        buf_append_text(messages,
                        SEVERITY_WARNING "process.roles: this broker runs standalone, because no "
                                         "controllers are named; to join a cluster, set " SERVERS "\n");
    if (options->default_replication_factor > 1)
        buf_printf(messages,
                   SEVERITY_WARNING
                   "default.replication.factor=%" PRId64
                   " is treated as 1: a standalone broker has one replica of each partition\n",
                   options->default_replication_factor);
}

struct replica_defaults options_replica_defaults(const struct broker_options *options)
{
    struct replica_defaults defaults = {options->default_replication_factor, options->min_insync_replicas};
    const char *voters = options->controller_quorum_voters;
    struct str first;

    if (!options_run_controller(options) ||
        count_controllers(voters[0] != '\0' ? voters : options->controller_quorum_bootstrap_servers, &first) <
            SAFE_REPLICAS)
        return defaults;
    if (!options_is_set(options, options_find("default.replication.factor")))
        defaults.factor = SAFE_REPLICAS;
    if (!options_is_set(options, options_find("min.insync.replicas")) && defaults.factor >= SAFE_REPLICAS)
        defaults.min_in_sync = SAFE_MIN_IN_SYNC;
    return defaults;
}

void cluster_options_normalize(struct broker_options *options)
{
    if (!options_join_cluster(options)) {
        options->default_replication_factor = 1;
        return;
    }
    options->default_replication_factor = options_replica_defaults(options).factor;
    if (!options_is_set(options, options_find("broker.heartbeat.interval.ms")))
        options->broker_heartbeat_interval_ms = CLUSTER_HEARTBEAT_MS;
    /* a broker that gave up would take its controller down, which the other nodes need for a quorum */
    if (options_run_controller(options) &&
        !options_is_set(options, options_find("initial.broker.registration.timeout.ms")))
        options->initial_broker_registration_timeout_ms = INT32_MAX;
}
