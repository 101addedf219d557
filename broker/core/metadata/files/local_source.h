/* Reads what is intact in one source of a standalone broker's metadata: the folder or the second copy.
 *
 * Thread: any. The functions block, and write nothing. */
#ifndef PENSTOCK_BROKER_CORE_METADATA_FILES_LOCAL_SOURCE_H
#define PENSTOCK_BROKER_CORE_METADATA_FILES_LOCAL_SOURCE_H

#include "broker/core/metadata/files/local_copy.h"

#define LOCAL_SEGMENT_FORMAT "%020lld.log"
#define QUORUM_STATE_FILE    "quorum-state"
#define LOCAL_OFFSET_MAX     (INT64_MAX / 2)
#define LOCAL_FAULT_BYTES    200u

struct local_batch {
    struct str bytes;
    int64_t offset;
    int64_t end_offset;
    int64_t time_ms;
    int32_t epoch;
    uint32_t crc;
};

/* A zeroed source is empty. */
struct local_source {
    bool exists;
    struct str snapshot; /* the newest intact one, or null */
    struct snapshot_id snapshot_id;
    int64_t snapshot_ms;
    struct local_batch *batches; /* the intact ones, in order; there may be gaps */
    size_t count;
    int64_t known_end;               /* the log has reached this offset, even if its records are gone */
    struct segment_position reached; /* the end of the last intact batch */
    char fault[LOCAL_FAULT_BYTES];   /* the first damage that no unfinished append explains, or "" */

    /* the last segment, or the batches of the copy */
    bool has_tail;
    struct segment_position tail; /* the end of its intact part */
    int64_t tail_offset;          /* the offset that follows that part */
    int64_t torn_bytes;           /* after that part */
    int64_t file_bytes;
    struct str unwritten; /* the last of `batches`, if it belongs after the intact part but is not there */

    /* private */
    size_t capacity;
    char **files;
    size_t file_count;
};

/* Both take the data directory, and fill a zeroed source. Missing and damaged files are no error. After a
 * failure, such as PST_DENIED, `fault` says why. Free the source in every case. */
MUST_CHECK enum pst_status local_source_read_folder(const char *dir, struct local_source *source);
MUST_CHECK enum pst_status local_source_read_copy(const char *dir, const char *cluster_id,
                                                  struct local_source *source);
/* Adds the batch that follows the tail. Its bytes are borrowed. */
MUST_CHECK enum pst_status local_source_add_unwritten(struct local_source *source,
                                                      const struct local_batch *batch);
void local_source_free(struct local_source *source); /* leaves it zeroed */

bool local_segment_parse(const char *name, int64_t *ret_base);
/* Returns a number of the quorum-state file in the metadata folder, such as "leaderId", or -1. */
int64_t local_quorum_number(const char *folder, const char *name);
/* Whether the folder exists, but has neither records nor a snapshot of any. */
bool local_folder_is_empty(const char *folder);

#endif
