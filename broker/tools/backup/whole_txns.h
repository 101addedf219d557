/* Makes every transaction whole or aborted when the partitions of a backup end at different moments.
 *
 * The cut is the time of the first commit of which some partition may lack records. Every earlier commit is
 * completed in all its partitions. Every later one is aborted, because it may have read what an aborted one
 * wrote. No record is removed. README.md says how a marker is matched with its commit. Main thread only. */
#ifndef PENSTOCK_BROKER_TOOLS_BACKUP_WHOLE_TXNS_H
#define PENSTOCK_BROKER_TOOLS_BACKUP_WHOLE_TXNS_H

#include "broker/tools/backup/decided_txns.h"

struct whole_txns {       /* begins zeroed */
    bool is_planned;      /* false: the backup does not show which transactions are whole */
    int64_t cut_ms;       /* INT64_MAX: no commit is undone */
    int64_t undone_count; /* commit markers from the cut on */
    int64_t last_ms;      /* of the latest such commit; 0: there is none */
};

/* Sets `undone` and `unchanged_end` in the histories, and adds the open transactions that must commit to
 * `decided`, whose `states` it reads. Downloads each partition's copy and newest objects. Blocks, and returns
 * false after printing an error, also if compaction may have relied on a commit that must be undone. */
bool whole_txns_plan(const struct bucket_contents *bucket, struct bucket_histories *histories,
                     struct decided_txns *decided, struct whole_txns *ret);

#endif
