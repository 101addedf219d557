/* When other users have filled the memory for the state of share groups and streams groups, a user who holds
 * little of it may still get some. Thread: any. */
#ifndef PENSTOCK_BROKER_CORE_QUOTA_STATE_RESERVE_H
#define PENSTOCK_BROKER_CORE_QUOTA_STATE_RESERVE_H

#include "common/os/memory_budget.h"

/* Returns how many bytes each user may hold, however much the others hold. */
static inline int64_t small_user_bytes(void)
{
    return memory_state_limit() / 16;
}

/* Many such users can take the state past its limit, and so can many share partitions, because each keeps a
 * few records in flight. */
static inline bool is_state_far_past_limit(void)
{
    return memory_state_used() > 2 * memory_state_limit();
}

#endif
