/* What the client knows of the cluster: brokers with their channels, topics with their partitions' leaders.
 *
 * Thread: written by the reactor's thread only, under `lock`; read there without it, elsewhere under it.  The
 * map of topics is used under `lock` everywhere, because any thread adds names.  Nodes and topics are never
 * freed before the client, so pointers to them stay good; their number is bounded by what the application
 * names and the cluster has. */
#ifndef PENSTOCK_CLIENT_CORE_CLUSTER_H
#define PENSTOCK_CLIENT_CORE_CLUSTER_H

#include "client/core/config.h"
#include "client/core/replicas.h"
#include "common/hashmap.h"
#include "common/uuid.h"
#include "protocol/link/channel.h"

/* One connection each, because a broker answers a connection's requests in order: a fetch that waits for data
 * must not keep a produce waiting. */
enum channel_use {
    CHANNEL_CONTROL,
    CHANNEL_PRODUCE,
    CHANNEL_USE_COUNT
}; /* consumers have channels of their own */

struct node {
    int32_t id; /* -1: a bootstrap address */
    char *host;
    uint16_t port;
    char *rack;                                  /* NULL: not told */
    struct channel *channels[CHANNEL_USE_COUNT]; /* NULL until first used */
    unsigned produce_in_flight;                  /* requests, of all producers */
};

struct leader {
    int32_t node_id; /* -1: none */
    int32_t epoch;   /* -1: not told */
    int16_t error;
};

struct topic {
    char *name;
    struct uuid id;   /* zero: not told */
    pst_err_t error;  /* of the topic as a whole, from the last answer */
    unsigned answers; /* answers that spoke of it */
    int32_t partition_count;
    struct leader *leaders;
    struct replicas replicas;
    uint64_t racks;  /* a sum that changes when replicas move to other racks; 0 without client.rack */
    bool known;      /* it exists, as far as the last answers say */
    bool internal;   /* the cluster's own, as __consumer_offsets */
    bool may_create; /* asking for it may create it */

    /* the reactor's */
    int32_t sought_count;     /* partitions that somebody needs a leader of */
    int64_t lacking_since_us; /* it or a leader is missing, and the cluster looks for it; 0: all there */
};

/* On the reactor's thread. */
struct cluster_listener {
    struct list link;
    void (*changed)(struct cluster_listener *listener); /* after every answer */
    /* A broker and this client do not accept each other: see error_is_refusal. */
    void (*refused)(struct cluster_listener *listener, pst_err_t code, const char *text);
};

struct cluster {
    struct channel_env env;
    const struct pst_config *config;
    pthread_mutex_t lock;
    pthread_cond_t changed; /* CLOCK_MONOTONIC; topics, nodes or troubles changed */
    struct hashmap *topics;
    struct node **nodes;
    size_t node_count;
    size_t bootstrap_count; /* the first so many nodes */
    size_t next_node;       /* where to ask next */
    int32_t controller_id;
    char *cluster_id;
    uint64_t answers;                   /* metadata answers so far */
    char trouble[PST_ERROR_TEXT_BYTES]; /* the last failure of a connection; "" since the last success */
    pst_err_t trouble_code;             /* of it */
    /* The trouble's address, when a broker cannot be reached where the others say it is; else NULL.  Answers
     * do not end such trouble before unreachable_until_us. */
    char *unreachable;
    int64_t unreachable_until_us;

    struct list listeners;
    struct timer refresh;
    bool refreshing; /* a request is on its way */
    bool last_was_creating;
    bool again;          /* another one is wanted after it */
    _Atomic bool urgent; /* set with a new name, cleared when it is asked for: no back-off for it */
    int64_t last_asked_us;
    unsigned failures; /* in a row */
    struct mail wake;
    _Atomic bool wake_posted;
};

/* Begins with bootstrap.servers.  PST_ERR_INVALID_CONFIG, PST_ERR_NO_MEMORY.  The client fills in
 * env and config before. */
pst_err_t cluster_cache_open(struct cluster *cluster, struct pst_error *error);
void cluster_cache_close(struct cluster *cluster);

/* Any thread.  The topic, known or not; new names are asked for, and created by that when may_create and
 * allow.auto.create.topics say so.  NULL: out of memory. */
struct topic *cluster_topic(struct cluster *cluster, const char *name, bool may_create);
/* Any thread.  The leader epoch to send for a commit that the application has filled in.  An epoch of 0 may
 * be a field that was never set, and would make the group's next consumer go back to where epoch 0 ended.  So
 * 0 becomes -1 unless the partition is known to be in epoch 0. */
int32_t cluster_commit_epoch(struct cluster *cluster, const struct pst_commit *commit);
/* Any thread.  Metadata is stale: ask soon, but not oftener than retry.backoff.ms. */
void cluster_refresh(struct cluster *cluster);

/* Any thread.  Why brokers cannot be reached at the moment; PST_ERR_NONE: no trouble is known. */
pst_err_t cluster_trouble(struct cluster *cluster, struct pst_error *error);
/* Any thread.  The same if waiting is of no use: none of the brokers asked will have us. */
pst_err_t cluster_refusal(struct cluster *cluster, struct pst_error *error);

/* With the lock.  Somebody needs a broker that cannot be reached where the others say it is. */
bool cluster_lacks_broker(const struct cluster *cluster);

/* Reactor's thread.  NULL: no such broker (yet). */
struct node *cluster_node(const struct cluster *cluster, int32_t id);
/* Reactor's thread.  A node to ask anything: one that is connected if there is one. */
struct node *cluster_any_node(struct cluster *cluster);
/* Reactor's thread.  NULL: out of memory. */
struct channel *cluster_channel(struct cluster *cluster, struct node *node, enum channel_use use);
/* Reactor's thread.  The leader's node; NULL: none known. */
struct node *cluster_leader(struct cluster *cluster, const struct topic *topic, int32_t partition,
                            int32_t *ret_epoch);
/* Reactor's thread.  There is no leader, and somebody needs one.  True: the cluster looks for it by itself,
 * ever more rarely; false: call cluster_refresh, without any lock. */
bool cluster_seeks_leader(struct topic *topic, int32_t partition);
/* Reactor's thread.  A broker's answer named a newer leader (KIP-951). */
void cluster_learn_leader(struct cluster *cluster, struct topic *topic, int32_t partition, int32_t leader_id,
                          int32_t leader_epoch);
/* Reactor's thread.  By topic id; NULL: none. */
struct topic *cluster_topic_by_id(struct cluster *cluster, const struct uuid *id);

#endif
