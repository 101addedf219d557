/* How nodes without a metadata log learn each other's state. Such a node listens on its controller's port in
 * the controller's place. README.md describes the exchange. */
#ifndef PENSTOCK_BROKER_SERVICES_CONTROLLER_NODE_QUERY_H
#define PENSTOCK_BROKER_SERVICES_CONTROLLER_NODE_QUERY_H

#include "broker/core/options/cluster_options.h"
#include "broker/core/options/listeners.h"
#include "broker/services/controller/storage.h"

#define QUERY_RESPONSE_BYTES 128u
#define QUERY_TIMEOUT_MS     2000

enum query_result {
    QUERY_SILENT,     /* no connection, no response, or an unknown one */
    QUERY_CONTROLLER, /* a running controller has responded */
    QUERY_NODE,       /* a node has described itself */
};

struct node_state {
    uint32_t quorum; /* a checksum of the cluster id and the list of controllers */
    int32_t id;
    struct uuid directory;
    enum node_past past;
    struct snapshot_id source; /* with NODE_RECOVERED: how far its metadata reaches */
};

/* Encodes and decodes a response. *ret is set only for QUERY_NODE. Any thread. */
void node_state_encode(const struct node_state *state, char ret[QUERY_RESPONSE_BYTES]);
enum query_result node_state_decode(struct str response, struct node_state *ret);
/* Queries the node at this address. Blocks for a name lookup and a few times `timeout_ms`. Any thread. */
enum query_result query_node(const struct controller_address *address, int timeout_ms,
                             struct node_state *ret);

/* Returns a listening socket, or -1 with errno. */
int query_listen(const struct listener_address *address);

struct query_responder;

/* Starts a thread that responds on the listening socket `fd`, which stays the caller's. Returns NULL if that
 * fails. */
struct query_responder *query_responder_start(int fd, const struct node_state *state);
void query_responder_set_past(struct query_responder *responder, enum node_past past); /* any thread */
void query_responder_stop(struct query_responder *responder);

#endif
