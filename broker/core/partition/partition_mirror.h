/* What the mirror may do with the partition of a copy (invariant 20).
 *
 * Each function acts only while this broker leads the partition in `leader_epoch`, and the log's settings
 * have the stage that the function names. Otherwise the outcome is APPEND_STALE_LEADER. APPEND_SUSPENDED,
 * APPEND_NO_SPACE and APPEND_NOMEM mean that the caller should try again later, and so does APPEND_OFFLINE,
 * which a log also has while it waits for its backup.
 *
 * Thread: a worker, one call at a time for a partition. All functions block. */
#ifndef PENSTOCK_BROKER_CORE_PARTITION_PARTITION_MIRROR_H
#define PENSTOCK_BROKER_CORE_PARTITION_PARTITION_MIRROR_H

#include "broker/core/partition/partition.h"

struct mirrored_batches {
    /* The records of a Fetch response. The leader epochs are overwritten in place. Batches that end below the
     * log's end are skipped, and so is a partial batch at the end. Offsets may have gaps, also before the
     * first batch of an empty log. */
    uint8_t *bytes;
    size_t size_bytes;
    int32_t leader_epoch;
    /* out */
    const char *text;   /* static; NULL if the outcome says enough */
    int64_t end_offset; /* of the log, with the batches before the first problem; -1 if it was not reached */
};

/* In MIRROR_STAGE_COPYING: appends the source's batches at their offsets, and waits for no follower. The
 * outcome is APPEND_CORRUPT for a wrong CRC or an old message format, and APPEND_INVALID_RECORD if a batch
 * overlaps the log's end or the batch before it. */
MUST_CHECK enum append_outcome partition_append_mirrored(struct partition *partition,
                                                         struct mirrored_batches *batches);
/* In MIRROR_STAGE_COPYING: if the source's first batch, or its empty log, begins at an `offset` above the
 * log's end, drops all records and producers, and goes on there. A start inside that batch needs
 * partition_raise_start too. The outcome is APPEND_INVALID_RECORD if the log ends higher. */
MUST_CHECK enum append_outcome partition_begin_mirrored(struct partition *partition, int32_t leader_epoch,
                                                        int64_t offset);

/* The copied producers whose ids a producer of this cluster may have too. */
struct shared_producers {
    int64_t id_end;       /* only those below this id; ALL_PRODUCER_IDS if any id may be given out here */
    int64_t first_offset; /* and only those that have written from here on, where the copying began */
};

#define ALL_PRODUCER_IDS INT64_MAX

/* Whether partition_promote may append the record that ends the producers. It reads nothing from the disk. */
bool partition_may_need_reset(struct partition *partition, struct shared_producers shared);

struct partition_promotion {
    size_t aborted_count; /* of the transactions that this call has aborted */
    /* With APPEND_OK: waits until the whole log is synced and replicated. The caller sets `done`. */
    struct pending_ack ack;
};

/* In MIRROR_STAGE_PROMOTING: aborts the open transactions, and appends the record that makes all replicas
 * forget the source's producers (log/files/producer_reset.h). It leaves that record out if it finds that no
 * shared producer has written since the last one, so a second call appends nothing. */
MUST_CHECK enum append_outcome partition_promote(struct partition *partition, int32_t leader_epoch,
                                                 struct shared_producers shared,
                                                 struct partition_promotion *ret);

#endif
