/* Counts the memory of the streams groups of all shards, in all and for each user. It counts as state in the
 * memory budget, and leaves a part of that to share groups.
 *
 * Threads: any. A charge belongs to the shard of its group. */
#ifndef PENSTOCK_BROKER_CORE_GROUP_STREAMS_STREAMS_MEMORY_H
#define PENSTOCK_BROKER_CORE_GROUP_STREAMS_STREAMS_MEMORY_H

#include "protocol/access/principal.h"

/* The memory of one group. A zeroed charge is empty. */
struct streams_charge {
    /* private */
    int64_t bytes;
    struct work_account *user; /* NULL: no member has sent a request since the group was loaded */
};

/* In the order in which they are refused as memory fills up. */
enum streams_growth {
    STREAMS_NEW_GROUP,
    STREAMS_NEW_WORK, /* a member, or the first tasks of a group */
    STREAMS_MORE_TASKS,
};

/* Counts more bytes, or fewer. */
void streams_charge_add(struct streams_charge *charge, int64_t bytes);

static inline int64_t streams_charge_bytes(const struct streams_charge *charge)
{
    return charge->bytes;
}

/* Makes this user pay for the group, unless the group has one already. NULL is the anonymous user. */
void streams_charge_adopt(struct streams_charge *charge, const struct principal *user);
/* Releases the user of a charge that has no bytes any more. */
void streams_charge_end(struct streams_charge *charge);

/* Returns true if the group may grow by `bytes`. `charge` is NULL for a new group. `user` is the one who
 * would adopt it. */
bool streams_memory_allows(const struct streams_charge *charge, const struct principal *user,
                           enum streams_growth growth, int64_t bytes);
/* Returns true if data that the group can run without, such as a description, may grow from `old_bytes` to
 * `new_bytes`. The user adopts the group first, or else the growth of many groups would count for nobody. */
bool streams_memory_allows_optional(struct streams_charge *charge, const struct principal *user,
                                    size_t old_bytes, size_t new_bytes);
/* Returns how many bytes the groups must give up to leave a quarter of the room for new groups free; 0 or
 * less if none. */
int64_t streams_memory_excess(void);

#endif
