/* Share sessions: one for each member of a group that fetches from this broker. A session holds the member's
 * partitions, owns the records that it has acquired, and ends with its connection. Owner: the
 * share thread. */
#ifndef PENSTOCK_BROKER_CORE_SHARE_SHARE_SESSION_H
#define PENSTOCK_BROKER_CORE_SHARE_SHARE_SESSION_H

#include "broker/core/share/served_group.h"

/* Of all sessions together. As many again may be unusable: they do not exist, or the member may not read
 * them. A client does not name a partition twice, so the session has to keep those too. */
#define SESSION_PARTITIONS_MAX 1000000u
#define SESSION_UNUSABLE_MIN   100u /* so many always fit into a session */

struct share_request;

struct share_session {
    struct served_group *group;   /* a reference */
    struct work_account *account; /* a reference; that of the user who has opened it */
    uint64_t owner;               /* unique in this process, and never 0 */
    int32_t epoch;                /* that of the next request */
    uint32_t fetch_count;
    bool is_lost;     /* its connection has ended, so a queue's jobs get a back-off when it closes */
    struct list link; /* in the list of its connection */
    struct share_request *parked;
    struct share_timer expiry;        /* runs only for HTTP workers, whose session may have no connection */
    struct partition_key *partitions; /* sorted */
    uint32_t partition_count;
    uint32_t unusable_count; /* of those */
    struct str member_id;
    char text[];
};

/* Returns NULL if there is no such session. */
struct share_session *share_session_find(struct shares *shares, struct str group_id, struct str member_id);
/* If all sessions are taken, returns the newest of the user with the most, provided that this user has at
 * least two more than `user`. Otherwise returns NULL. The caller closes it to make room. */
struct share_session *share_session_to_displace(struct shares *shares, struct str user);
/* Opens a session without partitions. Returns NULL if there are too many sessions or memory runs out. */
struct share_session *share_session_open(struct shares *shares, struct str user, struct str group_id,
                                         struct str member_id);
/* Sets the partitions to a sorted list, which it copies. Returns false, and changes nothing, if there would
 * be too many or memory runs out. */
MUST_CHECK bool share_session_set(struct share_session *session, const struct partition_key *keys,
                                  uint32_t count);
/* Counts so many of the partitions as unusable. Returns false if there are too many; the caller then closes
 * the session. */
MUST_CHECK bool share_session_set_unusable(struct share_session *session, uint32_t count);
/* Returns the monotonic time at which one of the session's locks ends, or 0 if it holds none. */
int64_t share_session_lock_end_ms(const struct share_session *session);
/* Releases the member's records and frees the session, in which no request may be parked. */
void share_session_close(struct share_session *session);

#endif
