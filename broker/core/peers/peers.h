/* This broker's connections to the other nodes of its cluster: brokers and controllers.
 *
 * All state belongs to the peers thread, which runs a reactor of protocol/link. Other threads may call
 * only the functions marked "Any thread". Every request completes exactly once, with a response or an
 * error, whatever happens to the connection. */
#ifndef PENSTOCK_BROKER_CORE_PEERS_PEERS_H
#define PENSTOCK_BROKER_CORE_PEERS_PEERS_H

#include "broker/core/options/options.h"
#include "protocol/link/exchange.h"
#include "protocol/link/reactor.h"

struct certificates;
struct controller_address;
struct describe_quorum_response;
struct describe_quorum_response_partition_data;
struct peer_connection;
struct peers;

struct peers_settings {
    const struct clock *clock;
    const struct broker_options *options; /* borrowed */
    /* Borrowed until peers_stop. The caller has already called certificates_add_peers. May be NULL if no
     * node is reached over TLS. */
    struct certificates *certificates;
};

/* Starts the thread, but opens no connection yet. Fails with PST_INVALID for a bad setting, which
 * `messages` names, or with PST_NOMEM or PST_IO. */
MUST_CHECK enum pst_status peers_start(const struct peers_settings *settings, struct peers **ret,
                                       struct buf *messages);
/* Checks the settings with which this broker logs in to other nodes, and appends a line for a fault. */
MUST_CHECK enum pst_status peers_check_logins(const struct broker_options *options, struct buf *messages);
/* Fails all requests with LINK_ERR_CLOSED and ends the thread. Later requests fail with the same error at
 * once, on the caller's thread. Any thread except the peers thread; may be called twice. */
void peers_stop(struct peers *peers);
void peers_free(struct peers *peers); /* after peers_stop, once all connections are freed; accepts NULL */
struct reactor *peers_reactor(struct peers *peers); /* for timers */
/* Delivers the mail on the peers thread, or on the caller's thread if the peers thread has ended. Any
 * thread. */
void peers_post(struct peers *peers, struct mail *mail);

/* ---- requests ---- */

enum controller_connection {
    CONNECTION_HEARTBEATS,
    CONNECTION_PARTITIONS,
    CONNECTION_FORWARDED,
    CONNECTION_AUTO_TOPICS,
    CONNECTION_OTHERS
};
#define CONTROLLER_CONNECTIONS 5

/* The sender embeds this in a struct of its own, and keeps it and `body` alive until on_response. */
struct peer_request {
    int16_t api_key;
    int16_t version_min; /* the highest common version is sent; LINK_ERR_UNSUPPORTED if there is none */
    int16_t version_max;
    const void *body; /* a struct of the API's request schema */
    int64_t timeout_ms;
    /* For peers_send: identifies the user for whom the request is sent; see peers_owner_of. 0 stands for the
     * broker itself, whose requests of one API stay in order. */
    uint64_t owner;
    /* For peers_send: if set, the request uses this dedicated connection, which is created if it is NULL. The
     * pointer belongs to the peers thread until on_response. */
    struct peer_connection **dedicated;
    /* Called on the peers thread. May free the request or send it again.
     *
     * With LINK_ERR_NONE, `response` is a struct of the API's response schema. It and everything it points
     * to are valid only during the call; a reference to request->frame keeps the raw bytes alive. With any
     * other error, `text` gives the reason and the address. */
    void (*on_response)(struct peer_request *request, link_err_t error, const char *text,
                        const void *response);
    /* For peers_send_to_controller: returns true if the response says that the node is not the active
     * controller. If NULL, message_first_error decides. */
    bool (*is_misdirected)(const void *response);

    int16_t version;         /* out: the version of the request and the response */
    struct frame_ref *frame; /* out: the response's bytes */

    /* private */
    struct mail mail;
    struct list link; /* in the queue of requests that wait for a controller */
    struct peers *peers;
    int64_t deadline_us;
    int64_t retry_at_us;
    int32_t broker_id;
    enum controller_connection controller_connection;
    void (*ended)(struct peer_request *request, link_err_t error, const char *text, const void *response);
};

/* ---- dedicated connections, for long polls and requests that must not queue ---- */

