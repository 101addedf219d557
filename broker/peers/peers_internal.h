/* What the files of peers.h share.  Thread: the peers', unless said otherwise. */
#ifndef PENSTOCK_BROKER_PEERS_PEERS_INTERNAL_H
#define PENSTOCK_BROKER_PEERS_PEERS_INTERNAL_H

#include "broker/peers/peers.h"
#include "common/hashmap.h"
#include "protocol/api.h"
#include "protocol/link/channel.h"
#include "protocol/link/versions.h"

#include "msg/api_versions.h"

#include <stdatomic.h>

/* Somebody else has heard where a node is. */
struct peer_notice {
    struct mail mail;
    struct peers *peers;
    int32_t id;
    uint16_t port;
    bool gone;
    char host[];
};

/* A broker as others know it, with a line for each API: a request that waits for replicas there must not hold
 * up others. */
struct peer_broker {
    struct peers *peers;
    int32_t id;
    struct peer_notice *notice; /* the last */
    struct peer_line *lines[API_COUNT];
};

struct peers_controller {
    struct peer_notice *notice;                /* NULL: not known */
    struct peer_line *lines[CONTROLLER_LINES]; /* made when first used */
    struct list waiting;                       /* requests to be sent, perhaps again */
    struct timer timer;                        /* for the first of them */
    struct peer_request versions_request;
    struct api_versions_request versions_body;
    bool asks_versions;
};

struct peers {
    struct reactor reactor;
    struct channel_env env[PEER_KINDS];
    struct certificates *certificates;
    char client_id[32];
    struct arena *arena; /* of the answer that is being looked at */
    struct list lines;   /* that are not closed */
    struct hashmap *brokers;
    struct peers_controller controller;
    bool closed; /* nothing is sent any more */
    const struct broker_options *options;

    pthread_mutex_t lock;                /* a leaf */
    bool is_over;                        /* under lock: the thread has ended */
    struct versions controller_versions; /* under lock */
    bool knows_versions;                 /* likewise */
};

/* ---- peers.c ---- */

/* Any thread.  Posts a notice, which `deliver` frees. */
void peers_note_address(struct peers *peers, int32_t id, const char *host, uint16_t port,
                        void (*deliver)(struct mail *mail));
/* Any thread.  INT64_MAX: never. */
int64_t peers_deadline_us(const struct peers *peers, int64_t timeout_ms);

void peers_introduce_us(struct api_versions_request *body);                   /* a whole one */
struct peer_broker *peers_find_broker(const struct peers *peers, int32_t id); /* NULL: not known */

/* ---- security.c ---- */

/* PST_INVALID and others: `messages` names the setting.  Thread: any, before the reactor runs. */
MUST_CHECK enum pst_status peers_open_access(struct peers *peers, enum peer_kind kind, struct buf *messages);
void peers_close_access(struct peers *peers);

/* ---- connection.c ---- */

/* Sends it until request->deadline_us, and calls `ended` then. */
void peer_line_submit(struct peer_line *line, struct peer_request *request);
/* Whoever uses it tells what is wrong with it. */
void peer_line_hush(struct peer_line *line);
/* Its requests end with this error; of all other calls only peer_line_free does anything. */
void peer_line_close(struct peer_line *line, link_err_t error, const char *text);
void peer_lines_aim(struct peers *peers, const struct peer_notice *broker); /* those to this broker */
void peer_lines_close(struct peers *peers); /* all there are, with LINK_ERR_CLOSED */

/* ---- controller.c ---- */

void peers_controller_init(struct peers *peers);
void peers_controller_close(struct peers *peers); /* requests end with LINK_ERR_CLOSED */

#endif
