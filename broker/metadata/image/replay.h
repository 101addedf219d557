/* Batches of the metadata log, as records that change an image.  Metadata transactions become visible at
 * their end, or not at all.
 *
 * Thread: control. */
#ifndef PENSTOCK_BROKER_METADATA_IMAGE_REPLAY_H
#define PENSTOCK_BROKER_METADATA_IMAGE_REPLAY_H

#include "broker/metadata/image/batch.h"
#include "broker/metadata/image/image_change.h"

struct replay {
    struct image_change change;
    bool in_transaction;
    unsigned applied;      /* records that may have changed something */
    int64_t timestamp_ms;  /* of the last record */
    int16_t kraft_version; /* how controllers elect a leader; no image has it */

    void *arg;
    /* A transaction begins: what the change holds must survive its abortion.  Ends with a change that is
     * based on it. */
    enum pst_status (*settle)(struct replay *replay);
    /* The voters of a quorum, as its KRaftVoters record has them.  NULL: they do not matter. */
    enum pst_status (*read_voters)(void *arg, struct str value, char *reason);
};

/* Begins a new change on `base`.  The functions and `arg` stay.  PST_NOMEM: image_change_end is due all the
 * same. */
MUST_CHECK enum pst_status replay_from(struct replay *replay, const struct metadata_image *base);
/* Applies one batch whose CRC was checked.  Any failure leaves the change to be abandoned; `reason` (of
 * MD_REASON_MAX bytes) says why.  PST_UNSUPPORTED: a record, version or feature level we do not know. */
MUST_CHECK enum pst_status replay_batch(struct replay *replay, const void *batch,
                                        const struct record_batch_info *info, bool from_snapshot,
                                        char *reason);

#endif
