/* Several brokers that replicate one partition, with simulated time, network and disks.
 *
 * model_broker.c handles messages and metadata as the broker's partitions and fetchers do. model_election.c
 * marks replicas and compares their logs, and model_judge.c checks the invariants. There is one world and one
 * thread. */
#ifndef PENSTOCK_TESTS_SIM_MODEL_WORLD_H
#define PENSTOCK_TESTS_SIM_MODEL_WORLD_H

#include "broker/core/partition/absence.h"
#include "protocol/error_codes.h"
#include "tests/sim/dice.h"
#include "tests/sim/model_controller.h"
#include "tests/sim/model_log.h"

#include <inttypes.h>
#include <stdio.h>

#define REQUEST_MS       3000 /* then the request is resent on another connection */
#define MESSAGES_MAX     256
#define PENDING_ACKS_MAX 512
#define RECORDS_AT_ONCE  16
#define FREE             INT64_MAX
#define CONTROLLER       MODEL_BROKERS_MAX
#define NODES            (MODEL_BROKERS_MAX + 1)

struct model_pending_ack {
    int64_t end_offset;
    int32_t leader_epoch;
    uint64_t history;
};

/* A broker's connection to another node, with one request at a time. */
struct model_connection {
    uint32_t serial; /* of the last request; other responses are stale */
    int64_t sent_ms; /* -1: no request is in flight */
    int64_t wait_until_ms;
};

/* A follower's entry in the leader's fetch session (broker/core/partition/change_set.h). */
struct model_watched {
    bool quiet; /* nothing has changed since this fetch, so the leader skips it */
    struct follower_fetch last_fetch;
    int64_t sent_start;
};

/* What server/replicas/replica_dirs.c and server/replicas/elections.c keep for one replica. The epochs are -1
 * at a start. */
struct model_election {
    struct replica_condition condition;
    int assigned_version; /* the metadata that has this broker's last assignment */
    bool is_settled;      /* the marks of the start are in the metadata, so the broker may be unfenced */
    bool needs_election;
    int32_t waiting_epoch;
    int32_t forced_epoch;
    int32_t verdict_epoch;
    enum replica_verdict verdict;
    int verdict_version; /* the metadata by which the replica was chosen */
    int round_version;   /* the metadata with which the running round began; -1: there is none */
    int32_t asked;       /* replicas that this round has asked */
    struct replica_report reports[MODEL_BROKERS_MAX];
};

/* What server/replicas/absences.c keeps for one partition, by the id of the absent broker. */
struct model_absences {
    bool is_noted[MODEL_BROKERS_MAX];
    struct absence of[MODEL_BROKERS_MAX];
};

struct model_broker {
    int32_t id;
    bool up;      /* the process runs */
    bool started; /* the broker has seen its own registration */
    bool leaving;
    bool failed;          /* its disk has failed */
    uint32_t incarnation; /* counts starts */
    int64_t paused_ms;    /* the broker does nothing until then */
    int64_t starts_ms;
    int64_t tick_ms;
    int64_t epoch;        /* of the broker, -1: not registered */
    int64_t marker_epoch; /* in the clean-shutdown marker; -1: no marker */
    int version;          /* of its metadata */
    int registered_version;
    struct model_log log;
    struct replication replication;
    struct isr_env env;
    int64_t checkpointed_high_watermark;
    int64_t seen_high_watermark;  /* the high watermark at the last invariant check */
    int32_t high_watermark_epoch; /* the leader epoch in which that was set */
    struct model_connection fetching;
    struct model_connection altering;
    struct model_pending_ack pending_acks[PENDING_ACKS_MAX];
    unsigned pending_ack_count;
    struct model_watched watched[MODEL_BROKERS_MAX];
    struct model_election election;
    struct model_absences absences, saved_absences;
    int snapshot_version; /* from which it has read the metadata at its start */
};

enum model_message_kind { FETCH, FETCHED, ENDS, ALTER, ALTERED };

