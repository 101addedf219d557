/* One segment: "<20 digits>.log" with its offset index and time index.
 *
 * The log's list holds one reference, and each slice in flight another. The file may be closed while the
 * list's is the only one (open_files.h). Any other holder opens it with segment_ready, and it then stays
 * open. log_internal.h says which lock guards what. */
#ifndef PENSTOCK_BROKER_CORE_LOG_FILES_SEGMENT_H
#define PENSTOCK_BROKER_CORE_LOG_FILES_SEGMENT_H

#include "broker/core/log/files/index_cache.h"
#include "broker/core/log/files/open_files.h"
#include "broker/core/log/files/txn_index.h"
#include "common/bytes.h"
#include "common/os/folder.h"
#include "common/os/intact_ranges.h"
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

/* What is known about damage in a segment (broker/core/log/damage.c); state_lock. */
struct segment_damage {
    int64_t last_offset;   /* the highest offset that is known to be unreadable; -1: none */
    int64_t report_offset; /* where the repair has yet to check; -1: nowhere */
    int64_t failed_offset; /* a worker could not find this offset, and a read has yet to learn that; or -1 */
    bool report_is_certain;
    bool has_no_copy; /* all other replicas have answered that they cannot supply the batches */
    bool was_damaged; /* when the log was last open */
};

/* Identifies the last batch of a sealed segment. */
struct segment_end {
    int64_t offset; /* after its last record; 0: unknown */
    uint32_t crc;
    bool is_read; /* from the file or the manifest, even if without success */
};

/* Facts about a segment that come from verified batches (broker/core/log/summary.h). */
struct segment_summary {
    int64_t size_bytes; /* the facts hold while the segment has this size; 0: there are none */
    int64_t max_timestamp_ms;
    uint32_t offsets_crc; /* of the index files */
    uint32_t times_crc;
    int64_t saved_end; /* the end offset with which the summary was saved; -1: it is not saved */
};

/* Where a segment's max_timestamp_ms comes from. */
enum timestamp_source {
    TIMESTAMP_UNREAD,
    TIMESTAMP_CLAIMED, /* from a time index that nothing vouches for */
    TIMESTAMP_CHECKED, /* from the summary or the batches */
};

struct segment {
    _Atomic unsigned references;
    _Atomic int fd; /* of the .log file, or FILE_CLOSED */
    const struct file_ops *files;
    int64_t base_offset;
    uint64_t file_used;           /* open_files_clock at the last use; state_lock */
    char *path;                   /* of the .log file */
    const char *ending;           /* static suffix of all its file names: "", ".cleaned" or ".swap" */
    _Atomic int64_t size_bytes;   /* the published size */
    int64_t max_timestamp_ms;     /* stays when the indexes are unloaded; state_lock */
    int64_t max_timestamp_offset; /* last offset of the batch with max_timestamp_ms */
    int64_t first_timestamp_ms;   /* of the first batch; -1 if the segment is empty */
    int64_t created_ms;
    uint32_t bytes_since_index;
    _Atomic uint32_t side_bytes; /* the last result of segment_measure_side_files */
    bool sealed;
    bool missing;    /* another process has removed the file; state_lock */
    bool incomplete; /* the file is missing, or shorter than size_bytes; state_lock */
    bool replaced;   /* replaced or deleted, so its file names are no longer its own; files_lock */
    enum timestamp_source timestamp_source;
    struct segment_end end;         /* for the manifest; files_lock */
    struct segment_summary summary; /* files_lock */
    _Atomic bool hides_batches;     /* damage has kept the segment from getting a summary */
    _Atomic bool has_failed_read;   /* segment_read, or a segment_read_header that waits, has failed */
    bool lacked_index;              /* the offset index was missing when the log was opened */

    bool indexes_checked;         /* the indexes were built from verified batches, or match the summary */
    bool indexes_loaded;          /* a sealed segment loads its indexes on first use */
    bool indexes_saved;           /* the index files are current, so the memory may be freed */
    bool has_sample;              /* the indexes are not loaded, but `offsets` has some of their entries */
    _Atomic bool trim_unsynced;   /* a power loss may bring back zeros beyond the end */
    bool txns_damaged;            /* `txns` is empty because its file is damaged; log_recover rebuilds it */
    _Atomic bool lacks_aborts;    /* damage has stopped that rebuild; see aborts_known_end */
    _Atomic bool is_measured;     /* side_bytes is current; clear this after writing such a file */
    unsigned aborted_expected;    /* of an incomplete segment: the entries that `txns` should have */
    struct index_entry cached;    /* of a sealed segment's saved indexes */
    uint32_t active_index_bytes;  /* what active_index.h has counted */
    uint32_t index_spacing_bytes; /* replaces a lower index.interval.bytes when memory is short */
    struct offset_index_entry *offsets;
    uint32_t offset_count;
    uint32_t time_count;
    size_t offset_capacity;
    struct time_index_entry *times;
    size_t time_capacity;
    _Atomic(struct txn_index *) txns; /* opened with the segment; replaced under files_lock and state_lock */
    struct txn_index *former_txns;    /* replaced, but holders of a reference may still read it; or NULL */
    int64_t aborts_known_end; /* with lacks_aborts: `txns` may lack the transactions from this offset on */
    _Atomic int64_t cold_aborts_end; /* a fetch here waits for the aborts below this offset; or 0 */
    struct segment_damage damage;
    struct intact_ranges intact;
};

