/* Opens a partition as a start would, without changing it.
 *
 * The broker's own recovery runs on a scratch directory with symbolic links to the files. The real files are
 * opened read-only. Changes that recovery would make to them are only noted, and new files go into the
 * scratch directory.
 *
 * Threads: main thread only. */
#ifndef PENSTOCK_BROKER_TOOLS_SCRATCH_LOG_H
#define PENSTOCK_BROKER_TOOLS_SCRATCH_LOG_H

#include "broker/tools/data_dir.h"

struct scratch_log {
    /* in */
    struct workers *workers;
    const struct log_config *config;
    bool is_replica;
    bool reads_txns;       /* the caller needs the log's aborted transactions */
    bool ignores_topic_id; /* partition.metadata is left out */

    /* out */
    struct log *log; /* NULL: it could not be opened */
    enum pst_status status;
    char reason[1024];       /* why not */
    struct buf notes;        /* a line for each change that a start would make */
    int64_t truncated_bytes; /* that a start would remove, without reserved zeros */
    char path[PATH_MAX];     /* of the scratch directory */
};

/* Opens the partition `name`. Returns false, with a reason, if the scratch directory cannot be made or the
 * partition cannot be listed. The caller closes the scratch log in either case. */
bool scratch_log_open(struct scratch_log *scratch, const struct data_dir *dir, const char *name);
/* Accepts a scratch log that was never opened, or is closed already. */
void scratch_log_close(struct scratch_log *scratch);

/* Starts the thread that logs need, and turns their messages off. Returns NULL after printing an error. */
struct workers *scratch_log_start_workers(const struct cli *cli);

#endif
