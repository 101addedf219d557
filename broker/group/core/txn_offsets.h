/* Offsets committed within transactions that are still open: written, but in force only when the transaction
 * is committed.  Thread: the shard's. */
#ifndef PENSTOCK_BROKER_GROUP_CORE_TXN_OFFSETS_H
#define PENSTOCK_BROKER_GROUP_CORE_TXN_OFFSETS_H

#include "broker/group/core/group.h"

MUST_CHECK enum pst_status txn_offsets_put(struct shard *shard, struct group *group, int64_t producer_id,
                                           struct str topic, const struct committed *committed);
/* The producer's transaction has ended.  Committed: its offsets come into force, except where a later commit
 * has replaced them; else they are dropped.  PST_NOMEM. */
MUST_CHECK enum pst_status txn_offsets_settle(struct shard *shard, int64_t producer_id, bool is_committed);
/* Removes the offset from all open transactions: a tombstone means these too. */
void txn_offsets_remove(struct group *group, struct str topic, int32_t partition);
/* Whether an open transaction has committed an offset for this partition. */
bool txn_offsets_are_open(const struct group *group, struct str topic, int32_t partition);
/* Any offset of the topic that an open transaction has committed; NULL: there is none. */
const struct committed *txn_offsets_any(const struct group *group, struct str topic);

#endif
