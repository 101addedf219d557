/* Simulated members of consumer groups (KIP-848) for shard tests. Like real clients, they follow the
 * coordinator's assignments. Any internal failure aborts the program. */
#ifndef PENSTOCK_TESTS_SUPPORT_GROUP_READERS_H
#define PENSTOCK_TESTS_SUPPORT_GROUP_READERS_H

#include "broker/core/group/core/partition_set.h"
#include "protocol/error_codes.h"
#include "tests/harness/c/group_fixture.h"

/* ---- topics ---- */

/* Creates a topic, adds partitions to it, or deletes it (`partitions` is 0), and notifies the shard. */
void topic_set(struct group_fixture *fixture, const char *name, int32_t partitions);
struct uuid topic_id(const struct group_fixture *fixture, const char *name);
void topic_config(struct group_fixture *fixture, const char *group, const char *name, const char *value);
/* Restarts the shard with the same topics. */
void restart_with_topics(struct group_fixture *fixture);
/* Releases the metadata image. Call it before group_fixture_free. */
void topics_free(struct group_fixture *fixture);

/* ---- members ---- */

struct reader {
    struct group_fixture *fixture;
    const char *group;
    const char *id;
    const char *instance; /* NULL: dynamic */
    const char *topics;   /* "foo bar", or "" for none; NULL: not sent */
    const char *regex;    /* NULL: not sent */
    const char *assignor;
    int32_t rebalance_ms; /* 0: a minute */
    int16_t version;      /* 0: 1 */

    int32_t epoch;
    struct partition_set owned; /* the partitions that the member owns */
    bool holds_on;              /* ignore new assignments, and so revoke nothing */
    bool got_assignment;        /* the last response had an assignment */
    int32_t heartbeat_ms;       /* the interval in the last response */
};

/* Sends one heartbeat, with the full subscription if the member is joining (epoch 0). Returns the error
 * code. */
enum kafka_error reader_beat(struct reader *member);
enum kafka_error reader_change(struct reader *member, const char *topics, const char *regex);
enum kafka_error reader_leave(struct reader *member, int32_t epoch); /* -1 or -2 */
void reader_forget(struct reader *member); /* resets the member like a fenced client */
void reader_free(struct reader *member);
/* Sends heartbeats for all members in turn until no response changes anything. */
void readers_settle(struct reader *members, size_t count);

/* Returns the owned partitions as "foo:0-2 bar:0", sorted by name, in a buffer that the next call
 * overwrites. */
const char *reader_owns(const struct reader *member);

/* Returns the group's ConsumerGroupDescribe response as one line of JSON. The caller frees it. */
char *group_picture(struct group_fixture *fixture, const char *group);

#endif
