/* Keeps Penstock away from partitions that use Apache Kafka's tiered storage.
 *
 * Penstock would take the first local segment for the start of such a log, and Kafka would then delete the
 * remote segments below it.  Threads: any. */
#ifndef PENSTOCK_BROKER_SERVER_TIERED_STORAGE_H
#define PENSTOCK_BROKER_SERVER_TIERED_STORAGE_H

#include "broker/metadata/image/image.h"
#include "common/buf.h"
#include "common/status.h"

/* Reads the log directories and writes nothing.  PST_UNSUPPORTED: the oldest records of a partition exist
 * only in tiered storage, and a line in `messages` names it.  Blocks. */
MUST_CHECK enum pst_status tiered_storage_check_dirs(const char *const *dirs, unsigned count,
                                                     struct buf *messages);

/* Whether the topic has remote.storage.enable=true. */
bool tiered_storage_is_enabled(const struct metadata_image *image, struct str topic);
/* The same, and if so logs that this broker does not open the topic's replicas. */
bool tiered_storage_refuses(const struct metadata_image *image, struct str topic);

#endif
