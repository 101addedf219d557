/* The aborted transactions whose marker lies in one segment: "<base offset>.txnindex", 34 bytes per entry.
 * Without an entry, the file is missing or empty.
 *
 * Threads: one appender, under the log's append lock. Readers take no lock, and see the entries that were
 * complete when they started. */
#ifndef PENSTOCK_BROKER_CORE_LOG_FILES_TXN_INDEX_H
#define PENSTOCK_BROKER_CORE_LOG_FILES_TXN_INDEX_H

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

/* The most entries that one search returns, so that a hostile mix of producers cannot make a fetch exhaust
 * memory. */
#define TXN_INDEX_FOUND_MAX 100000u

struct txn_index;

/* Opens the index of a segment. A missing file is an empty index, and is created by the first append.
 * Returns PST_CORRUPT for a wrong size, version or order (recovery then rebuilds the index), or PST_IO or
 * PST_NOMEM. */
MUST_CHECK enum pst_status txn_index_open(const struct file_ops *files, const char *path,
                                          struct txn_index **ret);
/* Like txn_index_open for a segment that is known to have no index file. Does not touch the disk. */
MUST_CHECK enum pst_status txn_index_new(const struct file_ops *files, const char *path,
                                         struct txn_index **ret);
void txn_index_close(struct txn_index *index); /* accepts NULL */
/* Closing `index` will also close `other`, which may be NULL. Call it at most once for each index. */
void txn_index_close_with(struct txn_index *index, struct txn_index *other);
bool txn_index_is_open(const struct txn_index *index);
/* Takes the descriptor of the synced file, for open_files_finish. The file is reopened on demand. */
int txn_index_take_file(struct txn_index *index);
/* Opens the file, if there is one, before a reader needs it or before it is renamed or unlinked. Blocks. */
void txn_index_keep_file(struct txn_index *index);
/* Records the file's new path. Fails with PST_NOMEM. */
MUST_CHECK enum pst_status txn_index_renamed(struct txn_index *index, const char *path);

/* Creates a synced index at `path` with the entries whose marker is below end_offset. If there are none,
 * no file is created. */
MUST_CHECK enum pst_status txn_index_copy(const struct txn_index *from, int64_t end_offset, const char *path,
                                          struct txn_index **ret);

/* Creates the file, and allocates disk space for `count` more entries if the file system can. A marker cannot
 * be taken back, so this comes before it is written. Fails with PST_NOSPACE, or if the file cannot
 * be opened. */
MUST_CHECK enum pst_status txn_index_reserve(struct txn_index *index, unsigned count);
/* Returns PST_INVALID if the transaction does not come after the last entry. After PST_IO or PST_NOSPACE
 * nothing was added. */
MUST_CHECK enum pst_status txn_index_append(struct txn_index *index, const struct aborted_txn *txn);
MUST_CHECK enum pst_status txn_index_flush(struct txn_index *index);
unsigned txn_index_count(const struct txn_index *index);

/* Returns the CRC-32C of the entries, as they were when they were loaded or appended. */
uint32_t txn_index_crc(const struct txn_index *index);
/* Whether the entries are known to be right. A new or cleared index is checked, one with loaded entries is
 * not, and a copy is like its original. */
bool txn_index_is_checked(const struct txn_index *index);
void txn_index_set_checked(struct txn_index *index, bool is_checked);
/* Whether the file no longer has the entries with that CRC. No append may run meanwhile. Blocks. */
bool txn_index_has_changed(const struct txn_index *index);

struct txn_index_found {
    struct aborted_txn *txns; /* malloc'ed; the caller frees it, also after a failure */
    unsigned count;
    size_t capacity;
    unsigned count_max; /* in; 0: TXN_INDEX_FOUND_MAX */
    bool must_not_wait; /* in */
    bool complete;      /* no later segment can hold a match, so the search may stop */
};

/* Adds the aborted transactions that overlap [offset, end_offset) to `found`. Returns PST_FULL if they
 * exceed its maximum. If the file is closed or not cached, it blocks, or with must_not_wait returns
 * PST_AGAIN. Any thread. */
MUST_CHECK enum pst_status txn_index_find(const struct txn_index *index, int64_t offset, int64_t end_offset,
                                          struct txn_index_found *found);
/* Empties the index and its file. Call it before the log is shared. */
MUST_CHECK enum pst_status txn_index_clear(struct txn_index *index);

#endif
