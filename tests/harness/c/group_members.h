/* Test helpers for members of classic groups: join, sync, heartbeat and leave, each in one call. Any
 * internal failure aborts the program. */
#ifndef PENSTOCK_TESTS_SUPPORT_GROUP_MEMBERS_H
#define PENSTOCK_TESTS_SUPPORT_GROUP_MEMBERS_H

#include "tests/harness/c/group_fixture.h"

#include "msg/join_group.h"
#include "msg/leave_group.h"
#include "msg/sync_group.h"
#include "protocol/error_codes.h"

struct joining {
    const char *group;    /* NULL: "g" */
    const char *member;   /* NULL: "" */
    const char *instance; /* NULL: dynamic */
    const char *type;     /* NULL: "consumer" */
    const char *offers;   /* "name=metadata name=metadata"; NULL: "range=t" */
    int32_t session_ms;   /* 0: 10000 */
    int32_t rebalance_ms; /* 0: 60000 */
    int16_t version;      /* 0: 9 */
};

/* Sends JoinGroup, which may stay pending. The response is a join_group_response. */
struct fixture_call *join(struct group_fixture *fixture, struct joining joining);
/* Returns the error code of a completed JoinGroup, and frees the request. */
enum kafka_error join_error(struct fixture_call *call);

struct member {
    char id[96];
    char leader[96];
    int32_t generation;
    int32_t member_count; /* only the leader receives the member list */
    bool skip_assignment;
};

/* Returns the result of a JoinGroup that must have succeeded, and frees the request. */
struct member joined(struct fixture_call *call);
/* Joins as a new dynamic member: obtains a member id, then joins with it. */
struct fixture_call *join_with_id(struct group_fixture *fixture, struct joining joining, char ret_id[96]);

/* The leader passes `assignments` as "member=bytes member=bytes"; a follower passes NULL. */
struct fixture_call *sync_group(struct group_fixture *fixture, const char *group, const struct member *member,
                                const char *assignments);
enum kafka_error sync_error(struct fixture_call *call);
/* Returns the assignment in a buffer that the next call overwrites, and frees the request. */
const char *synced(struct fixture_call *call);

enum kafka_error heartbeat(struct group_fixture *fixture, const char *group, const struct member *member);
enum kafka_error leave(struct group_fixture *fixture, const char *group, const char *member,
                       const char *instance);

/* Forms a stable group "g" of `count` dynamic members. The first is the leader; member i is assigned "i". */
void stable_group(struct group_fixture *fixture, struct member *members, int count);
/* Returns the state that DescribeGroups reports. */
const char *group_state(struct group_fixture *fixture, const char *group);

#endif
