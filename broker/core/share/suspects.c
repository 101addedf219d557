#include "broker/core/share/suspects.h"

/* The sums over a group's partitions on this broker. */
struct suspect_sums {
    int64_t running, running_suspects, admitted, repeated;
    bool is_loading; /* a partition may turn out to have more */
};

static struct suspect_sums sum_suspects(const struct served_group *group)
{
    struct suspect_sums sums = {0};
    size_t cursor = 0;
    void *value;

    while (hashmap_next(group->partitions, &cursor, NULL, &value)) {
        const struct share_partition *share = value;

        sums.running += share->flight.by_state[RECORD_ACQUIRED];
        sums.running_suspects += share->flight.running_suspects;
        sums.admitted += share->flight.admitted;
        sums.repeated += share->flight.repeated_suspects;
        sums.is_loading |= share->phase != SHARE_READY && !group->lacks_coordinator;
    }
    return sums;
}

/* Each crash makes new suspects. They wait for the repeated ones, so that the search among those ends. */
void suspects_admit(struct share_partition *share)
{
    struct suspect_sums sums;

    if (share->flight.suspects == 0)
        return;
    sums = sum_suspects(share->group);
    if (sums.is_loading)
        share->group->isolation.must_wake_others = true;
    else if (sums.repeated == 0)
        in_flight_admit_suspects(&share->flight, SPAN_SUSPECT, INT64_MAX);
    else
        in_flight_admit_suspects(&share->flight, SPAN_REPEATED_SUSPECT,
                                 1 + share->group->isolation.cleared - sums.admitted);
}

void suspects_note_acquisition(struct served_group *group, bool has_last_delivery, bool has_suspect)
{
    struct crash_isolation *isolation = &group->isolation;
    struct suspect_sums sums;

    isolation->runs_alone = false;
    if (!group->is_queue || !(has_last_delivery || has_suspect))
        return;
    sums = sum_suspects(group);
    isolation->runs_alone = sums.running == 1;
    if (has_suspect)
        isolation->is_only_suspect = sums.running_suspects == 1;
}

void suspects_wake(struct share_partition *share)
{
    size_t cursor = 0;
    void *value;

    if (!share->group->isolation.must_wake_others || sum_suspects(share->group).is_loading)
        return;
    share->group->isolation.must_wake_others = false;
    while (hashmap_next(share->group->partitions, &cursor, NULL, &value)) {
        struct share_partition *other = value;

        if (other->phase == SHARE_READY && other->flight.suspects > 0)
            share_partition_wake(other);
    }
}
