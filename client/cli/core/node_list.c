#include "client/cli/core/node_list.h"

#include "common/subnet.h"
#include "protocol/link/address.h"

#include <arpa/inet.h>
#include <stdlib.h>

enum { CLIENT_PORT, CONTROLLER_PORT, NODES_PORT, PORTS_PER_NODE };

static bool is_node_host(const char *host)
{
    struct in6_addr address;

    return inet_pton(AF_INET6, host, &address) == 1 ||
           (host[0] != '\0' &&
            host[strspn(host, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_")] == '\0');
}

bool node_list_parse_item(struct str item, struct listed_node *node)
{
    const char *at_sign = memchr(item.at, '@', item.length), *rest;
    size_t skipped = at_sign == NULL ? 0 : (size_t)(at_sign - item.at) + 1;
    char *text = str_dup(str_of_bytes(item.at + skipped, item.length - skipped));
    int64_t id = node->id;
    struct address address;
    bool is_valid;

    rest = text;
    is_valid = text != NULL && (at_sign == NULL || str_parse_i64(str_of_bytes(item.at, skipped - 1), &id)) &&
               id >= 0 && id < INT32_MAX && address_next(&rest, &address) && address.port != 0 &&
               address.text.length == strlen(text) && str_is_null(address.protocol) &&
               address.host.length < sizeof node->host;
    if (is_valid) {
        node->id = (int32_t)id;
        snprintf(node->host, sizeof node->host, "%.*s", STR_FORMAT(address.host));
        node->has_port = strchr(address.host.at + address.host.length, ':') != NULL;
        if (node->has_port)
            node->port = address.port;
    }
    free(text);
    return is_valid && is_node_host(node->host) && node->port + PORTS_PER_NODE - 1 <= UINT16_MAX;
}

bool node_list_parse(const struct cli *cli, const char *text, int32_t first_id, int default_port,
                     struct node_list *ret)
{
    struct str list = str_of(text), item;

    for (ret->count = 0; ret->count < NODE_LIST_MAX && str_next_item(&list, &item); ret->count++) {
        struct listed_node *node = &ret->at[ret->count];

        *node =
            (struct listed_node){.id = ret->count == 0 ? first_id : node[-1].id + 1, .port = default_port};
        if (!node_list_parse_item(item, node)) {
            cli_error(cli, "--nodes: '%.*s' is not [ID@]HOST[:PORT]", STR_FORMAT(item));
            return false;
        }
        for (const struct listed_node *other = ret->at; other < node; other++) {
            if (other->id == node->id ||
                (strcmp(other->host, node->host) == 0 && abs(other->port - node->port) < PORTS_PER_NODE)) {
                cli_error(cli,
                          "--nodes: '%.*s' has the id or the ports of another node; a node uses %d "
                          "consecutive ports",
                          STR_FORMAT(item), PORTS_PER_NODE);
                return false;
            }
        }
    }
    if (ret->count >= NODE_LIST_CONTROLLERS && str_is_null(list))
        return true;
    cli_error(cli, "--nodes: expected %u to %u nodes, separated by commas", NODE_LIST_CONTROLLERS,
              NODE_LIST_MAX);
    return false;
}

bool node_list_is_same_address(const struct listed_node *a, const struct listed_node *b)
{
    return strcmp(a->host, b->host) == 0 && a->port == b->port;
}

void node_list_put_address(const struct listed_node *node, int offset, struct buf *to)
{
    buf_printf(to, strchr(node->host, ':') != NULL ? "[%s]:%d" : "%s:%d", node->host, node->port + offset);
}

/* A node listens on all addresses, unless the others reach it through loopback. */
static void put_node_listeners(const struct node_list *list, unsigned index, const char *protocol,
                               bool advertised, struct buf *to)
{
    const struct listed_node *node = &list->at[index];
    const char *names[PORTS_PER_NODE] = {protocol, index < NODE_LIST_CONTROLLERS ? "CONTROLLER" : NULL,
                                         strcmp(protocol, "PLAINTEXT") != 0 ? "NODES" : NULL};

    buf_append_text(to, advertised ? "advertised.listeners=" : "listeners=");
    for (int offset = 0; offset < PORTS_PER_NODE; offset++) {
        if (names[offset] == NULL)
            continue;
        buf_printf(to, "%s%s://", offset == CLIENT_PORT ? "" : ",", names[offset]);
        if (advertised || host_is_loopback(node->host))
            node_list_put_address(node, offset, to);
        else
            buf_printf(to, ":%d", node->port + offset);
    }
    buf_put_u8(to, '\n');
}

void node_list_put_own_settings(const struct node_list *list, unsigned index, const char *protocol,
                                struct buf *to)
{
    buf_printf(to, "node.id=%d\nprocess.roles=broker%s\n", list->at[index].id,
               index < NODE_LIST_CONTROLLERS ? ",controller" : "");
    put_node_listeners(list, index, protocol, false, to);
    put_node_listeners(list, index, protocol, true, to);
}

void node_list_put_shared_settings(const struct node_list *list, const char *cluster_id, struct buf *to)
{
    buf_printf(to, "penstock.cluster.id=%s\ncontroller.quorum.voters=", cluster_id);
    for (unsigned i = 0; i < NODE_LIST_CONTROLLERS; i++) {
        buf_printf(to, "%s%d@", i == 0 ? "" : ",", list->at[i].id);
        node_list_put_address(&list->at[i], CONTROLLER_PORT, to);
    }
    buf_append_text(to, "\n" NODE_LIST_REPLICATION);
}
