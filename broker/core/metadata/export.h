/* Exports metadata as a snapshot with which new controllers can start. Apache Kafka's controllers read the
 * snapshot file bootstrap.checkpoint at their first start. Any thread. */
#ifndef PENSTOCK_BROKER_CORE_METADATA_EXPORT_H
#define PENSTOCK_BROKER_CORE_METADATA_EXPORT_H

#include "broker/core/metadata/image/image.h"
#include "broker/core/metadata/image/snapshot_file.h"
#include "common/buf.h"

#define BOOTSTRAP_FILE "bootstrap.checkpoint"

/* Appends the image to `out` as such a snapshot. No partition has a leader, and no feature is at a higher
 * level than the broker needs. The broker regains leadership when it joins with the same node id. Other
 * brokers are omitted. `node_id` is -1 for a restored image, which has no brokers.
 *
 * Fails with PST_NOT_FOUND if the node has never registered, with PST_CORRUPT and a `reason`, or with
 * PST_NOMEM or PST_FULL. */
MUST_CHECK enum pst_status metadata_export(const struct metadata_image *image, int32_t node_id,
                                           struct buf *out, struct buf *reason);

/* Appends the image of a lost quorum as the first snapshot of a new one, and chooses that snapshot's id. The
 * image may be out of date, so all epochs and producer ids are raised, all brokers are fenced, no partition
 * has a leader, only a sole replica counts as in sync, and retention and compaction are paused. `now_ms` is
 * the wall clock. Fails as metadata_export does. */
MUST_CHECK enum pst_status metadata_export_survivor(const struct metadata_image *image, int64_t now_ms,
                                                    struct snapshot_id *ret_id, struct buf *out,
                                                    struct buf *reason);

struct restored_topic {
    const char *name;
    struct uuid id;
    int32_t partition_count; /* at least that of the image; 0 removes the topic */
};

struct metadata_restoration {
    const struct restored_topic *topics; /* all those of the image, and any new ones; removals come first */
    size_t topic_count;
    int32_t node_id;
    struct uuid directory_id;
    int32_t highest_epoch;          /* of all leader epochs that are known to be used */
    struct metadata_config setting; /* is added to the cluster-wide broker settings */
    int64_t now_ms;                 /* the wall clock */
};

/* Appends the image of a backup as the first snapshot of a standalone broker, which is the only replica of
 * every partition. ret_id->epoch is also the leader epoch of all partitions. Producer ids are raised and
 * cleanup is paused as for a survivor. Fails as metadata_export does. */
MUST_CHECK enum pst_status metadata_export_restored(const struct metadata_image *image,
                                                    const struct metadata_restoration *restoration,
                                                    struct snapshot_id *ret_id, struct buf *out,
                                                    struct buf *reason);

/* Appends a snapshot that has only this topic of the image and the internal topics, with the settings of the
 * topic, of the group of the same name and of the cluster. Fails with PST_NOMEM or PST_FULL. */
MUST_CHECK enum pst_status metadata_export_topic(const struct metadata_image *image,
                                                 const struct metadata_topic *topic, struct buf *out);

struct image_change;

/* Appends a snapshot for a new quorum, of `base` and the records that `fill` adds. Both may be NULL. `voters`
 * is an encoded VotersRecord, or null. Fails with PST_NOMEM, PST_FULL or the error of `fill`. */
MUST_CHECK enum pst_status metadata_export_new(const struct metadata_image *base,
                                               enum pst_status (*fill)(struct image_change *change,
                                                                       const void *arg),
                                               const void *arg, struct str voters, struct buf *out);

#endif
