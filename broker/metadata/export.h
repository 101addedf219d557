/* What controllers have to begin with, so that their cluster has everything that a broker alone has had.
 *
 * Apache Kafka's controllers read the file bootstrap.checkpoint, a snapshot, before their first start. */
#ifndef PENSTOCK_BROKER_METADATA_EXPORT_H
#define PENSTOCK_BROKER_METADATA_EXPORT_H

#include "broker/metadata/image/image.h"
#include "common/buf.h"

#define BOOTSTRAP_FILE "bootstrap.checkpoint"

/* Appends the image as such a snapshot.  Partitions have no leader and features no newer level than the
 * broker needs: it takes the lead when it has joined, as the same node.  Other brokers are left out.
 * PST_NOT_FOUND: the node has never registered; PST_NOMEM, PST_FULL; PST_CORRUPT with `reason`. */
MUST_CHECK enum pst_status metadata_export(const struct metadata_image *image, int32_t node_id,
                                           struct buf *out, struct buf *reason);

#endif
