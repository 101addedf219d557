/* A shard of the group coordinator with a clock that is moved by hand and a log in memory: requests in,
 * answers out, and a restart whenever a test wants one.  Test code: a failure of its own calls ends the
 * program. */
#ifndef PENSTOCK_TESTS_SUPPORT_GROUP_FIXTURE_H
#define PENSTOCK_TESTS_SUPPORT_GROUP_FIXTURE_H

#include "broker/group/core/group.h"
#include "broker/group/core/table.h"
#include "broker/options/options.h"
#include "common/os/clock.h"
#include "tests/support/manual_clock.h"

#define GROUP_NOW_MS INT64_C(1700000000000)

struct group_fixture {
    struct manual_clock clock;
    struct broker_options options; /* change them as you like */
    struct shard_env env;
    struct shard *shard;
    struct buf log;      /* every batch written, one after the other */
    int64_t log_end;     /* offset of the next record */
    int16_t write_error; /* other than KAFKA_NONE: writes fail with it */
    unsigned writes;
    uint32_t txn_guard;  /* what a transactional write must have, or 0 */
    bool lacks_replicas; /* below min.insync.replicas */
    bool replicas_lag;   /* what is written from now on waits for group_fixture_commit */
    struct list tasks;   /* started; they end when the next wait begins */
    bool tasks_wait;     /* they do not end while this is true */
};

void group_fixture_init(struct group_fixture *fixture);
/* The same for another coordinator's shards. */
void group_fixture_init_kind(struct group_fixture *fixture, const struct shard_kind *kind,
                             const void *context);
void group_fixture_free(struct group_fixture *fixture);
/* The same around a cmocka test whose initial state is the fixture. */
int group_fixture_setup(void **state);
int group_fixture_teardown(void **state);
/* Throws the shard away and loads a new one from the log.  Requests that waited end with NOT_COORDINATOR. */
void group_fixture_restart(struct group_fixture *fixture);
/* Moves the clock; timers run when they are due, not all at the end. */
void group_fixture_wait(struct group_fixture *fixture, int64_t ms);

/* Other replicas have the log up to this offset, which covers the turns up to this one. */
void group_fixture_commit(struct group_fixture *fixture, int64_t end_offset, uint64_t turn);

/* A request and its answer. */
struct asked {
    struct shard_request request;
    const struct message_schema *schema; /* of the response */
    struct arena *arena;
    void *response; /* a decoded copy; NULL: no answer yet, or refused */
    bool sent;      /* it is over */
    int16_t error;  /* of a refusal or a failed write */
};

/* Runs a request to the end of the turn.  `body` must live until it is sent.  Free it with asked_free; one
 * that still waits must end first (restart, timeout). */
struct asked *ask(struct group_fixture *fixture,
                  void (*run)(struct shard *shard, struct shard_request *request), const void *body,
                  int16_t version, const struct message_schema *response_schema);
/* The same with a copy of the body that went over the wire, for requests that may wait. */
struct asked *ask_message(struct group_fixture *fixture,
                          void (*run)(struct shard *shard, struct shard_request *request),
                          const struct message_schema *request_schema, const void *body, int16_t version,
                          const struct message_schema *response_schema);
void asked_free(struct asked *asked);

#endif
