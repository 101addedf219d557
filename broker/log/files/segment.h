/* One segment: "<20 digits>.log" with its offset and time index.
 *
 * References: the log's list holds one, every slice in flight one.  The file may be closed while the list's
 * is the only one (open_files.h); whoever else has one opens it with segment_ready, and it stays open.  Which
 * lock guards what: log_internal.h. */
#ifndef PENSTOCK_BROKER_LOG_FILES_SEGMENT_H
#define PENSTOCK_BROKER_LOG_FILES_SEGMENT_H

#include "broker/log/files/open_files.h"
#include "broker/log/files/txn_index.h"
#include "common/bytes.h"
#include "common/os/file_ops.h"
#include "common/status.h"

#include <assert.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>

struct offset_index_entry {
    be32_t relative_offset; /* last offset of an append - segment base offset */
    be32_t position;        /* of that append's first batch */
};
static_assert(sizeof(struct offset_index_entry) == 8, "on-disk format");

struct time_index_entry {
    be64_t timestamp;       /* largest so far, ms */
    be32_t relative_offset; /* last offset of the batch that has it */
};
static_assert(sizeof(struct time_index_entry) == 12, "on-disk format");

struct segment {
    _Atomic unsigned references;
    const struct file_ops *files;
    int64_t base_offset;
    _Atomic int fd;             /* of the .log file; FILE_CLOSED */
    uint64_t file_used;         /* open_files_clock when it was last looked for; state_lock */
    char *path;                 /* of the .log file */
    const char *ending;         /* of all its file names: "", or what a compaction writes to; static */
    _Atomic int64_t size_bytes; /* published */
    _Atomic bool trim_unsynced; /* a power failure may bring back zeros beyond the end */
    int64_t max_timestamp_ms;
    int64_t max_timestamp_offset; /* last offset of its batch */
    int64_t first_timestamp_ms;   /* of the first batch, -1: empty */
    int64_t created_ms;
    int64_t bytes_since_index;
    bool sealed;
    bool missing;  /* its file was not there when it was needed; state_lock */
    bool replaced; /* or given up: its names are not its own any more; the log's files_lock */

    bool indexes_loaded; /* sealed segments read theirs on first use */
    bool indexes_saved;  /* the files hold them: memory may let go */
    uint64_t used;       /* the log's count of uses when these indexes were last looked at */
    struct offset_index_entry *offsets;
    uint32_t offset_count;
    uint32_t offset_capacity;
    struct time_index_entry *times;
    uint32_t time_count;
    uint32_t time_capacity;
    struct txn_index *txns; /* opened with the segment */
    bool txns_damaged;      /* they are empty now: log_recover fills them again */
};

#define SEGMENT_NAME_LENGTH 20

/* The files a segment may have; the .log last. */
#define SEGMENT_FILE_COUNT  4u
extern const char *const segment_suffixes[SEGMENT_FILE_COUNT];

/* What a compaction writes, and what it has written and is about to put in place. */
#define CLEANED_FILE_SUFFIX ".cleaned"
#define SWAP_FILE_SUFFIX    ".swap"

/* "…/00000000000000000042.log", or a file beside it with another suffix; malloc'ed. */
char *segment_file_path(const char *dir_path, int64_t base_offset, const char *suffix);

/* Opens (or with `create` makes) the .log file; indexes are empty and loaded for a new segment, not loaded
 * otherwise. */
MUST_CHECK enum pst_status segment_open(const struct file_ops *files, const char *dir_path,
                                        int64_t base_offset, bool create, int64_t now_ms,
                                        struct segment **ret);

/* One that a listing has found; its files are closed.  PST_CORRUPT is not among its failures: a damaged
 * .txnindex counts as empty and is made again when the log is recovered. */
struct listed_segment;
MUST_CHECK enum pst_status segment_new_listed(const struct file_ops *files, const char *dir_path,
                                              const struct listed_segment *listed, int64_t now_ms,
                                              struct segment **ret);
