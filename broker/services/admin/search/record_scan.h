/* Reads a partition's batches for the console and the JSON API. It returns what a consumer would see, with
 * read_committed by default, and does not evict the page cache that producers and consumers need.
 *
 * Thread: any that may block. */
#ifndef PENSTOCK_BROKER_SERVICES_ADMIN_SEARCH_RECORD_SCAN_H
#define PENSTOCK_BROKER_SERVICES_ADMIN_SEARCH_RECORD_SCAN_H

#include "broker/core/partition/batch_reader.h"
#include "broker/services/admin/search/slice_read.h"

enum batch_state {
    BATCH_COMMITTED, /* also batches outside transactions */
    BATCH_ABORTED,
    BATCH_PENDING, /* transactional, and not below the last stable offset */
};

struct record_scan {
    struct partition *partition; /* NULL if the batches come from another broker */
    int32_t index;               /* of the partition */
    int64_t offset;              /* the next offset to read */
    int64_t end_offset;          /* exclusive */
    uint64_t read_bytes;         /* total read from the log */
    uint64_t cold_bytes;         /* of those, from a disk, the object store or another broker */
    struct scan_trail trail;
    bool reads_uncommitted; /* may be set after record_scan_begin */
    int64_t store_wait_us;  /* likewise, for store_wait; when it is used up, a download gives PST_BUSY */
    enum batch_state state; /* state of the last data batch, returned or skipped */

    /* private */
    const struct api_env *api; /* set by record_scan_open, whose scan holds a reference to `partition` */
    const struct principal *user;
    struct str topic;
    struct batch_reader reader;
    bool is_unstable; /* the slice lies at or beyond the last stable offset */
};

struct api_env;
struct http_query;

/* Parses the parameter `isolation`. Returns false if it is invalid; ISOLATION_VALUES is the error message. */
bool record_scan_read_isolation(const struct http_query *query, bool *ret_uncommitted);
#define ISOLATION_VALUES "expected read_committed or read_uncommitted"

/* Scans a local partition, which is borrowed. */
void record_scan_begin(struct record_scan *scan, struct partition *partition, int64_t offset,
                       int64_t end_offset);

enum scan_source {
    SCAN_NEAREST, /* the local replica if there is one, and otherwise the leader */
    SCAN_LEADER,  /* a follower may lack the newest records */
};

/* Scans a partition on any broker, from `offset` or from the log start if that is higher. `topic` and `user`
 * are borrowed, and the caller has checked the permission to read it. Returns false, and needs no
 * record_scan_end, if the partition does not exist. */
bool record_scan_open(struct record_scan *scan, const struct api_env *api, const struct principal *user,
                      struct str topic, int32_t index, enum scan_source source, int64_t offset,
                      int64_t end_offset);
/* Releases the partition of record_scan_open early. The last batch stays valid until record_scan_end. */
void record_scan_detach(struct record_scan *scan);
void record_scan_end(struct record_scan *scan);
/* Moves to the next batch, and moves scan->offset past it. A wrong CRC shows when its records are opened, so
 * that the caller can go on with the next.
 *
 * Returns PST_AGAIN if the batch in *ret_info was skipped because it is a transaction marker or aborted,
 * so that the caller can apply its limits before it continues. Returns PST_EOF if there is no batch (yet),
 * PST_OUT_OF_RANGE if the records were deleted, PST_OFFLINE, or an error of batch_reader.h. */
MUST_CHECK enum pst_status record_scan_next(struct record_scan *scan, struct record_batch_info *ret_info);
/* Returns whether the next call of record_scan_next needs no further read. */
bool record_scan_has_more(const struct record_scan *scan);
/* Opens the records of the batch for which record_scan_next has returned PST_OK, from `offset` on. Fails with
 * PST_CORRUPT. In any case, the caller closes the stream before the scan goes on. */
MUST_CHECK enum pst_status record_scan_open_records(struct record_scan *scan, int64_t offset,
                                                    struct record_stream *ret);

#endif
