/* Unfinished records that a group loses to retention or to a TTL, which become dead letters, and all records
 * that it gives up without a dead letter. They are counted and logged. A member keeps the records that it
 * holds. Thread: the share thread. */
#ifndef PENSTOCK_BROKER_CORE_SHARE_LOSSES_H
#define PENSTOCK_BROKER_CORE_SHARE_LOSSES_H

#include "broker/core/share/share_partition.h"

/* So many removed offsets that the group has never seen get a dead letter at a time; the others are only
 * counted. A group that was away for long would otherwise write millions of letters without content. */
#define REMOVED_LETTERS_MAX 10000

/* Gives up the records below the log start offset. */
void losses_give_up_removed(struct share_partition *share, int64_t log_start);
/* Returns whether a job below share->overdue_end waits for a worker or for a retry. */
bool losses_has_overdue(struct share_partition *share);
/* Sets share->expired_end, with a closed reader that shows expired batches. Fails as that reader does. */
MUST_CHECK enum pst_status losses_find_expired(struct share_partition *share, struct batch_reader *reader);
/* Without a dead letter topic, passes over the offsets below share->expired_end without reading them. */
void losses_skip_expired(struct share_partition *share);
/* Gives up the records below notes.end that are overdue, or past the topic's TTL or their own. Returns false
 * if there are none. */
bool losses_give_up_expired(struct share_partition *share, int64_t wall_ms);

/* Counts records that are gone without a dead letter. */
void losses_add_dropped(struct share_partition *share, enum share_loss_cause cause, int64_t count);
/* Counts those that the in-flight records have dropped since the last call. */
void losses_collect_dropped(struct share_partition *share);

/* Returns when losses_report should be called next (monotonic), or INT64_MAX if there is nothing
 * to report. */
int64_t losses_report_due_ms(const struct share_partition *share);
/* Logs the losses since the last call. */
void losses_report(struct share_partition *share);

#endif
