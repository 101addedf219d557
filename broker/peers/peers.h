/* Connections of this broker to the other nodes of its cluster: brokers and controllers.
 *
 * One thread, a reactor of protocol/link, to which everything here belongs; "any thread" is said where others
 * may call.  A request ends once, with its answer or an error, whatever happens to the connection. */
#ifndef PENSTOCK_BROKER_PEERS_PEERS_H
#define PENSTOCK_BROKER_PEERS_PEERS_H

#include "broker/options/options.h"
#include "protocol/link/exchange.h"
#include "protocol/link/reactor.h"

struct certificates;
struct peers;

struct peers_settings {
    const struct clock *clock;
    const struct broker_options *options; /* borrowed */
    /* Borrowed until peers_stop, after certificates_add_peers; may be NULL where no node is reached by TLS.
     */
    struct certificates *certificates;
};

/* Connects nowhere yet.  PST_INVALID: a setting, which `messages` names; PST_NOMEM, PST_IO. */
MUST_CHECK enum pst_status peers_start(const struct peers_settings *settings, struct peers **ret,
                                       struct buf *messages);
/* All requests end with LINK_ERR_CLOSED, then the thread ends.  What is asked later is answered with that at
 * once, on the thread that asks.  Any thread but its own; twice is fine. */
void peers_stop(struct peers *peers);
void peers_free(struct peers *peers); /* after stop, and after all lines were freed; NULL is fine */
struct reactor *peers_reactor(struct peers *peers); /* for timers */
/* Delivers the mail on the peers' thread; when that has ended, in place.  Any thread. */
void peers_post(struct peers *peers, struct mail *mail);

/* ---- a request ---- */

enum controller_line { LINE_HEARTBEATS, LINE_PARTITIONS, LINE_FORWARDED, LINE_AUTO_TOPICS, LINE_OTHERS };
#define CONTROLLER_LINES 5

/* Embedded in a struct of its sender, which keeps it and `body` until `answered`. */
struct peer_request {
    int16_t api_key;
    int16_t version_min; /* the highest that both sides know is sent; none: LINK_ERR_UNSUPPORTED */
    int16_t version_max;
    const void *body; /* a struct of the API's request schema */
    int64_t timeout_ms;
    /* Thread: the peers'.  May free the request, or send it again.  error 0: `response` is a struct of the
     * response schema, good during the call with everything it points to; a reference to request->frame keeps
     * the bytes.  Else `text` says why, and names the address. */
    void (*answered)(struct peer_request *request, link_err_t error, const char *text, const void *response);
    /* For peers_ask_controller: the answer says that this is not the active controller.  NULL: its own
     * ErrorCode says so. */
    bool (*is_misdirected)(const void *response);

    int16_t version;         /* out: of request and response */
    struct frame_ref *frame; /* out: the answer's bytes */

    /* private */
    struct mail mail;
    struct list link; /* of requests that wait for a controller */
    struct peers *peers;
    int64_t deadline_us;
    int64_t again_us;
    int32_t broker_id;
    enum controller_line controller_line;
    void (*ended)(struct peer_request *request, link_err_t error, const char *text, const void *response);
};

/* ---- lines of one's own, for long polls and for what must not wait behind others ---- */

/* Whose listener says what is spoken there: TLS, and how we log in. */
enum peer_kind {
    PEER_BROKER,     /* inter.broker.listener.name */
    PEER_CONTROLLER, /* the first of controller.listener.names */
};
#define PEER_KINDS 2

struct peer_line;

/* Connects with the first request.  NULL: out of memory. */
struct peer_line *peer_line_new(struct peers *peers, enum peer_kind kind, const char *host, uint16_t port);
/* To a broker, wherever it moves.  Thread: the peers'.  NULL: it has no address, or out of memory. */
struct peer_line *peer_line_to(struct peers *peers, int32_t broker_id);
/* Another address: what is under way to the old one ends with LINK_ERR_TRANSPORT. */
void peer_line_aim(struct peer_line *line, const char *host, uint16_t port);
/* Requests are answered in this order.  One that gets no answer in time takes the connection with it, since
 * the answers of all others would have to come after its own. */
void peer_line_send(struct peer_line *line, struct peer_request *request);
/* Its requests end with LINK_ERR_CLOSED.  Thread: the peers', or any after peers_stop.  NULL is fine. */
void peer_line_free(struct peer_line *line);

/* ---- shared lines.  Any thread ---- */

/* host NULL: the broker is gone. */
void peers_set_broker(struct peers *peers, int32_t id, const char *host, uint16_t port);
/* To a broker that is not known: LINK_ERR_TRANSPORT. */
void peers_ask(struct peers *peers, int32_t broker_id, struct peer_request *request);

/* Who the active controller is, as the metadata's followers hear; host NULL: not known. */
void peers_set_controller(struct peers *peers, int32_t id, const char *host, uint16_t port);
/* Sends to the active controller, and again when that is another one by now or the connection breaks, until
 * the timeout.  A request may so be carried out twice. */
void peers_ask_controller(struct peers *peers, enum controller_line line, struct peer_request *request);

/* Narrows a range of versions to what the active controller serves, as far as that is known.  *high below
 * *low: it does not serve this API. */
void peers_limit_versions(struct peers *peers, int16_t api_key, int16_t *low, int16_t *high);

/* Asks the bootstrap controllers for the cluster's id, one after the other, for up to timeout_ms.  Blocks.
 * PST_NOT_FOUND: none has answered; `messages` says why, in a line for each.  PST_INVALID: the setting that
 * names them. */
MUST_CHECK enum pst_status peers_find_cluster(struct peers *peers, int64_t timeout_ms, char *ret,
                                              size_t ret_size, struct buf *messages);

#endif
