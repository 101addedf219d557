/* Reads a partition's batches for people: what consumers may see, by default with read_committed, without
 * pushing what producers and consumers need out of the page cache.
 *
 * Thread: one that may block. */
#ifndef PENSTOCK_BROKER_ADMIN_SEARCH_RECORD_SCAN_H
#define PENSTOCK_BROKER_ADMIN_SEARCH_RECORD_SCAN_H

#include "broker/partition/partition.h"
#include "protocol/record_batch.h"

#define SCAN_BATCH_BYTES_MAX (256u << 20) /* larger ones are left out */

/* Where a scan has read last, and what was in the page cache there.  One that goes on where another has ended
 * takes over its trail. */
struct scan_trail {
    int64_t segment_base_offset;
    int64_t next_position; /* in that segment's file; 0: nothing was read yet */
    int64_t drop_from;     /* from there to next_position nothing was in the page cache */
    bool next_cached;      /* what follows is, for others */
};

enum batch_state {
    BATCH_COMMITTED, /* or not transactional */
    BATCH_ABORTED,
    BATCH_PENDING, /* transactional, and not below the last stable offset */
};

struct record_scan {
    struct partition *partition; /* borrowed */
    int64_t offset;              /* of the next record wanted */
    int64_t end_offset;          /* nothing from here on */
    uint64_t read_bytes;         /* so far */
    struct scan_trail trail;
    bool reads_uncommitted; /* may be set after record_scan_begin */
    enum batch_state state; /* of the batch that was returned last */

    /* private */
    struct buf bytes;
    size_t at;
    bool is_unstable;                /* `bytes` lie behind an open transaction */
    struct log_aborted_txn *aborted; /* among `bytes` */
    unsigned aborted_count;
};

struct http_query;

/* The parameter `isolation`.  False: its value is not valid; ISOLATION_VALUES says so. */
bool record_scan_read_isolation(const struct http_query *query, bool *ret_uncommitted);
#define ISOLATION_VALUES "expected read_committed or read_uncommitted"

void record_scan_begin(struct record_scan *scan, struct partition *partition, int64_t offset,
                       int64_t end_offset);
void record_scan_end(struct record_scan *scan);
/* The next batch with records for consumers, valid until the next call; scan->offset is after it.  PST_AGAIN:
 * the batch in *ret_info, a marker or aborted, was skipped; PST_EOF: there is none (yet); PST_OUT_OF_RANGE:
 * the records are deleted; PST_CORRUPT, PST_IO, PST_OFFLINE, PST_NOMEM. */
MUST_CHECK enum pst_status record_scan_next(struct record_scan *scan, struct record_batch_info *ret_info,
                                            const uint8_t **ret_bytes);

#endif
