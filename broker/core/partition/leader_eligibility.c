#include "broker/core/partition/leader_eligibility.h"

/* The controllers store these ids, so they must never change. */
static const struct uuid mark_ids[] = {
    [MARK_UNAVAILABLE] = {{'p', 'e', 'n', 's', 't', 'o', 'c', 'k', 0, 0, 0, 0, 0, 0, 0, 1}},
    [MARK_FULL] = {{'p', 'e', 'n', 's', 't', 'o', 'c', 'k', 0, 0, 0, 0, 'f', 'u', 'l', 'l'}},
    [MARK_INCOMPLETE] = {{[15] = 2}},
    [MARK_GAPS] = {{'p', 'e', 'n', 's', 't', 'o', 'c', 'k', 0, 0, 0, 0, 0, 0, 0, 3}},
};

struct uuid replica_mark_id(enum replica_mark mark)
{
    return mark_ids[mark];
}

enum replica_mark replica_mark_of(const struct metadata_partition *partition, int32_t broker_id)
{
    struct uuid directory = metadata_replica_directory(partition, broker_id);

    for (enum replica_mark mark = MARK_UNAVAILABLE; mark <= MARK_GAPS; mark++) {
        if (uuid_equal(&directory, &mark_ids[mark]))
            return mark;
    }
    return MARK_NONE;
}

static bool has_electable_follower(const struct metadata_partition *partition, int32_t broker_id)
{
    for (int32_t i = 0; i < partition->isr_count; i++) {
        if (partition->isr[i] != broker_id && replica_mark_of(partition, partition->isr[i]) == MARK_NONE)
            return true;
    }
    return false;
}

bool replica_is_eligible(const struct metadata_partition *partition, int32_t broker_id)
{
    return metadata_ids_have(partition->isr, partition->isr_count, broker_id) ||
           metadata_ids_have(partition->eligible, partition->eligible_count, broker_id);
}

/* ---- the comparison ---- */

static bool has_replica_in_state(const struct metadata_partition *partition,
                                 const struct replica_report *reports, enum replica_state state)
{
    for (int32_t i = 0; i < partition->replica_count; i++) {
        if (reports[i].state == state)
            return true;
    }
    return false;
}

const struct replica_report *replica_awaited(const struct metadata_partition *partition,
                                             const struct replica_report *reports)
{
    for (int32_t i = 0; i < partition->replica_count; i++) {
        if (reports[i].state == REPLICA_ABSENT && !reports[i].is_covered)
            return &reports[i];
    }
    return NULL;
}

static bool is_marked_for_loss(const struct metadata_partition *partition, int32_t broker_id)
{
    enum replica_mark mark = replica_mark_of(partition, broker_id);

    return mark == MARK_INCOMPLETE || mark == MARK_GAPS;
}

/* Without a comparison, a forced election takes a replica that lost records only as the last resort. */
static bool is_worse_by_mark(const struct metadata_partition *partition, int32_t broker_id,
                             const struct replica_report *reports)
{
    if (!is_marked_for_loss(partition, broker_id))
        return false;
    for (int32_t i = 0; i < partition->replica_count; i++) {
        if (reports[i].state != REPLICA_ABSENT && !is_marked_for_loss(partition, partition->replicas[i]))
            return true;
    }
    return false;
}

enum replica_verdict replica_verdict_of(const struct metadata_partition *partition, int32_t broker_id,
                                        const struct replica_report *reports, bool is_forced)
{
    /* The controller elects the last leader without being asked. */
    int32_t last_leader =
        partition->last_eligible_count == 1 ? partition->last_eligible[0] : METADATA_NO_LEADER;
    const struct replica_report *best;

    if (has_replica_in_state(partition, reports, REPLICA_UNABLE))
        return is_forced && !is_worse_by_mark(partition, broker_id, reports) ? VERDICT_CHOSEN
                                                                             : VERDICT_INCOMPARABLE;
    if (has_replica_in_state(partition, reports, REPLICA_SILENT) ||
        has_replica_in_state(partition, reports, REPLICA_UNSETTLED))
        return VERDICT_WAIT;
    if (!is_forced && replica_awaited(partition, reports) != NULL)
        return VERDICT_WAIT;
    best = replica_best(reports, (unsigned)partition->replica_count, last_leader);
    return best != NULL && best->broker_id == broker_id ? VERDICT_CHOSEN : VERDICT_WAIT;
}

