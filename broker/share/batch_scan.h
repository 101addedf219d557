/* Walks over the batch headers of one slice of a partition, and tells which batches no member may get.
 * Thread: the owner. */
#ifndef PENSTOCK_BROKER_SHARE_BATCH_SCAN_H
#define PENSTOCK_BROKER_SHARE_BATCH_SCAN_H

#include "broker/partition/partition.h"
#include "protocol/record_batch.h"

struct batch_scan {
    /* in */
    struct partition *partition;
    enum partition_view view;
    struct buf *bytes;
    bool may_block; /* otherwise a read of data that is not in memory fails with PST_AGAIN */
    /* out */
    struct partition_read read;
    struct record_batch_info batch;
    int64_t position; /* of the batch in its file */
    bool is_hidden;   /* the batch is a marker, is empty, or is aborted and the view is VIEW_LAST_STABLE */
    /* private */
    int64_t buffered_at; /* the file position of `bytes` */
    bool *has_ended;     /* for each aborted transaction: the scan has passed its marker */
};

/* Begins before the batch that holds `offset`, or before the next one if none does. Fails as partition_read
 * does. Call batch_scan_close in any case. */
MUST_CHECK enum pst_status batch_scan_open(struct batch_scan *scan, int64_t offset, uint32_t length_max);
/* Moves to the next batch. Returns PST_EOF at the end of the slice, or PST_AGAIN, PST_CORRUPT, PST_IO or
 * PST_NOMEM. */
MUST_CHECK enum pst_status batch_scan_next(struct batch_scan *scan);
/* Reads the current batch, checks its CRC and opens its records, which are valid until the scan moves. Fails
 * as batch_scan_next does. */
MUST_CHECK enum pst_status batch_scan_records(struct batch_scan *scan, struct record_walker **ret);
void batch_scan_close(struct batch_scan *scan);

#endif
