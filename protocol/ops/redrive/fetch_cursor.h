/* Reads a range of a partition with Fetch requests, and passes over offsets that are deleted.
 *
 * The functions return PST_EOF at the end of the range, and PST_CLOSED if the run has failed or was stopped.
 * Thread: the run's. The struct must not move. */
#ifndef PENSTOCK_PROTOCOL_OPS_REDRIVE_FETCH_CURSOR_H
#define PENSTOCK_PROTOCOL_OPS_REDRIVE_FETCH_CURSOR_H

#include "protocol/aborted_filter.h"
#include "protocol/ops/redrive/requests.h"
#include "protocol/record_stream.h"

struct fetch_cursor {
    /* in; all other fields begin as zero */
    struct redrive_client *client;
    struct routed_topic *topic;
    bool reads_committed;
    int32_t fetch_bytes;

    int64_t offset; /* the caller raises it to get past a record or a batch */
    int64_t end;    /* exclusive; the partition must reach it */

    /* out; valid until the cursor moves */
    struct record_batch_info batch;
    struct record record;
    int64_t log_start; /* if the cursor has met deleted offsets since the last seek; otherwise 0 */

    /* private */
    int32_t partition;
    struct arena *arena;
    struct str rest; /* of the response */
    struct aborted_filter aborted;
    struct record_stream stream;
    bool has_batch;
    bool has_record;
    bool is_hidden;
};

/* A move forward in the same partition uses what is already fetched. */
void fetch_cursor_seek(struct fetch_cursor *cursor, int32_t partition, int64_t offset, int64_t end);
/* Finds the first batch that reaches cursor->offset, which may be a marker, empty or aborted. */
MUST_CHECK enum pst_status fetch_cursor_batch(struct fetch_cursor *cursor);
/* Finds the first record from cursor->offset on, and raises cursor->offset to it or to the end. */
MUST_CHECK enum pst_status fetch_cursor_record(struct fetch_cursor *cursor);
void fetch_cursor_free(struct fetch_cursor *cursor);

#endif
