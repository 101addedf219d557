/* Declarations shared by the files that implement peers.h. Thread: peers, unless noted otherwise. */
#ifndef PENSTOCK_BROKER_CORE_PEERS_PEERS_INTERNAL_H
#define PENSTOCK_BROKER_CORE_PEERS_PEERS_INTERNAL_H

#include "broker/core/peers/peers.h"
#include "common/hashmap.h"
#include "protocol/api.h"
#include "protocol/link/channel.h"
#include "protocol/link/versions.h"

#include "msg/api_versions.h"

#include <stdatomic.h>

/* A node's new address, posted to the peers thread. */
struct peer_notice {
    struct mail mail;
    struct peers *peers;
    int32_t id;
    uint16_t port;
    bool gone;
    char host[];
};

/* The connections to one broker for one API. The first is for the broker's own requests. Each other one
 * belongs to an owner for as long as it has requests. They are created on first use. */
struct api_connections {
    struct peer_connection *at[1 + OWNER_CONNECTIONS];
    uint64_t owners[1 + OWNER_CONNECTIONS];
};

/* Another broker. Each API has its own connections, so that a request that waits there for replicas does not
 * delay other requests. */
struct peer_broker {
    struct peers *peers;
    int32_t id;
    struct peer_notice *notice; /* the latest address */
    struct api_connections apis[API_COUNT];
};

struct peers_controller {
    struct peer_notice *notice;                                  /* NULL: unknown */
    struct peer_connection *connections[CONTROLLER_CONNECTIONS]; /* created on first use */
    struct list waiting;                                         /* requests to send or to retry */
    struct timer timer;                                          /* fires when the first of them is due */
    struct peer_request versions_request;
    struct api_versions_request versions_body;
    bool is_requesting_versions;
    bool is_doubted;     /* the controller of `notice` may no longer lead */
    bool may_be_loading; /* a leader was lost, and the next one has not answered a heartbeat yet */
};

struct peers {
    struct reactor reactor;
    struct channel_env env[PEER_KINDS];
    struct certificates *certificates;
    char client_id[32];
    struct arena *arena;     /* for the response being handled */
    struct list connections; /* all that are not closed */
    struct hashmap *brokers;
    struct peers_controller controller;
    struct list voter_probes;
    bool closed; /* no more requests are sent */
    const struct broker_options *options;

    pthread_mutex_t lock;                /* a leaf lock */
    bool is_over;                        /* under `lock`: the thread has ended */
    struct versions controller_versions; /* under `lock` */
    bool knows_versions;                 /* under `lock` */
};

/* ---- peers.c ---- */

/* Any thread. Posts a notice, which `deliver` then owns. */
void peers_note_address(struct peers *peers, int32_t id, const char *host, uint16_t port,
                        void (*deliver)(struct mail *mail));
/* Any thread. Returns INT64_MAX if the timeout is too long to represent. */
int64_t peers_deadline_us(const struct peers *peers, int64_t timeout_ms);

void peers_fill_api_versions(struct api_versions_request *body);              /* fills the whole body */
struct peer_broker *peers_find_broker(const struct peers *peers, int32_t id); /* NULL if unknown */

/* ---- security.c ---- */

/* Sets up TLS and SASL for one kind of peer. On failure `messages` names the setting. Thread: any, before
 * the reactor runs. */
MUST_CHECK enum pst_status peers_open_security(struct peers *peers, enum peer_kind kind,
                                               struct buf *messages);
void peers_close_security(struct peers *peers);

/* ---- connection.c ---- */

/* Sends the request. Calls request->ended with the result, at request->deadline_us at the latest. */
void peer_connection_submit(struct peer_connection *connection, struct peer_request *request);
/* Returns the number of requests that have not completed. Accepts NULL. */
unsigned peer_connection_load(const struct peer_connection *connection);
/* Stops the connection from logging errors, because the caller logs them. */
void peer_connection_mute(struct peer_connection *connection);
/* Fails the pending requests with this error. Afterwards, only peer_connection_free has any effect on the
 * connection. */
void peer_connection_close(struct peer_connection *connection, link_err_t error, const char *text);
/* redirects all connections to this broker */
void peer_connections_redirect(struct peers *peers, const struct peer_notice *broker);
void peer_connections_close(struct peers *peers); /* closes all with LINK_ERR_CLOSED */

/* ---- controller.c ---- */

void peers_controller_init(struct peers *peers);
void peers_controller_close(struct peers *peers); /* fails the requests with LINK_ERR_CLOSED */

/* ---- voter_probes.c ---- */

void peers_close_voter_probes(struct peers *peers);

#endif
