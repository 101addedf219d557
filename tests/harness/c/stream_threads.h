/* Simulated members of the streams group "g" for shard tests. Any internal failure aborts the program.
 *
 * Subtopology 0 reads the topics "in" and "few", has the changelog "log", and writes the repartition topic
 * "mid". Subtopology 1 reads that. A set of tasks is a mask with a byte for each subtopology. */
#ifndef PENSTOCK_TESTS_SUPPORT_STREAM_THREADS_H
#define PENSTOCK_TESTS_SUPPORT_STREAM_THREADS_H

#include "broker/core/group/streams/streams.h"
#include "tests/harness/c/group_readers.h"

#define ALL_TASKS      0x0f0fu
#define STATEFUL_TASKS 0x000fu

/* Sets up the fixture without delays. "few" gets one partition, and the other topics four. */
void stream_fixture_init(struct group_fixture *fixture);

struct stream_thread {
    struct group_fixture *fixture;
    const char *id;
    const char *instance; /* NULL: it is not static */
    int16_t version;      /* of its heartbeats */
    const char *process;  /* NULL: its id */
    uint16_t port;        /* of its endpoint; 0: none */
    bool holds_on;        /* keeps the tasks that it has */
    bool is_deaf;         /* its responses are lost */

    int32_t epoch;
    int32_t endpoint_epoch;
    unsigned active;
    unsigned standby;

    /* of the last response */
    bool got_tasks;
    unsigned statuses; /* a bit for each code */
    int32_t heartbeat_ms;
    char endpoints[256]; /* "80 in:01 / in:23;" with the active and the standby partitions; "-": not sent */
};

/* Returns the thread's next heartbeat, which a test may change. The next call overwrites it. */
struct streams_group_heartbeat_request *stream_request(const struct stream_thread *thread);
/* Sends the heartbeat and obeys the response: a thread that has left or is fenced drops its tasks. */
enum kafka_error stream_send(struct stream_thread *thread,
                             const struct streams_group_heartbeat_request *request);
enum kafka_error stream_beat(struct stream_thread *thread);
enum kafka_error stream_leave(struct stream_thread *thread);
enum kafka_error stream_stop(struct stream_thread *thread); /* leaves for a restart */
/* Sends heartbeats for all threads in turn until a round writes nothing. */
void streams_settle(struct stream_thread *threads, size_t count);

/* Returns "Dead" if the group does not exist. */
const char *stream_group_state(const struct group_fixture *fixture);

#endif
