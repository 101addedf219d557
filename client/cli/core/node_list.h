/* The nodes of a cluster as --nodes lists them, and the settings that make them one cluster.
 *
 * The first NODE_LIST_CONTROLLERS nodes also run the controllers.  A node takes clients on its port,
 * controllers on the next port, and in a secured cluster other brokers on the one after that. */
#ifndef PENSTOCK_CLIENT_CLI_CORE_NODE_LIST_H
#define PENSTOCK_CLIENT_CLI_CORE_NODE_LIST_H

#include "client/cli/core/cli.h"
#include "common/buf.h"

#define NODE_LIST_CONTROLLERS 3u
#define NODE_LIST_MAX         64u
/* The lines that give new topics three replicas, the internal ones included. */
#define NODE_LIST_REPLICATION                                                                                \
    "default.replication.factor=3\nmin.insync.replicas=2\noffsets.topic.replication.factor=3\n"              \
    "transaction.state.log.replication.factor=3\ntransaction.state.log.min.isr=2\n"                          \
    "share.coordinator.state.topic.replication.factor=3\nshare.coordinator.state.topic.min.isr=2\n"

struct listed_node {
    int32_t id;
    char host[256]; /* IPv6 without brackets */
    int port;
    bool has_port; /* the text has named the port */
};

struct node_list {
    struct listed_node at[NODE_LIST_MAX];
    unsigned count;
};

/* Parses [ID@]HOST[:PORT],...  A missing id is one above the previous node's, or `first_id`.  Returns false
 * after printing an error. */
bool node_list_parse(const struct cli *cli, const char *text, int32_t first_id, int default_port,
                     struct node_list *ret);
/* Parses one [ID@]HOST[:PORT].  *node has the defaults; with an id of -1, the text must have one. */
bool node_list_parse_item(struct str item, struct listed_node *node);
bool node_list_is_same_address(const struct listed_node *a, const struct listed_node *b);
/* Appends the HOST:PORT of the port `offset` above the node's own. */
void node_list_put_address(const struct listed_node *node, int offset, struct buf *to);
/* Appends the lines in which the nodes' files differ.  `protocol` is the clients' security protocol.  Unless
 * that is PLAINTEXT, the nodes use the listeners NODES and CONTROLLER with TLS. */
void node_list_put_own_settings(const struct node_list *list, unsigned index, const char *protocol,
                                struct buf *to);
/* Appends the lines that all nodes have. */
void node_list_put_shared_settings(const struct node_list *list, const char *cluster_id, struct buf *to);

#endif
