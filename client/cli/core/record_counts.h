/* Counts records by their offsets, for previews and warnings.  So transaction markers count too, and so do
 * the records that compaction has removed.  Main thread; cli must be connected.  The functions print nothing.
 */
#ifndef PENSTOCK_CLIENT_CLI_CORE_RECORD_COUNTS_H
#define PENSTOCK_CLIENT_CLI_CORE_RECORD_COUNTS_H

#include "client/cli/core/cli.h"

#define RECORDS_UNKNOWN (-1)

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
