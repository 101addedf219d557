/* How nodes without a metadata log learn each other's state. Such a node listens on its controller's port in
 * the controller's place. README.md describes the exchange. */
#ifndef PENSTOCK_BROKER_CONTROLLER_SURVEY_H
#define PENSTOCK_BROKER_CONTROLLER_SURVEY_H

#include "broker/controller/storage.h"
#include "broker/options/cluster_options.h"
#include "broker/options/listeners.h"

#define SURVEY_RESPONSE_BYTES 128u
#define SURVEY_TIMEOUT_MS     2000

enum survey_result {
    SURVEY_SILENT,     /* no connection, no response, or an unknown one */
    SURVEY_CONTROLLER, /* a running controller has responded */
    SURVEY_NODE,       /* a node has described itself */
};

struct node_state {
    uint32_t quorum; /* a checksum of the cluster id and the list of controllers */
    int32_t id;
    struct uuid directory;
    enum node_past past;
    struct snapshot_id source; /* with NODE_RECOVERED: how far its metadata reaches */
};

/* Encodes and decodes a response. *ret is set only for SURVEY_NODE. Any thread. */
void survey_encode(const struct node_state *state, char ret[SURVEY_RESPONSE_BYTES]);
enum survey_result survey_decode(struct str response, struct node_state *ret);
/* Queries the node at this address. Blocks for a name lookup and a few times `timeout_ms`. Any thread. */
enum survey_result survey_query(const struct controller_address *address, int timeout_ms,
                                struct node_state *ret);

/* Returns a listening socket, or -1 with errno. */
int survey_listen(const struct listener_address *address);

struct survey_responder;

/* Starts a thread that responds on the listening socket `fd`, which stays the caller's. Returns NULL if that
 * fails. */
struct survey_responder *survey_responder_start(int fd, const struct node_state *state);
void survey_responder_set_past(struct survey_responder *responder, enum node_past past); /* any thread */
void survey_responder_stop(struct survey_responder *responder);

#endif
