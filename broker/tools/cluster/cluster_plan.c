#include "broker/tools/cluster/cluster_plan.h"

#include "broker/tools/cluster/node_address.h"
#include "broker/tools/cluster/node_settings.h"
#include "broker/tools/file_tree.h"
#include "client/cli/core/node_files.h"
#include "common/subnet.h"
#include "protocol/access/listener_login.h"

#include <unistd.h>

#define DEFAULT_LISTENER "PLAINTEXT://127.0.0.1:9092"
#define BY_HAND          "; promote the node without -c, and write the nodes' files as controller.md shows"
/* A single node may have these from Kafka's sample file.  The cluster's lines replace them. */
#define OUTDATED_KEYS                                                                                        \
    "broker.id,controller.listener.names,controller.quorum.bootstrap.servers,inter.broker.listener.name,"    \
    "listener.security.protocol.map,penstock.scram.initial.users"

/* ---- checking ---- */

/* Returns the number of listeners for clients in the list, and the last of them.  One that is malformed
 * counts twice. */
static unsigned find_client_listeners(const struct cluster_plan *plan, const char *list,
                                      struct node_listener *ret)
{
    char voters[PATH_MAX];
    bool is_promoted =
        strchr(node_settings_get(&plan->settings, "controller.quorum.voters", voters), ',') != NULL;
    struct str rest = str_of(list), item;
    unsigned count = 0;

    while (list[0] != '\0' && str_next_item(&rest, &item)) {
        struct node_listener listener;

        if (!node_listener_parse(item, &listener)) {
            count += 2;
        } else if (!node_listener_is_for_controllers(&plan->settings, &listener) &&
                   !(is_promoted && strcmp(listener.name, "NODES") == 0)) {
            *ret = listener;
            count++;
        }
    }
    return count;
}

static bool is_named_after_protocol(const struct cluster_plan *plan, const char *name)
{
    char map[PATH_MAX];
    struct str rest = str_of(node_settings_get(&plan->settings, "listener.security.protocol.map", map)),
               entry, key;

    while (str_next_item(&rest, &entry))
        if (str_next_part(&entry, ':', &key) && str_is_word(key, name) && !str_equal_text(entry, name))
            return false;
    return str_list_has(STR_LITERAL("PLAINTEXT,SSL,SASL_SSL"), str_of(name));
}

static bool plan_client_listener(struct cluster_plan *plan, struct node_listener *ret)
{
    struct node_listener advertised = {0};
    char list[PATH_MAX];
    unsigned count;

    if (node_settings_get(&plan->settings, "listeners", list)[0] == '\0')
        strcpy(list, DEFAULT_LISTENER);
    if (find_client_listeners(plan, list, ret) != 1 || !is_named_after_protocol(plan, ret->name)) {
        cli_error(plan->cli, "listeners=%s is not one listener PLAINTEXT, SSL or SASL_SSL" BY_HAND, list);
        return false;
    }
    count = find_client_listeners(plan, node_settings_get(&plan->settings, "advertised.listeners", list),
                                  &advertised);
    if (count > 1 || (count == 1 && advertised.port != ret->port)) {
        cli_error(plan->cli, "advertised.listeners=%s has another port than listeners" BY_HAND, list);
        return false;
    }
    memcpy(plan->protocol, ret->name, sizeof plan->protocol);
    if (node_listener_names_machine(ret))
        memcpy(plan->bound_host, ret->host, sizeof plan->bound_host);
    return true;
}

/* Without TLS the nodes are anonymous to each other. */
static bool may_replicate_anonymously(const struct cluster_plan *plan)
{
    char value[PATH_MAX];

    if (node_settings_get(&plan->settings, "authorizer.class.name", value)[0] == '\0' ||
        strstr(node_settings_get(&plan->settings, "super.users", value), "User:ANONYMOUS") != NULL)
        return true;
    cli_error(plan->cli,
              "the node enforces ACLs without logins, so it would refuse the other nodes; secure it with "
              "penstock certs first");
    return false;
}

static bool is_on_one_machine(const struct node_list *nodes)
{
    for (unsigned i = 0; i < nodes->count; i++) {
        if (!host_is_loopback(nodes->at[i].host))
            return false;
    }
    return true;
}

/* Whether clients on other machines will need no login. */
static bool is_open_to_network(const struct cluster_plan *plan)
{
    char client_auth[PATH_MAX];

    if (node_settings_get(&plan->settings, "listener.name.ssl.ssl.client.auth", client_auth)[0] == '\0')
        node_settings_get(&plan->settings, "ssl.client.auth", client_auth);
    return !listener_asks_for_login(str_of(plan->protocol), str_of(client_auth)) &&
           !is_on_one_machine(&plan->nodes);
}

static bool keeps_private_node_closed(const struct cluster_plan *plan, const struct node_listener *listener)
{
    if (!node_listener_is_loopback(listener) || !is_open_to_network(plan))
        return true;
    cli_error(plan->cli,
              "only this machine can reach the node, but the cluster would let other machines in without a "
              "login.  Secure the node with penstock certs first.  On a trusted network, you can instead set "
              "listeners=%s://:%d",
              plan->protocol, (int)listener->port);
    return false;
}

