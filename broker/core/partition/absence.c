#include "broker/core/partition/absence.h"

#include "broker/core/partition/leader_eligibility.h"

bool absence_has_begun(const struct metadata_partition *partition, const struct metadata_broker *absent)
{
    return absent != NULL && absent->fenced && !replica_is_eligible(partition, absent->id);
}

/* Controllers without eligible leader replicas keep the last leader in the ISR, even through a crash. */
bool absence_may_note(const struct metadata_partition *partition, int32_t broker_id, bool has_lost_records)
{
    return !has_lost_records && partition->leader != METADATA_NO_LEADER &&
           metadata_ids_have(partition->isr, partition->isr_count, broker_id);
}

/* A follower's high watermark lags, so only the log end is sure to lie above all committed records. */
struct absence absence_note(const struct metadata_broker *absent, int64_t metadata_offset,
                            const struct replica_log *log)
{
    return (struct absence){.broker_epoch = absent->epoch,
                            .metadata_offset = metadata_offset,
                            .end_offset = log->end_offset,
                            .last_epoch = replica_log_epoch_below(log, log->end_offset)};
}

/* A broker that was only paused returns with the same epoch. The epoch still matters if the controllers were
 * restored from a backup, and use offsets again. */
bool absence_lasts(const struct absence *absence, const struct metadata_broker *absent)
{
    return absent != NULL && absent->fenced && absent->epoch == absence->broker_epoch &&
           absent->changed_offset <= absence->metadata_offset;
}

bool absence_is_covered(const struct absence *absence, const struct metadata_broker *absent,
                        const struct replica_log *log)
{
    return absence_lasts(absence, absent) &&
           replica_log_reaches(log, absence->end_offset, absence->last_epoch);
}
