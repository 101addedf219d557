/* One of the two files of a directory's journal (../JOURNAL.md). Rounds overwrite blocks that already hold
 * zeros or older rounds, so that their syncs change no metadata. A file grows in steps, and shrinks only to
 * erase the rounds that are no longer needed.
 *
 * On ext4 and XFS the writes bypass the page cache, because nothing reads them before a crash. That saves a
 * copy and the writeback of each page, which are most of the CPU time of a round above 32 KiB.
 *
 * Threads: one at a time. All functions that take `dir` block. They return the status of the failed call. */
#ifndef PENSTOCK_BROKER_CORE_LOG_FILES_JOURNAL_FILE_H
#define PENSTOCK_BROKER_CORE_LOG_FILES_JOURNAL_FILE_H

#include "common/os/folder.h"

#include <stdbool.h>
#include <stdint.h>

struct log_dir;

#define JOURNAL_FILE_COUNT     2u
#define JOURNAL_FILE_BYTES_MAX (INT64_C(32) << 20)

/* All sizes are whole blocks. */
struct journal_file {
    int fd; /* -1: the file does not exist yet */
    bool is_direct;
    int64_t size_bytes;
    int64_t position;  /* where the next round begins; 0 when the file's turn comes again */
    int64_t stale_end; /* rounds of earlier turns may reach up to here */
};

/* Returns `to`. */
const char *journal_path_to(char to[static PATH_BYTES], const char *dir_path, unsigned index);

/* Creates the file if it does not exist yet. Its name is not durable before file_sync_dir. */
MUST_CHECK enum pst_status journal_file_create(struct journal_file *file, struct log_dir *dir,
                                               unsigned index);
/* Makes the file at least `size_bytes` long, but no longer than size_max_bytes. Returns PST_NOSPACE if that
 * would take space from the directory's margin. */
MUST_CHECK enum pst_status journal_file_grow(struct journal_file *file, struct log_dir *dir,
                                             int64_t size_bytes, int64_t size_max_bytes);
/* Writes a round at the position, and syncs it. Any failure of the sync is PST_IO. After another failure the
 * next round takes the same place. `round` is aligned to a block. */
MUST_CHECK enum pst_status journal_file_append(struct journal_file *file, struct log_dir *dir,
                                               const uint8_t *round, size_t size_bytes);
/* Begins the file's next turn. Its rounds become stale, and stay until they are overwritten or erased. */
void journal_file_rewind(struct journal_file *file);
/* Erases the stale rounds. The file keeps at least one block, so that a full disk has room for the round that
 * ends a checkpoint. */
MUST_CHECK enum pst_status journal_file_erase_stale(struct journal_file *file, struct log_dir *dir);
void journal_file_close(struct journal_file *file, struct log_dir *dir);

#endif