static bool plan_certificates(struct cluster_plan *plan, const char *given)
{
    char store[PATH_MAX], value[PATH_MAX], path[PATH_MAX], key[96];

    snprintf(key, sizeof key, "listener.name.%s.ssl.keystore.location",
             strcmp(plan->protocol, "SSL") == 0 ? "ssl" : "sasl_ssl");
    if (node_settings_get(&plan->settings, "ssl.keystore.location", store)[0] != '/' ||
        strcmp(node_settings_get(&plan->settings, "ssl.keystore.type", value), "PEM") != 0 ||
        node_settings_get(&plan->settings, key, value)[0] != '\0') {
        cli_error(plan->cli, "the node's certificate is not from penstock certs" BY_HAND);
        return false;
    }
    if (!node_path_resolve(plan->cli, given != NULL ? given : tree_parent(store, path), plan->certs))
        return false;
    if (node_settings_get(&plan->settings, "config.providers", value)[0] != '\0' ||
        strpbrk(plan->certs, ":}") != NULL) {
        cli_error(plan->cli,
                  "the nodes' files need references of the form ${file:%s/...}; remove config.providers, and "
                  "use a directory without : and } in its path",
                  plan->certs);
        return false;
    }
    return true;
}

bool cluster_plan_make(struct cluster_plan *plan, const struct promote_request *request)
{
    struct node_listener listener = {0};

    if (!plan_client_listener(plan, &listener) ||
        !node_list_parse(plan->cli, request->nodes, plan->meta.node_id, (int)listener.port, &plan->nodes))
        return false;
    if (plan->nodes.at[0].id != plan->meta.node_id || plan->nodes.at[0].port != listener.port) {
        cli_error(plan->cli, "--nodes must begin with this node, whose id is %d and whose port is %d",
                  plan->meta.node_id, (int)listener.port);
        return false;
    }
    if (!keeps_private_node_closed(plan, &listener))
        return false;
    return strcmp(plan->protocol, "PLAINTEXT") == 0 ? may_replicate_anonymously(plan)
                                                    : plan_certificates(plan, request->certs);
}

void cluster_plan_warn(const struct cluster_plan *plan)
{
    if (is_open_to_network(plan))
        cli_error(plan->cli,
                  "warning: the nodes will accept connections from other machines without a login; keep them "
                  "on a trusted network");
    node_settings_warn_of_environment(plan->cli, &plan->settings);
}

/* ---- the settings ---- */

/* A listener that was bound to one address must not open on all of them. */
static void bind_to_own_address(const struct cluster_plan *plan, unsigned index, struct buf *text)
{
    char advertised[PATH_MAX], listeners[2 * PATH_MAX];
    const char *others = strchr(node_settings_get(text, "advertised.listeners", advertised), ',');

    if (index == 0)
        snprintf(listeners, sizeof listeners, "%s://%s:%d%s", plan->protocol, plan->bound_host,
                 plan->nodes.at[0].port, others);
    node_settings_set(text, "listeners", index == 0 ? listeners : advertised);
}

/* Those nodes have taken the first HTTP ports of the machine. */
static int count_earlier_nodes_on_host(const struct node_list *nodes, unsigned index)
{
    int count = 0;

    for (unsigned i = 0; i < index; i++)
        count += strcmp(nodes->at[i].host, nodes->at[index].host) == 0;
    return count;
}

void cluster_plan_format(const struct cluster_plan *plan, unsigned index, struct buf *ret)
{
    struct broker_file base = {.has_sasl = strcmp(plan->protocol, "SASL_SSL") == 0};
    struct out_dir certs = {.fd = -1};

    buf_init(&base.text, NODE_SETTINGS_BYTES_MAX);
    buf_append_str(&base.text, buf_view(&plan->settings));
    node_settings_remove(&base.text, OUTDATED_KEYS);
    buf_init(ret, NODE_SETTINGS_BYTES_MAX);
    if (plan->certs[0] != '\0') {
        memcpy(certs.path, plan->certs, sizeof certs.path);
        node_files_format(&(struct node_files){.dir = &certs,
                                               .nodes = &plan->nodes,
                                               .base = &base,
                                               .cluster_id = plan->meta.cluster_id,
                                               .user = NULL,
                                               .password = NULL},
                          index, ret);
    } else {
        struct buf lines;

        buf_init(&lines, NODE_SETTINGS_BYTES_MAX);
        node_list_put_own_settings(&plan->nodes, index, plan->protocol, &lines);
        node_list_put_shared_settings(&plan->nodes, plan->meta.cluster_id, &lines);
        buf_append_str(ret, buf_view(&base.text));
        node_settings_merge(ret, buf_view(&lines));
        if (lines.status != PST_OK)
            ret->status = lines.status;
        buf_free(&lines);
    }
    if (base.text.status != PST_OK)
        ret->status = base.text.status;
    buf_free(&base.text);
    if (ret->status == PST_OK && plan->bound_host[0] != '\0')
        bind_to_own_address(plan, index, ret);
    if (index != 0)
        node_address_move_http(ret, &plan->nodes.at[index], count_earlier_nodes_on_host(&plan->nodes, index));
}
