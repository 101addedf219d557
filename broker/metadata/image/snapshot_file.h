/* Snapshots of the metadata log as files, "<end offset>-<epoch>.checkpoint".  README.md has the format.
 *
 * Thread: control. */
#ifndef PENSTOCK_BROKER_METADATA_IMAGE_SNAPSHOT_FILE_H
#define PENSTOCK_BROKER_METADATA_IMAGE_SNAPSHOT_FILE_H

#include "broker/metadata/image/batch.h"
#include "common/os/file_ops.h"

#include <stdint.h>

struct snapshot_id {
    int64_t offset; /* of the first record that it does not contain; -1: no snapshot */
    int32_t epoch;  /* of the last one that it does */
};

/* False: the name is not that of a snapshot. */
bool snapshot_file_parse(const char *name, struct snapshot_id *ret);
static inline bool snapshot_is_newer(struct snapshot_id a, struct snapshot_id b)
{
    return a.offset > b.offset || (a.offset == b.offset && a.epoch > b.epoch);
}

/* Gives all batches of a snapshot in memory to the reader.  PST_CORRUPT: damaged, or without its footer. */
MUST_CHECK enum pst_status snapshot_read(const char *bytes, size_t length, md_batch_reader reader, void *arg,
                                         char *reason);
MUST_CHECK enum pst_status snapshot_file_read(const char *dir, struct snapshot_id id, md_batch_reader reader,
                                              void *arg, char *reason);
/* Writes name.part and renames it; `durable`: syncs before and after. */
MUST_CHECK enum pst_status snapshot_file_put(const struct file_ops *files, const char *dir,
                                             struct snapshot_id id, struct str content, bool durable);
/* Drops segments (with their indexes), snapshots and leftovers that the snapshot at `offset` replaces.  Best
 * effort: what remains is skipped by readers and tried again next time. */
void snapshot_file_drop_older(const struct file_ops *files, const char *dir, int64_t offset);

#endif
