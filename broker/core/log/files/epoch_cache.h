/* The offset at which each leader epoch begins: a partition's "leader-epoch-checkpoint", held in memory.
 *
 * Epochs and start offsets both rise strictly. Changes stay in memory until they are saved, which blocks.
 * Recovery finds unsaved or lost entries again in the batch headers.
 *
 * Threads: the caller holds the log's state_lock. */
#ifndef PENSTOCK_BROKER_CORE_LOG_FILES_EPOCH_CACHE_H
#define PENSTOCK_BROKER_CORE_LOG_FILES_EPOCH_CACHE_H

#include "common/buf.h"
#include "common/os/file_ops.h"
#include "common/status.h"
#include "common/str.h"

#include <stdbool.h>
#include <stdint.h>

#define EPOCH_CACHE_FILE      "leader-epoch-checkpoint"
/* The most epochs per log. Each election adds one, and retention drops the oldest. */
#define EPOCH_CACHE_COUNT_MAX 100000u
#define NO_EPOCH              (-1)

struct epoch_entry {
    int32_t epoch;
    int64_t start_offset;
};

struct epoch_cache;

struct epoch_cache *epoch_cache_new(void); /* returns NULL if out of memory */
void epoch_cache_free(struct epoch_cache *cache);

/* Replaces the entries with those of the text: a line with the version (0), a line with the count, and a
 * line "<epoch> <start offset>" per entry. Returns PST_CORRUPT, and leaves the cache unchanged, if the
 * text is malformed or the entries are out of order. *ret_reason is then a static string, unless
 * ret_reason is NULL. */
MUST_CHECK enum pst_status epoch_cache_parse(struct epoch_cache *cache, struct str text,
                                             const char **ret_reason);
/* Loads dir_path/leader-epoch-checkpoint. A missing file gives an empty cache. */
MUST_CHECK enum pst_status epoch_cache_load(struct epoch_cache *cache, const char *dir_path,
                                            const char **ret_reason);
/* Initializes `to` with the file's content. to->status reports a failure. */
void epoch_cache_encode(const struct epoch_cache *cache, struct buf *to);
/* Appends such a text, with the epochs that begin below end_offset. */
void epoch_cache_append_below(const struct epoch_cache *cache, int64_t end_offset, struct buf *to);
/* Rewrites the file durably (temporary file, fsync, rename). Creates no file for an empty cache. */
MUST_CHECK enum pst_status epoch_cache_save(const struct epoch_cache *cache, const struct file_ops *files,
                                            const char *dir_path);

/* Records that `epoch` begins at start_offset, and drops the entries with the same or a later epoch or
 * offset. *ret_changed says whether the file needs saving. Returns PST_INVALID for negative arguments;
 * after PST_NOMEM or PST_FULL the cache is unchanged. */
MUST_CHECK enum pst_status epoch_cache_assign(struct epoch_cache *cache, int32_t epoch, int64_t start_offset,
                                              bool *ret_changed);
/* Both return whether anything changed. */
bool epoch_cache_truncate_from_end(struct epoch_cache *cache, int64_t end_offset);
bool epoch_cache_truncate_from_start(struct epoch_cache *cache, int64_t start_offset);

int32_t epoch_cache_latest(const struct epoch_cache *cache); /* NO_EPOCH when empty */
/* Returns the epoch of the record at `offset`, or NO_EPOCH if it is unknown. */
int32_t epoch_cache_at(const struct epoch_cache *cache, int64_t offset);
/* Computes a CRC-32C of the epochs of [offset, end_offset). Returns false if the cache begins later. */
bool epoch_cache_crc(const struct epoch_cache *cache, int64_t offset, int64_t end_offset, uint32_t *ret);
/* Kafka's endOffsetFor: finds where the greatest known epoch <= `epoch` ends, or (-1, -1) if that is
 * unknown. */
void epoch_cache_end(const struct epoch_cache *cache, int32_t epoch, int64_t log_end_offset,
                     int32_t *ret_epoch, int64_t *ret_end_offset);

/* Lists the last entries that begin below the log end, newest first, and returns their number. */
unsigned epoch_cache_last(const struct epoch_cache *cache, int64_t log_end_offset, struct epoch_entry *ret,
                          unsigned count_max);

unsigned epoch_cache_count(const struct epoch_cache *cache);
struct epoch_entry epoch_cache_entry(const struct epoch_cache *cache, unsigned index); /* index < count */

#endif
