/* The stored state of a share partition's records: ranges of offsets, as in Kafka's StateBatch.
 * Thread: any. */
#ifndef PENSTOCK_BROKER_CORE_SHARE_SPANS_STATE_BATCH_H
#define PENSTOCK_BROKER_CORE_SHARE_SPANS_STATE_BATCH_H

#include "common/status.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* No log reaches this offset, so sums of valid offsets and counts cannot overflow. */
#define SHARE_OFFSET_MAX (INT64_C(1) << 62)

/* The values are Kafka's. */
enum record_state {
    RECORD_AVAILABLE = 0,
    RECORD_ACQUIRED = 1, /* never stored */
    RECORD_ACKNOWLEDGED = 2,
    RECORD_ARCHIVING = 3, /* its dead letter has not been written yet */
    RECORD_ARCHIVED = 4,
};

/* Why a record is given up. The values are stored. One of them also marks suspects (in_flight.h). */
enum archive_cause {
    CAUSE_UNKNOWN,
    CAUSE_REJECTED,
    CAUSE_EXHAUSTED,
    CAUSE_EXPIRED,
    CAUSE_REMOVED,
    CAUSE_TIMED_OUT, /* exhausted, by the end of its last lock */
    ARCHIVE_CAUSES
};

struct state_batch {
    int64_t first_offset;
    int64_t last_offset;
    int8_t delivery_state; /* enum record_state */
    int16_t delivery_count;

    /* Penstock's tagged fields, which other brokers drop. Without them the rest is still right. */
    int8_t cause;       /* enum archive_cause, of archiving records */
    int64_t due_ms;     /* wall clock: when the lock or the back-off of available records ends; or 0 */
    int32_t wait_ms;    /* from the write to due_ms, so that a clock that is behind cannot make the wait any
                           longer */
    int64_t lock_owner; /* who holds them, in a delivery that delivery_count leaves out; or 0 */
};

/* Copies between struct state_batch and the generated structs, which have the same fields. */
#define STATE_BATCHES_COPY(to, from, count)                                                                  \
    for (int64_t copied = 0; copied < (int64_t)(count); copied++) {                                          \
        (to)[copied].first_offset = (from)[copied].first_offset;                                             \
        (to)[copied].last_offset = (from)[copied].last_offset;                                               \
        (to)[copied].delivery_state = (from)[copied].delivery_state;                                         \
        (to)[copied].cause = (from)[copied].cause;                                                           \
        (to)[copied].due_ms = (from)[copied].due_ms;                                                         \
        (to)[copied].wait_ms = (from)[copied].wait_ms;                                                       \
        (to)[copied].lock_owner = (from)[copied].lock_owner;                                                 \
        (to)[copied].delivery_count = (from)[copied].delivery_count;                                         \
    }

/* Sorted by offset, without overlaps. A zeroed struct is empty; the owner frees `at`. */
struct state_batches {
    struct state_batch *at;
    uint32_t count;
    size_t capacity;
};

bool state_batches_are_valid(int64_t start_offset, const struct state_batch *batches, uint32_t count);

/* Lays valid batches, which may overlap and be in any order, over those of `to`. In an overlap the higher
 * delivery count wins, then the higher state, and then the later batch. Offsets below start_offset are
 * dropped, and equal neighbours are joined. After PST_NOMEM, `to` is unchanged. */
MUST_CHECK enum pst_status state_batches_merge(struct state_batches *to, const struct state_batch *batches,
                                               uint32_t count, int64_t start_offset);

#endif