/* Returns the number of aborted transactions whose markers the segment should hold. */
static inline unsigned segment_aborted_count(const struct segment *segment)
{
    unsigned count = txn_index_count(segment->txns);

    return count > segment->aborted_expected ? count : segment->aborted_expected;
}

/* Returns the memory of the offset index and the time index. */
static inline size_t segment_index_bytes(const struct segment *segment)
{
    return segment->offset_capacity * sizeof *segment->offsets +
           segment->time_capacity * sizeof *segment->times;
}

/* The caller holds files_lock. */
static inline bool segment_has_summary(const struct segment *segment)
{
    return segment->summary.size_bytes > 0 && segment->summary.size_bytes == segment->size_bytes;
}

#define SEGMENT_NAME_LENGTH 20

/* The suffixes of a segment's files, with .log last. */
#define SEGMENT_FILE_COUNT  4u
extern const char *const segment_suffixes[SEGMENT_FILE_COUNT];

/* Compaction writes ".cleaned" files, and renames them to ".swap" when they are complete. */
#define CLEANED_FILE_SUFFIX ".cleaned"
#define SWAP_FILE_SUFFIX    ".swap"

/* Returns a malloc'ed path such as "…/00000000000000000042.log", with the given suffix. */
char *segment_file_path(const char *dir_path, int64_t base_offset, const char *suffix);

/* Writes such a path to `to`, and returns it. */
const char *segment_path_to(char to[static PATH_BYTES], const char *dir_path, int64_t base_offset,
                            const char *suffix);
/* Returns the suffix of a name that begins with an offset of 20 digits, and "" for any other name. */
const char *segment_name_parse(const char *name, int64_t *ret_offset);

/* Opens the .log file, or with `create` creates it. The indexes count as loaded only if the file is empty. */
MUST_CHECK enum pst_status segment_open(const struct file_ops *files, const char *dir_path,
                                        int64_t base_offset, bool create, int64_t now_ms,
                                        struct segment **ret);

/* Creates the object for a listed segment, with its files closed. Never returns PST_CORRUPT: a damaged
 * .txnindex counts as empty, and recovery rebuilds it. */
struct listed_segment;
MUST_CHECK enum pst_status segment_new_listed(const struct file_ops *files, const char *dir_path,
                                              const struct listed_segment *listed, int64_t now_ms,
                                              struct segment **ret);
/* Opens the file if it is closed, which blocks. Returns PST_NOMEM if too many files are open, or
 * PST_NOT_FOUND. */
MUST_CHECK enum pst_status segment_ready(const struct segment *segment);
/* Whether any of the segment's files is open. */
bool segment_is_open(const struct segment *segment);
/* Opens the files before they are renamed or unlinked, so that holders of references can still read them. */
void segment_keep_files(struct segment *segment);
/* Takes the descriptors, which the caller closes with open_files_finish. The files must be synced, and the
 * log's list must hold the only reference. The caller holds state_lock. */
#define SEGMENT_OPEN_FILES 3u
void segment_take_files(struct segment *segment, int to[SEGMENT_OPEN_FILES]);
/* Takes and closes the descriptors of a segment that no other thread uses. */
void segment_close_files(struct segment *segment);

/* Like segment_open, for file names that end in `ending`. `create` starts with an empty file. */
MUST_CHECK enum pst_status segment_open_suffixed(const struct file_ops *files, const char *dir_path,
                                                 int64_t base_offset, const char *ending, bool create,
                                                 struct segment **ret);
/* Changes the ending of all the segment's files, the .log last. A failure leaves a mix of both endings. */
MUST_CHECK enum pst_status segment_rename(struct segment *segment, const char *ending);
/* Unlinks the segment's files. Open descriptors stay readable. */
void segment_remove(struct segment *segment);

/* Updates the indexes for an append at `position`, by the rules of Kafka's LogSegment.append. If memory is
 * short an entry is left out, which only makes a scan longer. */
void segment_note_append(struct segment *segment, int64_t last_offset, int64_t position, uint32_t size_bytes,
                         int64_t max_timestamp_ms, int64_t index_interval_bytes);
bool segment_index_is_full(const struct segment *segment, int64_t index_bytes_max);

