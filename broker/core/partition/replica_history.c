#include "broker/core/partition/replica_history.h"

#include "broker/core/log/compaction/compaction.h"
#include "common/minmax.h"

static void note_agreement(struct replica_history *history, int32_t leader_epoch)
{
    history->has_agreed = true;
    history->agreed_epoch = leader_epoch;
}

void replica_history_assign(struct replica_history *history, const struct metadata_partition *assigned,
                            int32_t node_id)
{
    history->is_in_isr = metadata_ids_have(assigned->isr, assigned->isr_count, node_id);
    if (history->is_in_isr)
        history->is_copying = false;
    if (assigned->unclean_epoch > history->unclean_epoch) {
        history->earlier_unclean_epoch =
            (int32_t)max_i64(history->unclean_epoch, assigned->earlier_unclean_epoch);
        history->unclean_epoch = assigned->unclean_epoch;
    }
    if (assigned->loaded_epoch > history->agreed_epoch) /* a snapshot may hide an unclean election */
        history->has_agreed = false;
    if (assigned->leader == node_id)
        note_agreement(history, assigned->leader_epoch);
}

void replica_history_follow(struct replica_history *history, int32_t leader_epoch, bool log_is_empty,
                            int64_t now_ms)
{
    note_agreement(history, leader_epoch);
    if (log_is_empty) {
        history->is_copying = !history->is_in_isr;
        history->copy_epoch = leader_epoch;
        history->copy_began_ms = now_ms;
    } else if (leader_epoch != history->copy_epoch) {
        history->is_copying = false;
    }
}

bool replica_history_is_new_leader(const struct replica_history *history, int32_t leader_epoch)
{
    return !history->has_agreed || history->agreed_epoch != leader_epoch;
}

int64_t replica_history_waiting_tail(const struct replica_history *history, int32_t leader_epoch)
{
    return history->tail.exists && history->tail.leader_epoch == leader_epoch ? history->tail.offset : -1;
}

bool replica_history_lost_election(const struct replica_history *history, int32_t last_epoch)
{
    return history->unclean_epoch > 0 && last_epoch < history->unclean_epoch;
}

/* The leader of next_epoch lacked the tail. If no unclean election lies between the tail and that leader, it
 * had every committed record, whatever elections have followed. */
static bool was_replaced_cleanly(const struct replica_history *history, int32_t last_epoch,
                                 int32_t next_epoch)
{
    return history->earlier_unclean_epoch <= last_epoch && last_epoch < next_epoch &&
           next_epoch < history->unclean_epoch;
}

/* An unclean election leaves only the leader in the ISR, and a replica joins it only without a divergence.
 * So a replica that is still in the ISR has seen only clean elections since its log last agreed. */
enum set_aside_kind replica_history_judge_tail(const struct replica_history *history, int32_t last_epoch,
                                               int32_t next_epoch)
{
    if (replica_history_lost_election(history, last_epoch))
        return was_replaced_cleanly(history, last_epoch, next_epoch) ? SET_ASIDE_UNCERTAIN
                                                                     : SET_ASIDE_COMMITTED;
    return history->is_in_isr && history->has_agreed ? SET_ASIDE_NOTHING : SET_ASIDE_UNCERTAIN;
}

/* A tombstone or a marker stays for delete.retention.ms after the round that removed what it refers to. For
 * a record that this replica has, that round came after the copy began. It also came after the newest record
 * was appended, which its timestamp may overstate by message.timestamp.after.max.ms. And it came after the
 * tombstone was committed; there, half of the retention is left for the difference between the brokers'
 * clocks. */
bool replica_history_may_miss_removal(const struct replica_history *history, const struct log_config *config,
                                      int64_t end_offset, int64_t newest_ms, int64_t now_ms)
{
    int64_t safe_ms = config->delete_retention_ms - config->timestamp_after_max_ms;

    if (history->bound.time_ms > 0 && end_offset >= history->bound.offset &&
        now_ms >= history->bound.time_ms && now_ms - history->bound.time_ms < config->delete_retention_ms / 2)
        return false;
    if (history->is_copying)
        return now_ms - history->copy_began_ms - COMPACTION_WAITS_FOR_REPLICAS_MS >=
               config->delete_retention_ms;
    return safe_ms <= 0 || newest_ms < 0 || now_ms - newest_ms >= safe_ms;
}

bool replica_history_needs_bound(const struct log_config *config)
{
    return config->compact && config->timestamp_after_max_ms > config->delete_retention_ms / 2;
}
