/* Finds the records of a log by key or header, through the segments' key indexes (files/key_index.h).
 *
 * A field is "key" or "header:NAME", and `fields` is a list of them, separated by commas. A lookup is exact
 * whatever the state of the indexes: it compares the records themselves, and scans what no valid index
 * covers. Threads: any that may block, with the log pinned. */
#ifndef PENSTOCK_BROKER_CORE_LOG_LOOKUP_LOOKUP_H
#define PENSTOCK_BROKER_CORE_LOG_LOOKUP_LOOKUP_H

#include "broker/core/log/log.h"

struct log_lookup {
    struct str fields; /* the topic's setting, which includes `field` */
    struct str field;
    struct str value;
    int64_t offset;      /* in: the first offset to consider; out: where a further lookup continues */
    int64_t end_offset;  /* exclusive */
    int64_t deadline_us; /* monotonic; afterwards the lookup ends as soon as it has made some progress */
    int64_t *found;      /* room for `limit` offsets */
    int32_t limit;
    int32_t count;          /* out */
    uint64_t scanned_bytes; /* out: of batches that no index covered */
};

/* Stores the offsets of the matching records in ascending order, including those of aborted transactions.
 * Returns PST_CORRUPT if a batch that it needs is damaged, PST_FULL if one is too large to decompress,
 * PST_BUSY if other readers hold the memory for that, PST_IO or PST_NOMEM. Ends early at an
 * offset that only the object store has. */
MUST_CHECK enum pst_status log_lookup(struct log *log, struct log_lookup *lookup);

struct record;
bool log_lookup_matches(const struct log_lookup *lookup, const struct record *record);

/* Indexes the next part of the log below the high watermark, and returns whether more is left. An empty
 * `fields` removes the index files. A failure is logged and retried later, and never takes the log offline.
 * Only one thread calls this. */
bool log_index_step(struct log *log, struct str fields);

#endif