/* Returns the position from which to scan for `offset`: that of the last index entry at or below it, or 0. */
int64_t segment_find(const struct segment *segment, int64_t offset);
struct indexed_batch {
    int64_t position; /* 0: there is no such batch */
    int64_t last_offset;
};
/* Like segment_find. Also returns the next entry, if the offset lies between the two and the index
 * is whole. */
int64_t segment_find_with_next(const struct segment *segment, int64_t offset, struct indexed_batch *ret_next);
/* Returns the largest indexed position in (from, limit], or -1. */
int64_t segment_find_boundary(const struct segment *segment, int64_t from, int64_t limit);
/* Returns the offset from which to scan for a timestamp: that of the last time index entry below it, or
 * the base offset. */
int64_t segment_find_time(const struct segment *segment, int64_t timestamp_ms);

/* Durably truncates the bytes beyond the published end, left by a failed write or a preallocation. No
 * append may run meanwhile. Blocks. */
MUST_CHECK enum pst_status segment_trim(struct segment *segment);
/* Truncates the open file to `size_bytes` without a sync; segment_trim syncs it later. No append may run
 * meanwhile. Returns PST_EOF if the file is shorter. Blocks. */
MUST_CHECK enum pst_status segment_trim_unsynced(struct segment *segment, int64_t size_bytes);
/* Reads from the open file as file_read_exactly does, and notes an I/O error in has_failed_read. Blocks. */
MUST_CHECK enum pst_status segment_read(const struct segment *segment, void *to, size_t length,
                                        int64_t position);
/* Call it after a read of a segment has set errno. A repair gives up what it cannot read, so one I/O error is
 * not enough for that. *has_failed is false before the first read. */
bool segment_should_read_again(bool *has_failed);
/* Whether only preallocated zeros follow `position`. Blocks. */
bool segment_ends_in_zeros(const struct segment *segment, int64_t position);
/* Writes both indexes, with a final time entry and no padding. A failure removes both files, because an
 * index from an earlier shutdown would pass for complete. Checked indexes give the segment its summary.
 * Blocks. */
MUST_CHECK enum pst_status segment_write_indexes(struct segment *segment);
/* Sets side_bytes to the size of the indexes, and of the producer snapshot at the base offset. Blocks. */
void segment_measure_side_files(struct segment *segment);
/* Whether the offset index file exists, as it does after a seal. */
bool segment_has_index(const struct segment *segment);
/* Unlinks the offset index and the time index. Blocks. */
void segment_remove_indexes(const struct segment *segment);
/* Loads both indexes. Returns PST_CORRUPT if they are missing, malformed or unsorted, or differ from the
 * summary; the caller then rebuilds them. Blocks. */
MUST_CHECK enum pst_status segment_load_indexes(struct segment *segment);
/* Returns the timestamp of the last entry in the .timeindex file, or NO_TIMESTAMP if there is none or it is
 * below the one before. Blocks. */
int64_t segment_stored_timestamp(const struct segment *segment);
/* Lets the cache free the indexes of a sealed segment, if they are loaded and saved. The caller holds
 * files_lock and state_lock. */
void segment_cache_indexes(struct segment *segment, struct index_owner *owner);
/* Frees the memory of saved indexes that are not in the cache. */
void segment_unload_indexes(struct segment *segment);
/* Empties the indexes. The caller then adds each batch that it has verified. */
void segment_clear_indexes(struct segment *segment);
/* Gives `to` the offset and time indexes of another object for the same file. The caller holds state_lock. */
void segment_move_indexes(struct segment *to, struct segment *from);
/* Likewise for the transaction index. `from` may only be released afterwards. */
void segment_move_txns(struct segment *to, struct segment *from);
/* Forgets what was known about a segment whose file turns out to have lost bytes. */
void segment_forget_contents(struct segment *segment);

/* Reads a few bytes of an open segment, and returns as pread does. Without `wait`, it reads only what is
 * cached, if the file system can tell. */
ssize_t segment_read_once(const struct segment *segment, void *to, size_t length, int64_t position,
                          bool wait);
/* segment_read_header reads the header of the batch at `position`. Without `wait`, it returns PST_AGAIN if
 * the page is not cached or the file is closed. Returns PST_EOF at `end`, and PST_CORRUPT if no whole
 * batch is there or the file is missing. */
struct record_batch_info;
MUST_CHECK enum pst_status segment_read_header(const struct segment *segment, int64_t position, int64_t end,
                                               bool wait, struct record_batch_info *ret);
/* Finds the first batch that ends at or above `offset`, and returns its position, or -1 if the headers do not
 * lead to one. Loads the indexes, so no other thread may use the segment. Blocks. */
int64_t segment_find_batch(struct segment *segment, int64_t offset, struct record_batch_info *ret);

#endif
