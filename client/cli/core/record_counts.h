/* Counts records by their offsets, for previews and warnings: up to the high watermark, and without gaps.
 * Transaction markers count too, and so do the records that compaction has removed.  Main thread; cli must be
 * connected.  The functions print nothing. */
#ifndef PENSTOCK_CLIENT_CLI_CORE_RECORD_COUNTS_H
#define PENSTOCK_CLIENT_CLI_CORE_RECORD_COUNTS_H

#include "client/cli/core/cli.h"
#include "protocol/groups/offset_gaps.h"

#define RECORDS_UNKNOWN (-1)

/* The offsets of one partition, for offset_gaps_count_records. */
struct record_range {
    pst_err_t code; /* unless it is 0, the other fields are invalid */
    int64_t start, end;
    int64_t at_time; /* the first record at or after the time, or `end` if there is none */
    struct offset_gaps gaps;
};

/* Lists `count` partitions from `first` on.  A negative time_ms is no time.  timeout_ms applies to each of
 * three requests.  The caller frees the array.  Returns NULL and sets `error` if the whole call fails. */
struct record_range *record_ranges_list(const struct cli *cli, const char *topic, int32_t first, size_t count,
                                        int64_t time_ms, int64_t timeout_ms, struct pst_error *error);

/* The records that a partition keeps.  A negative limit is none. */
struct record_limits {
    int64_t age_ms;
    int64_t bytes;
    const struct pst_log_dirs
        *sizes; /* for `bytes`, which takes all records to be of equal size; may be NULL */
};

/* Returns how many records are beyond the limits, or with NULL how many the topic has.  Returns
 * RECORDS_UNKNOWN if a leader does not tell within CLI_CONNECT_MS.  `ret_code` may be NULL; it receives the
 * error of the topic itself, or 0. */
int64_t records_count(const struct cli *cli, const char *topic, const struct record_limits *limits,
                      pst_err_t *ret_code);

static inline int64_t records_sum(int64_t a, int64_t b)
{
    return a < 0 || b < 0 ? RECORDS_UNKNOWN : a + b;
}

#endif
