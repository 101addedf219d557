/* What an append carries between its checks and its write. */
#ifndef PENSTOCK_BROKER_LOG_APPEND_H
#define PENSTOCK_BROKER_LOG_APPEND_H

#include "broker/log/files/producer_state.h"
#include "broker/log/log.h"
#include "protocol/record_batch.h"

struct append_batch {
    struct log_append *append; /* the caller's; has the outcome */
    uint8_t *bytes;            /* what is written: the caller's, or `owned` */
    uint8_t *owned;            /* malloc'ed: recompressed */
    struct record_batch_info info;
    struct txn_marker marker;
    bool is_marker;
};

/* Everything that can be checked without looking at the log's state; false: append->outcome says why, nothing
 * is owned. No lock. */
bool append_check(const struct log *log, const struct log_config *config, struct log_append *append,
                  struct append_batch *batch);

/* Nothing was appended, for this reason.  `text`: static; NULL: the outcome says it. */
void append_refuse(struct log_append *append, enum append_outcome outcome, const char *text);

/* ---- the steps of an append, for append.c and append_replicated.c.  All under the append_lock ---- */

/* Whether the batch, to be written there, belongs into a new segment; `joined` batches are on their way
 * already. */
bool append_roll_is_due(const struct log *log, const struct record_batch_info *info, int64_t position,
                        int64_t base_offset, unsigned joined);
/* The active segment is open and takes this batch next: a new one where a roll is due. */
MUST_CHECK enum pst_status append_make_room(struct log *log, const struct record_batch_info *info,
                                            int64_t base_offset);
/* The batch that has landed (write.h) becomes visible, and counts for its producer.  Whether flush.messages
 * asks for a flush now. */
bool append_publish(struct log *log, const struct append_batch *batch);
/* So many were published. */
void append_end(struct log *log, int64_t size_bytes, unsigned batches);

#endif
