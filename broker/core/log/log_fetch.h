/* Reads a log for a consumer that may wait for more data. */
#ifndef PENSTOCK_BROKER_CORE_LOG_LOG_FETCH_H
#define PENSTOCK_BROKER_CORE_LOG_LOG_FETCH_H

#include "broker/core/log/log.h"

struct log_fetch {
    int64_t offset;
    int64_t end_offset; /* high watermark or last stable offset */
    uint32_t length_max;
    bool first_whole;     /* include the first batch whatever its size */
    bool names_aborted;   /* isolation.level=read_committed */
    bool checks_in_steps; /* the caller may use little of the slice, and calls log_fetch_check_up_to */
    /* out */
    struct log_slice slice;
    /* So many bytes at the start of the slice may be sent as they are. The others may come from the disk,
     * even if they are in the page cache now, and need log_verify_slice. */
    uint32_t intact_bytes;
    uint32_t unchecked_bytes; /* at the end of the slice; left to log_fetch_check_up_to */
    bool is_remote;       /* the offset is below the local start; a slice then comes from the chunk cache */
    int64_t verified_end; /* set by log_verify_slice: the offset after the last intact batch */
    /* The bytes between the two offsets, even if the slice is shorter. INT64_MAX if the range continues in
     * a later segment. */
    int64_t readable_bytes;
    struct log_aborted_txn *aborted; /* those that overlap the slice; malloc'ed, the caller frees */
    unsigned aborted_count;
};

static inline bool log_fetch_needs_verifying(const struct log_fetch *fetch)
{
    return fetch->intact_bytes < fetch->slice.length_bytes;
}

/* Brings intact_bytes up to date as far as this file position. Call it before you read that far. */
void log_fetch_check_up_to(struct log_fetch *fetch, int64_t position);

/* log_fetch reads as log_read does. It shortens a slice with more aborted transactions than this, down to
 * a single batch. After a failure there is nothing to free. */
#define LOG_FETCH_ABORTED_MAX 100000u
MUST_CHECK enum pst_status log_fetch(struct log *log, struct log_fetch *fetch);

/* Releases the result of a successful log_fetch, and leaves an empty one. */
void log_fetch_drop(struct log_fetch *fetch);
/* Changes with each truncation, after which the same offsets may have other records. Any thread. */
unsigned log_truncation_count(const struct log *log);

/* Like log_fetch, but does not look for aborted transactions. */
MUST_CHECK enum pst_status log_fetch_slice(struct log *log, struct log_fetch *fetch);

/* With penstock.ttl.ms, raises fetch->offset past the expired records at the start of the log. Call it before
 * log_fetch. After PST_AGAIN the result is empty: call log_warm_expiry on a worker and retry. */
MUST_CHECK enum pst_status log_skip_expired(struct log *log, struct log_fetch *fetch);
/* Returns the offset at which a consumer's read from `offset` begins. Blocks. */
int64_t log_warm_expiry(struct log *log, int64_t offset, int64_t end_offset);
/* Whether that call would search the log now, which may decompress a large batch. Any thread. */
bool log_expiry_needs_search(const struct log *log);

#endif
