/* The format of the second copy of a standalone broker's metadata: a header, a snapshot, and the batches that
 * the log has received since. Any thread. */
#ifndef PENSTOCK_BROKER_CORE_METADATA_FILES_LOCAL_COPY_H
#define PENSTOCK_BROKER_CORE_METADATA_FILES_LOCAL_COPY_H

#include "broker/core/metadata/image/snapshot_file.h"
#include "common/buf.h"

struct segment_position {
    int64_t base; /* of the segment; -1: none */
    int64_t bytes;
};

struct local_copy {
    struct snapshot_id id;
    struct segment_position position; /* where the log ended when the snapshot was taken */
    struct str snapshot;
    struct str batches;
};

void local_copy_encode(const struct local_copy *copy, const char *cluster_id, struct buf *out);
/* Returns false if the header is damaged, or of another version or cluster. The strings point into `file`,
 * and their content is not checked. */
bool local_copy_parse(struct str file, const char *cluster_id, struct local_copy *ret);

#endif
