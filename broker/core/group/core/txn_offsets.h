/* Offsets committed in open transactions. They are in the log, but take effect only when the transaction
 * commits. Thread: the shard's. */
#ifndef PENSTOCK_BROKER_CORE_GROUP_CORE_TXN_OFFSETS_H
#define PENSTOCK_BROKER_CORE_GROUP_CORE_TXN_OFFSETS_H

#include "broker/core/group/core/group.h"

MUST_CHECK enum pst_status txn_offsets_put(struct shard *shard, struct group *group, int64_t producer_id,
                                           struct str topic, const struct committed *committed);
/* Ends the producer's transaction. On a commit its offsets take effect, except where a later offset commit
 * has replaced them; on an abort they are dropped. May return PST_NOMEM. */
MUST_CHECK enum pst_status txn_offsets_settle(struct shard *shard, int64_t producer_id, bool is_committed);
/* Removes the offset from all open transactions, because a tombstone applies to them too. */
void txn_offsets_remove(struct group *group, struct str topic, int32_t partition);
/* Returns true if an open transaction has committed an offset for this partition. */
bool txn_offsets_are_open(const struct group *group, struct str topic, int32_t partition);
/* Returns any offset of the topic that an open transaction has committed, or NULL if there is none. */
const struct committed *txn_offsets_any(const struct group *group, struct str topic);

#endif
