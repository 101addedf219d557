/* The state of an append between its checks and its write. */
#ifndef PENSTOCK_BROKER_LOG_APPEND_H
#define PENSTOCK_BROKER_LOG_APPEND_H

#include "broker/log/files/producer_state.h"
#include "broker/log/log.h"
#include "protocol/record_batch.h"

struct append_batch {
    struct log_append *append; /* owned by the caller; receives the outcome */
    uint8_t *bytes;            /* the bytes to write: the caller's, or `owned` */
    uint8_t *owned;            /* the recompressed batch, malloc'ed; or NULL */
    struct record_batch_info info;
    struct txn_marker marker;
    bool is_marker;
};

/* Runs the checks that do not depend on the log's state, without a lock. Returns false if the batch is
 * refused: append->outcome gives the reason, and there is nothing to free. */
bool append_check(const struct log *log, const struct log_config *config, struct log_append *append,
                  struct append_batch *batch);

/* Records that the batch was not appended. `text` is a static string, or NULL if the outcome says enough. */
void append_refuse(struct log_append *append, enum append_outcome outcome, const char *text);

/* ---- steps shared by append.c and append_replicated.c; the caller holds append_lock ---- */

/* Whether a batch that would be written at `position` needs a new segment. `joined` batches precede it in
 * the same write. */
bool append_roll_is_due(const struct log *log, const struct record_batch_info *info, int64_t position,
                        int64_t base_offset, unsigned joined);
/* Opens the active segment for this batch, after rolling if a roll is due. Returns PST_AGAIN after a roll
 * across an offset gap: the batch has to wait until the old segment is sealed. */
MUST_CHECK enum pst_status append_make_room(struct log *log, const struct record_batch_info *info,
                                            int64_t base_offset);
/* Makes a written batch (write.h) visible and updates its producer's state. Returns true if flush.messages
 * requires a flush now. */
bool append_publish(struct log *log, const struct append_batch *batch);
/* Accounts for the batches that one write has published. */
void append_end(struct log *log, int64_t size_bytes, unsigned batches);

#endif
