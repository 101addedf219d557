/* Snapshot files of the metadata log, named "<end offset>-<epoch>.checkpoint". ../README.md describes the
 * format.
 *
 * Thread: control. */
#ifndef PENSTOCK_BROKER_CORE_METADATA_IMAGE_SNAPSHOT_FILE_H
#define PENSTOCK_BROKER_CORE_METADATA_IMAGE_SNAPSHOT_FILE_H

#include "broker/core/metadata/image/batch.h"
#include "common/os/file_ops.h"

#include <stdint.h>

struct snapshot_id {
    int64_t offset; /* of the first record after the snapshot; -1: no snapshot */
    int32_t epoch;  /* of the last record in the snapshot */
};

/* Returns false if `name` is not the name of a snapshot file. */
bool snapshot_file_parse(const char *name, struct snapshot_id *ret);
static inline bool snapshot_is_newer(struct snapshot_id a, struct snapshot_id b)
{
    return a.offset > b.offset || (a.offset == b.offset && a.epoch > b.epoch);
}

/* Passes all batches of an in-memory snapshot to the reader. Fails with PST_CORRUPT if the snapshot is
 * damaged or lacks its footer. */
MUST_CHECK enum pst_status snapshot_read(const char *bytes, size_t length, metadata_batch_reader reader,
                                         void *arg, char *reason);
MUST_CHECK enum pst_status snapshot_file_read(const char *dir, struct snapshot_id id,
                                              metadata_batch_reader reader, void *arg, char *reason);
/* Writes NAME.part and renames it. With `durable`, syncs the file before the rename and the directory
 * after it. */
MUST_CHECK enum pst_status snapshot_file_put(const struct file_ops *files, const char *dir,
                                             struct snapshot_id id, struct str content, bool durable);
/* Deletes the segments (with their indexes), snapshots and leftover files that the snapshot at `offset`
 * replaces. Errors are ignored: readers skip any file that remains, and the next call tries again. */
void snapshot_file_drop_older(const struct file_ops *files, const char *dir, int64_t offset);

#endif