/* Makes sure that the file is open.  Blocks when it is not.  PST_NOMEM: too many are; PST_NOT_FOUND. */
MUST_CHECK enum pst_status segment_ready(const struct segment *segment);
/* Whether any of its files is open. */
bool segment_is_open(const struct segment *segment);
/* Its files are about to lose their names: opened now, they stay readable for whoever refers to it. */
void segment_keep_files(struct segment *segment);
/* Takes its files, to be closed by open_files_finish.  Nothing in them is unsynced, and only the log's list
 * refers to it: state_lock. */
#define SEGMENT_OPEN_FILES 2u
void segment_take_files(struct segment *segment, int to[SEGMENT_OPEN_FILES]);
/* Both at once, of a segment nobody else has. */
void segment_close_files(struct segment *segment);

/* The same under names that end in `ending`; `create` begins with an empty file. */
MUST_CHECK enum pst_status segment_open_aside(const struct file_ops *files, const char *dir_path,
                                              int64_t base_offset, const char *ending, bool create,
                                              struct segment **ret);
/* Changes the ending of all its files, the .log last.  A failure leaves some with either. */
MUST_CHECK enum pst_status segment_rename(struct segment *segment, const char *ending);
/* Removes its files; what has them open goes on reading. */
void segment_remove(struct segment *segment);

/* An append of `size_bytes` at `position` whose last offset is last_offset: the index rules of
 * LogSegment.append. PST_NOMEM: the index lacks an entry, which costs a longer scan and nothing else. */
void segment_note_append(struct segment *segment, int64_t last_offset, int64_t position, uint32_t size_bytes,
                         int64_t max_timestamp_ms, int64_t index_interval_bytes);
bool segment_index_is_full(const struct segment *segment, int64_t index_bytes_max);

/* Position to start scanning for `offset`: of the last indexed append whose last offset is <= offset, or 0.
 */
int64_t segment_find(const struct segment *segment, int64_t offset);
/* Largest indexed position in (from, limit], or -1. */
int64_t segment_cut(const struct segment *segment, int64_t from, int64_t limit);
/* Offset to start scanning for a timestamp: of the last time entry below it, or the base offset. */
int64_t segment_find_time(const struct segment *segment, int64_t timestamp_ms);

/* Cuts what lies beyond the published end, durably: the rest of a write that failed, of a preallocation. Only
 * when nothing is appended to the segment any more.  Blocks. */
MUST_CHECK enum pst_status segment_trim(struct segment *segment);
/* Cuts the open file to `size_bytes` without waiting for the disk; segment_trim syncs that later.  No append
 * may run meanwhile.  PST_EOF: the file is shorter than that.  Blocks. */
MUST_CHECK enum pst_status segment_trim_unsynced(struct segment *segment, int64_t size_bytes);
/* Writes both indexes, with a final time entry, exactly as long as they are.  After a failure there is none:
 * one of an earlier stop would pass for whole.  Blocks. */
MUST_CHECK enum pst_status segment_write_indexes(struct segment *segment);
/* Whether its offset index is on disk, as it is once the segment has been sealed. */
bool segment_has_index(const struct segment *segment);
/* Reads both; PST_CORRUPT when they are missing, misshapen or not rising: rebuild.  Blocks. */
MUST_CHECK enum pst_status segment_load_indexes(struct segment *segment);
/* The largest timestamp as the last entry of the .timeindex file says it; NO_TIMESTAMP: not known.  Blocks.
 */
int64_t segment_stored_timestamp(const struct segment *segment);
/* Frees the memory of saved indexes.  state_lock. */
void segment_unload_indexes(struct segment *segment);
void segment_clear_indexes(struct segment *segment);

/* Reads the header of the batch at `position`; whole when `wait`, else PST_AGAIN when the page is cold or the
 * file closed.
 * PST_EOF at `end`; PST_CORRUPT. */
struct record_batch_info;
MUST_CHECK enum pst_status segment_read_header(const struct segment *segment, int64_t position, int64_t end,
                                               bool wait, struct record_batch_info *ret);

#endif