/* Selects the listener whose settings (TLS and SASL) apply to a connection. */
enum peer_kind {
    PEER_BROKER,     /* inter.broker.listener.name */
    PEER_CONTROLLER, /* the first of controller.listener.names */
};
#define PEER_KINDS 2

/* The first request opens the connection. Returns NULL if out of memory. */
struct peer_connection *peer_connection_new(struct peers *peers, enum peer_kind kind, const char *host,
                                            uint16_t port);
/* Creates a connection that follows a broker to any new address. Returns NULL if the broker has no address
 * or memory runs out. Thread: peers. */
struct peer_connection *peer_connection_to(struct peers *peers, int32_t broker_id);
/* Changes the address. Requests in flight to the old address fail with LINK_ERR_TRANSPORT. */
void peer_connection_redirect(struct peer_connection *connection, const char *host, uint16_t port);
/* Responses arrive in the order of the requests. A request that times out closes the connection, because
 * all later responses would have to wait for its response. */
void peer_connection_send(struct peer_connection *connection, struct peer_request *request);
/* Fails the pending requests with LINK_ERR_CLOSED. Accepts NULL. Thread: peers, or any after peers_stop. */
void peer_connection_free(struct peer_connection *connection);

/* ---- shared connections.  Any thread ---- */

#define OWNER_CONNECTIONS 16

/* Returns the owner of the requests that are sent for a user, or for anything else that has a name. */
static inline uint64_t peers_owner_of(struct str name)
{
    return str_hash(name) | 1;
}

/* Returns true if a Penstock broker would send this client id. Any client can send it too. */
bool peers_is_client_id(struct str client_id);

/* Sets a broker's address. A NULL host means that the broker has left the cluster. */
void peers_set_broker(struct peers *peers, int32_t id, const char *host, uint16_t port);
/* Sends a request to a broker. The request fails with LINK_ERR_TRANSPORT if the broker is unknown. It does
 * not wait behind another owner's request, unless OWNER_CONNECTIONS owners already wait for this broker and
 * API. */
void peers_send(struct peers *peers, int32_t broker_id, struct peer_request *request);

/* Sets the active controller, which the metadata observer discovers. A NULL host means that it is unknown.
 * Forwarded requests then wait until the next one has answered a heartbeat. */
void peers_set_controller(struct peers *peers, int32_t id, const char *host, uint16_t port);
/* Acts like a NULL host, except that heartbeats and ISR changes still go to the last address. */
void peers_doubt_controller(struct peers *peers);
/* Sends a request to the active controller. Until the timeout, retries if the controller changes or the
 * connection breaks. The controllers may therefore execute a request twice. */
void peers_send_to_controller(struct peers *peers, enum controller_connection connection,
                              struct peer_request *request);

/* Narrows a version range to what the active controller supports, if that is known yet. If *high ends up
 * below *low, the controller supports no version of the range. */
void peers_limit_versions(struct peers *peers, int16_t api_key, int16_t *low, int16_t *high);

/* Asks the bootstrap controllers in turn for the cluster id, for up to timeout_ms. Blocks.
 *
 * Fails with PST_NOT_FOUND if none has responded; `messages` then has a line for each. Fails with
 * PST_INVALID if the list of controllers is invalid or node.id belongs to a controller. */
MUST_CHECK enum pst_status peers_find_cluster(struct peers *peers, int64_t timeout_ms, char *ret,
                                              size_t ret_size, struct buf *messages);

/* Tries to connect to the voters that are due for it, and raises the condition CHECK_CONTROLLER_UNREACHABLE
 * for those that keep failing although they vote. Call it every few seconds with a successful response of the
 * active controller, of which `quorum` is a part. Both are borrowed for the call. Thread: peers. */
void peers_probe_voters(struct peers *peers, const struct describe_quorum_response *response,
                        const struct describe_quorum_response_partition_data *quorum);

/* Called on the peers thread. `quorum` is valid only during the call. */
typedef void (*quorum_reader)(void *arg, const struct describe_quorum_response_partition_data *quorum);
/* Asks the controller at `address`, and then its leader, to describe the quorum. Returns true if it belongs
 * to that cluster and `reader` was called. Blocks for a few seconds at most, and logs nothing. */
bool peers_find_quorum(struct peers *peers, const struct controller_address *address, const char *cluster_id,
                       quorum_reader reader, void *arg);

#endif
