#include "protocol/groups/consumer_lag.h"

int64_t consumer_first_unread(struct consumer_offsets offsets)
{
    return offsets.committed > offsets.start ? offsets.committed : offsets.start;
}

void consumer_count_gaps(struct consumer_offsets *offsets, const struct offset_gaps *gaps)
{
    offsets->deleted_in_gaps = offset_gaps_within(gaps, offsets->committed, offsets->start);
    offsets->unread_in_gaps = offset_gaps_within(gaps, consumer_first_unread(*offsets), offsets->end);
}

int64_t consumer_lag(struct consumer_offsets offsets)
{
    int64_t first = consumer_first_unread(offsets);

    if (offsets.committed < 0 || offsets.start < 0 || offsets.end < 0)
        return -1;
    return offsets.end > first ? offsets.end - first - offsets.unread_in_gaps : 0;
}

/* Once a member has fetched past a gap, its offsets count as finished, and the reported lag is lower. */
int64_t consumer_share_lag(struct consumer_offsets offsets, int64_t reported_lag)
{
    return reported_lag < offsets.unread_in_gaps ? reported_lag : reported_lag - offsets.unread_in_gaps;
}

/* A group that has read a whole transaction often commits the offset of its marker. After the deletion,
 * nothing tells that marker from a record, so a single offset does not count. */
int64_t consumer_missed(struct consumer_offsets offsets)
{
    int64_t missed;

    if (offsets.committed < 0 || offsets.start <= offsets.committed)
        return 0;
    missed = offsets.start - offsets.committed - offsets.deleted_in_gaps;
    return missed > 1 ? missed : 0;
}

void lag_total_add(struct lag_total *total, struct consumer_offsets offsets)
{
    if (offsets.start < 0 || offsets.end < 0) {
        total->unknown++;
        return;
    }
    total->known++;
    total->missed += consumer_missed(offsets);
    if (offsets.committed >= 0)
        total->records = (total->records < 0 ? 0 : total->records) + consumer_lag(offsets);
    else if (offsets.end > offsets.start)
        total->uncommitted += offsets.end - offsets.start - offsets.unread_in_gaps;
}

const char *lag_verdict(const struct lag_evidence *evidence)
{
    const struct lag_total *total = &evidence->total;
    bool is_recent = evidence->oldest_ms >= 0 && evidence->oldest_ms < LAG_HEALTHY_MS;

    if (evidence->is_paused)
        return "paused";
    if (total->records > 0 && !evidence->has_members)
        return "stopped";
    if (total->records > 0 && evidence->is_retrying)
        return "retrying";
    if (evidence->lacks_topics || (total->records > 0 && evidence->waiting_s >= LAG_STALLED_S))
        return "stalled";
    if (total->uncommitted > 0)
        return "no commits";
    if (total->records > 0 && !is_recent)
        return "behind";
    if (total->missed > 0)
        return "missed records";
    if (total->unknown > 0)
        return "unknown";
    if (total->known > 0)
        return "keeping up";
    return evidence->has_members ? "unknown" : "empty";
}
