/* SUMMARY_FILE, which has the summaries of a partition's segments.
 *
 * It is a sequence of entries of a fixed size, each with its own CRC-32C. New entries are appended, so a seal
 * costs the same in a log of any length. The file is never synced: a lost entry is derived again from the
 * segment. An entry names the state of the segment that it describes, so outdated entries do no harm.
 *
 * Apache Kafka and earlier releases change segments without updating this file. Both remove all files named
 * "*.deleted" when they open a log, so that suffix keeps a stale file from surviving.
 *
 * Threads: one thread uses a partition's file at a time. Loading and saving block. */
#ifndef PENSTOCK_BROKER_CORE_LOG_FILES_SUMMARY_FILE_H
#define PENSTOCK_BROKER_CORE_LOG_FILES_SUMMARY_FILE_H

#include "broker/core/log/files/listing.h"
#include "broker/core/log/files/segment.h"
#include "common/buf.h"

#define SUMMARY_FILE_BYTES_MAX (1u << 30)
#define SUMMARY_ENTRY_BYTES    64u

struct summary_entry {
    int64_t base_offset;
    int64_t end_offset; /* after the last batch */
    uint32_t last_crc;  /* of that batch, unless is_active */
    bool is_active;     /* the entry was saved for the active segment, at a clean stop */
    struct segment_summary summary;
    bool has_txns_crc; /* false: nothing vouches for the transaction index */
    uint32_t txns_crc;
    bool has_epochs_crc;
    uint32_t epochs_crc; /* of the leader epochs of its offsets */
};

/* Describes a sealed segment that has a summary, without its epochs. */
struct summary_entry summary_entry_of(const struct segment *segment);
/* Appends the encoded entry to `to`. */
void summary_entry_encode(const struct summary_entry *entry, struct buf *to);

enum summary_read {
    SUMMARY_READ,
    SUMMARY_DAMAGED, /* one entry was skipped */
    SUMMARY_END,
};

/* Takes the next entry from *rest. Skips the zeros and the partial entry that a power loss may leave. */
enum summary_read summary_entry_next(struct str *rest, struct summary_entry *ret);

/* Returns the number of entries in the file, the outdated ones included; 0 if there is no file. */
size_t summary_file_count(const char *dir_path);
/* Writes the encoded entries after the first `kept_count` of the file, and ends the file there. Fails with
 * PST_NOSPACE, PST_NOMEM or PST_IO. */
MUST_CHECK enum pst_status summary_file_write(const struct file_ops *files, const char *dir_path,
                                              size_t kept_count, const struct buf *entries);

#endif
