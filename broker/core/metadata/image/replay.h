/* Applies batches of the metadata log to the next image. A metadata transaction becomes visible at its
 * end, or not at all.
 *
 * Thread: control. */
#ifndef PENSTOCK_BROKER_CORE_METADATA_IMAGE_REPLAY_H
#define PENSTOCK_BROKER_CORE_METADATA_IMAGE_REPLAY_H

#include "broker/core/metadata/image/batch.h"
#include "broker/core/metadata/image/image_change.h"

struct replay {
    int64_t
        snapshot_end; /* the end offset of the snapshot that is read, for metadata_broker.changed_offset */
    struct image_change change;
    bool in_transaction;
    unsigned applied;      /* the number of records that may have changed the image */
    int64_t timestamp_ms;  /* of the last record */
    int16_t kraft_version; /* selects the controllers' election protocol; not part of an image */
    /* Earlier releases wrote records on which Kafka's start fails: version 1 of LeaderChangeMessage, and
     * versions that metadata.version does not allow. */
    bool has_too_new_record;

    void *arg;
    /* Called when a transaction begins. The changes made so far must survive an abort, so the callback
     * finishes them and begins a new change on top of the result. */
    enum pst_status (*settle)(struct replay *replay);
    /* Receives the KRaftVoters record, which lists the quorum's voters. May be NULL. */
    enum pst_status (*read_voters)(void *arg, struct str value, char *reason);
    /* NULL, unless batches were lost. It then replaces record_apply, and a transaction may lack its begin. */
    enum pst_status (*apply_after_gap)(struct image_change *change, struct str value);
};

/* Begins a new change on `base`, and keeps the callbacks and `arg`. After PST_NOMEM the caller must still
 * call image_change_end. */
MUST_CHECK enum pst_status replay_from(struct replay *replay, const struct metadata_image *base);
/* Applies one batch whose CRC was checked. After any failure the caller must abandon the change, and
 * `reason` (METADATA_REASON_MAX bytes) says why. PST_UNSUPPORTED means an unknown record type, version or
 * feature level. */
MUST_CHECK enum pst_status replay_batch(struct replay *replay, const void *batch,
                                        const struct record_batch_info *info, bool from_snapshot,
                                        char *reason);
/* replay_batch as the callback of a reader of snapshots or of the log. `replay` is a struct replay. */
MUST_CHECK enum pst_status replay_on_batch(void *replay, const void *batch,
                                           const struct record_batch_info *info, bool from_snapshot,
                                           char *reason);

#endif