bool replica_may_request_election(const struct metadata_partition *partition,
                                  const struct replica_report *reports)
{
    return !has_replica_in_state(partition, reports, REPLICA_SILENT);
}

/* ---- marks ---- */

/* The mark removed the replica from the ISR. If the replica is in the ISR again, it has caught up since. */
static bool has_rejoined_isr(const struct metadata_partition *partition, int32_t broker_id,
                             const struct replica_condition *condition)
{
    return condition->loss == MARK_INCOMPLETE && !condition->is_damaged && !condition->is_unopened &&
           replica_mark_of(partition, broker_id) == MARK_INCOMPLETE && partition->leader != broker_id &&
           metadata_ids_have(partition->isr, partition->isr_count, broker_id);
}

bool replica_loss_is_over(const struct metadata_partition *partition, int32_t broker_id,
                          const struct replica_condition *condition)
{
    if (partition->replica_count == 1)
        return true;
    if (partition->leader != METADATA_NO_LEADER)
        return has_rejoined_isr(partition, broker_id, condition);
    /* Controllers without eligible leader replicas keep the last member in the ISR, marked or not. */
    return condition->verdict == VERDICT_CHOSEN ||
           (condition->has_left_isr && has_rejoined_isr(partition, broker_id, condition));
}

/* Returns true if the controller could elect this replica although another may have more records. */
static bool awaits_comparison(const struct metadata_partition *partition, int32_t broker_id,
                              const struct replica_condition *condition)
{
    /* The controller turns to the eligible leader replicas only if the ISR is empty. */
    if (partition->isr_count > 0 ? metadata_ids_have(partition->isr, partition->isr_count, broker_id)
                                 : replica_is_eligible(partition, broker_id))
        return false;
    /* An unclean election happens in the very step in which the leader is fenced. */
    if (partition->leader != METADATA_NO_LEADER)
        return condition->allows_unclean;
    return condition->verdict == VERDICT_WAIT;
}

/* A full replica leaves the ISR only where that lets writes go on. Transaction markers still need the ISR. */
static bool must_leave_when_full(const struct metadata_partition *partition, int32_t broker_id,
                                 const struct replica_condition *condition)
{
    if (partition->leader == METADATA_NO_LEADER) /* it still serves reads and retention */
        return false;
    if (partition->leader == broker_id)
        return partition->isr_count > condition->min_in_sync && has_electable_follower(partition, broker_id);
    return condition->lacks_room || replica_mark_of(partition, broker_id) != MARK_NONE;
}

enum replica_mark replica_mark_wanted(const struct metadata_partition *partition, int32_t broker_id,
                                      const struct replica_condition *condition)
{
    if (partition->replica_count == 1)
        return MARK_NONE;
    if (condition->loss != MARK_NONE)
        return condition->loss;
    if (condition->is_full && must_leave_when_full(partition, broker_id, condition))
        return MARK_FULL;
    if (condition->is_unopened || awaits_comparison(partition, broker_id, condition))
        return MARK_UNAVAILABLE;
    /* A damaged replica still serves most reads, which is better than no leader. */
    if (!condition->is_damaged || partition->leader == METADATA_NO_LEADER)
        return MARK_NONE;
    if (partition->leader == broker_id)
        return has_electable_follower(partition, broker_id) ? MARK_UNAVAILABLE : MARK_NONE;
    return MARK_UNAVAILABLE;
}

bool replica_is_waiting(const struct metadata_partition *partition, int32_t broker_id,
                        enum replica_mark wanted)
{
    if (partition->leader != METADATA_NO_LEADER || replica_mark_of(partition, broker_id) != wanted)
        return false;
    /* A sole replica needs an election if the last leader has been reassigned away. */
    return partition->replica_count == 1 ? !replica_is_eligible(partition, broker_id) : wanted != MARK_NONE;
}
