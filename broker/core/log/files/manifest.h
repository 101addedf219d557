/* A partition's manifest: the log start offset and the sealed segments that the directory must have.
 *
 * The file is text. It has a line each for the version (0), the log start offset and the number of entries,
 * then a line "<base offset> <bytes> <aborted transactions> <damaged offset> [<end offset> <last CRC>]" per
 * entry, and a last line with the CRC-32C of everything before it. A tiered log has version 1: the start is
 * the local one, and the start of the whole log follows it.
 *
 * Apache Kafka and earlier releases delete and compact segments without updating the manifest. Both remove
 * all files named "*.deleted" when they open a log, so that suffix keeps a stale manifest from surviving.
 *
 * Threads: one thread owns a manifest at a time. */
#ifndef PENSTOCK_BROKER_CORE_LOG_FILES_MANIFEST_H
#define PENSTOCK_BROKER_CORE_LOG_FILES_MANIFEST_H

#include "common/buf.h"
#include "common/status.h"
#include "common/str.h"

#include <stdint.h>

#define MANIFEST_FILE ".manifest.deleted"

struct manifest_entry {
    int64_t base_offset;
    int64_t size_bytes;     /* the .log file has at least this size */
    int64_t aborted_count;  /* the .txnindex file has at least this many entries */
    int64_t damaged_offset; /* where a read has failed; -1: nowhere */
    int64_t end_offset;     /* after the last batch; 0: unknown. If it is known, size_bytes is exact */
    int64_t last_crc;       /* of that batch */
};

struct manifest {
    int64_t start_offset;
    bool has_remote_start;
    int64_t remote_start;
    /* Sorted by base offset. The last entry is the first segment that is not sealed; it only has to exist. */
    struct manifest_entry *entries; /* malloc'ed; the owner frees it */
    unsigned count;                 /* at least 1 */
    uint32_t crc;                   /* set by parsing and encoding */
};

/* Returns PST_CORRUPT or PST_NOMEM, and then there is nothing to free. */
MUST_CHECK enum pst_status manifest_parse(struct str text, struct manifest *ret);
/* Like manifest_parse, and also returns PST_NOT_FOUND or PST_IO. Blocks. */
MUST_CHECK enum pst_status manifest_load(const char *dir_path, struct manifest *ret);
/* Initializes `to`, whose status shows a failure. */
void manifest_encode(struct manifest *manifest, struct buf *to);

#endif
