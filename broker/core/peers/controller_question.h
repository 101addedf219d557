/* One request to one controller, on a connection of its own, for a node that has no metadata yet. */
#ifndef PENSTOCK_BROKER_CORE_PEERS_CONTROLLER_QUESTION_H
#define PENSTOCK_BROKER_CORE_PEERS_CONTROLLER_QUESTION_H

#include "broker/core/options/cluster_options.h"
#include "broker/core/peers/peers_internal.h"
#include "common/os/completion.h"

/* The caller sets the first three members. */
struct controller_question {
    struct peer_request request; /* its on_response runs on the peers thread, and must signal `done` */
    struct peers *peers;
    const struct controller_address *address;
    struct peer_connection *connection;
    struct completion done;
};

/* Blocks until on_response has the response or an error. Thread: any but the peers thread. */
void controller_question_ask(struct controller_question *question);

#endif
