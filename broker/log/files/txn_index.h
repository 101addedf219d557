/* The aborted transactions whose marker lies in one segment: "<base offset>.txnindex", 34 bytes an entry.
 *
 * The file exists only when there is an entry.  One appender (under the log's append lock); readers take no
 * lock and see the entries complete when they started. */
#ifndef PENSTOCK_BROKER_LOG_FILES_TXN_INDEX_H
#define PENSTOCK_BROKER_LOG_FILES_TXN_INDEX_H

#include "common/bytes.h"
#include "common/os/file_ops.h"
#include "common/status.h"

#include <assert.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct aborted_txn {
    int64_t producer_id;
    int64_t first_offset;       /* of the transaction's first record in this partition */
    int64_t last_offset;        /* of the abort marker */
    int64_t last_stable_offset; /* of the log when the marker was appended */
};

struct txn_index_entry {
    be16_t version; /* 0 */
    be64_t producer_id;
    be64_t first_offset;
    be64_t last_offset;
    be64_t last_stable_offset;
};
static_assert(sizeof(struct txn_index_entry) == 34, "on-disk format");
static_assert(offsetof(struct txn_index_entry, last_stable_offset) == 26, "on-disk format");

/* Entries one search may return: a hostile mix of producers must not make one fetch take all memory. */
#define TXN_INDEX_FOUND_MAX 100000u

struct txn_index;

/* Opens the index of a segment; a missing file is an empty index and stays missing until the first append.
 * PST_CORRUPT: size, version or order is wrong (recovery removes it and replays the segment); PST_IO;
 * PST_NOMEM. */
MUST_CHECK enum pst_status txn_index_open(const struct file_ops *files, const char *path,
                                          struct txn_index **ret);
/* Of a segment that is known to have none: as above, without looking. */
MUST_CHECK enum pst_status txn_index_new(const struct file_ops *files, const char *path,
                                         struct txn_index **ret);
void txn_index_close(struct txn_index *index); /* NULL is fine */
bool txn_index_is_open(const struct txn_index *index);
/* Takes its file, which is synced, to be closed (open_files_finish); it is opened again when it is needed. */
int txn_index_take_file(struct txn_index *index);
/* Opens its file, if it has one: because somebody will want it, or because it is about to lose its name.
 * Blocks. */
void txn_index_keep_file(struct txn_index *index);
/* Its file has another name now.  PST_NOMEM. */
MUST_CHECK enum pst_status txn_index_renamed(struct txn_index *index, const char *path);

/* A new one under `path`, synced, with those entries whose marker lies below end_offset; without any there is
 * no file. */
MUST_CHECK enum pst_status txn_index_copy(const struct txn_index *from, int64_t end_offset, const char *path,
                                          struct txn_index **ret);

/* PST_INVALID: not after the last entry.  PST_IO/PST_NOSPACE: nothing was added. */
MUST_CHECK enum pst_status txn_index_append(struct txn_index *index, const struct aborted_txn *txn);
MUST_CHECK enum pst_status txn_index_flush(struct txn_index *index);
unsigned txn_index_count(const struct txn_index *index);

struct txn_index_found {
    struct aborted_txn *txns; /* malloc'ed; the caller frees it, also after a failure */
    unsigned count;
    unsigned capacity;
    unsigned count_max; /* in; 0: TXN_INDEX_FOUND_MAX */
    bool complete;      /* no later segment can hold another one: the search may stop */
};

/* Adds the aborted transactions overlapping [offset, end_offset).  PST_FULL: over their maximum.
 * Any thread; blocks when the file is cold. */
MUST_CHECK enum pst_status txn_index_find(const struct txn_index *index, int64_t offset, int64_t end_offset,
                                          struct txn_index_found *found);
/* Drops all entries, and whatever else the file holds.  Before the log is shared. */
MUST_CHECK enum pst_status txn_index_clear(struct txn_index *index);

#endif
