/* What a member of a streams group says about itself, in the form of its record: process, rack, endpoint,
 * tags and so on. Thread: the owner only. */
#ifndef PENSTOCK_BROKER_CORE_GROUP_STREAMS_MEMBER_DETAILS_H
#define PENSTOCK_BROKER_CORE_GROUP_STREAMS_MEMBER_DETAILS_H

#include "common/arena.h"

#include "msg/streams_group_member_metadata_log.h"

#define MEMBER_DETAILS_BYTES_MAX 16384 /* of member_details_bytes and the member's id together */

struct streams_group_heartbeat_request;

typedef struct streams_group_member_metadata_value member_details; /* its tags are sorted by key */

extern const member_details member_details_blank;

/* Replaces the fields that the heartbeat has, and always the endpoint of a joining member. They borrow from
 * it and from the arena. Fails with PST_INVALID if two tags have the same key, and with PST_FULL if there are
 * too many tags or the arena is exhausted. */
MUST_CHECK enum pst_status member_details_update(member_details *details,
                                                 const struct streams_group_heartbeat_request *heartbeat,
                                                 struct arena *arena);
bool member_details_equal(const member_details *a, const member_details *b);
/* Compares only what an assignor may use: the process, the rack, the tags and the topology's epoch. */
bool member_details_assign_alike(const member_details *a, const member_details *b);
bool member_details_equal_endpoints(const member_details *a, const member_details *b);
bool member_details_have_tag(const member_details *details, struct str key);
/* Returns the size of a copy. */
size_t member_details_bytes(const member_details *details);
/* Returns a copy in one malloc'ed block, or NULL. It sorts the tags, which Kafka stores in any order. */
member_details *member_details_copy(const member_details *details);

#endif