struct model_message {
    enum model_message_kind kind;
    int32_t from;
    int32_t to;
    uint32_t incarnation; /* of the receiver; a restart breaks the connection */
    uint32_t serial;
    struct follower_fetch fetch;
    struct follow_response response;
    int64_t leader_end; /* ENDS */
    uint64_t history;   /* of the leader, up to the fetch offset */
    struct model_record records[RECORDS_AT_ONCE];
    int record_count;
    int64_t broker_epoch;
    struct isr_proposal proposal;
    enum kafka_error error;
    struct model_partition committed;
};

extern struct world {
    struct dice dice;
    uint64_t seed;
    int64_t now_ms;
    bool peace;
    /* penstock.log.durable. No disk is replaced and no election is forced, so nothing excuses a loss. */
    bool is_durable;
    int brokers;
    int64_t session_ms; /* broker.session.timeout.ms */
    int64_t lag_max_ms; /* replica.lag.time.max.ms */
    unsigned crashes;
    uint32_t order;
    uint32_t next_value;
    struct model_controller controller;
    int64_t heartbeat_ms[MODEL_BROKERS_MAX]; /* time of the last heartbeat */
    int64_t proposal_ms[MODEL_BROKERS_MAX];  /* arrival time of the last proposal */
    int64_t link_down_ms[NODES][NODES];      /* the link is down until then */
    struct model_broker broker[MODEL_BROKERS_MAX];
    struct model_message messages[MESSAGES_MAX];
    struct delivery {
        int64_t at_ms; /* FREE: no message */
        uint32_t order;
    } deliveries[MESSAGES_MAX];
    int64_t next_ms; /* no delivery is due earlier */
    /* The records that any replica has exposed to consumers. */
    uint64_t published[MODEL_RECORDS_MAX + 1]; /* the history up to each offset; 0: unknown */
    int64_t published_end;
    int published_in[MODEL_RECORDS_MAX + 1]; /* the metadata version in which each offset was published */
    int64_t acknowledged_end;
    int32_t published_since; /* leader epoch of the last unclean election, which resets these */
    unsigned acknowledged;
    int32_t forced_epoch; /* the last leader epoch in which the operator forced an election */
    /* Some disk has published records that the partition has given up, so no election can keep them all. */
    bool has_forked;
    unsigned compared; /* unclean elections that were judged */
    unsigned covered;  /* those of them that did not wait for an absent replica */
    bool verbose;
} world;

#define TRACE(...)                                                                                           \
    do {                                                                                                     \
        if (world.verbose) {                                                                                 \
            fprintf(stderr, "%8" PRId64 " ", world.now_ms);                                                  \
            fprintf(stderr, __VA_ARGS__);                                                                    \
            fputc('\n', stderr);                                                                             \
        }                                                                                                    \
    } while (0)

/* ---- brokers ---- */

void model_broker_begin(struct model_broker *broker, int32_t id); /* with an empty log, and registered */
void model_broker_tick(struct model_broker *broker);              /* call at tick_ms */
void model_broker_produce(struct model_broker *broker);           /* a client produces to this broker */
void model_broker_sync(struct model_broker *broker);              /* a round of a durable broker ends */
void model_broker_stop(struct model_broker *broker, bool clean);
/* Delivers a message to the controller or to a broker that is not paused. */
void model_deliver(const struct model_message *message);

/* The partition as a broker's metadata has it. */
struct model_view {
    struct metadata_partition partition;
    struct uuid directories[MODEL_BROKERS_MAX];
};
void model_view_of(struct model_view *view, int version);

/* ---- elections ---- */

void model_election_begin(struct model_broker *broker, bool has_lost_records); /* at each start */
void model_election_tick(struct model_broker *broker);
void model_force_election(void); /* as an operator does */

/* ---- invariants: a violation prints the seed and ends the test ---- */

void judge_fails(const char *what, const struct model_broker *broker);
/* Checks that the new leader has every published record that any replica has, unless the election was forced.
 * If it did not wait for a replica, that one may have fetched further records while it was fenced. Only the
 * records that the leader has stay published. In a durable world it must have them all. */
void judge_unclean_election(int32_t leader);
void judge_candidates(void); /* every electable replica has all published records */
void judge_high_watermark(struct model_broker *broker); /* call when the high watermark has moved */
void judge_acknowledged(const struct model_broker *broker, const struct model_pending_ack *ack);

#endif
