/* A segment's ".keyindex" file, which maps hashes of keys and headers to the positions of batches.
 *
 * The file is a sequence of runs. Each run covers the next range of the segment, and has a header, a table
 * of buckets, and the entries in the order of their buckets. The header and each bucket have a CRC. The
 * file is never synced: it can be rebuilt, and a reader uses only what it can verify.
 *
 * Threads: one writer at a time; readers need no lock. All functions block. */
#ifndef PENSTOCK_BROKER_CORE_LOG_FILES_KEY_INDEX_H
#define PENSTOCK_BROKER_CORE_LOG_FILES_KEY_INDEX_H

#include "broker/core/log/files/listing.h"
#include "common/buf.h"
#include "common/os/file_ops.h"

#define KEY_RUN_ENTRIES   (1u << 20)  /* a run ends with the batch that reaches this count */
#define KEY_RUN_BYTES_MAX (64u << 20) /* of its entries */

struct key_entry {
    uint32_t hash;
    uint32_t position; /* of a batch in the segment */
};

struct key_run {
    uint32_t from; /* the run covers the batches at [from, to) of the segment */
    uint32_t to;
    int64_t end_offset;     /* the offset after its last batch */
    uint32_t last_position; /* this and the next two identify that batch */
    uint32_t last_crc;
    int32_t last_epoch;

    /* private */
    uint32_t count;
    uint32_t crc;
    int64_t file_position;
};

struct key_index {
    const struct file_ops *files;
    char *path;
    uint32_t fields_hash; /* of the setting that the entries were made for */

    /* private */
    int fd;
    struct buf runs;
};

/* Reads the headers of the runs, up to the first that is invalid or was made for other fields. A file that
 * cannot be read has no runs. Returns false if out of memory; call key_index_close in any case. */
bool key_index_open(struct key_index *index, const struct file_ops *files, const char *dir_path,
                    int64_t base_offset, uint32_t fields_hash);
void key_index_close(struct key_index *index);
/* The array is valid until the index changes. */
const struct key_run *key_index_runs(const struct key_index *index, size_t *ret_count);
/* Disregards all runs, because they describe another segment. The next append replaces them. */
void key_index_forget(struct key_index *index);

/* Replaces the content of `positions` with the uint32_t positions of this hash in the run, ascending and
 * without repeats. Returns PST_CORRUPT if the run is damaged, PST_AGAIN if the writer has replaced it, or
 * PST_NOMEM. */
MUST_CHECK enum pst_status key_index_find(const struct key_index *index, const struct key_run *run,
                                          uint32_t hash, struct buf *positions);

/* Appends a run that begins where the last one ends; `entries` are struct key_entry, by ascending position.
 * Merges it with preceding runs that are not much larger, so that small appends leave few runs. Afterwards
 * the index can only be closed. After PST_NOSPACE, PST_IO or PST_NOMEM the file may cover less than
 * before. */
MUST_CHECK enum pst_status key_index_append(struct key_index *index, struct key_run run,
                                            const struct buf *entries);

#endif
