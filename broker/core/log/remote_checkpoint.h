/* What a log cannot read from its own segments once the oldest are only in the object store: where it starts,
 * and the leader epochs of that part.
 *
 * The file is text: a line with the CRC-32C of the rest, a line each for the version (0) and the start
 * offset, and then the epochs in the format of epoch_cache.h. Threads: any. */
#ifndef PENSTOCK_BROKER_CORE_LOG_REMOTE_CHECKPOINT_H
#define PENSTOCK_BROKER_CORE_LOG_REMOTE_CHECKPOINT_H

#include "broker/core/log/files/epoch_cache.h"
#include "broker/core/log/files/listing.h"

#define REMOTE_CHECKPOINT_BYTES_MAX (4u << 20)

/* Initializes `to`, whose status shows a failure. Leaves out the epochs from local_start on. */
void remote_checkpoint_encode(int64_t start_offset, int64_t local_start, const struct epoch_cache *epochs,
                              struct buf *to);
/* Fails with PST_CORRUPT or PST_NOMEM. */
MUST_CHECK enum pst_status remote_checkpoint_parse(struct str text, int64_t *ret_start,
                                                   struct epoch_cache *epochs);

#endif
