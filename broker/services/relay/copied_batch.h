/* Builds one batch of a filtered topic from the records in a task's reader. Thread: relay. */
#ifndef PENSTOCK_BROKER_SERVICES_RELAY_COPIED_BATCH_H
#define PENSTOCK_BROKER_SERVICES_RELAY_COPIED_BATCH_H

#include "broker/core/replication/copy_position.h"
#include "broker/services/relay/outgoing.h"
#include "broker/services/relay/task.h"

/* The caller sets the fields "in", and zeroes the rest. */
struct copied_batch {
    /* in */
    struct relay_task *task;
    struct copy_source source;
    struct relay_origin origin;
    int64_t oldest_ms; /* older records are not copied */
    /* Above 0: nothing is copied. The reader stops at this offset, or before a record that is
     * not withheld. */
    int64_t skips_until;

    /* out */
    bool is_on_packer; /* the other results are valid once the task's operation has ended */
    enum pst_status status;
    int32_t count;
    int64_t earliest_ms; /* with a count above 0: the lowest timestamp */
    struct str bytes;    /* with a count above 0; valid until copied_batch_end, or the end of the step */
    /* The batch, or without a count the reader's next record, exceeds the topic's max.message.bytes. */
    bool is_too_large;
    bool is_undecided;    /* the batch ends before a record for which the filter cannot be evaluated */
    bool is_at_tombstone; /* that record is a tombstone without the filter's headers */
    int64_t undecided_offset;
    bool has_selected;       /* the reader has met a record that the filter does not withhold */
    int64_t selected_offset; /* of the first such record */

    /* private */
    size_t bytes_max;
    struct record_batch_builder *builder; /* the batch's own if it goes to the packer */
    bool is_for_queue; /* which would refuse the redrive of a job with headers that schedule it */
    bool needs_packer;
    bool has_large_record; /* the packer adds it */
    struct copy_position last;
    size_t claimed_bytes; /* in the reader's claim */
    int64_t packing_us;
    struct worker_job job;
};

/* Adds the records that match the filter, raises the reader's offset past them, and finishes the batch. If
 * that would take longer than a step, it begins an operation on the packer instead. Returns PST_OK if the
 * batch is full, or the status with which the reader has stopped; the batch has the records up to there. */
MUST_CHECK enum pst_status copied_batch_fill(struct copied_batch *batch, const struct log_config *config,
                                             struct str filter);
/* Frees what the batch holds, and charges the packer's time. Accepts a zeroed batch, or one that
 * has ended. */
void copied_batch_end(struct copied_batch *batch);

#endif
