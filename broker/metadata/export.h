/* Exports the metadata of a standalone broker, so that new controllers can start with it. Apache Kafka's
 * controllers read the snapshot file bootstrap.checkpoint at their first start. */
#ifndef PENSTOCK_BROKER_METADATA_EXPORT_H
#define PENSTOCK_BROKER_METADATA_EXPORT_H

#include "broker/metadata/image/image.h"
#include "common/buf.h"

#define BOOTSTRAP_FILE "bootstrap.checkpoint"

/* Appends the image to `out` as such a snapshot. No partition has a leader, and no feature is at a higher
 * level than the broker needs. The broker regains leadership when it joins with the same node id. Other
 * brokers are omitted.
 *
 * Fails with PST_NOT_FOUND if the node has never registered, with PST_CORRUPT and a `reason`, or with
 * PST_NOMEM or PST_FULL. */
MUST_CHECK enum pst_status metadata_export(const struct metadata_image *image, int32_t node_id,
                                           struct buf *out, struct buf *reason);

struct image_change;

/* Appends a snapshot for a new cluster. `fill` adds its records, and may be NULL. `voters` is an encoded
 * VotersRecord, or null. Fails with PST_NOMEM, PST_FULL or the error of `fill`. */
MUST_CHECK enum pst_status metadata_export_new(enum pst_status (*fill)(struct image_change *change,
                                                                       const void *arg),
                                               const void *arg, struct str voters, struct buf *out);

#endif
