/* Reads and changes the addresses in the text of a node's settings.  A failed allocation shows in the status
 * of the buffer.  Main thread. */
#ifndef PENSTOCK_BROKER_TOOLS_CLUSTER_NODE_ADDRESS_H
#define PENSTOCK_BROKER_TOOLS_CLUSTER_NODE_ADDRESS_H

#include "client/cli/core/node_list.h"

/* [NAME://]HOST:PORT */
struct node_listener {
    char name[32], host[256]; /* IPv6 in brackets */
    int64_t port;
};

bool node_listener_parse(struct str text, struct node_listener *ret);
bool node_listener_is_loopback(const struct node_listener *listener);
/* Returns false for a wildcard and for a loopback address, which every machine has. */
bool node_listener_names_machine(const struct node_listener *listener);
bool node_listener_is_for_controllers(const struct buf *text, const struct node_listener *listener);

/* Sets the host and port of `ret` to those of the first advertised listener for clients.  Returns false if
 * there is none, or if the advertised listeners name several machines. */
bool node_address_read(const struct buf *text, struct listed_node *ret);
/* Gives the listeners of the node at `from` the host of `to`, and shifts their ports by as much as the two
 * differ.  The controller's listeners are left out unless `has_controller`. */
void node_address_move(struct buf *text, const struct listed_node *from, const struct listed_node *to,
                       bool has_controller);
/* Gives the HTTP listeners the host of `to` if they are bound to a machine's address, and adds `shift` to
 * their ports. */
void node_address_move_http(struct buf *text, const struct listed_node *to, int shift);

/* Reads controller.quorum.voters.  The ports are those of the controllers.  Returns false if the setting is
 * missing or malformed. */
bool node_voters_read(const struct buf *text, struct node_list *ret);
/* Returns NULL if the node is no voter. */
struct listed_node *node_voters_find(struct node_list *voters, int32_t id);
void node_voters_write(struct buf *text, const struct node_list *voters);

#endif
