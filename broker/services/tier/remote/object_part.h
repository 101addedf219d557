/* Downloads and checks one part of an object: its tail, or a chunk.
 *
 * A chunk's file has no name, so it disappears with its last descriptor, also after a crash.
 * Thread: the owner; the calls block. Any thread may read a downloaded part. */
#ifndef PENSTOCK_BROKER_SERVICES_TIER_REMOTE_OBJECT_PART_H
#define PENSTOCK_BROKER_SERVICES_TIER_REMOTE_OBJECT_PART_H

#include "broker/core/log/files/segment.h"
#include "broker/core/log/files/tier_object.h"
#include "common/store/store.h"

struct chunk_batch {
    int64_t next_offset;
    int64_t max_timestamp_ms;
    uint32_t position; /* in the chunk's file */
    uint32_t size_bytes;
};

struct object_part {
    /* in */
    const char *key;
    struct tier_object object;
    struct tier_chunk chunk; /* zeroed for the tail */
    /* out, of a tail; it has neither the snapshot nor the epochs */
    struct tier_tail tail;
    /* out, of a chunk */
    struct segment *file;
    bool is_in_memory;
    struct chunk_batch *batches;
    size_t batch_count;
    size_t batch_capacity;
};

/* Makes the file for a chunk in `dir`, or in memory if that is NULL. Returns PST_NOSPACE if the disk is
 * nearly full. */
MUST_CHECK enum pst_status object_part_create_file(struct object_part *part, const struct file_ops *files,
                                                   const char *dir);
/* Fails as store_get does, or with PST_CORRUPT. A chunk needs its file first. */
MUST_CHECK enum pst_status object_part_download(struct object_part *part, struct store *store,
                                                struct store_error *error);
/* Tells after a failed download whether the file can be written and read. */
MUST_CHECK enum pst_status object_part_probe_file(const struct object_part *part);
size_t object_part_table_bytes(const struct object_part *part); /* its memory, without the file */
void object_part_clear(struct object_part *part);               /* frees what is marked "out" */

/* Returns the index of the chunk's first batch that ends above `offset`, or batch_count. */
size_t object_part_find_batch(const struct object_part *part, int64_t offset);

#endif
