/* Idempotency keys of jobs.
 *
 * A job with such a key is sent as a batch of its own. Its producer id is a hash of the key, and its sequence
 * number a checksum of the job. The partition's leader then recognizes a repeat as it does the retry of any
 * idempotent producer, and refuses another job with that key as out of order. The producer state is
 * recovered, replicated and truncated with the log, so the keys need no other storage. Thread: any. */
#ifndef PENSTOCK_PROTOCOL_IDEMPOTENCY_KEY_H
#define PENSTOCK_PROTOCOL_IDEMPOTENCY_KEY_H

#include "common/status.h"
#include "common/str.h"
#include "protocol/record_batch.h"

#include <stdint.h>

#define IDEMPOTENCY_KEY_BYTES_MAX 255
/* A batch is a repeat if its timestamp is less than this much later than that of the stored batch. */
#define IDEMPOTENCY_WINDOW_MS     300000
/* A leader refuses a batch whose timestamp is further from its own clock. */
#define IDEMPOTENCY_SKEW_MS       60000
/* A log keeps a key this long, so that no sender's clock shortens the window of another. */
#define IDEMPOTENCY_KEPT_MS       (IDEMPOTENCY_WINDOW_MS + 2 * IDEMPOTENCY_SKEW_MS)

/* Two ranges of producer ids that controllers never reach. */
#define PRODUCER_ID_SENDER_MASK   (((int64_t)1 << 60) - 1) /* the bits that tell the ids of a range apart */
#define PRODUCER_IDS_OF_OUTBOXES  ((int64_t)2 << 60)       /* random; they expire like a client's */
#define PRODUCER_IDS_OF_KEYS      ((int64_t)3 << 60)

static inline bool producer_id_is_key(int64_t producer_id)
{
    return (producer_id & ~PRODUCER_ID_SENDER_MASK) == PRODUCER_IDS_OF_KEYS;
}

/* What KAFKA_OUT_OF_ORDER_SEQUENCE_NUMBER means for a batch with a key. */
#define IDEMPOTENCY_KEY_IN_USE_TEXT                                                                          \
    "another job was sent with this idempotency key in the last five minutes; repeat that job unchanged, "   \
    "or give this one a key of its own"

/* The hash of a key. A batch has this producer id and the epoch 0. */
struct key_identity {
    int64_t producer_id; /* 0: there is no key */
    int32_t sequence;    /* further bits, which choose a partition and go into key_sequence_of */
};

/* The number of the first write of a job that replaces a delayed one; see struct job_route. */
#define KEY_NUMBER_OF_MARK UINT64_MAX

/* `number` tells the batches of one key apart, and is 0 for the first job. Returns false if out of memory. */
MUST_CHECK bool key_identity_of(struct str key, uint64_t number, struct key_identity *ret);
/* Returns the sequence number for the batch of this record. It does not depend on the header with the name
 * `delay_header`, whose value a sender may compute again for a repeat. */
int32_t key_sequence_of(struct key_identity identity, struct str key, struct str value,
                        const struct record_header *headers, int32_t header_count, const char *delay_header);

#endif
