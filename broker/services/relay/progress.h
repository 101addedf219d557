/* The progress record of a waiting partition: a control batch in that partition (README.md has the format).
 * Thread: any. */
#ifndef PENSTOCK_BROKER_SERVICES_RELAY_PROGRESS_H
#define PENSTOCK_BROKER_SERVICES_RELAY_PROGRESS_H

#include "common/uuid.h"
#include "protocol/record_batch_builder.h"

#define PROGRESS_OFFSETS_MAX 4096u

/* It announces one batch for the target, or none, and says that all batches announced before it
 * have arrived. */
struct relay_progress {
    int64_t floor;       /* every record below this offset is delivered, cancelled or moved */
    uint32_t count;      /* of the batch's records; 0: there is no batch, and the other fields mean nothing */
    bool confirms_moves; /* there is no batch either: the offsets are those of valid moved records */
    struct uuid target_id;
    int32_t target_partition;
    int64_t producer_id;
    int32_t base_sequence;
    int64_t *offsets; /* in the order of delivery; borrowed */
};

/* *ret is valid until the builder is reset. May fail with PST_NOMEM. */
MUST_CHECK enum pst_status relay_progress_encode(const struct relay_progress *progress, int64_t now_ms,
                                                 struct record_batch_builder *builder, struct str *ret);
/* Decodes a whole batch of the log; ret->offsets must have room for PROGRESS_OFFSETS_MAX. Errors:
 * - PST_NOT_FOUND: the batch is something else, and *ret is unchanged
 * - PST_UNSUPPORTED: a later version wrote it
 * - PST_CORRUPT, PST_NOMEM */
MUST_CHECK enum pst_status relay_progress_decode(const uint8_t *batch, const struct record_batch_info *info,
                                                 struct relay_progress *ret);

#endif
