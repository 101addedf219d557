/* Reads the batches that one fetch returned for one partition: verifies, filters and decompresses them.
 *
 * Thread: the owner's.  Any thread may release a kept message. */
#ifndef PENSTOCK_CLIENT_CONSUMER_FETCHED_H
#define PENSTOCK_CLIENT_CONSUMER_FETCHED_H

#include "client/include/penstock/penstock.h"
#include "protocol/aborted_filter.h"
#include "protocol/link/frame_ref.h"
#include "protocol/record_fields.h"

/* A reference-counted buffer of decompressed batches.  A consumer reuses one for all its partitions, and
 * replaces it only when it is full of records that are still in use. */
struct inflated;

/* The owner sets the fields of the first group, and zeroes the rest. */
struct fetched {
    const char *topic; /* borrowed */
    int32_t partition;
    uint32_t generation;
    bool checks_crcs;
    bool hides_aborted;
    struct frame_ref *frame; /* owned */
    const uint8_t *at;       /* the batches that have not been opened */
    const uint8_t *end;
    struct aborted_filter aborted; /* owned */
    int64_t next_offset;           /* earlier records are skipped; reading advances it */

    int32_t epoch; /* of the batch that last advanced next_offset */
    struct record_batch_info batch;
    struct record_fields rest; /* the unread records of `batch` */
    int32_t records_left;
    struct inflated *inflated; /* holds the records of the last read, if they were compressed */
    const char *damage;        /* what is wrong with `batch`; NULL if nothing is */
};

/* Reads up to `room` records, which stay valid until the next read or fetched_close.  *buffer starts as NULL.
 * Returns PST_ERR_CORRUPT or PST_ERR_NO_MEMORY only after the records before the error were returned. */
pst_err_t fetched_read(struct fetched *fetched, struct inflated **buffer, struct pst_message *messages,
                       size_t room, size_t *ret_count);
/* Returns a message for pst_message_release that shares its bytes with one from the last read.  Can fail with
 * PST_ERR_NO_MEMORY, or with PST_ERR_INVALID_ARGUMENT if the message points elsewhere. */
pst_err_t fetched_keep(const struct fetched *fetched, const struct pst_message *message,
                       const struct pst_message **ret);
void fetched_close(struct fetched *fetched);
/* Accepts NULL. */
void inflated_drop(struct inflated *inflated);

static inline bool fetched_is_exhausted(const struct fetched *fetched)
{
    return fetched->records_left == 0 && fetched->at == fetched->end && fetched->damage == NULL;
}

#endif
