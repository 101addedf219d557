/* Several brokers that replicate one partition, in a world where time, network and disks are models.
 *
 * model_broker.c does with messages and metadata what the broker's partitions and fetchers do; model_judge.c
 * says what must never happen.  One world, one thread. */
#ifndef PENSTOCK_TESTS_SIM_MODEL_WORLD_H
#define PENSTOCK_TESTS_SIM_MODEL_WORLD_H

#include "tests/sim/dice.h"
#include "tests/sim/model_controller.h"
#include "tests/sim/model_log.h"

#include <inttypes.h>
#include <stdio.h>

#define REQUEST_MS      3000 /* then it is sent again, on another connection */
#define MESSAGES_MAX    256
#define PROMISES_MAX    512
#define RECORDS_AT_ONCE 16
#define FREE            INT64_MAX
#define CONTROLLER      MODEL_BROKERS_MAX
#define NODES           (MODEL_BROKERS_MAX + 1)

struct model_promise {
    int64_t end_offset;
    int32_t leader_epoch;
    uint64_t history;
};

/* Of a broker to another node, one at a time. */
struct model_line {
    uint32_t serial; /* of the last request: other answers are late */
    int64_t sent_ms; /* -1: none is under way */
    int64_t wait_until_ms;
};

/* What a leader's fetch session has of a follower (broker/partition/change_set.h). */
struct model_watched {
    bool quiet; /* nothing has happened since it said this: the leader does not look at it */
    struct follower_fetch said;
    int64_t told_start;
};

struct model_broker {
    int32_t id;
    bool up;      /* the process runs */
    bool started; /* it has seen its registration */
    bool leaving;
    bool failed;       /* its disk */
    uint32_t life;     /* counts starts */
    int64_t paused_ms; /* until then nothing happens in it */
    int64_t starts_ms;
    int64_t tick_ms;
    int64_t epoch;        /* of the broker, -1: not registered */
    int64_t marker_epoch; /* what the marker of a clean stop says, -1: there is none */
    int version;          /* of the metadata it knows */
    int registered_version;
    struct model_log log;
    struct replication replication;
    struct replication_env env;
    int64_t checkpointed_mark;
    int64_t seen_mark;  /* by the judge */
    int32_t mark_epoch; /* under which it was set */
    struct model_line fetching;
    struct model_line altering;
    struct model_promise promises[PROMISES_MAX];
    unsigned promise_count;
    struct model_watched watched[MODEL_BROKERS_MAX];
};

enum model_message_kind { FETCH, FETCHED, ENDS, ALTER, ALTERED };

struct model_message {
    enum model_message_kind kind;
    int32_t from;
    int32_t to;
    uint32_t life; /* of the receiver: a connection dies with either end */
    uint32_t serial;
    struct follower_fetch fetch;
    struct follow_answer answer;
    int64_t leader_end; /* ENDS */
    uint64_t history;   /* of the leader up to the offset that was asked for */
    struct model_record records[RECORDS_AT_ONCE];
    int record_count;
    int64_t broker_epoch;
    struct isr_proposal proposal;
    int16_t error;
    struct model_partition committed;
};

extern struct world {
    struct dice dice;
    uint64_t seed;
    int64_t now_ms;
    bool peace;
    int brokers;
    int64_t session_ms; /* broker.session.timeout.ms */
    int64_t lag_max_ms; /* replica.lag.time.max.ms */
    unsigned crashes;
    uint32_t order;
    uint32_t next_value;
    struct model_controller controller;
    int64_t heard_ms[MODEL_BROKERS_MAX]; /* the last heartbeat */
    int64_t asked_ms[MODEL_BROKERS_MAX]; /* when the last proposal arrives */
    int64_t cut_ms[NODES][NODES];        /* until then nothing gets through */
    struct model_broker broker[MODEL_BROKERS_MAX];
    struct model_message messages[MESSAGES_MAX];
    struct delivery {
        int64_t at_ms; /* FREE: no message */
        uint32_t order;
    } deliveries[MESSAGES_MAX];
    int64_t next_ms; /* no delivery is due before */
    /* What some replica has shown to consumers. */
    uint64_t published[MODEL_RECORDS_MAX + 1]; /* the history up to each offset; 0: nobody has told */
    int64_t published_end;
    int64_t acknowledged_end;
    int32_t published_since; /* leader epoch: an unclean election makes a new beginning */
    unsigned acknowledged;
    bool verbose;
} world;

#define TELL(...)                                                                                            \
    do {                                                                                                     \
        if (world.verbose) {                                                                                 \
            fprintf(stderr, "%8" PRId64 " ", world.now_ms);                                                  \
            fprintf(stderr, __VA_ARGS__);                                                                    \
            fputc('\n', stderr);                                                                             \
        }                                                                                                    \
    } while (0)

/* ---- brokers ---- */

void model_broker_begin(struct model_broker *broker, int32_t id); /* with an empty log, and registered */
void model_broker_tick(struct model_broker *broker);              /* when tick_ms has come */
void model_broker_produce(struct model_broker *broker);           /* a client that takes it for the leader */
void model_broker_stop(struct model_broker *broker, bool clean);
/* Takes a message that has come: in the controller, or in a broker that is not paused. */
void model_deliver(const struct model_message *message);

/* ---- the judge: ends the test, and prints the seed ---- */

void judge_fails(const char *what, const struct model_broker *broker);
/* To be called when metadata is heard: an unclean election makes a new beginning. */
void judge_begins_anew(void);
void judge_candidates(void);                  /* whoever may be elected has all that anybody was shown */
void judge_mark(struct model_broker *broker); /* it has moved */
void judge_acknowledged(const struct model_broker *broker, const struct model_promise *promise);

#endif
