/* A fixture for one group coordinator shard, with a manual clock and an in-memory log. A test sends
 * requests, reads the responses, and can restart the shard at any time. Any internal failure aborts the
 * program. */
#ifndef PENSTOCK_TESTS_SUPPORT_GROUP_FIXTURE_H
#define PENSTOCK_TESTS_SUPPORT_GROUP_FIXTURE_H

#include "broker/core/group/core/group.h"
#include "broker/core/group/core/table.h"
#include "broker/core/options/options.h"
#include "common/os/clock.h"
#include "protocol/error_codes.h"
#include "tests/harness/c/manual_clock.h"

#define GROUP_NOW_MS INT64_C(1700000000000)

struct group_fixture {
    struct manual_clock clock;
    struct broker_options options; /* tests may change these */
    struct shard_env env;
    struct shard *shard;
    struct buf log;               /* all batches written, in order */
    int64_t log_end;              /* offset of the next record */
    enum kafka_error write_error; /* unless KAFKA_NONE, writes fail with this error */
    unsigned writes;
    uint32_t txn_guard;     /* the guard that a transactional write must pass, or 0 */
    bool lacks_replicas;    /* below min.insync.replicas */
    bool replicas_lag;      /* later writes wait for group_fixture_commit */
    struct list tasks;      /* started tasks; they finish in the next group_fixture_wait */
    struct principal *user; /* of later requests; may be NULL */
    unsigned sync_count;    /* of the turns that have asked for a sync, if syncs_at_once */
    bool syncs_at_once;     /* such a turn needs no group_fixture_commit */
    bool tasks_wait;        /* while true, tasks do not finish */
};

void group_fixture_init(struct group_fixture *fixture);
/* Like group_fixture_init, for another kind of coordinator. */
void group_fixture_init_kind(struct group_fixture *fixture, const struct shard_kind *kind,
                             const void *context);
void group_fixture_free(struct group_fixture *fixture);
/* cmocka setup and teardown for a test whose initial state is the fixture. */
int group_fixture_setup(void **state);
int group_fixture_teardown(void **state);
/* Discards the shard and loads a new one from the log. Pending requests fail with NOT_COORDINATOR. */
void group_fixture_restart(struct group_fixture *fixture);
/* Advances the clock, running each timer at its deadline. */
void group_fixture_wait(struct group_fixture *fixture, int64_t ms);

/* Reports that the log is replicated up to `end_offset`, which covers all turns up to `turn`. */
void group_fixture_commit(struct group_fixture *fixture, int64_t end_offset, uint64_t turn);

/* A request and its response. */
struct fixture_call {
    struct shard_request request;
    const struct message_schema *schema; /* of the response */
    struct arena *arena;
    void *response;         /* a decoded copy; NULL if pending or failed */
    bool sent;              /* the request has completed */
    enum kafka_error error; /* set if the request was rejected or its write failed */
};

/* Runs a request until the end of the turn. `body` must stay valid until the request completes. Free the
 * result with fixture_call_free; a pending request must complete first (by a restart or a timeout). */
struct fixture_call *fixture_run(struct group_fixture *fixture,
                                 void (*run)(struct shard *shard, struct shard_request *request),
                                 const void *body, int16_t version,
                                 const struct message_schema *response_schema);
/* The same, but encodes and decodes `body` to copy it. For requests that may stay pending. */
struct fixture_call *fixture_run_copy(struct group_fixture *fixture,
                                      void (*run)(struct shard *shard, struct shard_request *request),
                                      const struct message_schema *request_schema, const void *body,
                                      int16_t version, const struct message_schema *response_schema);
void fixture_call_free(struct fixture_call *call);

#endif
