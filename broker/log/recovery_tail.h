/* Keeps recovery from destroying the batches after a bad one.
 *
 * Threads: the caller is opening the log. Both functions block. */
#ifndef PENSTOCK_BROKER_LOG_RECOVERY_TAIL_H
#define PENSTOCK_BROKER_LOG_RECOVERY_TAIL_H

#include "broker/log/log_internal.h"
#include "protocol/record_batch.h"

/* Whether the batch at `position`, whose CRC does not match, has changed after its sync and has a header that
 * recovery can go on with. */
bool recovery_can_keep_batch(const struct segment *segment, int64_t position,
                             const struct record_batch_info *batch, int64_t recovery_point);

/* Sets aside the batches that follow the bad bytes at `position` of segment `index`, together with the later
 * segments. The log is about to end at end_offset. A failure is only logged. */
void recovery_save_tail(struct log *log, unsigned index, int64_t position, int64_t end_offset);

#endif
