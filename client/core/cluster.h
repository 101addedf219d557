/* The metadata cache: brokers with their channels, and topics with their partition leaders.
 *
 * Threads: only the reactor writes, and it holds `lock` to do so.  The reactor reads without the lock;
 * other threads need it.  The topic map always needs the lock, because any thread may add names.  Nodes
 * and topics are freed only with the client, so pointers to them stay valid.  Their number is bounded by
 * the topics that the application uses and the brokers in the cluster. */
#ifndef PENSTOCK_CLIENT_CORE_CLUSTER_H
#define PENSTOCK_CLIENT_CORE_CLUSTER_H

#include "client/core/events.h"
#include "client/core/replicas.h"
#include "common/hashmap.h"
#include "common/uuid.h"
#include "protocol/error_codes.h"
#include "protocol/link/channel.h"

/* Each use has its own connection, because a broker responds to a connection's requests in order.  A fetch
 * that waits for data must not delay a produce request. */
enum channel_use {
    CHANNEL_CONTROL,
    CHANNEL_PRODUCE,
    CHANNEL_USE_COUNT
}; /* consumers have their own channels */

struct node {
    int32_t id; /* -1 for a bootstrap address */
    char *host;
    uint16_t port;
    char *rack;                                  /* NULL if not reported */
    struct channel *channels[CHANNEL_USE_COUNT]; /* NULL until first used */
    unsigned produce_in_flight;                  /* requests of all producers together */
    uint64_t listed_in;                          /* the last Metadata response that named it */
};

struct leader {
    int32_t node_id; /* -1 if there is no leader */
    int32_t epoch;   /* -1 if not reported */
    enum kafka_error error;
};

struct topic {
    char *name;
    struct uuid id;          /* zero if not reported */
    pst_err_t error;         /* the topic-level error of the last response */
    unsigned response_count; /* Metadata responses that included this topic */
    int32_t partition_count;
    struct leader *leaders;
    struct replicas replicas;
    uint64_t racks;  /* a hash that changes when replicas move to other racks; 0 without client.rack */
    bool known;      /* the topic exists, according to the last responses */
    bool internal;   /* such as __consumer_offsets */
    bool may_create; /* a Metadata request may auto-create it */
    bool is_due;     /* the next Metadata request includes it; always needs the lock */

    /* used only by the reactor */
    int32_t sought_count;     /* the highest partition whose leader is needed, plus 1 */
    int64_t lacking_since_us; /* since when the topic or a leader is missing; 0 if nothing is */
    int64_t behind_since_us;  /* since when responses have lower epochs than the cache; 0 if they do not */
};

/* Callbacks on the reactor's thread. */
struct cluster_listener {
    struct list link;
    void (*changed)(struct cluster_listener *listener); /* after every Metadata response */
    /* The TLS handshake or authentication failed; see error_is_refusal. */
    void (*refused)(struct cluster_listener *listener, pst_err_t code, const char *text);
};

struct cluster {
    struct channel_env env;
    const struct pst_config *config;
    struct events *events;
    pthread_mutex_t lock;
    pthread_cond_t changed; /* CLOCK_MONOTONIC; topics, nodes or the last error changed */
    struct hashmap *topics;
    struct node **nodes;
    size_t node_count;
    size_t bootstrap_count; /* the bootstrap addresses come first in `nodes` */
    size_t next_node;       /* the next node to try */
    int32_t controller_id;
    char *cluster_id;
    uint64_t response_count;               /* Metadata responses so far */
    char last_error[PST_ERROR_TEXT_BYTES]; /* the last connection error; "" after a success */
    pst_err_t last_error_code;             /* its code */
    /* The address of the last error if it is an advertised address that cannot be reached, and otherwise
     * NULL.  Metadata responses do not clear such an error before unreachable_until_us. */
    char *unreachable;
    int64_t unreachable_until_us;

    struct list listeners;
    struct timer slow_bootstrap;
    struct timer refresh;
    bool refreshing; /* a Metadata request is in flight */
    bool last_was_creating;
    _Atomic bool urgent;    /* a topic is due */
    _Atomic bool wants_all; /* cluster_refresh was called */
    int64_t all_at_us;      /* when all topics become due; INT64_MAX for never */
    int64_t poll_at_us;     /* the same for the topics that lack something */
    struct node *ask_next;  /* gets the next Metadata request; NULL for any node */
    int64_t last_request_us;
    unsigned failures; /* consecutive */
    struct mail wake;
    _Atomic bool wake_posted;
};

/* Starts the cache with bootstrap.servers.  The caller sets `env` and `config` first.  Can fail with
 * PST_ERR_NO_MEMORY. */
pst_err_t cluster_cache_open(struct cluster *cluster, struct pst_error *error);
void cluster_cache_close(struct cluster *cluster);

/* Any thread.  Returns the topic's entry, whether or not the topic exists, or NULL if memory runs out.  A
 * new name triggers a Metadata request for it alone, which auto-creates the topic if may_create and
 * allow.auto.create.topics are set. */
struct topic *cluster_topic(struct cluster *cluster, const char *name, bool may_create);
/* Any thread.  Returns the leader epoch to send for a commit that the application has filled in.  An epoch
 * of 0 may be a field that was never set, and would rewind the group's next consumer to the end of epoch
 * 0.  So 0 becomes -1, unless the partition is known to be in epoch 0. */
int32_t cluster_commit_epoch(struct cluster *cluster, const struct pst_commit *commit);
/* Any thread.  Refreshes the metadata of all topics soon, but at most once per retry.backoff.ms. */
void cluster_refresh(struct cluster *cluster);

/* Any thread.  Returns the current connection error, or PST_ERR_NONE. */
pst_err_t cluster_last_error(struct cluster *cluster, struct pst_error *error);
/* Any thread.  Returns the current connection error only if retrying is pointless: a TLS or authentication
 * failure that is not limited to one advertised address. */
pst_err_t cluster_refusal(struct cluster *cluster, struct pst_error *error);

/* Reactor's thread.  Returns NULL if the broker is not known (yet). */
struct node *cluster_node(const struct cluster *cluster, int32_t id);
/* Reactor's thread.  Like cluster_node, but adds an unknown broker with the address that a response other
 * than Metadata has given.  Returns NULL if that is invalid, or if memory runs out. */
struct node *cluster_learn_node(struct cluster *cluster, int32_t id, struct str host, int32_t port);
/* Reactor's thread.  Returns a node for a request that any broker can handle, preferring a connected one. */
struct node *cluster_any_node(struct cluster *cluster);
/* Reactor's thread.  Returns NULL if memory runs out. */
struct channel *cluster_channel(struct cluster *cluster, struct node *node, enum channel_use use);
/* Reactor's thread.  Returns the leader's node, or NULL if no leader is known. */
struct node *cluster_leader(struct cluster *cluster, const struct topic *topic, int32_t partition,
                            int32_t *ret_epoch);
/* Reactor's thread.  Records that the caller needs a leader for a partition that has none.  Returns true
 * if the cache is already polling for it, with growing intervals.  Otherwise the caller must call
 * cluster_refresh, holding no lock. */
bool cluster_seeks_leader(struct topic *topic, int32_t partition);
/* Reactor's thread.  Records a newer leader that a Produce or Fetch response named (KIP-951). */
void cluster_learn_leader(struct cluster *cluster, struct topic *topic, int32_t partition, int32_t leader_id,
                          int32_t leader_epoch);
/* Reactor's thread.  Returns NULL if no topic has this id. */
struct topic *cluster_topic_by_id(struct cluster *cluster, const struct uuid *id);

#endif
