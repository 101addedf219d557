/* Fetches batches from the leader of a partition, as a consumer does.
 *
 * The broker sends the request as itself, so the caller must check permissions. Thread: any that may block.
 */
#ifndef PENSTOCK_BROKER_ADMIN_SEARCH_LEADER_FETCH_H
#define PENSTOCK_BROKER_ADMIN_SEARCH_LEADER_FETCH_H

#include "broker/log/log.h"
#include "common/buf.h"

struct api_env;

struct leader_fetch {
    struct str topic;
    int32_t partition;
    int64_t offset;
    uint32_t length_max; /* the first batch may be longer */
    bool reads_committed;
    /* out, with reads_committed: the aborted transactions that overlap the batches; the caller frees them */
    struct log_aborted_txn *aborted;
    unsigned aborted_count;
};

/* Appends whole batches to `to`, or nothing at the end of the log. Returns PST_OUT_OF_RANGE, PST_NOMEM or
 * PST_FULL, or PST_OFFLINE if no other broker leads the partition or the leader does not serve it. */
MUST_CHECK enum pst_status leader_fetch(const struct api_env *api, struct leader_fetch *fetch,
                                        struct buf *to);

#endif
