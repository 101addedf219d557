/* Finds the extent of a bad batch in the middle of a segment, so that recovery can go on after it.
 *
 * Threads: for recovery, while no other thread uses the segment, whose file is open. The functions block. */
#ifndef PENSTOCK_BROKER_CORE_LOG_FILES_BAD_BATCH_H
#define PENSTOCK_BROKER_CORE_LOG_FILES_BAD_BATCH_H

#include "broker/core/log/files/segment.h"
#include "protocol/record_batch.h"

struct bad_batch {
    int64_t end_position; /* of the next intact batch */
    int64_t end_offset;   /* the base offset of that batch */
    bool begins_with_zeros;
    bool is_one_data_batch;          /* the bad bytes are one batch, which is no marker */
    struct record_batch_info header; /* of that batch, with the offsets and the size that it should have */
};

/* Examines the bad bytes at `position`, where a batch with `offset` should be. Returns PST_CORRUPT if no
 * intact batch follows, or PST_NOMEM.
 *
 * The value of a record can look like a batch. So unless the bad batch is known to have been complete, its
 * own length must lead to the next one. */
MUST_CHECK enum pst_status bad_batch_measure(const struct segment *segment, int64_t position, int64_t offset,
                                             bool was_complete, struct bad_batch *ret);

/* The CRC covers neither a batch's base offset nor its leader epoch. Returns true if one of them is above the
 * expected value, and the next batch contradicts that. */
bool bad_batch_has_jumped(const struct segment *segment, int64_t position,
                          const struct record_batch_info *batch, int64_t offset, int32_t epoch_max);

#endif
