/* Members of consumer groups (KIP-848) for tests of a shard: they do what the coordinator tells them, as
 * clients do.  Test code: a failure of its own calls ends the program. */
#ifndef PENSTOCK_TESTS_SUPPORT_GROUP_READERS_H
#define PENSTOCK_TESTS_SUPPORT_GROUP_READERS_H

#include "broker/group/core/partition_set.h"
#include "tests/support/group_fixture.h"

/* ---- topics ---- */

/* Tells the shard of a topic that is new, has more partitions, or (0) is deleted. */
void topic_set(struct group_fixture *fixture, const char *name, int32_t partitions);
struct uuid topic_id(const struct group_fixture *fixture, const char *name);
void topic_config(struct group_fixture *fixture, const char *group, const char *name, const char *value);
/* Restarts the shard; it knows the same topics. */
void restart_with_topics(struct group_fixture *fixture);
/* Before group_fixture_free: the image is given back. */
void topics_free(struct group_fixture *fixture);

/* ---- members ---- */

struct reader {
    struct group_fixture *fixture;
    const char *group;
    const char *id;
    const char *instance; /* NULL: dynamic */
    const char *topics;   /* "foo bar", "" for none; NULL: not said */
    const char *regex;    /* NULL: not said */
    const char *assignor;
    int32_t rebalance_ms; /* 0: a minute */
    int16_t version;      /* 0: 1 */

    int32_t epoch;
    struct partition_set owned; /* what it works on */
    bool holds_on;              /* it does not give up what it should */
    bool told;                  /* the last answer had an assignment */
    int32_t heartbeat_ms;       /* what the last answer said */
};

/* One heartbeat, with everything when it joins (epoch 0) or `whole`.  Returns the error. */
int16_t reader_beat(struct reader *member);
int16_t reader_change(struct reader *member, const char *topics, const char *regex);
int16_t reader_leave(struct reader *member, int32_t epoch); /* -1 or -2 */
void reader_forget(struct reader *member);                  /* as a client that was fenced */
void reader_free(struct reader *member);
/* Sends heartbeats of all in turn until no answer brings a change. */
void readers_settle(struct reader *members, size_t count);

/* "foo:0-2 bar:0", by name; in a buffer that the next call overwrites. */
const char *reader_owns(const struct reader *member);

/* The group as ConsumerGroupDescribe shows it, one line of JSON; free() it. */
char *group_picture(struct group_fixture *fixture, const char *group);

#endif
