#include "broker/core/share/suspects.h"

/* A partition that is loading may turn out to have a running suspect. */
static bool is_suspects_turn_taken(const struct served_group *group)
{
    size_t cursor = 0;
    void *value;

    while (hashmap_next(group->partitions, &cursor, NULL, &value)) {
        const struct share_partition *share = value;

        if (share->flight.admitted > 0 || (share->phase != SHARE_READY && !group->lacks_coordinator))
            return true;
    }
    return false;
}

void suspects_admit(struct share_partition *share, int64_t now_ms)
{
    if (share->flight.suspects == 0)
        return;
    if (is_suspects_turn_taken(share->group))
        share->group->isolation.must_wake_others = true;
    else
        in_flight_admit_suspect(&share->flight);
    in_flight_defer_suspects(&share->flight, now_ms);
}

void suspects_wake(struct share_partition *share)
{
    size_t cursor = 0;
    void *value;

    if (!share->group->isolation.must_wake_others || is_suspects_turn_taken(share->group))
        return;
    share->group->isolation.must_wake_others = false;
    while (hashmap_next(share->group->partitions, &cursor, NULL, &value)) {
        struct share_partition *other = value;

        if (other->phase == SHARE_READY && other->flight.suspects > 0)
            share_partition_wake(other);
    }
}
