/* The state of an append between its checks and its write. */
#ifndef PENSTOCK_BROKER_CORE_LOG_APPEND_H
#define PENSTOCK_BROKER_CORE_LOG_APPEND_H

#include "broker/core/log/files/producer_state.h"
#include "broker/core/log/log.h"
#include "common/os/memory_budget.h"
#include "protocol/record_batch.h"

#define USUAL_APPEND_BYTES (4u << 20) /* an append that needs no more memory never waits for readers */

struct append_batch {
    struct log_append *append; /* owned by the caller; receives the outcome */
    uint8_t *bytes;            /* the bytes to write: the caller's, or `owned` */
    uint8_t *owned;            /* the recompressed batch, malloc'ed; or NULL */
    struct memory_claim claim; /* for `owned` */
    size_t inflated_bytes;     /* of a client's records, once they are checked */
    struct record_batch_info info;
    struct txn_marker marker;
    bool is_marker;
    bool needs_rewrite; /* see protocol/record_check.h */
};

static inline enum compress_codec append_batch_codec(const struct append_batch *batch)
{
    return (enum compress_codec)(batch->info.attributes & RECORD_BATCH_CODEC_MASK);
}

/* Runs the checks that do not depend on the log's state, without a lock. Returns false if the batch is
 * refused: append->outcome gives the reason, and there is nothing to free. */
bool append_check(const struct log *log, const struct log_config *config, struct log_append *append,
                  struct append_batch *batch);
/* Gives a checked batch the topic's codec. Returns false like append_check. */
bool append_recompress(const struct log_config *config, struct append_batch *batch);
/* The same for a batch with needs_rewrite, whose records also pass through the topic's check. */
bool append_rewrite(const struct log_config *config, struct append_batch *batch);
void append_batch_free(struct append_batch *batch);

/* Refuses a well-formed batch whose records the broker could not hold in memory. */
void append_refuse_for_memory(struct log_append *append, enum pst_status status);
/* Records that the batch was not appended. `text` is a static string, or NULL if the outcome says enough. */
void append_refuse(struct log_append *append, enum append_outcome outcome, const char *text);

/* Returns the outcome and the text for a failed step. An I/O error takes the log offline. */
enum append_outcome append_fail(struct log *log, enum pst_status status, const char **ret_text);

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
